// Decides when the server takes snapshots. A snapshot is written in slices, one per turn of the event loop,
// so that requests are served in between.
//
// Periodic, start-up and backup snapshots are background tasks: the logs hold the same data, so they may fail. The snapshot of a new
// tree (`writeFirst`, `writeNow`) is required: nothing is served or acknowledged on that tree before it is durable.

import { BackupAbortedError, beginBackup, beginSnapshot, type Database, type SnapshotSource } from '@tskeeper/core'
import { messageOf } from '@tskeeper/protocol/basics'
import { writeFirstSnapshot } from '@tskeeper/storage/directory/recovery'
import { DiskError, type DiskFile, type Done } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { parseFileZxid, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { isDiskFullError } from '@tskeeper/storage/disk/full-disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { TxnLog } from '@tskeeper/storage/log/txn-log'
import { parseSnapshotCompression } from '@tskeeper/storage/snapshot/snapshot-format'
import { estimateSnapshotBytes, noSpaceError, RESERVED_INODES, requireFreeSpace } from '@tskeeper/storage/snapshot/snapshot-space'
import { type PublishSnapshot, SnapshotWriter, type SnapshotWriterOptions } from '@tskeeper/storage/snapshot/snapshot-writer'
import type { RequestMemory } from '../runtime/process-memory.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import { Scheduler, type Task, TaskPriority, type TaskSteps } from '../runtime/scheduler.ts'
import { deleteOldHistory } from './disk-full-cleanup.ts'
import { type PurgeDeps, PurgeSchedule } from './purge-schedule.ts'

export interface SnapshotServiceDeps extends PurgeDeps {
  /** These two getters return the current database and log, because a leader's snapshot can replace both. */
  readonly database: () => Database
  readonly log: () => TxnLog
  /** Renames the snapshot from `writeNow` to its final name. */
  readonly publish: PublishSnapshot
  /** `vacateSnapshotPath` is called before a snapshot gets its final name, and `onStored` afterwards. */
  readonly vacateSnapshotPath: (path: string) => void
  readonly onStored: (path: string, zxid: number) => void
  readonly memory: RequestMemory
  /** Called when a required snapshot cannot be written. The server must stop. */
  readonly onFailure: (error: Error) => void
}

/** The delay before the next slice while the writer waits for the disk. */
const DISK_WAIT_MS = 5
/** The exit code of Apache's server after a failed snapshot. */
const EXIT_SNAPSHOT = 10
/**
 * After a snapshot, the next one is delayed by this multiple of its duration, up to `REST_MS_MAX`. Under heavy writes, snapshots
 * would otherwise run back to back. They would take CPU time and disk bandwidth from the writes, and save only seconds at the
 * next start. The delay ends early when the writes pause.
 */
const REST_PER_SNAPSHOT = 30
const REST_MS_MAX = 10_000
/** Writes count as paused when nothing was logged for this long. */
const PAUSE_MS = 250
/** The polling interval and the timeout while a snapshot waits for the tree to apply all entries of the previous log. */
const APPLY_WAIT_MS = 5
const APPLY_WAIT_MS_MAX = 1000
/** The backoff after a failed snapshot doubles between these limits. */
const RETRY_MS_MIN = 1000
const RETRY_MS_MAX = 60_000
/** The most backup requests that may wait, since they pile up while the disk hangs. */
const WAITING_MAX = 64

export interface WrittenSnapshot {
  readonly zxid: number
  /** Open for reading. The caller must close it. */
  readonly file: DiskFile
}

interface SnapshotRequest {
  readonly isRetained: boolean
  readonly resolve: (snapshot: WrittenSnapshot) => void
  readonly reject: (error: Error) => void
}

/** Writes a snapshot, one slice per step. */
export function* writeSnapshotInSteps(writer: SnapshotWriter, pauseMs: () => number = () => 0): TaskSteps {
  while (writer.step()) yield writer.isWaiting ? DISK_WAIT_MS : pauseMs() || undefined
}

/** True for disk errors and aborted backups. Any other error is a bug, after which the server cannot trust its state. */
function isRecoverableFailure(error: unknown): error is Error {
  return error instanceof DiskError || error instanceof BackupAbortedError
}

export class SnapshotService {
  readonly purges: PurgeSchedule
  private readonly deps: SnapshotServiceDeps
  private writer: SnapshotWriter | null = null
  /** The check of the disk that precedes a snapshot. */
  private check: DiskJob | null = null
  private task: Task | null = null
  private pauseTimer: TimerHandle | null = null
  private applyTimer: TimerHandle | null = null
  private retryTimer: TimerHandle | null = null
  private retryMs = RETRY_MS_MIN
  /** True if the server itself needs the pending or running snapshot; false if only a backup request does. */
  private isWanted = false
  /** The monotonic time before which log growth alone does not start a snapshot. */
  private pausedUntilMs = Number.NEGATIVE_INFINITY
  /**
   * `waiting` holds the requests for the snapshot in progress. `waitingForNext` holds requests that arrived after it began, and
   * need the next snapshot.
   */
  private waiting: SnapshotRequest[] = []
  private waitingForNext: SnapshotRequest[] = []

  constructor(deps: SnapshotServiceDeps) {
    this.deps = deps
    this.purges = new PurgeSchedule(deps)
  }

  get isWriting(): boolean {
    return this.writer !== null
  }

  /** True if a snapshot is in progress, or will begin by itself. */
  get isPending(): boolean {
    return this.writer !== null || this.check !== null || this.retryTimer !== null || this.applyTimer !== null
  }

  /** True from a failed periodic or start-up snapshot until one is stored. */
  get isOverdue(): boolean {
    return this.deps.metrics.backgroundTasks.failures.has('snapshot')
  }

  /** A lower bound for the size of a snapshot. Compression can shrink it to almost nothing. */
  get bytesMin(): number {
    const { config, database } = this.deps
    return parseSnapshotCompression(config.snapshotCompression) === 'plain' ? estimateSnapshotBytes(database().tree) : 0
  }

  /** Returns the options for a snapshot of the database in its current state. */
  writerOptions(
    database: Database = this.deps.database(),
    source: SnapshotSource = beginSnapshot(database),
  ): SnapshotWriterOptions {
    const { runtime, config, directories, logger } = this.deps
    return {
      disk: runtime.disk,
      directory: directories.snapshotDirectory,
      source,
      queue: this.deps.queue,
      sliceBytes: Scheduler.of(runtime).limits.snapshotSliceBytes,
      format: parseSnapshotCompression(config.snapshotCompression),
      isDigestWritten: config.isDigestEnabled,
      isLastZxidWritten: config.serializeLastProcessedZxid,
      clock: runtime.clock,
      logger,
    }
  }

  /** Writes the first snapshot of a new database, before the server serves clients. */
  writeFirst(): void {
    const { runtime, directories, metrics } = this.deps
    const beganMs = runtime.clock.monotonicMs()
    const database = this.deps.database()
    const path = writeFirstSnapshot(directories, this.writerOptions(database, beginBackup(database)))
    this.deps.onStored(path, database.lastZxid)
    metrics.snapshots.writeTimeMs.record(runtime.clock.monotonicMs() - beganMs)
  }

  /** Call after each append. Starts a new log file and a snapshot if one is due. */
  appended(): void {
    if (!this.isDue()) return
    if (this.deps.runtime.clock.monotonicMs() < this.pausedUntilMs) {
      if (this.pauseTimer === null) this.awaitPause()
      return
    }
    this.begin(true)
  }

  private isDue(): boolean {
    const log = this.deps.log()
    return !this.isPending && log.failure === null && log.isSnapshotDue()
  }

  /** Begins the due snapshot as soon as the writes pause. */
  private awaitPause(): void {
    const { lastZxid } = this.deps.log()
    this.pauseTimer = this.deps.runtime.timers.after(PAUSE_MS, () => {
      this.pauseTimer = null
      if (!this.isDue()) return
      const log = this.deps.log()
      if (log.lastZxid !== lastZxid) {
        this.awaitPause()
        return
      }
      this.begin(true)
    })
  }

  /** Begins a snapshot, unless one is in progress. If it fails, it is tried again after a backoff. */
  begin(rollsLog = false): void {
    if (this.writer !== null) return this.writeAfter(0, 0)
    if (this.check !== null) return
    const check = this.checking(rollsLog)
    const checked: Done = (error) => {
      const log = this.deps.log()
      this.check = null
      if (error !== null) return this.retryLater(error)
      if (log.failure !== null) return
      if (rollsLog) log.roll()
      this.writeAfter(rollsLog ? log.lastZxid : 0, APPLY_WAIT_MS_MAX)
    }
    this.check = check
    this.deps.queue.run(check, checked, () => this.check !== check)
  }

  /** Writes a snapshot once `zxid`, the end of the previous log, is applied. Recovery then needs only that snapshot and the newest log. */
  private writeAfter(zxid: number, timeoutMs: number): void {
    this.applyTimer?.cancel()
    this.applyTimer = null
    if (this.writer === null && this.deps.database().lastZxid < zxid && timeoutMs > 0) {
      this.applyTimer = this.deps.runtime.timers.after(APPLY_WAIT_MS, () => this.writeAfter(zxid, timeoutMs - APPLY_WAIT_MS))
      return
    }
    this.isWanted = true
    this.write()
  }

  /** Throws a `DiskError` if a snapshot is bound to fail. The log is then not rolled, because creating its next file might fail too. */
  checkDisk(rollsLog: boolean, bytes: number): void {
    runBlocking(this.checking(rollsLog, bytes))
  }

  private *checking(rollsLog: boolean, bytes: number = this.bytesMin): DiskJob {
    const { disk } = this.deps.runtime
    const { snapshotDirectory, logDirectory } = this.deps.directories
    try {
      yield* requireFreeSpace(disk, snapshotDirectory, bytes)
    } catch (error) {
      if (!isDiskFullError(error) || !deleteOldHistory(this.deps.config, { ...this.deps, disk }, this.deps.mayPurge()))
        throw error
      return yield* this.checking(rollsLog, bytes)
    }
    for (const directory of rollsLog ? [snapshotDirectory, logDirectory] : [snapshotDirectory]) {
      const inodes = (yield* io(disk, 'inodes', directory)) ?? null
      if (inodes !== null && inodes.free <= RESERVED_INODES)
        throw noSpaceError(snapshotDirectory, `${directory} has only ${inodes.free} inodes left`)
      if (!(yield* io(disk, 'isWritable', directory))) throw new DiskError('create a file in', directory, 'it is not writable')
    }
  }

  /** Starts writing a snapshot. If `take` has requested it, it is an exact backup instead of a fuzzy snapshot. */
  private write(): void {
    if (this.writer !== null) return
    const { runtime, metrics, logger } = this.deps
    const database = this.deps.database()
    const isBackup = this.waiting.length > 0
    if (isBackup && database.unfinished !== null) {
      database.onFinished = () => {
        if (this.waiting.length > 0) this.write()
      }
      return
    }
    const startedMs = runtime.clock.monotonicMs()
    const files: DiskFile[] = []
    const publishing = (path: string, name: string): DiskJob => this.keepOrRemove(path, name, files)
    const awaitLog = (done: Done): void => this.awaitLog(done)
    const check = isBackup ? this.checking(false) : undefined
    try {
      const options = isBackup ? this.writerOptions(database, this.backupOf(database)) : this.writerOptions()
      const writer = new SnapshotWriter({ ...options, check, awaitLog, publishing, keepsReserve: true }, (error) => {
        this.writer = null
        if (error !== null) return this.failAlone(error)
        const nowMs = runtime.clock.monotonicMs()
        const durationMs = nowMs - startedMs
        this.pausedUntilMs = nowMs + Math.min(REST_PER_SNAPSHOT * durationMs, REST_MS_MAX)
        metrics.snapshots.writeTimeMs.record(durationMs)
        if (isBackup) metrics.backgroundTasks.succeeded('backup', logger)
        const requests = this.takeWaiting()
        for (const [index, file] of files.entries()) requests[index]?.resolve({ zxid: options.source.zxid, file })
        // Write another snapshot if the server requested one while this download-only backup was being deleted.
        if (this.isWanted) this.write()
      })
      this.start(writer, () => this.waiting.length + this.waitingForNext.length > 0)
    } catch (error) {
      this.failAlone(error)
    }
  }

  /** Waits for the log's sync. If a snapshot were ahead of the log, startup would mistake the logs for those of an older history. */
  private awaitLog(done: Done): void {
    this.deps.log().whenSynced(done)
  }

  /**
   * Opens the file for each request. A backup that is only downloaded is unlinked at once, so that its disk space is freed when the
   * last reader closes it.
   */
  private *keepOrRemove(unfinishedPath: string, name: string, opened: DiskFile[]): DiskJob {
    const { writer } = this
    const { disk } = this.deps.runtime
    const { snapshotDirectory } = this.deps.directories
    const files: DiskFile[] = []
    try {
      for (const _ of this.waiting) files.push(yield* io(disk, 'open', unfinishedPath, 'read'))
      if (this.isWanted || this.waiting.some(({ isRetained }) => isRetained)) {
        this.deps.vacateSnapshotPath(`${snapshotDirectory}/${name}`)
        yield* io(disk, 'rename', unfinishedPath, `${snapshotDirectory}/${name}`)
        yield* io(disk, 'syncDirectory', snapshotDirectory)
        if (this.writer !== writer) return
        this.stored()
        this.deps.onStored(`${snapshotDirectory}/${name}`, parseFileZxid(name, SNAPSHOT_PREFIX))
      } else yield* io(disk, 'remove', unfinishedPath)
      if (this.writer === writer) opened.push(...files.splice(0))
    } finally {
      for (const file of files) yield* io(file, 'close')
    }
  }

  private stored(): void {
    this.cancelRetry()
    this.retryMs = RETRY_MS_MIN
    this.deps.metrics.backgroundTasks.succeeded('snapshot', this.deps.logger)
  }

  private failAlone(error: unknown): void {
    const { metrics, logger } = this.deps
    if (this.isWanted || !isRecoverableFailure(error)) this.retryLater(error)
    if (!isRecoverableFailure(error)) return
    if (this.waiting.length > 0) metrics.backgroundTasks.failed('backup', logger, `A backup failed: ${error.message}`)
    for (const { reject } of this.takeWaiting()) reject(error)
  }

  private retryLater(error: unknown): void {
    if (!isRecoverableFailure(error)) {
      this.fail(error)
      return
    }
    const { runtime, metrics, logger, log } = this.deps
    metrics.backgroundTasks.failed('snapshot', logger, `A snapshot failed and will be tried again: ${error.message}`)
    this.cancelRetry()
    this.retryTimer = runtime.timers.after(this.retryMs, () => {
      this.retryTimer = null
      if (log().failure === null) this.begin(log().isSnapshotDue())
    })
    this.retryMs = Math.min(2 * this.retryMs, RETRY_MS_MAX)
  }

  private cancelRetry(): void {
    this.isWanted = false
    this.retryTimer?.cancel()
    this.retryTimer = null
  }

  private start(writer: SnapshotWriter, isAwaited: () => boolean): void {
    const scheduler = Scheduler.of(this.deps.runtime)
    const pauseMs = (): number => (isAwaited() ? 0 : scheduler.limits.snapshotPauseMs)
    this.writer = writer
    this.task = scheduler.run(writeSnapshotInSteps(writer, pauseMs), TaskPriority.LOW)
  }

  private backupOf(database: Database): SnapshotSource {
    const { memory } = this.deps
    return beginBackup(database, (bytes, totalBytes) => (memory.takeSpare(bytes, totalBytes) ? null : memory.shortage))
  }

  /**
   * Writes a backup: the exact state at one zxid, including everything applied so far. Waits for a snapshot in progress to finish
   * first. With `isRetained`, the file stays as one of the server's snapshots.
   */
  take(isRetained = true): Promise<WrittenSnapshot> {
    return new Promise((resolve, reject) => {
      if (this.deps.isReplacing()) {
        // The database may still lack transactions that the leader has not sent yet.
        reject(new Error('the data of this server is being replaced: try again when that is done'))
        return
      }
      const request = { isRetained, resolve, reject }
      if (this.writer !== null) {
        if (this.waitingForNext.length < WAITING_MAX) this.waitingForNext.push(request)
        else reject(new Error('too many backups are waiting for the disk: try again later'))
        return
      }
      this.waiting.push(request)
      this.write()
    })
  }

  /** Returns the requests for the snapshot that has just ended, and begins the next snapshot if one was requested. */
  private takeWaiting(): SnapshotRequest[] {
    const waiters = this.waiting
    this.waiting = this.waitingForNext
    this.waitingForNext = []
    if (this.waiting.length > 0) this.write()
    return waiters
  }

  /**
   * Writes a snapshot of the current state, and calls `done` when it is durable. Cancels a snapshot in progress. A failure stops the
   * server, unless `recovers` returns true.
   */
  writeNow(done: () => void, recovers: (error: DiskError) => boolean = () => false): void {
    this.abandon()
    const awaitLog = (synced: Done): void => this.awaitLog(synced)
    const writer = new SnapshotWriter(
      { ...this.writerOptions(), awaitLog, publish: this.deps.publish, isUrgent: true },
      (error) => {
        this.writer = null
        if (error === null) {
          this.stored()
          done()
        } else if (!(error instanceof DiskError && recovers(error))) this.fail(error)
      },
    )
    this.start(writer, () => true)
  }

  private fail(cause: unknown): void {
    const reason = messageOf(cause)
    this.deps.onFailure(
      new StartupError(
        `a snapshot could not be written: ${reason}. Free some space or repair the disk, then restart: nothing acknowledged is lost`,
        EXIT_SNAPSHOT,
        { cause },
      ),
    )
  }

  /** Cancels the snapshot and the purge in progress, and rejects all requests for backups. Call it before files are moved or truncated. */
  abandon(): void {
    this.purges.interrupt()
    this.check = null
    this.cancelRetry()
    this.task?.cancel()
    this.pauseTimer?.cancel()
    this.pauseTimer = null
    this.applyTimer?.cancel()
    this.applyTimer = null
    this.writer?.cancel()
    this.writer = null
    const waiters = [...this.waiting, ...this.waitingForNext]
    this.waiting = []
    this.waitingForNext = []
    for (const { reject } of waiters)
      reject(new Error('the snapshot was cancelled, because the data is being replaced or the server is stopping'))
  }

  stop(): void {
    this.abandon()
    this.purges.stop()
  }
}
