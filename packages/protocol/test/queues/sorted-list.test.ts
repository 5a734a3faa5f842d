import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { SortedList } from '../../src/queues/sorted-list.ts'

test('the list agrees with a sorted set while ranges are added and deleted', async () => {
  const ranges = fc.array(fc.tuple(fc.boolean(), fc.nat(2_000), fc.nat(900), fc.constantFrom(1, -1, 7)), { maxLength: 10 })
  const property = fc.property(ranges, (steps) => {
    const [list, model] = [new SortedList<number>((left, right) => left - right), new Set<number>()]
    for (const [adds, start, length, stride] of steps) {
      const items = Array.from({ length }, (_, index) => start + index * stride)
      if (!adds) expect(items.map((item) => list.delete(item))).toEqual(items.map((item) => model.delete(item)))
      else for (const item of items) if (model.size < model.add(item).size) list.add(item)
      const sorted = [...model].sort((left, right) => left - right)
      expect([list.first, ...list]).toEqual([sorted[0], ...sorted])
    }
  })
  await fc.assert(property, { numRuns: 40 })
})
