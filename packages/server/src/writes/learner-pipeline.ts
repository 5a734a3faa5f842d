// The path of the leader's transactions in a learner:
//
//   receive   the learner copies a proposal once, in the format of the log's file
//   log       all proposals of a chunk go into the log with one write and one sync; then the learner acknowledges each of them
//   apply     after the leader's commit, the commit stage applies the transaction, and replies if it was a forwarded request

import { type CommittedWindow, changeCountOf, type Database, type Steps } from '@tskeeper/core'
import { asError, assert } from '@tskeeper/protocol/basics'
import { DecodeError, txnTimeMs, txnType } from '@tskeeper/protocol/server'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { TxnLog } from '@tskeeper/storage/log/txn-log'
import type { ServerContext } from '../context/server-context.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { type CommitStage, CommittedTransaction } from './commit-stage.ts'
import type { ForwardedRequest, ForwardedRequests } from './forwarded-requests.ts'
import { type LearnerLatencyMetrics } from './learner-latency-metrics.ts'
import { LogSyncScheduler } from './log-sync-scheduler.ts'
import { ReceivedBatch } from './received-batch.ts'
import { writeApplyCostOf } from './write-apply-cost.ts'
import { traceForwardedWrite } from './write-traces.ts'

/** The exit status of a server that cannot apply a committed transaction. */
const EXIT_CANNOT_APPLY = 1

/** The most empty batches that are kept for reuse, and the largest buffer size of such a batch. */
const SPARES_MAX = 32
const SPARE_BYTES_MAX = 256 * 1024

/** Flow control for the packets from the leader. */
export interface PacketFlowControl {
  /** False while the learner syncs with the leader: pausing only makes time for clients, and the learner has none yet. */
  readonly mayPause: boolean
  /** Stops the delivery of packets after the current one, except those that keep leases alive. */
  pause(): void
  /** Resumes the delivery in a later turn of the event loop. */
  resumeSoon(): void
  /** Stops or resumes reading from the leader, whether or not the delivery is paused. */
  throttle(isThrottled: boolean): void
}

export interface LearnerPipelineDeps {
  readonly database: Database
  readonly commits: CommitStage
  readonly log: TxnLog
  readonly window: CommittedWindow
  /** The transactions that this server logged in earlier roles but has not applied. They count as already received and logged. */
  readonly unapplied: ReceivedBatch
  /** The requests that this server has forwarded for its clients. */
  readonly requests: ForwardedRequests
  readonly times: LearnerLatencyMetrics
  readonly flow: PacketFlowControl
  /** False for observers: the leader does not wait for their acknowledgements. */
  readonly isAcknowledging: boolean
  /** False for observers that keep no log. */
  readonly isLogging: boolean
  /** Called when the log is durable up to this zxid. */
  readonly onSynced: (zxid: number) => void
  readonly onAppended: () => void
  readonly onFailure: (error: Error) => void
}

export class LearnerPipeline {
  private readonly deps: LearnerPipelineDeps
  private readonly metrics: ServerMetrics
  /** Transactions that are not applied or not logged yet. New ones go into the last batch until it is sealed. */
  private readonly received: ReceivedBatch[] = []
  private isLastSealed = true
  private readonly spares: ReceivedBatch[] = []
  /** The next transaction to apply, and the next one to log. */
  private readonly toApply = new BatchCursor(this.received)
  private readonly toLog = new BatchCursor(this.received)
  private receivedCount = 0
  /** The number of transactions at the log cursor that must be appended to the log. */
  private toLogCount = 0
  private readonly syncs: LogSyncScheduler
  /** The zxids that are logged but not acknowledged, and the timestamps of their transactions. */
  private readonly unacknowledged: number[] = []
  private readonly unacknowledgedCreatedMs: number[] = []
  private unacknowledgedFrom = 0
  /** The cost of the transactions applied since the last pause: see `writeApplyCostOf`. */
  private load = 0
  private readonly transaction = new CommittedTransaction()
  /** The forwarded request that `transaction` answers, if there is one. */
  private answered: ForwardedRequest | null = null
  private isStopped = false
  private hasFailed = false
  private onFlushed: (() => void) | null = null
  private onQuiet: (() => void) | null = null
  private readonly inSteps = (applying: Steps): Steps =>
    this.resumeAfter(applying, this.toApply.batch, this.toApply.index - 1, this.answered, this.deps.times.commitMs())

  constructor({ metrics }: ServerContext, deps: LearnerPipelineDeps) {
    this.deps = deps
    this.metrics = metrics
    this.received.push(deps.unapplied)
    this.receivedCount = deps.unapplied.count
    this.toLog.position = this.receivedCount
    this.syncs = new LogSyncScheduler({
      log: deps.log,
      metrics: metrics.log,
      onSynced: (zxid) => this.synced(zxid),
      onFailure: (error) => this.fail(error),
    })
  }

  // --- transactions from the leader ------------------------------------------------------------

  /** Stores a copy of a transaction from the leader. */
  receive(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.isLastSealed) {
      const batch = this.syncs.takeSpare(this.spares) ?? new ReceivedBatch()
      batch.receivedMs = this.metrics.slowRequests?.clock.monotonicMs() ?? 0
      batch.position = this.receivedCount
      this.received.push(batch)
      this.isLastSealed = false
    }
    this.received.at(-1)?.add(zxid, bytes, start, end)
    this.receivedCount++
  }

  /** Marks the next transaction for logging. The write happens in `chunkDone`. */
  logNext(): void {
    this.toLogCount++
  }

  /** Call after each chunk of packets. Writes its transactions to the log, begins a sync if one is due, and sends the replies. */
  chunkDone(): void {
    this.seal()
    this.append()
    this.throttle()
    this.deps.times.chunkDone()
    // Skip this while a long transaction is being applied: it still needs its batch, and its request is unanswered. This method runs again
    // when packet delivery resumes.
    if (!this.deps.commits.isBusy) {
      this.dropDone()
      this.deps.requests.notifyWaiters()
    }
    this.deps.commits.sendReplies()
  }

  private throttle(): void {
    const { flow, log, database } = this.deps
    flow.throttle(log.isBacklogged(database.lastTransactionZxid))
  }

  private seal(): void {
    const batch = this.received.at(-1)
    if (batch === undefined || this.isLastSealed) return
    this.isLastSealed = true
    const { window, isAcknowledging, times } = this.deps
    for (let i = 0; i < batch.count; i++)
      window.append(batch.zxids[i] as number, batch.entries.bytes, batch.starts[i] as number, batch.ends[i] as number)
    if (isAcknowledging) times.proposed(batch)
    window.commit(this.deps.database.lastZxid)
  }

  private append(): void {
    if (this.hasFailed || this.toLogCount === 0) return
    const { times, isLogging } = this.deps
    if (isLogging) times.log.writing(this.toLogCount)
    while (this.toLogCount > 0) {
      const batch = this.toLog.seek()
      const { index } = this.toLog
      const count = Math.min(this.toLogCount, batch.count - index)
      this.appendOf(batch, index, index + count)
      this.toLogCount -= count
      this.toLog.position += count
      if (this.hasFailed) return
    }
    this.sync()
    if (!isLogging) return
    times.log.written()
    this.deps.onAppended()
  }

  private appendOf(batch: ReceivedBatch, from: number, to: number): void {
    const firstZxid = batch.zxids[from] as number
    const lastZxid = batch.zxids[to - 1] as number
    const { flow } = this.metrics
    for (let i = from; i < to; i++) {
      const length = (batch.ends[i] as number) - (batch.starts[i] as number)
      flow.loggedBytes += length
      flow.unapplied.entered(length, lastZxid)
    }
    this.syncs.appended(lastZxid, to - from)
    if (this.deps.isAcknowledging) this.addUnacknowledged(batch, from, to)
    if (!this.deps.isLogging) return
    try {
      const bytes = batch.logBytes(from, to)
      this.deps.log.append(bytes, bytes.length, firstZxid, lastZxid, to - from, true)
    } catch (error) {
      this.fail(error)
    }
  }

  private addUnacknowledged(batch: ReceivedBatch, from: number, to: number): void {
    for (let i = from; i < to; i++) {
      this.unacknowledged.push(batch.zxids[i] as number)
      this.unacknowledgedCreatedMs.push(txnTimeMs(batch.entries.view, batch.starts[i] as number))
    }
  }

  private sync(): void {
    if (!this.hasFailed && this.syncs.isDue()) this.beginSync()
  }

  private beginSync(): void {
    this.deps.times.log.syncing()
    this.syncs.begin()
  }

  private synced(zxid: number): void {
    this.deps.times.log.synced()
    this.sync()
    if (!this.isStopped) this.deps.onSynced(zxid)
    if (!this.syncs.isBusy) this.becomeIdle()
    this.throttle()
  }

  private becomeIdle(): void {
    const flushed = this.onFlushed
    this.onFlushed = null
    flushed?.()
    if (this.isStopped) this.becomeQuiet()
  }

  /** Calls `done` when everything in the log is synced, but not before this method returns. */
  flushLog(done: () => void): void {
    this.seal()
    this.append()
    this.onFlushed = done
    if (this.hasFailed) return
    if (!this.syncs.isBusy) this.beginSync()
  }

  /** Calls `take` once for each logged zxid in (`afterZxid`, `lastZxid`], in ascending order. */
  takeLogged(afterZxid: number, lastZxid: number, take: (zxid: number) => void): void {
    const { unacknowledged, unacknowledgedCreatedMs } = this
    let takenCount = 0
    while (this.unacknowledgedFrom < unacknowledged.length) {
      const zxid = unacknowledged[this.unacknowledgedFrom] as number
      if (zxid > lastZxid) break
      this.unacknowledgedFrom++
      if (zxid <= afterZxid) continue
      assert(zxid <= this.syncs.syncedZxid, 'a follower must acknowledge only synced transactions')
      takenCount++
      take(zxid)
    }
    const end = this.unacknowledgedFrom
    this.deps.times.acknowledged(unacknowledgedCreatedMs, end - takenCount, end)
    if (end * 2 < unacknowledged.length) return
    unacknowledged.splice(0, end)
    unacknowledgedCreatedMs.splice(0, end)
    this.unacknowledgedFrom = 0
  }

  // --- applying --------------------------------------------------------------------------------

  /** Applies the next transaction, which must have this zxid. Answers the client if it is connected to this server. */
  apply(zxid: number, nowMs: number): void {
    const { requests, commits, database, window, flow } = this.deps
    const batch = this.nextToApply(zxid)
    const index = this.toApply.index - 1
    const { view } = batch.entries
    const start = batch.starts[index] as number
    const load = writeApplyCostOf(txnType(view, start), changeCountOf(database.tree, view, start))
    // Begin the commit stage first, because `takeAnswered` may reply to syncs and to the reads queued behind them.
    commits.begin(nowMs)
    const request = requests.takeAnswered(view, start)
    this.answered = request
    const transaction = batch.describe(index, request, this.transaction)
    try {
      if (!commits.apply(transaction, flow.mayPause ? this.inSteps : null, nowMs)) {
        this.pauseForSteps(zxid)
        return
      }
    } catch (error) {
      this.fail(applyFailureOf(zxid, error))
      return
    }
    if (this.isLastSealed) window.commit(zxid)
    commits.finish(transaction, nowMs)
    this.recordApplied(batch, index, request, nowMs)
    this.load += load
    if (this.load >= commits.loadMax) this.yieldToEventLoop()
  }

  /**
   * Pauses the link for one turn of the event loop. A lagging learner may have received more transactions than it should apply in
   * one turn.
   */
  private yieldToEventLoop(): void {
    const { flow } = this.deps
    this.load = 0
    if (!flow.mayPause) return
    flow.pause()
    flow.resumeSoon()
  }

  private pauseForSteps(zxid: number): void {
    // Add the transaction to the `CommittedWindow` before applying it in steps. An observer that connects between two steps has missed the
    // broadcast, and gets the transaction from that window.
    this.seal()
    this.deps.window.commit(zxid)
    this.deps.flow.pause()
  }

  private *resumeAfter(
    applying: Steps,
    batch: ReceivedBatch,
    index: number,
    request: ForwardedRequest | null,
    nowMs: number,
  ): Steps {
    try {
      yield* applying
    } catch (error) {
      this.fail(applyFailureOf(batch.zxids[index] as number, error))
      return
    }
    this.recordApplied(batch, index, request, nowMs)
    this.deps.flow.resumeSoon()
  }

  private recordApplied(batch: ReceivedBatch, index: number, request: ForwardedRequest | null, nowMs: number): void {
    const { metrics } = this
    const { times } = this.deps
    times.applied(batch.entries.view, batch.starts[index] as number, request?.arrivedMs ?? null)
    if (request === null) return
    const latencyMs = nowMs - request.arrivedMs
    metrics.requests.latency.record(latencyMs)
    metrics.requests.updateLatencyMs.record(latencyMs)
    metrics.requests.propagationLatencyMs.record(latencyMs)
    if (metrics.slowRequests !== null) traceForwardedWrite(metrics.slowRequests, request, batch, index, nowMs)
  }

  /** Skips the next transaction, because the tree already contains it. */
  skip(zxid: number): void {
    this.nextToApply(zxid)
    if (this.isLastSealed) this.deps.window.commit(zxid)
  }

  /** Passes the next transaction to apply to `read`. */
  peek(read: (bytes: Uint8Array, start: number, end: number) => void): void {
    const { entries, starts, ends } = this.toApply.seek()
    const { index } = this.toApply
    read(entries.bytes, starts[index] as number, ends[index] as number)
  }

  /** Advances the apply cursor. If `logNext` was not called for a transaction by now, that transaction is never logged. */
  private nextToApply(zxid: number): ReceivedBatch {
    const { toApply, toLog } = this
    assert(toApply.position < this.receivedCount, 'a transaction must be received before it is committed')
    const batch = toApply.seek()
    assert(batch.zxids[toApply.index] === zxid, 'commits must follow the order of the proposals')
    toApply.position++
    if (this.toLogCount === 0 && toLog.position < toApply.position) toLog.position = toApply.position
    return batch
  }

  /** Releases the batches that are fully logged and applied. */
  private dropDone(): void {
    const { received, toApply, toLog } = this
    const position = Math.min(toApply.position, toLog.position)
    let done = 0
    while (done < received.length && endOf(received[done] as ReceivedBatch) <= position) done++
    if (done === 0) return
    for (const batch of received.splice(0, done)) this.recycle(batch)
    toApply.dropped(done)
    toLog.dropped(done)
  }

  private recycle(batch: ReceivedBatch): void {
    batch.clear()
    if (this.spares.length < SPARES_MAX && batch.entries.bytes.length <= SPARE_BYTES_MAX) this.spares.push(batch)
  }

  // --- stopping --------------------------------------------------------------------------------

  /** Ends the pipeline with its role. When the whole log is synced, `done` gets the transactions that are logged but not applied. */
  stop(done: (unapplied: ReceivedBatch) => void): void {
    if (this.isStopped) return
    this.seal()
    this.append()
    this.isStopped = true
    this.onFlushed = null
    this.onQuiet = () => done(this.unapplied())
    if (!this.syncs.isBusy || this.hasFailed) this.becomeQuiet()
  }

  /** Stops at once, without a callback, because the server has failed. */
  abandon(): void {
    this.isStopped = true
    this.hasFailed = true
  }

  private becomeQuiet(): void {
    const done = this.onQuiet
    this.onQuiet = null
    done?.()
  }

  private unapplied(): ReceivedBatch {
    const { toApply, toLog } = this
    const unapplied = new ReceivedBatch()
    for (; toApply.position < toLog.position; toApply.position++) unapplied.addFrom(toApply.seek(), toApply.index)
    return unapplied
  }

  private fail(error: unknown): void {
    if (this.hasFailed) return
    this.hasFailed = true
    this.deps.onFailure(asError(error))
    if (this.isStopped) this.becomeQuiet()
  }
}

/** Synchronously applies the transactions that earlier roles logged but did not apply, and answers the matching `requests`. */
export function applyLogTail(
  batch: ReceivedBatch,
  commits: CommitStage,
  requests: ForwardedRequests | null,
  nowMs: number,
  onFailure: (error: Error) => void,
): void {
  const transaction = new CommittedTransaction()
  // Begin the commit stage first, because `takeAnswered` may reply to syncs and to the reads queued behind them.
  commits.begin(nowMs)
  for (const [index, zxid] of batch.zxids.entries()) {
    const request = requests?.takeAnswered(batch.entries.view, batch.starts[index] as number) ?? null
    try {
      commits.apply(batch.describe(index, request, transaction), null, nowMs)
    } catch (error) {
      onFailure(applyFailureOf(zxid, error))
      return
    }
    commits.finish(transaction, nowMs)
  }
  commits.sendReplies()
}

/**
 * Returns the error that stops the server if a transaction cannot be decoded. Part of it may already be in the tree, which then differs
 * from the trees of the other servers. The transaction may also be in the log, where a restart would fail in the same way.
 */
function applyFailureOf(zxid: number, error: unknown): StartupError {
  if (!(error instanceof DecodeError)) throw error
  return new StartupError(
    `the leader's transaction 0x${zxid.toString(16)} cannot be applied: ${error.message}. Does the leader run a newer release?`,
    EXIT_CANNOT_APPLY,
    { cause: error },
  )
}

function endOf({ position, count }: ReceivedBatch): number {
  return position + count
}

/** A running index into a list of batches. It only moves forwards. */
class BatchCursor {
  /** The number of transactions before the cursor, including those of dropped batches. */
  position = 0
  private readonly batches: readonly ReceivedBatch[]
  private batchIndex = 0

  constructor(batches: readonly ReceivedBatch[]) {
    this.batches = batches
  }

  /** The batch that the last `seek` has found. */
  get batch(): ReceivedBatch {
    return this.batches[this.batchIndex] as ReceivedBatch
  }

  /** The cursor's index in `batch`. */
  get index(): number {
    return this.position - this.batch.position
  }

  /** Finds the batch with the transaction at the cursor, which must exist. */
  seek(): ReceivedBatch {
    while (this.position >= endOf(this.batch)) this.batchIndex++
    return this.batch
  }

  /** Call after removing batches from the front of the list. */
  dropped(count: number): void {
    this.batchIndex = Math.max(0, this.batchIndex - count)
  }
}
