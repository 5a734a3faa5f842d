import { isNewDiskVote } from './disk-voting-policy.ts'
import type { Vote } from './vote.ts'

interface Claim {
  readonly vote: Vote
  readonly sinceMs: number
}

/**
 * Tracks voters that joined with a disk from another installation while this server was serving. Their votes have a later epoch
 * than the serving quorum has. No quorum can have accepted that epoch, so such a voter must not win the next election.
 *
 * A later epoch is legitimate if the leader has lost its quorum and this server has not noticed yet. A voter therefore counts as
 * foreign only if the leader kept leading for `proofMs` after the vote.
 */
export class ForeignDiskVoters {
  private readonly proofMs: number
  private claims = new Map<number, Claim>()
  private readonly proven = new Map<number, Vote>()

  constructor(proofMs: number) {
    this.proofMs = proofMs
  }

  /** Records a LOOKING voter's vote for itself. `epoch` is the epoch in which this server serves, or null. */
  claimed(vote: Vote, epoch: number | null, nowMs: number): void {
    // Clear the foreign mark if the voter's epoch changed, which implies another disk. It may later reach the marked epoch legitimately.
    if (!this.has(vote)) this.proven.delete(vote.leader)
    if (epoch === null) return
    if (vote.peerEpoch <= epoch || isNewDiskVote(vote)) this.claims.delete(vote.leader)
    else if (this.claims.get(vote.leader)?.vote.peerEpoch !== vote.peerEpoch)
      this.claims.set(vote.leader, { vote, sinceMs: nowMs })
  }

  /** Marks voters as foreign if this server kept serving for `proofMs` after their vote. Time before `stalledUntilMs` does not count. */
  servingEnded(nowMs: number, stalledUntilMs: number): void {
    for (const [id, { vote, sinceMs }] of this.claims)
      if (nowMs - Math.max(sinceMs, stalledUntilMs) >= this.proofMs) this.proven.set(id, vote)
    this.claims = new Map()
  }

  /** The ensemble has reached this epoch. Disks with this or an earlier epoch may belong to the ensemble again. */
  epochReached(epoch: number): void {
    for (const [id, vote] of this.proven) if (vote.peerEpoch <= epoch) this.proven.delete(id)
  }

  has({ leader, peerEpoch }: Vote): boolean {
    return this.proven.get(leader)?.peerEpoch === peerEpoch
  }
}
