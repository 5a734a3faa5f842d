// A tskeeper extension of ACKEPOCH, in which a learner describes its transaction history to the leader. Apache's leaders read
// only the epoch and ignore the rest: a marker, flags, and a few transaction fingerprints for comparing histories.

import type { ByteReader } from './byte-reader.ts'
import type { ByteWriter } from './byte-writer.ts'

/** A transaction's fingerprint. Two servers with the same history have the same fingerprint at the same zxid. */
export interface TransactionMark {
  readonly zxid: number
  readonly fingerprint: number
}

/** The learner's transaction at the leader's last zxid: the same as the leader's, a different one, or unknown. */
export type Agreement = 'same' | 'other' | 'unknown'

/** The root ACL with which a cluster began: the open default, or the restricted one of `tskeeper init`. */
export type FirstRoot = 'open' | 'closed'

/** The position that a disk had reached before it lost transactions. */
export interface DiskClaim {
  readonly epoch: number
  readonly zxid: number
  /** False if the server may have acknowledged later transactions. */
  readonly isExact: boolean
}

export interface HistoryFacts {
  /** The disk's last position, if it lost transactions but kept its accepted epoch. */
  readonly claim?: DiskClaim | undefined
  /** The cluster's initial root ACL. Undefined if a transaction has set the root's ACL. */
  readonly firstRoot?: FirstRoot | undefined
  readonly agreement: Agreement
  /** The cluster ID; 0 if there is none, as with Apache's leaders. */
  readonly historyId: number
  /** The disk is new, and an operator has approved the member for quorums anyway. */
  readonly isNewDiskApproved: boolean
  /** The disk came from another member or a standalone server, so it may lack transactions that this member acknowledged. */
  readonly isFromElsewhere: boolean
  /** Fingerprints of logged transactions, newest first, starting with the last one if the member still has it. Empty if unknown. */
  readonly marks: readonly TransactionMark[]
}

/** The marker that identifies this extension: "TSK1". */
const LOG_INFO_MARK = 0x54534b31
const FLAG_APPROVED = 1
const FLAG_SAME = 2
const FLAG_OTHER = 4
const FLAG_ELSEWHERE = 8
const ROOT_FLAGS = { open: 16, closed: 32 }
const FLAG_CLAIM = 64
const CLAIM_BYTES = 13
const MARK_BYTES = 12
const LOG_INFO_SIZE_MIN = 20

/** The most fingerprints accepted. A few are enough to tell two histories apart. */
export const TRANSACTION_MARKS_MAX = 64

export function writeHistoryFacts(out: ByteWriter, info: HistoryFacts): void {
  const { agreement, historyId, isNewDiskApproved, isFromElsewhere, marks, claim } = info
  const agreementFlag = agreement === 'same' ? FLAG_SAME : agreement === 'other' ? FLAG_OTHER : 0
  const rootFlag = info.firstRoot === undefined ? 0 : ROOT_FLAGS[info.firstRoot]
  const diskFlags = (isFromElsewhere ? FLAG_ELSEWHERE : 0) | (claim === undefined ? 0 : FLAG_CLAIM)
  out.writeInt(LOG_INFO_MARK)
  out.writeInt((isNewDiskApproved ? FLAG_APPROVED : 0) | diskFlags | agreementFlag | rootFlag)
  out.writeNumber(historyId)
  writeTransactionMarks(out, marks)
  if (claim === undefined) return
  out.writeInt(claim.epoch)
  out.writeNumber(claim.zxid)
  out.writeBoolean(claim.isExact)
}

/** Reads the extension from the rest of a packet's data. Returns null if there is none, as from Apache's learners. */
export function readHistoryFacts(input: ByteReader): HistoryFacts | null {
  if (input.remaining() < LOG_INFO_SIZE_MIN || input.readInt() !== LOG_INFO_MARK) return null
  const flags = input.readInt()
  const historyId = input.readNumber()
  const marks = readTransactionMarks(input)
  if (marks === null) return null
  const agreement = (flags & FLAG_OTHER) !== 0 ? 'other' : (flags & FLAG_SAME) !== 0 ? 'same' : 'unknown'
  const isNewDiskApproved = (flags & FLAG_APPROVED) !== 0
  const firstRoot = (['open', 'closed'] as const).find((root) => (flags & ROOT_FLAGS[root]) !== 0)
  const hasClaim = (flags & FLAG_CLAIM) !== 0 && input.remaining() >= CLAIM_BYTES
  const claim = hasClaim ? { epoch: input.readInt(), zxid: input.readNumber(), isExact: input.readBoolean() } : undefined
  return { agreement, firstRoot, historyId, isNewDiskApproved, isFromElsewhere: (flags & FLAG_ELSEWHERE) !== 0, marks, claim }
}

export function writeTransactionMarks(out: ByteWriter, marks: readonly TransactionMark[]): void {
  out.writeInt(marks.length)
  for (const { zxid, fingerprint } of marks) {
    out.writeNumber(zxid)
    out.writeInt(fingerprint)
  }
}

/** Returns null if the count is invalid. */
export function readTransactionMarks(input: ByteReader): TransactionMark[] | null {
  const count = input.readInt()
  if (count < 0 || count > TRANSACTION_MARKS_MAX || input.remaining() < count * MARK_BYTES) return null
  const marks: TransactionMark[] = []
  for (let index = 0; index < count; index++) marks.push({ zxid: input.readNumber(), fingerprint: input.readInt() })
  return marks
}
