import { createHash } from 'node:crypto'
import { type Acl, CREATOR_ALL_ACL, Perm, silentLogger } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue, textCodec } from '../../src/index.ts'
import { withApacheQuotas } from '../support/apache-quotas.ts'
import { fallbackTest, idleTake, leaderTest, test } from '../support/queue-routes.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/app/jobs'
const LIMITS = `${PATH}/_tskeeper_limits`
const ADMISSIONS = `${PATH}/_tskeeper_admissions`
const OWNER = { auth: [{ scheme: 'digest', auth: 'app:secret' }] }
const HOUR_MS = 3_600_000

function fill(queue: FifoQueue, count: number): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, index) => queue.put(`job ${index}`)))
}

test.each([FifoQueue, PriorityQueue, DelayQueue])('the maximum holds for all clients, and can change: %o', async (Queue) => {
  await using world = await World.start()
  const zk = await world.client()
  const far = await world.client()
  const one = new Queue(zk, PATH)
  const other = new Queue(far, PATH)
  await fill(new FifoQueue(zk, PATH), 6)
  const first = await other.take()
  await one.setLimits({ runningMax: 2 })
  await other.limits()
  const polled = await Promise.all([one, other, one, other].map((queue) => queue.poll()))
  expect(polled.filter((entry) => entry !== null)).toHaveLength(1)
  for (const makeRoom of [
    () => first.acknowledge(),
    () => one.setLimits({ runningMax: 3 }),
    () => one.setLimits({ runningMax: null }),
  ]) {
    const { taking } = await idleTake(far, other)
    await makeRoom()
    expect((await taking).attempt).toBe(1)
  }
  expect([await zk.exists(LIMITS), await zk.exists(ADMISSIONS)]).toEqual([null, null])
})

test("a dead worker's claims count until its session expires", async () => {
  await using world = await World.start()
  const dead = await world.proxied({ logger: silentLogger })
  const queue = new FifoQueue(await world.client(), PATH)
  await fill(queue, 2)
  await queue.setLimits({ runningMax: 1 })
  const { path } = await new FifoQueue(dead, PATH).take()
  world.proxy.block()
  expect(await queue.poll()).toBeNull()
  await world.expireUnreachable(dead)
  expect((await queue.take()).path).toBe(path)
})

test('a rate counts finished jobs and retries, outlasts an empty queue, and keeps its count when the limits change', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.setLimits({ rate: { count: 2, windowMs: HOUR_MS } })
  await queue.put('first')
  await (await queue.take()).retry({ delayMs: 0 })
  await (await queue.take()).acknowledge()
  await fill(queue, 3)
  await queue.setLimits({ runningMax: 5 })
  expect([await queue.poll(), await queue.limits()]).toEqual([null, { runningMax: 5, rate: { count: 2, windowMs: HOUR_MS } }])
  await queue.setLimits({ rate: { count: 3, windowMs: HOUR_MS } })
  expect([await queue.poll(), await queue.poll()]).toEqual([expect.anything(), null])
})

test("workers run every job once and in order, and no window of the servers' clock has too many", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const rate = { count: 4, windowMs: 150 }
  await queue.setLimits({ rate })
  await fill(queue, 18)
  const stop = new AbortController()
  const starts = [] as { job: string; token: bigint; timeMs: number }[]
  const work = async (): Promise<void> =>
    new FifoQueue(await world.client(), PATH, { codec: textCodec, attemptsMax: 1 }).process(
      async (job, { path, fencingToken }) =>
        starts.push({ job, token: fencingToken, timeMs: (await zk.get(path.replace('entries', 'taken'))).stat.ctime }),
      { concurrency: 3, signal: stop.signal },
    )
  await Promise.all([work(), work(), work(), until(async () => (await queue.size()) === 0).finally(() => stop.abort())])
  const numberOf = (job: string): number => Number(job.slice(4))
  starts.sort((left, right) => Number(left.token - right.token) || numberOf(left.job) - numberOf(right.job))
  expect(starts.map(({ job }) => numberOf(job))).toEqual([...Array(18).keys()])
  expect(starts.filter(({ timeMs }, index) => timeMs - (starts[index - rate.count]?.timeMs ?? 0) < rate.windowMs)).toEqual([])
})

test.each(['loseRequest', 'loseReplyTo'] as const)('a claim counts once after %s', async (loss) => {
  await using world = await World.start()
  const zk = await world.proxied()
  const queue = new FifoQueue(zk, PATH)
  await fill(queue, 3)
  await zk.create(`${PATH}/taken`)
  await queue.setLimits({ rate: { count: 2, windowMs: HOUR_MS } })
  const [, entry] = await Promise.all([world.proxy[loss](Opcode.multi), queue.take()])
  expect([entry.attempt, await queue.poll(), await queue.poll()]).toEqual([1, expect.anything(), null])
})

test('limits do not hold back an operator', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.setLimits({ rate: { count: 1, windowMs: HOUR_MS } })
  await queue.put('job')
  await (await queue.take()).fail()
  const [failed] = await queue.failures()
  expect([await failed?.requeue(), await queue.poll(), await queue.cancel(failed?.id ?? '')]).toEqual([true, null, true])
})

test.each(['countHardLimit=25', 'byteHardLimit=1500'])('a limited queue can be drained at %s', async (quota) => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client({ logger: silentLogger })
  await zk.create('/app')
  await zk.create('/zookeeper/quota/app/zookeeper_limits', `count=-1,bytes=-1=;${quota}`, { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=1,bytes=0')
  const queue = new FifoQueue(zk, PATH)
  const limits = { runningMax: 2, rate: { count: 40, windowMs: 100 } }
  // At a count quota, the limits can also come last.
  if (quota.startsWith('byte')) await queue.setLimits(limits)
  const putAll = (job: string): Promise<unknown> => queue.put(job).then(() => putAll(job))
  for (const job of ['x'.repeat(50), 'x']) await expect(putAll(job)).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  await queue.setLimits(limits)
  const stop = new AbortController()
  await Promise.all([
    queue.process(() => {}, { concurrency: 4, signal: stop.signal }),
    until(async () => (await queue.size()) === 0).finally(() => stop.abort()),
  ])
  expect((await zk.get(ADMISSIONS)).stat.version).toBeGreaterThan(5)
})

test.each(['before', 'after'])('jobs that cannot move at a byte quota do not fill a maximum that is set %s', async (when) => {
  withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const error = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, error } })
  await zk.create('/app')
  await zk.create('/zookeeper/quota/app/zookeeper_limits', 'count=-1,bytes=-1=;byteHardLimit=5000', { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=1,bytes=0')
  const queue = new FifoQueue(zk, PATH, { codec: textCodec })
  const stop = new AbortController()
  for (const job of ['bad', 'bad']) await queue.put(job.padEnd(1_800))
  if (when === 'before') await queue.setLimits({ runningMax: 2 })
  const seen: string[] = []
  const handler = (job: string): unknown => (seen.push(job.trim()) && job === 'good' ? stop.abort() : Promise.reject(new Error()))
  const processing = queue.process(handler, { backoff: HOUR_MS, signal: stop.signal })
  await until(() => error.mock.calls.filter(([message]) => message.includes('could not be moved')).length === 2)
  await queue.setLimits({ runningMax: 2 })
  await queue.put('good')
  await processing
  expect(seen).toEqual(['bad', 'bad', 'good'])
})

test('jobs that cannot move at a byte quota wait behind the others, and so leave them the rate', async () => {
  withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client({ logger: silentLogger })
  await zk.create('/app')
  await zk.create('/zookeeper/quota/app/zookeeper_limits', 'count=-1,bytes=-1=;byteHardLimit=5000', { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=1,bytes=0')
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  await queue.put('bad'.padEnd(3_000))
  await (await queue.take()).release()
  expect(await queue.poll()).toBeNull()
  const { clock } = zk.runtime
  const nowMs = clock.nowMs.bind(clock)
  using _ = vi.spyOn(clock, 'nowMs').mockImplementation(() => nowMs() + HOUR_MS)
  await fill(queue, 3)
  await queue.setLimits({ rate: { count: 1, windowMs: HOUR_MS } })
  expect(await queue.poll()).toMatchObject({ attempt: 1 })
  // It gets its turn after as many jobs as the queue had, although others still wait.
  await zk.delete('/zookeeper/quota/app/zookeeper_limits')
  await queue.setLimits({ rate: null })
  expect([await queue.poll(), await queue.failed.size()]).toEqual([expect.anything(), 1])
})

test('if running jobs use the last nodes of a quota, an operator learns what helps', async () => {
  withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client({ logger: silentLogger })
  await zk.create('/app')
  await zk.create('/zookeeper/quota/app/zookeeper_limits', 'count=-1,bytes=-1=;countHardLimit=20', { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=1,bytes=0')
  const queue = new FifoQueue(zk, PATH)
  const paths = [] as (string | null)[]
  const putAll = (): Promise<unknown> => queue.put('job').then((path) => paths.push(path) && putAll())
  await expect(putAll()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  await queue.setLimits({ runningMax: 2 })
  const running = await queue.take()
  await queue.take()
  const refusal = { code: 'QUOTA_EXCEEDED', message: expect.stringContaining('try again when running jobs have finished') }
  for (const act of [() => queue.cancel(paths[5] ?? ''), () => queue.pause()]) await expect(act()).rejects.toMatchObject(refusal)
  await running.acknowledge()
  await queue.take()
  expect(await queue.cancel(paths[5] ?? '')).toBe(true)
  await queue.pause()
})

test('an exhausted job that is too large to move fills neither limit', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client({ logger: silentLogger }), PATH, { attemptsMax: 1 })
  const large = await queue.put(new Uint8Array(0xfffff - 300))
  const small = await queue.put('small')
  await (await queue.take()).release()
  await queue.setLimits({ runningMax: 1, rate: { count: 2, windowMs: HOUR_MS } })
  expect([(await queue.poll())?.path, await queue.cancel(large), await queue.failed.size()]).toEqual([small, true, 0])
})

test.each([Perm.all, Perm.all & ~Perm.admin])(
  'strangers cannot change the limits of a queue with the permissions %i',
  async (perms) => {
    await using world = await World.start()
    const zk = await world.client(OWNER)
    const stranger = await world.client()
    const worker = new FifoQueue(zk, PATH, { acl: [{ perms, scheme: 'auth', id: '' }] })
    const operator = new FifoQueue(zk, PATH)
    await fill(worker, 3)
    for (const runningMax of [1, 2]) {
      await operator.setLimits({ runningMax })
      expect([await worker.poll(), await worker.poll()]).toEqual([expect.anything(), null])
    }
    const refusal = { code: 'NO_AUTH' }
    for (const runningMax of [9, null])
      await expect(new FifoQueue(stranger, PATH).setLimits({ runningMax })).rejects.toMatchObject(refusal)
    for (const path of [LIMITS, ADMISSIONS]) await expect(stranger.set(path, '')).rejects.toMatchObject(refusal)
    await operator.setLimits({ runningMax: null })
    expect(await worker.poll()).not.toBeNull()
  },
)

const loginOf = (user: string) => ({ auth: [{ scheme: 'digest', auth: `${user}:secret` }], logger: silentLogger })

/** An ACL from a text such as `web:crw worker:cdr`. */
function aclOf(roles: string): Acl[] {
  const bits = { c: Perm.create, d: Perm.delete, r: Perm.read, w: Perm.write, a: Perm.admin }
  return roles.split(' ').map((role) => {
    const [user, letters = ''] = role.split(':')
    const perms = Object.entries(bits).reduce((sum, [letter, bit]) => sum + (letters.includes(letter) ? bit : 0), 0)
    if (user === 'anyone') return { perms, scheme: 'world', id: user }
    return { perms, scheme: 'digest', id: `${user}:${createHash('sha1').update(`${user}:secret`).digest('base64')}` }
  })
}

test.each([
  { roles: 'web:crw one:cdrw', setter: 'web', workers: ['web', 'one'] },
  { roles: 'web:crw one:cdrw', setter: 'one', workers: ['one', 'one'] },
  { roles: 'web:crw anyone:cdrw', setter: 'web', workers: ['one', 'two'] },
  { roles: 'web:crw one:cdrw two:cdrw', setter: 'web', workers: ['one', 'two'] },
  { roles: 'web:cr one:cdrw two:cdrwa', setter: 'two', workers: ['one', 'two'] },
])('workers obey limits under inherited ACLs: %j', async ({ roles, setter, workers }) => {
  await using world = await World.start({ 'acl.inherit': '/' })
  const stranger = await world.client()
  const queueOf = async (user: string) => new FifoQueue(await world.client(loginOf(user)), PATH)
  await stranger.create('/app', '', { acl: aclOf(roles) })
  await fill(await queueOf('one'), 4)
  await (await queueOf(setter)).setLimits({ runningMax: 2, rate: { count: 9, windowMs: HOUR_MS } })
  const queues = await Promise.all(workers.map(queueOf))
  for (const queue of queues) expect(await queue.poll()).not.toBeNull()
  for (const queue of queues) expect(await queue.poll()).toBeNull()
  const reader = await world.client(loginOf('one'))
  expect((await reader.getAcl(ADMISSIONS)).acl).toEqual((await reader.getAcl(PATH)).acl)
})

test.each([
  { roles: 'web:crw one:cdr', setter: 'web' },
  { roles: 'web:crw one:cdr', setter: 'one' },
  { roles: 'web:crw one:cdr two:cdrwa', setter: 'two' },
  { roles: 'web:crw one:cdr', setter: 'web', hasOption: true },
])('limits that would stop a worker are refused: %j', async ({ roles, setter, hasOption }) => {
  await using world = await World.start({ 'acl.inherit': '/' })
  const zk = await world.client(loginOf(setter))
  const acl = aclOf(roles)
  await zk.create('/app', '', { acl })
  await zk.create(PATH)
  const queue = new FifoQueue(zk, PATH, hasOption ? { acl } : {})
  const refusal = { code: 'NO_AUTH', message: expect.stringMatching(/stop digest:one, who .* add the permission write/) }
  for (const limits of [{ runningMax: 2 }, { rate: { count: 1, windowMs: 1 } }])
    await expect(queue.setLimits(limits)).rejects.toMatchObject(refusal)
  await queue.setLimits({ runningMax: null })
  expect(await zk.children(PATH)).toEqual([])
})

test.each([
  { setter: 'web', user: 'web', changes: false, removes: false },
  { setter: 'one', user: 'web', changes: false, removes: false },
  { setter: 'ops', user: 'web', changes: true, removes: false },
  { setter: 'web', user: 'one', changes: true, removes: true },
  { setter: 'one', user: 'one', changes: true, removes: true },
  { setter: 'ops', user: 'one', changes: true, removes: true },
])('who may change and remove limits: %j', async ({ setter, user, changes, removes }) => {
  await using world = await World.start({ 'acl.inherit': '/' })
  const queueOf = async (name: string) => new FifoQueue(await world.client(loginOf(name)), PATH)
  await (await world.client()).create('/app', '', { acl: aclOf('web:crw one:cdrw ops:cdrwa') })
  await fill(await queueOf('web'), 1)
  await (await queueOf(setter)).setLimits({ runningMax: 1 })
  const queue = await queueOf(user)
  const outcomeOf = (runningMax: number | null) => queue.setLimits({ runningMax }).catch(({ code }) => code)
  expect([await outcomeOf(2), await outcomeOf(null)]).toEqual([changes, removes].map((may) => (may ? undefined : 'NO_AUTH')))
})

fallbackTest('a worker that may not read the limits takes no job, and names the node', async () => {
  await using world = await World.start()
  const zk = await world.client(OWNER)
  const worker = new FifoQueue(await world.client(), PATH)
  await fill(worker, 2)
  await new FifoQueue(zk, PATH).setLimits({ runningMax: 1 })
  await zk.setAcl(LIMITS, CREATOR_ALL_ACL)
  for (const call of [() => worker.poll(), () => worker.take(), () => worker.process(() => undefined)])
    await expect(call()).rejects.toMatchObject({ code: 'NO_AUTH', message: expect.stringContaining(`may not read ${LIMITS}`) })
  expect(await worker.jobCounts()).toMatchObject({ waiting: 2, running: 0 })
})

leaderTest('a worker that may not read the limits obeys them', async () => {
  await using world = await World.start()
  const zk = await world.client(OWNER)
  const stranger = await world.client()
  const worker = new FifoQueue(stranger, PATH)
  await fill(worker, 3)
  await new FifoQueue(zk, PATH).setLimits({ runningMax: 1, rate: { count: 2, windowMs: HOUR_MS } })
  await zk.setAcl(LIMITS, CREATOR_ALL_ACL)
  const first = await worker.take()
  expect(await worker.poll()).toBeNull()
  const { taking } = await idleTake(stranger, worker)
  await first.acknowledge()
  await (await taking).acknowledge()
  expect([await worker.poll(), await worker.jobCounts()]).toMatchObject([null, { waiting: 1, running: 0 }])
})

test.each([
  '{"runningMax":"2","rate":null}',
  '{"runningMax":0}',
  '{"runningmax":2}',
  '{"runningMax":2,"rates":{"count":1,"windowMs":1000}}',
  '{"runningMax":2,"rate":{"count":1,"windowMs":"1s"}}',
  '{runningMax:2}',
  '2',
  '',
])('under the invalid limits %j no job starts, and a waiting worker goes on after the correction', async (text) => {
  await using world = await World.start()
  const warn = vi.fn()
  const zk = await world.client(OWNER)
  const workerClient = await world.client({ logger: { ...silentLogger, warn } })
  const queue = new FifoQueue(zk, PATH)
  const worker = new FifoQueue(workerClient, PATH)
  await fill(worker, 2)
  await queue.setLimits({ runningMax: 1 })
  await zk.set(LIMITS, text)
  await workerClient.sync(LIMITS)

  expect(await worker.poll()).toBeNull()
  const { taking } = await idleTake(workerClient, worker)
  expect(warn.mock.calls).toEqual([[expect.stringContaining(`${LIMITS} holds invalid limits, so no job starts`)]])
  await expect(queue.limits()).rejects.toThrow(`${LIMITS} holds the invalid limits ${JSON.stringify(text)}`)
  await queue.setLimits({ runningMax: 1, rate: null })
  await taking
  expect(await worker.poll()).toBeNull()
})

test.each(['{}', '{"runningMax":null,"rate":null}', '\ufeff{ "runningMax": 2 }\r\n'])('the limits %j are valid', async (text) => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await fill(queue, 2)
  await zk.create(LIMITS, text)
  expect([await queue.poll(), await queue.poll()]).toEqual([expect.anything(), expect.anything()])
})

test('correcting one limit keeps the other, and is refused if the other is invalid', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await fill(queue, 1)
  await zk.create(LIMITS, '{"runningMax":"2","rate":{"count":3,"windowMs":1000}}')

  await expect(queue.setLimits({ rate: null })).rejects.toThrow('the other limit cannot be kept')
  await queue.setLimits({ runningMax: 2 })
  expect(await queue.limits()).toEqual({ runningMax: 2, rate: { count: 3, windowMs: 1000 } })
})

test('workers replace deleted admissions', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await fill(queue, 2)
  await queue.setLimits({ runningMax: 1 })
  await zk.delete(ADMISSIONS)
  expect([await queue.poll(), await queue.poll()]).toEqual([expect.anything(), null])
})

test.each([
  [5, 'an object such as { runningMax: 5'],
  [{ concurrency: 5 }, 'concurrency'],
  [{ runningMax: 0 }, 'runningMax'],
  [{ runningMax: 1.5 }, 'runningMax'],
  [{ rate: 100 }, '{ count: 100, windowMs: 60_000 }'],
  [{ rate: { max: 100, duration: 1_000 } }, 'count'],
  [{ rate: { count: 100, windowMs: Number.POSITIVE_INFINITY } }, 'windowMs'],
])('setLimits refuses %j', async (limits, text) => {
  await using world = await World.start()
  const setting = new FifoQueue(await world.client(), PATH).setLimits(limits as object)
  await expect(setting).rejects.toMatchObject({ code: 'BAD_ARGUMENTS', message: expect.stringContaining(text) })
})

test("a limit in the constructor's options is refused", async () => {
  await using world = await World.start()
  const zk = await world.client()
  expect(() => new FifoQueue(zk, PATH, { runningMax: 5 } as object)).toThrow('call queue.setLimits')
})
