// Encodes the replies to writes.

import type { Database } from '@tskeeper/core'
import { ByteWriter, ErrorCode, Op } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { NO_OPERATION } from '../connections/listener/connection-statistics.ts'
import { beginReply, endReply, recordReplyMetrics } from '../connections/listener/reply-frame.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

/** The fields of a request that are needed for its reply. */
export interface ReplyContext {
  readonly op: number
  readonly xid: number
  /** Monotonic milliseconds at which the request arrived. */
  readonly arrivedMs: number
}

export class WriteReplies {
  /** The database writes the results of a multi here while it applies the multi. */
  readonly multiResults: ByteWriter = new ByteWriter(1024)
  private readonly database: Database
  private readonly metrics: ServerMetrics

  constructor(database: Database, metrics: ServerMetrics) {
    this.database = database
    this.metrics = metrics
  }

  /** Answers the request whose transaction the database applied last. */
  reply(connection: ClientConnection, request: ReplyContext, nowMs: number): void {
    const { database } = this
    const { op } = request
    this.database.watches.catchUp(connection)
    if (!this.isAwaited(connection)) return
    if (database.code === ErrorCode.SESSION_MOVED) {
      // The session has moved to another server, so its old connection must get no more replies. For a multi, Apache's leader records this
      // error in the individual operations.
      connection.destroy()
      return
    }
    // A failed multi reports its errors in the body, not in the header.
    const code = op === Op.multi && database.type === Op.multi ? ErrorCode.OK : database.code
    const out = connection.replies()
    const start = beginReply(out)
    if (code === ErrorCode.OK) database.writeResult(op, out)
    this.finish(connection, request, out, start, code, nowMs)
  }

  /** Answers a request that has no transaction. `body` is the reply without its header. */
  replyWith(connection: ClientConnection, request: ReplyContext, code: number, body: Uint8Array, nowMs: number): void {
    this.database.watches.catchUp(connection)
    if (!this.isAwaited(connection)) return
    const out = connection.replies()
    const start = beginReply(out)
    out.writeBytes(body)
    this.finish(connection, request, out, start, code, nowMs)
  }

  private isAwaited(connection: ClientConnection): boolean {
    if (connection.isOpen) return true
    this.metrics.throttle.staleReplies++
    return false
  }

  /** Completes the reply that begins at `start`, and updates the statistics. */
  private finish(
    connection: ClientConnection,
    request: ReplyContext,
    out: ByteWriter,
    start: number,
    code: number,
    nowMs: number,
  ): void {
    const { op, xid, arrivedMs } = request
    const { lastZxid } = this.database
    const size = endReply(out, start, xid, lastZxid, code)
    // A failed write does not count as the last operation of the connection, as in Apache's server.
    const lastOp = code === ErrorCode.OK ? op : NO_OPERATION
    connection.statistics.replied(lastOp, xid, lastZxid, nowMs - arrivedMs, nowMs)
    connection.writeAnswered()
    recordReplyMetrics(this.metrics, size)
  }
}
