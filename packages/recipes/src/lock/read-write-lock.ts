import { afterChange, type DataInput, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import {
  checkRecipeArguments,
  copiedDataRule,
  LOCK_METHOD_SIGNATURES,
  rules,
  WAIT_OPTIONS_RULE,
  WAIT_QUEUE_OPTION_RULES,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { nodeNameOf, parentPathOf, validateRecipePath } from '../nodes/directory.ts'
import { unlessAborted, type WaitOptions, withCancellation } from '../session/cancellation.ts'
import { type BlockingRule, blockedByPredecessor, contenderData, type WaitQueueOptions } from '../wait-queue/contender-node.ts'
import { exclusiveLockMarkers, isKazooLayout, type LayoutOptions } from '../wait-queue/node-name-layout.ts'
import { parseSequentialName } from '../wait-queue/sequence.ts'
import { acquireForProgram, tryAcquireForProgram } from './acquire-lease.ts'
import { HeldLease, withLease } from './held-lease.ts'
import type { Acquirable, Lease } from './lease.ts'
import { NodeLease } from './node-lease.ts'

/** One side of a read/write lock. */
export interface LockSide extends Acquirable {
  acquire(options?: WaitOptions): Promise<Lease>
  /** Returns a lease if one is available now, and null otherwise. */
  tryAcquire(options?: WaitOptions): Promise<Lease | null>
  /** Runs `task` with the lease, as `Lock.withLock` does. Rejects with `LEASE_LOST` if the lease was lost. */
  withLock<T>(task: (lease: Lease) => Promise<T> | T, options?: WaitOptions): Promise<T>
}

const OPTIONS = rules.options({ data: copiedDataRule, ...WAIT_QUEUE_OPTION_RULES })
const LEASE = rules.implementing('a lease, from await lock.write.acquire()', 'release')

/**
 * A lock that many readers or one writer can have, granted in the order of the requests.
 *
 * **Guarantees.** A writer excludes all other clients, while readers share the lock. Both wait in one wait queue: a reader that comes
 * after a waiting writer waits for it, so neither side starves. A reader watches the nearest writer before it and a writer its
 * predecessor: a release wakes the next writer, or all readers that it unblocks, and no other client. A writer's fencing token is
 * larger than those of all readers and writers before it. A `Lock` or a candidate of an election on the same path counts as a
 * writer.
 *
 * **Failure modes**: those of `Lock`. A writer can become a reader (see `downgrade`); a reader that asks to write waits for itself.
 *
 * **Layout**, that of Curator's InterProcessReadWriteLock: `<path>/_c_<uuid>-__READ__<number>` and `<path>/_c_<uuid>-__WRIT__<number>`.
 * `{ layout: 'kazoo' }` makes the nodes of kazoo's ReadLock and WriteLock.
 *
 * ```ts
 * const lock = new ReadWriteLock(zk, '/catalogue')
 * await using lease = await lock.read.acquire()
 * ```
 */
export class ReadWriteLock {
  readonly path: string
  /** The shared side. */
  readonly read: LockSide
  /** The exclusive side. */
  readonly write: LockSide
  readonly #zk: ZooKeeper
  readonly #readKind: string

  static {
    checks.checkMethods(
      ReadWriteLock.prototype,
      'ReadWriteLock.',
      { downgrade: { rejects: { writing: LEASE, options: WAIT_OPTIONS_RULE } } },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions & LayoutOptions & { readonly data?: DataInput } = {}) {
    ;[options = {}] = checkRecipeArguments('ReadWriteLock', { options: OPTIONS }, [zk, path, options])
    this.path = validateRecipePath(path)
    const data = contenderData(zk, options.data) ?? ''
    const waitQueue = {
      ...exclusiveLockMarkers(options, layouts.WRITE_LOCK_MARKER),
      recipe: 'ReadWriteLock',
      directory: path,
      data,
      acl: aclFromOptions(options),
    }
    this.read = new Side(
      zk,
      { ...waitQueue, kind: isKazooLayout(options) ? layouts.KAZOO_READ_MARKER : layouts.READ_LOCK_MARKER },
      blockedByWriter,
    )
    this.write = new Side(zk, waitQueue, blockedByPredecessor)
    this.#zk = zk
    this.#readKind = isKazooLayout(options) ? layouts.KAZOO_READ_MARKER : layouts.READ_LOCK_MARKER
  }

  /**
   * Turns a writer into a reader: exchanges a lease of the write side for one of the read side, at the same position in the wait queue. No
   * other writer comes in between, so the written data is still current. Readers waiting directly behind it are admitted. The
   * old lease ends at once with `ABORTED`, and the new one keeps its fencing token. A call that fails or is cancelled (signal,
   * deadline) releases both leases.
   *
   * ```ts
   * const writing = await lock.write.acquire()
   * await publish(catalogue)
   * await using reading = await lock.downgrade(writing)
   * ```
   */
  async downgrade(writing: Lease, options?: WaitOptions): Promise<Lease> {
    const inner = HeldLease.unwrap(writing)
    const written =
      inner instanceof NodeLease
        ? parseSequentialName(nodeNameOf(writing.path), [layouts.WRITE_LOCK_MARKER, layouts.KAZOO_LOCK_MARKER])
        : null
    if (!(inner instanceof NodeLease) || written === null || parentPathOf(writing.path) !== this.path) {
      throw new ZooKeeperError('BAD_ARGUMENTS', `${writing.path} is no lease of the write side of ${this.path}`, {
        path: writing.path,
      })
    }
    const { name, kind, sequence } = written
    if (sequence === layouts.SEQUENCE_MAX) {
      throw new ZooKeeperError(
        'UNIMPLEMENTED',
        `the sequence numbers of ${this.path} are exhausted, so a writer cannot be downgraded: use another path`,
      )
    }
    const end = name.lastIndexOf(kind)
    const exchanging = inner.exchange(`${name.slice(0, end)}${this.#readKind}${name.slice(end + kind.length)}`)
    try {
      const reading = await withCancellation(this.#zk, `downgrading ${writing.path}`, options, (signal) =>
        unlessAborted(signal, exchanging),
      )
      return HeldLease.acquired(this.#zk, reading)
    } catch (error) {
      // Release whichever lease remains, in the background. If the server refuses that too, the node disappears with its session.
      exchanging
        .then(
          (late) => late.release(),
          () => writing.release(),
        )
        .catch(() => undefined)
      throw afterChange(error, 'the lock is released')
    }
  }
}

/** A reader waits for the nearest writer before it. Other locks and election candidates count as writers. */
const blockedByWriter: BlockingRule = (kind) => !layouts.isReader(kind)

class Side implements LockSide {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #waitQueue: WaitQueueOptions
  readonly #blocker: BlockingRule

  static {
    checks.checkMethods(Side.prototype, 'LockSide.', { ...LOCK_METHOD_SIGNATURES }, (self) => self.#zk)
  }

  constructor(zk: ZooKeeper, waitQueue: WaitQueueOptions, blocker: BlockingRule) {
    this.#zk = zk
    this.#waitQueue = waitQueue
    this.#blocker = blocker
    this.path = waitQueue.directory
  }

  acquire(options?: WaitOptions): Promise<Lease> {
    return acquireForProgram(this.#zk, this.#waitQueue, this.#blocker, options)
  }

  tryAcquire(options?: WaitOptions): Promise<Lease | null> {
    return tryAcquireForProgram(this.#zk, this.#waitQueue, this.#blocker, options)
  }

  withLock<T>(task: (lease: Lease) => Promise<T> | T, options?: WaitOptions): Promise<T> {
    return withLease(this.acquire(options), task)
  }
}
