// Lets a client's calls wait until a producer creates a queue's directory of jobs.
//
// A worker without the option `acl` must not create it: the directory would be open, whatever the producer's ACL, and a mistyped path
// would look like a queue. A watch from `exists` works on every server.

import type { ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { recheckIntervalMs } from '../../session/background-loop.ts'
import { settlesWithin } from '../../session/cancellation.ts'
import { retryInSession } from '../../session/retry.ts'

export class CreationWatch {
  #callCount = 0
  /** Resolves at the watch's event. Null unless a call has set the watch since the last event. */
  #event: PromiseWithResolvers<void> | null = null

  /** Views with different chroots name the node differently, and each name has a watch of its own. */
  readonly #viewsByPath = new Map<string, ZooKeeper>()

  /** All calls pass the same callback, which the client registers once. */
  readonly #watch = (): void => {
    this.#event?.resolve()
    this.#event = null
  }

  get isUnused(): boolean {
    return this.#callCount === 0
  }

  /** Resolves when the node may exist. `beforeRead` runs each time that it looks for the node. */
  async wait(zk: ZooKeeper, path: string, signal: AbortSignal, beforeRead: () => Promise<void>): Promise<void> {
    this.#callCount += 1
    this.#viewsByPath.set(path, zk)
    let reading: Promise<unknown> = Promise.resolve()
    try {
      for (;;) {
        await beforeRead()
        this.#event ??= Promise.withResolvers()
        const event = this.#event.promise
        const stat = await retryInSession(zk, signal, () => (reading = zk.exists(path, { watch: this.#watch })))
        // Read again from time to time, because servers drop the event if this client may not read the new node.
        if (stat !== null || (await settlesWithin(zk, recheckIntervalMs(zk), [event], signal))) return
      }
    } finally {
      // A cancelled call's read may still set the watch.
      void Promise.allSettled([reading]).then(() => this.#leave())
    }
  }

  #leave(): void {
    this.#callCount -= 1
    if (this.#callCount > 0) return
    if (this.#event !== null) {
      for (const [path, zk] of this.#viewsByPath) hooksOf(zk).forgetWatch(path, this.#watch)
    }
    this.#event = null
    this.#viewsByPath.clear()
  }
}
