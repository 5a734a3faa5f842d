import type { Sample } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { areaPath, axesForCounts, axesForLatencies, gridLineValues, linePath, sampleAt } from '../../src/chart/chart-geometry.ts'

const FRAME = { fromMs: 1000, toMs: 2000, minimum: 0, maximum: 10, isLogarithmic: false }
const SAMPLES: readonly Sample[] = [
  [1000, 0],
  [1250, 5],
  [1500, null],
  [1750, 10],
  [2000, null],
]

test('a count axis ends at a round number above the largest value', () => {
  const maximumOf = (value: number): number => axesForCounts([[0, value, null]], [1, 2], 0, 1).maximum
  expect([0, 3, 4, 9, 10, 19, 21, 399, 900].map(maximumOf)).toEqual([4, 4, 10, 10, 20, 20, 40, 1000, 1000])
  expect(axesForCounts([], [1], 0, 1).maximum).toBe(4)
})

test('a latency axis is logarithmic and covers whole powers of ten', () => {
  const frame = axesForLatencies(
    [
      [1000, 0.02, 340],
      [2000, null, 0],
    ],
    [1, 2],
    1000,
    2000,
  )
  expect(gridLineValues(frame).map((value) => value.toPrecision(1))).toEqual(['0.01', '0.1', '1', '1e+1', '1e+2', '1e+3'])
  expect(gridLineValues(axesForLatencies([], [1], 0, 1)).map((value) => value.toPrecision(1))).toEqual(['0.1', '1', '1e+1'])
  expect(
    linePath(
      [
        [1000, 10],
        [2000, 0],
      ],
      1,
      { ...FRAME, minimum: 0.1, maximum: 1000, isLogarithmic: true },
    ),
  ).toBe('M0 500h0L1000 1000')
})

test('a line has gaps for missing values, and a dot for a value between two gaps', () => {
  expect(linePath(SAMPLES, 1, FRAME)).toBe('M0 1000h0L250 500M750 0h0')
})

test('an area reaches down to the time axis', () => {
  expect(areaPath(SAMPLES.slice(0, 2), 1, FRAME)).toBe('M0 1000L0 1000L250 500L250 1000Z')
  expect(areaPath([], 1, FRAME)).toBe('')
})

test('the pointer selects the nearest sample', () => {
  expect(sampleAt(SAMPLES, 0.13, FRAME)).toBe(SAMPLES[1])
  expect(sampleAt(SAMPLES, 1, FRAME)).toBe(SAMPLES[4])
  expect(sampleAt([], 0.5, FRAME)).toBeNull()
})
