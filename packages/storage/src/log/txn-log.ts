// The writer of the transaction log. The pipeline appends batches of entries that are already in file format (txn-log-entry.ts),
// and a sync makes all earlier appends durable.
//
// A new file has a temporary name. Its first sync also syncs the earlier files, renames the file, and syncs the directory before
// it reports success. So after a power failure, a log under its final name has no gap before it. A file under a temporary name
// holds no acknowledged entry, and the next start removes it.
//
// Any failure is permanent. The disk's content is then unknown, and a retried sync may succeed without having written anything.

import { assert } from '@tskeeper/core'
import { asError, type Clock, hexText, type Logger, type Timers } from '@tskeeper/protocol/basics'
import { txnTimeMs } from '@tskeeper/protocol/server'
import { type Disk } from '../disk/disk.ts'
import { LOG_PREFIX, logName, parseFileZxid, unfinishedName } from '../disk/file-names.ts'
import { SnapshotInterval, type SnapshotIntervalOptions } from '../snapshot/snapshot-interval.ts'
import { CorruptLogError } from './corrupt-log-error.ts'
import { LOG_HEADER_SIZE, LogCursor } from './log-cursor.ts'
import { OpenLog } from './open-log.ts'
import { ENTRY_OVERHEAD, ENTRY_PREFIX_SIZE } from './txn-log-entry.ts'

/** The maximum number of concurrent syncs. */
const SYNCS_MAX = 2

/** Follows what the files hold. */
export interface LogWatcher {
  /** The next append begins a file. `timeMs` is that of its first entry. */
  begun(firstZxid: number, timeMs: number): void
  appended(lastZxid: number): void
  /** A file has got its final name. */
  named(path: string, firstZxid: number): void
  /** The disk has confirmed all entries up to this one. Never called with `forceSync=no`. */
  synced(zxid: number): void
}

export interface TxnLogOptions extends SnapshotIntervalOptions {
  readonly disk: Disk
  /** The `version-2` directory of the logs. */
  readonly directory: string
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  /** The preallocation step, 64 MiB by default. 0 or less disables preallocation. */
  readonly preallocationBytes: number
  /** False (`forceSync=no`): nothing is ever synced, and a crash of the machine loses acknowledged writes. */
  readonly isSyncForced: boolean
  /** A new file begins when the current one exceeds this size after a sync. 0 or less means no limit. */
  readonly fileSizeLimitBytes: number
  /** A sync that takes at least this long logs a warning. */
  readonly fsyncWarningThresholdMs: number
  /** Reports the duration of each sync to the metrics. */
  readonly onSynced: (durationMs: number) => void
  readonly watcher?: LogWatcher
}

export class TxnLog {
  /** The number of syncs that reached the warning threshold. */
  slowSyncCount = 0
  /** The number of completed background operations. A file's first sync takes two: one for the file, one for the directory. */
  diskAnswerCount = 0
  /** Zxid of the last entry that was written, -1 before the first. */
  lastZxid = -1
  /** The failure after which nothing is accepted, or null. */
  failure: Error | null = null

  private readonly options: TxnLogOptions
  private file: OpenLog | null = null
  /** Earlier files, oldest first. Each is closed once it is durable. */
  private retired: OpenLog[] = []
  /** The syncs in progress, oldest first. */
  private syncs: SyncInFlight[] = []
  private readonly interval: SnapshotInterval
  private readonly syncSpeed = new SyncSpeed()

  constructor(options: TxnLogOptions) {
    this.options = options
    this.interval = new SnapshotInterval(options)
  }

  /**
   * Appends the batch `bytes[0, length)`. It is durable once a later `sync` succeeds. If this throws, the log has failed
   * permanently.
   */
  append(bytes: Uint8Array, length: number, firstZxid: number, lastZxid: number, entryCount: number): void {
    this.assertUsable()
    assert(entryCount > 0 && length >= entryCount * ENTRY_OVERHEAD, 'a batch must have at least one complete entry')
    assert(lastZxid - firstZxid >= entryCount - 1, 'the zxids of a batch must increase')
    if (firstZxid <= this.lastZxid) this.warnRepetition(firstZxid)
    try {
      this.file ??= this.begin(firstZxid, bytes)
      this.file.append(bytes, length)
    } catch (error) {
      throw this.fail(error)
    }
    this.lastZxid = lastZxid
    this.options.watcher?.appended(lastZxid)
    this.interval.addEntries(entryCount)
  }

  /** Whether a sync may begin now. Two syncs of the same file may overlap, because disks process requests in parallel. */
  get maySync(): boolean {
    if (this.syncs.length === 0) return true
    return this.syncs.length < SYNCS_MAX && this.retired.length === 0 && this.file?.nameDue === null
  }

  /**
   * Makes all appended entries durable without blocking. Call it only while `maySync` is true. The `done` callbacks run
   * asynchronously, in call order. A failure is reported once, by a throw or to one callback; no callback runs after that.
   */
  sync(done: (error: Error | null) => void): void {
    this.assertUsable()
    assert(this.maySync, 'a log sync must overlap at most one other sync, and both must be of the same file')
    const files = this.openFiles().filter((file) => !file.isDurable)
    const startMs = this.options.clock.monotonicMs()
    const sync = { files, remaining: files.length, lastZxid: this.lastZxid, startMs, isOver: false, done }
    this.syncs.push(sync)
    if (files.length === 0 || !this.options.isSyncForced) {
      this.options.timers.soon(() => this.finishSync(sync))
      return
    }
    try {
      for (const file of files) file.sync((error) => this.fileSynced(sync, error))
    } catch (error) {
      throw this.fail(error)
    }
  }

  /** Oldest first. */
  private openFiles(): OpenLog[] {
    return this.file === null ? this.retired : [...this.retired, this.file]
  }

  /**
   * Makes all appended entries durable before it returns, for callers that may block. Does nothing and returns false if that
   * could be slow: when recent syncs were slow, or when more than the current file needs a sync. If this throws, the log has
   * failed permanently.
   */
  syncIfQuick(): boolean {
    this.assertUsable()
    assert(this.syncs.length === 0, 'a blocking log sync must not overlap an asynchronous one')
    const { file } = this
    if (!this.syncSpeed.isReliablyFast || file === null || file.nameDue !== null || this.retired.length > 0) return false
    const startMs = this.options.clock.monotonicMs()
    try {
      file.syncNow()
    } catch (error) {
      throw this.fail(error)
    }
    this.synced(startMs, this.lastZxid)
    return true
  }

  /** The path of the open file if another program has overwritten its entries since the last call, and otherwise null. */
  overwrittenPath(): string | null {
    return this.file?.isOverwritten() === true ? this.file.path : null
  }

  /** Whether a sync is in progress. Always false after a failure. */
  get isSyncing(): boolean {
    return this.syncs.length > 0 && this.failure === null
  }

  /** Whether enough has been appended since the last `roll` to roll the log and take a snapshot. */
  isSnapshotDue(): boolean {
    return this.interval.isOver(this.fileBytes())
  }

  /** Ends the current file, so that the next append begins a new one, and restarts the snapshot interval. */
  roll(): void {
    this.assertUsable()
    this.retireFile()
    this.interval.restart()
  }

  /** Like `roll`, but blocks until all files are durable and closed. Call it before moving the files. */
  rollNow(): void {
    this.roll()
    const files = this.retired
    this.retired = []
    try {
      if (this.options.isSyncForced) this.syncRest(files)
    } catch (error) {
      throw this.fail(error)
    }
    for (const file of files) file.close()
  }

  /** Syncs and closes all files, blocking. After a failure it only closes them. */
  close(): void {
    const files = this.openFiles()
    const isSyncNeeded = this.failure === null && this.options.isSyncForced
    this.file = null
    this.retired = []
    this.failure ??= new Error('the transaction log is closed')
    if (isSyncNeeded) this.syncRest(files)
    for (const file of files) {
      this.dropUnnamed(file)
      file.close()
    }
  }

  private syncRest(files: readonly OpenLog[]): void {
    for (const file of files) {
      file.syncNow()
      if (file.nameDue === null) continue
      this.giveName(file, file.nameDue)
      this.options.disk.syncDirectory(this.options.directory)
    }
    if (files.length > 0) this.options.watcher?.synced(this.lastZxid)
  }

  private dropUnnamed(file: OpenLog): void {
    if (file.nameDue === null) return
    file.nameDue = null
    this.options.disk.remove(file.path)
  }

  private begin(zxid: number, entries: Uint8Array): OpenLog {
    const { disk, directory, preallocationBytes, isSyncForced, random, watcher } = this.options
    const name = logName(zxid)
    const path = `${directory}/${name}`
    watcher?.begun(zxid, txnTimeMs(new DataView(entries.buffer, entries.byteOffset), ENTRY_PREFIX_SIZE))
    if (disk.exists(path)) checkReplaceable(disk, path)
    const file = new OpenLog(disk, `${directory}/${unfinishedName(name)}`, preallocationBytes, random.next())
    file.nameDue = name
    if (!isSyncForced) this.giveName(file, name)
    return file
  }

  private giveName(file: OpenLog, name: string): void {
    if (this.options.isSyncForced) {
      assert(file.hasDurableEntries, 'the first entries of a log must be durable before it gets its final name')
      const oldest = this.retired.find((each) => !each.isDurable) ?? file
      assert(oldest === file, 'all earlier logs must be durable before a log gets its final name')
    }
    file.rename(`${this.options.directory}/${name}`)
    file.nameDue = null
    this.options.watcher?.named(file.path, parseFileZxid(name, LOG_PREFIX))
    this.options.logger.info(`Began the transaction log ${name}`)
  }

  private fileSynced(sync: SyncInFlight, error: Error | null): void {
    this.diskAnswerCount++
    sync.remaining--
    if (error !== null && this.failure === null) sync.done(this.fail(error))
    if (sync.remaining === 0 && this.failure === null) this.filesSynced(sync)
  }

  /**
   * Runs when the content of the sync's files is durable, and gives new files their final names. Each rename is synced before the
   * next, so a crash cannot leave a later log without the earlier ones.
   */
  private filesSynced(sync: SyncInFlight): void {
    const { disk, directory } = this.options
    try {
      for (const file of sync.files) {
        if (file.nameDue === null) continue
        this.giveName(file, file.nameDue)
        disk.syncDirectoryLater(directory, (error) => this.directorySynced(sync, error))
        return
      }
      this.finishSync(sync)
    } catch (error) {
      this.directorySynced(sync, error)
    }
  }

  private directorySynced(sync: SyncInFlight, error: unknown): void {
    this.diskAnswerCount++
    if (this.failure !== null) return
    if (error === null) this.filesSynced(sync)
    else sync.done(this.fail(error))
  }

  /** Reports completed syncs in the order in which they began, even if the disk finished a later one first. */
  private finishSync(sync: SyncInFlight): void {
    sync.isOver = true
    for (let first = this.syncs[0]; first?.isOver === true && this.failure === null; first = this.syncs[0]) {
      this.syncs.shift()
      assert(
        first.remaining === 0 || !this.options.isSyncForced,
        'a sync must not succeed before the disk has confirmed every file',
      )
      assert(
        first.files.every((file) => file.nameDue === null),
        'a sync must not succeed before its logs have their final names',
      )
      this.closeRetired()
      if (first.files.length > 0 && this.options.isSyncForced) this.synced(first.startMs, first.lastZxid)
      else this.retireIfDone()
      first.done(null)
    }
  }

  /** Records the success of a sync that began at `startMs`. */
  private synced(startMs: number, zxid: number): void {
    this.options.watcher?.synced(zxid)
    this.noteDuration(this.options.clock.monotonicMs() - startMs)
    this.retireIfDone()
  }

  private retireIfDone(): void {
    const limit = this.options.fileSizeLimitBytes
    if (limit > 0 && this.fileBytes() > limit) this.retireFile()
  }

  private noteDuration(durationMs: number): void {
    this.syncSpeed.noteSync(durationMs)
    this.options.onSynced(durationMs)
    if (durationMs < this.options.fsyncWarningThresholdMs) return
    this.slowSyncCount++
    // Keep Apache's wording: operators' alerts match this line.
    this.options.logger.warn(
      `fsync-ing the write ahead log in ${this.options.directory} took ${Math.round(durationMs)}ms which will adversely effect operation latency.` +
        `File size is ${this.fileBytes()} bytes. See the ZooKeeper troubleshooting guide`,
    )
  }

  private retireFile(): void {
    if (this.file === null) return
    this.interval.addCompleteFile(this.file.length)
    this.retired.push(this.file)
    this.file = null
    if (this.syncs.length === 0) this.closeRetired()
  }

  private closeRetired(): void {
    this.retired = this.retired.filter((file) => {
      if (this.options.isSyncForced && !file.isDurable) return true
      file.close()
      return false
    })
  }

  private fileBytes(): number {
    return this.file?.length ?? 0
  }

  private warnRepetition(zxid: number): void {
    this.options.logger.warn(
      `Appending the transaction ${hexText(zxid)} although the log already ends at ${hexText(this.lastZxid)}`,
    )
  }

  private assertUsable(): void {
    if (this.failure !== null) throw new Error('the transaction log accepts nothing after a failure', { cause: this.failure })
  }

  private fail(error: unknown): Error {
    const failure = asError(error)
    this.failure = failure
    return failure
  }
}

interface SyncInFlight {
  readonly files: readonly OpenLog[]
  remaining: number
  readonly lastZxid: number
  readonly startMs: number
  /** True once the disk has completed this sync. */
  isOver: boolean
  readonly done: (error: Error | null) => void
}

/** Null for a log without a whole entry, which is left over from a crash and may be replaced. */
export function firstZxidIn(disk: Disk, path: string): number | null {
  if (disk.size(path) <= LOG_HEADER_SIZE) return null
  const reader = new LogCursor(disk, path, Number.MAX_SAFE_INTEGER)
  try {
    return reader.next() ? reader.zxid : null
  } finally {
    reader.close()
  }
}

function checkReplaceable(disk: Disk, path: string): void {
  const zxid = firstZxidIn(disk, path)
  if (zxid === null) return
  throw new CorruptLogError(
    path,
    LOG_HEADER_SIZE,
    `a new log needs this name, but the file holds the transaction ${hexText(zxid)}`,
    'The log was changed while the server ran: stop whatever else uses this directory and start again',
  )
}

const SCORE_MIN = 500
const SCORE_MAX = 1000
const QUICK_SYNC_MS = 2

/**
 * Tracks whether syncs are reliably fast enough to block on. Each fast sync adds 1 to a score, up to `SCORE_MAX`. A slow sync
 * subtracts 10 per `QUICK_SYNC_MS` of its duration. Rare syncs of a few milliseconds are tolerated, but a stall of one second
 * takes thousands of fast syncs to make up for.
 */
class SyncSpeed {
  private score = 0

  /** Whether nearly all recent syncs were fast. */
  get isReliablyFast(): boolean {
    return this.score >= SCORE_MIN
  }

  noteSync(durationMs: number): void {
    this.score = Math.min(SCORE_MAX, this.score + (durationMs < QUICK_SYNC_MS ? 1 : (-10 * durationMs) / QUICK_SYNC_MS))
  }
}
