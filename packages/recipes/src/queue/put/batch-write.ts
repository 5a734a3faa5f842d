// Adds one batch of jobs exactly once, through lost replies and sessions. `delivery.ts` has its states.

import {
  afterChange,
  isZooKeeperError,
  retries,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { assert } from '@tskeeper/protocol/basics'
import * as layouts from '@tskeeper/protocol/layouts'
import { ensureDirectory, parentPathOf } from '../../nodes/directory.ts'
import {
  backOffUntilConnected,
  isSessionExpiredError,
  isTransientError,
  retryAcrossSessions,
  untilConnected,
} from '../../session/retry.ts'
import type { ReplyRights } from '../calls/reply-rights.ts'
import type { Waiter } from '../fallback/client-wait-queue.ts'
import type { QueueExtension } from '../queue-extension.ts'
import { type Batch, dataSize } from './batches.ts'
import { type Attempt, type Delivery, deliveryAfter, isOvertaken, isUnrewritten, type Plan, UNSENT } from './delivery.ts'
import { BY_LEADER, type JobKeys, type KeyLookup, LOOKUP_BY_LEADER } from './job-keys.ts'
import { creationOf, isPlain, keysOf, markerFor, replyCreationsOf } from './new-job.ts'
import { isRefusedByReceipt, type ReceiptKeeper } from './receipt.ts'

/**
 * A server that reports no request limit drops the connection at a longer write. So after this many lost connections in a row, a batch
 * is split, and a single job with more than `SMALL_DATA_BYTES` is given up. No usable server refuses a smaller one.
 */
export const LOSSES_MAX = 5
export const SMALL_DATA_BYTES = 1024
/** Stands for the path of a job that the leader has left out, because its key was taken. */
export const DUPLICATE = ''

/** The queue that a client writes to. */
export interface Target {
  readonly zk: ZooKeeper
  readonly entries: string
  readonly receipts: string
  readonly extension: QueueExtension
  readonly keys: JobKeys
  readonly receipt: ReceiptKeeper
  readonly replyRights: ReplyRights
}

/** For each job its path, `DUPLICATE`, or null if the reply was lost and the job was already consumed. */
type Paths = readonly (string | null)[]

export class BatchWrite {
  readonly #target: Target
  readonly #batch: Batch
  /** Whether the quota has room for a node in the producers' wait queue. */
  readonly #hasRoom: boolean
  /** Whether the batch is large enough that a server could drop the connection for its size. */
  readonly #mayBeTooLarge: boolean
  #delivery: Delivery = UNSENT
  /** The connections that have ended in a row on this batch. */
  #lossCount = 0

  constructor(target: Target, batch: Batch, hasRoom: boolean) {
    this.#target = target
    this.#batch = batch
    this.#hasRoom = hasRoom
    this.#mayBeTooLarge = batch.length > 1 || dataSize(batch) > SMALL_DATA_BYTES
  }

  /** Returns no paths if all callers have cancelled, and the batch was certainly not added. */
  async run(): Promise<Paths> {
    try {
      for (let failures = 1; ; failures += 1) {
        const delivery = this.#delivery
        const paths = await (delivery.kind === 'unsent' ? this.#sendNew(failures) : this.#send(delivery.attempt, null, failures))
        if (paths !== null) return paths
      }
    } catch (error) {
      if (this.#delivery.kind === 'unsent') throw error
      // Discard the receipt, whose version is now unknown. Otherwise a later batch would take BAD_VERSION as proof of its own success.
      this.#target.receipt.retire()
      if (isZooKeeperError(error, 'CONNECTION_LOSS')) throw afterChange(error, 'the entry may have been added')
      throw unknownOutcome(this.#target.entries, error)
    }
  }

  /** Plans a transaction and sends it. Returns null if another try is needed. */
  async #sendNew(failures: number): Promise<Paths | null> {
    assert(this.#delivery.kind === 'unsent', 'a batch in doubt must keep its plan')
    const { keys, receipt: keeper, extension, replyRights } = this.#target
    const batch = this.#batch
    if (this.#isUnwanted) return []
    if (!batch.every(isPlain) && !extension.allowsGroups) await extension.requireGroups()
    const call = batch.find(({ reply }) => reply !== null)
    if (call !== undefined && !replyRights.areProven) await replyRights.prove(call.acl)
    const receipt = keeper.current ?? (await keeper.make(batch[0]?.acl ?? []))
    const keyed = batch.find(({ key }) => key !== null)
    if (keyed === undefined) return await this.#sendIfWanted({ plan: { added: batch, lookup: null }, receipt }, null, failures)
    const isByLeader = await keys.areKnownToLeader()
    using waiter = keys.hasRivals && !isByLeader ? await keys.untilTurn(keyed.acl, this.#hasRoom) : null
    const lookup = isByLeader ? LOOKUP_BY_LEADER : await keys.lookUp(keysOf(batch))
    return await this.#sendIfWanted({ plan: planOf(batch, lookup), receipt }, waiter, failures)
  }

  get #isUnwanted(): boolean {
    return this.#batch.every((job) => job.signal?.aborted)
  }

  #sendIfWanted(attempt: Attempt, waiter: Waiter | null, failures: number): Paths | Promise<Paths | null> {
    return this.#isUnwanted ? [] : this.#send(attempt, waiter, failures)
  }

  /** Returns null if another try is needed. */
  async #send(attempt: Attempt, waiter: Waiter | null, failures: number): Promise<Paths | null> {
    try {
      const committing = attempt.plan.added.length === 0 ? [] : this.#commit(attempt)
      waiter?.leave()
      return pathsOf(this.#batch, attempt.plan, await committing)
    } catch (error) {
      this.#delivery = deliveryAfter(this.#delivery, attempt, error)
      if (this.#lossCount >= LOSSES_MAX) return await this.#giveUp(error)
      if (!isZooKeeperError(error, 'CONNECTION_LOSS')) this.#lossCount = 0
      if (!isRefusedByReceipt(error)) await this.#prepareNextTry(attempt.plan, error, failures)
      else if (this.#delivery.kind === 'unsent') this.#target.receipt.forget(attempt.receipt.path)
      else return await this.#lookFor(attempt, error)
      return null
    }
  }

  async #commit({ plan, receipt }: Attempt): Promise<Paths> {
    const { zk, entries, receipts } = this.#target
    const { added, lookup } = plan
    const operations: TransactionOperation[] = [{ type: 'set', path: receipt.path, data: '', version: receipt.version }]
    if (lookup !== null) operations.push({ type: 'set', path: receipts, data: '', version: lookup.keysVersion })
    const firstJob = operations.length
    for (const job of added) operations.push(creationOf(entries, job))
    operations.push(...replyCreationsOf(added))
    if (lookup?.keysVersion === BY_LEADER) operations.push({ type: 'check', path: entries, version: markerFor(added) })
    using limit = this.#mayBeTooLarge ? this.#abortAfterLosses() : null
    const options = limit === null ? { retry: retries.none } : { retry: retries.none, signal: limit.signal }
    const results = await expectingErrors(() => zk.multi(operations, options))
    receipt.version = (receipt.version + 1) | 0
    return results.slice(firstJob, firstJob + added.length).map((result) => (result.type === 'create' ? result.path : DUPLICATE))
  }

  /** Counts the lost connections until it is disposed of. Counting errors would not do, because the client itself resends a write. */
  #abortAfterLosses(): Disposable & { readonly signal: AbortSignal } {
    const { zk } = this.#target
    const controller = new AbortController()
    const stop = zk.on('state', ({ state }) => {
      // The client sends no write above a limit that it knows.
      if (state !== 'suspended' || hooksOf(zk).knowsRequestLimit()) return
      this.#lossCount += 1
      if (this.#lossCount >= LOSSES_MAX) controller.abort()
    })
    return { signal: controller.signal, [Symbol.dispose]: stop }
  }

  /** Ends a batch on which too many connections were lost. Rejects, unless one of its tries turns out to have been applied. */
  async #giveUp(cause: unknown): Promise<Paths> {
    if (this.#batch.length === 1) throw droppedError(this.#target.entries, this.#batch, cause)
    if (this.#delivery.kind === 'in doubt') {
      const { attempt } = this.#delivery
      const refusal = await this.#target.receipt.revoke(attempt.receipt)
      if (refusal !== null) return await this.#lookFor(attempt, refusal)
      this.#delivery = UNSENT
    }
    throw new ZooKeeperError('REQUEST_TOO_LARGE', 'the batch may be too large, so its entries are added one by one')
  }

  /** Finds the paths of a batch whose reply was lost, after its receipt has refused the next write. */
  async #lookFor({ plan, receipt }: Attempt, refusal: TransactionError): Promise<Paths> {
    assert(this.#delivery.kind === 'in doubt', 'only a batch in doubt can have been added')
    const { zk, entries, keys } = this.#target
    const isAdded = refusal.code === 'BAD_VERSION'
    if (isAdded) receipt.version = (receipt.version + 1) | 0
    else this.#target.receipt.forget(receipt.path)
    await retryAcrossSessions(zk, null, () => zk.sync(entries))
    const jobs = plan.added.map(({ prefix, key }) => ({ id: layouts.jobIdOf(prefix), key }))
    const ids = jobs.map(({ id }) => id)
    const own = await keys.find('id', ids)
    // Without the receipt, missing jobs are ambiguous: they were never added, or all have been consumed.
    if (!isAdded && own.size === 0) throw refusal
    // The leader may have found a key taken.
    const others = await keys.find('key', keysOf(jobs.filter(({ id }) => !own.has(id))))
    const paths = jobs.map(({ id, key }) => own.get(id) ?? others.get(key) ?? null)
    return pathsOf(this.#batch, plan, paths)
  }

  async #prepareNextTry(plan: Plan, error: unknown, failures: number): Promise<void> {
    const { zk, entries, extension, keys } = this.#target
    const isDirectoryMissing = error instanceof TransactionError && error.code === 'NO_NODE' && error.failedIndex > 0
    const call = isDirectoryMissing ? this.#batch.find(({ reply }) => reply === error.path) : undefined
    if (call?.reply) await ensureDirectory(zk, parentPathOf(call.reply), call.acl, null)
    else if (isDirectoryMissing) await ensureDirectory(zk, entries, this.#batch[0]?.acl ?? [], null)
    else if (isOvertaken(error)) keys.hasRivals = true
    else if (isUnrewritten(error, plan) && error.code === 'BAD_VERSION') extension.noteRefusal()
    else if (isUnrewritten(error, plan)) await extension.untilReady(failures, null)
    else if (isTransientError(error)) await backOffUntilConnected(zk, null, failures)
    else if (isSessionExpiredError(error)) await untilConnected(zk, null)
    else throw error
  }
}

/** Leaves out the jobs whose key is already in the queue, or earlier in the batch. */
function planOf(batch: Batch, lookup: KeyLookup): Plan {
  const taken = new Set(lookup.present.keys())
  const added = batch.filter(({ key }) => {
    if (key === null) return true
    if (taken.has(key)) return false
    taken.add(key)
    return true
  })
  return { added, lookup }
}

/** The path for each job of a batch. `paths` are those of `plan.added`. A duplicate gets the path of the job with its key. */
function pathsOf(batch: Batch, { added, lookup }: Plan, paths: Paths): Paths {
  if (lookup === null) return paths
  const pathOf = new Map(added.map((job, index) => [job.key ?? job, paths[index]]))
  return batch.map((job) => lookup.present.get(job.key) ?? pathOf.get(job.key ?? job) ?? null)
}

function droppedError(path: string, batch: Batch, cause: unknown): ZooKeeperError {
  const write = `a write with ${dataSize(batch)} bytes of data, which may exceed the servers' jute.maxbuffer`
  const message = `put into ${path}: ${LOSSES_MAX} connections in a row ended on ${write}`
  return new ZooKeeperError('CONNECTION_LOSS', message, { path, cause })
}

function unknownOutcome(path: string, cause: unknown): ZooKeeperError {
  const code = isZooKeeperError(cause) && cause.code !== 'NO_NODE' ? cause.code : 'SESSION_EXPIRED'
  const message = `the reply to a put into ${path} was lost, so it is unknown whether the entry was added`
  return new ZooKeeperError(code, message, { path, mayHaveBeenApplied: true, cause })
}
