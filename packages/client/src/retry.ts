import { rules } from '@tskeeper/protocol/basics'
import { checkArguments } from './argument-checks.ts'
import type { RetryPolicy } from './options.ts'

/** Options of `retries.bounded`. */
export interface BoundedRetryOptions {
  /** Maximum number of attempts, including the first. 5 by default. */
  readonly attemptsMax?: number
  /** Pause after the first failure; it doubles each time. 100 by default. */
  readonly delayMs?: number
  /** Longest pause. 10,000 by default. */
  readonly delayMsMax?: number
  /** Time after which no new attempt begins. None by default. */
  readonly elapsedMsMax?: number
  /** See `RetryPolicy`. False by default. */
  readonly repeatsAmbiguousWrites?: boolean
}

const time = rules.numeric(rules.duration())

const BOUNDED = rules.options<BoundedRetryOptions>({
  attemptsMax: rules.numeric(rules.number('a number')),
  delayMs: time,
  delayMsMax: time,
  elapsedMsMax: time,
  repeatsAmbiguousWrites: rules.flag,
})

/** The built-in retry policies. */
export const retries: {
  /** No retries. */
  readonly none: RetryPolicy
  /** Retries without limit. The delay doubles from 100 ms up to 10 s. */
  readonly forever: RetryPolicy
  /** A limited number of attempts with exponential backoff. Jitter shortens each delay by up to half. */
  bounded(options?: BoundedRetryOptions): RetryPolicy
} = {
  none: { repeatsAmbiguousWrites: false, nextDelayMs: () => null },
  forever: boundedRetry({ attemptsMax: Number.POSITIVE_INFINITY }),
  bounded: boundedRetry,
}

function boundedRetry(...given: [BoundedRetryOptions?]): RetryPolicy {
  const [options = {}] = checkArguments('retries.bounded', { options: BOUNDED }, given)
  const { attemptsMax = 5, delayMs = 100, delayMsMax = 10_000, elapsedMsMax = Number.POSITIVE_INFINITY } = options
  return {
    repeatsAmbiguousWrites: options.repeatsAmbiguousWrites ?? false,
    nextDelayMs: (attempt, elapsedMs, _error, random) => {
      if (attempt >= attemptsMax || elapsedMs >= elapsedMsMax) return null
      const full = Math.min(delayMsMax, delayMs * 2 ** Math.min(attempt - 1, 30))
      return full / 2 + (random.next() * full) / 2
    },
  }
}
