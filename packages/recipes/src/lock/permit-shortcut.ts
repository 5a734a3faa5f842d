// Takes a semaphore's free permits in one round trip, without joining its wait queue.
//
// The client creates its permits first, and pipelines the reads that decide whether it may keep them. It may if
//
//   1. the wait queue has been empty since the first of them was created, and
//   2. they fit within the limit together with all older permits.
//
// Every other taker, also Curator's and kazoo's, counts the permits and creates its own while it is at the head of the wait queue.
// By rule 1 it has either left before, so that its permits are older and count here, or joins later and counts ours. Of two takers
// on this shortcut, the later one counts the earlier one. So younger permits need not count, and a burst that exceeds the limit
// still gets all free permits at once.

import { retries, type Stat, type ZooKeeper } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import * as layouts from '@tskeeper/protocol/layouts'
import { parentPathOf } from '../nodes/directory.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { type ContenderNode, createContender, deleteContenderLater, type WaitQueueOptions } from '../wait-queue/contender-node.ts'

/** The nodes of a semaphore, and its limit. */
export interface SemaphoreLayout {
  readonly path: string
  readonly requests: WaitQueueOptions
  readonly permits: WaitQueueOptions
  readonly permitsMax: number
  readonly isPermit: (name: string) => boolean
}

/** Permits that were created before they were counted. The caller holds or deletes their nodes. */
export interface TentativePermits {
  readonly nodes: readonly ContenderNode[]
  readonly isGranted: boolean
  /** The children of the semaphore's path after the creates, if they are known. */
  readonly names?: readonly string[] | undefined
}

/** The replies to the pipelined reads. A read that failed is undefined. */
type Survey = readonly [
  permits: string[] | undefined,
  requests: Stat | null | undefined,
  parentOfRequests: { readonly stat: Stat | null; readonly children?: string[] } | undefined,
]

/** A repeated read could overtake the reads that were sent before it. */
const ONCE = { retry: retries.none }

/** Creates `count` permits in one round trip. If that fails, none remains. */
export async function createPermits(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  count: number,
  signal: AbortSignal,
  onLastSent?: () => void,
): Promise<ContenderNode[]> {
  const creating = Array.from({ length: count }, (_, index) =>
    createContender(zk, options, signal, index === count - 1 ? onLastSent : undefined),
  )
  try {
    return await Promise.all(creating)
  } catch (error) {
    for (const node of creating) deleteContenderLater(node)
    throw error
  }
}

/** Creates `count` permits, and finds out in the same round trip whether they were free. */
export async function tryShortcut(
  zk: ZooKeeper,
  layout: SemaphoreLayout,
  count: number,
  signal: AbortSignal,
): Promise<TentativePermits> {
  let surveying: Promise<Survey> = Promise.resolve([undefined, undefined, undefined])
  const nodes = await createPermits(zk, layout.permits, count, signal, () => {
    surveying = expectingErrors(() => survey(zk, layout))
  })
  try {
    const [permits = [], requests, parent] = await unlessAborted(signal, surveying)
    // A missing directory may have had requests until a moment ago. Its deletion would show in its parent's Stat.
    const witness = requests === null ? parent?.stat : requests?.numChildren === 0 ? requests : undefined
    const wasQueueEmpty = nodes.every(({ czxid }) => witness && witness.pzxid < czxid)
    const names = layout.permits.directory === layout.path ? permits : parent?.children
    return { nodes, isGranted: wasQueueEmpty && fitWithinLimit(layout, nodes, permits), names }
  } catch (error) {
    for (const node of nodes) deleteContenderLater(node)
    throw error
  }
}

/** The list of permits goes first: if it has the new ones, all three reads have followed the creates, even if one was resent. */
function survey(zk: ZooKeeper, { path, permits, requests }: SemaphoreLayout): Promise<Survey> {
  const parent = parentPathOf(requests.directory) || '/'
  const ignore = (): undefined => undefined
  return Promise.all([
    zk.children(permits.directory, ONCE).catch(ignore),
    zk.exists(requests.directory, ONCE).catch(ignore),
    (parent === path ? zk.childrenWithStat(path, ONCE) : zk.exists(parent, ONCE).then((stat) => ({ stat }))).catch(ignore),
  ])
}

/** Whether `names` has all of the client's new `nodes`, and no more permits up to the youngest of them than the limit allows. */
function fitWithinLimit(layout: SemaphoreLayout, nodes: readonly ContenderNode[], names: readonly string[]): boolean {
  const listed = new Set(names)
  if (!nodes.every(({ name }) => listed.has(name))) return false
  const youngest = nodes.reduce((one, other) => (one.czxid > other.czxid ? one : other))
  const own = layouts.parseSequence(youngest.name, layouts.LEASE_MARKER) ?? layouts.SEQUENCE_MAX
  // After an overflow, Apache's sequence numbers do not show the order. kazoo's permits have no number.
  const isOrdered = own >= 0 && own < layouts.SEQUENCE_MAX
  const isYounger = (name: string): boolean =>
    isOrdered && layouts.compareSequence(layouts.parseSequence(name, layouts.LEASE_MARKER) ?? own, own) > 0
  return names.filter((name) => layout.isPermit(name) && !isYounger(name)).length <= layout.permitsMax
}
