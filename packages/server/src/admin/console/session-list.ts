// Lists sessions and outstanding requests, so that an operator can find a misbehaving client.

import { type Database, remoteAddressText, type Watcher } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { parentPath } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../../connections/listener/client-connection.ts'
import type { ServerView } from '../../status/server-view.ts'
import { opcodeAbbreviation } from '../opcode-abbreviations.ts'
import type {
  PathsView,
  RequestView,
  SessionAddresses,
  SessionConnectionView,
  SessionOrder,
  SessionReply,
  SessionsReply,
  SessionView,
} from './api.ts'
import type { TreeReader } from './tree-reader.ts'

export interface SessionListDeps {
  readonly view: ServerView
  readonly database: Database
  readonly connections: Iterable<ClientConnection>
  readonly tree: TreeReader
}

const SESSIONS_MAX = 200
const REQUESTS_MAX = 100
const PATHS_MAX = 500
/** The number of paths examined between two pauses. */
const SLICE_PATHS = 1000

/** The fields needed to filter and sort a session. The others are read only for sessions that are shown. */
interface Row {
  readonly id: bigint
  readonly connection: ClientConnection | null
  readonly timeoutMs: number
}

/** A session that matches the filter. Higher weights are listed first. */
interface FoundRow {
  readonly row: Row
  readonly weight: number
}

export function listSessions(deps: SessionListDeps, filter: string, order: SessionOrder): SessionsReply {
  const rows = gatherRows(deps)
  const wanted = filter.trim().toLowerCase()
  const found: FoundRow[] = []
  for (const row of rows) {
    if (wanted === '' || addressOf(row).includes(wanted) || hexText(row.id).includes(wanted))
      found.push({ row, weight: weightOf(deps, row, order) })
  }
  found.sort((left, right) => right.weight - left.weight)
  const requests = Array.from(deps.view.outstandingRequests()).sort((left, right) => right.ageMs - left.ageMs)
  return {
    total: rows.length,
    localCount: rows.length - deps.database.sessions.size,
    watchCount: deps.view.readings.watchCount,
    hereCount: rows.filter(({ connection }) => connection !== null).length,
    foundCount: found.length,
    sessions: found.slice(0, SESSIONS_MAX).map(({ row }) => sessionView(deps, row)),
    outstandingCount: deps.view.readings.outstandingRequestCount,
    requests: requests.slice(0, REQUESTS_MAX).map(
      ({ sessionId, opcode, path, zxid, ageMs }): RequestView => ({
        session: hexText(sessionId),
        operation: opcodeAbbreviation(opcode),
        path: path !== null && deps.tree.access.mayKnow(path) ? path : null,
        zxid: zxid > 0 ? zxid : null,
        ageMs,
      }),
    ),
  }
}

/** Describes a session with its ephemerals and watches; null if unknown. `pause` yields, as a session can have a million paths. */
export async function describeSession(
  deps: SessionListDeps,
  id: string,
  pause: () => Promise<void>,
): Promise<SessionReply | null> {
  const wanted = parseId(id)
  const row = gatherRows(deps).find((candidate) => candidate.id === wanted)
  if (row === undefined) return null
  const { tree, watches } = deps.database
  const session = sessionView(deps, row)
  const watched = row.connection === null ? [] : watches.listing.pathsOf(row.connection)
  return {
    session,
    ephemerals: await pathsView(deps.tree, tree.paths(tree.ephemerals.get(row.id) ?? []), pause),
    watches: await pathsView(deps.tree, watched, pause),
  }
}

export function findSessionAddresses(deps: SessionListDeps, ids: readonly string[]): SessionAddresses {
  const wanted = new Set(ids.map(parseId))
  const rows = gatherRows(deps).filter(({ id }) => wanted.has(id))
  return Object.fromEntries(rows.map((row) => [hexText(row.id), addressOf(row).replace(/^\//, '') || null]))
}

function parseId(text: string): bigint | null {
  return /^0x[0-9a-f]{1,16}$/.test(text) ? BigInt.asIntN(64, BigInt(text)) : null
}

/** Returns a function that maps a watcher to its session id. */
export function makeWatcherSessionLookup(connections: Iterable<ClientConnection>): (watcher: Watcher) => bigint | null {
  const sessions = new Map<Watcher, bigint | null>()
  for (const connection of connections) sessions.set(connection, connection.session?.id ?? null)
  return (watcher) => sessions.get(watcher) ?? null
}

/** All global sessions, and the local sessions of this server. */
function gatherRows({ connections, database }: SessionListDeps): Row[] {
  const rows: Row[] = []
  const here = new Set<bigint>()
  for (const connection of connections) {
    const { session } = connection
    if (session === null) continue
    here.add(session.id)
    rows.push({ id: session.id, connection, timeoutMs: session.timeoutMs })
  }
  for (const [id, timeoutMs] of database.sessions) if (!here.has(id)) rows.push({ id, connection: null, timeoutMs })
  return rows
}

function addressOf({ connection }: Row): string {
  return connection === null ? '' : remoteAddressText(connection.socket.remoteAddress, connection.socket.remotePort)
}

/** The sort key of a session; higher values come first. */
function weightOf({ database }: SessionListDeps, { id, connection }: Row, order: SessionOrder): number {
  if (order === 'ephemerals') return database.tree.ephemerals.get(id)?.size ?? 0
  // Sessions of other servers have no statistics here, so they come last.
  if (connection === null) return -Number.MAX_VALUE
  const { statistics, queue } = connection
  switch (order) {
    case 'latency':
      return statistics.maxLatencyMs
    case 'outstanding':
      return queue.size
    case 'watches':
      return database.watches.listing.countPathsOf(connection)
    case 'age':
      return -statistics.establishedMs
  }
}

function sessionView({ database, view }: SessionListDeps, { id, connection, timeoutMs }: Row): SessionView {
  return {
    id: hexText(id),
    timeoutMs,
    ephemeralCount: database.tree.ephemerals.get(id)?.size ?? 0,
    connection: connection === null ? null : connectionView(connection, database, view),
  }
}

function connectionView(connection: ClientConnection, database: Database, view: ServerView): SessionConnectionView {
  const { statistics, socket, queue } = connection
  const isAnswered = statistics.latencyCount > 0
  return {
    address: remoteAddressText(socket.remoteAddress, socket.remotePort).replace(/^\//, ''),
    sinceMs: statistics.establishedMs,
    lastOperation: isAnswered ? opcodeAbbreviation(statistics.lastOp) : null,
    lastAnswerMs: isAnswered ? Math.round(view.nowMs() - view.monotonicMs() + statistics.lastResponseMs) : null,
    latencyMs: {
      last: statistics.lastLatencyMs,
      average: isAnswered ? statistics.latencySumMs / statistics.latencyCount : 0,
      max: statistics.maxLatencyMs,
    },
    outstanding: queue.size,
    received: statistics.received,
    sent: statistics.sent,
    watchCount: database.watches.listing.countPathsOf(connection),
  }
}

async function pathsView(tree: TreeReader, paths: Iterable<string>, pause: () => Promise<void>): Promise<PathsView> {
  let total = 0
  let hiddenCount = 0
  let first: string[] = []
  // Visibility depends only on the parent, which most paths share, so the result is cached.
  let parent: string | null = null
  let isHidden = false
  for (const path of paths) {
    total++
    const above = parentPath(path)
    if (above !== parent) {
      parent = above
      isHidden = !tree.access.mayKnow(path)
    }
    if (isHidden) hiddenCount++
    else first.push(path)
    if (first.length >= 4 * PATHS_MAX) first = first.sort().slice(0, PATHS_MAX)
    if (total % SLICE_PATHS > 0) continue
    await pause()
    // Drop the cached visibility, because ACLs may have changed during the pause.
    parent = null
  }
  return { total, paths: first.sort().slice(0, PATHS_MAX), hiddenCount }
}
