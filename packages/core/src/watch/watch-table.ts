// The data and child watches of all connections. A watcher (a client connection) watches a path in one or more modes. Paths are
// looked up by the hash of their bytes, so applying a transaction creates no string, and costs one comparison if there are no
// watches.
//
// An event reaches a watcher at most once, even if several of its watches match. The event's frame is encoded once and shared.

import { EventType } from '@tskeeper/protocol/server'
import { AclTable, OPEN_ACL_ID } from '../acl/acl-table.ts'
import type { ByteArea } from '../lib/byte-area.ts'
import { DeferredEvents } from './deferred-events.ts'
import { EventFrame } from './event-frame.ts'
import { WatchListing } from './watch-listing.ts'
import {
  CHILD_WATCH_MODES_SHIFT,
  DATA_WATCH_MODES_MASK,
  type WatcherEntry,
  WatchListIterator,
  WatchListKind,
  WatchStore,
} from './watch-store.ts'
import type { WatchedPaths } from './watched-paths.ts'
import { WATCH_PERSISTENT, WATCH_RECURSIVE, WATCH_STANDARD, type Watcher } from './watcher.ts'

/** A removed watcher whose watches are being cleaned up, and the next slot to clean. */
interface Leaving {
  readonly holder: WatcherEntry
  slot: number
}

/** A removed watcher with at most this many watches is cleaned up at once. */
const FORGOTTEN_AT_ONCE_MAX = 1000

export class WatchTable {
  readonly listing: WatchListing
  readonly deferred: DeferredEvents
  private readonly watches: WatchStore
  private readonly paths: WatchedPaths
  /** Iterates over the watches of the current event. */
  private readonly walk: WatchListIterator
  /** Removed watchers with many watches, which `forgetSome` cleans up in slices. */
  private readonly leaving: Leaving[] = []
  private readonly frame = new EventFrame()
  private serial = 0
  /** For metrics: called with the type of each delivered event and the number of its recipients. */
  onFired: ((type: number, watcherCount: number) => void) | null = null
  /** The number of watchers that got the current event. */
  private notifiedCount = 0
  /** Running total of the watches that have fired, as a measure of work. */
  firedCount = 0

  /** `seed` is the tree's path hash seed. See `DeferredEventsDeps` for the other parameters. */
  constructor(seed: number, acls: AclTable = new AclTable(), isTooMany: (count: number) => boolean = () => false) {
    this.watches = new WatchStore(seed)
    this.paths = this.watches.paths
    this.listing = new WatchListing(this.watches)
    this.walk = new WatchListIterator(this.watches)
    this.deferred = new DeferredEvents({
      watches: this.watches,
      acls,
      isTooMany,
      onFired: ({ type, notifiedCount }) => {
        if (notifiedCount > 0) this.onFired?.(type, notifiedCount)
      },
    })
  }

  isEmpty(): boolean {
    return this.paths.size === 0
  }

  /** The serial number of the last event: see `Watcher.lastEventSerial`. */
  get eventSerial(): number {
    return this.serial
  }

  /** The number of data watches, counting each pair of path and watcher once. */
  get dataCount(): number {
    return this.watches.dataCount
  }

  get childCount(): number {
    return this.watches.childCount
  }

  /** The number of paths that have data watches. */
  get dataPathCount(): number {
    return this.watches.dataPathCount
  }

  get dataWatcherCount(): number {
    return this.watches.dataWatcherCount
  }

  // --- registering -----------------------------------------------------------------------------

  addData(watcher: Watcher, path: ByteArea, start: number, length: number, mode: number): void {
    this.add(watcher, path, start, length, mode)
  }

  addChild(watcher: Watcher, path: ByteArea, start: number, length: number, mode: number): void {
    this.add(watcher, path, start, length, mode << CHILD_WATCH_MODES_SHIFT)
  }

  private add(watcher: Watcher, path: ByteArea, start: number, length: number, modes: number): void {
    const { watches } = this
    const holder = watches.holderFor(watcher)
    if (this.deferred.count > 0) this.deferred.catchUp(holder)
    const entry = this.paths.findOrAdd(path, start, length)
    const watch = watches.find(entry, holder) || watches.add(entry, holder)
    watches.setModes(watch, watches.modesOf(watch) | modes)
  }

  /** Handles `addWatch`. A persistent watch is both a data and a child watch; a recursive one is only a data watch. */
  addPersistent(watcher: Watcher, path: ByteArea, start: number, length: number, isRecursive: boolean): void {
    this.add(
      watcher,
      path,
      start,
      length,
      isRecursive ? WATCH_RECURSIVE : WATCH_PERSISTENT | (WATCH_PERSISTENT << CHILD_WATCH_MODES_SHIFT),
    )
  }

  /** The modes of this watcher at exactly this path. */
  dataModes(watcher: Watcher, path: ByteArea, start: number, length: number): number {
    return this.modesAt(watcher, path, start, length) & DATA_WATCH_MODES_MASK
  }

  childModes(watcher: Watcher, path: ByteArea, start: number, length: number): number {
    return this.modesAt(watcher, path, start, length) >> CHILD_WATCH_MODES_SHIFT
  }

  private modesAt(watcher: Watcher, path: ByteArea, start: number, length: number): number {
    const watch = this.watchAt(watcher, path, start, length)
    return watch === 0 ? 0 : this.watches.modesOf(watch)
  }

  private watchAt(watcher: Watcher, path: ByteArea, start: number, length: number): number {
    this.catchUp(watcher)
    const holder = this.watches.holders.get(watcher)
    const entry = this.paths.find(path, start, length)
    return holder === undefined || entry === 0 ? 0 : this.watches.find(entry, holder)
  }

  /** Removes the given modes at exactly this path. Returns true if any of them was set. */
  remove(watcher: Watcher, path: ByteArea, start: number, length: number, dataModes: number, childModes: number): boolean {
    const watch = this.watchAt(watcher, path, start, length)
    if (watch === 0) return false
    const modes = this.watches.modesOf(watch)
    const left = modes & ~(dataModes | (childModes << CHILD_WATCH_MODES_SHIFT))
    this.watches.setModes(watch, left)
    return left !== modes
  }

  /**
   * Removes all watches of a watcher. If it has very many, `forgetSome` removes them later. Until then the watcher may still get
   * events, and must ignore them.
   */
  removeWatcher(watcher: Watcher): void {
    const holder = this.watches.holders.get(watcher)
    if (holder === undefined) return
    this.watches.leave(holder)
    const leaving = { holder, slot: 0 }
    if (holder.watches.end > FORGOTTEN_AT_ONCE_MAX) this.leaving.push(leaving)
    else this.forget(leaving, Number.POSITIVE_INFINITY)
  }

  /** Whether removed watchers still await cleanup. */
  get hasLeaving(): boolean {
    return this.leaving.length > 0
  }

  /** Removes at most `countMax` watches of a removed watcher. */
  forgetSome(countMax: number): void {
    const last = this.leaving.at(-1)
    if (last !== undefined && this.forget(last, countMax)) this.leaving.pop()
  }

  /** Returns true when the watcher has no watches left. */
  private forget(leaving: Leaving, countMax: number): boolean {
    const { holder } = leaving
    for (let count = 0; holder.watches.size > 0; count++) {
      if (count >= countMax) return false
      const watch = holder.watches.at(leaving.slot++)
      if (watch !== 0) this.watches.setModes(watch, 0)
    }
    this.watches.release(holder)
    return true
  }

  // --- firing ----------------------------------------------------------------------------------

  /** Delivers the deferred events that the watcher has not had yet. Call it before sending the watcher a reply. */
  catchUp(watcher: Watcher): void {
    if (this.deferred.count === 0) return
    const holder = this.watches.holders.get(watcher)
    if (holder !== undefined) this.deferred.catchUp(holder)
  }

  /**
   * Fires the data watches on a created node, then the child watches on its parent. The first `parentLength` bytes of the path
   * are the parent's.
   */
  nodeCreated(
    path: ByteArea,
    start: number,
    length: number,
    parentLength: number,
    zxid: number,
    aclId: number,
    parentAclId: number,
  ): void {
    if (this.paths.size === 0) return
    this.begin(EventType.nodeCreated, path, start, length, zxid)
    this.fireData(path, start, length, aclId)
    this.end(EventType.nodeCreated)
    this.childrenChanged(path, start, parentLength, zxid, parentAclId)
  }

  /** Fires the data watches and child watches on a deleted node, then the child watches on its parent. */
  nodeDeleted(
    path: ByteArea,
    start: number,
    length: number,
    parentLength: number,
    zxid: number,
    aclId: number,
    parentAclId: number,
  ): void {
    if (this.paths.size === 0) return
    this.begin(EventType.nodeDeleted, path, start, length, zxid)
    this.fireData(path, start, length, aclId)
    this.fireChild(path, start, length, aclId)
    this.end(EventType.nodeDeleted)
    this.childrenChanged(path, start, parentLength, zxid, parentAclId)
  }

  /**
   * Whether a child watch or a recursive watch covers the children of this path. If not, deleting a child fires only the watches
   * on the child itself: see `mayWatch`.
   */
  areChildrenWatched(path: ByteArea, start: number, length: number): boolean {
    if (this.paths.size === 0) return false
    const { watches, paths } = this
    const isRecursive = (entry: number): boolean => watches.lengthOf(entry, WatchListKind.RECURSIVE) > 0
    const entry = paths.find(path, start, length)
    if (entry !== 0 && (watches.lengthOf(entry, WatchListKind.CHILD) > 0 || isRecursive(entry))) return true
    return watches.recursiveCount > 0 && paths.above(path, start, length).some(isRecursive)
  }

  /** Whether any watched path has this hash. */
  mayWatch(hash: number): boolean {
    return this.paths.size > 0 && this.paths.hasHash(hash)
  }

  nodeDataChanged(path: ByteArea, start: number, length: number, zxid: number, aclId: number): void {
    if (this.paths.size === 0) return
    this.begin(EventType.nodeDataChanged, path, start, length, zxid)
    this.fireData(path, start, length, aclId)
    this.end(EventType.nodeDataChanged)
  }

  private childrenChanged(path: ByteArea, start: number, parentLength: number, zxid: number, parentAclId: number): void {
    if (this.childCount === 0) return
    // The root has length 0 as a parent prefix, but its watched path is "/".
    const length = parentLength === 0 ? 1 : parentLength
    this.begin(EventType.nodeChildrenChanged, path, start, length, zxid)
    this.fireChild(path, start, length, parentAclId)
    this.end(EventType.nodeChildrenChanged)
  }

  /** Sends one watcher an event that it missed while disconnected, with zxid -1. No watch is involved. */
  notifyNow(watcher: Watcher, type: number, path: ByteArea, start: number, length: number): void {
    this.catchUp(watcher)
    this.frame.begin(type, path.bytes, start, length, -1)
    watcher.notify(this.frame.encoded(), this.frame.length, 1)
  }

  private begin(type: number, path: ByteArea, start: number, length: number, zxid: number): void {
    this.serial++
    this.notifiedCount = 0
    this.frame.begin(type, path.bytes, start, length, zxid)
  }

  private end(type: number): void {
    if (this.notifiedCount > 0 && this.onFired !== null) this.onFired(type, this.notifiedCount)
  }

  private fireData(path: ByteArea, start: number, length: number, aclId: number): void {
    if (this.watches.recursiveCount > 0)
      for (const entry of this.paths.above(path, start, length)) this.fire(entry, WatchListKind.RECURSIVE, 0, aclId)
    this.fire(this.paths.find(path, start, length), WatchListKind.DATA, WATCH_STANDARD, aclId)
  }

  private fireChild(path: ByteArea, start: number, length: number, aclId: number): void {
    this.fire(this.paths.find(path, start, length), WatchListKind.CHILD, WATCH_STANDARD << CHILD_WATCH_MODES_SHIFT, aclId)
  }

  /**
   * Notifies every watcher in one list of the path, and removes the one-time mode `usedUp`. `entry` is 0 if the path is not
   * watched.
   */
  private fire(entry: number, list: WatchListKind, usedUp: number, aclId: number): void {
    if (entry === 0) return
    const { watches, walk, deferred } = this
    const audience = watches.lengthOf(entry, list)
    this.firedCount += audience
    if (deferred.takes(audience)) {
      this.defer(entry, list, usedUp, aclId, audience)
      return
    }
    walk.begin(entry, list)
    for (let watch = walk.next(); watch !== 0; watch = walk.next()) {
      const holder = watches.holderOf(watch)
      if (deferred.count > 0 && !this.outlastsCatchingUp(watch, list, holder)) continue
      // Update the watch first, because the event may close the connection and remove its watches.
      watches.useUp(watch, usedUp)
      this.deliverEvent(holder.watcher, aclId, audience)
    }
  }

  private defer(entry: number, list: WatchListKind, usedUp: number, aclId: number, audience: number): void {
    const { frame, serial } = this
    const bytes = frame.encoded().slice(0, frame.length)
    this.deferred.add({ type: frame.type, serial, frame: bytes, aclId, entry, list, usedUp, audience, notifiedCount: 0 })
  }

  /** Delivers the watcher's deferred events. Returns false if one of them fired this one-time watch, and so removed it. */
  private outlastsCatchingUp(watch: number, list: WatchListKind, holder: WatcherEntry): boolean {
    this.deferred.catchUp(holder)
    return this.watches.isIn(watch, list)
  }

  private deliverEvent(watcher: Watcher, aclId: number, audience: number): void {
    if (watcher.lastEventSerial === this.serial) return
    watcher.lastEventSerial = this.serial
    if (aclId !== OPEN_ACL_ID && !watcher.mayRead(aclId)) return
    this.notifiedCount++
    watcher.notify(this.frame.encoded(), this.frame.length, audience)
  }
}
