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
  const [one, two] = [await world.client(), await world.proxied()]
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

const RIVAL = expect.stringContaining('/path is in use by another kind of recipe')

test.each(Object.entries(HOLDERS))('a semaphore of one permit and the holder "%s" warn of each other', async (_, holder) => {
  await using world = await World.start()
  const [[one, ofHolder], [two, ofSemaphore]] = [await warned(world), await warned(world)]
  const semaphore = new Semaphore(two, '/path', { permitsMax: 1 })
  await holder(one, '/path', () => semaphore.withLock(() => undefined))
  expect([ofHolder, ofSemaphore]).toEqual([[], [RIVAL]])
  await semaphore.withLock(() => holder(one, '/path', async () => undefined))
  expect(ofHolder).toEqual([RIVAL])
})

test('a semaphore of several permits warns of permits of the other layout, but not of a lock', async () => {
  await using world = await World.start()
  const [[one, ofCurator], [two, ofKazoo]] = [await warned(world), await warned(world)]
  const curator = new Semaphore(one, '/path', { permitsMax: 5 })
  const kazoo = new Semaphore(two, '/path', { permitsMax: 5, layout: 'kazoo' })
  await curator.withLock(() => new Lock(one, '/path').withLock(() => curator.withLock(() => undefined)))
  await curator.withLock(() => kazoo.withLock(() => undefined))
  expect([ofCurator, ofKazoo]).toEqual([[], [RIVAL]])
  await kazoo.withLock(() => curator.withLock(() => undefined))
  expect(ofCurator).toEqual([RIVAL])
})

test('a leader that locks the path of its election is warned, also behind another candidate', async () => {
  await using world = await World.start()
  const [[zk, warnings], [other, ofOther]] = [await warned(world), await warned(world)]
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
