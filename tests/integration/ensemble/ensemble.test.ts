import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { RawClient } from '../../support/raw-client.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { fourLetterWord } from '../../support/server-process.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

async function writeMany(client: RawClient, parent: string, count: number): Promise<void> {
  const writes: Promise<unknown>[] = []
  for (let i = 0; i < count; i++) writes.push(client.create(`${parent}/n${i}`, `value ${i}`))
  await Promise.all(writes)
}

function epochOf(zxid: number): number {
  return Math.floor(zxid / 2 ** 32)
}

async function expectSameTrees(ensemble: EnsembleFixture, ids: readonly number[] = ensemble.runningIds): Promise<void> {
  const [first, ...others] = await Promise.all(ids.map((id) => ensemble.tree(id)))
  for (const other of others) expect(other).toEqual(first)
  for (const id of ids) expect(await ensemble.metric(id, 'digest_mismatches_count')).toBe(0)
}

test('three servers elect one leader, take writes through each of them and show one tree', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const modes = await Promise.all(ensemble.ids.map((id) => ensemble.mode(id)))
  expect(modes.toSorted()).toEqual(['follower', 'follower', 'leader'])

  const clients = await Promise.all(ensemble.ids.map((id) => ensemble.connect(id)))
  for (const [index, client] of clients.entries()) {
    await client.create(`/from-${index}`, 'first')
    await client.setData(`/from-${index}`, 'second')
    await client.sync('/')
    expect(await client.getChildren('/')).toHaveLength(2 + index)
  }
  await expectSameTrees(ensemble)
})

test('a write through one server is visible on another after a sync', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const writer = await ensemble.connect(1)
  const reader = await ensemble.connect(2)
  await writer.create('/counter', '0')
  for (let i = 1; i <= 1000; i++) {
    await writer.setData('/counter', String(i))
    await reader.sync('/counter')
    expect(await reader.getText('/counter')).toBe(String(i))
  }
})

test('pipelined writes through a follower are applied in the order in which they were sent', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const follower = ensemble.ids.find((id) => id !== leader) ?? 0
  const client = await ensemble.connect(follower)
  await client.create('/x', '')
  const replies = await Promise.all(Array.from({ length: 3000 }, (_, i) => client.setData('/x', String(i))))
  const zxids = replies.map(({ mzxid }) => mzxid)
  expect(zxids).toEqual(zxids.toSorted((a, b) => a - b))
  expect(replies.map(({ version }) => version)).toEqual(replies.map((_, i) => i + 1))
  expect(await client.getText('/x')).toBe('2999')
})

test('A client of a follower reads its own writes without waiting for them', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(ensemble.ids.find((id) => id !== leader) ?? 0)
  await client.create('/own', '0')
  const reads: Promise<string>[] = []
  for (let i = 1; i <= 100; i++) {
    client.setData('/own', String(i)).catch(() => undefined)
    reads.push(client.getText('/own'))
  }
  expect(await Promise.all(reads)).toEqual(Array.from({ length: 100 }, (_, i) => String(i + 1)))
})

test('when the leader stops the others elect a new one, and no acknowledged write is lost', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const first = await ensemble.whenServing()
  const before = await ensemble.connect(first)
  const { stat: kept } = await before.create2('/kept', 'acknowledged')
  await ensemble.stopServer(first)
  const second = await ensemble.whenServing()
  expect(second).not.toBe(first)
  const after = await ensemble.connect(second)
  expect(await after.getText('/kept')).toBe('acknowledged')
  const { stat: later } = await after.create2('/later', 'also')
  // The upper half of a zxid is the leader's epoch. The lower half counts the transactions of the epoch.
  expect(epochOf(later.czxid)).toBeGreaterThan(epochOf(kept.czxid))
  expect(later.czxid % 2 ** 32).toBeLessThan(10)

  await ensemble.startServer(first)
  expect(await ensemble.whenServing()).toBe(second)
  await expectSameTrees(ensemble)
})

test('No server serves without a majority, and service resumes when there is one again', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const others = ensemble.ids.filter((id) => id !== leader)
  await (await ensemble.connect(leader)).create('/before', '')
  for (const id of others) await ensemble.stopServer(id)
  await ensemble.eventually('the leader gives up', async () => ((await ensemble.mode(leader)) === null ? true : null))
  await ensemble.startServer(others[0] ?? 0)
  await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  await client.create('/after', '')
  expect(await client.getChildren('/')).toEqual(expect.arrayContaining(['before', 'after']))
})

test('a server that is slightly behind gets a diff, and one that is far behind a snapshot', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const away = ensemble.ids.find((id) => id !== leader) ?? 0
  const client = await ensemble.connect(leader)
  await client.create('/little', '')
  await client.create('/much', '')
  await ensemble.stopServer(away)
  await writeMany(client, '/little', 100)
  await ensemble.startServer(away)
  await ensemble.whenServing()
  expect(ensemble.logger(leader).linesWith(`Sending server ${away}`).at(-1)).toContain('the missing transactions')
  await expectSameTrees(ensemble)

  await ensemble.stopServer(away)
  await writeMany(client, '/much', 2000)
  await ensemble.startServer(away)
  await ensemble.whenServing()
  expect(ensemble.logger(leader).linesWith(`Sending server ${away}`).at(-1)).toContain('a snapshot')
  await expectSameTrees(ensemble)

  // The server has the data of the snapshot on its own disk.
  await ensemble.stopServer(away)
  await ensemble.startServer(away)
  await ensemble.whenServing()
  expect(ensemble.logger(leader).linesWith(`Sending server ${away}`).at(-1)).toContain('the missing transactions')
  await expectSameTrees(ensemble)
})

/** A leader without followers gives up when its tick ends, and must log a write before that. */
const LONG_TICKS = { properties: { tickTime: 4000 } }

/** At the end the old leader is down and has a transaction in its log that no other server has. The others have a new leader. */
async function leaveLeaderAlone(ensemble: EnsembleFixture): Promise<{ readonly old: number; readonly leader: number }> {
  const old = await ensemble.whenServing()
  const others = ensemble.ids.filter((id) => id !== old)
  const lonely = await ensemble.connect(old, { timeoutMs: 10_000 })
  await lonely.create('/common', '')
  await Promise.all(others.map((id) => ensemble.stopServer(id)))
  // The leader proposes and logs the write, but no follower can acknowledge it.
  const lost = lonely.create('/lost', '').then(
    () => 'acknowledged',
    () => 'unknown',
  )
  await ensemble.eventually('the old leader gives up', async () => ((await ensemble.mode(old)) === null ? true : null))
  expect(await lost).toBe('unknown')
  await ensemble.stopServer(old)
  await Promise.all(others.map((id) => ensemble.startServer(id)))
  return { old, leader: await ensemble.whenServing() }
}

test('an isolated leader truncates its uncommitted write when it rejoins', async () => {
  await using ensemble = await EnsembleFixture.start(3, LONG_TICKS)
  const { old, leader } = await leaveLeaderAlone(ensemble)
  await ensemble.startServer(old)
  await ensemble.whenServing()
  expect(ensemble.logger(leader).linesWith(`Sending server ${old}`).at(-1)).toContain('a truncation')
  expect((await ensemble.tree(old)).map(({ path }) => path)).not.toContain('/lost')
  await expectSameTrees(ensemble)
  await ensemble.stopServer(old)
  await ensemble.startServer(old)
  await ensemble.whenServing()
  await expectSameTrees(ensemble)
})

test('an isolated leader with an uncommitted write gets a snapshot if the others have moved on', async () => {
  await using ensemble = await EnsembleFixture.start(3, LONG_TICKS)
  const { old, leader } = await leaveLeaderAlone(ensemble)
  await (await ensemble.connect(leader)).create('/instead', '')
  await ensemble.startServer(old)
  await ensemble.whenServing()
  expect(ensemble.logger(leader).linesWith(`Sending server ${old}`).at(-1)).toContain('a snapshot')
  await expectSameTrees(ensemble)
  await ensemble.stopServer(old)
  await ensemble.startServer(old)
  await ensemble.whenServing()
  const names = await (await ensemble.connect(old)).getChildren('/')
  expect(names.toSorted()).toEqual(['common', 'instead', 'zookeeper'])
  await expectSameTrees(ensemble)
})

test('a session moves to another server with its ephemeral nodes, and the old connection is closed', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const [one, two] = ensemble.ids.filter((id) => id !== leader)
  const first = await ensemble.connect(one ?? 0)
  await first.create('/mine', '', RawCreateMode.ephemeral)
  for (const target of [two ?? 0, leader]) {
    const moved = await ensemble.connect(target, {
      sessionId: first.sessionId,
      password: first.password,
      lastZxidSeen: first.lastZxid,
    })
    expect(moved.sessionId).toBe(first.sessionId)
    expect((await moved.exists('/mine'))?.ephemeralOwner).toBe(first.sessionId)
    await moved.setData('/mine', `through ${target}`)
  }
  await expect.poll(() => first.isClosed, { timeout: 10_000 }).toBe(true)
  await expect(first.setData('/mine', 'old')).rejects.toThrow(/closed/)
})

test('The ephemeral nodes of a closed or expired session are deleted on every server', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const follower = ensemble.ids.find((id) => id !== leader) ?? 0
  const watcher = await ensemble.connect(leader)
  const closing = await ensemble.connect(follower)
  await closing.create('/closing', '', RawCreateMode.ephemeral)
  await closing.close()
  await watcher.sync('/')
  expect(await watcher.exists('/closing')).toBeNull()

  const silent = await ensemble.connect(follower, { timeoutMs: 1000, pingIntervalMs: 0 })
  await silent.create('/silent', '', RawCreateMode.ephemeral)
  silent.destroy()
  await ensemble.eventually('the session expires', async () => ((await watcher.exists('/silent')) === null ? true : null))
  await expectSameTrees(ensemble)
})

test('observers serve reads and writes without voting, and the quorum does not need them', async () => {
  // As many observers as voters. If observers counted, the voters alone would not be a majority.
  await using ensemble = await EnsembleFixture.start(3, { observers: 3 })
  for (const id of [4, 5, 6]) expect(await ensemble.mode(id)).toBe('observer')
  expect(await ensemble.metric(await ensemble.whenServing(), 'quorum_size')).toBe(3)
  const client = await ensemble.connect(4)
  await client.create('/observed', 'through the observer')
  await writeMany(client, '/observed', 50)
  expect(await client.getChildren('/observed')).toHaveLength(50)
  await expectSameTrees(ensemble)
  for (const id of [4, 5, 6]) await ensemble.stopServer(id)
  const leader = await ensemble.whenServing()
  await (await ensemble.connect(leader)).create('/without', '')
  for (const id of [4, 5, 6]) await ensemble.startServer(id)
  await ensemble.whenServing()
  await expectSameTrees(ensemble)
})

test('an observer keeps a log unless that is disabled, in which case it resyncs fully at each start', async () => {
  await using ensemble = await EnsembleFixture.prepare(3, { observers: 2 })
  await Promise.all([1, 2, 3].map((id) => ensemble.startServer(id)))
  const leader = await ensemble.whenServing([1, 2, 3])
  await ensemble.startServer(4, { syncEnabled: false })
  await ensemble.startServer(5)
  await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  await client.create('/many', '')
  await writeMany(client, '/many', 200)
  await expectSameTrees(ensemble)
  const logsOf = (id: number): string[] =>
    readdirSync(join(ensemble.dataDirectory(id), 'version-2')).filter((name) => name.startsWith('log.'))
  expect(logsOf(4)).toEqual([])
  expect(logsOf(5)).not.toEqual([])
  await ensemble.stopServer(4)
  await ensemble.stopServer(5)
  await ensemble.startServer(4, { syncEnabled: false })
  await ensemble.startServer(5)
  await ensemble.whenServing()
  const sent = (id: number): string | undefined => ensemble.logger(leader).linesWith(`Sending server ${id}`).at(-1)
  expect(sent(4)).toContain('a snapshot')
  expect(sent(5)).toContain('the missing transactions')
  await expectSameTrees(ensemble)
})

test("the four-letter words show each member's progress", async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1 })
  const leader = await ensemble.whenServing()
  for (const id of ensemble.ids) {
    const state = /^zk_peer_state\t(.*)$/m.exec(await fourLetterWord(ensemble.clientPort(id), 'mntr'))?.[1]
    const name = id === leader ? 'leading' : id === 4 ? 'observing' : 'following'
    expect(state).toBe(`${name} - broadcast`)
  }
  expect(await ensemble.metric(leader, 'quorum_size')).toBe(3)
  expect(await ensemble.metric(leader, 'learners')).toBe(3)
  expect(await ensemble.metric(leader, 'synced_followers')).toBe(2)
  expect(await ensemble.metric(leader, 'synced_observers')).toBe(1)
})

test("The write latency of a follower's clients appears in its metrics, and not in the leader's", async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const leader = await ensemble.whenServing()
  const follower = ensemble.ids.find((id) => id !== leader) ?? 0
  const client = await ensemble.connect(follower)
  const before = await ensemble.metric(leader, 'cnt_updatelatency')
  await client.create('/written-there', '')
  // One transaction each for the session and for the node.
  expect(await ensemble.metric(follower, 'cnt_updatelatency')).toBe(2)
  expect(await ensemble.metric(follower, 'cnt_propagation_latency')).toBe(2)
  expect(await ensemble.metric(leader, 'cnt_updatelatency')).toBe(before)
})

test('Watches fire on the server where they were set, for changes made through another one', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const [one, two] = await Promise.all([ensemble.connect(1), ensemble.connect(2)])
  await one.create('/watched', 'a')
  await two.sync('/')
  await two.getData('/watched', true)
  await one.setData('/watched', 'b')
  const event = await two.nextEvent()
  expect(event).toMatchObject({ path: '/watched', type: 3 })
  expect(await two.getText('/watched')).toBe('b')
})
