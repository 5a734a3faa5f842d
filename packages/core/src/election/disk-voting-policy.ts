import { epochStart } from '@tskeeper/protocol/basics'
import { type DiskClaim, PeerState } from '@tskeeper/protocol/server'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import { coversLostTransactions } from './data-loss-check.ts'
import { knowsOfLostData, mayHaveForgottenAcks, positionBeforeDataLoss, VoteZxidSentinel } from './disk-status.ts'
import type { ElectionParticipation } from './election-effects.ts'
import { type CastVote, isBetterVote, type Vote } from './vote.ts'

/** Whether the vote has neither a transaction nor an epoch, as on a server with a new disk. */
export function isNewDiskVote({ zxid, peerEpoch }: Vote): boolean {
  return zxid <= 0 && peerEpoch <= 0
}

/**
 * Whether `best` rules out `vote`. A leader whose epoch has no transaction votes with the epoch's first zxid, but after a restart
 * with its last transaction. So every server that has adopted that epoch is as good as such a leader.
 */
function isAhead(best: Vote, vote: Vote): boolean {
  return best.zxid === epochStart(best.peerEpoch) ? best.peerEpoch > vote.peerEpoch : isBetterVote(best, vote, () => 1)
}

/**
 * Decides which candidates and leaders a server's disk lets it support, in one search for a leader.
 *
 * A server with a new disk votes as usual if the whole ensemble is new. Otherwise it may have lost
 * acknowledged writes with its old disk. Together with a server that missed those writes, it could form a quorum that lacks them.
 * So it supports only the best candidate that it has heard of. It also waits until it has heard from all voters, or from a server
 * with data in every possible quorum.
 *
 * An incomplete disk votes in the same way, but knows what it has lost. A candidate that has all of that needs no other voter, and
 * for one that lacks it, even all voters are not enough.
 */
export class DiskVotingPolicy {
  /**
   * The disk is a copy, so this server may have accepted a later epoch with its previous disk (rule copied-disk-is-new). It must not
   * complete the quorum of a leader that began without it: that leader collects no more ACKEPOCHs, and may have been replaced.
   */
  private readonly isCopy: boolean
  private isNew: boolean
  private readonly serverId: number
  private readonly claim: DiskClaim | null
  private readonly hasOracle: boolean
  private isEnsembleOld: boolean
  private readonly heardIds = new Set<number>()
  private readonly withHistory = new Set<number>()
  private best: Vote | null = null
  /** The last candidate dropped by `forgetsBest`. Its followers' votes are ignored, because they still report the history it lost. */
  private forgottenId: number | null = null

  /** `selfVote` is the server's vote for itself, and `last` the outcome of its last election. */
  constructor(
    selfVote: Vote,
    last: Vote,
    { disk, isApproved }: ElectionParticipation,
    options: { serverId: number; hasOracle: boolean },
  ) {
    this.serverId = options.serverId
    this.hasOracle = options.hasOracle
    this.claim = positionBeforeDataLoss(disk)
    this.isCopy = mayHaveForgottenAcks(disk) && !isApproved
    this.isNew = isNewDiskVote(selfVote) && [0, VoteZxidSentinel.incomplete].includes(selfVote.zxid) && !isApproved
    // The last leader may have the only copy of the data. Servers with new disks must not start an empty history while that
    // leader is silent or excluded.
    this.isEnsembleOld = knowsOfLostData(disk) || !isNewDiskVote(last)
  }

  /** The new disk counts from now on: an operator has approved it, or a leader has synchronised it. */
  trust(): void {
    this.isNew = false
  }

  get mayLackAcceptedEpoch(): boolean {
    return this.isCopy
  }

  /**
   * Rule new-disk-follows-quorum. Like `mayLackAcceptedEpoch`, for a new disk and a leader with a history. To have heard from all voters is
   * not enough: a winner's votes do not show the epoch for which it has collected ACKEPOCHs.
   */
  mayHaveAcceptedEpochAfter(leader: Vote, isListedByLeader: () => boolean): boolean {
    // A leader that does not list this server yet gets no quorum from it.
    return this.isNew && !isNewDiskVote(leader) && isListedByLeader()
  }

  /** Whether the vote makes this server withdraw its proposal. A new round must then make all voters vote again. */
  withdraws(proposal: Vote, from: number, vote: CastVote): boolean {
    // The proposed server has led since it sent its vote. A new link repeats the last vote, however old it is.
    const hasLed = vote.state === PeerState.leading && vote.leader === from && vote.peerEpoch > proposal.peerEpoch
    return this.forgetsBest(from, vote) || (this.mayLackAcceptedEpoch && from === proposal.leader && hasLed)
  }

  /** Returns true if the vote may let this server support a candidate that it had to refuse before. */
  heard(from: number, vote: CastVote, verifier: QuorumVerifier): boolean {
    const isRelevant =
      this.isNew && from !== this.serverId && verifier.voters.has(from) && vote.zxid !== VoteZxidSentinel.abstains
    if (isRelevant) this.record(from, vote, verifier)
    return isRelevant
  }

  /** Records a peer's vote. The history of a candidate with weight 0 is ignored, because that candidate belongs to no quorum. */
  private record(from: number, vote: CastVote, verifier: QuorumVerifier): void {
    if (vote.state === PeerState.following && vote.leader === this.forgottenId) return
    this.heardIds.add(from)
    if (vote.zxid === VoteZxidSentinel.incomplete) this.isEnsembleOld = true
    if (isNewDiskVote(vote) || verifier.weightOf(vote.leader) === 0) return
    if (vote.leader === this.serverId) {
      // The vote is from before this server lost its disk.
      this.isEnsembleOld = true
      return
    }
    this.withHistory.add(vote.leader)
    if (this.best === null || isBetterVote(vote, this.best, () => 1)) this.best = vote
  }

  /**
   * Forgets all votes, as a restart would, and returns true if the best candidate now votes for a worse history, as after an operator has
   * emptied its foreign disk. Otherwise this server would wait forever for a history that is gone.
   */
  private forgetsBest(from: number, vote: CastVote): boolean {
    if (!this.isNew || vote.zxid === VoteZxidSentinel.abstains) return false
    if (vote.state !== PeerState.looking || this.best?.leader !== from) return false
    if (!isAhead(this.best, { ...vote, leader: from })) return false
    this.forgottenId = from
    this.isEnsembleOld = true
    this.best = null
    this.heardIds.clear()
    this.withHistory.clear()
    return true
  }

  /** Whether a vote for this candidate counts. */
  maySupport(vote: Vote, verifier: QuorumVerifier): boolean {
    if (!this.isNew) return true
    if (this.best === null && isNewDiskVote(vote)) return !this.isEnsembleOld
    const { best, claim } = this
    // Rule new-disk-supports-best. A former voter cannot win, so its id must not rule out a candidate with the same history.
    if (best !== null && isAhead(verifier.voters.has(best.leader) ? best : { ...best, leader: vote.leader }, vote)) return false
    // Rule claim-is-met: the candidate must have everything that this incomplete disk once had.
    const isMet = claim === null || coversLostTransactions(vote.peerEpoch, vote.zxid, claim)
    // Rule new-disk-waits: a new disk votes only after it has heard from enough voters.
    if (isMet && (claim?.isExact === true || this.missing(verifier).length === 0)) return true
    // Refuse the candidate: with an oracle this server may have led alone, so the other voter may lack its writes.
    if (claim !== null && this.hasOracle) return false
    const others = [...verifier.voters].filter((id) => !this.withHistory.has(id))
    return !verifier.containsQuorum(new Set(others))
  }

  /** Voters from which this server has heard nothing since the search began. */
  private missing(verifier: QuorumVerifier): number[] {
    return [...verifier.voters].filter((id) => id !== this.serverId && !this.heardIds.has(id))
  }

  /** The voters that this server waits for, since it knows that the ensemble has a history. Null if it does not wait. */
  awaited(verifier: QuorumVerifier, proposal: Vote | null): readonly number[] | null {
    if (!this.isNew) return null
    if (this.best === null) return this.isEnsembleOld ? this.missing(verifier) : null
    if (!this.maySupport(this.best, verifier)) return this.missing(verifier)
    // Report the best candidate as awaited: it may have failed since its vote, but still rules out all others.
    return proposal !== null && isNewDiskVote(proposal) ? [this.best.leader] : null
  }
}
