// Passes the writes and syncs of a member's own clients to the leader, and keeps their bytes until the reply. They outlive the member's
// roles, which supply only the `RequestSender`. `UnansweredRequests` decides which transaction answers a write, and when it is sent again.

import {
  type Identity,
  type OriginalMultiOp,
  opsLoggedAsOtherType,
  type Session,
  type UnansweredRequest,
  UnansweredRequests,
} from '@tskeeper/core'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { ErrorCode, Op } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Clock } from '../runtime/runtime.ts'
import type { OutstandingRequestView } from '../status/server-view.ts'
import type { SlowRequestCollector } from '../telemetry/tracing/slow-requests.ts'
import { AppliedWriteWaiters } from './applied-waiters.ts'
import type { CommitStage } from './commit-stage.ts'
import { PendingWriteBuffer } from './pending-write-buffer.ts'
import { syncReplyOf } from './sync-reply.ts'
import type { NewSessionInfo, WritePath } from './write-path.ts'
import { type RequestSentToLeader, traceSync } from './write-traces.ts'

/** The bytes before a request's record in a packet: long session id, int xid, int opcode. */
const REQUEST_PREFIX_SIZE = 16

/** Passes requests to the leader: over a learner's link, or into the leader's own pipeline. */
export interface RequestSender
  extends Pick<WritePath, 'submit' | 'submitCreateSession' | 'submitCloseSession' | 'sessionResumed'> {
  /** The largest request that the leader accepts, in bytes of packet data. */
  readonly requestBytesMax: number
  /** True if the leader answers a sync only after a quorum has confirmed its leadership. */
  readonly areSyncsConfirmed: boolean
  /** The leader's pipeline, which has the writes of all members; null on a learner. */
  readonly pipeline: Pick<WritePath, 'inProcess' | 'whenApplied' | 'outstanding'> | null
  sendSync(sessionId: bigint): void
  /** Reports that a request was refused because it is larger than `requestBytesMax`. */
  tooLong(sessionId: bigint, op: number, bytes: number): void
}

/** A client's unanswered request. */
export interface ForwardedRequest extends RequestSentToLeader, UnansweredRequest {
  readonly connection: ClientConnection
  /** The client's identities when the request arrived. */
  readonly identities: readonly Identity[]
  /** The position of a write's record in `PendingWriteBuffer`, and its length. */
  readonly recordAt: number
  readonly recordLength: number
  /** The request's size if it counts as large, or else 0. */
  readonly largeBytes: number
  /** The prepared reply body for a sync or a refused write (refused writes are queued like syncs). Null for other writes. */
  echo: Uint8Array | null
  /** For an answered multi: the requested ops that the leader logged under a different op type. Otherwise null. */
  requestedOps: readonly OriginalMultiOp[] | null
}

type ForwardedRequestInfo = Pick<RequestCursor, 'sessionId' | 'xid' | 'op' | 'arrivedMs'>

export class ForwardedRequests implements WritePath {
  readonly unanswered: UnansweredRequests<ForwardedRequest> = new UnansweredRequests({
    sendSync: (sessionId) => this.sender?.sendSync(sessionId),
    sendAgain: (request) => this.sendAgain(request),
    mayReply: () => !this.commits.isBusy,
    replyToSync: (sync) => this.answerSync(sync),
    removed: (write) => this.removed(write),
    disconnect: (write) => write.connection.destroy(),
  })
  largeRequestBytes = 0
  /** Null while the member has no leader. Requests then wait here. */
  private sender: RequestSender | null = null
  private readonly commits: CommitStage
  private readonly clock: Clock
  private readonly slowRequests: SlowRequestCollector | null
  private readonly writes = this.unanswered.writes
  private readonly syncs = this.unanswered.syncs
  private readonly records = new PendingWriteBuffer()
  /** Reads the stored record of a pending write. */
  private readonly cursor = new RequestCursor()
  private readonly appliedWaiters = new AppliedWriteWaiters()
  private nextLargeBytes = 0

  constructor(commits: CommitStage, clock: Clock, slowRequests: SlowRequestCollector | null = null) {
    this.commits = commits
    this.clock = clock
    this.slowRequests = slowRequests
  }

  // --- requests to the leader ------------------------------------------------------------------

  get inProcess(): number {
    return (this.sender?.pipeline?.inProcess ?? this.writes.size) + this.syncs.size
  }

  addLargeRequest(length: number): void {
    this.nextLargeBytes = length
  }

  submit(connection: ClientConnection, request: RequestCursor): void {
    const recordAt = this.records.add(request.record, this.writes.peek()?.recordAt ?? this.records.end)
    this.send(this.forwarded(connection, request, recordAt, null, request.identities), request)
  }

  /**
   * Refuses a request that is so large that the leader would close the link. A sync is sent instead, so that the error reply
   * follows the replies to the client's earlier requests.
   */
  private send(write: ForwardedRequest, request: RequestCursor): void {
    const { sender } = this
    const bytes = REQUEST_PREFIX_SIZE + write.recordLength
    if (sender !== null && bytes > sender.requestBytesMax) {
      write.echo = NO_BYTES
      this.sendSync(write)
      sender.tooLong(write.sessionId, write.op, bytes)
      return
    }
    this.addWrite(write)
    sender?.submit(write.connection, request)
  }

  private addWrite(write: ForwardedRequest): void {
    this.writes.push(write)
    this.largeRequestBytes += write.largeBytes
  }

  private sendSync(sync: ForwardedRequest): void {
    this.syncs.push(sync)
    this.sender?.sendSync(sync.sessionId)
  }

  submitCreateSession(connection: ClientConnection | null, session: NewSessionInfo, timeMs: number, arrivedMs: number): void {
    const info = { sessionId: session.id, xid: 0, op: Op.createSession, arrivedMs }
    if (connection !== null) this.addWrite(this.forwarded(connection, info, this.records.end, null))
    this.sender?.submitCreateSession(connection, session, timeMs, arrivedMs)
  }

  sessionResumed(session: Session<ClientConnection>): boolean {
    return this.sender?.sessionResumed?.(session) ?? true
  }

  submitCloseSession(
    connection: ClientConnection | null,
    sessionId: bigint,
    xid: number,
    timeMs: number,
    arrivedMs: number,
  ): void {
    const info = { sessionId, xid, op: Op.closeSession, arrivedMs }
    if (connection !== null) this.addWrite(this.forwarded(connection, info, this.records.end, null))
    this.sender?.submitCloseSession(connection, sessionId, xid, timeMs, arrivedMs)
  }

  /** Forwards a client's sync. `replyToSync` sends the reply. */
  submitSync(connection: ClientConnection, request: RequestCursor): void {
    // Without a leader, assume confirmed syncs: a connection survives a failover only if the next leader confirms them.
    const echo = syncReplyOf(request.record, this.sender?.areSyncsConfirmed ?? true)
    this.sendSync(this.forwarded(connection, request, this.records.end, echo))
  }

  /** The request's record, if it has one, is the last one in `records` and begins at `recordAt`. */
  private forwarded(
    connection: ClientConnection,
    info: ForwardedRequestInfo,
    recordAt: number,
    echo: Uint8Array | null,
    identities: readonly Identity[] = connection.identities,
  ): ForwardedRequest {
    const largeBytes = this.nextLargeBytes
    this.nextLargeBytes = 0
    return {
      serial: this.unanswered.nextSerial(),
      connection,
      sessionId: info.sessionId,
      identities,
      xid: info.xid,
      op: info.op,
      arrivedMs: info.arrivedMs,
      sentMs: this.slowRequests === null ? 0 : this.clock.monotonicMs(),
      recordAt,
      recordLength: this.records.end - recordAt,
      largeBytes,
      echo,
      requestedOps: null,
      isDoubted: false,
    }
  }

  *outstanding(): Generator<OutstandingRequestView> {
    const nowMs = this.clock.monotonicMs()
    const pipeline = this.sender?.pipeline ?? null
    if (pipeline !== null) yield* pipeline.outstanding()
    for (const ring of pipeline === null ? [this.writes, this.syncs] : [this.syncs]) {
      for (let i = 0; i < ring.size; i++) {
        const request = ring.at(i)
        if ('released' in request) continue
        const { sessionId, op, xid, arrivedMs } = request
        yield { sessionId, opcode: op, cxid: xid, zxid: 0, path: null, ageMs: nowMs - arrivedMs }
      }
    }
  }

  // --- replies ---------------------------------------------------------------------------------

  private answerSync(sync: ForwardedRequest): void {
    const code = sync.op === Op.sync ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
    const nowMs = this.clock.monotonicMs()
    this.commits.answer(sync.connection, sync, code, sync.echo ?? NO_BYTES, nowMs)
    if (this.slowRequests !== null) traceSync(this.slowRequests, sync, nowMs)
  }

  /** Removes and returns the forwarded write that the transaction at `start` answers. Returns null if there is none. */
  takeAnswered(view: DataView, start: number): ForwardedRequest | null {
    const write = this.unanswered.applyWrite(view, start)
    if (write === null) return null
    if (write.op === Op.multi) write.requestedOps = opsLoggedAsOtherType(this.cursorAt(write).record)
    return this.unanswered.takeOldest()
  }

  private removed(write: ForwardedRequest): void {
    this.largeRequestBytes -= write.largeBytes
    if (this.writes.size === 0) this.records.clear()
  }

  forgetWritesOf(sessionId: bigint): void {
    this.unanswered.forgetWritesOf(sessionId)
  }

  /** On a learner, this also waits for the syncs that were sent so far. */
  whenApplied(done: () => void): void {
    const pipeline = this.sender?.pipeline ?? null
    if (pipeline === null) this.whenAnswered(done)
    else pipeline.whenApplied(done)
  }

  /** Calls `done` when all requests so far are answered, synchronously if they already are. Never calls it after `detach`. */
  whenAnswered(done: () => void): void {
    if (this.writes.size + this.syncs.size === 0) done()
    else this.appliedWaiters.add(this.unanswered.nextSerial(), done)
  }

  /** Runs the `whenAnswered` callbacks whose requests are all answered. */
  notifyWaiters(): void {
    if (this.appliedWaiters.isEmpty) return
    const oldestWrite = this.writes.peek()?.serial ?? Number.POSITIVE_INFINITY
    const oldestSync = this.syncs.peek()?.serial ?? Number.POSITIVE_INFINITY
    this.appliedWaiters.reached(Math.min(oldestWrite, oldestSync) - 1)
  }

  // --- failover --------------------------------------------------------------------------------

  detach(): void {
    this.sender = null
    this.appliedWaiters.clear()
    this.unanswered.detach()
  }

  attach(sender: RequestSender, epoch: number): void {
    this.sender = sender
    this.largeRequestBytes = 0
    this.unanswered.attach(sender.pipeline === null ? 'following' : 'leading', epoch)
    if (this.writes.size === 0) this.records.clear()
  }

  private sendAgain(request: ForwardedRequest): void {
    const { connection, sessionId, xid, op, arrivedMs } = request
    if (request.echo !== null) this.sendSync(request)
    else if (op !== Op.closeSession) this.send(request, this.cursorAt(request))
    else {
      this.addWrite(request)
      this.sender?.submitCloseSession(connection, sessionId, xid, this.clock.nowMs(), arrivedMs)
    }
  }

  private cursorAt({ sessionId, identities, xid, op, arrivedMs, recordAt, recordLength }: ForwardedRequest): RequestCursor {
    this.records.read(recordAt, recordLength, this.cursor.record)
    return Object.assign(this.cursor, { sessionId, identities, xid, op, arrivedMs, timeMs: this.clock.nowMs() })
  }
}
