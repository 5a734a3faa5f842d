// The requests and round trips of each command that reads a subtree, and of each recipe's main call, at two sizes.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import * as recipes from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { type Cost, CountingProxy } from '../../support/counting-proxy.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const SIZES = [520, 2080] as const
/** The requests and round trips that do not grow with the number of nodes: the session's, and those for the tree's depth. */
const FIXED = 36
/** The path of the node with this index. Parents come first. */
const SHAPES: Readonly<Record<string, (index: number) => string>> = {
  flat: (index) => `/${index}`,
  /** Kafka's topics, with 12 partitions each. */
  topics(index) {
    const place = index % 26
    const below = place === 0 ? '' : place === 1 ? '/partitions' : `/partitions/${place >> 1}${place % 2 === 1 ? '/state' : ''}`
    return `/${Math.floor(index / 26)}${below}`
  },
  binary: (index) => (index + 2).toString(2).slice(1).replace(/./g, '/$&'),
}

async function start() {
  const server = await ServerFixture.start({ ...ADMIN, forceSync: 'no', maxClientCnxns: '0' })
  const zk = await connect(`127.0.0.1:${server.port}`)
  const proxy = await CountingProxy.start(server.port)
  const clients: ZooKeeper[] = []
  const run = async (args: readonly string[]): Promise<string> => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: proxy.address })
    expect([await runCommand(args, environment), args, environment.stderr]).toEqual([0, args, expect.any(String)])
    return environment.stdout
  }
  return {
    zk,
    run,
    proxy,
    /** A client whose requests are counted. */
    async client(): Promise<ZooKeeper> {
      const client = await connect(proxy.address, { sessionTimeoutMs: 40_000 })
      clients.push(client)
      return client
    },
    directory: server.directory,
    adminPort: Number(new URL(server.adminUrl).port),
    cost: (args: readonly string[]): Promise<Cost> => proxy.cost(() => run(args)),
    async [Symbol.asyncDispose]() {
      await Promise.all(clients.map((client) => client.close()))
      await Promise.all([zk.close(), proxy.close()])
      await server[Symbol.asyncDispose]()
    },
  }
}

type Stage = Awaited<ReturnType<typeof start>>
/** Prepares what the command needs besides the subtree at `top`, and returns its arguments. */
type Prepare = (top: string, stage: Stage) => readonly string[] | Promise<readonly string[]>

/** The last two columns are the most requests for each node, and the most round trips for each 64 nodes. */
const COMMANDS: readonly (readonly [name: string, prepare: Prepare, requests: number, trips: number])[] = [
  ['ls -R', (top) => ['ls', '-R', top], 1, 1],
  ['tree', (top) => ['tree', top], 1, 1],
  ['find', (top) => ['find', top], 1, 1],
  ['du', (top) => ['du', top], 1, 1],
  ['locks', (top) => ['locks', top], 2, 2],
  ['queue', (top) => ['queue', top], 2, 2],
  ['export', (top) => ['export', top], 3, 1],
  ['diff', (top) => ['shell', 'diff', top, top], 4, 1],
  ['cp -r', (top) => ['shell', 'cp', '-r', '-c', top, `${top}-copy`], 10, 2],
  ['mv', (top) => ['shell', 'mv', top, `${top}-moved`], 11, 3],
  ['setAcl -R', (top) => ['shell', 'setAcl', '-R', top, 'world:anyone:cdra'], 2, 2],
  ['deleteall', (top) => ['shell', 'deleteall', top], 1, 1],
  ['watch -R', (top) => ['watch', '-R', '-n', '0', top], 2, 1],
  [
    'import',
    async (top, { run, directory }) => {
      writeFileSync(join(directory, 'export'), await run(['export', top]))
      return ['shell', 'import', '-f', join(directory, 'export'), top]
    },
    2,
    2,
  ],
  [
    'revert',
    async (top, { zk, directory }) => {
      const to = hexText((await zk.set(top, 'bad')).mzxid - 1n)
      return ['revert', top, '--to', to, '--yes', '--data', join(directory, 'data')]
    },
    4,
    2,
  ],
]

test.each(COMMANDS)(
  '%s costs no more for a nested tree or a large one than its nodes need',
  async (_name, prepare, requests, trips) => {
    await using stage = await start()
    for (const size of SIZES) {
      let flat: Cost | undefined
      for (const [shape, pathOf] of Object.entries(SHAPES)) {
        const top = `/${shape}-${size}`
        const paths = [top, ...Array.from({ length: size }, (_, index) => top + pathOf(index))]
        await stage.zk.multi(paths.map((path) => ({ type: 'create', path, data: 'x' })))
        const cost = await stage.cost(await prepare(top, stage))
        flat ??= cost
        expect(cost.requests, top).toBeGreaterThan(size)
        expect(cost.requests, top).toBeLessThanOrEqual(FIXED + requests * size)
        expect(cost.trips, top).toBeLessThanOrEqual(Math.min(FIXED + (trips * size) / 64, 4 * flat.trips))
      }
    }
  },
)

/** A number of participants, each with its own session. A row about nodes or jobs has `ITEMS` of them for each. */
const CROWDS = [16, 64] as const
const ITEMS = 16

interface Crowd extends Pick<Stage, 'run'> {
  readonly path: string
  readonly size: number
  /** A participant. */
  readonly zk: ZooKeeper
  /** A client whose requests are not counted. */
  readonly other: ZooKeeper
  /** Calls `call` for all participants at once. */
  readonly all: <T>(call: (zk: ZooKeeper, index: number) => T) => Promise<Awaited<T>[]>
  /** Calls `call` for all items at once. */
  readonly items: <T>(call: (index: number) => T) => Promise<Awaited<T>[]>
}

/** Prepares a use of a recipe, and returns the part that is counted. */
type Use = (crowd: Crowd) => (() => Promise<unknown>) | Promise<() => Promise<unknown>>

const nothing = (): void => {}
const byAll =
  (call: (zk: ZooKeeper, crowd: Crowd, index: number) => unknown): Use =>
  (crowd) =>
  () =>
    crowd.all((zk, index) => call(zk, crowd, index))
/** One participant's call after `prepare`. */
const after =
  (prepare: (crowd: Crowd) => Promise<unknown>, call: (crowd: Crowd) => Promise<unknown>): Use =>
  (crowd) =>
    prepare(crowd).then(() => () => call(crowd))

const INSTANCE = JSON.stringify({ name: 'service', id: 'id', address: 'host', port: 1, done: 0, total: null })
async function children({ other, path, items }: Crowd): Promise<void> {
  await other.create(path)
  await items((index) => other.create(`${path}/${index}`, INSTANCE))
}
const jobs = ({ other, path, items }: Crowd) => items(() => new recipes.FifoQueue(other, path).put('job'))
async function failedJobs(crowd: Crowd): Promise<void> {
  const queue = new recipes.FifoQueue(crowd.other, crowd.path)
  await jobs(crowd)
  await crowd.items(async () => (await queue.take()).fail({ reason: 'no' }))
}

/** Reads a view up to its first state, and counts one change. */
const changeOf =
  (open: (crowd: Crowd) => AsyncIterable<unknown>): Use =>
  async (crowd) => {
    await children(crowd)
    const states = open(crowd)[Symbol.asyncIterator]()
    await states.next()
    return () => Promise.all([crowd.other.set(`${crowd.path}/0`, INSTANCE), states.next()])
  }

/**
 * The last two columns are the most requests and round trips for each participant, besides `FIXED`. They include the first use of a path,
 * and leave a margin for periodic checks. Races between clients depend on timers, so the simulator counts those: see `queue-costs.test.ts`.
 */
const RECIPES: readonly (readonly [name: string, use: Use, requests: number, trips: number])[] = [
  ['Lock', byAll((zk, { path }) => new recipes.Lock(zk, path).withLock(nothing)), 13, 2],
  ['ReentrantLock', byAll((zk, { path }) => new recipes.ReentrantLock(zk, path).withLock(zk, nothing)), 13, 2],
  ['MultiLock', byAll((zk, { path }) => recipes.MultiLock.of(zk, [`${path}/a`, `${path}/b`]).withLock(nothing)), 21, 3],
  ['readers', byAll((zk, { path }) => new recipes.ReadWriteLock(zk, path).read.withLock(nothing)), 10, 0],
  [
    'readers and writers',
    byAll((zk, { path }, index) => new recipes.ReadWriteLock(zk, path)[index % 4 ? 'read' : 'write'].withLock(nothing)),
    13,
    1,
  ],
  ['free permits', byAll((zk, { path, size }) => new recipes.Semaphore(zk, path, { permitsMax: size }).withLock(nothing)), 18, 0],
  ['scarce permits', byAll((zk, { path }) => new recipes.Semaphore(zk, path, { permitsMax: 2 }).withLock(nothing)), 32, 5],
  [
    'LeaderLatch',
    byAll(async (zk, { path }) => {
      await using latch = new recipes.LeaderLatch(zk, path)
      await latch.whenLeading()
    }),
    13,
    2,
  ],
  [
    'LeaderSelector',
    byAll((zk, { path }) => {
      const stop = new AbortController()
      return new recipes.LeaderSelector(zk, path).run(() => stop.abort(), { signal: stop.signal })
    }),
    13,
    2,
  ],
  [
    'LeaderObserver',
    after(
      ({ other, path, items }) =>
        items(() => other.create(`${path}/latch-`, '', { mode: 'ephemeral-sequential', withParents: true })),
      ({ zk, path }) => new recipes.LeaderObserver(zk, path).leader(),
    ),
    0,
    0,
  ],
  [
    'Barrier',
    after(
      ({ other, path }) => new recipes.Barrier(other, path).shut(),
      ({ all, zk, path }) =>
        Promise.all([
          all((zk) => new recipes.Barrier(zk, path).wait()),
          zk.sync().then(() => new recipes.Barrier(zk, path).open()),
        ]),
    ),
    5,
    0,
  ],
  [
    'two rounds of a DoubleBarrier',
    byAll(async (zk, { path, size }) => {
      for (const _ of [1, 2]) await (await new recipes.DoubleBarrier(zk, path, { participants: size }).enter()).leave()
    }),
    32,
    0.5,
  ],
  ['Group.join', byAll((zk, { path }, index) => new recipes.Group(zk, path).join(`${index}`)), 8, 0],
  ['NameRegistry.bind', byAll((zk, { path }, index) => new recipes.NameRegistry(zk, path).bind(`${index}`, 'address')), 8, 0],
  [
    'ServiceRegistry.register',
    byAll((zk, { path }) =>
      new recipes.ServiceRegistry(zk, path).register('service', { address: 'host', port: 1, payload: null }),
    ),
    11,
    0,
  ],
  ['ProgressReporter', byAll((zk, { path }, index) => new recipes.ProgressReporter(zk, path, `${index}`).flush()), 8, 0],
  ['UniqueIds', byAll((zk, { path }) => new recipes.UniqueIds(zk, path).nextNumber()), 8, 0],
  [
    'AtomicCounter',
    ({ zk, path, items }) => {
      const counter = new recipes.AtomicCounter(zk, path)
      return () => items(() => counter.increment())
    },
    0,
    0,
  ],
  [
    'AtomicValue',
    byAll((zk, { path }, index) =>
      new recipes.AtomicValue(zk, `${path}/${index}`, { codec: recipes.integerCodec, initial: 0n }).update((value) => value + 1n),
    ),
    14,
    0,
  ],
  [
    'Configuration',
    async ({ all, other, path }) => {
      const configurationOf = (zk: ZooKeeper) => new recipes.Configuration(zk, path, recipes.textCodec)
      await configurationOf(other).publish('old')
      const readers = await all((zk) => configurationOf(zk).subscribe())
      await Promise.all(readers.map((reader) => reader.ready()))
      const untilNew = async (reader: recipes.ConfigurationSubscription<string>): Promise<void> => {
        for await (const { good } of reader.states()) if (good?.value === 'new') return
      }
      return () => Promise.all([configurationOf(other).publish('new'), ...readers.map(untilNew)])
    },
    3,
    0,
  ],
  ['NodeCache', byAll((zk, { path }) => new recipes.NodeCache(zk, path).ready()), 5, 0],
  ['the start of a TreeCache', after(children, ({ zk, path }) => new recipes.TreeCache(zk, path).ready()), 33, 0.1],
  ['the start of a ChildrenCache', after(children, ({ zk, path }) => new recipes.ChildrenCache(zk, path).ready()), 33, 0.1],
  ['a change below a TreeCache', changeOf(({ zk, path }) => new recipes.TreeCache(zk, path).changes()), 0, 0],
  ['a change below a ChildrenCache', changeOf(({ zk, path }) => new recipes.ChildrenCache(zk, path).changes()), 0, 0],
  ['a change of a Group', changeOf(({ zk, path }) => new recipes.Group(zk, path).changes()), 0, 0],
  ['a change of a ProgressBoard', changeOf(({ zk, path }) => new recipes.ProgressBoard(zk, path).changes()), 0, 0],
  [
    'a change of a service',
    changeOf(({ zk, path }) => new recipes.ServiceProvider(zk, path, { payload: nothing }).changes()),
    0,
    0,
  ],
  [
    'the shards of a Partitioner',
    async ({ zk, path, items }) => {
      const stop = new AbortController()
      const shards = await items(String)
      let count = 0
      const work = (): void => void (++count === shards.length && stop.abort())
      return () => new recipes.Partitioner(zk, path, shards).run(work, { signal: stop.signal })
    },
    200,
    0.5,
  ],
  [
    'the first run of a ScheduledJob',
    byAll((zk, { path }, index) => {
      const stop = new AbortController()
      return new recipes.ScheduledJob(zk, `${path}/${index}`, { schedule: 100 }).run(() => stop.abort(), { signal: stop.signal })
    }),
    30,
    1,
  ],
  ['put', byAll((zk, { path }) => new recipes.FifoQueue(zk, path).put('job')), 14, 0],
  [
    'put with a key',
    after(jobs, ({ zk, path, items }) =>
      items((index) => new recipes.FifoQueue(zk, path).put('job', { deduplicationKey: `${index}` })),
    ),
    2,
    1,
  ],
  ['take', after(jobs, async ({ zk, path }) => (await new recipes.FifoQueue(zk, path).take()).acknowledge()), 0, 0],
  [
    'process',
    after(jobs, ({ zk, path, size }) => {
      const stop = new AbortController()
      let count = 0
      return new recipes.FifoQueue(zk, path).process(() => ++count === size * ITEMS && stop.abort(), {
        concurrency: ITEMS,
        signal: stop.signal,
      })
    }),
    45,
    3,
  ],
  ['jobCounts', after(jobs, ({ zk, path }) => new recipes.FifoQueue(zk, path).jobCounts()), 0, 0],
  ['queue --requeue all', after(failedJobs, ({ run, path }) => run(['queue', path, '--requeue', 'all'])), 33, 0.3],
  ['queue --discard all', after(failedJobs, ({ run, path }) => run(['queue', path, '--discard', 'all', '--yes'])), 0.2, 0.2],
  ['queue --empty', after(jobs, ({ run, path }) => run(['queue', path, '--empty', '--yes'])), 20, 0.6],
]

test.each(RECIPES)('%s: the cost grows no faster than the number of participants', async (_name, use, requests, trips) => {
  await using stage = await start()
  for (const size of CROWDS) {
    const clients = await Promise.all(Array.from({ length: size }, () => stage.client()))
    const work = await use({
      path: `/crowd-${size}`,
      size,
      zk: clients[0] ?? expect.unreachable(),
      other: stage.zk,
      run: stage.run,
      all: (call) => Promise.all(clients.map(call)),
      items: (call) => Promise.all(Array.from({ length: size * ITEMS }, (_, index) => call(index))),
    })
    const cost = await stage.proxy.cost(work)
    expect(cost.requests, `requests among ${size}`).toBeGreaterThan(0)
    expect(cost.requests, `requests among ${size}`).toBeLessThanOrEqual(FIXED + requests * size)
    expect(cost.trips, `round trips among ${size}`).toBeLessThanOrEqual(FIXED + trips * size)
    await Promise.all(clients.map((zk) => zk.close()))
  }
})

const PAYLOAD = 'x'.repeat(5000)

test.each([
  ['our queue', false, [], 500],
  ["kazoo's queue", true, [], 500],
  ['an excepted queue', false, ['--except', '/app/jobs'], 1],
])(
  'a revert reads no job of %s that it leaves out, and brings back deleted queues beside it',
  async (_, isFlat, more, bytesEach) => {
    await using stage = await start()
    await using admin = await TcpProxy.start(stage.adminPort)
    const { zk } = stage
    let adminBytes = 0
    admin.onReply = ({ length }) => void (adminBytes += length)
    const queue = new recipes.FifoQueue(zk, '/app/jobs')
    const put = () =>
      isFlat
        ? zk.create('/app/jobs/entry-100-', PAYLOAD, { mode: 'persistent-sequential', withParents: true })
        : queue.put(PAYLOAD)
    const putMany = (count: number) => Promise.all(Array.from({ length: count }, put))
    const costWith = async (count: number): Promise<{ requests: number; bytes: number }> => {
      await putMany(count / 2)
      const lost = await Promise.all(['/app/a', '/app/b'].map((path) => new recipes.FifoQueue(zk, path).put('lost')))
      const to = hexText((await zk.set('/app', 'bad')).mzxid - 1n)
      await putMany(count / 2)
      for (const path of ['/app/a', '/app/b']) await zk.delete(path, { recursive: true })
      adminBytes = 0
      const { requests, bytesBack } = await stage.cost(['revert', '/app', '--to', to, '--yes', '--admin', admin.address, ...more])
      expect(await Promise.all(['/app', ...lost].map(async (path) => (await zk.get(path ?? '')).text()))).toEqual([
        '',
        'lost',
        'lost',
      ])
      return { requests, bytes: bytesBack + adminBytes }
    }
    const few = await costWith(20)
    const many = await costWith(1000)
    expect(many.requests - few.requests).toBeLessThan(FIXED)
    expect(many.bytes).toBeLessThan(3 * few.bytes + 1000 * bytesEach)
  },
)
