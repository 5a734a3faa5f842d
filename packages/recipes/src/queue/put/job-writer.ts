// Adds jobs to a queue exactly once, even if replies are lost.
//
// Looking for the job afterwards is not enough: a worker may already have finished it, and it would be added twice. So each
// transaction that adds jobs also makes a versioned write to the client's receipt, an ephemeral node. After a lost reply the
// client repeats the same transaction. It succeeds if the first one was not applied, and fails with BAD_VERSION if it was.
//
// The receipt allows only one transaction at a time. Jobs that are put meanwhile are batched into the next one.
//
// A job with a deduplication key is added only if the queue's jobs lack that key. Our leader looks the key up while it prepares the
// transaction. With other servers the client does so first, and a producer that loses the race takes its next turns in a wait queue.
// Either way the transaction raises the version of the receipts' directory, so a client's own lookup fails if another client has added
// a key since. The client's own receipt keeps that directory from being deleted and created again with the same version.

import {
  type Acl,
  afterChange,
  type DataInput,
  encodeText,
  isZooKeeperError,
  makeUuid,
  retries,
  type Stat,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { createEphemeral } from '../../nodes/create-ephemeral.ts'
import { childPath, ensureDirectory, rootClientOf } from '../../nodes/directory.ts'
import { deleteOwnEphemeralWithinSessionTimeout } from '../../nodes/protected-create.ts'
import { EventLoopTurn, pause, unlessAborted } from '../../session/cancellation.ts'
import {
  backOffUntilConnected,
  isSessionExpiredError,
  isTransientError,
  retryAcrossSessions,
  untilConnected,
} from '../../session/retry.ts'
import { markMaybeApplied } from '../../session/write-outcome-tracker.ts'
import { BACKLOG_TESTED_MAX, warnIfQueueTooLong } from '../fallback/backlog-cache.ts'
import { ClientWaitQueue, type Waiter } from '../fallback/client-wait-queue.ts'
import { QueueExtension } from '../queue-extension.ts'
import { QueueHome } from '../queue-home.ts'
import { nodeQuotaAboveReserve, quotaErrorForPut, remainingNodeQuota } from '../quota-reserve.ts'

/** A new job. */
export interface NewJob {
  /** The job's name without its delay prefix and sequence number. Retries never change this part. */
  readonly prefix: string
  /** When a delayed job is due; otherwise 0. */
  readonly dueMs: number
  /** The `keyPrefix` of its deduplication key, or null. */
  readonly key: string | null
  readonly data: DataInput
  readonly acl: readonly Acl[]
}

/** A job whose `put` has not settled yet. */
interface PendingJob extends NewJob {
  /** Aborted when the caller cancels. */
  readonly signal: AbortSignal
  /** Gets the job's path, or null if the reply was lost and the job was already consumed. */
  readonly resolve: (path: string | null) => void
  readonly reject: (error: unknown) => void
}

/** The jobs that a transaction adds. */
interface Plan {
  readonly added: readonly PendingJob[]
  /** Maps each of the batch's deduplication keys that is already in the queue to its job's path. */
  readonly present: ReadonlyMap<string | null, string>
  /** The receipts directory's version before listing the jobs; detects concurrently added keys. Null for a batch without keys. */
  readonly keysVersion: number | null
}

/** The `keysVersion` of a plan that leaves the keys to the leader. */
const BY_LEADER = -1
/** Stands for the path of a job that the leader has left out, because its key was taken. */
const DUPLICATE = ''

interface Receipt {
  readonly path: string
  readonly sessionId: bigint
  version: number
}

/** The connections that have ended in a row on one transaction. */
interface Losses {
  count: number
  /** False if the transaction's size cannot be the cause. */
  readonly areCounted: boolean
}

/** The limits of one transaction, far below the servers' request size limit. */
const BATCH_JOBS_MAX = 64
const BATCH_BYTES_MAX = 16 * 1024
/** A batch uses only a share of the remaining quota, so that the batches of this many producers fit at once. */
const PRODUCERS_MAX = 16
/** If the quota allows fewer new nodes than this, each transaction waits for a fresh quota read instead of using the previous one. */
const NEAR_QUOTA = 64
/** The longest backoff after losing a race to another producer. It is short, because a producer that waits longer keeps losing. */
const OVERTAKEN_MS_MAX = 20
/**
 * A server that reports no request limit drops the connection at a longer write. So after this many lost connections in a row, a batch
 * is split, and a single job with more than `SMALL_DATA_BYTES` is given up. No usable server refuses a smaller one.
 */
export const LOSSES_MAX = 5
export const SMALL_DATA_BYTES = 1024
/** The most queues in which a client keeps a receipt. Beyond that, the least recently used receipt is deleted. */
const WRITERS_MAX = 64

const writersOfClient = new WeakMap<ZooKeeper, Map<string, JobWriter>>()

/** Adds jobs to one queue for one client. */
export class JobWriter {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #entries: string
  readonly #receipts: string
  readonly #waitQueue: ClientWaitQueue
  readonly #extension: QueueExtension
  readonly #pending = new Set<PendingJob>()
  /** For each deduplication key, a promise that resolves when all its puts have settled, including cancelled ones. */
  readonly #keyed = new Map<string, Promise<void>>()
  /** The free nodes under a hard count quota when it was last read. Null if unknown. */
  #capacity: number | null = null
  #isWriting = false
  /** The acknowledgements that use this writer's receipt. */
  #holderCount = 0
  /** Whether other producers have raced this one for keys, so that it takes its next turn in the wait queue. */
  #hasRivals = false
  #receipt: Receipt | null = null
  #makingReceipt: Promise<Receipt> | null = null

  private constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#path = path
    const home = new QueueHome(zk, path)
    this.#entries = home.paths.entries
    this.#receipts = home.paths.receipts
    this.#waitQueue = new ClientWaitQueue(zk, this.#receipts)
    this.#extension = new QueueExtension(home)
  }

  /** Returns the client's writer for a queue. All queue objects for the path share it, so there is only one receipt. */
  static of(zk: ZooKeeper, path: string): JobWriter {
    const writers = writersOfClient.getOrInsertComputed(rootClientOf(zk), () => new Map())
    // A writer returns paths relative to its client's chroot, so clients from `zk.at()` share a writer only if their chroots are equal.
    const key = `${zk.chroot}/${path}`
    const writer = writers.get(key) ?? new JobWriter(zk, path)
    // Reinsert, to keep the map in least-recently-used order.
    writers.delete(key)
    writers.set(key, writer)
    for (const [other, candidate] of writers) {
      if (writers.size <= WRITERS_MAX) break
      if (candidate === writer) break
      writers.delete(other)
      if (candidate.#isWriting || candidate.#holderCount > 0 || candidate.#makingReceipt !== null) {
        // Move the busy writer to the end and stop evicting. Otherwise, with many busy queues, each put would scan all writers.
        writers.set(other, candidate)
        break
      }
      candidate.#retire()
    }
    return writer
  }

  /**
   * Adds a job and returns its path, or null if the reply was lost and the job was already consumed. Rejects with
   * `mayHaveBeenApplied` if the reply was lost with the session and the job is missing, or if the signal is aborted while the
   * transaction is in flight.
   */
  async add(entry: NewJob, signal: AbortSignal): Promise<string | null> {
    signal.throwIfAborted()
    let pending!: PendingJob
    const adding = new Promise<string | null>((resolve, reject) => (pending = { ...entry, signal, resolve, reject }))
    this.#pending.add(pending)
    const { key } = entry
    if (key !== null) {
      const settled: Promise<void> = Promise.allSettled([this.settled(key), adding]).then(() => {
        if (this.#keyed.get(key) === settled) this.#keyed.delete(key)
      })
      this.#keyed.set(key, settled)
    }
    if (!this.#isWriting) void this.#writePending()
    try {
      return await unlessAborted(signal, adding)
    } catch (error) {
      if (!signal.aborted) throw error
      if (!this.#pending.delete(pending)) throw markMaybeApplied(error, this.#entries)
      pending.resolve(null)
      throw error
    }
  }

  /** Resolves when no earlier call can still add a job with this `keyPrefix`. */
  settled(key: string): Promise<unknown> {
    return this.#keyed.get(key) ?? Promise.resolve()
  }

  /** Writes the pending jobs in batches. Never rejects: each job's outcome goes to its own promise. */
  async #writePending(): Promise<void> {
    this.#isWriting = true
    while (this.#pending.size > 0) {
      // A put that a handler leaves behind must follow the acknowledgement of its job, which may have the same key.
      if (this.#keyed.size > 0) await new EventLoopTurn(this.#zk).next
      const countMax = Math.min(this.#pending.size, BATCH_JOBS_MAX)
      const reading = remainingNodeQuota(this.#zk, this.#path)
      const capacity = (this.#capacity ?? 0) < NEAR_QUOTA ? await reading : this.#capacity
      this.#capacity = capacity
      const spare = nodeQuotaAboveReserve(capacity)
      const refusal = capacity !== null && spare < 0 ? await this.#refusal(capacity) : null
      const share = Math.max(1, Math.floor(spare / PRODUCERS_MAX))
      await this.#settle(this.#takeBatch(refusal === null ? Math.min(countMax, share) : countMax), refusal)
      this.#capacity = await reading
    }
    this.#isWriting = false
  }

  async #settle(batch: readonly PendingJob[], refusal: unknown): Promise<void> {
    try {
      const paths = await (refusal === null ? this.#write(batch) : this.#refuse(batch, refusal))
      for (const [index, entry] of batch.entries()) if (paths[index] !== DUPLICATE) entry.resolve(paths[index] ?? null)
      if (paths.includes(DUPLICATE)) await this.#settleDuplicates(batch.filter((_, index) => paths[index] === DUPLICATE))
      // Check the queue's length once per 10,000 jobs. Using the sequence number keeps that rate for any number of producers.
      if (paths.some((path) => path?.endsWith('9999'))) this.#checkLength()
    } catch (error) {
      // Retry a failed batch in parts, so that its size, an invalid ACL or a permission that only keyed jobs need does not fail the rest.
      const isUnapplied = error !== refusal && isZooKeeperError(error) && !error.mayHaveBeenApplied
      const isTooLarge = isZooKeeperError(error, 'REQUEST_TOO_LARGE')
      const runs = !isUnapplied ? [] : isTooLarge ? batch.map((entry) => [entry]) : uniformRuns(batch)
      if (runs.length > 1) for (const run of runs) await this.#settle(run, refusal)
      else for (const entry of batch) entry.reject(error)
    }
  }

  /** Looks up the jobs that had the keys. If one has ended since, its key is free, so the put is made again. Never rejects. */
  async #settleDuplicates(batch: readonly PendingJob[]): Promise<void> {
    try {
      const present = await this.#find(
        'key',
        batch.flatMap(({ key }) => key ?? []),
      )
      for (const { key, resolve } of batch) if (present.has(key)) resolve(present.get(key) ?? null)
      const rest = batch.filter(({ key }) => !present.has(key))
      if (rest.length > 0) await this.#settle(rest, null)
    } catch (error) {
      for (const entry of batch) entry.reject(error)
    }
  }

  #checkLength(): void {
    // A member's index has no such limit.
    const check = async (stat: Stat | null): Promise<void> => {
      const size = stat?.numChildren ?? 0
      if (size > BACKLOG_TESTED_MAX && !(await this.hasExtension())) warnIfQueueTooLong(this.#zk, this.#entries, size)
    }
    this.#zk
      .exists(this.#entries)
      .then(check)
      .catch(() => undefined)
  }

  /** Whether the leader can look keys up. */
  hasExtension(): Promise<boolean> {
    return this.#extension.probe(null)
  }

  /** Keeps the writer and its receipt from being evicted, until the result is disposed. */
  hold(): Disposable {
    this.#holderCount += 1
    return { [Symbol.dispose]: () => void (this.#holderCount -= 1) }
  }

  /** The path of a receipt of this client, for a transaction that it does not count. */
  async receipt(acl: readonly Acl[]): Promise<string> {
    if (this.#receipt?.sessionId !== this.#zk.sessionId) this.#receipt = null
    return (this.#receipt ?? (await this.#makeReceipt(acl))).path
  }

  /** A transaction has found this receipt missing. */
  forgetReceipt(path: string): void {
    if (this.#receipt?.path === path) this.#receipt = null
  }

  async #refusal(capacity: number): Promise<unknown> {
    const [first] = this.#pending
    return first === undefined
      ? null
      : await quotaErrorForPut(this.#zk, this.#path, capacity - (this.#receipt === null ? 1 : 0), first.acl)
  }

  /** Rejects with the quota error `refusal`. Duplicates of queued jobs need no quota, so they first resolve with the existing paths. */
  async #refuse(batch: readonly PendingJob[], refusal: unknown): Promise<never> {
    const { present } = await this.#plan(batch, false)
    for (const { key, resolve } of batch) if (present.has(key)) resolve(present.get(key) ?? null)
    throw refusal
  }

  #takeBatch(countMax: number): PendingJob[] {
    const batch: PendingJob[] = []
    let byteCount = 0
    for (const entry of this.#pending) {
      byteCount += byteCountMax(entry.data)
      if (batch.length === countMax || (batch.length > 0 && byteCount > BATCH_BYTES_MAX)) break
      // Jobs without a key must not wait for the reads and the turn that a later job's key needs.
      if (entry.key !== null && batch[0]?.key === null) break
      batch.push(entry)
      this.#pending.delete(entry)
    }
    return batch
  }

  async #write(batch: readonly PendingJob[]): Promise<(string | null)[]> {
    let isLost = false
    let plan: Plan | null = null
    let receipt: Receipt | null = null
    const losses = { count: 0, areCounted: batch.length > 1 || dataSize(batch) > SMALL_DATA_BYTES }
    /** All callers have cancelled, and the batch was certainly not added. */
    const isUnwanted = (): boolean => !isLost && batch.every((entry) => entry.signal.aborted)
    try {
      for (let failures = 1; ; failures += 1) {
        if (isUnwanted()) return []
        // Only the receipt of a lost transaction tells its outcome, and an acknowledgement may have replaced the writer's.
        if (!isLost || receipt === null) receipt = this.#receipt ?? (await this.#makeReceipt(batch[0]?.acl ?? []))
        const isByLeader = batch.some(({ key }) => key !== null) && (await this.hasExtension())
        using waiter = this.#hasRivals && !isByLeader && !isLost ? await this.#untilTurn(batch) : null
        // After a lost reply, the same transaction must be repeated.
        if (!isLost || plan === null) plan = await this.#plan(batch, isByLeader)
        if (isUnwanted()) return []
        try {
          const committing = plan.added.length === 0 ? [] : this.#commit(plan, receipt, losses)
          waiter?.leave()
          return pathsOf(batch, plan, await committing)
        } catch (error) {
          isLost ||= isZooKeeperError(error) && error.mayHaveBeenApplied
          if (losses.count >= LOSSES_MAX) {
            if (batch.length === 1) throw droppedError(this.#entries, batch, error)
            const refusal = isLost ? await this.#revoke(receipt) : null
            if (refusal !== null) return pathsOf(batch, plan, await this.#lookFor(plan.added, receipt, refusal))
            isLost = false
            throw new ZooKeeperError('REQUEST_TOO_LARGE', 'the batch may be too large, so its entries are added one by one')
          }
          if (!isZooKeeperError(error, 'CONNECTION_LOSS')) losses.count = 0
          // The transaction failed only after the receipt's version check passed, so no earlier attempt was applied.
          if (isOvertaken(error) || isUnrewritten(error, plan)) isLost = false
          if (!isRefusedByReceipt(error)) await this.#prepareNextAttempt(batch, plan, error, failures)
          else if (!isLost) this.forgetReceipt(receipt.path)
          else return pathsOf(batch, plan, await this.#lookFor(plan.added, receipt, error))
        }
      }
    } catch (error) {
      if (!isLost) throw error
      // Discard the receipt, whose version is now unknown. Otherwise a later batch would take BAD_VERSION as proof of its own success.
      this.#retire()
      throw isZooKeeperError(error, 'CONNECTION_LOSS')
        ? afterChange(error, 'the entry may have been added')
        : unknownOutcome(this.#entries, error)
    }
  }

  /** Queues behind the other producers with deduplication keys. If a limit or an ACL prevents that, sleeps for a random time instead. */
  async #untilTurn(batch: readonly PendingJob[]): Promise<Waiter | null> {
    const first = batch.find(({ key }) => key !== null)
    if (first === undefined) return null
    const mayJoin = (this.#capacity ?? 0) >= NEAR_QUOTA && (await this.#mayLeaveWaitQueue(first.acl))
    const waiter = mayJoin ? await this.#waitQueue.join(first.acl, null, false).catch(() => null) : null
    // Stay in the wait queue for most of the two round trips of `#plan`. Leaving sooner would overlap the producers' turns so much that
    // producers near a quota, which cannot join the wait queue, would starve.
    this.#hasRivals = (await waiter?.untilTurn(1.6).catch(() => false)) === true
    if (waiter === null) await pause(this.#zk, this.#zk.runtime.random.next() * OVERTAKEN_MS_MAX, null)
    return waiter
  }

  /** A producer needs no permission to delete. Without it, its node in the wait queue would stay, and look like a lock that is stuck. */
  async #mayLeaveWaitQueue(acl: readonly Acl[]): Promise<boolean> {
    const path = childPath(this.#receipts, makeUuid(this.#zk.runtime.random))
    const trial = this.#zk.transaction().create(path, '', { mode: 'ephemeral', acl }).delete(path)
    this.#waitQueue.mayLeave ??= await expectingErrors(() => trial.commit({ retry: retries.none })).then(
      () => true,
      (error: unknown) => (isZooKeeperError(error, 'NO_AUTH') ? false : null),
    )
    return this.#waitQueue.mayLeave === true
  }

  /** Concurrent calls get the same one. */
  #makeReceipt(acl: readonly Acl[]): Promise<Receipt> {
    return (this.#makingReceipt ??= this.#createReceipt(acl).finally(() => (this.#makingReceipt = null)))
  }

  async #createReceipt(acl: readonly Acl[]): Promise<Receipt> {
    for (;;) {
      const create = { path: childPath(this.#receipts, makeUuid(this.#zk.runtime.random)), data: '', acl }
      const stat = await retryAcrossSessions(this.#zk, null, () => createEphemeral(this.#zk, create, null))
      if (stat === null) continue
      this.#receipt = { path: create.path, sessionId: stat.ephemeralOwner, version: stat.version }
      return this.#receipt
    }
  }

  /** Selects the jobs to add. Skips those whose deduplication key is already in the queue, or earlier in the batch. */
  async #plan(batch: readonly PendingJob[], isByLeader: boolean): Promise<Plan> {
    if (batch.every(({ key }) => key === null)) return { added: batch, present: new Map(), keysVersion: null }
    const { keysVersion, present } = await this.readKeys(batch, isByLeader)
    const keys = new Set(present.keys())
    const added = batch.filter(({ key }) => key === null || (!keys.has(key) && keys.add(key)))
    return { added, present, keysVersion }
  }

  /** Which of the jobs' keys are taken, unless the leader will find that out. The jobs at the paths `ignored` do not count. */
  async readKeys(
    entries: readonly NewJob[],
    isByLeader: boolean,
    ignored: readonly string[] = [],
  ): Promise<Pick<Plan, 'present'> & { readonly keysVersion: number }> {
    if (isByLeader) return { keysVersion: BY_LEADER, present: new Map() }
    // Without `sync`, a lagging server could still list a finished job, and the new job would be dropped as its duplicate.
    const [, stat] = await retryAcrossSessions(this.#zk, null, () =>
      Promise.all([this.#zk.sync(this.#receipts), this.#zk.exists(this.#receipts)]),
    )
    // Keep this a round trip of its own. A producer that saved it would win every race against those that wait for their turn.
    return {
      keysVersion: stat?.version ?? 0,
      present: await this.#find(
        'key',
        entries.flatMap(({ key }) => key ?? []),
        ignored,
      ),
    }
  }

  /** The paths of the jobs that have these ids or keys. */
  async #find(by: 'id' | 'key', all: readonly string[], ignored: readonly string[] = []): Promise<Map<string | null, string>> {
    const paths = new Map<string | null, string>()
    for (let start = 0; start < all.length; start += this.#extension.batchMax) {
      const texts = all.slice(start, start + this.#extension.batchMax)
      for (const [at, names] of (await this.#extension.ask({ kind: 'find', by, texts }, null)).entries()) {
        const path = names.map((name) => childPath(this.#entries, name)).find((each) => !ignored.includes(each))
        if (path !== undefined) paths.set(texts[at] ?? '', path)
      }
    }
    return paths
  }

  async #commit({ added, keysVersion }: Plan, receipt: Receipt, losses: Losses): Promise<(string | null)[]> {
    const operations: TransactionOperation[] = [{ type: 'set', path: receipt.path, data: '', version: receipt.version }]
    if (keysVersion !== null) operations.push({ type: 'set', path: this.#receipts, data: '', version: keysVersion })
    for (const entry of added) operations.push(creationOf(this.#entries, entry))
    if (keysVersion === BY_LEADER) operations.push({ type: 'check', path: this.#entries, version: queues.QUEUE_MARKER })
    using limit = losses.areCounted ? abortAfterLosses(this.#zk, losses) : null
    const results = await expectingErrors(() =>
      this.#zk.multi(operations, { retry: retries.none, ...(limit && { signal: limit.signal }) }),
    )
    receipt.version = (receipt.version + 1) | 0
    const first = keysVersion === null ? 1 : 2
    return results.slice(first, first + added.length).map((result) => (result.type === 'create' ? result.path : DUPLICATE))
  }

  /**
   * Ensures that a lost transaction is never applied, and returns null. Returns the receipt's refusal if the transaction was applied, or
   * the receipt is gone. The version rises by two, which tells this write from the lost one if its own reply is lost, too.
   */
  async #revoke(receipt: Receipt): Promise<TransactionError | null> {
    const { path, version } = receipt
    const raised = (version + 2) | 0
    const refusalOf = (...operations: TransactionOperation[]): Promise<TransactionError | null> =>
      retryAcrossSessions(this.#zk, null, () => this.#zk.multi(operations, { retry: retries.none })).then(
        () => null,
        (error: unknown) => (isRefusedByReceipt(error) ? error : Promise.reject(error)),
      )
    const raise = { type: 'set', path, data: '' } as const
    const refusal = (await refusalOf({ ...raise, version }, raise)) && (await refusalOf({ type: 'check', path, version: raised }))
    if (refusal === null) receipt.version = raised
    return refusal
  }

  /** Finds the paths of a batch whose reply was lost, after the receipt check has refused the retry. */
  async #lookFor(batch: readonly PendingJob[], receipt: Receipt, refusal: TransactionError): Promise<(string | null)[]> {
    const isAdded = refusal.code === 'BAD_VERSION'
    if (isAdded) receipt.version = (receipt.version + 1) | 0
    else this.forgetReceipt(receipt.path)
    await retryAcrossSessions(this.#zk, null, () => this.#zk.sync(this.#entries))
    const ids = batch.map(({ prefix }) => layouts.jobIdOf(prefix))
    const own = await this.#find('id', ids)
    // Without the receipt, missing jobs are ambiguous: they were never added, or all have been consumed.
    if (!isAdded && own.size === 0) throw refusal
    // The leader may have found a key taken.
    const others = await this.#find(
      'key',
      batch.flatMap(({ key }, at) => (own.has(ids[at] ?? '') ? [] : (key ?? []))),
    )
    return batch.map(({ key }, at) => own.get(ids[at] ?? '') ?? others.get(key) ?? null)
  }

  async #prepareNextAttempt(batch: readonly PendingJob[], plan: Plan, error: unknown, failures: number): Promise<void> {
    const isDirectoryMissing = error instanceof TransactionError && error.code === 'NO_NODE' && error.failedIndex > 0
    if (isDirectoryMissing) await ensureDirectory(this.#zk, this.#entries, batch[0]?.acl ?? [], null)
    else if (isOvertaken(error)) this.#hasRivals = true
    else if (isUnrewritten(error, plan) && error.code === 'BAD_VERSION') this.#extension.noteRefusal()
    else if (isUnrewritten(error, plan)) await this.#extension.untilReady(failures, null)
    else if (isTransientError(error)) await backOffUntilConnected(this.#zk, null, failures)
    else if (isSessionExpiredError(error)) await untilConnected(this.#zk, null)
    else throw error
  }

  /** Deletes the receipt now, instead of at the end of the session. */
  #retire(): void {
    const receipt = this.#receipt
    this.#receipt = null
    if (receipt !== null) deleteOwnEphemeralWithinSessionTimeout(this.#zk, receipt).catch(() => undefined)
  }
}

export function creationOf(directory: string, { prefix, dueMs, data, acl }: NewJob): TransactionOperation {
  const name = dueMs > 0 ? layouts.retryName({ firstName: prefix, attempts: 0, retryAtMs: 0 }, 0, dueMs) : prefix
  return { type: 'create', path: childPath(directory, name), data, mode: 'persistent-sequential', acl }
}

/** The path for each job of a batch. `paths` are those of `plan.added`. A duplicate gets the path of the job with its key. */
function pathsOf(batch: readonly PendingJob[], plan: Plan, paths: readonly (string | null)[]): (string | null)[] {
  if (plan.keysVersion === null) return [...paths]
  const added = new Map(plan.added.map((entry, index) => [entry.key ?? entry, paths[index]]))
  return batch.map((entry) => plan.present.get(entry.key) ?? added.get(entry.key ?? entry) ?? null)
}

/** Splits a batch wherever the ACL changes, and between jobs with and without a key. */
function uniformRuns(batch: readonly PendingJob[]): PendingJob[][] {
  const runs: PendingJob[][] = []
  for (const [index, entry] of batch.entries()) {
    const previous = batch[index - 1]
    if (entry.acl === previous?.acl && (entry.key === null) === (previous.key === null)) runs.at(-1)?.push(entry)
    else runs.push([entry])
  }
  return runs
}

/** Whether a transaction failed because another client has added a key meanwhile. */
function isOvertaken(error: unknown): boolean {
  return error instanceof TransactionError && error.failedIndex === 1 && error.code === 'BAD_VERSION'
}

/** Whether the leader has not looked the keys up: it lacks the extension (`BAD_VERSION`), or its index is not ready. */
function isUnrewritten(error: unknown, { added, keysVersion }: Plan): error is TransactionError {
  const isAtMarker = keysVersion === BY_LEADER && error instanceof TransactionError && error.failedIndex === added.length + 2
  return isAtMarker && (error.code === 'BAD_VERSION' || error.code === 'BAD_ARGUMENTS')
}

/** An upper bound of the data's size in bytes. */
function byteCountMax(data: DataInput): number {
  if (data === null) return 0
  return typeof data === 'string' ? data.length * 3 : data.length
}

/** Whether a transaction failed because its receipt has another version by now, or is gone. */
function isRefusedByReceipt(error: unknown): error is TransactionError {
  return (
    error instanceof TransactionError && error.failedIndex === 0 && (error.code === 'BAD_VERSION' || error.code === 'NO_NODE')
  )
}

function dataSize(entries: readonly PendingJob[]): number {
  return entries.reduce((sum, { data }) => sum + (typeof data === 'string' ? encodeText(data).length : (data?.length ?? 0)), 0)
}

/** Counts the lost connections until it is disposed of. Counting errors would not do, because the client itself resends a write. */
function abortAfterLosses(zk: ZooKeeper, losses: Losses): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController()
  const stop = zk.on('state', ({ state }) => {
    // The client sends no write above a limit that it knows.
    if (state !== 'suspended' || hooksOf(zk).knowsRequestLimit()) return
    if (++losses.count >= LOSSES_MAX) controller.abort()
  })
  return { signal: controller.signal, [Symbol.dispose]: stop }
}

function droppedError(path: string, added: readonly PendingJob[], cause: unknown): ZooKeeperError {
  const write = `a write with ${dataSize(added)} bytes of data, which may exceed the servers' jute.maxbuffer`
  return new ZooKeeperError('CONNECTION_LOSS', `put into ${path}: ${LOSSES_MAX} connections in a row ended on ${write}`, {
    path,
    cause,
  })
}

function unknownOutcome(path: string, cause: unknown): ZooKeeperError {
  const code = isZooKeeperError(cause) && cause.code !== 'NO_NODE' ? cause.code : 'SESSION_EXPIRED'
  const message = `the reply to a put into ${path} was lost, so it is unknown whether the entry was added`
  return new ZooKeeperError(code, message, { path, mayHaveBeenApplied: true, cause })
}
