// Turns the writes of ClickHouse Keeper's extensions into ordinary transaction records: a create or a delete if something changes,
// and otherwise a check, which every server applies without looking at the tree. Like all writes, they are judged against the
// pending view.

import {
  type ByteReader,
  ByteWriter,
  CreateMode,
  ErrorCode,
  isCreateMode,
  isSequentialMode,
  KeeperOp,
  Op,
  Perm,
  readCreateRequest,
} from '@tskeeper/protocol/server'
import type { Identity } from '../../acl/auth-id.ts'
import { writeSlice } from '../../lib/byte-area.ts'
import { STAT_BYTES, VERSION } from '../../nodes/node-fields.ts'
import { type ChangePreparer, isValidPath } from '../change-preparer.ts'

/**
 * A pseudo-identity that permits ClickHouse Keeper's extensions inside a multi. The client's server adds it to the request's identities,
 * which are forwarded to the leader. No client can obtain it by authenticating, and no ACL can name it.
 */
export const KEEPER_EXTENSIONS_IDENTITY: Identity = { scheme: 'keeper.extensions', id: '' }

/** The sizes of the fields of a Stat, in their order. */
const STAT_FIELD_BYTES = [8, 8, 8, 8, 4, 4, 4, 8, 4, 4, 8]
/** The errors of a delete that `tryRemove` ignores. */
const NOT_REMOVED: readonly number[] = [ErrorCode.NO_NODE, ErrorCode.BAD_VERSION, ErrorCode.NOT_EMPTY]

export class ClickHouseKeeperPreparer {
  /** The transaction type of the record that was written last. */
  type: number = Op.check
  /** The setting `keeper.extensions`. */
  readonly isEnabled: boolean
  private readonly changes: ChangePreparer
  private readonly stat = new ByteWriter(STAT_BYTES)

  constructor(changes: ChangePreparer, isEnabled: boolean) {
    this.isEnabled = isEnabled
    this.changes = changes
  }

  /** Prepares a request outside a multi. `out` ends with the transaction's header, whose type this method sets. */
  writeAlone(op: number, input: ByteReader, out: ByteWriter): number {
    const start = out.position
    const code = this.write(op, input, out)
    out.view.setInt32(start - 4, this.type === Op.check ? Op.multi : this.type)
    if (code !== ErrorCode.OK || this.type !== Op.check) return code
    // Wrap the check in a multi, because Apache's server cannot read a check on its own.
    const record = out.bytes.slice(start, out.position)
    out.position = start
    out.writeInt(1)
    out.writeInt(Op.check)
    out.writeBuffer(record)
    return this.changes.fits(out) ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
  }

  /** Works like the methods of `ChangePreparer`, and sets `type`. */
  write(op: number, input: ByteReader, out: ByteWriter): number {
    const recordStart = input.position
    const length = input.readSlice()
    const start = input.sliceStart
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const node = this.changes.findNode(input.view, start, length)
    let code: number
    this.type = Op.check
    if (op === KeeperOp.checkStat) code = this.checkStat(node, input)
    else if (op === KeeperOp.checkNotExists) code = this.checkNotExists(node, input, start, length)
    else {
      input.position = recordStart
      code = op === KeeperOp.tryRemove ? this.tryRemove(input, out) : this.createIfNotExists(node, input, out)
    }
    if (this.type !== Op.check) return code
    if (!isValidPath(input.bytes, start, length)) return ErrorCode.BAD_ARGUMENTS
    if (code !== ErrorCode.OK) return code
    out.writeInt(length)
    writeSlice(out, input, start, length)
    out.writeInt(-1)
    return this.changes.fits(out) ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
  }

  private createIfNotExists(node: number, input: ByteReader, out: ByteWriter): number {
    const begin = input.position
    const { flags } = readCreateRequest(input)
    if (!isCreateMode(flags) || isSequentialMode(flags)) return ErrorCode.BAD_ARGUMENTS
    // An existing, readable node needs no CREATE permission, because ClickHouse sends this request for every ancestor of a path.
    if (node !== 0 && this.changes.isAllowed(node, Perm.read)) return ErrorCode.OK
    input.position = begin
    const type = flags === CreateMode.container ? Op.createContainer : Op.create
    const code = this.changes.writeCreate(Op.create, type, input, out)
    if (code === ErrorCode.NODE_EXISTS) return ErrorCode.OK
    this.type = type
    return code
  }

  private tryRemove(input: ByteReader, out: ByteWriter): number {
    const code = this.changes.writeDelete(input, out)
    if (NOT_REMOVED.includes(code)) return ErrorCode.OK
    this.type = Op.delete
    return code
  }

  /** Requires READ on both the parent and the node, as `getChildren` and `exists` do. Keeper releases require one or the other. */
  private checkNotExists(node: number, input: ByteReader, start: number, length: number): number {
    const { changes } = this
    const version = input.readInt()
    const { tree } = changes.view
    if (!isValidPath(input.bytes, start, length)) return ErrorCode.BAD_ARGUMENTS
    tree.locate(input.view, start, length)
    const parent = changes.view.findParent(input.view, start)
    if ([parent, node].some((each) => each !== 0 && !changes.isAllowed(each, Perm.read))) return ErrorCode.NO_AUTH
    return node !== 0 && (version === -1 || version === tree.nodes.getInt(node, VERSION)) ? ErrorCode.NODE_EXISTS : ErrorCode.OK
  }

  private checkStat(node: number, input: ByteReader): number {
    const { changes, stat } = this
    const { nodes } = changes.view.tree
    const version = input.readInt()
    const expectedAt = input.take(STAT_BYTES)
    if (node === 0) return ErrorCode.NO_NODE
    if (!changes.isAllowed(node, Perm.read)) return ErrorCode.NO_AUTH
    if (version !== -1 && version !== nodes.getInt(node, VERSION)) return ErrorCode.BAD_VERSION
    stat.reset()
    nodes.writeStat(node, stat)
    return matchesStat(input.view, expectedAt, stat.view) ? ErrorCode.OK : ErrorCode.BAD_VERSION
  }
}

/** A field of -1 matches any value. Each job's end has this check, so it compares the halves of a long, and allocates no BigInt. */
function matchesStat(expected: DataView, expectedAt: number, actual: DataView): boolean {
  let at = 0
  for (const size of STAT_FIELD_BYTES) {
    const lowAt = at + size - 4
    const high = expected.getInt32(expectedAt + at)
    const low = expected.getInt32(expectedAt + lowAt)
    const isIgnored = high === -1 && low === -1
    if (!isIgnored && (high !== actual.getInt32(at) || low !== actual.getInt32(lowAt))) return false
    at += size
  }
  return true
}
