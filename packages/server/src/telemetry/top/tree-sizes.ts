// Measures the sizes and the growth of subtrees for `top`. Nothing is kept for each node, and nothing runs unless `top` is in use.

import { type DataTree, NodeField, type Steps, type TreeChangeListener, TreeWalk } from '@tskeeper/core'
import { SAMPLED_PATH_BYTES_MAX } from './path-sampler.ts'
import { type SubtreeFigures, SubtreeTally, weighBySize } from './subtree-tally.ts'

/** The most subtrees in each list of a report. */
export const REPORTED_SUBTREES_MAX = 256
/** About half a millisecond of work. */
const NODES_PER_STEP = 4096
/** A subtree smaller than this share of the tree is added to its parent's entry. */
const SHARE_MIN = 1 / 2048
/** Once many nodes have changed, size changes below this are added to the parent's entry, which is much cheaper. */
const BYTES_MIN = 1024

/** Starts counting size changes by subtree. The returned function stops the counting and returns the sums. */
export function trackSubtreeGrowth(tree: DataTree): () => SubtreeFigures<string>[] {
  const parentOf = (node: number): number => tree.nodes.getInt(node, NodeField.PARENT)
  // Node numbers are safe keys: parents and changed nodes have full records, so they keep their numbers until they are deleted.
  const tally = new SubtreeTally(tree.root, parentOf, weighBySize)
  tree.onResize = (node, nodes, bytes): void => {
    if (nodes < 0) tally.moveUp(node)
    const isOwn = nodes === 0 && (tally.size < REPORTED_SUBTREES_MAX || Math.abs(bytes) >= BYTES_MIN || tally.has(node))
    tally.add(isOwn || node === tree.root ? node : parentOf(node), nodes, bytes)
  }
  return () => {
    tree.onResize = null
    return tally.list(REPORTED_SUBTREES_MAX).map(([node, nodes, bytes]) => [shortPath(tree, node), nodes, bytes])
  }
}

/** Walks the tree, which may change between the steps, and passes the sizes of its subtrees to `done`. */
export function* measureSubtreeSizes(tree: DataTree, done: (sizes: SubtreeFigures<string>[]) => void): Steps {
  const { nodes } = tree
  const tally = SubtreeTally.ofPaths(weighBySize)
  const weightMin = SHARE_MIN * weighBySize(tree.nodeCount, tree.dataBytes)
  /** The stack of nodes from the root to the current node, each with the node count and bytes not yet added to `tally`. */
  const open: { readonly node: number; count: number; bytes: number }[] = []
  const settle = (node: number, count: number, bytes: number): void => {
    const parent = open.at(-1)
    if (parent === undefined || weighBySize(count, bytes) >= weightMin) tally.add(shortPath(tree, node), count, bytes)
    else {
      parent.count += count
      parent.bytes += bytes
    }
  }
  const leave = (): void => {
    const last = open.pop()
    if (last !== undefined) settle(last.node, last.count, last.bytes)
  }
  // Only leaves can be deleted, so a deleted node that is in `open` must be its last entry.
  const cursor: TreeChangeListener = { nodeRemoved: (node) => node === open.at(-1)?.node && leave() }
  const walk = new TreeWalk(tree, tree.root)
  tree.addCursor(cursor)
  try {
    for (let visited = 1; walk.next !== 0; visited++) {
      const node = walk.next
      const parent = nodes.getInt(node, NodeField.PARENT)
      while (open.length > 0 && open.at(-1)?.node !== parent) leave()
      const bytes = nodes.getInt(node, NodeField.DATA_LENGTH)
      if (nodes.getInt(node, NodeField.FIRST_CHILD) === 0) settle(node, 1, bytes)
      else open.push({ node, count: 1, bytes })
      walk.advance()
      if (visited % NODES_PER_STEP === 0) yield
    }
    while (open.length > 0) leave()
    done(tally.list(REPORTED_SUBTREES_MAX))
  } finally {
    walk.close()
    tree.removeCursor(cursor)
  }
}

function shortPath(tree: DataTree, node: number): string {
  let at = node
  while (tree.nodes.pathLength(at) > SAMPLED_PATH_BYTES_MAX) at = tree.nodes.getInt(at, NodeField.PARENT)
  return tree.path(at)
}
