import type { Vote } from './vote.ts'

/** What this server has heard from the other voters, both in the present search for a leader and since its start. */
export class VoterContactTracker {
  /** Each voter's vote for itself, which shows the state of that voter's disk. */
  readonly selfVotes: Map<number, Vote> = new Map()
  /** Voters whose last vote for themselves showed a new disk. Kept until this server serves, because an election can miss that vote. */
  readonly newDisks: Set<number> = new Set()
  /** Voters that this server could not reach since the search began, and that have sent nothing since then. */
  readonly absent: Set<number> = new Set()
  /** The voters whose last notification since the search began said that they lead, each with its round. Empty while this server serves. */
  readonly wonRounds: Map<number, number> = new Map()
  /** Voters whose last notification had no cluster ID, and showed signs of another ensemble. */
  readonly suspects: Set<number> = new Set()
  private readonly known = new Set<number>()
  private readonly heard = new Set<number>()
  private readonly retried = new Set<number>()
  private readonly claimedEpochs = new Map<number, number>()

  electionStarted(): void {
    this.selfVotes.clear()
    this.wonRounds.clear()
    this.absent.clear()
    this.heard.clear()
    this.retried.clear()
  }

  hear(serverId: number): void {
    this.known.add(serverId)
    this.heard.add(serverId)
  }

  /** True once for each epoch that a voter claims to lead. A neighbour without a cluster ID would otherwise depose leader after leader. */
  isNewClaim({ leader, peerEpoch }: Vote): boolean {
    if (this.claimedEpochs.get(leader) === peerEpoch) return false
    this.claimedEpochs.set(leader, peerEpoch)
    return true
  }

  /** Whether the voter has sent anything since the search began. */
  isHeard(serverId: number): boolean {
    return this.heard.has(serverId)
  }

  /**
   * Marks an unreachable voter as absent. Returns false if this server has never heard from the voter, which may still be
   * starting and must be waited for.
   */
  lose(serverId: number): boolean {
    if (!this.known.has(serverId)) return false
    this.absent.add(serverId)
    return true
  }

  /**
   * Whether to resend the proposal to a voter that may have missed it, because its link broke or it still led. Returns true only once for
   * each voter in a search, whatever the reason.
   */
  mayRetry(serverId: number): boolean {
    if (this.retried.has(serverId)) return false
    this.retried.add(serverId)
    return true
  }
}
