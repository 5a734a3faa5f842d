// The wait queue of a queue's clients whose servers lack the extension: idle workers, and workers or producers that have lost a race.
//
// It uses the node layout of `Lock`, but is only an optimisation that saves requests: claims and version checks
// keep the queue correct in any order. So a waiter does not rely on the clients ahead of it, which may be dead, frozen or far away. If work
// stays pending for too long, the waiter permanently skips all waiters that are queued at that moment.

import { type Acl, retries, type TimerHandle, type TransactionOperation, type ZooKeeper } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import * as layouts from '@tskeeper/protocol/layouts'
import { childPath, listDirectory } from '../../nodes/directory.ts'
import { raceWithSignal, settlesWithin, unlessAborted } from '../../session/cancellation.ts'
import { watchNode } from '../../session/shared-watch.ts'
import { type ContenderNode, createContender, deleteContender, sortWaitQueue } from '../../wait-queue/contender-node.ts'
import type { SequentialName } from '../../wait-queue/sequence.ts'
import { markerOf } from './job-shares.ts'

/** How often a waiter checks whether work is waiting. */
const POLL_MS = 1_000
/** After a poll finds pending work, the first waiter gets this long to take it before being skipped. The work may have just arrived. */
const GRACE_MS = 200
/** The estimated duration of one waiter's turn under contention, as a multiple of the time to join. Both take similar round trips. */
const TURN_FACTOR = 3
/** The lower bound of time estimates. Shorter measurements reflect event loop delays rather than network latency. */
const ESTIMATE_MS_MIN = 8

/** Tells a waiter whether those ahead of it leave work undone. */
export interface WorkProbe {
  /** Whether the waiter would find something to do. Never rejects. */
  hasWork(): Promise<boolean>
  /**
   * Called after `hasWork` has found none. Waits for as long as a watch shows that there is no work, or until `left` resolves. False
   * without a watch.
   */
  untilWorkIsPossible?(left: Promise<void>): Promise<boolean>
}

/** The other waiters, oldest first, without those that this client has passed. */
export interface Place {
  readonly ahead: readonly SequentialName[]
  readonly behind: readonly SequentialName[]
}

/** A client's view of one wait queue. */
export class ClientWaitQueue {
  /** Whether this client may delete its nodes here. Null if unknown. */
  mayLeave: boolean | null = null
  /** The names of the waiters' nodes that this client no longer waits for. */
  passed: ReadonlySet<string> = new Set()
  readonly #zk: ZooKeeper
  readonly #directory: string
  /** The number of this client's latest node. */
  #sequence: number | null = null

  constructor(zk: ZooKeeper, directory: string) {
    this.#zk = zk
    this.#directory = directory
  }

  /** With `listsAlong`, the first `place` needs no round trip of its own. */
  join(acl: readonly Acl[], signal: AbortSignal | null, listsAlong = true): Promise<Waiter> {
    return this.#join(layouts.LOCK_MARKER, acl, signal, listsAlong ? () => {} : null)
  }

  /** `onListing` is called directly behind the request that lists the waiters, so that its own reads show nearly the same moment. */
  joinWithShare(share: number, acl: readonly Acl[], signal: AbortSignal, onListing: () => void): Promise<Waiter> {
    return this.#join(markerOf(share), acl, signal, onListing)
  }

  async #join(kind: string, acl: readonly Acl[], signal: AbortSignal | null, onListing: (() => void) | null): Promise<Waiter> {
    const zk = this.#zk
    const directory = this.#directory
    const previous = this.#sequence
    const beganMs = zk.runtime.clock.monotonicMs()
    let listing: Promise<readonly string[]> | null = null
    const listAlong = (): void => {
      listing = expectingErrors(() => zk.children(directory, { retry: retries.none })).catch(() => [])
      onListing?.()
    }
    const options = { directory, kind, kinds: [layouts.LOCK_MARKER], data: '', acl }
    const contender = await createContender(zk, options, signal, onListing === null ? undefined : listAlong)
    this.#sequence = layouts.parseSequence(contender.name, layouts.LOCK_MARKER)
    return new Waiter(this, contender, listing, beganMs, previous === null || this.#sequence !== previous + 1)
  }
}

/** One client's node in the wait queue. */
export class Waiter implements Disposable {
  /** Whether other clients may have joined since this client last did. */
  readonly followsOthers: boolean
  readonly #waitQueue: ClientWaitQueue
  readonly #contender: ContenderNode
  /** The child list that was requested with the create, until `place` uses it. */
  #listing: Promise<readonly string[]> | null
  /** When the client began to join. */
  readonly #beganMs: number
  /** The estimated duration of one waiter's turn. Null until the first listing. */
  #turnMs: number | null = null
  #createdMs: number | null = null
  #isGone = false
  #leaving: TimerHandle | null = null

  constructor(
    waitQueue: ClientWaitQueue,
    contender: ContenderNode,
    listing: Promise<readonly string[]> | null,
    beganMs: number,
    followsOthers: boolean,
  ) {
    this.#waitQueue = waitQueue
    this.#contender = contender
    this.#listing = listing
    this.#beganMs = beganMs
    this.followsOthers = followsOthers
  }

  /** Whether the waiter has left, or its session has ended. */
  get isGone(): boolean {
    return this.#isGone || this.#contender.zk.sessionId !== this.#contender.sessionId
  }

  /** The estimated duration of one waiter's turn. */
  get turnMs(): number {
    return this.#turnMs ?? ESTIMATE_MS_MIN
  }

  /** The operation with which a transaction leaves the wait queue. Call `noteDeparted` if it succeeds. */
  get departure(): TransactionOperation | null {
    return this.isGone ? null : { type: 'delete', path: this.#contender.path }
  }

  noteDeparted(): void {
    this.#isGone = true
  }

  /** Deletes the waiter's node in the background. A write that was sent before is applied before the next waiter wakes. */
  leave(): void {
    this.#leaving?.cancel()
    if (!this.#isGone) deleteContender(this.#contender).catch(() => (this.#waitQueue.mayLeave = false))
    this.#isGone = true
  }

  [Symbol.dispose](): void {
    this.leave()
  }

  /** Lists the wait queue. Returns null if the waiter's node is lost. */
  async place(signal: AbortSignal | null): Promise<Place | null> {
    const { zk, options, name: own } = this.#contender
    const listing = this.#listing
    this.#listing = null
    // The listing that was sent with the create lacks the node if the create was sent again.
    const early = listing ? await unlessAborted(signal, listing) : []
    const all = early.includes(own) ? early : await listDirectory(zk, options.directory, signal)
    this.#turnMs ??= Math.max(ESTIMATE_MS_MIN, TURN_FACTOR * (zk.runtime.clock.monotonicMs() - this.#beganMs))
    const names = all.filter((name) => name === own || !this.#waitQueue.passed.has(name))
    const waiters = await sortWaitQueue(zk, options, names, signal)
    const index = waiters.findIndex(({ name }) => name === own)
    return index < 0 || this.isGone ? null : { ahead: waiters.slice(0, index), behind: waiters.slice(index + 1) }
  }

  /**
   * Waits for the turn of a client whose work is always pending, and returns whether others were ahead. It leaves `stayRoundTrips` later,
   * which may be almost one round trip before its write, because its successor needs a full round trip to be notified and read. Without
   * this overlap, taking turns on high-latency links is twice as slow as racing.
   */
  async untilTurn(stayRoundTrips: number): Promise<boolean> {
    const { clock, timers } = this.#contender.zk.runtime
    const listedMs = clock.monotonicMs()
    const ahead = (await this.place(null))?.ahead ?? []
    if (ahead.length === 0) return false
    const stayMs = Math.max(ESTIMATE_MS_MIN, stayRoundTrips * (clock.monotonicMs() - listedMs))
    await this.waitBehind(ahead, { hasWork: async () => true }, true, null)
    this.#leaving = timers.after(stayMs, () => this.leave())
    return true
  }

  /** The servers' present time, from the creation of this waiter's node. It errs on the late side. */
  async serverTimeMs(): Promise<number> {
    const { zk, path } = this.#contender
    this.#createdMs ??= (await zk.exists(path).catch(() => null))?.ctime ?? Number.POSITIVE_INFINITY
    return this.#createdMs + zk.runtime.clock.monotonicMs() - this.#beganMs
  }

  /** Waits until the predecessor leaves, or all those ahead are passed because they leave work undone. */
  async waitBehind(
    waiters: readonly SequentialName[],
    probe: WorkProbe,
    isWorkPending: boolean,
    signal: AbortSignal | null,
  ): Promise<void> {
    const { zk, options } = this.#contender
    const watched = await watchNode(zk, childPath(options.directory, waiters.at(-1)?.name ?? ''), signal)
    if (watched === null || this.isGone) return
    const { turnMs } = this
    /** Whether work has been pending since the wait began. */
    let isBusy = isWorkPending
    let ahead = waiters
    let graceMs = isBusy ? Math.min(POLL_MS, ahead.length * turnMs) : null
    let pollMs = POLL_MS
    while (!(await settlesWithin(zk, graceMs ?? pollMs, [watched.changed], signal))) {
      const hasWork = await raceWithSignal<unknown>(signal, [watched.changed, probe.hasWork()])
      if (hasWork === undefined) return
      if (!hasWork || graceMs === null) {
        isBusy = false
        graceMs = hasWork ? GRACE_MS : null
        // On average, a poll comes half a period after the work. An event must not make it later.
        pollMs = !hasWork && (await probe.untilWorkIsPossible?.(watched.changed)) ? POLL_MS / 2 : POLL_MS
        continue
      }
      const present = new Set(await listDirectory(zk, options.directory, signal))
      const rest = ahead.filter(({ name }) => present.has(name))
      // Keep waiting while the queue advances. If waiters skipped a queue that is only long or slow, they would all race for the work.
      const expectedCount = Math.min(ahead.length, POLL_MS / turnMs)
      if (!isBusy || rest.length === 0 || ahead.length - rest.length < expectedCount / TURN_FACTOR) {
        this.#waitQueue.passed = present
        return
      }
      ahead = rest
      graceMs = Math.min(POLL_MS, ahead.length * turnMs)
    }
  }
}
