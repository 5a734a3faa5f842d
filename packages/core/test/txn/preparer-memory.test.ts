// Which writes are refused when memory runs out.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { PreparerFixture } from './preparer-fixture.ts'

const { SYSTEM_ERROR } = ErrorCode

/** A server whose memory the test can mark as exhausted. */
function limitedBench(): { readonly bench: PreparerFixture; readonly fill: () => void } {
  let isFull = false
  const bench = new PreparerFixture({}, { memory: { take: () => !isFull, takeAcl: () => !isFull } })
  return {
    bench,
    fill: () => {
      isFull = true
    },
  }
}

test('the allowance of a full server covers an empty ephemeral node, but no data and no persistent node', () => {
  const bench = new PreparerFixture({}, { memory: { take: () => false, takeAcl: () => false, takeAllowance: () => true } })
  const codes = [
    bench.run(bench.create('/job', '')),
    bench.run(bench.create('/data', 'x', 1, 5n)),
    bench.run(bench.create('/claim', '', 1, 5n)),
  ]
  expect(codes).toEqual([SYSTEM_ERROR, SYSTEM_ERROR, 0])
})

test('writes that need more memory are refused, alone or in a multi, and all others succeed', () => {
  const { bench, fill } = limitedBench()
  for (const path of ['/changed', '/fresh', '/gone']) bench.apply(bench.create(path, 'x'.repeat(40)))
  bench.apply(bench.setData('/changed', 'y'.repeat(40)), bench.create('/e', '', 1, 5n))
  fill()
  const codes = [
    bench.run(bench.create('/new', 'x'.repeat(400))),
    bench.run(bench.setData('/changed', 'y'.repeat(600))),
    bench.run(bench.setData('/fresh', 'x'.repeat(300))),
    bench.run(bench.setData('/changed', 'z'.repeat(40))),
    bench.run(bench.setData('/changed', '')),
    bench.run(bench.setAcl('/fresh', [{ perms: 1, scheme: 'world', id: 'anyone' }])),
    bench.run(bench.delete('/gone')),
    bench.run(bench.closeSession(5n)),
  ]
  expect(codes).toEqual([SYSTEM_ERROR, SYSTEM_ERROR, SYSTEM_ERROR, 0, 0, 0, 0, 0])
  expect(bench.children('/')).toEqual(['changed', 'fresh', 'zookeeper'])
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('new nodes reuse the memory of deleted ones', () => {
  const { bench, fill } = limitedBench()
  for (let i = 0; i < 10; i++) bench.apply(bench.create(`/old${i}`, 'x'.repeat(300)))
  fill()
  expect(bench.run(bench.create('/new0', 'x'.repeat(300)))).toBe(SYSTEM_ERROR)
  for (let i = 0; i < 5; i++) expect(bench.run(bench.delete(`/old${i}`))).toBe(0)
  for (let i = 0; i < 4; i++) expect(bench.run(bench.create(`/new${i}`, 'x'.repeat(300)))).toBe(0)
  expect(bench.run(bench.create('/long', 'x'.repeat(5000)))).toBe(SYSTEM_ERROR)
})

test('a node that was never changed may get a much shorter value', () => {
  const { bench, fill } = limitedBench()
  bench.apply(bench.create('/fresh', 'x'.repeat(400)))
  fill()
  expect(bench.run(bench.setData('/fresh', 'x'.repeat(200)))).toBe(SYSTEM_ERROR)
  expect(bench.run(bench.setData('/fresh', 'x'.repeat(20)))).toBe(0)
})

test.each([
  ['persistent', 0, 1],
  ['ephemeral', 1, 0],
] as const)('deleted %s nodes do not admit an endless number of nodes of the other kind', (_kind, oldFlags, newFlags) => {
  const { bench, fill } = limitedBench()
  const create = (path: string, flags: 0 | 1) => bench.run(bench.create(path, 'x'.repeat(40), flags, 5n))
  for (let i = 100; i < 110; i++) create(`/old${i}`, oldFlags)
  fill()
  for (let i = 100; i < 105; i++) expect(bench.run(bench.delete(`/old${i}`))).toBe(0)
  const codes = Array.from({ length: 100 }, (_, i) => create(`/new${100 + i}`, newFlags))
  expect(codes.filter((code) => code === 0).length).toBeLessThan(10)
})

test('quotas share the part of the heap that ACLs may use, and a deleted quota frees space', () => {
  const bench = new PreparerFixture({}, { memory: { take: () => true, takeAcl: (bytes, held) => bytes + held <= 600_000 } })
  const limitsOf = (letter: string) => `/zookeeper/quota/${letter.repeat(60_000)}/zookeeper_limits`
  const setQuota = (letter: string) => bench.run(bench.create(limitsOf(letter), 'count=1'))
  for (const letter of 'abc') expect(bench.run(bench.create(`/zookeeper/quota/${letter.repeat(60_000)}`))).toBe(0)
  expect(['a', 'b', 'c'].map(setQuota)).toEqual([0, 0, SYSTEM_ERROR])
  bench.run(bench.delete(limitsOf('a')))
  expect(setQuota('c')).toBe(0)
})
