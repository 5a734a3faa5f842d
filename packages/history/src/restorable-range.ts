// Finds the moments whose trees can be rebuilt: those that a snapshot precedes, with no transaction missing in between.

import { isSuccessor, ZXID_MAX } from '@tskeeper/protocol/basics'
import { type Disk, DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue, uninterruptible } from '@tskeeper/storage/disk/disk-queue'
import type { StoredFile } from '@tskeeper/storage/disk/file-names'
import { readRange, withFile } from '@tskeeper/storage/disk/read-file'
import { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { LOG_HEADER_SIZE, LogBuffer, type LogCursor } from '@tskeeper/storage/log/log-cursor'
import { readLog } from '@tskeeper/storage/log/read-log'
import { SnapshotDecoder } from '@tskeeper/storage/snapshot/snapshot-decoder'
import { isPlausibleSnapshotJob, snapshotFormatOfFileName } from '@tskeeper/storage/snapshot/snapshot-format'
import { DISCARDING_SNAPSHOT_TARGET, SnapshotParser, type SnapshotSummary } from '@tskeeper/storage/snapshot/snapshot-parser'
import { loadSnapshotStream } from '@tskeeper/storage/snapshot/snapshot-stream-loader'
import { snapshotEndZxidOf } from '@tskeeper/storage/snapshot/snapshot-tail'
import { historySegmentsJob } from './history-segments.ts'
import type { HistorySource } from './history-source.ts'
import type { HistoryPoint } from './point-in-time.ts'
import { createLogGapDetector } from './time-to-zxid.ts'

/** The size of one read. Files are closed between reads, because the caller may abandon the job. */
const STEP_BYTES = 256 * 1024

/** The states after `afterZxid`, up to `lastZxid`, cannot be restored. Times are in milliseconds since 1970. */
export interface HistoryGap {
  readonly afterZxid: number
  readonly lastZxid: number
  /** The times of the restorable writes on either side; null if there is none, or it is unknown. */
  readonly fromMs?: number | null
  readonly untilMs?: number | null
}

export interface RestorableRange {
  /** The oldest restorable moment. Null if there is only the latest state. */
  readonly oldestMs: number | null
  readonly gaps: readonly HistoryGap[]
}

type SnapshotEnd = number | 'corrupt' | 'pending'

/** Finds the restorable range. It caches its reads, so that a repeated search only checks the file sizes. */
export class RestorableRangeSearch {
  private readonly source: HistorySource
  private readonly buffer = new LogBuffer()
  private readonly ends = new Map<string, SnapshotEnd>()
  private readonly known = new Map<string, HistoryPoint>()
  private readonly gzipEnds = new Map<string, SnapshotEnd | DiskError>()
  private readonly queue: DiskQueue

  constructor(source: HistorySource, queue: DiskQueue = new DiskQueue()) {
    this.queue = queue
    this.source = source
  }

  /** Makes the next search read the files again. */
  *forget(): DiskJob {
    this.known.clear()
    this.ends.clear()
    for (const path of this.gzipEnds.keys()) if (!(yield* io(this.source.disk, 'exists', path))) this.gzipEnds.delete(path)
  }

  /**
   * Finds the restorable range. With `findsGaps`, reads all logs except the open one, and their first snapshot, because only a log's
   * entries show where it ends. `loggedZxids` are transactions that the server is known to have had. Returns null while a gzip snapshot is
   * still being read. Throws a `DiskError`.
   */
  *run(findsGaps: boolean, loggedZxids: readonly number[] = []): DiskJob<RestorableRange | null> {
    const { disk } = this.source
    // Without `findsGaps`, use only the last segment, because a gap may follow each earlier one.
    const segments = (yield* uninterruptible(historySegmentsJob(this.source))).slice(findsGaps ? 0 : -1)
    function* isGap(previous: number, next: number): DiskJob<boolean> {
      if (next <= previous + 1) return false
      if ((next !== ZXID_MAX && !isSuccessor(previous, next)) || loggedZxids.some((zxid) => previous < zxid && zxid < next))
        return true
      const isGapInFiles = yield* createLogGapDetector(segments)
      return yield* isGapInFiles(previous, next)
    }
    const gaps: HistoryGap[] = []
    let oldestMs: number | null = null
    /** The last restorable transaction so far. */
    let end: { readonly zxid: number; readonly timeMs: number | null } | null = null
    for (const segment of segments) {
      let previousZxid: number | null = null
      /** The end zxid of the first snapshot onto which the current gap-free sequence of logs can be replayed. */
      let baseZxid = ZXID_MAX
      for (const [index, log] of segment.logs.entries()) {
        if (oldestMs !== null && !findsGaps) break
        const first = yield* this.readUpTo(log, 0)
        if (first === null) continue
        if (previousZxid === null || (findsGaps && (yield* isGap(previousZxid, first.zxid)))) {
          baseZxid = ZXID_MAX
          for (const file of segment.snapshots) {
            if ((yield* isGap(file.zxid, first.zxid)) || !(yield* isPlausibleSnapshotJob(disk, file))) continue
            const endZxid = findsGaps ? yield* this.verifiedEndOf(file) : ((yield* snapshotEndZxidOf(disk, file)) ?? 0)
            if (endZxid === 'pending') return null
            if (endZxid === 'corrupt') continue
            baseZxid = Math.max(file.zxid, endZxid)
            break
          }
        }
        const isRead = findsGaps && log !== segments.at(-1)?.logs.at(-1)
        const unread = { zxid: (segment.logs[index + 1]?.zxid ?? ZXID_MAX) - 1, timeMs: null }
        const last = isRead ? ((yield* this.readUpTo(log, segment.lastZxid)) ?? first) : unread
        previousZxid = last.zxid
        // If the snapshot reaches the end of this log, start the restorable range at the next log, to avoid reading this one.
        if (baseZxid > first.zxid && baseZxid >= last.zxid && !isRead) continue
        const start =
          baseZxid <= first.zxid
            ? first
            : baseZxid > last.zxid
              ? null
              : yield* this.readUpTo(log, baseZxid, log === segments.at(-1)?.logs.at(-1))
        if (start === null || start.zxid < baseZxid) continue
        oldestMs ??= start.timeMs
        if (end !== null && (yield* isGap(end.zxid, start.zxid)))
          gaps.push({ afterZxid: end.zxid, lastZxid: start.zxid - 1, fromMs: end.timeMs, untilMs: start.timeMs })
        end = last
      }
      if (segment.lastZxid < segment.resumedZxid) end ??= { zxid: segment.lastZxid, timeMs: null }
    }
    const newestZxid = segments.at(-1)?.snapshots.at(-1)?.zxid ?? 0
    const newestLog = segments.at(-1)?.logs.at(-1)
    // The newest log was assumed to be the open log. If it ends before the newest snapshot, the real open log may have been deleted.
    if (findsGaps && newestLog !== undefined && end?.zxid === ZXID_MAX - 1)
      end = yield* this.readUpTo(newestLog, newestZxid, true)
    if (end !== null && (yield* isGap(end.zxid, newestZxid + 1)))
      gaps.push({ afterZxid: end.zxid, lastZxid: newestZxid, fromMs: end.timeMs, untilMs: null })
    return { oldestMs, gaps: findsGaps ? gaps : [] }
  }

  /** A compressed snapshot must be read in full to find the last transaction that it may hold. */
  private *verifiedEndOf(snapshot: StoredFile): DiskJob<SnapshotEnd> {
    const { name, path, zxid } = snapshot
    if (snapshotFormatOfFileName(name) === 'gz') return this.gzipEndOf(snapshot)
    let end = this.ends.get(path)
    if (end !== undefined) return end
    const { disk } = this.source
    const parser = new SnapshotParser(DISCARDING_SNAPSHOT_TARGET)
    const decoder = new SnapshotDecoder(snapshotFormatOfFileName(name), parser)
    try {
      for (let position = 0, size = yield* io(disk, 'size', path); position < size; position += STEP_BYTES)
        decoder.push(yield* sliceOf(disk, path, position))
      decoder.finish()
      end = endOf(parser.finish(zxid))
    } catch (error) {
      if (error instanceof DiskError) throw error
      end = 'corrupt'
    }
    this.ends.set(path, end)
    return end
  }

  /** Returns the end zxid of a gzip snapshot. The file is read once, in the background, because zlib has no synchronous streams. */
  private gzipEndOf(file: StoredFile): SnapshotEnd {
    const end = this.gzipEnds.get(file.path)
    if (end instanceof DiskError) {
      this.gzipEnds.delete(file.path)
      throw end
    }
    if (end !== undefined) return end
    this.gzipEnds.set(file.path, 'pending')
    loadSnapshotStream(this.slicesOf(file.path), DISCARDING_SNAPSHOT_TARGET).then(
      (summary) => this.gzipEnds.set(file.path, endOf(summary)),
      (error: unknown) => this.gzipEnds.set(file.path, error instanceof DiskError ? error : 'corrupt'),
    )
    return 'pending'
  }

  private async *slicesOf(path: string): AsyncGenerator<Uint8Array> {
    for (let position = 0; ; position += STEP_BYTES) {
      const bytes = await this.queue.promise(sliceOf(this.source.disk, path, position))
      if (bytes.length === 0) return
      yield bytes
    }
  }

  /** Returns the log's first transaction at or after `zxid`, or its last intact transaction if there is none. */
  private *readUpTo({ path }: StoredFile, zxid: number, mayGrow = false): DiskJob<HistoryPoint | null> {
    const { disk } = this.source
    const size = yield* io(disk, 'size', path)
    const key = `${path} ${size} ${zxid}`
    let found = this.known.get(key) ?? null
    /** Reads about `STEP_BYTES` of the log. Returns the offset at which to continue, or null when the search is over. */
    function* step(cursor: LogCursor, from: number): DiskJob<number | null> {
      if (from > LOG_HEADER_SIZE) cursor.seek(from, cursor.fileSize)
      while (cursor.nextOffset - from < STEP_BYTES) {
        if (!cursor.isLoaded) yield* cursor.load(zxid === 0 ? 0 : STEP_BYTES - (cursor.nextOffset - from))
        if (!cursor.next()) return null
        found = { zxid: cursor.zxid, timeMs: cursor.timeMs }
        if (cursor.zxid >= zxid) return null
      }
      return cursor.nextOffset
    }
    let offset = found === null && size > 0 ? LOG_HEADER_SIZE : null
    while (offset !== null) {
      const from: number = offset
      const next = yield* readLog({ disk, path, buffer: this.buffer }, (cursor) => step(cursor, from))
      offset = next instanceof CorruptLogError ? null : next
    }
    if (found !== null && (found.zxid >= zxid || !mayGrow)) this.known.set(key, found)
    return found
  }
}

function sliceOf(disk: Disk, path: string, position: number): DiskJob<Uint8Array> {
  return withFile(disk, path, (file) => readRange(file, position, STEP_BYTES))
}

function endOf({ digest, lastProcessedZxid }: SnapshotSummary): number {
  return digest?.zxid ?? lastProcessedZxid ?? 0
}
