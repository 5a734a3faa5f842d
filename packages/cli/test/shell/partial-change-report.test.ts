import { ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { withPartialChangeReport } from '../../src/shell/partial-change-report.ts'

test('a command whose request gets no answer says that its change may have been made', async () => {
  const lost = new ZooKeeperError('CONNECTION_LOSS', 'lost', { mayHaveBeenApplied: true })
  await expect(withPartialChangeReport('/a', () => Promise.reject(lost))).rejects.toMatchObject({
    code: 'CONNECTION_LOSS',
    hint: null,
    message: 'KeeperErrorCode = ConnectionLoss for /a\nThe answer to a request was lost: its change may have been made',
  })
})
