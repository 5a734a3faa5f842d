// Elections that once stalled, set up step by step. A schedule's seed would not do, because its course changes with the code.

import { readFileSync } from 'node:fs'
import { ExcludedCandidates, FastLeaderElection } from '@tskeeper/core'
import { epochStart, SeededRandom } from '@tskeeper/protocol/basics'
import { expect, onTestFinished, test } from 'vitest'
import { ConsensusEnsemble } from '../../src/consensus/ensemble.ts'
import { expectCommit } from '../../src/consensus/healing-phase.ts'
import { idsUpTo, QUORUM_PORT, quorumVerifierFromIds, steadySettings } from '../../src/consensus/settings.ts'
import { EMPTY_HISTORY } from '../../src/consensus/storage-model.ts'
import { type OriginalMethod, patchMethod } from '../../src/probe/patch-method.ts'
import { linksOf, stateOf } from '../../src/states/cells.ts'
import { runStateCell } from '../../src/states/run-cell.ts'

/** All servers have the same log, and none has started. The server `aheadId` has adopted a later epoch. */
function ensembleWithData(voterCount: number, aheadId = 0): ConsensusEnsemble {
  const ensemble = new ConsensusEnsemble(steadySettings(voterCount), new SeededRandom(1))
  const log = [ensemble.transactions.make(EMPTY_HISTORY, epochStart(1) + 1)]
  for (const { id, disk } of ensemble.servers)
    Object.assign(disk, { acceptedEpoch: 2, currentEpoch: id === aheadId ? 2 : 1, log: [...log] })
  return ensemble
}

/** Server 1 votes for 2, and then for 3, which starts late and never hears from 2 before it wins. Then 1 dies. */
function electTwice(): ConsensusEnsemble {
  const ensemble = ensembleWithData(3)
  const { network, servers } = ensemble
  const hasWon = (id: number) => () => Boolean(servers[id - 1]?.member?.leading)
  network.delay('h2', 'h3', 600)
  for (const server of servers.slice(0, 2)) server.start()
  ensemble.run(100)
  network.delay('h1', 'h2', 5000)
  network.delay('h3', 'h2', 300)
  servers[2]?.start()
  ensemble.run(1000, () => hasWon(2)() && hasWon(3)())
  expect([hasWon(2)(), hasWon(3)()]).toEqual([true, true])
  servers[0]?.crash()
  ensemble.run(700)
  network.mendAll()
  return ensemble
}

test('a partitioned follower leaves its leader after 9.1 s, before syncLimit', () => {
  const ensemble = ensembleWithData(3)
  const { network, servers, world, reached } = ensemble
  for (const server of servers) server.start()
  ensemble.run(2000)
  const cutMs = world.nowMs
  for (const host of ['h2', 'h3']) {
    network.cut('h1', host)
    network.cut(host, 'h1')
  }
  ensemble.run(20_000, () => servers[0]?.member?.isServing === false)
  expect(reached).toContain('partitioned member leaves')
  expect(Math.abs(world.nowMs - cutMs - 9100)).toBeLessThanOrEqual(200)
})

test('two winners of one round elect one of them within 5 s', () => {
  expect(() => expectCommit(electTwice(), 4000)).not.toThrow()
})

test('planted bug: a winner ignores its rival', () => {
  onTestFinished(patchMethod(FastLeaderElection, 'rivals', () => () => []))
  expect(() => expectCommit(electTwice(), 15_000)).toThrow(/^liveness/)
})

// Its votes would end the roles of the others, because they name a later epoch. So a winner must not repeat them.
test.each([1, 200, 500])(
  'a winner that is an epoch ahead and cannot receive does not disturb its successor (round trip %i ms)',
  (roundTripMs) => {
    const ensemble = ensembleWithData(3, 3)
    const { network, servers } = ensemble
    for (const [from, to] of linksOf(3)) network.delay(`h${from}`, `h${to}`, roundTripMs / 2)
    for (const server of servers) server.start()
    ensemble.run(10_000, () => Boolean(servers[2]?.member?.leading))
    for (const from of ['h1', 'h2']) network.cut(from, 'h3')
    expect(() => expectCommit(ensemble, 5000)).not.toThrow()
  },
)

// An accepted failure. Server 5 is ahead, and 3 and 4 pass its vote on to 1, which cannot reach it. So a quorum follows a server that never
// wins. They would exclude it together if server 1 reported its silence, but that wait has doubled beyond `initLimit`, which ends the
// attempt to connect. A cap on the wait would stop elections on slow links with short ticks.
test('with groups and short ticks, a candidate that reaches only a part of the quorum stops it, as the manual says', () => {
  const groups = ['group.1=1', 'group.2=2', 'group.3=3:4:5', 'weight.3=2', 'weight.4=2']
  const settings = {
    ...steadySettings(5, { tickTime: 500, 'leader.silenceLimitMs': 1000 }),
    members: quorumVerifierFromIds(idsUpTo(5), [], groups),
  }
  const cuts = [[1, 5] as const, [5, 1] as const]
  const cell = { leaderId: 5, isIdle: false, roundTripMs: 1, syncMs: 1 }

  expect(runStateCell({ ...cell, state: stateOf(5, { 2: 'dead' }, cuts) }, { settings })).toBe(Number.POSITIVE_INFINITY)
  expect(runStateCell({ ...cell, state: stateOf(5, { 2: 'dead', 5: 'dead' }, cuts) }, { settings })).toBeLessThan(5000)
  expect(readFileSync(new URL('../../../../docs/internals/guarantee-limits.md', import.meta.url), 'utf8')).toContain(
    'with groups, if a voter reaches only part of a quorum; with short ticks, it may then last until that voter is stopped',
  )
})

// The first answer takes two round trips. With short ticks, only a wait that doubles beyond `initLimit` covers them.
test.each([1, 5])('five voters with short ticks and slow links replace their dead leader %i', (leaderId) => {
  const settings = steadySettings(5, { tickTime: 500, initLimit: 5 })
  const cell = { leaderId, isIdle: false, roundTripMs: 1500, syncMs: 1, state: stateOf(5, { [leaderId]: 'dead' }) }
  expect(runStateCell(cell, { settings })).toBeLessThan(30_000)
})

/**
 * Of four voters, server 1 has the best vote and a blocked port. The quorum needs it or server 4, which the others have passed over before.
 */
function passOverTwo(): ConsensusEnsemble {
  const ensemble = ensembleWithData(4, 1)
  ensemble.network.block('h1', QUORUM_PORT, 'dropped')
  for (const server of ensemble.servers) server.start()
  ensemble.run(500)
  for (const { id, member } of ensemble.servers) if (id === 2 || id === 3) member?.election.machine.excludeCandidate(4)
  return ensemble
}

test('a winner with a blocked port loses to a former leader that was passed over, too', () => {
  expect(() => expectCommit(passOverTwo(), 5000)).not.toThrow()
})

test('planted bug: all voters that were passed over return at once', () => {
  const expire = (original: OriginalMethod) =>
    function (this: { excluded: Set<number> }, ...values: unknown[]) {
      const hasEnded = original.apply(this, values)
      if (hasEnded) this.excluded.clear()
      return hasEnded
    }
  onTestFinished(patchMethod(ExcludedCandidates, 'expire', expire))
  expect(() => expectCommit(passOverTwo(), 10_000)).toThrow(/^liveness/)
})
