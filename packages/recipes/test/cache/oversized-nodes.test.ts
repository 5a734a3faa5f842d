// A node that exceeds `maxReplyBytes` for a while pauses its readers, and costs no lock, leadership or membership.

import { decodeText, retries, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import * as recipes from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

const LIMIT = 20_000
const LARGE = 'x'.repeat(LIMIT)
const TOO_LARGE = { code: 'REPLY_TOO_LARGE' }
const NODE = '/top/lock-0000000000'
/** A limit this low turns `retryWrites` off, so an oversized reply fails the calls behind it. */
const RETRIED = { retry: retries.forever }

async function readerIn(world: World) {
  const error = vi.fn()
  const zk = await world.client({ maxReplyBytes: LIMIT, sessionTimeoutMs: 3_000, logger: { ...silentLogger, error } })
  const losses = { count: 0 }
  zk.on('state', ({ state }) => (losses.count += Number(state === 'suspended')))
  return { zk, error, losses }
}

type View = { readonly failure?: unknown }
const changesOf = <T extends View & { changes(): AsyncIterable<unknown> }>(view: T) => [view.changes(), view] as const

const VIEWS: Readonly<Record<string, (zk: ZooKeeper) => readonly [AsyncIterable<unknown>, View?]>> = {
  observe: (zk) => [zk.observe(NODE)],
  observeTree: (zk) => [zk.observeTree('/top')],
  NodeCache: (zk) => changesOf(new recipes.NodeCache(zk, NODE)),
  ChildrenCache: (zk) => changesOf(new recipes.ChildrenCache(zk, '/top')),
  TreeCache: (zk) => changesOf(new recipes.TreeCache(zk, '/top')),
  ProgressBoard: (zk) => changesOf(new recipes.ProgressBoard(zk, '/top')),
  ServiceProvider: (zk) => changesOf(new recipes.ServiceProvider(zk, '/top', { payload: () => null })),
  Group: (zk) => [new recipes.Group(zk, '/top').changes()],
  LeaderObserver: (zk) => [new recipes.LeaderObserver(zk, '/top').changes()],
  Configuration: (zk) => {
    const subscription = new recipes.Configuration(zk, NODE, recipes.textCodec).subscribe()
    return [subscription.states(), subscription]
  },
}

test.concurrent.for(Object.entries(VIEWS))(
  '%s reports an oversized value once, and catches up',
  async ([, start], { expect }) => {
    await using world = await World.start()
    const { zk, error, losses } = await readerIn(world)
    const owner = await world.client()
    await owner.create(NODE, 'old', { withParents: true })
    const [iterable, view] = start(zk)
    const iterator = iterable[Symbol.asyncIterator]()
    await iterator.next()
    const next = iterator.next()
    // Each read of the large value costs a connection, so changes must not cause reads.
    for (let count = 0; count < 20; count++) await owner.set(NODE, LARGE)
    await until(() => error.mock.calls.length > 0 && losses.count >= 2)
    if (view !== undefined) expect(view.failure).toMatchObject(TOO_LARGE)
    await owner.transaction().delete(NODE).create(NODE, 'new').commit()
    expect((await next).done).toBe(false)
    expect(view?.failure ?? null).toBeNull()
    expect(error.mock.calls).toMatchObject([[expect.any(String), { error: TOO_LARGE }]])
    expect(losses.count).toBeLessThan(6)
  },
)

test('a cache that starts at an oversized value rejects, and catches up', async () => {
  await using world = await World.start()
  const { zk } = await readerIn(world)
  const owner = await world.client()
  await owner.create('/top', LARGE)
  await using cache = new recipes.NodeCache(zk, '/top')
  await expect(cache.ready()).rejects.toMatchObject(TOO_LARGE)
  await owner.set('/top', 'new')
  await until(() => cache.failure === null)
  expect(decodeText(cache.current?.data ?? new Uint8Array())).toBe('new')
})

test('a paused observer ends with its client', async () => {
  await using world = await World.start()
  const { zk, error } = await readerIn(world)
  const owner = await world.client()
  const iterator = zk.observe('/top')[Symbol.asyncIterator]()
  await iterator.next()
  const next = iterator.next()
  await owner.create('/top', LARGE)
  await until(() => error.mock.calls.length > 0)
  await zk.close()
  expect((await next).done).toBe(true)
})

test.each<(zk: ZooKeeper) => Promise<recipes.Lease>>([
  (zk) => new recipes.Lock(zk, '/top').acquire(),
  (zk) => new recipes.ReadWriteLock(zk, '/top').write.acquire(),
  (zk) => new recipes.Semaphore(zk, '/top', { permitsMax: 1 }).acquire(),
  (zk) => new recipes.LeaderLatch(zk, '/top').whenLeading(),
])('a lease with an oversized node lasts until that is deleted, and its successor waits: %s', async (acquire) => {
  await using world = await World.start()
  const holder = await readerIn(world)
  const waiter = await readerIn(world)
  const owner = await world.client()
  const lease = await acquire(holder.zk)
  await owner.set(lease.path, LARGE)
  await until(() => holder.losses.count > 0)
  const settled = vi.fn()
  const successor = acquire(waiter.zk).finally(settled)
  await until(async () => (await waiter.zk.getEphemerals('/', RETRIED)).length > 0)
  for (const { zk } of [holder, waiter, holder, waiter]) await zk.sync('/', RETRIED)
  expect([lease.signal.aborted, settled.mock.calls.length]).toEqual([false, 0])
  await owner.delete(lease.path)
  await until(() => lease.signal.aborted)
  expect((await successor).signal.aborted).toBe(false)
})

test('a barrier with oversized data blocks until it is opened', async () => {
  await using world = await World.start()
  const { zk, losses } = await readerIn(world)
  const gate = new recipes.Barrier(await world.client(), '/top')
  await gate.shut(LARGE)
  const settled = vi.fn()
  const waiting = new recipes.Barrier(zk, '/top').wait().finally(settled)
  await until(() => losses.count > 0)
  await zk.sync('/', RETRIED)
  expect(settled).not.toHaveBeenCalled()
  await gate.open()
  await waiting
})

test("a maintained node undoes another client's oversized write, and keeps its own", async () => {
  await using world = await World.start()
  const { zk } = await readerIn(world)
  const owner = await world.client()
  await using node = await new recipes.Group(zk, '/top').join('me', 'mine')
  const { czxid } = await owner.set(node.path, LARGE)
  await until(async () => (await owner.get(node.path)).text() === 'mine')
  for (const data of [LARGE, LARGE.toUpperCase(), 'small']) {
    await node.update(data)
    const value = await owner.get(node.path)
    expect([value.text(), value.stat.czxid]).toEqual([data, czxid])
  }
})
