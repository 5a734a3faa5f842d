// Tracks long reads that cover many paths in slices and need a consistent view. The tree announces each path before it changes,
// so that a reader that still needs the path can read it first.

import { PARENT, PATH_HASH } from '../nodes/node-fields.ts'
import type { TreeAccess } from './tree-interfaces.ts'

export interface LongRead {
  /** The reader needs the data or Stat of a path's children, so their changes are also announced as changes of that path. */
  readonly readsChildren?: boolean
  /** Called before the node at a path is created, deleted or changed. `hash` is from `LongReadTracker.hashOf`. */
  beforeChange(hash: number): void
  /** Called before more nodes change than can be announced one by one. */
  beforeAnyChange(): void
}

/** The hash that the root's record stores. */
const ROOT_HASH = 0
const SLASH = 0x2f

export class LongReadTracker {
  /** The number of readers. It is checked before every change, and is nearly always 0. */
  count = 0
  private readonly tree: TreeAccess
  private readonly readers: Set<LongRead> = new Set()

  constructor(tree: TreeAccess) {
    this.tree = tree
  }

  add(reader: LongRead): void {
    this.count = this.readers.add(reader).size
  }

  delete(reader: LongRead): void {
    this.readers.delete(reader)
    this.count = this.readers.size
  }

  /** Hashes a path. Both "/" and the empty path mean the root. */
  hashOf(path: DataView, start: number, length: number): number {
    return length === 0 || (length === 1 && path.getUint8(start) === SLASH) ? ROOT_HASH : this.tree.hashOf(path, start, length)
  }

  beforeChangeAt(path: DataView, start: number, length: number): void {
    this.notify(this.hashOf(path, start, length))
  }

  beforeChangeOf(node: number): void {
    const { nodes } = this.tree
    this.notify(nodes.getInt(node, PATH_HASH))
    const parent = nodes.getInt(node, PARENT)
    if (parent === 0) return
    for (const reader of this.readers) if (reader.readsChildren === true) reader.beforeChange(nodes.getInt(parent, PATH_HASH))
  }

  beforeSessionEnd(owner: bigint): void {
    const { tree } = this
    const owned = tree.ephemerals.get(owner)
    if (owned === undefined) return
    if (owned.size > tree.sliceNodes) {
      for (const reader of this.readers) reader.beforeAnyChange()
      return
    }
    for (const node of owned) {
      this.beforeChangeOf(node)
      this.beforeChangeOf(tree.nodes.getInt(node, PARENT))
    }
  }

  private notify(hash: number): void {
    for (const reader of this.readers) reader.beforeChange(hash)
  }
}
