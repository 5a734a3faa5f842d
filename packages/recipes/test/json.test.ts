import { expect, test } from 'vitest'
import * as recipes from '../src/index.ts'
import { World } from './support/test-world.ts'

const DIGITS = expect.stringMatching(/^-?\d+$/)

function json(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value))
}

test('leases, leaders and entries go through JSON.stringify with their tokens', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const lock = new recipes.Lock(zk, '/lock')
  await using latch = new recipes.LeaderLatch(zk, '/election', { id: 'me' })
  const queue = new recipes.FifoQueue(zk, '/queue')
  await queue.put('job')
  const entry = await queue.take()
  const holders = [
    await lock.acquire(),
    await new recipes.ReentrantLock(zk, '/reentrant').acquire('me'),
    await recipes.MultiLock.of(zk, ['/a']).acquire(),
    await latch.whenLeading(),
    await new recipes.LeaderObserver(zk, '/election').leader(),
    entry,
  ]
  expect(json(holders)).toMatchObject(
    holders.map((holder) => ({ path: holder?.path, fencingToken: String(holder?.fencingToken) })),
  )
  expect(json([latch.state, entry])).toMatchObject([{ leadership: { fencingToken: DIGITS } }, { attempt: 1 }])
  expect(json(await lock.contenders())).toMatchObject([{ sessionId: String(zk.sessionId) }])
})

test('values, states and views go through JSON.stringify with their content', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const value = new recipes.AtomicValue(zk, '/value', { codec: recipes.integerCodec, initial: 2n ** 60n })
  const configuration = new recipes.Configuration(zk, '/value', recipes.integerCodec)
  const written = await value.update((number) => number + 1n)
  await using subscription = configuration.subscribe()
  await subscription.ready()
  const results = [written, await value.get(), await configuration.read(), subscription.state.good]
  expect(json(results)).toEqual(results.map(() => ({ value: '1152921504606846977', version: 1 })))

  await using reporter = new recipes.ProgressReporter(zk, '/workers', 'me', { done: 3 })
  await reporter.flush()
  await using board = new recipes.ProgressBoard(zk, '/workers')
  await using children = new recipes.ChildrenCache(zk, '/workers')
  await using tree = new recipes.TreeCache(zk, '/workers')
  await using node = new recipes.NodeCache(zk, '/workers/me')
  const view = await new recipes.Group(zk, '/workers').changes().next()
  const stored = { stat: { czxid: DIGITS } }
  expect(json([reporter.node.state, await board.ready(), view.value])).toMatchObject([
    { czxid: DIGITS },
    { me: { done: 3 } },
    { members: { me: expect.anything() } },
  ])
  expect(json([await children.ready(), await tree.ready(), await node.ready()])).toMatchObject([
    { children: { me: stored } },
    { nodes: { '/workers/me': stored } },
    { value: stored },
  ])
})

test('test snapshots show the fields of a result, not its JSON form', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new recipes.FifoQueue(zk, '/queue')
  await queue.put('job')
  const entry = await queue.take()
  await new recipes.Group(zk, '/group').join('me')
  const view = await new recipes.Group(zk, '/group').changes().next()
  expect([
    await new recipes.AtomicValue(zk, '/value', { codec: recipes.integerCodec, initial: 5n }).update((old) => old),
    view.value?.members,
    await new recipes.ReentrantLock(zk, '/reentrant').acquire('me'),
    await recipes.MultiLock.of(zk, ['/a']).acquire(),
    Object.assign(entry, { path: '/queue/entry', firstDueMs: 0 }),
  ]).toMatchInlineSnapshot(`
    [
      {
        "value": 5n,
        "version": 1,
      },
      Map {
        "me" => Uint8Array [],
      },
      Entry {},
      JointLease {
        "leases": [
          NodeLease {},
        ],
        "path": "/a",
      },
      TakenEntry {
        "attempt": 1,
        "data": Uint8Array [
          106,
          111,
          98,
        ],
        "failure": null,
        "firstDueMs": 0,
        "path": "/queue/entry",
      },
    ]
  `)
})
