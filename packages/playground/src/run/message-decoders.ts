// Decodes the bytes of the three protocols into messages that the page can show.

import { hexText } from '@tskeeper/protocol/basics'
import * as wire from '@tskeeper/protocol/server'
import { ByteReader, Xid } from '@tskeeper/protocol/server'
import { summarizeTxn, zxidText } from './format.ts'

export interface MessageContent {
  readonly kind: string
  readonly family: 'election' | 'replication' | 'client' | 'heartbeat'
  readonly label: string
  readonly meaning: string
  readonly fields: Readonly<Record<string, string | number>>
  readonly zxid?: number
}

/** Consumes one message. Returns null if it is incomplete, and `skipped` for bytes that are no message. */
export type MessageDecoder = (input: ByteReader) => MessageContent | 'skipped' | null

const MEANINGS: Readonly<Record<string, string>> = {
  vote: 'The sender names the best candidate that it knows: highest epoch, then newest zxid, then highest number.',
  silence: 'The sender no longer hears its leader. When a majority agrees, a new election begins.',
  request: "A server passes its client's write or sync to the leader, which puts them in order.",
  proposal: 'The leader has numbered a change, and asks the follower to store it.',
  ack: 'The sender confirms that it has everything up to this zxid on its disk.',
  commit: 'A majority has stored the change. The follower may now apply it to its tree.',
  inform: 'The leader sends a committed change to an observer, which does not vote.',
  ping: 'A heartbeat. It shows that the sender is alive, and reports active sessions.',
  lease: 'A server renews its permission to answer its clients. It gets that only while a majority follows the leader.',
  move: 'A server asks the leader to hand over to another one.',
  successor: 'The leader names its successor, so no election is needed.',
  revalidate: "A server and the leader check that a client's session is still alive.",
  sync: 'The leader has sent everything that was committed when the sync reached it.',
  followerInfo: 'A follower introduces itself to the winner of the election.',
  observerInfo: 'An observer introduces itself to the leader.',
  leaderInfo: 'The leader announces its epoch.',
  ackEpoch: 'The sender promises to ignore older leaders, and reports the end of its log.',
  diff: "The changes that the receiver's log lacks follow, if there are any.",
  trunc: 'The receiver must drop the entries after this zxid. They were never committed.',
  snap: 'A copy of the whole tree follows.',
  newLeader: "The receiver now has the leader's history, and must confirm that.",
  upToDate: "A majority has the leader's history. The receiver may serve clients.",
}

const LEADER_TRANSFER_PACKETS: Readonly<Record<number, string>> = { 0x6301: 'move', 0x6302: 'refused', 0x6303: 'successor' }
const WITH_PATH = /^(create(2|Container|TTL)?|delete|[sg]etData|exists|getChildren2?|sync)$/
const NAMES: Record<string, string> = { create2: 'create', getData: 'get', setData: 'set', getChildren2: 'ls', getChildren: 'ls' }

function frameOf(input: ByteReader): ByteReader | null {
  if (input.remaining() < 4) return null
  const length = input.readInt()
  if (input.remaining() < length) return null
  input.position += length
  return new ByteReader(input.bytes.subarray(input.position - length, input.position))
}

function nameIn(table: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(table).find((name) => table[name] === value) ?? String(value)
}

const zxidField = (zxid: number): string => (zxid <= 0 ? 'none' : `${zxidText(zxid)} (${hexText(zxid)})`)

export function electionDecoder(hasHandshake: boolean): MessageDecoder {
  let isHandshakeDue = hasHandshake
  return (input) => {
    if (isHandshakeDue) {
      isHandshakeDue = wire.readElectionHandshake(input) === null
      return isHandshakeDue ? null : 'skipped'
    }
    const frame = frameOf(input)
    if (frame === null) return null
    const vote = wire.readElectionNotification(frame)
    if (vote === null) return 'skipped'
    const candidate = vote.leader < 0 ? 'nobody' : vote.leader
    const [kind, label] = vote.isLeaderMissed ? ['silence', `${candidate} is silent`] : ['vote', `vote for ${candidate}`]
    const history = { "candidate's epoch": Math.max(vote.peerEpoch, 0), "candidate's zxid": zxidField(vote.zxid) }
    const fields = { candidate, ...history, round: vote.electionEpoch, 'sender is': nameIn(wire.PeerState, vote.state) }
    return { kind, family: 'election', label, meaning: MEANINGS[kind] ?? '', fields, zxid: vote.zxid }
  }
}

export function quorumDecoder(): MessageDecoder {
  const span = new wire.QuorumPacketSpan()
  let isInSnapshot = false
  return (input) => {
    if (isInSnapshot) {
      const at = Buffer.from(input.bytes).indexOf(wire.SNAPSHOT_SIGNATURE, input.position)
      if (at < 0) return null
      input.position = at + wire.SNAPSHOT_SIGNATURE.length
      isInSnapshot = false
      return 'skipped'
    }
    if (span.scan(input.view, input.position, input.bytes.length, 2 ** 30) > 0) return null
    input.position = span.end
    const type = LEADER_TRANSFER_PACKETS[span.type] ?? wire.quorumPacketName(span.type)
    const data = input.bytes.subarray(span.dataStart, span.authStart)
    const fields: Record<string, string | number> = { type: type.toUpperCase(), bytes: span.end - span.start }
    const name = type === 'revalidate' && new ByteReader(data).readLong() === 0n ? 'lease' : type
    isInSnapshot = name === 'snap'
    if (span.zxid > 0 && type !== 'ping') fields['zxid'] = zxidField(span.zxid)
    if (name === 'proposal' || name === 'inform') fields['change'] = summarizeTxn(data).text
    const request = new ByteReader(data)
    if (name === 'request')
      Object.assign(fields, { session: hexText(request.readLong()), xid: request.readInt() }, operationOf(request))
    const label = ['proposal', 'ack', 'commit', 'inform'].includes(name) ? `${name} ${zxidText(span.zxid)}` : name
    const meaning = MEANINGS[name] ?? 'A packet between a leader and another server.'
    const family = name === 'ping' || name === 'lease' ? 'heartbeat' : 'replication'
    return { kind: name, family, label, meaning, fields, zxid: span.zxid }
  }
}

function operationOf(input: ByteReader): { operation: string; path?: string } {
  const name = wire.opName(input.readInt())
  const operation = NAMES[name] ?? name
  return WITH_PATH.test(name) && input.remaining() > 4 ? { operation, path: input.readString() ?? '' } : { operation }
}

export function clientDecoder(isFromClient: boolean): MessageDecoder {
  let isFirst = true
  return (input) => {
    const frame = frameOf(input)
    if (frame === null) return null
    if (!isFirst) return isFromClient ? requestOf(frame) : replyOf(frame)
    isFirst = false
    const { sessionId, timeoutMs } = isFromClient ? wire.readConnectRequest(frame) : wire.readConnectResponse(frame)
    const fields = { session: sessionId === 0n ? 'none' : hexText(sessionId), 'timeout in ms': timeoutMs }
    if (isFromClient) return clientContent('connect', 'The client asks for a new session, or resumes the one it has.', fields)
    if (timeoutMs > 0) return clientContent('connected', 'The server accepts the session.', fields)
    return clientContent('expired', 'The server tells the client that its session has ended.', fields)
  }
}

function clientContent(kind: string, meaning: string, fields: MessageContent['fields']): MessageContent {
  return { kind, family: kind === 'ping' ? 'heartbeat' : 'client', label: kind, meaning, fields }
}

function requestOf(frame: ByteReader): MessageContent {
  const xid = frame.readInt()
  const fields = { xid, ...operationOf(frame) }
  if (xid === Xid.ping) return clientContent('ping', 'A heartbeat, which keeps the session alive.', fields)
  return clientContent(fields.operation, "A client's request. The reply repeats its number, the xid.", fields)
}

function replyOf(frame: ByteReader): MessageContent {
  const { xid, zxid, err } = wire.readReplyHeader(frame)
  if (xid === Xid.ping) return clientContent('ping', 'The answer to a heartbeat.', { xid })
  if (xid !== Xid.notification) {
    const fields = { xid, result: wire.errorName(err), "server's zxid": zxidField(zxid) }
    return clientContent('reply', "The answer to the client's request with the same xid.", fields)
  }
  const { type, path } = wire.readWatcherEvent(frame)
  const fields = { event: nameIn(wire.EventType, type), path: path ?? '' }
  return clientContent('watch event', 'A watched node has changed. The event does not carry the new data.', fields)
}
