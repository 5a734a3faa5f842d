import type { QuorumVerifier } from '../membership/quorum-verifier.ts'

/** How often a tskeeper leader sends a fast heartbeat to each of its learners, in milliseconds. */
export const FAST_HEARTBEAT_INTERVAL_MS = 100

/** A voter's report is valid for this many intervals. Voters repeat their reports in each interval. */
const REPORT_INTERVALS = 3

/**
 * Each fast heartbeat from the leader says whether the leader hears this server. This many consecutive negative ones are tolerated,
 * because this server's reply may still be in flight. After more, the leader counts as unreachable.
 */
const UNHEARD_HEARTBEATS_MAX = 2

/**
 * Detects early that a leader has stopped or is partitioned. A follower that gets no fast heartbeats reports this to the other voters.
 * When a quorum reports it, each of them abandons the leader.
 *
 * One follower's report is not enough: its own connection may be at fault, and an election would disconnect clients needlessly.
 */
export class LeaderLiveness {
  private readonly serverId: number
  private limitMs: number
  private intervals = 0
  private silentIntervals = 0
  /** The number of consecutive fast heartbeats in which the leader reported that it does not hear this server. */
  private unheardCount = 0
  private intervalsSinceHeartbeat = 0
  /** The voters that report the leader as silent, each with the local interval number at which its last report arrived. */
  private readonly reports = new Map<number, number>()

  constructor(serverId: number, limitMs: number) {
    this.serverId = serverId
    this.limitMs = limitMs
  }

  /** Forgets the silence and the reports so far, and sets a new limit. */
  restart(limitMs: number): void {
    this.limitMs = limitMs
    this.silentIntervals = 0
    this.reports.clear()
  }

  /** Call when any data arrives from the leader. */
  heard(): void {
    // Data from the leader counts as contact, unless the leader keeps reporting that it does not hear this server. An old report
    // is ignored, because on a slow link newer fast heartbeats may be queued behind large proposals.
    if (this.unheardCount <= UNHEARD_HEARTBEATS_MAX || this.intervalsSinceHeartbeat > UNHEARD_HEARTBEATS_MAX)
      this.silentIntervals = 0
  }

  /** A fast heartbeat has arrived. `isUnheard` is true if it says that the leader does not hear this server. */
  fastHeartbeatReceived(isUnheard: boolean): void {
    this.intervalsSinceHeartbeat = 0
    this.unheardCount = isUnheard ? this.unheardCount + 1 : 0
  }

  /** Records another voter's report that the leader is silent. */
  reported(serverId: number): void {
    this.reports.set(serverId, this.intervals)
  }

  /**
   * Called after each interval. Counting intervals instead of time prevents false alarms: a long pause of this server counts as
   * one interval, and the packets that arrived during the pause are read before the next interval ends.
   */
  intervalPassed(): void {
    this.intervals++
    this.intervalsSinceHeartbeat++
    this.silentIntervals++
  }

  /** Whether the leader has been silent for too long. This server must then report that in each interval. */
  get isMissed(): boolean {
    return this.silentIntervals * FAST_HEARTBEAT_INTERVAL_MS >= this.limitMs
  }

  /** Whether a quorum reports the leader as silent. */
  isAbandoned(verifier: QuorumVerifier): boolean {
    if (!this.isMissed) return false
    const missing = new Set([this.serverId])
    for (const [serverId, interval] of this.reports) if (this.intervals - interval < REPORT_INTERVALS) missing.add(serverId)
    return verifier.containsQuorum(missing)
  }
}
