// Resolves a time to a zxid. Transaction times do not always increase, because a clock may be stepped or a new leader's clock may
// differ. If the transactions around the requested time are out of order, the time is rejected as ambiguous.

import { epochOf, epochStart, hexText, isEpochStart, isSuccessor, ZXID_MAX } from '@tskeeper/protocol/basics'
import { CURRENT_EPOCH_FILE } from '@tskeeper/storage/directory/epoch-files'
import { HEARTBEAT_FILE_NAME, HEARTBEAT_INTERVAL_MS, readHeartbeat } from '@tskeeper/storage/directory/heartbeat-file'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { listStoredFilesJob, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { EpochGapDetector } from '@tskeeper/storage/log/epoch-gaps'
import { LogBuffer } from '@tskeeper/storage/log/log-cursor'
import { readFirstLogEntry, readLogBlocking } from '@tskeeper/storage/log/read-log'
import { type HistorySegment, historySegments } from './history-segments.ts'
import { HistoryError, type HistorySource } from './history-source.ts'
import { type HistoryPoint, isAfter, type Moment, type ResolvedMoment } from './point-in-time.ts'

/** The largest clock difference that counts as skew. Beyond it, one clock is wrong by an unknown amount. */
const SKEW_MAX_MS = 60_000
/** A heartbeat older than this means that the server has stopped serving. */
const HEARTBEAT_AGE_MAX_MS = 2.5 * HEARTBEAT_INTERVAL_MS
/** A log with at most this many transactions is always read in full, which costs little more than opening it. */
const SHORT_LOG_COUNT = 1000
const POLL_MS = 50

/** The first transaction of the logs; null if there is none. */
export function firstLoggedTransaction(source: HistorySource): HistoryPoint | null {
  for (const { path } of historySegments(source).flatMap(({ logs }) => logs)) {
    const first = runBlocking(firstTransactionInLogFile(source.disk, path))
    if (first !== null) return first
  }
  return null
}

/** The first transaction of a log; null if the log is empty or that entry is corrupt. */
export function* firstTransactionInLogFile(disk: Disk, path: string): DiskJob<HistoryPoint | null> {
  const first = (yield* io(disk, 'size', path)) === 0 ? null : yield* readFirstLogEntry({ disk, path })
  return first instanceof CorruptLogError ? null : first
}

/** Returns a function that tells whether transactions are missing between two adjacent log entries. */
export function* createLogGapDetector(
  segments: readonly HistorySegment[],
): DiskJob<(previous: number, next: number) => DiskJob<boolean>> {
  const epochGaps: EpochGapDetector[] = []
  for (const { disk, snapshotDirectory } of segments)
    epochGaps.push(
      new EpochGapDetector(disk, snapshotDirectory, [], yield* listStoredFilesJob(disk, snapshotDirectory, SNAPSHOT_PREFIX)),
    )
  return function* (previous, next) {
    if (next <= previous + 1) return false
    if (segments.some(({ lastZxid, resumedZxid }) => previous <= lastZxid && lastZxid < resumedZxid && resumedZxid < next))
      return true
    if (next !== ZXID_MAX && !isSuccessor(previous, next)) return true
    for (const each of epochGaps) if ((yield* each.between(previous, next)) === 'gap') return true
    return false
  }
}

/** Resolves the moment of a query. Returns null if the moment is the present and the directory appears to be up to date. */
export async function resolveQueryMoment(source: HistorySource, moment: Moment | null): Promise<ResolvedMoment | null> {
  if (moment === null) {
    const end = isSilent(source) ? resolveMoment(source, null) : null
    return end?.missing ? end : null
  }
  if (!('zxid' in moment)) await awaitHeartbeat(source, moment.timeMs)
  return resolveMoment(source, moment)
}

/** For a very recent time, waits for the next heartbeat, which proves that the logs are complete up to that time. */
async function awaitHeartbeat(source: HistorySource, timeMs: number): Promise<void> {
  const { clock } = source
  if (clock === undefined || timeMs > clock.nowMs() + HEARTBEAT_INTERVAL_MS) return
  for (let waitedMs = 0; waitedMs < HEARTBEAT_AGE_MAX_MS; waitedMs += POLL_MS) {
    const heartbeat = readHeartbeat(source)
    if (heartbeat === null || heartbeat.timeMs >= timeMs || clock.nowMs() - heartbeat.timeMs > HEARTBEAT_AGE_MAX_MS) return
    await clock.sleep(POLL_MS)
  }
}

/**
 * Whether the server's heartbeat has stopped. False without a heartbeat file: the last state on disk then counts as the present.
 */
function isSilent(source: HistorySource): boolean {
  const { disk, clock } = source
  if (clock === undefined) return false
  const heartbeat = readHeartbeat(source)
  // A power failure can leave the file empty.
  if (heartbeat === null) return disk.exists(`${source.logDirectory}/${HEARTBEAT_FILE_NAME}`)
  return Math.abs(clock.nowMs() - heartbeat.timeMs) > HEARTBEAT_AGE_MAX_MS
}

/**
 * A null moment means the present. Throws `HistoryError` for an ambiguous time, and `CorruptLogError` if corruption hides the
 * transaction.
 */
export function resolveMoment(source: HistorySource, moment: Moment | null): ResolvedMoment {
  // Read the heartbeat first, so that the logs contain everything that it refers to.
  const heartbeat = readHeartbeat(source)
  // Only an ensemble member can be outdated. A standalone server commits all that it logs, and misses nothing while it is down.
  const isOutdated = isSilent(source) && source.disk.exists(`${source.snapshotDirectory}/${CURRENT_EPOCH_FILE}`)
  const segments = historySegments(source)
  const isGap = runBlocking(createLogGapDetector(segments))
  const nowMs = source.clock?.nowMs() ?? Number.POSITIVE_INFINITY
  const search = new MomentSearch(moment ?? { zxid: ZXID_MAX }, nowMs + SKEW_MAX_MS)
  search.run(source.disk, segments)
  const { before, after, corruption } = search
  if (moment !== null && !('zxid' in moment)) refuseAmbiguous(moment.timeMs, search)
  const found = { zxid: before?.zxid ?? 0, timeMs: before?.timeMs ?? null }
  // Earlier epochs count as committed, because a leader proposes nothing until all their transactions are.
  const newestZxid = Math.max(after?.zxid ?? found.zxid, segments.at(-1)?.logs.at(-1)?.zxid ?? 0)
  const committedZxid = isOutdated ? Math.max(heartbeat?.committedZxid ?? 0, epochStart(epochOf(newestZxid))) : ZXID_MAX
  const unconfirmed = { ...found, missing: 'end', committedZxid } as const
  const reached = found.zxid > committedZxid ? unconfirmed : { ...found, missing: null }
  if (moment !== null && 'zxid' in moment && moment.zxid === found.zxid) return reached
  if (corruption !== null && after?.zxid !== found.zxid + 1) throw corruption
  if (moment === null) {
    const isCut = (heartbeat?.committedZxid ?? 0) > Math.max(found.zxid, segments.at(-1)?.snapshots.at(-1)?.zxid ?? 0)
    return { ...reached, missing: isOutdated || isCut ? 'end' : null }
  }
  if (before === null) return { ...found, missing: 'start' }
  if (runBlocking(isGap(before.zxid, after?.zxid ?? ZXID_MAX))) return { ...found, missing: 'gap' }
  if (reached.missing !== null) return reached
  if ('zxid' in moment) {
    if (after === null) return { ...found, missing: 'end' }
    // The requested zxid lies after the last logged transaction of its epoch.
    return { ...found, missing: isEpochStart(moment.zxid) ? null : 'gap' }
  }
  const isConfirmed = heartbeat !== null && moment.timeMs <= heartbeat.timeMs && heartbeat.timeMs <= nowMs + SKEW_MAX_MS
  // An uncommitted `after` proves nothing: a deposed leader may have proposed it after a new leader committed other transactions.
  if (after !== null) return isConfirmed || after.zxid <= committedZxid ? reached : unconfirmed
  // In a copied directory, the heartbeat may be newer than the logs.
  return { ...found, missing: isConfirmed && (heartbeat.zxid <= before.zxid || isEpochStart(heartbeat.zxid)) ? null : 'end' }
}

/** Scans the transactions around a moment once, in zxid order. */
class MomentSearch {
  /** The last transaction that is not after the moment, and the one that follows it. */
  before: HistoryPoint | null = null
  after: HistoryPoint | null = null
  /** Log corruption between `before` and `after`. */
  corruption: CorruptLogError | null = null
  /**
   * `peak` is the transaction with the latest timestamp up to `before`, and `trough` the one with the earliest timestamp from `after` on.
   * Timestamps in the future are ignored.
   */
  peak: HistoryPoint | null = null
  trough: HistoryPoint | null = null
  /** The value of `before` when the scan first passed the moment; undefined until then. */
  firstBefore: HistoryPoint | null | undefined = undefined
  /** The last of the future-dated transactions that directly follow `before`. */
  undated: HistoryPoint | null = null
  private readonly moment: Moment
  private readonly futureMs: number
  private last: HistoryPoint | null = null

  constructor(moment: Moment, futureMs: number) {
    this.moment = moment
    this.futureMs = futureMs
  }

  /**
   * Reads the logs that may contain the moment, judging by their first entries. For a time, it also reads the logs that may
   * reveal a clock step: the adjacent logs, the last log of each epoch, logs whose successor starts at an earlier time, and short
   * logs. Of all other logs it reads only the first entry.
   */
  run(disk: Disk, segments: readonly HistorySegment[]): void {
    const files = segments.flatMap(({ logs, lastZxid }) =>
      logs.map(({ path }) => ({ path, lastZxid, first: runBlocking(firstTransactionInLogFile(disk, path)) })),
    )
    const isLater = files.map(({ first }) => (first === null ? null : isAfter(first, this.moment)))
    const holds = (index: number): boolean =>
      index >= 0 && index < files.length && isLater[index] !== (index + 1 < files.length ? isLater[index + 1] : true)
    const isTime = !('zxid' in this.moment)
    const { zxid: zxidMax, timeMs } = { zxid: ZXID_MAX, timeMs: Number.POSITIVE_INFINITY, ...this.moment }
    const buffer = new LogBuffer()
    for (const [index, { path, lastZxid, first }] of files.entries()) {
      const next = files[index + 1]?.first ?? null
      const isSteady =
        first !== null &&
        next !== null &&
        epochOf(next.zxid) === epochOf(first.zxid) &&
        next.timeMs >= first.timeMs &&
        next.zxid - first.zxid > SHORT_LOG_COUNT
      const mayShowStep = isTime && (!isSteady || holds(index - 1) || holds(index + 1))
      if (first !== null && !holds(index) && !mayShowStep) {
        this.take(first)
        continue
      }
      // A crash can leave an empty file.
      if (disk.size(path) === 0) continue
      const corruption = readLogBlocking({ disk, path, buffer }, (cursor) => {
        while ((isTime || this.after === null) && cursor.next() && cursor.zxid <= lastZxid) {
          this.take({ zxid: cursor.zxid, timeMs: cursor.timeMs })
          cursor.skipInOrder(Math.min(lastZxid, zxidMax), cursor.timeMs <= timeMs ? timeMs : this.futureMs)
        }
        if (this.after === null && cursor.zxid + 1 !== next?.zxid) cursor.judge()
        return null
      })
      if (this.after === null) this.corruption ??= corruption
    }
  }

  private take(point: HistoryPoint): void {
    const { last } = this
    // A transaction may appear in two logs.
    if (last !== null && point.zxid <= last.zxid) return
    this.last = point
    if (!isAfter(point, this.moment)) {
      if (point.timeMs >= (this.peak?.timeMs ?? point.timeMs)) this.peak = point
      this.before = point
      this.after = this.trough = this.undated = this.corruption = null
      return
    }
    this.after ??= point
    if (point.timeMs > this.futureMs) {
      if (this.trough === null) this.undated = point
      return
    }
    if (this.firstBefore === undefined) this.firstBefore = this.before
    if (this.trough === null || point.timeMs < this.trough.timeMs) this.trough = point
  }
}

function refuseAmbiguous(timeMs: number, { before, after, peak, trough, firstBefore, undated }: MomentSearch): void {
  if (before === null) return
  // After a backward clock step, the times on one side are off by the step plus the unknown interval between the two writes.
  const mayCross = (point: HistoryPoint, stepMs: number): boolean =>
    stepMs > SKEW_MAX_MS || Math.abs(point.timeMs - timeMs) < 2 * stepMs
  const others = [
    firstBefore ?? null,
    undated,
    peak !== null && mayCross(before, peak.timeMs - before.timeMs) ? peak : null,
    after !== null && trough !== null && mayCross(after, after.timeMs - trough.timeMs) ? after : null,
  ].filter((point): point is HistoryPoint => point !== null && point !== before)
  if (others.length === 0 && firstBefore !== null) return
  const candidates = [...new Set([before, ...others])].sort((left, right) => left.zxid - right.zxid)
  const texts = candidates.map((point) => `${hexText(point.zxid)} (dated ${new Date(point.timeMs).toISOString()})`)
  throw new HistoryError(
    `${new Date(timeMs).toISOString()} is ambiguous: the clock of the servers was wrong or went back near that time. ` +
      `Name a zxid instead, such as ${texts.join(' or ')}. "tskeeper history" without limits lists the changes with their zxids`,
  )
}
