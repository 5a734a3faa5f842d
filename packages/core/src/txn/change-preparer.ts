// Prepares a single change, which is either a whole transaction or an op of a multi. Each `write...` method reads a request
// record, checks it against the pending view in the protocol's order, appends the transaction record, and updates the view. It
// returns an error code; the appended bytes are valid only if that is `OK`.

import {
  type ByteReader,
  type ByteWriter,
  CHECK_STAT_PROBE_VERSION,
  CONTAINER_OWNER,
  COUNTER_CHILD_PREFIX,
  CreateMode,
  counterOfChildName,
  ErrorCode,
  formatSequence,
  isCreateMode,
  isEphemeralMode,
  isOpenAcl,
  isPlainPathBytes,
  isSequentialMode,
  isTtlMode,
  Op,
  Perm,
  TTL_MS_MAX,
  TXN_DIGEST_SIZE,
  ttlOwner,
  utf8Read,
  validatePath,
  withoutTemporaryEntries,
} from '@tskeeper/protocol/server'
import { OPEN_ACL_BYTES, readAclList, skipOpenAcl, writeAclList } from '../acl/acl-bytes.ts'
import { isAllowedByAcl } from '../acl/acl-check.ts'
import type { AclSchemes } from '../acl/acl-scheme.ts'
import { type AclList, aclHeapBytes, OPEN_ACL_ID } from '../acl/acl-table.ts'
import type { Identity } from '../acl/auth-id.ts'
import { fixUpAcl } from '../acl/fix-up-acl.ts'
import { AclInheritancePaths } from '../acl/inheritance.ts'
import type { Database } from '../database/database.ts'
import { type ByteArea, byteAreaOf, copyBytes, hasNul, newByteArea, writeSlice } from '../lib/byte-area.ts'
import type { ReconfigValidator } from '../membership/reconfig.ts'
import { ChangeHints } from '../nodes/change-hints.ts'
import { fitsCompactRecord, isCompactNode } from '../nodes/compact-node-table.ts'
import {
  ACL_ID,
  AVERSION,
  CHILD_COUNT,
  CONTENT_CRC,
  DATA_LENGTH,
  DIGEST,
  FLAG_IN_DIGEST,
  KIND,
  KIND_CONTAINER,
  KIND_EPHEMERAL,
  KIND_PERSISTENT,
  KIND_TTL,
  MZXID,
  OWNER,
  PATH_HASH,
  PERSISTED_CVERSION,
  PZXID,
  RECORD_BYTES,
  STORED_OWNER,
  VERSION,
} from '../nodes/node-fields.ts'
import { nodeBytes, PATH_BYTES_MAX } from '../nodes/node-table.ts'
import { isValidQuotaWrite, type QuotaViolation, quotaHeapBytes, quotaTargetPathOf } from '../tree/quota-table.ts'
import { CONFIG_PATH, isBelowZookeeperNode, isMemberReplacementPath, isUndeletablePath } from '../tree/reserved-paths.ts'
import { JobRoom, type WriteKind } from './job-room.ts'
import { MemoryReuse } from './memory-reuse.ts'
import { PendingTreeView } from './pending-view.ts'

export interface PreparerOptions {
  readonly schemes: AclSchemes
  readonly isAclSkipped: boolean
  /** The paths of `acl.inherit`. */
  readonly inheritingPaths?: readonly string[]
  readonly isQuotaEnforced: boolean
  /** Whether closeSession transactions list the nodes that they delete. */
  readonly isCloseSessionListed: boolean
  readonly isReconfigEnabled: boolean
  /** Whether ClickHouse Keeper's write operations (`KeeperOp`) are accepted. A `checkStat` inside a multi is always accepted. */
  readonly hasKeeperExtensions?: boolean
  /** Writes that need more memory than this allows are refused. Without it there is no limit. */
  readonly memory?: MemoryHeadroom
  /** Checks reconfig requests. Only the leader of an ensemble has one; other servers refuse such requests. */
  readonly reconfigAuthority?: ReconfigValidator
  /** Returns the request to prepare in place of a multi. All checks apply to the result, so no rewrite can corrupt the tree. */
  readonly rewriteMulti?: (input: ByteReader, changes: MultiContext) => ByteReader
  /** Called when a request exceeds a soft or hard quota. */
  readonly onQuotaExcess: (excess: QuotaViolation) => void
  /** Called when a request is refused because its transaction would exceed `TransactionPreparer.transactionBytesMax`. */
  readonly onTooLong?: (refused: TooLongTransaction) => void
}

/** The pending view, and the transaction that is being prepared. */
export type MultiContext = Pick<ChangePreparer, 'view' | 'zxid' | 'timeMs' | 'findNode' | 'isAllowed'>

/** The memory that the process may still allocate. */
export interface MemoryHeadroom {
  /** Whether about `bytes` more can be allocated. */
  take(bytes: number): boolean
  /** Whether the small memory reserve can supply `bytes` that `take` has refused. */
  takeAllowance?(bytes: number): boolean
  /** Like `takeAllowance`, but up to half of the reserve: for a job's end, for the nodes that a worker needs, and for a first setACL. */
  takeForJobEnd?(bytes: number): boolean
  /** Like `take`, for a new ACL or quota. Both are on the JavaScript heap, where the existing ones use `heldBytes`. */
  takeAcl(bytes: number, heldBytes: number): boolean
}

/** A transaction that was refused because of its size. */
export interface TooLongTransaction {
  readonly op: number
  readonly sessionId: bigint
  /** The transaction's size when preparation stopped. A multi stops after the first op that exceeds the limit. */
  readonly bytes: number
  readonly bytesMax: number
}

/** The sender of a request. */
export interface Requester {
  readonly sessionId: bigint
  readonly identities: readonly Identity[]
}

const SLASH = 0x2f
const COUNTER_CHILD_LENGTH = COUNTER_CHILD_PREFIX.length + 10
const UNDERSCORE = 0x5f
/** The server itself, which has all permissions. */
export const SERVER_REQUESTER: Requester = { sessionId: 0n, identities: [{ scheme: 'super', id: '' }] }

export class ChangePreparer {
  readonly view: PendingTreeView
  /** The hints of the current transaction, for applying it on this server. */
  readonly hints: ChangeHints = new ChangeHints()
  private readonly database: Database
  private readonly options: PreparerOptions
  /** The paths of `acl.inherit`, or null if there are none. */
  private readonly inheriting: AclInheritancePaths | null
  private readonly jobRoom: JobRoom
  private readonly reuse: MemoryReuse

  // The following fields describe the request that is being prepared.
  requester: Requester = SERVER_REQUESTER
  zxid = 0
  timeMs = 0
  /**
   * The size limit of a transaction. A transaction can be longer than its request, because `auth` in an ACL expands to all
   * identities of the client, and because a node may inherit a long ACL.
   */
  transactionBytesMax: number = Number.POSITIVE_INFINITY
  /** The offset of the current transaction in its buffer. */
  private transactionStart = 0
  /** The size of the current transaction if it is too long, else 0. */
  tooLongBytes = 0
  /** ACL entries added by `auth` or by inheritance. They cost time and memory that the request's size does not show. */
  expandedAclEntries = 0
  /** Scratch space for a path with its sequence number appended. */
  private readonly sequencedPath: ByteArea = newByteArea(PATH_BYTES_MAX + SEQUENCE_BYTES_MAX)

  constructor(database: Database, options: PreparerOptions) {
    this.database = database
    this.options = options
    this.inheriting = options.inheritingPaths?.length ? new AclInheritancePaths(options.inheritingPaths) : null
    this.view = new PendingTreeView(database.tree)
    this.jobRoom = new JobRoom(database, this.view)
    this.reuse = new MemoryReuse(database)
  }

  /** Begins a transaction at `out.position`. */
  begin(requester: Requester, zxid: number, timeMs: number, out: ByteWriter): void {
    this.requester = requester
    this.zxid = zxid
    this.timeMs = timeMs
    this.transactionStart = out.position
    this.tooLongBytes = 0
    this.hints.clear()
    this.view.begin()
    this.jobRoom.begin(zxid)
  }

  /**
   * Whether the current transaction, up to `out.position`, is within the size limit. If not, sets `tooLongBytes`. Call it after
   * writing each record and before changing the pending view.
   */
  fits(out: ByteWriter): boolean {
    if (this.hasCapacity(out, 0)) return true
    this.tooLongBytes = out.position - this.transactionStart + TXN_DIGEST_SIZE
    return false
  }

  /** Whether the current transaction has space for `bytes` more, plus its digest. */
  hasCapacity(out: ByteWriter, bytes: number): boolean {
    return out.position - this.transactionStart + bytes + TXN_DIGEST_SIZE <= this.transactionBytesMax
  }

  // --- create ----------------------------------------------------------------------------------

  /** `op` is the request's opcode, and `type` is the transaction type to write. */
  writeCreate(op: number, type: number, input: ByteReader, out: ByteWriter): number {
    const recordStart = input.position
    const pathLength = input.readSlice()
    const pathStart = input.sliceStart
    const dataLength = input.readSlice()
    const dataStart = input.sliceStart
    const isOpen = skipOpenAcl(input)
    const openAclEnd = input.position
    const wantedAcl = isOpen ? null : readAclList(input)
    const flags = input.readInt()
    const ttlMs = op === Op.createTTL ? input.readNumber() : -1

    if (!isCreateMode(flags)) return ErrorCode.BAD_ARGUMENTS
    const badMode = this.checkMode(type, flags, ttlMs)
    if (badMode !== ErrorCode.OK) return badMode
    const { view } = input
    if (pathLength < 0) return ErrorCode.MARSHALLING_ERROR
    if (!hasSlashAndNoNul(view, pathStart, pathLength)) return ErrorCode.BAD_ARGUMENTS
    let acl = isOpen ? null : this.fixUpAcl(wantedAcl)
    if (!isOpen && acl === null) return ErrorCode.INVALID_ACL

    const { tree } = this.database
    tree.locate(view, pathStart, pathLength)
    const parent = this.view.findParent(view, pathStart)
    if (parent === 0) return ErrorCode.NO_NODE
    if (!this.isAllowed(parent, Perm.create) || this.isForOperators(input.bytes, pathStart, pathLength)) return ErrorCode.NO_AUTH

    const isSequential = isSequentialMode(flags)
    const counter = tree.nodes.getInt(parent, PERSISTED_CVERSION)
    let path: ByteArea = input
    let start = pathStart
    let length = pathLength
    if (isSequential) {
      if (pathLength > PATH_BYTES_MAX) return ErrorCode.BAD_ARGUMENTS
      path = this.sequencedPath
      start = 0
      length = this.appendSequence(input, pathStart, pathLength, counter)
      tree.locate(path.view, start, length)
    }
    if (!isValidPath(path.bytes, start, length)) return ErrorCode.BAD_ARGUMENTS
    const existing = length === 1 ? tree.root : this.view.find(tree.hash, path.view, start, length)
    if (existing !== 0) return ErrorCode.NODE_EXISTS
    if (tree.nodes.kind(parent) === KIND_EPHEMERAL) return ErrorCode.NO_CHILDREN_FOR_EPHEMERALS
    const size = dataLength < 0 ? 0 : dataLength
    const asked = this.requestedCounter(parent, path.bytes, start + length, length - 1 - tree.parentLength)
    if (isMalformedQuota(path.bytes, start, length, input.bytes, dataStart, size)) return ErrorCode.BAD_ARGUMENTS
    const isEphemeral = isEphemeralMode(flags)
    const kind = isEphemeral ? 'ephemeral' : type === Op.createContainer ? 'container' : 'other'
    if (!this.isWithinQuota(input, kind, path.bytes, start, length, size)) return ErrorCode.QUOTA_EXCEEDED
    const mayBeCompact = kind === 'other' && type !== Op.createTTL
    if (
      !this.hasNewMemory(length, size) &&
      !this.reusesForCreate(parent, kind, length, mayBeCompact ? length - 1 - tree.parentLength : 0, size) &&
      !this.hasReserveFor(kind, path.bytes, start, length, size) &&
      !this.hasMemoryOfJob(input, length, size)
    )
      return NO_MEMORY
    if (acl !== null && !this.hasMemoryForAcl(acl)) return NO_MEMORY
    if (!this.hasMemoryForQuota(path.bytes, start, length)) return NO_MEMORY
    if (this.inheriting?.covers(path.bytes, start, length)) acl = this.aclBelow(parent, acl)

    const parentCversion = asked > 0 && asked > counter ? asked : (counter + 1) | 0
    // The transaction record starts with the same bytes as the request, so they are copied in one piece.
    if (acl === null && !isSequential) writeSlice(out, input, recordStart, openAclEnd - recordStart)
    else {
      out.writeInt(length)
      writeSlice(out, path, start, length)
      out.writeInt(dataLength)
      writeSlice(out, input, dataStart, dataLength)
      if (acl === null) out.writeBytes(OPEN_ACL_BYTES)
      else writeAclList(out, acl)
    }
    if (type === Op.create || type === Op.create2) out.writeBoolean(isEphemeral)
    out.writeInt(parentCversion)
    if (type === Op.createTTL) out.writeNumber(ttlMs)
    if (!this.fits(out)) return ErrorCode.MARSHALLING_ERROR

    const node = this.view.create(tree.hash, path, start, length, this.zxid)
    tree.nodes.setFlag(node, FLAG_IN_DIGEST, !isBelowZookeeperNode(path.bytes, start, length))
    this.initialise(node, type, isEphemeral, ttlMs, acl)
    this.setContentCrc(node, input, dataStart, dataLength)
    const treeNode = this.view.treeNodeOf(parent)
    const { nodes } = tree
    const pendingParent = this.addPendingChild(parent, parentCversion)
    this.hints.add(
      treeNode,
      tree.hash,
      nodes.getInt(node, CONTENT_CRC),
      nodes.getInt(node, DIGEST),
      nodes.getInt(pendingParent, DIGEST),
    )
    return ErrorCode.OK
  }

  /**
   * Returns the ACL for a new node below an `acl.inherit` path. `asked` is null if the request had exactly the standard open ACL. A
   * non-null `asked` that is still open means that the client requested `DELIBERATELY_OPEN_ACL`.
   */
  private aclBelow(parent: number, asked: AclList | null): AclList | null {
    const aclId = this.database.tree.nodes.getInt(parent, ACL_ID)
    if (aclId === OPEN_ACL_ID) return asked
    if (asked !== null && (!isOpenAcl(asked) || this.isAllowed(parent, Perm.admin))) return asked
    const acl = withoutTemporaryEntries(this.database.acls.list(aclId))
    this.expandedAclEntries += acl.length
    return acl
  }

  /**
   * A child with a special name sets its parent's sequence counter. Returns the requested counter, or 0. Setting the counter
   * requires ADMIN, because it can use up the parent's sequence numbers.
   */
  private requestedCounter(parent: number, path: Uint8Array, end: number, nameLength: number): number {
    if (nameLength !== COUNTER_CHILD_LENGTH || path[end - nameLength] !== UNDERSCORE) return 0
    return this.isAllowed(parent, Perm.admin) ? counterOfChildName(utf8Read(path, end - nameLength, end)) : 0
  }

  /** Whether the path is a member replacement record and the requester lacks the reconfig permission. Such a node can lock a voter out. */
  private isForOperators(bytes: Uint8Array, start: number, length: number): boolean {
    if (!isMemberReplacementPath(bytes, start, length)) return false
    const config = this.database.tree.findPath(CONFIG_PATH)
    return config === 0 || !this.isAllowed(config, Perm.write)
  }

  private checkMode(type: number, flags: CreateMode, ttlMs: number): number {
    if (isTtlMode(flags)) {
      if (!this.database.options.areExtendedTypesEnabled) return ErrorCode.UNIMPLEMENTED
      if (type !== Op.createTTL || ttlMs < 1 || ttlMs > TTL_MS_MAX) return ErrorCode.BAD_ARGUMENTS
      return ErrorCode.OK
    }
    // createTTL and createContainer require the matching flags.
    if (type === Op.createTTL) return ErrorCode.BAD_ARGUMENTS
    if (type === Op.createContainer && flags !== CreateMode.container) return ErrorCode.BAD_ARGUMENTS
    return ErrorCode.OK
  }

  private initialise(node: number, type: number, isEphemeral: boolean, ttlMs: number, acl: AclList | null): void {
    const { nodes } = this.database.tree
    nodes.setCreated(node, this.zxid, this.timeMs)
    nodes.setInt(node, ACL_ID, acl === null ? OPEN_ACL_ID : this.database.acls.idFor(acl))
    const page = nodes.page(node)
    const at = nodes.offset(node)
    page.setUint8(at + KIND, KIND_PERSISTENT)
    if (isEphemeral) {
      page.setUint8(at + KIND, KIND_EPHEMERAL)
      page.setBigInt64(at + STORED_OWNER, this.requester.sessionId)
      page.setBigInt64(at + OWNER, this.requester.sessionId)
      this.view.addEphemeral(node)
    } else if (type === Op.createContainer) {
      page.setUint8(at + KIND, KIND_CONTAINER)
      page.setBigInt64(at + STORED_OWNER, CONTAINER_OWNER)
    } else if (type === Op.createTTL) {
      page.setUint8(at + KIND, KIND_TTL)
      page.setBigInt64(at + STORED_OWNER, ttlOwner(ttlMs))
    }
  }

  private setContentCrc(node: number, data: ByteArea, start: number, length: number): void {
    const { tree } = this.database
    tree.nodes.setInt(node, DATA_LENGTH, Math.max(length, 0))
    if (!tree.nodes.hasFlag(node, FLAG_IN_DIGEST)) return
    tree.checksums.setPathCrc(node)
    tree.checksums.refreshContentCrc(node, data, start, length)
    this.view.refreshDigest(node)
  }

  /** Returns the parent's pending record. */
  private addPendingChild(parent: number, cversion: number): number {
    const { nodes } = this.database.tree
    const pending = this.view.change(parent, this.zxid)
    const before = nodes.getInt(pending, PERSISTED_CVERSION)
    const childCount = nodes.getInt(pending, CHILD_COUNT) + 1
    if (cversion > before) {
      nodes.setChildren(pending, cversion, childCount)
      nodes.setNumber(pending, PZXID, this.zxid)
    } else nodes.setChildren(pending, before, childCount)
    this.view.refreshDigest(pending)
    return pending
  }

  private appendSequence(source: ByteArea, start: number, length: number, counter: number): number {
    const suffix = formatSequence(counter)
    copyBytes(source, start, this.sequencedPath, 0, length)
    for (let i = 0; i < suffix.length; i++) this.sequencedPath.view.setUint8(length + i, suffix.charCodeAt(i))
    return length + suffix.length
  }

  // --- delete ----------------------------------------------------------------------------------

  writeDelete(input: ByteReader, out: ByteWriter): number {
    const length = input.readSlice()
    if (length < 0) return ErrorCode.MARSHALLING_ERROR
    const start = input.sliceStart
    const version = input.readInt()
    const { bytes, view } = input
    const { tree } = this.database
    if (!hasSlashAndNoNul(view, start, length) || isUndeletablePath(bytes, start, length)) return ErrorCode.BAD_ARGUMENTS
    tree.locate(view, start, length)
    const parent = this.view.findParent(view, start)
    if (parent === 0) return ErrorCode.NO_NODE
    if (!this.isAllowed(parent, Perm.delete) || this.isForOperators(bytes, start, length)) return ErrorCode.NO_AUTH
    const node = this.view.find(tree.hash, view, start, length)
    if (node === 0) return ErrorCode.NO_NODE
    if (version !== -1 && version !== tree.nodes.getInt(node, VERSION)) return ErrorCode.BAD_VERSION
    if (tree.nodes.getInt(node, CHILD_COUNT) !== 0) return ErrorCode.NOT_EMPTY
    out.writeInt(length)
    writeSlice(out, input, start, length)
    if (!this.fits(out)) return ErrorCode.MARSHALLING_ERROR
    this.jobRoom.noteDelete(start, start + length, tree.nodes.getInt(node, DATA_LENGTH))
    const { hash } = tree
    const treeNode = this.view.treeNodeOf(node)
    const pendingParent = this.view.removeChild(node, parent, this.zxid)
    this.hints.add(treeNode, hash, 0, 0, tree.nodes.getInt(pendingParent, DIGEST))
    return ErrorCode.OK
  }

  /** Deletes an expired container or TTL node, unless it has children or its mzxid is no longer `mzxid`. */
  writeDeleteContainer(path: Uint8Array, mzxid: number, out: ByteWriter): number {
    const { tree } = this.database
    if (isUndeletablePath(path, 0, path.length)) return ErrorCode.BAD_ARGUMENTS
    const { view } = byteAreaOf(path)
    tree.locate(view, 0, path.length)
    const parent = this.view.findParent(view, 0)
    const node = parent === 0 ? 0 : this.view.find(tree.hash, view, 0, path.length)
    if (node === 0) return ErrorCode.NO_NODE
    if (tree.nodes.getInt(node, CHILD_COUNT) !== 0) return ErrorCode.NOT_EMPTY
    if (tree.nodes.kind(node) === KIND_EPHEMERAL) return ErrorCode.BAD_VERSION
    if (tree.nodes.getNumber(node, MZXID) !== mzxid) return ErrorCode.BAD_VERSION
    out.writeBuffer(path)
    if (!this.fits(out)) return ErrorCode.MARSHALLING_ERROR
    this.view.removeChild(node, parent, this.zxid)
    return ErrorCode.OK
  }

  // --- setData, setACL, check ------------------------------------------------------------------

  writeSetData(input: ByteReader, out: ByteWriter): number {
    const recordStart = input.position
    const length = Math.max(input.readSlice(), 0)
    const start = input.sliceStart
    const dataLength = input.readSlice()
    const dataStart = input.sliceStart
    const expected = input.readInt()
    const { bytes } = input
    const { nodes } = this.database.tree
    const node = this.findNode(input.view, start, length)
    if (node === 0) return codeOfMissing(bytes, start, length)
    if (!this.isAllowed(node, Perm.write)) return ErrorCode.NO_AUTH
    const size = Math.max(dataLength, 0)
    if (isMalformedQuota(bytes, start, length, bytes, dataStart, size)) return ErrorCode.BAD_ARGUMENTS
    const growth = size - nodes.getInt(node, DATA_LENGTH)
    if (!this.isWithinQuota(input, 'set', bytes, start, length, growth)) return ErrorCode.QUOTA_EXCEEDED
    const version = nodes.getInt(node, VERSION)
    if (expected !== -1 && expected !== version) return ErrorCode.BAD_VERSION
    // The first change expands a compact node to a full record. That needs memory, unless shorter data frees more than the record
    // takes.
    const needsMemory = this.expansionBytes(node) > 0 ? size - growth < 2 * (RECORD_BYTES + length + size) : growth > 0
    if (
      needsMemory &&
      !this.hasNewMemory(length, size) &&
      !this.reusesForSet(node, length, size) &&
      !this.hasMemoryOfJob(input, length, size)
    )
      return NO_MEMORY

    const newVersion = versionAfter(version)
    // The transaction record starts with the same path and data as the request.
    writeSlice(out, input, recordStart, dataStart + Math.max(dataLength, 0) - recordStart)
    out.writeInt(newVersion)
    if (!this.fits(out)) return ErrorCode.MARSHALLING_ERROR

    const pending = this.view.change(node, this.zxid)
    nodes.setModified(pending, newVersion, this.zxid, this.timeMs)
    nodes.setInt(pending, DATA_LENGTH, Math.max(dataLength, 0))
    if (nodes.hasFlag(pending, FLAG_IN_DIGEST)) {
      this.database.tree.checksums.refreshContentCrc(pending, input, dataStart, dataLength)
      this.view.refreshDigest(pending)
    }
    const hash = nodes.getInt(pending, PATH_HASH)
    this.hints.add(this.view.treeNodeOf(pending), hash, nodes.getInt(pending, CONTENT_CRC), nodes.getInt(pending, DIGEST), 0)
    return ErrorCode.OK
  }

  writeSetAcl(input: ByteReader, out: ByteWriter): number {
    const length = Math.max(input.readSlice(), 0)
    const start = input.sliceStart
    const wanted = readAclList(input)
    const expected = input.readInt()
    const { bytes } = input
    const { nodes } = this.database.tree
    if (!isValidPath(bytes, start, length)) return ErrorCode.BAD_ARGUMENTS
    const acl = this.fixUpAcl(wanted)
    if (acl === null) return ErrorCode.INVALID_ACL
    const node = this.findNode(input.view, start, length)
    if (node === 0) return ErrorCode.NO_NODE
    if (!this.isAllowed(node, Perm.admin)) return ErrorCode.NO_AUTH
    const aversion = nodes.getInt(node, AVERSION)
    if (expected !== -1 && expected !== aversion) return ErrorCode.BAD_VERSION
    if (!this.hasMemoryForAcl(acl) || !this.hasMemoryToExpand(node)) return NO_MEMORY

    const newVersion = versionAfter(aversion)
    out.writeInt(length)
    writeSlice(out, input, start, length)
    writeAclList(out, acl)
    out.writeInt(newVersion)
    if (!this.fits(out)) return ErrorCode.MARSHALLING_ERROR
    const pending = this.view.change(node, this.zxid)
    this.view.setAcl(pending, this.database.acls.idFor(acl))
    nodes.setInt(pending, AVERSION, newVersion)
    this.view.refreshDigest(pending)
    return ErrorCode.OK
  }

  /** A check occurs only as an op of a multi. */
  writeCheck(input: ByteReader, out: ByteWriter): number {
    const length = Math.max(input.readSlice(), 0)
    const start = input.sliceStart
    const expected = input.readInt()
    const { bytes } = input
    const { nodes } = this.database.tree
    const node = this.findNode(input.view, start, length)
    const version = node === 0 ? 0 : nodes.getInt(node, VERSION)
    if (expected === CHECK_STAT_PROBE_VERSION && expected !== version) return ErrorCode.BAD_ARGUMENTS
    if (node === 0) return codeOfMissing(bytes, start, length)
    if (!this.isAllowed(node, Perm.read)) return ErrorCode.NO_AUTH
    if (expected !== -1 && expected !== version) return ErrorCode.BAD_VERSION
    out.writeInt(length)
    writeSlice(out, input, start, length)
    out.writeInt(versionAfter(version))
    return this.fits(out) ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
  }

  // --- helpers ---------------------------------------------------------------------------------

  private fixUpAcl(wanted: AclList | null): AclList | null {
    const acl = fixUpAcl(wanted, this.requester.identities, this.options.schemes, this.transactionBytesMax)
    if (wanted !== null && acl !== null) this.expandedAclEntries += Math.max(acl.length - wanted.length, 0)
    return acl
  }

  /** Looks up a path in the pending view. Returns 0 if there is no such node. */
  findNode(path: DataView, start: number, length: number): number {
    // Reads accept the empty path for the root, but writes do not.
    if (length === 0) return 0
    if (length === 1 && path.getUint8(start) === SLASH) return this.view.root()
    const { tree } = this.database
    return this.view.find(tree.hashOf(path, start, length), path, start, length)
  }

  /** Whether the requester has one of `perms` on the node. */
  isAllowed(node: number, perms: number, requester: Requester = this.requester): boolean {
    const aclId = this.database.tree.nodes.getInt(node, ACL_ID)
    if (aclId === OPEN_ACL_ID) return true
    return isAllowedByAcl(
      this.database.acls.list(aclId),
      perms,
      requester.identities,
      this.options.schemes,
      this.options.isAclSkipped,
    )
  }

  /** Whether the memory limit admits a node with these lengths. */
  private hasNewMemory(pathLength: number, dataLength: number): boolean {
    const { memory } = this.options
    return memory === undefined || memory.take(RECORD_BYTES + pathLength + dataLength)
  }

  /** Whether a new node fits into freed memory, which is available even at the memory limit. A first child also expands its parent. */
  private reusesForCreate(parent: number, kind: WriteKind, pathLength: number, nameLength: number, dataLength: number): boolean {
    const { nodes } = this.database.tree
    if (!nodes.hasFree(pathLength, nameLength, dataLength, this.view.waitingCount)) return false
    const parentBytes = this.expansionBytes(parent)
    const isTransient = kind !== 'other' && parentBytes === 0
    return this.reuse.take(nodeBytes(pathLength, nameLength, dataLength) + parentBytes, isTransient, this.zxid)
  }

  /** Like `reusesForCreate`, for a node's new data. */
  private reusesForSet(node: number, pathLength: number, dataLength: number): boolean {
    const { nodes } = this.database.tree
    if (!nodes.hasFree(pathLength, 0, dataLength, this.view.waitingCount)) return false
    const growth = dataLength - nodes.getInt(node, DATA_LENGTH)
    return this.reuse.take(growth + this.expansionBytes(node), nodes.isTransient(node), this.zxid)
  }

  /** Whether a node may get a full record for its new ACL. Permissions must stay changeable at the limit, so the reserve may supply it. */
  private hasMemoryToExpand(node: number): boolean {
    const { memory } = this.options
    const bytes = this.expansionBytes(node)
    if (memory === undefined || bytes === 0) return true
    return memory.take(bytes) || this.reuse.take(bytes, false, this.zxid) || memory.takeForJobEnd?.(bytes) === true
  }

  /** The most bytes that the node's next change adds by expanding it. A pending create has a full record, but its node may be compact. */
  private expansionBytes(node: number): number {
    const { nodes } = this.database.tree
    if (isCompactNode(node)) return nodes.expansionBytes(node)
    if (this.view.treeNodeOf(node) !== 0 || nodes.kind(node) !== KIND_PERSISTENT) return 0
    const isUnchanged = nodes.getInt(node, VERSION) === 0 && nodes.getInt(node, PERSISTED_CVERSION) === 0
    return isUnchanged && fitsCompactRecord(1, nodes.getInt(node, DATA_LENGTH)) ? RECORD_BYTES + nodes.pathLength(node) : 0
  }

  /**
   * Whether the create may use the memory reserve. Empty ephemeral nodes and containers share a small allowance of it. Locks can use
   * that up, so the nodes without which no job could end may take more.
   */
  private hasReserveFor(kind: WriteKind, path: Uint8Array, start: number, length: number, dataLength: number): boolean {
    if (dataLength > 0 || kind === 'other') return false
    const { memory } = this.options
    const bytes = RECORD_BYTES + length
    if (memory?.takeAllowance?.(bytes) === true) return true
    return this.jobRoom.isNeededToDrain(kind, utf8Read(path, start, start + length)) && memory?.takeForJobEnd?.(bytes) === true
  }

  /** Whether the write is part of a job's end, and may use the memory of that job. */
  private hasMemoryOfJob(input: ByteReader, pathLength: number, dataLength: number): boolean {
    if (!this.jobRoom.takeMemoryCredit(input.bytes, pathLength, dataLength)) return false
    return this.options.memory?.takeForJobEnd?.(RECORD_BYTES + pathLength + dataLength) === true
  }

  private hasMemoryForAcl(acl: AclList): boolean {
    return this.hasHeap(aclHeapBytes(acl)) || this.database.acls.has(acl)
  }

  private hasMemoryForQuota(path: Uint8Array, start: number, length: number): boolean {
    if (!isBelowZookeeperNode(path, start, length)) return true
    const limited = quotaTargetPathOf(utf8Read(path, start, start + length))
    return limited === '' || this.hasHeap(quotaHeapBytes(limited))
  }

  private hasHeap(bytes: number): boolean {
    const { acls, tree } = this.database
    return this.options.memory?.takeAcl(bytes, acls.heapBytes + tree.quotas.heapBytes) ?? true
  }

  private isWithinQuota(
    input: ByteReader,
    kind: WriteKind,
    bytes: Uint8Array,
    start: number,
    length: number,
    addedBytes: number,
  ): boolean {
    const { quotas } = this.database.tree
    if (quotas.isEmpty()) return true
    const path = utf8Read(bytes, start, start + length)
    const { excess } = quotas.check(path, addedBytes, kind === 'set' ? 0 : 1)
    const isRefused = excess?.isHard === true && this.options.isQuotaEnforced
    if (isRefused && this.jobRoom.takeQuota(input.bytes, { kind, path, addedBytes, excess })) return true
    if (excess !== null) this.options.onQuotaExcess(excess)
    if (!isRefused && kind !== 'set') this.jobRoom.noteCreate(path)
    return !isRefused
  }
}

function isMalformedQuota(path: Uint8Array, start: number, length: number, data: Uint8Array, at: number, size: number): boolean {
  if (!isBelowZookeeperNode(path, start, length)) return false
  return !isValidQuotaWrite(utf8Read(path, start, start + length), () => utf8Read(data, at, at + size))
}

/**
 * The next data or ACL version, wrapping at 32 bits. It skips -1, which means "any version" in requests, as Apache's 3.10
 * does. All members take the version from the transaction.
 */
function versionAfter(version: number): number {
  return version === -2 ? 0 : (version + 1) | 0
}

const SEQUENCE_BYTES_MAX = 11

/**
 * The error code for a write that is refused for lack of memory. All ZooKeeper clients know SYSTEMERROR, and none retries it
 * at once. Codes added in 3.7 or later, such as QUOTAEXCEEDED, crash some older clients.
 */
const NO_MEMORY = ErrorCode.SYSTEM_ERROR

/** Whether the path has a slash and no NUL byte. Only then can its parent be looked up. */
function hasSlashAndNoNul(path: DataView, start: number, length: number): boolean {
  if (hasNul(path, start, length)) return false
  for (let i = start; i < start + length; i++) if (path.getUint8(i) === SLASH) return true
  return false
}

export function isValidPath(bytes: Uint8Array, start: number, length: number): boolean {
  if (length > PATH_BYTES_MAX) return false
  return isPlainPathBytes(bytes, start, length) || validatePath(utf8Read(bytes, start, start + length)) === null
}

/** The error code for a path without a node: BADARGUMENTS if the path is invalid, else NONODE. */
function codeOfMissing(bytes: Uint8Array, start: number, length: number): number {
  return isValidPath(bytes, start, length) ? ErrorCode.NO_NODE : ErrorCode.BAD_ARGUMENTS
}
