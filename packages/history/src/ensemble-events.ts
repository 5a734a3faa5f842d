// Reads session expiries and membership changes from the logs. Every member has them, even if the leader at the time is gone or
// was an Apache server.

import { hexText } from '@tskeeper/protocol/basics'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { LogBuffer } from '@tskeeper/storage/log/log-cursor'
import { historySegments } from './history-segments.ts'
import type { HistorySource } from './history-source.ts'
import { type LogFileSearchResult, searchLogFile } from './log-file-search.ts'
import { NodeHistory } from './node-history.ts'

export interface EnsemblePast {
  /** Newest first. */
  readonly expiries: readonly Expiry[]
  /** True if more sessions expired than `expiries` lists. */
  readonly hasMore: boolean
  readonly memberships: readonly { readonly timeMs: number; readonly text: string }[]
}

/** A session that the servers ended. */
export interface Expiry {
  /** The session id in hexadecimal. */
  readonly session: string
  readonly timeMs: number
  /** Null if the session began before the logs that were read. */
  timeoutMs: number | null
}

const EXPIRIES_MAX = 500
const MEMBERSHIPS_MAX = 100

export function readEnsembleEvents(source: HistorySource, sinceMs: number): EnsemblePast {
  const expiries = new Map<bigint, Expiry>()
  let hasMore = false
  for (const { sessionEvents } of logsSince(source, sinceMs)) {
    for (const { isEnd, cxid, sessionId, timeMs, timeoutMs } of sessionEvents.toReversed()) {
      const known = expiries.get(sessionId)
      if (!isEnd && known !== undefined) known.timeoutMs = timeoutMs
      if (!isEnd || cxid !== 0 || timeMs < sinceMs || known !== undefined) continue
      if (expiries.size === EXPIRIES_MAX) hasMore = true
      else expiries.set(sessionId, { session: hexText(sessionId), timeMs, timeoutMs: null })
    }
    if (hasMore) break
  }
  const limits = { since: { timeMs: sinceMs }, countMax: MEMBERSHIPS_MAX }
  const changes = new NodeHistory({ source, path: '/zookeeper/config', isRecursive: false, ...limits }).changes()
  const memberships = [...changes].flatMap(({ timeMs, deed }) =>
    deed.type === 'set' && deed.data !== null ? [{ timeMs, text: Buffer.from(deed.data).toString() }] : [],
  )
  return { expiries: [...expiries.values()], hasMore, memberships }
}

/** Scans the logs back to `sinceMs`, newest first. */
function* logsSince(source: HistorySource, sinceMs: number): Generator<LogFileSearchResult> {
  const buffer = new LogBuffer()
  try {
    for (const { logs, lastZxid } of historySegments(source).reverse()) {
      for (const { path } of logs.toReversed()) {
        const findings = searchLogFile(source.disk, path, null, buffer, -1, lastZxid)
        if (findings.corruption !== null) throw findings.corruption
        yield findings
        if (findings.firstZxid >= 0 && findings.firstMs < sinceMs) return
      }
    }
  } catch (error) {
    // The file was purged after we listed the directory, so the history ends here.
    if (!(error instanceof DiskError) || error.code !== 'ENOENT') throw error
  }
}
