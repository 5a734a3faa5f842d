// A worker's claim on one job.
//
//   held     the worker has sent no transaction that deletes the claim
//   ending   it has sent one. If that fails, the claim may still exist
//   ended    it has succeeded
//
// In any state, the claim's lease tells whether it was lost. The lease is created only when it is needed, because it costs more than a
// short job, which ends before anything could happen to its claim.

import { isZooKeeperError, ZooKeeperError } from '@tskeeper/client'
import { assert } from '@tskeeper/protocol/basics'
import { NodeLease } from '../../lock/node-lease.ts'
import { sessionStatus } from '../../session/session-monitor.ts'
import type { ContenderNode } from '../../wait-queue/contender-node.ts'

type State = { readonly name: 'held' | 'ended' } | { readonly name: 'ending'; readonly transaction: Promise<unknown> }

const HELD: State = { name: 'held' }
const ENDED: State = { name: 'ended' }

export class Claim {
  readonly node: ContenderNode
  /** Called when the watch finds that another client has deleted the claim, as `cancel` does. A lost session does not count. */
  onDeletedByOthers: (() => void) | null = null
  #state: State = HELD
  #lease: NodeLease | null = null

  constructor(node: ContenderNode) {
    this.node = node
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

  /** Begins to watch the node, unless the job is already ending. */
  watch(): void {
    if (this.#state.name === 'held') this.#leased()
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
    if (this.#lease !== null) this.#tellLease(this.#lease)
  }

  /** A transaction has found the node missing. `release` must then not delete a newer claim at the same path. */
  noteMissing(): void {
    this.#leased().noteDeleted()
  }

  release(): Promise<void> {
    return this.#leased().release()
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
