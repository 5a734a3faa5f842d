import type { ServerConfig } from '../../../config/server-config.ts'
import type { Random } from '../../../runtime/runtime.ts'

/** The first backoff before a new election. It doubles each time, up to `leaderConnectDelayMs`. */
const FIRST_JOIN_PAUSE_MS = 5
const FIRST_SNAPSHOT_PAUSE_MS = 100
const SNAPSHOT_PAUSE_TICKS_MAX = 5

/**
 * The backoff between the end of a role and the next election. After one failure to join, the member looks for a leader again at
 * once. After repeated failures, for example because its epoch is later than the leader's, it waits, so that its elections do not
 * burden the others.
 *
 * The same failure counts decide which election winners the member skips, and how long it waits for a winner.
 */
export class SearchPause {
  private readonly config: ServerConfig
  private readonly random: Random
  /** The number of consecutive roles that have not served clients, including the current one. */
  private failedJoins = 0
  /** For each leader, the failed attempts to join it since this server last served. */
  private readonly attempts = new Map<number, number>()
  /** For each leader, how often a quorum has abandoned it since this server last served. */
  private readonly givenUp = new Map<number, number>()

  constructor(config: ServerConfig, random: Random) {
    this.config = config
    this.random = random
  }

  roleBegun(): void {
    this.failedJoins++
  }

  joinFailed(leaderId: number): void {
    this.attempts.set(leaderId, (this.attempts.get(leaderId) ?? 0) + 1)
  }

  served(): void {
    this.failedJoins = 0
    this.attempts.clear()
    this.givenUp.clear()
  }

  leaderGivenUp(leaderId: number): void {
    this.givenUp.set(leaderId, (this.givenUp.get(leaderId) ?? 0) + 1)
  }

  /**
   * True if earlier attempts to follow this leader show that it cannot lead. One failed attempt is not enough, because that also
   * happens in normal elections.
   */
  hasFailed(leaderId: number): boolean {
    return this.givenUp.has(leaderId) || (this.attempts.get(leaderId) ?? 0) >= 2
  }

  /**
   * How long to wait for the first answer of an election winner, which must sync its epochs to disk first. The limit doubles
   * after each timeout, because all members may have equally slow disks.
   */
  joinLimitMs(leaderId: number): number {
    return 2 * this.config.quorum.leaderSilenceLimitMs * 2 ** (this.givenUp.get(leaderId) ?? 0)
  }

  /** Returns the backoff in milliseconds. */
  after(wasObserving: boolean): number {
    return Math.max(this.joinPauseMs(), wasObserving ? this.observerPauseMs() : 0)
  }

  /** The longer backoff of a member that cannot store a snapshot, because each attempt makes the leader send all its data. */
  get snapshotPauseMs(): number {
    return Math.min(FIRST_SNAPSHOT_PAUSE_MS * 2 ** (this.failedJoins - 1), SNAPSHOT_PAUSE_TICKS_MAX * this.config.tickTimeMs)
  }

  private joinPauseMs(): number {
    if (this.failedJoins < 2) return 0
    return Math.min(FIRST_JOIN_PAUSE_MS * 2 ** (this.failedJoins - 2), this.config.quorum.leaderConnectDelayMs)
  }

  private observerPauseMs(): number {
    const delayMs = this.config.quorum.observerElectionDelayMs
    return delayMs > 0 ? this.random.below(delayMs) : 0
  }
}
