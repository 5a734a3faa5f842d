// With `acl.inherit`, a create that asks for the open ACL gets its parent's, and the transaction carries that ACL.

import {
  type Acl,
  CreateMode,
  DELIBERATELY_OPEN_ACL,
  ErrorCode,
  KeeperOp,
  type MultiPart,
  Op,
  Perm,
  TEMPORARY_ENTRY,
  writeCreateRequest,
} from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { describeDatabase, expectConsistent } from '../tree/tree-description.ts'
import { applyEntry, codesOf, openAcl, type PreparedTransaction, PreparerFixture } from './preparer-fixture.ts'

const user = (name: string, perms: number = Perm.all): Acl => ({ perms, scheme: 'digest', id: `${name}:hash` })
const APP = [user('app'), user('reader', Perm.read)]
const create = (path: string, acl: readonly Acl[] = openAcl): MultiPart => ({
  op: Op.create,
  request: { path, data: null, acl, flags: CreateMode.persistent },
})

function start(acl: readonly Acl[] = APP, inheritingPaths = ['/app', '/deep/é']): [PreparerFixture, PreparedTransaction[]] {
  const bench = new PreparerFixture({}, { inheritingPaths, hasKeeperExtensions: true })
  bench.identities = [{ scheme: 'digest', id: 'app:hash' }]
  const first = [bench.createSession(1n), bench.create('/app', '', 0, 1n, acl)]
  bench.apply(...first)
  return [bench, first]
}

test.each(['/app', '/'])('with %s every kind of create inherits, and a server without the setting gets the same tree', (path) => {
  const [bench, first] = start(APP, [path])
  const request = { path: '/app/keeper', data: null, acl: openAcl, flags: 0 }
  const writes = [
    bench.create('/app/plain', 'data'),
    bench.create('/app/plain/child', null),
    bench.create('/app/', 'data', CreateMode.persistentSequential),
    bench.create('/app/lock-', '', CreateMode.ephemeralSequential),
    bench.create('/app/container', '', CreateMode.container),
    bench.createTtl('/app/ttl', '', 1000),
    bench.write({ op: Op.create2, request: { ...request, path: '/app/stat' } }),
    bench.prepare(KeeperOp.createIfNotExists, (out) => writeCreateRequest(out, request)),
    bench.multi(create('/app/multi'), create('/app/multi/child')),
  ]
  bench.apply(...writes)
  const names = ['0000000001', 'container', 'keeper', 'lock-0000000002', 'multi', 'plain', 'stat', 'ttl']
  expect(bench.children('/app')).toEqual(names)
  for (const name of [...names, 'plain/child', 'multi/child']) expect(bench.acl(`/app/${name}`), name).toEqual(APP)
  const follower = new PreparerFixture()
  for (const { entry } of [...first, ...writes]) applyEntry(follower.database, entry)
  expect(describeDatabase(follower.database)).toEqual(describeDatabase(bench.database))
  expectConsistent(bench.database)
})

test('only descendants of the paths inherit', () => {
  const [bench] = start()
  for (const path of ['/apple', '/deep']) bench.apply(bench.create(path, '', 0, 1n, APP))
  for (const path of ['/apple/a', '/deep/é', '/deep/é/open', '/deep/other']) {
    bench.apply(bench.create(path))
    expect(bench.acl(path), path).toEqual(openAcl)
  }
  bench.apply(bench.setAcl('/deep/é', APP), bench.create('/deep/é/closed'))
  expect(bench.acl('/deep/é/closed')).toEqual(APP)
})

test('any other ACL and setAcl work as without the setting', () => {
  const [bench] = start()
  const world = (perms: number): Acl => ({ perms, scheme: 'world', id: 'anyone' })
  for (const [index, acl] of [[world(Perm.read)], [world(15)], [...openAcl, user('b')], [user('b')]].entries()) {
    bench.apply(bench.create(`/app/${index}`, '', 0, 1n, acl))
    expect(bench.acl(`/app/${index}`)).toEqual(acl)
  }
  bench.apply(bench.create('/app/open'), bench.setAcl('/app/open', openAcl), bench.create('/app/open/child'))
  expect([bench.acl('/app/open'), bench.acl('/app/open/child')]).toEqual([openAcl, openAcl])
})

test('a node inherits the ACL that its parent has in the order of the transactions', () => {
  const [bench] = start()
  const second = [user('app'), user('b')]
  const third = [user('app')]
  const failed = bench.multi(create('/app/p', second), create('/app/p/a'), create('/none/a'))
  expect(codesOf(failed)).toEqual([0, 0, ErrorCode.NO_NODE])
  bench.apply(
    failed,
    bench.create('/app/before'),
    bench.setAcl('/app', second),
    bench.create('/app/after'),
    bench.multi(create('/app/p', third), create('/app/p/a')),
  )
  expect(['/app/before', '/app/after', '/app/p/a'].map((path) => bench.acl(path))).toEqual([APP, second, third])
  expectConsistent(bench.database)
})

test("the parent's ACL can lock the creator out", () => {
  const [bench] = start([user('app', Perm.create)])
  bench.apply(bench.create('/app/a'))
  expect(bench.setData('/app/a', 'x').code).toBe(ErrorCode.NO_AUTH)
})

test.each([
  [Perm.all, openAcl],
  [15, [user('app', 15)]],
])('a deliberately open node needs ADMIN on the parent: permissions %d', (perms, expected) => {
  const [bench] = start([user('app', perms)])
  bench.apply(bench.multi(create('/app/a', DELIBERATELY_OPEN_ACL)))
  expect(bench.acl('/app/a')).toEqual(expected)
})

test('no node inherits a temporary entry, unless it would otherwise have no entry', () => {
  const temporary = user('app', Perm.all | TEMPORARY_ENTRY)
  const [bench] = start([user('b', -1), temporary])
  bench.apply(bench.create('/app/a'), bench.setAcl('/app', [temporary]), bench.create('/app/b'))
  expect([bench.acl('/app/a'), bench.acl('/app/b')]).toEqual([[user('b', -1)], [temporary]])
})

test('an inherited ACL counts towards the size and the load of a transaction', () => {
  const [bench] = start([user('app'), ...Array.from({ length: 99 }, (_, index) => user(`u${index}`))])
  bench.preparer.transactionBytesMax = 5000
  expect(bench.run(bench.create('/app/a'))).toBe(ErrorCode.OK)
  expect(bench.preparer.takeExpandedAclEntries()).toBe(100)
  const refused = bench.multi(create('/app/b'), create('/app/c'))
  expect(codesOf(refused)).toEqual([0, ErrorCode.MARSHALLING_ERROR])
  bench.apply(refused)
  expect(bench.children('/app')).toEqual(['a'])
  expectConsistent(bench.database)
})

test('/ has the same effect as listing every top-level node except /zookeeper', async () => {
  const names = ['a', 'é', 'zookeeper', 'zookeepers', 'zoo']
  const step = fc.record({
    path: fc.array(fc.constantFrom(...names), { minLength: 1, maxLength: 3 }).map((parts) => `/${parts.join('/')}`),
    acl: fc.constantFrom<readonly Acl[]>(openAcl, openAcl, APP, [user('app')]),
    mode: fc.constantFrom(CreateMode.persistent, CreateMode.persistent, CreateMode.persistentSequential),
  })
  const tops = names.filter((name) => name !== 'zookeeper').map((name) => `/${name}`)
  await fc.assert(
    fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), (steps) => {
      const [everywhere, listed] = [['/'], tops].map((paths) => {
        const [bench] = start(APP, paths)
        bench.apply(bench.setAcl('/', APP), bench.setAcl('/zookeeper', APP))
        for (const { path, acl, mode } of steps) bench.apply(bench.create(path, '', mode, 1n, acl))
        return describeDatabase(bench.database)
      })
      expect(everywhere).toEqual(listed)
    }),
    { numRuns: 30 },
  )
})
