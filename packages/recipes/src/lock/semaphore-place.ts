// Lets neighbouring requests of one client pass a semaphore's wait queue together.
//
// Alone, each request waits for its predecessor's transaction, so a semaphore grants one request for each sync of the servers' logs. But a
// request that is directly behind another of its client *follows* it: it waits in memory instead of watching the node. The head of the wait
// queue counts the permits for itself and its chain of followers, and admits those that fit. Their transactions then share a sync.
//
// The count stays valid for an admitted follower. Since before the count, only the chain has been ahead of it, and no request behind it is
// served while its node exists. If the node is lost, its transaction fails. An admitted follower must not count for others, because it
// would miss the permits that are still to be created ahead of it.

import type { ZooKeeper } from '@tskeeper/client'
import { unlessAborted } from '../session/cancellation.ts'
import type { OwnNeighbours } from '../wait-queue/contender-node.ts'

/** One wait of a request behind its predecessor. */
interface Following {
  readonly name: 'following'
  readonly place: SemaphorePlace
  readonly end: (isAdmitted: boolean) => void
}

/** A request is `queued` while it is the head, looks for its predecessor or watches it. `left` is final. */
type State = { readonly name: 'queued' | 'admitted' | 'left' } | Following

/** The requests that a client has in wait queues, by the names of their nodes, which are unique. */
const placesByClient = new WeakMap<ZooKeeper, Map<string, SemaphorePlace>>()

/** A request's place in the wait queue. Disposing of it makes its follower look for a new predecessor. */
export class SemaphorePlace implements OwnNeighbours, Disposable {
  readonly #places: Map<string, SemaphorePlace>
  readonly #permits: number
  readonly #permitsMax: number
  #state: State = { name: 'queued' }
  #nodeName = ''
  /** The latest wait behind this request. It may have ended. */
  #follower: Following | null = null

  constructor(zk: ZooKeeper, permits: number, permitsMax: number) {
    this.#places = placesByClient.getOrInsertComputed(zk, () => new Map())
    this.#permits = permits
    this.#permitsMax = permitsMax
  }

  /** Whether the head has found this request's permits free. */
  get isAdmitted(): boolean {
    return this.#state.name === 'admitted'
  }

  noteJoined(nodeName: string): void {
    if (this.#state.name === 'left') return
    this.#forgetNode()
    this.#state = { name: 'queued' }
    this.#nodeName = nodeName
    this.#places.set(nodeName, this)
  }

  waitBehind(nodeName: string, signal: AbortSignal | null): Promise<boolean> | null {
    const predecessor = this.#places.get(nodeName)
    if (predecessor === undefined) return null
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const end = (isAdmitted: boolean): void => {
      if (this.#state !== following) return
      this.#state = { name: isAdmitted ? 'admitted' : 'queued' }
      resolve(isAdmitted)
    }
    const following: Following = { name: 'following', place: this, end }
    predecessor.#follower?.end(false)
    predecessor.#follower = following
    this.#state = following
    return unlessAborted(signal, promise)
  }

  /**
   * For the head, before it counts the permits. The returned function takes that count, and admits the followers that were already waiting
   * and that fit.
   */
  prepareAdmission(): (takenCount: number) => void {
    const chain: Following[] = []
    for (let next = this.#follower; next !== null && chain.length < this.#permitsMax; next = next.place.#follower)
      chain.push(next)
    return (takenCount) => {
      let total = takenCount + this.#permits
      for (const following of chain) {
        const { place } = following
        total += place.#permits
        if (place.#state !== following || total > place.#permitsMax) return
        following.end(true)
      }
    }
  }

  /** Call when the request has sent the transaction that deletes its node, or gives up. */
  leave(): void {
    this.#state = { name: 'left' }
    this.#forgetNode()
  }

  [Symbol.dispose](): void {
    this.leave()
  }

  #forgetNode(): void {
    this.#places.delete(this.#nodeName)
    this.#follower?.end(false)
    this.#follower = null
  }
}
