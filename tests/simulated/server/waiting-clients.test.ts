// A client that waits for its server is not silent. Each kind of wait is tried on each kind of server, while all disks stall.

import { hexText, SeededRandom } from '@tskeeper/protocol/basics'
import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { describe, expect, test } from 'vitest'
import { connectRequest } from '../../../packages/server/test/requests/virtual-server.ts'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, type Request } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const TICK_MS = 500
const TIMEOUT_MS = 2000
const STALL_MS = 3 * TIMEOUT_MS
/** The longest life of a silent session: a report may take a tick, and the expiry is rounded up to one. */
const LIFE_MS = TIMEOUT_MS + 2 * TICK_MS

type Settings = Readonly<Record<string, string>>

async function start(mode: string, settings: Settings, isOnlyOwnDisk = false) {
  const world = new World(1)
  const log: string[] = []
  const observerCount = mode === 'observer' ? 1 : 0
  const { network, nodes, clientMachine } = createVirtualServers(world, mode === 'standalone' ? 1 : 3 + observerCount, {
    properties: { tickTime: `${TICK_MS}`, syncLimit: '100', ...settings },
    observerCount,
    loggerOf: () => ({ ...silentLogger, info: (line) => void log.push(line) }),
  })
  network.weather.splitRate = 0
  for (const node of nodes) world.after(0, () => node.start())
  await world.runUntil(20_000, () => nodes.every(({ server }) => server?.mode != null))
  const id = nodes.find(({ server }) => server?.mode === mode)?.id ?? 0
  const pass = (durationMs: number) => world.runUntil(world.nowMs + durationMs)
  const connect = (sessionId: bigint) => new RawClient(network, clientMachine, id, sessionId, [], TIMEOUT_MS)
  const client = connect(0n)
  await world.runUntil(world.nowMs + 1000, () => client.sessionId !== null)
  const sessionId = client.sessionId ?? 0n
  const setSyncs = (ms: number) => {
    for (const { disk } of isOnlyOwnDisk ? nodes.slice(id - 1, id) : nodes)
      Object.assign(disk.pace, { syncMinMs: ms, syncMaxMs: ms })
  }
  return {
    client,
    pass,
    /** Fills the window for connect requests, so that later ones are queued. */
    crowd: async () => {
      const crowd = Array.from({ length: mode === 'standalone' ? 520 : 180 }, () => connect(0n))
      await pass(200)
      return crowd
    },
    narrow: (bytesPerMs: number) => network.narrow(serverAddress(id), clientMachine.address, bytesPerMs),
    resume: () => connect(sessionId),
    isExpired: () => log.some((line) => line.startsWith('Expiring') && line.includes(hexText(sessionId))),
    /** The write of `writer` takes this long. */
    stall: async (durationMs: number, writer = connect(0n)) => {
      await pass(100)
      setSyncs(durationMs)
      writer.send(create(1, '/stalled'))
      await pass(100)
      setSyncs(1)
    },
    /** Asks for the session, and then closes the connection, or asks with a wrong password and stays. */
    knock: (hasPassword: boolean, knockingId = sessionId) => {
      const out = new ByteWriter(64)
      const request = connectRequest(knockingId, TIMEOUT_MS)
      out.writeBuffer(hasPassword ? request : request.fill(0, -9))
      const options = { host: serverAddress(id), port: CLIENT_PORT, timeoutMs: 1000, noDelay: true, keepAlive: false }
      network.of(clientMachine).connect(options, { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }, (error, connection) => {
        if (error !== null) throw error
        connection?.write(out.toBytes(), out.position)
        if (hasPassword) connection?.end()
      })
    },
  }
}

const many = (count: number, make: (xid: number) => Request) => Array.from({ length: count }, (_, index) => make(index + 2))
const writes = (bytes: number) => many(8, (xid) => ({ ...create(xid, `/n${xid}`), data: new Uint8Array(bytes) }))
const THROTTLED = { requestThrottleLimit: '1' }

/** The requests follow the stalled write. Null stands for a reconnect. */
const WAITS: [string, Settings, Request[] | null][] = [
  ['its handshake', {}, null],
  ['its handshake at requestThrottleLimit', THROTTLED, null],
  ['a ping', {}, [{ xid: -2, op: Op.ping, path: '' }]],
  ['the write budget', {}, writes(100_000)],
  ['reads before a write', {}, [...many(300, (xid) => exists(xid, '/')), create(1000, '/last')]],
  ['globalOutstandingLimit', { globalOutstandingLimit: '2' }, writes(1)],
  ['a write of its local session', { localSessionsEnabled: 'true' }, []],
]

describe.each<[string, Settings]>([
  ['standalone', {}],
  ['standalone', { ioThreads: '1' }],
  ['leader', {}],
  ['follower', {}],
  ['follower', { ioThreads: '1' }],
  ['observer', {}],
  ['observer', { observerMasterPort: '2191' }],
])('%s %o', (mode, own) => {
  test.each(WAITS)('a session lasts while its client waits for %s, and one timeout longer', async (_, settings, requests) => {
    const { client, stall, resume, pass, isExpired } = await start(mode, { ...own, ...settings })
    await stall(STALL_MS, client)
    const waiting = requests === null ? resume() : client
    waiting.send(...(requests ?? []))
    await pass(STALL_MS - 200)
    expect([waiting.replies, waiting.isClosed]).toEqual([[], false])
    await pass(TIMEOUT_MS / 2)
    expect(isExpired()).toBe(false)
    expect(waiting.sessionId).toBe(client.sessionId)
    expect(waiting.replies).toHaveLength(requests === null ? 0 : requests.length + 1)
    await pass(LIFE_MS - TIMEOUT_MS / 2 + 200)
    expect(isExpired()).toBe(true)
  })

  test.each([
    ['a client that has left its handshake', true],
    ['a stranger without the password', false],
  ])('%s does not prolong a session', async (_, hasPassword) => {
    const { stall, knock, pass, isExpired } = await start(mode, own)
    await stall(STALL_MS)
    knock(hasPassword)
    await pass(LIFE_MS)
    expect(isExpired()).toBe(true)
  })

  test.each(['maxClientCnxns', 'maxCnxns'])('handshakes that clients have left make room under %s', async (limit) => {
    const { client, stall, knock, resume, pass, isExpired } = await start(mode, { ...own, [limit]: '4' })
    await stall(STALL_MS)
    for (let count = 0; count < 4; count++) {
      knock(true, 0n)
      await pass(50)
    }
    const waiting = resume()
    await pass(STALL_MS)
    expect([waiting.sessionId, isExpired()]).toEqual([client.sessionId, false])
  })

  test('a queued attempt keeps its session, replaces an older one, and ignores a wrong password', async () => {
    const { client, stall, crowd, resume, knock, pass, isExpired } = await start(mode, { ...own, maxClientCnxns: '0' })
    await stall(STALL_MS)
    const others = await crowd()
    const older = resume()
    await pass(50)
    const newer = resume()
    await pass(50)
    newer.send(exists(1, '/'))
    knock(false)
    await pass(50)
    expect([client.isClosed, older.isClosed, newer.isClosed]).toEqual([false, true, false])
    await pass(STALL_MS)
    expect([newer.sessionId, newer.replies.length, client.isClosed, isExpired()]).toEqual([client.sessionId, 1, true, false])
    expect(others.filter(({ sessionId }) => sessionId === null)).toEqual([])
  })

  test('a queued attempt that its client has left does not take the session', async () => {
    const { client, stall, crowd, knock, pass } = await start(mode, { ...own, maxClientCnxns: '0' })
    await stall(TIMEOUT_MS / 2)
    await crowd()
    knock(true)
    await pass(TIMEOUT_MS / 2)
    client.send(create(1, '/mine'))
    await pass(100)
    expect(client.replies).toEqual([{ xid: 1, err: 0, path: '/mine' }])
  })

  test('while many clients leave, an abandoned attempt does not take the session although the window has room', async () => {
    const { client, stall, knock, pass } = await start(mode, own)
    await stall(TIMEOUT_MS / 2)
    for (let count = 0; count < 10; count++) knock(true, 0n)
    await pass(100)
    knock(true)
    await pass(TIMEOUT_MS / 2)
    client.send(create(1, '/mine'))
    await pass(100)
    expect(client.replies).toEqual([{ xid: 1, err: 0, path: '/mine' }])
  })

  test('a queued attempt counts for at most eight timeouts, and a wrong password adds nothing', async () => {
    const { stall, crowd, resume, knock, pass, isExpired } = await start(mode, { ...own, maxClientCnxns: '0' })
    await stall(20 * TIMEOUT_MS)
    await crowd()
    resume()
    await pass(8 * TIMEOUT_MS)
    expect(isExpired()).toBe(false)
    for (let count = 0; count < 4; count++) {
      knock(false)
      await pass(LIFE_MS / 4)
    }
    // The crowd's sessions may fill the window for expiries until the stall ends.
    if (mode === 'standalone') await pass(12 * TIMEOUT_MS - LIFE_MS + 100)
    expect(isExpired()).toBe(true)
  })

  test.each([1, 2, 3])('a session on a narrow link lasts for as long as its client pings, with the seed %i', async (seed) => {
    const random = new SeededRandom(seed)
    const { client, narrow, pass, isExpired } = await start(mode, own)
    client.send({ ...create(1, '/large'), data: new Uint8Array(100_000 + random.below(400_000)) })
    await pass(200)
    narrow(5)
    client.send(...many(40, (xid) => (random.below(8) === 0 ? create(xid, `/n${xid}`) : { xid, op: Op.getData, path: '/large' })))
    for (let count = 0; count < 3 * 10; count++) {
      await pass(TIMEOUT_MS / 3)
      client.send({ xid: -2, op: Op.ping, path: '' })
    }
    expect([isExpired(), client.isClosed]).toEqual([false, false])
    await pass(LIFE_MS)
    expect(isExpired()).toBe(true)
  })

  test('a wait counts for at most eight timeouts', async () => {
    const { client, stall, pass, isExpired } = await start(mode, own)
    await stall(20 * TIMEOUT_MS, client)
    await pass(8 * TIMEOUT_MS)
    expect(isExpired()).toBe(false)
    await pass(LIFE_MS)
    expect(isExpired()).toBe(true)
  })
})

test.each(['follower', 'observer'])("the stalled disk of one %s does not prolong its frozen client's session", async (mode) => {
  const { client, stall, pass, isExpired } = await start(mode, {}, true)
  await stall(STALL_MS, client)
  await pass(LIFE_MS)
  expect(isExpired()).toBe(true)
})
