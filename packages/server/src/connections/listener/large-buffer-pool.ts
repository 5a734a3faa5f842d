import type { ByteWriter } from '@tskeeper/protocol/server'

/**
 * Keeps large buffers for reuse. Allocating one per large reply would leave 100 MB of garbage in each thread before V8 collects
 * it. The references are weak, so the memory is freed once there are no more large replies.
 */
export class LargeBufferPool {
  private readonly spares: WeakRef<ByteWriter>[] = []

  take(): ByteWriter | null {
    while (this.spares.length > 0) {
      const buffer = this.spares.pop()?.deref()
      if (buffer !== undefined) return buffer
    }
    return null
  }

  give(buffer: ByteWriter): void {
    buffer.reset()
    if (this.spares.push(new WeakRef(buffer)) > COUNT_MAX) this.spares.shift()
  }
}

const COUNT_MAX = 64
