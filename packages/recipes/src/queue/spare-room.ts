// Lets consumers drain a queue at a hard count quota. A claim is a node, so consumers need room before they can make any.
//
// Producers keep a few empty nodes in `<queue>/spare`, and add entries only while those exist. A consumer that is refused deletes
// them. They are ephemeral, so that an unused queue disappears; the next `put` creates them again.
//
// Servers compare each part of a transaction with the usage before that transaction. So a consumer must delete in a transaction of
// its own, and a batch of entries can exceed the quota by more than the spare room.

import { type Acl, isZooKeeperError, makeUuid, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { childPath, inDirectory, isContainer, listDirectory, parentOf } from '../line/directory.ts'
import { deleteSurely } from '../line/protected-create.ts'
import { isSessionOver, isTransient, persevereAcrossSessions } from '../session/persevere.ts'
import type { EntryName } from './entry-name.ts'
import { reasonPathOf } from './failures.ts'

/** With one more node, these are enough for a claim, a move to `failed`, and their directories. */
const FIXED_NAMES = ['1', '2', '3', '4', '5']
/** A claim has several attempts, because producers may take the room first. */
const REFUSALS_MAX = 8
/** The refusals of a claim after which receipts are deleted, too. Before that, another consumer may just have made room. */
const LAST_RESORT_FROM = 4

/** Adds the remedy to the refusal of a claim. */
function noRoomForClaim(path: string, cause: ZooKeeperError): ZooKeeperError {
  const remedy =
    cause.code === 'QUOTA_EXCEEDED'
      ? 'raise the hard quota with setquota, or delete nodes below it'
      : 'give the servers more memory, or delete nodes'
  const message = `${path} has no spare room left to claim an entry: ${remedy} (${cause.code})`
  return new ZooKeeperError(cause.code, message, { path, wireCode: cause.wireCode, cause })
}

/** The spare nodes of one queue. */
export class SpareRoom {
  readonly #zk: ZooKeeper
  readonly #queue: string
  readonly #directory: string

  constructor(zk: ZooKeeper, queuePath: string) {
    this.#zk = zk
    this.#queue = queuePath
    this.#directory = `${this.#queue}/spare`
  }

  /** The room for the claim of an entry. An entry that has failed uses the room of the queue that it came from. */
  static forEntry(zk: ZooKeeper, queuePath: string, entry: EntryName): SpareRoom {
    return new SpareRoom(zk, reasonPathOf(queuePath, entry) === null ? queuePath : parentOf(queuePath))
  }

  /**
   * Creates the missing nodes, and returns the path that a `put` must check. That node has a new name each time: a fixed name would
   * also pass the check while another producer's create is pending, and quotas do not count pending nodes.
   */
  async reserve(acl: readonly Acl[]): Promise<string> {
    const zk = this.#zk
    const create = async (): Promise<string> => {
      const present = await zk.children(this.#directory)
      const known = present.find((name) => !FIXED_NAMES.includes(name))
      if (known !== undefined) return known
      const unique = makeUuid(zk.runtime.random)
      const transaction = zk.transaction()
      for (const name of [...FIXED_NAMES, unique]) {
        if (!present.includes(name)) transaction.create(childPath(this.#directory, name), '', { mode: 'ephemeral', acl })
      }
      await transaction.commit()
      return unique
    }
    for (;;) {
      try {
        const name = await inDirectory(zk, this.#directory, acl, null, () => persevereAcrossSessions(zk, null, create))
        return childPath(this.#directory, name)
      } catch (error) {
        if (!isZooKeeperError(error, 'NODE_EXISTS')) throw error
      }
    }
  }

  /** Deletes the nodes. Returns whether a refused write is worth another attempt. */
  async free(): Promise<boolean> {
    try {
      const names = await listDirectory(this.#zk, this.#directory, null)
      if (names.length === 0) return false
      const transaction = this.#zk.transaction()
      for (const name of names) transaction.delete(childPath(this.#directory, name))
      await transaction.commit()
      return true
    } catch (error) {
      return isZooKeeperError(error, 'NO_NODE') || isTransient(error) || isSessionOver(error)
    }
  }

  /**
   * Makes room after the `count`th refusal of a claim, or rejects with the remedy. `claims` is the directory of the claims: as long
   * as it has any, their end will make room.
   */
  async freeForClaim(refusal: ZooKeeperError, count: number, claims: string): Promise<void> {
    const hasFreed = await this.free()
    if (count < LAST_RESORT_FROM) return
    if (count > REFUSALS_MAX && !hasFreed) throw noRoomForClaim(this.#queue, refusal)
    if ((await listDirectory(this.#zk, claims, null)).length > 0) throw noRoomForClaim(this.#queue, refusal)
    await this.#freeBookkeeping()
  }

  /**
   * The last resort, for example if an earlier release has filled the queue: deletes the producers' receipts, which they create
   * again. Skips the nodes that it may not delete.
   */
  async #freeBookkeeping(): Promise<void> {
    const zk = this.#zk
    const receipts = `${this.#queue}/receipts`
    const names = await listDirectory(zk, receipts, null).catch(() => [])
    await Promise.allSettled(names.map((name) => deleteSurely(zk, childPath(receipts, name))))
    await this.freeDirectories()
  }

  /** Deletes empty containers, which the servers would delete later. */
  async freeDirectories(): Promise<void> {
    const zk = this.#zk
    await Promise.allSettled(
      ['receipts', 'spare', 'waiting'].map(async (name) => {
        const path = childPath(this.#queue, name)
        // `delete` would remove a pinned value, too.
        if ((await isContainer(zk, path, null)) === true && (await zk.exists(path))?.numChildren === 0) await zk.delete(path)
      }),
    )
  }
}
