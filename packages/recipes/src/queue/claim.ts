// A claim that this client holds.
//
// A lease watches its node and its session, which costs a request, an event and more processor time than the rest of a short job. No event
// could reach a job that ends in the event loop turn in which it began. So a claim gets its lease at the end of that turn, or when a caller
// needs one.

import type { ZooKeeper } from '@tskeeper/client'
import { NodeLease } from '../lock/lease.ts'
import { isClientTerminated } from '../session/retry.ts'
import type { ContenderNode } from '../wait-queue/contender-node.ts'

export class Claim {
  readonly node: ContenderNode
  /** The watch on the node, if the claimer has set one. */
  readonly #changed: Promise<void> | null
  #lease: NodeLease | null = null
  /** The holder's latest transaction that deletes the node. */
  #deleting: Promise<unknown> | null = null
  #isFinished = false

  constructor(node: ContenderNode, changed: Promise<void> | null) {
    this.node = node
    this.#changed = changed
  }

  /** Gives a lease to those of a batch's claims that outlast this turn, with one timer. */
  static watchAfterTurn(zk: ZooKeeper, claims: readonly Claim[]): void {
    zk.runtime.timers.soon(() => {
      for (const claim of claims) if (claim.#deleting === null) claim.watch(Promise.resolve())
    })
  }

  /** The same as the lease's `isOver`. */
  get isOver(): boolean {
    const { zk, sessionId } = this.node
    const isSafe = this.#lease === null && !this.#isFinished && zk.sessionId === sessionId && !zk.isSuspect
    return isSafe && !isClientTerminated(zk) ? false : this.watch().isOver
  }

  /** Returns the claim's lease, which the first call creates. It sets its watch at the end of the turn, or when `due` resolves. */
  watch(due: Promise<void> | null = null): NodeLease {
    if (this.#lease !== null) return this.#lease
    const lease = (this.#lease = NodeLease.hold(this.node, this.node.czxid, this.#changed ?? due))
    if (this.#isFinished) this.finish()
    else if (this.#deleting !== null) void lease.deletedBy(this.#deleting)
    return lease
  }

  /** Registers the holder's own transaction that deletes the node. The holder calls `finish` if it succeeds, and `watch` if not. */
  deletedBy<T>(transaction: Promise<T>): Promise<T> {
    this.#deleting = transaction
    return this.#lease?.deletedBy(transaction) ?? transaction
  }

  /** Records that the holder has deleted the node. */
  finish(): void {
    this.#isFinished = true
    this.#lease?.noteDeleted()
    void this.#lease?.release()
  }
}
