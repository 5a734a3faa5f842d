import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import { DnsCachingNetwork } from '../../../src/ensemble/link/dns-caching-network.ts'
import { type LookUp, type Network, noopConnectionHandler } from '../../../src/runtime/network.ts'
import { nodeRuntime } from '../../../src/runtime/node/node-runtime.ts'
import { InMemoryRuntime } from '../in-memory-runtime.ts'

const TARGET = { host: 'zk1.invalid', port: 3888, timeoutMs: 5000, noDelay: true, keepAlive: false }

/** `lookups` holds the unanswered DNS lookups. `outcomes` records the addresses or the error of each connection attempt. */
function setUp(isForeign?: () => boolean) {
  const world = new InMemoryRuntime()
  const lookups: Parameters<LookUp>[1][] = []
  const outcomes: string[] = []
  const network = {
    connect: ({ addresses }) => {
      outcomes.push(String(addresses))
      return { cancel() {} }
    },
  } satisfies Pick<Network, 'connect'>
  const logger = new RecordingLogger()
  const lookUp: LookUp = (_name, done) => void lookups.push(done)
  const addresses = new DnsCachingNetwork({ ...world.runtime, network: network as unknown as Network, lookUp }, logger, isForeign)
  const connect = () => addresses.connect(TARGET, noopConnectionHandler, (error) => outcomes.push(String(error?.message)))
  return { world, lookups, outcomes, logger, addresses, connect }
}

test('each connection uses the current address of a name, or the last good one if the lookup fails', () => {
  const { lookups, outcomes, logger, connect } = setUp()
  for (const answer of [null, '10.0.0.1', null, null, '10.0.0.2']) {
    connect()
    lookups.shift()?.(answer === null ? new Error('unknown') : null, answer === null ? [] : [answer])
  }
  expect(outcomes).toEqual(['unknown', '10.0.0.1', '10.0.0.1', '10.0.0.1', '10.0.0.2'])
  expect(logger.linesWith('Cannot look up zk1.invalid')).toHaveLength(1)
})

test('a hanging DNS lookup is not repeated and delays only the first connection, and its late answer is still used', () => {
  const { world, lookups, outcomes, addresses, connect } = setUp()
  addresses.learn(TARGET.host)
  lookups.shift()?.(null, ['10.0.0.1'])
  connect()
  world.advance(200)
  connect()
  expect([outcomes.splice(0), lookups.length]).toEqual([['10.0.0.1', '10.0.0.1'], 1])

  lookups.shift()?.(null, ['10.0.0.2'])
  connect()
  world.advance(200)
  expect(outcomes).toEqual(['10.0.0.2'])
})

test('a connection attempt times out if its DNS lookup hangs, and a late answer opens no connection', () => {
  const { world, lookups, outcomes, connect } = setUp()
  connect()
  connect().cancel()
  world.advance(5000)
  lookups.shift()?.(null, ['10.0.0.1'])
  expect(outcomes).toEqual(['no address for zk1.invalid within 5000 ms'])
})

test('a server can wait until its name resolves', async () => {
  const { world, lookups, addresses } = setUp()
  const known = addresses.known(TARGET.host)
  lookups.shift()?.(new Error('unknown'), [])
  world.advance(1000)
  lookups.shift()?.(null, ['10.0.0.1'])
  await expect(known).resolves.toBeUndefined()
})

test('real sockets listen and connect at the cached address when a name no longer resolves', async () => {
  const lookUp: LookUp = (_name, done) => done(null, ['127.0.0.1'])
  const addresses = new DnsCachingNetwork({ ...nodeRuntime(), lookUp }, new RecordingLogger())
  const peer = await new Promise((resolve, reject) => {
    const listener = addresses.listen(
      { host: TARGET.host, port: 0, backlog: -1, keepAlive: false },
      (connection) => {
        connection.handler = { ...noopConnectionHandler, onEnd: () => connection.destroy() }
      },
      (error, port) => {
        if (error !== null) return reject(error)
        addresses.connect({ ...TARGET, port, timeoutMs: 60_000 }, noopConnectionHandler, (failure, connection) => {
          connection?.destroy()
          listener.close(() => {})
          resolve(failure ?? connection?.remoteAddress)
        })
      },
    )
  })
  expect(peer).toBe('127.0.0.1')
})

test('a cached address is dropped only if its name is gone and another ensemble has answered there', () => {
  let hasOtherAnswered = false
  const { lookups, outcomes, addresses, connect } = setUp(() => hasOtherAnswered)
  addresses.learn(TARGET.host)
  lookups.shift()?.(null, ['10.0.0.1'])
  const steps = [
    ['ENOTFOUND', false],
    ['EAI_AGAIN', true],
    ['ENOTFOUND', true],
  ] as const
  for (const [code, isForeign] of steps) {
    hasOtherAnswered = isForeign
    connect()
    lookups.shift()?.(Object.assign(new Error(code), { code }), [])
  }
  expect(outcomes).toEqual(['10.0.0.1', '10.0.0.1', 'ENOTFOUND'])
})

test.each([
  ['10.0.0.2', [], true],
  ['fd00::2', [], false],
  ['zk2', ['10.0.0.2', 'fd00::2'], true],
  ['zk2', ['fd00::2'], false],
])('with the member %s at %j, the flag for IPv4 narrows a listener: %s', async (host, answer, isIpv4Only) => {
  const lookUp: LookUp = (name, done) => done(null, name === 'zk2' ? answer : [name])
  const opened = await new Promise((resolve) => {
    const network = { listen: resolve } as unknown as Network
    const runtime = { ...new InMemoryRuntime().runtime, network, lookUp, isIpv4Only: true, keepsIpv6ForMembers: true }
    const addresses = new DnsCachingNetwork(runtime, new RecordingLogger())
    addresses.followMembers(() => ['10.0.0.1', host])
    addresses.listen(
      { host: '', port: 3888, backlog: -1, keepAlive: false },
      () => {},
      () => {},
    )
  })
  expect(opened).toMatchObject({ isIpv4Only })
})
