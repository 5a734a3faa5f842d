import type { EphemeralTable } from '../nodes/ephemeral-table.ts'
import type { NodeTable } from '../nodes/node-table.ts'

/** The members of `DataTree` that its quotas, readers and walks use. They are documented there. */
export interface TreeAccess {
  readonly nodes: NodeTable
  readonly ephemerals: EphemeralTable
  readonly sliceNodes: number
  hashOf(path: DataView, start: number, length: number): number
  findPath(path: string): number
  path(node: number): string
  data(node: number): Uint8Array | null
  countDescendants(node: number, stepsMax: number): number
  overwriteData(node: number, data: Uint8Array): void
  addCursor(cursor: TreeChangeListener): void
  removeCursor(cursor: TreeChangeListener): void
}

/** An iteration that stays valid while the tree changes. The tree notifies it of each change. */
export interface TreeChangeListener {
  /** Called after a node is inserted. */
  nodeAdded?(node: number): void
  /** Called before a node's record is removed. */
  nodeRemoved?(node: number): void
  /** Called before a node, with its subtree, becomes its parent's first child. */
  nodeMoved?(node: number): void
  /** Called when `successor` replaces the node's record. */
  nodeRenumbered?(node: number, successor: number): void
  /** Called before a node's data, ACL or Stat changes, and before a delete transaction removes it. */
  nodeChanging?(node: number): void
  /** Called before an ending session's ephemeral node is removed. Only guaranteed for one such node per parent. */
  ownerEnding?(node: number, zxid: number): void
}
