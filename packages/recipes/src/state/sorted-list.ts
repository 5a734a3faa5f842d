/** A longer run is split, so that an insertion or deletion moves few items. */
const RUN_LENGTH_MAX = 512

/** A sorted set, kept as consecutive sorted runs. Its operations cost about the same at any size that fits in memory. */
export class SortedList<T> {
  readonly #compare: (left: T, right: T) => number
  /** No run is empty. */
  readonly #runs: T[][] = []

  /** `compare` must return 0 only for an item and itself. */
  constructor(compare: (left: T, right: T) => number) {
    this.#compare = compare
  }

  get first(): T | undefined {
    return this.#runs[0]?.[0]
  }

  add(item: T): void {
    const [runIndex, index] = this.#find(item)
    const run = this.#runs[runIndex]
    if (run === undefined) return void this.#runs.push([item])
    run.splice(index, 0, item)
    if (run.length > RUN_LENGTH_MAX) this.#runs.splice(runIndex + 1, 0, run.splice(RUN_LENGTH_MAX / 2))
  }

  /** Returns whether the list had the item. */
  delete(item: T): boolean {
    const [runIndex, index] = this.#find(item)
    const run = this.#runs[runIndex]
    if (run?.[index] !== item) return false
    run.splice(index, 1)
    if (run.length === 0) this.#runs.splice(runIndex, 1)
    return true
  }

  *[Symbol.iterator](): Generator<T> {
    for (const run of this.#runs) yield* run
  }

  /** The run in which the item belongs, and its index there. */
  #find(item: T): [runIndex: number, index: number] {
    const runs = this.#runs
    // Queues nearly always lose their first item.
    if (item === this.first) return [0, 0]
    const runIndex = firstIndex(runs.length - 1, (at) => this.#compare(runs[at]?.at(-1) as T, item) >= 0)
    const run = runs[runIndex] ?? []
    return [runIndex, firstIndex(run.length, (at) => this.#compare(run[at] as T, item) >= 0)]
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
