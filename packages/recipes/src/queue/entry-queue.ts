// The common part of the three queues. They differ in the rank of an entry, and in the time from which clients may take it.

import { type Acl, type DataInput, isZooKeeperError, OPEN_ACL, type ZooKeeper } from '@tskeeper/client'
import { checks, copiedDataRule, layouts } from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { ensureDirectory, makeContainerCollectable, validateRecipePath } from '../nodes/directory.ts'
import { recheckIntervalMs } from '../session/background-loop.ts'
import { unlessAborted, type WaitOptions, withCancellation, withRecipeTimeout } from '../session/cancellation.ts'
import { coalesceReads } from '../session/coalesce-reads.ts'
import {
  backOffUntilConnected,
  isQuotaOrMemoryError,
  isSessionExpiredError,
  retryAcrossSessions,
  retryInSession,
  untilConnected,
} from '../session/retry.ts'
import { watchChildren } from '../session/shared-watch.ts'
import { type Codec, encodeAndLogIfUndecodable } from '../value/codec.ts'
import { readBacklog, retainQueueView, watchBacklog } from './backlog-cache.ts'
import { cancelJobs, type JobSelector } from './cancel-jobs.ts'
import { ClientWaitQueue, settlesWithin, type Waiter } from './client-wait-queue.ts'
import { Consumer, type ConsumerSlots, type JobHandler, type ProcessOptions } from './consumer.ts'
import { EntryClaimer } from './entry-claimer.ts'
import { deduplicationKeyPrefix, type EntryName, entryNamePrefix } from './entry-name.ts'
import { EntryPicker, type PickedEntries, type QueueListing } from './entry-picker.ts'
import { EntryWriter } from './entry-writer.ts'
import { claimsSharingQuota, isQuotaNearlyFull } from './quota-reserve.ts'
import type { TakenEntry } from './taken-entry.ts'

/** The longest sleep while waiting for a delayed entry. The wall clock may be adjusted, so it is read again after this time. */
const RECHECK_MS = 60_000
/** How often `take` may hit a quota or memory limit while no other claims exist, before it rejects. */
const STANDSTILLS_MAX = 3
/** The most entries that a consumer claims in one round trip. */
const BATCH_MAX = 64
/** Keeps the backoff below a second when a quota or memory limit keeps a consumer from joining the wait queue. */
const REFUSALS_COUNTED_MAX = 6

const ONE_SLOT: ConsumerSlots = { free: 1, isolation: null }

/** Claimed entries. There are none if crash isolation makes the consumer wait, which it must not do in the wait queue. */
type Batch = readonly TakenEntry[]

/** The result of one try: a batch, the time at which the next entry is due, or null if another try may succeed. */
type Outcome = Batch | number | null

/** Options of a queue. */
export interface QueueOptions<T = never> extends AccessOptions {
  /** How often consumers may take an entry. After that, this object moves it to the queue `failed`. No limit by default. */
  readonly attemptsMax?: number
  /** Encodes the jobs of `put`, and decodes them for `process`. `take`, `poll` and the queue `failed` still give bytes. */
  readonly codec?: Codec<T>
}

/** Options of `put`. */
export interface PutOptions extends WaitOptions {
  /**
   * While an entry with this key waits or runs, `put` adds none and returns that entry's path. The key is any string of 1 to 200
   * characters, and is visible in the entry's name. Such a `put` reads the queue, as `take` does.
   */
  readonly deduplicationKey?: string
  /**
   * Consumers take the entry only after this many milliseconds, by their clocks, and later entries meanwhile. kazoo and releases before
   * 0.3.0 take it at once.
   */
  readonly delayMs?: number
}

/** The type of a queue's jobs: that of its codec, or `Plain` without one. */
export type Job<T, Plain> = [T] extends [never] ? Plain : T

/** A directory of entries, the claims on them, and a wait queue. */
export class EntryQueue<T = never> {
  readonly path: string
  readonly zk: ZooKeeper
  /** The key for sharing reads. It is equal for all queue objects that read the same entries in the same order. */
  readonly key: string
  readonly #picker: EntryPicker
  readonly #attemptsMax: number
  readonly #entries: string
  readonly #claims: string
  readonly #waitQueue: ClientWaitQueue
  readonly #acl: readonly Acl[]
  readonly #codec: Codec<T> | undefined
  readonly #claimer: EntryClaimer
  /** The directories that this object may have created since its last claim. */
  readonly #unused = new Set<string>()
  /** How many entries the next batch may have. It is small while claims fail, because of other consumers or a quota. */
  #batchMax = BATCH_MAX

  /** With `isRankTime`, the rank of an entry is the time from which it may be taken. */
  constructor(zk: ZooKeeper, path: string, options: QueueOptions<T>, isRankTime = false) {
    this.path = validateRecipePath(path)
    this.zk = zk
    this.key = `${isRankTime} ${path}`
    this.#picker = new EntryPicker(zk, isRankTime)
    this.#attemptsMax = options.attemptsMax ?? Number.POSITIVE_INFINITY
    this.#entries = `${path}/${layouts.ENTRIES_DIRECTORY}`
    this.#claims = `${path}/${layouts.CLAIMS_DIRECTORY}`
    this.#acl = aclFromOptions(options)
    this.#codec = options.codec
    this.#waitQueue = new ClientWaitQueue(zk, `${path}/${layouts.WAITING_DIRECTORY}`)
    this.#claimer = new EntryClaimer(zk, { path, acl: this.#acl, attemptsMax: this.#attemptsMax, picker: this.#picker })
  }

  /** The constructor arguments for the dead-letter queue `<path>/failed`. */
  get failed(): [zk: ZooKeeper, path: string, options: AccessOptions] {
    return [this.zk, `${this.path}/${layouts.DEAD_LETTER_DIRECTORY}`, this.#acl === OPEN_ACL ? {} : { acl: this.#acl }]
  }

  /** Adds an entry: see `EntryWriter`. The job is checked here, because its type depends on the codec. `call` is for that error. */
  async put(call: string, job: unknown, rank: number, dueMs: number, options: PutOptions | undefined): Promise<string | null> {
    const key = options?.deduplicationKey
    const encoded = this.#codec === undefined ? job : encodeAndLogIfUndecodable(this.zk, this.path, this.#codec, job as T)
    const [data] = checks.checkArguments(call, { data: copiedDataRule }, [encoded as DataInput])
    const entry = {
      dueMs,
      kind: entryNamePrefix(rank),
      key: key === undefined ? null : deduplicationKeyPrefix(key),
      data,
      acl: this.#acl,
    }
    return await withRecipeTimeout(this.zk, `putting into ${this.path}`, options, (signal) =>
      EntryWriter.of(this.zk, this.path).add(entry, signal),
    )
  }

  cancel(jobs: JobSelector, options: WaitOptions | undefined): Promise<boolean> {
    const queue = { zk: this.zk, path: this.path, acl: this.#acl }
    return withRecipeTimeout(this.zk, `cancelling a job of ${this.path}`, options, (signal) => cancelJobs(queue, jobs, signal))
  }

  decode(data: Uint8Array): Job<T, Uint8Array> {
    return (this.#codec === undefined ? data : this.#codec.decode(data)) as Job<T, Uint8Array>
  }

  /** Runs a handler for each entry: see `Consumer`. */
  async process(handler: JobHandler<Job<T, Uint8Array>>, options: ProcessOptions = {}): Promise<void> {
    const source = {
      path: this.path,
      acl: this.#acl,
      attemptsMax: this.#attemptsMax,
      take: (slots: ConsumerSlots, signal: AbortSignal) => this.#take(slots, signal),
      giveBack: (entry: TakenEntry) => this.#claimer.giveBack(entry.path, entry),
      passOver: (entry: TakenEntry, delayMs: number) => this.#claimer.skip(entry, delayMs),
      decode: (data: Uint8Array) => this.decode(data),
    }
    await new Consumer(this.zk, source, handler, options).run()
  }

  /** The first entry that may be taken; null if there is none. */
  poll(options: WaitOptions | undefined): Promise<TakenEntry | null> {
    const what = `asking ${this.path} for an entry`
    return withRecipeTimeout(this.zk, what, options, async (signal) => {
      for (;;) {
        const outcome = await this.#tryNow(ONE_SLOT, signal)
        if (outcome !== null) return typeof outcome === 'number' ? null : (outcome[0] as TakenEntry)
      }
    })
  }

  take(options: WaitOptions | undefined): Promise<TakenEntry> {
    const what = `waiting for an entry of ${this.path}`
    return withCancellation(this.zk, what, options, async (signal) => (await this.#take(ONE_SLOT, signal))[0] as TakenEntry)
  }

  /** Takes one particular entry. Returns null if another client has it, or it is gone. */
  async takeNamed(name: EntryName, signal: AbortSignal): Promise<TakenEntry | null> {
    return (await this.#claimer.claimAll([name], signal)).entries[0] ?? null
  }

  /** How many entries there are, including those that a client works on. */
  size(options: WaitOptions | undefined): Promise<number> {
    const what = `counting the entries of ${this.path}`
    return withRecipeTimeout(this.zk, what, options, async (signal) => (await readBacklog(this.zk, this.#entries, signal)).size)
  }

  async readListing(signal: AbortSignal): Promise<QueueListing> {
    // Await both together. If both failed and were awaited in sequence, the second would be an unhandled rejection.
    const [claims, backlog] = await Promise.all([
      retryAcrossSessions(this.zk, signal, () => this.zk.children(this.#claims)).catch((error: unknown) =>
        isZooKeeperError(error, 'NO_NODE') ? null : Promise.reject(error),
      ),
      readBacklog(this.zk, this.#entries, signal),
    ])
    return [backlog, claims]
  }

  /** The time from which consumers may take an entry. */
  dueMs(entry: EntryName): number {
    return this.#picker.dueMs(entry)
  }

  /**
   * Waits for entries. Idle clients wait in the wait queue, so that a new entry wakes only one. So do the losers of a race for an entry.
   */
  async #take(slots: ConsumerSlots, signal: AbortSignal): Promise<Batch> {
    for (let refusals = 0, standstills = 0, zxids = ''; ; ) {
      const { isContended } = this.#waitQueue
      let hasPolled = false
      try {
        const outcome = isContended ? 0 : await this.#tryNow(slots, signal)
        if (outcome === null) continue
        if (typeof outcome !== 'number') return outcome
        hasPolled = true
        await untilConnected(this.zk, signal)
        // Do not join the wait queue near a quota, because the node would use quota that other consumers need for their claims.
        if (!(await unlessAborted(signal, isQuotaNearlyFull(this.zk, this.path)))) {
          const batch = await this.#tryInWaitQueue(slots, signal).catch(unlessSessionOver)
          if (batch !== null) return batch
          continue
        }
      } catch (error) {
        if (signal.aborted) this.#giveUpDirectories()
        // Tolerate NO_AUTH after a lost race, because the consumer can retry without joining the wait queue.
        if (!isQuotaOrMemoryError(error) && !(isContended && isZooKeeperError(error, 'NO_AUTH'))) throw error
        // If a limit refuses a node in the wait queue, poll. If it refuses a claim, poll as long as other claims exist or come and go.
        if (!hasPolled) {
          const claims = await unlessAborted(signal, claimsSharingQuota(this.zk, this.path))
          standstills = claims.exist || claims.zxids !== zxids ? 0 : standstills + 1
          if (standstills === STANDSTILLS_MAX) throw error
          zxids = claims.zxids
          checks.warn(`${this.path} has no space for a claim, so consumers wait: raise the limit, or delete nodes`, this.zk)
        }
      }
      this.#waitQueue.isContended = false
      await backOffUntilConnected(this.zk, signal, Math.min(++refusals, REFUSALS_COUNTED_MAX))
    }
  }

  #makeDirectory(path: string, signal: AbortSignal): Promise<void> {
    this.#unused.add(path)
    return ensureDirectory(this.zk, path, this.#acl, signal)
  }

  /** Marks the containers that were created only for waiting as used, so that the servers can delete them. */
  #giveUpDirectories(): void {
    for (const path of this.#unused) void makeContainerCollectable(this.zk, path, this.#acl)
    this.#unused.clear()
  }

  async #tryNow(slots: ConsumerSlots, signal: AbortSignal): Promise<Outcome> {
    await untilConnected(this.zk, signal)
    if (slots.untilFree !== undefined) {
      const listing = await this.readListing(signal)
      await slots.untilFree(signal)
      return await this.#claimDue(listing, slots, null, signal).catch(unlessSessionOver)
    }
    // Calls of `take` and `poll` that begin together get an entry each. They would otherwise all race for the first.
    const [{ names, nextMs }, position] = await coalesceReads(this.zk, `take ${this.key}`, signal, async (shared, count) =>
      this.#choose(await this.readListing(shared), count, null, shared),
    )
    if (names.length === 0) return nextMs
    // A call that got no entry checks again, because the other calls may be cancelled.
    return await this.#claim(names.slice(position, position + 1), null, null, signal).catch(unlessSessionOver)
  }

  async #tryInWaitQueue(slots: ConsumerSlots, signal: AbortSignal): Promise<Batch | null> {
    await slots.untilFree?.(signal)
    // The claim follows after one round trip, or after two with crash isolation.
    const waiterTask = {
      acl: this.#acl,
      stayRoundTrips: slots.isolation === null ? 0.15 : 1.15,
      hasWork: this.#workProbe(signal),
    }
    using waiter = await this.#waitQueue.join(waiterTask, signal)
    for (let turn = await waiter.next(signal); turn !== 'gone'; turn = await waiter.next(signal)) {
      const outcome = await (turn === 'first'
        ? this.#claimOrWatch(slots, waiter, signal)
        : this.#claimDue(await this.readListing(signal), slots, waiter, signal))
      if (typeof outcome !== 'number') return outcome
      this.#waitQueue.isContended = false
    }
    return null
  }

  /**
   * Returns a cheap check whether an entry waits. It reads the queue only if one is due, or a balance (entries minus claims) has changed:
   * that of the present nodes, or of all that were ever created. A job that is put, claimed and finished changes neither.
   */
  #workProbe(signal: AbortSignal): () => Promise<boolean> {
    const statOf = async (path: string) =>
      (await retryInSession(this.zk, signal, () => this.zk.exists(path))) ?? { numChildren: 0, cversion: 0 }
    let [knownBalances, dueMs] = ['', 0]
    const probe = async (): Promise<boolean> => {
      const entries = await statOf(this.#entries)
      if (entries.numChildren === 0) {
        dueMs = 0
        return false
      }
      retainQueueView(this.zk, this.#entries)
      const taken = await statOf(this.#claims)
      const unclaimedCount = entries.numChildren - taken.numChildren
      const balances = `${unclaimedCount} ${entries.cversion - taken.cversion}`
      if (this.zk.runtime.clock.nowMs() < dueMs && balances === knownBalances) return false
      const [backlog, claims] = await this.readListing(signal)
      const { names, nextMs } = this.#picker.pick([backlog, claims], 1, null)
      knownBalances = balances
      // Cache the due time only if the listing matches the Stat counts, which may predate a claim.
      dueMs = names.length === 0 && backlog.size - (claims?.length ?? 0) === unclaimedCount ? nextMs : 0
      return names.length > 0
    }
    // Treat errors as no work, so that a temporarily revoked permission fails only the first waiter.
    return () => probe().catch(() => false)
  }

  /** Claims due entries as the first waiter. If none is due, waits until one may be. */
  async #claimOrWatch(slots: ConsumerSlots, waiter: Waiter, signal: AbortSignal): Promise<Outcome> {
    const [claims, entries] = await Promise.all([
      watchChildren(this.zk, this.#claims, signal),
      watchBacklog(this.zk, this.#entries, signal),
    ])
    if (claims === null || entries === null) {
      if (claims === null) await this.#makeDirectory(this.#claims, signal)
      if (entries === null) await this.#makeDirectory(this.#entries, signal)
      return 0
    }
    const outcome = await this.#claimDue([entries.value, claims.value], slots, waiter, signal)
    if (typeof outcome !== 'number') return outcome
    const waitMs = Math.min(
      outcome - this.zk.runtime.clock.nowMs(),
      entries.mayMissChanges ? recheckIntervalMs(this.zk) : outcome,
    )
    const delayMs = Number.isFinite(waitMs) ? Math.min(RECHECK_MS, Math.max(1, waitMs)) : waitMs
    await settlesWithin(this.zk, delayMs, [claims.changed, entries.changed], signal)
    return outcome
  }

  /** Tries once to claim the first entries that are due. */
  async #claimDue(
    listing: QueueListing,
    { free, isolation }: ConsumerSlots,
    waiter: Waiter | null,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { names, nextMs, hasDeferred } = await this.#choose(listing, Math.min(free, this.#batchMax), isolation, signal)
    if (names.length === 0) return hasDeferred ? [] : nextMs
    return await this.#claim(names, isolation, waiter, signal)
  }

  async #choose(
    listing: QueueListing,
    count: number,
    isolation: ConsumerSlots['isolation'],
    signal: AbortSignal,
  ): Promise<PickedEntries> {
    const choice = this.#picker.pick(listing, count, isolation)
    // Create the missing claims directory first, which saves each entry a failed transaction. The claim handles a refusal.
    if (choice.names.length > 0 && listing[1] === null)
      await this.#makeDirectory(this.#claims, signal).catch(() => signal.throwIfAborted())
    return choice
  }

  async #claim(
    due: readonly EntryName[],
    isolation: ConsumerSlots['isolation'],
    waiter: Waiter | null,
    signal: AbortSignal,
  ): Promise<Batch | null> {
    const interruptions = () => Promise.all(due.map((name) => this.#claimer.interruptionsOf(name, signal)))
    const names = isolation === null ? due : isolation.admit(due, await interruptions())
    if (names.length === 0) return null
    let held: Batch = []
    try {
      const claiming = this.#claimer.claimAll(names, signal)
      waiter?.leave()
      const { entries, wonCount } = await claiming
      const doubled = Math.min(BATCH_MAX, Math.max(1, 2 * wonCount))
      this.#batchMax = wonCount < names.length ? doubled : Math.max(this.#batchMax, doubled)
      if (wonCount === 0) this.#waitQueue.isContended = true
      else {
        this.#picker.recordClaims(names)
        this.#unused.clear()
      }
      held = await this.#claimer.stillHeld(entries, signal)
    } finally {
      if (held.length === 0) isolation?.withdraw()
    }
    return held.length === 0 ? null : held
  }
}

function unlessSessionOver(error: unknown): null {
  if (isSessionExpiredError(error)) return null
  throw error
}
