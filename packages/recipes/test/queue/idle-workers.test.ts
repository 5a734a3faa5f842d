// What workers do while they have no job, and when the first ones come.

import { createHash } from 'node:crypto'
import { CREATOR_ALL_ACL, OPEN_ACL, Perm, type ZooKeeper } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue } from '../../src/index.ts'
import { test } from '../support/queue-routes.ts'
import { until, World } from '../support/test-world.ts'

const APP = { auth: [{ scheme: 'digest', auth: 'app:secret' }] }

type Waiting = (zk: ZooKeeper, path: string, signal: AbortSignal) => Promise<unknown>

const WAYS_TO_WAIT: Readonly<Record<string, Waiting>> = {
  take: (zk, path, signal) => new FifoQueue(zk, path).take({ signal }),
  process: (zk, path, signal) => new PriorityQueue(zk, path).process(() => {}, { concurrency: 4, signal }),
  'the take of a delay queue': (zk, path, signal) => new DelayQueue(zk, path).take({ signal }),
  'the take of a failed job': (zk, path, signal) => new FifoQueue(zk, path).failed.take({ signal }),
}

/** Resolves when the client has found that a directory of jobs is missing, and watches for it. */
function untilWatching(zk: ZooKeeper): Promise<unknown> {
  const { mock } = vi.spyOn(zk, 'exists')
  const isWatch = ([path, options]: Parameters<ZooKeeper['exists']>) => path.endsWith('/entries') && 'watch' in Object(options)
  return until(() => mock.calls.some((call, at) => isWatch(call) && mock.settledResults[at]?.type === 'fulfilled'))
}

test.each(Object.entries(WAYS_TO_WAIT))('%s creates no node for a missing queue, and leaves no watch', async (_, wait) => {
  await using world = await World.start({})
  const zk = await world.client()
  const before = await zk.exists('/')
  const stop = new AbortController()
  const watching = untilWatching(zk)
  const waiting = Promise.allSettled([wait(zk, '/shop/mails', stop.signal), wait(zk, '/shop/mails', stop.signal)])
  await watching
  expect(await new FifoQueue(zk, '/shop/mails').poll()).toBeNull()
  stop.abort()
  await waiting
  expect(await zk.exists('/')).toEqual(before)
  await until(async () => (await world.watchCount()) === 0)
})

test('calls through different views of one missing queue leave no watch', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  await zk.create('/shop')
  const stop = new AbortController()
  const queues = [new FifoQueue(zk, '/shop/mails'), new FifoQueue(zk.at('/shop'), '/mails')]
  const watching = untilWatching(zk)
  const waiting = Promise.allSettled(queues.map((queue) => queue.take({ signal: stop.signal })))
  await watching
  for (const queue of queues) expect(await queue.poll()).toBeNull()
  stop.abort()
  await waiting
  await until(async () => (await world.watchCount()) === 0)
})

test('the claims are closed if the jobs were closed while the worker waited', async () => {
  await using world = await World.start({})
  const admin = await world.client(APP)
  await admin.create('/mails/entries', '', { withParents: true })
  const taking = new FifoQueue(await world.client(APP), '/mails').take()
  await until(async () => (await world.watchCount()) > 0)
  await admin.setAcl('/mails/entries', CREATOR_ALL_ACL)
  await new FifoQueue(admin, '/mails', { acl: CREATOR_ALL_ACL }).put('secret', { deduplicationKey: 'ann' })
  await taking
  await expect((await world.client()).children('/mails/taken')).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test.each([
  ['read and delete', Perm.read | Perm.delete, 'allowed'],
  ['only delete', Perm.delete, 'NO_AUTH'],
])('a worker without admin retries inherited jobs, although a role may %s them', async (_, perms, listing) => {
  await using world = await World.start({ 'acl.inherit': '/' })
  const admin = await world.client(APP)
  const worker = await world.client({ auth: [{ scheme: 'digest', auth: 'worker:secret' }] })
  const id = `worker:${createHash('sha1').update('worker:secret').digest('base64')}`
  const working = { scheme: 'digest', id, perms: Perm.create | Perm.delete | Perm.read }
  await admin.create('/mails', '', { acl: [...CREATOR_ALL_ACL, working, { scheme: 'world', id: 'anyone', perms }] })
  const queue = new FifoQueue(admin, '/mails')
  for (const job of ['first', 'second']) await queue.put(job)
  await queue.take()
  await (await new FifoQueue(worker, '/mails').take()).retry({ delayMs: 0 })
  expect((await queue.take()).attempt).toBe(2)
  const claims = (await world.client()).children('/mails/taken')
  expect(await claims.then(() => 'allowed').catch(({ code }) => code)).toBe(listing)
})

test('a queue is as closed as its producer makes it, even if a worker without the option acl comes first', async () => {
  await using world = await World.start({})
  const worker = await world.client(APP)
  const watching = untilWatching(worker)
  const taking = new FifoQueue(worker, '/mails').take()
  await watching
  await new FifoQueue(await world.client(APP), '/mails', { acl: CREATOR_ALL_ACL }).put('secret', { deduplicationKey: 'ann' })
  await taking
  const anonymous = await world.client()
  for (const path of ['/mails/entries', '/mails/taken'])
    await expect(anonymous.children(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('an idle worker with the option acl keeps its queue protected, and lets it go when it stops', async () => {
  await using world = await World.start({ 'znode.container.checkIntervalMs': '50' })
  const owner = await world.client({ ...APP, sessionTimeoutMs: 3_000 })
  const anonymous = new FifoQueue(await world.client(), '/mails')
  const queue = new FifoQueue(owner, '/mails', { acl: CREATOR_ALL_ACL })
  const stop = new AbortController()
  const working = queue.process(() => {}, { signal: stop.signal })
  const isUnused = async () => (await owner.exists('/mails/entries'))?.cversion === 0
  await until(isUnused)
  await expect(anonymous.put('forged')).rejects.toMatchObject({ code: 'NO_AUTH' })
  const producer = await world.client(APP)
  await new FifoQueue(producer, '/mails', { acl: CREATOR_ALL_ACL }).put('mail')
  await producer.close()
  await until(isUnused)
  await expect(anonymous.put('forged')).rejects.toMatchObject({ code: 'NO_AUTH' })
  stop.abort()
  await working
  await until(async () => (await owner.exists('/mails')) === null)
})

test('a worker with the option acl that may not create its queue waits for the producer', async () => {
  await using world = await World.start({})
  const admin = await world.client(APP)
  await admin.create('/shop', '', { acl: [...CREATOR_ALL_ACL, { scheme: 'world', id: 'anyone', perms: Perm.read }] })
  const worker = await world.client({ auth: [{ scheme: 'digest', auth: 'worker:secret' }] })
  const watching = untilWatching(worker)
  const taking = new FifoQueue(worker, '/shop/mails', { acl: CREATOR_ALL_ACL }).take()
  await watching
  await new FifoQueue(admin, '/shop/mails').put('mail')
  expect(await taking).toMatchObject({ attempt: 1 })
})

test('a worker with the option acl protects its queue as soon as it may', async () => {
  await using world = await World.start({})
  const admin = await world.client(APP)
  await admin.create('/shop', '', { acl: [...CREATOR_ALL_ACL, { scheme: 'world', id: 'anyone', perms: Perm.read }] })
  const worker = await world.client({ auth: [{ scheme: 'digest', auth: 'worker:secret' }], sessionTimeoutMs: 3_000 })
  const watching = untilWatching(worker)
  const stop = new AbortController()
  const working = new FifoQueue(worker, '/shop/mails', { acl: CREATOR_ALL_ACL }).process(() => {}, { signal: stop.signal })
  await watching
  await admin.setAcl('/shop', OPEN_ACL)
  await until(async () => (await admin.children('/shop')).includes('mails'))
  await expect(new FifoQueue(await world.client(), '/shop/mails').put('forged')).rejects.toMatchObject({ code: 'NO_AUTH' })
  stop.abort()
  await working
})

test('whoever may finish jobs may also claim them in a directory of claims that another worker has created', async () => {
  await using world = await World.start({})
  const admin = await world.client(APP)
  const finishing = { scheme: 'world', id: 'anyone', perms: Perm.read | Perm.delete }
  await admin.create('/mails')
  await admin.create('/mails/entries', '', { acl: [...CREATOR_ALL_ACL, finishing] })
  const queue = new FifoQueue(admin, '/mails')
  for (const job of ['first', 'second']) await queue.put(job)
  await queue.take()
  await (await new FifoQueue(await world.client(), '/mails').take()).acknowledge()
  expect(await queue.size()).toBe(1)
})

test('a worker does not bring back a long queue that an operator has deleted', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  const queue = new FifoQueue(zk, '/mails')
  await Promise.all(Array.from({ length: 150 }, () => queue.put('later', { delayMs: 3_600_000 })))
  expect([await queue.poll(), await queue.poll()]).toEqual([null, null])
  await zk.delete('/mails', { recursive: true })
  const watching = untilWatching(zk)
  const taking = queue.take()
  await watching
  expect(await zk.exists('/mails')).toBeNull()
  await queue.put('now')
  await taking
})

test('a worker whose chroot is missing is told so, instead of waiting for ever', async () => {
  await using world = await World.start({})
  const zk = await world.client({}, '/typo')
  for (const view of [zk, zk.at('/tenant')])
    await expect(new FifoQueue(view, '/mails').take()).rejects.toThrow("the client's root /typo does not exist")
})
