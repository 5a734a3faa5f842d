import type { NodeValue, TreeObservation, ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { CLEANUP_METHOD_SIGNATURE, checkRecipeArguments, rules, WAIT_METHOD_SIGNATURE } from '../argument-rules.ts'
import type { CleanupOptions, WaitOptions } from '../session/cancellation.ts'
import { createTreeObservationSource } from './observation-sources.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions, WatchedCache } from './watched-cache.ts'

const NOTHING: ReadonlyMap<string, NodeValue> = new Map()

/**
 * A node and everything below it, kept in memory.
 *
 * **Guarantees.** Each node's value is one that it really had and never goes back; after the last change the cache becomes equal
 * to the data on the servers. One persistent recursive watch serves the whole tree; servers before 3.6 get two watches for each node.
 *
 * **Failure modes**: those of `NodeCache`. The values of different nodes may be from different moments: the cache is not a
 * snapshot. Needs memory for the whole tree. Only the top node's permission is checked: an unreadable node below it is left out,
 * or keeps its last readable value.
 *
 * ```ts
 * await using cache = new TreeCache(zk, '/catalogue')
 * await cache.ready()
 * cache.get('/catalogue/books/7')
 * ```
 */
export class TreeCache implements AsyncDisposable {
  readonly path: string
  readonly #follower: WatchedCache<TreeObservation>

  static {
    checks.checkMethods(
      TreeCache.prototype,
      'TreeCache.',
      {
        get: { throws: { path: rules.optional(checks.path) } },
        ready: WAIT_METHOD_SIGNATURE,
        changes: CACHE_ITERATOR_SIGNATURE,
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#follower.zk,
    )
  }

  constructor(zk: ZooKeeper, path: string)
  constructor(zk: ZooKeeper, path: string, ...surplus: unknown[]) {
    checkRecipeArguments('TreeCache', {}, [zk, path, ...surplus])
    this.path = path
    this.#follower = new WatchedCache(zk, path, createTreeObservationSource(), (observation) => observation)
  }

  /** All nodes by path. Empty while the top node does not exist, and before the first read. */
  get nodes(): ReadonlyMap<string, NodeValue> {
    return this.#follower.current?.nodes ?? NOTHING
  }

  /** The error that keeps this view from following the servers, or null. The view then keeps its last value. */
  get failure(): unknown {
    return this.#follower.failure
  }

  get(path: string): NodeValue | null {
    return this.nodes.get(path) ?? null
  }

  /** Waits until the whole tree has been read once. */
  ready(options?: WaitOptions): Promise<TreeObservation> {
    return this.#follower.ready(options)
  }

  /**
   * Yields the tree after each change. A slow reader may skip steps: `gap` is then set and `changed` covers only the last
   * step, but `nodes` is complete.
   */
  changes(options?: AbortSignal | FollowOptions): AsyncIterable<TreeObservation> {
    return this.#follower.states(options)
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#follower.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
