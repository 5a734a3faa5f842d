import {
  type Acl,
  isZooKeeperError,
  type NodeValue,
  type Observation,
  type OperationOptions,
  type Stat,
  type TimerHandle,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf, warn, warnOfIncident } from '@tskeeper/client/internal/warning-logger'
import {
  ACL_OPTIONS_RULE,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  codecRule,
  failureReasonText,
  notPromiseRule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
  waitOptionsRule,
} from '../argument-rules.ts'
import { NODE_OBSERVATION_SOURCE } from '../cache/observation-sources.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions, WatchedCache } from '../cache/watched-cache.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { isContainer, pinOrWarn, readNode, validateRecipePath } from '../nodes/directory.ts'
import { writeUnlessNodeReplaced } from '../nodes/guarded-write.ts'
import { LostWrite, writeAtMostOnce } from '../nodes/lost-write.ts'
import { ContainerPinner, createPersistentAtMostOnce, hasNeverHadData } from '../nodes/persistent.ts'
import {
  Cancellation,
  type CleanupOptions,
  unlessAborted,
  type WaitOptions,
  withDefaultDeadline,
  withRecipeTimeout,
} from '../session/cancellation.ts'
import { backOffUntilConnected, retryAcrossSessions } from '../session/retry.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { type Versioned, versioned } from '../value/atomic-value.ts'
import { type Codec, encodeForWrite, equalBytes } from '../value/codec.ts'

/** A configuration as a subscriber sees it. */
export interface ConfigurationState<T> {
  /** The newest value that could be decoded, with its version. Null until there is one. */
  readonly good: Versioned<T> | null
  /** The error from decoding the node's current value. Null if it was decoded, or if there is no value. */
  readonly problem: unknown
  /** Whether values may have been skipped since the previous state. */
  readonly gap: boolean
}

/** A subscription to a configuration. */
export interface ConfigurationSubscription<T> extends AsyncDisposable {
  /** The newest value that could be decoded. Null until there is one. */
  readonly value: T | null
  readonly state: ConfigurationState<T>
  /**
   * The reason why `value` is outdated, or null: an error as in `NodeCache.failure`, or `NO_NODE` while the node is deleted. An
   * invalid value is not a failure, so a health check must also read `state.problem`.
   */
  readonly failure?: unknown
  /**
   * Waits for a value that can be decoded. If the node has an invalid one, the call logs an error. If it then gives up, its
   * message says so, and its `cause` is the codec's error; only `ABORTED` keeps the signal's reason as its cause. If the node
   * is still missing after a second, the call warns.
   */
  ready(options?: WaitOptions): Promise<T>
  /** Yields the current state and each later one. A slow reader may skip states, but always gets the last. */
  states(options?: AbortSignal | FollowOptions): AsyncIterable<ConfigurationState<T>>
  close(options?: CleanupOptions): Promise<void>
}

/** How long `ready` waits before it warns of a missing node. Programs often subscribe just before the first `publish`. */
const MISSING_MS = 1_000

const PUBLISH = waitOptionsRule({ version: checks.version })
const NO_LISTENER = rules.rule(
  'left out: read subscription.value, or iterate over subscription.states()',
  (value) => typeof value !== 'function',
)

/**
 * A typed configuration value that one client publishes and many clients subscribe to.
 *
 * **Guarantees.** A subscriber gets the newest value after each change, and after a lost connection too. If the codec cannot
 * decode a value, or the node is deleted, a subscriber keeps the last good value and gets the error in `problem` or `failure`.
 * Publishing with a version succeeds only if the node has that version.
 *
 * **Failure modes.** While disconnected, subscribers keep the last good value. Values published in quick succession may be
 * skipped, but never the last one. After a lost reply, `publish` never overwrites a later write. If the servers cannot
 * report the outcome, as Apache's cannot, it repeats the write only if the node is unchanged. Otherwise it resolves if the node has its
 * value, and rejects with `mayHaveBeenApplied` if not. With a version, it rejects with `BAD_VERSION` and `mayHaveBeenApplied` in both
 * cases. A cancelled call may still write if its error says `mayHaveBeenApplied`.
 *
 * With a version, `publish` first reads the node to learn its `czxid`, so that it never repeats its write on a successor. That
 * takes one round trip, and the client's later requests wait for it. Concurrent calls share the round trip, unless an earlier one
 * creates or deletes the same node, and none is needed if the client's previous request has read that version. If another client
 * replaces the node before that read is answered, for example during an outage, `publish` treats the new node as its own, and the
 * version may match by chance.
 *
 * **Layout**: the encoded value as data of `<path>`, persistent. If `<path>` is a container, it gets the
 * persistent child `_tskeeper_pin`, because servers would delete it with its last child.
 *
 * ```ts
 * const limits = new Configuration(zk, '/config/limits', jsonCodec(asLimits))
 * await using subscription = limits.subscribe()
 * await subscription.ready()
 * for await (const { good } of subscription.states()) apply(good?.value)
 * ```
 */
export class Configuration<T> {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #codec: Codec<T>
  readonly #acl: readonly Acl[]
  readonly #pinner: ContainerPinner
  /** The czxid of the node at the last write, to detect that the node was replaced. */
  #czxid: bigint | null = null
  #callCount = 0
  /** The call number and resulting version of the latest successful unversioned `publish`. */
  #newest = { call: 0, version: 0 }
  /** The unversioned writes that are in flight or whose outcome is being checked, each with its call number. */
  readonly #unanswered = new Map<Promise<unknown>, number>()
  /** The number of the latest call that has sent an unversioned write. */
  #sentCall = 0

  static {
    checks.checkMethods(
      Configuration.prototype,
      'Configuration.',
      {
        publish: { rejects: { value: notPromiseRule, options: PUBLISH } },
        publishIfAbsent: { rejects: { value: notPromiseRule, options: WAIT_OPTIONS_RULE } },
        read: WAIT_METHOD_SIGNATURE,
        subscribe: {
          throws: { listener: { check: (value, warn) => rules.noOptions.check(NO_LISTENER.check(value, warn), warn) } },
        },
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, codec: Codec<T>, options: AccessOptions = {}) {
    ;[, options = {}] = checkRecipeArguments('Configuration', { codec: codecRule, options: ACL_OPTIONS_RULE }, [
      zk,
      path,
      codec,
      options,
    ])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#codec = codec
    this.#acl = aclFromOptions(options)
    this.#pinner = new ContainerPinner(zk, path, this.#acl)
  }

  /**
   * Writes a value and returns the new version. Without `version`, creates the node if it is missing. If a later unversioned `publish` on
   * this object succeeds before this call retries, this call skips its write and returns the later call's result.
   */
  async publish(value: T, options: WaitOptions & { readonly version?: number } = {}): Promise<number> {
    const { version = -1 } = options
    const data = encodeForWrite(this.#codec, value)
    using cancellation = new Cancellation(this.#zk, `publishing ${this.path}`, withDefaultDeadline(this.#zk, options))
    const { signal } = cancellation
    const call = ++this.#callCount
    return await WriteOutcomeTracker.reported(this.path, async (changes) => {
      for (;;) {
        try {
          return await this.#replace(call, data, version, changes, signal)
        } catch (error) {
          if (version !== -1 || !isZooKeeperError(error, 'NO_NODE')) throw error
        }
        const created = await createPersistentAtMostOnce(this.#zk, { path: this.path, data, acl: this.#acl, changes }, signal)
        // If another client has just created the node, loop and overwrite its value.
        if (created === false) continue
        const written = created === true ? 0 : await this.#confirmCreate(call, created, data, signal)
        if (written === null) continue
        if (call > this.#newest.call) this.#newest = { call, version: written }
        return written
      }
    })
  }

  /**
   * Writes a first value, and never replaces one, not even an invalid one. So every instance can call it at its start. If there is
   * a value, the call needs only the permission to read. A node that has never had data counts as absent if it is a container, or
   * if the codec cannot decode empty data.
   *
   * Returns whether this call wrote the value. After a lost reply, it may return false although it did.
   */
  async publishIfAbsent(value: T, options?: WaitOptions): Promise<boolean> {
    const zk = this.#zk
    const { path } = this
    const data = encodeForWrite(this.#codec, value)
    using cancellation = new Cancellation(zk, `publishing ${path}`, withDefaultDeadline(zk, options))
    const { signal } = cancellation
    const call = ++this.#callCount
    return await WriteOutcomeTracker.reported(path, async (changes) => {
      for (let lost: LostWrite | null = null; ;) {
        const node = await readNode(zk, path, signal)
        if (node === null) {
          // This call may have written the value that another client has deleted.
          if (lost !== null) throw lost.error()
          const created = await createPersistentAtMostOnce(zk, { path, data, acl: this.#acl, changes }, signal)
          if (created === true) return true
          lost = created === false ? lost : created
          continue
        }
        try {
          if (await this.#hasValue(node, signal)) return false
          await this.#replace(call, data, 0, changes, signal, node.stat.czxid)
          return true
        } catch (error) {
          const isDeleted = isZooKeeperError(error, 'NO_NODE') && changes.count === 0
          if (!isZooKeeperError(error, 'BAD_VERSION') && !isDeleted) throw error
        }
      }
    })
  }

  async #hasValue({ data, stat }: NodeValue, signal: AbortSignal): Promise<boolean> {
    if (!hasNeverHadData(stat)) return true
    try {
      this.#codec.decode(data)
    } catch {
      return false
    }
    return !((await isContainer(this.#zk, this.path, signal)) ?? stat.cversion !== 0)
  }

  /** Writes to an existing node, and pins it if it is a container. Returns the new version. */
  async #replace(
    call: number,
    data: Uint8Array,
    version: number,
    changes: WriteOutcomeTracker,
    signal: AbortSignal,
    readCzxid?: bigint,
  ): Promise<number> {
    const zk = this.#zk
    const pinner = this.#pinner
    // Pin first, so that a crash cannot leave the value unpinned. A versioned write pins afterwards, because a wrong version must
    // change nothing.
    if (version === -1) await pinner.pin(signal)
    const seen = hooksOf(zk).justRead(this.path)
    const czxid = readCzxid ?? (seen?.version === version ? seen.czxid : undefined)
    // This read is pipelined with the write. It may fail, because a publisher needs no read permission.
    const reading = pinner.isTypeKnown ? null : zk.exists(this.path).catch(() => null)
    const write = (options: OperationOptions & { readonly version?: number }): Promise<Stat> =>
      changes.track(zk.set(this.path, data, { version, ...options }))
    // Guard a versioned write: versions restart when a node is recreated, so a retry could match the new node by chance.
    const writing =
      version === -1
        ? this.#track(call, this.#overwrite(call, data, write, signal))
        : writeUnlessNodeReplaced(zk, this.path, signal, write, czxid)
    const pinning = Promise.allSettled([writing]).then(async () => {
      const before = await reading
      if (changes.count === 0) return
      const after = await writing.catch(() => retryAcrossSessions(zk, null, () => zk.exists(this.path)))
      if (after === null) return
      // A different czxid means that the node was replaced, so its type must be checked again. The first write has no czxid to
      // compare, so it checks again, too.
      if (after.czxid !== this.#czxid) pinner.forget()
      this.#czxid = after.czxid
      await pinner.pin(null)
      if (pinner.isTypeKnown || (before !== null && !hasNeverHadData(before)) || after.version === 0 || after.cversion === 0)
        return
      // Pin the node if this write gave it its first value. If the read before the write failed, use the version instead: the value is the
      // first if this call's own writes account for the whole version number.
      if (before !== null || after.version <= changes.count) await pinOrWarn(zk, this.path, this.#acl)
    })
    // A failed call may still have written. The pinning then continues in the background.
    const [stat] = await unlessAborted(signal, Promise.all([writing, pinning]))
    return (stat ?? this.#newest).version
  }

  /** Makes an unversioned write. Skips it and returns null if a later `publish` has succeeded, whose value a retry would overwrite. */
  async #overwrite(
    call: number,
    data: Uint8Array,
    write: (options: OperationOptions & { readonly version: number }) => Promise<Stat>,
    signal: AbortSignal,
  ): Promise<Stat | null> {
    let lost: LostWrite | null = null
    let version = -1
    const send = async (once: OperationOptions): Promise<Stat | null> => {
      if (call < this.#sentCall) await this.#untilLaterWritesSettle(call)
      if (call < this.#newest.call) return null
      signal.throwIfAborted()
      this.#sentCall = Math.max(this.#sentCall, call)
      return await this.#track(call, write({ ...once, version }))
    }
    for (let failures = 1; ; failures += 1) {
      try {
        const outcome = await writeAtMostOnce(this.#zk, this.path, signal, send)
        if (!(outcome instanceof LostWrite)) return outcome
        lost ??= outcome
      } catch (error) {
        if (lost === null || !(isZooKeeperError(error, 'BAD_VERSION') || isZooKeeperError(error, 'NO_NODE'))) throw error
      }
      await backOffUntilConnected(this.#zk, signal, failures)
      await unlessAborted(signal, this.#untilLaterWritesSettle(call))
      if (call < this.#newest.call) return null
      const node = await lost.read(signal)
      if (node === null) {
        if (!(await lost.isDirectoryUnchanged(signal))) throw lost.error()
        throw new ZooKeeperError('NO_NODE', `${this.path} does not exist`, { path: this.path })
      }
      if (node.stat.mzxid > lost.afterZxid) {
        if (!equalBytes(node.data, data)) throw lost.error()
        return node.stat
      }
      // Check the version, because the lost write may still be in flight.
      version = node.stat.version
    }
  }

  /** Returns the version that holds the value after a create whose reply was lost, or null if the value must be written to a directory. */
  async #confirmCreate(call: number, lost: LostWrite, data: Uint8Array, signal: AbortSignal): Promise<number | null> {
    const node = await lost.read(signal)
    if (node !== null && hasNeverHadData(node.stat) && (await isContainer(this.#zk, this.path, signal)) === true) return null
    if (node !== null && equalBytes(node.data, data)) return node.stat.version
    await unlessAborted(signal, this.#untilLaterWritesSettle(call))
    if (call < this.#newest.call) return this.#newest.version
    throw lost.error()
  }

  async #untilLaterWritesSettle(call: number): Promise<void> {
    for (;;) {
      const [later] = [...this.#unanswered].find(([, other]) => other > call) ?? []
      if (later === undefined) return
      await Promise.allSettled([later])
    }
  }

  /** Makes the retries of earlier calls wait for an unversioned write, and records its success. */
  async #track<S extends Stat | null>(call: number, writing: Promise<S>): Promise<S> {
    this.#unanswered.set(writing, call)
    try {
      const stat = await writing
      if (stat !== null && call >= this.#newest.call) this.#newest = { call, version: stat.version }
      return stat
    } finally {
      this.#unanswered.delete(writing)
    }
  }

  /** Returns the current value, or null if the node does not exist. Rejects with the codec's errors. */
  async read(options?: WaitOptions): Promise<Versioned<T> | null> {
    const node = await withRecipeTimeout(this.#zk, `reading ${this.path}`, options, (signal) =>
      readNode(this.#zk, this.path, signal),
    )
    return node === null ? null : versioned(this.#codec.decode(node.data), node.stat.version)
  }

  /** Follows the configuration. The subscription must be closed. */
  subscribe(): ConfigurationSubscription<T> {
    return new Subscription(this.#zk, this.path, this.#codec)
  }
}

class Subscription<T> implements ConfigurationSubscription<T> {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #follower: WatchedCache<Observation<NodeValue>, ConfigurationState<T>>
  #deletion: ZooKeeperError | null = null

  static {
    checks.checkMethods<Subscription<unknown>>(
      Subscription.prototype,
      'ConfigurationSubscription.',
      { ready: WAIT_METHOD_SIGNATURE, states: CACHE_ITERATOR_SIGNATURE, close: CLEANUP_METHOD_SIGNATURE },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, codec: Codec<T>) {
    this.#zk = zk
    this.#path = path
    this.#follower = new WatchedCache(zk, path, NODE_OBSERVATION_SOURCE, (observation) => this.#decode(observation, codec))
  }

  get failure(): unknown {
    return this.#follower.failure ?? this.#deletion
  }

  get value(): T | null {
    return this.state.good?.value ?? null
  }

  get state(): ConfigurationState<T> {
    return this.#follower.current ?? { good: null, problem: null, gap: false }
  }

  async ready(options?: WaitOptions): Promise<T> {
    using cancellation = new Cancellation(this.#zk, `waiting for ${this.#path}`, options)
    const { signal } = cancellation
    const path = this.#path
    const warnOfMissingNode = (): void => warn(`${path} does not exist, so ready() waits until a value is published`, this.#zk)
    let warning: TimerHandle | undefined
    try {
      for await (const { good, problem } of this.#follower.states(signal)) {
        if (good !== null) return good.value
        warning?.cancel()
        if (problem === null) warning = this.#zk.runtime.timers.after(MISSING_MS, warnOfMissingNode)
        else loggerOf(this.#zk).error(`${path} has an invalid value, so ready() waits for the next`, { error: problem })
      }
    } finally {
      warning?.cancel()
    }
    const endReason: ZooKeeperError = signal.aborted
      ? signal.reason
      : new ZooKeeperError('CLOSED', `the subscription of ${path} has ended before it received a valid value`, { path })
    const { problem } = this.state
    if (problem === null) throw endReason
    const message = `${endReason.message}. The value of ${path} is invalid: ${failureReasonText(problem)}`
    throw new ZooKeeperError(endReason.code, message, { path, cause: endReason.cause ?? problem })
  }

  states(options?: AbortSignal | FollowOptions): AsyncIterable<ConfigurationState<T>> {
    return this.#follower.states(options)
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#follower.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #decode({ value, gap }: Observation<NodeValue>, codec: Codec<T>): ConfigurationState<T> {
    const { good } = this.state
    const path = this.#path
    this.#deletion = null
    if (value === null && good !== null) {
      this.#deletion = new ZooKeeperError('NO_NODE', `${path} was deleted, so its subscription keeps the last value`, { path })
      warnOfIncident(this.#zk, 'deleted configuration', this.#deletion.message)
    }
    try {
      return { good: value === null ? good : versioned(codec.decode(value.data), value.stat.version), problem: null, gap }
    } catch (error) {
      warnOfIncident(this.#zk, 'invalid configuration', `${path} has an invalid value, which its subscription ignores`, {
        error,
      })
      return { good, problem: error ?? new Error(`the codec of ${path} threw ${String(error)}`), gap }
    }
  }
}
