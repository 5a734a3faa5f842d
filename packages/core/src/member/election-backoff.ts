/** The first backoff before a new election. It doubles each time, up to `leaderConnectDelayMs`. */
const FIRST_JOIN_PAUSE_MS = 5
const FIRST_SNAPSHOT_PAUSE_MS = 100
const SNAPSHOT_PAUSE_TICKS_MAX = 5
/** The initial backoff after the ensemble has refused this server. It grows large, because only an operator can fix the cause. */
const FIRST_OUTSIDE_PAUSE_MS = 500
const LONGEST_OUTSIDE_PAUSE_MS = 30_000

/** The backoff between elections while two histories conflict and neither has a quorum. */
const FIRST_CONTRADICTED_PAUSE_MS = 25
const LONGEST_CONTRADICTED_PAUSE_MS = 2000

export interface ElectionBackoffSettings {
  readonly tickTimeMs: number
  readonly quorum: Readonly<Record<'leaderSilenceLimitMs' | 'leaderConnectDelayMs' | 'observerElectionDelayMs', number>>
}

export interface BackoffRandom {
  below(limit: number): number
}

/**
 * The backoff between the end of a role and the next election. After one failure to join, the member looks for a leader again at
 * once. After repeated failures, for example because its epoch is later than the leader's, it waits, so that its elections do not
 * burden the others.
 *
 * The same failure counts decide which election winners the member skips, and how long it waits for a winner.
 */
export class ElectionBackoff {
  /** The epoch of the quorum that has refused this server's data, or null. */
  outsideOf: number | null = null
  /** The multiplier for an election winner's wait before it yields to a server with newer data. Keeps doubling until this server serves. */
  aheadBackoff = 1
  private outsideMs = 0
  /** The value of `failedJoins` when the ensemble last refused this server's data. */
  private outsideJoin = 0
  private contradictedMs = 0
  private readonly config: ElectionBackoffSettings
  private readonly random: BackoffRandom
  /** The number of consecutive roles that have not served clients, including the current one. */
  private failedJoins = 0
  /** For each leader, the failed attempts to join it since this server last served. */
  private readonly attempts = new Map<number, number>()
  /** By leader id, including this server's: how many times a quorum has abandoned that leader since this server last served. */
  private readonly givenUp = new Map<number, number>()

  constructor(config: ElectionBackoffSettings, random: BackoffRandom) {
    this.config = config
    this.random = random
  }

  /** Whether this server served clients in its most recent role. */
  get hasJustServed(): boolean {
    return this.failedJoins === 0
  }

  roleBegun(): void {
    this.failedJoins++
  }

  joinFailed(leaderId: number): void {
    this.attempts.set(leaderId, (this.attempts.get(leaderId) ?? 0) + 1)
  }

  excluded(leaderEpoch: number): void {
    this.outsideOf = leaderEpoch
    this.outsideJoin = this.failedJoins
    this.outsideMs = Math.min(this.outsideMs * 2 || FIRST_OUTSIDE_PAUSE_MS, LONGEST_OUTSIDE_PAUSE_MS)
  }

  /** Increases the backoff after a conflict with the elected server's history. Returns true for the first conflict. */
  contradicted(): boolean {
    this.contradictedMs = Math.min(this.contradictedMs * 2 || FIRST_CONTRADICTED_PAUSE_MS, LONGEST_CONTRADICTED_PAUSE_MS)
    return this.contradictedMs === FIRST_CONTRADICTED_PAUSE_MS
  }

  served(): void {
    this.outsideOf = null
    this.outsideMs = 0
    this.contradictedMs = 0
    this.failedJoins = 0
    this.attempts.clear()
    this.givenUp.clear()
    this.aheadBackoff = 1
  }

  yieldedLeadership(): void {
    this.aheadBackoff *= 2
  }

  leaderAbandoned(leaderId: number): void {
    this.givenUp.set(leaderId, (this.givenUp.get(leaderId) ?? 0) + 1)
  }

  /**
   * True if earlier attempts to follow this leader show that it cannot lead. One failed attempt is not enough, because that also
   * happens in normal elections.
   */
  hasFailed(leaderId: number): boolean {
    // Exclude no leader while histories conflict: members must connect to the leader to resolve the conflict by majority.
    if (this.outsideMs + this.contradictedMs > 0) return false
    return this.givenUp.has(leaderId) || (this.attempts.get(leaderId) ?? 0) >= 2
  }

  /** The factor for the timeouts of a winner and its followers. It doubles after each timeout, because all disks or links may be slow. */
  backoffOf(leaderId: number): number {
    return 2 ** (this.givenUp.get(leaderId) ?? 0)
  }

  /** How long to wait for the first answer of an election winner, which must sync its epochs to disk first. */
  joinLimitMs(leaderId: number): number {
    return 2 * this.config.quorum.leaderSilenceLimitMs * this.backoffOf(leaderId)
  }

  /** Returns the backoff in milliseconds. */
  after(wasObserving: boolean): number {
    // Use the long backoff only if the latest join was refused, so that one refusal by a stale leader does not delay all later elections.
    const outsideMs = this.outsideJoin === this.failedJoins ? this.outsideMs : 0
    return Math.max(this.joinPauseMs(), outsideMs || this.contradictedMs, wasObserving ? this.observerPauseMs() : 0)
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
