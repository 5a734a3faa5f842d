// Predicts what a restore does to sessions. The leader decides at the moment of the restore: see `restored-sessions.ts`.

import type { Backup } from '@tskeeper/server/internal/offline/backup-reader'
import { pluralize } from '../text/pluralize.ts'
import type { RestoreArguments } from './restore-options.ts'
import type { RestoreStatus } from './restore-status.ts'

const RISK = 'a released lock can return and never become free, and a holder can lose its lock unawares'

export interface RestoreSessionImpact {
  /** `endingCount` sessions will be closed; `changedCount` of them only because their ephemeral nodes differ in the backup. */
  readonly endingCount: number
  readonly changedCount: number
  readonly warnings: readonly string[]
}

export function predictRestoreSessionImpact(
  forecast: RestoreStatus,
  backup: Backup,
  closePolicy: RestoreArguments['ending'],
): RestoreSessionImpact {
  const { session_ids, session_marks } = forecast
  const present = new Map(session_ids.map((id, index) => [BigInt.asIntN(64, BigInt(id)), session_marks?.[index]]))
  const shared = [...present.keys()].filter((id) => backup.sessionIds.has(id))
  const changed = shared.filter((id) => present.get(id) !== backup.marks?.markOf(id))
  const warnings: string[] = []
  if (closePolicy === 'none' && changed.length > 0) {
    warnings.push(
      `the ephemeral nodes of ${pluralize(changed.length, 'session')} have changed since the backup. With --keep-sessions, ${RISK}`,
    )
  }
  const unknownCount = backup.sessionIds.size - shared.length
  if (unknownCount > 0 && closePolicy === 'changed' && !endsUnknownSessions(forecast, backup, shared.length > 0)) {
    warnings.push(
      `the backup brings back ${pluralize(unknownCount, 'session')} that these servers do not know. If their programs still run, ${RISK}. --end-sessions ends all sessions`,
    )
  }
  const endedCount = { none: 0, changed: changed.length, all: shared.length }[closePolicy]
  return {
    endingCount: present.size - shared.length + endedCount,
    changedCount: closePolicy === 'changed' ? endedCount : 0,
    warnings,
  }
}

/** Whether the servers may have made this backup themselves. They then count those of its sessions that they lack as closed. */
function endsUnknownSessions({ was_used, last_zxid }: RestoreStatus, backup: Backup, sharesSession: boolean): boolean {
  if (was_used === undefined || backup.zxid > last_zxid) return false
  return was_used || sharesSession
}
