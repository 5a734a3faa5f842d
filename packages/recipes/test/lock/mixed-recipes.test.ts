import { silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { LeaderLatch, LeaderSelector, type Lease, Lock, ReadWriteLock, ReentrantLock, Semaphore } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'

/** Holds the path until `task` has settled. */
type Holder = (zk: ZooKeeper, path: string, task: (lease: Lease) => Promise<void>) => Promise<void>

const HOLDERS: Readonly<Record<string, Holder>> = {
  lock: (zk, path, task) => new Lock(zk, path).withLock(task),
  kazoo: (zk, path, task) => new Lock(zk, path, { layout: 'kazoo' }).withLock(task),
  reentrant: (zk, path, task) => new ReentrantLock(zk, path).withLock('owner', task),
  write: (zk, path, task) => new ReadWriteLock(zk, path).write.withLock(task),
  read: (zk, path, task) => new ReadWriteLock(zk, path).read.withLock(task),
  selector: (zk, path, task) => new LeaderSelector(zk, path).run(task, { termsMax: 1 }),
  latch: async (zk, path, task) => {
    await using latch = new LeaderLatch(zk, path)
    await task(await latch.whenLeading())
  },
}

test.each(Object.entries(HOLDERS))('every other lock and election waits for the holder "%s"', async (firstName, first) => {
  await using world = await World.start()
  const one = await world.client()
  const two = await world.proxied()
  for (const [secondName, second] of Object.entries(HOLDERS)) {
    if (firstName === 'read' && secondName === 'read') continue
    const path = `/${secondName}`
    const steps: string[] = []
    let waiting = Promise.resolve()
    await first(one, path, async () => {
      // Both outcomes cause a getData: a waiter reads the node that blocks it, and a holder reads its own node.
      const decided = world.proxy.loseReplyTo(Opcode.getData)
      waiting = second(two, path, async () => void steps.push(`${secondName} begins`))
      await decided
      await until(
        async () =>
          await two.sync().then(
            () => true,
            () => false,
          ),
      )
      steps.push('first ends')
    })
    await waiting
    expect(steps).toEqual(['first ends', `${secondName} begins`])
  }
})

/** A client, and the warnings that it logs. */
async function warned(world: World): Promise<[ZooKeeper, string[]]> {
  const warnings: string[] = []
  return [await world.client({ logger: { ...silentLogger, warn: (message) => warnings.push(message) } }), warnings]
}

const RIVAL = { code: 'BAD_ARGUMENTS', mayHaveBeenApplied: false, message: expect.stringContaining('/path is in use by a') }

async function expectRefusal(zk: ZooKeeper, call: Promise<unknown>): Promise<void> {
  await expect(call).rejects.toMatchObject(RIVAL)
  expect(await zk.getEphemerals()).toEqual([])
}

test.each(Object.entries(HOLDERS))('a semaphore of one permit and the holder "%s" refuse each other', async (_, holder) => {
  await using world = await World.start()
  const one = await world.client({ logger: silentLogger })
  const two = await world.client()
  for (const layout of ['kazoo', 'curator'] as const) {
    const semaphore = new Semaphore(two, '/path', { permitsMax: 1, layout })
    await semaphore.withLock(() =>
      expectRefusal(
        one,
        holder(one, '/path', async () => undefined),
      ),
    )
  }
  await holder(one, '/path', async () => {
    for (const layout of ['kazoo', 'curator'] as const) {
      const semaphore = new Semaphore(two, '/path', { permitsMax: 1, layout })
      await expectRefusal(two, semaphore.acquire())
      await expectRefusal(two, semaphore.tryAcquire())
    }
  })
})

test.each([1, 2, 3])(
  'semaphores of two layouts with %i permits refuse each other, and leave the path usable',
  async (permitsMax) => {
    await using world = await World.start()
    const one = await world.client()
    const two = await world.client()
    for (const [own, other] of [
      ['curator', 'kazoo'],
      ['kazoo', 'curator'],
    ] as const) {
      const rightful = new Semaphore(one, '/path', { permitsMax, layout: own })
      const stranger = new Semaphore(two, '/path', { permitsMax, layout: other })
      await rightful.withLock(async () => {
        await expectRefusal(two, stranger.acquire())
        await expectRefusal(two, stranger.tryAcquire())
      })
      expect(await rightful.withLock(() => rightful.permitsTaken(), { permits: permitsMax })).toBe(permitsMax)
    }
  },
)

test('a semaphore of several permits refuses permits of the other layout, but not a lock', async () => {
  await using world = await World.start()
  const one = await world.client()
  const two = await world.client()
  const curator = new Semaphore(one, '/path', { permitsMax: 5 })
  const kazoo = new Semaphore(two, '/path', { permitsMax: 5, layout: 'kazoo' })
  await curator.withLock(() => new Lock(one, '/path').withLock(() => curator.withLock(() => undefined)))
  await curator.withLock(() => expectRefusal(two, kazoo.acquire({ permits: 2 })))
  await kazoo.withLock(() => expectRefusal(one, curator.acquire()))
})

test.each(['release-2024010112', 'console-sole-lease-0000000001', 'block-0000000007', 'leases', 'locks/a', 'leases/a'])(
  'a nested lock at %s does not count as another recipe',
  async (name) => {
    await using world = await World.start()
    const zk = await world.client()
    for (const parent of ['/semaphore', '/lock']) await new Lock(zk, `${parent}/${name}`).acquire()
    expect(await new Semaphore(zk, '/semaphore', { permitsMax: 1 }).tryAcquire()).not.toBe(null)
    expect(await new Lock(zk, '/lock').tryAcquire()).not.toBe(null)
  },
)

test('a leader that locks the path of its election is warned, also behind another candidate', async () => {
  await using world = await World.start()
  const [zk, warnings] = await warned(world)
  const [other, ofOther] = await warned(world)
  await using leader = new LeaderLatch(zk, '/app/path')
  await leader.whenLeading()
  await using _ = new LeaderLatch(other, '/app/path')
  await until(async () => (await zk.children('/app/path')).length === 2)
  const giveUp = new AbortController()
  const waiting = new Lock(zk.at('/app'), '/path').acquire({ signal: giveUp.signal })
  await until(() => warnings.length > 0)
  giveUp.abort()
  await expect(waiting).rejects.toMatchObject({ code: 'ABORTED' })
  expect(warnings).toEqual([expect.stringContaining("the Lock at /path waits for this client's own node of a LeaderLatch")])
  expect(ofOther).toEqual([])
})

test("a client that contends with its own lock, or with another client's election, is not warned", async () => {
  await using world = await World.start()
  const [zk, warnings] = await warned(world)
  await using _ = await new Lock(zk, '/lock').acquire()
  await using leader = new LeaderLatch(await world.client(), '/election')
  await leader.whenLeading()
  for (const path of ['/lock', '/election']) expect(await new Lock(zk, path).tryAcquire()).toBe(null)
  expect(warnings).toEqual([])
})
