import { utf8Read } from './utf8.ts'

/** Input that violates the protocol's encoding. `offset` is the position of the error. */
export class DecodeError extends Error {
  readonly offset: number

  constructor(message: string, offset: number) {
    super(`${message} at byte ${offset}`)
    this.name = 'DecodeError'
    this.offset = offset
  }
}

/**
 * Decodes records from `bytes[position, end)`. One reader can be reused for many frames with `reset`. Length prefixes are
 * untrusted: they are checked against the available bytes before anything is allocated.
 */
export class ByteReader {
  bytes: Uint8Array
  view: DataView
  position: number
  /** One past the last byte that may be read. */
  end: number
  /** Longest string or buffer that is accepted, in bytes. */
  lengthMax: number
  /** The position and length of the last `readSlice`. A length of -1 means null. */
  sliceStart = 0
  sliceLength = -1

  constructor(bytes: Uint8Array, lengthMax = 0x7fffffff) {
    this.bytes = bytes
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.position = 0
    this.end = bytes.length
    this.lengthMax = lengthMax
  }

  /** Points the reader at `bytes[start, end)`. `view` must cover exactly `bytes`. */
  reset(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    this.bytes = bytes
    this.view = view
    this.position = start
    this.end = end
  }

  /** Bytes that are left. */
  remaining(): number {
    return this.end - this.position
  }

  /** Passes over `length` bytes, and returns where they begin. */
  take(length: number): number {
    const at = this.position
    if (length > this.end - at) throw new DecodeError(`${length} bytes wanted, ${this.end - at} left`, at)
    this.position = at + length
    return at
  }

  readByte(): number {
    return this.view.getInt8(this.take(1))
  }

  readBoolean(): boolean {
    return this.view.getInt8(this.take(1)) !== 0
  }

  readInt(): number {
    return this.view.getInt32(this.take(4))
  }

  readLong(): bigint {
    return this.view.getBigInt64(this.take(8))
  }

  /** A 64-bit value as a number: exact for safe integers, which zxids, times and counts are. */
  readNumber(): number {
    const at = this.take(8)
    // An inlined copy of `numberAt`. Calling the imported function would be 25 % slower.
    return this.view.getInt32(at) * 4294967296 + this.view.getUint32(at + 4)
  }

  /**
   * Reads a length-prefixed field without copying, and sets `sliceStart` and `sliceLength`. Returns the length, or -1 for null.
   */
  readSlice(): number {
    const at = this.position
    const length = this.readInt()
    if (length < -1 || length > this.lengthMax) throw this.refusal(length, at)
    this.sliceLength = length
    this.sliceStart = length > 0 ? this.take(length) : this.position
    return length
  }

  /**
   * A separate method, because inside `readSlice` V8 would convert the length to a string on every call, even without an error.
   */
  private refusal(length: number, at: number): DecodeError {
    return new DecodeError(
      length < 0 ? `a length of ${length}` : `a length of ${length}, over the limit of ${this.lengthMax}`,
      at,
    )
  }

  /** A copy of the field's bytes, or null. */
  readBuffer(): Uint8Array | null {
    const length = this.readSlice()
    if (length < 0) return null
    // Not `slice`: on a Node Buffer it shares memory, and would keep the whole network chunk alive.
    const copy = new Uint8Array(length)
    copy.set(this.bytes.subarray(this.sliceStart, this.sliceStart + length))
    return copy
  }

  readString(): string | null {
    const length = this.readSlice()
    return length < 0 ? null : utf8Read(this.bytes, this.sliceStart, this.sliceStart + length)
  }

  /**
   * Reads a vector's element count. As in Apache's code, -1 means null and other negative counts mean an empty vector. Throws if
   * that many elements of at least `elementSizeMin` bytes cannot fit in the remaining input.
   */
  readCount(elementSizeMin: number): number {
    const at = this.position
    const count = this.readInt()
    if (count === -1) return -1
    if (count < 0) return 0
    if (count * elementSizeMin > this.end - this.position) {
      throw new DecodeError(`a vector of ${count} elements in ${this.end - this.position} bytes`, at)
    }
    return count
  }
}
