// The sessions of signed-in operators. A session starts with the password, or with the token that the server logs at startup. An
// HttpOnly cookie identifies it afterwards.
//
// Sessions are kept in memory. If a password is configured, the cookies are signed, and a session survives a restart, although it
// loses its added identities.

import type { Identity } from '@tskeeper/core'
import type { Clock, Random } from '../../runtime/runtime.ts'
import { isSameSecret } from '../../security/auth/hash.ts'
import { generateUrlSafeSecret } from './console-access.ts'

/** Beyond this number, the least recently used session is ended. */
const SESSIONS_MAX = 64
/** A session expires after this long without a request. */
export const CONSOLE_SESSION_IDLE_MS_MAX: number = 12 * 60 * 60 * 1000

export interface ConsoleSession {
  readonly id: string
  /** The identities used to read the tree, in addition to `world:anyone`. The array is replaced, never mutated. */
  identities: readonly Identity[]
  /** The `user:password` pairs of these identities. Other members verify them again. */
  credentials: readonly string[]
  lastSeenMs: number
  /** The session began before this server's last start. */
  readonly isResumed: boolean
  /** The API calls in progress. `isPersonal` is set if a call's response depends on the session's `identities`. */
  readonly calls: Set<{ readonly isPersonal: boolean; readonly stop: () => void }>
}

export class ConsoleSessions {
  private readonly password: string
  private readonly clock: Clock
  private readonly random: Random
  /** Ordered from least to most recently used. */
  private readonly sessions = new Map<string, ConsoleSession>()

  constructor(password: string, clock: Clock, random: Random) {
    this.password = password
    this.clock = clock
    this.random = random
  }

  /** A new session, or null if the password is wrong. */
  begin(password: string): ConsoleSession | null {
    return isSameSecret(password, this.password) ? this.add(null) : null
  }

  /**
   * Adds a session for an operator who is already authenticated. `resumedId` is its id from before a restart, or null for a new
   * id.
   */
  add(resumedId: string | null): ConsoleSession {
    const id = resumedId ?? generateUrlSafeSecret(this.random)
    const lastSeenMs = this.clock.monotonicMs()
    const session: ConsoleSession = {
      id,
      identities: [],
      credentials: [],
      lastSeenMs,
      isResumed: resumedId !== null,
      calls: new Set(),
    }
    this.sessions.set(id, session)
    const [oldest = session] = this.sessions.values()
    if (this.sessions.size > SESSIONS_MAX) this.end(oldest)
    return session
  }

  /** Looks up a session by the id in its cookie and renews it. Returns null if it is unknown or expired. */
  find(id: string): ConsoleSession | null {
    const session = this.sessions.get(id)
    if (session === undefined || this.endIfIdle(session)) return null
    session.lastSeenMs = this.clock.monotonicMs()
    this.sessions.delete(id)
    this.sessions.set(id, session)
    return session
  }

  /** Ends the session and returns true if it has been idle for too long. */
  endIfIdle(session: ConsoleSession): boolean {
    const isIdle = this.clock.monotonicMs() - session.lastSeenMs > CONSOLE_SESSION_IDLE_MS_MAX
    if (isIdle) this.end(session)
    return isIdle
  }

  /** Ends the session and its open streams. */
  end(session: ConsoleSession): void {
    this.sessions.delete(session.id)
    for (const call of session.calls) call.stop()
  }
}
