// The exchanges of a SASL mechanism, as the client port and the members' ports use them. DIGEST-MD5 answers at once. Kerberos
// answers with promises, because its library runs in another process.

import { SaslError } from '@tskeeper/protocol/sasl'

export type SaslToken = Uint8Array | null

/** The accepting side of one login. A step that fails throws or rejects with a `SaslError`. */
export interface SaslServerExchange {
  /** The authenticated user, or null until the exchange is complete. */
  readonly username: string | null
  step(token: SaslToken): SaslToken | Promise<SaslToken>
}

/** The connecting side of one login. */
export interface SaslClientExchange {
  start(): SaslToken | Promise<SaslToken>
  /** Returns null when the exchange is complete. */
  step(token: SaslToken): SaslToken | Promise<SaslToken>
  /** Called if the other side refuses the login. Returns the reason for the log. */
  refused(): string
}

/** Starts an exchange. A step may be dropped once `isOpen` returns false. */
export type SaslAcceptor = (isOpen: () => boolean) => SaslServerExchange

/** The login could not be checked, so the other side should try again. */
export class TemporarySaslError extends SaslError {}

/** Runs a step, and returns its `SaslError` as a value. */
export function trySaslStep(step: () => SaslToken | Promise<SaslToken>): SaslToken | SaslError | Promise<SaslToken | SaslError> {
  try {
    const result = step()
    return result instanceof Promise ? result.catch(asValue) : result
  } catch (error) {
    return asValue(error)
  }
}

function asValue(error: unknown): SaslError {
  if (error instanceof SaslError) return error
  throw error
}

const REPEAT_WINDOW_MS = 60_000
const REPEATS_MAX = 3
const REASONS_MAX = 50

/** Limits the log of failed logins: in each minute, a few lines for each reason. A client that cannot log in retries at once. */
export class AuthFailureLogLimiter {
  private readonly nowMs: () => number
  private readonly counts = new Map<string, number>()
  private windowEndMs = Number.NEGATIVE_INFINITY

  constructor(nowMs: () => number) {
    this.nowMs = nowMs
  }

  /** Counts a failure. Returns true if it should be logged only at the debug level. */
  isRepeat(reason: string): boolean {
    if (this.nowMs() >= this.windowEndMs) {
      this.counts.clear()
      this.windowEndMs = this.nowMs() + REPEAT_WINDOW_MS
    }
    const count = this.counts.get(reason) ?? 0
    if (count === REPEATS_MAX || (count === 0 && this.counts.size === REASONS_MAX)) return true
    this.counts.set(reason, count + 1)
    return false
  }
}
