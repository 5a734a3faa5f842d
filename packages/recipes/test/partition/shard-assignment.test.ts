import { encodeText } from '@tskeeper/client'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { assignedShards, assignShardsByLists, formatShardList, parseShardLists } from '../../src/partition/shard-assignment.ts'

const SHARDS = Array.from({ length: 30 }, (_, index) => `shard-${index}`)

function ownersOf(members: readonly string[]): Map<string, string> {
  return new Map(
    members.flatMap((member) => [...assignedShards(member, members, SHARDS)].map((shard) => [shard, member] as const)),
  )
}

test('each shard has one owner, and all members have the same number of shards, or one more', () => {
  for (let count = 1; count <= 40; count++) {
    const members = Array.from({ length: count }, (_, index) => `host-${index}`)
    // The members may know each other in different orders.
    const shares = members.map((member, index) => [
      ...assignedShards(member, index % 2 === 0 ? members.toReversed() : members, SHARDS),
    ])
    expect(shares.flat().toSorted()).toEqual(SHARDS.toSorted())
    const sizes = shares.map((share) => share.length)
    expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1)
  }
})

test('when a member leaves, few shards move besides its own', () => {
  const members = ['a', 'b', 'c', 'd', 'e']
  for (const gone of members) {
    const before = ownersOf(members)
    const after = ownersOf(members.filter((member) => member !== gone))
    const moved = SHARDS.filter((shard) => before.get(shard) !== gone && before.get(shard) !== after.get(shard))
    expect(moved.length).toBeLessThan(SHARDS.length / 3)
  }
})

test('an id that is not a member gets no shards', () => {
  expect([assignedShards('x', ['a'], SHARDS).size, assignedShards('x', [], SHARDS).size]).toEqual([0, 0])
})

test('each pair of a shard and a member is hashed once, because the computation blocks the event loop', () => {
  const members = Array.from({ length: 20 }, (_, index) => `host-${index}`.padEnd(10, 'x'))
  const steps = vi.spyOn(Math, 'imul')
  assignedShards('a', members, SHARDS)
  const count = steps.mock.calls.length
  steps.mockRestore()
  expect(count).toBeLessThanOrEqual(SHARDS.length * members.length * 20)
})

/** The shares of members that name these shards. */
function sharesOf(named: readonly string[][]): string[][] {
  const lists =
    parseShardLists(new Map(named.map((shards, index) => [`host-${index}`, encodeText(formatShardList(shards))]))) ?? []
  return named.map((shards, index) => [...assignShardsByLists(`host-${index}`, lists, shards)])
}

test('with any lists, each shard goes to exactly one member, which names it', async () => {
  await fc.assert(
    fc.property(fc.array(fc.shuffledSubarray(SHARDS), { maxLength: 6 }), (named) => {
      const shares = sharesOf(named)
      expect(shares.flat().sort()).toEqual([...new Set(named.flat())].sort())
      for (const [index, share] of shares.entries()) expect(named[index]).toEqual(expect.arrayContaining(share))
    }),
  )
})

test('equal lists give the assignment without lists, and a member that adds shards moves no others', () => {
  const members = ['host-0', 'host-1', 'host-2']
  const [first, second, third = []] = members.map((member) => [...assignedShards(member, members, SHARDS)])
  expect(sharesOf([SHARDS, SHARDS.toReversed(), SHARDS])).toEqual([first, second, third])
  expect(sharesOf([SHARDS, SHARDS, [...SHARDS, 'new']])).toEqual([first, second, [...third, 'new']])
})

test.each(['', 'null', '[]', '{"shards":"a"}', 'text'])('the data `%s` is no list', (text) => {
  expect(parseShardLists(new Map([['a', encodeText(text)]]))).toBeNull()
})
