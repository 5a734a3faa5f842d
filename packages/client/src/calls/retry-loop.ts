import { whenAborted } from '../abort-listeners.ts'
import { normalizeDeadlineMs } from '../argument-values.ts'
import { type RequestOptions, WRITE_GUARD_OPTION, type WriteGuardWithServerPath } from '../connection/request.ts'
import { afterChange, isZooKeeperError, ZooKeeperError } from '../errors.ts'
import type { OperationOptions, RetryPolicy } from '../options.ts'
import { retries } from '../retry.ts'
import type { ClientRuntime } from '../runtime/runtime.ts'

/** The client settings that retries need. */
export interface RetryContext {
  readonly runtime: ClientRuntime
  /** The default retry policy. */
  readonly retry: RetryPolicy
  /** The default deadline. */
  readonly requestTimeoutMs: number | null
}

/** Appended to the error message of a call that was retried after a lost reply. */
export const EARLIER_ATTEMPT_MAY_HAVE_APPLIED_TEXT = 'an earlier attempt may have been carried out'

/** Returns the call's retry policy, or the client's default. */
export function retryPolicyOf(context: RetryContext, options: OperationOptions | undefined): RetryPolicy {
  return options?.retry ?? context.retry
}

/**
 * Calls `attempt` until it succeeds, the policy gives up, or the overall deadline passes. Each attempt receives the options for
 * its requests. It is a new call: it keeps no place among the others, so a read may see writes that the program has made since.
 */
export async function withRetries<T>(
  context: RetryContext,
  isIdempotent: boolean,
  options: OperationOptions | undefined,
  attempt: (options: OperationOptions) => Promise<T>,
): Promise<T> {
  const policy = retryPolicyOf(context, options)
  const { clock, random } = context.runtime
  const startedMs = clock.monotonicMs()
  const limits = new CallLimits(context, options)
  let isInDoubt = false
  try {
    for (let count = 1; ; count++) {
      try {
        return await attempt(limits.remaining())
      } catch (error) {
        if (!isZooKeeperError(error) || !error.isRetryable || error.code === 'TIMEOUT') throw error
        if (error.mayHaveBeenApplied && !isIdempotent && !policy.repeatsAmbiguousWrites) throw error
        const delayMs = policy.nextDelayMs(count, clock.monotonicMs() - startedMs, error, random) ?? null
        if (delayMs === null || delayMs >= limits.remainingMs) throw error
        isInDoubt ||= error.mayHaveBeenApplied
        await abortableSleep(context.runtime, delayMs, options?.signal)
      }
    }
  } catch (error) {
    throw isInDoubt ? afterChange(error, EARLIER_ATTEMPT_MAY_HAVE_APPLIED_TEXT) : error
  }
}

/** The deadline, signal, guard and consistency of a call that makes several requests. */
export class CallLimits {
  readonly #runtime: ClientRuntime
  readonly #signal: AbortSignal | undefined
  readonly #guard: WriteGuardWithServerPath | undefined
  readonly #deadlineAtMs: number | null
  readonly #linearizable: boolean | undefined

  constructor(context: RetryContext, options: RequestOptions | undefined) {
    this.#linearizable = options?.linearizable
    this.#runtime = context.runtime
    this.#signal = options?.signal
    this.#guard = options?.[WRITE_GUARD_OPTION]
    const deadlineMs = normalizeDeadlineMs(options?.deadlineMs ?? context.requestTimeoutMs)
    this.#deadlineAtMs = deadlineMs === null ? null : context.runtime.clock.monotonicMs() + deadlineMs
  }

  /** Returns null for a call without a signal or a deadline, which spares the usual call an object. */
  static ifAny(context: RetryContext, options: RequestOptions): CallLimits | null {
    const isLimited = options.signal !== undefined || (options.deadlineMs ?? context.requestTimeoutMs) !== null
    return isLimited ? new CallLimits(context, options) : null
  }

  /** Milliseconds until the deadline. */
  get remainingMs(): number {
    return this.#deadlineAtMs === null ? Number.POSITIVE_INFINITY : this.#deadlineAtMs - this.#runtime.clock.monotonicMs()
  }

  /** Returns the options for one request of the call: no retries, and the remaining time as deadline. */
  remaining(): RequestOptions {
    const options: { -readonly [Key in keyof RequestOptions]: RequestOptions[Key] } = {
      retry: retries.none,
      deadlineMs: Math.max(0, this.remainingMs),
    }
    if (this.#signal !== undefined) options.signal = this.#signal
    if (this.#linearizable !== undefined) options.linearizable = this.#linearizable
    if (this.#guard !== undefined) options[WRITE_GUARD_OPTION] = this.#guard
    return options
  }
}

/** Resolves after `delayMs`. Rejects with `ABORTED` if the signal is aborted first. */
export function abortableSleep(runtime: ClientRuntime, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => {
      timer.cancel()
      reject(new ZooKeeperError('ABORTED', 'aborted by the caller (ABORTED)', { cause: signal?.reason }))
    }
    const timer = runtime.timers.after(delayMs, () => {
      stopListening()
      resolve()
    })
    const stopListening = whenAborted(signal, onAbort)
    if (signal?.aborted === true) onAbort()
  })
}

/** Whether a write with this outcome has taken effect, or may have. */
export function writeMayHaveApplied(outcome: PromiseSettledResult<unknown>): boolean {
  return outcome.status === 'fulfilled' || (isZooKeeperError(outcome.reason) && outcome.reason.mayHaveBeenApplied)
}
