// The components with which a learner processes the leader's transactions, from the start of its sync onward.

import type { Learner } from '@tskeeper/core'
import { type QuorumPacketSpan, QuorumPacketType } from '@tskeeper/protocol/server'
import type { Timers } from '../../runtime/runtime.ts'
import type { ServingStack } from '../../serving/serving-stack.ts'
import type { ForwardedRequests } from '../../writes/forwarded-requests.ts'
import { LearnerLatencyMetrics } from '../../writes/learner-latency-metrics.ts'
import { LearnerPipeline, type PacketFlowControl } from '../../writes/learner-pipeline.ts'
import { LEASE_PROBE_SESSION_ID, TouchedSessions } from '../link/learner-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'
import type { ObserverMasterService } from '../sync/observer-master-service.ts'
import type { LearnerRoleDeps } from './learner-master-connector.ts'

export class ActiveLearner {
  readonly stack: ServingStack<ForwardedRequests>
  readonly pipeline: LearnerPipeline
  readonly flow: LinkFlow
  readonly touched: TouchedSessions = new TouchedSessions()
  private readonly deps: LearnerRoleDeps
  private readonly times: LearnerLatencyMetrics

  constructor(deps: LearnerRoleDeps, learner: Learner, link: QuorumLink) {
    const { config, runtime, metrics, replica, isObserver } = deps
    this.deps = deps
    this.times = new LearnerLatencyMetrics(metrics, runtime.clock)
    this.flow = new LinkFlow(link, runtime.timers)
    this.stack = deps.clients.stack
    this.pipeline = new LearnerPipeline(deps, {
      database: replica.database,
      commits: this.stack.commits,
      requests: this.stack.writes,
      log: replica.log,
      window: replica.window,
      unapplied: replica.takeUnapplied(),
      times: this.times,
      flow: this.flow,
      isAcknowledging: !isObserver,
      isLogging: !isObserver || config.quorum.isObserverLogging,
      onSynced: (zxid) => {
        deps.policy.synced(zxid)
        learner.logged(zxid)
      },
      onAppended: () => replica.snapshots.appended(),
      onFailure: (error) => deps.onFailure(error),
    })
  }

  /** Call when the synchronisation is complete. From then on transactions are measured, and long ones are applied in steps. */
  goLive(): void {
    this.flow.mayPause = true
    this.times.begin()
  }

  /**
   * Applies a committed transaction, after passing it on to the `observers` that this server syncs. `designatedLeader` is null unless
   * the transaction is a reconfiguration.
   */
  apply(zxid: number, observers: ObserverMasterService | null, designatedLeader: number | null): void {
    const { stack, pipeline, times } = this
    // Finish any long transaction first. Pausing the link does not prevent an overlap, because after UPTODATE the state machine
    // applies several transactions without reading a packet.
    stack.commits.finishSteps()
    const nowMs = times.commitMs()
    this.deps.metrics.quorum.learnerCommitsReceived++
    if (observers !== null) {
      pipeline.peek((bytes, start, end) => observers.inform(zxid, designatedLeader, bytes, start, end))
      times.informed()
    }
    pipeline.apply(zxid, nowMs)
  }
}

/**
 * Pings and lease confirmations do not depend on the tree, so they need not wait for a long transaction. If they did, no server could
 * renew a lease meanwhile, and the reads of clients that were idle would wait.
 */
function isLeaseTraffic({ type, dataStart, dataLength }: QuorumPacketSpan, view: DataView): boolean {
  if (type === QuorumPacketType.ping) return true
  return type === QuorumPacketType.revalidate && dataLength >= 8 && view.getBigInt64(dataStart) === LEASE_PROBE_SESSION_ID
}

/** Pauses the delivery of the leader's packets while a learner serves its clients or applies a long transaction. */
class LinkFlow implements PacketFlowControl {
  mayPause = false
  /** While true, unread packets may be waiting in the link, so silence does not mean that the leader has failed. */
  isPaused = false
  private readonly link: QuorumLink
  private readonly timers: Timers
  /** Numbers the pauses, so that a resume scheduled for an earlier pause does not end a later one. */
  private pauseCount = 0

  constructor(link: QuorumLink, timers: Timers) {
    this.link = link
    this.timers = timers
  }

  pause(): void {
    this.pauseCount++
    this.isPaused = true
    this.link.holdAtFirstExcept(isLeaseTraffic)
  }

  throttle(isThrottled: boolean): void {
    this.link.throttle(isThrottled)
  }

  resumeSoon(): void {
    const { pauseCount } = this
    this.timers.soon(() => {
      if (pauseCount !== this.pauseCount) return
      this.isPaused = false
      if (this.link.isOpen) this.link.release()
    })
  }
}
