// The lease that a program holds. It wraps the lease that the recipes work with, and so can tell whether the program has looked at it.
//
// A block under `await using` that never looks at its lease would overlap with the next holder, and end as if all was well. So disposing
// rejects with `LEASE_LOST`, unless the program knows of the loss, or takes care of it.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import type { CleanupOptions } from '../session/cancellation.ts'
import { type Lease, type Loss, makeOwnGetters } from './lease.ts'

/** A lease of the recipes themselves. */
export interface InnerLease extends Lease {
  /** The parts of a `MultiLock`'s lease. */
  readonly lockLeases?: readonly Lease[] | undefined
  /** False if reading `fencingToken` throws. */
  readonly hasToken?: boolean
  /** Whether a call has rejected because this lease was lost. Only a lease that several acquisitions share knows that. */
  readonly isLossReported?: boolean
  startAudit(): () => Promise<Loss> | Loss
  toJSON(key?: string): object
}

/** What a disposal needs to report a loss. */
interface Unwatched {
  readonly zk: ZooKeeper
  readonly verdict: () => Promise<Loss> | Loss
  /** The client's `sessionErrorCount` at the grant. */
  readonly sessionErrorCount: number
}

export class HeldLease implements Lease {
  static readonly #addFields = makeOwnGetters(this.prototype, 'path', 'signal')
  static readonly #addToken = makeOwnGetters(this.prototype, 'fencingToken')
  static readonly #addParts = makeOwnGetters(this.prototype, 'leases')

  readonly #inner: InnerLease
  /** Null once the program has looked at the lease, and for a lease that it has not acquired itself. */
  #unwatched: Unwatched | null

  private constructor(inner: InnerLease, unwatched: Unwatched | null) {
    this.#inner = inner
    this.#unwatched = unwatched
    HeldLease.#addFields(this)
    if (inner.hasToken !== false) HeldLease.#addToken(this)
    if (inner.lockLeases !== undefined) HeldLease.#addParts(this)
  }

  /** For a lease that the program has acquired. */
  static acquired(zk: ZooKeeper, inner: InnerLease): HeldLease {
    return new HeldLease(inner, { zk, verdict: inner.startAudit(), sessionErrorCount: hooksOf(zk).sessionErrorCount() })
  }

  /** For a lease that a recipe holds and shows to the program, such as the term of a leader. */
  static lent(inner: InnerLease): HeldLease {
    return new HeldLease(inner, null)
  }

  /** The recipes' own lease, or null for a program's own kind of lease. Its caller takes care of a loss. */
  static unwrap(lease: Lease): InnerLease | null {
    return #inner in lease ? lease.#look() : null
  }

  get path(): string {
    return this.#look().path
  }

  get fencingToken(): bigint {
    return this.#look().fencingToken
  }

  get signal(): AbortSignal {
    return this.#look().signal
  }

  get leases(): readonly Lease[] {
    return this.#look().lockLeases ?? []
  }

  release(...options: [options?: CleanupOptions]): Promise<void> {
    return this.#inner.release(...options)
  }

  toJSON(key?: string): object {
    return this.#look().toJSON(key)
  }

  [Symbol.asyncDispose](): Promise<void> {
    const unwatched = this.#unwatched
    this.#unwatched = null
    return unwatched === null ? this.release() : this.#releaseAndReport(unwatched)
  }

  async #releaseAndReport({ zk, verdict, sessionErrorCount }: Unwatched): Promise<void> {
    const wasReported = this.#inner.isLossReported === true
    const wasSessionLossReported = hooksOf(zk).sessionErrorCount() > sessionErrorCount
    await this.release()
    const loss = await verdict()
    if (loss === null || wasReported) return
    // Only a deleted node is no loss of the session.
    if (loss.code === 'NO_NODE' || !wasSessionLossReported) throw leaseLostError('block', this.#inner.path, loss)
  }

  #look(): InnerLease {
    this.#unwatched = null
    return this.#inner
  }
}

/**
 * Runs `task` once the lease is acquired, and releases the lease afterwards, even if `task` throws. If `task` succeeds although
 * the lease was lost, rejects with `LEASE_LOST`.
 */
export async function withLease<T, L extends Lease>(acquiring: Promise<L>, task: (lease: L) => Promise<T> | T): Promise<T> {
  const lease = await acquiring
  const verdict = auditLease(lease)
  let result: T
  {
    await using _ = lease
    result = await task(lease)
  }
  const loss = await verdict()
  if (loss === null) return result
  // Not enumerable, so that logging the error does not print the program's data.
  const property = { value: result, writable: true, configurable: true }
  throw Object.defineProperty(leaseLostError('task', lease.path, loss), 'result', property)
}

/** Starts the audit of any lease. Call the returned function after the release. A program's own kind of lease is judged by its signal. */
export function auditLease(lease: Lease): () => Promise<Loss> | Loss {
  return HeldLease.unwrap(lease)?.startAudit() ?? (() => lossShownBy(lease.signal))
}

function lossShownBy({ reason }: AbortSignal): Loss {
  return isZooKeeperError(reason) && reason.code !== 'ABORTED' && reason.code !== 'CLOSED' ? reason : null
}

function leaseLostError(work: 'task' | 'block', path: string, loss: ZooKeeperError): ZooKeeperError {
  const result = work === 'task' ? "; error.result has the task's result" : ''
  const message = `the ${work} under ${path} finished, but another client may have held the lock meanwhile: ${loss.message}${result} (LEASE_LOST)`
  return new ZooKeeperError('LEASE_LOST', message, { path, mayHaveBeenApplied: true, cause: loss })
}
