import type { NodeValue, ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import {
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  rules,
  stringLikeRule,
  WAIT_METHOD_SIGNATURE,
} from '../argument-rules.ts'
import { validateRecipePath } from '../nodes/directory.ts'
import type { CleanupOptions, WaitOptions } from '../session/cancellation.ts'
import { ChildrenMirror, type ChildrenState, printingGetters } from './children-mirror.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions } from './watched-cache.ts'

/** The children of a node at one moment. */
export interface ChildrenView {
  /** The children's values by name. Each view has its own map, which never changes. It is built when it is first read. */
  readonly children: ReadonlyMap<string, NodeValue>
  /** Whether states may have been skipped since the previous view. */
  readonly gap: boolean
}

/**
 * The children of a node with their data, kept in memory.
 *
 * **Guarantees and failure modes** are those of `TreeCache`. It also reads, and then discards, the children's descendants, so use
 * it for flat directories. The node may be deleted and created again. While it is missing, the cache is empty.
 *
 * A change and `get` take constant time. The first read of `children` after a change copies all children.
 *
 * ```ts
 * await using cache = new ChildrenCache(zk, '/workers')
 * for await (const { children } of cache.changes()) console.log([...children.keys()])
 * ```
 */
export class ChildrenCache implements AsyncDisposable {
  readonly path: string
  readonly #mirror: ChildrenMirror

  static {
    checks.checkMethods(
      ChildrenCache.prototype,
      'ChildrenCache.',
      {
        get: { throws: { name: rules.optional(stringLikeRule) } },
        ready: WAIT_METHOD_SIGNATURE,
        changes: CACHE_ITERATOR_SIGNATURE,
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#mirror.cache.zk,
    )
  }

  constructor(zk: ZooKeeper, path: string)
  constructor(zk: ZooKeeper, path: string, ...surplus: unknown[]) {
    checkRecipeArguments('ChildrenCache', {}, [zk, path, ...surplus])
    this.path = validateRecipePath(path)
    this.#mirror = new ChildrenMirror(zk, path)
  }

  get children(): ReadonlyMap<string, NodeValue> {
    return this.#mirror.snapshot.children
  }

  /** The error that keeps this view from following the servers, or null. The view then keeps its last value. */
  get failure(): unknown {
    return this.#mirror.cache.failure
  }

  get(name: string): NodeValue | null {
    return this.#mirror.get(name) ?? null
  }

  /** Waits until all children have been read once. */
  async ready(options?: WaitOptions): Promise<ChildrenView> {
    return viewOf(await this.#mirror.cache.ready(options))
  }

  async *changes(options?: AbortSignal | FollowOptions): AsyncIterable<ChildrenView> {
    for await (const state of this.#mirror.cache.states(options)) yield viewOf(state)
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#mirror.cache.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function viewOf({ snapshot, gap }: ChildrenState): ChildrenView {
  return printingGetters({
    get children() {
      return snapshot.children
    },
    gap,
  })
}
