import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import {
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  SIGNAL_ITERATOR_SIGNATURE,
  WAIT_METHOD_SIGNATURE,
} from '../argument-rules.ts'
import { acquireLease } from '../lock/acquire-lease.ts'
import { HeldLease } from '../lock/held-lease.ts'
import type { Lease } from '../lock/lease.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { validateRecipePath } from '../nodes/directory.ts'
import { logLoopFailure } from '../session/background-loop.ts'
import { awaitCleanup, Cancellation, type CleanupOptions, untilAborted, type WaitOptions } from '../session/cancellation.ts'
import { backOffUntilConnected } from '../session/retry.ts'
import { LatestValue } from '../state/latest-value.ts'
import { blockedByPredecessor, contenderData, type WaitQueueOptions } from '../wait-queue/contender-node.ts'
import { exclusiveLockMarkers, type LayoutOptions } from '../wait-queue/node-name-layout.ts'
import { CANDIDATE_OPTIONS_RULE } from './leadership.ts'

/** Options of a candidate. */
export interface LeaderLatchOptions extends AccessOptions, LayoutOptions {
  /** The candidate's id, which is the data of its node. Empty by default; the node then has the client's `name`. */
  readonly id?: string
}

/** Whether this candidate leads. */
export type LatchState =
  /** Not the leader. The candidate is in the wait queue, or about to join it. */
  | { readonly type: 'waiting' }
  /** The leader, until `leadership.signal` is aborted. */
  | { readonly type: 'leading'; readonly leadership: Lease }
  /** No longer a candidate, because the latch was closed, a request was refused or the client has no more sessions. See `cause`. */
  | { readonly type: 'ended'; readonly cause: unknown }

const WAITING: LatchState = { type: 'waiting' }

/**
 * A permanent candidate: once it leads, it leads until you close it or it loses its session. After a lost session it rejoins the wait
 * queue.
 *
 * **Guarantees.** At most one candidate has the first node, and only that one learns that it leads. The next leader is the
 * candidate that has waited longest; a leader's departure wakes only that candidate. Each term has a fencing token larger than
 * those before. The node of a candidate dies with its session. A `LeaderSelector` or a lock on the same path waits in the same
 * wait queue.
 *
 * **Failure modes.** A lost connection alone does not end a term. When the client's clock says that the session may be gone, the
 * term is over at once (`leadership.signal` is aborted, the state is `waiting`), and the candidate goes back to the end of the
 * wait queue. When the session expires, it joins the wait queue in the next one if the client renews its session; otherwise the latch ends.
 * A leader that ignores the signal may overlap with the next one: fence its writes with `leadership.fencingToken`.
 *
 * **Layout**, that of Curator's LeaderLatch: `<path>/_c_<uuid>-latch-<number>`, ephemeral and sequential, with the id as data.
 * `{ layout: 'kazoo' }` makes the nodes of kazoo's Election.
 *
 * ```ts
 * await using latch = new LeaderLatch(zk, '/service/leader', { id: 'host-7' })
 * const leadership = await latch.whenLeading()
 * ```
 */
export class LeaderLatch implements AsyncDisposable {
  readonly path: string
  readonly id: string
  readonly #zk: ZooKeeper
  readonly #waitQueue: WaitQueueOptions
  readonly #closeController = new AbortController()
  readonly #state = new LatestValue<LatchState>(WAITING)
  readonly #loop: Promise<void>

  static {
    checks.checkMethods(
      LeaderLatch.prototype,
      'LeaderLatch.',
      { states: SIGNAL_ITERATOR_SIGNATURE, whenLeading: WAIT_METHOD_SIGNATURE, close: CLEANUP_METHOD_SIGNATURE },
      (self) => self.#zk,
    )
  }

  /** Joins the election immediately. */
  constructor(zk: ZooKeeper, path: string, options: LeaderLatchOptions = {}) {
    ;[options = {}] = checkRecipeArguments('LeaderLatch', { options: CANDIDATE_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.id = options.id ?? ''
    this.#zk = zk
    const data = contenderData(zk, options.id)
    this.#waitQueue = {
      ...exclusiveLockMarkers(options, layouts.LATCH_MARKER),
      recipe: 'LeaderLatch',
      directory: path,
      data,
      acl: aclFromOptions(options),
    }
    this.#loop = this.#run()
  }

  get state(): LatchState {
    const state = this.#state.value
    // Reading `aborted` checks the clock, so a term that expired during a process pause is never reported as current.
    return state.type === 'leading' && state.leadership.signal.aborted ? WAITING : state
  }

  /** The present term, if this candidate leads. */
  get leadership(): Lease | null {
    const { state } = this
    return state.type === 'leading' ? state.leadership : null
  }

  /** Yields the current state and each later one, until the latch ends. A slow reader may skip states. */
  states(signal?: AbortSignal): AsyncIterable<LatchState> {
    return this.#state.values(signal)
  }

  /** Waits until this candidate leads. Rejects when the latch ends. */
  async whenLeading(options?: WaitOptions): Promise<Lease> {
    using cancellation = new Cancellation(this.#zk, `waiting to lead ${this.path}`, options)
    const { signal } = cancellation
    for await (const state of this.#state.values(signal)) {
      if (state.type === 'leading' && !state.leadership.signal.aborted) return state.leadership
      if (state.type === 'ended') throw state.cause
    }
    signal.throwIfAborted()
    throw closedError(this.path)
  }

  /**
   * Leaves the election. A leader's node is deleted before this resolves (see `Lease.release`), a waiting candidate's in the
   * background.
   */
  async close(options?: CleanupOptions): Promise<void> {
    this.#closeController.abort(closedError(this.path))
    await awaitCleanup(this.#zk, `the candidate for ${this.path} to leave`, options, this.#loop)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #run(): Promise<void> {
    const { signal } = this.#closeController
    try {
      for (;;) await this.#serve(signal)
    } catch (cause) {
      this.#state.set({ type: 'ended', cause: signal.aborted ? signal.reason : cause })
      this.#state.end()
      if (!signal.aborted) logLoopFailure(this.#zk, `the candidate for ${this.path}`, cause)
    }
  }

  /** Waits in the wait queue, leads for one term, and releases the leadership. */
  async #serve(signal: AbortSignal): Promise<void> {
    const leadership = HeldLease.lent(await acquireLease(this.#zk, this.#waitQueue, blockedByPredecessor, { signal }))
    this.#state.set({ type: 'leading', leadership })
    await untilAborted(leadership.signal, signal)
    this.#state.set(WAITING)
    await leadership.release()
    signal.throwIfAborted()
    await backOffUntilConnected(this.#zk, signal, 1)
  }
}

function closedError(path: string): ZooKeeperError {
  return new ZooKeeperError('CLOSED', `the candidate for ${path} was closed`, { path })
}
