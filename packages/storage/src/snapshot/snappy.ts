// Snappy's raw block format: a length, followed by literals and back-references. It is implemented here so that compressed
// snapshots load everywhere without a native module. Blocks are small (see snappy-frames.ts), which keeps the code simple.

/** The compressed data is malformed. */
export class SnappyError extends Error {
  constructor(message: string) {
    super(`not a snappy block: ${message}`)
    this.name = 'SnappyError'
  }
}

const HASH_BITS = 13
const HASH_MULTIPLIER = 0x1e35a7bd
/** A match shorter than this costs as much as its literal bytes. */
const MATCH_MIN = 4
/** One copy element covers at most this many bytes. */
const COPY_MAX = 64

/** The maximum compressed size of `length` bytes. */
export function snappyMaxCompressedLength(length: number): number {
  return 32 + length + Math.ceil(length / 6)
}

/** Reads the decompressed length from the preamble of the block `bytes[start, end)`. */
export function snappyDecompressedLength(bytes: Uint8Array, start: number, end: number): number {
  return readPreamble(bytes, start, end).length
}

/** Decompresses `bytes[start, end)` into `out` at `at`, which needs space for `snappyDecompressedLength` bytes. */
export function snappyDecompress(bytes: Uint8Array, start: number, end: number, out: Uint8Array, at: number): void {
  const preamble = readPreamble(bytes, start, end)
  const stop = at + preamble.length
  if (stop > out.length) throw new SnappyError('the decompressed data do not fit into the output buffer')
  let i = preamble.next
  let o = at
  while (i < end) {
    const tag = bytes[i++] as number
    const kind = tag & 3
    if (kind === 0) {
      let length = (tag >>> 2) + 1
      if (length > 60) {
        const count = length - 60
        if (i + count > end) throw new SnappyError('the input ends inside the length of a literal')
        length = readLittleEndian(bytes, i, count) + 1
        i += count
      }
      if (length > end - i || length > stop - o) throw new SnappyError('a literal extends past the end of the block')
      out.set(bytes.subarray(i, i + length), o)
      i += length
      o += length
      continue
    }
    let length: number
    let distance: number
    const count = kind === 3 ? 4 : kind
    if (i + count > end) throw new SnappyError('the input ends inside a back-reference')
    if (kind === 1) {
      length = ((tag >>> 2) & 7) + 4
      distance = ((tag >>> 5) << 8) | (bytes[i] as number)
    } else {
      length = (tag >>> 2) + 1
      distance = readLittleEndian(bytes, i, count)
    }
    i += count
    if (distance === 0 || distance > o - at) throw new SnappyError('a back-reference points outside the decompressed data')
    if (length > stop - o) throw new SnappyError('a back-reference extends past the end of the block')
    // Copy byte by byte, because source and destination may overlap.
    for (const copyEnd = o + length; o < copyEnd; o++) out[o] = out[o - distance] as number
  }
  if (o !== stop) throw new SnappyError(`the block states ${preamble.length} bytes, but decompresses to ${o - at}`)
}

/** Compresses blocks. Reuse one instance to avoid reallocating the hash table. */
export class SnappyCompressor {
  private readonly table = new Int32Array(1 << HASH_BITS)

  /**
   * Compresses `bytes[start, end)` into `out` at `at`, which needs space for `snappyMaxCompressedLength` bytes. Returns the compressed
   * length.
   */
  compress(bytes: Uint8Array, start: number, end: number, out: Uint8Array, at: number): number {
    const table = this.table.fill(-1)
    let o = writePreamble(end - start, out, at)
    let literalStart = start
    let i = start
    // The step grows after many misses, so that incompressible data stays cheap.
    let misses = 32
    while (i + MATCH_MIN <= end) {
      const word = readWord(bytes, i)
      const slot = Math.imul(word, HASH_MULTIPLIER) >>> (32 - HASH_BITS)
      const candidate = table[slot] as number
      table[slot] = i
      if (candidate < 0 || i - candidate > 0xffff || readWord(bytes, candidate) !== word) {
        i += misses++ >>> 5
        continue
      }
      let length = MATCH_MIN
      while (i + length < end && bytes[i + length] === bytes[candidate + length]) length++
      o = writeLiteral(bytes, literalStart, i, out, o)
      o = writeCopy(i - candidate, length, out, o)
      i += length
      literalStart = i
      misses = 32
    }
    return writeLiteral(bytes, literalStart, end, out, o) - at
  }
}

function readPreamble(bytes: Uint8Array, start: number, end: number): { length: number; next: number } {
  let length = 0
  for (let i = start, scale = 1; i < end && i < start + 5; i++, scale *= 128) {
    const byte = bytes[i] as number
    length += (byte & 0x7f) * scale
    if (byte < 0x80) return { length, next: i + 1 }
  }
  throw new SnappyError('the length prefix is incomplete')
}

function writePreamble(length: number, out: Uint8Array, at: number): number {
  let o = at
  let rest = length
  while (rest >= 0x80) {
    out[o++] = (rest & 0x7f) | 0x80
    rest = Math.floor(rest / 128)
  }
  out[o++] = rest
  return o
}

function writeLiteral(bytes: Uint8Array, start: number, end: number, out: Uint8Array, at: number): number {
  const length = end - start
  if (length === 0) return at
  let o = at
  const value = length - 1
  if (value < 60) {
    out[o++] = value << 2
  } else {
    const count = value < 0x100 ? 1 : value < 0x10000 ? 2 : value < 0x1000000 ? 3 : 4
    out[o++] = (59 + count) << 2
    for (let i = 0; i < count; i++) out[o++] = (value >>> (8 * i)) & 0xff
  }
  out.set(bytes.subarray(start, end), o)
  return o + length
}

function writeCopy(distance: number, length: number, out: Uint8Array, at: number): number {
  let o = at
  let rest = length
  while (rest > 0) {
    // A remainder of 1 to 3 bytes wastes a little space, but is valid with a two-byte offset.
    const part = Math.min(rest, COPY_MAX)
    out[o++] = ((part - 1) << 2) | 2
    out[o++] = distance & 0xff
    out[o++] = distance >>> 8
    rest -= part
  }
  return o
}

function readWord(bytes: Uint8Array, i: number): number {
  return (
    (bytes[i] as number) | ((bytes[i + 1] as number) << 8) | ((bytes[i + 2] as number) << 16) | ((bytes[i + 3] as number) << 24)
  )
}

function readLittleEndian(bytes: Uint8Array, at: number, count: number): number {
  let value = 0
  for (let i = count - 1; i >= 0; i--) value = value * 256 + (bytes[at + i] as number)
  return value
}
