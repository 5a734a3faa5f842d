import { expect, test } from 'vitest'
import { NodeSet } from '../../src/lib/node-set.ts'
import { PreparerFixture } from '../txn/preparer-fixture.ts'

test('each member is counted and listed once', () => {
  const set = new NodeSet()
  const members = [1, 31, 32, 32767, 32768, 2 ** 31 - 1]
  for (const node of [...members, 7, 31]) set.add(node)
  for (const node of [7, 7, 2 ** 20]) set.delete(node)
  expect([set.size, [...set], set.has(31), set.has(7)]).toEqual([6, members, true, false])
})

test('a member that is deleted during an iteration is not listed afterwards', () => {
  const set = new NodeSet()
  for (const node of [1, 2, 3]) set.add(node)
  const listed: number[] = []
  for (const node of set) {
    listed.push(node)
    set.delete(2)
  }
  expect(listed).toEqual([1, 3])
})

test.each(['containers', 'ttlNodes'] as const)('a tree can list more than 2^24 %s', (kind) => {
  const set = new PreparerFixture().database.tree[kind]
  for (let node = 0; node <= 2 ** 24; node++) set.add(node)
  expect(set.size).toBe(2 ** 24 + 1)
})
