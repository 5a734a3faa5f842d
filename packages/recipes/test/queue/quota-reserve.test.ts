// The clients' own means at a full quota. So these servers have only Apache's checks.

import { decodeText, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { FifoQueue } from '../../src/index.ts'
import { withApacheQuotas } from '../support/apache-quotas.ts'
import { test } from '../support/queue-routes.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/app/jobs'
const QUOTA = '/zookeeper/quota/app'
const JOB = 'twenty bytes of data'
const REFUSAL = { code: 'QUOTA_EXCEEDED', message: expect.stringContaining('raise the hard quota') }
const QUIET = { logger: silentLogger }

const limits = (count: number, bytes = -1): string => `count=-1,bytes=-1=;byteHardLimit=${bytes};countHardLimit=${count}`

async function limitedWorld(count: number, bytes?: number, enforceQuota = true): Promise<World> {
  withApacheQuotas()
  const world = await World.start({ enforceQuota })
  const zk = await world.client()
  await zk.create('/app')
  await zk.create(`${QUOTA}/zookeeper_limits`, limits(count, bytes), { withParents: true })
  await zk.create(`${QUOTA}/zookeeper_stats`, 'count=0,bytes=0')
  return world
}

/** Puts more jobs at once than fit, and returns how many were added. */
async function fill(zk: ZooKeeper, path = PATH): Promise<number> {
  const queue = new FifoQueue(zk, path)
  const outcomes = await Promise.allSettled(Array.from({ length: 40 }, () => queue.put(JOB)))
  await expect(queue.put(JOB)).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  return outcomes.filter(({ status }) => status === 'fulfilled').length
}

async function drain(zk: ZooKeeper): Promise<number> {
  const queue = new FifoQueue(zk, PATH)
  const stop = new AbortController()
  let done = 0
  await Promise.all([
    queue.process(() => (done += 1), { concurrency: 16, signal: stop.signal }),
    until(async () => (await queue.size()) === 0).then(() => stop.abort()),
  ])
  return done
}

test.each([
  ['30 nodes', 30, -1],
  ['7 nodes, which has no room for the reserve', 7, -1],
  ['200 bytes', -1, 200],
])('a queue can be filled and drained again and again at a hard quota of %s', async (_, count, bytes) => {
  await using world = await limitedWorld(count, bytes)
  const [producer, consumer] = await Promise.all([world.client(QUIET, '/app'), world.client(QUIET)])
  for (let round = 0; round < 2; round += 1) {
    const added = await fill(producer, '/jobs')
    expect(added).toBeGreaterThan(0)
    expect(await drain(consumer)).toBe(added)
  }
})

test('producers of all queues leave the same three nodes free, and keep only their receipts', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await new FifoQueue(zk, '/app/other').put(JOB)
  expect([await fill(zk), await fill(zk, '/app/other'), await fill(zk, '/app/new')]).toEqual([17, 0, 0])
  expect(decodeText((await zk.get(`${QUOTA}/zookeeper_stats`)).data)).toContain('count=27,')
  expect(await drain(zk)).toBe(17)
})

test('a full queue still finds a duplicate', async () => {
  await using world = await limitedWorld(20)
  const zk = await world.client(QUIET)
  const put = (deduplicationKey: string) => new FifoQueue(zk, PATH).put(JOB, { deduplicationKey })
  const path = await put('known')
  await fill(zk)
  expect(await put('known')).toBe(path)
  await expect(put('new')).rejects.toMatchObject(REFUSAL)
})

test('a quota that the servers do not enforce refuses nothing', async () => {
  await using world = await limitedWorld(10, -1, false)
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await Promise.all(Array.from({ length: 20 }, () => queue.put(JOB)))
  expect([await queue.size(), (await zk.children(`${PATH}/receipts`)).length]).toEqual([20, 1])
})

test('puts are batched below a quota', async () => {
  await using world = await limitedWorld(1_000)
  const zk = await world.client()
  const transactions = vi.spyOn(zk, 'transaction')
  await Promise.all(Array.from({ length: 200 }, () => new FifoQueue(zk, PATH).put(JOB)))
  expect(transactions.mock.calls.length).toBeLessThan(10)
})

test.each([1, 8])('good jobs of a full queue drain past bad ones, %i at a time', async (concurrency) => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  for (let count = 0; count < 6; count += 1) await queue.put('bad')
  let left = await fill(zk)
  const stop = new AbortController()
  const handle = (job: Uint8Array): void => {
    if (decodeText(job) === 'bad') throw new Error('bad')
    if (--left === 0) stop.abort()
  }
  await queue.process(handle, { concurrency, signal: stop.signal })
  expect((await queue.size()) + (await queue.failed.size())).toBe(6)
})

test('a job that cannot move names the remedy, and gives up the last node when it is exhausted', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await fill(zk)
  await zk.set(`${QUOTA}/zookeeper_limits`, limits(27))
  const queue = new FifoQueue(zk, PATH, { attemptsMax: 1 })
  const bad = await queue.take()
  await expect(bad.fail()).rejects.toMatchObject(REFUSAL)
  await bad.release()
  expect((await queue.take()).path).not.toBe(bad.path)
})

test('entries of a full queue can be released, retried and failed', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  const added = await fill(zk)
  const queue = new FifoQueue(zk, PATH)
  await (await queue.take()).release()
  await (await queue.take()).retry({ delayMs: 0 })
  await (await queue.take()).fail()
  await (await queue.failed.take()).acknowledge()
  expect(await drain(zk)).toBe(added - 1)
})

test.each([
  [QUOTA, 22],
  [`${QUOTA}/zookeeper_limits`, 25],
])('a queue can be filled and drained if %s is unreadable', async (hidden, added) => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await zk.setAcl(hidden, [{ perms: Perm.admin, scheme: 'world', id: 'anyone' }])
  expect(await fill(zk)).toBe(added)
  expect(await drain(zk)).toBe(added)
})

test('if no quota can be freed, the error names the remedy', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await fill(zk)
  await zk.set(`${QUOTA}/zookeeper_limits`, limits(5))
  await expect(new FifoQueue(zk, PATH).take()).rejects.toMatchObject(REFUSAL)
})

test('at a byte quota, two takers of one session get different entries although a reply is lost', async () => {
  await using world = await limitedWorld(-1, 200)
  await fill(await world.client())
  const queue = new FifoQueue(await world.proxied(QUIET), PATH)
  await (await queue.take()).release()
  const [, first, second] = await Promise.all([world.proxy.loseReplyTo(Opcode.multi, 2), queue.take(), queue.take()])
  expect(first.path).not.toBe(second.path)
})

test('a producer that may not delete does not exceed the quota', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await zk.create(PATH)
  await zk.create(`${PATH}/receipts`, '', { acl: [{ scheme: 'world', id: 'anyone', perms: Perm.all & ~Perm.delete }] })
  await fill(zk)
  expect(decodeText((await zk.get(`${QUOTA}/zookeeper_stats`)).data)).toContain('count=30,')
})

test('idle consumers of another queue leave the reserve free', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await fill(zk)
  await expect(new FifoQueue(zk, '/app/idle').take({ deadlineMs: 200 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(await zk.exists('/app/idle')).toBeNull()
})

test.each([
  ['nodes', 20, -1],
  ['bytes', -1, 200],
])('a queue at its quota of %s can be paused, and drains after the pause', async (_, count, bytes) => {
  await using world = await limitedWorld(count, bytes)
  const zk = await world.client({ ...QUIET, name: 'worker' })
  const queue = new FifoQueue(zk, PATH)
  const added = await fill(zk)
  await queue.pause()
  expect(await queue.poll()).toBeNull()
  await queue.resume()
  expect(await drain(zk)).toBe(added)
})

test('without a free node, pause deletes a receipt or names the remedy', async () => {
  await using world = await limitedWorld(5)
  const zk = await world.client(QUIET)
  for (const path of [PATH, '/app/other', `${PATH}/receipts`]) await zk.create(path)
  await zk.create(`${PATH}/receipts/producer`, '', { mode: 'ephemeral' })
  await new FifoQueue(zk, PATH).pause()
  await zk.create('/app/last').catch(() => undefined)
  await expect(new FifoQueue(zk, '/app/other').pause()).rejects.toMatchObject(REFUSAL)
  expect([await new FifoQueue(zk, PATH).isPaused(), await new FifoQueue(zk, '/app/other').isPaused()]).toEqual([true, false])
})
