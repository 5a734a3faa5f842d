import {
  type Acl,
  type DataInput,
  isZooKeeperError,
  OPEN_ACL,
  type OperationOptions,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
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
import { NodeLease } from '../../lock/node-lease.ts'
import { childPath, ensureDirectory, parentPathOf } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl, nearestAcl } from '../../nodes/existing-acl.ts'
import { GuardedEphemeralWrite } from '../../nodes/guarded-write.ts'
import {
  awaitCleanup,
  type CleanupOptions,
  unlessAborted,
  type WaitOptions,
  withCancellation,
} from '../../session/cancellation.ts'
import {
  backOffUntilConnected,
  isQuotaOrMemoryError,
  isSessionExpiredError,
  isTransientError,
  retryInSession,
} from '../../session/retry.ts'
import { sessionStatus, untilDoneOrSessionMayHaveExpired } from '../../session/session-monitor.ts'
import { markMaybeApplied, WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import type { ContenderNode } from '../../wait-queue/contender-node.ts'
import { type Failure, failureReasonPath, maybeSweepFailureReasons } from '../failure-reasons.ts'
import { AttachedWrites, attachedPutOf, type QueueWithPut } from '../put/attached-writes.ts'
import { hasQuotaForFailureReason, withFreedQuota } from '../quota-reserve.ts'
import type { Acknowledgements } from './acknowledgements.ts'
import type { JobAttempt } from './attempts.ts'
import type { QueueSettings } from './crash-isolation.ts'
import type { WorkerTerms } from './worker-terms.ts'

/** The queue of a job. */
export interface SourceQueue extends QueueSettings {
  readonly terms: WorkerTerms
  readonly acknowledgements: Acknowledgements
}

/** The node that replaces a job after `retry`, `fail` or `requeue`. */
interface Successor {
  readonly path: string
  readonly mode: 'persistent' | 'persistent-sequential'
  /** The node that stores why the job failed. */
  readonly reason?: { readonly path: string; readonly text: string }
}

type EndReason = 'acknowledging' | 'retrying' | 'failing' | 'requeuing'

/** The delay of a job whose attached put has found its queue full. */
export const FULL_TARGET_MS = 5_000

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
 * `retry` and `fail` move the job in one transaction. It keeps its data and ACL, and gets a new `path`. They reject if a hard
 * quota does not allow the copy, or if the job is within about 1 KB plus four times its full path of `jute.maxbuffer`. `process` then
 * holds the claim for the delay. Near a count quota or with a `runningMax`, other jobs need that claim, so it releases the job and skips
 * it instead. Other workers may then take it before its delay is over. An exhausted job that cannot be moved is always skipped.
 * Afterwards, that worker takes such a job as if it were at the end of the queue. Each worker's tries count toward a `rate`.
 *
 * Give producers and workers the same option `acl`: a worker without the permission `admin` needs it to move jobs whose
 * ACL has password hashes, unless the servers let them inherit it (`acl.inherit`). At a hard count quota, or without the permissions
 * `create` and `delete` on a job, each client counts its own attempts in memory.
 */
export class TakenEntry implements AsyncDisposable {
  static readonly #addFields = makeOwnGetters(this.prototype, 'signal', 'fencingToken')

  readonly data: Uint8Array
  /** The job's node: the same for every client that takes this job, until a `retry` or a queue with `attemptsMax` renames it. */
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
  readonly #node: ContenderNode
  /** Null until it is needed. A lease costs more than a short job, which ends before anything could happen to its claim. */
  #lease: NodeLease | null = null
  /** The shared transaction of the acknowledgement, and whether it has succeeded. */
  #sharing: Promise<void> | null = null
  #isDeleted = false
  #attached: AttachedWrites | null = null
  readonly #queue: SourceQueue
  readonly #name: layouts.JobName
  readonly #undoAttempt: JobAttempt['undo']
  readonly #takenMs: number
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
        guard: null,
        finish: null,
        attach: null,
        attachPut: null,
        toJSON: null,
      },
      (self) => self.#zk,
    )
  }

  /** @internal */
  constructor(
    zk: ZooKeeper,
    queue: SourceQueue,
    entry: Pick<TakenEntry, 'path' | 'data' | 'attempt' | 'failure'> &
      Pick<JobAttempt, 'undo'> & { readonly name: layouts.JobName; readonly ctimeMs: number },
    claim: ContenderNode,
  ) {
    this.#zk = zk
    this.path = entry.path
    this.data = entry.data
    this.attempt = entry.attempt
    this.firstDueMs = layouts.firstDueMs(entry.name, entry.ctimeMs, queue.terms.isRankTime)
    this.failure = entry.failure
    this.#name = entry.name
    this.#undoAttempt = entry.undo
    this.#queue = queue
    this.#node = claim
    this.#takenMs = zk.runtime.clock.monotonicMs()
    TakenEntry.#addFields(this)
  }

  get #claim(): NodeLease {
    if (this.#lease === null) {
      this.#lease = new NodeLease(this.#node)
      if (this.#isDeleted) this.#noteDeleted()
      else if (this.#sharing !== null) void this.#lease.deletedBy(this.#sharing)
    }
    return this.#lease
  }

  /** @internal Begins to watch the claim, unless the job has ended. */
  guard(): void {
    if (this.#sharing === null) void this.#claim
  }

  /** The job's id, which stays the same from `put` to `failed`. `cancel` and `tskeeper queue` take it. */
  get id(): string {
    return layouts.jobIdOf(this.path)
  }

  /**
   * Aborted when another client may take the job: the session may have expired or has ended, or the claim was deleted or
   * released.
   */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  /** @internal The session that holds the claim. */
  get sessionId(): bigint {
    return this.#node.sessionId
  }

  /** @internal How likely this attempt is to crash its worker: see `CrashIsolation`. */
  get risk(): number {
    return queues.riskOf(this.#name, this.attempt - this.#name.attempts - 1, this.#queue.attemptsMax)
  }

  /** @internal The same as `signal.aborted`, without the cost of creating the signal. */
  get isOver(): boolean {
    if (this.#lease === null && !this.#isDeleted && sessionStatus(this.#zk, this.sessionId) === 'alive') return false
    return this.#claim.isOver
  }

  /**
   * Larger than the tokens of all earlier workers of this job. The resource that the work writes to can use it to reject a
   * stale worker.
   */
  get fencingToken(): bigint {
    return this.#node.czxid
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
    ;(this.#attached ??= new AttachedWrites(this.#zk, this.#queue.path)).add(writes)
  }

  /**
   * Marks the work as done by deleting the job, provided that this client still has the claim.
   *
   * Rejects with `SESSION_EXPIRED` if the claim was lost. Another client then takes the job, unless the error has
   * `mayHaveBeenApplied` and the deletion did succeed. After a cancelled call (signal, deadline), the deletion continues while
   * the session lives, and another call waits for the same deletion.
   *
   * Attached writes commit with the deletion, or nothing does. If a queue has no room for an attached put, the job is put back for a few
   * seconds without an attempt, and the call rejects with `QUOTA_EXCEEDED` or `SYSTEM_ERROR`. After any other refusal, this client still
   * has the job.
   */
  acknowledge(options?: WaitOptions): Promise<void> {
    const acknowledging = this.#end('acknowledging', options, null)
    if (this.#attached === null) return acknowledging
    return acknowledging.catch(async (error: unknown) => {
      if (this.#attached?.refusal === 'full' && isQuotaOrMemoryError(error))
        await this.postpone(FULL_TARGET_MS).catch(() => undefined)
      throw error
    })
  }

  /** @internal `acknowledge` without the checks of a public call. */
  finish(): Promise<void> {
    return this.#end('acknowledging', undefined, null)
  }

  /**
   * Puts the job back, to be taken again after `delayMs`. Workers take the jobs behind it meanwhile. After the last attempt
   * that `attemptsMax` allows, it does the same as `fail`. It rejects as `acknowledge` does, and the job is never lost or doubled.
   *
   * The job returns to its old position. But jobs that keep failing must not starve the others: if a second or later attempt is put
   * back with a delay, this queue object prefers other jobs of the same priority for as long as that attempt took, and for at
   * least one claim. Among themselves, such jobs run in the order in which they became due.
   *
   * The delay depends on the workers' clocks. kazoo's `LockingQueue` ignores delays and `attemptsMax`.
   */
  async retry(options: WaitOptions & { readonly delayMs: number; readonly reason?: unknown }): Promise<void> {
    const isLast = this.attempt >= this.#queue.attemptsMax
    const { clock } = this.#zk.runtime
    const retryAtMs = options.delayMs > 0 ? clock.nowMs() + options.delayMs : 0
    if (layouts.isRepeatedRetry({ name: '', attempts: this.attempt, retryAtMs }))
      this.#queue.terms.recordRepeat(this.#name, clock.monotonicMs() - this.#takenMs)
    await this.#end('retrying', options, isLast ? this.#deadLetter(options.reason) : this.#putBack(this.attempt, retryAtMs))
  }

  /**
   * Moves the job to the end of the queue `failed`, regardless of its attempt count. `reason`, such as an error, is kept as
   * text. Rejects as `acknowledge` does.
   */
  fail(options?: WaitOptions & { readonly reason?: unknown }): Promise<void> {
    return this.#end('failing', options, this.#deadLetter(options?.reason))
  }

  /**
   * Moves a job of the queue `failed` back to its old position in its own queue, where its attempts start at 1 again. It does so even
   * if another job has the same deduplication key by now. Rejects as `acknowledge` does.
   */
  async requeue(options?: WaitOptions): Promise<void> {
    const name = this.failure === null ? null : layouts.requeuedName(this.#name)
    if (name === null) {
      const message = `${this.path} has not failed: requeue is for the entries of queue.failed, and retry for others`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
    }
    await this.#end('requeuing', options, {
      path: `${parentPathOf(this.#queue.path)}/${layouts.ENTRIES_DIRECTORY}/${name}`,
      mode: 'persistent',
    })
  }

  /** @internal Like `retry`, but the attempt does not count. The job takes turns with others, because it may come back forever. */
  postpone(delayMs: number): Promise<void> {
    const { clock } = this.#zk.runtime
    this.#queue.terms.recordRepeat(this.#name, clock.monotonicMs() - this.#takenMs)
    const name = layouts.postponedName(this.#name, this.attempt - 1, clock.nowMs() + delayMs)
    return this.#end('retrying', undefined, { path: childPath(parentPathOf(this.path), name), mode: 'persistent' })
  }

  /** @internal Releases a claim that was never delivered to a caller, without counting it as an attempt. */
  async giveBackUnseen(): Promise<void> {
    try {
      await this.#undoAttempt()
    } catch (error) {
      // Without the admin permission, the count can be corrected only by renaming the job. Do that only if `attemptsMax` is
      // set, because other programs may rely on a stable path.
      if (!isZooKeeperError(error, 'NO_AUTH') || !Number.isFinite(this.#queue.attemptsMax)) throw error
      await this.#end('retrying', undefined, this.#putBack(this.attempt - 1, 0))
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
    const releasing = untilDoneOrSessionMayHaveExpired(this.#zk, this.#claim.sessionId, this.#release())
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
    await this.#claim.release()
  }

  /** Runs `acknowledge`, `retry` or `fail`. Each runs at most once, and only if none of the others has succeeded. */
  #end(endReason: EndReason, options: WaitOptions | undefined, successor: Successor | null): Promise<void> {
    const ended =
      this.#endings.get(endReason) ??
      (this.#endings.size === 0 ? this.#endFirst(successor) : this.#replaceUnlessFinished(successor))
    this.#endings.set(endReason, ended)
    if (options === undefined) return ended
    return withCancellation(this.#zk, `${endReason} ${this.path}`, options, (signal) =>
      unlessAborted(signal, ended).catch((error: unknown) => {
        throw signal.aborted ? markMaybeApplied(error, this.path) : error
      }),
    )
  }

  async #replaceUnlessFinished(successor: Successor | null): Promise<void> {
    if ((await Promise.allSettled(this.#endings.values())).some(({ status }) => status === 'fulfilled')) {
      const message = `${this.path} is finished already: call only one of acknowledge, retry and fail`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
    }
    await this.#replace(successor)
  }

  #endFirst(successor: Successor | null): Promise<void> {
    const mayShare =
      successor === null &&
      this.#attached === null &&
      typeof this.failure?.reason !== 'string' &&
      this.#zk.state === 'connected' &&
      !this.isOver
    if (!mayShare) return this.#replace(successor)
    let repeating: Promise<void> | undefined
    const repeat = (isAmbiguous = false): Promise<void> => (repeating ??= this.#replace(null, { isAmbiguous }))
    this.#sharing = this.#queue.acknowledgements.commit(this.#node.path, this.path, repeat)
    void this.#lease?.deletedBy(this.#sharing)
    return this.#sharing.then(
      () => this.#noteDeleted(),
      (refusal: unknown) => {
        if (!isZooKeeperError(refusal) || !refusal.mayHaveBeenApplied) return repeat()
        return repeat(true).catch((error: unknown) => Promise.reject(markMaybeApplied(error, this.path)))
      },
    )
  }

  #noteDeleted(): void {
    this.#isDeleted = true
    this.#lease?.noteDeleted()
    void this.#lease?.release()
  }

  /**
   * `earlier` describes a shared transaction that has failed. Its claim may be what the servers missed, and may have a successor by now.
   */
  #replace(successor: Successor | null, earlier: { readonly isAmbiguous: boolean } | null = null): Promise<void> {
    return WriteOutcomeTracker.reported(this.path, (changes) => this.#commitWithRetries(successor, earlier, changes))
  }

  /** Deletes the claim and the job, and creates the job's successor, all in one transaction. */
  async #commitWithRetries(
    successor: Successor | null,
    earlier: { readonly isAmbiguous: boolean } | null,
    changes: WriteOutcomeTracker,
  ): Promise<void> {
    let hasReasons =
      (successor?.reason !== undefined && (await hasQuotaForFailureReason(this.#zk, this.#queue.path))) ||
      typeof this.failure?.reason === 'string'
    /** A path in the transaction whose parent directory is missing. */
    let pathWithoutParent: string | undefined
    const { path: claimPath, sessionId, fencingToken } = this.#claim
    const claim = new GuardedEphemeralWrite(this.#zk, { path: claimPath, sessionId, czxid: fencingToken }, earlier === null)
    for (let failures = 1, isAmbiguous = earlier?.isAmbiguous === true; ; failures += 1) {
      try {
        const commit = async (): Promise<void> => {
          if (pathWithoutParent !== undefined) await this.#createDirectory(pathWithoutParent)
          await this.#commit(claim, successor, hasReasons, changes)
        }
        // A reason is given up before anything else is.
        if (hasReasons && successor?.reason) await commit()
        else await withFreedQuota(this.#zk, this.#queue.path, 'move an entry', { ownClaims: 1 }, commit)
        break
      } catch (error) {
        const attached = successor === null ? this.#attached : null
        if (attached?.refusal) throw error
        const isMissing = isZooKeeperError(error, 'NO_NODE')
        if (isMissing && error.path === claimPath) this.#claim.noteDeleted()
        pathWithoutParent = isMissing ? [successor?.path, successor?.reason?.path].find((path) => path === error.path) : undefined
        if (pathWithoutParent !== undefined) continue
        // A missing job does not prove that the attached writes were made: the job may have been cancelled.
        if (isAmbiguous && isMissing && attached === null && (await this.#isEntryGone())) break
        isAmbiguous ||= isZooKeeperError(error) && error.mayHaveBeenApplied
        if (isTransientError(error)) await backOffUntilConnected(this.#zk, null, failures)
        // Retry without the nodes that store failure reasons: an ACL, a quota or the size limit may have rejected only those operations.
        else if (hasReasons && !(isMissing && error.path === claimPath)) hasReasons = false
        else throw isLoss(error) ? lost(this.path, isAmbiguous, error) : error
      }
    }
    this.#noteDeleted()
    if (successor?.reason !== undefined)
      void maybeSweepFailureReasons(this.#zk, `${this.#queue.path}/${layouts.DEAD_LETTER_DIRECTORY}`)
  }

  async #commit(
    claim: GuardedEphemeralWrite,
    successor: Successor | null,
    hasReasons: boolean,
    changes: WriteOutcomeTracker,
  ): Promise<void> {
    const reason = hasReasons ? successor?.reason : undefined
    const operations: TransactionOperation[] = [
      { type: 'delete', path: this.#claim.path },
      { type: 'delete', path: this.path },
    ]
    this.#checkClaim()
    if (successor !== null) {
      const [[data, options], leftover] = await Promise.all([
        this.#copy(successor, reason),
        reason && this.#zk.exists(reason.path),
      ])
      operations.push({ type: 'create', path: successor.path, data, ...options })
      if (reason !== undefined && leftover !== null) operations.push({ type: 'delete', path: reason.path })
      // The failure reason may quote the job's data, so its node gets the job's ACL.
      if (reason !== undefined) operations.push({ type: 'create', path: reason.path, data: reason.text, acl: options.acl })
    }
    const ownReason = hasReasons ? failureReasonPath(this.#queue.path, this.#name) : null
    const staysInQueue = successor !== null && parentPathOf(successor.path) === parentPathOf(this.path)
    if (ownReason !== null && !staysInQueue) operations.push({ type: 'delete', path: ownReason })
    const send = async (all: readonly TransactionOperation[]): Promise<void> => {
      const commit = (once: OperationOptions): Promise<unknown> => expectingErrors(() => this.#zk.multi(all, once))
      this.#checkClaim()
      if (!(await claim.attempt((once) => changes.track(this.#claim.deletedBy(commit(once)))))) this.#throwLoss()
    }
    await (successor === null && this.#attached !== null ? this.#attached.commit(operations, send) : send(operations))
  }

  #throwLoss(): never {
    this.#checkClaim()
    throw new ZooKeeperError('NO_NODE', `${this.#claim.path} was deleted`, { path: this.#claim.path })
  }

  /**
   * Reads the job's data and ACL from the server: the program may have modified `data`, and the producer's ACL may differ from
   * ours.
   */
  async #copy(
    { mode, path }: Successor,
    reason: Successor['reason'],
  ): Promise<[DataInput, { readonly mode: Successor['mode']; readonly acl: readonly Acl[] }]> {
    const [{ data, isNull }, acl] = await Promise.all([this.#zk.get(this.path), this.#copyAcl(this.path, path, reason?.path)])
    return [isNull ? null : data, { mode, acl }]
  }

  /**
   * Creates the directory for a node. Without the option `acl`, it copies the ACL of the jobs' directory, so that the
   * same clients may delete jobs.
   */
  async #createDirectory(path: string): Promise<void> {
    const acl = this.#queue.acl === OPEN_ACL ? await this.#copyAcl(parentPathOf(this.path), path) : this.#queue.acl
    await ensureDirectory(this.#zk, parentPathOf(path), acl, null)
  }

  /** Returns the ACL to pass when creating `targets`, so that they end up with the ACL of `path`. */
  async #copyAcl(path: string, ...targets: readonly (string | undefined)[]): Promise<readonly Acl[]> {
    const acl = await lastingAcl(this.#zk, path)
    if (!hasHiddenPasswords(acl)) return acl
    if (this.#queue.acl !== OPEN_ACL) return this.#queue.acl
    // Detect ACL inheritance (`acl.inherit`): we created the claim node with the open ACL, so any other initial ACL was inherited.
    const inherited = await Promise.all([
      this.#zk.getAcl(this.#claim.path).then((claim) => (claim.stat.aversion === 0 ? claim.acl : null)),
      ...targets.flatMap((target) => (target === undefined ? [] : nearestAcl(this.#zk, parentPathOf(target)))),
    ])
    if (inherited.every((other) => JSON.stringify(other) === JSON.stringify(acl))) return OPEN_ACL
    const message = `the ACL of ${path} cannot be copied without the permission admin: give the queue the option acl`
    throw new ZooKeeperError('NO_AUTH', message, { path })
  }

  #putBack(attempts: number, atMs: number): Successor {
    const name = layouts.retryName(this.#name, attempts, atMs)
    return { path: childPath(parentPathOf(this.path), name), mode: 'persistent' }
  }

  #deadLetter(reason: unknown): Successor {
    const failed = `${this.#queue.path}/${layouts.DEAD_LETTER_DIRECTORY}`
    const { firstName } = this.#name
    return {
      path: `${failed}/${layouts.ENTRIES_DIRECTORY}/${firstName}-${layouts.entryPrefix(0)}`,
      mode: 'persistent-sequential',
      ...(reason !== undefined && { reason: { path: `${failed}/reasons/${firstName}`, text: failureReasonText(reason) } }),
    }
  }

  /** Throws if the claim is known to be lost, because another client may then own a claim node with the same path. */
  #checkClaim(): void {
    const { sessionId } = this.#claim
    if (this.#zk.sessionId !== sessionId) throw new ZooKeeperError('SESSION_EXPIRED', 'the session of the claim has expired')
    const reason: unknown = this.isOver ? this.signal.reason : null
    if (isZooKeeperError(reason, 'NO_NODE') || isZooKeeperError(reason, 'ABORTED')) throw reason
  }

  async #isEntryGone(): Promise<boolean> {
    const stat = await retryInSession(this.#zk, null, () => this.#zk.exists(this.path))
    // A node created after our claim is the same job, recreated by `requeue`. The original job is then gone.
    return stat === null || stat.czxid > this.fencingToken
  }
}

/** The fields of a log line about a job. */
export function logFieldsOf(path: string, error?: unknown): Record<string, unknown> {
  return { id: layouts.jobIdOf(path), path, ...(error !== undefined && { error }) }
}

function isLoss(error: unknown): boolean {
  return isZooKeeperError(error, 'NO_NODE') || isZooKeeperError(error, 'ABORTED') || isSessionExpiredError(error)
}

function lost(path: string, mayHaveBeenApplied: boolean, cause: unknown): ZooKeeperError {
  const message = `the claim of ${path} was lost: another consumer may take the entry, unless it was cancelled`
  return new ZooKeeperError('SESSION_EXPIRED', message, { path, mayHaveBeenApplied, cause })
}
