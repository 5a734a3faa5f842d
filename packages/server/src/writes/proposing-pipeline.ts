// The path of a write in a server that assigns zxids: a leader or a standalone server.
//
//   submit    the prepare stage checks the request against the pending view, and encodes a log entry into the current batch
//   propose   at the end of the event loop's turn the batch goes to the learners, if there are any, and into the server's own log
//   commit    when a quorum has synced the batch, the commit stage applies each transaction, watches fire, and clients get their replies
//
// A standalone server is a leader whose quorum is its own disk: the end of a sync commits the batch. A proposal does not wait for earlier
// ones, and commits come in the order of the proposals. After a disk failure nothing more is proposed or acknowledged, because the content
// of the log is unknown.

import { changesPerStep, type Database, type Steps, type TransactionPreparer } from '@tskeeper/core'
import { asError, assert } from '@tskeeper/protocol/basics'
import { ErrorCode, Op, RESUMPTION_CXID } from '@tskeeper/protocol/server'
import type { TxnLog } from '@tskeeper/storage/log/txn-log'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { ServerContext } from '../context/server-context.ts'
import type { Clock, Timers } from '../runtime/runtime.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import type { OutstandingRequestView } from '../status/server-view.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { AppliedWriteWaiters } from './applied-waiters.ts'
import { type CommitStage, CommittedTransaction } from './commit-stage.ts'
import { LogSyncScheduler, SerialWriterDetector } from './log-sync-scheduler.ts'
import { PrepareStage } from './prepare-stage.ts'
import { ProposalMetrics } from './proposal-metrics.ts'
import { ReceivedBatch } from './received-batch.ts'
import type { Replication } from './replication.ts'
import { outstandingRequestsOf, WriteBatch } from './write-batch.ts'
import type { NewSessionInfo, WritePath } from './write-path.ts'

/** The maximum number of empty batches that are kept for reuse. */
const SPARES_MAX = 8

export interface ProposingPipelineDeps {
  readonly database: Database
  readonly preparer: TransactionPreparer
  readonly commits: CommitStage
  readonly log: TxnLog
  readonly replication: Replication
  /** Called after each append to the log, so that the owner can check whether a snapshot is due. */
  readonly onAppended: () => void
  /** Called after committed transactions are applied. The owner must call `CommitStage.sendReplies`. */
  readonly onCommitted: () => void
  /** Called when the log has failed. The server must stop. */
  readonly onFailure: (error: Error) => void
}

export class ProposingPipeline implements WritePath {
  private readonly deps: ProposingPipelineDeps
  private readonly clock: Clock
  private readonly timers: Timers
  private readonly metrics: ServerMetrics
  private readonly replication: Replication
  private readonly prepare: PrepareStage
  /** Complete batches that wait to be proposed. A reconfiguration has a batch of its own. */
  private readonly sealed: WriteBatch[] = []
  /** Proposed batches that are not fully applied, oldest first. */
  private readonly proposed: WriteBatch[] = []
  private readonly spares: WriteBatch[] = []
  // Invariant until `stop`: appliedZxid <= committedZxid <= proposedZxid <= lastZxid.
  private appliedZxid: number
  private committedZxid: number
  private proposedZxid: number
  /** Monotonic time of the last commit. */
  private committedMs = 0
  private readonly syncs: LogSyncScheduler
  private readonly serialWriterDetector = new SerialWriterDetector()
  private readonly times: ProposalMetrics
  private readonly transaction = new CommittedTransaction()
  private readonly appliedWaiters = new AppliedWriteWaiters()
  private isFlushScheduled = false
  private pauseCount = 0
  private isClosed = false
  private isStopped = false
  private hasFailed = false
  /** The callback of `whenIdle` or `stop`. */
  private onIdle: (() => void) | null = null
  private readonly flushSoon = (): void => {
    this.isFlushScheduled = false
    this.flush(true)
  }
  private readonly inSteps = (applying: Steps): Steps => this.resumeAfter(applying)

  constructor({ runtime, metrics }: ServerContext, deps: ProposingPipelineDeps) {
    this.deps = deps
    this.clock = runtime.clock
    this.timers = runtime.timers
    this.metrics = metrics
    this.replication = deps.replication
    this.appliedZxid = deps.preparer.lastZxid
    this.committedZxid = this.appliedZxid
    this.proposedZxid = this.appliedZxid
    this.prepare = new PrepareStage({
      preparer: deps.preparer,
      clock: runtime.clock,
      scheduler: Scheduler.of(runtime),
      metrics,
      loadMax: deps.commits.loadMax,
      onAdded: () => this.scheduleFlush(),
      seal: () => this.seal(),
    })
    this.syncs = new LogSyncScheduler({
      log: deps.log,
      metrics: metrics.log,
      onSynced: (zxid) => this.synced(zxid),
      onFailure: (error) => this.fail(error),
    })
    this.times = new ProposalMetrics(metrics, runtime.clock, !deps.replication.isAlone)
  }

  /** The zxid that the last submitted write has, or will have. */
  get lastZxid(): number {
    return this.prepare.queue.lastZxid
  }

  get inProcess(): number {
    return this.proposedZxid - this.appliedZxid + this.unproposedCount + this.prepare.queue.size
  }

  /** The number of writes that are prepared but not yet proposed. */
  private get unproposedCount(): number {
    let { count } = this.prepare.gathering
    for (const batch of this.sealed) count += batch.count
    return count
  }

  get largeRequestBytes(): number {
    let bytes = this.prepare.largeRequestBytes
    for (const batch of this.proposed) bytes += batch.largeRequestBytes
    for (const batch of this.sealed) bytes += batch.largeRequestBytes
    return bytes
  }

  /** True if a batch will be proposed in this turn of the event loop. Other packets to the learners can be sent along with it. */
  get isFlushDue(): boolean {
    return this.isFlushScheduled && !this.isStopped
  }

  *outstanding(): Generator<OutstandingRequestView> {
    const nowMs = this.clock.monotonicMs()
    for (const batch of [...this.proposed, ...this.sealed, this.prepare.gathering]) yield* outstandingRequestsOf(batch, nowMs)
    yield* this.prepare.queue.outstanding(nowMs)
  }

  // --- submitting ------------------------------------------------------------------------------

  addLargeRequest(length: number): void {
    this.prepare.nextLargeBytes = length
  }

  submit(connection: ClientConnection, request: RequestCursor): void {
    if (this.mayPrepare()) this.submitChecked(connection, request, this.replication.checkSession(connection.session))
  }

  /**
   * Prepares a request, or refuses it if the check of its session gave an error `code`. `connection` is null for the client of another
   * server. The caller must have checked `mayPrepare`.
   */
  submitChecked(connection: ClientConnection | null, request: RequestCursor, code: number = ErrorCode.OK): void {
    if (code !== ErrorCode.OK) this.prepare.refusal(connection, request, code)
    else if (request.op !== Op.reconfig || this.replication.postponesReconfig?.(request) !== true)
      this.prepare.request(connection, request)
  }

  submitCreateSession(connection: ClientConnection | null, session: NewSessionInfo, timeMs: number, arrivedMs: number): void {
    if (this.mayPrepare()) this.prepare.createSession(connection, session, 0, timeMs, arrivedMs)
  }

  submitCloseSession(
    connection: ClientConnection | null,
    sessionId: bigint,
    xid: number,
    timeMs: number,
    arrivedMs: number,
  ): void {
    if (this.mayPrepare()) this.prepare.closeSession(connection, sessionId, xid, timeMs, arrivedMs)
  }

  /** Deletes a container or TTL node, unless it has changed since `mzxid`. */
  submitDeleteContainer(path: Uint8Array, mzxid: number, timeMs: number, arrivedMs: number): void {
    if (this.mayPrepare()) this.prepare.deleteContainer(path, mzxid, timeMs, arrivedMs)
  }

  /** Logs another createSession, which records that a client has resumed the session. */
  submitResumption(session: NewSessionInfo): void {
    const { clock } = this
    if (this.mayPrepare()) this.prepare.createSession(null, session, RESUMPTION_CXID, clock.nowMs(), clock.monotonicMs())
  }

  /** Drops all further writes, because the epoch is ending. The members that received them resubmit them to the next leader. */
  close(): void {
    this.isClosed = true
    this.throttle()
  }

  /**
   * Throttles writes while the pipeline is paused or the log is backlogged. The backlog is ignored during a leader transfer, which must not
   * wait and has a bounded number of writes left.
   */
  private throttle(): void {
    this.prepare.queue.throttle(this.pauseCount > 0 || (!this.isClosed && this.deps.log.isBacklogged(this.committedZxid)))
  }

  /** Prepares no write until the returned function is called. */
  pause(): () => void {
    this.pauseCount++
    this.throttle()
    return () => {
      this.pauseCount--
      this.throttle()
    }
  }

  /** See `WriteQueue.hold`. */
  hold(isHeld: boolean): boolean {
    return this.prepare.queue.hold(isHeld)
  }

  get isOpen(): boolean {
    return !this.isStopped && !this.isClosed
  }

  /** Returns false if the role is ending or the epoch has no zxid left. In the second case it also begins to end the role. */
  mayPrepare(): boolean {
    if (!this.isOpen) return false
    if (this.lastZxid < this.replication.zxidMax) return true
    this.close()
    this.replication.exhausted()
    return false
  }

  whenApplied(done: () => void): void {
    // A closed pipeline never calls `done`, because some writes were dropped and will never be applied.
    if (!this.isOpen) return
    if (this.inProcess === 0) done()
    else this.appliedWaiters.add(this.lastZxid, done)
  }

  // --- proposing -------------------------------------------------------------------------------

  /** Closes the current batch and begins a new one. */
  private seal(): void {
    if (this.prepare.gathering.count === 0) return
    this.sealed.push(this.prepare.gathering)
    this.prepare.gathering = this.syncs.takeSpare(this.spares) ?? new WriteBatch()
  }

  /** Flushes at the end of the turn, so that the writes of all connections in this turn share a batch. */
  private scheduleFlush(): void {
    if (this.isFlushScheduled || !this.mayFlush()) return
    this.isFlushScheduled = true
    this.timers.soon(this.flushSoon)
  }

  private mayFlush(): boolean {
    return !this.replication.isAlone || this.syncs.isDue(this.unproposedCount)
  }

  /** Proposes the prepared writes. `mayBlock` is true if the caller allows a blocking sync and a commit within this call. */
  private flush(mayBlock: boolean): void {
    if (!this.mayFlush()) return
    this.seal()
    for (let batch = this.sealed.shift(); batch !== undefined; batch = this.sealed.shift()) this.propose(batch, mayBlock)
  }

  private propose(batch: WriteBatch, mayBlock: boolean): void {
    if (this.isStopped || this.hasFailed) return
    assert(batch.firstZxid === this.proposedZxid + 1, 'proposals must have consecutive zxids')
    assert(
      !batch.isExclusive || (batch.count === 1 && this.proposed.length === 0),
      'a long write must be the only write in process',
    )
    const { replication, times } = this
    this.proposed.push(batch)
    this.proposedZxid = batch.lastZxid
    times.proposed(batch)
    replication.propose(batch)
    // The leader must log its proposal even if the role has just ended, unless the server has failed.
    if (this.hasFailed || !this.append(batch)) return
    const isSynced = replication.isAlone && this.isSerialWrite(batch) && mayBlock && this.syncs.syncIfQuick()
    if (!isSynced) this.sync()
    if (this.hasFailed) return
    times.logged(batch)
    this.deps.onAppended()
    if (isSynced) this.synced(batch.lastZxid)
  }

  /** Returns false if the log has failed. */
  private append({ entries, firstZxid, lastZxid, count }: WriteBatch): boolean {
    try {
      this.deps.log.append(entries.bytes, entries.position, firstZxid, lastZxid, count, true)
    } catch (error) {
      this.fail(error)
      return false
    }
    this.metrics.flow.loggedBytes += entries.position
    this.syncs.appended(lastZxid, count)
    return true
  }

  /** True if the server has nothing to do but wait for this batch's sync. */
  private isSerialWrite(batch: WriteBatch): boolean {
    return (
      this.serialWriterDetector.isSerialWrite(batch.count, this.metrics.connections.packetsReceived) && this.proposed.length === 1
    )
  }

  private sync(): void {
    if (!this.hasFailed && this.syncs.isDue()) this.syncs.begin()
  }

  private synced(zxid: number): void {
    const nowMs = this.clock.monotonicMs()
    this.times.synced(this.proposed, zxid, nowMs)
    // The disk works on the next batch while the server applies this one.
    if (this.replication.isAlone) this.flush(false)
    this.sync()
    this.throttle()
    if (this.isStopped) this.reportIdle()
    else if (!this.hasFailed) this.replication.synced(zxid, nowMs)
  }

  // --- committing ------------------------------------------------------------------------------

  /** Applies and answers all transactions up to `zxid`, which a quorum has synced. */
  commit(zxid: number, nowMs: number = this.clock.monotonicMs()): void {
    assert(this.committedZxid < zxid && zxid <= this.proposedZxid, 'commits must follow the order of the proposals')
    this.committedZxid = zxid
    this.committedMs = nowMs
    this.throttle()
    this.applyCommitted()
  }

  private applyCommitted(): void {
    const { preparer, onCommitted } = this.deps
    let beganMs = this.committedMs
    for (let batch = this.proposed[0]; batch !== undefined; batch = this.proposed[0]) {
      if (!this.applyOf(batch)) return
      if (this.appliedZxid < batch.lastZxid) break
      beganMs = this.times.applied(batch, this.committedMs, beganMs)
      this.proposed.shift()
      this.prepare.queue.applied(batch.load)
      batch.clear()
      if (this.spares.length < SPARES_MAX) this.spares.push(batch)
    }
    assert(this.appliedZxid >= this.committedZxid, 'all committed transactions must have been applied')
    this.times.countPending(preparer.view)
    this.appliedWaiters.reached(this.appliedZxid)
    onCommitted()
    this.reportIdle()
  }

  /** Applies the batch's committed transactions. Returns false if one is being applied incrementally; `resumeAfter` applies the rest. */
  private applyOf(batch: WriteBatch): boolean {
    const { commits, preparer } = this.deps
    const { transaction } = this
    const lastZxid = Math.min(batch.lastZxid, this.committedZxid)
    // Applying a transaction incrementally is safe only while no other write is being prepared against the tree.
    const inSteps = batch.isExclusive ? this.inSteps : null
    while (this.appliedZxid < lastZxid) {
      batch.describe(this.appliedZxid + 1, transaction)
      if (transaction.connection !== null) this.replication.answering(transaction)
      if (!commits.apply(transaction, inSteps, this.committedMs)) return false
      // The reply may cause the client's next write to be prepared, so the pending view must be up to date first.
      preparer.view.applied(++this.appliedZxid)
      commits.finish(transaction, this.committedMs)
    }
    return true
  }

  private *resumeAfter(applying: Steps): Steps {
    const { database, preparer } = this.deps
    yield* applying
    while (preparer.view.applied(database.appliedZxid, changesPerStep(database.tree))) yield
    this.appliedZxid++
    this.applyCommitted()
  }

  // --- stopping --------------------------------------------------------------------------------

  /** Calls `done` when all submitted writes are applied and answered, or when the log has failed. */
  whenIdle(done: () => void): void {
    this.onIdle = done
    this.reportIdle()
  }

  /**
   * Ends a leader's pipeline: nothing more is accepted, proposed or applied. When the whole log is synced, `done` gets the proposals
   * that were not committed.
   */
  stop(done: (unapplied: ReceivedBatch) => void): void {
    if (this.isStopped) return
    this.isStopped = true
    this.appliedWaiters.clear()
    this.finishSteps()
    this.whenIdle(() => {
      this.deps.preparer.view.applied(Number.POSITIVE_INFINITY)
      done(this.unapplied())
    })
  }

  /** Stops at once, without a callback, because the server has failed. */
  abandon(): void {
    this.isStopped = true
    this.hasFailed = true
    this.finishSteps()
  }

  private finishSteps(): void {
    this.prepare.queue.stop()
    this.deps.commits.finishSteps()
  }

  private reportIdle(): void {
    const done = this.onIdle
    if (done === null) return
    const isBusy = this.isStopped ? this.syncs.isBusy : this.inProcess > 0
    if (isBusy && !this.hasFailed) return
    this.onIdle = null
    done()
  }

  private unapplied(): ReceivedBatch {
    const unapplied = new ReceivedBatch()
    for (const { firstZxid, count, entries, starts, ends } of this.proposed.splice(0)) {
      for (let i = Math.max(0, this.appliedZxid + 1 - firstZxid); i < count; i++)
        unapplied.add(firstZxid + i, entries.bytes, starts[i] as number, ends[i] as number)
    }
    return unapplied
  }

  private fail(error: unknown): void {
    this.hasFailed = true
    this.prepare.queue.stop()
    this.deps.onFailure(asError(error))
    this.reportIdle()
  }
}
