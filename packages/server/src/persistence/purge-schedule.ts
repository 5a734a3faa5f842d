// Deletes old files at the start and then periodically, if autopurge is enabled. A purge chooses its files first and removes them one
// by one, so it must end as soon as the history changes: its choice may then include files that a start needs.

import { findRetainedFiles, historySegmentRetentionHoursJob } from '@tskeeper/history/retention'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import { findPurgeableFiles, removePurgeableFiles } from '@tskeeper/storage/directory/purge'
import { removeExpiredQuarantineFoldersJob } from '@tskeeper/storage/directory/quarantine/quarantine-removal'
import { type DiskJob, io, nullOnError, runBlocking } from '@tskeeper/storage/disk/disk-job'
import type { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import type { ServerContext } from '../context/server-context.ts'
import type { TimerHandle } from '../runtime/runtime.ts'

const HOUR_MS = 60 * 60 * 1000
/** The delay after an interrupted purge. */
const RETRY_MS = 60_000

export interface PurgeDeps extends ServerContext {
  readonly directories: DataDirectories
  readonly queue: DiskQueue
  /** True while the in-memory database does not match the files on disk. */
  readonly isReplacing: () => boolean
  /** False while any file is corrupt, because recovery may then need the older files. */
  readonly mayPurge: () => boolean
}

export class PurgeSchedule {
  private readonly deps: PurgeDeps
  private timer: TimerHandle | null = null
  private job: DiskJob | null = null
  /** The file whose removal may be in progress. */
  private removing: string | null = null

  constructor(deps: PurgeDeps) {
    this.deps = deps
  }

  start(): void {
    const { config, logger, mayPurge } = this.deps
    logger.info(`autopurge.snapRetainCount set to ${config.autopurgeSnapRetainCount}`)
    logger.info(`autopurge.purgeInterval set to ${config.autopurgePurgeIntervalHours}`)
    if (config.autopurgePurgeIntervalHours <= 0) return logger.info('Purge task is not scheduled.')
    if (mayPurge()) runBlocking(this.purge())
    this.rest()
  }

  private rest(delayMs = this.deps.config.autopurgePurgeIntervalHours * HOUR_MS): void {
    this.job = null
    this.removing = null
    this.timer = this.deps.runtime.timers.after(delayMs, () => this.begin())
  }

  private begin(): void {
    const { queue, mayPurge, isReplacing } = this.deps
    if (!mayPurge() || isReplacing()) return this.rest(RETRY_MS)
    const job = this.purge()
    const isCancelled = (): boolean => {
      if (this.job === job && !mayPurge()) this.rest(RETRY_MS)
      return this.job !== job
    }
    this.job = job
    queue.run(job, () => this.rest(), isCancelled)
  }

  /** Stops the running purge, so that no file disappears after this call. A removal in progress is completed, blocking. */
  interrupt(): void {
    if (this.removing !== null) runBlocking(nullOnError(io(this.deps.runtime.disk, 'remove', this.removing)))
    if (this.job !== null) this.rest(RETRY_MS)
  }

  private *purge(): DiskJob {
    const { runtime, config, directories, logger, metrics } = this.deps
    const { disk, clock } = runtime
    const onRemove = (path: string): void => {
      this.removing = path
    }
    const store = { disk, directories, clock, logger, onRemove }
    logger.info('Purge task started.')
    try {
      const retention = { disk, sinceMs: clock.nowMs() - config.historyRetainHours * HOUR_MS, shareMax: config.historyShareMax }
      const surplus = yield* findPurgeableFiles({ ...store, ...directories, retainCount: config.autopurgeSnapRetainCount })
      const spared = config.historyRetainHours > 0 ? yield* findRetainedFiles(retention, surplus) : undefined
      const { failed } = yield* removePurgeableFiles(store, surplus, spared)
      const historyRetainHours = yield* historySegmentRetentionHoursJob(store, config.historyRetainHours)
      yield* removeExpiredQuarantineFoldersJob({ ...store, retainDays: config.setAsideRetainDays, historyRetainHours })
      if (failed[0] !== undefined) throw failed[0].error
      metrics.backgroundTasks.succeeded('purge', logger)
    } catch (error) {
      const problem = `The purge of old files failed; it is tried again at the next interval: ${String(error)}`
      metrics.backgroundTasks.failed('purge', logger, problem)
    }
    logger.info('Purge task completed.')
  }

  stop(): void {
    this.timer?.cancel()
  }
}
