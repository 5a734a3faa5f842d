// The loop behind `process`: takes jobs while a slot is free, runs the handler, and acknowledges, retries or fails each job.
//
// A busy worker sends the acknowledgements of its finished jobs, and directly behind them the claims for their slots. Servers apply a
// session's writes in order, so each slot is free when its claim is applied, and the next handler starts only after the
// acknowledgement's reply. A worker that must list the queue does so ahead of both, where the listing waits for no fsync.

import { afterDeadline, isZooKeeperError, type TimerHandle, whenAborted, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { inspected } from '@tskeeper/client/internal/callback-errors'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { LinkedList } from '@tskeeper/client/internal/linked-list'
import { loggerOf, warnOfIncident } from '@tskeeper/client/internal/warning-logger'
import { RANK_MAX } from '@tskeeper/protocol/layouts'
import { failureReasonText, type Rule, rules } from '../../argument-rules.ts'
import { nodeNameOf } from '../../nodes/directory.ts'
import { handlerBackoffMs, repeatAcrossSessions } from '../../session/background-loop.ts'
import { Cancellation, EventLoopTurn, pause, settlesWithin, unlessAborted, untilAborted } from '../../session/cancellation.ts'
import { combineAbortSignals, isCausedByAbort } from '../../session/lease-loss-signal.ts'
import { isClientTerminated, isQuotaOrMemoryError, isSessionExpiredError } from '../../session/retry.ts'
import { GRACE_MS, runWithTimeLimit, TIME_LIMIT_RULE } from '../../session/time-limit.ts'
import type { QueueListing } from '../fallback/backlog-cache.ts'
import { ClientState } from '../queue-home.ts'
import { mayBeAtCountQuota } from '../quota-reserve.ts'
import { QUEUE_OPTION_HINTS } from './attempts.ts'
import { CrashIsolation } from './crash-isolation.ts'
import { giveBackDelayOf, isAbortBy } from './give-back-error.ts'
import type { WorkerSlots } from './take-states.ts'
import { FULL_TARGET_MS, logFieldsOf, type TakenEntry } from './taken-entry.ts'

/** One attempt at a job. */
export interface JobContext extends Pick<TakenEntry, 'id' | 'path' | 'attempt' | 'firstDueMs' | 'fencingToken'> {
  /**
   * Aborted when the claim is lost, and with `TIMEOUT` when the time is up. A shutdown does not abort it. If somebody cancels the job or
   * deletes its claim, and the handler still runs 2 s later, the handler is abandoned, as after `timeoutMs`. In a job's first 100 ms,
   * the worker may not notice that.
   */
  readonly signal: AbortSignal
  /**
   * As `TakenEntry.attachPut`: the job is put exactly once, if and when this one is done. If there is no room for it, this job runs again
   * after five seconds, without an attempt. Any other refusal fails the attempt.
   */
  readonly attachPut: TakenEntry['attachPut']
  /** As `attachPut`, for operations as `zk.multi` takes them. */
  readonly attach: TakenEntry['attach']
}

/** Does a job. The job is done if the handler returns before its signal is aborted, and has failed if it throws. */
export type JobHandler<T, Result = unknown> = (job: T, context: JobContext) => Result | PromiseLike<Result>

/** Options of `process`. */
export interface ProcessOptions {
  /**
   * How many jobs run at once. 1 by default.
   *
   * A crash costs every running job of the process an attempt, so several crashing jobs can move a healthy job to `failed`. To
   * isolate such jobs, run them in processes with one worker and a `concurrency` of 1, or each in a child process.
   *
   * With an `attemptsMax` of 2 or more, these rules limit the harm. They apply to a job that was *interrupted*: an attempt had no
   * result, as after a crash or a `release`.
   *
   * - It runs concurrently with other jobs, but not concurrently with a last attempt of this call.
   * - After its second interruption, the client runs only one such job at a time, and one more for each that has succeeded in its session.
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
  /**
   * Shuts the worker down, which waits for the running jobs. A job keeps its attempt if it has not started, if its handler throws
   * `GiveBackError`, or if it fails with this signal's reason or an `AbortError`, as `fetch(url, { signal: shutdown })` does.
   * Some libraries throw errors of their own instead. So any other error within 2 s of the shutdown's start is logged, and keeps the
   * attempt, too. That happens to a job at most five times in a row, because a program may shut down after each job.
   */
  readonly signal?: AbortSignal
}

/**
 * The state of a claimed job.
 *
 *   running --+-- leaving: a first attempt has succeeded, and claims for its slot may follow its acknowledgement
 *             +-- finishing: it keeps its slot until the reply, because its attached writes may fail, or `CrashIsolation` defer other jobs
 *             +-- returning --- held: it could not be moved, so it keeps its claim for its delay, but frees its slot
 */
type JobState = 'running' | 'leaving' | 'finishing' | 'returning' | 'held'

interface Slot {
  readonly job: TakenEntry
  state: JobState
  /** Removes the slot from its worker. Null once it is free. */
  remove: (() => void) | null
  /** Set from the deletion of a running job's claim until the handler is abandoned. */
  abandoning: TimerHandle | null
}

/** The queue operations and settings that a worker uses. */
interface Source<T> {
  readonly path: string
  readonly attemptsMax: number
  /** Sends a listing of the queue before it returns. Null if `take` would not begin with one. */
  list(signal: AbortSignal): Promise<QueueListing> | null
  /** Waits for jobs and claims them. Returns none if crash isolation requires running jobs to finish first. */
  take(slots: WorkerSlots, signal: AbortSignal, listing: Promise<QueueListing> | null): Promise<readonly TakenEntry[]>
  /** Releases a job without counting the attempt. Never rejects. */
  giveBack(job: TakenEntry): Promise<void>
  /** Releases a job, and skips it for `delayMs`. */
  passOver(job: TakenEntry, delayMs: number, isCounted: boolean): Promise<void>
  /** Resolves when the queue has a `runningMax`. */
  untilMaximumIsSet(signal: AbortSignal): Promise<void>
  decode(data: Uint8Array): T
}

/** How often a worker polls the queue while crash isolation keeps it waiting. */
const RECHECK_MS = 500
/** Handlers that keep the event loop busy for longer than this start one by one, so that pings and acknowledgements get out. */
const BLOCKING_MS = 100

const DELAY = rules.duration(
  rules.number('a number of milliseconds, or a function such as (attempt) => 1000 * attempt', 0, RANK_MAX),
)
const isDelay = (value: unknown): value is number => inspected(() => DELAY.check(value, () => undefined) === value, false)

export const WORKER_OPTIONS_RULE: Rule = checks.endlessOptions<ProcessOptions>(
  {
    concurrency: rules.numeric(rules.integer(1)),
    backoff: { check: (value, warn) => (typeof value === 'function' ? value : DELAY.check(value, warn)) },
    timeoutMs: TIME_LIMIT_RULE,
    signal: checks.signal,
  },
  QUEUE_OPTION_HINTS,
)

/** `signal` is an own property, because programs may spread the context. */
function contextOf(job: TakenEntry, signalOf: () => AbortSignal): JobContext {
  const { id, path, attempt, firstDueMs, fencingToken } = job
  return {
    id,
    path,
    attempt,
    firstDueMs,
    fencingToken,
    attachPut: (queue, ...put) => job.attachPut(queue, ...put),
    attach: (...operations) => job.attach(...operations),
    get signal() {
      return signalOf()
    },
  }
}

/** One call of `process`. */
export class Worker<T> implements WorkerSlots {
  /** Limits the harm of crashing jobs. Null if attempts are unlimited, or if no job runs twice. */
  readonly isolation: CrashIsolation | null
  readonly #zk: ZooKeeper
  readonly #source: Source<T>
  readonly #handler: JobHandler<T>
  readonly #options: ProcessOptions
  /** Aborted when the worker stops taking jobs. */
  readonly #stop = new AbortController()
  readonly #slots = new LinkedList<Slot>()
  #slotCount = 0
  /** The number of `#slots` in each state. */
  readonly #counts: Record<JobState, number> = { running: 0, leaving: 0, finishing: 0, returning: 0, held: 0 }
  /** The listing that a finished job has sent ahead of its acknowledgement, for the loop's next claims. */
  #listing: Promise<QueueListing> | null = null
  /** Resolves at the next end of a job. Null if nobody waits for that. */
  #jobEnd: PromiseWithResolvers<void> | null = null
  #fatal: unknown = null
  /** The maximum number of jobs to start at once. It doubles as long as the handlers do not block the event loop. */
  #startsMax = 1
  /** How many jobs the worker has got since it last rested. It asks for no more than that at once. */
  #countSinceRest = Number.POSITIVE_INFINITY
  /** When the option `signal` was aborted, on the monotonic clock. */
  #shutdownMs: number | null = null
  /** When the last of the running handlers ended. */
  #idleSinceMs = 0

  constructor(zk: ZooKeeper, source: Source<T>, handler: JobHandler<T>, options: ProcessOptions) {
    this.#zk = zk
    this.#source = source
    this.#handler = handler
    this.#options = options
    const isolates = Number.isFinite(source.attemptsMax) && source.attemptsMax > 1
    this.isolation = isolates
      ? new CrashIsolation(zk, ClientState.of(zk).riskyJobs, source.attemptsMax, Number.isFinite(options.timeoutMs))
      : null
  }

  get concurrency(): number {
    return this.#options.concurrency ?? 1
  }

  get free(): number {
    // Report at least one slot, because a program may lower `concurrency` while the worker waits for a job.
    return Math.max(1, Math.min(this.#startsMax, this.#countSinceRest, this.#freeSlots + this.#counts.leaving))
  }

  rest(): void {
    this.#countSinceRest = 0
  }

  get #freeSlots(): number {
    return (this.#options.concurrency ?? 1) - this.#slotCount + this.#counts.held
  }

  untilFree(signal: AbortSignal): Promise<void> | null {
    if (this.#freeSlots + this.#counts.leaving > 0) return null
    return unlessAborted(signal, this.#untilJobEnds()).then(() => this.untilFree(signal) ?? undefined)
  }

  async run(): Promise<void> {
    using shutdown = new Cancellation(this.#zk, `processing ${this.#source.path}`, this.#options)
    using stopping = combineAbortSignals(shutdown.signal, this.#stop.signal)
    const freeLostSlots = (): void => {
      for (const slot of this.#slots.values()) this.#freeIfSessionMayBeOver(slot)
    }
    const stops = [
      this.#zk.on('state', freeLostSlots),
      this.#zk.on('suspect', freeLostSlots),
      whenAborted(this.#options.signal, () => (this.#shutdownMs = this.#zk.runtime.clock.monotonicMs())),
    ]
    try {
      await repeatAcrossSessions(this.#zk, stopping.signal, () => this.#startNext(stopping.signal))
    } finally {
      this.#stop.abort()
      while (this.#slotCount > 0) await this.#untilJobEnds()
      for (const stop of stops) stop()
    }
    if (this.#fatal !== null) throw this.#fatal
  }

  async #startNext(signal: AbortSignal): Promise<boolean> {
    try {
      await this.untilFree(signal)
      // Other jobs may end in this turn, and then share the claim.
      if (this.#counts.running > 0) await new EventLoopTurn(this.#zk).next
      const jobs = await this.#source.take(this, signal, this.#listing).finally(() => (this.#listing = null))
      if (jobs.length > 0) await this.#start(jobs, signal)
      else await this.#untilIsolationMayAllow(signal)
    } finally {
      this.isolation?.stopWaiting()
      this.isolation?.withdraw()
    }
    return true
  }

  async #untilIsolationMayAllow(signal: AbortSignal): Promise<void> {
    const events = this.isolation === null ? [this.#untilJobEnds()] : [this.#untilJobEnds(), this.isolation.untilTurn()]
    await settlesWithin(this.#zk, RECHECK_MS, events, signal)
  }

  async #start(jobs: readonly TakenEntry[], signal: AbortSignal): Promise<void> {
    const { clock, timers } = this.#zk.runtime
    const beganMs = clock.monotonicMs()
    let turnMs = beganMs
    this.#countSinceRest += jobs.length
    for (const job of jobs) {
      while (this.#freeSlots <= 0 && this.#counts.leaving > 0) await this.#untilJobEnds()
      if (clock.monotonicMs() - turnMs > BLOCKING_MS) {
        await pause(this.#zk, 1, null)
        turnMs = clock.monotonicMs()
      }
      void this.#runInSlot({ job, state: 'running', remove: null, abandoning: null }, signal)
    }
    // Measure the blocking time in a timer, to include handlers that block only after an `await`. Leave out the time after the last
    // handler: on an overloaded machine every timer is late, and smaller batches would add to the load.
    if ((this.#options.concurrency ?? 1) > 1) {
      timers.after(0, () => {
        const endMs = this.#counts.running > 0 ? clock.monotonicMs() : this.#idleSinceMs
        this.#startsMax = endMs - beganMs > BLOCKING_MS ? 1 : Math.max(this.#startsMax, 2 * jobs.length)
      })
    }
  }

  #untilJobEnds(): Promise<void> {
    this.#jobEnd = Promise.withResolvers()
    return this.#jobEnd.promise
  }

  #onFreeSlot(): void {
    this.#jobEnd?.resolve()
    this.#jobEnd = null
  }

  /** Never rejects. */
  async #runInSlot(slot: Slot, signal: AbortSignal): Promise<void> {
    const { job } = slot
    slot.remove = this.#slots.add(slot)
    this.#slotCount += 1
    this.#counts.running += 1
    job.claim.onDeletedByOthers = () => this.#abandonSoon(slot)
    const work = signal.aborted || job.claim.isOver ? this.#return(slot, this.#source.giveBack(job)) : this.#work(slot, signal)
    this.isolation?.start(job)
    try {
      await work
    } catch (error) {
      if (slot.remove !== null) this.#stopAfter(error)
    }
    this.#free(slot)
  }

  /** Somebody has given up on this attempt, usually with `cancel`. So a handler that hangs must not keep its slot. */
  #abandonSoon(slot: Slot): void {
    if (slot.state !== 'running' || slot.remove === null) return
    slot.abandoning = afterDeadline(this.#zk.runtime, GRACE_MS, () => {
      if (slot.state !== 'running') return
      const message = `the job ${slot.job.path} was cancelled or released by another client: its handler has ignored its signal, and is abandoned`
      loggerOf(this.#zk).error(message, logFieldsOf(slot.job.path))
      this.#free(slot)
    })
  }

  #setState(slot: Slot, state: JobState): void {
    if (slot.remove === null) return
    this.#leaveState(slot)
    this.#counts[state] += 1
    slot.state = state
  }

  #leaveState({ state }: Slot): void {
    if (--this.#counts[state] === 0 && state === 'running') this.#idleSinceMs = this.#zk.runtime.clock.monotonicMs()
  }

  #free(slot: Slot): void {
    if (slot.remove === null) return
    slot.remove()
    slot.remove = null
    this.#slotCount -= 1
    slot.abandoning?.cancel()
    this.#leaveState(slot)
    this.isolation?.end(slot.job, slot.state === 'finishing')
    this.#onFreeSlot()
  }

  /** A job that waits only for the servers gives up its slot with its session, so that a shutdown cannot hang. Its requests continue. */
  #freeIfSessionMayBeOver(slot: Slot): void {
    if (slot.state === 'running' || slot.state === 'held') return
    const zk = this.#zk
    if (zk.isSuspect || zk.sessionId !== slot.job.claim.node.sessionId || isClientTerminated(zk)) this.#free(slot)
  }

  /** Records that `work` puts a job back. */
  async #return(slot: Slot, work: Promise<void>): Promise<void> {
    this.#setState(slot, 'returning')
    // Let the caller start the job's isolation first, which freeing the slot ends.
    void Promise.resolve().then(() => this.#freeIfSessionMayBeOver(slot))
    await work
  }

  #stopAfter(error: unknown): void {
    if (!isZooKeeperError(error, 'CLOSED')) this.#fatal ??= error
    this.#stop.abort()
  }

  async #work(slot: Slot, signal: AbortSignal): Promise<void> {
    const { job } = slot
    let decoded: T
    try {
      decoded = this.#source.decode(job.data)
    } catch (error) {
      const message = `the job ${job.path} cannot be decoded, and moves to ${this.#source.path}/failed`
      loggerOf(this.#zk).error(message, logFieldsOf(job.path, error))
      job.noteError(error)
      return this.#retry(slot, `the job cannot be decoded: ${failureReasonText(error)}`, null)
    }
    let result: unknown
    try {
      result = await runWithTimeLimit(this.#zk, job.claim, this.#options.timeoutMs, (signalOf) =>
        this.#handler(decoded, contextOf(job, signalOf)),
      )
    } catch (error) {
      return this.#afterFailure(slot, error)
    }
    const isFirst = job.attempt === 1 && job.attached === null
    // Await nothing before the acknowledgement is sent: the program may be about to close the client.
    if (isFirst && this.#freeSlots === 0 && this.#counts.leaving + this.#counts.finishing === 0)
      this.#listing ??= this.#source.list(signal)
    const acknowledging = job.finish(result)
    this.#setState(slot, isFirst ? 'leaving' : 'finishing')
    if (isFirst || this.#freeSlots <= 0) this.#onFreeSlot()
    this.#freeIfSessionMayBeOver(slot)
    try {
      await acknowledging
    } catch (error) {
      const refusal = job.attached?.refusal
      if (refusal === 'other') return await this.#afterFailure(slot, error)
      if (refusal !== 'full') return await this.#afterRefusedAcknowledgement(job, error)
      const message = `the job ${job.path} is done, but there is no room for its attached writes, so it runs again`
      warnOfIncident(this.#zk, 'full queue', message, logFieldsOf(job.path, error))
      await this.#return(slot, this.#putBack(slot, job.postpone(FULL_TARGET_MS), FULL_TARGET_MS, false))
    }
  }

  #afterFailure(slot: Slot, error: unknown): Promise<void> {
    const { job } = slot
    const { path, attempt, signal } = job
    job.noteError(error)
    const report = (next: string): void =>
      loggerOf(this.#zk).error(
        `attempt ${attempt} at a job of ${this.#source.path} failed: ${nodeNameOf(path)} ${next}`,
        logFieldsOf(path, error),
      )
    if (signal.aborted) {
      if (!isCausedByAbort(error, signal)) report('has lost its claim, and returns to the queue unless it was cancelled')
      return job.release()
    }
    const wishedMs = giveBackDelayOf(error)
    if (wishedMs !== null && wishedMs > 0) return this.#return(slot, this.#putBack(slot, job.postpone(wishedMs), wishedMs, false))
    const isShuttingDown = this.#options.signal?.aborted === true || this.#stop.signal.aborted
    if ((isShuttingDown && wishedMs === 0) || isAbortBy(error, this.#options.signal))
      return this.#return(slot, this.#source.giveBack(job))
    const excusing = this.#hasShutdownJustBegun ? expectingErrors(() => job.excuse()) : null
    if (excusing !== null) return this.#return(slot, this.#excuse(job, excusing, report))
    const { delayMs, reportFault } = this.#backoff(job, error)
    const isLast = delayMs === null || attempt >= this.#source.attemptsMax
    report(isLast ? `moves to ${this.#source.path}/failed` : `runs again in ${Math.ceil(delayMs)} ms`)
    reportFault?.()
    return this.#retry(slot, error, delayMs)
  }

  /** A job's name counts its excuses. So if it cannot be renamed, the attempt counts, or a failing job could run for ever. */
  async #excuse(job: TakenEntry, excusing: Promise<void>, report: (next: string) => void): Promise<void> {
    try {
      await excusing
      report('keeps its attempt, because the shutdown may have caused the error')
    } catch {
      report('returns to the queue')
      await job.release()
    }
  }

  /** Libraries report an aborted signal with errors of their own, which nothing but the time connects with the shutdown. */
  get #hasShutdownJustBegun(): boolean {
    return this.#shutdownMs !== null && this.#zk.runtime.clock.monotonicMs() - this.#shutdownMs <= GRACE_MS
  }

  /** Unless the claim was lost, the worker stops, because it would otherwise repeat the same jobs forever. */
  async #afterRefusedAcknowledgement(job: TakenEntry, error: unknown): Promise<void> {
    await using _ = job
    if (!isSessionExpiredError(error)) throw error
    const message = `the job ${job.path} is done, but its claim was lost, so it may run again unless it was cancelled`
    warnOfIncident(this.#zk, 'lost claim', message, logFieldsOf(job.path))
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
        reportFault: () => loggerOf(this.#zk).error(message, logFieldsOf(path, error)),
      }
    }
  }

  /** Schedules the next attempt. Without a delay, moves the job to `failed`. */
  #retry(slot: Slot, cause: unknown, delayMs: number | null): Promise<void> {
    const reason = failureReasonText(cause)
    const moving = expectingErrors(() => (delayMs === null ? slot.job.fail({ reason }) : slot.job.retry({ delayMs, reason })))
    return this.#return(slot, this.#putBack(slot, moving, delayMs ?? 0, true))
  }

  /** Waits for a job's move. If a quota, an ACL or its size prevents that, delays the job by keeping its claim. */
  async #putBack(slot: Slot, moving: Promise<void>, delayMs: number, isCounted: boolean): Promise<void> {
    const { job } = slot
    try {
      await moving
    } catch (error) {
      if (isSessionExpiredError(error) || isZooKeeperError(error, 'CLOSED')) return job.release()
      loggerOf(this.#zk).error(
        `the job ${job.path} could not be moved after attempt ${job.attempt}, so this consumer holds or skips it for a while`,
        logFieldsOf(job.path, error),
      )
      const pauseMs = Math.max(delayMs, handlerBackoffMs(this.#zk, job.attempt))
      // Near a count quota, release the claim instead of holding it, because other jobs need the quota that its node uses.
      if (isQuotaOrMemoryError(error) && (await mayBeAtCountQuota(this.#zk, this.#source.path)))
        return this.#source.passOver(job, pauseMs, isCounted)
      this.#setState(slot, 'held')
      this.isolation?.end(job, false)
      this.#onFreeSlot()
      using delay = new Cancellation(this.#zk, 'holding a job', { signal: this.#stop.signal, deadlineMs: pauseMs })
      using holding = combineAbortSignals(delay.signal, job.signal)
      const endMs = this.#zk.runtime.clock.monotonicMs() + pauseMs
      // Held claims would fill a maximum of running jobs, and so stop the queue.
      await this.#source.untilMaximumIsSet(holding.signal).catch(() => untilAborted(holding.signal))
      const restMs = holding.signal.aborted ? 0 : endMs - this.#zk.runtime.clock.monotonicMs()
      await this.#return(slot, this.#source.passOver(job, restMs, isCounted || job.claim.isOver))
    }
  }
}
