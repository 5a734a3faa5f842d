import { EventType } from '@tskeeper/protocol'
import { isWaker } from './waker.ts'
import type { PersistentWatchMode, WatchFn, WatchKind } from './watch-event.ts'

/** The callbacks on one path. There is nearly always just one, which is stored without a set to save memory. */
type Watchers = WatchFn | Set<WatchFn>

/** The kind of watch that an operation can set. */
export type RequestWatchKind = 'data' | 'exists' | 'children' | PersistentWatchMode

type Kind = RequestWatchKind

/** Paths of one setWatches request. */
export interface SetWatchesBatch {
  readonly data: string[]
  readonly exists: string[]
  readonly children: string[]
  readonly persistent: string[]
  readonly 'persistent-recursive': string[]
}

/** A shared empty map for tables that were never used. Five separate maps would be a tenth of an idle client's memory. */
const NOTHING = new Map<string, Watchers>()

/** The most path characters in one batch. At three bytes per character, it still fits in any server's frame. */
const BATCH_LENGTH_MAX = 128 * 1024
/**
 * The most persistent watches in one batch. A tskeeper server replays missed events only for a batch that it sets in one step.
 */
const PERSISTENT_COUNT_MAX = 500
/** Bytes of a path in a request besides its characters. */
const PATH_OVERHEAD = 4
/** Bytes of a request besides its paths: header, zxid and the lengths of five lists. */
const REQUEST_OVERHEAD = 36
const CHARACTER_BYTES_MAX = 3

/**
 * The callbacks of a session's watches, by kind and path. Paths include the chroot.
 *
 * A one-shot watch is added when a reply confirms it, and removed when it fires. A persistent watch stays until the client
 * removes it. Each new connection restores all watches in the table.
 */
export class WatchTable {
  readonly #tables: Record<Kind, Map<string, Watchers>> = {
    data: NOTHING,
    exists: NOTHING,
    children: NOTHING,
    persistent: NOTHING,
    'persistent-recursive': NOTHING,
  }

  /** Watched paths, all kinds together. */
  get size(): number {
    let size = 0
    for (const table of Object.values(this.#tables)) size += table.size
    return size
  }

  /** Whether a new connection would have to set any persistent watch. */
  get hasPersistent(): boolean {
    return this.#tables.persistent.size + this.#tables['persistent-recursive'].size > 0
  }

  /** Registers a watch that a reply has confirmed. `isMissing` is true if the node did not exist. */
  add(watchKind: RequestWatchKind, isMissing: boolean, path: string, watcher: WatchFn): void {
    // An `exists` watch on an existing node is stored as a data watch. Otherwise restoring it would fire a `created` event.
    const kind = watchKind === 'exists' && !isMissing ? 'data' : watchKind
    if (this.#tables[kind] === NOTHING) this.#tables[kind] = new Map()
    addTo(this.#tables[kind], path, watcher)
    // On servers before 3.9, this watch has replaced the child watch. A waker that stayed would also keep it from being removed.
    if (kind === 'persistent-recursive') this.#wake(path)
  }

  /** Removes one callback. Returns true if it was the last of this mode on the path. */
  removePersistent(mode: PersistentWatchMode, path: string, watcher: WatchFn): boolean {
    return removeFrom(this.#tables[mode], path, watcher)
  }

  /** Removes a one-shot callback from one path, or from all. */
  removeOneShot(watcher: WatchFn, only?: string): void {
    const { data, exists, children } = this.#tables
    for (const table of [data, exists, children])
      for (const path of only === undefined ? table.keys() : [only]) removeFrom(table, path, watcher)
  }

  /** Whether anything is watched at exactly this path. */
  has(path: string): boolean {
    return Object.values(this.#tables).some((table) => table.has(path))
  }

  /** The callbacks for an event. Removes the one-shot watches among them. `type` is the protocol's number. */
  take(type: number, path: string): Set<WatchFn> {
    const found = new Set<WatchFn>()
    const { data, exists, children } = this.#tables
    if (type !== EventType.nodeChildrenChanged) {
      takeFrom(data, path, found)
      takeFrom(exists, path, found)
    }
    if (type === EventType.nodeChildrenChanged || type === EventType.nodeDeleted) takeFrom(children, path, found)
    return this.persistentFor(type, path, found)
  }

  /** Calls and removes the wakers among a path's child watches. */
  #wake(path: string): void {
    const found = new Set<WatchFn>()
    collect(this.#tables.children.get(path), found)
    for (const waker of found.values().filter(isWaker)) {
      removeFrom(this.#tables.children, path, waker)
      waker()
    }
  }

  /** Whether a change of a path's children concerns a callback other than a waker. */
  hasChildListener(path: string): boolean {
    const watchers = this.#tables.children.get(path)
    if (this.#tables.persistent.has(path)) return true
    return watchers instanceof Set ? !watchers.values().every(isWaker) : watchers !== undefined && !isWaker(watchers)
  }

  /** Returns the callbacks of the persistent watches in a batch. */
  persistentIn(batch: SetWatchesBatch): ReadonlySet<WatchFn> {
    const found = new Set<WatchFn>()
    for (const mode of ['persistent', 'persistent-recursive'] as const)
      for (const path of batch[mode]) collect(this.#tables[mode].get(path), found)
    return found
  }

  /** Adds the callbacks of the persistent watches for an event to `found`. */
  persistentFor(type: number, path: string, found: Set<WatchFn> = new Set()): Set<WatchFn> {
    collect(this.#tables.persistent.get(path), found)
    if (type !== EventType.nodeChildrenChanged) this.#collectRecursive(path, found)
    return found
  }

  /** Removes the watches of a kind from a path, and returns their callbacks grouped by table. */
  remove(kind: WatchKind, path: string): { readonly kind: Kind; readonly watchers: ReadonlySet<WatchFn> }[] {
    return KINDS[kind].map((one) => {
      const watchers = new Set<WatchFn>()
      takeFrom(this.#tables[one], path, watchers)
      return { kind: one, watchers }
    })
  }

  /** Removes and returns all one-shot watches. */
  takeOneShots(): ReadonlyMap<string, ReadonlySet<WatchFn>> {
    return this.#takeAll(['data', 'exists', 'children'])
  }

  /** Removes and returns all watches. */
  takeAll(): ReadonlyMap<string, ReadonlySet<WatchFn>> {
    return this.#takeAll(['data', 'exists', 'children', 'persistent', 'persistent-recursive'])
  }

  /** Every path with persistent watches, and their callbacks. */
  *persistentWatchers(): IterableIterator<[path: string, watchers: ReadonlySet<WatchFn>]> {
    for (const mode of ['persistent', 'persistent-recursive'] as const) {
      for (const [path, watchers] of this.#tables[mode]) yield [path, watchers instanceof Set ? watchers : new Set([watchers])]
    }
  }

  /** Splits all watches into batches that fit in a frame. Persistent and one-shot watches never share a batch. */
  batches(requestBytesMax: number): SetWatchesBatch[] {
    const lengthMax = Math.min(BATCH_LENGTH_MAX, (requestBytesMax - REQUEST_OVERHEAD) / CHARACTER_BYTES_MAX)
    const batches: SetWatchesBatch[] = []
    let batch = emptyBatch()
    let length = 0
    for (const kind of KINDS.any) {
      if (kind === 'persistent') {
        batch = emptyBatch()
        length = 0
      }
      for (const path of this.#tables[kind].keys()) {
        const pathLength = path.length + PATH_OVERHEAD
        const persistentCount = batch.persistent.length + batch['persistent-recursive'].length
        if (length + pathLength > lengthMax || persistentCount === PERSISTENT_COUNT_MAX) {
          batch = emptyBatch()
          length = 0
        }
        if (length === 0) batches.push(batch)
        batch[kind].push(path)
        length += pathLength
      }
    }
    return batches
  }

  #collectRecursive(path: string, found: Set<WatchFn>): void {
    const recursive = this.#tables['persistent-recursive']
    if (recursive.size === 0) return
    collect(recursive.get(path), found)
    for (let slash = path.lastIndexOf('/'); slash > 0; slash = path.lastIndexOf('/', slash - 1)) {
      collect(recursive.get(path.slice(0, slash)), found)
    }
    if (path !== '/') collect(recursive.get('/'), found)
  }

  #takeAll(kinds: readonly Kind[]): ReadonlyMap<string, ReadonlySet<WatchFn>> {
    const taken = new Map<string, Set<WatchFn>>()
    for (const kind of kinds) {
      for (const [path, watchers] of this.#tables[kind]) {
        const found = taken.get(path) ?? new Set<WatchFn>()
        collect(watchers, found)
        taken.set(path, found)
      }
      this.#tables[kind].clear()
    }
    return taken
  }
}

const KINDS: Readonly<Record<WatchKind, readonly Kind[]>> = {
  data: ['data', 'exists'],
  children: ['children'],
  persistent: ['persistent'],
  'persistent-recursive': ['persistent-recursive'],
  any: ['data', 'exists', 'children', 'persistent', 'persistent-recursive'],
}

function emptyBatch(): SetWatchesBatch {
  return { data: [], exists: [], children: [], persistent: [], 'persistent-recursive': [] }
}

function addTo(table: Map<string, Watchers>, path: string, watcher: WatchFn): void {
  const watchers = table.get(path)
  if (watchers === undefined || watchers === watcher) table.set(path, watcher)
  else if (watchers instanceof Set) watchers.add(watcher)
  else table.set(path, new Set([watchers, watcher]))
}

function removeFrom(table: Map<string, Watchers>, path: string, watcher: WatchFn): boolean {
  const watchers = table.get(path)
  if (watchers instanceof Set) {
    watchers.delete(watcher)
    if (watchers.size > 0) return false
  } else if (watchers !== watcher) return false
  return table.delete(path)
}

function takeFrom(table: Map<string, Watchers>, path: string, found: Set<WatchFn>): void {
  const watchers = table.get(path)
  if (watchers === undefined) return
  table.delete(path)
  collect(watchers, found)
}

function collect(watchers: Watchers | undefined, found: Set<WatchFn>): void {
  if (watchers === undefined) return
  if (!(watchers instanceof Set)) found.add(watchers)
  else for (const watcher of watchers) found.add(watcher)
}
