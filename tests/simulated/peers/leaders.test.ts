// Tests a leader's settings for the wait for a quorum and for clients.

import { ErrorCode, QuorumPacketType } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, RawClient } from '../raw-client.ts'
import { agree, FakePeers, followServer } from './fake-peers.ts'

const SERVER_ID = 3
const WAIT_MS = 300
const ARRIVAL_MS = 5

/** A server that has just won the election and has no followers yet. */
async function elect(settings: Readonly<Record<string, string>>): Promise<FakePeers> {
  const peers = new FakePeers(settings)
  peers.answer = agree
  await peers.until(() => peers.says('LEADING: waiting for learners'))
  peers.answer = () => null
  return peers
}

async function lookAgain(peers: FakePeers): Promise<void> {
  peers.notify(1, { state: 0, leader: 1, zxid: 0, electionEpoch: 1, peerEpoch: 0, config: null })
  await peers.pass(ARRIVAL_MS)
}

/** The answer to `mntr`. */
async function monitor(peers: FakePeers): Promise<string> {
  const options = { host: serverAddress(SERVER_ID), port: CLIENT_PORT, timeoutMs: 1000, noDelay: true, keepAlive: false }
  let text = ''
  let isOver = false
  const end = (): void => {
    isOver = true
  }
  const handler = {
    onData: (bytes: Uint8Array, _view: DataView, length: number): void => {
      text += new TextDecoder().decode(bytes.subarray(0, length))
    },
    onDrain: (): void => {},
    onEnd: end,
    onClose: end,
  }
  peers.network.of(peers.peer(1)).connect(options, handler, (error, connection) => {
    if (error !== null) throw error
    const word = new TextEncoder().encode('mntr')
    connection?.write(word, word.length)
  })
  await peers.until(() => isOver)
  return text
}

test('a leader whose voter starts a new election waits for leader.maxTimeToWaitForEpoch, and then gives up', async () => {
  const peers = await elect({ 'leader.maxTimeToWaitForEpoch': String(WAIT_MS), '4lw.commands.whitelist': 'mntr' })
  await lookAgain(peers)
  await peers.pass(WAIT_MS)
  // No message has arrived since.
  expect(peers.says('LEADING is over')).toBe(false)

  await lookAgain(peers)
  expect(peers.says('LEADING is over: server 1 looks for another leader')).toBe(true)

  // The server shows the value as soon as it serves.
  peers.lines.length = 0
  await followServer(peers, 1)
  expect(await monitor(peers)).toContain('zk_quit_leading_due_to_disloyal_voter\t1\n')
})

test('without leader.maxTimeToWaitForEpoch, a leader waits for a quorum until initLimit expires', async () => {
  const peers = await elect({})
  await peers.pass(2 * WAIT_MS)
  await lookAgain(peers)
  expect(peers.says('LEADING is over')).toBe(false)
  await peers.until(() => peers.says('LEADING is over: no quorum'))
})

test('a leader whose epoch is decided does not give up when a voter starts a new election', async () => {
  const peers = new FakePeers({ 'leader.maxTimeToWaitForEpoch': '0' })
  await followServer(peers, 1)
  peers.answer = () => null
  await lookAgain(peers)
  expect(peers.says('LEADING is over')).toBe(false)
})

test('a leader with leaderServes=no accepts no clients', async () => {
  const peers = new FakePeers({ leaderServes: 'no' })
  const link = await followServer(peers, 1)
  expect(peers.node.server?.mode).toBe('leader')

  const refused = new RawClient(peers.network, peers.peer(1), SERVER_ID, 0n, [create(1, '/a')])
  await peers.until(() => refused.isClosed)
  expect(refused.sessionId).toBeNull()
  expect(link.received.some(({ type }) => type === QuorumPacketType.proposal)).toBe(false)
})

test('a leader accepts clients by default', async () => {
  const peers = new FakePeers()
  const link = await followServer(peers, 1)
  peers.world.afterEvent = () => {
    const last = link.received.at(-1)
    if (last?.type === QuorumPacketType.proposal) link.send([QuorumPacketType.ack, last.zxid])
  }
  const client = new RawClient(peers.network, peers.peer(1), SERVER_ID, 0n, [create(1, '/a')])
  await peers.until(() => client.replies.length === 1)
  expect(client.replies).toEqual([{ xid: 1, err: ErrorCode.OK, path: '/a' }])
})
