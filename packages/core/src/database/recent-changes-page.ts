// One page of `RecentChanges`. A record describes one change, as a persistent watch would report it:
//
//    0 int length of the record    4 int EventType    8 double zxid    16 int ACL id    20 int ACL id of the parent
//   24 string path | buffer data, Stat (unless the node was deleted, or its data is too long)
//
// `WriteOutcomes` has pages of its own, with other records.

import { ByteWriter } from '@tskeeper/protocol/server'
import type { AclList } from '../acl/acl-table.ts'
import { finalizePathHash, updatePathHash } from '../lib/path-hash.ts'

export const ChangeRecordOffset = {
  LENGTH: 0,
  TYPE: 4,
  ZXID: 8,
  ACL_ID: 16,
  PARENT_ACL_ID: 20,
  PATH_LENGTH: 24,
  PATH: 28,
} as const

/** The size of a page, which is enough for a record with the longest path. */
export const CHANGE_PAGE_BYTES: number = 128 * 1024

/** The estimated memory of an ACL entry, without its strings. */
const ACL_ENTRY_BYTES = 100
const FILTER_BITS = 1 << 16
const SLASH = 0x2f

export class RecentChangesPage {
  readonly records: ByteWriter = new ByteWriter(CHANGE_PAGE_BYTES)
  /** The ACLs that the records refer to, except the open one. The ACL table may drop them when their nodes are deleted. */
  readonly acls: Map<number, AclList> = new Map()
  /** The estimated memory of `acls`, which counts towards the page's size. */
  aclBytes = 0
  /** The zxid of the newest record. */
  lastZxid = 0
  /**
   * A Bloom filter of the paths and their ancestors. After an election thousands of clients search the same pages, and most pages
   * have nothing for them. The first search fills the filter, so writes do not pay for it.
   */
  private filter: Uint8Array | null = null
  private filteredEnd = 0

  clear(): void {
    this.records.position = 0
    this.acls.clear()
    this.aclBytes = 0
    this.filter = null
    this.filteredEnd = 0
  }

  keepAcl(id: number, list: AclList): void {
    if (this.acls.has(id)) return
    this.acls.set(id, list)
    for (const entry of list) this.aclBytes += ACL_ENTRY_BYTES + entry.id.length
  }

  /** Returns false if no record concerns a node at or below a path with one of these hashes. */
  mayConcern(hashes: Iterable<number>, seed: number): boolean {
    const filter = this.updateFilter(seed)
    for (const hash of hashes) if (hasBit(filter, hash & 0xffff) && hasBit(filter, hash >>> 16)) return true
    return false
  }

  /** Calls `visit` with the hash and length of each prefix of the record's path, from the root down to the node itself. */
  eachPrefix(at: number, seed: number, visit: (hash: number, length: number) => void): void {
    const { bytes, view } = this.records
    const start = at + ChangeRecordOffset.PATH
    const length = view.getInt32(at + ChangeRecordOffset.PATH_LENGTH)
    let state = seed
    let hashed = 0
    for (let end = 1; end <= length; end++) {
      if (end > 1 && end < length && bytes[start + end] !== SLASH) continue
      state = updatePathHash(state, view, start + hashed, start + end)
      hashed = end
      visit(finalizePathHash(state), end)
    }
  }

  private updateFilter(seed: number): Uint8Array {
    this.filter ??= new Uint8Array(FILTER_BITS / 8)
    const { filter, records } = this
    const add = (hash: number): void => {
      setBit(filter, hash & 0xffff)
      setBit(filter, hash >>> 16)
    }
    for (; this.filteredEnd < records.position; this.filteredEnd += records.view.getInt32(this.filteredEnd))
      this.eachPrefix(this.filteredEnd, seed, add)
    return filter
  }
}

/** A bounded list of pages, which reuses its oldest page once it is full. */
export class PageRing {
  /** Oldest first. */
  readonly pages: RecentChangesPage[] = []
  private readonly countMax: number
  private readonly onEvict: (page: RecentChangesPage) => void
  private newest: RecentChangesPage | null = null

  /** `onEvict` receives a page before it is reused. */
  constructor(countMax: number, onEvict: (page: RecentChangesPage) => void) {
    this.countMax = countMax
    this.onEvict = onEvict
  }

  /** The page for a new record of `size` bytes. */
  pageWithSpace(size: number): RecentChangesPage {
    const { newest, pages } = this
    if (newest !== null && newest.records.position + newest.aclBytes + size <= CHANGE_PAGE_BYTES) return newest
    const page = (pages.length === this.countMax ? pages.shift() : null) ?? new RecentChangesPage()
    this.onEvict(page)
    page.clear()
    pages.push(page)
    this.newest = page
    return page
  }
}

function hasBit(bits: Uint8Array, index: number): boolean {
  return ((bits[index >>> 3] as number) & (1 << (index & 7))) !== 0
}

function setBit(bits: Uint8Array, index: number): void {
  bits[index >>> 3] = (bits[index >>> 3] as number) | (1 << (index & 7))
}
