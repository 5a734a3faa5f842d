// The table of distinct ACLs. Most nodes share a few ACLs, so a node stores only an id, and the table stores each ACL once with a
// reference count. Ids are local to one server, and a table never reuses one. Snapshots contain the table.
//
// A fuzzy snapshot can lack a node's ACL, if the node got it after the table was copied. Replaying the log restores the ACL.
// Until then the node has `MISSING_ACL_ID`, which denies all access.

import { assert } from '@tskeeper/protocol/basics'
import { type Acl, isOpenAcl, OPEN_ACL } from '@tskeeper/protocol/server'
import { digestScheme } from './digest-scheme.ts'

/** The ACL of a node. Two lists are equal if they have the same entries in the same order. */
export type AclList = readonly Acl[]

/** The id of the ACL that grants everything to everyone. The table neither stores nor counts it. */
export const OPEN_ACL_ID = -1
/** The id for a restored node whose ACL is missing from the snapshot. Only a super user can access the node. */
export const MISSING_ACL_ID = -2

/** The highest ACL id. Node records store it as a signed 32-bit number, whose maximum is reserved for `PLACEHOLDER_ACL`. */
const ID_MAX = 0x7ffffffe
/** A table loaded from a snapshot is renumbered if it has a higher id than this. Otherwise ids would grow forever. */
const RETAINED_ID_MAX = 2 ** 30

/** At most this many `digest` users are indexed, because a `Map` throws at 2^24 keys. */
const DIGEST_USERS_MAX = 2 ** 23

const missingAclList: AclList = [{ perms: 0, scheme: 'world', id: 'anyone' }]

/**
 * Replaces a missing ACL in the snapshots that we write, because Apache's server fails on an id that is not in the table. It
 * denies all access, and no client can set it.
 */
export const PLACEHOLDER_ACL: AclList = [{ perms: 0, scheme: 'world', id: 'missing' }]

export function isPlaceholderAcl(list: AclList): boolean {
  return isEqual(list, PLACEHOLDER_ACL)
}

interface AclEntry {
  id: number
  readonly list: AclList
  readonly key: string
  /** Nodes that refer to this list; 0 only between `restore` and `dropUnreferenced`. */
  referenceCount: number
}

/** A list with its id, as a snapshot stores it. */
export interface AclTableRow {
  readonly id: number
  readonly acl: AclList
}

export class AclTable {
  private readonly byId = new Map<number, AclEntry>()
  private readonly byKey = new Map<string, AclEntry>()
  /** The rows by their ids in the snapshot. It differs from `byId` only between `renumber` and `dropUnreferenced`. */
  private byRestoredId = this.byId
  /** The highest id so far. */
  lastId = 0
  /** The estimated heap size of all lists: see `aclHeapBytes`. */
  heapBytes = 0
  /** Called with each list that `idFor` adds. */
  readonly insertListeners: Set<(list: AclList) => void> = new Set()
  /** Caches the last lookup. Clients create many nodes with the same ACL, and comparing lists is cheaper than building a key. */
  private recent: AclEntry | null = null
  /** The number of `digest` entries by user name. Null until `hasDigestUser` is first called, which most servers never do. */
  private digestUsers: Map<string, number> | null = null

  /** The number of lists in the table, excluding the open ACL. */
  get size(): number {
    return this.byId.size
  }

  list(id: number): AclList {
    if (id === OPEN_ACL_ID) return OPEN_ACL
    if (id === MISSING_ACL_ID) return missingAclList
    const entry = this.byId.get(id)
    assert(entry !== undefined, 'the ACL id of a node must be in the table')
    return entry.list
  }

  /** Adds a reference to `list` and returns its id. Null means the open ACL. */
  idFor(list: AclList | null): number {
    if (list === null || isOpenAcl(list)) return OPEN_ACL_ID
    if (this.recent === null || !isEqual(this.recent.list, list)) this.recent = this.findOrInsert(list)
    this.recent.referenceCount += 1
    return this.recent.id
  }

  has(list: AclList): boolean {
    return isOpenAcl(list) || this.byKey.has(aclListKey(list))
  }

  addReference(id: number): void {
    if (id < 0) return
    const entry = this.byId.get(id)
    assert(entry !== undefined, 'an ACL must be in the table when a reference is added')
    entry.referenceCount += 1
  }

  /** Drops a reference. The list is deleted with its last reference. */
  release(id: number): void {
    if (id < 0) return
    const entry = this.byId.get(id)
    assert(entry !== undefined, 'an ACL must be in the table when a reference is released')
    assert(entry.referenceCount > 0, 'an ACL must not be released more often than it was referenced')
    entry.referenceCount -= 1
    if (entry.referenceCount === 0) this.delete(entry)
  }

  /** Adds a row of a snapshot's ACL table, without references. Returns false if the id is out of range or a duplicate. */
  restore(id: number, list: AclList): boolean {
    if (id <= 0 || !Number.isSafeInteger(id) || this.byId.has(id)) return false
    if (id > this.lastId) this.lastId = id
    const key = aclListKey(list)
    const twin = this.byKey.get(key)
    // If two rows have the same list, both ids stay valid for the snapshot's nodes. Lookups by content find the first.
    const entry: AclEntry = { id, list, key, referenceCount: 0 }
    this.byId.set(id, entry)
    this.count(list, 1)
    if (twin === undefined) this.byKey.set(key, entry)
    return true
  }

  /**
   * Maps the ACL id of a snapshot's node to the id that the node gets, and adds a reference. The result is the id of the first row
   * with an equal list, `OPEN_ACL_ID` or `MISSING_ACL_ID`. Call it after the last `restore`.
   */
  adoptRestored(id: number): number {
    if (this.lastId > RETAINED_ID_MAX) this.renumber()
    if (id === OPEN_ACL_ID) return OPEN_ACL_ID
    const restored = this.byRestoredId.get(id)
    if (restored === undefined || isPlaceholderAcl(restored.list)) return MISSING_ACL_ID
    if (isOpenAcl(restored.list)) return OPEN_ACL_ID
    const entry = this.byKey.get(restored.key)
    assert(entry !== undefined, 'each ACL in the table must be indexed by its content')
    entry.referenceCount += 1
    return entry.id
  }

  private renumber(): void {
    this.byRestoredId = new Map(this.byId)
    this.byId.clear()
    this.lastId = 0
    for (const entry of this.byRestoredId.values()) {
      entry.id = ++this.lastId
      this.byId.set(entry.id, entry)
    }
  }

  /** Drops the rows without references. Call it after the last node of a snapshot is read. */
  dropUnreferenced(): void {
    this.byRestoredId = this.byId
    for (const entry of this.byId.values()) {
      if (entry.referenceCount === 0) this.delete(entry)
    }
  }

  /** Whether a list in the table passes `test`. The open list is not in the table. */
  some(test: (list: AclList) => boolean): boolean {
    for (const { list } of this.byId.values()) if (test(list)) return true
    return false
  }

  /** The lists with an id above `id`, including those that are added during the iteration. */
  *listsAfter(id: number): Generator<{ readonly id: number; readonly list: AclList }> {
    if (id === 0) return yield* this.byId.values()
    for (let next = id + 1; next <= this.lastId; next++) {
      const entry = this.byId.get(next)
      if (entry !== undefined) yield entry
    }
  }

  /** The references of nodes, pending changes and deferred events; 0 if the list has left the table. */
  referenceCountOf(id: number): number {
    return this.byId.get(id)?.referenceCount ?? 0
  }

  /**
   * Whether any ACL names this `digest` user, with any password. Unauthenticated clients can trigger this call, so it uses an
   * index.
   */
  hasDigestUser(user: string): boolean {
    if (this.digestUsers === null) {
      this.digestUsers = new Map()
      for (const { list } of this.byId.values()) this.countDigestUsers(list, 1)
    }
    return this.digestUsers.has(user)
  }

  /** The rows for a snapshot. The lists are immutable, so they are not copied. */
  copy(): AclTableRow[] {
    const rows: AclTableRow[] = []
    for (const entry of this.byId.values()) rows.push({ id: entry.id, acl: entry.list })
    return rows
  }

  private count(list: AclList, change: 1 | -1): void {
    this.heapBytes += change * aclHeapBytes(list)
    this.countDigestUsers(list, change)
  }

  private countDigestUsers(list: AclList, change: 1 | -1): void {
    const users = this.digestUsers
    if (users === null) return
    for (const { scheme, id } of list) {
      if (scheme !== digestScheme.name) continue
      const user = digestScheme.displayUser(id)
      const count = (users.get(user) ?? 0) + change
      if (count <= 0) users.delete(user)
      else if (count > 1 || users.size < DIGEST_USERS_MAX) users.set(user, count)
    }
  }

  private findOrInsert(list: AclList): AclEntry {
    const key = aclListKey(list)
    const found = this.byKey.get(key)
    if (found !== undefined) return found
    if (this.lastId >= ID_MAX) throw new Error('the ids for ACLs are used up: restart the server, which frees the unused ones')
    this.lastId += 1
    const entry: AclEntry = { id: this.lastId, list, key, referenceCount: 0 }
    this.byId.set(entry.id, entry)
    this.count(list, 1)
    this.byKey.set(key, entry)
    for (const listener of this.insertListeners) listener(list)
    return entry
  }

  private delete(entry: AclEntry): void {
    this.byId.delete(entry.id)
    this.count(entry.list, -1)
    if (this.byKey.get(entry.key) === entry) this.byKey.delete(entry.key)
    if (this.recent === entry) this.recent = null
  }
}

/** An estimate of a list's heap size in the table: its objects, and its strings in the entries and in the key. */
export function aclHeapBytes(list: AclList): number {
  let bytes = 256
  for (const { scheme, id } of list) bytes += 128 + 4 * (scheme.length + id.length)
  return bytes
}

function isEqual(left: AclList, right: AclList): boolean {
  if (left.length !== right.length) return false
  for (const [index, entry] of left.entries()) {
    const other = right[index]
    if (other === undefined || entry.perms !== other.perms) return false
    if (entry.scheme !== other.scheme || entry.id !== other.id) return false
  }
  return true
}

/** A string that is unique to the list's content. The length prefixes keep the fields apart. */
export function aclListKey(list: AclList): string {
  let key = ''
  for (const entry of list) key += `${entry.perms}:${entry.scheme.length}:${entry.scheme}:${entry.id.length}:${entry.id};`
  return key
}
