// The sessions of signed-in operators. A session starts with the password, or with the token that the server logs at startup. An
// HttpOnly cookie identifies it afterwards.
//
// Sessions are kept in memory. If a password is configured, the cookies are signed, and a session survives a restart, although it
// loses its added identities.
//
// A sign-in spans members: it has one session, with its own cookie, at each member that the browser has visited.

import type { Identity } from '@tskeeper/core'
import type { Clock, Random } from '../../runtime/runtime.ts'
import { generateUrlSafeSecret } from './console-access.ts'

/** Beyond this number, the least recently used session is ended. */
const SESSIONS_MAX = 64
/** A session expires after this long without a request. */
export const CONSOLE_SESSION_IDLE_MS_MAX: number = 12 * 60 * 60 * 1000

export interface ConsoleSession {
  /** The secret in the cookie. */
  readonly id: string
  /** Shared by the sessions of one sign-in at all members, so that a sign-out ends them all. It grants no access. */
  readonly signInId: string
  /** The identities used to read the tree, in addition to `world:anyone`. The array is replaced, never mutated. */
  identities: readonly Identity[]
  /** The `user:password` pairs of these identities. Other members verify them again. */
  credentials: readonly string[]
  /** When the operator last removed the identities, in wall-clock time; 0 if never. */
  usersRemovedMs: number
  /** Counts the changes of the users and their passwords. */
  usersVersion: number
  lastSeenMs: number
  /** The API calls in progress. `isPersonal` is set if a call's response depends on the session's `identities`. */
  readonly calls: Set<{ readonly isPersonal: boolean; readonly stop: () => void }>
}

export class ConsoleSessions {
  private readonly clock: Clock
  private readonly random: Random
  /** Ordered from least to most recently used. */
  private readonly sessions = new Map<string, ConsoleSession>()

  constructor(clock: Clock, random: Random) {
    this.clock = clock
    this.random = random
  }

  /** Adds a session for an operator who is already authenticated. A session from before a restart keeps its `id`. */
  add(signInId: string = generateUrlSafeSecret(this.random), id: string = generateUrlSafeSecret(this.random)): ConsoleSession {
    const lastSeenMs = this.clock.monotonicMs()
    const session: ConsoleSession = {
      id,
      signInId,
      identities: [],
      credentials: [],
      usersRemovedMs: 0,
      usersVersion: 0,
      lastSeenMs,
      calls: new Set(),
    }
    this.sessions.set(id, session)
    const [oldest = session] = this.sessions.values()
    if (this.sessions.size > SESSIONS_MAX) this.end(oldest)
    return session
  }

  /** Ends the session `oldId`, if any, and adds one with a new id. Within one sign-in, the users move to the new session. */
  replace(oldId: string, signInId?: string): ConsoleSession {
    const old = this.find(oldId)
    if (old !== null) this.end(old)
    const session = this.add(signInId ?? old?.signInId)
    if (old?.signInId !== session.signInId) return session
    const { identities, credentials, usersRemovedMs, usersVersion } = old
    return Object.assign(session, { identities, credentials, usersRemovedMs, usersVersion })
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

  endSignIn(signInId: string): void {
    for (const session of this.sessions.values()) if (session.signInId === signInId) this.end(session)
  }

  /** Ends the session and its open streams. */
  private end(session: ConsoleSession): void {
    this.sessions.delete(session.id)
    for (const call of session.calls) call.stop()
  }
}
