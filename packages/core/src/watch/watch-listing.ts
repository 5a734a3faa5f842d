// Lists watches for operators. There may be millions, so an iteration can pause while the table changes. A watch that exists
// during the whole iteration is yielded exactly once. To keep every step short, an empty slot is yielded as null.

import {
  CHILD_WATCH_MODES_SHIFT,
  DATA_WATCH_MODES_MASK,
  type WatcherEntry,
  WatchListKind,
  type WatchStore,
} from './watch-store.ts'
import type { Watcher } from './watcher.ts'

export class WatchListing {
  private readonly watches: WatchStore

  constructor(watches: WatchStore) {
    this.watches = watches
  }

  /** Each path that has data watches, with its watchers. */
  *dataWatches(): Generator<readonly [path: string, watchers: Iterable<Watcher>] | null> {
    const { watches } = this
    const { paths } = watches
    for (let entry = 1; entry < paths.records.end; entry++)
      yield watches.lengthOf(entry, WatchListKind.DATA) > 0
        ? [paths.text(entry), this.watchersOf(entry, WatchListKind.DATA)]
        : null
  }

  /** Each watcher that has data watches, with their paths. */
  *dataWatchers(): Generator<readonly [watcher: Watcher, paths: Iterable<string | null>]> {
    for (const holder of this.watches.holders.values())
      if (holder.dataCount > 0) yield [holder.watcher, this.pathsIn(holder, DATA_WATCH_MODES_MASK)]
  }

  /** The watchers of exactly this path, each with its data modes and child modes. */
  watchersAt(path: string): (readonly [watcher: Watcher, dataModes: number, childModes: number])[] {
    const { watches } = this
    const entry = watches.paths.findText(path)
    if (entry === 0) return []
    return [...new Set([...watches.listOf(entry, WatchListKind.DATA), ...watches.listOf(entry, WatchListKind.CHILD)])].map(
      (watch) => {
        const modes = watches.modesOf(watch)
        return [watches.holderOf(watch).watcher, modes & DATA_WATCH_MODES_MASK, modes >> CHILD_WATCH_MODES_SHIFT]
      },
    )
  }

  /** The watchers that have a recursive watch on exactly this path. */
  recursiveWatchersAt(path: string): Iterable<Watcher> {
    const entry = this.watches.paths.findText(path)
    return entry === 0 ? [] : this.watchersOf(entry, WatchListKind.RECURSIVE)
  }

  /** The paths that this watcher watches, in any mode. */
  *pathsOf(watcher: Watcher): Generator<string> {
    const holder = this.watches.holders.get(watcher)
    if (holder !== undefined) for (const path of this.pathsIn(holder, ANY_MODE)) if (path !== null) yield path
  }

  countPathsOf(watcher: Watcher): number {
    return this.watches.holders.get(watcher)?.watches.size ?? 0
  }

  private watchersOf(entry: number, list: WatchListKind): Watcher[] {
    const { watches } = this
    return watches.listOf(entry, list).map((watch) => watches.holderOf(watch).watcher)
  }

  private *pathsIn(holder: WatcherEntry, modes: number): Generator<string | null> {
    const { watches } = this
    for (let slot = 0; slot < holder.watches.end; slot++) {
      const watch = holder.watches.at(slot)
      yield watch !== 0 && (watches.modesOf(watch) & modes) !== 0 ? watches.paths.text(watches.entryOf(watch)) : null
    }
  }
}

const ANY_MODE = -1
