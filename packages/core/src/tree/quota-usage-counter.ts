// Counts the initial usage of a new quota on a large subtree, in slices. It counts the nodes as they were at the start, and
// `QuotaTable` adds the changes made since. The result equals that of a count in one step.

import { DATA_LENGTH, MZXID, VERSION } from '../nodes/node-fields.ts'
import { nodesBelow, PointInTimeWalk } from './point-in-time-walk.ts'
import type { TreeAccess, TreeChangeListener } from './tree-interfaces.ts'

export class QuotaUsageCounter implements TreeChangeListener {
  count = 0
  bytes = 0
  private readonly tree: TreeAccess
  private readonly walk: PointInTimeWalk
  /** The mzxid and version of the stats node when the count began. */
  private readonly statsZxid: number
  private readonly statsVersion: number

  constructor(tree: TreeAccess, top: number, stats: number) {
    this.tree = tree
    this.statsZxid = tree.nodes.getNumber(stats, MZXID)
    this.statsVersion = tree.nodes.getInt(stats, VERSION)
    this.add(top)
    this.walk = new PointInTimeWalk(tree, nodesBelow(tree, top, true), (node) => this.add(node))
    tree.addCursor(this)
  }

  /** Returns false if a client has written or deleted the stats node since the count began. */
  isFor(stats: number): boolean {
    const { nodes } = this.tree
    return stats !== 0 && nodes.getNumber(stats, MZXID) === this.statsZxid && nodes.getInt(stats, VERSION) === this.statsVersion
  }

  /** Visits at most `countMax` nodes. Returns true when the count is complete. */
  step(countMax: number): boolean {
    for (let left = countMax; left > 0; left--) if (!this.walk.advance()) return true
    return false
  }

  close(): void {
    this.walk.close()
    this.tree.removeCursor(this)
  }

  nodeChanging(node: number): void {
    this.walk.visitNow(node)
  }

  private add(node: number): void {
    this.count++
    this.bytes += this.tree.nodes.getInt(node, DATA_LENGTH)
  }
}
