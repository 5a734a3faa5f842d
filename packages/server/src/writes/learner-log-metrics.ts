import type { Clock } from '../runtime/runtime.ts'
import type { LogMetrics } from '../telemetry/metrics/server-metrics.ts'

/**
 * Measures how long the leader's transactions take to become durable on a learner. They are written on arrival, wait for a sync
 * to begin, and then for it to end. The clock is read once for each write and each sync.
 */
export class LearnerLogMetrics {
  private readonly log: LogMetrics
  private readonly clock: Clock
  /** For each write to the log: its monotonic start time, and its number of transactions. */
  private readonly writtenMs: number[] = []
  private readonly counts: number[] = []
  private beganMs = 0
  /** The number of writes that no sync covers yet. */
  private waitingCount = 0
  /** The syncs in progress, oldest first: when they began, and how many writes they cover. */
  private readonly syncs: { readonly beganMs: number; readonly writeCount: number }[] = []

  constructor(log: LogMetrics, clock: Clock) {
    this.log = log
    this.clock = clock
  }

  /** Call before writing `count` transactions to the log. */
  writing(count: number): void {
    this.beganMs = this.clock.monotonicMs()
    this.writtenMs.push(this.beganMs)
    this.counts.push(count)
    this.waitingCount++
    this.log.requestsQueued += count
    this.log.queueSize.record(count)
  }

  /** Call after the write. */
  written(): void {
    this.log.processTimeMs.record(this.clock.monotonicMs() - this.beganMs)
  }

  /** Call when a sync begins. It covers all writes so far. */
  syncing(): void {
    this.syncs.push({ beganMs: this.clock.monotonicMs(), writeCount: this.waitingCount })
    this.waitingCount = 0
  }

  /** Call when the oldest sync has ended. */
  synced(): void {
    const { log, writtenMs, counts } = this
    const sync = this.syncs.shift()
    if (sync === undefined || sync.writeCount === 0) return
    const nowMs = this.clock.monotonicMs()
    let total = 0
    for (let i = 0; i < sync.writeCount; i++) {
      const since = writtenMs[i] as number
      const count = counts[i] as number
      log.queueTimeMs.recordMany(sync.beganMs - since, count)
      log.queueAndFlushTimeMs.recordMany(nowMs - since, count)
      total += count
    }
    log.flushTimeMs.recordMany(nowMs - sync.beganMs, total)
    log.batchSize.record(total)
    writtenMs.splice(0, sync.writeCount)
    counts.splice(0, sync.writeCount)
  }
}
