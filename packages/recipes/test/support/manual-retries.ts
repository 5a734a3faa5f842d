import { type ClientOptions, nodeRuntime } from '@tskeeper/client'

/** Tells the policy's timers from the client's others. */
const DELAY_MS = 601.5

/** A client's options with a retry policy whose delays pass only in `elapse`. Due retries have been sent when that resolves. */
export function manualRetries(): { options: ClientOptions; elapse: () => Promise<void> } {
  const runtime = nodeRuntime()
  const waiting = new Set<() => void>()
  const after = (delayMs: number, callback: () => void) => {
    if (delayMs !== DELAY_MS) return runtime.timers.after(delayMs, callback)
    waiting.add(callback)
    return { cancel: () => void waiting.delete(callback) }
  }
  return {
    options: {
      retry: { repeatsAmbiguousWrites: true, nextDelayMs: () => DELAY_MS },
      runtime: { ...runtime, timers: { ...runtime.timers, after } },
    },
    async elapse() {
      for (const callback of waiting) callback()
      waiting.clear()
      await new Promise(setImmediate)
    },
  }
}
