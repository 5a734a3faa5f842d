// The writes and syncs of a member's own clients, from their arrival until their reply. They outlive the member's roles: the current
// role only supplies the `RequestSender`, which passes them to the leader.
//
// The leader handles a member's requests in order and creates exactly one transaction for each write, even for a failed one. So
// transactions arrive in the order of the writes. Syncs are ordered separately.
//
// When the member loses its leader, the oldest of its unanswered writes may be in the next leader's history, where their transactions
// answer them. Once the member has applied that history, the others can never commit, and `attach` sends them again.
//
// A transaction identifies its request only by session id and xid. A client that moves its session to this server opens a new
// connection, whose xids start again. Requests that it sent through its old server may still be in flight with the same xids. The
// learner waits for those that have already reached the leader before it serves the new connection (`awaitOlderRequests`). Those
// that reach the leader later become SESSION_MOVED transactions. Such a transaction is ambiguous: it may also answer a request
// from this server, if the session has moved again. The learner marks that request as doubted and sends a sync. The doubt is
// resolved by a later transaction, or at the latest by the answer to the sync.
//
// In the other direction, the transactions of a session's next connection may have the xids of writes that still wait here. The record
// of the resumption precedes these transactions, and `forgetWritesOf` then keeps them from answering such writes.

import { type AskedPart, askedPartsOf, type Identity, Ring, type Session } from '@tskeeper/core'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { ErrorCode, Op, TXN_HEADER_SIZE, txnCxid, txnSessionId, txnType } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Clock } from '../runtime/runtime.ts'
import type { OutstandingRequestView } from '../telemetry/server-view.ts'
import type { SlowRequests } from '../telemetry/tracing/slow-requests.ts'
import { AppliedWaiters } from './applied-waiters.ts'
import type { CommitStage } from './commit-stage.ts'
import { KeptRecords } from './kept-records.ts'
import { syncReplyOf } from './sync-reply.ts'
import type { SessionFacts, SyncPath, WritePath } from './write-path.ts'
import { type SentRequest, traceSync } from './write-traces.ts'

/** The bytes before a request's record in a packet: long session id, int xid, int opcode. */
const REQUEST_PREFIX_SIZE = 16
/** Connections with requests in process pause while the records of all unanswered writes are longer than this. */
const RECORD_BYTES_MAX = 32 * 1024 * 1024

/** Passes requests to the leader: over a learner's link, or into the leader's own pipeline. */
export interface RequestSender
  extends Pick<WritePath, 'submit' | 'submitCreateSession' | 'submitCloseSession' | 'sessionResumed'> {
  /** The largest request that the leader accepts, in bytes of packet data. */
  readonly requestBytesMax: number
  /** True if the leader answers a sync only after a quorum has confirmed its leadership. */
  readonly areSyncsConfirmed: boolean
  /** The writes of all members, if this server is the leader. */
  readonly pipeline: Pick<WritePath, 'inProcess' | 'whenApplied' | 'outstanding'> | null
  sendSync(sessionId: bigint): void
  /** Reports that a request was refused because it is larger than `requestBytesMax`. */
  tooLong(sessionId: bigint, op: number, bytes: number): void
}

/** A client's unanswered request. */
export interface ForwardedRequest extends SentRequest {
  /** A sequence number that writes and syncs share. */
  readonly serial: number
  readonly sessionId: bigint
  /** The client's identities when the request arrived. */
  readonly identities: readonly Identity[]
  /** The position of a write's record in `KeptRecords`, and its length. */
  readonly recordAt: number
  readonly recordLength: number
  /** The request's size if it counts as large, or else 0. */
  readonly largeBytes: number
  /** The body of the reply to a sync, or to a refused write, which is queued with the syncs. Null for other writes. */
  echo: Uint8Array | null
  /** The parts of an answered multi that the leader has logged with another type, or null. */
  askedParts: readonly AskedPart[] | null
  /**
   * True if a matching SESSION_MOVED transaction has arrived. That transaction counts as the answer unless another matching one
   * follows.
   */
  isDoubted: boolean
}

/** A sync that this server sent for its own purposes, or for an observer's client. */
interface ForwardedSync {
  readonly serial: number
  readonly released: () => void
}

type RequestFacts = Pick<RequestCursor, 'sessionId' | 'xid' | 'op' | 'arrivedMs'>

export class ForwardedRequests implements WritePath, SyncPath {
  largeRequestBytes = 0
  /** Null while the member has no leader. Requests then wait here. */
  private sender: RequestSender | null = null
  private readonly commits: CommitStage
  private readonly clock: Clock
  private readonly slowRequests: SlowRequests | null
  private readonly writes = new Ring<ForwardedRequest>()
  private readonly syncs = new Ring<ForwardedRequest | ForwardedSync>()
  /** The number of syncs that the leader has answered, but this server has not. */
  private releasedCount = 0
  private readonly records = new KeptRecords()
  /** Reads a kept record. */
  private readonly cursor = new RequestCursor()
  /** The `serial` of the last request or sync. */
  private lastSerial = 0
  /** While there is no sender: the `serial` of the last request that a leader may have received. */
  private sentSerial = 0
  /** The `serial` of the last sync that this server sent because of a doubted request. */
  private doubtSerial = 0
  /** For sessions that were resumed while writes waited: the `serial` up to which their writes are forgotten, in ascending order. */
  private readonly forgottenSerials = new Map<bigint, number>()
  private readonly appliedWaiters = new AppliedWaiters()
  private nextLargeBytes = 0

  constructor(commits: CommitStage, clock: Clock, slowRequests: SlowRequests | null = null) {
    this.commits = commits
    this.clock = clock
    this.slowRequests = slowRequests
  }

  // --- the way there ---------------------------------------------------------------------------

  get inProcess(): number {
    return (this.sender?.pipeline?.inProcess ?? this.writes.size) + this.syncs.size
  }

  get isFull(): boolean {
    return this.writes.size > 0 && this.records.end - this.writes.at(0).recordAt > RECORD_BYTES_MAX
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

  submitCreateSession(connection: ClientConnection | null, session: SessionFacts, timeMs: number, arrivedMs: number): void {
    const facts = { sessionId: session.id, xid: 0, op: Op.createSession, arrivedMs }
    if (connection !== null) this.addWrite(this.forwarded(connection, facts, this.records.end, null))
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
    const facts = { sessionId, xid, op: Op.closeSession, arrivedMs }
    if (connection !== null) this.addWrite(this.forwarded(connection, facts, this.records.end, null))
    this.sender?.submitCloseSession(connection, sessionId, xid, timeMs, arrivedMs)
  }

  /** Forwards a client's sync. `releaseSync` sends the reply. */
  submitSync(connection: ClientConnection, request: RequestCursor): void {
    // A connection outlives its leader only if the next one confirms syncs.
    const echo = syncReplyOf(request.record, this.sender?.areSyncsConfirmed ?? true)
    this.sendSync(this.forwarded(connection, request, this.records.end, echo))
  }

  /** The request's record, if it has one, is the last one in `records` and begins at `recordAt`. */
  private forwarded(
    connection: ClientConnection,
    facts: RequestFacts,
    recordAt: number,
    echo: Uint8Array | null,
    identities: readonly Identity[] = connection.identities,
  ): ForwardedRequest {
    const largeBytes = this.nextLargeBytes
    this.nextLargeBytes = 0
    return {
      serial: ++this.lastSerial,
      connection,
      sessionId: facts.sessionId,
      identities,
      xid: facts.xid,
      op: facts.op,
      arrivedMs: facts.arrivedMs,
      sentMs: this.slowRequests === null ? 0 : this.clock.monotonicMs(),
      recordAt,
      recordLength: this.records.end - recordAt,
      largeBytes,
      echo,
      askedParts: null,
      isDoubted: false,
    }
  }

  /** Calls `released` when the leader answers a sync that the caller sends, for example for an observer's client. */
  awaitSync(released: () => void): void {
    this.syncs.push({ serial: ++this.lastSerial, released })
  }

  /**
   * Call when a session moves to this server. The leader may still hold requests that the client sent through its old server.
   * After this call, `whenApplied` also waits for those requests.
   */
  awaitOlderRequests(sessionId: bigint): void {
    this.sendOwnSync(sessionId, NOTHING)
  }

  private sendOwnSync(sessionId: bigint, released: () => void): void {
    this.awaitSync(released)
    this.sender?.sendSync(sessionId)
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

  // --- the way back ----------------------------------------------------------------------------

  /** Handles the leader's answer to the oldest sync. Returns false if no sync is waiting. */
  releaseSync(): boolean {
    if (this.syncs.size === this.releasedCount) return false
    this.releasedCount++
    this.answerReleased()
    return true
  }

  /** Answers the released syncs, unless they must wait for the reply to a long transaction. */
  answerReleased(): void {
    while (this.releasedCount > 0 && !this.commits.isBusy) {
      this.releasedCount--
      const sync = this.syncs.shift() as ForwardedRequest | ForwardedSync
      if ('released' in sync) sync.released()
      else this.answerSync(sync)
    }
  }

  private answerSync(sync: ForwardedRequest): void {
    const code = sync.op === Op.sync ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
    const nowMs = this.clock.monotonicMs()
    this.commits.answer(sync.connection, sync, code, sync.echo ?? NO_BYTES, nowMs)
    if (this.slowRequests !== null) traceSync(this.slowRequests, sync, nowMs)
  }

  /** Removes and returns the forwarded write that the transaction at `start` answers. Returns null if there is none. */
  takeAnswered(view: DataView, start: number): ForwardedRequest | null {
    const { writes } = this
    let index = 0
    while (index < writes.size && this.isSkipped(view, start, writes.at(index))) index++
    if (index === writes.size) return null
    const request = writes.at(index)
    // The rule `unsent-is-unanswered`.
    if (!isAnswer(view, start, request) || (this.sender === null && request.serial > this.sentSerial)) return null
    if (txnType(view, start) === Op.error && view.getInt32(start + TXN_HEADER_SIZE) === ErrorCode.SESSION_MOVED) {
      this.doubt(request)
      return null
    }
    // The leader answers in order, so the doubted requests before this one did fail with SESSION_MOVED.
    while (writes.at(0) !== request) this.dropOldest()
    if (this.sender === null) {
      // The expiry of a session also has the xid 0, and may have been proposed before the syncs.
      if (request.op === Op.closeSession && request.xid === 0) {
        this.dropOldest()
        return null
      }
      this.releaseSyncsBefore(request)
    }
    if (request.op === Op.multi) request.askedParts = askedPartsOf(this.cursorAt(request).record)
    return this.takeOldest()
  }

  /** Whether a write behind this one may be the one that the transaction answers. */
  private isSkipped(view: DataView, start: number, write: ForwardedRequest): boolean {
    return this.isForgotten(write) || (write.isDoubted && !isAnswer(view, start, write))
  }

  /** Removes the oldest write, because it is being answered. */
  takeOldest(): ForwardedRequest {
    const write = this.shiftWrite()
    if (this.forgottenSerials.size > 0) this.dropForgotten()
    return write
  }

  private shiftWrite(): ForwardedRequest {
    const write = this.writes.shift() as ForwardedRequest
    this.largeRequestBytes -= write.largeBytes
    if (this.writes.size === 0) this.records.clear()
    return write
  }

  /**
   * The rule `forget-at-resumption`: no transaction after the record of a resumption answers a write that the session has sent so far,
   * whether its connection is open or closed. Such a write leaves the queue when it is the oldest, so a resumption needs no search.
   */
  forgetWritesOf(sessionId: bigint): void {
    this.forgottenSerials.delete(sessionId)
    this.forgottenSerials.set(sessionId, this.lastSerial)
    this.dropForgotten()
  }

  private isForgotten({ sessionId, serial }: ForwardedRequest): boolean {
    return this.forgottenSerials.size > 0 && serial <= (this.forgottenSerials.get(sessionId) ?? 0)
  }

  private dropForgotten(): void {
    const { forgottenSerials, writes } = this
    // A leader's pipeline knows the request of each transaction, and takes each write itself.
    if ((this.sender?.pipeline ?? null) === null) while (writes.size > 0 && this.isForgotten(writes.at(0))) this.shiftWrite()
    const oldestSerial = writes.peek()?.serial ?? Number.POSITIVE_INFINITY
    for (const [sessionId, serial] of forgottenSerials) {
      if (serial >= oldestSerial) break
      forgottenSerials.delete(sessionId)
    }
  }

  /**
   * The lost leader will not answer these syncs. It proposed the write after it had received them, so the write's commit proves as
   * much as an answer.
   */
  private releaseSyncsBefore({ serial }: ForwardedRequest): void {
    while ((this.syncs.peek()?.serial ?? serial) < serial) this.releaseSync()
  }

  /** The rule `doubt-session-moved`. */
  private doubt(request: ForwardedRequest): void {
    request.isDoubted = true
    // Without a leader, `attach` resolves the doubt. Otherwise a sync that will resolve it may be in flight already.
    if (this.sender === null || request.serial < this.doubtSerial) return
    const serial = this.lastSerial + 1
    this.doubtSerial = serial
    this.sendOwnSync(request.sessionId, () => this.dropDoubted(serial))
  }

  /** Drops the doubted requests before `serial`, for which no other transaction has arrived. */
  private dropDoubted(serial: number): void {
    for (let oldest = this.writes.peek(); oldest?.isDoubted === true && oldest.serial < serial; oldest = this.writes.peek())
      this.dropOldest()
  }

  /** Closes the connection of the oldest request, because its session has moved to another server. */
  private dropOldest(): void {
    this.takeOldest().connection.destroy()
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
    else this.appliedWaiters.add(this.lastSerial, done)
  }

  /** Runs the `whenAnswered` callbacks whose requests are all answered. */
  tellWaiters(): void {
    if (this.appliedWaiters.isEmpty) return
    const oldestWrite = this.writes.peek()?.serial ?? Number.POSITIVE_INFINITY
    const oldestSync = this.syncs.peek()?.serial ?? Number.POSITIVE_INFINITY
    this.appliedWaiters.reached(Math.min(oldestWrite, oldestSync) - 1)
  }

  // --- a change of leader ----------------------------------------------------------------------

  /** The member has lost its leader. Only the clients' requests remain. */
  detach(): void {
    this.sender = null
    this.sentSerial = this.lastSerial
    this.releasedCount = 0
    this.appliedWaiters.clear()
    this.dropForgotten()
    for (const sync of takeAll(this.syncs)) if (!('released' in sync)) this.syncs.push(sync)
  }

  /** Whether the lost leader may have received a write that is still unanswered. */
  get hasSentWrites(): boolean {
    return this.writes.size > 0 && this.writes.at(0).serial <= this.sentSerial
  }

  /**
   * Sends all unanswered requests of open connections, in their order. The member must have applied every transaction that an earlier
   * sending can cause (the rule `resend-after-history`), and must have closed the connections whose sessions have moved.
   */
  attach(sender: RequestSender): void {
    this.sender = sender
    this.largeRequestBytes = 0
    const requests = [...takeAll(this.writes), ...takeAll(this.syncs)] as ForwardedRequest[]
    for (const request of requests.sort((a, b) => a.serial - b.serial))
      if (request.connection.isOpen) this.sendAgain(sender, request)
    if (this.writes.size === 0) this.records.clear()
  }

  private sendAgain(sender: RequestSender, request: ForwardedRequest): void {
    const { connection, sessionId, xid, op, arrivedMs } = request
    // The session has not moved, so a SESSION_MOVED transaction belonged to an older connection.
    request.isDoubted = false
    if (request.echo !== null) this.sendSync(request)
    else if (op !== Op.closeSession) this.send(request, this.cursorAt(request))
    else {
      this.addWrite(request)
      sender.submitCloseSession(connection, sessionId, xid, this.clock.nowMs(), arrivedMs)
    }
  }

  private cursorAt({ sessionId, identities, xid, op, arrivedMs, recordAt, recordLength }: ForwardedRequest): RequestCursor {
    this.records.read(recordAt, recordLength, this.cursor.record)
    return Object.assign(this.cursor, { sessionId, identities, xid, op, arrivedMs, timeMs: this.clock.nowMs() })
  }
}

function takeAll<T extends object>(ring: Ring<T>): T[] {
  return Array.from({ length: ring.size }, () => ring.shift() as T)
}

/** True if the transaction at `start` matches the request's session, xid and type. */
function isAnswer(view: DataView, start: number, request: ForwardedRequest): boolean {
  if (txnCxid(view, start) !== request.xid || txnSessionId(view, start) !== request.sessionId) return false
  const type = txnType(view, start)
  const isSessionOp = type === Op.createSession || type === Op.closeSession
  return !isSessionOp || type === request.op
}

const NOTHING = (): void => {}
