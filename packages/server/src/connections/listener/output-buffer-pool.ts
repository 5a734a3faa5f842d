import { ByteWriter } from '@tskeeper/protocol/server'
import { LargeBufferPool } from './large-buffer-pool.ts'

/** The initial size of an output buffer. The replies to one chunk of input nearly always fit. */
const FRESH_BYTES = 64 * 1024
/** Buffers that have grown beyond this size are reused only for large replies. */
const RETAINED_BYTES_MAX = 512 * 1024
const RETAINED_COUNT_MAX = 64

/**
 * A pool of output buffers. A connection borrows one, and returns it as soon as the kernel has accepted the bytes. That is nearly
 * always immediate, so the next connection gets the same buffer while it is still in the CPU cache.
 */
export class OutputBufferPool {
  private readonly free: ByteWriter[] = []
  private readonly large = new LargeBufferPool()

  /** `expectedBytes` is a guess, such as the length of the connection's last output. */
  take(expectedBytes: number): ByteWriter {
    return (expectedBytes > RETAINED_BYTES_MAX ? this.large.take() : null) ?? this.free.pop() ?? new ByteWriter(FRESH_BYTES)
  }

  give(buffer: ByteWriter): void {
    buffer.reset()
    if (buffer.bytes.length > RETAINED_BYTES_MAX) this.large.give(buffer)
    else if (this.free.length < RETAINED_COUNT_MAX) this.free.push(buffer)
  }
}
