// Decides whether two servers have the same history. Zxids alone are not enough, because every installation counts them from the
// start. A transaction's session, cxid, time and type are the same on all members of an ensemble, and differ between
// installations.

import { epochOf, isEpochStart } from '@tskeeper/protocol/basics'
import {
  type ByteReader,
  type DiskClaim,
  type FirstRoot,
  type HistoryFacts,
  readHistoryFacts,
  TXN_HEADER_SIZE,
} from '@tskeeper/protocol/server'
import { AckEpochZxidSentinel } from '../election/disk-status.ts'

/**
 * - `same`: they have a transaction in common, and no transaction contradicts this;
 * - `other`: they have different transactions with the same zxid, or no transaction in common and different cluster IDs;
 * - `unknown`: there is no transaction to compare.
 */
export type HistoryRelation = 'same' | 'other' | 'unknown'

/**
 * A server's own transaction with a zxid: its fingerprint, `absent` if there is none, or `unknown` if the server no longer has that part of
 * the history.
 */
export type FingerprintLookupResult = number | 'absent' | 'unknown'

/**
 * The highest zxid up to `zxid` that a server must have had, given that it had `heldZxids`; 0 if none is known. Zxids within an epoch are
 * consecutive, so having a later one of the same epoch implies having `zxid`.
 */
export function lastHeldZxidUpTo(zxid: number, heldZxids: readonly number[]): number {
  if (!isEpochStart(zxid) && heldZxids.some((held) => held >= zxid && epochOf(held) === epochOf(zxid))) return zxid
  return Math.max(0, ...heldZxids.filter((held) => held < zxid && !isEpochStart(held)))
}

/** Access to this server's own history, for comparing it with another server's. */
export interface LocalHistoryView {
  /** The cluster ID: see `HistoryFacts`. */
  readonly id: number
  /** The transaction with this zxid, see `transactionFingerprint`. */
  transactionAt(zxid: number): FingerprintLookupResult
}

/** What a leader or observer master must know about a learner's history in order to synchronise it. */
export interface LearnerHistory {
  /** The learner's last zxid; -1 if its disk must not count towards the quorum. */
  readonly zxid: number
  readonly relation: HistoryRelation
  /** The learner understands the fingerprint in TRUNC, and checks its own transaction against it before truncating. */
  readonly knowsFingerprints: boolean
  /** The learner's cluster ID. Absent or 0 if it has none. */
  readonly clusterId?: number
  /** See `HistoryFacts`. */
  readonly firstRoot?: FirstRoot | undefined
}

/** A leader, and the epoch of a learner's history when it joins that leader. */
export interface LeaderJoinAttempt {
  readonly leaderId: number
  readonly currentEpoch: number
}

/**
 * Whether the learner has already refused this leader's TRUNC. If so, it requests a snapshot and keeps its files until the snapshot
 * arrives. That request hides whether the learner is ahead, so it is safe only with the leader that sent the TRUNC.
 */
export function hasRefusedTruncation(now: LeaderJoinAttempt, refused: LeaderJoinAttempt | null): boolean {
  return refused?.leaderId === now.leaderId && refused.currentEpoch === now.currentEpoch
}

/** Whether a sync without a snapshot could leave the learner's root ACL different from this server's. `lastZxid` is this server's. */
export function mayDifferInRootAcl(learner: LearnerHistory, localRoot: FirstRoot | undefined, lastZxid: number): boolean {
  if (localRoot === undefined) return false
  if (learner.firstRoot === undefined) return lastZxid === 0
  // Even two restricted trees can differ in the Stat of `/zookeeper/config`, if `tskeeper init` made one and a leader the other.
  return learner.firstRoot !== localRoot || (localRoot === 'closed' && lastZxid === 0)
}

const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** Fingerprint of the transaction whose header begins at `start`. */
export function transactionFingerprint(bytes: Uint8Array, start: number): number {
  let hash = FNV_OFFSET
  for (let at = start; at < start + TXN_HEADER_SIZE; at++) hash = Math.imul(hash ^ (bytes[at] ?? 0), FNV_PRIME)
  return hash | 0
}

/** Compares a peer's marks (zxids with the fingerprints of their transactions) with this server's own history. */
export function compareHistories(
  { agreement, historyId: clusterId, marks }: Pick<HistoryFacts, 'agreement' | 'historyId' | 'marks'>,
  local: LocalHistoryView,
): HistoryRelation {
  // Two histories that share a transaction also share all earlier ones. So one history must contain the other's last transaction.
  // The learner has looked for this server's last transaction (`agreement`); this server looks for the learner's (the first
  // mark).
  if (agreement === 'other') return 'other'
  for (const { zxid, fingerprint } of marks) {
    const transaction = local.transactionAt(zxid)
    // A transaction that only one server has is no contradiction: it may never have been committed.
    if (typeof transaction !== 'number') continue
    // Decide at the first comparable mark, because each older one may cost a log scan.
    return transaction === fingerprint ? 'same' : 'other'
  }
  if (agreement === 'same') return 'same'
  const localId = local.id
  return clusterId !== 0 && localId !== 0 && clusterId !== localId ? 'other' : 'unknown'
}

/** A learner's history, as reported in ACKEPOCH. */
export interface AckEpochHistory extends LearnerHistory {
  /** The disk may lack transactions that its server has acknowledged, so a quorum must not depend on it. */
  readonly isFromElsewhere: boolean
  /** An operator has allowed this disk to count towards a quorum despite `isFromElsewhere`. */
  readonly isNewDiskApproved: boolean
  /** Set for an incomplete disk that has kept its accepted epoch. */
  readonly claim?: DiskClaim | undefined
}

/** Reads a learner's facts about its history, which follow the epoch in ACKEPOCH, and compares them with this server's own history. */
export function readLearnerHistory(reportedZxid: number, data: ByteReader, local: LocalHistoryView): AckEpochHistory {
  const info = readHistoryFacts(data)
  const zxid = reportedZxid === AckEpochZxidSentinel.wantsRoot ? 0 : reportedZxid
  if (info === null) {
    return { zxid, relation: 'unknown', knowsFingerprints: false, isFromElsewhere: false, isNewDiskApproved: false }
  }
  const relation = compareHistories(info, local)
  const hasTransactions = zxid > 0 || zxid === AckEpochZxidSentinel.wantsReplacement
  // The ensemble has a cluster ID, but this disk has neither that id nor any of the ensemble's transactions.
  const hasNothingInCommon = relation === 'unknown' && hasTransactions && info.historyId === 0 && local.id !== 0
  return {
    zxid,
    relation,
    knowsFingerprints: true,
    clusterId: info.historyId,
    firstRoot: info.firstRoot,
    claim: info.claim,
    // Ignore the learner's flag if it requests a snapshot or sends a `claim`. Those describe its disk more exactly.
    isFromElsewhere: (info.isFromElsewhere && zxid === reportedZxid && info.claim === undefined) || hasNothingInCommon,
    isNewDiskApproved: info.isNewDiskApproved,
  }
}
