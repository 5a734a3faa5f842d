import type { ZooKeeper } from '@tskeeper/client'
import { unlessAborted } from './cancellation.ts'

interface Group {
  readonly result: Promise<unknown>
  readonly stop: AbortController
  callCount: number
  servedCount: number
}

/** Groups of calls whose shared read has not started. Keyed by client, because a program may create a recipe object for each call. */
const openGroups = new WeakMap<ZooKeeper, Map<string, Group>>()

/**
 * Lets calls with the same key that begin together, as in a `Promise.all`, share the first one's read. The read starts after all the calls
 * were made, so no call gets older data than it would alone. Each call also gets its position among those that are not cancelled. The read
 * is cancelled when all calls are.
 */
export async function coalesceReads<T>(
  zk: ZooKeeper,
  key: string,
  signal: AbortSignal,
  read: (signal: AbortSignal, callCount: number) => Promise<T>,
): Promise<[result: T, position: number]> {
  signal.throwIfAborted()
  const groups = openGroups.get(zk) ?? new Map<string, Group>()
  const start = (): Promise<T> => {
    groups.delete(key)
    return read(group.callCount === 1 ? signal : group.stop.signal, group.callCount)
  }
  const group: Group = groups.get(key) ?? {
    result: Promise.resolve().then(start),
    stop: new AbortController(),
    callCount: 0,
    servedCount: 0,
  }
  openGroups.set(zk, groups.set(key, group))
  group.callCount++
  try {
    return [(await unlessAborted(signal, group.result)) as T, group.servedCount++]
  } catch (error) {
    if (--group.callCount === 0) group.stop.abort(error)
    throw error
  }
}
