// Thousands of connected and idle clients, and the limits for their number.

import { connectRequest, RawClient, readConnectResponse } from '../support/raw-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { RawCreateMode } from '../support/raw-records.ts'
import { fourLetterWord, type ServerProcess } from '../support/server-process.ts'
import { until } from '../support/waiting.ts'
import { Canary } from './canary.ts'
import { MemorySampler } from './memory-sampler.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'
import { withServer } from './with-server.ts'

const TICK_MS = 500
const CANARY_MAX_MS = 2000
const SESSION_TIMEOUT_MS = 8000
/** The number of connections that open at the same time. */
const OPENING_MAX = 100

export const manySuite: FaultSuite = {
  name: 'many',
  cases: [
    { name: '3,000 idle clients stay connected by their pings, and leave nothing behind', run: crowd },
    {
      name: 'a host gets maxClientCnxns connections, and further ones are refused until one closes',
      run: maxClientConnections,
    },
    { name: 'the server accepts maxCnxns connections in total, and refuses further ones until one closes', run: maxConnections },
  ],
}

async function crowd(context: FaultContext): Promise<string> {
  const count = context.rounds ?? (context.size === 'quick' ? 1000 : 3000)
  return withServer(context, { tickTime: TICK_MS }, async (server) => {
    const canary = await Canary.start(server.port)
    const memory = new MemorySampler(server)
    const openedAtMs = performance.now()
    const clients = await openClients(server.port, count)
    const openingMs = performance.now() - openedAtMs
    // Idle for twice the time-out, so that only the pings keep the sessions.
    await delay(2 * SESSION_TIMEOUT_MS)
    const closed = clients.filter((client) => client.isClosed).length
    expect(closed === 0, `${closed} of ${count} connections were closed while they were idle and pinging`)
    const shown = await fourLetterWord(server.port, 'srvr')
    expect(connectionsIn(shown) === count + 2, `srvr shows ${connectionsIn(shown)} connections, there are ${count + 2}`)
    const readMs = performance.now()
    await Promise.all(clients.map((client) => client.getData('/canary')))
    const readingMs = performance.now() - readMs
    // A third of the clients close their sessions, a third close their connections, and a third reset them.
    await Promise.all(
      clients.map(async (client, index) => {
        if (index % 3 === 0) await client.close(30_000)
        else if (index % 3 === 1) client.destroy()
        else client.connection.reset()
      }),
    )
    await until(async () => connectionsIn(await fourLetterWord(server.port, 'srvr')) === 2, 'the connections are gone', 10_000)
    const isForgotten = async (): Promise<boolean> => sessionsIn(await fourLetterWord(server.port, 'dump')) === 1
    await until(isForgotten, 'the sessions are gone', SESSION_TIMEOUT_MS + 5000)
    return `${count} opened in ${openingMs.toFixed(0)} ms, all read at once in ${readingMs.toFixed(0)} ms; ${memory.stop()}; ${await canary.silence(CANARY_MAX_MS)}`
  })
}

async function openClients(port: number, count: number): Promise<RawClient[]> {
  const clients: RawClient[] = []
  let begun = 0
  const lane = async (): Promise<void> => {
    while (begun < count) {
      begun++
      clients.push(await RawClient.connect('127.0.0.1', port, { timeoutMs: SESSION_TIMEOUT_MS }))
    }
  }
  await Promise.all(Array.from({ length: OPENING_MAX }, lane))
  return clients
}

async function maxClientConnections(context: FaultContext): Promise<string> {
  // The number in the sample configuration, and an unusual one.
  const figures: string[] = []
  for (const limit of [60, 7]) {
    figures.push(await withServer(context, { tickTime: TICK_MS, maxClientCnxns: limit }, (server) => checkLimit(server, limit)))
  }
  return figures.join('; ')
}

function maxConnections(context: FaultContext): Promise<string> {
  return withServer(context, { tickTime: TICK_MS, maxCnxns: 20 }, (server) => checkLimit(server, 20))
}

/** Opens connections up to the limit. Further ones must get no session and no answer, and the existing ones must work. */
async function checkLimit(server: ServerProcess, limit: number): Promise<string> {
  // The connections that checked the server's start count until they are closed.
  await until(async () => connectionsIn(await fourLetterWord(server.port, 'srvr')) === 1, 'earlier connections are gone', 5000)
  await delay(50)
  const clients: RawClient[] = []
  for (let number = 1; number <= limit; number++) {
    clients.push(await RawClient.connect('127.0.0.1', server.port, { timeoutMs: SESSION_TIMEOUT_MS }))
  }
  for (let attempt = 1; attempt <= 5; attempt++)
    expect(!(await isServed(server.port)), `connection ${limit + attempt} of ${limit} was served`)
  const first = clients[0]
  if (first === undefined) throw new Error('there is no client')
  for (const client of clients) expect(!client.isClosed, 'refusing a connection closed an existing one')
  await first.create('/limit', null, RawCreateMode.ephemeral)
  await first.close()
  await until(() => isServed(server.port), 'a new connection is served after one has closed', 5000)
  for (const client of clients) client.destroy()
  return `${limit} served, the next 5 refused`
}

/** Whether a new connection gets a session. */
async function isServed(port: number): Promise<boolean> {
  const connection = await RawConnection.open('127.0.0.1', port).catch(() => null)
  if (connection === null) return false
  connection.sendFrame(connectRequest({ timeoutMs: 1000 }))
  const response = await connection.nextFrame(5000).catch(() => null)
  // The server neither answered nor closed the connection, which is not a correct refusal.
  expect(response !== null || connection.isClosed, 'a connection above the limit is neither served nor closed')
  connection.destroy()
  return response !== null && readConnectResponse(response).timeoutMs > 0
}

function connectionsIn(answer: string): number {
  return Number(/^Connections: (\d+)$/m.exec(answer)?.[1])
}

function sessionsIn(answer: string): number {
  return new Set(answer.split('ephemeral nodes dump')[0]?.match(/0x[0-9a-f]+/g)).size
}
