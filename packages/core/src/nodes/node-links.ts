// The links between nodes. A parent points to its newest child. Each child points to its parent, and to its next (older) and
// previous (newer) sibling.

import { assert } from '@tskeeper/protocol/basics'
import { FIRST_CHILD, NEXT_SIBLING, PARENT, PREVIOUS_SIBLING } from './node-fields.ts'
import type { NodeTable } from './node-table.ts'

/** Links the node as the parent's newest child. */
export function linkChild(nodes: NodeTable, node: number, parent: number): void {
  const first = nodes.getInt(parent, FIRST_CHILD)
  nodes.setInt(node, PARENT, parent)
  nodes.setInt(node, NEXT_SIBLING, first)
  if (first !== 0) nodes.setInt(first, PREVIOUS_SIBLING, node)
  nodes.setInt(parent, FIRST_CHILD, node)
}

/** Removes the node from its parent's children. The node's own links are left unchanged. */
export function unlinkChild(nodes: NodeTable, node: number, parent: number): void {
  const previous = nodes.getInt(node, PREVIOUS_SIBLING)
  const next = nodes.getInt(node, NEXT_SIBLING)
  assert(
    previous !== 0 || nodes.getInt(parent, FIRST_CHILD) === node,
    'a node without a previous sibling must be the first child',
  )
  if (previous === 0) nodes.setInt(parent, FIRST_CHILD, next)
  else nodes.setInt(previous, NEXT_SIBLING, next)
  if (next !== 0) nodes.setInt(next, PREVIOUS_SIBLING, previous)
}

/** Puts `successor` in the place of a node that has no children. */
export function replaceChild(nodes: NodeTable, node: number, successor: number): void {
  const parent = nodes.getInt(node, PARENT)
  const previous = nodes.getInt(node, PREVIOUS_SIBLING)
  const next = nodes.getInt(node, NEXT_SIBLING)
  assert(nodes.getInt(node, FIRST_CHILD) === 0, 'a node must have no children when it is renumbered')
  nodes.setInt(successor, PARENT, parent)
  nodes.setInt(successor, PREVIOUS_SIBLING, previous)
  nodes.setInt(successor, NEXT_SIBLING, next)
  if (previous === 0) nodes.setInt(parent, FIRST_CHILD, successor)
  else nodes.setInt(previous, NEXT_SIBLING, successor)
  if (next !== 0) nodes.setInt(next, PREVIOUS_SIBLING, successor)
}

/** The next node in a preorder walk of the subtree `top`, or 0 at the end. */
export function nextInPreorder(nodes: NodeTable, node: number, top: number): number {
  const child = nodes.getInt(node, FIRST_CHILD)
  return child !== 0 ? child : nextAfterSubtree(nodes, node, top)
}

/** Like `nextInPreorder`, but skips the descendants of `node`. */
export function nextAfterSubtree(nodes: NodeTable, node: number, top: number): number {
  for (let at = node; at !== top && at !== 0; at = nodes.getInt(at, PARENT)) {
    const sibling = nodes.getInt(at, NEXT_SIBLING)
    if (sibling !== 0) return sibling
  }
  return 0
}
