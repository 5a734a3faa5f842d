// Finds the events that a client's persistent watches have missed, and encodes them as the protocol's `watch-resumption.ts`
// defines.

import { type ByteWriter, EventType, REPLY_HEADER_SIZE, RESUMPTION_BYTES_MAX, utf8Bytes } from '@tskeeper/protocol/server'
import { type AclList, OPEN_ACL_ID } from '../acl/acl-table.ts'
import { type ByteArea, byteAreaOf, hasSameBytes, writeSlice } from '../lib/byte-area.ts'
import { finalizePathHash, updatePathHash } from '../lib/path-hash.ts'
import { ACL_ID, CZXID, MZXID } from '../nodes/node-fields.ts'
import { CONFIG_PATH } from '../tree/reserved-paths.ts'
import type { Database } from './database.ts'
import { ChangeRecordOffset, type RecentChangesPage } from './recent-changes-page.ts'

/** Once the reply has this size, further events omit their node's value, to leave space for the remaining events. */
const VALUE_BYTES_MAX = RESUMPTION_BYTES_MAX / 2
const SLASH = 0x2f

export interface ResumedWatches {
  readonly sessionId: bigint
  /** The client has all events up to this zxid. */
  readonly since: number
  readonly persistent: readonly string[]
  readonly recursive: readonly string[]
  readonly mayRead: (acl: AclList) => boolean
}

interface WatchedPath extends ByteArea {
  readonly isRecursive: boolean
}

/** The search for one client's missed events. */
export class MissedEventsWriter {
  /** The number of pages searched so far. */
  pageCount = 0
  private readonly database: Database
  private readonly watches: ResumedWatches
  private readonly out: ByteWriter
  private readonly begin: number
  private readonly byHash = new Map<number, WatchedPath[]>()
  /** Caches `mayRead` by ACL id. */
  private readonly verdicts = new Map<number, boolean>()
  /** The path hashes of the events already written to the reply. */
  private readonly written = new Set<number>()
  /**
   * Set if an ACL change makes the missed events unusable. Either the client can no longer read the node of an event, or it can
   * now read a value but was not allowed to get that value's event.
   */
  private isWithdrawn = false

  constructor(database: Database, watches: ResumedWatches, out: ByteWriter) {
    this.database = database
    this.watches = watches
    this.out = out
    this.begin = out.position
    for (const path of new Set(watches.persistent)) this.add(path, false)
    for (const path of new Set(watches.recursive)) this.add(path, true)
  }

  /**
   * Writes all events, or nothing. Returns false if some changes are no longer recorded or readable, if the reply would be too
   * long, or if the search needs more than `pageCountMax` pages.
   */
  write(pageCountMax: number): boolean {
    const { database, watches, out } = this
    if (!database.hasChangesAfter(watches.since, watches.sessionId) || this.missesConfig()) return false
    out.writeNumber(database.lastZxid)
    for (const page of database.recent.pages) {
      if (page.lastZxid <= watches.since || !page.mayConcern(this.byHash.keys(), database.options.hashSeed)) continue
      if (this.pageCount + 1 <= pageCountMax && this.writePage(page)) continue
      out.position = this.begin
      return false
    }
    return true
  }

  private add(path: string, isRecursive: boolean): void {
    const { bytes, view } = byteAreaOf(utf8Bytes(path))
    const hash = finalizePathHash(updatePathHash(this.database.options.hashSeed, view, 0, bytes.length))
    this.byHash.set(hash, [...(this.byHash.get(hash) ?? []), { bytes, view, isRecursive }])
  }

  /** Whether the client missed a change of the config node. Servers update it outside the zxid order, so it cannot be replayed. */
  private missesConfig(): boolean {
    const { database } = this
    const { persistent, recursive, since } = this.watches
    const isWatched =
      persistent.includes(CONFIG_PATH) || recursive.some((path) => path === '/' || `${CONFIG_PATH}/`.startsWith(`${path}/`))
    return isWatched && database.tree.nodes.getNumber(database.find(CONFIG_PATH), MZXID) > since
  }

  /** Returns false if the reply has become too long, or must not be sent. */
  private writePage(page: RecentChangesPage): boolean {
    this.pageCount++
    const { view, position: end } = page.records
    for (let at = 0; at < end; at += view.getInt32(at + ChangeRecordOffset.LENGTH))
      if (view.getFloat64(at + ChangeRecordOffset.ZXID) > this.watches.since) this.writeChange(page, at)
    return !this.isWithdrawn && REPLY_HEADER_SIZE + this.out.position - this.begin <= RESUMPTION_BYTES_MAX
  }

  /** The same events as `WatchTable` sends: one for the node, then one for the children of its parent. */
  private writeChange(page: RecentChangesPage, at: number): void {
    const { view } = page.records
    const length = view.getInt32(at + ChangeRecordOffset.PATH_LENGTH)
    const found = { isNodeWatched: false, isTreeWatched: false, watchedParentLength: 0, hash: 0, parentHash: 0 }
    page.eachPrefix(at, this.database.options.hashSeed, (hash, prefixLength) => {
      found.parentHash = found.hash
      found.hash = hash
      if (prefixLength < length) found.watchedParentLength = 0
      const paths = this.byHash.get(hash)
      if (paths === undefined) return
      for (const path of paths) {
        if (path.bytes.length !== prefixLength || !hasSameBytes(path.view, 0, view, at + ChangeRecordOffset.PATH, prefixLength))
          continue
        if (path.isRecursive) found.isTreeWatched = true
        else if (prefixLength === length) found.isNodeWatched = true
        else found.watchedParentLength = prefixLength
      }
    })
    const type = view.getInt32(at + ChangeRecordOffset.TYPE)
    if (!this.mayRead(page, view.getInt32(at + ChangeRecordOffset.ACL_ID))) {
      // A deletion carries the node's last ACL.
      if (type === EventType.nodeDeleted && this.written.has(found.hash)) this.isWithdrawn = true
      if (found.isNodeWatched && this.isValueReadableNow(page, at, length)) this.isWithdrawn = true
    } else if (found.isNodeWatched || found.isTreeWatched) {
      this.written.add(found.hash)
      this.writeEvent(page, at, type, length, found.isNodeWatched && this.mayHaveValue(page, at, length))
    }
    if (found.watchedParentLength === 0 || type === EventType.nodeDataChanged) return
    if (!this.mayRead(page, view.getInt32(at + ChangeRecordOffset.PARENT_ACL_ID))) return
    this.written.add(found.parentHash)
    this.writeEvent(page, at, EventType.nodeChildrenChanged, found.watchedParentLength, false)
  }

  private writeEvent(page: RecentChangesPage, at: number, type: number, pathLength: number, hasValue: boolean): void {
    const { records } = page
    const { tree } = this.database
    const node = tree.find(records.view, at + ChangeRecordOffset.PATH, pathLength)
    if (node !== 0 && !this.mayRead(page, tree.nodes.getInt(node, ACL_ID))) this.isWithdrawn = true
    const { out } = this
    out.writeInt(type)
    out.writeNumber(records.view.getFloat64(at + ChangeRecordOffset.ZXID))
    out.writeInt(pathLength)
    writeSlice(out, records, at + ChangeRecordOffset.PATH, pathLength)
    out.writeBoolean(hasValue)
    const valueAt = ChangeRecordOffset.PATH + pathLength
    if (hasValue) writeSlice(out, records, at + valueAt, records.view.getInt32(at + ChangeRecordOffset.LENGTH) - valueAt)
  }

  /** Whether this change wrote the node's present value, and the client may now read it. */
  private isValueReadableNow(page: RecentChangesPage, at: number, pathLength: number): boolean {
    const { view } = page.records
    const { tree } = this.database
    const node = tree.find(view, at + ChangeRecordOffset.PATH, pathLength)
    if (node === 0 || tree.nodes.getNumber(node, MZXID) !== view.getFloat64(at + ChangeRecordOffset.ZXID)) return false
    return this.mayRead(page, tree.nodes.getInt(node, ACL_ID))
  }

  private mayHaveValue(page: RecentChangesPage, at: number, pathLength: number): boolean {
    const { view } = page.records
    if (view.getInt32(at + ChangeRecordOffset.LENGTH) === ChangeRecordOffset.PATH + pathLength) return false
    if (this.out.position - this.begin > VALUE_BYTES_MAX) return false
    // For a deleted node, check the ACL of the nearest existing ancestor. A node created after the change is a different node.
    const { tree } = this.database
    const zxid = view.getFloat64(at + ChangeRecordOffset.ZXID)
    for (let length = pathLength; ; length--) {
      if (length > 0 && length < pathLength && view.getUint8(at + ChangeRecordOffset.PATH + length) !== SLASH) continue
      const node = tree.find(view, at + ChangeRecordOffset.PATH, length)
      if (node === 0) continue
      if (!this.mayRead(page, tree.nodes.getInt(node, ACL_ID))) return false
      if (length <= 1 || tree.nodes.getNumber(node, CZXID) <= zxid) return true
    }
  }

  private mayRead(page: RecentChangesPage, aclId: number): boolean {
    if (aclId === OPEN_ACL_ID) return true
    const verdict = this.verdicts.get(aclId) ?? this.watches.mayRead(page.acls.get(aclId) ?? this.database.acls.list(aclId))
    this.verdicts.set(aclId, verdict)
    return verdict
  }
}
