// The common part of the three queues. They differ in the rank of a job, and in the time from which clients may take it.

import { type Acl, type DataInput, OPEN_ACL, type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import { copiedDataRule } from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { validateRecipePath } from '../nodes/directory.ts'
import {
  cancellationOf,
  type WaitOptions,
  withCancellation,
  withDefaultDeadline,
  withRecipeTimeout,
} from '../session/cancellation.ts'
import { type Codec, encodeForWrite } from '../value/codec.ts'
import { JobCalls } from './calls/job-calls.ts'
import type { QueueListing } from './fallback/backlog-cache.ts'
import { ClaimTransactions } from './fallback/claim-transactions.ts'
import { type CancelOptions, cancelJobs, endDelay, type JobLocation } from './inspect/cancel-jobs.ts'
import type { JobSelector } from './inspect/find-jobs.ts'
import { JobWriter } from './put/job-writer.ts'
import type { JobDraft, NewJob } from './put/new-job.ts'
import { QueueExtension } from './queue-extension.ts'
import { QueueHome } from './queue-home.ts'
import { QueueLimiter } from './queue-limits.ts'
import type { QueuePaths } from './queue-paths.ts'
import { QueuePause } from './queue-pause.ts'
import { Acknowledgements } from './take/acknowledgements.ts'
import { ClaimsDirectory } from './take/claims-directory.ts'
import { JobClaims } from './take/job-claims.ts'
import type { SourceQueue } from './take/source-queue.ts'
import { ONE_SLOT, TakeLoop } from './take/take-loop.ts'
import type { WorkerSlots } from './take/take-states.ts'
import type { TakenEntry } from './take/taken-entry.ts'
import { type JobHandler, type ProcessOptions, Worker } from './take/worker.ts'
import { WorkerTerms } from './take/worker-terms.ts'

/** Options of a queue. */
export interface QueueOptions<T = NoCodec, R = NoCodec> extends AccessOptions {
  /** The maximum number of attempts per job, after which it is moved to the dead-letter queue `failed`. No limit by default. */
  readonly attemptsMax?: number
  /** Encodes the jobs of `put`, and decodes them for `process`. `take`, `poll` and the queue `failed` still give bytes. */
  readonly codec?: Codec<T>
  /** Encodes what a handler of `process` returns, and decodes it for `call`. Give it to both the workers and the callers. */
  readonly resultCodec?: Codec<R>
}

/**
 * The last argument of a queue's constructor. Jobs of a type other than bytes need options with the key `codec`. The `Pick` admits a
 * variable of the type `QueueOptions`, also an optional one, and no literal that has only other keys.
 */
export type QueueArguments<T, R = NoCodec> =
  | [options: (QueueOptions<T, R> & { readonly codec: Codec<T> }) | Pick<QueueOptions<T, R>, 'codec'> | undefined]
  | IfBytes<T, [options?: QueueOptions<T, R> | undefined], never>

/** `Yes` if `T` describes the jobs of a queue without a codec, which are bytes. Otherwise `No`. */
export type IfBytes<T, Yes, No> = [T] extends [NoCodec]
  ? Yes
  : unknown extends T
    ? Yes
    : [T, Uint8Array] extends [DataInput, T]
      ? Yes
      : No

/** Options of `call`. */
export interface CallOptions extends WaitOptions {
  /**
   * Jobs with the same group run one at a time, in the order of their puts. A job that is delayed or waits for a retry holds the later ones
   * back until it is done, cancelled or has finally failed, so set `attemptsMax`. The group is any string of 1 to 100 characters, and is
   * visible in the job's name.
   */
  readonly group?: string
  /**
   * Delays the job by this many milliseconds, measured by the workers' clocks. Later jobs may overtake it, except those of its group. kazoo
   * ignores the delay.
   */
  readonly delayMs?: number
}

/** Options of `put`. */
export interface PutOptions extends CallOptions {
  /**
   * While a job with this key waits or runs, `put` adds none and returns that job's path. The key is any string of 1 to 200
   * characters, and is visible in the job's name. Such a `put` needs the permission `read` on `<path>/entries`.
   */
  readonly deduplicationKey?: string
}

/** The type of a queue's jobs: that of its codec, or `Plain` without one. `infer` keeps the compiler from deriving `T` from a use. */
export type Job<T, Plain> = [T] extends [infer U] ? (unknown extends U ? U : [U] extends [NoCodec] ? Plain : U) : never

/** The type argument of a queue without a codec. Unlike `never`, it keeps such a queue from being passed as a queue of another type. */
export interface NoCodec extends Uint8Array {
  readonly hasCodec: false
}

/** Where a new job goes in its queue. `dueMs` is 0 without a delay. */
export interface Placement {
  readonly rank: number
  readonly dueMs: number
}

/** A directory of jobs, the claims on them, and a wait queue. */
export class JobQueue<T = NoCodec, R = unknown> {
  readonly path: string
  readonly zk: ZooKeeper
  readonly home: QueueHome
  readonly paths: QueuePaths
  /** The key for sharing reads. It is equal for all queue objects that read the same jobs in the same order. */
  readonly key: string
  readonly pause: QueuePause
  readonly limits: QueueLimiter
  readonly extension: QueueExtension
  readonly jobs: JobLocation
  /** Whether the rank of a job is the time from which it may be taken. */
  readonly isRankTime: boolean
  readonly #attemptsMax: number
  readonly #acl: readonly Acl[]
  readonly #codec: Codec<T> | undefined
  readonly #resultCodec: Codec<R> | undefined
  readonly #calls: JobCalls
  readonly #claims: JobClaims
  readonly #transactions: ClaimTransactions
  readonly #loop: TakeLoop

  constructor(zk: ZooKeeper, path: string, options: QueueOptions<T, R>, isRankTime = false) {
    this.path = validateRecipePath(path)
    this.zk = zk
    this.key = `${isRankTime} ${path}`
    this.isRankTime = isRankTime
    this.home = new QueueHome(zk, path)
    this.paths = this.home.paths
    this.extension = new QueueExtension(this.home)
    this.#attemptsMax = options.attemptsMax ?? Number.POSITIVE_INFINITY
    this.#acl = aclFromOptions(options)
    this.jobs = { zk, path, paths: this.paths, acl: this.#acl, extension: this.extension, hasClaimsDirectory: true }
    this.#codec = options.codec
    this.#resultCodec = options.resultCodec
    this.#calls = new JobCalls(this.jobs)
    this.pause = new QueuePause(this.home, this.#acl)
    this.limits = new QueueLimiter(this.home, this.#acl)
    const source: SourceQueue = {
      home: this.home,
      acl: this.#acl,
      attemptsMax: this.#attemptsMax,
      resultCodec: this.#resultCodec,
      extension: this.extension,
      pause: this.pause,
      limits: this.limits,
      terms: new WorkerTerms(zk, isRankTime),
      acknowledgements: new Acknowledgements(zk),
      claimsDirectory: new ClaimsDirectory(this.home, this.#acl),
    }
    this.#claims = new JobClaims(source)
    this.#transactions = new ClaimTransactions(source, this.#claims)
    this.#loop = new TakeLoop(source, this.#claims, this.#transactions)
  }

  /** The constructor arguments for the dead-letter queue `<path>/failed`. */
  get failed(): [zk: ZooKeeper, path: string, options: AccessOptions] {
    return [this.zk, this.paths.failed.queue, this.#acl === OPEN_ACL ? {} : { acl: this.#acl }]
  }

  /** Checks and encodes a job, whose type depends on the codec. `call` names the method in errors. `place` is called at each stamp. */
  draftOf(call: string, job: unknown, place: () => Placement, options: PutOptions | undefined, isCall = false): JobDraft {
    const encoded = this.#codec === undefined ? job : encodeForWrite(this.#codec, job as T)
    const data = checkedData(call, encoded)
    const key = options?.deduplicationKey === undefined ? null : layouts.keyPrefix(options.deduplicationKey)
    const group = options?.group === undefined ? null : layouts.groupPrefix(options.group)
    const acl = this.#acl
    const stamp = (): NewJob => {
      const { rank, dueMs } = place()
      const id = this.home.client.jobIds.next(dueMs || this.zk.runtime.clock.nowMs())
      const reply = isCall ? this.paths.reply(id) : null
      return { prefix: layouts.jobPrefix({ id, key, group, isCall, rank }), dueMs, key, group, reply, data, acl }
    }
    return { key, group, data, acl, stamp }
  }

  async call(call: string, job: unknown, placement: Placement, options: CallOptions | undefined): Promise<Job<R, Uint8Array>> {
    const newJob = this.draftOf(call, job, () => placement, options, true).stamp()
    const decode = (data: Uint8Array) =>
      (this.#resultCodec === undefined ? data : this.#resultCodec.decode(data)) as Job<R, Uint8Array>
    using cancellation = cancellationOf(this.zk, `the call of ${this.path}`, options)
    return await this.#calls.call(newJob, decode, cancellation?.signal ?? null)
  }

  async put(call: string, job: unknown, placement: Placement, options: PutOptions | undefined): Promise<string | null> {
    const newJob = this.draftOf(call, job, () => placement, options).stamp()
    // Most puts cannot be cancelled, and a signal would cost more than the rest of the call.
    using cancellation = cancellationOf(this.zk, `putting into ${this.path}`, withDefaultDeadline(this.zk, options))
    return await JobWriter.of(this.zk, this.path).add(newJob, cancellation?.signal ?? null)
  }

  cancel(jobs: JobSelector, options: CancelOptions | undefined): Promise<boolean> {
    return withRecipeTimeout(this.zk, `cancelling a job of ${this.path}`, options, (signal) =>
      cancelJobs(this.jobs, jobs, options?.running === true, signal),
    )
  }

  runNow(job: JobSelector, options: WaitOptions | undefined): Promise<boolean> {
    return withRecipeTimeout(this.zk, `ending the delay of a job of ${this.path}`, options, (signal) =>
      endDelay(this.jobs, job, (entry) => this.dueMs(entry), signal),
    )
  }

  decode(data: Uint8Array): Job<T, Uint8Array> {
    return (this.#codec === undefined ? data : this.#codec.decode(data)) as Job<T, Uint8Array>
  }

  /** Runs a handler for each job: see `Worker`. */
  async process(handler: JobHandler<Job<T, Uint8Array>>, options: ProcessOptions = {}): Promise<void> {
    const source = {
      path: this.path,
      attemptsMax: this.#attemptsMax,
      list: (signal: AbortSignal) => this.#loop.listAhead(signal),
      take: (slots: WorkerSlots, signal: AbortSignal, ahead: Promise<QueueListing> | null) =>
        this.#loop.take(slots, signal, ahead),
      giveBack: (entry: TakenEntry) => this.#claims.giveBack(entry),
      passOver: this.#claims.skip.bind(this.#claims),
      untilMaximumIsSet: (signal: AbortSignal) => this.limits.untilMaximumIsSet(signal),
      decode: (data: Uint8Array) => this.decode(data),
    }
    await new Worker(this.zk, source, handler, options).run()
  }

  /** The first job that may be taken; null if there is none. */
  async poll(options: WaitOptions | undefined): Promise<TakenEntry | null> {
    const entry = await withRecipeTimeout(this.zk, `asking ${this.path} for an entry`, options, (signal) =>
      this.#loop.poll(signal),
    )
    return entry?.handOut() ?? null
  }

  async take(options: WaitOptions | undefined): Promise<TakenEntry> {
    const what = `waiting for an entry of ${this.path}`
    const [entry] = await withCancellation(this.zk, what, options, (signal) => this.#loop.take(ONE_SLOT, signal))
    return (entry as TakenEntry).handOut()
  }

  /** Takes one particular job. Returns null if another client has it, or it is gone. */
  async takeNamed(name: layouts.JobName, signal: AbortSignal): Promise<TakenEntry | null> {
    return (await this.#transactions.claim([name], signal)).jobs[0] ?? null
  }

  /** How many jobs there are, including those that a client works on. */
  size(options: WaitOptions | undefined): Promise<number> {
    const what = `counting the entries of ${this.path}`
    return withRecipeTimeout(this.zk, what, options, (signal) => this.extension.ask({ kind: 'size' }, signal))
  }

  /** The time from which workers may take a job. */
  dueMs(entry: layouts.JobName): number {
    return layouts.dueMs(entry, this.isRankTime)
  }
}

/** By the name of the method. Building a validator costs more than using it. */
const dataValidators = new Map<string, ReturnType<typeof checks.validatorOf>>()

function checkedData(call: string, data: unknown): DataInput {
  const validate = dataValidators.getOrInsertComputed(call, () => checks.validatorOf(call, { data: copiedDataRule }))
  const values = [data]
  validate(values, null)
  return values[0] as DataInput
}
