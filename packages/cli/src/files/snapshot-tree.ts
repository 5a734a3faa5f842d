// A compact, immutable tree for the snapshot tools, which may run on a smaller machine than the server. A node is its index in
// the file, and its fields are stored in columns. Parents precede their children, so sums and depths take one pass.

import { type ByteReader, DecodeError, utf8Read } from '@tskeeper/protocol/server'
import type { SnapshotSession, SnapshotTarget } from '@tskeeper/server/internal/tools'
import { JAVA_CHILD_SET_CAPACITY, javaHashOrder, javaStringHashCode } from './java-hash-order.ts'

/** The fields to keep for each node, in addition to its name and data length. */
export type NodeDetailLevel = 'sizes' | 'stats' | 'data'

/** After a node's data: long ACL id | long czxid, mzxid, ctime, mtime | int version, cversion, aversion | long owner, pzxid */
const ACL_ID_BYTES = 8
const STAT_BYTES = 60
const OWNER_AT = 44
const ROWS_AT_FIRST = 1024

export const ROOT_NODE_INDEX = 0
export const NO_NODE_INDEX = -1

/** The totals of each node's subtree, indexed by node. */
export interface SubtreeTotals {
  readonly dataBytes: Float64Array
  /** The number of descendants of each node, excluding the node itself. */
  readonly descendants: Int32Array
}

export class SnapshotTree implements SnapshotTarget {
  readonly sessions: SnapshotSession[] = []
  /** The number of nodes for each ephemeralOwner. */
  readonly ownedCounts: Map<bigint, number> = new Map()
  private readonly detail: NodeDetailLevel
  private readonly names: string[] = []
  private parents = new Int32Array(ROWS_AT_FIRST)
  /** The data length of each node; -1 for null data. */
  private dataLengths = new Int32Array(ROWS_AT_FIRST)
  /** The Stat of each node, preceded by its data if that is kept. */
  private readonly records = new RecordStore()
  private places = new Float64Array(ROWS_AT_FIRST)
  /** The nodes from the root to the node that was read last. */
  private readonly branch: { readonly path: string; readonly node: number }[] = []
  /** An index of all nodes by path. It is built only for a file that is not in depth-first order, which no server writes. */
  private byPath: Map<string, number> | null = null
  /** The children of a node are in `childNodes`, from `childStarts[node]` up to `childStarts[node + 1]`, in file order. */
  private childStarts = new Int32Array(0)
  private childNodes = new Int32Array(0)

  constructor(detail: NodeDetailLevel) {
    this.detail = detail
  }

  get nodeCount(): number {
    return this.names.length
  }

  // --- loading ---------------------------------------------------------------------------------

  restoreSession(session: SnapshotSession): void {
    this.sessions.push(session)
  }

  restoreAclList(): void {
    // No snapshot tool shows ACLs.
  }

  restoreNode(reader: ByteReader): void {
    const path = utf8Read(reader.bytes, reader.sliceStart, reader.sliceStart + reader.sliceLength)
    const node = this.add(path, reader.position)
    const dataLength = reader.readSlice()
    const dataStart = reader.sliceStart
    const statStart = reader.position + ACL_ID_BYTES
    reader.position = statStart + STAT_BYTES
    this.dataLengths[node] = dataLength
    const { view } = reader
    if (view.getInt32(statStart + OWNER_AT) !== 0 || view.getInt32(statStart + OWNER_AT + 4) !== 0) {
      const owner = view.getBigInt64(statStart + OWNER_AT)
      this.ownedCounts.set(owner, (this.ownedCounts.get(owner) ?? 0) + 1)
    }
    if (this.detail === 'sizes') return
    const start = this.detail === 'data' ? dataStart : statStart
    this.places[node] = this.records.add(reader.bytes.subarray(start, reader.position))
  }

  finishRestore(): void {
    const count = this.nodeCount
    const starts = new Int32Array(count + 1)
    for (let node = 1; node < count; node++) {
      const parent = this.parent(node)
      starts[parent + 1] = (starts[parent + 1] ?? 0) + 1
    }
    for (let node = 0; node < count; node++) starts[node + 1] = (starts[node + 1] ?? 0) + (starts[node] ?? 0)
    const next = starts.slice()
    this.childNodes = new Int32Array(Math.max(count - 1, 0))
    for (let node = 1; node < count; node++) {
      const parent = this.parent(node)
      const at = next[parent] ?? 0
      this.childNodes[at] = node
      next[parent] = at + 1
    }
    this.childStarts = starts
  }

  private add(path: string, offset: number): number {
    const node = this.nodeCount
    if (node === 0 && path !== '') throw new DecodeError('the first node of the snapshot is not the root', offset)
    if (node > 0 && path === '') throw new DecodeError('the snapshot has its root twice', offset)
    const slash = path.lastIndexOf('/')
    const parent = node === 0 ? NO_NODE_INDEX : this.findParent(path.slice(0, slash))
    if (node > 0 && parent === NO_NODE_INDEX) throw new DecodeError(`the parent of ${path} is missing in the snapshot`, offset)
    if (node === this.parents.length) {
      this.parents = grown(this.parents, new Int32Array(node * 2))
      this.dataLengths = grown(this.dataLengths, new Int32Array(node * 2))
      this.places = grown(this.places, new Float64Array(node * 2))
    }
    this.names.push(path.slice(slash + 1))
    this.parents[node] = parent
    this.branch.push({ path, node })
    this.byPath?.set(path, node)
    return node
  }

  /** Servers write nodes in depth-first order, so the parent is normally on the current branch. */
  private findParent(path: string): number {
    const branch = this.branch
    if (this.byPath === null) {
      let length = branch.length
      while (length > 0 && branch[length - 1]?.path !== path) length--
      const found = branch[length - 1]
      if (found !== undefined) {
        branch.length = length
        return found.node
      }
      this.byPath = new Map(this.names.map((_, node) => [this.path(node), node]))
    }
    return this.byPath.get(path) ?? NO_NODE_INDEX
  }

  // --- queries ---------------------------------------------------------------------------------

  name(node: number): string {
    return this.names[node] ?? ''
  }

  parent(node: number): number {
    return this.parents[node] ?? NO_NODE_INDEX
  }

  /** The path of a node. The root's path is empty. */
  path(node: number): string {
    const names: string[] = []
    for (let at = node; at > ROOT_NODE_INDEX; at = this.parent(at)) names.push(this.name(at))
    return names.length === 0 ? '' : `/${names.reverse().join('/')}`
  }

  /** The node at this path, or `NO_NODE_INDEX`. The empty path and a slash are the root. */
  find(path: string): number {
    if (path === '' || path === '/') return ROOT_NODE_INDEX
    if (!path.startsWith('/')) return NO_NODE_INDEX
    let node = ROOT_NODE_INDEX
    for (const name of path.slice(1).split('/')) {
      node = this.childrenInFile(node).find((child) => this.name(child) === name) ?? NO_NODE_INDEX
      if (node === NO_NODE_INDEX) return NO_NODE_INDEX
    }
    return node
  }

  /** The children in the order in which Apache's tools print them. */
  children(node: number): Int32Array {
    const children = this.childrenInFile(node)
    if (children.length < 2) return children
    const hashes = children.map((child) => javaStringHashCode(this.name(child)))
    return javaHashOrder(hashes, JAVA_CHILD_SET_CAPACITY).map((index) => children[index] ?? NO_NODE_INDEX)
  }

  hasChildren(node: number): boolean {
    return this.childrenInFile(node).length > 0
  }

  private childrenInFile(node: number): Int32Array {
    return this.childNodes.subarray(this.childStarts[node], this.childStarts[node + 1])
  }

  /** The length of a node's data; 0 for null data. */
  dataLength(node: number): number {
    return Math.max(this.dataLengths[node] ?? 0, 0)
  }

  /** The node's data. Requires the detail `data`. */
  data(node: number): Uint8Array {
    return this.records.get(this.places[node] ?? 0, 0, this.dataLength(node))
  }

  /** The node's serialized StatPersisted. Requires the detail `stats` or `data`. */
  stat(node: number): DataView {
    const before = this.detail === 'data' ? this.dataLength(node) + ACL_ID_BYTES : 0
    const bytes = this.records.get(this.places[node] ?? 0, before, STAT_BYTES)
    return new DataView(bytes.buffer, bytes.byteOffset, STAT_BYTES)
  }

  totals(): SubtreeTotals {
    const count = this.nodeCount
    const dataBytes = Float64Array.from({ length: count }, (_, node) => this.dataLength(node))
    const descendants = new Int32Array(count)
    for (let node = count - 1; node > ROOT_NODE_INDEX; node--) {
      const parent = this.parent(node)
      dataBytes[parent] = (dataBytes[parent] ?? 0) + (dataBytes[node] ?? 0)
      descendants[parent] = (descendants[parent] ?? 0) + (descendants[node] ?? 0) + 1
    }
    return { dataBytes, descendants }
  }
}

function grown<Column extends Int32Array | Float64Array>(from: Column, to: Column): Column {
  to.set(from)
  return to
}

/** The size of a block. Records are packed into large blocks, which keeps them off the JavaScript heap. */

const BLOCK_BYTES = 1 << 22

class RecordStore {
  private readonly blocks: Uint8Array[] = []
  /** The number of used bytes in the last block. */
  private filled = BLOCK_BYTES

  /** Stores a copy and returns its position. */
  add(bytes: Uint8Array): number {
    if (this.filled + bytes.length > BLOCK_BYTES) {
      // A record that is larger than a block gets a block of its own.
      this.blocks.push(new Uint8Array(Math.max(BLOCK_BYTES, bytes.length)))
      this.filled = 0
    }
    const block = this.blocks.length - 1
    const position = block * BLOCK_BYTES + this.filled
    this.blocks[block]?.set(bytes, this.filled)
    this.filled += bytes.length
    return position
  }

  /** Returns `length` bytes of the record at `position`, starting at `offset`. */
  get(position: number, offset: number, length: number): Uint8Array {
    const start = (position % BLOCK_BYTES) + offset
    return this.blocks[Math.floor(position / BLOCK_BYTES)]?.subarray(start, start + length) ?? new Uint8Array(0)
  }
}

interface Visitor {
  /** Called before a node's descendants; return false to skip them. `level` is the depth below the start node. */
  enter(node: number, path: string, level: number): boolean
  /** Called after the descendants of a node that has children. */
  leave?(node: number): void
}

/** Visits a subtree in the order of Apache's tools. It does not recurse, because the depth of a tree is unlimited. */
export function walkSnapshot(tree: SnapshotTree, start: number, startPath: string, visitor: Visitor): void {
  const open: { readonly node: number; readonly prefix: string; readonly children: Int32Array; next: number }[] = []
  const enter = (node: number, path: string): void => {
    if (!visitor.enter(node, path, open.length) || !tree.hasChildren(node)) return
    open.push({ node, prefix: path.endsWith('/') ? path : `${path}/`, children: tree.children(node), next: 0 })
  }
  enter(start, startPath)
  for (let top = open.at(-1); top !== undefined; top = open.at(-1)) {
    const child = top.children[top.next++]
    if (child !== undefined) enter(child, top.prefix + tree.name(child))
    else {
      open.pop()
      visitor.leave?.(top.node)
    }
  }
}
