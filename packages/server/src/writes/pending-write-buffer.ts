import { writeSlice } from '@tskeeper/core'
import { type ByteReader, ByteWriter } from '@tskeeper/protocol/server'

/** The size of the largest buffer that is kept while it is empty. */
const RETAINED_BYTES_MAX = 4 * 1024 * 1024

/** Copies of the records of unanswered writes, in one buffer, so that a write needs no allocation. Positions only grow. */
export class PendingWriteBuffer {
  /** The position after the last record. */
  end = 0
  private buffer = new ByteWriter(4096)

  /** Appends the rest of `record`, and returns its position. The records before `oldestAt` are no longer needed. */
  add(record: ByteReader, oldestAt: number): number {
    const { buffer, end } = this
    const length = record.end - record.position
    const retainedBytes = end - oldestAt
    // Compact a full buffer only if at most half of it is still needed. That keeps the amortised cost per byte constant.
    if (buffer.position + length > buffer.bytes.length && retainedBytes * 2 <= buffer.position) {
      buffer.bytes.copyWithin(0, buffer.position - retainedBytes, buffer.position)
      buffer.position = retainedBytes
    }
    writeSlice(buffer, record, record.position, length)
    this.end += length
    return end
  }

  read(at: number, length: number, into: ByteReader): void {
    const { bytes, view, position } = this.buffer
    const start = position - (this.end - at)
    into.reset(bytes, view, start, start + length)
  }

  clear(): void {
    if (this.buffer.bytes.length > RETAINED_BYTES_MAX) this.buffer = new ByteWriter(4096)
    this.buffer.position = 0
  }
}
