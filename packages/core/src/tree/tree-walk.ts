// A preorder walk of a subtree that may change during the walk. Its only state is the next node. If that node is deleted, the
// walk skips to the following one. Nodes that are added at an already visited position are missed.

import { PARENT } from '../nodes/node-fields.ts'
import { nextAfterSubtree, nextInPreorder } from '../nodes/node-links.ts'
import type { DataTree } from './data-tree.ts'
import type { TreeChangeListener } from './tree-interfaces.ts'

export class TreeWalk implements TreeChangeListener {
  /** The node that comes next; 0 at the end. */
  next: number
  protected readonly tree: DataTree
  /** The root of the subtree. */
  private top: number

  /** The caller must close the walk, because the tree notifies it of changes until then. */
  constructor(tree: DataTree, top: number) {
    this.tree = tree
    this.top = top
    this.next = top
    tree.addCursor(this)
  }

  advance(): void {
    this.next = nextInPreorder(this.tree.nodes, this.next, this.top)
  }

  /** Advances past the descendants of the next node. */
  skipSubtree(): void {
    this.next = nextAfterSubtree(this.tree.nodes, this.next, this.top)
  }

  close(): void {
    this.next = 0
    this.tree.removeCursor(this)
  }

  nodeRemoved(node: number): void {
    if (node === this.next) this.skipSubtree()
  }

  /**
   * The node moves to a position that the walk has passed. If the walk is inside the node's subtree, it must skip the rest of it.
   */
  nodeMoved(node: number): void {
    const { nodes } = this.tree
    for (let at = this.next; at !== 0; at = nodes.getInt(at, PARENT)) {
      if (at !== node) continue
      this.next = nextAfterSubtree(nodes, node, this.top)
      return
    }
  }

  nodeRenumbered(node: number, successor: number): void {
    if (node === this.next) this.next = successor
    if (node === this.top) this.top = successor
  }
}
