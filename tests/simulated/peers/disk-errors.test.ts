// Tests a member whose disk refuses a write that its role needs. It must end with the reason, and must not acknowledge anything
// that is not on the disk.

import { Op, QuorumPacketType } from '@tskeeper/protocol/server'
import { DiskIntegrityMonitor } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, RawClient } from '../raw-client.ts'
import { agree, EPOCH, FakePeers, follow, lead, learnerInfo, sendEpoch, transaction } from './fake-peers.ts'

const ARRIVAL_MS = 5
/** The server is a quorum by itself. */
const LEADS_ALONE = { 'group.1': '1:2:3', 'weight.1': '0', 'weight.2': '0', 'weight.3': '1' }

function breakFile(peers: FakePeers, pathPart: string): void {
  peers.node.disk.disk.failNext({ operation: 'write', code: 'EIO', pathPart })
}

async function untilEnded(peers: FakePeers): Promise<void> {
  await peers.until(() => !peers.node.machine.isUp)
  expect(peers.node.exitError).toMatchObject({ code: 'EIO' })
  expect(peers.says('Severe unrecoverable error')).toBe(true)
}

test('a follower that cannot store its accepted epoch exits without promising it', async () => {
  const peers = new FakePeers()
  peers.answer = follow(1)
  await peers.until(() => peers.accepted.length > 0)
  breakFile(peers, 'acceptedEpoch')
  const link = await sendEpoch(peers, 1)
  await untilEnded(peers)
  expect(link.has(QuorumPacketType.ackEpoch)).toBe(false)
})

test('a follower that cannot store its current epoch exits without acknowledging NEWLEADER', async () => {
  const peers = new FakePeers()
  peers.answer = follow(1)
  await peers.until(() => peers.accepted.length > 0)
  breakFile(peers, 'currentEpoch')
  const link = await lead(peers, 1)
  await untilEnded(peers)
  expect(link.has(QuorumPacketType.ack)).toBe(false)
})

for (const file of ['acceptedEpoch', 'currentEpoch']) {
  test(`a leader that cannot write its ${file} exits without announcing the epoch`, async () => {
    const peers = new FakePeers()
    peers.answer = agree
    await peers.until(() => peers.says('LEADING: waiting for learners'))
    breakFile(peers, file)
    const link = await peers.connect(1)
    link.send([QuorumPacketType.followerInfo, 0, learnerInfo(1)])
    await peers.pass(ARRIVAL_MS)
    link.send([QuorumPacketType.ackEpoch, 0, Uint8Array.of(0, 0, 0, 0)])
    await untilEnded(peers)
    expect(link.has(file === 'acceptedEpoch' ? QuorumPacketType.leaderInfo : QuorumPacketType.newLeader)).toBe(false)
  })
}

test('a leader that is a quorum by itself does not adopt an epoch that it could not store, and can restart', async () => {
  const peers = new FakePeers(LEADS_ALONE)
  await peers.until(() => peers.says('LOOKING'))
  breakFile(peers, 'acceptedEpoch')
  await untilEnded(peers)

  peers.node.start()
  await peers.until(() => peers.node.exitError !== null || peers.says('LEADING in epoch 1'))
  expect(peers.node.exitError).toBe(null)
})

test('a leader that cannot remove the file that approves new disks exits without serving', async () => {
  const peers = new FakePeers({ ...LEADS_ALONE, tickTime: '2000' })
  await peers.until(() => peers.says('LOOKING'))
  peers.node.disk.disk.writeFile('/data/initialize', new Uint8Array(0))
  // The server polls for the file while it stores its epochs.
  Object.assign(peers.node.disk.pace, { syncMinMs: 1500, syncMaxMs: 1500 })
  peers.node.disk.disk.failNext({ operation: 'remove', code: 'EIO', pathPart: 'initialize' })
  await untilEnded(peers)
  expect(peers.says('LEADING in epoch')).toBe(false)
})

test('a member that cannot read its files when a role begins exits with the reason', async () => {
  const peers = new FakePeers()
  await peers.until(() => peers.says('LOOKING'))
  await peers.world.runUntil(peers.world.nowMs + 100)
  // Only a member that knows of no snapshot looks for one.
  onTestFinished(patchMethod(DiskIntegrityMonitor, 'snapshot', () => () => null))
  peers.node.disk.disk.failNext({ operation: 'list', code: 'EIO' })
  peers.answer = follow(1)
  await untilEnded(peers)
  expect(peers.says('FOLLOWING')).toBe(false)
})

test('a member that cannot store a newer configuration during an election exits with the reason', async () => {
  const peers = new FakePeers({ reconfigEnabled: 'true' }, ';2181', true)
  await peers.until(() => peers.says('LOOKING'))
  breakFile(peers, 'zoo.cfg.dynamic')
  breakFile(peers, 'membership.json')
  const config = [1, 2, 3, 4].map((id) => `server.${id}=${serverAddress(id)}:2888:3888:participant;2181`).join('\n')
  peers.answer = (_peerId, heard) => ({ ...heard, config: `${config}\nversion=500000001` })
  await untilEnded(peers)
})

for (const after of [0, 1]) {
  test(`a leader that cannot list its ${after === 0 ? 'snapshots' : 'logs'} synchronises a learner from memory and keeps leading`, async () => {
    const peers = new FakePeers(LEADS_ALONE)
    await peers.until(() => peers.says('LEADING in epoch 1'))
    const client = new RawClient(peers.network, peers.peer(1), 3, 0n, [create(1, '/a')])
    await peers.until(() => client.replies.length > 0)

    peers.node.disk.disk.failNext({ operation: 'list', code: 'EIO', after })
    const link = await peers.connect(1)
    link.send([QuorumPacketType.followerInfo, 0, learnerInfo(1)])
    await peers.until(() => link.has(QuorumPacketType.leaderInfo))
    link.send([QuorumPacketType.ackEpoch, 0, Uint8Array.of(0, 0, 0, 0)])
    await peers.until(() => link.has(QuorumPacketType.snap))
    expect(peers.says('The log cannot be read for a learner')).toBe(true)
    expect(peers.node.server?.mode).toBe('leader')
  })
}

test('a member reports a failed log sync during shutdown', async () => {
  const peers = new FakePeers({ forceSync: 'yes' })
  const link = await lead(peers, 1)
  await peers.until(() => link.has(QuorumPacketType.ack))
  link.send([QuorumPacketType.upToDate, -1])
  await peers.until(() => peers.says('FOLLOWING in epoch'))
  link.send([QuorumPacketType.proposal, EPOCH + 1, transaction(EPOCH + 1, Op.error, (out) => out.writeInt(-101))])
  await peers.until(() => link.received.some(({ type, zxid }) => type === QuorumPacketType.ack && zxid > EPOCH))

  peers.node.disk.disk.failNext({ operation: 'sync', code: 'EIO', pathPart: 'log.' })
  peers.node.stop()

  await peers.until(() => !peers.node.machine.isUp)
  expect(peers.node.exitError).toMatchObject({ code: 'EIO' })
  expect(peers.says('The transaction log could not be closed')).toBe(true)
})

test('an approved winner without data has a snapshot before it stores its current epoch', async () => {
  const peers = new FakePeers({ ...LEADS_ALONE, 'db.autocreate': 'false' })
  const { disk } = peers.node.disk
  const hasSnapshot = () => disk.exists('/data/version-2/snapshot.0')
  await peers.until(() => peers.says('LOOKING'))
  expect(hasSnapshot()).toBe(false)
  disk.writeFile('/data/initialize', new Uint8Array(0))
  breakFile(peers, 'currentEpoch')
  await untilEnded(peers)
  expect(hasSnapshot()).toBe(true)
})
