import {
  type ByteReader,
  type ByteWriter,
  DecodeError,
  ErrorCode,
  isWriteOp,
  Op,
  standsFor,
  Xid,
} from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { beginReply, endReply, REPLY_HEADER_SIZE, recordReplyMetrics } from '../connections/listener/reply-frame.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { refuseEphemeral } from './ephemeral-requests.ts'
import type { ReadHandler } from './read-handler.ts'
import type { WatchResumption } from './watch-resumption.ts'

/** Writes the complete reply to a request that needs no transaction: the header, and the body from `ReadHandler`. */
export class ReadReplyWriter {
  private readonly reads: ReadHandler
  private readonly resumption: WatchResumption
  private readonly metrics: ServerMetrics
  private readonly lastZxid: () => number
  private readonly count = (size: number): void => recordReplyMetrics(this.metrics, size)

  constructor(reads: ReadHandler, resumption: WatchResumption, metrics: ServerMetrics, lastZxid: () => number) {
    this.reads = reads
    this.resumption = resumption
    this.metrics = metrics
    this.lastZxid = lastZxid
  }

  reply(connection: ClientConnection, request: RequestCursor, nowMs: number): void {
    const { op, xid } = request
    if (op === Op.ping && connection.earlyPingCount > 0) {
      connection.earlyPingCount--
      return
    }
    this.metrics.stateObserver?.answering(connection.socket.remotePort, xid)
    this.reads.sendOwedEvents(connection)
    const out = connection.replies()
    // setWatches may send events, which must precede its reply.
    const hasEvents = op === Op.setWatches || op === Op.setWatches2
    let start = hasEvents ? out.position : beginReply(out)
    const code = this.answer(connection, op, request.record, out)
    if (hasEvents) {
      if (!connection.isOpen && !this.reads.incrementalReplies.isDue) return
      start = beginReply(out)
      request.rewind()
      // Skip the replay if the watches are set over several turns: they can miss events meanwhile, so the client is told of a gap.
      if (code === ErrorCode.OK && !this.reads.incrementalReplies.isDue) {
        if (op === Op.setWatches2) this.resumption.writeEvents(connection, request.record, out, nowMs)
        else this.resumption.writeOutcomes(connection, request.record, out)
      }
    } else if (code !== ErrorCode.OK) out.position = start + REPLY_HEADER_SIZE
    const zxid = this.lastZxid()
    const size = endReply(out, start, op === Op.ping ? Xid.ping : xid, zxid, code)
    connection.statistics.replied(op, xid, zxid, nowMs - request.arrivedMs, nowMs)
    if (this.reads.incrementalReplies.isDue)
      this.reads.incrementalReplies.finishLater(connection, out, start, this.whenSent(connection, request))
    else recordReplyMetrics(this.metrics, size)
  }

  /**
   * Returns the callback to run when a long reply is complete. The callback must not use `request`, which has been reused by
   * then.
   */
  protected whenSent(_connection: ClientConnection, _request: RequestCursor): (size: number) => void {
    return this.count
  }

  private answer(connection: ClientConnection, op: number, input: ByteReader, out: ByteWriter): number {
    try {
      const code = this.reads.answer(op, connection, input, out)
      return code === ErrorCode.UNIMPLEMENTED && isWriteOp(standsFor(op)) ? answerForLocalSession(op, input, out) : code
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      return ErrorCode.MARSHALLING_ERROR
    }
  }
}

/** Answers a write of a local session that needs no transaction: closeSession, or a refused ephemeral create. */
function answerForLocalSession(op: number, input: ByteReader, out: ByteWriter): number {
  return op === Op.closeSession ? ErrorCode.OK : refuseEphemeral(op, input, out)
}
