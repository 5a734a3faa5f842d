// Rule commit-before-sync: a leader synchronises a replaced disk only after it has committed, without that member, a transaction that it
// proposed after the member connected.
//
// The member's old disk may have accepted the epoch of another winner, which still counts that promise. With the new disk, this leader
// could commit writes that the other winner later overwrites. But that winner lacks the new transaction, and each of its quorums has a
// server that committed it. Such a server is ahead, and is refused. If it has promised already, the transaction never commits.
//
// A quorum of the committed members is proof enough. A pending reconfiguration neither waives the rule nor delays the new disk.
// So is an answer of every other voter to a later heartbeat, which needs no disk: none of them can still be that winner.

import { EPOCH_ALREADY_ACKED } from '@tskeeper/protocol/server'
import { PromisedZxid } from '../election/disk-status.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import type { PromisedLineage } from './lineage-marks.ts'

/** A moment in the leader's epoch: a confirmation round, and the last proposal. */
export interface Checkpoint {
  readonly round: number
  readonly zxid: number
}

export class DiskFence {
  /** For each follower that must wait, the moment of its promise. */
  readonly waiting: Map<number, Checkpoint> = new Map()
  /** Empty disks that need not wait again if their synchronisation breaks off. */
  private readonly empty = new Set<number>()

  /** A server has connected that has not accepted this leader's epoch, so it may have another disk than before. */
  forget(sid: number): void {
    this.empty.delete(sid)
  }

  /** Call with each ACKEPOCH. `now` is null for an observer, and in an ensemble without transactions, which is still being set up. */
  promised(sid: number, currentEpoch: number, lineage: PromisedLineage, now: Checkpoint | null): void {
    const { zxid, claim, relation } = lineage
    // An incomplete disk with a claim has kept its accepted epoch.
    const isEmpty = currentEpoch <= 0 && (zxid === 0 || zxid === PromisedZxid.uncounted) && claim === undefined
    const hasPassed = currentEpoch === EPOCH_ALREADY_ACKED && this.empty.has(sid)
    const isReplaced = (isEmpty && !hasPassed) || lineage.isFromElsewhere || relation === 'other'
    if (isReplaced && !lineage.isNewDiskApproved && now !== null) this.waiting.set(sid, now)
    else this.waiting.delete(sid)
  }

  /** The synchronisation of a learner begins. */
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
 *   so one lost promise is harmless.
 */
export function isFenceWaived(
  verifiers: readonly QuorumVerifier[],
  doubtful: ReadonlySet<number>,
  synced: ReadonlySet<number>,
): boolean {
  const isBlockedBy =
    (sids: ReadonlySet<number>) =>
    (verifier: QuorumVerifier): boolean =>
      !verifier.containsQuorum(new Set([...verifier.voters].filter((sid) => !sids.has(sid))))
  if (verifiers.some(isBlockedBy(doubtful))) return true
  return verifiers.every(isBlockedBy(synced)) && !verifiers.every((verifier) => verifier.containsQuorum(synced))
}
