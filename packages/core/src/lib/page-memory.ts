// Allocates the pages of indexes and watch tables, and the chunks of slab stores.
//
// V8 starts a full garbage collection whenever enough external memory has been allocated. With one array for each page, a
// fast-growing tree caused a 9 ms pause every few hundred milliseconds. Pages are therefore cut from a few large blocks. The
// unused part of a block costs only address space, because the operating system commits memory on first write.

import { type ByteArea, byteAreaOf } from './byte-area.ts'

/** The smallest block: it holds the first page of each kind, yet is quick to zero for the simulator's thousands of servers. */
const BLOCK_BYTES_MIN = 1 << 20
const BLOCK_BYTES_MAX = 1 << 25

export class PageMemory {
  /** Other threads may read the pages. */
  readonly isShared: boolean
  /** Called whenever a page, chunk or index segment is added, moved or released. */
  onChange: MemoryLayoutListener | null = null
  private block: ArrayBufferLike = new ArrayBuffer(0)
  /** The start of the block's unused part. */
  private offset = 0
  private totalBytes = 0

  constructor(isShared = false) {
    this.isShared = isShared
  }

  /** Returns a zeroed page. `length` must be a multiple of eight. */
  allocate(length: number): DataView {
    if (this.offset + length > this.block.byteLength) this.beginBlock(length)
    const page = new DataView(this.block, this.offset, length)
    this.offset += length
    return page
  }

  /**
   * Returns a zeroed buffer that can be garbage collected on its own. If memory is short it may be smaller than `length`, down to
   * `lengthMin`.
   */
  allocateAlone(length: number, lengthMin: number = length): ByteArea {
    return byteAreaOf(new Uint8Array(allocate(length, lengthMin, this.isShared)))
  }

  /** Each block doubles the total, so a small tree uses little memory and a large tree allocates rarely. */
  private beginBlock(lengthMin: number): void {
    const length = Math.max(lengthMin, Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, this.totalBytes)))
    this.block = allocate(length, lengthMin, this.isShared)
    this.offset = 0
    this.totalBytes += this.block.byteLength
  }
}

/** If the allocation fails, retries with smaller sizes down to `lengthMin`. */
function allocate(length: number, lengthMin: number, isShared: boolean): ArrayBufferLike {
  const make = (bytes: number): ArrayBufferLike => (isShared ? new SharedArrayBuffer(bytes) : new ArrayBuffer(bytes))
  try {
    return make(length)
  } catch (error) {
    if (!(error instanceof RangeError) || length === lengthMin) throw error
    return allocate(Math.max(lengthMin, length >>> 3), lengthMin, isShared)
  }
}

/**
 * Tells readers in other threads that a part of the tree's memory was added, moved, or released (`page` is null). A change is announced
 * before any node refers to the new memory.
 */
export type MemoryLayoutChange =
  | { readonly part: 'nodes' | 'compact' | 'chunks' | 'large'; readonly number: number; readonly page: DataView | null }
  /**
   * The directory entries `[first, first + run)` of the path index point to `slots`, whose hashes share their top `depth` bits.
   */
  | { readonly part: 'index'; readonly first: number; readonly run: number; readonly slots: Int32Array; readonly depth: number }

export type MemoryLayoutListener = (change: MemoryLayoutChange) => void
