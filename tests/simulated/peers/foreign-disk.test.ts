// Tests a member with the disk of another installation, under a leader that counts every disk, like Apache's.

import { Op, PeerState, QuorumPacketType, utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { type Answer, EPOCH, FakePeers, intBytes, isOf, lead, transaction } from './fake-peers.ts'

/** Server 2 looks for a leader and is ahead of all others. Server 1 answers only if `isOneThere`. */
function proposeTwo(isOneThere: boolean): Answer {
  return (peerId, { electionEpoch }) =>
    peerId === 2 || isOneThere
      ? { state: PeerState.looking, leader: 2, zxid: 5 * EPOCH, electionEpoch, peerEpoch: 5, config: null }
      : null
}

const ALONE = { name: 'served-alone', text: '' }
const ANOTHER = { name: 'memberId', text: '2\n' }
const OWN = { name: 'memberId', text: '3\n' }

test.each([
  ['that a standalone server has used is not counted while a voter is silent', ALONE, false, -1],
  ['from another member is not counted while a voter is silent', ANOTHER, false, -1],
  ['from another member counts once all voters have answered', ANOTHER, true, EPOCH + 1],
  ['that belongs to this member counts', OWN, false, EPOCH + 1],
])('a disk %s', async (_title, recordEvent, isOneThere, zxid) => {
  const peers = new FakePeers()
  const first = await lead(peers, 1)
  await peers.until(() => first.has(QuorumPacketType.ack))
  first.send([QuorumPacketType.upToDate, -1])
  await peers.until(() => peers.says('FOLLOWING in epoch'))
  first.send([QuorumPacketType.proposal, EPOCH + 1, transaction(EPOCH + 1, Op.error, (out) => out.writeInt(-101))])
  await peers.until(() => first.received.some((packet) => packet.type === QuorumPacketType.ack && packet.zxid > EPOCH))

  peers.node.killProcess()
  peers.node.disk.disk.writeFile(`/data/version-2/${recordEvent.name}`, utf8Bytes(recordEvent.text))
  peers.answer = proposeTwo(isOneThere)
  const links = peers.accepted.length
  peers.node.start()
  await peers.until(() => peers.accepted.length > links)
  const link = peers.accepted.at(-1)
  link?.send([QuorumPacketType.leaderInfo, 6 * EPOCH, intBytes(0x10000)])
  await peers.until(() => link?.has(QuorumPacketType.ackEpoch) === true)
  expect(link?.received.find(isOf(QuorumPacketType.ackEpoch))?.zxid).toBe(zxid)
})
