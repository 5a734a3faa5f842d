// The last stage of a write, in every role: applies a committed transaction to the database, and answers the client if it is connected to
// this server. A short transaction is applied at once. A long one is applied in steps, so that reads can be served in between.
//
// `apply` begins a change of the tree: I/O threads stop reading it, and replies collect in their buffers. `sendReplies` ends the change.
// A pipeline calls it after each batch, and an extra call is harmless.

import {
  byteAreaOf,
  type ChangeHints,
  changeCountOf,
  changesPerStep,
  type Database,
  isLongTransaction,
  type OriginalMultiOp,
  type Steps,
} from '@tskeeper/core'
import { assert } from '@tskeeper/protocol/basics'
import { ErrorCode, Op, RESUMPTION_CXID, txnCxid } from '@tskeeper/protocol/server'
import type { AuditTrail } from '../audit/audit-trail.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { Clock } from '../runtime/runtime.ts'
import { type Scheduler, type Task, TaskPriority, type TaskSliceHooks } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { type ReplyContext, WriteReplies } from './write-replies.ts'
import { recordMultiTraffic, recordWriteTraffic } from './write-traffic.ts'

/** A committed transaction and the request that it answers. Each pipeline reuses one instance, to avoid an allocation for each write. */
export class CommittedTransaction implements ReplyContext {
  /** The transaction is `bytes[start, end)`. Neither these bytes nor this object may change until it is finished. */
  bytes: Uint8Array = new Uint8Array(0)
  view: DataView = new DataView(this.bytes.buffer)
  start = 0
  end = 0
  /** The nodes that the preparer has already looked up are `hints[firstHint, hintEnd)`. Null if there are no hints. */
  hints: ChangeHints | null = null
  firstHint = 0
  hintEnd = 0
  /** Null unless a client of this server waits for the reply. The following fields describe that client's request. */
  connection: ClientConnection | null = null
  op = 0
  xid = 0
  arrivedMs = 0
  /** The ops of a multi that are logged with another type; null if there are none. */
  requestedOps: readonly OriginalMultiOp[] | null = null
}

export interface CommitStageDeps {
  readonly database: Database
  readonly clock: Clock
  readonly metrics: ServerMetrics
  /** Null if the server keeps no audit log. */
  readonly audit: AuditTrail | null
  readonly scheduler: Scheduler
  /** The hooks that run before and after the tree is changed. */
  readonly sliceHooks: TaskSliceHooks
  /** Called when a transaction has left background work for `Database.cleanUp`. */
  readonly onCleanupDue: () => void
  /** Called when a createSession is applied, so that its client can be answered. */
  readonly onSessionCreated: (connection: ClientConnection, arrivedMs: number) => void
  /** Called when the record of a session's resumption is applied, on whichever server the client has resumed it. */
  readonly onSessionResumed: (sessionId: bigint, zxid: number) => void
  /** Called before the reply to a successful reconfig is written. */
  readonly onReconfigured?: ((connection: ClientConnection) => void) | undefined
  /** Called when a closeSession is applied. `connection` and `reply` are null unless a client of this server sent it. */
  readonly onSessionClosed: (sessionId: bigint, connection: ClientConnection | null, reply: (() => void) | null) => void
}

export class CommitStage {
  /** The most work that may be applied in one turn of the event loop: see `writeApplyCostOf`. */
  readonly loadMax: number
  /** True from the start of a long transaction until its reply is written. */
  isBusy = false
  /** False while transactions are applied that may never be committed. */
  isAuditing = true
  /** How many sessions have been opened or resumed so far, on any member. */
  connectCount = 0
  private readonly deps: CommitStageDeps
  private readonly replies: WriteReplies
  private task: Task | null = null

  constructor(deps: CommitStageDeps) {
    this.deps = deps
    const { limits } = deps.scheduler
    this.loadMax = deps.audit === null ? limits.loadMax : limits.auditedLoadMax
    this.replies = new WriteReplies(deps.database, deps.metrics)
  }

  /**
   * Applies a transaction. Returns true if that happened at once; the caller must then call `finish`.
   *
   * Returns false if the transaction is long and will be applied and finished in steps. `inSteps` wraps these steps with the caller's
   * continuation, and the caller must apply nothing else until then. A caller that cannot wait passes null.
   */
  apply(transaction: CommittedTransaction, inSteps: ((applying: Steps) => Steps) | null, nowMs: number): boolean {
    const { database, scheduler, sliceHooks } = this.deps
    const { bytes, view, start, end, connection, op } = transaction
    assert(!this.isBusy, 'a transaction must not be applied while a long transaction is in progress')
    assert(
      connection === null || txnCxid(view, start) === transaction.xid,
      'a transaction must have the xid of the request that it answers',
    )
    sliceHooks.before(nowMs)
    this.deps.metrics.flow.appliedBytes += end - start
    this.expectResults(connection !== null && op === Op.multi, transaction.requestedOps)
    if (inSteps !== null && isLongTransaction(database.tree, changeCountOf(database.tree, view, start))) {
      this.isBusy = true
      this.task = scheduler.run(
        inSteps(this.applyInSteps(bytes.subarray(start, end), transaction)),
        TaskPriority.HIGH,
        sliceHooks,
      )
      return false
    }
    this.applyAtOnce(transaction)
    return true
  }

  /** Begins a tree change ahead of `apply`. `nowMs` is used to compute the latency of requests that are answered in between. */
  begin(nowMs: number): void {
    this.deps.sliceHooks.before(nowMs)
  }

  /** Sends the replies and events so far, and resumes the connections that waited for them. */
  sendReplies(): void {
    this.deps.sliceHooks.after()
  }

  /** Runs `change`, which may change the tree without a transaction. */
  changing(change: () => void): void {
    this.begin(this.deps.clock.monotonicMs())
    change()
    this.sendReplies()
  }

  /** Runs the remaining steps of a long transaction now, if there is one. */
  finishSteps(): void {
    this.task?.finish()
  }

  /** Tells the database whether to keep the results of a multi for its reply. */
  private expectResults(isAnswered: boolean, requestedOps: readonly OriginalMultiOp[] | null): void {
    const { multi } = this.deps.database
    const { multiResults } = this.replies
    if (isAnswered) multiResults.reset()
    multi.results = isAnswered ? multiResults : null
    multi.requestedOps = requestedOps
  }

  private applyAtOnce({ bytes, view, start, end, hints, firstHint, hintEnd }: CommittedTransaction): void {
    const { audit, database, metrics } = this.deps
    if (audit !== null && this.isAuditing) audit.applying(bytes, view, start, end)
    database.apply(bytes, view, start, end, hints, firstHint, hintEnd)
    if (database.code === ErrorCode.OK) recordWriteTraffic(metrics.requests.writeTraffic, database.type, view, start)
  }

  /** Not a generator itself, because the database must be marked as `unfinished` before the first step runs. */
  private applyInSteps(bytes: Uint8Array, transaction: CommittedTransaction): Steps {
    const { audit, database } = this.deps
    const { view } = byteAreaOf(bytes)
    const before = audit !== null && this.isAuditing ? audit.applyingInSteps(bytes, view, 0, bytes.length) : null
    return this.finishAfter(database.applyInSteps(bytes, view, 0, bytes.length, before), view, transaction)
  }

  private *finishAfter(applying: Steps, view: DataView, transaction: CommittedTransaction): Steps {
    const { audit, clock, database, metrics } = this.deps
    const { connection, op, xid } = transaction
    yield* applying
    if (database.type === Op.multi && database.code === ErrorCode.OK)
      yield* recordMultiTraffic(metrics.requests.writeTraffic, view, changesPerStep(database.tree))
    if (audit !== null && connection !== null) yield* audit.answeredInSteps(connection, op, xid)
    this.isBusy = false
    this.finishAudited(connection, transaction, clock.monotonicMs())
  }

  /** Writes the audit entry and the reply for a transaction. Call after `apply` has returned true. */
  finish(transaction: CommittedTransaction, nowMs: number): void {
    const { audit } = this.deps
    const { connection } = transaction
    if (audit !== null && connection !== null && this.isAuditing) audit.answered(connection, transaction.op, transaction.xid)
    this.finishAudited(connection, transaction, nowMs)
  }

  private finishAudited(connection: ClientConnection | null, request: CommittedTransaction, nowMs: number): void {
    const { database } = this.deps
    this.deps.metrics.flow.unapplied.left(database.appliedZxid)
    if (database.tree.quotas.hasNewCount) this.awaitCount(connection)
    if (database.tree.compaction.isDue) this.deps.onCleanupDue()
    if (database.type === Op.createSession) this.connectCount++
    if (database.type === Op.reconfig && connection !== null) this.deps.onReconfigured?.(connection)
    // Handle closeSession even if no local client sent it, because a learner has no other way to learn that a session has ended.
    if (database.type === Op.closeSession) this.sessionClosed(connection, request, nowMs)
    else if (database.type === Op.createSession && txnCxid(request.view, request.start) === RESUMPTION_CXID)
      this.deps.onSessionResumed(database.sessionId, database.appliedZxid)
    else if (connection === null) return
    else if (request.op === Op.createSession) this.deps.onSessionCreated(connection, request.arrivedMs)
    else this.replies.reply(connection, request, nowMs)
  }

  /**
   * Delays the reply to a request that creates a quota until the subtree's usage has been counted. The client then reads correct
   * usage figures.
   */
  private awaitCount(connection: ClientConnection | null): void {
    const slot = connection?.reserveSlot()
    this.deps.database.tree.quotas.afterCounts(() => slot?.close())
    this.deps.onCleanupDue()
  }

  /** A separate method, because V8 would otherwise allocate the closure's variables on every call of `finishAudited`. */
  private sessionClosed(connection: ClientConnection | null, request: ReplyContext, nowMs: number): void {
    const reply = connection === null ? null : (): void => this.replies.reply(connection, request, nowMs)
    this.deps.onSessionClosed(this.deps.database.sessionId, connection, reply)
  }

  /** Answers a request that has no transaction. `body` is the reply without its header. */
  answer(connection: ClientConnection, request: ReplyContext, code: number, body: Uint8Array, nowMs: number): void {
    assert(!this.isBusy, 'a reply must not be sent while a long transaction is in progress')
    if (code !== ErrorCode.OK) this.deps.audit?.answered(connection, request.op, request.xid, code)
    this.replies.replyWith(connection, request, code, body, nowMs)
  }
}
