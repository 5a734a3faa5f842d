// A waiting request exchanges its turn for permits in one transaction.

import type { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { Semaphore } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'
import { traced } from '../support/trips.ts'

const semaphoreOf = (zk: ZooKeeper, data = '') => new Semaphore(zk, '/semaphore', { permitsMax: 4, data })

async function untilWaiting(zk: ZooKeeper, count: number): Promise<void> {
  await until(async () => (await zk.exists('/semaphore/locks'))?.numChildren === count)
  await until(async () => (await zk.children('/semaphore/leases')).length === 4)
}

const LOSSES = [false, true].flatMap((retryWrites) =>
  (['loseRequest', 'loseReplyTo'] as const).map((lose) => ({ retryWrites, lose })),
)

test.each(LOSSES)('the permits are created once with %o', async ({ retryWrites, lose }) => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites })
  const other = await world.client()
  const held = await semaphoreOf(other).acquire({ permits: 4 })
  const waiting = Promise.all([semaphoreOf(zk).acquire({ permits: 2 }), semaphoreOf(zk).acquire()])
  await untilWaiting(other, 2)
  const [, , [, single]] = await Promise.all([world.proxy[lose](Opcode.multi), held.release(), waiting])
  expect(await zk.children('/semaphore/leases')).toHaveLength(3)
  expect(await zk.children('/semaphore/locks')).toEqual([])
  expect(await zk.exists(single.path)).toMatchObject({ czxid: single.fencingToken })
})

test('a turn that was deleted unnoticed grants nothing', async () => {
  await using world = await World.start({})
  const [zk] = await traced(world)
  const other = await world.client()
  const held = await semaphoreOf(other).acquire({ permits: 4 })
  const waiting = semaphoreOf(zk).acquire()
  await untilWaiting(other, 1)
  await until(async () => (await world.watchCount()) > 0)
  const [turn] = await other.children('/semaphore/locks')
  await other.transaction().delete(`/semaphore/locks/${turn}`).create('/semaphore/locks/rival-lock-0000000000').commit()
  await held.release()
  await until(async () => (await other.children('/semaphore/locks')).length === 2)
  expect(await other.children('/semaphore/leases')).toEqual([])
  await other.delete('/semaphore/locks/rival-lock-0000000000')
  expect((await waiting).signal.aborted).toBe(false)
})

test('permits that exceed the limit of one request are granted', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const held = await semaphoreOf(zk).acquire({ permits: 4 })
  const waiting = semaphoreOf(zk, 'x'.repeat(300_000)).acquire({ permits: 4 })
  await untilWaiting(zk, 1)
  await held.release()
  await waiting
  expect(await zk.children('/semaphore/leases')).toHaveLength(4)
})

test("a client's neighbouring requests do not watch each other, and send their transactions in one round trip", async () => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const other = await world.client()
  await semaphoreOf(other).acquire({ permits: 4 })
  const waiting = Array.from({ length: 4 }, () => semaphoreOf(zk).acquire())
  await untilWaiting(other, 4)
  await zk.sync()
  await Promise.all([other.close(), ...waiting])
  expect(trips.list.flat()).not.toContain('getData')
  expect(trips.list).toContainEqual(['multi', 'multi', 'multi', 'multi'])
})
