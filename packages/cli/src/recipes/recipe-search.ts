// Searches a subtree for locks, elections, semaphores and shards, or for queues. It only reads, and sets no watches.

import { decodeText, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { baseName, childPath, parentPath } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import type { QueueMaintenance, QueueSummary } from '@tskeeper/protocol/queues'
import {
  displayTextOfNodeData,
  isQueuePartName,
  isRecipeLeafName,
  type LineState,
  LineStateReader,
  QueueStateReader,
  type RecipeNodeInfo,
  type RecipeNodeSource,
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
export async function searchQueues(source: QueueSource, top: string): Promise<string[]> {
  const found: string[] = []
  await walk(source, top, async (path, names) => {
    if (!(await isQueue(source, path, names))) return names
    found.push(path)
    return names.filter((name) => !isQueuePartName(name))
  })
  return found.sort()
}

/** `names` are the children of `path`. */
export async function isQueue(source: QueueSource, path: string, names: readonly string[]): Promise<boolean> {
  if ((await new QueueStateReader(source, 0).queue(path, names, 0)) !== null) return true
  // `QueueStateReader` recognizes a queue by its job names. Also accept an entries directory that is empty or cannot be listed.
  return names.includes(ENTRIES_DIRECTORY) && !(await source.list(childPath(path, ENTRIES_DIRECTORY)))?.length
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

export class ClientRecipeSource implements RecipeNodeSource {
  readonly leftOut: Map<string, SkippedSubtree> = new Map()
  readonly limit: number
  protected readonly client: ZooKeeper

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

  /** Does nothing: each read already yields to the event loop while it waits for the server. */
  async pause(): Promise<void> {}

  protected denied(path: string, error: unknown): null {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    return this.leaveOut(path, 'no permission', null)
  }
}

/** Gives only the first jobs of a queue whose servers have an index. They suffice to recognize it, and `summaries` has its counts. */
export class QueueSource extends ClientRecipeSource {
  /** By the queue's path. */
  readonly summaries: Map<string, QueueSummary> = new Map()

  override children(path: string): Promise<readonly string[] | null> {
    return this.firstJobsOr(path, () => super.children(path))
  }

  override list(path: string): Promise<readonly string[] | null> {
    return this.firstJobsOr(path, () => super.list(path))
  }

  private async firstJobsOr(path: string, list: () => Promise<readonly string[] | null>): Promise<readonly string[] | null> {
    const queue = parentPath(path)
    if (baseName(path) !== ENTRIES_DIRECTORY || queue === '/') return await list()
    try {
      const summary = await maintenanceOf(new DelayQueue(this.client, queue)).summary()
      if (!summary?.firstNames.length) return await list()
      this.summaries.set(queue, summary)
      return summary.firstNames
    } catch (error) {
      return this.denied(path, error)
    }
  }
}
