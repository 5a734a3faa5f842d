// Decides when the server takes snapshots and purges old files. A snapshot is written in slices, one per turn of the event loop,
// so that requests are served in between.

import { BackupAbortedError, beginBackup, beginSnapshot, type Database, type SnapshotSource } from '@tskeeper/core'
import { retainedHistory } from '@tskeeper/history/retention'
import type { Logger } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import { purge, type SurplusFiles } from '@tskeeper/storage/directory/purge'
import { writeFirstSnapshot } from '@tskeeper/storage/directory/recovery'
import { removeExpiredHistory } from '@tskeeper/storage/directory/set-aside-removal'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { TxnLog } from '@tskeeper/storage/log/txn-log'
import { snapshotFormatOf } from '@tskeeper/storage/snapshot/snapshot-format'
import { type PublishSnapshot, SnapshotWriter, type SnapshotWriterOptions } from '@tskeeper/storage/snapshot/snapshot-writer'
import type { ServerConfig } from '../config/server-config.ts'
import type { RequestMemory } from '../runtime/process-memory.ts'
import type { Runtime, TimerHandle } from '../runtime/runtime.ts'
import { Priority, Scheduler, type Task, type TaskSteps } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

export interface SnapshotServiceParts {
  readonly runtime: Runtime
  readonly config: ServerConfig
  readonly directories: DataDirectories
  /** These two getters return the current database and log, because a leader's snapshot can replace both. */
  readonly database: () => Database
  readonly log: () => TxnLog
  /** Renames the snapshot from `writeNow` to its final name. */
  readonly publish: PublishSnapshot
  /** True while the database has a new lineage that is not on the disk yet. */
  readonly isReplacing: () => boolean
  readonly memory: RequestMemory
  readonly logger: Logger
  readonly metrics: ServerMetrics
  /** Called when a snapshot cannot be written. The server must stop. */
  readonly onFailure: (error: Error) => void
}

/** The delay before the next slice while the writer waits for the disk. */
const DISK_WAIT_MS = 5
/** The exit code of Apache's server after a failed snapshot. */
const EXIT_SNAPSHOT = 10
const HOUR_MS = 60 * 60 * 1000
/**
 * After a snapshot, the next one is delayed by this multiple of its duration, up to `REST_MS_MAX`. Under heavy writes, snapshots
 * would otherwise run back to back. They would take CPU time and disk bandwidth from the writes, and save only seconds at the
 * next start. The delay ends early when the writes pause.
 */
const REST_PER_SNAPSHOT = 30
const REST_MS_MAX = 10_000
/** Writes count as paused when nothing was logged for this long. */
const PAUSE_MS = 250

export interface WrittenSnapshot {
  readonly zxid: number
  readonly path: string
}

interface SnapshotRequest {
  readonly resolve: (snapshot: WrittenSnapshot) => void
  readonly reject: (error: Error) => void
}

/** Writes a snapshot, one slice per step, as long as `mayContinue` returns true. */
export function* snapshotSteps(
  writer: SnapshotWriter,
  mayContinue: () => boolean = () => true,
  pauseMs: () => number = () => 0,
): TaskSteps {
  while (mayContinue() && writer.step()) yield writer.isWaiting ? DISK_WAIT_MS : pauseMs() || undefined
}

export class SnapshotService {
  private readonly parts: SnapshotServiceParts
  private writer: SnapshotWriter | null = null
  private task: Task | null = null
  private pauseTimer: TimerHandle | null = null
  private purgeTimer: TimerHandle | null = null
  private startedMs = 0
  /** The monotonic time before which log growth alone does not start a snapshot. */
  private restUntilMs = Number.NEGATIVE_INFINITY
  /**
   * `waiting` holds the requests for the snapshot in progress. `waitingForNext` holds requests that arrived after it began, and
   * need the next snapshot.
   */
  private waiting: SnapshotRequest[] = []
  private waitingForNext: SnapshotRequest[] = []

  constructor(parts: SnapshotServiceParts) {
    this.parts = parts
  }

  get isWriting(): boolean {
    return this.writer !== null
  }

  /** Returns the options for a snapshot of the database in its current state. */
  writerOptions(
    database: Database = this.parts.database(),
    source: SnapshotSource = beginSnapshot(database),
  ): SnapshotWriterOptions {
    const { runtime, config, directories, logger } = this.parts
    return {
      disk: runtime.disk,
      directory: directories.snapshotDirectory,
      source,
      sliceBytes: Scheduler.of(runtime).limits.snapshotSliceBytes,
      format: snapshotFormatOf(config.snapshotCompression),
      isDigestWritten: config.isDigestEnabled,
      isLastZxidWritten: config.serializeLastProcessedZxid,
      clock: runtime.clock,
      logger,
    }
  }

  /** Writes the first snapshot of a new database, before the server serves clients. */
  writeFirst(): void {
    const { runtime, directories, metrics } = this.parts
    const beganMs = runtime.clock.monotonicMs()
    const database = this.parts.database()
    writeFirstSnapshot(directories, this.writerOptions(database, beginBackup(database)))
    metrics.snapshots.writeTimeMs.record(runtime.clock.monotonicMs() - beganMs)
  }

  /** Call after each append. Starts a new log file and a snapshot if one is due. */
  appended(): void {
    if (!this.isDue()) return
    if (this.parts.runtime.clock.monotonicMs() < this.restUntilMs) {
      if (this.pauseTimer === null) this.awaitPause()
      return
    }
    this.parts.log().roll()
    this.begin()
  }

  private isDue(): boolean {
    const log = this.parts.log()
    return this.writer === null && log.failure === null && log.isSnapshotDue()
  }

  /** Begins the due snapshot as soon as the writes pause. */
  private awaitPause(): void {
    const { lastZxid } = this.parts.log()
    this.pauseTimer = this.parts.runtime.timers.after(PAUSE_MS, () => {
      this.pauseTimer = null
      if (!this.isDue()) return
      const log = this.parts.log()
      if (log.lastZxid !== lastZxid) {
        this.awaitPause()
        return
      }
      log.roll()
      this.begin()
    })
  }

  /** Begins a snapshot, unless one is in progress. If `take` has requested it, it is an exact backup. */
  begin(): void {
    if (this.writer !== null) return
    const { runtime, metrics } = this.parts
    const database = this.parts.database()
    const isBackup = this.waiting.length > 0
    if (isBackup && database.unfinished !== null) {
      database.onFinished = () => {
        if (this.waiting.length > 0) this.begin()
      }
      return
    }
    this.startedMs = runtime.clock.monotonicMs()
    try {
      const options = isBackup ? this.writerOptions(database, this.backupOf(database)) : this.writerOptions()
      const writer = new SnapshotWriter(options, (error) => {
        this.writer = null
        if (error instanceof BackupAbortedError) for (const { reject } of this.takeWaiting()) reject(error)
        else if (error !== null) this.fail(error)
        else {
          const nowMs = runtime.clock.monotonicMs()
          const durationMs = nowMs - this.startedMs
          this.restUntilMs = nowMs + Math.min(REST_PER_SNAPSHOT * durationMs, REST_MS_MAX)
          metrics.snapshots.writeTimeMs.record(durationMs)
          for (const { resolve } of this.takeWaiting()) resolve({ zxid: options.source.zxid, path: writer.path })
        }
      })
      this.start(writer, () => this.waiting.length + this.waitingForNext.length > 0)
    } catch (error) {
      this.fail(error)
    }
  }

  private start(writer: SnapshotWriter, isAwaited: () => boolean): void {
    const scheduler = Scheduler.of(this.parts.runtime)
    const pauseMs = (): number => (isAwaited() ? 0 : scheduler.limits.snapshotPauseMs)
    this.writer = writer
    this.task = scheduler.run(snapshotSteps(writer, undefined, pauseMs), Priority.LOW)
  }

  private backupOf(database: Database): SnapshotSource {
    const { memory } = this.parts
    return beginBackup(database, (bytes, totalBytes) => (memory.takeSpare(bytes, totalBytes) ? null : memory.shortage))
  }

  /**
   * Writes a backup: the exact state at one zxid, including everything applied so far. Waits for a snapshot in progress to finish
   * first.
   */
  take(): Promise<WrittenSnapshot> {
    return new Promise((resolve, reject) => {
      if (this.parts.isReplacing()) {
        // The database may still lack transactions that the leader has not sent yet.
        reject(new Error('the data of this server are being replaced: try again when that is done'))
        return
      }
      const request = { resolve, reject }
      if (this.writer !== null) {
        this.waitingForNext.push(request)
        return
      }
      this.waiting.push(request)
      this.begin()
    })
  }

  /** Returns the requests for the snapshot that has just ended, and begins the next snapshot if one was requested. */
  private takeWaiting(): SnapshotRequest[] {
    const told = this.waiting
    this.waiting = this.waitingForNext
    this.waitingForNext = []
    if (this.waiting.length > 0) this.begin()
    return told
  }

  /** Writes a snapshot of the current state, and calls `done` when it is durable. Cancels a snapshot in progress. */
  writeNow(done: () => void): void {
    this.abandon()
    const options = { ...this.writerOptions(), publish: this.parts.publish, isUrgent: true }
    try {
      const writer = new SnapshotWriter(options, (error) => {
        this.writer = null
        if (error === null) done()
        else this.fail(error)
      })
      this.start(writer, () => true)
    } catch (error) {
      this.fail(error)
    }
  }

  private fail(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : String(cause)
    this.parts.onFailure(
      new StartupError(
        `a snapshot could not be written: ${reason}. Free some space or repair the disk, then restart: nothing acknowledged is lost`,
        EXIT_SNAPSHOT,
        { cause },
      ),
    )
  }

  /** Deletes old files now and then periodically, if autopurge is enabled. */
  startPurging(): void {
    const { config, logger } = this.parts
    logger.info(`autopurge.snapRetainCount set to ${config.autopurgeSnapRetainCount}`)
    logger.info(`autopurge.purgeInterval set to ${config.autopurgePurgeIntervalHours}`)
    if (config.autopurgePurgeIntervalHours <= 0) logger.info('Purge task is not scheduled.')
    else this.purge()
  }

  private purge(): void {
    const { runtime, config, directories, logger } = this.parts
    logger.info('Purge task started.')
    const { snapshotDirectory, logDirectory } = directories
    try {
      const { disk, clock } = runtime
      const sinceMs = clock.nowMs() - config.historyRetainHours * HOUR_MS
      const retention = { disk, sinceMs, shareMax: config.historyShareMax }
      const spare = (surplus: SurplusFiles): Set<string> => retainedHistory(retention, surplus)
      const retainCount = config.autopurgeSnapRetainCount
      const common = { disk, snapshotDirectory, logDirectory, retainCount, logger }
      const { failed } = purge(config.historyRetainHours > 0 ? { ...common, spare } : common)
      removeExpiredHistory({
        disk: runtime.disk,
        directories,
        clock: runtime.clock,
        logger,
        retainDays: config.setAsideRetainDays,
        historyRetainHours: config.historyRetainHours,
      })
      if (failed[0] !== undefined) throw failed[0].error
      this.parts.metrics.sideJobs.succeeded('purge', logger)
    } catch (error) {
      const problem = `The purge of old files failed; it is tried again at the next interval: ${String(error)}`
      this.parts.metrics.sideJobs.failed('purge', logger, problem)
    }
    logger.info('Purge task completed.')
    this.purgeTimer = runtime.timers.after(config.autopurgePurgeIntervalHours * HOUR_MS, () => this.purge())
  }

  /** Cancels the snapshot in progress, and rejects all requests for backups. */
  abandon(): void {
    this.task?.cancel()
    this.pauseTimer?.cancel()
    this.pauseTimer = null
    this.writer?.cancel()
    this.writer = null
    const told = [...this.waiting, ...this.waitingForNext]
    this.waiting = []
    this.waitingForNext = []
    for (const { reject } of told)
      reject(new Error('the snapshot was cancelled, because the data are being replaced or the server is stopping'))
  }

  stop(): void {
    this.purgeTimer?.cancel()
    this.abandon()
  }
}
