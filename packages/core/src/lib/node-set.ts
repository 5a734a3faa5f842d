const PAGE_SHIFT = 15
const PAGE_WORDS = 1 << (PAGE_SHIFT - 5)

/** A set of node numbers, with one bit for each, outside the JavaScript heap. A `Set` would throw at 2^24 members. */
export class NodeSet implements Iterable<number> {
  size = 0
  private readonly pages: Map<number, Int32Array> = new Map()

  has(node: number): boolean {
    const word = this.pages.get(node >>> PAGE_SHIFT)?.[(node >>> 5) & (PAGE_WORDS - 1)] ?? 0
    return (word & (1 << (node & 31))) !== 0
  }

  add(node: number): void {
    this.swap(node, true)
  }

  delete(node: number): void {
    if (this.has(node)) this.swap(node, false)
  }

  /** Adds or removes the node, and returns whether it was a member before. */
  swap(node: number, isMember: boolean): boolean {
    let page = this.pages.get(node >>> PAGE_SHIFT)
    if (page === undefined) {
      page = new Int32Array(PAGE_WORDS)
      this.pages.set(node >>> PAGE_SHIFT, page)
    }
    const at = (node >>> 5) & (PAGE_WORDS - 1)
    const bit = 1 << (node & 31)
    const word = page[at] as number
    const wasMember = (word & bit) !== 0
    if (wasMember === isMember) return wasMember
    page[at] = word ^ bit
    this.size += isMember ? 1 : -1
    return wasMember
  }

  /** The set may change during the iteration. Each yielded node is a member at that moment. */
  *[Symbol.iterator](): IterableIterator<number> {
    for (const [index, page] of this.pages) {
      for (let at = 0; at < PAGE_WORDS; at++) {
        for (let bit = 0; bit < 32 && page[at] !== 0; bit++)
          if (((page[at] as number) & (1 << bit)) !== 0) yield (index << PAGE_SHIFT) + at * 32 + bit
      }
    }
  }
}
