// Rule commit-before-sync: a leader synchronises a replaced disk only after it has committed, without that member, a transaction that it
// proposed after the member connected.
//
// The member's old disk may have accepted the epoch of another winner, which still counts that ACKEPOCH. With the new disk, this leader
// could commit writes that the other winner later overwrites. But that winner lacks the new transaction, and each of its quorums has a
// server that committed it. Such a server is ahead, and is refused. If it has already accepted that winner's epoch, the transaction
// never commits.
//
// A quorum of the committed members is proof enough. A pending reconfiguration neither waives the rule nor delays the new disk.
//
// If no commit comes, it is enough that every other voter answers a later heartbeat or LEADERINFO. The other winner has then given up, and
// its epoch was no later than this leader's. `EpochAckDiskTracker.isCovered` has ruled out commits in an equal or earlier one that this
// leader lacks.

import { EPOCH_ALREADY_ACKED } from '@tskeeper/protocol/server'
import { AckEpochZxidSentinel } from '../election/disk-status.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import type { AckEpochHistory } from './history-comparison.ts'

/**
 * How long a winner delays its epoch for an empty disk that has voted, so that the first ACKEPOCHs of the others count as answers.
 * It covers the wait at the end of an election, and is well below the time after which followers abandon a silent winner.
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
  /** Empty disks that need not wait again if their synchronisation breaks off. */
  private readonly empty = new Set<number>()
  /** Servers whose ACKEPOCHs have shown a replaced or incomplete disk. A repeated ACKEPOCH at the zxid 0 may come from an intact one. */
  private readonly lost = new Set<number>()
  /** For each server, the `leaderInfoSentAt` of its last accepted answer. An answer outlives its connection. */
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

  /** The leader has accepted an ACKEPOCH, first or repeated. Call after `promised`. See `LearnerState` for the times. */
  ackEpochReceived(sid: number, leaderInfoSentAt: number): void {
    this.replies.set(sid, leaderInfoSentAt)
    if (!this.waiting.has(sid)) this.unfencedReplies.set(sid, leaderInfoSentAt)
  }

  /**
   * The servers that have answered a LEADERINFO which was sent after a replaced disk connected. This is the only proof that needs no
   * serving leader. Rule answers-are-fresh: after an earlier answer, even one that arrives late, a voter may have won with the old disk.
   *
   * Rule fenced-disk-cannot-vouch: a server that waits too may be the other winner, and have forgotten an epoch that a follower has adopted.
   * Its answer counts only if the loss of both disks would leave no quorum, as with three voters: then one is intact, or nothing is guaranteed.
   */
  repliedSince(diskSid: number, greetedAt: number, verifiers: readonly QuorumVerifier[]): number[] {
    return [...this.replies.keys()].filter((sid) => {
      const replies = verifiers.every(isBlockedBy(new Set([diskSid, sid]))) ? this.replies : this.unfencedReplies
      return (replies.get(sid) ?? -1) >= greetedAt
    })
  }

  /**
   * Rule waiver-needs-evidence: returns the servers, among the waiting ones and `others`, whose disks count as lost for `isReplacedDiskFenceWaived`.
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
 * Whether the leader cannot commit without the waiting disks, and may go on with them:
 *
 * - The voters that have kept their disks are no quorum, as with two voters, or when one server grows into three.
 * - The `synced` voters are no quorum, but overlap every quorum, as two of four do. Two majorities of an even number share two voters,
 *   so it is harmless if one forgets its accepted epoch.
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
