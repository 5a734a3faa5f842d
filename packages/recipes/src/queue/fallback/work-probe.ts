// Tells a worker that waits behind others whether they leave a job unclaimed.
//
// It polls a queue that has jobs or is in use, because a watch would wake every waiter for every job. It watches a queue that stays
// empty, and goes back to polling at the first event. While a limit is reached, the jobs do not matter, so it sends no requests.

import * as queues from '@tskeeper/protocol/queues'
import { recheckIntervalMs } from '../../session/background-loop.ts'
import { settlesWithin } from '../../session/cancellation.ts'
import { retryInSession } from '../../session/retry.ts'
import type { SourceQueue } from '../take/source-queue.ts'
import { type QueueListing, readListing, retainQueueView, type SharedChoice, watchBacklog } from './backlog-cache.ts'
import type { Waiter, WorkProbe } from './client-wait-queue.ts'

/** The jobs that a worker with these terms would claim if the pause and the limits allowed it, and maybe some of the next. */
export function chooseFromListing(
  queue: SourceQueue,
  listing: QueueListing,
  terms: queues.WorkerTerms,
  interruptionsOf: queues.KnownQueue['interruptionsOf'] = () => 0,
): SharedChoice {
  const { jobs, claims, choices } = listing
  const all = Number.POSITIVE_INFINITY
  const nowMs = queue.home.zk.runtime.clock.nowMs()
  queue.terms.backlogSize = jobs.size
  queue.terms.keepPassedOver((name) => jobs.has(name))
  const choose = (count: number): SharedChoice => {
    jobs.setClaims(claims ?? [])
    const known = { index: jobs.index, interruptionsOf, scanMax: all }
    const choice = queues.chooseJobs(known, { count: all }, { ...terms, count, nowMs })
    return { ...choice, triedCount: 0 }
  }
  // A choice with risks also depends on the interruptions that its caller knows.
  if (terms.attemptsMax > 0) return choose(terms.count)
  // Calls that want similar numbers share a choice, too.
  const count = 2 ** Math.ceil(Math.log2(terms.count))
  return choices.getOrInsertComputed(JSON.stringify({ ...terms, count, nowMs: 0 }), () => choose(count))
}

export class JobProbe implements WorkProbe {
  readonly #queue: SourceQueue
  readonly #waiter: Waiter
  readonly #signal: AbortSignal
  readonly #onNoWork: () => void
  /** The number of jobs minus claims at the last listing, counted over the existing nodes and over all nodes ever created. */
  #balances = ''
  /** Until when no job is due, unless the balances change. */
  #dueMs = 0
  /** The `cversion` of the jobs' directory at the last poll. */
  #cversion: number | null = null
  /** Whether the last poll found the queue empty, and unchanged since the poll before. */
  #isQuiet = false
  /** If the limits admitted no claim when last asked: until when, on the monotonic clock. A change sets the time to 0. */
  #refusal: { untilMs: number } | null = null

  constructor(queue: SourceQueue, waiter: Waiter, signal: AbortSignal, onNoWork: () => void) {
    this.#onNoWork = onNoWork
    this.#queue = queue
    this.#waiter = waiter
    this.#signal = signal
  }

  /** Reports no work on an error, so that a temporarily revoked permission fails only the worker at the head of the wait queue. */
  async hasWork(): Promise<boolean> {
    this.#isQuiet = false
    const hasWork = await this.#poll().catch(() => false)
    if (!hasWork) this.#onNoWork()
    return hasWork
  }

  async untilWorkIsPossible(left: Promise<void>): Promise<boolean> {
    const { home } = this.#queue
    const { zk } = home
    while (this.#isQuiet) {
      const entries = await watchBacklog(home, this.#signal).catch(() => null)
      if (entries?.value.size !== 0) return false
      // Read again from time to time, because servers drop the event while an ACL hides the directory.
      if (await settlesWithin(zk, recheckIntervalMs(zk), [left, entries.changed], this.#signal)) return true
    }
    return false
  }

  /** Lists the queue only if a job is due, or a balance has changed. A job that is put, claimed and finished changes neither balance. */
  async #poll(): Promise<boolean> {
    const { home, terms } = this.#queue
    const { zk, paths } = home
    const signal = this.#signal
    if (this.#refusal !== null && (zk.runtime.clock.monotonicMs() < this.#refusal.untilMs || (await this.#isAtLimit()))) {
      retainQueueView(home)
      return false
    }
    const statOf = async (directory: string) =>
      (await retryInSession(zk, signal, () => zk.exists(directory))) ?? { numChildren: 0, cversion: 0 }
    const entries = await statOf(paths.entries)
    this.#isQuiet = entries.numChildren === 0 && entries.cversion === this.#cversion
    this.#cversion = entries.cversion
    if (entries.numChildren === 0) {
      this.#dueMs = 0
      return false
    }
    retainQueueView(home)
    const taken = await statOf(paths.claims)
    const unclaimedCount = entries.numChildren - taken.numChildren
    const balances = `${unclaimedCount} ${entries.cversion - taken.cversion}`
    if (zk.runtime.clock.nowMs() < this.#dueMs && balances === this.#balances) return false
    const listing = await readListing(home, signal)
    const { jobs, nextMs } = chooseFromListing(this.#queue, listing, terms.of(1, null))
    this.#balances = balances
    // Cache the due time only if the listing agrees with the Stats' child counts: a job may have been claimed between the reads.
    const isConsistent = listing.jobs.size - (listing.claims?.length ?? 0) === unclaimedCount
    // A finished job changes no balance, but lets the next job of its group start.
    const mayFreeOthers = listing.jobs.index.heldBack.size > 0 && listing.jobs.index.running.size > 0
    this.#dueMs = jobs.length === 0 && isConsistent && !mayFreeOthers ? Math.min(nextMs, terms.nextMs) : 0
    return jobs.length > 0 && !(await this.#isAtLimit())
  }

  async #isAtLimit(): Promise<boolean> {
    const { home, limits } = this.#queue
    this.#refusal = null
    const admission = await limits.admit(this.#signal, this.#waiter)
    if (admission?.count !== 0) return false
    const refusal = { untilMs: home.zk.runtime.clock.monotonicMs() + admission.waitMs }
    this.#refusal = refusal
    void admission.changed.then(() => (refusal.untilMs = 0))
    return true
  }
}
