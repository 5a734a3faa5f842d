import { expect, onTestFinished, test, vi } from 'vitest'
import { ProgressBoard, ProgressReporter } from '../../src/index.ts'
import { LatestValue } from '../../src/state/latest-value.ts'
import { until, World } from '../support/test-world.ts'

const PATH = '/import'

test("the board shows each living worker's last report, which disappears with the worker", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const observer = await world.client()
  const first = new ProgressReporter(zk, PATH, 'a')
  const second = new ProgressReporter(other, PATH, 'b')
  await using board = new ProgressBoard(observer, PATH)
  for (let done = 1; done <= 50; done += 1) first.report({ done, total: 50, message: `file ${done}` })
  second.report({ done: 3 })
  await Promise.all([first.flush(), second.flush()])
  await until(() => board.workers.get('a')?.done === 50 && board.workers.get('b')?.done === 3)
  expect(board.workers.get('a')).toMatchObject({ done: 50, total: 50, message: 'file 50' })
  expect(board.workers.get('b')).toMatchObject({ total: null, message: '' })
  expect(board.workers.get('a')?.reportedMs).toBeGreaterThan(0)
  await other.close()
  await until(() => board.workers.size === 1)
  await first.close()
  await until(() => board.workers.size === 0)
})

test('nodes that are not reports are left out', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await using reporter = new ProgressReporter(zk, PATH, 'a', { done: 1 })
  await reporter.flush()
  await zk.create(`${PATH}/x`, 'hello')
  await zk.create(`${PATH}/y`, '{"done":"much"}')
  await using board = new ProgressBoard(zk, PATH)
  expect([...(await board.ready()).keys()]).toEqual(['a'])
})

test('flush rejects if a report could not be written', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const reporter = new ProgressReporter(zk, PATH, 'a')
  await reporter.flush()
  await world.expire(zk)
  reporter.report({ done: 1 })
  await expect(reporter.flush()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
})

test('reports during an outage leave no waiting calls in memory, and the last one is written', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  await using reporter = new ProgressReporter(zk, PATH, 'a')
  await reporter.flush()
  const waits = vi.spyOn(LatestValue.prototype, 'values')
  onTestFinished(() => waits.mockRestore())
  world.proxy.block()
  world.proxy.cut()
  for (let done = 1; done <= 100; done += 1) reporter.report({ done })
  world.proxy.unblock()
  expect(waits.mock.calls.length).toBe(0)
  await reporter.flush()
  await using board = new ProgressBoard(zk, PATH)
  expect((await board.ready()).get('a')?.done).toBe(100)
})

test('flush rejects for a refused report, but not after a later one was written', async () => {
  await using world = await World.start()
  await using reporter = new ProgressReporter(await world.client(), PATH, 'a')
  await reporter.flush()
  reporter.report({ done: 1, message: 'x'.repeat(2_000_000) })
  await expect(reporter.flush()).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
  reporter.report({ done: 2 })
  await expect(reporter.flush()).resolves.toBeUndefined()
})
