// Calls from plain JavaScript, without type checking.

import { connect, retries, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { afterAll, beforeAll, expect, test } from 'vitest'
import * as typed from '../src/index.ts'
import { World } from './support/test-world.ts'

/** The recipes without their types, because the calls are wrong on purpose. */
const R = Object(typed)
const JSON_CODEC = typed.jsonCodec((value) => value)
const HERE = { address: '10.0.0.7', port: 8080, payload: null }

let world: World
let root: ZooKeeper
let roots = 0
const warnings: string[] = []

beforeAll(async () => {
  world = await World.start()
  root = await world.client({ logger: { ...silentLogger, warn: (message) => warnings.push(message) } })
})

afterAll(() => world[Symbol.asyncDispose]())

function fresh(): ZooKeeper {
  return root.at(`/root-${roots++}`)
}

const queueOf = (zk: ZooKeeper, options?: unknown) => new R.FifoQueue(zk, '/a', options)
const NO_LIMIT = typed.jsonCodec((value) => (typeof Object(value).limit === 'number' ? value : expect.unreachable('no limit')))

/** A part of the message, and the call. */
const MISTAKES: readonly [string, (zk: ZooKeeper) => unknown][] = [
  ['is an await missing?', (zk) => new R.Lock(Promise.resolve(zk), '/a')],
  ['new Lock(zk, path, options)', () => new R.Lock('/a')],
  ['known keys are acl', (zk) => new R.Lock(zk, '/a', { acls: [] })],
  ['known keys are deduplicationKey', (zk) => queueOf(zk).put('job', { jobKey: 'ann' })],
  ['unknown key "timeoutMs"', (zk) => new R.Lock(zk, '/a').acquire({ timeoutMs: 20 })],
  ['options is the string "host-7"', (zk) => new R.Lock(zk, '/a', 'host-7')],
  ['without a slash', (zk) => new R.Lock(zk, '/a', { kind: 'b/c' })],
  ['use add(difference)', (zk) => new R.AtomicCounter(zk, '/a').increment({ by: 5 })],
  ['options is 5', (zk) => new R.AtomicCounter(zk, '/a').decrement(5)],
  ['controller.signal', (zk) => new R.Barrier(zk, '/a').wait({ signal: new AbortController() })],
  ['unknown key "timeout"', (zk) => new R.Lock(zk, '/a').acquire({ timeout: 500 })],
  ['a point in time', (zk) => new R.Lock(zk, '/a').acquire({ deadlineMs: Date.now() + 200 })],
  ['options is an AbortSignal', (zk) => new R.ReadWriteLock(zk, '/a').read.acquire(AbortSignal.abort())],
  ['must be a function', (zk) => new R.Lock(zk, '/a').withLock(Promise.resolve())],
  ['MultiLock.of(zk, paths) takes paths', (zk) => new R.MultiLock(zk, ['/a', '/b'])],
  ['unknown key "acl"', (zk) => new R.MultiLock(zk, [new R.Lock(zk, '/a')], { acl: [] })],
  ['{ signal, deadlineMs }', (zk) => new R.Lock(zk, '/a').acquire(100)],
  ['tryAcquire does not wait', (zk) => new R.Lock(zk, '/a').acquire({ blocking: false })],
  ['tryAcquire does not wait', (zk) => new R.Semaphore(zk, '/a', { permitsMax: 1 }).acquire({ wait: false })],
  ['{ signal, deadlineMs }', (zk) => new R.Lock(zk, '/a').tryAcquire(100)],
  ['owner is missing', (zk) => new R.ReentrantLock(zk, '/a').withLock(() => undefined)],
  ['owner is missing', (zk) => new R.ReentrantLock(zk, '/a').withLock(() => undefined, { deadlineMs: 5 })],
  ['unknown key "count"', (zk) => new R.Semaphore(zk, '/a', { permitsMax: 3 }).acquire({ count: 2 })],
  ['options.id is', (zk) => new R.LeaderLatch(zk, '/a', { id: { host: 'a' } }).close()],
  ['tryAcquire does not wait', (zk) => new R.Lock(zk, '/a').withLock(() => undefined, { wait: 500 })],
  ['unknown key "noWait"', (zk) => new R.ReadWriteLock(zk, '/a').read.acquire({ noWait: true })],
  ['{ permits, signal, deadlineMs }', (zk) => new R.Semaphore(zk, '/a', { permitsMax: 3 }).acquire(2)],
  ['{ permits, signal, deadlineMs }', (zk) => new R.Semaphore(zk, '/a', { permitsMax: 3 }).tryAcquire(2)],
  ['known keys are layout', (zk) => new R.Lock(zk, '/a', { layuot: 'kazoo' })],
  ['options is', (zk) => new R.Lock(zk, '/a', 'kazoo')],
  ['{ id,', (zk) => new R.LeaderLatch(zk, '/a', 'host-7')],
  ['unknown key "identifier"', (zk) => new R.LeaderSelector(zk, '/a', { identifier: 'host-7' })],
  ['known keys are termsMax', (zk) => new R.LeaderSelector(zk, '/a').run(() => undefined, { maxTerms: 1 })],
  ['a number of terms', (zk) => new R.LeaderSelector(zk, '/a').run(() => undefined, { termsMax: 'one' })],
  ['an array of paths', (zk) => R.MultiLock.of(zk, '/a')],
  ['{ permitsMax: 3 }', (zk) => new R.Semaphore(zk, '/a', 3)],
  ['is the string "2"', (zk) => new R.DoubleBarrier(zk, '/a', { participants: '2' })],
  ['a bigint such as 1n', (zk) => new R.AtomicCounter(zk, '/a').add('1')],
  ['is 1.5', (zk) => new R.AtomicCounter(zk, '/a', { initial: 1.5 })],
  ['expected is the string "5"', (zk) => new R.AtomicCounter(zk, '/a').compareAndSet('5', 6n)],
  ['version is undefined', (zk) => new R.AtomicValue(zk, '/a', { codec: JSON_CODEC, initial: 1 }).compareAndSet(undefined, 2)],
  ['jsonCodec((value) => value)', (zk) => new R.Configuration(zk, '/a', R.jsonCodec)],
  ['value is an object', (zk) => new R.Configuration(zk, '/a', R.textCodec).publish({ a: 1 })],
  ['is NaN', (zk) => new R.Configuration(zk, '/a', R.integerCodec).publish(Number.NaN)],
  ['is an await missing?', (zk) => new R.Configuration(zk, '/a', JSON_CODEC).publish(Promise.resolve(1))],
  ['{ version, signal, deadlineMs }', (zk) => new R.Configuration(zk, '/a', JSON_CODEC).publish(1, 0)],
  ['encodeJson(value)', (zk) => new R.FifoQueue(zk, '/a').put({ job: 1 })],
  ['1 to 200 characters', (zk) => new R.FifoQueue(zk, '/a').put('job', { deduplicationKey: 'k'.repeat(201) })],
  ['1 to 200 characters', (zk) => new R.FifoQueue(zk, '/a').put('job', { deduplicationKey: '' })],
  ['schemaCodec(schema)', (zk) => new R.FifoQueue(zk, '/a', { codec: R.jsonCodec })],
  ['handler is undefined', (zk) => new R.FifoQueue(zk, '/a').process()],
  ['concurrency is 0', (zk) => new R.FifoQueue(zk, '/a').process(() => undefined, { concurrency: 0 })],
  ['(attempt) => 1000 * attempt', (zk) => new R.FifoQueue(zk, '/a').process(() => undefined, { backoff: { delay: 1 } })],
  ['cron.nextRun(after)', (zk) => new R.ScheduledJob(zk, '/a', { schedule: '0 * * * *' })],
  ['schedule is 0', (zk) => new R.ScheduledJob(zk, '/a', { schedule: 0 })],
  ['make-up', (zk) => new R.ScheduledJob(zk, '/a', { schedule: 1, missed: true })],
  ['jsonCodec takes a function', () => R.schemaCodec(() => undefined)],
  ['id is undefined', (zk) => new R.Group(zk, '/a').join(undefined)],
  ['without a slash', (zk) => new R.Group(zk, '/a').join('rack/7')],
  ['name is undefined', (zk) => new R.NameRegistry(zk, '/a').resolve()],
  ['without a slash', (zk) => new R.UniqueIds(zk, '/a').nextName('orders/')],
  ['an array of names', (zk) => new R.Partitioner(zk, '/a', 8)],
  ['address is undefined', (zk) => new R.ServiceRegistry(zk, '/a').register('billing', { port: 1 })],
  ['{ payload: (payload) => payload }', (zk) => new R.ServiceRegistry(zk, '/a').provider('billing')],
  ['balancers.roundRobin()', () => R.balancers.sticky(R.balancers.random)],
  ['payloadOf is undefined', () => R.decodeInstance(new Uint8Array(0))],
  ['subscription.states()', (zk) => new R.Configuration(zk, '/a', JSON_CODEC).subscribe(() => undefined)],
  ['no limit', (zk) => new R.Configuration(zk, '/a', NO_LIMIT).publish({ limit: Number.NaN })],
  ['no limit', (zk) => new R.Configuration(zk, '/a', NO_LIMIT).publishIfAbsent({})],
  ['no limit', (zk) => new R.AtomicValue(zk, '/a', { codec: NO_LIMIT, initial: {} }).get()],
  ['no limit', (zk) => queueOf(zk, { codec: NO_LIMIT }).put({})],
  ['returned a promise', (zk) => queueOf(zk, { codec: R.jsonCodec(() => Promise.reject(new Error('late'))) }).put({})],
  ['initial is missing', (zk) => new R.AtomicValue(zk, '/a', { codec: R.integerCodec }).get()],
  ['initial is missing', (zk) => new R.AtomicValue(zk, '/a', { codec: JSON_CODEC }).update(() => 1)],
  ['use compareAndSet', (zk) => new R.AtomicValue(zk, '/a', { codec: JSON_CODEC, initial: 1 }).update(() => 2, { version: 7 })],
  ['unknown key "start"', (zk) => new R.AtomicCounter(zk, '/a', { start: 100n })],
  ['{ initial, acl }', (zk) => new R.AtomicCounter(zk, '/a', 100n)],
  ['a bigint such as 1n', (zk) => new R.AtomicCounter(zk, '/a', { initial: '5' })],
  ['known keys are delayMs', (zk) => queueOf(zk).put('job', { delay: 86_400_000 })],
  ['known keys are delayMs', (zk) => new R.PriorityQueue(zk, '/a').put('job', { priority: 1, delaySeconds: 60 })],
  ['known keys are deduplicationKey', (zk) => queueOf(zk).put('job', { dedupKey: 'ann' })],
  ['unknown key "jobId"', (zk) => new R.DelayQueue(zk, '/a').put('job', { delayMs: 1, jobId: 'ann' })],
  ['unknown key "runAt"', (zk) => queueOf(zk).put('job', { runAt: new Date() })],
  ['unknown key "dueAt"', (zk) => queueOf(zk).put('job', { dueAt: Date.now() })],
  ['unknown key "delayUntil"', (zk) => new R.PriorityQueue(zk, '/a').put('job', { priority: 1, delayUntil: Date.now() })],
  ['known keys are deduplicationKey', (zk) => queueOf(zk).put('job', { dedupId: 'ann' })],
  ['a point in time', (zk) => queueOf(zk).put('job', { delayMs: String(Date.now()) })],
  ['options is 60000', (zk) => queueOf(zk).put('job', 60_000)],
  ['delayMs is the string "10m"', (zk) => queueOf(zk).put('job', { delayMs: '10m' })],
  ['delayMs is NaN', (zk) => queueOf(zk).put('job', { delayMs: Number.NaN })],
  ['a point in time', (zk) => queueOf(zk).put('job', { delayMs: Date.now() + 1000 })],
  ['a point in time', (zk) => new R.DelayQueue(zk, '/a').put('job', { delayMs: Date.now() + 1000 })],
  ['a point in time', (zk) => queueOf(zk).process(() => undefined, { backoff: Date.now() })],
  ['a point in time', (zk) => queueOf(zk).process(() => undefined, { timeoutMs: Date.now() + 1000 })],
  ['a point in time', (zk) => new R.ScheduledJob(zk, '/a', { schedule: Date.now() + 1000 })],
  ['use put(job, { delayMs })', (zk) => new R.DelayQueue(zk, '/a').putAt('job', { dueMs: 60_000 })],
  ['milliseconds since 1970', (zk) => new R.DelayQueue(zk, '/a').putAt('job', { dueMs: Date.now() / 1000 + 60 })],
  ['unknown key "delayMs"', (zk) => new R.DelayQueue(zk, '/a').putAt('job', { dueMs: Date.now(), delayMs: 1000 })],
  ['only DelayQueue.putAt has it', (zk) => queueOf(zk).put('job', { dueMs: Date.now() + 1000 })],
  ['only a PriorityQueue has it', (zk) => new R.DelayQueue(zk, '/a').put('job', { delayMs: 1, priority: 1 })],
  ['known keys are attemptsMax', (zk) => queueOf(zk, { maxAttempts: 3 })],
  ['unknown key "retries"', (zk) => queueOf(zk, { retries: 3 })],
  ['above 0', (zk) => queueOf(zk, { attemptsMax: 0 })],
  ['above 0', (zk) => queueOf(zk, { attemptsMax: '3 times' })],
  ['unknown key "encode"', (zk) => queueOf(zk, R.textCodec)],
  ["the consumer's queue", (zk) => queueOf(zk).poll({ attemptsMax: 3 })],
  ["the consumer's queue", (zk) => queueOf(zk).take({ maxAttempts: 3 })],
  ["the consumer's queue", (zk) => queueOf(zk).put('job', { attempts: 3 })],
  ["the consumer's queue", (zk) => queueOf(zk).process(() => undefined, { attemptsMax: 3 })],
  ['known keys are timeoutMs', (zk) => queueOf(zk).process(() => undefined, { timeout: 500 })],
  ['pass { timeoutMs } to process', (zk) => queueOf(zk).put('job', { timeoutMs: 500 })],
  ['options is 4', (zk) => queueOf(zk).process(() => undefined, 4)],
  ['{ signal, deadlineMs }', (zk) => queueOf(zk).take(500)],
  ['{ signal, deadlineMs }', (zk) => queueOf(zk).poll(500)],
  ['{ signal, deadlineMs }', (zk) => new R.Barrier(zk, '/a').wait(500)],
  ['{ signal, deadlineMs }', (zk) => new R.Group(zk, '/a').join('me', '', 500)],
  ['{ limit, after, signal, ', (zk) => queueOf(zk).jobs('waiting', 50)],
  ['timeoutMs is the string "5m"', (zk) => new R.ScheduledJob(zk, '/a', { schedule: 1, timeoutMs: '5m' })],
  ["the job's constructor", (zk) => new R.ScheduledJob(zk, '/a', { schedule: 1 }).run(() => undefined, { timeoutMs: 5 })],
  ["'stop', 'restart'", (zk) => new R.Partitioner(zk, '/a', ['b'], { onError: 'retry' })],
  ['a finite number', (zk) => new R.ProgressReporter(zk, '/a', 'me', { done: Number.NaN })],
  ['unknown key "current"', (zk) => new R.ProgressReporter(zk, '/a', 'me', { current: 3 })],
  ['come after the progress', (zk) => new R.ProgressReporter(zk, '/a', 'me', { acl: [] })],
  ['a number such as 8080', (zk) => new R.ServiceRegistry(zk, '/a').register('billing', { ...HERE, port: 'http' })],
  ['call update(', (zk) => new R.ServiceRegistry(zk, '/a').register('billing', { ...HERE, enabled: false })],
  ['unknown key "metadata"', (zk) => new R.ServiceRegistry(zk, '/a').register('b', { address: 'a', port: 1, metadata: {} })],
  ['unknown key "strategy"', (zk) => new R.ServiceRegistry(zk, '/a').provider('b', { payload: String, strategy: 'random' })],
  ['kind is undefined', () => R.parseSequence('lock-0000000001')],
  ['a number from parseSequence', () => R.compareSequence('lock-1', 'lock-2')],
]

test.each(MISTAKES)('an invalid call changes nothing, and its error says: %s', async (part, call) => {
  const zk = fresh()
  await expect((async () => call(zk))()).rejects.toMatchObject({ code: 'BAD_ARGUMENTS', message: expect.stringContaining(part) })
  expect(await zk.exists('/')).toBe(null)
})

const LOOPBACK_ACL = [{ perms: 31, scheme: 'ip', id: '127.0.0.1' }]
const STOPPED = AbortSignal.abort()
const idle = (): undefined => undefined

/** An option, the place that does not know it, and a call with the options of the constructor and of the method. */
const PLACES: readonly [object, 'constructor' | 'call', (zk: ZooKeeper, first?: object, second?: object) => unknown][] = [
  [{ acl: LOOPBACK_ACL }, 'call', (zk, first, second) => queueOf(zk, first).put('secret', second)],
  [{ acl: LOOPBACK_ACL }, 'call', (zk, first, second) => new R.Configuration(zk, '/a', JSON_CODEC, first).publish(1, second)],
  [{ acl: LOOPBACK_ACL }, 'call', (zk, first, second) => new R.Group(zk, '/a', first).join('me', 'secret', second)],
  [{ acl: LOOPBACK_ACL }, 'call', (zk, first, second) => new R.ReadWriteLock(zk, '/a', first).write.withLock(idle, second)],
  [{ codec: JSON_CODEC }, 'call', (zk, first, second) => queueOf(zk, first).put('job', second)],
  [{ codec: JSON_CODEC }, 'call', (zk, first, second) => queueOf(zk, first).process(idle, { ...second, signal: STOPPED })],
  [{ delayMs: 60_000 }, 'constructor', (zk, first, second) => queueOf(zk, first).put('job', second)],
  [{ deduplicationKey: 'ann' }, 'constructor', (zk, first, second) => queueOf(zk, first).put('job', second)],
  [{ timeoutMs: 500 }, 'constructor', (zk, first, second) => queueOf(zk, first).process(idle, { ...second, signal: STOPPED })],
  [{ signal: STOPPED }, 'constructor', (zk, first, second) => queueOf(zk, first).process(idle, second)],
  [{ deadlineMs: 60_000 }, 'constructor', (zk, first, second) => new R.Lock(zk, '/a', first).withLock(idle, second)],
  [{ signal: new AbortController().signal }, 'constructor', (zk, first, second) => new R.Lock(zk, '/a', first).acquire(second)],
  [{ deadlineMs: 60_000 }, 'constructor', (zk, first, second) => new R.ReentrantLock(zk, '/a', first).withLock(1, idle, second)],
  [{ deadlineMs: 60_000 }, 'constructor', (zk, first, second) => R.MultiLock.of(zk, ['/a', '/b'], first).withLock(idle, second)],
  [{ deadlineMs: 60_000 }, 'constructor', (zk, first, second) => new R.Barrier(zk, '/a', first).wait(second)],
]

test.each(PLACES)('%j is refused by the %s, even if the right place gets it, too', async (options, place, call) => {
  const zk = fresh()
  const [first, second] = place === 'call' ? [options, undefined] : [undefined, options]
  for (const both of [
    [second, first],
    [options, options],
  ])
    await expect((async () => call(zk, ...both))()).rejects.toThrow(`unknown key "${Object.keys(options)[0]}"`)
  expect(await zk.exists('/')).toBe(null)
  await call(zk, first, second)
})

test.each<object>([
  { deadlineMs: 60_000 },
  { deadlineMs: 60_000, label: 'x' },
  { deadlineMs: 60_000, retry: retries.none },
  { timeout: 60_000 },
  { signal: new AbortController().signal },
  new AbortController().signal,
])('%j is the owner of a ReentrantLock only if options follow', async (owner) => {
  const lock = new R.ReentrantLock(fresh(), '/a')
  for (const call of [lock.acquire(owner), lock.tryAcquire(owner), lock.withLock(owner, idle)])
    await expect(call).rejects.toThrow('If this is the owner, pass options too')
  await using _ = await lock.tryAcquire(owner, {})
  expect(await lock.withLock(owner, () => lock.entriesOf(owner), {})).toBe(2)
})

test("a request's context with a signal is an owner", async () => {
  const context = { id: 7, signal: new AbortController().signal }
  const lock = new R.ReentrantLock(fresh(), '/a')
  expect(await lock.withLock(context, () => lock.entriesOf(context))).toBe(1)
})

test('numbers from environment variables are converted', async () => {
  const zk = fresh()
  const registry = new R.ServiceRegistry(zk, '/services')
  expect((await registry.register('billing', { ...HERE, port: '8080' }, { deadlineMs: '60000' })).instance.port).toBe(8080)
  const queue = queueOf(zk, { attemptsMax: '3' })
  await queue.put('job', { delayMs: '600000' })
  await queue.process(idle, { concurrency: '4', timeoutMs: '500', signal: STOPPED })
  expect(await queue.jobCounts()).toMatchObject({ waiting: 0, delayed: 1 })
})

test('an atomic value needs no initial value if it has one already, or holds text', async () => {
  const zk = fresh()
  expect((await new R.AtomicValue(zk, '/text', { codec: R.textCodec }).get()).value).toBe('')
  await zk.create('/number', '5')
  expect((await new R.AtomicValue(zk, '/number', { codec: JSON_CODEC }).update((old: number) => old + 1)).value).toBe(6)
})

test('an invalid message of a progress report is only a warning', async () => {
  warnings.length = 0
  await new R.ProgressReporter(fresh(), '/a', 'me', { done: 1, message: { step: 1 } }).close()
  expect(warnings).toEqual([expect.stringContaining('message is ignored')])
})

/** The arguments of each constructor between the path and the options, and the options that it needs. */
const CONSTRUCTED: Readonly<Record<string, readonly [unknown[], object?]>> = {
  Configuration: [[typed.textCodec]],
  MaintainedNode: [['data']],
  Partitioner: [[['shard']]],
  ProgressReporter: [['me', {}]],
  DoubleBarrier: [[], { participants: 1 }],
  Semaphore: [[], { permitsMax: 2 }],
  ScheduledJob: [[], { schedule: 1_000 }],
  AtomicValue: [[], { codec: typed.textCodec }],
  ServiceProvider: [[], { payload: idle }],
}
const RECIPES = Object.keys(typed).filter(
  (name) => /^[A-Z]/.test(name) && !['CallError', 'GiveBackError', 'TakenEntry'].includes(name),
)

function construct(name: string, zk: unknown, more: object = {}) {
  if (name === 'MultiLock') return R.MultiLock.of(zk, ['/a', '/b'], more)
  const [between = [], needed] = CONSTRUCTED[name] ?? []
  return new R[name](zk, '/a', ...between, { ...needed, ...more })
}

/** The arguments before the options, by `Class.method` or by method. */
const LEADING: Readonly<Record<string, unknown[]>> = {
  ...Object.fromEntries(
    ['withLock', 'run', 'leadUntilStopped', 'process', 'use', 'AtomicValue.update'].map((name) => [name, [idle]]),
  ),
  ...Object.fromEntries(
    'shut publish publishIfAbsent provider resolve put putAt call cancel runNow job MaintainedNode.update ReentrantLock.acquire ReentrantLock.tryAcquire'
      .split(' ')
      .map((name) => [name, ['a']]),
  ),
  ...Object.fromEntries(['join', 'bind', 'nextName'].map((name) => [name, ['a', '']])),
  'ReentrantLock.withLock': ['me', idle],
  register: ['a', HERE],
  markDown: [{ id: 'a' }],
  downgrade: [{ release: idle }],
  jobs: ['waiting'],
  setLimits: [{}],
  add: [1],
  compareAndSet: [1, 1],
}
/** Cleanup calls, internal methods, methods that take no object, and those that have checks of their own below. */
const WITHOUT_OPTIONS =
  /\.(?:constructor|close|release|unregister|toJSON|entriesOf|postpone|excuse|giveBackUnseen|guard|finish|handOut|noteError|attach|attachPut)$|Cache\.get$/

async function acceptingMethods(name: string, owner: object): Promise<string[]> {
  const accepting: string[] = []
  for (let type = Object.getPrototypeOf(owner); type !== Object.prototype; type = Object.getPrototypeOf(type)) {
    for (const [method, { value }] of Object.entries(Object.getOwnPropertyDescriptors(type))) {
      if (typeof value !== 'function' || WITHOUT_OPTIONS.test(`${name}.${method}`)) continue
      const values = [...(LEADING[`${name}.${method}`] ?? LEADING[method] ?? []), { colour: 'red' }]
      const outcome = await (async () => Object(owner)[method](...values))().catch(String)
      if (!String(outcome).includes('unknown key "colour"')) accepting.push(`${name}.${method}`)
    }
  }
  return accepting
}

test.each(RECIPES)('the constructor and each method of %s refuse an unknown key', async (name) => {
  const zk = fresh()
  expect(() => construct(name, zk, { colour: 'red' })).toThrow('unknown key "colour"')
  const recipe = construct(name, zk, { colour: undefined })
  expect(await acceptingMethods(name, recipe)).toEqual([])
  await recipe.close?.()
})

test('the objects that recipes return refuse an unknown key', async () => {
  const zk = fresh()
  await queueOf(zk).put('job')
  await using entry = await queueOf(zk).take()
  await using registration = await new R.ServiceRegistry(zk, '/services').register('billing', HERE)
  await using subscription = new R.Configuration(zk, '/value', JSON_CODEC).subscribe()
  const { read: side } = new R.ReadWriteLock(zk, '/lock')
  for (const [name, owner] of Object.entries({ entry, registration, subscription, side }))
    expect(await acceptingMethods(name, owner)).toEqual([])
  expect(() => entry.attachPut(queueOf(zk), 'job', { colour: 'red' })).toThrow('unknown key "colour"')
  entry.attach({ type: 'delete', path: '/a', colour: 'red' })
  await expect(entry.acknowledge()).rejects.toThrow('unknown key "colour"')
  expect(() => new R.GiveBackError({ colour: 'red' })).toThrow('unknown key "colour"')
})

test('a lease, a taken entry and the context of a handler work as options', async () => {
  const zk = fresh()
  const queue = queueOf(zk)
  const counter = new R.AtomicCounter(zk, '/counter')
  const stop = new AbortController()
  const use = async (lease: typed.WaitOptions) => [await zk.exists('/', lease), await counter.increment(lease)]
  warnings.length = 0
  await new R.Lock(zk, '/lock').withLock(use)
  await new R.ReentrantLock(zk, '/lock').withLock('me', use)
  await new R.Semaphore(zk, '/permits', { permitsMax: 2 }).withLock(use, { permits: 2 })
  const released = await R.MultiLock.of(zk, ['/b', '/c']).withLock((lease: typed.Lease) => use(lease).then(() => lease))
  await expect(zk.exists('/', released)).rejects.toMatchObject({ code: 'ABORTED' })
  await queue.put('job')
  const entry = await queue.take()
  await use(entry).then(() => entry.release())
  let misspelt: unknown
  await queue.process(async (_: unknown, context: typed.JobContext) => {
    misspelt = await queue.put('next', { ...context, jobKey: 'a' }).catch(String)
    await use(context).finally(() => stop.abort())
  }, stop)
  const ending = new AbortController()
  await new R.ScheduledJob(zk, '/job', { schedule: 1 }).run(
    (period: typed.Period) => use(period).finally(() => ending.abort()),
    ending,
  )
  expect([await counter.get(), misspelt, warnings]).toEqual([7n, expect.stringContaining('unknown key "jobKey"'), []])
})

test('each lease and context may be spread into options, but an id beside it is refused', async () => {
  const zk = fresh()
  const queue = queueOf(zk)
  const outcomes: string[] = []
  const use = async (lease: object): Promise<void> => {
    await zk.exists('/', { ...lease, deadlineMs: 60_000 })
    outcomes.push(await queue.put('next', { ...lease, id: 'k' }).catch(String))
  }
  await new R.Lock(zk, '/lock').withLock(use)
  await new R.ReentrantLock(zk, '/lock').withLock('me', use)
  await new R.Semaphore(zk, '/permits', { permitsMax: 2 }).withLock(use, { permits: 2 })
  await R.MultiLock.of(zk, ['/b', '/c']).withLock(use)
  await queue.put('job')
  const stop = new AbortController()
  const ending = new AbortController()
  await queue.process((_: unknown, context: object) => use(context).finally(() => stop.abort()), stop)
  await new R.ScheduledJob(zk, '/job', { schedule: 1 }).run((period: object) => use(period).finally(() => ending.abort()), ending)
  expect(outcomes).toEqual(Array(6).fill(expect.stringContaining('unknown key "id"')))
})

test.each(RECIPES)('%s refuses a copy of a client, before it sends anything', (name) => {
  const unreachable = () => expect.unreachable('a request')
  expect(() => construct(name, { create: unreachable, multi: unreachable })).toThrow('zk is a copy or a mock of a client')
})

test('each constructor refuses a missing client', () => {
  const classes = Object.entries(R).filter(
    ([name]) => /^[A-Z]/.test(name) && !['CallError', 'GiveBackError', 'TakenEntry'].includes(name),
  )
  expect(classes.length).toBeGreaterThan(20)
  for (const [name] of classes) expect(() => new R[name](connect, '/a')).toThrow(new RegExp(`^new ${name}.*: zk is a function`))
})

test('a bad value fails only its own call', async () => {
  const zk = fresh()
  const outcomes = async (calls: Promise<unknown>[]): Promise<string> =>
    (await Promise.allSettled(calls)).map(({ status }) => (status === 'fulfilled' ? '+' : '-')).join('')
  const queue = new R.FifoQueue(zk, '/queue')
  expect(await outcomes(['a', undefined, 'b', { job: 1 }, new Uint8Array(2_000_000), 'c'].map((data) => queue.put(data)))).toBe(
    '+-+--+',
  )
  const entry = await queue.take()
  expect(
    await outcomes([entry.retry(), entry.retry({ delayMs: -1 }), entry.retry({ delayMs: Date.now() }), entry.acknowledge()]),
  ).toBe('---+')
  const counter = new R.AtomicCounter(zk, '/counter')
  expect(await outcomes([5n, '1', 0.5, 1].map((difference) => counter.add(difference)))).toBe('+--+')
  expect(await counter.get()).toBe(6n)
  const value = new R.AtomicValue(zk, '/value', { codec: R.textCodec, initial: 'a' })
  const changes = [() => Promise.reject(new Error('unseen')), () => undefined, (text: string) => `${text}b`]
  expect(await outcomes(changes.map((change) => value.update(change)))).toBe('--+')
  expect((await value.get()).value).toBe('ab')
  await using node = new R.MaintainedNode(zk, '/node', 'first')
  expect(await outcomes(['second', new Uint8Array(2_000_000)].map((data) => node.update(data)))).toBe('+-')
  expect([(await zk.get('/node')).text(), node.state.type]).toEqual(['second', 'present'])
  const registration = await new R.ServiceRegistry(zk, '/services').register('billing', HERE)
  expect(
    await outcomes([
      registration.update({ payload: 1n }),
      registration.update({ enabled: false }),
      registration.update(false),
      registration.update({ isEnabled: false }),
    ]),
  ).toBe('---+')
})

test('loosely typed values are converted as intended', async () => {
  const zk = fresh()
  const counter = new R.AtomicCounter(zk, '/counter', { initial: 5 })
  expect([await counter.compareAndSet(5, 7), await counter.get(null)]).toEqual([true, 7n])
  await new R.Group(zk, '/group').join(7)
  expect(await new R.Group(zk, '/group').members()).toEqual(['7'])
  const registry = new R.ServiceRegistry(zk, '/services')
  await registry.register('billing', { ...HERE, id: 7 })
  await using provider = registry.provider('billing', { payload: () => null })
  expect(await provider.instance()).toMatchObject({ port: 8080, id: '7' })
  const queue = new R.DelayQueue(zk, '/queue')
  expect(await queue.putAt('job', { dueMs: new Date(1e12) })).toContain('entry-001000000000000-')
  await queue.putAt('now', { dueMs: 0 })
  await queue.put('late', { delayMs: -5 })
  await new R.FifoQueue(zk, '/queue').put('late', { delayMs: -5 })
  expect(await queue.jobCounts()).toMatchObject({ waiting: 4, delayed: 0 })
  await new R.LeaderSelector(zk, '/election').run(() => undefined, { deadlineMs: 10 })
})

test('release refuses nothing, and warns at most once', async () => {
  const queue = queueOf(fresh())
  await queue.put('job')
  for (const values of [['SIGTERM', 15], [{ delayMs: 5 }], [{ colour: 'red' }], [new Error('failed')]]) {
    warnings.length = 0
    await (await queue.take()).release(...values)
    expect(warnings.length).toBeLessThanOrEqual(1)
  }
})

test('an integer codec takes a number, but no digits', async () => {
  const digits = new R.AtomicValue(fresh(), '/digits', { codec: R.integerCodec, initial: 5n })
  await digits.update((old: bigint) => Number(old) + 46)
  await expect(digits.update((old: string) => `${old}1`)).rejects.toThrow('a bigint such as 1n')
  expect((await digits.get()).value).toBe(51n)
})

test('iterators end with their signal, whether it is passed alone or as an option', async () => {
  const zk = fresh()
  const signal = AbortSignal.abort()
  await using cache = new R.NodeCache(zk, '/node')
  for (const source of [cache, new R.Group(zk, '/group'), new R.LeaderObserver(zk, '/election')]) {
    for (const argument of [signal, { signal }]) expect((await source.changes(argument).next()).done).toBe(true)
  }
})

/** The calls that iterate, or run until they are stopped. */
const ENDLESS: Readonly<Record<string, (zk: ZooKeeper, options: object) => unknown>> = {
  process: (zk, options) => queueOf(zk).process(idle, options),
  leadUntilStopped: (zk, options) => new R.LeaderSelector(zk, '/a').leadUntilStopped(idle, options),
  'ScheduledJob.run': (zk, options) => new R.ScheduledJob(zk, '/a', { schedule: 1 }).run(idle, options),
  jobs: (zk, options) => queueOf(zk).jobs('waiting', options),
  allFailures: (zk, options) => queueOf(zk).allFailures(options),
  'LeaderLatch.states': (zk, options) => new R.LeaderLatch(zk, '/a').states(options),
  'MaintainedNode.states': (zk, options) => new R.MaintainedNode(zk, '/a', '').states(options),
  'subscription.states': (zk, options) => new R.Configuration(zk, '/a', JSON_CODEC).subscribe().states(options),
  ...Object.fromEntries(
    ['NodeCache', 'ChildrenCache', 'TreeCache', 'Group', 'LeaderObserver'].map((name) => [
      `${name}.changes`,
      (zk: ZooKeeper, options: object) => new R[name](zk, '/a').changes(options),
    ]),
  ),
  observe: (zk, options) => zk.observe('/a', options),
}

test.each(Object.entries(ENDLESS))('%s ignores a deadline beside a signal, with a warning', async (_, call) => {
  warnings.length = 0
  await call(fresh(), { signal: STOPPED, deadlineMs: 2_000 })
  expect(warnings).toEqual([expect.stringContaining('deadlineMs is ignored: only the signal ends this call')])
})

test.each(Object.entries(ENDLESS))('%s refuses a deadline that alone would have to end it', async (name, call) => {
  const part = name === 'leadUntilStopped' ? 'signal' : 'leave the key out'
  await expect((async () => call(fresh(), { deadlineMs: 2_000 }))()).rejects.toThrow(part)
})
