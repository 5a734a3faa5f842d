import { asError } from '@tskeeper/protocol/basics'
import { OutputBuffer } from './output-buffer.ts'
import { REPLY_HEADER_BYTES, ReplyFrame } from './reply-frame.ts'
import { connectFrame, headerOnlyFrame, RequestType, type SessionResumeState } from './request-frames.ts'
import { BufferWithDataView, type Channel, type ChannelReceiver, type Transport } from './transport.ts'
import { Violation } from './violation.ts'

const FRAME_BYTES_MAX = 64 * 1024 * 1024
const PING_XID = -2
const EVENT_XID = -1
const PASSWORD_BYTES = 16
/** The length of a ConnectResponse with the read-only byte. The request asks for that byte, so the reply must have it. */
const CONNECT_RESPONSE_BYTES = 37

/** The callbacks of a session. They are called synchronously while it reads from its socket. */
export interface SessionHandler {
  /** The server has granted the session. */
  onReady(session: Session): void
  /** The session starts to read a chunk; this moment is the arrival time of all its frames. */
  onBatchBegin(session: Session): void
  /** The reply to the oldest outstanding request. The session has checked its xid and zxid, but not its error code. */
  onReply(session: Session, reply: ReplyFrame): void
  /** A watch event: type, state and path in the body. */
  onEvent(session: Session, reply: ReplyFrame): void
  /** The session has delivered all complete frames of the chunk. Now the handler can send more. */
  onBatchEnd(session: Session): void
  /** The connection has ended, or a reply was wrong. The error is null after a normal close. */
  onClosed(session: Session, error: Error | null): void
}

const PING: Buffer = headerOnlyFrame(RequestType.ping)
const CLOSE: Buffer = headerOnlyFrame(RequestType.closeSession)

/**
 * One session on one connection, written for many requests a second: requests are encoded in place into
 * one of two buffers (while the socket owns one, the other fills), replies are handed over in place.
 *
 * It checks what holds for every reply whatever its kind: replies come in the order of the requests,
 * none is missing, none is extra, and the zxid never goes back.
 */
export class Session implements ChannelReceiver {
  readonly index: number
  handler: SessionHandler
  /** The buffer for requests; `flush` sends its content. Read this field again after each `flush`. */
  output: OutputBuffer = new OutputBuffer()
  sessionId = 0n
  timeoutMs = 0
  /** The xid of the next request. */
  nextXid: number
  private readonly channel: Channel
  private readonly reply: ReplyFrame
  private spare = new OutputBuffer()
  private isWriting = false
  private isReady = false
  private isClosing = false
  private isClosed = false
  private expectedXid: number
  private pingsOutstanding = 0
  private lastZxid: number
  private password: Buffer = Buffer.alloc(PASSWORD_BYTES)
  private carry = new BufferWithDataView(64)
  private carryLength = 0
  /** One function for all writes, so that no write creates a closure. */
  private readonly onWritten: () => void

  /** Connects to the given server, by default the one selected by the session's index. With a ticket it resumes that session. */
  constructor(
    transport: Transport,
    index: number,
    sessionTimeoutMs: number,
    handler: SessionHandler,
    server: number = Math.max(index, 0),
    ticket: SessionResumeState | null = null,
    firstXid = 1,
  ) {
    this.index = index
    this.nextXid = firstXid
    this.expectedXid = firstXid
    this.handler = handler
    this.reply = new ReplyFrame(index)
    this.onWritten = () => {
      this.isWriting = false
      if (this.output.position > 0) this.flush()
    }
    this.channel = transport.connect(this, server)
    this.lastZxid = ticket?.lastZxid ?? 0
    const frame = connectFrame(sessionTimeoutMs, ticket)
    const at = this.output.take(frame.length)
    this.output.bytes.set(frame, at)
    this.flush()
  }

  /** The number of requests without a reply, except pings. */
  get outstanding(): number {
    return this.nextXid - this.expectedXid
  }

  /**
   * Encodes a request: the template with the next xid, and `appendedBytes` more bytes, which the caller writes at the returned
   * offset of `output`.
   */
  send(template: Buffer, appendedBytes: number): number {
    const output = this.output
    const at = output.take(template.length + appendedBytes)
    output.bytes.set(template, at)
    output.view.setInt32(at + 4, this.nextXid)
    this.nextXid += 1
    return at + template.length
  }

  /** The credentials for resuming this session on another connection. Unanswered requests may or may not have been applied. */
  get ticket(): SessionResumeState {
    return { sessionId: this.sessionId, password: this.password, lastZxid: this.lastZxid }
  }

  /** Keeps an idle session alive. */
  ping(): void {
    const at = this.output.take(PING.length)
    this.output.bytes.set(PING, at)
    this.output.view.setInt32(at + 4, PING_XID)
    this.pingsOutstanding += 1
    this.flush()
  }

  /** Closes the session. `onClosed` follows when the server has confirmed it and closed the connection. */
  close(): void {
    this.isClosing = true
    this.send(CLOSE, 0)
    this.flush()
  }

  /** Closes the connection without telling the server or the handler. */
  destroy(): void {
    this.isClosed = true
    this.channel.destroy()
  }

  /** Writes the encoded requests to the socket, or after the current write if one is in progress. */
  flush(): void {
    const full = this.output
    if (this.isWriting || this.isClosed || full.position === 0) return
    this.isWriting = true
    this.output = this.spare
    this.output.position = 0
    this.spare = full
    this.channel.write(full.bytes.subarray(0, full.position), this.onWritten)
  }

  onBytes(input: BufferWithDataView, length: number): void {
    if (this.isClosed) return
    try {
      this.handler.onBatchBegin(this)
      this.readFrames(input, length)
      if (!this.isClosed) this.handler.onBatchEnd(this)
    } catch (error) {
      this.fail(asError(error))
    }
  }

  onClosed(error: Error | null): void {
    if (this.isClosed) return
    this.isClosed = true
    const isAgreed = this.isClosing && this.outstanding === 0
    this.handler.onClosed(
      this,
      isAgreed ? null : (error ?? new Error(`the server closed the connection of session ${this.index}`)),
    )
  }

  private fail(error: Error): void {
    if (this.isClosed) return
    this.destroy()
    this.handler.onClosed(this, error)
  }

  private readFrames(input: BufferWithDataView, length: number): void {
    let position = this.carryLength > 0 ? this.completeCarry(input, length) : 0
    while (length - position >= 4 && !this.isClosed) {
      const size = this.checkSize(input.view.getInt32(position))
      if (length - position - 4 < size) break
      this.readFrame(input.bytes, input.view, position + 4, position + 4 + size)
      position += 4 + size
    }
    if (position < length) this.keep(input, position, length)
  }

  /** Completes the frame that started in earlier chunks; returns the number of bytes that it used of this chunk. */
  private completeCarry(input: BufferWithDataView, length: number): number {
    let position = 0
    if (this.carryLength < 4) {
      position = Math.min(4 - this.carryLength, length)
      this.keep(input, 0, position)
      if (this.carryLength < 4) return position
    }
    const size = this.checkSize(this.carry.view.getInt32(0))
    const taken = Math.min(4 + size - this.carryLength, length - position)
    this.keep(input, position, position + taken)
    if (this.carryLength === 4 + size) {
      this.carryLength = 0
      this.readFrame(this.carry.bytes, this.carry.view, 4, 4 + size)
    }
    return position + taken
  }

  /** Appends `input.bytes[start, end)` to the incomplete frame. */
  private keep(input: BufferWithDataView, start: number, end: number): void {
    const needed = this.carryLength + end - start
    if (needed > this.carry.bytes.length) {
      const larger = new BufferWithDataView(Math.max(needed, this.carry.bytes.length * 2))
      this.carry.bytes.copy(larger.bytes, 0, 0, this.carryLength)
      this.carry = larger
    }
    input.bytes.copy(this.carry.bytes, this.carryLength, start, end)
    this.carryLength = needed
  }

  private checkSize(size: number): number {
    if (size < REPLY_HEADER_BYTES || size > FRAME_BYTES_MAX) {
      throw new Violation('frame length', this.index, `a frame has the invalid length ${size}`)
    }
    return size
  }

  private readFrame(bytes: Buffer, view: DataView, start: number, end: number): void {
    if (!this.isReady) {
      this.readConnectResponse(bytes, view, start, end)
      return
    }
    const reply = this.reply
    reply.set(bytes, view, start, end)
    if (reply.xid === this.expectedXid && this.expectedXid < this.nextXid) {
      this.expectedXid += 1
      if (reply.zxid < this.lastZxid)
        throw reply.violation('zxid order', `the zxid went back from ${this.lastZxid} to ${reply.zxid}`)
      this.lastZxid = reply.zxid
      if (this.isClosing && this.expectedXid === this.nextXid) this.checkCloseReply(reply)
      else this.handler.onReply(this, reply)
    } else if (reply.xid === EVENT_XID) {
      this.handler.onEvent(this, reply)
    } else if (reply.xid === PING_XID && this.pingsOutstanding > 0) {
      this.pingsOutstanding -= 1
      reply.expectSuccess()
      reply.expectBody(0)
    } else if (this.outstanding === 0) {
      throw reply.violation('unexpected reply', 'got a reply, but no request is pending')
    } else {
      throw reply.violation('reply order', `expected the reply to xid ${this.expectedXid}`)
    }
  }

  private checkCloseReply(reply: ReplyFrame): void {
    reply.expectSuccess()
    reply.expectBody(0)
  }

  private readConnectResponse(bytes: Buffer, view: DataView, start: number, end: number): void {
    const refuse = (detail: string): Violation => new Violation('handshake', this.index, detail)
    if (end - start !== CONNECT_RESPONSE_BYTES)
      throw refuse(`the response has ${end - start} bytes, expected ${CONNECT_RESPONSE_BYTES}`)
    this.timeoutMs = view.getInt32(start + 4)
    this.sessionId = view.getBigInt64(start + 8)
    if (this.timeoutMs <= 0) throw refuse(`the session timeout of ${this.timeoutMs} ms is not positive`)
    if (this.sessionId === 0n) throw refuse('session id 0')
    if (view.getInt32(start + 16) !== PASSWORD_BYTES)
      throw refuse(`the password has ${view.getInt32(start + 16)} bytes, expected ${PASSWORD_BYTES}`)
    this.password = Buffer.from(bytes.subarray(start + 20, start + 20 + PASSWORD_BYTES))
    if (bytes[end - 1] !== 0) throw refuse('a read-only session')
    this.isReady = true
    this.handler.onReady(this)
  }
}
