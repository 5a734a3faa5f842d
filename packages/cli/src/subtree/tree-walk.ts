// Walks a subtree with many requests in flight, to avoid a network round trip for each node.

import { type ChildrenOptions, type ErrorCode, isZooKeeperError, type Stat } from '@tskeeper/client'
import { childPath } from '@tskeeper/protocol'
import type { ReadOnlyTreeClient } from './read-only-tree-client.ts'

/** The number of concurrent requests. */
const WINDOW = 64
/** How many nodes a walk reads ahead. In a nested tree, only a few of the known nodes are still to be requested. */
const READ_AHEAD = 1024
/** To bound the memory, a node that was read ahead counts once more for each time that it holds this many bytes. */
const NODE_BYTES = 16_384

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

/** What a walk needs to know of a node. */
interface Fetched {
  readonly children: readonly string[]
  readonly data?: Uint8Array | null
}

/** A node that a walk knows of, but has not yielded yet. */
interface Visit<T> {
  readonly path: string
  request: Promise<Outcome<T>> | null
  outcome: Outcome<T> | null
  /** The children, once the node has arrived, with the first at the end. */
  below: readonly Visit<T>[]
}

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
export async function* walkTreeWithFetcher<T extends Fetched>(
  root: string,
  fetch: (path: string) => Promise<T>,
  onDenied?: (path: string) => void,
): AsyncGenerator<T> {
  const visitOf = (path: string): Visit<T> => ({ path, request: null, outcome: null, below: [] })
  /** The nodes still to visit, with the next one at the end. */
  const stack = [visitOf(root)]
  let inFlight = 0
  /** The moving average of the nodes' data sizes, which stands for a node that has not arrived yet. */
  let usualBytes = 0
  const request = async (visit: Visit<T>): Promise<Outcome<T>> => {
    inFlight++
    visit.outcome = await settle(fetch(visit.path))
    inFlight--
    if ('error' in visit.outcome) return visit.outcome
    visit.below = visit.outcome.value.children.map(visitOf).reverse()
    usualBytes += ((visit.outcome.value.data?.length ?? 0) - usualBytes) / 8
    return visit.outcome
  }
  /** Requests nodes in the order of the walk, also below those that have arrived. Returns what is left of `allowance`. */
  const readAhead = (visits: readonly Visit<T>[], allowance: number): number => {
    let left = allowance
    for (let index = visits.length - 1; index >= 0 && left > 0 && inFlight < WINDOW; index--) {
      const visit = visits[index] as Visit<T>
      visit.request ??= request(visit)
      const bytes = visit.outcome !== null && 'value' in visit.outcome ? (visit.outcome.value.data?.length ?? 0) : usualBytes
      left = readAhead(visit.below, left - 1 - Math.floor(bytes / NODE_BYTES))
    }
    return left
  }
  for (let next = stack.at(-1), count = 0; next !== undefined; next = stack.at(-1), count++) {
    next.request ??= request(next)
    // A search ahead passes all nodes that have arrived, which is too much work for each step.
    if (next.outcome === null || count % (WINDOW / 2) === 0) readAhead(stack, READ_AHEAD)
    stack.pop()
    const outcome = await next.request
    if ('error' in outcome) {
      const isBelow = next.path !== root
      if (isBelow && isZooKeeperError(outcome.error, 'NO_NODE')) continue
      if (!isBelow || onDenied === undefined || !isZooKeeperError(outcome.error, 'NO_AUTH')) throw outcome.error
      onDenied(next.path)
      continue
    }
    yield outcome.value
    for (const child of next.below) stack.push(child)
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
