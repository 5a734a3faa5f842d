// Paginated changes. A page stays small regardless of the size of the nodes and the logs.

import { ChangeAccessFilter, type Reader } from './change-access-filter.ts'
import type { HistorySource } from './history-source.ts'
import { type Gap, logGapsInRange } from './log-gaps.ts'
import type { Change } from './node-change.ts'
import { NodeHistory } from './node-history.ts'
import { type HistoryPoint, isAfter, type Moment } from './point-in-time.ts'
import type { SessionEndReason } from './session-lifetime.ts'
import { findOrigin } from './snapshot-node-lookup.ts'
import { firstLoggedTransaction } from './time-to-zxid.ts'

/** Identifies one change. `part` is its index among the matching changes of its transaction, counted from the last. */
export interface ChangePlace {
  readonly zxid: number
  readonly part: number
}

export interface ChangePageRequest {
  readonly path: string
  readonly isRecursive: boolean
  /** The newest change of the page. The page goes back in time from there. */
  readonly start: ChangePlace | Moment
  readonly countMax: number
  /** Node data is truncated to this length. */
  readonly dataBytesMax: number
}

export interface PagedChange extends Change, ChangePlace {
  /** The length of the data before truncation. */
  readonly dataLength: number
  /** How the change's session ended; null if it is still open. */
  readonly ending: SessionEndReason | null
  /** True if the change is known only from a snapshot, so its session is unknown. */
  readonly isBeforeLogs: boolean
}

export interface ChangePage {
  /** Newest first. */
  readonly changes: readonly PagedChange[]
  /** The start of the next page; null on the last page. */
  readonly next: ChangePlace | null
  /** The number of changes in this range that the reader may not see. */
  readonly hiddenCount: number
  /** The log gaps that overlap this page. */
  readonly gaps: readonly Gap[]
  readonly hasGaps: boolean
  /** The oldest transaction in the logs. */
  readonly reach: HistoryPoint | null
}

/** A page ends after this many hidden changes. Otherwise a restricted reader could make one request scan all logs. */
const HIDDEN_MAX = 10_000

export async function readChangePage(
  source: HistorySource,
  request: ChangePageRequest,
  reader: Reader | null,
): Promise<ChangePage> {
  const { path, isRecursive, start, countMax, dataBytesMax } = request
  const history = new NodeHistory({ source, path, isRecursive, until: start })
  const readable = new ChangeAccessFilter(source, path, isRecursive, reader)
  const changes: PagedChange[] = []
  let next: ChangePlace | null = null
  let oldest: Change | null = null
  let hiddenCount = 0
  try {
    for (const [change, part] of changesBackwardsFrom(history, start)) {
      if (changes.length === countMax || hiddenCount === HIDDEN_MAX) {
        next = { zxid: change.zxid, part }
        break
      }
      oldest = change
      const visible = await readable.visible(change)
      const ending = history.sessions.get(change.sessionId)?.ending ?? null
      if (visible === null) hiddenCount++
      else changes.push({ ...cut(visible, dataBytesMax), part, ending, isBeforeLogs: false })
    }
  } finally {
    readable.close()
  }
  if (next === null && !isRecursive && oldest?.deed.type !== 'created') {
    const first = await lastWriteBeforeOldestLog(source, path, reader)
    if (first !== null && !isAfter(first, start))
      changes.push({ ...cut(first, dataBytesMax), part: 0, ending: null, isBeforeLogs: true })
  }
  const gaps = logGapsInRange(history.gaps, next?.zxid ?? -1, 'zxid' in start ? start.zxid : Number.POSITIVE_INFINITY)
  return {
    changes,
    next,
    hiddenCount,
    gaps: gaps.map(({ afterZxid, beforeZxid }) => ({ afterZxid, beforeZxid })),
    hasGaps: gaps.length > 0,
    reach: firstLoggedTransaction(source),
  }
}

/** Yields the changes from `start` backwards, each with its `part`. `history` must be limited to the transaction of `start`. */
export function* changesBackwardsFrom(history: NodeHistory, start: ChangePlace | Moment): Generator<readonly [Change, number]> {
  let zxid = -1
  let part = 0
  for (const change of history.changes()) {
    part = change.zxid === zxid ? part + 1 : 0
    zxid = change.zxid
    if (!('part' in start) || zxid < start.zxid || part >= start.part) yield [change, part]
  }
}

/** The last write to a node before the logs begin, taken from a snapshot. Null if there is none or the reader may not see it. */
export async function lastWriteBeforeOldestLog(
  source: HistorySource,
  path: string,
  reader: Reader | null,
): Promise<Change | null> {
  const origin = await findOrigin(source, path, firstLoggedTransaction(source)?.zxid ?? Number.POSITIVE_INFINITY)
  const readable = new ChangeAccessFilter(source, path, false, reader)
  const changed = (await readable.visibleOrigin(origin).finally(() => readable.close()))?.changed ?? null
  // Zxid 0 marks a reserved node that was never written.
  if (changed === null || changed.zxid === 0) return null
  const { zxid, timeMs, version, data } = changed
  return { zxid, timeMs, path, sessionId: 0n, deed: { type: 'set', version, data } }
}

function cut(change: Change, bytesMax: number): Change & { readonly dataLength: number } {
  const { deed } = change
  if (!('data' in deed) || deed.data === null) return { ...change, dataLength: 0 }
  return { ...change, deed: { ...deed, data: deed.data.slice(0, bytesMax) }, dataLength: deed.data.length }
}
