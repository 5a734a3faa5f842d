// Builds and sends the transactions that claim jobs by their names.

import {
  encodeText,
  isZooKeeperError,
  makeUuid,
  retries,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { readNode } from '../../nodes/directory.ts'
import { EventLoopTurn, unlessAborted } from '../../session/cancellation.ts'
import { backOffUntilConnected, isQuotaOrMemoryError, isTransientError } from '../../session/retry.ts'
import { nodeQuotaAboveReserve, QUOTA_RECHECK_MS, remainingNodeQuota, withFreedQuota } from '../quota-reserve.ts'
import type { Batch, Candidate, Claimed, JobClaims } from '../take/job-claims.ts'
import type { SourceQueue } from '../take/source-queue.ts'
import { logFieldsOf } from '../take/taken-entry.ts'
import type { Waiter } from './client-wait-queue.ts'

/**
 * After this many successful batches in a row, the follow-up reads are sent without waiting for the claims' reply. If the claims then fail,
 * the reads are wasted and cause one extra watch event.
 */
const PIPELINED_FROM = 2
/** A mark, and the space behind it. */
const MARK_LENGTH = 37

/** How long a worker skips a job whose group's node is still there, as it is for a moment after a running job was cancelled. */
const TAKEN_GROUP_MS = 100

const ONCE = { retry: retries.none }
const NO_EXTRAS: Extras = { fence: null, waiter: null }
const NO_DATA = new Uint8Array(0)

/** What a batch's transaction does besides claiming. */
interface Extras {
  /** The versioned write of a queue with limits. If it fails, another worker was faster. It admits only one transaction. */
  readonly fence: ((claimCount: number) => TransactionOperation) | null
  /** The worker's place in the wait queue, which it gives up with the claims, and keeps if it loses the race. */
  readonly waiter: Waiter | null
}

type NamedBatch = Batch & Extras

export class ClaimTransactions {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #claims: JobClaims
  readonly #turn: EventLoopTurn
  #hasWarned = false
  /** The number of consecutive successful transactions. */
  #winCount = 0
  /** When the queue was last found to have no quota. Null if it has one, or may have. */
  #unlimitedAtMs: number | null = null

  constructor(queue: SourceQueue, claims: JobClaims) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#claims = claims
    this.#turn = new EventLoopTurn(this.#zk)
  }

  /** Claims the jobs in one round trip. Rejects only if it got none. */
  async claim(names: readonly layouts.JobName[], signal: AbortSignal, extras: Extras = NO_EXTRAS): Promise<Claimed> {
    const candidates = names.map((name) => this.#claims.candidateOf(name))
    const size = names.length === 1 ? 1 : this.#batchSize(candidates, await unlessAborted(signal, this.remainingQuota()))
    return await this.#claims.collect(candidates, this.#claimInBatches(candidates, size, extras, candidates[0]), signal)
  }

  /** Like `remainingNodeQuota`. A queue that had no quota is checked in the background, so that its claims wait for no further read. */
  async remainingQuota(): Promise<number | null> {
    const checkedMs = this.#unlimitedAtMs
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    if (checkedMs !== null && nowMs - checkedMs < QUOTA_RECHECK_MS) return Number.POSITIVE_INFINITY
    const reading = remainingNodeQuota(this.#zk, this.#queue.home.paths.queue).then((capacity) => {
      this.#unlimitedAtMs = capacity === Number.POSITIVE_INFINITY ? nowMs : null
      return capacity
    })
    if (checkedMs === null) return await reading
    this.#unlimitedAtMs = nowMs
    return Number.POSITIVE_INFINITY
  }

  /** How many of the claims fit into one transaction. */
  #batchSize(candidates: readonly Candidate[], capacity: number | null): number {
    const pathLength = this.#zk.chroot.length + Math.max(...candidates.map(({ path }) => path.length))
    const dataLength = MARK_LENGTH + hooksOf(this.#zk).name.length
    const bySize = queues.CLAIMS_BYTES_MAX / queues.claimBytesOf(pathLength, dataLength, this.#queue.acl)
    const byQuota = nodeQuotaAboveReserve(capacity) / queues.QUOTA_SHARES
    return Math.max(1, Math.floor(Math.min(bySize, byQuota)))
  }

  /** Claims with transactions of up to `size` jobs. At a quota or memory limit, only `head` is tried again. Never rejects. */
  async #claimInBatches(
    all: readonly Candidate[],
    size: number,
    { fence, waiter }: Extras,
    head: Candidate | undefined,
  ): Promise<void> {
    const claiming: Promise<void>[] = []
    for (let start = 0; start < all.length; start += size) {
      const candidates = all.slice(start, start + size) as [Candidate, ...Candidate[]]
      const batch = { candidates, mark: makeUuid(this.#zk.runtime.random), fence, waiter: start === 0 ? waiter : null }
      claiming.push(this.#claimBatch(batch, head))
      if (fence !== null) break
    }
    await Promise.all(claiming)
  }

  async #claimBatch(batch: NamedBatch, head: Candidate | undefined): Promise<void> {
    try {
      await this.#commit(batch).catch((error: unknown) => this.#afterRefusal(batch, head, error))
    } catch (error) {
      for (const candidate of batch.candidates) if (candidate.outcome === 'unclaimed') candidate.outcome = { error }
    }
  }

  async #afterRefusal(batch: NamedBatch, head: Candidate | undefined, error: unknown): Promise<void> {
    const { candidates } = batch
    // The waiter's node uses quota, too.
    if (isQuotaOrMemoryError(error)) batch.waiter?.leave()
    // The refusal may concern only some of the jobs.
    if (candidates.length > 1 && error instanceof TransactionError) return await this.#claimInBatches(candidates, 1, batch, head)
    if (!isQuotaOrMemoryError(error)) throw error
    if (candidates[0] === head) await this.#claimWithoutMark({ ...batch, candidates: [head], mark: '' })
  }

  /** Retries a single claim that a hard quota or the server's memory limit has rejected. Without a mark, it uses no byte quota. */
  async #claimWithoutMark(batch: NamedBatch): Promise<void> {
    const { shared, paths } = this.#queue.home
    const [{ name, claimPath }] = batch.candidates
    if (shared.unmarkedClaims.has(name.name)) return
    shared.unmarkedClaims.add(name.name)
    try {
      if ((await readNode(this.#zk, claimPath, null)) !== null) return
      await withFreedQuota(this.#zk, paths.queue, 'claim an entry', { ownClaims: 0 }, () => this.#commit(batch))
    } finally {
      shared.unmarkedClaims.delete(name.name)
    }
  }

  /** Creates the claims, provided that all jobs still exist. Leaves the candidates unclaimed if another client was faster. */
  async #commit(batch: NamedBatch): Promise<void> {
    const { paths } = this.#queue.home
    let lossCount = 0
    let mayHaveClaimed = false
    let isCounted = true
    for (;;) {
      const departure = batch.waiter?.departure ?? null
      const operations = this.#operationsOf(batch, isCounted, departure)
      const committing = expectingErrors(() => this.#zk.multi(operations, ONCE))
      // The reads are sent one event loop turn later, so that the servers work while they are encoded.
      const reading = this.#winCount < PIPELINED_FROM ? undefined : this.#turn.next.then(() => this.#claims.read(batch))
      try {
        await committing
      } catch (error) {
        this.#winCount = 0
        const failed = error instanceof TransactionError ? operations[error.failedIndex] : undefined
        const isMissing = isZooKeeperError(error, 'NO_NODE')
        const isAtJob = failed?.path.startsWith(`${paths.entries}/`) === true
        const isAtClaim = failed?.path.startsWith(`${paths.claims}/`) === true
        const ofGroup = failed && batch.candidates.find(({ groupPath }) => groupPath === failed.path)
        const isLostRace = isMissing || isZooKeeperError(error, isAtClaim || ofGroup ? 'NODE_EXISTS' : 'BAD_VERSION')
        if (isTransientError(error)) {
          mayHaveClaimed ||= isZooKeeperError(error) && error.mayHaveBeenApplied
          await backOffUntilConnected(this.#zk, null, ++lossCount)
        } else if (failed === departure) batch.waiter?.leave()
        else if (isAtJob && !isMissing && isCounted && batch.candidates.length === 1) {
          // An ACL or a quota rejects the temporary child that counts attempts, so claim the job without counting this attempt.
          isCounted = false
          this.#warnUncounted(batch.candidates[0].path, error)
        } else if (!isLostRace) throw error
        else if (mayHaveClaimed) return await this.#claims.hold(batch, isCounted)
        else if (isAtClaim && isMissing) {
          if (!(await this.#queue.claimsDirectory.create(null))) return
        } else if (ofGroup && isMissing) {
          if (!(await this.#queue.claimsDirectory.createGroups())) return
        } else {
          if (ofGroup) this.#queue.terms.waitFor(ofGroup.name.name, TAKEN_GROUP_MS)
          return
        }
        continue
      }
      this.#winCount += 1
      if (departure !== null) batch.waiter?.noteDeparted()
      return await this.#claims.hold(batch, isCounted, await reading)
    }
  }

  #operationsOf(
    { candidates, mark, fence }: NamedBatch,
    isCounted: boolean,
    departure: TransactionOperation | null,
  ): TransactionOperation[] {
    const data = encodeText(layouts.claimText(mark, hooksOf(this.#zk).name))
    const operations = fence === null ? [] : [fence(candidates.length)]
    for (const { path, claimPath, groupPath } of candidates) {
      const steps = queues.claimOperationsOf({ job: path, claim: claimPath, group: groupPath }, isCounted)
      for (const step of steps) operations.push(this.#operationOf(step, data))
    }
    // It comes last, so that a transaction that is repeated after a lost reply fails at its own claims.
    if (departure !== null) operations.push(departure)
    return operations
  }

  #operationOf({ type, path }: queues.ClaimOperation, data: Uint8Array): TransactionOperation {
    switch (type) {
      case 'claim':
        return { type: 'create', path, data, mode: 'ephemeral', acl: this.#queue.acl }
      case 'create':
        return { type, path, data: NO_DATA }
      case 'delete':
        return { type, path }
      case 'check':
        return { type, path, version: -1 }
    }
  }

  #warnUncounted(path: string, error: unknown): void {
    if (this.#hasWarned || !Number.isFinite(this.#queue.attemptsMax)) return
    this.#hasWarned = true
    const message = 'the servers refuse to count attempts, so this client counts its own attempts in memory'
    loggerOf(this.#zk).warn(message, logFieldsOf(path, error))
  }
}
