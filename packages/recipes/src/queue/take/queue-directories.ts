// Creates the directories that a worker needs to wait or to claim. Servers keep a container that has never had a child, so a cancelled
// call gives them up.

import type { Acl, ZooKeeper } from '@tskeeper/client'
import { ensureDirectory, makeContainerCollectable } from '../../nodes/directory.ts'
import { unlessAborted } from '../../session/cancellation.ts'
import type { QueueHome } from '../queue-home.ts'

export class QueueDirectories {
  /** Resolves when the last `prepareClaims` has settled, and is null from then on. */
  prepared: Promise<unknown> | null = null
  readonly #zk: ZooKeeper
  readonly #home: QueueHome
  readonly #acl: readonly Acl[]
  /** The containers that this queue may have created since it last claimed a job. */
  readonly #unused = new Set<string>()

  constructor(home: QueueHome, acl: readonly Acl[]) {
    this.#zk = home.zk
    this.#home = home
    this.#acl = acl
  }

  /** The directory may still be missing afterwards, if the call that was creating it was cancelled. */
  async create(path: string, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const { creations } = this.#home.shared
    const create = (key: string): Promise<unknown> => {
      this.#unused.add(path)
      return ensureDirectory(zk, path, this.#acl, signal)
        .catch((error: unknown) => signal.aborted || Promise.reject(error))
        .finally(() => creations.delete(key))
    }
    await unlessAborted(signal, creations.getOrInsertComputed(JSON.stringify([zk.chroot + path, this.#acl]), create))
  }

  /** If the creation fails, the claim that follows reports the cause. */
  prepareClaims(signal: AbortSignal): Promise<void> {
    const preparing = this.create(this.#home.paths.claims, signal).catch(() => signal.throwIfAborted())
    const prepared: Promise<unknown> = Promise.allSettled([preparing]).then(
      () => this.prepared === prepared && (this.prepared = null),
    )
    this.prepared = prepared
    return preparing
  }

  noteUsed(): void {
    if (this.#unused.size > 0) this.#unused.clear()
  }

  /** Lets the servers delete the containers that were created only for waiting. */
  giveUp(): void {
    for (const path of this.#unused) void makeContainerCollectable(this.#zk, path, this.#acl)
    this.#unused.clear()
  }
}
