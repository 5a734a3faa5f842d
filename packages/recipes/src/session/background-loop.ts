// The common parts of recipes that run until the program stops.

import { isZooKeeperError, whenAborted, type ZooKeeper } from '@tskeeper/client'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import {
  backOffUntilConnected,
  exponentialDelayMs,
  isClientTerminated,
  isSessionExpiredError,
  isTransientError,
} from './retry.ts'

const BACKOFF_MS = 1_000
const BACKOFF_MS_MAX = 60_000
const RECHECK_MS_MIN = 200

/**
 * Repeats `step` until it returns false, the signal is aborted or the client is closed. Continues after lost connections and in
 * the client's next session. Rejects with any other error, because a retry would not cure it.
 */
export async function repeatAcrossSessions(zk: ZooKeeper, signal: AbortSignal, step: () => Promise<boolean>): Promise<void> {
  try {
    for (let failures = 0; !signal.aborted;) {
      try {
        if (!(await step())) return
        failures = 0
      } catch (error) {
        if (signal.aborted || !(isTransientError(error) || isSessionExpiredError(error))) throw error
        await backOffUntilConnected(zk, signal, ++failures)
      }
    }
  } catch (error) {
    if (!signal.aborted && !isZooKeeperError(error, 'CLOSED')) throw error
  }
}

/** Logs the error that ended a loop, unless the program closed the client. `what` is for example "following /workers". */
export function logLoopFailure(zk: ZooKeeper, what: string, error: unknown): void {
  if (zk.state !== 'closed' && !isZooKeeperError(error, 'CLOSED')) loggerOf(zk).error(`${what} has stopped`, { error })
}

/** Sleeps until the delay passes, the signal aborts or the client terminates, so no timer outlives the client. Never rejects. */
export function sleepWhileOpen(zk: ZooKeeper, delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const check = (): void => {
      if (signal.aborted || isClientTerminated(zk)) finish()
    }
    const finish = (): void => {
      timer.cancel()
      for (const stop of stops) stop()
      resolve()
    }
    const timer = zk.runtime.timers.after(delayMs, finish)
    const stops = [whenAborted(signal, finish), zk.on('state', check)]
    check()
  })
}

/**
 * Waits until a reader should check its view, which is as often as an idle client pings. Watches are not enough: a change of an
 * ACL fires none, and servers drop the events of nodes that the client may not read.
 */
export async function sleepUntilRecheck(zk: ZooKeeper, signal: AbortSignal): Promise<void> {
  await sleepWhileOpen(zk, recheckIntervalMs(zk), signal)
  signal.throwIfAborted()
}

export function recheckIntervalMs(zk: ZooKeeper): number {
  return Math.max(RECHECK_MS_MIN, zk.negotiatedTimeoutMs / 3)
}

/** The default delay after a handler has failed. Jitter shortens it by up to half, which spreads jobs that failed together. */
export function handlerBackoffMs(zk: ZooKeeper, attempt: number): number {
  return exponentialDelayMs(BACKOFF_MS, BACKOFF_MS_MAX, attempt) * (1 - zk.runtime.random.next() / 2)
}
