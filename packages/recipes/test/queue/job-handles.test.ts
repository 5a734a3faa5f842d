// A job's age, its key as a handle, and the cancelling of a running job.

import { Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect } from 'vitest'
import { DelayQueue, FifoQueue, GiveBackError, jobIdOf, textCodec } from '../../src/index.ts'
import { untilAborted } from '../../src/session/cancellation.ts'
import { test } from '../support/queue-routes.ts'
import { until, World } from '../support/test-world.ts'

const PATH = '/jobs'
const HOUR_MS = 3_600_000

/** A client whose wall clock stands still, until `pass` moves it. */
async function withClock(world: World): Promise<{ zk: ZooKeeper; beganMs: number; pass: (durationMs: number) => void }> {
  const { runtime } = await world.client()
  const beganMs = runtime.clock.nowMs() - 60_000
  let nowMs = beganMs
  const clock = { nowMs: () => nowMs, monotonicMs: () => runtime.clock.monotonicMs() }
  const zk = await world.client({ logger: silentLogger, runtime: { ...runtime, clock } })
  return { zk, beganMs, pass: (durationMs) => void (nowMs += durationMs) }
}

test('a job that is always given back keeps its first due time, and ages in the counts', async () => {
  await using world = await World.start()
  const { zk, beganMs, pass } = await withClock(world)
  const queue = new FifoQueue(zk, PATH)
  expect(jobIdOf(await queue.put('job'))).toMatch(/^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/)
  const seen: number[] = []
  for (let round = 0; round < 3; round++, pass(HOUR_MS)) {
    const stop = new AbortController()
    await queue.process(
      (_, { firstDueMs }) => {
        seen.push(firstDueMs)
        stop.abort()
        throw new GiveBackError({ delayMs: HOUR_MS })
      },
      { signal: stop.signal },
    )
    expect(await queue.jobCounts()).toMatchObject({ delayed: 1, oldestWaitingMs: null, oldestAgeMs: round * HOUR_MS })
  }
  const [listed] = await Array.fromAsync(queue.jobs('waiting'))
  expect([...seen, listed?.firstDueMs]).toEqual(Array(4).fill(beganMs))
})

test.each([FifoQueue, DelayQueue])('a delayed job has no age until it is due, and a running one has: %o', async (Queue) => {
  await using world = await World.start()
  const { zk, beganMs, pass } = await withClock(world)
  const queue = new Queue(zk, PATH)
  await queue.put('job', { delayMs: HOUR_MS })
  expect((await queue.jobCounts()).oldestAgeMs).toBe(0)
  pass(HOUR_MS + 5)
  expect([(await queue.take()).firstDueMs, (await queue.jobCounts()).oldestAgeMs]).toEqual([beganMs + HOUR_MS, 5])
})

test('a job without a time in its id, and one that is run early, go by their nodes', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const early = await queue.put('job', { delayMs: HOUR_MS })
  await queue.runNow(early)
  const foreign = await zk.create(`${PATH}/entries/entry-100-`, 'job', { mode: 'persistent-sequential' })
  const first = await queue.take()
  const second = await queue.take()
  expect(first.firstDueMs).toBeLessThan(Date.now() + HOUR_MS / 2)
  expect(second.firstDueMs).toBe((await zk.exists(foreign))?.ctime)
})

test('a key finds the live job, and then the one that failed last', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH, { codec: textCodec })
  const key = { deduplicationKey: 'order 7' }
  const found = async () => ((job) => job && [job.state, job.decode()])(await queue.job(key))
  expect(await found()).toBeNull()
  for (let count = 1; count <= 40; count++) {
    await queue.put(`try ${count}`, key)
    await (await queue.take()).fail()
  }
  expect(await found()).toEqual(['failed', 'try 40'])
  await queue.put('live', key)
  expect(await found()).toEqual(['waiting', 'live'])
  await queue.take()
  expect([await found(), await queue.job({ deduplicationKey: 'order' })]).toEqual([['running', 'live'], null])
})

test('on request, cancel ends a running job, which frees its share of the limit and never starts again', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client({ logger: silentLogger }), PATH, { codec: textCodec })
  const operator = new FifoQueue(await world.client(), PATH)
  for (const job of ['stuck', 'next', 'waits']) await queue.put(job, { deduplicationKey: job })
  await operator.setLimits({ runningMax: 1 })
  const stop = new AbortController()
  const signals = new Map<string, AbortSignal>()
  const processing = queue.process((job, { signal }) => signals.set(job, signal) && untilAborted(signal, stop.signal), {
    concurrency: 3,
    signal: stop.signal,
  })
  await until(() => signals.size === 1)
  expect(await operator.cancel({ deduplicationKey: 'stuck' })).toBe(false)
  for (const job of ['waits', 'stuck']) expect(await operator.cancel({ deduplicationKey: job }, { running: true })).toBe(true)
  await until(() => signals.size === 2 && signals.get('stuck')?.aborted === true)
  stop.abort()
  await processing
  expect([[...signals.keys()], await operator.size(), await operator.failed.size()]).toEqual([['stuck', 'next'], 0, 0])
  expect(await operator.cancel({ deduplicationKey: 'stuck' }, { running: true })).toBe(false)
})

test.each([
  { node: 'entries', lacks: 'read', call: (queue: FifoQueue) => queue.poll() },
  { node: 'taken', lacks: 'read', call: (queue: FifoQueue) => queue.poll() },
  { node: 'taken', lacks: 'create', call: (queue: FifoQueue) => queue.take() },
  { node: 'entries', lacks: 'create', call: (queue: FifoQueue) => queue.put('job') },
  { node: 'entries', lacks: 'delete', call: (queue: FifoQueue) => queue.take().then((entry) => entry.acknowledge()) },
  { node: 'receipts', lacks: 'write', call: (queue: FifoQueue) => queue.put('job', { deduplicationKey: 'k' }) },
  { node: '', lacks: 'create', call: (queue: FifoQueue) => queue.pause({ durationMs: 5 }) },
] as const)('a NO_AUTH names the permission $lacks on the node "$node"', async ({ node, lacks, call }) => {
  await using world = await World.start({})
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  await zk.create(`${PATH}/taken`)
  const path = node === '' ? PATH : `${PATH}/${node}`
  await zk.setAcl(path, [{ perms: Perm.all & ~Perm[lacks], scheme: 'world', id: 'anyone' }])
  await expect(call(queue)).rejects.toMatchObject({
    code: 'NO_AUTH',
    message: expect.stringContaining(`permission ${lacks} on ${path} `),
  })
})

test.each(['id', 'ID', 'first path', 'failed path', 'key'] as const)(
  'job, runNow and cancel accept the %s of a job',
  async (form) => {
    await using world = await World.start()
    const queue = new FifoQueue(await world.client(), PATH)
    const key = { deduplicationKey: 'Order-17' }
    const path = (await queue.put('job', key)) ?? ''
    const id = jobIdOf(path)
    await (await queue.take()).fail()
    const [failed] = await queue.failures()
    const job = { id, ID: id.toUpperCase(), 'first path': path, 'failed path': failed?.path ?? '', key }[form]
    expect(await queue.job(job)).toMatchObject({ id, state: 'failed' })
    await failed?.requeue()
    await (await queue.take()).retry({ delayMs: HOUR_MS })
    expect(await queue.runNow(job)).toBe(true)
    expect(await queue.job(job)).toMatchObject({ id, state: 'waiting' })
    expect([await queue.cancel(job), await queue.job(job)]).toEqual([true, null])
  },
)

test('a retry whose delay is ended runs before the jobs that were put after it', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  const id = jobIdOf(await queue.put('retried'))
  await (await queue.take()).retry({ delayMs: HOUR_MS })
  await queue.put('newer')
  await queue.runNow(id)
  expect(await queue.job(id)).toMatchObject({ state: 'waiting', dueMs: null, attempts: 1 })
  expect(jobIdOf((await queue.take()).path)).toBe(id)
})

test.each(['id', 'path', 'key', 'running', 'acknowledge', 'fail'] as const)(
  'no reason outlives its failed job: %s',
  async (way) => {
    await using world = await World.start()
    const zk = await world.client({ logger: silentLogger })
    const queue = new FifoQueue(zk, PATH)
    const key = { deduplicationKey: 'order-17' }
    await queue.put('stays')
    await (await queue.take()).fail({ reason: 'stays' })
    const stays = await queue.failed.take()
    const reasons = await zk.children(`${PATH}/failed/reasons`)
    for (const options of [{ reason: 'goes' }, {}]) {
      const id = jobIdOf(await queue.put('job', key))
      await (await queue.take()).fail(options)
      if (way === 'acknowledge' || way === 'fail') await (await queue.failed.take())[way]()
      else {
        if (way === 'running') await queue.failed.take()
        const job = { id, running: id, key, path: (await queue.job(id))?.path ?? '' }[way]
        expect(await queue.failed.cancel(job, { running: way === 'running' })).toBe(true)
      }
      expect([await queue.failed.size(), await zk.children(`${PATH}/failed/reasons`)]).toEqual([1, reasons])
    }
    await stays.release()
  },
)

test('a failed job is cancelled even if its reason may not be deleted', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const id = jobIdOf(await queue.put('job'))
  await (await queue.take()).fail({ reason: 'no' })
  await zk.setAcl(`${PATH}/failed/reasons`, [{ perms: Perm.read, scheme: 'world', id: 'anyone' }])
  expect([await queue.failed.cancel(id), await queue.failed.size()]).toEqual([true, 0])
})
