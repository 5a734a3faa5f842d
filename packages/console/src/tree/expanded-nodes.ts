// The state of the tree view: the loaded children of each expanded node, and the rows to display for them.

import type { ChildrenReply, ChildView } from '@tskeeper/server/internal/admin/console/api'

export interface ExpandedNode {
  readonly total: number
  readonly children: readonly ChildView[]
  readonly hasMore: boolean
  /** Only children whose names contain this text are loaded. */
  readonly filter: string
  /** The child on the path to the selected node, or null. It is shown even if its page is not loaded. */
  readonly onWay: ChildView | null
}

export type ExpandedNodes = ReadonlyMap<string, ExpandedNode>

export type TreeRow =
  | {
      readonly kind: 'node'
      readonly path: string
      readonly name: string
      readonly level: number
      readonly child: ChildView | null
      readonly isOpen: boolean
    }
  /** A row that follows the loaded children and loads the next page. */
  | { readonly kind: 'more'; readonly path: string; readonly level: number; readonly shown: number; readonly total: number }

export function childPath(parent: string, name: string): string {
  return parent === '/' ? `/${name}` : `${parent}/${name}`
}

export function parentPath(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

/** Returns the path and its ancestors: `/`, `/a` and `/a/b` for `/a/b`. */
export function pathsFromRoot(path: string): string[] {
  const names = path.split('/').filter(Boolean)
  return ['/', ...names.map((_, index) => `/${names.slice(0, index + 1).join('/')}`)]
}

/** The name of the child of `path` that is `selected` or an ancestor of it. Empty if there is none. */
export function childNameOnPathTo(path: string, selected: string): string {
  const start = path === '/' ? path : `${path}/`
  return selected.startsWith(start) ? (selected.slice(start.length).split('/')[0] ?? '') : ''
}

/** Whether the child with this name is loaded. */
export function isChildLoaded(branch: ExpandedNode | undefined, name: string): boolean {
  return branch !== undefined && (branch.onWay?.name === name || branch.children.some((child) => child.name === name))
}

export function visibleTreeRows(branches: ExpandedNodes): TreeRow[] {
  const rows: TreeRow[] = []
  const nodeRow = (path: string, name: string, level: number, child: ChildView | null): TreeRow => {
    return { kind: 'node', path, name, level, child, isOpen: branches.has(path) }
  }
  // A stack instead of recursion, because the tree can be very deep.
  const waiting = [nodeRow('/', '/', 1, null)]
  for (let row = waiting.pop(); row !== undefined; row = waiting.pop()) {
    rows.push(row)
    const { path } = row
    const branch = row.kind === 'node' ? branches.get(path) : undefined
    if (branch === undefined) continue
    const { children, onWay, hasMore, total } = branch
    const level = row.level + 1
    const childRow = (child: ChildView): TreeRow => nodeRow(childPath(path, child.name), child.name, level, child)
    if (onWay !== null && !children.some(({ name }) => name === onWay.name)) waiting.push(childRow(onWay))
    if (hasMore) waiting.push({ kind: 'more', path, level, shown: children.length, total })
    for (const child of [...children].reverse()) waiting.push(childRow(child))
  }
  return rows
}

/** The row that the Tab key reaches: the selected node, or its nearest ancestor if the node is missing or collapsed. */
export function tabStopOf(rows: readonly TreeRow[], selected: string): string {
  const shown = new Set(rows.map(({ path }) => path))
  return pathsFromRoot(selected).findLast((path) => shown.has(path)) ?? '/'
}

/** The indentation of a row, in steps. Deep levels add less and less, to leave room for the names. */
export function treeRowIndent(level: number): number {
  const steps = level - 1
  return steps <= FULL_STEPS ? steps : FULL_STEPS + FURTHER_STEPS_MAX * (1 - FULL_STEPS / steps)
}

const FULL_STEPS = 6
const FURTHER_STEPS_MAX = 4

/** Expands a node, or replaces its loaded children. */
export function withChildren(branches: ExpandedNodes, reply: ChildrenReply, filter: string): ExpandedNodes {
  const { path, total, children, hasMore, wanted: onWay } = reply
  return new Map(branches).set(path, { total, children, hasMore, filter, onWay })
}

/** Collapses a node and its descendants. */
export function collapseBranch<Branch>(branches: ReadonlyMap<string, Branch>, path: string): Map<string, Branch> {
  return new Map([...branches].filter(([open]) => open !== path && !open.startsWith(path === '/' ? '/' : `${path}/`)))
}
