import { AckEpochZxidSentinel, SESSION_PASSWORD_LENGTH } from '@tskeeper/core'
import { ByteWriter, Op, QuorumPacketType, utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { EPOCH, FakePeers, follow, isOf, lead, type PeerLink, sendEpoch, transaction } from './fake-peers.ts'

async function observe(peers: FakePeers): Promise<PeerLink> {
  const link = await lead(peers, 1)
  await peers.until(() => link.has(QuorumPacketType.ack))
  link.send([QuorumPacketType.upToDate, -1])
  await peers.until(() => peers.says('OBSERVING in epoch'))
  return link
}

test('an observer connects after a random delay of up to observer.reconnectDelayMs', async () => {
  const peers = new FakePeers({ 'observer.reconnectDelayMs': '900' }, ':observer')
  const decidedMs = new Promise<number>((resolve) => {
    peers.answer = (peerId, heard) => {
      resolve(peers.world.nowMs)
      return { state: peerId === 2 ? 2 : 1, leader: 2, zxid: 0, electionEpoch: heard.electionEpoch, peerEpoch: 1, config: null }
    }
  })
  await peers.until(() => peers.says('OBSERVING: connecting to server 2'))

  const pauseMs = peers.world.nowMs - (await decidedMs)
  expect(pauseMs).toBeGreaterThan(50)
  expect(pauseMs).toBeLessThan(950)
})

test('an observer without a log that becomes a voter votes and continues with the data on its disk', async () => {
  const peers = new FakePeers({ reconfigEnabled: 'true', syncEnabled: 'false' }, ':observer')
  const link = await observe(peers)
  const config = [1, 2, 3].map((id) => `server.${id}=${serverAddress(id)}:2888:3888:participant`)
  const reconfig = transaction(EPOCH + 2, Op.reconfig, (out) => {
    out.writeString('/zookeeper/config')
    out.writeBuffer(utf8Bytes([...config, 'version=100000002'].join('\n')))
    out.writeInt(-1)
  })
  const activation = new ByteWriter(64)
  activation.writeNumber(2)
  activation.writeBytes(reconfig)
  link.send(
    [QuorumPacketType.inform, EPOCH + 1, transaction(EPOCH + 1, Op.error, (out) => out.writeInt(-101))],
    [QuorumPacketType.informAndActivate, EPOCH + 2, activation.toBytes()],
  )
  await peers.until(
    () => peers.accepted.length === 2 && peers.accepted.slice(1).some((link) => link.has(QuorumPacketType.followerInfo)),
  )

  peers.accepted[1]?.send([QuorumPacketType.leaderInfo, 2 * EPOCH, Uint8Array.of(0, 1, 0, 0)])

  await peers.until(() => peers.accepted.slice(1).some((link) => link.has(QuorumPacketType.ackEpoch)))
  expect(peers.accepted[1]?.received.find(isOf(QuorumPacketType.ackEpoch))?.zxid).toBe(AckEpochZxidSentinel.wantsRoot)
})

test('an observer without a log that learns in an election that it is a voter leaves no gap in its log', async () => {
  const peers = new FakePeers({ reconfigEnabled: 'true', syncEnabled: 'false' }, ':observer')
  const first = await observe(peers)
  first.send([QuorumPacketType.inform, EPOCH + 1, transaction(EPOCH + 1, Op.error, (out) => out.writeInt(-101))])
  await peers.pass(50)
  const members = [1, 2, 3].map((id) => `server.${id}=${serverAddress(id)}:2888:3888:participant`)
  const config = [...members, 'version=100000002'].join('\n')
  peers.answer = (peerId, heard) => {
    const vote = follow(1)(peerId, heard)
    return vote && { ...vote, config }
  }
  first.close()
  await peers.until(() => peers.says('FOLLOWING: connecting'))

  const second = await sendEpoch(peers, 2)
  await peers.until(() => second.has(QuorumPacketType.ackEpoch))

  expect(second.received.find(isOf(QuorumPacketType.ackEpoch))?.zxid).toBe(AckEpochZxidSentinel.wantsRoot)
})

test('an observer without a log that becomes a voter does not outvote a complete disk with the epoch that it has observed', async () => {
  const peers = new FakePeers({ reconfigEnabled: 'true', syncEnabled: 'false' }, ':observer')
  const zxid = 2 * EPOCH + 1
  const members = [1, 2, 3].map((id) => `server.${id}=${serverAddress(id)}:2888:3888:participant`)
  const config = [...members, 'version=200000001'].join('\n')
  const link = await sendEpoch(peers, 3)
  await peers.until(() => link.has(QuorumPacketType.ackEpoch))
  link.send(
    [QuorumPacketType.diff, zxid],
    [QuorumPacketType.inform, zxid, transaction(zxid, Op.error, (out) => out.writeInt(-101))],
    [QuorumPacketType.newLeader, 3 * EPOCH],
  )
  await peers.until(() => link.has(QuorumPacketType.ack))
  // Server 1 has the transaction, but has not joined epoch 3. It supports the server if that has the better vote.
  peers.answer = (peerId, heard) => {
    if (peerId === 2) return null
    return heard.peerEpoch > 2 ? heard : { ...heard, state: 0, leader: 1, zxid, peerEpoch: 2, config }
  }

  link.close()
  await peers.until(() => peers.says('LEADING') || peers.says('FOLLOWING: connecting to server 1'))

  expect(peers.says('LEADING')).toBe(false)
})

test('an observer without a log stores the history before it acknowledges NEWLEADER as a voter of the next configuration', async () => {
  const peers = new FakePeers({ reconfigEnabled: 'true', syncEnabled: 'false' }, ':observer')
  const zxid = 2 * EPOCH + 1
  const members = [1, 2, 3].map((id) => `server.${id}=${serverAddress(id)}:2888:3888:participant`)
  const link = await sendEpoch(peers, 3)
  await peers.until(() => link.has(QuorumPacketType.ackEpoch))

  link.send(
    [QuorumPacketType.diff, zxid],
    [QuorumPacketType.inform, zxid, transaction(zxid, Op.error, (out) => out.writeInt(-101))],
    [QuorumPacketType.newLeader, 3 * EPOCH, utf8Bytes([...members, 'version=200000001'].join('\n'))],
  )

  await peers.until(() => link.has(QuorumPacketType.ack))
  expect(peers.node.disk.disk.lookAfterCrash().list('/data/version-2')).toContain('snapshot.200000001')
})

test("an observer's local sessions end with its role, and are not reported afterwards", async () => {
  const peers = new FakePeers({ localSessionsEnabled: 'true' }, ':observer')
  const link = await observe(peers)
  const connect = new ByteWriter(64)
  connect.writeInt(44)
  connect.writeInt(0)
  connect.writeNumber(0)
  connect.writeInt(300)
  connect.writeLong(0n)
  connect.writeBuffer(new Uint8Array(SESSION_PASSWORD_LENGTH))
  let isAnswered = false
  let isClosed = false
  const closed = (): void => {
    isClosed = true
  }
  const handler = { onData: () => (isAnswered = true), onDrain(): void {}, onEnd: closed, onClose: closed }
  const options = { host: serverAddress(3), port: CLIENT_PORT, timeoutMs: 1000, noDelay: true, keepAlive: false }
  peers.network.of(peers.peer(1)).connect(options, handler, (_error, connection) => {
    const bytes = connect.toBytes()
    connection?.write(bytes, bytes.length)
  })
  await peers.until(() => isAnswered)

  peers.answer = () => null
  link.close()
  await peers.until(() => isClosed)
  await peers.pass(2000)

  expect(peers.lines.filter((line) => line.startsWith('Expiring'))).toEqual([])
})
