// Most nodes of a large tree never change after their creation. Their Stat is one zxid, one time and zeros, and their path follows from
// the parent's. Such a node has a compact record of 48 bytes and one block for name and data, instead of 128 bytes and two blocks. Its
// first change expands it to a full record.
//
//    0  czxid, mzxid and pzxid    8  ctime and mtime   16  ACL id   20  hash of the path
//   24  name and data, a slab reference   28  length of the data (16 bits)   30  length of the name (8 bits)  31  flags (8 bits)
//   32  parent  36  next sibling  40  previous sibling  (node numbers, 0: none)   44  the node's digest
//
// A compact node is persistent, has no children, counts in the tree digest, and its parent has a full record. Its number is
// at least `FIRST_COMPACT`.

import { assert, numberAt, setNumberAt } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { type ByteArea, copyBytes, copyInt64, copyInWords, hasSameBytes } from '../lib/byte-area.ts'
import type { PageMemory } from '../lib/page-memory.ts'
import { RecordPages } from '../lib/record-pages.ts'
import type { SlabStore } from '../lib/slab-store.ts'
import { unchangedNodeDigest } from './node-digest.ts'
import {
  ACL_ID,
  CHILD_COUNT,
  CTIME,
  CZXID,
  DATA_LENGTH,
  DIGEST,
  FLAG_IN_DIGEST,
  FLAG_NULL_DATA,
  FLAGS,
  MTIME,
  MZXID,
  NEXT_SIBLING,
  PARENT,
  PATH_HASH,
  PREVIOUS_SIBLING,
  PZXID,
  VERSION,
} from './node-fields.ts'

const SLASH = 0x2f
/** Must equal `PAGE_SHIFT` in record-pages.ts. */
const PAGE_SHIFT = 12
const PAGE_RECORDS = 1 << PAGE_SHIFT
const RECORD_MASK = PAGE_RECORDS - 1

const RECORD_BYTES = 48
const ZXID = 0
const TIME = 8
const ACL = 16
const OWN_HASH = 20
const CONTENT_REF = 24
const DATA_BYTES = 28
const NAME_BYTES = 30
const RETAINED_FLAGS = 31
const PARENT_NODE = 32
const NEXT = 36
const PREVIOUS = 40
const OWN_DIGEST = 44

/** The longest name of a compact node, in bytes. */
const NAME_BYTES_MAX = 255
/** The size limit for name plus data. Expanding a node copies both, and a compact record would save little on a larger node. */
const CONTENT_BYTES_MAX = 512

/** Node numbers from here on belong to compact records. That leaves a billion numbers for each kind of record. */
const FIRST_COMPACT = 0x40000000

export function isCompactNode(node: number): boolean {
  return node >= FIRST_COMPACT
}

/** Whether a node with these lengths can be compact. `dataLength` is -1 for null data. */
export function fitsCompactRecord(nameLength: number, dataLength: number): boolean {
  return nameLength > 0 && nameLength <= NAME_BYTES_MAX && nameLength + dataLength <= CONTENT_BYTES_MAX
}

/** The bytes of a compact node's record and block. */
export function compactNodeBytes(nameLength: number, dataLength: number): number {
  return RECORD_BYTES + nameLength + dataLength
}

export class CompactNodeTable {
  readonly records: RecordPages
  private readonly pages: readonly DataView[]
  private readonly slabs: SlabStore

  constructor(memory: PageMemory, slabs: SlabStore) {
    const kind = {
      part: 'compact',
      recordBytes: RECORD_BYTES,
      firstNumber: FIRST_COMPACT,
      sparseCount: PAGE_RECORDS / 2,
    } as const
    this.records = new RecordPages(kind, memory, slabs)
    this.pages = this.records.views
    this.slabs = slabs
  }

  /** The page that holds the node's record, which begins at `offset(node)`. */
  private page(node: number): DataView {
    return this.pages[(node - FIRST_COMPACT) >>> PAGE_SHIFT] as DataView
  }

  private offset(node: number): number {
    return (node & RECORD_MASK) * RECORD_BYTES
  }

  /** Allocates a node without links. `dataLength` is -1 for null data. */
  add(
    source: ByteArea,
    nameStart: number,
    nameLength: number,
    dataStart: number,
    dataLength: number,
    zxid: number,
    timeMs: number,
  ): number {
    const size = dataLength < 0 ? 0 : dataLength
    const node = this.records.allocate()
    const page = this.page(node)
    const at = this.offset(node)
    const ref = this.slabs.allocate(nameLength + size)
    const chunk = this.slabs.chunk(ref)
    const chunkAt = this.slabs.offset(ref)
    copyBytes(source, nameStart, chunk, chunkAt, nameLength)
    copyBytes(source, dataStart, chunk, chunkAt + nameLength, size)
    setNumberAt(page, at + ZXID, zxid)
    setNumberAt(page, at + TIME, timeMs)
    page.setUint32(at + CONTENT_REF, ref)
    page.setUint16(at + DATA_BYTES, size)
    page.setUint8(at + NAME_BYTES, nameLength)
    page.setUint8(at + RETAINED_FLAGS, FLAG_IN_DIGEST | (dataLength < 0 ? FLAG_NULL_DATA : 0))
    return node
  }

  /** Frees the record and its block. */
  free(node: number): void {
    this.slabs.free(this.contentRef(node), this.nameLength(node) + this.dataLength(node))
    this.freeRecord(node)
  }

  /** Frees the record but not its block, which another record has taken over. */
  freeRecord(node: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    for (let i = 0; i < RECORD_BYTES; i += 4) page.setInt32(at + i, 0)
    this.records.free(node)
  }

  /** Copies the record to a new number. Both records refer to the same block. */
  duplicate(node: number): number {
    const copy = this.records.allocate()
    copyInWords(this.page(node), this.offset(node), this.page(copy), this.offset(copy), RECORD_BYTES)
    return copy
  }

  /** Moves the record's block if its chunk is being evacuated. Returns the number of bytes moved. */
  evacuateBlock(node: number): number {
    const ref = this.contentRef(node)
    if (!this.slabs.isEvacuated(ref)) return 0
    const length = this.nameLength(node) + this.dataLength(node)
    this.page(node).setUint32(this.offset(node) + CONTENT_REF, this.slabs.move(ref, length))
    return length
  }

  /** The block that holds the name, followed by the data. */
  contentRef(node: number): number {
    return this.page(node).getUint32(this.offset(node) + CONTENT_REF)
  }

  nameLength(node: number): number {
    return this.page(node).getUint8(this.offset(node) + NAME_BYTES)
  }

  dataLength(node: number): number {
    return this.page(node).getUint16(this.offset(node) + DATA_BYTES)
  }

  flags(node: number): number {
    return this.page(node).getUint8(this.offset(node) + RETAINED_FLAGS)
  }

  /** Reads a field by its offset in a full record. Fields that a compact record lacks are 0. */
  getInt(node: number, field: number): number {
    if (field === DATA_LENGTH) return this.dataLength(node)
    const fieldOffset = fieldOffsetOf(field)
    return fieldOffset < 0 ? 0 : this.page(node).getInt32(this.offset(node) + fieldOffset)
  }

  /** Only the ACL, the links, the hash and the digest can be set. */
  setInt(node: number, field: number, value: number): void {
    const fieldOffset = fieldOffsetOf(field)
    assert(fieldOffset >= 0, 'a compact node must be expanded before this field is changed')
    this.page(node).setInt32(this.offset(node) + fieldOffset, value)
  }

  /** Reads a zxid or time field by its offset in a full record. */
  getNumber(node: number, field: number): number {
    return numberAt(this.page(node), this.offset(node) + (field === CTIME || field === MTIME ? TIME : ZXID))
  }

  /**
   * If the path ends with a slash and this node's name, returns the length of the part before the slash. Otherwise returns -1, as
   * it always does for a freed record.
   */
  parentLengthIn(node: number, path: DataView, start: number, length: number): number {
    const nameLength = this.nameLength(node)
    const slash = length - nameLength - 1
    if (nameLength === 0 || slash < 0 || path.getUint8(start + slash) !== SLASH) return -1
    const ref = this.contentRef(node)
    return hasSameBytes(this.slabs.chunk(ref).view, this.slabs.offset(ref), path, start + slash + 1, nameLength) ? slash : -1
  }

  /** Writes the Stat at `out.position`. The caller ensures space and advances the position. */
  writeStat(node: number, out: ByteWriter): void {
    const page = this.page(node)
    const at = this.offset(node)
    const { view, position } = out
    copyInt64(page, at + ZXID, view, position + CZXID)
    copyInt64(page, at + ZXID, view, position + MZXID)
    copyInt64(page, at + TIME, view, position + CTIME)
    copyInt64(page, at + TIME, view, position + MTIME)
    for (let i = VERSION; i < DATA_LENGTH; i += 4) view.setInt32(position + i, 0)
    view.setInt32(position + DATA_LENGTH, page.getUint16(at + DATA_BYTES))
    view.setInt32(position + CHILD_COUNT, 0)
    copyInt64(page, at + ZXID, view, position + PZXID)
  }

  /** Fills the zeroed full record at `toAt`, except for its path, links, checksums and data reference. */
  expand(node: number, to: DataView, toAt: number): void {
    const page = this.page(node)
    const at = this.offset(node)
    copyInt64(page, at + ZXID, to, toAt + CZXID)
    copyInt64(page, at + ZXID, to, toAt + MZXID)
    copyInt64(page, at + ZXID, to, toAt + PZXID)
    copyInt64(page, at + TIME, to, toAt + CTIME)
    copyInt64(page, at + TIME, to, toAt + MTIME)
    to.setInt32(toAt + ACL_ID, page.getInt32(at + ACL))
    to.setInt32(toAt + DATA_LENGTH, page.getUint16(at + DATA_BYTES))
    to.setUint8(toAt + FLAGS, page.getUint8(at + RETAINED_FLAGS))
    to.setInt32(toAt + DIGEST, page.getInt32(at + OWN_DIGEST))
  }

  /** Computes the node's digest from the CRC of its path and data. */
  digest(node: number, contentCrc: number): number {
    const at = this.offset(node)
    return unchangedNodeDigest(contentCrc, this.page(node), at + ZXID, at + TIME)
  }
}

/** Maps a field's offset in a full record to its offset in a compact record. Returns -1 if a compact record lacks the field. */
function fieldOffsetOf(field: number): number {
  switch (field) {
    case NEXT_SIBLING:
      return NEXT
    case PREVIOUS_SIBLING:
      return PREVIOUS
    case PARENT:
      return PARENT_NODE
    case ACL_ID:
      return ACL
    case PATH_HASH:
      return OWN_HASH
    case DIGEST:
      return OWN_DIGEST
    default:
      return -1
  }
}
