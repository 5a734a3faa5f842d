// The loop behind `process`: takes entries while a slot is free, runs the handler, and acknowledges, retries or fails each entry.
//
// A busy consumer sends three things in a row: a listing of the queue, the acknowledgements of the finished jobs, and the claims for their
// slots. The listing need not wait for an fsync then. Servers apply a session's writes in order, so each slot is free when its claim is
// applied, and the next handler starts only after the acknowledgement's reply.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { checks, failureReasonText, isPositive, loggerOf, type Rule, rules } from '../argument-rules.ts'
import { combineAbortSignals, isCausedByAbort } from '../lock/lease-loss-signal.ts'
import { nodeNameOf } from '../nodes/directory.ts'
import { handlerBackoffMs, repeatAcrossSessions } from '../session/background-loop.ts'
import { Cancellation, pause, unlessAborted, untilAborted } from '../session/cancellation.ts'
import { isQuotaOrMemoryError, isSessionExpiredError } from '../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import { runWithTimeLimit, TIME_LIMIT_RULE } from '../session/time-limit.ts'
import { ATTEMPTS_ADVICE, ATTEMPTS_KEYS } from './attempts.ts'
import { settlesWithin } from './client-wait-queue.ts'
import { CrashIsolation, type QueueSettings } from './crash-isolation.ts'
import { RANK_MAX } from './entry-name.ts'
import type { QueueListing } from './entry-picker.ts'
import { mayBeAtCountQuota } from './quota-reserve.ts'
import type { TakenEntry } from './taken-entry.ts'

/** One attempt at a job. */
export interface JobContext extends Pick<TakenEntry, 'path' | 'attempt' | 'fencingToken'> {
  /** Aborted when the claim is lost, and with `TIMEOUT` when the time is up. A shutdown does not abort it. */
  readonly signal: AbortSignal
}

/** Does a job. The job is done if the handler returns before its signal is aborted, and has failed if it throws. */
export type JobHandler<T> = (job: T, context: JobContext) => unknown

/**
 * A handler throws this error to give its job back unfinished. During a shutdown of `process`, the job returns to its position at once, and
 * the attempt does not count. At any other time it is an ordinary failure, so that a job cannot run forever.
 *
 * ```ts
 * await new FifoQueue(zk, '/reports').process(async () => {
 *   for (let step = 0; step < 100; step++) {
 *     if (shutdown.aborted) throw new GiveBackError()
 *     await computeStep()
 *   }
 * }, { signal: shutdown })
 * ```
 */
export class GiveBackError extends Error {
  override readonly name = 'GiveBackError'

  constructor(message = 'the handler gave its job back', options?: { readonly cause?: unknown }) {
    super(message, options)
  }
}

/** Compares the name, because a program may load two copies of this package. */
function isGiveBackError(error: unknown): boolean {
  return checks.inspected(() => Object(error).name === 'GiveBackError', false)
}

/** Options of `process`. */
export interface ProcessOptions {
  /**
   * How many jobs run at once. 1 by default.
   *
   * A crash costs every running job of the process an attempt, so several crashing jobs can move a healthy job to `failed`. To
   * isolate such jobs, run them in processes with one consumer and a `concurrency` of 1, or each in a child process.
   *
   * With an `attemptsMax` of 2 or more, these rules limit the harm. They apply to a job that was *interrupted*: an attempt had no
   * result, as after a crash or a `release`.
   *
   * - It runs concurrently with other jobs, but not concurrently with a last attempt of this call.
   * - After its second interruption, the client runs only one such job at a time.
   * - On its last attempt, it does not run concurrently with another interrupted job of the client.
   *
   * Without `timeoutMs`, no job keeps others waiting beyond its first five minutes.
   */
  readonly concurrency?: number
  /**
   * The milliseconds before the next attempt, or a function that returns them. If it returns null, the job moves to `failed` at
   * once. By default the delay doubles from a second up to a minute, and jitter shortens it by up to half.
   */
  readonly backoff?: number | ((attempt: number, error: unknown) => number | null)
  /**
   * The time limit of an attempt. None by default. If the event loop is blocked at the limit, the signal is aborted up to a second
   * after the block. A handler that still runs 2 s after that abort is abandoned: it no longer counts toward `concurrency` or
   * delays a shutdown, and may overlap with the next attempt.
   */
  readonly timeoutMs?: number
  /** Shuts the consumer down. Running jobs finish or throw `GiveBackError`. A job that was claimed but not started keeps its attempts. */
  readonly signal?: AbortSignal
}

/** A consumer's current capacity for new jobs. */
export interface ConsumerSlots {
  readonly free: number
  readonly isolation: CrashIsolation | null
  /** Resolves when the consumer may claim an entry. The queue is read without waiting for this. */
  untilFree?(signal: AbortSignal): Promise<void>
}

/** The queue operations and settings that a consumer uses. */
interface Source<T> extends QueueSettings {
  /** Sends a listing of the queue before it returns. Null if `take` would not begin with one. */
  list(signal: AbortSignal): Promise<QueueListing> | null
  /** Waits for entries and claims them. Returns none if crash isolation requires running jobs to finish first. */
  take(slots: ConsumerSlots, signal: AbortSignal, listing: Promise<QueueListing> | null): Promise<readonly TakenEntry[]>
  /** Releases an entry without counting the attempt. Never rejects. */
  giveBack(entry: TakenEntry): Promise<void>
  /** Releases an entry, and skips it for `delayMs`. */
  passOver(entry: TakenEntry, delayMs: number): Promise<void>
  decode(data: Uint8Array): T
}

/** How often a consumer polls the queue while crash isolation keeps it waiting. */
const RECHECK_MS = 500
/** Handlers that keep the event loop busy for longer than this start one by one, so that pings and acknowledgements get out. */
const BLOCKING_MS = 100

const DELAY = rules.duration(
  rules.number('a number of milliseconds, or a function such as (attempt) => 1000 * attempt', 0, RANK_MAX),
)
const isDelay = (value: unknown): value is number => checks.inspected(() => DELAY.check(value, () => undefined) === value, false)

export const CONSUMER_OPTIONS_RULE: Rule = rules.options<ProcessOptions>(
  {
    concurrency: rules.neverIgnored(
      rules.withDefault(1, rules.numeric(rules.integer(1))),
      (value) => isPositive(value) && Number(value) !== 1,
    ),
    backoff: rules.neverIgnored({ check: (value, warn) => (typeof value === 'function' ? value : DELAY.check(value, warn)) }),
    timeoutMs: TIME_LIMIT_RULE,
    signal: checks.signal,
  },
  {
    instead: {
      abortSignal: 'signal',
      ...rules.sameAdviceFor('timeout deadlineMs', 'timeoutMs'),
      ...rules.sameAdviceFor(ATTEMPTS_KEYS, ATTEMPTS_ADVICE),
    },
  },
)

/** `signal` is an own property, because programs may spread the context. */
function contextOf({ path, attempt, fencingToken }: TakenEntry, signalOf: () => AbortSignal): JobContext {
  return {
    path,
    attempt,
    fencingToken,
    get signal() {
      return signalOf()
    },
  }
}

/** One call of `process`. */
export class Consumer<T> implements ConsumerSlots {
  /** Limits the harm of crashing jobs. Null if attempts are unlimited, or if no job runs twice. */
  readonly isolation: CrashIsolation | null
  readonly #zk: ZooKeeper
  readonly #source: Source<T>
  readonly #handler: JobHandler<T>
  readonly #options: ProcessOptions
  /** Aborted when the consumer stops taking entries. */
  readonly #stop = new AbortController()
  /** The number of jobs that occupy a slot. */
  #runningCount = 0
  /** The number of entries that `#holdBack` delays. */
  #heldCount = 0
  /** The jobs in slots whose handlers have succeeded. */
  readonly #finished = new Set<TakenEntry>()
  /** The finished jobs whose acknowledgements were sent, so that claims for their slots may follow. */
  readonly #leaving = new Set<TakenEntry>()
  /** The listing that a finished job has sent ahead of its acknowledgement, for the loop's next claims. */
  #listing: Promise<QueueListing> | null = null
  #onFreeSlot: () => void = () => {}
  #fatal: unknown = null
  /** The maximum number of jobs to start at once. It doubles as long as the handlers do not block the event loop. */
  #startsMax = 1

  constructor(zk: ZooKeeper, source: Source<T>, handler: JobHandler<T>, options: ProcessOptions) {
    this.#zk = zk
    this.#source = source
    this.#handler = handler
    this.#options = options
    const isolates = Number.isFinite(source.attemptsMax) && source.attemptsMax > 1
    this.isolation = isolates ? new CrashIsolation(zk, source, Number.isFinite(options.timeoutMs)) : null
  }

  get free(): number {
    // Report at least one slot, because a program may lower `concurrency` while the consumer waits for an entry.
    return Math.max(1, Math.min(this.#startsMax, this.#freeSlots + this.#leaving.size))
  }

  get #freeSlots(): number {
    return (this.#options.concurrency ?? 1) - this.#runningCount
  }

  async untilFree(signal: AbortSignal): Promise<void> {
    while (this.#freeSlots + this.#leaving.size <= 0) await unlessAborted(signal, this.#untilJobEnds())
    signal.throwIfAborted()
  }

  async run(): Promise<void> {
    using shutdown = new Cancellation(this.#zk, `processing ${this.#source.path}`, this.#options)
    using stopping = combineAbortSignals(shutdown.signal, this.#stop.signal)
    try {
      await repeatAcrossSessions(this.#zk, stopping.signal, () => this.#startNext(stopping.signal))
    } finally {
      this.#stop.abort()
      while (this.#runningCount + this.#heldCount > 0) await this.#untilJobEnds()
    }
    if (this.#fatal !== null) throw this.#fatal
  }

  async #startNext(signal: AbortSignal): Promise<boolean> {
    try {
      while (this.#freeSlots + this.#finished.size <= 0) await unlessAborted(signal, this.#untilJobEnds())
      const entries = await this.#source.take(this, signal, this.#listing).finally(() => (this.#listing = null))
      if (entries.length > 0) await this.#start(entries, signal)
      else await settlesWithin(this.#zk, RECHECK_MS, [this.#untilJobEnds()], signal)
    } finally {
      this.isolation?.withdraw()
    }
    return true
  }

  async #start(entries: readonly TakenEntry[], signal: AbortSignal): Promise<void> {
    const { clock, timers } = this.#zk.runtime
    const beganMs = clock.monotonicMs()
    let turnMs = beganMs
    for (const entry of entries) {
      while (this.#freeSlots <= 0 && this.#leaving.size > 0) await this.#untilJobEnds()
      if (clock.monotonicMs() - turnMs > BLOCKING_MS) turnMs = await pause(this.#zk, 1, null).then(() => clock.monotonicMs())
      void this.#runInSlot(entry, signal)
    }
    // Measure the blocking time in a timer, to include handlers that block only after an `await`.
    if ((this.#options.concurrency ?? 1) > 1) {
      timers.after(0, () => {
        this.#startsMax = clock.monotonicMs() - beganMs > BLOCKING_MS ? 1 : Math.max(this.#startsMax, 2 * entries.length)
      })
    }
  }

  #untilJobEnds(): Promise<void> {
    return new Promise((resolve) => (this.#onFreeSlot = resolve))
  }

  /** Never rejects. */
  async #runInSlot(entry: TakenEntry, signal: AbortSignal): Promise<void> {
    this.#runningCount += 1
    const work = signal.aborted || entry.isOver ? this.#withinSession(this.#source.giveBack(entry)) : this.#work(entry, signal)
    const onEnd = this.isolation?.start(entry.path)
    try {
      await work
    } catch (error) {
      this.#stopAfter(error)
    }
    this.#runningCount -= 1
    this.#finished.delete(entry)
    this.#leaving.delete(entry)
    onEnd?.()
    this.#onFreeSlot()
  }

  #stopAfter(error: unknown): void {
    if (!isZooKeeperError(error, 'CLOSED')) this.#fatal ??= error
    this.#stop.abort()
  }

  /** Waits for `work`, but only until the session may have expired, so that a shutdown cannot hang. `work` itself is not cancelled. */
  #withinSession(work: Promise<void>): Promise<void> {
    return untilDoneOrSessionMayHaveExpired(this.#zk, this.#zk.sessionId, work)
  }

  async #work(entry: TakenEntry, signal: AbortSignal): Promise<void> {
    const { path } = entry
    let job: T
    try {
      job = this.#source.decode(entry.data)
    } catch (error) {
      loggerOf(this.#zk).error(`the job ${path} cannot be decoded, and moves to ${this.#source.path}/failed`, { path, error })
      return this.#withinSession(this.#putBack(entry, `the job cannot be decoded: ${failureReasonText(error)}`, null))
    }
    try {
      await runWithTimeLimit(this.#zk, entry, this.#options.timeoutMs, (signalOf) =>
        this.#handler(job, contextOf(entry, signalOf)),
      )
    } catch (error) {
      return this.#afterFailure(entry, error)
    }
    // Only a first attempt passes its slot on early, because `CrashIsolation` may defer other jobs until a later attempt has ended.
    const passesSlotOn = entry.attempt === 1
    // Await nothing before the acknowledgement is sent: the program may be about to close the client.
    if (passesSlotOn && this.#freeSlots === 0 && this.#finished.size === 0) this.#listing ??= this.#source.list(signal)
    const acknowledging = this.#withinSession(this.#acknowledge(entry))
    this.#finished.add(entry)
    if (passesSlotOn) this.#leaving.add(entry)
    if (passesSlotOn || this.#freeSlots <= 0) this.#onFreeSlot()
    await acknowledging
  }

  #afterFailure(entry: TakenEntry, error: unknown): Promise<void> {
    const { path, attempt, signal } = entry
    const report = (next: string): void =>
      loggerOf(this.#zk).error(`attempt ${attempt} at a job of ${this.#source.path} failed: ${nodeNameOf(path)} ${next}`, {
        path,
        error,
      })
    if (signal.aborted) {
      if (!isCausedByAbort(error, signal)) report('has lost its claim, and returns to the queue')
      return entry.release()
    }
    const isShuttingDown = this.#options.signal?.aborted === true || this.#stop.signal.aborted
    if (isShuttingDown && isGiveBackError(error)) return this.#withinSession(this.#source.giveBack(entry))
    const { delayMs, reportFault } = this.#backoff(entry, error)
    const isLast = delayMs === null || attempt >= this.#source.attemptsMax
    report(isLast ? `moves to ${this.#source.path}/failed` : `runs again in ${Math.ceil(delayMs)} ms`)
    reportFault?.()
    return this.#withinSession(this.#putBack(entry, error, delayMs))
  }

  /** Acknowledges a job. If the servers refuse, the consumer stops, because it would otherwise repeat the same jobs forever. */
  async #acknowledge(entry: TakenEntry): Promise<void> {
    try {
      await entry.acknowledge()
    } catch (error) {
      await using _ = entry
      if (!isSessionExpiredError(error)) throw error
      checks.warnOfIncident(
        this.#zk,
        'lost claim',
        `the job ${entry.path} is done, but its claim was lost, so it may run again`,
        { path: entry.path },
      )
    }
  }

  #backoff({ attempt, path }: TakenEntry, cause: unknown): { delayMs: number | null; reportFault?: () => void } {
    const { backoff = handlerBackoffMs(this.#zk, attempt) } = this.#options
    try {
      const delayMs = typeof backoff === 'function' ? backoff(attempt, cause) : backoff
      if (delayMs === null || isDelay(delayMs)) return { delayMs }
      if (rules.isPromise(delayMs)) Promise.resolve(delayMs).catch(() => undefined)
      throw new ZooKeeperError('BAD_ARGUMENTS', `its result ${rules.mustBe('a number of milliseconds or null', delayMs).message}`)
    } catch (error) {
      const message = `the function backoff failed for the job ${path}, so the default delay applies`
      return {
        delayMs: handlerBackoffMs(this.#zk, attempt),
        reportFault: () => loggerOf(this.#zk).error(message, { path, error }),
      }
    }
  }

  async #putBack(entry: TakenEntry, cause: unknown, delayMs: number | null): Promise<void> {
    const reason = failureReasonText(cause)
    try {
      await (delayMs === null ? entry.fail({ reason }) : entry.retry({ delayMs, reason }))
    } catch (error) {
      if (isSessionExpiredError(error) || isZooKeeperError(error, 'CLOSED')) return entry.release()
      loggerOf(this.#zk).error(
        `the job ${entry.path} could not be moved after attempt ${entry.attempt}, so this consumer holds it for a while`,
        { path: entry.path, error },
      )
      const pauseMs = Math.max(delayMs ?? 0, handlerBackoffMs(this.#zk, entry.attempt))
      // Near a count quota, release the claim instead of holding it, because other jobs need the quota that its node uses.
      const isNearQuota = isQuotaOrMemoryError(error) && (await mayBeAtCountQuota(this.#zk, this.#source.path))
      if (isNearQuota) await this.#source.passOver(entry, pauseMs)
      else void this.#holdBack(entry, pauseMs)
    }
  }

  /** Delays an entry by keeping its claim. For entries that a quota, an ACL or their size keeps from being renamed. Never rejects. */
  async #holdBack(entry: TakenEntry, delayMs: number): Promise<void> {
    this.#heldCount += 1
    using delay = new Cancellation(this.#zk, 'holding a job', { signal: this.#stop.signal, deadlineMs: delayMs })
    await untilAborted(delay.signal, entry.signal)
    await entry.release().catch((error: unknown) => this.#stopAfter(error))
    this.#heldCount -= 1
    this.#onFreeSlot()
  }
}
