import { EventEmitter, once } from 'node:events'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { decodeText, type Logger, Perm, silentLogger } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { expect, expectTypeOf, vi } from 'vitest'
import { z } from 'zod'
import {
  FifoQueue,
  GiveBackError,
  type JobContext,
  jobIdOf,
  PriorityQueue,
  schemaCodec,
  type TakenEntry,
  textCodec,
} from '../../src/index.ts'
import { untilAborted } from '../../src/session/cancellation.ts'
import { fallbackTest, recordLooks, test } from '../support/queue-routes.ts'
import { latch, Opcode, until, World } from '../support/test-world.ts'

const PATH = '/jobs'
const TEXT = { codec: textCodec }
const anybodyMay = (perms: number) => [{ perms, scheme: 'world', id: 'anyone' }]

function collect(errors: string[]): { logger: Logger } {
  return { logger: { ...silentLogger, error: (message) => errors.push(message) } }
}

/** Processes jobs until the queue is empty. */
async function drain<T>(queue: FifoQueue<T>, ...[handler, options]: Parameters<FifoQueue<T>['process']>): Promise<void> {
  const stop = new AbortController()
  const processing = queue.process(handler, { ...options, signal: stop.signal })
  await Promise.race([processing, until(async () => (await queue.size()) === 0)])
  stop.abort()
  await processing
}

test('no more jobs run at once than concurrency allows, and a shutdown finishes them and leaves the others untouched', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH, TEXT)
  for (const job of 'abcde') await queue.put(job)
  const stop = new AbortController()
  const finish = latch()
  const started = new Map<string, AbortSignal>()
  const handler = (job: string, { signal }: JobContext) => started.set(job, signal) && finish.opened
  const processing = queue.process(handler, { concurrency: 3, signal: stop.signal })
  await until(() => started.size === 3)
  await queue.put('f')
  stop.abort()
  expect([...started.values()].map(({ aborted }) => aborted)).toEqual([false, false, false])
  finish.open()
  await processing
  expect([[...started.keys()], await queue.size(), (await queue.take()).attempt]).toEqual([['a', 'b', 'c'], 3, 1])
})

test('a handler can copy its context, or first read the signal after the job', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH, TEXT)
  for (const job of ['copy', 'keep']) await queue.put(job)
  const contexts: JobContext[] = []
  await drain(queue, (job, context) => {
    contexts.push(job === 'copy' ? { ...context } : context)
  })
  expect(contexts.map(({ signal }) => signal.aborted)).toEqual([true, true])
})

test('a cancelled take does not disturb one that began with it', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  const stop = new AbortController()
  const path = await queue.put('job')
  const cancelled = queue.take({ signal: stop.signal })
  const other = queue.take()
  setImmediate(() => stop.abort())
  await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED' })
  expect((await other).path).toBe(path)
})

test('a shutdown during a claim uses up no attempt', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const stop = new AbortController()
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  await queue.put('job')
  await zk.create(`${PATH}/taken`)
  await zk.children(`${PATH}/taken`, { watch: () => stop.abort() })
  await queue.process(() => expect.unreachable(), { signal: stop.signal })
  expect((await queue.take()).attempt).toBe(1)
})

test('a failed job keeps its last reason and time, and requeue gives it its position and all attempts again', async () => {
  await using world = await World.start()
  const zk = await world.client(collect([]))
  const queue = new PriorityQueue(zk, PATH, { ...TEXT, attemptsMax: 2 })
  await queue.put('job', { priority: 5 })
  const beganMs = Date.now()
  const handler = (_: string, { attempt }: JobContext): never => {
    throw new RangeError(`attempt ${attempt}`)
  }
  await drain(queue, handler, { backoff: 0 })
  const [failed] = await queue.failures()
  expect([failed?.reason, decodeText(failed?.data ?? Uint8Array.of())]).toEqual(['RangeError: attempt 2', 'job'])
  expect(failed?.failedAtMs).toBeGreaterThan(beganMs - 1_000)
  expect(await zk.children(failed?.path ?? '')).toEqual([])
  await queue.put('urgent', { priority: 1 })
  await Promise.all([world.proxy.loseReplyTo(Opcode.multi, 1), requeueThrough(world)])
  expect([await failed?.requeue(), await queue.size(), await zk.children(`${PATH}/failed/reasons`)]).toEqual([false, 2, []])
  const first = await queue.take()
  const second = await queue.take()
  expect([decodeText(first.data), decodeText(second.data), second.attempt, second.failure]).toEqual(['urgent', 'job', 1, null])
  await expect(second.requeue()).rejects.toMatchObject({ code: 'BAD_ARGUMENTS' })
})

async function requeueThrough(world: World): Promise<void> {
  await (await new FifoQueue(await world.proxied(), PATH).failed.take()).requeue()
}

test('any thrown value becomes a reason of limited length, and a backoff of null fails the job at once', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(collect([])), PATH, TEXT)
  const thrown: unknown[] = [undefined, null, { code: 7 }, Symbol('odd'), Object.create(null), 'x'.repeat(2_000_000)]
  for (const index of thrown.keys()) await queue.put(String(index))
  await drain(queue, (index) => Promise.reject(thrown[Number(index)]), { backoff: () => null })
  const reasons = (await queue.failures()).map(({ reason }) => reason)
  expect(reasons).toEqual(['undefined', 'null', '{"code":7}', 'Symbol(odd)', 'a value that has no text', 'x'.repeat(1_000)])
})

test('a reason includes the causes, and a failed job decodes its data on demand', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(collect([])), PATH, TEXT)
  const refusals = new AggregateError([new Error('refused'), { code: 1, token: 'secret' }])
  const error = new TypeError('fetch failed', { cause: refusals })
  refusals.cause = error
  await queue.put('mail')
  await drain(queue, () => Promise.reject(error), { backoff: () => null })
  const [job] = await queue.failures()
  expect([job?.reason, job?.decode()]).toEqual(['TypeError: fetch failed (AggregateError (Error: refused; {"code":1}))', 'mail'])
})

test('a codec types and checks the jobs, and an entry that it cannot decode fails without reaching the handler', async () => {
  await using world = await World.start()
  const zk = await world.client(collect([]))
  const queue = new FifoQueue(zk, PATH, { codec: schemaCodec(z.object({ to: z.string() })) })
  await new FifoQueue(zk, PATH).put('{"to":1}')
  // @ts-expect-error: the type is wrong
  await expect(queue.put({ to: 2 })).rejects.toMatchObject({ code: 'BAD_ARGUMENTS' })
  await queue.put({ to: 'ann' })
  const seen: object[] = []
  await drain(queue, (job) => {
    expectTypeOf(job).toEqualTypeOf<{ to: string }>()
    seen.push(job)
  })
  expect(seen).toEqual([{ to: 'ann' }])
  expect((await queue.failed.take()).failure?.reason).toMatch(/^the job cannot be decoded: .*to: /)
})

test('a job whose time is up has failed, whether its handler throws, returns or hangs', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(collect([])), PATH, { ...TEXT, attemptsMax: 1 })
  const handlers: Record<string, (signal: AbortSignal) => Promise<unknown>> = {
    throws: (signal) => sleep(600_000, null, { signal }),
    returns: untilAborted,
    hangs: () => new Promise(() => undefined),
  }
  for (const job of Object.keys(handlers)) await queue.put(job)
  await drain(queue, (job, { signal }) => handlers[job]?.(signal), { timeoutMs: 10 })
  const parts = ['limited to 10 ms', 'limited to 10 ms', 'ignored its signal']
  expect((await queue.failures()).map(({ reason }) => reason)).toEqual(parts.map((part) => expect.stringContaining(part)))
})

test('an expired session aborts the handler, and the job runs again in the next session', async () => {
  await using world = await World.start()
  const zk = await world.client({ renewSession: true })
  await new FifoQueue(zk, PATH).put('job')
  const attempts: JobContext[] = []
  const draining = drain(new FifoQueue(zk, PATH), (_, context) => attempts.push(context) === 1 && untilAborted(context.signal))
  await until(() => attempts.length === 1)
  await world.expire(zk)
  await draining
  expect(attempts.map(({ attempt }) => attempt)).toEqual([1, 2])
  expect(attempts[1]?.fencingToken).toBeGreaterThan(attempts[0]?.fencingToken ?? 0n)
})

test('closing the client ends the call, and a session that is not renewed rejects it; the job stays', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH, { attemptsMax: 2 })
  await queue.put('job')
  for (const ending of ['closed', 'SESSION_EXPIRED']) {
    const zk = await world.client()
    const running = latch()
    const handler = (_: unknown, { signal }: JobContext) => {
      running.open()
      return untilAborted(signal)
    }
    const outcome = new FifoQueue(zk, PATH).process(handler).then(
      () => 'closed',
      ({ code }) => code,
    )
    await running.opened
    await (ending === 'closed' ? zk.close() : world.expire(zk))
    expect(await outcome).toBe(ending)
  }
  await until(async () => (await queue.poll()) === null && (await queue.size()) === 0)
  expect(await queue.failures()).toMatchObject([{ reason: expect.stringContaining('attempt 2 had no result') }])
})

test('a consumer that may not delete entries does one job and rejects', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  await zk.setAcl(`${PATH}/entries`, anybodyMay(Perm.read))
  let runs = 0
  await expect(queue.process(() => runs++)).rejects.toMatchObject({ code: 'NO_AUTH' })
  expect([runs, (await queue.take()).attempt]).toEqual([1, 2])
})

test('a job that cannot be renamed is held for its delay while others run, also if backoff is faulty', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const zk = await world.client(collect(errors))
  const queue = new FifoQueue(zk, PATH, TEXT)
  const stop = new AbortController()
  const seen = [] as string[]
  for (const job of ['bad', 'good']) await queue.put(job)
  await zk.setAcl(`${PATH}/entries`, anybodyMay(Perm.read | Perm.delete))
  const handler = (job: string) => (seen.push(job) && job === 'bad' ? Promise.reject(new Error(job)) : stop.abort())
  await queue.process(handler, { backoff: () => Number.NaN, signal: stop.signal })
  expect(errors.slice(0, 3)).toEqual(['attempt 1', 'backoff', 'could not be moved'].map((part) => expect.stringContaining(part)))
  expect([seen.at(-1), decodeText((await queue.take()).data)]).toEqual(['good', 'bad'])
})

test('fail also takes the error itself as the reason', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.put('job')
  await (await queue.take()).fail(Object(new Error('why')))
  expect(await queue.failures()).toMatchObject([{ reason: 'Error: why' }])
})

test('a job fails even if its reason may not be stored', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await zk.create(`${PATH}/failed/reasons`, '', { withParents: true })
  await zk.setAcl(`${PATH}/failed/reasons`, anybodyMay(Perm.read))
  await queue.put('job')
  await (await queue.take()).fail({ reason: 'why' })
  expect(await queue.failures()).toMatchObject([{ reason: null }])
})

test('reasons do not pile up when another library deletes the failed entries', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const reasons = () => zk.children(`${PATH}/failed/reasons`)
  let count = 0
  await until(async () => {
    await queue.put('job')
    await (await queue.take()).fail({ reason: 'why' })
    for (const name of await zk.children(`${PATH}/failed/entries`)) await zk.delete(`${PATH}/failed/entries/${name}`)
    return (await reasons()).length < ++count
  })
  expect([await queue.failures(), await reasons()]).toEqual([[], []])
})

test('after a crash the suspects run one at a time, so only the job that crashes its worker fails', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const queue = new FifoQueue(await world.client(), PATH, TEXT)
  for (const job of ['a', 'crash', 'b', 'c', 'd', 'e']) await queue.put(job)
  const runs = [] as string[]
  const full = latch()
  for (let life = 0; life < 3; life++) {
    const zk = await world.client(collect(errors))
    const running = new Set<string>()
    const handler = async (job: string, { signal }: JobContext): Promise<void> => {
      running.add(job)
      if (running.size === 4) full.open()
      await (life === 0 ? full.opened : zk.sync())
      runs.push([...running].join('+'))
      if (running.has('crash')) await Promise.all([zk.close(), untilAborted(signal)])
      running.delete(job)
    }
    const worker = new FifoQueue(zk, PATH, { ...TEXT, attemptsMax: 2 })
    await (life < 2 ? worker.process(handler, { concurrency: 4 }) : drain(worker, handler, { concurrency: 4 }))
  }
  const suspects = runs.map((run) =>
    run
      .split('+')
      .filter((job) => job < 'd')
      .join('+'),
  )
  expect([...new Set(suspects)].filter(Boolean)).toEqual(['a+crash+b+c', 'a', 'crash', 'b', 'c'])
  expect((await queue.failures()).map(({ data }) => decodeText(data))).toEqual(['crash'])
  expect(errors).toEqual([expect.stringMatching(/0000000001 has moved to \/jobs\/failed, because attempt 2 had no result/)])
})

test.each([
  { attemptsMax: 2, skippedMs: 0, waits: true },
  { attemptsMax: 2, skippedMs: 300_000, waits: false },
  { attemptsMax: 3, skippedMs: 0, waits: false },
  { attemptsMax: Number.POSITIVE_INFINITY, skippedMs: 0, waits: false },
])('an interrupted job waits only for a last attempt, and not for a hung one: %o', async (setting) => {
  await using world = await World.start()
  const other = await world.client()
  const queue = new FifoQueue(other, PATH, TEXT)
  for (const job of ['suspect', 'slow']) await queue.put(job)
  const held = await queue.take()
  await (await queue.take()).retry({ delayMs: 0 })
  const zk = await world.client({ runtime: { ...other.runtime, clock: Object.create(other.runtime.clock) } })
  const seen = [] as string[]
  const finish = latch()
  const stop = new AbortController()
  // The consumer reads the start of a job just after it has called the handler.
  const backdate = () =>
    vi.spyOn(zk.runtime.clock, 'monotonicMs').mockReturnValueOnce(other.runtime.clock.monotonicMs() - setting.skippedMs)
  const handler = (job: string) => seen.push(job) && job === 'slow' && backdate() && finish.opened
  const worker = new FifoQueue(zk, PATH, { ...TEXT, attemptsMax: setting.attemptsMax })
  const processing = worker.process(handler, { concurrency: 2, signal: stop.signal })
  await until(() => seen.length === 1)
  const exists = vi.spyOn(zk, 'exists')
  const looks = recordLooks(zk)
  const sightCount = (): number =>
    exists.mock.calls.filter(([path]) => path === held.path).length + looks().filter(({ deferred }) => deferred.length > 0).length
  await held.release()
  await until(() => seen.length === 2 || sightCount() > 1)
  const lists = vi.spyOn(zk, 'children')
  const laterLooks = recordLooks(zk)
  await until(() => seen.length === 2 || lists.mock.calls.length > 4 || laterLooks().length > 2)
  expect(seen).toEqual(setting.waits ? ['slow'] : ['slow', 'suspect'])
  finish.open()
  await until(() => seen.length === 2)
  stop.abort()
  await processing
})

test('the log names the job, its attempt and what becomes of it', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const queue = new FifoQueue(await world.client(collect(errors)), PATH, { attemptsMax: 2 })
  const name = (await queue.put('job'))?.split('/').at(-1)
  await drain(queue, () => Promise.reject(new Error('why')), { backoff: 0 })
  expect(errors).toEqual([
    `attempt 1 at a job of /jobs failed: ${name} runs again in 0 ms`,
    expect.stringMatching(`^attempt 2 at a job of /jobs failed: .*${name} moves to /jobs/failed$`),
  ])
})

test('handlers that block start one by one, with a turn of the event loop in between', async () => {
  await using world = await World.start({ maxSessionTimeout: 600_000 })
  const { runtime } = await world.client()
  let blockedMs = 0
  let turns = 0
  const clock = { nowMs: () => runtime.clock.nowMs(), monotonicMs: () => runtime.clock.monotonicMs() + blockedMs }
  const queue = new FifoQueue(await world.client({ runtime: { ...runtime, clock }, sessionTimeoutMs: 600_000 }), PATH, TEXT)
  await Promise.all(Array.from({ length: 80 }, (_, index) => queue.put(index < 40 ? 'quick' : 'slow')))
  const seen: number[] = []
  const handler = (job: string): void => {
    if (job === 'quick') return
    seen.push(turns)
    blockedMs += 1_000
    process.nextTick(() => turns++)
  }
  await drain(queue, handler, { concurrency: 32 })
  expect(seen).toEqual([...Array(40).keys()])
})

test('timers that are late after the handlers have ended do not shrink the batches', async () => {
  await using world = await World.start({ maxSessionTimeout: 600_000 })
  const { runtime } = await world.client()
  let lateMs = 0
  // Time stands still, except before a timer without a delay. Such a timer fires before the next reply is read.
  const clock = { nowMs: () => runtime.clock.nowMs(), monotonicMs: () => lateMs }
  const timers: typeof runtime.timers = Object.create(runtime.timers)
  timers.after = (delayMs, callback) => {
    if (delayMs > 0) return runtime.timers.after(delayMs, callback)
    let isCancelled = false
    runtime.timers.soon(() => {
      lateMs += 200
      if (!isCancelled) callback()
    })
    return { cancel: () => void (isCancelled = true) }
  }
  const zk = await world.client({ runtime: { ...runtime, clock, timers }, sessionTimeoutMs: 600_000 })
  const queue = new FifoQueue(zk, PATH)
  await Promise.all(Array.from({ length: 200 }, () => queue.put('job')))
  // The claims of a batch have one zxid.
  const batches = new Set<bigint>()
  await drain(queue, (_, { fencingToken }) => batches.add(fencingToken), { concurrency: 32 })
  expect(lateMs).toBeGreaterThan(0)
  expect(batches.size).toBeLessThan(50)
})

test('a program may lower the concurrency of a running call', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await Promise.all(Array.from({ length: 30 }, () => queue.put('job')))
  const stop = new AbortController()
  const finishers = [] as (() => void)[]
  const options = { concurrency: 4, signal: stop.signal }
  const processing = queue.process(() => new Promise<void>((resolve) => finishers.push(resolve)), options)
  await until(() => finishers.length === 4)
  options.concurrency = 2
  for (const finish of finishers.slice(0, 3)) {
    const size = await queue.size()
    finish()
    await until(async () => (await queue.size()) < size)
  }
  await until(() => finishers.length > 4)
  stop.abort()
  for (const finish of finishers) finish()
  await processing
  expect(finishers.length).toBe(5)
})

test.each([1, 2])("the suspects of a client's queues run one at a time, with a concurrency of %i", async (concurrency) => {
  await using world = await World.start()
  const zk = await world.client()
  const queues = ['/a', '/b'].map((path) => new FifoQueue(zk, path, { attemptsMax: 2 }))
  for (const queue of queues) await queue.put('job').then(async () => (await queue.take()).release())
  const steps: string[] = []
  const handler = async (): Promise<void> => {
    steps.push('start')
    for (let count = 0; count < 20; count++) await zk.sync()
    steps.push('end')
  }
  await Promise.all(queues.map((queue) => drain(queue, handler, { concurrency })))
  expect(steps).toEqual(['start', 'end', 'start', 'end'])
})

test.each([true, false])('GiveBackError spares the attempt only during a shutdown: %s', async (isShutdown) => {
  await using world = await World.start()
  const errors: string[] = []
  const queue = new FifoQueue(await world.client(collect(errors)), PATH, { attemptsMax: 1 })
  await queue.put('job')
  const stop = new AbortController()
  const handler = (): never => {
    if (isShutdown) stop.abort()
    throw new GiveBackError()
  }
  await (isShutdown ? queue.process(handler, { signal: stop.signal }) : drain(queue, handler))
  const reasons = (await queue.failures()).map(({ reason }) => reason)
  expect([(await queue.poll())?.attempt, reasons, errors.length]).toEqual(
    isShutdown ? [1, [], 0] : [undefined, ['GiveBackError: the handler gave its job back'], 1],
  )
})

test.each([
  { name: 'options', make: () => new GiveBackError({ delayMs: 60_000 }), delayMs: 60_000 },
  { name: 'a message and options', make: () => new GiveBackError('429', { delayMs: 60_000 }), delayMs: 60_000 },
  { name: 'no time', make: () => new GiveBackError({ delayMs: 0 }), delayMs: 1_000 },
])('GiveBackError with $name delays a job, and spares even its last attempt', async ({ make, delayMs }) => {
  await using world = await World.start()
  const errors: string[] = []
  const { runtime } = await world.client()
  const clock = { nowMs: () => nowMs, monotonicMs: () => runtime.clock.monotonicMs() }
  let nowMs = runtime.clock.nowMs()
  const queue = new FifoQueue(await world.client({ ...collect(errors), runtime: { ...runtime, clock } }), PATH, {
    attemptsMax: 1,
  })
  const id = jobIdOf(await queue.put('job'))
  const seen: unknown[] = []
  for (let count = 0; count < 3; count++) {
    const stop = new AbortController()
    const handler = (_: unknown, context: JobContext): never => {
      seen.push([context.id, context.attempt])
      throw make()
    }
    const processing = queue.process(handler, { signal: stop.signal })
    await until(async () => (await queue.jobCounts()).delayed === 1)
    stop.abort()
    await processing
    nowMs += delayMs - 1
    expect(await queue.poll()).toBeNull()
    nowMs += 1
  }
  const entry = await queue.take()
  expect([seen, entry.id, entry.attempt, errors]).toEqual([Array(3).fill([id, 1]), id, 1, []])
})

test('GiveBackError refuses a delay that is no number, and keeps its cause', () => {
  expect(() => new GiveBackError({ delayMs: Number.NaN })).toThrow(/delayMs.*a number of milliseconds/)
  // `headers.get` gives null, and JavaScript lets it pass as a message.
  for (const message of ['429', undefined, null as never])
    expect(() => new GiveBackError(message, { delayMs: Number.NaN })).toThrow(/delayMs is NaN/)
  expect(new GiveBackError('why', { cause: 7 })).toMatchObject({ message: 'why', cause: 7, delayMs: null })
})

test('a job that is given back but cannot be renamed keeps its attempt', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const zk = await world.client(collect(errors))
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  const stop = new AbortController()
  await queue.put('job')
  await zk.setAcl(`${PATH}/entries`, anybodyMay(Perm.read | Perm.delete))
  const processing = queue.process(() => Promise.reject(new GiveBackError({ delayMs: 600_000 })), { signal: stop.signal })
  await until(() => errors.length === 1)
  expect(await queue.poll()).toBeNull()
  stop.abort()
  await processing
  expect((await queue.take()).attempt).toBe(1)
})

test.each<[string, (shutdown: AbortSignal) => unknown, number]>([
  ['its reason', (shutdown) => shutdown.throwIfAborted(), 0],
  ['an AbortError', (signal) => sleep(600_000, null, { signal }), 0],
  ['a wrapped reason', ({ reason }) => Promise.reject(new Error('request failed', { cause: reason })), 0],
  ['another error', () => Promise.reject(new Error('canceled')), 1],
])('a handler that fails at a shutdown with %s keeps its attempt, and logs $2 errors', async (_, fail, errorCount) => {
  await using world = await World.start()
  const errors: string[] = []
  const queue = new FifoQueue(await world.client(collect(errors)), PATH, { attemptsMax: 1 })
  const stop = new AbortController()
  await queue.put('job')
  const handler = (): unknown => {
    stop.abort(new Error('deploy'))
    return fail(stop.signal)
  }
  await queue.process(handler, { signal: stop.signal })
  expect([(await queue.poll())?.attempt, (await queue.failures()).length, errors.length]).toEqual([1, 0, errorCount])
})

test('an error at a shutdown costs an attempt if the job cannot be renamed to count that', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const zk = await world.client(collect(errors))
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 2 })
  const stop = new AbortController()
  await queue.put('job')
  await zk.setAcl(`${PATH}/entries`, anybodyMay(Perm.read | Perm.delete))
  const handler = (): never => {
    stop.abort()
    throw new Error('canceled')
  }
  await queue.process(handler, { signal: stop.signal })
  expect(errors).toEqual([expect.stringContaining('returns to the queue')])
  expect((await queue.take()).attempt).toBe(2)
})

test.each([false, true])('an acknowledgement does not fail with another claim, also before a close: %s', async (closes) => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  for (const job of 'abc') await queue.put(job)
  const entries = [await queue.take(), await queue.take(), await queue.take()]
  // The client sends this first, and has not learned of it when it sends the acknowledgements.
  const deleting = zk.delete(entries[1]?.path.replace('/entries/', '/taken/') ?? '')
  const outcomes = Promise.allSettled(entries.map((entry) => entry.acknowledge()))
  await Promise.all([deleting, closes && zk.close()])
  expect((await outcomes).map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
  expect((await other.children(`${PATH}/entries`)).map(jobIdOf)).toEqual([entries[1]?.id])
})

test.each([false, true])(
  'a repeated acknowledgement spares the claim of a successor, also before a close: %s',
  async (closes) => {
    await using world = await World.start()
    const zk = await world.client()
    const other = await world.client()
    const queue = new FifoQueue(zk, PATH)
    const rival = new FifoQueue(other, PATH)
    for (const job of 'abc') await queue.put(job)
    const entries = [await queue.take(), await queue.take(), await queue.take()]
    const hooks = hooksOf(zk)
    const endJobs = hooks.endJobs.bind(hooks)
    let successor: Promise<TakenEntry> | undefined
    // The rival claims the entry while the refusal of the shared transaction is on its way.
    vi.spyOn(hooks, 'endJobs').mockImplementationOnce((...args) =>
      endJobs(...args).catch(async (refusal: unknown) => {
        await (successor = rival.take())
        if (closes) await zk.close()
        throw refusal
      }),
    )
    const deleting = zk.delete(entries[1]?.path.replace('/entries/', '/taken/') ?? '')
    const [outcomes] = await Promise.all([Promise.allSettled(entries.map((entry) => entry.acknowledge())), deleting])
    expect(outcomes).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'SESSION_EXPIRED' } }, { status: 'fulfilled' }])
    await (await successor)?.acknowledge()
    expect(await rival.size()).toBe(0)
  },
)

test.each(
  [false, true].flatMap((retryWrites) => (['loseReplyTo', 'loseRequest'] as const).map((loss) => ({ retryWrites, loss }))),
)('acknowledgements that share a transaction survive a lost connection: %o', async ({ retryWrites, loss }) => {
  await using world = await World.start({})
  const zk = await world.proxied({ retryWrites })
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const rival = new FifoQueue(other, PATH)
  for (const job of 'abc') await queue.put(job)
  const entries = [await queue.take(), await queue.take(), await queue.take()]
  const losing = world.proxy[loss](Opcode.multi)
  const outcomes = Promise.allSettled(entries.map((entry) => entry.acknowledge()))
  await losing
  world.proxy.block()
  const isApplied = loss === 'loseReplyTo'
  await other.delete(entries[1]?.path.replace('/entries/', '/taken/') ?? '', { missingOk: true })
  const successor = await rival.poll()
  world.proxy.unblock()
  expect((await outcomes).map(({ status }) => status)).toEqual(['fulfilled', isApplied ? 'fulfilled' : 'rejected', 'fulfilled'])
  expect([await rival.size(), successor?.signal.aborted]).toEqual(isApplied ? [0, undefined] : [1, false])
})

test('each job of a batch learns that its own claim was deleted', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const operator = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await Promise.all(Array.from({ length: 40 }, () => queue.put('job')))
  const stop = new AbortController()
  const finish = latch()
  const contexts = [] as JobContext[]
  const processing = queue.process((_, context) => contexts.push(context) && finish.opened, {
    concurrency: 40,
    signal: stop.signal,
  })
  await until(() => contexts.length === 40)
  const [victim, neighbour] = contexts.filter(({ fencingToken }, index) => fencingToken === contexts[index - 1]?.fencingToken)
  stop.abort()
  await operator.delete(victim?.path.replace('/entries/', '/taken/') ?? '')
  await until(() => victim?.signal.aborted === true)
  expect(neighbour?.signal.aborted).toBe(false)
  finish.open()
  await processing
  expect((await operator.children(`${PATH}/entries`)).map(jobIdOf)).toEqual([victim?.id])
})

test('a slot has one claim at a time on the server, and goes to a job that its last handler has put', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const observer = await world.client()
  const queue = new PriorityQueue(zk, PATH, TEXT)
  await Promise.all(Array.from({ length: 30 }, () => queue.put('plain', { priority: 5 })))
  const stop = new AbortController()
  const seen = [] as string[]
  const counts = [0]
  await observer.addWatch(`${PATH}/taken`, 'persistent-recursive', ({ type, path }) => {
    if (path.startsWith(`${PATH}/taken/`)) counts.push((counts.at(-1) ?? 0) + (type === 'created' ? 1 : -1))
  })
  const handler = async (job: string): Promise<void> => {
    if (seen.push(job) === 3) await queue.put('urgent', { priority: 1 })
    if (seen.length === 31) stop.abort()
  }
  await queue.process(handler, { signal: stop.signal })
  await until(() => counts.length === 1 + 2 * 31)
  expect([seen.indexOf('urgent'), Math.max(...counts)]).toEqual([3, 1])
})

test('a job that was claimed behind a refused acknowledgement neither starts nor loses an attempt', async () => {
  await using world = await World.start()
  const zk = await world.client({ logger: silentLogger })
  const queue = new FifoQueue(zk, PATH, TEXT)
  for (const job of 'ab') await queue.put(job)
  await zk.setAcl(`${PATH}/entries`, anybodyMay(Perm.all & ~Perm.delete))
  const handler = vi.fn()
  await expect(queue.process(handler)).rejects.toMatchObject({ code: 'NO_AUTH' })
  const attempts = [(await queue.take()).attempt, (await queue.take()).attempt]
  expect([handler.mock.calls.length, attempts]).toEqual([1, [2, 1]])
})

const NEVER = new Promise<void>(() => {})
/** How programs wait for their last job. The acknowledgement has to be sent within the three microtasks of the quickest. */
const WAITS: Readonly<Record<string, (done: Promise<void>, events: EventEmitter) => Promise<unknown>>> = {
  'three microtasks': (done) => done.then().then(),
  'an async function that awaits an event': async (_done, events) => void (await once(events, 'done')),
  'an async function that awaits a race': async (done) => [await Promise.race([done, NEVER])],
  'an async function that returns a race': async (done) => Promise.race([done, NEVER]),
  finally: (done) => done.finally(() => {}),
  'finally after a race': (done) => Promise.race([done, NEVER]).finally(() => {}),
  'the next turn': (done) => done.then(() => nextTurn()),
}

test.each([
  { concurrency: 1, isQuick: false, backlog: 0 },
  { concurrency: 1, isQuick: true, backlog: 0 },
  { concurrency: 1, isQuick: false, backlog: 120 },
  { concurrency: 4, isQuick: false, backlog: 0 },
])('a job is acknowledged if the program closes its client right after it: %o', async ({ concurrency, isQuick, backlog }) => {
  await using world = await World.start()
  const observer = await world.client()
  const lost: string[] = []
  for (const [name, wait] of Object.entries(WAITS)) {
    const zk = await world.client()
    const queue = new FifoQueue(zk, `/${name}`, TEXT)
    await Promise.all([queue.put('last'), ...Array.from({ length: backlog }, () => queue.put('later', { delayMs: 3_600_000 }))])
    const done = latch()
    const events = new EventEmitter()
    const handler = async (): Promise<void> => {
      if (!isQuick) await nextTurn()
      done.open()
      events.emit('done')
    }
    const processing = queue.process(handler, { concurrency })
    await wait(done.opened, events)
    await zk.close()
    await processing
    if ((await new FifoQueue(observer, `/${name}`).size()) > backlog) lost.push(name)
  }
  expect(lost).toEqual([])
})

fallbackTest('a busy consumer reads a long queue ahead of its acknowledgements, whose fsync would delay the read', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH, TEXT)
  await Promise.all(Array.from({ length: 150 }, () => queue.put('job')))
  const reads = vi.spyOn(zk, 'exists')
  const writes = vi.spyOn(hooksOf(zk), 'endJobs')
  const stop = new AbortController()
  let count = 0
  const handler = async (): Promise<void> => {
    if (++count === 10) vi.clearAllMocks()
    if (count === 11) stop.abort()
  }
  await queue.process(handler, { signal: stop.signal })
  const listing = reads.mock.calls.findIndex(([path]) => path === `${PATH}/entries`)
  expect(reads.mock.invocationCallOrder[listing]).toBeLessThan(writes.mock.invocationCallOrder[0] ?? 0)
})
