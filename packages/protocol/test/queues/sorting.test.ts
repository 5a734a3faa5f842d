import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { merged, Pace, sortByKeyInSteps, sortInSteps } from '../../src/queues/sorting.ts'

const keyLists = fc.array(fc.oneof(fc.nat(3), fc.integer(), fc.maxSafeNat()), { maxLength: 80, size: 'max' })

test('both sorts are stable, in steps of any length', async () => {
  const property = fc.property(keyLists, fc.constantFrom(1, 7, Number.POSITIVE_INFINITY), (given, stepCost) => {
    // The radix sort takes the differences of keys, which must be exact.
    const keys = given.map((key) => Math.trunc(key / 2))
    const keyOf = (item: number): number => keys[item] as number
    const compare = (left: number, right: number): number => keyOf(left) - keyOf(right)
    const byMerging = Uint32Array.from(keys.keys())
    const byDigits = byMerging.slice()
    sortInSteps(byMerging, compare, new Pace(stepCost)).toArray()
    sortByKeyInSteps(byDigits, keyOf, new Pace(stepCost)).toArray()
    const expected = [...keys.keys()].sort(compare)
    expect([[...byMerging], [...byDigits]]).toEqual([expected, expected])
  })
  await fc.assert(property, { numRuns: 300 })
})

test('no step of a sort makes many more comparisons than its pace allows', () => {
  const items = Uint32Array.from({ length: 5_000 }, (_, at) => (at * 7_919) % 5_000)
  let count = 0
  const compare = (left: number, right: number): number => {
    count += 1
    return left - right
  }
  const counts = sortInSteps(items, compare, new Pace(100)).map(() => {
    const inStep = count
    count = 0
    return inStep
  })
  expect(Math.max(...counts, count)).toBeLessThan(200)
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
