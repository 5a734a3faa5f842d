// Finds the changes to a node or subtree, newest first, because most queries are about recent events.

import { hexText } from '@tskeeper/protocol/basics'
import { ByteReader, DecodeError, readTransaction, type Transaction } from '@tskeeper/protocol/server'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { runBlocking } from '@tskeeper/storage/disk/disk-job'
import { ANY_ENTRY_LENGTH, LogBuffer, LogCursor } from '@tskeeper/storage/log/log-cursor'
import { EncodedPathMatcher } from './encoded-path-matcher.ts'
import { historySegments } from './history-segments.ts'
import type { HistorySource } from './history-source.ts'
import { type LogFileSearchResult, searchLogFile } from './log-file-search.ts'
import { type Change, nodeChangesOfTransaction } from './node-change.ts'
import { type HistoryPoint, isAfter, isBefore, type Moment } from './point-in-time.ts'
import { type SessionLife, SessionLifetimeCollector } from './session-lifetime.ts'
import { createLogGapDetector } from './time-to-zxid.ts'

export interface NodeHistoryOptions {
  readonly source: HistorySource
  readonly path: string
  /** Include all descendants of the node. */
  readonly isRecursive: boolean
  /** Changes before `since` or after `until` are omitted. Both default to no limit. */
  readonly since?: Moment | null
  readonly until?: Moment | null
  /** The search stops after this many changes. The default is no limit. */
  readonly countMax?: number
}

/** A range of transactions that are missing from the logs. */
export interface LogGap {
  readonly afterZxid: number
  readonly beforeZxid: number
  /** The log before the gap, and the offset at which the gap begins. */
  readonly path: string
  readonly offset: number
}

export class NodeHistory {
  /** The gaps found so far, newest first. Each gap is added before any older change is yielded. */
  readonly gaps: LogGap[] = []
  /** The oldest transaction that the search has read so far; null until it has read one. */
  reach: HistoryPoint | null = null
  private readonly options: Required<NodeHistoryOptions>
  private readonly wanted: EncodedPathMatcher
  private readonly buffer = new LogBuffer()
  private readonly lives = new SessionLifetimeCollector()
  /**
   * Changes that are buffered until the search ends; null while no buffering is needed. Apache's servers before 3.6 do not log
   * which nodes a session's end deletes. These deletions are inferred from older creations and must be sorted in.
   */
  private held: Change[] | null = null
  /** Paths with a logged deletion whose creation the search has not reached yet. */
  private readonly deleted = new Set<string>()
  private givenCount = 0
  private isStopped = false

  constructor(options: NodeHistoryOptions) {
    this.options = { since: null, until: null, countMax: Number.POSITIVE_INFINITY, ...options }
    this.wanted = new EncodedPathMatcher(options.path, options.isRecursive)
  }

  /** The sessions of the yielded changes. Their start times are known once `changes` has finished. */
  get sessions(): ReadonlyMap<bigint, SessionLife> {
    return this.lives.wanted
  }

  /** Stops yielding changes. `changes` continues only until it has found the start of each session. */
  stop(): void {
    this.isStopped = true
  }

  /** Yields the changes, newest first. Throws `CorruptLogError` if corruption may hide one. */
  *changes(): Generator<Change, void, undefined> {
    try {
      yield* this.search()
    } catch (error) {
      // The file was purged after we listed the directory, so the history ends here.
      if (!(error instanceof DiskError) || error.code !== 'ENOENT') throw error
    }
    yield* this.release()
  }

  private *search(): Generator<Change, void, undefined> {
    const { source } = this.options
    const segments = historySegments(source)
    const isGap = runBlocking(createLogGapDetector(segments))
    for (const { logs, lastZxid: zxidMax, resumedZxid } of segments.toReversed()) {
      for (const { path } of logs.toReversed()) {
        const { isEnough } = this
        if (isEnough && !this.lives.isIncomplete) return
        const nextZxid = this.reach?.zxid ?? resumedZxid + 1
        const findings = searchLogFile(source.disk, path, isEnough ? null : this.wanted, this.buffer, nextZxid, zxidMax)
        const { firstZxid, lastZxid, end, jumps, corruption } = findings
        if (corruption !== null && !isEnough && this.mayWantAfter(lastZxid, nextZxid)) throw corruption
        if (firstZxid < 0) continue
        // A log may end anywhere after a crash, so also check for a gap between this log and the next.
        const ends = Number.isFinite(nextZxid) ? [[lastZxid, nextZxid, end] as const] : []
        for (const [afterZxid, beforeZxid, offset] of [...ends, ...jumps.toReversed()])
          if (runBlocking(isGap(afterZxid, beforeZxid))) this.gaps.push({ afterZxid, beforeZxid, path, offset })
        yield* this.changesIn(path, findings)
      }
    }
  }

  /** Whether any transaction between these two zxids is in the requested range. */
  private mayWantAfter(afterZxid: number, beforeZxid: number): boolean {
    const { since, until } = this.options
    if (until !== null && 'zxid' in until && until.zxid <= afterZxid) return false
    return since === null || !('zxid' in since) || since.zxid < beforeZxid
  }

  /** Whether all requested changes have been found. */
  private get isEnough(): boolean {
    const { since, countMax } = this.options
    if (this.isStopped || this.givenCount >= countMax) return true
    return since !== null && this.held === null && this.reach !== null && isBefore(this.reach, since)
  }

  private *changesIn(path: string, findings: LogFileSearchResult): Generator<Change, void, undefined> {
    const { sessionEvents, offsets, firstZxid, firstMs } = findings
    this.lives.addEnds(sessionEvents)
    if (sessionEvents.some(({ isEnd, hasPaths }) => isEnd && !hasPaths)) this.held ??= []
    // A transaction may appear in two logs.
    const newerZxid = this.reach?.zxid ?? Number.POSITIVE_INFINITY
    const cursor = offsets.length === 0 ? null : new LogCursor(this.options.source.disk, path, ANY_ENTRY_LENGTH, this.buffer)
    try {
      for (let index = offsets.length - 1; cursor !== null && index >= 0 && !this.isEnough; index--) {
        const transaction = transactionAt(cursor, offsets[index] ?? 0)
        if (transaction.header.zxid >= newerZxid) continue
        for (const change of nodeChangesOfTransaction(transaction, this.wanted).reverse()) {
          if (this.held === null) yield* this.give(change)
          else this.hold(change, this.held)
        }
      }
    } finally {
      cursor?.close()
    }
    this.lives.addBeginnings(sessionEvents)
    if (firstZxid < newerZxid) this.reach = { zxid: firstZxid, timeMs: firstMs }
  }

  private hold(change: Change, held: Change[]): void {
    const { path, deed, sessionId } = change
    held.push(change)
    if (deed.type === 'deleted') this.deleted.add(path)
    if (deed.type !== 'created') return
    const end = deed.kind === 'ephemeral' && !this.deleted.has(path) ? this.lives.endOf(sessionId) : null
    if (end !== null && !end.hasPaths)
      held.push({ zxid: end.zxid, timeMs: end.timeMs, path, sessionId, deed: { type: 'deleted', by: 'session' } })
    this.deleted.delete(path)
  }

  private *release(): Generator<Change, void, undefined> {
    // The sort is stable, so the changes of one transaction keep their order.
    const held = (this.held ?? []).sort((left, right) => right.zxid - left.zxid)
    this.held = null
    for (const change of held) yield* this.give(change)
  }

  private *give(change: Change): Generator<Change, void, undefined> {
    const { since, until, countMax } = this.options
    if (this.isStopped || this.givenCount >= countMax) return
    if ((since !== null && isBefore(change, since)) || (until !== null && isAfter(change, until))) return
    this.lives.want(change.sessionId)
    this.givenCount++
    yield change
  }
}

function transactionAt(cursor: LogCursor, offset: number): Transaction {
  cursor.seek(offset)
  if (!cursor.next()) throw cursor.corrupt('the log was cut while it was read')
  try {
    // Copy the bytes, because the changes keep references to their data.
    return readTransaction(new ByteReader(cursor.buffer.bytes.slice(cursor.start, cursor.end)))
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    throw cursor.corrupt(`the transaction ${hexText(cursor.zxid)} cannot be decoded: ${error.message}`, { cause: error })
  }
}
