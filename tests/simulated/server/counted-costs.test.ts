// The calls that a write and a failover cost. Each wakes a thread or takes a turn, so these counts decide the latency.

import { MemoryFile } from '@tskeeper/storage/disk/memory-file'
import { expect, test, vi } from 'vitest'
import { VirtualSocket } from '../../../packages/simulator/src/world/virtual-socket.ts'
import { create, type RawClient } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const SETTINGS = { tickTime: '2000', preAllocSize: '1024' }
const SESSION_MS = 30_000

async function write(trio: ThreeVoterEnsemble, client: RawClient): Promise<void> {
  const xid = client.replies.length + 1
  client.send(create(xid, `/${xid}`))
  await trio.until(() => client.replies.length === xid)
}

/** Counts the calls of all members and the client. */
async function costOf(trio: ThreeVoterEnsemble, work: () => Promise<void>) {
  const spies = (method: 'beginCall' | 'beginSync') => trio.nodes.map(({ disk }) => vi.spyOn(disk.disk, method))
  const calls = spies('beginCall')
  const syncs = spies('beginSync')
  const durableWrites = vi.spyOn(MemoryFile.prototype, 'writeDurably')
  const socketWrites = vi.spyOn(VirtualSocket.prototype, 'write')
  await work()
  const count = (...all: { mock: { calls: unknown[] } }[]) => all.reduce((sum, { mock }) => sum + mock.calls.length, 0)
  // The simulator splits a durable write into a call and a sync.
  const cost = {
    trips: count(...calls, ...syncs) - count(durableWrites),
    syncs: count(...syncs),
    socketWrites: count(socketWrites),
  }
  vi.restoreAllMocks()
  return cost
}

test.each([
  ['the leader', 1, { trips: 3, syncs: 3, socketWrites: 8 }],
  ['a follower', 1, { trips: 3, syncs: 3, socketWrites: 9 }],
  ['the leader', 5, { trips: 6, syncs: 3, socketWrites: 8 }],
])('a write at %s with syncs of %i ms costs %o', async (where, syncMs, expected) => {
  const trio = await ThreeVoterEnsemble.start(SETTINGS)
  trio.slowDown(syncMs)
  const { old: client } = await trio.openSession(where === 'the leader' ? trio.leaderId : trio.followerIds[0], SESSION_MS)
  const costs = []
  for (let round = 0; round < 21; round++) costs.push(await costOf(trio, () => write(trio, client).then(() => trio.pass(2))))
  // The median leaves out heartbeats and the start of the log.
  expect(costs.sort((a, b) => a.trips + a.socketWrites - b.trips - b.socketWrites)[10]).toEqual(expected)
})

test('a failover and its first write take few calls, also with many logs', async () => {
  const logCount = 10
  const CALL_MS = 20
  const trio = await ThreeVoterEnsemble.start({ ...SETTINGS, txnLogSizeLimitInKb: '1' })
  const { old: client } = await trio.openSession(trio.followerIds[0], SESSION_MS)
  for (let round = 0; round < logCount; round++) await write(trio, client)
  // The marks from memory must not reach back to those logs.
  client.send(...Array.from({ length: 40 }, (_, index) => create(logCount + 1 + index, `/more${index}`)))
  await trio.pass(3000)
  for (const { disk } of trio.nodes) {
    disk.disk.scheduleCall = (done) => trio.world.after(CALL_MS, () => disk['machine'].deliver(disk['machine'].incarnation, done))
    disk.disk.scheduleSync = disk.disk.scheduleCall
  }
  const startMs = trio.world.nowMs
  const cost = await costOf(trio, async () => {
    trio.node(trio.leaderId).killProcess()
    await trio.pass(5)
    await write(trio, client)
  })
  const callsInSeries = Math.floor((trio.world.nowMs - startMs) / CALL_MS)
  expect(callsInSeries).toBeLessThanOrEqual(19)
  // These include the heartbeats and file checks of the same time.
  expect(cost.trips).toBeLessThanOrEqual(90)
  expect(cost.syncs).toBeLessThanOrEqual(12)
  expect(cost.socketWrites).toBeLessThanOrEqual(28)
})
