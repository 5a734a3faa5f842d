// Runs our column of each table in docs/using/other-systems.md, on paths whose parents do not exist yet.

import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'
import { connect, type WatchEvent, type ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { startServer } from '@tskeeper/testing'
import { expect, test, vi } from 'vitest'
import { until } from '../../support/waiting.ts'

const PAGE = readFileSync(new URL('../../../docs/using/other-systems.md', import.meta.url), 'utf8')
const PATH = '/app/new/key'

/** Runs the call in the row whose first cell contains `theirs`, with `names` as further variables. */
type Run = <T>(theirs: string, names?: object) => Promise<T>

/** Tests one section, and fails if the test leaves out one of its calls. */
function testSection(heading: string, body: (run: Run, zk: ZooKeeper) => Promise<void>): void {
  test(`the calls that replace ${heading} work on an empty server`, async () => {
    const section = PAGE.split('\n## ').find((each) => each.startsWith(heading)) ?? ''
    const rows = [...section.matchAll(/^\| (.+) \| `(.+?)`/gm)].map(([, cell = '', code = '']) => ({ cell, code }))
    const untested = new Set(rows)
    await using server = await startServer()
    // Without a logger, the jobs that fail on purpose would print warnings.
    const logger = { trace: vi.fn(), debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    await using zk = await connect(server.connectString, { logger })
    await body((theirs, names) => {
      const row = rows.find(({ cell }) => cell.includes(theirs))
      if (row === undefined) throw new Error(`${heading} has no row for ${theirs}`)
      untested.delete(row)
      const scope = { ...recipes, zk, path: PATH, lease: null, ...names }
      const statement = row.code.startsWith('for ') ? row.code : `return ${row.code}`
      return compileFunction(`return (async () => { ${statement} })()`, Object.keys(scope))(...Object.values(scope))
    }, zk)
    expect([...untested]).toEqual([])
  })
}

testSection('etcd', async (run, zk) => {
  expect(await run('client.get(')).toBeUndefined()
  expect(await run('getAll')).toEqual([])
  await run('client.put', { text: 'one' })
  expect(await run('getAll', { path: '/app/new' })).toEqual(['key'])
  await run('client.if', { version: 0, text: 'two' })
  await expect(run('client.if', { version: 0, text: 'three' })).rejects.toMatchObject({ code: 'BAD_VERSION' })
  expect(await run('client.get(')).toBe('two')

  const events = (await run<AsyncIterable<WatchEvent>>('watch', { path: '/members/eu' }))[Symbol.asyncIterator]()
  const first = events.next()
  await zk.sync('/')
  await run('lease', { path: '/members/eu/a', text: 'alive' })
  expect((await zk.get('/members/eu/a')).stat.ephemeralOwner).toBe(zk.sessionId)
  expect([(await first).value.path, (await events.next()).value.path]).toEqual(['/members/eu', '/members/eu/a'])
  await events.return?.()

  expect(await run('client.lock', { path: '/locks/a', work: () => 'done' })).toBe('done')
  const lead = () => Promise.reject(new Error('resigned'))
  await expect(run('election', { path: '/elections/a', lead })).rejects.toThrow('resigned')
})

testSection('Redis locks', async (run, zk) => {
  const lock = new recipes.Lock(zk, PATH)
  const rival = new recipes.Lock(zk, PATH)
  const lease = await run<recipes.Lease>('SET', { lock })
  expect(await run('SET', { lock: rival })).toBeNull()
  const next = run<recipes.Lease>('redlock.lock', { lock: rival, deadlineMs: 60_000 })
  await run('unlock', { lease })
  expect((await next).fencingToken).toBeGreaterThan(lease.fencingToken)
})

testSection('BullMQ', async (run, zk) => {
  const queue = await run<recipes.FifoQueue<string>>('new Queue', { codec: recipes.textCodec })
  const counts = () => run<recipes.JobCounts>('getJobCounts', { queue })
  const workUntil = async (theirs: string, names: object, isDone: () => boolean | Promise<boolean>): Promise<void> => {
    const stop = new AbortController()
    await Promise.all([run(theirs, { ...names, signal: stop.signal }), until(isDone).finally(() => stop.abort())])
  }

  await run('queue.add', { queue, data: 'plain' })
  for (const data of ['keyed', 'duplicate']) await run('deduplication', { queue, data, deduplicationKey: 'key' })
  const path = await run<string>('delay', { queue, data: 'later', delayMs: 3_600_000 })
  expect(await counts()).toMatchObject({ waiting: 2, delayed: 1 })
  const listed: recipes.ListedJob<string>[] = []
  for await (const job of await run<AsyncIterable<recipes.ListedJob<string>>>('getWaiting', {
    queue,
    limit: 1,
    after: undefined,
  }))
    listed.push(job)
  expect(listed.map((job) => [job.decode(), job.id])).toEqual([['plain', await run('job.id', { path: listed[0]?.path })]])
  await run('queue.pause', { queue })
  expect([await run('queue.isPaused', { queue }), await queue.poll()]).toEqual([true, null])
  await run('queue.resume', { queue })
  await run('queue.rateLimit', { queue, durationMs: 3_600_000 })
  expect(await queue.poll()).toBeNull()
  await queue.resume()
  expect((await run<recipes.ListedJob<string>>('your own', { queue, deduplicationKey: 'key' })).decode()).toBe('keyed')
  const id = recipes.jobIdOf(path)
  expect([await run('job.promote', { queue, id }), await run('getJob(', { queue, id })]).toMatchObject([
    true,
    { state: 'waiting' },
  ])
  expect(await run('job.remove', { queue, id })).toBe(true)
  await run('setGlobalConcurrency', { queue, runningMax: 1 })
  await run('setGlobalRateLimit', { queue, count: 100, windowMs: 1_000 })
  expect(await queue.limits()).toEqual({ runningMax: 1, rate: { count: 100, windowMs: 1_000 } })
  const later = new recipes.FifoQueue(zk, '/later', { attemptsMax: 1 })
  await later.put('job')
  const stop = new AbortController()
  const refusal = await run('DelayedError', { delayMs: 3_600_000 })
  const isDelayed = until(async () => (await later.jobCounts()).delayed === 1).finally(() => stop.abort())
  await Promise.all([later.process(() => Promise.reject(refusal), { signal: stop.signal }), isDelayed])

  const failing = vi.fn(() => Promise.reject(new Error('no luck')))
  await workUntil('attempts', { attemptsMax: 2, backoff: 1, handler: failing }, async () => (await counts()).failed === 2)
  expect(failing).toHaveBeenCalledTimes(4)
  await run('retryJobs', { queue })
  const done: string[] = []
  await workUntil('new Worker', { queue, concurrency: 2, handler: (job: string) => done.push(job) }, () => done.length === 2)
  expect(done.sort()).toEqual(['keyed', 'plain'])
  expect(await counts()).toMatchObject({ waiting: 0, running: 0, delayed: 0, failed: 0 })

  const next = new recipes.FifoQueue(zk, '/next', { codec: recipes.textCodec })
  const sinceMs = Date.now()
  await queue.put('first stage')
  const firstDueTimes: number[] = []
  const chain = async (_: string, context: recipes.JobContext): Promise<void> => {
    firstDueTimes.push(await run('job.timestamp', { context }))
    await run('next.add', { context, next, data: 'second stage' })
  }
  await workUntil('new Worker', { queue, concurrency: 1, handler: chain }, async () => (await next.size()) === 1)
  expect(firstDueTimes).toEqual([expect.toSatisfy((timeMs: number) => timeMs >= sinceMs && timeMs <= Date.now())])
  const running = await next.take()
  expect(await run('cancelJob', { queue: next, id: running.id })).toBe(true)
  await until(() => running.signal.aborted)

  for (const data of ['first', 'second']) await run('group: {', { queue: next, data, group: 'ann' })
  expect([(await next.poll())?.attempt, await next.poll()]).toEqual([1, null])
  const answering = new recipes.FifoQueue(zk, '/answers', { resultCodec: recipes.textCodec })
  const results: unknown[] = []
  void run('waitUntilFinished', { queue: answering, data: 'question' }).then((result) => results.push(result))
  await workUntil('new Worker', { queue: answering, concurrency: 1, handler: () => 'answer' }, () => results.length > 0)
  expect(results).toEqual(['answer'])

  for (const priority of [2, 1]) await run('priority', { path: '/urgent/jobs', data: `priority ${priority}`, priority })
  const entry = await new recipes.PriorityQueue(zk, '/urgent/jobs').take()
  expect(Buffer.from(entry.data).toString()).toBe('priority 1')

  const handler = vi.fn()
  await workUntil('upsertJobScheduler', { path: '/schedules/a', schedule: 50, handler }, () => handler.mock.calls.length >= 2)
})
