// The reads of ClickHouse Keeper's extensions. With `keeper.extensions` the server uses this class in place of `ReadHandler`.
//
// A connection gets the extensions only after it has read the feature flags, as ClickHouse does first. That is necessary because
// Keeper's multiRead has the opcode of Apache's, but another form for a failed op: the op's own type, and no body.

import { type Identity, NodeField, WATCH_STANDARD } from '@tskeeper/core'
import {
  type ByteReader,
  type ByteWriter,
  ErrorCode,
  KEEPER_FLAGS_PATH,
  KeeperOp,
  ListFilter,
  Op,
  utf8Read,
} from '@tskeeper/protocol/server'
import type { DeferredReplyPart } from '../../connections/incremental-replies.ts'
import type { ClientConnection } from '../../connections/listener/client-connection.ts'
import { MultiReadOpCursor, MultiReadPayloadLimit, STAT_BYTES, writeMultiHeader } from '../multi-read-format.ts'
import { ReadHandler } from '../read-handler.ts'
import { ClickHouseListReply, type ClickHouseListReplyDeps, ListReplyBudget } from './clickhouse-list-reply.ts'

/** The numbers that ClickHouse gives to the features. Flag n is the bit 0x80 >> (n % 8) of byte n / 8. */
const FEATURES = {
  FILTERED_LIST: 0,
  MULTI_READ: 1,
  CHECK_NOT_EXISTS: 2,
  CREATE_IF_NOT_EXISTS: 3,
  CHECK_STAT: 6,
  TRY_REMOVE: 9,
  LIST_WITH_STAT_AND_DATA: 10,
}
const FLAG_BITS = Object.values(FEATURES).reduce((bits, number) => bits | (0x8000 >> number), 0)
const FLAGS = Uint8Array.of(FLAG_BITS >> 8, FLAG_BITS & 0xff)
/** The feature flags are not a stored node, so their Stat has only a data length. */
const FLAGS_STAT = new Uint8Array(STAT_BYTES).with(NodeField.DATA_LENGTH + 3, FLAGS.length)

const MULTI_READ_OPCODES = [Op.exists, Op.getData, Op.getChildren, Op.getChildren2, KeeperOp.filteredList, KeeperOp.listWithData]
/** A child list is built synchronously only up to `sliceNodes / LISTS_PER_SLICE` children, because a multiRead slice has many ops. */
const LISTS_PER_SLICE = 256
/** The op limit of a multiRead, since a write may have to wait until all ops are answered. Fits ClickHouse's blocks of 65,409 rows. */
const OPS_MAX = 100_000
/** The reply size limit: enough for one ClickHouse block with 16 KB values. The memory guard may refuse smaller replies too. */
const REPLY_BYTES_MAX = 1024 * 1024 * 1024
/**
 * Limits the work on ops that must be answered early, before a write is applied, which delays all clients. The unit is one listed child.
 * All connections share the limit, which is about a third of a second of work; requests that exceed it fail.
 */
const EARLY_WORK_MAX = 1_500_000
const WORK_PER_OP = 50
const BYTES_PER_WORK = 64
/** The size of an op header and the final header, which `MultiReadPayloadLimit` counts for a multiRead reply. */
const TWO_HEADERS_BYTES = 18

export class ClickHouseReadHandler extends ReadHandler {
  /** The work counted toward `EARLY_WORK_MAX`. Reset whenever a long reply advances, which happens in every event loop turn. */
  private earlyWork = 0

  /** False while the leader lacks the extensions. */
  private get isOffered(): boolean {
    const { member, isReadOnly } = this.context
    return member?.hasKeeperLeader ?? !isReadOnly
  }

  override answer(op: number, connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    if (op === Op.getData && asksForFlags(input)) {
      connection.hasKeeperFlags = this.isOffered
      if (connection.hasKeeperFlags) return writeFlags(out)
    }
    if (connection.hasKeeperFlags !== true) return super.answer(op, connection, input, out)
    if (op === KeeperOp.filteredList || op === KeeperOp.listWithData) return this.list(op, connection, input, out)
    return op === Op.multiRead ? this.keeperMultiRead(connection, input, out) : super.answer(op, connection, input, out)
  }

  private list(op: number, connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const { part, incrementalReplies } = this
    const { tree, watches } = this.database
    const { identities, memory } = connection
    const begin = input.position
    part.readRecord(op, input)
    if (part.pathLength < 0) return ErrorCode.MARSHALLING_ERROR
    if (op === KeeperOp.filteredList && part.filter === ListFilter.all) {
      input.position = begin
      return super.answer(Op.getChildren2, connection, input, out)
    }
    const node = tree.find(part.view, part.pathStart, part.pathLength)
    const refusal = this.refusalOf(part, node, identities)
    if (refusal !== ErrorCode.OK) return refusal
    const bytesMax = op === KeeperOp.listWithData ? this.config.multiReadMaxResponseBytes : 0
    const limit = bytesMax > 0 ? new MultiReadPayloadLimit(bytesMax) : null
    limit?.addOverhead(-TWO_HEADERS_BYTES)
    const budget = new ListReplyBudget(this.multiReadBytesMax, memory)
    const list = this.beginList(node, part, identities, { budget, limit, opType: null }, false)
    const check = (bodyBytes: number): number =>
      budget.code || list.code || this.checkMultiReadSize(bodyBytes, limit, this.multiReadBytesMax)
    if (list.isComplete && check(list.byteCount) !== ErrorCode.OK) return check(list.byteCount)
    if (part.isWatched) watches.addChild(connection, input, part.pathStart, part.pathLength, WATCH_STANDARD)
    const late = this.writeList(list, part, out)
    if (late !== null) {
      incrementalReplies.leaveGap(out, list, late.onComplete)
      incrementalReplies.checkSize = check
    }
    return ErrorCode.OK
  }

  private keeperMultiRead(connection: ClientConnection, input: ByteReader, out: ByteWriter): number {
    const { incrementalReplies } = this
    const begin = out.position
    const budget = new ListReplyBudget(this.multiReadBytesMax, connection.memory)
    const code = this.multiRead(connection, input, out, {
      ops: MULTI_READ_OPCODES,
      readsChildren: true,
      opCountMax: Math.max(OPS_MAX, this.config.juteMaxBuffer / MultiReadOpCursor.BYTES_MIN),
      replyBytesMax: Math.max(REPLY_BYTES_MAX, this.multiReadBytesMax),
      hasFailed: () => budget.code !== ErrorCode.OK,
      answer: (part, identities, limit, to, isEarly) => {
        if (isEarly && this.earlyWork > EARLY_WORK_MAX) budget.code = ErrorCode.MARSHALLING_ERROR
        if (budget.code !== ErrorCode.OK) return null
        const { position } = to
        const late = this.handleOp(part, identities, { budget, limit }, to, isEarly)
        if (isEarly) this.earlyWork += WORK_PER_OP + (to.position - position) / BYTES_PER_WORK
        return late
      },
    })
    const { checkSize } = incrementalReplies
    if (incrementalReplies.isDue) {
      incrementalReplies.checkSize = (bodyBytes) => budget.code || checkSize(bodyBytes)
      incrementalReplies.onTurn = () => {
        this.earlyWork = 0
      }
    } else if (budget.code !== ErrorCode.OK) {
      out.position = begin
      return budget.code
    }
    return code
  }

  private handleOp(
    part: MultiReadOpCursor,
    identities: readonly Identity[],
    { budget, limit }: Pick<ClickHouseListReplyDeps, 'budget' | 'limit'>,
    out: ByteWriter,
    isEarly: boolean,
  ): DeferredReplyPart | null {
    const { op, view, pathStart, pathLength } = part
    const { tree } = this.database
    const node = tree.find(view, pathStart, pathLength)
    const code = this.refusalOf(part, node, identities)
    // ClickHouse Keeper labels the reply to a filtered list as getChildren2, which has the same format.
    const opType = op === KeeperOp.filteredList ? Op.getChildren2 : op
    if (code === ErrorCode.OK && op !== Op.exists && op !== Op.getData)
      return this.writeList(this.beginList(node, part, identities, { budget, limit, opType }, isEarly), part, out)
    const begin = out.position
    writeMultiHeader(out, opType, false, code)
    const hasData = code === ErrorCode.OK && op === Op.getData
    const dataBytes = hasData ? Math.max(tree.nodes.getInt(node, NodeField.DATA_LENGTH), 0) : 0
    if (hasData) tree.nodes.writeData(node, out)
    if (code === ErrorCode.OK) {
      tree.nodes.writeStat(node, out)
      this.traffic.record(view, pathStart, pathLength, pathLength + dataBytes + STAT_BYTES)
    }
    limit?.addOverhead(out.position - begin - dataBytes)
    return null
  }

  private refusalOf({ filter, wantsStats, wantsData }: MultiReadOpCursor, node: number, identities: readonly Identity[]): number {
    if (filter < ListFilter.all || filter > ListFilter.ephemeral) return ErrorCode.BAD_ARGUMENTS
    if (node === 0) return ErrorCode.NO_NODE
    if (!this.mayRead(node, identities)) return ErrorCode.NO_AUTH
    // A list with Stats or data is limited like a multiRead with one op for each child.
    const opsMax = wantsStats || wantsData ? this.config.multiReadMaxOps : 0
    return opsMax > 0 && this.database.tree.nodes.getInt(node, NodeField.CHILD_COUNT) > opsMax
      ? ErrorCode.BAD_ARGUMENTS
      : ErrorCode.OK
  }

  /**
   * Starts building a child list. Short lists are built synchronously. With `isEarly`, so are lists of up to `sliceNodes` children, because
   * the number of unfinished lists is limited.
   */
  private beginList(
    node: number,
    part: MultiReadOpCursor,
    identities: readonly Identity[],
    shared: Pick<ClickHouseListReplyDeps, 'budget' | 'limit' | 'opType'>,
    isEarly: boolean,
  ): ClickHouseListReply {
    const { tree } = this.database
    shared.limit?.addOp(part.op !== Op.getChildren)
    const list = new ClickHouseListReply(node, part, { ...shared, tree, mayRead: (child) => this.mayRead(child, identities) })
    const countMax = isEarly ? tree.sliceNodes : tree.sliceNodes / LISTS_PER_SLICE
    const count = tree.nodes.getInt(node, NodeField.CHILD_COUNT)
    if (count <= countMax) list.completeNow(isEarly)
    else list.open()
    if (isEarly && list.isComplete) this.earlyWork += count
    return list
  }

  /** Appends the list to `out` if it is complete, and otherwise returns it as deferred. Counts it as read traffic. */
  private writeList(
    list: ClickHouseListReply,
    { view, pathStart, pathLength }: MultiReadOpCursor,
    out: ByteWriter,
  ): DeferredReplyPart | null {
    if (!list.isComplete) {
      const path = new DataView(new Uint8Array(view.buffer, view.byteOffset + pathStart, pathLength).slice().buffer)
      return { list, onComplete: () => this.traffic.record(path, 0, pathLength, pathLength + list.byteCount) }
    }
    for (const chunk of list.chunks) out.writeBytes(chunk)
    this.traffic.record(view, pathStart, pathLength, pathLength + list.byteCount)
    return null
  }
}

/** Whether this getData reads the feature flags. Does not advance `input`. */
function asksForFlags({ bytes, view, position, end }: ByteReader): boolean {
  const pathEnd = position + 4 + KEEPER_FLAGS_PATH.length
  return (
    pathEnd < end &&
    view.getInt32(position) === KEEPER_FLAGS_PATH.length &&
    bytes[position + 5] === KEEPER_FLAGS_PATH.charCodeAt(1) &&
    utf8Read(bytes, position + 4, pathEnd) === KEEPER_FLAGS_PATH
  )
}

function writeFlags(out: ByteWriter): number {
  out.writeBuffer(FLAGS)
  out.writeBytes(FLAGS_STAT)
  return ErrorCode.OK
}
