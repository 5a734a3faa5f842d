// The createSession and closeSession transactions, and the nodes that a closeSession deletes.

import { ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { describeDatabase, expectConsistent } from '../tree/tree-description.ts'
import { type PreparedTransaction, PreparerFixture, transactionOf } from './preparer-fixture.ts'

/** The paths that a closeSession lists, null for one without a list. */
function listOf(prepared: PreparedTransaction): readonly string[] | null {
  const { body } = transactionOf(prepared)
  if (body.type !== Op.closeSession) throw new Error(`expected a closeSession, but got a transaction of type ${body.type}`)
  return body.txn?.paths ?? null
}

test('createSession has its own transaction, with the timeout and cxid 0', () => {
  const bench = new PreparerFixture()
  const prepared = bench.createSession(0x0100000d7af30000n, 6000)
  expect(transactionOf(prepared)).toMatchObject({
    header: { clientId: 0x0100000d7af30000n, cxid: 0, zxid: 1, type: Op.createSession },
    body: { txn: { timeoutMs: 6000 } },
    digest: { treeDigest: 1371985504n },
  })
  bench.apply(prepared)
  expect([...bench.database.sessions]).toEqual([[0x0100000d7af30000n, 6000]])
})

test('closing a session deletes exactly its ephemeral nodes, in creation order', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.createSession(1n), bench.createSession(2n))
  bench.apply(bench.create('/p', '', 0, 1n), bench.create('/z', '', 1, 1n), bench.create('/a', '', 1, 1n))
  bench.apply(bench.create('/other', '', 1, 2n), bench.create('/p/n-', '', 3, 1n))
  const close = bench.closeSession(1n)
  expect(listOf(close)).toEqual(['/z', '/a', '/p/n-0000000000'])
  bench.apply(close)
  expect(bench.children('/')).toEqual(['other', 'p', 'zookeeper'])
  expect(bench.stat('/p')).toMatchObject({ numChildren: 0, cversion: 2, pzxid: close.header.zxid })
  expect([...bench.database.sessions.keys()]).toEqual([2n])
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('a persistent node outlives the session that made it', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.createSession(1n), bench.create('/p'), bench.closeSession(1n))
  expect(bench.exists('/p')).toBe(true)
})

test('the path list includes pending creates and excludes pending deletes', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/applied', '', 1), bench.create('/deleted', '', 1), bench.create('/changed', '', 1))
  const pending = [
    bench.create('/pending', '', 1),
    bench.create('/brief', '', 1),
    bench.delete('/brief'),
    bench.delete('/deleted'),
    bench.setData('/changed', 'x'),
    bench.setData('/pending', 'y'),
  ]
  const close = bench.closeSession(1n)
  expect(listOf(close)).toEqual(['/applied', '/changed', '/pending'])
  bench.apply(...pending, close)
  expect(bench.children('/')).toEqual(['zookeeper'])
  expect(bench.database.digestMismatchCount).toBe(0)
  expect(bench.preparer.view.size).toBe(0)
})

test('a node that was recreated by another session, or as persistent, is not deleted with the first session', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/e', '', 1, 1n), bench.create('/f', '', 1, 1n), bench.create('/g', '', 1, 1n))
  const pending = [
    bench.delete('/e'),
    bench.create('/e', '', 1, 2n),
    bench.delete('/f'),
    bench.create('/f', '', 0, 2n),
    bench.delete('/g'),
    bench.create('/g', '', 1, 1n),
  ]
  const first = bench.closeSession(1n)
  expect(listOf(first)).toEqual(['/g'])
  const second = bench.closeSession(2n)
  expect(listOf(second)).toEqual(['/e'])
  bench.apply(...pending, first, second)
  expect(bench.children('/')).toEqual(['f', 'zookeeper'])
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('a closeSession lists each node once, even if only some of its pending changes are applied', () => {
  const bench = new PreparerFixture()
  const creates = [bench.create('/a', '', 1), bench.create('/b', '', 1), bench.setData('/a', 'x')]
  // The creates are applied, the change of /a is still pending.
  bench.apply(...creates.slice(0, 2))
  const close = bench.closeSession(1n)
  expect(listOf(close)?.toSorted()).toEqual(['/a', '/b'])
  bench.apply(...creates.slice(2), close)
  expect(bench.children('/')).toEqual(['zookeeper'])
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('the parent of ephemeral nodes can be deleted while the close of their session is pending', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/p'), bench.create('/p/e', '', 1, 2n))
  const close = bench.closeSession(2n)
  const deletion = bench.delete('/p')
  expect(deletion.code).toBe(ErrorCode.OK)
  bench.apply(close, deletion)
  expect(bench.exists('/p')).toBe(false)
})

test('a close without a list deletes the same nodes, and its digest is right', () => {
  const bench = new PreparerFixture({}, { isCloseSessionListed: false })
  bench.apply(bench.createSession(1n), bench.create('/p'), bench.create('/p/e', '', 1), bench.create('/e', '', 1))
  const close = bench.closeSession(1n)
  expect(listOf(close)).toBeNull()
  expect(close.entry).toHaveLength(32 + 12)
  bench.apply(close)
  expect(bench.children('/')).toEqual(['p', 'zookeeper'])
  expect(bench.database.digestMismatchCount).toBe(0)
  expectConsistent(bench.database)
})

test('closing an unknown or already closed session takes a zxid and changes nothing', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.createSession(1n), bench.closeSession(1n))
  const before = describeDatabase(bench.database)
  bench.apply(bench.closeSession(1n), bench.closeSession(77n))
  expect(describeDatabase(bench.database)).toEqual(before)
  expect(bench.database.lastZxid).toBe(4)
})

test('another session can delete an ephemeral node, which then leaves the list of its owner', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/e', '', 1, 1n), bench.delete('/e'))
  expect(bench.database.tree.ephemerals.size).toBe(0)
  expect(listOf(bench.closeSession(1n))).toEqual([])
})

test('thousands of nodes of one session are deleted in one transaction', () => {
  const bench = new PreparerFixture()
  const count = 3000
  bench.apply(bench.create('/p'))
  const creates = Array.from({ length: count }, (_, i) => bench.create(`/p/${i}`, '', 1))
  bench.apply(...creates.slice(0, count / 2))
  const close = bench.closeSession(1n)
  expect(listOf(close)).toHaveLength(count)
  bench.apply(...creates.slice(count / 2), close)
  expect(bench.stat('/p')).toMatchObject({ numChildren: 0, cversion: 2 * count })
  expect(bench.database.digestMismatchCount).toBe(0)
  expect([bench.preparer.view.size, bench.database.tree.ephemerals.nodeCount]).toEqual([0, 0])
})
