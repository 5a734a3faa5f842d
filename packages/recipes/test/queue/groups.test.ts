import { OPEN_ACL, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue, type TakenEntry, textCodec } from '../../src/index.ts'
import { withApacheQuotas } from '../support/apache-quotas.ts'
import { fallbackTest, idleTake, leaderTest, test } from '../support/queue-routes.ts'
import { latch, Opcode, until, World } from '../support/test-world.ts'

const QUIET = { logger: silentLogger }
const TEXT = { codec: textCodec }

const ordersOf = (zk: ZooKeeper, options = {}): FifoQueue<string> => new FifoQueue(zk, '/app/orders', { ...TEXT, ...options })
const textOf = (entry: TakenEntry | null): string | null => entry && textCodec.decode(entry.data)

/** The group of a job is its first letter. */
async function putAll(queue: FifoQueue<string>, ...jobs: string[]): Promise<(string | null)[]> {
  return await Promise.all(jobs.map((job) => queue.put(job, { group: job.charAt(0) })))
}

/** Takes and acknowledges one job at a time, until none is free. */
async function drain(queue: Pick<FifoQueue, 'poll'>): Promise<(string | null)[]> {
  const texts = []
  for (let entry = await queue.poll(); entry !== null; entry = await queue.poll()) {
    texts.push(textOf(entry))
    await entry.acknowledge()
  }
  return texts
}

test('a group runs one job at a time and in order, through failures, while other groups go on', async () => {
  await using world = await World.start()
  const clients = [await world.client(QUIET), await world.client(QUIET)] as const
  const jobs = ['a', 'b', 'c', 'd'].flatMap((group) => Array.from({ length: 8 }, (_, number) => `${group}${number}`))
  await putAll(ordersOf(clients[0]), ...jobs)
  const done: string[] = []
  const running = new Set<string>()
  const overlaps: string[] = []
  const allRun = latch()
  const stop = new AbortController()
  const handle = async (job: string, { attempt }: { attempt: number }): Promise<void> => {
    const group = job.charAt(0)
    if (running.has(group)) overlaps.push(job)
    if (running.add(group).size === 4) allRun.open()
    await allRun.opened
    running.delete(group)
    if (attempt === 1 && /[25]/.test(job)) throw new Error('once more')
    done.push(job)
  }
  const workers = clients.map((zk) => ordersOf(zk).process(handle, { concurrency: 8, backoff: 20, signal: stop.signal }))
  await until(() => done.length === jobs.length)
  stop.abort()
  await Promise.all(workers)
  expect(overlaps).toEqual([])
  expect(done.toSorted((left, right) => left.charCodeAt(0) - right.charCodeAt(0))).toEqual(jobs)
  expect(await clients[0].children('/app/orders/groups').catch(() => [])).toEqual([])
})

test('groups take turns', async () => {
  await using world = await World.start()
  const orders = ordersOf(await world.client())
  await putAll(orders, 'a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'c1')
  expect(await drain(orders)).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3', 'a4'])
})

test('a retry holds its group back, a final failure lets it go on, and a requeued job joins its end', async () => {
  await using world = await World.start()
  const orders = ordersOf(await world.client(), { attemptsMax: 2 })
  const [first, second] = await putAll(orders, 'a1', 'a2', 'a3')
  await (await orders.take()).retry({ delayMs: 60_000, reason: new Error('no stock') })
  expect(await orders.poll()).toBeNull()
  const head = await orders.job(first ?? null)
  expect(head).toMatchObject({ state: 'delayed', group: 'a', heldBackBy: null, lastError: 'Error: no stock' })
  expect(await orders.job(second ?? null)).toMatchObject({ state: 'waiting', group: 'a', heldBackBy: head?.id, lastError: null })
  await orders.runNow(first ?? null)
  await (await orders.take()).retry({ delayMs: 0, reason: 'still none' })
  const [failure] = await orders.failures()
  expect(failure).toMatchObject({ group: 'a', reason: 'still none' })
  const next = await orders.take()
  await failure?.requeue()
  await next.acknowledge()
  expect([textOf(next), ...(await drain(orders))]).toEqual(['a2', 'a3', 'a1'])
})

test('a listing can show one group, in its order', async () => {
  await using world = await World.start()
  const queue = new PriorityQueue(await world.client(), '/app/orders', TEXT)
  for (const [number, priority] of [5, 1, 3].entries()) await queue.put(`a${number}`, { group: 'a/ü', priority })
  await queue.put('b', { group: 'b', priority: 2 })
  await queue.put('plain', { priority: 4 })
  const listed = await Array.fromAsync(queue.jobs('waiting', { group: 'a/ü' }))
  const headId = listed[0]?.id
  expect(listed.map((job) => [job.decode(), job.group, job.heldBackBy])).toEqual([
    ['a0', 'a/ü', null],
    ['a1', 'a/ü', headId],
    ['a2', 'a/ü', headId],
  ])
  const rest = await Array.fromAsync(queue.jobs('waiting', { group: 'a/ü', after: listed[0]?.path }), (job) => job.decode())
  expect(rest).toEqual(['a1', 'a2'])
  expect(await drain(queue)).toEqual(['b', 'plain', 'a0', 'a1', 'a2'])
})

test('a delayed job holds back the later puts of its group, also in a delay queue', async () => {
  await using world = await World.start()
  const queue = new DelayQueue(await world.client(), '/app/reminders', TEXT)
  const late = await queue.put('late', { group: 'a', delayMs: 60_000 })
  await queue.put('due', { group: 'a', delayMs: 0 })
  await queue.put('later', { group: 'a', delayMs: 90_000 })
  expect([await queue.poll(), await queue.jobCounts()]).toMatchObject([null, { waiting: 1, delayed: 2 }])
  await queue.runNow(late)
  expect(await drain(queue)).toEqual(['late', 'due'])
})

test('keys and attached puts work with groups', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const orders = ordersOf(zk)
  const path = await orders.put('a1', { group: 'monkey', deduplicationKey: 'k' })
  expect([await orders.put('again', { group: 'other', deduplicationKey: 'k' }), await orders.size()]).toEqual([path, 1])
  expect(await orders.put('plain', { deduplicationKey: 'k' })).toBe(path)
  await orders.put('a2', { group: 'monkey' })
  const entry = await orders.take()
  entry.attachPut(orders, 'a3', { group: 'monkey', deduplicationKey: 'k' })
  entry.attachPut(orders, 'a4', { group: 'monkey' })
  await entry.acknowledge()
  const next = await orders.take()
  expect([textOf(next), await orders.poll()]).toEqual(['a2', null])
  await next.acknowledge()
  expect(await drain(orders)).toEqual(['a3', 'a4'])
})

test.each([
  ['acknowledges', (entry: TakenEntry) => entry.acknowledge(), 'a2'],
  ['releases', (entry: TakenEntry) => entry.release(), 'a1'],
  ['fails', (entry: TakenEntry) => entry.fail(), 'a2'],
] as const)('an idle worker goes on with a group when its worker %s the job', async (_, end, expected) => {
  await using world = await World.start()
  const other = await world.client()
  const orders = ordersOf(await world.client())
  await putAll(orders, 'a1', 'a2')
  const entry = await orders.take()
  const { taking } = await idleTake(other, ordersOf(other))
  await end(entry)
  expect(textOf(await taking)).toBe(expected)
})

test.each([
  ['acknowledges too late', (entry: TakenEntry) => entry.acknowledge().catch(() => undefined)],
  ['releases it', (entry: TakenEntry) => entry.release()],
  ['does nothing', () => undefined],
] as const)('a group goes on after its running job was cancelled, if the worker %s', async (_, react) => {
  await using world = await World.start()
  const orders = ordersOf(await world.client())
  const other = ordersOf(await world.client())
  await putAll(orders, 'a1', 'a2', 'b1')
  const entry = await orders.take()
  await other.cancel(entry.id, { running: true })
  expect(textOf(await other.take())).toBe('b1')
  await react(entry)
  const next = await other.take()
  await entry.release()
  expect([textOf(next), await next.acknowledge()]).toEqual(['a2', undefined])
})

test('a group goes on if its job is cancelled while the reply to its claim is lost', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const orders = ordersOf(zk)
  const worker = ordersOf(await world.proxied(QUIET))
  await putAll(orders, 'a0')
  await (await worker.take()).acknowledge()
  const [first] = await putAll(orders, 'a1', 'a2')
  const lost = world.proxy.loseReplyTo(Opcode.multi).then(() => world.proxy.block())
  const taking = worker.take()
  await lost
  await until(async () => (await orders.jobCounts()).running === 1)
  await orders.cancel(first ?? null, { running: true })
  world.proxy.unblock()
  expect(textOf(await taking)).toBe('a2')
})

test('a group goes on if its job is cancelled while the acknowledgement is lost', async () => {
  await using world = await World.start()
  const orders = ordersOf(await world.client())
  await putAll(orders, 'a1', 'a2')
  const entry = await ordersOf(await world.proxied(QUIET)).take()
  const lost = world.proxy.loseRequest(Opcode.multi).then(() => world.proxy.block())
  const acknowledging = entry.acknowledge()
  await lost
  await orders.cancel(entry.id, { running: true })
  world.proxy.unblock()
  await acknowledging
  expect(textOf(await orders.take())).toBe('a2')
})

test('a group goes on if its job is cancelled after an acknowledgement that was refused at once', async () => {
  await using world = await World.start()
  const orders = ordersOf(await world.client())
  await putAll(orders, 'a1', 'a2')
  const entry = await orders.take()
  entry.attach({ type: 'delete', path: '/missing' })
  await expect(entry.acknowledge()).rejects.toMatchObject({ code: 'NO_NODE' })
  await orders.cancel(entry.id, { running: true })
  expect(textOf(await orders.take())).toBe('a2')
})

test('a listing names the worker that still holds the group of a cancelled job', async () => {
  await using world = await World.start()
  const orders = ordersOf(await world.client())
  const [, second = null] = await putAll(orders, 'a1', 'a2')
  const worker = await world.proxied({ ...QUIET, name: 'worker 7' })
  const entry = await ordersOf(worker).take()
  world.proxy.isSilent = true
  await orders.cancel(entry.id, { running: true })
  expect(await orders.job(second)).toMatchObject({ heldBackBy: null, heldBackByWorker: { name: 'worker 7' } })
  await world.expireUnreachable(worker)
  expect(await orders.job(second)).toMatchObject({ heldBackByWorker: null })
})

test('a group goes on after a release that was refused at first', async () => {
  await using world = await World.start()
  const zk = await world.client(QUIET)
  const orders = ordersOf(zk)
  await putAll(orders, 'a1')
  const entry = await orders.take()
  await zk.setAcl('/app/orders/taken', [{ scheme: 'world', id: 'anyone', perms: Perm.all & ~Perm.delete }])
  await expect(entry.release()).rejects.toMatchObject({ code: 'NO_AUTH' })
  await zk.setAcl('/app/orders/taken', OPEN_ACL)
  expect(textOf(await orders.take())).toBe('a1')
})

test('the oldest waiting job may be one that has just got its turn', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const orders = ordersOf(zk)
  const [, second] = await putAll(orders, 'a1', 'a2', 'b1')
  await (await orders.take()).acknowledge()
  const { oldest } = await orders.maintenance.ask({ kind: 'count', nowMs: Date.now(), isRankTime: false })
  expect(oldest.map((name) => `/app/orders/entries/${name}`)).toContain(second)
})

test("a job ends although somebody has deleted its group's node", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const orders = ordersOf(zk)
  await putAll(orders, 'a1', 'a2')
  const entry = await orders.take()
  await zk.delete('/app/orders/groups', { recursive: true })
  await entry.acknowledge()
  expect(await drain(orders)).toEqual(['a2'])
})

async function limit(zk: ZooKeeper, count: number): Promise<void> {
  await zk.create('/zookeeper/quota/app/zookeeper_limits', `countHardLimit=${count}`, { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=0,bytes=0')
}

leaderTest('groups drain at a full quota', async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  const orders = ordersOf(zk)
  await putAll(orders, 'a1', 'a2', 'b1')
  await limit(zk, 2)
  await (await orders.take()).retry({ delayMs: 0 })
  expect((await drain(orders)).sort()).toEqual(['a1', 'a2', 'b1'])
})

leaderTest("other groups go on at a full quota while a cancelled job's worker still has its group", async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  const orders = ordersOf(zk)
  await putAll(orders, 'a1', 'b1')
  await limit(zk, 2)
  await orders.cancel((await orders.take()).id, { running: true })
  expect(textOf(await orders.poll())).toBe('b1')
})

fallbackTest("producers leave room for a group's nodes under Apache's quotas", async () => {
  withApacheQuotas()
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client(QUIET)
  const orders = ordersOf(zk)
  await zk.create('/app', '')
  await limit(zk, 20)
  let count = 0
  while (await orders.put('a', { group: 'a' }).catch(() => null)) count += 1
  await (await orders.take()).retry({ delayMs: 0 })
  expect([count > 5, (await drain(orders)).length]).toEqual([true, count])
})

leaderTest('a member of 0.11.0 is sent no group and no call, and other puts go on', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const hooks = hooksOf(zk)
  const readQueue = hooks.readQueue.bind(hooks)
  vi.spyOn(hooks, 'readQueue').mockImplementation(async (entries, read) => {
    const reading = await readQueue(entries, read)
    return reading && { ...reading, reply: { answer: Object(reading.reply).answer } }
  })
  const orders = ordersOf(zk)
  const outcomes = await Promise.allSettled([orders.put('plain'), orders.put('a', { group: 'a' }), orders.call('b')])
  const refusal = { reason: { code: 'UNIMPLEMENTED', message: expect.stringContaining('0.12.0') } }
  expect([...outcomes, await orders.size()]).toMatchObject([{ status: 'fulfilled' }, refusal, refusal, 1])
})

leaderTest.each(['', 17, 'x'.repeat(101)])('the group %j is refused', async (group) => {
  await using world = await World.start()
  const putting = ordersOf(await world.client()).put('job', { group: group as string })
  await expect(putting).rejects.toThrow(/group is .* must be a string of 1 to 100 characters/)
})
