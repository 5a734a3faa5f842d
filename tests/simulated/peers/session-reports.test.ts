import { ByteReader, ByteWriter, Op, QuorumPacketType } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { EPOCH, FakePeers, followServer, type PeerLink } from './fake-peers.ts'

const SESSION_ID = 0x100000000000001n
const SHORT_MS = 300
const LONG_MS = 2000

function createSession(): Uint8Array {
  const out = new ByteWriter(64)
  out.writeLong(SESSION_ID)
  out.writeInt(0)
  out.writeInt(Op.createSession)
  out.writeInt(SHORT_MS)
  return out.toBytes()
}

function touch(timeoutMs: number): Uint8Array {
  const out = new ByteWriter(12)
  out.writeLong(SESSION_ID)
  out.writeInt(timeoutMs)
  return out.toBytes()
}

function proposedTypes(link: PeerLink): number[] {
  const proposals = link.received.filter(({ type }) => type === QuorumPacketType.proposal)
  return proposals.map(({ data }) => new ByteReader(data.subarray(28)).readInt())
}

/** Acknowledges all proposals, and answers each PING with the result of `reported`. */
function play(links: readonly PeerLink[], peers: FakePeers, reported: (link: PeerLink) => Uint8Array): void {
  const answeredCounts = links.map(() => 0)
  peers.world.afterEvent = () => {
    links.forEach((link, index) => {
      for (let at = answeredCounts[index] ?? 0; at < link.received.length; at++) {
        const packet = link.received[at]
        answeredCounts[index] = at + 1
        if (packet?.type === QuorumPacketType.proposal) link.send([QuorumPacketType.ack, packet.zxid])
        if (packet?.type === QuorumPacketType.ping) link.send([QuorumPacketType.ping, packet.zxid, reported(link)])
      }
    })
  }
}

test("reports from a session's previous server do not change its timeout", async () => {
  const peers = new FakePeers({ minSessionTimeout: '200' })
  const old = await followServer(peers, 1)
  const next = await followServer(peers, 2, EPOCH)
  let reports: PeerLink | null = null
  play([old, next], peers, (link) => {
    if (link !== reports) return new Uint8Array(0)
    reports = null
    return touch(SHORT_MS)
  })
  old.send([QuorumPacketType.request, -1, createSession()])
  await peers.until(() => next.has(QuorumPacketType.commit))
  next.send([QuorumPacketType.revalidate, -1, touch(LONG_MS)])
  await peers.until(() => next.has(QuorumPacketType.revalidate))

  // The session's previous server reports it once more, with the old timeout.
  reports = old
  await peers.pass(1000)

  expect(reports).toBeNull()
  // The second createSession transaction records the longer timeout.
  expect(proposedTypes(next)).toEqual([Op.createSession, Op.createSession])
  await peers.pass(1500)
  expect(proposedTypes(next)).toEqual([Op.createSession, Op.createSession, Op.closeSession])
})
