import { CREATOR_ALL_ACL } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, jobIdOf, type ListedJob, PriorityQueue, textCodec } from '../../src/index.ts'
import { test } from '../support/queue-routes.ts'
import { World } from '../support/test-world.ts'

const PATH = '/jobs'
const TEXT = { codec: textCodec }
const HOUR_MS = 3_600_000

async function all<T>(jobs: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const job of jobs) found.push(job)
  return found
}

const texts = (jobs: readonly ListedJob<string>[]): string[] => jobs.map((job) => job.decode())

test.each(['ours', 'kazoo'])('a UUID is the id through a retry, a failure and a requeue, else the name: %s', async (producer) => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const path = await (producer === 'ours'
    ? queue.put('job')
    : zk.create(`${PATH}/entries/entry-100-`, 'job', { mode: 'persistent-sequential', withParents: true }))
  await (await queue.take()).retry({ delayMs: 0 })
  const retried = await queue.take()
  await retried.fail()
  const [failed] = await queue.failures()
  await failed?.requeue()
  const [listed] = await all(queue.jobs('waiting'))
  const paths = [path, retried.path, failed?.path ?? null, listed?.path ?? null]
  const ids = producer === 'ours' ? Array(4).fill(listed?.id) : paths.map((each) => each?.split('/').at(-1))
  expect([new Set(paths).size, paths.map(jobIdOf), listed?.id, jobIdOf(null)]).toEqual([4, ids, ids[3], null])
})

test.each([undefined, 'mailer 7', 'half a pair: \ud800'])('jobs are listed by state, with the worker %j', async (name) => {
  await using world = await World.start()
  const zk = await world.client(name === undefined ? {} : { name })
  const queue = new PriorityQueue(zk, PATH, TEXT)
  await queue.put('last', { priority: 1, delayMs: 2 * HOUR_MS })
  await queue.put('later', { priority: 9, delayMs: HOUR_MS })
  for (const priority of [3, 1, 2]) await queue.put(`priority ${priority}`, { priority })
  const { path } = await queue.take()
  expect(texts(await all(queue.jobs('waiting')))).toEqual(['priority 2', 'priority 3'])
  const delayed = await all(queue.jobs('delayed'))
  expect([texts(delayed), delayed[0]]).toMatchObject([
    ['later', 'last'],
    { dueMs: expect.any(Number), attempts: 0, worker: null },
  ])
  const worker = { name: Buffer.from(name ?? '').toString(), session: `0x${BigInt.asUintN(64, zk.sessionId).toString(16)}` }
  expect(await all(queue.jobs('running'))).toMatchObject([{ path, dueMs: null, attempts: 1, worker }])
})

test('pages follow each other although jobs end, and read only their own payloads', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new DelayQueue(zk, PATH, TEXT)
  const jobs = Array.from({ length: 90 }, (_, index) => String(index))
  const paths = await Promise.all(jobs.map((job) => queue.putAt(job, { dueMs: 0 })))
  const get = vi.spyOn(zk, 'get')
  const first = await all(queue.jobs('waiting', { limit: 5 }))
  expect([texts(first), get.mock.calls.length]).toEqual([jobs.slice(0, 5), 5])
  await queue.cancel(paths[4] ?? null)
  const second: ListedJob<string>[] = []
  for await (const job of queue.jobs('waiting', { limit: 40, after: first.at(-1)?.path }))
    if (second.push(job) === 1) await queue.cancel(paths[40] ?? null)
  expect(texts(second)).toEqual([...jobs.slice(5, 40), ...jobs.slice(41, 46)])
  await expect(all(queue.jobs('waiting', { after: 'an id' }))).rejects.toThrow('after must be the path of a listed job')
  expect(() => queue.jobs('failed' as never)).toThrow('allFailures')
})

test('a job that its ACL hides is listed without its payload', async () => {
  await using world = await World.start()
  const owner = await world.client({ auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  const queue = new FifoQueue(await world.client(), PATH, TEXT)
  await queue.put('open')
  const path = await new FifoQueue(owner, PATH, { acl: CREATOR_ALL_ACL }).put('secret')
  const [open, hidden] = await all(queue.jobs('waiting'))
  expect([open?.decode(), hidden]).toMatchObject(['open', { id: jobIdOf(path), data: null, queuedAtMs: null }])
  expect(() => hidden?.decode()).toThrow('may not read the job')
})
