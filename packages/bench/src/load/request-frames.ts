/**
 * Templates of requests: complete frames with their length, into which a session writes only the xid and, if there is one, the
 * payload. They do not use the project's codec, because the generator would then share its mistakes with the server.
 *
 *     | length | xid | type | record ... |
 *     0        4     8      12
 */

/** The opcodes that the generator uses. */
export const RequestType = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getChildren: 8,
  sync: 9,
  ping: 11,
  multi: 14,
  setWatches: 101,
  getAllChildrenNumber: 104,
  closeSession: -11,
} as const

/** The offset of the record in a request frame. */
export const REQUEST_HEADER_BYTES = 12

/** The size of a frame's length prefix, which the length does not include. */
const LENGTH_BYTES = 4
const PASSWORD_BYTES = 16
const NO_VERSION = -1
const ALL_PERMISSIONS = 31

/** Flags of a create request. */
export const CreateFlags = { persistent: 0, ephemeral: 1 } as const

/** A string in wire format: its length and its bytes. All paths of the generator are ASCII. */
export function encodeStringField(text: string): Buffer {
  const field = Buffer.alloc(4 + text.length)
  field.writeInt32BE(text.length, 0)
  field.write(text, 4, 'latin1')
  return field
}

/** A 32-bit number in wire format. */
export function encodeIntField(value: number): Buffer {
  const field = Buffer.alloc(4)
  field.writeInt32BE(value, 0)
  return field
}

/** The access control list that allows everything to everyone. */
const OPEN_ACL: Buffer = Buffer.concat([
  encodeIntField(1),
  encodeIntField(ALL_PERMISSIONS),
  encodeStringField('world'),
  encodeStringField('anyone'),
])

/** The credentials with which a client resumes a session on another connection. */
export interface SessionResumeState {
  readonly sessionId: bigint
  readonly password: Buffer
  /** The newest zxid that the session has seen. A server that is behind it must refuse the session. */
  readonly lastZxid: number
}

/** A connect request that creates a session, or resumes the one in `ticket`. */
export function connectFrame(timeoutMs: number, ticket: SessionResumeState | null = null): Buffer {
  const frame = Buffer.alloc(LENGTH_BYTES + 4 + 8 + 4 + 8 + 4 + PASSWORD_BYTES + 1)
  frame.writeInt32BE(frame.length - LENGTH_BYTES, 0)
  frame.writeBigInt64BE(BigInt(ticket?.lastZxid ?? 0), 8)
  frame.writeInt32BE(timeoutMs, 16)
  frame.writeBigInt64BE(ticket?.sessionId ?? 0n, 20)
  frame.writeInt32BE(PASSWORD_BYTES, 28)
  ticket?.password.copy(frame, 32)
  return frame
}

/** A request without a record: ping, closeSession. */
export function headerOnlyFrame(type: number): Buffer {
  return requestFrame(type, [], 0)
}

/** A request whose record is a path: sync, getAllChildrenNumber. */
export function pathRequestFrame(type: number, path: string): Buffer {
  return requestFrame(type, [encodeStringField(path)], 0)
}

/** exists, getData or getChildren, with or without leaving a watch. */
export function encodeReadRequestFrame(type: number, path: string, watch: boolean): Buffer {
  return requestFrame(type, [encodeStringField(path), Buffer.from([watch ? 1 : 0])], 0)
}

/** Renews one data watch on a new connection. `lastZxid` is the newest zxid that the session has seen. */
export function setWatchFrame(path: string, lastZxid: number): Buffer {
  const zxid = Buffer.alloc(8)
  zxid.writeBigInt64BE(BigInt(lastZxid))
  return requestFrame(
    RequestType.setWatches,
    [zxid, encodeIntField(1), encodeStringField(path), encodeIntField(0), encodeIntField(0)],
    0,
  )
}

/** A delete request that matches any node version. */
export function deleteRequestFrame(path: string): Buffer {
  return requestFrame(RequestType.delete, [encodeStringField(path), encodeIntField(NO_VERSION)], 0)
}

/** The bytes after the payload in a setData request: the version -1, which matches any. */
export const SET_DATA_FRAME_SUFFIX: Buffer = encodeIntField(NO_VERSION)

/** A setData request up to the payload. The sender appends the payload and `SET_DATA_FRAME_SUFFIX`; the length includes them. */
export function setDataFramePrefix(path: string, payloadBytes: number): Buffer {
  return requestFrame(
    RequestType.setData,
    [encodeStringField(path), encodeIntField(payloadBytes)],
    payloadBytes + SET_DATA_FRAME_SUFFIX.length,
  )
}

/** The bytes after the payload in a create request: the ACL and the flags. */
export function createRequestSuffix(flags: number): Buffer {
  return Buffer.concat([OPEN_ACL, encodeIntField(flags)])
}

/** A create request up to the payload. The sender appends the payload and a `createRequestSuffix`; the length includes them. */
export function createRequestPrefix(path: string, payloadBytes: number): Buffer {
  return requestFrame(
    RequestType.create,
    [encodeStringField(path), encodeIntField(payloadBytes)],
    payloadBytes + createRequestSuffix(0).length,
  )
}

/** The header of each operation in a multi. With type -1 it ends the multi. */
export function multiHeader(type: number, isDone: boolean): Buffer {
  const header = Buffer.alloc(9)
  header.writeInt32BE(type, 0)
  header[4] = isDone ? 1 : 0
  header.writeInt32BE(-1, 5)
  return header
}

/** The start of a multi request. The sender appends the `recordBytes` bytes of its operations. */
export function multiRequestPrefix(recordBytes: number): Buffer {
  return requestFrame(RequestType.multi, [], recordBytes)
}

/** Writes `value` as decimal digits, with leading zeros, over `bytes[at, at + width)`. */
export function writeDigits(bytes: Buffer, at: number, width: number, value: number): void {
  let rest = value
  for (let index = at + width - 1; index >= at; index--) {
    const next = Math.floor(rest / 10)
    bytes[index] = 48 + rest - next * 10
    rest = next
  }
}

function requestFrame(type: number, fields: readonly Buffer[], appendedBytes: number): Buffer {
  const record = Buffer.concat(fields)
  const frame = Buffer.alloc(REQUEST_HEADER_BYTES + record.length)
  frame.writeInt32BE(frame.length - LENGTH_BYTES + appendedBytes, 0)
  frame.writeInt32BE(type, 8)
  record.copy(frame, REQUEST_HEADER_BYTES)
  return frame
}
