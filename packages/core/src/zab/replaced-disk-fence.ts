// Rule commit-before-sync: a leader synchronises a member whose disk was replaced only after committing, without that member, a transaction
// proposed after the member connected. Until then the member is "fenced".
//
// The member's old disk may have accepted the epoch of a rival election winner, which still counts that ACKEPOCH. With the new disk, this
// leader could commit writes that the rival later overwrites. The new transaction prevents that: the rival lacks it, and each of the
// rival's quorums has a server that committed it. That server is ahead of the rival, which refuses it. If that server has already accepted
// the rival's epoch, the transaction never commits.
//
// A quorum of the committed configuration is enough. A pending reconfiguration neither waives the rule nor delays the new disk.
//
// If nothing commits, it is enough that every other voter answers a later heartbeat or LEADERINFO. The rival has then given up, and its
// epoch was no later than this leader's. `EpochAckDiskTracker.isCovered` has ruled out that this leader lacks commits of such an epoch.

import { EPOCH_ALREADY_ACKED } from '@tskeeper/protocol/server'
import { AckEpochZxidSentinel } from '../election/disk-status.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import type { AckEpochHistory } from './history-comparison.ts'

/**
 * How long an elected leader delays its new epoch for a voter with an empty disk to connect, so that the others' first ACKEPOCHs count in
 * `repliedSince`. It covers the wait at the end of an election, and is well below the followers' timeout for a silent new leader.
 */
export const EMPTY_DISK_WAIT_MS = 300

/** A moment in the leader's epoch: a confirmation round, and the last proposal. */
export interface BroadcastCheckpoint {
  readonly round: number
  readonly zxid: number
}

export class ReplacedDiskFence {
  /** For each follower that must wait, the checkpoint at which its ACKEPOCH arrived. */
  readonly waiting: Map<number, BroadcastCheckpoint> = new Map()
  /** Servers with empty disks that have passed the fence. They are not fenced again if their synchronisation is interrupted. */
  private readonly empty = new Set<number>()
  /** Servers whose ACKEPOCH proved a replaced or incomplete disk. A repeated ACKEPOCH with zxid 0 is no proof: the disk may be intact. */
  private readonly lost = new Set<number>()
  /** For each server, the `leaderInfoSentAt` of its last accepted ACKEPOCH. Entries remain after the server disconnects. */
  private readonly replies = new Map<number, number>()
  /** Like `replies`, but without the ACKEPOCHs of servers that were themselves waiting at the fence. */
  private readonly unfencedReplies = new Map<number, number>()

  /** Forgets a server's disk state. Call when it connects without having accepted this epoch, because its disk may have changed. */
  forget(sid: number): void {
    this.empty.delete(sid)
    this.lost.delete(sid)
  }

  /** Call with each ACKEPOCH. `now` is null for an observer, and in an ensemble without transactions, which is still being set up. */
  promised(sid: number, currentEpoch: number, history: AckEpochHistory, now: BroadcastCheckpoint | null): void {
    const { zxid, claim, relation } = history
    // A disk that reports lost transactions (`claim`) does not count as empty, because it still has its accepted epoch.
    const isEmpty = currentEpoch <= 0 && (zxid === 0 || zxid === AckEpochZxidSentinel.uncounted) && claim === undefined
    const hasPassed = currentEpoch === EPOCH_ALREADY_ACKED && this.empty.has(sid)
    const isForeign = history.isFromElsewhere || relation === 'other'
    const isReplaced = (isEmpty && !hasPassed) || isForeign
    if (currentEpoch === 0 || isForeign || claim !== undefined) this.lost.add(sid)
    if (isReplaced && !history.isNewDiskApproved && now !== null) this.waiting.set(sid, now)
    else this.waiting.delete(sid)
  }

  /** Records an accepted ACKEPOCH, first or repeated. Call after `promised`. `leaderInfoSentAt` is a logical time: see `LearnerState`. */
  ackEpochReceived(sid: number, leaderInfoSentAt: number): void {
    this.replies.set(sid, leaderInfoSentAt)
    if (!this.waiting.has(sid)) this.unfencedReplies.set(sid, leaderInfoSentAt)
  }

  /**
   * The servers that answered a LEADERINFO sent after `diskSid` connected with its replaced disk. Only this proof can lift the fence before
   * the leader serves. Rule answers-are-fresh: an answer to an earlier LEADERINFO does not count, even if it arrives late, because its
   * sender may since have won an election with the old disk's support.
   *
   * Rule fenced-disk-cannot-vouch: another fenced server may itself be the rival winner, and have forgotten an epoch that a follower
   * adopted. Its answer counts only if losing both disks would leave no quorum, as with three voters: then one disk is intact, or no
   * guarantee applies.
   */
  repliedSince(diskSid: number, greetedAt: number, verifiers: readonly QuorumVerifier[]): number[] {
    return [...this.replies.keys()].filter((sid) => {
      const replies = verifiers.every(isBlockedBy(new Set([diskSid, sid]))) ? this.replies : this.unfencedReplies
      return (replies.get(sid) ?? -1) >= greetedAt
    })
  }

  /**
   * The fenced servers and `others` with proven disk loss. Only these count for `isReplacedDiskFenceWaived` (rule waiver-needs-evidence).
   */
  lostDisks(others: Iterable<number> = []): number[] {
    return [...this.waiting.keys(), ...others].filter((sid) => this.lost.has(sid))
  }

  /** Lifts the fence for a learner whose synchronisation begins. */
  passed(sid: number, lastZxid: number): void {
    this.waiting.delete(sid)
    if (lastZxid <= 0) this.empty.add(sid)
  }
}

/**
 * Whether the fence is skipped, because the leader cannot commit without the fenced servers. There are two cases:
 *
 * - The voters that have kept their disks do not form a quorum, as with two voters, or when one server grows into three.
 * - The `synced` voters do not form a quorum, but overlap every quorum, as two of four do. With an even number of voters, any two
 *   majorities share two voters, so it is harmless if one forgets its accepted epoch.
 */
export function isReplacedDiskFenceWaived(
  verifiers: readonly QuorumVerifier[],
  doubtful: ReadonlySet<number>,
  synced: ReadonlySet<number>,
): boolean {
  if (verifiers.some(isBlockedBy(doubtful))) return true
  return verifiers.every(isBlockedBy(synced)) && !verifiers.every((verifier) => verifier.containsQuorum(synced))
}

function isBlockedBy(sids: ReadonlySet<number>): (verifier: QuorumVerifier) => boolean {
  return (verifier) => !verifier.containsQuorum(new Set([...verifier.voters].filter((sid) => !sids.has(sid))))
}
