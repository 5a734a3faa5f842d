// Limits the connect requests in process. The others wait here, where one can still be dropped when its client leaves. In the
// leader's queue it could not: once that is longer than the clients' patience, every attempt fails and causes another.

import type { Steps } from '@tskeeper/core'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import { ConnectionList } from '../connections/listener/connection-list.ts'
import { Priority, type Scheduler, type Task } from '../runtime/scheduler.ts'
import type { WritePath } from '../writes/write-path.ts'
import { SessionWindow } from './session-window.ts'

/**
 * The newest request goes first, because the client of the oldest is about to give up. One in this many is the oldest, so that a
 * patient client does not starve.
 */
const OLDEST_EVERY = 4
const STARTS_PER_STEP = 16

export interface ConnectAttempt {
  readonly connection: ClientConnection
  /** 0 for a new session. Otherwise the client has shown the password. */
  readonly sessionId: bigint
  readonly timeoutMs: number
  /** Passes the request on to the leader, or answers it. */
  readonly start: () => void
}

interface Entry extends ConnectAttempt {
  list: Lane | null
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
  private readonly window: SessionWindow
  /** The lanes take turns, so that neither kind of client can keep the other out. */
  private readonly returning = new Lane()
  private readonly newcomers = new Lane()
  private lane = this.newcomers
  private readonly byConnection = new Map<ClientConnection, Entry>()
  private readonly bySession = new Map<bigint, Entry>()
  private task: Task | null = null

  constructor(scheduler: Scheduler, writes: Pick<WritePath, 'whenApplied'>, inProcessMax: () => number) {
    this.scheduler = scheduler
    this.window = new SessionWindow(writes, inProcessMax, () => this.wake())
  }

  get size(): number {
    return this.byConnection.size
  }

  waiting(): Iterable<ConnectAttempt> {
    return this.byConnection.values()
  }

  /** Returns true if the attempt has started at once. `isReturning` says that its session is known to exist. */
  add(attempt: ConnectAttempt, isReturning: boolean): boolean {
    const { connection, sessionId } = attempt
    if (this.size === 0 && this.window.room > 0) {
      this.start(attempt)
      return true
    }
    // If the older attempt started later, it would take the session from this one.
    const older = this.bySession.get(sessionId)
    if (older !== undefined) this.drop(older.connection)
    const entry: Entry = { ...attempt, list: null, previousInList: null, nextInList: null }
    const lane = isReturning ? this.returning : this.newcomers
    lane.add(entry)
    this.byConnection.set(connection, entry)
    if (sessionId !== 0n) this.bySession.set(sessionId, entry)
    connection.state = ConnectionState.CONNECTING
    if (connection.hasClientLeft) this.drop(connection)
    return false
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

  private start(attempt: ConnectAttempt): void {
    attempt.start()
    if (attempt.connection.state === ConnectionState.CONNECTING) this.window.add()
  }

  private wake(): void {
    if (this.size > 0 && !this.task?.isActive) this.task = this.scheduler.run(this.startWaiting(), Priority.HIGH)
  }

  private *startWaiting(): Steps {
    for (let count = 1; this.size > 0 && this.window.room > 0; count++) {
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
    return this.lane.next() as Entry
  }
}
