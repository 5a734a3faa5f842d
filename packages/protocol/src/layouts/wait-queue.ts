// Wait queues of clients, as our recipes, Curator, kazoo and go-zookeeper make them. Locks, elections, semaphores and shards are
// built on them.

import { compareSequence, parseSequentialName, SEQUENCE_MAX, type SequentialName } from './sequence.ts'

/** The marker of kazoo's exclusive locks and elections, and of the write side of its read/write locks. */
export const KAZOO_LOCK_MARKER = '__lock__'
/** The read side of kazoo's read/write locks. */
export const KAZOO_READ_MARKER = '__rlock__'

/** The markers of Curator's mutex and selector, its latch, and the two sides of its read/write lock. */
export const LOCK_MARKER = 'lock-'
export const LATCH_MARKER = 'latch-'
export const WRITE_LOCK_MARKER = '__WRIT__'
export const READ_LOCK_MARKER = '__READ__'

/** All locks and elections on a path share one wait queue, so they exclude each other whichever recipe each client uses. */
export const WAIT_QUEUE_MARKERS: readonly string[] = [
  LOCK_MARKER,
  LATCH_MARKER,
  WRITE_LOCK_MARKER,
  READ_LOCK_MARKER,
  KAZOO_LOCK_MARKER,
  KAZOO_READ_MARKER,
]

/** The marker of a semaphore's permits. */
export const LEASE_MARKER = 'lease-'
/** The marker of a semaphore with a single permit, which acts as a lock. Other libraries count it like any permit. */
export const SINGLE_LEASE_MARKER = 'sole-lease-'

/** The children of a semaphore in Curator's layout: the directory of the permits, and the wait queue of the requests. */
export const LEASES_DIRECTORY = 'leases'
export const REQUESTS_DIRECTORY = 'locks'
/** In kazoo's layout every child of a semaphore is a permit, so the wait queue of the requests is a sibling with this suffix. */
export const KAZOO_REQUESTS_SUFFIX: string = `-${KAZOO_LOCK_MARKER}`

export interface SemaphorePaths {
  readonly leases: string
  readonly requests: string
}

export function semaphorePaths(path: string, isKazoo: boolean): SemaphorePaths {
  const below = path === '/' ? '' : path
  return isKazoo
    ? { leases: path, requests: path + KAZOO_REQUESTS_SUFFIX }
    : { leases: `${below}/${LEASES_DIRECTORY}`, requests: `${below}/${REQUESTS_DIRECTORY}` }
}

/** The children of a partitioner: the group of its members, and the directory with a lock for each shard. */
export interface PartitionerNames {
  readonly members: string
  readonly shards: string
}

export const PARTITIONER_NAMES: PartitionerNames = { members: 'members', shards: 'shards' }
export const KAZOO_PARTITIONER_NAMES: PartitionerNames = { members: 'party', shards: 'locks' }

/** Whether a marker is that of a reader. All other locks and candidates count as writers. */
export function isReader(kind: string): boolean {
  return kind === READ_LOCK_MARKER || kind === KAZOO_READ_MARKER
}

/** How many nodes at the start of a sorted wait queue hold the lock: all readers before the first writer, or one writer. */
export function countHolders(waitQueue: readonly SequentialName[]): number {
  const [head, next] = waitQueue
  if (head === undefined) return 0
  if (!isReader(head.kind)) {
    // Count two holders if a Curator writer also holds the read lock. Both its nodes have the same sequence number.
    return next?.kind === READ_LOCK_MARKER && next.sequence === head.sequence && head.sequence !== SEQUENCE_MAX ? 2 : 1
  }
  const firstWriter = waitQueue.findIndex(({ kind }) => !isReader(kind))
  return firstWriter < 0 ? waitQueue.length : firstWriter
}

/** The nodes of a wait queue, sorted by their numbers alone. */
export function parseWaitQueue(names: readonly string[], kinds: readonly string[]): SequentialName[] {
  return sortBySequence(names.flatMap((name) => parseSequentialName(name, kinds) ?? []))
}

export function sortBySequence(waitQueue: SequentialName[]): SequentialName[] {
  return waitQueue.sort((left, right) => compareSequence(left.sequence, right.sequence))
}

/**
 * Orders the nodes with equal numbers by their creation. There are such nodes once a directory's sequence counter is exhausted, and
 * while a writer of Curator also holds the read lock. Drops the nodes for which `czxidOf` gives null.
 */
export async function breakTies(
  waitQueue: SequentialName[],
  czxidOf: (name: string) => Promise<bigint | null>,
): Promise<SequentialName[]> {
  if (!waitQueue.some((entry, index) => index > 0 && entry.sequence === waitQueue[index - 1]?.sequence)) return waitQueue
  // The czxid only breaks ties: a downgraded reader keeps its writer's place, but is younger than the nodes that wait for it.
  const byNumber = new Map<number, SequentialName[]>()
  for (const entry of waitQueue) {
    // Treat negative numbers as `SEQUENCE_MAX`, because an exhausted counter can briefly overflow.
    const number = entry.sequence < 0 ? SEQUENCE_MAX : entry.sequence
    const tied = byNumber.get(number) ?? []
    tied.push(entry)
    byNumber.set(number, tied)
  }
  const sorting = [...byNumber.values()].map(async (tied) => {
    if (tied.length === 1) return tied
    const found = await Promise.all(tied.map(async (entry) => ({ entry, czxid: await czxidOf(entry.name) })))
    const living = found.flatMap(({ entry, czxid }) => (czxid === null ? [] : { entry, czxid }))
    return living.sort((left, right) => (left.czxid < right.czxid ? -1 : 1)).map(({ entry }) => entry)
  })
  return (await Promise.all(sorting)).flat()
}
