import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { LOOPBACK_HOST } from '../compare/server-probes.ts'

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const FRAME_HEADER_BYTES = 9
/** The frame types and flags of HTTP/2 (RFC 9113). */
const Frame = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 } as const
const Flag = { endStream: 1, ack: 1, endHeaders: 4 } as const
/** A gRPC message begins with a compression flag and its length. */
const MESSAGE_PREFIX_BYTES = 5
const WINDOW_BYTES = 2 ** 30

/** Receives the reply, or null if the call failed. The bytes are valid only until it returns. */
export type GrpcReplyCallback = (reply: Buffer | null) => void

/**
 * A connection for small calls of one gRPC method. The load generator shares two cores with the servers, and `node:http2` would
 * take processor time from them, so this class writes the frames itself. It does not decode headers: a call has failed if its
 * stream ends without a complete message. It ignores the server's flow control, which small requests do not reach.
 */
export class GrpcConnection {
  private readonly socket: Socket
  private readonly calls = new Map<number, { readonly onReply: GrpcReplyCallback; readonly parts: Buffer[] }>()
  private headers: Buffer
  private nextStream = 1
  private unread: Buffer = Buffer.alloc(0)
  private windowUsed = 0

  private constructor(socket: Socket, method: string) {
    this.socket = socket
    // HPACK (RFC 7541): POST and http from the static table, then four fields that enter the dynamic table.
    const fields = { ':path': method, ':authority': LOOPBACK_HOST, 'content-type': 'application/grpc', te: 'trailers' }
    const literals = Object.entries(fields).flatMap((field) => [
      0x40,
      ...field.flatMap((text) => [text.length, ...Buffer.from(text)]),
    ])
    this.headers = Buffer.from([0x83, 0x86, ...literals])
    socket.on('data', (chunk: Buffer) => this.receive(chunk))
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      // Iterate over a copy of the stream ids, because a callback may start another call.
      for (const stream of [...this.calls.keys()]) this.finish(stream)
    })
    socket.write(Buffer.concat([PREFACE, frame(Frame.settings, 0, 0, Buffer.alloc(0)), windowUpdate(WINDOW_BYTES)]))
  }

  static async open(port: number, method: string): Promise<GrpcConnection> {
    const socket = connect({ host: LOOPBACK_HOST, port, noDelay: true })
    await once(socket, 'connect')
    return new GrpcConnection(socket, method)
  }

  get isOpen(): boolean {
    return !this.socket.destroyed
  }

  call(request: Buffer, onReply: GrpcReplyCallback): void {
    const stream = this.nextStream
    this.nextStream += 2
    this.calls.set(stream, { onReply, parts: [] })
    const message = Buffer.concat([Buffer.alloc(MESSAGE_PREFIX_BYTES), request])
    message.writeUInt32BE(request.length, 1)
    const head = frame(Frame.headers, Flag.endHeaders, stream, this.headers)
    this.socket.write(Buffer.concat([head, frame(Frame.data, Flag.endStream, stream, message)]))
    // Later calls refer to the four fields by their indexes, 65 down to 62.
    if (stream === 1) this.headers = Buffer.from([0x83, 0x86, 0xc1, 0xc0, 0xbf, 0xbe])
  }

  close(): void {
    this.socket.destroy()
  }

  private receive(chunk: Buffer): void {
    const bytes = this.unread.length === 0 ? chunk : Buffer.concat([this.unread, chunk])
    let at = 0
    // Cork the socket, so that the requests sent by the reply callbacks share one packet.
    this.socket.cork()
    while (at + FRAME_HEADER_BYTES <= bytes.length) {
      const end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3)
      if (end > bytes.length) break
      this.onFrame(
        bytes.readUInt8(at + 3),
        bytes.readUInt8(at + 4),
        bytes.readUInt32BE(at + 5),
        bytes.subarray(at + FRAME_HEADER_BYTES, end),
      )
      at = end
    }
    this.socket.uncork()
    this.unread = bytes.subarray(at)
  }

  private onFrame(type: number, flags: number, stream: number, payload: Buffer): void {
    if (type === Frame.data) {
      this.calls.get(stream)?.parts.push(payload)
      this.windowUsed += payload.length
      if (this.windowUsed < WINDOW_BYTES / 2) return
      this.socket.write(windowUpdate(this.windowUsed))
      this.windowUsed = 0
    } else if (type === Frame.reset || (type === Frame.headers && (flags & Flag.endStream) !== 0)) this.finish(stream)
    else if ((type === Frame.ping || type === Frame.settings) && (flags & Flag.ack) === 0) {
      this.socket.write(frame(type, Flag.ack, 0, type === Frame.ping ? payload : Buffer.alloc(0)))
    } else if (type === Frame.goAway) this.close()
  }

  private finish(stream: number): void {
    const call = this.calls.get(stream)
    if (call === undefined) return
    this.calls.delete(stream)
    const message = call.parts.length === 1 ? (call.parts[0] as Buffer) : Buffer.concat(call.parts)
    const isComplete = message.length >= MESSAGE_PREFIX_BYTES && message.readUInt32BE(1) === message.length - MESSAGE_PREFIX_BYTES
    call.onReply(isComplete ? message.subarray(MESSAGE_PREFIX_BYTES) : null)
  }
}

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length)
  bytes.writeUIntBE(payload.length, 0, 3)
  bytes.writeUInt8(type, 3)
  bytes.writeUInt8(flags, 4)
  bytes.writeUInt32BE(stream, 5)
  payload.copy(bytes, FRAME_HEADER_BYTES)
  return bytes
}

function windowUpdate(bytes: number): Buffer {
  const increment = Buffer.alloc(4)
  increment.writeUInt32BE(bytes)
  return frame(Frame.windowUpdate, 0, 0, increment)
}
