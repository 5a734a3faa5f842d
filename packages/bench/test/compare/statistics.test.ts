import { expect, test } from 'vitest'
import { compactNumberText, formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../../src/compare/statistics.ts'

test('the median is the middle value, or the mean of the two middle ones', () => {
  expect(medianAndRangeOf([9, 1, 4])).toEqual({ min: 1, median: 4, max: 9, count: 3 })
  expect(medianAndRangeOf([9, 1, 4, 6])).toEqual({ min: 1, median: 5, max: 9, count: 4 })
  expect(medianAndRangeOf([])).toBeNull()
})

test('ratios are computed within pairs, and pairs with a failed measurement are skipped', () => {
  const pairs = [
    [10, 5],
    [90, 30],
    [null, 1],
    [1, null],
    [1, 0],
  ] as const
  expect(summarizeRatios(pairs)).toEqual({ min: 2, median: 2.5, max: 3, count: 2 })
})

test('numbers are printed with about three significant digits', () => {
  expect([1234.56, 12.345, 1.2345, 0.001].map(compactNumberText)).toEqual(['1235', '12.3', '1.23', '0.00'])
  expect(formatMedianAndRange(medianAndRangeOf([2, 3, 1]))).toBe('2.00 [1.00..3.00]')
  expect(formatMedianAndRange(medianAndRangeOf([2]))).toBe('2.00')
  expect(formatMedianAndRange(null)).toBe('-')
})
