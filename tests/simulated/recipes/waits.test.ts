// The waits at a program's start are not silent, and those at its end can be limited.

import type { ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { PATH, until } from '../../support/recipe-table/roles.ts'
import { RecipeFixture } from './recipe-fixture.ts'

const register = (zk: ZooKeeper) =>
  new recipes.ServiceRegistry(zk, PATH).register('a', { id: 'b', address: 'c', port: 1, payload: null })
const subscribe = (zk: ZooKeeper) => new recipes.Configuration(zk, PATH, recipes.textCodec).subscribe()

test('a registration behind a dead predecessor warns once, and succeeds when that has expired', async () => {
  const lab = new RecipeFixture()
  await lab.run(async () => {
    const dead = await lab.start()
    const next = await lab.start()
    await register(dead.zk)
    expect(dead.log).toEqual([])
    dead.link.dropsRequests = true
    await register(next.zk)
    expect(next.log).toEqual([expect.stringContaining(`${PATH}/a/b belongs to another session`)])
  })
})

test.each([
  [500, []],
  [5_000, [expect.stringContaining(`${PATH} does not exist`)]],
])('ready() warns only if the node stays missing (%i ms)', async (missingMs, warnings) => {
  const lab = new RecipeFixture()
  await lab.run(async () => {
    const { zk, log } = await lab.start()
    await Promise.all([subscribe(zk).ready(), lab.pass(missingMs).then(() => lab.operator.create(PATH, 'first'))])
    await lab.pass(2_000)
    expect(log).toEqual(warnings)
  })
})

interface Closable {
  close(options?: recipes.WaitOptions): Promise<void>
}

const used = <T>(recipe: T, use: (recipe: T) => Promise<unknown>): Promise<T> => use(recipe).then(() => recipe)

const OWNERS: Readonly<Record<string, (zk: ZooKeeper) => Promise<Closable> | Closable>> = {
  AtomicCounter: (zk) => used(new recipes.AtomicCounter(zk, PATH), (counter) => counter.increment()),
  AtomicValue: (zk) =>
    used(new recipes.AtomicValue(zk, PATH, { codec: recipes.textCodec, initial: '' }), (value) => value.update(String)),
  LeaderLatch: (zk) => new recipes.LeaderLatch(zk, PATH),
  MaintainedNode: (zk) => new recipes.MaintainedNode(zk, PATH),
  ProgressReporter: (zk) => new recipes.ProgressReporter(zk, PATH, 'a'),
  Registration: (zk) => register(zk).then((me) => ({ close: (options) => me.unregister(options) })),
}

const VIEWS: typeof OWNERS = {
  ChildrenCache: (zk) => new recipes.ChildrenCache(zk, PATH),
  NodeCache: (zk) => new recipes.NodeCache(zk, PATH),
  ProgressBoard: (zk) => new recipes.ProgressBoard(zk, PATH),
  ServiceProvider: (zk) => new recipes.ServiceProvider(zk, PATH, { payload: () => null }),
  Subscription: subscribe,
  TreeCache: (zk) => new recipes.TreeCache(zk, PATH),
}

describe.each(Object.entries({ ...OWNERS, ...VIEWS }))('closing a %s during an outage', (name, open) => {
  test.each([
    ['TIMEOUT', { deadlineMs: 100 }],
    ['ABORTED', { signal: AbortSignal.abort() }],
  ])('waits at most until %s, and the cleanup continues', async (code, options) => {
    const lab = new RecipeFixture()
    await lab.run(async () => {
      const program = await lab.start({ sessionTimeoutMs: 30_000 })
      const recipe = await open(program.zk)
      await lab.pass(100)
      program.link.dropsRequests = true
      const [outcome] = await Promise.race([Promise.allSettled([recipe.close(options)]), lab.pass(150).then(() => [])])
      // A view may close without the server.
      expect(outcome).toMatchObject(name in VIEWS && outcome?.status === 'fulfilled' ? {} : { reason: { code } })
      program.link.mend()
      await until(lab.operator, async () => (await lab.nodesOf(program)).length === 0)
      await lab.pass(2_000)
      expect([program.zk.state, program.held.listeners]).toEqual(['connected', 0])
    })
  })
})
