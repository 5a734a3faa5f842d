import { expect, test } from 'vitest'
import { PreparerFixture } from './preparer-fixture.ts'

test('a prepared change is counted as waiting until it is applied', () => {
  const bench = new PreparerFixture()
  const { view } = bench.preparer
  // /a and its parent.
  const created = bench.create('/a')
  expect([view.preparedCount, view.waitingCount]).toEqual([2, 2])
  const changed = bench.setData('/a', 'x')
  expect([view.preparedCount, view.waitingCount]).toEqual([3, 3])
  bench.apply(created)
  expect([view.preparedCount, view.waitingCount]).toEqual([3, 1])
  bench.apply(changed)
  expect([view.preparedCount, view.waitingCount]).toEqual([3, 0])
})

test('changes that are rolled back no longer count as waiting', () => {
  const bench = new PreparerFixture()
  const { view } = bench.preparer
  view.beginMulti()
  bench.create('/a')
  view.undoMulti()
  expect([view.preparedCount, view.waitingCount]).toEqual([2, 0])
})
