// The set of watched paths. Each has a numbered record, and is looked up by the hash of its bytes.

import { utf8Bytes, utf8Read } from '@tskeeper/protocol/server'
import { type ByteArea, byteAreaOf, hasSameBytes } from '../lib/byte-area.ts'
import { IntRecords } from '../lib/int-records.ts'
import type { PageMemory } from '../lib/page-memory.ts'
import { finalizePathHash, updatePathHash } from '../lib/path-hash.ts'
import { PathIndex } from '../lib/path-index.ts'
import { SlabStore } from '../lib/slab-store.ts'

const HASH = 0
/** A slab reference to the path's bytes. */
const REF = 1
const LENGTH = 2
/** The fields from this index on belong to `WatchStore`. */
export const WATCHED_PATH_FIELD_COUNT = 3

export class WatchedPaths {
  readonly records: IntRecords
  private readonly seed: number
  private readonly index = new PathIndex()
  private readonly slabs: SlabStore
  /** The result of `above`, reused between calls. */
  private readonly ancestors: number[] = []

  constructor(memory: PageMemory, seed: number, fieldCount: number) {
    this.records = new IntRecords(memory, fieldCount)
    this.slabs = new SlabStore(memory)
    this.seed = seed
  }

  get size(): number {
    return this.index.size
  }

  hasHash(hash: number): boolean {
    return this.index.first(hash) !== 0
  }

  /** Returns 0 if the path is not watched. */
  find(path: ByteArea, start: number, length: number): number {
    return this.findHashed(this.hashOf(path, start, length), path, start, length)
  }

  findText(path: string): number {
    const bytes = utf8Bytes(path)
    return this.find(byteAreaOf(bytes), 0, bytes.length)
  }

  private hashOf(path: ByteArea, start: number, length: number): number {
    return finalizePathHash(updatePathHash(this.seed, path.view, start, start + length))
  }

  private findHashed(hash: number, path: ByteArea, start: number, length: number): number {
    const { index } = this
    for (let entry = index.first(hash); entry !== 0; entry = index.next(hash)) {
      if (this.length(entry) === length && hasSameBytes(this.area(entry).view, this.start(entry), path.view, start, length))
        return entry
    }
    return 0
  }

  findOrAdd(path: ByteArea, start: number, length: number): number {
    const hash = this.hashOf(path, start, length)
    const found = this.findHashed(hash, path, start, length)
    if (found !== 0) return found
    const { records } = this
    const entry = records.allocate()
    records.set(entry, HASH, hash)
    records.set(entry, REF, this.slabs.put(path, start, length))
    records.set(entry, LENGTH, length)
    this.index.add(hash, entry)
    return entry
  }

  drop(entry: number): void {
    this.index.remove(this.hash(entry), entry)
    this.slabs.free(this.ref(entry), this.length(entry))
    this.records.free(entry)
  }

  /** The watched proper ancestors of the path, root first. The result is valid until the next call. */
  above(path: ByteArea, start: number, length: number): readonly number[] {
    this.ancestors.length = 0
    if (length === 1) return this.ancestors
    this.addAncestor(finalizePathHash(updatePathHash(this.seed, path.view, start, start + 1)), path, start, 1)
    let state = this.seed
    let from = start
    for (let at = start + 1; at < start + length; at++) {
      if (path.bytes[at] !== SLASH) continue
      state = updatePathHash(state, path.view, from, at)
      from = at
      this.addAncestor(finalizePathHash(state), path, start, at - start)
    }
    return this.ancestors
  }

  private addAncestor(hash: number, path: ByteArea, start: number, length: number): void {
    const entry = this.findHashed(hash, path, start, length)
    if (entry !== 0) this.ancestors.push(entry)
  }

  hash(entry: number): number {
    return this.records.get(entry, HASH)
  }

  /** The memory that holds the path's bytes, beginning at `start(entry)`. */
  area(entry: number): ByteArea {
    const ref = this.ref(entry)
    return ref === 0 ? EMPTY_AREA : this.slabs.chunk(ref)
  }

  start(entry: number): number {
    return this.slabs.offset(this.ref(entry))
  }

  length(entry: number): number {
    return this.records.get(entry, LENGTH)
  }

  text(entry: number): string {
    const start = this.start(entry)
    return utf8Read(this.area(entry).bytes, start, start + this.length(entry))
  }

  private ref(entry: number): number {
    return this.records.get(entry, REF) >>> 0
  }
}

const SLASH = 0x2f
const EMPTY_AREA = byteAreaOf(new Uint8Array(0))
