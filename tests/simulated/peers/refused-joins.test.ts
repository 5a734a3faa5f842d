// Tests a member whose leader sends it no data. It must try again, but with pauses.

import { QuorumPacketType } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { EPOCH, FakePeers, follow, intBytes, lead, sendEpoch } from './fake-peers.ts'

/** The default of `leaderConnectDelayDuringRetryMs`. */
const LONGEST_PAUSE_MS = 100

/** A server that has accepted epoch 5 from a leader that has disappeared. */
async function promiseEpochFive(serverLine: string): Promise<FakePeers> {
  const peers = new FakePeers({}, serverLine)
  const link = await sendEpoch(peers, 5)
  await peers.until(() => link.has(QuorumPacketType.ackEpoch))
  peers.answer = follow(3)
  link.close()
  return peers
}

/** Answers all connections within this time with epoch 3, and counts them. */
async function refuse(peers: FakePeers, durationMs: number): Promise<number> {
  const told = new Set(peers.accepted)
  const before = told.size
  const untilMs = peers.world.nowMs + durationMs
  while (peers.world.nowMs < untilMs) {
    await peers.pass(1)
    for (const link of peers.accepted) {
      if (told.has(link) || link.received.length === 0) continue
      told.add(link)
      link.send([QuorumPacketType.leaderInfo, 3 * EPOCH, intBytes(0x10000)])
    }
  }
  return told.size - before
}

for (const [role, serverLine] of [
  ['a follower', ''],
  ['an observer', ':observer'],
] as const) {
  test(`${role} that has accepted a later epoch than the leader's retries with delays, and joins when a later epoch begins`, async () => {
    const peers = await promiseEpochFive(serverLine)
    const durationMs = 3000
    const count = await refuse(peers, durationMs)
    expect(peers.says("the leader's epoch 3 is less than 5")).toBe(true)
    expect(count).toBeGreaterThan(10)
    expect(count).toBeLessThan(10 + durationMs / LONGEST_PAUSE_MS)

    const link = await lead(peers, 6)
    await peers.until(() => link.has(QuorumPacketType.ack))
    link.send([QuorumPacketType.upToDate, -1])
    await peers.until(() => peers.says('in epoch 6'))
  })
}

test('a server that has lost its leader, or has failed once, tries again at once', async () => {
  const peers = new FakePeers()
  const link = await lead(peers, 1)
  await peers.until(() => link.has(QuorumPacketType.ack))
  link.send([QuorumPacketType.upToDate, -1])
  await peers.until(() => peers.says('FOLLOWING in epoch'))

  for (let tries = 0; tries < 2; tries++) {
    const count = peers.accepted.length
    peers.accepted.at(-1)?.close()
    const lostMs = peers.world.nowMs
    await peers.until(() => peers.accepted.length > count)
    expect(peers.world.nowMs - lostMs).toBeLessThan(10)
  }
})
