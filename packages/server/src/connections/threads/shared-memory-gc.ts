// Shared memory is freed only when every thread has garbage-collected its reference to it. V8 does not count such memory, so an
// idle thread would never collect, and evacuated chunks, rewritten large nodes and replaced trees would leak.

import type { MemoryLayoutChange } from '@tskeeper/core'

const GARBAGE_BYTES_MAX = 32 * 1024 * 1024

/** Counts the shared memory that this thread no longer uses, and requests a collection when there is enough of it. */
export class SharedMemoryGcTrigger {
  private readonly collect: () => void
  /** The lengths of the tree's shared memory chunks and large blocks, indexed by chunk or block number. */
  private lengths = { chunks: [] as number[], large: [] as number[] }
  private bytes = 0

  constructor(collect: () => void) {
    this.collect = collect
  }

  record(change: MemoryLayoutChange): void {
    if (change.part !== 'large' && change.part !== 'chunks') return
    const lengths = this.lengths[change.part]
    this.add(lengths[change.number] ?? 0)
    lengths[change.number] = change.page?.byteLength ?? 0
  }

  /**
   * Counts `bytes` as garbage. This includes the buffers of closed connections, which a collection in the main thread cannot
   * free.
   */
  add(bytes: number): void {
    this.bytes += bytes
    if (this.bytes < GARBAGE_BYTES_MAX) return
    this.bytes = 0
    this.collect()
  }

  treeDropped(): void {
    this.lengths = { chunks: [], large: [] }
    this.bytes = 0
    this.collect()
  }
}
