// The writer of the transaction log. The pipeline appends batches of entries that are already in file format (txn-log-entry.ts),
// and a sync writes all earlier appends and makes them durable.
//
// A new file has a temporary name. Its first sync also syncs the earlier files, renames the file, and syncs the directory before
// it reports success. So after a power failure, a log under its final name has no gap before it. A file under a temporary name
// holds no acknowledged entry, and the next start removes it.
//
// Any failure is permanent. The disk's content is then unknown, and a retried sync may succeed without having written anything.

import { assert } from '@tskeeper/core'
import { asError, type Clock, hexText, type Logger, type Timers } from '@tskeeper/protocol/basics'
import { txnTimeMs } from '@tskeeper/protocol/server'
import type { Disk, DiskFile, Done } from '../disk/disk.ts'
import { type DiskJob, io, nullOnError, runBlocking, runNonBlocking } from '../disk/disk-job.ts'
import { logName, unfinishedFileName } from '../disk/file-names.ts'
import { SnapshotInterval, type SnapshotIntervalOptions } from '../snapshot/snapshot-interval.ts'
import { ActiveLogFile, type PendingWrite } from './active-log-file.ts'
import { CorruptLogError } from './corrupt-log-error.ts'
import { LOG_HEADER_SIZE } from './log-cursor.ts'
import { readFirstLogEntry, throwIfCorruptLog } from './read-log.ts'
import { ENTRY_OVERHEAD, ENTRY_PREFIX_SIZE } from './txn-log-entry.ts'

/** The maximum number of concurrent syncs. */
const SYNCS_MAX = 2
/** If a write and its sync take this long, the log avoids blocking writes for the next `SLOW_PERIOD_MS`. */
const SLOW_MS = 100
const SLOW_PERIOD_MS = 60_000

/** Is notified when log files are created, written and synced. */
export interface TxnLogListener {
  /** Called before an append that begins a new file. `timeMs` is the time of the file's first entry. */
  begun(firstZxid: number, timeMs: number): void
  /** Called if a new log's path is taken or its file could not be created. The log then tries once more. */
  vacatePath(path: string): void
  appended(lastZxid: number): void
  /** Called instead of `synced` when `forceSync=no`. */
  written(zxid: number): void
  /** Called when a log file has been renamed from its temporary name to its final one. */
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
  /** Whether writes may block while the disk is fast, which saves a trip through the thread pool. */
  readonly mayBlock?: boolean
  /** See `isBacklogged`. */
  readonly backlogBytesMax?: () => number
  readonly watcher?: TxnLogListener
}

export class TxnLog {
  /** The number of syncs that reached the warning threshold. */
  slowSyncCount = 0
  /** The duration of the last sync, with its write. */
  lastSyncMs = 0
  /** The number of completed background calls. A sync takes several. */
  diskResponseCount = 0
  /** Zxid of the last entry that was appended, -1 before the first. */
  lastZxid = -1
  /** The failure after which nothing is accepted, or null. */
  failure: Error | null = null

  private readonly options: TxnLogOptions
  private file: ActiveLogFile | null = null
  /** Earlier files, oldest first. Each is closed once it is durable. */
  private retired: ActiveLogFile[] = []
  private readonly spareWrites: PendingWrite[] = []
  /** The syncs in progress, oldest first. */
  private syncs: SyncInFlight[] = []
  /** The syncs that wait for `release`; null unless the log is held. */
  private held: SyncInFlight[] | null = null
  private appendedBytes = 0
  private syncedBytes = 0
  private syncedZxid = -1
  private readonly waiters: { readonly appendedBytes: number; readonly done: Done<void> }[] = []
  private slowAtMs = Number.NEGATIVE_INFINITY
  private readonly interval: SnapshotInterval
  private readonly syncSpeed = new SyncSpeed()

  constructor(options: TxnLogOptions) {
    this.options = options
    this.interval = new SnapshotInterval(options)
  }

  /**
   * Appends the batch `bytes[0, length)`. It is durable once a later `sync` succeeds. `isLent` can save a copy: the caller then
   * changes no appended byte while the log `borrows` them.
   */
  append(bytes: Uint8Array, length: number, firstZxid: number, lastZxid: number, entryCount: number, isLent = false): void {
    this.assertUsable()
    assert(entryCount > 0 && length >= entryCount * ENTRY_OVERHEAD, 'a batch must have at least one complete entry')
    assert(lastZxid - firstZxid >= entryCount - 1, 'the zxids of a batch must increase')
    if (firstZxid <= this.lastZxid) this.warnRepetition(firstZxid)
    this.file ??= this.begin(firstZxid, bytes)
    this.file.append(length === bytes.length ? bytes : bytes.subarray(0, length), isLent)
    if (this.syncedBytes === this.appendedBytes) this.syncedZxid = firstZxid - 1
    this.appendedBytes += length
    this.lastZxid = lastZxid
    this.options.watcher?.appended(lastZxid)
    this.interval.addEntries(entryCount)
  }

  borrows(bytes: Uint8Array): boolean {
    return this.syncedBytes < this.appendedBytes && this.openFiles().some((file) => file.borrows(bytes.buffer))
  }

  /**
   * Whether the caller must stop appending until a sync ends. True only if this disk lags behind the committed zxid, so backpressure never
   * stalls a quorum. Uncommitted entries are bounded by the request limits instead.
   */
  isBacklogged(committedZxid: number): boolean {
    const bytesMax = this.options.backlogBytesMax?.() ?? Number.POSITIVE_INFINITY
    return this.appendedBytes - this.syncedBytes > bytesMax && committedZxid > this.syncedZxid
  }

  /** The last zxid that is certain to be readable from the files. Infinity if all appended entries are. */
  get readableZxid(): number {
    return this.syncedBytes < this.appendedBytes ? this.syncedZxid : Number.POSITIVE_INFINITY
  }

  /** The safely readable length of the log starting at `firstZxid`, if it is open. Later bytes may belong to an unfinished write. */
  readableBytes(firstZxid: number): number | undefined {
    return this.openFiles().find((file) => file.firstZxid === firstZxid)?.writtenTo
  }

  /** Calls `done`, perhaps at once, when syncs have covered all entries so far, or the log has failed before that. */
  whenSynced(done: Done<void>): void {
    if (this.syncedBytes === this.appendedBytes) done(null)
    else if (this.failure !== null) done(this.failure)
    else this.waiters.push({ appendedBytes: this.appendedBytes, done })
  }

  /** Whether a sync may begin now. Two syncs of the same file may overlap, because disks process requests in parallel. */
  get maySync(): boolean {
    if (this.syncs.length === 0) return true
    return this.syncs.length < SYNCS_MAX && this.retired.length === 0 && this.file?.isNamed === true
  }

  /**
   * Makes all appended entries durable without blocking. Call it only while `maySync` is true. Successes are reported
   * asynchronously, in call order. A failure is reported once, perhaps within this call; no callback runs after that.
   */
  sync(done: (error: Error | null) => void): void {
    this.assertUsable()
    assert(this.maySync, 'a log sync must overlap at most one other sync, and both must be of the same file')
    const files = this.openFiles().filter((file) => !file.isDurable)
    const startMs = this.options.clock.monotonicMs()
    const { lastZxid, appendedBytes } = this
    const sync = { files, remaining: files.length + 1, lastZxid, appendedBytes, startMs, isOver: false, done }
    this.syncs.push(sync)
    if (this.held === null) this.beginSync(sync)
    else this.held.push(sync)
  }

  /** Defers new syncs until `release`, because another file must be durable first. Each call also counts as disk progress. */
  hold(): void {
    this.held ??= []
    this.diskResponseCount++
  }

  release(): void {
    const { held } = this
    this.held = null
    for (const sync of held ?? []) {
      sync.startMs = this.options.clock.monotonicMs()
      if (this.failure === null) this.beginSync(sync)
    }
  }

  private beginSync(sync: SyncInFlight): void {
    for (const file of sync.files) file.sync((error) => this.fileSynced(sync, error))
    // `remaining` starts one too high, so that success is reported asynchronously even if no file had to wait.
    if (sync.remaining > 1) sync.remaining--
    else this.options.timers.soon(() => this.fileSynced(sync, null))
  }

  private readonly run = (job: DiskJob, done: Done<void>): void =>
    runNonBlocking(job, done, (call, answer) => {
      this.assertUsable()
      call.later((error, result) => {
        this.diskResponseCount++
        answer(error, result)
      })
    })

  /** The open log files, oldest first. */
  private openFiles(): ActiveLogFile[] {
    if (this.file === null) return this.retired
    return this.retired.length === 0 ? [this.file] : [...this.retired, this.file]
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
    if (!this.syncSpeed.isReliablyFast || file === null || !file.isNamed || this.retired.length > 0) return false
    const startMs = this.options.clock.monotonicMs()
    try {
      file.syncNow()
    } catch (error) {
      throw this.fail(error)
    }
    this.recordDuration(startMs)
    this.reach(this.lastZxid, this.appendedBytes)
    return true
  }

  /** The path of the open file if another program has overwritten its entries since the last call, and otherwise null. */
  *findOverwritten(): DiskJob<string | null> {
    const { file } = this
    return file !== null && (yield* file.isOverwritten()) ? file.opened.path : null
  }

  overwrittenPath(): string | null {
    return runBlocking(this.findOverwritten())
  }

  /** Whether a sync is in progress, or entries wait for one. Always false after a failure. */
  get isSyncing(): boolean {
    return (this.syncs.length > 0 || this.syncedBytes < this.appendedBytes) && this.failure === null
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

  /** Like `roll`, but blocks until all files are durable. Call it before moving the files, while no sync is in progress. */
  rollNow(): void {
    assert(!this.isWriting, 'the log must be idle before its files are moved')
    this.roll()
    this.syncRest()
    for (const { file } of this.retired.splice(0)) file?.close()
  }

  /**
   * Syncs and closes all files, blocking. Skips the sync after a failure, and while an asynchronous sync is in progress, because that
   * sync's write can be neither awaited nor overtaken.
   */
  close(): void {
    try {
      if (this.failure === null && !this.isWriting) this.syncRest()
    } finally {
      const files = this.openFiles()
      this.file = null
      this.retired = []
      if (this.failure === null) this.fail(new Error('the transaction log is closed'))
      for (const { file, isNamed, firstZxid } of files) {
        if (file !== null && !isNamed) runBlocking(nullOnError(io(this.options.disk, 'remove', this.unfinishedPath(firstZxid))))
        file?.close()
      }
    }
  }

  private get isWriting(): boolean {
    return this.syncs.some(({ files }) => files.length > 0)
  }

  private syncRest(): void {
    const files = this.openFiles()
    try {
      for (const file of files) file.syncNow()
      runBlocking(this.giveNames(files))
    } catch (error) {
      throw this.fail(error)
    }
    if (files.length > 0) this.reach(this.lastZxid, this.appendedBytes)
  }

  private begin(firstZxid: number, entries: Uint8Array): ActiveLogFile {
    const { preallocationBytes: growthBytes, isSyncForced, random, watcher, mayBlock, clock } = this.options
    watcher?.begun(firstZxid, txnTimeMs(new DataView(entries.buffer, entries.byteOffset), ENTRY_PREFIX_SIZE))
    return new ActiveLogFile({
      firstZxid,
      create: () => this.create(firstZxid),
      run: this.run,
      spares: this.spareWrites,
      mayBlock: () => mayBlock === true && clock.monotonicMs() > this.slowAtMs + SLOW_PERIOD_MS,
      wasLastSyncQuick: () => this.lastSyncMs < QUICK_SYNC_MS,
      answered: () => {
        this.diskResponseCount++
        return this.failure
      },
      isSyncForced,
      growthBytes,
      draw: random.next(),
    })
  }

  private *create(firstZxid: number): DiskJob<DiskFile> {
    const { disk, directory, watcher } = this.options
    const path = `${directory}/${logName(firstZxid)}`
    const open = (): DiskJob<DiskFile> => io(disk, 'open', this.unfinishedPath(firstZxid), 'create')
    let file = (yield* io(disk, 'exists', path)) ? null : yield* nullOnError(open())
    if (file === null && this.failure === null) {
      // Blocking calls are acceptable here, because only a crash or an operator's action causes this case.
      watcher?.vacatePath(path)
      if (disk.exists(path)) checkReplaceable(disk, path)
    }
    file ??= yield* open()
    if (this.failure !== null) file.close()
    return file
  }

  private unfinishedPath(firstZxid: number): string {
    return `${this.options.directory}/${unfinishedFileName(logName(firstZxid))}`
  }

  /** Each rename is synced before the next, so a crash cannot leave a later log without the earlier ones. */
  private *giveNames(files: readonly ActiveLogFile[]): DiskJob {
    const { disk, directory, isSyncForced } = this.options
    for (const file of files) {
      if (file.isNamed) continue
      yield* this.giveName(file)
      if (isSyncForced) yield* io(disk, 'syncDirectory', directory)
    }
  }

  private *giveName(file: ActiveLogFile): DiskJob {
    assert(file.hasDurableEntries, 'the first entries of a log must be durable before it gets its final name')
    const oldest = this.retired.find((each) => !each.isDurable) ?? file
    assert(oldest === file, 'all earlier logs must be durable before a log gets its final name')
    const name = logName(file.firstZxid)
    yield* io(file.opened, 'rename', `${this.options.directory}/${name}`)
    this.assertUsable()
    file.isNamed = true
    this.options.watcher?.named(file.opened.path, file.firstZxid)
    this.options.logger.info(`Began the transaction log ${name}`)
  }

  private fileSynced(sync: SyncInFlight, error: Error | null): void {
    if (!this.goesOn(sync, error) || --sync.remaining > 0) return
    if (sync.files.every((file) => file.isNamed)) this.finishSync(sync)
    else
      this.run(this.giveNames(sync.files), (failure) => {
        if (this.goesOn(sync, failure)) this.finishSync(sync)
      })
  }

  private goesOn(sync: SyncInFlight, error: Error | null): boolean {
    if (error !== null && this.failure === null) sync.done(this.fail(error))
    return this.failure === null
  }

  /** Reports completed syncs in the order in which they began, even if the disk finished a later one first. */
  private finishSync(sync: SyncInFlight): void {
    sync.isOver = true
    for (let first = this.syncs[0]; first?.isOver === true && this.failure === null; first = this.syncs[0]) {
      this.syncs.shift()
      assert(first.remaining === 0, 'a sync must not succeed before the disk has confirmed every file')
      assert(
        first.files.every((file) => file.isNamed),
        'a sync must not succeed before its logs have their final names',
      )
      this.closeRetired()
      if (first.files.length > 0) this.recordDuration(first.startMs)
      if (first.appendedBytes > this.syncedBytes) this.reach(first.lastZxid, first.appendedBytes)
      first.done(null)
    }
  }

  private reach(zxid: number, appendedBytes: number): void {
    const { watcher, isSyncForced, fileSizeLimitBytes } = this.options
    this.syncedZxid = zxid
    this.syncedBytes = appendedBytes
    if (isSyncForced) watcher?.synced(zxid)
    else watcher?.written(zxid)
    if (fileSizeLimitBytes > 0 && this.fileBytes() > fileSizeLimitBytes) this.retireFile()
    this.notifyWaiters()
  }

  /** Runs the due `whenSynced` callbacks in a later event loop turn, because a callback may roll or close the log. */
  private notifyWaiters(): void {
    const { waiters, failure } = this
    for (let first = waiters[0]; first && (failure !== null || first.appendedBytes <= this.syncedBytes); first = waiters[0]) {
      waiters.shift()
      this.options.timers.soon(first.done.bind(null, failure))
    }
  }

  private recordDuration(startMs: number): void {
    const durationMs = this.options.clock.monotonicMs() - startMs
    this.lastSyncMs = durationMs
    if (durationMs >= SLOW_MS) this.slowAtMs = startMs + durationMs
    if (!this.options.isSyncForced) return
    this.syncSpeed.recordSync(durationMs)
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
    this.closeRetired()
  }

  private closeRetired(): void {
    if (this.retired.length === 0) return
    this.retired = this.retired.filter((file) => {
      if (!file.isDurable || this.syncs.some(({ files }) => files.includes(file))) return true
      // Ignore errors from `close`, because the entries are already durable.
      runNonBlocking(io(file.opened, 'close'), () => {})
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
    this.notifyWaiters()
    return failure
  }
}

interface SyncInFlight {
  readonly files: readonly ActiveLogFile[]
  remaining: number
  readonly lastZxid: number
  readonly appendedBytes: number
  startMs: number
  /** True once the disk has completed this sync. */
  isOver: boolean
  readonly done: (error: Error | null) => void
}

/** The log's first zxid. Null for a log without a complete entry, which is left over from a crash and may be replaced. */
export function firstZxidIn(disk: Disk, path: string): number | null {
  if (disk.size(path) <= LOG_HEADER_SIZE) return null
  return throwIfCorruptLog(runBlocking(readFirstLogEntry({ disk, path, entryLengthMax: Number.MAX_SAFE_INTEGER })))?.zxid ?? null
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

const SCORE_MIN = -5000
const SCORE_RELIABLE = 500
const SCORE_MAX = 1000
const QUICK_SYNC_MS = 2

/**
 * Tracks whether syncs are reliably fast enough to block on. Each fast sync adds 1 to a score, up to `SCORE_MAX`. A slow sync
 * subtracts 10 per `QUICK_SYNC_MS` of its duration. Rare syncs of a few milliseconds are tolerated, but a stall of one second
 * takes thousands of fast syncs to make up for. `SCORE_MIN` keeps a slow hour from costing more than that.
 */
class SyncSpeed {
  private score = 0

  /** Whether nearly all recent syncs were fast. */
  get isReliablyFast(): boolean {
    return this.score >= SCORE_RELIABLE
  }

  recordSync(durationMs: number): void {
    const change = durationMs < QUICK_SYNC_MS ? 1 : (-10 * durationMs) / QUICK_SYNC_MS
    this.score = Math.max(SCORE_MIN, Math.min(SCORE_MAX, this.score + change))
  }
}
