// The framing of Java's snappy streams:
//
//   | 82 "SNAPPY" 00 | version 1, int | compatible with 1, int |   once
//   | length, int | compressed block of that length |                  repeated, for up to 32 KiB of input each

import { SnappyCompressor, SnappyError, snappyDecompress, snappyDecompressedLength, snappyMaxCompressedLength } from './snappy.ts'

/** The first eight bytes of a container. */
export const SNAPPY_MAGIC: readonly number[] = [0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00]

const SNAPPY_HEADER_SIZE = 16

const BLOCK_BYTES = 32 * 1024
/** A larger block, compressed or not, is rejected as corruption. Servers write blocks of 32 KiB. */
const BLOCK_BYTES_MAX = 4 << 20

/** Compresses a stream. Each returned array is valid until the next call. */
export class SnappyFrameEncoder {
  private readonly compressor = new SnappyCompressor()
  private out = new Uint8Array(0)
  private view = new DataView(this.out.buffer)

  /** Returns the container's header. */
  begin(): Uint8Array {
    const header = new Uint8Array(SNAPPY_HEADER_SIZE)
    header.set(SNAPPY_MAGIC)
    const view = new DataView(header.buffer)
    view.setInt32(8, 1)
    view.setInt32(12, 1)
    return header
  }

  /** Compresses `bytes[0, length)` into blocks. */
  encode(bytes: Uint8Array, length: number): Uint8Array {
    const bound = snappyMaxCompressedLength(length) + Math.ceil(length / BLOCK_BYTES) * snappyMaxCompressedLength(0)
    if (this.out.length < bound) {
      this.out = new Uint8Array(bound)
      this.view = new DataView(this.out.buffer)
    }
    let at = 0
    for (let start = 0; start < length; start += BLOCK_BYTES) {
      const end = Math.min(start + BLOCK_BYTES, length)
      const packed = this.compressor.compress(bytes, start, end, this.out, at + 4)
      this.view.setInt32(at, packed)
      at += 4 + packed
    }
    return this.out.subarray(0, at)
  }

  /** Returns no bytes, because the snappy stream format has no end marker. */
  end(): Uint8Array {
    return new Uint8Array(0)
  }
}

/** Receives decompressed bytes. Call `reserve`, write the bytes at `bytes[filled]`, then call `accept`. */
export interface ByteSink {
  readonly bytes: Uint8Array
  readonly filled: number
  reserve(count: number): void
  accept(count: number): void
}

/** Decompresses a stream into a sink, chunk by chunk. */
export class SnappyFrameDecoder {
  private readonly sink: ByteSink
  private input = new Uint8Array(256 * 1024)
  private view = new DataView(this.input.buffer)
  private start = 0
  private end = 0
  private isHeaderRead = false
  private pushedBytes = 0

  constructor(sink: ByteSink) {
    this.sink = sink
  }

  /** The offset in the file of the block that comes next, or has failed. */
  get offset(): number {
    return this.pushedBytes - (this.end - this.start)
  }

  /** Takes the next bytes of the file. Throws `SnappyError`. */
  push(bytes: Uint8Array): void {
    this.pushedBytes += bytes.length
    this.append(bytes)
    if (!this.isHeaderRead && !this.readHeader()) return
    while (this.end - this.start >= 4) {
      const length = this.view.getInt32(this.start)
      if (length <= 0 || length > BLOCK_BYTES_MAX) throw new SnappyError(`a block states an invalid length of ${length} bytes`)
      if (this.end - this.start - 4 < length) return
      this.unpack(this.start + 4, this.start + 4 + length)
      this.start += 4 + length
    }
  }

  /** Call this at the end of the file. Throws `SnappyError` if the header or a block is incomplete. */
  finish(): void {
    if (!this.isHeaderRead || this.end > this.start) throw new SnappyError('the file ends inside a block')
  }

  private unpack(start: number, end: number): void {
    const length = snappyDecompressedLength(this.input, start, end)
    // Snappy compresses at best 64 bytes into 3. Reject a larger length before allocating memory for it.
    if (length > Math.min((end - start) * 32, BLOCK_BYTES_MAX))
      throw new SnappyError(`a block of ${end - start} bytes states an impossible decompressed length of ${length} bytes`)
    this.sink.reserve(length)
    snappyDecompress(this.input, start, end, this.sink.bytes, this.sink.filled)
    this.sink.accept(length)
  }

  private readHeader(): boolean {
    if (this.end - this.start < SNAPPY_HEADER_SIZE) return false
    if (!SNAPPY_MAGIC.every((byte, i) => this.input[this.start + i] === byte)) throw new SnappyError('the header is missing')
    const compatible = this.view.getInt32(this.start + 12)
    if (compatible > 1) throw new SnappyError(`the stream needs format version ${compatible}, and only version 1 is supported`)
    this.start += SNAPPY_HEADER_SIZE
    this.isHeaderRead = true
    return true
  }

  private append(bytes: Uint8Array): void {
    const left = this.end - this.start
    const needed = left + bytes.length
    if (needed > this.input.length) {
      const input = new Uint8Array(needed * 2)
      input.set(this.input.subarray(this.start, this.end))
      this.input = input
      this.view = new DataView(input.buffer)
    } else {
      this.input.copyWithin(0, this.start, this.end)
    }
    this.input.set(bytes, left)
    this.start = 0
    this.end = needed
  }
}
