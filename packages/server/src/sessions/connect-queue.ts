// Limits the number of concurrent connect requests. The rest wait here, where a request can be dropped if its client disconnects. The
// leader's queue cannot drop requests: once its delay exceeds the clients' timeout, every attempt fails and causes a retry.

import { type Steps, YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import { ConnectionList } from '../connections/listener/connection-list.ts'
import { type Scheduler, type Task, TaskPriority, type TaskSteps } from '../runtime/scheduler.ts'
import type { WritePath } from '../writes/write-path.ts'
import { SessionOpLimiter } from './session-op-limiter.ts'

/**
 * Requests are served newest first, because the oldest one's client is about to time out. Every Nth turn serves the oldest instead, so that
 * a client with a long timeout does not starve.
 */
const OLDEST_EVERY = 4
const STARTS_PER_STEP = 16
/**
 * After this many disconnects, each within `LEAVING_GAP_MS` of the last, new requests are delayed by `HOLD_MS`. The delay reveals clients
 * that disconnected while in the accept backlog, because their EOF is read only after their connect request.
 */
const LEAVING_COUNT_MIN = 8
const LEAVING_GAP_MS = 1000
const HOLD_MS = 5
/**
 * Accepting clients in this many consecutive event loop turns indicates an accept backlog. Connect requests are then delayed until the
 * backlog drains, or for `BATCH_MS`, because committing each one separately would slow down accepting the rest.
 */
const BACKLOG_TURNS_MIN = 32
const BATCH_MS = 50
/** The limit of half-closed connections waiting for a new session. They may be live scripts, which look like disconnected clients. */
const HALF_CLOSED_MAX = 16

export interface ConnectQueueDeps {
  readonly writes: Pick<WritePath, 'whenApplied'>
  /** How many session transactions a leader can have in process. */
  readonly sessionsPerCommit: number
  /** The number of servers that share the leader. */
  readonly memberCount: () => number
  /** The number of sessions opened or resumed so far, on any member. See `CommitStage`. */
  readonly connectCount: () => number
}

export interface PendingConnectRequest {
  readonly connection: ClientConnection
  /** The session to resume, whose password the client has presented; 0 for a new session. */
  readonly sessionId: bigint
  readonly timeoutMs: number
  /** Passes the request on to the leader, or answers it. */
  readonly start: () => void
}

interface Entry extends PendingConnectRequest {
  readonly lane: Lane
  list: ConnectionList<Entry> | null
  previousInList: Entry | null
  nextInList: Entry | null
}

class Lane extends ConnectionList<Entry> {
  private turn = 0

  next(): Entry | null {
    return ++this.turn % OLDEST_EVERY === 0 ? this.oldest() : this.newest()
  }
}

export class ConnectQueue {
  private readonly scheduler: Scheduler
  private readonly deps: ConnectQueueDeps
  private readonly window: SessionOpLimiter
  /** Returning and new clients have separate queues that take turns, so that neither kind can starve the other. */
  private readonly returning = new Lane()
  private readonly newcomers = new Lane()
  private lane = this.newcomers
  private readonly held = new ConnectionList<Entry>()
  /** The connect requests of half-closed connections. They start only when no other request waits. */
  private readonly halfClosed = new ConnectionList<Entry>()
  private readonly byConnection = new Map<ClientConnection, Entry>()
  private readonly bySession = new Map<bigint, Entry>()
  private task: Task | null = null
  private isHolding = false
  private leavingCount = 0
  private leavingUntilMs = 0
  /** This member's fraction of the ensemble's recent connect requests; 0 while its equal share of the leader's capacity suffices. */
  private fraction = 0
  /** The local and ensemble-wide connect counts at the start of the current measurement of `fraction`. */
  private sample: { readonly local: number; readonly all: number } | null = null

  constructor(scheduler: Scheduler, deps: ConnectQueueDeps) {
    this.scheduler = scheduler
    this.deps = deps
    this.window = new SessionOpLimiter(
      deps.writes,
      () => this.windowSize,
      () => this.wake(),
    )
  }

  private get equalShare(): number {
    return this.deps.sessionsPerCommit / this.deps.memberCount()
  }

  /**
   * The limit of concurrent connects: an equal share of the leader's capacity, or `fraction` of it if other members use less. All members'
   * fractions add up to about 1.
   */
  private get windowSize(): number {
    return Math.max(this.equalShare, this.deps.sessionsPerCommit * this.fraction)
  }

  private get areClientsLeaving(): boolean {
    return this.leavingCount >= LEAVING_COUNT_MIN && this.scheduler.clock.monotonicMs() < this.leavingUntilMs
  }

  private get hasBacklog(): boolean {
    return this.scheduler.admissionTurns >= BACKLOG_TURNS_MIN
  }

  get size(): number {
    return this.byConnection.size
  }

  waiting(): Iterable<PendingConnectRequest> {
    return this.byConnection.values()
  }

  /** Starts or queues a connect request, and returns true if it started. `isReturning` means that its session is known to exist. */
  add(attempt: PendingConnectRequest, isReturning: boolean): boolean {
    const { connection, sessionId } = attempt
    const isHeld = this.areClientsLeaving || this.hasBacklog
    if (this.size === 0 && this.window.count < this.equalShare) {
      this.fraction = 0
      this.sample = null
    }
    if (this.size === 0 && this.window.available > 0 && !isHeld) {
      this.start(attempt)
      return true
    }
    // Drop an older queued attempt for the same session, which could start later and take the session back.
    const older = this.bySession.get(sessionId)
    if (older !== undefined) this.drop(older.connection)
    const lane = isReturning ? this.returning : this.newcomers
    const entry: Entry = { ...attempt, lane, list: null, previousInList: null, nextInList: null }
    if (isHeld) this.hold(entry)
    else lane.add(entry)
    this.byConnection.set(connection, entry)
    if (sessionId !== 0n) this.bySession.set(sessionId, entry)
    connection.state = ConnectionState.CONNECTING
    if (connection.hasClientLeft) this.inputEnded(connection)
    this.sample ??= { local: this.window.doneCount, all: this.deps.connectCount() }
    this.wake()
    return false
  }

  private hold(entry: Entry): void {
    this.held.add(entry)
    if (!this.isHolding) this.scheduler.run(this.releaseHeld(), TaskPriority.HIGH)
    this.isHolding = true
  }

  private *releaseHeld(): TaskSteps {
    const { clock } = this.scheduler
    while (this.isHolding) {
      const endMs = clock.monotonicMs() + BATCH_MS
      while (this.hasBacklog && clock.monotonicMs() < endMs) yield YIELD_TO_EVENT_LOOP
      const entries = [...this.held]
      yield this.areClientsLeaving ? HOLD_MS : YIELD_TO_EVENT_LOOP
      for (const entry of entries) if (this.held.delete(entry)) entry.lane.add(entry)
      this.isHolding = this.held.size > 0 || this.hasBacklog
      this.wake()
    }
  }

  /** The client has closed its connection, or only its sending side. */
  inputEnded(connection: ClientConnection): void {
    if (connection.state !== ConnectionState.CONNECTING) return
    const nowMs = this.scheduler.clock.monotonicMs()
    this.leavingCount = nowMs < this.leavingUntilMs ? this.leavingCount + 1 : 1
    this.leavingUntilMs = nowMs + LEAVING_GAP_MS
    const entry = this.byConnection.get(connection)
    // Drop a queued session resumption, because it could take the session from the client's next connection.
    if (entry?.sessionId !== 0n) return this.drop(connection)
    entry.list?.delete(entry)
    this.halfClosed.add(entry)
    if (this.halfClosed.size > HALF_CLOSED_MAX) this.drop((this.halfClosed.oldest() as Entry).connection)
  }

  /** Closes the connection if it waits here. */
  drop(connection: ClientConnection): void {
    const entry = this.byConnection.get(connection)
    if (entry === undefined) return
    this.remove(entry)
    connection.destroy()
  }

  /** Call when the server stops or loses its leader. */
  clear(): void {
    for (const connection of this.byConnection.keys()) this.drop(connection)
    this.window.clear()
  }

  private remove(entry: Entry): void {
    entry.list?.delete(entry)
    this.byConnection.delete(entry.connection)
    this.bySession.delete(entry.sessionId)
  }

  private start(attempt: PendingConnectRequest): void {
    attempt.start()
    if (attempt.connection.state === ConnectionState.CONNECTING) this.window.add()
  }

  private get mayStart(): boolean {
    const hasNext = this.returning.size + this.newcomers.size > 0 || (this.halfClosed.size > 0 && !this.isHolding)
    return hasNext && this.window.available > 0
  }

  private wake(): void {
    if (this.mayStart && !this.task?.isActive) this.task = this.scheduler.run(this.startWaiting(), TaskPriority.HIGH)
  }

  /** Updates `fraction`, but only after `windowSize` local connects, because requests reach the log in bursts. */
  private measure(): void {
    const { sample } = this
    const local = this.window.doneCount
    const all = this.deps.connectCount()
    if (sample === null || local - sample.local < this.windowSize) return
    // Cap the fraction at 1: `all` can be too low, because some leaders do not log session resumptions.
    this.fraction = Math.min((local - sample.local) / (all - sample.all), 1)
    this.sample = { local, all }
  }

  private *startWaiting(): Steps {
    this.measure()
    for (let count = 1; this.mayStart; count++) {
      const entry = this.next()
      const { connection } = entry
      this.remove(entry)
      if (connection.isOpen) this.start(entry)
      if (connection.state === ConnectionState.OPEN) {
        connection.continueInput()
        connection.flush()
      }
      if (count % STARTS_PER_STEP === 0) yield
    }
  }

  private next(): Entry {
    const other = this.lane === this.returning ? this.newcomers : this.returning
    if (other.size > 0) this.lane = other
    return this.lane.next() ?? (this.halfClosed.oldest() as Entry)
  }
}
