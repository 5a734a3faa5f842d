import { whenAborted } from '../abort-listeners.ts'
import { normalizeDeadlineMs } from '../argument-values.ts'
import { isZooKeeperError, ZooKeeperError } from '../errors.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import { isConnectedState, isFinalState } from '../state.ts'
import type { Session } from './session.ts'

/** Options that limit how long `connect` waits. */
export interface ConnectOptions {
  /** Makes `connect` reject with `ABORTED`. */
  readonly signal?: AbortSignal
  /**
   * Milliseconds until the call rejects with `TIMEOUT`, or `Infinity`. Without a deadline or signal, the function `connect` waits
   * for 30 seconds or one session timeout, whichever is longer, and the method `connect` waits indefinitely.
   */
  readonly deadlineMs?: number
}

/** Starts connecting and resolves when connected. Rejects if the session ends, the deadline passes or the signal is aborted. */
export function untilConnected(session: Session, { signal, deadlineMs }: ConnectOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const limitMs = normalizeDeadlineMs(deadlineMs)
    const settle = (error: ZooKeeperError | null): void => {
      timer?.cancel()
      stopListening()
      unsubscribe()
      if (error === null) resolve()
      else reject(error)
    }
    const onAbort = (): void => {
      settle(new ZooKeeperError('ABORTED', 'connect: aborted by the caller (ABORTED)', { cause: signal?.reason }))
    }
    const check = (): void => {
      if (isConnectedState(session.state)) settle(null)
      else if (isFinalState(session.state)) settle(overError(session))
    }
    const timer = afterDeadline(session.settings.runtime, limitMs, () => settle(lateError(session, limitMs ?? 0)))
    const unsubscribe = session.stateEmitter.onState(check)
    const stopListening = whenAborted(signal, onAbort)
    session.start(limitMs)
    if (signal?.aborted === true) onAbort()
    else check()
  })
}

function lateError(session: Session, limitMs: number): ZooKeeperError {
  const cause = session.lastError ?? undefined
  const reason =
    session.connectErrors === ''
      ? ''
      : `; the last attempt${session.connectErrors.includes('; ') ? 's' : ''}: ${session.connectErrors}`
  return new ZooKeeperError('TIMEOUT', `connect: no server granted a session within ${limitMs} ms${reason} (TIMEOUT)`, { cause })
}

function overError(session: Session): ZooKeeperError {
  const cause = session.finalCause ?? undefined
  if (!isZooKeeperError(cause)) return new ZooKeeperError('CLOSED', 'connect: the client is closed (CLOSED)', { cause })
  // A shared error would collect the stack frames of all callers.
  return new ZooKeeperError(cause.code, cause.message, cause)
}
