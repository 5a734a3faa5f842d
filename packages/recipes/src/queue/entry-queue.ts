// The common part of the three queues. They differ in the rank of an entry, and in the time from which clients may take it.

import {
  type Acl,
  type DataInput,
  decodeText,
  isZooKeeperError,
  makeUuid,
  OPEN_ACL,
  retries,
  TransactionError,
  type ZooKeeper,
} from '@tskeeper/client'
import { checks, loggerOf } from '../arguments.ts'
import { type AccessOptions, aclOf } from '../line/access.ts'
import { checkDirectory, childPath, ensureDirectory, listDirectory, nameOf, readNode } from '../line/directory.ts'
import { forThisBlock, NodeLease, untilGivenBack } from '../lock/lease.ts'
import { Lock } from '../lock/lock.ts'
import { eitherSignal } from '../lock/loss-signal.ts'
import { Cancellation, firstOf, pause, unlessAborted, type WaitOptions, within } from '../session/cancellation.ts'
import { backoffMs } from '../session/keep-running.ts'
import { isOutOfRoom, isSessionOver, isTransient, recover, untilConnected } from '../session/persevere.ts'
import { withinSession } from '../session/session-watch.ts'
import { watchChildren } from '../session/shared-watch.ts'
import { type Codec, encodeFor } from '../value/codec.ts'
import { ATTEMPT, countAttempt } from './attempts.ts'
import { Consumer, type JobHandler, type ProcessOptions } from './consumer.ts'
import { compareEntries, type EntryName, entryKind, keyMark, parseEntryName } from './entry-name.ts'
import { EntryWriter } from './entry-writer.ts'
import { type FailedJob, readFailure, reasonPathOf, sweepReasons } from './failures.ts'
import { claimsAround, isNearlyFull, makeRoom, withRemedy } from './room.ts'
import { TakenEntry } from './taken-entry.ts'

/** The longest sleep while waiting for a delayed entry. The wall clock may be adjusted, so it is read again after this time. */
const LOOK_AGAIN_MS = 60_000
/** How long a cancelled call waits for its claim to be released. The limit covers a hung server. */
const GIVE_BACK_MS_MAX = 1_000
/** The refusals of a claim after which the consumer makes room. Before that, another one may just be making some. */
const LAST_RESORT_FROM = 3
const REFUSALS_MAX = 6
/** How often `take` finds neither room nor other claims before it rejects. */
const STANDSTILLS_MAX = 3

/** The most jobs that `failures` returns, because it reads their data. */
const FAILURES_MAX = 1_000

/** What to wait for before listing the entries again: any of the changes, or the end of the delay. */
interface NextLook {
  readonly changes: readonly Promise<void>[]
  readonly delayMs: number | null
}

/**
 * The claims without a mark that are being made, by session and path. Such a claim needs no bytes of a quota. It is recognised
 * by its owner, so a session makes only one at a time for each entry.
 */
const unmarkedClaims = new WeakMap<ZooKeeper, Set<string>>()

function unmarkedClaimsOf(zk: ZooKeeper): Set<string> {
  if (zk.parent?.sessionId === zk.sessionId) return unmarkedClaimsOf(zk.parent)
  const paths = unmarkedClaims.get(zk) ?? new Set<string>()
  unmarkedClaims.set(zk, paths)
  return paths
}

const KINDLESS = { kind: 'taken', kinds: ['taken'], data: '' } as const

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
   * characters, and is visible in the entry's name. Such a `put` lists the queue, as `take` does.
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
  /** The names of the entries that had no room to move, each with the time until which this object does not take it. */
  readonly #passedOver = new Map<string, number>()
  #hasWarned = false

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
  }

  /** The constructor arguments for the dead-letter queue `<path>/failed`. */
  get failed(): [zk: ZooKeeper, path: string, options: AccessOptions] {
    return [this.zk, `${this.path}/failed`, this.#acl === OPEN_ACL ? {} : { acl: this.#acl }]
  }

  /** Adds an entry: see `EntryWriter`. The job is checked here, because its type depends on the codec. `call` is for that error. */
  async put(call: string, job: unknown, rank: number, options: PutOptions | undefined): Promise<string | null> {
    const key = options?.deduplicationKey
    const encoded = this.#codec === undefined ? job : encodeFor(this.zk, this.path, this.#codec, job as T)
    const [data] = checks.checkArguments(call, { data: checks.data }, [encoded as DataInput])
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
      take: (signal: AbortSignal) => this.take({ signal }),
      giveBack: (entry: TakenEntry) => this.#giveBack(entry.path, entry),
      passOver: (entry: TakenEntry, delayMs: number) => this.#passOver(entry, delayMs),
      decode: (data: Uint8Array) => (codec === undefined ? data : codec.decode(data)) as Job<T, Uint8Array>,
    }
    await new Consumer(this.zk, source, handler, options).run()
  }

  /** The oldest jobs of the queue `failed`. */
  failures(options: WaitOptions | undefined): Promise<FailedJob[]> {
    const failed = new EntryQueue(...this.failed)
    return within(this.zk, `reading ${failed.path}`, options, async (signal) => {
      await unlessAborted(signal, sweepReasons(this.zk, failed.path))
      const names = this.#sorted(await listDirectory(this.zk, failed.#entries, signal)).slice(0, FAILURES_MAX)
      const jobs = await unlessAborted(signal, Promise.all(names.map((name) => failed.#readFailed(name))))
      return jobs.filter((job) => job !== null)
    })
  }

  async #readFailed(name: EntryName): Promise<FailedJob | null> {
    const path = childPath(this.#entries, name.name)
    const node = await readNode(this.zk, path, null)
    if (node === null) return null
    const requeue = (options?: WaitOptions): Promise<boolean> =>
      within(this.zk, `requeuing ${path}`, options, async (signal) => {
        const entry = await this.#takeFirst([{ ...name, retryAtMs: 0 }], signal)
        if (entry === null) return false
        await using _ = forThisBlock(entry, signal)
        await entry.requeue({ signal })
        return true
      })
    return { path, data: node.data, ...(await readFailure(this.zk, reasonPathOf(this.path, name), node.stat)), requeue }
  }

  /** The first entry that may be taken; null if there is none. */
  poll(options: WaitOptions | undefined): Promise<TakenEntry | null> {
    return within(this.zk, `asking ${this.path} for an entry`, options, (signal) => this.#poll(signal))
  }

  async #poll(signal: AbortSignal): Promise<TakenEntry | null> {
    for (;;) {
      await untilConnected(this.zk, signal)
      try {
        const entry = await this.#takeFirst(await this.#open(signal), signal)
        if (entry === null || (await this.#isStillHeld(entry, signal))) return entry
      } catch (error) {
        if (!isSessionOver(error)) throw error
      }
    }
  }

  /** Waits for an entry. Waiting clients form a line and only the first watches the entries, so a new entry wakes one client. */
  async take(options: WaitOptions | undefined): Promise<TakenEntry> {
    using cancellation = new Cancellation(this.zk, `waiting for an entry of ${this.path}`, options)
    const { signal } = cancellation
    for (let refusals = 0, standstills = 0, zxids = ''; ; ) {
      let hasPolled = false
      try {
        const first = await this.#poll(signal)
        hasPolled = true
        // A place in line would take the room that other consumers need for their claims.
        if (first === null && (await unlessAborted(signal, isNearlyFull(this.zk, this.path)))) {
          await recover(this.zk, signal, ++refusals)
          continue
        }
        const entry = first ?? (await this.#takeInLine(signal))
        if (entry !== null && (await this.#isStillHeld(entry, signal))) return entry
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

  /** How many entries there are, including those that a client works on. */
  size(options: WaitOptions | undefined): Promise<number> {
    return within(
      this.zk,
      `counting the entries of ${this.path}`,
      options,
      async (signal) => this.#sorted(await listDirectory(this.zk, this.#entries, signal)).length,
    )
  }

  /** Waits in line for an entry. Returns null if the place in line was lost, and the caller must try again. */
  async #takeInLine(signal: AbortSignal): Promise<TakenEntry | null> {
    const turn = await this.#line.acquire({ signal })
    await using _ = forThisBlock(turn, signal)
    while (!turn.signal.aborted) {
      try {
        const step = await this.#takeOrWatch(signal)
        if (step instanceof TakenEntry) return step
        await this.#untilAny(step, turn.signal, signal)
      } catch (error) {
        if (signal.aborted || !(turn.signal.aborted || isSessionOver(error))) throw error
      }
    }
    return null
  }

  /** Takes an entry, or returns what to wait for before trying again. */
  async #takeOrWatch(signal: AbortSignal): Promise<TakenEntry | NextLook> {
    const claims = await watchChildren(this.zk, this.#claims, signal)
    const entries = await watchChildren(this.zk, this.#entries, signal)
    if (claims === null || entries === null) {
      await ensureDirectory(this.zk, this.#claims, this.#acl, signal)
      await ensureDirectory(this.zk, this.#entries, this.#acl, signal)
      return { changes: [Promise.resolve()], delayMs: null }
    }
    const open = this.#openOf(entries.value, claims.value)
    const taken = await this.#takeFirst(open, signal)
    if (taken !== null) return taken
    const soonestMs = open.reduce((soonest, entry) => Math.min(soonest, this.#dueMs(entry)), Number.POSITIVE_INFINITY)
    const delayMs = open.length === 0 ? null : Math.min(LOOK_AGAIN_MS, Math.max(1, soonestMs - this.zk.runtime.clock.nowMs()))
    return { changes: [claims.changed, entries.changed], delayMs }
  }

  #dueMs(entry: EntryName): number {
    return Math.max(entry.retryAtMs, this.#isRankTime ? entry.rank : 0, this.#passedOver.get(entry.name) ?? 0)
  }

  #passOver(entry: TakenEntry, delayMs: number): Promise<void> {
    const nowMs = this.zk.runtime.clock.nowMs()
    for (const [name, untilMs] of this.#passedOver) if (untilMs <= nowMs) this.#passedOver.delete(name)
    this.#passedOver.set(nameOf(entry.path), nowMs + delayMs)
    return entry.release()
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

  async #open(signal: AbortSignal | null): Promise<EntryName[]> {
    // Await both together. If both failed and were awaited in sequence, the second would be an unhandled rejection.
    const [claims, entries] = await Promise.all([
      listDirectory(this.zk, this.#claims, signal),
      listDirectory(this.zk, this.#entries, signal),
    ])
    return this.#openOf(entries, claims)
  }

  #openOf(entries: readonly string[], claims: readonly string[]): EntryName[] {
    const claimed = new Set(claims)
    return this.#sorted(entries.filter((name) => !claimed.has(name)))
  }

  #sorted(names: readonly string[]): EntryName[] {
    return names.flatMap((name) => parseEntryName(name) ?? []).sort(compareEntries)
  }

  /** Claims the first entry that is due and still exists. */
  async #takeFirst(open: readonly EntryName[], signal: AbortSignal | null): Promise<TakenEntry | null> {
    for (const entry of open) {
      if (this.#dueMs(entry) > this.zk.runtime.clock.nowMs()) continue
      const taking = this.#claim(entry).then((taken) => this.#unlessExhausted(taken))
      const taken = await unlessAborted(signal, taking).catch(async (error: unknown) => {
        const givingBack = this.#giveBack(childPath(this.#entries, entry.name), taking)
        // Wait briefly until the claim is released. If the caller closed the client before that, this undelivered claim would
        // count toward the entry's `attemptsMax`.
        using timeout = new Cancellation(this.zk, 'giving a claim back', { deadlineMs: GIVE_BACK_MS_MAX })
        if (this.zk.state === 'connected') await untilGivenBack(timeout.signal, givingBack)
        throw error
      })
      if (taken !== null) return taken
    }
    return null
  }

  /**
   * Whether this client still holds the claim on the entry. If the claim is lost, subtracts it from the entry's attempt count,
   * because no caller has received the entry.
   */
  async #isStillHeld(entry: TakenEntry, signal: AbortSignal): Promise<boolean> {
    if (!entry.signal.aborted) return true
    await untilGivenBack(signal, withinSession(this.zk, this.zk.sessionId, this.#giveBack(entry.path, entry)))
    return false
  }

  /** Releases a claim that was never delivered to a caller, and subtracts it from the entry's attempt count. Never rejects. */
  async #giveBack(path: string, taking: TakenEntry | Promise<TakenEntry | null>): Promise<void> {
    let entry: TakenEntry | null = null
    try {
      entry = await taking
      await entry?.giveBackUnseen()
    } catch (error) {
      if (!Number.isFinite(this.#attemptsMax) || (entry === null && !isZooKeeperError(error, 'CLOSED'))) return
      const advice = 'before close(), cancel take() and await it'
      loggerOf(this.zk).warn(`an attempt may have been counted for an entry that was never delivered; ${advice}`, { path, error })
    }
  }

  /**
   * Returns the entry, unless it has exceeded `attemptsMax`. Then moves it to `failed` and returns null. This happens if the last
   * allowed attempt ended with `release` or with an expired session.
   */
  async #unlessExhausted(entry: TakenEntry | null): Promise<TakenEntry | null> {
    if (entry === null || entry.attempt <= this.#attemptsMax) return entry
    try {
      await entry.fail({
        reason: `attempt ${entry.attempt - 1} had no result: its consumer released the job or lost its session`,
      })
    } catch (error) {
      if (entry.signal.aborted) await entry.release()
      else loggerOf(this.zk).error('an entry that keeps failing could not be moved, and is skipped', { path: entry.path, error })
      // After other errors the claim stays until the session ends, so that the entry does not block the others.
      if (isOutOfRoom(error)) await this.#passOver(entry, backoffMs(this.zk, entry.attempt))
    }
    return null
  }

  /**
   * Claims an entry by creating its claim node, provided that the entry still exists. Returns null if another client was faster.
   */
  async #claim(name: EntryName): Promise<TakenEntry | null> {
    const claim: Claim = {
      name,
      isCounted: true,
      path: childPath(this.#entries, name.name),
      claimPath: childPath(this.#claims, name.name),
      mark: makeUuid(this.zk.runtime.random),
    }
    try {
      return await this.#claimSurely(claim)
    } catch (error) {
      if (!isOutOfRoom(error)) throw error
      return await this.#claimAtLimit({ ...claim, mark: '' })
    }
  }

  /** Claims an entry at a hard quota or with a full memory. */
  async #claimAtLimit(claim: Claim): Promise<TakenEntry | null> {
    const running = unmarkedClaimsOf(this.zk)
    const key = this.zk.chroot + claim.claimPath
    if (running.has(key)) return null
    running.add(key)
    try {
      if ((await readNode(this.zk, claim.claimPath, null)) !== null) return null
      for (let refusals = 1; ; refusals += 1) {
        try {
          return await this.#claimSurely(claim)
        } catch (error) {
          if (!isOutOfRoom(error)) throw error
          const isWorthRetrying = refusals < LAST_RESORT_FROM || (await makeRoom(this.zk, this.path, 0))
          if (!isWorthRetrying || refusals === REFUSALS_MAX) throw withRemedy(error, this.path, 'claim an entry')
        }
      }
    } finally {
      running.delete(key)
    }
  }

  async #claimSurely(claim: Claim): Promise<TakenEntry | null> {
    for (let failures = 1, isAmbiguous = false; ; failures += 1) {
      try {
        return await this.#claimOnce(claim, isAmbiguous)
      } catch (error) {
        if (!isTransient(error)) throw error
        isAmbiguous ||= isZooKeeperError(error) && error.mayHaveBeenApplied
        await recover(this.zk, null, failures)
      }
    }
  }

  async #claimOnce(claim: Claim, isAmbiguous: boolean): Promise<TakenEntry | null> {
    const { path, claimPath, mark } = claim
    for (;;) {
      try {
        const transaction = this.zk.transaction().create(claimPath, mark, { mode: 'ephemeral', acl: this.#acl })
        if (claim.isCounted) transaction.create(childPath(path, ATTEMPT)).delete(childPath(path, ATTEMPT))
        else transaction.check(path, -1)
        await transaction.commit({ retry: retries.none })
        return await this.#hold(claim)
      } catch (error) {
        // If an ACL or a quota refuses the counting child, claim the entry without counting on the server.
        if (claim.isCounted && error instanceof TransactionError && error.failedIndex > 0 && error.code !== 'NO_NODE') {
          claim.isCounted = false
          this.#warnUncounted(path, error)
          continue
        }
        const isTaken = isZooKeeperError(error, 'NODE_EXISTS')
        if (!isTaken && !isZooKeeperError(error, 'NO_NODE')) throw error
        if (isAmbiguous) return await this.#hold(claim)
        if (isTaken || (error instanceof TransactionError && error.failedIndex > 0)) return null
        await ensureDirectory(this.zk, this.#claims, this.#acl, null)
      }
    }
  }

  #warnUncounted(path: string, error: TransactionError): void {
    if (this.#hasWarned || !Number.isFinite(this.#attemptsMax)) return
    this.#hasWarned = true
    loggerOf(this.zk).warn('the servers refuse to count attempts, so this client counts its own attempts in memory', {
      path,
      error,
    })
  }

  /** Returns the claimed entry, or null if the claim is not this attempt's or the entry is gone. */
  async #hold({ name, isCounted, path, claimPath, mark }: Claim): Promise<TakenEntry | null> {
    const claim = await readNode(this.zk, claimPath, null)
    if (claim === null || decodeText(claim.data) !== mark || claim.stat.ephemeralOwner !== this.zk.sessionId) return null
    const lease = NodeLease.hold({
      zk: this.zk,
      path: claimPath,
      name: nameOf(claimPath),
      options: { ...KINDLESS, directory: this.#claims, acl: this.#acl },
      sessionId: claim.stat.ephemeralOwner,
      czxid: claim.stat.czxid,
    })
    const entry = await readNode(this.zk, path, null).catch(async (error: unknown) => {
      await lease.release()
      throw error
    })
    if (entry !== null) {
      const { count, undo } = countAttempt(this.zk, path, entry.stat, isCounted)
      const queue = { path: this.path, acl: this.#acl, attemptsMax: this.#attemptsMax }
      const reasonPath = reasonPathOf(this.path, name)
      const failure = reasonPath === null ? null : await readFailure(this.zk, reasonPath, entry.stat)
      const attempt = name.attempts + count
      return new TakenEntry(this.zk, queue, { name, path, data: entry.data, attempt, failure, undo }, lease)
    }
    await lease.release()
    return null
  }
}

interface Claim {
  readonly name: EntryName
  /** Whether the transaction of the claim counts the attempt. */
  isCounted: boolean
  /** The entry's path. */
  readonly path: string
  readonly claimPath: string
  /** A unique id stored in the claim node. It distinguishes this attempt from others, including this client's. Empty at a limit. */
  readonly mark: string
}
