// The steps of a call whose servers lack the extension for queues. The worker keeps the index itself, and claims by name.
//
// A worker without rivals lists the queue and claims its first jobs. Idle workers, and those that have lost a race, take turns in a wait
// queue. Only the first one claims, unless the waiters have shares: see `job-shares.ts`. The transaction with a waiter's claims also
// deletes its node.

import type { ZooKeeper } from '@tskeeper/client'
import { recheckIntervalMs } from '../../session/background-loop.ts'
import { settlesWithin, unlessAborted } from '../../session/cancellation.ts'
import { watchChildren } from '../../session/shared-watch.ts'
import { isQuotaNearlyFull } from '../quota-reserve.ts'
import { interruptionsOf } from '../take/attempts.ts'
import type { SourceQueue } from '../take/source-queue.ts'
import { type FallbackState, REST_MS, type Step, type WorkerSlots } from '../take/take-states.ts'
import { listingOf, type QueueListing, readListing, type SharedChoice, watchBacklog } from './backlog-cache.ts'
import type { ClaimTransactions } from './claim-transactions.ts'
import { ClientWaitQueue, type Place, type Waiter } from './client-wait-queue.ts'
import { blockersAmong, JobShares, SHARING_CONCURRENCY_MAX } from './job-shares.ts'
import type { Chooser, NamedClaims, NamedStep } from './named-claims.ts'
import { chooseFromListing, JobProbe } from './work-probe.ts'

/** The longest sleep while waiting for a delayed job. The wall clock may be adjusted, so it is read again after this time. */
const RECHECK_MS = 60_000
/**
 * A worker with a share starts to watch the backlog only from this size on. Such workers come in dozens, and each job sends three events
 * to each of them, whereas only one lists the queue for it.
 */
const SHARED_WATCH_SIZE_MIN = 250

/** Where a waiter's share begins among the free jobs, and how long its turn takes. */
interface SharePosition {
  readonly position: number
  readonly turnMs: number
}

export class ListingRoute {
  readonly #queue: SourceQueue
  readonly #transactions: ClaimTransactions
  readonly #named: NamedClaims
  readonly #waitQueue: ClientWaitQueue
  readonly #shares: JobShares
  /** The interruptions of the free jobs that are known to have any. A name does not show them. */
  readonly #interruptions = new Map<string, number>()

  constructor(queue: SourceQueue, transactions: ClaimTransactions, named: NamedClaims) {
    this.#queue = queue
    this.#transactions = transactions
    this.#named = named
    this.#waitQueue = new ClientWaitQueue(queue.home.zk, queue.home.paths.waiting)
    this.#shares = new JobShares(queue.home.zk)
  }

  async step(
    state: FallbackState,
    slots: WorkerSlots,
    listing: Promise<QueueListing> | null,
    signal: AbortSignal,
  ): Promise<Step> {
    if (state === 'paused') {
      await this.#queue.pause.untilOver(signal)
      return { finding: 'again' }
    }
    if (state !== 'alone') return await this.#takeTurn(slots, state === 'taking turns', signal)
    const step = await this.#named.claim(this.#chooser(listing, signal), slots, null, signal)
    return step.finding === 'none' && this.#queue.home.shared.backlog.isMissing ? { finding: 'missing' } : step
  }

  list(signal: AbortSignal, watchedSizeMin = 0): Promise<QueueListing> {
    const listing = readListing(this.#queue.home, signal, watchedSizeMin)
    // A worker that stops never awaits it.
    listing.catch(() => undefined)
    return listing
  }

  /** Joins the wait queue, and stays until it has had its turn or lost its place. */
  async #takeTurn(slots: WorkerSlots, isWorkPending: boolean, signal: AbortSignal): Promise<Step> {
    // Near a quota, the node would use what other workers need for their claims.
    if (isQuotaNearlyFull(await unlessAborted(signal, this.#transactions.remainingQuota()))) return { finding: 'no space' }
    if (isWorkPending && (await this.#mayShare(slots, signal))) return await this.#takeShare(slots, signal)
    using waiter = await this.#waitQueue.join(this.#queue.acl, signal)
    return await this.#claimInTurn(slots, waiter, isWorkPending, signal)
  }

  async #mayShare(slots: WorkerSlots, signal: AbortSignal): Promise<boolean> {
    return slots.concurrency <= SHARING_CONCURRENCY_MAX && !(await this.#queue.limits.areSet(signal))
  }

  /** Joins the wait queue, and claims the jobs behind the shares of the waiters ahead. If there are none, it waits for its turn. */
  async #takeShare(slots: WorkerSlots, signal: AbortSignal): Promise<Step> {
    // Slots that become free later must wait, because the waiters behind rely on this number.
    const share: WorkerSlots = { concurrency: slots.concurrency, free: this.#named.countFor(slots), isolation: slots.isolation }
    let listing: Promise<QueueListing> | null = null
    const list = (): void => {
      listing = this.list(signal, SHARED_WATCH_SIZE_MIN)
    }
    using waiter = await this.#waitQueue.joinWithShare(share.free, this.#queue.acl, signal, list)
    for (;;) {
      const place = await waiter.place(signal)
      if (place === null) return { finding: 'again' }
      const blockers = blockersAmong(place.ahead)
      if (blockers.length > 0) {
        await waiter.waitBehind(blockers, new JobProbe(this.#queue, waiter, signal, () => {}), true, signal)
      } else {
        if (!(await this.#mayShare(slots, signal))) break
        const step = await this.#claimShare(share, waiter, place, listing, signal)
        if (step?.finding === 'none') break
        if (step !== null) return step
      }
      list()
    }
    return await this.#claimInTurn(slots, waiter, true, signal)
  }

  /** Null if the waiter has guessed its position wrongly. It keeps its place then, because those behind have left it as many jobs. */
  async #claimShare(
    share: WorkerSlots,
    waiter: Waiter,
    { ahead, behind }: Place,
    listing: Promise<QueueListing> | null,
    signal: AbortSignal,
  ): Promise<Step | null> {
    const position = this.#shares.positionBehind(ahead, waiter.turnMs)
    const choose = this.#chooser(listing, signal, { position, turnMs: waiter.turnMs })
    const step = await this.#named.claim(choose, share, waiter, signal, position > 0 ? 'keep' : 'shrink')
    if (step.finding === 'rivals' && position > 0 && !waiter.isGone) return null
    const hasRivals = waiter.followsOthers || ahead.length + behind.length > 0
    return step.finding === 'free' && hasRivals ? { ...step, finding: 'rivals' } : step
  }

  /** Waits until no waiter is ahead, and then claims the first jobs. */
  async #claimInTurn(slots: WorkerSlots, waiter: Waiter, isWorkPending: boolean, signal: AbortSignal): Promise<Step> {
    const lull = new Lull(this.#queue.home.zk, slots)
    if (!isWorkPending) lull.begin()
    const probe = new JobProbe(this.#queue, waiter, signal, () => lull.begin())
    let listing: Promise<QueueListing> | null = null
    let isBusy = isWorkPending
    let hasRivals = waiter.followsOthers
    for (;;) {
      const place = await waiter.place(signal)
      if (place === null) return { finding: 'again' }
      hasRivals ||= place.ahead.length + place.behind.length > 0
      if (place.ahead.length === 0) {
        lull.restIfLong()
        const early = listing && (await this.#named.claim(this.#chooser(listing, signal), slots, waiter, signal))
        const step = early === null || early.finding === 'none' ? await this.#claimAsFirst(slots, waiter, lull, signal) : early
        // While several workers share a backlog, a claim outside the wait queue would only collide with theirs. After a rest, the first
        // job may be the start of a burst, which the others must get their turns at.
        const staysInTurn = lull.wasRest ? step.jobs !== undefined : hasRivals && step.finding === 'free'
        return staysInTurn ? { ...step, finding: 'rivals' } : step
      }
      await waiter.waitBehind(place.ahead, probe, isBusy, signal)
      isBusy = true
      // All others wait for this turn, so the queue is listed in one round trip with the waiters.
      listing = isWorkPending ? this.list(signal) : null
    }
  }

  /** Watches the queue as the first waiter, until it has tried to claim. */
  async #claimAsFirst(slots: WorkerSlots, waiter: Waiter, lull: Lull, signal: AbortSignal): Promise<NamedStep> {
    const { home } = this.#queue
    const { zk, paths } = home
    while (!waiter.isGone) {
      const [claims, jobs] = await Promise.all([watchChildren(zk, paths.claims, signal), watchBacklog(home, signal)])
      if (jobs === null) return { finding: 'missing' }
      const listing = listingOf(jobs.value, claims?.value ?? null)
      lull.restIfLong()
      const step = await this.#named.claim(this.#chooser(listing, signal), slots, waiter, signal)
      if (step.finding !== 'none') return step
      lull.begin()
      const waitMs = Math.min(step.delayMs ?? 0, jobs.mayMissChanges ? recheckIntervalMs(zk) : Number.POSITIVE_INFINITY)
      const delayMs = Number.isFinite(waitMs) ? Math.min(RECHECK_MS, Math.max(1, waitMs)) : waitMs
      // Without claims, no job can be released. While a limit is reached, new jobs change nothing.
      const changes = claims === null ? [jobs.changed] : [claims.changed, jobs.changed]
      await settlesWithin(zk, delayMs, step.changed ? [step.changed] : changes, signal)
    }
    return { finding: 'again' }
  }

  /**
   * The first choice uses the listing `first`, if there is one, and leaves the jobs before `share` to other waiters. Only a
   * queue with limits needs a second choice, and that one must begin with the first job.
   */
  #chooser(first: QueueListing | Promise<QueueListing> | null, signal: AbortSignal, share: SharePosition | null = null): Chooser {
    const { home, claimsDirectory } = this.#queue
    const known = this.#interruptions
    let given = first
    let givenShare = share
    return async (terms) => {
      const reading = given ?? this.list(signal)
      const ownShare = givenShare
      let leftCount = ownShare?.position ?? 0
      given = null
      givenShare = null
      const listing = await reading
      const { jobs, claims } = listing
      const read = new Set<string>()
      for (;;) {
        const wanted = { ...terms, count: leftCount + terms.count }
        const all = chooseFromListing(this.#queue, listing, wanted, ({ name }) => known.get(name) ?? 0)
        if (ownShare !== null && this.#shares.isLeftOut(all.jobs[0]?.name ?? null, ownShare.turnMs)) leftCount = 0
        const choice = withoutFirst(all, leftCount)
        for (const name of known.keys()) if (!jobs.has(name) || jobs.isClaimed(name)) known.delete(name)
        if (choice.jobs.length > 0 && claims === null && read.size === 0) await claimsDirectory.prepare(signal)
        // A later call may see the directory before the call that creates it has its reply, and must not overtake that one.
        else if (claimsDirectory.prepared !== null) await unlessAborted(signal, claimsDirectory.prepared)
        const unread = terms.attemptsMax === 0 ? [] : choice.jobs.map(({ name }) => name).filter((name) => !read.has(name))
        if (unread.length === 0) return choice
        const counts = await Promise.all(unread.map((name) => interruptionsOf(home, name, signal)))
        if (unread.every((name, at) => counts[at] === (known.get(name) ?? 0))) return choice
        for (const [at, name] of unread.entries()) {
          read.add(name)
          if (counts[at] === 0) known.delete(name)
          else known.set(name, counts[at] ?? 0)
        }
      }
    }
  }
}

/** The choice without its first `count` jobs. */
function withoutFirst(choice: SharedChoice, count: number): SharedChoice {
  if (count === 0) return choice
  const jobs = choice.jobs.slice(count)
  // If no job is left, the worker waits for its turn. It would stop waiting if it heard that crash isolation defers all jobs.
  return { jobs, nextMs: choice.nextMs, deferred: jobs.length === 0 ? [] : choice.deferred, triedCount: 0 }
}

/** The time for which a waiter has known of no work. A wait for its turn in a backlog does not count: then batches matter most. */
class Lull {
  wasRest = false
  readonly #zk: ZooKeeper
  readonly #slots: WorkerSlots
  #beganMs = Number.POSITIVE_INFINITY

  constructor(zk: ZooKeeper, slots: WorkerSlots) {
    this.#zk = zk
    this.#slots = slots
  }

  begin(): void {
    this.#beganMs = Math.min(this.#beganMs, this.#zk.runtime.clock.monotonicMs())
  }

  restIfLong(): void {
    if (this.#slots.rest === undefined || this.#zk.runtime.clock.monotonicMs() - this.#beganMs < REST_MS) return
    this.#slots.rest()
    this.wasRest = true
  }
}
