// Serves the clients of a server while it has a role. A request takes this path:
//
//   ClientConnection -> RequestReader -> RequestRouter -> ReadHandler, or WritePath
//
// `RequestLimits` holds requests back, and `ReplyFlusher` sends the replies.

import { hexText } from '@tskeeper/protocol/basics'
import type { ClientConnection, ConnectionService } from '../connections/listener/client-connection.ts'
import { ReplyFlusher } from '../connections/listener/reply-flusher.ts'
import type { FanOut, ServedReads } from '../runtime/network.ts'
import type { RateLimitedWarnings } from '../runtime/rate-limited-warnings.ts'
import type { Clock, Timers } from '../runtime/runtime.ts'
import { RequestLimits, type RequestLimitsDeps } from './request-limits.ts'
import { RequestReader, type RequestReaderDeps } from './request-reader.ts'
import { RequestRouter, type RequestRouterDeps } from './request-router.ts'
import { RequestTimestamps } from './request-timestamps.ts'
import { StaleRequestDetector, type StaleRequestDetectorDeps } from './stale-requests.ts'

export interface ClientServiceDeps extends RequestReaderDeps, RequestRouterDeps, RequestLimitsDeps, StaleRequestDetectorDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly warnings: RateLimitedWarnings
  /** Sends events that have thousands of recipients; null to write them to each connection separately. */
  readonly fanOut: FanOut | null
  /** The I/O threads, which must be told when the tree changes; null if there are none. */
  readonly threads: TreeChangeNotifier | null
  readonly removeWatcher: (connection: ClientConnection) => void
  /** Called when the server starts to close a connection, whose last replies may still be unsent. */
  readonly onEnding: (connection: ClientConnection) => void
  readonly onClosed: (connection: ClientConnection) => void
}

/** See `IoThreads`. */
export interface TreeChangeNotifier {
  beginChange(): void
  endChange(): void
}

export class ClientService implements ConnectionService {
  readonly flusher: ReplyFlusher
  private readonly deps: ClientServiceDeps
  private readonly times: RequestTimestamps
  private readonly limits: RequestLimits
  private readonly stale: StaleRequestDetector
  private readonly router: RequestRouter
  private readonly reader: RequestReader

  constructor(deps: ClientServiceDeps) {
    this.deps = deps
    this.flusher = new ReplyFlusher(deps.metrics, deps, deps.fanOut)
    this.times = new RequestTimestamps(deps.clock, deps.metrics)
    this.limits = new RequestLimits(deps, (connection, ended) => this.reader.continue(connection, ended))
    this.stale = new StaleRequestDetector(deps)
    this.router = new RequestRouter(deps, this.limits, this.times)
    this.reader = new RequestReader(deps, this.router, this.limits, this.stale, this.times, this.flusher)
  }

  get isInLongTransaction(): boolean {
    return this.deps.gate.isClosed
  }

  /** The number of requests that have been accepted but not answered. */
  get outstanding(): number {
    return this.limits.outstanding
  }

  /** Stops handling requests. */
  stop(): void {
    this.router.stop()
    this.limits.stop()
    this.deps.sessions.connects.clear()
  }

  /** Call before applying a batch of writes, or one slice of a long transaction. */
  committing(nowMs: number): void {
    this.times.nowMs = nowMs
    this.deps.threads?.beginChange()
  }

  /** Call after applying a batch of writes. Sends the replies, and resumes the connections that were waiting. */
  committed(): void {
    this.flusher.flushAll()
    this.deps.threads?.endChange()
    this.deps.gate.open()
    this.reader.continueAll()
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
    this.deps.sessions.connects.inputEnded(connection)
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
    this.deps.warnings.closed('warn', connection, `Closing ${connection.name}: ${reason}`)
    this.deps.metrics.stateObserver?.closing(connection.socket.remotePort, 'refused')
    connection.destroy()
  }

  mayRead(connection: ClientConnection, aclId: number): boolean {
    return this.deps.reads.mayReadAcl(aclId, connection.identities)
  }

  ending(connection: ClientConnection): void {
    this.limits.dropQueue(connection)
    this.deps.onEnding(connection)
  }

  closed(connection: ClientConnection): void {
    const { session } = connection
    this.deps.sessions.connects.drop(connection)
    this.deps.removeWatcher(connection)
    this.countEnd(connection)
    this.limits.dropQueue(connection)
    if (session !== null) {
      if (session.attachment === connection) {
        session.attachment = null
        this.deps.journal?.gone(
          connection,
          session,
          connection.hasClientLeft || connection.closingSinceMs < 0 ? 'client' : 'server',
        )
        this.deps.sessions.detached(session)
      }
      this.deps.logger.debug(`Connection ${connection.name} of session ${hexText(session.id)} is gone`)
    }
    this.deps.onClosed(connection)
  }

  private countEnd(connection: ClientConnection): void {
    const { clock, metrics } = this.deps
    const { connections } = metrics
    if (!connection.isClosedByClient) connections.dropped++
    if (connection.closingSinceMs >= 0) connections.socketClosingTimeMs.record(clock.monotonicMs() - connection.closingSinceMs)
    this.stale.countDropped(connection)
  }
}
