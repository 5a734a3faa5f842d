import { expect, test } from 'vitest'
import { highestReachedByQuorum, isInEveryQuorum, isQuorum } from '../../src/invariants/quorum.ts'

test('without groups a quorum is more than half of the voters', () => {
  expect(isQuorum(new Set([1, 2]), 3, null)).toBe(true)
  expect(isQuorum(new Set([1, 2]), 4, null)).toBe(false)
})

test('with groups a quorum is more than half of the weight in more than half of the groups that have weight', () => {
  const hierarchy = { groups: [[1, 2, 3], [4], [5]], weights: [1, 1, 1, 2, 0] }
  expect(isQuorum(new Set([1, 2, 4]), 5, hierarchy)).toBe(true)
  expect(isQuorum(new Set([1, 2, 3, 5]), 5, hierarchy)).toBe(false)
  expect(isQuorum(new Set([1, 4, 5]), 5, hierarchy)).toBe(false)
})

test.each([
  ['new full full', true],
  ['new older full', true],
  ['new new full', false],
  ['older full full', true],
  ['older older full', false],
  ['new new older older full', true],
  ['new new new full full', false],
  ['new new older full', true],
  ['new older older full', false],
])('the disks "%s" keep the data of the full ones: %s', (disks, isKept) => {
  const idsOf = (kind: string) => new Set(disks.split(' ').flatMap((disk, index) => (disk.includes(kind) ? [index + 1] : [])))
  expect(isInEveryQuorum([...idsOf('')], idsOf('full'), idsOf('new'), null)).toBe(isKept)
})

test('a transaction on a majority of disks counts as possibly acknowledged', () => {
  expect(highestReachedByQuorum([9, 7, 0], null)).toBe(7)
  expect(highestReachedByQuorum([9, 7, 9], null)).toBe(9)
  expect(highestReachedByQuorum([9, 0, 0], null)).toBe(0)
})
