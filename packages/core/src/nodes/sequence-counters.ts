// Tracks the nodes whose sequence counter has used half of its range. The counter is the persisted cversion. Each create of a
// child increments it, up to 2147483647; after that, all sequential children get the same number.

import { SEQUENCE_MAX } from '@tskeeper/protocol/server'
import { NodeSet } from '../lib/node-set.ts'
import { PERSISTED_CVERSION } from './node-fields.ts'
import type { NodeTable } from './node-table.ts'

export { SEQUENCE_MAX }

/** Counters from this value on are tracked. */
const SEQUENCE_HALF = 0x40000000
/** A tracked counter is reported again after each sixteenth of the range. */
const REPORT_SHIFT = 27
const LISTED_MAX = 20

export interface SequenceCounter {
  readonly path: string
  readonly counter: number
}

export class SequenceCounters {
  /** Called when a counter passes half of its range, after each further sixteenth, and at the maximum. */
  onHigh: ((counter: SequenceCounter) => void) | null = null
  private readonly nodes: NodeTable
  private readonly pathOf: (node: number) => string
  private readonly tracked: NodeSet = new NodeSet()

  constructor(nodes: NodeTable, pathOf: (node: number) => string) {
    this.nodes = nodes
    this.pathOf = pathOf
  }

  /** Reports that a node's counter has increased, or was restored from a snapshot (`before` is then 0). */
  raised(node: number, before: number, counter: number): void {
    if (counter < SEQUENCE_HALF || (before >> REPORT_SHIFT === counter >> REPORT_SHIFT && counter < SEQUENCE_MAX)) return
    this.tracked.add(node)
    this.onHigh?.({ path: this.pathOf(node), counter })
  }

  nodeDeleted(node: number): void {
    if (this.tracked.size > 0) this.tracked.delete(node)
  }

  /** The `LISTED_MAX` highest counters, highest first. Only their paths are built, because clients can raise any number of counters. */
  high(): SequenceCounter[] {
    const top: { readonly node: number; readonly counter: number }[] = []
    for (const node of this.tracked) {
      const counter = this.nodes.getInt(node, PERSISTED_CVERSION)
      if (counter <= (top[LISTED_MAX - 1]?.counter ?? 0)) continue
      top.splice(top.findLastIndex((each) => each.counter >= counter) + 1, 0, { node, counter })
      if (top.length > LISTED_MAX) top.pop()
    }
    return top.map(({ node, counter }) => ({ path: this.pathOf(node), counter }))
  }
}
