// A worker's claim on one job.
//
//   held     the worker has sent no transaction that deletes the claim
//   ending   it has sent one. If that fails, the claim may still exist
//   missing  such a transaction has not found the claim
//   ended    it has succeeded
//
// In any state, the claim's lease tells whether it was lost. The lease is created only when it is needed, because it costs more than a
// short job, which ends before anything could happen to its claim.
//
// An operator may delete a claim, and any worker, even of this session, may then claim the job again at the same path. So whatever deletes
// a claim needs a *proof* that the node is still the same:
//
//   check    the transaction begins with a check of the claim's czxid. Only our leader knows that operation, and has shown so by granting
//            the claim. Its lease watches it once it is 100 ms old
//   read     the client reads the claim just before the transaction. This replaces a check that has become impossible
//   watch    the claim was made by name, so the leader may be Apache's. It is watched at once

import { isZooKeeperError, retries, TransactionError, type TransactionOperation, ZooKeeperError } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { EXPECTED_STAT } from '@tskeeper/protocol'
import { assert } from '@tskeeper/protocol/basics'
import { NodeLease } from '../../lock/node-lease.ts'
import { deleteOwnEphemeral } from '../../nodes/protected-create.ts'
import { sessionStatus, untilDoneOrSessionMayHaveExpired } from '../../session/session-monitor.ts'
import type { ContenderNode } from '../../wait-queue/contender-node.ts'
import type { QueueExtension } from '../queue-extension.ts'
import { GroupNode } from './group-node.ts'

export type Proof = 'check' | 'read' | 'watch'

/** How a claim was made. */
export type Origin =
  | { readonly proof: 'check'; readonly extension: QueueExtension }
  /** Until `changed` resolves, the watch of an earlier read covers the claim. Null if there was no such read. */
  | { readonly proof: 'watch'; readonly changed: Promise<void> | null }

type State = { readonly name: 'held' | 'missing' | 'ended' } | { readonly name: 'ending'; readonly transaction: Promise<unknown> }

const HELD: State = { name: 'held' }
const MISSING: State = { name: 'missing' }
const ENDED: State = { name: 'ended' }

export class Claim {
  readonly node: ContenderNode
  /** Null unless the job has a group. */
  readonly group: GroupNode | null
  /** Called when the watch finds that another client has deleted the claim, as `cancel` does. A lost session does not count. */
  onDeletedByOthers: (() => void) | null = null
  #state: State = HELD
  #origin: Origin | { readonly proof: 'read' }
  #lease: NodeLease | null = null
  #releasing: Promise<void> | null = null

  constructor(node: ContenderNode, origin: Origin, groupPath: string | null) {
    this.node = node
    this.group = groupPath === null ? null : new GroupNode(groupPath, node)
    this.#origin = origin
  }

  /** The proof for a transaction that is sent now. After a reconnect, the client may have another kind of server. */
  get proof(): Proof {
    const origin = this.#origin
    return origin.proof === 'check' && origin.extension.isUsable !== true ? 'read' : origin.proof
  }

  giveUpCheck(): void {
    if (this.#origin.proof === 'check') this.#origin = { proof: 'read' }
  }

  /** The first operations of a transaction that deletes the claim. */
  deletion(proof: Proof): TransactionOperation[] {
    const { path, czxid } = this.node
    const deletion: TransactionOperation = { type: 'delete', path }
    if (proof !== 'check') return [deletion]
    const check = { type: 'check', path, version: -1, [EXPECTED_STAT]: { czxid } } as const
    return [check, deletion]
  }

  get signal(): AbortSignal {
    return this.#leased().signal
  }

  /** The same as `signal.aborted`, without the cost of creating the signal. */
  get isOver(): boolean {
    if (this.#state.name === 'ended') return true
    if (this.#lease === null && sessionStatus(this.node.zk, this.node.sessionId) === 'alive') return false
    return this.#leased().isOver
  }

  /** Has the node watched, as early as its proof needs, unless the job is already ending. */
  watch(): void {
    // An end that is under way may still be refused.
    this.group?.follow(() => this.#mayBeGone())
    if (this.#state.name !== 'held') return
    const lease = this.#leased()
    const origin = this.#origin
    if (origin.proof !== 'watch') return
    if (origin.changed === null) lease.watchNow()
    else void origin.changed.then(() => lease.watchNow())
  }

  /** Registers the worker's transaction that deletes the claim. If it succeeds, call `noteEnded`. */
  endWith<T>(transaction: Promise<T>): Promise<T> {
    assert(this.#state.name !== 'ended', 'a claim ends once')
    this.#state = { name: 'ending', transaction }
    void this.#lease?.deletedBy(transaction)
    return transaction
  }

  noteEnded(): void {
    this.#state = ENDED
    this.group?.noteGone()
    if (this.#lease !== null) this.#tellLease(this.#lease)
  }

  /** A transaction has found the node missing or replaced. `release` must then not delete a newer claim at the same path. */
  noteMissing(): void {
    this.#state = MISSING
    const lease = this.#leased()
    lease.noteDeleted()
    // The lease aborts the signal when it has seen that for itself.
    lease.watchNow()
  }

  release(): Promise<void> {
    const { group } = this
    this.#releasing ??= group === null ? this.#release() : this.#release().finally(() => group.leave())
    return this.#releasing
  }

  /** A claim whose end was refused is not watched, so only a read can tell. */
  #mayBeGone(): boolean {
    return this.#state.name !== 'held' || this.isOver
  }

  #release(): Promise<void> {
    const lease = this.#leased()
    const { name } = this.#state
    if (this.proof === 'watch' || name === 'missing' || name === 'ended') return lease.release()
    // The lease's own delete would have no proof.
    lease.noteDeleted()
    void lease.release()
    return untilDoneOrSessionMayHaveExpired(this.node.zk, this.node.sessionId, this.#delete())
  }

  async #delete(): Promise<void> {
    const { zk, path, sessionId, czxid } = this.node
    if (this.proof === 'check' && zk.sessionId === sessionId) {
      try {
        await expectingErrors(() => zk.multi(this.deletion('check'), { retry: retries.none }))
        return
      } catch (error) {
        if (isCheckFailed(error)) return
      }
    }
    await deleteOwnEphemeral(zk, { path, sessionId, czxid, mayBeReplaced: true })
  }

  /** Throws if the claim is known to be gone, because another client may then own a node with the same path. */
  throwIfGone(): void {
    const { zk, sessionId } = this.node
    if (zk.sessionId !== sessionId) throw new ZooKeeperError('SESSION_EXPIRED', 'the session of the claim has expired')
    const reason: unknown = this.isOver ? this.signal.reason : null
    if (isZooKeeperError(reason, 'NO_NODE') || isZooKeeperError(reason, 'ABORTED')) throw reason
  }

  #leased(): NodeLease {
    if (this.#lease === null) {
      this.#lease = new NodeLease(this.node, this.node.czxid, () => this.onDeletedByOthers?.())
      this.#tellLease(this.#lease)
    }
    return this.#lease
  }

  #tellLease(lease: NodeLease): void {
    const state = this.#state
    if (state.name === 'ending') void lease.deletedBy(state.transaction)
    if (state.name !== 'ended') return
    lease.noteDeleted()
    void lease.release()
  }
}

/** Whether a transaction that begins with a claim's check has found the claim missing or replaced. */
export function isCheckFailed(error: unknown): boolean {
  return (
    error instanceof TransactionError && error.failedIndex === 0 && (error.code === 'NO_NODE' || error.code === 'BAD_VERSION')
  )
}

/** Whether such a transaction may succeed without the check: the leader does not know it, or the size or an ACL forbids it. */
export function isCheckRefused(error: unknown): boolean {
  if (!isZooKeeperError(error)) return false
  if (error.code === 'NO_AUTH') return error instanceof TransactionError && error.failedIndex === 0
  return error.code === 'MARSHALLING_ERROR' || error.code === 'UNIMPLEMENTED' || error.code === 'REQUEST_TOO_LARGE'
}
