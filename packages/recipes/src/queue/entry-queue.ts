// The common part of the three queues. They differ in the rank of an entry, and in the time from which clients may take it.

import { type Acl, type DataInput, OPEN_ACL, type ZooKeeper } from '@tskeeper/client'
import { checks, keptData } from '../arguments.ts'
import { type AccessOptions, aclOf } from '../line/access.ts'
import { checkDirectory, ensureDirectory, listDirectory } from '../line/directory.ts'
import { forThisBlock } from '../lock/lease.ts'
import { Lock } from '../lock/lock.ts'
import { eitherSignal } from '../lock/loss-signal.ts'
import { firstOf, pause, unlessAborted, type WaitOptions, within } from '../session/cancellation.ts'
import { recheckMs } from '../session/keep-running.ts'
import { doubledMs, isOutOfRoom, isSessionOver, recover, untilConnected } from '../session/persevere.ts'
import { watchChildren } from '../session/shared-watch.ts'
import { type Codec, encodeFor } from '../value/codec.ts'
import type { Backlog } from './backlog.ts'
import { Claimer } from './claimer.ts'
import { type Batch, Consumer, type JobHandler, type ProcessOptions, type Slots } from './consumer.ts'
import { type EntryName, entryKind, keyMark } from './entry-name.ts'
import { EntryWriter } from './entry-writer.ts'
import { readBacklog, watchBacklog } from './queue-view.ts'
import { claimsAround, isNearlyFull } from './room.ts'
import type { TakenEntry } from './taken-entry.ts'

/** The longest sleep while waiting for a delayed entry. The wall clock may be adjusted, so it is read again after this time. */
const LOOK_AGAIN_MS = 60_000
/** How often `take` finds neither room nor other claims before it rejects. */
const STANDSTILLS_MAX = 3
/** The most entries that a consumer claims in one round trip. */
const BATCH_MAX = 64
/** The longest pause of a worker that has lost all entries of a batch to others, the first time and at all. */
const LOSS_MS = 10
const LOSS_MS_MAX = 100

const ONE_SLOT: Slots = { free: 1, isolates: false, admits: () => true }

/** What to wait for before listing the entries again: any of the changes, or the end of the delay. */
interface NextLook {
  readonly changes: readonly Promise<void>[]
  readonly delayMs: number | null
}

/** The entries of a queue, and the names of the claimed ones. */
export type Look = readonly [backlog: Backlog, claims: readonly string[]]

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
}

/** The type of a queue's jobs: that of its codec, or `Plain` without one. */
export type Job<T, Plain> = [T] extends [never] ? Plain : T

/** A directory of entries, the claims on them, and a line of waiting clients. */
export class EntryQueue<T = never> {
  readonly path: string
  readonly zk: ZooKeeper
  readonly #isRankTime: boolean
  readonly #attemptsMax: number
  readonly #entries: string
  readonly #claims: string
  readonly #line: Lock
  readonly #acl: readonly Acl[]
  readonly #codec: Codec<T> | undefined
  readonly #claimer: Claimer
  /** How many entries the next batch may have. It is small while claims fail, because of other consumers or a quota. */
  #batchMax = BATCH_MAX

  /** With `isRankTime`, the rank of an entry is the time from which it may be taken. */
  constructor(zk: ZooKeeper, path: string, options: QueueOptions<T>, isRankTime = false) {
    this.path = checkDirectory(path)
    this.zk = zk
    this.#isRankTime = isRankTime
    this.#attemptsMax = options.attemptsMax ?? Number.POSITIVE_INFINITY
    this.#entries = `${path}/entries`
    this.#claims = `${path}/taken`
    this.#acl = aclOf(options)
    this.#codec = options.codec
    this.#line = new Lock(zk, `${path}/waiting`, { acl: this.#acl })
    this.#claimer = new Claimer(zk, { path, acl: this.#acl, attemptsMax: this.#attemptsMax })
  }

  /** The constructor arguments for the dead-letter queue `<path>/failed`. */
  get failed(): [zk: ZooKeeper, path: string, options: AccessOptions] {
    return [this.zk, `${this.path}/failed`, this.#acl === OPEN_ACL ? {} : { acl: this.#acl }]
  }

  /** Adds an entry: see `EntryWriter`. The job is checked here, because its type depends on the codec. `call` is for that error. */
  async put(call: string, job: unknown, rank: number, options: PutOptions | undefined): Promise<string | null> {
    const key = options?.deduplicationKey
    const encoded = this.#codec === undefined ? job : encodeFor(this.zk, this.path, this.#codec, job as T)
    const [data] = checks.checkArguments(call, { data: keptData }, [encoded as DataInput])
    const entry = { kind: entryKind(rank), key: key === undefined ? null : keyMark(key), data, acl: this.#acl }
    return await within(this.zk, `putting into ${this.path}`, options, (signal) =>
      EntryWriter.of(this.zk, this.path).add(entry, signal),
    )
  }

  /** Runs a handler for each entry: see `Consumer`. */
  async process(handler: JobHandler<Job<T, Uint8Array>>, options: ProcessOptions = {}): Promise<void> {
    const codec = this.#codec
    const source = {
      path: this.path,
      attemptsMax: this.#attemptsMax,
      take: (slots: Slots, signal: AbortSignal) => this.#take(slots, signal),
      giveBack: (entry: TakenEntry) => this.#claimer.giveBack(entry.path, entry),
      passOver: (entry: TakenEntry, delayMs: number) => this.#claimer.passOver(entry, delayMs),
      decode: (data: Uint8Array) => (codec === undefined ? data : codec.decode(data)) as Job<T, Uint8Array>,
    }
    await new Consumer(this.zk, source, handler, options).run()
  }

  /** The first entry that may be taken; null if there is none. */
  poll(options: WaitOptions | undefined): Promise<TakenEntry | null> {
    const what = `asking ${this.path} for an entry`
    return within(this.zk, what, options, async (signal) => (await this.#poll(ONE_SLOT, signal))?.entries[0] ?? null)
  }

  take(options: WaitOptions | undefined): Promise<TakenEntry> {
    const what = `waiting for an entry of ${this.path}`
    return within(this.zk, what, options, async (signal) => (await this.#take(ONE_SLOT, signal)).entries[0] as TakenEntry)
  }

  /** Takes one particular entry. Returns null if another client has it, or it is gone. */
  async takeNamed(name: EntryName, signal: AbortSignal): Promise<TakenEntry | null> {
    return (await this.#claimer.claimAll([name], signal)).entries[0] ?? null
  }

  /** How many entries there are, including those that a client works on. */
  size(options: WaitOptions | undefined): Promise<number> {
    const what = `counting the entries of ${this.path}`
    return within(this.zk, what, options, async (signal) => (await readBacklog(this.zk, this.#entries, signal)).size)
  }

  async look(signal: AbortSignal): Promise<Look> {
    // Await both together. If both failed and were awaited in sequence, the second would be an unhandled rejection.
    const [claims, backlog] = await Promise.all([
      listDirectory(this.zk, this.#claims, signal),
      readBacklog(this.zk, this.#entries, signal),
    ])
    return [backlog, claims]
  }

  /** The time from which consumers may take an entry. */
  dueMs(entry: EntryName): number {
    return Math.max(entry.retryAtMs, this.#isRankTime ? entry.rank : 0)
  }

  async #poll(slots: Slots, signal: AbortSignal): Promise<Batch | null> {
    for (;;) {
      await untilConnected(this.zk, signal)
      try {
        const found = await this.#takeDue(await this.look(signal), slots, signal)
        if (typeof found === 'number') return null
        const batch = await this.#stillHeld(found, signal)
        if (batch !== null) return batch
      } catch (error) {
        if (!isSessionOver(error)) throw error
      }
    }
  }

  /** Waits for entries. Waiting clients form a line and only the first waits for changes, so a new entry wakes one client. */
  async #take(slots: Slots, signal: AbortSignal): Promise<Batch> {
    for (let refusals = 0, standstills = 0, zxids = ''; ; ) {
      let hasPolled = false
      try {
        const first = await this.#poll(slots, signal)
        hasPolled = true
        // A place in line would take the room that other consumers need for their claims.
        if (first === null && (await unlessAborted(signal, isNearlyFull(this.zk, this.path)))) {
          await recover(this.zk, signal, ++refusals)
          continue
        }
        const found = first ?? (await this.#takeInLine(slots, signal))
        const batch = found === null ? null : await this.#stillHeld(found, signal)
        if (batch !== null) return batch
      } catch (error) {
        if (!isOutOfRoom(error)) throw error
        // Without room for a place in line, poll. Without room for a claim, poll as long as other claims exist or come and go.
        if (!hasPolled) {
          const claims = await unlessAborted(signal, claimsAround(this.zk, this.path))
          standstills = claims.exist || claims.zxids !== zxids ? 0 : standstills + 1
          if (standstills === STANDSTILLS_MAX) throw error
          zxids = claims.zxids
          checks.warn(`${this.path} has no room for a claim, so consumers wait: raise the limit, or delete nodes`, this.zk)
        }
        await recover(this.zk, signal, ++refusals)
      }
    }
  }

  /** Null if all claims of the batch are lost. */
  async #stillHeld(batch: Batch, signal: AbortSignal): Promise<Batch | null> {
    const entries = await this.#claimer.stillHeld(batch.entries, signal)
    return entries.length === 0 && batch.entries.length > 0 ? null : { ...batch, entries }
  }

  /** Waits in line for an entry. Returns null if the place in line was lost, and the caller must try again. */
  async #takeInLine(slots: Slots, signal: AbortSignal): Promise<Batch | null> {
    const turn = await this.#line.acquire({ signal })
    await using _ = forThisBlock(turn, signal)
    while (!turn.signal.aborted) {
      try {
        const step = await this.#takeOrWatch(slots, signal)
        if ('entries' in step) return step
        await this.#untilAny(step, turn.signal, signal)
      } catch (error) {
        if (signal.aborted || !(turn.signal.aborted || isSessionOver(error))) throw error
      }
    }
    return null
  }

  /** Takes entries, or returns what to wait for before trying again. */
  async #takeOrWatch(slots: Slots, signal: AbortSignal): Promise<Batch | NextLook> {
    const claims = await watchChildren(this.zk, this.#claims, signal)
    const entries = await watchBacklog(this.zk, this.#entries, signal)
    if (claims === null || entries === null) {
      await ensureDirectory(this.zk, this.#claims, this.#acl, signal)
      await ensureDirectory(this.zk, this.#entries, this.#acl, signal)
      return { changes: [Promise.resolve()], delayMs: null }
    }
    const found = await this.#takeDue([entries.value, claims.value], slots, signal)
    if (typeof found !== 'number') return found
    const delayMs = Math.min(found - this.zk.runtime.clock.nowMs(), entries.mayMissChanges ? recheckMs(this.zk) : found)
    const changes = [claims.changed, entries.changed]
    return { changes, delayMs: Number.isFinite(delayMs) ? Math.min(LOOK_AGAIN_MS, Math.max(1, delayMs)) : null }
  }

  /** Waits for a change or the delay. Rejects if either signal is aborted. Always cancels its timer. */
  async #untilAny(look: NextLook, turnSignal: AbortSignal, signal: AbortSignal): Promise<void> {
    const timer = new AbortController()
    const changes = [...look.changes]
    if (look.delayMs !== null) changes.push(pause(this.zk, look.delayMs, timer.signal).catch(() => undefined))
    using either = eitherSignal(signal, turnSignal)
    try {
      await firstOf(either.signal, changes)
    } finally {
      timer.abort()
    }
  }

  /** Claims the first entries that are due and still exist. If there is none, returns when the next is due, or infinity. */
  async #takeDue(first: Look, slots: Slots, signal: AbortSignal): Promise<Batch | number> {
    const tried: string[] = []
    let losses = 0
    for (let [backlog, claims] = first; ; [backlog, claims] = await this.look(signal)) {
      const { names, nextMs } = this.#firstDue(backlog, new Set([...claims, ...tried]), Math.min(slots.free, this.#batchMax))
      if (names.length === 0) return nextMs
      // This precedes the claim, because a claim counts as an attempt even while its job only waits for its turn.
      const attempts = slots.isolates ? await Promise.all(names.map((name) => this.#claimer.suspectAttempt(name, signal))) : []
      const firstSuspect = attempts.findIndex((attempt) => attempt > 0)
      const isSuspect = firstSuspect === 0
      if (isSuspect && !slots.admits(attempts[0] ?? 0)) return { entries: [], isSuspect }
      if (firstSuspect >= 0) names.length = Math.max(1, firstSuspect)
      const { entries, wonCount } = await this.#claimer.claimAll(names, signal)
      const doubled = Math.min(BATCH_MAX, Math.max(1, 2 * wonCount))
      this.#batchMax = wonCount < names.length ? doubled : Math.max(this.#batchMax, doubled)
      if (entries.length > 0) return { entries, isSuspect }
      tried.push(...names.map(({ name }) => name))
      // Workers that try again at once would keep racing for the same entries.
      if (slots !== ONE_SLOT && wonCount === 0)
        await pause(this.zk, this.zk.runtime.random.next() * doubledMs(LOSS_MS, LOSS_MS_MAX, ++losses), signal)
    }
  }

  #firstDue(backlog: Backlog, skipped: ReadonlySet<string>, count: number): { names: EntryName[]; nextMs: number } {
    const nowMs = this.zk.runtime.clock.nowMs()
    const names: EntryName[] = []
    let nextMs = Number.POSITIVE_INFINITY
    for (const entry of backlog.inOrder(nowMs)) {
      if (skipped.has(entry.name)) continue
      const dueMs = Math.max(this.dueMs(entry), this.#claimer.passedOver.get(entry.name) ?? 0)
      if (dueMs <= nowMs) names.push(entry)
      else nextMs = Math.min(nextMs, dueMs)
      if (names.length === count || (this.#isRankTime && entry.rank > nowMs)) break
    }
    return { names, nextMs: Math.min(nextMs, backlog.nextRetryMs) }
  }
}
