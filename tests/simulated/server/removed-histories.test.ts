// A member has heard of a history that is then removed for good. What it remembers must not keep a healthy quorum from electing.

import { FastLeaderElection, Learner } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { expect, onTestFinished, test, vi } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DATA = '/data/version-2'

async function trioWithHistory(): Promise<ThreeVoterEnsemble> {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  await trio.openSession(2, 40_000)
  await trio.pass(500)
  return trio
}

function servingIds(trio: ThreeVoterEnsemble): number[] {
  return [1, 2, 3].filter((id) => typeof trio.node(id).server?.mode === 'string')
}

function empty(trio: ThreeVoterEnsemble, id: number): void {
  trio.node(id).killProcess()
  trio.node(id).replaceDisk(new MemoryDisk())
}

function epochOf(trio: ThreeVoterEnsemble, id: number): number {
  return Number(Buffer.from(trio.node(id).disk.disk.readFile(`${DATA}/currentEpoch`)).toString())
}

test('the file initialize ends the wait of a new disk for a better candidate that has failed since', async () => {
  const trio = await trioWithHistory()
  for (const id of [1, 3]) trio.node(id).killProcess()
  empty(trio, 2)
  for (const id of [2, 3]) trio.node(id).start()
  await trio.pass(5000)
  trio.node(3).crash()
  await trio.pass(60_000)
  trio.node(1).start()
  await trio.pass(10_000)
  expect(servingIds(trio)).toEqual([])

  trio.node(2).disk.disk.writeFile('/data/initialize', new Uint8Array())
  await trio.pass(10_000)
  expect(servingIds(trio)).toEqual([1, 2])
})

test('the log of a new disk names each server that it waits for, once', async () => {
  const trio = await trioWithHistory()
  trio.node(1).killProcess()
  for (const id of [2, 3]) empty(trio, id)
  for (const id of [1, 3]) trio.node(id).start()
  await trio.pass(5000)
  trio.node(1).killProcess()
  trio.node(2).start()
  await trio.pass(60_000)

  const awaited = trio.warnings.flatMap((line) => /^No leader yet: this server waits for (.+?):/.exec(line)?.[1] ?? [])
  // Server 2 hears of the history from server 3, so both wait for server 1.
  expect(awaited).toEqual(['server 2', 'server 1', 'server 1'])
})

test('a voter whose foreign disk was emptied can win an election when it reaches the epoch of that disk', async () => {
  const trio = await trioWithHistory()
  const foreignEpoch = epochOf(trio, 3) + 2
  trio.node(1).killProcess()
  const { disk } = trio.node(1).disk
  disk.asOtherProcess(() => {
    for (const file of ['currentEpoch', 'acceptedEpoch']) {
      disk.remove(`${DATA}/${file}`)
      disk.writeFile(`${DATA}/${file}`, Buffer.from(String(foreignEpoch)))
    }
  })
  trio.node(1).start()
  await trio.pass(40_000)
  // Server 3 concludes at its next election that the disk of server 1 is foreign.
  for (const id of [1, 2]) trio.node(id).killProcess()
  await trio.pass(15_000)
  trio.node(2).start()
  await trio.until(() => servingIds(trio).length === 2)
  empty(trio, 1)
  trio.node(1).start()
  await trio.until(() => servingIds(trio).length === 3)

  for (const id of [1, 2]) {
    trio.network.cut(serverAddress(3), serverAddress(id))
    trio.network.cut(serverAddress(id), serverAddress(3))
  }
  await trio.pass(30_000)
  expect(epochOf(trio, 1)).toBe(foreignEpoch)
  trio.node(2).killProcess()
  trio.network.mendAll()
  await trio.pass(70_000)
  expect(servingIds(trio)).toEqual([1, 3])
})

test('a voter that still follows an emptied candidate does not make a new disk begin round after round', async () => {
  const trio = await trioWithHistory()
  for (const id of [1, 3]) trio.node(id).killProcess()
  empty(trio, 2)
  for (const id of [1, 3]) trio.node(id).start()
  await trio.pass(20)
  empty(trio, 3)
  await trio.pass(200)

  const notifications = vi.spyOn(FastLeaderElection.prototype, 'notification')
  onTestFinished(() => notifications.mockRestore())
  for (const id of [2, 3]) trio.node(id).start()
  await trio.until(() => servingIds(trio).length === 3)
  expect(Math.max(...notifications.mock.calls.map(([, { electionEpoch }]) => electionEpoch))).toBeLessThan(5)
})

test.each([
  [1, 2],
  [2, 1],
])('server %i waits for the only copy of the data, after server %i was emptied, too', async (waiting, emptied) => {
  const trio = await trioWithHistory()
  const { sessionId } = await trio.openSession(3, 40_000)
  for (const id of [emptied, 3]) trio.node(id).killProcess()
  empty(trio, waiting)
  for (const id of [waiting, emptied]) trio.node(id).start()
  await trio.pass(5000)
  empty(trio, emptied)
  trio.node(emptied).start()
  await trio.pass(60_000)
  expect(servingIds(trio)).toEqual([])

  trio.node(3).start()
  await trio.pass(10_000)
  expect(servingIds(trio)).toEqual([1, 2, 3])
  const client = trio.connect(waiting, sessionId, exists(1, '/'))
  await trio.until(() => client.replies.length === 1)
  expect(client.replies[0]?.err).toBe(ErrorCode.OK)
})

test.each([
  ['all links work', false],
  ['the other emptied server cannot reach it', true],
])('a server that has not noticed the loss of its leader keeps the only copy of the data if %s', async (_, isCut) => {
  const trio = await trioWithHistory()
  const { sessionId } = await trio.openSession(3, 40_000)
  if (isCut) {
    trio.network.cut(serverAddress(1), serverAddress(2))
    trio.network.cut(serverAddress(2), serverAddress(1))
  }
  // As after a power cut, no reset tells server 2 that its leader is gone.
  trio.network.forgetConnections(2888)
  for (const id of [3, 1]) empty(trio, id)
  for (const id of [3, 1]) trio.node(id).start()
  await trio.pass(8000)
  trio.network.mendAll()
  await trio.until(() => servingIds(trio).length === 3)
  const client = trio.connect(3, sessionId, exists(1, '/'))
  await trio.pass(500)
  expect(client.replies.map(({ err }) => err)).toEqual([ErrorCode.OK])
})

function clusterIdOf(trio: ThreeVoterEnsemble, id: number): string {
  return Buffer.from(trio.node(id).disk.disk.readFile(`${DATA}/historyId`)).toString()
}

test('a new disk stores the id of the history with its epoch, and a leader without one takes it from a follower that is behind', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', 'leader.silenceLimitMs': '0' })
  await trio.openSession(2, 40_000)
  await trio.pass(500)
  const historyId = clusterIdOf(trio, 3)
  trio.network.cut(serverAddress(3), serverAddress(1))
  await trio.openSession(2, 40_000)
  empty(trio, 2)
  // The leader cannot commit without this disk, so it needs an approval.
  trio.node(2).putFile('/data', '/data/initialize', '')
  trio.node(2).start()
  const { disk } = trio.node(2).disk
  await trio.until(() => disk.exists(`${DATA}/currentEpoch`) && epochOf(trio, 2) > 0)
  trio.network.cut(serverAddress(3), serverAddress(2))
  trio.node(3).crash()
  await trio.pass(100)
  expect(clusterIdOf(trio, 2)).toBe(historyId)
  // A server that has had only Apache's leaders has no id.
  trio.node(2).killProcess()
  const withoutId = disk.clone()
  for (const file of ['diskRecord', 'historyId']) withoutId.remove(`${DATA}/${file}`)
  trio.node(2).replaceDisk(withoutId)
  trio.node(2).start()

  await trio.until(() => trio.node(2).server?.mode === 'leader')
  expect(clusterIdOf(trio, 2)).toBe(historyId)
})

test.each(['a commit without it', 'an approval'])(
  'an idle leader gives an emptied member its data only after %s (rule commit-before-sync)',
  async (cause) => {
    const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', 'leader.silenceLimitMs': '0' })
    await trio.openSession(2, 40_000)
    await trio.pass(500)
    trio.network.cut(serverAddress(3), serverAddress(1))
    empty(trio, 2)
    trio.node(2).start()
    await trio.pass(2000)
    expect(epochOf(trio, 2)).toBe(0)

    if (cause === 'an approval') trio.node(2).disk.disk.writeFile('/data/initialize', new Uint8Array())
    else trio.network.mendAll()
    await trio.pass(4000)
    expect([epochOf(trio, 2), servingIds(trio).includes(2)]).toEqual([1, true])
  },
)

test('an emptied member takes the place of a follower whose disk hangs', async () => {
  const trio = await trioWithHistory()
  Object.assign(trio.node(1).disk.pace, { syncMinMs: 1e6, syncMaxMs: 1e6 })
  empty(trio, 2)
  trio.node(2).start()
  await trio.pass(4000)
  await trio.openSession(2)
  expect(epochOf(trio, 2)).toBe(1)
})

/** Server 3 has the data and no quorum. Server 2 is emptied, and no synchronisation of server 1 will end. Both are down. */
async function trioWithStuckFollower(): Promise<ThreeVoterEnsemble> {
  const trio = await trioWithHistory()
  const logFlushed = Reflect.get(Learner.prototype, 'logFlushed')
  const spy = vi.spyOn(Learner.prototype, 'logFlushed').mockImplementation(function (this: Learner) {
    if (this['options'].currentEpoch === 0) logFlushed.call(this)
  })
  onTestFinished(() => spy.mockRestore())
  trio.node(1).killProcess()
  empty(trio, 2)
  await trio.until(() => servingIds(trio).length === 0)
  return trio
}

test('an emptied member takes the place of a follower that cannot synchronise, although that follower connects first', async () => {
  const trio = await trioWithStuckFollower()
  trio.network.delay(serverAddress(2), serverAddress(3), 40)
  trio.node(2).start()
  await trio.pass(1000)
  trio.node(1).start()
  await trio.pass(2000)
  expect(servingIds(trio)).toEqual([2, 3])
})

test.each(['a restart of that follower', 'an approval', 'initLimit'])(
  "an emptied member that comes during another follower's endless synchronisation waits for %s",
  async (cause) => {
    const trio = await trioWithStuckFollower()
    trio.node(1).start()
    await trio.pass(1000)
    trio.node(2).start()
    await trio.pass(3000)
    expect(trio.node(3).view?.ensemble?.waitingFor).toMatch(/^server 1, .* or restart .* create the file \/data\/initialize$/)

    if (cause === 'an approval') trio.node(3).disk.disk.writeFile('/data/initialize', new Uint8Array())
    else if (cause === 'initLimit') await trio.pass(18_000)
    else {
      trio.node(1).killProcess()
      trio.node(1).start()
    }
    await trio.pass(4000)
    expect(servingIds(trio)).toEqual([2, 3])
  },
)
