// Tests nodes that the server deletes by itself. The server's clock is real here. So the tests check that a node stays, but never
// wait for a fixed time.

import { connect } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { RawCreateMode } from '../../support/raw-client.ts'
import { until } from '../../support/waiting.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { eventTexts, outcome } from '../outcomes.ts'
import { errorName } from '../raw-session.ts'
import { ServerFixture } from '../server-fixture.ts'

const INTERVAL_MS = 20
const CHECKED = { 'znode.container.checkIntervalMs': INTERVAL_MS, extendedTypesEnabled: true }

/** Waits for several rounds of deletions: each round deletes a container that this function creates and empties. */
async function somePasses(server: ServerFixture): Promise<void> {
  const client = await server.connect()
  for (let pass = 0; pass < 3; pass++) {
    const path = `/pass-${client.sessionId}-${pass}`
    await client.createContainer(path)
    await client.create(`${path}/child`)
    await client.exists(path, true)
    await client.delete(`${path}/child`)
    expect(await client.nextEvent()).toMatchObject({ type: 2, path })
  }
  await client.close()
}

test('a container is deleted after its last child, and its watchers are notified', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  const watcher = await server.connect()
  await client.createContainer('/locks')
  await client.create('/locks/a', null, RawCreateMode.ephemeralSequential)
  await client.create('/locks/b')
  await watcher.addWatch('/locks', 0)
  await watcher.getChildren('/', true)
  await somePasses(server)
  expect(await client.exists('/locks')).toMatchObject({ ephemeralOwner: 0n, numChildren: 2 })
  const seen = watcher.events.length
  await client.delete('/locks/b')
  await client.close()
  await watcher.waitForEvents(seen + 3)
  // The events of the last child and of the container itself. The calls above have used up the watch on the root.
  expect(eventTexts(watcher.events.slice(seen))).toEqual(['children /locks', 'children /locks', 'deleted /locks'])
  expect(await watcher.exists('/locks')).toBeNull()
})

test('a container that never had a child stays, and so does a plain node created with the container flags', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  await client.createContainer('/never-used')
  await client.create('/plain', null, RawCreateMode.container)
  await client.create('/plain/child')
  await client.delete('/plain/child')
  await somePasses(server)
  expect(await client.exists('/never-used')).not.toBeNull()
  expect(await client.exists('/plain')).not.toBeNull()
})

test('a multi can create a container', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  await client.multi([
    { op: 'create', path: '/c', flags: RawCreateMode.container },
    { op: 'create', path: '/c/child' },
  ])
  await client.exists('/c', true)
  await client.delete('/c/child')
  expect(await client.nextEvent()).toMatchObject({ type: 2, path: '/c' })
})

test('containers that were never used are deleted after the configured time', async () => {
  await using server = await ServerFixture.start({ ...CHECKED, 'znode.container.maxNeverUsedIntervalMs': 100 })
  const client = await server.connect()
  const { stat } = await client.createContainer('/never-used')
  await client.exists('/never-used', true)
  expect(await client.nextEvent()).toMatchObject({ type: 2, path: '/never-used' })
  expect(Date.now() - stat.mtime).toBeGreaterThan(100)
})

test('a TTL node is deleted after its TTL, unless it has children or is written again', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  const watcher = await server.connect()
  const ttlMs = 120
  const sequential = '/s-0000000003'
  // The watches come first and the nodes in one multi, because a node may expire before the next request.
  for (const path of ['/short', '/long', '/parent', sequential]) await watcher.addWatch(path, 0)
  const [short] = await client.multi([
    { op: 'createTtl', path: '/short', ttlMs },
    { op: 'createTtl', path: '/long', ttlMs: 60_000 },
    { op: 'createTtl', path: '/parent', ttlMs },
    { op: 'create', path: '/parent/child' },
    { op: 'createTtl', path: '/s-', ttlMs, flags: RawCreateMode.persistentSequentialWithTtl },
  ])
  const nextDeleted = async (): Promise<string> => {
    const { type, path } = await watcher.nextEvent()
    return type === 2 ? path : nextDeleted()
  }
  expect([await nextDeleted(), await nextDeleted()].sort()).toEqual([sequential, '/short'])
  expect(Date.now() - Number(short?.stat?.mtime)).toBeGreaterThan(ttlMs)
  await somePasses(server)
  expect(await client.exists('/parent')).not.toBeNull()
  expect(await client.exists('/long')).not.toBeNull()
  // Its time is over, so the next round after the loss of its child deletes it.
  await client.delete('/parent/child')
  expect(await nextDeleted()).toBe('/parent')
})

test('changes of children do not prolong a time to live', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  const { stat } = await client.createTtl('/t', 100)
  await client.exists('/t', true)
  let rounds = 0
  while (client.events.length === 0) {
    // Between the two reads the node has a child and stays. After the second one the server may delete it at any time.
    if ((await outcome(client.create('/t/child'))) === 'OK') await client.delete('/t/child')
    rounds++
    expect(Date.now() - stat.mtime).toBeLessThan(20_000)
  }
  expect(rounds).toBeGreaterThan(0)
  expect(client.events[0]).toMatchObject({ type: 2, path: '/t' })
})

test('containers and TTL nodes survive a restart and still expire', async () => {
  await using server = await ServerFixture.start({ ...CHECKED, 'znode.container.checkIntervalMs': 60_000 })
  const client = await server.connect()
  await client.createContainer('/c')
  await client.create('/c/child')
  await client.delete('/c/child')
  await client.createTtl('/t', 1)
  await client.createTtl('/long', 60_000)
  await server.restart({ 'znode.container.checkIntervalMs': INTERVAL_MS })
  const later = await server.connect()
  await later.getChildren('/', true)
  await somePasses(server)
  expect((await later.getChildren('/')).toSorted()).toEqual(['long', 'zookeeper'])
  expect((await later.exists('/long'))?.ephemeralOwner).toBe(0n)
})

test('the server deletes an expired node with an ordinary transaction', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  // The node may be gone before a later request could set the watch.
  await client.addWatch('/t', 0)
  await client.createTtl('/t', 1)
  const created = await client.nextEvent()
  const event = await client.nextEvent()
  expect(eventTexts([created, event])).toEqual(['created /t', 'deleted /t'])
  expect(event.zxid).toBe(created.zxid + 1)
  const made = await client.create2('/after')
  // While a slow disk writes the deletion, the server may request it again. The second one fails, which takes a zxid, too.
  expect(made.stat.czxid).toBeGreaterThan(event.zxid)
  expect((await client.exists('/'))?.pzxid).toBe(made.stat.czxid)
})

test('nodes with a time to live belong to no session', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  await client.createTtl('/t', 60_000)
  const results = await client.multi([{ op: 'createTtl', path: '/u', ttlMs: 60_000 }])
  expect(results.map((result) => errorName(result.err))).toEqual(['OK'])
  expect(await client.getEphemerals()).toEqual([])
  await client.close()
  const later = await server.connect()
  expect((await later.getChildren('/')).toSorted()).toEqual(['t', 'u', 'zookeeper'])
})

test('after a restart without extended types, a TTL node counts as an ephemeral node of a dead session', async () => {
  await using server = await ServerFixture.start(CHECKED)
  const client = await server.connect()
  await client.createTtl('/t', 60_000)
  await client.createContainer('/c')
  await client.create('/p')
  await server.restart({ extendedTypesEnabled: false })
  const later = await server.connect()
  expect((await later.getChildren('/')).toSorted()).toEqual(['c', 'p', 'zookeeper'])
  expect(server.logger.linesWith('which no longer exists')).toHaveLength(1)
})

test('by default, an ensemble deletes thousands of nodes at once, and logs one line for them', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: CHECKED })
  const leader = await ensemble.whenServing()
  await using zk = await connect(`127.0.0.1:${ensemble.clientPort((leader % 3) + 1)}`)
  const transaction = zk.transaction().create('/many', '')
  for (let index = 0; index < 3_000; index++) transaction.create(`/many/${index}`, '', { mode: 'ttl', ttlMs: 500 })
  await transaction.commit()
  await until(async () => (await zk.exists('/many'))?.numChildren === 0, 'the deletion', 15_000)
  await expect.poll(() => ensemble.logger(leader).linesWith('expired TTL nodes')).toEqual([expect.stringContaining(': 3000 in')])
})
