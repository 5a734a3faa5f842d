// The wire format of a multiRead. Each op of request and reply is a MultiHeader (int type, boolean done, int err) and a record.

import { CHANGE_COST_IN_NODE_VISITS, type DataTree } from '@tskeeper/core'
import { NO_VIEW } from '@tskeeper/protocol/basics'
import { type ByteReader, type ByteWriter, KeeperOp, ListFilter } from '@tskeeper/protocol/server'

export const STAT_BYTES = 68
const MULTI_HEADER_BYTES = 9

/** A cursor over the ops of a request. It points into the request's bytes. */
export class MultiReadOpCursor {
  /** The shortest op: a header, an empty path and the watch flag. */
  static readonly BYTES_MIN = 14
  op = 0
  view: DataView = NO_VIEW
  pathStart = 0
  /** -1 for a null path. */
  pathLength = 0
  isWatched = false
  // The options of Keeper's lists.
  filter: number = ListFilter.all
  wantsStats = false
  wantsData = false

  /** Reads the next op; false at the end of the request. */
  read(input: ByteReader): boolean {
    const op = input.readInt()
    const isDone = input.readBoolean()
    input.readInt()
    if (!isDone) this.readRecord(op, input)
    return !isDone
  }

  readRecord(op: number, input: ByteReader): void {
    this.op = op
    this.view = input.view
    this.pathLength = input.readSlice()
    this.pathStart = input.sliceStart
    this.isWatched = input.readBoolean()
    this.filter = op === KeeperOp.filteredList || op === KeeperOp.listWithData ? input.readByte() : ListFilter.all
    this.wantsStats = op === KeeperOp.listWithData && input.readBoolean()
    this.wantsData = op === KeeperOp.listWithData && input.readBoolean()
  }
}

/** The number of ops of a multiRead; -1 unless every op has one of `ops` and a non-null path. */
export function countMultiReadOps(input: ByteReader, part: MultiReadOpCursor, ops: readonly number[]): number {
  const begin = input.position
  let count = 0
  for (; part.read(input); count++) if (!ops.includes(part.op) || part.pathLength < 0) return -1
  input.position = begin
  return count
}

/** Checks a reply against `multiRead.maxResponseBytes`, which counts only data, and child names with their length fields. */
export class MultiReadPayloadLimit {
  private readonly bytesMax: number
  /** The reply bytes that do not count towards the limit. Starts with the size of the reply's closing header. */
  private overheadBytes = MULTI_HEADER_BYTES

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** Call for each answered op. After its header comes an int: the error code, the data's length or the number of children. */
  addOp(hasStat: boolean): void {
    this.overheadBytes += MULTI_HEADER_BYTES + 4 + (hasStat ? STAT_BYTES : 0)
  }

  addOverhead(bytes: number): void {
    this.overheadBytes += bytes
  }

  isExceededBy(bodyBytes: number): boolean {
    return bodyBytes - this.overheadBytes > this.bytesMax
  }
}

export function multiReadOpsPerSlice(tree: DataTree): number {
  return Math.ceil(tree.sliceNodes / CHANGE_COST_IN_NODE_VISITS)
}

export function writeMultiHeader(out: ByteWriter, type: number, isDone: boolean, code: number): void {
  out.writeInt(type)
  out.writeBoolean(isDone)
  out.writeInt(code)
}
