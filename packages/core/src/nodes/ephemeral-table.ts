import { assert } from '@tskeeper/protocol/basics'

const PAGE_SHIFT = 12
const PAGE_NODES = 1 << PAGE_SHIFT
const PAGE_MASK = PAGE_NODES - 1

const NO_POSITIONS = new Int32Array(0)

/** A list with fewer gaps than this is not compacted. */
const GAPS_MIN = 32

/** The ephemeral nodes of one session, in creation order. Nodes may be added and deleted during an iteration. */
export interface SessionEphemerals extends Iterable<number> {
  readonly size: number
}

/**
 * Ephemeral nodes by owning session. A session may own hundreds of thousands, so each has a plain array with gaps, and `positions`
 * maps a node to its index. A `Set` would take three times the memory, and stall the server whenever it grows.
 */
export class EphemeralTable {
  /** The number of ephemeral nodes of all sessions. */
  nodeCount = 0
  private readonly lists: Map<bigint, NodeList> = new Map()
  /** Each node's index in its owner's list, in pages. A page is allocated for its first ephemeral node. */
  private readonly positions: Int32Array[] = []
  /** Caches the last lookup: sessions often create many nodes in a row, and bigint keys are slow. */
  private recentOwner = 0n
  private recentList: NodeList | null = null

  /** The number of sessions that own nodes. */
  get size(): number {
    return this.lists.size
  }

  get(owner: bigint): SessionEphemerals | undefined {
    return this.lists.get(owner)
  }

  /** The session's internal array of node numbers, with 0 for gaps. It is valid until the next change. */
  numbersOf(owner: bigint): readonly number[] {
    return this.lists.get(owner)?.nodes ?? []
  }

  [Symbol.iterator](): IterableIterator<[bigint, SessionEphemerals]> {
    return this.lists.entries()
  }

  add(owner: bigint, node: number): void {
    const { nodes } = this.listOf(owner)
    this.setPosition(node, nodes.length)
    nodes.push(node)
    this.nodeCount++
  }

  delete(owner: bigint, node: number): void {
    const list = this.listOf(owner)
    const { nodes } = list
    const position = this.positions[node >>> PAGE_SHIFT]?.[node & PAGE_MASK] ?? -1
    assert(nodes[position] === node, 'an ephemeral node must be listed under its owner')
    this.nodeCount--
    if (position === nodes.length - 1) nodes.pop()
    else {
      nodes[position] = 0
      list.gapCount++
    }
    if (list.size === 0) {
      this.lists.delete(owner)
      this.recentList = null
    } else if (list.gapCount >= GAPS_MIN && list.gapCount > list.size) this.closeGaps(list)
  }

  /** Removes and returns the session's node numbers, in creation order and with 0 for gaps. */
  take(owner: bigint): number[] {
    const list = this.lists.get(owner)
    if (list === undefined) return []
    this.lists.delete(owner)
    this.recentList = null
    this.nodeCount -= list.size
    const { nodes } = list
    // This ends any iteration that is in progress.
    list.nodes = []
    list.gapCount = 0
    return nodes
  }

  private closeGaps(list: NodeList): void {
    const { nodes } = list
    for (const walk of list.walks ?? []) walk.position -= countGaps(nodes, walk.position)
    let size = 0
    for (const node of nodes) {
      if (node === 0) continue
      this.setPosition(node, size)
      nodes[size++] = node
    }
    nodes.length = size
    list.gapCount = 0
  }

  private setPosition(node: number, position: number): void {
    const index = node >>> PAGE_SHIFT
    while (this.positions.length <= index) this.positions.push(NO_POSITIONS)
    let page = this.positions[index] as Int32Array
    if (page === NO_POSITIONS) {
      page = new Int32Array(PAGE_NODES)
      this.positions[index] = page
    }
    page[node & PAGE_MASK] = position
  }

  /** Returns the session's list, creating it if necessary. */
  private listOf(owner: bigint): NodeList {
    if (this.recentList !== null && this.recentOwner === owner) return this.recentList
    let list = this.lists.get(owner)
    if (list === undefined) {
      list = new NodeList()
      this.lists.set(owner, list)
    }
    this.recentOwner = owner
    this.recentList = list
    return list
  }
}

function countGaps(nodes: readonly number[], end: number): number {
  let count = 0
  for (let position = 0; position < end; position++) if (nodes[position] === 0) count++
  return count
}

/** An iteration in progress. `closeGaps` adjusts it. */
interface Walk {
  /** The index of the next node. */
  position: number
}

class NodeList implements SessionEphemerals {
  /** Node numbers, with 0 for gaps. */
  nodes: number[] = []
  gapCount = 0
  /** Null until the first iteration. */
  walks: Set<Walk> | null = null

  get size(): number {
    return this.nodes.length - this.gapCount
  }

  *[Symbol.iterator](): IterableIterator<number> {
    const walk: Walk = { position: 0 }
    this.walks ??= new Set()
    this.walks.add(walk)
    try {
      while (walk.position < this.nodes.length) {
        const node = this.nodes[walk.position++] as number
        if (node !== 0) yield node
      }
    } finally {
      this.walks.delete(walk)
    }
  }
}
