// Hints pass the preparer's results to the apply step on the same server: node numbers, hashes and checksums. They only save
// repeated lookups and computation; a transaction is complete without them.
//
// There is one hint for each create, delete and setData, in the order of the transactions and of a multi's ops. Between prepare
// and apply, a compact node can be expanded and its number reused. The record's path is therefore checked before a hint is used,
// and a stale hint costs one lookup.

/** Words of a hint: tree node, hash, content CRC, digest, digest of the parent. */
const HINT_WORDS = 5

export class ChangeHints {
  private words = new Int32Array(HINT_WORDS * 16)
  count = 0

  clear(): void {
    this.count = 0
  }

  /**
   * `treeNode` is the number of the changed or deleted node, or of a created node's parent; 0 if the tree does not have that node
   * yet. `hash` is the hash of the node's path. `contentCrc` is the CRC-32 of path and data after the change, and is ignored for
   * deletes and for nodes outside the digest. `digest` and `parentDigest` are the values after the change; only creates and
   * deletes use `parentDigest`.
   */
  add(treeNode: number, hash: number, contentCrc: number, digest: number, parentDigest: number): void {
    const at = this.count * HINT_WORDS
    if (at === this.words.length) this.grow()
    const { words } = this
    words[at] = treeNode
    words[at + 1] = hash
    words[at + 2] = contentCrc
    words[at + 3] = digest
    words[at + 4] = parentDigest
    this.count++
  }

  addAll(hints: ChangeHints): void {
    const from = hints.words
    const length = hints.count * HINT_WORDS
    const begin = this.count * HINT_WORDS
    while (this.words.length < begin + length) this.grow()
    const { words } = this
    for (let i = 0; i < length; i++) words[begin + i] = from[i] as number
    this.count += hints.count
  }

  treeNode(index: number): number {
    return this.words[index * HINT_WORDS] as number
  }

  hash(index: number): number {
    return this.words[index * HINT_WORDS + 1] as number
  }

  /** The CRC of path and data, signed as in node records. */
  contentCrc(index: number): number {
    return this.words[index * HINT_WORDS + 2] as number
  }

  /** The node's digest after the change, unsigned. */
  digest(index: number): number {
    return (this.words[index * HINT_WORDS + 3] as number) >>> 0
  }

  /** The parent's digest after the change, unsigned. */
  parentDigest(index: number): number {
    return (this.words[index * HINT_WORDS + 4] as number) >>> 0
  }

  private grow(): void {
    const words = new Int32Array(this.words.length * 2)
    words.set(this.words)
    this.words = words
  }
}

const NO_HINTS = new ChangeHints()

/** Steps through the hints of the transaction that is being applied. */
export class ChangeHintCursor {
  private hints: ChangeHints = NO_HINTS
  private next = 0
  private end = 0
  /** The index of the current change's hint, or -1 if it has none. */
  private index = -1

  /** Assigns the hints in [first, end) to the following creates, deletes and setDatas, one each. */
  use(hints: ChangeHints, first: number, end: number): void {
    this.hints = hints
    this.next = first
    this.end = end
    this.index = -1
  }

  /** The following changes have no hints. */
  drop(): void {
    this.use(NO_HINTS, 0, 0)
  }

  /** Moves on to the next change. */
  advance(): void {
    this.index = this.next < this.end ? this.next++ : -1
  }

  /** Whether the next change has a hint. */
  get hasNext(): boolean {
    return this.next < this.end
  }

  /** Whether the current change has a hint. */
  get hasCurrent(): boolean {
    return this.index >= 0
  }

  /** 0 if the current change has no hint. */
  get treeNode(): number {
    return this.index < 0 ? 0 : this.hints.treeNode(this.index)
  }

  /** This getter and the following ones require `hasCurrent`. */
  get hash(): number {
    return this.hints.hash(this.index)
  }

  get contentCrc(): number {
    return this.hints.contentCrc(this.index)
  }

  get digest(): number {
    return this.hints.digest(this.index)
  }

  /** Valid only for a create or delete. */
  get parentDigest(): number {
    return this.hints.parentDigest(this.index)
  }
}
