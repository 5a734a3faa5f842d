import {
  type Acl,
  decodeText,
  isZooKeeperError,
  makeUuid,
  retries,
  type Stat,
  TransactionError,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { inspected } from '@tskeeper/client/internal/callback-errors'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { withJson } from '@tskeeper/client/internal/to-json'
import {
  ACL_OPTION_RULES,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  codecRule,
  notPromiseRule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
  waitOptionsRule,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { createEphemeral } from '../nodes/create-ephemeral.ts'
import { childPath, isContainer, pinOrWarn, readNode, rootClientOf, validateRecipePath } from '../nodes/directory.ts'
import { ContainerPinner, createPersistent, hasNeverHadData } from '../nodes/persistent.ts'
import { deleteOwnEphemeral } from '../nodes/protected-create.ts'
import {
  awaitCleanup,
  Cancellation,
  type CleanupOptions,
  unlessAborted,
  type WaitOptions,
  withDefaultDeadline,
  withRecipeTimeout,
} from '../session/cancellation.ts'
import {
  backOffUntilConnected,
  isSessionExpiredError,
  isTransientError,
  retryAcrossSessions,
  untilConnected,
} from '../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { type Codec, encodeForWrite, textCodec } from './codec.ts'

const MARKER_PREFIX = '_u_'
/** How many markers a client keeps at one path, for programs that make an object for each update and never close it. */
const MARKERS_MIN = 4
/** The highest limit on markers per path. The limit grows by one each time that an object recreates a dropped marker. */
const MARKERS_MAX = 256
/** The initial limit on how many paths a client keeps marker nodes under. Grows by one whenever a dropped marker is recreated. */
const MARKED_PATHS_MIN = 64
const MARKED_PATHS_MAX = 16_384

/** A client's markers at one path. */
interface Markers {
  /** The functions that delete the markers, oldest first. */
  readonly drops: Set<() => void>
  readonly limit: number
}

/** The marker nodes of each client, by the value's path on the server. */
const markersOfClient = new WeakMap<ZooKeeper, Map<string, Markers>>()
const pathLimitOfClient = new WeakMap<ZooKeeper, number>()

function limitMarkers(zk: ZooKeeper, path: string, dropNewest: () => void, wasDropped: boolean): void {
  const paths = markersOfClient.get(zk) ?? new Map<string, Markers>()
  const known = paths.get(path)
  const drops = (known?.drops ?? new Set()).add(dropNewest)
  const limit = Math.min(MARKERS_MAX, (known?.limit ?? MARKERS_MIN) + (wasDropped ? 1 : 0))
  paths.delete(path)
  markersOfClient.set(zk, paths.set(path, { drops, limit }))
  const pathLimit = Math.min(MARKED_PATHS_MAX, (pathLimitOfClient.get(zk) ?? MARKED_PATHS_MIN) + (wasDropped ? 1 : 0))
  pathLimitOfClient.set(zk, pathLimit)
  for (const [oldest, markers] of paths) {
    if (paths.size <= pathLimit) break
    paths.delete(oldest)
    for (const drop of markers.drops) drop()
  }
  for (const drop of [...drops].slice(0, -limit)) {
    drops.delete(drop)
    drop()
  }
}

/** A value with the version of the node that has it. */
export interface Versioned<T> {
  readonly value: T
  readonly version: number
}

/** Creates a `Versioned` that `JSON.stringify` accepts even if the value is a bigint. */
export function versioned<T>(value: T, version: number): Versioned<T> {
  return withJson({ value, version })
}

/**
 * Like `AtomicValue.update`. It sends no write once `signal` is aborted, and notes each write in `changes`.
 *
 * @internal
 */
export type TrackedUpdate<T> = (change: (value: T) => T, signal: AbortSignal, changes: WriteOutcomeTracker) => Promise<unknown>

/** Options of an atomic value. */
export interface AtomicValueOptions<T> extends AccessOptions {
  readonly codec: Codec<T>
  /** The value of a node that does not exist yet, or of a container that has never had data. */
  readonly initial: T
}

const OPTIONS = rules.options<AtomicValueOptions<unknown>>(
  { codec: rules.required(codecRule), initial: notPromiseRule, ...ACL_OPTION_RULES },
  { example: "{ codec: textCodec, initial: '' }" },
)

const UPDATE = waitOptionsRule({}, { version: 'update applies to any version: use compareAndSet(version, value)' })

/**
 * A shared value with atomic read-modify-write updates.
 *
 * **Guarantees.** `update` and `compareAndSet` take place exactly once or not at all, also when the answer to a write was lost:
 * each write also changes a marker node of this object in the same transaction, which shows afterwards whether the write took
 * place. No update overwrites a change that it has not seen.
 *
 * **Failure modes.** When the session expires right after a write whose answer was lost, the client cannot know whether the write
 * took place: the call rejects with `SESSION_EXPIRED` and `mayHaveBeenApplied`. A cancelled call (signal, deadline) has that
 * flag, too, if its write was under way. If another client deletes the node at that moment, the code is `NO_NODE`.
 * Under contention the client repeats an update on newer values; updates through the same
 * object run one at a time. Versions are 32-bit integers that wrap around.
 *
 * **Layout**: the encoded value as data of `<path>`, persistent; `<path>/_u_<uuid>`, ephemeral, is the marker of an object that has
 * written. If `<path>` is a container, it gets the persistent child `_tskeeper_pin`, because servers would delete it with its last child.
 *
 * ```ts
 * const limits = new AtomicValue(zk, '/limits', { codec: jsonCodec(asLimits), initial: { perSecond: 10 } })
 * await limits.update((now) => ({ perSecond: now.perSecond * 2 }))
 * ```
 */
export class AtomicValue<T> implements AsyncDisposable {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #codec: Codec<T>
  /** Throws if a JavaScript caller has left out `initial`, which is an error only when the value is needed. */
  readonly #initial: () => T
  /** `initial`, encoded by the constructor. Null if encoding failed, which is an error only when the initial value is needed. */
  readonly #initialData: Uint8Array | null
  readonly #acl: readonly Acl[]
  readonly #marker: string
  readonly #pinner: ContainerPinner
  /** The number of the latest write. Each write stores its number in the marker node. */
  #writes = 0
  /** The session in which the marker was made. */
  #markerSession: bigint | null = null
  #wasDropped = false
  /** The czxid of the value's node when the marker node was created under it. */
  #czxid = 0n
  /** Resolves when all earlier writes have settled. */
  #queue: Promise<unknown> = Promise.resolve()

  static {
    checks.checkMethods(
      AtomicValue.prototype,
      'AtomicValue.',
      {
        get: WAIT_METHOD_SIGNATURE,
        compareAndSet: { rejects: { version: checks.version, value: notPromiseRule, options: WAIT_OPTIONS_RULE } },
        update: { rejects: { change: rules.callback, options: UPDATE } },
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AtomicValueOptions<T>) {
    ;[options] = checkRecipeArguments('AtomicValue', { options: OPTIONS }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#codec = options.codec
    // The empty text is the only value that a new node of `textCodec` can be meant to have.
    const initial = options.initial ?? (Object.is(options.codec, textCodec) ? ('' as T) : options.initial)
    const hasInitial = initial !== undefined || 'initial' in options
    this.#initial = () => {
      if (hasInitial) return initial
      const message = `${path} has no value yet, and options.initial is missing; pass it to new AtomicValue`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path })
    }
    this.#initialData = inspected(() => encodeForWrite(this.#codec, this.#initial()), null)
    this.#acl = aclFromOptions(options)
    this.#pinner = new ContainerPinner(zk, path, this.#acl)
    this.#marker = childPath(path, `${MARKER_PREFIX}${makeUuid(zk.runtime.random)}`)
  }

  /** The value now, creating the node if it is missing. Rejects with the error of the codec if that throws. */
  get(options?: WaitOptions): Promise<Versioned<T>> {
    return withRecipeTimeout(this.#zk, `reading ${this.path}`, options, async (signal) => {
      for (;;) {
        const node = await readNode(this.#zk, this.path, signal)
        if (node !== null) {
          const hasNoValue = hasNeverHadData(node.stat) && (await this.#isDirectory(signal))
          return versioned(this.#codec.decode(hasNoValue ? this.#encodeInitial() : node.data), node.stat.version)
        }
        await this.#createNode(signal)
      }
    })
  }

  /** Writes the value if the node has this version. Returns the new value and version, or null if the version differs. */
  async compareAndSet(version: number, value: T, options?: WaitOptions): Promise<Versioned<T> | null> {
    const data = encodeForWrite(this.#codec, value)
    return await this.#enqueue(options, (signal, changes) => this.#write(version, value, data, signal, changes))
  }

  /**
   * Replaces the value with the result of `change`, and returns what was written. `change` may be called several times with
   * different values, so it must have no side effects.
   */
  update(change: (value: T) => T, options?: WaitOptions): Promise<Versioned<T>> {
    return this.#enqueue(options, (signal, changes) => this.#update(change, signal, changes))
  }

  /**
   * Runs `task` between the object's other writes. It may update the value several times, one after the other, and must not reject.
   *
   * @internal
   */
  static inTurn<T>(value: AtomicValue<T>, task: (update: TrackedUpdate<T>) => Promise<void>): void {
    value.#queue = value.#queue.then(() => task((change, signal, changes) => value.#update(change, signal, changes)))
  }

  /**
   * Deletes the marker node once pending updates have finished. The value is kept. Resolves early if the session may have
   * expired.
   */
  close(options?: CleanupOptions): Promise<void> {
    const deleting = untilDoneOrSessionMayHaveExpired(this.#zk, this.#zk.sessionId, this.#deleteMarker())
    return awaitCleanup(this.#zk, `the deletion of ${this.#marker}`, options, deleting)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Deletes the marker between two writes. The next write creates it again. */
  readonly #dropMarker = (): void => {
    this.#wasDropped = true
    // If the delete fails, raise the path limit to its maximum, so that a client without permission does not retry at each new path.
    this.#queue = this.#deleteMarker().catch(() => void pathLimitOfClient.set(rootClientOf(this.#zk), MARKED_PATHS_MAX))
  }

  async #deleteMarker(): Promise<void> {
    await this.#queue
    const session = this.#markerSession
    this.#markerSession = null
    const paths = markersOfClient.get(rootClientOf(this.#zk))
    const serverPath = this.#zk.chroot + this.path
    const drops = paths?.get(serverPath)?.drops
    if (drops?.delete(this.#dropMarker) === true && drops.size === 0) paths?.delete(serverPath)
    if (session !== null) await deleteOwnEphemeral(this.#zk, { path: this.#marker, sessionId: session })
  }

  /** Runs writes one at a time, because the marker node records only the latest write. */
  #enqueue<R>(
    options: WaitOptions | undefined,
    task: (signal: AbortSignal, changes: WriteOutcomeTracker) => Promise<R>,
  ): Promise<R> {
    const cancellation = new Cancellation(this.#zk, `changing ${this.path}`, withDefaultDeadline(this.#zk, options))
    const { signal } = cancellation
    return WriteOutcomeTracker.reported(this.path, (changes) => {
      const run = this.#queue.then(() => {
        signal.throwIfAborted()
        return task(signal, changes)
      })
      const settled = (): void => cancellation[Symbol.dispose]()
      this.#queue = run.then(settled, settled)
      return unlessAborted(signal, run)
    })
  }

  async #update(change: (value: T) => T, signal: AbortSignal, changes: WriteOutcomeTracker): Promise<Versioned<T>> {
    for (let failures = 1; ; failures += 1) {
      const { value, version } = await this.get({ signal })
      const changed = change(value)
      if (rules.isPromise(changed)) throw asynchronousChange(this.path, changed)
      const data = encodeForWrite(this.#codec, changed)
      const written = await this.#write(version, changed, data, signal, changes)
      if (written !== null) return written
      await backOffUntilConnected(this.#zk, signal, Math.min(failures, 3))
    }
  }

  /**
   * Writes the value. Returns null if the version does not match. If the server cannot report the node's type, pins the node if
   * it looks like a container.
   */
  async #write(
    version: number,
    value: T,
    data: Uint8Array,
    signal: AbortSignal,
    changes: WriteOutcomeTracker,
  ): Promise<Versioned<T> | null> {
    const isFirstValue = version === 0 && hasNeverHadData(await this.#stat(signal))
    try {
      return (await this.#commit(version, data, signal, changes)) ? versioned(value, (version + 1) | 0) : null
    } finally {
      // Add the pin child that keeps a container from being deleted. Do so even after an error: the value may have been written.
      if (isFirstValue && changes.count > 0 && !this.#pinner.isTypeKnown && (await this.#isDirectory(null)))
        await pinOrWarn(this.#zk, this.path, this.#acl)
    }
  }

  /**
   * Returns false if the version does not match. After a lost reply the same transaction is sent again. The marker is read only
   * after that retry is refused, because until then the first transaction may still be in flight.
   */
  async #commit(version: number, data: Uint8Array, signal: AbortSignal, changes: WriteOutcomeTracker): Promise<boolean> {
    this.#writes += 1
    const number = String(this.#writes)
    for (let failures = 1, ambiguousWriteSession = 0n, czxid = 0n; ; failures += 1) {
      signal.throwIfAborted()
      try {
        await this.#makeMarker(signal)
        if (ambiguousWriteSession !== 0n && czxid !== this.#czxid) throw replaced(this.path)
        czxid = this.#czxid
        await this.#pinner.pin(signal)
        signal.throwIfAborted()
        const transaction = this.#zk.transaction().set(this.path, data, { version }).set(this.#marker, number)
        await changes.track(expectingErrors(() => transaction.commit({ retry: retries.none })))
        return true
      } catch (error) {
        if (isZooKeeperError(error, 'BAD_VERSION'))
          return ambiguousWriteSession !== 0n && (await this.#hasMarked(number, ambiguousWriteSession, signal))
        if (isZooKeeperError(error) && error.mayHaveBeenApplied) ambiguousWriteSession ||= this.#markerSession ?? 0n
        if (isSessionExpiredError(error) && ambiguousWriteSession !== 0n) throw unknownOutcome(this.path, error)
        // Creating the node again would undo another client's delete.
        if (ambiguousWriteSession !== 0n && isNodeMissing(error)) throw replaced(this.path)
        await this.#prepareNextAttempt(error, signal, failures)
      }
    }
  }

  async #prepareNextAttempt(error: unknown, signal: AbortSignal, failures: number): Promise<void> {
    if (isZooKeeperError(error, 'NO_NODE') && error instanceof TransactionError) {
      if (isNodeMissing(error)) await this.#createNode(signal)
      else this.#markerSession = null
    } else if (isTransientError(error)) {
      await backOffUntilConnected(this.#zk, signal, failures)
    } else if (isSessionExpiredError(error)) {
      await untilConnected(this.#zk, signal)
    } else {
      throw error
    }
  }

  /** Whether the marker node shows that write `number` was applied. Throws if the marker is missing or not owned by `session`. */
  async #hasMarked(number: string, session: bigint, signal: AbortSignal): Promise<boolean> {
    const marker = await readNode(this.#zk, this.#marker, signal)
    if (marker?.stat.ephemeralOwner !== session) throw unknownOutcome(this.path)
    return decodeText(marker.data) === number
  }

  /** The node's Stat, after creating the node if it is missing. */
  async #stat(signal: AbortSignal): Promise<Stat> {
    for (;;) {
      const stat = await retryAcrossSessions(this.#zk, signal, () => this.#zk.exists(this.path))
      if (stat !== null) return stat
      await this.#createNode(signal)
    }
  }

  /**
   * Whether the node is a container. If the server cannot tell, assumes so if the node has children other than markers or has
   * lost a child.
   */
  async #isDirectory(signal: AbortSignal | null): Promise<boolean> {
    try {
      const reply = await isContainer(this.#zk, this.path, signal)
      if (reply !== null) return reply
      const { children, stat } = await retryAcrossSessions(this.#zk, signal, () =>
        this.#zk.childrenWithStat(this.path, { withPin: true }),
      )
      return stat.cversion !== stat.numChildren || children.some((name) => !name.startsWith(MARKER_PREFIX))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE')) return false
      throw error
    }
  }

  async #makeMarker(signal: AbortSignal): Promise<void> {
    if (this.#markerSession === this.#zk.sessionId) return
    // Check the node's type again. A marker child keeps the node from being deleted, but without one the node may have been
    // replaced.
    this.#pinner.forget()
    // Create the node first. Otherwise creating the marker would create it as a container.
    this.#czxid = (await this.#stat(signal)).czxid
    const stat = await createEphemeral(this.#zk, { path: this.#marker, data: '', acl: this.#acl }, signal)
    this.#markerSession = stat?.ephemeralOwner ?? null
    limitMarkers(rootClientOf(this.#zk), this.#zk.chroot + this.path, this.#dropMarker, this.#wasDropped)
    this.#wasDropped = false
  }

  #encodeInitial(): Uint8Array {
    return this.#initialData?.slice() ?? encodeForWrite(this.#codec, this.#initial())
  }

  async #createNode(signal: AbortSignal | null): Promise<void> {
    await createPersistent(this.#zk, { path: this.path, data: this.#encodeInitial(), acl: this.#acl }, signal)
  }
}

/** The error for an async `change`. Awaiting it would block this object's other updates. */
function asynchronousChange(path: string, result: PromiseLike<unknown>): ZooKeeperError {
  result.then(undefined, () => undefined)
  const message = `AtomicValue.update ${path}: change returned a promise; it must return the new value, as in update((value) => value + 1)`
  return new ZooKeeperError('BAD_ARGUMENTS', message, { path })
}

/** Whether a write's transaction failed because the value's node does not exist. */
function isNodeMissing(error: unknown): boolean {
  return error instanceof TransactionError && error.code === 'NO_NODE' && error.failedIndex === 0
}

function replaced(path: string): ZooKeeperError {
  const message = `${path} was deleted after a write whose answer was lost, so the write is not repeated`
  return new ZooKeeperError('NO_NODE', message, { path, mayHaveBeenApplied: true })
}

function unknownOutcome(path: string, cause?: unknown): ZooKeeperError {
  const message = `the session expired after a write of ${path} whose answer was lost`
  return new ZooKeeperError('SESSION_EXPIRED', message, { path, mayHaveBeenApplied: true, cause })
}
