import { type DataInput, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import {
  acquireOptionsRule,
  checkRecipeArguments,
  checks,
  copiedDataRule,
  countRule,
  layouts,
  NON_BLOCKING_METHOD_SIGNATURE,
  rules,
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
  type WaitOptions,
  withRecipeTimeout,
} from '../session/cancellation.ts'
import { untilConnected } from '../session/retry.ts'
import { watchChildren } from '../session/shared-watch.ts'
import {
  type ContenderNode,
  contenderData,
  createContender,
  isContenderLost,
  PlaceLostError,
  type WaitQueueOptions,
} from '../wait-queue/contender-node.ts'
import { semaphoreRefusal } from '../wait-queue/mixed-recipes.ts'
import { isKazooLayout, type LayoutOptions } from '../wait-queue/node-name-layout.ts'
import { parseSequence } from '../wait-queue/sequence.ts'
import { JointLease, releaseAllLeases } from './joint-lease.ts'
import { type Lease, NodeLease, releaseLeaseOnDispose, untilDoneOrAborted, withLease } from './lease.ts'
import { Lock } from './lock.ts'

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
const PERMITS = { permits: rules.neverIgnored(rules.withDefault(1, countRule)) }
const PERMITS_ADVICE = rules.sameAdviceFor('count leases qty', 'permits')
/** A bare number is meant as permits or as a time limit. Only 1 does what it says. */
const isPermitsOrLimit = (value: unknown): boolean => typeof value === 'number' && value > 1 && Number.isFinite(value)
const ACQUIRE = acquireOptionsRule(PERMITS, PERMITS_ADVICE, (value) => value === 0 || isPermitsOrLimit(value))

/**
 * A fixed number of leases that clients share, granted in the order of the requests.
 *
 * **Guarantees.** At most `permitsMax` permits are granted at a time. Requests are served one after another, so one for many
 * permits is not overtaken by small ones. Only the request at the head of the wait queue watches the leases: a release wakes one
 * waiter. A lease dies with its session, and a cancelled request leaves no node.
 *
 * **Failure modes**: those of `Lock`, for each lease. A lease of several permits is lost as a whole when one of its nodes is. A
 * client that uses another `permitsMax` for the same path applies its own number. A request rejects with `BAD_ARGUMENTS`
 * while the path has permits of the other layout, or if `permitsMax` is 1 and a lock or an election uses the path.
 *
 * **Layout**, that of Curator's InterProcessSemaphoreV2: a lock at `<path>/locks` and one node per permit,
 * `<path>/leases/_c_<uuid>-lease-<number>` (`sole-lease-` if `permitsMax` is 1). With `{ layout: 'kazoo' }` that of kazoo's
 * Semaphore: the lock is at `<path>-__lock__`, and the leases are the children of `<path>`.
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
  readonly #lock: Lock
  readonly #waitQueue: WaitQueueOptions

  static {
    checks.checkMethods(
      Semaphore.prototype,
      'Semaphore.',
      {
        acquire: { rejects: { options: ACQUIRE } },
        tryAcquire: { rejects: { options: waitOptionsRule(PERMITS, PERMITS_ADVICE, isPermitsOrLimit) } },
        withLock: { rejects: { task: rules.callback, options: ACQUIRE } },
        permitsTaken: NON_BLOCKING_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: SemaphoreOptions) {
    ;[options] = checkRecipeArguments(this, 'Semaphore', { options: OPTIONS }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.permitsMax = checkCount(options.permitsMax, 'permitsMax')
    this.#zk = zk
    const acl = aclFromOptions(options)
    this.#isKazoo = isKazooLayout(options)
    const { requests, leases } = layouts.semaphorePaths(path, this.#isKazoo)
    this.#lock = new Lock(zk, requests, { acl, ...(this.#isKazoo ? { layout: 'kazoo' } : {}) })
    this.#waitQueue = {
      directory: leases,
      kind: this.permitsMax === 1 ? layouts.SINGLE_LEASE_MARKER : layouts.LEASE_MARKER,
      kinds: [layouts.LEASE_MARKER],
      data: contenderData(zk, options.data) ?? '',
      acl,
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
        if (!lease.signal.aborted) return lease
        await unlessAborted(signal, lease.release())
      } catch (error) {
        if (!isContenderLost(error)) throw error
      }
    }
  }

  /** Acquires the permits if they are available now. Returns null if they are taken, or if another request is being served. */
  async tryAcquire(options: WaitOptions & { readonly permits?: number } = {}): Promise<Lease | null> {
    const permits = this.#checkPermits(options.permits ?? 1)
    return withRecipeTimeout(this.#zk, `asking for ${this.path}`, options, async (signal) => {
      const turn = await this.#lock.tryAcquire({ signal })
      if (turn === null) return null
      await using _ = releaseLeaseOnDispose(turn, signal)
      if ((await this.#countTaken(signal)) + permits > this.permitsMax) return null
      return await this.#takeAll(permits, turn.signal, signal).catch((error: unknown) => {
        if (error instanceof PlaceLostError) return null
        throw error
      })
    })
  }

  /** Runs `task` with a lease, as `Lock.withLock` does. Rejects with `LEASE_LOST` if any of its permits was lost. */
  withLock<T>(task: (lease: Lease) => Promise<T> | T, options?: WaitOptions & { readonly permits?: number }): Promise<T> {
    return withLease(this.acquire(options), task)
  }

  /** How many permits are taken now. The number may be outdated when you get it. */
  permitsTaken(options?: WaitOptions): Promise<number> {
    return withRecipeTimeout(this.#zk, `counting the leases of ${this.path}`, options, (signal) => this.#countTaken(signal))
  }

  async #countTaken(signal: AbortSignal): Promise<number> {
    return this.#count(await listDirectory(this.#zk, this.#waitQueue.directory, signal))
  }

  #count(names: readonly string[]): number {
    return names.filter(this.#isKazoo ? isKazooLease : isLease).length
  }

  /**
   * Takes the internal lock, so that no other client adds leases, waits until enough permits are free, and then takes them. The
   * lock is checked only once, after the last create. That is enough, because the event for a lost lock arrives before the reply
   * to any later create.
   */
  async #acquireOnce(permits: number, cancellation: Cancellation): Promise<Lease> {
    const { signal } = cancellation
    cancellation.lastSeenWaitQueue = null
    cancellation.isHeadWaiting = true
    const turn = await this.#lock.acquire({ signal })
    await using _ = releaseLeaseOnDispose(turn, signal)
    await this.#untilPermitsFree(permits, turn.signal, cancellation)
    return await this.#takeAll(permits, turn.signal, signal)
  }

  /** Creates the permits' nodes. The caller holds the internal lock and has checked that enough permits are free. */
  async #takeAll(permits: number, turnSignal: AbortSignal, signal: AbortSignal): Promise<Lease> {
    const leases: Lease[] = []
    try {
      while (leases.length < permits) leases.push(await this.#takeOne(signal))
      const refusal = await semaphoreRefusal(
        this.#zk,
        this.path,
        { isKazoo: this.#isKazoo, isSingle: this.permitsMax === 1 },
        signal,
      )
      if (refusal !== null) throw refusal
      turnSignal.throwIfAborted()
      return permits === 1 && leases[0] !== undefined ? leases[0] : new JointLease(this.path, leases, this.#zk, 'permits')
    } catch (error) {
      await untilDoneOrAborted(signal, releaseAllLeases(leases))
      if (turnSignal.aborted && !signal.aborted)
        throw new PlaceLostError(`the internal lock of ${this.path} was lost`, { cause: error })
      throw error
    }
  }

  async #untilPermitsFree(permits: number, turnSignal: AbortSignal, cancellation: Cancellation): Promise<void> {
    const { signal } = cancellation
    const waiterCount = cancellation.lastSighting()?.waiterCount ?? 1
    const lost = untilAborted(turnSignal)
    for (;;) {
      const leases = await watchChildren(this.#zk, this.#waitQueue.directory, signal)
      if (turnSignal.aborted) throw new PlaceLostError(`the internal lock of ${this.path} was lost`, { cause: turnSignal.reason })
      if (leases === null || this.#count(leases.value) + permits <= this.permitsMax) return
      const oldest = layouts.parseWaitQueue(leases.value, [layouts.LEASE_MARKER])[0]?.name ?? leases.value[0] ?? ''
      cancellation.lastSeenWaitQueue = { head: childPath(this.#waitQueue.directory, oldest), waiterCount }
      await raceWithSignal(signal, [leases.changed, lost])
    }
  }

  async #takeOne(signal: AbortSignal): Promise<Lease> {
    const contender: ContenderNode = await createContender(this.#zk, this.#waitQueue, signal)
    return NodeLease.hold(contender)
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
