// The packets that a leader sends to learners, or a follower to its observers, except proposals and commits.

import { type FingerprintLookupResult, formatMembership, type QuorumVerifier, type SessionRevalidation } from '@tskeeper/core'
import {
  type ByteWriter,
  beginDataPacket,
  type Extension,
  endDataPacket,
  LEARNER_PROTOCOL_VERSION,
  type QuorumPacketSpan,
  QuorumPacketType,
  utf8Bytes,
  writeBarePacket,
  writeDataPacket,
  writeExtension,
} from '@tskeeper/protocol/server'
import type { QuorumLink } from './quorum-link.ts'

/** Writes LEADERINFO: the first zxid of the new epoch, and tskeeper's protocol extension. */
export function writeLeaderInfo(out: ByteWriter, zxid: number, extension: Extension): void {
  const start = beginDataPacket(out, QuorumPacketType.leaderInfo, zxid)
  out.writeInt(LEARNER_PROTOCOL_VERSION)
  writeExtension(out, extension)
  endDataPacket(out, start)
}

/** The learner must truncate its log after `zxid`. Apache's learners read only the zxid. */
export function writeTruncPacket(out: ByteWriter, zxid: number, local: FingerprintLookupResult): void {
  if (typeof local !== 'number') {
    writeBarePacket(out, QuorumPacketType.trunc, zxid)
    return
  }
  const start = beginDataPacket(out, QuorumPacketType.trunc, zxid)
  out.writeInt(local)
  endDataPacket(out, start)
}

/** Writes NEWLEADER, which ends the synchronisation and carries the leader's configuration. */
export function writeNewLeader(out: ByteWriter, zxid: number, config: QuorumVerifier): void {
  const text = utf8Bytes(formatMembership(config.membership))
  writeDataPacket(out, QuorumPacketType.newLeader, zxid, text, 0, text.length)
}

/** Writes UPTODATE, which allows the learner to serve. `clusterId` is null for learners that are not tskeeper servers. */
export function writeUpToDate(out: ByteWriter, clusterId: number | null): void {
  if (clusterId === null) {
    writeBarePacket(out, QuorumPacketType.upToDate, -1)
    return
  }
  const start = beginDataPacket(out, QuorumPacketType.upToDate, -1)
  out.writeNumber(clusterId)
  endDataPacket(out, start)
}

export function writePing(out: ByteWriter, zxid: number): void {
  writeBarePacket(out, QuorumPacketType.ping, zxid)
}

/**
 * Writes a fast heartbeat: a PING with data, for tskeeper learners only. The first byte says whether followers may replace this leader
 * before `syncLimit` expires; leaders without leases always send false. A second byte is present only if the leader has not heard from
 * the learner lately, and asks for an answer.
 */
export function writeFastHeartbeat(
  out: ByteWriter,
  round: number,
  isFailoverAllowed: boolean,
  isLearnerUnheard: boolean,
  isPartitioned = false,
): void {
  const start = beginDataPacket(out, QuorumPacketType.ping, round)
  out.writeBoolean(isFailoverAllowed)
  if (isLearnerUnheard || isPartitioned) out.writeBoolean(isLearnerUnheard)
  if (isPartitioned) out.writeBoolean(true)
  endDataPacket(out, start)
}

/** Whether the packet is a PING with data, which Apache's leaders never send. */
export function isFastHeartbeat({ type, dataLength }: QuorumPacketSpan): boolean {
  return type === QuorumPacketType.ping && dataLength > 0
}

/** True if a fast heartbeat says that the leader has not heard from this learner lately. */
export function reportsLearnerSilent({ dataStart, dataLength }: QuorumPacketSpan, bytes: Uint8Array): boolean {
  return dataLength > 1 && bytes[dataStart + 1] !== 0
}

/** True if a fast heartbeat says that the leader is partitioned from a quorum. */
export function reportsPartition({ dataStart, dataLength }: QuorumPacketSpan, bytes: Uint8Array): boolean {
  return dataLength > 2 && bytes[dataStart + 2] !== 0
}

/** Writes the answer to the learner's oldest sync. */
export function writeSyncReply(out: ByteWriter): void {
  writeBarePacket(out, QuorumPacketType.sync, 0)
}

export const FAILED_REVALIDATION: SessionRevalidation = { isValid: false, resumptionZxid: 0 }

/** Answers a REVALIDATE packet, echoing its zxid. Apache's learners ignore the fields that they do not know. */
export function sendRevalidationReply(
  link: QuorumLink,
  zxid: number,
  sessionId: bigint,
  revalidation: SessionRevalidation,
): void {
  if (!link.isOpen) return
  const { out } = link
  const start = beginDataPacket(out, QuorumPacketType.revalidate, zxid)
  out.writeLong(sessionId)
  out.writeBoolean(revalidation.isValid)
  const { resumptionZxid, waitingIds = [] } = revalidation
  if (resumptionZxid > 0 || waitingIds.length > 0) out.writeNumber(resumptionZxid)
  for (const id of waitingIds) out.writeLong(id)
  endDataPacket(out, start)
  link.flushLater()
}

/**
 * Writes the committed transaction `bytes[start, end)` for an observer. `designatedLeader` is null unless it is a
 * reconfiguration.
 */
export function writeInform(
  out: ByteWriter,
  zxid: number,
  designatedLeader: number | null,
  bytes: Uint8Array,
  start: number,
  end: number,
): void {
  const type = designatedLeader === null ? QuorumPacketType.inform : QuorumPacketType.informAndActivate
  const packetStart = beginDataPacket(out, type, zxid)
  if (designatedLeader !== null) out.writeNumber(designatedLeader)
  out.writeBytes(bytes.subarray(start, end))
  endDataPacket(out, packetStart)
}

/** The commit of a reconfiguration. */
export function writeCommitAndActivate(out: ByteWriter, zxid: number, designatedLeader: number): void {
  const start = beginDataPacket(out, QuorumPacketType.commitAndActivate, zxid)
  out.writeNumber(designatedLeader)
  endDataPacket(out, start)
}
