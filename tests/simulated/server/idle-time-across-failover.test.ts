// When the session of a silent client ends, across failovers. Names begin with the rule of models/sessions.pml that they test.

import { hexText } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { exists, RawClient } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const TIMEOUT_MS = 9000
const SETTINGS = { tickTime: '500' }
const STALL_MS = 1500

async function stall(ensemble: ThreeVoterEnsemble) {
  const { leaderId } = ensemble
  ensemble.node(leaderId).machine.pause()
  await ensemble.pass(STALL_MS)
  ensemble.node(leaderId).machine.resume()
  expect(ensemble.leaderId).not.toBe(leaderId)
}

function isExpired({ log }: ThreeVoterEnsemble, sessionId: bigint) {
  return log.some((line) => line.startsWith(`Expiring session ${hexText(sessionId)}`))
}

async function timeLeft(ensemble: ThreeVoterEnsemble, sessionId: bigint) {
  const fromMs = ensemble.world.nowMs
  await ensemble.until(() => isExpired(ensemble, sessionId))
  return ensemble.world.nowMs - fromMs
}

function cutOff({ network, nodes }: ThreeVoterEnsemble, serverId: number) {
  for (const { id } of nodes) {
    network.cut(serverAddress(id), serverAddress(serverId))
    network.cut(serverAddress(serverId), serverAddress(id))
  }
}

test.each([1, 2, 3, 4])(
  'carry-silence: a silent session on member %d ends although no leader lasts for its timeout',
  async (id) => {
    const ensemble = await ThreeVoterEnsemble.start(SETTINGS, 1)
    await ensemble.pass(2000)
    const { sessionId } = await ensemble.openSession(id, TIMEOUT_MS)
    for (let count = 0; count < 3; count++) {
      await ensemble.pass(2000)
      await stall(ensemble)
    }
    // The ensemble has served for less than the timeout, although more time has passed.
    expect(isExpired(ensemble, sessionId)).toBe(false)
    expect(await timeLeft(ensemble, sessionId)).toBeLessThan(TIMEOUT_MS / 2)
  },
)

test('only-last-member: the member that a session has left proves nothing, so a restart of the next one costs a full timeout', async () => {
  const ensemble = await ThreeVoterEnsemble.start(SETTINGS)
  const [from, to] = ensemble.followerIds
  const { sessionId } = await ensemble.openSession(from, TIMEOUT_MS)
  await ensemble.pass(6000)
  const moved = new RawClient(ensemble.network, ensemble.machine, to, sessionId, [], TIMEOUT_MS)
  await ensemble.until(() => moved.sessionId === sessionId)
  ensemble.node(to).crash()
  ensemble.node(to).start()
  await ensemble.pass(5000)
  await stall(ensemble)
  expect(await timeLeft(ensemble, sessionId)).toBeGreaterThan(TIMEOUT_MS)
})

test('forget-when-unlogged: a member proves nothing about sessions from before a leader that logged no resumptions', async () => {
  const ensemble = await ThreeVoterEnsemble.start(SETTINGS, 0, 0, { 3: { keepConnections: 'false' } })
  expect(ensemble.leaderId).toBe(3)
  const { sessionId } = await ensemble.openSession(1, TIMEOUT_MS)
  await stall(ensemble)
  await ensemble.pass(6000)
  // Server 3 misses a write, so it does not lead again.
  ensemble.node(3).crash()
  await ensemble.openSession(1)
  ensemble.node(2).crash()
  ensemble.node(3).start()
  await ensemble.until(() => ensemble.leaderId === 1)
  expect(await timeLeft(ensemble, sessionId)).toBeGreaterThan(TIMEOUT_MS)
})

test.each([
  ['is behind an observer master', { observerMasterPort: '2191' }, false],
  ['has never joined', {}, true],
])('a session gets its full timeout while a member %s, whose release the leader cannot know', async (_, settings, isLate) => {
  const ensemble = await ThreeVoterEnsemble.start({ ...SETTINGS, ...settings }, 1)
  if (isLate) {
    for (const node of ensemble.nodes) node.crash()
    for (const node of ensemble.nodes.slice(0, 3)) node.start()
  }
  await ensemble.pass(3000)
  const { sessionId } = await ensemble.openSession(1, TIMEOUT_MS)
  await ensemble.pass(6000)
  await stall(ensemble)
  expect(await timeLeft(ensemble, sessionId)).toBeGreaterThan(TIMEOUT_MS)
})

test('answer-within-lease, extra-third: a member that is cut off answers for a third, and the session outlasts that by its timeout', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ ...SETTINGS, syncLimit: '50' })
  const { old, sessionId } = await ensemble.openSession(1, TIMEOUT_MS)
  cutOff(ensemble, 1)
  await ensemble.pass(TIMEOUT_MS / 3 - 100)
  old.send(exists(1, '/'))
  await ensemble.pass(200)
  old.send(exists(2, '/'))
  expect(await timeLeft(ensemble, sessionId)).toBeGreaterThan(TIMEOUT_MS - 200)
  expect(old.replies.map(({ xid }) => xid)).toEqual([1])
})

test('only-unowned: a member that keeps rejoining its leader does not prolong a session', async () => {
  const ensemble = await ThreeVoterEnsemble.start(SETTINGS)
  const { sessionId } = await ensemble.openSession(1, TIMEOUT_MS)
  const dueMs = ensemble.world.nowMs + (TIMEOUT_MS * 4) / 3 + 1000
  await ensemble.pass(2000)
  while (ensemble.world.nowMs < dueMs) {
    await ensemble.followAgain(1)
    await ensemble.pass(50)
  }
  expect(isExpired(ensemble, sessionId)).toBe(true)
})

test('queued reconnects do not prolong the session of another client', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ ...SETTINGS, maxClientCnxns: '0', syncLimit: '100' })
  const [from, to] = ensemble.followerIds
  const dead = await ensemble.openSession(from, TIMEOUT_MS)
  const live = await ensemble.openSession(from, TIMEOUT_MS)
  ensemble.slowDown(7000)
  for (let count = 0; count < 180; count++) ensemble.connect(to, 0n)
  await ensemble.pass(200)
  const waiting = ensemble.connect(to, live.sessionId)
  await ensemble.pass(6500)
  expect([waiting.sessionId, waiting.isClosed]).toEqual([null, false])
  ensemble.slowDown(1)
  ensemble.node(ensemble.leaderId).crash()
  expect(await timeLeft(ensemble, dead.sessionId)).toBeLessThan((2 * TIMEOUT_MS) / 3)
})

test('the time in the connect queue of another member is not carried as silence', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ ...SETTINGS, maxClientCnxns: '0', syncLimit: '100' })
  const [from, to] = ensemble.followerIds
  const { sessionId } = await ensemble.openSession(from, TIMEOUT_MS)
  ensemble.slowDown(TIMEOUT_MS + 500)
  for (let count = 0; count < 180; count++) ensemble.connect(to, 0n)
  await ensemble.pass(200)
  const waiting = new RawClient(ensemble.network, ensemble.machine, to, sessionId, [], TIMEOUT_MS)
  await ensemble.pass(TIMEOUT_MS)
  expect([waiting.sessionId, waiting.isClosed]).toEqual([null, false])
  ensemble.slowDown(1)
  ensemble.node(ensemble.leaderId).crash()
  expect(await timeLeft(ensemble, sessionId)).toBeGreaterThan(TIMEOUT_MS)
})
