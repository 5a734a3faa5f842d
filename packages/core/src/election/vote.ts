// A vote names the server that its sender wants to lead, and the state of that server's log. Servers want a leader that is not behind any
// member of the quorum, because only such a server certainly has every committed transaction.

import { PeerState } from '@tskeeper/protocol/server'

/** A candidate. */
export interface Vote {
  /** Id of the proposed leader, or `NO_VOTE`. */
  readonly leader: number
  /** Last transaction in the proposed leader's log when it proposed itself. */
  readonly zxid: number
  /** The epoch of the last leader whose whole history the candidate has. */
  readonly peerEpoch: number
}

/** The vote of a server after its last election. */
export interface DecidedVote extends Vote {
  /** The election round that decided this vote; -1 before the first election. */
  readonly round: number
}

/** A vote as servers count it: with the round and the state of its sender. */
export interface CastVote extends DecidedVote {
  readonly state: PeerState
  /** The format version of the notification that carried this vote, for `votesAgree`; 0 where it is irrelevant. */
  readonly version: number
}

/**
 * Whether `challenger` is better than `vote`: by epoch, then zxid, then the leader's id. A server without weight is never better: it may
 * vote, but not lead.
 */
export function isBetterVote(challenger: Vote, vote: Vote, weightOf: (id: number) => number): boolean {
  if (weightOf(challenger.leader) === 0) return false
  if (challenger.peerEpoch !== vote.peerEpoch) return challenger.peerEpoch > vote.peerEpoch
  if (challenger.zxid !== vote.zxid) return challenger.zxid > vote.zxid
  return challenger.leader > vote.leader
}

/**
 * Whether two votes count towards the same result. If either voter is LOOKING, leader, zxid, round and epoch must match. Otherwise only the
 * leader and its epoch must match, because zxids and rounds may come from different elections. Old servers send no epoch, so the epoch is
 * ignored if exactly one of the notifications has version 0.
 */
export function votesAgree(a: CastVote, b: CastVote): boolean {
  if (a.leader !== b.leader) return false
  if (a.state === PeerState.looking || b.state === PeerState.looking) {
    return a.zxid === b.zxid && a.round === b.round && a.peerEpoch === b.peerEpoch
  }
  if ((a.version === 0) !== (b.version === 0)) return true
  return a.peerEpoch === b.peerEpoch
}
