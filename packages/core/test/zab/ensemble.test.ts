// Runs thousands of schedules with crashes, broken links and partitions, and checks the invariants at every step. A failure
// reports its seed.

import { expect, test } from 'vitest'
import { Ensemble, type EnsembleShape } from './ensemble.ts'

const STEPS = 800
/** These tests have no time limit. */
const UNTIMED = { timeout: 3_600_000 }
/** The number of schedules for the tests of quorum sizes. `TSKEEPER_SCHEDULES=100000` overrides it. */
const QUORUM_SCHEDULES = Number(process.env['TSKEEPER_SCHEDULES'] ?? 300)

interface Totals {
  commits: number
  epochs: number
  readonly syncs: { diff: number; trunc: number; snap: number; log: number; following: number }
}

function runSeeds(first: number, count: number, shape: Omit<EnsembleShape, 'seed'>): Totals {
  const totals: Totals = { commits: 0, epochs: 0, syncs: { diff: 0, trunc: 0, snap: 0, log: 0, following: 0 } }
  for (let seed = first; seed < first + count; seed++) {
    const { invariants } = runSeed({ ...shape, seed })
    totals.commits += invariants.committedCount
    totals.epochs += invariants.epochCount
    for (const kind of ['diff', 'trunc', 'snap', 'log', 'following'] as const) totals.syncs[kind] += invariants.syncs[kind]
  }
  return totals
}

function runSeed(shape: EnsembleShape): Ensemble {
  const ensemble = new Ensemble(shape)
  try {
    for (let step = 0; step < STEPS; step++) ensemble.step()
    ensemble.heal()
  } catch (error) {
    throw new Error(`seed ${shape.seed} of ${shape.voters} voters and ${shape.observers} observers`, { cause: error })
  }
  return ensemble
}

test('three voters keep the invariants of Zab under crashes, cuts and partitions', UNTIMED, () => {
  const { commits, epochs, syncs } = runSeeds(1, 400, { voters: 3, observers: 0 })

  expect(commits).toBeGreaterThan(4000)
  expect(epochs).toBeGreaterThan(600)
  for (const count of Object.values(syncs)) expect(count).toBeGreaterThan(40)
})

test('five voters and an observer keep the invariants of Zab under crashes, cuts and partitions', UNTIMED, () => {
  const { commits, epochs, syncs } = runSeeds(100_001, 240, { voters: 5, observers: 1 })

  expect(commits).toBeGreaterThan(2000)
  expect(epochs).toBeGreaterThan(400)
  for (const count of Object.values(syncs)) expect(count).toBeGreaterThan(40)
})

test('one voter and an observer keep the invariants of Zab under crashes, cuts and partitions', UNTIMED, () => {
  const { commits } = runSeeds(200_001, 120, { voters: 1, observers: 1 })

  expect(commits).toBeGreaterThan(400)
})

test('six servers keep the invariants of Zab while members come, go and change their roles', UNTIMED, () => {
  const { commits, epochs } = runSeeds(300_001, 240, { voters: 4, observers: 2, isReconfigured: true })

  expect(commits).toBeGreaterThan(800)
  expect(epochs).toBeGreaterThan(320)
})

test('with a quorum of 2 of 5, the schedules find a lost write', UNTIMED, () => {
  expect(() => runSeeds(400_001, QUORUM_SCHEDULES, { voters: 5, observers: 0, quorumSize: 2 })).toThrow(
    expect.objectContaining({
      cause: expect.objectContaining({ message: expect.stringMatching(/^I6: a leader must have all commits of earlier epochs/) }),
    }),
  )
})

test('with a quorum of 3 of 5 the same schedules lose nothing', UNTIMED, () => {
  const { commits } = runSeeds(400_001, QUORUM_SCHEDULES, { voters: 5, observers: 0, quorumSize: 3 })

  expect(commits).toBeGreaterThan(10 * QUORUM_SCHEDULES)
})
