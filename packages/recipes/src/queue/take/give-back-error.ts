// The errors with which a handler ends a job without using up an attempt.

import * as checks from '@tskeeper/client/internal/argument-checks'
import { inspected } from '@tskeeper/client/internal/callback-errors'
import { RANK_MAX } from '@tskeeper/protocol/layouts'
import { rules } from '../../argument-rules.ts'

/** A job that is given back never runs out of attempts, so it must not return at once. */
const DELAY_MS_MIN = 1_000
/** How many nested causes of an error are compared with the reason of a shutdown. */
const CAUSES_MAX = 8

/** Options of `GiveBackError`. */
export interface GiveBackOptions {
  /** The job runs again after this many milliseconds, but at least a second. The attempt does not count, also outside a shutdown. */
  readonly delayMs?: number
  readonly cause?: unknown
}

const OPTIONS = rules.options<GiveBackOptions>({
  // A delay may be negative, as `time - Date.now()` is for a time that has passed.
  delayMs: rules.numeric(rules.duration(rules.number('a number of milliseconds, such as 30_000', -RANK_MAX, RANK_MAX))),
  cause: rules.anything,
})

/**
 * A handler throws this error to give its job back unfinished, without using up an attempt.
 *
 * With `delayMs`, the job joins the end of the queue after that time, as often as the handler asks.
 *
 * ```ts
 * const hooks = new FifoQueue(zk, '/hooks', { attemptsMax: 5 })
 * await hooks.process(async (body) => {
 *   const response = await fetch('https://example.com/hook', { method: 'POST', body })
 *   if (response.status !== 429) return
 *   await hooks.pause({ durationMs: 30_000 }) // or the other jobs would be refused, too
 *   throw new GiveBackError({ delayMs: 30_000 })
 * })
 * ```
 *
 * Without a delay, it works only during a shutdown of `process`, and the job returns to its position at once. At any other time it is an
 * ordinary failure, so that a job cannot run in a tight loop forever.
 */
export class GiveBackError extends Error {
  override readonly name = 'GiveBackError'
  /** The delay, raised to at least a second. Null without one. */
  readonly delayMs: number | null

  constructor(options?: GiveBackOptions)
  constructor(message: string | undefined, options?: GiveBackOptions)
  constructor(first?: string | GiveBackOptions, second?: GiveBackOptions) {
    // A program may pass an error as the message, as it may to `Error`.
    const hasMessage = first === undefined || first === null || typeof first === 'string' || first instanceof Error
    const [options] = checks.checkArguments('GiveBackError', { options: OPTIONS }, [hasMessage ? second : first])
    super(hasMessage && first !== undefined && first !== null ? String(first) : 'the handler gave its job back', options)
    this.delayMs = options?.delayMs === undefined ? null : Math.max(DELAY_MS_MIN, options.delayMs)
  }
}

/**
 * The delay of a `GiveBackError`, 0 if it has none, and null for other errors. Uses the name, because a program may load two copies of this
 * package.
 */
export function giveBackDelayOf(error: unknown): number | null {
  return inspected(() => {
    const { name, delayMs } = Object(error)
    if (name !== 'GiveBackError') return null
    return Number.isFinite(delayMs) ? Math.min(RANK_MAX, Math.max(DELAY_MS_MIN, delayMs)) : 0
  }, null)
}

/**
 * Whether an error or one of its causes is the reason of the aborted signal, or an `AbortError`, which many libraries throw in its place.
 */
export function isAbortBy(error: unknown, signal: AbortSignal | undefined): boolean {
  if (signal?.aborted !== true) return false
  return inspected(() => {
    let cause = error
    for (let depth = 0; depth < CAUSES_MAX && cause !== undefined; depth++) {
      if (cause === signal.reason || Object(cause).name === 'AbortError') return true
      cause = Object(cause).cause
    }
    return false
  }, false)
}
