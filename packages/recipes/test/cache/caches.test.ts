import { decodeText } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { createTreeObservationSource } from '../../src/cache/observation-sources.ts'
import { ChildrenCache, NodeCache, TreeCache } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

test('a node cache has the newest value, and null while there is no node', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await using cache = new NodeCache(zk, '/node')
  expect((await cache.ready()).value).toBeNull()
  await other.create('/node', 'a')
  await until(() => cache.current !== null)
  await other.set('/node', 'b')
  await until(() => decodeText(cache.current?.data ?? new Uint8Array()) === 'b')
  await other.delete('/node')
  await until(() => cache.current === null)
})

test('a cache catches up after a lost connection and in the next session', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ renewSession: true })
  const other = await world.client()
  await other.create('/node', '1')
  await using cache = new NodeCache(zk, '/node')
  await cache.ready()
  world.proxy.block()
  await other.set('/node', '2')
  world.proxy.unblock()
  await until(() => decodeText(cache.current?.data ?? new Uint8Array()) === '2')
  await world.expire(zk)
  await other.set('/node', '3')
  await until(() => decodeText(cache.current?.data ?? new Uint8Array()) === '3')
  expect(cache.failure).toBeNull()
})

test('after the session has ended, a cache keeps its last value and reports the failure', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/node', 'last')
  await using cache = new NodeCache(zk, '/node')
  await cache.ready()
  await world.expire(zk)
  await until(() => cache.failure !== null)
  expect(cache.failure).toMatchObject({ code: 'SESSION_EXPIRED' })
  expect(decodeText(cache.current?.data ?? new Uint8Array())).toBe('last')
  const reading = (async () => {
    for await (const _ of cache.changes());
  })()
  await expect(reading).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
})

test('a children cache tracks names and data, and ignores deeper nodes', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await using cache = new ChildrenCache(zk, '/top')
  expect((await cache.ready()).children.size).toBe(0)
  await other.create('/top/a/deep', 'd', { withParents: true })
  await other.create('/top/b', '1')
  await until(() => cache.children.size === 2)
  await other.set('/top/b', '2')
  await until(() => decodeText(cache.get('b')?.data ?? new Uint8Array()) === '2')
  expect([...cache.children.keys()].sort()).toEqual(['a', 'b'])
  await other.delete('/top/b')
  await until(() => cache.get('b') === null)
})

test('a view of the children never changes after it is returned', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/top/a', '', { withParents: true })
  await using cache = new ChildrenCache(zk, '/top')
  const { children } = await cache.ready()
  await zk.create('/top/b')
  await until(() => cache.children.size === 2)
  expect([...children.keys()]).toEqual(['a'])
})

test('a tree cache has every node below, and says which ones have changed', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await other.create('/top/a/b', '1', { withParents: true })
  await using cache = new TreeCache(zk, '/top')
  await cache.ready()
  expect([...cache.nodes.keys()].sort()).toEqual(['/top', '/top/a', '/top/a/b'])
  const changes = cache.changes()[Symbol.asyncIterator]()
  await changes.next()
  await other.set('/top/a/b', '2')
  expect((await changes.next()).value?.changed).toEqual(['/top/a/b'])
  expect(decodeText(cache.get('/top/a/b')?.data ?? new Uint8Array())).toBe('2')
  await other.delete('/top/a', { recursive: true })
  await until(() => cache.nodes.size === 1)
})

test('a closed cache ends its readers', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const cache = new TreeCache(zk, '/none')
  await cache.ready()
  const seen: number[] = []
  const reading = (async () => {
    for await (const { nodes } of cache.changes()) seen.push(nodes.size)
  })()
  await until(() => seen.length === 1)
  await cache.close()
  await reading
  expect(seen).toEqual([0])
})

test('the recheck of a cache of the root counts its children', async () => {
  await using world = await World.start()
  await (await world.client()).create('/app/a/b', '', { withParents: true })
  await using cache = new TreeCache(await world.client({}, '/app'), '/')
  expect(createTreeObservationSource().children(await cache.ready(), '/')).toEqual(new Set(['/a']))
})

test('a new observer reports the changes that the previous one read but never published', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/top/gone', '', { withParents: true })
  const source = createTreeObservationSource()
  const observer = zk.observeTree('/top')[Symbol.asyncIterator]()
  const { value: last } = await observer.next()
  source.published?.(last)
  await zk.transaction().delete('/top/gone').create('/top/new').commit()
  while (!last.nodes.has('/top/new')) await observer.next()
  const { value: first } = await zk.observeTree('/top')[Symbol.asyncIterator]().next()
  expect(source.resume(last, first)).toMatchObject({ changed: ['/top/gone', '/top/new'], gap: true })
})

test('a tree cache catches up after the program has removed its watch', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/tree/a', 'old', { withParents: true })
  await using cache = new TreeCache(zk, '/tree')
  await cache.ready()
  await Promise.all([zk.removeWatches('/tree', 'any'), zk.set('/tree/a', 'new')])
  await until(() => cache.get('/tree/a')?.stat.version === 1)
})

test('a slow reader is told when it has skipped a state, and only then', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/tree')
  await using cache = new TreeCache(zk, '/tree')
  const reader = cache.changes()[Symbol.asyncIterator]()
  const add = async (path: string): Promise<void> => {
    await zk.create(path)
    await until(() => cache.get(path) !== null)
  }
  expect((await reader.next()).value).toMatchObject({ gap: false })
  await add('/tree/a')
  await add('/tree/b')
  expect((await reader.next()).value).toMatchObject({ changed: ['/tree/b'], gap: true })
  await add('/tree/c')
  expect((await reader.next()).value).toMatchObject({ changed: ['/tree/c'], gap: false })
})
