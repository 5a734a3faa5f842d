// Answers the most frequent reads in an I/O thread, from the tree in shared memory. The main thread answers all others: reads
// that set a watch, reads of nodes whose ACL it has not granted, reads below /zookeeper, and any read while the tree is changing.

import { CrossThreadTreeReader, hasNul, NODE_VISITS_PER_TIME_SLICE, NodeField } from '@tskeeper/core'
import { type ByteWriter, ErrorCode, KEEPER_FLAGS_PATH, Op, Xid } from '@tskeeper/protocol/server'
import type { PathSampler } from '../../telemetry/top/path-sampler.ts'
import { ChildrenCache, type ChildrenCacheLimits } from '../children-cache.ts'
import { beginReply, endReply, REPLY_HEADER_SIZE } from '../listener/reply-frame.ts'
import type { RequestCursor } from '../listener/request-cursor.ts'
import type { IoThreadReadPermit } from './read-permit.ts'
import { ThreadReadMetrics } from './thread-read-metrics.ts'
import type { TreeSeqlockReader } from './tree-seqlock.ts'

/** The maximum number of attempts at one read. An attempt fails if the tree changes during it. */
const ATTEMPTS_MAX = 3
/** A pseudo error code: the tree changed during the read. */
const RETRY = 1
/** A pseudo error code: the main thread must answer the request. */
const NOT_HERE = 2
/** The size limit of each I/O thread's children cache. */
const CACHED_BYTES_MAX = 4 * 1024 * 1024
/** Reads below this path go to the main thread, which updates the configuration and quota nodes without transactions. */
const RESERVED = new TextEncoder().encode('/zookeeper')
/** Reads of Keeper's feature flags go to the main thread, which may answer them although the tree lacks the node. */
const KEEPER_FLAGS = new TextEncoder().encode(KEEPER_FLAGS_PATH)

export class SharedTreeReader {
  private readonly version: TreeSeqlockReader
  private readonly catchUp: () => void
  private tree = new CrossThreadTreeReader(0)
  /** The most children that this thread lists. The main thread builds longer lists, in slices. */
  private readonly childCountMax: number
  private readonly cacheLimits: ChildrenCacheLimits
  private children: ChildrenCache
  /** The node whose child list the current read added to the cache, or 0. The entry is dropped if the read must be retried. */
  private cachedNode = 0
  readonly totals: ThreadReadMetrics = new ThreadReadMetrics()
  /** Zxid of the last reply. */
  lastZxid = 0
  lastReplyBytes = 0
  /** Samples the paths of reads while the `top` command is measuring; otherwise null. */
  pathSampler: PathSampler | null = null
  /** The position and length of the last request's path. */
  pathStart = 0
  pathLength = 0
  /** True if the last request read a node whose ACL this connection has not been cleared to read in the I/O thread. */
  lacksGrant = false
  /** The tree version at the last `catchUp`. All earlier messages from the main thread have been processed. */
  private knownVersion = -1

  /** `catchUp` processes all pending messages of the main thread, so that clients get events before they can read the changes. */
  constructor(
    version: TreeSeqlockReader,
    catchUp: () => void,
    maxGetChildrenResponseCacheSize: number,
    childCountMax: number = NODE_VISITS_PER_TIME_SLICE,
  ) {
    this.childCountMax = childCountMax
    this.version = version
    this.catchUp = catchUp
    this.cacheLimits = { countMax: maxGetChildrenResponseCacheSize, bytesMax: CACHED_BYTES_MAX }
    this.children = new ChildrenCache(this.tree, this.cacheLimits)
  }

  /** The reader of the current tree. The thread passes it the changes of the tree's memory layout. */
  get reader(): CrossThreadTreeReader {
    return this.tree
  }

  replaceTree(seed: number): void {
    this.tree = new CrossThreadTreeReader(seed)
    this.children = new ChildrenCache(this.tree, this.cacheLimits)
  }

  /** Appends the reply; false, with nothing appended, if the main thread has to answer. */
  answer(request: RequestCursor, out: ByteWriter, permit: IoThreadReadPermit): boolean {
    this.lacksGrant = false
    if (request.op !== Op.ping && !this.readPath(request)) return false
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const version = this.version.current()
      if ((version & 1) === 1) return false
      if (version !== this.knownVersion) {
        this.catchUp()
        this.knownVersion = version
      }
      // Check the read permit only after `catchUp`, which may revoke it or write a watch event for this client.
      if (!permit.isGiven) return false
      const start = beginReply(out)
      this.cachedNode = 0
      const code = this.readAt(version, request, out, permit)
      if (code === RETRY) this.children.forget(this.cachedNode)
      if (code <= ErrorCode.OK) {
        const size = endReply(out, start, request.op === Op.ping ? Xid.ping : request.xid, this.lastZxid, code)
        this.lastReplyBytes = out.position - start
        if (this.pathSampler !== null) this.pathSampler.count(request)
        this.count(request, size, code, out, start)
        return true
      }
      out.position = start
      if (code === NOT_HERE) return false
    }
    return false
  }

  /** Parses the path and the watch flag. False if the record is malformed or extended, sets a watch, or names a reserved node. */
  private readPath({ record }: RequestCursor): boolean {
    if (record.remaining() < 4) return false
    const length = record.readInt()
    if (length < 0 || length + 1 !== record.remaining()) return false
    this.pathStart = record.position
    this.pathLength = length
    const { view, position } = record
    return (
      view.getUint8(position + length) === 0 &&
      !startsWith(view, position, length, RESERVED) &&
      !startsWith(view, position, length, KEEPER_FLAGS)
    )
  }

  private count({ op, record }: RequestCursor, size: number, code: number, out: ByteWriter, start: number): void {
    this.totals.add(op, size)
    if (op !== Op.ping && code === ErrorCode.OK)
      this.totals.addTraffic(op, record.view, this.pathStart, this.pathLength, out, start + REPLY_HEADER_SIZE)
  }

  private readAt(version: number, request: RequestCursor, out: ByteWriter, permit: IoThreadReadPermit): number {
    try {
      const code = this.read(request, out, permit)
      this.lastZxid = this.version.lastZxid
      return this.version.isUnchangedSince(version) ? code : RETRY
    } catch (error) {
      // A concurrent change of the tree can cause any exception here. If the tree has not changed, the exception is a bug.
      if (this.version.isUnchangedSince(version)) throw error
      return RETRY
    }
  }

  private read({ op, record }: RequestCursor, out: ByteWriter, permit: IoThreadReadPermit): number {
    if (op === Op.ping) return ErrorCode.OK
    const { tree, pathStart: start, pathLength: length } = this
    const node = tree.find(record.view, start, length)
    if (node === 0) return hasNul(record.view, start, length) ? NOT_HERE : ErrorCode.NO_NODE
    this.lacksGrant = !permit.covers(tree.nodes.getInt(node, NodeField.ACL_ID))
    if (this.lacksGrant) return NOT_HERE
    const isListing = op !== Op.getData && op !== Op.exists
    if (isListing && tree.nodes.getInt(node, NodeField.CHILD_COUNT) > this.childCountMax) return NOT_HERE
    const begin = out.position
    if (op === Op.getData) tree.nodes.writeData(node, out)
    else if (op !== Op.exists && this.children.write(node, out)) this.cachedNode = node
    if (op !== Op.exists && out.position === begin) return NOT_HERE
    if (op !== Op.getChildren) tree.nodes.writeStat(node, out)
    return ErrorCode.OK
  }
}

/** Whether `SharedTreeReader` can answer this operation. */
export function isIoThreadReadOp(op: number): boolean {
  return op === Op.getData || op === Op.exists || op === Op.ping || op === Op.getChildren || op === Op.getChildren2
}

function startsWith(path: DataView, start: number, length: number, prefix: Uint8Array): boolean {
  if (length < prefix.length) return false
  for (let i = 0; i < prefix.length; i++) if (path.getUint8(start + i) !== prefix[i]) return false
  return true
}
