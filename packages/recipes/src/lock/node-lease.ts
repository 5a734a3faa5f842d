// The lease of one ephemeral node. Locks, permits, elections and a queue's claims all hold their nodes with it.
//
// A lease ends when its holder releases it, when its session may have expired, or when its node is deleted. It watches the node only once
// it is `UNWATCHED_MS` old, so an earlier deletion shows late, or only in the verdict of its `LeaseAudit`.
//
// Three things change independently. The signal is aborted once. The audit is off, collecting or decided. The node is:
//
//   held        the holder has sent nothing that deletes it
//   deleting    the holder has sent a transaction that deletes it. If that fails, the node may still exist
//   exchanging  `exchange` is replacing it
//   left        it is known to be gone, or `release` is deleting it. This state is final

import { isZooKeeperError, retries, type TimerHandle, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withCallerFrames } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { messageOf } from '@tskeeper/protocol/basics'
import { LEASE_METHOD_SIGNATURES } from '../argument-rules.ts'
import { childPath } from '../nodes/directory.ts'
import { awaitCleanup, type CleanupOptions } from '../session/cancellation.ts'
import { LeaseLossSignal } from '../session/lease-loss-signal.ts'
import { retryInSession } from '../session/retry.ts'
import { sessionLossError, sessionStatus, untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import { getOrStat, type SeenNode } from '../session/shared-watch.ts'
import { type ContenderNode, deleteContender, forgetContender, isContenderLost } from '../wait-queue/contender-node.ts'
import type { InnerLease } from './held-lease.ts'
import { type Loss, leaseAsJson } from './lease.ts'
import { LeaseAudit, nodeGoneError } from './lease-audit.ts'

/** A lease watches its node from this age on. Most leases end earlier, and a watch would add a request and an event to each. */
export const UNWATCHED_MS = 100

type NodeState =
  | { readonly name: 'held' }
  | { readonly name: 'deleting'; readonly transaction: Promise<unknown> }
  | { readonly name: 'exchanging'; readonly exchange: Promise<unknown> }
  | { readonly name: 'left'; readonly done: Promise<void> }

const HELD: NodeState = { name: 'held' }
const GONE: NodeState = { name: 'left', done: Promise.resolve() }

/** A lease that is backed by one ephemeral node. */
export class NodeLease implements InnerLease {
  readonly #node: ContenderNode
  readonly #onGone: (() => void) | undefined
  readonly #fencingToken: bigint
  readonly #checkSession = (): void => this.#noteSessionStatus()
  readonly #loss = new LeaseLossSignal(this.#checkSession)
  /** Set while the lease or its verdict depends on the session's events. */
  #stopMonitoring: (() => void) | null = null
  /** Set until the lease watches its node or ends. */
  #watchTimer: TimerHandle | null = null
  #state: NodeState = HELD
  readonly #audit: LeaseAudit

  static {
    checks.checkMethods(
      NodeLease.prototype,
      'Lease.',
      {
        ...LEASE_METHOD_SIGNATURES,
        watchNow: null,
        noteDeleted: null,
        deletedBy: null,
        exchange: null,
        startAudit: null,
        confirm: null,
      },
      (self) => self.#node.zk,
    )
  }

  /**
   * Holds a node that no other blocks. The signal starts out aborted if the session may have expired. `onGone` is called if the watch finds
   * that another client has deleted the node.
   */
  constructor(node: ContenderNode, fencingToken: bigint = node.czxid, onGone?: () => void) {
    this.#onGone = onGone
    this.#node = node
    this.#fencingToken = fencingToken
    this.#audit = new LeaseAudit(node.zk, node.path, (verdict) => this.#noteVerdict(verdict))
    this.#updateMonitoring()
    this.#noteSessionStatus()
    if (!this.#loss.hasEnded) this.#watchWhenOld()
  }

  get path(): string {
    return this.#node.path
  }

  /** The session in which the lease was granted. */
  get sessionId(): bigint {
    return this.#node.sessionId
  }

  get fencingToken(): bigint {
    return this.#fencingToken
  }

  get signal(): AbortSignal {
    return this.#loss.signal
  }

  /** The same as `signal.aborted`, without the cost of creating the signal. */
  get isOver(): boolean {
    return this.#loss.isAborted
  }

  release(options?: CleanupOptions): Promise<void> {
    this.#audit.noteEnd()
    this.#loss.release(this.path)
    this.#updateMonitoring()
    return awaitCleanup(this.#node.zk, `the release of ${this.path}`, options, this.#leave())
  }

  toJSON(key?: string): object {
    return leaseAsJson(this, key)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  /** Watches the node from now on, whatever the lease's age. Does nothing if the lease is over or watches already. */
  watchNow(): void {
    if (this.#watchTimer === null) return
    this.#cancelWatchTimer()
    if (!this.isOver) this.#guard().catch((error: unknown) => this.#lose(lossOfFailedWatch(error, this.path)))
  }

  /** Records that the node is gone, so that `release` does not delete a newer node at the same path. */
  noteDeleted(): void {
    if (this.#state.name !== 'left') this.#state = GONE
    this.#audit.onMissing()
    forgetContender(this.#node)
  }

  /** Registers the holder's own transaction that deletes the node. If it succeeds, the holder calls `noteDeleted` and `release`. */
  deletedBy<T>(transaction: Promise<T>): Promise<T> {
    if (this.#state.name === 'held' || this.#state.name === 'deleting') this.#state = { name: 'deleting', transaction }
    return transaction
  }

  /**
   * Atomically replaces this lease with one on a new node called `name` in the same directory. If this lease is already lost,
   * rejects with the reason.
   */
  async exchange(name: string): Promise<NodeLease> {
    const { zk, options, sessionId } = this.#node
    const path = childPath(options.directory, name)
    this.signal.throwIfAborted()
    this.#audit.noteEnd()
    const exchanging = retryInSession(zk, null, async () => {
      try {
        const { data, acl } = options
        await zk.transaction().delete(this.path).create(path, data, { mode: 'ephemeral', acl }).commit({ retry: retries.none })
      } catch (error) {
        // An earlier attempt may have succeeded although its reply was lost. In that case the new node exists.
        if (!isZooKeeperError(error, 'NO_NODE')) throw error
      }
      return zk.exists(path)
    })
    this.#state = { name: 'exchanging', exchange: exchanging }
    // End this lease before the request is sent, because other clients may acquire the lock long before the reply arrives.
    this.#lose(new ZooKeeperError('ABORTED', `${this.path} was exchanged for ${path}`, { path: this.path }))
    const stat = await exchanging
    if (zk.sessionId !== sessionId) throw new ZooKeeperError('SESSION_EXPIRED', 'the session has expired')
    if (stat?.ephemeralOwner !== sessionId) throw nodeGoneError(this.path)
    this.noteDeleted()
    return new NodeLease({ zk, path, name, options, sessionId, czxid: stat.czxid }, this.#fencingToken)
  }

  /** Deletes the node, once. Waits for a pending `exchange` first, which needs the node for retries and deletes it on success. */
  #leave(): Promise<void> {
    const node = this.#node
    const state = this.#state
    if (state.name === 'left') return state.done
    const leaving = state.name === 'exchanging' ? deleteAfterExchange(node, state.exchange) : deleteContender(node)
    const done = withCallerFrames(leaving)
    this.#state = { name: 'left', done }
    return done
  }

  #lose(reason: unknown): void {
    this.#loss.abort(reason)
    this.#updateMonitoring()
  }

  // ---- the session

  #updateMonitoring(): void {
    if (this.#loss.hasEnded) this.#cancelWatchTimer()
    if (!this.#loss.hasEnded || this.#audit.state === 'collecting')
      this.#stopMonitoring ??= hooksOf(this.#node.zk).onSessionChange(this.#checkSession)
    else if (this.#stopMonitoring !== null) {
      this.#stopMonitoring()
      this.#stopMonitoring = null
    }
  }

  #noteSessionStatus(): void {
    const { zk, sessionId } = this.#node
    const status = sessionStatus(zk, sessionId)
    if (status === 'alive') return
    const reason = sessionLossError(zk, status)
    this.#audit.noteSession(status, reason)
    this.#lose(reason)
  }

  // ---- the node

  #watchWhenOld(): void {
    const { zk, grantedAtMs } = this.#node
    const ageMs = grantedAtMs === undefined ? 0 : zk.runtime.clock.monotonicMs() - grantedAtMs
    this.#watchTimer = zk.runtime.timers.after(Math.max(0, Math.ceil(UNWATCHED_MS - ageMs)), () => this.watchNow())
  }

  #cancelWatchTimer(): void {
    this.#watchTimer?.cancel()
    this.#watchTimer = null
  }

  /** Watches the node, because an operator may delete it. */
  async #guard(): Promise<void> {
    const { zk, path, czxid } = this.#node
    let wake = (): void => {}
    const watch = (): void => wake()
    // `retryInSession` repeats the read, so the client need not prepare for that, too.
    const read = (): Promise<SeenNode | null> =>
      this.isOver ? Promise.resolve(null) : getOrStat(zk, path, { watch, retry: retries.none }).catch(nullIfMissing)
    while (!this.isOver) {
      // If the holder is deleting the node, await that reply, which follows the watch event. Rereading the node would be no faster.
      if (this.#state.name === 'deleting' && (await this.#state.transaction.then(isTrue, isFalse))) return
      const fired = new Promise<void>((resolve) => (wake = resolve))
      const node = await retryInSession(zk, null, read)
      if (node?.stat.czxid === czxid) await fired
      else {
        // If a new node has replaced the lease's node, remove the watch that the read has set on it.
        if (node !== null) hooksOf(zk).forgetWatch(path, watch)
        if (this.isOver) return
        this.noteDeleted()
        this.#lose(nodeGoneError(path))
        this.#onGone?.()
      }
    }
  }

  // ---- the verdict

  /** Begins to collect evidence, unless it has already. Call the returned function after the release, for the verdict. */
  startAudit(): () => Promise<Loss> | Loss {
    if (this.#audit.state === 'off') {
      this.#audit.start()
      // The lease may have been lost just after the grant.
      this.#updateMonitoring()
      if (this.#loss.hasEnded) this.#noteSessionStatus()
      if (this.#state.name === 'left') this.#audit.onMissing()
    }
    return () => this.#audit.verdict()
  }

  /** See `LeaseAudit.confirm`. */
  confirm(): Promise<Loss> | Loss {
    return this.#audit.confirm()
  }

  /** The audit can learn of a deletion before the watch does, for example from a transaction that the lease's node fences. */
  #noteVerdict(verdict: Loss): void {
    if (verdict?.code === 'NO_NODE') this.#loss.abort(verdict)
    this.#updateMonitoring()
  }
}

function deleteAfterExchange(node: ContenderNode, exchange: Promise<unknown>): Promise<void> {
  const leaving = exchange.then(
    () => forgetContender(node),
    () => deleteContender(node),
  )
  return untilDoneOrSessionMayHaveExpired(node.zk, node.sessionId, leaving)
}

const isTrue = (): boolean => true
const isFalse = (): boolean => false

function nullIfMissing(error: unknown): null {
  if (isZooKeeperError(error, 'NO_NODE')) return null
  throw error
}

/** A holder that cannot watch its node would miss a deletion, so it must assume one. */
function lossOfFailedWatch(cause: unknown, path: string): ZooKeeperError {
  if (isContenderLost(cause)) return new ZooKeeperError('SESSION_EXPIRED', 'the session has expired', { cause })
  return new ZooKeeperError('NO_NODE', `${path} counts as deleted, because it cannot be watched: ${messageOf(cause)}`, {
    path,
    cause,
  })
}
