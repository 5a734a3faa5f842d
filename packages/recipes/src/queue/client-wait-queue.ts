// The wait queue in which a queue's clients take turns: idle consumers, and consumers or producers that have lost a race.
//
// It uses the node layout of `Lock`, but is only an optimisation that saves requests: claims and version checks
// keep the queue correct in any order. So a waiter does not rely on the clients ahead of it, which may be dead, frozen or far away. If work
// stays pending for too long, the waiter permanently skips all waiters that are queued at that moment.

import type { Acl, TimerHandle, ZooKeeper } from '@tskeeper/client'
import { layouts } from '../argument-rules.ts'
import { childPath, ensureDirectory, listDirectory } from '../nodes/directory.ts'
import { raceWithSignal } from '../session/cancellation.ts'
import { watchNode } from '../session/shared-watch.ts'
import { type ContenderNode, createContender, deleteContender, sortWaitQueue } from '../wait-queue/contender-node.ts'
import type { SequentialName } from '../wait-queue/sequence.ts'

/** How often a waiter checks whether work is waiting. */
const POLL_MS = 1_000
/** After a poll finds pending work, the first waiter gets this long to take it before being skipped. The work may have just arrived. */
const GRACE_MS = 200
/** The estimated duration of one waiter's turn under contention, as a multiple of the time to join. Both take similar round trips. */
const TURN_FACTOR = 3
/** The lower bound of time estimates. Shorter measurements reflect event loop delays rather than network latency. */
const ESTIMATE_MS_MIN = 8

/** The work that a waiter does in its turn. */
export interface WaiterTask {
  readonly acl: readonly Acl[]
  /**
   * How many round trips a woken waiter stays in a contended wait queue. It may leave almost one round trip before its write, because its
   * successor needs a full round trip to be notified and read. Without this overlap, taking turns on high-latency links is twice as slow as
   * racing.
   */
  readonly stayRoundTrips: number
  /** Whether the waiter would find something to do. Never rejects. */
  hasWork(): Promise<boolean>
}

/** A client's view of one wait queue. */
export class ClientWaitQueue {
  /** Whether to join the wait queue before attempting an operation. The caller sets it after losing a race; an empty queue clears it. */
  isContended = false
  /** Whether the servers have refused to delete a waiter's node, which then stays until the session ends. */
  hasLeftovers = false
  /** The names of the waiters' nodes that this client no longer waits for. */
  passed: ReadonlySet<string> = new Set()
  readonly #zk: ZooKeeper
  readonly #directory: string
  #hasJoined = false

  constructor(zk: ZooKeeper, directory: string) {
    this.#zk = zk
    this.#directory = directory
  }

  async join(waiterTask: WaiterTask, signal: AbortSignal | null): Promise<Waiter> {
    const contendedSinceMs = this.isContended ? this.#zk.runtime.clock.monotonicMs() : null
    this.isContended = false
    // Create the directory first. Consumers that start together on a backlog all find it missing, and then each fail one write, not two.
    if (contendedSinceMs !== null && !this.#hasJoined)
      await ensureDirectory(this.#zk, this.#directory, waiterTask.acl, signal).catch(() => undefined)
    this.#hasJoined = true
    const options = {
      directory: this.#directory,
      kind: layouts.LOCK_MARKER,
      kinds: [layouts.LOCK_MARKER],
      data: '',
      acl: waiterTask.acl,
    }
    return new Waiter(this, await createContender(this.#zk, options, signal), waiterTask, contendedSinceMs)
  }
}

/** One client's node in the wait queue. */
export class Waiter implements Disposable {
  readonly #waitQueue: ClientWaitQueue
  readonly #contender: ContenderNode
  readonly #errand: WaiterTask
  /** When the client began to join a contended wait queue. Null for an idle waiter. */
  #contendedSinceMs: number | null
  #state: 'behind' | 'first' | 'gone' = 'behind'
  #leaving: TimerHandle | null = null

  constructor(waitQueue: ClientWaitQueue, contender: ContenderNode, waiterTask: WaiterTask, contendedSinceMs: number | null) {
    this.#waitQueue = waitQueue
    this.#contender = contender
    this.#errand = waiterTask
    this.#contendedSinceMs = contendedSinceMs
  }

  /**
   * Resolves with `first` at once if nobody is ahead, and with `gone` if the waiter's node is lost. Otherwise waits until the predecessor
   * has left or is skipped, and resolves with `called`: the caller may then try its work, although others may still be ahead.
   */
  async next(signal: AbortSignal | null): Promise<'first' | 'called' | 'gone'> {
    const { zk, options, sessionId, name: own } = this.#contender
    const { clock, timers } = zk.runtime
    this.#leaving?.cancel()
    if (this.#state !== 'behind') return zk.sessionId === sessionId ? this.#state : 'gone'
    const listedMs = clock.monotonicMs()
    const all = await listDirectory(zk, options.directory, signal)
    const [nowMs, sinceMs] = [clock.monotonicMs(), this.#contendedSinceMs]
    const waitQueue = await sortWaitQueue(
      zk,
      options,
      all.filter((name) => name === own || !this.#waitQueue.passed.has(name)),
      signal,
    )
    const index = waitQueue.findIndex(({ name }) => name === own)
    const predecessor = waitQueue[index - 1]
    if (predecessor === undefined) return index === 0 ? (this.#state = 'first') : 'gone'
    const watched = await watchNode(zk, childPath(options.directory, predecessor.name), signal)
    if (zk.sessionId !== sessionId) return 'gone'
    const turnMs = Math.max(ESTIMATE_MS_MIN, TURN_FACTOR * (nowMs - (sinceMs ?? nowMs)))
    if (watched !== null) await this.#waitOrPass(watched.changed, waitQueue.slice(0, index), turnMs, signal)
    if (this.#contendedSinceMs !== null) {
      this.#contendedSinceMs = null
      this.#waitQueue.isContended = true
      const stayMs = Math.max(ESTIMATE_MS_MIN, this.#errand.stayRoundTrips * (nowMs - listedMs))
      this.#leaving = timers.after(stayMs, () => this.leave())
    }
    return 'called'
  }

  /** Deletes the waiter's node in the background. A write that was sent before is applied before the next waiter wakes. */
  leave(): void {
    this.#leaving?.cancel()
    if (this.#state !== 'gone') deleteContender(this.#contender).catch(() => (this.#waitQueue.hasLeftovers = true))
    this.#state = 'gone'
  }

  [Symbol.dispose](): void {
    this.leave()
  }

  async #waitOrPass(
    left: Promise<void>,
    places: readonly SequentialName[],
    turnMs: number,
    signal: AbortSignal | null,
  ): Promise<void> {
    for (let ahead = places; await this.#isOverdue(left, ahead.length * turnMs, signal); ) {
      const present = new Set(await listDirectory(this.#contender.zk, this.#contender.options.directory, signal))
      const rest = ahead.filter(({ name }) => present.has(name))
      // Keep waiting while the queue advances. If waiters skipped a queue that is only long or slow, they would all race for the work.
      const expectedCount = Math.min(ahead.length, POLL_MS / turnMs)
      const isMoving =
        this.#contendedSinceMs !== null && rest.length > 0 && ahead.length - rest.length >= expectedCount / TURN_FACTOR
      if (!isMoving) return void (this.#waitQueue.passed = present)
      ahead = rest
    }
  }

  /** Resolves with false when the predecessor leaves, or with true if work is still pending after the grace period. */
  async #isOverdue(left: Promise<void>, expectedMs: number, signal: AbortSignal | null): Promise<boolean> {
    let graceMs = this.#contendedSinceMs === null ? null : Math.min(POLL_MS, expectedMs)
    while (!(await settlesWithin(this.#contender.zk, graceMs ?? POLL_MS, [left], signal))) {
      const hasWork = await raceWithSignal<unknown>(signal, [left, this.#errand.hasWork()])
      if (hasWork === undefined) break
      if (hasWork && graceMs !== null) return true
      graceMs = hasWork ? GRACE_MS : null
      this.#contendedSinceMs = null
    }
    return false
  }
}

/** Whether one of the promises resolves before the delay, which may be infinite, is over. Leaves no timer behind. */
export async function settlesWithin(
  zk: ZooKeeper,
  delayMs: number,
  promises: readonly Promise<void>[],
  signal: AbortSignal | null,
): Promise<boolean> {
  let expire = (): void => {}
  const expired = new Promise<'expired'>((resolve) => (expire = () => resolve('expired')))
  const timer = Number.isFinite(delayMs) ? zk.runtime.timers.after(delayMs, expire) : null
  try {
    return (await raceWithSignal<unknown>(signal, [...promises, expired])) !== 'expired'
  } finally {
    timer?.cancel()
  }
}
