import { epochStart, SeededRandom } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { ConsensusEnsemble } from '../../src/consensus/ensemble.ts'
import { FaultPhase } from '../../src/consensus/fault-phase.ts'
import { healAllServers } from '../../src/consensus/healing-phase.ts'
import { PLANTED_BUGS } from '../../src/consensus/planted-bugs.ts'
import { runSchedule } from '../../src/consensus/schedule.ts'
import { FAILOVER_STEP_EVENTS } from '../../src/consensus/schedule-context.ts'
import { randomSettings } from '../../src/consensus/settings.ts'
import { EMPTY_HISTORY } from '../../src/consensus/storage-model.ts'
import { describeRejected, hunt } from '../../src/mutants/hunt.ts'

function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}

test('elections and Zab keep their invariants, in schedules that reach every event and kind of synchronisation', () => {
  const reached: string[] = []
  for (const seed of seeds(200)) {
    const { ensemble, failure } = runSchedule(seed)
    expect(failure, `npm run sim -- consensus --seed ${seed}`).toBeNull()
    reached.push(...ensemble.reached)
  }

  for (const name of [
    ...FAILOVER_STEP_EVENTS,
    'commits',
    'activates a change',
    'diff',
    'trunc',
    'snap',
    'plan from log',
    'piece from log',
    'standalone writes',
  ])
    expect(reached.filter((each) => each === name).length, name).toBeGreaterThan(5)
})

test('the healthy quorum of a schedule is not replaced by a reconfiguration that has waited for a pause', () => {
  expect(runSchedule(1798700400931, { voterCount: 4 }).failure).toBeNull()
})

test('an operator can accept a loss although each search ends within a second', () => {
  const lines: string[] = []
  const { failure } = runSchedule(1798710002070, { voterCount: 4, timing: 16, print: (line) => lines.push(line) })

  expect(failure).toBeNull()
  expect(lines.join()).toMatch(/OPERATOR accepts the losses.*establishes/)
})

test('a schedule goes on after the only voter has used zxids again with an older disk', () => {
  const { ensemble, failure } = runSchedule(18900)

  expect([failure, ensemble.ledger.isVoid]).toEqual([null, true])
})

test('a schedule goes on after zxids were used again because an operator gave up the absent servers', () => {
  const lines: string[] = []

  expect(runSchedule(771001667, { print: (line) => lines.push(line) }).failure).toBeNull()
  expect(lines.join()).toMatch(/4 establishes: epochs 3.*OPERATOR gives up.*5 establishes: epochs 3/)
})

test('an interrupted reconfiguration ends with a leader although voters without weight are ahead', () => {
  const lines: string[] = []
  expect(runSchedule(221807, { timing: 157, print: (line) => lines.push(line) }).failure).toBeNull()
  expect(lines.join()).toMatch(/the next voters are 1,2,3,4,5,6,7.*FAULT power-cut of 4.*HEALTHY.*establishes/)
})

test('a follower that decided in an earlier round rejoins its leader while the third voter is partitioned', () => {
  expect(runSchedule(99876679).failure).toBeNull()
})

test.each([
  { state: 'has the data of the others', clusterId: null, expected: /^liveness: every member must serve .* 1 stayed out/ },
  { state: 'has the data of another cluster', clusterId: 7, expected: /^I22: .* 1 diverged/ },
])('the last phase names a member that never returns and $state', ({ clusterId, expected }) => {
  const random = new SeededRandom(1)
  const ensemble = new ConsensusEnsemble({ ...randomSettings(random, 3), features: new Set() }, random)
  for (const server of ensemble.servers) server.start()
  ensemble.run(10_000)
  const absent = ensemble.servers[0] ?? expect.unreachable()
  absent.crash()
  absent.start = () => {}
  absent.disk.clusterId = clusterId ?? absent.disk.clusterId

  expect(() => healAllServers(ensemble, new FaultPhase(ensemble))).toThrow(expected)
})

test('a seed always gives the same schedule, with or without a transcript', () => {
  const lines: string[] = []
  const { world } = runSchedule(7, { print: (line) => lines.push(line) }).ensemble

  expect(runSchedule(7).ensemble.world).toMatchObject({ nowMs: world.nowMs, eventCount: world.eventCount })
  expect(lines.join()).toContain('FAULT')
})

async function expectFound(name: string, voterCount: number, tried: readonly number[]) {
  const bug = PLANTED_BUGS[name] ?? expect.unreachable()
  const result = await hunt(bug, tried, (seed) => runSchedule(seed, { voterCount }).failure)
  expect(result.found, describeRejected(result).join('\n')).not.toBeNull()
}

test.each([
  ['miscounted-quorum', 5],
  ['minority-quorum', 5],
  ['highest-id-wins', 3],
  ['rejoin-needs-same-round', 3],
  ['waiting-winner-tells-nobody', 3],
  ['no-flush-at-newleader', 3],
])('the schedules find the bug %s with %i voters', (name, voterCount) => expectFound(name, voterCount, seeds(500)))

test.each([
  [3410, 15],
  [3410, 37],
  [5562, 36],
])('only the rule commit-before-sync keeps a replaced disk from a replaced leader in schedule %i, timing %i', (seed, timing) => {
  expect(runSchedule(seed, { timing }).failure).toBeNull()
  const remove = PLANTED_BUGS['sync-before-commit']?.plant()
  try {
    expect(runSchedule(seed, { timing }).failure?.message).toMatch(/^(I6|sync):/)
  } finally {
    remove?.()
  }
})

test.each([
  ['fence-needs-serving-leader', 3],
  ['empty-disk-is-not-expected', 3],
  ['stale-answers-open-fence', 3],
  ['quorum-opens-fence', 5],
])('the schedules for replaced disks find the bug %s with %i voters', (name, voterCount) => {
  const forReplacedDisks = seeds(3000).filter((seed) => seed % 10 === 9)
  return expectFound(name, voterCount, forReplacedDisks)
})

test('the schedules that scale to one server and back find the bug standalone-winner-is-passed-over', () => {
  const forStandalone = seeds(3000).filter((seed) => seed % 10 === 4)
  return expectFound('standalone-winner-is-passed-over', 3, forStandalone)
})

test.each([
  [121730, 34],
  [132315, 0],
])('a winner reaches the former leader although their election link is dead (schedule %i)', (seed, timing) => {
  const lines: string[] = []
  const { ensemble, failure } = runSchedule(seed, { timing, print: (line) => lines.push(line) })
  expect(ensemble.settings.features).toContain('forgotten-links')
  expect(lines.join('\n')).toContain('PAIR isolateLeaderOfCopiedDisk')
  expect(failure).toBeNull()
})

test.each([
  [123838, 2],
  [126747, 15],
])('a member that a replaced leader has refused takes part in later elections (schedule %i)', (seed, timing) => {
  const lines: string[] = []
  expect(runSchedule(seed, { timing, print: (line) => lines.push(line) }).failure).toBeNull()
  expect(lines.join()).toMatch(/(\d) {3}This server stays outside.*\1 establishes/)
})

/** Few schedules replace a machine, so this runs only those. */
function* replacements(voterCount: number, count: number) {
  const chosen = seeds(20 * count).filter((seed) =>
    randomSettings(new SeededRandom(seed), voterCount).features.has('replacement'),
  )
  for (const seed of chosen.slice(0, count)) yield { seed, ...runSchedule(seed, { voterCount }) }
}

test('a replaced machine stays out, and its successor serves', () => {
  const outcomes = [...replacements(3, 15), ...replacements(5, 15)]
  expect(outcomes.filter(({ failure }) => failure !== null).map(({ seed }) => seed)).toEqual([])
  expect(outcomes.filter(({ ensemble }) => ensemble.replacement?.isListed).length).toBeGreaterThan(5)
})

test('without the rule replaced-machine-stays-out, the old machine gets the new list', () => {
  const remove = PLANTED_BUGS['replaced-machine-is-answered']?.plant()
  try {
    expect([...replacements(3, 15)].map(({ failure }) => failure?.message).join()).toContain('must not answer the old machine')
  } finally {
    remove?.()
  }
})

test('servers that start together without faults elect the best of all in the first round', () => {
  for (const seed of seeds(60)) {
    const random = new SeededRandom(seed)
    const ensemble = new ConsensusEnsemble(randomSettings(random, random.pick([3, 5, 7])), random)
    const { servers, transactions, settings } = ensemble
    const first = transactions.make(EMPTY_HISTORY, epochStart(1) + 1)
    const log = [first, transactions.make(first, first.zxid + 1)]
    for (const server of servers) {
      // With few distinct values, epoch, zxid and id each decide some comparisons.
      Object.assign(server.disk, { acceptedEpoch: 2, currentEpoch: random.between(1, 2), log: log.slice(0, random.below(3)) })
      server.start()
    }
    const voters = servers.filter(({ id }) => settings.members.voters.has(id))
    const [best] = voters
      .filter(({ id }) => settings.members.weightOf(id) > 0)
      .sort((a, b) => b.disk.currentEpoch - a.disk.currentEpoch || b.disk.last.zxid - a.disk.last.zxid || b.id - a.id)

    ensemble.run(1000, () => ensemble.reached.has('wins'))

    expect(best?.member?.election.machine.currentVote, `seed ${seed}`).toMatchObject({ leader: best?.id, round: 1 })
  }
})
