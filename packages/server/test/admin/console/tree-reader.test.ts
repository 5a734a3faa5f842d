import { byteAreaOf, WATCH_RECURSIVE, WATCH_STANDARD, type Watcher } from '@tskeeper/core'
import { type Acl, Perm, utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { SampleTree } from './sample-tree.ts'

const OPS = { scheme: 'digest', id: 'ops:hash' }
const OPS_ONLY: readonly Acl[] = [{ ...OPS, perms: Perm.all }]
const READABLE: readonly Acl[] = [
  { scheme: 'world', id: 'anyone', perms: Perm.read },
  { ...OPS, perms: Perm.all },
]

test('a node is described with its kind, data, Stat and ACL', () => {
  const tree = new SampleTree().add('/a').add('/a/e', { data: 'hello', owner: 0x1a2bn })
  const reader = tree.readBy()
  expect(reader.node('/a/e', reader.find('/a/e'), 3)).toEqual({
    path: '/a/e',
    kind: 'ephemeral',
    ttlMs: null,
    data: Buffer.from('hel').toString('base64'),
    stat: {
      czxid: 2,
      mzxid: 2,
      pzxid: 2,
      ctimeMs: 0,
      mtimeMs: 0,
      version: 0,
      cversion: 0,
      aversion: 0,
      ephemeralOwner: '0x1a2b',
      dataLength: 5,
      childCount: 0,
    },
    acl: [{ scheme: 'world', id: 'anyone', permissions: 'cdrwa' }],
    watches: { total: 0, first: [] },
    quota: null,
  })
})

test('a protected node is visible only with an identity that its ACL names', () => {
  const tree = new SampleTree().add('/vault', { acl: OPS_ONLY, data: 'secret' }).add('/vault/key', { owner: 9n })
  const anyone = tree.readBy()
  const ops = tree.readBy(OPS)
  expect([anyone.mayRead(anyone.find('/vault')), ops.mayRead(ops.find('/vault'))]).toEqual([false, true])
  expect(anyone.child('/', 'vault')).toEqual({ name: 'vault', facts: null })
  expect(ops.child('/', 'vault')).toEqual({ name: 'vault', facts: { kind: 'persistent', childCount: 1, dataLength: 6 } })
  // A child's name needs read access to the parent, even if the child itself is readable.
  expect([anyone.access.mayKnow('/vault'), anyone.access.mayKnow('/vault/key'), ops.access.mayKnow('/vault/key')]).toEqual([
    true,
    false,
    true,
  ])
  expect(anyone.access.mayKnow('/vault/not/there')).toBe(false)
})

test('password hashes are shown only with the admin permission', () => {
  const tree = new SampleTree().add('/a', { acl: READABLE })
  const aclOf = (reader: ReturnType<SampleTree['readBy']>): string[] =>
    reader.node('/a', reader.find('/a'), 0).acl.map(({ id }) => id)
  expect(aclOf(tree.readBy())).toEqual(['anyone', 'ops:x'])
  expect(aclOf(tree.readBy(OPS))).toEqual(['anyone', 'ops:hash'])
})

test('the watches of a node include recursive watches on its ancestors', () => {
  const tree = new SampleTree().add('/a').add('/a/b')
  const watcher: Watcher = { lastEventSerial: 0, notify() {}, mayRead: () => true }
  const add = (path: string, mode: number): void =>
    tree.database.watches.addData(watcher, byteAreaOf(utf8Bytes(path)), 0, path.length, mode)
  add('/a/b', WATCH_STANDARD)
  add('/a', WATCH_STANDARD)
  add('/', WATCH_RECURSIVE)
  const reader = tree.readBy()
  expect(reader.node('/a/b', reader.find('/a/b'), 0).watches).toEqual({
    total: 2,
    first: [
      { session: '0x5', path: '/a/b', kinds: ['data'] },
      { session: '0x5', path: '/', kinds: ['recursive'] },
    ],
  })
})

test('a node shows the quota of its nearest ancestor that has one', () => {
  const tree = new SampleTree().add('/a').add('/a/b').add('/a/b/c', { data: '12345' })
  tree.database.createReservedNodes()
  for (const path of ['/a', '/a/b']) tree.add(`/zookeeper/quota${path}`)
  tree.add('/zookeeper/quota/a/zookeeper_limits', { data: 'count=9,bytes=-1' })
  tree.add('/zookeeper/quota/a/zookeeper_stats', { data: 'count=0,bytes=0' })
  tree.add('/zookeeper/quota/a/b/zookeeper_limits', { data: 'count=5,bytes=-1=;byteHardLimit=100;countHardLimit=-1' })
  tree.add('/zookeeper/quota/a/b/zookeeper_stats', { data: 'count=0,bytes=0' })
  const reader = tree.readBy()
  expect(reader.node('/a/b/c', reader.find('/a/b/c'), 0).quota).toEqual({
    path: '/a/b',
    count: { used: 2, soft: 5, hard: null },
    bytes: { used: 5, soft: null, hard: 100 },
  })
  expect(reader.node('/a', reader.find('/a'), 0).quota?.path).toBe('/a')
})
