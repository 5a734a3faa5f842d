// Restoring the database from valid and invalid snapshots.

import { type Acl, ByteReader, ByteWriter, DecodeError, writeStatPersisted } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { OPEN_ACL_ID } from '../../src/acl/acl-table.ts'
import { Database } from '../../src/database/database.ts'
import { DatabaseRestorer } from '../../src/database/database-snapshot.ts'
import { STORED_OWNER } from '../../src/nodes/node-fields.ts'
import { restore, SnapshotInProgress } from '../tree/snapshot-bytes.ts'
import { createOf, entry } from '../tree/transactions.ts'
import { describeDatabase, expectConsistent, statOf } from '../tree/tree-description.ts'
import { applyEntry, bytesOf, databaseOptions, PreparerFixture } from '../txn/preparer-fixture.ts'

interface NodeFields {
  readonly data?: string | null
  readonly aclId?: number
  readonly czxid?: number
  readonly version?: number
  readonly cversion?: number
  readonly owner?: bigint
  readonly pzxid?: number
}

/** Restores one node from the bytes that a snapshot holds for it. */
function restoreNode(restorer: DatabaseRestorer, path: string, fields: NodeFields = {}): void {
  const { data = '', aclId = OPEN_ACL_ID, czxid = 0, version = 0, cversion = 0, owner = 0n, pzxid = 0 } = fields
  const out = new ByteWriter()
  out.writeString(path)
  out.writeBuffer(data === null ? null : bytesOf(data))
  out.writeNumber(aclId)
  const times = { mzxid: 7, ctime: 8, mtime: 9 }
  writeStatPersisted(out, { czxid, ...times, version, cversion, aversion: 3, ephemeralOwner: owner, pzxid })
  const input = new ByteReader(out.toBytes())
  input.readSlice()
  restorer.restoreNode(input)
  expect(input.remaining()).toBe(0)
}

function freshRestorer(options: Parameters<typeof databaseOptions>[0] = {}): [Database, DatabaseRestorer] {
  const database = new Database(databaseOptions(options))
  const restorer = new DatabaseRestorer(database)
  restoreNode(restorer, '', { cversion: 5, pzxid: 12 })
  return [database, restorer]
}

test('what was saved is restored: nodes of every kind, null data, ACLs, sessions, versions and counters', () => {
  const bench = new PreparerFixture()
  const secret: readonly Acl[] = [{ perms: 31, scheme: 'digest', id: 'u:h' }]
  bench.identities = [{ scheme: 'digest', id: 'u:h' }]
  bench.apply(
    bench.createSession(5n, 4000),
    bench.create('/p', null),
    bench.create('/p/e', 'x', 1, 5n),
    bench.create('/c', '', 4),
  )
  bench.apply(
    bench.createTtl('/t', 'ttl', 60000),
    bench.create('/s', 'secret', 0, 1n, secret),
    bench.create('/s/t', '', 0, 1n, secret),
  )
  bench.apply(bench.setData('/', 'root'), bench.setAcl('/', secret), bench.setData('/p', null), bench.delete('/c'))
  bench.apply(bench.create('/p/n-', '', 2), bench.create('/é', '€'), bench.create('/c', '', 4))
  const restored = restore(new SnapshotInProgress(bench.database).finish())
  expect(describeDatabase(restored)).toEqual(describeDatabase(bench.database))
  expectConsistent(restored)
  expect(restored.lastZxid).toBe(bench.database.lastZxid)
  expect(restored.acls.size).toBe(bench.database.acls.size)
})

test('transactions after a snapshot apply with matching digests', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/p'), bench.create('/p/e', 'x', 1, 5n))
  const restored = restore(new SnapshotInProgress(bench.database).finish())
  for (const next of [bench.setData('/p', 'y'), bench.closeSession(5n), bench.delete('/p')]) {
    bench.apply(next)
    applyEntry(restored, next.entry)
  }
  expect(describeDatabase(restored)).toEqual(describeDatabase(bench.database))
  expect(restored.digestMismatchCount).toBe(0)
})

test('the Stat is restored field by field, and the visible cversion is derived from the children', () => {
  const [database, restorer] = freshRestorer()
  restoreNode(restorer, '/n', { data: 'abc', czxid: 6, version: 4, cversion: 9, owner: 77n, pzxid: 11 })
  restoreNode(restorer, '/n/c', { owner: -(1n << 63n) })
  restorer.finishRestore(12, null)
  expect(statOf(database.tree, database.find('/n'))).toEqual({
    ...{ czxid: 6, mzxid: 7, ctime: 8, mtime: 9, version: 4, cversion: 2 * 9 - 1, aversion: 3 },
    ...{ ephemeralOwner: 77n, dataLength: 3, numChildren: 1, pzxid: 11 },
  })
  expect(statOf(database.tree, database.tree.root)).toMatchObject({ cversion: 2 * 5 - 1, numChildren: 1, pzxid: 12 })
  expectConsistent(database)
})

test('the ephemeralOwner is interpreted according to the settings', () => {
  const ttl = BigInt.asIntN(64, 0xff0000000000ea60n)
  const old = -5000n
  const kinds = (options: Parameters<typeof databaseOptions>[0]): Record<string, number> => {
    const [database, restorer] = freshRestorer(options)
    restoreNode(restorer, '/ttl', { owner: ttl })
    restoreNode(restorer, '/old', { owner: old })
    restoreNode(restorer, '/container', { owner: -(1n << 63n) })
    const { ttlNodes, ephemerals, containers } = database.tree
    return { ttl: ttlNodes.size, ephemeral: ephemerals.nodeCount, container: containers.size }
  }
  expect(kinds({ areExtendedTypesEnabled: false })).toEqual({ ttl: 0, ephemeral: 2, container: 1 })
  expect(kinds({ areExtendedTypesEnabled: true, hasOldTtlNodes: true })).toEqual({ ttl: 2, ephemeral: 0, container: 1 })
})

test('a node of an unknown extended type keeps its owner, in snapshots and in the digest', () => {
  const unknown = BigInt.asIntN(64, 0xff00010000000007n)
  const [database, restorer] = freshRestorer()
  restoreNode(restorer, '/unknown', { owner: unknown })
  restorer.finishRestore(12, null)
  const { tree } = database
  expect(tree.nodes.getLong(database.find('/unknown'), STORED_OWNER)).toBe(unknown)
  expect(statOf(tree, database.find('/unknown')).ephemeralOwner).toBe(0n)
  expect([tree.ephemerals.nodeCount, tree.ttlNodes.size, tree.containers.size]).toEqual([0, 0, 0])
  expectConsistent(database)
  const again = restore(new SnapshotInProgress(database).finish())
  expect(again.tree.nodes.getLong(again.find('/unknown'), STORED_OWNER)).toBe(unknown)
})

test('unreferenced ACLs are dropped, and missing ACL ids deny access', () => {
  const [database, restorer] = freshRestorer()
  const secret: readonly Acl[] = [{ perms: 31, scheme: 'digest', id: 'u:h' }]
  restorer.restoreAclList({ id: 5, acl: secret })
  restorer.restoreAclList({ id: 9, acl: [{ perms: 1, scheme: 'world', id: 'anyone' }] })
  restoreNode(restorer, '/secret', { aclId: 5 })
  restoreNode(restorer, '/gap', { aclId: 7 })
  restorer.finishRestore(12, null)
  expect(database.acls.copy()).toEqual([{ id: 5, acl: secret }])
  // A new ACL never gets an id that a node of the snapshot may refer to.
  applyEntry(database, entry(13, createOf('/new', 9, { acl: [{ perms: 2, scheme: 'world', id: 'anyone' }] })))
  expect(database.acls.copy().map(({ id }) => id)).toEqual([5, 10])
})

test('a duplicate or invalid ACL id is an error', () => {
  const [, restorer] = freshRestorer()
  restorer.restoreAclList({ id: 1, acl: [] })
  expect(() => restorer.restoreAclList({ id: 1, acl: [] })).toThrow('a duplicate or invalid id, 1')
  expect(() => restorer.restoreAclList({ id: 0, acl: [] })).toThrow('a duplicate or invalid id, 0')
})

test('a node without its parent makes the snapshot invalid', () => {
  const [, restorer] = freshRestorer()
  expect(() => restoreNode(restorer, '/gone/child')).toThrow(DecodeError)
  expect(() => restoreNode(restorer, '/gone/child')).toThrow('the parent of /gone/child is missing')
})

test('the quotas of a snapshot are found, and their usage is counted anew', () => {
  const [database, restorer] = freshRestorer()
  for (const path of ['/q', '/q/n', '/zookeeper', '/zookeeper/quota', '/zookeeper/quota/q'])
    restoreNode(restorer, path, { data: 'xx' })
  restoreNode(restorer, '/zookeeper/quota/q/zookeeper_limits', { data: 'count=5,bytes=50' })
  restoreNode(restorer, '/zookeeper/quota/q/zookeeper_stats', { data: 'count=99,bytes=99' })
  restorer.finishRestore(12, null)
  expect([...database.tree.quotas.all()]).toMatchObject([{ path: '/q', usage: { count: 2, bytes: 4 } }])
  applyEntry(database, entry(13, createOf('/q/m', 9, { data: 'yyy' })))
  expect([...database.tree.quotas.all()]).toMatchObject([{ usage: { count: 3, bytes: 7 } }])
})

test('the digest of a non-fuzzy snapshot is checked on loading', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/a'))
  const whole = new SnapshotInProgress(bench.database).finish()
  expect(restore(whole).digestMismatchCount).toBe(0)
  const wrong = { ...whole, digest: { ...whole.digest, digest: whole.digest.digest + 1n } }
  expect(restore(wrong).digestMismatchCount).toBe(1)
  expect(restore({ ...wrong, digest: { ...wrong.digest, version: 1 } }).digestMismatchCount).toBe(0)
  expect(restore(wrong, { isDigestEnabled: false }).digestMismatchCount).toBe(0)
  expect(restore(wrong, {}, false).digestMismatchCount).toBe(0)
})

test('a digest with zxid 0, or from before the snapshot, is not checked', () => {
  for (const zxid of [0, 1]) {
    const bench = new PreparerFixture()
    bench.apply(bench.create('/a'), bench.create('/b'))
    const whole = new SnapshotInProgress(bench.database).finish()
    const database = restore({ ...whole, digest: { zxid, version: 2, digest: 5n } })
    const next = bench.create('/c')
    applyEntry(database, next.entry)
    expect(database.digestMismatchCount).toBe(0)
  }
})

test('a snapshot of the empty tree has four nodes and restores the empty tree', () => {
  const bench = new PreparerFixture()
  const whole = new SnapshotInProgress(bench.database).finish()
  expect(whole.source.zxid).toBe(0)
  // No transaction, no digest.
  expect(whole.digest).toEqual({ zxid: 0, version: 2, digest: 0n })
  const restored = restore(whole)
  expect(describeDatabase(restored)).toEqual(describeDatabase(bench.database))
  expect(restored.tree.nodeCount).toBe(4)
})

const RESTORED = 0x1_ffffffff

test.each([
  ['no write', RESTORED, [RESTORED]],
  ['a write', 0x2_00000001, []],
])('a snapshot with the zxid of a restore, and %s during it, keeps only an exact digest', (_, endZxid, zxids) => {
  for (const isFromLeader of [false, true]) {
    const [database, restorer] = freshRestorer()
    restoreNode(restorer, '/zookeeper')
    restoreNode(restorer, '/zookeeper/config', { pzxid: RESTORED })
    restorer.finishRestore(RESTORED, isFromLeader ? null : { zxid: endZxid, version: 2, digest: 0n })
    if (isFromLeader) database.compareDigestsFrom(Number.POSITIVE_INFINITY)
    database.endOverlap(endZxid)
    expect(database.digestHistory.map(({ zxid }) => zxid)).toEqual(zxids)
  }
})
