// The four-letter words that show and reset the statistics of connections and requests.

import { remoteAddressText } from '@tskeeper/core'
import { bareHexText, hexText, shownText } from '@tskeeper/protocol/basics'
import { VERSION_TEXT } from '../../config/version.ts'
import type { ConnectionSessionView, ConnectionView, OutstandingRequestView, ServerView } from '../../status/server-view.ts'
import { formatMetricDouble } from '../../telemetry/metrics/number-format.ts'
import { defineFourLetterWord, type FourLetterWord } from '../four-letter-word-definition.ts'
import { opcodeAbbreviation } from '../opcode-abbreviations.ts'
import type { PathAccess } from '../path-visibility.ts'

/**
 * The server's state:
 * ```
 * Zookeeper version: 3.9.5-tskeeper.0.12.0, built on 2027-01-09 00:00 UTC
 * Latency min/avg/max: 0/1.2317/11
 * Received: 259
 * Sent: 262
 * Connections: 2
 * Outstanding: 0
 * Zxid: 0x70
 * Mode: standalone
 * Node count: 21
 * ```
 * A leader adds `Proposal sizes last/min/max: 92/48/92`.
 */
export const srvr: FourLetterWord = defineFourLetterWord(
  'srvr',
  'version, latency, packets, connections, zxid, mode, number of znodes',
  (view) => [...versionLines(view), ...stateLines(view), ''].join('\n'),
)

/**
 * Like `srvr`, with the connections after the version:
 * ```
 * Clients:
 *  /127.0.0.1:41680[1](queued=0,recved=8,sent=8)
 *
 * ```
 */
export const stat: FourLetterWord = defineFourLetterWord('stat', 'the answer to `srvr`, and a line for each connection', (view) =>
  statText(view),
)

function* statText(view: ServerView): Generator<string> {
  yield [...versionLines(view), 'Clients:', ''].join('\n')
  for (const connection of view.connections()) yield connection === null ? '' : `${connectionStart(connection)})\n`
  yield ['', ...stateLines(view), ''].join('\n')
}

/** The part of a connection's line that `stat` and `cons` share. The caller closes the parenthesis. */
function connectionStart(connection: ConnectionView): string {
  const address = remoteAddressText(connection.remoteAddress, connection.remotePort)
  const counts = `queued=${connection.outstandingCount},recved=${connection.packetsReceived},sent=${connection.packetsSent}`
  return ` ${address}[${bareHexText(connection.interestOps)}](${counts}`
}

function versionLines(view: ServerView): string[] {
  const version = `Zookeeper version: ${VERSION_TEXT}`
  return view.servingState === 'read-only' ? [version, 'READ-ONLY mode; serving only read-only clients'] : [version]
}

function stateLines(view: ServerView): string[] {
  const { latency } = view.metrics.requests
  const lines = [
    `Latency min/avg/max: ${Math.floor(latency.minimumMs)}/${formatMetricDouble(latency.averageMs)}/${Math.ceil(latency.maxMs)}`,
    `Received: ${view.metrics.connections.packetsReceived}`,
    `Sent: ${view.metrics.connections.packetsSent}`,
    `Connections: ${view.readings.aliveConnectionCount}`,
    `Outstanding: ${view.readings.outstandingRequestCount}`,
    `Zxid: ${hexText(view.lastZxid)}`,
    `Mode: ${view.mode}`,
    `Node count: ${view.readings.znodeCount}`,
  ]
  const sizes = view.metrics.quorum.proposalSizes
  if (view.mode === 'leader') lines.push(`Proposal sizes last/min/max: ${sizes.lastBytes}/${sizes.minBytes}/${sizes.maxBytes}`)
  return lines
}

/**
 * One line per connection:
 * ```
 *  /127.0.0.1:41680[1](queued=0,recved=8,sent=8,sid=0x100000dfeea0010,lop=ADDW,est=1795190099470,to=30000,...,maxlat=2)
 *  /127.0.0.1:42980[0](queued=0,recved=1,sent=0)
 *
 * ```
 */
export const cons: FourLetterWord = defineFourLetterWord(
  'cons',
  'a line for each connection: packets, session, last operation, latency',
  (view) => connectionLines(view),
)

function* connectionLines(view: ServerView): Generator<string> {
  for (const connection of view.connections()) yield connection === null ? '' : connectionLine(connection)
  yield '\n'
}

function connectionLine(connection: ConnectionView): string {
  const session = connection.session === null ? '' : sessionFields(connection.session)
  return `${connectionStart(connection)}${session})\n`
}

function sessionFields(session: ConnectionSessionView): string {
  const lastCxid = session.lastCxid < 0 ? '' : `,lcxid=${hexText(session.lastCxid)}`
  return [
    `,sid=${hexText(session.id)}`,
    `lop=${opcodeAbbreviation(session.lastOpcode)}`,
    `est=${session.establishedAtMs}`,
    `to=${session.timeoutMs}${lastCxid}`,
    `lzxid=${hexText(session.lastZxid)}`,
    `lresp=${Math.floor(session.lastResponseMs)}`,
    `llat=${Math.round(session.lastLatencyMs)}`,
    `minlat=${Math.floor(session.minLatencyMs)}`,
    `avglat=${Math.round(session.averageLatencyMs)}`,
    `maxlat=${Math.ceil(session.maxLatencyMs)}`,
  ].join(',')
}

/**
 * The outstanding requests. Only early releases of Apache's server had this word, but operators' guides still
 * mention it. The format is our own:
 * ```
 * Outstanding requests: 1
 * sid=0x100000dfeea0010,op=CREA,cxid=0x7,zxid=0x6f,age=12,path=/h1
 * ```
 * `zxid` is omitted until the request has one. `path` is omitted if the request has no single path or the caller may not see it.
 * The age is in milliseconds.
 */
export const reqs: FourLetterWord = defineFourLetterWord(
  'reqs',
  'requests that the server has not answered yet',
  (view, _extra, access) => {
    const lines = Array.from(view.outstandingRequests(), (request) => requestLine(request, access))
    return [`Outstanding requests: ${lines.length}`, ...lines, ''].join('\n')
  },
)

function requestLine(request: OutstandingRequestView, access: PathAccess): string {
  const zxid = request.zxid > 0 ? `,zxid=${hexText(request.zxid)}` : ''
  const path = request.path === null || !access.mayKnow(request.path) ? '' : `,path=${shownText(request.path)}`
  const name = `sid=${hexText(request.sessionId)},op=${opcodeAbbreviation(request.opcode)},cxid=${hexText(request.cxid)}`
  return `${name}${zxid},age=${Math.round(request.ageMs)}${path}`
}

export const crst: FourLetterWord = defineFourLetterWord('crst', 'clears the counters of all connections', (view) => {
  view.resetConnectionStats()
  return 'Connection stats reset.\n'
})

export const srst: FourLetterWord = defineFourLetterWord(
  'srst',
  'clears latency, packet counters and sizes of replies',
  (view) => {
    view.metrics.resetServerStats()
    return 'Server stats reset.\n'
  },
)
