// One connection to one server: the handshake, requests, replies, pings and the read timeout. Reconnecting is the session's job.

import {
  ByteReader,
  type ByteWriter,
  DecodeError,
  ErrorCode,
  KEPT_XID_MAX,
  KEPT_XID_MIN,
  Op,
  REPLY_HEADER_SIZE,
  UNKEPT_XID_MAX,
  UNKEPT_XID_MIN,
  Xid,
} from '@tskeeper/protocol'
import { Ring } from '@tskeeper/protocol/basics'
import { formatHost, type HostPort } from '../connect-string.ts'
import { errorFromWire, isZooKeeperError, ZooKeeperError } from '../errors.ts'
import { ReachabilityProbe, type ServerList } from '../hosts/reachability-probe.ts'
import type { LastZxid } from '../last-zxid.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { ClientRuntime, TimerHandle } from '../runtime/runtime.ts'
import type { Stat } from '../stat.ts'
import { canProbeThrough } from '../transport/direct-connect.ts'
import type { TransportConnection, TransportHandler, TransportTarget } from '../transport/transport.ts'
import { FrameSplitter, FrameTooLongError } from './frame-splitter.ts'
import { type HandshakeReply, type HandshakeRequest, readHandshakeReply, writeHandshakeRequest } from './handshake.ts'
import { OutputBuffer } from './output-buffer.ts'
import { ReplyEventSequencer } from './reply-event-sequencer.ts'
import {
  type AnyRequest,
  type NoReplyErrorCode,
  RequestStatus,
  replyTooLargeError,
  requestEncodingError,
  requestTooLargeError,
} from './request.ts'

/** Servers keep a result of up to 128 KiB, which holds this many operations of a transaction with a Stat and a short path each. */
const KEPT_RESULTS_MAX = 1_000

/** The events that a connection reports to its session. */
export interface ConnectionOwner {
  /** Called before the write settles. It must not consume `body`. */
  onWriteReply?(request: AnyRequest, wireCode: number, body: ByteReader): void
  /** The server answered the handshake. */
  onGrant(connection: Connection, grant: HandshakeReply): void
  /** A watch fired. `input` is positioned at the event's type, state and path. The zxid is at `zxidOffset` in its bytes. */
  onEvent(input: ByteReader, zxidOffset: number): void
  /** Whether a callback of the program may get an event. `input` is positioned as for `onEvent`. */
  reachesProgram?(input: ByteReader): boolean
  /** The server answered a ping. `zxid` is its last zxid at that moment. */
  onPing(zxid: bigint): void
  /** The server answered the oldest pending auth request. */
  onAuthReply(connection: Connection, wireCode: number): void
  /** The server serves only clients that authenticate. */
  onAuthRequired(connection: Connection): void
  /** The server has set the watch that a request asked for. */
  onWatchSet(request: AnyRequest, isMissing: boolean): void
  /** The server is known to have received a message from the client at `monotonicMs` or later. */
  onConfirmed(monotonicMs: number): void
  /** The server does not support the operation. The session sends an older fallback operation on the next connection. */
  onUnknownOperation(request: AnyRequest): void
  /** The connection has closed. Called once. */
  onClosed(connection: Connection, error: Error): void
}

/** Limits and state that all connections of a session share. */
export interface ConnectionContext {
  readonly runtime: ClientRuntime
  readonly requestBytesMax: number
  readonly replyBytesMax: number
  readonly lastZxid: LastZxid
  readonly xids: Xids
  /** Absent for a connection that never moves. */
  readonly servers?: ServerList
}

/** The last xid used, and the range of xids. Numbering continues across connections. */
interface Xids {
  last: number
  readonly min: number
  readonly max: number
}

/** The xid range without `retryWrites`. Servers still recognize the client by it, and ask it for pins. */
export function defaultXidRange(): Xids {
  return { last: UNKEPT_XID_MIN, min: UNKEPT_XID_MIN, max: UNKEPT_XID_MAX }
}

/**
 * The xid range for which servers record write outcomes, for retries. Numbering starts at a random xid, so that two programs that share a
 * session by mistake are unlikely to get each other's outcomes.
 */
export function retryWritesXidRange({ random }: ClientRuntime): Xids {
  return { last: KEPT_XID_MIN + Math.floor(random.next() * (KEPT_XID_MAX - KEPT_XID_MIN)), min: KEPT_XID_MIN, max: KEPT_XID_MAX }
}

/** A repeatable request that had no reply when its connection closed. */
export interface InterruptedRequest {
  readonly request: AnyRequest
  /** Whether it is a write that a server may have received. */
  readonly isInDoubt: boolean
}

const FRAME_AND_HEADER_SIZE = 12
const SESSION_REJECTED_CODES: readonly number[] = [ErrorCode.SESSION_EXPIRED, ErrorCode.SESSION_MOVED, ErrorCode.UNKNOWN_SESSION]

type Phase = 'opening' | 'handshake' | 'ready' | 'closed'

export class Connection implements TransportHandler {
  readonly server: HostPort
  /** Requests awaiting a reply, in the order written. Replies arrive in the same order. */
  readonly #pending = new Ring<AnyRequest>()
  /** The number of requests written so far, answered or not. It is also the index of the next request. */
  #writtenCount = 0
  readonly #context: ConnectionContext
  readonly #owner: ConnectionOwner
  readonly #output = new OutputBuffer()
  readonly #splitter: FrameSplitter
  readonly #order = new ReplyEventSequencer(
    (...frame) => this.#receiveHeld(...frame),
    (...frame) => this.#reachesProgram(...frame),
  )
  readonly #input: ByteReader = new ByteReader(new Uint8Array(0))
  readonly #sessionRequest: HandshakeRequest
  readonly #flushNow = (): void => this.#flush()
  #transport: TransportConnection | null = null
  #phase: Phase = 'opening'
  /** The server's address. Null during the DNS lookup. */
  target: TransportTarget | null = null
  /** Whether the server accepted the connection but closed it without answering the handshake. */
  wasTurnedAway = false
  /** Whether the client has left because the server's host did not answer its probes. */
  isUnreachable = false
  #hasNoReply = true
  /** Whether traffic keeps the session alive. False if a read-only server resumed it, because the quorum never sees that traffic. */
  #extendsSession = true
  /**
   * The request that the server rejected as unsupported, if its operation has a substitute. When this is set, the connection was
   * closed for that reason alone.
   */
  unknown: AnyRequest | null = null
  #isFlushScheduled = false
  /** Index of the first request that has not been handed to the transport. */
  #sentEnd = 0
  /** The connect timeout until the handshake completes, and the heartbeat timer afterwards. */
  #timer: TimerHandle | null = null
  #timeoutMs = 0
  /** When the heartbeat timer is due. */
  #heartbeatAtMs = 0
  #lastSentMs = 0
  #lastHeardMs = 0
  #isReadOnly = false
  /** Null unless the client may leave this server before the read timeout. */
  #probe: ReachabilityProbe | null = null
  /** The send times of the unanswered pings, oldest first. All pings have one xid, so only their order identifies them. */
  readonly #pingsSentMs: number[] = []
  #unansweredAuthCount = 0
  /** The server's zxid in the last reply to a ping. */
  #pingZxid = 0
  /** The zxid of the last successful repeatable write. Unanswered writes can only have higher ones. */
  lastWriteZxid = 0
  /** The node read by the latest request. A guarded write directly after it reuses this Stat instead of reading the node again. */
  lastRead: { readonly serverPath: string; readonly stat: Stat | null } | null = null
  /** The server's `jute.maxbuffer`, once it has reported it. */
  serverBytesMax: number = Number.POSITIVE_INFINITY
  /** Whether the session is being closed, and ends with this connection. */
  isLast = false

  constructor(context: ConnectionContext, owner: ConnectionOwner, server: HostPort, sessionRequest: HandshakeRequest) {
    this.#context = context
    this.#owner = owner
    this.server = server
    this.#sessionRequest = sessionRequest
    this.#splitter = new FrameSplitter(context.replyBytesMax, (bytes, view, start, end) => this.#receive(bytes, view, start, end))
  }

  get isOpen(): boolean {
    return this.#phase !== 'closed'
  }

  /** Whether the connect request is still to be sent. */
  get isOpening(): boolean {
    return this.#phase === 'opening'
  }

  /** Whether no server has answered the handshake yet. */
  get isUnanswered(): boolean {
    return this.#hasNoReply
  }

  /** How many requests have been handed to the transport. */
  get sentCount(): number {
    return this.#sentEnd
  }

  get isAwaitingReply(): boolean {
    return this.#pending.size + this.#pingsSentMs.length + this.#unansweredAuthCount > 0
  }

  /** Whether a write is in flight whose reply may ask for a pin. */
  get mayNeedPin(): boolean {
    for (let index = 0; index < this.#pending.size; index++)
      if (this.#pending.at(index).operation.mayNeedPin === true) return true
    return false
  }

  /** False while the session is closing, or a write is in flight whose outcome no server keeps: a reconfig or a very large transaction. */
  get canMove(): boolean {
    if (this.isLast) return false
    for (let index = 0; index < this.#pending.size; index++) {
      const { operation, isRepeatable, body } = this.#pending.at(index)
      if (operation.isWrite && !isRepeatable && operation.op !== Op.removeWatches) return false
      if (operation.op === Op.multi && Array.isArray(body) && body.length > KEPT_RESULTS_MAX) return false
    }
    return true
  }

  /** Call when the server has confirmed that the session and its write outcomes survive a move. Such a server tolerates probes. */
  allowProbes(): void {
    const { runtime, servers } = this.#context
    if (servers !== undefined && this.target !== null && !this.#isReadOnly && canProbeThrough(runtime.transport))
      this.#probe ??= new ReachabilityProbe(runtime, servers, this, this.target)
  }

  /** Sets the timeout for DNS lookup, connect and handshake to `limitMs` from now. */
  limit(limitMs: number): void {
    this.#timer?.cancel()
    this.#timer = afterDeadline(this.#context.runtime, limitMs, () => {
      this.#timer = null
      this.close(this.#lossError(`no answer within ${Math.round(limitMs)} ms`))
    })
  }

  /** Connects to `target`, or uses `socket` if given. That socket must deliver its events to this connection. */
  open(target: TransportTarget, socket?: TransportConnection): void {
    this.target = target
    this.#transport = socket ?? this.#context.runtime.transport.connect(target, this)
  }

  /** Closes the connection and passes `error` to the owner. */
  close(error: Error): void {
    if (this.#phase === 'closed') return
    this.#phase = 'closed'
    this.#timer?.cancel()
    this.#timer = null
    this.#probe?.stop()
    this.#transport?.destroy()
    this.#owner.onClosed(this, error)
  }

  /** Closes the connection with `CONNECTION_LOSS`, after a server or network failure. */
  fail(reason: string, cause: unknown): void {
    this.close(this.#lossError(reason, cause))
  }

  /** Index of the request that the next reply belongs to. */
  get #firstPending(): number {
    return this.#writtenCount - this.#pending.size
  }

  /**
   * Returns the repeatable requests that await a reply, and fails the others. The result includes writes whose callers have
   * given up, because their outcomes show how far the server got.
   */
  takeUnanswered(cause: Error): InterruptedRequest[] {
    const taken: InterruptedRequest[] = []
    this.#keepReadsBeforeReconfig()
    // Repeat nothing after an unsupported operation, because a server that old does not record write outcomes.
    for (let index = 0; this.unknown === null && index < this.#pending.size; index++) {
      const request = this.#pending.at(index)
      if (!request.isRepeatable) continue
      const isInDoubt = request.operation.isWrite && this.#firstPending + index < this.#sentEnd
      if (!isInDoubt && request.status === RequestStatus.written) request.status = RequestStatus.waiting
      taken.push({ request, isInDoubt })
    }
    this.abandonPending('CONNECTION_LOSS', cause, taken.length > 0)
    return taken
  }

  /** A reconfig is not repeatable, so `RequestRecovery` could not keep the reads before it from seeing its effect. */
  #keepReadsBeforeReconfig(): void {
    for (let index = this.#pending.size - 1, isBefore = false; index >= 0; index--) {
      const request = this.#pending.at(index)
      isBefore ||= request.operation.op === Op.reconfig
      if (isBefore && !request.operation.isWrite) request.isRepeatable = false
    }
  }

  /** Fails the requests that await a reply. Each error says whether a server may have received the request. */
  abandonPending(code: NoReplyErrorCode, cause: Error | null, sparesRepeatable = false): void {
    const pending = this.#pending
    if (this.unknown !== null) this.#owner.onUnknownOperation(this.unknown)
    let sentCount = Math.max(0, this.#sentEnd - this.#firstPending)
    for (let request = pending.shift(); request !== null; request = pending.shift(), sentCount -= 1) {
      if (request.status === RequestStatus.settled || request === this.unknown || (sparesRepeatable && request.isRepeatable))
        continue
      if (this.unknown !== null && request.operation.substitute !== undefined) this.#owner.onUnknownOperation(request)
      else request.abandon(code, sentCount > 0, cause)
    }
  }

  /** Writes a request. The handshake must be complete. */
  send(request: AnyRequest): void {
    const out = this.#output.writer
    const start = out.position
    const xid = this.#beginRequest(out, request.operation.op)
    try {
      if (request.encoded === null) request.operation.encode(out, request)
      else out.writeBytes(request.encoded)
    } catch (error) {
      out.position = start
      request.fail(requestEncodingError(request, error))
      return
    }
    const length = out.position - start - 4
    const lengthMax = Math.min(this.#context.requestBytesMax, this.serverBytesMax)
    if (length > lengthMax) {
      out.position = start
      const server = lengthMax === this.serverBytesMax ? formatHost(this.server) : undefined
      request.fail(requestTooLargeError(request, length, lengthMax, server))
      return
    }
    out.view.setInt32(start, length)
    if (request.isRepeatable && request.operation.isWrite) {
      // Keep a copy of the encoded body for resending, because the caller may modify its data meanwhile.
      request.encoded ??= this.#output.copyFrom(start + FRAME_AND_HEADER_SIZE)
      request.sentAfterZxid = Math.max(this.#context.lastZxid.number, this.#pingZxid)
    } else request.encoded = null
    request.xid = xid
    request.status = RequestStatus.written
    this.lastRead = null
    this.#pending.push(request)
    this.#writtenCount += 1
    this.#scheduleFlush()
  }

  isSettingWatch(serverPath: string): boolean {
    for (let index = 0; index < this.#pending.size; index++) {
      if (this.#pending.at(index).isSettingWatch(serverPath)) return true
    }
    return false
  }

  /** Writes a frame with a reserved xid (ping or auth), which is not tracked in `#pending`. */
  sendSpecial(xid: number, op: number, writeBody: (out: ByteWriter) => void): void {
    const out = this.#output.writer
    const start = out.position
    out.ensure(FRAME_AND_HEADER_SIZE)
    out.view.setInt32(start + 4, xid)
    out.view.setInt32(start + 8, op)
    out.position = start + FRAME_AND_HEADER_SIZE
    writeBody(out)
    if (xid === Xid.auth) this.#unansweredAuthCount += 1
    out.view.setInt32(start, out.position - start - 4)
    this.#scheduleFlush()
  }

  #beginRequest(out: ByteWriter, op: number): number {
    const { xids } = this.#context
    const xid = xids.last >= xids.max ? xids.min : xids.last + 1
    xids.last = xid
    const start = out.position
    out.ensure(FRAME_AND_HEADER_SIZE)
    out.view.setInt32(start + 4, xid)
    out.view.setInt32(start + 8, op)
    out.position = start + FRAME_AND_HEADER_SIZE
    return xid
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    this.#context.runtime.timers.soon(this.#flushNow)
  }

  #flush(): void {
    this.#isFlushScheduled = false
    // Read the clock before the write. If the process paused after the write, the recorded send time would be too late.
    const nowMs = this.#context.runtime.clock.monotonicMs()
    if (this.#phase === 'closed' || this.#transport === null || !this.#output.flush(this.#transport)) return
    if (this.#writtenCount > this.#sentEnd && this.#pending.size > 0) this.#pending.at(this.#pending.size - 1).sentMs = nowMs
    this.#sentEnd = this.#writtenCount
    this.#probe?.sent(nowMs)
    this.#lastSentMs = nowMs
  }

  onOpen(): void {
    if (this.#phase !== 'opening') return
    this.#phase = 'handshake'
    writeHandshakeRequest(this.#output.writer, this.#sessionRequest)
    this.#flush()
  }

  onDrain(): void {
    this.#output.drained()
    this.#flush()
  }

  onClose(error: Error | null): void {
    this.#order.flush()
    this.wasTurnedAway = this.#phase === 'handshake'
    const closed = this.wasTurnedAway
      ? 'the server closed the connection without an answer: it is not serving, it has too many connections from this address (maxClientCnxns), this port needs TLS or another certificate, or its data is older than what this client has seen'
      : 'the server closed the connection'
    this.fail(error === null ? closed : error.message, error)
  }

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    if (this.#phase === 'closed') return
    this.#lastHeardMs = this.#context.runtime.clock.monotonicMs()
    this.#probe?.heard(this.#lastHeardMs)
    this.#order.beginChunk()
    try {
      this.#splitter.push(bytes, view, length)
    } catch (error) {
      this.#order.flush()
      this.#refuseInput(error)
    }
  }

  #refuseInput(error: unknown): void {
    if (!(error instanceof RangeError) && !(error instanceof DecodeError)) throw error
    if (!(error instanceof FrameTooLongError) || this.#phase !== 'ready')
      return this.fail(`the server sent invalid data: ${error.message}`, error)
    // Unless the frame is an event, it answers the oldest request. The session's own requests start again on the next connection.
    const oldest = this.#pending.size > 0 ? this.#pending.at(0) : null
    if (oldest?.status === RequestStatus.written && (error.xid ?? oldest.xid) === oldest.xid && oldest.recipient !== 'session')
      oldest.fail(replyTooLargeError(oldest, error.length, this.#context.replyBytesMax))
    this.fail(`${error.message} (maxReplyBytes)`, error)
  }

  #receive(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    if (this.#phase === 'handshake') {
      this.#input.reset(bytes, view, start, end)
      this.#becomeReady(readHandshakeReply(this.#input))
      return this.isOpen
    }
    if (end - start < REPLY_HEADER_SIZE) throw new DecodeError('a reply is shorter than its header', start)
    if (this.#order.admit(bytes, view, start, end, view.getInt32(start) === Xid.notification))
      this.#dispatch(bytes, view, start, end)
    return this.isOpen
  }

  #reachesProgram(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    this.#input.reset(bytes, view, start + REPLY_HEADER_SIZE, end)
    try {
      return this.#owner.reachesProgram?.(this.#input) ?? true
    } catch {
      // A malformed event is reported in its turn.
      return true
    }
  }

  #receiveHeld(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    try {
      if (this.isOpen) this.#dispatch(bytes, view, start, end)
    } catch (error) {
      this.#refuseInput(error)
    }
  }

  #dispatch(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    this.#input.reset(bytes, view, start + REPLY_HEADER_SIZE, end)
    const xid = view.getInt32(start)
    if (xid > 0) this.#receiveReply(view, start, xid)
    else this.#receiveSpecial(view, start, xid)
  }

  #becomeReady(grant: HandshakeReply): void {
    this.#phase = 'ready'
    this.#hasNoReply = false
    this.#timer?.cancel()
    this.#timer = null
    this.#timeoutMs = grant.timeoutMs
    this.#isReadOnly = grant.isReadOnly
    if (grant.timeoutMs > 0) {
      this.#extendsSession = !grant.isReadOnly || grant.sessionId !== this.#sessionRequest.sessionId
      this.#confirm(this.#lastSentMs, ErrorCode.OK)
      this.#scheduleHeartbeat()
    }
    this.#owner.onGrant(this, grant)
  }

  #receiveReply(view: DataView, start: number, xid: number): void {
    const wireCode = view.getInt32(start + 12)
    if (wireCode === ErrorCode.UNIMPLEMENTED && this.#takeEarlyRefusal(xid)) return
    const request = this.#pending.shift()
    if (request === null) throw new RangeError(`received a reply with xid ${xid}, but no request is pending`)
    if (request.xid !== xid) {
      if (request.status !== RequestStatus.settled) request.abandon('CONNECTION_LOSS', true, null)
      throw new RangeError(`received a reply with xid ${xid} instead of ${request.xid}`)
    }
    this.#context.lastZxid.record(view, start + 4)
    if (request.sentMs !== null) this.#confirm(request.sentMs, wireCode)
    if (wireCode === 0 && request.isRepeatable && request.operation.isWrite)
      this.lastWriteZxid = Number(view.getBigInt64(start + 4))
    this.deliver(request, wireCode, this.#input)
  }

  /** Settles a request with the error code and the body of its reply. */
  deliver(request: AnyRequest, wireCode: number, body: ByteReader): void {
    if (request.operation.isWrite) this.#owner.onWriteReply?.(request, wireCode, body)
    // The request already timed out or was aborted, so its reply is discarded.
    if (request.status === RequestStatus.settled) return
    if (wireCode === 0) this.#settle(request, body)
    else this.#settleRefused(request, wireCode)
  }

  /** Handles an out-of-order UNIMPLEMENTED reply, which Apache's servers send ahead of earlier replies before they disconnect. */
  #takeEarlyRefusal(xid: number): boolean {
    for (let index = 1; index < this.#pending.size; index++) {
      const request = this.#pending.at(index)
      if (request.xid !== xid) continue
      if (request.status !== RequestStatus.settled) this.#settleRefused(request, ErrorCode.UNIMPLEMENTED)
      this.fail(`the server does not know the operation ${request.operation.name}`, null)
      return true
    }
    return false
  }

  #settle(request: AnyRequest, body: ByteReader): void {
    let result: unknown
    try {
      result = request.operation.decode(body, request)
    } catch (error) {
      if (isZooKeeperError(error)) return request.fail(error)
      request.abandon('CONNECTION_LOSS', true, error instanceof Error ? error : null)
      throw error
    }
    if (request.watch !== null) this.#owner.onWatchSet(request, false)
    if (this.#pending.size === 0 && request.operation.statOf !== undefined)
      this.lastRead = { serverPath: request.serverPath, stat: request.operation.statOf(result) }
    request.succeed(result)
  }

  #settleRefused(request: AnyRequest, wireCode: number): void {
    const { resultIfMissing, name } = request.operation
    if (wireCode === ErrorCode.NO_NODE && resultIfMissing !== undefined) {
      if (request.watch !== null) this.#owner.onWatchSet(request, true)
      return request.succeed(resultIfMissing)
    }
    if (wireCode === ErrorCode.UNIMPLEMENTED && request.operation.substitute !== undefined) {
      // An old server closes the connection after an unsupported operation. Close it from this side first, so that the other pending
      // requests can fall back to older operations, too.
      this.unknown = request
      return this.fail('the server is older than release 3.5: the client falls back to older operations', null)
    }
    request.fail(errorFromWire(wireCode, name, request.path))
    // SASL requests are excluded, because `SaslLogin` decides whether their failure is final.
    if (wireCode === ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH && name !== 'sasl') this.#owner.onAuthRequired(this)
  }

  #receiveSpecial(view: DataView, start: number, xid: number): void {
    if (xid === Xid.notification) this.#owner.onEvent(this.#input, start + 4)
    else if (xid === Xid.ping) this.#confirmPing(view.getBigInt64(start + 4), view.getInt32(start + 12))
    else if (xid === Xid.auth) {
      this.#unansweredAuthCount -= 1
      this.#owner.onAuthReply(this, view.getInt32(start + 12))
    } else throw new RangeError(`received a reply with the unknown xid ${xid}`)
  }

  /** A reply proves that the session was alive when its own request was sent, unless the server rejects the session. */
  #confirm(sentMs: number, wireCode: number): void {
    if (this.#extendsSession && !SESSION_REJECTED_CODES.includes(wireCode)) this.#owner.onConfirmed(sentMs)
  }

  #confirmPing(zxid: bigint, wireCode: number): void {
    this.#pingZxid = Number(zxid)
    this.#owner.onPing(zxid)
    const sentMs = this.#pingsSentMs.shift()
    if (sentMs !== undefined) this.#confirm(sentMs, wireCode)
  }

  /**
   * Sends a ping after a third of the session timeout without a request. Closes the connection after two thirds without input.
   */
  #scheduleHeartbeat(): void {
    const { clock, timers } = this.#context.runtime
    const pingAtMs = this.#lastSentMs + this.#timeoutMs / 3
    const silentAtMs = this.#lastHeardMs + (this.#timeoutMs * 2) / 3
    const nowMs = clock.monotonicMs()
    this.#heartbeatAtMs = Math.max(nowMs + 1, Math.min(pingAtMs, silentAtMs))
    this.#timer = timers.after(this.#heartbeatAtMs - nowMs, () => {
      this.#timer = null
      // A pause of this process does not count as server silence. `soon` lets the client read pending input before the check.
      const wokenMs = clock.monotonicMs()
      this.#lastHeardMs = Math.min(wokenMs, this.#lastHeardMs + Math.max(0, wokenMs - this.#heartbeatAtMs))
      timers.soon(() => this.#heartbeat())
    })
  }

  #heartbeat(): void {
    if (this.#phase === 'closed') return
    const nowMs = this.#context.runtime.clock.monotonicMs()
    const silentMs = nowMs - this.#lastHeardMs
    if (silentMs >= (this.#timeoutMs * 2) / 3) {
      this.close(this.#lossError(`no data from the server for ${Math.round(silentMs)} ms`))
      return
    }
    if (nowMs - this.#lastSentMs >= this.#timeoutMs / 3) this.#ping(nowMs)
    this.#scheduleHeartbeat()
  }

  #ping(nowMs: number): void {
    this.#pingsSentMs.push(nowMs)
    this.sendSpecial(Xid.ping, Op.ping, () => undefined)
    this.#flush()
    this.#lastSentMs = nowMs
  }

  #lossError(reason: string, cause?: unknown): ZooKeeperError {
    return new ZooKeeperError('CONNECTION_LOSS', `${formatHost(this.server)}: ${reason}`, {
      wireCode: ErrorCode.CONNECTION_LOSS,
      cause,
    })
  }
}
