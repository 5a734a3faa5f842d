// The session lifecycle: creation, expiry and close. A standalone server or a leader tracks all sessions. A learner tracks only those
// of its own clients, and expires none. A member without a leader keeps the sessions that it has.

import { LOCAL_SESSION_OWNER, type Session, type SessionTracker } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Clock } from '../runtime/runtime.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import { SESSION_APPLY_COST } from '../writes/write-apply-cost.ts'
import { ConnectQueue, type PendingConnectRequest } from './connect-queue.ts'
import type { ServingContext } from './serving-context.ts'
import { SessionExpiry } from './session-expiry.ts'
import { SessionOpLimiter } from './session-op-limiter.ts'
import { WaitingSessionKeepalive } from './waiting-session-keepalive.ts'

/** The leader's interface for a learner's queries about sessions. */
export interface LeaderSessionApi {
  /** Asks whether the session is alive. If so, it moves to this server. The answer arrives in `SessionHandshakeHandler.revalidated`. */
  revalidate(sessionId: bigint, timeoutMs: number): void
  /** The session's client has disconnected. Its recent activity must still be reported to the leader. */
  leftBehind(sessionId: bigint, timeoutMs: number): void
  /** Keeps the sessions of queued connect requests alive, without moving them to this server. */
  reportWaiting(attempts: readonly PendingConnectRequest[]): void
}

/** How a leader delays expiries, because it learns of most client activity through its learners. */
export interface LeaderExpiryRules extends Pick<SessionTracker<ClientConnection>, 'unheardUntilMs' | 'onWaiting'> {
  /** Returns the monotonic time before which no session expires. After a pause of its own, a leader gives its learners time to report. */
  readonly expiresFromMs: () => number
}

export class SessionService {
  readonly waits: WaitingSessionKeepalive
  readonly connects: ConnectQueue
  private readonly expiries: SessionOpLimiter
  private readonly context: ServingContext
  private readonly clock: Clock
  /** On a learner, the leader's session API. Null if this server tracks all sessions itself, or has no leader. */
  leaderSessions: LeaderSessionApi | null = null
  isLeaderless: boolean
  readonly expiry: SessionExpiry

  constructor(context: ServingContext) {
    this.context = context
    this.clock = context.runtime.clock
    const { runtime, member, tracker, commits, writes } = context
    this.isLeaderless = member !== null
    const sessionsPerCommit = commits.loadMax / SESSION_APPLY_COST
    this.connects = new ConnectQueue(Scheduler.of(runtime), {
      writes,
      sessionsPerCommit,
      memberCount: () => member?.memberCount ?? 1,
      connectCount: () => commits.connectCount,
    })
    // Sessions must expire as fast as all members together create them, because all their clients may disappear.
    this.expiries = new SessionOpLimiter(
      writes,
      () => sessionsPerCommit,
      () => this.reschedule(),
    )
    this.waits = new WaitingSessionKeepalive(context, this.connects, (attempts) => this.keepAlive(attempts))
    this.expiry = new SessionExpiry({
      tracker,
      runtime,
      threads: context.endpoints.threads,
      journal: context.sessionJournal,
      available: () => this.expiries.available,
      onExpired: (session, nowMs) => this.expired(session, nowMs),
    })
  }

  /** Starts expiring sessions. A standalone server passes no rules. */
  start(rules?: LeaderExpiryRules): void {
    const { tracker } = this.context
    if (rules !== undefined) {
      tracker.unheardUntilMs = rules.unheardUntilMs
      tracker.onWaiting = rules.onWaiting
    }
    this.expiry.start(rules?.expiresFromMs)
  }

  /** Call after other code has added or touched sessions, because one of them may now be due first. */
  reschedule(): void {
    this.expiry.reschedule()
  }

  stop(): void {
    this.context.local?.stop()
    this.context.leases.stop()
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
    this.context.local?.clear()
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
    const { tracker } = this.context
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
    this.context.idleTimes?.disconnected(session, this.clock.monotonicMs())
    this.context.sessionJournal?.gone(connection, session, 'server')
  }

  // --- creating and closing --------------------------------------------------------------------

  /** Counts queued connect requests as activity of their sessions. */
  keepAlive(attempts: readonly PendingConnectRequest[]): void {
    const { tracker } = this.context
    const resuming = attempts.filter(({ sessionId }) => sessionId !== 0n)
    if (this.leaderSessions === null)
      for (const { sessionId } of resuming) tracker.touchWaiting(sessionId, this.clock.monotonicMs())
    else if (resuming.length > 0) this.leaderSessions.reportWaiting(resuming)
  }

  createGlobal(connection: ClientConnection, sessionId: bigint, timeoutMs: number, isAnswered: boolean): void {
    const { tracker, writes } = this.context
    const nowMs = this.clock.monotonicMs()
    const session = tracker.add(sessionId, timeoutMs, nowMs)
    session.owner = LOCAL_SESSION_OWNER
    session.attachment = connection
    connection.session = session
    // The lease can start now, because the client gets no response until the commit of its createSession has confirmed the lease.
    this.context.leases.begin(session, nowMs)
    this.context.idleTimes?.created(sessionId, nowMs)
    writes.submitCreateSession(isAnswered ? connection : null, session, this.clock.nowMs(), nowMs)
    this.expiry.watch(session)
  }

  /** Turns a local session into a global one with the same id. The client's next write follows the createSession. */
  upgrade(connection: ClientConnection, session: Session<ClientConnection>): void {
    this.context.logger.info(`Upgrading session ${hexText(session.id)}`)
    this.context.local?.remove(session.id)
    this.createGlobal(connection, session.id, session.timeoutMs, false)
  }

  /** Call after answering the closeSession of a local session. */
  closedLocally(connection: ClientConnection, session: Session<ClientConnection>): void {
    this.context.local?.remove(session.id)
    connection.session = null
    connection.isClosedByClient = true
    connection.endAfterQueue()
  }

  /** The session's connection has closed. A learner stops tracking the session. */
  detached(session: Session<ClientConnection>): void {
    const { leaderSessions } = this
    this.context.idleTimes?.disconnected(session, this.clock.monotonicMs())
    if (leaderSessions === null || session.isLocal) return
    // Report the session to the leader only if it has new activity. Otherwise the report would just delay its expiry.
    if (session.isRenewalDue) leaderSessions.leftBehind(session.id, session.timeoutMs)
    if (!session.isClosing) this.context.tracker.remove(session.id)
  }

  /** Handles a client's closeSession request. */
  close(connection: ClientConnection, session: Session<ClientConnection>, { xid, arrivedMs }: RequestCursor): void {
    this.context.tracker.markClosing(session)
    connection.isCloseRequested = true
    connection.queue.pushMark()
    this.context.writes.submitCloseSession(connection, session.id, xid, this.clock.nowMs(), arrivedMs)
  }

  /**
   * Called when a closeSession has been applied. If its client requested the close, its connection ends after the reply. Otherwise
   * the session is returned, for `SessionHandshakeHandler.dismiss`.
   */
  closed(sessionId: bigint, requester: ClientConnection | null, reply: (() => void) | null): Session<ClientConnection> | null {
    this.context.idleTimes?.forget(sessionId)
    const session = this.context.tracker.remove(sessionId)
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
    const { logger, metrics, writes, sessionJournal } = this.context
    metrics.sessions.expired++
    sessionJournal?.expired(session, 'silence')
    logger.info(`Expiring session ${hexText(session.id)}, timeout of ${session.timeoutMs}ms exceeded`)
    writes.submitCloseSession(null, session.id, 0, this.clock.nowMs(), nowMs)
    this.expiries.add()
  }

  /**
   * Expires a session on an operator's request, and calls `done` once that is applied here. False if this server cannot expire
   * it.
   */
  expireEarly(sessionId: bigint, done: () => void): boolean {
    const session = this.context.tracker.get(BigInt.asIntN(64, sessionId))
    if (!this.expiry.isRunning || session === null || session.isClosing) return false
    this.expireNow(session, 'on request')
    this.context.writes.whenApplied(done)
    return true
  }

  expireNow(session: Session<ClientConnection>, why: string): void {
    const { tracker, logger, metrics, writes, sessionJournal } = this.context
    metrics.sessions.expired++
    sessionJournal?.expired(session, 'operator')
    logger.info(`Expiring session ${hexText(session.id)} ${why}`)
    tracker.markClosing(session)
    writes.submitCloseSession(null, session.id, 0, this.clock.nowMs(), this.clock.monotonicMs())
  }
}
