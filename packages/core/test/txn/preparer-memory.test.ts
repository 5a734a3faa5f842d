// Which writes are refused when memory runs out.

import { CreateMode, ErrorCode, type MultiPart, Op } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { bytesOf, openAcl, type PreparedTransaction, PreparerFixture } from './preparer-fixture.ts'

const { SYSTEM_ERROR } = ErrorCode

/** A server whose memory the test can mark as exhausted. */
function limitedBench(hasReserve = () => true): { readonly bench: PreparerFixture; readonly fill: () => void } {
  let isFull = false
  const bench = new PreparerFixture({}, { memory: { take: () => !isFull, takeAcl: () => !isFull, takeForJobEnd: hasReserve } })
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

test('a deleted node with a long name admits only one other', () => {
  const { bench, fill } = limitedBench()
  const pathOf = (number: number): string => `/${number}${'x'.repeat(60_000)}`
  bench.run(bench.create(pathOf(0)))
  fill()
  bench.run(bench.delete(pathOf(0)))
  expect([1, 2, 3].map((number) => bench.run(bench.create(pathOf(number))))).toEqual([0, SYSTEM_ERROR, SYSTEM_ERROR])
})

test('persistent nodes cannot take the memory that a claim has freed', () => {
  const { bench, fill } = limitedBench()
  bench.run(bench.create('/claim', '', CreateMode.ephemeral))
  fill()
  for (let number = 0; number < 10; number++) {
    bench.run(bench.delete('/claim'))
    expect(bench.run(bench.create(`/job${number}`))).toBe(SYSTEM_ERROR)
    expect(bench.run(bench.create('/claim', '', CreateMode.ephemeral))).toBe(0)
  }
})

test('at full memory, no sequence of creates, sets, deletes and job ends grows the tree', async () => {
  const SLOT_COUNT = 12
  const remove = (path: string): MultiPart => ({ op: Op.delete, request: { path, version: -1 } })
  const create = (path: string, size = 0, flags: CreateMode = CreateMode.persistent): MultiPart => ({
    op: Op.create,
    request: { path, data: bytesOf('x'.repeat(size)), acl: openAcl, flags },
  })
  const jobOf = (slot: number): string => `entry-100-${String(slot).padStart(10, '0')}`
  const length = fc.oneof(fc.constantFrom(0, 300, 20_000), fc.nat(30_000))
  const step = fc.record({
    kind: fc.constantFrom('create', 'ephemeral', 'child', 'set', 'acl', 'changed', 'parent', 'delete', 'end'),
    slot: fc.nat(SLOT_COUNT - 1),
    nameLength: length,
    size: fc.oneof(length, fc.constant(70_000)),
    commits: fc.boolean(),
  })
  let admittedCount = 0
  const property = fc.property(fc.array(step, { minLength: 60, maxLength: 120 }), (steps) => {
    // The server measures the reserve. Here it is endless for a job's end, which must be bounded by its job.
    let isEnd = false
    const { bench, fill } = limitedBench(() => isEnd)
    const { tree } = bench.database
    // The children of this node are compact, so they store their long path only after their first change.
    const deep = `/${'d'.repeat(20_000)}`
    const paths = Array.from({ length: SLOT_COUNT }, (_, slot) => (slot % 2 === 0 ? `${deep}/${slot}` : `/${slot}`))
    bench.run(bench.multi(create(deep), create('/q'), create('/q/entries'), create('/q/taken')))
    for (const [slot, path] of paths.entries()) {
      const claim = create(`/q/taken/${jobOf(slot)}`, 0, CreateMode.ephemeral)
      bench.run(bench.multi(create(path, slot % 4 === 1 ? 20_000 : 0), create(`/q/entries/${jobOf(slot)}`, 300), claim))
    }
    fill()
    // Size classes round a block up by at most a quarter, and each job's end may lengthen a path.
    const bytesMax = 1.25 * (tree.nodes.slabs.usedBytes + tree.nodeCount * 128 + SLOT_COUNT * 128)
    const pending: PreparedTransaction[] = []
    for (const [index, { kind, slot, nameLength, size, commits }] of steps.entries()) {
      const old = paths[slot] as string
      const parent = kind === 'child' ? old : kind === 'changed' || kind === 'parent' ? deep : ''
      const path = `${parent}/n${index}${'x'.repeat(parent === '' ? nameLength : 0)}`
      const clear: MultiPart = { op: Op.setData, request: { path, data: null, version: -1 } }
      isEnd = kind === 'end'
      const ended = isEnd ? [remove(`/q/taken/${jobOf(slot)}`), remove(`/q/entries/${jobOf(slot)}`)] : []
      const flags = kind === 'ephemeral' ? CreateMode.ephemeral : CreateMode.persistent
      if (kind === 'delete') pending.push(bench.delete(old))
      else if (kind === 'set') pending.push(bench.setData(old, 'x'.repeat(size)))
      else if (kind === 'acl') pending.push(bench.setAcl(old, openAcl))
      else if (kind === 'changed') pending.push(bench.multi(create(path), clear))
      else if (kind === 'parent') pending.push(bench.multi(create(path), create(`${path}/child`)))
      else pending.push(bench.multi(...ended, create(path, size, flags)))
      if (bench.mzxid(path) !== 0) {
        paths[slot] = path
        admittedCount++
      }
      if (!commits) continue
      bench.apply(...pending.splice(0))
      expect(tree.nodes.slabs.usedBytes).toBeLessThanOrEqual(bytesMax)
    }
  })
  await fc.assert(property, { numRuns: 100, seed: 1, endOnFailure: true })
  expect(admittedCount).toBeGreaterThan(40)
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
