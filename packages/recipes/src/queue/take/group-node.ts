// The ephemeral node that a claim creates for its job's group. The job's end deletes both in one transaction. If the claim ends in any
// other way, only its worker can delete this node, and the group waits until it has.
//
//   held      the claim exists, as far as the worker knows
//   orphaned  somebody has deleted the claim. The handler has a moment to stop before the group goes on
//   left      the node is gone, or the worker is deleting it. This state is final

import type { TimerHandle } from '@tskeeper/client'
import { deleteOwnEphemeral } from '../../nodes/protected-create.ts'
import { isClientTerminated } from '../../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../../session/session-monitor.ts'
import type { ContenderNode } from '../../wait-queue/contender-node.ts'

/** How often a worker checks whether its claim is lost. A claim's watch would not do, because it ends with a doubt about the session. */
const CHECK_MS = 1_000

export class GroupNode {
  readonly path: string
  readonly #claim: ContenderNode
  #state: 'held' | 'orphaned' | 'left' = 'held'
  #timer: TimerHandle | null = null

  constructor(path: string, claim: ContenderNode) {
    this.path = path
    this.#claim = claim
  }

  get isLeft(): boolean {
    return this.#state === 'left'
  }

  /** Leaves the group one to two seconds after the claim has gone. It sends no request while `mayClaimBeGone` is false. */
  follow(mayClaimBeGone: () => boolean): void {
    const { zk, sessionId } = this.#claim
    const check = async (): Promise<void> => {
      if (zk.sessionId !== sessionId || isClientTerminated(zk)) return
      if (this.#state === 'orphaned') return await this.leave()
      if (mayClaimBeGone() && (await this.#isClaimGone()) && !this.isLeft) this.#state = 'orphaned'
      this.follow(mayClaimBeGone)
    }
    if (!this.isLeft) this.#timer = zk.runtime.timers.after(CHECK_MS, () => void check())
  }

  /** A transaction has deleted the node, or has not found it. */
  noteGone(): void {
    this.#state = 'left'
    this.#timer?.cancel()
  }

  /** Deletes the node, unless it is the next worker's by now. Never rejects: after a refusal, the client logs it and keeps trying. */
  async leave(): Promise<void> {
    if (this.isLeft) return
    this.noteGone()
    const { zk, sessionId, czxid } = this.#claim
    const deleting = deleteOwnEphemeral(zk, { path: this.path, sessionId, czxid, mayBeReplaced: true }).catch(() => undefined)
    await untilDoneOrSessionMayHaveExpired(zk, sessionId, deleting)
  }

  /** False if that is not known. */
  async #isClaimGone(): Promise<boolean> {
    const { zk, path, czxid } = this.#claim
    try {
      return (await zk.exists(path))?.czxid !== czxid
    } catch {
      return false
    }
  }
}
