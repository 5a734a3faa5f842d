// Server 1 of two voters, with an oracle that decides whether it may continue without server 2.

import { QuorumPacketType as Packet } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { Leader } from '../../src/zab/leader.ts'
import { makeConfig } from './configs.ts'
import { intBytes, learnerInfoBytes } from './learner-packets.ts'
import { LeaderRecorder, type NamedLink } from './recording-effects.ts'
import { zxidOf } from './transactions.ts'

const NO_BYTES = new Uint8Array(0)

class Bench {
  readonly effects = new LeaderRecorder()
  readonly leader: Leader<NamedLink>

  constructor(acceptedEpoch = 1, voters: readonly number[] = [1, 2]) {
    const committed = makeConfig(voters)
    this.leader = new Leader<NamedLink>(
      {
        sid: 1,
        acceptedEpoch,
        currentEpoch: 1,
        lastZxid: zxidOf(1, 5),
        hasTransactions: true,
        disk: { kind: 'whole', trust: 'trusted' },
        committed,
        lastSeen: committed,
        isReconfigEnabled: false,
        tickTimeMs: 2000,
        initLimitTicks: 10,
        syncLimitTicks: 5,
        snapshotSyncsMax: 10,
        diffSyncsMax: 100,
      },
      this.effects,
    )
    this.effects.onEpoch = () => this.leader.epochStored()
    this.leader.start()
  }

  allow(isAllowed: boolean): void {
    this.effects.isLoneAllowed = isAllowed
  }

  beat(count = 1): void {
    for (let index = 0; index < count; index++) this.leader.heartbeat()
  }

  /** Server 2 connects and accepts the epoch. */
  greet(acceptedEpoch = 1): NamedLink {
    const link = { name: 's2' }
    this.leader.linkOpened(link)
    this.send(link, Packet.followerInfo, zxidOf(acceptedEpoch, 0), learnerInfoBytes(2, 0))
    return link
  }

  /** Server 2 is brought up to date, and follows. */
  join(): NamedLink {
    const link = this.greet()
    this.send(link, Packet.ackEpoch, zxidOf(1, 5), intBytes(1))
    this.leader.beginSync(link, 'diff')
    this.leader.syncQueued(link)
    this.send(link, Packet.ack, zxidOf(this.leader.epoch, 0))
    return link
  }

  send(link: NamedLink, type: number, zxid: number, bytes: Uint8Array = NO_BYTES): void {
    this.leader.packet(link, type, zxid, bytes, 0, bytes.length)
  }

  /** A transaction of the epoch is proposed, and is on this server's disk. */
  write(counter: number): void {
    const zxid = zxidOf(this.leader.epoch, counter)
    this.leader.proposed(zxid)
    this.leader.selfSynced(zxid)
  }

  take(): string[] {
    return this.effects.take().filter((line) => !line.includes(' ping '))
  }
}

test('with the permission of the oracle, a server leads alone after a tick, in an epoch reserved for it', () => {
  const bench = new Bench()
  bench.allow(true)
  bench.beat()
  expect(bench.take()).toEqual([])
  bench.beat()
  expect(bench.take()).toEqual(['persist acceptedEpoch 2', 'persist currentEpoch 2', 'established 2.0'])
  bench.write(1)
  expect(bench.take()).toEqual(['commit 2.1'])
})

test('a lone leader skips an epoch that the other server could begin alone', () => {
  const bench = new Bench(2)
  bench.allow(true)
  bench.beat(2)
  expect(bench.leader.epoch).toBe(4)
})

test('a server does not lead alone without the permission of the oracle', () => {
  const bench = new Bench()
  bench.beat(21)
  expect(bench.take()).toEqual([expect.stringContaining('in the phase epoch: server 2 did not reach this phase')])
})

test('a server never leads alone among three voters', () => {
  const bench = new Bench(1, [1, 2, 3])
  bench.allow(true)
  bench.beat(20)
  expect(bench.take()).toEqual([])
})

test('a reachable partner is needed for a quorum, whatever the oracle says', () => {
  const bench = new Bench()
  const link = bench.join()
  bench.allow(true)
  bench.take()
  bench.beat(4)
  bench.write(1)
  expect(bench.take()).toEqual([])
  bench.send(link, Packet.ack, zxidOf(2, 1))
  expect(bench.take()).toEqual(['commit 2.1'])
})

test('a leader that loses its follower continues in its epoch, and first commits the pending proposals', () => {
  const bench = new Bench()
  const link = bench.join()
  bench.write(1)
  bench.take()
  bench.leader.linkClosed(link)
  bench.allow(true)
  bench.beat()
  bench.write(2)
  expect(bench.take()).toEqual([])
  bench.beat()
  bench.write(3)
  expect(bench.take()).toEqual(['commit 2.2', 'round 1 confirmed', 'round due', 'commit 2.3'])
  bench.beat(40)
  // The leader alone confirms the round of each heartbeat.
  expect(bench.take()).toEqual(Array.from({ length: 40 }, (_, i) => `round ${i + 2} confirmed`))
})

test('when the oracle withdraws its permission, commits stop and the leader resigns within a tick', () => {
  const bench = new Bench()
  bench.allow(true)
  bench.beat(2)
  bench.take()
  bench.allow(false)
  bench.write(1)
  expect(bench.take()).toEqual([])
  bench.beat(2)
  expect(bench.take()).toEqual([
    'resign: no quorum is in touch with this leader, server 1: server 2 cannot be heard. Do they run, and does the network let the servers reach each other?',
  ])
})

test('a returning partner is needed for commits only once it is synchronised', () => {
  const bench = new Bench()
  bench.allow(true)
  bench.beat(2)
  const link = bench.greet()
  bench.send(link, Packet.ackEpoch, zxidOf(1, 5), intBytes(1))
  bench.leader.beginSync(link, 'snap')
  bench.take()
  bench.write(1)
  expect(bench.take()).toEqual(['commit 2.1'])
  bench.leader.syncQueued(link)
  bench.take()
  bench.write(2)
  expect(bench.take()).toEqual([])
  bench.send(link, Packet.ack, zxidOf(2, 0))
  bench.send(link, Packet.ack, zxidOf(2, 2))
  expect(bench.take()).toEqual(['s2 upToDate', 'commit 2.2'])
})

test('a server does not lead alone in an epoch that its partner could also begin', () => {
  const bench = new Bench(2)
  const link = bench.greet()
  expect(bench.take()).toEqual(['persist acceptedEpoch 3', 's2 leaderInfo 3.0'])
  bench.leader.linkClosed(link)
  bench.allow(true)
  bench.beat(2)
  expect(bench.take()).toEqual(['resign: server 2 disconnected before it joined epoch 3: a later one begins'])
})

test('a lone leader can remove its partner, but cannot add servers while the partner is a voter', () => {
  const bench = new Bench()
  bench.allow(true)
  bench.beat(2)
  expect(bench.leader.isQuorumSynced(makeConfig([1], { version: 1 }))).toBe(true)
  const newcomer = { name: 's3' }
  bench.leader.linkOpened(newcomer)
  bench.send(newcomer, Packet.followerInfo, zxidOf(1, 0), learnerInfoBytes(3, 0))
  expect(bench.leader.isQuorumSynced(makeConfig([1, 3], { version: 1 }))).toBe(true)
  expect(bench.leader.isQuorumSynced(makeConfig([1, 2, 3], { version: 1 }))).toBe(false)
})
