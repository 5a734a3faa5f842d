import {
  type Acl,
  afterChange,
  type DataInput,
  isZooKeeperError,
  makeUuid,
  retries,
  type Stat,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { expectingErrors, withCallerFrames } from '@tskeeper/client/internal/caller-stack'
import {
  ACL_OPTION_RULES,
  checkRecipeArguments,
  copiedDataRule,
  countRule,
  rules,
  WAIT_METHOD_SIGNATURE,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { createEphemeral } from '../nodes/create-ephemeral.ts'
import { childPath, listDirectory, rootClientOf, validateRecipePath } from '../nodes/directory.ts'
import { deleteGuaranteed, deleteOwnEphemeral } from '../nodes/protected-create.ts'
import { Cancellation, unlessAborted, type WaitOptions } from '../session/cancellation.ts'
import {
  backOffUntilConnected,
  isQuotaOrMemoryError,
  isTransientError,
  retryAcrossSessions,
  untilConnected,
} from '../session/retry.ts'
import { watchExistence, watchNode } from '../session/shared-watch.ts'
import { isContenderLost, PlaceLostError } from '../wait-queue/contender-node.ts'

const READY = 'ready'
/** How long a cancelled `enter` waits for its node to be deleted. The limit covers a hung server. */
const WITHDRAWAL_MS_MAX = 1_000

/** The unfinished deletions of members' nodes, by client, each with its barrier's path on the server. */
const deletionsOfClient = new WeakMap<ZooKeeper, Map<Promise<unknown>, string>>()

/** Options of a double barrier. */
export interface DoubleBarrierOptions extends AccessOptions {
  /** Number of participants in a round. All users of a path must set the same number, and no more than these may use it. */
  readonly participants: number
  /** Informational data for the participants' nodes. */
  readonly data?: DataInput
}

/** One participant's handle on a round that has begun. */
export interface BarrierRound {
  /** Marks this participant as done, and waits until all others are done or dead. Can be called again after a cancellation. */
  leave(options?: WaitOptions): Promise<void>
}

interface Member {
  readonly name: string
  readonly path: string
  readonly czxid: bigint
}

const OPTIONS = rules.options<DoubleBarrierOptions>(
  { participants: rules.required(countRule), data: copiedDataRule, ...ACL_OPTION_RULES },
  { example: '{ participants: 4 }' },
)

/**
 * Makes a fixed number of participants begin together and end together, round after round.
 *
 * **Guarantees.** `enter` settles when the agreed number of participants has entered; `leave` settles when all participants of
 * the round have left or are dead. A fast participant may enter the next round at once: the creation zxids of the nodes
 * distinguish the rounds. While they leave, each participant watches one node only. When a round begins, all wake at once.
 * Members' nodes are ephemeral, and each round removes the nodes that a dead round left behind.
 *
 * **Failure modes.** A participant whose session expires while it waits to enter is counted again in its next session. A
 * participant that dies during a round, or cancels just as the round begins, does not block the others, and they are not
 * notified. A participant that never enters blocks all others, so use a deadline. Surplus participants may or may not be
 * admitted.
 *
 * **Layout**, that of Curator's DistributedDoubleBarrier: `<path>/<uuid>`, ephemeral, for each member, and `<path>/ready`,
 * persistent, during a round.
 *
 * ```ts
 * const barrier = new DoubleBarrier(zk, '/simulation/step', { participants: 4 })
 * const round = await barrier.enter()
 * await computeStep()
 * await round.leave()
 * ```
 */
export class DoubleBarrier {
  readonly path: string
  readonly participants: number
  readonly #zk: ZooKeeper
  readonly #data: DataInput
  readonly #acl: readonly Acl[]
  readonly #readyPath: string

  static {
    checks.checkMethods(DoubleBarrier.prototype, 'DoubleBarrier.', { enter: WAIT_METHOD_SIGNATURE }, (self) => self.#zk)
  }

  constructor(zk: ZooKeeper, path: string, options: DoubleBarrierOptions) {
    ;[options] = checkRecipeArguments('DoubleBarrier', { options: OPTIONS }, [zk, path, options])
    this.path = validateRecipePath(path)
    if (!Number.isSafeInteger(options.participants) || options.participants < 1) {
      throw new ZooKeeperError('BAD_ARGUMENTS', `participants must be a whole number above 0, and is ${options.participants}`)
    }
    this.participants = options.participants
    this.#zk = zk
    this.#data = options.data ?? ''
    this.#acl = aclFromOptions(options)
    this.#readyPath = `${path}/${READY}`
  }

  /**
   * Waits until all participants have entered. A cancelled call (signal, deadline) deletes its node. If the client is connected,
   * the call waits up to a second for the deletion before it rejects.
   */
  async enter(options?: WaitOptions): Promise<BarrierRound> {
    using cancellation = new Cancellation(this.#zk, `waiting to enter ${this.path}`, options)
    const { signal } = cancellation
    for (;;) {
      await unlessAborted(signal, this.#untilWithdrawn())
      await untilConnected(this.#zk, signal)
      const path = childPath(this.path, makeUuid(this.#zk.runtime.random))
      try {
        const me = await this.#join(path, signal)
        const roundZxid = await this.#untilReady(me, signal)
        return { leave: (wait) => withCallerFrames(this.#leave(me, roundZxid, wait)) }
      } catch (error) {
        await this.#withdraw(path)
        if (!isContenderLost(error)) throw error
      }
    }
  }

  /** Deletes the participant's node. As long as it exists, others count it and may begin a round without this participant. */
  async #withdraw(path: string): Promise<void> {
    if (this.#zk.state !== 'connected') return this.#deleteLater(path)
    using timeout = new Cancellation(this.#zk, `deleting ${path}`, { deadlineMs: WITHDRAWAL_MS_MAX })
    // Ignore failures, so that the caller sees the original error. The deletion continues, or the node expires with its session.
    await unlessAborted(timeout.signal, this.#deleteMember(path)).catch(() => undefined)
  }

  /** Waits until the nodes of earlier calls are deleted. Otherwise a new node would make the participant count twice. */
  #untilWithdrawn(): Promise<unknown> {
    const deletions = [...(deletionsOfClient.get(rootClientOf(this.#zk)) ?? [])]
    return Promise.all(deletions.filter(([, path]) => path === this.#zk.chroot + this.path).map(([deletion]) => deletion))
  }

  async #join(path: string, signal: AbortSignal): Promise<Member> {
    const stat = await createEphemeral(this.#zk, { path, data: this.#data, acl: this.#acl }, signal)
    if (stat === null) throw new PlaceLostError(`${path} belongs to a session that is over`)
    return { name: path.slice(this.path.length + 1), path, czxid: stat.czxid }
  }

  /** Waits for this member's round to begin. Returns the czxid of the round's `ready` node. */
  async #untilReady(me: Member, signal: AbortSignal): Promise<bigint> {
    for (;;) {
      const ready = await watchExistence(this.#zk, this.#readyPath, signal)
      if (ready.value !== null && ready.value.czxid > me.czxid) return ready.value.czxid
      const names = await this.#members(signal)
      if (!names.includes(me.name)) throw new PlaceLostError(`${me.path} was deleted`)
      if (ready.value !== null) await this.#endOldRound(ready.value, names, signal)
      else if (names.length >= this.participants) await this.#begin(signal)
      else await unlessAborted(signal, ready.changed)
    }
  }

  /** Creates the `ready` node, unless another participant already has. */
  async #begin(signal: AbortSignal): Promise<void> {
    try {
      signal.throwIfAborted()
      await unlessAborted(
        signal,
        expectingErrors(() => this.#zk.create(this.#readyPath, '', { acl: this.#acl, retry: retries.none })),
      )
    } catch (error) {
      // The caller counts the members again, because a blind retry could begin a later round too early.
      if (isTransientError(error)) await backOffUntilConnected(this.#zk, signal, 1)
      else if (!isZooKeeperError(error, 'NODE_EXISTS')) throw error
    }
  }

  /** Handles a round that began before this member joined: waits for its members to leave, then deletes its `ready` node. */
  async #endOldRound(ready: Stat, names: readonly string[], signal: AbortSignal): Promise<void> {
    const [first] = await this.#membersOfRound(ready.czxid, names, signal)
    if (first === undefined) return this.#removeReady(ready.czxid, signal)
    const watched = await watchNode(this.#zk, childPath(this.path, first), signal)
    if (watched !== null) await unlessAborted(signal, watched.changed)
  }

  async #leave(me: Member, roundZxid: bigint, wait: WaitOptions | undefined): Promise<void> {
    ;[wait] = checks.checkArguments('BarrierRound.leave', WAIT_METHOD_SIGNATURE.rejects, [wait], this.#zk)
    using cancellation = new Cancellation(this.#zk, `waiting to leave ${this.path}`, wait)
    const { signal } = cancellation
    try {
      // The members of the round are among those that are listed first. Later names belong to the next round.
      let left = (await this.#members(signal)).sort()
      while (left.length > 0) {
        const isMate = await this.#leaveStep(me, left, roundZxid, signal)
        // Reading every member's Stat would cost a round the square of its size, so it waits until a latecomer is in the way.
        const present = new Set(await (isMate ? this.#members(signal) : this.#membersOfRound(roundZxid, left, signal)))
        left = left.filter((name) => present.has(name))
      }
      await this.#removeReady(roundZxid, signal)
    } catch (error) {
      this.#deleteLater(me.path)
      throw afterChange(error, 'the participant still counts as done')
    }
  }

  /**
   * The member with the lowest name leaves last and watches the highest remaining member. All others delete their nodes and watch the
   * lowest. So each member watches one node. The last member deletes the `ready` node and its own in one transaction, because a member node
   * that outlives `ready` would count towards the next round.
   *
   * Returns false instead of waiting for a member that joined after the round began. Such a name in `left` can make the lowest member
   * leave early, which is as harmless as its death.
   */
  async #leaveStep(me: Member, left: readonly string[], roundZxid: bigint, signal: AbortSignal): Promise<boolean> {
    const lowest = left[0] ?? me.name
    const highest = left.at(-1) ?? me.name
    const isLast = lowest === me.name && highest === me.name
    if (isLast) await this.#removeReady(roundZxid, signal, me)
    if (isLast || (lowest !== me.name && left.includes(me.name))) {
      await deleteGuaranteed(this.#zk, me.path, signal)
      return true
    }
    const awaited = lowest === me.name ? highest : lowest
    return await retryAcrossSessions(this.#zk, signal, async () => {
      const watched = await watchNode(this.#zk, childPath(this.path, awaited), signal)
      if (watched === null) return true
      if (watched.value.stat.czxid > roundZxid) return false
      await unlessAborted(signal, watched.changed)
      return true
    })
  }

  /**
   * Deletes this round's `ready` node, but never a later round's node at the same path. It first writes to the node, which raises
   * the version and returns the czxid that identifies the round. The delete then requires the raised version, so it cannot hit a
   * new node, whose version is 0.
   */
  async #removeReady(roundZxid: bigint, signal: AbortSignal, last?: Member): Promise<void> {
    for (let failures = 1; ; failures += 1) {
      try {
        const stat = await unlessAborted(signal, this.#zk.exists(this.#readyPath))
        if (stat === null || stat.czxid !== roundZxid) return
        const marked = await unlessAborted(
          signal,
          expectingErrors(() => this.#zk.set(this.#readyPath, '', { version: stat.version })),
        ).catch((error: unknown) => {
          // Continue without the version bump at a quota or memory limit, because the round must still end.
          if (isQuotaOrMemoryError(error)) return stat
          throw error
        })
        if (marked.czxid !== roundZxid) continue
        const deletion = this.#zk.transaction().delete(this.#readyPath, { version: marked.version })
        if (last !== undefined) deletion.delete(last.path)
        await unlessAborted(
          signal,
          expectingErrors(() => deletion.commit()),
        )
      } catch (error) {
        if (isZooKeeperError(error, 'NO_NODE')) return
        if (isTransientError(error)) await backOffUntilConnected(this.#zk, signal, failures)
        else if (!isZooKeeperError(error, 'BAD_VERSION')) throw error
      }
    }
  }

  async #members(signal: AbortSignal): Promise<string[]> {
    const names = await listDirectory(this.#zk, this.path, signal)
    return names.filter((name) => name !== READY)
  }

  /** Filters `names` to the members that joined before the round began. */
  async #membersOfRound(roundZxid: bigint, names: readonly string[], signal: AbortSignal): Promise<string[]> {
    const found = await Promise.all(
      names.map(async (name) => {
        const stat = await retryAcrossSessions(this.#zk, signal, () => this.#zk.exists(childPath(this.path, name)))
        return stat !== null && stat.czxid < roundZxid ? name : null
      }),
    )
    return found.filter((name) => name !== null)
  }

  /** Deletes a node in the background. If that fails, the node expires with its session. */
  #deleteLater(path: string): void {
    this.#deleteMember(path).catch(() => undefined)
  }

  /** Deletes a member's node, whose create may still be in flight in any session. `deleteOwnEphemeral` retries a refused delete. */
  #deleteMember(path: string): Promise<void> {
    const zk = this.#zk
    const deleting = deleteGuaranteed(zk, path).catch(() => deleteOwnEphemeral(zk, { path, sessionId: zk.sessionId }))
    const deletions = deletionsOfClient.get(rootClientOf(zk)) ?? new Map<Promise<unknown>, string>()
    const settled: Promise<unknown> = Promise.allSettled([deleting]).then(() => deletions.delete(settled))
    deletionsOfClient.set(rootClientOf(zk), deletions.set(settled, zk.chroot + this.path))
    return deleting
  }
}
