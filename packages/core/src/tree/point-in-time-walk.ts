// A resumable walk that visits exactly the nodes that existed when it began, however the tree changes. It keeps one "done" bit
// for each node. A new node is marked as done at once, and a node that is deleted early is visited just before its deletion.

import { NodeSet } from '../lib/node-set.ts'
import { FIRST_CHILD, OWNER, PARENT } from '../nodes/node-fields.ts'
import { nextAfterSubtree, nextInPreorder } from '../nodes/node-links.ts'
import type { TreeAccess, TreeChangeListener } from './tree-interfaces.ts'

/** The set of nodes that a walk covers. */
export interface NodeWalkRange {
  /** Returns the next node, or 0 at the end. */
  take(): number
  has(node: number): boolean
  /** Called before a record is removed. `successor` takes its place, unless it is 0. */
  replace(node: number, successor: number): void
  /** Restarts from the first node. */
  rewind(): void
}

export class PointInTimeWalk implements TreeChangeListener {
  private readonly tree: TreeAccess
  private readonly range: NodeWalkRange
  private readonly meet: (node: number) => void
  private readonly done = new NodeSet()

  /** `visit` is called once for each node, and must not change the tree. A walk that is abandoned must be closed. */
  constructor(tree: TreeAccess, range: NodeWalkRange, visit: (node: number) => void) {
    this.tree = tree
    this.range = range
    this.meet = visit
    tree.addCursor(this)
  }

  /** Advances by one record. Returns false at the end. */
  advance(): boolean {
    const node = this.range.take()
    if (node === 0) this.close()
    else if (this.isDue(node)) this.meet(node)
    return node !== 0
  }

  /** Visits the node now, if it is in the range and has not been visited. */
  visitNow(node: number): void {
    if (this.range.has(node) && this.isDue(node)) this.meet(node)
  }

  /** Whether a node of the range has not been visited yet. */
  isAhead(node: number): boolean {
    return !this.done.has(node)
  }

  close(): void {
    this.tree.removeCursor(this)
  }

  private isDue(node: number): boolean {
    return !this.done.swap(node, true)
  }

  nodeAdded(node: number): void {
    this.done.swap(node, true)
  }

  nodeRemoved(node: number): void {
    if (this.isDue(node) && this.range.has(node)) this.meet(node)
    this.range.replace(node, 0)
  }

  nodeMoved(): void {
    this.range.rewind()
  }

  nodeRenumbered(node: number, successor: number): void {
    if (this.range.has(node)) this.done.swap(successor, this.done.swap(node, true))
    this.range.replace(node, successor)
  }
}

/** The children of a node, newest first. With `isDeep`, all descendants in preorder. */
export function nodesBelow({ nodes }: TreeAccess, parent: number, isDeep: boolean): NodeWalkRange {
  let top = parent
  /** -1 before the first `take`. */
  let next = -1
  return {
    take(): number {
      if (top === 0) return 0
      const node = next < 0 ? nodes.getInt(top, FIRST_CHILD) : next
      if (node !== 0) next = isDeep ? nextInPreorder(nodes, node, top) : nextAfterSubtree(nodes, node, top)
      return node
    },
    has(node): boolean {
      let above = nodes.getInt(node, PARENT)
      if (isDeep) while (above !== top && above !== 0) above = nodes.getInt(above, PARENT)
      return above === top && top !== 0
    },
    replace(node, successor): void {
      if (node === next) next = successor || nextAfterSubtree(nodes, node, top)
      if (node === top) top = successor
    },
    rewind(): void {
      next = -1
    },
  }
}

/** The ephemeral nodes of a session, the oldest first. */
export function ephemeralsOwnedBy({ nodes, ephemerals }: TreeAccess, owner: bigint): NodeWalkRange {
  // A copy, because changes to the tree may compact the original array.
  const owned = ephemerals.numbersOf(owner).slice()
  let position = 0
  return {
    take(): number {
      while (owned[position] === 0) position++
      return owned[position++] ?? 0
    },
    has: (node) => nodes.getLong(node, OWNER) === owner,
    replace(): void {},
    rewind(): void {},
  }
}
