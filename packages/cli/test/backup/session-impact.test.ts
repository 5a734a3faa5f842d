import type { Backup } from '@tskeeper/server/internal/offline/backup-reader'
import { expect, test } from 'vitest'
import type { RestoreStatus } from '../../src/backup/restore-status.ts'
import { predictRestoreSessionImpact } from '../../src/backup/session-impact.ts'

const BACKUP = { sessionIds: new Set([1n]), marks: { markOf: () => 'then' } } as unknown as Backup

test.each([
  { mark: 'then', policy: 'changed', endingCount: 0, warning: null },
  { mark: 'now', policy: 'changed', endingCount: 1, warning: null },
  { mark: 'then', policy: 'all', endingCount: 1, warning: null },
  { mark: 'now', policy: 'none', endingCount: 0, warning: 'With --keep-sessions, a released lock can return' },
] as const)('the forecast counts the sessions that end: %o', ({ mark, policy, endingCount, warning }) => {
  const forecast = { session_ids: ['0x1'], session_marks: [mark] }
  expect(predictRestoreSessionImpact(forecast as unknown as RestoreStatus, BACKUP, policy)).toMatchObject({
    endingCount,
    warnings: warning === null ? [] : [expect.stringContaining(warning)],
  })
})

test.each([
  { servers: 'that may have made the backup', was_used: true, last_zxid: 9, warningCount: 0 },
  { servers: 'that are behind the backup', was_used: true, last_zxid: 4, warningCount: 1 },
  { servers: 'that have never held data', was_used: false, last_zxid: 9, warningCount: 1 },
  { servers: 'of an earlier release', was_used: undefined, last_zxid: 9, warningCount: 1 },
])('a session that only the backup has causes $warningCount warnings on servers $servers', ({ warningCount, ...fields }) => {
  const forecast = { session_ids: [], session_marks: [], ...fields } as unknown as RestoreStatus
  expect(predictRestoreSessionImpact(forecast, { ...BACKUP, zxid: 5 }, 'changed').warnings).toHaveLength(warningCount)
})
