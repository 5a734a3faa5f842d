// Searching, merging and sorting, for the lists of an index.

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

/** Reading a name costs about as much as this many comparisons. */
export const NAME_COST = 64

/** Tells long work when to pause. Its unit is about the cost of comparing two rows. */
export class Pace {
  private readonly stepCost: number
  private spent = 0

  constructor(stepCost: number) {
    this.stepCost = stepCost
  }

  /** Records work at a place that cannot pause. The next `spend` includes it. */
  charge(cost: number): void {
    this.spent += cost
  }

  /** Records work, and returns whether it completes a step. */
  spend(cost: number): boolean {
    this.spent += cost
    if (this.spent < this.stepCost) return false
    this.spent = 0
    return true
  }

  /** Runs `work` on consecutive ranges that make up `count` items. Long loops are faster in a plain function than in a generator. */
  *inRanges(count: number, work: (start: number, end: number) => void): Generator<undefined, void> {
    for (let start = 0; start < count; start += this.stepCost) {
      const end = Math.min(count, start + this.stepCost)
      work(start, end)
      if (this.spend(end - start)) yield
    }
  }
}

/** A radix sort needs few passes with digits of this size, and its counters still fit into the processor's cache. */
const DIGIT_COUNT = 2048

/** A stable radix sort by an integer, which yields after each step. It asks for each key once. */
export function* sortByKeyInSteps(items: Uint32Array, keyOf: (item: number) => number, pace: Pace): Generator<undefined, void> {
  const count = items.length
  let source: KeyedItems = { items, keys: new Float64Array(count) }
  let least = Number.POSITIVE_INFINITY
  let most = Number.NEGATIVE_INFINITY
  let descentCount = 0
  yield* pace.inRanges(count, (start, end) => {
    for (let at = start; at < end; at++) {
      const key = keyOf(items[at] as number)
      source.keys[at] = key
      if (key < most) descentCount += 1
      least = Math.min(least, key)
      most = Math.max(most, key)
    }
  })
  if (descentCount === 0) return
  let target: KeyedItems = { items: new Uint32Array(count), keys: new Float64Array(count) }
  for (let unit = 1; unit <= most - least; unit *= DIGIT_COUNT) {
    yield* sortByDigit(source, target, least, unit, pace)
    const sorted = target
    target = source
    source = sorted
  }
  items.set(source.items)
}

interface KeyedItems {
  readonly items: Uint32Array
  readonly keys: Float64Array
}

/** One pass of the radix sort. The digit is that of a key's distance from `least` whose value is `unit`. */
function* sortByDigit(
  source: KeyedItems,
  target: KeyedItems,
  least: number,
  unit: number,
  pace: Pace,
): Generator<undefined, void> {
  const { items, keys } = source
  const digitAt = (at: number): number => (((keys[at] as number) - least) / unit) & (DIGIT_COUNT - 1)
  const counts = new Uint32Array(DIGIT_COUNT)
  yield* pace.inRanges(items.length, (start, end) => {
    for (let at = start; at < end; at++) {
      const digit = digitAt(at)
      counts[digit] = (counts[digit] as number) + 1
    }
  })
  const places = new Uint32Array(DIGIT_COUNT)
  for (let digit = 1; digit < DIGIT_COUNT; digit++) places[digit] = (places[digit - 1] as number) + (counts[digit - 1] as number)
  yield* pace.inRanges(items.length, (start, end) => {
    for (let at = start; at < end; at++) {
      const digit = digitAt(at)
      const place = places[digit] as number
      places[digit] = place + 1
      target.items[place] = items[at] as number
      target.keys[place] = keys[at] as number
    }
  })
}

type Compare = (left: number, right: number) => number

/** A stable merge sort that yields after each step. Input that is nearly in order costs about one comparison for each item. */
export function* sortInSteps(items: Uint32Array, compare: Compare, pace: Pace): Generator<undefined, void> {
  const spare = new Uint32Array(items.length)
  const isAfter = (left: number, right: number): boolean => compare(items[left] as number, items[right] as number) > 0
  for (let width = 1; width < items.length; width *= 2) {
    for (let middle = width; middle < items.length; middle += 2 * width) {
      if (pace.spend(1)) yield
      if (!isAfter(middle - 1, middle)) continue
      // The start of the left half is in place, and the rest makes room. Once that is used up, the end of the right half is in place.
      const start = middle - width + firstIndex(width - 1, (at) => isAfter(middle - width + at, middle))
      const end = Math.min(middle + width, items.length)
      const leftCount = middle - start
      for (let at = 0; at < leftCount; at++) spare[at] = items[start + at] as number
      let left = 0
      let right = middle
      for (let at = start; left < leftCount; at++) {
        const isLeftFirst = right === end || compare(spare[left] as number, items[right] as number) <= 0
        items[at] = (isLeftFirst ? spare[left++] : items[right++]) as number
        if (pace.spend(1)) yield
      }
    }
  }
}
