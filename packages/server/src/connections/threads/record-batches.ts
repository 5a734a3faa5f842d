// The records that one thread sends to another in a turn of the event loop form a batch. Each record has this layout:
//
//   int connection | byte kind | int length | bytes

import { type ByteArea, byteAreaOf } from '@tskeeper/core'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import { LargeBufferPool } from '../listener/large-buffer-pool.ts'
import type { BufferReturnMessage, MessageSender } from './thread-messages.ts'

const HEADER_BYTES = 9
/**
 * A batch of up to this length is copied. A longer one is transferred to the other thread, which returns its buffer for reuse.
 */
const COPIED_BYTES_MAX = 64 * 1024
/** Twice the length at which a batch is sent. The record that crosses that length then rarely forces the buffer to grow. */
const LONG_BATCH_CAPACITY = 512 * 1024

export class RecordBatchWriter {
  private readonly small = new ByteWriter(4096)
  private readonly spares = new LargeBufferPool()
  private out = this.small

  get isEmpty(): boolean {
    return this.out.position === 0
  }

  get byteCount(): number {
    return this.out.position
  }

  add(connection: number, kind: number, bytes: Uint8Array = NO_BYTES, start = 0, end: number = bytes.length): void {
    const { small } = this
    if (this.out === small && small.position + HEADER_BYTES + end - start > COPIED_BYTES_MAX) {
      this.out = this.spares.take() ?? new ByteWriter(LONG_BATCH_CAPACITY)
      this.out.writeBytes(small.written())
    }
    const { out } = this
    out.writeInt(connection)
    out.writeByte(kind)
    out.writeInt(end - start)
    if (end > start) out.writeBytes(bytes.subarray(start, end))
  }

  take(): Uint8Array<ArrayBuffer> {
    const { out, small } = this
    const records = out === small ? out.toBytes() : out.written()
    small.reset()
    this.out = small
    return records as Uint8Array<ArrayBuffer>
  }

  reuse({ buffer }: BufferReturnMessage): void {
    this.spares.give(Object.assign(new ByteWriter(0), byteAreaOf(new Uint8Array(buffer))))
  }
}

/** Calls `take` for each record. Its payload is `batch.bytes[start, end)`, which is valid only during the call. */
export function readRecordBatch(
  records: Uint8Array,
  take: (connection: number, kind: number, start: number, end: number, batch: ByteArea) => void,
): void {
  const input = new ByteReader(records)
  while (input.remaining() > 0) {
    const connection = input.readInt()
    const kind = input.readByte()
    const length = input.readInt()
    const start = input.position
    input.position = start + length
    take(connection, kind, start, start + length, input)
  }
}

/** Returns the buffer of a transferred batch to its sender. Call it after reading the batch. */
export function returnBatchBuffer(records: Uint8Array, sender: MessageSender<BufferReturnMessage>): void {
  if (records.length <= COPIED_BYTES_MAX) return
  const buffer = records.buffer as ArrayBuffer
  sender.post({ kind: 'spare', buffer }, [buffer])
}
