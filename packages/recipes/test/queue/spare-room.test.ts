import { OPEN_ACL, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { FifoQueue } from '../../src/index.ts'
import { SpareRoom } from '../../src/queue/spare-room.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/app/jobs'
const QUOTA = '/zookeeper/quota/app'
const JOB = 'twenty bytes of data'
const QUIET = { logger: silentLogger }

const limits = (count: number, bytes = -1): string => `count=-1,bytes=-1=;byteHardLimit=${bytes};countHardLimit=${count}`

async function limitedWorld(count: number, bytes?: number): Promise<World> {
  const world = await World.start({ enforceQuota: true })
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
  ['7 nodes, which has no room for spare nodes', 7, -1],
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

test('spare nodes that are created again have a new name to check', async () => {
  await using world = await World.start()
  const room = new SpareRoom(await world.client(), PATH)
  const [first, rival] = await Promise.all([room.reserve(OPEN_ACL), room.reserve(OPEN_ACL)])
  expect([rival, await room.free(), await room.free()]).toEqual([first, true, false])
  expect(await room.reserve(OPEN_ACL)).not.toBe(first)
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

test('a queue without spare nodes, as earlier releases fill it, can be drained', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  const added = await fill(zk)
  await zk.delete(`${PATH}/spare`, { recursive: true })
  await zk.set(`${QUOTA}/zookeeper_limits`, limits(23))
  expect(await drain(zk)).toBe(added)
})

test('if the spare room is not enough, the error names the remedy', async () => {
  await using world = await limitedWorld(30)
  const zk = await world.client(QUIET)
  await fill(zk)
  await zk.set(`${QUOTA}/zookeeper_limits`, limits(5))
  const refusal = { code: 'QUOTA_EXCEEDED', message: expect.stringContaining('raise the hard quota') }
  await expect(new FifoQueue(zk, PATH).take()).rejects.toMatchObject(refusal)
})

test('at a byte quota, two takers of one session get different entries although a reply is lost', async () => {
  await using world = await limitedWorld(-1, 200)
  await fill(await world.client())
  const queue = new FifoQueue(await world.proxied(QUIET), PATH)
  await (await queue.take()).release()
  const [, first, second] = await Promise.all([world.proxy.loseReplyTo(Opcode.multi, 2), queue.take(), queue.take()])
  expect(first.path).not.toBe(second.path)
})
