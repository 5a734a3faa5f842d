// Times each read if request tracing is enabled. Otherwise the server uses the plain `ReadReplyWriter`, at no extra cost.

import { OP_INFO } from '@tskeeper/protocol/opcode-table'
import { DecodeError, isWriteOp, Op, standsFor } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { RequestStageEnd, SlowRequest, SlowRequestCollector } from '../telemetry/tracing/slow-requests.ts'
import type { ReadHandler } from './read-handler.ts'
import { ReadReplyWriter } from './read-reply-writer.ts'
import type { WatchResumption } from './watch-resumption.ts'

export function createReadReplyWriter(
  reads: ReadHandler,
  resumption: WatchResumption,
  metrics: ServerMetrics,
  lastZxid: () => number,
): ReadReplyWriter {
  const { slowRequests } = metrics
  return slowRequests === null
    ? new ReadReplyWriter(reads, resumption, metrics, lastZxid)
    : new TracedReadReplyWriter(slowRequests, reads, resumption, metrics, lastZxid)
}

class TracedReadReplyWriter extends ReadReplyWriter {
  private readonly slow: SlowRequestCollector
  /** When the server began to answer the current read. `isSliced` is true if the read continues in later turns. */
  private beganMs = 0
  private isSliced = false

  constructor(slow: SlowRequestCollector, ...args: ConstructorParameters<typeof ReadReplyWriter>) {
    super(...args)
    this.slow = slow
  }

  override reply(connection: ClientConnection, request: RequestCursor, nowMs: number): void {
    const { slow } = this
    this.beganMs = slow.clock.monotonicMs()
    this.isSliced = false
    super.reply(connection, request, nowMs)
    if (this.isSliced || request.op === Op.ping) return
    if (slow.wants(slow.clock.monotonicMs() - request.arrivedMs)) this.finish(this.begun(connection, request))
  }

  protected override whenSent(connection: ClientConnection, request: RequestCursor): (size: number) => void {
    const count = super.whenSent(connection, request)
    const begun = this.begun(connection, request)
    this.isSliced = true
    return (size) => {
      count(size)
      this.finish(begun)
    }
  }

  /** The trace of the current read, without its final stage. */
  private begun(connection: ClientConnection, request: RequestCursor): SlowRequest {
    const { op, xid, arrivedMs } = request
    // A deferred read stays in the queue until it is answered, so a non-empty queue means that this read waited for writes.
    const stages: RequestStageEnd[] = [[connection.queue.size > 0 ? 'earlier writes' : 'queue', this.beganMs]]
    return { op, xid, arrivedMs, stages, client: connection.socket, path: pathOf(request), transaction: null }
  }

  private finish(begun: SlowRequest): void {
    const { slow } = this
    const doneMs = slow.clock.monotonicMs()
    if (slow.wants(doneMs - begun.arrivedMs)) slow.add({ ...begun, stages: [...begun.stages, ['read', doneMs]] })
  }
}

function pathOf(request: RequestCursor): string | null {
  const op = standsFor(request.op)
  // A sync and a refused write read no node.
  if (OP_INFO.get(op)?.request !== 'path' || op === Op.sync || isWriteOp(op)) return null
  request.rewind()
  try {
    return request.record.readString()
  } catch (error) {
    if (error instanceof DecodeError) return null
    throw error
  }
}
