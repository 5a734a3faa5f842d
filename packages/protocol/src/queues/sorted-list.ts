/** A longer run is split, so that an insertion or deletion moves few items. */
const RUN_LENGTH_MAX = 512

/**
 * A sorted set, kept as consecutive sorted runs. Its operations cost about the same at any size that fits in memory. A *boundary* is a
 * test that fails for the first items, and passes for all later ones.
 */
export class SortedList<T> {
  size = 0
  private readonly compare: (left: T, right: T) => number
  /** No run is empty. */
  private readonly runs: T[][] = []

  /** `compare` must return 0 only for an item and itself. */
  constructor(compare: (left: T, right: T) => number) {
    this.compare = compare
  }

  get first(): T | undefined {
    return this.runs[0]?.[0]
  }

  add(item: T): void {
    const [runIndex, index] = this.find(item)
    const run = this.runs[runIndex]
    this.size += 1
    if (run === undefined) return void this.runs.push([item])
    if (index === run.length) run.push(item)
    else run.splice(index, 0, item)
    if (run.length > RUN_LENGTH_MAX) this.runs.splice(runIndex + 1, 0, run.splice(RUN_LENGTH_MAX / 2))
  }

  /** Returns whether the list had the item. */
  delete(item: T): boolean {
    const [runIndex, index] = this.find(item)
    const run = this.runs[runIndex]
    if (run?.[index] !== item) return false
    this.size -= 1
    if (index === 0) run.shift()
    else run.splice(index, 1)
    if (run.length === 0) this.runs.splice(runIndex, 1)
    return true
  }

  /** The items from a boundary on, or all. The list must not change during the iteration. */
  *from(boundary?: (item: T) => boolean): Generator<T, undefined> {
    let [runIndex, index] = boundary === undefined ? [0, 0] : this.locate(boundary)
    for (let run = this.runs[runIndex]; run !== undefined; run = this.runs[++runIndex], index = 0)
      while (index < run.length) yield run[index++] as T
  }

  countFrom(boundary: (item: T) => boolean): number {
    const [runIndex, index] = this.locate(boundary)
    return this.runs.slice(runIndex).reduce((sum, run) => sum + run.length, 0) - index
  }

  lastBefore(boundary: (item: T) => boolean): T | undefined {
    const [runIndex, index] = this.locate(boundary)
    return index > 0 ? this.runs[runIndex]?.[index - 1] : this.runs[runIndex - 1]?.at(-1)
  }

  /** The run in which the item belongs, and its index there. */
  private find(item: T): [runIndex: number, index: number] {
    // Queues nearly always lose their first item, and gain a last one.
    if (item === this.first) return [0, 0]
    const last = this.runs.at(-1)
    if (last !== undefined && this.compare(last.at(-1) as T, item) < 0) return [this.runs.length - 1, last.length]
    return this.locate((other) => this.compare(other, item) >= 0)
  }

  private locate(boundary: (item: T) => boolean): [runIndex: number, index: number] {
    const runs = this.runs
    const runIndex = firstIndex(runs.length - 1, (at) => boundary(runs[at]?.at(-1) as T))
    const run = runs[runIndex] ?? []
    return [runIndex, firstIndex(run.length, (at) => boundary(run[at] as T))]
  }
}

/** Binary search for the first index below `end` that passes the test. Returns `end` if there is none, or 0 if `end` is negative. */
export function firstIndex(end: number, passes: (index: number) => boolean): number {
  let low = 0
  for (let high = end; low < high;) {
    const middle = (low + high) >> 1
    if (passes(middle)) high = middle
    else low = middle + 1
  }
  return low
}

/** Merges two sorted sequences, and reads each only as far as needed. */
export function* merged<T>(
  lefts: Iterable<T>,
  rights: Iterator<T, undefined>,
  isLeftFirst: (left: T, right: T) => boolean,
): Generator<T, undefined> {
  let right = rights.next().value
  for (const left of lefts) {
    for (; right !== undefined && !isLeftFirst(left, right); right = rights.next().value) yield right
    yield left
  }
  for (; right !== undefined; right = rights.next().value) yield right
}
