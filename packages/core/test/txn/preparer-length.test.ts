// The size limit of transactions. A transaction can be longer than its request, and one that is too long must not be logged.

import { CreateMode, ErrorCode, type MultiPart, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { TooLongTransaction } from '../../src/txn/change-preparer.ts'
import { describeDatabase, expectConsistent } from '../tree/tree-description.ts'
import { codesOf, PreparerFixture, transactionOf } from './preparer-fixture.ts'

const mine = [{ perms: 31, scheme: 'auth', id: '' }]
const HEADER_BYTES = 32
const DIGEST_BYTES = 12

/** A workbench whose client has `count` identities, and the list of transactions that it refuses as too long. */
function benchOf(count: number): { bench: PreparerFixture; refused: TooLongTransaction[] } {
  const refused: TooLongTransaction[] = []
  const bench = new PreparerFixture({}, { onTooLong: (transaction) => refused.push(transaction) })
  bench.identities = Array.from({ length: count }, (_, i) => ({ scheme: 'digest', id: `user-${i}:${'h'.repeat(28)}` }))
  return { bench, refused }
}

const ownedCreate = (path: string): MultiPart => ({ op: Op.create, request: { path, data: null, acl: mine, flags: 0 } })
const deletion = (path: string): MultiPart => ({ op: Op.delete, request: { path, version: -1 } })

test('a transaction may be exactly as long as the limit; one byte more fails, takes a zxid and changes nothing', () => {
  const { bench, refused } = benchOf(0)
  const length = bench.create('/a', 'x'.repeat(100)).entry.length
  bench.preparer.transactionBytesMax = length
  const fitting = bench.create('/b', 'x'.repeat(100))
  expect([fitting.code, fitting.entry.length]).toEqual([ErrorCode.OK, length])
  const pendingCount = bench.preparer.view.size
  const tooLong = bench.create('/c', 'x'.repeat(101))
  expect(tooLong.code).toBe(ErrorCode.MARSHALLING_ERROR)
  expect(transactionOf(tooLong)).toMatchObject({ header: { zxid: 3 }, body: { type: Op.error, txn: { err: -5 } } })
  expect(refused).toEqual([{ op: Op.create, sessionId: 1n, bytes: length + 1, bytesMax: length }])
  expect(bench.preparer.view.size).toBe(pendingCount)
  expect(bench.create('/c', '').code).toBe(ErrorCode.OK)
})

test('every kind of change is subject to the limit, and a refused one leaves the tree unchanged', () => {
  const { bench, refused } = benchOf(20)
  const path = `/${'p'.repeat(300)}`
  bench.apply(bench.create('/short'), bench.create(path), bench.create('/box', '', CreateMode.container))
  const before = describeDatabase(bench.database)
  bench.preparer.transactionBytesMax = 200
  const prepared = [
    bench.create('/owned', '', 0, 1n, mine),
    bench.create('/ephemeral', '', CreateMode.ephemeralSequential, 1n, mine),
    bench.createTtl('/ttl', 'x'.repeat(200), 5),
    bench.setData('/short', 'x'.repeat(200)),
    bench.setAcl('/short', mine),
    bench.delete(path),
  ]
  expect(prepared.map(({ code }) => code)).toEqual(Array(6).fill(ErrorCode.MARSHALLING_ERROR))
  expect(refused.map(({ op }) => op)).toEqual([Op.create, Op.create, Op.createTTL, Op.setData, Op.setACL, Op.delete])
  bench.apply(...prepared)
  expect(describeDatabase(bench.database)).toEqual(before)
  expect(bench.preparer.view.size).toBe(0)
  expectConsistent(bench.database)
})

test('a multi fails at the part that makes it too long, and nothing of it is kept', () => {
  const { bench, refused } = benchOf(2)
  bench.apply(bench.create('/t'))
  bench.preparer.transactionBytesMax = 2000
  const names = Array.from({ length: 40 }, (_, i) => `/t/${i}`)
  const multi = bench.multi(...names.map(ownedCreate))
  expect(multi.code).toBe(ErrorCode.OK)
  expect(multi.entry.length).toBeLessThanOrEqual(2000)
  const codes = codesOf(multi)
  const failedPart = codes.indexOf(ErrorCode.MARSHALLING_ERROR)
  expect(failedPart).toBeGreaterThan(5)
  expect(codes).toEqual(names.map((_, i) => (i < failedPart ? 0 : i === failedPart ? -5 : ErrorCode.RUNTIME_INCONSISTENCY)))
  expect(refused).toHaveLength(1)
  bench.apply(multi)
  expect(bench.database.code).toBe(ErrorCode.MARSHALLING_ERROR)
  expect(bench.children('/t')).toEqual([])
  expect(bench.preparer.view.size).toBe(0)
  expect(bench.run(bench.multi(...names.slice(0, failedPart).map(ownedCreate)))).toBe(ErrorCode.OK)
  expect(bench.children('/t')).toHaveLength(failedPart)
  expectConsistent(bench.database)
})

test('a multi that fails near the length limit still reports a result for each part, and stays within the limit', () => {
  const { bench, refused } = benchOf(2)
  const good = Array.from({ length: 10 }, (_, i) => ownedCreate(`/t/${i}`))
  const notTried = Array.from({ length: 10 }, (_, i) => ownedCreate(`/t/never-${i}`))
  bench.apply(bench.create('/t'))
  const whole = bench.multi(...good)
  bench.apply(whole, bench.multi(...good.map((_, i) => deletion(`/t/${i}`))))
  bench.preparer.transactionBytesMax = whole.entry.length
  const multi = bench.multi(...good, deletion('/none'), ...notTried)
  const codes = [...good.map(() => 0), ErrorCode.NO_NODE, ...notTried.map(() => ErrorCode.RUNTIME_INCONSISTENCY)]
  expect(codesOf(multi)).toEqual(codes)
  expect(multi.entry.length).toBeLessThanOrEqual(whole.entry.length)
  expect(refused).toEqual([])
  bench.apply(multi)
  expect(bench.database.code).toBe(ErrorCode.NO_NODE)
  expect(bench.children('/t')).toEqual([])
})

test('a multi whose results alone are too long fails as a whole', () => {
  const { bench } = benchOf(0)
  bench.preparer.transactionBytesMax = 120
  const multi = bench.multi(...Array.from({ length: 20 }, (_, i) => ownedCreate(`/${i}`)))
  expect(transactionOf(multi).body).toEqual({ type: Op.error, txn: { err: ErrorCode.MARSHALLING_ERROR } })
  expect(bench.preparer.view.size).toBe(0)
})

test('`auth` entries that would expand to gigabytes are refused without being expanded', () => {
  const { bench, refused } = benchOf(1000)
  bench.preparer.transactionBytesMax = 100_000
  const acl = Array.from({ length: 40_000 }, (_, perms) => ({ perms, scheme: 'auth', id: '' }))
  expect(bench.create('/a', '', 0, 1n, acl).code).toBe(ErrorCode.MARSHALLING_ERROR)
  expect(refused[0]?.bytes).toBeLessThan(200_000)
})

test('a closeSession always succeeds: a path list that does not fit is omitted, together with the digest', () => {
  const { bench } = benchOf(0)
  bench.preparer.transactionBytesMax = HEADER_BYTES + 4 + 3 * (4 + '/e0'.length) + DIGEST_BYTES
  for (const [sessionId, names] of [
    [1n, ['/e0', '/e1', '/e2']],
    [2n, ['/f0', '/f1', '/f2', '/f3']],
  ] as const) {
    for (const name of names) {
      const bytesMax = bench.preparer.transactionBytesMax
      bench.preparer.transactionBytesMax = 1000
      bench.apply(bench.create(name, '', CreateMode.ephemeral, sessionId))
      bench.preparer.transactionBytesMax = bytesMax
    }
  }
  const listed = bench.closeSession(1n)
  const unlisted = bench.closeSession(2n)
  expect(transactionOf(listed).body).toMatchObject({ txn: { paths: ['/e0', '/e1', '/e2'] } })
  expect(unlisted.entry).toHaveLength(HEADER_BYTES)
  bench.apply(listed, unlisted, bench.createSession(3n))
  expect(bench.children('/')).toEqual(['zookeeper'])
  expect(bench.database.digestMismatchCount).toBe(0)
  expectConsistent(bench.database)
})
