// The option `timeoutMs` of a queue's consumer and of a scheduled job.

import type { ZooKeeper } from '@tskeeper/client'
import { type Rule, rules } from '../arguments.ts'
import { eitherSignal, isConsequence } from '../lock/loss-signal.ts'
import { Cancellation, unlessAborted } from './cancellation.ts'

/** The time that a handler gets to clean up after its time limit. */
const GRACE_MS = 2_000

export const TIME_LIMIT: Rule = rules.numeric(rules.number('a number of milliseconds above 0', 1))

/**
 * Runs a handler, whose signal is aborted with the lease's, or when the time is up. Rejects unless the handler has returned before
 * that. Abandons a handler that still runs `GRACE_MS` after the limit.
 */
export async function runLimited(
  zk: ZooKeeper,
  lease: AbortSignal,
  timeoutMs: number | undefined,
  handler: (signal: AbortSignal) => unknown,
): Promise<void> {
  const cancel = (what: string, extraMs: number): Cancellation | null =>
    timeoutMs === undefined ? null : new Cancellation(zk, `the job, ${what},`, { deadlineMs: timeoutMs + extraMs })
  using limit = cancel(`limited to ${timeoutMs} ms`, 0)
  using patience = cancel('which ignored its signal', GRACE_MS)
  using ending = eitherSignal(lease, limit?.signal ?? lease)
  const { signal } = ending
  try {
    await unlessAborted(patience?.signal ?? null, Promise.resolve(handler(signal)))
  } catch (error) {
    if (!isConsequence(error, signal) || error === patience?.signal.reason) throw error
  }
  // A handler may react to its signal by returning early.
  signal.throwIfAborted()
}
