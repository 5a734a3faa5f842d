// A server with more ready sockets than libuv takes in one poll. The tests count turns of the event loop and replies, not time.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connectRequest, requestPayload } from '../../support/raw-client.ts'
import { frame } from '../../support/raw-connection.ts'
import { RawOp } from '../../support/raw-records.ts'
import { HOST, ServerFixture } from '../server-fixture.ts'

const READERS = 1500
/** Below the listen backlog of every system. */
const NEWCOMERS = 100
const SESSION_MS = 600_000
const READ = frame(
  requestPayload(1, RawOp.exists, (out) => {
    out.writeString('/')
    out.writeBoolean(false)
  }),
)

const file = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))
const secureContext = createSecureContext({ ca: readFileSync(file('authority.pem')) })

let server: ServerFixture
const sockets: Socket[] = []
const readers: { replies: number }[] = []
let replies = 0

const plain = (): Socket => connect({ host: HOST, port: server.port, noDelay: true })
const secure = (): Socket => connectTls({ host: HOST, port: server.securePort, secureContext })

async function openSession(dial: () => Socket): Promise<Socket> {
  const socket = dial()
  sockets.push(socket)
  socket.write(frame(connectRequest({ timeoutMs: SESSION_MS })))
  await once(socket, 'data')
  return socket
}

const arrive = (dial: () => Socket): Promise<Socket[]> => Promise.all(Array.from({ length: NEWCOMERS }, () => openSession(dial)))

beforeAll(async () => {
  server = await ServerFixture.start({
    // The server shares the test's event loop, so the test sees its turns.
    ioThreads: 0,
    forceSync: 'no',
    maxClientCnxns: 0,
    maxSessionTimeout: SESSION_MS,
    secureClientPort: 2281,
    secureClientPortAddress: HOST,
    'ssl.clientAuth': 'none',
    'ssl.keyStore.location': file('server.jks'),
    'ssl.keyStore.password': 'storepass',
  })
  while (sockets.length < READERS) await arrive(plain)
  for (const socket of sockets) {
    const reader = { replies: 0 }
    readers.push(reader)
    socket.on('data', () => {
      reader.replies++
      replies++
      socket.write(READ)
    })
    socket.write(READ)
  }
})

afterAll(async () => {
  for (const socket of sockets) socket.destroy()
  await server[Symbol.asyncDispose]()
})

test('turns of the event loop stay short, and all readers advance together', async () => {
  const rounds = 20
  const before = replies
  let turns = 0
  for (; replies - before < rounds * READERS; turns++) await nextTurn()
  expect(turns).toBeGreaterThan(rounds)
  expect(Math.min(...readers.map((reader) => reader.replies))).toBeGreaterThan(rounds / 2)
})

test.each([
  ['plain', plain],
  ['TLS', secure],
])('many %s clients get in during one round of the readers, which are still served', async (_kind, dial) => {
  const before = replies
  const arrived = arrive(dial).then(() => true)
  let shortTurns = 0
  for (let last = replies; !(await Promise.race([arrived, nextTurn(false)])); last = replies) if (replies === last) shortTurns++
  // On any machine, at least every second turn with a new client serves no reader.
  expect(shortTurns).toBeGreaterThan(NEWCOMERS / 3)
  expect((replies - before) / READERS).toBeLessThan(NEWCOMERS / 5)
  expect(replies - before).toBeGreaterThanOrEqual(NEWCOMERS)
})

test('a backlog of abandoned connect requests is cleared within a few rounds, and many get no session', async () => {
  const before = replies
  const abandon = () =>
    plain()
      .end(frame(connectRequest({ timeoutMs: SESSION_MS })))
      .toArray()
  const responses = await Promise.all(Array.from({ length: NEWCOMERS }, abandon))
  expect((replies - before) / READERS).toBeLessThan(NEWCOMERS / 5)
  expect(responses.filter(({ length }) => length === 0).length).toBeGreaterThan(NEWCOMERS / 4)
})

test('a client that half-closes while its request is queued gets the reply', async () => {
  const socket = await openSession(plain)
  const reply = Buffer.concat(await socket.end(READ).toArray())
  expect([reply.readInt32BE(0), reply.readInt32BE(4)]).toEqual([reply.length - 4, 1])
})
