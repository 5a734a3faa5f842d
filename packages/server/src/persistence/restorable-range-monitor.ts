// Tracks the points in time that a server can restore, and whether an archive has lost any that it should have. It scans the files in
// the background, at a bounded rate.

import type { Database } from '@tskeeper/core'
import { RestorableRangeSearch } from '@tskeeper/history/restorable-range'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { writeFileAtomicallyJob } from '@tskeeper/storage/disk/atomic-file'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import { uninterruptible } from '@tskeeper/storage/disk/disk-queue'
import { readTextIfExists } from '@tskeeper/storage/disk/read-file'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { ServerContext } from '../context/server-context.ts'
import type { RestorableTimeRange } from '../telemetry/metrics/metric-readings.ts'
import type { DiskIntegrityMonitor } from './disk-integrity-monitor.ts'

/** Records when the archive began. Without it, a young archive would look like one that has lost its oldest files. */
const START_FILE = 'archiveStart'
const HOUR_MS = 3_600_000
/** A scan's result is cached for this multiple of the scan's duration, clamped to the two limits below. */
const REST_PER_SEARCH = 100
const REST_MS_MIN = 2000
const REST_MS_MAX = 60_000
/** If nobody requests a scan, one starts this long after the cached result has expired, so that readers get a recent one. */
const IDLE_RESCAN_DELAY_MS = 10_000
/** The delay before rereading all files, as a multiple of the last full read's duration. File sizes alone do not reveal corruption. */
const REST_PER_READING = 500
/** Only the newest gaps are reported. */
const GAPS_MAX = 16

interface WatchedReplica {
  readonly integrityMonitor: DiskIntegrityMonitor
  readonly database: Database
  readonly treeMatchesDisk: boolean
}

export class RestorableRangeMonitor {
  /** Resolves when the latest scan of the files has finished. */
  searched: Promise<void> = Promise.resolve()
  private readonly deps: ServerContext
  private readonly replica: WatchedReplica
  private readonly search: RestorableRangeSearch
  private last: RestorableTimeRange | null = null
  private state: 'idle' | 'searching' | 'stopped' = 'idle'
  private pausedUntilMs = Number.NEGATIVE_INFINITY
  private rereadAtMs = Number.NEGATIVE_INFINITY
  /** The content of `START_FILE`, which may be deleted together with the history. */
  private startText: string | null = null

  constructor(deps: ServerContext, replica: WatchedReplica) {
    const { disk, directories } = replica.integrityMonitor.store
    this.deps = deps
    this.replica = replica
    this.search = new RestorableRangeSearch(
      { disk, ...directories, journalDirectories: [] },
      replica.integrityMonitor.snapshotQueue,
    )
  }

  /** Returns the cached restorable range, and starts a scan if one is due. Null without `history.retain`, or before the first result. */
  read(): RestorableTimeRange | null {
    const { config, runtime } = this.deps
    const isDue = config.historyRetainHours > 0 && this.state === 'idle' && runtime.clock.monotonicMs() >= this.pausedUntilMs
    if (isDue && this.replica.treeMatchesDisk) {
      this.state = 'searching'
      this.searched = new Promise((resolve) => {
        const done = (error: Error | null): void => {
          if (error !== null) throw error
          this.state = 'idle'
          resolve()
        }
        this.replica.integrityMonitor.snapshotQueue.run(this.update(), done, () => this.state === 'stopped')
      })
    }
    return this.last
  }

  tick(): void {
    if (this.deps.runtime.clock.monotonicMs() >= this.pausedUntilMs + IDLE_RESCAN_DELAY_MS) this.read()
  }

  private *update(): DiskJob {
    const { config, runtime, metrics, logger } = this.deps
    const { replica } = this
    const { isArchive } = config.quorum
    const { restoredAt } = replica.database
    const beganMs = runtime.clock.monotonicMs()
    const rereads = beganMs >= this.rereadAtMs
    try {
      if (rereads) yield* this.search.forget()
      const found = yield* this.search.run(isArchive, replica.integrityMonitor.record.current?.logEnds)
      const stored = isArchive ? ((yield* readTextIfExists(runtime.disk, this.startPath)) ?? '') : ''
      if (found === null || !replica.treeMatchesDisk || replica.database.restoredAt !== restoredAt) return
      const { oldestMs, gaps } = found
      const sinceMs = Math.ceil(runtime.clock.nowMs() - config.historyRetainHours * HOUR_MS)
      const owedMs = Math.max(sinceMs, isArchive ? this.startMs(oldestMs, stored) : Number.POSITIVE_INFINITY)
      const displayed = gaps.filter(({ untilMs }) => untilMs == null || untilMs > sinceMs).slice(-GAPS_MAX)
      this.last = {
        // If older gaps are omitted from the report, the reported history starts after the last of them.
        oldestMs: gaps.at(-displayed.length - 1)?.untilMs ?? oldestMs,
        lostFromMs: owedMs < (oldestMs ?? Number.POSITIVE_INFINITY) ? owedMs : null,
        gaps: displayed,
      }
      if (this.startText !== null && this.startText !== stored)
        yield* uninterruptible(writeFileAtomicallyJob(runtime.disk, this.startPath, utf8Bytes(this.startText)))
      metrics.backgroundTasks.succeeded('history check', logger)
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof StartupError)) throw error
      // A purge or a repair has moved a file during the search.
      const isMoved = error instanceof DiskError && error.code === 'ENOENT'
      if (!isMoved && isArchive)
        metrics.backgroundTasks.failed('history check', logger, `The restorable moments could not be checked: ${error.message}`)
    }
    const nowMs = runtime.clock.monotonicMs()
    if (rereads) this.rereadAtMs = nowMs + REST_PER_READING * (nowMs - beganMs)
    this.pausedUntilMs = nowMs + Math.min(Math.max(REST_PER_SEARCH * (nowMs - beganMs), REST_MS_MIN), REST_MS_MAX)
  }

  /** The earliest time that this archive's restorable range has covered since the last restore; Infinity if there is none yet. */
  private startMs(oldestMs: number | null, stored: string): number {
    const { config, runtime } = this.deps
    const { restoredAt } = this.replica.database
    const [storedMs = 0, hours = 0, storedRestore] = (this.startText ?? stored).split(' ').map(Number)
    // If the retention was increased, expect no history from before the old retention period, because that was already purged.
    const purgedMs = hours < config.historyRetainHours ? Math.ceil(runtime.clock.nowMs() - hours * HOUR_MS) : 0
    const startMs = storedMs > 0 && storedRestore === restoredAt ? Math.max(storedMs, purgedMs) : oldestMs
    if (startMs !== null) this.startText = `${startMs} ${config.historyRetainHours} ${restoredAt}\n`
    return startMs ?? Number.POSITIVE_INFINITY
  }

  private get startPath(): string {
    return `${this.replica.integrityMonitor.store.directories.snapshotDirectory}/${START_FILE}`
  }

  stop(): void {
    this.state = 'stopped'
  }
}
