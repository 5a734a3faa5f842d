const PAGE_SHIFT = 13
const PAGE_SIZE = 1 << PAGE_SHIFT

/**
 * A map by the numbers of nodes, which grows and shrinks in short steps. A `Map` moves all its entries when it does,
 * and a million take tens of milliseconds.
 */
export class NumberMap<Value> {
  size = 0
  private readonly first: Map<number, Value> = new Map()
  /** What came while `first` was full, by ranges of keys; null until then. */
  private pages: Map<number, Map<number, Value>> | null = null

  get(key: number): Value | undefined {
    return this.first.get(key) ?? this.pages?.get(key >>> PAGE_SHIFT)?.get(key)
  }

  /** The key must be new. */
  add(key: number, value: Value): void {
    const map = this.first.size < PAGE_SIZE ? this.first : this.pageFor(key)
    map.set(key, value)
    this.size++
  }

  delete(key: number): void {
    if (this.first.delete(key) || this.pages?.get(key >>> PAGE_SHIFT)?.delete(key) === true) this.size--
  }

  private pageFor(key: number): Map<number, Value> {
    this.pages ??= new Map()
    let page = this.pages.get(key >>> PAGE_SHIFT)
    if (page === undefined) {
      page = new Map()
      this.pages.set(key >>> PAGE_SHIFT, page)
    }
    return page
  }
}
