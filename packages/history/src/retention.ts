// Selects old files that a purge keeps, so that history queries reach further back than recovery needs.

import { epochOf, isEpochStart, ZXID_MAX } from '@tskeeper/protocol/basics'
import type { SurplusFiles } from '@tskeeper/storage/directory/purge'
import type { HistoryStore } from '@tskeeper/storage/directory/quarantine/history-switch'
import { type Disk, DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { uninterruptible } from '@tskeeper/storage/disk/disk-queue'
import { directoryOf, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { selectLogFiles } from '@tskeeper/storage/log/txn-log-reader'
import { isPlausibleSnapshotJob } from '@tskeeper/storage/snapshot/snapshot-format'
import { snapshotEndZxidOf } from '@tskeeper/storage/snapshot/snapshot-tail'
import { historySegmentsJob } from './history-segments.ts'
import type { HistoryPoint } from './point-in-time.ts'
import { firstTransactionInLogFile } from './time-to-zxid.ts'

/**
 * A snapshot is kept once the logs since the last kept one reach this multiple of its size. Rebuilding a past tree then takes at most a few
 * times as long as a server startup.
 */
const LOGS_PER_SNAPSHOT = 2
const HOUR_MS = 3_600_000

export interface Retention {
  readonly disk: Disk
  /** Keep the history from this time on, in milliseconds since 1970. */
  readonly sinceMs: number
  /** The largest share that these files may take of the space that would be free without them. */
  readonly shareMax: number
}

/** The purgeable files to keep: all that are needed to rebuild any moment of the retention period, or the newest that fit the budget. */
export function retainedHistory(retention: Retention, surplus: SurplusFiles): Set<string> {
  return runBlocking(findRetainedFiles(retention, surplus))
}

export function* findRetainedFiles({ disk, sinceMs, shareMax }: Retention, surplus: SurplusFiles): DiskJob<Set<string>> {
  const { nextLog, needed = { snapshots: [], logs: nextLog === null ? [] : [nextLog] } } = surplus
  const sizes = new Map<string, number>()
  for (const { path } of [...surplus.logs, ...surplus.snapshots])
    sizes.set(path, (yield* io(disk, 'allocatedBytes', path)) ?? (yield* io(disk, 'size', path)))
  const logs = [...surplus.logs.filter(({ zxid }) => zxid >= 0), ...needed.logs]
  const snapshots: StoredFile[] = []
  for (const file of surplus.snapshots)
    if (file.zxid >= 0 && (yield* readOr(true, isPlausibleSnapshotJob(disk, file)))) snapshots.push(file)
  snapshots.push(...needed.snapshots)
  const startZxid = (yield* logAt(disk, logs, sinceMs))?.zxid ?? -1
  let base: StoredFile | undefined
  for (const [index, file] of [...snapshots.entries()].reverse()) {
    if (base !== undefined || file.zxid > startZxid) continue
    // A fuzzy base snapshot must have ended before the period. If its end is unknown, the next snapshot's start is an upper bound.
    const endZxid = yield* readOr(ZXID_MAX, snapshotEndZxidOf(disk, file))
    if ((endZxid ?? snapshots[index + 1]?.zxid ?? ZXID_MAX) <= startZxid) base = file
  }
  const wantedLogs = new Set(selectLogFiles(logs, Math.min(startZxid, ((base ?? snapshots[0])?.zxid ?? ZXID_MAX) + 1)))
  const files = [...wantedLogs, ...snapshots.filter(({ zxid }) => zxid >= (base?.zxid ?? 0))]
    .filter(({ path }) => sizes.has(path))
    .sort((left, right) => left.zxid - right.zxid)

  // Space out the snapshots starting from the oldest file, so that successive purges keep the same ones. Also keep the retention period's
  // first snapshot as the next base. Without it, a large tree with few writes would keep its logs for many periods.
  const nextBaseZxid = snapshots.find(({ zxid }) => zxid > startZxid)?.zxid ?? ZXID_MAX
  const spaced = new Set<StoredFile>()
  let logBytes = 0
  for (const file of files) {
    const bytes = sizes.get(file.path) ?? 0
    if (wantedLogs.has(file)) logBytes += bytes
    else if (file.zxid <= nextBaseZxid || logBytes >= LOGS_PER_SNAPSHOT * bytes) {
      spaced.add(file)
      logBytes = 0
    }
  }

  // A snapshot between two epochs can be the only evidence of a gap in the logs (see `EpochGapDetector`). An older log is kept only if that
  // snapshot is kept too.
  const lastLogs = new Map(logs.map(({ zxid }) => [epochOf(zxid), zxid]))
  const isEvidence = ({ zxid }: StoredFile): boolean =>
    zxid > 0 && (isEpochStart(zxid) || zxid >= (lastLogs.get(epochOf(zxid)) ?? 0))
  const reserve = yield* diskBudget(disk, sizes, shareMax)
  const retained = new Set<string>()
  for (const file of files.toReversed()) {
    const isRequired = wantedLogs.has(file) || isEvidence(file)
    if ((isRequired || spaced.has(file)) && reserve(file.path)) retained.add(file.path)
    else if (isRequired) break
  }
  return retained
}

/**
 * Returns `otherwise` after a disk error, so that an unreadable snapshot does not stop the purge. Such a snapshot expires normally, but
 * never replaces another one.
 */
function* readOr<T>(otherwise: NoInfer<T>, read: DiskJob<T>): DiskJob<T> {
  try {
    return yield* read
  } catch (error) {
    if (error instanceof DiskError) return otherwise
    throw error
  }
}

/** Returns a function that deducts a file's size from its disk's retention budget, or returns false if the file does not fit. */
function* diskBudget(disk: Disk, sizes: ReadonlyMap<string, number>, share: number): DiskJob<(path: string) => boolean> {
  const budgets = new Map<string, { readonly totalBytes: number | undefined; bytes: number }>()
  for (const [path, bytes] of sizes) {
    const directory = directoryOf(path)
    let budget = budgets.get(directory)
    if (budget === undefined) {
      // Logs and snapshots may be on two file systems. If their sizes are equal, assume that they are the same.
      const own = {
        totalBytes: yield* io(disk, 'totalBytes', directory),
        bytes: share * (yield* io(disk, 'freeBytes', directory)),
      }
      budget = [...budgets.values()].find(({ totalBytes }) => totalBytes === own.totalBytes) ?? own
      budgets.set(directory, budget)
    }
    budget.bytes += share * bytes
  }
  return (path) => {
    const budget = budgets.get(directoryOf(path))
    const bytes = sizes.get(path) ?? 0
    if (budget === undefined || bytes > budget.bytes) return false
    budget.bytes -= bytes
    return true
  }
}

/** The first transaction of the log that was open at `timeMs`. */
function* logAt(disk: Disk, logs: readonly StoredFile[], timeMs: number): DiskJob<HistoryPoint | null> {
  for (const { path } of logs.toReversed()) {
    const first = yield* firstTransactionInLogFile(disk, path)
    if (first !== null && first.timeMs <= timeMs) return first
  }
  return null
}

/**
 * How many hours to keep quarantined history segments. Exceeds `retainHours` while such a segment holds the last write before the retention
 * period, because a query by time resolves to that write.
 */
export function historySegmentRetentionHours(store: Omit<HistoryStore, 'logger'>, retainHours: number): number {
  return runBlocking(historySegmentRetentionHoursJob(store, retainHours))
}

export function* historySegmentRetentionHoursJob(
  { disk, directories, clock }: Omit<HistoryStore, 'logger'>,
  retainHours: number,
): DiskJob<number> {
  const segments =
    retainHours > 0 ? yield* uninterruptible(historySegmentsJob({ disk, ...directories, journalDirectories: [] })) : []
  if (segments.length < 2) return retainHours
  const nowMs = clock.nowMs()
  const first = yield* logAt(
    disk,
    segments.flatMap(({ logs }) => logs),
    nowMs - retainHours * HOUR_MS,
  )
  const isInEarlierSegment = first !== null && first.zxid <= (segments.at(-2)?.lastZxid ?? 0)
  // Add a second, because the time in a quarantine folder's name is rounded to seconds.
  return isInEarlierSegment ? (nowMs - first.timeMs + 1000) / HOUR_MS : retainHours
}
