// The table of all recipes. `every-recipe.test.ts` runs it against real servers, and `tests/simulated/recipes` through
// troubles in virtual time.

import { once } from 'node:events'
import { decodeText, type ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { expect } from 'vitest'
import {
  adder,
  barrierRole,
  cachedReader,
  caller,
  candidate,
  holder,
  iteratingReader,
  leader,
  maintainer,
  PATH,
  participant,
  type Queue,
  queueRoles,
  type Role,
  textOf,
  until,
} from './roles.ts'

export interface RecipeRow {
  /** Uses the main calls once, and checks their results. */
  readonly use: (zk: ZooKeeper) => Promise<unknown>
  readonly iterate?: (zk: ZooKeeper) => AsyncIterable<unknown>
  readonly roles: Readonly<Record<string, Role>>
  readonly queue?: Queue
  /** Writes a value with a codec. */
  readonly store?: (zk: ZooKeeper, codec: recipes.Codec<unknown>, value: unknown) => Promise<unknown>
}

const CHILD = `${PATH}/a`
const HERE = { address: '10.0.0.7', port: 8080, payload: null }

const subscribe = (zk: ZooKeeper) => new recipes.Configuration(zk, PATH, recipes.textCodec).subscribe()
const provide = (zk: ZooKeeper) => new recipes.ServiceProvider(zk, PATH, { payload: (payload) => payload })
const queueRow = (queue: Queue) => ({ queue, roles: queueRoles(queue) })

export async function expectMutualExclusion(first: recipes.Acquirable, second: Required<recipes.Acquirable>): Promise<void> {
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

export const RECIPE_TABLE: Readonly<Record<string, RecipeRow>> = {
  AtomicCounter: {
    use: async (zk) => expect(await new recipes.AtomicCounter(zk, PATH, { initial: 4n }).increment()).toBe(5n),
    roles: {
      writer: adder(({ zk, wait }) => {
        const counter = new recipes.AtomicCounter(zk, PATH)
        return () => counter.increment(wait)
      }),
    },
  },
  AtomicValue: {
    use: async (zk) => {
      const value = new recipes.AtomicValue(zk, PATH, { codec: recipes.textCodec, initial: 'a' })
      expect(await value.update((text) => `${text}b`)).toEqual({ value: 'ab', version: 1 })
    },
    roles: {
      writer: adder(({ zk, wait }) => {
        const value = new recipes.AtomicValue(zk, PATH, { codec: recipes.integerCodec, initial: 0n })
        return () => value.update((sum) => sum + 1n, wait)
      }),
    },
    store: (zk, codec, value) => new recipes.AtomicValue(zk, PATH, { codec, initial: 1 }).update(() => value),
  },
  Barrier: {
    use: async (zk) => {
      const barrier = new recipes.Barrier(zk, PATH)
      await barrier.wait()
      await barrier.shut()
      await expect(barrier.wait({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
      await Promise.all([barrier.wait(), barrier.open()])
    },
    roles: { gatekeeper: barrierRole },
  },
  ChildrenCache: {
    use: async (zk) => {
      await using cache = new recipes.ChildrenCache(zk, PATH)
      expect((await cache.ready()).children.size).toBe(0)
      await write(zk, `${PATH}/a`, 'one')
      await until(zk, () => cache.get('a') !== null)
    },
    iterate: (zk) => new recipes.ChildrenCache(zk, PATH).changes(),
    roles: {
      reader: cachedReader(
        CHILD,
        (zk) => new recipes.ChildrenCache(zk, PATH),
        (cache) => textOf(cache.get('a')?.data),
      ),
    },
  },
  Configuration: {
    use: async (zk) => {
      await using subscription = new recipes.Configuration(zk, PATH, recipes.textCodec).subscribe()
      for (const text of ['one', 'two']) {
        await write(zk, PATH, text)
        await until(zk, () => subscription.value === text)
      }
    },
    iterate: (zk) => new recipes.Configuration(zk, PATH, recipes.textCodec).subscribe().states(),
    roles: {
      publisher: caller(({ zk, other, wait }) => {
        const configuration = new recipes.Configuration(zk, PATH, recipes.textCodec)
        let published = 0
        return {
          work: (count) => configuration.publish(`${count}`, wait).then(() => (published = count)),
          isRight: async () => Number((await other.getOrNull(PATH))?.text() ?? 0) >= published,
        }
      }),
      reader: {
        ...cachedReader(PATH, subscribe, ({ value }) => value),
        async waitInVain({ zk, wait }) {
          await using subscription = subscribe(zk)
          await subscription.ready(wait)
        },
      },
    },
    store: (zk, codec, value) => new recipes.Configuration(zk, PATH, codec).publish(value),
  },
  DelayQueue: {
    use: (zk) => {
      const queue = new recipes.DelayQueue(zk, PATH)
      return delivers(queue, () => queue.put('job', { delayMs: 1 }))
    },
    ...queueRow({
      make: (zk) => new recipes.DelayQueue(zk, PATH),
      put: (zk, job) => new recipes.DelayQueue(zk, PATH).put(job, { delayMs: 1 }),
    }),
    store: (zk, codec, value) => new recipes.DelayQueue(zk, PATH, { codec }).put(value, { delayMs: 1 }),
  },
  DoubleBarrier: {
    use: (zk) =>
      Promise.all([1, 2].map(async () => (await new recipes.DoubleBarrier(zk, PATH, { participants: 2 }).enter()).leave())),
    roles: { participant },
  },
  FifoQueue: {
    use: async (zk) => {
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
    ...queueRow({ make: (zk) => new recipes.FifoQueue(zk, PATH), put: (zk, job) => new recipes.FifoQueue(zk, PATH).put(job) }),
    store: (zk, codec, value) => new recipes.FifoQueue(zk, PATH, { codec }).put(value),
  },
  Group: {
    use: async (zk) => {
      const group = new recipes.Group(zk, PATH)
      let me: recipes.MaintainedNode | undefined
      for await (const { joined, left } of group.changes()) {
        me ??= await group.join('me')
        if (joined.includes('me')) await me.close()
        if (left.includes('me')) break
      }
      expect(me?.state.type).toBe('ended')
    },
    iterate: (zk) => new recipes.Group(zk, PATH).changes(),
    roles: {
      member: maintainer(async ({ zk, wait }) => ({ node: await new recipes.Group(zk, PATH).join('a', '', wait) })),
      reader: iteratingReader(
        CHILD,
        (zk, signal) => new recipes.Group(zk, PATH).changes({ signal }),
        ({ members }) => textOf(members.get('a')),
      ),
    },
  },
  LeaderLatch: {
    use: async (zk) => expect((await new recipes.LeaderLatch(zk, PATH).whenLeading()).signal.aborted).toBe(false),
    iterate: (zk) => new recipes.LeaderLatch(zk, PATH).states(),
    roles: { candidate },
  },
  LeaderObserver: {
    use: async (zk) => {
      const leaders = new recipes.LeaderObserver(zk, PATH).changes()
      expect((await leaders.next()).value).toBe(null)
      await using _ = new recipes.LeaderLatch(zk, PATH, { id: 'me' })
      expect((await leaders.next()).value).toMatchObject({ id: 'me' })
    },
    iterate: (zk) => new recipes.LeaderObserver(zk, PATH).changes(),
    roles: {
      reader: iteratingReader(
        `${PATH}/latch-#`,
        (zk, signal) => new recipes.LeaderObserver(zk, PATH).changes({ signal }),
        (info) => info?.id,
      ),
    },
  },
  LeaderSelector: {
    use: async (zk) => {
      let terms = 0
      await new recipes.LeaderSelector(zk, PATH).run(() => void (terms += 1), { termsMax: 2 })
      expect(terms).toBe(2)
    },
    roles: {
      candidate: leader(({ zk }, signal, onTerm) =>
        new recipes.LeaderSelector(zk, PATH).leadUntilStopped(
          async (ending, term) => {
            onTerm(term)
            if (!ending.aborted) await once(ending, 'abort')
          },
          { signal },
        ),
      ),
    },
  },
  Lock: {
    use: (zk) => expectMutualExclusion(new recipes.Lock(zk, '/lock'), new recipes.Lock(zk, '/lock')),
    roles: { holder: holder(({ zk, wait }) => new recipes.Lock(zk, PATH).acquire(wait)) },
  },
  MaintainedNode: {
    use: async (zk) => {
      await using node = new recipes.MaintainedNode(zk, '/node', 'one')
      await node.update('two')
      expect((await zk.get('/node')).text()).toBe('two')
    },
    iterate: (zk) => new recipes.MaintainedNode(zk, PATH).states(),
    roles: { owner: maintainer(({ zk }) => ({ node: new recipes.MaintainedNode(zk, PATH) })) },
  },
  MultiLock: {
    use: async (zk) => {
      const first = recipes.MultiLock.of(zk, ['/a', '/b'])
      const second = recipes.MultiLock.of(zk, ['/b', '/c'])
      const lease = await first.acquire()
      expect(await second.tryAcquire()).toBe(null)
      const waiting = second.acquire()
      await lease.release()
      expect((await waiting).leases[0]?.fencingToken).toBeGreaterThan(lease.leases[1]?.fencingToken ?? Number.NaN)
    },
    roles: {
      holder: holder(
        ({ zk, wait }) => recipes.MultiLock.of(zk, [CHILD, `${PATH}/b`]).acquire(wait),
        ({ leases }) => leases.map(({ path }) => path),
        ({ leases }) => leases[0]?.fencingToken ?? 0n,
      ),
    },
  },
  NameRegistry: {
    use: async (zk) => {
      const names = new recipes.NameRegistry(zk, PATH)
      expect([await names.names(), await names.resolve('name')]).toEqual([[], null])
      await names.bind('name', 'address')
      expect(await names.resolve('name')).toBe('address')
    },
    roles: {
      owner: maintainer(async ({ zk, wait }) => ({ node: await new recipes.NameRegistry(zk, PATH).bind('a', 'here', wait) })),
    },
  },
  NodeCache: {
    use: async (zk) => {
      await using cache = new recipes.NodeCache(zk, PATH)
      expect((await cache.ready()).value).toBe(null)
      await write(zk, PATH, 'one')
      await until(zk, () => cache.current !== null)
      await zk.delete(PATH)
      await until(zk, () => cache.current === null)
    },
    iterate: (zk) => new recipes.NodeCache(zk, PATH).changes(),
    roles: {
      reader: cachedReader(
        PATH,
        (zk) => new recipes.NodeCache(zk, PATH),
        ({ current }) => textOf(current?.data),
      ),
    },
  },
  Partitioner: {
    use: async (zk) => {
      const stop = new AbortController()
      const owned = new Set<string>()
      const work = (shard: string): void => void (owned.add(shard).size === 2 && stop.abort())
      await new recipes.Partitioner(zk, PATH, ['a', 'b']).run(work, { signal: stop.signal })
      expect(owned).toEqual(new Set(['a', 'b']))
    },
    roles: {
      member: leader(({ zk }, signal, onTerm) =>
        new recipes.Partitioner(zk, PATH, ['a'], { id: 'me' }).run((_shard, _signal, lease) => onTerm(lease), { signal }),
      ),
    },
  },
  PriorityQueue: {
    use: (zk) => {
      const queue = new recipes.PriorityQueue(zk, PATH)
      return delivers(queue, () => queue.put('job', { priority: 3 }))
    },
    ...queueRow({
      make: (zk) => new recipes.PriorityQueue(zk, PATH),
      put: (zk, job) => new recipes.PriorityQueue(zk, PATH).put(job, { priority: 3 }),
    }),
    store: (zk, codec, value) => new recipes.PriorityQueue(zk, PATH, { codec }).put(value, { priority: 3 }),
  },
  ProgressBoard: {
    use: async (zk) => {
      await using board = new recipes.ProgressBoard(zk, PATH)
      expect((await board.ready()).size).toBe(0)
      await using _ = new recipes.ProgressReporter(zk, PATH, 'me', { done: 1 })
      await until(zk, () => board.workers.get('me')?.done === 1)
    },
    iterate: (zk) => new recipes.ProgressBoard(zk, PATH).changes(),
    roles: {
      reader: cachedReader(
        CHILD,
        (zk) => new recipes.ProgressBoard(zk, PATH),
        ({ workers }) => workers.get('a')?.done,
        (done) => JSON.stringify({ done, total: null }),
      ),
    },
  },
  ProgressReporter: {
    use: async (zk) => {
      await using reporter = new recipes.ProgressReporter(zk, PATH, 'me')
      reporter.report({ done: 2 })
      await reporter.flush()
      expect((await zk.get(`${PATH}/me`)).json()).toMatchObject({ done: 2 })
    },
    roles: {
      owner: maintainer(({ zk, wait }) => {
        const reporter = new recipes.ProgressReporter(zk, PATH, 'a')
        const update = (message: string): Promise<void> => {
          reporter.report({ message })
          return reporter.flush(wait)
        }
        return { node: reporter.node, update, close: () => reporter.close() }
      }),
    },
  },
  ReadWriteLock: {
    use: async (zk) => {
      const lock = new recipes.ReadWriteLock(zk, PATH)
      await (await lock.downgrade(await lock.write.acquire())).release()
      await expectMutualExclusion(lock.read, lock.write)
    },
    roles: {
      writer: holder(({ zk, wait }) => new recipes.ReadWriteLock(zk, PATH).write.acquire(wait)),
      downgrader: holder(async ({ zk, wait }) => {
        const lock = new recipes.ReadWriteLock(zk, PATH)
        await using writing = await lock.write.acquire(wait)
        return await lock.downgrade(writing)
      }),
    },
  },
  ReentrantLock: {
    use: async (zk) => {
      const lock = new recipes.ReentrantLock(zk, PATH)
      expect((await lock.acquire('me')).path).toBe((await lock.acquire('me')).path)
    },
    roles: { holder: holder(({ zk, wait }) => new recipes.ReentrantLock(zk, PATH).acquire('me', wait)) },
  },
  ScheduledJob: {
    use: async (zk) => {
      const stop = new AbortController()
      const times = [] as number[]
      const job = new recipes.ScheduledJob(zk, PATH, { schedule: 10, missed: 'make-up' })
      await job.run(({ time }) => times.push(time.getTime()) === 3 && stop.abort(), { signal: stop.signal })
      expect(times.map((time) => time - (times[0] ?? 0))).toEqual([0, 10, 20])
    },
    roles: {
      runner: leader(({ zk, stumble }, signal, onTerm) =>
        new recipes.ScheduledJob(zk, PATH, { schedule: 500 }).run(
          (period) => {
            stumble()
            onTerm(period)
          },
          { signal },
        ),
      ),
    },
  },
  Semaphore: {
    use: (zk) =>
      expectMutualExclusion(
        new recipes.Semaphore(zk, PATH, { permitsMax: 1 }),
        new recipes.Semaphore(zk, PATH, { permitsMax: 1 }),
      ),
    roles: { holder: holder(({ zk, wait }) => new recipes.Semaphore(zk, PATH, { permitsMax: 1 }).acquire(wait)) },
  },
  ServiceProvider: {
    use: async (zk) => {
      const registry = new recipes.ServiceRegistry(zk, PATH)
      await using provider = registry.provider('billing', { payload: () => null })
      const [instance] = await Promise.all([provider.instance(), registry.register('billing', HERE)])
      expect(instance).toMatchObject(HERE)
    },
    iterate: (zk) => new recipes.ServiceProvider(zk, PATH, { payload: () => null }).changes(),
    roles: {
      reader: {
        ...cachedReader(
          CHILD,
          provide,
          (provider) => provider.choose()?.payload,
          (payload) => recipes.encodeInstance({ ...HERE, payload, name: 'recipe', id: 'a', registeredMs: 0, isEnabled: true }),
        ),
        async waitInVain({ zk, wait }) {
          await using provider = provide(zk)
          await provider.instance(wait)
        },
      },
    },
  },
  ServiceRegistry: {
    use: async (zk) => {
      const registry = new recipes.ServiceRegistry(zk, PATH)
      await registry.register('billing', HERE)
      expect(await registry.services()).toEqual(['billing'])
    },
    roles: {
      owner: maintainer(async ({ zk, wait }) => {
        const me = await new recipes.ServiceRegistry(zk, PATH).register('billing', { ...HERE, id: 'a', payload: '' }, wait)
        return { node: me.node, update: (payload) => me.update({ payload }, wait), close: () => me.unregister() }
      }),
    },
  },
  TreeCache: {
    use: async (zk) => {
      await using cache = new recipes.TreeCache(zk, '/')
      expect((await cache.ready()).nodes.size).toBe(0)
      await write(zk, `${PATH}/a`, 'one')
      await until(zk, () => cache.get(`${PATH}/a`) !== null)
    },
    iterate: (zk) => new recipes.TreeCache(zk, PATH).changes(),
    roles: {
      reader: cachedReader(
        CHILD,
        (zk) => new recipes.TreeCache(zk, PATH),
        (cache) => textOf(cache.get(CHILD)?.data),
      ),
    },
  },
  UniqueIds: {
    use: async (zk) => {
      expect((await new recipes.UniqueIds(zk, '/names').nextName('order-')).name).toBe('order-0000000000')
      const ids = new recipes.UniqueIds(zk, PATH)
      expect(await ids.nextNumber()).toBeLessThan(await ids.nextNumber())
    },
    roles: {
      caller: caller(({ zk, wait }) => {
        const ids = new recipes.UniqueIds(zk, PATH)
        let before = -2
        let last = -1
        return { work: async () => ([before, last] = [last, Number(await ids.nextNumber(wait))]), isRight: () => last > before }
      }),
    },
  },
}
