import { unlessAborted } from './cancellation.ts'

/**
 * Lets calls that begin together, as in a `Promise.all`, share one read. The read starts after all of them, so none gets older data
 * than it would alone. Each call also gets its position among them. The read is cancelled when all calls are.
 */
export function coalesce<T>(
  read: (signal: AbortSignal, callCount: number) => Promise<T>,
): (signal: AbortSignal) => Promise<[result: T, position: number]> {
  let next: { readonly result: Promise<T>; readonly stop: AbortController; callCount: number } | null = null
  return async (signal) => {
    signal.throwIfAborted()
    const start = (): Promise<T> => {
      next = null
      return read(group.callCount === 1 ? signal : group.stop.signal, group.callCount)
    }
    const group = (next ??= { result: Promise.resolve().then(start), stop: new AbortController(), callCount: 0 })
    const position = group.callCount++
    try {
      return [await unlessAborted(signal, group.result), position]
    } catch (error) {
      if (--group.callCount === 0) group.stop.abort(error)
      throw error
    }
  }
}
