import {
  type Acl,
  type DataInput,
  encodeText,
  isZooKeeperError,
  type Stat,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withJson } from '@tskeeper/client/internal/to-json'
import { loggerOf, warn } from '@tskeeper/client/internal/warning-logger'
import {
  ACL_OPTIONS_RULE,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  SIGNAL_ITERATOR_SIGNATURE,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { createEphemeral } from '../nodes/create-ephemeral.ts'
import { rootClientOf, validateRecipePath } from '../nodes/directory.ts'
import { GuardedEphemeralWrite } from '../nodes/guarded-write.ts'
import { deleteOwnEphemeral } from '../nodes/protected-create.ts'
import { logLoopFailure, sleepWhileOpen } from '../session/background-loop.ts'
import { awaitCleanup, Cancellation, type CleanupOptions, unlessAborted, type WaitOptions } from '../session/cancellation.ts'
import { exponentialDelayMs, isSessionExpiredError, retryInSession, untilConnected } from '../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import { watchNode } from '../session/shared-watch.ts'
import { markMaybeApplied } from '../session/write-outcome-tracker.ts'
import { LatestValue } from '../state/latest-value.ts'
import { equalBytes } from '../value/codec.ts'

/**
 * The maintained nodes of each client, by path on the server. Two objects for one path in one session would overwrite each
 * other's data forever. A closed node stays here until it is deleted, and its successor waits for that.
 */
const nodesOfClient = new WeakMap<ZooKeeper, Map<string, MaintainedNode>>()

/** The delay after the first refusal. It doubles up to RETRY_MS_MAX. */
const RETRY_MS = 100
const RETRY_MS_MAX = 2_000

/** The data of one update, and its error if it was refused. */
interface Content {
  readonly input: DataInput
  readonly data: Uint8Array
  readonly revision: number
  /** The most recent earlier update with smaller data, to try instead if the servers refuse this update. */
  fallback: Content | null
  refusal: ZooKeeperError | null
}

/** Returns the argument of a node's latest update that has not been refused. */
export let latestMaintainedNodeData: (node: MaintainedNode) => DataInput

/** Waits for the outcome of an update. */
export type NodeUpdateWaiter = (options: WaitOptions | undefined) => Promise<void>

/** Starts an update, and returns a function that waits for it. Unlike `update`, retains no memory for superseded updates in an outage. */
export let startMaintainedNodeUpdate: (node: MaintainedNode, data: DataInput) => NodeUpdateWaiter

/** The state of a maintained node. */
export type MaintainedState =
  /** The node does not exist, or is not known to exist with its data. `cause` is set while the servers refuse to restore it. */
  | { readonly type: 'absent'; readonly cause?: unknown }
  /** The node exists in the current session, with the data of this revision or a later one. */
  | { readonly type: 'present'; readonly czxid: bigint; readonly revision: number }
  /** Another session owns a node at this path. The client waits for it to disappear. */
  | { readonly type: 'occupied' }
  /** The node is no longer maintained. `cause` says why. */
  | { readonly type: 'ended'; readonly cause: unknown }

/**
 * An ephemeral node that the client recreates and repairs as needed, to announce its presence and status.
 *
 * **Guarantees.** While the client has a session, the node exists or is about to be created. It is recreated after a deletion or
 * a session expiry, and its data is restored if another client changes it. Updates that come faster than they can be written are
 * skipped, but never the last one. The node disappears with its session, so others notice a dead client.
 *
 * **Failure modes.** While the connection is lost, others see the node until the session expires; after that they see none until
 * the next session. Without `renewSession`, maintenance ends with the session, and `states` reports `ended`. If another session
 * owns the node (for example a predecessor that has just died), the client warns and waits until the node is gone. If the
 * servers refuse the first create, for example at a quota, maintenance ends. Later refusals are logged and retried, at least
 * every two seconds.
 *
 * **Layout**: `<path>`, ephemeral; missing parents are created as containers.
 *
 * ```ts
 * await using node = new MaintainedNode(zk, '/workers/7', 'idle')
 * await node.update('busy')
 * ```
 */
export class MaintainedNode implements AsyncDisposable {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #serverPath: string
  readonly #acl: readonly Acl[]
  readonly #closeController = new AbortController()
  readonly #state = new LatestValue<MaintainedState>({ type: 'absent' })
  readonly #loop: Promise<void>
  /** Resolves when the node has been deleted after `close`. */
  #deleted: Promise<void> = Promise.resolve()
  #content: Content
  /** The latest content that the servers have accepted. */
  #written: Content | null = null
  /** The error of the latest refused update. */
  #refusal: ZooKeeperError | null = null
  #revision = 0
  /** Aborted to end the loop's current wait. */
  #waking = new AbortController()
  /** The number of refused attempts since the node was last present. */
  #failures = 0
  #wasPresent = false

  static {
    latestMaintainedNodeData = (node) => node.#content.input
    startMaintainedNodeUpdate = (node, data) => node.#startUpdate(data)
    checks.checkMethods(
      MaintainedNode.prototype,
      'MaintainedNode.',
      {
        states: SIGNAL_ITERATOR_SIGNATURE,
        ready: WAIT_METHOD_SIGNATURE,
        update: { rejects: { data: checks.data, options: WAIT_OPTIONS_RULE } },
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  /**
   * Starts creating the node. `ready` waits until it exists. Throws `BAD_ARGUMENTS` if the client already maintains a node at this path,
   * also through another view (`zk.at`).
   */
  constructor(zk: ZooKeeper, path: string, data: DataInput = '', options: AccessOptions = {}) {
    ;[data, options = {}] = checkRecipeArguments('MaintainedNode', { data: checks.data, options: ACL_OPTIONS_RULE }, [
      zk,
      path,
      data,
      options,
    ])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#acl = aclFromOptions(options)
    this.#content = contentOf(data, 0, null)
    this.#serverPath = zk.chroot + path
    const other = nodesOf(zk).get(this.#serverPath) ?? null
    if (other !== null && !other.#closeController.signal.aborted) {
      const message = `this client maintains ${path} already; use one object, because two overwrite each other's updates`
      throw new ZooKeeperError('BAD_ARGUMENTS', message, { path })
    }
    nodesOf(zk).set(this.#serverPath, this)
    this.#loop = this.#run(other)
  }

  get state(): MaintainedState {
    return this.#state.value
  }

  /** Yields the current state and each later one, until the node is no longer maintained. */
  states(signal?: AbortSignal): AsyncIterable<MaintainedState> {
    return this.#state.values(signal)
  }

  /** Waits until the node exists. Rejects if it is no longer maintained, or if the servers refuse to restore it. */
  ready(options?: WaitOptions): Promise<void> {
    return this.#untilRevision(this.#revision, options)
  }

  /**
   * Replaces the data, and resolves when it is written. Cancelling the call (signal, deadline) does not cancel the write. If the
   * data is too large or the servers refuse it, only this call fails, and the node keeps earlier data.
   */
  async update(data: DataInput, options?: WaitOptions): Promise<void> {
    await this.#startUpdate(data)(options)
  }

  /**
   * Deletes the node and stops maintaining it. Without a connection it settles at the latest when the client must assume that the
   * session is lost; the deletion then continues. A refused deletion is logged, and also continues.
   */
  async close(options?: CleanupOptions): Promise<void> {
    const closed = new ZooKeeperError('CLOSED', `${this.path} is not maintained any more`, { path: this.path })
    this.#closeController.abort(closed)
    this.#waking.abort()
    await awaitCleanup(this.#zk, `the deletion of ${this.path}`, options, this.#loop)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #startUpdate(data: DataInput): NodeUpdateWaiter {
    this.#revision += 1
    const content = contentOf(data, this.#revision, this.#content)
    this.#content = content
    this.#waking.abort()
    const isMaintained = this.state.type !== 'ended'
    return async (options) => {
      try {
        await this.#untilRevision(content.revision, options)
      } catch (error) {
        throw content.refusal ?? (isMaintained ? markMaybeApplied(error, this.path) : error)
      }
      if (content.refusal !== null) throw content.refusal
      // This update was skipped in favour of a later one, which was then refused.
      if ((this.#written?.revision ?? 0) < content.revision) throw this.#refusal
    }
  }

  async #untilRevision(revision: number, options: WaitOptions | undefined): Promise<void> {
    using cancellation = new Cancellation(this.#zk, `waiting for ${this.path}`, options)
    const { signal } = cancellation
    // Retry at once and ignore the current state's error, because the servers may no longer refuse the write.
    const before = this.state
    if (this.#failures > 0) this.#waking.abort()
    for await (const state of this.#state.values(signal)) {
      if (state.type === 'absent' && state.cause !== undefined && state !== before) throw state.cause
      if (state.type === 'present' && state.revision >= revision) return
      if (state.type === 'ended') throw state.cause
    }
    signal.throwIfAborted()
  }

  async #run(predecessor: MaintainedNode | null): Promise<void> {
    const { signal } = this.#closeController
    let cause: unknown
    try {
      if (predecessor !== null) await unlessAborted(signal, predecessor.#untilDeleted())
      for (;;) await this.#maintainInSession(signal)
    } catch (error) {
      cause = error
    }
    if (!signal.aborted) logLoopFailure(this.#zk, `maintaining ${this.path}`, cause)
    this.#closeController.abort(cause)
    // Ignore errors: a refused delete is logged and retried, and other errors mean that the node disappears with its session.
    this.#deleted = this.#deleteOwnNode(predecessor).catch(() => undefined)
    await untilDoneOrSessionMayHaveExpired(this.#zk, this.#zk.sessionId, this.#deleted)
    void this.#deleted.then(() => {
      if (nodesOf(this.#zk).get(this.#serverPath) === this) nodesOf(this.#zk).delete(this.#serverPath)
    })
    this.#state.set({ type: 'ended', cause })
    this.#state.end()
  }

  async #untilDeleted(): Promise<void> {
    await this.#loop
    await this.#deleted
  }

  async #maintainInSession(signal: AbortSignal): Promise<void> {
    await untilConnected(this.#zk, signal)
    try {
      await this.#maintain(signal)
    } catch (error) {
      const isRootMissing = isZooKeeperError(error, 'NO_NODE') && error.path === '/'
      if (isRootMissing || (this.#wasPresent && isRefusal(error))) {
        signal.throwIfAborted()
        const message = `${this.path} could not be ${this.#wasPresent ? 'restored' : 'created'}; the client retries`
        if (this.#failures === 0) loggerOf(this.#zk).error(message, { error })
        // Callers keep waiting for a missing chroot, because another program may be about to create it.
        this.#state.set(isRootMissing ? { type: 'absent' } : { type: 'absent', cause: error })
        return await this.#backOff()
      }
      if (!isSessionExpiredError(error) && !isZooKeeperError(error, 'NO_NODE')) throw error
    }
    if (this.#state.value.type === 'present') this.#state.set({ type: 'absent' })
  }

  #backOff(): Promise<void> {
    this.#waking = new AbortController()
    return sleepWhileOpen(this.#zk, exponentialDelayMs(RETRY_MS, RETRY_MS_MAX, ++this.#failures), this.#waking.signal)
  }

  /** Creates the node and keeps its data up to date. Returns when the node is gone. */
  async #maintain(signal: AbortSignal): Promise<void> {
    await this.#create(signal)
    for (;;) {
      const revision = this.#revision
      this.#waking = new AbortController()
      const watched = await watchNode(this.#zk, this.path, signal)
      if (watched === null) return
      const { data, stat } = watched.value
      if (stat.ephemeralOwner !== this.#zk.sessionId) {
        warn(occupiedWarning(this.path, stat), this.#zk)
        this.#state.set({ type: 'occupied' })
        await unlessAborted(signal, watched.changed)
        return
      }
      // Data above `maxReplyBytes` can be compared only by its length.
      const isWritten = this.#written === this.#content && stat.dataLength === this.#content.data.length
      if (data === null ? isWritten : equalBytes(data, this.#content.data)) {
        this.#accept(this.#content)
        this.#wasPresent = true
        this.#failures = 0
        this.#state.set(withJson({ type: 'present', czxid: stat.czxid, revision }))
        await unlessAborted(this.#waking.signal, watched.changed).catch(() => undefined)
      } else {
        await this.#write(stat, signal)
      }
    }
  }

  async #create(signal: AbortSignal): Promise<void> {
    for (;;) {
      const content = this.#content
      try {
        const stat = await createEphemeral(this.#zk, { path: this.path, data: content.data, acl: this.#acl }, signal)
        if (stat !== null && this.#written === null) this.#accept(content)
        return
      } catch (error) {
        this.#fallBack(content, error)
      }
    }
  }

  async #write({ ephemeralOwner: sessionId, czxid }: Stat, signal: AbortSignal): Promise<void> {
    const content = this.#content
    const node = new GuardedEphemeralWrite(this.#zk, { path: this.path, sessionId, czxid })
    const attempt = (): Promise<boolean> => node.attempt((once) => this.#zk.set(this.path, content.data, once))
    try {
      if (await retryInSession(this.#zk, signal, attempt)) this.#accept(content)
    } catch (error) {
      this.#fallBack(content, error)
    }
  }

  #accept(content: Content): void {
    content.fallback = null
    this.#written = content
  }

  /** Marks the update as refused, and reverts to the data of an earlier update. Rethrows `error` if there is none to try. */
  #fallBack(content: Content, error: unknown): void {
    if (!isRefusal(error)) throw error
    let earlier = content.fallback
    while (earlier !== null && earlier.refusal !== null) earlier = earlier.fallback
    if (earlier === null || earlier.revision < (this.#written?.revision ?? 0)) earlier = this.#written
    if (earlier === null || earlier === content) {
      if (this.#content === content) throw error
      return
    }
    content.refusal = error
    this.#refusal = error
    loggerOf(this.#zk).warn(`an update of ${this.path} was refused`, { error })
    if (this.#content === content) this.#content = earlier
  }

  async #deleteOwnNode(predecessor: MaintainedNode | null): Promise<void> {
    if (predecessor !== null) await predecessor.#untilDeleted()
    const { sessionId } = this.#zk
    const isAdopted = (): boolean => (nodesOf(this.#zk).get(this.#serverPath) ?? this) !== this
    if (await retryInSession(this.#zk, null, () => this.#belongsTo(sessionId)))
      await deleteOwnEphemeral(this.#zk, { path: this.path, sessionId }, isAdopted)
  }

  async #belongsTo(sessionId: bigint): Promise<boolean> {
    try {
      return (await this.#zk.exists(this.path))?.ephemeralOwner === sessionId
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      return (await this.#zk.getEphemerals(this.path)).includes(this.path)
    }
  }
}

/** Waits until a new maintained node exists, and returns it. On failure, closes the node in the background. */
export async function untilNodeCreated(node: MaintainedNode, options: WaitOptions | undefined): Promise<MaintainedNode> {
  try {
    await node.ready(options)
    return node
  } catch (error) {
    void node.close()
    throw error
  }
}

function occupiedWarning(path: string, { ephemeralOwner }: Stat): string {
  return ephemeralOwner === 0n
    ? `${path} exists and is not ephemeral, so the client waits until it is deleted`
    : `${path} belongs to another session, so the client waits; a dead predecessor keeps its node until its session expires`
}

/** Whether a request was refused, for example by an ACL, a quota, a full memory or the limit on its size. */
function isRefusal(error: unknown): error is ZooKeeperError {
  return (
    isZooKeeperError(error) && error.code !== 'NO_NODE' && (error.category === 'server' || error.code === 'REQUEST_TOO_LARGE')
  )
}

function contentOf(input: DataInput, revision: number, previous: Content | null): Content {
  const data = asBytes(input)
  let fallback = previous
  while (fallback !== null && fallback.data.length >= data.length) fallback = fallback.fallback
  return { input, data, revision, fallback, refusal: null }
}

function asBytes(data: DataInput): Uint8Array {
  if (data === null) return new Uint8Array(0)
  // Copy with the constructor, because `slice` does not copy a Buffer.
  return typeof data === 'string' ? encodeText(data) : new Uint8Array(data)
}

function nodesOf(zk: ZooKeeper): Map<string, MaintainedNode> {
  const nodes = nodesOfClient.get(rootClientOf(zk)) ?? new Map<string, MaintainedNode>()
  nodesOfClient.set(rootClientOf(zk), nodes)
  return nodes
}
