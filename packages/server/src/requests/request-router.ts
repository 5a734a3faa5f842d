// Dispatches the requests of clients by operation. The server answers a read at once, unless the same connection has an unfinished write:
// then the read waits, because a client must see its own writes. Writes go to the `WritePath` of the server's role.

import { estimateMultiOps, KEEPER_EXTENSIONS_IDENTITY, type Session } from '@tskeeper/core'
import { DecodeError, ErrorCode, isClientOp, isWriteOp, Op, standsFor } from '@tskeeper/protocol/server'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { SessionHandshakeHandler } from '../sessions/handshake.ts'
import type { ServingContext } from '../sessions/serving-context.ts'
import type { SessionService } from '../sessions/session-service.ts'
import { ClientAuthentication } from './client-authentication.ts'
import { createsEphemeral } from './ephemeral-requests.ts'
import { OP_THROTTLED, type ReadHandler } from './read-handler.ts'
import type { ReadReplyWriter } from './read-reply-writer.ts'
import { createReadReplyWriter } from './read-traces.ts'
import type { RequestLimits } from './request-limits.ts'
import type { RequestTimestamps } from './request-timestamps.ts'
import { WatchResumption } from './watch-resumption.ts'

export class RequestRouter {
  private readonly context: ServingContext
  private readonly sessions: SessionService
  private readonly handshake: SessionHandshakeHandler
  private readonly reads: ReadHandler
  private readonly limits: RequestLimits
  private readonly times: RequestTimestamps
  private readonly authentication: ClientAuthentication
  private readonly isAuthenticationMandatory: boolean
  private readonly readReplies: ReadReplyWriter
  private readonly lateAfterMs: number
  /** `Op.sync` if syncs are forwarded, otherwise a number that matches no operation. */
  private readonly forwardedSync: number
  private isServing = true

  constructor(
    context: ServingContext,
    sessions: SessionService,
    handshake: SessionHandshakeHandler,
    reads: ReadHandler,
    limits: RequestLimits,
    times: RequestTimestamps,
  ) {
    const { config, metrics, database, endpoints, writes } = context
    this.context = context
    this.sessions = sessions
    this.handshake = handshake
    this.reads = reads
    this.limits = limits
    this.times = times
    this.authentication = new ClientAuthentication(context)
    this.isAuthenticationMandatory = endpoints.authentication.mandatory.isEnforced
    this.readReplies = createReadReplyWriter(reads, new WatchResumption(context), metrics, () => database.lastZxid)
    this.lateAfterMs = config.throttledOpWaitTimeMs > 0 ? config.throttledOpWaitTimeMs : Number.POSITIVE_INFINITY
    this.forwardedSync = writes.submitSync === undefined ? NO_SYNC : Op.sync
  }

  /** Stops handling requests. */
  stop(): void {
    this.isServing = false
  }

  /** Handles the frame at which `request` points. */
  handle(connection: ClientConnection, request: RequestCursor): void {
    if (!this.isServing) return
    if (connection.state === ConnectionState.FRESH) {
      this.connect(connection, request)
      return
    }
    if (!request.readHeader()) {
      connection.refuse(`a request of ${request.frameLength} bytes, which is shorter than a header`)
      return
    }
    const op = connection.hasKeeperFlags === true ? standsFor(request.op) : request.op
    const { metrics } = this.context
    metrics.requests.operations.count(op)
    if (metrics.pathSampler !== null) metrics.pathSampler.count(request)
    if (this.times.waitedMs > this.lateAfterMs && mayBeLate(op)) this.refuseLate(connection, request)
    else if (isWriteOp(op) || !isClientOp(op)) this.handleWrite(connection, request, op)
    else if (connection.queue.size === 0 && op !== Op.auth && op !== Op.sasl && op !== this.forwardedSync) {
      if (this.isServed(connection, request)) this.answer(connection, request)
    } else this.handleOther(connection, request)
  }

  private connect(connection: ClientConnection, request: RequestCursor): void {
    try {
      this.handshake.connect(connection, request.record)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      connection.refuse(`a malformed connect request: ${error.message}`)
    }
    this.limits.check()
  }

  // --- reads -----------------------------------------------------------------------------------

  private answer(connection: ClientConnection, request: RequestCursor): void {
    this.readReplies.reply(connection, request, this.times.nowMs)
    this.times.answeredCount++
  }

  /** Queues the request behind the connection's pending writes. */
  private defer(connection: ClientConnection, request: RequestCursor): void {
    const { metrics } = this.context
    const writeBytesMax = Math.max(metrics.flow.unapplied.bytes, this.limits.largestWriteCost)
    connection.queue.pushFrame(request, this.reads.costOf(connection, request, writeBytesMax))
    this.limits.deferredReads++
    this.limits.check()
  }

  /** Answers a request that was deferred. */
  answerDeferred(connection: ClientConnection, request: RequestCursor): void {
    const { metrics } = this.context
    const { nowMs } = this.times
    this.limits.deferredReads--
    request.readHeader()
    // The read uses the identities that the client had when it sent the request. It is answered even if the session has ended
    // since.
    const { identities } = connection
    connection.identities = connection.queue.takeIdentities() ?? identities
    this.readReplies.reply(connection, request, nowMs)
    connection.identities = identities
    if (request.op === Op.closeSession && connection.session !== null) this.sessions.closedLocally(connection, connection.session)
    const latencyMs = nowMs - request.arrivedMs
    metrics.requests.latency.record(latencyMs)
    metrics.requests.readLatencyMs.record(latencyMs)
    metrics.requests.readWaitMs.record(latencyMs)
  }

  /** Answers a request that has waited too long with an error, keeping the order of replies. */
  private refuseLate(connection: ClientConnection, request: RequestCursor): void {
    if (!this.isServed(connection, request)) return
    this.context.metrics.throttle.throttledOps++
    const late = lateRequest(request)
    if (connection.queue.size === 0) this.answer(connection, late)
    else this.defer(connection, late)
  }

  /** Handles authentication, forwarded syncs, and reads that must wait for writes. */
  private handleOther(connection: ClientConnection, request: RequestCursor): void {
    const { op } = request
    if (op === Op.auth) this.authentication.authenticate(connection, request)
    else if (op === Op.sasl) this.authentication.exchangeSasl(connection, request)
    else if (!this.isServed(connection, request)) return
    else if (op === this.forwardedSync) this.forwardSync(connection, request)
    else this.defer(connection, request)
  }

  private forwardSync(connection: ClientConnection, request: RequestCursor): void {
    connection.queue.pushMark()
    request.sessionId = connection.session?.id ?? 0n
    this.context.writes.submitSync?.(connection, request)
    this.limits.check()
  }

  /**
   * Whether the client's read may be answered. A client whose session has ended gets no reply, and finds out when it reconnects.
   */
  private isServed(connection: ClientConnection, { xid }: RequestCursor): boolean {
    if (connection.session === null || connection.session.isClosing) return false
    return !this.isAuthenticationMandatory || this.authentication.isAdmitted(connection, xid)
  }

  // --- writes ----------------------------------------------------------------------------------

  private handleWrite(connection: ClientConnection, request: RequestCursor, op: number): void {
    const { xid } = request
    if (!this.authentication.isAdmitted(connection, xid)) return
    if (!isClientOp(op)) {
      this.context.logger.warn(`Closing ${connection.name}: it sent operation ${op}, which is not a client operation`)
      this.authentication.writeHeader(connection, xid, -1, ErrorCode.UNIMPLEMENTED)
      connection.end()
      return
    }
    const { session } = connection
    // The client of a closing session gets no reply, and finds out when it reconnects.
    if (session === null || session.isClosing) return
    const refusal = this.limits.refusalOfLength(request.frameLength)
    if (refusal !== null) {
      connection.refuse(refusal)
      return
    }
    if (session.isLocal && this.isAnsweredLocally(connection, session, request)) return
    if (op === Op.closeSession) this.sessions.close(connection, session, request)
    else this.submit(connection, session.id, request)
    this.limits.check()
  }

  private submit(connection: ClientConnection, sessionId: bigint, request: RequestCursor): void {
    const { auditTrail, metrics, writes } = this.context
    const cost = this.limits.admitWrite(request.frameLength, this.times.nowMs)
    connection.queue.pushMark(request.op === Op.multi ? estimateMultiOps(request.record) : 0, cost)
    request.sessionId = sessionId
    const mayUseKeeper = connection.hasKeeperFlags === true && request.op === Op.multi
    request.identities = mayUseKeeper ? [...connection.identities, KEEPER_EXTENSIONS_IDENTITY] : connection.identities
    request.timeMs = this.times.wallClockMs()
    if (auditTrail !== null) {
      auditTrail.requested(connection, request)
      request.rewind()
    }
    const { preparedBytes } = metrics.flow
    writes.submit(connection, request)
    this.limits.writeSubmitted(cost, metrics.flow.preparedBytes - preparedBytes, this.times.nowMs)
  }

  /** Answers a local session's closeSession or ephemeral create without a transaction. Returns false if the request needs one. */
  private isAnsweredLocally(connection: ClientConnection, session: Session<ClientConnection>, request: RequestCursor): boolean {
    const { local } = this.context
    if (request.op !== Op.closeSession) {
      const rule = local?.ephemerals ?? 'pass'
      const isEphemeral = rule !== 'pass' && createsEphemeral(request.op, request.record)
      request.rewind()
      if (!isEphemeral) return false
      if (rule === 'upgrade') {
        this.sessions.upgrade(connection, session)
        return false
      }
    }
    if (connection.queue.size > 0) {
      this.defer(connection, request)
      return true
    }
    this.answer(connection, request)
    if (request.op === Op.closeSession && connection.session !== null) this.sessions.closedLocally(connection, connection.session)
    return true
  }
}

/** Whether a request may be refused for waiting too long. Authentication, pings and closeSession never are. */
function mayBeLate(op: number): boolean {
  return isClientOp(op) && op !== Op.ping && op !== Op.closeSession && op !== Op.auth && op !== Op.sasl
}

/** No operation has this number. */
const NO_SYNC = -128
/** A stand-in frame (int xid, int operation) for a request that has waited too long. */
const LATE_FRAME = new Uint8Array(8)
const LATE_FRAME_VIEW = new DataView(LATE_FRAME.buffer)
const LATE = new RequestCursor()

function lateRequest({ xid, arrivedMs }: RequestCursor): RequestCursor {
  LATE_FRAME_VIEW.setInt32(0, xid)
  LATE_FRAME_VIEW.setInt32(4, OP_THROTTLED)
  LATE.moveTo(LATE_FRAME, LATE_FRAME_VIEW, 0, LATE_FRAME.length)
  LATE.readHeader()
  LATE.arrivedMs = arrivedMs
  return LATE
}
