// Combines a caller's signal and deadline into one signal, whose reason is the error to reject with.

import { afterDeadline, isZooKeeperError, type TimerHandle, whenAborted, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { withCallerFrames } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'

/**
 * Options of every call that waits.
 *
 * The `cause` of `ABORTED` is the signal's reason. If a write of a value was already under way, the error has
 * `mayHaveBeenApplied`. Before a lock or an election rejects, the client asks the server to delete its nodes. A disconnected
 * client does so after it reconnects, and at the latest the nodes are deleted with the session.
 */
export interface WaitOptions {
  /** Cancels the call: the promise rejects with `ABORTED`, and the client deletes the nodes that the call created. */
  readonly signal?: AbortSignal
  /**
   * Milliseconds, counted from the call, after which the waiting ends with `TIMEOUT`. By default none, or the client's
   * `recipeTimeoutMs`.
   */
  readonly deadlineMs?: number
}

/**
 * The `WaitOptions` of `release`, `unregister` and `close`. They end only the wait, with `ABORTED` or `TIMEOUT`: the cleanup always
 * starts and continues, even if the signal is already aborted.
 *
 * Any other value is ignored, so that a bound method can be an event listener or a callback of `then`.
 */
// oxlint-disable-next-line typescript/no-generated-empty-object-type -- `unknown` would hide the options from editors.
export type CleanupOptions = WaitOptions | NonNullable<unknown> | null | undefined

/** A wait queue, as a call has last seen it. */
export interface WaitQueueSummary {
  /** The path of the first node. */
  readonly head: string
  /** Includes the caller. */
  readonly waiterCount: number
}

/** Maps each combined signal to its `Cancellation`, so that a nested call can find its outer call. */
const bySignal = new WeakMap<AbortSignal, Cancellation>()

/** The combined signal of one call. Dispose of it to remove its timer and listener. */
export class Cancellation implements Disposable {
  /** The last seen state of the wait queue, for the timeout error. */
  lastSeenWaitQueue: WaitQueueSummary | null = null
  /** Whether the first node in the nested call's wait queue also counts as a waiter. In a semaphore, it still waits for permits. */
  isHeadWaiting = false
  /** The latest nested call that was given this signal. Its wait queue summary is used if this call has none. */
  inner: Cancellation | null = null
  /** Whether a deadline of this call or of an outer one may need the wait queue's state for its error. */
  isTimed: boolean
  /** Created when the signal is first read. */
  #controller: AbortController | null = null
  #reason: ZooKeeperError | null = null
  /** Rejects the latest promise of `race`. */
  #reject: ((reason: unknown) => void) | null = null
  readonly #what: string
  readonly #outer: AbortSignal | undefined
  readonly #stopListening: () => void
  readonly #timer: TimerHandle | null

  /** `what` names the operation in error messages, for example "waiting for /lock". */
  constructor(zk: ZooKeeper, what: string, options: WaitOptions = {}) {
    this.#what = what
    this.#outer = options.signal
    this.#timer = afterDeadline(zk.runtime, options.deadlineMs, () => {
      const seen = this.lastSighting()
      const waiters = seen?.waiterCount === 1 ? '1 waiter' : `${seen?.waiterCount} waiters`
      const line = seen === null ? '' : `; as last seen, ${seen.head} was at the head of the line, with ${waiters}`
      this.#abort(new ZooKeeperError('TIMEOUT', `${what} was cancelled: its deadline has passed${line}`))
    })
    const caller = this.#outer && bySignal.get(this.#outer)
    if (caller) caller.inner = this
    this.isTimed = this.#timer !== null || caller?.isTimed === true
    this.#stopListening = whenAborted(this.#outer, this.#onAbort)
    if (this.#outer?.aborted === true) this.#onAbort()
  }

  /** The combined signal. Once it is aborted, its reason is a `ZooKeeperError` with the code `ABORTED` or `TIMEOUT`. */
  get signal(): AbortSignal {
    if (this.#controller === null) {
      this.#controller = new AbortController()
      bySignal.set(this.#controller.signal, this)
      if (this.#reason !== null) this.#controller.abort(this.#reason)
    }
    return this.#controller.signal
  }

  /** The same as `signal.throwIfAborted`, without the cost of creating the signal. */
  throwIfAborted(): void {
    if (this.#reason !== null) throw this.#reason
  }

  /** The same as `unlessAborted` with `signal`, without its cost. It serves one promise at a time. */
  race<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#reject = reject
      if (this.#reason !== null) reject(this.#reason)
      promise.then(resolve, reject)
    })
  }

  lastSighting(): WaitQueueSummary | null {
    const seen = this.inner?.lastSighting() ?? null
    return this.lastSeenWaitQueue ?? (seen && { ...seen, waiterCount: seen.waiterCount + (this.isHeadWaiting ? 1 : 0) })
  }

  #abort(reason: ZooKeeperError): void {
    this.#reason ??= reason
    this.#reject?.(this.#reason)
    this.#controller?.abort(this.#reason)
  }

  readonly #onAbort = (): void => {
    const cause: unknown = this.#outer?.reason
    const isOurs = isZooKeeperError(cause, 'ABORTED') || isZooKeeperError(cause, 'TIMEOUT')
    this.#abort(isOurs ? cause : new ZooKeeperError('ABORTED', `${this.#what} was cancelled`, { cause }))
  };

  [Symbol.dispose](): void {
    this.#timer?.cancel()
    this.#stopListening()
  }
}

/** Creates a `Cancellation`, or returns null if the options have no signal or deadline, which saves a signal and its listeners. */
export function cancellationOf(zk: ZooKeeper, what: string, options: WaitOptions | undefined): Cancellation | null {
  return isLimited(options) ? new Cancellation(zk, what, options) : null
}

function isLimited(options: WaitOptions | null | undefined): options is WaitOptions {
  return options?.signal !== undefined || options?.deadlineMs !== undefined
}

interface Waiter {
  resolve(value: unknown): void
  reject(error: unknown): void
}

/**
 * The waiters of pending promises. A callback of `then` cannot be removed, so each cancelled wait would stay in memory until the
 * promise settles. Instead, each promise gets one callback, which serves this set.
 */
const waitersByPromise = new WeakMap<Promise<unknown>, Set<Waiter>>()

function waitersOf(promise: Promise<unknown>): Set<Waiter> {
  const known = waitersByPromise.get(promise)
  if (known !== undefined) return known
  const waiters = new Set<Waiter>()
  waitersByPromise.set(promise, waiters)
  const settle = (how: keyof Waiter) => (outcome: unknown) => {
    waitersByPromise.delete(promise)
    for (const waiter of waiters) waiter[how](outcome)
  }
  promise.then(settle('resolve'), settle('reject'))
  return waiters
}

/** How many calls of `raceWithSignal` and `unlessAborted` wait for a pending promise. Null if none ever has. */
export function promiseWaiterCount(promise: Promise<unknown>): number | null {
  return waitersByPromise.get(promise)?.size ?? null
}

/** Like `Promise.race`, but rejects with the signal's reason on abort, and does not leak callbacks on promises that stay pending. */
export function raceWithSignal<T>(signal: AbortSignal | null, promises: readonly Promise<T>[]): Promise<T> {
  return new Promise((resolve, reject) => {
    const leaving =
      <Outcome>(settle: (outcome: Outcome) => void) =>
      (outcome: Outcome) => {
        for (const waiters of sets) waiters.delete(waiter)
        stopListening()
        settle(outcome)
      }
    const waiter: Waiter = { resolve: leaving(resolve), reject: leaving(reject) }
    const onAbort = (): void => waiter.reject(signal?.reason)
    const sets = promises.map((promise) => waitersOf(promise).add(waiter))
    const stopListening = whenAborted(signal ?? undefined, onAbort)
    if (signal?.aborted === true) onAbort()
  })
}

/** As `promise`, but rejects with the signal's reason as soon as that is aborted. */
export function unlessAborted<T>(signal: AbortSignal | null, promise: Promise<T>): Promise<T> {
  return signal === null ? promise : raceWithSignal(signal, [promise])
}

/** Whether one of the promises resolves before the delay, which may be infinite, is over. Leaves no timer behind. */
export async function settlesWithin(
  zk: ZooKeeper,
  delayMs: number,
  promises: readonly Promise<void>[],
  signal: AbortSignal | null,
): Promise<boolean> {
  const expiry = Promise.withResolvers<'expired'>()
  const timer = Number.isFinite(delayMs) ? zk.runtime.timers.after(delayMs, () => expiry.resolve('expired')) : null
  try {
    return (await raceWithSignal<unknown>(signal, [...promises, expiry.promise])) !== 'expired'
  } finally {
    timer?.cancel()
  }
}

/** Settles after `delayMs`, or rejects with the signal's reason. */
export function pause(zk: ZooKeeper, delayMs: number, signal: AbortSignal | null): Promise<void> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => {
      timer.cancel()
      reject(signal?.reason)
    }
    const timer = zk.runtime.timers.after(delayMs, () => {
      stopListening()
      resolve()
    })
    const stopListening = whenAborted(signal ?? undefined, onAbort)
    if (signal?.aborted === true) onAbort()
  })
}

/** Lets the jobs of a batch wait for the end of the event loop's turn with one timer and one promise. */
export class EventLoopTurn {
  readonly #zk: ZooKeeper
  #next: Promise<void> | null = null

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  get next(): Promise<void> {
    this.#next ??= new Promise((resolve) =>
      this.#zk.runtime.timers.soon(() => {
        this.#next = null
        resolve()
      }),
    )
    return this.#next
  }
}

/** Settles when one of the signals is aborted; never rejects. */
export function untilAborted(...signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    const onAbort = (): void => {
      for (const stopListening of stops) stopListening()
      resolve()
    }
    const stops = signals.map((signal) => whenAborted(signal, onAbort))
    if (signals.some((signal) => signal.aborted)) onAbort()
  })
}

/** Runs `task` with the caller's signal and deadline as one signal. `what` names the operation in error messages. */
export async function withCancellation<T>(
  zk: ZooKeeper,
  what: string,
  options: WaitOptions | undefined,
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  using cancellation = new Cancellation(zk, what, options)
  return await task(cancellation.signal)
}

/** The signals given to job handlers. Calls with one get no default deadline, so that a short outage does not cost a job its attempt. */
export const jobHandlerSignals: WeakSet<AbortSignal> = new WeakSet()

/** Defaults the deadline to `recipeTimeoutMs`, for calls that wait only for servers. Calls nested in a recipe call or job are exempt. */
export function withDefaultDeadline(zk: ZooKeeper, options: WaitOptions | undefined): WaitOptions | undefined {
  const recipeTimeoutMs = hooksOf(zk).recipeTimeoutMs
  if (!recipeTimeoutMs || options?.deadlineMs !== undefined) return options
  const signal = options?.signal
  return signal && (bySignal.has(signal) || jobHandlerSignals.has(signal))
    ? options
    : { ...(signal && { signal }), deadlineMs: recipeTimeoutMs }
}

/** Like `withCancellation`, for a call that waits only for servers. */
export const withRecipeTimeout: typeof withCancellation = (zk, what, options, task) =>
  withCancellation(zk, what, withDefaultDeadline(zk, options), task)

/**
 * Waits for a `release`, `unregister` or `close` that has already started. `options` must have been validated with
 * `CLEANUP_METHOD_SIGNATURE`. If the wait is aborted or times out, a later cleanup failure causes no unhandled rejection. `what` is for
 * example "the release of /lock".
 */
export function awaitCleanup(zk: ZooKeeper, what: string, options: CleanupOptions, cleanup: Promise<void>): Promise<void> {
  if (!isLimited(options)) return cleanup
  const waiting = withCancellation(zk, `waiting for ${what}`, options, (signal) => unlessAborted(signal, cleanup))
  return withCallerFrames(waiting)
}

/** Waits for a cleanup such as a release, but returns without an error when the signal is aborted. */
export async function untilDoneOrAborted(signal: AbortSignal, work: Promise<unknown>): Promise<void> {
  try {
    await unlessAborted(signal, work)
  } catch (error) {
    if (!signal.aborted) throw error
  }
}
