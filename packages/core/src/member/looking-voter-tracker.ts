import type { QuorumVerifier } from '../membership/quorum-verifier.ts'

/**
 * A voter may keep looking briefly because it missed the end of the election. After this time, it is assumed to want another
 * leader.
 */
const LOOKING_GRACE_MS = 500

/**
 * Tracks the voters that keep looking for a leader while the elected one waits for a quorum. They are unlikely to join. So the
 * leader gives up as soon as the remaining voters are too few for a quorum, instead of waiting for `initLimit`.
 */
export class LookingVoterTracker {
  /**
   * After the leader has waited this long for a quorum, it gives up as soon as any voter is looking. A negative value disables
   * this.
   */
  private readonly epochWaitMs: number
  /** The monotonic time at which the leader began to wait. */
  private readonly sinceMs: number
  /** How long voters may stay LOOKING. Grows with each failed attempt to lead, because slow links deliver stale votes for a round trip. */
  private readonly disloyaltyMs: number
  /** How long followers wait for this winner; 0 without early failover. */
  private readonly joinLimitMs: number
  private readonly ids = new Set<number>()

  constructor(nowMs: number, epochWaitMs: number, joinLimitMs = 0, backoff = 1) {
    this.disloyaltyMs = LOOKING_GRACE_MS * backoff
    this.joinLimitMs = joinLimitMs
    this.epochWaitMs = epochWaitMs < 0 && joinLimitMs > 0 ? joinLimitMs : epochWaitMs
    this.sinceMs = nowMs
  }

  /** Whether the winner has waited for so long that a second winner counts as a looking voter. */
  isOverdue(nowMs: number): boolean {
    return this.joinLimitMs > 0 && nowMs - this.sinceMs >= this.joinLimitMs
  }

  /** Records that a voter is looking. Returns the reason to give up leading, or null to keep waiting. */
  reasonToEnd(serverId: number, committed: QuorumVerifier, nowMs: number): string | null {
    const { ids, epochWaitMs } = this
    const waitedMs = nowMs - this.sinceMs
    ids.add(serverId)
    const loyal = [...committed.voters].filter((id) => !ids.has(id))
    const isLost = waitedMs >= this.disloyaltyMs && !committed.containsQuorum(new Set(loyal))
    if (!isLost && (epochWaitMs < 0 || waitedMs < epochWaitMs)) return null
    return `server ${serverId} looks for another leader, and no quorum has connected within ${Math.round(waitedMs)} ms`
  }
}
