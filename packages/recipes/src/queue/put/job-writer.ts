// Adds one client's jobs to a queue, in the order of their puts. The puts of one turn of the event loop share a transaction. The receipt
// allows only one at a time, so jobs that are put meanwhile are batched into the next one.

import { isZooKeeperError, type Stat, type ZooKeeper } from '@tskeeper/client'
import { rootClientOf } from '../../nodes/directory.ts'
import { EventLoopTurn, unlessAborted } from '../../session/cancellation.ts'
import { markMaybeApplied } from '../../session/write-outcome-tracker.ts'
import { ReplyRights } from '../calls/reply-rights.ts'
import { sendAtEndOfTurn } from '../end-of-turn.ts'
import { BACKLOG_TESTED_MAX, warnIfQueueTooLong } from '../fallback/backlog-cache.ts'
import { QueueExtension } from '../queue-extension.ts'
import { QueueHome } from '../queue-home.ts'
import { nodeQuotaAboveReserve, quotaErrorForPut, remainingNodeQuota } from '../quota-reserve.ts'
import { BatchWrite, DUPLICATE, type Target } from './batch-write.ts'
import { BATCH_JOBS_MAX, type Batch, type PendingJob, takeBatch, uniformRuns } from './batches.ts'
import { JobKeys } from './job-keys.ts'
import { extraNodesOf, keysOf, type NewJob } from './new-job.ts'
import { ReceiptKeeper } from './receipt.ts'

/** A batch uses only a share of the remaining quota, so that the batches of this many producers fit at once. */
const PRODUCERS_MAX = 16
/** If the quota allows fewer new nodes than this, each transaction waits for a fresh quota read instead of using the previous one. */
const NEAR_QUOTA = 64
/** The most queues in which a client keeps a receipt. Beyond that, the least recently used receipt is deleted. */
const WRITERS_MAX = 64

const writersOfClient = new WeakMap<ZooKeeper, Map<string, JobWriter>>()

export class JobWriter implements Target {
  readonly zk: ZooKeeper
  readonly entries: string
  readonly receipts: string
  readonly extension: QueueExtension
  readonly keys: JobKeys
  readonly receipt: ReceiptKeeper
  readonly replyRights: ReplyRights
  readonly #path: string
  readonly #pending = new Set<PendingJob>()
  /** For each deduplication key, a promise that resolves when all its puts have settled, including cancelled ones. */
  readonly #keyed = new Map<string, Promise<void>>()
  /** The free nodes under a hard count quota when it was last read. Null if unknown. */
  #capacity: number | null = null
  #isWriting = false
  /** The acknowledgements that use this writer's receipt. */
  #holderCount = 0

  private constructor(zk: ZooKeeper, path: string) {
    this.zk = zk
    this.#path = path
    const home = new QueueHome(zk, path)
    this.entries = home.paths.entries
    this.receipts = home.paths.receipts
    this.extension = new QueueExtension(home)
    this.keys = new JobKeys(home, this.extension)
    this.receipt = new ReceiptKeeper(zk, this.receipts)
    this.replyRights = new ReplyRights(home)
  }

  /** Returns the client's writer for a queue. All queue objects for the path share it, so there is only one receipt. */
  static of(zk: ZooKeeper, path: string): JobWriter {
    const writers = writersOfClient.getOrInsertComputed(rootClientOf(zk), () => new Map<string, JobWriter>())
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
      if (candidate.#isWriting || candidate.#holderCount > 0 || candidate.receipt.isMaking) {
        // Move the busy writer to the end and stop evicting. Otherwise, with many busy queues, each put would scan all writers.
        writers.set(other, candidate)
        break
      }
      candidate.receipt.retire()
    }
    return writer
  }

  /**
   * Adds a job and returns its path, or null if the reply was lost and the job was already consumed. Rejects with
   * `mayHaveBeenApplied` if the reply was lost with the session and the job is missing, or if the signal is aborted while the
   * transaction is in flight.
   */
  async add(job: NewJob, signal: AbortSignal | null): Promise<string | null> {
    signal?.throwIfAborted()
    const { promise: adding, resolve, reject } = Promise.withResolvers<string | null>()
    const { prefix, dueMs, key, group, reply, data, acl } = job
    const pending: PendingJob = { prefix, dueMs, key, group, reply, data, acl, signal, resolve, reject }
    this.#pending.add(pending)
    if (key !== null) this.#trackKey(key, adding)
    if (!this.#isWriting) this.#writeSoon()
    try {
      return await unlessAborted(signal, adding)
    } catch (error) {
      if (!signal?.aborted) throw error
      const wasWaiting = this.#pending.delete(pending)
      if (!wasWaiting && reply !== null) this.#trackKey(reply, adding)
      if (!wasWaiting) throw markMaybeApplied(error, this.entries)
      resolve(null)
      throw error
    }
  }

  /** Resolves when no earlier call can still add a job with this `keyPrefix`, or a cancelled one with this path of its reply. */
  settled(key: string): Promise<unknown> {
    return this.#keyed.get(key) ?? Promise.resolve()
  }

  /** Keeps the writer and its receipt from being evicted, until the result is disposed. */
  hold(): Disposable {
    this.#holderCount += 1
    const release = (): void => {
      this.#holderCount -= 1
    }
    return { [Symbol.dispose]: release }
  }

  #trackKey(key: string, adding: Promise<unknown>): void {
    const settled: Promise<void> = Promise.allSettled([this.settled(key), adding]).then(() => {
      if (this.#keyed.get(key) === settled) this.#keyed.delete(key)
    })
    this.#keyed.set(key, settled)
  }

  get #isNearQuota(): boolean {
    return (this.#capacity ?? 0) < NEAR_QUOTA
  }

  #writeSoon(): void {
    this.#isWriting = true
    sendAtEndOfTurn(this.zk, () => void this.#writePending())
  }

  /** Never rejects: each job's outcome goes to its own promise. */
  async #writePending(): Promise<void> {
    if (this.#pending.size > 0) await this.#writeBatch()
    if (this.#pending.size > 0) this.#writeSoon()
    else this.#isWriting = false
  }

  async #writeBatch(): Promise<void> {
    // A put that a handler leaves behind must follow the acknowledgement of its job, which may have the same key.
    if (this.#keyed.size > 0) await new EventLoopTurn(this.zk).next
    const countMax = Math.min(this.#pending.size, BATCH_JOBS_MAX)
    const reading = remainingNodeQuota(this.zk, this.#path)
    if (this.#isNearQuota) this.#capacity = await reading
    const [first] = this.#pending
    const capacity = this.#capacity === null || first === undefined ? this.#capacity : this.#capacity - extraNodesOf(first)
    const spare = nodeQuotaAboveReserve(capacity)
    const refusal = capacity !== null && spare < 0 ? await this.#quotaError(capacity) : null
    const share = Math.max(1, Math.floor(spare / PRODUCERS_MAX))
    const count = refusal === null ? Math.min(countMax, share) : countMax
    await this.#settle(takeBatch(this.#pending, count), refusal)
    this.#capacity = await reading
  }

  /** Settles each put of the batch. With a `refusal`, it adds no job. Never rejects. */
  async #settle(batch: Batch, refusal: unknown): Promise<void> {
    try {
      await (refusal === null ? this.#write(batch) : this.#refuse(batch, refusal))
    } catch (error) {
      const parts = error === refusal ? [batch] : partsToRetry(batch, error)
      if (parts.length > 1) for (const part of parts) await this.#settle(part, refusal)
      else for (const job of batch) job.reject(error)
    }
  }

  async #write(batch: Batch): Promise<void> {
    const paths = await new BatchWrite(this, batch, !this.#isNearQuota).run()
    const duplicates: PendingJob[] = []
    for (const [index, job] of batch.entries()) {
      if (paths[index] === DUPLICATE) duplicates.push(job)
      else job.resolve(paths[index] ?? null)
    }
    if (duplicates.length > 0) await this.#settleDuplicates(duplicates)
    // Check the queue's length once per 10,000 jobs. Using the sequence number keeps that rate for any number of producers.
    if (paths.some((path) => path?.endsWith('9999'))) this.#checkLength()
  }

  /** Looks up the jobs that had the keys. If one has ended since, its key is free, so the put is made again. Never rejects. */
  async #settleDuplicates(batch: Batch): Promise<void> {
    try {
      const rest = resolvePresent(batch, await this.keys.find('key', keysOf(batch)))
      if (rest.length > 0) await this.#settle(rest, null)
    } catch (error) {
      for (const job of batch) job.reject(error)
    }
  }

  #checkLength(): void {
    // A member's index has no such limit.
    const check = async (stat: Stat | null): Promise<void> => {
      const size = stat?.numChildren ?? 0
      if (size > BACKLOG_TESTED_MAX && !(await this.extension.probe(null))) warnIfQueueTooLong(this.zk, this.entries, size)
    }
    this.zk
      .exists(this.entries)
      .then(check)
      .catch(() => undefined)
  }

  /** The error for the next put if it would use the workers' reserve, or null. */
  async #quotaError(capacity: number): Promise<unknown> {
    const [first] = this.#pending
    if (first === undefined) return null
    const receiptNodes = this.receipt.current === null ? 1 : 0
    return await quotaErrorForPut(this.zk, this.#path, capacity - receiptNodes, first.acl)
  }

  /** Rejects with the quota error `refusal`. Duplicates of queued jobs need no quota, so they first resolve with the existing paths. */
  async #refuse(batch: Batch, refusal: unknown): Promise<never> {
    const keys = keysOf(batch)
    if (keys.length > 0) resolvePresent(batch, (await this.keys.lookUp(keys)).present)
    throw refusal
  }
}

/** Resolves the puts whose keys are present, and returns the others. */
function resolvePresent(batch: Batch, present: ReadonlyMap<string | null, string>): Batch {
  for (const { key, resolve } of batch) if (present.has(key)) resolve(present.get(key) ?? null)
  return batch.filter(({ key }) => !present.has(key))
}

/** Splits a failed batch, so that its size, an invalid ACL or a permission that only keyed jobs need does not fail the rest. */
function partsToRetry(batch: Batch, error: unknown): Batch[] {
  if (!isZooKeeperError(error) || error.mayHaveBeenApplied) return [batch]
  return error.code === 'REQUEST_TOO_LARGE' ? batch.map((job) => [job]) : uniformRuns(batch)
}
