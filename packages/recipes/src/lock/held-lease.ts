// The lease that a program holds. It wraps the lease that the recipes work with, and so can tell whether the program has looked at it.
//
// A block under `await using` that never looks at its lease would overlap with the next holder, and end as if all was well. So disposing
// rejects with `LEASE_LOST`, unless the program knows of the loss, or takes care of it. A program that has looked at the lease relies on
// the signal, so it is told only of a deletion that the signal has missed.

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
  /** The same as `signal.aborted`, for a lease that creates its signal on demand. */
  readonly isOver?: boolean
  startAudit(): () => Promise<Loss> | Loss
  toJSON(key?: string): object
}

/** What a disposal needs to report a loss. */
interface Audit {
  readonly verdict: () => Promise<Loss> | Loss
  /** For the session of the grant. */
  readonly session: { readonly isLossReported: boolean }
}

export class HeldLease implements Lease {
  static readonly #addFields = makeOwnGetters(this.prototype, 'path', 'signal')
  static readonly #addToken = makeOwnGetters(this.prototype, 'fencingToken')
  static readonly #addParts = makeOwnGetters(this.prototype, 'leases')

  readonly #inner: InnerLease
  /** Null if a disposal only releases: the program has not acquired the lease itself, or a recipe has taken over, or it is disposed of. */
  #audit: Audit | null
  #wasLookedAt = false

  private constructor(inner: InnerLease, audit: Audit | null) {
    this.#inner = inner
    this.#audit = audit
    HeldLease.#addFields(this)
    if (inner.hasToken !== false) HeldLease.#addToken(this)
    if (inner.lockLeases !== undefined) HeldLease.#addParts(this)
  }

  /** For a lease that the program has acquired. */
  static acquired(zk: ZooKeeper, inner: InnerLease): HeldLease {
    return new HeldLease(inner, { verdict: inner.startAudit(), session: hooksOf(zk).sessionReport() })
  }

  /** For a lease that a recipe holds and shows to the program, such as the term of a leader. */
  static lent(inner: InnerLease): HeldLease {
    return new HeldLease(inner, null)
  }

  /** The recipes' own lease, or null for a program's own kind of lease. Its caller takes care of a loss. */
  static unwrap(lease: Lease): InnerLease | null {
    if (!(#inner in lease)) return null
    lease.#audit = null
    return lease.#inner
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

  /** A field, so that `{ ...lease }` has it. */
  readonly release = (...options: [options?: CleanupOptions]): Promise<void> => this.#inner.release(...options)

  toJSON(key?: string): object {
    return this.#look().toJSON(key)
  }

  /** A field, so that `{ ...lease }` has it. */
  readonly [Symbol.asyncDispose] = (): Promise<void> => {
    const audit = this.#audit
    this.#audit = null
    if (audit === null || (this.#wasLookedAt && showsLoss(this.#inner))) return this.release()
    return this.#releaseAndReport(audit)
  }

  async #releaseAndReport({ verdict, session }: Audit): Promise<void> {
    const wasReported = this.#inner.isLossReported === true
    const knowsOfSessionLoss = this.#wasLookedAt || session.isLossReported
    await this.release()
    const loss = await verdict()
    if (loss === null || wasReported) return
    // Only a deleted node is no loss of the session.
    if (loss.code === 'NO_NODE' || !knowsOfSessionLoss) throw leaseLostError('block', this.#inner.path, loss)
  }

  #look(): InnerLease {
    this.#wasLookedAt = true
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

function showsLoss(lease: InnerLease): boolean {
  return lease.isOver !== false && lossShownBy(lease.signal) !== null
}

function lossShownBy({ reason }: AbortSignal): Loss {
  return isZooKeeperError(reason) && reason.code !== 'ABORTED' && reason.code !== 'CLOSED' ? reason : null
}

function leaseLostError(work: 'task' | 'block', path: string, loss: ZooKeeperError): ZooKeeperError {
  const result = work === 'task' ? "; error.result has the task's result" : ''
  const message = `the ${work} under ${path} finished, but another client may have held the lock meanwhile: ${loss.message}${result} (LEASE_LOST)`
  return new ZooKeeperError('LEASE_LOST', message, { path, mayHaveBeenApplied: true, cause: loss })
}
