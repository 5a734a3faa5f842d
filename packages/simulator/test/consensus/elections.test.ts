// Elections that once stalled, set up step by step. A schedule's seed would not do, because its course changes with the code.

import { ExcludedCandidates, MemberLifecycle } from '@tskeeper/core'
import { epochStart, SeededRandom } from '@tskeeper/protocol/basics'
import { expect, onTestFinished, test } from 'vitest'
import { ConsensusEnsemble } from '../../src/consensus/ensemble.ts'
import { expectCommit } from '../../src/consensus/healing-phase.ts'
import { idsUpTo, QUORUM_PORT, quorumVerifierFromIds, steadySettings } from '../../src/consensus/settings.ts'
import { EMPTY_HISTORY } from '../../src/consensus/storage-model.ts'
import { type OriginalMethod, patchMethod } from '../../src/probe/patch-method.ts'
import { stateOf } from '../../src/states/cells.ts'
import { runStateCell } from '../../src/states/run-cell.ts'

/** Only a bare quorum runs. Each of `winners` believes that it has won, and the other voters follow one of them in turn. */
function electTwice(voterCount: number, winners: number[]): ConsensusEnsemble {
  const ensemble = new ConsensusEnsemble(steadySettings(voterCount), new SeededRandom(1))
  for (const server of ensemble.servers) server.start()
  expectCommit(ensemble, 5000)
  const running = new Set(
    [...winners, ...idsUpTo(voterCount)].filter((id, index, all) => all.indexOf(id) === index).slice(0, (voterCount + 1) / 2),
  )
  for (const server of ensemble.servers) {
    if (!running.has(server.id)) server.crash()
    server.act((member) => {
      member.lifecycle.successorNamed(winners.includes(server.id) ? server.id : (winners[server.id % winners.length] ?? 0))
      member.end('the test names a winner')
    })
  }
  ensemble.run(100)
  expect(ensemble.servers.filter(({ member }) => member?.leading).map(({ id }) => id)).toEqual(winners)
  return ensemble
}

test.each([
  [3, [1, 2]],
  [3, [1, 3]],
  [3, [2, 3]],
  [5, [1, 2]],
  [5, [2, 5]],
  [5, [3, 4, 5]],
])('%i voters serve within 5 s although %j have all won', (voterCount, winners) => {
  expect(() => expectCommit(electTwice(voterCount, winners), 5000)).not.toThrow()
})

test('planted bug: winners that say nothing wait for each other', () => {
  onTestFinished(patchMethod(MemberLifecycle, 'announceWin', () => () => {}))
  expect(() => expectCommit(electTwice(3, [2, 3]), 15_000)).toThrow(/^liveness/)
})

/**
 * Server 5 is ahead, and 3 and 4 pass its vote on to 1, which cannot reach it. So a quorum follows a server that never wins. They exclude it
 * together only if server 1 reports its silence before `initLimit` ends the attempt to connect.
 */
function pauseUnderRelayedCandidate(): number {
  const groups = ['group.1=1', 'group.2=2', 'group.3=3:4:5', 'weight.3=2', 'weight.4=2']
  const settings = {
    ...steadySettings(5, { tickTime: 500, 'leader.silenceLimitMs': 1000 }),
    members: quorumVerifierFromIds(idsUpTo(5), [], groups),
  }
  const cuts = [[1, 5] as const, [5, 1] as const]
  const cell = { leaderId: 5, isIdle: false, roundTripMs: 1, syncMs: 1, state: stateOf(5, { 2: 'dead' }, cuts) }
  return runStateCell(cell, { settings })
}

test('with groups and short ticks, a quorum gives up a candidate that reaches only a part of it', () => {
  expect(pauseUnderRelayedCandidate()).toBeLessThan(20_000)
})

test('planted bug: the wait for a candidate that never answers outgrows initLimit', () => {
  onTestFinished(
    patchMethod(
      MemberLifecycle,
      'leaderAbandoned',
      (original) =>
        function (this: object) {
          return original.call(this, true)
        },
    ),
  )
  expect(pauseUnderRelayedCandidate()).toBe(Number.POSITIVE_INFINITY)
})

/** Of four voters, server 1 has the best vote and a blocked port. The quorum needs it or server 4, which the others have passed over before. */
function passOverTwo(): ConsensusEnsemble {
  const ensemble = new ConsensusEnsemble(steadySettings(4), new SeededRandom(1))
  const log = [ensemble.transactions.make(EMPTY_HISTORY, epochStart(1) + 1)]
  ensemble.network.block('h1', QUORUM_PORT, 'dropped')
  for (const server of ensemble.servers) {
    Object.assign(server.disk, { acceptedEpoch: 2, currentEpoch: server.id === 1 ? 2 : 1, log: [...log] })
    server.start()
  }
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
