// The containers that have got their first value from our client, which has yet to pin them: see the protocol's `pin-request.ts`.
//
// This is no replicated state. A member that loads a snapshot lacks the earlier entries, and then only fails to repeat a request for a pin.

import { childPath, PIN_NAME } from '@tskeeper/protocol/server'
import { CZXID, DATA_LENGTH, KIND_CONTAINER } from '../nodes/node-fields.ts'
import type { DataTree } from '../tree/data-tree.ts'

/** Entries usually outlive their purpose, so the oldest make room. A pin follows its value within a few round trips. */
const ENTRIES_MAX = 16_384

export class AwaitedPins {
  private readonly tree: DataTree
  /** The containers' czxids, oldest first. Unlike a node's number, a czxid is stable and never reused. */
  private readonly czxids = new Set<number>()

  constructor(tree: DataTree) {
    this.tree = tree
  }

  /** Call it when a client that can pin has set a node's data. Returns whether the reply must ask for a pin. */
  valueSet(node: number, wasEmpty: boolean): boolean {
    const { tree, czxids } = this
    if (tree.nodes.kind(node) !== KIND_CONTAINER) return false
    const czxid = tree.nodes.getNumber(node, CZXID)
    if (tree.nodes.getInt(node, DATA_LENGTH) === 0 || !(wasEmpty || czxids.has(czxid))) return false
    if (tree.findPath(childPath(tree.path(node), PIN_NAME)) !== 0) return false
    czxids.add(czxid)
    if (czxids.size > ENTRIES_MAX) czxids.delete(czxids.values().next().value as number)
    return true
  }

  /** Whether a client has been asked to pin this container, which still holds a value. */
  has(container: number): boolean {
    const { nodes } = this.tree
    return nodes.getInt(container, DATA_LENGTH) > 0 && this.czxids.has(nodes.getNumber(container, CZXID))
  }
}
