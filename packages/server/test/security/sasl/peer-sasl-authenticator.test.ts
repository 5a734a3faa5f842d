// Pairs of servers with different SASL settings, on election connections and on learner connections.

import { DigestMd5Server, QUORUM_SERVICE } from '@tskeeper/protocol/sasl'
import { ByteWriter, type ElectionAddress } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import { ElectionLinks } from '../../../src/ensemble/election/election-links.ts'
import { ElectionListener } from '../../../src/ensemble/election/election-listener.ts'
import { AuthenticatedNetwork } from '../../../src/ensemble/link/authenticated-network.ts'
import type { NetworkConnection } from '../../../src/runtime/network.ts'
import { PeerSaslAuthenticator } from '../../../src/security/sasl/peer-sasl-authenticator.ts'
import { digestMd5Exchange } from '../../../src/security/sasl/sasl-setup.ts'
import { InMemoryRuntime } from '../../ensemble/in-memory-runtime.ts'

const HOST = '127.0.0.1'
const TIMEOUT_MS = 2000
const addressOf = (serverId: number): ElectionAddress => ({ host: HOST, port: 3880 + serverId })

/** A server's SASL setup: off, enabled, authenticating (`learner`), requiring (`server`), or with a wrong password. */
type Setup = 'off' | 'on' | 'learner' | 'server' | 'wrong'

function exchangesOf(setup: Setup, world: InMemoryRuntime, logger: RecordingLogger): PeerSaslAuthenticator | null {
  if (setup === 'off') return null
  const settings = {
    learnerRequires: setup !== 'on',
    serverRequires: setup === 'server' || setup === 'wrong',
  }
  let nonces = 0
  return new PeerSaslAuthenticator({
    settings,
    connect: () => digestMd5Exchange({ username: 'peer', password: setup === 'wrong' ? 'x' : 'secret' }, `n${nonces++}`),
    accept: () => new DigestMd5Server(QUORUM_SERVICE, `n${nonces++}`, (username) => (username === 'peer' ? 'secret' : null)),
    members: null,
    failures: null,
    timers: world.runtime.timers,
    logger,
  })
}

/** Lets two servers send each other a vote, and returns what each received. */
function votesBetween(one: Setup, two: Setup): { received: string[][]; log: string[] } {
  const world = new InMemoryRuntime()
  const logger = new RecordingLogger()
  const servers = [one, two].map((setup, index) => {
    const id = index + 1
    const received: string[] = []
    const links = new ElectionLinks(
      {
        serverId: id,
        localAddresses: [addressOf(id)],
        addressesOf: (serverId) => [addressOf(serverId)],
        receive: (serverId, payload) => received.push(`${serverId}: ${payload.readString()}`),
        unreachable: () => {},
        lost: () => {},
        electionConnectTimeoutMs: 5000,
        handshakeTimeoutMs: TIMEOUT_MS,
        isPeerKeepAliveOn: false,
        isMultiAddressEnabled: false,
        reachabilityCheckTimeoutMs: 1000,
        authentication: exchangesOf(setup, world, logger),
      },
      world.runtime,
      logger,
    )
    const accept = (connection: NetworkConnection): void => links.accept(connection)
    const listener = new ElectionListener(
      { address: addressOf(id), electionBindAttemptsMax: 1, isPeerKeepAliveOn: false },
      world.runtime,
      logger,
      accept,
      () => {},
    )
    return { id, links, listener, received }
  })
  world.settle()
  for (const { id, links } of servers) links.send(3 - id, vote(`vote of ${id}`))
  world.advance(2 * TIMEOUT_MS)
  for (const { links, listener } of servers) {
    links.close()
    listener.close()
  }
  return { received: servers.map(({ received }) => [...new Set(received)]), log: logger.lines }
}

function vote(text: string): Uint8Array {
  const out = new ByteWriter()
  const frame = new ByteWriter()
  out.writeString(text)
  frame.writeBuffer(out.toBytes())
  return frame.toBytes()
}

const BOTH = [['2: vote of 2'], ['1: vote of 1']]

test.each<[Setup, Setup]>([
  ['off', 'on'],
  ['on', 'off'],
  ['on', 'on'],
  ['learner', 'on'],
  ['on', 'learner'],
  ['learner', 'server'],
  ['server', 'learner'],
  ['server', 'server'],
])('votes go both ways between the servers 1 (%s) and 2 (%s)', (one, two) => {
  expect(votesBetween(one, two).received).toEqual(BOTH)
})

test.each<[Setup, Setup]>([
  ['server', 'on'],
  ['server', 'off'],
  ['server', 'wrong'],
])('server 1 (%s) accepts no votes from server 2 (%s)', (one, two) => {
  const { received, log } = votesBetween(one, two)
  expect(received).toEqual([[], []])
  expect(log.some((line) => line.includes('SASL'))).toBe(true)
})

/** Connects a learner to its leader and sends a message. Returns what the leader received, or the connection error. */
function learnerReaches(learner: Setup, leader: Setup): string[] {
  const world = new InMemoryRuntime()
  const logger = new RecordingLogger()
  const networkOf = (setup: Setup): AuthenticatedNetwork | InMemoryRuntime => {
    const exchanges = exchangesOf(setup, world, logger)
    return exchanges === null ? world : new AuthenticatedNetwork(world, exchanges, TIMEOUT_MS, logger)
  }
  const heard: string[] = []
  const idle = { onDrain(): void {}, onEnd(): void {}, onClose(): void {} }
  const accept = (connection: NetworkConnection): void => {
    const onData = (bytes: Uint8Array, _view: DataView, length: number): void => {
      heard.push(new TextDecoder().decode(bytes.subarray(0, length)))
    }
    connection.handler = { ...idle, onData }
  }
  networkOf(leader).listen({ host: HOST, port: 2888, backlog: -1, keepAlive: false }, accept, () => {})
  world.settle()
  const options = { host: HOST, port: 2888, timeoutMs: 1000, noDelay: true, keepAlive: false }
  networkOf(learner).connect(options, { ...idle, onData(): void {} }, (error, connection) => {
    const greeting = new TextEncoder().encode('I follow you')
    if (connection === null) heard.push(error?.message ?? '')
    else connection.write(greeting, greeting.length)
  })
  world.advance(2 * TIMEOUT_MS)
  return heard
}

test.each<[Setup, Setup]>([
  ['off', 'on'],
  ['on', 'on'],
  ['learner', 'on'],
  ['learner', 'server'],
])('a learner (%s) reaches its leader (%s)', (learner, leader) => {
  expect(learnerReaches(learner, leader)).toEqual(['I follow you'])
})

test('a leader that requires SASL refuses a learner without it or with a wrong password', () => {
  expect(learnerReaches('on', 'server')).toEqual([])
  expect(learnerReaches('wrong', 'server')).toEqual(['SASL with the other server failed: it does not accept the user peer'])
})

test('a learner with a wrong password gives up, even if the leader does not require SASL', () => {
  expect(learnerReaches('wrong', 'on')).toEqual(['SASL with the other server failed: it does not accept the user peer'])
})
