// Applies the ops of a multi, and writes their results as the body of its reply.

import { type ByteReader, type ByteWriter, DecodeError, ErrorCode, Op, standsFor } from '@tskeeper/protocol/server'
import type { NodeTable } from '../nodes/node-table.ts'
import type { ChangeApplier } from './change-applier.ts'

/**
 * A multi op whose logged type differs from the opcode that the client sent. The client's `op` determines the result format. A create2 is
 * logged as create, and a `KeeperOp` as create, delete or check.
 */
export interface OriginalMultiOp {
  readonly index: number
  readonly op: number
}

export class MultiApplier {
  /** The buffer for the results, or null if no client needs them. */
  results: ByteWriter | null = null
  /** The ops that are logged with a different type than the client sent, by ascending index; null if there are none. */
  requestedOps: readonly OriginalMultiOp[] | null = null
  /** The first error of the ops so far. */
  code: number = ErrorCode.OK
  /** The indexes of the ops so far whose container the client must pin; null if there are none. */
  unpinnedOps: number[] | null = null
  private readonly changes: ChangeApplier
  private readonly reader: ByteReader
  private readonly nodes: NodeTable
  private count = 0
  private next = 0
  private failedOp = -1
  private requestedCount = 0

  constructor(changes: ChangeApplier, nodes: NodeTable) {
    this.changes = changes
    this.reader = changes.reader
    this.nodes = nodes
  }

  /** The reader must be at the multi's record. Returns the number of ops. */
  begin(mayHaveFailed: boolean): number {
    this.count = Math.max(this.reader.readCount(8), 0)
    this.next = 0
    this.requestedCount = 0
    this.unpinnedOps = null
    this.code = ErrorCode.OK
    this.failedOp = mayHaveFailed ? this.findFailedOp() : -1
    return this.count
  }

  get hasFailed(): boolean {
    return this.failedOp >= 0
  }

  /** The index of the first error op, or -1. */
  private findFailedOp(): number {
    const { reader, count } = this
    const begin = reader.position
    let index = 0
    for (; index < count && reader.readInt() !== Op.error; index++) reader.readSlice()
    reader.position = begin
    return index < count ? index : -1
  }

  /** Applies at most `countMax` ops. Returns true if ops are left. */
  advance(countMax: number, zxid: number, timeMs: number): boolean {
    const to = Math.min(this.next + countMax, this.count)
    if (this.hasFailed) this.skipOps(to)
    else this.applyOps(to, zxid, timeMs)
    this.next = to
    return to < this.count
  }

  private applyOps(to: number, zxid: number, timeMs: number): void {
    const { reader, changes, results, requestedOps } = this
    const outerEnd = reader.end
    for (let i = this.next; i < to; i++) {
      const type = reader.readInt()
      reader.readSlice()
      const opEnd = reader.sliceStart + Math.max(reader.sliceLength, 0)
      reader.position = reader.sliceStart
      reader.end = opEnd
      const code = changes.apply(type, zxid, timeMs, opEnd)
      if (this.code === ErrorCode.OK) this.code = code
      if (type === Op.setData && changes.needsPin) {
        this.unpinnedOps ??= []
        this.unpinnedOps.push(i)
      }
      reader.position = opEnd
      reader.end = outerEnd
      const asked = requestedOps?.[this.requestedCount]
      if (asked?.index === i) this.requestedCount++
      if (results !== null) this.writeResult(results, asked?.index === i ? asked.op : type, code)
    }
  }

  private skipOps(to: number): void {
    const { reader, results } = this
    for (let i = this.next; i < to; i++) {
      reader.readInt()
      reader.readSlice()
      let code: number = ErrorCode.OK
      if (i >= this.failedOp) {
        if (reader.sliceLength < 4) throw new DecodeError('a failed part of a multi has no error code', reader.sliceStart)
        code = reader.view.getInt32(reader.sliceStart)
      }
      // The ops before the failed one may also be logged as errors, with code 0.
      if (this.code === ErrorCode.OK) this.code = code
      if (results !== null) writeFailure(results, code)
    }
  }

  // MultiHeader (int type, boolean done, int err), then the op's own reply.
  private writeResult(out: ByteWriter, type: number, code: number): void {
    if (code !== ErrorCode.OK) {
      writeFailure(out, code)
      return
    }
    const isCreate2 = type === Op.create2 || type === Op.createContainer || type === Op.createTTL
    out.writeInt(isCreate2 ? Op.create2 : type)
    out.writeBoolean(false)
    out.writeInt(0)
    if (standsFor(type) === Op.create || isCreate2) this.changes.writeCreatedPath(out)
    if (isCreate2 || type === Op.setData) this.nodes.writeStat(this.changes.node, out)
  }
}

function writeFailure(out: ByteWriter, code: number): void {
  out.writeInt(Op.error)
  out.writeBoolean(false)
  out.writeInt(code)
  out.writeInt(code)
}
