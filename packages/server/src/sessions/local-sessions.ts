// Local sessions are known only to this server. They begin and end without a transaction, own no ephemeral nodes, and cannot move
// to another server. In read-only mode, all sessions are local.

import { LOCAL_SESSION_OWNER, type Session, SessionTracker } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../config/server-config.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { ServerContext } from '../context/server-context.ts'
import { SessionExpiry } from './session-expiry.ts'

/** When a local session creates an ephemeral node, the server refuses it, upgrades the session, or treats the request like any write. */
export type LocalEphemeralPolicy = 'refuse' | 'upgrade' | 'pass'

/** Null if every session is global. */
export function localEphemeralPolicyOf(
  { isDistributed, quorum }: ServerConfig,
  isReadOnly: boolean,
): LocalEphemeralPolicy | null {
  if (isReadOnly) return 'pass'
  if (!isDistributed || !quorum.areLocalSessionsEnabled) return null
  return quorum.areLocalSessionsUpgraded ? 'upgrade' : 'refuse'
}

export class LocalSessions {
  readonly tracker: SessionTracker<ClientConnection>
  readonly ephemerals: LocalEphemeralPolicy
  private readonly context: ServerContext
  private readonly expiry: SessionExpiry

  constructor(context: ServerContext, ephemerals: LocalEphemeralPolicy, threads: IoThreads | null) {
    this.context = context
    this.ephemerals = ephemerals
    this.tracker = new SessionTracker<ClientConnection>(context.config.tickTimeMs)
    this.expiry = new SessionExpiry({
      tracker: this.tracker,
      runtime: context.runtime,
      threads,
      journal: null,
      available: () => Number.POSITIVE_INFINITY,
      onExpired: (session) => this.expired(session),
    })
    this.expiry.start()
  }

  begin(id: bigint, timeoutMs: number, connection: ClientConnection): Session<ClientConnection> {
    const session = this.tracker.add(id, timeoutMs, this.context.runtime.clock.monotonicMs())
    session.isLocal = true
    session.owner = LOCAL_SESSION_OWNER
    session.attachment = connection
    this.expiry.watch(session)
    return session
  }

  /** Resumes a local session; null if it does not exist. */
  resume(id: bigint, timeoutMs: number): Session<ClientConnection> | null {
    const session = this.tracker.get(id)
    if (
      session === null ||
      !this.tracker.resume(session, timeoutMs, LOCAL_SESSION_OWNER, this.context.runtime.clock.monotonicMs())
    )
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
    this.context.logger.info(`Expiring local session ${hexText(session.id)}, timeout of ${session.timeoutMs}ms exceeded`)
    this.tracker.remove(session.id)
    const connection = session.attachment
    if (connection !== null) {
      connection.session = null
      connection.destroy()
    }
    this.context.metrics.sessions.expired++
  }
}
