import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withCallerFrames } from '@tskeeper/client/internal/caller-stack'
import { copyForTestSnapshot } from '@tskeeper/client/internal/to-json'
import { LEASE_METHOD_SIGNATURES } from '../argument-rules.ts'
import { awaitCleanup, type CleanupOptions } from '../session/cancellation.ts'
import { LeaseLossSignal } from '../session/lease-loss-signal.ts'
import { auditLease, HeldLease, type InnerLease } from './held-lease.ts'
import { type Lease, type Loss, leaseAsJson } from './lease.ts'

/** Combines several leases. It is lost when any of them is lost, and releases them in reverse order. */
export class JointLease implements InnerLease {
  readonly path: string
  readonly leases: readonly Lease[]
  readonly #zk: ZooKeeper
  readonly #parts: 'permits' | 'locks'
  /** Reading a lease's `aborted` checks its session. If the lease is lost, its abort listener aborts this signal, too. */
  readonly #loss = new LeaseLossSignal(() => void this.leases.some((lease) => lease.signal.aborted))
  readonly #stops: (() => void)[] = []
  #released: Promise<void> | null = null

  static {
    checks.checkMethods(JointLease.prototype, 'Lease.', { ...LEASE_METHOD_SIGNATURES, startAudit: null }, (self) => self.#zk)
  }

  constructor(path: string, leases: readonly Lease[], zk: ZooKeeper, parts: 'permits' | 'locks') {
    this.path = path
    this.leases = leases
    this.#zk = zk
    this.#parts = parts
    for (const lease of leases) this.#follow(lease.signal)
  }

  get lockLeases(): readonly Lease[] | undefined {
    return this.#parts === 'locks' ? this.leases : undefined
  }

  /** False for several locks, whose tokens are unrelated: the next holder of one lock can have a smaller token than another's. */
  get hasToken(): boolean {
    if (this.#parts === 'permits') return true
    return this.leases.length === 1 && this.leases.every((lease) => HeldLease.unwrap(lease)?.hasToken !== false)
  }

  /** The largest of the leases' tokens. */
  get fencingToken(): bigint {
    if (!this.hasToken) {
      const message = `the lease of ${this.path} has no single fencingToken: give each resource the token of its own lock, from lease.leases`
      throw new ZooKeeperError('BAD_ARGUMENTS', message)
    }
    return this.leases.reduce((largest, lease) => (lease.fencingToken > largest ? lease.fencingToken : largest), 0n)
  }

  get signal(): AbortSignal {
    return this.#loss.signal
  }

  release(options?: CleanupOptions): Promise<void> {
    this.#released ??= withCallerFrames(this.#release())
    return awaitCleanup(this.#zk, `the release of ${this.path}`, options, this.#released)
  }

  startAudit(): () => Promise<Loss> {
    const verdicts = this.leases.map(auditLease)
    return async () => (await Promise.all(verdicts.map(async (verdict) => verdict()))).find((loss) => loss !== null) ?? null
  }

  toJSON(key?: string): object {
    const { path, leases } = this
    if (key === undefined) return copyForTestSnapshot(this)
    return this.hasToken ? leaseAsJson(this, key, { leases }) : { path, leases }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  #follow(signal: AbortSignal): void {
    const onAbort = (): void => this.#loss.abort(signal.reason)
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort)
    this.#stops.push(() => signal.removeEventListener('abort', onAbort))
  }

  async #release(): Promise<void> {
    for (const stop of this.#stops) stop()
    this.#loss.release(this.path)
    await releaseAllLeases(this.leases)
  }
}

/** Releases all leases in reverse order, even if some fail. Rejects with the first failure. */
export async function releaseAllLeases(leases: readonly Lease[]): Promise<void> {
  const outcomes = await Promise.allSettled(leases.toReversed().map((lease) => lease.release()))
  const failed = outcomes.find((outcome) => outcome.status === 'rejected')
  if (failed !== undefined) throw failed.reason
}
