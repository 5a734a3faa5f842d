import type { NodeValue, Observation, ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { CLEANUP_METHOD_SIGNATURE, checkRecipeArguments, WAIT_METHOD_SIGNATURE } from '../argument-rules.ts'
import type { CleanupOptions, WaitOptions } from '../session/cancellation.ts'
import { NODE_OBSERVATION_SOURCE } from './observation-sources.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions, WatchedCache } from './watched-cache.ts'

/**
 * One node's newest value, kept in memory.
 *
 * **Guarantees.** `current` is always a value that the node really had. It never goes back to an older value, and eventually
 * becomes the latest one. Reading it sends no request.
 *
 * **Failure modes.** The value lags slightly behind the servers. While disconnected, the cache keeps the last known value. After
 * a reconnect it gets the newest one, and `gap` says whether values were skipped. The cache continues in the next session. If the
 * client has no next session or may not read the node, `changes` throws, and `failure` and the log have the error. The cache checks
 * its permission three times in each session timeout. When that is back, it catches up and `failure` is null again. An iterator
 * with `waitForPermission` waits for that.
 *
 * ```ts
 * await using cache = new NodeCache(zk, '/motd')
 * const { value } = await cache.ready()
 * ```
 */
export class NodeCache implements AsyncDisposable {
  readonly path: string
  readonly #follower: WatchedCache<Observation<NodeValue>>

  static {
    checks.checkMethods(
      NodeCache.prototype,
      'NodeCache.',
      { ready: WAIT_METHOD_SIGNATURE, changes: CACHE_ITERATOR_SIGNATURE, close: CLEANUP_METHOD_SIGNATURE },
      (self) => self.#follower.zk,
    )
  }

  constructor(zk: ZooKeeper, path: string)
  constructor(zk: ZooKeeper, path: string, ...surplus: unknown[]) {
    checkRecipeArguments('NodeCache', {}, [zk, path, ...surplus])
    this.path = path
    this.#follower = new WatchedCache(zk, path, NODE_OBSERVATION_SOURCE, (observation) => observation)
  }

  /** The newest value. Null while the node does not exist, and before the first read. */
  get current(): NodeValue | null {
    return this.#follower.current?.value ?? null
  }

  /** The error that keeps this view from following the servers, or null. The view then keeps its last value. */
  get failure(): unknown {
    return this.#follower.failure
  }

  /** Waits until the node has been read once. */
  ready(options?: WaitOptions): Promise<Observation<NodeValue>> {
    return this.#follower.ready(options)
  }

  changes(options?: AbortSignal | FollowOptions): AsyncIterable<Observation<NodeValue>> {
    return this.#follower.states(options)
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#follower.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
