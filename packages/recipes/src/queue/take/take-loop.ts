// Waits for a queue's jobs and claims them, for `take`, `poll` and `process`. It runs the states of `take-states.ts`.

import { isZooKeeperError } from '@tskeeper/client'
import { warn } from '@tskeeper/client/internal/warning-logger'
import { unlessAborted } from '../../session/cancellation.ts'
import { backOffUntilConnected, isQuotaOrMemoryError, isSessionExpiredError, untilConnected } from '../../session/retry.ts'
import type { QueueListing } from '../fallback/backlog-cache.ts'
import { ListingRoute } from '../fallback/listing-route.ts'
import { NamedClaims, type TakenQueue } from '../fallback/named-claims.ts'
import { LeaderRoute } from '../leader/leader-route.ts'
import { WaitQueuePlace } from '../leader/member-wait-queue.ts'
import { QuotaStandstill } from '../quota-reserve.ts'
import type { JobClaims } from './job-claims.ts'
import {
  isWaitingState,
  nextState,
  type Step,
  stateOnRoute,
  type TakeState,
  usesExtension,
  type WorkerSlots,
} from './take-states.ts'
import type { TakenEntry } from './taken-entry.ts'

/** Caps the backoff, so that a worker kept out of the wait queue by a quota or memory limit retries within a second. */
const REFUSALS_COUNTED_MAX = 6
/** A member may see jobs that the leader does not grant. Each empty claim is logged, so after this many in a row the call backs off. */
const MISSES_MAX = 2
/** For this long, a call begins with what the last one has found. */
const FRESH_MS = 1_000

/** The capacity of `take` and `poll`. */
export const ONE_SLOT: WorkerSlots = { free: 1, isolation: null }

export class TakeLoop {
  readonly #queue: TakenQueue
  readonly #leader: LeaderRoute
  readonly #listing: ListingRoute
  #last: { readonly state: TakeState; readonly atMs: number } | null = null

  constructor(queue: TakenQueue, claimer: JobClaims) {
    const named = new NamedClaims(queue, claimer)
    this.#queue = queue
    this.#leader = new LeaderRoute(queue, claimer, named)
    this.#listing = new ListingRoute(queue, claimer, named)
  }

  /** Sends a listing of the queue before it returns. Null if `take` would not begin with one. */
  listAhead(signal: AbortSignal): Promise<QueueListing> | null {
    const begins = this.#firstState() === 'alone' && this.#queue.zk.state === 'connected' && !signal.aborted
    return begins ? this.#listing.list(signal) : null
  }

  /**
   * Claims jobs. Returns none if crash isolation defers all due jobs, or if none is free and the call does not wait. Its first step
   * may use the listing `ahead`.
   */
  async take(
    slots: WorkerSlots,
    signal: AbortSignal,
    { waits = true, ahead = null }: { readonly waits?: boolean; readonly ahead?: Promise<QueueListing> | null } = {},
  ): Promise<readonly TakenEntry[]> {
    const { zk, path, extension, terms, directories } = this.#queue
    using place = waits ? new WaitQueuePlace(zk, path, terms.isRankTime) : null
    let standstill: QuotaStandstill | undefined
    let state = waits ? this.#firstState() : stateOnRoute(null, this.#hasExtension)
    for (let misses = 0, refusals = 0, listing = ahead; ; listing = null) {
      let step: Step = { finding: 'again' }
      try {
        if (state === 'short of quota') await backOffUntilConnected(zk, signal, Math.min(++refusals, REFUSALS_COUNTED_MAX))
        if (state === 'claiming' && ++misses > MISSES_MAX) await extension.untilReady(misses - MISSES_MAX, signal)
        if (state === 'waiting') misses = 0
        if (zk.state !== 'connected') await untilConnected(zk, signal)
        const freeing = slots.untilFree?.(signal)
        if (freeing) await freeing
        signal.throwIfAborted()
        if (state !== 'short of quota') state = stateOnRoute(state, this.#hasExtension)
        if (usesExtension(state)) step = await this.#leader.step(state, slots, place, signal)
        else if (state !== 'short of quota') {
          place?.leave()
          step = await this.#listing.step(state, slots, listing, signal)
        }
      } catch (error) {
        if (signal.aborted) directories.giveUp()
        // A worker without room for the nodes of its wait polls instead. One that cannot claim goes on only while others free quota.
        const isJoining = state === 'idle' || state === 'taking turns' || state === 'creating'
        if (isQuotaOrMemoryError(error) && waits && !isJoining) {
          if (await unlessAborted(signal, (standstill ??= new QuotaStandstill(zk, path)).isReached())) throw error
          warn(`${path} has no space for a claim, so consumers wait: raise the limit, or delete nodes`, zk)
        } else if (!isSessionExpiredError(error) || zk.state === 'expired') {
          // Without rights, a worker would wait for ever, and look healthy. But one that has lost a race can claim without a turn.
          if (isZooKeeperError(error, 'NO_AUTH') ? state !== 'taking turns' : !isJoining || !isQuotaOrMemoryError(error))
            throw error
        }
        step = { finding: isSessionExpiredError(error) ? 'again' : 'no space' }
      } finally {
        if (step.entries === undefined) slots.isolation?.withdraw()
      }
      if (step.entries !== undefined) directories.noteUsed()
      const next = nextState(state, step.finding, this.#hasExtension)
      if (step.entries !== undefined || step.finding === 'deferred' || (!waits && isWaitingState(next))) {
        this.#last = step.entries === undefined ? null : { state: next, atMs: zk.runtime.clock.monotonicMs() }
        return step.entries ?? []
      }
      state = waits || next !== 'taking turns' ? next : 'alone'
    }
  }

  get #hasExtension(): boolean | null {
    return this.#queue.terms.fitRequest && this.#queue.extension.isUsable
  }

  #firstState(): TakeState {
    const isFresh = this.#last !== null && this.#queue.zk.runtime.clock.monotonicMs() - this.#last.atMs < FRESH_MS
    return stateOnRoute(isFresh ? (this.#last?.state ?? null) : null, this.#hasExtension)
  }
}
