// Finds out which deduplication keys a queue's jobs have.
//
// A job with a key is added only if the queue's jobs lack that key. Our leader looks the key up while it prepares the transaction. With
// other servers the client does so first, and a producer that loses the race takes its next turns in a wait queue. Either way the
// transaction raises the version of the receipts' directory, so a client's own lookup fails if another client has added a key since. The
// client's own receipt keeps that directory from being deleted and created again with the same version.

import { type Acl, isZooKeeperError, makeUuid, retries, type ZooKeeper } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { childPath } from '../../nodes/directory.ts'
import { pause } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { ClientWaitQueue, type Waiter } from '../fallback/client-wait-queue.ts'
import type { QueueExtension } from '../queue-extension.ts'
import type { QueueHome } from '../queue-home.ts'

export interface KeyLookup {
  /** The path of the job for each key that is taken. */
  readonly present: ReadonlyMap<string | null, string>
  /** The version of the receipts' directory before the lookup, or `BY_LEADER`. */
  readonly keysVersion: number
}

/** The `keysVersion` of a transaction that leaves the keys to the leader. As a version, it matches any. */
export const BY_LEADER = -1
export const LOOKUP_BY_LEADER: KeyLookup = { keysVersion: BY_LEADER, present: new Map() }

/** The longest backoff after losing a race to another producer. It is short, because a producer that waits longer keeps losing. */
const OVERTAKEN_MS_MAX = 20
/**
 * A producer stays in the wait queue for most of the two round trips of a lookup. Leaving sooner would overlap the producers' turns so
 * much that producers near a quota, which cannot join the wait queue, would starve.
 */
const TURN_ROUND_TRIPS = 1.6

export class JobKeys {
  /** Whether other producers have raced this one for keys, so that it takes its next turn in the wait queue. */
  hasRivals = false
  readonly #zk: ZooKeeper
  readonly #entries: string
  readonly #receipts: string
  readonly #extension: QueueExtension
  readonly #waitQueue: ClientWaitQueue

  constructor({ zk, paths }: QueueHome, extension: QueueExtension) {
    this.#zk = zk
    this.#entries = paths.entries
    this.#receipts = paths.receipts
    this.#extension = extension
    this.#waitQueue = new ClientWaitQueue(zk, this.#receipts)
  }

  /** Whether the leader can look keys up. */
  areKnownToLeader(): Promise<boolean> {
    return this.#extension.probe(null)
  }

  /** The client's own lookup. The jobs at the paths `ignored` do not count. */
  async lookUp(keys: readonly string[], ignored: readonly string[] = []): Promise<KeyLookup> {
    const zk = this.#zk
    // Without `sync`, a lagging server could still list a finished job, and the new job would be dropped as its duplicate.
    const [, stat] = await retryAcrossSessions(zk, null, () => Promise.all([zk.sync(this.#receipts), zk.exists(this.#receipts)]))
    // Keep this a round trip of its own. A producer that saved it would win every race against those that wait for their turn.
    const present = await this.find('key', keys, ignored)
    return { keysVersion: stat?.version ?? 0, present }
  }

  /** The paths of the jobs that have these ids or keys. */
  async find(by: 'id' | 'key', all: readonly string[], ignored: readonly string[] = []): Promise<Map<string | null, string>> {
    const paths = new Map<string | null, string>()
    for (let start = 0; start < all.length; start += this.#extension.batchMax) {
      const texts = all.slice(start, start + this.#extension.batchMax)
      const found = await this.#extension.ask({ kind: 'find', by, texts }, null)
      for (const [at, names] of found.entries()) {
        const path = names.map((name) => childPath(this.#entries, name)).find((each) => !ignored.includes(each))
        if (path !== undefined) paths.set(texts[at] ?? '', path)
      }
    }
    return paths
  }

  /** Queues behind the other producers with keys. Without `hasRoom`, or if an ACL prevents that, sleeps for a random time instead. */
  async untilTurn(acl: readonly Acl[], hasRoom: boolean): Promise<Waiter | null> {
    const mayJoin = hasRoom && (await this.#mayLeaveWaitQueue(acl))
    const waiter = mayJoin ? await this.#waitQueue.join(acl, null, false).catch(() => null) : null
    if (waiter === null) {
      this.hasRivals = false
      await pause(this.#zk, this.#zk.runtime.random.next() * OVERTAKEN_MS_MAX, null)
    } else this.hasRivals = await waiter.untilTurn(TURN_ROUND_TRIPS).catch(() => false)
    return waiter
  }

  /** A producer needs no permission to delete. Without it, its node in the wait queue would stay, and look like a lock that is stuck. */
  async #mayLeaveWaitQueue(acl: readonly Acl[]): Promise<boolean> {
    const path = childPath(this.#receipts, makeUuid(this.#zk.runtime.random))
    const trial = this.#zk.transaction().create(path, '', { mode: 'ephemeral', acl }).delete(path)
    this.#waitQueue.mayLeave ??= await expectingErrors(() => trial.commit({ retry: retries.none })).then(
      () => true,
      (error: unknown) => (isZooKeeperError(error, 'NO_AUTH') ? false : null),
    )
    return this.#waitQueue.mayLeave === true
  }
}
