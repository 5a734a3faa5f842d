// Watches that share one callback per client and node. Otherwise a caller that tries for a lock every second and gives up each
// time would pile up callbacks on the holder's node. The client registers a repeated callback only once. Reads are never shared,
// so recipes always act on fresh data.

import { isZooKeeperError, type NodeValue, type Stat, type WatchOptions, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { promiseWaiterCount } from './cancellation.ts'
import { retryInSession } from './retry.ts'

interface SharedWatch {
  readonly path: string
  readonly fire: () => void
  /** Stops sharing the watch. */
  readonly forget: () => void
  /** Whether a read has set the watch. */
  isSet: boolean
  /** The abort signal of the last caller that read the node. */
  signal: AbortSignal | null
  /** Settles when the watch first fires. */
  readonly fired: Promise<void>
}

interface ClientWatches {
  readonly byKey: Map<string, SharedWatch>
  /** How many more watches are made before the next sweep. */
  untilSweep: number
}

/** A client keeps this many watches that no caller waits for, because a caller that gave up often tries again. */
const ABANDONED_MAX = 8

const watchesOfClient = new WeakMap<ZooKeeper, ClientWatches>()

/** A value that was read, and a promise of its next change. */
export interface WatchedValue<T> {
  readonly value: T
  /** Settles at the first change after the read, or when the session is over. May settle early. Never rejects. */
  readonly changed: Promise<void>
}

/** Reads a node, and watches its data and its existence; null if it does not exist (and is not watched then). */
export function watchValue(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<WatchedValue<NodeValue> | null> {
  return readShared(zk, 'node', path, signal, (watch) => zk.get(path, { watch }))
}

/** Like `watchValue`, for callers that can do without the data. */
export function watchNode(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<WatchedValue<SeenNode> | null> {
  return readShared(zk, 'node', path, signal, (watch) => getOrStat(zk, path, { watch }))
}

/** A node whose `data` is null if it exceeds `maxReplyBytes`. */
export interface SeenNode {
  readonly data: Uint8Array | null
  readonly stat: Stat
}

/** Like `get`, but oversized data is no error. `exists` is only the fallback, because it leaves a watch on a missing node. */
export function getOrStat(zk: ZooKeeper, path: string, options: WatchOptions): Promise<SeenNode> {
  return zk.get(path, options).catch(async (error: unknown) => {
    if (!isZooKeeperError(error, 'REPLY_TOO_LARGE')) throw error
    const stat = await zk.exists(path, options)
    if (stat === null) throw new ZooKeeperError('NO_NODE', `${path} was deleted`, { path })
    return { data: null, stat }
  })
}

/** Reads a node's children and watches the list; null if the node does not exist (and is not watched then). */
export function watchChildren(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<WatchedValue<string[]> | null> {
  return readShared(zk, 'children', path, signal, (watch) => zk.children(path, { watch }))
}

/** Whether a node exists, and a watch for its creation, change or deletion. */
export async function watchExistence(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal | null,
): Promise<WatchedValue<Stat | null>> {
  const watched = await readShared(zk, 'existence', path, signal, (watch) => zk.exists(path, { watch }))
  // `watched` is never null here, because `exists` does not fail with NO_NODE. The fallback only satisfies the type.
  return watched ?? watchExistence(zk, path, signal)
}

async function readShared<T>(
  zk: ZooKeeper,
  kind: string,
  path: string,
  signal: AbortSignal | null,
  read: (watch: () => void) => Promise<T>,
): Promise<WatchedValue<T> | null> {
  const attempt = async (): Promise<WatchedValue<T> | null> => {
    const shared = sharedWatch(zk, `${kind} ${path}`, path)
    try {
      const value = await read(shared.fire)
      shared.isSet = true
      shared.signal = signal
      return { value, changed: shared.fired }
    } catch (error) {
      // A failed read sets no watch, so no event would remove the entry.
      if (!shared.isSet) shared.forget()
      if (isZooKeeperError(error, 'NO_NODE')) return null
      throw error
    }
  }
  return await retryInSession(zk, signal, attempt)
}

function sharedWatch(zk: ZooKeeper, key: string, path: string): SharedWatch {
  const watches = watchesOfClient.get(zk) ?? { byKey: new Map<string, SharedWatch>(), untilSweep: ABANDONED_MAX }
  watchesOfClient.set(zk, watches)
  const { byKey } = watches
  const known = byKey.get(key)
  if (known !== undefined) return known
  if (--watches.untilSweep <= 0) sweep(zk, watches)
  const { promise: fired, resolve } = Promise.withResolvers<void>()
  const forget = (): void => {
    if (byKey.get(key) === made) byKey.delete(key)
  }
  const fire = (): void => {
    forget()
    resolve()
  }
  const made: SharedWatch = { path, fire, fired, forget, isSet: false, signal: null }
  byKey.set(key, made)
  return made
}

/** Whether no caller needs the watch: all have stopped waiting, or the last reader was aborted before it began to wait. */
function isAbandoned({ fired, signal }: SharedWatch): boolean {
  const count = promiseWaiterCount(fired)
  return count === null ? signal?.aborted === true : count === 0
}

/** Removes the oldest abandoned watches from the client and the server. Their nodes may never change. */
function sweep(zk: ZooKeeper, watches: ClientWatches): void {
  const abandoned = [...watches.byKey.values()].filter(isAbandoned)
  for (const { path, fire } of abandoned.slice(0, -ABANDONED_MAX)) {
    hooksOf(zk).forgetWatch(path, fire)
    // Fire the watch, so that a caller that has read the node and is about to wait reads it again.
    fire()
  }
  // A sweep visits all watches, so the interval grows with their number.
  watches.untilSweep = watches.byKey.size
}
