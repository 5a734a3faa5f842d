// The nodes that our locks create and wait for. The compatibility suite checks them against the real libraries.

import type { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { type Layout, LeaderLatch, Lock, PriorityQueue, ReadWriteLock, Semaphore } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

const EPHEMERAL = { mode: 'ephemeral-sequential', withParents: true } as const
const KAZOO_MARK = '0123456789abcdef0123456789abcdef'

test('a lock waits for the nodes of both Curator and kazoo, whatever its own layout', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  for (const foreign of [`${KAZOO_MARK}__lock__`, `_c_${KAZOO_MARK}-lock-`]) {
    const path = `/${foreign}`
    const node = await other.create(`${path}/${foreign}`, '', EPHEMERAL)
    for (const layout of ['curator', 'kazoo'] as const) expect(await new Lock(zk, path, { layout }).tryAcquire()).toBe(null)
    await other.delete(node)
    await (await new Lock(zk, path).acquire()).release()
  }
})

test('with the kazoo layout, nodes have the names that kazoo recognizes', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const options = { layout: 'kazoo' } as const
  await new Lock(zk, '/lock', options).acquire()
  await new ReadWriteLock(zk, '/read', options).read.acquire()
  await new ReadWriteLock(zk, '/write', options).write.acquire()
  await using latch = new LeaderLatch(zk, '/latch', options)
  await latch.whenLeading()
  const semaphore = new Semaphore(zk, '/semaphore', { permitsMax: 2, ...options })
  const held = await semaphore.acquire()
  expect(await namesIn(zk, '/lock', '/write', '/latch')).toEqual(Array(3).fill(expect.stringMatching(/__lock__0000000000$/)))
  expect(await namesIn(zk, '/read', '/semaphore')).toEqual([expect.stringMatching(/__rlock__0+$/), expect.any(String)])
  // Only a request that has to wait uses the lock.
  const waiting = semaphore.acquire({ permits: 2 })
  await until(async () => (await zk.exists('/semaphore-__lock__'))?.numChildren === 1)
  expect(await namesIn(zk, '/semaphore-__lock__')).toEqual([expect.stringMatching(/__lock__0000000000$/)])
  await held.release()
  await waiting
})

test.each(['kazoo', 'curator'] as const)(
  'directories are containers, unless the program has created them (%s)',
  async (layout) => {
    // Settings select our server also in the run against Apache's, which cannot report a node's type.
    await using world = await World.start({})
    const zk = await world.client()
    await new Lock(zk, '/lock', { layout }).acquire()
    await new ReadWriteLock(zk, '/read', { layout }).read.acquire()
    await new Semaphore(zk, '/waited', { permitsMax: 2, layout }).acquire()
    await new Semaphore(zk, '/tried', { permitsMax: 2, layout }).tryAcquire()
    await using latch = new LeaderLatch(zk, '/latch', { layout })
    await latch.whenLeading()
    await zk.create('/own', '')
    await new Lock(zk, '/own', { layout }).acquire()
    const paths = ['/lock', '/read', '/waited', '/tried', '/latch', '/own']
    expect(await Promise.all(paths.map((path) => zk.isContainer(path)))).toEqual(paths.map((path) => path !== '/own'))
  },
)

test('an unknown layout is refused, and the error lists the valid ones', async () => {
  await using world = await World.start()
  const zk = await world.client()
  expect(() => new Lock(zk, '/lock', { layout: 'java' as Layout })).toThrow(
    'the layout is "java"; it must be "curator" or "kazoo"',
  )
})

test("entries of kazoo's queue are ordered by priority together with ours", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new PriorityQueue(zk, '/queue')
  await queue.put('third', { priority: 200 })
  await zk.create('/queue/entries/entry-100-', 'second', { mode: 'persistent-sequential' })
  await queue.put('first', { priority: 1 })
  const taken: string[] = []
  for (let entry = await queue.poll(); entry !== null; entry = await queue.poll()) {
    taken.push(new TextDecoder().decode(entry.data))
    await entry.acknowledge()
  }
  expect(taken).toEqual(['first', 'second', 'third'])
})

async function namesIn(zk: ZooKeeper, ...paths: readonly string[]): Promise<string[]> {
  return (await Promise.all(paths.map((path) => zk.children(path)))).flat()
}
