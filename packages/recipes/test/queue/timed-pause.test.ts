import { decodeText, Perm, type ZooKeeper } from '@tskeeper/client'
import { expect } from 'vitest'
import { FifoQueue } from '../../src/index.ts'
import { leaderTest, test } from '../support/queue-routes.ts'
import { Opcode, World } from '../support/test-world.ts'

const PATH = '/jobs'
const NODE = `${PATH}/_tskeeper_paused_for`
const HOUR_MS = 3_600_000

async function skewed(world: World, offsetMs: number): Promise<ZooKeeper> {
  const { runtime } = await world.client()
  const clock = { nowMs: () => runtime.clock.nowMs() + offsetMs, monotonicMs: () => runtime.clock.monotonicMs() }
  return await world.client({ runtime: { ...runtime, clock } })
}

async function durationOf(zk: ZooKeeper): Promise<number> {
  return Number(decodeText((await zk.get(NODE)).data))
}

test.each([0, 24 * HOUR_MS, -24 * HOUR_MS])(
  "a pause ends by the servers' clock, without its client: a skew of %i",
  async (offsetMs) => {
    await using world = await World.start()
    const zk = await skewed(world, offsetMs)
    const pauser = await skewed(world, -offsetMs)
    const queue = new FifoQueue(zk, PATH)
    await queue.put('job')
    await new FifoQueue(pauser, PATH).pause({ durationMs: 400 })
    const beganMs = (await pauser.exists(NODE))?.ctime ?? 0
    await pauser.close()
    const { path } = await queue.take()
    expect((await zk.exists(path.replace('/entries/', '/taken/')))?.ctime).toBeGreaterThanOrEqual(beganMs + 400)
    expect(await queue.isPaused()).toBe(false)
  },
)

test("a timed pause never shortens a longer one or ends an operator's, and resume ends both", async () => {
  await using world = await World.start()
  const zk = await skewed(world, 24 * HOUR_MS)
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  for (const [durationMs, expected] of [
    [HOUR_MS, HOUR_MS],
    [1, HOUR_MS],
    [-5, HOUR_MS],
    [2 * HOUR_MS, 2 * HOUR_MS],
  ] as const) {
    await queue.pause({ durationMs })
    expect([await durationOf(zk), await queue.isPaused(), await queue.poll()]).toEqual([expected, true, null])
  }
  await queue.pause()
  await queue.resume()
  expect([await queue.isPaused(), (await zk.children(PATH)).filter((name) => name.startsWith('_'))]).toEqual([false, []])
  await queue.pause()
  await queue.pause({ durationMs: 1 })
  await new Promise((resolve) => setTimeout(resolve, 20))
  expect([await queue.isPaused(), await queue.poll()]).toEqual([true, null])
})

test('a shorter pause extends one that is nearly over', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.pause({ durationMs: HOUR_MS + 10 })
  await new Promise((resolve) => setTimeout(resolve, 30))
  await queue.pause({ durationMs: HOUR_MS })
  expect(await durationOf(zk)).toBe(HOUR_MS)
})

leaderTest('of many concurrent pauses the longest wins', async () => {
  await using world = await World.start()
  const clients = await Promise.all([0, 1, 2].map(() => world.client()))
  await new FifoQueue(clients[0] as ZooKeeper, PATH).pause({ durationMs: 60_000 })
  const hours = [3, 9, 1, 7, 2, 8, 4, 6, 5]
  await Promise.all(
    hours.map((count, at) => new FifoQueue(clients[at % 3] as ZooKeeper, PATH).pause({ durationMs: count * HOUR_MS })),
  )
  expect(await durationOf(clients[0] as ZooKeeper)).toBe(9 * HOUR_MS)
})

leaderTest('a claim deletes the node of a pause that is over', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('job')
  await queue.pause({ durationMs: 1 })
  await queue.take()
  expect(await zk.exists(NODE)).toBeNull()
})

test.each(['loseReplyTo', 'loseRequest'] as const)('a timed pause survives %s', async (loss) => {
  await using world = await World.start()
  const zk = await world.proxied()
  await new FifoQueue(zk, PATH).put('job')
  await Promise.all([new FifoQueue(zk, PATH).pause({ durationMs: HOUR_MS }), world.proxy[loss](Opcode.multi)])
  expect(await durationOf(zk)).toBe(HOUR_MS)
})

test('a worker without the permissions write and admin sets and extends a pause under inherited ACLs', async () => {
  await using world = await World.start({ 'acl.inherit': PATH })
  const zk = await skewed(world, 24 * HOUR_MS)
  await zk.create(PATH, '', { acl: [{ perms: Perm.create | Perm.delete | Perm.read, scheme: 'world', id: 'anyone' }] })
  const queue = new FifoQueue(zk, PATH)
  for (const hours of [1, 2, 1]) await queue.pause({ durationMs: hours * HOUR_MS })
  expect([await durationOf(zk), await queue.isPaused(), await zk.children(PATH)]).toEqual([
    2 * HOUR_MS,
    true,
    ['_tskeeper_paused_for'],
  ])
})

test('a duration must be a number of milliseconds up to a year', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  for (const durationMs of [Number.NaN, Number.POSITIVE_INFINITY, Date.now(), '10s' as never])
    await expect(queue.pause({ durationMs })).rejects.toMatchObject({
      code: 'BAD_ARGUMENTS',
      message: expect.stringContaining('durationMs'),
    })
})

test('an empty queue with a queue below it takes a pause and limits, which do not concern the other', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const below = new FifoQueue(zk, '/hooks/acme')
  await below.put('job')
  const queue = new FifoQueue(zk, '/hooks')
  await queue.pause()
  await queue.pause({ durationMs: 60_000 })
  await queue.setLimits({ runningMax: 2 })
  expect([await queue.isPaused(), await queue.limits()]).toEqual([true, { runningMax: 2, rate: null }])
  expect(await below.poll()).not.toBeNull()
  await queue.resume()
  await queue.setLimits({ runningMax: null })
  expect(await zk.children('/hooks')).toEqual(['acme'])
})
