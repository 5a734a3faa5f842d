import { expect, test, vi } from 'vitest'
import { promiseWaiterCount, raceWithSignal, unlessAborted } from '../../src/session/cancellation.ts'
import { watchExistence, watchNode } from '../../src/session/shared-watch.ts'
import { latch, World } from '../support/test-world.ts'

test('waits that end early leave one callback on a pending promise', async () => {
  const { opened, open } = latch()
  const then = vi.spyOn(opened, 'then')
  await expect(unlessAborted(AbortSignal.abort('stop'), opened)).rejects.toBe('stop')
  await raceWithSignal(null, [opened, Promise.resolve()])
  expect(promiseWaiterCount(opened)).toBe(0)
  const waiting = raceWithSignal(null, [opened])
  expect([promiseWaiterCount(opened), then.mock.calls.length]).toEqual([1, 1])
  open()
  await waiting
})

test('a cancelled read of a missing node leaves no callback behind', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const get = vi.spyOn(zk, 'get')
  const stop = new AbortController()
  const watching = watchNode(zk, '/claim', stop.signal)
  stop.abort('stop')
  await expect(watching).rejects.toBe('stop')
  await zk.exists('/')
  await zk.exists('/')
  await watchNode(zk, '/claim', null)
  expect(new Set(get.mock.calls.map(([, options]) => options?.watch)).size).toBe(2)
})

test('abandoned watches are removed from the server, but not those of the program or of a waiting caller', async () => {
  await using world = await World.start()
  const root = await world.client()
  await root.create('/view')
  const zk = root.at('/view')
  const own = latch()
  await zk.exists('/0', { watch: own.open })
  const waiting = raceWithSignal(null, [(await watchExistence(zk, '/1', null)).changed])
  for (let index = 0; index < 40; index += 1) {
    const stop = new AbortController()
    const { changed } = await watchExistence(zk, `/${index}`, stop.signal)
    if (index % 2 === 0) await raceWithSignal(null, [changed, Promise.resolve()])
    else stop.abort()
  }
  for (const path of ['/2', '/3']) await expect(zk.removeWatches(path)).rejects.toMatchObject({ code: 'NO_WATCHER' })
  await Promise.all([zk.create('/0'), own.opened, zk.removeWatches('/1'), waiting])
})
