// Tests a session that moves to a new connection, of the same server or of another one, while requests on the old connection are
// on their way. The disks are slow, so there is much time between a write's proposal and its commit.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { closeSession, create, exists, sync, TIMEOUT_MS } from '../raw-client.ts'
import { ARRIVAL_MS, ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const roles: readonly (readonly [string, (ensemble: ThreeVoterEnsemble) => number])[] = [
  ['the leader', ({ leaderId }) => leaderId],
  ['a follower', ({ followerIds }) => followerIds[0]],
]

for (const [name, serverOf] of roles) {
  test(`a read and a sync on a new connection with ${name} are ordered after the writes of the old one`, async () => {
    const ensemble = await ThreeVoterEnsemble.start()
    const serverId = serverOf(ensemble)
    const { old, sessionId } = await ensemble.openSession(serverId)
    ensemble.slowDown()
    old.send(create(7, '/a'))
    await ensemble.pass(ARRIVAL_MS)
    const reader = ensemble.connect(serverId, sessionId, exists(1, '/a'))
    await ensemble.until(() => reader.replies.length === 1)
    expect(reader.replies).toEqual([{ xid: 1, err: ErrorCode.OK, path: null }])
    expect(reader.sessionId).toBe(sessionId)

    reader.send(create(2, '/b'))
    await ensemble.pass(ARRIVAL_MS)
    const syncer = ensemble.connect(serverId, sessionId, sync(1), exists(2, '/b'))
    await ensemble.until(() => syncer.replies.length === 2)
    expect(syncer.replies).toEqual([
      { xid: 1, err: ErrorCode.OK, path: null },
      { xid: 2, err: ErrorCode.OK, path: null },
    ])
  })

  test(`with ${name} the reply to a write of the old connection never answers a write with the same xid on the new one`, async () => {
    const ensemble = await ThreeVoterEnsemble.start()
    const serverId = serverOf(ensemble)
    const { old, sessionId } = await ensemble.openSession(serverId)
    ensemble.slowDown()
    old.send(create(1, '/a'), create(2, '/aa'))
    await ensemble.pass(ARRIVAL_MS)
    const client = ensemble.connect(serverId, sessionId, create(1, '/b'), create(2, '/bb'))
    await ensemble.until(() => client.replies.length === 2)
    expect(client.replies.map(({ xid, path }) => [xid, path])).toEqual([
      [1, '/b'],
      [2, '/bb'],
    ])
  })
}

test('a read on a new connection of a local session is ordered after the writes of the old one', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ localSessionsEnabled: 'true' })
  const [serverId] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(serverId)
  ensemble.slowDown()
  old.send(create(7, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(serverId, sessionId, exists(1, '/a'))
  await ensemble.until(() => client.replies.length === 1)
  expect(client.replies).toEqual([{ xid: 1, err: ErrorCode.OK, path: null }])
})

test('a read on a new connection of a local session is ordered after a sync of the old one', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ localSessionsEnabled: 'true' })
  const [serverId] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(serverId)
  const { old: other } = await ensemble.openSession(ensemble.leaderId)
  ensemble.slowDown()
  other.send(create(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  old.send(sync(7))
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(serverId, sessionId, exists(1, '/a'))
  await ensemble.until(() => client.replies.length === 1)
  expect(client.replies).toEqual([{ xid: 1, err: ErrorCode.OK, path: null }])
})

test('a session that moves to the leader sees the writes that it sent through a follower', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const { old, sessionId } = await ensemble.openSession(ensemble.followerIds[0])
  ensemble.slowDown()
  old.send(create(7, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(ensemble.leaderId, sessionId, exists(1, '/a'))
  await ensemble.until(() => client.replies.length === 1)
  expect(client.replies).toEqual([{ xid: 1, err: ErrorCode.OK, path: null }])
})

test('the reply to a write through one follower never answers a write with the same xid through another', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const [from, to] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(from)
  ensemble.slowDown()
  old.send(create(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(to, sessionId, create(1, '/b'), exists(2, '/a'))
  await ensemble.until(() => client.replies.length === 2)
  expect(client.replies).toEqual([
    { xid: 1, err: ErrorCode.OK, path: '/b' },
    { xid: 2, err: ErrorCode.OK, path: null },
  ])
})

test('after a follower rejoins its leader, the reply to an earlier write never answers a later write with the same xid', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ syncLimit: '50' })
  const [serverId] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(serverId)
  // The leader commits when its own disk is ready, long after the follower has returned.
  ensemble.slowDown(1500, serverId)
  old.send(create(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  await ensemble.followAgain(serverId)
  const client = ensemble.connect(serverId, sessionId, create(1, '/b'), exists(2, '/a'))
  await ensemble.until(() => client.replies.length === 2)
  expect(client.replies).toEqual([
    { xid: 1, err: ErrorCode.OK, path: '/b' },
    { xid: 2, err: ErrorCode.OK, path: null },
  ])
})

test('a new connection is refused if the old one closes the session while the leader delays the takeover', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const { old, sessionId } = await ensemble.openSession(ensemble.followerIds[0])
  const { old: witness } = await ensemble.openSession(ensemble.leaderId)
  ensemble.slowDown()
  old.send({ ...create(7, '/a'), isEphemeral: true })
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(ensemble.leaderId, sessionId, exists(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  old.send(closeSession(8))
  await ensemble.until(() => client.isClosed)
  witness.send(exists(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  // The new connection was refused only after the close of the session was committed.
  expect(witness.replies).toEqual([{ xid: 1, err: ErrorCode.NO_NODE, path: null }])
  expect(client.sessionId).toBe(0n)
  expect(client.replies).toEqual([])
  // The record of the resumption lies between the two requests, and closes the old connection.
  expect([old.replies.map(({ xid }) => xid), old.isClosed]).toEqual([[7], true])
})

test('a session that is closed while another server revalidates it is refused there', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const [from, to] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(from)
  const { old: witness } = await ensemble.openSession(ensemble.leaderId)
  ensemble.slowDown()
  old.send({ ...create(7, '/a'), isEphemeral: true })
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(to, sessionId, exists(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  old.send(closeSession(8))
  await ensemble.until(() => client.isClosed)
  witness.send(exists(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  // The new connection was refused only after the close of the session was committed.
  expect(witness.replies).toEqual([{ xid: 1, err: ErrorCode.NO_NODE, path: null }])
  expect(client.sessionId).toBe(0n)
  expect(client.replies).toEqual([])
  // The record of the resumption lies between the two requests, and closes the old connection.
  expect([old.replies.map(({ xid }) => xid), old.isClosed]).toEqual([[7], true])
})

test('a leader without a quorum does not report a session as expired, since the next leader may keep it', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ syncLimit: '50' })
  const { leaderId, followerIds } = ensemble
  const { sessionId } = await ensemble.openSession(leaderId)
  for (const id of followerIds) {
    ensemble.network.cut(serverAddress(leaderId), serverAddress(id))
    ensemble.network.cut(serverAddress(id), serverAddress(leaderId))
  }
  await ensemble.pass(TIMEOUT_MS + 500)
  const client = ensemble.connect(leaderId, sessionId)
  await ensemble.until(() => client.isClosed)
  expect(client.sessionId).toBeNull()
})

test('a follower learns that a session is over when its end is committed', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ syncLimit: '50' })
  const [serverId, otherId] = ensemble.followerIds
  const { sessionId } = await ensemble.openSession(otherId)
  ensemble.nodes.find(({ id }) => id === otherId)?.crash()
  ensemble.slowDown(3000)
  // A session whose server is down expires a third of its timeout later than usual.
  await ensemble.pass((TIMEOUT_MS * 4) / 3 + 600)
  const client = ensemble.connect(serverId, sessionId)
  await ensemble.pass(500)
  expect(client.sessionId).toBeNull()
  await ensemble.until(() => client.isClosed)
  expect(client.sessionId).toBe(0n)
})

for (const [name, serverOf] of roles) {
  test(`a waiting connection is closed when the role of ${name} ends, and gets nothing from the next role`, async () => {
    const ensemble = await ThreeVoterEnsemble.start()
    const serverId = serverOf(ensemble)
    const { old, sessionId } = await ensemble.openSession(serverId)
    ensemble.slowDown(300)
    old.send(create(7, '/a'))
    await ensemble.pass(ARRIVAL_MS)
    const client = ensemble.connect(serverId, sessionId, exists(1, '/a'))
    await ensemble.pass(ARRIVAL_MS)
    for (const node of ensemble.nodes) if (node.id !== serverId) node.crash()
    await ensemble.until(() => client.isClosed)
    for (const node of ensemble.nodes) if (node.id !== serverId) node.start()
    await ensemble.pass(5000)
    expect(client.sessionId).toBeNull()
    expect(client.replies).toEqual([])
  })
}

test('a follower answers a sync before the write that was sent after it, although both complete together', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const { old, sessionId } = await ensemble.openSession(ensemble.followerIds[0])
  expect(sessionId).not.toBe(0n)
  ensemble.slowDown()
  old.send(create(1, '/a'))
  await ensemble.pass(ARRIVAL_MS)
  // The disks are busy with this write, so they sync and acknowledge the next two together.
  old.send(create(2, '/b'))
  await ensemble.pass(ARRIVAL_MS)
  old.send(sync(3), exists(4, '/c'), create(5, '/c'))
  await ensemble.until(() => old.replies.length === 5)
  expect(old.replies.map(({ xid }) => xid)).toEqual([1, 2, 3, 4, 5])
  expect(old.replies[3]?.err).toBe(ErrorCode.NO_NODE)
})

test('a handshake that a later one has overtaken on the same follower forwards no write', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const [serverId] = ensemble.followerIds
  const { sessionId } = await ensemble.openSession(ensemble.leaderId)
  ensemble.slowDown()
  ensemble.connect(serverId, sessionId, create(1, '/old'))
  await ensemble.pass(ARRIVAL_MS)
  const client = ensemble.connect(serverId, sessionId, create(1, '/new'), exists(2, '/old'))
  await ensemble.until(() => client.replies.length === 2)
  expect(client.replies).toEqual([
    { xid: 1, err: ErrorCode.OK, path: '/new' },
    { xid: 2, err: ErrorCode.NO_NODE, path: null },
  ])
})
