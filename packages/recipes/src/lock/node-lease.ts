// The lease of one ephemeral node. Locks, permits, elections and a queue's claims all hold their nodes with it.
//
// A lease ends when its holder releases it, when its session may have expired, or when its node is deleted. A task that runs under it also
// needs a *verdict*: did the lease last until the holder ended it? The signal cannot tell. It aborts on a mere suspicion, and misses a
// deletion whose event has not arrived. But a lock never reuses a node's name, so the outcome of the holder's own delete is evidence, and
// costs no further request:
//
//   the delete succeeds                                       kept
//   the node is missing                                       lost, unless an unanswered delete of this client explains it
//   the session has expired                                   lost
//   no reply, but the session was certainly alive at the end  kept
//   no reply, and the session was suspect at the end          lost, unless the client is connected and gets a reply soon

import { isZooKeeperError, retries, type TimerHandle, TransactionError, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withCallerFrames } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { LEASE_METHOD_SIGNATURES } from '../argument-rules.ts'
import { childPath } from '../nodes/directory.ts'
import { awaitCleanup, type CleanupOptions } from '../session/cancellation.ts'
import { LeaseLossSignal } from '../session/lease-loss-signal.ts'
import { isSessionExpiredError, retryInSession } from '../session/retry.ts'
import { sessionLossError, sessionStatus, untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import { getOrStat, type SeenNode } from '../session/shared-watch.ts'
import { type ContenderNode, deleteContender, forgetContender, isContenderLost } from '../wait-queue/contender-node.ts'
import type { InnerLease } from './held-lease.ts'
import { type Loss, leaseAsJson } from './lease.ts'

/** How long a connected client waits for evidence. After a process pause, that includes the time to replace its stale connection. */
const EVIDENCE_WAIT_MS = 2_000

/** A lease watches its node from this age on. Most leases end earlier, and a watch would add a request and an event to each. */
export const UNWATCHED_MS = 100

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
  #released: Promise<void> | null = null
  #exchanging: Promise<unknown> | null = null
  /** The holder's latest transaction that deletes the node. */
  #deleting: Promise<unknown> | null = null
  /** Set from `startAudit` until there is a verdict. */
  #stopAuditing: (() => void) | null = null
  #verdict: Loss | undefined
  #verdictWaiters: ((loss: Loss) => void)[] | null = null
  #wasAliveAtRelease = false
  /** Whether a delete of this client has got no reply. */
  #mayHaveDeleted = false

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
    this.#noteRelease()
    this.#loss.release(this.path)
    this.#updateMonitoring()
    this.#released ??= withCallerFrames(this.#leave())
    return awaitCleanup(this.#node.zk, `the release of ${this.path}`, options, this.#released)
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
    if (!this.isOver) this.#guard().catch((error: unknown) => this.#lose(asLoss(error, this.path)))
  }

  /** Records that the node is gone, so that `release` does not delete a newer node at the same path. */
  noteDeleted(): void {
    this.#released ??= Promise.resolve()
    this.#noteMissing()
    forgetContender(this.#node)
  }

  /** Registers the holder's own transaction that deletes the node. If it succeeds, the holder calls `noteDeleted` and `release`. */
  deletedBy<T>(transaction: Promise<T>): Promise<T> {
    this.#deleting = transaction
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
    this.#noteRelease()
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
    this.#exchanging = exchanging
    // End this lease before the request is sent, because other clients may acquire the lock long before the reply arrives.
    this.#lose(new ZooKeeperError('ABORTED', `${this.path} was exchanged for ${path}`, { path: this.path }))
    const stat = await exchanging
    if (zk.sessionId !== sessionId) throw new ZooKeeperError('SESSION_EXPIRED', 'the session has expired')
    if (stat?.ephemeralOwner !== sessionId) throw gone(this.path)
    this.noteDeleted()
    return new NodeLease({ zk, path, name, options, sessionId, czxid: stat.czxid }, this.#fencingToken)
  }

  /** Deletes the node. Waits for a pending `exchange` first, which needs the node for retries and deletes it on success. */
  #leave(): Promise<void> {
    const node = this.#node
    const leaving = this.#exchanging?.then(
      () => forgetContender(node),
      () => deleteContender(node),
    )
    return leaving === undefined ? deleteContender(node) : untilDoneOrSessionMayHaveExpired(node.zk, node.sessionId, leaving)
  }

  #lose(reason: unknown): void {
    this.#loss.abort(reason)
    this.#updateMonitoring()
  }

  // ---- the session

  #updateMonitoring(): void {
    if (this.#loss.hasEnded) this.#cancelWatchTimer()
    if (!this.#loss.hasEnded || this.#stopAuditing !== null)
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
    // An expiry that precedes any suspicion was forced, and may have happened while the task ran.
    if (this.#wasAliveAtRelease && !isSessionExpiredError(reason)) this.#decide(null)
    else if (status === 'ended') this.#decide(reason)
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
      if (this.#deleting !== null && (await this.#deleting.then(isTrue, isFalse))) return
      const fired = new Promise<void>((resolve) => (wake = resolve))
      const node = await retryInSession(zk, null, read)
      if (node?.stat.czxid === czxid) await fired
      else {
        // If a new node has replaced the lease's node, remove the watch that the read has set on it.
        if (node !== null) hooksOf(zk).forgetWatch(path, watch)
        if (this.isOver) return
        this.noteDeleted()
        this.#lose(gone(path))
        this.#onGone?.()
      }
    }
  }

  // ---- the verdict

  /** Begins to collect evidence, unless it has already. Call the returned function after the release, for the verdict. */
  startAudit(): () => Promise<Loss> | Loss {
    const { zk, path } = this.#node
    if (this.#verdict === undefined && this.#stopAuditing === null) {
      this.#stopAuditing = hooksOf(zk).onDeletion(path, {
        onDelete: () => (error) => this.#noteDeleteOutcome(error),
        onClose: () => this.#decide(this.#wasAliveAtRelease || !zk.isSuspect ? null : unconfirmed(path)),
      })
      // The lease may have been lost just after the grant.
      this.#updateMonitoring()
      if (this.#loss.hasEnded) this.#noteSessionStatus()
      if (this.#released !== null) this.#noteMissing()
    }
    return () => {
      if (this.#wasAliveAtRelease) this.#decide(null)
      return this.#verdict === undefined ? this.#awaitEvidence(null) : this.#verdict
    }
  }

  /** The verdict so far, for an audited lease in doubt whose node other acquisitions still need. Only the leader knows if it exists. */
  confirm(): Promise<Loss> | Loss {
    if (this.#verdict !== undefined) return this.#verdict
    const { zk, path } = this.#node
    return this.#awaitEvidence(retryInSession(zk, null, () => zk.transaction().check(path, -1).commit()))
  }

  /** The holder ends the lease, and is about to delete the node. */
  #noteRelease(): void {
    if (this.#stopAuditing !== null) this.#wasAliveAtRelease ||= !this.#node.zk.isSuspect
  }

  #noteDeleteOutcome(error: ZooKeeperError | null): void {
    if (error === null || isSessionExpiredError(error)) this.#decide(error)
    else if (error.mayHaveBeenApplied) this.#mayHaveDeleted = true
    // A transaction may have missed another node. If it missed this one, the release will, too.
    else if (error.code === 'NO_NODE' && !(error instanceof TransactionError)) this.#noteMissing()
  }

  #noteMissing(): void {
    if (this.#stopAuditing !== null) this.#decide(this.#mayHaveDeleted ? null : gone(this.path))
  }

  #awaitEvidence(check: Promise<unknown> | null): Promise<Loss> {
    const { zk, path } = this.#node
    return new Promise((resolve) => {
      const timer = zk.runtime.timers.after(zk.state === 'connected' ? EVIDENCE_WAIT_MS : 0, () => resolve(unconfirmed(path)))
      const finish = (loss: Loss): void => {
        timer.cancel()
        resolve(loss)
      }
      ;(this.#verdictWaiters ??= []).push(finish)
      check?.then(
        () => finish(null),
        (error: unknown) => (isZooKeeperError(error, 'NO_NODE') ? this.#noteMissing() : finish(unconfirmed(path, error))),
      )
    })
  }

  /** Only the first verdict of an audit counts. */
  #decide(verdict: Loss): void {
    if (this.#stopAuditing === null) return
    this.#stopAuditing()
    this.#stopAuditing = null
    this.#verdict = verdict
    this.#updateMonitoring()
    for (const waiter of this.#verdictWaiters ?? []) waiter(verdict)
  }
}

const isTrue = (): boolean => true
const isFalse = (): boolean => false

function nullIfMissing(error: unknown): null {
  if (isZooKeeperError(error, 'NO_NODE')) return null
  throw error
}

function asLoss(error: unknown, path: string): unknown {
  return isContenderLost(error)
    ? new ZooKeeperError('SESSION_EXPIRED', 'the session has expired', { cause: error })
    : gone(path, error)
}

function gone(path: string, cause?: unknown): ZooKeeperError {
  return new ZooKeeperError('NO_NODE', `another client deleted ${path}`, { path, cause })
}

function unconfirmed(path: string, cause?: unknown): ZooKeeperError {
  const message = `the session may have expired, and no server has confirmed that ${path} still existed`
  return new ZooKeeperError('CONNECTION_LOSS', message, { path, cause })
}
