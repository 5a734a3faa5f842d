import { encodeText, isZooKeeperError, makeUuid, whenAborted, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf, warn } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import { ACL_OPTION_RULES, checkRecipeArguments, childNameRule, rules, WAIT_OPTIONS_RULE } from '../argument-rules.ts'
import { Group } from '../group/group.ts'
import type { MaintainedNode } from '../group/maintained-node.ts'
import type { Lease } from '../lock/lease.ts'
import { Lock } from '../lock/lock.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { childPath, listDirectory, validateRecipePath } from '../nodes/directory.ts'
import { handlerBackoffMs, logLoopFailure, sleepWhileOpen } from '../session/background-loop.ts'
import { Cancellation, pause, unlessAborted, untilAborted } from '../session/cancellation.ts'
import { combineAbortSignals, isCausedByAbort } from '../session/lease-loss-signal.ts'
import { isClientTerminated } from '../session/retry.ts'
import { assignedShards, assignShardsByLists, formatShardList, parseShardLists } from './shard-assignment.ts'

/** Options of a member. */
export interface PartitionerOptions extends AccessOptions {
  /**
   * The member's id, which must be unique. A UUID by default. `tskeeper locks` shows it with the client's `name`, or only the name if there
   * is no option `id`.
   */
  readonly id?: string
  /**
   * What follows when the work on a shard throws. With `'stop'`, the default, the member gives up all its shards, and `run` rejects.
   * With `'restart'`, it logs the error, aborts that work's signal, and starts only that shard again, with a new lease. The delay
   * doubles from a second up to a minute, and starts afresh after a minute without an error.
   */
  readonly onError?: 'stop' | 'restart'
}

/**
 * The work on a shard that this member owns. It should settle soon after the signal is aborted, because the next owner waits for
 * that. If it settles earlier, the member keeps the shard until the signal is aborted.
 */
export type ShardWork = (shard: string, signal: AbortSignal, lease: Lease) => Promise<void> | void

/** A shard's backoff is reset after its work has run this long without an error. */
const RECOVERED_MS = 60_000
/** A shard transfer that takes longer gets a warning. */
const SLOW_TRANSFER_MS = 10_000
/** The size limit of a shard list. Every member reads every list, and servers disconnect at requests above 1 MB by default. */
const LIST_BYTES_MAX = 256 * 1024
/** The share of a quota's free bytes that one shard list may use. Many members may start together, and locks and data need space. */
const QUOTA_SHARE_MAX = 0.005
const DISPLAYED_SHARDS_MAX = 10

const SHARDS = rules.list("an array of names such as ['inbox-1', 'inbox-2']", rules.text)
const OPTIONS = rules.options<PartitionerOptions>({
  id: childNameRule,
  onError: rules.oneOf('stop', 'restart'),
  ...ACL_OPTION_RULES,
})

/**
 * Divides a set of shards among the current members: each shard has one owner at a time.
 *
 * **Guarantees.** Each shard has its own lock, so one member at a time works on it, even while the members do not agree yet on
 * the list of members. Each member gets the same number of shards, or one more. When a member comes or goes, few shards move
 * besides its own. A shard moves when the work of its old owner has settled. Members may name different shards, as during a
 * deploy: each shard then goes to one of the members that name it, and the shares can be unequal.
 *
 * **Failure modes**: those of `Lock`, for each shard. The shards of a member that dies are free when its session expires. Work
 * that ignores its signal delays the shard's transfer, and may overlap with the next owner's after a lost session, so fence its writes
 * with `lease.fencingToken`. The member warns about such work after 10 s. If the work throws, `run` rejects with the same error,
 * unless the aborted signal caused it or `onError` is `'restart'`. It also rejects if the servers refuse a shard's lock or the
 * list of members. If they refuse to recreate the member's node, the member logs that, and has no shards until a retry succeeds.
 *
 * A member stores no list of its shards if the list exceeds 256 KiB or 0.5 % of a hard quota's free bytes. With such a member, all
 * must name the same shards: otherwise one may have no owner, and the members warn about it.
 *
 * **Layout**: a group at `<path>/members`, whose nodes hold JSON `{"shards":[...]}`, and a lock for each shard at
 * `<path>/shards/<shard>`.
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
  readonly #restarts: boolean
  /** The data of this member's locks, which `tskeeper locks` shows. */
  readonly #ownerName: string

  static {
    checks.checkMethods(
      Partitioner.prototype,
      'Partitioner.',
      { run: { rejects: { work: rules.callback, options: WAIT_OPTIONS_RULE } } },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, shards: readonly string[], options: PartitionerOptions = {}) {
    ;[shards, options = {}] = checkRecipeArguments('Partitioner', { shards: SHARDS, options: OPTIONS }, [
      zk,
      path,
      shards,
      options,
    ])
    this.path = validateRecipePath(path)
    this.id = options.id ?? makeUuid(zk.runtime.random)
    const { name } = hooksOf(zk)
    this.#ownerName = [...new Set([name, options.id ?? ''])].filter((part) => part !== '').join(': ') || this.id
    this.shards = shards.map((shard) => checkShard(shard, path))
    if (new Set(shards).size < shards.length) {
      throw new ZooKeeperError('BAD_ARGUMENTS', `a shard of ${path} is named twice: ${shards.join(', ')}`)
    }
    this.#zk = zk
    this.#restarts = options.onError === 'restart'
    this.#access = { acl: aclFromOptions(options) }
    this.#group = new Group(zk, `${path}/${layouts.PARTITIONER_NAMES.members}`, this.#access)
  }

  /** Takes part until the signal is aborted. Resolves once all work has settled. */
  async run(work: ShardWork, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    using stopping = new Cancellation(this.#zk, `taking part in ${this.path}`, options)
    const failing = new AbortController()
    using stopController = combineAbortSignals(stopping.signal, failing.signal)
    const failures: unknown[] = []
    const fail = (error: unknown): void => {
      if (!isCausedByAbort(error, stopController.signal)) logLoopFailure(this.#zk, `taking part in ${this.path}`, error)
      if (!stopController.signal.aborted) failures.push(error)
      failing.abort(error)
    }
    await this.#follow(work, stopController.signal, fail).catch(fail)
    if (failures.length > 0) throw failures[0]
  }

  /** Starts and stops work on shards as the membership changes. Returns once all work has settled. */
  async #follow(work: ShardWork, signal: AbortSignal, fail: (error: unknown) => void): Promise<void> {
    const owned = new Map<string, AbortController>()
    const running = new Set<Promise<void>>()
    const begin = (shard: string): void => {
      const stopController = new AbortController()
      owned.set(shard, stopController)
      const task = this.#ownShard(shard, work, stopController.signal)
        .catch(fail)
        .finally(() => running.delete(task))
      running.add(task)
    }
    await using member = await this.#join(signal)
    let checking = new AbortController()
    try {
      for await (const { members } of this.#group.changes({ signal })) {
        const lists = parseShardLists(members)
        const share =
          lists === null ? assignedShards(this.id, members.keys(), this.shards) : assignShardsByLists(this.id, lists, this.shards)
        checking.abort()
        checking = new AbortController()
        // The check only warns, so its cancellation or a refused read must not fail the run.
        if (lists === null) this.#warnAboutOrphans(share, checking.signal).catch(() => undefined)
        for (const [shard, stopController] of owned) {
          if (share.has(shard)) continue
          stopController.abort()
          owned.delete(shard)
        }
        for (const shard of share) if (!owned.has(shard)) begin(shard)
      }
    } finally {
      checking.abort()
      for (const stopController of owned.values()) stopController.abort()
      // Leave the group at once, so that other members request the shards. The locks block them until the work has settled.
      await Promise.all([member.close(), ...running])
    }
  }

  async #join(signal: AbortSignal): Promise<MaintainedNode> {
    const list = encodeText(formatShardList(this.shards))
    const reading = hooksOf(this.#zk)
      .quotaRoom(this.path, 'bytes')
      .catch(() => undefined)
    const capacity = (await unlessAborted(signal, reading)) ?? Number.POSITIVE_INFINITY
    try {
      if (list.length <= Math.min(LIST_BYTES_MAX, capacity * QUOTA_SHARE_MAX))
        return await this.#group.join(this.id, list, { signal })
    } catch (error) {
      if (!isZooKeeperError(error, 'QUOTA_EXCEEDED') && !isZooKeeperError(error, 'REQUEST_TOO_LARGE')) throw error
    }
    const member = await this.#group.join(this.id, '', { signal })
    warn(
      `${member.path} has no room for its list of shards (${list.length} bytes), so all members must name the same shards`,
      this.#zk,
    )
    return member
  }

  /** Warns about other members' shards whose locks are free at two checks in a row. A lock is briefly free during a transfer. */
  async #warnAboutOrphans(share: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const orphans = new Set(this.shards.filter((shard) => !share.has(shard)))
    for (let check = 0; check < 2 && orphans.size > 0; check++) {
      await pause(this.#zk, SLOW_TRANSFER_MS / 2, signal)
      for (const shard of orphans) {
        if ((await listDirectory(this.#zk, this.#lockPath(shard), signal)).length > 0) orphans.delete(shard)
      }
    }
    if (orphans.size === 0) return
    const displayed =
      [...orphans].slice(0, DISPLAYED_SHARDS_MAX).join(', ') + (orphans.size > DISPLAYED_SHARDS_MAX ? ' and more' : '')
    warn(
      `there is no owner for ${orphans.size} of the shards of ${this.path}: ${displayed}. All members must name the same shards while one of them stores no list, because of its size or a quota`,
      this.#zk,
    )
  }

  #lockPath(shard: string): string {
    return childPath(`${this.path}/${layouts.PARTITIONER_NAMES.shards}`, shard)
  }

  /** Acquires a shard's lock and works on it, again after each loss, until the signal is aborted. */
  async #ownShard(shard: string, work: ShardWork, signal: AbortSignal): Promise<void> {
    const lock = new Lock(this.#zk, this.#lockPath(shard), { ...this.#access, data: this.#ownerName })
    for (let failures = 0; !signal.aborted;) {
      const lease = await expectingErrors(() => lock.acquire({ signal })).catch((error: unknown) => {
        if (signal.aborted) return null
        throw error
      })
      if (lease !== null) failures = await this.#workWith(shard, work, lease, signal, failures)
    }
  }

  /** Runs the work under one lease. Takes the shard's count of consecutive failures, and returns the updated count. */
  async #workWith(shard: string, work: ShardWork, lease: Lease, signal: AbortSignal, failures: number): Promise<number> {
    const { clock } = this.#zk.runtime
    // The lease is disposed of first, so its release aborts the signal and stops the tasks that failed work leaves running.
    using stopController = combineAbortSignals(lease.signal, signal)
    await using _ = lease
    // The member holds the lock during the backoff, so that the others do not report a shard without an owner.
    if (failures > 0) await sleepWhileOpen(this.#zk, handlerBackoffMs(this.#zk, failures), stopController.signal)
    // The shard may have been reassigned while its lock was acquired. Work started now would miss the abort event and never end.
    if (stopController.signal.aborted) return failures
    const startMs = clock.monotonicMs()
    try {
      using _warning = this.#warnIfSlow(shard, stopController.signal)
      await work(shard, stopController.signal, lease)
      await untilAborted(stopController.signal)
      return 0
    } catch (error) {
      if (isCausedByAbort(error, stopController.signal)) return 0
      if (!this.#restarts) throw error
      loggerOf(this.#zk).error(`the work on the shard ${shard} of ${this.path} failed${signal.aborted ? '' : ', and restarts'}`, {
        error,
      })
      return clock.monotonicMs() - startMs < RECOVERED_MS ? failures + 1 : 1
    }
  }

  /** Warns if the shard's work still runs `SLOW_TRANSFER_MS` after the abort. Dispose of the result when the work has settled. */
  #warnIfSlow(shard: string, signal: AbortSignal): Disposable {
    const settled = new AbortController()
    const warnLater = async (): Promise<void> => {
      await sleepWhileOpen(this.#zk, SLOW_TRANSFER_MS, settled.signal)
      if (settled.signal.aborted || isClientTerminated(this.#zk)) return
      warn(
        `the work on the shard ${shard} of ${this.path} still runs ${SLOW_TRANSFER_MS / 1000} s after its signal was aborted; the shard may have no owner until it settles`,
        this.#zk,
      )
    }
    const stop = whenAborted(signal, () => void warnLater())
    return {
      [Symbol.dispose]: () => {
        stop()
        settled.abort()
      },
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
