import { Op, OUTCOMES_END_ALLOWING_PROBES } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { canProbeThrough, DIRECT_CONNECT } from '../../src/transport/direct-connect.ts'
import { nodeTransport } from '../../src/transport/node-transport.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

/** A client whose write is in flight when its server's host goes silent. */
async function stage({
  hosts = 'a:1,b:1',
  hasOutcomes = true,
  isDirect = true,
  retryWrites = true,
  world = new VirtualWorld(),
} = {}) {
  const { transport } = world.runtime
  if (isDirect) Reflect.set(transport, DIRECT_CONNECT, Reflect.get(transport, 'connect'))
  world.addresses.set('both', ['a', 'b'])
  const own = world.server('a:1')
  const other = world.server('b:1')
  own.answersSetWatches = false
  own.grant.timeoutMs = 30_000
  own.mode = 'accept'
  other.mode = 'refuse'
  const zk = world.client(hosts, { retryWrites })
  outcomeOf(zk.set('/a', 'x'))
  await world.run(10)
  const connection = own.last
  for (const query of connection.requests(Op.setWatches))
    connection.reply(query, 1n, (out) => {
      if (!hasOutcomes) return
      out.writeBoolean(true)
      out.writeLong(BigInt(OUTCOMES_END_ALLOWING_PROBES))
    })
  await world.settle()
  own.mode = 'silent'
  other.mode = 'accept'
  const probes = () => own.attempts.slice(1)
  return { world, zk, own, other, connection, probes }
}

test.each(['a:1,b:1', 'both:1'])('a client of %s leaves an unreachable server after 2 s', async (hosts) => {
  const { world, other, connection, probes } = await stage({ hosts })
  await world.run(1900)
  expect(connection.isClosed).toBe(false)
  await world.run(1300)
  expect(other.last.handshake?.sessionId).toBe(0x1234n)
  expect(probes().every(({ isClosed }) => isClosed)).toBe(true)
})

test('a client finds the one live server beside a dark site', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const world = new VirtualWorld(seed)
    const dark = ['c:1', 'd:1', 'e:1', 'f:1'].map((name) => world.server(name))
    for (const server of dark) server.mode = 'refuse'
    const { other, connection } = await stage({ world, hosts: 'a:1,b:1,c:1,d:1,e:1,f:1' })
    for (const server of dark) server.mode = 'silent'
    await world.run(3500)
    expect([connection.isClosed, other.last.handshake?.sessionId]).toEqual([true, 0x1234n])
  }
})

test.each([
  [1000, true],
  [2000, false],
])('with a transaction of %i operations in flight, the client moves early: %s', async (count, moves) => {
  const { world, zk, connection } = await stage()
  const transaction = zk.transaction()
  for (let index = 0; index < count; index++) transaction.set('/a', '')
  outcomeOf(transaction.commit())
  await world.run(6000)
  expect(connection.isClosed).toBe(moves)
})

test.each([{ hosts: 'a:1' }, { hasOutcomes: false }, { isDirect: false }, { retryWrites: false }])(
  'a client never probes with %j',
  async (options) => {
    const { world, connection, probes } = await stage(options)
    await world.run(9000)
    expect([connection.isClosed, probes()]).toEqual([false, []])
  },
)

test("a wrapper of Node's transport counts as a custom one", () => {
  const wrapper = Object.assign(Object.create(nodeTransport), { connect: nodeTransport.connect.bind(nodeTransport) })
  expect([nodeTransport, wrapper].map(canProbeThrough)).toEqual([true, false])
})

test.each(['stall', 'refuse'] as const)(
  'a host that answers (%s) keeps its client, and gets an empty probe every 3 s',
  async (mode) => {
    const { world, own, connection, probes } = await stage()
    own.mode = mode
    await world.run(9000)
    expect(connection.isClosed).toBe(false)
    expect(probes()).toMatchObject(Array(3).fill({ isClosed: true, writeCount: 0 }))
  },
)

test.each([600, 5000])('a client stays if its own link returns after %i ms', async (outageMs) => {
  const { world, own, other, connection } = await stage()
  other.mode = 'silent'
  await world.run(outageMs)
  own.mode = 'accept'
  other.mode = 'accept'
  await world.run(4000)
  expect(connection.isClosed).toBe(false)
})

test('a router that reports the host as unreachable does not keep the client', async () => {
  const { world, own, connection } = await stage()
  await world.run(600)
  own.last.breakOff(Object.assign(new Error('no route'), { code: 'EHOSTUNREACH' }))
  await world.run(1500)
  expect(connection.isClosed).toBe(true)
})

test.each(['reply', 'reconfig', 'close'])('a %s during the check prevents the move', async (event) => {
  const { world, zk, connection } = await stage()
  connection.answersClose = false
  await world.run(1900)
  if (event === 'reply') connection.refuse(connection.request(Op.setData), -101)
  else outcomeOf<unknown>(event === 'close' ? zk.close({ deadlineMs: 9000 }) : zk.reconfig({ leaving: [3] }))
  await world.run(6000)
  expect(connection.isClosed).toBe(false)
})

test('the clients of a process share the answers to probes, and all leave when there is none', async () => {
  const { world, own, connection } = await stage()
  const connections = [connection, (await stage({ world })).connection]
  own.mode = 'stall'
  await world.run(3000)
  expect(own.attempts.length - connections.length).toBe(1)
  own.mode = 'silent'
  await world.run(2500)
  expect(connections.map(({ isClosed }) => isClosed)).toEqual([true, true])
})

test.each([0, 650, 1500, 3600])('after a reply that took %i ms, the next call still leaves within 3 s', async (replyMs) => {
  for (const call of ['set', 'addAuth']) {
    const { world, zk, own, connection } = await stage()
    own.mode = 'stall'
    await world.run(replyMs)
    connection.refuse(connection.request(Op.setData), -101)
    await world.settle()
    own.mode = 'silent'
    connection.reply = () => undefined
    const outcome = outcomeOf<unknown>(call === 'set' ? zk.set('/a', 'y') : zk.addAuth('digest', 'a:b'))
    await world.run(3050)
    expect(connection.isClosed, call).toBe(true)
    expect(outcome.error).toBeFalsy()
  }
})
