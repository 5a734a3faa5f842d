// Complete elections over in-memory links: their results, and how listeners and links follow a change of membership.

import {
  type DecidedVote,
  type ElectionConfiguration,
  type Membership,
  makeQuorumVerifier,
  parseMembership,
} from '@tskeeper/core'
import { ByteWriter, PeerState, writeElectionHandshake } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import { type ElectionEvents, ElectionService, type ElectionSettings } from '../../../src/ensemble/election/election-service.ts'
import { noopConnectionHandler } from '../../../src/runtime/network.ts'
import { InMemoryRuntime } from '../in-memory-runtime.ts'

const settings: ElectionSettings = {
  electionConnectTimeoutMs: 5000,
  handshakeTimeoutMs: 2500,
  notificationIntervalMinMs: 200,
  notificationIntervalMaxMs: 60_000,
  electionBindAttemptsMax: 3,
  isPeerKeepAliveOn: false,
  listensOnAllAddresses: false,
  isMultiAddressEnabled: false,
  reachabilityCheckTimeoutMs: 1000,
  authentication: null,
  oracle: null,
  formerAddresses: [],
  history: { clusterId: () => 0, hasTransactions: () => true, compare() {} },
  quorumProofMs: 20_000,
}

function membershipOf(lines: Readonly<Record<string, string>>, version = 0): Membership {
  return parseMembership(new Map(Object.entries(lines)), version, false)
}

/** Server `id` has the election port 3880 + id + `shift`. */
function membersTo(count: number, version = 0, observers: readonly number[] = [], shift = 0): Membership {
  const lines: Record<string, string> = {}
  for (let id = 1; id <= count; id++) {
    const role = observers.includes(id) ? ':observer' : ''
    lines[`server.${id}`] = `127.0.0.1:${2880 + id}:${3880 + shift + id}${role}`
  }
  return membershipOf(lines, version)
}

class Server implements ElectionEvents {
  readonly id: number
  readonly service: ElectionService
  readonly outcomes: string[] = []
  readonly adopted: Membership[] = []
  zxid = 0
  epoch = 0

  constructor(world: InMemoryRuntime, id: number, membership: Membership, zxid = 0, epoch = 0, clusterId = 0) {
    this.id = id
    this.zxid = zxid
    this.epoch = epoch
    const recovered = { lastZxid: zxid, currentEpoch: epoch }
    const logger = new RecordingLogger()
    const own = { ...settings, history: { ...settings.history, clusterId: () => clusterId } }
    this.service = new ElectionService(id, this.#configuration(membership), recovered, own, world.runtime, logger, this)
  }

  look(): void {
    this.service.lookForLeader(this.zxid, this.epoch)
  }

  decided(state: PeerState, vote: DecidedVote, supporters: ReadonlySet<number>): void {
    const name = Object.keys(PeerState)[state]
    this.outcomes.push(`${name} ${vote.leader} by ${[...supporters].sort((a, b) => a - b).join()}`)
  }

  adoptConfiguration(membership: Membership): boolean {
    this.adopted.push(membership)
    this.service.restart(this.#configuration(membership))
    this.look()
    return true
  }

  voterLooking(): void {}
  leaderReplaced(): void {}
  leaderMissed(): void {}

  failed(error: Error): void {
    this.outcomes.push(error.message)
  }

  #configuration(membership: Membership): ElectionConfiguration {
    const role = membership.members.get(this.id)?.role ?? 'participant'
    return { role, committed: makeQuorumVerifier(membership), lastSeen: null }
  }
}

test('three servers that start together elect a leader without waiting for a timer', () => {
  const world = new InMemoryRuntime()
  const servers = [1, 2, 3].map((id) => new Server(world, id, membersTo(3), id === 2 ? 5 : 4))
  for (const server of servers) server.look()
  world.settle()
  expect(servers.map(({ outcomes }) => outcomes)).toEqual([
    ['following 2 by 1,2,3'],
    ['leading 2 by 1,2,3'],
    ['following 2 by 1,2,3'],
  ])
})

test('two of three servers wait briefly for a third that never started, which joins them later', () => {
  const world = new InMemoryRuntime()
  const [one, two] = [1, 2].map((id) => new Server(world, id, membersTo(3))) as [Server, Server]
  one.look()
  two.look()
  world.settle()
  expect([one.outcomes, two.outcomes]).toEqual([[], []])
  world.advance(250)
  expect([one.outcomes, two.outcomes]).toEqual([['following 2 by 1,2'], ['leading 2 by 1,2']])
  const three = new Server(world, 3, membersTo(3))
  three.look()
  world.settle()
  expect(three.outcomes).toEqual(['following 2 by 1,2'])
})

test('when the leader of three dies, the others elect a new one as soon as they find its port closed', () => {
  const world = new InMemoryRuntime()
  const servers = [1, 2, 3].map((id) => new Server(world, id, membersTo(3))) as [Server, Server, Server]
  const [one, two, three] = servers
  for (const server of servers) server.look()
  world.advance(1000)
  expect(three.outcomes).toEqual(['leading 3 by 1,2,3'])
  three.service.stop()
  // The two servers have not yet noticed that their links to the leader are closed, and send their next votes over them.
  one.look()
  two.look()
  world.advance(20)
  expect([one.outcomes.at(-1), two.outcomes.at(-1)]).toEqual(['following 2 by 1,2', 'leading 2 by 1,2'])
})

test('two of three servers wait 200 ms for a third that accepts connections but stays silent', () => {
  const world = new InMemoryRuntime()
  const [one, two] = [1, 2].map((id) => new Server(world, id, membersTo(3))) as [Server, Server]
  world.listen(
    { host: '127.0.0.1', port: 3883, backlog: -1, keepAlive: false },
    () => {},
    () => {},
  )
  one.look()
  two.look()
  world.advance(199)
  expect([one.outcomes, two.outcomes]).toEqual([[], []])
  world.advance(300)
  expect([one.outcomes, two.outcomes]).toEqual([['following 2 by 1,2'], ['leading 2 by 1,2']])
})

test('an observer finds the leader and is never asked for a vote', () => {
  const world = new InMemoryRuntime()
  const membership = membersTo(4, 0, [4])
  const servers = [1, 2, 3, 4].map((id) => new Server(world, id, membership))
  for (const server of servers) server.look()
  world.advance(1000)
  expect(servers.map(({ outcomes }) => outcomes.at(-1))).toEqual([
    'following 3 by 1,2,3',
    'following 3 by 1,2,3',
    'leading 3 by 1,2,3',
    expect.stringMatching(/^observing 3 by/),
  ])
})

test('a lone server elects no leader, and its votes reach servers that start later', () => {
  const world = new InMemoryRuntime()
  const one = new Server(world, 1, membersTo(3))
  one.look()
  world.advance(10_000)
  expect(one.outcomes).toEqual([])
  const two = new Server(world, 2, membersTo(3))
  two.look()
  world.advance(500)
  expect(one.outcomes).toEqual(['following 2 by 1,2'])
})

test('a looking server with an old configuration adopts the newer one, moves its listener and completes the election', () => {
  const world = new InMemoryRuntime()
  const newer = membersTo(3, 0x100000005, [], 100)
  const old = membershipOf({
    'server.1': '127.0.0.1:2881:3881',
    'server.2': '127.0.0.1:2882:3982',
    'server.3': '127.0.0.1:2883:3983',
  })
  const one = new Server(world, 1, old)
  const two = new Server(world, 2, newer)
  two.look()
  one.look()
  world.advance(3000)
  expect(one.adopted.map(({ version }) => version)).toEqual([0x100000005])
  expect(one.service.ports).toEqual([3981])
  expect([one.outcomes, two.outcomes]).toEqual([['following 2 by 1,2'], ['leading 2 by 1,2']])
  expect(one.service.machine.round, 'rounds are counted anew').toBe(two.service.machine.round)
})

test('a restart with the same address keeps the listener and drops the links', () => {
  const world = new InMemoryRuntime()
  const servers = [1, 2].map((id) => new Server(world, id, membersTo(2))) as [Server, Server]
  for (const server of servers) server.look()
  world.settle()
  const [one] = servers
  const links = world.dialled.filter(({ connection }) => !connection.isClosed)
  expect(links.length).toBe(1)
  one.service.restart({ role: 'participant', committed: makeQuorumVerifier(membersTo(3, 7)), lastSeen: null })
  world.settle()
  expect(links.every(({ connection }) => connection.isClosed)).toBe(true)
  expect(one.service.ports).toEqual([3881])
  expect(one.service.machine.state).toBe(PeerState.following)
  expect(one.service.machine.currentVote.leader).toBe(2)
  expect(one.service.machine.round).toBe(0)
})

test.each([
  { list: 'the same address', shift: 0, expected: ['dial', 'cancel', 'dial'] },
  { list: 'another address', shift: 10, expected: ['dial'] },
])('after a restart that lists a member at $list, its call from a new IP address gives $expected', ({ shift, expected }) => {
  const world = new InMemoryRuntime()
  const [one, two] = [1, 2].map((id) => new Server(world, id, membersTo(2))) as [Server, Server]
  for (const server of [one, two]) server.look()
  world.settle()
  one.service.stop()
  const next = { role: 'participant', committed: makeQuorumVerifier(membersTo(2, 7, [], shift)), lastSeen: null } as const
  two.service.configure(next)
  two.service.restart(next)
  world.settle()

  // Attempts on the member hang, as on the address of a machine that is gone.
  const steps: string[] = []
  const connect = world.connect.bind(world)
  world.connect = () => {
    steps.push('dial')
    return { cancel: () => steps.push('cancel') }
  }
  two.look()
  const handshake = new ByteWriter()
  writeElectionHandshake(handshake, 1, [{ host: '127.0.0.1', port: 3881 + shift }], false)
  connect(
    { host: '127.0.0.1', port: 3882 + shift, timeoutMs: 1000, noDelay: true, keepAlive: false },
    noopConnectionHandler,
    (_, connection) => {
      Object.assign(world.dialled.at(-1)?.connection.peer ?? {}, { remoteAddress: '127.0.0.9' })
      connection?.write(handshake.toBytes(), handshake.toBytes().length)
      connection?.end()
    },
  )
  world.settle()
  expect(steps).toEqual(expected)
})

test('a stopped service neither listens nor sends', () => {
  const world = new InMemoryRuntime()
  const servers = [1, 2].map((id) => new Server(world, id, membersTo(3))) as [Server, Server]
  const [one, two] = servers
  one.look()
  one.service.stop()
  two.look()
  world.advance(100_000)
  expect([one.outcomes, two.outcomes]).toEqual([[], []])
  expect(world.dialled).toEqual([])
})

test('malformed payloads are ignored, and the link stays open', () => {
  const world = new InMemoryRuntime()
  const one = new Server(world, 1, membersTo(3))
  const two = new Server(world, 2, membersTo(3))
  two.look()
  world.settle()
  const link = world.dialled.find(({ to }) => to === '127.0.0.1:3881')?.connection
  for (const length of [1, 27, 39, 41, 43]) {
    const frame = new Uint8Array(4 + length).fill(0xff)
    new DataView(frame.buffer).setInt32(0, length)
    link?.write(frame, frame.length)
  }
  world.settle()
  expect(link?.isClosed).toBe(false)
  one.look()
  world.advance(500)
  expect(one.outcomes).toEqual(['following 2 by 1,2'])
})

test.each([
  [3, 11, true],
  [7, 11, true],
  [7, 22, false],
])('server %i of cluster %i finds other ids of cluster 11 at its addresses, and takes their list: %s', (id, clusterId, joins) => {
  const world = new InMemoryRuntime()
  const listOf = (ids: number[], version: number) =>
    membershipOf(Object.fromEntries(ids.map((each, at) => [`server.${each}`, `127.0.0.1:${2881 + at}:${3881 + at}`])), version)
  for (const successor of [5, 6]) new Server(world, successor, listOf([5, 6, id], 9), 9, 0, 11).look()
  world.advance(1000)
  const returning = new Server(world, id, listOf([1, 2, id], 1), 1, 0, clusterId)
  returning.look()
  world.advance(2000)
  expect([returning.adopted.length, returning.outcomes.join().startsWith('following 6')]).toEqual([Number(joins), joins])
})
