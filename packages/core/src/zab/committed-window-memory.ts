/** Size of the slabs that entries share, in bytes. A larger entry gets its own slab. */
const SLAB_BYTES = 256 * 1024
/** The first slab is smaller, because a window with few entries would waste most of a larger one. */
const FIRST_SLAB_BYTES = 16 * 1024

/**
 * How many empty slabs the window keeps. They are enough for the transactions of a typical burst of writes, so bursts need no new memory.
 */
const EMPTY_SLABS_MAX = 16

/** Memory that several entries share. */
export interface CommittedWindowSlab {
  readonly bytes: Uint8Array
  /** Number of entries in the slab. */
  entryCount: number
}

/**
 * Stores the window's entries in a few large, reused slabs. A buffer for each batch would survive minor garbage collections, and
 * under load would cause many full collections each second.
 */
export class CommittedWindowMemory {
  private current: CommittedWindowSlab | null = null
  private used = 0
  private readonly empty: CommittedWindowSlab[] = []
  /** Where the last stored entry begins. */
  lastStart = 0

  /** Copies `bytes[start, end)` and returns the slab that contains the copy, from `lastStart` on. */
  store(bytes: Uint8Array, start: number, end: number): CommittedWindowSlab {
    const length = end - start
    const slab = length > SLAB_BYTES ? this.largeSlab(length) : this.slabFor(length)
    slab.bytes.set(bytes.subarray(start, end), this.lastStart)
    slab.entryCount++
    return slab
  }

  /** The window drops one entry of the slab. Its bytes may be overwritten from now on. */
  release(slab: CommittedWindowSlab): void {
    slab.entryCount--
    if (slab.entryCount > 0) return
    if (slab === this.current) this.used = 0
    else if (slab.bytes.length === SLAB_BYTES && this.empty.length < EMPTY_SLABS_MAX) this.empty.push(slab)
  }

  private largeSlab(length: number): CommittedWindowSlab {
    this.lastStart = 0
    return newSlab(length)
  }

  private slabFor(length: number): CommittedWindowSlab {
    let slab = this.current
    if (slab === null || this.used + length > slab.bytes.length) {
      slab = this.empty.pop() ?? newSlab(slab === null && length <= FIRST_SLAB_BYTES ? FIRST_SLAB_BYTES : SLAB_BYTES)
      this.current = slab
      this.used = 0
    }
    this.lastStart = this.used
    this.used += length
    return slab
  }
}

function newSlab(length: number): CommittedWindowSlab {
  return { bytes: new Uint8Array(length), entryCount: 0 }
}
