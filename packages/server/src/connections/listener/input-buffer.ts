import { type ByteArea, byteAreaOf } from '@tskeeper/core'
import { NO_BYTES, NO_VIEW } from '@tskeeper/protocol/basics'
import { ByteWriter } from '@tskeeper/protocol/server'
import { LargeBufferPool } from './large-buffer-pool.ts'

/** The longest frame that is buffered while the server takes no sessions. It is enough for a connect request. */
export const NOT_SERVING_FRAME_LENGTH_MAX: number = 64 * 1024

const BYTES_MIN = 1024
const REUSED_BYTES_MIN = 32 * 1024
const LENGTH_SIZE = 4

/** Free buffers of `BYTES_MIN`. A busy server buffers every request, and an allocation would add a fifth to the cost of a read. */
const smallSpares: ByteArea[] = []
const SMALL_SPARES_MAX = 2048

/** The buffered input of one connection: an incomplete frame, or frames that the server cannot handle yet. */
export class InputBuffer {
  /** The input is `bytes[start, end)`. An empty input has no memory of its own. */
  bytes: Uint8Array = NO_BYTES
  view: DataView = NO_VIEW
  start = 0
  private end = 0
  private readonly spares: InputBufferPool
  /** The owner of `bytes`, if they were borrowed from `spares`. */
  private borrowed: ByteWriter | null = null

  /** Other connections reuse the memory, so no view of `bytes` may be kept across `append` or `release`. */
  constructor(spares: InputBufferPool = threadSpares) {
    this.spares = spares
  }

  /** The number of buffered bytes. */
  get size(): number {
    return this.end - this.start
  }

  /** The end of the buffered bytes in `bytes`. */
  get limit(): number {
    return this.end
  }

  /** Appends a copy of `source[start, end)`. */
  append(source: Uint8Array, start: number, end: number): void {
    const length = end - start
    if (this.end + length > this.bytes.length) this.grow(length)
    this.bytes.set(source.subarray(start, end), this.end)
    this.end += length
  }

  /** Like `drop`, but returns the buffer for reuse. */
  release(): void {
    const { bytes, view } = this
    if (bytes.length === BYTES_MIN && smallSpares.length < SMALL_SPARES_MAX) smallSpares.push({ bytes, view })
    this.returnBorrowed()
    this.drop()
  }

  /** Discards the input and frees its memory. */
  drop(): void {
    this.borrowed = null
    this.start = 0
    this.end = 0
    this.bytes = NO_BYTES
    this.view = NO_VIEW
  }

  /** The number of complete frames in the input, or of those with this operation. */
  countFrames(op?: number): number {
    let count = 0
    let at = this.start
    while (this.end - at >= LENGTH_SIZE) {
      const length = this.view.getInt32(at)
      if (length < 0 || this.end - at - LENGTH_SIZE < length) break
      if (op === undefined || (length >= 8 && this.view.getInt32(at + LENGTH_SIZE + 4) === op)) count++
      at += LENGTH_SIZE + length
    }
    return count
  }

  private grow(length: number): void {
    const { size } = this
    let capacity = Math.max(this.bytes.length, BYTES_MIN)
    while (capacity < size + length) capacity *= 2
    const borrowed = capacity >= REUSED_BYTES_MIN ? this.spares.take(capacity) : null
    const spare = capacity === BYTES_MIN ? smallSpares.pop() : borrowed
    const { bytes, view } = spare ?? byteAreaOf(new Uint8Array(capacity))
    if (size > 0) bytes.set(this.bytes.subarray(this.start, this.end))
    this.returnBorrowed()
    this.borrowed = borrowed
    this.bytes = bytes
    this.view = view
    this.start = 0
    this.end = size
  }

  private returnBorrowed(): void {
    if (this.borrowed !== null) this.spares.give(this.borrowed)
  }
}

/**
 * Reusable input buffers for large requests, by capacity. Allocating one per request would leave tens of megabytes of garbage in
 * an I/O thread. Glibc keeps that memory in the thread's arena, where the tree cannot use it.
 */
export class InputBufferPool {
  private readonly byCapacity = new Map<number, LargeBufferPool>()

  take(capacity: number): ByteWriter {
    if (!this.byCapacity.has(capacity)) this.byCapacity.set(capacity, new LargeBufferPool())
    return this.byCapacity.get(capacity)?.take() ?? new ByteWriter(capacity)
  }

  give(buffer: ByteWriter): void {
    this.byCapacity.get(buffer.bytes.length)?.give(buffer)
  }
}

const threadSpares: InputBufferPool = new InputBufferPool()
