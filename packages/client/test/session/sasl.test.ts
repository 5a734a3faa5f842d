import { Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { decodeText, encodeText, type SaslMechanism } from '../../src/portable.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

/** A mechanism that sends a token, expects one back, and sends another. */
const passwords: SaslMechanism = {
  start: () => encodeText('hello'),
  step: (token) => {
    if (token === null) return null
    const text = decodeText(token)
    if (text === 'lies') throw new Error('the server does not know the secret')
    return text === 'who?' ? encodeText('me') : null
  },
}

test('the exchange is complete before anything else is sent, and repeated on each connection', async () => {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const client = world.client('a:2181', { sasl: passwords, auth: [{ scheme: 'digest', auth: 'u:p' }] })
  void outcomeOf(client.get('/a'))
  await world.run(10)
  expect(client.state).toBe('connecting')
  const [first] = server.last.requests(Op.sasl)
  expect(decodeText(first?.body.readBuffer() ?? new Uint8Array(0))).toBe('hello')
  server.last.reply(first ?? fail(), 1n, (out) => out.writeBuffer(encodeText('who?')))
  await world.settle()
  const second = server.last.requests(Op.sasl)[1]
  expect(decodeText(second?.body.readBuffer() ?? new Uint8Array(0))).toBe('me')
  server.last.reply(second ?? fail(), 1n, (out) => out.writeBuffer(null))
  await world.settle()
  expect(client.state).toBe('connected')
  expect(server.last.received.map(({ op }) => op)).toEqual([Op.sasl, Op.sasl, Op.auth, Op.getData])
  server.last.breakOff()
  await world.run(1_000)
  expect(server.last.requests(Op.sasl)).toHaveLength(1)
})

test("the client ends in auth-failed if the server's proof is invalid or the server refuses it", async () => {
  for (const answer of ['lies', 'refusal']) {
    const world = new VirtualWorld()
    const server = world.server('a:2181')
    const client = world.client('a:2181', { sasl: passwords })
    const connected = outcomeOf(client.connect())
    await world.run(10)
    const token = server.last.request(Op.sasl)
    if (answer === 'refusal') server.last.refuse(token, -115)
    else server.last.reply(token, 1n, (out) => out.writeBuffer(encodeText('lies')))
    await world.run(10)
    expect(client.state).toBe('auth-failed')
    expect(connected.error).toBeDefined()
  }
})

/** An asynchronous mechanism with one token, which `next` produces. It records its exchanges. */
function tickets() {
  const state = {
    next: (): Promise<Uint8Array> => Promise.resolve(encodeText('ticket')),
    ageMs: 0,
    hosts: [] as string[],
    outcomes: [] as string[],
  }
  const sasl: SaslMechanism = {
    start: fail,
    step: fail,
    createAsyncExchange: ({ host }) => {
      state.hosts.push(host)
      return {
        credentialAgeMs: state.ageMs,
        start: () => state.next(),
        step: async () => null,
        end: (outcome) => state.outcomes.push(outcome),
      }
    },
  }
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const client = world.client('a:2181', { sasl })
  const accept = async () => {
    for (let i = 0; i < 300 && server.last.requests(Op.sasl).length === 0; i++) await world.run(100)
    server.last.reply(server.last.request(Op.sasl), 1n, (out) => out.writeBuffer(null))
    await world.run(10)
  }
  const connected = outcomeOf(client.connect())
  return { state, world, server, client, accept, connected }
}

const kdcIsDown = () => Promise.reject(Object.assign(new Error('the KDC is down'), { isTemporary: true }))

test('a token that arrives after its connection broke is dropped, and the next connection has its own exchange', async () => {
  const { state, world, server, client, accept } = tickets()
  const resolvers: ((token: Uint8Array) => void)[] = []
  state.next = () => new Promise((resolve) => resolvers.push(resolve))
  await world.run(10)
  server.last.breakOff()
  await world.run(1_000)
  resolvers[0]?.(encodeText('old'))
  resolvers[1]?.(encodeText('new'))
  await world.run(10)
  expect(server.last.requests(Op.sasl).map(({ body }) => decodeText(body.readBuffer() ?? fail()))).toEqual(['new'])
  await accept()
  expect(client.state).toBe('connected')
  expect(state).toMatchObject({ hosts: ['a', 'a'], outcomes: ['interrupted', 'accepted'] })
})

test('a temporary failure is retried with pauses, and waiting requests fail with its reason after the session timeout', async () => {
  const { state, world, client, accept } = tickets()
  state.next = kdcIsDown
  const read = outcomeOf(client.get('/a'))
  await world.run(12_000)
  expect(state.hosts.length).toBeLessThan(100)
  expect(read.error).toMatchObject({ code: 'CONNECTION_LOSS', cause: { message: 'a:2181: SASL: the KDC is down' } })
  state.next = async () => encodeText('ticket')
  await accept()
  expect(client.state).toBe('connected')
})

test('a mechanism that hangs loses its connection before a ping is due', async () => {
  const { state, world, server, client } = tickets()
  state.next = () => new Promise(() => undefined)
  await world.run(10)
  const first = server.last
  await world.run(4_000)
  expect(first.received).toEqual([])
  expect(state.outcomes).toEqual(['interrupted'])
  expect(client.state).toBe('connecting')
})

test('a permanent failure of the first login is final', async () => {
  const { state, world, client, connected } = tickets()
  state.next = () => Promise.reject(new Error('no such principal'))
  await world.run(10)
  expect(client.state).toBe('auth-failed')
  expect(connected.error).toMatchObject({ code: 'AUTH_FAILED', message: expect.stringContaining('no such principal') })
  expect(state.outcomes).toEqual(['failed'])
})

test('the refusal of a ticket that is older than the client is retried, and the refusal of a new ticket is final', async () => {
  const { state, world, server, client } = tickets()
  state.ageMs = 60_000
  await world.run(10)
  state.ageMs = 0
  server.last.refuse(server.last.request(Op.sasl), -124)
  await world.run(2_000)
  expect([client.state, state.hosts.length]).toEqual(['connecting', 2])
  server.last.refuse(server.last.request(Op.sasl), -115)
  await world.run(10)
  expect(client.state).toBe('auth-failed')
})

test.each([-115, -124])(
  'after a login has succeeded, neither an expired ticket nor the refusal %i ends the session',
  async (code) => {
    const { state, world, server, client, accept } = tickets()
    await world.run(10)
    await accept()
    const { sessionId } = client
    server.last.breakOff()
    await world.run(100)
    state.next = () => Promise.reject(new Error('the ticket has expired'))
    server.last.refuse(server.last.request(Op.sasl), code)
    await world.run(15_000)
    expect(client.state).toBe('suspended')
    state.next = async () => encodeText('ticket')
    await accept()
    expect(client).toMatchObject({ state: 'connected', sessionId })
  },
)

function fail(): never {
  throw new Error('the request did not come')
}
