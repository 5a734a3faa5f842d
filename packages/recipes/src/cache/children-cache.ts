import type { NodeValue, TreeObservation, ZooKeeper } from '@tskeeper/client'
import {
  BLOCKING_METHOD_SIGNATURE,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  checks,
  rules,
  stringLikeRule,
} from '../argument-rules.ts'
import { validateRecipePath } from '../nodes/directory.ts'
import type { CleanupOptions, WaitOptions } from '../session/cancellation.ts'
import { createTreeObservationSource } from './observation-sources.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions, WatchedCache } from './watched-cache.ts'

/** The children of a node at one moment. */
export interface ChildrenView {
  /** The children's values by name. Each view has its own map, which never changes. */
  readonly children: ReadonlyMap<string, NodeValue>
  /** Whether states may have been skipped since the previous view. */
  readonly gap: boolean
}

const NO_CHILDREN: ReadonlyMap<string, NodeValue> = new Map()

/**
 * The children of a node with their data, kept in memory.
 *
 * **Guarantees and failure modes** are those of `TreeCache`. It also reads, and then discards, the children's descendants, so use
 * it for flat directories. The node may be deleted and created again. While it is missing, the cache is empty.
 *
 * ```ts
 * await using cache = new ChildrenCache(zk, '/workers')
 * for await (const { children } of cache.changes()) console.log([...children.keys()])
 * ```
 */
export class ChildrenCache implements AsyncDisposable {
  readonly path: string
  readonly #follower: WatchedCache<TreeObservation, ChildrenView>

  static {
    checks.checkMethods(
      ChildrenCache.prototype,
      'ChildrenCache.',
      {
        get: { throws: { name: rules.optional(stringLikeRule) } },
        ready: BLOCKING_METHOD_SIGNATURE,
        changes: CACHE_ITERATOR_SIGNATURE,
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#follower.zk,
    )
  }

  constructor(zk: ZooKeeper, path: string) {
    checkRecipeArguments(this, 'ChildrenCache', {}, [zk, path])
    this.path = validateRecipePath(path)
    this.#follower = new WatchedCache(zk, path, createTreeObservationSource(), (tree) => viewOf(path, tree))
  }

  get children(): ReadonlyMap<string, NodeValue> {
    return this.#follower.current?.children ?? NO_CHILDREN
  }

  /** The error that keeps this view from following the servers, or null. The view then keeps its last value. */
  get failure(): unknown {
    return this.#follower.failure
  }

  get(name: string): NodeValue | null {
    return this.children.get(name) ?? null
  }

  /** Waits until all children have been read once. */
  ready(options?: WaitOptions): Promise<ChildrenView> {
    return this.#follower.ready(options)
  }

  changes(options?: AbortSignal | FollowOptions): AsyncIterable<ChildrenView> {
    return this.#follower.states(options)
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#follower.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function viewOf(path: string, { nodes, gap }: TreeObservation): ChildrenView {
  const prefix = `${path}/`
  const children = checks.withJson(new Map<string, NodeValue>())
  for (const [nodePath, value] of nodes) {
    const isChild = nodePath.startsWith(prefix) && !nodePath.includes('/', prefix.length)
    if (isChild) children.set(nodePath.slice(prefix.length), value)
  }
  return { children, gap }
}
