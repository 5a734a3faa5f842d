import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { LOCK_METHOD_SIGNATURES, rules } from '../argument-rules.ts'
import { Cancellation, untilDoneOrAborted, type WaitOptions, withDefaultDeadline } from '../session/cancellation.ts'
import { HeldLease, withLease } from './held-lease.ts'
import { JointLease, releaseAllLeases } from './joint-lease.ts'
import type { Acquirable, Lease } from './lease.ts'
import { LOCK_OPTIONS_RULE, Lock, type LockOptions } from './lock.ts'
import { ReentrantLock } from './reentrant-lock.ts'

const LOCKS = rules.list('an array of locks', rules.implementing('a lock; MultiLock.of(zk, paths) takes paths', 'acquire'))
const OF = { zk: checks.client, paths: rules.list('an array of paths', checks.path), options: LOCK_OPTIONS_RULE }

/** The lease of a `MultiLock`. */
export interface MultiLease extends Lease {
  /**
   * The lease of each lock, sorted by the locks' paths. Fence each resource with the token of its own lock, and a transaction
   * with a check of each lease's `path`.
   */
  readonly leases: readonly Lease[]
  /** The token of the only lock. With several locks, reading it throws `BAD_ARGUMENTS`: use the tokens of `leases`. */
  readonly fencingToken: bigint
}

/**
 * Several locks taken as one.
 *
 * **Guarantees.** The lease is granted when all of its locks are, and lost when one of them is. `acquire` always takes the locks
 * in the order of their paths, each once, whatever order you gave. So two multi-locks never deadlock, nor do a multi-lock and
 * single locks that are taken in the order of their paths. If `acquire` cannot get a lock, it releases the others before it
 * rejects. After an abort or a deadline, it does not wait for the server to confirm that.
 *
 * **Failure modes**: those of each lock. While `acquire` waits for one lock, it already holds the earlier ones. If it loses one
 * of those meanwhile, it releases all and rejects with the reason.
 *
 * **Layout**: that of each lock.
 *
 * ```ts
 * const lock = MultiLock.of(zk, ['/accounts/7', '/accounts/9'])
 * await using lease = await lock.acquire()
 * const [tokenOf7, tokenOf9] = lease.leases.map(({ fencingToken }) => fencingToken)
 * ```
 */
export class MultiLock implements Acquirable {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #locks: readonly Acquirable[]

  static {
    checks.checkMethods(MultiLock.prototype, 'MultiLock.', { ...LOCK_METHOD_SIGNATURES }, (self) => self.#zk)
  }

  /** Combines locks of any kind. Their paths must differ. A `ReentrantLock` gets a new owner for each acquisition. */
  constructor(zk: ZooKeeper, locks: readonly (Acquirable | ReentrantLock)[])
  constructor(zk: ZooKeeper, locks: readonly (Acquirable | ReentrantLock)[], ...surplus: unknown[]) {
    ;[, locks] = checks.checkArguments('new MultiLock', { zk: checks.client, locks: LOCKS }, [zk, locks, ...surplus], zk)
    this.#zk = zk
    this.#locks = locks.map(withoutOwner).sort((left, right) => (left.path < right.path ? -1 : 1))
    const twice = this.#locks.find((lock, index) => index > 0 && lock.path === this.#locks[index - 1]?.path)
    if (twice !== undefined)
      throw new ZooKeeperError('BAD_ARGUMENTS', `${twice.path} is listed twice, so the multi-lock would wait for itself`)
    if (locks.length === 0) throw new ZooKeeperError('BAD_ARGUMENTS', 'a multi-lock needs at least one lock')
    this.path = this.#locks.map((lock) => lock.path).join(' and ')
  }

  /** Combines exclusive locks on these paths. */
  static of(zk: ZooKeeper, paths: readonly string[], options: LockOptions = {}): MultiLock {
    const [, list, checked] = checks.checkArguments('MultiLock.of', OF, [zk, paths, options], zk)
    return new MultiLock(
      zk,
      [...new Set(list)].map((path) => new Lock(zk, path, checked)),
    )
  }

  /** Waits until all locks are acquired. */
  async acquire(options?: WaitOptions): Promise<MultiLease> {
    using cancellation = new Cancellation(this.#zk, `waiting for ${this.path}`, options)
    const { signal } = cancellation
    const leases: Lease[] = []
    try {
      for (const lock of this.#locks) leases.push(await lock.acquire({ signal }))
      for (const lease of leases) lease.signal.throwIfAborted()
      return this.#join(leases)
    } catch (error) {
      await untilDoneOrAborted(signal, releaseAllLeases(leases))
      signal.throwIfAborted()
      throw error
    }
  }

  /** Acquires all locks if all are free now. Returns null otherwise. */
  async tryAcquire(options?: WaitOptions): Promise<MultiLease | null> {
    using cancellation = new Cancellation(this.#zk, `asking for ${this.path}`, withDefaultDeadline(this.#zk, options))
    const { signal } = cancellation
    const leases: Lease[] = []
    try {
      for (const lock of this.#locks) {
        const lease = await tryLock(lock, signal)
        if (lease === null) break
        leases.push(lease)
      }
      if (leases.length === this.#locks.length) return this.#join(leases)
    } catch (error) {
      await untilDoneOrAborted(signal, releaseAllLeases(leases))
      signal.throwIfAborted()
      throw error
    }
    await untilDoneOrAborted(signal, releaseAllLeases(leases))
    return null
  }

  /** Runs `task` with all of the locks, as `Lock.withLock` does. Rejects with `LEASE_LOST` if any of them was lost. */
  withLock<T>(task: (lease: MultiLease) => Promise<T> | T, options?: WaitOptions): Promise<T> {
    return withLease(this.acquire(options), task)
  }

  #join(leases: readonly Lease[]): MultiLease {
    return HeldLease.acquired(this.#zk, new JointLease(this.path, leases, this.#zk, 'locks'))
  }
}

function withoutOwner(lock: Acquirable | ReentrantLock): Acquirable {
  if (!(lock instanceof ReentrantLock)) return lock
  return {
    path: lock.path,
    acquire: (options) => lock.acquire({}, options),
    tryAcquire: (options) => lock.tryAcquire({}, options),
  }
}

function tryLock(lock: Acquirable, signal: AbortSignal): Promise<Lease | null> {
  if (lock.tryAcquire !== undefined) return lock.tryAcquire({ signal })
  throw new ZooKeeperError(
    'BAD_ARGUMENTS',
    `the lock ${lock.path} has no tryAcquire method, so the multi-lock cannot support tryAcquire`,
  )
}
