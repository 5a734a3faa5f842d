// Local sessions are known only to this server. They begin and end without a transaction, own no ephemeral nodes, and cannot move
// to another server. In read-only mode, all sessions are local.

import { LOCAL_SESSION_OWNER, type Session, SessionTracker } from '@tskeeper/core'
import { hexText, type Logger } from '@tskeeper/protocol/basics'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { Clock, Timers } from '../runtime/runtime.ts'
import { SessionExpiry } from './session-expiry.ts'

/** When a local session creates an ephemeral node, the server refuses it, upgrades the session, or treats the request like any write. */
export type LocalEphemeralPolicy = 'refuse' | 'upgrade' | 'pass'

export interface LocalSessionsDeps {
  readonly tickMs: number
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly ephemerals: LocalEphemeralPolicy
  /** Called after a session has expired. */
  readonly onExpired: () => void
}

export class LocalSessions {
  readonly tracker: SessionTracker<ClientConnection>
  readonly ephemerals: LocalEphemeralPolicy
  private readonly deps: LocalSessionsDeps
  private readonly expiry: SessionExpiry

  constructor(deps: LocalSessionsDeps) {
    const { clock, timers, tickMs } = deps
    this.deps = deps
    this.ephemerals = deps.ephemerals
    this.tracker = new SessionTracker<ClientConnection>(tickMs)
    this.expiry = new SessionExpiry(this.tracker, clock, timers, (session) => this.expired(session))
    this.expiry.start()
  }

  /** See `SessionExpiry.afterReports`. */
  set afterReports(afterReports: (done: () => void) => void) {
    this.expiry.afterReports = afterReports
  }

  begin(id: bigint, timeoutMs: number, connection: ClientConnection): Session<ClientConnection> {
    const session = this.tracker.add(id, timeoutMs, this.deps.clock.monotonicMs())
    session.isLocal = true
    session.owner = LOCAL_SESSION_OWNER
    session.attachment = connection
    this.expiry.watch(session)
    return session
  }

  /** Resumes a local session; null if it does not exist. */
  resume(id: bigint, timeoutMs: number): Session<ClientConnection> | null {
    const session = this.tracker.get(id)
    if (session === null || !this.tracker.resume(session, timeoutMs, LOCAL_SESSION_OWNER, this.deps.clock.monotonicMs()))
      return null
    this.expiry.watch(session)
    return session
  }

  remove(id: bigint): void {
    this.tracker.remove(id)
  }

  /** Forgets all sessions, because the server's role has ended. */
  clear(): void {
    for (const { id } of [...this.tracker.sessions()]) this.tracker.remove(id)
  }

  /** Stops expiring sessions. */
  stop(): void {
    this.expiry.stop()
  }

  private expired(session: Session<ClientConnection>): void {
    this.deps.logger.info(`Expiring local session ${hexText(session.id)}, timeout of ${session.timeoutMs}ms exceeded`)
    this.tracker.remove(session.id)
    const connection = session.attachment
    if (connection !== null) {
      connection.session = null
      connection.destroy()
    }
    this.deps.onExpired()
  }
}
