// Decides when a member counts as partitioned from the quorum, so that its clients can find the side that serves. With the default
// timeouts, counted from the leader's last byte:
//
//   2 s      refuse new clients, and release the waiting ones that lose nothing by moving
//   9.1 s    leave the leader, and look for one; a member that finds it keeps its connections
//   10 s     close all connections, as Apache's server does at `syncLimit`
//
// Silence proves something only while the leader sends fast heartbeats that allow early failover. Any byte ends it, so stalled commits do
// not count. A leader reports its own partition in those heartbeats, for the learners on its side. No guarantee depends on these rules.

import { FAST_HEARTBEAT_INTERVAL_MS } from './leader-liveness.ts'
import { LEADERLESS_TIMEOUT_MS, type RetainedConnection } from './retained-connections.ts'

/** The most that one late timer adds to the silence, so that a pause of this process is not mistaken for it. */
const INTERVAL_MS_MAX = 3 * FAST_HEARTBEAT_INTERVAL_MS

/** The silence after which a member counts as partitioned: 2 s for the default of 900 ms, which leaves time for an ordinary failover. */
export function partitionLimitMs(leaderSilenceLimitMs: number): number {
  return (Math.max(leaderSilenceLimitMs, 2 * FAST_HEARTBEAT_INTERVAL_MS) * 20) / 9
}

export interface WaitingConnection extends Pick<RetainedConnection, 'session' | 'isCloseRequested'> {
  readonly isWaitingForServer: boolean
  /** Whether this server has answered the client's query for write outcomes, and the client has accepted early moves with it. */
  readonly canRecoverWrites: boolean
}

export interface PartitionSettings {
  /** 0 turns the detector off. */
  readonly leaderSilenceLimitMs: number
  readonly syncLimitMs: number
}

export interface PartitionEffects {
  /** Schedules one call of `intervalPassed`. */
  startTimer(delayMs: number): void
  cancelTimer(): void
  /** False while this server does not read from its leader. */
  isListening(): boolean
  /** Closes the connections that `shouldRelease` selects. */
  releaseClients(): void
  leaveLeader(reason: string): void
  /** Closes all connections, and calls `stop`. */
  closeAll(): void
}

export class PartitionDetector {
  private readonly settings: PartitionSettings
  private readonly effects: PartitionEffects
  /** `watching`: the member serves, and gets fast heartbeats. `searching`: that role has ended, and no leader was heard since. */
  private state: 'off' | 'watching' | 'searching' = 'off'
  private silentMs = 0
  private isLeaderPartitioned = false
  /** While `searching`: the `silentMs` at which all connections close. */
  private closeAtMs = 0

  constructor(settings: PartitionSettings, effects: PartitionEffects) {
    this.settings = settings
    this.effects = effects
  }

  get isPartitioned(): boolean {
    return this.state !== 'off' && (this.isLeaderPartitioned || this.isLeaderSilent)
  }

  private get isLeaderSilent(): boolean {
    return this.silentMs >= partitionLimitMs(this.settings.leaderSilenceLimitMs)
  }

  /** Idle clients stay, because they gain nothing. No server keeps the outcome of a reconfig or a closeSession. */
  shouldRelease(connection: WaitingConnection, isReconfiguring: () => boolean): boolean {
    const { session, canRecoverWrites, isWaitingForServer, isCloseRequested } = connection
    return canRecoverWrites && isWaitingForServer && session?.isLocal === false && !isCloseRequested && !isReconfiguring()
  }

  /** Call for each fast heartbeat that a serving member receives, or sends as the leader. */
  heartbeat(isFailoverAllowed: boolean, isLeaderPartitioned: boolean): void {
    if (!isFailoverAllowed || this.settings.leaderSilenceLimitMs === 0) return this.stop()
    if (this.state === 'off') this.effects.startTimer(FAST_HEARTBEAT_INTERVAL_MS)
    this.state = 'watching'
    this.silentMs = 0
    this.isLeaderPartitioned = isLeaderPartitioned
  }

  /** Call for any bytes from the leader, and on a newly elected leader for those of its learners. */
  heard(): void {
    this.silentMs = 0
    if (this.state === 'searching') this.stop()
  }

  roleEnded(): void {
    if (this.state !== 'watching') return
    this.state = 'searching'
    if (this.isLeaderSilent) this.closeAtMs = Math.max(LEADERLESS_TIMEOUT_MS, this.silentMs + this.settings.leaderSilenceLimitMs)
    else {
      // This may be an ordinary failover, so the election gets the whole limit, and `RetainedConnections` times the other clients.
      this.silentMs = 0
      this.closeAtMs = Number.POSITIVE_INFINITY
    }
  }

  stop(): void {
    this.state = 'off'
    this.effects.cancelTimer()
  }

  /** `elapsedMs` is the time since `startTimer`, which is longer than its delay on a busy server. */
  intervalPassed(elapsedMs: number): void {
    const { effects, settings } = this
    effects.startTimer(FAST_HEARTBEAT_INTERVAL_MS)
    if (!effects.isListening()) return
    this.silentMs += Math.min(Math.round(elapsedMs), INTERVAL_MS_MAX)
    if (this.isPartitioned) effects.releaseClients()
    if (!this.isLeaderSilent) return
    if (this.state === 'watching') {
      if (this.silentMs + settings.leaderSilenceLimitMs >= Math.max(settings.syncLimitMs, LEADERLESS_TIMEOUT_MS))
        effects.leaveLeader(`the leader has been silent for ${this.silentMs} ms`)
    } else if (this.silentMs >= this.closeAtMs) effects.closeAll()
  }
}
