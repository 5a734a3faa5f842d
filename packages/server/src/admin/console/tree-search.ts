// Searches the names and data of all nodes that the operator may read. A tree can hold a gigabyte, so the search yields to
// clients every few milliseconds. It stops when the browser disconnects.

import { type DataTree, NodeField, TreeWalk } from '@tskeeper/core'
import type { FoundNode, SearchReply } from './api.ts'
import type { TreeReader } from './tree-reader.ts'

export interface TreeSearchDeps {
  readonly tree: DataTree
  readonly reader: TreeReader
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>
  readonly ended: AbortSignal
}

/** The search stops after this many matches. */
const FOUND_MAX = 200
/** The bytes searched between two pauses: about 3 ms of work. Each node counts as `NODE_BYTES` plus its data. */
const SLICE_BYTES = 512 * 1024
const NODE_BYTES = 512
/** The characters of context before and after a match in the data. */
const EXCERPT_BEFORE = 40
const EXCERPT_AFTER = 80

/** The search is case-insensitive. A text with a slash is matched against whole paths instead of names. */
export async function searchTree(text: string, { tree, reader, pause, ended }: TreeSearchDeps): Promise<SearchReply> {
  const wanted = text.toLowerCase()
  const isPath = text.includes('/')
  const found: FoundNode[] = []
  let lockedCount = 0
  let nodeCount = 0
  const walk = new TreeWalk(tree, tree.root)
  try {
    let budget = SLICE_BYTES
    while (walk.next !== 0 && found.length < FOUND_MAX && !ended.aborted) {
      const node = walk.next
      const path = tree.path(node)
      nodeCount++
      const subject = isPath ? path : path.slice(path.lastIndexOf('/') + 1)
      const isNamed = subject.toLowerCase().includes(wanted)
      const isReadable = reader.mayRead(node)
      const excerpt = isReadable ? excerptOf(tree, node, wanted) : null
      if (isNamed || excerpt !== null) found.push({ path, isNamed, excerpt })
      budget -= NODE_BYTES + (isReadable ? tree.nodes.getInt(node, NodeField.DATA_LENGTH) : 0)
      // Listing a node's children needs read permission on the node.
      if (isReadable) walk.advance()
      else {
        lockedCount++
        walk.skipSubtree()
      }
      if (budget > 0) continue
      await pause()
      budget = SLICE_BYTES
    }
    const isComplete = walk.next === 0
    // Filter the results again, because ACLs may have changed while the search yielded.
    const visible = found.filter(({ path, excerpt }) =>
      excerpt === null ? reader.access.mayKnow(path) : reader.access.maySee(path, '/'),
    )
    return { found: visible.sort((left, right) => (left.path < right.path ? -1 : 1)), nodeCount, lockedCount, isComplete }
  } finally {
    walk.close()
  }
}

/** The first match in the node's data, with context; null if there is none. Binary data is decoded as UTF-8 too. */
function excerptOf(tree: DataTree, node: number, wanted: string): string | null {
  if (tree.nodes.getInt(node, NodeField.DATA_LENGTH) < wanted.length) return null
  const data = tree.data(node)
  if (data === null) return null
  const text = Buffer.from(data.buffer).toString()
  const at = text.toLowerCase().indexOf(wanted)
  if (at < 0) return null
  const start = Math.max(at - EXCERPT_BEFORE, 0)
  const end = Math.min(at + wanted.length + EXCERPT_AFTER, text.length)
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`
}
