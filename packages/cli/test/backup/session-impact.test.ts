import type { Backup } from '@tskeeper/server/internal/offline/backup-reader'
import { expect, test } from 'vitest'
import type { RestoreStatus } from '../../src/backup/restore-status.ts'
import { predictRestoreSessionImpact } from '../../src/backup/session-impact.ts'

const BACKUP = { sessionIds: new Set([1n]), marks: { markOf: () => 'then' } } as unknown as Backup

test.each([
  { asked: 2, leader: 'tskeeper 0.5.0', marks: ['now'], endingCount: 1, warning: null },
  { asked: 1, leader: 'tskeeper 0.4.0', marks: ['now'], endingCount: 0, warning: 'the leader, server 2, runs a release before' },
  { asked: 2, leader: null, marks: undefined, endingCount: 0, warning: 'the leader, server 2, runs a release before' },
  { asked: 1, leader: 'tskeeper 0.10.0', marks: undefined, endingCount: 0, warning: 'Name the leader instead' },
])('the forecast warns of members of an earlier release: %o', ({ asked, leader, marks, endingCount, warning }) => {
  const forecast = {
    server_id: asked,
    leader_id: 2,
    session_ids: ['0x1'],
    session_marks: marks,
    members: [{ id: 2, software: leader }],
  }
  expect(predictRestoreSessionImpact(forecast as unknown as RestoreStatus, BACKUP, 'changed')).toMatchObject({
    endingCount,
    warnings: warning === null ? [] : [expect.stringContaining(warning)],
  })
})

test('an option for sessions is refused if an earlier release would have to forward it', () => {
  const forecast = { server_id: 1, leader_id: 2, session_ids: [], members: [{ id: 2, software: 'tskeeper 0.5.0' }] }
  expect(() => predictRestoreSessionImpact(forecast as unknown as RestoreStatus, BACKUP, 'none')).toThrow(
    'would ignore your option',
  )
})
