// The first stage of a write, in a standalone server or a leader: checks the request against the pending view, and encodes it as
// a log entry into the current batch. A write that cannot be prepared at once waits in the `WriteQueue`.

import {
  changeCountOf,
  type DataTree,
  ephemeralCountOf,
  estimateMultiOps,
  isLongTransaction,
  runRemainingSteps,
  type Steps,
  type TransactionPreparer,
} from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { beginEntry, ENTRY_PREFIX_SIZE, endEntry } from '@tskeeper/storage/log/txn-log-entry'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Clock } from '../runtime/runtime.ts'
import type { Scheduler } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { aclApplyCostOf, writeApplyCostOf } from './write-apply-cost.ts'
import { WriteBatch } from './write-batch.ts'
import type { NewSessionInfo } from './write-path.ts'
import { type IncrementalPreparation, type WaitingWrite, WriteQueue } from './write-queue.ts'

/** The smallest size of one op of a multi: a header, a one-byte path and a version. */
const OP_BYTES_MIN = 18

export interface PrepareStageDeps {
  readonly preparer: TransactionPreparer
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly metrics: ServerMetrics
  /** The most work that may be prepared but not yet applied: see `writeApplyCostOf`. */
  readonly loadMax: number
  /** Called after a write is added to the current batch. */
  readonly onAdded: () => void
  /** Closes the current batch, because a reconfiguration needs a batch of its own. */
  readonly seal: () => void
}

type WriteInfo = Pick<WaitingWrite, 'sessionId' | 'op' | 'xid' | 'arrivedMs'>

export class PrepareStage {
  gathering: WriteBatch = new WriteBatch()
  readonly queue: WriteQueue
  /** The size of the next submitted write if it counts as a large request, or else 0. */
  nextLargeBytes = 0
  private readonly deps: PrepareStageDeps
  private readonly preparer: TransactionPreparer
  private readonly tree: DataTree

  constructor(deps: PrepareStageDeps) {
    this.deps = deps
    this.preparer = deps.preparer
    this.tree = deps.preparer.view.tree
    this.queue = new WriteQueue(deps.preparer, deps.scheduler, deps.loadMax)
  }

  /** The size in bytes of the large requests that are in the current batch or in the queue. */
  get largeRequestBytes(): number {
    return this.gathering.largeRequestBytes + this.queue.largeBytes
  }

  // --- preparing or queueing -------------------------------------------------------------------

  /** Prepares or queues a client's request. `connection` is null for the client of another server. */
  request(connection: ClientConnection | null, request: RequestCursor): void {
    const isLongMulti = request.op === Op.multi && this.hasManyOps(request)
    if (isLongMulti || !this.queue.isOpen) this.requestLater(connection, request.copy(), isLongMulti)
    else this.prepareRequest(connection, request)
  }

  private hasManyOps({ record }: RequestCursor): boolean {
    return (
      isLongTransaction(this.tree, record.remaining() / OP_BYTES_MIN) && isLongTransaction(this.tree, estimateMultiOps(record))
    )
  }

  private requestLater(connection: ClientConnection | null, request: RequestCursor, isLongMulti: boolean): void {
    const long = { isNeeded: () => isLongMulti, steps: () => this.prepareLongMulti(connection, request) }
    this.wait(request, () => this.prepareRequest(connection, request), long)
  }

  createSession(
    connection: ClientConnection | null,
    { id, createdTimeoutMs }: NewSessionInfo,
    xid: number,
    timeMs: number,
    arrivedMs: number,
  ): void {
    this.inTurn({ sessionId: id, op: Op.createSession, xid, arrivedMs }, connection, (entries) =>
      this.preparer.prepareCreateSession(id, createdTimeoutMs, timeMs, entries, xid),
    )
  }

  closeSession(connection: ClientConnection | null, sessionId: bigint, xid: number, timeMs: number, arrivedMs: number): void {
    const info = { sessionId, op: Op.closeSession, xid, arrivedMs }
    const prepare = (): void => runRemainingSteps(this.prepareSessionEnd(connection, info, timeMs, false))
    const long = {
      isNeeded: () => isLongTransaction(this.tree, ephemeralCountOf(this.tree, sessionId)),
      steps: () => this.prepareSessionEnd(connection, info, timeMs, true),
    }
    if (this.queue.isOpen && !long.isNeeded()) prepare()
    else this.wait(info, prepare, long)
  }

  /** Prepares an error transaction for a request whose session has expired or moved. */
  refusal(connection: ClientConnection | null, { sessionId, op, xid, timeMs, arrivedMs }: RequestCursor, code: number): void {
    this.inTurn({ sessionId, op, xid, arrivedMs }, connection, (entries) =>
      this.preparer.prepareRefusal(sessionId, xid, code, timeMs, entries),
    )
  }

  deleteContainer(path: Uint8Array, mzxid: number, timeMs: number, arrivedMs: number): void {
    this.inTurn({ sessionId: 0n, op: Op.deleteContainer, xid: 0, arrivedMs }, null, (entries) =>
      this.preparer.prepareDeleteContainer(path, mzxid, timeMs, entries),
    )
  }

  private inTurn(info: WriteInfo, connection: ClientConnection | null, write: (entries: WriteBatch['entries']) => void): void {
    const prepare = (): void => {
      const { entries } = this.gathering
      const start = beginEntry(entries)
      write(entries)
      this.add(connection, info, start, false)
    }
    if (this.queue.isOpen) prepare()
    else this.wait(info, prepare)
  }

  private wait(
    { sessionId, op, xid, arrivedMs }: WriteInfo,
    prepare: () => void,
    long: IncrementalPreparation | null = null,
  ): void {
    const largeBytes = this.nextLargeBytes
    this.nextLargeBytes = 0
    this.queue.add({ sessionId, op, xid, arrivedMs, largeBytes, prepare, long })
  }

  // --- preparing -------------------------------------------------------------------------------

  private prepareRequest(connection: ClientConnection | null, request: RequestCursor): void {
    const { op, xid } = request
    const { preparer } = this
    const { clock, metrics } = this.deps
    if (op === Op.reconfig) this.deps.seal()
    const { entries, count } = this.gathering
    // Measure only the first write of a batch, because reading the clock costs as much as preparing a write.
    const beganMs = count === 0 ? clock.monotonicMs() : 0
    const start = beginEntry(entries)
    preparer.prepare(op, request, xid, request.timeMs, request.record, entries)
    if (count === 0) metrics.prep.processTimeMs.record(clock.monotonicMs() - beganMs)
    this.add(connection, request, start, false)
    if (op === Op.multi && connection !== null) this.recordRequestedOps()
    else if (op === Op.reconfig) this.sealReconfig()
  }

  private sealReconfig(): void {
    this.gathering.config = this.preparer.proposedConfig
    this.deps.seal()
  }

  /**
   * Prepares a long multi in steps. No other write is in process, so the current batch is empty and stays the same between the
   * steps.
   */
  private *prepareLongMulti(connection: ClientConnection | null, request: RequestCursor): Steps {
    const { clock, metrics } = this.deps
    const { entries } = this.gathering
    const beganMs = clock.monotonicMs()
    const start = beginEntry(entries)
    yield* this.preparer.prepareMultiInSteps(request, request.xid, request.timeMs, request.record, entries)
    metrics.prep.processTimeMs.record(clock.monotonicMs() - beganMs)
    this.add(connection, request, start, true)
    if (connection !== null) this.recordRequestedOps()
  }

  private recordRequestedOps(): void {
    const ops = this.preparer.requestedOps
    if (ops !== null) this.gathering.recordRequestedOps(ops)
  }

  private *prepareSessionEnd(connection: ClientConnection | null, info: WriteInfo, timeMs: number, isLongEnd: boolean): Steps {
    const { clock, metrics } = this.deps
    const { entries } = this.gathering
    const beganMs = clock.monotonicMs()
    const start = beginEntry(entries)
    yield* this.preparer.prepareCloseSessionInSteps(info.sessionId, info.xid, timeMs, entries)
    metrics.prep.closeSessionTimeMs.record(clock.monotonicMs() - beganMs)
    this.add(connection, info, start, isLongEnd)
  }

  private add(connection: ClientConnection | null, { op, xid, arrivedMs }: WriteInfo, start: number, isLongWrite: boolean): void {
    const { gathering, preparer, queue } = this
    const { entries } = gathering
    endEntry(entries, start)
    const txnStart = start + ENTRY_PREFIX_SIZE
    gathering.add(connection, op, xid, txnStart, entries.position - 1, preparer.lastZxid, arrivedMs, preparer.hints)
    const changeCount = changeCountOf(this.tree, entries.view, txnStart)
    const aclLoad = aclApplyCostOf(preparer.takeExpandedAclEntries())
    const load = isLongWrite ? queue.loadMax : writeApplyCostOf(op, changeCount) + aclLoad
    gathering.isExclusive = isLongWrite
    gathering.load += load
    queue.load += load
    gathering.largeRequestBytes += this.nextLargeBytes + queue.firstLargeBytes
    this.nextLargeBytes = 0
    this.deps.metrics.prep.requestsQueued++
    const { flow } = this.deps.metrics
    flow.preparedBytes += entries.position - start
    flow.unapplied.entered(entries.position - start, preparer.lastZxid)
    this.deps.onAdded()
  }
}
