// Sums figures by subtree in bounded memory, and finds the subtrees that contribute most. The console's page uses this module,
// too, so it imports nothing.

import { parentPath } from '@tskeeper/protocol/server'

/**
 * A subtree's path and two totals: reads and writes, or node count and data bytes. The totals exclude nested subtrees that are listed
 * separately. The path is null for the sum of the subtrees that the caller may not see.
 */
export type SubtreeFigures<Key = string | null> = readonly [path: Key, first: number, second: number]

/** Combines the two figures into one weight, and is linear in both. */
export type SubtreeWeightFunction = (first: number, second: number) => number

export const weighByRequests: SubtreeWeightFunction = (reads, writes) => reads + writes
/** A node takes about as much memory as 128 bytes of data. */
export const weighBySize: SubtreeWeightFunction = (nodes, bytes) => 128 * nodes + bytes

const ENTRIES_MAX = 1024
/** Entries that have not merged after moving up this many levels go to the root. This limits the time of `shrink`. */
const LEVELS_MAX = 16

/** Sums figures by subtree. When it is full, the smallest entries merge into their parents, so sums stay exact and only lose detail. */
export class SubtreeTally<Key> {
  private readonly entries = new Map<Key, { first: number; second: number }>()
  private readonly root: Key
  private readonly parentOf: (key: Key) => Key
  private readonly weigh: SubtreeWeightFunction

  constructor(root: Key, parentOf: (key: Key) => Key, weigh: SubtreeWeightFunction) {
    this.root = root
    this.parentOf = parentOf
    this.weigh = weigh
  }

  static ofPaths(weigh: SubtreeWeightFunction): SubtreeTally<string> {
    return new SubtreeTally('/', parentPath, weigh)
  }

  get size(): number {
    return this.entries.size
  }

  has(key: Key): boolean {
    return this.entries.has(key)
  }

  add(key: Key, first: number, second: number): void {
    this.put(key, first, second)
    if (this.entries.size > ENTRIES_MAX) this.shrink(ENTRIES_MAX / 2)
  }

  /** Adds the key's entry, if it has one, to that of its parent. */
  moveUp(key: Key): void {
    const entry = this.entries.get(key)
    if (entry === undefined) return
    this.entries.delete(key)
    this.put(this.parentOf(key), entry.first, entry.second)
  }

  /** At most `countMax` entries, the heaviest first. */
  list(countMax: number): SubtreeFigures<Key>[] {
    this.shrink(countMax)
    return Array.from(this.entries, ([key, { first, second }]) => [key, first, second] as const)
      .filter(([, first, second]) => first !== 0 || second !== 0)
      .sort(heaviestFirst(this.weigh))
  }

  private put(key: Key, first: number, second: number): void {
    const entry = this.entries.get(key)
    if (entry === undefined) this.entries.set(key, { first, second })
    else {
      entry.first += first
      entry.second += second
    }
  }

  private shrink(countMax: number): void {
    const { entries, root } = this
    for (let level = 0; entries.size > countMax; level++) {
      const all = [...entries]
      const weights = new Float64Array(all.map(([, { first, second }]) => Math.abs(this.weigh(first, second))))
      const lightMax = weights.toSorted()[all.length - countMax / 2] as number
      const light = all.filter(([key], index) => key !== root && (weights[index] as number) <= lightMax)
      for (const [key] of light) entries.delete(key)
      for (const [key, { first, second }] of light) this.put(level < LEVELS_MAX ? this.parentOf(key) : root, first, second)
    }
  }
}

function heaviestFirst(weigh: SubtreeWeightFunction): (left: SubtreeFigures<unknown>, right: SubtreeFigures<unknown>) => number {
  return (left, right) => weigh(right[1], right[2]) - weigh(left[1], left[2])
}

/** A subtree needs this share of the total weight to be listed. */
const LISTED_SHARE = 0.005
/** A child is listed separately if it has this share of its parent's weight, not counting its heavier siblings. */
const OUTSTANDING_SHARE = 0.25
/**
 * Up to `countMax` of the heaviest children are also listed separately, if they have at least `share` of their parent's weight and weigh at
 * least `lead` times as much as the next child.
 */
const LEADERS = { countMax: 5, share: 0.05, lead: 3 }
/** The ancestor of a listed subtree is listed, too, if this share of its weight is outside its listed subtrees. */
const REST_SHARE = 0.1

/**
 * The subtrees that contribute most to the figures, the heaviest first. The search descends as long as a child stands out from its
 * siblings. So it names a deep queue, but neither the queue's ancestors nor its many items.
 */
export function heaviestSubtrees(figures: readonly SubtreeFigures[], weigh: SubtreeWeightFunction): SubtreeFigures[] {
  type Entries = readonly SubtreeFigures<string>[]
  // Count only positive weights, so that a shrinking subtree does not cancel out its growing sibling.
  const gainOf = (entries: readonly SubtreeFigures[]): number =>
    entries.reduce((sum, [, first, second]) => sum + Math.max(weigh(first, second), 0), 0)
  const weightMin = LISTED_SHARE * gainOf(figures)
  const found: SubtreeFigures[] = []

  function list(path: string | null, entries: readonly SubtreeFigures[], restMin: number): void {
    const first = entries.reduce((sum, entry) => sum + entry[1], 0)
    const second = entries.reduce((sum, entry) => sum + entry[2], 0)
    if (weigh(first, second) > Math.max(weightMin, restMin)) found.push([path, first, second])
  }

  function search(path: string, entries: Entries): void {
    const children = new Map<string, SubtreeFigures<string>[]>()
    for (const entry of entries) {
      const end = entry[0].indexOf('/', path.length + 1)
      const child = end < 0 ? entry[0] : entry[0].slice(0, end)
      if (children.get(child)?.push(entry) === undefined) children.set(child, [entry])
    }
    const totalGain = gainOf(entries)
    let restGain = totalGain
    const ranked = Array.from(children, ([child, below]) => ({ child, below, gain: gainOf(below) }))
      .filter(({ child }) => child !== path)
      .sort((left, right) => right.gain - left.gain)
    const lastLeader = ranked
      .slice(0, LEADERS.countMax)
      .findLastIndex(
        ({ gain }, rank) => gain >= Math.max(LEADERS.share * totalGain, LEADERS.lead * (ranked[rank + 1]?.gain ?? 0)),
      )
    for (const [rank, { child, below, gain }] of ranked.entries()) {
      // Listing only the root would be useless, so its children need not stand out from their siblings.
      const standsOut = path === '/' || rank <= lastLeader || gain >= OUTSTANDING_SHARE * restGain
      if (!standsOut || gain <= weightMin) break
      search(child, below)
      children.delete(child)
      restGain -= gain
    }
    list(path, [...children.values()].flat(), restGain < totalGain ? REST_SHARE * totalGain : 0)
  }

  const hidden = figures.filter(([path]) => path === null)
  const visible = figures.filter((entry): entry is SubtreeFigures<string> => entry[0] !== null)
  list(null, hidden, 0)
  search('/', visible)
  return found.sort(heaviestFirst(weigh))
}
