// What a worker does when the leader's route meets a lost reply, a server without the extension, or a limit of memory or size.

import { connect, decodeText, OPEN_ACL, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { startEnsemble } from '@tskeeper/testing'
import { expect, vi } from 'vitest'
import { withQueueFallback } from '../../../../tests/support/queue-fallback.ts'
import { QueueRewriter } from '../../../server/src/queues/queue-rewriter.ts'
import { MemoryGuard } from '../../../server/src/writes/memory-guard.ts'
import { FifoQueue, jobIdOf, textCodec } from '../../src/index.ts'
import { fallbackTest, idleTake, leaderTest, test } from '../support/queue-routes.ts'
import { latch, Opcode, until, World } from '../support/test-world.ts'

const PATH = '/jobs'
const TEXT = { codec: textCodec }
const KEY = { deduplicationKey: 'key' }
const SMALL_REPLIES = { maxReplyBytes: 20_000, logger: silentLogger }

const numbersUpTo = (length: number): string[] => Array.from({ length }, (_, index) => String(index))

/** Processes `count` jobs, and returns them in the order of their starts. */
async function run(zk: ZooKeeper, count: number, concurrency = 32): Promise<string[]> {
  const stop = new AbortController()
  const seen = [] as string[]
  await new FifoQueue(zk, PATH, TEXT).process((job) => seen.push(job) === count && stop.abort(), {
    concurrency,
    signal: stop.signal,
  })
  return seen
}

async function fill(zk: ZooKeeper, jobs: readonly string[]): Promise<(string | null)[]> {
  const queue = new FifoQueue(zk, PATH)
  return await Promise.all(jobs.map((job) => queue.put(job)))
}

test('clients with a chroot and views from at() share a queue with others, and see their own paths', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/a/b', '', { withParents: true })
  const whole = new FifoQueue(zk, `/a/b${PATH}`, TEXT)
  for (const inner of [await world.client({}, '/a/b'), zk.at('/a/b'), (await world.client({}, '/a')).at('/b')]) {
    const queue = new FifoQueue(inner, PATH, TEXT)
    await queue.setLimits({ runningMax: 1 })
    const { taking } = await idleTake(inner, queue)
    const path = await whole.put('job', KEY)
    const entry = await taking
    expect([`/a/b${entry.path}`, await queue.put('again', KEY), await whole.poll()]).toEqual([path, entry.path, null])
    expect(await queue.job(entry.id)).toMatchObject({ path: entry.path, state: 'running' })
    await entry.acknowledge()
  }
  expect([await whole.size(), await zk.exists(PATH)]).toEqual([0, null])
})

leaderTest.each(
  [false, true].flatMap((retryWrites) => (['loseReplyTo', 'loseRequest'] as const).map((loss) => ({ retryWrites, loss }))),
)('a batch of claims is made once, and leaves an older claim alone: %o', async ({ retryWrites, loss }) => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites })
  const other = await world.client()
  await fill(other, numbersUpTo(20))
  const queue = new FifoQueue(zk, PATH, TEXT)
  const older = await queue.take()
  const stop = new AbortController()
  const finish = latch()
  const seen = [] as string[]
  const losing = world.proxy[loss](Opcode.multi)
  const handler = (job: string, { attempt }: { attempt: number }) => seen.push(`${job}:${attempt}`) && finish.opened
  const processing = queue.process(handler, { concurrency: 12, signal: stop.signal })
  await Promise.all([losing, until(() => seen.length === 12)])
  expect([seen, await queue.jobCounts()]).toMatchObject([
    numbersUpTo(13)
      .slice(1)
      .map((job) => `${job}:1`),
    { running: 13 },
  ])
  stop.abort()
  finish.open()
  await Promise.all([processing, older.acknowledge()])
  expect(await queue.jobCounts()).toMatchObject({ waiting: 7, running: 0 })
})

leaderTest('a worker gets its job although the reply to the look after its claim is lost', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const queue = new FifoQueue(zk, PATH)
  const hooks = hooksOf(zk)
  await fill(zk, ['first', 'second'])
  const claimJobs = hooks.claimJobs.bind(hooks)
  const lost = latch()
  const claims = vi.spyOn(hooks, 'claimJobs').mockImplementationOnce((...given) => {
    void world.proxy.loseReplyTo(Opcode.exists).then(lost.open)
    return claimJobs(...given)
  })
  const [entry] = await Promise.all([queue.take(), lost.opened])
  expect([decodeText(entry.data), entry.attempt, claims.mock.calls.length]).toEqual(['first', 1, 1])
})

test('a worker that may not read the first job gets NO_AUTH instead of its data, and leaves it free', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const [path] = await fill(zk, ['secret'])
  await zk.setAcl(path ?? '', [{ perms: Perm.all & ~Perm.read, scheme: 'world', id: 'anyone' }])
  await expect(queue.take()).rejects.toMatchObject({ code: 'NO_AUTH', path })
  expect(await zk.children(`${PATH}/taken`)).toEqual([])
  await zk.setAcl(path ?? '', OPEN_ACL)
  expect((await queue.take()).path).toBe(path)
})

leaderTest("a worker whose new connection's member lacks the extension asks the leader for no claim", async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const queue = new FifoQueue(zk, PATH, TEXT)
  await fill(zk, numbersUpTo(3))
  await queue.take()
  const claims = vi.spyOn(hooksOf(withQueueFallback(zk)), 'claimJobs')
  await world.cutAndReconnect(zk)
  expect([decodeText((await queue.take()).data), claims.mock.calls]).toEqual(['1', []])
})

leaderTest('a waiting worker joins the line again on a new connection', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const producer = new FifoQueue(await world.client(), PATH)
  const { taking } = await idleTake(zk, new FifoQueue(zk, PATH))
  await world.cutAndReconnect(zk)
  await until(async () => (await world.watchCount()) === 1)
  const path = await producer.put('job')
  expect((await taking).path).toBe(path)
})

leaderTest('cancelled calls give up their one watch on the server', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create(`${PATH}/entries`, '', { withParents: true })
  const stop = new AbortController()
  const calls = Promise.allSettled([1, 2, 3].map(() => new FifoQueue(zk, PATH).take({ signal: stop.signal })))
  await until(async () => (await world.watchCount()) === 1)
  await zk.sync()
  stop.abort()
  await calls
  await zk.sync()
  expect(await world.watchCount()).toBe(0)
})

leaderTest('a call that is cancelled after its look, or during it, leaves no watch', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const hooks = hooksOf(zk)
  const readQueue = hooks.readQueue.bind(hooks)
  for (const moment of ['during', 'after'])
    for (const exists of [false, true]) {
      const path = `${PATH}-${moment}-${exists}`
      if (exists) await zk.create(`${path}/entries`, '', { withParents: true })
      const stop = new AbortController()
      vi.spyOn(hooks, 'readQueue').mockImplementation((...given) => {
        const reading = readQueue(...given)
        if (moment === 'during') stop.abort()
        return reading.finally(() => stop.abort())
      })
      const taking = new FifoQueue(zk, path).take({ signal: stop.signal })
      await expect(taking).rejects.toMatchObject({ code: 'ABORTED' })
      await zk.sync()
      expect(await world.watchCount(), path).toBe(0)
    }
})

leaderTest("a call whose look is followed by another call's event joins the line again when that one leaves", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const producer = new FifoQueue(await world.client(), PATH)
  const queue = new FifoQueue(zk, PATH)
  const hooks = hooksOf(zk)
  const { taking: first } = await idleTake(zk, queue)
  await zk.sync()
  const readQueue = hooks.readQueue.bind(hooks)
  const claimJobs = hooks.claimJobs.bind(hooks)
  const woken = Promise.withResolvers<void>()
  vi.spyOn(hooks, 'claimJobs').mockImplementationOnce((...given) => (woken.resolve(), claimJobs(...given)))
  // The second call learns its look's answer only after the event, as if both had come in one packet.
  vi.spyOn(hooks, 'readQueue').mockRestore()
  vi.spyOn(hooks, 'readQueue').mockImplementationOnce(async (...given) => {
    const reading = await readQueue(...given)
    void producer.put('first')
    return await woken.promise.then(() => reading)
  })
  const second = queue.take()
  // Otherwise its claim would get a watch.
  await (await first).acknowledge()
  for (let count = 0; count < 3; count++) await zk.sync()
  expect(await world.watchCount()).toBe(1)
  const path = await producer.put('second')
  expect((await second).path).toBe(path)
})

test('a worker without rights rejects as soon as the queue exists', async () => {
  await using world = await World.start()
  const zk = await world.client({ sessionTimeoutMs: 3_000 })
  const early = new FifoQueue(zk, PATH).take()
  const owner = await world.client({ auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  await zk.sync()
  await new FifoQueue(owner, PATH, { acl: [{ perms: Perm.all, scheme: 'auth', id: '' }] }).put('job')
  await expect(early).rejects.toMatchObject({ code: 'NO_AUTH' })
  // Concurrent calls share the refusal, instead of trying one after the other.
  const reads = vi.spyOn(hooksOf(zk), 'readQueue')
  const calls = await Promise.allSettled(numbersUpTo(50).map(() => new FifoQueue(zk, PATH).take()))
  expect(calls).toMatchObject(calls.map(() => ({ reason: { code: 'NO_AUTH' } })))
  expect(reads.mock.calls.length).toBeLessThanOrEqual(2 * 50)
})

test("a worker does not share the refusal of another worker's ACL", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const wrong = new FifoQueue(zk, PATH, { acl: [{ perms: Perm.all, scheme: 'auth', id: '' }] })
  const paths = await fill(zk, ['first', 'second'])
  const refused = wrong.take()
  const taking = new FifoQueue(zk, PATH).take()
  await expect(refused).rejects.toMatchObject({ code: 'INVALID_ACL' })
  expect(paths).toContain((await taking).path)
})

leaderTest(
  'behind a member with the extension, a leader without it is passed by the fallback, and asked again after a minute',
  async () => {
    let isOldLeader = true
    const rewriter = QueueRewriter.prototype as unknown as { replaceFor: (...args: unknown[]) => void }
    const { replaceFor } = rewriter
    using _ = vi.spyOn(rewriter, 'replaceFor').mockImplementation(function (this: unknown, ...args) {
      if (!isOldLeader) replaceFor.apply(this, args)
    })
    await using ensemble = await startEnsemble(3, { properties: { maxSessionTimeout: 600_000 } })
    await using producer = await connect(ensemble.followers()[0]?.connectString ?? '')
    let skippedMs = 0
    const { runtime } = producer
    const clock = { nowMs: () => runtime.clock.nowMs(), monotonicMs: () => runtime.clock.monotonicMs() + skippedMs }
    await using zk = await connect(ensemble.followers()[1]?.connectString ?? '', {
      runtime: { ...runtime, clock },
      sessionTimeoutMs: 600_000,
    })
    const queue = new FifoQueue(producer, PATH)
    const claims = vi.spyOn(hooksOf(zk), 'claimJobs')
    const outcomes = (): string[] => claims.mock.settledResults.map(({ type }) => type)
    expect(await queue.put('keyed', KEY)).toBe(await queue.put('twice', KEY))
    await fill(producer, numbersUpTo(9))
    await zk.sync()
    expect([await run(zk, 10), outcomes()]).toEqual([['keyed', ...numbersUpTo(9)], ['rejected']])
    expect(await zk.children(`${PATH}/taken`)).toEqual([])
    isOldLeader = false
    skippedMs = 60_000
    await queue.put('later')
    expect([await run(zk, 1, 1), outcomes()]).toEqual([['later'], ['rejected', 'fulfilled']])
  },
)

leaderTest.each(['from the start', 'while a worker waits'])('a queue drains if memory refuses its index %s', async (when) => {
  await using world = await World.start()
  const zk = await world.client()
  const producer = await world.client()
  using memory = vi.spyOn(MemoryGuard.prototype, 'takeIndex').mockReturnValue(when !== 'from the start')
  const queue = new FifoQueue(producer, PATH)
  const looks = vi.spyOn(hooksOf(zk), 'readQueue')
  const running = run(zk, 101)
  await until(() => looks.mock.settledResults[0]?.type === 'fulfilled')
  memory.mockReturnValue(false)
  await queue.pause()
  expect(await queue.put('keyed', KEY)).toBe(await queue.put('twice', KEY))
  await fill(producer, numbersUpTo(100))
  expect(await queue.jobCounts()).toMatchObject({ waiting: 101 })
  await queue.resume()
  expect([await running, await queue.size()]).toEqual([['keyed', ...numbersUpTo(100)], 0])
})

leaderTest('a worker warns and waits while the memory is too full for a claim, whereas take rejects', async () => {
  await using world = await World.start()
  const warnings: string[] = []
  const zk = await world.client({ logger: { ...silentLogger, warn: (message) => warnings.push(message) } })
  await fill(zk, ['job'])
  using full = new DisposableStack()
  for (const method of ['take', 'takeAllowance', 'takeForJobEnd'] as const)
    full.use(vi.spyOn(MemoryGuard.prototype, method).mockReturnValue(false))
  const running = run(zk, 1)
  await until(() => warnings.some((message) => message.includes('has no space for a claim')))
  // This call has begun later, and gives up after as many tries as the worker would.
  await expect(new FifoQueue(await world.client(), PATH).take()).rejects.toMatchObject({ code: 'SYSTEM_ERROR' })
  full.dispose()
  expect(await running).toEqual(['job'])
})

test.each([{}, SMALL_REPLIES])('jobs of any size up to the limit of a reply arrive whole and in order: %o', async (options) => {
  await using world = await World.start()
  const lengths = 'maxReplyBytes' in options ? [9_000, 0, 19_000, 11_000, 5] : [70_000, 0, 900_000, 140_000, 5]
  const jobs = numbersUpTo(20).map((job, index) => job.padEnd(lengths[index % lengths.length] ?? 0, '.'))
  await fill(await world.client(), jobs)
  const seen = await run(await world.client(options), jobs.length)
  expect(seen.map((job, index) => job === jobs[index])).toEqual(jobs.map(() => true))
})

test('a job that exceeds maxReplyBytes rejects the call, which names the option, and stays free for others', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const [path] = await fill(zk, ['x'.repeat(30_000)])
  const taking = new FifoQueue(await world.client(SMALL_REPLIES), PATH).take()
  await expect(taking).rejects.toMatchObject({ code: 'REPLY_TOO_LARGE', message: expect.stringContaining('maxReplyBytes') })
  expect((await new FifoQueue(zk, PATH).take()).path).toBe(path)
})

leaderTest.each(['short', 'long'])(
  'a backlog above maxReplyBytes with %s names can be inspected, changed and drained',
  async (names) => {
    await using world = await World.start()
    const zk = await world.client(SMALL_REPLIES)
    const queue = new FifoQueue(zk, PATH, TEXT)
    const jobs = numbersUpTo(400)
    const keyOf = (job: string) => ({ deduplicationKey: job.padEnd(names === 'long' ? 100 : 0, names === 'long' ? '/' : '') })
    const producer = new FifoQueue(await world.client(), PATH)
    const paths = await Promise.all(jobs.map((job) => producer.put(job, keyOf(job))))
    expect([await queue.size(), await queue.jobCounts(), await queue.job(jobIdOf(paths[7] ?? ''))]).toMatchObject([
      400,
      { waiting: 400 },
      { path: paths[7] },
    ])
    expect(await Promise.all(jobs.map((job) => queue.put('twice', keyOf(job))))).toEqual(paths)
    expect((await Array.fromAsync(queue.jobs('waiting', { limit: 400 }))).map(({ path }) => path)).toEqual(paths)
    expect([await queue.cancel(paths[0] ?? ''), await queue.cancel(keyOf('1'))]).toEqual([true, true])
    expect([await run(zk, 398, 64), await queue.size()]).toEqual([jobs.slice(2), 0])
  },
)

fallbackTest('a backlog above maxReplyBytes rejects each call that must list it, and names the option', async () => {
  await using world = await World.start()
  const [path = null] = await fill(await world.client(), numbersUpTo(400))
  const queue = new FifoQueue(await world.client(SMALL_REPLIES), PATH)
  const calls = [
    () => queue.take(),
    () => queue.poll(),
    () => queue.process(() => undefined),
    () => queue.jobCounts(),
    () => queue.cancel(jobIdOf(path)),
    () => queue.put('job', KEY),
  ]
  for (const call of calls)
    await expect(call()).rejects.toMatchObject({ code: 'REPLY_TOO_LARGE', message: expect.stringContaining('maxReplyBytes') })
})
