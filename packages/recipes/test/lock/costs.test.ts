// The requests and round trips of a lock, and the cases in which its shortcuts must not count.

import { OPEN_ACL, READ_ACL, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { LeaderLatch, type Lease, Lock, ReadWriteLock, ReentrantLock } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'
import { traced } from '../support/trips.ts'

const use = (zk: ZooKeeper, path: string) => new Lock(zk, path).withLock(() => undefined)

const WAYS: Readonly<Record<string, (lock: Lock) => Promise<Lease | null>>> = {
  acquire: (lock) => lock.acquire(),
  tryAcquire: (lock) => lock.tryAcquire(),
  'a deadline': (lock) => lock.acquire({ deadlineMs: 60_000 }),
  'a signal': (lock) => lock.acquire({ signal: new AbortController().signal }),
}

test.each(Object.entries(WAYS))('with %s, a free lock takes one round trip, and its release another', async (_, acquire) => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  await zk.create('/lock')
  const hold = async (): Promise<void> => {
    await using lease = await acquire(new Lock(zk, '/lock'))
    await zk.sync()
    expect(lease?.signal.aborted).toBe(false)
  }
  expect(await trips.of(hold)).toEqual(['create getChildren', 'sync', 'delete'])
})

const BEFORE_DELETION: Readonly<Record<string, (world: World, zk: ZooKeeper, other: ZooKeeper) => unknown>> = {
  'nothing else happens': () => undefined,
  'a rival has come and gone': (_world, _zk, other) => new Lock(other, '/lock').tryAcquire(),
  'its own client has tried the lock': (_world, zk) => new Lock(zk, '/lock').tryAcquire(),
  'the connection was lost': (world, zk) => world.cutAndReconnect(zk),
}

test.each(Object.entries(BEFORE_DELETION))('a holder that has not read its signal notices a deletion if %s', async (_, act) => {
  await using world = await World.start({})
  const zk = await world.proxied()
  const other = await world.client()
  await zk.create('/lock')
  const lease = await new Lock(zk, '/lock').acquire()
  await act(world, zk, other)
  await other.delete(lease.path)
  await until(() => lease.signal.aborted)
  expect(lease.signal.reason).toMatchObject({ code: 'NO_NODE' })
})

test('a young lease sets no watch, unless its lock is entered again', async () => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const lock = new ReentrantLock(zk, '/lock')
  const outer = await lock.acquire('me')
  expect(await world.watchCount()).toBe(0)
  expect(await trips.of(() => Promise.all([lock.acquire('me'), lock.acquire('me')]))).toEqual(['getData'])
  await (await world.client()).delete(outer.path)
  await until(() => outer.signal.aborted)
})

test('refused attempts leave no watch on a directory that never changes', async () => {
  await using world = await World.start({})
  const zk = await world.client()
  await zk.create('/lock', '', { acl: READ_ACL })
  await expect(new Lock(zk, '/lock').acquire()).rejects.toMatchObject({ code: 'NO_AUTH' })
  await zk.sync()
  await expect(zk.removeWatches('/lock')).rejects.toMatchObject({ code: 'NO_WATCHER' })
})

test('after the first new name, the next ones take no more round trips than a free lock', async () => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  await use(zk, '/orders/1')
  expect(await trips.of(() => use(zk, '/orders/2'))).toEqual(['create create getChildren', 'delete'])
  expect(await zk.isContainer('/orders/2')).toBe(true)
  expect(await trips.of(() => use(zk, '/orders/1'))).toEqual(['create create getChildren', 'delete'])
  expect(await trips.of(() => use(zk, '/orders/2'))).toEqual(['create getChildren', 'delete'])
})

test.each([10, 200])('passing the lock on in a wait queue of %i takes two requests', async (length) => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const held = await new Lock(await world.client(), '/lock').acquire()
  const waiters = Array.from({ length }, () => use(zk, '/lock'))
  await until(() => trips.list.flat().length === 3 * length)
  await zk.sync()
  const requests = await trips.of(() => Promise.all([held.release(), ...waiters]))
  expect(requests.join(' ')).toBe(waiters.map(() => 'getChildren delete').join(' '))
})

const CREATE_CONTAINER = 19
const LOSSES = [CREATE_CONTAINER, Opcode.create2, Opcode.getChildren].flatMap((opcode) =>
  (['loseRequest', 'loseReplyTo'] as const).map((lose) => ({ opcode, lose })),
)

test.each([false, true])(
  'no loss within the first round trip grants a held lock or leaves a node (retryWrites: %s)',
  async (retryWrites) => {
    await using world = await World.start({})
    const other = await world.client()
    for (const { opcode, lose } of LOSSES) {
      for (const isHeld of [false, true]) {
        const zk = await world.proxied({ retryWrites })
        const path = `/${opcode}-${lose}-${isHeld}`
        await use(zk, `${path}-sibling`)
        const held = isHeld ? await new Lock(other, path).acquire() : null
        const [, lease] = await Promise.all([world.proxy[lose](opcode), new Lock(zk, path).tryAcquire()])
        expect(lease === null, path).toBe(isHeld)
        expect((await other.children(path)).map((name) => `${path}/${name}`)).toEqual([(held ?? lease)?.path])
      }
    }
  },
)

test('a new name works after its parent was deleted, and an old one where no directory may be created', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await use(zk, '/orders/1')
  await zk.delete('/orders', { recursive: true })
  await use(zk, '/orders/2')
  await zk.create('/orders/3', '', { acl: OPEN_ACL })
  await zk.setAcl('/orders', READ_ACL)
  expect(await new Lock(zk, '/orders/3').tryAcquire()).not.toBe(null)
})

test('a waiter rejoins the wait queue behind the holder of a directory that was deleted and created again', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await new Lock(other, '/lock').acquire()
  const waiting = new Lock(zk, '/lock').acquire()
  await until(async () => (await zk.children('/lock')).length === 2)
  const replace = other.transaction()
  for (const name of await other.children('/lock')) replace.delete(`/lock/${name}`)
  await replace.delete('/lock').create('/lock').create('/lock/lock-', '', { mode: 'ephemeral-sequential' }).commit()
  await until(async () => (await zk.children('/lock')).length === 2)
  await other.delete('/lock/lock-0000000000')
  expect(await zk.exists((await waiting).path)).not.toBe(null)
})

test("a waiting writer notices a reader that has taken its predecessor's number under another name", async () => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const other = await world.client()
  const held = await new ReadWriteLock(other, '/lock').write.acquire()
  const reads = (): number => trips.list.flat().filter((operation) => operation === 'getData').length
  let isGranted = false
  const waiting = new ReadWriteLock(zk, '/lock').write.withLock(() => (isGranted = true))
  await until(() => reads() === 1)
  const reader = await other.create('/lock/other-__READ__0000000000')
  await held.release()
  await until(() => reads() === 2)
  expect(isGranted).toBe(false)
  await other.delete(reader)
  await waiting
})

test('a call that is aborted at once sends nothing, and so is no obstacle for the next', async () => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const stop = new AbortController()
  const abortAtOnce = (): Promise<unknown> =>
    Promise.allSettled([new Lock(zk, '/lock').acquire(stop), Promise.resolve(stop.abort())])
  expect(await trips.of(abortAtOnce)).toEqual([])
})

test('a lock is free right after its client has closed a leader on the same path', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const latch = new LeaderLatch(zk, '/lock')
  await latch.whenLeading()
  const [, lease] = await Promise.all([latch.close(), new Lock(zk, '/lock').tryAcquire()])
  expect(lease).not.toBe(null)
})
