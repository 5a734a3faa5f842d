// The loop behind `process`: takes entries while a slot is free, runs the handler, and acknowledges, retries or fails each entry.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { checks, loggerOf, type Rule, reasonOf, rules } from '../arguments.ts'
import { eitherSignal, isConsequence } from '../lock/loss-signal.ts'
import { Cancellation, unlessAborted, untilAborted } from '../session/cancellation.ts'
import { backoffMs, keepRunning } from '../session/keep-running.ts'
import { isOutOfRoom, isSessionOver } from '../session/persevere.ts'
import { withinSession } from '../session/session-watch.ts'
import { RANK_MAX } from './entry-name.ts'
import { mayLackNodes } from './room.ts'
import type { TakenEntry } from './taken-entry.ts'

/** One attempt at a job. */
export interface JobContext extends Pick<TakenEntry, 'path' | 'attempt' | 'fencingToken'> {
  /** Aborted when the claim is lost, and with `TIMEOUT` when the time is up. A shutdown does not abort it. */
  readonly signal: AbortSignal
}

/** Does a job. The job is done if the handler returns before its signal is aborted, and has failed if it throws. */
export type JobHandler<T> = (job: T, context: JobContext) => unknown

/** Options of `process`. */
export interface ProcessOptions {
  /** How many jobs run at once. 1 by default. */
  readonly concurrency?: number
  /**
   * The milliseconds before the next attempt, or a function that returns them. If it returns null, the job moves to `failed` at
   * once. By default the delay doubles from a second up to a minute, and jitter shortens it by up to half.
   */
  readonly backoff?: number | ((attempt: number, error: unknown) => number | null)
  /**
   * The time limit of an attempt. None by default. A handler that still runs 2 s after the limit is abandoned: it no longer counts
   * toward `concurrency` or delays a shutdown, and may overlap with the next attempt.
   */
  readonly timeoutMs?: number
  /** Shuts the consumer down. Running jobs finish, and an entry that was claimed but not started keeps its attempts. */
  readonly signal?: AbortSignal
}

/** The queue of a consumer. */
interface Source<T> {
  readonly path: string
  take(signal: AbortSignal): Promise<TakenEntry>
  /** Releases an entry without counting the attempt. Never rejects. */
  giveBack(entry: TakenEntry): Promise<void>
  /** Releases an entry, and takes only others for a while. */
  passOver(entry: TakenEntry, delayMs: number): Promise<void>
  decode(data: Uint8Array): T
}

/** The time that a handler gets to clean up after its time limit. */
const GRACE_MS = 2_000

const isDelay = (value: unknown): value is number => typeof value === 'number' && value >= 0 && value <= RANK_MAX

export const PROCESS_OPTIONS: Rule = rules.options<ProcessOptions>(
  {
    concurrency: rules.numeric(rules.integer(1)),
    backoff: rules.rule(
      'a number of milliseconds, or a function such as (attempt) => 1000 * attempt',
      (value) => isDelay(value) || typeof value === 'function',
    ),
    timeoutMs: rules.numeric(rules.number('a number of milliseconds above 0', 1)),
    signal: checks.signal,
  },
  {
    instead: {
      abortSignal: 'signal',
      ...rules.each('timeout deadlineMs', 'timeoutMs'),
      ...rules.each('attemptsMax maxAttempts attempts retries', "pass { attemptsMax } to the queue's constructor"),
    },
  },
)

/** One call of `process`. */
export class Consumer<T> {
  readonly #zk: ZooKeeper
  readonly #source: Source<T>
  readonly #handler: JobHandler<T>
  readonly #options: ProcessOptions
  /** Aborted when the consumer stops taking entries. */
  readonly #stop = new AbortController()
  /** The jobs that occupy a slot, and the entries that are held back. These promises never reject. */
  readonly #running = new Set<Promise<void>>()
  readonly #held = new Set<Promise<void>>()
  #onFreeSlot: () => void = () => {}
  #fatal: unknown = null

  constructor(zk: ZooKeeper, source: Source<T>, handler: JobHandler<T>, options: ProcessOptions) {
    this.#zk = zk
    this.#source = source
    this.#handler = handler
    this.#options = options
  }

  async run(): Promise<void> {
    using shutdown = new Cancellation(this.#zk, `processing ${this.#source.path}`, this.#options)
    using stopping = eitherSignal(shutdown.signal, this.#stop.signal)
    try {
      await keepRunning(this.#zk, stopping.signal, () => this.#startNext(stopping.signal))
    } finally {
      this.#stop.abort()
      await Promise.all(this.#running)
      await Promise.all(this.#held)
    }
    if (this.#fatal !== null) throw this.#fatal
  }

  async #startNext(signal: AbortSignal): Promise<boolean> {
    if (this.#running.size >= (this.#options.concurrency ?? 1)) {
      await unlessAborted(signal, new Promise<void>((resolve) => (this.#onFreeSlot = resolve)))
    }
    const entry = await this.#source.take(signal)
    this.#track(this.#running, signal.aborted ? this.#withinSession(this.#source.giveBack(entry)) : this.#work(entry))
    return true
  }

  #track(tasks: Set<Promise<void>>, task: Promise<void>): void {
    const tracked = task
      .catch((error: unknown) => {
        if (!isZooKeeperError(error, 'CLOSED')) this.#fatal ??= error
        this.#stop.abort()
      })
      .finally(() => {
        tasks.delete(tracked)
        if (tasks === this.#running) this.#onFreeSlot()
      })
    tasks.add(tracked)
  }

  /** Without servers, the work continues in the background, so that a shutdown does not wait for them forever. */
  #withinSession(work: Promise<void>): Promise<void> {
    return withinSession(this.#zk, this.#zk.sessionId, work)
  }

  async #work(entry: TakenEntry): Promise<void> {
    let job: T
    try {
      job = this.#source.decode(entry.data)
    } catch (error) {
      loggerOf(this.#zk).error('a job cannot be decoded, and moves to the queue "failed"', { path: entry.path, error })
      return this.#withinSession(this.#putBack(entry, `the job cannot be decoded: ${reasonOf(error)}`, null))
    }
    try {
      await this.#attempt(entry, job)
    } catch (error) {
      if (!isConsequence(error, entry.signal)) {
        loggerOf(this.#zk).error(`attempt ${entry.attempt} at a job of ${this.#source.path} failed`, { path: entry.path, error })
      }
      return entry.signal.aborted
        ? entry.release()
        : this.#withinSession(this.#putBack(entry, error, this.#delayMs(entry, error)))
    }
    return this.#withinSession(this.#acknowledge(entry))
  }

  /** Runs the handler. Rejects unless the job is certainly done. */
  async #attempt(entry: TakenEntry, job: T): Promise<void> {
    const { path, attempt, fencingToken } = entry
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#options
    using limit = new Cancellation(this.#zk, `the job, limited to ${timeoutMs} ms,`, { deadlineMs: timeoutMs })
    using patience = new Cancellation(this.#zk, 'the job, which ignored its signal,', { deadlineMs: timeoutMs + GRACE_MS })
    using ending = eitherSignal(entry.signal, limit.signal)
    const { signal } = ending
    try {
      await unlessAborted(patience.signal, Promise.resolve(this.#handler(job, { path, attempt, fencingToken, signal })))
    } catch (error) {
      if (error === patience.signal.reason || !isConsequence(error, signal)) throw error
    }
    // A handler may react to its signal by returning early.
    signal.throwIfAborted()
  }

  /** A refusal ends the consumer, which would otherwise do the same jobs again and again. */
  async #acknowledge(entry: TakenEntry): Promise<void> {
    await using _ = entry
    await entry.acknowledge().catch((error: unknown) => {
      if (!isSessionOver(error)) throw error
      loggerOf(this.#zk).warn('a job is done, but its claim was lost, so it may run again', { path: entry.path })
    })
  }

  #delayMs({ attempt, path }: TakenEntry, cause: unknown): number | null {
    const { backoff = backoffMs(this.#zk, attempt) } = this.#options
    try {
      const delayMs = typeof backoff === 'function' ? backoff(attempt, cause) : backoff
      if (delayMs === null || isDelay(delayMs)) return delayMs
      if (rules.isPromise(delayMs)) Promise.resolve(delayMs).catch(() => undefined)
      throw new ZooKeeperError('BAD_ARGUMENTS', `its result ${rules.mustBe('a number of milliseconds or null', delayMs).message}`)
    } catch (error) {
      loggerOf(this.#zk).error('the function backoff failed, so the default delay applies', { path, error })
      return backoffMs(this.#zk, attempt)
    }
  }

  async #putBack(entry: TakenEntry, cause: unknown, delayMs: number | null): Promise<void> {
    const reason = reasonOf(cause)
    try {
      await (delayMs === null ? entry.fail({ reason }) : entry.retry({ delayMs, reason }))
    } catch (error) {
      if (isSessionOver(error) || isZooKeeperError(error, 'CLOSED')) return entry.release()
      loggerOf(this.#zk).error('a failed job could not be moved, so this consumer holds it for a while', {
        path: entry.path,
        error,
      })
      const pauseMs = Math.max(delayMs ?? 0, backoffMs(this.#zk, entry.attempt))
      // Near a count quota, other jobs need the room of the claim.
      const isCrowded = isOutOfRoom(error) && (await mayLackNodes(this.#zk, this.#source.path))
      if (isCrowded) await this.#source.passOver(entry, pauseMs)
      else this.#track(this.#held, this.#holdBack(entry, pauseMs))
    }
  }

  /** Delays an entry by keeping its claim. For entries that a quota, an ACL or their size keeps from being renamed. */
  async #holdBack(entry: TakenEntry, delayMs: number): Promise<void> {
    await using _ = entry
    using delay = new Cancellation(this.#zk, 'holding a job', { signal: this.#stop.signal, deadlineMs: delayMs })
    await untilAborted(delay.signal, entry.signal)
  }
}
