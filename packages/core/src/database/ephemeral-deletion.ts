// Deletes the ephemeral nodes of a session that ends, in the order of their creation. The deletion can pause between any two nodes, and
// the tree is consistent during a pause. long-transaction.ts hides the intermediate states from clients.
//
// Consecutive nodes with the same parent form a run. The parent's Stat, digest and quota are updated once for each run.

import { assert } from '@tskeeper/protocol/basics'
import { EventType } from '@tskeeper/protocol/server'
import {
  ACL_ID,
  CHILD_COUNT,
  DATA_LENGTH,
  FIRST_CHILD,
  FLAG_IN_DIGEST,
  KIND_EPHEMERAL,
  PARENT,
  PATH_HASH,
  PATH_REF,
} from '../nodes/node-fields.ts'
import type { DataTree } from '../tree/data-tree.ts'
import { ROOT_PATH } from '../tree/reserved-paths.ts'
import type { WatchTable } from '../watch/watch-table.ts'
import type { RecentChanges } from './recent-changes.ts'

export class EphemeralDeletion {
  private readonly tree: DataTree
  private readonly watches: WatchTable
  private readonly recent: RecentChanges
  private readonly zxid: number
  /** Node numbers, with 0 for gaps. None of the nodes has children. */
  private readonly owned: readonly number[]
  private position = 0

  // The current run of consecutive nodes with the same parent. `parent` is 0 between runs.
  private parent = 0
  private runCount = 0
  private runBytes = 0
  /** The children of `parent` may count towards different quotas, or define quotas. */
  private hasOwnQuotas = false
  /** A child watch or a recursive watch fires for each child of `parent`. */
  private isWatched = false

  constructor(tree: DataTree, watches: WatchTable, recent: RecentChanges, owner: bigint, zxid: number) {
    this.tree = tree
    this.watches = watches
    this.recent = recent
    this.zxid = zxid
    this.owned = tree.ephemerals.take(owner)
  }

  /** Does about `workMax` units of work, one for each node and each watch that fires. Returns true if nodes are left. */
  advance(workMax: number): boolean {
    const { owned, watches } = this
    const limit = this.position + watches.firedCount + workMax
    while (this.position < owned.length && this.position + watches.firedCount < limit) {
      const node = owned[this.position++] as number
      if (node !== 0) this.delete(node)
    }
    this.endRun()
    return this.position < owned.length
  }

  private delete(node: number): void {
    const { tree, watches, zxid } = this
    const { nodes } = tree
    assert(nodes.kind(node) === KIND_EPHEMERAL, 'a node that a session owns must be ephemeral')
    const parent = nodes.getInt(node, PARENT)
    if (parent !== this.parent) this.beginRun(parent, node)
    this.runCount++
    if (this.hasOwnQuotas) tree.leaveQuota(node)
    else this.runBytes += nodes.getInt(node, DATA_LENGTH)
    const ref = nodes.getUint(node, PATH_REF)
    const path = nodes.slabs.chunk(ref)
    const start = nodes.slabs.offset(ref)
    const length = nodes.pathLength(node)
    if (this.recent.wants(zxid)) this.recent.record(EventType.nodeDeleted, node, path, start, length, zxid)
    if (this.isWatched || watches.mayWatch(nodes.getInt(node, PATH_HASH))) {
      const aclId = nodes.getInt(node, ACL_ID)
      watches.nodeDeleted(path, start, length, nodes.pathLength(parent), zxid, aclId, nodes.getInt(parent, ACL_ID))
      // The event may have used up the parent's last one-time watch.
      this.isWatched &&= this.areChildrenWatched(parent)
    }
    tree.dismiss(node)
  }

  private beginRun(parent: number, child: number): void {
    this.endRun()
    const { nodes, quotas } = this.tree
    this.tree.beforeOwnedDeletion(parent, child, this.zxid)
    this.parent = parent
    this.hasOwnQuotas = !nodes.hasFlag(child, FLAG_IN_DIGEST) || quotas.hasBelow(parent)
    this.isWatched = this.areChildrenWatched(parent)
  }

  private endRun(): void {
    const { parent, runCount, tree } = this
    if (parent === 0) return
    const { nodes } = tree
    if (!this.hasOwnQuotas) tree.quotas.changed(parent, -this.runBytes, -runCount)
    if (nodes.kind(parent) === KIND_EPHEMERAL) tree.belowEphemeralCount -= runCount
    nodes.loseChildren(parent, runCount, this.zxid)
    const isLeaf = nodes.getInt(parent, FIRST_CHILD) === 0
    assert(isLeaf === (nodes.getInt(parent, CHILD_COUNT) === 0), "a node's child count must match its links")
    tree.refreshDigest(parent)
    this.parent = 0
    this.runCount = 0
    this.runBytes = 0
  }

  private areChildrenWatched(parent: number): boolean {
    const { nodes, root } = this.tree
    if (parent === root) return this.watches.areChildrenWatched(ROOT_PATH, 0, 1)
    const ref = nodes.getUint(parent, PATH_REF)
    return this.watches.areChildrenWatched(nodes.slabs.chunk(ref), nodes.slabs.offset(ref), nodes.pathLength(parent))
  }
}
