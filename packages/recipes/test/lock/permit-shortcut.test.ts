// The round trips of a semaphore, and the cases in which its shortcut must not count.

import { expect, test } from 'vitest'
import { Semaphore } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'
import { traced } from '../support/trips.ts'

const PATH = '/semaphore'

test.each([
  ['curator', 'acquire', 1],
  ['curator', 'acquire', 3],
  ['curator', 'tryAcquire', 1],
  ['kazoo', 'acquire', 1],
  ['kazoo', 'tryAcquire', 3],
] as const)('free permits take one round trip (%s, %s, %i)', async (layout, method, permits) => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const semaphore = new Semaphore(zk, PATH, { permitsMax: 3, layout })
  await semaphore.withLock(() => undefined)
  const lastRead = layout === 'kazoo' ? 'exists' : 'getChildren2'
  expect(await trips.of(() => semaphore[method]({ permits }))).toEqual([
    `${'create '.repeat(permits)}getChildren exists ${lastRead}`,
  ])
  expect(await semaphore.permitsTaken()).toBe(permits)
})

test('a burst beyond the limit gets all free permits without the wait queue, and the others in order', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  const semaphore = new Semaphore(zk, PATH, { permitsMax: 5 })
  await semaphore.withLock(() => undefined)
  const calls = Array.from({ length: 8 }, () => semaphore.acquire())
  const free = await Promise.all(calls.slice(0, 5))
  await until(async () => (await zk.exists(`${PATH}/locks`))?.numChildren === 3)
  expect((await zk.exists(`${PATH}/locks`))?.cversion).toBe(3)
  await Promise.all(free.map((lease) => lease.release()))
  const tokens = (await Promise.all(calls)).map(({ fencingToken }) => Number(fencingToken))
  expect(tokens).toEqual(tokens.toSorted((one, other) => one - other))
})

test('a free permit is left to a waiter that needs two', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  const other = await world.client()
  const held = await new Semaphore(zk, PATH, { permitsMax: 2 }).acquire()
  const waiting = new Semaphore(zk, PATH, { permitsMax: 2 }).acquire({ permits: 2 })
  await until(
    async () => (await zk.exists(`${PATH}/locks`))?.numChildren === 1 && (await zk.children(`${PATH}/leases`)).length === 1,
  )
  expect(await new Semaphore(other, PATH, { permitsMax: 2 }).tryAcquire()).toBe(null)
  expect(await other.getEphemerals()).toEqual([])
  await held.release()
  await waiting
})

test('a client that had to wait skips the shortcut, until a request passes without waiting', async () => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  await zk.create(`${PATH}/locks`, '', { withParents: true })
  const use = () => new Semaphore(zk, PATH, { permitsMax: 1 }).withLock(() => undefined)
  const held = await new Semaphore(await world.client(), PATH, { permitsMax: 1 }).acquire()
  expect(await new Semaphore(zk, PATH, { permitsMax: 1 }).tryAcquire()).toBe(null)
  await held.release()
  expect((await trips.of(use))[0]).toBe('create getChildren')
  expect(await trips.of(use)).toEqual(['create getChildren exists getChildren2', 'delete'])
})
