// Stores the watches. Each pair of a path and a watcher has one record outside the JavaScript heap, so garbage collection time does not
// grow with the number of watches.
//
// A path has three lists of such records, so that an event visits only the watches that it fires:
//
//   path "/a"   data       -> (client 1) -> (client 2)      each list in the order of registration;
//               child      -> (client 2)                    the first record's PREVIOUS points to the last
//               recursive  -> (client 1)

import { assert } from '@tskeeper/protocol/basics'
import { IntRecords } from '../lib/int-records.ts'
import { PageMemory } from '../lib/page-memory.ts'
import { finalizePathHash } from '../lib/path-hash.ts'
import { PathIndex } from '../lib/path-index.ts'
import { SlotList } from '../lib/slot-list.ts'
import { WATCHED_PATH_FIELD_COUNT, WatchedPaths } from './watched-paths.ts'
import { WATCH_RECURSIVE, type Watcher } from './watcher.ts'

export const WatchListKind = { DATA: 0, CHILD: 1, RECURSIVE: 2 } as const
export type WatchListKind = (typeof WatchListKind)[keyof typeof WatchListKind]
const LIST_COUNT = 3

/** A watch stores its data modes in the low bits, and its child modes shifted left by this much. */
export const CHILD_WATCH_MODES_SHIFT = 3
export const DATA_WATCH_MODES_MASK = 7
const CHILD_MODES = DATA_WATCH_MODES_MASK << CHILD_WATCH_MODES_SHIFT
/** The modes that put a watch into each list. */
const LIST_MODES = [DATA_WATCH_MODES_MASK, CHILD_MODES, WATCH_RECURSIVE] as const

// The fields of a watch.
const ENTRY = 0
const HOLDER = 1
const MODES = 2
/** The watch's slot in `WatcherEntry.watches`. */
const SLOT = 3
/** NEXT and PREVIOUS are each the first of `LIST_COUNT` consecutive fields, one per watch list. */
const NEXT = 4
const PREVIOUS = NEXT + LIST_COUNT

// The fields of a path.
const WATCH_COUNT = WATCHED_PATH_FIELD_COUNT
/** One of the path's watches is stored here instead of in the index. Most paths have only one watch. */
const UNINDEXED = WATCH_COUNT + 1
/** FIRST and LENGTH are each the first of `LIST_COUNT` consecutive fields, one per watch list. */
const FIRST = UNINDEXED + 1
const LENGTH = FIRST + LIST_COUNT

/** The approximate memory of a watch: its record, its path's record, and their index entries. */
const WATCH_BYTES = 120

/** A watcher and its watches. */
export class WatcherEntry {
  readonly watcher: Watcher
  readonly id: number
  readonly watches: SlotList = new SlotList()
  /** The number of this watcher's data watches and child watches. */
  dataCount = 0
  childCount = 0
  /** The watcher has been removed. Its remaining watches await cleanup, and no longer count in the totals. */
  hasLeft = false
  /** The watcher's position in the sequence of all deferred events ever queued. It has received its events at least up to there. */
  deferredEventCount = 0

  constructor(watcher: Watcher, id: number) {
    this.watcher = watcher
    this.id = id
  }
}

export class WatchStore {
  readonly paths: WatchedPaths
  /** The entry of each watcher. It outlives the last watch, because the watcher will probably set another or disconnect soon. */
  readonly holders: Map<Watcher, WatcherEntry> = new Map()
  /** The number of data watches and child watches, counting each pair of path and watcher once. */
  dataCount = 0
  childCount = 0
  /** The number of paths, and of watchers, that have data watches. */
  dataPathCount = 0
  dataWatcherCount = 0
  recursiveCount = 0
  private readonly records: IntRecords
  private readonly entries: IntRecords
  /** Finds a watch by its path and watcher. */
  private readonly index = new PathIndex()
  private readonly holdersById: (WatcherEntry | null)[] = []
  private readonly freeIds: number[] = []
  /** `unlink` advances each of these walks past a watch that it removes. */
  readonly walks: WatchListIterator[] = []

  constructor(seed: number) {
    const memory = new PageMemory()
    this.paths = new WatchedPaths(memory, seed, LENGTH + LIST_COUNT)
    this.entries = this.paths.records
    this.records = new IntRecords(memory, PREVIOUS + LIST_COUNT)
  }

  // --- holders ---------------------------------------------------------------------------------

  holderFor(watcher: Watcher): WatcherEntry {
    let holder = this.holders.get(watcher)
    if (holder === undefined) {
      holder = new WatcherEntry(watcher, this.freeIds.pop() ?? this.holdersById.length)
      this.holdersById[holder.id] = holder
      this.holders.set(watcher, holder)
    }
    return holder
  }

  /** Removes a watcher. The caller then removes its watches and calls `release`. */
  leave(holder: WatcherEntry): void {
    this.holders.delete(holder.watcher)
    holder.hasLeft = true
    this.dataCount -= holder.dataCount
    this.childCount -= holder.childCount
    if (holder.dataCount > 0) this.dataWatcherCount--
  }

  release({ id, watches }: WatcherEntry): void {
    assert(watches.size === 0, "a holder's id must not be released while it has watches")
    this.holdersById[id] = null
    this.freeIds.push(id)
  }

  // --- watches ---------------------------------------------------------------------------------

  /** Returns the watcher's watch on the path `entry`, or 0 if it has none. */
  find(entry: number, { id }: WatcherEntry): number {
    const { entries, records, index } = this
    const unindexed = entries.get(entry, UNINDEXED)
    if (unindexed !== 0 && records.get(unindexed, HOLDER) === id) return unindexed
    if (entries.get(entry, WATCH_COUNT) === (unindexed === 0 ? 0 : 1)) return 0
    const hash = this.hashOf(entry, id)
    let watch = index.first(hash)
    while (watch !== 0 && (records.get(watch, ENTRY) !== entry || records.get(watch, HOLDER) !== id)) watch = index.next(hash)
    return watch
  }

  /** Adds a watch without modes. The caller must call `setModes` next. */
  add(entry: number, holder: WatcherEntry): number {
    const { entries, records } = this
    const watch = records.allocate()
    records.set(watch, ENTRY, entry)
    records.set(watch, HOLDER, holder.id)
    records.set(watch, SLOT, holder.watches.add(watch))
    entries.add(entry, WATCH_COUNT, 1)
    this.countBytes(entry, holder, 1)
    if (entries.get(entry, UNINDEXED) === 0) entries.set(entry, UNINDEXED, watch)
    else this.index.add(this.hashOf(entry, holder.id), watch)
    return watch
  }

  entryOf(watch: number): number {
    return this.records.get(watch, ENTRY)
  }

  holderOf(watch: number): WatcherEntry {
    return this.holdersById[this.records.get(watch, HOLDER)] as WatcherEntry
  }

  modesOf(watch: number): number {
    return this.records.get(watch, MODES)
  }

  /** Setting no modes removes the watch, and removing a path's last watch removes the path. */
  setModes(watch: number, modes: number): void {
    const before = this.modesOf(watch)
    const entry = this.entryOf(watch)
    const holder = this.holderOf(watch)
    this.records.set(watch, MODES, modes)
    const data = change(before, modes, DATA_WATCH_MODES_MASK)
    const child = change(before, modes, CHILD_MODES)
    const recursive = change(before, modes, WATCH_RECURSIVE)
    if (data !== 0 && this.relink(entry, watch, WatchListKind.DATA, data) === (data > 0 ? 1 : 0)) this.dataPathCount += data
    if (child !== 0) this.relink(entry, watch, WatchListKind.CHILD, child)
    if (recursive !== 0) this.relink(entry, watch, WatchListKind.RECURSIVE, recursive)
    this.recursiveCount += recursive
    if (!holder.hasLeft) this.count(holder, data, child)
    if (modes === 0) this.drop(entry, watch, holder)
  }

  /** Removes a one-time mode after its event has fired. */
  useUp(watch: number, mode: number): void {
    const modes = this.modesOf(watch)
    if ((modes & mode) !== 0) this.setModes(watch, modes & ~mode)
  }

  private count(holder: WatcherEntry, data: number, child: number): void {
    if (holder.dataCount === 0 || holder.dataCount + data === 0) this.dataWatcherCount += data
    holder.dataCount += data
    holder.childCount += child
    this.dataCount += data
    this.childCount += child
  }

  private drop(entry: number, watch: number, holder: WatcherEntry): void {
    const { entries, records } = this
    if (entries.get(entry, UNINDEXED) === watch) entries.set(entry, UNINDEXED, 0)
    else this.index.remove(this.hashOf(entry, holder.id), watch)
    holder.watches.delete(records.get(watch, SLOT))
    records.free(watch)
    this.countBytes(entry, holder, -1)
    if (entries.add(entry, WATCH_COUNT, -1) === 0) this.paths.drop(entry)
  }

  private countBytes(entry: number, { watcher }: WatcherEntry, sign: number): void {
    if (watcher.watchBytes !== undefined) watcher.watchBytes += sign * (WATCH_BYTES + this.paths.length(entry))
  }

  private hashOf(entry: number, holderId: number): number {
    return finalizePathHash(this.paths.hash(entry) ^ Math.imul(holderId, 0x9e3779b1))
  }

  // --- the lists of a path ---------------------------------------------------------------------

  /** Returns 0 if the path has been removed. */
  lengthOf(entry: number, list: WatchListKind): number {
    return this.entries.get(entry, LENGTH + list)
  }

  /** Returns a copy of the list, which has at most one watch for each connection. */
  listOf(entry: number, list: WatchListKind): number[] {
    const watches: number[] = []
    for (let watch = this.entries.get(entry, FIRST + list); watch !== 0; watch = this.records.get(watch, NEXT + list))
      watches.push(watch)
    return watches
  }

  firstIn(entry: number, list: WatchListKind): number {
    return this.entries.get(entry, FIRST + list)
  }

  /** Returns 0 at the end of the list. */
  nextIn(watch: number, list: WatchListKind): number {
    return this.records.get(watch, NEXT + list)
  }

  isIn(watch: number, list: WatchListKind): boolean {
    return (this.modesOf(watch) & LIST_MODES[list]) !== 0
  }

  /** Links the watch into the list (`difference` 1) or unlinks it (-1). Returns the list's new length. */
  private relink(entry: number, watch: number, list: WatchListKind, difference: number): number {
    if (difference > 0) this.link(entry, watch, list)
    else this.unlink(entry, watch, list)
    return this.entries.add(entry, LENGTH + list, difference)
  }

  private link(entry: number, watch: number, list: WatchListKind): void {
    const { entries, records } = this
    const first = entries.get(entry, FIRST + list)
    const last = first === 0 ? watch : records.get(first, PREVIOUS + list)
    records.set(watch, NEXT + list, 0)
    records.set(watch, PREVIOUS + list, last)
    if (first === 0) entries.set(entry, FIRST + list, watch)
    else {
      records.set(last, NEXT + list, watch)
      records.set(first, PREVIOUS + list, watch)
    }
  }

  private unlink(entry: number, watch: number, list: WatchListKind): void {
    const { entries, records } = this
    const first = entries.get(entry, FIRST + list)
    const next = records.get(watch, NEXT + list)
    const previous = records.get(watch, PREVIOUS + list)
    for (const walk of this.walks) if (watch === walk.nextWatch && list === walk.list) walk.nextWatch = next
    if (watch === first) entries.set(entry, FIRST + list, next)
    else records.set(previous, NEXT + list, next)
    records.set(next === 0 ? first : next, PREVIOUS + list, previous)
  }
}

/**
 * A reusable iterator over a watch list. It tolerates the removal of any watch, because delivering an event can close
 * connections.
 */
export class WatchListIterator {
  list: WatchListKind = WatchListKind.DATA
  nextWatch = 0
  private readonly watches: WatchStore

  constructor(watches: WatchStore) {
    this.watches = watches
    watches.walks.push(this)
  }

  begin(entry: number, list: WatchListKind): void {
    this.list = list
    this.nextWatch = this.watches.firstIn(entry, list)
  }

  /** Returns 0 at the end of the list. */
  next(): number {
    const watch = this.nextWatch
    if (watch !== 0) this.nextWatch = this.watches.nextIn(watch, this.list)
    return watch
  }
}

/** Returns 1 if `after` has any of `modes` and `before` has none, -1 in the opposite case, and 0 otherwise. */
function change(before: number, after: number, modes: number): number {
  return ((after & modes) === 0 ? 0 : 1) - ((before & modes) === 0 ? 0 : 1)
}
