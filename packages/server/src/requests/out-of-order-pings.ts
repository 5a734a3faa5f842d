// Answers pings ahead of a pending reconfig reply, which a slow disk can delay beyond the client's read timeout. Pings are otherwise
// answered in order. The answered pings stay in the connection's queue or input, and `ReadReplyWriter` skips them later. A timer polls for
// new pings, and so also notices when the session's lease has been renewed.

import { ByteWriter, ErrorCode, Op, Xid } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { OutputSlot } from '../connections/listener/client-output.ts'
import { beginReply, endReply, REPLY_HEADER_SIZE, recordReplyMetrics } from '../connections/listener/reply-frame.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

const CHECK_MS = 100

/** Answers pings ahead of the reply for which `slot` was just reserved, until the slot closes or `durationMs` has passed. */
export function answerPingsEarly(
  { runtime: { clock, timers }, metrics }: { readonly runtime: Runtime; readonly metrics: ServerMetrics },
  connection: ClientConnection,
  slot: OutputSlot,
  durationMs: number,
): void {
  const { input, queue, socket, statistics } = connection
  const endMs = clock.monotonicMs() + durationMs
  // Repeat the zxid of the last reply. A newer zxid would imply that the client has received the watch events still held back.
  const zxid = Math.max(statistics.lastZxid, 0)
  const check = (): void => {
    const { session } = connection
    const nowMs = clock.monotonicMs()
    if (slot.isClosed || !connection.isOpen || session === null || session.isClosing || nowMs >= endMs) return
    timers.after(CHECK_MS, check)
    if (nowMs >= session.leaseEndMs || connection.isHandlingInput || !connection.waitsOnlyFor(slot)) return
    const count = queue.countFrames(Op.ping) + input.countFrames(Op.ping) - connection.earlyPingCount
    if (count <= 0) return
    const out = new ByteWriter(count * REPLY_HEADER_SIZE)
    for (let i = 0; i < count; i++) {
      metrics.stateObserver?.answering(socket.remotePort, Xid.ping)
      recordReplyMetrics(metrics, endReply(out, beginReply(out), Xid.ping, zxid, ErrorCode.OK))
    }
    connection.earlyPingCount += count
    statistics.sent += count
    slot.chunks.push(out.bytes.subarray(0, out.position))
    connection.continueOutput()
  }
  check()
}
