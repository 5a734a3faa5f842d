// Applies creates, deletes and updates to the tree, including versions, quotas and watch events. Log replay over a fuzzy snapshot
// repeats changes, so each method also handles a change that the tree already contains.

import { childPath, ErrorCode, EventType, PIN_NAME } from '@tskeeper/protocol/server'
import type { ByteArea } from '../lib/byte-area.ts'
import { isCompactNode } from '../nodes/compact-node-table.ts'
import {
  ACL_ID,
  AVERSION,
  CHILD_COUNT,
  CZXID,
  DATA_LENGTH,
  FIRST_CHILD,
  FLAG_IN_DIGEST,
  FLAG_PIN_REQUESTED,
  KIND_CONTAINER,
  MZXID,
  PARENT,
  PERSISTED_CVERSION,
  PZXID,
} from '../nodes/node-fields.ts'
import type { DataTree } from '../tree/data-tree.ts'
import type { NewNode } from '../tree/new-node.ts'
import { ROOT_PATH } from '../tree/reserved-paths.ts'
import type { WatchTable } from '../watch/watch-table.ts'
import { EphemeralDeletion } from './ephemeral-deletion.ts'
import type { RecentChanges } from './recent-changes.ts'

export class TreeMutator {
  /** The node that the last `create`, `setData` or `setAcl` made or changed; 0 if it failed. */
  changed = 0
  /** Whether the node of the last `setData` had no data before. */
  private wasEmpty = false
  private readonly tree: DataTree
  private readonly watches: WatchTable
  private readonly recent: RecentChanges

  constructor(tree: DataTree, watches: WatchTable, recent: RecentChanges) {
    this.recent = recent
    this.tree = tree
    this.watches = watches
  }

  /**
   * Creates a node. Returns NONODE if the parent is missing, and NODEEXISTS if the node exists. For replay over a fuzzy snapshot,
   * an existing node still gets the ACL and becomes the newest child, and the parent's cversion is still raised.
   */
  create(node: NewNode): number {
    const { tree } = this
    const { source } = node
    this.changed = 0
    let parent = tree.locateNew(node)
    if (parent === 0) {
      tree.acls.release(node.aclId)
      return ErrorCode.NO_NODE
    }
    const { hash, parentLength } = tree
    if (tree.readers.count > 0) tree.readers.beforeChangeAt(source.view, node.pathStart, node.pathLength)
    tree.beforeChange(parent)
    const existing = tree.findHashed(hash, source.view, node.pathStart, node.pathLength)
    if (existing !== 0) {
      this.replaceAcl(existing, node.aclId)
      tree.makeNewest(existing)
      this.raiseCversion(parent, node.parentCversion, node.zxid, 0)
      tree.refreshDigest(parent)
      this.undoEarlierChanges(existing, node)
      return ErrorCode.NODE_EXISTS
    }
    parent = tree.expand(parent)
    const created = tree.insert(parent, node, hash)
    tree.refreshChangedDigest(created)
    this.changed = created
    this.raiseCversion(parent, node.parentCversion, node.zxid, 1)
    tree.refreshParentDigest(parent)
    if (!tree.nodes.hasFlag(created, FLAG_IN_DIGEST)) tree.quotas.nodeCreated(created)
    else tree.quotas.changed(created, node.dataLength > 0 ? node.dataLength : 0, 1)
    this.recent.record(EventType.nodeCreated, created, source, node.pathStart, node.pathLength, node.zxid)
    this.watches.nodeCreated(
      source,
      node.pathStart,
      node.pathLength,
      parentLength,
      node.zxid,
      node.aclId,
      tree.nodes.getInt(parent, ACL_ID),
    )
    return ErrorCode.OK
  }

  /**
   * Resets a node to its state at creation, in case an ephemeral node had the same path earlier. Replay over a fuzzy snapshot may have
   * applied the earlier node's changes to the new node, and a closeSession without a path list does not delete the new node. The new node's
   * own changes are replayed later.
   */
  private undoEarlierChanges(existing: number, node: NewNode): void {
    const { tree } = this
    const { nodes } = tree
    if (isCompactNode(existing) || nodes.getNumber(existing, CZXID) !== node.zxid) return
    tree.beforeChange(existing)
    nodes.setInt(existing, AVERSION, 0)
    if (nodes.getNumber(existing, MZXID) < node.zxid)
      this.setData(node.source, node.pathStart, node.pathLength, node.dataStart, node.dataLength, 0, node.zxid, node.timeMs)
    tree.refreshDigest(existing)
    this.changed = 0
  }

  /**
   * Deletes a node. If it does not exist, returns NONODE but still raises the parent's pzxid.
   *
   * The preparer never deletes a node that has children, but replay over a fuzzy snapshot can. The node was then deleted and
   * recreated while the snapshot was written, and the snapshot has the later node with its children. They are deleted with it,
   * and later transactions in the log recreate them.
   */
  delete(source: ByteArea, start: number, length: number, zxid: number): number {
    const { tree } = this
    const { nodes } = tree
    let node = tree.findHinted(source.view, start, length)
    if (node === 0) {
      tree.locate(source.view, start, length)
      node = tree.findHashed(tree.hash, source.view, start, length)
    }
    if (node === 0) {
      const left = tree.findParent(source.view, start)
      if (left !== 0) {
        tree.beforeChange(left)
        const full = tree.expand(left)
        this.raisePzxid(full, zxid)
        tree.refreshDigest(full)
      }
      return ErrorCode.NO_NODE
    }
    const parent = nodes.getInt(node, PARENT)
    const parentLength = nodes.pathLength(parent)
    tree.beforeChange(node)
    tree.beforeChange(parent)
    if (nodes.getInt(node, CHILD_COUNT) !== 0) this.removeDescendants(node)
    const aclId = nodes.getInt(node, ACL_ID)
    const parentAclId = nodes.getInt(parent, ACL_ID)
    this.recent.record(EventType.nodeDeleted, node, source, start, length, zxid)
    tree.leave(node, parent)
    this.raisePzxid(parent, zxid)
    tree.refreshParentDigest(parent)
    // Fire the watches before freeing the node, because `source` may point to the path in the node's own memory.
    this.watches.nodeDeleted(source, start, length, parentLength, zxid, aclId, parentAclId)
    tree.remove(node)
    return ErrorCode.OK
  }

  /** Removes all descendants of a node, children first, without firing watches. */
  private removeDescendants(top: number): void {
    const { nodes } = this.tree
    let parent = top
    for (;;) {
      const child = nodes.getInt(parent, FIRST_CHILD)
      if (child === 0) {
        if (parent === top) return
        parent = nodes.getInt(parent, PARENT)
      } else if (nodes.getInt(child, FIRST_CHILD) !== 0) parent = child
      else {
        this.tree.leave(child, parent)
        this.tree.remove(child)
      }
    }
  }

  /** Deletes all ephemeral nodes of a session in one step. */
  deleteOwned(owner: bigint, zxid: number): void {
    this.beginOwnedDeletion(owner, zxid).advance(Number.POSITIVE_INFINITY)
  }

  /** The caller must advance the deletion to its end before it makes any other change. */
  beginOwnedDeletion(owner: bigint, zxid: number): EphemeralDeletion {
    const { tree } = this
    this.recent.sessionEnds(owner, zxid)
    if (tree.readers.count > 0) tree.readers.beforeSessionEnd(owner)
    // Replay over a fuzzy snapshot can give an ephemeral node children: see `delete`.
    if (tree.belowEphemeralCount > 0) for (const node of tree.ephemerals.get(owner) ?? []) this.removeDescendants(node)
    return new EphemeralDeletion(tree, this.watches, this.recent, owner, zxid)
  }

  /** Replaces the data and sets the given version. `dataLength` is -1 for null. */
  setData(
    source: ByteArea,
    pathStart: number,
    pathLength: number,
    dataStart: number,
    dataLength: number,
    version: number,
    zxid: number,
    timeMs: number,
  ): number {
    const { tree } = this
    const found = tree.findHinted(source.view, pathStart, pathLength) || tree.find(source.view, pathStart, pathLength)
    this.changed = 0
    if (found === 0) return ErrorCode.NO_NODE
    tree.beforeChange(found)
    const { nodes } = tree
    const oldLength = nodes.getInt(found, DATA_LENGTH)
    const growth = (dataLength < 0 ? 0 : dataLength) - oldLength
    this.wasEmpty = oldLength === 0
    const node = tree.replaceData(found, source, dataStart, dataLength)
    this.changed = node
    nodes.setModified(node, version, zxid, timeMs)
    tree.refreshChangedDigest(node)
    if (nodes.hasFlag(node, FLAG_IN_DIGEST)) tree.quotas.changed(node, growth, 0)
    const isRoot = node === tree.root
    const path = isRoot ? ROOT_PATH : source
    const start = isRoot ? 0 : pathStart
    const length = isRoot ? 1 : pathLength
    this.recent.record(EventType.nodeDataChanged, node, path, start, length, zxid)
    this.watches.nodeDataChanged(path, start, length, zxid, nodes.getInt(node, ACL_ID))
    return ErrorCode.OK
  }

  /** Call it after the `setData` of a client that can pin. Returns whether the reply must ask for a pin, and marks the node if so. */
  requestPin(): boolean {
    const { tree, changed: node } = this
    const { nodes } = tree
    if (nodes.kind(node) !== KIND_CONTAINER || nodes.getInt(node, DATA_LENGTH) === 0) return false
    if (!this.wasEmpty && !nodes.hasFlag(node, FLAG_PIN_REQUESTED)) return false
    if (this.hasPin(node)) return false
    nodes.setFlag(node, FLAG_PIN_REQUESTED, true)
    return true
  }

  /** Whether a node is a container with a value for which no pin exists or is requested, as when it was created with data. */
  isValueUnpinned(node: number): boolean {
    const { nodes } = this.tree
    if (nodes.kind(node) !== KIND_CONTAINER || nodes.getInt(node, DATA_LENGTH) === 0) return false
    return !nodes.hasFlag(node, FLAG_PIN_REQUESTED) && !this.hasPin(node)
  }

  private hasPin(container: number): boolean {
    return this.tree.findPath(childPath(this.tree.path(container), PIN_NAME)) !== 0
  }

  /** Replaces the ACL. The caller has already added a reference to `aclId`. */
  setAcl(path: ByteArea, start: number, length: number, aclId: number, aversion: number): number {
    const { tree } = this
    const found = tree.find(path.view, start, length)
    this.changed = 0
    if (found === 0) {
      tree.acls.release(aclId)
      return ErrorCode.NO_NODE
    }
    tree.beforeChange(found)
    const node = tree.expand(found)
    this.changed = node
    this.replaceAcl(node, aclId)
    tree.nodes.setInt(node, AVERSION, aversion)
    tree.refreshDigest(node)
    return ErrorCode.OK
  }

  private replaceAcl(node: number, aclId: number): void {
    const { acls, nodes } = this.tree
    const before = nodes.getInt(node, ACL_ID)
    nodes.setInt(node, ACL_ID, aclId)
    acls.release(before)
  }

  /** Updates the parent after a create. Its cversion and pzxid never decrease. The caller refreshes its digest. */
  private raiseCversion(parent: number, wanted: number, zxid: number, addedChildren: number): void {
    const { nodes } = this.tree
    const before = nodes.getInt(parent, PERSISTED_CVERSION)
    const cversion = wanted === -1 ? (before + 1) | 0 : wanted
    const childCount = nodes.getInt(parent, CHILD_COUNT) + addedChildren
    if (cversion > before) {
      nodes.setChildren(parent, cversion, childCount)
      nodes.setNumber(parent, PZXID, zxid)
      this.tree.sequences.raised(parent, before, cversion)
    } else if (addedChildren !== 0) nodes.setChildren(parent, before, childCount)
  }

  private raisePzxid(parent: number, zxid: number): void {
    const { nodes } = this.tree
    if (zxid > nodes.getNumber(parent, PZXID)) nodes.setNumber(parent, PZXID, zxid)
  }
}
