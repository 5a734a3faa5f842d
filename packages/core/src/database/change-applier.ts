// Decodes a single change and applies it to the tree. The change is either a whole transaction or an op of a multi.

import {
  type ByteReader,
  type ByteWriter,
  CONTAINER_OWNER,
  DecodeError,
  ErrorCode,
  isPinningXid,
  Op,
  ttlOwner,
  txnCxid,
} from '@tskeeper/protocol/server'
import { readAndInternAcl } from '../acl/acl-bytes.ts'
import type { AclTable } from '../acl/acl-table.ts'
import { writeSlice } from '../lib/byte-area.ts'
import { KIND_CONTAINER, KIND_EPHEMERAL, KIND_PERSISTENT, KIND_TTL } from '../nodes/node-fields.ts'
import { NewNode } from '../tree/new-node.ts'
import type { TreeMutator } from './tree-mutator.ts'

export class ChangeApplier {
  /** The node that the last change created or modified, or 0. */
  node = 0
  /** The transaction's offset in the reader's bytes. The session id is at that offset. */
  transactionStart = 0
  /** After a setData: whether its reply must ask the client to pin the node. */
  needsPin = false
  readonly reader: ByteReader
  private readonly changes: TreeMutator
  private readonly acls: AclTable
  private readonly areExtendedTypesEnabled: boolean
  /** Offset of the last created path in the reader's bytes. A check op also sets it, since `createIfNotExists` may be logged as one. */
  private pathStart = 0
  private pathLength = 0
  private readonly newNode = new NewNode()

  constructor(reader: ByteReader, changes: TreeMutator, acls: AclTable, areExtendedTypesEnabled: boolean) {
    this.reader = reader
    this.changes = changes
    this.acls = acls
    this.areExtendedTypesEnabled = areExtendedTypesEnabled
  }

  /** Applies the record between the reader's position and `end`. Returns the error code. */
  apply(type: number, zxid: number, timeMs: number, end: number): number {
    this.node = 0
    switch (type) {
      case Op.create:
      case Op.create2:
        return this.applyCreate(zxid, timeMs, end, KIND_PERSISTENT)
      case Op.createContainer:
        return this.applyCreate(zxid, timeMs, end, KIND_CONTAINER)
      case Op.createTTL:
        return this.applyCreate(zxid, timeMs, end, KIND_TTL)
      case Op.delete:
      case Op.deleteContainer:
        return this.applyDelete(zxid)
      case Op.setData:
      case Op.reconfig:
        return this.applySetData(zxid, timeMs)
      case Op.setACL:
        return this.applySetAcl()
      case Op.check:
        this.pathLength = Math.max(this.reader.readSlice(), 0)
        this.pathStart = this.reader.sliceStart
        return ErrorCode.OK
      default:
        throw new DecodeError(`the transaction has the unknown type ${type}`, this.reader.position)
    }
  }

  private applyCreate(zxid: number, timeMs: number, end: number, kind: number): number {
    const { reader, newNode, changes } = this
    newNode.source = reader
    newNode.pathLength = Math.max(reader.readSlice(), 0)
    newNode.pathStart = reader.sliceStart
    newNode.dataLength = reader.readSlice()
    newNode.dataStart = reader.sliceStart
    newNode.aclId = readAndInternAcl(reader, this.acls)
    newNode.zxid = zxid
    newNode.timeMs = timeMs
    newNode.kind = kind
    newNode.owner = 0n
    if (kind === KIND_PERSISTENT && reader.readBoolean()) {
      newNode.kind = KIND_EPHEMERAL
      newNode.owner = reader.view.getBigInt64(this.transactionStart)
    }
    // In logs of the oldest releases the record ends here. The parent's cversion then increases by one.
    newNode.parentCversion = end - reader.position >= 4 ? reader.readInt() : -1
    if (kind === KIND_CONTAINER) newNode.owner = CONTAINER_OWNER
    else if (kind === KIND_TTL) this.setTtlOwner(newNode, reader.readNumber())
    this.pathStart = newNode.pathStart
    this.pathLength = newNode.pathLength
    const code = changes.create(newNode)
    this.node = changes.changed
    return code
  }

  private setTtlOwner(node: NewNode, ttlMs: number): void {
    node.owner = ttlOwner(ttlMs)
    if (!this.areExtendedTypesEnabled) node.kind = KIND_EPHEMERAL
  }

  private applyDelete(zxid: number): number {
    const length = Math.max(this.reader.readSlice(), 0)
    return this.changes.delete(this.reader, this.reader.sliceStart, length, zxid)
  }

  private applySetData(zxid: number, timeMs: number): number {
    const { reader, changes } = this
    const pathLength = Math.max(reader.readSlice(), 0)
    const pathStart = reader.sliceStart
    const dataLength = reader.readSlice()
    const dataStart = reader.sliceStart
    const version = reader.readInt()
    const code = changes.setData(reader, pathStart, pathLength, dataStart, dataLength, version, zxid, timeMs)
    this.node = changes.changed
    this.needsPin = code === ErrorCode.OK && isPinningXid(txnCxid(reader.view, this.transactionStart)) && changes.requestPin()
    return code
  }

  private applySetAcl(): number {
    const { reader, changes } = this
    const length = Math.max(reader.readSlice(), 0)
    const start = reader.sliceStart
    const aclId = readAndInternAcl(reader, this.acls)
    const code = changes.setAcl(reader, start, length, aclId, reader.readInt())
    this.node = changes.changed
    return code
  }

  /** Appends the path of the last create. The transaction's bytes must still be in place. */
  writeCreatedPath(out: ByteWriter): void {
    out.writeInt(this.pathLength)
    writeSlice(out, this.reader, this.pathStart, this.pathLength)
  }
}
