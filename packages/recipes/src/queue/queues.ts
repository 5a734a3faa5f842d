import { type DataInput, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { checkRecipeArguments, type Rule, rules } from '../argument-rules.ts'
import { type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { coalesceReads } from '../session/coalesce-reads.ts'
import type { CancelOptions } from './inspect/cancel-jobs.ts'
import type { JobSelector } from './inspect/find-jobs.ts'
import {
  allFailures,
  countJobs,
  type FoundJob,
  findJob,
  type JobCounts,
  readOldestFailedJobs,
  type TypedFailedJob,
} from './inspect/job-inspection.ts'
import { type JobListOptions, type JobState, type ListedJob, listJobs } from './inspect/job-listing.ts'
import { maintenanceOf } from './inspect/maintenance.ts'
import {
  type CallOptions,
  type Job,
  JobQueue,
  type NoCodec,
  type Placement,
  type PutOptions,
  type QueueArguments,
  type QueueOptions,
} from './job-queue.ts'
import { PREPARE_PUT } from './put/attached-writes.ts'
import type { JobDraft } from './put/new-job.ts'
import type { QueueLimits } from './queue-limits.ts'
import { methodsOf, OPTIONS, PUT, PUT_AT, PUT_WITH_DELAY, PUT_WITH_PRIORITY } from './queue-rules.ts'
import type { TakenEntry } from './take/taken-entry.ts'
import { type JobHandler, type ProcessOptions } from './take/worker.ts'

/** Options of `poll` and `size`, which wait for the servers but not for jobs. */
export type PollOptions = WaitOptions

/** Options of `pause`. */
export interface PauseOptions extends WaitOptions {
  /** Ends the pause after this many milliseconds. By default it lasts until `resume`. */
  readonly durationMs?: number
}

/** The worker methods that the three queues share. */
export interface TakeSide {
  readonly path: string
  /**
   * Waits for a job and takes it: `acknowledge` it when the work is done.
   *
   * Cancel the call and await it before you close the client, or its claim may count as an attempt.
   * As between clients, a simultaneous call may get a later job while a cancelled one gives the first back.
   */
  take(options?: WaitOptions): Promise<TakenEntry>
  /** Takes the first job, or gives null if none is available now. It sees each job whose `put` has resolved, on any client. */
  poll(options?: PollOptions): Promise<TakenEntry | null>
  /** Returns the number of jobs, including those being worked on and those that wait for a retry. */
  size(options?: PollOptions): Promise<number>
}

/** A due time below this share of the current time is in the early 1970s, so it is a duration or a time in seconds. */
const DUE_SHARE_MIN = 0.1

/** Accesses a queue's private `#entries`. A protected member could collide with a name in an application's subclass. */
let entriesOf: <T, R>(queue: Queue<T, R>) => JobQueue<T, R>

/** The members that `FifoQueue`, `PriorityQueue` and `DelayQueue` share. The package does not export this class. */
abstract class Queue<T, R> implements TakeSide {
  readonly path: string
  readonly #entries: JobQueue<T, R>

  static {
    entriesOf = (queue) => queue.#entries
  }

  /** @internal */
  constructor(
    name: string,
    given: readonly [zk: ZooKeeper, path: string, options?: QueueOptions<T, R> | undefined],
    isRankTime = false,
  ) {
    const [zk, path] = given
    const [options = {}] = checkRecipeArguments(name, { options: OPTIONS }, given)
    this.#entries = new JobQueue(zk, path, options, isRankTime)
    this.path = path
  }

  /** @internal For `tskeeper queue`. */
  get maintenance(): queues.QueueMaintenance {
    return maintenanceOf(this.#entries)
  }

  /** The dead-letter queue at `<path>/failed`. It holds the jobs that exceeded `attemptsMax` or on which `fail` was called. */
  get failed(): FifoQueue {
    return new FifoQueue(...this.#entries.failed)
  }

  /**
   * Takes jobs and calls the handler for each, until the signal is aborted or the client is closed. Then resolves when the
   * running jobs have finished.
   *
   * A job is acknowledged when the handler returns. If the handler throws or its time is up, the error is logged and the job
   * is retried after `backoff`, until `attemptsMax` moves it to `failed`. A job that the codec cannot decode moves there at
   * once. If the claim is lost, the job runs again, even if the handler returns. What the handler returns is the result of a `call`.
   *
   * The call survives lost connections, and expired sessions if the client has `renewSession`. It rejects if the client has no more
   * sessions, or if the servers refuse to hand out or delete a job, for example with `NO_AUTH`. No job is lost then.
   */
  process(handler: JobHandler<Job<T, Uint8Array>, Job<R, unknown>>, options?: ProcessOptions): Promise<void> {
    return this.#entries.process(handler, options)
  }

  /**
   * Deletes a job by its id or by the path that `put` returned, also after retries, or all jobs with a key. A job that a worker has
   * claimed stays, unless `running` is true.
   *
   * True means that the jobs will not start again. False means that one is running, or that none was in the queue: finished and
   * failed jobs are not. After a lost reply, any job that is not in the queue counts as cancelled. The call needs a
   * worker's permissions and option `acl`, and free quota for a claim.
   */
  cancel(jobs: JobSelector, options?: CancelOptions): Promise<boolean> {
    return this.#entries.cancel(jobs, options)
  }

  /**
   * Ends the delay of a job, or its wait for a retry, given its id, its path or its key. The job keeps its id, its attempts and its place,
   * and a pause or a limit still applies. Returns false if the job is not delayed.
   *
   * It needs the same permissions as `cancel`. To copy an ACL with passwords, it also needs the permission `admin` or the option `acl`.
   */
  runNow(job: JobSelector, options?: PollOptions): Promise<boolean> {
    return this.#entries.runNow(job, options)
  }

  /**
   * Finds a waiting, delayed, running or failed job by its id, its path or its key. Gives null for a job that is finished or cancelled.
   * With a key, a job in the queue comes first, and then the one that failed last.
   */
  job(job: JobSelector, options?: PollOptions): Promise<FoundJob<Job<T, Uint8Array>> | null> {
    return withRecipeTimeout(clientOf(this), `reading a job of ${this.path}`, options, async (signal) =>
      job === null ? null : await findJob(this.#entries, job, signal),
    )
  }

  /** Lists the jobs in `failed` without taking them: the oldest 1,000, each with its reason, its time, `requeue` and `discard`. */
  failures(options?: PollOptions): Promise<TypedFailedJob<Job<T, Uint8Array>>[]> {
    return readOldestFailedJobs(this.#entries, options)
  }

  /**
   * Iterates over all jobs that are in `failed` when the iteration begins, the oldest first. It reads a few at a time, and rejects
   * with `ABORTED` if the signal is aborted.
   */
  allFailures(options: { readonly signal?: AbortSignal } = {}): AsyncIterable<TypedFailedJob<Job<T, Uint8Array>>> {
    return allFailures(this.#entries, options.signal)
  }

  /** Counts the waiting, running, delayed and failed jobs, and tells the age of the oldest. This client's clock decides which are due. */
  jobCounts(options?: PollOptions): Promise<JobCounts> {
    return withRecipeTimeout(clientOf(this), `counting the jobs of ${this.path}`, options, (signal) =>
      // Concurrent calls share one count, because in the fallback it needs the whole backlog.
      coalesceReads(this.#entries.zk, `count ${this.#entries.key}`, signal, (shared) => countJobs(this.#entries, shared)).then(
        ([counts]) => ({ ...counts }),
      ),
    )
  }

  /**
   * Iterates over the jobs that are in a state when the iteration begins, without taking them. Delayed jobs come in the order of their due
   * times, and others by their places, where a retry has its old one. With `group`, they come in the group's order.
   * Jobs that end meanwhile are left out.
   *
   * It reads the names in pages, and 32 payloads at a time. For pages of your own, pass `limit` and `after`.
   */
  jobs(state: JobState, options: JobListOptions = {}): AsyncIterable<ListedJob<Job<T, Uint8Array>>> {
    return listJobs(this.#entries, state, options)
  }

  /**
   * Pauses the queue for all workers until `resume`, also across restarts: `take` and `process` wait, and `poll` gives null. Jobs that run
   * or are being claimed finish. `put`, `cancel` and the queue `failed` go on. Does nothing if the queue is paused.
   *
   * With `durationMs`, the pause ends by itself, by the servers' clock. It never shortens a longer one, or ends one without a duration.
   * kazoo ignores both kinds. A pause concerns one queue, and not the queues below it.
   *
   * A pause is a node, so it needs the permission `create` on `<path>`, and a timed one also `delete` and `read`. The node gets
   * the option `acl`, or else the ACL of `<path>` or its nearest ancestor. If this client cannot copy that ACL, the node is read-only for
   * everyone. Our leader pauses workers that may not read it, too. In the fallback, they notice `resume` within a third of the session
   * timeout, and reject with `NO_AUTH` during a timed pause.
   *
   * After a lost reply, it rejects with `mayHaveBeenApplied` if another client may have resumed the queue since.
   *
   * At a hard count quota, it uses a node that producers leave free. If there is none for about a second, it rejects with `QUOTA_EXCEEDED`.
   */
  pause(options?: PauseOptions): Promise<void> {
    return withRecipeTimeout(clientOf(this), `pausing ${this.path}`, options, (signal) =>
      this.#entries.pause.begin(options?.durationMs ?? null, signal),
    )
  }

  /** Ends the pause, also a timed one. Needs the permission `delete` on `<path>`. */
  resume(options?: PollOptions): Promise<void> {
    return withRecipeTimeout(clientOf(this), `resuming ${this.path}`, options, (signal) => this.#entries.pause.end(signal))
  }

  /** Whether the queue is paused. Rejects with `NO_AUTH` if this client may not read the pause. */
  isPaused(options?: PollOptions): Promise<boolean> {
    return withRecipeTimeout(clientOf(this), `reading the pause of ${this.path}`, options, (signal) =>
      this.#entries.pause.read(signal),
    )
  }

  /**
   * Limits the running jobs or the rate of the queue, for all workers together and across restarts. A limit that is left out stays as it
   * is, and null removes it. Workers wait before they claim a job, so a waiting job uses no slot, time limit or attempt. `poll` gives null
   * at a limit. Jobs that run or are being claimed finish.
   *
   * `runningMax` counts claims, so a dead worker's jobs count until its session expires. `rate` counts claims in any window by the servers'
   * clock, from the moment it is set, so leave headroom below a provider's limit. A step of that clock may add or cost one window. kazoo's
   * workers ignore both limits; their claims count toward `runningMax` only.
   *
   * If somebody has stored invalid limits by hand, no job starts. This call then rejects with `BAD_ARGUMENTS` if it leaves out a limit that
   * cannot be read.
   *
   * The limits are the node `<path>/_tskeeper_limits`. Its ACL, quota and lost replies are those of `pause`. Setting a limit needs
   * `read` on `<path>`. The call also needs `create` for the first limits, `delete` to remove the last, and both for any other change. For
   * such a change, `write` suffices if the node could get the queue's ACL. If it is read-only instead, `setAcl -R` reports it and changes
   * all other nodes, which is all that workers need.
   *
   * Workers count their claims in `<path>/_tskeeper_admissions`, which gets the queue's ACL. Without `acl.inherit`, the option
   * `acl` or the permission `admin`, it is as open as the claims, and any client can reset the rate or stall the queue. Workers reject with
   * `NO_AUTH` if they may not write it, and in the fallback if they may not read the limits. So the call refuses a limit with `NO_AUTH` if
   * an entry of that ACL has `create` and `delete`, but not `write`.
   *
   * ```ts
   * await queue.setLimits({ runningMax: 5, rate: { count: 100, windowMs: 60_000 } })
   * ```
   */
  setLimits(limits: Partial<QueueLimits>, options?: PollOptions): Promise<void> {
    return withRecipeTimeout(clientOf(this), `setting the limits of ${this.path}`, options, (signal) =>
      this.#entries.limits.change(limits, signal),
    )
  }

  /** The queue's limits. Rejects with `NO_AUTH` if this client may not read them, and with `BAD_ARGUMENTS` if they are invalid. */
  limits(options?: PollOptions): Promise<QueueLimits> {
    return withRecipeTimeout(clientOf(this), `reading the limits of ${this.path}`, options, (signal) =>
      this.#entries.limits.read(signal),
    )
  }

  take(options?: WaitOptions): Promise<TakenEntry> {
    return this.#entries.take(options)
  }

  poll(options?: PollOptions): Promise<TakenEntry | null> {
    return this.#entries.poll(options)
  }

  size(options?: PollOptions): Promise<number> {
    return this.#entries.size(options)
  }
}

function clientOf<T, R>(queue: Queue<T, R>): ZooKeeper {
  return entriesOf(queue).zk
}

/**
 * A first-in, first-out work queue.
 *
 * **Guarantees.** `put` adds a job exactly once, also when its answer was lost and another client has taken and finished the
 * job since. Clients take each job at least once: it disappears only when its worker acknowledges it, and returns to its
 * old position if the worker releases it or loses its session first. At any moment at most one living session has it. Clients get
 * the jobs in the order in which the servers received them, except that a retry with a delay joins the queue when it is due (see
 * `TakenEntry.retry`). That holds strictly for a single worker, and in a queue with limits. Otherwise a later job can start first.
 * Dead or frozen idle workers delay a job by at most 1.2 s and a few round trips. Writes that are attached to a job
 * (`TakenEntry.attachPut`) commit exactly once, with its acknowledgement.
 *
 * **Groups.** Jobs with the same option `group` run one at a time, in the order in which the servers received their puts, also through
 * retries, crashes and failovers. Two of them never have claims at once. But a handler that goes on after it has lost its claim can overlap
 * with the next job. kazoo's workers ignore groups.
 *
 * **Failure modes.** When the session expires before the answer to `put` arrives, and the job is not there, the client cannot
 * know whether another client finished it or it was never added: `put` rejects with `mayHaveBeenApplied` (and `SESSION_EXPIRED`,
 * or how else the session ended). Put it again if the work is idempotent. Work may be done twice in any case, if a worker loses
 * its session between the work and the acknowledgement. Make the work idempotent, or let the resource that it writes to check
 * `entry.fencingToken`. With several workers, jobs are finished in any order. A paused worker learns that it lost its
 * job from `entry.signal`, or when `acknowledge` rejects. A restore of a backup brings finished jobs back.
 *
 * A job that fails each time blocks a worker that only releases it. Use `process`, set `attemptsMax`, or call `entry.retry` or
 * `entry.fail`.
 *
 * **Full queues.** Each claim is a node, so under a hard quota producers leave the last three nodes free, and workers can drain the
 * queue. The manual's "Edge cases of the guarantees" has the exceptions, and the permissions that producers need for this.
 *
 * **Traffic.** A worker asks the leader for as many jobs as it has free slots, up to 64. After waiting for 100 ms, it starts with one job
 * again, so that idle workers share a burst. Waiting creates no queue, unless `acl` protects it. The server wakes as many workers as
 * there is work for, and they look again three times per session timeout. Servers also answer counts, pages and lookups, so a client's
 * traffic and memory do not grow with the backlog, which is tested up to a million jobs.
 *
 * With Apache's servers, clients use a fallback with the same guarantees. Workers with a `concurrency` of up to 10 then claim side by
 * side, if the queue has no limits. Others take turns, about one batch in three round trips however many they are. Each client lists and
 * watches the backlog, unless it only puts without keys. It warns beyond 200,000 jobs, and rejects if the listing exceeds `maxReplyBytes`.
 *
 * **Layout**, below `<path>`:
 *
 * | node | purpose |
 * |---|---|
 * | `entries/_c_<id>-entry-<rank of 15 digits>-<number>` | a job. The id is a version 7 UUID with the time when it is first due |
 * | `taken/<same name>` | its claim, ephemeral. It holds a UUID, and the client's `name` after a space |
 * | `groups/group=<group>=` | ephemeral, beside the claim of a group's job |
 * | `replies/<id>` | ephemeral, of a client that waits in `call` |
 * | `receipts/<uuid>` | ephemeral, of a client that has put a job |
 * | `failed` | another queue, with the reasons of its jobs in `failed/reasons`, where retried jobs have their last errors |
 * | `_tskeeper_paused`, `_tskeeper_paused_for` | a pause, and a timed one |
 * | `_tskeeper_limits`, `_tskeeper_admissions` | the limits, and the recent claims |
 * | `waiting/...`, `receipts/...-lock-<number>` | only in the fallback: workers, and producers with keys, that wait for their turn |
 *
 * A key stands before `entry-`, as `key=<key>=`. With a delay and after `retry`, the name starts with `retry-<attempts>-<due time>-`.
 * A call or a job of a group has `reply=`, `group=<group>=` or both, and then `job-` in place of `entry-`.
 *
 * ```ts
 * const queue = new FifoQueue(zk, '/mails')
 * await queue.put('to the printer')
 * await queue.process((data) => print(data), { concurrency: 4, signal: shutdown })
 * ```
 */
export class FifoQueue<T = NoCodec, R = NoCodec> extends Queue<T, R> {
  static {
    checks.checkMethods(FifoQueue.prototype, 'FifoQueue.', methodsOf(PUT), clientOf)
  }

  constructor(zk: ZooKeeper, path: string, ...options: QueueArguments<T, R>) {
    super('FifoQueue', [zk, path, options[0]])
  }

  /**
   * Appends a job and returns its path, or null if the reply was lost and the job was already consumed. Waits for a
   * connection if necessary, and rejects if the client has no more sessions. One client's jobs are added in call order, even
   * if the calls are not awaited. A cancelled call (signal, deadline) may still add the job if its error has
   * `mayHaveBeenApplied`.
   *
   * Apache's servers drop the connection at a write above their `jute.maxbuffer`. With them, a job of over 1 KiB is given up after five
   * lost connections in a row, with `CONNECTION_LOSS` and its size.
   */
  put(data: Job<T, DataInput>, options?: PutOptions): Promise<string | null> {
    return entriesOf(this).put('FifoQueue.put', data, placeByPriority(this, options), options)
  }

  /**
   * Puts a job, and resolves with what its handler returns, decoded by the option `resultCodec`. Without that option, handlers return
   * text, bytes or nothing, and the result is bytes. A job that a worker of `take` acknowledges has an empty result.
   *
   * It waits through retries and lost connections, by default without a deadline. It rejects with a `CallError` if the job finally fails
   * or is cancelled, and if the caller gives up or loses its session, which leaves the job in the queue.
   *
   * The result commits with the job's acknowledgement, into an ephemeral node of the caller. So on `<path>/replies` and its children,
   * the caller needs the permissions `create`, `delete` and `read`, and the worker `write`. A result that is too large for a node, or that
   * a worker may not write, does not keep the job from ending.
   *
   * ```ts
   * const label = await labels.call(parcel, { deadlineMs: 5_000 })
   * ```
   */
  call(data: Job<T, DataInput>, options?: CallOptions): Promise<Job<R, Uint8Array>> {
    return entriesOf(this).call('FifoQueue.call', data, placeByPriority(this, options), options)
  }

  /** @internal */
  [PREPARE_PUT](data: unknown, options: unknown): PreparedPut {
    return preparePut(this, PUT.attached, placeByPriority, data, options)
  }
}

/**
 * A queue that delivers jobs by priority, and first in, first out within a priority.
 *
 * **Guarantees, failure modes and layout** are those of `FifoQueue`; the rank is the priority. A new job does not interrupt the
 * work on others, even if it is more urgent. Nor does it overtake the earlier jobs of its group.
 *
 * ```ts
 * await new PriorityQueue(zk, '/jobs').put('restart', { priority: 1 })
 * ```
 */
export class PriorityQueue<T = NoCodec, R = NoCodec> extends Queue<T, R> {
  static {
    checks.checkMethods(PriorityQueue.prototype, 'PriorityQueue.', methodsOf(PUT_WITH_PRIORITY), clientOf)
  }

  constructor(zk: ZooKeeper, path: string, ...options: QueueArguments<T, R>) {
    super('PriorityQueue', [zk, path, options[0]])
  }

  /** Adds a job. The priority is a non-negative integer, and lower numbers are taken first. */
  put(data: Job<T, DataInput>, options: PutOptions & { readonly priority: number }): Promise<string | null> {
    return entriesOf(this).put('PriorityQueue.put', data, placeByPriority(this, options), options)
  }

  /** Like `FifoQueue.call`, with a priority. */
  call(data: Job<T, DataInput>, options: CallOptions & { readonly priority: number }): Promise<Job<R, Uint8Array>> {
    return entriesOf(this).call('PriorityQueue.call', data, placeByPriority(this, options), options)
  }

  /** @internal */
  [PREPARE_PUT](data: unknown, options: unknown): PreparedPut {
    return preparePut(this, PUT_WITH_PRIORITY.attached, placeByPriority, data, options)
  }
}

/**
 * A queue that delivers jobs in the order in which they are due.
 *
 * **Guarantees, failure modes and layout** are those of `FifoQueue`; the rank is the time at which the job is due, in
 * milliseconds since 1970, and jobs are taken in the order of these times. The producer computes the due time with its clock,
 * and the worker compares it with its own, so clock skew makes jobs early or late. A job also waits for the earlier puts of its group.
 * Groups do not take turns here: the one whose next job is due first goes first.
 *
 * ```ts
 * await new DelayQueue(zk, '/reminders').put('call back', { delayMs: 60_000 })
 * ```
 */
export class DelayQueue<T = NoCodec, R = NoCodec> extends Queue<T, R> {
  static {
    checks.checkMethods(
      DelayQueue.prototype,
      'DelayQueue.',
      {
        ...methodsOf(PUT_WITH_DELAY),
        putAt: { rejects: { data: rules.anything, options: PUT_AT } },
      },
      clientOf,
    )
  }

  constructor(zk: ZooKeeper, path: string, ...options: QueueArguments<T, R>) {
    super('DelayQueue', [zk, path, options[0]], true)
  }

  /** Adds a job that is due after `delayMs` milliseconds. */
  put(data: Job<T, DataInput>, options: PutOptions & { readonly delayMs: number }): Promise<string | null> {
    const { delayMs, ...wait } = options
    return this.putAt(data, { ...wait, dueMs: clientOf(this).runtime.clock.nowMs() + delayMs })
  }

  /** Like `FifoQueue.call`, for a job that is due after `delayMs` milliseconds. */
  call(data: Job<T, DataInput>, options: CallOptions & { readonly delayMs: number }): Promise<Job<R, Uint8Array>> {
    const dueMs = clientOf(this).runtime.clock.nowMs() + options.delayMs
    return entriesOf(this).call('DelayQueue.call', data, placeByTime(this, { dueMs }), options)
  }

  /**
   * Adds a job that is due at `dueMs`, in milliseconds since 1970, or at once for 0. Refuses a value that can only be a duration, or
   * seconds.
   */
  putAt(data: Job<T, DataInput>, options: PutOptions & { readonly dueMs: number }): Promise<string | null> {
    return entriesOf(this).put('DelayQueue.put', data, placeByTime(this, options), options)
  }

  /** @internal */
  [PREPARE_PUT](data: unknown, options: unknown): PreparedPut {
    const place = (queue: Queue<T, R>, { delayMs = 0 }: PutOptions): Placement =>
      placeByTime(queue, { dueMs: clientOf(queue).runtime.clock.nowMs() + delayMs })
    return preparePut(this, PUT_WITH_DELAY.attached, place, data, options)
  }
}

interface PreparedPut {
  readonly zk: ZooKeeper
  readonly job: JobDraft
}

function preparePut<T, R>(
  queue: Queue<T, R>,
  rule: Rule,
  place: (queue: Queue<T, R>, options: PutOptions) => Placement,
  data: unknown,
  given: unknown,
): PreparedPut {
  const [options = {}] = checks.checkArguments('attachPut', { options: rule }, [given as PutOptions | undefined])
  // The job is placed at the acknowledgement. By then the caller may have changed its options, and cannot catch an invalid one any more.
  const { priority = 0, delayMs = 0 }: PutOptions & { readonly priority?: number } = options
  const fixed = { priority, delayMs }
  place(queue, fixed)
  const job = entriesOf(queue).draftOf('attachPut', data, () => place(queue, fixed), options)
  return { zk: clientOf(queue), job }
}

function placeByPriority<T, R>(
  queue: Queue<T, R>,
  { priority = 0, delayMs = 0 }: PutOptions & { priority?: number } = {},
): Placement {
  return { rank: checkRank(priority, 'priority'), dueMs: delayMs > 0 ? clientOf(queue).runtime.clock.nowMs() + delayMs : 0 }
}

function placeByTime<T, R>(queue: Queue<T, R>, { dueMs }: { readonly dueMs: number }): Placement {
  const rank = checkRank(Math.ceil(dueMs), 'dueMs')
  const nowMs = clientOf(queue).runtime.clock.nowMs()
  if (rank > 0 && rank < nowMs * DUE_SHARE_MIN) {
    const message = `DelayQueue.putAt: dueMs is ${rank}, which is decades ago; it must be milliseconds since 1970, such as Date.now() + 60_000. For a duration, use put(job, { delayMs })`
    throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: queue.path })
  }
  return { rank, dueMs: rank > nowMs ? rank : 0 }
}

function checkRank(rank: number, what: string): number {
  if (Number.isSafeInteger(rank) && rank >= 0 && rank <= layouts.RANK_MAX) return rank
  throw new ZooKeeperError('BAD_ARGUMENTS', `${what} must be a whole number from 0 to ${layouts.RANK_MAX}, and is ${rank}`)
}
