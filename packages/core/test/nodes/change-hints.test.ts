// Hints must match the values that the tree would compute itself, and stale hints must be ignored.

import { CreateMode, Op } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ChangeHints } from '../../src/nodes/change-hints.ts'
import { CONTENT_CRC } from '../../src/nodes/node-fields.ts'
import { describeDatabase } from '../tree/tree-description.ts'
import { type PreparedTransaction, PreparerFixture } from '../txn/preparer-fixture.ts'

test('the CRC in a hint equals the one that the tree computes', () => {
  const bench = new PreparerFixture()
  const prepared = [
    bench.create('/a', 'x'.repeat(100)),
    bench.setData('/a', 'yy'),
    bench.setData('/a', null),
    bench.setData('/', 'r'),
  ]
  for (const transaction of prepared) {
    bench.apply({ ...transaction, hints: null })
    const { tree, node } = bench.database
    const crc = tree.nodes.getInt(tree.expand(node), CONTENT_CRC)
    expect(transaction.hints?.contentCrc(0)).toBe(crc)
  }
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('each create, delete and setData has a hint, also in a multi; failed requests and closeSession have none', () => {
  const bench = new PreparerFixture()
  const set = { op: Op.setData, request: { path: '/a', data: null, version: -1 } } as const
  const check = { op: Op.check, request: { path: '/a', version: -1 } } as const
  const missing = { op: Op.check, request: { path: '/missing', version: -1 } } as const
  const counts = [
    bench.create('/a'),
    bench.setData('/a', 'x'),
    bench.multi(set, check, set, { op: Op.delete, request: { path: '/a', version: -1 } }),
    bench.multi(),
    bench.create('/b', '', CreateMode.ephemeral, 5n),
    bench.multi({ ...set, request: { ...set.request, path: '/b' } }, missing),
    bench.delete('/missing'),
    bench.closeSession(5n),
    bench.delete('/b'),
  ].map(({ hints }) => hints?.count)
  expect(counts).toEqual([1, 1, 3, 0, 1, 0, 0, 0, 0])
})

test('a hint has the number of an existing node, and 0 for a pending one', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/old'))
  const { tree } = bench.database
  const place = bench.database.find('/old')
  const made = bench.create('/new')
  expect(bench.setData('/old', 'x').hints?.treeNode(0)).toBe(place)
  expect(bench.create('/old/child').hints?.treeNode(0)).toBe(place)
  expect(bench.create('/new/child').hints?.treeNode(0)).toBe(0)
  expect(bench.setData('/new', 'x').hints?.treeNode(0)).toBe(0)
  expect(made.hints?.treeNode(0)).toBe(tree.root)
  expect([bench.delete('/old/child'), bench.delete('/old')].map(({ hints }) => hints?.treeNode(0))).toEqual([0, place])
  // The node is deleted and recreated, so its old number must not be used.
  const again = bench.create('/old')
  expect([again.code, bench.setData('/old', 'y').hints?.treeNode(0)]).toEqual([0, 0])
})

test('wrong node numbers in hints are ignored', async () => {
  const names = ['/a', '/a/b', '/c', '/zookeeper']
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat({ max: 3 }), fc.nat({ max: 3 }), fc.nat({ max: 12 })), { maxLength: 40 }), (steps) => {
      const hinted = new PreparerFixture()
      const plain = new PreparerFixture()
      for (const [action, name, place] of steps) {
        const path = names[name] as string
        const run = (bench: PreparerFixture): PreparedTransaction =>
          action === 0 ? bench.create(path, 'x') : action === 1 ? bench.delete(path) : bench.setData(path, `${action}`)
        const first = run(hinted)
        const second = run(plain)
        const misleading = new ChangeHints()
        const { hints } = first
        if (hints !== null) {
          for (let i = 0; i < hints.count; i++)
            misleading.add(place, hints.hash(i), hints.contentCrc(i), hints.digest(i), hints.parentDigest(i))
        }
        hinted.apply({ ...first, hints: misleading })
        plain.apply({ ...second, hints: null })
        expect(first.code).toBe(second.code)
      }
      expect(describeDatabase(hinted.database)).toEqual(describeDatabase(plain.database))
      expect(hinted.database.digestMismatchCount).toBe(0)
    }),
  )
})

test('many hints are kept in their order', () => {
  const one = new ChangeHints()
  const all = new ChangeHints()
  for (let i = 1; i <= 100; i++) one.add(i, -i, i * 3, i * 5, i * 7)
  all.add(7, 8, 9, 10, 11)
  all.addAll(one)
  expect([all.count, all.treeNode(0), all.treeNode(100), all.hash(50), all.contentCrc(99)]).toEqual([101, 7, 100, -50, 297])
  expect([all.digest(1), all.parentDigest(100)]).toEqual([5, 700])
  all.clear()
  expect(all.count).toBe(0)
})
