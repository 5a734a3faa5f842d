// Stories of lost and copied disks, set up step by step and run in many timings. Random schedules reach them too rarely to prove anything.

import { epochStart, SeededRandom } from '@tskeeper/protocol/basics'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ConsensusEnsemble, type ConsensusServer } from '../../src/consensus/ensemble.ts'
import { commitsWithin, expectCommit } from '../../src/consensus/healing-phase.ts'
import type { ConsensusEventName } from '../../src/consensus/schedule-context.ts'
import {
  idsUpTo,
  QUORUM_PORT,
  quorumVerifierFromIds,
  type ScheduleSettings,
  steadySettings,
} from '../../src/consensus/settings.ts'
import { EMPTY_HISTORY, ModelDisk } from '../../src/consensus/storage-model.ts'
import { STORY_BUGS } from '../../src/consensus/story-bugs.ts'
import { isAnyOf } from '../../src/mutants/hunt.ts'

/** The timing has missed the story. */
const MISSED = new Error('missed')

function ensembleOf(seed: number, voterCount: number, more: Partial<ScheduleSettings> = {}): ConsensusEnsemble {
  const random = new SeededRandom(seed)
  const speeds = {
    latencyMs: random.pick([1, 20]),
    syncMs: random.pick([1, 10, 60]),
    chunkMs: random.pick([1, 10, 60]),
    snapshotShare: random.pick([0, 0.5, 1]),
  }
  return new ConsensusEnsemble({ ...steadySettings(voterCount), ...speeds, ...more }, random)
}

function serve(ensemble: ConsensusEnsemble, servers = ensemble.servers): boolean {
  for (const server of servers) server.start()
  return ensemble.run(60_000, () => servers.every(({ member }) => member?.isServing))
}

function serveAndWrite(ensemble: ConsensusEnsemble, servers = ensemble.servers): void {
  expect(serve(ensemble, servers)).toBe(true)
  expectCommit(ensemble, 20_000)
  ensemble.run(500)
}

/** Runs until `event` happens on a server that `isMeant`, calls `act` at that moment, and returns the server. */
function at(
  ensemble: ConsensusEnsemble,
  event: ConsensusEventName,
  isMeant: (server: ConsensusServer) => boolean,
  act: (server: ConsensusServer) => void = () => {},
): ConsensusServer {
  const found: ConsensusServer[] = []
  ensemble.onEvent = (name, server) => {
    if (found.length > 0 || name !== event || !isMeant(server)) return
    found.push(server)
    act(server)
  }
  ensemble.run(20_000, () => found.length > 0)
  ensemble.onEvent = () => {}
  if (found[0] === undefined) throw MISSED
  return found[0]
}

function othersOf({ servers }: ConsensusEnsemble, ...known: (ConsensusServer | null)[]) {
  return servers.filter((server) => !known.includes(server)) as [ConsensusServer, ConsensusServer, ConsensusServer]
}

function serverOf({ servers }: ConsensusEnsemble, id: number): ConsensusServer {
  return servers[id - 1] ?? expect.unreachable()
}

/** Pauses a server. The others notice at once, so that the story need not wait for their timeouts. */
function freeze(ensemble: ConsensusEnsemble, server: ConsensusServer): void {
  server.machine.pause()
  for (const other of othersOf(ensemble, server)) ensemble.network.reset(server.machine.address, other.machine.address)
}

function stallDisk({ world }: ConsensusEnsemble, server: ConsensusServer, durationMs: number): void {
  server.diskBusyUntilMs = world.nowMs + durationMs
}

/** Lets the present servers commit if they can, and then ends all faults. */
function finish(ensemble: ConsensusEnsemble): void {
  commitsWithin(ensemble, 8000)
  ensemble.network.mendAll()
  for (const { machine } of ensemble.servers) if (machine.isUp) machine.resume()
  serveAndWrite(ensemble)
}

function frozenWinnerSeesTwoLosses(seed: number): void {
  const ensemble = ensembleOf(seed, 3)
  serveAndWrite(ensemble)
  const first = serverOf(ensemble, 1)
  first.mount(new ModelDisk())
  for (const server of ensemble.servers) {
    server.crash()
    server.start()
  }
  const winner = at(
    ensemble,
    'has promises',
    () => true,
    (server) => stallDisk(ensemble, othersOf(ensemble, server, first)[0], 400),
  )
  const [second] = othersOf(ensemble, winner, first)
  at(
    ensemble,
    'adopts',
    (server) => server === first,
    () => freeze(ensemble, winner),
  )
  if (winner.member?.isServing) throw MISSED
  serveAndWrite(ensemble, [first, second])
  first.crash()
  second.mount(new ModelDisk())
  ensemble.hasStaleVotes = true
  winner.machine.resume()
  second.start()
  ensemble.run(600)
  ensemble.hasStaleVotes = false
  winner.act((member) => member.end('its wait ends'))
  finish(ensemble)
}

function frozenWinnerHasNoTransaction(seed: number): void {
  const ensemble = ensembleOf(seed, 3)
  serve(ensemble)
  const early = new Map(ensemble.servers.map((server) => [server, server.disk.copy()]))
  ensemble.leader?.act((member) => member.end('the story needs an election'))
  const winner = at(ensemble, 'has promises', () => true)
  at(
    ensemble,
    'adopts',
    () => true,
    () => freeze(ensemble, winner),
  )
  if (winner.member?.isServing || winner.disk.last.zxid > 0) throw MISSED
  serveAndWrite(ensemble, othersOf(ensemble, winner))
  const successor = ensemble.leader ?? expect.unreachable()
  const [copied] = othersOf(ensemble, winner, successor)
  successor.machine.pause()
  copied.mount(early.get(successor) ?? expect.unreachable())
  winner.machine.resume()
  copied.start()
  at(
    ensemble,
    'looks',
    (server) => server === copied,
    () => ensemble.tellThatAllFollow(copied, winner),
  )
  finish(ensemble)
}

function designatedLeaderCannotBind(seed: number): void {
  const { config } = steadySettings(3)
  const ensemble = ensembleOf(seed, 3, {
    members: quorumVerifierFromIds([1, 2, 3], [4]),
    config: { ...config, reconfigEnabled: true },
  })
  const emptied = serverOf(ensemble, 4)
  const setTaken = (isTaken: boolean) => {
    for (const host of ['h1', 'h2']) ensemble.network.setTaken(host, QUORUM_PORT, isTaken)
  }
  serveAndWrite(ensemble)
  if (ensemble.leader?.id !== 3) throw MISSED
  emptied.mount(new ModelDisk())
  setTaken(true)
  ensemble.leader.act(({ leading }) =>
    leading?.propose(quorumVerifierFromIds([1, 2, 4], [3], [`version=${(leading.leader.lastProposed + 1).toString(16)}`])),
  )
  at(ensemble, 'looks', ({ id }) => id < 3)
  emptied.start()
  ensemble.run(1000)
  setTaken(false)
  finish(ensemble)
}

/** Starts all servers. The winner dies when `emptied` has stored all but the epoch, and `behind` has only accepted the epoch. */
function dieWhileSynchronising(
  ensemble: ConsensusEnsemble,
  [behind, emptied, winner]: ConsensusServer[],
  then: () => void,
): void {
  for (const server of ensemble.servers) server.start()
  at(
    ensemble,
    'promises',
    (server) => server === behind,
    (server) => stallDisk(ensemble, server, 1000),
  )
  ensemble.run(1000, () => emptied?.disk.clusterId !== 0)
  if (emptied?.disk.currentEpoch !== 0) throw MISSED
  winner?.crash()
  then()
  finish(ensemble)
}

function emptiedDiskStoresSnapshot(seed: number): void {
  const ensemble = ensembleOf(seed, 3)
  serveAndWrite(ensemble)
  const winner = ensemble.leader ?? expect.unreachable()
  const [behind, emptied] = othersOf(ensemble, winner)
  behind.crash()
  expectCommit(ensemble, 5000)
  emptied.mount(new ModelDisk())
  winner.crash()
  dieWhileSynchronising(ensemble, [behind, emptied, winner], () => emptied.act((member) => member.end('its leader is gone')))
}

/** Epoch 3 has committed a write of epoch 1. A voter that lacks it has adopted epoch 2, so it outranks the snapshot's epoch. */
function emptiedDiskRestartsWithSnapshot(seed: number): void {
  const ensemble = ensembleOf(seed, 3)
  const [behind, emptied, winner] = othersOf(ensemble)
  const first = ensemble.transactions.make(EMPTY_HISTORY, epochStart(1) + 1)
  const second = ensemble.transactions.make(first, first.zxid + 1)
  Object.assign(behind.disk, { acceptedEpoch: 2, currentEpoch: 2, clusterId: 7, log: [first] })
  Object.assign(winner.disk, { acceptedEpoch: 3, currentEpoch: 3, clusterId: 7, log: [first, second] })
  ensemble.ledger.established(3, second)
  dieWhileSynchronising(ensemble, [behind, emptied, winner], () => {
    emptied.crash()
    emptied.start()
  })
}

/** A rival still counts the promise of the winner's previous disk, and completes its quorum with a voter that the winner has counted. */
function winnerIsCopy(seed: number): void {
  const ensemble = ensembleOf(seed, 5)
  const { network } = ensemble
  const [one, two, fickle] = othersOf(ensemble)
  const rival = serverOf(ensemble, 4)
  const winner = serverOf(ensemble, 5)
  const restartUnderRival = (server: ConsensusServer) => {
    server.crash()
    stallDisk(ensemble, server, 0)
    server.start()
    at(
      ensemble,
      'looks',
      (each) => each === server,
      () => ensemble.tellThatAllFollow(server, rival),
    )
  }
  serveAndWrite(ensemble)
  for (const server of ensemble.servers) server.crash()
  // The rival has chosen some epochs that nobody else has seen, and is ahead.
  rival.disk.acceptedEpoch += 3
  rival.disk.log.push(ensemble.transactions.make(rival.disk.last, rival.disk.last.zxid + 1))
  stallDisk(ensemble, fickle, 5000)
  for (const server of [fickle, rival, winner]) server.start()
  at(ensemble, 'promises', (server) => server === winner)
  ensemble.run(50)
  rival.machine.pause()
  fickle.crash()
  stallDisk(ensemble, fickle, 0)
  winner.mount(one.disk.copy())
  for (const other of [two, winner]) {
    network.cut(rival.machine.address, other.machine.address)
    network.cut(other.machine.address, rival.machine.address)
  }
  for (const server of [one, two, fickle, winner]) server.start()
  at(
    ensemble,
    'promises',
    (server) => server === fickle,
    () => stallDisk(ensemble, fickle, 5000),
  )
  if (!winner.member?.leading) throw MISSED
  commitsWithin(ensemble, 1000)
  for (const server of [one, two, fickle, winner]) server.crash()
  rival.machine.resume()
  restartUnderRival(fickle)
  ensemble.run(300)
  restartUnderRival(one)
  finish(ensemble)
}

/** The first winner of a new ensemble gives a quorum its epoch and cluster ID, but gets no acknowledgement. */
function frozenFounderMeetsLostDisk(seed: number): void {
  const ensemble = ensembleOf(seed, 5)
  const { network } = ensemble
  const next = (event: ConsensusEventName) => at(ensemble, event, () => true)
  for (const server of ensemble.servers) server.start()
  const founder = next('wins')
  const others = othersOf(ensemble, founder)
  const [emptied, behind] = others
  stallDisk(ensemble, founder, 300)
  stallDisk(ensemble, next('has promises'), 300)
  next('begins to feed')
  for (const { machine } of others) network.cut(machine.address, founder.machine.address)
  if (!ensemble.run(900, () => others.filter(({ disk }) => disk.currentEpoch > 0).length >= 3)) throw MISSED
  freeze(ensemble, founder)
  serveAndWrite(ensemble, others)
  behind.crash()
  expectCommit(ensemble, 20_000)
  for (const server of others) server.crash()
  emptied.mount(new ModelDisk())
  network.mendAll()
  founder.machine.resume()
  emptied.start()
  at(
    ensemble,
    'looks',
    (server) => server === emptied,
    () => ensemble.tellThatAllFollow(emptied, founder),
  )
  ensemble.run(900)
  founder.crash()
  for (const server of [founder, behind]) server.start()
  finish(ensemble)
}

function failuresOf(story: (seed: number) => void, timingCount: number): Error[] {
  return idsUpTo(timingCount).flatMap((seed) => {
    try {
      story(seed)
      return []
    } catch (error) {
      return [error as Error]
    }
  })
}

describe.each([
  ['a frozen winner sees two lost disks in turn', frozenWinnerSeesTwoLosses, 'lost-majority-waives-fence'],
  ['a frozen winner without transactions meets a copied disk', frozenWinnerHasNoTransaction, 'no-fence-without-transactions'],
  [
    'a reconfig promotes an emptied server, and names a leader whose port is taken',
    designatedLeaderCannotBind,
    'empty-outranks-designated',
  ],
  ['a winner dies after an emptied server has stored its snapshot', emptiedDiskStoresSnapshot, 'partial-disk-is-intact'],
  [
    'a winner dies, and an emptied server restarts with that snapshot',
    emptiedDiskRestartsWithSnapshot,
    'partial-disk-adopts-at-start',
  ],
  ["the winner's own disk is a copy", winnerIsCopy, 'own-disk-counts'],
  ['the frozen first winner of a new ensemble meets a lost disk', frozenFounderMeetsLostDisk, 'founder-admits-all'],
])('%s', (_, story, bugName) => {
  const TIMING_COUNT = 30

  test('nothing is lost, and all serve again', () => {
    const failures = failuresOf(story, TIMING_COUNT)
    expect(failures.filter((failure) => failure !== MISSED)).toEqual([])
    expect(failures.length).toBeLessThan(TIMING_COUNT * 0.7)
  })

  test(`the story finds the planted bug ${bugName}`, () => {
    const bug = STORY_BUGS[bugName] ?? expect.unreachable()
    onTestFinished(bug.plant())
    expect(failuresOf(story, TIMING_COUNT).filter((failure) => isAnyOf(bug.breaks, failure)).length).toBeGreaterThan(1)
  })
})

/** Starts the servers one by one after `change`, and returns whether all of them then serve what was committed. */
function recovers(
  seed: number,
  voterCount: number,
  latencyMs: number,
  change: (servers: readonly ConsensusServer[]) => void,
): boolean {
  const ensemble = ensembleOf(seed, voterCount, { latencyMs })
  serveAndWrite(ensemble)
  for (const server of ensemble.servers) server.crash()
  change(ensemble.servers)
  for (const server of ensemble.servers) {
    ensemble.run(ensemble.random.pick([0, 50, 1000, 5000]))
    server.start()
  }
  return ensemble.run(15_000, () => ensemble.leader !== null) && serve(ensemble)
}

function copyFirstDisk([first, ...others]: readonly ConsensusServer[]): void {
  for (const server of others) server.mount(first?.disk.copy() ?? expect.unreachable())
}

test.each([3, 4, 5, 7].flatMap((count) => [1, 20, 100].map((latencyMs) => [count, latencyMs])))(
  '%i voters start from copies of one disk, with a latency of %i ms',
  (count, latencyMs) => {
    expect(idsUpTo(5).filter((seed) => !recovers(seed, count, latencyMs, copyFirstDisk))).toEqual([])
  },
)

test('without the roll call, five copies of one disk can elect forever', () => {
  onTestFinished((STORY_BUGS['no-roll-call'] ?? expect.unreachable()).plant())
  expect(idsUpTo(5).map((seed) => recovers(seed, 5, 20, copyFirstDisk))).toContain(false)
})

// The disks with data start first, because a quorum of empty ones would found a new ensemble.
test.each(
  [
    [1, 2],
    [2, 3],
    [2, 4],
    [3, 5],
    [4, 5],
  ].flatMap((counts) => [20, 200].map((latencyMs) => [...counts, latencyMs])),
)('%i of %i voters start with empty disks, with a latency of %i ms', (emptyCount, count, latencyMs) => {
  const empty = (servers: readonly ConsensusServer[]) => {
    for (const server of servers.slice(-emptyCount)) server.mount(Object.assign(new ModelDisk(), { isEmptied: true }))
  }
  expect(idsUpTo(5).filter((seed) => !recovers(seed, count, latencyMs, empty))).toEqual([])
})

test.each([3, 5])('a first start of %i voters survives a follower that dies in its first synchronisation', (count) => {
  for (const seed of idsUpTo(20)) {
    const ensemble = ensembleOf(seed, count)
    for (const server of ensemble.servers) server.start()
    at(ensemble, 'adopts', () => true).crash()
    expect(commitsWithin(ensemble, 5000), `timing ${seed}`).toBe(true)
  }
})

test('the fourth of five voters joins a new ensemble with an observer, although nobody writes', () => {
  const ensemble = ensembleOf(1, 5, { members: quorumVerifierFromIds(idsUpTo(5), [6]) })
  serve(ensemble, othersOf(ensemble, serverOf(ensemble, 4), serverOf(ensemble, 5)))
  expect(serve(ensemble, [serverOf(ensemble, 4)])).toBe(true)
})

test('an emptied voter does not wait for a voter without weight', () => {
  const weights = ['group.1=1:2:3', 'weight.1=1', 'weight.2=1', 'weight.3=0']
  const ensemble = ensembleOf(1, 3, { members: quorumVerifierFromIds(idsUpTo(3), [], weights) })
  serveAndWrite(ensemble)
  serverOf(ensemble, 3).crash()
  serverOf(ensemble, 1).mount(new ModelDisk())
  serverOf(ensemble, 1).start()
  expect(commitsWithin(ensemble, 10_000)).toBe(true)
})

test('three voters that start one after the other log no transaction', () => {
  const ensemble = ensembleOf(1, 3)
  serve(ensemble, othersOf(ensemble, serverOf(ensemble, 1)))
  expect([serve(ensemble), ensemble.ledger.commitCount]).toEqual([true, 0])
})

test.each([
  { count: 4, remedy: 'the absent voter returns' },
  { count: 6, remedy: 'the absent voter returns' },
  { count: 4, remedy: 'an operator approves the empty disk' },
  { count: 4, remedy: 'an operator approves on the intact servers' },
])('with exactly half of $count voters intact and one empty, they wait until $remedy', ({ count, remedy }) => {
  const ensemble = ensembleOf(1, count)
  serveAndWrite(ensemble)
  const [emptied, ...rest] = othersOf(ensemble, ensemble.leader)
  const absent = rest.slice(0, count / 2 - 1)
  for (const server of absent) server.crash()
  emptied.mount(new ModelDisk())
  emptied.start()
  expect(commitsWithin(ensemble, 30_000)).toBe(false)

  if (remedy.includes('returns')) absent[0]?.start()
  else
    for (const { disk } of remedy.includes('empty') ? [emptied] : othersOf(ensemble, emptied, ...absent)) disk.isApproved = true
  expect(commitsWithin(ensemble, 10_000)).toBe(true)
})
