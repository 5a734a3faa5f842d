// Lists one page of a node's children, sorted by name.
//
// The tree keeps children in creation order, and sorting 100,000 of them for each page would block clients. Instead, one pass
// keeps only the names that can still be on the page. A page starts after a name rather than at an offset, so concurrent creates
// and deletes do not shift it. Names are compared as UTF-8 bytes, which gives code point order without decoding them.
//
// The pass yields every few milliseconds. The page shows the children as they were when the pass began.

import { type DataTree, nodesBelow, PointInTimeWalk } from '@tskeeper/core'
import { ByteWriter, utf8Bytes, utf8Read } from '@tskeeper/protocol/server'

export interface ChildPageRequest {
  /** The page starts after this name; empty for the first page. */
  readonly after: string
  /** A case-insensitive substring that names must contain; empty for all names. */
  readonly filter: string
  readonly limit: number
}

export interface ChildPage {
  readonly names: readonly string[]
  /** Whether there is another page. */
  readonly hasMore: boolean
}

/** Lists one page of children, sorted by name; null if the parent is deleted meanwhile. `pause` yields to the event loop. */
export async function pageOfChildren(
  tree: DataTree,
  parent: number,
  request: ChildPageRequest,
  pause: () => Promise<void>,
): Promise<ChildPage | null> {
  const path = tree.path(parent)
  const pass = new Pass(tree, parent, request)
  const walk = new PointInTimeWalk(tree, nodesBelow(tree, parent, false), (child) => pass.consider(child))
  try {
    for (let count = 1; walk.advance(); count++) {
      if (count % SLICE_CHILDREN !== 0) continue
      await pause()
      if (tree.findPath(path) === 0) return null
    }
    return pass.page()
  } finally {
    walk.close()
  }
}

class Pass {
  private readonly tree: DataTree
  private readonly prefixLength: number
  private readonly after: Uint8Array
  private readonly filter: string
  private readonly limit: number
  private readonly retained: Uint8Array[] = []
  /** Names from this one on cannot be on the page, because enough smaller names have been found. */
  private last: Uint8Array | null = null
  private readonly out = new ByteWriter(NAME_BYTES)

  constructor(tree: DataTree, parent: number, { after, filter, limit }: ChildPageRequest) {
    this.tree = tree
    this.prefixLength = parent === tree.root ? 1 : tree.nodes.pathLength(parent) + 1
    this.after = utf8Bytes(after)
    this.filter = filter.toLowerCase()
    this.limit = limit
  }

  consider(child: number): void {
    const { out } = this
    out.position = 0
    this.tree.nodes.writeName(child, this.prefixLength, out)
    if (this.isWanted(out.bytes, out.position)) this.keep(out.bytes.slice(LENGTH_BYTES, out.position))
  }

  private isWanted(bytes: Uint8Array, end: number): boolean {
    if (compare(bytes, LENGTH_BYTES, end, this.after) <= 0) return false
    if (this.last !== null && compare(bytes, LENGTH_BYTES, end, this.last) >= 0) return false
    return this.filter === '' || utf8Read(bytes, LENGTH_BYTES, end).toLowerCase().includes(this.filter)
  }

  private keep(name: Uint8Array): void {
    this.retained.push(name)
    if (this.retained.length >= RETAINED_FACTOR * (this.limit + 1)) this.shorten()
  }

  /** Keeps the `limit + 1` smallest names. The extra name shows whether there is another page. */
  private shorten(): void {
    this.retained.sort((left, right) => compare(left, 0, left.length, right)).splice(this.limit + 1)
    if (this.retained.length > this.limit) this.last = this.retained.at(-1) ?? null
  }

  page(): ChildPage {
    this.shorten()
    return {
      names: this.retained.slice(0, this.limit).map((name) => utf8Read(name, 0, name.length)),
      hasMore: this.retained.length > this.limit,
    }
  }
}

/** Negative if `bytes[start, end)` sorts before `other`, 0 if they are equal. */
function compare(bytes: Uint8Array, start: number, end: number, other: Uint8Array): number {
  const length = Math.min(end - start, other.length)
  for (let i = 0; i < length; i++) {
    const difference = (bytes[start + i] as number) - (other[i] as number)
    if (difference !== 0) return difference
  }
  return end - start - other.length
}

/** The size of the length prefix before a name. */
const LENGTH_BYTES = 4
const NAME_BYTES = 256
/** The scan sorts and trims the candidate names once they would fill this many pages. */
const RETAINED_FACTOR = 4
/** The number of children examined between two pauses: about 3 ms of work. */
const SLICE_CHILDREN = 20_000
