import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { merged, SortedList } from '../../src/queues/sorted-list.ts'

test('the list agrees with a sorted set while ranges are added and deleted', async () => {
  const ranges = fc.array(fc.tuple(fc.boolean(), fc.nat(2_000), fc.nat(900), fc.constantFrom(1, -1, 7)), { maxLength: 10 })
  const property = fc.property(ranges, (steps) => {
    const list = new SortedList<number>((left, right) => left - right)
    const model = new Set<number>()
    for (const [adds, start, length, stride] of steps) {
      const items = Array.from({ length }, (_, index) => start + index * stride)
      if (!adds) expect(items.map((item) => list.delete(item))).toEqual(items.map((item) => model.delete(item)))
      else for (const item of items) if (model.size < model.add(item).size) list.add(item)
      const sorted = [...model].sort((left, right) => left - right)
      expect([list.size, list.first, ...list.from()]).toEqual([sorted.length, sorted[0], ...sorted])
      // The lengths at which a run is split, and both ends.
      for (const least of [start, sorted[256] ?? 0, sorted[512] ?? 0, -10_000, 10_000]) {
        const boundary = (item: number): boolean => item >= least
        const later = sorted.filter(boundary)
        const before = sorted.findLast((item) => item < least)
        expect([list.countFrom(boundary), list.lastBefore(boundary), ...list.from(boundary)]).toEqual([
          later.length,
          before,
          ...later,
        ])
      }
    }
  })
  await fc.assert(property, { numRuns: 40 })
})

test('two sorted sequences merge into one, and are read only as far as needed', async () => {
  const sorted = (items: number[]): number[] => items.toSorted((left, right) => left - right)
  const sequence = fc.array(fc.nat(20)).map(sorted)
  const property = fc.property(sequence, sequence, fc.nat(25), (lefts, rights, count) => {
    let readCount = 0
    const counted = (items: number[]) => items.values().filter(() => ++readCount > 0)
    const first = merged(counted(lefts), counted(rights), (left, right) => left < right).take(count)
    expect([...first]).toEqual(sorted([...lefts, ...rights]).slice(0, count))
    expect(readCount).toBeLessThanOrEqual(count + 1)
  })
  await fc.assert(property)
})
