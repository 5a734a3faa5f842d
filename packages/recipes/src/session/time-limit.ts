// The option `timeoutMs` of a queue's consumer and of a scheduled job.

import type { ZooKeeper } from '@tskeeper/client'
import { type Rule, rules } from '../arguments.ts'
import { eitherSignal, isConsequence } from '../lock/loss-signal.ts'
import { Cancellation, cancellationOf, unlessAborted } from './cancellation.ts'

/** The time that a handler gets to clean up after its time limit. */
const GRACE_MS = 2_000

export const TIME_LIMIT: Rule = rules.numeric(rules.number('a number of milliseconds above 0', 1))

/**
 * Runs a handler, whose signal is aborted with the lease's, or when the time is up. Rejects unless the handler has returned before
 * that. Abandons a handler that still runs `GRACE_MS` after the limit has aborted its signal.
 */
export async function runLimited(
  zk: ZooKeeper,
  lease: AbortSignal,
  timeoutMs: number | undefined,
  handler: (signal: AbortSignal) => unknown,
): Promise<void> {
  using limit = cancellationOf(
    zk,
    `the job, limited to ${timeoutMs} ms,`,
    timeoutMs === undefined ? {} : { deadlineMs: timeoutMs },
  )
  using ending = eitherSignal(lease, limit?.signal ?? lease)
  const { signal } = ending
  const running = (async () => await handler(signal))().catch((error: unknown) => {
    if (!isConsequence(error, signal)) throw error
  })
  try {
    await unlessAborted(limit?.signal ?? null, running)
  } catch (error) {
    if (!limit?.signal.aborted) throw error
    // A blocked event loop delays the abort, so the time to clean up must not count from the start.
    using patience = new Cancellation(zk, 'the job, which ignored its signal,', { deadlineMs: GRACE_MS })
    await unlessAborted(patience.signal, running)
  }
  // A handler may react to its signal by returning early.
  signal.throwIfAborted()
}
