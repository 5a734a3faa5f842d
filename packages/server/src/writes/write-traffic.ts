import type { Steps } from '@tskeeper/core'
import { isSinglePathTxnType } from '@tskeeper/protocol/opcode-table'
import { Op, TXN_HEADER_SIZE } from '@tskeeper/protocol/server'
import type { NamespaceTraffic } from '../telemetry/metrics/namespace-traffic.ts'

/**
 * Counts the bytes written by the successful transaction at `start`: path and data of each create, delete and setData, also
 * within a multi. Ephemeral nodes of a closed session do not count, because no client requested their deletion.
 */
export function recordWriteTraffic(traffic: NamespaceTraffic, type: number, view: DataView, start: number): void {
  const at = start + TXN_HEADER_SIZE
  if (type === Op.multi) recordOps(traffic, view, at + 4, view.getInt32(at))
  else recordOp(traffic, type, view, at)
}

/** Like `recordWriteTraffic`, for a long multi at the start of `view`. Yields after every `step` operations. */
export function* recordMultiTraffic(traffic: NamespaceTraffic, view: DataView, step: number): Steps {
  let at = TXN_HEADER_SIZE + 4
  for (let left = view.getInt32(TXN_HEADER_SIZE); left > 0; left -= step) {
    at = recordOps(traffic, view, at, Math.min(left, step))
    yield
  }
}

/** Each op is an int type and a buffer with its record. Returns the position after the last counted op. */
function recordOps(traffic: NamespaceTraffic, view: DataView, start: number, count: number): number {
  let at = start
  for (let i = 0; i < count; i++) {
    recordOp(traffic, view.getInt32(at), view, at + 8)
    at += 8 + Math.max(view.getInt32(at + 4), 0)
  }
  return at
}

// The record of a node's transaction begins with the path. Creates and setData continue with the data.
function recordOp(traffic: NamespaceTraffic, type: number, view: DataView, at: number): void {
  switch (type) {
    case Op.setData:
    case Op.create:
    case Op.create2:
    case Op.createContainer:
    case Op.createTTL: {
      const length = view.getInt32(at)
      const dataLength = view.getInt32(at + 4 + length)
      traffic.record(view, at + 4, length, length + (dataLength > 0 ? dataLength : 0))
      return
    }
    case Op.setACL:
      // Apache's server does not count it.
      return
    default: {
      if (!isSinglePathTxnType(type)) return
      const length = view.getInt32(at)
      traffic.record(view, at + 4, length, length)
    }
  }
}
