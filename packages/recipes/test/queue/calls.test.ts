import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { decodeText, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, onTestFinished, vi } from 'vitest'
import {
  type AttemptEnd,
  CallError,
  DelayQueue,
  FifoQueue,
  GiveBackError,
  type JobHandler,
  jsonCodec,
  PriorityQueue,
  textCodec,
} from '../../src/index.ts'
import { sweepFailureReasons } from '../../src/queue/failure-reasons.ts'
import { leaderTest, test } from '../support/queue-routes.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const QUIET = { logger: silentLogger }
const CODECS = { codec: textCodec, resultCodec: jsonCodec((value) => value as number) }

const lengthsOf = (zk: ZooKeeper, options = {}) => new FifoQueue(zk, '/app/lengths', { ...CODECS, ...options })
const childrenOf = (zk: ZooKeeper, name: string): Promise<string[]> => zk.children(`/app/lengths/${name}`).catch(() => [])
const errorOf = (calling: Promise<unknown>): Promise<CallError> =>
  calling.then(
    () => expect.unreachable(),
    (error) => error,
  )

/** Runs the handler until the result is disposed of. */
function work<T>(queue: { process(handler: never, options: object): Promise<void> }, handler: JobHandler<T>): AsyncDisposable {
  const stop = new AbortController()
  const processing = queue.process(handler as never, { signal: stop.signal, backoff: 0, concurrency: 16 })
  return {
    async [Symbol.asyncDispose]() {
      stop.abort()
      await processing
    },
  }
}

test('each call gets the result of its own job, also after a retry and in a group, and leaves no node', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await using _ = work<string>(lengthsOf(await world.client(QUIET)), (job, { attempt }) => {
    if (job.length % 7 === 0 && attempt === 1) throw new Error('once more')
    return job.length
  })
  const lengths = Array.from({ length: 70 }, (_, length) => length)
  const calls = lengths.map((length) => lengthsOf(zk).call('x'.repeat(length), length % 3 === 0 ? { group: 'a' } : {}))
  expect(await Promise.all(calls)).toEqual(lengths)
  await until(async () => (await childrenOf(zk, 'replies')).length === 0)
  await until(async () => (await childrenOf(zk, 'failed/reasons')).length === 0)
  expect(await childrenOf(zk, 'entries')).toEqual([])
})

test('without a result codec, a handler returns text, bytes or nothing, and any other value ends its job all the same', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, '/app/lengths', { codec: textCodec })
  const results: Record<string, unknown> = { text: 'ü', bytes: Uint8Array.of(0, 10), nothing: undefined, object: {} }
  await using _ = work<string>(queue, (job) => results[job])
  expect(decodeText(await queue.call('text'))).toBe('ü')
  expect([[...(await queue.call('bytes'))], [...(await queue.call('nothing'))]]).toEqual([[0, 10], []])
  expect(await errorOf(queue.call('object'))).toMatchObject({
    code: 'NO_RESULT',
    message: expect.stringContaining('resultCodec'),
  })
  expect(await errorOf(lengthsOf(zk).call('text'))).toMatchObject({
    code: 'NO_RESULT',
    message: expect.stringContaining('decoded'),
  })
  expect(await queue.jobCounts()).toMatchObject({ waiting: 0, running: 0, failed: 0 })
})

test('the other queues take calls, too', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const urgent = new PriorityQueue(zk, '/app/urgent', CODECS)
  const later = new DelayQueue(zk, '/app/later', CODECS)
  await using _urgent = work<string>(urgent, (job) => job.length)
  await using _later = work<string>(later, (job) => job.length)
  expect([await urgent.call('a', { priority: 3 }), await later.call('ab', { delayMs: 5 })]).toEqual([1, 2])
  await expect(urgent.call('a', { priority: 3, deduplicationKey: 'k' } as never)).rejects.toThrow(/call takes no key/)
})

test('a call rejects with the reason of its final failure, and the requeued job runs without it', async () => {
  await using world = await World.start()
  const queue = lengthsOf(await world.client(QUIET), { attemptsMax: 2 })
  let runCount = 0
  await using _ = work<string>(queue, () => {
    if (++runCount <= 2) throw new Error(`run ${runCount}`)
    return 0
  })
  const error = await errorOf(queue.call('job'))
  expect(error).toBeInstanceOf(CallError)
  expect(error).toMatchObject({ code: 'JOB_FAILED', reason: 'Error: run 2', isRetryable: false })
  const [failure] = await queue.failures()
  expect([failure?.id, await failure?.requeue()]).toEqual([error.jobId, true])
  await until(async () => runCount === 3 && (await queue.size()) === 0)
})

test.each(['waits', 'runs', 'is emptied out'] as const)('a call rejects if its job is cancelled while it %s', async (state) => {
  await using world = await World.start()
  const other = lengthsOf(await world.client())
  const rejection = errorOf(lengthsOf(await world.client()).call('job'))
  await until(async () => (await other.size()) === 1)
  const [job] = await Array.fromAsync(other.jobs('waiting'))
  if (state === 'runs') await other.take()
  if (state === 'is emptied out')
    await other.maintenance.cancelAll({ confirm: async () => undefined, onChanged: () => undefined })
  else await other.cancel(job?.id ?? null, { running: true })
  expect(await rejection).toMatchObject({ code: 'JOB_CANCELLED', jobId: job?.id })
})

test('a caller that gives up, or loses its session, leaves its job running, and learns its id', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const expiring = await world.client(QUIET)
  const queue = lengthsOf(zk)
  const stop = new AbortController()
  const rejections = [errorOf(queue.call('a', { signal: stop.signal })), errorOf(lengthsOf(expiring).call('b'))]
  await until(async () => (await queue.size()) === 2)
  stop.abort()
  await world.expire(expiring)
  const errors = await Promise.all(rejections)
  expect(errors.map(({ code }) => code)).toEqual(['ABORTED', 'SESSION_EXPIRED'])
  await until(async () => (await childrenOf(zk, 'replies')).length === 0)
  const ids: string[] = []
  await using _ = work<string>(queue, (_job, { id }) => ids.push(id))
  await until(async () => (await queue.size()) === 0)
  expect(ids.sort()).toEqual(errors.map(({ jobId }) => jobId).sort())
})

test('a caller that gives up learns whether its job is stored', async () => {
  await using world = await World.start()
  const zk = await world.proxied(QUIET)
  const queue = lengthsOf(zk)
  const stop = new AbortController()
  const get = vi.spyOn(zk, 'get')
  const stored = errorOf(queue.call('a', { signal: stop.signal }))
  await until(() => get.mock.calls.some(([path]) => path.includes('/replies/')))
  const lost = world.proxy.loseRequest(Opcode.multi).then(() => world.proxy.block())
  const unconfirmed = errorOf(queue.call('b', { signal: stop.signal }))
  await lost
  stop.abort()
  expect([await stored, await unconfirmed]).toMatchObject([{ isStored: true }, { code: 'ABORTED', isStored: false }])
})

test('a call notices that its job was deleted without a reply', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const rejection = errorOf(lengthsOf(await world.client({ sessionTimeoutMs: 3_000 })).call('job'))
  await until(async () => (await childrenOf(zk, 'entries')).length === 1)
  await zk.delete('/app/lengths/entries', { recursive: true })
  expect(await rejection).toMatchObject({ code: 'NO_RESULT', message: expect.stringContaining('without a reply') })
})

test.each(['put', 'acknowledgement'] as const)('a call gets its result although the reply to the %s is lost', async (lost) => {
  await using world = await World.start()
  const direct = lengthsOf(await world.client())
  const proxied = lengthsOf(await world.proxied(QUIET))
  const jobs: string[] = []
  await using _ = work<string>(lost === 'put' ? direct : proxied, (job) => {
    if (job === 'second' && lost === 'acknowledgement') void world.proxy.loseReplyTo(Opcode.multi)
    return jobs.push(job)
  })
  const caller = lost === 'put' ? proxied : direct
  await caller.call('first')
  await until(async () => (await childrenOf(await world.client(), 'replies')).length === 0)
  if (lost === 'put') void world.proxy.loseReplyTo(Opcode.multi)
  expect([await caller.call('second'), jobs]).toEqual([2, ['first', 'second']])
})

test('a result that is too large ends its job with its attached writes, and rejects the call', async () => {
  await using world = await World.start()
  const zk = await world.client(QUIET)
  const queue = new FifoQueue(zk, '/app/lengths')
  await using _ = work(queue, (_job, { attach }) => {
    attach({ type: 'create', path: '/app/done', data: '' })
    return new Uint8Array(2_000_000)
  })
  expect(await errorOf(queue.call('job'))).toMatchObject({ code: 'NO_RESULT', message: expect.stringContaining('too large') })
  expect([await queue.size(), (await zk.exists('/app/done'))?.version]).toEqual([0, 0])
})

leaderTest('a result that exceeds the quota ends its job', async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  await zk.create('/app', '')
  await zk.create('/zookeeper/quota/app/zookeeper_limits', 'byteHardLimit=500', { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=0,bytes=0')
  const queue = new FifoQueue(zk, '/app/lengths')
  await using _ = work(queue, () => new Uint8Array(600))
  expect([(await errorOf(queue.call('job'))).code, await queue.size()]).toEqual(['NO_RESULT', 0])
})

test('a worker that may not write the reply ends its job, and a caller that may not delete it puts none', async () => {
  await using world = await World.start()
  const zk = await world.client({ ...QUIET, sessionTimeoutMs: 3_000 })
  const queue = lengthsOf(zk)
  const rejection = errorOf(queue.call('job'))
  await until(async () => (await queue.size()) === 1)
  const [reply] = await childrenOf(zk, 'replies')
  const only = (perms: number) => [{ scheme: 'world', id: 'anyone', perms }]
  await zk.setAcl(`/app/lengths/replies/${reply}`, only(Perm.read))
  await (await queue.take()).acknowledge()
  expect((await rejection).code).toBe('NO_RESULT')
  await zk.create('/app/closed/replies', '', { withParents: true })
  await zk.setAcl('/app/closed/replies', only(Perm.all & ~Perm.delete))
  const closed = new FifoQueue(zk, '/app/closed')
  await expect(closed.call('job')).rejects.toThrow(/call needs the permissions .* on \/app\/closed\/replies/)
  expect(await closed.size()).toBe(0)
})

test("a retried job's last error lasts as long as the job, and a sweep spares it", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = lengthsOf(zk)
  const paths = [await queue.put('done'), await queue.put('cancelled'), await queue.put('emptied')]
  for (const reason of ['first', 'second']) {
    const entries = [await queue.take(), await queue.take(), await queue.take()]
    for (const entry of entries) await entry.retry({ delayMs: 0, reason })
  }
  for (const name of ['a', 'b']) await zk.create(`/app/lengths/failed/reasons/${name}`, '')
  await sweepFailureReasons(zk, '/app/lengths/failed')
  expect(await Array.fromAsync(queue.jobs('waiting'), ({ lastError }) => lastError)).toEqual(['second', 'second', 'second'])
  await (await queue.take()).acknowledge()
  await queue.cancel(paths[1] ?? null)
  await queue.maintenance.cancelAll({ confirm: async () => undefined, onChanged: () => undefined })
  expect([await queue.size(), await childrenOf(zk, 'failed/reasons')]).toEqual([0, []])
})

test('a refused acknowledgement leaves the last error', async () => {
  await using world = await World.start()
  const queue = lengthsOf(await world.client())
  const path = await queue.put('job')
  await (await queue.take()).retry({ delayMs: 0, reason: 'first' })
  const entry = await queue.take()
  entry.attach({ type: 'delete', path: '/missing' })
  await expect(entry.acknowledge()).rejects.toMatchObject({ code: 'NO_NODE' })
  expect(await queue.job(path)).toMatchObject({ lastError: 'first' })
})

test('an acknowledgement directly before close ends a retried job that has no last error', async () => {
  await using world = await World.start()
  const queue = lengthsOf(await world.client())
  await queue.put('job')
  await (await queue.take()).retry({ delayMs: 0 })
  const zk = await world.client(QUIET)
  const job = await lengthsOf(zk).take()
  await Promise.all([job.acknowledge(), zk.close()])
  expect(await queue.size()).toBe(0)
})

test('each attempt publishes its outcome once', async () => {
  const ends: AttemptEnd[] = []
  const record = (end: unknown): void => void ends.push(end as AttemptEnd)
  subscribe('tskeeper:queue:job:end', record)
  onTestFinished(() => void unsubscribe('tskeeper:queue:job:end', record))
  await using world = await World.start()
  const queue = lengthsOf(await world.client(QUIET), { attemptsMax: 2 })
  const error = new Error('no luck')
  const givenBack = new GiveBackError({ delayMs: 60_000 })
  const jobs = new Map<string, string>()
  {
    await using _ = work<string>(queue, async (job, { id }) => {
      jobs.set(id, job)
      if (job === 'fails') throw error
      if (job === 'waits') throw givenBack
      if (job === 'is cancelled') await queue.cancel(id, { running: true })
    })
    for (const job of ['works', 'fails', 'waits', 'is cancelled']) await queue.put(job)
    await until(() => ends.length === 5)
  }
  const seen = ends.map((end) => [jobs.get(end.id), end.attempt, end.outcome, end.error])
  expect(seen.sort()).toEqual([
    ['fails', 1, 'retried', error],
    ['fails', 2, 'failed', error],
    ['is cancelled', 1, 'lost', undefined],
    ['waits', 1, 'given back', givenBack],
    ['works', 1, 'done', undefined],
  ])
  expect(ends.every(({ queue, durationMs }) => queue === '/app/lengths' && durationMs >= 0)).toBe(true)
})
