import { CREATOR_ALL_ACL, Perm, READ_ACL, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue, textCodec } from '../../src/index.ts'
import { byRoute, fallbackTest, recordLooks, test } from '../support/queue-routes.ts'
import { latch, Opcode, until, World } from '../support/test-world.ts'

const PATH = '/app/jobs'
const PAUSE = `${PATH}/_tskeeper_paused`
const OWNER = { auth: [{ scheme: 'digest', auth: 'app:secret' }] }

/** Returns a function that counts the client's finished reads of the pause. A member reads it for each look. */
function countReads(zk: ZooKeeper): () => number {
  const { mock } = vi.spyOn(zk, 'exists')
  const looks = recordLooks(zk)
  return () =>
    looks().length +
    mock.calls.filter(([path], index) => path === PAUSE && mock.settledResults[index]?.type === 'fulfilled').length
}

test.each([FifoQueue, PriorityQueue, DelayQueue])('a pause stops take and poll, and nothing else: %o', async (Queue) => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new Queue(zk, PATH)
  const producer = new FifoQueue(zk, PATH)
  const operator = new Queue(await world.client(), PATH)
  for (const job of 'abcd') await producer.put(job)
  for (const _ of 'abc') await (await queue.take()).fail()
  const running = await queue.take()
  for (const _ of [1, 2]) await operator.pause()
  await running.acknowledge()
  const [first, second] = await queue.failures()
  expect([await first?.requeue(), await second?.discard(), await queue.cancel(await producer.put('e'))]).toEqual([
    true,
    true,
    true,
  ])
  expect([await queue.isPaused(), await queue.poll(), await queue.failed.poll()]).toEqual([true, null, expect.anything()])
  await expect(queue.take({ deadlineMs: 50 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  const taking = queue.take()
  for (const _ of [1, 2]) await operator.resume()
  expect([(await taking).attempt, await queue.isPaused()]).toEqual([1, false])
})

test("a program's own node `paused` does not pause its queue", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  await zk.create(`${PATH}/paused`, 'false')
  expect([await queue.isPaused(), await queue.poll()]).toEqual([false, expect.anything()])
})

test.each(['connection', 'session'])('a worker obeys a pause that began while it had no %s', async (lost) => {
  await using world = await World.start()
  const zk = await world.proxied({ renewSession: true, logger: silentLogger })
  const operator = new FifoQueue(await world.client(), PATH, { codec: textCodec })
  const stop = new AbortController()
  const done = [] as string[]
  const reads = countReads(zk)
  const processing = new FifoQueue(zk, PATH, { codec: textCodec }).process((job) => done.push(job), { signal: stop.signal })
  await operator.put('before')
  await until(async () => (await operator.size()) === 0)
  const whileAway = async (change: () => Promise<unknown>): Promise<void> => {
    world.proxy.block()
    if (lost === 'session') await world.expireUnreachable(zk)
    await change()
    world.proxy.unblock()
  }
  const before = reads()
  await whileAway(() => operator.pause().then(() => operator.put('after')))
  await until(() => reads() > before)
  await zk.sync()
  expect([done, await operator.jobCounts()]).toMatchObject([['before'], { waiting: 1, running: 0 }])
  await whileAway(() => operator.resume())
  await until(() => done.length === 2)
  stop.abort()
  await processing
})

test.each(['connection', 'session'])(
  'a claim that is repeated after a lost %s obeys a pause that began meanwhile',
  async (lost) => {
    await using world = await World.start()
    const operator = new FifoQueue(await world.client(), PATH)
    await operator.put('job')
    const { runtime } = await world.client()
    let skippedMs = 0
    const clock = { ...runtime.clock, monotonicMs: () => runtime.clock.monotonicMs() + skippedMs }
    const zk = await world.proxied({ renewSession: true, logger: silentLogger, runtime: { ...runtime, clock } })
    const queue = new FifoQueue(zk, PATH)
    await zk.create(`${PATH}/taken`)
    const polling = queue.poll()
    await world.proxy.loseRequest(Opcode.multi)
    world.proxy.block()
    if (lost === 'session') await world.expireUnreachable(zk)
    await operator.pause()
    skippedMs = 1_100
    world.proxy.unblock()
    expect([await polling, await operator.jobCounts()]).toMatchObject([null, { waiting: 1, running: 0 }])
    await operator.resume()
    expect((await operator.take()).attempt).toBe(1)
  },
)

test('a busy worker finishes its job and claims no other', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  for (const job of 'ab') await queue.put(job)
  const stop = new AbortController()
  const finish = latch()
  const handler = vi.fn(() => finish.opened)
  const processing = queue.process(handler, { signal: stop.signal })
  await until(() => handler.mock.calls.length === 1)
  await queue.pause()
  finish.open()
  await until(async () => (await queue.size()) < 2)
  expect(await queue.jobCounts()).toMatchObject({ waiting: 1, running: 0 })
  stop.abort()
  await processing
  expect(handler).toHaveBeenCalledTimes(1)
})

fallbackTest('queue objects share one read of the pause, and its watch ends by itself', async () => {
  await using world = await World.start()
  const { runtime } = await world.client()
  const expiries: (() => void)[] = []
  // The test decides when a third of the session timeout has passed.
  const after: typeof runtime.timers.after = (delayMs, call) =>
    isTaking && delayMs === zk.negotiatedTimeoutMs / 3 && new Error().stack?.includes('sleepWhileOpen')
      ? runtime.timers.after(3_600_000, expiries[expiries.push(call) - 1] ?? call)
      : runtime.timers.after(delayMs, call)
  let isTaking = false
  const zk: ZooKeeper = await world.client({ runtime: { ...runtime, timers: { ...runtime.timers, after } } })
  const reads = countReads(zk)
  isTaking = true
  for (const job of 'abcde') {
    await new FifoQueue(zk, PATH).put(job)
    await (await new FifoQueue(zk, PATH).take()).acknowledge()
  }
  // The limits and a timed pause have watches of the same kind.
  expect([reads(), expiries.length]).toEqual([1, 3])
  for (const expire of expiries) expire()
  await zk.sync()
  await expect(zk.removeWatches(PAUSE)).rejects.toMatchObject({ code: 'NO_WATCHER' })
})

test('a repeated resume does not end a newer pause', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.proxied(), PATH)
  const rival = new FifoQueue(await world.client(), PATH)
  await queue.pause()
  const losing = world.proxy.loseReplyTo(Opcode.delete).then(async () => {
    world.proxy.block()
    await rival.pause()
    world.proxy.unblock()
  })
  await Promise.all([queue.resume(), losing])
  expect(await queue.isPaused()).toBe(true)
})

test.each(['exists', 'is missing'])(
  'without the option acl, the pause of a protected queue that %s is protected',
  async (state) => {
    await using world = await World.start()
    const zk = await world.client(OWNER)
    const stranger = await world.client()
    await zk.create('/app', '', { acl: CREATOR_ALL_ACL })
    if (state === 'exists') await new FifoQueue(zk, PATH, { acl: CREATOR_ALL_ACL }).put('job')
    await expect(new FifoQueue(stranger, PATH).pause()).rejects.toMatchObject({ code: 'NO_AUTH' })
    await new FifoQueue(zk, PATH).pause()
    for (const path of [PATH, PAUSE]) expect((await zk.getAcl(path)).acl).toEqual((await zk.getAcl('/app')).acl)
    await expect(new FifoQueue(stranger, PATH).resume()).rejects.toMatchObject({ code: 'NO_AUTH' })
  },
)

test('a client that cannot copy the ACL makes a read-only pause, and no open queue', async () => {
  await using world = await World.start()
  const zk = await world.client(OWNER)
  await zk.create('/app', '', { acl: [{ perms: Perm.all & ~Perm.admin, scheme: 'auth', id: '' }] })
  await expect(new FifoQueue(zk, PATH).pause()).rejects.toThrow('give the queue the option acl')
  const queue = new FifoQueue(zk, '/app')
  await queue.pause()
  expect((await zk.getAcl('/app/_tskeeper_paused')).acl).toEqual(READ_ACL)
  await queue.resume()
  expect(await zk.children('/app')).toEqual([])
})

test('a worker that may not read the pause waits until it is over, and warns if it cannot tell', async () => {
  await using world = await World.start({})
  const warn = vi.fn()
  const queue = new FifoQueue(await world.client({ logger: { ...silentLogger, warn } }), PATH)
  const operator = new FifoQueue(await world.client(OWNER), PATH, { acl: CREATOR_ALL_ACL })
  const path = await queue.put('job')
  await operator.pause()
  const warnings = byRoute({ leader: [], fallback: [[expect.stringContaining(`may not read ${PAUSE}`)]] })
  expect([await queue.poll(), warn.mock.calls]).toEqual([null, warnings])
  await expect(queue.isPaused()).rejects.toMatchObject({ code: 'NO_AUTH' })
  const [entry] = await Promise.all([queue.take(), operator.resume()])
  expect(entry.path).toBe(path)
})
