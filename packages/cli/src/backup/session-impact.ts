// Predicts what a restore does to sessions. The leader decides at the moment of the restore: see `restored-sessions.ts`.

import type { Backup } from '@tskeeper/server/internal/offline/backup-reader'
import { CommandError } from '../command/command-error.ts'
import type { RestoreArguments } from './restore-options.ts'
import type { RestoreStatus } from './restore-status.ts'
import { pluralize } from './restore-summary.ts'

const EARLIER_RELEASE = /^tskeeper 0\.[0-4]\./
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
  requested: RestoreArguments['ending'],
): RestoreSessionImpact {
  const { session_ids, session_marks, server_id, leader_id, members } = forecast
  const present = new Map(session_ids.map((id, index) => [BigInt.asIntN(64, BigInt(id)), session_marks?.[index]]))
  const shared = [...present.keys()].filter((id) => backup.sessionIds.has(id))
  const changed = shared.filter((id) => session_marks !== undefined && present.get(id) !== backup.marks?.markOf(id))
  const isAskedOld = session_marks === undefined
  const leader = members.find(({ id }) => id === leader_id)
  const isLeaderOld = server_id === leader_id ? isAskedOld : EARLIER_RELEASE.test(leader?.software ?? '')
  if (isAskedOld && !isLeaderOld && requested !== 'changed')
    throw new CommandError(
      `Server ${server_id} runs a release before 0.5.0, and would ignore your option for sessions. Name the leader`,
    )
  const closePolicy = isLeaderOld ? 'none' : requested
  const warnings: string[] = []
  if (isLeaderOld && requested !== 'none') {
    const who = leader_id === null ? 'the server' : `the leader, server ${leader_id},`
    warnings.push(
      `${who} runs a release before 0.5.0, which keeps all sessions of the backup. So ${RISK}. Upgrade it first, or restart your programs after the restore`,
    )
  } else if (isAskedOld && !isLeaderOld) {
    warnings.push(
      `server ${server_id} runs a release before 0.5.0. It does not count the sessions that will end because their ephemeral nodes have changed. Name the leader instead`,
    )
  } else if (closePolicy === 'none' && changed.length > 0) {
    warnings.push(
      `the ephemeral nodes of ${pluralize(changed.length, 'session')} have changed since the backup. With --keep-sessions, ${RISK}`,
    )
  }
  const unknownCount = backup.sessionIds.size - shared.length
  if (unknownCount > 0 && closePolicy === 'changed') {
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
