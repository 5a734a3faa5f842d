// Sessions, watches and digests of the tree.

import { bareHexText } from '@tskeeper/protocol/basics'
import type { LazyList, ServerView } from '../../../status/server-view.ts'
import { sessionsByVisiblePath, visiblePathsBySession } from '../../path-visibility.ts'
import { type Command, defineCommand } from '../command.ts'
import { type JsonValue, LazyJsonArray, LazyJsonObject } from '../json-format.ts'

/** The version of the digest algorithm. */
const DIGEST_VERSION = 2
/** The zxid that `last_snapshot` reports if there is no snapshot: -1 as an unsigned number. */
const NO_SNAPSHOT_ZXID = 'ffffffffffffffff'

export const dump: Command = defineCommand(
  'dump',
  [],
  'sessions with their expiry times and ephemeral znodes',
  ({ view }, _request, access) => ({
    expiry_time_to_session_ids: expiryTimes(view),
    session_id_to_ephemeral_paths: groups(visiblePathsBySession(view.ephemeralsBySession(), access), String),
  }),
)

/** Sessions by expiry time, in monotonic milliseconds as in Apache's server. Empty on a learner, which does not track expiry. */
function expiryTimes(view: ServerView): LazyJsonObject {
  const expiry = view.sessionExpiry()
  const buckets = expiry.kind === 'tracker' ? expiry.global : []
  return new LazyJsonObject(
    buckets.map(({ expiresAtMs, members }) => [String(Math.round(expiresAtMs)), new LazyJsonArray(members)]),
  )
}

export const watchSummary: Command = defineCommand(
  'watch_summary',
  ['wchs'],
  'number of watches and of watched paths',
  ({ view }) => {
    const { connectionCount, pathCount, watchCount } = view.watchTotals()
    return { num_connections: connectionCount, num_paths: pathCount, num_total_watches: watchCount }
  },
)

export const watches: Command = defineCommand(
  'watches',
  ['wchc'],
  'watched paths, for each session',
  ({ view }, _request, access) => ({
    session_id_to_watched_paths: groups(visiblePathsBySession(view.watchesBySession(), access), String),
  }),
)

export const watchesByPath: Command = defineCommand(
  'watches_by_path',
  ['wchp'],
  'sessions, for each watched path',
  ({ view }, _request, access) => ({
    path_to_session_ids: groups(sessionsByVisiblePath(view.watchesByPath(), access), (path) => path),
  }),
)

export const hash: Command = defineCommand('hash', [], 'digests of the tree by zxid, to compare servers', ({ view }) => ({
  digests: Array.from(view.digestHistory(), ({ zxid, digest }) => ({ zxid, digest_version: DIGEST_VERSION, digest })),
}))

export const lastSnapshot: Command = defineCommand(
  'last_snapshot',
  ['lsnp'],
  'zxid (hexadecimal) and time (seconds since 1970) of the newest snapshot on disk',
  ({ view }) => {
    const snapshot = view.lastSnapshot()
    if (snapshot === null) return { zxid: NO_SNAPSHOT_ZXID, timestamp: -1 }
    return { zxid: bareHexText(snapshot.zxid), timestamp: Math.floor(snapshot.writtenAtMs / 1000) }
  },
)

/** Builds a lazy JSON object that maps each key's name to the array of its values. */
function groups<Key>(entries: LazyList<readonly [Key, LazyList<JsonValue>]>, nameOf: (key: Key) => string): LazyJsonObject {
  return new LazyJsonObject(membersOf(entries, nameOf))
}

function* membersOf<Key>(
  entries: LazyList<readonly [Key, LazyList<JsonValue>]>,
  nameOf: (key: Key) => string,
): Generator<readonly [string, LazyJsonArray] | undefined> {
  for (const entry of entries) yield entry === null ? undefined : [nameOf(entry[0]), new LazyJsonArray(itemsOf(entry[1]))]
}

function* itemsOf(members: LazyList<JsonValue>): Generator<JsonValue | undefined> {
  for (const member of members) yield member ?? undefined
}
