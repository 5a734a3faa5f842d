// The body of the reply to a list request of ClickHouse Keeper: names | Stat of the parent, and for `listWithData` also | Stats |
// data. It is built in slices, and shows the tree as it was at the request: a child that is about to change is copied first.

import { type DataTree, NodeField, nodesBelow, PointInTimeWalk } from '@tskeeper/core'
import { ByteWriter, ErrorCode, KeeperOp, ListFilter, Op } from '@tskeeper/protocol/server'
import { REPLY_CHUNK_BYTES } from '../../connections/incremental-node-list.ts'
import type { IncrementalReplyPart } from '../../connections/incremental-replies.ts'
import { type RequestMemory, TRACKED_BUFFER_BYTES_MIN } from '../../runtime/process-memory.ts'
import { type MultiReadOpCursor, type MultiReadPayloadLimit, STAT_BYTES, writeMultiHeader } from '../multi-read-format.ts'

/** Copying a child takes as long as visiting this many nodes. */
const NODES_PER_CHILD = 4
/** The budget cost of an omitted child, equal to that of the shortest name, so that the budget also limits CPU time. */
const SKIPPED_CHILD_BYTES = 5
/** The most unfinished child lists per request. Each one must be notified of every change to the tree. */
const OPEN_LISTS_MAX = 256

const STAT_WRITER = new ByteWriter(STAT_BYTES)

/** The limits that all lists of one request share. */
export class ListReplyBudget {
  /** The error that replaces the whole reply, or OK. */
  code: number = ErrorCode.OK
  openCount = 0
  private byteCount = 0
  private readonly bytesMax: number
  private readonly memory: RequestMemory

  constructor(bytesMax: number, memory: RequestMemory) {
    this.bytesMax = bytesMax
    this.memory = memory
  }

  /**
   * Charges `bytes` to the budget. `isEarly` means that they are copied ahead of a write to the tree. The memory guard must approve such
   * bytes, because they are allocated before the reply can report its memory use.
   */
  take(bytes: number, isEarly: boolean): boolean {
    this.byteCount += bytes
    if (this.byteCount > this.bytesMax || this.openCount > OPEN_LISTS_MAX) this.code = ErrorCode.MARSHALLING_ERROR
    else if (isEarly && this.byteCount >= TRACKED_BUFFER_BYTES_MIN && !this.memory.takeSpare(2 * bytes))
      this.code = ErrorCode.SYSTEM_ERROR
    return this.code === ErrorCode.OK
  }
}

export interface ClickHouseListReplyDeps {
  readonly tree: DataTree
  readonly budget: ListReplyBudget
  readonly limit: MultiReadPayloadLimit | null
  readonly mayRead: (node: number) => boolean
  /**
   * The op type to write in the multi header if the list is part of a multiRead; null for a standalone request, which has no such header.
   */
  readonly opType: number | null
}

/** A tree walk that also visits a node just before its data or Stat changes. */
export class PointInTimeDataWalk extends PointInTimeWalk {
  nodeChanging(node: number): void {
    this.visitNow(node)
  }
}

export class ClickHouseListReply implements IncrementalReplyPart {
  readonly chunks: Uint8Array[] = []
  byteCount = 0
  isComplete = false
  /** NOAUTH once a child that the client may not read was met. */
  code: number = ErrorCode.OK
  private readonly deps: ClickHouseListReplyDeps
  private readonly filter: number
  private readonly op: number
  private readonly prefixLength: number
  private readonly names = new Vector()
  private readonly stats: Vector | null
  private readonly data: Vector | null
  private readonly parentStat: Uint8Array
  private readonly children: ReturnType<typeof nodesBelow>
  private walk: PointInTimeDataWalk | null = null
  /** True while children are being copied ahead of a write that changes them. */
  private isEarly = true

  constructor(node: number, { op, filter, wantsStats, wantsData }: MultiReadOpCursor, deps: ClickHouseListReplyDeps) {
    const { tree, budget } = deps
    this.deps = deps
    this.filter = filter
    this.op = op
    this.stats = wantsStats ? new Vector() : null
    this.data = wantsData ? new Vector() : null
    this.prefixLength = tree.nodes.pathLength(node) + 1
    STAT_WRITER.reset()
    tree.nodes.writeStat(node, STAT_WRITER)
    this.parentStat = STAT_WRITER.toBytes()
    this.children = nodesBelow(tree, node, false)
    budget.take(STAT_BYTES, false)
  }

  /** Builds the whole list at once. Call either this or `open` before the tree changes. */
  completeNow(isEarly: boolean): void {
    const { children, deps } = this
    this.isEarly = isEarly
    for (let child = children.take(); child !== 0 && deps.budget.code === ErrorCode.OK; child = children.take()) this.add(child)
    this.finish()
  }

  /** Starts a point-in-time walk of the children, so that calls of `step` can build the list incrementally. */
  open(): void {
    const { tree, budget } = this.deps
    budget.openCount++
    this.walk = new PointInTimeDataWalk(tree, this.children, (child) => this.add(child))
  }

  step(): void {
    const { tree, budget } = this.deps
    const bytesMax = this.byteCount + REPLY_CHUNK_BYTES
    this.isEarly = false
    for (let left = tree.sliceNodes / NODES_PER_CHILD; left > 0 && !this.isComplete && this.byteCount < bytesMax; left--)
      if (this.code !== ErrorCode.OK || budget.code !== ErrorCode.OK || this.walk?.advance() !== true) this.finish()
    this.isEarly = true
  }

  /** Does nothing, because this list is never shared between replies. */
  use(): void {}

  leave(): void {
    if (this.walk === null) return
    this.walk.close()
    this.walk = null
    this.deps.budget.openCount--
  }

  private add(child: number): void {
    const { names, stats, data } = this
    const { tree, budget, limit, mayRead } = this.deps
    const { nodes } = tree
    const kind = nodes.kind(child) === NodeField.KIND_EPHEMERAL ? ListFilter.ephemeral : ListFilter.persistent
    if (this.code !== ErrorCode.OK || (this.filter !== ListFilter.all && this.filter !== kind)) {
      budget.take(SKIPPED_CHILD_BYTES, false)
      return
    }
    if ((stats !== null || data !== null) && !mayRead(child)) {
      this.code = ErrorCode.NO_AUTH
      return
    }
    const overheadBytes = (stats === null ? 0 : STAT_BYTES) + (data === null ? 0 : 4)
    const dataBytes = data === null ? 0 : Math.max(nodes.getInt(child, NodeField.DATA_LENGTH), 0)
    const bytes = 4 + nodes.nameLength(child, this.prefixLength) + overheadBytes + dataBytes
    if (!budget.take(bytes, this.isEarly)) return
    this.byteCount += bytes
    limit?.addOverhead(overheadBytes)
    nodes.writeName(child, this.prefixLength, names.next())
    if (stats !== null) nodes.writeStat(child, stats.next())
    if (data !== null) nodes.writeData(child, data.next())
  }

  private finish(): void {
    const { chunks, code, op } = this
    const { opType, limit } = this.deps
    this.leave()
    const out = new ByteWriter(2 * STAT_BYTES)
    if (opType !== null) writeMultiHeader(out, opType, false, code)
    if (code === ErrorCode.OK) {
      this.names.moveTo(out, chunks)
      if (op !== Op.getChildren) out.writeBytes(this.parentStat)
      if (op === KeeperOp.listWithData) for (const vector of [this.stats, this.data]) (vector ?? new Vector()).moveTo(out, chunks)
      limit?.addOverhead(op === KeeperOp.listWithData ? 8 : 0)
    }
    chunks.push(out.written())
    this.byteCount = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
    this.isComplete = true
  }
}

/** A count and its entries, kept in chunks so that a long one is never copied as a whole. */
class Vector {
  private readonly chunks: Uint8Array[] = []
  /** Allocated lazily, because a request may hold very many empty lists. */
  private out: ByteWriter | null = null
  private count = 0

  /** Returns the writer for one more entry. */
  next(): ByteWriter {
    this.out ??= new ByteWriter()
    const { out } = this
    this.count++
    if (out.position >= REPLY_CHUNK_BYTES) {
      this.chunks.push(out.toBytes())
      out.reset()
    }
    return out
  }

  /** Appends to a reply that consists of `chunks`, followed by the content of `out`. */
  moveTo(out: ByteWriter, chunks: Uint8Array[]): void {
    out.writeInt(this.count)
    if (this.chunks.length > 0) {
      chunks.push(out.toBytes(), ...this.chunks.splice(0))
      out.reset()
    }
    if (this.out !== null) out.writeBytes(this.out.written())
  }
}
