// What a client knows of its own requests at each semaphore: whether they had to wait, and their order.

import type { ZooKeeper } from '@tskeeper/client'
import { rootClientOf } from '../nodes/directory.ts'

/** A client remembers this many semaphores at which it had to wait. Forgetting one costs only a futile shortcut. */
const CONTENDED_MAX = 1_000

const contendedPaths = new WeakMap<ZooKeeper, Set<string>>()

/**
 * Whether the client's last request at `path` had to wait. The next one then skips the shortcut, whose tentative permits would cost
 * requests and delay the first waiter. The client keeps this, because programs often create a `Semaphore` for each call.
 */
export function isContended(zk: ZooKeeper, path: string): boolean {
  return contendedPaths.get(rootClientOf(zk))?.has(zk.chroot + path) === true
}

/** Records the answer for `isContended`. */
export function setContended(zk: ZooKeeper, path: string, hasWaited: boolean): void {
  const paths = contendedPaths.get(rootClientOf(zk)) ?? new Set<string>()
  contendedPaths.set(rootClientOf(zk), paths)
  paths.delete(zk.chroot + path)
  if (hasWaited) paths.add(zk.chroot + path)
  const [oldest = ''] = paths
  if (paths.size > CONTENDED_MAX) paths.delete(oldest)
}

const NOT_QUEUED = Promise.resolve(false)

/** For each semaphore, the outcome of the client's latest request, until that request is granted, is in the wait queue or ends. */
const latestOutcomes = new WeakMap<ZooKeeper, Map<string, Promise<boolean>>>()

/**
 * A request's place among those of its client. A failed shortcut reaches the wait queue a round trip late, so the next request
 * must learn its outcome before it keeps permits or joins the wait queue. Disposing of it lets the next request go on.
 */
export class RequestOrder implements Disposable {
  /** Resolves when no earlier request is still on its way: to true if one of those went to the wait queue. */
  readonly isBehind: Promise<boolean>
  #resolve: (isQueued: boolean | Promise<boolean>) => void = () => undefined

  /** Like `isBehind`, for a request that takes no place because it never waits. */
  static isAnyQueued(zk: ZooKeeper, path: string): Promise<boolean> {
    return latestOutcomes.get(rootClientOf(zk))?.get(zk.chroot + path) ?? NOT_QUEUED
  }

  constructor(zk: ZooKeeper, path: string) {
    this.isBehind = RequestOrder.isAnyQueued(zk, path)
    const [key, outcomes] = [zk.chroot + path, latestOutcomes.get(rootClientOf(zk)) ?? new Map<string, Promise<boolean>>()]
    const outcome = new Promise<boolean>((resolve) => (this.#resolve = resolve))
    latestOutcomes.set(rootClientOf(zk), outcomes.set(key, outcome))
    void outcome.then(() => outcomes.get(key) === outcome && outcomes.delete(key))
  }

  markQueued(): void {
    this.#resolve(true)
  }

  [Symbol.dispose](): void {
    this.#resolve(this.isBehind)
  }
}
