// Matches a path against encoded transactions, where a path is a four-byte length followed by UTF-8.

import { utf8Bytes } from '@tskeeper/protocol/server'
import type { PathEnding } from '@tskeeper/storage/log/log-cursor'

const SLASH = 0x2f

export class EncodedPathMatcher {
  /** A quick filter that every matching path passes. */
  readonly ending: PathEnding
  private readonly text: string
  private readonly isRecursive: boolean
  /** True for a recursive search from the root. */
  private readonly isEverything: boolean
  private readonly bytes: Uint8Array
  private readonly length: number
  /**
   * False if the path has a character outside the BMP. Servers encode these in two ways, so only the prefix before it is matched.
   */
  private readonly isWhole: boolean

  /** With `isRecursive`, descendants of the path match, too. */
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
    this.ending = { at: this.length, mask: wordOf(() => 0xff), bits: wordOf((byte) => byte), isRecursive }
  }

  /** Whether a decoded path matches. */
  includes(path: string): boolean {
    if (path === this.text) return true
    return this.isRecursive && (this.text === '/' || path.startsWith(`${this.text}/`))
  }

  /** Whether the encoded path at offset `at` may match. Reads no further than `end`. */
  mayBeAt(view: DataView, at: number, end: number): boolean {
    if (this.isEverything) return true
    const { bytes, length } = this
    const start = at + LENGTH_SIZE
    if (start + length > end || (this.isWhole && !this.isPathAt(view, start, end))) return false
    // Compare from the end, where paths usually differ.
    for (let index = length - 1; index >= 0; index--) if (view.getUint8(start + index) !== bytes[index]) return false
    return true
  }

  /** Whether a matching path may occur anywhere in the range [from, end). */
  mayBeIn(view: DataView, from: number, end: number): boolean {
    if (this.isEverything) return true
    if (end - from < this.length) return false
    const part = Buffer.from(view.buffer, view.byteOffset + from, end - from)
    for (let at = part.indexOf(this.bytes); at >= 0; at = part.indexOf(this.bytes, at + 1)) {
      if (!this.isWhole || (at >= LENGTH_SIZE && this.isPathAt(view, from + at, end))) return true
    }
    return false
  }

  private isPathAt(view: DataView, at: number, end: number): boolean {
    const stated = view.getInt32(at - LENGTH_SIZE)
    const { length } = this
    if (stated === length) return true
    return this.isRecursive && stated > length && at + length < end && view.getUint8(at + length) === SLASH
  }
}

const LENGTH_SIZE = 4
