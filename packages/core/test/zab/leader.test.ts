import { ByteWriter, QuorumPacketType as Packet, writeExtension, writeLearnerInfo } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { MemberReplacements } from '../../src/membership/member-replacements.ts'
import type { QuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import { Leader } from '../../src/zab/leader.ts'
import { makeConfig } from './configs.ts'
import { ackEpochBytes, intBytes, learnerInfoBytes } from './learner-packets.ts'
import { LeaderRecorder, type NamedLink } from './recording-effects.ts'
import { sidBytes, zxidOf } from './transactions.ts'

const NO_BYTES = new Uint8Array(0)

interface Start {
  readonly voters?: readonly number[]
  readonly observers?: readonly number[]
  readonly committed?: QuorumVerifier
  readonly lastSeen?: QuorumVerifier
  readonly isReconfigEnabled?: boolean
  readonly acceptedEpoch?: number
  readonly hasTransactions?: boolean
  /** The leader's disk is empty, so it founds an ensemble. */
  readonly isEmpty?: boolean
  readonly use?: 'foreign' | 'standalone'
  readonly snapshotSyncsMax?: number
  readonly replacements?: MemberReplacements
}

/** Server 1, elected with epoch 1 and the last transaction 1.5. */
class Bench {
  readonly effects = new LeaderRecorder()
  readonly leader: Leader<NamedLink>
  readonly links = new Map<string, NamedLink>()

  constructor(start: Start = {}) {
    const committed = start.committed ?? makeConfig(start.voters ?? [1, 2, 3], { observers: start.observers ?? [] })
    this.leader = new Leader<NamedLink>(
      {
        sid: 1,
        acceptedEpoch: start.acceptedEpoch ?? 1,
        currentEpoch: start.isEmpty ? 0 : 1,
        lastZxid: start.isEmpty ? 0 : zxidOf(1, 5),
        hasTransactions: start.hasTransactions ?? !start.isEmpty,
        disk: { kind: start.use ?? 'whole', trust: 'trusted' },
        committed,
        lastSeen: start.lastSeen ?? committed,
        isReconfigEnabled: start.isReconfigEnabled ?? false,
        ...(start.replacements && { replacements: start.replacements }),
        tickTimeMs: 2000,
        initLimitTicks: 10,
        syncLimitTicks: 5,
        snapshotSyncsMax: start.snapshotSyncsMax ?? 10,
        diffSyncsMax: 100,
      },
      this.effects,
    )
    this.effects.onEpoch = () => this.leader.epochStored()
    this.leader.start()
  }

  take(): string[] {
    return this.effects.take()
  }

  open(name: string): NamedLink {
    const link = { name }
    this.links.set(name, link)
    this.leader.linkOpened(link)
    return link
  }

  send(link: NamedLink, type: number, zxid: number, bytes: Uint8Array = NO_BYTES): boolean {
    return this.leader.packet(link, type, zxid, bytes, 0, bytes.length)
  }

  greet(sid: number, acceptedEpoch = 1, isObserver = false): NamedLink {
    const link = this.open(`s${sid}`)
    this.send(link, isObserver ? Packet.observerInfo : Packet.followerInfo, zxidOf(acceptedEpoch, 0), learnerInfoBytes(sid, 0))
    return link
  }

  /** Like `greet`, for a follower of this release. */
  greetAsOurs(sid: number, acceptedEpoch = 1, hasAdoptedEpoch = false): NamedLink {
    const link = this.open(`s${sid}`)
    const info = new ByteWriter()
    info.writeBytes(learnerInfoBytes(sid, 0))
    writeExtension(info, { readableBytes: 1000, lastTransaction: null, hasLeases: true, answersEarly: true, hasAdoptedEpoch })
    this.send(link, Packet.followerInfo, zxidOf(acceptedEpoch, 0), info.toBytes())
    return link
  }

  /** The servers that have had a roll call since the last `take`, each with a function that answers it. */
  takeRollCalls(): Map<string, () => void> {
    const calls = this.take().flatMap((line) => [...line.matchAll(/^(\w+) roll call (\d+)/g)])
    const answer = (name: string, time: number) => () => this.send(this.links.get(name) as NamedLink, Packet.ping, -time)
    return new Map(calls.map(([, name = '', time]) => [name, answer(name, Number(time))]))
  }

  promise(link: NamedLink, epoch: number, lastZxid: number): void {
    this.send(link, Packet.ackEpoch, lastZxid, intBytes(epoch))
  }

  synchronise(link: NamedLink): void {
    this.leader.beginSync(link, 'diff')
    this.leader.syncQueued(link)
  }

  ack(link: NamedLink, epoch: number, counter: number): void {
    this.send(link, Packet.ack, zxidOf(epoch, counter))
  }

  /** Joins a learner in any phase of the leader, up to the ACK of NEWLEADER. */
  join(sid: number, isObserver = false): NamedLink {
    const link = this.greet(sid, 1, isObserver)
    this.promise(link, 1, zxidOf(1, 5))
    this.synchronise(link)
    this.ack(link, this.leader.epoch, 0)
    return link
  }

  /** Leads epoch 2 with the given followers. */
  lead(...sids: number[]): NamedLink[] {
    const links = sids.map((sid) => this.greet(sid))
    for (const link of links) this.promise(link, 1, zxidOf(1, 5))
    for (const link of links) this.synchronise(link)
    for (const link of links) this.ack(link, 2, 0)
    expect(this.leader.phase).toBe('leading')
    this.take()
    return links
  }

  commit(counter: number, followers: readonly NamedLink[]): void {
    if (this.leader.lastProposed < zxidOf(2, counter)) this.leader.proposed(zxidOf(2, counter))
    for (const link of followers) this.ack(link, 2, counter)
    this.leader.selfSynced(zxidOf(2, counter))
  }

  promiseEmpty(sid: number, bytes = ackEpochBytes(0, []), link = this.greet(sid, 0)): void {
    this.send(link, Packet.ackEpoch, 0, bytes)
  }

  /** The learners whose synchronisation has begun since the last `take`. */
  takeSynced(): string[] {
    return this.take().flatMap((line) => /^(\w+) synchronise/.exec(line)?.[1] ?? [])
  }

  beat(count: number): void {
    for (let index = 0; index < count; index++) this.leader.heartbeat()
  }
}

test('the new epoch needs a quorum, exceeds all reported epochs, and is durable before it is sent', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  bench.greet(2, 1)
  expect(bench.take()).toEqual([])

  bench.greet(3, 6)

  expect(bench.take()).toEqual(['persist acceptedEpoch 7', 's2 leaderInfo 7.0', 's3 leaderInfo 7.0'])
})

test('an observer raises the epoch but is no part of the quorum', () => {
  const bench = new Bench({ observers: [4] })
  bench.greet(4, 8, true)
  expect(bench.take()).toEqual([])

  bench.greet(2, 1)

  expect(bench.take()).toEqual(['persist acceptedEpoch 9', 's4 leaderInfo 9.0', 's2 leaderInfo 9.0'])
})

test('a learner with the id of the leader is disconnected and never counted', () => {
  const bench = new Bench()
  bench.greet(1, 9)
  expect(bench.take()).toEqual(['s1 closed: it has the id of this server, 1: one of the two servers has a wrong myid file'])

  bench.greet(2, 1)

  expect(bench.take()).toEqual(['persist acceptedEpoch 2', 's2 leaderInfo 2.0'])
})

test('a leader that is its own quorum leads at once', () => {
  const bench = new Bench({ voters: [1] })

  expect(bench.take()).toEqual(['persist acceptedEpoch 2', 'persist currentEpoch 2', 'established 2.0'])
})

test('a leader resigns instead of beginning an epoch whose zxids exceed a safe integer', () => {
  const bench = new Bench({ voters: [1], acceptedEpoch: 2 ** 21 - 1 })

  expect(bench.take()).toEqual(['resign: epoch 2097152 is larger than 2097151, the largest that this server can work with'])
})

test('the current epoch is durable before anyone is synchronised', () => {
  const bench = new Bench()
  const link = bench.greet(2)
  bench.take()

  bench.promise(link, 1, zxidOf(1, 3))

  expect(bench.take()).toEqual(['persist currentEpoch 2', 's2 synchronise from 1.3'])
})

test.each([
  ['a later epoch', 2, zxidOf(1, 1)],
  ['a later transaction of the same epoch', 1, zxidOf(1, 6)],
])('a follower with %s is ahead of the leader and is refused', (_, epoch, lastZxid) => {
  const bench = new Bench()
  const link = bench.greet(2)
  bench.greet(3)
  bench.take()

  bench.promise(link, epoch, lastZxid)

  expect(bench.take()[0]).toMatch(/^s2 closed: it is ahead of this leader/)
  expect(bench.leader.phase).toBe('promises')
})

test('a follower that had already accepted this epoch does not count for the quorum, but is synchronised afterwards', () => {
  const bench = new Bench()
  const two = bench.greet(2)
  const three = bench.greet(3)
  bench.take()

  bench.promise(two, -1, zxidOf(1, 4))
  expect(bench.take()).toEqual([])
  bench.promise(three, 1, zxidOf(1, 5))

  expect(bench.take()).toEqual(['persist currentEpoch 2', 's2 synchronise from 1.4', 's3 synchronise from 1.5'])
})

test('a leader begins a later epoch at its next heartbeat if the ACKEPOCH that it needs was lost with a connection', () => {
  const bench = new Bench()
  bench.leader.linkClosed(bench.greet(2))
  bench.promise(bench.greet(2, 2), -1, zxidOf(1, 5))

  bench.beat(1)

  expect(bench.leader.phase).toBe('over')
})

test.each([
  { epoch: 1, lastZxid: zxidOf(1, 4), isJoining: true },
  { epoch: 0, lastZxid: 0, isJoining: false },
])('a connected quorum is worth waiting for, unless it depends on a new disk: %o', ({ epoch, lastZxid, isJoining }) => {
  const bench = new Bench()
  const two = bench.greet(2)
  expect(bench.leader.isQuorumJoining).toBe(true)

  bench.promise(two, epoch, lastZxid)

  expect(bench.leader.isQuorumJoining).toBe(isJoining)
})

test('a quorum is still joining if a follower has acknowledged NEWLEADER and left, while a slower one is synchronised', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const two = bench.greet(2)
  const three = bench.greet(3)
  for (const link of [two, three]) bench.promise(link, 1, zxidOf(1, 4))
  bench.synchronise(two)
  bench.ack(two, 2, 0)

  bench.leader.linkClosed(two)
  expect(bench.leader.isQuorumJoining).toBe(true)
  bench.leader.linkClosed(three)
  expect(bench.leader.isQuorumJoining).toBe(false)
})

test('a disk that is new since the quorum of ACKEPOCHs waits, although the ensemble has no transaction', () => {
  const bench = new Bench({ hasTransactions: false })
  bench.promise(bench.greet(2), 1, zxidOf(1, 5))
  bench.take()
  bench.promiseEmpty(2)
  expect([bench.takeSynced(), bench.leader.isQuorumJoining]).toEqual([[], false])

  bench.join(3)
  expect([bench.takeSynced(), bench.leader.phase]).toEqual([['s3', 's2'], 'leading'])
})

test('a follower that joins after the quorum of ACKEPOCHs is not checked for being ahead', () => {
  const bench = new Bench()
  bench.lead(2)
  const late = bench.greet(3)

  bench.promise(late, 1, zxidOf(1, 7))

  expect(bench.take()).toEqual(['s3 leaderInfo 2.0', 's3 synchronise from 1.7'])
})

test('a leader sends UPTODATE only after a quorum has acknowledged NEWLEADER', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const two = bench.greet(2)
  const three = bench.greet(3)
  for (const link of [two, three]) bench.promise(link, 1, zxidOf(1, 5))
  for (const link of [two, three]) bench.synchronise(link)
  bench.take()

  bench.ack(two, 2, 0)
  expect(bench.take()).toEqual([])
  bench.ack(three, 2, 0)

  expect(bench.take()).toEqual(['established 2.0', 's2 upToDate', 's3 upToDate'])
})

test('a learner that joins later is synchronised without waiting for others', () => {
  const bench = new Bench()
  bench.lead(2)

  bench.join(3)

  expect(bench.take()).toEqual(['s3 leaderInfo 2.0', 's3 synchronise from 1.5', 's3 newLeader 2.0 version 0.0', 's3 upToDate'])
  expect(bench.leader.forwarding.map((link) => link.name)).toEqual(['s2', 's3'])
})

test('a learner gets live packets from the end of its sync on, after NEWLEADER', () => {
  const bench = new Bench()
  bench.lead(2)
  const link = bench.greet(3)
  bench.promise(link, 1, zxidOf(1, 5))
  bench.take()

  bench.leader.beginSync(link, 'snap')
  expect(bench.leader.forwarding).not.toContain(link)
  expect(bench.take()).toEqual([])
  bench.leader.syncQueued(link)

  expect(bench.leader.forwarding).toContain(link)
  expect(bench.take()).toEqual(['s3 newLeader 2.0 version 0.0'])
})

test('a learner whose synchronisation fails is disconnected, and its slot is freed', () => {
  const bench = new Bench({ observers: [4, 5], snapshotSyncsMax: 1 })
  bench.lead(2)
  const four = bench.greet(4, 1, true)
  const five = bench.greet(5, 1, true)
  for (const link of [four, five]) bench.promise(link, 1, zxidOf(1, 1))
  bench.leader.beginSync(four, 'snap')
  bench.take()

  bench.leader.close(four, 'the log is gone')

  expect(bench.take()).toEqual(['s4 closed: the log is gone'])
  expect(bench.leader.beginSync(five, 'snap')).toBe(true)
})

test('a connection that does not begin with FOLLOWERINFO or OBSERVERINFO is closed', () => {
  const bench = new Bench()

  bench.send(bench.open('stranger'), Packet.request, -1)

  expect(bench.take()[0]).toMatch(/^stranger closed: its first packet is request/)
})

test('a learner that knows a newer configuration is refused', () => {
  const bench = new Bench()

  bench.send(bench.open('s2'), Packet.followerInfo, zxidOf(1, 0), learnerInfoBytes(2, 5))

  expect(bench.take()).toEqual(["s2 closed: its configuration version 5 is newer than this server's version 0"])
})

/** The winner holds version 5 as a proposal, and server 2 has committed `configVersion`. */
function greetedWith(configVersion: number, isEmpty: boolean): Bench {
  const bench = new Bench({ lastSeen: makeConfig([1, 2, 3], { observers: [4], version: 5 }), isReconfigEnabled: true })
  const identity = { clusterId: 0, serverId: 2, recipientId: 1, servingEpoch: 0, isEmpty, relatedIds: [], marks: [] }
  const out = new ByteWriter(128)
  writeLearnerInfo(out, { serverId: 2, protocolVersion: 0x10000, configVersion })
  writeExtension(out, { readableBytes: 1 << 20, lastTransaction: null, hasLeases: true, identity })
  bench.send(bench.open('s2'), Packet.followerInfo, 0, out.bytes.slice(0, out.position))
  return bench
}

test.each([true, false])('a learner that has committed the proposed configuration is refused (empty: %s)', (isEmpty) => {
  expect(greetedWith(5, isEmpty).take()).toEqual(["s2 closed: its configuration version 5 is newer than this server's version 0"])
})

test('the leader resigns if a voter has accepted a later epoch, so that a new epoch begins', () => {
  const bench = new Bench()
  bench.lead(2)

  bench.greet(3, 4)

  expect(bench.take()).toEqual([
    'exceed 4',
    'resign: server 3 has promised epoch 4 and cannot follow in epoch 2: a later one begins',
  ])
  expect(bench.leader.phase).toBe('over')
})

test.each([
  [2 ** 21 - 2, /^resign/],
  [2 ** 21 - 1, /^s3 leaderInfo/],
])('an accepted epoch %i that is reported late is not passed on to the next epoch', (epoch, reaction) => {
  const bench = new Bench()
  bench.lead(2)

  bench.greet(3, epoch)

  expect(bench.take()).toEqual([expect.stringMatching(reaction)])
})

test('I21: the leader does not resign for an observer with a later epoch, or for a voter that has accepted the same epoch', () => {
  const bench = new Bench({ observers: [4] })
  bench.lead(2)

  bench.greet(4, 4, true)
  bench.greet(3, 2)

  expect(bench.take()).toEqual(['s4 leaderInfo 2.0', 's3 leaderInfo 2.0'])
  expect(bench.leader.phase).toBe('leading')
})

test('a truncated first packet closes only its own connection', () => {
  const bench = new Bench()

  bench.send(bench.open('s2'), Packet.followerInfo, zxidOf(1, 0), new Uint8Array(5))

  expect(bench.take()[0]).toMatch(/^s2 closed: its followerInfo cannot be read/)
})

test('a server that connects again replaces its older connection', () => {
  const bench = new Bench()
  const [old] = bench.lead(2)
  bench.effects.lines = []

  const link = bench.open('s2 again')
  bench.send(link, Packet.followerInfo, zxidOf(2, 0), learnerInfoBytes(2, 0))

  expect(bench.take()).toEqual(['s2 closed: server 2 has connected again', 's2 again leaderInfo 2.0'])
  expect(bench.leader.forwarding).not.toContain(old)
})

test('replaced-disk-stays-out: a disk from before a replacement does not count, and does not push its successor out', () => {
  const replacements = new MemberReplacements((id) => ({ formerAddresses: [], zxid: id === 3 ? zxidOf(1, 4) : 0 }))
  const bench = new Bench({ committed: makeConfig([1, 2, 3], { version: zxidOf(1, 4) }), replacements })
  const refusal = expect.stringContaining('s3 closed: its disk is from before server 3 was replaced')
  bench.promise(bench.greet(3), 1, zxidOf(1, 3))
  expect([bench.take().at(-1), bench.leader.phase]).toEqual([refusal, 'promises'])
  const ofIncompleteDisk = ackEpochBytes(0, [], false, 0, true, { epoch: 1, zxid: zxidOf(1, 3), isExact: true })
  bench.send(bench.greet(3), Packet.ackEpoch, 0, ofIncompleteDisk)
  expect([bench.take().at(-1), bench.leader.phase]).toEqual([refusal, 'promises'])

  const successor = bench.join(3)
  bench.take()
  bench.promise(bench.greet(3, 2), -1, zxidOf(1, 3))
  expect([bench.take(), bench.leader.forwarding]).toEqual([['s3 leaderInfo 2.0', refusal], [successor]])

  bench.promise(bench.greet(3, 2), -1, zxidOf(1, 5))
  expect(bench.take()).toContain('s3 closed: server 3 has connected again')
})

test('proposals are committed in order, up to the highest one that a quorum has on disk', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  bench.leader.proposed(zxidOf(2, 4))

  bench.leader.selfSynced(zxidOf(2, 3))
  expect(bench.take()).toEqual([])
  if (two === undefined) throw new Error('a follower is missing')
  bench.ack(two, 2, 4)

  expect(bench.take()).toEqual(['commit 2.3'])
  bench.leader.selfSynced(zxidOf(2, 4))
  expect(bench.take()).toEqual(['commit 2.4'])
})

test.each([
  ['of three', 3, 1],
  ['of four', 4, 2],
  ['of five', 5, 2],
])('%s servers a majority commits, and one server fewer does not', (_, count, others) => {
  const voters = Array.from({ length: count }, (_, index) => index + 1)
  const bench = new Bench({ voters })
  const links = bench.lead(...voters.slice(1))
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.selfSynced(zxidOf(2, 1))

  for (const link of links.slice(0, others - 1)) bench.ack(link, 2, 1)
  expect(bench.take()).toEqual([])
  for (const link of links.slice(others - 1, others)) bench.ack(link, 2, 1)

  expect(bench.take()).toEqual(['commit 2.1'])
})

test('acknowledgements of an observer and of a server that does not vote commit nothing', () => {
  const bench = new Bench({ observers: [4] })
  bench.lead(2)
  const observer = bench.join(4, true)
  const guest = bench.join(9)
  bench.take()
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.selfSynced(zxidOf(2, 1))

  bench.ack(observer, 2, 1)
  bench.ack(guest, 2, 1)

  expect(bench.take()).toEqual([])
})

test('3.8: acknowledgements of already committed transactions are ignored silently', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  if (two === undefined) throw new Error('a follower is missing')

  bench.ack(two, 2, 0)
  bench.ack(two, 1, 4)
  bench.ack(two, 1, 5)

  expect(bench.take()).toEqual([])
})

test('a proposal acknowledged before NEWLEADER counts, and the leader still waits for the ACK of NEWLEADER', () => {
  const bench = new Bench()
  bench.lead(2)
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.selfSynced(zxidOf(2, 1))
  const link = bench.greet(3)
  bench.promise(link, 1, zxidOf(1, 5))
  bench.synchronise(link)
  bench.take()

  bench.ack(link, 2, 1)
  expect(bench.take()).toEqual(['commit 2.1'])
  bench.ack(link, 2, 0)
  expect(bench.take()).toEqual(['s3 upToDate'])
})

test('an acknowledgement of an unproposed zxid is reported and not counted', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.selfSynced(zxidOf(2, 1))

  if (two === undefined) throw new Error('a follower is missing')
  bench.ack(two, 2, 2)

  expect(bench.take()).toEqual(['report: server 2 acknowledged 200000002, which was never proposed'])
})

test('a follower that is synchronised again must repeat its acknowledgements, because its log may be truncated', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const [two] = bench.lead(2, 3)
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.selfSynced(zxidOf(2, 1))
  if (two === undefined) throw new Error('a follower is missing')
  bench.ack(two, 2, 1)
  const again = bench.greet(2, 2)
  bench.promise(again, 2, zxidOf(2, 1))
  bench.take()

  const three = bench.links.get('s3')
  if (three === undefined) throw new Error('a follower is missing')
  bench.ack(three, 2, 1)
  expect(bench.take()).toEqual([])

  bench.synchronise(again)
  bench.ack(again, 2, 0)
  bench.ack(again, 2, 1)
  expect(bench.take()).toContain('commit 2.1')
})

test('I8: nothing is proposed before a quorum has acknowledged NEWLEADER', () => {
  const bench = new Bench()

  expect(() => bench.leader.proposed(zxidOf(2, 1))).toThrow('a leader must not propose before')
})

test('I20: the counter 0xffffffff is never proposed', () => {
  const bench = new Bench()
  bench.lead(2)

  expect(() => bench.leader.proposed(zxidOf(2, 0xffffffff))).toThrow('must not have the counter 0xffffffff')
})

test('I20: a learner reaches a checkpoint when it has answered a later PING, and a follower has synced the proposals', () => {
  const bench = new Bench({ observers: [4] })
  const [two] = bench.lead(2) as [NamedLink]
  const observer = bench.join(4, true)
  bench.leader.proposed(zxidOf(2, 1))
  bench.take()

  const checkpoint = bench.leader.pingAll()
  const reached = (): boolean[] => [two, observer].map((link) => bench.leader.hasReached(link, checkpoint))
  bench.leader.beginRound()
  bench.send(two, Packet.ping, 1)
  expect(bench.take()).toEqual(['round due', 's2 ping 0.1', 's4 ping 0.1', 'round 1 confirmed'])
  expect(reached()).toEqual([false, false])
  bench.send(observer, Packet.ping, 1)
  bench.send(two, Packet.ack, zxidOf(2, 1))

  expect(reached()).toEqual([true, true])
})

test("a sync of the leader's own client waits for the answers of a quorum to a later PING", () => {
  const bench = new Bench()
  const [two] = bench.lead(2, 3) as [NamedLink]

  bench.leader.syncRequested(null, zxidOf(2, 0))
  bench.leader.beginRound()
  expect(bench.take()).toEqual(['round due', 's2 ping 0.1', 's3 ping 0.1'])
  bench.send(two, Packet.ping, 0)
  expect(bench.take()).toEqual([])
  bench.send(two, Packet.ping, 1)

  expect(bench.take()).toEqual(['round 1 confirmed', 'own sync'])
})

test('syncs that arrive during a round share the next one', () => {
  const bench = new Bench()
  const [two, three] = bench.lead(2, 3) as [NamedLink, NamedLink]
  bench.leader.syncRequested(null, zxidOf(2, 0))
  bench.leader.beginRound()
  bench.take()

  bench.leader.syncRequested(null, zxidOf(2, 0))
  bench.leader.syncRequested(null, zxidOf(2, 0))
  bench.send(two, Packet.ping, 1)
  bench.leader.beginRound()
  bench.send(three, Packet.ping, 1)
  expect(bench.take()).toEqual(['round 1 confirmed', 'own sync', 'round due', 's2 ping 0.2', 's3 ping 0.2'])
  bench.send(three, Packet.ping, 2)

  expect(bench.take()).toEqual(['round 2 confirmed', 'own sync', 'own sync'])
})

test("with five voters, a follower's sync waits for a confirmation round in which observers do not count", () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5], observers: [6] })
  const [two, three] = bench.lead(2, 3) as [NamedLink, NamedLink]
  const observer = bench.join(6, true)

  bench.leader.syncRequested(two, zxidOf(2, 0))
  bench.leader.beginRound()
  bench.take()
  bench.send(two, Packet.ping, 1)
  bench.send(observer, Packet.ping, 1)
  expect(bench.take()).toEqual([])
  bench.send(three, Packet.ping, 1)

  expect(bench.take()).toEqual(['round 1 confirmed', 's2 sync'])
})

test('a sync is confirmed by the commit of a later proposal, but not of an earlier one', () => {
  const bench = new Bench()
  const [two] = bench.lead(2) as [NamedLink]
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.syncRequested(null, zxidOf(2, 1))
  bench.leader.proposed(zxidOf(2, 2))
  bench.leader.selfSynced(zxidOf(2, 2))
  bench.take()

  bench.ack(two, 2, 1)
  expect(bench.take()).toEqual(['commit 2.1'])
  bench.ack(two, 2, 2)

  expect(bench.take()).toEqual(['own sync', 'commit 2.2'])
})

test('a follower that joins during a confirmation round is pinged at once', () => {
  const bench = new Bench()
  const [two] = bench.lead(2) as [NamedLink]
  bench.leader.linkClosed(two)
  bench.leader.syncRequested(null, zxidOf(2, 0))
  bench.leader.beginRound()

  bench.send(bench.join(3), Packet.ping, 1)

  expect(bench.take().slice(-3)).toEqual(['s3 ping 0.1', 'round 1 confirmed', 'own sync'])
})

test('among three voters, the sync of a follower is answered as soon as all earlier proposals are committed', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  if (two === undefined) throw new Error('a follower is missing')

  bench.leader.syncRequested(two, zxidOf(2, 0))
  expect(bench.take()).toEqual(['s2 sync'])
  bench.leader.proposed(zxidOf(2, 3))
  bench.leader.syncRequested(two, zxidOf(2, 2))
  bench.leader.selfSynced(zxidOf(2, 3))
  bench.ack(two, 2, 1)
  expect(bench.take()).toEqual(['commit 2.1'])
  bench.ack(two, 2, 3)

  expect(bench.take()).toEqual(['commit 2.2', 's2 sync', 'commit 2.3'])
})

test('a sync is answered before the commits of later writes, even if all are acknowledged at once', () => {
  const bench = new Bench()
  const [two, three] = bench.lead(2, 3) as [NamedLink, NamedLink]
  bench.leader.proposed(zxidOf(2, 4))
  bench.leader.syncRequested(two, zxidOf(2, 1))
  bench.leader.syncRequested(three, zxidOf(2, 1))
  bench.leader.syncRequested(two, zxidOf(2, 3))
  bench.leader.selfSynced(zxidOf(2, 4))
  bench.take()

  bench.ack(two, 2, 4)

  expect(bench.take()).toEqual(['commit 2.1', 's2 sync', 's3 sync', 'commit 2.3', 's2 sync', 'commit 2.4'])
})

test('REQUEST, PING and REVALIDATE are passed to the shell once the learner is in broadcast', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  const early = bench.greet(3)
  if (two === undefined) throw new Error('a follower is missing')

  expect(bench.send(two, Packet.request, -1)).toBe(true)
  expect(bench.send(two, Packet.ping, zxidOf(2, 0))).toBe(true)
  expect(bench.send(two, Packet.revalidate, -1)).toBe(true)
  expect(bench.send(two, Packet.ack, zxidOf(2, 0))).toBe(false)
  expect(bench.send(early, Packet.request, -1)).toBe(false)
  expect(bench.take().at(-1)).toMatch(/^s3 closed: it sent an unexpected request in the phase epochAck/)
})

test('every half tick all learners are pinged with the number of the latest round', () => {
  const bench = new Bench({ observers: [4] })
  bench.lead(2)
  bench.join(4, true)
  bench.leader.requestRound(null)
  bench.leader.beginRound()
  bench.take()

  bench.leader.heartbeat()

  expect(bench.take()).toEqual(['s2 ping 0.1', 's4 ping 0.1'])
})

test('I12: a leader whose learners are silent closes them and resigns within about syncLimit ticks', () => {
  const bench = new Bench()
  bench.lead(2)

  bench.beat(10)
  expect(bench.leader.phase).toBe('leading')
  bench.beat(2)

  expect(bench.leader.phase).toBe('over')
  const lines = bench.take()
  expect(lines.find((line) => line.startsWith('s2 closed'))).toBe('s2 closed: it has been silent for 11000 ms')
  expect(lines.at(-1)).toBe(
    'resign: no quorum is in touch with this leader, server 1: servers 2 and 3 cannot be heard. Do they run, and does the network let the servers reach each other?',
  )
})

test('a leader continues while it hears from a quorum of voters, and observers do not count', () => {
  const bench = new Bench({ observers: [4] })
  const [two] = bench.lead(2)
  const observer = bench.join(4, true)
  if (two === undefined) throw new Error('a follower is missing')
  for (let round = 0; round < 50; round++) {
    bench.leader.heartbeat()
    bench.send(two, Packet.ping, zxidOf(2, 0))
    bench.send(observer, Packet.ping, zxidOf(2, 0))
  }
  expect(bench.leader.phase).toBe('leading')

  bench.leader.linkClosed(two)
  bench.beat(2)

  expect(bench.leader.phase).toBe('over')
})

test('a follower that does not finish synchronising is dropped after initLimit ticks', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  if (two === undefined) throw new Error('a follower is missing')
  const slow = bench.greet(3)
  bench.promise(slow, 1, zxidOf(1, 5))
  bench.synchronise(slow)
  const beat = (count: number): string[] => {
    for (let index = 0; index < count; index++) {
      bench.leader.heartbeat()
      bench.send(two, Packet.ping, zxidOf(2, 0))
    }
    return bench.take().filter((line) => line.includes('closed'))
  }

  // A tick is two heartbeats. The follower has not acknowledged NEWLEADER.
  expect(beat(20)).toEqual([])
  expect(beat(1)).toEqual(['s3 closed: it has been silent for 21000 ms'])
  expect(bench.leader.phase).toBe('leading')
})

test('a follower that answers pings but acknowledges nothing for syncLimit ticks is closed', () => {
  const bench = new Bench()
  const [two] = bench.lead(2)
  if (two === undefined) throw new Error('a follower is missing')
  bench.leader.proposed(zxidOf(2, 1))
  const beatAndAnswer = (count: number): void => {
    for (let round = 0; round < count; round++) {
      bench.leader.heartbeat()
      bench.send(two, Packet.ping, zxidOf(2, 1))
    }
  }

  beatAndAnswer(8)
  bench.leader.proposed(zxidOf(2, 2))
  bench.ack(two, 2, 1)
  beatAndAnswer(10)
  expect(bench.take().filter((line) => line.includes('closed'))).toEqual([])
  bench.leader.heartbeat()

  expect(bench.take()).toEqual(['s2 closed: a proposal has been waiting for its acknowledgement for more than 5 ticks'])
})

test.each(['epoch', 'promises', 'newLeader'])('a leader without a quorum in the phase %s gives up after initLimit', (phase) => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  if (phase !== 'epoch') for (const sid of [2, 3]) bench.greet(sid)
  if (phase === 'newLeader') for (const link of bench.links.values()) bench.promise(link, 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe(phase)

  bench.beat(20)
  expect(bench.leader.phase).toBe(phase)
  bench.beat(1)

  expect(bench.take().at(-1)).toMatch(new RegExp(`^resign: no quorum within initLimit, 10 ticks, in the phase ${phase}: `))
})

test('a winner checks for rivals at each heartbeat until a quorum is joining', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  bench.beat(2)
  expect(bench.effects.awaitsQuorumCount).toBe(2)
  bench.greet(2)
  bench.beat(1)
  expect(bench.effects.awaitsQuorumCount).toBe(3)
  bench.greet(3)
  bench.beat(5)
  expect(bench.effects.awaitsQuorumCount).toBe(3)
})

test('a leader does not time out while a snapshot transfer to a voter makes progress', () => {
  const bench = new Bench({ voters: [1, 2, 3] })
  const two = bench.greet(2)
  bench.promise(two, 1, zxidOf(1, 5))
  for (let chunk = 0; chunk < 10; chunk++) {
    bench.beat(20)
    bench.leader.progressed(two)
  }
  expect(bench.leader.phase).toBe('newLeader')

  bench.beat(21)
  expect(bench.leader.phase).toBe('over')
})

test('the number of running synchronisations of each kind is reported whenever it changes', () => {
  const bench = new Bench({ observers: [4] })
  const { syncCounts } = bench.effects
  bench.lead(2)
  expect(syncCounts.splice(0)).toEqual(['diff 1', 'diff 0'])
  const three = bench.greet(3)
  const four = bench.greet(4, 1, true)
  for (const link of [three, four]) bench.promise(link, 1, zxidOf(1, 1))
  bench.leader.beginSync(three, 'snap')
  bench.leader.beginSync(four, 'snap')
  bench.leader.syncQueued(three)
  expect(syncCounts.splice(0)).toEqual(['snap 1', 'snap 2'])
  bench.ack(three, 2, 0)
  bench.leader.linkClosed(four)
  expect(syncCounts).toEqual(['snap 1', 'snap 0'])
})

test('the limit on concurrent snapshots refuses observers but not voters, and an acknowledgement frees a slot', () => {
  const bench = new Bench({ observers: [4, 5, 6], snapshotSyncsMax: 1 })
  bench.lead(2)
  const four = bench.greet(4, 1, true)
  const five = bench.greet(5, 1, true)
  const three = bench.greet(3)
  for (const link of [four, five, three]) bench.promise(link, 1, zxidOf(1, 1))

  expect(bench.leader.beginSync(four, 'snap')).toBe(true)
  expect(bench.leader.beginSync(three, 'snap')).toBe(true)
  expect(bench.leader.beginSync(five, 'snap')).toBe(false)
  expect(bench.take().at(-1)).toMatch(/^s5 closed: 1 learners are being synchronised already/)

  for (const link of [four, three]) {
    bench.leader.syncQueued(link)
    bench.ack(link, 2, 0)
  }
  const six = bench.greet(6, 1, true)
  bench.promise(six, 1, zxidOf(1, 1))
  expect(bench.leader.beginSync(six, 'snap')).toBe(true)
})

// Reconfiguration.

test('the first configuration gets its version before LEADERINFO, and is activated by the quorum for NEWLEADER', () => {
  const bench = new Bench({ isReconfigEnabled: true })
  const link = bench.greet(2)
  expect(bench.take()).toEqual(['persist acceptedEpoch 2', 'adopt last seen 2.0', 's2 leaderInfo 2.0'])

  bench.promise(link, 1, zxidOf(1, 5))
  bench.synchronise(link)
  bench.ack(link, 2, 0)

  expect(bench.take()).toEqual([
    'persist currentEpoch 2',
    's2 synchronise from 1.5',
    's2 newLeader 2.0 version 2.0',
    'activate 2.0 led by 1',
    'established 2.0',
    's2 upToDate',
  ])
})

test.each([
  { counter: 1, phase: 'over' },
  { counter: 2, phase: 'leading' },
])('a leader resigns if a write needs a voter that has become an observer: %o', ({ counter, phase }) => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2], { version: 1 }) })
  const followers = bench.lead(2)
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([1], { observers: [2], version: zxidOf(2, 1) }))
  bench.leader.proposed(zxidOf(2, 2))
  bench.leader.selfSynced(zxidOf(2, 1))
  for (const link of followers) bench.ack(link, 2, counter)
  bench.greet(2, 2, true)

  bench.beat(2)

  expect(bench.leader.phase).toBe(phase)
})

test('a leader resigns if a pending reconfiguration needs an observer, because a follower has left', () => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { observers: [4], version: 1 }) })
  bench.lead(2)
  const three = bench.join(3)
  bench.join(4, true)
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([1, 2, 3, 4], { version: zxidOf(2, 1) }))
  bench.beat(2)
  expect(bench.leader.phase).toBe('leading')

  bench.leader.linkClosed(three)
  bench.beat(2)

  expect(bench.leader.phase).toBe('over')
})

test('I13: proposals need both quorums while a reconfiguration is pending, and only the new quorum afterwards', () => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { version: 1 }) })
  const [two, three] = bench.lead(2, 3)
  const four = bench.join(4)
  const five = bench.join(5)
  if (two === undefined || three === undefined) throw new Error('a follower is missing')
  bench.leader.proposed(zxidOf(2, 1))
  bench.take()
  bench.leader.reconfigProposed(zxidOf(2, 2), makeConfig([1, 4, 5], { version: zxidOf(2, 2) }))
  bench.leader.proposed(zxidOf(2, 4))
  expect(bench.take()).toEqual(['adopt last seen 2.2'])

  bench.leader.selfSynced(zxidOf(2, 4))
  bench.ack(four, 2, 4)
  bench.ack(five, 2, 4)
  expect(bench.take()).toEqual([])
  bench.ack(two, 2, 3)

  expect(bench.take()).toEqual(['commit 2.1', 'commit reconfig 2.2 to voters 1,4,5 led by 1', 'commit 2.3'])
  bench.leader.proposed(zxidOf(2, 5))
  bench.ack(three, 2, 5)
  bench.ack(two, 2, 5)
  expect(bench.take()).toEqual(['commit 2.4'])
  bench.leader.selfSynced(zxidOf(2, 5))
  bench.ack(four, 2, 5)
  expect(bench.take()).toEqual(['commit 2.5'])

  bench.leader.proposed(zxidOf(2, 6))
  bench.leader.selfSynced(zxidOf(2, 6))
  bench.ack(four, 2, 6)
  expect(bench.take()).toEqual(['commit 2.6'])
})

test('a leader that is removed designates the voter with the highest zxid, and commits nothing more', () => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { version: 1 }) })
  const [two, three] = bench.lead(2, 3)
  if (two === undefined || three === undefined) throw new Error('a follower is missing')
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([2, 3], { version: zxidOf(2, 1) }))
  bench.leader.proposed(zxidOf(2, 2))
  bench.leader.selfSynced(zxidOf(2, 2))
  bench.take()

  bench.ack(three, 2, 2)
  bench.ack(two, 2, 1)
  bench.ack(two, 2, 2)

  expect(bench.take()).toEqual(['commit reconfig 2.1 to voters 2,3 led by 3'])
})

test('a leader whose quorum address changes also hands over', () => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { version: 1 }) })
  const [two] = bench.lead(2)
  if (two === undefined) throw new Error('a follower is missing')
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([1, 2, 3], { version: zxidOf(2, 1), moved: [1] }))
  bench.leader.selfSynced(zxidOf(2, 1))
  bench.take()

  bench.ack(two, 2, 1)

  expect(bench.take()).toEqual(['commit reconfig 2.1 to voters 1,2,3 led by 2'])
})

test('a new leader completes a pending reconfiguration when both quorums acknowledge NEWLEADER', () => {
  const bench = new Bench({
    isReconfigEnabled: true,
    committed: makeConfig([1, 2, 3], { version: 1 }),
    lastSeen: makeConfig([1, 4, 5], { version: zxidOf(1, 5) }),
  })
  const links = [2, 4, 5].map((sid) => bench.greet(sid))
  for (const link of links) bench.promise(link, 1, zxidOf(1, 5))
  for (const link of links) bench.synchronise(link)
  const [two, four] = links
  if (two === undefined || four === undefined) throw new Error('a follower is missing')
  bench.take()

  bench.ack(two, 2, 0)
  expect(bench.take()).toEqual([])
  bench.ack(four, 2, 0)

  expect(bench.take()).toEqual(['activate 1.5 led by 1', 'established 2.0', 's2 upToDate', 's4 upToDate'])
  expect(bench.leader.committed.version).toBe(zxidOf(1, 5))
})

test('discovery also needs a quorum of a proposed configuration, whose servers could otherwise lead on their own', () => {
  const bench = new Bench({
    isReconfigEnabled: true,
    committed: makeConfig([1, 2, 3], { version: 1 }),
    lastSeen: makeConfig([1, 4, 5], { version: zxidOf(1, 5) }),
  })
  const two = bench.greet(2)
  expect(bench.take()).toEqual([])
  const four = bench.greet(4)
  expect(bench.take()).toEqual(['persist acceptedEpoch 2', 's2 leaderInfo 2.0', 's4 leaderInfo 2.0'])

  bench.promise(two, 1, zxidOf(1, 5))
  expect(bench.take()).toEqual([])
  bench.promise(four, 1, zxidOf(1, 5))

  expect(bench.take()).toEqual(['persist currentEpoch 2', 's2 synchronise from 1.5', 's4 synchronise from 1.5'])
})

test('a voter of only the proposed configuration may be ahead of the leader, but not by a whole epoch', () => {
  const start = {
    isReconfigEnabled: true,
    committed: makeConfig([1, 2, 3], { version: 1 }),
    lastSeen: makeConfig([1, 4, 5], { version: zxidOf(1, 5) }),
  }
  const bench = new Bench(start)
  const two = bench.greet(2)
  const four = bench.greet(4)
  bench.promise(two, 1, zxidOf(1, 5))
  bench.take()
  bench.promise(four, 1, zxidOf(1, 8))
  expect(bench.take()).toEqual(['persist currentEpoch 2', 's2 synchronise from 1.5', 's4 synchronise from 1.8'])

  const other = new Bench(start)
  other.greet(2)
  const later = other.greet(4)
  other.take()
  other.promise(later, 2, zxidOf(1, 5))
  expect(other.take()[0]).toMatch(/^s4 closed: it is ahead of this leader/)
})

test('a learner that joins during a reconfiguration gets the committed configuration, not the proposed one', () => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { version: 1 }) })
  bench.lead(2)
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([3, 4, 5], { version: zxidOf(2, 1) }))
  bench.take()

  bench.join(3)

  expect(bench.take()).toContain('s3 newLeader 2.0 version 0.1')
})

test('while a reconfiguration is proposed a leader needs to be in touch with both quorums', () => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { version: 1 }) })
  const [two] = bench.lead(2)
  if (two === undefined) throw new Error('a follower is missing')
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([1, 4, 5], { version: zxidOf(2, 1) }))

  bench.beat(2)

  expect(bench.take().at(-1)).toBe(
    'resign: no quorum is in touch with this leader, server 1: servers 3, 4 and 5 cannot be heard. Do they run, and does the network let the servers reach each other?',
  )
})

test('an observer without an id of its own gets a negative one', () => {
  const bench = new Bench()
  bench.lead(2)
  const one = bench.open('first')
  const other = bench.open('second')

  bench.send(one, Packet.observerInfo, 0)
  bench.send(other, Packet.observerInfo, 0)
  bench.send(bench.open('s9'), Packet.observerInfo, 0, sidBytes(9))

  expect([one, other].map((link) => bench.leader.sidOf(link))).toEqual([-1, -2])
  expect(bench.leader.sidOf({ name: 'unknown' })).toBeNull()
})

test('a member with a new disk does not complete a quorum while another member is absent (rule promises-cover-quorums)', () => {
  const bench = new Bench()
  const link = bench.greet(2, 0)
  bench.take()

  bench.promise(link, 0, 0)

  expect(bench.leader.phase).toBe('promises')
  expect(bench.take()).toEqual([])
})

test('a leader that missed the first writes does not count a new disk (rule promises-cover-quorums)', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5], hasTransactions: false })
  const newDisk = bench.greet(2, 0)
  const old = bench.greet(3)

  bench.send(newDisk, Packet.ackEpoch, 0, ackEpochBytes(0, []))
  bench.promise(old, 1, 0)
  expect(bench.leader.phase).toBe('promises')

  bench.promise(bench.greet(4), 1, 0)
  expect(bench.leader.phase).toBe('newLeader')
})

test("a member with a copy of another member's disk does not complete a quorum (rule copied-disk-is-new)", () => {
  const bench = new Bench()

  bench.send(bench.greet(2), Packet.ackEpoch, zxidOf(1, 5), ackEpochBytes(1, [], false, 0, true))
  expect(bench.leader.phase).toBe('promises')

  bench.promise(bench.greet(3), 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('newLeader')
})

test.each([
  ["an Apache server's new disk, in an ensemble without transactions", 0],
  ['a disk with data but without an epoch (rule partial-disk-is-new)', zxidOf(1, 5)],
])('no quorum is completed by %s', (_, zxid) => {
  const bench = new Bench({ hasTransactions: zxid > 0 })

  bench.promise(bench.greet(2, 0), 0, zxid)

  expect(bench.leader.phase).toBe('promises')
})

test('a new disk counts when every voter has accepted the epoch, or when an operator approves it', () => {
  const complete = new Bench()
  const links = [complete.greet(2, 0), complete.greet(3, 0)]
  for (const link of links) complete.promise(link, 0, 0)
  expect(complete.leader.phase).toBe('newLeader')

  const decided = new Bench()
  decided.promise(decided.greet(2, 0), 0, 0)
  decided.leader.approveNewDisks()
  expect(decided.leader.phase).toBe('newLeader')

  const toldByMember = new Bench()
  toldByMember.send(toldByMember.greet(2, 0), Packet.ackEpoch, 0, ackEpochBytes(0, [], true))
  expect(toldByMember.leader.phase).toBe('newLeader')
})

test('a new disk counts if every possible quorum contains a connected member with data', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4] })
  const newDisk = bench.greet(2, 0)
  const old = bench.greet(3)
  bench.promise(newDisk, 0, 0)
  bench.promise(old, 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('newLeader')

  const larger = new Bench({ voters: [1, 2, 3, 4, 5] })
  const another = larger.greet(2, 0)
  const older = larger.greet(3)
  larger.promise(another, 0, 0)
  larger.promise(older, 1, zxidOf(1, 5))
  expect(larger.leader.phase).toBe('promises')
})

test('a serving leader continues when a voter joins with a disk from a later epoch', () => {
  const bench = new Bench()
  bench.lead(2)
  bench.effects.adoptedEpochs.set(3, 7)

  bench.greet(3, 7)

  expect(bench.take()).toEqual(['outsider 3 of epoch 7, here is 2', 's3 leaderInfo 2.0'])
  expect(bench.leader.phase).toBe('leading')
})

test('a serving leader continues when a voter tells it of a later adopted epoch, although no vote has shown that', () => {
  const bench = new Bench()
  bench.lead(2)
  const info = new ByteWriter()
  info.writeBytes(learnerInfoBytes(3, 0))
  writeExtension(info, { readableBytes: 1000, lastTransaction: null, hasLeases: true, hasAdoptedEpoch: true })

  bench.send(bench.open('s3'), Packet.followerInfo, zxidOf(7, 0), info.bytes.subarray(0, info.position))

  expect(bench.take()).toEqual(['outsider 3 of epoch 7, here is 2', 's3 leaderInfo 2.0'])
})

test('a leader resigns if a voter has accepted a later epoch without adopting it', () => {
  const bench = new Bench()
  bench.lead(2)
  bench.effects.adoptedEpochs.set(3, 1)

  bench.greet(3, 7)

  expect(bench.take().at(-1)).toMatch(/^resign: server 3 has promised epoch 7/)
})

test('a learner whose history contradicts that of an established leader gets a snapshot', () => {
  const bench = new Bench()
  const followers = bench.lead(2)
  bench.effects.fingerprints.set(zxidOf(1, 5), 17)

  const link = bench.greet(3)
  bench.send(link, Packet.ackEpoch, zxidOf(1, 5), ackEpochBytes(1, [{ zxid: zxidOf(1, 5), fingerprint: 18 }]))
  bench.commit(1, followers)
  expect(bench.take().at(-1)).toBe('s3 synchronise from 1.5 of another history')

  // Nobody else proposes in the leader's epoch.
  bench.promise(bench.greet(3), 1, zxidOf(2, 9))
  bench.commit(2, followers)
  expect(bench.take().at(-1)).toBe('s3 synchronise from 2.9 of another history')
})

test('a new leader neither counts nor overwrites a conflicting history, and resigns if a majority has that history', () => {
  const bench = new Bench()
  bench.effects.fingerprints.set(zxidOf(1, 3), 17)
  const stranger = ackEpochBytes(1, [{ zxid: zxidOf(1, 3), fingerprint: 18 }])
  const links = [bench.greet(2), bench.greet(3)] as const
  bench.take()

  bench.send(links[0], Packet.ackEpoch, zxidOf(1, 3), stranger)
  expect(bench.take()).toEqual([expect.stringContaining('s2 closed: its history contradicts')])
  expect(bench.leader.phase).toBe('promises')

  bench.send(links[1], Packet.ackEpoch, zxidOf(1, 3), stranger)
  expect(bench.take()).toEqual([
    expect.stringContaining('s3 closed'),
    'outvoted by 2, 3',
    expect.stringContaining('resign: the history of this server contradicts that of the ensemble'),
  ])
})

test('a leader resigns soon if the only other connected server is ahead of it', () => {
  const bench = new Bench()
  const link = bench.greet(2)
  bench.take()

  bench.promise(link, 1, zxidOf(1, 9))
  bench.beat(1)

  expect(bench.take()).toEqual([expect.stringContaining('s2 closed: it is ahead'), expect.stringContaining('resign: server 2')])
})

test('a winner waits one tick for an overdue ACKEPOCH if a server that is ahead could lead', () => {
  const bench = new Bench()
  bench.greet(3)
  bench.promise(bench.greet(2), 1, zxidOf(1, 9))
  bench.beat(2)
  expect(bench.leader.phase).toBe('promises')
  bench.beat(1)
  expect(bench.leader.phase).toBe('over')
})

test('a winner stays if its voter connects just after a server that is ahead', () => {
  const bench = new Bench()
  bench.promise(bench.greet(2), 1, zxidOf(1, 9))
  bench.promise(bench.greet(3), 1, zxidOf(1, 5))
  bench.beat(1)
  expect(bench.leader.phase).toBe('newLeader')
})

test('a disk with the cluster ID of another ensemble does not count towards a quorum', () => {
  const numbered = new Bench()
  numbered.effects.localClusterId = 5
  numbered.send(numbered.greet(2), Packet.ackEpoch, zxidOf(1, 5), ackEpochBytes(1, [], false, 6))
  expect(numbered.leader.phase).toBe('promises')
  numbered.send(numbered.greet(3), Packet.ackEpoch, zxidOf(1, 5), ackEpochBytes(1, [], false, 5))
  expect(numbered.leader.phase).toBe('newLeader')
})

test('if two voters have contradicting histories, neither gives way until an operator decides', () => {
  const bench = new Bench({ voters: [1, 2] })
  bench.effects.fingerprints.set(zxidOf(1, 3), 17)
  bench.send(bench.greet(2), Packet.ackEpoch, zxidOf(1, 3), ackEpochBytes(1, [{ zxid: zxidOf(1, 3), fingerprint: 18 }]))
  expect(bench.leader.phase).toBe('promises')
  expect(bench.leader.waitReason).toBe('a majority for one of two histories: that of this server contradicts that of server 2')
})

test('a member that has run standalone leads only if all voters, or one from every possible quorum, accept its epoch', () => {
  const bench = new Bench({ use: 'standalone' })
  bench.promise(bench.greet(2), 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('promises')
  expect(bench.leader.waitReason).toContain('since this server has run standalone')
  bench.promise(bench.greet(3), 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('newLeader')
})

test('a disk that has run standalone does not form a quorum with a member that may have missed writes', () => {
  const bench = new Bench()
  const shared = { zxid: zxidOf(1, 3), fingerprint: 17 }
  bench.effects.fingerprints.set(shared.zxid, shared.fingerprint)
  bench.send(bench.greet(3), Packet.ackEpoch, zxidOf(1, 4), ackEpochBytes(1, [shared], false, 0, true))
  expect(bench.leader.phase).toBe('promises')
  expect(bench.leader.waitReason).toBe(
    'server 2, since the disk of server 3 is new, incomplete or from elsewhere, and may lack writes. Start absent members',
  )
  bench.promise(bench.greet(2), 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('newLeader')
})

test('a disk with neither the cluster ID nor any transaction of the ensemble is treated as new', () => {
  const stranger = ackEpochBytes(0, [{ zxid: zxidOf(0, 70), fingerprint: 9 }])
  const bench = new Bench()
  bench.effects.localClusterId = 5
  bench.send(bench.greet(3), Packet.ackEpoch, zxidOf(0, 70), stranger)
  expect(bench.leader.phase).toBe('promises')

  const approved = new Bench()
  approved.effects.localClusterId = 5
  approved.send(approved.greet(3), Packet.ackEpoch, zxidOf(0, 70), ackEpochBytes(0, [], true))
  expect(approved.leader.phase).toBe('newLeader')
})

test('a leader that has run standalone resigns if any member has continued the history without it', () => {
  const bench = new Bench({ use: 'standalone' })
  bench.effects.fingerprints.set(zxidOf(1, 3), 17)
  bench.promise(bench.greet(2), 1, zxidOf(1, 2))
  bench.take()
  bench.send(bench.greet(3), Packet.ackEpoch, zxidOf(1, 3), ackEpochBytes(1, [{ zxid: zxidOf(1, 3), fingerprint: 18 }]))
  expect(bench.take()).toContain('outvoted by 3')
})

test('an observer does not count for the quorum of a new configuration, because it could not acknowledge it', () => {
  const bench = new Bench({ voters: [1, 2], observers: [3] })
  bench.lead(2)
  bench.join(3, true)

  expect(bench.leader.isQuorumSynced(makeConfig([3]))).toBe(false)
  expect(bench.leader.isQuorumSynced(makeConfig([1, 2, 3]))).toBe(true)
})

test("a leader with a copy of another member's disk waits for the voter that may have later writes (rule copied-disk-is-new)", () => {
  const bench = new Bench({ use: 'foreign' })

  bench.promise(bench.greet(2), 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('promises')

  bench.promise(bench.greet(3), 1, zxidOf(1, 5))
  expect(bench.leader.phase).toBe('newLeader')
})

test('a leader that is stopped while it stores its epoch does not announce it', () => {
  const bench = new Bench()
  bench.effects.persistAcceptedEpoch = () => {
    bench.leader.stop()
    bench.leader.epochStored()
  }
  bench.greet(2)
  expect(bench.take()).toEqual([])
})

test.each([
  [false, ['commit 2.1']],
  [true, []],
])('a quorum commits a proposal unless the leader is stopped: %s', (isStopped, effects) => {
  const bench = new Bench()
  const links = bench.lead(2)
  bench.leader.proposed(zxidOf(2, 1))
  bench.leader.selfSynced(zxidOf(2, 1))
  if (isStopped) bench.leader.stop()
  for (const link of links) bench.ack(link, 2, 1)
  expect(bench.take()).toEqual(effects)
})

test('a late new disk also waits on its second connection, when it has already accepted the epoch', () => {
  const bench = new Bench({ hasTransactions: false })
  bench.promise(bench.greet(2), 1, zxidOf(1, 5))
  bench.greet(2, 0)
  const two = bench.greet(2, 2)
  bench.send(two, Packet.ackEpoch, 0, ackEpochBytes(-1, []))
  expect(bench.takeSynced()).toEqual(['s2'])
})

test('learners that arrive while the leader stores an epoch get nothing before it is durable', () => {
  const bench = new Bench()
  bench.effects.onEpoch = () => {}
  const second = bench.greet(2)
  const third = bench.greet(3)
  bench.beat(1)
  expect(bench.take()).toEqual(['persist acceptedEpoch 2'])
  bench.leader.epochStored()
  expect(bench.take()).toEqual(['s2 leaderInfo 2.0', 's3 leaderInfo 2.0'])

  for (const link of [second, third]) bench.promise(link, 1, zxidOf(1, 5))
  expect(bench.take()).toEqual(['persist currentEpoch 2'])
  bench.leader.epochStored()
  expect(bench.take()).toEqual([expect.stringMatching(/^s2 sync/), expect.stringMatching(/^s3 sync/)])
})

test.each([
  ['an empty disk', 0, ackEpochBytes(0, [])],
  ['an empty disk that does not count', -1, ackEpochBytes(0, [])],
  ['an empty disk whose first promise was lost', 0, ackEpochBytes(-1, [])],
  ["the empty disk of Apache's server", 0, intBytes(0)],
  ["a copy of another member's disk", zxidOf(1, 5), ackEpochBytes(1, [], false, 0, true)],
])('%s waits for the commit of a later proposal (rule commit-before-sync)', (_, zxid, bytes) => {
  const bench = new Bench()
  const followers = bench.lead(2)
  bench.leader.proposed(zxidOf(2, 1))
  bench.send(bench.greet(3, 0), Packet.ackEpoch, zxid, bytes)
  expect(bench.take()).toEqual(['s3 leaderInfo 2.0', 'propose no-op'])

  bench.commit(1, followers)
  bench.beat(2)
  expect(bench.takeSynced()).toEqual([])
  bench.commit(2, followers)
  expect(bench.takeSynced()).toEqual(['s3'])
})

test("an empty disk waits at each connection, because it may be its server's next one", () => {
  const bench = new Bench()
  const followers = bench.lead(2)
  bench.promiseEmpty(3)
  bench.commit(1, followers)
  expect(bench.takeSynced()).toEqual(['s3'])

  bench.promiseEmpty(3, ackEpochBytes(-1, []), bench.greet(3, 2))
  expect(bench.takeSynced()).toEqual([])
  bench.commit(2, followers)
  expect(bench.takeSynced()).toEqual(['s3'])
})

test('a follower without transactions that has adopted the epoch returns without a wait', () => {
  const bench = new Bench()
  bench.lead(2)
  bench.promiseEmpty(3, ackEpochBytes(-1, []), bench.greetAsOurs(3, 2, true))
  expect(bench.takeSynced()).toEqual(['s3'])
})

test('a winner resigns if a follower has a transaction of its epoch from a rival', () => {
  const bench = winnerWith([2])
  repeatPromise(bench, 3, zxidOf(2, 1))
  expect([bench.leader.phase, bench.takeSynced()]).toEqual(['over', []])
})

test('a winner establishes its epoch without an empty disk, and then asks for a transaction', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const links = [bench.greet(2), bench.greet(4)]
  bench.promiseEmpty(3)
  for (const link of links) bench.promise(link, 1, zxidOf(1, 5))
  expect(bench.takeSynced()).toEqual(['s2', 's4'])
  expect(bench.leader.waitReason).toMatch(/^servers 2, 4 and 5, since the disk of server 3 is new/)
  for (const link of links) bench.synchronise(link)
  for (const link of links) bench.ack(link, 2, 0)
  expect(bench.take().at(-1)).toBe('propose no-op')
})

test('the only other voter of two has nobody to wait for', () => {
  const bench = new Bench({ voters: [1, 2] })
  bench.promiseEmpty(2)
  expect(bench.takeSynced()).toEqual(['s2'])
})

test('of two empty disks, the later one waits until the earlier one has acknowledged NEWLEADER', () => {
  const bench = new Bench()
  const two = bench.greet(2, 0)
  bench.promiseEmpty(2, undefined, two)
  bench.promiseEmpty(3)
  expect(bench.takeSynced()).toEqual(['s2'])
  bench.synchronise(two)
  bench.ack(two, 2, 0)
  expect(bench.takeSynced()).toEqual(['s3'])
})

test('a late empty disk voids earlier answers, and a roll call asks for new ones (rule answers-are-fresh)', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  for (const link of [2, 3, 4].map((sid) => bench.greetAsOurs(sid, 0))) bench.promiseEmpty(0, undefined, link)
  bench.promiseEmpty(5)
  const early = bench.takeRollCalls()
  bench.promiseEmpty(5)
  const late = bench.takeRollCalls()
  expect([[...early.keys()], [...late.keys()]]).toEqual([
    ['s2', 's3', 's4'],
    ['s2', 's3', 's4'],
  ])

  for (const answer of early.values()) answer()
  expect(bench.takeSynced()).toEqual([])
  for (const answer of late.values()) answer()
  expect(bench.takeSynced().sort()).toEqual(['s2', 's3', 's4', 's5'])
})

test('a follower of another release gets no roll call before it serves', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  for (const sid of [2, 3]) bench.greet(sid, 0)
  for (const sid of [2, 3, 4, 5]) bench.promiseEmpty(sid)
  bench.beat(3)
  expect(bench.takeRollCalls().size).toBe(0)
})

test('a disk of a new ensemble waits only for a quorum, until that serves (rule first-quorum-is-fresh)', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5], isEmpty: true })
  const links = [2, 3].map((sid) => bench.greet(sid, 0))
  for (const link of links) bench.promiseEmpty(0, undefined, link)
  bench.promiseEmpty(4)
  expect(bench.takeSynced()).toEqual(['s2', 's3'])
  for (const link of links) bench.synchronise(link)
  for (const link of links) bench.ack(link, 2, 0)
  expect(bench.takeSynced()).toEqual(['s4'])
  bench.promiseEmpty(5)
  expect([bench.leader.phase, bench.takeSynced()]).toEqual(['leading', []])
})

test.each([
  ['a quorum acknowledges NEWLEADER without it', (bench: Bench) => bench.join(4)],
  ['all other voters have answered', (bench: Bench) => repeatPromise(bench, 5)],
  ['an operator approves', (bench: Bench) => bench.leader.approveNewDisks()],
])('a winner with a copied disk does not count itself until %s (rule own-disk-waits)', (_, end) => {
  const bench = winnerWith([2, 3, 4], { voters: [1, 2, 3, 4, 5], use: 'foreign' })
  for (const sid of [2, 3]) bench.join(sid)
  expect([bench.leader.phase, bench.leader.needsAbsentVoter]).toEqual(['newLeader', true])
  expect(bench.leader.waitReason).toMatch(/^servers 4 and 5, since this server's disk is from elsewhere/)
  end(bench)
  expect(bench.leader.phase).toBe('leading')
})

test('observers and approved disks do not wait for a commit', () => {
  const bench = new Bench({ observers: [4] })
  bench.lead(2)
  bench.promiseEmpty(4, undefined, bench.greet(4, 0, true))
  bench.promiseEmpty(3, ackEpochBytes(0, [], true))
  expect(bench.takeSynced()).toEqual(['s4', 's3'])
})

test('an approval at the election does not excuse a disk that is emptied later', () => {
  const bench = new Bench()
  bench.leader.approveNewDisks()
  bench.lead(2)
  bench.promiseEmpty(3)
  expect(bench.takeSynced()).toEqual([])
})

test('an ensemble without transactions asks all voters first, and commits only if an answer is overdue', () => {
  const bench = new Bench({ hasTransactions: false })
  bench.lead(2)
  bench.promiseEmpty(3)
  expect(bench.take()).toEqual(['s3 leaderInfo 2.0', 's2 roll call 2'])
  bench.beat(1)
  expect(bench.take()).not.toContain('propose no-op')
  bench.beat(1)
  expect(bench.take()).toContain('propose no-op')
})

test.each([
  { voters: [1, 2, 3], next: [1, 3] },
  { voters: [1, 2, 3], next: [1, 2, 3, 4] },
  { voters: [1, 2], next: [1, 2, 3, 4, 5] },
])('during a reconfiguration, an empty disk waits for exactly a quorum of the committed voters: %j', ({ voters, next }) => {
  const bench = new Bench({ voters })
  const followers = bench.lead(2)
  bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig(next, { version: zxidOf(2, 1) }))
  bench.promiseEmpty(3)
  bench.commit(2, [])
  expect(bench.takeSynced()).toEqual([])
  bench.commit(2, followers)
  expect([bench.takeSynced(), bench.leader.lastCommitted]).toEqual([['s3'], zxidOf(2, 0)])
})

test('two of four voters and an empty disk wait for the fourth', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4] })
  bench.greet(2)
  bench.promiseEmpty(3)
  bench.join(2)
  expect([bench.takeSynced(), bench.leader.waitReason]).toEqual([['s2'], expect.stringMatching(/^server 4, since/)])
  bench.join(4)
  expect(bench.takeSynced()).toEqual(['s4', 's3'])
})

test('a waiting empty disk is named in the log, and does not keep a leader without a quorum', () => {
  const bench = new Bench()
  bench.lead(2)
  bench.promiseEmpty(3, undefined, bench.greet(3, 0, true))
  bench.beat(12)
  expect([bench.leader.phase, bench.take().join()]).toEqual(['over', expect.stringContaining('server 3 was replaced')])
})

test('if no commit comes, an empty disk joins when every other voter has answered a roll call', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const followers = bench.lead(2, 3, 4)
  bench.promiseEmpty(5)
  expect(bench.takeRollCalls().size).toBe(0)
  bench.beat(1)
  const [first, ...others] = bench.takeRollCalls().values()
  for (const answer of others) answer()
  for (const link of followers) bench.send(link, Packet.ping, bench.leader.round)
  expect(bench.takeSynced()).toEqual([])
  first?.()
  expect(bench.takeSynced()).toEqual(['s5'])
})

/** A follower connects again, and repeats its ACKEPOCH of epoch 2. */
function repeatPromise(bench: Bench, sid: number, lastZxid = zxidOf(1, 5)): void {
  bench.send(bench.greet(sid, 2), Packet.ackEpoch, lastZxid, ackEpochBytes(-1, []))
}

/** A winner that has the ACKEPOCHs of these followers, none of which finishes its synchronisation. */
function winnerWith(sids: readonly number[], start: Start = {}): Bench {
  const bench = new Bench(start)
  for (const link of sids.map((sid) => bench.greet(sid))) bench.promise(link, 1, zxidOf(1, 5))
  expect(bench.takeSynced()).toHaveLength(sids.length)
  return bench
}

test('a late empty disk completes the quorum when a follower that cannot synchronise has connected again', () => {
  const bench = winnerWith([2])
  const three = bench.greet(3, 0)
  bench.promiseEmpty(3, undefined, three)
  bench.beat(2)
  expect(bench.take()).toEqual(['s3 leaderInfo 2.0'])
  expect(bench.leader.waitReason).toMatch(/^server 2, .* restart those that cannot finish synchronising$/)

  repeatPromise(bench, 2)
  expect(bench.takeSynced()).toEqual(['s2', 's3'])
  bench.synchronise(three)
  bench.ack(three, 2, 0)
  expect(bench.leader.phase).toBe('leading')
})

test('an answer counts only for the connection of an empty disk that came before its LEADERINFO (rule answers-are-fresh)', () => {
  const bench = winnerWith([2])
  bench.promiseEmpty(3)
  const two = bench.greet(2, 2)
  bench.promiseEmpty(3)
  bench.promise(two, -1, zxidOf(1, 5))
  expect(bench.takeSynced()).toEqual(['s2'])
})

test.each([
  ['five voters', { voters: [1, 2, 3, 4, 5] }],
  ['a proposed list', { lastSeen: makeConfig([1, 2, 3, 4, 5], { version: zxidOf(1, 5) }) }],
])('the answers of a quorum are too few for an empty disk, with %s (rule every-voter-answers)', (_, start) => {
  const bench = winnerWith([2, 4], start)
  bench.promiseEmpty(3)
  for (const sid of [2, 4]) repeatPromise(bench, sid)
  expect(bench.takeSynced()).toEqual(['s2', 's4'])
  repeatPromise(bench, 5)
  expect(bench.takeSynced()).toEqual(['s5', 's3'])
})

test.each([
  ['first', (bench: Bench) => bench.promiseEmpty(2)],
  ['repeated', (bench: Bench) => repeatPromise(bench, 2, 0)],
])('of five voters, the %s ACKEPOCH of an empty disk lets no other one in, because it voids the earlier answers', (_, answer) => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  bench.lead(4, 5)
  bench.promiseEmpty(3)
  for (const sid of [4, 5]) repeatPromise(bench, sid)
  answer(bench)
  expect(bench.takeSynced()).toEqual(['s4', 's5'])
})

test('an empty disk that has passed the fence answers for the next one', () => {
  const bench = winnerWith([4, 5], { voters: [1, 2, 3, 4, 5] })
  bench.promiseEmpty(2)
  for (const sid of [3, 4, 5]) repeatPromise(bench, sid)
  expect(bench.takeSynced()).toContain('s2')
  bench.promiseEmpty(3)
  for (const sid of [4, 5]) repeatPromise(bench, sid)
  bench.promiseEmpty(2, ackEpochBytes(-1, []), bench.greetAsOurs(2, 2, true))
  expect(bench.takeSynced()).toEqual(['s4', 's5', 's2', 's3'])
})

test('of three voters, a follower that repeats its ACKEPOCH at the zxid 0 answers for an empty disk', () => {
  const bench = winnerWith([2])
  bench.promiseEmpty(3)
  repeatPromise(bench, 2, 0)
  expect(bench.takeSynced()).toEqual(['s3'])
})

test('the answer of a voter that is refused as ahead does not count for an empty disk', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const three = bench.greet(3, 0)
  const others = [2, 4].map((sid) => bench.greet(sid))
  bench.promiseEmpty(3, undefined, three)
  bench.promise(bench.greet(5), 1, zxidOf(1, 6))
  for (const link of others) bench.promise(link, 1, zxidOf(1, 5))
  expect(bench.takeSynced()).toEqual(['s2', 's4'])
})

test('an ACKEPOCH of an equal epoch to another winner lets no empty disk in (rule promises-cover-quorums)', () => {
  const bench = new Bench()
  bench.promiseEmpty(3)
  repeatPromise(bench, 2)
  bench.beat(1)
  expect([bench.takeSynced(), bench.leader.phase]).toEqual([[], 'over'])
})

test('some voters may answer a roll call for an empty disk, and the others a LEADERINFO', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  bench.lead(2, 4)
  bench.promiseEmpty(3)
  bench.beat(1)
  for (const answer of bench.takeRollCalls().values()) answer()
  repeatPromise(bench, 5)
  expect(bench.takeSynced()).toEqual(['s5', 's3'])
})

test('an intact follower that repeats its ACKEPOCH at the zxid 0 lets no later empty disk in', () => {
  const winner = new Bench()
  winner.promise(winner.greet(2), 1, 0)
  const serving = new Bench()
  serving.lead(3)
  for (const bench of [winner, serving]) {
    repeatPromise(bench, 2, 0)
    bench.promiseEmpty(3)
    expect(bench.takeSynced()).not.toContain('s3')
  }
})

test('a winner delays its epoch for an empty disk that has voted, so that the first ACKEPOCHs let it in', () => {
  const bench = new Bench()
  expect(bench.leader.expectEmptyDisks([3])).toBe(true)
  const two = bench.greet(2)
  expect(bench.take()).toEqual([])
  bench.promiseEmpty(3)
  bench.promise(two, 1, zxidOf(1, 5))
  bench.leader.stopExpectingEmptyDisks()
  expect(bench.takeSynced()).toEqual(['s2', 's3'])
})

test('a winner goes on without an empty disk that does not connect, and a new ensemble expects none', () => {
  const bench = new Bench()
  bench.leader.expectEmptyDisks([3])
  bench.greet(2)
  bench.leader.stopExpectingEmptyDisks()
  expect(bench.take()).toEqual(['persist acceptedEpoch 2', 's2 leaderInfo 2.0'])
  expect(new Bench({ isEmpty: true }).leader.expectEmptyDisks([3])).toBe(false)
})

test('a learner that waits for its leader is not dropped as silent', () => {
  const bench = new Bench({ voters: [1, 2, 3, 4, 5] })
  const two = bench.greet(2)
  const three = bench.greet(3)
  for (const link of [two, three]) bench.promise(link, 1, zxidOf(1, 5))
  bench.synchronise(two)
  bench.ack(two, 2, 0)
  for (let beat = 0; beat < 30; beat++) {
    bench.leader.progressed(three)
    bench.beat(1)
  }
  expect(bench.leader.sidOf(two)).toBe(2)
})

test.each(['an equally slow leader', 'a new member list'])('%s excuses a late acknowledgement', (cause) => {
  const bench = new Bench({ isReconfigEnabled: true, committed: makeConfig([1, 2, 3], { version: 1 }) })
  const two = bench.join(2)
  if (cause === 'a new member list') bench.leader.reconfigProposed(zxidOf(2, 1), makeConfig([1, 2], { version: zxidOf(2, 1) }))
  bench.commit(1, [two])
  bench.leader.proposed(zxidOf(2, 2))
  for (let beat = 0; beat < 15; beat++) {
    if (cause === 'an equally slow leader') bench.leader.diskResponded(zxidOf(2, 1), 0)
    bench.beat(1)
    bench.send(two, Packet.ping, bench.leader.round)
  }
  expect(bench.leader.isInBroadcast(two)).toBe(true)
})

test('a winner with a lost ACKEPOCH waits half of syncLimit for another one that is due', () => {
  const bench = new Bench()
  bench.greet(3)
  repeatPromise(bench, 2)
  bench.beat(5)
  expect(bench.leader.phase).toBe('promises')
  bench.beat(1)
  expect(bench.leader.phase).toBe('over')
})

test('a silent follower stops reporting after one missed round, and answering after two', () => {
  const bench = new Bench()
  const two = bench.join(2)
  const after = [1, 2, 3].map(() => {
    bench.beat(1)
    return `${bench.leader.isReporting(two)} ${bench.leader.isQuorumResponsive}`
  })
  expect(after).toEqual(['true true', 'false true', 'false false'])
})
