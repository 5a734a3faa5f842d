import { type DataInput, isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import {
  ACQUIRE_HINTS,
  checkRecipeArguments,
  copiedDataRule,
  countRule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_QUEUE_OPTION_RULES,
  waitOptionsRule,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { childPath, listDirectory, validateRecipePath } from '../nodes/directory.ts'
import {
  Cancellation,
  raceWithSignal,
  unlessAborted,
  untilAborted,
  untilDoneOrAborted,
  type WaitOptions,
  withRecipeTimeout,
} from '../session/cancellation.ts'
import { backOffUntilConnected, isQuotaOrMemoryError, retryAcrossSessions, untilConnected } from '../session/retry.ts'
import { watchChildren } from '../session/shared-watch.ts'
import {
  blockedByPredecessor,
  type ContenderNode,
  contenderData,
  deleteContender,
  deleteContenderLater,
  isContenderLost,
  PlaceLostError,
} from '../wait-queue/contender-node.ts'
import { semaphoreRefusal } from '../wait-queue/mixed-recipes.ts'
import { exclusiveLockMarkers, isKazooLayout, type LayoutOptions } from '../wait-queue/node-name-layout.ts'
import { parseSequence } from '../wait-queue/sequence.ts'
import { acquireLease, tryAcquireLease } from './acquire-lease.ts'
import { HeldLease, type InnerLease, withLease } from './held-lease.ts'
import { JointLease } from './joint-lease.ts'
import { type Lease, releaseLeaseOnDispose } from './lease.ts'
import { NodeLease } from './node-lease.ts'
import { type SemaphoreLayout, type TentativePermits, tryShortcut } from './permit-shortcut.ts'
import { exchangeTurnForPermits, turnLostError } from './permits-for-turn.ts'
import { RequestOrder } from './semaphore-requests.ts'

/** Options of a semaphore. */
export interface SemaphoreOptions extends AccessOptions, LayoutOptions {
  /** Number of leases. All users of a path must set the same number. */
  readonly permitsMax: number
  /** Informational data for the leases' nodes. By default the client's `name`, or else empty. */
  readonly data?: DataInput
}

const OPTIONS = rules.options<SemaphoreOptions>(
  { permitsMax: rules.required(countRule), data: copiedDataRule, ...WAIT_QUEUE_OPTION_RULES },
  { example: '{ permitsMax: 3 }' },
)
const NO_PERMITS: TentativePermits = { nodes: [], isGranted: false }
/** How often a request tries a create that a hard quota refuses. The pauses add up to about two seconds. */
const QUOTA_ATTEMPTS = 8
const PERMITS = { permits: countRule }
const ACQUIRE = waitOptionsRule(PERMITS, ACQUIRE_HINTS)

/**
 * A fixed number of leases that clients share.
 *
 * **Guarantees.** At most `permitsMax` permits are granted at a time. A lease dies with its session, and a cancelled request leaves
 * no node. Only the request at the head of the wait queue watches the leases: a release wakes one waiter.
 *
 * **Order.** A request in the wait queue is not overtaken, so small requests do not starve one for many permits. A client's requests
 * are served in the order of its calls, unless a lost connection or a hard quota makes it repeat one. Requests of different clients
 * are served in the order in which they join the wait queue. Joining can take a few round trips, in which another client's later
 * request may get ahead. `tryAcquire` does not wait: if it meets another request, or has to create the semaphore's nodes first, it
 * may return null while a later call succeeds.
 *
 * **Cost.** Free permits take one round trip while no request waits. After a request that had to wait, a client's `acquire` goes
 * straight to the wait queue, and its `tryAcquire` reads first, until a request passes without waiting.
 *
 * **Failure modes**: those of `Lock`, for each lease. A lease of several permits is lost as a whole when one of its nodes is. A
 * client that uses another `permitsMax` for the same path applies its own number. A request rejects with `BAD_ARGUMENTS`
 * while the path has permits of the other layout, or if `permitsMax` is 1 and a lock or an election uses the path.
 *
 * **Layout**, that of Curator's InterProcessSemaphoreV2: a lock at `<path>/locks` and one node per permit,
 * `<path>/leases/_c_<uuid>-lease-<number>` (`sole-lease-` if `permitsMax` is 1). With `{ layout: 'kazoo' }` that of kazoo's
 * Semaphore: the lock is at `<path>-__lock__`, and the leases are the children of `<path>`. A request may create its
 * permits' nodes before it knows that they are free, so for a moment there can be more nodes than holders. These can fill a
 * hard quota, so a request rejects with `QUOTA_EXCEEDED` only after it has tried for about two seconds. It keeps its place in the
 * wait queue meanwhile, so if the quota stays full, waiters fail about two seconds apart.
 *
 * ```ts
 * const semaphore = new Semaphore(zk, '/printers', { permitsMax: 3 })
 * await using lease = await semaphore.acquire()
 * ```
 */
export class Semaphore {
  readonly path: string
  readonly permitsMax: number
  readonly #zk: ZooKeeper
  readonly #isKazoo: boolean
  readonly #layout: SemaphoreLayout

  static {
    checks.checkMethods(
      Semaphore.prototype,
      'Semaphore.',
      {
        acquire: { rejects: { options: ACQUIRE } },
        tryAcquire: { rejects: { options: waitOptionsRule(PERMITS) } },
        withLock: { rejects: { task: rules.callback, options: ACQUIRE } },
        permitsTaken: WAIT_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: SemaphoreOptions) {
    ;[options] = checkRecipeArguments('Semaphore', { options: OPTIONS }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.permitsMax = checkCount(options.permitsMax, 'permitsMax')
    this.#zk = zk
    const acl = aclFromOptions(options)
    this.#isKazoo = isKazooLayout(options)
    const { requests, leases } = layouts.semaphorePaths(path, this.#isKazoo)
    this.#layout = {
      path,
      permitsMax: this.permitsMax,
      isPermit: this.#isKazoo ? isKazooLease : isLease,
      requests: {
        directory: requests,
        ...exclusiveLockMarkers(options, layouts.LOCK_MARKER),
        data: contenderData(zk, undefined),
        acl,
      },
      permits: {
        directory: leases,
        kind: this.permitsMax === 1 ? layouts.SINGLE_LEASE_MARKER : layouts.LEASE_MARKER,
        kinds: [layouts.LEASE_MARKER],
        data: contenderData(zk, options.data) ?? '',
        acl,
      },
    }
  }

  /** Waits for `permits` permits (one by default), which are granted and released as one lease. */
  async acquire(options: WaitOptions & { readonly permits?: number } = {}): Promise<Lease> {
    const permits = this.#checkPermits(options.permits ?? 1)
    using cancellation = new Cancellation(this.#zk, `waiting for ${this.path}`, options)
    const { signal } = cancellation
    for (;;) {
      await untilConnected(this.#zk, signal)
      try {
        const lease = await this.#acquireOnce(permits, cancellation)
        if (!lease.signal.aborted) return HeldLease.acquired(this.#zk, lease)
        await unlessAborted(signal, lease.release())
      } catch (error) {
        if (!isContenderLost(error)) throw error
      }
    }
  }

  /**
   * Acquires the permits if they are available now. Returns null if they are taken, or if another request is being served. That
   * may be a concurrent call for more permits than are free, so calls of different sizes can all return null.
   */
  async tryAcquire(options: WaitOptions & { readonly permits?: number } = {}): Promise<Lease | null> {
    const permits = this.#checkPermits(options.permits ?? 1)
    return withRecipeTimeout(this.#zk, `asking for ${this.path}`, options, async (signal) => {
      await untilConnected(this.#zk, signal)
      using order = new RequestOrder(this.#zk, this.path)
      if (order.isContended) {
        // A server that lags could still show permits that were released before this call.
        await retryAcrossSessions(this.#zk, signal, () => this.#zk.sync(this.path))
        if (!(await this.#isAvailable(permits, signal))) return null
      }
      const tentative = await this.#tryShortcut(permits, order.isBehind, signal)
      order.setContended(!tentative.isGranted)
      if (tentative.isGranted) return HeldLease.acquired(this.#zk, await this.#hold(tentative.nodes, signal, tentative.names))
      await unlessAborted(signal, Promise.all(tentative.nodes.map(deleteContender)))
      // Concurrent calls can all fail because of each other's nodes. So a call gives up only on what it reads after it has deleted
      // its own, and the last one finds the permits free.
      while (await this.#isAvailable(permits, signal)) {
        await unlessAborted(signal, order.isBehind)
        const lease = await this.#retryAtQuota(signal, () => this.#tryInTurn(permits, order, signal))
        if (lease !== null) return HeldLease.acquired(this.#zk, lease)
      }
      return null
    })
  }

  /** Runs `task` with a lease, as `Lock.withLock` does. Rejects with `LEASE_LOST` if any of its permits was lost. */
  withLock<T>(task: (lease: Lease) => Promise<T> | T, options?: WaitOptions & { readonly permits?: number }): Promise<T> {
    return withLease(this.acquire(options), task)
  }

  /** How many permits are taken now, at most `permitsMax`. The number may be outdated when you get it. */
  permitsTaken(options?: WaitOptions): Promise<number> {
    return withRecipeTimeout(this.#zk, `counting the leases of ${this.path}`, options, (signal) => this.#countTaken(signal))
  }

  /** Nodes beyond the limit belong to requests that have not been granted. */
  async #countTaken(signal: AbortSignal): Promise<number> {
    return Math.min(this.permitsMax, this.#count(await listDirectory(this.#zk, this.#layout.permits.directory, signal)))
  }

  #count(names: readonly string[]): number {
    return names.filter(this.#layout.isPermit).length
  }

  /** Whether enough permits are free, and the wait queue is empty. */
  async #isAvailable(permits: number, signal: AbortSignal): Promise<boolean> {
    const { directory, kinds } = this.#layout.requests
    const [names, taken] = await Promise.all([listDirectory(this.#zk, directory, signal), this.#countTaken(signal)])
    return taken + permits <= this.permitsMax && layouts.parseWaitQueue(names, kinds).length === 0
  }

  /** The shortcut does not count if an earlier request of this client turns out to need the wait queue. */
  async #tryShortcut(permits: number, isBehind: Promise<boolean>, signal: AbortSignal): Promise<TentativePermits> {
    const tentative = await tryShortcut(this.#zk, this.#layout, permits, signal).catch((error: unknown) => {
      // There may be space for the permits once their holders have released them.
      if (isQuotaOrMemoryError(error)) return NO_PERMITS
      throw error
    })
    try {
      return { ...tentative, isGranted: tentative.isGranted && !(await unlessAborted(signal, isBehind)) }
    } catch (error) {
      for (const node of tentative.nodes) deleteContenderLater(node)
      throw error
    }
  }

  /** Takes the permits through the wait queue, unless that means waiting. */
  async #tryInTurn(permits: number, order: RequestOrder, signal: AbortSignal): Promise<InnerLease | null> {
    const turn = await tryAcquireLease(this.#zk, this.#layout.requests, blockedByPredecessor, { signal })
    if (turn === null) return null
    await using _ = releaseLeaseOnDispose(turn, signal)
    if ((await this.#countTaken(signal)) + permits > this.permitsMax) return null
    order.setContended(false)
    return await this.#takeInTurn(permits, turn, signal).catch((error: unknown) => {
      if (error instanceof PlaceLostError) return null
      throw error
    })
  }

  /** Takes the shortcut. Failing that, waits for its turn in the wait queue, and then until enough permits are free. */
  async #acquireOnce(permits: number, cancellation: Cancellation): Promise<InnerLease> {
    const { signal } = cancellation
    cancellation.lastSeenWaitQueue = null
    cancellation.isHeadWaiting = true
    using order = new RequestOrder(this.#zk, this.path)
    const tentative = order.isContended ? NO_PERMITS : await this.#tryShortcut(permits, order.isBehind, signal)
    if (tentative.isGranted) return this.#hold(tentative.nodes, signal, tentative.names)
    const { turn, hasWaited: hasQueued } = await this.#untilTurn(tentative.nodes, order, signal)
    await using _ = releaseLeaseOnDispose(turn, signal)
    return await this.#retryAtQuota(signal, async () => {
      const hasWaited = await this.#untilPermitsFree(permits, turn, cancellation)
      order.setContended(hasQueued || hasWaited)
      return this.#takeInTurn(permits, turn, signal)
    })
  }

  /** Joins the wait queue behind the client's earlier requests, deletes the tentative permits, and waits to be its head. */
  async #untilTurn(
    tentative: readonly ContenderNode[],
    order: RequestOrder,
    signal: AbortSignal,
  ): Promise<{ turn: NodeLease; hasWaited: boolean }> {
    // The client's first waiter keeps its tentative permits until it is in the wait queue, so that no later shortcut overtakes it.
    const placeholders = [...tentative]
    const withdraw = (): void => {
      for (const node of placeholders.splice(0)) deleteContenderLater(node)
    }
    if (order.isContended) withdraw()
    order.setContended(true)
    let hasWaited = false
    const onPredecessor = (): boolean => {
      withdraw()
      order.markQueued()
      hasWaited = true
      return true
    }
    const join = async (): Promise<NodeLease> => {
      const isBehind = await unlessAborted(signal, order.isBehind)
      const joining = acquireLease(this.#zk, this.#layout.requests, onPredecessor, { signal })
      // Creates keep their order once their directory exists, so only the first request makes the next one wait for its reply.
      if (isBehind) order.markQueued()
      return joining
    }
    const turn = await this.#retryAtQuota(signal, () => join().finally(withdraw))
    order.markQueued()
    return { turn, hasWaited }
  }

  /** Tentative permits of other requests can fill a hard quota for a moment, and nothing shows afterwards that they did. */
  async #retryAtQuota<T>(signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures += 1) {
      try {
        return await attempt()
      } catch (error) {
        if (!isZooKeeperError(error, 'QUOTA_EXCEEDED') || failures === QUOTA_ATTEMPTS) throw error
        await backOffUntilConnected(this.#zk, signal, failures)
      }
    }
  }

  /** Returns whether it had to wait. */
  async #untilPermitsFree(permits: number, turn: NodeLease, cancellation: Cancellation): Promise<boolean> {
    const { signal } = cancellation
    const { directory } = this.#layout.permits
    const waiterCount = cancellation.lastSighting()?.waiterCount ?? 1
    const lost = untilAborted(turn.signal)
    for (let hasWaited = false; ; hasWaited = true) {
      const leases = await watchChildren(this.#zk, directory, signal)
      if (turn.isOver) throw turnLostError(turn, turn.signal.reason)
      if (leases === null || this.#count(leases.value) + permits <= this.permitsMax) return hasWaited
      const oldest = layouts.parseWaitQueue(leases.value, [layouts.LEASE_MARKER])[0]?.name ?? leases.value[0] ?? ''
      cancellation.lastSeenWaitQueue = { head: childPath(directory, oldest), waiterCount }
      await raceWithSignal(signal, [leases.changed, lost])
    }
  }

  /** Takes permits that the caller has found free during its turn, and ends the turn. */
  async #takeInTurn(permits: number, turn: NodeLease, signal: AbortSignal): Promise<InnerLease> {
    return this.#hold(await exchangeTurnForPermits(this.#zk, this.#layout.permits, turn, permits, signal), signal)
  }

  #join(permits: readonly NodeLease[]): JointLease {
    const leases = permits.map((permit) => HeldLease.lent(permit))
    return new JointLease(this.path, leases, this.#zk, 'permits')
  }

  /** Makes one lease of granted permits, unless another recipe uses the path. */
  async #hold(nodes: readonly ContenderNode[], signal: AbortSignal, names?: readonly string[]): Promise<InnerLease> {
    const leases = nodes.map((node) => new NodeLease(node))
    const lease = leases.length === 1 && leases[0] ? leases[0] : this.#join(leases)
    try {
      const kind = { isKazoo: this.#isKazoo, isSingle: this.permitsMax === 1 }
      const refusal = await semaphoreRefusal(this.#zk, this.path, kind, signal, names)
      if (refusal !== null) throw refusal
      return lease
    } catch (error) {
      await untilDoneOrAborted(signal, lease.release())
      throw error
    }
  }

  #checkPermits(permits: number): number {
    checkCount(permits, 'permits')
    if (permits <= this.permitsMax) return permits
    throw new ZooKeeperError('BAD_ARGUMENTS', `${permits} permits were requested, but ${this.path} has ${this.permitsMax}`)
  }
}

function isLease(name: string): boolean {
  return parseSequence(name, layouts.LEASE_MARKER) !== null
}

/** kazoo's permits have no marker. Another recipe's nodes must not count, or a request would wait for them instead of being refused. */
function isKazooLease(name: string): boolean {
  if (name === layouts.LEASES_DIRECTORY || name === layouts.REQUESTS_DIRECTORY) return false
  return layouts.parseSequentialName(name, layouts.WAIT_QUEUE_MARKERS) === null
}

function checkCount(count: number, what: string): number {
  if (Number.isSafeInteger(count) && count > 0) return count
  throw new ZooKeeperError('BAD_ARGUMENTS', `${what} must be a whole number above 0, and is ${count}`)
}
