// Waits for a queue's jobs and claims them, for `take`, `poll` and `process`. It runs the states of `take-states.ts`.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { warn } from '@tskeeper/client/internal/warning-logger'
import * as queues from '@tskeeper/protocol/queues'
import { checkRootExists } from '../../nodes/directory.ts'
import { unlessAborted } from '../../session/cancellation.ts'
import { backOffUntilConnected, retryAcrossSessions, untilConnected } from '../../session/retry.ts'
import type { QueueListing } from '../fallback/backlog-cache.ts'
import type { ClaimTransactions } from '../fallback/claim-transactions.ts'
import { ListingRoute } from '../fallback/listing-route.ts'
import { NamedClaims } from '../fallback/named-claims.ts'
import { LeaderRoute } from '../leader/leader-route.ts'
import { WaitingCall } from '../leader/member-wait-queue.ts'
import { QuotaStandstill } from '../quota-reserve.ts'
import type { JobClaims } from './job-claims.ts'
import { JobsDirectory } from './jobs-directory.ts'
import type { SourceQueue } from './source-queue.ts'
import {
  findingOf,
  isJoiningState,
  isWaitingState,
  nextState,
  type Step,
  stateOnRoute,
  type TakeState,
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
export const ONE_SLOT: WorkerSlots = { concurrency: 1, free: 1, isolation: null }

/** One call of `take` or `poll`. */
interface Call {
  readonly slots: WorkerSlots
  readonly signal: AbortSignal
  /** Null for a call that does not wait. */
  readonly waiting: WaitingCall | null
  state: TakeState
  /** A listing that was sent before the call, for its first step. */
  listing: Promise<QueueListing> | null
  /** The claims since the call last waited. */
  claimCount: number
  /** How often it was short of quota. */
  refusalCount: number
  standstill: QuotaStandstill | null
}

export class TakeLoop {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #jobsDirectory: JobsDirectory
  readonly #named: NamedClaims
  readonly #leader: LeaderRoute
  readonly #listing: ListingRoute
  /** Where the last call that got jobs would have gone on, and when. */
  #last: { readonly state: TakeState; readonly atMs: number } | null = null

  constructor(queue: SourceQueue, claims: JobClaims, transactions: ClaimTransactions) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#jobsDirectory = new JobsDirectory(queue.home, queue.acl)
    this.#named = new NamedClaims(queue, claims, transactions)
    this.#leader = new LeaderRoute(queue, claims)
    this.#listing = new ListingRoute(queue, transactions, this.#named)
  }

  /** Sends a listing of the queue before it returns. Null if `take` would not begin with one. */
  listAhead(signal: AbortSignal): Promise<QueueListing> | null {
    const begins = this.#firstState() === 'alone' && this.#zk.state === 'connected' && !signal.aborted
    return begins ? this.#listing.list(signal) : null
  }

  /** Waits for jobs, and claims them. Returns none if crash isolation defers all due jobs. `listing` is the result of `listAhead`. */
  async take(
    slots: WorkerSlots,
    signal: AbortSignal,
    listing: Promise<QueueListing> | null = null,
  ): Promise<readonly TakenEntry[]> {
    const { home, terms } = this.#queue
    const callsOfClient = () => (terms.isRankTime ? home.shared.waitingByTime : home.shared.waitingByPriority)
    using waiting = new WaitingCall(this.#zk, queues.waitQueuePathOf(home.paths.entries, terms.isRankTime), callsOfClient)
    return await this.#run({
      slots,
      signal,
      waiting,
      state: this.#firstState(),
      listing,
      claimCount: 0,
      refusalCount: 0,
      standstill: null,
    })
  }

  /** Claims a job if one is free. */
  async poll(signal: AbortSignal): Promise<TakenEntry | null> {
    const job = await this.#pollMember(signal)
    if (job !== null) return job
    // The member may lag behind a put that has resolved on another client.
    await retryAcrossSessions(this.#zk, signal, () => this.#zk.sync(this.#queue.home.paths.entries))
    return await this.#pollMember(signal)
  }

  async #pollMember(signal: AbortSignal): Promise<TakenEntry | null> {
    const state = stateOnRoute(null, this.#hasExtension)
    const [job] = await this.#run({
      slots: ONE_SLOT,
      signal,
      waiting: null,
      state,
      listing: null,
      claimCount: 0,
      refusalCount: 0,
      standstill: null,
    })
    return job ?? null
  }

  async #run(call: Call): Promise<readonly TakenEntry[]> {
    for (;;) {
      const { finding, jobs } = await this.#tryStep(call)
      const next = nextState(call.state, finding, this.#hasExtension)
      if (jobs !== undefined) {
        this.#jobsDirectory.noteUsed()
        this.#queue.claimsDirectory.noteUsed()
        this.#last = { state: next, atMs: this.#zk.runtime.clock.monotonicMs() }
        return jobs
      }
      const isPoll = call.waiting === null
      if (finding === 'deferred' || (isPoll && isWaitingState(next))) {
        this.#last = null
        return []
      }
      call.state = isPoll && next === 'taking turns' ? 'alone' : next
      call.listing = null
    }
  }

  async #tryStep(call: Call): Promise<Step> {
    let step: Step | null = null
    try {
      // A busy worker awaits nothing here, so that its claim directly follows its acknowledgements.
      const backoff = this.#backoffOf(call)
      if (backoff !== null) await backoff
      if (this.#zk.state !== 'connected') await untilConnected(this.#zk, call.signal)
      const freeing = call.slots.untilFree?.(call.signal)
      if (freeing) await freeing
      call.signal.throwIfAborted()
      step = await this.#step(call)
      return step
    } catch (error) {
      return await this.#stepAfter(error, call)
    } finally {
      if (step?.jobs === undefined) call.slots.isolation?.withdraw()
    }
  }

  #backoffOf(call: Call): Promise<void> | null {
    if (call.state === 'short of quota') {
      call.refusalCount += 1
      return backOffUntilConnected(this.#zk, call.signal, Math.min(call.refusalCount, REFUSALS_COUNTED_MAX))
    }
    if (call.state === 'waiting') call.claimCount = 0
    if (call.state !== 'claiming') return null
    call.claimCount += 1
    return call.claimCount > MISSES_MAX ? this.#queue.extension.untilReady(call.claimCount - MISSES_MAX, call.signal) : null
  }

  #step(call: Call): Promise<Step> | Step {
    const { slots, waiting, signal } = call
    // The connection may have moved to another kind of server.
    call.state = stateOnRoute(call.state, this.#hasExtension)
    switch (call.state) {
      case 'short of quota':
        return { finding: 'again' }
      case 'no queue':
        waiting?.leave()
        return this.#untilCreated(slots, signal)
      case 'asking':
        return this.#leader.ask(slots, waiting, signal)
      case 'claiming':
        return this.#leader.claim(slots, waiting, signal)
      case 'waiting':
        return this.#leader.wait(slots, waiting, signal)
      case 'naming':
        return this.#named.claimMembersChoice(slots, signal)
      case 'alone':
      case 'idle':
      case 'taking turns':
      case 'paused':
        waiting?.leave()
        return this.#listing.step(call.state, slots, call.listing, signal)
    }
  }

  async #untilCreated(slots: WorkerSlots, signal: AbortSignal): Promise<Step> {
    const { home } = this.#queue
    slots.rest?.()
    await checkRootExists(this.#zk, signal)
    await home.shared.creationWatch.wait(this.#zk, home.paths.entries, signal, () => this.#jobsDirectory.protect(signal))
    return { finding: 'again' }
  }

  /** Throws the error unless the call can go on. */
  async #stepAfter(error: unknown, call: Call): Promise<Step> {
    if (call.signal.aborted) {
      this.#jobsDirectory.giveUp()
      this.#queue.claimsDirectory.giveUp()
    }
    const finding = findingOf(error, call.state, this.#zk.state !== 'expired')
    if (finding === null) throw error
    const isClaimRefused = finding === 'no space' && !isJoiningState(call.state)
    if (isClaimRefused && !(await this.#mayRoomComeBack(call, error))) throw error
    return { finding }
  }

  /** Without room for a claim, a call goes on while other workers free quota. `process` also waits for memory, which anybody may free. */
  async #mayRoomComeBack(call: Call, refusal: unknown): Promise<boolean> {
    const path = this.#queue.home.paths.queue
    if (call.waiting === null) return false
    call.standstill ??= new QuotaStandstill(this.#zk, path)
    const waitsForMemory = call.slots !== ONE_SLOT && isZooKeeperError(refusal, 'SYSTEM_ERROR')
    if (!waitsForMemory && (await unlessAborted(call.signal, call.standstill.isReached()))) return false
    warn(`${path} has no space for a claim, so consumers wait: raise the limit, or delete nodes`, this.#zk)
    return true
  }

  get #hasExtension(): boolean | null {
    return this.#queue.terms.fitRequest && this.#queue.extension.isUsable
  }

  #firstState(): TakeState {
    const last = this.#last
    const isFresh = last !== null && this.#zk.runtime.clock.monotonicMs() - last.atMs < FRESH_MS
    return stateOnRoute(isFresh ? last.state : null, this.#hasExtension)
  }
}
