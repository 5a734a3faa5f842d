// A job in a worker's hands, and the calls that end its attempt. `claim.ts` has the claim's states, and `job-end.ts` the transaction.

import { isZooKeeperError, type TransactionOperation, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import {
  CLEANUP_METHOD_SIGNATURE,
  failureReasonText,
  type Rule,
  rules,
  WAIT_METHOD_SIGNATURE,
  waitOptionsRule,
} from '../../argument-rules.ts'
import { leaseAsJson, makeOwnGetters } from '../../lock/lease.ts'
import { parentPathOf } from '../../nodes/directory.ts'
import {
  awaitCleanup,
  type CleanupOptions,
  unlessAborted,
  type WaitOptions,
  withCancellation,
} from '../../session/cancellation.ts'
import { isQuotaOrMemoryError } from '../../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../../session/session-monitor.ts'
import { markMaybeApplied } from '../../session/write-outcome-tracker.ts'
import { DONE, failedReply, replyWriteOf, resultReply } from '../calls/reply.ts'
import { type Failure, failureReasonPath, lastErrorPath } from '../failure-reasons.ts'
import { AttachedWrites, attachedPutOf, type QueueWithPut } from '../put/attached-writes.ts'
import { QueuePaths } from '../queue-paths.ts'
import { AttemptReport, type Outcome } from './attempt-end.ts'
import type { JobAttempt } from './attempts.ts'
import type { Claim } from './claim.ts'
import { type EndingJob, endJob, type SharedAttempt, type Successor, sharedEndOf } from './job-end.ts'
import type { SourceQueue } from './source-queue.ts'

type EndReason = 'acknowledging' | 'retrying' | 'failing' | 'requeuing'

/** One way to end an attempt. Only a job that ends for good has a `reply`, and only an acknowledgement has no `successor`. */
interface Ending {
  readonly outcome: Outcome
  readonly successor: Successor | null
  readonly reply: layouts.JobReply | null
}

const ACKNOWLEDGEMENT: Ending = { outcome: 'done', successor: null, reply: DONE }

/** The delay of a job whose attached writes have found no room. */
export const FULL_TARGET_MS = 5_000
/** See `excuse`. */
const EXCUSES_MAX = 5

const OPERATION = rules.rule("an operation such as { type: 'set', path, data }", (value) =>
  ['create', 'set', 'delete', 'check'].includes(Object(value).type),
)
const FAIL_OPTIONS = waitOptionsRule({ reason: rules.anything })
/** `fail(error)` means `fail({ reason: error })`. */
const FAIL: Rule = {
  check: (value, warn) =>
    FAIL_OPTIONS.check(value instanceof Error || typeof value === 'string' ? { reason: value } : value, warn),
}
const RETRY = waitOptionsRule({
  reason: rules.anything,
  delayMs: rules.required(rules.duration(rules.number('a number of milliseconds, 0 or more', 0, layouts.RANK_MAX))),
})
const NO_DELAY: Rule = rules.lenient(
  'the argument',
  rules.rule(
    'left out: retry({ delayMs }) puts the entry back for later, and fail() moves it to the dead-letter queue',
    (value) => {
      const { delayMs, delay, requeue, stack } = Object(value)
      // Accept any error object, because `.catch(entry.release)` passes one.
      return (
        stack !== undefined || !(requeue === false || [value, delayMs, delay].some((ms) => rules.isNumeric(ms) && Number(ms) > 0))
      )
    },
  ),
)
const RELEASE: Rule = {
  ignoresSurplus: true,
  check: (value, warn) => CLEANUP_METHOD_SIGNATURE.rejects['options']?.check(NO_DELAY.check(value, warn), warn),
}

/**
 * A queue job that this client has claimed. No other client has it as long as `signal` is not aborted.
 *
 * `retry` and `fail` move the job in one transaction. It keeps its data and ACL, and gets a new `path`. They reject if a hard quota does
 * not allow the copy, as on Apache's servers, or if the job is within about 1 KB plus four times its full path of `jute.maxbuffer`.
 * `process` then holds the claim for the delay. Near a count quota or with a `runningMax`, other jobs need that claim, so it releases the
 * job and skips it instead. Other workers may then take it before its delay is over. An exhausted job that cannot be moved is always
 * skipped. Afterwards, that worker takes such a job as if it were at the end of the queue. Each worker's tries count toward a `rate`.
 *
 * Give producers and workers the same option `acl`: a worker without the permission `admin` needs it to move jobs whose
 * ACL has password hashes, unless the servers let them inherit it (`acl.inherit`). At a hard count quota, at full memory, or without
 * the permissions `create` and `delete` on a job, each client counts its own attempts in memory.
 */
export class TakenEntry implements AsyncDisposable {
  static readonly #addFields = makeOwnGetters(this.prototype, 'signal', 'fencingToken')

  readonly data: Uint8Array
  /** The job's node: the same for every client that takes this job, until it is renamed, as by a retry. Its `id` never changes. */
  readonly path: string
  /** How often workers have taken the job, including this time: 1 at first. kazoo's attempts do not count. */
  readonly attempt: number
  /**
   * When the job was first due, in milliseconds since 1970 by its producer's clock. Retries do not change it, so it tells the job's age.
   * But if `runNow` has ended the job's first delay, each retry resets it until that delay would have ended.
   * For a job of kazoo, or one that was stored before release 0.11.0, it is the time of its last retry.
   */
  readonly firstDueMs: number
  /** Why and when the job failed, for a job of the queue `failed`. Otherwise null. */
  readonly failure: Failure | null
  readonly #zk: ZooKeeper
  readonly #claim: Claim
  #attached: AttachedWrites | null = null
  readonly #queue: SourceQueue
  readonly #name: layouts.JobName
  readonly #undoAttempt: JobAttempt['undo']
  readonly #report: AttemptReport
  /** The calls that have tried to end the attempt. Each runs once, and at most one succeeds. */
  readonly #endings = new Map<EndReason, Promise<void>>()

  static {
    checks.checkMethods(
      TakenEntry.prototype,
      'TakenEntry.',
      {
        acknowledge: WAIT_METHOD_SIGNATURE,
        retry: { rejects: { options: RETRY } },
        fail: { rejects: { options: FAIL } },
        requeue: WAIT_METHOD_SIGNATURE,
        release: { rejects: { options: RELEASE } },
        giveBackUnseen: null,
        postpone: null,
        excuse: null,
        finish: null,
        handOut: null,
        noteError: null,
        attach: null,
        attachPut: null,
        toJSON: null,
      },
      (self) => self.#zk,
    )
  }

  /** @internal */
  constructor(
    queue: SourceQueue,
    job: Pick<TakenEntry, 'path' | 'data' | 'attempt' | 'failure'> &
      Pick<JobAttempt, 'undo'> & { readonly name: layouts.JobName; readonly ctimeMs: number },
    claim: Claim,
  ) {
    this.#zk = queue.home.zk
    this.path = job.path
    this.data = job.data
    this.attempt = job.attempt
    this.firstDueMs = layouts.firstDueMs(job.name, job.ctimeMs, queue.terms.isRankTime)
    this.failure = job.failure
    this.#name = job.name
    this.#undoAttempt = job.undo
    this.#queue = queue
    this.#claim = claim
    this.#report = new AttemptReport(queue.home, job.name, job.attempt)
  }

  /** @internal Prepares the job for a program, which may spread it. The jobs of `process` stay inside, and save that cost. */
  handOut(): this {
    TakenEntry.#addFields(this)
    return this
  }

  /** @internal */
  get claim(): Claim {
    return this.#claim
  }

  /** The job's id, which stays the same from `put` to `failed`. `cancel` and `tskeeper queue` take it. */
  get id(): string {
    // Only a job without a UUID has an id that does not last.
    return this.#name.idTimeMs === 0 ? layouts.jobIdOf(this.path) : this.#name.lastingId
  }

  /**
   * Aborted when another client may take the job: the session may have expired or has ended, or the claim was deleted or
   * released. A deletion in the claim's first 100 ms may show only after them.
   */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  /** @internal How likely this attempt is to crash its worker: see `CrashIsolation`. */
  get risk(): number {
    return queues.riskOf(this.#name, this.attempt - this.#name.attempts - 1, this.#queue.attemptsMax)
  }

  /**
   * Larger than the tokens of all earlier workers of this job. The resource that the work writes to can use it to reject a
   * stale worker.
   */
  get fencingToken(): bigint {
    return this.#claim.node.czxid
  }

  /** @internal Whether the acknowledgement has attached writes, and why they were refused. */
  get attached(): Pick<AttachedWrites, 'refusal'> | null {
    return this.#attached
  }

  /**
   * Adds a job to another queue of the same client when this one is acknowledged, in the same transaction. So the next stage of a
   * pipeline gets the job exactly once. The arguments after the queue are those of its `put`, without a signal or a deadline. If the
   * `deduplicationKey` is taken, the acknowledgement succeeds without this put.
   *
   * The call only notes the put. `retry`, `fail` and `release` drop it.
   */
  attachPut<Queue extends QueueWithPut>(queue: Queue, ...put: Parameters<Queue['put']>): void {
    this.#attach('attachPut', [attachedPutOf(this.#zk, queue, put)])
  }

  /** Like `attachPut`, for operations as `zk.multi` takes them. */
  attach(...operations: readonly TransactionOperation[]): void {
    const copy = (operation: TransactionOperation): TransactionOperation => {
      const { data } = Object(operation)
      return data instanceof Uint8Array
        ? ({ ...operation, data: new Uint8Array(data) } as TransactionOperation)
        : { ...operation }
    }
    this.#attach(
      'attach',
      operations.map((operation) => copy(checks.checkArguments('attach', { operation: OPERATION }, [operation])[0])),
    )
  }

  #attach(call: string, writes: Parameters<AttachedWrites['add']>[0]): void {
    if (this.#endings.size > 0) {
      const message = `${call}: the job ${this.path} has ended, so nothing can commit with it: attach before the job's end`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
    }
    this.#attached ??= new AttachedWrites(this.#zk, this.#queue.home.paths.queue)
    this.#attached.add(writes)
  }

  /**
   * Marks the work as done by deleting the job, provided that this client still has the claim.
   *
   * Rejects with `SESSION_EXPIRED` if the claim was lost. Another client then takes the job, unless the error has
   * `mayHaveBeenApplied` and the deletion did succeed. After a cancelled call (signal, deadline), the deletion continues while
   * the session lives, and another call waits for the same deletion.
   *
   * Attached writes commit with the deletion, or nothing does. If there is no room for them, the job is put back for a few
   * seconds without an attempt, and the call rejects with `QUOTA_EXCEEDED` or `SYSTEM_ERROR`. After any other refusal, this client still
   * has the job.
   */
  acknowledge(options?: WaitOptions): Promise<void> {
    const acknowledging = this.#end('acknowledging', options, ACKNOWLEDGEMENT)
    if (this.#attached === null) return acknowledging
    return acknowledging.catch(async (error: unknown) => {
      if (this.#attached?.refusal === 'full' && isQuotaOrMemoryError(error))
        await this.postpone(FULL_TARGET_MS).catch(() => undefined)
      throw error
    })
  }

  /** @internal `acknowledge` without the checks of a public call, and with what the handler has returned. */
  finish(result: unknown): Promise<void> {
    const ending = this.#name.isCall
      ? { ...ACKNOWLEDGEMENT, reply: resultReply(result, this.#queue.resultCodec) }
      : ACKNOWLEDGEMENT
    return this.#end('acknowledging', undefined, ending)
  }

  /** @internal Records what the handler has thrown, for the report of the attempt's end. */
  noteError(error: unknown): void {
    this.#report.noteError(error)
  }

  /**
   * Puts the job back, to be taken again after `delayMs`. Workers take the jobs behind it meanwhile. After the last attempt
   * that `attemptsMax` allows, it does the same as `fail`. It rejects as `acknowledge` does, and the job is never lost or doubled.
   *
   * With a delay, the job joins the queue anew when it is due: it runs as soon as the next job of its priority is one that was put, or
   * became due, after that time. So jobs that keep failing cannot starve the others. With a `delayMs` of 0, it keeps its old position.
   * `reason` is kept as the job's `lastError`, if there is room for it.
   *
   * The delay depends on the workers' clocks. kazoo's `LockingQueue` ignores delays and `attemptsMax`.
   */
  async retry(options: WaitOptions & { readonly delayMs: number; readonly reason?: unknown }): Promise<void> {
    const isLast = this.attempt >= this.#queue.attemptsMax
    const { clock } = this.#zk.runtime
    const retryAtMs = options.delayMs > 0 ? clock.nowMs() + options.delayMs : 0
    const { reason } = options
    this.noteError(reason)
    await this.#end('retrying', options, isLast ? this.#deadLetter(reason) : this.#retried(retryAtMs, reason))
  }

  /**
   * Moves the job to the end of the queue `failed`, regardless of its attempt count. `reason`, such as an error, is kept as
   * text. Rejects as `acknowledge` does.
   */
  fail(options?: WaitOptions & { readonly reason?: unknown }): Promise<void> {
    this.noteError(options?.reason)
    return this.#end('failing', options, this.#deadLetter(options?.reason))
  }

  /**
   * Moves a job of the queue `failed` back to its old position in its own queue, where its attempts start at 1 again. It does so even
   * if another job has the same deduplication key by now. A job of a group goes to that group's end. Rejects as `acknowledge` does.
   */
  async requeue(options?: WaitOptions): Promise<void> {
    const node = this.failure === null ? null : layouts.requeuedNode(this.#name)
    if (node === null) {
      const message = `${this.path} has not failed: requeue is for the entries of queue.failed, and retry for others`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
    }
    const origin = new QueuePaths(parentPathOf(this.#queue.home.paths.queue))
    const successor = { path: origin.job(node.name), mode: node.mode }
    await this.#end('requeuing', options, { outcome: 'retried', successor, reply: null })
  }

  /** @internal Like `retry`, but the attempt does not count. */
  postpone(delayMs: number): Promise<void> {
    const { clock } = this.#zk.runtime
    const name = layouts.postponedName(this.#name, this.attempt - 1, clock.nowMs() + delayMs)
    return this.#end('retrying', undefined, this.#givenBack(name))
  }

  /**
   * @internal Puts the job back at its place, and the attempt does not count. Returns null if that has happened too often in a row: a
   * program that shuts down after each job would otherwise run a failing one for ever.
   */
  excuse(): Promise<void> | null {
    // Without a delay, the time in a name counts its moves.
    const count = layouts.isDelayed(this.#name) ? 0 : this.#name.retryAtMs
    if (count >= EXCUSES_MAX) return null
    const name = layouts.retryName({ ...this.#name, retryAtMs: count }, this.attempt - 1, 0)
    return this.#end('retrying', undefined, this.#givenBack(name))
  }

  /** @internal Releases a claim that was never delivered to a caller, without counting it as an attempt. */
  async giveBackUnseen(): Promise<void> {
    try {
      await this.#undoAttempt()
    } catch (error) {
      // Without the admin permission, the count can be corrected only by renaming the job. Do that only if `attemptsMax` is
      // set, because other programs may rely on a stable path.
      if (!isZooKeeperError(error, 'NO_AUTH') || !Number.isFinite(this.#queue.attemptsMax)) throw error
      await this.#end('retrying', undefined, this.#givenBack(layouts.retryName(this.#name, this.attempt - 1, 0)))
    } finally {
      await this.release()
    }
  }

  /**
   * Puts the job back for others, at its old position. Does nothing after `acknowledge`, `retry` or `fail` has succeeded. Settles at the
   * latest when the client must assume that the session is lost, as `Lease.release` does.
   *
   * The attempt counts.
   */
  release(options?: CleanupOptions): Promise<void> {
    const releasing = untilDoneOrSessionMayHaveExpired(this.#zk, this.#claim.node.sessionId, this.#release())
    return awaitCleanup(this.#zk, `the release of ${this.path}`, options, releasing)
  }

  /** For `JSON.stringify`. */
  toJSON(key?: string): object {
    return leaseAsJson(this, key, { id: this.id, attempt: this.attempt, data: this.data })
  }

  /** Puts the job back unless it was acknowledged. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  async #release(): Promise<void> {
    // Errors of `acknowledge`, `retry` and `fail` go to their callers. Here they only mean that the job still exists.
    await Promise.allSettled(this.#endings.values())
    const outcome = this.#claim.isOver ? 'lost' : 'given back'
    await this.#claim.release()
    this.#report.publish(outcome)
  }

  /** Runs `acknowledge`, `retry`, `fail` or `requeue`. A repeated call gets the result of the first. */
  #end(endReason: EndReason, options: WaitOptions | undefined, ending: Ending): Promise<void> {
    const ended = this.#endings.get(endReason) ?? this.#report.after(this.#beginEnd(ending), ending.outcome)
    this.#endings.set(endReason, ended)
    if (options === undefined) return ended
    return withCancellation(this.#zk, `${endReason} ${this.path}`, options, (signal) =>
      unlessAborted(signal, ended).catch((error: unknown) => {
        throw signal.aborted ? markMaybeApplied(error, this.path) : error
      }),
    )
  }

  #beginEnd(ending: Ending): Promise<void> {
    if (this.#endings.size > 0) return this.#endIfOthersFail(ending)
    const operations = sharedEndOf(this.#endingJob(ending))
    const ended = operations === null ? this.#endAlone(ending, 'none') : this.#endWithOthers(ending, operations)
    if (ending.successor === null && this.#name.attempts > 0)
      ended.then(
        () => this.#deleteLastError(),
        () => undefined,
      )
    return ended
  }

  async #endIfOthersFail(ending: Ending): Promise<void> {
    const outcomes = await Promise.allSettled(this.#endings.values())
    if (outcomes.some(({ status }) => status === 'fulfilled')) {
      const message = `${this.path} is finished already: call only one of acknowledge, retry and fail`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
    }
    await this.#endAlone(ending, 'none')
  }

  /** Shares a transaction with the other jobs that are done in this turn, and ends alone if that fails. */
  #endWithOthers(ending: Ending, operations: readonly TransactionOperation[]): Promise<void> {
    let repeating: Promise<void> | undefined
    const repeat = (shared: SharedAttempt = 'refused'): Promise<void> => (repeating ??= this.#endAlone(ending, shared))
    const transaction = this.#queue.acknowledgements.commit(operations, repeat)
    return this.#claim.endWith(transaction).then(
      () => this.#claim.noteEnded(),
      (refusal: unknown) => {
        if (!isZooKeeperError(refusal) || !refusal.mayHaveBeenApplied) return repeat()
        return repeat('in doubt').catch((error: unknown) => Promise.reject(markMaybeApplied(error, this.path)))
      },
    )
  }

  #endAlone(ending: Ending, shared: SharedAttempt): Promise<void> {
    return endJob(this.#queue, this.#endingJob(ending), shared)
  }

  #endingJob({ successor, reply }: Ending): EndingJob {
    const { paths } = this.#queue.home
    const staysInQueue = successor !== null && parentPathOf(successor.path) === paths.entries
    return {
      path: this.path,
      claim: this.#claim,
      errorPaths: staysInQueue ? [] : this.#errorPathsOf(successor),
      reply: reply && replyWriteOf(paths, this.#name, reply),
      successor,
      attached: successor === null ? this.#attached : null,
      report: this.#report,
    }
  }

  /** The claim of a failed job has shown whether it has a reason. An acknowledgement leaves the last error to `#deleteLastError`. */
  #errorPathsOf(successor: Successor | null): string[] {
    const { paths } = this.#queue.home
    const reason = typeof this.failure?.reason === 'string' ? failureReasonPath(paths.queue, this.#name) : null
    const lastError = successor !== null && this.#name.attempts > 0 ? lastErrorPath(paths, this.#name) : null
    return [reason, lastError].filter((path) => path !== null)
  }

  /** The node may be missing, which would fail the acknowledgement if they shared a transaction. A sweep deletes it if this fails. */
  #deleteLastError(): void {
    const path = lastErrorPath(this.#queue.home.paths, this.#name)
    expectingErrors(() => this.#zk.delete(path, { missingOk: true })).catch(() => undefined)
  }

  #givenBack(name: string): Ending {
    return { outcome: 'given back', successor: { path: this.#queue.home.paths.job(name), mode: 'persistent' }, reply: null }
  }

  #retried(atMs: number, reason: unknown): Ending {
    const path = this.#queue.home.paths.job(layouts.retryName(this.#name, this.attempt, atMs))
    return { outcome: 'retried', successor: { path, mode: 'persistent', reason: this.#reasonOf(reason) }, reply: null }
  }

  #deadLetter(given: unknown): Ending {
    const path = this.#queue.home.paths.failed.job(`${this.#name.firstName}-${layouts.entryPrefix(0)}`)
    const reason = this.#reasonOf(given)
    const reply = failedReply(reason?.text ?? 'its worker gave no reason')
    return { outcome: 'failed', successor: { path, mode: 'persistent-sequential', reason }, reply }
  }

  #reasonOf(reason: unknown): Successor['reason'] {
    return reason === undefined
      ? undefined
      : { path: lastErrorPath(this.#queue.home.paths, this.#name), text: failureReasonText(reason) }
  }
}

/** The fields of a log line about a job. */
export function logFieldsOf(path: string, error?: unknown): Record<string, unknown> {
  return { id: layouts.jobIdOf(path), path, ...(error !== undefined && { error }) }
}
