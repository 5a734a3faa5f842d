import { type ByteReader, type ByteWriter, beginFrame, endFrame, PASSWORD_LENGTH } from '@tskeeper/protocol'

/** The password of a client that has no session yet. All clients share the array, and none writes to it. */
export const EMPTY_SESSION_PASSWORD: Uint8Array = new Uint8Array(PASSWORD_LENGTH)

/** A client's part of the handshake. */
export interface HandshakeRequest {
  readonly lastZxid: bigint
  readonly timeoutMs: number
  /** 0n asks for a new session. */
  readonly sessionId: bigint
  readonly password: Uint8Array
  /** Whether the client accepts a read-only server. */
  readonly acceptsReadOnly: boolean
}

/** A server's part of the handshake. */
export interface HandshakeReply {
  /** 0 or less: the session is refused, which means that it has expired. */
  readonly timeoutMs: number
  readonly sessionId: bigint
  readonly password: Uint8Array
  readonly isReadOnly: boolean
}

/** Writes the first frame of a connection. Unlike the generated record, it keeps all 64 bits of the zxid. */
export function writeHandshakeRequest(out: ByteWriter, request: HandshakeRequest): void {
  const start = beginFrame(out)
  out.writeInt(0)
  out.writeLong(request.lastZxid)
  out.writeInt(request.timeoutMs)
  out.writeLong(request.sessionId)
  out.writeBuffer(request.password)
  out.writeBoolean(request.acceptsReadOnly)
  endFrame(out, start)
}

/** Reads the first frame that a server sends; old servers leave out the last byte. */
export function readHandshakeReply(input: ByteReader): HandshakeReply {
  input.readInt()
  const timeoutMs = input.readInt()
  const sessionId = input.readLong()
  const password = input.readBuffer() ?? EMPTY_SESSION_PASSWORD
  const isReadOnly = input.remaining() > 0 && input.readBoolean()
  return { timeoutMs, sessionId, password, isReadOnly }
}
