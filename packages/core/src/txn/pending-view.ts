// The tree as it will be once all prepared transactions are applied. Writes are checked against this view, so a client can send its next
// write before the previous one is on disk.
//
// Each path that a pending transaction touches has one pending record. The record is in the tree's node table, but not in its index. It
// is a modified copy of the node's record, or is marked as absent. Lookups check the pending records first, and then the tree.
//
//   prepare zxid 7: set /a      -> record of /a { version 4, zxid 7 }       queue: (7, /a)
//   prepare zxid 8: create /a/b -> record of /a { cversion 2, zxid 8 },     queue: (7, /a) (8, /a) (8, /a/b)
//                                  record of /a/b { zxid 8 }
//   zxid 7 is applied           -> /a's record is of zxid 8: it stays       queue: (8, /a) (8, /a/b)
//   zxid 8 is applied           -> both records go                          queue: empty
//
// The end of a session makes records only for the parents. The session's nodes in the tree count as absent because of their owner.
//
// The view also maintains the digest that the tree will have after each transaction.

import { assert } from '@tskeeper/protocol/basics'
import type { ByteArea } from '../lib/byte-area.ts'
import { PathIndex } from '../lib/path-index.ts'
import { isCompactNode } from '../nodes/compact-node-table.ts'
import { refreshRecordDigest } from '../nodes/node-digest.ts'
import {
  ACL_ID,
  CZXID,
  DATA_REF,
  DIGEST,
  FIRST_CHILD,
  FLAG_ABSENT,
  FLAG_BORROWED_PATH,
  FLAG_FRESH_EPHEMERAL,
  FLAG_IN_DIGEST,
  FLAG_PENDING,
  KIND_EPHEMERAL,
  PARENT,
  PATH_HASH,
  PATH_REF,
  RECORD_WORDS,
  STORED_OWNER,
} from '../nodes/node-fields.ts'
import { TreeDigest } from '../nodes/tree-digest.ts'
import type { DataTree } from '../tree/data-tree.ts'

/** The zxid of the last transaction that touched a pending record. Pending records have no links, so it reuses those fields. */
const PENDING_ZXID = FIRST_CHILD
/** The tree's record that a pending record is a copy of. */
const ORIGIN = PARENT

export class PendingTreeView {
  readonly tree: DataTree
  readonly digest: TreeDigest = new TreeDigest()
  private readonly index = new PathIndex()
  /** The number of pending ephemeral nodes that the tree does not have yet. */
  private freshEphemeralCount = 0
  // (zxid, record) pairs in the order of preparation: a ring whose capacity is a power of two.
  private queueZxids = new Float64Array(1024)
  private queueNodes = new Int32Array(1024)
  private queueHead = 0
  private queueSize = 0
  /** The sessions whose end is pending, with its zxid, in zxid order. */
  private readonly ends = new Map<bigint, number>()
  /** The total number of changes prepared, including those that were rolled back. */
  preparedCount = 0
  /** While this is set, the previous state of each touched record is saved for `undoMulti`. */
  private isInMulti = false
  /** The first `savedCount` entries are the records that the multi has touched, in order. */
  private readonly savedNodes: number[] = []
  private savedCount = 0
  /** The offset of each record's saved state in `savedWords`, or -1 if the multi created the record. */
  private readonly savedAt: number[] = []
  /** The records' words before the multi. */
  private savedWords = new Int32Array(RECORD_WORDS * 16)
  private savedWordCount = 0
  private readonly savedDigest: TreeDigest = new TreeDigest()
  private savedQueueSize = 0

  constructor(tree: DataTree) {
    this.tree = tree
  }

  /** The number of pending records. */
  get size(): number {
    return this.index.size
  }

  /**
   * Call it before preparing a transaction. If nothing is pending, the view takes the tree's digest, which may have changed
   * without a transaction, for example through recovery.
   */
  begin(): void {
    if (this.index.size > 0) return
    assert(
      this.queueSize === 0 && this.freshEphemeralCount === 0 && this.ends.size === 0,
      'a view without pending records must have no other pending state',
    )
    this.digest.copyFrom(this.tree.digest)
  }

  // --- lookups ---------------------------------------------------------------------------------

  /** Looks up a path. Returns a pending record, a node of the tree, or 0 if the node will not exist. */
  find(hash: number, path: DataView, start: number, length: number): number {
    if (this.index.size > 0) {
      const pending = this.findPending(hash, path, start, length)
      if (pending !== 0) return this.tree.nodes.hasFlag(pending, FLAG_ABSENT) ? 0 : pending
    }
    const node = this.tree.findHashed(hash, path, start, length)
    return this.ends.size > 0 && this.isOwnerEnding(node) ? 0 : node
  }

  private isOwnerEnding(node: number): boolean {
    const { nodes } = this.tree
    return nodes.kind(node) === KIND_EPHEMERAL && this.ends.has(nodes.getLong(node, STORED_OWNER))
  }

  /** Looks up the parent of the path that was last passed to `tree.locate`. */
  findParent(path: DataView, start: number): number {
    const { tree } = this
    const length = tree.parentLength
    if (length === 0 || (length === 1 && path.getUint8(start) === SLASH)) return this.root()
    return this.find(tree.parentHash, path, start, length)
  }

  /** Visits the nodes that the transactions after `zxid` create, change or delete, each with the zxid of its change, in no order. */
  visitChanges(zxid: number, visit: (node: number, zxid: number) => void): void {
    for (let i = this.queueSize - 1; i >= 0; i--) {
      const at = (this.queueHead + i) & (this.queueNodes.length - 1)
      if ((this.queueZxids[at] as number) <= zxid) break
      visit(this.queueNodes[at] as number, this.queueZxids[at] as number)
    }
    for (const [owner, endZxid] of this.ends)
      if (endZxid > zxid) for (const node of this.tree.ephemerals.numbersOf(owner)) if (node !== 0) visit(node, endZxid)
  }

  /** The root's pending record, or the tree's root. */
  root(): number {
    return this.findPending(ROOT_HASH, NO_PATH, 0, 0) || this.tree.root
  }

  private findPending(hash: number, path: DataView, start: number, length: number): number {
    const { index } = this
    const { nodes } = this.tree
    let node = index.first(hash)
    while (node !== 0 && !nodes.hasPath(node, path, start, length)) node = index.next(hash)
    return node
  }

  // --- changing --------------------------------------------------------------------------------

  /** Returns a pending record that the transaction `zxid` may modify. A node of the tree is copied first. */
  change(node: number, zxid: number): number {
    return this.recordOf(node, zxid, true)
  }

  /**
   * Returns the node's pending record, creating it if needed. Pass `isNodeKept` false for a delete: it needs no new digest, so the
   * checksums of a compact node are not computed.
   */
  private recordOf(node: number, zxid: number, isNodeKept: boolean): number {
    const { nodes } = this.tree
    if (nodes.hasFlag(node, FLAG_PENDING)) {
      // A record that this transaction has already touched is already saved and queued.
      if (nodes.getNumber(node, PENDING_ZXID) === zxid) return node
      this.save(node)
      this.touch(node, zxid)
      return node
    }
    const pending = isCompactNode(node) ? this.expandedCopy(node, isNodeKept) : this.borrowingCopy(node)
    nodes.setInt(pending, ORIGIN, node)
    nodes.setInt(pending, DATA_REF, 0)
    this.tree.acls.addReference(nodes.getInt(pending, ACL_ID))
    // The root's record stores the hash 0, and the view looks up the root under that hash.
    this.enter(pending, nodes.getInt(pending, PATH_HASH), zxid)
    return pending
  }

  private borrowingCopy(node: number): number {
    const { nodes } = this.tree
    const pending = nodes.duplicate(node)
    nodes.setFlag(pending, FLAG_BORROWED_PATH, true)
    return pending
  }

  private expandedCopy(node: number, isNodeKept: boolean): number {
    const { nodes } = this.tree
    const pending = nodes.allocate()
    if (isNodeKept) this.tree.copyExpanded(node, pending)
    else nodes.expand(node, pending)
    return pending
  }

  /** The tree's record for a node that the view returned. 0 if the node exists only in the view. */
  treeNodeOf(node: number): number {
    const { nodes } = this.tree
    return nodes.hasFlag(node, FLAG_PENDING) ? nodes.getInt(node, ORIGIN) : node
  }

  /** Returns a blank pending record for a path that has no node in the view. */
  create(hash: number, path: ByteArea, start: number, length: number, zxid: number): number {
    const { nodes } = this.tree
    const absent = this.index.size > 0 ? this.findPending(hash, path.view, start, length) : 0
    if (absent !== 0) {
      assert(nodes.hasFlag(absent, FLAG_ABSENT), 'the path of a new node must not exist yet')
      const isTouched = nodes.getNumber(absent, PENDING_ZXID) === zxid
      if (!isTouched) this.save(absent)
      this.clear(absent)
      if (isTouched) nodes.setNumber(absent, PENDING_ZXID, zxid)
      else this.touch(absent, zxid)
      return absent
    }
    const pending = nodes.allocate()
    nodes.setPath(pending, path, start, length, hash)
    nodes.setInt(pending, ACL_ID, -1)
    this.enter(pending, hash, zxid)
    return pending
  }

  /** Marks the node as deleted. */
  remove(node: number, zxid: number): void {
    const { nodes } = this.tree
    const pending = this.recordOf(node, zxid, false)
    this.digest.replace(nodes.getUint(pending, DIGEST), 0)
    nodes.setInt(pending, DIGEST, 0)
    nodes.setFlag(pending, FLAG_ABSENT, true)
    // Copy the path if it is shared with the tree's node: applying the delete frees it, and this record may live longer.
    if (nodes.hasFlag(pending, FLAG_BORROWED_PATH)) nodes.ownPath(pending)
    nodes.setInt(pending, ORIGIN, 0)
    this.forgetEphemeral(pending)
  }

  /** Returns the parent's pending record. */
  removeChild(node: number, parent: number, zxid: number): number {
    this.remove(node, zxid)
    return this.childrenGone(parent, 1, zxid)
  }

  childrenGone(parent: number, count: number, zxid: number): number {
    const pending = this.change(parent, zxid)
    this.tree.nodes.loseChildren(pending, count, zxid)
    this.refreshDigest(pending)
    return pending
  }

  /** Hides the session's nodes in the tree until `zxid` is applied. The caller has updated their parents and the digest. */
  endSession(owner: bigint, zxid: number): void {
    assert(!this.ends.has(owner), "a session's nodes must not be removed twice")
    this.ends.set(owner, zxid)
  }

  /** Sets the record's ACL, for which the caller has counted a reference. */
  setAcl(pending: number, aclId: number): void {
    this.tree.acls.release(this.tree.nodes.getInt(pending, ACL_ID))
    this.tree.nodes.setInt(pending, ACL_ID, aclId)
  }

  /** Marks the record as a new ephemeral node. */
  addEphemeral(pending: number): void {
    this.tree.nodes.setFlag(pending, FLAG_FRESH_EPHEMERAL, true)
    this.freshEphemeralCount++
  }

  /** Call it after a record's Stat or content has changed. */
  refreshDigest(pending: number): void {
    const { nodes } = this.tree
    if (this.hasDigest(pending)) refreshRecordDigest(nodes.page(pending), nodes.offset(pending), this.digest)
  }

  hasDigest(node: number): boolean {
    return this.tree.checksums.isEnabled && this.tree.nodes.hasFlag(node, FLAG_IN_DIGEST)
  }

  /** The ephemeral nodes that a session will own, in creation order. Each is a node of the tree or a pending record. */
  ephemeralsOf(owner: bigint): number[] {
    const { nodes, ephemerals } = this.tree
    // Filtering a copy in place is much faster than growing an array to half a million entries.
    const owned = this.ends.has(owner) ? [] : ephemerals.numbersOf(owner).slice()
    let count = 0
    for (const node of owned) {
      if (node === 0) continue
      const pending = this.pendingOf(node)
      if (pending === 0) owned[count++] = node
      else if (!nodes.hasFlag(pending, FLAG_ABSENT | FLAG_FRESH_EPHEMERAL) && nodes.getLong(pending, STORED_OWNER) === owner)
        owned[count++] = pending
    }
    owned.length = count
    if (this.freshEphemeralCount > 0) this.addFreshEphemeralsOf(owner, owned)
    return owned
  }

  /** The pending record for the path of a node of the tree, or 0. */
  private pendingOf(node: number): number {
    const { index } = this
    if (index.size === 0) return 0
    const { nodes } = this.tree
    const hash = nodes.getInt(node, PATH_HASH)
    if (index.first(hash) === 0) return 0
    const ref = nodes.getUint(node, PATH_REF)
    return this.findPending(hash, nodes.slabs.chunk(ref).view, nodes.slabs.offset(ref), nodes.pathLength(node))
  }

  /** Appends the session's pending new ephemerals to `owned`. Sessions end rarely, so a queue scan is cheaper than per-session lists. */
  private addFreshEphemeralsOf(owner: bigint, owned: number[]): void {
    const { nodes } = this.tree
    for (let i = 0; i < this.queueSize; i++) {
      const at = (this.queueHead + i) & (this.queueNodes.length - 1)
      const node = this.queueNodes[at] as number
      if (!nodes.hasFlag(node, FLAG_FRESH_EPHEMERAL)) continue
      // A record is queued once for each transaction that touched it. Only the entry of the creating transaction counts.
      if (nodes.getNumber(node, CZXID) === this.queueZxids[at] && nodes.getLong(node, STORED_OWNER) === owner) owned.push(node)
    }
  }

  // --- apply and rollback ----------------------------------------------------------------------

  /** The number of changes that are prepared and not yet applied. */
  get waitingCount(): number {
    return this.queueSize
  }

  /**
   * Drops the pending records that were last touched at or before the applied `zxid`. Handles at most `countMax` changes, and
   * returns true if more are left.
   */
  applied(zxid: number, countMax: number = this.queueSize): boolean {
    const { nodes } = this.tree
    if (this.ends.size > 0) this.forgetEnds(zxid)
    for (let left = countMax; this.queueSize > 0 && (this.queueZxids[this.queueHead] as number) <= zxid; left--) {
      if (left === 0) return true
      const node = this.queueNodes[this.queueHead] as number
      const touchedAt = this.queueZxids[this.queueHead] as number
      this.queueHead = (this.queueHead + 1) & (this.queueNodes.length - 1)
      this.queueSize--
      if (nodes.getNumber(node, PENDING_ZXID) === touchedAt) this.drop(node)
      // A later transaction still needs the record, but the tree now lists the node under its owner.
      else if (nodes.getNumber(node, CZXID) === touchedAt) this.forgetEphemeral(node)
    }
    return false
  }

  private forgetEnds(appliedZxid: number): void {
    for (const [owner, zxid] of this.ends) {
      if (zxid > appliedZxid) return
      this.ends.delete(owner)
    }
  }

  /** Starts saving the state that `undoMulti` needs. */
  beginMulti(): void {
    assert(!this.isInMulti, 'multis must not be nested')
    this.isInMulti = true
    this.savedDigest.copyFrom(this.digest)
    this.savedQueueSize = this.queueSize
  }

  /** Keeps the multi's changes, and discards the saved state. */
  endMulti(): void {
    assert(this.isInMulti, 'a multi must begin before it ends')
    if (this.savedWordCount > 0) this.releaseSavedAcls()
    this.forgetSaved()
  }

  private releaseSavedAcls(): void {
    const view = new DataView(this.savedWords.buffer)
    for (let i = 0; i < this.savedCount; i++) {
      const at = this.savedAt[i] as number
      if (at >= 0) this.tree.acls.release(view.getInt32(at * 4 + ACL_ID))
    }
  }

  /** Rolls back to the state at `beginMulti`. Restores at most `countMax` records, and returns true if more are left. */
  undoMulti(countMax: number = this.savedCount): boolean {
    assert(this.isInMulti, 'a multi must begin before it is undone')
    this.queueSize = this.savedQueueSize
    for (let left = countMax; this.savedCount > 0; left--) {
      if (left === 0) return true
      const last = --this.savedCount
      this.putBack(this.savedNodes[last] as number, this.savedAt[last] as number)
    }
    this.digest.copyFrom(this.savedDigest)
    this.forgetSaved()
    return false
  }

  private forgetSaved(): void {
    this.isInMulti = false
    this.savedCount = 0
    this.savedWordCount = 0
  }

  private putBack(node: number, savedAt: number): void {
    if (savedAt < 0) {
      this.drop(node)
      return
    }
    const { nodes } = this.tree
    const saved = this.savedWords.subarray(savedAt, savedAt + RECORD_WORDS)
    const aclId = nodes.getInt(node, ACL_ID)
    this.forgetEphemeral(node)
    const hasBorrowedPath = nodes.hasFlag(node, FLAG_BORROWED_PATH)
    const ref = nodes.getUint(node, PATH_REF)
    nodes.words(node).set(saved, nodes.wordOffset(node))
    // Keep the current path block, which may differ from the saved one: a delete copies a borrowed path, and compaction moves
    // paths.
    nodes.setInt(node, PATH_REF, ref)
    nodes.setFlag(node, FLAG_BORROWED_PATH, hasBorrowedPath)
    // The restored ACL keeps the reference that `save` added.
    this.tree.acls.release(aclId)
    if (nodes.hasFlag(node, FLAG_FRESH_EPHEMERAL)) this.freshEphemeralCount++
  }

  private save(node: number): void {
    if (!this.isInMulti) return
    const { nodes } = this.tree
    const savedAt = this.savedWordCount
    if (savedAt + RECORD_WORDS > this.savedWords.length) this.growSavedWords()
    const source = nodes.words(node)
    const at = nodes.wordOffset(node)
    for (let i = 0; i < RECORD_WORDS; i++) this.savedWords[savedAt + i] = source[at + i] as number
    this.savedWordCount += RECORD_WORDS
    this.recordSaved(node, savedAt)
    this.tree.acls.addReference(nodes.getInt(node, ACL_ID))
  }

  private recordSaved(node: number, savedAt: number): void {
    this.savedNodes[this.savedCount] = node
    this.savedAt[this.savedCount++] = savedAt
  }

  private growSavedWords(): void {
    const words = new Int32Array(this.savedWords.length * 2)
    words.set(this.savedWords)
    this.savedWords = words
  }

  private enter(pending: number, hash: number, zxid: number): void {
    this.tree.nodes.setFlag(pending, FLAG_PENDING, true)
    this.index.add(hash, pending)
    if (this.isInMulti) this.recordSaved(pending, -1)
    this.touch(pending, zxid)
  }

  private touch(pending: number, zxid: number): void {
    this.tree.nodes.setNumber(pending, PENDING_ZXID, zxid)
    if (this.queueSize === this.queueNodes.length) this.growQueue()
    const at = (this.queueHead + this.queueSize) & (this.queueNodes.length - 1)
    this.queueZxids[at] = zxid
    this.queueNodes[at] = pending
    this.queueSize++
    this.preparedCount++
  }

  private drop(pending: number): void {
    const { nodes } = this.tree
    assert(nodes.hasFlag(pending, FLAG_PENDING), 'the view must free only pending records')
    this.forgetEphemeral(pending)
    this.index.remove(nodes.getInt(pending, PATH_HASH), pending)
    this.tree.acls.release(nodes.getInt(pending, ACL_ID))
    if (nodes.hasFlag(pending, FLAG_BORROWED_PATH)) nodes.setInt(pending, PATH_REF, 0)
    nodes.free(pending)
  }

  /** Resets the record of a deleted node for reuse. It keeps its path, its hash and the pending flag. */
  private clear(pending: number): void {
    const { nodes } = this.tree
    const ref = nodes.getUint(pending, PATH_REF)
    const hash = nodes.getInt(pending, PATH_HASH)
    const length = nodes.pathLength(pending)
    this.tree.acls.release(nodes.getInt(pending, ACL_ID))
    nodes.blank(pending)
    nodes.adoptPath(pending, ref, length, hash)
    nodes.setInt(pending, ACL_ID, -1)
    nodes.setFlag(pending, FLAG_PENDING, true)
  }

  private forgetEphemeral(pending: number): void {
    const { nodes } = this.tree
    if (!nodes.hasFlag(pending, FLAG_FRESH_EPHEMERAL)) return
    nodes.setFlag(pending, FLAG_FRESH_EPHEMERAL, false)
    this.freshEphemeralCount--
  }

  private growQueue(): void {
    const capacity = this.queueNodes.length * 2
    const zxids = new Float64Array(capacity)
    const nodes = new Int32Array(capacity)
    for (let i = 0; i < this.queueSize; i++) {
      const from = (this.queueHead + i) & (this.queueNodes.length - 1)
      zxids[i] = this.queueZxids[from] as number
      nodes[i] = this.queueNodes[from] as number
    }
    this.queueZxids = zxids
    this.queueNodes = nodes
    this.queueHead = 0
  }
}

/** The tree never looks up the root by hash, so the root's record stores this value. */
const ROOT_HASH = 0
const SLASH = 0x2f
const NO_PATH = new DataView(new ArrayBuffer(0))
