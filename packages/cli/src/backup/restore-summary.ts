// The summary that `tskeeper restore` prints before it asks for confirmation.

import type { Backup } from '@tskeeper/server/internal/offline/backup-reader'
import { pluralize } from '../text/pluralize.ts'
import { timeText } from '../text/time-arguments.ts'
import type { MemberRestoreStatus, RestoreStatus } from './restore-status.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS

export function backupSummaryText(backup: Backup, nowMs: number): string {
  const { zxid, nodeCount, sessionIds, replayedCount } = backup
  const state = replayedCount === null ? '' : `, with ${pluralize(replayedCount, 'transaction')} replayed from its logs`
  return `Backup:    ${pluralize(nodeCount, 'node')} and ${pluralize(sessionIds.size, 'session')} of zxid 0x${zxid.toString(16)}${state}; ${dateText(backup, nowMs)}\n`
}

function dateText({ zxid, newestMs, lastTransactionMs }: Backup, nowMs: number): string {
  const when = (timeMs: number): string => `${ageText(nowMs - timeMs)} (${timeText(timeMs)})`
  if (lastTransactionMs)
    return `its last ${lastTransactionMs === newestMs ? 'change' : 'transaction'} was ${when(lastTransactionMs)}`
  if (newestMs === 0) return zxid === 0 ? 'nothing in it was ever changed' : 'it has no value to date it by'
  return `its newest value was written ${when(newestMs)}, but it may include later deletions and ACL changes`
}

export function restoreImpactText(
  forecast: RestoreStatus,
  { endingCount, changedCount }: { readonly endingCount: number; readonly changedCount: number },
): string {
  const { server_id, leader_id, last_zxid, restored_at, node_count, session_ids, members } = forecast
  const lines = [
    `Replaces:  ${pluralize(node_count, 'node')} and ${pluralize(session_ids.length, 'session')} of zxid 0x${last_zxid.toString(16)}; ${pluralize(endingCount, 'session')} will end, with their ephemeral nodes`,
  ]
  if (changedCount > 0)
    lines.push(
      `           The backup has ${changedCount} of them, but with other ephemeral nodes, such as locks that were taken or released since`,
    )
  if (restored_at !== 0) lines.push(`           Restored at 0x${restored_at.toString(16)}`)
  if (server_id === null) lines.push('Members:   none, the server is standalone')
  else
    lines.push(
      ...members.map((member, index) => `${index === 0 ? 'Members:   ' : '           '}${memberText(member, leader_id)}`),
    )
  return lines.map((line) => `${line}\n`).join('')
}

function memberText({ id, address, is_voter, state, problem, node_count }: MemberRestoreStatus, leaderId: number | null): string {
  const role = id === leaderId ? 'leads' : is_voter ? 'votes' : 'observes'
  const what = `server ${id} at ${address} ${role}`
  if (state === 'up') return node_count === null ? what : `${what}, ${pluralize(node_count, 'node')}`
  if (state === 'unknown') return `${what}: ${problem}`
  return `${what}, but is away (${problem}): it gets the backup from the others when it is back`
}

function ageText(ageMs: number): string {
  if (ageMs < 2 * MINUTE_MS) return 'just now'
  if (ageMs < 2 * HOUR_MS) return `${Math.floor(ageMs / MINUTE_MS)} minutes ago`
  if (ageMs < 2 * DAY_MS) return `${Math.floor(ageMs / HOUR_MS)} hours ago`
  return `${Math.floor(ageMs / DAY_MS)} days ago`
}
