// A path as its bytes stand in a transaction: behind their number, four bytes of it.

import { utf8Bytes } from '@tskeeper/protocol/server'

const SLASH = 0x2f
const NOWHERE = Number.POSITIVE_INFINITY

/** What is searched: `bytes` and a view of them. */
export interface SearchedBytes {
  readonly bytes: Buffer
  readonly view: DataView
}

/** The last bytes of a path, four at most: `bits`, in the word that begins `at` bytes behind the start of its length. */
export interface PathEnding {
  readonly at: number
  readonly mask: number
  readonly bits: number
}

export class PathBytes {
  /** Every path that is looked for has it. */
  readonly ending: PathEnding
  private readonly text: string
  private readonly isRecursive: boolean
  /** The subtree of the root. */
  private readonly isEverything: boolean
  private readonly bytes: Uint8Array
  private readonly length: number
  /** Servers write a character beyond 16 bits in one of two ways, so that only what stands in front of the first one can be looked for. */
  private readonly isWhole: boolean

  /** With `isRecursive`, what is below the node counts, too. */
  constructor(path: string, isRecursive: boolean) {
    const end = path.search(/[\ud800-\udfff]/)
    this.text = path
    this.isRecursive = isRecursive
    this.isWhole = end < 0
    this.bytes = utf8Bytes(end < 0 ? path : path.slice(0, end))
    this.length = this.bytes.length
    this.isEverything = isRecursive && path === '/'
    const last = this.bytes.subarray(-4)
    const wordOf = (byteOf: (byte: number) => number): number => last.reduce((word, byte) => (word << 8) | byteOf(byte), 0)
    this.ending = { at: this.length, mask: wordOf(() => 0xff), bits: wordOf((byte) => byte) }
  }

  /** Does a transaction that names this path belong to what is looked for? */
  includes(path: string): boolean {
    if (path === this.text) return true
    return this.isRecursive && (this.text === '/' || path.startsWith(`${this.text}/`))
  }

  /** May the path whose length stands at `at`, in front of `end`, be one that is looked for? */
  mayBeAt(view: DataView, at: number, end: number): boolean {
    if (this.isEverything) return true
    const { bytes, length } = this
    const start = at + LENGTH_SIZE
    if (start + length > end || (this.isWhole && !this.isPathAt(view, start, end))) return false
    // Paths mostly differ at their ends.
    for (let index = length - 1; index >= 0; index--) if (view.getUint8(start + index) !== bytes[index]) return false
    return true
  }

  /** Where the next path may be in the bytes from `from` up to `end`; infinite if there is none. */
  findIn({ bytes, view }: SearchedBytes, from: number, end: number): number {
    if (this.isEverything) return from
    const part = end === bytes.length ? bytes : bytes.subarray(0, end)
    for (let at = part.indexOf(this.bytes, from); at >= 0; at = part.indexOf(this.bytes, at + 1)) {
      if (!this.isWhole || (at >= from + LENGTH_SIZE && this.isPathAt(view, at, end))) return at
    }
    return NOWHERE
  }

  private isPathAt(view: DataView, at: number, end: number): boolean {
    const stated = view.getInt32(at - LENGTH_SIZE)
    const { length } = this
    if (stated === length) return true
    return this.isRecursive && stated > length && at + length < end && view.getUint8(at + length) === SLASH
  }
}

const LENGTH_SIZE = 4
