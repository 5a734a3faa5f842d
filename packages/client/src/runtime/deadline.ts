import { normalizeDeadlineMs } from '../argument-values.ts'
import type { ClientRuntime, TimerHandle } from './runtime.ts'

/** The part of the runtime that a deadline needs. */
export type DeadlineRuntime = Pick<ClientRuntime, 'clock' | 'timers'>

/**
 * A timer that fires this late means that the process was paused, for example by a long computation, a debugger or system sleep.
 */
const LATE_MS = 20
/** The most that a deadline is extended after such a pause: enough for one round trip. */
const GRACE_MS_MAX = 1_000
/** The longest timer delay that all platforms support: 2^31 - 1 ms, about 24 days. */
const TIMER_MS_MAX = 2_147_483_647

/**
 * Calls `callback` after `deadlineMs` milliseconds, but only after the client has read the replies that arrived by then. After a
 * process pause, timers run before sockets are read, so a plain timer could fail a request whose reply is already there. The
 * deadline is also extended by the length of the pause, up to a second, because no request could be sent during it.
 *
 * Returns null if the deadline is missing or infinite. Throws `BAD_ARGUMENTS` if it is invalid.
 */
export function afterDeadline(
  { clock, timers }: DeadlineRuntime,
  deadlineMs: number | null | undefined,
  callback: () => void,
): TimerHandle | null {
  const delayMs = normalizeDeadlineMs(deadlineMs)
  if (delayMs === null) return null
  const dueMs = clock.monotonicMs() + delayMs
  let isCancelled = false
  const judge = (): void => {
    if (!isCancelled) callback()
  }
  const check = (): void => {
    const lateMs = clock.monotonicMs() - dueMs
    // The timer fired early, or the delay was longer than TIMER_MS_MAX.
    if (lateMs < -1) timer = timers.after(Math.min(-lateMs, TIMER_MS_MAX), check)
    else if (lateMs < LATE_MS) timers.soon(judge)
    else timer = timers.after(Math.min(lateMs, GRACE_MS_MAX), () => timers.soon(judge))
  }
  let timer = timers.after(Math.min(delayMs, TIMER_MS_MAX), check)
  return {
    cancel: () => {
      isCancelled = true
      timer.cancel()
    },
  }
}
