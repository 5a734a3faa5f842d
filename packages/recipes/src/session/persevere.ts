// Retries of idempotent operations across lost connections. Other operations (sequential creates, conditional writes,
// transactions) must find out for themselves whether they took effect.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { pause, unlessAborted } from './cancellation.ts'

/** The delay after the first failure. It doubles up to PAUSE_MS_MAX. */
const PAUSE_MS = 20
const PAUSE_MS_MAX = 2_000

/** Whether the same request may well succeed on the next connection, or a moment later. */
export function isTransient(error: unknown): boolean {
  return isZooKeeperError(error) && (error.category === 'connection' || error.isRetryable)
}

/** Whether a server refused a write because of a hard quota or a full memory. */
export function isOutOfRoom(error: unknown): boolean {
  return isZooKeeperError(error, 'QUOTA_EXCEEDED') || isZooKeeperError(error, 'SYSTEM_ERROR')
}

/** Whether the error means that the session expired. A client with `renewSession` can continue in a new one. */
export function isSessionOver(error: unknown): boolean {
  return isZooKeeperError(error, 'SESSION_EXPIRED') || isZooKeeperError(error, 'UNKNOWN_SESSION')
}

/**
 * Retries `attempt` after transient errors. Rejects with any other error, or with the signal's reason. An attempt in flight when
 * the signal is aborted may still take effect.
 */
export async function persevere<T>(zk: ZooKeeper, signal: AbortSignal | null, attempt: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures += 1) {
    signal?.throwIfAborted()
    try {
      return await unlessAborted(signal, attempt())
    } catch (error) {
      if (!isTransient(error)) throw error
      await recover(zk, signal, failures)
    }
  }
}

/** Like `persevere`, but also continues in the client's next session. For operations that do not depend on the session. */
export async function persevereAcrossSessions<T>(
  zk: ZooKeeper,
  signal: AbortSignal | null,
  attempt: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await persevere(zk, signal, attempt)
    } catch (error) {
      if (!isSessionOver(error)) throw error
      await untilConnected(zk, signal)
    }
  }
}

/** Backs off exponentially, and then waits for a connection. Rejects if the client will never have one. */
export async function recover(zk: ZooKeeper, signal: AbortSignal | null, failures: number): Promise<void> {
  const full = Math.min(PAUSE_MS_MAX, PAUSE_MS * 2 ** Math.min(failures - 1, 20))
  await pause(zk, full / 2 + (zk.runtime.random.next() * full) / 2, signal)
  await untilConnected(zk, signal)
}

/** Resolves when the client is connected. Rejects if its session has ended and is not renewed. */
export async function untilConnected(zk: ZooKeeper, signal: AbortSignal | null): Promise<void> {
  await unlessAborted(signal, zk.connect(signal === null ? {} : { signal }))
}

/** Whether the session is over, and no other has begun. */
export function isFinal(zk: ZooKeeper): boolean {
  return zk.state === 'expired' || zk.state === 'closed' || zk.state === 'auth-failed'
}

/** The error that says how the client's session ended. */
export function endOf(zk: ZooKeeper): ZooKeeperError {
  switch (zk.state) {
    case 'closed':
      return new ZooKeeperError('CLOSED', 'the client has been closed')
    case 'auth-failed':
      return new ZooKeeperError('AUTH_FAILED', 'a server refused the credentials of the client')
    default:
      return new ZooKeeperError('SESSION_EXPIRED', 'the session has expired')
  }
}
