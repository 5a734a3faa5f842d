import type { QuorumVerifier } from '../membership/quorum-verifier.ts'

/** How long an election excludes failed candidates, in milliseconds. Other servers may need two seconds to abandon them, too. */
const EXCLUSION_MS = 3000
/** Replaces `EXCLUSION_MS` if no quorum can be formed without the excluded voters and their supporters. */
const EXCLUSION_WITHOUT_QUORUM_MS = 500

type VoterTest = (serverId: number) => boolean

/**
 * Voters that were elected but failed to lead, or that a quorum has abandoned. They still have the best vote and would win again.
 * Until this server serves or fails to lead, each election therefore excludes them at first: it neither votes for them nor follows them.
 *
 * This is as safe as an election while they are down. The winner still has the best history of a quorum, and every quorum has
 * each acknowledged write. If no other leader is found, the election continues with all voters.
 */
export class ExcludedCandidates {
  /** The ids of the failed candidates, in the order of their last failures. */
  private readonly ids = new Set<number>()
  /** The subset of `ids` that the current election still excludes, in the same order. */
  private excluded = new Set<number>()
  /** When the current election began to exclude the failed candidates. */
  private sinceMs = 0
  /** For each leader, the voters that have reported it as silent during this election. */
  private readonly reports = new Map<number, Set<number>>()
  /** For each voter, the leader that it last reported as silent. The entry is removed when that voter enters LOOKING. */
  private readonly missedBy = new Map<number, number>()

  add(serverId: number): void {
    this.ids.delete(serverId)
    this.ids.add(serverId)
  }

  has(serverId: number): boolean {
    return this.excluded.has(serverId)
  }

  /** The time at which the current election's exclusions expire. Infinity if no voter is excluded. */
  get endMs(): number {
    return this.excluded.size === 0 ? Number.POSITIVE_INFINITY : this.sinceMs + EXCLUSION_MS
  }

  forget(): void {
    this.ids.clear()
    this.excluded.clear()
  }

  electionStarted(nowMs: number): void {
    this.excludeAll(nowMs)
    this.reports.clear()
    this.missedBy.clear()
  }

  /**
   * Records that a voter reports `leader` as silent while this server, `localId`, is LOOKING. Returns true if the reporters and this server
   * have just become a quorum. The reporters then abandon that leader, and this server excludes it, too.
   */
  reported(from: number, leader: number, localId: number, verifier: QuorumVerifier, nowMs: number): boolean {
    this.missedBy.set(from, leader)
    const missing = this.reports.get(leader) ?? new Set([localId])
    if (leader === localId || !verifier.voters.has(leader) || verifier.containsQuorum(missing)) return false
    this.reports.set(leader, missing.add(from))
    if (!verifier.containsQuorum(missing)) return false
    this.add(leader)
    this.excludeAll(nowMs)
    return true
  }

  /**
   * Records that a voter has entered LOOKING. If it had reported an excluded leader as silent, it starts excluding that leader now. This
   * server then restarts its own exclusion period and returns true. Both periods must end together, or the two votes would stay split.
   */
  voterIsLooking(from: number, nowMs: number): boolean {
    const leader = this.missedBy.get(from)
    this.missedBy.delete(from)
    if (leader === undefined || !this.ids.has(leader)) return false
    this.excludeAll(nowMs)
    return true
  }

  /** Ends exclusions that are due, and returns true if it ended any. `isAvailable` tests whether a voter may elect another leader. */
  expire(verifier: QuorumVerifier, isAvailable: VoterTest, isLooking: VoterTest, nowMs: number): boolean {
    const { excluded } = this
    const mayContinue = (): boolean => nowMs < this.endMs && this.leavesQuorum(verifier, isAvailable, isLooking)
    if (excluded.size === 0 || nowMs - this.sinceMs < EXCLUSION_WITHOUT_QUORUM_MS || mayContinue()) return false
    // Readmit the candidates that failed first, since they may have recovered. If all were readmitted at once, the one that failed last
    // could keep winning.
    for (const id of excluded) {
      excluded.delete(id)
      if (mayContinue()) break
    }
    return true
  }

  private excludeAll(nowMs: number): void {
    this.excluded = new Set(this.ids)
    this.sinceMs = nowMs
  }

  /** Whether a quorum can be formed without the excluded voters and their supporters. */
  private leavesQuorum(verifier: QuorumVerifier, isAvailable: VoterTest, isLooking: VoterTest): boolean {
    const others = new Set([...verifier.voters].filter((id) => isAvailable(id) && !this.excluded.has(id)))
    // Do not count voters that still follow a silent leader after a quorum has lost it: they receive no messages, so cannot elect anyone.
    if (verifier.containsQuorum(new Set([...others].filter((id) => isLooking(id) || this.missedBy.has(id)))))
      for (const id of this.missedBy.keys()) others.delete(id)
    return verifier.containsQuorum(others)
  }
}
