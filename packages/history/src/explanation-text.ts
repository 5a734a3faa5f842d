// Formats a `NodeExplanation` as a few sentences.

import { hexText } from '@tskeeper/protocol/basics'
import { shownData, shownText } from './data-preview.ts'
import type { Gap } from './log-gaps.ts'
import type { Change } from './node-change.ts'
import type { NodeExplanation } from './node-explanation.ts'
import { isFromLeader, placeText, type ReplacedHistory } from './pre-restore-history.ts'
import type { ServerTrouble } from './server-incidents.ts'
import { formatClientAddress, type SessionClient } from './session-clients.ts'
import type { NodeOrigin } from './snapshot-node-lookup.ts'

/** The top byte of a session id is the id of the server that created the session. */
const SERVER_SHIFT = 56n

/** A fragment of an explanation. Times stay numbers, because only the terminal or the browser knows the reader's time zone. */
export type StoryPiece = string | { readonly timeMs: number } | { readonly durationMs: number }

/** Delimits a time or duration within the text. User text cannot contain it, because `shownText` escapes it. */
const MARK = '\0'

const timeText = (timeMs: number): string => `${MARK}t${timeMs}${MARK}`
const durationText = (durationMs: number): string => `${MARK}d${durationMs}${MARK}`

/** The words for a node's existence: now, or at an earlier time that the reader has asked about. */
const TENSES = {
  present: { exists: 'exists', missing: (name: string) => `There is no ${name}.` },
  past: { exists: 'existed then', missing: (name: string) => `There was no ${name} then.` },
}

type Tense = (typeof TENSES)[keyof typeof TENSES]

/** Formats an explanation as text and time fragments. Each sentence ends with a line break. */
export function storyPieces(explanation: NodeExplanation, tense: 'present' | 'past' = 'present'): StoryPiece[] {
  return markedText(explanation, TENSES[tense])
    .split(MARK)
    .map((piece, index) => {
      if (index % 2 === 0) return piece
      const ms = Number(piece.slice(1))
      return piece.startsWith('t') ? { timeMs: ms } : { durationMs: ms }
    })
}

function markedText(explanation: NodeExplanation, tense: Tense): string {
  const { last, path, created, set, origin, reach, isPartlyHidden = false, hasEarlierGap = false } = explanation
  const name = shownText(path)
  if (explanation.areAclsUnknown === true)
    return `These logs cannot tell you what ${name} was then: they lack later transactions, which may have changed who may read it. Ask another member, or as the super user.\n`
  const sentences: string[] = []
  if (explanation.isContradicted === true) sentences.push(...contradiction(explanation, name, tense))
  else if (last === null) sentences.push(...withoutChanges(explanation, name, tense))
  else if (last.deed.type === 'deleted') {
    sentences.push(deletion(explanation, last, name))
    const before = set ?? created
    if (before !== null && (set !== null || !isPartlyHidden) && 'data' in before.deed)
      sentences.push(
        `${before.deed.data === null ? 'It had no data' : `Its data were ${shownData(before.deed.data)}`}, ${before === set ? 'set' : 'created'} at ${timeText(before.timeMs)}.`,
      )
  } else {
    sentences.push(`${name} ${tense.exists}: ${lastMutation(last)} at ${timeText(last.timeMs)} ${by(explanation, last)}.`)
    if (tense === TENSES.present && created?.deed.type === 'created' && created.deed.kind === 'ephemeral')
      sentences.push(`It will be deleted when its session ${hexText(created.sessionId)} ends.`)
  }
  if (explanation.earlierDeletion) sentences.push(earlierDeletionText(explanation.earlierDeletion))
  if (isPartlyHidden) sentences.push('Its ACL hides earlier changes from you.')
  else if (hasEarlierGap) sentences.push('Its earlier changes may be among transactions that these logs lack.')
  else if (
    last !== null &&
    created === null &&
    last.deed.type !== 'created' &&
    origin === null &&
    !explanation.isContradicted &&
    reach !== null
  )
    sentences.push(`It is older than the logs, which begin at ${timeText(reach.timeMs)}.`)
  const { overQuota, gaps = [] } = explanation
  if (gaps.length > 0)
    sentences.push(`This may not be all: ${gaps.map(gapText).join(' and ')} are missing here. Another member may have them.`)
  if (overQuota !== null)
    sentences.push(
      `At ${timeText(overQuota.ms)} a write was refused, since it would have gone over the quota of ${shownText(overQuota.path)}.`,
    )
  return `${sentences.join('\n')}\n`
}

function withoutChanges({ origin, replaced, reach }: NodeExplanation, name: string, tense: Tense): string[] {
  const begin = reach === null ? 'The logs are empty' : `The logs, which begin at ${timeText(reach.timeMs)}, have no change of it`
  // Zxid 0 marks a reserved node that was never written.
  if (origin?.changed?.zxid === 0) return [`${name} ${tense.exists}: it is a built-in node.`, `${begin}.`]
  if (origin !== null) {
    const restored = replaced && `A restored backup replaced all data. What was before: ${placeText(replaced)}`
    return [existence(origin, name, tense), `${begin}, so its author is unknown.`, ...(restored === null ? [] : [restored])]
  }
  return [`${tense.missing(name)} ${begin}.`, ...(replaced === null ? [] : [restoreText(replaced)])]
}

function existence({ created, changed }: NodeOrigin, name: string, tense: Tense): string {
  const data = changed === null ? '' : `, and its data were set last at ${timeText(changed.timeMs)}: ${shownData(changed.data)}`
  const birth = created.zxid === 0 ? 'it is a built-in node' : `created at ${timeText(created.timeMs)}`
  return `${name} ${tense.exists}: ${birth}${data}.`
}

function restoreText(replaced: ReplacedHistory): string {
  const { replacedMs, hadNode } = replaced
  const before = `What was before: ${placeText(replaced)}`
  // Describe only this server's last tree: a follower may have been down during the restore, and may have missed earlier changes.
  if (isFromLeader(replaced))
    return `It ${hadNode ? 'existed' : 'did not exist'} in this server's last tree before a restored backup replaced all data. The server got those at ${timeText(replacedMs)}. ${before}`
  return `It ${hadNode ? 'existed until' : 'did not exist either before'} a restored backup replaced all data at ${timeText(replacedMs)}. ${before}`
}

/** The text for a node whose state in a snapshot disagrees with the logs. */
function contradiction(explanation: NodeExplanation, name: string, tense: Tense): string[] {
  const { origin, lastLogged: last = explanation.last } = explanation
  const logged = last === null ? '' : ` Its last logged change is from ${timeText(last.timeMs)} (${hexText(last.zxid)}).`
  return [
    origin === null ? tense.missing(name) : existence(origin, name, tense),
    `These logs cannot tell why: a backup was restored, or transactions are missing.${logged}`,
  ]
}

function gapText({ afterZxid, beforeZxid }: Gap): string {
  return `the transactions between ${hexText(afterZxid)} and ${hexText(beforeZxid)}`
}

function deletion(explanation: NodeExplanation, { timeMs, deed }: Change, name: string): string {
  const at = `${name} was deleted at ${timeText(timeMs)}`
  if (deed.type !== 'deleted') return at
  if (deed.by === 'servers') return `${at} by the servers: ${whyServers(explanation)}.`
  if (deed.by === 'request') return `${at} ${by(explanation, explanation.last)}.`
  return `${at} with ${sessionOf(explanation)}, which ${endReasonOf(explanation)}`
}

function earlierDeletionText(earlier: NonNullable<NodeExplanation['earlierDeletion']>): string {
  const { change } = earlier
  const isWithSession = change.deed.type === 'deleted' && change.deed.by === 'session'
  const cause = isWithSession ? `when its session ${hexText(change.sessionId)} ended` : by(earlier, change)
  return `An earlier node at this path was deleted at ${timeText(change.timeMs)} (${hexText(change.zxid)}) ${cause}.`
}

function whyServers({ created, set }: NodeExplanation): string {
  const kind = created?.deed.type === 'created' ? created.deed.kind : null
  if (kind === 'container') return 'it was a container, and its last child was gone'
  if (kind !== 'ttl' || created?.deed.type !== 'created') return 'it was an empty container, or its time to live was over'
  const changed = set ?? created
  return `it had ${durationText(created.deed.ttlMs ?? 0)} to live after its last change, which was at ${timeText(changed.timeMs)}`
}

function lastMutation({ deed }: Change): string {
  if (deed.type === 'set') return `its data were set to ${shownData(deed.data)}`
  return deed.type === 'created' ? `it was created with the data ${shownData(deed.data)}` : 'its ACL was set'
}

/** Names the author of a change, as in `by 10.0.0.7:41680 (digest:app), with session 0x1000a4f7b1c0000`. */
function by({ clients }: Pick<NodeExplanation, 'clients'>, change: Change | null): string {
  if (change === null || change.sessionId === 0n) return 'by the servers'
  const client = clients.findLast(({ sinceMs }) => sinceMs <= change.timeMs) ?? clients[0]
  const session = `session ${hexText(change.sessionId)}`
  if (client === undefined) return `by ${session}${unknownClient(change.sessionId)}`
  const { sinceMs, endedMs } = client
  if (sinceMs - CLOCKS_DIFFER_MS <= change.timeMs && (endedMs === null || change.timeMs <= endedMs + CLOCKS_DIFFER_MS))
    return `by ${clientName(client)}, with ${session}`
  return `by ${session}, which at another time belonged to ${clientName(client)}: the journals that were read have no connection for this time`
}

function clientName(client: SessionClient): string {
  const { users } = client
  const who = users.includes('super') ? 'an administrator' : users.join(', ')
  return `${shownText(formatClientAddress(client))}${who === '' ? '' : ` (${shownText(who)})`}`
}

function sessionOf({ last, clients }: NodeExplanation): string {
  const id = last?.sessionId ?? 0n
  const client = clients.at(-1)
  return `the session ${hexText(id)}${client === undefined ? unknownClient(id) : ` of ${clientName(client)}`}`
}

/** The hint for a session whose client is in none of the journals that were read. */
function unknownClient(sessionId: bigint): string {
  return ` (if there is a journal of server ${BigInt.asUintN(64, sessionId) >> SERVER_SHIFT}, it names the client)`
}

/** Completes the sentence "... the session, which ", and adds the likely causes of an expiry. */
function endReasonOf(explanation: NodeExplanation): string {
  const { session, isEndedByOperator, troubles } = explanation
  if (isEndedByOperator) return 'an operator ended.'
  if (session?.ending !== 'expired') return 'its client closed.'
  const timeout = session.timeoutMs === null ? '' : ` after a time-out of ${durationText(session.timeoutMs)}`
  const hidden =
    explanation.areTroublesHidden === true
      ? ['A server may have been the cause: only the super user and the console see that.']
      : []
  // An expiry and an end by an operator look the same in the logs. Only the leader's journal tells them apart.
  const operator =
    explanation.isExpiryNoted === true
      ? []
      : [
          'An operator may have ended it instead: none of the journals that were read records an expiry, as the journal of the leader would.',
        ]
  return [`expired${timeout}${silence(explanation)}`, ...troubles.map(incidentText), ...hidden, ...operator].join('\n')
}

/** Describes the client's last contact, according to the journal of its server. */
function silence(explanation: NodeExplanation): string {
  const { clients, session, troubles } = explanation
  const client = clients.at(-1)
  if (client === undefined) return '.'
  const { server, heardMs, endedMs, endedBy } = client
  // If a server without a journal took over, the client may have continued there, so its last recorded activity proves nothing.
  const isLeftBehind = ({ isTakenOver, fromMs, server: own }: ServerTrouble): boolean =>
    isTakenOver === true && own === server && fromMs >= client.sinceMs
  if (endedBy !== 'client' && troubles.some(isLeftBehind)) return '.'
  const isServerDown = troubles.some((incident) => incident.server === server && DOWN.has(incident.type))
  if (heardMs === null) {
    return isServerDown
      ? '.'
      : `.\nThe journal of ${serverName(server)} has no end of its connection, so it does not tell why. Perhaps ${serverName(server)} was killed, or it stopped writing its journal.`
  }
  const heard = `: the last that ${serverName(server)} heard of it was at ${timeText(heardMs)}.`
  if (endedBy === 'client') return `${heard}\nThen its connection ended${afterwards(explanation, server)}`
  // The server closes the connection when the session ends, so only an earlier close can have caused the expiry.
  const isCut = endedMs !== null && session !== null && session.endedMs !== null && endedMs < session.endedMs - CLOCKS_DIFFER_MS
  if (isCut)
    return `${heard}\nThen ${serverName(server)} ended its connection, at ${timeText(endedMs)}${afterwards(explanation, server)}`
  const silentMs = (session?.endedMs ?? heardMs) - heardMs
  if (silentMs < (session?.timeoutMs ?? 0) - CLOCKS_DIFFER_MS)
    return `${heard}\nSo the client was not silent for its whole time-out.`
  if (isServerDown || explanation.areTroublesHidden === true) return heard
  return `${heard}\nNo more data arrived on its connection: the client hung or was paused, or the network lost what it sent.`
}

/** Says whether the client reconnected. Ruling that out needs the journal of a standalone server that ran until the session ended. */
function afterwards(
  { isExpiryNoted, areTroublesHidden, troubles, journals = [] }: NodeExplanation,
  server: number | null,
): string {
  const hasRun = areTroublesHidden !== true && !troubles.some(({ type }) => type === 'stopped' || type === 'killed')
  if (server === 0 && isExpiryNoted === true && hasRun) return ', and it did not come back.'
  const read = journals.length > 1 ? `journals of servers ${journals.join(', ')} have` : `journal of ${serverName(server)} has`
  const where = server === 0 ? 'while no journal was written' : 'at a member whose journal was not read or has a break'
  return `. The ${read} no later one, but it may have had one ${where}.`
}

/** The problems during which a server receives nothing from its clients. */
const DOWN: ReadonlySet<ServerTrouble['type']> = new Set(['stopped', 'killed', 'paused'])

/** Tolerance for clock skew, because one server ends the session and another may end the connection. */
const CLOCKS_DIFFER_MS = 500

function serverName(server: number | null): string {
  return server === null || server === 0 ? 'the server' : `server ${server}`
}

function incidentText({ type, server, fromMs, toMs, why, isTakenOver }: ServerTrouble): string {
  if (isTakenOver === true) {
    const span = toMs === null ? `After ${timeText(fromMs)}` : `Between ${timeText(fromMs)} and ${timeText(toMs)}`
    return `${span} a server without a journal, such as Apache's, ran in place of ${server === 0 ? 'this one' : serverName(server)}. What happened to its clients is not recorded.`
  }
  const span = toMs === null ? `At ${timeText(fromMs)}` : `From ${timeText(fromMs)} to ${timeText(toMs)}`
  const reason = `${why === null ? '' : `: ${shownText(why)}`}${toMs === null ? '. Its journal does not tell for how long' : ''}`
  switch (type) {
    case 'no leader':
      return `${span} ${serverName(server)} had no leader${reason}.`
    case 'stopped':
      return `${span} ${serverName(server)} was stopped${reason}.`
    case 'killed':
      return `After ${timeText(fromMs)} ${serverName(server)} was killed, its machine failed, or its journal was interrupted: no stop was recorded. It started again at ${timeText(toMs ?? fromMs)}.`
    case 'paused':
      return `${span} ${serverName(server)} did not run: its process was paused, or the machine was overloaded.`
    case 'slow disk':
      return `${span} ${serverName(server)} waited for its disk.`
  }
}
