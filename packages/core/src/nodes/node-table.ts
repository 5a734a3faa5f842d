// Stores the node records; node-fields.ts has their layout. Nodes that have never changed use compact records (compact-node-table.ts),
// which are recognised by their numbers. The read methods accept both kinds.

import { assert, numberAt, setNumberAt } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { type ByteArea, byteAreaOf, copyBytes, copyInt64, copyInWords, hasSameBytes } from '../lib/byte-area.ts'
import type { MemoryLayoutChange, MemoryLayoutListener } from '../lib/page-memory.ts'
import { PageMemory } from '../lib/page-memory.ts'
import { RecordPages } from '../lib/record-pages.ts'
import { SlabStore } from '../lib/slab-store.ts'
import { CompactNodeTable, compactNodeBytes, fitsCompactRecord, isCompactNode } from './compact-node-table.ts'
import {
  CHILD_COUNT,
  CTIME,
  CVERSION,
  CZXID,
  DATA_LENGTH,
  DATA_REF,
  FLAG_BORROWED_PATH,
  FLAG_NULL_DATA,
  FLAGS,
  KIND,
  KIND_CONTAINER,
  KIND_EPHEMERAL,
  KIND_PERSISTENT,
  MTIME,
  MZXID,
  PARENT,
  PATH_HASH,
  PATH_LENGTH,
  PATH_REF,
  PERSISTED_CVERSION,
  PZXID,
  RECORD_BYTES,
  RECORD_WORDS,
  STAT_BYTES,
  VERSION,
} from './node-fields.ts'

/** Must equal `PAGE_SHIFT` in record-pages.ts. */
const PAGE_SHIFT = 12
const PAGE_RECORDS = 1 << PAGE_SHIFT
const RECORD_MASK = PAGE_RECORDS - 1
/** Space for the first page of each kind of record, and some blocks. */
const FIRST_CHUNK_BYTES = 1 << 20

/** The four link fields (parent, first child, both siblings) are adjacent. */
const WORDS_BEFORE_LINKS = PARENT / 4
const LINK_WORDS = 4

const SLASH = 0x2f

/** The longest path in bytes. Its length is stored in 16 bits. */
export const PATH_BYTES_MAX = 65535

/** The bytes of the record and blocks of a node with these lengths. `nameLength` is 0 for a node that cannot be compact. */
export function nodeBytes(pathLength: number, nameLength: number, dataLength: number): number {
  if (fitsCompactRecord(nameLength, dataLength)) return compactNodeBytes(nameLength, dataLength)
  return RECORD_BYTES + pathLength + dataLength
}

export class NodeTable {
  readonly slabs: SlabStore
  /** The records of nodes that were never changed. */
  readonly compact: CompactNodeTable
  /** The full records. Number 0 means no node. */
  readonly records: RecordPages
  private readonly pages: readonly DataView[]
  private readonly pageWords: readonly Int32Array[]

  constructor(memory: PageMemory = new PageMemory()) {
    this.slabs = new SlabStore(memory, FIRST_CHUNK_BYTES)
    this.compact = new CompactNodeTable(memory, this.slabs)
    this.records = new RecordPages(
      { part: 'nodes', recordBytes: RECORD_BYTES, firstNumber: 0, sparseCount: 0 },
      memory,
      this.slabs,
    )
    this.pages = this.records.views
    this.pageWords = this.records.words
  }

  /** Reports the current memory layout, so that a table in another thread can `adopt` it. */
  describe(notify: MemoryLayoutListener): void {
    this.records.describe(notify)
    this.compact.records.describe(notify)
    this.slabs.describe(notify)
  }

  /** Applies a change in another table's memory layout to this read-only table. */
  adopt(change: MemoryLayoutChange): void {
    if (change.part === 'nodes') this.records.adopt(change.number, change.page)
    else if (change.part === 'compact') this.compact.records.adopt(change.number, change.page)
    else if (change.part !== 'index') this.slabs.adopt(change)
  }

  /** The page that holds the node's full record, which begins at `offset(node)`. */
  page(node: number): DataView {
    return this.pages[node >>> PAGE_SHIFT] as DataView
  }

  offset(node: number): number {
    return (node & RECORD_MASK) * RECORD_BYTES
  }

  /** Allocates a zeroed full record. */
  allocate(): number {
    const node = this.records.allocate()
    this.blank(node)
    return node
  }

  /**
   * Whether a node with these lengths fits into freed memory, after `waitingCount` pending changes have each taken a share. `nameLength` is
   * 0 for a node that cannot be compact. Only a free record of the node's own kind, compact or full, counts. The pending view uses the
   * same free lists, so this check alone may pass for any number of nodes: see tree/freed-memory.ts.
   */
  hasFree(pathLength: number, nameLength: number, dataLength: number, waitingCount = 0): boolean {
    const { slabs, compact, records } = this
    if (fitsCompactRecord(nameLength, dataLength)) return compact.records.hasFree && slabs.hasFree(nameLength + dataLength)
    return records.hasFree && slabs.hasFree(pathLength) && slabs.hasFree(dataLength, waitingCount)
  }

  /** The bytes of the node's record and blocks. */
  bytesOf(node: number): number {
    if (isCompactNode(node)) return compactNodeBytes(this.compact.nameLength(node), this.compact.dataLength(node))
    return nodeBytes(this.pathLength(node), 0, this.getInt(node, DATA_LENGTH))
  }

  /** The bytes that the node gains by getting a full record. 0 if it has one. */
  expansionBytes(node: number): number {
    return isCompactNode(node) ? nodeBytes(this.pathLength(node), 0, this.compact.dataLength(node)) - this.bytesOf(node) : 0
  }

  /** Whether the node is ephemeral or a container. */
  isTransient(node: number): boolean {
    const kind = this.kind(node)
    return kind === KIND_EPHEMERAL || kind === KIND_CONTAINER
  }

  /**
   * Copies a full record to a new number, except for its links. The copy shares the original's slab references, which the caller
   * must fix.
   */
  duplicate(node: number): number {
    const copy = this.records.allocate()
    const source = this.words(node)
    const target = this.words(copy)
    const from = this.wordOffset(node)
    const to = this.wordOffset(copy)
    for (let i = 0; i < WORDS_BEFORE_LINKS; i++) target[to + i] = source[from + i] as number
    for (let i = WORDS_BEFORE_LINKS + LINK_WORDS; i < RECORD_WORDS; i++) target[to + i] = source[from + i] as number
    return copy
  }

  /** The node's page as 32-bit words in native byte order. The record begins at `wordOffset(node)`. */
  words(node: number): Int32Array {
    return this.pageWords[node >>> PAGE_SHIFT] as Int32Array
  }

  wordOffset(node: number): number {
    return (node & RECORD_MASK) * RECORD_WORDS
  }

  /** Frees the record, its path and its data. The record no longer matches any path. */
  free(node: number): void {
    if (isCompactNode(node)) {
      this.compact.free(node)
      return
    }
    const page = this.page(node)
    const at = this.offset(node)
    this.slabs.free(page.getUint32(at + PATH_REF), page.getUint16(at + PATH_LENGTH))
    this.slabs.free(page.getUint32(at + DATA_REF), page.getInt32(at + DATA_LENGTH))
    page.setUint16(at + PATH_LENGTH, 0)
    page.setInt32(at + PATH_HASH, 0)
    page.setUint32(at + PATH_REF, 0)
    page.setUint32(at + DATA_REF, 0)
    this.records.free(node)
  }

  /** Moves the record's own blocks out of chunks that are being evacuated. Returns the number of bytes moved. */
  evacuateBlocks(node: number): number {
    const pathBytes = this.hasFlag(node, FLAG_BORROWED_PATH) ? 0 : this.evacuateBlock(node, PATH_REF, this.pathLength(node))
    return pathBytes + this.evacuateBlock(node, DATA_REF, this.getInt(node, DATA_LENGTH))
  }

  private evacuateBlock(node: number, field: number, length: number): number {
    const ref = this.getUint(node, field)
    if (!this.slabs.isEvacuated(ref)) return 0
    this.setInt(node, field, this.slabs.move(ref, length))
    return length
  }

  /**
   * Copies a borrowed path out of a chunk that is being evacuated. Call it after `evacuateBlocks` for all records. Returns the
   * number of bytes copied.
   */
  evacuateBorrowedPath(node: number): number {
    if (!this.slabs.isEvacuated(this.getUint(node, PATH_REF))) return 0
    this.ownPath(node)
    return this.pathLength(node)
  }

  /** Replaces a pending record's borrowed path with its own copy. */
  ownPath(node: number): void {
    const ref = this.getUint(node, PATH_REF)
    this.setPath(node, this.slabs.chunk(ref), this.slabs.offset(ref), this.pathLength(node), this.getInt(node, PATH_HASH))
    this.setFlag(node, FLAG_BORROWED_PATH, false)
  }

  /** Zeroes the record without freeing its blocks. */
  blank(node: number): void {
    const at = this.wordOffset(node)
    const words = this.words(node)
    for (let i = 0; i < RECORD_WORDS; i++) words[at + i] = 0
  }

  /** Points the record at a path that is already in the slab store. */
  adoptPath(node: number, ref: number, length: number, hash: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    page.setUint32(at + PATH_REF, ref)
    page.setUint16(at + PATH_LENGTH, length)
    page.setInt32(at + PATH_HASH, hash)
  }

  getInt(node: number, field: number): number {
    if (isCompactNode(node)) return this.compact.getInt(node, field)
    return this.page(node).getInt32(this.offset(node) + field)
  }

  /** For a compact node, only the ACL, the links, the hash and the digest can be set. */
  setInt(node: number, field: number, value: number): void {
    if (isCompactNode(node)) {
      this.compact.setInt(node, field, value)
      return
    }
    this.page(node).setInt32(this.offset(node) + field, value)
  }

  getUint(node: number, field: number): number {
    if (isCompactNode(node)) return this.compact.getInt(node, field) >>> 0
    return this.page(node).getUint32(this.offset(node) + field)
  }

  /** Reads a zxid or time field. */
  getNumber(node: number, field: number): number {
    if (isCompactNode(node)) return this.compact.getNumber(node, field)
    return numberAt(this.page(node), this.offset(node) + field)
  }

  setNumber(node: number, field: number, value: number): void {
    setNumberAt(this.page(node), this.offset(node) + field, value)
  }

  getLong(node: number, field: number): bigint {
    // The only bigint fields are the owners, and a compact node has no owner.
    if (isCompactNode(node)) return 0n
    return this.page(node).getBigInt64(this.offset(node) + field)
  }

  setLong(node: number, field: number, value: bigint): void {
    this.page(node).setBigInt64(this.offset(node) + field, value)
  }

  /** Appends the data as a length-prefixed buffer, with length -1 for null. */
  writeData(node: number, out: ByteWriter): void {
    if (isCompactNode(node)) {
      this.writeCompactData(node, out)
      return
    }
    const page = this.page(node)
    const at = this.offset(node)
    const length = page.getInt32(at + DATA_LENGTH)
    out.ensure(4 + length + STAT_BYTES)
    if (length === 0) {
      out.writeInt((page.getUint8(at + FLAGS) & FLAG_NULL_DATA) === 0 ? 0 : -1)
      return
    }
    const ref = page.getUint32(at + DATA_REF)
    const { position } = out
    out.view.setInt32(position, length)
    copyBytes(this.slabs.chunk(ref), this.slabs.offset(ref), out, position + 4, length)
    out.position = position + 4 + length
  }

  /** Appends the Stat as clients see it: 68 bytes. */
  writeStat(node: number, out: ByteWriter): void {
    out.ensure(STAT_BYTES)
    if (isCompactNode(node)) this.compact.writeStat(node, out)
    else copyInWords(this.page(node), this.offset(node), out.view, out.position, STAT_BYTES)
    out.position += STAT_BYTES
  }

  kind(node: number): number {
    return isCompactNode(node) ? KIND_PERSISTENT : this.page(node).getUint8(this.offset(node) + KIND)
  }

  hasFlag(node: number, flag: number): boolean {
    if (isCompactNode(node)) return (this.compact.flags(node) & flag) !== 0
    return (this.page(node).getUint8(this.offset(node) + FLAGS) & flag) !== 0
  }

  setFlag(node: number, flag: number, isOn: boolean): void {
    const page = this.page(node)
    const at = this.offset(node) + FLAGS
    const flags = page.getUint8(at)
    // With the conditional inside the call's arguments, V8 would not compile the call into a plain store.
    const changed = isOn ? flags | flag : flags & ~flag
    page.setUint8(at, changed)
  }

  /** Copies the path into the slab store, and sets the record's path and hash. */
  setPath(node: number, source: ByteArea, start: number, length: number, hash: number): void {
    this.adoptPath(node, this.slabs.put(source, start, length), length, hash)
  }

  pathLength(node: number): number {
    if (isCompactNode(node)) return this.pathLength(this.compact.getInt(node, PARENT)) + 1 + this.compact.nameLength(node)
    return this.page(node).getUint16(this.offset(node) + PATH_LENGTH)
  }

  hasPath(node: number, path: DataView, start: number, length: number): boolean {
    if (isCompactNode(node)) return this.hasCompactPath(node, path, start, length)
    const page = this.page(node)
    const at = this.offset(node)
    if (page.getUint16(at + PATH_LENGTH) !== length) return false
    const ref = page.getUint32(at + PATH_REF)
    return hasSameBytes(this.slabs.chunk(ref).view, this.slabs.offset(ref), path, start, length)
  }

  /** Replaces the data with a copy of the bytes. `length` is -1 for null. */
  setData(node: number, source: ByteArea, start: number, length: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    const oldRef = page.getUint32(at + DATA_REF)
    const oldLength = page.getInt32(at + DATA_LENGTH)
    const newLength = length < 0 ? 0 : length
    if (this.slabs.fits(oldLength, newLength)) this.slabs.overwrite(oldRef, source, start, newLength)
    else page.setUint32(at + DATA_REF, this.slabs.replace(oldRef, oldLength, source, start, newLength))
    page.setInt32(at + DATA_LENGTH, newLength)
    this.setFlag(node, FLAG_NULL_DATA, length < 0)
  }

  /** Sets the zxids and times of a newly created full record. */
  setCreated(node: number, zxid: number, timeMs: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    setNumberAt(page, at + CZXID, zxid)
    copyInt64(page, at + CZXID, page, at + MZXID)
    copyInt64(page, at + CZXID, page, at + PZXID)
    setNumberAt(page, at + CTIME, timeMs)
    copyInt64(page, at + CTIME, page, at + MTIME)
  }

  /** Sets the version, mzxid and mtime of a full record after a setData. */
  setModified(node: number, version: number, zxid: number, timeMs: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    page.setInt32(at + VERSION, version)
    setNumberAt(page, at + MZXID, zxid)
    setNumberAt(page, at + MTIME, timeMs)
  }

  /** Sets the persisted cversion, the child count, and the cversion that clients see: `2 * persisted - childCount`. */
  setChildren(node: number, persistedCversion: number, childCount: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    page.setInt32(at + PERSISTED_CVERSION, persistedCversion)
    page.setInt32(at + CHILD_COUNT, childCount)
    page.setInt32(at + CVERSION, (2 * persistedCversion - childCount) | 0)
  }

  /** Updates a parent's Stat after the transaction `zxid` has deleted `goneCount` of its children. */
  loseChildren(node: number, goneCount: number, zxid: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    this.setChildren(node, page.getInt32(at + PERSISTED_CVERSION), page.getInt32(at + CHILD_COUNT) - goneCount)
    if (zxid > numberAt(page, at + PZXID)) setNumberAt(page, at + PZXID, zxid)
  }

  // --- paths and data of both kinds of record --------------------------------------------------

  /** Copies the path to `target` at `at`. The caller ensures space for `pathLength(node)` bytes. */
  copyPath(node: number, target: ByteArea, at: number): void {
    const own = isCompactNode(node) ? this.compact.nameLength(node) : this.pathLength(node)
    const ref = this.nameRef(node)
    if (!isCompactNode(node)) {
      copyBytes(this.slabs.chunk(ref), this.slabs.offset(ref), target, at, own)
      return
    }
    const parent = this.compact.getInt(node, PARENT)
    const parentLength = this.pathLength(parent)
    this.copyPath(parent, target, at)
    target.view.setUint8(at + parentLength, SLASH)
    copyBytes(this.slabs.chunk(ref), this.slabs.offset(ref), target, at + parentLength + 1, own)
  }

  /** Whether the node's path starts with `prefix`. The node must have a full record. */
  startsWith(node: number, prefix: ByteArea): boolean {
    const { length } = prefix.bytes
    if (this.pathLength(node) < length) return false
    const ref = this.nameRef(node)
    return hasSameBytes(this.slabs.chunk(ref).view, this.slabs.offset(ref), prefix.view, 0, length)
  }

  /** Appends the path as a string. */
  writePath(node: number, out: ByteWriter): void {
    const length = this.pathLength(node)
    out.writeInt(length)
    out.ensure(length)
    this.copyPath(node, out, out.position)
    out.position += length
  }

  /** A copy of the path. */
  pathBytes(node: number): Uint8Array {
    const bytes = new Uint8Array(this.pathLength(node))
    this.copyPath(node, byteAreaOf(bytes), 0)
    return bytes
  }

  /** Copies the data to `target` at `at`. The caller ensures space. */
  copyData(node: number, target: ByteArea, at: number): void {
    const length = this.getInt(node, DATA_LENGTH)
    if (length > 0) copyBytes(this.dataChunk(node), this.dataOffset(node), target, at, length)
  }

  /** The memory that holds the node's data, beginning at `dataOffset(node)`. The data must not be empty. */
  dataChunk(node: number): ByteArea {
    return this.slabs.chunk(isCompactNode(node) ? this.nameRef(node) : this.page(node).getUint32(this.offset(node) + DATA_REF))
  }

  dataOffset(node: number): number {
    if (isCompactNode(node)) return this.slabs.offset(this.nameRef(node)) + this.compact.nameLength(node)
    return this.slabs.offset(this.page(node).getUint32(this.offset(node) + DATA_REF))
  }

  /** Appends a child's name as a string. `prefixLength` is the length of the parent's path plus the slash. */
  writeName(node: number, prefixLength: number, out: ByteWriter): void {
    const ref = this.nameRef(node)
    const skipped = isCompactNode(node) ? 0 : prefixLength
    const length = this.nameLength(node, prefixLength)
    out.writeInt(length)
    out.ensure(length)
    copyBytes(this.slabs.chunk(ref), this.slabs.offset(ref) + skipped, out, out.position, length)
    out.position += length
  }

  /** Bytes of the name that `writeName` writes. */
  nameLength(node: number, prefixLength: number): number {
    // An I/O thread may read a record that has been reused for a shorter path. A negative length would move the writer back into
    // earlier replies.
    return Math.max(isCompactNode(node) ? this.compact.nameLength(node) : this.pathLength(node) - prefixLength, 0)
  }

  /** The block that starts with a compact node's name, or with a full record's path. */
  private nameRef(node: number): number {
    if (isCompactNode(node)) return this.compact.contentRef(node)
    return this.page(node).getUint32(this.offset(node) + PATH_REF)
  }

  // --- compact nodes ---------------------------------------------------------------------------

  /**
   * Fills the zeroed record `to` from a compact node. It sets the data length, but leaves the data, links and checksums to the
   * caller.
   */
  expand(node: number, to: number): void {
    assert(isCompactNode(node), 'the node to expand must be compact')
    this.compact.expand(node, this.page(to), this.offset(to))
    const length = this.pathLength(node)
    const ref = this.slabs.allocate(length)
    this.copyPath(node, this.slabs.chunk(ref), this.slabs.offset(ref))
    this.adoptPath(to, ref, length, this.compact.getInt(node, PATH_HASH))
  }

  private hasCompactPath(node: number, path: DataView, start: number, length: number): boolean {
    const parentLength = this.compact.parentLengthIn(node, path, start, length)
    return parentLength >= 0 && this.hasPath(this.compact.getInt(node, PARENT), path, start, parentLength)
  }

  private writeCompactData(node: number, out: ByteWriter): void {
    const length = this.compact.dataLength(node)
    out.ensure(4 + length + STAT_BYTES)
    if (length === 0) {
      out.writeInt((this.compact.flags(node) & FLAG_NULL_DATA) === 0 ? 0 : -1)
      return
    }
    const { position } = out
    out.view.setInt32(position, length)
    copyBytes(this.dataChunk(node), this.dataOffset(node), out, position + 4, length)
    out.position = position + 4 + length
  }
}
