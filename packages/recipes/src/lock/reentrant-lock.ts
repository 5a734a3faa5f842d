import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withCallerFrames } from '@tskeeper/client/internal/caller-stack'
import {
  ACQUIRE_OPTIONS_RULE,
  checkRecipeArguments,
  LEASE_METHOD_SIGNATURES,
  type Rule,
  rules,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import {
  awaitCleanup,
  Cancellation,
  type CleanupOptions,
  unlessAborted,
  untilDoneOrAborted,
  type WaitOptions,
} from '../session/cancellation.ts'
import { auditLease, HeldLease, type InnerLease, withLease } from './held-lease.ts'
import { type Lease, type Loss, leaseAsJson } from './lease.ts'
import { LOCK_OPTIONS_RULE, Lock, type LockOptions } from './lock.ts'
import { NodeLease } from './node-lease.ts'

interface Hold {
  /** Resolves with the lease that all of this owner's acquisitions share. */
  readonly lease: Promise<Lease>
  isGranted: boolean
  entries: number
  /** Whether a call of the owner has rejected because the lease was lost. */
  isLossReported: boolean
  /** Ends the acquisition when the last waiting caller has given up. */
  readonly giveUp: AbortController
  /** Passes the acquisition's last view of the wait queue to the timeout errors of all waiting callers. */
  readonly waiting?: Cancellation
}

const OWNER_FORM = 'a value that identifies the caller, such as an object for the request'
const DEADLINE_KEYS: readonly string[] = ['deadlineMs', 'timeoutMs']
/** Keys that a request's context may have among its own, so they show options only if there are no others. */
const OPTION_KEYS: readonly string[] = ['signal', 'retry', 'timeout', 'deadline', 'waitMs', 'maxWaitMs', 'abortSignal']

/**
 * Refuses values that unrelated callers would share by accident, because all of them would hold the lock at once. An argument at
 * `optionsIndex` shows that the first one is not meant as the options.
 */
function ownerRule(optionsIndex: number): Rule {
  return {
    ...rules.rule(OWNER_FORM, (value) => value !== undefined && value !== null),
    takesNull: true,
    crossCheck(owner, values) {
      if (optionsIndex > 1 && typeof owner === 'function' && typeof values[1] !== 'function')
        throw new rules.ValidationFailure(`is missing before the task; it must be ${OWNER_FORM}`)
      if (!rules.isOptionsObject(values[optionsIndex]) && looksLikeOptions(owner))
        throw new rules.ValidationFailure(
          `is ${rules.formatValue(owner)} that looks like the options, which come last; pass ${OWNER_FORM}. If this is the owner, pass options too, such as {}`,
        )
    },
  }
}

function looksLikeOptions(value: unknown): boolean {
  if (rules.kindOf(value) === 'AbortSignal') return true
  if (!rules.isPlainObject(value)) return false
  const keys = Object.keys(value)
  return keys.some((key) => DEADLINE_KEYS.includes(key)) || (keys.length > 0 && keys.every((key) => OPTION_KEYS.includes(key)))
}

/**
 * A `Lock` that its owner may take again while it has it.
 *
 * JavaScript has no threads to tell owners apart by, so the caller names the owner: any value, compared by identity (an object
 * made for a request or a job, for example). Nested acquisitions by one owner share one lease, which is released with the last of
 * them. A call without an owner rejects with `BAD_ARGUMENTS`. So does one whose owner looks like options, such as `{ signal }`, unless it
 * passes options too.
 *
 * **Guarantees and failure modes** are those of `Lock`. All nested acquisitions have the same `signal` and `fencingToken`, and
 * are lost together. The owner can get a new lease only after releasing all of them.
 *
 * **Layout**: as `Lock`.
 *
 * ```ts
 * const lock = new ReentrantLock(zk, '/accounts/7')
 * await using outer = await lock.acquire(request)
 * await using inner = await lock.acquire(request) // at once
 * ```
 */
export class ReentrantLock {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #lock: Lock
  readonly #holds = new Map<unknown, Hold>()

  static {
    checks.checkMethods(
      ReentrantLock.prototype,
      'ReentrantLock.',
      {
        acquire: { rejects: { owner: ownerRule(1), options: ACQUIRE_OPTIONS_RULE } },
        tryAcquire: { rejects: { owner: ownerRule(1), options: WAIT_OPTIONS_RULE } },
        withLock: { rejects: { owner: ownerRule(2), task: rules.callback, options: ACQUIRE_OPTIONS_RULE } },
        entriesOf: null,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: LockOptions = {}) {
    ;[options = {}] = checkRecipeArguments('ReentrantLock', { options: LOCK_OPTIONS_RULE }, [zk, path, options])
    this.#zk = zk
    this.#lock = new Lock(zk, path, options)
    this.path = path
  }

  /** Acquires the lock for `owner`. Resolves immediately if the owner already holds it. */
  async acquire(owner: unknown, options?: WaitOptions): Promise<Lease> {
    using cancellation = new Cancellation(this.#zk, `waiting for ${this.path}`, options)
    const hold = this.#holds.get(owner) ?? this.#begin(owner)
    hold.entries += 1
    cancellation.inner = hold.isGranted ? null : (hold.waiting ?? null)
    try {
      const lease = await unlessAborted(cancellation.signal, hold.lease)
      if (lease.signal.aborted) {
        hold.isLossReported = true
        throw lost(this.path, lease)
      }
      // Only the last release deletes the node, so the others could not find out that it is missing.
      if (hold.entries > 1) nodeLeaseOf(lease)?.watchNow()
      return HeldLease.acquired(this.#zk, new Entry(this.#zk, lease, hold, () => this.#leave(owner, hold)))
    } catch (error) {
      await untilDoneOrAborted(cancellation.signal, this.#leave(owner, hold))
      throw error
    }
  }

  /** Acquires the lock if `owner` already holds it or it is free now. Returns null otherwise. */
  async tryAcquire(owner: unknown, options?: WaitOptions): Promise<Lease | null> {
    const hold = this.#holds.get(owner)
    if (hold !== undefined) return hold.isGranted ? this.acquire(owner, options) : null
    const lease = await this.#lock.tryAcquire(options)
    if (lease === null) return null
    if (!this.#holds.has(owner)) {
      this.#holds.set(owner, {
        lease: Promise.resolve(lease),
        isGranted: true,
        entries: 0,
        isLossReported: false,
        giveUp: new AbortController(),
      })
      return this.acquire(owner, options)
    }
    // The same owner called `acquire` meanwhile, and that call is queued behind this lease. Release the lease, so that the owner
    // does not wait for itself.
    await lease.release()
    return null
  }

  /** Runs `task` with the lock held for `owner`, as `Lock.withLock` does. Rejects with `LEASE_LOST` if the lock was lost. */
  withLock<T>(owner: unknown, task: (lease: Lease) => Promise<T> | T, options?: WaitOptions): Promise<T> {
    return withLease(this.acquire(owner, options), task)
  }

  /** The number of the owner's unreleased acquisitions. */
  entriesOf(owner: unknown): number {
    return this.#holds.get(owner)?.entries ?? 0
  }

  #begin(owner: unknown): Hold {
    const giveUp = new AbortController()
    const waiting = new Cancellation(this.#zk, `waiting for ${this.path}`, { signal: giveUp.signal })
    // Always record the wait queue for timeout errors, because a later call of the owner may have a deadline.
    waiting.isTimed = true
    const lease = this.#lock.acquire({ signal: waiting.signal })
    const hold: Hold = { lease, isGranted: false, entries: 0, isLossReported: false, giveUp, waiting }
    this.#holds.set(owner, hold)
    const granted = (): void => {
      hold.isGranted = true
    }
    // The callers that await the lease handle its rejection.
    lease.then(granted, () => undefined)
    return hold
  }

  async #leave(owner: unknown, hold: Hold): Promise<void> {
    hold.entries -= 1
    if (hold.entries > 0) return
    if (this.#holds.get(owner) === hold) this.#holds.delete(owner)
    // Cancel the acquisition if it is still pending.
    hold.giveUp.abort()
    const lease = await hold.lease.catch(() => null)
    await lease?.release()
  }
}

/** One acquisition of the shared lease. Releasing it twice counts once. */
class Entry implements InnerLease {
  readonly #zk: ZooKeeper
  readonly #lease: Lease
  readonly #hold: Hold
  readonly #leave: () => Promise<void>
  #left: Promise<void> | null = null
  /** The verdict at the release, if other acquisitions kept the node. Later losses do not concern this one. */
  #earlyVerdict: Promise<Loss> | Loss | undefined

  static {
    checks.checkMethods(Entry.prototype, 'Lease.', { ...LEASE_METHOD_SIGNATURES, startAudit: null }, (self) => self.#zk)
  }

  constructor(zk: ZooKeeper, lease: Lease, hold: Hold, leave: () => Promise<void>) {
    this.#hold = hold
    this.#zk = zk
    this.#lease = lease
    this.#leave = leave
  }

  get path(): string {
    return this.#lease.path
  }

  get fencingToken(): bigint {
    return this.#lease.fencingToken
  }

  get signal(): AbortSignal {
    return this.#lease.signal
  }

  get isLossReported(): boolean {
    return this.#hold.isLossReported
  }

  release(options?: CleanupOptions): Promise<void> {
    const shared = nodeLeaseOf(this.#lease)
    if (this.#left === null && shared !== null && this.#hold.entries > 1)
      this.#earlyVerdict = this.signal.aborted ? shared.confirm() : null
    this.#left ??= withCallerFrames(this.#leave())
    return awaitCleanup(this.#zk, `the release of ${this.path}`, options, this.#left)
  }

  startAudit(): () => Promise<Loss> {
    const verdict = auditLease(this.#lease)
    return async () => {
      const loss = await (this.#earlyVerdict === undefined ? verdict() : this.#earlyVerdict)
      // Only a call that reports a loss asks for the verdict.
      if (loss !== null) this.#hold.isLossReported = true
      return loss
    }
  }

  toJSON(key?: string): object {
    return leaseAsJson(this, key)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }
}

function nodeLeaseOf(lease: Lease): NodeLease | null {
  const inner = HeldLease.unwrap(lease)
  return inner instanceof NodeLease ? inner : null
}

function lost(path: string, lease: Lease): ZooKeeperError {
  const message = `the lease of ${path} was lost, and the owner has not released its other acquisitions yet`
  return new ZooKeeperError('SESSION_EXPIRED', message, { path, cause: lease.signal.reason })
}
