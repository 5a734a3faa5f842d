// The stack traces of failed calls, of both client and recipes.

import { isZooKeeperError, retries, type ZooKeeper, type ZooKeeperError } from '@tskeeper/client'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import {
  AtomicCounter,
  Barrier,
  Configuration,
  DoubleBarrier,
  FifoQueue,
  Group,
  Lock,
  Semaphore,
  textCodec,
  UniqueIds,
} from '../src/index.ts'
import { World } from './support/test-world.ts'

let world: World
let zk: ZooKeeper
let other: ZooKeeper

beforeAll(async () => {
  world = await World.start({})
  ;[zk, other] = await Promise.all([world.client(), world.client()])
  await zk.create('/taken')
  await zk.create('/secret', '', { acl: [{ scheme: 'digest', id: 'nobody:x', perms: 31 }] })
  await new Lock(other, '/held').acquire()
})
afterAll(() => world[Symbol.asyncDispose]())

async function errorOf(call: () => Promise<unknown>): Promise<ZooKeeperError> {
  try {
    await call()
  } catch (error) {
    if (isZooKeeperError(error)) return error
  }
  throw new Error('the call did not reject with a ZooKeeperError')
}

const SOON = { deadlineMs: 1 }

test.each<[name: string, code: string, call: () => Promise<unknown>]>([
  ['get', 'NO_NODE', () => zk.get('/missing')],
  ['get with retries', 'NO_NODE', () => zk.get('/missing', { retry: retries.bounded({ attemptsMax: 2 }) })],
  ['get in Promise.all', 'NO_NODE', () => Promise.all([zk.get('/missing'), zk.get('/taken')])],
  ['get', 'ABORTED', () => zk.get('/taken', { signal: AbortSignal.abort() })],
  ['getOrNull', 'NO_AUTH', () => zk.getOrNull('/secret')],
  ['create', 'NODE_EXISTS', () => zk.create('/taken')],
  ['a protected create', 'NO_NODE', () => zk.create('/missing/a', '', { mode: 'ephemeral', protected: true })],
  ['set', 'BAD_VERSION', () => zk.set('/taken', '', { version: 7 })],
  ['a recursive delete', 'NO_NODE', () => zk.delete('/missing', { recursive: true })],
  ['a transaction', 'BAD_VERSION', () => zk.transaction().check('/taken', 7).commit()],
  ['observe', 'NO_AUTH', () => zk.observe('/secret')[Symbol.asyncIterator]().next()],
  ['a lock', 'TIMEOUT', () => new Lock(zk, '/held').acquire(SOON)],
  ['a lock', 'NO_AUTH', () => new Lock(zk, '/secret').withLock(() => {}, { deadlineMs: 60_000 })],
  ['a queue', 'TIMEOUT', () => new FifoQueue(zk, '/empty').take(SOON)],
  ['a counter', 'NO_AUTH', () => new AtomicCounter(zk, '/secret').increment()],
  ['a subscription', 'TIMEOUT', () => new Configuration(zk, '/unset', textCodec).subscribe().ready(SOON)],
])('%s that fails with %s shows the awaiting function', async (_, code, call) => {
  const error = await errorOf(call)
  expect(error.code).toBe(code)
  expect(error.stack).toContain(error.message)
  expect(error.stack).toMatch(/at (async )?errorOf/)
})

test.each<[name: string, call: (client: ZooKeeper, options: { signal?: AbortSignal }) => Promise<unknown>]>([
  [
    'get',
    function caller(client, options) {
      return client.get('/taken', options)
    },
  ],
  [
    'set',
    function caller(client, options) {
      return client.set('/taken', '', options)
    },
  ],
])('%s that fails at once shows its caller, although nothing awaits it', async (_, call) => {
  const closed = await world.client()
  await closed.close()
  const outcomes = await Promise.allSettled([call(closed, {}), call(zk, { signal: AbortSignal.abort() })])
  const stack = expect.stringContaining('at caller')
  expect(outcomes).toMatchObject([{ reason: { code: 'CLOSED', stack } }, { reason: { code: 'ABORTED', stack } }])
})

test("an error from the program's callback keeps its frames", async () => {
  async function protectedWork(): Promise<void> {
    await zk.get('/missing')
  }
  expect((await errorOf(() => new Lock(zk, '/free').withLock(protectedWork))).stack).toMatch(/protectedWork.*errorOf/s)
})

test('a frozen error passes unchanged', async () => {
  const frozen = Object.freeze(await errorOf(() => zk.get('/missing')))
  await expect(new Lock(zk, '/free').withLock(() => Promise.reject(frozen))).rejects.toBe(frozen)
})

test('failures and successes settle in the order of their calls', async () => {
  const paths = ['/missing', '/taken', '/secret', '/']
  const settled: string[] = []
  await Promise.allSettled(paths.map((path) => zk.get(path).finally(() => settled.push(path))))
  expect(settled).toEqual(paths)
})

test.each<[name: string, call: (client: ZooKeeper) => Promise<unknown>]>([
  ['getOrNull', (client) => client.getOrNull('/missing')],
  ['put', (client) => client.put('/put/a/b', '', { withParents: true })],
  ['a lock', (client) => new Lock(client, '/locks/a/b').withLock(() => {})],
  ['a semaphore', (client) => new Semaphore(client, '/semaphores/a', { permitsMax: 1 }).withLock(() => {})],
  ['a counter', (client) => new AtomicCounter(client, '/counters/a').increment()],
  ['unique ids', (client) => new UniqueIds(client, '/ids/a').nextNumber()],
  ['a barrier', (client) => new Barrier(client, '/barriers/a').shut()],
  ['a double barrier', async (client) => (await new DoubleBarrier(client, '/rounds/a', { participants: 2 }).enter()).leave()],
  ['a group', (client) => new Group(client, '/groups/a').members()],
  [
    'a queue',
    async (client) => {
      const queue = new FifoQueue(client, '/queues/a')
      await queue.put('job')
      await (await queue.take()).acknowledge()
    },
  ],
])('two clients that race for new nodes capture no stack trace: %s', async (_, call) => {
  const capture = vi.spyOn(Error, 'captureStackTrace')
  onTestFinished(() => capture.mockRestore())
  await Promise.all([zk, other].map(call))
  expect(capture.mock.calls.map(([error]) => error).filter((error) => isZooKeeperError(error))).toEqual([])
})

test('an error that no call rejects with has no frames', async () => {
  const [result] = await zk.multiRead([{ type: 'get', path: '/missing' }])
  expect(result).toMatchObject({ error: { code: 'NO_NODE', stack: expect.not.stringContaining('  at ') } })
  expect(new Error('of the program').stack).toContain('  at ')
})
