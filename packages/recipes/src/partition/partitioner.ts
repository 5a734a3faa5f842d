import { makeUuid, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { ACCESS_TABLE, checkRecipe, checks, childName, rules, WAIT } from '../arguments.ts'
import { Group } from '../group/group.ts'
import { type AccessOptions, aclOf } from '../line/access.ts'
import { checkDirectory, childPath } from '../line/directory.ts'
import type { Lease } from '../lock/lease.ts'
import { Lock } from '../lock/lock.ts'
import { eitherSignal, isConsequence } from '../lock/loss-signal.ts'
import { Cancellation, untilAborted } from '../session/cancellation.ts'
import { logEnd } from '../session/keep-running.ts'
import { shareOf } from './shares.ts'

/** Options of a member. */
export interface PartitionerOptions extends AccessOptions {
  /** The member's id, which must be unique. A UUID by default. */
  readonly id?: string
}

/**
 * The work on a shard that this member owns. It should settle soon after the signal is aborted, because the next owner waits for
 * that. If it settles earlier, the member keeps the shard until the signal is aborted.
 */
export type ShardWork = (shard: string, signal: AbortSignal, lease: Lease) => Promise<void> | void

const SHARDS = rules.list("an array of names such as ['inbox-1', 'inbox-2']", rules.text)
const OPTIONS = rules.options<PartitionerOptions>({ id: childName, ...ACCESS_TABLE })

/**
 * Divides a fixed set of shards among the current members: each shard has one owner at a time.
 *
 * **Guarantees.** Each shard has its own lock, so one member at a time works on it, even while the members do not agree yet on
 * the list of members. Each member gets the same number of shards, or one more. When a member comes or goes, few shards move
 * besides its own. A shard moves when the work of its old owner has settled.
 *
 * **Failure modes**: those of `Lock`, for each shard. The shards of a member that dies are free when its session expires. Work
 * that ignores its signal delays the handover, and may overlap with the next owner's after a lost session, so fence its writes
 * with `lease.fencingToken`. All members must name the same shards: otherwise one may have no owner. If the work throws, `run`
 * rejects with the same error, unless the aborted signal caused it. It also rejects if the servers refuse a shard's lock or the
 * list of members. If they refuse to recreate the member's node, the member logs that, and has no shards until a retry succeeds.
 *
 * **Layout**: a group at `<path>/members`, and a lock for each shard at `<path>/shards/<shard>`.
 *
 * ```ts
 * const partitioner = new Partitioner(zk, '/mails', ['inbox-1', 'inbox-2', 'inbox-3'], { id: 'host-7' })
 * await partitioner.run(async (shard, signal) => consume(shard, { signal }), { signal: shutdown })
 * ```
 */
export class Partitioner {
  readonly path: string
  readonly id: string
  readonly shards: readonly string[]
  readonly #zk: ZooKeeper
  readonly #access: AccessOptions
  readonly #group: Group

  static {
    checks.checkMethods(
      Partitioner.prototype,
      'Partitioner.',
      { run: { rejects: { work: rules.callback, options: WAIT } } },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, shards: readonly string[], options: PartitionerOptions = {}) {
    ;[shards, options = {}] = checkRecipe('Partitioner', { shards: SHARDS, options: OPTIONS }, [zk, path, shards, options])
    this.path = checkDirectory(path)
    this.id = options.id ?? makeUuid(zk.runtime.random)
    this.shards = shards.map((shard) => checkShard(shard, path))
    if (new Set(shards).size < shards.length) {
      throw new ZooKeeperError('BAD_ARGUMENTS', `a shard of ${path} is named twice: ${shards.join(', ')}`)
    }
    this.#zk = zk
    this.#access = { acl: aclOf(options) }
    this.#group = new Group(zk, `${path}/members`, this.#access)
  }

  /** Takes part until the signal is aborted. Resolves once all work has settled. */
  async run(work: ShardWork, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    using stopping = new Cancellation(this.#zk, `taking part in ${this.path}`, options)
    const failing = new AbortController()
    using ending = eitherSignal(stopping.signal, failing.signal)
    const failures: unknown[] = []
    const fail = (error: unknown): void => {
      if (!isConsequence(error, ending.signal)) logEnd(this.#zk, `taking part in ${this.path}`, error)
      if (!ending.signal.aborted) failures.push(error)
      failing.abort(error)
    }
    await this.#follow(work, ending.signal, fail).catch(fail)
    if (failures.length > 0) throw failures[0]
  }

  /** Starts and stops work on shards as the membership changes. Returns once all work has settled. */
  async #follow(work: ShardWork, signal: AbortSignal, fail: (error: unknown) => void): Promise<void> {
    const owned = new Map<string, AbortController>()
    const running = new Set<Promise<void>>()
    const begin = (shard: string): void => {
      const ending = new AbortController()
      owned.set(shard, ending)
      const task = this.#own(shard, work, ending.signal)
        .catch(fail)
        .finally(() => running.delete(task))
      running.add(task)
    }
    await using member = await this.#group.join(this.id, '', { signal })
    try {
      for await (const { members } of this.#group.changes({ signal })) {
        const share = shareOf(this.id, members.keys(), this.shards)
        for (const [shard, ending] of owned) {
          if (share.has(shard)) continue
          ending.abort()
          owned.delete(shard)
        }
        for (const shard of share) if (!owned.has(shard)) begin(shard)
      }
    } finally {
      for (const ending of owned.values()) ending.abort()
      // The others ask for these shards only once the member has left. The locks keep them out until each work has settled.
      await Promise.all([member.close(), ...running])
    }
  }

  /** Acquires a shard's lock and works on it, again after each loss, until the signal is aborted. */
  async #own(shard: string, work: ShardWork, signal: AbortSignal): Promise<void> {
    const lock = new Lock(this.#zk, childPath(`${this.path}/shards`, shard), { ...this.#access, data: this.id })
    while (!signal.aborted) {
      const lease = await lock.acquire({ signal }).catch((error: unknown) => {
        if (signal.aborted) return null
        throw error
      })
      if (lease !== null) await this.#workWith(shard, work, lease, signal)
    }
  }

  async #workWith(shard: string, work: ShardWork, lease: Lease, signal: AbortSignal): Promise<void> {
    // In this order the release aborts the signal, which stops the tasks that failed work leaves behind.
    using ending = eitherSignal(lease.signal, signal)
    await using _ = lease
    try {
      await work(shard, ending.signal, lease)
      await untilAborted(ending.signal)
    } catch (error) {
      if (!isConsequence(error, ending.signal)) throw error
    }
  }
}

function checkShard(shard: string, path: string): string {
  if (shard !== '' && shard !== '.' && shard !== '..' && !shard.includes('/')) return shard
  throw new ZooKeeperError(
    'BAD_ARGUMENTS',
    `"${shard}" is no name for a shard of ${path}; it must be the name of a node, without a slash`,
  )
}
