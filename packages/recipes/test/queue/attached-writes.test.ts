import { decodeText, OPEN_ACL, Perm, silentLogger, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { compareJobs, parseJobName, RANK_MAX } from '@tskeeper/protocol/layouts'
import { MARKED_OPS_MAX } from '@tskeeper/protocol/queues'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, type JobContext, PriorityQueue, textCodec } from '../../src/index.ts'
import { JobWriter } from '../../src/queue/put/job-writer.ts'
import { withApacheQuotas } from '../support/apache-quotas.ts'
import { test } from '../support/queue-routes.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const TEXT = { codec: textCodec }
const QUIET = { logger: silentLogger }

function stages(zk: ZooKeeper, options = {}): [FifoQueue<string>, FifoQueue<string>] {
  return [new FifoQueue(zk, '/app/one', { ...TEXT, ...options }), new FifoQueue(zk, '/app/two', TEXT)]
}

async function textsOf(queue: Pick<FifoQueue<string>, 'jobs'>, state: 'waiting' | 'delayed' = 'waiting'): Promise<string[]> {
  return await Array.fromAsync(queue.jobs(state), (job) => job.decode())
}

/** Runs the handler until `isDone`. */
async function work(
  queue: FifoQueue<string>,
  handler: (job: string, context: JobContext) => unknown,
  isDone: () => Promise<boolean> = async () => (await queue.size()) === 0,
  concurrency = 1,
): Promise<void> {
  const stop = new AbortController()
  const processing = queue.process(handler, { signal: stop.signal, backoff: 0, concurrency })
  await Promise.race([processing, until(isDone)])
  stop.abort()
  await processing
}

async function limit(zk: ZooKeeper, path: string, count: number): Promise<void> {
  await zk.create(path, '', { withParents: true })
  await zk.create(`/zookeeper/quota${path}/zookeeper_limits`, `count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=${count}`, {
    withParents: true,
  })
  await zk.create(`/zookeeper/quota${path}/zookeeper_stats`, 'count=0,bytes=0')
}

test('puts into all kinds of queue and operations commit with the acknowledgement, in one transaction', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const [one, two] = stages(zk)
  const urgent = new PriorityQueue(zk, '/app/urgent', TEXT)
  const later = new DelayQueue(zk, '/app/later', TEXT)
  await one.put('doc')
  await work(one, (job, { attachPut, attach }) => {
    for (const part of ['a', 'b']) attachPut(two, `${job} ${part}`)
    attachPut(urgent, 'second', { priority: 2 })
    attachPut(urgent, 'first', { priority: 1, deduplicationKey: 'k' })
    attachPut(later, 'tomorrow', { delayMs: 86_400_000 })
    attach({ type: 'create', path: '/app/done', data: job })
  })
  expect([await textsOf(two), await textsOf(urgent), await textsOf(later, 'delayed')]).toEqual([
    ['doc a', 'doc b'],
    ['first', 'second'],
    ['tomorrow'],
  ])
  const zxids = await Promise.all(
    ['one/entries', 'two/entries', 'later/entries', 'done'].map((path) => zk.exists(`/app/${path}`)),
  )
  expect(new Set(zxids.map((stat) => stat?.pzxid)).size).toBe(1)
})

test('a failed attempt and a lost claim write nothing', async () => {
  await using world = await World.start()
  const zk = await world.client(QUIET)
  const [one, two] = stages(zk)
  await one.put('doc')
  await work(one, async (_, { attachPut, attempt, path }) => {
    attachPut(two, `attempt ${attempt}`)
    if (attempt === 1) throw new Error('failure')
    if (attempt === 2) await zk.delete(path.replace('/entries/', '/taken/'))
  })
  expect(await textsOf(two)).toEqual(['attempt 3'])
})

test('a taken key is a success, and a job may put its own key', async () => {
  await using world = await World.start()
  const [one, two] = stages(await world.client())
  await two.put('old', { deduplicationKey: 'k' })
  await one.put('first', { deduplicationKey: 'own' })
  const entry = await one.take()
  entry.attachPut(two, 'new', { deduplicationKey: 'k' })
  for (const job of ['once', 'twice']) entry.attachPut(two, job, { deduplicationKey: 'other' })
  entry.attachPut(one, 'again', { deduplicationKey: 'own' })
  await entry.acknowledge()
  expect([await textsOf(one), await textsOf(two)]).toEqual([['again'], ['old', 'once']])
})

test('an acknowledgement with more puts than the leader rewrites still adds each key once', async () => {
  await using world = await World.start()
  const [one, two] = stages(await world.client())
  await two.put('old', { deduplicationKey: 'k' })
  await one.put('first')
  const entry = await one.take()
  for (let count = 0; count < MARKED_OPS_MAX; count++) entry.attachPut(two, 'part')
  for (const key of ['k', 'other', 'other']) entry.attachPut(two, key, { deduplicationKey: key })
  await entry.acknowledge()
  expect(await two.size()).toBe(MARKED_OPS_MAX + 2)
})

test('concurrent workers add each key once', async () => {
  await using world = await World.start()
  const [one, two] = stages(await world.client())
  await Promise.all(Array.from({ length: 60 }, (_, index) => one.put(String(index % 20))))
  const run = async (): Promise<void> => {
    const [from, to] = stages(await world.client())
    await work(from, (job, { attachPut }) => attachPut(to, job, { deduplicationKey: job }), undefined, 8)
  }
  await Promise.all([run(), run(), run()])
  expect((await textsOf(two)).map(Number).sort((left, right) => left - right)).toEqual([...Array(20).keys()])
})

test.each([
  { name: 'a missing node', attach: { type: 'set', path: '/missing', data: '' }, reason: /\/missing.*NO_NODE/ },
  { name: 'a version', attach: { type: 'check', path: '/app', version: 7 }, reason: /BAD_VERSION/ },
  { name: 'an ACL', attach: { type: 'create', path: '/closed/x' }, reason: /permission create on \/closed/ },
  { name: 'a bad path', attach: { type: 'delete', path: 'relative' }, reason: /must start with/ },
  { name: 'its size', attach: { type: 'create', path: '/big', data: 'x'.repeat(2_000_000) }, reason: /jute.maxbuffer/ },
] as const)('a refusal for $name fails the attempt, and not the consumer', async ({ attach, reason }) => {
  await using world = await World.start()
  const zk = await world.client(QUIET)
  const [one, two] = stages(zk, { attemptsMax: 2 })
  await zk.create('/closed', '', { acl: [{ perms: Perm.read, scheme: 'world', id: 'anyone' }] })
  for (const job of ['bad', 'good']) await one.put(job)
  await work(one, (job, context) => {
    context.attachPut(two, job)
    if (job === 'bad') context.attach(attach)
  })
  expect([await textsOf(two), await one.failures()]).toMatchObject([['good'], [{ reason: expect.stringMatching(reason) }]])
})

test('a taken entry stays with its client after a refusal', async () => {
  await using world = await World.start()
  const [one] = stages(await world.client())
  await one.put('doc')
  const entry = await one.take()
  entry.attach({ type: 'delete', path: '/missing' })
  await expect(entry.acknowledge()).rejects.toMatchObject({ code: 'NO_NODE', path: '/missing' })
  expect(entry.signal.aborted).toBe(false)
  await entry.retry({ delayMs: 0 })
  expect((await one.take()).attempt).toBe(2)
})

test("an attached job's delay, age and id count from the acknowledgement, and its arguments from the call", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const [one, two] = stages(zk)
  const later = new DelayQueue(zk, '/app/later', TEXT)
  await one.put('doc')
  const entry = await one.take()
  const options = { delayMs: 60_000 }
  entry.attachPut(two, 'now')
  entry.attachPut(two, 'delayed', options)
  entry.attachPut(later, 'delayed', options)
  options.delayMs = 1
  expect(() => entry.attachPut(later, 'never', { delayMs: RANK_MAX })).toThrow('dueMs must be')
  const endMs = zk.runtime.clock.nowMs() + 3_600_000
  using _clock = vi.spyOn(zk.runtime.clock, 'nowMs').mockReturnValue(endMs)
  await entry.acknowledge()
  const timesOf = async ({ path }: { path: string }): Promise<number[][]> => {
    const names = (await zk.children(`${path}/entries`)).flatMap((name) => parseJobName(name) ?? []).sort(compareJobs)
    return names.map(({ idTimeMs, retryAtMs, rank }) => [idTimeMs, retryAtMs, rank])
  }
  const dueMs = endMs + 60_000
  expect(await timesOf(two)).toEqual([
    [endMs, 0, 0],
    [dueMs, dueMs, 0],
  ])
  expect(await timesOf(later)).toEqual([[dueMs, dueMs, dueMs]])
})

test('puts and attached puts keep their order after the sequence numbers are used up', async () => {
  // Only our servers let a client set the counter.
  await using world = await World.start({})
  const zk = await world.client()
  const [one, two] = stages(zk)
  await one.put('doc')
  await zk.create('/app/two/entries/_tskeeper_counter-2147483647', '', { withParents: true })
  const jobs = Array.from({ length: 20 }, (_, index) => `job ${index}`)
  const paths = await Promise.all(jobs.map((job) => stages(zk)[1].put(job)))
  expect(paths.filter((path) => !path?.endsWith('2147483647'))).toEqual([])
  await work(one, (_, { attachPut }) => jobs.forEach((job) => attachPut(two, job)))
  expect(await textsOf(two)).toEqual([...jobs, ...jobs])
})

test('a full target gives jobs back without an attempt, and can still be drained', async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  await limit(zk, '/app/two', 12)
  const [one, two] = stages(zk, { attemptsMax: 1 })
  await Promise.all(Array.from({ length: 30 }, () => one.put('doc')))
  const isStuck = async () =>
    Object.entries(await one.jobCounts()).every(([key, n]) => !/^(waiting|running)$/.test(key) || n === 0)
  await work(one, (job, { attachPut }) => attachPut(two, job), isStuck, 16)
  const counts = await one.jobCounts()
  const moved = await two.size()
  expect([counts.failed, counts.delayed + moved, moved > 0 && moved < 12]).toEqual([0, 30, true])
  const [delayed] = await Array.fromAsync(one.jobs('delayed'))
  await one.runNow(delayed?.id ?? null)
  const entry = await one.take()
  for (let count = 0; count < 12; count++) entry.attachPut(two, 'part')
  await expect(entry.acknowledge()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  expect(await one.job(entry.id)).toMatchObject({ state: 'delayed', attempts: 0 })
  await work(two, () => {})
})

test.each([true, false])('an operation without room postpones its job without an attempt (Apache: %s)', async (isApache) => {
  if (isApache) withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  await limit(zk, '/results', 1)
  const [one] = stages(zk, { attemptsMax: 1 })
  await one.put('doc')
  const isPostponed = async () => (await one.jobCounts()).delayed === 1
  await work(one, (_, { attach }) => attach({ type: 'create', path: '/results/doc' }), isPostponed)
  expect(await Array.fromAsync(one.jobs('delayed'))).toMatchObject([{ attempts: 0 }])
})

test('without a free node, jobs are retried, fail, are requeued, and move on to new queues', async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  await limit(zk, '/app', 100)
  const [one] = stages(zk)
  const targets = ['/app/next/a', '/app/next/b'].map((path) => new FifoQueue(zk, path, TEXT))
  for (const job of ['a', 'b']) await one.put(job)
  await zk.set('/zookeeper/quota/app/zookeeper_limits', 'countHardLimit=7')
  await (await one.take()).retry({ delayMs: 0 })
  await (await one.take()).fail()
  await (await one.failed.take()).requeue()
  for (const target of targets) {
    const entry = await one.take()
    entry.attachPut(target, decodeText(entry.data))
    await entry.acknowledge()
  }
  expect(await Promise.all(targets.map((target) => textsOf(target)))).toEqual([['a'], ['b']])
})

test.each([true, false])('a pipeline that fills one quota keeps moving (Apache: %s)', async (isApache) => {
  if (isApache) withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  await limit(zk, '/app', 30)
  const [one, two] = stages(zk)
  await two.put('first')
  let count = 1
  while (await one.put('doc').catch(() => false)) count += 1
  await work(one, (job, { attachPut }) => attachPut(two, job))
  expect(await two.size()).toBe(count)
})

test.each(
  [false, true].flatMap((retryWrites) => (['loseReplyTo', 'loseRequest'] as const).map((loss) => ({ retryWrites, loss }))),
)('a lost connection doubles nothing, and an unknown outcome is reported: %o', async ({ retryWrites, loss }) => {
  await using world = await World.start({})
  const [one, two] = stages(await world.proxied({ retryWrites }))
  await Promise.all([one.put('doc'), two.put('old')])
  const entry = await one.take()
  entry.attachPut(two, 'new')
  const [outcome] = await Promise.allSettled([entry.acknowledge(), world.proxy[loss](Opcode.multi)])
  const isUnknown = loss === 'loseReplyTo' && !retryWrites
  expect(outcome).toMatchObject(isUnknown ? { reason: { mayHaveBeenApplied: true } } : { status: 'fulfilled' })
  expect([await one.size(), await textsOf(two)]).toEqual([0, ['old', 'new']])
})

test('an acknowledgement whose request is lost does not take a cancel for its own commit', async () => {
  await using world = await World.start({})
  const [one, two] = stages(await world.proxied())
  const [operator] = stages(await world.client())
  await Promise.all([one.put('doc'), two.put('old')])
  const entry = await one.take()
  entry.attachPut(two, 'new')
  const losing = world.proxy.loseRequest(Opcode.multi)
  const outcome = entry.acknowledge().catch((error: unknown) => error)
  await losing
  world.proxy.block()
  expect(await operator.cancel(entry.id, { running: true })).toBe(true)
  world.proxy.unblock()
  expect([await outcome, await textsOf(two)]).toMatchObject([{ code: 'SESSION_EXPIRED' }, ['old']])
})

test('mistakes are refused at once, and data is copied', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const [one, two] = stages(zk)
  await one.put('doc')
  const entry = await one.take()
  const [, foreign] = stages(await world.client())
  expect(() => entry.attachPut(foreign, 'job')).toThrow(/same client/)
  expect(() => entry.attachPut(new FifoQueue(zk.at('/app'), '/two'), 'job')).toThrow(/same client/)
  expect(() => entry.attachPut('/app/two' as never, ...([] as never))).toThrow(/a queue/)
  expect(() => entry.attachPut(two, 'job', { deadlineMs: 5 })).toThrow(/deadlineMs/)
  // @ts-expect-error: the priority is missing
  expect(() => entry.attachPut(new PriorityQueue(zk, '/app/urgent'), 'job')).toThrow(/priority/)
  // @ts-expect-error: the job has the wrong type
  expect(() => entry.attachPut(new FifoQueue(zk, '/app/bytes'), 7)).toThrow(/attachPut/)
  expect(() => entry.attach([{ type: 'delete', path: '/x' }] as never)).toThrow(/an operation such as/)
  const data = Uint8Array.of(97)
  entry.attach({ type: 'create', path: '/app/done', data })
  data[0] = 98
  const multi = vi.spyOn(zk, 'multi')
  await entry.acknowledge()
  expect([decodeText((await zk.get('/app/done')).data), multi.mock.calls.length]).toEqual(['a', 1])
  expect(() => entry.attachPut(two, 'late')).toThrow(/has ended/)
})

test.each([
  { concurrency: 1, width: 70 },
  { concurrency: 30, width: 3 },
])('$concurrency jobs at once, each with $width keyed puts into other queues, end and leave few receipts', async (shape) => {
  await using world = await World.start()
  const zk = await world.client()
  const [one] = stages(zk)
  const targets = Array.from({ length: shape.concurrency * shape.width }, (_, at) => new FifoQueue(zk, `/tenants/${at}`, TEXT))
  await Promise.all(Array.from({ length: shape.concurrency }, (_, at) => one.put(String(at))))
  const handler = (job: string, { attachPut }: JobContext): void => {
    for (const target of targets.slice(Number(job) * shape.width).slice(0, shape.width))
      attachPut(target, job, { deduplicationKey: job })
  }
  await work(one, handler, undefined, shape.concurrency)
  expect(await Promise.all(targets.map((target) => target.size()))).toEqual(targets.map(() => 1))
  await one.put('next')
  await until(async () => (await zk.getEphemerals('/tenants')).length < 64)
})

test('an attached operation that deletes what a later put needs fails the attempt', async () => {
  await using world = await World.start()
  const zk = await world.client(QUIET)
  const [one, two] = stages(zk, { attemptsMax: 1 })
  await zk.create('/app/two/entries', '', { withParents: true })
  await one.put('doc')
  await work(one, (job, { attach, attachPut }) => {
    attach({ type: 'delete', path: '/app/two/entries' })
    attachPut(two, job)
  })
  expect([(await one.jobCounts()).failed, await two.size()]).toEqual([1, 0])
})

test.each([8, 40])('a keyed fan-out into %i queues takes a few tries, if they are new and after an expiry', async (width) => {
  await using world = await World.start()
  const zk = await world.client({ ...QUIET, renewSession: true })
  const [one] = stages(zk)
  const targets = Array.from({ length: width }, (_, at) => new FifoQueue(zk, `/tenants/${at}`, TEXT))
  const multi = vi.spyOn(zk, 'multi')
  for (const deduplicationKey of ['first', 'second']) {
    await one.put('doc')
    const entry = await one.take()
    for (const target of targets) entry.attachPut(target, 'part', { deduplicationKey })
    await entry.acknowledge()
    const tryCount = multi.mock.calls.filter(([operations]) => operations.some(({ path }) => path === entry.path)).length
    // A leader without the extension refuses each marker once.
    expect(tryCount).toBeLessThanOrEqual(width > 16 ? 2 : 2 + width)
    await world.expire(zk)
  }
  expect(await Promise.all(targets.map((target) => target.size()))).toEqual(targets.map(() => 2))
})

test('a put whose reply was lost with its session is not judged by the receipt of a later acknowledgement', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ renewSession: true, ...QUIET })
  const [, two] = stages(zk)
  await two.put('first')
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const putting = two.put('second')
  await lost
  world.proxy.block()
  // Hold the put back until an acknowledgement of the new session has asked for a receipt.
  const writer = JobWriter.of(zk, two.path)
  vi.spyOn(zk, 'multi').mockImplementationOnce(async () => {
    await writer.receipt.pathInSession(OPEN_ACL)
    throw new ZooKeeperError('CONNECTION_LOSS', 'another connection is lost')
  })
  await world.expireUnreachable(zk)
  world.proxy.unblock()
  await putting
  expect(await textsOf(two)).toEqual(['first', 'second'])
})
