// A read in front of an admitted write must be answered before that write is applied: at once, and even if its client is not reading.
// So a write waits while the reads in front of it would take too much memory or time. Their cost is the expected size of the replies.

import { type DataTree, NodeField } from '@tskeeper/core'
import { OP_INFO, type OpInfo } from '@tskeeper/protocol/opcode-table'
import { QUEUE_REPLY_BYTES_MAX } from '@tskeeper/protocol/queues'
import { DecodeError, KeeperOp, Op } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { RequestQueue } from '../connections/listener/request-queue.ts'
import { MultiReadOpCursor } from './multi-read-format.ts'

/** A write waits while the reads queued before it cost more than this, in expected reply bytes. */
const READ_COST_MAX = 8 * 1024 * 1024
/** This many reads of any size may precede a write. */
export const LARGE_READS_BEFORE_WRITE_MAX = 16
const LARGE_COST = READ_COST_MAX / LARGE_READS_BEFORE_WRITE_MAX
/**
 * The minimum cost of a read, since even tiny ones delay other clients. This caps queued reads at about the default
 * `globalOutstandingLimit`.
 */
const LEAST_COST = READ_COST_MAX / 512
const OP_COST = 1024
const CHILD_COST = 64
/** A longer setWatches is handled in slices, which is possible only while no later write has been admitted. */
const SHORT_FRAME_MAX = 4096

const PART = new MultiReadOpCursor()

/**
 * Whether the queue's next write must wait for earlier reads. A budget of twice `READ_COST_MAX` is divided among all connections, in
 * proportion to their share of the server's `deferredReads`.
 */
export function areReadsTooCostly({ readCost, frameCount }: RequestQueue, deferredReads: number): boolean {
  if (readCost > READ_COST_MAX) return true
  return frameCount > LARGE_READS_BEFORE_WRITE_MAX && readCost * deferredReads > 2 * READ_COST_MAX * frameCount
}

/** Estimates a read's reply size, and consumes its record. `writeBytesMax` is the largest data that a pending write may set. */
export function estimateReadCost(
  tree: DataTree,
  connection: ClientConnection,
  { op, record, frameLength }: RequestCursor,
  writeBytesMax: number,
): number {
  if (frameLength > SHORT_FRAME_MAX) return READ_COST_MAX + 1
  if (op === Op.exists && record.remaining() > 4 && record.remaining() > 5 + record.view.getInt32(record.position))
    return QUEUE_REPLY_BYTES_MAX
  const reply = replyOf(op)
  if (reply === 'small') return LEAST_COST
  let cost = 0
  try {
    if (op === Op.multiRead) while (PART.read(record)) cost += OP_COST + costOfOp(tree, connection, writeBytesMax)
    else if (reply === 'data' || reply === 'children') {
      PART.readRecord(op, record)
      cost = costOfOp(tree, connection, writeBytesMax)
    } else return LARGE_COST
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
  }
  return Math.max(LEAST_COST, Math.min(LARGE_COST, cost))
}

/** Does not use `standsFor`, because the reply to `listWithData` also contains the children's data. */
function replyOf(op: number): OpInfo['reply'] {
  return OP_INFO.get(op === KeeperOp.filteredList ? Op.getChildren2 : op)?.reply ?? null
}

function costOfOp(tree: DataTree, connection: ClientConnection, writeBytesMax: number): number {
  const { op, view, pathStart, pathLength } = PART
  if (op === Op.exists || pathLength < 0) return 0
  const reply = replyOf(op)
  if (reply !== 'data' && reply !== 'children') return LARGE_COST
  const { nodes } = tree
  const node = tree.find(view, pathStart, pathLength)
  const isReadable = node !== 0 && connection.mayRead(nodes.getInt(node, NodeField.ACL_ID))
  const size = isReadable ? nodes.getInt(node, reply === 'data' ? NodeField.DATA_LENGTH : NodeField.CHILD_COUNT) : 0
  if (reply === 'data') return Math.max(size, writeBytesMax)
  // The connection's own unanswered writes may add children.
  const { writeCount, opCount } = connection.queue
  return CHILD_COST * (size + writeCount + opCount)
}
