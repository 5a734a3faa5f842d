import { type Acl, ReservedPath } from '@tskeeper/protocol'
import type { Logger } from '@tskeeper/protocol/basics'
import { checkArguments, checkMethods } from './argument-checks.ts'
import { CLIENT_METHOD_RULES, CLIENT_OPTION_RULES, CONNECT_RULES, CONSTRUCTOR_RULES } from './argument-rules.ts'
import { aclOrDefault, badArgumentsError, checkPath, dataBytes, isSequentialCreateMode } from './argument-values.ts'
import { callerRethrower, expectingErrors } from './caller-stack.ts'
import { commitDeletingPinChildren, deleteIncludingPinChild } from './calls/container-pins.ts'
import { addCreatedParentsToError, attemptCreate, prepareCreateRequest } from './calls/create.ts'
import { deleteSubtree } from './calls/delete-tree.ts'
import { PersistentWatches, removeAllWatches } from './calls/persistent-watches.ts'
import { setAclOperation } from './calls/pinning-set-acl.ts'
import { pinningSetData } from './calls/pinning-writes.ts'
import { ProtectedCreate } from './calls/protected-create.ts'
import { overwriteGuard, setOrCreate } from './calls/put.ts'
import { Requester } from './calls/requester.ts'
import { CallLimits, type RetryContext } from './calls/retry-loop.ts'
import { Chroot } from './chroot.ts'
import { parseConnectString } from './connect-string.ts'
import { type RequestOptions, WRITE_GUARD_OPTION } from './connection/request.ts'
import { resolveSessionSettings } from './connection/session-settings.ts'
import type { DataInput } from './data-encoding.ts'
import { isZooKeeperError } from './errors.ts'
import { installRecipeHooks } from './install-recipe-hooks.ts'
import { createChildrenSubject, createDataSubject } from './observe/observed-node.ts'
import { ObservedTree } from './observe/observed-tree.ts'
import { Observer } from './observe/observer.ts'
import { Stream, watchStream } from './observe/stream.ts'
import { multiRead } from './operations/multi-operations.ts'
import { prepareMultiOps, prepareMultiReadOps } from './operations/prepare-multi.ts'
import {
  exists,
  getAcl,
  getAllChildrenNumber,
  getChildren,
  getChildren2,
  getChildren2WithPin,
  getChildrenWithPin,
  getData,
  getEphemerals,
  getTtlMs,
  isContainer,
  sync,
  whoAmI,
} from './operations/read-operations.ts'
import { reconfig } from './operations/write-operations.ts'
import type {
  AuthCredentials,
  ChildrenOptions,
  ClientOptions,
  CreateOptions,
  DeleteOptions,
  IterationOptions,
  ObserveOptions,
  OperationOptions,
  ReadOperation,
  ReadOptions,
  ReconfigOptions,
  RemoveWatchesOptions,
  TransactionOperation,
  VersionOptions,
  WatchOptions,
} from './options.ts'
import type {
  AclValue,
  ChildrenValue,
  CreatedNode,
  Identity,
  Observation,
  ReadableValue,
  ReadResult,
  TransactionResult,
  TreeObservation,
} from './results.ts'
import { platformRuntime } from './runtime/default-runtime.ts'
import type { ClientRuntime } from './runtime/runtime.ts'
import { Session } from './session/session.ts'
import { type ConnectOptions, untilConnected } from './session/until-connected.ts'
import type { Stat } from './stat.ts'
import { type ClientState, isFinalState, type StateChange } from './state.ts'
import { TransactionBuilder } from './transaction.ts'
import { pathMapperFor } from './watch/event-path-mapper.ts'
import type { PersistentWatchMode, WatchEvent, WatchFn, WatchHandle, WatchKind } from './watch/watch-event.ts'

/**
 * A client of a ZooKeeper ensemble: one session, over one connection at a time.
 *
 * ```ts
 * const zk = await connect('localhost:2181')
 * await zk.create('/greeting', 'hello', { mode: 'ephemeral' })
 * const { data, stat } = await zk.get('/greeting')
 * await zk.close()
 * ```
 *
 * Requests are sent in the order of the calls, without waiting for each other, and answered in that order. When the connection is
 * lost, calls continue on the next one (see `retryWrites`). A call that cannot continue rejects with `CONNECTION_LOSS`, whose
 * `mayHaveBeenApplied` says whether a write may have taken effect. Every promise rejects with a `ZooKeeperError` and nothing
 * else. Invalid values and unknown keys are `BAD_ARGUMENTS`.
 *
 * Waiting requests reject at their deadline, when they are aborted, or a session timeout after the client has given up its
 * connection.
 *
 * An option that is `undefined` or `null` has its default. Boolean options also accept strings such as `'yes'` and `'off'`, except
 * `linearizable`. Convert numbers from environment variables with `Number`. Times are durations, so `Date.now() + 200` is refused.
 * Methods that return no promise throw their errors.
 *
 * Results and events can be passed to `JSON.stringify`. A `bigint` becomes a decimal string, and a map an object.
 */
export class ZooKeeper implements AsyncDisposable {
  /** The client's runtime (clock, timers, random numbers, connections), for libraries that build on the client. */
  readonly runtime: ClientRuntime
  /** The client's logger, for libraries that build on the client. */
  readonly logger: Logger
  /** The client whose `at` returned this one; null for a client with a session of its own. */
  readonly parent: ZooKeeper | null
  /** Whether the `at` method created this client. Stored separately from `parent`, which a subclass may override. */
  readonly #isView: boolean
  readonly #chroot: Chroot
  readonly #session: Session
  readonly #watches: PersistentWatches
  readonly #requester: Requester
  readonly #attempts: RetryContext

  static {
    checkMethods(ZooKeeper.prototype, '', CLIENT_METHOD_RULES, (client) => client)
  }

  /** Creates a client, which connects on `connect()` or on its first request. Throws `BAD_ARGUMENTS` for invalid options. */
  constructor(connectString: string, options?: ClientOptions)
  /** @internal */
  constructor(parent: ZooKeeper, path: string)
  constructor(origin: string | ZooKeeper, second: ClientOptions | string = {}, ...surplus: unknown[]) {
    this.parent = origin instanceof ZooKeeper ? origin : null
    this.#isView = this.parent !== null
    if (origin instanceof ZooKeeper && typeof second === 'string') {
      this.runtime = origin.runtime
      this.logger = origin.logger
      this.#attempts = origin.#attempts
      this.#session = origin.#session
      this.#chroot = new Chroot(second === '/' ? origin.chroot : origin.#chroot.toServer(second))
      const mapPaths = pathMapperFor(this.#chroot, this.#session.chroot)
      this.#watches = new PersistentWatches(this.#session, mapPaths, origin.#watches)
      this.#requester = new Requester(this.#session, this.#chroot, this.#attempts, mapPaths)
      installRecipeHooks(this, this.#session, this.#chroot, this.#watches)
      return
    }
    const given = [origin as string, second as ClientOptions | undefined, ...surplus] as const
    const [connectString, options = {}] = checkArguments('new ZooKeeper', CONSTRUCTOR_RULES, given, given[1])
    const servers = parseConnectString(connectString)
    const runtime = options.runtime ?? platformRuntime()
    if (runtime === null) throw badArgumentsError(null, 'options.runtime is missing, and this platform has no default runtime')
    this.runtime = runtime
    const settings = resolveSessionSettings(options, this.runtime)
    this.#chroot = new Chroot(servers.chroot)
    this.logger = options.logger ?? settings.logger
    this.#attempts = settings
    this.#session = new Session(servers, this.#chroot, settings)
    this.#watches = new PersistentWatches(this.#session)
    this.#requester = new Requester(this.#session, this.#chroot, settings)
    installRecipeHooks(this, this.#session, this.#chroot, this.#watches)
  }

  /**
   * A client with the node at `path` as its root, which shares the connection and session of this client. It is for modules that
   * should not depend on their location in the tree. The node need not exist yet. `close` of the new client does nothing, because
   * the session belongs to this one.
   *
   * ```ts
   * const orders = zk.at('/apps/orders')
   * await orders.create('/lock') // /apps/orders/lock
   * ```
   */
  at(path: string): ZooKeeper {
    checkPath(path)
    return new ZooKeeper(this, path)
  }

  /** The path that this client uses as its root; an empty string is the real root. */
  get chroot(): string {
    return this.#chroot.path
  }

  /** The current state of the client. */
  get state(): ClientState {
    return this.#session.state
  }

  /** The session's id; 0n before there is one. */
  get sessionId(): bigint {
    return this.#session.sessionId
  }

  /** The password of the session, as a copy. Another client needs it and the id to resume this session. */
  get password(): Uint8Array {
    return this.#session.password
  }

  /** The session timeout that the server granted, in milliseconds. 0 before there is a session. */
  get negotiatedTimeoutMs(): number {
    return this.#session.negotiatedTimeoutMs
  }

  /** The highest zxid in any reply so far. The client never connects to a server that is behind it. */
  get lastZxid(): bigint {
    return this.#session.lastZxid
  }

  /** `host:port` of the server, while connected. */
  get server(): string | null {
    return this.#session.server
  }

  /**
   * Whether the session has ended or may have expired, because no server is known to have heard from the client for one session
   * timeout. While this is true, do not rely on the session's ephemeral nodes, such as locks.
   */
  get isSuspect(): boolean {
    return this.#session.isSuspect
  }

  /**
   * Connects, and resolves when the client is connected. Rejects if the session ends instead (`AUTH_FAILED`, `SESSION_EXPIRED`,
   * `CLOSED`). Also rejects with `TIMEOUT` or `ABORTED`; the client then keeps trying until you close it.
   */
  async connect(options: ConnectOptions = {}): Promise<this> {
    await untilConnected(this.#session, options)
    return this
  }

  /** Iterates over all future state changes, and ends after the final one. For callbacks, use `on`. */
  states(signal?: AbortSignal): AsyncIterable<StateChange> {
    // If the consumer falls too far behind, keep only the newest change.
    const stream = new Stream<StateChange>(
      (waiting) => waiting.slice(-1),
      () => unsubscribe(),
    )
    const unsubscribe = this.#session.stateEmitter.onState((change) => {
      stream.push(change)
      if (isFinalState(this.state)) stream.end()
    })
    if (isFinalState(this.state)) stream.end()
    return stream.endOn(signal)
  }

  /**
   * Calls `listener` at each change of state, or when the session becomes suspect and when it no longer is. Returns a function
   * that removes the listener.
   */
  on(name: 'state', listener: (change: StateChange) => void): () => void
  on(name: 'suspect', listener: (isSuspect: boolean) => void): () => void
  on(name: 'state' | 'suspect', listener: ((change: StateChange) => void) & ((isSuspect: boolean) => void)): () => void {
    if (name === 'state') return this.#session.stateEmitter.onState(listener)
    return name === 'suspect' ? this.#session.stateEmitter.onSuspect(listener) : () => {}
  }

  // ---- nodes

  /**
   * Creates a node and returns its path, including the sequence number if it has one. Rejects with `NODE_EXISTS`, `NO_NODE` (no
   * parent), `NO_CHILDREN_FOR_EPHEMERALS`, `NO_AUTH`, `INVALID_ACL`. Only a protected create recovers from a lost reply of Apache's
   * servers.
   */
  async create(path: string, data: DataInput = '', options: CreateOptions = {}): Promise<string> {
    const created = await this.#create(path, data, options)
    return created.path
  }

  /** Like `create`, but also returns the new node's Stat. */
  createWithStat(path: string, data: DataInput = '', options: CreateOptions = {}): Promise<CreatedNode> {
    return this.#create(path, data, options)
  }

  async #create(path: string, data: DataInput, options: CreateOptions): Promise<CreatedNode> {
    const plan = prepareCreateRequest(path, data, options, this.#chroot)
    const rethrow = callerRethrower(this.#session.errors.rethrow)
    try {
      const created = plan.isProtected
        ? await new ProtectedCreate(this.#session, this.#attempts, plan).run(options)
        : await this.#requester.repeat(false, options, (limits) => attemptCreate(this.#session, plan, limits))
      return { path: this.#chroot.toClient(created.path), stat: created.stat }
    } catch (error) {
      return rethrow(addCreatedParentsToError(error, plan, this.#chroot))
    }
  }

  /** A node's data and Stat. Rejects with `NO_NODE`, `NO_AUTH`. */
  get(path: string, options?: WatchOptions): Promise<ReadableValue> {
    return this.#requester.read(getData, path, options)
  }

  /** Like `get`, but returns null if the node does not exist. */
  async getOrNull(path: string, options?: WatchOptions): Promise<ReadableValue | null> {
    const rethrow = callerRethrower(this.#session.errors.rethrow)
    try {
      return await expectingErrors(() => this.get(path, options))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE')) return null
      return rethrow(error)
    }
  }

  /** Returns a node's Stat, or null if the node does not exist. A watch on a missing node fires when it is created. */
  exists(path: string, options?: WatchOptions): Promise<Stat | null> {
    return this.#requester.read(exists, path, options)
  }

  /**
   * Replaces a node's data. Rejects with `NO_NODE`, `BAD_VERSION`, `NO_AUTH`.
   *
   * If a container without data gets a value, the call also pins it, so that the servers keep the value. It then settles after later
   * calls, and rejects with `mayHaveBeenApplied` if the pin is refused. So do `put` and transactions.
   * Apache's servers do not report containers, so there the value vanishes with the last child.
   */
  set(path: string, data: DataInput, options: VersionOptions = {}): Promise<Stat> {
    const { acl }: CreateOptions = options
    return this.#requester.write(pinningSetData, path, acl ? this.#guarded('set', path, { acl }, options) : options, () => ({
      data: dataBytes(data),
      version: options.version ?? -1,
      session: this.#session,
      limits: CallLimits.ifAny(this.#attempts, options),
    }))
  }

  /**
   * Sets a node's data, or creates the node with `options` if it does not exist. If several clients do so concurrently, the last
   * write wins. Rejects with `NO_NODE` (no parent, unless `withParents`), `NO_AUTH`, `INVALID_ACL`.
   *
   * An existing node keeps its mode, TTL and ACL. So `put` rejects with `BAD_ARGUMENTS` if the node contradicts `mode` or `ttlMs`, as the
   * ephemeral node of an earlier session does, or gives `world:anyone` more than `acl` does. A container that is empty or pinned counts
   * as persistent. Apache's servers do not tell containers and TTL nodes from persistent ones, nor do ours without the right to read the
   * ACL. The check takes one more round trip. For a write that depends on a version, use `set`.
   */
  async put(path: string, data: DataInput, options: CreateOptions = {}): Promise<Stat> {
    const plan = prepareCreateRequest(path, data, options, this.#chroot)
    if (plan.isProtected || isSequentialCreateMode(options.mode ?? 'persistent')) {
      throw badArgumentsError(
        path,
        `put ${path}: a sequential or protected node gets a unique name, so it cannot be overwritten: use create`,
      )
    }
    const { mode, ttlMs, acl, withParents, protected: _, ...limits } = options
    const setOptions = this.#guarded('put', path, options, limits)
    // Write the copied data, because the caller may reuse its array before a later attempt.
    return setOrCreate(
      () => this.set(path, plan.body.data, setOptions),
      async () => (await this.#create(path, plan.body.data, options)).stat,
    )
  }

  /** Returns `options` with a guard that refuses a node that contradicts `expected`. */
  #guarded(call: 'put' | 'set', path: string, expected: CreateOptions, options: OperationOptions): RequestOptions {
    const guard = overwriteGuard(call, path, expected, this.#session)
    return guard === null ? options : { ...options, [WRITE_GUARD_OPTION]: { ...guard, serverPath: this.#chroot.toServer(path) } }
  }

  /**
   * Deletes a node, and its pin with it. Rejects with `NO_NODE` (unless `missingOk`), `BAD_VERSION`, `NOT_EMPTY` (unless
   * `recursive`), `NO_AUTH`.
   *
   * Removing the pin needs the delete permission on the node itself, and a second request. So await the call: if you write to the
   * same node meanwhile, it rejects with `NOT_EMPTY`.
   */
  async delete(path: string, options: DeleteOptions = {}): Promise<void> {
    const version = options.version ?? -1
    checkPath(path)
    // `/` means the server's root even with a chroot, so that the server refuses the delete and the chroot node survives.
    const serverPath = path === '/' ? '/' : this.#chroot.toServer(path)
    const rethrow = callerRethrower(this.#session.errors.rethrow)
    try {
      if (options.recursive === true) await deleteSubtree(this.#session, this.#attempts, path, serverPath, version, options)
      else {
        await this.#requester.repeat(false, options, (limits) =>
          deleteIncludingPinChild(this.#session, this.#attempts, { path, serverPath, version }, limits),
        )
      }
    } catch (error) {
      if (options.missingOk !== true || !isZooKeeperError(error, 'NO_NODE')) rethrow(error)
    }
  }

  /** The names of a node's children, in no particular order and without a pin. Rejects with `NO_NODE`, `NO_AUTH`. */
  children(path: string, options?: ChildrenOptions): Promise<string[]> {
    return this.#requester.read(options?.withPin === true ? getChildrenWithPin : getChildren, path, options)
  }

  /** Like `children`, but also returns the node's Stat. */
  childrenWithStat(path: string, options?: ChildrenOptions): Promise<ChildrenValue> {
    return this.#requester.read(options?.withPin === true ? getChildren2WithPin : getChildren2, path, options)
  }

  /**
   * Makes the server catch up with the leader, so that later reads return data at least as new as this call. A leader that runs
   * Apache ZooKeeper answers without asking a quorum, and may have been deposed. Use `linearizable` reads
   * to rule that out.
   */
  sync(path = '/', options?: ReadOptions): Promise<void> {
    return this.#requester.read(sync, path, options)
  }

  /** A node's access control list. The server shows hashes of passwords only to clients that may change the list. */
  getAcl(path: string, options?: ReadOptions): Promise<AclValue> {
    return this.#requester.read(getAcl, path, options)
  }

  /**
   * Whether a node is a container. Null if the server cannot tell: Apache's cannot. Needs the same permission as
   * `getAcl`. Rejects with `NO_NODE`, `NO_AUTH`.
   */
  isContainer(path: string, options?: ReadOptions): Promise<boolean | null> {
    return this.#requester.read(isContainer, path, options)
  }

  /**
   * The TTL of a node. Null if it has none, or if the server cannot tell: Apache's cannot. Needs the same permission as
   * `getAcl`. Rejects with `NO_NODE`, `NO_AUTH`.
   */
  getTtlMs(path: string, options?: ReadOptions): Promise<number | null> {
    return this.#requester.read(getTtlMs, path, options)
  }

  /**
   * Replaces a node's access control list; `version` is compared with the Stat's `aversion`.
   *
   * If the node is a container, the call first pins it, so that the servers do not delete the list with the container's last child. If the
   * pin is refused, the list is still set, and the client logs a warning. A list that gives everybody all permissions needs no pin. For any
   * other list, the call reads the node's kind first, and later calls wait for that. Apache's servers do not report the kind, and get no
   * pin.
   */
  setAcl(path: string, acl: readonly Acl[], options: VersionOptions = {}): Promise<Stat> {
    const operation = setAclOperation(this.#session.settings, acl, options)
    return this.#requester.write(operation, path, options, () => ({
      acl: aclOrDefault(path, acl),
      version: options.version ?? -1,
    }))
  }

  /** Begins a transaction. */
  transaction(): TransactionBuilder {
    return new TransactionBuilder((operations, options) => this.multi(operations, options), this)
  }

  /** Applies all operations atomically. Rejects with a `TransactionError` that names the failed operation. */
  async multi(operations: readonly TransactionOperation[], options?: OperationOptions): Promise<TransactionResult[]> {
    const ops = prepareMultiOps(operations, this.#chroot)
    const rethrow = callerRethrower(this.#session.errors.rethrow)
    try {
      const results = await this.#requester.repeat(false, options, (limits) =>
        commitDeletingPinChildren(this.#session, this.#attempts, ops, limits),
      )
      return results.map((result) =>
        result.type === 'create' ? { ...result, path: this.#chroot.toClient(result.path) } : result,
      )
    } catch (error) {
      return rethrow(error)
    }
  }

  /** Reads several nodes with one request. Each read succeeds or fails by itself. */
  async multiRead(operations: readonly ReadOperation[], options?: ReadOptions): Promise<ReadResult[]> {
    return this.#requester.request(multiRead, prepareMultiReadOps(operations, this.#chroot), options)
  }

  // ---- watches and observations

  /**
   * Sets a watch that stays until you remove it. After a reconnect, the listener gets the missed events if the server is a
   * tskeeper server that still has them, and otherwise a `gap` event.
   *
   * A tskeeper server sends the missed events of the nodes that the client could read at the time of the change. The listener
   * gets a `gap` instead, and continues from there, if:
   * - the server has no quorum, is behind the client, no longer has the changes, or has loaded a newer snapshot or a backup;
   * - the events take more than 1 MB, or `maxReplyBytes` is below that;
   * - the session is new or local;
   * - the client has lost its right to read a node since a missed change of that node;
   * - the watch is not recursive, and its node got its present value while the client could not read it, and is readable again;
   * - a session with more than 5,000 ephemeral nodes has ended meanwhile;
   * - the watch covers `/zookeeper/config`, and the members have changed;
   * - so many clients resume at once that searching for the changes would stall the server.
   */
  async addWatch(path: string, mode: PersistentWatchMode, listener: WatchFn, options?: OperationOptions): Promise<WatchHandle> {
    checkPath(path)
    const serverPath = this.#chroot.toServer(path)
    return this.#requester.repeat(true, options, (limits) => this.#watches.add(path, serverPath, mode, listener, limits))
  }

  /**
   * Removes all watches of a kind from a path; their listeners get an event about it. Rejects with `NO_WATCHER` when there is
   * none. Waits for a connection, unless the options say `local`.
   */
  async removeWatches(path: string, kind: WatchKind = 'any', options: RemoveWatchesOptions = {}): Promise<void> {
    checkPath(path)
    return removeAllWatches(this.#session, this.#requester, path, this.#chroot.toServer(path), kind, options)
  }

  /**
   * The events of a persistent watch. Rejects when the session expires; ends when the client is closed or `removeWatches` removes
   * the watch. For a slow consumer the client keeps up to 10,000 events, then replaces them with one event of type `gap`.
   */
  watch(path: string, options: IterationOptions & { readonly recursive?: boolean } = {}): AsyncIterable<WatchEvent> {
    const mode = options.recursive === true ? 'persistent-recursive' : 'persistent'
    const limits = options.signal === undefined ? {} : { signal: options.signal }
    return watchStream(this.#session, path, options.signal, (listener) => this.addWatch(path, mode, listener, limits))
  }

  /**
   * Yields a node's current value, and then its latest value after each change. `gap` says whether values were skipped. The
   * iteration survives reconnects and the node's deletion, and runs until the consumer stops it or the session ends. After a
   * reconnect it first yields the missed values, if the server still has them.
   *
   * The limits of `addWatch` apply to missed values. Values over 16 KiB, and those after the first 500 kB, are skipped, and `gap`
   * is true. The client gets no values of a deleted node whose nearest ancestor it may not read.
   *
   * A first value above `maxReplyBytes` throws `REPLY_TOO_LARGE`. A later one is logged, and read again three times in each session
   * timeout until it fits.
   */
  observe(path: string, options: ObserveOptions = {}): AsyncIterable<Observation<ReadableValue>> {
    checkPath(path)
    const subject = createDataSubject(this.#session, path, this.#chroot, options.resume !== false)
    return new Observer(this.#session, this.#watches, subject, options)
  }

  /** Like `observe` with `resume: false`, for the list of a node's children. */
  observeChildren(path: string, options: IterationOptions = {}): AsyncIterable<Observation<ChildrenValue>> {
    checkPath(path)
    return new Observer(this.#session, this.#watches, createChildrenSubject(this.#session, path, this.#chroot), options)
  }

  /** Like `observe` with `resume: false`, for a node and everything below it. */
  observeTree(path: string, options: IterationOptions = {}): AsyncIterable<TreeObservation> {
    checkPath(path)
    return new Observer(this.#session, this.#watches, new ObservedTree(this.#session, path, this.#chroot), options)
  }

  // ---- other operations

  /** The paths of this session's ephemeral nodes that begin with `prefix`. */
  async getEphemerals(prefix = '/', options?: ReadOptions): Promise<string[]> {
    const paths = await this.#requester.read(getEphemerals, prefix, options)
    // Drop paths outside the chroot: the server matches string prefixes, so `/order` also matches `/orders/lock`.
    const inside = paths.filter((path) => `${path}/`.startsWith(`${this.#chroot.path}/`))
    return inside.map((path) => this.#chroot.toClient(path))
  }

  /** How many nodes there are below a node, at any depth. */
  getAllChildrenNumber(path: string, options?: ReadOptions): Promise<number> {
    return this.#requester.read(getAllChildrenNumber, path, options)
  }

  /** Returns the identities that the server has authenticated for this connection. */
  whoAmI(options?: ReadOptions): Promise<Identity[]> {
    return this.#requester.request(whoAmI, undefined, options)
  }

  /** Reads the ensemble's configuration. The chroot does not apply. */
  getConfig(options?: WatchOptions): Promise<ReadableValue> {
    return this.#requester.repeat(true, options, (limits) =>
      this.#session.request(getData, ReservedPath.config, ReservedPath.config, undefined, options?.watch ?? null, limits),
    )
  }

  /**
   * Changes the ensemble's membership and returns the new configuration. Rejects with `RECONFIG_DISABLED`, `RECONFIG_IN_PROGRESS`
   * and others.
   */
  async reconfig(options: ReconfigOptions): Promise<ReadableValue> {
    const body = {
      joining: options.joining?.join(',') ?? null,
      leaving: options.leaving?.join(',') ?? null,
      members: options.members?.join('\n') ?? null,
      fromVersion: options.fromVersion ?? -1n,
    }
    return this.#requester.repeat(false, options, (limits) =>
      this.#session.request(reconfig, ReservedPath.config, ReservedPath.config, body, null, limits),
    )
  }

  /**
   * Adds an identity for this connection and all later ones. Resolves when a server has accepted it. If a server refuses it, the
   * client stays in the state `auth-failed`.
   */
  addAuth(scheme: AuthCredentials['scheme'], auth: AuthCredentials['auth']): Promise<void> {
    return this.#session.addAuth({ scheme, auth })
  }

  /**
   * Replaces the list of servers. The client may move to another server at random, so that all clients with the new list spread
   * evenly over it. A chroot in the string must equal this client's.
   */
  updateServers(connectString: string): void {
    const servers = parseConnectString(connectString)
    const { chroot } = servers
    if (chroot !== '' && chroot !== this.chroot) {
      throw badArgumentsError(null, `the chroot of a client cannot change from "${this.chroot}" to "${chroot}"`)
    }
    this.#session.updateServers(servers)
  }

  /**
   * Ends the session: waits for the answers to earlier requests, and deletes the session's ephemeral nodes. After `deadlineMs`
   * the client drops the connection and leaves the session to expire. So it does without a connection, except that it first
   * waits up to 8 s if it has just left a silent or partitioned server. Never rejects. Does nothing on a client that `at` returned.
   *
   * An aborted `signal` sets a deadline of 250 ms, so that a reachable server still ends the session.
   */
  close(options: { readonly deadlineMs?: number; readonly signal?: AbortSignal } = {}): Promise<void> {
    return this.#isView ? Promise.resolve() : this.#session.close(options.deadlineMs ?? null, options.signal)
  }

  /** `close()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** The minimum default deadline of `connect`. */
const START_MS = 30_000

/**
 * Creates a client and resolves when it is connected. Rejects with `TIMEOUT`, `ABORTED`, `AUTH_FAILED` or `SESSION_EXPIRED` (of a
 * resumed session); then the client is closed. Without `deadlineMs` and `signal` the deadline is 30 seconds, or one session
 * timeout if that is longer, so that a starting program does not wait forever for a missing server.
 *
 * The message of `TIMEOUT` contains the last error of each server. After 5 seconds without a session the client logs what is
 * wrong.
 *
 * A connect string lists hosts and ports, and ends with an optional chroot: `zk1,[::1]:2182/apps/one`. The default port is 2181.
 * Spaces, semicolons, `zk://` and the same chroot after each host also work, but a string whose chroot is not clear is refused.
 * The client tries the hosts in random order, and resolves their names again at each attempt.
 *
 * `dns-srv://_zookeeper._tcp.example.com/apps/one` takes the hosts and ports from DNS SRV records. The client asks for the
 * records again after a lost connection, and when no server has answered.
 */
export function connect(connectString: string, options?: ClientOptions & ConnectOptions): Promise<ZooKeeper>
export async function connect(...given: [string, (ClientOptions & ConnectOptions)?]): Promise<ZooKeeper> {
  const [connectString, options = {}] = checkArguments('connect', CONNECT_RULES, given, given[1])
  const entries = Object.keys(CLIENT_OPTION_RULES).map((name) => [name, Reflect.get(options, name)])
  const client = new ZooKeeper(connectString, Object.fromEntries(entries))
  try {
    const { deadlineMs, signal } = options
    if (deadlineMs !== undefined || signal !== undefined) return await client.connect({ deadlineMs, signal } as ConnectOptions)
    return await client.connect({ deadlineMs: Math.max(START_MS, options.sessionTimeoutMs ?? 0) })
  } catch (error) {
    await client.close()
    throw error
  }
}
