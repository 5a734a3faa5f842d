import { setTimeout } from 'node:timers'

/** Captures the real clock at load time, because a test may later install fake timers. */
const monotonicMs = performance.now.bind(performance)

const POLL_MS = 1

/** How long `eventually` waits, in milliseconds, unless the caller says otherwise. */
export const PATIENCE_MS = 30_000

/** Polls `poll` until it returns a non-null value. Rejects after `patienceMs` with the message from `describe`. */
export async function eventually<T>(
  poll: () => Promise<T | null> | T | null,
  describe: () => string,
  patienceMs: number = PATIENCE_MS,
  pollMs: number = POLL_MS,
): Promise<T> {
  const deadlineMs = monotonicMs() + patienceMs
  for (;;) {
    const result = await poll()
    if (result !== null) return result
    if (monotonicMs() > deadlineMs) throw new Error(`${describe()} after ${patienceMs} ms`)
    await new Promise((resolve) => setTimeout(resolve, pollMs))
  }
}
