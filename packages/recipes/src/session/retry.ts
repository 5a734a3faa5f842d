// Retries of idempotent operations across lost connections. Other operations (sequential creates, conditional writes,
// transactions) must find out for themselves whether they took effect.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { pause, unlessAborted } from './cancellation.ts'

/** The delay after the first failure. It doubles up to PAUSE_MS_MAX. */
const PAUSE_MS = 20
const PAUSE_MS_MAX = 2_000

/** Whether the same request may well succeed on the next connection, or a moment later. */
export function isTransientError(error: unknown): boolean {
  return isZooKeeperError(error) && (error.category === 'connection' || error.isRetryable)
}

/** Whether a server refused a write because of a hard quota or a full memory. */
export function isQuotaOrMemoryError(error: unknown): boolean {
  return isZooKeeperError(error, 'QUOTA_EXCEEDED') || isZooKeeperError(error, 'SYSTEM_ERROR')
}

/** Whether the error means that the session expired. A client with `renewSession` can continue in a new one. */
export function isSessionExpiredError(error: unknown): boolean {
  return isZooKeeperError(error, 'SESSION_EXPIRED') || isZooKeeperError(error, 'UNKNOWN_SESSION')
}

/**
 * Retries `attempt` after transient errors. Rejects with any other error, or with the signal's reason. An attempt in flight when
 * the signal is aborted may still take effect.
 */
export async function retryInSession<T>(zk: ZooKeeper, signal: AbortSignal | null, attempt: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures += 1) {
    signal?.throwIfAborted()
    try {
      return await expectingErrors(() => (signal === null ? attempt() : attemptUnlessAborted(zk, signal, attempt)))
    } catch (error) {
      if (!isTransientError(error)) throw error
      await backOffUntilConnected(zk, signal, failures)
    }
  }
}

/** Defers the attempt during an outage, because its request would stay in the client's queue even if the caller gives up. */
function attemptUnlessAborted<T>(zk: ZooKeeper, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
  if (zk.state !== 'suspended') return unlessAborted(signal, attempt())
  const start = async (): Promise<T> => {
    signal.throwIfAborted()
    return expectingErrors(attempt)
  }
  let withdraw = (): void => {}
  const result = new Promise<T>((resolve) => {
    withdraw = hooksOf(zk).defer(() => resolve(start()))
  })
  return unlessAborted(signal, result).finally(withdraw)
}

/** Like `retryInSession`, but also continues in the client's next session. For operations that do not depend on the session. */
export async function retryAcrossSessions<T>(zk: ZooKeeper, signal: AbortSignal | null, attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await retryInSession(zk, signal, attempt)
    } catch (error) {
      if (!isSessionExpiredError(error)) throw error
      await untilConnected(zk, signal)
    }
  }
}

/** A delay that is `firstMs` after the first failure, and doubles with each further one. */
export function exponentialDelayMs(firstMs: number, maxMs: number, failures: number): number {
  return Math.min(maxMs, firstMs * 2 ** (failures - 1))
}

/** Backs off exponentially, and then waits for a connection. Rejects if the client will never have one. */
export async function backOffUntilConnected(zk: ZooKeeper, signal: AbortSignal | null, failures: number): Promise<void> {
  const full = exponentialDelayMs(PAUSE_MS, PAUSE_MS_MAX, failures)
  await pause(zk, full / 2 + (zk.runtime.random.next() * full) / 2, signal)
  await untilConnected(zk, signal)
}

/** Resolves when the client is connected. Rejects if its session has ended and is not renewed. */
export async function untilConnected(zk: ZooKeeper, signal: AbortSignal | null): Promise<void> {
  if (zk.state === 'connected') return signal?.throwIfAborted()
  const connecting = expectingErrors(() => zk.connect(signal === null ? {} : { signal }))
  await unlessAborted(signal, connecting)
}

/** Whether the session is over, and no other has begun. */
export function isClientTerminated(zk: ZooKeeper): boolean {
  return zk.state === 'expired' || zk.state === 'closed' || zk.state === 'auth-failed'
}

/** The error that says how the client's session ended. */
export function sessionEndError(zk: ZooKeeper): ZooKeeperError {
  switch (zk.state) {
    case 'closed':
      return new ZooKeeperError('CLOSED', 'the client has been closed')
    case 'auth-failed':
      return new ZooKeeperError('AUTH_FAILED', 'a server refused the credentials of the client')
    default:
      return new ZooKeeperError(
        'SESSION_EXPIRED',
        'the session has expired; create a new client, or connect with { renewSession: true }',
      )
  }
}
