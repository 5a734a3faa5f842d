// The frame of a reply: int length, ReplyHeader (int xid, long zxid, int err), body. The header is written after the body,
// because only then are the length and the error code known.

import { setNumberAt } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'

/** The size of the length field and the header together. */
export const REPLY_HEADER_SIZE = 20

/** Reserves space for the header, and returns its position. The caller then appends the body. */
export function beginReply(out: ByteWriter): number {
  const start = out.position
  out.ensure(REPLY_HEADER_SIZE)
  out.position = start + REPLY_HEADER_SIZE
  return start
}

/** Fills in the header that `beginReply` reserved, and returns the value of the length field. */
export function endReply(out: ByteWriter, start: number, xid: number, zxid: number, code: number): number {
  const { view } = out
  const size = out.position - start - 4
  view.setInt32(start, size)
  view.setInt32(start + 4, xid)
  setNumberAt(view, start + 8, zxid)
  view.setInt32(start + 16, code)
  return size
}

/** Records a reply in the metrics. */
export function recordReplyMetrics({ connections, requests }: ServerMetrics, size: number): void {
  connections.packetsSent++
  requests.responseBytes += size
  requests.responseSizes.record(size)
}
