// Serves the clients of a server while it has a role. A request takes this path:
//
//   ClientConnection -> RequestReader -> RequestRouter -> ReadHandler, or WritePath
//
// `RequestLimits` holds requests back, and `ReplyFlusher` sends the replies.

import { hexText } from '@tskeeper/protocol/basics'
import type { ClientConnection, ConnectionService } from '../connections/listener/client-connection.ts'
import { ReplyFlusher } from '../connections/listener/reply-flusher.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { ServedReads } from '../runtime/network.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import type { SessionHandshakeHandler } from '../sessions/handshake.ts'
import type { ServingContext } from '../sessions/serving-context.ts'
import type { SessionService } from '../sessions/session-service.ts'
import { ClickHouseReadHandler } from './clickhouse-keeper/clickhouse-read-handler.ts'
import { LongTransactionGate } from './long-transaction-gate.ts'
import { ReadHandler } from './read-handler.ts'
import { RequestLimits } from './request-limits.ts'
import { RequestReader } from './request-reader.ts'
import { RequestRouter } from './request-router.ts'
import { RequestTimestamps } from './request-timestamps.ts'
import { StaleRequestDetector } from './stale-requests.ts'

export class ClientService implements ConnectionService {
  readonly flusher: ReplyFlusher
  private readonly context: ServingContext
  private readonly sessions: SessionService
  private readonly onCleanupDue: () => void
  /** Must be told when the tree changes. */
  private readonly threads: IoThreads | null
  private readonly reads: ReadHandler
  private readonly gate: LongTransactionGate
  private readonly times: RequestTimestamps
  private readonly limits: RequestLimits
  private readonly stale: StaleRequestDetector
  private readonly router: RequestRouter
  private readonly reader: RequestReader

  /** `onCleanupDue` is called when a closed connection may have left work for `Database.cleanUp`. */
  constructor(context: ServingContext, sessions: SessionService, handshake: SessionHandshakeHandler, onCleanupDue: () => void) {
    const { config, runtime, metrics, database, endpoints } = context
    this.context = context
    this.sessions = sessions
    this.onCleanupDue = onCleanupDue
    this.threads = endpoints.threads
    this.reads = config.hasKeeperExtensions ? new ClickHouseReadHandler(context) : new ReadHandler(context)
    this.gate = new LongTransactionGate(database, Scheduler.of(runtime))
    // I/O threads send the events of their own clients.
    this.flusher = new ReplyFlusher(metrics, runtime, this.threads === null ? (runtime.fanOut ?? null) : null)
    this.times = new RequestTimestamps(runtime.clock, metrics)
    this.limits = new RequestLimits(context, (connection, ended) => this.reader.continue(connection, ended))
    this.stale = new StaleRequestDetector(context)
    this.router = new RequestRouter(context, sessions, handshake, this.reads, this.limits, this.times)
    this.reader = new RequestReader(context, this.router, this.limits, this.stale, this.times, this.flusher, this.gate)
  }

  get isInLongTransaction(): boolean {
    return this.gate.isClosed
  }

  /** The number of requests that have been accepted but not answered. */
  get outstanding(): number {
    return this.limits.outstanding
  }

  /** Stops handling requests. */
  stop(): void {
    this.router.stop()
    this.limits.stop()
    this.sessions.connects.clear()
  }

  /** Call before applying a batch of writes, or one slice of a long transaction. */
  committing(nowMs: number): void {
    this.times.nowMs = nowMs
    this.threads?.beginChange()
  }

  /** Call after applying a batch of writes. Sends the replies, and resumes the connections that were waiting. */
  committed(): void {
    this.flusher.flushAll()
    this.threads?.endChange()
    this.gate.open()
    this.reader.continueAll()
  }

  /** See `SessionLeasesDeps.onRequest`. */
  confirmationRequested(): () => void {
    return this.limits.echoSent()
  }

  /** Writes all buffered replies to the sockets. */
  flushAll(): void {
    this.flusher.flushAll()
  }

  // --- from the connections --------------------------------------------------------------------

  received(connection: ClientConnection, bytes: Uint8Array, view: DataView, length: number): void {
    this.reader.read(connection, bytes, view, length)
  }

  recordThreadReads(connection: ClientConnection, reads: ServedReads): void {
    this.reader.recordThreadReads(connection, reads)
  }

  inputEnded(connection: ClientConnection): void {
    this.sessions.connects.inputEnded(connection)
    this.reader.endInput(connection)
  }

  continueInput(connection: ClientConnection): void {
    this.reader.continue(connection)
  }

  writeAnswered(connection: ClientConnection): void {
    this.reader.writeAnswered(connection)
  }

  blocked(connection: ClientConnection): void {
    this.limits.blocked(connection)
  }

  drained(connection: ClientConnection): void {
    this.reader.drained(connection)
  }

  endIfDone(connection: ClientConnection): void {
    this.reader.endIfDone(connection)
  }

  refuse(connection: ClientConnection, reason: string): void {
    this.context.endpoints.warnings.closed('warn', connection, `Closing ${connection.name}: ${reason}`)
    this.context.metrics.stateObserver?.closing(connection.socket.remotePort, 'refused')
    connection.destroy()
  }

  mayRead(connection: ClientConnection, aclId: number): boolean {
    return this.reads.mayReadAcl(aclId, connection.identities)
  }

  ending(connection: ClientConnection): void {
    this.limits.dropQueue(connection)
    this.context.endpoints.listener.ended(connection)
  }

  closed(connection: ClientConnection): void {
    const { session } = connection
    this.sessions.connects.drop(connection)
    this.context.database.watches.removeWatcher(connection)
    this.context.queues.connectionClosed(connection)
    this.onCleanupDue()
    this.countEnd(connection)
    this.limits.dropQueue(connection)
    if (session !== null) {
      if (session.attachment === connection) {
        session.attachment = null
        this.context.sessionJournal?.gone(
          connection,
          session,
          connection.hasClientLeft || connection.closingSinceMs < 0 ? 'client' : 'server',
        )
        this.sessions.detached(session)
      }
      this.context.logger.debug(`Connection ${connection.name} of session ${hexText(session.id)} is gone`)
    }
    this.context.endpoints.listener.closed(connection)
  }

  private countEnd(connection: ClientConnection): void {
    const { runtime, metrics } = this.context
    const { connections } = metrics
    if (!connection.isClosedByClient) connections.dropped++
    if (connection.closingSinceMs >= 0)
      connections.socketClosingTimeMs.record(runtime.clock.monotonicMs() - connection.closingSinceMs)
    this.stale.countDropped(connection)
  }
}
