// Searches a subtree for locks, elections, semaphores and shards, or for queues. It only reads, and sets no watches.

import { decodeText, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { baseName, childPath, parentPath } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import type { JobQueries, JobQuery, QueueMaintenance } from '@tskeeper/protocol/queues'
import {
  displayTextOfNodeData,
  isQueuePartName,
  isRecipeLeafName,
  type LineState,
  LineStateReader,
  type QueueSource,
  QueueStateReader,
  type RecipeNodeInfo,
} from '@tskeeper/protocol/recipe-state'
import { DelayQueue } from '@tskeeper/recipes'
import { forEachConcurrently } from '../subtree/tree-walk.ts'

/** The maximum number of holders that a row of the overview names. */
const HOLDERS_MAX = 3
/** Directories with more children are searched last, so that they do not use up the limit. */
const LARGE_CHILDREN = 1000

/** A subtree that was not searched, or only partly. */
export interface SkippedSubtree {
  readonly path: string
  readonly reason: 'no permission' | 'limit'
  /** The number of children that were left out, if it is known. */
  readonly children: number | null
}

export interface LockSearchResult {
  /** Sorted by path. */
  readonly locks: readonly LineState[]
  /** The lock at the searched path itself, with its whole wait queue. */
  readonly own: LineState | null
  readonly searchedCount: number
  readonly leftOut: readonly SkippedSubtree[]
}

export async function searchLocks(
  client: ZooKeeper,
  start: string,
  limit: number,
  onProgress: (searchedCount: number, foundCount: number) => void,
): Promise<LockSearchResult> {
  const source = new ClientRecipeSource(client, limit)
  // A timeout error names a contender's node, so accept such a path and show its lock.
  const isInWaitQueue = isRecipeLeafName(start.slice(start.lastIndexOf('/') + 1)) && (await source.countChildren(start)) === 0
  const top = isInWaitQueue ? parentPath(start) : start
  const found = new Map<string, LineState>()
  let own = null as LineState | null
  let searchedCount = 0
  const examine = async (path: string, names: readonly string[]): Promise<readonly string[]> => {
    const state = await new LineStateReader(source, path === top ? Number.POSITIVE_INFINITY : HOLDERS_MAX).line(path, names)
    if (path === top) own = state
    // Each directory of a semaphore yields the same semaphore, so avoid duplicates.
    if (state !== null && !found.has(`${state.path}/${state.kind}`)) found.set(`${state.path}/${state.kind}`, state)
    return names
  }
  await walk(source, top, examine, () => {
    searchedCount += 1
    onProgress(searchedCount, found.size)
  })
  const byPath = (left: { path: string }, right: { path: string }): number => (left.path < right.path ? -1 : 1)
  return { locks: [...found.values()].sort(byPath), own, searchedCount, leftOut: [...source.leftOut.values()].sort(byPath) }
}

/** The sorted paths of the queues at or below `top`. It does not search the nodes that belong to a queue. */
export async function searchQueues(source: ClientRecipeSource, top: string): Promise<string[]> {
  const reader = new QueueStateReader(source, 0)
  const found: string[] = []
  if (await source.isBacklog(top)) return found
  await walk(source, top, async (path, names) => {
    if (!(await reader.isQueue(path, names))) return names
    found.push(path)
    return names.filter((name) => !isQueuePartName(name))
  })
  return found.sort()
}

/** The recipes' declarations leave out this internal member. */
export function maintenanceOf(queue: DelayQueue): QueueMaintenance {
  return (queue as DelayQueue & { readonly maintenance: QueueMaintenance }).maintenance
}

/**
 * Walks the subtree at `top`. `inspect` receives a node's children, and returns those to descend into. `source.limit` caps the number of
 * visited nodes and, separately, the number of names listed in large directories.
 */
async function walk(
  source: ClientRecipeSource,
  top: string,
  inspect: (path: string, names: readonly string[]) => Promise<readonly string[]>,
  onVisit?: () => void,
): Promise<void> {
  const large: { readonly path: string; readonly count: number }[] = []
  let next = [top]
  let nodesLeft = source.limit - 1
  let namesLeft = source.limit
  const examine = async (path: string): Promise<void> => {
    const names = await inspect(path, (await source.children(path)) ?? [])
    const below = names.filter((name) => !isRecipeLeafName(name)).sort()
    if (below.length > nodesLeft) source.leaveOut(path, 'limit', below.length - nodesLeft)
    for (const name of below.slice(0, nodesLeft)) next.push(childPath(path, name))
    nodesLeft = Math.max(0, nodesLeft - below.length)
  }
  const visit = async (path: string): Promise<void> => {
    const count = await source.countChildren(path)
    if (count !== null && count > LARGE_CHILDREN) large.push({ path, count })
    // The root may be the empty wait queue of a semaphore, which has no children.
    else if (count !== null && (count > 0 || path === top)) await examine(path)
    onVisit?.()
  }
  for (;;) {
    while (next.length > 0) {
      const level = next
      next = []
      await forEachConcurrently(level, visit)
    }
    const smallest = large.sort((left, right) => right.count - left.count).pop()
    if (smallest === undefined) break
    if (smallest.count > namesLeft) source.leaveOut(smallest.path, 'limit', smallest.count)
    else {
      namesLeft -= smallest.count
      await examine(smallest.path)
    }
  }
}

export class ClientRecipeSource implements QueueSource {
  readonly leftOut: Map<string, SkippedSubtree> = new Map()
  readonly limit: number
  private readonly client: ZooKeeper

  constructor(client: ZooKeeper, limit: number) {
    this.client = client
    this.limit = limit
  }

  leaveOut(path: string, reason: SkippedSubtree['reason'], children: number | null): null {
    this.leftOut.set(path, { path, reason, children })
    return null
  }

  /** Reads the child count from the Stat, so that callers can skip a listing that would be slow or too large for a reply. */
  countChildren(path: string): Promise<number | null> {
    return this.client.exists(path).then(
      (stat) => stat?.numChildren ?? 0,
      (error: unknown) => this.denied(path, error),
    )
  }

  children(path: string): Promise<readonly string[] | null> {
    return this.client
      .children(path)
      .catch((error: unknown) => (isZooKeeperError(error, 'NO_NODE') ? [] : this.denied(path, error)))
  }

  async list(path: string): Promise<readonly string[] | null> {
    const count = await this.countChildren(path)
    if (count === null) return null
    if (count === 0) return []
    return count > this.limit ? this.leaveOut(path, 'limit', count) : this.children(path)
  }

  async node(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | 'unreadable' | null> {
    try {
      const stat = await this.client.exists(path)
      if (stat === null) return null
      const { czxid, pzxid, ctime, ephemeralOwner, numChildren, dataLength } = stat
      const text = await displayTextOfNodeData(
        dataLength,
        async () => (await this.client.get(path)).data,
        decodeText,
        textLengthMax,
      )
      const session = ephemeralOwner === 0n ? null : hexText(ephemeralOwner)
      return { czxid, pzxid, ctimeMs: ctime, session, childCount: numChildren, text }
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE')) return null
      if (isZooKeeperError(error, 'NO_AUTH')) return 'unreadable'
      throw error
    }
  }

  ask<Kind extends keyof JobQueries>(
    queue: string,
    query: JobQuery<Kind> & { readonly kind: Kind },
  ): Promise<JobQueries[Kind]['answer'] | null> {
    const answer = maintenanceOf(new DelayQueue(this.client, queue)).ask<Kind>(query)
    return answer.catch((error: unknown) => this.denied(childPath(queue, ENTRIES_DIRECTORY), error))
  }

  /** Whether the node is the `entries` of a queue, and holds jobs. Those may be too many to list. */
  async isBacklog(path: string): Promise<boolean> {
    const queue = parentPath(path)
    if (baseName(path) !== ENTRIES_DIRECTORY || queue === '/') return false
    return ((await this.ask(queue, { kind: 'size' })) ?? 0) > 0
  }

  /** Does nothing: each read already yields to the event loop while it waits for the server. */
  async pause(): Promise<void> {}

  private denied(path: string, error: unknown): null {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    return this.leaveOut(path, 'no permission', null)
  }
}
