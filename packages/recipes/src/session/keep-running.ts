// The common parts of recipes that call a program's handler until the program stops.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { isSessionOver, isTransient, recover } from './persevere.ts'

const BACKOFF_MS = 1_000
const BACKOFF_MS_MAX = 60_000

/**
 * Repeats `step` until it returns false, the signal is aborted or the client is closed. Continues after lost connections and in
 * the client's next session. Rejects with any other error, because a retry would not cure it.
 */
export async function keepRunning(zk: ZooKeeper, signal: AbortSignal, step: () => Promise<boolean>): Promise<void> {
  try {
    for (let failures = 0; !signal.aborted; ) {
      try {
        if (!(await step())) return
        failures = 0
      } catch (error) {
        if (signal.aborted || !(isTransient(error) || isSessionOver(error))) throw error
        await recover(zk, signal, ++failures)
      }
    }
  } catch (error) {
    if (!signal.aborted && !isZooKeeperError(error, 'CLOSED')) throw error
  }
}

/** The default delay after a handler has failed. Jitter shortens it by up to half, which spreads jobs that failed together. */
export function backoffMs(zk: ZooKeeper, attempt: number): number {
  return Math.min(BACKOFF_MS_MAX, BACKOFF_MS * 2 ** (attempt - 1)) * (1 - zk.runtime.random.next() / 2)
}
