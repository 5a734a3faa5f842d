// Walks a subtree with many requests in flight, to avoid a network round trip for each node.

import { type ChildrenOptions, type ErrorCode, isZooKeeperError, type Stat } from '@tskeeper/client'
import { childPath } from '@tskeeper/protocol'
import type { ReadOnlyTreeClient } from './read-only-tree-client.ts'

/** The number of concurrent requests. */
const WINDOW = 64

/** A visited node, with the sorted paths of its children. */
export interface WalkedNode {
  readonly path: string
  readonly children: readonly string[]
  readonly stat: Stat
}

/** Options that limit a walk. */
export interface WalkLimits {
  /** The maximum depth below the root. */
  readonly levels?: number
  /** Called for unreadable nodes, which are then skipped. Without this callback, they make the walk fail. */
  readonly onDenied?: (path: string) => void
}

/** A settled result, so that a prefetch that fails early causes no unhandled rejection. */
type Outcome<T> = { readonly value: T } | { readonly error: unknown }

/**
 * Yields the subtree at `root` depth first, parents before children and children sorted by name. Nodes that are deleted during
 * the walk are skipped, but the root must exist.
 */
export function walkTree(
  client: ReadOnlyTreeClient,
  root: string,
  operation: ChildrenOptions,
  limits: WalkLimits = {},
): AsyncGenerator<WalkedNode> {
  const fetch = async (path: string): Promise<WalkedNode> => {
    const { children, stat } = await client.childrenWithStat(path, operation)
    const isDeepest = limits.levels !== undefined && depthBelow(root, path) >= limits.levels
    return { path, stat, children: isDeepest ? [] : children.sort().map((name) => childPath(path, name)) }
  }
  return walkTreeWithFetcher(root, fetch, limits.onDenied)
}

/** The depth of `path` below `root`. */
export function depthBelow(root: string, path: string): number {
  const slashes = (text: string): number => (text === '/' ? 0 : text.split('/').length - 1)
  return slashes(path) - slashes(root)
}

/**
 * Like `walkTree`, but `fetch` reads each node. With `onDenied`, unreadable nodes below the root are reported and skipped;
 * without it, they make the walk fail.
 */
export async function* walkTreeWithFetcher<T extends { readonly children: readonly string[] }>(
  root: string,
  fetch: (path: string) => Promise<T>,
  onDenied?: (path: string) => void,
): AsyncGenerator<T> {
  /** The nodes still to visit, with the next one at the end. */
  const stack: { readonly path: string; outcome: Promise<Outcome<T>> | null }[] = [{ path: root, outcome: null }]
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    next.outcome ??= settle(fetch(next.path))
    for (let ahead = stack.length - 1; ahead >= 0 && ahead >= stack.length - WINDOW; ahead--) {
      const entry = stack[ahead]
      if (entry !== undefined) entry.outcome ??= settle(fetch(entry.path))
    }
    const outcome = await next.outcome
    if ('error' in outcome) {
      const isBelow = next.path !== root
      if (isBelow && isZooKeeperError(outcome.error, 'NO_NODE')) continue
      if (!isBelow || onDenied === undefined || !isZooKeeperError(outcome.error, 'NO_AUTH')) throw outcome.error
      onDenied(next.path)
      continue
    }
    yield outcome.value
    for (let index = outcome.value.children.length - 1; index >= 0; index--)
      stack.push({ path: outcome.value.children[index] ?? '', outcome: null })
  }
}

/** Runs `work` for each item, many at a time. After a failure, waits for the running tasks and throws the first error. */
export async function forEachConcurrently<T>(
  items: Iterable<T> | AsyncIterable<T>,
  work: (item: T) => Promise<unknown>,
  width: number = WINDOW,
): Promise<void> {
  const running = new Set<Promise<void>>()
  let failure: { readonly error: unknown } | null = null
  for await (const item of items) {
    const task = work(item).then(
      () => undefined,
      (error: unknown) => {
        failure ??= { error }
      },
    )
    running.add(task)
    void task.finally(() => running.delete(task))
    if (running.size >= width) await Promise.race(running)
    if (failure !== null) break
  }
  await Promise.all(running)
  const failed = failure as { readonly error: unknown } | null
  if (failed !== null) throw failed.error
}

/** A handler for `catch` that rethrows all errors but these. */
export function ignoreErrorCodes(...codes: readonly ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!isZooKeeperError(error) || !codes.includes(error.code)) throw error
  }
}

function settle<T>(promise: Promise<T>): Promise<Outcome<T>> {
  return promise.then(
    (value) => ({ value }),
    (error: unknown) => ({ error }),
  )
}
