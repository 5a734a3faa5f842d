// Programs of today's release share the paths of recipes with those of the previous release.

import { silentLogger, type ZooKeeper } from '@tskeeper/client'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { removeServerDirectory, startServer } from '../../support/server-process.ts'
import { seededDraws } from '../../support/test-seed.ts'
import { until } from '../../support/waiting.ts'
import { type Libraries, librariesOf, previousCheckout, REPOSITORY } from './previous-release.ts'

const SHARDS = Array.from({ length: 12 }, (_, index) => `inbox-${index}`)

/** Starts a server, and returns a function that connects to it. */
async function serve(): Promise<(libraries: Libraries) => Promise<ZooKeeper>> {
  const server = await startServer({ target: 'ours' })
  onTestFinished(async () => {
    await server.stop()
    removeServerDirectory(server.directory)
  })
  return ({ connect }) => connect(`127.0.0.1:${server.port}`, { logger: silentLogger })
}

type Side = Libraries & { readonly zk: ZooKeeper }

/** Each test runs twice, so that each release takes each role. */
const FIRST = ['the previous release', "today's release"] as const

async function connectBoth(first: (typeof FIRST)[number]): Promise<[Side, Side]> {
  const connect = await serve()
  const sideOf = async (checkout: string): Promise<Side> => {
    const libraries = librariesOf(checkout)
    const zk = await connect(libraries)
    onTestFinished(() => zk.close())
    return { ...libraries, zk }
  }
  const previous = await sideOf(previousCheckout())
  const today = await sideOf(REPOSITORY)
  return first === 'the previous release' ? [previous, today] : [today, previous]
}

test.each(FIRST)('a lock of %s excludes the other, which follows with a higher token', async (first) => {
  const [one, other] = await connectBoth(first)
  const lease = await new one.Lock(one.zk, '/lock').acquire()
  expect(await new other.Lock(other.zk, '/lock').tryAcquire()).toBeNull()
  const next = new other.Lock(other.zk, '/lock').acquire()
  await lease.release()
  expect((await next).fencingToken).toBeGreaterThan(lease.fencingToken)
})

test.each(FIRST)('a leader of %s hands over to the other', async (first) => {
  const [one, other] = await connectBoth(first)
  const leader = new one.LeaderLatch(one.zk, '/election')
  const { fencingToken } = await leader.whenLeading()
  await using successor = new other.LeaderLatch(other.zk, '/election')
  const taken = successor.whenLeading()
  await until(async () => (await one.zk.children('/election')).length === 2)
  expect(successor.leadership).toBeNull()
  await leader.close()
  expect((await taken).fencingToken).toBeGreaterThan(fencingToken)
})

test.each(FIRST)('the keys, claims, attempts, failures and pause in a queue of %s hold for the other', async (first) => {
  const [one, other] = await connectBoth(first)
  const queue = new one.FifoQueue(one.zk, '/jobs')
  const shared = new other.FifoQueue(other.zk, '/jobs')
  for (const each of [queue, shared]) await each.put('job', { deduplicationKey: 'once' })
  const claimed = await queue.take()
  expect(await shared.poll()).toBeNull()
  await queue.pause()
  await claimed.release()
  expect(await shared.poll()).toBeNull()
  await shared.resume()
  const job = await shared.take()
  expect([other.decodeText(job.data), job.attempt]).toEqual(['job', 2])
  await job.fail({ reason: 'out of stock' })
  expect((await queue.failures()).map(({ reason }) => reason)).toEqual(['out of stock'])
})

test.each(FIRST)('the limits and claims in a queue of %s count for the other', async (first) => {
  const [one, other] = await connectBoth(first)
  const queue = new one.FifoQueue(one.zk, '/jobs')
  const shared = new other.FifoQueue(other.zk, '/jobs')
  for (const job of 'abc') await queue.put(job)
  await queue.setLimits({ runningMax: 1, rate: { count: 2, windowMs: 3_600_000 } })
  const claimed = await queue.take()
  expect(await shared.poll()).toBeNull()
  await claimed.acknowledge()
  const job = await shared.take()
  expect([other.decodeText(job.data), job.attempt, await queue.poll()]).toEqual(['b', 1, null])
  await job.acknowledge()
  // No job runs now, so only the rate holds the third one back.
  expect([await queue.poll(), await shared.poll()]).toEqual([null, null])
})

test.each(['put', 'attachPut'])(
  "the previous release handles the jobs of today's %s, which keep their ids and ages",
  async (call) => {
    const [previous, today] = await connectBoth('the previous release')
    const old = new previous.FifoQueue(previous.zk, '/jobs')
    const queue = new today.FifoQueue(today.zk, '/jobs')
    const puts = [['run'], ['by id'], ['by key', { deduplicationKey: 'key' }], ['later', { delayMs: 3_600_000 }]] as const
    const source = new today.FifoQueue(today.zk, '/source')
    await source.put('first stage')
    const stage = await source.take()
    for (const [job, options] of puts) await (call === 'put' ? queue.put(job, options) : stage.attachPut(queue, job, options))
    await stage.acknowledge()
    const listed = await Array.fromAsync(queue.jobs('waiting'))
    const ids = listed.map(({ id }) => id)
    // The version of a UUID is its thirteenth digit.
    expect(ids.map((id) => id[14])).toEqual(['7', '7', '7'])
    expect((await Array.fromAsync(old.jobs('waiting'))).map(({ id }) => id)).toEqual(ids)
    await old.put('again', { deduplicationKey: 'key' })
    expect(await old.jobCounts()).toMatchObject({ waiting: 3, delayed: 1 })
    expect([await old.cancel(ids[1] ?? null), await old.cancel({ deduplicationKey: 'key' })]).toEqual([true, true])
    await (await old.take()).retry({ delayMs: 1 })
    await (await old.take()).fail({ reason: 'refused' })
    const [failure] = await old.failures()
    expect([failure?.id, failure?.reason, await failure?.requeue()]).toEqual([ids[0], 'refused', true])
    expect(await queue.job(ids[0] ?? null)).toMatchObject({ state: 'waiting', firstDueMs: listed[0]?.firstDueMs })
    const [later] = await Array.fromAsync(old.jobs('delayed'))
    expect(await old.runNow(later?.id ?? null)).toBe(true)
    const shutdown = new AbortController()
    const ran = [] as string[]
    await old.process((data) => void (ran.push(previous.decodeText(data)) === 2 && shutdown.abort()), { signal: shutdown.signal })
    expect([ran, await queue.size()]).toEqual([['run', 'later'], 0])
  },
)

describe.each([
  { leader: 'today', follower: 'today' },
  { leader: 'previous', follower: 'previous' },
  { leader: 'today', follower: 'previous' },
  { leader: 'previous', follower: 'today' },
] as const)('one queue for both releases, with the leader of $leader and a follower of $follower', ({ leader, follower }) => {
  const JOBS = 200
  const numbers = Array.from({ length: JOBS }, (_, index) => index)
  let ensemble: ProcessEnsemble
  /** A client of each release on each member. */
  const sides: Side[] = []

  beforeAll(async () => {
    const checkouts = { previous: previousCheckout(), today: REPOSITORY }
    // Two of three members are a quorum only together, and elect the higher id.
    ensemble = await ProcessEnsemble.plan([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }], {
      config: { tickTime: 2000, forceSync: 'no' },
      checkout: (id) => checkouts[id === 3 ? leader : follower],
    })
    await Promise.all([ensemble.launch(3), ensemble.launch(2)])
    expect(await ensemble.whenServing()).toBe(3)
    for (const id of [2, 3])
      for (const libraries of Object.values(checkouts).map(librariesOf))
        sides.push({
          ...libraries,
          zk: await libraries.connect(`127.0.0.1:${ensemble.portsOf(id).client}`, { logger: silentLogger }),
        })
  })

  afterAll(async () => {
    await Promise.all(sides.map(({ zk }) => zk.close()))
    await ensemble[Symbol.asyncDispose]()
  })

  const queuesAt = (path: string) => sides.map(({ zk, FifoQueue }) => new FifoQueue(zk, path))

  /** Runs a worker on each side until `body` ends. `handle` gets the job's text and the side's index. */
  async function withWorkers(path: string, handle: (job: string, side: number) => unknown, body: () => Promise<unknown>) {
    const shutdown = new AbortController()
    const options = { concurrency: 4, signal: shutdown.signal }
    const workers = Promise.all(
      queuesAt(path).map((queue, side) =>
        queue.process(async (data) => void (await handle(Buffer.from(data).toString(), side)), options),
      ),
    )
    await Promise.race([workers, body()]).finally(() => shutdown.abort())
    await workers
  }

  /** A member may lag behind the one that has answered a write. */
  const untilEmpty = (path: string) =>
    until(async () => {
      const [{ zk, FifoQueue }] = sides as [Side]
      await zk.sync(path)
      return (await new FifoQueue(zk, path).size()) === 0
    })

  test('all workers get jobs, and each job runs once', async () => {
    const queues = queuesAt('/all')
    const ran = [] as number[]
    const busy = new Set<number>()
    const allBusy = Promise.withResolvers<void>()
    const handle = async (job: string, side: number): Promise<void> => {
      ran.push(Number(job))
      if (busy.add(side).size === sides.length) allBusy.resolve()
      await allBusy.promise
    }
    await withWorkers('/all', handle, async () => {
      await Promise.all(numbers.map(async (number) => queues[number % queues.length]?.put(`${number}`)))
      await untilEmpty('/all')
    })
    expect(ran.toSorted((left, right) => left - right)).toEqual(numbers)
  })

  test('producers that race add one job for each key', async () => {
    const queues = queuesAt('/keys')
    for (let start = 0; start < JOBS; start += 5) {
      const keys = numbers.slice(start, start + 5).map(String)
      const [first, ...others] = await Promise.all(
        queues.map((queue) => Promise.all(keys.map((key) => queue.put(key, { deduplicationKey: key })))),
      )
      expect(others).toEqual(others.map(() => first))
    }
    expect(await sides.at(-1)?.zk.children('/keys/entries')).toHaveLength(JOBS)
  })

  test('while workers free the keys, no key has two jobs, and each added job runs once', async () => {
    const paths = new Set<string | null>()
    const ran = [] as string[]
    const doubled = [] as string[]
    const handle = async (job: string, side: number): Promise<void> => {
      ran.push(job)
      const keys = ((await sides[side]?.zk.children('/reused/entries')) ?? []).map((name) => name.split('=')[1] ?? '')
      doubled.push(...keys.filter((key, at) => keys.indexOf(key) !== at))
    }
    await withWorkers('/reused', handle, async () => {
      const produce = async (queue: ReturnType<typeof queuesAt>[number], side: number): Promise<void> => {
        for (const number of numbers.slice(0, 50))
          paths.add(await queue.put(`${side} ${number}`, { deduplicationKey: `${number % 3}` }))
      }
      await Promise.all(queuesAt('/reused').map(produce))
      await untilEmpty('/reused')
    })
    expect([doubled, ran.length, new Set(ran).size]).toEqual([[], paths.size, paths.size])
  })

  test('attached puts add one job for each key, and each runs once', async () => {
    const queues = queuesAt('/first')
    const keys = numbers.slice(0, 20)
    await Promise.all([...keys, ...keys].sort().map(async (key) => queues[0]?.put(`${key}`)))
    const shutdown = new AbortController()
    const workers = Promise.all(
      sides.map(({ zk, FifoQueue, decodeText }) =>
        new FifoQueue(zk, '/first').process(
          (data, { attachPut }) => attachPut(new FifoQueue(zk, '/second'), data, { deduplicationKey: decodeText(data) }),
          { concurrency: 4, signal: shutdown.signal },
        ),
      ),
    )
    await Promise.race([workers, untilEmpty('/first')]).finally(() => shutdown.abort())
    await workers
    const ran: number[] = []
    await withWorkers(
      '/second',
      (job) => ran.push(Number(job)),
      () => untilEmpty('/second'),
    )
    expect([ran.toSorted((left, right) => left - right), await queues[0]?.failed.size()]).toEqual([keys, 0])
  })

  test.each(FIRST)('a timed pause of %s stops all workers, and ends by itself', async (first) => {
    const at = FIRST.indexOf(first)
    const path = `/timed-${at}`
    const queues = queuesAt(path)
    const pausing = queues[at]
    for (const job of 'abcd') await pausing?.put(job)
    await pausing?.pause({ durationMs: 3_600_000 })
    await Promise.all(sides.map(({ zk }) => zk.sync(path)))
    for (const queue of queues) expect([await queue.poll(), await queue.isPaused()]).toEqual([null, true])
    await queues[1 - at]?.resume()
    await pausing?.pause({ durationMs: 300 })
    const [{ zk }] = sides as [Side]
    await Promise.all(sides.map(({ zk }) => zk.sync(path)))
    const { ctime } = (await zk.get(`${path}/_tskeeper_paused_for`)).stat
    const entries = await Promise.all(queues.map((queue) => queue.take()))
    await zk.sync(path)
    for (const entry of entries)
      expect((await zk.get(entry.path.replace('entries', 'taken'))).stat.ctime).toBeGreaterThanOrEqual(ctime + 300)
  })

  test('runningMax holds for all workers together', async () => {
    const queues = queuesAt('/limited')
    await queues[0]?.setLimits({ runningMax: sides.length })
    await Promise.all(numbers.map(async (number) => queues[0]?.put(`${number}`)))
    await Promise.all(sides.map(({ zk }) => zk.sync('/limited')))
    const held = await Promise.all(queues.map((queue) => queue.take()))
    expect(await Promise.all(queues.map((queue) => queue.poll()))).toEqual(queues.map(() => null))
    for (const entry of held) await entry.release()
    const ran = [] as number[]
    const claimCounts = [] as number[]
    const handle = async (job: string, side: number): Promise<void> => {
      ran.push(Number(job))
      claimCounts.push((await sides[side]?.zk.exists('/limited/taken'))?.numChildren ?? 0)
    }
    await withWorkers('/limited', handle, () => untilEmpty('/limited'))
    expect(ran.toSorted((left, right) => left - right)).toEqual(numbers)
    expect(Math.max(...claimCounts)).toBeLessThanOrEqual(sides.length)
  })

  test('a rate holds for all workers together', async () => {
    const queues = queuesAt('/rated')
    const count = 50
    await queues[0]?.setLimits({ rate: { count, windowMs: 3_600_000 } })
    await Promise.all(numbers.map(async (number) => queues[0]?.put(`${number}`)))
    await Promise.all(sides.map(({ zk }) => zk.sync('/rated')))
    for (const queue of queues) await (await queue.take()).acknowledge()
    let startedCount = queues.length
    await withWorkers(
      '/rated',
      () => startedCount++,
      () => until(() => startedCount >= count),
    )
    expect([startedCount, ...(await Promise.all(queues.map((queue) => queue.poll())))]).toEqual([
      count,
      ...queues.map(() => null),
    ])
  })
})

test.each(FIRST)('the other continues a counter, a configuration and a barrier of %s', async (first) => {
  const sides = await connectBoth(first)
  const [one, other] = sides
  const counts: bigint[] = []
  for (const { zk, AtomicCounter, Configuration, textCodec } of sides) {
    await using visits = new AtomicCounter(zk, '/visits')
    counts.push(await visits.increment())
    await new Configuration(zk, '/limits', textCodec).publish(`version ${counts.length}`)
  }
  expect(counts).toEqual([1n, 2n])
  expect((await new one.Configuration(one.zk, '/limits', one.textCodec).read())?.value).toBe('version 2')
  await new one.Barrier(one.zk, '/gate').shut()
  await new other.Barrier(other.zk, '/gate').open()
  expect(await one.zk.exists('/gate')).toBeNull()
})

test('each member keeps its shards during a deploy', async () => {
  const connect = await serve()
  const owners = new Set<string>()
  const stops = new Map<string, () => Promise<void>>()
  const deploy = async (id: string, libraries: Libraries): Promise<void> => {
    await stops.get(id)?.()
    const zk = await connect(libraries)
    const shutdown = new AbortController()
    const work = (shard: string, signal: AbortSignal): void => {
      if (!signal.aborted) owners.add(`${id} ${shard}`)
      signal.addEventListener('abort', () => owners.delete(`${id} ${shard}`))
    }
    const run = new libraries.Partitioner(zk, '/mails', SHARDS, { id }).run(work, { signal: shutdown.signal })
    stops.set(id, () => {
      shutdown.abort()
      return run.then(() => zk.close())
    })
  }
  const ids = ['a', 'b', 'c']
  for (const id of ids) await deploy(id, librariesOf(previousCheckout()))
  await until(() => ids.every((id) => [...owners].filter((owner) => owner.startsWith(id)).length === 4))
  const before = new Set(owners)
  for (const id of ids) {
    await deploy(id, librariesOf(REPOSITORY))
    await expect.poll(() => owners, { timeout: 30_000 }).toEqual(before)
  }
  for (const stop of stops.values()) await stop()
})

test('a schedule with jitter runs each period once while the releases take turns', async () => {
  const connect = await serve()
  const LENGTH_MS = 100
  const draw = seededDraws()
  const periods: number[] = []
  for (let turn = 0; turn < 8; turn++) {
    const libraries = librariesOf(turn % 2 === 0 ? previousCheckout() : REPOSITORY)
    const schedule = (after: Date): number => (Math.floor(after.getTime() / LENGTH_MS) + 1) * LENGTH_MS + draw() * 50
    await using zk = await connect(libraries)
    const shutdown = new AbortController()
    await new libraries.ScheduledJob(zk, '/job', { schedule, missed: 'make-up' }).run(
      ({ time }) => periods.push(Math.floor(time.getTime() / LENGTH_MS)) % 2 === 0 && shutdown.abort(),
      { signal: shutdown.signal },
    )
  }
  expect(periods.map((period) => period - Number(periods.at(0)))).toEqual(Array.from({ length: 16 }, (_, index) => index))
})
