// Tests a follower that receives the leader's whole tree.

import { beginSnapshot, Database } from '@tskeeper/core'
import { ByteWriter, Op, QuorumPacketType, SNAPSHOT_SIGNATURE } from '@tskeeper/protocol/server'
import { Replica } from '@tskeeper/server/internals'
import { expect, onTestFinished, test, vi } from 'vitest'
import { shrinkSchedulerLimits } from '../../../packages/simulator/src/run/small-limits.ts'
import { agree, EPOCH, FakePeers, intBytes, lead, learnerInfo, sendEpoch, transaction } from './fake-peers.ts'

/** An empty tree without sessions, in the format of the link. */
function emptyTree(): Uint8Array {
  const database = new Database({
    hashSeed: 1,
    isDigestEnabled: true,
    areExtendedTypesEnabled: true,
    hasOldTtlNodes: false,
  })
  database.createReservedNodes()
  const out = new ByteWriter(1024)
  out.writeInt(0)
  out.writeInt(0)
  const source = beginSnapshot(database)
  while (!source.writeNodes(out, 1024));
  out.writeString('/')
  out.writeString(SNAPSHOT_SIGNATURE)
  return out.toBytes()
}

test('a follower that joins by a snapshot after a restart that replayed its log writes one snapshot, not two', async () => {
  const peers = new FakePeers()
  const first = await lead(peers, 1)
  await peers.until(() => first.has(QuorumPacketType.ack))
  first.send([QuorumPacketType.upToDate, -1])
  const bytes = transaction(EPOCH + 1, Op.error, (out) => out.writeInt(-101))
  first.send([QuorumPacketType.proposal, EPOCH + 1, bytes], [QuorumPacketType.commit, EPOCH + 1])
  await peers.until(() => first.received.some(({ type, zxid }) => type === QuorumPacketType.ack && zxid > EPOCH))
  peers.node.crash()
  await peers.until(() => first.isClosed)
  peers.lines.length = 0

  peers.node.start()
  const second = await sendEpoch(peers, 2)
  await peers.until(() => second.has(QuorumPacketType.ackEpoch))
  second.send([QuorumPacketType.snap, EPOCH + 1000])
  second.sendRaw(emptyTree())
  second.send([QuorumPacketType.newLeader, 2 * EPOCH, new Uint8Array(0)])
  await peers.until(() => second.has(QuorumPacketType.ack))
  second.send([QuorumPacketType.upToDate, -1])
  await peers.until(() => peers.says('FOLLOWING in epoch 2'))
  await peers.pass(1000)

  expect(peers.lines.filter((line) => line.startsWith('Snapshotting:'))).toHaveLength(1)
})

test('a follower that has dropped its tree for a snapshot reloads it if the transfer is interrupted', async () => {
  const yieldedLeadership = vi.spyOn(Replica.prototype, 'freeMemoryForTree')
  onTestFinished(() => yieldedLeadership.mockRestore())
  const peers = new FakePeers()
  onTestFinished(shrinkSchedulerLimits(peers.world))
  const first = await lead(peers, 1)
  await peers.until(() => first.has(QuorumPacketType.ack))
  first.send([QuorumPacketType.upToDate, -1])
  const bytes = transaction(EPOCH + 1, Op.createSession, (out) => out.writeInt(30_000))
  first.send([QuorumPacketType.proposal, EPOCH + 1, bytes], [QuorumPacketType.commit, EPOCH + 1])
  await peers.until(() => first.isClosed)

  const second = await sendEpoch(peers, 2)
  await peers.until(() => second.has(QuorumPacketType.ackEpoch))
  second.send([QuorumPacketType.snap, EPOCH + 1000])
  second.sendRaw(emptyTree().subarray(0, 100))
  await peers.until(() => yieldedLeadership.mock.calls.length > 0)
  const replica = yieldedLeadership.mock.contexts[0] as Replica
  expect([replica.database.sessions.size, replica.database.lastZxid]).toEqual([0, EPOCH + 1])

  await peers.until(() => second.isClosed)
  const third = await sendEpoch(peers, 3)
  await peers.until(() => third.has(QuorumPacketType.ackEpoch))
  expect([replica.database.sessions.size, replica.database.lastZxid]).toEqual([1, EPOCH + 1])
})

test.each(['follows', 'leads'])(
  'a member that loses its leader after storing a snapshot compares digests and resumes watches when it next %s',
  async (role) => {
    const replaced = vi.spyOn(Replica.prototype, 'replaceDatabase')
    onTestFinished(() => replaced.mockRestore())
    const peers = new FakePeers()
    const first = await sendEpoch(peers, 1)
    await peers.until(() => first.has(QuorumPacketType.ackEpoch))
    first.send([QuorumPacketType.snap, EPOCH + 1000])
    first.sendRaw(emptyTree())
    first.send([QuorumPacketType.newLeader, EPOCH, new Uint8Array(0)])
    await peers.until(() => first.has(QuorumPacketType.ack))
    if (role === 'leads') peers.answer = agree
    first.close()

    if (role === 'follows') {
      const second = await lead(peers, 2)
      await peers.until(() => second.has(QuorumPacketType.ack))
      second.send([QuorumPacketType.upToDate, -1])
    } else {
      await peers.until(() => peers.says('LEADING: waiting for learners'))
      const second = await peers.connect(1)
      second.send([QuorumPacketType.followerInfo, EPOCH, learnerInfo(1)])
      await peers.until(() => second.has(QuorumPacketType.leaderInfo))
      second.send([QuorumPacketType.ackEpoch, EPOCH + 1000, intBytes(1)])
      await peers.until(() => second.has(QuorumPacketType.newLeader))
      second.send([QuorumPacketType.ack, 2 * EPOCH])
    }
    await peers.until(() => peers.says('ING in epoch 2'))

    expect((replaced.mock.contexts[0] as Replica).database.exactAfter).toBe(EPOCH + 1000)
  },
)
