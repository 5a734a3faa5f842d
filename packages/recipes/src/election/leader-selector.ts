import { type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import { checkRecipeArguments, rules, waitOptionsRule } from '../argument-rules.ts'
import { acquireLease } from '../lock/acquire-lease.ts'
import { HeldLease } from '../lock/held-lease.ts'
import type { Lease } from '../lock/lease.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { validateRecipePath } from '../nodes/directory.ts'
import { logLoopFailure } from '../session/background-loop.ts'
import { Cancellation, untilAborted } from '../session/cancellation.ts'
import { combineAbortSignals, isCausedByAbort } from '../session/lease-loss-signal.ts'
import { backOffUntilConnected } from '../session/retry.ts'
import { blockedByPredecessor, contenderData, type WaitQueueOptions } from '../wait-queue/contender-node.ts'
import { exclusiveLockMarkers, type LayoutOptions } from '../wait-queue/node-name-layout.ts'
import { CANDIDATE_OPTIONS_RULE } from './leadership.ts'

/**
 * The work of a leader in its term. The term lasts until the function settles; it should settle soon after `term.signal` is
 * aborted.
 */
export type Lead = (term: Lease) => Promise<void> | void

/** Options of a selector. */
export interface LeaderSelectorOptions extends AccessOptions, LayoutOptions {
  /** The candidate's id, which is the data of its node. Empty by default; the node then has the client's `name`. */
  readonly id?: string
}

const TERMS_MAX = rules.numeric(rules.number('a number of terms', 0))
const RUN = waitOptionsRule({ termsMax: TERMS_MAX })
const UNTIL_STOPPED = checks.endlessOptions({ signal: rules.required(checks.signal) })

/**
 * An election in which candidates take turns: each term is one call of a function, and the next candidate leads when it returns.
 *
 * **Guarantees.** Terms of all candidates follow one another, in the order in which the candidates joined the wait queue. `lead` is never
 * called twice at a time by one selector. The node of a term is deleted when `lead` resolves or rejects. A `LeaderLatch` or a
 * lock on the same path waits in the same wait queue.
 *
 * **Failure modes.** `term.signal` is aborted when the session may have expired or has ended, or the node was deleted. If `lead`
 * ignores the signal, the next leader may begin before it returns, so fence its writes with `term.fencingToken`. If `lead`
 * throws, `run` rejects with the same error, unless the term was lost before. In that case the selector treats the error as a
 * consequence of the lost term (and logs it if it does not look like one), and the candidate rejoins the wait queue. If the client has no
 * more sessions, `run` rejects.
 *
 * **Layout**, that of Curator's LeaderSelector: `<path>/_c_<uuid>-lock-<number>`, ephemeral and sequential, with the id as data.
 * `{ layout: 'kazoo' }` makes the nodes of kazoo's Election.
 *
 * ```ts
 * const selector = new LeaderSelector(zk, '/scheduler', { id: 'host-7' })
 * await selector.run(async (term) => schedule(term.signal, term.fencingToken), { signal: shutdown })
 * ```
 */
export class LeaderSelector {
  readonly path: string
  readonly id: string
  readonly #zk: ZooKeeper
  readonly #waitQueue: WaitQueueOptions

  static {
    checks.checkMethods(
      LeaderSelector.prototype,
      'LeaderSelector.',
      {
        run: { rejects: { lead: rules.callback, options: RUN } },
        leadUntilStopped: { rejects: { lead: rules.callback, options: UNTIL_STOPPED } },
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: LeaderSelectorOptions = {}) {
    ;[options = {}] = checkRecipeArguments('LeaderSelector', { options: CANDIDATE_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.id = options.id ?? ''
    this.#zk = zk
    const data = contenderData(zk, options.id)
    this.#waitQueue = {
      ...exclusiveLockMarkers(options, layouts.LOCK_MARKER),
      recipe: 'LeaderSelector',
      directory: path,
      data,
      acl: aclFromOptions(options),
    }
  }

  /**
   * Leads repeatedly, rejoining the wait queue after each term, until the signal is aborted. Then resolves once `lead` has settled. The
   * signal does not abort the current term, so `lead` must check it, too, if it should stop early.
   */
  async run(lead: Lead, options: { readonly signal?: AbortSignal; readonly termsMax?: number } = {}): Promise<void> {
    const { termsMax = Number.POSITIVE_INFINITY } = options
    using cancellation = new Cancellation(this.#zk, `waiting to lead ${this.path}`, options)
    const { signal } = cancellation
    try {
      for (let terms = 0; terms < termsMax && !signal.aborted; terms += 1) await this.#serve(lead, signal)
    } catch (error) {
      if (signal.aborted && error === signal.reason) return
      logLoopFailure(this.#zk, `the candidate for ${this.path}`, error)
      throw error
    }
  }

  /**
   * Leads until the signal is aborted, rejoining the wait queue after each term that is lost. The signal passed to `lead` is aborted both
   * when the term ends and when the caller stops. Pass it to everything that `lead` does, and return soon after it is aborted.
   * If `lead` returns while the signal is not aborted, this call resolves. An error in `lead` ends the call, as with `run`.
   *
   * ```ts
   * await selector.leadUntilStopped(async (signal) => {
   *   while (!signal.aborted) await runNextJob({ signal })
   * }, { signal: shutdown })
   * ```
   */
  async leadUntilStopped(
    lead: (signal: AbortSignal, term: Lease) => Promise<void> | void,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const stopping = new AbortController()
    using outer = combineAbortSignals(options.signal, stopping.signal)
    await this.run(
      async (term) => {
        const ending = combineAbortSignals(term.signal, options.signal)
        // Keep `ending` alive until the term is released, so that tasks that `lead` leaves running are aborted, too.
        void untilAborted(term.signal).then(ending[Symbol.dispose])
        try {
          await lead(ending.signal, term)
          if (!ending.signal.aborted) stopping.abort()
        } catch (error) {
          if (!isCausedByAbort(error, ending.signal)) throw error
        }
      },
      { signal: outer.signal },
    )
  }

  async #serve(lead: Lead, signal: AbortSignal): Promise<void> {
    await using term = await acquireLease(this.#zk, this.#waitQueue, blockedByPredecessor, { signal })
    // Do not call `lead` after an abort, because it could wait forever for the abort event.
    if (signal.aborted) return
    try {
      await lead(HeldLease.lent(term))
    } catch (error) {
      if (!term.signal.aborted) throw error
      if (!isCausedByAbort(error, term.signal))
        loggerOf(this.#zk).error(`leading ${this.path} failed after the term was lost`, { error })
      await backOffUntilConnected(this.#zk, signal, 1)
    }
  }
}
