// Numbered fixed-size records, in pages of 4,096. The pages are allocated in the chunks of a slab store, so compaction releases
// them together with paths and data. Each page has a free list, linked through the last four bytes of its free records.

import { assert } from '@tskeeper/protocol/basics'
import type { MemoryLayoutListener, PageMemory } from './page-memory.ts'
import type { SlabRef, SlabStore } from './slab-store.ts'

/** The node tables repeat this constant, because V8 does not inline constants from other modules. */
const PAGE_SHIFT = 12
const PAGE_RECORDS = 1 << PAGE_SHIFT
const RECORD_MASK = PAGE_RECORDS - 1

export interface RecordPageLayout {
  readonly part: 'nodes' | 'compact'
  readonly recordBytes: number
  /** The first record number, a multiple of `PAGE_RECORDS`. Number 0 is never allocated. */
  readonly firstNumber: number
  /** A page with at most this many records is emptied when its chunk is evacuated. 0 if records must keep their numbers. */
  readonly sparseCount: number
}

interface Page {
  readonly index: number
  ref: SlabRef
  words: Int32Array
  liveCount: number
  /** The records from this index on have never been allocated. */
  end: number
  /** The head of the page's free list; 0 for none. */
  firstFree: number
}

/** Replaces a released page, so that a stale node number resolves to a record without a path. This page is never written. */
const NO_PAGE = new DataView(new ArrayBuffer(PAGE_RECORDS * 128))

export class RecordPages {
  /** The pages, by page index. */
  readonly views: DataView[] = []
  /** The same pages in words, for moving whole records. */
  readonly words: Int32Array[] = []
  private readonly kind: RecordPageLayout
  private readonly memory: PageMemory
  private readonly slabs: SlabStore
  private readonly pages: (Page | null)[] = []
  /** The pages that are not full. Records are allocated from the last one. */
  private readonly open: Page[] = []
  private readonly pageBytes: number
  /** The minimum number of bytes freed by emptying a sparse page. The slab store counts them as reclaimable space (a hole). */
  private readonly sparseBytes: number

  constructor(kind: RecordPageLayout, memory: PageMemory, slabs: SlabStore) {
    this.kind = kind
    this.memory = memory
    this.slabs = slabs
    this.pageBytes = PAGE_RECORDS * kind.recordBytes
    this.sparseBytes = (PAGE_RECORDS - kind.sparseCount) * kind.recordBytes
  }

  get hasFree(): boolean {
    return this.open.length > 0
  }

  /** A reused record keeps its old content, except for zeros in its last four bytes. A new record is all zeros. */
  allocate(): number {
    const { open } = this
    if (open.length === 0) this.addPage()
    const page = open[open.length - 1] as Page
    const record = page.firstFree === 0 ? this.takeNew(page) : this.takeFree(page)
    if (page.liveCount++ === this.kind.sparseCount || page.liveCount === PAGE_RECORDS) this.filled(page)
    return record
  }

  private takeNew(page: Page): number {
    return this.firstOf(page.index) + page.end++
  }

  private takeFree(page: Page): number {
    const { words, firstFree } = page
    const link = this.linkOf(firstFree)
    page.firstFree = words[link] as number
    words[link] = 0
    return firstFree
  }

  /** The page has become full, or is no longer sparse. A separate method keeps `allocate` small enough for V8 to inline. */
  private filled(page: Page): void {
    if (page.liveCount === PAGE_RECORDS) this.open.pop()
    else this.slabs.addHoles(page.ref, -this.sparseBytes)
  }

  free(record: number): void {
    const page = this.pages[(record - this.kind.firstNumber) >>> PAGE_SHIFT] as Page
    assert(page.liveCount > 0 && record !== page.firstFree, 'a record must not be freed twice')
    page.words[this.linkOf(record)] = page.firstFree
    page.firstFree = record
    if (page.liveCount-- === PAGE_RECORDS || page.liveCount === this.kind.sparseCount) this.drained(page)
  }

  /** The page has become sparse, or is no longer full. */
  private drained(page: Page): void {
    if (page.liveCount === this.kind.sparseCount) this.slabs.addHoles(page.ref, this.sparseBytes)
    else this.open.push(page)
  }

  private linkOf(record: number): number {
    return ((((record & RECORD_MASK) + 1) * this.kind.recordBytes) >>> 2) - 1
  }

  /** The number of the page's first record. */
  firstOf(index: number): number {
    return this.kind.firstNumber + index * PAGE_RECORDS
  }

  /** An upper bound, exclusive, for the numbers of the page's records in use. */
  endOf(index: number): number {
    const page = this.pages[index]
    return this.firstOf(index) + (page && page.liveCount > 0 ? page.end : 0)
  }

  private addPage(): void {
    const gap = this.pages.indexOf(null)
    const index = gap < 0 ? this.pages.length : gap
    const ref = this.slabs.allocatePage(this.pageBytes)
    const page: Page = { index, ref, words: this.place(index, ref), liveCount: 0, end: 0, firstFree: 0 }
    this.pages[index] = page
    this.open.push(page)
    this.slabs.addHoles(page.ref, this.sparseBytes)
    if (this.firstOf(index) === 0) this.allocate()
  }

  private place(index: number, ref: SlabRef): Int32Array {
    const { buffer, byteOffset } = this.slabs.chunk(ref).view
    const view = new DataView(buffer, byteOffset + this.slabs.offset(ref), this.pageBytes)
    this.adopt(index, view)
    this.announce(index, view)
    return this.words[index] as Int32Array
  }

  private announce(index: number, page: DataView | null): void {
    this.memory.onChange?.({ part: this.kind.part, number: index, page })
  }

  /**
   * Moves the page out of its chunk if that chunk is being evacuated, and returns the number of bytes moved. A sparse page is
   * dropped instead of copied: `vacate` is called with each record number that may be in use, and must move and free that record.
   */
  evacuate(index: number, vacate: (record: number) => void): number {
    const { slabs, pageBytes } = this
    const page = this.pages[index]
    if (!page || !slabs.isEvacuated(page.ref)) return 0
    if (page.liveCount > this.kind.sparseCount) {
      page.ref = slabs.movePage(page.ref, pageBytes)
      page.words = this.place(index, page.ref)
      return pageBytes
    }
    const movedBytes = page.liveCount * this.kind.recordBytes
    this.open.splice(this.open.indexOf(page), 1)
    for (let record = this.firstOf(index); record < this.endOf(index); record++) vacate(record)
    assert(page.liveCount === 0, 'a page must be empty when it is dropped')
    slabs.addHoles(page.ref, pageBytes - this.sparseBytes)
    this.pages[index] = null
    this.adopt(index, null)
    this.announce(index, null)
    return movedBytes
  }

  /** See `NodeTable.describe` and `NodeTable.adopt`. */
  describe(notify: MemoryLayoutListener): void {
    for (const [number, page] of this.views.entries())
      notify({ part: this.kind.part, number, page: page === NO_PAGE ? null : page })
  }

  adopt(index: number, page: DataView | null): void {
    const view = page ?? NO_PAGE
    this.views[index] = view
    this.words[index] = new Int32Array(view.buffer, view.byteOffset, this.pageBytes / 4)
  }
}
