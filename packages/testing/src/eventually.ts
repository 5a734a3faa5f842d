import { setTimeout } from 'node:timers'

/** Captures the real clock at load time, because a test may later install fake timers. */
const monotonicMs = performance.now.bind(performance)

const POLL_MS = 1

/** How long `eventually` waits, in milliseconds, unless the caller says otherwise. */
export const DEFAULT_WAIT_TIMEOUT_MS = 30_000

/** Polls `poll` until it returns a non-null value. Rejects after `timeoutMs` with the message from `describe`. */
export async function eventually<T>(
  poll: () => Promise<T | null> | T | null,
  describe: () => string,
  timeoutMs: number = DEFAULT_WAIT_TIMEOUT_MS,
  pollMs: number = POLL_MS,
): Promise<T> {
  const deadlineMs = monotonicMs() + timeoutMs
  for (;;) {
    const result = await poll()
    if (result !== null) return result
    if (monotonicMs() > deadlineMs) throw new Error(`${describe()} after ${timeoutMs} ms`)
    await new Promise((resolve) => setTimeout(resolve, pollMs))
  }
}
