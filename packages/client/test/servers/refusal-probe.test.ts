// Servers whose data was rolled back silently refuse every client that has seen a newer zxid.

import { ErrorCode, Op, writeMultiHeader } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import type { ClientOptions, ZooKeeper } from '../../src/portable.ts'
import { type FakeConnection, type FakeServer, nodeBody } from '../fake-server.ts'
import { VirtualWorld } from '../virtual-world.ts'

/** A client that has seen `seenZxid`, and a server that restarts at `zxid`. */
async function afterRestart(
  zxid: bigint,
  options: ClientOptions = {},
  seenZxid = 50n,
): Promise<{ world: VirtualWorld; server: FakeServer; client: ZooKeeper; causes: string[] }> {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const client = world.client('a:2181', options)
  const causes: string[] = []
  client.on('state', ({ state, cause }) => state === 'expired' && causes.push(cause?.message ?? ''))
  await Promise.all([client.connect(), world.run(10)])
  const read = client.get('/a')
  await world.settle()
  server.last.reply(server.last.request(Op.getData), seenZxid, nodeBody('x'))
  await read
  server.zxid = zxid
  server.last.breakOff()
  return { world, server, client, causes }
}

test('after a rollback, the session expires with an explanation once the client has tried all servers', async () => {
  const { world, client, causes } = await afterRestart(7n)
  await world.run(1_000)
  expect(client.state).toBe('expired')
  expect(causes).toEqual([expect.stringMatching(/data of the servers are older \(zxid 0x7\).*has seen \(zxid 0x32\)/)])
  expect(world.timerCount).toBe(0)
})

test('after a rollback, a client with renewSession gets a new session and resets its last zxid', async () => {
  const { world, server, client, causes } = await afterRestart(7n, { renewSession: true })
  await world.run(11_000)
  expect([client.state, causes.length, server.last.handshake?.lastZxid]).toEqual(['connected', 1, 0n])
})

test('a server that is only lagging does not end the session', async () => {
  const { world, server, client, causes } = await afterRestart(7n)
  // The sync brings it up to date.
  const catchUp = (): void => {
    if (server.last.handshake?.lastZxid === 0n) server.zxid = 51n
  }
  for (let step = 0; step < 200 && client.state !== 'connected'; step++) {
    catchUp()
    await world.run(100)
  }
  expect([client.state, client.sessionId, causes]).toEqual(['connected', 0x1234n, []])
})

test('closing the client cancels the probe', async () => {
  const { world, server, client } = await afterRestart(7n)
  while (server.last.handshake?.lastZxid !== 0n) await world.run(1)
  await client.close()
  await world.run(10)
  expect([client.state, world.timerCount]).toEqual(['closed', 0])
})

/** Holds back the handshake of the first probe, until `unblock`. */
async function holdProbe(world: VirtualWorld, server: FakeServer): Promise<FakeConnection> {
  // One refused attempt precedes the probe.
  const count = server.attempts.length + 2
  const connect = server.connect.bind(server)
  server.connect = (handler) => Object.assign(connect(handler), { isBlocked: server.attempts.length === count })
  while (server.attempts.length < count) await world.run(1)
  return server.last
}

test('the search continues during an unanswered probe, and a connection cancels the probe', async () => {
  const { world, server, client } = await afterRestart(7n)
  const probe = await holdProbe(world, server)
  await world.run(500)
  server.zxid = 51n
  await world.run(1_000)
  expect([client.state, probe.isClosed]).toEqual(['connected', true])
})

test.each(['accept', 'stall'] as const)('a slow probe still detects a rollback (later attempts: %s)', async (mode) => {
  const { world, server, client, causes } = await afterRestart(7n, { renewSession: true })
  const probe = await holdProbe(world, server)
  server.mode = mode
  await world.run(3_000)
  server.mode = 'accept'
  probe.unblock()
  await world.run(1_000)
  expect([probe.handshake?.lastZxid, client.state, causes.length]).toEqual([0n, 'connected', 1])
  expect(server.attempts.filter(({ isClosed }) => !isClosed)).toHaveLength(1)
})

test('a rollback is detected although each handshake takes 4.5 s', async () => {
  const { world, server, client } = await afterRestart(7n)
  const connect = server.connect.bind(server)
  server.mode = 'silent'
  server.connect = (handler) => {
    const connection = connect(handler) as FakeConnection
    world.runtime.timers.after(4_500, () => connection.open())
    return connection
  }
  await world.run(10_000)
  expect(client.state).toBe('expired')
})

// The probe's session moves no zxid on these servers, like a local session.
const EPOCH_2 = 0x2_0000_0000n

test.each([
  ['an idle follower', 'connected', 0x1_0000_0007n, 0x3_0000_0001n],
  ['an idle follower of the same leader', 'connected', 0x1_0000_0007n, 0x2_0000_0001n],
  ['a restored ensemble', 'expired', 0x1_0000_0007n, 0x1_0000_0008n],
  ['an idle follower of a wiped ensemble', 'expired', 0n, 0x1_0000_0001n],
])('after the probe has committed a transaction on %s, the client is %s', async (_what, state, zxid, committed) => {
  const { world, server, client } = await afterRestart(zxid, {}, EPOCH_2)
  await world.run(100)
  const probe = server.last
  server.zxid = committed
  probe.reply(probe.request(Op.multi), committed, (out) => {
    writeMultiHeader(out, { type: Op.check, done: false, err: 0 })
    writeMultiHeader(out, { type: -1, done: true, err: -1 })
  })
  await world.run(1_000)
  expect([client.state, probe.isClosed]).toEqual([state, true])
  // The client still demands the zxid that it has seen, so its reads stay monotonic.
  if (state === 'connected') expect(server.last.handshake).toMatchObject({ sessionId: 0x1234n, lastZxid: EPOCH_2 })
})

test.each(['closes', 'refuses'])('a server of an earlier epoch that %s instead of committing proves no rollback', async (how) => {
  const { world, server, client } = await afterRestart(0x1_0000_0007n, {}, EPOCH_2 + 5n)
  await world.run(100)
  const write = server.last.request(Op.multi)
  if (how === 'closes') server.last.breakOff()
  else server.last.refuse(write, ErrorCode.THROTTLED_OP)
  await world.run(1_000)
  expect(client.state).toBe('suspended')
})
