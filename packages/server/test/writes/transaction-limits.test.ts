import { Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { OversizedTxnWarnings } from '../../src/writes/transaction-limits.ts'

test('refused requests are logged at once, and then no more than once in ten seconds', () => {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const reports = new OversizedTxnWarnings(clock, logger)
  const refused = { op: Op.multi, sessionId: 0xabcn, bytes: 5000, bytesMax: 4096 }
  for (let i = 0; i < 4; i++) reports.refused(refused)
  expect(logger.lines).toHaveLength(1)
  expect(logger.lines[0]).toMatch(/^warn Refused a multi of session 0xabc .* 5000 bytes .* 4096.* jute.maxbuffer/)
  clock.advance(10_000)
  reports.refused(refused)
  expect(logger.lines[1]).toContain('3 more were refused')
})
