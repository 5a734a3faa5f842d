// The wire format of election connections: a handshake from the connecting server, then votes in both directions.

import { addressText } from './basics/address.ts'
import { epochOf } from './basics/zxid.ts'
import { type ByteReader, DecodeError } from './byte-reader.ts'
import { ByteWriter } from './byte-writer.ts'
import { type ClusterIdentity, readClusterIdentity, writeClusterIdentity } from './cluster-identity.ts'
import { utf8Length, utf8Read, utf8Write } from './utf8.ts'

/** A server's state, as reported in its votes. */
export const PeerState = {
  looking: 0,
  following: 1,
  leading: 2,
  observing: 3,
} as const

/** A valid peer state. */
export type PeerState = (typeof PeerState)[keyof typeof PeerState]

/** The state in a notification that only introduces its sender. Neither we nor Apache's servers count a vote with an unknown state. */
export const INTRODUCTION_STATE = -1

/** The first field of a handshake that announces one address. Every server understands this form. */
export const ELECTION_PROTOCOL_VERSION = -65536
/** The first field of a handshake that announces several addresses. Sent only if multiple addresses are enabled. */
export const ELECTION_PROTOCOL_VERSION_MULTI_ADDRESS = -65535
/** The id of an observer without a configured id: 2^63 - 1, rounded to a double. */
export const ANONYMOUS_OBSERVER_ID: number = 2 ** 63
/** -2^63: leader, zxid and epoch in the votes of servers that cannot become leader. */
export const NO_VOTE: number = -(2 ** 63)
/** Largest payload of a vote that is accepted, in bytes. */
export const ELECTION_PAYLOAD_MAX = 524288
/** Version of the notifications that carry a configuration. */
export const NOTIFICATION_VERSION = 2

const ADDRESS_LENGTH_MAX = 2048
const HANDSHAKE_SIZE_MIN = 20

/** A server's election address. */
export interface ElectionAddress {
  /** Name or IP literal, without brackets. */
  readonly host: string
  readonly port: number
}

/** The id and election addresses of the connecting server. */
export interface ElectionHandshake {
  readonly serverId: number
  /** The announced election addresses, without wildcard addresses. May be empty. */
  readonly addresses: readonly ElectionAddress[]
  /** The size of the handshake in bytes. */
  readonly size: number
}

/** Writes the handshake. It must be sent in one TCP segment, because some servers read its address with a single call. */
export function writeElectionHandshake(
  out: ByteWriter,
  serverId: number,
  addresses: readonly ElectionAddress[],
  isMultiAddressEnabled: boolean,
): void {
  out.writeNumber(isMultiAddressEnabled ? ELECTION_PROTOCOL_VERSION_MULTI_ADDRESS : ELECTION_PROTOCOL_VERSION)
  out.writeNumber(serverId)
  out.writeString((isMultiAddressEnabled ? addresses : addresses.slice(0, 1)).map(addressText).join('|'))
}

/** Reads a handshake at the reader's position. Returns null if it is incomplete, and throws a `DecodeError` if it is invalid. */
export function readElectionHandshake(input: ByteReader): ElectionHandshake | null {
  const start = input.position
  if (input.remaining() < 8) return null
  const version = input.readNumber()
  // Servers before 3.5 begin with their id and announce nothing.
  if (version >= 0) return { serverId: version, addresses: [], size: 8 }
  if (version !== ELECTION_PROTOCOL_VERSION && version !== ELECTION_PROTOCOL_VERSION_MULTI_ADDRESS) {
    throw new DecodeError(`an election handshake of version ${version}`, start)
  }
  if (input.remaining() < HANDSHAKE_SIZE_MIN - 8) return null
  const serverId = input.readNumber()
  const length = input.readInt()
  if (length <= 0 || length > ADDRESS_LENGTH_MAX) throw new DecodeError(`an election address of ${length} bytes`, start + 16)
  if (input.remaining() < length) return null
  const text = utf8Read(input.bytes, input.position, input.position + length)
  input.position += length
  const texts = version === ELECTION_PROTOCOL_VERSION_MULTI_ADDRESS ? text.split('|') : [text]
  const addresses = texts.map((one) => parseAddress(one, start + HANDSHAKE_SIZE_MIN))
  return { serverId, addresses: addresses.filter(({ host }) => !isWildcard(host)), size: input.position - start }
}

/** A vote and its sender's state. */
export interface ElectionNotification {
  /** A `PeerState`, or an unknown number. */
  readonly state: number
  /** The server that is voted for, or `NO_VOTE`. */
  readonly leader: number
  /** The candidate's last zxid, or -1 from a server that does not trust its own data. */
  readonly zxid: number
  /** The round of the election. */
  readonly electionEpoch: number
  /** The current epoch of the server that is voted for. */
  readonly peerEpoch: number
  /** The format version. Versions below 2 have no configuration. */
  readonly version: number
  /** The sender's committed configuration, in canonical form. */
  readonly config: string | null
  /** Whether the sender has lost contact with its leader. A tskeeper extension that Apache's servers ignore. */
  readonly isLeaderMissed: boolean
  /** Set with `isLeaderMissed` if that leader allows early failover. */
  readonly isFailoverAllowed?: true
  /** Apache's servers send none: see `withClusterIdentity`. */
  readonly identity?: ClusterIdentity
}

/** The fields of an outgoing notification. */
export type NewNotification = Omit<ElectionNotification, 'version' | 'isLeaderMissed' | 'identity'> & {
  readonly isLeaderMissed?: boolean
}

/** Writes a length-prefixed notification of the current version. */
export function writeElectionNotification(out: ByteWriter, notification: NewNotification): void {
  const config = notification.config ?? ''
  const configLength = utf8Length(config)
  const marks = notification.isLeaderMissed === true ? [LEADER_MISSED] : []
  if (notification.isFailoverAllowed === true) marks.push(FAILOVER_ALLOWED)
  out.writeInt(NOTIFICATION_SIZE + configLength + marks.length * MARK_SIZE)
  out.writeInt(notification.state)
  out.writeNumber(notification.leader)
  out.writeNumber(notification.zxid)
  out.writeNumber(notification.electionEpoch)
  out.writeNumber(notification.peerEpoch)
  out.writeInt(NOTIFICATION_VERSION)
  out.writeInt(configLength)
  out.ensure(configLength)
  utf8Write(config, out.bytes, out.position)
  out.position += configLength
  for (const mark of marks) out.writeInt(mark)
}

/** Returns a copy of a length-prefixed notification that ends with the sender's identity. */
export function withClusterIdentity(frame: Uint8Array, identity: ClusterIdentity): Uint8Array {
  const out = new ByteWriter(frame.length + 64)
  out.writeBytes(frame)
  writeClusterIdentity(out, identity)
  out.view.setInt32(0, out.position - 4)
  return out.toBytes()
}

/** Bytes of a notification without its configuration. */
const NOTIFICATION_SIZE = 44
/** The magic number that encodes `isLeaderMissed`. It follows the configuration text in a notification. */
const LEADER_MISSED = 0x74736d73
/** The marker for `isFailoverAllowed`, which follows `LEADER_MISSED`. */
const FAILOVER_ALLOWED = 0x74736661
const MARK_SIZE = 4
/** The notification sizes of servers before 3.4.6 and before 3.5. */
const NOTIFICATION_SIZE_WITHOUT_EPOCH = 28
const NOTIFICATION_SIZE_WITHOUT_VERSION = 40

/** Reads a notification from the rest of the reader. Returns null if it is malformed and should be ignored. */
export function readElectionNotification(input: ByteReader): ElectionNotification | null {
  const size = input.remaining()
  if (size < NOTIFICATION_SIZE_WITHOUT_EPOCH) return null
  const state = input.readInt()
  const leader = input.readNumber()
  const zxid = input.readNumber()
  const electionEpoch = input.readNumber()
  if (size === NOTIFICATION_SIZE_WITHOUT_EPOCH) {
    return { state, leader, zxid, electionEpoch, peerEpoch: epochOf(zxid), version: 0, config: null, isLeaderMissed: false }
  }
  if (size < NOTIFICATION_SIZE_WITHOUT_VERSION) return null
  const peerEpoch = input.readNumber()
  // The last four bytes are ignored, because a version of 1 or more would announce bytes that are missing.
  if (size === NOTIFICATION_SIZE_WITHOUT_VERSION) {
    return { state, leader, zxid, electionEpoch, peerEpoch, version: 0, config: null, isLeaderMissed: false }
  }
  const version = input.readInt()
  if (version < 2) return { state, leader, zxid, electionEpoch, peerEpoch, version, config: null, isLeaderMissed: false }
  const configLength = input.remaining() >= 4 ? input.readInt() : -1
  if (configLength < 0 || configLength > input.remaining()) return null
  const config = utf8Read(input.bytes, input.position, input.position + configLength)
  input.position += configLength
  const isLeaderMissed = skipMark(input, LEADER_MISSED)
  const notification = { state, leader, zxid, electionEpoch, peerEpoch, version, config, isLeaderMissed }
  const isFailoverAllowed = isLeaderMissed && skipMark(input, FAILOVER_ALLOWED)
  const identity = readClusterIdentity(input)
  return { ...notification, ...(isFailoverAllowed && { isFailoverAllowed }), ...(identity !== null && { identity }) }
}

function skipMark(input: ByteReader, mark: number): boolean {
  const isPresent = input.remaining() >= MARK_SIZE && input.view.getInt32(input.position) === mark
  if (isPresent) input.position += MARK_SIZE
  return isPresent
}

function parseAddress(text: string, offset: number): ElectionAddress {
  const [, bracketed, plain, digits] = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text) ?? []
  const host = bracketed ?? plain
  const port = Number(digits)
  if (host === undefined || port > 65535) throw new DecodeError(`an election address ${JSON.stringify(text)}`, offset)
  return { host, port }
}

/** Wildcard addresses can be bound but not connected to. */
function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || /^[0:]+$/.test(host)
}
