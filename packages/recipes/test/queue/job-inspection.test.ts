import { decodeText, Perm } from '@tskeeper/client'
import { expect } from 'vitest'
import { DelayQueue, FifoQueue } from '../../src/index.ts'
import { test } from '../support/queue-routes.ts'
import { World } from '../support/test-world.ts'

const PATH = '/jobs'
const HOUR_MS = 3_600_000

test('jobCounts tells the states apart, and a job waits from the time when it is due', async () => {
  await using world = await World.start()
  const { runtime } = await world.client()
  let skippedMs = 0
  const clock = { monotonicMs: () => runtime.clock.monotonicMs(), nowMs: () => runtime.clock.nowMs() + skippedMs }
  const queue = new DelayQueue(await world.client({ runtime: { ...runtime, clock } }), PATH)
  expect(await queue.jobCounts()).toEqual({
    waiting: 0,
    running: 0,
    delayed: 0,
    failed: 0,
    oldestWaitingMs: null,
    oldestAgeMs: 0,
  })
  for (const hours of [9, 0, 0, 0, 3]) await queue.put('job', { delayMs: hours * HOUR_MS })
  await (await queue.take()).fail()
  await (await queue.take()).retry({ delayMs: 2 * HOUR_MS })
  await queue.take()
  expect(await queue.jobCounts()).toEqual({
    waiting: 0,
    running: 1,
    delayed: 3,
    failed: 1,
    oldestWaitingMs: null,
    oldestAgeMs: expect.any(Number),
  })
  skippedMs = 5 * HOUR_MS
  const { oldestWaitingMs, oldestAgeMs, ...counts } = await queue.jobCounts()
  expect(oldestAgeMs).toBeGreaterThanOrEqual(oldestWaitingMs ?? 0)
  expect([counts, Math.round((oldestWaitingMs ?? 0) / HOUR_MS)]).toEqual([{ waiting: 2, running: 1, delayed: 1, failed: 1 }, 3])
})

test('allFailures goes beyond the limit of failures, in order, and leaves out later ones', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await Promise.all(Array.from({ length: 1_010 }, (_, index) => queue.failed.put(String(index))))
  const seen: number[] = []
  for await (const { data } of queue.allFailures()) if (seen.push(Number(decodeText(data))) === 1) await queue.failed.put('-1')
  expect([seen, (await queue.failures()).length]).toEqual([[...Array(1_010).keys()], 1_000])
  const aborted = queue.allFailures({ signal: AbortSignal.abort() })[Symbol.asyncIterator]()
  await expect(aborted.next()).rejects.toMatchObject({ code: 'ABORTED' })
})

test('discard deletes a job and its reason, unless another client has it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  await (await queue.take()).fail({ reason: 'why' })
  const [job] = await queue.failures()
  const held = await new FifoQueue(await world.client(), PATH).failed.take()
  expect(await job?.discard()).toBe(false)
  await held.release()
  expect([await job?.discard(), await job?.discard(), await job?.requeue()]).toEqual([true, false, false])
  expect([await queue.size(), await queue.failed.size(), await zk.children(`${PATH}/failed/reasons`)]).toEqual([0, 0, []])
})

test.each([true, false])('a consumer without admin moves protected jobs only if they inherit their ACL: %s', async (inherits) => {
  await using world = await World.start(inherits ? { 'acl.inherit': '/app' } : {})
  const zk = await world.client({ auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  const acl = [{ perms: Perm.all & ~Perm.admin, scheme: 'auth', id: '' }]
  await zk.create('/app', '', { acl })
  const queue = new FifoQueue(zk, '/app/jobs')
  await (inherits ? queue : new FifoQueue(zk, queue.path, { acl })).put('job')
  const retrying = (await queue.take()).retry({ delayMs: 0 })
  if (!inherits) return await expect(retrying).rejects.toMatchObject({ code: 'NO_AUTH' })
  await retrying
  await (await queue.take()).fail({ reason: 'why' })
  const stranger = await world.client()
  const expectClosed = async (path: string): Promise<void> => {
    await expect(stranger.get(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
    for (const name of await zk.children(path)) await expectClosed(`${path}/${name}`)
  }
  await expectClosed('/app')
  const [job] = await queue.failures()
  expect([job?.reason, await job?.requeue(), await queue.size()]).toEqual(['why', true, 1])
  await expectClosed('/app')
})

test('an ACL that an administrator has set on a running job and its claim does not pass for an inherited one', async () => {
  await using world = await World.start({})
  const zk = await world.client({ auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  const entry = await queue.take()
  for (const path of [entry.path, entry.path.replace('/entries/', '/taken/'), `${PATH}/entries`])
    await zk.setAcl(path, [{ perms: Perm.all & ~Perm.admin, scheme: 'auth', id: '' }])
  await expect(entry.retry({ delayMs: 0 })).rejects.toMatchObject({ code: 'NO_AUTH' })
})
