// A learner's metrics for the leader's transactions: their age on arrival, acknowledgement and commit, and the time to apply
// them. As in Apache's server, ages are computed from the leader's wall-clock time in the transaction header. The clocks are read
// once for each chunk of packets, not for each transaction.

import { txnTimeMs } from '@tskeeper/protocol/server'
import type { Clock } from '../runtime/runtime.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { SummaryBatcher } from '../telemetry/metrics/summary.ts'
import { LearnerLogMetrics } from './learner-log-metrics.ts'
import { recordCommitTimes } from './proposal-metrics.ts'
import type { ReceivedBatch } from './received-batch.ts'

export class LearnerLatencyMetrics {
  readonly log: LearnerLogMetrics
  private readonly metrics: ServerMetrics
  private readonly clock: Clock
  /** False during the synchronisation, whose old transactions would distort the metrics. */
  private isLive = false
  /** The monotonic and wall-clock time of the current chunk's first commit. `committedMs` is -1 before that commit. */
  private committedMs = -1
  private committedWallMs = 0
  private commitCount = 0
  private localCount = 0
  private hasInformed = false
  private readonly proposalAges: SummaryBatcher
  private readonly acknowledgementAges: SummaryBatcher
  private readonly commitAges: SummaryBatcher
  private readonly waitsForCommit: SummaryBatcher

  constructor(metrics: ServerMetrics, clock: Clock) {
    const { quorum } = metrics
    this.log = new LearnerLogMetrics(metrics.log, clock)
    this.metrics = metrics
    this.clock = clock
    this.proposalAges = new SummaryBatcher(quorum.proposalLatencyMs)
    this.acknowledgementAges = new SummaryBatcher(quorum.proposalAckCreationLatencyMs)
    this.commitAges = new SummaryBatcher(quorum.commitPropagationLatencyMs)
    this.waitsForCommit = new SummaryBatcher(quorum.writeCommitStageTimeMs)
  }

  /** Starts measuring. Call when the synchronisation is complete. */
  begin(): void {
    this.isLive = true
  }

  /** Returns the monotonic time at which the commits of the current chunk arrived. */
  commitMs(): number {
    if (this.committedMs < 0) {
      this.committedMs = this.clock.monotonicMs()
      this.committedWallMs = this.clock.nowMs()
    }
    return this.committedMs
  }

  /** Records the age of newly received proposals. */
  proposed(batch: ReceivedBatch): void {
    if (!this.isLive) return
    const nowMs = this.clock.nowMs()
    const { view } = batch.entries
    for (let i = 0; i < batch.count; i++) this.proposalAges.add(nowMs - txnTimeMs(view, batch.starts[i] as number))
    this.proposalAges.end()
  }

  /** Records the age of acknowledged proposals. `createdMs[from, to)` are the timestamps in their headers. */
  acknowledged(createdMs: readonly number[], from: number, to: number): void {
    if (from === to) return
    const nowMs = this.clock.nowMs()
    for (let i = from; i < to; i++) this.acknowledgementAges.add(nowMs - (createdMs[i] as number))
    this.acknowledgementAges.end()
  }

  /**
   * Records the applied transaction at `start`. `arrivedMs` is the arrival time of its request, or null for the client of another
   * server.
   */
  applied(view: DataView, start: number, arrivedMs: number | null): void {
    if (!this.isLive) return
    this.commitCount++
    this.commitAges.add(this.committedWallMs - txnTimeMs(view, start))
    if (arrivedMs === null) return
    this.localCount++
    this.waitsForCommit.add(this.committedMs - arrivedMs)
  }

  /**
   * Records the time taken to forward a commit to observers. Only the first commit of a chunk is measured, because the start
   * times of later commits are not recorded.
   */
  informed(): void {
    if (this.hasInformed) return
    this.hasInformed = true
    this.metrics.quorum.observerMasterCommitTimeMs.record(this.clock.monotonicMs() - this.committedMs)
  }

  /** Records the totals of the current chunk, and resets them. */
  chunkDone(): void {
    if (this.committedMs < 0) return
    if (this.commitCount > 0) {
      const { commitCount, localCount } = this
      const elapsedMs = this.clock.monotonicMs() - this.committedMs
      recordCommitTimes(this.metrics.quorum, elapsedMs, localCount, commitCount - localCount)
      this.metrics.requests.writeFinalStageMs.recordMany(elapsedMs, commitCount)
      this.commitAges.end()
      this.waitsForCommit.end()
    }
    this.committedMs = -1
    this.commitCount = 0
    this.localCount = 0
    this.hasInformed = false
  }
}
