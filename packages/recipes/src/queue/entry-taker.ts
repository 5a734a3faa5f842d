// Waits for a queue's entries and claims them, for `take`, `poll` and `process`.
//
// A consumer without rivals lists the queue and claims its first entries. Idle consumers, and those that have lost a race, join the wait
// queue. Each waiter's name says how many entries it wants, and each skips the entries that those ahead want, so all claim at once:
//
//   wait queue          A wants 2    B wants 1    C wants 2
//   unclaimed entries   1  2         3            4  5         6  7 ...
//
// The transaction that claims a waiter's entries also deletes its node, so the shares of the others stay the same. They do shift if an urgent
// entry arrives, or a waiter leaves without its share. Two waiters then want the same entry. The loser keeps its place, which is soon the
// first, and so takes the entries that were left at the head.
//
// In a queue with limits only the first waiter claims, because the limits admit one transaction at a time.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { checks, layouts } from '../client-internals.ts'
import { ensureDirectory, makeContainerCollectable } from '../nodes/directory.ts'
import { recheckIntervalMs } from '../session/background-loop.ts'
import { unlessAborted, untilDoneOrAborted } from '../session/cancellation.ts'
import { coalesceReads } from '../session/coalesce-reads.ts'
import { backOffUntilConnected, isQuotaOrMemoryError, isSessionExpiredError, untilConnected } from '../session/retry.ts'
import { watchChildren } from '../session/shared-watch.ts'
import type { SequentialName } from '../wait-queue/sequence.ts'
import { interruptionsOf } from './attempts.ts'
import { watchBacklog } from './backlog-cache.ts'
import { ClientWaitQueue, type Place, settlesWithin, type Waiter, wantsOf } from './client-wait-queue.ts'
import type { CrashIsolation } from './crash-isolation.ts'
import type { EntryClaimer } from './entry-claimer.ts'
import type { EntryName } from './entry-name.ts'
import type { QueueListing } from './entry-picker.ts'
import type { QueuePause } from './queue-pause.ts'
import { claimsSharingQuota, isQuotaNearlyFull } from './quota-reserve.ts'
import type { SourceQueue, TakenEntry } from './taken-entry.ts'
import { EntryProbe, type ListedQueue } from './work-probe.ts'

/** The longest sleep while waiting for a delayed entry. The wall clock may be adjusted, so it is read again after this time. */
const RECHECK_MS = 60_000
/** `take` rejects after this many consecutive quota or memory errors during which no other consumer had claimed an entry. */
const STANDSTILLS_MAX = 3
/** The most entries that a consumer claims in one round trip. */
const BATCH_MAX = 64
/** Caps the backoff, so that a consumer kept out of the wait queue by a quota or memory limit retries within a second. */
const REFUSALS_COUNTED_MAX = 6
/** A claim that takes longer, as across a reconnect, is given back if a pause has begun: the operator may have seen no running job. */
const SLOW_CLAIM_MS = 1_000

/** A consumer's current capacity for new jobs. */
export interface ConsumerSlots {
  readonly free: number
  readonly isolation: CrashIsolation | null
  /** Resolves when the consumer may claim an entry. The queue is read without waiting for this. */
  untilFree?(signal: AbortSignal): Promise<void>
}

/** The capacity of `take` and `poll`. */
export const ONE_SLOT: ConsumerSlots = { free: 1, isolation: null }

/** The claimed entries. Empty if `CrashIsolation` defers the jobs; the consumer must then wait outside the wait queue. */
type Batch = readonly TakenEntry[]

/** No entry may be claimed before a delay is over, the queue changes, or `changed` resolves. */
interface Idle {
  readonly delayMs: number
  readonly changed?: Promise<void>
}

/** The result of one attempt to claim entries. After `again`, the next attempt may follow at once. */
type Outcome = Batch | Idle | 'paused' | 'again'

interface Queue extends ListedQueue {
  /** The key for sharing reads. */
  readonly key: string
  readonly pause: QueuePause
}

export class EntryTaker {
  readonly #zk: ZooKeeper
  readonly #queue: Queue
  readonly #source: SourceQueue
  readonly #claimer: EntryClaimer
  readonly #entries: string
  readonly #claims: string
  readonly #waitQueue: ClientWaitQueue
  /** The container nodes that this queue may have created since it last claimed an entry. */
  readonly #unused = new Set<string>()
  /** The size limit of the next batch. It shrinks while claims fail because of a quota, or of rivals that ignore the wait queue. */
  #batchMax = BATCH_MAX

  constructor(queue: Queue, source: SourceQueue, claimer: EntryClaimer) {
    this.#zk = queue.zk
    this.#queue = queue
    this.#source = source
    this.#claimer = claimer
    this.#entries = `${queue.path}/${layouts.ENTRIES_DIRECTORY}`
    this.#claims = `${queue.path}/${layouts.CLAIMS_DIRECTORY}`
    this.#waitQueue = new ClientWaitQueue(queue.zk, `${queue.path}/${layouts.WAITING_DIRECTORY}`)
  }

  /** The first entry that may be taken; null if there is none. */
  async poll(signal: AbortSignal): Promise<TakenEntry | null> {
    for (;;) {
      const outcome = await this.#tryNow(ONE_SLOT, signal, null)
      if (outcome !== 'again') return isBatch(outcome) ? (outcome[0] as TakenEntry) : null
    }
  }

  /** Sends a listing of the queue before it returns. Null if `take` would not begin with one. */
  listAhead(signal: AbortSignal): Promise<QueueListing> | null {
    return this.#waitQueue.isContended || this.#zk.state !== 'connected' || signal.aborted ? null : this.#startListing(signal)
  }

  /** Waits for entries and claims them. The first attempt uses the listing `ahead`, if there is one. */
  async take(slots: ConsumerSlots, signal: AbortSignal, ahead: Promise<QueueListing> | null = null): Promise<Batch> {
    const { zk, path, pause } = this.#queue
    for (let refusals = 0, standstills = 0, zxids = '', listing = ahead; ; listing = null) {
      const { isContended } = this.#waitQueue
      let hasPolled = false
      try {
        let outcome = isContended ? null : await this.#tryNow(slots, signal, listing)
        if (outcome === null || isIdle(outcome)) {
          hasPolled = true
          await untilConnected(zk, signal)
          // Do not join the wait queue near a quota, because the node would use quota that other consumers need for their claims.
          if (!isQuotaNearlyFull(await unlessAborted(signal, this.#claimer.remainingQuota())))
            outcome = await this.#tryInWaitQueue(slots, isContended, signal).catch(unlessSessionOver)
        }
        if (outcome === 'paused') await pause.untilOver(signal)
        if (outcome === 'paused' || outcome === 'again') continue
        if (isBatch(outcome)) return outcome
      } catch (error) {
        if (signal.aborted) this.#giveUpDirectories()
        // Tolerate NO_AUTH after a lost race, because the consumer can retry without joining the wait queue.
        if (!isQuotaOrMemoryError(error) && !(isContended && isZooKeeperError(error, 'NO_AUTH'))) throw error
        // If a quota or memory limit prevents joining the wait queue, poll instead. If it prevents claiming an entry, keep polling only
        // while other consumers hold, create or delete claims.
        if (!hasPolled) {
          const claims = await unlessAborted(signal, claimsSharingQuota(zk, path))
          standstills = claims.exist || claims.zxids !== zxids ? 0 : standstills + 1
          if (standstills === STANDSTILLS_MAX) throw error
          zxids = claims.zxids
          checks.warn(`${path} has no space for a claim, so consumers wait: raise the limit, or delete nodes`, zk)
        }
      }
      this.#waitQueue.isContended = false
      await backOffUntilConnected(zk, signal, Math.min(++refusals, REFUSALS_COUNTED_MAX))
    }
  }

  #startListing(signal: AbortSignal): Promise<QueueListing> {
    const listing = this.#queue.readListing(signal)
    // A consumer that stops never awaits it.
    listing.catch(() => undefined)
    return listing
  }

  #makeDirectory(path: string, signal: AbortSignal): Promise<void> {
    this.#unused.add(path)
    return ensureDirectory(this.#zk, path, this.#source.acl, signal)
  }

  /** Lets the servers delete the containers created only for waiting. Servers normally keep a container that has never had a child. */
  #giveUpDirectories(): void {
    for (const path of this.#unused) void makeContainerCollectable(this.#zk, path, this.#source.acl)
    this.#unused.clear()
  }

  /** Tries once to claim the first entries, regardless of the wait queue. */
  async #tryNow(slots: ConsumerSlots, signal: AbortSignal, ahead: Promise<QueueListing> | null): Promise<Outcome> {
    await untilConnected(this.#zk, signal)
    const queue = this.#queue
    if (slots.untilFree !== undefined) {
      const listing = await (ahead ?? queue.readListing(signal))
      await slots.untilFree(signal)
      return await this.#claimFirst(listing, slots, null, signal).catch(unlessSessionOver)
    }
    // Concurrent `take` and `poll` calls share one read and get different entries, so that they do not all race for the first entry.
    const [{ names, nextMs }, position] = await coalesceReads(this.#zk, `take ${queue.key}`, signal, async (shared, count) => {
      const listing = await queue.readListing(shared)
      const picked = this.#source.picker.pick(listing, count, null)
      if (picked.names.length > 0) await this.#prepare(listing, shared)
      return picked
    })
    if (names.length === 0) return this.#idleUntil(nextMs)
    // With limits, only one of the calls can succeed at a time, and it must get the first entry.
    const index = position > 0 && (await queue.limits.areSet(signal)) ? 0 : position
    // If there are fewer entries than calls, the surplus calls try again, because a call that got an entry may be cancelled.
    return await this.#claim(names.slice(index, index + 1), null, null, signal).catch(unlessSessionOver)
  }

  /** Joins the wait queue, and stays until it has claimed entries or lost its place, or the queue is paused. */
  async #tryInWaitQueue(slots: ConsumerSlots, isContended: boolean, signal: AbortSignal): Promise<Outcome> {
    await slots.untilFree?.(signal)
    const wants = Math.min(slots.free, BATCH_MAX)
    /** Null while the waiter has no reason to expect a due entry. */
    let reading = null as Promise<QueueListing> | null
    const onSent = (): void => void (reading = isContended ? this.#startListing(signal) : null)
    using waiter = await this.#waitQueue.join({ acl: this.#source.acl, wants, onSent }, signal)
    const probe = new EntryProbe(this.#queue, this.#source.picker, signal)
    for (let wasWoken = false, lossCount = 0; ; reading = this.#startListing(signal)) {
      // A woken waiter is likely to need the settings, so it reads them in the same round trip.
      const [place, listing] = await Promise.all([
        waiter.place(signal),
        reading,
        wasWoken && this.#readSettings(signal).catch(() => null),
      ])
      if (place === null) return 'again'
      const count = Math.min(wants, slots.free, lossCount > 1 ? this.#batchMax : BATCH_MAX)
      const turn = { waiter, place, count, wasWoken }
      const outcome = listing === null ? 'nothing' : await this.#claimShare(listing, slots.isolation, turn, signal)
      if (outcome === 'nothing' || outcome === 'behind' || isIdle(outcome)) {
        this.#waitQueue.isContended = false
        if (place.ahead.length === 0) return await this.#claimAsFirst(slots, waiter, signal)
        await waiter.waitBehind(place.ahead, probe, outcome === 'behind', signal)
        wasWoken = true
        // Leave the wait queue during a pause. Otherwise the waiters behind would keep finding unclaimed entries.
      } else if (outcome !== 'again' || waiter.isGone || waiter.hasPassedAll) return outcome
      else lossCount += 1
    }
  }

  /** Tries once to claim the due entries that follow those of the waiters ahead. Returns `behind` if the others get all. */
  async #claimShare(
    listing: QueueListing,
    isolation: CrashIsolation | null,
    { waiter, place, count, wasWoken }: { waiter: Waiter; place: Place; count: number; wasWoken: boolean },
    signal: AbortSignal,
  ): Promise<Outcome | 'behind' | 'nothing'> {
    const { ahead, behind } = place
    const skippedCount = totalWantsOf(ahead)
    const isWaking = wasWoken && ahead.length === 0
    const limit = skippedCount + count + (isWaking ? totalWantsOf(behind) : 0) + 1
    const { names, hasDeferred } = this.#source.picker.pick(listing, limit, isolation)
    if (names.length === 0) return hasDeferred ? [] : 'nothing'
    if (names.length <= skippedCount) return 'behind'
    const [, isLimited] = await this.#readSettings(signal)
    if (ahead.length > 0 && isLimited) return 'behind'
    if (await waiter.passStalled(ahead, wasWoken, signal)) return 'again'
    if (isWaking && !isLimited) waiter.wakeSuccessorsOf(withShares(behind, names.length - count).slice(0, -1))
    await this.#prepare(listing, signal)
    const outcome = await this.#claim(names.slice(skippedCount, skippedCount + count), isolation, waiter, signal)
    // While several consumers share a backlog, a claim outside the wait queue would only collide with theirs.
    const hasRivals = ahead.length + behind.length > 0 || waiter.followsOthers
    if (isBatch(outcome)) this.#waitQueue.isContended = hasRivals && names.length > count
    return outcome
  }

  /** Watches the queue as the first waiter, until it has claimed entries or lost a race. */
  async #claimAsFirst(slots: ConsumerSlots, waiter: Waiter, signal: AbortSignal): Promise<Outcome> {
    const zk = this.#zk
    while (!waiter.isGone) {
      const [claims, entries] = await Promise.all([
        watchChildren(zk, this.#claims, signal),
        watchBacklog(zk, this.#entries, signal),
      ])
      if (claims === null) await this.#makeDirectory(this.#claims, signal)
      if (entries === null) await this.#makeDirectory(this.#entries, signal)
      if (claims === null || entries === null) continue
      const outcome = await this.#claimFirst([entries.value, claims.value], slots, waiter, signal)
      if (!isIdle(outcome)) return outcome
      const waitMs = Math.min(outcome.delayMs, entries.mayMissChanges ? recheckIntervalMs(zk) : Number.POSITIVE_INFINITY)
      const delayMs = Number.isFinite(waitMs) ? Math.min(RECHECK_MS, Math.max(1, waitMs)) : waitMs
      // While a limit is reached, new entries change nothing.
      await settlesWithin(zk, delayMs, outcome.changed ? [outcome.changed] : [claims.changed, entries.changed], signal)
    }
    return 'again'
  }

  /** Tries once to claim the first entries that are due. */
  async #claimFirst(listing: QueueListing, slots: ConsumerSlots, waiter: Waiter | null, signal: AbortSignal): Promise<Outcome> {
    const { free, isolation } = slots
    const { names, nextMs, hasDeferred } = this.#source.picker.pick(listing, Math.min(free, this.#batchMax), isolation)
    if (names.length === 0) return hasDeferred ? [] : this.#idleUntil(nextMs)
    await this.#prepare(listing, signal)
    return await this.#claim(names, isolation, waiter, signal)
  }

  /** Usually needs no request. */
  #readSettings(signal: AbortSignal): Promise<[isPaused: boolean, isLimited: boolean]> {
    return Promise.all([this.#queue.pause.isInEffect(signal), this.#queue.limits.areSet(signal)])
  }

  #idleUntil(dueMs: number): Idle {
    return { delayMs: dueMs - this.#zk.runtime.clock.nowMs() }
  }

  /** Creates a missing claims directory, to avoid a failed transaction per call. Ignores errors, which claiming handles later. */
  async #prepare([, claims]: QueueListing, signal: AbortSignal): Promise<void> {
    if (claims === null) await this.#makeDirectory(this.#claims, signal).catch(() => signal.throwIfAborted())
  }

  /** Claims as many of the entries as the pause, the limits and crash isolation allow. */
  async #claim(
    due: readonly EntryName[],
    isolation: CrashIsolation | null,
    waiter: Waiter | null,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { zk, path, pause, limits } = this.#queue
    const [isPaused, isLimited] = await this.#readSettings(signal)
    if (isPaused) {
      this.#waitQueue.isContended = false
      return 'paused'
    }
    const checkedMs = zk.runtime.clock.monotonicMs()
    const readInterruptions = (entries: readonly EntryName[]): Promise<number[]> | null =>
      isolation && Promise.all(entries.map(({ name }) => interruptionsOf(zk, path, name, signal)))
    let relisting = null as Promise<QueueListing> | null
    const [admission, early] = await Promise.all([
      isLimited && due.length > 0 ? limits.admit(signal, () => void (relisting = this.#startListing(signal))) : null,
      readInterruptions(due),
    ])
    if (admission?.count === 0) return { delayMs: admission.waitMs, changed: admission.changed }
    // A slot may be free because its job has just returned to the head of the queue, so pick again from a listing as new as the count.
    const picked = relisting === null ? due : this.#source.picker.pick(await relisting, due.length, isolation).names
    const admitted = admission === null ? picked : picked.slice(0, admission.count)
    const interruptions = admitted.every(({ name }, index) => name === due[index]?.name)
      ? early
      : await readInterruptions(admitted)
    const names = isolation?.admit(admitted, interruptions ?? []) ?? admitted
    if (names.length === 0) return 'again'
    let held: Batch = []
    try {
      const fence = admission && ((count: number) => admission.fence(count))
      const { entries, wonCount } = await this.#claimer.claimAll(names, signal, { fence, waiter })
      this.#recordClaims(names, wonCount, fence !== null)
      // After an error, deliver the entries as usual, or their claims would stay.
      if (zk.runtime.clock.monotonicMs() - checkedMs > SLOW_CLAIM_MS && (await pause.isInEffect(signal).catch(() => false))) {
        await untilDoneOrAborted(signal, Promise.all(entries.map((entry) => this.#claimer.giveBack(entry))))
        return 'paused'
      }
      held = await this.#claimer.stillHeld(entries, signal)
    } finally {
      if (held.length === 0) isolation?.withdraw()
    }
    return held.length === 0 ? 'again' : held
  }

  #recordClaims(names: readonly EntryName[], wonCount: number, isFenced: boolean): void {
    if (wonCount === 0) {
      // A smaller batch would lose the race for a fence just as often.
      if (!isFenced) this.#batchMax = Math.ceil(names.length / 2)
      this.#waitQueue.isContended = true
      return
    }
    const doubled = Math.min(BATCH_MAX, 2 * wonCount)
    this.#batchMax = wonCount < names.length ? doubled : Math.max(this.#batchMax, doubled)
    this.#source.picker.recordClaims(names)
    this.#unused.clear()
  }
}

function totalWantsOf(waiters: readonly SequentialName[]): number {
  return waiters.reduce((sum, waiter) => sum + wantsOf(waiter), 0)
}

/** The waiters that get at least one of `entryCount` entries. */
function withShares(waiters: readonly SequentialName[], entryCount: number): SequentialName[] {
  let wantedCount = 0
  return waiters.filter((waiter) => (wantedCount += wantsOf(waiter)) - wantsOf(waiter) < entryCount)
}

function isBatch(outcome: Outcome | null): outcome is Batch {
  return Array.isArray(outcome)
}

function isIdle(outcome: Outcome): outcome is Idle {
  return typeof outcome === 'object' && !isBatch(outcome)
}

function unlessSessionOver(error: unknown): 'again' {
  if (isSessionExpiredError(error)) return 'again'
  throw error
}
