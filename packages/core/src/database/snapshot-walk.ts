// The walk of a fuzzy snapshot. It also yields a few deleted nodes, without which replay would not be exact.
//
// A closeSession lists no paths if they are too long, or with `closeSessionTxn.enabled=false`. Its replay then raises a parent's pzxid
// only if it finds a child to delete. So if a session ends after a parent was written and before its children were, one of them is
// copied and written in its old place. Only the ancestors of the next node need a copy, and each only of its latest such session.

import { PARENT } from '../nodes/node-fields.ts'
import { nextAfterSubtree } from '../nodes/node-links.ts'
import type { DataTree } from '../tree/data-tree.ts'
import { TreeWalk } from '../tree/tree-walk.ts'

interface DeletedChild {
  parent: number
  readonly zxid: number
  readonly bytes: Uint8Array
  /**
   * The copy is written just before this node, or at the end of the snapshot if 0. If the walk is already past this node, the snapshot or
   * the log already contains the deleted child.
   */
  before: number
}

export class SnapshotWalk extends TreeWalk {
  private readonly copyOf: (node: number) => Uint8Array
  /** Copies of deleted children. Copies with the same `before` are in preorder. */
  private deleted: DeletedChild[] = []

  constructor(tree: DataTree, copyOf: (node: number) => Uint8Array) {
    super(tree, tree.root)
    this.copyOf = copyOf
  }

  /** Removes and returns a copy that comes before `next`, if there is one. */
  takeDeleted(): Uint8Array | undefined {
    if (this.deleted.length === 0) return undefined
    const index = this.deleted.findIndex(({ before }) => before === this.next)
    return index < 0 ? undefined : this.deleted.splice(index, 1)[0]?.bytes
  }

  ownerEnding(node: number, zxid: number): void {
    const { nodes, root } = this.tree
    const parent = nodes.getInt(node, PARENT)
    const open: number[] = []
    for (let at = this.next; at !== 0 && at !== root; open.push(at)) at = nodes.getInt(at, PARENT)
    if (!open.includes(parent) || this.deleted.some((one) => one.parent === parent && one.zxid === zxid)) return
    this.deleted = this.deleted.filter((one) => one.parent !== parent && (one.before === this.next || open.includes(one.parent)))
    this.deleted.push({ parent, zxid, bytes: this.copyOf(node), before: node })
    this.deleted.sort((a, b) => open.indexOf(a.parent) - open.indexOf(b.parent))
  }

  override nodeRemoved(node: number): void {
    const wasNext = node === this.next
    super.nodeRemoved(node)
    this.vacate(node, wasNext)
  }

  override nodeMoved(node: number): void {
    const wasNext = node === this.next
    super.nodeMoved(node)
    this.vacate(node, wasNext)
  }

  override nodeRenumbered(node: number, successor: number): void {
    super.nodeRenumbered(node, successor)
    for (const one of this.deleted) {
      if (one.before === node) one.before = successor
      if (one.parent === node) one.parent = successor
    }
  }

  override close(): void {
    super.close()
    this.deleted = []
  }

  /**
   * Repositions the copies that precede a removed or moved node. Drops the copies of its children, because log replay deletes or creates
   * the node itself.
   */
  private vacate(node: number, wasNext: boolean): void {
    if (!this.deleted.some(({ before, parent }) => before === node || parent === node)) return
    const following = nextAfterSubtree(this.tree.nodes, node, this.tree.root)
    const isPassed = following === this.next && !wasNext
    this.deleted = this.deleted.filter(({ before, parent }) => parent !== node && !(isPassed && before === node))
    for (const one of this.deleted) if (one.before === node) one.before = following
  }
}
