// Failovers whose exact course the test chooses. Some tests also plant a bug, to show that they would notice it.

import { LeaderTransfer } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { ForwardedRequests, ServerEndpoints, SessionHandshakeHandler, WriteBudget } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { closeSession, create, exists, type RawClient, sync } from '../raw-client.ts'
import { ARRIVAL_MS, ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

/** Allows sessions of 40 s. */
const USUAL = { tickTime: '2000' }
const LONG_TIMEOUT_MS = 30_000

function plant(...call: Parameters<typeof patchMethod>): void {
  onTestFinished(patchMethod(...call))
}

function answers({ replies }: RawClient): string[] {
  return replies.map(({ xid, err, path }) => `${xid} ${path ?? err}`)
}

function cut(ensemble: ThreeVoterEnsemble, from: number, to: number): void {
  ensemble.network.cut(serverAddress(from), serverAddress(to))
}

async function move(ensemble: ThreeVoterEnsemble, askedId: number, targetId: number | null): Promise<number | string> {
  const outcomes: (number | string)[] = []
  ensemble.node(askedId).moveLeader(targetId, (outcome) => outcomes.push(outcome instanceof Error ? outcome.message : outcome))
  await ensemble.until(() => outcomes.length > 0)
  return outcomes.at(0) as number | string
}

test('requests that the killed leader has logged, lost or never seen are answered once and in order', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const { leaderId, followerIds } = ensemble
  const { old: client } = await ensemble.openSession(followerIds[0])
  ensemble.slowDown()
  client.send(create(1, '/a'), sync(2), exists(3, '/b'), create(4, '/b'))
  await ensemble.pass(ARRIVAL_MS)
  cut(ensemble, followerIds[0], leaderId)
  client.send(create(5, '/c'), sync(6))
  await ensemble.pass(ARRIVAL_MS)
  ensemble.node(leaderId).killProcess()
  ensemble.network.mendAll()
  await ensemble.pass(ARRIVAL_MS)
  client.send(create(7, '/a'), exists(8, '/c'), closeSession(9))
  await ensemble.until(() => client.isClosed)
  expect(answers(client)).toEqual([
    '1 /a',
    '2 0',
    `3 ${ErrorCode.NO_NODE}`,
    '4 /b',
    '5 /c',
    '6 0',
    `7 ${ErrorCode.NODE_EXISTS}`,
    '8 0',
    '9 0',
  ])
  expect(ensemble.log).toContain('Client connections at the leader change: 1 kept, 0 closed')
})

/** Returns the replies to a lost write whose session has moved, and has used the same xid on its new connection. */
async function answersAfterReusedXid(): Promise<string[]> {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const { leaderId, followerIds } = ensemble
  const { old, sessionId } = await ensemble.openSession(followerIds[0], LONG_TIMEOUT_MS)
  cut(ensemble, followerIds[0], leaderId)
  cut(ensemble, leaderId, followerIds[0])
  old.send(create(1, '/old'))
  const moved = ensemble.connect(followerIds[1], sessionId, create(1, '/new'))
  await ensemble.until(() => moved.replies.length === 1)
  ensemble.node(leaderId).killProcess()
  ensemble.network.mendAll()
  await ensemble.until(() => old.isClosed || old.replies.length > 0)
  moved.send(exists(2, '/old'))
  await ensemble.until(() => moved.replies.length === 2)
  expect(answers(moved)).toEqual(['1 /new', `2 ${ErrorCode.NO_NODE}`])
  return answers(old)
}

test("an abandoned connection neither writes nor gets the reply to its successor's write", async () => {
  expect(await answersAfterReusedXid()).toEqual([])
  plant(SessionHandshakeHandler, 'resumptionApplied', () => () => null)
  plant(ForwardedRequests, 'forgetWritesOf', () => () => {})
  expect(await answersAfterReusedXid()).toEqual(['1 /new'])
})

/** A late write of an abandoned connection has the xid of the write that a sync on the same follower must wait for. */
async function answersAfterSync(): Promise<string[]> {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const { leaderId, followerIds } = ensemble
  const { old, sessionId } = await ensemble.openSession(followerIds[0], LONG_TIMEOUT_MS)
  const { old: reader } = await ensemble.openSession(followerIds[0], LONG_TIMEOUT_MS)
  cut(ensemble, followerIds[0], leaderId)
  cut(ensemble, leaderId, followerIds[0])
  const moved = ensemble.connect(followerIds[1], sessionId, create(1, '/new'))
  await ensemble.until(() => moved.replies.length === 1)
  reader.send(sync(1), exists(2, '/new'))
  await ensemble.pass(ARRIVAL_MS)
  old.send(create(1, '/old'))
  await ensemble.pass(ARRIVAL_MS)
  ensemble.node(leaderId).killProcess()
  ensemble.network.mendAll()
  await ensemble.until(() => reader.replies.length === 2)
  return answers(reader)
}

test("a write of a session's next connection releases no sync on the member that the session has left (rule forget-at-resumption)", async () => {
  expect(await answersAfterSync()).toEqual(['1 0', '2 0'])
  plant(ForwardedRequests, 'forgetWritesOf', () => () => {})
  expect(await answersAfterSync()).toEqual(['1 0', `2 ${ErrorCode.NO_NODE}`])
})

test.for(['follower', 'leader'])('a %s closes an idle connection when its session is resumed elsewhere', async (role) => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const { leaderId, followerIds } = ensemble
  const { old, sessionId } = await ensemble.openSession(role === 'leader' ? leaderId : followerIds[0], LONG_TIMEOUT_MS)
  const moved = ensemble.connect(followerIds[1], sessionId, create(1, '/new'))
  await ensemble.until(() => moved.replies.length === 1)
  expect([old.isClosed, answers(moved)]).toEqual([true, ['1 /new']])
})

test('a successor whose quorum port is blocked is passed over at the first attempt, and the clients stay connected', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  expect(await move(ensemble, 1, 1)).toBe(1)
  await ensemble.pass(1000)
  const { old: client } = await ensemble.openSession(2, LONG_TIMEOUT_MS)
  ensemble.network.block(serverAddress(3), 2888, 'dropped')
  ensemble.node(1).stop()
  await ensemble.pass(100)
  const stoppedMs = ensemble.world.nowMs
  client.send(create(1, '/after'))
  await ensemble.until(() => client.isClosed || client.replies.length > 0)
  expect([ensemble.leaderId, answers(client)]).toEqual([2, ['1 /after']])
  expect(ensemble.world.nowMs - stoppedMs).toBeLessThan(2500)
})

test('a leader prefers a successor that keeps connections', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL, 0, 0, { 3: { keepConnections: 'false' } })
  expect(await move(ensemble, 1, 1)).toBe(1)
  await ensemble.pass(1000)
  expect(await move(ensemble, 1, null)).toBe(2)
})

test.for(['follower', 'leader'])(
  'of two resumptions that commit together, only the later connection outlives the leader, on a %s',
  async (role) => {
    const ensemble = await ThreeVoterEnsemble.start(USUAL)
    const { leaderId, followerIds } = ensemble
    const { sessionId } = await ensemble.openSession(leaderId, LONG_TIMEOUT_MS)
    ensemble.slowDown()
    const earlier = ensemble.connect(followerIds[0], sessionId)
    await ensemble.pass(ARRIVAL_MS)
    const later = ensemble.connect(role === 'leader' ? leaderId : followerIds[1], sessionId)
    await ensemble.until(() => earlier.isClosed && later.sessionId !== null)

    await move(ensemble, leaderId, null)
    later.send(create(1, '/later'))
    await ensemble.until(() => later.isClosed || later.replies.length > 0)

    expect([earlier.isClosed, later.isClosed, answers(later)]).toEqual([true, false, ['1 /later']])
  },
)

test.for([{ localSessionsEnabled: 'true' }, { keepConnections: 'false' }])(
  'with %o, the last reply of a leader reaches a distant client before its connection is closed',
  async (settings) => {
    const ensemble = await ThreeVoterEnsemble.start({ ...USUAL, ...settings })
    const { leaderId } = ensemble
    const { old: client } = await ensemble.openSession(leaderId)
    ensemble.network.delay(serverAddress(leaderId), ensemble.machine.address, 20)
    client.send(create(1, '/last'))
    await ensemble.pass(ARRIVAL_MS)

    await move(ensemble, leaderId, null)
    await ensemble.until(() => client.isClosed)

    expect(answers(client)).toEqual(['1 /last'])
  },
)

test("a connection that an observer has kept does not write after its session has moved to the observer's master", async () => {
  const ensemble = await ThreeVoterEnsemble.start({ ...USUAL, observerMasterPort: '2191' }, 1)
  const isObserving = (): boolean => ensemble.node(4).server?.mode === 'observer'
  await ensemble.until(isObserving)
  const { old, sessionId } = await ensemble.openSession(4, LONG_TIMEOUT_MS)
  await move(ensemble, 1, null)
  await ensemble.pass(ARRIVAL_MS)
  await ensemble.until(isObserving)
  expect(old.isClosed).toBe(false)
  const masterId = Number(ensemble.log.findLast((line) => line.startsWith('OBSERVING: connecting'))?.at(-1))
  const moved = ensemble.connect(masterId, sessionId)
  await ensemble.until(() => moved.sessionId !== null)
  await ensemble.pass(ARRIVAL_MS)
  old.send(create(1, '/old'))
  await ensemble.until(() => old.isClosed || old.replies.length > 0)
  moved.send(sync(1), exists(2, '/old'))
  await ensemble.until(() => moved.replies.length === 2)
  expect([answers(old), answers(moved)]).toEqual([[], ['1 0', `2 ${ErrorCode.NO_NODE}`]])
})

/** Sends 48 MB of writes to a member without a leader. Returns how many it has accepted by the time that the leader is back. */
async function acceptedWithoutLeader(): Promise<number> {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const [serverId, otherId] = ensemble.followerIds
  const { old: client } = await ensemble.openSession(serverId, LONG_TIMEOUT_MS)
  for (const id of [ensemble.leaderId, otherId]) ensemble.node(id).killProcess()
  await ensemble.pass(ARRIVAL_MS)
  let count = 0
  const undo = patchMethod(
    ForwardedRequests,
    'submit',
    (original) =>
      function (this: object, ...call: never[]): void {
        count++
        original.apply(this, call)
      },
  )
  for (let xid = 1; xid <= 48; xid++) {
    client.send({ ...create(xid, '/missing/parent'), data: new Uint8Array(1_000_000) })
    await ensemble.pass(40)
  }
  undo()
  ensemble.world.after(0, () => ensemble.node(otherId).start())
  await ensemble.until(() => client.replies.length === 48)
  return count
}

test('a member without a leader stops reading when its budget for writes is used up, and answers all of them later', async () => {
  expect(await acceptedWithoutLeader()).toBe(1)
  plant(WriteBudget, 'costOf', () => () => 0)
  expect(await acceptedWithoutLeader()).toBe(48)
})

async function leaderlessMember(settings: Record<string, string> = {}) {
  const ensemble = await ThreeVoterEnsemble.start({ ...USUAL, ...settings })
  const [serverId, otherId] = ensemble.followerIds
  const { old: client } = await ensemble.openSession(serverId, LONG_TIMEOUT_MS)
  for (const id of [ensemble.leaderId, otherId]) ensemble.node(id).killProcess()
  await ensemble.pass(100)
  return { ensemble, client, serverId }
}

test('a member without a leader answers reads, refuses new clients, and closes its connections after 5 s', async () => {
  const { ensemble, client, serverId } = await leaderlessMember()
  const late = ensemble.connect(serverId, 0n)
  await ensemble.pass(4800)
  client.send(exists(1, '/'))
  await ensemble.pass(ARRIVAL_MS)
  expect([answers(client), late.isClosed, late.sessionId]).toEqual([['1 0'], true, null])
  await ensemble.pass(200)
  expect(client.isClosed).toBe(true)
  expect(ensemble.log).toContain(
    'Client connections at the leader change: 0 kept, 1 closed; 1 because this server has had no leader for 5 s',
  )
})

test('a member that needs more than 5 s to catch up keeps its connections', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const { leaderId, followerIds } = ensemble
  const [slowId] = followerIds
  const { old: client } = await ensemble.openSession(slowId, 40_000)
  const { old: writer } = await ensemble.openSession(leaderId)
  ensemble.network.narrow(serverAddress(leaderId), serverAddress(slowId), 100)
  for (let xid = 1; xid <= 70; xid++) writer.send({ ...create(xid, `/n${xid}`), data: new Uint8Array(10_000) })
  await ensemble.until(() => writer.replies.length === 70)
  const sinceMs = ensemble.world.nowMs
  await ensemble.followAgain(slowId)
  expect(ensemble.world.nowMs - sinceMs).toBeGreaterThan(6000)
  expect(client.isClosed).toBe(false)
})

test('a member without a leader tells restart scripts that it does not serve', async () => {
  const modeWithoutLeader = async (): Promise<string | null | undefined> => {
    const { ensemble, serverId } = await leaderlessMember()
    return ensemble.node(serverId).server?.mode
  }
  expect(await modeWithoutLeader()).toBeNull()
  plant(ServerEndpoints, 'refuseNewClients', () => () => {})
  expect(await modeWithoutLeader()).toBe('follower')
})

test('with keepConnections=false a member closes its connections when it loses its leader', async () => {
  const { client } = await leaderlessMember({ keepConnections: 'false' })
  expect(client.isClosed).toBe(true)
})

test("after a failover, a kept session expires one timeout after its client's last request", async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const [serverId, successorId] = ensemble.followerIds
  const { old: client } = await ensemble.openSession(serverId, 1800)
  expect(await move(ensemble, serverId, successorId)).toBe(successorId)
  client.send(exists(1, '/'))
  await ensemble.pass(1790)
  expect(client.isClosed).toBe(false)
  await ensemble.pass(300)
  expect(ensemble.log.filter((line) => line.startsWith('Expiring session'))).toHaveLength(1)
})

test('any member moves the leader to the chosen voter without an election, and all connections stay', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const clients: RawClient[] = []
  for (const { id } of ensemble.nodes) clients.push((await ensemble.openSession(id)).old)
  ensemble.log.length = 0
  for (const [xid, [askedId, targetId]] of (
    [
      [1, 1],
      [1, 2],
      [3, 3],
      [3, 3],
    ] as const
  ).entries()) {
    for (const [index, client] of clients.entries()) client.send(create(xid, `/n-${xid}-${index}`))
    expect(await move(ensemble, askedId, targetId)).toBe(targetId)
    await ensemble.pass(100)
    expect(ensemble.node(targetId).server?.mode).toBe('leader')
  }
  expect(clients.map(({ replies }) => replies.map(({ err }) => err))).toEqual(Array(3).fill([0, 0, 0, 0]))
  expect(ensemble.log).not.toContain('LOOKING')
})

test.each([1, 2])('the first leader of an ensemble whose members started one by one can hand over to server %i', async (id) => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL, 0, 3000)
  const { old: client } = await ensemble.openSession(3)
  expect(await move(ensemble, 3, id)).toBe(id)
  client.send(create(1, '/a'))
  await ensemble.pass(100)
  expect(answers(client)).toEqual(['1 /a'])
})

test('a successor that is paused during the leader transfer follows the next leader when it wakes, and keeps its clients', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const [successorId] = ensemble.followerIds
  const { machine } = ensemble.node(successorId)
  const { old: client } = await ensemble.openSession(successorId, LONG_TIMEOUT_MS)
  plant(
    LeaderTransfer,
    'retire',
    (original) =>
      function (this: object, ...call: never[]): void {
        machine.pause()
        original.apply(this, call)
      },
  )
  expect(await move(ensemble, ensemble.leaderId, successorId)).toContain('the leader transfer was interrupted')
  machine.resume()
  client.send(create(1, '/a'))
  await ensemble.pass(1000)
  expect(answers(client)).toEqual(['1 /a'])
})

test('a move is refused, and nothing changes, if the target is unknown, absent or behind', async () => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const { leaderId, followerIds } = ensemble
  const [askedId, targetId] = followerIds
  ensemble.log.length = 0
  expect(await move(ensemble, askedId, 7)).toBe('server 7 is not a voter; the voters are 1, 2, 3')
  ensemble.node(targetId).machine.pause()
  expect(await move(ensemble, askedId, targetId)).toMatch(`server ${targetId} is behind`)
  ensemble.node(targetId).killProcess()
  await ensemble.pass(ARRIVAL_MS)
  expect(await move(ensemble, leaderId, targetId)).toMatch(`server ${targetId} is not connected`)
  ensemble.node(askedId).machine.pause()
  expect(await move(ensemble, leaderId, null)).toMatch('no quorum would remain')
  expect([ensemble.node(leaderId).server?.mode, ensemble.log.includes('LOOKING')]).toEqual(['leader', false])
})

test.each(['leader', 'follower'])('a stopping %s answers its accepted writes, and nobody holds an election', async (role) => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const serverId = role === 'leader' ? ensemble.leaderId : ensemble.followerIds[0]
  const { old: client } = await ensemble.openSession(serverId)
  ensemble.slowDown()
  ensemble.log.length = 0
  client.send(create(1, '/a'), sync(2), exists(3, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  ensemble.node(serverId).stop()
  await ensemble.pass(1000)
  expect([answers(client), client.isClosed, ensemble.node(serverId).machine.isUp]).toEqual([['1 /a', '2 0', '3 0'], true, false])
  expect(ensemble.node(ensemble.leaderId).server?.mode).toBe('leader')
  expect(ensemble.log).not.toContain('LOOKING')
})

test.each(['leader', 'follower'])('a %s stops within 2.2 s although the other members hang', async (role) => {
  const ensemble = await ThreeVoterEnsemble.start(USUAL)
  const serverId = role === 'leader' ? ensemble.leaderId : ensemble.followerIds[0]
  const { old: client } = await ensemble.openSession(serverId)
  for (const { id, machine } of ensemble.nodes) if (id !== serverId) machine.pause()
  client.send(create(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  ensemble.node(serverId).stop()
  await ensemble.pass(2200)
  expect(ensemble.node(serverId).machine.isUp).toBe(false)
})
