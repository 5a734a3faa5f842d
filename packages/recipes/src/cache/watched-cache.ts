import { isZooKeeperError, type Stat, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { type Rule, rules } from '../argument-rules.ts'
import { childPath, readNode } from '../nodes/directory.ts'
import { childrenOrEmpty } from '../nodes/protected-create.ts'
import { logLoopFailure, sleepUntilRecheck } from '../session/background-loop.ts'
import { awaitCleanup, Cancellation, type CleanupOptions, type WaitOptions } from '../session/cancellation.ts'
import { combineAbortSignals } from '../session/lease-loss-signal.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import { LatestValue } from '../state/latest-value.ts'
import type { ObservationSource } from './observation-sources.ts'

/** Options of a view's iterator. */
export interface FollowOptions {
  /** Ends the iterator. */
  readonly signal?: AbortSignal
  /**
   * While the client may not read the path, the iterator waits instead of throwing `NO_AUTH`, and then continues with the newest
   * state. The log and the view's `failure` still have the error. False by default.
   */
  readonly waitForPermission?: boolean
}

const OPTIONS = checks.endlessOptions<FollowOptions>({ signal: checks.signal, waitForPermission: rules.flag })

/** Iterators also accept an `AbortSignal` in place of the options object. Ignoring it would make the caller's loop run forever. */
const SIGNAL_OR_OPTIONS: Rule = { check: (value, warn) => (isSignal(value) ? { signal: value } : OPTIONS.check(value, warn)) }

export const CACHE_ITERATOR_SIGNATURE: { readonly throws: rules.Signature } = { throws: { options: SIGNAL_OR_OPTIONS } }

function isSignal(value: unknown): value is AbortSignal {
  return typeof Reflect.get(Object(value), 'addEventListener') === 'function'
}

/** Whether the error can pass without the program's help, so that a view reads again at its next check. */
export function isUnreadable(error: unknown): error is ZooKeeperError {
  return isZooKeeperError(error, 'NO_AUTH') || isZooKeeperError(error, 'REPLY_TOO_LARGE')
}

/** Whether even an iterator without `waitForPermission` waits: one oversized write must not end the loops of all readers. */
export function pausesIterators(error: unknown, hasState: boolean): boolean {
  return hasState && isZooKeeperError(error, 'REPLY_TOO_LARGE')
}

/** Keeps the newest state of a source in memory, for readers at any time. */
export class WatchedCache<O extends { readonly gap: boolean }, T extends { readonly gap: boolean } = O> {
  readonly zk: ZooKeeper
  readonly #path: string
  readonly #source: ObservationSource<O>
  readonly #stateOf: (observation: O) => T
  readonly #closeController = new AbortController()
  readonly #loop: Promise<void>
  /** The newest state. A failure ends this `LatestValue`, and a recovery replaces it. */
  #latest = new LatestValue<{ readonly observation: O; readonly state: T; readonly number: number } | null>(null)
  /** The states for iterators with `waitForPermission`. Unlike `#latest`, it does not end while the path is unreadable. */
  readonly #permitted = new LatestValue(this.#latest.value)
  #failure: unknown = null

  /** Starts watching immediately. */
  constructor(zk: ZooKeeper, path: string, source: ObservationSource<O>, stateOf: (observation: O) => T) {
    this.zk = zk
    this.#path = path
    this.#source = source
    this.#stateOf = stateOf
    this.#loop = this.#run()
  }

  /** The newest state, or null before the first. It remains available after the source has ended. */
  get current(): T | null {
    return this.#latest.value?.state ?? null
  }

  /** The error that keeps the state from being current, or null. `close` is not a failure. */
  get failure(): unknown {
    return this.#failure
  }

  /** Waits for the first state. Rejects if the source ends first. */
  async ready(options?: WaitOptions): Promise<T> {
    using cancellation = new Cancellation(this.zk, `waiting for ${this.#path}`, options)
    const { signal } = cancellation
    for await (const latest of this.#latest.values(signal)) if (latest !== null) return latest.state
    signal.throwIfAborted()
    throw new ZooKeeperError('CLOSED', `the cache of ${this.#path} has been closed`)
  }

  /** Yields the newest state and each later one. A slow reader may skip states, which sets `gap`, but always gets the last. */
  async *states(options: AbortSignal | FollowOptions = {}): AsyncGenerator<T, void, undefined> {
    const { signal, waitForPermission }: FollowOptions = isSignal(options) ? { signal: options } : options
    let seen: number | null = null
    for await (const latest of (waitForPermission ? this.#permitted : this.#latest).values(signal)) {
      if (latest === null) continue
      const hasSkipped = seen !== null && latest.number > seen + 1
      seen = latest.number
      yield hasSkipped ? { ...latest.state, gap: true } : latest.state
    }
  }

  /** Stops watching. */
  async close(options?: CleanupOptions): Promise<void> {
    this.#closeController.abort()
    await awaitCleanup(this.zk, `the view of ${this.#path} to close`, options, this.#loop)
  }

  async #run(): Promise<void> {
    const { signal } = this.#closeController
    const isClosed = (): boolean => signal.aborted || this.zk.state === 'closed'
    while (!isClosed()) {
      try {
        if (this.#failure !== null) {
          await sleepUntilRecheck(this.zk, signal)
          await readNode(this.zk, this.#path, signal)
        }
        await this.#follow()
      } catch (error) {
        if (isClosed()) break
        const mayRecover = isUnreadable(error)
        const isNew = !mayRecover || !isZooKeeperError(this.#failure, error.code)
        this.#failure = error
        if (!pausesIterators(error, this.#latest.value !== null)) this.#latest.fail(error)
        if (isNew) logLoopFailure(this.zk, `following ${this.#path}`, error)
        if (mayRecover) continue
        this.#permitted.fail(error)
        break
      }
    }
    this.#latest.end()
    this.#permitted.end()
  }

  /** Publishes observations. Returns when the cache or the client is closed, or if events may have been dropped. */
  async #follow(): Promise<void> {
    const round = new AbortController()
    using ending = combineAbortSignals(this.#closeController.signal, round.signal)
    let checking: Promise<void> | null = null
    try {
      for await (const observation of this.#source.observe(this.zk, this.#path, ending.signal)) {
        if (this.#source.mayHideRefusal(observation, this.#path)) await this.#checkPermission(observation)
        if (checking !== null) {
          this.#publish(observation)
          continue
        }
        this.#resume(observation)
        checking = this.#untilOutdated(observation, ending.signal)
        void Promise.allSettled([checking]).then(() => round.abort())
      }
      await checking
    } finally {
      round.abort()
    }
  }

  async #checkPermission(observation: O): Promise<void> {
    try {
      // Read the data to test the permission, because `exists` needs none on older Apache servers.
      await readNode(this.zk, this.#path, this.#closeController.signal)
    } catch (error) {
      // `ready` resolves with an empty view if a tree is unreadable from the start.
      if (this.#latest.value === null && isZooKeeperError(error, 'NO_AUTH')) this.#keep(observation)
      throw error
    }
  }

  #resume(first: O): void {
    const last = this.#latest.value
    const next = last === null ? first : this.#source.resume(last.observation, first)
    const isUnchanged = last !== null && !next.gap && this.#failure === null
    if (this.#latest.isEnded) this.#latest = new LatestValue(last)
    this.#failure = null
    if (!isUnchanged) this.#publish(next)
  }

  #publish(observation: O): void {
    this.#keep(observation)
    this.#permitted.set(this.#latest.value)
  }

  #keep(observation: O): void {
    this.#source.published?.(observation)
    this.#latest.set({ observation, state: this.#stateOf(observation), number: (this.#latest.value?.number ?? 0) + 1 })
  }

  /** Resolves when the node's Stat shows that an ACL may have hidden events. Rejects if the client may not read the node. */
  async #untilOutdated(first: O, signal: AbortSignal): Promise<void> {
    const aversion = this.#source.statOf(first, this.#path)?.aversion ?? 0
    for (;;) {
      const before = this.#latest.value
      await sleepUntilRecheck(this.zk, signal)
      const stat = await this.#stat(signal)
      if ((stat?.aversion ?? 0) !== aversion) return
      // Compare with the server only if the cache did not change meanwhile, because a cache that is being updated always lags a little.
      if (before === null || before !== this.#latest.value) continue
      if (stat?.mzxid !== this.#source.statOf(before.observation, this.#path)?.mzxid) return
      const children = this.#source.children(before.observation, this.#path)
      if (stat === null || children === null || stat.numChildren === children.size) continue
      if (stat.numChildren < children.size || (await this.#canReadOtherChild(children, signal))) return
    }
  }

  /** Whether a child that the view lacks is readable now. */
  async #canReadOtherChild(known: ReadonlySet<string>, signal: AbortSignal): Promise<boolean> {
    for (const name of await retryAcrossSessions(this.zk, signal, () => childrenOrEmpty(this.zk, this.#path))) {
      const path = childPath(this.#path, name)
      try {
        if (!known.has(path) && (await readNode(this.zk, path, signal)) !== null) return true
      } catch (error) {
        if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      }
    }
    return false
  }

  #stat(signal: AbortSignal): Promise<Stat | null> {
    return retryAcrossSessions(this.zk, signal, () => this.zk.exists(this.#path))
  }
}
