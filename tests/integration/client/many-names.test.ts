// A program may use a recipe for each order or customer. Nothing but stored values and bounded caches may stay of those names.
//
// The server is a process of its own, so a name in this process's heap is one that the client has kept. TSKEEPER_NAMES sets the
// number of names for each recipe, for example to 100000. TSKEEPER_SHARD=I/N selects the I-th of N parts of the recipes.

import { text } from 'node:stream/consumers'
import { getHeapSnapshot } from 'node:v8'
import { connect, isZooKeeperError, OPEN_ACL, silentLogger, type ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { itemsOfShard } from '../../../packages/simulator/src/cli/shard.ts'
import { RECIPE_TABLE } from '../../support/recipe-table/recipe-table.ts'
import { fourLetterWord, removeServerDirectory, type ServerProcess, startServer } from '../../support/server-process.ts'

const NAMES = Number(process.env['TSKEEPER_NAMES'] ?? 120)
const AT_ONCE = NAMES < 10_000 ? 8 : 64
/** A client keeps receipts in this many queues. */
const RECEIPTS_MAX = 64
/** A client remembers this many semaphores as contended. */
const CONTENDED_MAX = 1_000
/** A client removes abandoned watches from time to time, and less often the more watches are in use. */
const WATCHES_MAX = 16 + 4 * AT_ONCE
const SETTLED = { timeout: 20_000 + NAMES, interval: 20 }
const SNAPSHOT = { timeout: 300_000 + 20 * NAMES }
const HERE = { address: '10.0.0.7', port: 8080, payload: null }

vi.setConfig({ testTimeout: 60_000 + 20 * NAMES })

type Use = (zk: ZooKeeper, path: string, index: number) => Promise<unknown>

/** Ends a wait after a number of round trips that depends on `index`, so that each step of the call gets cancelled. */
async function giveUp(
  zk: ZooKeeper,
  index: number,
  wait: (options: { signal: AbortSignal }) => Promise<unknown>,
  stepsMax = 10,
): Promise<void> {
  const stop = new AbortController()
  const waiting = wait({ signal: stop.signal }).catch(
    (error: unknown) => isZooKeeperError(error, 'ABORTED') || Promise.reject(error),
  )
  for (let left = index % stepsMax; left > 0; left--) await zk.exists('/')
  stop.abort()
  await waiting
}

function locking(make: (zk: ZooKeeper, path: string) => Pick<recipes.Lock, 'acquire'>): Use {
  return async (zk, path, index) => {
    await using _ = index % 3 === 0 ? await make(zk, path).acquire() : null
    await giveUp(zk, index, async (options) => (await make(zk, path).acquire(options)).release())
  }
}

function viewing(
  make: (zk: ZooKeeper, path: string) => AsyncDisposable & { ready(options: recipes.WaitOptions): Promise<unknown> },
): Use {
  return async (zk, path, index) => {
    await using view = make(zk, path)
    await giveUp(zk, index, (options) => view.ready(options))
  }
}

function queueing<Queue extends Pick<recipes.FifoQueue, 'process'>>(
  make: (zk: ZooKeeper, path: string) => Queue,
  put: (queue: Queue) => Promise<unknown>,
): Use {
  return async (zk, path, index) => {
    await giveUp(zk, index, (options) => make(zk, `${path}-idle`).process(() => undefined, options), 20)
    const queue = make(zk, path)
    await put(queue)
    await once((stop, options) => queue.process(stop, options))
  }
}

function once(run: (stop: () => void, options: { signal: AbortSignal }) => Promise<unknown>): Promise<unknown> {
  const stop = new AbortController()
  return run(() => stop.abort(), { signal: stop.signal })
}

async function first(changes: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of changes) break
}

/** A use that stores a value also deletes it, which fails if the recipe has left a child below it. */
const USES: Readonly<Record<string, Use>> = {
  async AtomicCounter(zk, path) {
    const counter = new recipes.AtomicCounter(zk, path)
    await counter.increment()
    await counter.close()
    await zk.delete(path)
  },
  async AtomicValue(zk, path) {
    const value = new recipes.AtomicValue(zk, path, { codec: recipes.textCodec, initial: '' })
    await value.update(() => 'new')
    await value.close()
    await zk.delete(path)
  },
  async Barrier(zk, path, index) {
    const barrier = new recipes.Barrier(zk, path)
    await barrier.shut()
    await giveUp(zk, index, (options) => barrier.wait(options))
    await barrier.open()
    await barrier.wait()
  },
  ChildrenCache: viewing((zk, path) => new recipes.ChildrenCache(zk, path)),
  async Configuration(zk, path, index) {
    const configuration = new recipes.Configuration(zk, path, recipes.textCodec)
    await configuration.publish('value')
    await viewing(() => configuration.subscribe())(zk, path, index)
    await zk.delete(path)
  },
  DelayQueue: queueing(
    (zk, path) => new recipes.DelayQueue(zk, path),
    (queue) => queue.put('job', { delayMs: 1 }),
  ),
  async DoubleBarrier(zk, path, index) {
    const enter = (options = {}) => new recipes.DoubleBarrier(zk, path, { participants: 2 }).enter(options)
    if (index % 3 === 0) await Promise.all([1, 2].map(async () => (await enter()).leave()))
    else await giveUp(zk, index, enter)
  },
  FifoQueue: queueing(
    (zk, path) => new recipes.FifoQueue(zk, path),
    (queue) => queue.put('job', { deduplicationKey: 'key' }),
  ),
  async Group(zk, path, index) {
    await giveUp(zk, index, async (options) =>
      (await new recipes.Group(zk, `${path}-left/inner`).join('me', '', options)).close(),
    )
    const group = new recipes.Group(zk, path)
    await using _ = await group.join('me')
    await first(group.changes())
  },
  async LeaderLatch(zk, path, index) {
    await using latch = new recipes.LeaderLatch(zk, path)
    await giveUp(zk, index, (options) => latch.whenLeading(options))
  },
  LeaderObserver: (zk, path, index) =>
    first(new recipes.LeaderObserver(zk, path, index % 2 === 0 ? {} : { acl: OPEN_ACL }).changes()),
  LeaderSelector: (zk, path) => new recipes.LeaderSelector(zk, path).run(() => undefined, { termsMax: 1 }),
  Lock: locking((zk, path) => new recipes.Lock(zk, path)),
  MaintainedNode: viewing((zk, path) => new recipes.MaintainedNode(zk, path)),
  MultiLock: locking((zk, path) => recipes.MultiLock.of(zk, [`${path}/a`, `${path}/b`])),
  async NameRegistry(zk, path) {
    const names = new recipes.NameRegistry(zk, path)
    await using _ = await names.bind('name', 'address')
    await names.resolve('name')
  },
  NodeCache: viewing((zk, path) => new recipes.NodeCache(zk, path)),
  Partitioner: (zk, path) => once((stop, options) => new recipes.Partitioner(zk, path, ['a']).run(stop, options)),
  PriorityQueue: queueing(
    (zk, path) => new recipes.PriorityQueue(zk, path),
    (queue) => queue.put('job', { priority: 1 }),
  ),
  ProgressBoard: viewing((zk, path) => new recipes.ProgressBoard(zk, path)),
  async ProgressReporter(zk, path) {
    await using reporter = new recipes.ProgressReporter(zk, path, 'me')
    await reporter.flush()
  },
  async ReadWriteLock(zk, path) {
    const lock = new recipes.ReadWriteLock(zk, path)
    await (await lock.downgrade(await lock.write.acquire())).release()
  },
  ReentrantLock: locking((zk, path) => ({ acquire: (options) => new recipes.ReentrantLock(zk, path).acquire(path, options) })),
  async ScheduledJob(zk, path) {
    await once((stop, options) => new recipes.ScheduledJob(zk, path, { schedule: 1, missed: 'make-up' }).run(stop, options))
    await zk.delete(`${path}/record`)
  },
  Semaphore: locking((zk, path) => new recipes.Semaphore(zk, path, { permitsMax: 1 })),
  async ServiceProvider(zk, path, index) {
    await using provider = new recipes.ServiceProvider(zk, path, { payload: () => null })
    await giveUp(zk, index, (options) => provider.instance(options))
  },
  ServiceRegistry: async (zk, path) => (await new recipes.ServiceRegistry(zk, path).register('billing', HERE)).unregister(),
  TreeCache: viewing((zk, path) => new recipes.TreeCache(zk, path)),
  async UniqueIds(zk, path) {
    await new recipes.UniqueIds(zk, path).nextNumber()
    await zk.delete(path)
  },
}

let server: ServerProcess
/** The clients stay open until the heap has been searched. */
const clients: ZooKeeper[] = []

beforeAll(async () => {
  const systemProperties = { 'znode.container.checkIntervalMs': '50' }
  server = await startServer({ target: 'ours', config: { forceSync: 'no' }, systemProperties })
})

afterAll(async () => {
  await Promise.all(clients.map((zk) => zk.close()))
  await server.stop()
  removeServerDirectory(server.directory)
})

async function watchCount(): Promise<number> {
  return Number(/^zk_watch_count\t(\d+)/m.exec(await fourLetterWord(server.port, 'mntr'))?.[1])
}

test('each recipe has a use', () => {
  expect(Object.keys(USES)).toEqual(Object.keys(RECIPE_TABLE))
})

const CHOSEN_USES = itemsOfShard(Object.entries(USES), process.env['TSKEEPER_SHARD'])

test.each(CHOSEN_USES)('many names of a %s leave no nodes or watches in the server', async (recipe, use) => {
  const zk = await connect(`127.0.0.1:${server.port}`, { logger: silentLogger })
  clients.push(zk)
  const root = await zk.create(`/${recipe}`)
  const watchesBefore = await watchCount()
  let count = 0
  const work = async (): Promise<void> => {
    for (let index = count++; index < NAMES; index = count++) await use(zk, `${root}/name-${index}`, index)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  await vi.waitFor(async () => {
    const receipts = (await zk.getEphemerals()).filter((path) => path.includes('/receipts/')).length
    expect(receipts, 'receipts').toBeLessThanOrEqual(RECEIPTS_MAX)
    // A receipt keeps its directory and the queue's node.
    expect(await zk.getAllChildrenNumber(root), 'nodes').toBe(3 * receipts)
    expect((await watchCount()) - watchesBefore, 'watches').toBeLessThanOrEqual(WATCHES_MAX)
  }, SETTLED)
})

// The snapshot also covers what earlier test files have left in this worker, and can take over a minute on a busy machine.
test('the clients remember only a bounded number of those names', SNAPSHOT, async () => {
  const paths = new Set((await text(getHeapSnapshot())).match(/\/[A-Z]\w+\/name-\d+/g))
  const counts = Object.keys(USES).map((recipe) => ({
    recipe,
    kept: [...paths].filter((path) => path.startsWith(`/${recipe}/`)).length,
  }))
  const keptMax = (recipe: string): number => (recipe === 'Semaphore' ? CONTENDED_MAX : RECEIPTS_MAX + WATCHES_MAX)
  expect(counts.filter(({ recipe, kept }) => kept > keptMax(recipe))).toEqual([])
})
