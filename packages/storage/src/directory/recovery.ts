// Rebuilds the database from the newest readable snapshot and all later transactions in the logs, acknowledged or not. An
// acknowledged transaction must never be lost silently, so the replay ends at any sign of corruption, and the result names it.

import type { DiskIntegrityRecord, SnapshotTarget } from '@tskeeper/core'
import { type Clock, epochOf, epochStart, hexText, isEpochStart, type Logger } from '@tskeeper/protocol/basics'
import { DecodeError } from '@tskeeper/protocol/server'
import { type Disk, DiskError } from '../disk/disk.ts'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '../disk/file-names.ts'
import { StartupError } from '../disk/startup-error.ts'
import { CorruptLogError } from '../log/corrupt-log-error.ts'
import { EpochGapDetector } from '../log/epoch-gaps.ts'
import { readTxnLogs, selectLogFiles } from '../log/txn-log-reader.ts'
import { CorruptSnapshotError } from '../snapshot/corrupt-snapshot-error.ts'
import { isPlausibleSnapshot } from '../snapshot/snapshot-format.ts'
import type { SnapshotSummary } from '../snapshot/snapshot-parser.ts'
import { loadSnapshot } from '../snapshot/snapshot-reader.ts'
import type { SnapshotWriterOptions } from '../snapshot/snapshot-writer.ts'
import { writeSnapshotNow } from '../snapshot/snapshot-writer.ts'
import type { DataDirectories } from './data-directories.ts'
import { endAwaitingLeader, isAwaitingLeader } from './quarantine/history-switch.ts'

/** The maximum number of snapshots to try, as in Apache's server. */
const CANDIDATES_MAX = 100
/** The first transaction of a standalone server, and of an ensemble. */
const FIRST_ZXIDS = [1, epochStart(1) + 1]

/** The database operations that recovery needs. A database that received a corrupt snapshot is discarded. */
export interface RecoveryTarget<T> {
  /** Creates an empty database and the target that loads a snapshot into it. */
  createForSnapshot(): { readonly database: T; readonly target: SnapshotTarget }
  /** Creates a database with only the reserved nodes. With `lacksFirstSnapshot`, all logs are replayed onto it. */
  createFresh(lacksFirstSnapshot: boolean): T
  /** Applies one transaction: header, record and digest are `bytes[start, end)`. Throws `DecodeError`. */
  replay(database: T, bytes: Uint8Array, start: number, end: number): void
}

export interface RecoveryOptions<T> {
  readonly disk: Disk
  readonly directories: DataDirectories
  readonly target: RecoveryTarget<T>
  /** `zookeeper.db.autocreate`: create an empty database if there are neither snapshots nor logs. */
  readonly isAutocreateAllowed: boolean
  /** `zookeeper.snapshot.trust.empty`: logs without any snapshot are replayed onto an empty database. */
  readonly isEmptySnapshotTrusted: boolean
  /** The maximum expected transaction size in bytes: the packet limit plus a margin. */
  readonly entryLengthMax: number
  /** The disk record, which reveals gaps that the files alone do not. */
  readonly record?: DiskIntegrityRecord | null
  readonly clock: Clock
  readonly logger: Logger
}

export interface RecoveryResult<T> {
  readonly database: T
  /** Zxid of the snapshot that was loaded, -1 without one. */
  readonly snapshotZxid: number
  /** The metadata of the loaded snapshot, null without one. */
  readonly snapshot: SnapshotSummary | null
  /** The last zxid in the database. -1 if the database is empty and must not be used until a leader fills it. */
  readonly lastZxid: number
  readonly replayedCount: number
  /** Time spent loading snapshots, including failed attempts, and time spent replaying the logs. */
  readonly snapshotLoadMs: number
  readonly replayMs: number
  /**
   * True if there is no snapshot on disk, so one must be written before any write is acknowledged (see `writeFirstSnapshot`).
   * False while the server waits for a leader's data.
   */
  readonly isSnapshotNeeded: boolean
  /** True if no snapshot could be loaded, and the logs were replayed from the first transaction onto an empty database. */
  readonly lacksFirstSnapshot: boolean
  /** Why the database may lack transactions that the files once had, or null. */
  readonly corruption: Error | null
  /** The snapshot and the logs that were read, with the last zxid of each. */
  readonly files: readonly { readonly path: string; readonly lastZxid: number }[]
  /** The last zxids of the replayed logs whose successors begin in a later epoch, ascending. */
  readonly epochEnds: readonly number[]
}

/** Like `recoverUpToCorruption`, but throws `CorruptLogError` or another error if data is missing or corrupt. */
export async function recover<T>(options: RecoveryOptions<T>): Promise<RecoveryResult<T>> {
  const recovery = await recoverUpToCorruption(options)
  if (recovery.corruption !== null) throw recovery.corruption
  return recovery
}

/** Loads the newest valid snapshot, and replays the logs up to the first corruption or gap. */
export async function recoverUpToCorruption<T>(options: RecoveryOptions<T>): Promise<RecoveryResult<T>> {
  const { disk, directories, clock, logger } = options
  const beganMs = clock.monotonicMs()
  const failures: Failure[] = []
  for (const file of listStoredFiles(disk, directories.snapshotDirectory, SNAPSHOT_PREFIX).reverse()) {
    if (failures.length === CANDIDATES_MAX) break
    const loaded = await load(options, file).catch((error: unknown) => {
      if (!isFileCorruptionError(error)) throw error
      failures.push({ file, error })
      logger.error(`Skipped a snapshot that cannot be used: ${error.message}`, { error })
      return null
    })
    if (loaded !== null) return continueSnapshot(options, loaded, failures[0]?.file, clock.monotonicMs() - beganMs)
  }
  return recoverWithoutSnapshot(options, failures)
}

/** Whether the error shows that a file has lost its content. An intact entry that cannot be decoded comes from a newer release. */
export function isFileCorruptionError(error: unknown): error is Error {
  if (error instanceof CorruptLogError) return !(error.cause instanceof DecodeError)
  return error instanceof CorruptSnapshotError || (error instanceof DiskError && error.isDamage)
}

/** Writes the first snapshot of a new database, then removes the `initialize` marker. */
export function writeFirstSnapshot(directories: DataDirectories, options: SnapshotWriterOptions): string {
  const path = writeSnapshotNow(options)
  removeInitializeFiles(options.disk, directories, options.logger)
  return path
}

interface LoadedSnapshot<T> {
  readonly file: StoredFile
  readonly database: T
  readonly summary: SnapshotSummary
}

interface Failure {
  readonly file: StoredFile
  readonly error: Error
}

/** Returns null for a file that Apache's server has left unfinished. */
async function load<T>({ disk, target, logger }: RecoveryOptions<T>, file: StoredFile): Promise<LoadedSnapshot<T> | null> {
  if (!isPlausibleSnapshot(disk, file)) return null
  const created = target.createForSnapshot()
  const summary = await loadSnapshot(disk, file, created.target)
  logger.info(`Loaded the snapshot ${file.path}: ${summary.nodeCount} nodes`)
  return { file, database: created.database, summary }
}

function continueSnapshot<T>(
  options: RecoveryOptions<T>,
  { file, database, summary }: LoadedSnapshot<T>,
  skipped: StoredFile | undefined,
  snapshotLoadMs: number,
): RecoveryResult<T> {
  const replayed = replayLogs(options, database, file.zxid, false)
  const { lastZxid } = replayed
  const isShort = skipped !== undefined && skipped.zxid > lastZxid && !isEpochStart(skipped.zxid)
  const shortage = `the snapshot ${skipped?.path} cannot be used, and the older ones and the logs end at ${hexText(lastZxid)}: the transactions from there to ${hexText(skipped?.zxid ?? 0)} are missing`
  removeInitializeFiles(options.disk, options.directories, options.logger)
  return {
    ...replayed,
    database,
    snapshotZxid: file.zxid,
    snapshot: summary,
    snapshotLoadMs,
    isSnapshotNeeded: false,
    lacksFirstSnapshot: false,
    corruption: replayed.corruption ?? (isShort ? new StartupError(shortage, 1) : null),
    files: [{ path: file.path, lastZxid: file.zxid }, ...replayed.files],
  }
}

function recoverWithoutSnapshot<T>(options: RecoveryOptions<T>, failures: readonly Failure[]): RecoveryResult<T> {
  const { disk, directories, logger } = options
  const { snapshotDirectory, logDirectory } = directories
  const logs = listStoredFiles(disk, logDirectory, LOG_PREFIX)
  const lacksFirstSnapshot = FIRST_ZXIDS.includes(logs[0]?.zxid ?? 0)
  const database = options.target.createFresh(lacksFirstSnapshot)
  const empty = {
    database,
    lacksFirstSnapshot,
    snapshotZxid: -1,
    snapshot: null,
    snapshotLoadMs: 0,
    replayedCount: 0,
    replayMs: 0,
    files: [],
    epochEnds: [],
  }
  const lost = (problem: string): RecoveryResult<T> => {
    const corruption = new StartupError(problem, 1, { cause: failures[0]?.error })
    // Replay logs that begin at the first transaction, so that an operator who accepts the loss keeps their data.
    const replayed = lacksFirstSnapshot ? replayLogs(options, database, 0, false) : { lastZxid: 0, corruption }
    return { ...empty, ...replayed, isSnapshotNeeded: false, corruption: replayed.corruption ?? corruption }
  }
  if (failures[0] !== undefined)
    return lost(
      `none of the ${failures.length} snapshots in ${snapshotDirectory} can be used, the newest because: ${failures[0].error.message}`,
    )
  // A `diskRecord` with transactions proves that there was a snapshot, so the first logs may have been purged.
  const hadSnapshot = (options.record?.floor ?? 0) > 0
  if (logs.length > 0 && !options.isEmptySnapshotTrusted) {
    const advice = '. If there never was one (data of a release before 3.5), start once with zookeeper.snapshot.trust.empty=true'
    return lost(
      `no usable snapshot in ${snapshotDirectory}, but ${logs.length} transaction logs in ${logDirectory} (the first is ${logs[0]?.name})${hadSnapshot ? '' : advice}`,
    )
  }
  if (logs.length > 0) {
    logger.warn(
      `There is no snapshot in ${snapshotDirectory}: replaying the logs onto an empty database, as zookeeper.snapshot.trust.empty says`,
    )
    const replayed = replayLogs(options, database, 0, !hadSnapshot)
    removeInitializeFiles(disk, directories, logger)
    return { ...empty, ...replayed, isSnapshotNeeded: true }
  }
  const torn = listStoredFiles(disk, snapshotDirectory, SNAPSHOT_PREFIX).at(-1)
  // A torn `snapshot.0` is harmless: the server crashed while it created an empty database.
  if (torn !== undefined && torn.zxid > 0)
    return lost(
      `the snapshot ${torn.path} is incomplete, and there is no other snapshot and no log: the transactions up to ${hexText(torn.zxid)} are missing`,
    )
  const isAllowed = isEmptyStartAllowed(options)
  return { ...empty, lastZxid: isAllowed ? 0 : -1, isSnapshotNeeded: isAllowed, corruption: null }
}

function isEmptyStartAllowed({ disk, directories, logger, isAutocreateAllowed }: RecoveryOptions<unknown>): boolean {
  const isAwaiting = isAwaitingLeader(disk, directories)
  const isAllowed = (isAutocreateAllowed && !isAwaiting) || directories.initializeFiles.some((path) => disk.exists(path))
  if (isAllowed) logger.info(`No data in ${directories.snapshotDirectory}: this is a new database`)
  else if (isAwaiting)
    logger.warn(
      `This disk is new, or its history was set aside, see ${directories.dataDir}/set-aside: waiting for a leader's data`,
    )
  else logger.warn(`No data in ${directories.snapshotDirectory} and zookeeper.db.autocreate=false: waiting for a leader's data`)
  return isAllowed
}

function replayLogs<T>(
  options: RecoveryOptions<T>,
  database: T,
  afterZxid: number,
  isStartTrusted: boolean,
): Pick<RecoveryResult<T>, 'lastZxid' | 'replayedCount' | 'replayMs' | 'corruption' | 'files' | 'epochEnds'> {
  const { disk, directories, entryLengthMax, clock, logger, target, record } = options
  const beganMs = clock.monotonicMs()
  const floor = record?.floor ?? 0
  const files: { path: string; lastZxid: number }[] = []
  const epochEnds: number[] = []
  let lastZxid = afterZxid
  let replayedCount = 0
  let corruption: Error | null = null
  try {
    readTxnLogs(
      {
        disk,
        directory: directories.logDirectory,
        logger,
        afterZxid,
        entryLengthMax,
        isStartTrusted,
        epochGaps: new EpochGapDetector(disk, directories.snapshotDirectory, [...(record?.logEnds ?? []), floor]),
        floor,
        onFile: (path, last) => files.push({ path, lastZxid: last }),
      },
      (bytes, start, end, zxid) => {
        target.replay(database, bytes, start, end)
        if (epochOf(zxid) > epochOf(lastZxid) && replayedCount > 0 && files.some((file) => file.lastZxid === lastZxid))
          epochEnds.push(lastZxid)
        lastZxid = zxid
        replayedCount++
      },
    )
  } catch (error) {
    if (!isFileCorruptionError(error)) throw error
    corruption = error
  }
  // Sync outside the `try`: a failed sync is no sign of corruption, and must abort startup.
  if (corruption === null) syncLogs(disk, directories, afterZxid)
  logger.info(`Replayed ${replayedCount} transactions, the last is ${hexText(lastZxid)}`)
  return { lastZxid, replayedCount, replayMs: clock.monotonicMs() - beganMs, corruption, files, epochEnds }
}

/**
 * Fsyncs the logs after a zxid. A killed process, or one with `forceSync=no`, may have left entries only in the page cache. They must be
 * durable before the server reports them to its peers or notes them in its disk record.
 */
export function syncLogs(disk: Disk, { logDirectory, snapshotDirectory }: DataDirectories, afterZxid: number): void {
  for (const { path } of selectLogFiles(listStoredFiles(disk, logDirectory, LOG_PREFIX), afterZxid + 1)) {
    // Open for reading, because a log may be read-only, as after a copy from a backup.
    const file = disk.open(path, 'read')
    try {
      file.datasyncNow()
    } finally {
      file.close()
    }
  }
  for (const directory of new Set([logDirectory, snapshotDirectory])) disk.syncDirectory(directory)
}

function removeInitializeFiles(disk: Disk, directories: DataDirectories, logger: Logger): void {
  endAwaitingLeader(disk, directories)
  for (const path of directories.initializeFiles) {
    if (!disk.exists(path)) continue
    disk.remove(path)
    logger.info(`Removed ${path}: the database is initialized`)
  }
}
