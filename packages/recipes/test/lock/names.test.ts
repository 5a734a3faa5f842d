import { decodeText, silentLogger, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { withQueueFallback } from '../../../../tests/support/queue-fallback.ts'
import {
  FifoQueue,
  LeaderLatch,
  LeaderObserver,
  LeaderSelector,
  Lock,
  MultiLock,
  Partitioner,
  ReadWriteLock,
  ReentrantLock,
  Semaphore,
  ServiceRegistry,
} from '../../src/index.ts'
import { World } from '../support/world.ts'

const PATIENT = { timeout: 20_000 }

async function nodesBelow(zk: ZooKeeper, path: string): Promise<[path: string, data: string][]> {
  const below = await Promise.all((await zk.children(path)).map((name) => nodesBelow(zk, `${path}/${name}`)))
  return [[path, decodeText((await zk.get(path)).data)], ...below.flat()]
}

test.each([
  ['billing-7f9c', undefined, 'billing-7f9c'],
  ['billing-7f9c', 'own', 'own'],
  ['billing-7f9c', '', ''],
  [undefined, undefined, ''],
])('with the name %s and the data %j, the nodes of locks and elections hold %j', async (name, data, expected) => {
  await using world = await World.start()
  const zk = (await world.client(name === undefined ? {} : { name })).at('/app')
  const [options, candidate] = data === undefined ? [{}, {}] : [{ data }, { id: data }]
  const readWrite = new ReadWriteLock(zk, '/rw', options)
  await using latch = new LeaderLatch(zk, '/latch', candidate)
  const leases = [
    await new Lock(zk, '/lock', options).acquire(),
    await new Lock(zk, '/kazoo', { ...options, layout: 'kazoo' }).acquire(),
    await new ReentrantLock(zk, '/reentrant', options).acquire('owner'),
    await readWrite.downgrade(await readWrite.write.acquire()),
    await new Semaphore(zk, '/semaphore', { ...options, permitsMax: 2 }).acquire(),
    await latch.whenLeading(),
  ]
  const texts = await Promise.all(leases.map(async ({ path }) => decodeText((await zk.get(path)).data)))
  const selector = new LeaderSelector(zk, '/selector', candidate)
  await selector.run(async () => void texts.push((await new LeaderObserver(zk, '/selector').leader())?.id ?? '?'), {
    termsMax: 1,
  })
  expect(texts).toEqual(Array(7).fill(expected))
  expect([latch.id, selector.id]).toEqual([data ?? '', data ?? ''])
})

test('replicas with one name stay apart: it is in no node name or id, and follows the unique mark of a claim', async () => {
  await using world = await World.start()
  const replicas = [await world.client({ name: 'replica' }), await world.client({ name: 'replica' })] as const
  const stop = new AbortController()
  const owned = new Set<string>()
  const runs = replicas.map((zk) =>
    new Partitioner(zk, '/app/shards', ['a', 'b']).run(() => void owned.add(`${zk.sessionId}`), { signal: stop.signal }),
  )
  await vi.waitFor(() => expect(owned.size).toBe(2), PATIENT)
  for (const zk of replicas) {
    await new ServiceRegistry(zk, '/app/services').register('api', { address: 'host', port: 1, payload: null })
    const queue = new FifoQueue(zk, '/app/queue')
    await queue.put('job')
    await queue.take()
  }
  // Only the fallback has a node for an idle worker.
  const idle = new FifoQueue(withQueueFallback(replicas[0]), '/app/queue').take({ signal: stop.signal }).catch(() => undefined)
  await vi.waitFor(async () => expect(await replicas[0].children('/app/queue/waiting')).toHaveLength(1), PATIENT)
  const nodes = await vi.waitFor(() => nodesBelow(replicas[0], '/app'), PATIENT)
  expect(nodes.filter(([path]) => /\/(members|api|taken)\/./.test(path))).toHaveLength(6)
  // A shard's lock has the name as its data, like any lock, and may be held at this moment.
  const named = nodes.filter(([path, text]) => path.includes('replica') || (text.includes('replica') && !path.includes('-lock-')))
  const claim = [expect.stringMatching(/\/taken\/(?!.*replica)/), expect.stringMatching(/^[\da-f-]{36} replica$/)]
  expect([named, new Set(named.map(([, text]) => text)).size]).toEqual([[claim, claim], 2])
  stop.abort()
  await Promise.all([...runs, idle])
})

/** On a slow machine a deadline can pass before the client has seen the wait queue, so it grows until the error describes it. */
async function deadlineError(acquire: (options: { deadlineMs: number }) => Promise<unknown>): Promise<ZooKeeperError> {
  for (let deadlineMs = 50; ; deadlineMs *= 2) {
    const error = (await acquire({ deadlineMs }).catch((thrown: unknown) => thrown)) as ZooKeeperError
    expect([error.constructor, error.code]).toEqual([ZooKeeperError, 'TIMEOUT'])
    if (error.message.includes('as last seen') || deadlineMs > 5000) return error
  }
}

test('the error of a deadline names the head of the wait queue, and counts the waiters without the readers that hold', async () => {
  await using world = await World.start()
  const zk = await world.client({ logger: silentLogger })
  const lock = new ReadWriteLock(zk, '/b')
  const head = await lock.read.acquire()
  await lock.read.acquire()
  lock.write.acquire().catch(() => undefined)
  await vi.waitFor(async () => expect(await zk.children('/b')).toHaveLength(3), PATIENT)
  const ways = [
    (options) => lock.read.acquire(options),
    (options) => new Lock(zk, '/b').acquire(options),
    (options) => new ReentrantLock(zk, '/b').acquire('owner', options),
    (options) => MultiLock.of(zk, ['/a', '/b']).acquire(options),
  ] satisfies Parameters<typeof deadlineError>[0][]
  for (const acquire of ways) {
    const ending = `its deadline has passed; as last seen, ${head.path} was at the head of the line, with 2 waiters`
    await vi.waitFor(async () => expect((await deadlineError(acquire)).message).toContain(ending), PATIENT)
  }
})

test('the deadline of a semaphore names the oldest permit, or the first request for the callers behind that', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const semaphore = new Semaphore(zk, '/s', { permitsMax: 2 })
  const oldest = await semaphore.acquire()
  await semaphore.acquire()
  const message = async (): Promise<string> => (await deadlineError((options) => semaphore.acquire(options))).message
  await vi.waitFor(
    async () => expect(await message()).toContain(`${oldest.path} was at the head of the line, with 1 waiter`),
    PATIENT,
  )
  semaphore.acquire().catch(() => undefined)
  await vi.waitFor(
    async () => expect(await message()).toMatch(/\/s\/locks\/\S+ was at the head of the line, with 2 waiters$/),
    PATIENT,
  )
})
