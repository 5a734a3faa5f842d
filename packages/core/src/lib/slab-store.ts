// Stores paths and node data outside the JavaScript heap, in a few large arrays. With one array for each node, a full garbage collection
// of a large tree would pause the server for hundreds of milliseconds.
//
//   chunk (32 MiB):  | block | page of records | free block -> | block | hole | ... never used ... |
//
// Each block belongs to a size class. A freed block joins its chunk's free list for that class, which is linked through the blocks' first
// four bytes. A chunk with many holes can be evacuated: the owners move their blocks out, and the chunk is garbage collected. Each block
// larger than `SMALL_BYTES_MAX` has its own array.

import { assert } from '@tskeeper/protocol/basics'
import { type ByteArea, byteAreaOf, copyBytes, newByteArea } from './byte-area.ts'
import type { MemoryLayoutChange, MemoryLayoutListener, PageMemory } from './page-memory.ts'

/**
 * A reference to a block: an unsigned 32-bit number, 0 for none. Below `FIRST_LARGE` it is an address in 8-byte granules, which
 * covers 30 GiB of chunks. From there on it is the number of a large block.
 */
export type SlabRef = number

const GRANULE_SHIFT = 3
/** The first granule of a chunk is never allocated, because reference 0 means no block. */
const FIRST_OFFSET = 1 << GRANULE_SHIFT
/**
 * Chunks are 32 MiB, the size from which glibc's malloc always returns freed memory. Their unused part costs only address space.
 */
const CHUNK_SHIFT = 25
const CHUNK_BYTES = 1 << CHUNK_SHIFT
const CHUNK_GRANULES_SHIFT = CHUNK_SHIFT - GRANULE_SHIFT
const OFFSET_MASK = (1 << CHUNK_GRANULES_SHIFT) - 1
const FIRST_LARGE = 0xf0000000
const CHUNK_COUNT_MAX = FIRST_LARGE >>> CHUNK_GRANULES_SHIFT

/** The largest block that is allocated in a chunk. It leaves at most 1/8 of a chunk unused at the end. */
const SMALL_BYTES_MAX = 4 * 1024 * 1024
/** Longer blocks have finer size classes. They get their own arrays once `LONG_CHUNK_COUNT_MAX` chunks are in use. */
const LONG_BYTES = 64 * 1024
const LONG_CHUNK_COUNT_MAX = 256

/** Limits the extra memory of an evacuation: it copies at most one chunk, or this fraction of all used bytes. */
const MOVED_SHARE_MAX = 1 / 32
/** An evacuation visits every record, so it starts only if it frees at least this fraction of all used bytes. */
const GAINED_SHARE_MIN = 1 / 128

/** Size in bytes of each class, ascending; all are multiples of the granule. See `classOf`. */
const CLASS_BYTES: number[] = []
for (let size = 8; size <= 128; size += 8) CLASS_BYTES.push(size)
for (let base = 128; base < SMALL_BYTES_MAX; base *= 2) {
  const parts = base < LONG_BYTES ? 4 : 16
  for (let part = 1; part <= parts; part++) CLASS_BYTES.push(base + (base / parts) * part)
}

interface Chunk {
  readonly number: number
  readonly view: DataView
  /** First free block of each class, 0 for none. */
  readonly freeHeads: Uint32Array
  /** The start of the chunk's never-used part. */
  end: number
  /** The bytes below `end` that are not in use. */
  holeBytes: number
  isEvacuated: boolean
}

export class SlabStore {
  private readonly memory: PageMemory
  private readonly firstChunkBytes: number
  /** The memory of each chunk, by chunk number. A read-only store has only this and `large`. */
  private readonly areas: ByteArea[] = []
  private readonly chunks: (Chunk | null)[] = []
  /** For each size class, the chunks that have a free block of it. Blocks are allocated from the last one. */
  private donors: Chunk[][] = CLASS_BYTES.map(() => [])
  /** Large blocks by their numbers, and the numbers of those that were freed. */
  private readonly large: ByteArea[] = []
  private readonly freeLargeNumbers: number[] = []
  /** The chunk that new blocks are cut from. */
  private current: Chunk | null = null
  private chunkCount = 0
  /** The net increase in unused bytes (holes) since the last `beginEvacuation`. */
  private newHoleBytes = 0
  /** Bytes in blocks that are in use, rounding included. */
  usedBytes = 0

  /**
   * The first chunk is small, because the simulator starts thousands of servers and full chunks would dominate its garbage
   * collection.
   */
  constructor(memory: PageMemory, firstChunkBytes: number = 1 << 17) {
    this.memory = memory
    this.firstChunkBytes = firstChunkBytes
  }

  /** Allocates an uninitialized block. `length` must be at least 1. */
  allocate(length: number): SlabRef {
    if (length > SMALL_BYTES_MAX) return this.allocateLarge(length)
    const sizeClass = classOf(length)
    const size = CLASS_BYTES[sizeClass] as number
    const donors = this.donors[sizeClass] as Chunk[]
    if (donors.length === 0) {
      if (length > LONG_BYTES && this.chunkCount >= LONG_CHUNK_COUNT_MAX) return this.allocateLarge(length)
      this.usedBytes += size
      return this.cut(size)
    }
    const chunk = donors[donors.length - 1] as Chunk
    const ref = chunk.freeHeads[sizeClass] as number
    const next = chunk.view.getUint32(offsetOf(ref), true)
    chunk.freeHeads[sizeClass] = next
    if (next === 0) donors.pop()
    this.usedBytes += size
    this.countHoles(chunk, -size)
    return ref
  }

  /** Allocates never-used memory. It is zeroed, and no reader in another thread can hold a stale reference to it. */
  allocatePage(length: number): SlabRef {
    return this.cut(length)
  }

  /** Copies `source[start, start + length)` into a new block. Returns 0 if `length` is 0. */
  put(source: ByteArea, start: number, length: number): SlabRef {
    if (length === 0) return 0
    const ref = this.allocate(length)
    copyBytes(source, start, this.chunk(ref), offsetOf(ref), length)
    return ref
  }

  /** True when a block of `oldLength` bytes can hold `newLength` bytes in the same size class. */
  fits(oldLength: number, newLength: number): boolean {
    if (oldLength === 0 || newLength === 0) return false
    return oldLength === newLength || (oldLength <= LONG_BYTES && classOf(oldLength) === classOf(newLength))
  }

  /** Writes over a block in place; the length must fit. */
  overwrite(ref: SlabRef, source: ByteArea, start: number, length: number): void {
    copyBytes(source, start, this.chunk(ref), offsetOf(ref), length)
  }

  /**
   * Replaces a block of `oldLength` bytes. Shorter content must not need new memory, because a server that is out of memory still
   * accepts writes that shrink a node.
   */
  replace(ref: SlabRef, oldLength: number, source: ByteArea, start: number, length: number): SlabRef {
    if (length === 0 || oldLength === 0 || !this.shrink(ref, oldLength, length)) {
      this.free(ref, oldLength)
      return this.put(source, start, length)
    }
    this.overwrite(ref, source, start, length)
    return ref
  }

  /**
   * Shrinks a block in place, leaving a hole at its end. Returns false if the block is too short, or if a free block fits better.
   */
  private shrink(ref: SlabRef, oldLength: number, length: number): boolean {
    if (ref >= FIRST_LARGE || length > SMALL_BYTES_MAX) return false
    const sizeClass = classOf(length)
    const restBytes = (CLASS_BYTES[classOf(oldLength)] as number) - (CLASS_BYTES[sizeClass] as number)
    if (restBytes < 0 || (restBytes > 0 && (this.donors[sizeClass] as Chunk[]).length > 0)) return false
    this.usedBytes -= restBytes
    this.addHoles(ref, restBytes)
    return true
  }

  /** Frees a block. `length` is its current length. */
  free(ref: SlabRef, length: number): void {
    if (ref === 0) return
    if (ref >= FIRST_LARGE) {
      this.freeLarge(ref - FIRST_LARGE, length)
      return
    }
    const sizeClass = classOf(length)
    const size = CLASS_BYTES[sizeClass] as number
    const chunk = this.chunkOf(ref)
    this.usedBytes -= size
    this.countHoles(chunk, size)
    if (chunk.isEvacuated) return
    const head = chunk.freeHeads[sizeClass] as number
    assert(head !== ref, 'a block must not be freed twice')
    if (head === 0) (this.donors[sizeClass] as Chunk[]).push(chunk)
    chunk.view.setUint32(offsetOf(ref), head, true)
    chunk.freeHeads[sizeClass] = ref
  }

  /**
   * Whether a free block can hold `length` bytes. Above `LONG_BYTES`, there must be `waitingCount` more free blocks of that size class, one
   * for each pending write.
   */
  hasFree(length: number, waitingCount = 0): boolean {
    if (length === 0 || length > SMALL_BYTES_MAX) return length === 0
    const sizeClass = classOf(length)
    let skipped = length > LONG_BYTES ? waitingCount : 0
    for (const { freeHeads, view } of this.donors[sizeClass] as Chunk[])
      for (let ref = freeHeads[sizeClass] as number; ref !== 0; ref = view.getUint32(offsetOf(ref), true))
        if (skipped-- === 0) return true
    return false
  }

  /** The memory that holds the block; its bytes begin at `offset(ref)`. */
  chunk(ref: SlabRef): ByteArea {
    return (ref < FIRST_LARGE ? this.areas[ref >>> CHUNK_GRANULES_SHIFT] : this.large[ref - FIRST_LARGE]) as ByteArea
  }

  offset(ref: SlabRef): number {
    return offsetOf(ref)
  }

  private chunkOf(ref: SlabRef): Chunk {
    return this.chunks[ref >>> CHUNK_GRANULES_SHIFT] as Chunk
  }

  private cut(size: number): SlabRef {
    let chunk = this.current
    if (chunk === null || chunk.end + size > chunk.view.byteLength) chunk = this.beginChunk(FIRST_OFFSET + size)
    const ref = refOf(chunk.number, chunk.end)
    chunk.end += size
    return ref
  }

  private beginChunk(lengthMin: number): Chunk {
    if (this.chunkCount === CHUNK_COUNT_MAX) throw new Error(`the tree's chunks exceed ${CHUNK_COUNT_MAX * CHUNK_BYTES} bytes`)
    const isFirst = this.chunks.length === 0
    const area = this.memory.allocateAlone(Math.max(lengthMin, isFirst ? this.firstChunkBytes : this.chunkBytes()), lengthMin)
    const gap = this.chunks.indexOf(null)
    const number = gap < 0 ? this.chunks.length : gap
    const freeHeads = new Uint32Array(CLASS_BYTES.length)
    this.current = { number, view: area.view, freeHeads, end: FIRST_OFFSET, holeBytes: 0, isEvacuated: false }
    this.chunks[number] = this.current
    this.areas[number] = area
    this.chunkCount++
    this.memory.onChange?.({ part: 'chunks', number, page: area.view })
    return this.current
  }

  /** The size of a new chunk. The simulator overrides this and `sparseBytes`, so that even its small trees are compacted often. */
  chunkBytes(): number {
    return CHUNK_BYTES
  }

  /** A chunk with this many bytes of holes is sparse. Evacuating it copies at most three bytes for each byte freed. */
  sparseBytes(): number {
    return CHUNK_BYTES / 4
  }

  // --- evacuating: see tree/memory-compaction.ts --------------------------------------------------------

  /** Marks `bytes` of a block or page as unused, or as used again if negative. */
  addHoles(ref: SlabRef, bytes: number): void {
    this.countHoles(this.chunkOf(ref), bytes)
  }

  private countHoles(chunk: Chunk, bytes: number): void {
    chunk.holeBytes += bytes
    this.newHoleBytes = Math.max(0, this.newHoleBytes + bytes)
  }

  /** Whether enough holes have appeared to try `beginEvacuation`. */
  get hasNewHoles(): boolean {
    return this.newHoleBytes * 8 >= this.sparseBytes()
  }

  /**
   * Selects the emptiest sparse chunks for evacuation, and stops allocating from them. Returns false if that would free too
   * little.
   */
  beginEvacuation(): boolean {
    this.newHoleBytes = 0
    const sparse = this.chunks.filter((chunk): chunk is Chunk => chunk !== null && chunk.holeBytes >= this.sparseBytes())
    const gainedBytes = sparse.reduce((sum, { holeBytes }) => sum + holeBytes, 0)
    if (sparse.length === 0 || gainedBytes < this.usedBytes * GAINED_SHARE_MIN) return false
    let capacityBytes = Math.max(CHUNK_BYTES - this.sparseBytes(), this.usedBytes * MOVED_SHARE_MAX)
    for (const chunk of sparse.sort((one, other) => liveBytesOf(one) - liveBytesOf(other))) {
      capacityBytes -= liveBytesOf(chunk)
      chunk.isEvacuated = capacityBytes >= 0
    }
    this.donors = this.donors.map((chunks) => chunks.filter(({ isEvacuated }) => !isEvacuated))
    if (this.current?.isEvacuated === true) this.current = null
    return true
  }

  /** Whether this block or page is in a chunk that is being evacuated. */
  isEvacuated(ref: SlabRef): boolean {
    return ref !== 0 && ref < FIRST_LARGE && this.chunkOf(ref).isEvacuated
  }

  /** Moves a block and returns its new reference. The old location keeps its bytes until the evacuation ends. */
  move(ref: SlabRef, length: number): SlabRef {
    this.free(ref, length)
    return this.put(this.chunk(ref), offsetOf(ref), length)
  }

  movePage(ref: SlabRef, length: number): SlabRef {
    const moved = this.allocatePage(length)
    copyBytes(this.chunk(ref), offsetOf(ref), this.chunk(moved), offsetOf(moved), length)
    this.addHoles(ref, length)
    return moved
  }

  /** Releases the evacuated chunks. Other chunks may still be sparse, so `hasNewHoles` is true afterwards. */
  endEvacuation(): void {
    for (const chunk of this.chunks) {
      if (chunk?.isEvacuated !== true) continue
      assert(liveBytesOf(chunk) === 0, 'a chunk must be empty when it is dropped')
      this.chunks[chunk.number] = null
      this.areas[chunk.number] = NOTHING
      this.chunkCount--
      this.memory.onChange?.({ part: 'chunks', number: chunk.number, page: null })
    }
    this.newHoleBytes = this.sparseBytes()
  }

  // --- other threads -----------------------------------------------------------------------------

  /** See `NodeTable.describe` and `NodeTable.adopt`. */
  describe(notify: MemoryLayoutListener): void {
    for (const [number, area] of this.areas.entries())
      notify({ part: 'chunks', number, page: area === NOTHING ? null : area.view })
    for (const [number, { view }] of this.large.entries()) if (view.byteLength > 0) notify({ part: 'large', number, page: view })
  }

  adopt({ part, number, page }: Exclude<MemoryLayoutChange, { readonly part: 'index' }>): void {
    const areas = part === 'chunks' ? this.areas : this.large
    areas[number] = page === null ? NOTHING : byteAreaOf(new Uint8Array(page.buffer, page.byteOffset, page.byteLength))
  }

  // --- large blocks ------------------------------------------------------------------------------

  private allocateLarge(length: number): SlabRef {
    const number = this.freeLargeNumbers.pop() ?? this.large.length
    const area = this.memory.allocateAlone(length)
    this.large[number] = area
    this.memory.onChange?.({ part: 'large', number, page: area.view })
    this.usedBytes += length
    return FIRST_LARGE + number
  }

  private freeLarge(number: number, length: number): void {
    this.usedBytes -= length
    this.large[number] = NOTHING
    this.memory.onChange?.({ part: 'large', number, page: null })
    this.freeLargeNumbers.push(number)
  }
}

const NOTHING: ByteArea = newByteArea(0)

function liveBytesOf({ end, holeBytes }: Chunk): number {
  return end - FIRST_OFFSET - holeBytes
}

function refOf(chunk: number, offset: number): SlabRef {
  return ((chunk << CHUNK_GRANULES_SHIFT) | (offset >>> GRANULE_SHIFT)) >>> 0
}

function offsetOf(ref: SlabRef): number {
  return ref < FIRST_LARGE ? (ref & OFFSET_MASK) << GRANULE_SHIFT : 0
}

/** The size classes are 8, 16, ... 128, then four for each doubling, and sixteen for each doubling beyond `LONG_BYTES`. */
function classOf(length: number): number {
  if (length <= 128) return length <= 8 ? 0 : (length - 1) >>> 3
  // Each doubling of the length is divided into four classes. For example, the lengths 129..160 are class 16.
  const top = 31 - Math.clz32(length - 1)
  if (length > LONG_BYTES) return 52 + (top - 16) * 16 + (((length - 1) >>> (top - 4)) & 15)
  return 16 + (top - 7) * 4 + (((length - 1) >>> (top - 2)) & 3)
}
