import { FAST_HEARTBEAT_INTERVAL_MS, LeaderLiveness, type QuorumVerifier } from '@tskeeper/core'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'

export interface LeaderLivenessDeps {
  readonly timers: Timers
  readonly serverId: number
  /** The silence after which this server considers the leader lost. */
  readonly limitMs: number
  readonly verifier: () => QuorumVerifier
  /** False while this server has paused the link. Silence during such a pause does not mean that the leader has failed. */
  readonly isListening: () => boolean
  /** Tells the other voters that this server has lost the leader. */
  readonly report: () => void
  /** Called when a quorum has lost the leader. */
  readonly onGivenUp: () => void
}

/**
 * Drives the core's `LeaderLiveness` during one learner role. It runs until this server has joined, and afterwards while the leader's
 * fast heartbeats allow early failover. Apache's leaders send no fast heartbeats.
 */
export class LeaderLivenessCheck {
  private readonly deps: LeaderLivenessDeps
  private readonly liveness: LeaderLiveness
  private timer: TimerHandle | null = null

  constructor(deps: LeaderLivenessDeps) {
    this.deps = deps
    this.liveness = new LeaderLiveness(deps.serverId, deps.limitMs)
  }

  /** Starts watching a newly elected leader, which may be silent for up to `limitMs`. */
  awaitLeader(limitMs: number): void {
    if (this.deps.limitMs > 0) this.start(limitMs)
  }

  get isListening(): boolean {
    return this.deps.isListening()
  }

  heard(): void {
    this.liveness.heard()
  }

  signed(isFailoverAllowed: boolean, reportsLearnerSilent: boolean): void {
    this.liveness.fastHeartbeatReceived(reportsLearnerSilent)
    if (!isFailoverAllowed) this.stop()
    else if (this.timer === null && this.deps.limitMs > 0) this.start(this.deps.limitMs)
  }

  /** Records that another voter has lost the leader. */
  reported(serverId: number): void {
    if (this.timer === null) return
    this.liveness.reported(serverId)
    this.judge()
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }

  private start(limitMs: number): void {
    this.liveness.restart(limitMs)
    this.schedule()
  }

  private schedule(): void {
    this.timer = this.deps.timers.after(FAST_HEARTBEAT_INTERVAL_MS, () => {
      this.schedule()
      if (!this.deps.isListening()) return
      this.liveness.intervalPassed()
      if (!this.liveness.isMissed) return
      this.deps.report()
      this.judge()
    })
  }

  private judge(): void {
    if (this.liveness.isAbandoned(this.deps.verifier())) this.deps.onGivenUp()
  }
}
