// A request or reply above a size limit fails its own call with an error that names the limit. Nothing repeats it for ever.

import { retries, silentLogger, type ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { Opcode, World } from '../../../packages/recipes/test/support/world.ts'
import { withQueueFallback } from '../../support/queue-fallback.ts'

const LIMIT = 20_000
const LARGE = 'x'.repeat(LIMIT)

function countLosses(zk: ZooKeeper): () => number {
  let count = 0
  zk.on('state', ({ state }) => (count += Number(state === 'suspended')))
  return () => count
}

describe.each([
  ['by default', {}, {}],
  ['without retryWrites', {}, { retryWrites: false }],
  ['on a server without outcomes', { 'history.resumeSizeInKb': 0 }, {}],
  ['in a local session', { localSessionsEnabled: true, localSessionsUpgradingEnabled: true }, {}],
])("a write above the server's limit is not sent %s", (_, settings, options) => {
  test.each<(zk: ZooKeeper) => Promise<unknown>>([
    (zk) => zk.create('/a', LARGE),
    (zk) => zk.put('/a', LARGE, { retry: retries.forever }),
    (zk) => zk.transaction().create('/a', LARGE).commit(),
    (zk) => new recipes.FifoQueue(zk, '/a').put(LARGE),
    (zk) => new recipes.Configuration(zk, '/a', recipes.textCodec).publish(LARGE),
    (zk) => new recipes.Lock(zk, '/a', { data: LARGE }).acquire(),
  ])('%s', async (write) => {
    await using world = await World.start({ 'jute.maxbuffer': LIMIT, ...settings })
    const zk = await world.client(options)
    const losses = countLosses(zk)
    const message = expect.stringContaining(`accepts ${LIMIT} (jute.maxbuffer)`)
    await expect(write(zk)).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE', message })
    expect([await zk.exists('/none'), losses()]).toEqual([null, 0])
  })
})

test("a write of exactly the server's limit is sent", async () => {
  await using world = await World.start({ 'jute.maxbuffer': LIMIT })
  const zk = await world.client()
  await zk.create('/a')
  // The header, the path with its length, the length of the data, and the version.
  const size = LIMIT - (8 + 6 + 4 + 4)
  await zk.set('/a', new Uint8Array(size))
  await expect(zk.set('/a', new Uint8Array(size + 1))).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
})

test('jobs that fit one by one are added, although their batch does not fit', async () => {
  await using world = await World.start({ 'jute.maxbuffer': 4_096 })
  const queue = new recipes.FifoQueue(await world.client(), '/jobs')
  await Promise.all(Array.from({ length: 8 }, () => queue.put(new Uint8Array(2_000))))
  expect(await queue.size()).toBe(8)
})

// The proxy stands for a server that reports no limit, and drops the connection instead.
test.each([true, false])(
  'put gives up after five connections ended on its write, and names its size (retryWrites %s)',
  async (retryWrites) => {
    await using world = await World.start({})
    world.proxy.requestBytesMax = LIMIT
    const zk = await world.proxied({ retryWrites })
    const losses = countLosses(zk)
    const queue = new recipes.FifoQueue(zk, '/jobs')
    await queue.put('first')
    const message = expect.stringContaining(`5 connections in a row ended on a write with ${LIMIT} bytes`)
    await expect(queue.put(LARGE)).rejects.toMatchObject({ code: 'CONNECTION_LOSS', message })
    await queue.put('last')
    expect([await queue.size(), losses()]).toEqual([2, 5])
  },
)

test.each([
  [LIMIT, 4, 'reports no limit', false],
  [100, 7, 'reports no limit', false],
  [LIMIT, 7, 'reports its limit', false],
  [LIMIT, 7, 'reports its limit', true],
])(
  'a put of %i bytes outlasts %i lost connections to a server that %s (retryWrites %s)',
  async (size, lossCount, server, retryWrites) => {
    await using world = await World.start({})
    if (server === 'reports no limit') world.proxy.requestBytesMax = 2 * LIMIT
    const queue = new recipes.FifoQueue(await world.proxied({ retryWrites }), '/jobs')
    await queue.put('first')
    const putting = queue.put(new Uint8Array(size))
    for (let count = 0; count < lossCount; count++) await world.proxy.loseRequest(Opcode.multi)
    await putting
    expect(await queue.size()).toBe(2)
  },
)

/** Puts jobs that share one batch and a later job, and expects each in the queue once and in order. */
async function expectBatchAddedOnce(world: World, retryWrites: boolean, planLosses: () => unknown): Promise<void> {
  const queue = new recipes.FifoQueue(await world.proxied({ retryWrites }), '/jobs')
  const jobs = Array.from({ length: 22 }, (_, index) => String(index).padEnd(100))
  await queue.put('first')
  planLosses()
  const paths = await Promise.all(jobs.map((job) => queue.put(job)))
  paths.push(await queue.put('last'))
  const reader = await world.client()
  expect(await Promise.all(paths.map(async (path) => (await reader.get(path ?? '')).text()))).toEqual([...jobs, 'last'])
  expect(await queue.size()).toBe(jobs.length + 2)
  expect(paths.map((path) => path?.slice(-10))).toEqual(paths.map((_, index) => String(index + 1).padStart(10, '0')))
}

test.each([true, false])(
  'small jobs are added although their batch exceeds an unreported limit (retryWrites %s)',
  async (retryWrites) => {
    await using world = await World.start({})
    world.proxy.requestBytesMax = 2_000
    await expectBatchAddedOnce(world, retryWrites, () => undefined)
  },
)

// Each letter is a transaction whose request (q) or reply (r) is lost. The sixth is the one that settles the batch's outcome.
test.each(['qqqqq', 'qqqqr', 'rqqqq', 'qqqqqr', 'qqqqrr', 'qqqqqq', 'qqqqqrr'])(
  'a batch is added once after the losses %s',
  async (losses) => {
    await using world = await World.start({})
    const { proxy } = world
    proxy.requestBytesMax = LIMIT
    await expectBatchAddedOnce(world, false, () => {
      // The first job has a transaction of its own, and the others gather behind it.
      for (const [index, loss] of losses.split('').entries())
        void proxy[loss === 'q' ? 'loseRequest' : 'loseReplyTo'](Opcode.multi, index === 0 ? 1 : 0)
    })
  },
)

test.each<(zk: ZooKeeper) => Promise<unknown>>([
  (zk) => zk.get('/a', { retry: retries.forever }),
  (zk) => zk.children('/a', { retry: retries.forever }),
  (zk) => zk.delete('/a', { recursive: true, retry: retries.forever }),
  (zk) => zk.observe('/a')[Symbol.asyncIterator]().next(),
  (zk) => new recipes.NodeCache(zk, '/a').ready(),
  (zk) => new recipes.ChildrenCache(zk, '/a').ready(),
  (zk) => new recipes.TreeCache(zk, '/a').ready(),
  (zk) => new recipes.Configuration(zk, '/a', recipes.textCodec).read(),
  (zk) => new recipes.Group(zk, '/a').members(),
  (zk) => new recipes.Lock(zk, '/a').acquire(),
  (zk) => new recipes.LeaderSelector(zk, '/a').run(() => undefined),
  (zk) => new recipes.FifoQueue(withQueueFallback(zk), '/a').take(),
  (zk) => new recipes.FifoQueue(withQueueFallback(zk), '/a').process(() => undefined),
])('a reply above maxReplyBytes rejects %s', async (read) => {
  await using world = await World.start({})
  const writer = await world.client()
  await writer.create('/a', LARGE + LARGE)
  await writer.create('/a/entries')
  for (const directory of ['/a', '/a/entries']) for (const name of 'ab') await writer.create(`${directory}/${name}${LARGE}`)
  const zk = await world.client({ maxReplyBytes: LIMIT, logger: silentLogger })
  const message = expect.stringContaining(`maxReplyBytes is ${LIMIT}`)
  await expect(read(zk)).rejects.toMatchObject({ code: 'REPLY_TOO_LARGE', isRetryable: false, message })
})

test.each<(zk: ZooKeeper) => Promise<unknown>>([
  (zk) => zk.create('/large', new Uint8Array(2_000)),
  (zk) => zk.put('/', '', { mode: 'persistent' }),
])('without retryWrites, a call that is held back fails with the one before it, and so do later calls: %s', async (held) => {
  await using world = await World.start({})
  const zk = await world.proxied({ retryWrites: false })
  const losing = world.proxy.loseRequest(Opcode.delete)
  const results = await Promise.allSettled([zk.delete('/first'), held(zk), zk.create('/ready')])
  await losing
  expect(results).toMatchObject(Array.from({ length: 3 }, () => ({ reason: { code: 'CONNECTION_LOSS' } })))
  expect(await zk.exists('/ready')).toBeNull()
})

test('a lock whose create lost its reply leaves no node, although the listing is too large', async () => {
  await using world = await World.start({})
  const zk = await world.client({ maxReplyBytes: LIMIT })
  const owner = await world.client()
  await owner.create(`/lock/${LARGE}`, '', { withParents: true })
  // The first call's listing ends the connection before the second call has its reply.
  const results = await Promise.allSettled([0, 1].map(() => new recipes.Lock(zk, '/lock').acquire()))
  expect(results).toMatchObject([0, 1].map(() => ({ reason: { code: 'REPLY_TOO_LARGE' } })))
  await expect.poll(async () => (await owner.children('/lock')).length, { timeout: 20_000 }).toBe(1)
})
