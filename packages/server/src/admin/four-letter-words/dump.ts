import { remoteAddressText } from '@tskeeper/core'
import { javaDateText } from '@tskeeper/history/java-date'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import type { ExpiryBucket, ServerView, SessionExpiryView } from '../../status/server-view.ts'
import { defineFourLetterWord, type FourLetterWord } from '../four-letter-word-definition.ts'
import { type PathAccess, visiblePathsBySession } from '../path-visibility.ts'

/**
 * Sessions, ephemeral nodes and connections. `(3)/(2)` means 3 expiry buckets with 2 entries in total.
 * ```
 * SessionTracker dump:
 * Session Sets (3)/(2):
 * 1 expire at Fri Nov 20 15:55:05 UTC 2026:
 *         0x100000dfeea000f
 * 0 expire at Fri Nov 20 15:55:31 UTC 2026:
 * 1 expire at Fri Nov 20 15:55:33 UTC 2026:
 *         0x100000dfeea0010
 * ephemeral nodes dump:
 * Sessions with Ephemerals (1):
 * 0x100000dfeea0010:
 *         /h-eph
 * Connections dump:
 * Connections Sets (1)/(1):
 * 1 expire at Fri Nov 20 15:55:21 UTC 2026:
 *         ip: /127.0.0.1:42996 sessionId: 0x0
 * ```
 * The indent is one tab. A learner lists the timeouts of the global sessions instead of their expiry.
 */
export const dump: FourLetterWord = defineFourLetterWord(
  'dump',
  'sessions and their expiry times, ephemeral znodes, connections',
  (view, _extra, access) => dumpText(view, access),
)

function* dumpText(view: ServerView, access: PathAccess): Generator<string> {
  yield 'SessionTracker dump:\n'
  yield* sessionLines(view, view.sessionExpiry())
  yield 'ephemeral nodes dump:\n'
  yield* ephemeralLines(view, access)
  yield 'Connections dump:\n'
  yield* bucketLines(
    view,
    'Connections Sets',
    view.connectionExpiry(),
    ({ remoteAddress, remotePort, sessionId }) =>
      `ip: ${remoteAddressText(remoteAddress, remotePort)} sessionId: ${hexText(sessionId)}`,
  )
}

function* sessionLines(view: ServerView, expiry: SessionExpiryView): Generator<string> {
  if (expiry.local !== null) yield* bucketLines(view, 'Local Session Sets', expiry.local, hexText)
  if (expiry.kind === 'learner') {
    yield `Global Sessions(${expiry.global.length}):\n`
    for (const { id, timeoutMs } of expiry.global) yield `${hexText(id)}\t${timeoutMs}ms\n`
    return
  }
  yield* bucketLines(view, expiry.local === null ? 'Session Sets' : 'Global Session Sets', expiry.global, hexText)
}

function* ephemeralLines(view: ServerView, access: PathAccess): Generator<string> {
  yield `Sessions with Ephemerals (${view.ephemeralOwnerCount}):\n`
  for (const owner of visiblePathsBySession(view.ephemeralsBySession(), access)) {
    if (owner === null) continue
    const [sessionId, paths] = owner
    yield `${hexText(sessionId)}:\n`
    for (const path of paths) yield path === null ? '' : `\t${shownText(path)}\n`
  }
}

/** Expiry times are monotonic, and are converted to wall-clock time for display. */
function* bucketLines<Member>(
  view: ServerView,
  title: string,
  buckets: readonly ExpiryBucket<Member>[],
  memberText: (member: Member) => string,
): Generator<string> {
  const wallClockAheadMs = Math.round(view.nowMs() - view.monotonicMs())
  const memberCount = buckets.reduce((total, { members }) => total + members.length, 0)
  yield `${title} (${buckets.length})/(${memberCount}):\n`
  for (const { expiresAtMs, members } of buckets) {
    yield `${members.length} expire at ${javaDateText(expiresAtMs + wallClockAheadMs)}:\n`
    for (const member of members) yield `\t${memberText(member)}\n`
  }
}
