// Runs every recipe in two special environments: below a root that does not exist yet, and on servers without the newer
// operations. `npm run test:old-servers` runs this file against Apache ZooKeeper 3.4 and 3.5.

import { decodeText, type ZooKeeper } from '@tskeeper/client'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import * as recipes from '../src/index.ts'
import { Opcode, until, World } from './support/test-world.ts'

const PATH = '/top/recipe'
const HERE = { address: '10.0.0.7', port: 8080, payload: null }

/** The opcodes that each old release does not support. Both support the authentication and session opcodes. */
const UNKNOWN = {
  '3.4': (opcode: number) => opcode > 14 && (opcode < 100 || opcode > 102),
  '3.5': (opcode: number) => opcode > 21 && (opcode < 100 || opcode > 102),
}

async function excludes(first: recipes.Acquirable, second: Required<recipes.Acquirable>): Promise<void> {
  const lease = await first.acquire()
  expect(await second.tryAcquire()).toBe(null)
  const waiting = second.acquire()
  await lease.release()
  expect((await waiting).fencingToken).toBeGreaterThan(lease.fencingToken)
}

async function delivers(queue: recipes.TakeSide, put: () => Promise<unknown>): Promise<void> {
  expect(await queue.poll()).toBe(null)
  const taking = queue.take()
  await put()
  await (await taking).release()
  const second = await queue.take()
  await second.retry({ delayMs: 0 })
  const third = await queue.take()
  expect([decodeText(third.data), second.attempt, third.attempt]).toEqual(['job', 2, 3])
  await third.fail()
  expect(await queue.size()).toBe(0)
}

/** Writes with `publish`, which retries when an old server closes the connection. A plain write would fail. */
function write(zk: ZooKeeper, path: string, text: string): Promise<number> {
  return new recipes.Configuration(zk, path, recipes.textCodec).publish(text)
}

const uses: Readonly<Record<string, (zk: ZooKeeper) => Promise<unknown>>> = {
  AtomicCounter: async (zk) => expect(await new recipes.AtomicCounter(zk, PATH, { initial: 4n }).increment()).toBe(5n),
  AtomicValue: async (zk) => {
    const value = new recipes.AtomicValue(zk, PATH, { codec: recipes.textCodec, initial: 'a' })
    expect(await value.update((text) => `${text}b`)).toEqual({ value: 'ab', version: 1 })
  },
  Barrier: async (zk) => {
    const barrier = new recipes.Barrier(zk, PATH)
    await barrier.wait()
    await barrier.shut()
    await expect(barrier.wait({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await Promise.all([barrier.wait(), barrier.open()])
  },
  ChildrenCache: async (zk) => {
    await using cache = new recipes.ChildrenCache(zk, PATH)
    expect((await cache.ready()).children.size).toBe(0)
    await write(zk, `${PATH}/a`, 'one')
    await until(() => cache.get('a') !== null)
  },
  Configuration: async (zk) => {
    await using subscription = new recipes.Configuration(zk, PATH, recipes.textCodec).subscribe()
    for (const text of ['one', 'two']) {
      await write(zk, PATH, text)
      await until(() => subscription.value === text)
    }
  },
  DelayQueue: (zk) => {
    const queue = new recipes.DelayQueue(zk, PATH)
    return delivers(queue, () => queue.put('job', { delayMs: 1 }))
  },
  DoubleBarrier: (zk) =>
    Promise.all([1, 2].map(async () => (await new recipes.DoubleBarrier(zk, PATH, { participants: 2 }).enter()).leave())),
  FifoQueue: async (zk) => {
    const queue = new recipes.FifoQueue(zk, PATH)
    await delivers(queue, () => queue.put('job'))
    await Promise.all([1, 2, 3].map(() => queue.put('keyed', { deduplicationKey: 'key' })))
    await (await queue.take()).fail({ reason: 'why' })
    const failures = await queue.failures()
    expect(failures.map(({ reason }) => reason)).toEqual([null, 'why'])
    await failures[1]?.requeue()
    const stop = new AbortController()
    await queue.process(() => stop.abort(), { signal: stop.signal })
    expect(await queue.size()).toBe(0)
  },
  Group: async (zk) => {
    const group = new recipes.Group(zk, PATH)
    let me: recipes.MaintainedNode | undefined
    for await (const { joined, left } of group.changes()) {
      me ??= await group.join('me')
      if (joined.includes('me')) await me.close()
      if (left.includes('me')) break
    }
    expect(me?.state.type).toBe('ended')
  },
  LeaderLatch: async (zk) => expect((await new recipes.LeaderLatch(zk, PATH).whenLeading()).signal.aborted).toBe(false),
  LeaderObserver: async (zk) => {
    const leaders = new recipes.LeaderObserver(zk, PATH).changes()
    expect((await leaders.next()).value).toBe(null)
    await using _ = new recipes.LeaderLatch(zk, PATH, { id: 'me' })
    expect((await leaders.next()).value).toMatchObject({ id: 'me' })
  },
  LeaderSelector: async (zk) => {
    let terms = 0
    await new recipes.LeaderSelector(zk, PATH).run(() => void (terms += 1), { termsMax: 2 })
    expect(terms).toBe(2)
  },
  Lock: (zk) => excludes(new recipes.Lock(zk, '/lock'), new recipes.Lock(zk, '/lock')),
  MaintainedNode: async (zk) => {
    await using node = new recipes.MaintainedNode(zk, '/node', 'one')
    await node.update('two')
    expect((await zk.get('/node')).text()).toBe('two')
  },
  MultiLock: (zk) => excludes(recipes.MultiLock.of(zk, ['/a', '/b']), recipes.MultiLock.of(zk, ['/b', '/c'])),
  NameRegistry: async (zk) => {
    const names = new recipes.NameRegistry(zk, PATH)
    expect([await names.names(), await names.resolve('name')]).toEqual([[], null])
    await names.bind('name', 'address')
    expect(await names.resolve('name')).toBe('address')
  },
  NodeCache: async (zk) => {
    await using cache = new recipes.NodeCache(zk, PATH)
    expect((await cache.ready()).value).toBe(null)
    await write(zk, PATH, 'one')
    await until(() => cache.current !== null)
    await zk.delete(PATH)
    await until(() => cache.current === null)
  },
  Partitioner: async (zk) => {
    const [stop, owned] = [new AbortController(), new Set<string>()]
    const work = (shard: string): void => void (owned.add(shard).size === 2 && stop.abort())
    await new recipes.Partitioner(zk, PATH, ['a', 'b']).run(work, { signal: stop.signal })
    expect(owned).toEqual(new Set(['a', 'b']))
  },
  PriorityQueue: (zk) => {
    const queue = new recipes.PriorityQueue(zk, PATH)
    return delivers(queue, () => queue.put('job', { priority: 3 }))
  },
  ProgressBoard: async (zk) => {
    await using board = new recipes.ProgressBoard(zk, PATH)
    expect((await board.ready()).size).toBe(0)
    await using _ = new recipes.ProgressReporter(zk, PATH, 'me', { done: 1 })
    await until(() => board.workers.get('me')?.done === 1)
  },
  ProgressReporter: async (zk) => {
    await using reporter = new recipes.ProgressReporter(zk, PATH, 'me')
    reporter.report({ done: 2 })
    await reporter.flush()
    expect((await zk.get(`${PATH}/me`)).json()).toMatchObject({ done: 2 })
  },
  ReadWriteLock: async (zk) => {
    const lock = new recipes.ReadWriteLock(zk, PATH)
    await (await lock.downgrade(await lock.write.acquire())).release()
    await excludes(lock.read, lock.write)
  },
  ReentrantLock: async (zk) => {
    const lock = new recipes.ReentrantLock(zk, PATH)
    expect((await lock.acquire('me')).path).toBe((await lock.acquire('me')).path)
  },
  ScheduledJob: async (zk) => {
    const [stop, times] = [new AbortController(), [] as number[]]
    const job = new recipes.ScheduledJob(zk, PATH, { schedule: 10, missed: 'make-up' })
    await job.run(({ time }) => times.push(time.getTime()) === 3 && stop.abort(), { signal: stop.signal })
    expect(times.map((time) => time - (times[0] ?? 0))).toEqual([0, 10, 20])
  },
  Semaphore: (zk) =>
    excludes(new recipes.Semaphore(zk, PATH, { permitsMax: 1 }), new recipes.Semaphore(zk, PATH, { permitsMax: 1 })),
  ServiceProvider: async (zk) => {
    const registry = new recipes.ServiceRegistry(zk, PATH)
    await using provider = registry.provider('billing', { payload: () => null })
    const [instance] = await Promise.all([provider.instance(), registry.register('billing', HERE)])
    expect(instance).toMatchObject(HERE)
  },
  ServiceRegistry: async (zk) => {
    const registry = new recipes.ServiceRegistry(zk, PATH)
    await registry.register('billing', HERE)
    expect(await registry.services()).toEqual(['billing'])
  },
  TreeCache: async (zk) => {
    await using cache = new recipes.TreeCache(zk, '/')
    expect((await cache.ready()).nodes.size).toBe(0)
    await write(zk, `${PATH}/a`, 'one')
    await until(() => cache.get(`${PATH}/a`) !== null)
  },
  UniqueIds: async (zk) => {
    expect((await new recipes.UniqueIds(zk, '/names').nextName('order-')).name).toBe('order-0000000000')
    const ids = new recipes.UniqueIds(zk, PATH)
    expect(await ids.nextNumber()).toBeLessThan(await ids.nextNumber())
  },
}

let world: World
let roots = 0

beforeAll(async () => {
  world = await World.start()
})

afterAll(() => world[Symbol.asyncDispose]())

/** A view of a view, neither of whose roots exists. */
function missingRoot(zk: ZooKeeper): ZooKeeper {
  return zk.at(`/root-${roots++}/a`).at('/b/c')
}

test('this file covers every recipe', () => {
  const classes = Object.entries(recipes).filter(([, value]) => /^class\b/.test(typeof value === 'function' ? String(value) : ''))
  expect(classes.map(([name]) => name).sort()).toEqual([...Object.keys(uses), 'TakenEntry'].sort())
})

test.concurrent.each(Object.entries(uses))('%s works below a root that does not exist yet', async (_, use) => {
  await using zk = await world.client()
  await use(missingRoot(zk))
})

test('the call suggested in the error for a missing chroot creates the chroot', async () => {
  await using zk = await world.client({}, '/apps/shop')
  const lock = new recipes.Lock(zk.at('/orders'), '/lock')
  await expect(lock.acquire()).rejects.toThrow("zk.create('/', '', { withParents: true })")
  await zk.create('/', '', { withParents: true })
  await excludes(lock, lock)
})

const iterators: Readonly<Record<string, (zk: ZooKeeper) => AsyncIterable<unknown>>> = {
  ChildrenCache: (zk) => new recipes.ChildrenCache(zk, PATH).changes(),
  Configuration: (zk) => new recipes.Configuration(zk, PATH, recipes.textCodec).subscribe().states(),
  Group: (zk) => new recipes.Group(zk, PATH).changes(),
  LeaderLatch: (zk) => new recipes.LeaderLatch(zk, PATH).states(),
  LeaderObserver: (zk) => new recipes.LeaderObserver(zk, PATH).changes(),
  MaintainedNode: (zk) => new recipes.MaintainedNode(zk, PATH).states(),
  NodeCache: (zk) => new recipes.NodeCache(zk, PATH).changes(),
  ProgressBoard: (zk) => new recipes.ProgressBoard(zk, PATH).changes(),
  ServiceProvider: (zk) => new recipes.ServiceProvider(zk, PATH, { payload: () => null }).changes(),
  TreeCache: (zk) => new recipes.TreeCache(zk, PATH).changes(),
}

test.each(Object.entries(iterators))('the iterator of %s ends quietly when the client is closed', async (_, iterate) => {
  const zk = await world.client()
  const isDrained = async (iterator: AsyncIterator<unknown>): Promise<boolean> =>
    (await iterator.next()).done === true || isDrained(iterator)
  const begin = (): AsyncIterator<unknown> => iterate(missingRoot(zk))[Symbol.asyncIterator]()
  const waiting = begin()
  await waiting.next()
  const drained = Promise.all([isDrained(waiting), isDrained(begin())])
  await zk.close()
  expect([...(await drained), await isDrained(begin())]).toEqual([true, true, true])
})

test('iterating over a watch that is not set yet ends without an error when the client is closed', async () => {
  const zk = await world.client()
  await zk.close()
  expect(await zk.watch(PATH)[Symbol.asyncIterator]().next()).toMatchObject({ done: true })
})

describe.each(Object.entries(UNKNOWN))('with a server of release %s', (release, isUnknown) => {
  beforeAll(() => {
    world.proxy.isUnknown = isUnknown
  })

  test.concurrent.each(Object.entries(uses))('%s works', async (_, use) => {
    await using zk = await world.proxied()
    await use(missingRoot(zk))
  })

  test('a lock whose reply is lost has one node', async () => {
    await using zk = await world.proxied()
    const lock = new recipes.Lock(missingRoot(zk), PATH)
    await lock.withLock(() => undefined)
    const isOldest = release === '3.4' || process.env['TSKEEPER_TEST_RELEASE'] === '3.4'
    await Promise.all([world.proxy.loseReplyTo(isOldest ? Opcode.create : Opcode.create2), lock.acquire()])
    expect(await lock.contenders()).toHaveLength(1)
  })

  test('a client tries addWatch only once, even if the refusal overtakes other replies', async () => {
    await using zk = await world.proxied()
    const root = missingRoot(zk)
    const refusals = world.proxy.refusals
    let isBusy = true
    const readers = [1, 2, 3].map(() =>
      until(() =>
        root.exists('/').then(
          () => !isBusy,
          () => false,
        ),
      ),
    )
    for (const path of ['/a', '/b']) {
      await using cache = new recipes.NodeCache(root, path)
      const [{ value }] = await Promise.all([cache.ready(), root.exists('/').catch(() => null)])
      expect(value).toBe(null)
    }
    isBusy = false
    await Promise.all(readers)
    expect(world.proxy.refusals - refusals).toBe(1)
  })

  test('a cache follows a tree through lost connections and an expired session', async () => {
    await using zk = await world.proxied({ renewSession: true })
    await using writer = await world.client()
    const top = `/tree-${roots++}`
    await using cache = new recipes.TreeCache(zk.at(top), '/')
    await cache.ready()
    const shows = (tree: string): Promise<void> =>
      until(
        () =>
          [...cache.nodes]
            .map(([path, { data }]) => path + decodeText(data))
            .sort()
            .join(' ') === tree,
      )
    await writer.create(`${top}/a/b`, '1', { withParents: true })
    await shows('/ /a /a/b1')
    await writer.transaction().delete(`${top}/a/b`).create(`${top}/a/b`, '2').create(`${top}/a/b/c`).commit()
    await shows('/ /a /a/b/c /a/b2')
    world.proxy.block()
    await writer.transaction().delete(`${top}/a/b/c`).set(`${top}/a`, '3').create(`${top}/d`).commit()
    world.proxy.unblock()
    await shows('/ /a/b2 /a3 /d')
    await world.expire(zk)
    await writer.set(`${top}/d`, '4')
    await shows('/ /a/b2 /a3 /d4')
    await writer.delete(top, { recursive: true })
    await shows('')
    await writer.create(top, '5')
    await shows('/5')
  })
})
