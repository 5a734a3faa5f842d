import { expect, test } from 'vitest'
import {
  heaviestSubtrees,
  type SubtreeFigures,
  SubtreeTally,
  weighByRequests,
  weighBySize,
} from '../../../src/telemetry/top/subtree-tally.ts'

const DEEP = '/a/b/c/d/e/f/g/h/queue'
const many = (count: number, entry: (index: number) => SubtreeFigures): SubtreeFigures[] =>
  Array.from({ length: count }, (_, index) => entry(index))

test('among 100,000 distinct paths the tally stays small, keeps the sum, and finds a deep subtree that began late', () => {
  const tally = SubtreeTally.ofPaths(weighByRequests)
  let sizeMax = 0
  for (let i = 0; i < 100_000; i++) {
    tally.add(i > 50_000 && i % 10 === 0 ? `${DEEP}/item-${i}/state` : `/noise/${i % 997}/${i}`, 1, 0)
    sizeMax = Math.max(sizeMax, tally.size)
  }
  const list = tally.list(256)
  expect(sizeMax).toBeLessThanOrEqual(1024)
  expect(list.reduce((sum, [, reads]) => sum + reads, 0)).toBe(100_000)
  const [noise, culprit, ...others] = heaviestSubtrees(list, weighByRequests)
  expect([noise?.[0], culprit?.[0], others]).toEqual(['/noise', DEEP, []])
  expect(culprit?.[1]).toBeGreaterThan(4500)
})

test('neither the ancestors of a subtree nor its many equal children are listed', () => {
  const figures = [...many(20, (i) => [`${DEEP}/${i}`, 50, 0]), ['/a/b', 20, 0] as const, ['/other/x', 0, 100] as const]
  expect(heaviestSubtrees(figures, weighByRequests)).toEqual([
    [DEEP, 1000, 0],
    ['/other/x', 0, 100],
  ])
})

test('one busy tenant among a hundred is listed, although the others together are busier', () => {
  const figures = many(100, (i) => [`/tenants/${i}/state`, i === 17 ? 100 : 10, 0])
  expect(heaviestSubtrees(figures, weighByRequests)).toEqual([
    ['/tenants', 990, 0],
    ['/tenants/17/state', 100, 0],
  ])
})

test('an ancestor with a load of its own is listed with that load, and hidden subtrees are one row', () => {
  const figures = [...many(20, (i) => [`/a/${i}`, 10, 0]), [DEEP, 800, 0] as const, ...many(2, () => [null, 30, 0])]
  expect(heaviestSubtrees(figures, weighByRequests)).toEqual([
    [DEEP, 800, 0],
    ['/a', 200, 0],
    [null, 60, 0],
  ])
})

test('a queue that is drained as fast as it is filled does not grow, and a shrinking subtree hides no growing one', () => {
  const churn = [...many(100, (i) => [`/jobs/${i}`, 5, 0]), ['/jobs', -500, 0] as const]
  expect(heaviestSubtrees([...churn, ['/a/old', -900, 0], ['/a/new', 40, 0]], weighBySize)).toEqual([['/a/new', 40, 0]])
})
