// The packets between a learner (follower or observer) and its leader or observer master. They have no length prefix. A SNAP
// packet is followed by the bytes of a snapshot.

import { numberAt } from './basics/int64.ts'
import { type ByteReader, DecodeError } from './byte-reader.ts'
import type { ByteWriter } from './byte-writer.ts'
import { type ClusterIdentity, readClusterIdentity, writeClusterIdentity } from './cluster-identity.ts'
import type { LearnerInfo } from './generated/quorum-records.ts'
import type { TransactionMark } from './learner-log-info.ts'

/** The packet types. L is the leader or an observer master, F a follower, O an observer. */
export const QuorumPacketType = {
  /** F, O to L: a client's write. */
  request: 1,
  /** L to F: a transaction to log and acknowledge. */
  proposal: 2,
  /** F, O to L: logged and synced. */
  ack: 3,
  /** L to F: a proposal to apply. */
  commit: 4,
  /** Both ways; the answer carries the sessions that were in use. */
  ping: 5,
  /** Both ways: asks or answers whether a session that moved from another server is still valid. */
  revalidate: 6,
  /** L to F, O: everything that was committed when a client's sync arrived has been sent. */
  sync: 7,
  /** L to O: a transaction to apply. */
  inform: 8,
  /** L to F: commit, and the configuration in it is in force from now on. */
  commitAndActivate: 9,
  /** L to F, O: the end of the synchronisation. */
  newLeader: 10,
  /** F to L: its first packet. */
  followerInfo: 11,
  /** L to F, O: serve clients. */
  upToDate: 12,
  /** L to F, O: the missing transactions follow as proposals and commits. */
  diff: 13,
  /** L to F, O: cut the log after this zxid. */
  trunc: 14,
  /** L to F, O: the bytes of a whole snapshot follow. */
  snap: 15,
  /** O to L: its first packet. */
  observerInfo: 16,
  /** L to F, O: the new epoch. */
  leaderInfo: 17,
  /** F, O to L: the answer to `leaderInfo`. */
  ackEpoch: 18,
  /** L to O: inform, and the configuration in it is in force from now on. */
  informAndActivate: 19,
} as const

/** A valid packet type. */
export type QuorumPacketType = (typeof QuorumPacketType)[keyof typeof QuorumPacketType]

/** The name of a valid packet type. */
export type QuorumPacketName = keyof typeof QuorumPacketType

/** The size of a packet without data and identities: type, zxid, data length and identity count. */
export const QUORUM_PACKET_SIZE_MIN = 20
/** Bytes before the data: type, zxid and length. */
export const QUORUM_PACKET_HEADER_SIZE = 16
/** The protocol between learner and leader, in LearnerInfo and in LEADERINFO's data. */
export const LEARNER_PROTOCOL_VERSION = 0x10000
/** The data of ACKEPOCH if the learner has acknowledged this epoch before, so that the acknowledgement is not counted again. */
export const EPOCH_ALREADY_ACKED = -1
/** The length-prefixed string that follows the snapshot of a SNAP. */
export const SNAPSHOT_SIGNATURE = 'BenWasHere'

/** First eight bytes of a `QuorumAuthPacket`. */
export const QUORUM_AUTH_MAGIC = 0x5f2435013501edccn

/** The status of the authentication between two servers. */
export const QuorumAuthStatus = {
  inProgress: 0,
  success: 1,
  error: -1,
} as const

const names = new Map<number, QuorumPacketName>()
for (const [name, type] of Object.entries(QuorumPacketType)) names.set(type, name as QuorumPacketName)

/** The type's name, or `unknown <number>`. */
export function quorumPacketName(type: number): string {
  return names.get(type) ?? `unknown ${type}`
}

/** Writes a packet without data and identities. */
export function writeBarePacket(out: ByteWriter, type: QuorumPacketType, zxid: number): void {
  out.writeInt(type)
  out.writeNumber(zxid)
  out.writeInt(-1)
  out.writeInt(-1)
}

/** Writes a packet with `bytes[start, end)` as its data and without identities. */
export function writeDataPacket(
  out: ByteWriter,
  type: QuorumPacketType,
  zxid: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): void {
  const packetStart = beginDataPacket(out, type, zxid)
  out.writeBytes(bytes.subarray(start, end))
  endDataPacket(out, packetStart)
}

/** Begins a packet whose data the caller writes; returns where it begins, for `endDataPacket`. */
export function beginDataPacket(out: ByteWriter, type: QuorumPacketType, zxid: number): number {
  const start = out.position
  out.writeInt(type)
  out.writeNumber(zxid)
  out.writeInt(0)
  return start
}

/** Fills in the length of the data of the packet that begins at `start`, and ends it without identities. */
export function endDataPacket(out: ByteWriter, start: number): void {
  endPacketData(out, start)
  out.writeInt(-1)
}

/** Fills in the length of the data of the packet that begins at `start`; the caller writes the identities. */
export function endPacketData(out: ByteWriter, start: number): void {
  out.view.setInt32(start + QUORUM_PACKET_HEADER_SIZE - 4, out.position - start - QUORUM_PACKET_HEADER_SIZE)
}

/**
 * The offsets of one packet's parts. One object is reused for a whole connection: `scan` sets its fields without allocating or
 * copying.
 */
export class QuorumPacketSpan {
  type = 0
  zxid = 0
  /** The packet's first byte. */
  start = 0
  /** First byte of the data. */
  dataStart = 0
  /** -1 for null data, which differs from empty data. */
  dataLength = -1
  /** The offset of the identities, a vector of `AuthId`. */
  authStart = 0
  /** One past the packet's last byte. */
  end = 0

  /**
   * Scans `view[start, end)` for a complete packet. If there is one, sets the fields and returns 0. Otherwise returns the minimum
   * number of bytes needed from `start`. Throws a `DecodeError` for invalid lengths. `lengthMax` limits the data and each
   * identity.
   */
  scan(view: DataView, start: number, end: number, lengthMax: number): number {
    if (end - start < QUORUM_PACKET_SIZE_MIN) return QUORUM_PACKET_SIZE_MIN
    const dataLength = view.getInt32(start + 12)
    if (dataLength < -1 || dataLength > lengthMax) {
      throw new DecodeError(`${quorumPacketName(view.getInt32(start))} with ${dataLength} bytes of data`, start + 12)
    }
    const authStart = start + QUORUM_PACKET_HEADER_SIZE + Math.max(dataLength, 0)
    if (end - authStart < 4) return authStart + 4 - start
    const packetEnd = view.getInt32(authStart) <= 0 ? authStart + 4 : identitiesEnd(view, authStart, end, lengthMax)
    if (packetEnd > end) return packetEnd - start
    this.type = view.getInt32(start)
    this.zxid = numberAt(view, start + 4)
    this.start = start
    this.dataStart = start + QUORUM_PACKET_HEADER_SIZE
    this.dataLength = dataLength
    this.authStart = authStart
    this.end = packetEnd
    return 0
  }
}

/** A sanity limit for the untrusted identity count. */
const IDENTITY_COUNT_MAX = 65536

/** Returns the offset just past the identities. If they are incomplete, returns a lower bound that is greater than `end`. */
function identitiesEnd(view: DataView, authStart: number, end: number, lengthMax: number): number {
  const count = view.getInt32(authStart)
  if (count > IDENTITY_COUNT_MAX) throw new DecodeError(`a packet with ${count} identities`, authStart)
  let at = authStart + 4
  for (let stringsLeft = count * 2; stringsLeft > 0; stringsLeft--) {
    if (end - at < 4) return at + stringsLeft * 4
    const length = view.getInt32(at)
    if (length < -1 || length > lengthMax) throw new DecodeError(`an identity with a text of ${length} bytes`, at)
    at += 4 + Math.max(length, 0)
  }
  return at
}

// tskeeper servers append an extension to the data of FOLLOWERINFO, OBSERVERINFO and LEADERINFO:
//
//     | mark, int | length of what follows, int | readableBytes, long | from a leader: zxid of its last transaction, long |
//     | fingerprint, int | flags, int | from a leader: unloggedEpoch, int | with the flag INHERITS_ACLS: aclInherit, string |
//     | with the flag SENDS_HISTORY: historyId, long |
//
// Apache's servers ignore the extension. The length covers only the fields up to `unloggedEpoch`, and shows which of them are present.
// `aclInherit` and `historyId` are present only if their flags are set.
// A `ClusterIdentity` may follow.

/** The marker that begins the extension: "tskp" in ASCII. */
const EXTENSION_MARK = 0x74736b70
/** The size of the extension's marker and length fields. */
const EXTENSION_PREFIX_SIZE = 8
/** The bits of the flags. */
const HAS_LEASES = 1
const KNOWS_LEADER_TRANSFER = 2
const HAS_CLIENTS = 4
const HAS_KEEPER = 8
const HAS_ADOPTED_EPOCH = 16
const CLOSES_CONNECTIONS = 32
const CARRIES_SILENCE = 64
const INHERITS_ACLS = 128
const SENDS_HISTORY = 256
const HAS_RUN_STANDALONE = 512
const ANSWERS_EARLY = 1024

/** The tskeeper extension of FOLLOWERINFO, OBSERVERINFO and LEADERINFO. */
export interface Extension {
  /** The longest packet data that the sender accepts. */
  readonly readableBytes: number
  /** The leader's last transaction. Null if it has none, and from learners, which send theirs in ACKEPOCH. */
  readonly lastTransaction: TransactionMark | null
  /**
   * The sender uses session leases: it answers its clients only while their sessions cannot have expired elsewhere. A leader with this flag
   * also confirms syncs and leases with a quorum; an observer master passes on its leader's flag. Apache's servers have no leases.
   */
  readonly hasLeases: boolean
  /** The server understands the packets with which a leader hands over to a successor. */
  readonly knowsHandover?: boolean
  /** The learner still has client connections, which a SNAP sync would close. Its tree holds only committed transactions. */
  readonly hasClients?: boolean
  /** The learner has not only accepted the epoch in its packet, but has adopted that epoch's history. */
  readonly hasAdoptedEpoch?: boolean
  /** The learner has keepConnections=false. If it led, all members would close their connections. */
  readonly closesConnections?: boolean
  /** The learner reports its sessions' idle times to new leaders, and obeys the rules on which other members' reports depend. */
  readonly carriesSilence?: boolean
  /** The learner answers a PING with a negative zxid even before it serves. */
  readonly answersEarly?: boolean
  /** The leader prepares the writes of `KeeperOp`. An observer master passes on its leader's flag. */
  readonly hasKeeper?: boolean
  /**
   * The latest epoch whose leader may not have logged session resumptions (client reconnects). Absent if the sender is a learner, or a
   * leader that does not log resumptions.
   */
  readonly unloggedEpoch?: number | undefined
  /** The leader's `acl.inherit`; absent or empty if it has none. An observer master passes on its leader's. */
  readonly aclInherit?: string
  /** The leader's cluster ID, or 0 if it has none. Observers get 0 until the leader serves. Sent only by leaders. */
  readonly historyId?: number
  /** A standalone server has used the leader's disk, which may have the only copy of its writes. Sent until the leader serves. */
  readonly hasRunStandalone?: boolean
  readonly identity?: ClusterIdentity
}

export function writeExtension(out: ByteWriter, extension: Extension): void {
  const { readableBytes, lastTransaction, hasLeases, knowsHandover, hasClients, hasKeeper, hasAdoptedEpoch, unloggedEpoch } =
    extension
  out.writeInt(EXTENSION_MARK)
  out.writeInt((lastTransaction === null ? 12 : 24) + (unloggedEpoch === undefined ? 0 : 4))
  out.writeNumber(readableBytes)
  if (lastTransaction !== null) {
    out.writeNumber(lastTransaction.zxid)
    out.writeInt(lastTransaction.fingerprint)
  }
  out.writeInt(
    (hasLeases ? HAS_LEASES : 0) |
      (knowsHandover ? KNOWS_LEADER_TRANSFER : 0) |
      (hasClients ? HAS_CLIENTS : 0) |
      (hasKeeper ? HAS_KEEPER : 0) |
      (hasAdoptedEpoch ? HAS_ADOPTED_EPOCH : 0) |
      (extension.closesConnections ? CLOSES_CONNECTIONS : 0) |
      (extension.carriesSilence ? CARRIES_SILENCE : 0) |
      (extension.answersEarly ? ANSWERS_EARLY : 0) |
      (extension.hasRunStandalone ? HAS_RUN_STANDALONE : 0) |
      (extension.aclInherit ? INHERITS_ACLS : 0) |
      (extension.historyId === undefined ? 0 : SENDS_HISTORY),
  )
  if (unloggedEpoch !== undefined) out.writeInt(unloggedEpoch)
  if (extension.aclInherit) out.writeString(extension.aclInherit)
  if (extension.historyId !== undefined) out.writeNumber(extension.historyId)
  if (extension.identity !== undefined) writeClusterIdentity(out, extension.identity)
}

/** Returns null if the other server sent no extension. */
export function readExtension(input: ByteReader): Extension | null {
  if (input.remaining() < EXTENSION_PREFIX_SIZE || input.readInt() !== EXTENSION_MARK) return null
  const length = input.readInt()
  if (length < 8) return null
  const readableBytes = input.readNumber()
  const isLastTold = length >= 20 && input.remaining() >= 12
  const lastTransaction = isLastTold ? { zxid: input.readNumber(), fingerprint: input.readInt() } : null
  const flagsEnd = isLastTold ? 24 : 12
  const flags = length >= flagsEnd && input.remaining() >= 4 ? input.readInt() : 0
  const extension: Extension = {
    readableBytes,
    lastTransaction,
    hasLeases: (flags & HAS_LEASES) !== 0,
    ...((flags & KNOWS_LEADER_TRANSFER) !== 0 && { knowsHandover: true }),
    ...((flags & HAS_CLIENTS) !== 0 && { hasClients: true }),
    ...((flags & HAS_KEEPER) !== 0 && { hasKeeper: true }),
    ...((flags & HAS_ADOPTED_EPOCH) !== 0 && { hasAdoptedEpoch: true }),
    ...((flags & CLOSES_CONNECTIONS) !== 0 && { closesConnections: true }),
    ...((flags & CARRIES_SILENCE) !== 0 && { carriesSilence: true }),
    ...((flags & ANSWERS_EARLY) !== 0 && { answersEarly: true }),
    ...((flags & HAS_RUN_STANDALONE) !== 0 && { hasRunStandalone: true }),
    ...(length >= flagsEnd + 4 && input.remaining() >= 4 && { unloggedEpoch: input.readInt() }),
    ...((flags & INHERITS_ACLS) !== 0 && input.remaining() >= 4 && { aclInherit: input.readString() ?? '' }),
    ...((flags & SENDS_HISTORY) !== 0 && input.remaining() >= 8 && { historyId: input.readNumber() }),
  }
  const identity = readClusterIdentity(input)
  return identity === null ? extension : { ...extension, identity }
}

/** The data of a learner's first packet. */
export interface LearnerIntroduction extends Omit<LearnerInfo, 'serverId'>, ExtensionFlags {
  readonly serverId: number | null
  /** The longest packet data and log entry that the learner accepts. Null if it does not say. */
  readonly readableBytes: number | null
}

type ExtensionFlags = Omit<Extension, 'readableBytes' | 'lastTransaction' | 'unloggedEpoch'>

/**
 * Reads the data of FOLLOWERINFO or OBSERVERINFO. Apache's servers send fewer fields: a missing `serverId` is null, and the others
 * get defaults. Throws a `DecodeError` if the id is truncated.
 */
export function readLearnerInfoData(input: ByteReader): LearnerIntroduction {
  const serverId = input.remaining() === 0 ? null : input.readNumber()
  const protocolVersion = input.remaining() >= 4 ? input.readInt() : 1
  const configVersion = input.remaining() >= 8 ? input.readNumber() : 0
  const { lastTransaction: _, ...told } = readExtension(input) ?? { readableBytes: null, lastTransaction: null, hasLeases: false }
  return { serverId, protocolVersion, configVersion, ...told }
}
