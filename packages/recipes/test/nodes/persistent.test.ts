import { OPEN_ACL, Perm, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { PIN_NAME } from '@tskeeper/protocol'
import { expect, test, vi } from 'vitest'
import {
  AtomicCounter,
  AtomicValue,
  Barrier,
  Configuration,
  Group,
  LeaderObserver,
  Lock,
  ReadWriteLock,
  TreeCache,
  textCodec,
  UniqueIds,
} from '../../src/index.ts'
import { createInDirectory } from '../../src/nodes/directory.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const EAGER_CLEANUP = { 'znode.container.checkIntervalMs': 20 }
/** Passing settings makes `World` start our server, even in the run against Apache's, which cannot report a node's type. */
const OWN_SERVER = {}
const WITH_PIN = { withPin: true }

/**
 * Waits until the server has run its container cleanup. It detects that with empty containers that are deeper and newer than the
 * test's own.
 */
async function untilCleanedUp(zk: ZooKeeper): Promise<void> {
  await new Lock(zk, '/canary/a/b/c').withLock(() => undefined)
  await until(async () => (await zk.exists('/canary')) === null)
}

test.each(['/value/lock', '/value'])(
  'a configuration is not deleted with the container that a lock at %s created',
  async (lockPath) => {
    await using world = await World.start(EAGER_CLEANUP)
    const zk = await world.client()
    const configuration = new Configuration(zk, '/value', textCodec)
    await new Lock(zk, lockPath).withLock(() => configuration.publish('kept'))
    await untilCleanedUp(zk)
    expect(await configuration.read()).toEqual({ value: 'kept', version: 1 })
  },
)

test("a counter in another program's container starts at its initial value and is not deleted", async () => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  await zk.create('/count', '', { mode: 'container' })
  await zk.create('/count/child')
  const counter = new AtomicCounter(zk, '/count', { initial: 100n })
  expect(await counter.increment()).toBe(101n)
  await counter.close()
  await zk.delete('/count/child')
  await untilCleanedUp(zk)
  expect(await counter.get()).toBe(101n)
})

test('a value is not deleted with its container if the reply to its first write is lost', async () => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  const proxied = await world.proxied()
  await new Lock(zk, '/value/lock').withLock(() => {
    void world.proxy.loseReplyTo(Opcode.setData)
    return new Configuration(proxied, '/value', textCodec).publish('kept')
  })
  await untilCleanedUp(zk)
  expect((await zk.get('/value')).text()).toBe('kept')
})

test('a container is pinned if the read before its first write is sent again and shows that write', async () => {
  await using world = await World.start(OWN_SERVER)
  const zk = await world.client()
  const proxied = await world.proxied({ retryWrites: true })
  vi.spyOn(proxied, 'isContainer').mockResolvedValue(null)
  await zk.create('/value', '', { mode: 'container' })
  await zk.create('/value/child')
  await proxied.exists('/value')
  world.proxy.swallowsReplies = true
  const publishing = new Configuration(proxied, '/value', textCodec).publish('kept', { version: 0 })
  await until(async () => (await zk.get('/value')).text() === 'kept')
  world.proxy.cut()
  world.proxy.swallowsReplies = false
  expect(await publishing).toBe(1)
  expect(await zk.children('/value', WITH_PIN)).toContain(PIN_NAME)
})

test('a value written to a new container before its first child is not deleted with the container', async () => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  await createInDirectory(zk, '/value', OPEN_ACL, null, async () => {
    if ((await zk.exists('/value')) !== null) await new Configuration(zk, '/value', textCodec).publish('kept')
    await zk.create('/value/child')
  })
  await until(async () => (await zk.children('/value', WITH_PIN)).includes(PIN_NAME))
  await zk.delete('/value/child')
  await untilCleanedUp(zk)
  expect((await zk.get('/value')).text()).toBe('kept')
})

test("a new container is not pinned if a client only raises its version, as keyed puts do with a queue's receipts", async () => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  await createInDirectory(zk, '/receipts', OPEN_ACL, null, async () => {
    await zk.create('/receipts/child')
    await zk.set('/receipts', '')
  })
  await untilCleanedUp(zk)
  expect(await zk.children('/receipts', WITH_PIN)).toEqual(['child'])
})

test('values that predate the lock, and empty nodes without children, are not pinned', async () => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  const first = new Configuration(zk, '/first', textCodec)
  const prepared = new Configuration(zk, '/prepared', textCodec)
  await first.publish('one')
  await new Lock(zk, '/first/lock').withLock(() => first.publish('two'))
  await Promise.all([zk.create('/prepared'), zk.create('/count')])
  await prepared.publish('one')
  const counter = new AtomicCounter(zk, '/count')
  await counter.increment()
  await counter.close()
  await untilCleanedUp(zk)
  expect(await Promise.all(['/first', '/prepared', '/count'].map((path) => zk.children(path, WITH_PIN)))).toEqual([[], [], []])
})

test('a group does not list the pin as a member', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const group = new Group(zk, '/workers')
  await using _ = await group.join('one')
  await new Configuration(zk, '/workers', textCodec).publish('settings')
  expect(await group.members()).toEqual(['one'])
  for await (const { joined } of group.changes()) return expect(joined).toEqual(['one'])
})

/** Creates a container that holds a value, and has no child but its pin. */
function pinned(zk: ZooKeeper, path: string): Promise<number> {
  return new Lock(zk, path).withLock(() => new Configuration(zk, path, textCodec).publish('kept'))
}

test('a transaction deletes a pinned node while an earlier one writes to another of its paths', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (const path of ['/log', '/plain', '/pinned', `/pinned/${PIN_NAME}`]) await zk.create(path)
  await Promise.all(['/plain', '/pinned'].map((path) => zk.transaction().set('/log', path).delete(path).commit()))
  expect(await zk.exists('/pinned')).toBeNull()
})

test('no list or watch of the client shows the pin', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const paths: string[] = []
  await zk.addWatch('/tenants', 'persistent-recursive', ({ path }) => paths.push(path))
  await using cache = new TreeCache(zk, '/tenants')
  await cache.ready()
  await new Configuration(zk, '/tenants/acme', textCodec).publish('5')
  await new Configuration(zk, '/tenants', textCodec).publish('1')
  await zk.create('/tenants/last')
  const tenants = ['acme', 'last']
  expect((await zk.children('/tenants', WITH_PIN)).sort()).toEqual([PIN_NAME, ...tenants])
  expect((await zk.children('/tenants')).sort()).toEqual(tenants)
  expect((await zk.childrenWithStat('/tenants')).children.sort()).toEqual(tenants)
  expect(await zk.multiRead([{ type: 'children', path: '/tenants' }])).toMatchObject([{ children: { length: 2 } }])
  const observed = zk.observeChildren('/tenants')[Symbol.asyncIterator]()
  expect((await observed.next()).value.value.children.toSorted()).toEqual(tenants)
  await until(() => cache.nodes.has('/tenants/last') && paths.includes('/tenants/last'))
  await using later = new TreeCache(zk, '/tenants')
  for (const seen of [new Set(paths), cache.nodes, (await later.ready()).nodes])
    expect([...seen.keys()].sort()).toEqual(['/tenants', '/tenants/acme', '/tenants/last'])
})

test('delete removes the pin with its node, and leaves it if the node stays', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const version = await pinned(zk, '/app/job')
  await zk.create('/app/job/child')
  await expect(zk.delete('/app/job')).rejects.toMatchObject({ code: 'NOT_EMPTY', path: '/app/job', name: 'ZooKeeperError' })
  await zk.delete('/app/job/child')
  await expect(zk.delete('/app/job', { version: version + 1 })).rejects.toMatchObject({ code: 'BAD_VERSION' })
  expect(await zk.children('/app/job', WITH_PIN)).toEqual([PIN_NAME])
  await zk.at('/app').delete('/job', { version })
  expect(await zk.exists('/app/job')).toBe(null)
  await pinned(zk, '/tree/job')
  await zk.delete('/tree', { recursive: true })
  expect(await zk.exists('/tree')).toBe(null)
})

test('the deletion of a pinned node does not undo a later write to it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (const path of ['/a', '/b', '/c', '/d', '/e']) await pinned(zk, path)
  const outcomes = await Promise.allSettled([
    zk.delete('/a'),
    zk.put('/a', 'new'),
    zk.transaction().delete('/b').commit(),
    zk.set('/b', 'new'),
    zk.delete('/c'),
    zk.transaction().set('/c', 'new').commit(),
    zk.delete('/d'),
    zk.delete('/e'),
  ])
  const codes = outcomes.map((outcome) => (outcome.status === 'rejected' ? outcome.reason.code : 'done'))
  expect(codes).toEqual(['NOT_EMPTY', 'done', 'NOT_EMPTY', 'done', 'NOT_EMPTY', 'done', 'done', 'done'])
  for (const path of ['/a', '/b', '/c']) expect((await zk.get(path)).text()).toBe('new')
})

test('a transaction deletes pins with their nodes, and reports only its own steps', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (const path of ['/a', '/b', '/c']) await pinned(zk, path)
  await zk.create('/plain')
  const deletions = () => zk.transaction().delete('/a').delete(`/b/${PIN_NAME}`).delete('/b').delete('/plain').delete('/c')
  await expect(deletions().check('/missing', 0).create('/done').commit()).rejects.toMatchObject({
    code: 'NO_NODE',
    path: '/missing',
    failedIndex: 5,
  })
  expect(await zk.children('/a', WITH_PIN)).toEqual([PIN_NAME])
  const results = await deletions().create('/done').commit()
  expect(results.map(({ type }) => type)).toEqual(['delete', 'delete', 'delete', 'delete', 'delete', 'create'])
  expect((await zk.children('/')).filter((name) => name !== 'zookeeper')).toEqual(['done'])
})

test("a barrier whose path is a lock's parent container stays shut until it is opened", async () => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  const barrier = new Barrier(zk, '/gate')
  await new Lock(zk, '/gate/lock').withLock(() => barrier.shut())
  await untilCleanedUp(zk)
  expect(await zk.exists('/gate')).not.toBe(null)
  await barrier.open()
  expect(await zk.exists('/gate')).toBe(null)
})

test.each([false, true])('a name is not given again after all names were deleted (lock first: %s)', async (isLockFirst) => {
  await using world = await World.start(EAGER_CLEANUP)
  const zk = await world.client()
  const next = (): Promise<{ name: string; path: string }> => new UniqueIds(zk, '/ids').nextName('n-')
  const first = await (isLockFirst ? new Lock(zk, '/ids/lock').withLock(next) : next())
  await zk.delete(first.path)
  await untilCleanedUp(zk)
  expect((await next()).name > first.name).toBe(true)
})

test('the server tells which nodes are containers, also below a chroot', async () => {
  await using world = await World.start(OWN_SERVER)
  const zk = await world.client()
  await zk.create('/app')
  await zk.create('/app/box', 'data', { mode: 'container' })
  expect([await zk.isContainer('/app'), await zk.at('/app').isContainer('/box')]).toEqual([false, true])
  await expect(zk.isContainer('/missing')).rejects.toMatchObject({ code: 'NO_NODE' })
})

const USES: Record<string, (zk: ZooKeeper) => Promise<unknown>> = {
  Configuration: (zk) => new Configuration(zk, '/node', textCodec).publish('6'),
  'Configuration with a version': (zk) => new Configuration(zk, '/node', textCodec).publish('6', { version: 1 }),
  AtomicValue: async (zk) => {
    await using value = new AtomicValue(zk, '/node', { codec: textCodec, initial: '' })
    await value.update(() => '6')
  },
  Barrier: (zk) => new Barrier(zk, '/node').shut(),
  UniqueIds: async (zk) => zk.delete((await new UniqueIds(zk, '/node').nextName('n-')).path),
}

test.each(Object.entries(USES))('%s pins a container that has data, but does not pin a persistent node', async (_, use) => {
  await using world = await World.start(OWN_SERVER)
  const zk = await world.client()
  await Promise.all([zk.create('/a'), zk.create('/b')])
  await zk.create('/a/node', '', { mode: 'container' })
  await zk.set('/a/node', '5')
  await use(zk.at('/a'))
  expect(await zk.children('/a/node', WITH_PIN)).toEqual([PIN_NAME])
  await zk.create('/b/node/child', '', { withParents: true })
  if (use === USES['Configuration with a version']) await zk.set('/b/node', '5')
  await use(zk.at('/b'))
  expect(await zk.children('/b/node', WITH_PIN)).toEqual(['child'])
})

test("a configuration checks its node's type once, and again only if the node was replaced", async () => {
  await using world = await World.start(OWN_SERVER)
  const zk = await world.client()
  const configuration = new Configuration(zk, '/node', textCodec)
  await zk.create('/node')
  await configuration.publish('one')
  const asking = vi.spyOn(zk, 'isContainer')
  await configuration.publish('two')
  expect(asking).not.toHaveBeenCalled()
  await zk.delete('/node')
  await zk.create('/node', '', { mode: 'container' })
  await configuration.publish('three')
  expect(await zk.children('/node', WITH_PIN)).toEqual([PIN_NAME])
})

test('recipes guess the type if the server cannot tell it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  vi.spyOn(zk, 'isContainer').mockResolvedValue(null)
  await new Lock(zk, '/a/lock').withLock(() => new Configuration(zk, '/a', textCodec).publish('kept'))
  await new Lock(zk, '/b/lock').withLock(() => new AtomicCounter(zk, '/b').increment())
  await new Lock(zk, '/c/lock').withLock(() => new Barrier(zk, '/c').shut())
  await new Lock(zk, '/d/lock').withLock(() => new UniqueIds(zk, '/d').nextName('n-'))
  for (const path of ['/a', '/b', '/c', '/d']) expect(await zk.children(path, WITH_PIN)).toContain(PIN_NAME)
})

test("nextNumber does not change its node's data", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const ids = new UniqueIds(zk, '/node')
  const configuration = new Configuration(zk, '/node', textCodec)
  const first = await ids.nextNumber()
  const version = await configuration.publish('kept')
  expect(await ids.nextNumber()).toBeGreaterThan(first)
  expect(await configuration.read()).toEqual({ value: 'kept', version })
  expect(await zk.children('/node', WITH_PIN)).toEqual([])
})

test('recipes need only the permissions of their own writes', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const allowing = (perms: number) => ({ acl: [{ perms, scheme: 'world', id: 'anyone' }] })
  await zk.create('/numbers', 'kept', allowing(Perm.read | Perm.write))
  const ids = new UniqueIds(zk, '/numbers')
  const first = await ids.nextNumber()
  const later = await Promise.all([ids.nextNumber(), ids.nextNumber(), ids.nextNumber()])
  expect(new Set(later.filter((number) => number > first)).size).toBe(3)
  expect((await zk.get('/numbers')).text()).toBe('kept')
  await zk.create('/names', '', allowing(Perm.create))
  expect((await new UniqueIds(zk, '/names').nextName('n-')).name).toBe('n-0000000000')
  await zk.create('/gate', '', allowing(Perm.write))
  await expect(new Barrier(zk, '/gate').shut()).resolves.toBeUndefined()
})

test('nextName rejects when the sequence counter is exhausted, because servers would repeat the number', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/ids')
  vi.spyOn(hooksOf(zk), 'createProtected').mockImplementation((path, data) =>
    zk.createWithStat(path.replace('n-', `_c_${'0'.repeat(36)}-n-2147483647`), data),
  )
  await expect(new UniqueIds(zk, '/ids').nextName('n-')).rejects.toThrow('/ids has run out of sequential names')
  await until(async () => (await zk.children('/ids')).length === 0)
})

test('an observer does not report the reader of a ReadWriteLock as leader', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const observer = new LeaderObserver(zk, '/line')
  const changes = observer.changes()
  await new ReadWriteLock(zk, '/line').read.withLock(async () => {
    expect(await observer.leader()).toBe(null)
    expect((await changes.next()).value).toBe(null)
  })
  await new Lock(zk, '/line').acquire()
  expect((await changes.next()).value?.path).toContain('lock-')
})

test('a recipe creates the root of a client from at()', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await new Lock(zk.at('/apps').at('/orders/eu'), '/lock').acquire()
  expect(await zk.children('/apps/orders/eu')).toEqual(['lock'])
})
