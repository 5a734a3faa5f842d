import { OPEN_ACL, Perm, silentLogger } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import * as recipes from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

const NO_AUTH = { code: 'NO_AUTH' }
const UNREADABLE = [{ perms: Perm.all & ~Perm.read, scheme: 'world', id: 'anyone' }]

/** A client that records its errors, and whose views check their paths after 20 ms. */
async function readerIn(world: World, renewSession = false) {
  const error = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, error }, renewSession })
  const { runtime } = zk
  const { timers } = runtime
  const after: typeof timers.after = (ms, callback) => timers.after(ms === zk.negotiatedTimeoutMs / 3 ? 20 : ms, callback)
  vi.spyOn(zk, 'runtime', 'get').mockReturnValue({ ...runtime, timers: { ...timers, after } })
  return { zk, error }
}

test('every view reports a withdrawn permission, recovers, and reports the end of its session', async () => {
  await using world = await World.start()
  const { zk, error } = await readerIn(world)
  const owner = await world.client()
  await owner.create('/top', 'old')
  const tree = new recipes.TreeCache(zk, '/top')
  const subscription = new recipes.Configuration(zk, '/top', recipes.textCodec).subscribe()
  const caches = [new recipes.NodeCache(zk, '/top'), new recipes.ChildrenCache(zk, '/top'), new recipes.ProgressBoard(zk, '/top')]
  const views = [tree, subscription, ...caches, new recipes.ServiceProvider(zk, '/top', { payload: () => null })]
  const iterators = [new recipes.Group(zk, '/top').changes(), new recipes.LeaderObserver(zk, '/top').changes()]
  await Promise.all([tree.ready(), subscription.ready(), ...iterators.map((iterator) => iterator.next())])

  await owner.setAcl('/top', UNREADABLE)
  await owner.set('/top', 'new')
  for (const iterator of iterators) await expect(iterator.next()).rejects.toMatchObject(NO_AUTH)
  await until(() => views.every(({ failure }) => failure !== null))
  for (const { failure } of views) expect(failure).toMatchObject(NO_AUTH)
  expect(error).toHaveBeenCalledTimes(views.length + iterators.length)
  expect(subscription.value).toBe('old')

  await owner.setAcl('/top', OPEN_ACL)
  await until(() => views.every(({ failure }) => failure === null))
  expect(subscription.value).toBe('new')
  expect(await tree.ready()).toMatchObject({ changed: ['/top'], gap: true })

  error.mockClear()
  await world.expire(zk)
  await until(() => error.mock.calls.length === views.length)
  for (const { failure } of views) expect(failure).toMatchObject({ code: 'SESSION_EXPIRED' })
})

test('a cache notices deletions that an ACL has hidden, also in its next session', async () => {
  await using world = await World.start()
  const { zk } = await readerIn(world, true)
  const owner = await world.client()
  await using cache = new recipes.ChildrenCache(zk, '/top')
  await cache.ready()
  await world.expire(zk)
  await owner.create('/top/child', '', { withParents: true })
  await until(() => cache.children.size === 1)
  await owner.setAcl('/top/child', UNREADABLE)
  await owner.delete('/top/child')
  await until(() => cache.children.size === 0)
  expect(cache.failure).toBeNull()
})

test('an unreadable tree is empty and has a failure', async () => {
  await using world = await World.start()
  const { zk } = await readerIn(world)
  await zk.create('/top', '', { acl: UNREADABLE })
  await using cache = new recipes.TreeCache(zk, '/top')
  expect((await cache.ready()).nodes.size).toBe(0)
  await until(() => cache.failure !== null)
  expect(cache.failure).toMatchObject(NO_AUTH)
})

test('a subscription reports that its node is deleted, and follows the next one', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/top', 'old')
  await using subscription = new recipes.Configuration(zk, '/top', recipes.textCodec).subscribe()
  await subscription.ready()
  await zk.delete('/top')
  await until(() => subscription.failure !== null)
  expect([subscription.value, subscription.failure]).toMatchObject(['old', { code: 'NO_NODE' }])
  await zk.create('/top', 'new')
  await until(() => subscription.value === 'new')
  expect(subscription.failure).toBeNull()
})

test.each([{}, { acl: OPEN_ACL }])(
  'an observer that may not create its directory sees each leader of one path (%j)',
  async (options) => {
    await using world = await World.start()
    const zk = await world.client()
    await zk.create('/top', '', { acl: [{ perms: Perm.read | Perm.admin, scheme: 'world', id: 'anyone' }] })
    const changes = new recipes.LeaderObserver(zk, '/top/leader', options).changes()
    expect((await changes.next()).value).toBeNull()
    await zk.setAcl('/top', OPEN_ACL)
    for (const id of ['first', 'second']) {
      await zk.create('/top/leader/lock-0000000000', id, { withParents: true })
      expect((await changes.next()).value?.id).toBe(id)
      await zk.delete('/top/leader/lock-0000000000')
    }
  },
)

test('a cache probes an unreadable child, and reads the tree again only once the child is readable', async () => {
  await using world = await World.start()
  const { zk } = await readerIn(world)
  await zk.create('/top')
  await zk.create('/top/child', '', { acl: UNREADABLE })
  const observeTree = vi.spyOn(zk, 'observeTree')
  const exists = vi.spyOn(zk, 'exists')
  await using cache = new recipes.ChildrenCache(zk, '/top')
  await until(() => exists.mock.calls.length > 3)
  expect([cache.children.size, observeTree.mock.calls.length]).toEqual([0, 1])
  await zk.setAcl('/top/child', OPEN_ACL)
  await until(() => cache.children.size === 1)
})

test('a cache keeps its value and reports a withdrawn permission if exists needs none', async () => {
  await using world = await World.start()
  const { zk } = await readerIn(world)
  await zk.create('/top/child', '', { withParents: true })
  await using cache = new recipes.ChildrenCache(zk, '/top')
  await cache.ready()
  const withdrawing = zk.setAcl('/top', UNREADABLE)
  vi.spyOn(zk, 'exists').mockReturnValue(withdrawing)
  await until(() => cache.failure !== null)
  expect([cache.children.size, cache.failure]).toMatchObject([1, NO_AUTH])
})

test('with waitForPermission, every iterator outlasts a missing permission, but not its session', async () => {
  await using world = await World.start()
  const { zk, error } = await readerIn(world)
  const owner = await world.client()
  await owner.create('/top', '', { acl: UNREADABLE })
  const options = { waitForPermission: true }
  const { NodeCache, ChildrenCache, TreeCache, ProgressBoard, Group, LeaderObserver } = recipes
  const iterables: AsyncIterable<unknown>[] = [
    ...[NodeCache, ChildrenCache, TreeCache, ProgressBoard, Group, LeaderObserver].map((View) =>
      new View(zk, '/top').changes(options),
    ),
    new recipes.ServiceProvider(zk, '/top', { payload: () => null }).changes(options),
    new recipes.Configuration(zk, '/top', recipes.textCodec).subscribe().states(options),
  ]
  const served = new Set<unknown>()
  const endings = Promise.allSettled(
    iterables.map(async (iterable) => {
      for await (const _ of iterable) served.add(iterable)
    }),
  )
  for (const round of [1, 2]) {
    await owner.setAcl('/top', UNREADABLE)
    await until(() => error.mock.calls.length === round * iterables.length)
    if (round === 1) expect(served.size).toBe(0)
    else await owner.create('/top/lock-0000000000')
    served.clear()
    await owner.setAcl('/top', OPEN_ACL)
    await until(() => served.size === iterables.length)
  }
  await world.expire(zk)
  for (const ending of await endings) expect(ending).toMatchObject({ reason: { code: 'SESSION_EXPIRED' } })
})

test('an iterator that waits for its permission ends with its signal or its view', async () => {
  await using world = await World.start()
  const { zk, error } = await readerIn(world)
  await zk.create('/top', '', { acl: UNREADABLE })
  const cache = new recipes.NodeCache(zk, '/top')
  const stop = new AbortController()
  const options = { waitForPermission: true, signal: stop.signal }
  const waits = [
    cache.changes({ waitForPermission: true })[Symbol.asyncIterator]().next(),
    new recipes.Group(zk, '/top').changes(options).next(),
    new recipes.LeaderObserver(zk, '/top').changes(options).next(),
  ]
  await until(() => error.mock.calls.length === waits.length)
  stop.abort()
  await cache.close()
  expect((await Promise.all(waits)).map(({ done }) => done)).toEqual([true, true, true])
})
