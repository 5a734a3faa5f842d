// The session lifecycle: creation, expiry and close. A standalone server or a leader tracks all sessions. A learner tracks only those
// of its own clients, and expires none. A member without a leader keeps the sessions that it has.

import { LOCAL_SESSION_OWNER, type Session, type SessionIdleTimes } from '@tskeeper/core'
import { hexText, type Logger } from '@tskeeper/protocol/basics'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { WritePath } from '../writes/write-path.ts'
import { ConnectQueue, type ConnectQueueDeps, type PendingConnectRequest } from './connect-queue.ts'
import { SessionExpiry } from './session-expiry.ts'
import type { SessionJournal } from './session-journal.ts'
import { SessionOpLimiter } from './session-op-limiter.ts'
import { WaitingSessionKeepalive, type WaitingSessionKeepaliveDeps } from './waiting-session-keepalive.ts'

/** The leader's interface for a learner's queries about sessions. */
export interface LeaderSessionApi {
  /** Asks whether the session is alive. If so, it moves to this server. The answer arrives in `SessionHandshakeHandler.revalidated`. */
  revalidate(sessionId: bigint, timeoutMs: number): void
  /** The session's client has disconnected. Its recent activity must still be reported to the leader. */
  leftBehind(sessionId: bigint, timeoutMs: number): void
  /** Keeps the sessions of queued connect requests alive, without moving them to this server. */
  reportWaiting(attempts: readonly PendingConnectRequest[]): void
}

export interface SessionServiceDeps extends WaitingSessionKeepaliveDeps, ConnectQueueDeps {
  /** The idle times of sessions, which are carried across a failover. Null unless this server is an ensemble member. */
  readonly idleTimes: SessionIdleTimes | null
  readonly logger: Logger
  readonly metrics: ServerMetrics
  readonly writes: WritePath
  /** Null if the server keeps no journal. */
  readonly journal: SessionJournal | null
  /** True for a member of an ensemble, which has no leader until `attach`. */
  readonly needsLeader: boolean
}

export class SessionService {
  readonly waits: WaitingSessionKeepalive
  readonly connects: ConnectQueue
  private readonly expiries: SessionOpLimiter
  private readonly deps: SessionServiceDeps
  /** On a learner, the leader's session API. Null if this server tracks all sessions itself, or has no leader. */
  leaderSessions: LeaderSessionApi | null = null
  isLeaderless: boolean
  readonly expiry: SessionExpiry

  constructor(deps: SessionServiceDeps) {
    this.deps = deps
    this.isLeaderless = deps.needsLeader
    const { writes, sessionsPerCommit } = deps
    this.connects = new ConnectQueue(Scheduler.of(deps), deps)
    // Sessions must expire as fast as all members together create them, because all their clients may disappear.
    this.expiries = new SessionOpLimiter(
      writes,
      () => sessionsPerCommit,
      () => this.reschedule(),
    )
    this.waits = new WaitingSessionKeepalive(deps, this.connects, (attempts) => this.keepAlive(attempts))
    this.expiry = new SessionExpiry(
      deps.tracker,
      deps.clock,
      deps.timers,
      (session, nowMs) => this.expired(session, nowMs),
      deps.journal,
    )
    this.expiry.available = () => this.expiries.available
  }

  /**
   * Sets the monotonic time before which no session expires. A leader learns of most activity through its learners, so after a
   * pause of its own it must give them time to report.
   */
  set expiresFromMs(expiresFromMs: () => number) {
    this.expiry.expiresFromMs = expiresFromMs
  }

  /** Makes each expiry wait for the I/O threads' activity reports, which may be late after a process pause. */
  set afterReports(afterReports: (done: () => void) => void) {
    this.expiry.afterReports = afterReports
    if (this.deps.local !== null) this.deps.local.afterReports = afterReports
  }

  /** Starts expiring sessions. */
  start(): void {
    this.expiry.start()
  }

  /** Call after other code has added or touched sessions, because one of them may now be due first. */
  reschedule(): void {
    this.expiry.reschedule()
  }

  stop(): void {
    this.deps.local?.stop()
    this.deps.leases.stop()
    this.waits.stop()
    this.expiry.stop()
  }

  // --- failover --------------------------------------------------------------------------------

  /** The member has lost its leader. The caller must have closed the connections of local and half-created sessions. */
  detach(): void {
    this.leaderSessions = null
    this.isLeaderless = true
    this.expiry.stop()
    this.expiries.clear()
    this.connects.clear()
    this.deps.local?.clear()
    this.forgetUnconnected()
  }

  /** The member has a leader again. `leaderSessions` is null if the member itself leads. */
  attach(leaderSessions: LeaderSessionApi | null): void {
    this.forgetUnconnected()
    this.leaderSessions = leaderSessions
    this.isLeaderless = false
  }

  /** Drops sessions without an open connection. That also cancels expiries and closes that the lost leader has not committed. */
  private forgetUnconnected(): void {
    const { tracker } = this.deps
    for (const session of [...tracker.sessions()]) {
      if (session.attachment?.isOpen === true) continue
      if (session.attachment !== null) this.disconnect(session.attachment)
      tracker.remove(session.id)
    }
  }

  /** Closes a connection, and does not report its session's last activity to the leader. */
  disconnect(connection: ClientConnection, how: 'destroy' | 'end' = 'destroy'): void {
    const { session } = connection
    connection.session = null
    connection[how]()
    if (session?.attachment !== connection) return
    session.attachment = null
    this.deps.idleTimes?.disconnected(session, this.deps.clock.monotonicMs())
    this.deps.journal?.gone(connection, session, 'server')
  }

  // --- creating and closing --------------------------------------------------------------------

  /** Counts queued connect requests as activity of their sessions. */
  keepAlive(attempts: readonly PendingConnectRequest[]): void {
    const { tracker, clock } = this.deps
    const resuming = attempts.filter(({ sessionId }) => sessionId !== 0n)
    if (this.leaderSessions === null) for (const { sessionId } of resuming) tracker.touchWaiting(sessionId, clock.monotonicMs())
    else if (resuming.length > 0) this.leaderSessions.reportWaiting(resuming)
  }

  createGlobal(connection: ClientConnection, sessionId: bigint, timeoutMs: number, isAnswered: boolean): void {
    const { tracker, clock, writes } = this.deps
    const nowMs = clock.monotonicMs()
    const session = tracker.add(sessionId, timeoutMs, nowMs)
    session.owner = LOCAL_SESSION_OWNER
    session.attachment = connection
    connection.session = session
    // The lease can start now, because the client gets no response until the commit of its createSession has confirmed the lease.
    this.deps.leases.begin(session, nowMs)
    this.deps.idleTimes?.created(sessionId, nowMs)
    writes.submitCreateSession(isAnswered ? connection : null, session, clock.nowMs(), nowMs)
    this.expiry.watch(session)
  }

  /** Turns a local session into a global one with the same id. The client's next write follows the createSession. */
  upgrade(connection: ClientConnection, session: Session<ClientConnection>): void {
    this.deps.logger.info(`Upgrading session ${hexText(session.id)}`)
    this.deps.local?.remove(session.id)
    this.createGlobal(connection, session.id, session.timeoutMs, false)
  }

  /** Call after answering the closeSession of a local session. */
  closedLocally(connection: ClientConnection, session: Session<ClientConnection>): void {
    this.deps.local?.remove(session.id)
    connection.session = null
    connection.isClosedByClient = true
    connection.endAfterQueue()
  }

  /** The session's connection has closed. A learner stops tracking the session. */
  detached(session: Session<ClientConnection>): void {
    const { leaderSessions } = this
    this.deps.idleTimes?.disconnected(session, this.deps.clock.monotonicMs())
    if (leaderSessions === null || session.isLocal) return
    // Report the session to the leader only if it has new activity. Otherwise the report would just delay its expiry.
    if (session.isRenewalDue) leaderSessions.leftBehind(session.id, session.timeoutMs)
    if (!session.isClosing) this.deps.tracker.remove(session.id)
  }

  /** Handles a client's closeSession request. */
  close(connection: ClientConnection, session: Session<ClientConnection>, { xid, arrivedMs }: RequestCursor): void {
    this.deps.tracker.markClosing(session)
    connection.isCloseRequested = true
    connection.queue.pushMark()
    this.deps.writes.submitCloseSession(connection, session.id, xid, this.deps.clock.nowMs(), arrivedMs)
  }

  /**
   * Called when a closeSession has been applied. If its client requested the close, its connection ends after the reply. Otherwise
   * the session is returned, for `SessionHandshakeHandler.dismiss`.
   */
  closed(sessionId: bigint, requester: ClientConnection | null, reply: (() => void) | null): Session<ClientConnection> | null {
    this.deps.idleTimes?.forget(sessionId)
    const session = this.deps.tracker.remove(sessionId)
    if (requester !== null && reply !== null) {
      reply()
      requester.session = null
      // The connection may now close before the session object is dropped, so the session must not refer to it.
      if (session?.attachment === requester) session.attachment = null
      requester.isClosedByClient = true
      requester.endAfterQueue()
      return null
    }
    return session
  }

  // --- expiry ----------------------------------------------------------------------------------

  private expired(session: Session<ClientConnection>, nowMs: number): void {
    const { clock, logger, metrics, writes, journal } = this.deps
    metrics.sessions.expired++
    journal?.expired(session, 'silence')
    logger.info(`Expiring session ${hexText(session.id)}, timeout of ${session.timeoutMs}ms exceeded`)
    writes.submitCloseSession(null, session.id, 0, clock.nowMs(), nowMs)
    this.expiries.add()
  }

  /**
   * Expires a session on an operator's request, and calls `done` once that is applied here. False if this server cannot expire
   * it.
   */
  expireEarly(sessionId: bigint, done: () => void): boolean {
    const session = this.deps.tracker.get(BigInt.asIntN(64, sessionId))
    if (!this.expiry.isRunning || session === null || session.isClosing) return false
    this.expireNow(session, 'on request')
    this.deps.writes.whenApplied(done)
    return true
  }

  expireNow(session: Session<ClientConnection>, why: string): void {
    const { tracker, clock, logger, metrics, writes, journal } = this.deps
    metrics.sessions.expired++
    journal?.expired(session, 'operator')
    logger.info(`Expiring session ${hexText(session.id)} ${why}`)
    tracker.markClosing(session)
    writes.submitCloseSession(null, session.id, 0, clock.nowMs(), clock.monotonicMs())
  }
}
