// Returns the memory of deleted nodes to the system, so that it can be reused for data of any size, and for watches, ACLs and
// requests. A pass visits all records, moves their blocks out of sparse chunks, and then releases those chunks. The tree may
// change between its steps.
//
// The old location of a block or page is never overwritten, so an I/O thread in the middle of a read sees stale bytes but never
// another record. Its version check then rejects the read: like any change of the tree, a step must run while the version is odd.

import type { RecordPages } from '../lib/record-pages.ts'
import type { NodeTable } from '../nodes/node-table.ts'

/** The unit of work is visiting one record, which takes as long as copying this many bytes. */
const BYTES_PER_WORK = 16

export class TreeMemoryCompaction {
  /** Called when chunks have become garbage, because V8 could take long to collect them on its own. */
  onReleased: (() => void) | null = null
  private readonly nodes: NodeTable
  private readonly renumber: (node: number) => void
  private pass: Generator<void> | null = null
  private workLeft = 0

  /** `renumber` moves a compact node into another record. */
  constructor(nodes: NodeTable, renumber: (node: number) => void) {
    this.nodes = nodes
    this.renumber = renumber
  }

  get isDue(): boolean {
    return this.pass !== null || this.nodes.slabs.hasNewHoles
  }

  /** Does about `work` units of work. No change may be half applied. */
  step(work: number): void {
    const { slabs } = this.nodes
    if (this.pass === null && !slabs.beginEvacuation()) return
    this.pass ??= this.evacuate()
    this.workLeft = work
    if (this.pass.next().done !== true) return
    this.pass = null
    slabs.endEvacuation()
    this.onReleased?.()
  }

  private *evacuate(): Generator<void> {
    const { nodes } = this
    const { compact } = nodes
    yield* this.eachRecord(nodes.records, (node) => nodes.evacuateBlocks(node))
    // Now move the paths that pending records borrow. All nodes' paths have moved, so no new record can point into an evacuated chunk.
    yield* this.eachRecord(nodes.records, (node) => nodes.evacuateBorrowedPath(node))
    yield* this.eachRecord(compact.records, (node) => compact.evacuateBlock(node))
    const vacate = (node: number): void => {
      if (compact.nameLength(node) > 0) this.renumber(node)
    }
    for (const records of [nodes.records, compact.records])
      for (let index = 0; index < records.views.length; index++) if (this.isUsedUp(records.evacuate(index, vacate))) yield
  }

  /** Calls `move` for every record, including free ones. `move` returns the number of bytes that it moved. */
  private *eachRecord(records: RecordPages, move: (node: number) => number): Generator<void> {
    for (let index = 0; index < records.views.length; index++)
      for (let node = records.firstOf(index); node < records.endOf(index); node++) if (this.isUsedUp(move(node))) yield
  }

  private isUsedUp(movedBytes: number): boolean {
    this.workLeft -= 1 + Math.ceil(movedBytes / BYTES_PER_WORK)
    return this.workLeft <= 0
  }
}
