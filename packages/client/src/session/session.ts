// A client's session: its state, its connections one after the other, and its end. `servers/` finds the servers, and
// `session-closer.ts` carries out `close`. One connection passes through these phases:
//
//   none -> dialling --grant--> naming --name accepted--> adopted --SASL--> ready: credentials, watches, requests -> connected
//    ^         |                  |                          |                |
//    +---------+------------------+----- closed: pause, next server ----------+  (suspended)
//
// A proven loss of the session ends it as expired, or starts a new one.
//
// Requests that were sent before a connection was lost continue on the next one: see `request-recovery.ts`. Without `retryWrites` they
// fail with CONNECTION_LOSS. Requests made without a connection wait for the next one, for about one session timeout.

import { type ByteReader, Op } from '@tskeeper/protocol'
import { hexText, type Logger } from '@tskeeper/protocol/basics'
import { normalizeDeadlineMs } from '../argument-values.ts'
import { callAndLogFailure } from '../callback-errors.ts'
import type { Chroot } from '../chroot.ts'
import { formatHost, type HostPort } from '../connect-string.ts'
import {
  Connection,
  type ConnectionContext,
  type ConnectionOwner,
  defaultXidRange,
  retryWritesXidRange,
} from '../connection/connection.ts'
import { CredentialList } from '../connection/credential-list.ts'
import { EMPTY_SESSION_PASSWORD, type HandshakeReply } from '../connection/handshake.ts'
import {
  type AnyRequest,
  applySignalAndDeadline,
  EXPIRY_REMEDY,
  PRECEDES_CLOSE_OPTION,
  Request,
  type RequestOptions,
  RequestStatus,
  WRITE_GUARD_OPTION,
} from '../connection/request.ts'
import { SaslLogin } from '../connection/sasl-login.ts'
import type { SessionSettings } from '../connection/session-settings.ts'
import { ZooKeeperError } from '../errors.ts'
import { LastZxid } from '../last-zxid.ts'
import { createsEphemeral } from '../operations/multi-operations.ts'
import type { Operation } from '../operations/operation.ts'
import type { AuthCredentials, OperationOptions, SessionCredentials } from '../options.ts'
import type { ClientRuntime, TracedRequest } from '../runtime/runtime.ts'
import { ConnectErrorReporter, isRefusedByHost, nameNotAcceptedError } from '../servers/connect-errors.ts'
import { type ConnectStringServers, ServerSelector, type ServerSelectorOwner } from '../servers/server-selector.ts'
import { expiredError, SessionLossDetector, type SessionLossOwner } from '../servers/session-loss-detector.ts'
import { type ClientState, isConnectedState, isFinalState } from '../state.ts'
import { warnOfIncident } from '../warning-logger.ts'
import { WatchDispatcher } from '../watch/watch-dispatcher.ts'
import type { WatchFn } from '../watch/watch-event.ts'
import { DeferredCalls } from './deferred-calls.ts'
import { DeletionListeners } from './deletion-listeners.ts'
import { ReadFence } from './read-fence.ts'
import { isRefusal, RequestRecovery } from './request-recovery.ts'
import { SessionCloser, type SessionCloserOwner } from './session-closer.ts'
import { SessionErrors } from './session-errors.ts'
import { SessionLiveness } from './session-liveness.ts'
import { StateEmitter } from './state-emitter.ts'
import { UnsentRequestQueue } from './waiting-requests.ts'
import { WatchRestorer } from './watch-renewal.ts'
import { WriteGuards } from './write-guards.ts'
import { deletedPathsOf, pathsOf, WriteTracker } from './write-tracker.ts'

/** Minimum delay before a new session after the ensemble's data was rolled back. Jitter adds up to the same again. */
const ROLLBACK_PAUSE_MS = 250

type FinalState = 'expired' | 'auth-failed' | 'closed'

const FINAL_CODES = { expired: 'SESSION_EXPIRED', 'auth-failed': 'AUTH_FAILED', closed: 'CLOSED' } as const

const NO_LIMITS: OperationOptions = {}

/** How far the current connection has got. Until its grant is adopted, it neither changes the session nor extends the lease. */
type Phase =
  | { readonly name: 'none'; readonly connection: null }
  /**
   * A dialling connection awaits its grant. A naming one has it, but its server has yet to accept the ensemble's name. `confirmedMs`
   * extends the lease when the grant is adopted.
   */
  | { readonly name: 'dialling' | 'naming'; readonly connection: Connection; confirmedMs: number }
  /** The session is on this server. Requests wait for the SASL login. */
  | { readonly name: 'adopted'; readonly connection: Connection }
  | ReadyPhase

/** The connection accepts requests. */
interface ReadyPhase {
  readonly name: 'ready'
  readonly connection: Connection
  readonly fence: ReadFence
  readonly guards: WriteGuards
  readonly restorer: WatchRestorer
  /** Whether the attempt has reset the backoff. It does so once calls can be sent, after any query for the outcomes of lost writes. */
  hasSucceeded: boolean
}

const NO_CONNECTION: Phase = { name: 'none', connection: null }

export class Session implements ConnectionOwner, ServerSelectorOwner, SessionLossOwner, SessionCloserOwner {
  readonly stateEmitter: StateEmitter
  readonly watches: WatchDispatcher
  readonly settings: SessionSettings
  readonly pathWrites: WriteTracker = new WriteTracker(pathsOf)
  /** Counts a delete when it has succeeded, whereas `pathWrites` counts a write when it is submitted. */
  readonly deletedPaths: WriteTracker = new WriteTracker(deletedPathsOf)
  readonly deletions: DeletionListeners = new DeletionListeners()
  readonly errors: SessionErrors = new SessionErrors(this)
  /** Event paths are relative to this chroot. */
  readonly chroot: Chroot
  readonly deferred: DeferredCalls = new DeferredCalls()
  /** Whether this session has sent an ephemeral create, or was begun by another client. */
  mayOwnEphemerals: boolean
  readonly #runtime: ClientRuntime
  readonly #logger: Logger
  readonly #selector: ServerSelector
  readonly #auth: CredentialList
  readonly #lossDetector: SessionLossDetector
  readonly #login: SaslLogin | null
  readonly #context: ConnectionContext
  readonly #liveness: SessionLiveness
  readonly #closer: SessionCloser
  readonly #waiting: UnsentRequestQueue
  readonly #requestRecovery: RequestRecovery
  readonly #connectErrors: ConnectErrorReporter
  #state: ClientState = 'connecting'
  #sessionId: bigint
  #password: Uint8Array
  /** Whether the ensemble knows the session. False for a session granted by a read-only server. */
  #isGlobal: boolean
  #negotiatedTimeoutMs = 0
  #phase: Phase = NO_CONNECTION
  #isStarted = false
  /** Whether the client is reconnecting silently, without a state change, after an unsupported operation. */
  #isReconnecting = false
  /** Whether a server has rejected a ZooKeeper 3.5 operation as unimplemented. */
  #hasOldServers = false
  /** When the client began to look for a session, or lost its connection. Queued requests wait for one session timeout from then. */
  #startedMs = 0
  #finalCause: Error | null = null
  /** Why the last attempt or connection ended. */
  #lastError: Error | null = null

  constructor(servers: ConnectStringServers, chroot: Chroot, settings: SessionSettings) {
    this.settings = settings
    this.chroot = chroot
    this.#runtime = settings.runtime
    this.#logger = settings.logger
    this.stateEmitter = new StateEmitter(settings.logger)
    this.watches = new WatchDispatcher(settings.logger, chroot, () => this.#state)
    this.#selector = new ServerSelector(servers, this, settings)
    this.#auth = new CredentialList(settings.auth)
    this.#lossDetector = new SessionLossDetector(this, settings, this.#auth, this.#selector)
    this.#login = settings.sasl === null ? null : new SaslLogin(settings.sasl, settings, (cause) => this.#failAuth(cause))
    this.#waiting = new UnsentRequestQueue(settings.maxPacketBytes)
    this.#connectErrors = new ConnectErrorReporter(settings.logger, settings.runtime.timers)
    this.#sessionId = settings.session?.id ?? 0n
    this.#password = settings.session?.password ?? EMPTY_SESSION_PASSWORD
    this.#isGlobal = settings.session !== null
    this.mayOwnEphemerals = settings.session !== null
    this.#liveness = new SessionLiveness(settings.runtime, (isSuspect) => {
      this.stateEmitter.emitSuspect(isSuspect)
      if (isSuspect) this.#lossDetector.review()
      else this.errors.noteSurvival()
    })
    this.#closer = new SessionCloser(this, settings.runtime, this.#liveness)
    this.#context = {
      runtime: settings.runtime,
      requestBytesMax: settings.maxPacketBytes,
      replyBytesMax: settings.maxReplyBytes,
      lastZxid: new LastZxid(),
      servers: this.#selector.servers,
      xids: settings.retryWrites ? retryWritesXidRange(settings.runtime) : defaultXidRange(),
    }
    const mayFindOther = (tried: readonly HostPort[]): boolean =>
      this.#selector.mayFindOther(tried, this.#runtime.clock.monotonicMs() - this.#startedMs)
    this.#requestRecovery = new RequestRecovery(this.#context.lastZxid, mayFindOther, (repeated) => {
      this.#succeed()
      this.#waiting.prepend(repeated)
      this.#sendWaiting()
    })
  }

  get state(): ClientState {
    return this.#state
  }

  get sessionId(): bigint {
    return this.#sessionId
  }

  /** Returns a copy, so that the caller cannot modify the password. */
  get password(): Uint8Array {
    return Uint8Array.from(this.#password)
  }

  get leaseLeftMs(): number {
    return this.#liveness.leaseLeftMs
  }

  get resumable(): SessionCredentials | null {
    return this.#isGlobal ? { id: this.#sessionId, password: this.#password } : null
  }

  get knowsRequestLimit(): boolean {
    return this.#requestRecovery.knowsRequestLimit
  }

  get negotiatedTimeoutMs(): number {
    return this.#negotiatedTimeoutMs
  }

  get lastZxid(): bigint {
    return this.#context.lastZxid.value
  }

  get server(): string | null {
    const { connection } = this.#phase
    return connection === null || !isConnectedState(this.#state) ? null : formatHost(connection.server)
  }

  get isSuspect(): boolean {
    return this.#isOver || this.#liveness.isSuspect
  }

  /** Why there is no connection, if an attempt failed or a connection ended. */
  get lastError(): Error | null {
    return this.#lastError
  }

  /** The error that ended the session, if any. */
  get finalCause(): Error | null {
    return this.#finalCause
  }

  get #isOver(): boolean {
    return isFinalState(this.#state)
  }

  get #ready(): ReadyPhase | null {
    return this.#phase.name === 'ready' ? this.#phase : null
  }

  /** The last error of each server since the last connection, as text for users; empty if there was none. */
  get connectErrors(): string {
    return this.#connectErrors.text
  }

  /** Starts connecting, unless already started. `deadlineMs` is how long the application waits for the connection. */
  start(deadlineMs: number | null = null): void {
    if (this.#isStarted || this.#isOver) return
    this.#isStarted = true
    this.#startedMs = this.#runtime.clock.monotonicMs()
    this.#connectErrors.begin()
    this.#selector.start(deadlineMs)
  }

  /** Sends a request, or queues it until there is a connection. Resolves with the decoded reply. */
  request<Body, Result>(
    operation: Operation<Body, Result>,
    path: string | null,
    serverPath: string,
    body: Body,
    watch: WatchFn | null = null,
    options: RequestOptions = NO_LIMITS,
    showsCaller = false,
  ): Promise<Result> {
    this.deferred.drain()
    return new Promise((resolve, reject) => {
      const request = new Request(operation, path, serverPath, body, watch, resolve, reject) as unknown as AnyRequest
      request.recipient = showsCaller ? 'program' : 'library'
      request.errorObserver = showsCaller ? this.errors.ofProgram : this.errors.ofLibrary
      request.credentialCount = this.#auth.count
      if (operation.isWrite) this.pathWrites.record(request)
      if (options.linearizable === true) request.isLinearizable = !operation.isWrite
      if (this.settings.retryWrites) request.isRepeatable = operation.endsWithConnection !== true
      if (operation.isWrite) request.guard = options[WRITE_GUARD_OPTION] ?? null
      if (request.guard?.isTrusted === true) this.#ready?.guards.pass(request)
      const tracing = this.#runtime.tracing
      if (tracing?.isEnabled === true) this.#trace(request)
      this.deletions.submitted(request)
      const deadlineMs = normalizeDeadlineMs(options.deadlineMs ?? this.settings.requestTimeoutMs)
      if (deadlineMs !== null || options.signal !== undefined) {
        applySignalAndDeadline(request, options, deadlineMs, this.#runtime)
        if (request.status === RequestStatus.settled) return
      }
      if (this.#hasOldServers && operation.substitute !== undefined) return this.#substitute(request)
      const isTooLate = this.#closer.isClosing && options[PRECEDES_CLOSE_OPTION] !== true
      if (isTooLate || this.#isOver) request.abandon(this.#terminalCode, false, this.#finalCause, true)
      else if (!this.#trySend(request)) this.#enqueueWaiting(request)
    })
  }

  /**
   * Returns false if the request must wait: for a connection, for the outcomes of unanswered writes, or for `ReadFence` or `WriteGuards`.
   */
  #trySend(request: AnyRequest): boolean {
    const ready = this.#ready
    if (ready === null || !this.#trySendCredentials(request.credentialCount)) return false
    const { connection, fence, guards } = ready
    if (!this.#requestRecovery.admit(connection, request) || !fence.admit(request) || !guards.admit(request)) return false
    if (request.operation.isWrite) this.mayOwnEphemerals ||= createsEphemeral(request.operation.op, request.body)
    connection.send(request)
    return true
  }

  /** Returns whether the first `count` credentials have been sent. They wait while any earlier call may be held back. */
  #trySendCredentials(count: number): boolean {
    if (count <= this.#auth.sentCount) return true
    const ready = this.#ready
    if (ready === null || this.#requestRecovery.isQuerying || ready.fence.isProbing || ready.guards.isChecking) return false
    this.#auth.sendUpTo(ready.connection, count)
    return true
  }

  #sendWaiting(): void {
    if (this.#isOver) return
    this.#waiting.send(
      (request) => this.#trySend(request),
      () => this.#ready?.guards.isBatchOpen === true,
    )
    this.#trySendCredentials(this.#auth.count)
    this.#closer.trySend()
  }

  /**
   * Whether a path's server-side watches can be removed now: no callback is registered for it, and no pending request sets a watch on it.
   */
  canRemoveWatches(serverPath: string): boolean {
    if (this.#hasOldServers || this.#ready === null || this.watches.table.has(serverPath)) return false
    return ![this.#ready.connection, this.#requestRecovery, this.#waiting].some((requests) => requests.isSettingWatch(serverPath))
  }

  /** Adds an identity. It keeps its position among the calls. */
  addAuth(credentials: AuthCredentials): Promise<void> {
    this.deferred.drain()
    if (this.#isOver || this.#closer.isClosing) return Promise.reject(this.#terminalError('addAuth'))
    this.start()
    const accepted = this.#auth.add(credentials)
    this.#trySendCredentials(this.#auth.count)
    return accepted
  }

  /** Replaces the server list, and moves to another server if load balancing requires it. */
  updateServers(servers: ConnectStringServers): void {
    this.#selector.update(servers)
  }

  // ---- closing

  /** Closes the session after the replies to earlier requests, or when the earliest deadline of all `close` calls passes. */
  close(deadlineMs: number | null, signal?: AbortSignal): Promise<void> {
    this.deferred.drain()
    if (!this.#closer.isClosing) {
      this.deletions.closing()
      this.#closer.begin(this.#auth.count)
    }
    return this.#closer.wait(deadlineMs, signal)
  }

  /** Makes `close` wait for a call that needs further requests, until the returned function is called. */
  holdClose(): () => void {
    return this.#closer.hold()
  }

  get readyConnection(): Connection | null {
    return this.#ready?.connection ?? null
  }

  trySendLast(request: AnyRequest): boolean {
    return this.#waiting.oldest === undefined && this.#trySend(request)
  }

  finishClose(): void {
    this.#finish('closed', null)
  }

  // ---- attempts

  get connection(): Connection | null {
    return this.#phase.connection
  }

  newConnection(server: HostPort): Connection {
    const connection = new Connection(this.#context, this, server, {
      lastZxid: this.lastZxid,
      timeoutMs: this.settings.sessionTimeoutMs,
      sessionId: this.#isGlobal ? this.#sessionId : 0n,
      password: this.#isGlobal ? this.#password : EMPTY_SESSION_PASSWORD,
      acceptsReadOnly: this.settings.readOnly,
    })
    this.#phase = { name: 'dialling', connection, confirmedMs: 0 }
    return connection
  }

  onClosed(connection: Connection, cause: Error): void {
    const phase = this.#phase
    if (phase.connection !== connection) return
    this.#phase = NO_CONNECTION
    const error = phase.name === 'naming' ? nameNotAcceptedError(cause) : cause
    const wasEstablished = phase.name === 'ready'
    const hadSucceeded = wasEstablished && phase.hasSucceeded
    this.#login?.stop()
    if (wasEstablished) this.#selector.lost(hadSucceeded)
    if (hadSucceeded) this.#startedMs = this.#runtime.clock.monotonicMs()
    if (wasEstablished) phase.restorer.stop()
    this.watches.hold(this.lastZxid)
    if (this.#isOver) return
    this.#lastError = error
    // Calls that were held back must share the fate of those before them, or a later write could be applied without an earlier one.
    const held = wasEstablished && !this.settings.retryWrites && connection.unknown === null ? [...this.#waiting.take()] : []
    if (!wasEstablished) this.#connectErrors.record(connection.server, error)
    this.#logger[wasEstablished ? 'info' : 'debug']('connection closed', { server: formatHost(connection.server), error })
    if (wasEstablished) {
      // A lost connection suspends the client. One that it closed itself, after an unsupported operation, does so only if the next
      // attempt fails.
      this.#isReconnecting = connection.unknown !== null
      if (!this.#isReconnecting) this.#suspend(error)
    } else if (this.#isReconnecting) this.#suspend(error)
    if (wasEstablished && this.#requestRecovery.movesEarly && connection.isAwaitingReply) this.#closer.noteEarlyMove()
    else if (wasEstablished || isRefusedByHost(error)) this.#closer.forgetEarlyMove()
    this.#requestRecovery.takeFrom(connection, error)
    for (const request of held) request.abandon('CONNECTION_LOSS', false, error)
    // A listener of the state may have closed the client.
    if (this.#isOver) this.#requestRecovery.abandon()
    if (this.#closer.isClosing && !this.#closer.continuesAfter(phase.name)) return this.#finish('closed', error)
    if (phase.name === 'dialling' || phase.name === 'naming') {
      this.#lossDetector.onAttemptFailed(connection)
      this.#requestRecovery.onAttemptFailed(connection, error)
      // A host name may resolve to addresses that have no listener, as localhost often does. Try the next address immediately.
      if (this.#selector.tryNextAddress(connection)) return
    }
    const hasWaitedTooLong = !hadSucceeded && this.#hasWaitedTooLong()
    if (hasWaitedTooLong && !this.#lossDetector.isCheckingExpiry) {
      this.#requestRecovery.abandon()
      this.#waiting.abandon('CONNECTION_LOSS', error)
    }
    this.#selector.tryNext(wasEstablished)
    if (hasWaitedTooLong || this.#selector.isListTried) this.#lossDetector.onListTried()
  }

  #suspend(error: Error): void {
    this.#isReconnecting = false
    if (isConnectedState(this.#state)) this.#setState('suspended', error)
  }

  #hasWaitedTooLong(): boolean {
    const waitedMs = this.#runtime.clock.monotonicMs() - this.#startedMs
    if (this.#negotiatedTimeoutMs === 0) return waitedMs >= this.settings.sessionTimeoutMs
    // Calls wait for one session timeout at most. Suspicion alone would not end the wait: while logins fail, each handshake renews
    // the session.
    if (waitedMs >= this.#negotiatedTimeoutMs) return true
    // Without `retryWrites` they fail sooner, once the session is suspect. With it they wait on: such a session is often still alive,
    // because just detecting a silent server takes two thirds of its timeout.
    return this.#liveness.isSuspect && !this.settings.retryWrites
  }

  // ---- handshake and authentication

  onGrant(connection: Connection, grant: HandshakeReply): void {
    if (grant.timeoutMs <= 0) return this.#refused(connection)
    if (this.#phase.name !== 'dialling') return
    const naming: Phase = { ...this.#phase, name: 'naming' }
    this.#phase = naming
    this.#auth.presentNames(connection, () => this.#adopt(connection, grant, naming.confirmedMs))
  }

  #adopt(connection: Connection, grant: HandshakeReply, confirmedMs: number): void {
    // Adopting a grant discards the answers of "expired". Only a server with a quorum knows enough to overrule them.
    if (grant.isReadOnly && this.#lossDetector.hasHeardExpired) return connection.fail('the server is read-only', null)
    const rollback = this.#lossDetector.rollbackShownBy(connection)
    if (rollback !== null) return this.onRolledBack(rollback)
    this.#lossDetector.reset()
    this.#phase = { name: 'adopted', connection }
    this.#liveness.confirm(confirmedMs)
    this.#sessionId = grant.sessionId
    this.#password = grant.password
    this.#negotiatedTimeoutMs = grant.timeoutMs
    if (!grant.isReadOnly) this.#isGlobal = true
    this.#selector.onSessionGranted(grant.timeoutMs)
    this.#liveness.begin(grant.timeoutMs)
    this.errors.noteSurvival()
    const proceed = (): void => this.#becomeReady(connection, grant)
    if (this.#login === null) proceed()
    else if (connection.isOpen) this.#login.start(connection, grant.timeoutMs, proceed)
  }

  /**
   * Handles a refused handshake. If the client asked to resume a session, that session may have expired. If it asked for a new
   * session and `renewSession` is set, it retries as after a lost connection.
   */
  #refused(connection: Connection): void {
    if (this.#isGlobal && !this.#lossDetector.confirmsExpiry(connection))
      return connection.fail(
        'the server does not know the session: it has expired, or the server belongs to another ensemble',
        null,
      )
    if (this.#isGlobal || !this.settings.renewSession) {
      const cause = expiredError(connection.server)
      this.#expire(cause)
      return connection.close(cause)
    }
    connection.close(new ZooKeeperError('CONNECTION_LOSS', `${formatHost(connection.server)} refused to create a session`))
  }

  /**
   * Requests are pipelined behind the credentials. The client counts as connected once the server has accepted the credentials.
   */
  #becomeReady(connection: Connection, grant: HandshakeReply): void {
    if (this.#phase.connection !== connection) return
    this.#connectErrors.end()
    const ready: ReadyPhase = {
      name: 'ready',
      connection,
      fence: new ReadFence(connection, () => this.#sendWaiting()),
      guards: new WriteGuards(connection, () => this.#sendWaiting()),
      restorer: new WatchRestorer(this.watches, this.settings, grant.isReadOnly),
      hasSucceeded: false,
    }
    this.#phase = ready
    let isQueueSent = false
    let isAccepted = false
    const proceed = (): void => {
      if (isQueueSent && isAccepted && this.#phase === ready) this.#becomeConnected(connection, grant)
    }
    const oldest = this.#requestRecovery.oldestLost ?? this.#waiting.oldest
    this.#auth.present(connection, oldest?.credentialCount ?? this.#auth.count, () => {
      isAccepted = true
      proceed()
    })
    ready.restorer.start(connection)
    this.#requestRecovery.recover(connection)
    this.#sendWaiting()
    if (!this.#requestRecovery.isQuerying) this.#succeed()
    isQueueSent = true
    proceed()
  }

  #succeed(): void {
    if (this.#ready === null || this.#ready.hasSucceeded) return
    this.#ready.hasSucceeded = true
    this.#selector.succeeded()
  }

  #becomeConnected(connection: Connection, grant: HandshakeReply): void {
    this.#logger.info('connected', { server: formatHost(connection.server), sessionId: hexText(grant.sessionId) })
    const state = grant.isReadOnly ? 'connected-read-only' : 'connected'
    if (!this.#isReconnecting || state !== this.#state) this.#setState(state, null)
    this.#isReconnecting = false
    if (grant.isReadOnly) this.#selector.probeForWritableServer(connection)
  }

  // ---- events of a connection

  onEvent(input: ByteReader, zxidOffset: number): void {
    this.watches.receive(input, zxidOffset, this.#context.lastZxid)
  }

  reachesProgram(input: ByteReader): boolean {
    return this.watches.reachesProgram(input)
  }

  onWriteReply(request: AnyRequest, wireCode: number, body: ByteReader): void {
    if (request.operation.op !== Op.setData && !isRefusal(request, wireCode, body)) this.deletedPaths.record(request)
    // Wait until the reply is decoded, which may hold the close.
    if (this.#closer.isUnsent && request.operation.mayNeedPin === true) this.#runtime.timers.soon(() => this.#closer.trySend())
  }

  onPing(zxid: bigint): void {
    this.watches.position.recordPing(zxid)
  }

  onWatchSet(request: AnyRequest, isMissing: boolean): void {
    const { watchKind } = request.operation
    if (request.watch !== null && watchKind !== null) {
      this.watches.table.add(watchKind, isMissing, request.serverPath, request.watch)
    }
  }

  onConfirmed(monotonicMs: number): void {
    const phase = this.#phase
    if (phase.name === 'dialling' || phase.name === 'naming') phase.confirmedMs = monotonicMs
    else this.#liveness.confirm(monotonicMs)
  }

  onAuthReply(connection: Connection, wireCode: number): void {
    if (this.#auth.onReply(wireCode)) return
    if (this.#phase.name === 'naming' && !this.#lossDetector.confirmsUnknownScheme(connection))
      return connection.fail('the server has no provider for the scheme "ensemble"', null)
    this.#failAuth(new ZooKeeperError('AUTH_FAILED', 'the server refused the credentials', { wireCode }))
  }

  onAuthRequired(): void {
    this.#failAuth(new ZooKeeperError('AUTH_FAILED', 'the server serves only clients that authenticate', { wireCode: -124 }))
  }

  onUnknownOperation(request: AnyRequest): void {
    this.#hasOldServers = true
    this.#substitute(request)
  }

  #substitute(request: AnyRequest): void {
    // The fallback requests that replace this request cannot be cancelled. Mark it as written, so that a timeout or an abort reports an
    // unknown outcome.
    request.status = RequestStatus.written
    const settle = (act: () => void): void => {
      if (request.status !== RequestStatus.settled) act()
    }
    request.operation.substitute?.(this, request).then(
      (result) => settle(() => request.succeed(result)),
      (error: ZooKeeperError) => settle(() => request.fail(error)),
    )
  }

  // ---- ending the session

  #failAuth(cause: Error): void {
    if (!this.#isOver) this.#finish('auth-failed', cause)
  }

  onExpired(cause: ZooKeeperError, pauseMs = 0): void {
    // Leave the phase first, so that `onClosed` schedules no attempt for the old session.
    const attempt = this.#phase.connection
    this.#phase = NO_CONNECTION
    attempt?.close(cause)
    this.#expire(cause)
    if (!this.#isOver) this.#selector.tryNextAfter(pauseMs)
  }

  onRolledBack(cause: ZooKeeperError): void {
    this.#context.lastZxid.reset()
    // All clients detect the rollback at once, just after the servers started. Jitter spreads out their new sessions.
    this.onExpired(cause, ROLLBACK_PAUSE_MS * (1 + this.#runtime.random.next()))
  }

  #expire(cause: ZooKeeperError): void {
    this.errors.noteExpiry()
    if (this.#closer.isClosing) return this.#finish('expired', cause)
    if (!this.settings.renewSession) return this.#expireForGood(cause)
    this.#logger.warn('the session has expired; starting a new one', { sessionId: hexText(this.#sessionId), error: cause })
    this.#liveness.end()
    this.#lossDetector.reset()
    this.#selector.startOver()
    this.#setState('expired', cause)
    this.#requestRecovery.abandon(cause)
    this.#waiting.abandon('SESSION_EXPIRED', cause)
    this.watches.endOneShots()
    this.errors.noteRenewal()
    this.#sessionId = 0n
    this.#password = EMPTY_SESSION_PASSWORD
    this.#isGlobal = false
    this.mayOwnEphemerals = false
    this.#negotiatedTimeoutMs = 0
    this.#startedMs = this.#runtime.clock.monotonicMs()
    this.#setState('connecting', null)
  }

  #expireForGood(cause: ZooKeeperError): void {
    // A program that only watches or holds nodes makes no call that could fail. One that resumes a session learns it from `connect`.
    if (!this.#isOver && this.#negotiatedTimeoutMs > 0)
      warnOfIncident(
        this.settings,
        'session expiry',
        `the session ${hexText(this.#sessionId)} has expired, and its ephemeral nodes and watches are gone${EXPIRY_REMEDY}`,
      )
    this.#finish('expired', new ZooKeeperError(cause.code, cause.message + EXPIRY_REMEDY, cause))
  }

  #finish(state: FinalState, cause: Error | null): void {
    const { connection } = this.#phase
    if (!this.#isOver) {
      this.#finalCause = cause
      this.#selector.stop()
      this.#connectErrors.end()
      this.#lossDetector.reset()
      this.#liveness.end()
      this.#setState(state, cause)
      this.#requestRecovery.abandon(state === 'expired' ? cause : null)
      connection?.abandonPending(FINAL_CODES[state], cause)
      this.#waiting.abandon(FINAL_CODES[state], cause)
      this.#auth.failAll(() => this.#terminalError('addAuth'))
      this.watches.endAll()
      connection?.close(cause ?? new Error('the client is closed'))
    }
    this.#closer.end()
  }

  #setState(state: ClientState, cause: Error | null): void {
    const previous = this.#state
    this.#state = state
    if (previous === 'suspended') this.deferred.run()
    this.stateEmitter.emitState({ state, previous, sessionId: this.#sessionId, server: this.server, cause })
  }

  /** Queues a request until it can be sent. */
  #enqueueWaiting(request: AnyRequest): void {
    this.#waiting.add(request)
    if (request.status !== RequestStatus.settled) this.start()
  }

  get #terminalCode(): (typeof FINAL_CODES)[FinalState] {
    return this.#isOver ? FINAL_CODES[this.#state as FinalState] : 'CLOSED'
  }

  #terminalError(subject: string): ZooKeeperError {
    return new ZooKeeperError(
      this.#terminalCode,
      `${subject}: the client is ${this.#isOver ? this.#state : 'being closed'}${this.#state === 'expired' ? EXPIRY_REMEDY : ''}`,
      {
        cause: this.#finalCause ?? undefined,
      },
    )
  }

  #trace(request: AnyRequest): void {
    const { tracing } = this.#runtime
    const traced: TracedRequest = {
      operation: request.operation.name,
      path: request.path,
      sessionId: this.#sessionId,
      server: this.server,
    }
    callAndLogFailure(this.#logger, 'tracing failed', () => tracing?.start(traced))
    request.onSettled = (error) => callAndLogFailure(this.#logger, 'tracing failed', () => tracing?.end(traced, error))
  }
}
