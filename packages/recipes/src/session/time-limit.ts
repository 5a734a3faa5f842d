// The option `timeoutMs` of a queue's consumer and of a scheduled job.

import { afterDeadline, type TimerHandle, whenAborted, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { type Rule, rules } from '../argument-rules.ts'
import { cancellationOf, jobHandlerSignals, unlessAborted } from './cancellation.ts'
import { combineAbortSignals, isCausedByAbort } from './lease-loss-signal.ts'

/** The time that a handler gets to react to an aborted signal. */
export const GRACE_MS = 2_000

export const TIME_LIMIT_RULE: Rule = rules.numeric(rules.duration(rules.number('a number of milliseconds above 0', 1)))

/**
 * Runs a handler with a signal that is aborted when the lease ends or `timeoutMs` passes. Rejects unless the handler has returned before
 * that. Stops waiting for a handler that is still running `GRACE_MS` after the timeout.
 *
 * The signal is created on demand, because it costs more than a request and many handlers never read it.
 */
export async function runWithTimeLimit(
  zk: ZooKeeper,
  lease: { readonly signal: AbortSignal; readonly isOver?: boolean },
  timeoutMs: number | undefined,
  handler: (signalOf: () => AbortSignal) => unknown,
): Promise<unknown> {
  const limit =
    timeoutMs === undefined ? null : cancellationOf(zk, `the job, limited to ${timeoutMs} ms,`, { deadlineMs: timeoutMs })
  let ending = null as ReturnType<typeof combineAbortSignals> | null
  let isRunning = true
  const signalOf = (): AbortSignal => {
    ending ??= combineAbortSignals(lease.signal, limit?.signal ?? lease.signal)
    if (!isRunning) ending[Symbol.dispose]()
    jobHandlerSignals.add(ending.signal)
    return ending.signal
  }
  // Create the signal now, so that it records whether the timeout or the loss of the lease came first.
  if (limit !== null) signalOf()
  const gracePeriod = limit && gracePeriodAfter(zk, limit.signal)
  let result: unknown
  try {
    result = await unlessAborted(gracePeriod?.signal ?? null, Promise.resolve(handler(signalOf)))
  } catch (error) {
    if (!isCausedByAbort(error, signalOf()) || error === gracePeriod?.signal.reason) throw error
  } finally {
    isRunning = false
    // Not `using`, which the compiler's output makes slower than an empty job.
    ending?.[Symbol.dispose]()
    gracePeriod?.[Symbol.dispose]()
    limit?.[Symbol.dispose]()
  }
  // Throw if the signal was aborted, because the handler may have returned early without finishing its work.
  if (ending !== null || lease.isOver !== false) signalOf().throwIfAborted()
  return result
}

/**
 * Returns a signal that is aborted `GRACE_MS` after `limit`. Its timer starts only when `limit` is aborted, because two timers started
 * together could fire in either order after an event loop stall.
 */
function gracePeriodAfter(zk: ZooKeeper, limit: AbortSignal): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController()
  const abandon = (): void =>
    controller.abort(new ZooKeeperError('TIMEOUT', 'the job, which ignored its signal, was cancelled: its deadline has passed'))
  let timer: TimerHandle | null = null
  whenAborted(limit, () => (timer = afterDeadline(zk.runtime, GRACE_MS, abandon)))
  return { signal: controller.signal, [Symbol.dispose]: () => timer?.cancel() }
}
