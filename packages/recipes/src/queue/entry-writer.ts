// Adds entries to a queue exactly once, even if replies are lost.
//
// Looking for the entry afterwards is not enough: a consumer may already have finished it, and it would be added twice. So each
// transaction that adds entries also makes a versioned write to the client's receipt, an ephemeral node. After a lost reply the
// client repeats the same transaction. It succeeds if the first one was not applied, and fails with BAD_VERSION if it was.
//
// The receipt allows only one transaction at a time. Entries that are put meanwhile are batched into the next one.
//
// An entry with a deduplication key is added only if a list of the entries lacks that key. The transaction raises the version of the
// receipts' directory, so it fails if another client has added a key since the list. The client's own receipt keeps that directory
// from being deleted and created again with the same version.

import {
  type Acl,
  type DataInput,
  isZooKeeperError,
  makeUuid,
  retries,
  TransactionError,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { checks } from '../arguments.ts'
import { childPath, ensureDirectory, listDirectory } from '../line/directory.ts'
import { createEphemeral } from '../line/ephemeral.ts'
import { childrenOrNone, deleteInSession } from '../line/protected-create.ts'
import { pause, unlessAborted } from '../session/cancellation.ts'
import { asUncertain } from '../session/changes.ts'
import { isSessionOver, isTransient, persevereAcrossSessions, recover, untilConnected } from '../session/persevere.ts'
import { keyMarkOf } from './entry-name.ts'
import { SpareRoom } from './spare-room.ts'

/** A new entry. */
export interface NewEntry {
  /** The text between the entry's unique prefix and its number. */
  readonly kind: string
  /** The `keyMark` of its deduplication key, or null. */
  readonly key: string | null
  readonly data: DataInput
  readonly acl: readonly Acl[]
}

/** An entry whose `put` has not settled yet. */
interface PendingEntry extends NewEntry {
  /** Aborted when the caller cancels. */
  readonly signal: AbortSignal
  /** The name without the number. */
  readonly prefix: string
  /** Gets the entry's path, or null if the reply was lost and the entry was already consumed. */
  readonly resolve: (path: string | null) => void
  readonly reject: (error: unknown) => void
}

/** The entries that a transaction adds. */
interface Plan {
  readonly added: readonly PendingEntry[]
  /** The paths of the queue's entries, by their keys. */
  readonly present: ReadonlyMap<string | null, string>
  /** The version of the receipts' directory before the entries were listed. Null for a batch without keys. */
  readonly keysVersion: number | null
}

interface Receipt {
  readonly path: string
  readonly sessionId: bigint
  version: number
}

/** The limits of one transaction, far below the servers' request size limit. */
const BATCH_ENTRIES_MAX = 64
const BATCH_BYTES_MAX = 16 * 1024
/** With room for fewer nodes below a hard quota, entries are not batched. It covers simultaneous batches of 16 producers. */
const BATCH_ROOM_MIN = 16 * BATCH_ENTRIES_MAX
/** The longest pause after another producer was faster. It is short, because a producer that waits longer keeps losing. */
const OVERTAKEN_MS_MAX = 20
/** The most queues in which a client keeps a receipt. Beyond that, the least recently used receipt is deleted. */
const WRITERS_MAX = 64

const writersOfClient = new WeakMap<ZooKeeper, Map<string, EntryWriter>>()

/** Adds entries to one queue for one client. */
export class EntryWriter {
  readonly #zk: ZooKeeper
  readonly #entries: string
  readonly #receipts: string
  readonly #pending: PendingEntry[] = []
  readonly #spare: SpareRoom
  /** `forbidden` if an ACL keeps this client from using spare nodes. */
  #spareState: 'missing' | 'reserved' | 'forbidden' = 'missing'
  /** The spare node that each transaction checks. */
  #sparePath = ''
  #isWriting = false
  #receipt: Receipt | null = null

  private constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#entries = `${path}/entries`
    this.#receipts = `${path}/receipts`
    this.#spare = new SpareRoom(zk, path)
  }

  /** Returns the client's writer for a queue. All queue objects for the path share it, so there is only one receipt. */
  static of(zk: ZooKeeper, path: string): EntryWriter {
    const writers = writersOfClient.get(zk) ?? new Map<string, EntryWriter>()
    writersOfClient.set(zk, writers)
    const writer = writers.get(path) ?? new EntryWriter(zk, path)
    // Reinsert, to keep the map in least-recently-used order.
    writers.delete(path)
    writers.set(path, writer)
    for (const [other, candidate] of writers) {
      if (writers.size <= WRITERS_MAX) break
      if (candidate.#isWriting || candidate === writer) continue
      candidate.#retire()
      writers.delete(other)
    }
    return writer
  }

  /**
   * Adds an entry and returns its path, or null if the reply was lost and the entry was already consumed. Rejects with
   * `mayHaveBeenApplied` if the reply was lost with the session and the entry is missing, or if the signal is aborted while the
   * transaction is in flight.
   */
  async add(entry: NewEntry, signal: AbortSignal): Promise<string | null> {
    signal.throwIfAborted()
    const prefix = `_c_${makeUuid(this.#zk.runtime.random)}-${entry.key ?? ''}${entry.kind}`
    const adding = new Promise<string | null>((resolve, reject) => {
      this.#pending.push({ ...entry, prefix, signal, resolve, reject })
      if (!this.#isWriting) void this.#writePending()
    })
    try {
      return await unlessAborted(signal, adding)
    } catch (error) {
      if (!signal.aborted) throw error
      const index = this.#pending.findIndex((pending) => pending.prefix === prefix)
      if (index < 0) throw asUncertain(error, this.#entries)
      this.#pending.splice(index, 1)
      throw error
    }
  }

  /** Never rejects. Each entry's outcome goes to its own promise. */
  async #writePending(): Promise<void> {
    this.#isWriting = true
    while (this.#pending.length > 0) {
      const batch = this.#takeBatch(this.#pending.length > 1 && (await this.#hasRoomForBatch()) ? BATCH_ENTRIES_MAX : 1)
      try {
        const paths = await this.#writeWithinQuota(batch)
        for (const [index, entry] of batch.entries()) entry.resolve(paths[index] ?? null)
      } catch (error) {
        for (const entry of batch) entry.reject(error)
      }
    }
    this.#isWriting = false
  }

  /** A batch that exceeds a quota would use up the consumers' room: see `spare-room.ts`. */
  async #hasRoomForBatch(): Promise<boolean> {
    const room = checks.hooksOf(this.#zk)?.quotaRoom(this.#entries)
    return room === undefined || (await room.catch(() => 0)) >= BATCH_ROOM_MIN
  }

  /** Takes the next batch. Its entries share one ACL, so that a refused ACL does not fail entries with another. All or none have keys. */
  #takeBatch(countMax: number): PendingEntry[] {
    const [first] = this.#pending
    let count = 0
    for (let byteCount = 0; count < countMax; count += 1) {
      const entry = this.#pending[count]
      if (entry === undefined || entry.acl !== first?.acl || (entry.key === null) !== (first.key === null)) break
      byteCount += byteCountMax(entry.data)
      if (count > 0 && byteCount > BATCH_BYTES_MAX) break
    }
    return this.#pending.splice(0, count)
  }

  /** If a quota is too small for the spare nodes, an empty queue still takes an entry. */
  async #writeWithinQuota(batch: readonly PendingEntry[]): Promise<(string | null)[]> {
    try {
      return await this.#write(batch, true)
    } catch (error) {
      if (!isZooKeeperError(error, 'QUOTA_EXCEEDED') || error.mayHaveBeenApplied) throw error
      const isEmpty = await this.#zk.exists(this.#entries).then(
        (stat) => (stat?.numChildren ?? 0) === 0,
        () => false,
      )
      if (!isEmpty) throw error
      await this.#spare.free()
      await this.#spare.freeDirectories()
      this.#spareState = 'missing'
      return await this.#write(batch, false)
    }
  }

  async #reserve(acl: readonly Acl[]): Promise<void> {
    try {
      this.#sparePath = await this.#spare.reserve(acl)
      this.#spareState = 'reserved'
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      this.#spareState = 'forbidden'
    }
  }

  async #write(batch: readonly PendingEntry[], needsSpare: boolean): Promise<(string | null)[]> {
    let isLost = false
    let plan: Plan | null = null
    try {
      for (let failures = 1; ; failures += 1) {
        // Stop retrying if all callers have cancelled and the batch was certainly not added.
        if (!isLost && batch.every((entry) => entry.signal.aborted)) return []
        if (needsSpare && this.#spareState === 'missing') await this.#reserve(batch[0]?.acl ?? [])
        const receipt = this.#receipt ?? (await this.#makeReceipt(batch))
        // After a lost reply, the same transaction must be repeated.
        if (!isLost || plan === null) plan = await this.#plan(batch)
        try {
          return pathsOf(batch, plan, plan.added.length === 0 ? [] : await this.#commit(plan, receipt))
        } catch (error) {
          isLost ||= isZooKeeperError(error) && error.mayHaveBeenApplied
          // The receipt has passed its check, so no earlier attempt was applied.
          if (isOvertaken(error)) isLost = false
          if (!isRefusedByReceipt(error)) await this.#prepareNextAttempt(batch, error, failures)
          else if (!isLost) this.#receipt = null
          else return pathsOf(batch, plan, await this.#lookFor(plan.added, receipt, error))
        }
      }
    } catch (error) {
      throw isLost ? unknownOutcome(this.#entries, error) : error
    }
  }

  async #makeReceipt([first]: readonly PendingEntry[]): Promise<Receipt> {
    for (;;) {
      const create = { path: childPath(this.#receipts, makeUuid(this.#zk.runtime.random)), data: '', acl: first?.acl ?? [] }
      const stat = await persevereAcrossSessions(this.#zk, null, () => createEphemeral(this.#zk, create, null))
      if (stat === null) continue
      this.#receipt = { path: create.path, sessionId: stat.ephemeralOwner, version: stat.version }
      return this.#receipt
    }
  }

  /** Leaves out the entries whose keys are in the queue, or earlier in the batch. */
  async #plan(batch: readonly PendingEntry[]): Promise<Plan> {
    if (batch[0]?.key === null) return { added: batch, present: new Map(), keysVersion: null }
    // Without `sync`, a server that lags could still list a finished entry, and the new job would be lost.
    const [, stat] = await persevereAcrossSessions(this.#zk, null, () =>
      Promise.all([this.#zk.sync(this.#receipts), this.#zk.exists(this.#receipts)]),
    )
    const names = await listDirectory(this.#zk, this.#entries, null)
    const present = new Map(names.map((name) => [keyMarkOf(name), childPath(this.#entries, name)]))
    const added = batch.filter((entry) => !present.has(entry.key) && entry === batch.find(({ key }) => key === entry.key))
    return { added, present, keysVersion: stat?.version ?? 0 }
  }

  async #commit({ added, keysVersion }: Plan, receipt: Receipt): Promise<(string | null)[]> {
    const transaction = this.#zk.transaction().set(receipt.path, '', { version: receipt.version })
    if (keysVersion !== null) transaction.set(this.#receipts, '', { version: keysVersion })
    if (this.#spareState === 'reserved') transaction.check(this.#sparePath, -1)
    for (const { prefix, data, acl } of added) {
      transaction.create(childPath(this.#entries, prefix), data, { mode: 'persistent-sequential', acl })
    }
    const results = await transaction.commit({ retry: retries.none })
    receipt.version = (receipt.version + 1) | 0
    return results.slice(-added.length).map((result) => (result.type === 'create' ? result.path : null))
  }

  /** Finds the paths of a batch whose reply was lost, after the receipt check has refused the retry. */
  async #lookFor(batch: readonly PendingEntry[], receipt: Receipt, refusal: TransactionError): Promise<(string | null)[]> {
    const isAdded = refusal.code === 'BAD_VERSION'
    if (isAdded) receipt.version = (receipt.version + 1) | 0
    else this.#receipt = null
    const names = await persevereAcrossSessions(this.#zk, null, async () => {
      await this.#zk.sync(this.#entries)
      return childrenOrNone(this.#zk, this.#entries)
    })
    const found = batch.map(({ prefix }) => names.find((name) => name.includes(prefix)))
    // Without the receipt, missing entries are ambiguous: they were never added, or all have been consumed.
    if (!isAdded && found.every((name) => name === undefined)) throw refusal
    return found.map((name) => (name === undefined ? null : childPath(this.#entries, name)))
  }

  async #prepareNextAttempt(batch: readonly PendingEntry[], error: unknown, failures: number): Promise<void> {
    const isDirectoryMissing = error instanceof TransactionError && error.code === 'NO_NODE' && error.failedIndex > 0
    const isSpare = error instanceof TransactionError && error.path === this.#sparePath
    if (isSpare) this.#spareState = error.code === 'NO_NODE' ? 'missing' : 'forbidden'
    else if (isDirectoryMissing) await ensureDirectory(this.#zk, this.#entries, batch[0]?.acl ?? [], null)
    else if (isOvertaken(error))
      await pause(this.#zk, this.#zk.runtime.random.next() * Math.min(failures, OVERTAKEN_MS_MAX), null)
    else if (isTransient(error)) await recover(this.#zk, null, failures)
    else if (isSessionOver(error)) await untilConnected(this.#zk, null)
    else throw error
  }

  /** Deletes the receipt and the spare nodes now, instead of at the end of the session. */
  #retire(): void {
    if (this.#spareState === 'reserved') void this.#spare.free()
    const receipt = this.#receipt
    this.#receipt = null
    if (receipt !== null) deleteInSession(this.#zk, receipt.path, receipt.sessionId).catch(() => undefined)
  }
}

/** The path for each entry of a batch. `paths` are those of `plan.added`. A duplicate gets the path of the entry with its key. */
function pathsOf(batch: readonly PendingEntry[], plan: Plan, paths: readonly (string | null)[]): (string | null)[] {
  if (plan.keysVersion === null) return [...paths]
  return batch.map(({ key }) => plan.present.get(key) ?? paths[plan.added.findIndex((entry) => entry.key === key)] ?? null)
}

/** Whether a transaction failed because another client has added a key meanwhile. */
function isOvertaken(error: unknown): boolean {
  return error instanceof TransactionError && error.failedIndex === 1 && error.code === 'BAD_VERSION'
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

function unknownOutcome(path: string, cause: unknown): ZooKeeperError {
  const code = isZooKeeperError(cause) && cause.code !== 'NO_NODE' ? cause.code : 'SESSION_EXPIRED'
  const message = `the reply to a put into ${path} was lost, so it is unknown whether the entry was added`
  return new ZooKeeperError(code, message, { path, mayHaveBeenApplied: true, cause })
}
