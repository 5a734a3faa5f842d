import { CREATOR_ALL_ACL, decodeText, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue, type TakeSide } from '../../src/index.ts'
import { withApacheQuotas } from '../support/apache-quotas.ts'
import { byRoute, test } from '../support/queue-routes.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/jobs'
const HOUR_MS = 3_600_000

/** Takes all due entries and returns them as `data:attempt`. Entries whose data starts with `bad` are released. */
async function work(queue: TakeSide): Promise<string[]> {
  const seen: string[] = []
  for (let entry = await queue.poll(); entry !== null; entry = await queue.poll()) {
    const text = decodeText(entry.data)
    seen.push(`${text}:${entry.attempt}`)
    await (text.startsWith('bad') ? entry.release() : entry.acknowledge())
  }
  return seen
}

test('an entry that keeps failing goes to the queue "failed", and the next one runs', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH, { attemptsMax: 3 })
  for (const text of ['bad', 'good']) await queue.put(text)
  expect(await work(queue)).toEqual(['bad:1', 'bad:2', 'bad:3', 'good:1'])
  expect([await queue.size(), await queue.failed.size()]).toEqual([0, 1])
  const failed = await queue.failed.take()
  expect([decodeText(failed.data), failed.attempt]).toEqual(['bad', 1])
})

test("a crashed consumer's claim counts as an attempt, and without attemptsMax the entry stays in the queue", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const path = await new FifoQueue(zk, PATH).put('crash')
  for (const attempt of [1, 2, 3]) {
    await using consumer = await world.client()
    expect(await new FifoQueue(consumer, PATH).take()).toMatchObject({ path, attempt })
  }
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 3 })
  await queue.put('good')
  expect([await work(queue), await work(queue.failed)]).toEqual([['good:1'], ['crash:1']])
})

test('an entry that waits for its retry does not block others, and joins the queue when it is due', async () => {
  await using world = await World.start()
  const zk = await world.client()
  let skippedMs = 0
  const { clock } = zk.runtime
  const runtime = { ...zk.runtime, clock: { monotonicMs: () => clock.monotonicMs(), nowMs: () => clock.nowMs() + skippedMs } }
  const queue = new PriorityQueue(await world.client({ runtime }), PATH, { attemptsMax: 2 })
  await queue.put('first', { priority: 1 })
  await queue.put('second', { priority: 1 })
  const entry = await queue.take()
  entry.data.fill(0)
  await entry.retry({ delayMs: HOUR_MS })
  await expect(entry.acknowledge()).rejects.toThrow('call only one of acknowledge, retry and fail')
  expect([await work(queue), await queue.size()]).toEqual([['second:1'], 1])
  await queue.put('third', { priority: 1 })
  skippedMs = HOUR_MS + 1
  await queue.put('reminder', { priority: 1, delayMs: 1_000 })
  skippedMs += 2_000
  const third = await queue.take()
  expect(decodeText(third.data)).toBe('third')
  const again = await queue.take()
  await third.release()
  expect([decodeText(again.data), again.attempt, again.fencingToken > entry.fencingToken]).toEqual(['first', 2, true])
  await again.retry({ delayMs: HOUR_MS })
  expect([await work(queue), await work(queue.failed)]).toEqual([['third:2', 'reminder:1'], ['first:1']])
})

test('a waiting consumer wakes for a retry that is due before the first entry', async () => {
  await using world = await World.start()
  const queue = new DelayQueue(await world.client(), PATH)
  for (const [index, text] of ['late', 'soon'].entries()) await queue.putAt(text, { dueMs: 1e12 + index })
  const late = await queue.take()
  const soon = await queue.take()
  const waiting = queue.take({ deadlineMs: 30_000 })
  await late.retry({ delayMs: HOUR_MS })
  await soon.retry({ delayMs: 100 })
  expect(decodeText((await waiting).data)).toBe('soon')
})

test('lost replies neither count an attempt twice nor duplicate an entry', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.proxied(), PATH)
  await queue.put('job')
  await (await queue.take()).release()
  const losing = async <T>(call: () => Promise<T>): Promise<T> =>
    (await Promise.all([world.proxy.loseReplyTo(Opcode.multi), call()]))[1]
  const second = await losing(() => queue.take())
  await losing(() => second.retry({ delayMs: 0 }))
  const third = await queue.take()
  expect([second.attempt, third.attempt, await queue.size()]).toEqual([2, 3, 1])
  // The first transaction finds no directory.
  await Promise.all([world.proxy.loseReplyTo(Opcode.multi, 1), third.fail()])
  expect([await queue.size(), await work(queue.failed)]).toEqual([0, ['job:1']])
})

test('a consumer that has lost its claim can neither retry nor fail the entry', async () => {
  await using world = await World.start()
  const late = await world.client({ renewSession: true })
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.put('job')
  const lost = await new FifoQueue(late, PATH).take()
  await world.expire(late)
  const held = await queue.take()
  await expect(lost.retry({ delayMs: 0 })).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
  await expect(lost.fail()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
  await held.acknowledge()
  expect([await queue.size(), await queue.failed.size()]).toEqual([0, 0])
})

test('a take that is cancelled during its claim does not count as an attempt', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(await world.proxied(), PATH, { attemptsMax: 1 })
  await zk.create(`${PATH}/taken`, '', { withParents: true })
  await queue.put('job')
  const stop = new AbortController()
  void world.proxy.loseReplyTo(Opcode.multi).then(() => stop.abort())
  await expect(queue.take({ signal: stop.signal })).rejects.toMatchObject({ code: 'ABORTED' })
  expect((await queue.take()).attempt).toBe(1)
})

test('attempts are counted correctly with several consumers and cut connections', async () => {
  await using world = await World.start({ maxSessionTimeout: 60_000 })
  const queue = new FifoQueue(await world.client(), PATH)
  const jobs = Array.from({ length: 8 }, (_, index) => `job-${index}`)
  await Promise.all(jobs.map((job) => queue.put(job)))
  const seen = [] as string[]
  const stop = new AbortController()
  const consume = async (): Promise<void> => {
    const own = new FifoQueue(await world.proxied(), PATH, { attemptsMax: 3 })
    while (!stop.signal.aborted) {
      await using entry = await own.take({ signal: stop.signal })
      if (seen.push(`${decodeText(entry.data)}:${entry.attempt}`) % 7 === 0) setImmediate(() => world.proxy.cut())
      if (seen.length % 2 === 0) await entry.retry({ delayMs: 1 })
    }
  }
  const consumers = Promise.allSettled([consume(), consume(), consume()])
  await until(async () => (await queue.size()) === 0)
  stop.abort()
  await consumers
  expect(seen.sort()).toEqual(jobs.flatMap((job) => [`${job}:1`, `${job}:2`, `${job}:3`]))
  expect((await work(queue.failed)).sort()).toEqual(jobs.map((job) => `${job}:1`))
})

test('a consumer of another library can claim and delete an entry after its attempts and retries', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new PriorityQueue(zk, PATH)
  await zk.create(`${PATH}/entries/entry-100-`, 'of kazoo', { mode: 'persistent-sequential', withParents: true })
  await (await queue.take()).retry({ delayMs: 0 })
  await (await queue.take()).release()
  const [name] = await zk.children(`${PATH}/entries`)
  expect(name).toMatch(/^retry-1-\d+-entry-100-0000000000$/)
  await zk.create(`${PATH}/taken/${name}`, 'kazoo', { mode: 'ephemeral', withParents: true })
  expect(await queue.poll()).toBe(null)
  await zk.transaction().delete(`${PATH}/entries/${name}`).delete(`${PATH}/taken/${name}`).commit()
  expect(await queue.size()).toBe(0)
})

test('a moved entry keeps its ACL, and a consumer with only the read permission can take an entry', async () => {
  await using world = await World.start()
  const zk = await world.client({ auth: [{ scheme: 'digest', auth: 'owner:secret' }] })
  const queue = new FifoQueue(zk, PATH)
  const path = await new FifoQueue(zk, PATH, { acl: CREATOR_ALL_ACL }).put('secret')
  const { acl } = await zk.getAcl(path ?? '')
  await (await queue.take()).fail()
  expect((await zk.getAcl((await queue.failed.take()).path)).acl).toEqual(acl)
  const readOnly = await queue.put('read only')
  await zk.setAcl(readOnly ?? '', [{ perms: Perm.read, scheme: 'world', id: 'anyone' }])
  expect(await work(queue)).toEqual(['read only:1'])
})

test('an exhausted entry that cannot be moved is reported, kept and skipped', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const zk = await world.client({ logger: { ...silentLogger, error: (message) => errors.push(message) } })
  await zk.create(PATH)
  await zk.create(`${PATH}/failed`, '', { acl: [{ perms: Perm.read, scheme: 'world', id: 'anyone' }] })
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  for (const text of ['bad', 'good']) await queue.put(text)
  expect([await work(queue), await queue.size()]).toEqual([['bad:1', 'good:1'], 1])
  expect(errors).toEqual([expect.stringContaining('could not be moved')])
})

test('at a hard count quota the client counts the attempts, and a failing entry does not block the queue', async () => {
  withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const warn = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, warn } })
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 3 })
  for (const text of ['bad', 'good']) await queue.put(text)
  const quota = `/zookeeper/quota${PATH}/entries`
  await zk.create(`${quota}/zookeeper_limits`, 'count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=3', { withParents: true })
  await zk.create(`${quota}/zookeeper_stats`, 'count=0,bytes=0')
  const first = await queue.take()
  await expect(first.retry({ delayMs: 0 })).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  await first.release()
  expect([await work(queue), await queue.failed.size()]).toEqual([['bad:2', 'bad:3', 'good:1'], 1])
  expect(warn.mock.calls).toEqual([[expect.stringContaining('counts its own attempts'), expect.anything()]])
})

/** Calls `interrupt` when the next claim can no longer be stopped, and the client has not read its entry yet. */
function duringClaim(zk: ZooKeeper, interrupt: () => void): void {
  const hooks = hooksOf(zk)
  const get = zk.get.bind(zk)
  const claimJobs = hooks.claimJobs.bind(hooks)
  const watchLeader = () =>
    vi.spyOn(hooks, 'claimJobs').mockImplementationOnce((...given) => {
      const claiming = claimJobs(...given)
      interrupt()
      return claiming
    })
  const watchRead = () =>
    vi.spyOn(zk, 'get').mockImplementationOnce((...given) => {
      interrupt()
      return get(...given)
    })
  byRoute<() => unknown>({ leader: watchLeader, fallback: watchRead })()
}

test.each([
  { attemptsMax: 1, perms: Perm.all, keepsPath: true },
  { attemptsMax: Number.POSITIVE_INFINITY, perms: Perm.all, keepsPath: true },
  { attemptsMax: 1, perms: Perm.all & ~Perm.admin, keepsPath: false },
])('cancelling a take and closing the client does not count as an attempt: %o', async ({ attemptsMax, perms, keepsPath }) => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH, { attemptsMax, acl: [{ perms, scheme: 'world', id: 'anyone' }] })
  const path = await queue.put('job')
  for (let round = 0; round < 2; round += 1) {
    await using zk = await world.client()
    const stop = new AbortController()
    // Disable timers, so that the wait for the claim's release cannot time out on a slow machine.
    const timers = vi.spyOn(zk.runtime.timers, 'after').mockReturnValue({ cancel: () => undefined })
    duringClaim(zk, () => stop.abort())
    const taking = new FifoQueue(zk, PATH, { attemptsMax }).take({ signal: stop.signal })
    await expect(taking.finally(() => timers.mockRestore())).rejects.toMatchObject({ code: 'ABORTED' })
  }
  const entry = await queue.poll()
  expect([entry?.attempt, entry?.path === path]).toEqual([1, keepsPath])
})

test('a client that is closed during a claim warns that the claim may count as an attempt', async () => {
  await using world = await World.start()
  const warn = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, warn } })
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  const path = await queue.put('job')
  duringClaim(zk, () => void zk.close())
  await expect(queue.take()).rejects.toMatchObject({ code: 'CLOSED' })
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('cancel take()'), expect.objectContaining({ path }))
})

test('without the option acl, the queue of failed entries gets the same ACL as the main queue', async () => {
  await using world = await World.start()
  const zk = await world.client({ auth: [{ scheme: 'digest', auth: 'owner:secret' }] })
  await new FifoQueue(zk, PATH, { acl: CREATOR_ALL_ACL }).put('secret')
  const queue = new FifoQueue(zk, PATH)
  await (await queue.take()).fail()
  const { path } = await queue.failed.take()
  const stranger = await world.client()
  await expect(stranger.delete(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('an entry that is too large to move stays, and does not block the queue', async () => {
  await using world = await World.start()
  const error = vi.fn()
  const queue = new FifoQueue(await world.client({ logger: { ...silentLogger, error } }), PATH, { attemptsMax: 1 })
  const limit = 0xfffff
  for (const data of [new Uint8Array(limit - 300), new Uint8Array(limit - 1024), 'good']) await queue.put(data)
  const largest = await queue.take()
  await expect(largest.fail()).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
  await largest.release()
  await (await queue.take()).fail()
  expect([await work(queue), await queue.size(), await queue.failed.size()]).toEqual([['good:1'], 1, 1])
  expect(error).toHaveBeenCalledWith(expect.stringContaining('could not be moved'), expect.anything())
})

test('a copy of a failed job or of an entry has all its fields', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.put('job')
  const entry = await queue.take()
  expect(Object.fromEntries(Object.entries(entry))).toMatchObject({ attempt: 1, failure: null })
  await entry.fail()
  const [copy] = (await queue.failures()).map((job) => ({ ...job }))
  expect([copy?.decode(), await copy?.discard(), await queue.failed.size()]).toEqual([entry.data, true, 0])
})
