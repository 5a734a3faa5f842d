import { ErrorCode, Op, Xid } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import type { ClientOptions } from '../../src/portable.ts'
import { SessionLiveness } from '../../src/session/session-liveness.ts'
import { nodeBody, writeReply } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

// The fake server grants 9,000 ms.

test('an idle client pings after a third of the timeout and is never suspect', async () => {
  const world = new VirtualWorld()
  const client = world.client()
  const reported: boolean[] = []
  client.on('suspect', (isSuspect) => reported.push(isSuspect))
  await Promise.all([client.connect(), world.run(10)])
  const { last } = world.server('a:2181')
  const before = last.writeCount
  await world.run(2_900)
  expect(last.writeCount - before).toBe(0)
  await world.run(100)
  expect(last.writeCount - before).toBe(1)
  await world.run(60_000)
  expect(last.writeCount - before).toBeGreaterThanOrEqual(20)
  expect(reported).toEqual([])
  expect(client.state).toBe('connected')
})

test('the client moves to another server if its server is silent for two thirds of the timeout', async () => {
  const world = new VirtualWorld()
  const client = world.client('a:2181,b:2181')
  await Promise.all([client.connect(), world.run(10)])
  const first = client.server ?? ''
  world.server(first).last.answersPings = false
  await world.run(5_980)
  expect(client.server).toBe(first)
  await world.run(1_000)
  expect(client.state).toBe('connected')
  expect(client.server).not.toBe(first)
})

test('a session becomes suspect one timeout after the last answered request was sent, and recovers when a server resumes it', async () => {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const client = world.client()
  const reported: [number, boolean][] = []
  client.on('suspect', (isSuspect) => reported.push([world.nowMs, isSuspect]))
  await Promise.all([client.connect(), world.run(10)])
  await world.run(2_000)
  const read = outcomeOf(client.get('/a'))
  await world.settle()
  const sentMs = world.nowMs
  await world.run(1_000)
  server.last.reply(server.last.request(Op.getData), 2n, nodeBody('x'))
  server.mode = 'refuse'
  server.last.breakOff()
  await world.run(sentMs + 8_999 - world.nowMs)
  expect(read.value).toBeDefined()
  expect(client.isSuspect).toBe(false)
  await world.run(1)
  expect(client.isSuspect).toBe(true)
  expect(reported).toEqual([[sentMs + 9_000, true]])
  expect(client.state).toBe('suspended')
  server.mode = 'accept'
  await world.run(3_000)
  expect(client.isSuspect).toBe(false)
  expect(reported.map(([, isSuspect]) => isSuspect)).toEqual([true, false])
})

test('a client that reaches no server is suspect, but not expired until a server says so', async () => {
  const world = new VirtualWorld()
  const a = world.server('a:2181')
  const b = world.server('b:2181')
  const client = world.client('a:2181,b:2181')
  await Promise.all([client.connect(), world.run(10)])
  a.mode = 'stall'
  b.mode = 'stall'
  await world.run(3_600_000)
  expect(client).toMatchObject({ state: 'suspended', isSuspect: true, sessionId: 0x1234n })
  a.mode = 'accept'
  a.isForgetful = true
  await world.run(60_000)
  expect(client.state).toBe('expired')
})

test('after a pause longer than the timeout, isSuspect is true before any timer fires', async () => {
  const world = new VirtualWorld()
  const client = world.client()
  await Promise.all([client.connect(), world.run(10)])
  world.nowMs += 20_000
  expect(client.isSuspect).toBe(true)
  expect(client.state).toBe('connected')
})

test("a late reply confirms the session as of its request's send time, and an older confirmation is ignored", async () => {
  const world = new VirtualWorld()
  const told: boolean[] = []
  const liveness = new SessionLiveness(world.runtime, (isSuspect) => told.push(isSuspect))
  liveness.confirm(world.nowMs)
  liveness.begin(1_000)
  await world.run(600)
  liveness.confirm(world.nowMs - 100)
  liveness.confirm(world.nowMs - 400)
  await world.run(899)
  expect(liveness.isSuspect).toBe(false)
  await world.run(1)
  expect(liveness.isSuspect).toBe(true)
  expect(told).toEqual([true])
  liveness.confirm(world.nowMs)
  expect(told).toEqual([true, false])
  liveness.end()
  await world.run(5_000)
  expect(told).toEqual([true, false])
})

test('a session is suspect once the client has asked to close it', async () => {
  const world = new VirtualWorld()
  const client = world.client()
  await Promise.all([client.connect(), world.run(10)])
  const told: boolean[] = []
  client.on('suspect', (isSuspect) => told.push(isSuspect))
  const closed = client.close()
  expect(client.isSuspect).toBe(true)
  await Promise.all([closed, world.run(10)])
  expect([client.state, told]).toEqual(['closed', [true]])
})

/** A client whose pings get no automatic reply, and the times after its handshake at which it became suspect. */
async function unanswered(options: ClientOptions = {}) {
  const world = new VirtualWorld()
  const client = world.client('a:2181', options)
  await Promise.all([client.connect(), world.run()])
  const server = world.server('a:2181')
  const startMs = world.nowMs
  server.last.answersPings = false
  const alarmsMs: number[] = []
  client.on('suspect', (isSuspect) => void (isSuspect && alarmsMs.push(world.nowMs - startMs)))
  const answerPing = (code = 0): void => server.last.send((out) => writeReply(out, Xid.ping, 1n, code, () => undefined))
  return { world, client, server, alarmsMs, answerPing }
}

test('the late reply to a ping does not confirm a later ping', async () => {
  const { world, server, alarmsMs, answerPing } = await unanswered()
  server.mode = 'refuse'
  // The pings of 3,000, 6,000 and 9,000 ms are answered at 5,000, 9,500 and 12,500 ms.
  for (const waitMs of [5_000, 4_500, 3_000]) {
    await world.run(waitMs)
    answerPing()
  }
  await world.run(20_000)
  expect(alarmsMs).toEqual([9_000 + 9_000])
})

test('the late reply to a request confirms its own send time, and not that of a later ping', async () => {
  const { world, client, server, alarmsMs } = await unanswered()
  server.mode = 'refuse'
  for (const path of ['/a', '/b']) {
    outcomeOf(client.get(path))
    await world.run(1_000)
  }
  for (const request of server.last.requests(Op.getData)) {
    server.last.reply(request, 2n, nodeBody('x'))
    await world.run(3_000)
  }
  await world.run(20_000)
  expect(alarmsMs).toEqual([1_000 + 9_000])
})

test.each([ErrorCode.SESSION_EXPIRED, ErrorCode.SESSION_MOVED])('a reply with the code %i confirms nothing', async (code) => {
  const { world, server, alarmsMs, answerPing } = await unanswered()
  server.mode = 'refuse'
  await world.run(4_000)
  answerPing(code)
  await world.run(20_000)
  expect(alarmsMs).toEqual([9_000])
})

test("a read-only server does not confirm the ensemble's session", async () => {
  const { world, client, server, alarmsMs } = await unanswered({ readOnly: true })
  server.grant.isReadOnly = true
  await world.run(20_000)
  expect([client.state, alarmsMs]).toEqual(['connected-read-only', [9_000]])
})

test('listeners are told in time after a server has granted a shorter timeout', async () => {
  const world = new VirtualWorld()
  const told: boolean[] = []
  const liveness = new SessionLiveness(world.runtime, (isSuspect) => told.push(isSuspect))
  liveness.confirm(world.nowMs)
  liveness.begin(9_000)
  liveness.begin(1_000)
  await world.run(1_000)
  expect(told).toEqual([true])
})
