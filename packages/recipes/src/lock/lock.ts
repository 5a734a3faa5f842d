import type { DataInput, ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withJson } from '@tskeeper/client/internal/to-json'
import * as layouts from '@tskeeper/protocol/layouts'
import {
  checkRecipeArguments,
  copiedDataRule,
  LOCK_METHOD_SIGNATURES,
  namePrefixRule,
  type Rule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_QUEUE_OPTION_RULES,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { childPath, listDirectory, readNode, validateRecipePath } from '../nodes/directory.ts'
import { type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { blockedByPredecessor, contenderData, sortWaitQueue, type WaitQueueOptions } from '../wait-queue/contender-node.ts'
import { exclusiveLockMarkers, type LayoutOptions } from '../wait-queue/node-name-layout.ts'
import { acquireForProgram, tryAcquireForProgram } from './acquire-lease.ts'
import { withLease } from './held-lease.ts'
import type { Acquirable, Lease } from './lease.ts'

/** Options of a lock. */
export interface LockOptions extends AccessOptions, LayoutOptions {
  /** Informational data for the lock's nodes, such as the holder's name. By default the client's `name`, or else empty. */
  readonly data?: DataInput
  /**
   * A custom marker for the node names, instead of the layout's. The lock then ignores nodes with other markers in its directory.
   */
  readonly kind?: string
}

/** A client that holds the lock or waits for it. */
export interface Contender {
  readonly path: string
  /** The contender's `LockOptions.data`. */
  readonly data: Uint8Array
  readonly sessionId: bigint
}

export const LOCK_OPTIONS_RULE: Rule = rules.options<LockOptions>({
  data: copiedDataRule,
  ...WAIT_QUEUE_OPTION_RULES,
  kind: namePrefixRule,
})

/**
 * An exclusive lock that is granted in the order of the requests.
 *
 * **Guarantees.** Only the client at the head of the wait queue holds the lock. Grants follow the order in which the servers saw the
 * requests. A release, or the death of the holder, wakes one waiter. Each lease has a fencing token that is larger than those of
 * all leases before it. Nodes are ephemeral: none outlives its session, and a cancelled or failed acquisition (signal, deadline,
 * error) deletes its node, also when the answer to its creation was lost. All locks and elections on one path wait in the same
 * wait queue. A `Semaphore` on the same path does not exclude the lock, so `acquire` rejects with `BAD_ARGUMENTS` while one with a
 * single permit is held there.
 *
 * **Failure modes.** A lost connection changes nothing while the session lives: waiters keep waiting, and a lease stays valid
 * until the client's clock says that the session may be gone; then `lease.signal` is aborted. When the session expires, the lease
 * is lost, and a waiter rejoins the wait queue at the end if the client renews its session; otherwise `acquire` rejects with
 * `SESSION_EXPIRED`. A holder that ignores `lease.signal`, or was paused, may overlap with its successor: give
 * `lease.fencingToken` to the resource that the lock guards. The lock is not re-entrant: a holder that asks again waits for
 * itself (see `ReentrantLock`).
 *
 * **Layout**, that of Curator's InterProcessMutex: `<path>/_c_<uuid>-lock-<number>`, ephemeral and sequential; `<path>` is a
 * container. Use `{ layout: 'kazoo' }` to share the lock with kazoo clients.
 *
 * ```ts
 * const lock = new Lock(zk, '/jobs/nightly')
 * await using lease = await lock.acquire({ deadlineMs: 60_000 })
 * await writeReport({ token: lease.fencingToken, signal: lease.signal })
 * ```
 */
export class Lock implements Acquirable {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #waitQueue: WaitQueueOptions

  static {
    checks.checkMethods(
      Lock.prototype,
      'Lock.',
      { ...LOCK_METHOD_SIGNATURES, contenders: WAIT_METHOD_SIGNATURE },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: LockOptions = {}) {
    ;[options = {}] = checkRecipeArguments('Lock', { options: LOCK_OPTIONS_RULE }, [zk, path, options])
    const { kind } = options
    const data = contenderData(zk, options.data)
    const kinds = kind === undefined ? exclusiveLockMarkers(options, layouts.LOCK_MARKER) : { kind, kinds: [kind] }
    this.#zk = zk
    this.path = validateRecipePath(path)
    this.#waitQueue = { recipe: 'Lock', directory: path, data, acl: aclFromOptions(options), ...kinds }
  }

  /**
   * Waits for the lock. Rejects with `ABORTED`, `TIMEOUT`, `SESSION_EXPIRED` or `CLOSED`, or with the error of the server. The
   * message of `TIMEOUT` names the node at the head of the wait queue and the number of waiters, as last seen.
   */
  acquire(options?: WaitOptions): Promise<Lease> {
    return acquireForProgram(this.#zk, this.#waitQueue, blockedByPredecessor, options)
  }

  /** Acquires the lock if it is free now. Returns null otherwise. */
  tryAcquire(options?: WaitOptions): Promise<Lease | null> {
    return tryAcquireForProgram(this.#zk, this.#waitQueue, blockedByPredecessor, options)
  }

  /**
   * Runs `task` with the lock, and releases the lock afterwards, even if `task` throws.
   *
   * If the lock was lost while `task` ran, rejects after it with `LEASE_LOST`. The error has `mayHaveBeenApplied`, the task's
   * `result`, and the reason as `cause`. A task keeps its own outcome if it throws, or if any code ends the lease through this
   * client: by `release`, `downgrade`, `close`, or deleting the node.
   *
   * An aborted `lease.signal` is no loss if the release shows that the node survived. If the session may have expired when `task`
   * ends, a connected client waits up to 2 s for that answer, and the call rejects without it. If the session is certainly alive then, a
   * release without an answer counts as a success, even if another client has deleted the node unnoticed.
   */
  withLock<T>(task: (lease: Lease) => Promise<T> | T, options?: WaitOptions): Promise<T> {
    return withLease(this.acquire(options), task)
  }

  /** The holder of the lock (the first) and the waiting clients, in order. The list may be outdated when you get it. */
  contenders(options?: WaitOptions): Promise<Contender[]> {
    return withRecipeTimeout(this.#zk, `reading the line of ${this.path}`, options, (signal) => this.#contenders(signal))
  }

  async #contenders(signal: AbortSignal): Promise<Contender[]> {
    const names = await listDirectory(this.#zk, this.path, signal)
    const waitQueue = await sortWaitQueue(this.#zk, this.#waitQueue, names, signal)
    const found = await Promise.all(waitQueue.map((entry) => readContender(this.#zk, childPath(this.path, entry.name), signal)))
    return found.filter((contender) => contender !== null)
  }
}

/** Reads a contender's node; null if it has gone. */
export async function readContender(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<Contender | null> {
  const value = await readNode(zk, path, signal)
  return value === null ? null : withJson({ path, data: value.data, sessionId: value.stat.ephemeralOwner })
}
