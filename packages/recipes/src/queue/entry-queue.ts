// The common part of the three queues. They differ in the rank of an entry, and in the time from which clients may take it.

import { type Acl, type DataInput, isZooKeeperError, OPEN_ACL, type ZooKeeper } from '@tskeeper/client'
import { checks, copiedDataRule, layouts } from '../argument-rules.ts'
import { untilDoneOrAborted } from '../lock/lease.ts'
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
import { type Codec, encodeForWrite } from '../value/codec.ts'
import { readBacklog, retainQueueView, watchBacklog } from './backlog-cache.ts'
import { cancelJobs, endDelay, type JobSelector } from './cancel-jobs.ts'
import { ClientWaitQueue, settlesWithin, type Waiter } from './client-wait-queue.ts'
import { Consumer, type ConsumerSlots, type JobHandler, type ProcessOptions } from './consumer.ts'
import { EntryClaimer } from './entry-claimer.ts'
import { deduplicationKeyPrefix, type EntryName, entryNamePrefix } from './entry-name.ts'
import { EntryPicker, type PickedEntries, type QueueListing } from './entry-picker.ts'
import { EntryWriter } from './entry-writer.ts'
import { QueueLimiter } from './queue-limits.ts'
import { QueuePause } from './queue-pause.ts'
import { claimsSharingQuota, isQuotaNearlyFull } from './quota-reserve.ts'
import type { TakenEntry } from './taken-entry.ts'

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

const ONE_SLOT: ConsumerSlots = { free: 1, isolation: null }

/** The claimed entries. Empty if `CrashIsolation` defers the jobs; the consumer must then wait outside the wait queue. */
type Batch = readonly TakenEntry[]

/** The result of one attempt to claim entries: the claimed batch, the next entry's due time, a pause, or null to try again. */
type Outcome = Batch | number | 'paused' | null

/** Options of a queue. */
export interface QueueOptions<T = NoCodec> extends AccessOptions {
  /** The maximum number of attempts per entry, after which it is moved to the dead-letter queue `failed`. No limit by default. */
  readonly attemptsMax?: number
  /** Encodes the jobs of `put`, and decodes them for `process`. `take`, `poll` and the queue `failed` still give bytes. */
  readonly codec?: Codec<T>
}

/**
 * The last argument of a queue's constructor. Jobs of a type other than bytes need options with the key `codec`. The `Pick` admits a
 * variable of the type `QueueOptions`, and no literal that has only other keys.
 */
export type QueueArguments<T> =
  | [options: (QueueOptions<T> & { readonly codec: Codec<T> }) | Pick<QueueOptions<T>, 'codec'>]
  | IfBytes<T, [options?: QueueOptions<T> | undefined], never>

/** `Yes` if `T` describes the jobs of a queue without a codec, which are bytes. Otherwise `No`. */
export type IfBytes<T, Yes, No> = [T] extends [NoCodec]
  ? Yes
  : unknown extends T
    ? Yes
    : [T, Uint8Array] extends [DataInput, T]
      ? Yes
      : No

/** Options of `put`. */
export interface PutOptions extends WaitOptions {
  /**
   * While an entry with this key waits or runs, `put` adds none and returns that entry's path. The key is any string of 1 to 200
   * characters, and is visible in the entry's name. Such a `put` reads the queue, as `take` does.
   */
  readonly deduplicationKey?: string
  /**
   * Delays the entry by this many milliseconds, measured by the consumers' clocks. Later entries may overtake it. kazoo ignores the delay.
   */
  readonly delayMs?: number
}

/** The type of a queue's jobs: that of its codec, or `Plain` without one. `infer` keeps the compiler from deriving `T` from a use. */
export type Job<T, Plain> = [T] extends [infer U] ? (unknown extends U ? U : [U] extends [NoCodec] ? Plain : U) : never

/** The type argument of a queue without a codec. Unlike `never`, it keeps such a queue from being passed as a queue of another type. */
export interface NoCodec extends Uint8Array {
  readonly hasCodec: false
}

/** A directory of entries, the claims on them, and a wait queue. */
export class EntryQueue<T = NoCodec> {
  readonly path: string
  readonly zk: ZooKeeper
  /** The key for sharing reads. It is equal for all queue objects that read the same entries in the same order. */
  readonly key: string
  readonly pause: QueuePause
  readonly limits: QueueLimiter
  readonly #picker: EntryPicker
  readonly #attemptsMax: number
  readonly #entries: string
  readonly #claims: string
  readonly #waitQueue: ClientWaitQueue
  readonly #acl: readonly Acl[]
  readonly #codec: Codec<T> | undefined
  readonly #claimer: EntryClaimer
  /** The container nodes that this queue may have created since it last claimed an entry. */
  readonly #unused = new Set<string>()
  /** The size limit of the next batch. It shrinks while claims fail because of competing consumers or a quota. */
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
    this.pause = new QueuePause(zk, path, this.#acl)
    this.limits = new QueueLimiter(zk, path, this.#acl)
    this.#waitQueue = new ClientWaitQueue(zk, `${path}/${layouts.WAITING_DIRECTORY}`)
    this.#claimer = new EntryClaimer(zk, { path, acl: this.#acl, attemptsMax: this.#attemptsMax, picker: this.#picker })
  }

  /** The constructor arguments for the dead-letter queue `<path>/failed`. */
  get failed(): [zk: ZooKeeper, path: string, options: AccessOptions] {
    return [this.zk, `${this.path}/${layouts.DEAD_LETTER_DIRECTORY}`, this.#acl === OPEN_ACL ? {} : { acl: this.#acl }]
  }

  /** Adds an entry via `EntryWriter`. Validates `job` here, because its type depends on the codec. `call` names the method in errors. */
  async put(call: string, job: unknown, rank: number, dueMs: number, options: PutOptions | undefined): Promise<string | null> {
    const key = options?.deduplicationKey
    const encoded = this.#codec === undefined ? job : encodeForWrite(this.#codec, job as T)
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

  runNow(job: string | null, options: WaitOptions | undefined): Promise<boolean> {
    const queue = { zk: this.zk, path: this.path, acl: this.#acl }
    return withRecipeTimeout(this.zk, `ending the delay of a job of ${this.path}`, options, (signal) =>
      endDelay(queue, job, (entry) => this.dueMs(entry), signal),
    )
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
      list: (signal: AbortSignal) => this.#listAhead(signal),
      take: this.#take.bind(this),
      giveBack: (entry: TakenEntry) => this.#claimer.giveBack(entry.path, entry),
      passOver: (entry: TakenEntry, delayMs: number) => this.#claimer.skip(entry, delayMs),
      decode: (data: Uint8Array) => this.decode(data),
    }
    await new Consumer(this.zk, source, handler, options).run()
  }

  /** The first entry that may be taken; null if there is none. */
  async poll(options: WaitOptions | undefined): Promise<TakenEntry | null> {
    const what = `asking ${this.path} for an entry`
    return await withRecipeTimeout(this.zk, what, options, async (signal) => {
      for (;;) {
        const outcome = await this.#tryNow(ONE_SLOT, signal)
        if (outcome !== null) return typeof outcome === 'object' ? (outcome[0] as TakenEntry) : null
      }
    })
  }

  async take(options: WaitOptions | undefined): Promise<TakenEntry> {
    const what = `waiting for an entry of ${this.path}`
    return await withCancellation(this.zk, what, options, async (signal) => (await this.#take(ONE_SLOT, signal))[0] as TakenEntry)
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

  #listAhead(signal: AbortSignal): Promise<QueueListing> | null {
    if (this.#waitQueue.isContended || this.zk.state !== 'connected' || signal.aborted) return null
    const listing = this.readListing(signal)
    // A consumer that stops never awaits it.
    listing.catch(() => undefined)
    return listing
  }

  /**
   * Waits for entries and claims them. Consumers that are idle, or have lost a race for an entry, join the wait queue, so that a new entry
   * wakes only one of them. The first attempt uses the listing `ahead`, if there is one.
   */
  async #take(slots: ConsumerSlots, signal: AbortSignal, ahead: Promise<QueueListing> | null = null): Promise<Batch> {
    for (let refusals = 0, standstills = 0, zxids = '', listing = ahead; ; listing = null) {
      const { isContended } = this.#waitQueue
      let hasPolled = false
      try {
        const outcome = isContended ? 0 : await this.#tryNow(slots, signal, listing)
        if (outcome === 'paused') await this.pause.untilOver(signal)
        if (outcome === null || outcome === 'paused') continue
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
        // If a quota or memory limit prevents joining the wait queue, poll instead. If it prevents claiming an entry, keep polling only
        // while other consumers hold, create or delete claims.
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

  /** Lets the servers delete the containers created only for waiting. Servers normally keep a container that has never had a child. */
  #giveUpDirectories(): void {
    for (const path of this.#unused) void makeContainerCollectable(this.zk, path, this.#acl)
    this.#unused.clear()
  }

  async #tryNow(slots: ConsumerSlots, signal: AbortSignal, ahead: Promise<QueueListing> | null = null): Promise<Outcome> {
    await untilConnected(this.zk, signal)
    if (slots.untilFree !== undefined) {
      const listing = await (ahead ?? this.readListing(signal))
      await slots.untilFree(signal)
      return await this.#claimDue(listing, slots, null, signal).catch(unlessSessionOver)
    }
    // Concurrent `take` and `poll` calls share one read and get different entries, so that they do not all race for the first entry.
    const [{ names, nextMs }, position] = await coalesceReads(this.zk, `take ${this.key}`, signal, async (shared, count) =>
      this.#choose(await this.readListing(shared), count, null, shared),
    )
    if (names.length === 0) return nextMs
    // If there are fewer entries than calls, the surplus calls try again, because a call that got an entry may be cancelled.
    return await this.#claim(names.slice(position, position + 1), null, null, signal).catch(unlessSessionOver)
  }

  async #tryInWaitQueue(slots: ConsumerSlots, signal: AbortSignal): Promise<Batch | null> {
    await slots.untilFree?.(signal)
    // `stayRoundTrips` makes a woken consumer leave the wait queue before its claim, which comes one round trip later, or two with
    // `CrashIsolation`.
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
      // Leave the wait queue during a pause. Otherwise the waiters behind would keep finding unclaimed entries.
      if (outcome === 'paused') return null
      if (typeof outcome !== 'number') return outcome
      this.#waitQueue.isContended = false
    }
    return null
  }

  /**
   * Returns a function that cheaply checks for a claimable entry. It lists the queue only if an entry is due, or if the number of entries
   * minus claims has changed, counted over either the existing nodes or all nodes ever created. A job that is put, claimed and finished
   * changes neither difference.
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
      // Cache the due time only if the listing agrees with the Stats' child counts: an entry may have been claimed between the reads.
      dueMs = names.length === 0 && backlog.size - (claims?.length ?? 0) === unclaimedCount ? nextMs : 0
      return names.length > 0
    }
    // Report no work on an error, so that a temporarily revoked permission fails only the consumer at the head of the wait queue.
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
    // Create a missing claims directory now, to avoid a failed transaction per entry. Ignore errors, which claiming handles later.
    if (choice.names.length > 0 && listing[1] === null)
      await this.#makeDirectory(this.#claims, signal).catch(() => signal.throwIfAborted())
    return choice
  }

  async #claim(
    due: readonly EntryName[],
    isolation: ConsumerSlots['isolation'],
    waiter: Waiter | null,
    signal: AbortSignal,
  ): Promise<Outcome> {
    if (await this.pause.isInEffect(signal)) {
      this.#waitQueue.isContended = false
      return 'paused'
    }
    const { clock } = this.zk.runtime
    const checkedMs = clock.monotonicMs()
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
      // After an error, deliver the entries as usual, or their claims would stay.
      if (clock.monotonicMs() - checkedMs > SLOW_CLAIM_MS && (await this.pause.isInEffect(signal).catch(() => false))) {
        await untilDoneOrAborted(signal, Promise.all(entries.map((entry) => this.#claimer.giveBack(entry.path, entry))))
        return 'paused'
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
