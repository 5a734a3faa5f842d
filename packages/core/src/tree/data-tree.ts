// The tree of znodes. It finds, inserts and removes nodes, and maintains the counts, indexes and digest. database/tree-mutator.ts
// implements transactions on top of it. Paths are passed as byte ranges of a network buffer or log entry, so the hot path creates
// no strings.

import { assert } from '@tskeeper/protocol/basics'
import { type ByteWriter, utf8Bytes, utf8Read } from '@tskeeper/protocol/server'
import { type AclTable, OPEN_ACL_ID } from '../acl/acl-table.ts'
import { type ByteArea, byteAreaOf, newByteArea } from '../lib/byte-area.ts'
import { NodeSet } from '../lib/node-set.ts'
import type { MemoryLayoutListener } from '../lib/page-memory.ts'
import { PageMemory } from '../lib/page-memory.ts'
import { finalizePathHash, updatePathHash } from '../lib/path-hash.ts'
import { PathIndex } from '../lib/path-index.ts'
import { ChangeHintCursor } from '../nodes/change-hints.ts'
import { fitsCompactRecord, isCompactNode } from '../nodes/compact-node-table.ts'
import { EphemeralTable } from '../nodes/ephemeral-table.ts'
import { NodeChecksums } from '../nodes/node-checksums.ts'
import { type Crc32, computeRecordDigest, replaceRecordDigest } from '../nodes/node-digest.ts'
import {
  ACL_ID,
  CHILD_COUNT,
  DATA_LENGTH,
  DIGEST,
  FIRST_CHILD,
  FLAG_IN_DIGEST,
  FLAG_NULL_DATA,
  FLAG_PENDING,
  KIND,
  KIND_CONTAINER,
  KIND_EPHEMERAL,
  KIND_PERSISTENT,
  KIND_TTL,
  OWNER,
  PARENT,
  PATH_HASH,
  PERSISTED_CVERSION,
  PREVIOUS_SIBLING,
  STORED_OWNER,
} from '../nodes/node-fields.ts'
import { linkChild, nextInPreorder, replaceChild, unlinkChild } from '../nodes/node-links.ts'
import { NodeTable } from '../nodes/node-table.ts'
import { SequenceCounters } from '../nodes/sequence-counters.ts'
import { TreeDigest } from '../nodes/tree-digest.ts'
import { FreedMemory } from './freed-memory.ts'
import { LongReadTracker } from './long-read-tracker.ts'
import { TreeMemoryCompaction } from './memory-compaction.ts'
import type { NewNode } from './new-node.ts'
import { QuotaTable } from './quota-table.ts'
import { findNode, NODE_VISITS_PER_TIME_SLICE, writeChildNames } from './read-operations.ts'
import { isBelowZookeeperNode } from './reserved-paths.ts'
import type { TreeAccess, TreeChangeListener } from './tree-interfaces.ts'

export interface TreeOptions {
  /** Seed of the path hashes, from the runtime's random numbers. */
  readonly hashSeed: number
  readonly acls: AclTable
  readonly crc32: Crc32
  readonly isDigestEnabled: boolean
  /** Other threads may read the tree: see `share`. */
  readonly isShared?: boolean
}

const SLASH = 0x2f

export class DataTree implements TreeAccess {
  /** Work on more nodes than this is done in slices. */
  sliceNodes: number = NODE_VISITS_PER_TIME_SLICE
  readonly nodes: NodeTable
  readonly acls: AclTable
  readonly quotas: QuotaTable
  readonly digest: TreeDigest = new TreeDigest()
  /** The preparer's hints for the transaction that is being applied. */
  readonly hint: ChangeHintCursor = new ChangeHintCursor()
  readonly checksums: NodeChecksums
  private readonly index: PathIndex
  private readonly memory: PageMemory
  private readonly seed: number
  readonly ephemerals: EphemeralTable = new EphemeralTable()
  readonly containers: NodeSet = new NodeSet()
  readonly ttlNodes: NodeSet = new NodeSet()
  /** Called for each TTL node that is inserted or removed. */
  onTtlNode: ((isCreated: boolean) => void) | null = null
  /** Called with the change in nodes and bytes of data: after a node is inserted or changed, and before it is removed. */
  onResize: ((node: number, nodes: number, bytes: number) => void) | null = null
  /** The number of nodes, including the root. */
  nodeCount = 0
  /** Bytes of all paths and data. */
  dataBytes = 0
  readonly freed: FreedMemory = new FreedMemory()
  readonly root: number
  /** The number of nodes whose parent is ephemeral. Only log replay over a fuzzy snapshot creates such nodes. */
  belowEphemeralCount = 0
  /** The parent of the node that `restore` has inserted last. */
  private restoredParent = 0
  private pathArea: ByteArea = newByteArea(0)
  private readonly cursors: Set<TreeChangeListener> = new Set()
  readonly readers: LongReadTracker = new LongReadTracker(this)
  readonly sequences: SequenceCounters
  readonly compaction: TreeMemoryCompaction

  // The results of `locate`.
  hash = 0
  parentHash = 0
  /** The length of the path before its last slash; 0 if the parent is the root. */
  parentLength = 0

  constructor(options: TreeOptions) {
    this.acls = options.acls
    this.memory = new PageMemory(options.isShared)
    this.nodes = new NodeTable(this.memory)
    this.index = new PathIndex(this.memory)
    this.checksums = new NodeChecksums(options.isDigestEnabled, this.nodes, this.hint, options.crc32)
    this.seed = options.hashSeed
    this.quotas = new QuotaTable(this)
    this.root = this.nodes.allocate()
    this.sequences = new SequenceCounters(this.nodes, (node) => this.path(node))
    this.compaction = new TreeMemoryCompaction(this.nodes, (node) => this.renumber(node))
    this.nodes.setInt(this.root, ACL_ID, OPEN_ACL_ID)
    this.nodes.setFlag(this.root, FLAG_IN_DIGEST, true)
    this.nodeCount = 1
    this.refreshDigest(this.root)
  }

  // --- finding ---------------------------------------------------------------------------------

  /** The node at this path, or 0. The empty path means the root, as in Apache's server. */
  find(path: DataView, start: number, length: number): number {
    if (length <= 1 && (length === 0 || path.getUint8(start) === SLASH)) return this.root
    return this.findHashed(this.hashOf(path, start, length), path, start, length)
  }

  /** Like `find`, for a string. */
  findPath(path: string): number {
    const { bytes, view } = byteAreaOf(utf8Bytes(path))
    return this.find(view, 0, bytes.length)
  }

  /** The hash of any path except the root's. */
  hashOf(path: DataView, start: number, length: number): number {
    return finalizePathHash(updatePathHash(this.seed, path, start, start + length))
  }

  /** Splits the path at its last slash, and sets `hash`, `parentHash` and `parentLength`. */
  locate(path: DataView, start: number, length: number): void {
    this.parentLength = parentPathLength(path, start, length)
    const slash = start + this.parentLength
    const parentState = updatePathHash(this.seed, path, start, slash)
    this.parentHash = finalizePathHash(parentState)
    this.hash = finalizePathHash(updatePathHash(parentState, path, slash, start + length))
  }

  /** The parent of the path that was last passed to `locate`, or 0. */
  findParent(path: DataView, start: number): number {
    return this.parentLength === 0 ? this.root : this.findHashed(this.parentHash, path, start, this.parentLength)
  }

  findHashed(hash: number, path: DataView, start: number, length: number): number {
    return findNode(this.index, this.nodes, hash, path, start, length)
  }

  /** Reports the tree's memory layout to `notify`, and then each change of it, for a `CrossThreadTreeReader`. Null stops the reports. */
  share(notify: MemoryLayoutListener | null): void {
    this.memory.onChange = notify
    if (notify === null) return
    this.nodes.describe(notify)
    this.index.describe(notify)
  }

  /** Returns the parent of a node to create, or 0, and sets `hash` and `parentLength`. Uses the next hint if it is valid. */
  locateNew({ source, pathStart, pathLength }: NewNode): number {
    const { hint } = this
    const path = source.view
    hint.advance()
    const parent = hint.treeNode
    if (parent !== 0) {
      const length = parentPathLength(path, pathStart, pathLength)
      if (length === 0 ? parent === this.root : this.isInTree(parent) && this.nodes.hasPath(parent, path, pathStart, length)) {
        this.hash = hint.hash
        this.parentLength = length
        return parent
      }
    }
    this.locate(path, pathStart, pathLength)
    return this.findParent(path, pathStart)
  }

  /** The target of a setData or delete according to the next hint. Returns 0 if there is no hint, or if it is stale. */
  findHinted(path: DataView, start: number, length: number): number {
    const { hint } = this
    hint.advance()
    const node = hint.treeNode
    // The record may have been reused since the hint was made, and two paths can have the same hash.
    return node !== 0 && this.isInTree(node) && this.nodes.hasPath(node, path, start, length) ? node : 0
  }

  /** Returns false for records of the pending view, which are in the same node table. */
  private isInTree(node: number): boolean {
    return !this.nodes.hasFlag(node, FLAG_PENDING)
  }

  /** The node's path as text; the root's is "/". */
  path(node: number): string {
    if (node === this.root) return '/'
    const { nodes } = this
    const length = nodes.pathLength(node)
    // One buffer is reused, so listing many paths does not allocate an array for each.
    if (this.pathArea.bytes.length < length) this.pathArea = newByteArea(2 * length)
    nodes.copyPath(node, this.pathArea, 0)
    return utf8Read(this.pathArea.bytes, 0, length)
  }

  /** The paths of these nodes. Each is read only when the caller asks for it. */
  *paths(nodes: Iterable<number>): Generator<string> {
    for (const node of nodes) yield this.path(node)
  }

  /** A copy of the node's data, which may be null. */
  data(node: number): Uint8Array | null {
    if (this.nodes.hasFlag(node, FLAG_NULL_DATA)) return null
    const length = this.nodes.getInt(node, DATA_LENGTH)
    if (length === 0) return new Uint8Array(0)
    const bytes = new Uint8Array(length)
    this.nodes.copyData(node, byteAreaOf(bytes), 0)
    return bytes
  }

  /** Appends the names (not paths) of the children as a vector of strings, the newest child first. */
  writeChildNames(node: number, out: ByteWriter, bytesMax: number = Number.POSITIVE_INFINITY): void {
    writeChildNames(this.nodes, node, node === this.root, out, bytesMax)
  }

  /** Number of nodes below this one, at any depth; -1 if there are more than `countMax`. */
  countDescendants(node: number, countMax: number = Number.POSITIVE_INFINITY): number {
    if (node === this.root) return this.nodeCount - 1
    let count = 0
    for (let next = nextInPreorder(this.nodes, node, node); next !== 0; next = nextInPreorder(this.nodes, next, node)) {
      if (++count > countMax) return -1
    }
    return count
  }

  // --- restoring -------------------------------------------------------------------------------

  /**
   * Inserts a node from a snapshot, without changing versions or firing watches. The caller sets its Stat and then refreshes its
   * digest. Returns the node, or 0 if its parent is missing. Call `finishRestoring` before any other use of the tree.
   */
  restore(node: NewNode): number {
    const path = node.source.view
    this.locate(path, node.pathStart, node.pathLength)
    const { nodes } = this
    // Most nodes follow a sibling, and need no lookup.
    let parent = this.restoredParent
    if (parent === 0 || this.parentLength === 0 || !nodes.hasPath(parent, path, node.pathStart, this.parentLength)) {
      this.finishRestoring()
      parent = this.findParent(path, node.pathStart)
      if (parent === 0) return 0
      parent = this.expand(parent)
      this.restoredParent = parent
    }
    const restored = this.insertUnindexed(parent, node, this.hash)
    this.index.addLater(this.hash, restored)
    nodes.setChildren(parent, nodes.getInt(parent, PERSISTED_CVERSION), nodes.getInt(parent, CHILD_COUNT) + 1)
    return restored
  }

  finishRestoring(): void {
    this.index.addHeld()
    this.restoredParent = 0
  }

  /** Sets the root's data and ACL from a snapshot. The caller sets its Stat. */
  restoreRoot(node: NewNode): number {
    this.dataBytes += Math.max(node.dataLength, 0)
    this.nodes.setData(this.root, node.source, node.dataStart, node.dataLength)
    this.nodes.setInt(this.root, ACL_ID, node.aclId)
    this.checksums.refreshContentCrc(this.root, node.source, node.dataStart, node.dataLength)
    return this.root
  }

  // --- changing --------------------------------------------------------------------------------

  addCursor(cursor: TreeChangeListener): void {
    this.cursors.add(cursor)
  }

  removeCursor(cursor: TreeChangeListener): void {
    this.cursors.delete(cursor)
  }

  /** Call it before every change of a node, so that long reads and backups can capture the old state. */
  beforeChange(node: number): void {
    if (this.readers.count > 0) this.readers.beforeChangeOf(node)
    if (this.cursors.size > 0) for (const cursor of this.cursors) cursor.nodeChanging?.(node)
  }

  /** Like `beforeChange`, for the parent of an ephemeral node whose session is closing. Skips `readers`, which were notified earlier. */
  beforeOwnedDeletion(parent: number, child: number, zxid: number): void {
    for (const cursor of this.cursors) {
      cursor.nodeChanging?.(parent)
      cursor.ownerEnding?.(child, zxid)
    }
  }

  /** Recomputes the digests of the node and the tree after the node has changed. A compact node's digest is set on insertion. */
  refreshDigest(node: number): void {
    if (this.hasOwnDigest(node)) this.setDigest(node, computeRecordDigest(this.nodes.page(node), this.nodes.offset(node)))
  }

  /** Like `refreshDigest` for the target of the current change, using the hint's digest if there is one. */
  refreshChangedDigest(node: number): void {
    if (!this.hint.hasCurrent) this.refreshDigest(node)
    else if (this.hasOwnDigest(node)) this.setDigest(node, this.hint.digest)
  }

  /** Like `refreshDigest` for the parent in the current create or delete, using the hint's digest if there is one. */
  refreshParentDigest(parent: number): void {
    if (!this.hint.hasCurrent) this.refreshDigest(parent)
    else if (this.hasOwnDigest(parent)) this.setDigest(parent, this.hint.parentDigest)
  }

  private hasOwnDigest(node: number): boolean {
    return this.checksums.isEnabled && !isCompactNode(node) && this.nodes.hasFlag(node, FLAG_IN_DIGEST)
  }

  private setDigest(node: number, digest: number): void {
    replaceRecordDigest(this.nodes.page(node), this.nodes.offset(node), digest, this.digest)
  }

  /** Inserts a node. Its path must be the last one passed to `locate` or `locateNew`, and its parent must have a full record. */
  insert(parent: number, node: NewNode, hash: number): number {
    const created = this.insertUnindexed(parent, node, hash)
    this.index.add(hash, created)
    return created
  }

  private insertUnindexed(parent: number, node: NewNode, hash: number): number {
    const created = this.isCompactible(node) ? this.insertCompact(node) : this.insertFull(node)
    this.nodes.setInt(created, PATH_HASH, hash)
    this.nodes.setInt(created, ACL_ID, node.aclId)
    if (this.nodes.kind(parent) === KIND_EPHEMERAL) this.belowEphemeralCount++
    linkChild(this.nodes, created, parent)
    if (node.kind === KIND_EPHEMERAL) this.ephemerals.add(node.owner, created)
    if (this.cursors.size > 0) for (const cursor of this.cursors) cursor.nodeAdded?.(created)
    this.nodeCount++
    this.freed.noteGrowth(this.nodes.bytesOf(created), this.nodes.isTransient(created))
    this.dataBytes += node.pathLength + (node.dataLength > 0 ? node.dataLength : 0)
    if (this.onResize !== null) this.onResize(created, 1, Math.max(node.dataLength, 0))
    return created
  }

  private isCompactible(node: NewNode): boolean {
    if (!node.hasPlainStat || node.kind !== KIND_PERSISTENT) return false
    if (!fitsCompactRecord(node.pathLength - 1 - this.parentLength, node.dataLength)) return false
    return !isBelowZookeeperNode(node.source.bytes, node.pathStart, node.pathLength)
  }

  private insertCompact(node: NewNode): number {
    const { nodes } = this
    const { source, pathStart, pathLength, dataStart, dataLength } = node
    const nameStart = pathStart + this.parentLength + 1
    const nameLength = pathStart + pathLength - nameStart
    const created = nodes.compact.add(source, nameStart, nameLength, dataStart, dataLength, node.zxid, node.timeMs)
    if (!this.checksums.isEnabled) return created
    const { hint } = this
    const digest = hint.hasCurrent
      ? hint.digest
      : nodes.compact.digest(created, this.checksums.contentCrcOf(source, pathStart, pathLength, dataStart, dataLength))
    this.digest.replace(0, digest)
    nodes.setInt(created, DIGEST, digest)
    return created
  }

  private insertFull(node: NewNode): number {
    const { nodes } = this
    const created = nodes.allocate()
    nodes.setPath(created, node.source, node.pathStart, node.pathLength, 0)
    nodes.setData(created, node.source, node.dataStart, node.dataLength)
    nodes.setCreated(created, node.zxid, node.timeMs)
    this.setOwner(created, node.kind, node.owner)
    if (!isBelowZookeeperNode(node.source.bytes, node.pathStart, node.pathLength)) {
      nodes.setFlag(created, FLAG_IN_DIGEST, true)
      this.checksums.setPathCrc(created)
      this.checksums.refreshContentCrc(created, node.source, node.dataStart, node.dataLength)
    }
    return created
  }

  /**
   * Replaces a node's data, and returns the node's number, which changes if it was compact. `length` is -1 for null. The caller
   * sets the Stat and then refreshes the digest.
   */
  replaceData(treeNode: number, source: ByteArea, start: number, length: number): number {
    const { nodes } = this
    const growth = (length < 0 ? 0 : length) - nodes.getInt(treeNode, DATA_LENGTH)
    this.dataBytes += growth
    this.freed.noteGrowth(growth, nodes.isTransient(treeNode))
    const node = this.expand(treeNode, false)
    nodes.setData(node, source, start, length)
    if (nodes.hasFlag(node, FLAG_IN_DIGEST)) this.checksums.refreshContentCrc(node, source, start, length)
    if (this.onResize !== null && growth !== 0) this.onResize(node, 0, growth)
    return node
  }

  /** Writes data that the server maintains itself, namely quota usage. This changes no version and fires no watch. */
  overwriteData(treeNode: number, data: Uint8Array): void {
    this.beforeChange(treeNode)
    this.refreshDigest(this.replaceData(treeNode, byteAreaOf(data), 0, data.length))
  }

  /**
   * Converts a compact node to a full record, which it needs before it changes or gets a child. Returns the node's new number.
   * Without `keepsData` the data is not copied, because the caller replaces it.
   */
  expand(node: number, keepsData = true): number {
    if (!isCompactNode(node)) return node
    const { nodes } = this
    this.freed.noteGrowth(nodes.expansionBytes(node), false)
    const full = nodes.allocate()
    nodes.expand(node, full)
    this.checksums.setPathCrc(full)
    const length = nodes.getInt(full, DATA_LENGTH)
    nodes.setInt(full, DATA_LENGTH, 0)
    if (keepsData) {
      nodes.setData(full, nodes.dataChunk(node), nodes.dataOffset(node), nodes.hasFlag(node, FLAG_NULL_DATA) ? -1 : length)
      this.checksums.copyContentCrc(node, full)
    }
    this.replaceRecord(node, full)
    nodes.free(node)
    return full
  }

  /** Fills the zeroed full record `to` from a compact node, including checksums but without data and links. */
  copyExpanded(node: number, to: number): void {
    this.nodes.expand(node, to)
    this.checksums.setPathCrc(to)
    this.checksums.copyContentCrc(node, to)
  }

  /** Gives a compact node a new node number by moving it to another compact record. */
  private renumber(node: number): void {
    const { compact } = this.nodes
    this.replaceRecord(node, compact.duplicate(node))
    compact.freeRecord(node)
  }

  /** Substitutes `successor` for a childless node in the sibling list, the index and the cursors. */
  private replaceRecord(node: number, successor: number): void {
    const { nodes } = this
    replaceChild(nodes, node, successor)
    this.index.replace(nodes.getInt(node, PATH_HASH), node, successor)
    for (const cursor of this.cursors) cursor.nodeRenumbered?.(node, successor)
  }

  private setOwner(node: number, kind: number, owner: bigint): void {
    const { nodes } = this
    const page = nodes.page(node)
    const at = nodes.offset(node)
    page.setUint8(at + KIND, kind)
    if (kind === KIND_PERSISTENT) return
    page.setBigInt64(at + STORED_OWNER, owner)
    if (kind === KIND_CONTAINER) this.containers.add(node)
    else if (kind === KIND_TTL) {
      this.ttlNodes.add(node)
      this.onTtlNode?.(true)
    } else page.setBigInt64(at + OWNER, owner)
  }

  /** Removes a node from the ephemeral, container or TTL table, and then from the tree. Call `leave` first. */
  remove(node: number): void {
    const { nodes } = this
    const kind = nodes.kind(node)
    if (kind === KIND_EPHEMERAL) this.ephemerals.delete(nodes.getLong(node, STORED_OWNER), node)
    else if (kind === KIND_CONTAINER) this.containers.delete(node)
    else if (kind === KIND_TTL) {
      this.ttlNodes.delete(node)
      this.onTtlNode?.(false)
    }
    this.dismiss(node)
  }

  /** Subtracts a node from its quota and from its parent's child count. The node stays linked. */
  leave(node: number, parent: number): void {
    const { nodes } = this
    this.leaveQuota(node)
    if (nodes.kind(parent) === KIND_EPHEMERAL) this.belowEphemeralCount--
    const childCount = nodes.getInt(parent, CHILD_COUNT)
    assert(childCount > 0, 'the parent of a node must have a positive child count')
    nodes.setChildren(parent, nodes.getInt(parent, PERSISTED_CVERSION), childCount - 1)
  }

  leaveQuota(node: number): void {
    const { nodes, quotas } = this
    if (!nodes.hasFlag(node, FLAG_IN_DIGEST)) quotas.nodeDeleted(node)
    else quotas.changed(node, -nodes.getInt(node, DATA_LENGTH), -1)
  }

  /** Unlinks and frees a node. The caller has already updated the parent, the quota, and the ephemeral, container or TTL table. */
  dismiss(node: number): void {
    const { nodes } = this
    assert(nodes.getInt(node, FIRST_CHILD) === 0, 'a node must have no children when it is removed')
    this.digest.replace(nodes.getUint(node, DIGEST), 0)
    this.dataBytes -= nodes.pathLength(node) + nodes.getInt(node, DATA_LENGTH)
    this.freed.noteGrowth(-nodes.bytesOf(node), nodes.isTransient(node))
    this.nodeCount--
    assert(this.nodeCount > 0 && node !== this.root, 'the root must not be removed')
    if (this.onResize !== null) this.onResize(node, -1, 0 - nodes.getInt(node, DATA_LENGTH))
    this.sequences.nodeDeleted(node)
    if (this.cursors.size > 0) for (const cursor of this.cursors) cursor.nodeRemoved?.(node)
    unlinkChild(nodes, node, nodes.getInt(node, PARENT))
    this.acls.release(nodes.getInt(node, ACL_ID))
    this.index.remove(nodes.getInt(node, PATH_HASH), node)
    nodes.free(node)
  }

  /** Makes the node its parent's newest child. Replaying the create of an existing node needs this. */
  makeNewest(node: number): void {
    const { nodes } = this
    const parent = nodes.getInt(node, PARENT)
    if (nodes.getInt(parent, FIRST_CHILD) === node) return
    for (const cursor of this.cursors) cursor.nodeMoved?.(node)
    unlinkChild(nodes, node, parent)
    nodes.setInt(node, PREVIOUS_SIBLING, 0)
    linkChild(nodes, node, parent)
  }
}

/** The length of the path before its last slash. */
export function parentPathLength(path: DataView, start: number, length: number): number {
  let slash = start + length - 1
  while (slash > start && path.getUint8(slash) !== SLASH) slash--
  return slash - start
}
