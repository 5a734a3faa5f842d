// Answers the requests that change nothing except watches. The reply is copied from the tree straight into the connection's
// output buffer, and paths are looked up in place, so a typical read allocates nothing. `IncrementalReplies` completes replies that take
// long.

import {
  type AclSchemes,
  byteAreaOf,
  CHANGE_COST_IN_NODE_VISITS,
  type Database,
  ephemeralsOwnedBy,
  hasNul,
  type Identity,
  isAllowedByAcl,
  maskAcl,
  NodeField,
  nodesBelow,
  OPEN_ACL_ID,
  WATCH_PERSISTENT,
  WATCH_RECURSIVE,
  WATCH_STANDARD,
  whoAmI,
} from '@tskeeper/core'
import { QUEUE_MARKER } from '@tskeeper/protocol/queues'
import {
  AddWatchMode,
  ByteReader,
  type ByteWriter,
  CONTAINER_QUESTION,
  ErrorCode,
  FRAME_LENGTH_MAX_DEFAULT,
  Op,
  ownerTtlMs,
  Perm,
  utf8Bytes,
  utf8Read,
  WatcherType,
  writeAcl,
  writeWhoAmIResponse,
} from '@tskeeper/protocol/server'
import type { ServerConfig } from '../config/server-config.ts'
import { ChildrenCache, UNSLICED_CHILD_LIST_BYTES_MAX } from '../connections/children-cache.ts'
import { IncrementalNodeList, REPLY_CHUNK_BYTES } from '../connections/incremental-node-list.ts'
import { type DeferredReplyPart, IncrementalReplies } from '../connections/incremental-replies.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { REPLY_HEADER_SIZE } from '../connections/listener/reply-frame.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import { answerQueueRead } from '../queues/queue-reads.ts'
import { namingNodes } from '../runtime/log-node-paths.ts'
import type { RequestMemory } from '../runtime/process-memory.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import type { ServingContext } from '../sessions/serving-context.ts'
import type { NamespaceTraffic } from '../telemetry/metrics/namespace-traffic.ts'
import { type OversizedChildList, oversizedChildListWarning } from '../telemetry/oversized-child-lists.ts'
import { syncReplyOf } from '../writes/sync-reply.ts'
import { IncrementalMultiRead, type MultiReadBounds, type MultiReadOpHandler } from './incremental-multi-read.ts'
import {
  countMultiReadOps,
  MultiReadOpCursor,
  MultiReadPayloadLimit,
  multiReadOpsPerSlice,
  STAT_BYTES,
  writeMultiHeader,
} from './multi-read-format.ts'
import { estimateReadCost } from './read-costs.ts'
import { countWatchedPaths, SetWatchesHandler } from './set-watches-handler.ts'

/** A pseudo-operation for a request that is refused because it has waited too long. */
export const OP_THROTTLED = -127

const ANY_MODE = WATCH_STANDARD | WATCH_PERSISTENT | WATCH_RECURSIVE

/** The operations that a multiRead may contain, and their answers. */
export interface MultiReadDialect extends MultiReadBounds {
  readonly ops: readonly number[]
  /** See `LongRead`. */
  readonly readsChildren: boolean
  readonly opCountMax: number
  readonly answer: (
    part: MultiReadOpCursor,
    identities: readonly Identity[],
    limit: MultiReadPayloadLimit | null,
    out: ByteWriter,
    isEarly: boolean,
  ) => DeferredReplyPart | null
}

export class ReadHandler {
  readonly incrementalReplies: IncrementalReplies
  protected readonly context: ServingContext
  protected readonly config: ServerConfig
  protected readonly multiReadBytesMax: number
  protected readonly database: Database
  private readonly schemes: AclSchemes
  private readonly skipAcl: boolean
  private readonly childrenCache: ChildrenCache
  protected readonly traffic: NamespaceTraffic
  protected readonly part: MultiReadOpCursor = new MultiReadOpCursor()
  private readonly apacheDialect: MultiReadDialect

  constructor(context: ServingContext) {
    const { config, runtime, logger, metrics, database, endpoints } = context
    this.context = context
    this.config = config
    this.database = database
    this.schemes = endpoints.authentication.schemes
    this.skipAcl = config.skipAcl
    this.childrenCache = new ChildrenCache(database.tree, {
      countMax: config.maxGetChildrenResponseCacheSize,
      bytesMax: CACHED_BYTES_MAX,
    })
    this.traffic = metrics.requests.readTraffic
    this.incrementalReplies = new IncrementalReplies(Scheduler.of(runtime), logger)
    this.multiReadBytesMax = Math.max(MULTI_READ_BYTES_MAX, config.juteMaxBuffer)
    this.apacheDialect = {
      ops: [Op.getData, Op.getChildren],
      readsChildren: false,
      opCountMax: Number.POSITIVE_INFINITY,
      replyBytesMax: this.multiReadBytesMax,
      hasFailed: () => false,
      answer: (part, identities, limit, out) => this.readOp(part, identities, limit, out),
    }
  }

  /**
   * Appends the body of the reply to `out`, and returns its error code. An error has no body. Throws `DecodeError` for a
   * malformed record.
   */
  answer(op: number, connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    switch (op) {
      case Op.getData:
        return this.getData(connection, input, out)
      case Op.exists:
        return this.exists(connection, input, out)
      case Op.getChildren:
        return this.getChildren(connection, input, out, false)
      case Op.getChildren2:
        return this.getChildren(connection, input, out, true)
      case Op.ping:
        return ErrorCode.OK
      case Op.sync:
        return answerSync(input, out)
      case Op.getACL:
        return this.getAcl(connection, input, out)
      case Op.multiRead:
        return this.multiRead(connection, input, out, this.apacheDialect)
      case Op.getAllChildrenNumber:
        return this.getAllChildrenNumber(connection, input, out)
      case Op.getEphemerals:
        return this.getEphemerals(connection, input, out)
      case Op.whoAmI:
        writeWhoAmIResponse(out, { clientInfo: whoAmI(connection.identities, this.schemes) })
        return ErrorCode.OK
      case Op.addWatch:
        return this.addWatch(connection, input, out)
      case Op.checkWatches:
        return this.checkWatches(connection, input)
      case Op.removeWatches:
        return this.removeWatches(connection, input)
      case Op.setWatches:
        return this.setWatches(connection, input, false)
      case Op.setWatches2:
        return this.setWatches(connection, input, true)
      case OP_THROTTLED:
        return ErrorCode.THROTTLED_OP
      default:
        return ErrorCode.UNIMPLEMENTED
    }
  }

  /** See `estimateReadCost`. */
  costOf(connection: ClientConnection, request: RequestCursor, writeBytesMax: number): number {
    return estimateReadCost(this.database.tree, connection, request, writeBytesMax)
  }

  /** Sends the client's deferred events. They must precede its next reply, which could show the change. */
  sendOwedEvents(connection: ClientConnection): void {
    this.database.watches.catchUp(connection)
  }

  // --- data ------------------------------------------------------------------------------------

  private getData(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const length = input.readSlice()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const start = input.sliceStart
    const isWatched = input.readBoolean()
    const { tree, watches } = this.database
    const node = tree.find(input.view, start, length)
    if (node === 0) return ErrorCode.NO_NODE
    if (!this.mayRead(node, connection.identities)) return ErrorCode.NO_AUTH
    if (isWatched) watches.addData(connection, input, start, length, WATCH_STANDARD)
    const begin = out.position
    tree.nodes.writeData(node, out)
    tree.nodes.writeStat(node, out)
    this.traffic.record(input.view, start, length, length + out.position - begin - LENGTH_BYTES)
    return ErrorCode.OK
  }

  private exists(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const length = input.readSlice()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const start = input.sliceStart
    const isWatched = input.readBoolean()
    if (input.remaining() >= 4 && input.readInt() === QUEUE_MARKER)
      return answerQueueRead(this.context.queues, connection, utf8Read(input.bytes, start, start + length), input, out)
    const { tree, watches } = this.database
    const node = tree.find(input.view, start, length)
    if (node === 0 && hasNul(input.view, start, length)) return ErrorCode.BAD_ARGUMENTS
    if (node !== 0 && !this.mayRead(node, connection.identities)) return ErrorCode.NO_AUTH
    if (isWatched) watches.addData(connection, input, start, length, WATCH_STANDARD)
    if (node === 0) return ErrorCode.NO_NODE
    tree.nodes.writeStat(node, out)
    this.traffic.record(input.view, start, length, length + STAT_BYTES)
    return ErrorCode.OK
  }

  private getChildren(connection: ClientConnection, input: ByteReader, out: ByteWriter, hasStat: boolean): number {
    const length = input.readSlice()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const start = input.sliceStart
    const isWatched = input.readBoolean()
    const { tree, watches } = this.database
    const node = tree.find(input.view, start, length)
    if (node === 0) return ErrorCode.NO_NODE
    if (!this.mayRead(node, connection.identities)) return ErrorCode.NO_AUTH
    if (isWatched) watches.addChild(connection, input, start, length, WATCH_STANDARD)
    const late = this.writeChildren(node, input.view, start, length, hasStat ? STAT_BYTES : 0, out)
    if (late !== null) this.incrementalReplies.leaveGap(out, late.list, late.onComplete)
    if (hasStat) tree.nodes.writeStat(node, out)
    return ErrorCode.OK
  }

  /** Appends the children's names, or returns them as a long list. Path, names and `otherBytes` count as read traffic. */
  private writeChildren(
    node: number,
    path: DataView,
    start: number,
    length: number,
    otherBytes: number,
    out: ByteWriter,
  ): DeferredReplyPart | null {
    const begin = out.position
    const list = this.childrenCache.writeOrDefer(this.database.tree, node, out)
    if (list !== null) return this.childrenLater(node, list, length, otherBytes)
    this.traffic.record(path, start, length, length + otherBytes + nameBytesOf(out, begin))
    return null
  }

  private childrenLater(node: number, list: IncrementalNodeList, pathLength: number, otherBytes: number): DeferredReplyPart {
    const path = this.database.tree.path(node)
    const { bytes, view } = byteAreaOf(utf8Bytes(path))
    const onComplete = (): void => {
      this.traffic.record(view, 0, bytes.length, pathLength + otherBytes + list.byteCount - LENGTH_BYTES * (1 + list.count))
      const replyBytes = REPLY_HEADER_SIZE - LENGTH_BYTES + list.byteCount + otherBytes
      // Clients do not announce their packet size limit. An operator who raises the servers' limit is expected to raise theirs, too.
      const limitBytes = Math.max(FRAME_LENGTH_MAX_DEFAULT, this.config.juteMaxBuffer)
      if (replyBytes > limitBytes) this.reportOversized({ path, childCount: list.count, replyBytes, limitBytes })
    }
    return { list, onComplete }
  }

  private reportOversized(list: OversizedChildList): void {
    const { runtime, logger, metrics } = this.context
    if (metrics.requests.oversizedLists.record(list, runtime.clock.monotonicMs()))
      logger.warn(oversizedChildListWarning(list), namingNodes([list.path]))
  }

  private getAcl(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const length = input.readSlice()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const { tree, acls } = this.database
    const node = tree.find(input.view, input.sliceStart, length)
    if (node === 0) return ErrorCode.NO_NODE
    const list = acls.list(tree.nodes.getInt(node, NodeField.ACL_ID))
    const { identities } = connection
    if (!isAllowedByAcl(list, Perm.read | Perm.admin, identities, this.schemes, this.skipAcl)) return ErrorCode.NO_AUTH
    const isAdmin = isAllowedByAcl(list, Perm.admin, identities, this.schemes, this.skipAcl)
    const visible = isAdmin ? list : maskAcl(list)
    out.writeInt(visible.length)
    for (const acl of visible) writeAcl(out, acl)
    tree.nodes.writeStat(node, out)
    if (input.remaining() === 4 && input.readInt() === CONTAINER_QUESTION) {
      const kind = tree.nodes.kind(node)
      out.writeBoolean(kind === NodeField.KIND_CONTAINER)
      out.writeLong(kind === NodeField.KIND_TTL ? BigInt(ownerTtlMs(tree.nodes.getLong(node, NodeField.STORED_OWNER))) : 0n)
      out.writeBoolean(this.database.changes.isValueUnpinned(node))
    }
    return ErrorCode.OK
  }

  private getAllChildrenNumber(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const length = input.readSlice()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const { tree } = this.database
    const node = tree.find(input.view, input.sliceStart, length)
    if (node === 0) return ErrorCode.NO_NODE
    if (!this.mayRead(node, connection.identities)) return ErrorCode.NO_AUTH
    const count = tree.countDescendants(node, tree.sliceNodes)
    if (count >= 0) out.writeInt(count)
    else this.incrementalReplies.leaveGap(out, new IncrementalNodeList(tree, nodesBelow(tree, node, true), () => true))
    return ErrorCode.OK
  }

  private getEphemerals(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const prefix = input.readString() ?? ''
    // A blank prefix matches every node. So does "/" surrounded by spaces or control characters.
    const isAll = /^([\s\u001c-\u001f]*|[\0- ]*\/[\0- ]*)$/.test(prefix)
    const wanted = byteAreaOf(utf8Bytes(prefix))
    const { tree } = this.database
    const write = (node: number, list: ByteWriter): boolean => {
      const isWanted = isAll || tree.nodes.startsWith(node, wanted)
      if (isWanted) tree.nodes.writePath(node, list)
      return isWanted
    }
    const owner = connection.session?.id ?? 0n
    const owned = tree.ephemerals.numbersOf(owner)
    const addPathBytes = (sum: number, node: number): number => (node === 0 ? sum : sum + tree.nodes.pathLength(node))
    if (owned.length <= tree.sliceNodes && owned.reduce(addPathBytes, 0) <= UNSLICED_CHILD_LIST_BYTES_MAX)
      writeList(owned, write, out)
    else this.incrementalReplies.leaveGap(out, new IncrementalNodeList(tree, ephemeralsOwnedBy(tree, owner), write))
    return ErrorCode.OK
  }

  // --- multiRead -------------------------------------------------------------------------------

  protected multiRead(
    { identities, memory }: ClientConnection,
    input: ByteReader,
    out: ByteWriter,
    dialect: MultiReadDialect,
  ): number {
    const { part, incrementalReplies } = this
    const { multiReadMaxOps, multiReadMaxResponseBytes } = this.config
    const count = countMultiReadOps(input, part, dialect.ops)
    if (count < 0) return ErrorCode.MARSHALLING_ERROR
    if (count > dialect.opCountMax || (multiReadMaxOps > 0 && count > multiReadMaxOps)) return ErrorCode.BAD_ARGUMENTS
    const limit = multiReadMaxResponseBytes > 0 ? new MultiReadPayloadLimit(multiReadMaxResponseBytes) : null
    const begin = out.position
    const endMax = begin + REPLY_CHUNK_BYTES
    let left = multiReadOpsPerSlice(this.database.tree)
    for (let at = input.position; part.read(input); at = input.position) {
      if (left-- === 0 || out.position > endMax || incrementalReplies.isDue) {
        input.position = at
        incrementalReplies.leaveGap(out, this.readRestLater(input, identities, limit, memory, dialect))
        break
      }
      const late = dialect.answer(part, identities, limit, out, false)
      if (late !== null) incrementalReplies.leaveGap(out, late.list, late.onComplete)
    }
    writeMultiHeader(out, Op.error, true, -1)
    if (incrementalReplies.isDue)
      incrementalReplies.checkSize = (bodyBytes) => this.checkMultiReadSize(bodyBytes, limit, dialect.replyBytesMax)
    else if (limit?.isExceededBy(out.position - begin)) {
      out.position = begin
      return ErrorCode.BAD_ARGUMENTS
    }
    return ErrorCode.OK
  }

  protected checkMultiReadSize(bodyBytes: number, limit: MultiReadPayloadLimit | null, bytesMax: number): number {
    if (limit?.isExceededBy(bodyBytes)) return ErrorCode.BAD_ARGUMENTS
    return bodyBytes > bytesMax ? ErrorCode.MARSHALLING_ERROR : ErrorCode.OK
  }

  private readRestLater(
    input: ByteReader,
    identities: readonly Identity[],
    limit: MultiReadPayloadLimit | null,
    memory: RequestMemory,
    dialect: MultiReadDialect,
  ): IncrementalMultiRead {
    const answer: MultiReadOpHandler = (part, out, isEarly) => dialect.answer(part, identities, limit, out, isEarly)
    const rest = new IncrementalMultiRead(this.database.tree, input, answer, dialect, memory)
    rest.readsChildren = dialect.readsChildren
    return rest
  }

  private readOp(
    part: MultiReadOpCursor,
    identities: readonly Identity[],
    limit: MultiReadPayloadLimit | null,
    out: ByteWriter,
  ): DeferredReplyPart | null {
    const { op, view, pathStart: start, pathLength: length } = part
    const { tree } = this.database
    const node = tree.find(view, start, length)
    let code: number = ErrorCode.OK
    if (node === 0) code = ErrorCode.NO_NODE
    else if (!this.mayRead(node, identities)) code = ErrorCode.NO_AUTH
    limit?.addOp(code === ErrorCode.OK && op === Op.getData)
    if (code !== ErrorCode.OK) {
      writeMultiHeader(out, Op.error, false, code)
      out.writeInt(code)
      return null
    }
    writeMultiHeader(out, op, false, 0)
    if (op === Op.getChildren) return this.writeChildren(node, view, start, length, 0, out)
    const begin = out.position
    tree.nodes.writeData(node, out)
    tree.nodes.writeStat(node, out)
    this.traffic.record(view, start, length, length + out.position - begin - LENGTH_BYTES)
    return null
  }

  // --- watches ---------------------------------------------------------------------------------

  private addWatch(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const length = input.readSlice()
    const start = input.sliceStart
    const mode = input.readInt()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    if (mode !== AddWatchMode.persistent && mode !== AddWatchMode.persistentRecursive) return ErrorCode.MARSHALLING_ERROR
    this.database.watches.addPersistent(connection, input, start, length, mode === AddWatchMode.persistentRecursive)
    this.keepChangesFor(connection)
    out.writeInt(0)
    return ErrorCode.OK
  }

  private checkWatches(connection: ClientConnection, input: ByteReader): number {
    const length = input.readSlice()
    const start = input.sliceStart
    const type = input.readInt()
    if (!isWatcherType(type)) return ErrorCode.MARSHALLING_ERROR
    if (length < 0) return ErrorCode.NO_WATCHER
    const { watches } = this.database
    const data = watches.dataModes(connection, input, start, length)
    const child = watches.childModes(connection, input, start, length)
    return isWatching(type, data, child) ? ErrorCode.OK : ErrorCode.NO_WATCHER
  }

  private removeWatches(connection: ClientConnection, input: ByteReader): number {
    const length = input.readSlice()
    const start = input.sliceStart
    const type = input.readInt()
    if (!isWatcherType(type)) return ErrorCode.MARSHALLING_ERROR
    if (length < 0) return ErrorCode.NO_WATCHER
    const dataModes = DATA_MODES[type] ?? 0
    const childModes = CHILD_MODES[type] ?? 0
    const isRemoved = this.database.watches.remove(connection, input, start, length, dataModes, childModes)
    return isRemoved ? ErrorCode.OK : ErrorCode.NO_WATCHER
  }

  /** Validates the whole request before it sets any watch. */
  private setWatches(connection: ClientConnection, input: ByteReader, hasPersistent: boolean): number {
    const { database } = this
    const count = countWatchedPaths(input, hasPersistent)
    if (count < 0) return ErrorCode.MARSHALLING_ERROR
    if (hasPersistent) this.keepChangesFor(connection)
    const sliceCount = Math.ceil(database.tree.sliceNodes / CHANGE_COST_IN_NODE_VISITS)
    // If a later write is already queued, set all watches at once: they must exist before that write is applied.
    if (count <= sliceCount || connection.queue.writeCount > 0)
      new SetWatchesHandler(database, connection, input, count).step(count)
    else {
      const copy = new ByteReader(new Uint8Array(input.bytes.subarray(input.position, input.end)))
      const renewal = new SetWatchesHandler(database, connection, copy, count)
      this.incrementalReplies.leaveWork(() => renewal.step(sliceCount))
    }
    return ErrorCode.OK
  }

  private keepChangesFor({ session }: ClientConnection): void {
    if (session !== null && this.database.sessions.has(session.id)) this.database.recent.keepFor(session.id)
  }

  // --- access ----------------------------------------------------------------------------------

  protected mayRead(node: number, identities: readonly Identity[]): boolean {
    return this.mayReadAcl(this.database.tree.nodes.getInt(node, NodeField.ACL_ID), identities)
  }

  /** Whether this ACL grants read access to a client with these identities. */
  mayReadAcl(aclId: number, identities: readonly Identity[]): boolean {
    if (aclId === OPEN_ACL_ID) return true
    return isAllowedByAcl(this.database.acls.list(aclId), Perm.read, identities, this.schemes, this.skipAcl)
  }
}

/** The modes of each type of watch in the data table; the index is the `WatcherType`. */
const DATA_MODES = [0, 0, WATCH_STANDARD, ANY_MODE, WATCH_PERSISTENT, WATCH_RECURSIVE]
const CHILD_MODES = [0, WATCH_STANDARD, 0, ANY_MODE, WATCH_PERSISTENT, 0]

/** The longest reply to a multiRead, unless `jute.maxbuffer` is larger. A request of 100 KB can ask for gigabytes. */
const MULTI_READ_BYTES_MAX = 64 * 1024 * 1024
/** The size of the children cache: enough for about two million names. */
const CACHED_BYTES_MAX = 64 * 1024 * 1024
/** The size of the length field of a string or buffer. */
const LENGTH_BYTES = 4

/** Appends a vector with the entries of these nodes. */
function writeList(nodes: Iterable<number>, write: (node: number, out: ByteWriter) => boolean, out: ByteWriter): void {
  const begin = out.position
  out.writeInt(0)
  let count = 0
  for (const node of nodes) if (node !== 0 && write(node, out)) count++
  out.view.setInt32(begin, count)
}

/** The total length of the names in the vector that starts at `begin`. */
function nameBytesOf(out: ByteWriter, begin: number): number {
  return out.position - begin - LENGTH_BYTES - LENGTH_BYTES * out.view.getInt32(begin)
}

function isWatcherType(type: number): boolean {
  return type >= WatcherType.children && type <= WatcherType.persistentRecursive
}

function isWatching(type: number, dataModes: number, childModes: number): boolean {
  if (type === WatcherType.persistent) return (dataModes & WATCH_PERSISTENT) !== 0
  return ((dataModes & (DATA_MODES[type] ?? 0)) | (childModes & (CHILD_MODES[type] ?? 0))) !== 0
}

/** Only a standalone server answers a sync like a read. It has already applied every acknowledged write, so it need not wait. */
function answerSync(input: ByteReader, out: ByteWriter): number {
  const start = input.position
  input.readSlice()
  out.writeBytes(syncReplyOf({ bytes: input.bytes, position: start, end: input.position }, true))
  return ErrorCode.OK
}
