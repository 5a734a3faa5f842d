// Takes a connection from its connect request to the response: admits the client, and gives it a new session or its old one. A
// learner asks the leader about sessions that move to it. A member without a leader admits no client.

import {
  hasSessionMoved,
  isNeverUsedTree,
  isZxidLostByRestore,
  LOCAL_SESSION_OWNER,
  negotiateTimeout,
  passwordMatches,
  SESSION_PASSWORD_LENGTH,
  Session,
  SessionIdSource,
  type SessionIdsInUse,
  type SessionRevalidation,
  writeSessionPassword,
} from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { type ByteReader, Op, writeConnectResponse } from '@tskeeper/protocol/server'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import type { Clock } from '../runtime/runtime.ts'
import { FutureZxidRefusals } from '../telemetry/future-zxid-refusals.ts'
import type { WritePath } from '../writes/write-path.ts'
import type { PendingConnectRequest } from './connect-queue.ts'
import { ConnectionThrottle } from './connection-throttle.ts'
import type { ServingContext } from './serving-context.ts'
import type { LeaderSessionApi, SessionService } from './session-service.ts'

/** The requests that a resumed session must wait for. */
type OlderRequests = Pick<WritePath, 'inProcess' | 'whenApplied'>

/** A connection that waits for the leader's answer about its session. */
interface PendingRevalidation {
  readonly connection: ClientConnection
  /** A placeholder session: see `WaitingSessionKeepalive.addPlaceholder`. Its lease holds only if the leader finds the session valid. */
  readonly placeholder: Session<ClientConnection>
  olderRequests: OlderRequests
}

/** ClickHouse reconnects many times a second, so the warning about its settings is logged at most this often. */
const EXTENSION_WARNING_INTERVAL_MS = 60_000
/** The position of the password's length in a connect request. */
const PASSWORD_LENGTH_AT = 24

export class SessionHandshakeHandler {
  readonly refusedZxids: FutureZxidRefusals = new FutureZxidRefusals()
  private readonly context: ServingContext
  private readonly clock: Clock
  private readonly sessions: SessionService
  private readonly ids: SessionIdSource
  /** The ids of all existing sessions, on any server. They are not assigned again. */
  private readonly idsInUse: SessionIdsInUse
  /** Null when connections are not throttled. */
  private readonly throttle: ConnectionThrottle | null
  /** The connections that wait for the leader to revalidate their session, by session id, oldest first. */
  private readonly pendingRevalidations = new Map<bigint, PendingRevalidation[]>()
  /** The connections whose clients have seen writes that a restore has lost. Their sessions end when they are resumed. */
  private readonly outdated = new WeakSet<ClientConnection>()
  /** The earliest monotonic time for the next warning about ClickHouse's protocol extensions. */
  private nextExtensionWarningMs = Number.NEGATIVE_INFINITY

  constructor(context: ServingContext, sessions: SessionService) {
    this.context = context
    this.clock = context.runtime.clock
    this.sessions = sessions
    const { config, runtime, database, tracker, local } = context
    this.ids = new SessionIdSource(context.sessionIdPrefix, this.clock.nowMs())
    this.idsInUse = { has: (id) => tracker.has(id) || database.sessions.has(id) || local?.tracker.has(id) === true }
    this.throttle =
      config.connectionMaxTokens > 0
        ? new ConnectionThrottle(config, this.clock.monotonicMs(), () => runtime.random.next())
        : null
  }

  /** While true, no client is admitted: it would conclude that its nodes were deleted, or that its session had expired. */
  get awaitsRestore(): boolean {
    return this.context.config.awaitsRestore && isNeverUsedTree(this.context.database)
  }

  logIfWaiting(): void {
    if (this.awaitsRestore) this.context.logger.warn('No client is admitted until tskeeper restore has run (awaitRestore=true)')
  }

  // ConnectRequest: int protocolVersion, long lastZxidSeen, int timeOut, long sessionId, buffer passwd, boolean readOnly (may be missing).
  /** Handles a connect request. Throws `DecodeError` if it is malformed. */
  connect(connection: ClientConnection, request: ByteReader): void {
    const { config, metrics, database, member, local, isReadOnly } = this.context
    const { warnings } = this.context.endpoints
    if (this.sessions.isLeaderless || this.awaitsRestore) return this.turnAway(connection)
    const extension = keeperExtensionIn(request)
    if (extension !== null) {
      this.refuseExtension(connection, extension)
      return
    }
    request.readInt()
    const lastZxidSeen = request.readNumber()
    const wantedTimeoutMs = request.readInt()
    const sessionId = request.readLong()
    const password = request.readBuffer()
    connection.hasReadOnlyByte = request.remaining() > 0
    const isReadOnlyWelcome = connection.hasReadOnlyByte && request.readBoolean()
    // A local session exists nowhere else, so its client may return.
    if (member?.isPartitioned === true && local?.tracker.get(sessionId) == null) return this.turnAway(connection)
    metrics.connections.connectRequests++
    if (this.throttle !== null && !this.isAdmitted(connection, this.throttle, sessionId === 0n)) return
    if (lastZxidSeen > database.lastZxid) {
      this.refusedZxids.record(lastZxidSeen, this.clock.monotonicMs())
      warnings.closed(
        'info',
        connection,
        `Refusing session request for client ${connection.name} as it has seen zxid 0x${lastZxidSeen.toString(16)} our last zxid is 0x${database.lastZxid.toString(16)} client must try another server`,
      )
      connection.destroy()
      return
    }
    if (isReadOnly && !isReadOnlyWelcome) {
      warnings.closed('info', connection, `Refusing session request from not-read-only client ${connection.name}`)
      connection.destroy()
      return
    }
    const timeoutMs = negotiateTimeout(wantedTimeoutMs, { minMs: config.minSessionTimeoutMs, maxMs: config.maxSessionTimeoutMs })
    this.sessions.waits.watch()
    if (sessionId !== 0n && this.isFromLostRange(lastZxidSeen)) this.outdated.add(connection)
    if (sessionId === 0n) this.begin(connection, timeoutMs)
    else this.resume(connection, sessionId, password, timeoutMs)
  }

  /** Whether a client that has seen `zxid` may rely on changes that a restore has undone. */
  private isFromLostRange(zxid: number): boolean {
    return isZxidLostByRestore(this.context.database, zxid)
  }

  private turnAway(connection: ClientConnection): void {
    this.context.metrics.connections.closedWhileNotServing++
    connection.destroy()
  }

  private refuseExtension(connection: ClientConnection, extension: string): void {
    const { logger } = this.context
    const nowMs = this.clock.monotonicMs()
    if (nowMs >= this.nextExtensionWarningMs) {
      this.nextExtensionWarningMs = nowMs + EXTENSION_WARNING_INTERVAL_MS
      logger.warn(
        `Closing ${connection.name}: this ClickHouse asks for a protocol that only ClickHouse Keeper supports. Remove ${extension} from the <zookeeper> section of its configuration`,
      )
    }
    connection.destroy()
  }

  /** Asks the connection throttle. A refused connection is closed without a response. */
  private isAdmitted(connection: ClientConnection, throttle: ConnectionThrottle, isNew: boolean): boolean {
    const { endpoints, metrics } = this.context
    const isAdmitted = throttle.admit(this.weightClassOf(isNew), this.clock.monotonicMs())
    metrics.connections.tokenDeficit.record(throttle.missingTokens)
    metrics.connections.dropProbability = throttle.dropProbability
    if (isAdmitted) return true
    metrics.connections.rejected++
    endpoints.warnings.closed('info', connection, `Closing ${connection.name}: refused by the connection throttle`)
    connection.destroy()
    return false
  }

  private weightClassOf(isNew: boolean): 'global' | 'local' | 'renewed' {
    if (!isNew) return 'renewed'
    return this.context.local === null ? 'global' : 'local'
  }

  private begin(connection: ClientConnection, timeoutMs: number): void {
    const { local } = this.context
    if (local === null) {
      connection.state = ConnectionState.CONNECTING
      const start = (): void => this.sessions.createGlobal(connection, this.ids.next(this.idsInUse), timeoutMs, true)
      this.sessions.connects.add({ connection, sessionId: 0n, timeoutMs, start }, false)
      return
    }
    connection.session = local.begin(this.ids.next(this.idsInUse), timeoutMs, connection)
    this.accept(connection, connection.session, true)
    connection.statistics.sent++
  }

  private resume(connection: ClientConnection, sessionId: bigint, password: Uint8Array | null, timeoutMs: number): void {
    const { database, metrics } = this.context
    metrics.sessions.revalidated++
    // The password is checked first, so that a client without it cannot disconnect the session's owner.
    if (!passwordMatches(sessionId, password)) {
      this.refuse(connection)
      return
    }
    this.context.idleTimes?.heard(sessionId, this.clock.monotonicMs())
    const localSession = this.context.local?.resume(sessionId, timeoutMs) ?? null
    if (localSession !== null) {
      this.attachSession(connection, localSession)
      return
    }
    if (this.context.isReadOnly) {
      // A read-only server cannot reach the ensemble, where the session may still be alive. Close without a response, because
      // "expired" would make the client abandon the session.
      connection.destroy()
      return
    }
    const attempt: PendingConnectRequest = { connection, sessionId, timeoutMs, start: () => this.resumeGlobal(attempt) }
    if (!this.sessions.connects.add(attempt, database.sessions.has(sessionId))) this.sessions.keepAlive([attempt])
  }

  private resumeGlobal({ connection, sessionId, timeoutMs }: PendingConnectRequest): void {
    const { leaderSessions } = this.sessions
    const { tracker } = this.context
    if (leaderSessions !== null) {
      this.requestRevalidation(leaderSessions, connection, sessionId, timeoutMs)
      return
    }
    const session = tracker.get(sessionId)
    if (session === null) this.refuse(connection)
    else if (tracker.resume(session, timeoutMs, LOCAL_SESSION_OWNER, this.clock.monotonicMs()))
      this.attachSession(connection, session)
    else this.refuseWhenOver(connection)
  }

  private requestRevalidation(
    leaderSessions: LeaderSessionApi,
    connection: ClientConnection,
    sessionId: bigint,
    timeoutMs: number,
  ): void {
    connection.state = ConnectionState.CONNECTING
    // Close the old connection first, because revalidation makes the leader accept the session's writes from this server again. The old
    // connection must submit no more writes: its client may have resent them through another server.
    const session = this.context.tracker.get(sessionId)
    if (session !== null) this.closeOldConnection(session, connection)
    const standIn = new Session<ClientConnection>(sessionId, timeoutMs)
    standIn.attachment = connection
    standIn.confirmedMs = this.clock.monotonicMs()
    this.sessions.waits.addPlaceholder(standIn)
    const pendingRevalidation: PendingRevalidation = { connection, placeholder: standIn, olderRequests: this.context.writes }
    const pendingForSession = this.pendingRevalidations.get(sessionId)
    if (pendingForSession === undefined) this.pendingRevalidations.set(sessionId, [pendingRevalidation])
    else pendingForSession.push(pendingRevalidation)
    leaderSessions.revalidate(sessionId, timeoutMs)
    // Wait only for the requests in progress now; waiting for later ones would take a second commit on a busy server. Later requests belong
    // to other sessions, unless an earlier revalidation of this session is pending and its connection opens.
    if (pendingForSession === undefined) pendingRevalidation.olderRequests = requestsSoFar(this.context.writes)
    // Delay the session's earlier connections until this reply closes them, or their writes would be logged after this resumption.
    else for (const earlier of pendingForSession) earlier.olderRequests = this.context.writes
  }

  /** Handles the leader's reply to a session revalidation. */
  revalidated(sessionId: bigint, { isValid, resumptionZxid }: SessionRevalidation): void {
    const pendingForSession = this.pendingRevalidations.get(sessionId)
    const pendingRevalidation = pendingForSession?.shift()
    if (pendingForSession?.length === 0) {
      this.pendingRevalidations.delete(sessionId)
      this.sessions.waits.dropPlaceholder(sessionId)
    }
    if (pendingRevalidation === undefined) return
    const { connection, placeholder, olderRequests } = pendingRevalidation
    const { timeoutMs, confirmedMs } = placeholder
    if (!isValid || !connection.isOpen) this.detachIfUnused(sessionId)
    if (!connection.isOpen) return
    if (!isValid) {
      this.refuse(connection)
      return
    }
    connection.localResumptionZxid = resumptionZxid
    const { tracker } = this.context
    const nowMs = this.clock.monotonicMs()
    const session = tracker.add(sessionId, timeoutMs, nowMs)
    // `resume` fails if a closeSession from an older connection of this client is in progress.
    if (tracker.resume(session, timeoutMs, LOCAL_SESSION_OWNER, nowMs))
      this.attachSession(connection, session, confirmedMs, olderRequests)
    else this.refuseWhenOver(connection)
    connection.continueInput()
  }

  /**
   * Attaches the session to the connection. Its lease starts at `confirmedMs`. On a learner, a sync with the leader confirms the
   * lease before the connection opens.
   */
  private attachSession(
    connection: ClientConnection,
    session: Session<ClientConnection>,
    confirmedMs = Number.NEGATIVE_INFINITY,
    older: OlderRequests = this.context.writes,
  ): void {
    this.closeOldConnection(session, connection)
    session.attachment = connection
    connection.session = session
    this.context.leases.begin(session, confirmedMs)
    // The new timeout may be shorter than the old one.
    if (!session.isLocal) this.sessions.expiry.watch(session)
    const { writes } = this.context
    const isRecorded = session.isLocal || writes.sessionResumed?.(session) !== false
    if (isRecorded && older.inProcess === 0) {
      this.open(connection, session)
      return
    }
    // The session may have unfinished writes from older connections. Its new requests have to come after those.
    connection.state = ConnectionState.CONNECTING
    older.whenApplied(() => this.caughtUp(connection, session))
  }

  private closeOldConnection(session: Session<ClientConnection>, connection: ClientConnection): void {
    const previous = session.attachment
    if (previous === null || previous === connection) return
    this.context.endpoints.warnings.closed(
      'info',
      previous,
      `Closing ${previous.name}: its session ${hexText(session.id)} was resumed by ${connection.name}`,
    )
    session.attachment = null
    previous.session = null
    previous.destroy()
  }

  private detachIfUnused(sessionId: bigint): void {
    const session = this.context.tracker.get(sessionId)
    if (session?.attachment === null) this.sessions.detached(session)
  }

  /** Called once the writes that were in progress when the connection resumed the session have all been applied. */
  private caughtUp(connection: ClientConnection, session: Session<ClientConnection>): void {
    // The connection may have closed meanwhile, or lost its session to a newer connection.
    if (!connection.isOpen || connection.session !== session) return
    if (session.isClosing) {
      session.attachment = null
      connection.session = null
      this.refuseWhenOver(connection)
      return
    }
    this.open(connection, session)
    connection.continueInput()
  }

  private open(connection: ClientConnection, session: Session<ClientConnection>): void {
    // Close the connection if its session moved again during the handshake (rule `close-at-resumption`). Apache's leaders send no
    // resumption zxid, so the check is skipped.
    if (connection.localResumptionZxid > 0 && hasSessionMoved(connection)) {
      this.context.endpoints.warnings.closed(
        'info',
        connection,
        `Closing ${connection.name}: its session ${hexText(session.id)} was resumed on another connection`,
      )
      connection.destroy()
      return
    }
    if (!session.isLocal && this.outdated.has(connection)) {
      connection.state = ConnectionState.CONNECTING
      this.sessions.expireNow(session, 'whose client has seen writes that a restore has lost')
      return
    }
    const { database, idleTimes } = this.context
    if (!session.isLocal)
      idleTimes?.resumed(session.id, database.sessions.get(session.id) ?? session.timeoutMs, this.clock.monotonicMs())
    this.accept(connection, session, false)
    connection.statistics.sent++
  }

  /**
   * Refuses a closing session, but only after its closeSession has been applied. Until then a crash or a new leader could undo
   * the close. The session would then still exist, although its client was told that it had expired.
   */
  private refuseWhenOver(connection: ClientConnection): void {
    connection.state = ConnectionState.CONNECTING
    this.context.writes.whenApplied(() => {
      if (connection.isOpen) this.refuse(connection)
    })
  }

  private refuse(connection: ClientConnection): void {
    writeResponse(connection, null, false)
    connection.end()
  }

  /** Called when this connection's createSession, requested at `arrivedMs`, has been applied. */
  created(connection: ClientConnection, arrivedMs: number): void {
    if (!connection.isOpen || connection.session === null) return
    this.accept(connection, connection.session, true)
    const nowMs = this.clock.monotonicMs()
    connection.statistics.replied(Op.createSession, 0, this.context.database.lastZxid, nowMs - arrivedMs, nowMs)
    connection.continueInput()
  }

  /** Completes the handshake. */
  private accept(connection: ClientConnection, session: Session<ClientConnection>, isNew: boolean): void {
    connection.state = ConnectionState.OPEN
    // If the session's lease has expired, hold back the response until the lease is renewed.
    this.context.leases.blockIfExpired(connection, this.clock.monotonicMs())
    connection.socket.serveReads?.()
    writeResponse(connection, session, this.context.isReadOnly)
    this.context.metrics.connections.packetsSent++
    this.context.sessionJournal?.connected(connection, session, isNew)
  }

  /**
   * Called when the log shows that the session was resumed, here or elsewhere. Returns the session's previous connection, if open. The
   * caller must close it now (the rule `close-at-resumption`), or the transactions of the new connection could be mistaken for replies to
   * its requests.
   */
  resumptionApplied(sessionId: bigint, zxid: number): ClientConnection | null {
    this.context.idleTimes?.forget(sessionId)
    for (const { connection } of this.pendingRevalidations.get(sessionId) ?? []) connection.lastResumptionZxid = zxid
    const connection = this.context.tracker.get(sessionId)?.attachment ?? null
    if (connection === null) return null
    connection.lastResumptionZxid = zxid
    return connection.state === ConnectionState.OPEN ? connection : null
  }

  /** Closes the connection of a session that ended without a closeSession request from its client. */
  dismiss(session: Session<ClientConnection>): void {
    const connection = session.attachment
    if (connection === null) return
    if (!this.outdated.has(connection)) return this.sessions.disconnect(connection)
    connection.session = null
    session.attachment = null
    this.refuse(connection)
  }

  /** Drops the pending session revalidations. Call when the member has lost its leader, which will never answer them. */
  dropRevalidations(): void {
    for (const sessionId of this.pendingRevalidations.keys()) this.sessions.waits.dropPlaceholder(sessionId)
    this.pendingRevalidations.clear()
  }
}

/** Captures the requests now in progress, so that `whenApplied` does not wait for later ones. Supports only one waiter. */
function requestsSoFar(writes: OlderRequests): OlderRequests {
  let waiter = (): void => {}
  const requests = {
    inProcess: writes.inProcess,
    whenApplied: (done: () => void): void => {
      waiter = done
    },
  }
  writes.whenApplied(() => {
    requests.inProcess = 0
    waiter()
  })
  return requests
}

/** Writes the response to a connect request. Without a session, it tells the client that its session has expired. */
function writeResponse(connection: ClientConnection, session: Session<ClientConnection> | null, isReadOnly: boolean): void {
  const out = connection.replies()
  const password = new Uint8Array(SESSION_PASSWORD_LENGTH)
  if (session !== null) writeSessionPassword(session.id, password)
  const readOnly = connection.hasReadOnlyByte ? isReadOnly : null
  const timeoutMs = session?.timeoutMs ?? 0
  out.writeInt(readOnly === null ? 36 : 37)
  writeConnectResponse(out, { protocolVersion: 0, timeoutMs, sessionId: session?.id ?? 0n, password, readOnly })
}

/**
 * The ClickHouse setting that caused this connect request, or null for a normal request. Protocol version 11 inserts one byte
 * after the version, and 12 inserts two, of which the first selects 64-bit xids. Other clients may send any version, so the
 * later fields must be shifted, too.
 */
function keeperExtensionIn(request: ByteReader): string | null {
  const { view, position } = request
  if (request.remaining() < PASSWORD_LENGTH_AT + SESSION_PASSWORD_LENGTH) return null
  const version = view.getInt32(position)
  if (version !== 11 && version !== 12) return null
  const insertedBytes = version - 10
  if (view.getInt32(position + PASSWORD_LENGTH_AT + insertedBytes) !== SESSION_PASSWORD_LENGTH) return null
  if (version === 11) return 'use_xid_64'
  return `${view.getUint8(position + 4) === 0 ? '' : 'use_xid_64 and '}the setting that passes trace contexts`
}
