// Read operations that `DataTree` and the `CrossThreadTreeReader` of other threads share.

import type { ByteWriter } from '@tskeeper/protocol/server'
import type { PathIndex } from '../lib/path-index.ts'
import { CHILD_COUNT, FIRST_CHILD, NEXT_SIBLING } from '../nodes/node-fields.ts'
import type { NodeTable } from '../nodes/node-table.ts'

/** Visiting this many nodes takes about a millisecond. */
export const NODE_VISITS_PER_TIME_SLICE = 8192
/** One change, read, watch or event costs about as much as visiting this many nodes. */
export const CHANGE_COST_IN_NODE_VISITS = 8

/** Looks up a path whose hash is known. Returns 0 if there is no such node. */
export function findNode(
  index: PathIndex,
  nodes: NodeTable,
  hash: number,
  path: DataView,
  start: number,
  length: number,
): number {
  let node = index.first(hash)
  while (node !== 0 && !nodes.hasPath(node, path, start, length)) node = index.next(hash)
  return node
}

/** Appends the children's names as a vector of strings, newest first. Appends nothing if that would exceed `bytesMax`. */
export function writeChildNames(nodes: NodeTable, node: number, isRoot: boolean, out: ByteWriter, bytesMax: number): void {
  const begin = out.position
  const prefixLength = isRoot ? 1 : nodes.pathLength(node) + 1
  const count = nodes.getInt(node, CHILD_COUNT)
  // Measure first: abandoning a half-written list would leave megabytes of buffer that the memory limit does not count.
  const byteCount = childNamesBytes(nodes, node, prefixLength)
  if (byteCount > bytesMax) return
  out.ensure(byteCount)
  let child = nodes.getInt(node, FIRST_CHILD)
  out.writeInt(count)
  // The loop is bounded by the count, because links that another thread is changing may form a cycle.
  for (let left = count; left > 0 && child !== 0; left--) {
    nodes.writeName(child, prefixLength, out)
    // In an I/O thread, the names may have changed since they were measured.
    if (out.position - begin > bytesMax) {
      out.position = begin
      return
    }
    child = nodes.getInt(child, NEXT_SIBLING)
  }
}

function childNamesBytes(nodes: NodeTable, node: number, prefixLength: number): number {
  let byteCount = 4
  let child = nodes.getInt(node, FIRST_CHILD)
  for (let left = nodes.getInt(node, CHILD_COUNT); left > 0 && child !== 0; left--) {
    byteCount += 4 + nodes.nameLength(child, prefixLength)
    child = nodes.getInt(child, NEXT_SIBLING)
  }
  return byteCount
}
