// Queues that are long enough for the fallback to follow them with a watch. The leader's route must show the same queue without one.

import { decodeText, OPEN_ACL, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue } from '../../src/index.ts'
import { warnIfQueueTooLong } from '../../src/queue/fallback/backlog-cache.ts'
import { byRoute, fallbackTest, idleTake, test } from '../support/queue-routes.ts'
import { until, World } from '../support/test-world.ts'

const PATH = '/jobs'
const ENTRIES = '/jobs/entries'
const LENGTH = 120
const HOUR_MS = 3_600_000
const KEY = { deduplicationKey: 'key' }

const times = <T>(length: number, make: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, index) => make(index)))

/** Adds retries that are due in an hour, so that the queue is long and has nothing to take. */
async function lengthen(zk: ZooKeeper): Promise<void> {
  const name = `${ENTRIES}/retry-1-${Date.now() + HOUR_MS}-entry-000-`
  await zk.create(ENTRIES, '', { withParents: true })
  await times(LENGTH, () => zk.create(name, '', { mode: 'persistent-sequential' }))
}

/** Makes the client follow the queue. Returns a function that counts its later lists of the entries. */
async function follow(zk: ZooKeeper): Promise<() => number> {
  for (const _ of [1, 2]) await new FifoQueue(zk, PATH).size()
  const spies = [vi.spyOn(zk, 'children'), vi.spyOn(zk, 'childrenWithStat')]
  return () => spies.flatMap(({ mock }) => mock.calls).filter(([path]) => path === ENTRIES).length
}

/** The events arrive before the first reply. Servers before 3.9 then need two requests to remove a persistent watch. */
async function expectNoWatch(zk: ZooKeeper): Promise<void> {
  for (const _ of [1, 2, 3]) await zk.sync()
  await expect(zk.removeWatches(ENTRIES)).rejects.toMatchObject({ code: 'NO_WATCHER' })
}

test("a consumer sees other clients' puts, retries and deletions in order, without listing the queue", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const queue = new PriorityQueue(zk, PATH)
  const theirs = new PriorityQueue(other, PATH)
  const paths = await times(LENGTH, (index) => theirs.put(String(index), { priority: 5 }))
  const lists = await follow(zk)
  await (await theirs.take()).retry({ delayMs: HOUR_MS })
  await (await theirs.take()).retry({ delayMs: 0 })
  await other.delete(paths[2] ?? '')
  await theirs.put('urgent', { priority: 1 })
  const held = await theirs.take()
  await theirs.put('next', { priority: 2 })
  const next = async () => decodeText((await queue.take()).data)
  expect([await next(), await next(), await next(), await queue.size()]).toEqual(['next', '1', '3', LENGTH + 1])
  await held.release()
  expect([await next(), lists()]).toEqual(['urgent', 0])
})

test('process starts a backlog in order, and drops its watch when the queue is empty', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const stop = new AbortController()
  const seen = [] as number[]
  await times(2 * LENGTH, (index) => queue.put(String(index)))
  const lists = await follow(zk)
  const handler = (data: Uint8Array) => seen.push(Number(decodeText(data))) === 2 * LENGTH && stop.abort()
  await queue.process(handler, { concurrency: 32, signal: stop.signal })
  expect([seen, lists()]).toEqual([[...Array(2 * LENGTH).keys()], 0])
  expect(await queue.size()).toBe(0)
  await expectNoWatch(zk)
})

test('a waiting consumer wakes for a new entry, a released one and one that becomes due', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await lengthen(other)
  await follow(zk)
  const queue = new DelayQueue(zk, PATH)
  const theirs = new DelayQueue(other, PATH)
  await theirs.put('released', { delayMs: 0 })
  const held = await theirs.take()
  const changes = {
    new: () => theirs.put('new', { delayMs: 0 }),
    released: () => held.release(),
    due: () => theirs.put('due', { delayMs: 50 }),
  }
  for (const [text, change] of Object.entries(changes)) {
    const { taking } = await idleTake(zk, queue)
    await change()
    expect(decodeText((await taking).data)).toBe(text)
  }
})

fallbackTest('a consumer that began to wait before the client followed the queue wakes for a new entry', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await other.create(ENTRIES, '', { withParents: true })
  const queue = new FifoQueue(zk, PATH)
  const watching = vi.spyOn(zk, 'children')
  const taking = queue.take()
  await until(() => watching.mock.calls.some(([path, options]) => path === ENTRIES && options?.watch !== undefined))
  const name = `${ENTRIES}/retry-1-${Date.now() + HOUR_MS}-entry-000-`
  await other.multi(Array(LENGTH).fill({ type: 'create', path: name, mode: 'persistent-sequential' }))
  for (const _ of [1, 2, 3]) await queue.size()
  await queue.put('job')
  expect(decodeText((await taking).data)).toBe('job')
})

test('a key stays taken while another client retries its entry, and is free as soon as the entry is gone', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await lengthen(other)
  const lists = await follow(zk)
  const queue = new FifoQueue(zk, PATH)
  const theirs = new FifoQueue(other, PATH)
  await theirs.put('first', KEY)
  for (let round = 0; round < 20; round++) {
    const job = await theirs.take()
    await Promise.all([job.retry({ delayMs: 0 }), queue.put('twice', KEY)])
  }
  expect(await queue.size()).toBe(LENGTH + 1)
  await (await theirs.take()).acknowledge()
  await queue.put('second', KEY)
  expect([decodeText((await theirs.take()).data), lists()]).toEqual(['second', 0])
})

fallbackTest('events that overtake a reply in a wrapped client cause no new list', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  const other = await world.client()
  await lengthen(other)
  const lists = await follow(zk)
  const exists = zk.exists.bind(zk)
  vi.spyOn(zk, 'exists').mockImplementationOnce(async (path) => {
    const stat = await exists(path)
    await new FifoQueue(other, PATH).put('job')
    await zk.sync()
    return stat
  })
  const queue = new FifoQueue(zk, PATH)
  expect([await queue.size(), await queue.size(), lists()]).toEqual([LENGTH, LENGTH + 1, 0])
})

test('an entry whose events the servers withhold is found all the same', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await lengthen(other)
  await follow(zk)
  const unreadable = [{ perms: Perm.admin, scheme: 'world', id: 'anyone' }]
  const path = await other.create(`${ENTRIES}/key=key=entry-000-`, 'hidden', { mode: 'persistent-sequential', acl: unreadable })
  const queue = new FifoQueue(zk, PATH)
  expect([await queue.put('twice', KEY), await queue.size()]).toEqual([path, LENGTH + 1])
  await other.delete(path)
  expect(await queue.put('again', KEY)).not.toBe(path)
})

test('a client that loses the permission to list the queue gets NO_AUTH', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  await lengthen(zk)
  await follow(zk)
  await zk.setAcl(ENTRIES, [{ perms: Perm.admin, scheme: 'world', id: 'anyone' }])
  await expect(new FifoQueue(zk, PATH).size()).rejects.toMatchObject({ code: 'NO_AUTH' })
  await zk.setAcl(ENTRIES, OPEN_ACL)
  expect(await new FifoQueue(zk, PATH).size()).toBe(LENGTH)
})

test.each(['connection', 'session', 'watch', 'directory'] as const)(
  'the view is right after the loss of its %s',
  async (loss) => {
    await using world = await World.start()
    const zk = await world.proxied({ renewSession: true })
    const other = await world.client()
    await lengthen(other)
    const lists = await follow(zk)
    const losing = {
      connection: () => world.cutAndReconnect(zk),
      session: () => world.expire(zk),
      watch: () => byRoute({ leader: () => expectNoWatch(zk), fallback: () => zk.removeWatches(ENTRIES) })(),
      directory: () => other.delete(ENTRIES, { recursive: true }).then(() => lengthen(other)),
    }[loss]()
    if (loss === 'directory') await losing
    await Promise.all([losing, new FifoQueue(other, PATH).put('job')])
    const queue = new FifoQueue(zk, PATH)
    await (await queue.take()).acknowledge()
    const before = lists()
    await queue.put('next')
    expect([decodeText((await queue.take()).data), await queue.size(), lists()]).toEqual(['next', LENGTH + 1, before])
  },
)

test('a client that no longer reads a busy queue drops its watch', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await lengthen(other)
  await follow(zk)
  await times(1_200, () => new FifoQueue(other, PATH).put('job'))
  await expectNoWatch(zk)
  expect(await new FifoQueue(zk, PATH).size()).toBe(LENGTH + 1_200)
})

test('clients from at() share the view of their session', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await lengthen(zk)
  const lists = await follow(zk)
  const inner = zk.at(PATH)
  const same = new FifoQueue(zk.at('/'), PATH)
  const other = new FifoQueue(inner, PATH)
  expect([await same.size(), await other.size(), lists()]).toEqual([LENGTH, 0, 0])
})

test('too many entries, and too long names, cause one warning each', async () => {
  await using world = await World.start()
  const warn = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, warn } })
  for (const count of [200_000, 200_001, 300_000]) warnIfQueueTooLong(zk, ENTRIES, count)
  warnIfQueueTooLong(zk, ENTRIES, 40_000, 40_000_000)
  expect(warn.mock.calls).toEqual(
    ['200000 entries', '32 MiB'].map((excess) => [expect.stringContaining(`/jobs has more than ${excess}`)]),
  )
})
