// Metrics and traces for the batches of a leader or a standalone server. The clock is read once for each stage of a batch, not for each
// write.
//
//   arrivedMs ... startedMs              committedMs          doneMs
//       | gathered   | synced by a quorum    | applied, answered |

import type { TransactionPreparer } from '@tskeeper/core'
import { Ring } from '@tskeeper/protocol/basics'
import type { Clock } from '../runtime/runtime.ts'
import type { QuorumMetrics, ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { WriteBatch } from './write-batch.ts'
import { recordSyncTime, traceBatch } from './write-traces.ts'

export class ProposalMetrics {
  private readonly metrics: ServerMetrics
  private readonly clock: Clock
  private readonly isLeader: boolean
  /**
   * The proposals that the leader's own log has not yet synced. The fields are copied, because the followers may commit a batch
   * first, and the batch is then reused.
   */
  private readonly unsynced = new Ring<Pick<WriteBatch, 'lastZxid' | 'startedMs' | 'count'>>()

  constructor(metrics: ServerMetrics, clock: Clock, isLeader: boolean) {
    this.metrics = metrics
    this.clock = clock
    this.isLeader = isLeader
  }

  /** Sets the batch's `startedMs`. */
  proposed(batch: WriteBatch): void {
    const { lastZxid, count } = batch
    batch.startedMs = this.clock.monotonicMs()
    if (!this.isLeader) return
    this.metrics.quorum.proposals += count
    this.unsynced.push({ lastZxid, startedMs: batch.startedMs, count })
  }

  logged({ count, startedMs }: WriteBatch): void {
    const { log } = this.metrics
    log.requestsQueued += count
    log.queueSize.record(count)
    log.batchSize.record(count)
    log.processTimeMs.record(this.clock.monotonicMs() - startedMs)
  }

  /** Records the leader's own acknowledgement of the proposals up to `zxid`. */
  synced(proposed: readonly WriteBatch[], zxid: number, nowMs: number): void {
    if (!this.isLeader) return
    const { quorum, slowRequests } = this.metrics
    for (let next = this.unsynced.peek(); next !== null && next.lastZxid <= zxid; next = this.unsynced.peek()) {
      quorum.proposalAckCreationLatencyMs.recordMany(nowMs - next.startedMs, next.count)
      this.unsynced.shift()
    }
    if (slowRequests !== null) recordSyncTime(proposed, zxid, nowMs)
  }

  /** Records a batch that the server began to apply at `beganMs` and has now finished. Returns the current time. */
  applied(batch: WriteBatch, committedMs: number, beganMs: number): number {
    const { quorum, slowRequests } = this.metrics
    const { count, startedMs } = batch
    const doneMs = this.clock.monotonicMs()
    const localCount = this.recordWrites(batch, committedMs, doneMs)
    if (this.isLeader) {
      quorum.commits += count
      quorum.quorumAckLatencyMs.recordMany(committedMs - startedMs, count)
      if (localCount > 0) quorum.writeCommitStageTimeMs.recordMany(committedMs - startedMs, localCount)
      recordCommitTimes(quorum, doneMs - beganMs, localCount, count - localCount)
    }
    if (slowRequests !== null) traceBatch(slowRequests, batch, this.isLeader ? 'quorum' : 'log', committedMs, doneMs)
    return doneMs
  }

  /** Records writes with the same arrival time as a group. Returns the number of writes from this server's clients. */
  private recordWrites(batch: WriteBatch, committedMs: number, doneMs: number): number {
    const { log, requests } = this.metrics
    const { arrivedMs, connections, count, startedMs } = batch
    let from = 0
    let localCount = 0
    while (from < count) {
      const arrived = arrivedMs[from] as number
      let clientCount = 0
      let end = from
      while (end < count && arrivedMs[end] === arrived) {
        // Forwarded writes and the server's own, such as session expiries, have no connection.
        if (connections[end] !== null) clientCount++
        end++
      }
      const size = end - from
      log.queueTimeMs.recordMany(startedMs - arrived, size)
      log.queueAndFlushTimeMs.recordMany(committedMs - arrived, size)
      requests.propagationLatencyMs.recordMany(doneMs - arrived, size)
      if (clientCount > 0) {
        requests.latency.recordMany(doneMs - arrived, clientCount)
        requests.updateLatencyMs.recordMany(doneMs - arrived, clientCount)
      }
      localCount += clientCount
      from = end
    }
    log.flushTimeMs.recordMany(committedMs - startedMs, count)
    requests.writeFinalStageMs.recordMany(doneMs - committedMs, count)
    return localCount
  }

  /** Updates the metrics of pending changes, which are prepared but not yet applied. */
  countPending({ preparedCount, waitingCount }: TransactionPreparer['view']): void {
    const { prep } = this.metrics
    prep.pendingChangesAdded = preparedCount
    prep.pendingChangesRemoved = preparedCount - waitingCount
  }
}

/** Records the time that a group of commits took to apply. `localCount` of them answer clients of this server, `otherCount` do not. */
export function recordCommitTimes(quorum: QuorumMetrics, elapsedMs: number, localCount: number, otherCount: number): void {
  quorum.commitProcessTimeMs.record(elapsedMs)
  if (localCount > 0) quorum.localWriteCommittedTimeMs.recordMany(elapsedMs, localCount)
  if (otherCount > 0) quorum.serverWriteCommittedTimeMs.recordMany(elapsedMs, otherCount)
}
