// The text output of `history`: one line for each change and each session.

import { shownData } from '@tskeeper/history/data-preview'
import type { Change, NodeMutation } from '@tskeeper/history/node-change'
import type { LogGap } from '@tskeeper/history/node-history'
import type { HistoryPoint } from '@tskeeper/history/point-in-time'
import { isFromLeader, placeText } from '@tskeeper/history/pre-restore-history'
import type { AnswerItem } from '@tskeeper/history/query'
import type { SessionClient } from '@tskeeper/history/session-clients'
import type { SessionLife } from '@tskeeper/history/session-lifetime'
import type { NodeOrigin } from '@tskeeper/history/snapshot-node-lookup'
import { formatAcl } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { durationText, exactDurationText, timeText } from '../text/time-arguments.ts'

/** The column widths for a zxid in the first 255 epochs, and for a session id. */
const ZXID_WIDTH = 12
const SESSION_WIDTH = 18
/** Only the latest connections of a session are shown, because some clients reconnect constantly. */
const DISPLAYED_CLIENTS_MAX = 5

/**
 * Formats `2026-12-22 14:03:07.120  0x300000a12   0x1000a4f7b1c0000   set to version 3: "10.0.0.7"`. With `hasPath`, the path
 * precedes the last column.
 */
export function changeText(change: Change, hasPath: boolean): string {
  const { timeMs, zxid, sessionId, path, deed: mutation } = change
  const session = sessionId === 0n ? 'the servers' : hexText(sessionId)
  const where = hasPath ? `${shownText(path)}  ` : ''
  return `${timeText(timeMs)}  ${hexText(zxid).padEnd(ZXID_WIDTH)}  ${session.padEnd(SESSION_WIDTH)}  ${where}${mutationText(mutation)}\n`
}

function mutationText(mutation: NodeMutation): string {
  switch (mutation.type) {
    case 'created': {
      const kind = mutation.kind === 'ttl' ? `with ${exactDurationText(mutation.ttlMs ?? 0)} to live` : mutation.kind
      return `created${mutation.kind === 'persistent' ? '' : `, ${kind}`}: ${shownData(mutation.data)}`
    }
    case 'set':
      return `set to version ${mutation.version}: ${shownData(mutation.data)}`
    case 'acl-set':
      return `access list set to version ${mutation.version}: ${shownText(mutation.acl.map(formatAcl).join(', '))}`
    case 'deleted':
      return deletionText[mutation.by]
  }
}

const deletionText: Readonly<Record<Extract<NodeMutation, { type: 'deleted' }>['by'], string>> = {
  request: 'deleted',
  session: 'deleted with its session',
  servers: 'deleted: the container was empty, or its time to live was over',
}

/** Formats the changes that are older than the logs, in the same columns. Their session is unknown. */
export function nodeOriginText({ created, changed }: NodeOrigin): string {
  const line = ({ timeMs, zxid }: HistoryPoint, what: string): string =>
    `${timeText(timeMs)}  ${hexText(zxid).padEnd(ZXID_WIDTH)}  ${'?'.padEnd(SESSION_WIDTH)}  ${what}\n`
  // The built-in nodes have no creating transaction.
  const creation = created.zxid === 0 ? '' : line(created, 'created')
  if (changed === null) return creation
  if (changed.zxid === created.zxid) return creation && line(created, `created: ${shownData(changed.data)}`)
  return line(changed, `set to version ${changed.version}: ${shownData(changed.data)}`) + creation
}

/**
 * `0x1000a4f7b1c0000   from 2026-12-22 12:59:58.900 to 2026-12-22 14:03:07.120 (1 h 3 min), expired; time-out 30 s`,
 * and a line for each of the last connections.
 */
export function sessionText(session: SessionLife, clients: readonly SessionClient[], hasGaps: boolean): string {
  const { id, beganMs, timeoutMs, endedMs, ending } = session
  const began = beganMs === null ? `from before the logs${hasGaps ? ' or a gap' : ''}` : `from ${timeText(beganMs)}`
  const length = beganMs === null || endedMs === null ? '' : ` (${durationText(endedMs - beganMs)})`
  const open = hasGaps ? ', still open or ended in a gap' : ', still open'
  const ended = endedMs === null ? open : ` to ${timeText(endedMs)}${length}, ${endReasonText[ending ?? 'closed']}`
  const timeout = timeoutMs === null ? '' : `; time-out ${exactDurationText(timeoutMs)}`
  const connections = clients
    .slice(-DISPLAYED_CLIENTS_MAX)
    .map((client) => `${' '.repeat(SESSION_WIDTH + 2)}${clientText(client)}\n`)
  return `${hexText(id).padEnd(SESSION_WIDTH)}  ${began}${ended}${timeout}\n${connections.join('')}`
}

/** `10.0.0.7:41680 (digest:app) at server 2 since 2026-12-22 12:59:58.900, last heard of 2026-12-22 14:02:36.004` */
function clientText({ client, users, server, sinceMs, heardMs }: SessionClient): string {
  const who = users.length === 0 ? '' : ` (${shownText(users.join(', '))})`
  const where = server === null || server === 0 ? '' : ` at server ${server}`
  const until = heardMs === null ? '' : `, last heard of ${timeText(heardMs)}`
  return `${shownText(client)}${who}${where} since ${timeText(sinceMs)}${until}`
}

const endReasonText: Readonly<Record<NonNullable<SessionLife['ending']>, string>> = {
  closed: 'closed by its client',
  expired: 'expired',
}

export function logGapText({ afterZxid, beforeZxid, path, offset }: LogGap): string {
  return `\nChanges between ${hexText(afterZxid)} and ${hexText(beforeZxid)} are missing: ${path} ends at byte ${offset}, or a log is gone. Another member may have them.\n`
}

export function unknownAclsText(zxid: number): string {
  const which = zxid === Number.MAX_SAFE_INTEGER ? 'Changes' : `Changes up to ${hexText(zxid)}`
  return `\nThe answer may be incomplete. ${which} are left out if the ACL of the node at that time is no longer known. The super user sees all changes.\n`
}

/** Says where the logs begin, and whether a restore replaced earlier data. */
export function logCoverageText({ reach, replaced }: Extract<AnswerItem, { item: 'reach' }>, isUnchanged: boolean): string {
  const text = reach === null ? 'The logs hold no transaction.\n' : beginText(reach, isUnchanged)
  if (replaced === null) return text
  return `${text}A backup took the place of all data ${isFromLeader(replaced) ? 'on this server ' : ''}at ${timeText(replaced.replacedMs)}. What was before: ${placeText(replaced)}\n`
}

function beginText({ timeMs, zxid }: HistoryPoint, isUnchanged: boolean): string {
  const begin = `${timeText(timeMs)} (${hexText(zxid)})`
  return isUnchanged ? `No change since ${begin}, where the logs begin.\n` : `\nThe logs go back to ${begin}.\n`
}
