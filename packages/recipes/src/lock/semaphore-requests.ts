// What a client knows of its own requests at each semaphore: whether they had to wait, and their order. The client keeps this,
// because programs often create a `Semaphore` for each call.

import type { ZooKeeper } from '@tskeeper/client'
import { rootClientOf } from '../nodes/directory.ts'

/** A client remembers this many semaphores at which it had to wait. Forgetting one costs only a futile shortcut. */
const CONTENDED_MAX = 1_000
const NOT_QUEUED = Promise.resolve(false)

interface ClientRequests {
  readonly contendedPaths: Set<string>
  /** For each semaphore, the outcome of the latest request, until that request is granted, is in the wait queue or ends. */
  readonly latestOutcomes: Map<string, Promise<boolean>>
}

const requestsByClient = new WeakMap<ZooKeeper, ClientRequests>()

/**
 * A request's place among those of its client. A request may need several round trips to get its permits or reach the wait queue,
 * so the next one must learn its outcome before it keeps permits or joins the wait queue. Disposing of it lets the next one go on.
 */
export class RequestOrder implements Disposable {
  /** Resolves when no earlier request is still on its way: to true if one of those went to the wait queue. */
  readonly isBehind: Promise<boolean>
  readonly #requests: ClientRequests
  readonly #path: string
  readonly #outcome: Promise<boolean>
  #resolve: (isQueued: boolean | Promise<boolean>) => void = () => undefined

  constructor(zk: ZooKeeper, path: string) {
    this.#requests = requestsByClient.get(rootClientOf(zk)) ?? { contendedPaths: new Set(), latestOutcomes: new Map() }
    requestsByClient.set(rootClientOf(zk), this.#requests)
    this.#path = zk.chroot + path
    const { latestOutcomes } = this.#requests
    this.isBehind = latestOutcomes.get(this.#path) ?? NOT_QUEUED
    this.#outcome = new Promise<boolean>((resolve) => (this.#resolve = resolve))
    latestOutcomes.set(this.#path, this.#outcome)
    void this.#outcome.then(() => this.#isLatest && latestOutcomes.delete(this.#path))
  }

  /**
   * Whether the client's last request had to wait. The next one then does not start with the shortcut, whose tentative permits
   * would cost requests and delay the first waiter.
   */
  get isContended(): boolean {
    return this.#requests.contendedPaths.has(this.#path)
  }

  /** Contention does not end while a later request is on its way, or the next shortcut could take the permits before it. */
  setContended(hasWaited: boolean): void {
    const paths = this.#requests.contendedPaths
    if (hasWaited || this.#isLatest) paths.delete(this.#path)
    if (hasWaited) paths.add(this.#path)
    const [oldest = ''] = paths
    if (paths.size > CONTENDED_MAX) paths.delete(oldest)
  }

  markQueued(): void {
    this.#resolve(true)
  }

  [Symbol.dispose](): void {
    this.#resolve(this.isBehind)
  }

  get #isLatest(): boolean {
    return (this.#requests.latestOutcomes.get(this.#path) ?? this.#outcome) === this.#outcome
  }
}
