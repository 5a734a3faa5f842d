// The pending view shows the preparer the effects of transactions that are not applied yet.

import { AssertionError } from '@tskeeper/protocol/basics'
import { CreateMode, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { type PreparedTransaction, PreparerFixture, transactionOf } from './preparer-fixture.ts'

const digestOf = (prepared: PreparedTransaction): bigint | undefined => transactionOf(prepared).digest?.treeDigest

test('a record stays until the last transaction that touched its node is applied', () => {
  const bench = new PreparerFixture()
  const { view } = bench.preparer
  const [first, second, third] = [bench.create('/a'), bench.setData('/a', 'x'), bench.create('/b')] as const
  // The root, /a and /b.
  expect(view.size).toBe(3)
  bench.apply(first)
  expect(view.size).toBe(3)
  bench.apply(second)
  expect(view.size).toBe(2)
  bench.apply(third)
  expect(view.size).toBe(0)
})

test('one call of applied releases all transactions up to its zxid', () => {
  const bench = new PreparerFixture()
  const prepared = [bench.create('/a'), bench.create('/a/b'), bench.setData('/a', 'x'), bench.delete('/a/b')]
  const { view } = bench.preparer
  for (const transaction of prepared) bench.database.apply(...applyArguments(transaction))
  view.applied(3)
  expect(view.size).toBe(2)
  view.applied(4)
  expect(view.size).toBe(0)
  expect(bench.treeDigest()).toBe(view.digest.toBigInt())
})

function applyArguments({ entry }: PreparedTransaction): [Uint8Array, DataView, number, number] {
  return [entry, new DataView(entry.buffer), 0, entry.length]
}

test('a node that is deleted and recreated while both are pending starts with a fresh Stat', () => {
  const bench = new PreparerFixture()
  bench.apply(
    bench.create('/a', 'old', 1, 5n),
    bench.setData('/a', 'older'),
    bench.setAcl('/a', [{ perms: 31, scheme: 'world', id: 'anyone' }]),
  )
  const prepared = [bench.delete('/a'), bench.create('/a', null, 0, 6n), bench.setData('/a', 'new', 0), bench.create('/a/child')]
  expect(prepared.map(({ code }) => code)).toEqual([0, 0, 0, 0])
  bench.apply(...prepared)
  expect(bench.stat('/a')).toMatchObject({ czxid: 5, version: 1, aversion: 0, ephemeralOwner: 0n, cversion: 1, numChildren: 1 })
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('thousands of pending transactions are visible, and leak nothing once applied', () => {
  const bench = new PreparerFixture()
  const usedBytes = bench.database.tree.nodes.slabs.usedBytes
  const prepared: PreparedTransaction[] = [bench.create('/q')]
  for (let i = 0; i < 2500; i++) prepared.push(bench.create('/q/n-', 'x', 2), bench.setData('/q', String(i)))
  for (let i = 0; i < 2500; i++) prepared.push(bench.delete(`/q/n-${String(i).padStart(10, '0')}`, 0))
  prepared.push(bench.delete('/q', 2500))
  expect(prepared.every(({ code }) => code === 0)).toBe(true)
  bench.apply(...prepared)
  expect(bench.preparer.view.size).toBe(0)
  expect(bench.database.tree.nodeCount).toBe(4)
  expect(bench.database.tree.nodes.slabs.usedBytes).toBe(usedBytes)
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('when nothing is pending the view is the tree, also after a change without a transaction', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/p'), bench.create('/p/e', '', 1, 5n))
  // Startup does this with the ephemeral nodes of sessions that no longer exist.
  bench.database.changes.deleteOwned(5n, bench.database.lastZxid)
  const next = bench.create('/p/n')
  bench.apply(next)
  expect(digestOf(next)).toBe(bench.treeDigest())
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('pending changes of the root are visible', () => {
  const bench = new PreparerFixture()
  const prepared = [bench.setData('/', 'x'), bench.setData('/', 'y', 1), bench.create('/n-', '', 2), bench.create('/n-', '', 2)]
  expect(prepared.map(({ code }) => code)).toEqual([0, 0, 0, 0])
  bench.apply(...prepared)
  expect(bench.children('/')).toEqual(['n-0000000000', 'n-0000000001', 'zookeeper'])
  expect(bench.stat('/')).toMatchObject({ version: 2, cversion: 1, numChildren: 3 })
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('a pending ACL stays in the table until its last reference is released', () => {
  const bench = new PreparerFixture()
  const { acls } = bench.database
  const list = (id: string) => [{ perms: 31, scheme: 'digest', id }]
  const prepared = [bench.create('/a'), bench.setAcl('/a', list('u:1')), bench.create('/b', '', 0, 1n, list('u:1'))]
  expect(acls.size).toBe(2)
  bench.apply(...prepared)
  expect(acls.size).toBe(2)
  bench.identities = [{ scheme: 'digest', id: 'u:1' }]
  const replaced = [bench.setAcl('/a', list('u:2')), bench.delete('/b')]
  // Until the change is applied, the nodes in the tree still have the old ACL.
  expect(acls.size).toBe(3)
  bench.apply(...replaced)
  expect(acls.copy().map(({ acl }) => acl[0]?.id)).toEqual(['anyone', 'u:2'])
})

test('multis do not nest, and only one that has begun can end or be undone', () => {
  const { view } = new PreparerFixture().preparer
  expect(() => view.endMulti()).toThrow(AssertionError)
  expect(() => view.undoMulti()).toThrow(AssertionError)
  view.beginMulti()
  expect(() => view.beginMulti()).toThrow(AssertionError)
  view.endMulti()
})

test('a failed request has no effect on later requests', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/a'))
  const failed = [bench.create('/a/b/c'), bench.setData('/a', 'x', 7), bench.delete('/zookeeper'), bench.create('/a')]
  expect(failed.every(({ code }) => code !== 0)).toBe(true)
  expect(bench.preparer.view.size).toBe(0)
  const multi = bench.multi({ op: Op.check, request: { path: '/a', version: 0 } })
  expect(transactionOf(multi).body).toMatchObject({ parts: [{ type: Op.check, txn: { version: 1 } }] })
  expect(bench.preparer.view.size).toBe(0)
})

test('rolling back a delete in a multi frees the path that the delete had copied', () => {
  const bench = new PreparerFixture()
  const path = `/${'long-enough-to-be-seen'.repeat(10)}`
  bench.apply(bench.create(path))
  const { slabs } = bench.database.tree.nodes
  const usedBytes = slabs.usedBytes
  const pending = bench.setData(path, '')
  const failed = bench.multi(
    { op: Op.delete, request: { path, version: -1 } },
    { op: Op.check, request: { path: '/missing', version: -1 } },
  )
  expect(bench.preparer.view.size).toBe(1)
  bench.apply(pending, failed)
  expect(slabs.usedBytes).toBe(usedBytes)
  expect(bench.run(bench.delete(path))).toBe(0)
})

test('an ephemeral node with a pending change is deleted exactly once when its session ends', () => {
  const bench = new PreparerFixture()
  const created = bench.create('/e', 'd', CreateMode.ephemeral, 7n)
  const changed = bench.setData('/e', 'later')
  bench.apply(created)
  const closed = bench.closeSession(7n)
  expect(transactionOf(closed).body).toEqual({ type: Op.closeSession, txn: { paths: ['/e'] } })
  bench.apply(changed, closed)
  expect(bench.exists('/e')).toBe(false)
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('a borrowed path stays valid after the node that owned it is deleted', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/a', 'first'))
  const deleted = bench.delete('/a')
  const again = bench.create('/a', 'second')
  bench.apply(deleted)
  // Another path reuses the freed block.
  const other = bench.create('/b')
  const changed = bench.setData('/a', 'third')
  bench.apply(again, other, changed)
  expect([bench.data('/a'), bench.database.digestMismatchCount]).toEqual(['third', 0])
})
