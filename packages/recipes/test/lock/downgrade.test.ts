import { READ_ACL } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { Lock, ReadWriteLock } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/catalogue'

test.each(['curator', 'kazoo'] as const)('a writer becomes a reader before any other writer comes in (%s)', async (layout) => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const lock = new ReadWriteLock(zk, PATH, { layout })
  const writing = await lock.write.acquire()
  const nextWriter = new ReadWriteLock(other, PATH, { layout }).write.acquire()
  await until(async () => (await zk.children(PATH)).length === 2)
  const reading = await lock.downgrade(writing)
  expect([writing.signal.reason, reading.signal.aborted]).toEqual([expect.objectContaining({ code: 'ABORTED' }), false])
  expect(reading.fencingToken).toBe(writing.fencingToken)
  await writing.release()
  // The other writer has rechecked the wait queue by now, and is still waiting.
  await other.sync()
  expect((await zk.children(PATH)).length).toBe(2)
  expect(await lock.write.tryAcquire()).toBe(null)
  await reading.release()
  await using next = await nextWriter
  expect(next.fencingToken).toBeGreaterThan(reading.fencingToken)
})

test('readers waiting behind a writer are admitted when it downgrades', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const lock = new ReadWriteLock(zk, PATH)
  const writing = await lock.write.acquire()
  const waiting = new ReadWriteLock(other, PATH).read.acquire()
  await until(async () => (await zk.children(PATH)).length === 2)
  await using reading = await lock.downgrade(writing)
  await using beside = await waiting
  expect([reading.signal.aborted, beside.signal.aborted]).toEqual([false, false])
})

test('a downgrade whose answer is lost takes place once', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const lock = new ReadWriteLock(zk, PATH)
  const writing = await lock.write.acquire()
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  await using reading = await lock.downgrade(writing)
  await lost
  expect([reading.signal.aborted, await zk.children(PATH)]).toEqual([false, [expect.stringMatching(/__READ__0+$/)]])
})

test('only a valid write lease can be downgraded', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const lock = new ReadWriteLock(zk, PATH)
  const other = await new Lock(zk, '/other').acquire()
  await expect(lock.downgrade(other)).rejects.toThrow(/is no lease of the write side of \/catalogue/)
  const writing = await lock.write.acquire()
  await writing.release()
  await expect(lock.downgrade(writing)).rejects.toMatchObject({ code: 'ABORTED' })
})

test('the write lease ends before a reader can be admitted, and releasing it then does no harm', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const lock = new ReadWriteLock(zk, PATH)
  const writing = await lock.write.acquire()
  writing.signal.addEventListener('abort', () => void writing.release())
  const downgrading = lock.downgrade(writing)
  expect(writing.signal.aborted).toBe(true)
  await using reading = await downgrading
  expect([reading.signal.aborted, await zk.children(PATH)]).toEqual([false, [expect.stringContaining('__READ__')]])
})

test('a refused downgrade rejects once, even if the release is refused, too', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const lock = new ReadWriteLock(zk, PATH)
  const writing = await lock.write.acquire()
  await zk.setAcl(PATH, READ_ACL)
  await expect(lock.downgrade(writing)).rejects.toMatchObject({ code: 'NO_AUTH' })
  await expect(writing.release()).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('a release by the listener of the write lease does not disturb a repeated downgrade', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const lock = new ReadWriteLock(zk, PATH)
  const writing = await lock.write.acquire()
  writing.signal.addEventListener('abort', () => void writing.release())
  const remove = vi.spyOn(zk, 'delete')
  const [, reading] = await Promise.all([world.proxy.loseRequest(Opcode.multi), lock.downgrade(writing)])
  await writing.release()
  expect([reading.signal.aborted, remove.mock.calls]).toEqual([false, []])
})
