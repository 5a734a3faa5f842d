import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { Violation } from '../../src/invariants/violation.ts'
import { MUTANTS } from '../../src/mutants/mutants.ts'
import { SEED_HINTS } from '../../src/mutants/seed-search.ts'
import { TARGETED_SCENARIOS } from '../../src/mutants/targeted-scenarios.ts'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** Bugs that nearly every run reveals. `npm run sim:mutants` tests the others. */
const OBVIOUS = ['no-accepted-epoch', 'history-not-synced', 'commit-without-quorum', 'follower-acks-unsynced', 'ephemerals-stay']

const scenarioOf = (seed: number) => scenarioWithFeatures(seed, 'ephemerals', 'crash')
const SEEDS_MAX = 40
const COMMAND = fileURLToPath(new URL('../../dist/cli/run-mutants.js', import.meta.url))

test('there are enough planted bugs, and their names are unique', () => {
  expect(MUTANTS.length).toBeGreaterThanOrEqual(15)
  expect(new Set(MUTANTS.map((mutant) => mutant.name)).size).toBe(MUTANTS.length)
})

test('at most 20 bugs have a scenario of their own, and the features for the others can meet in a seed', () => {
  expect(Object.keys(TARGETED_SCENARIOS).length).toBeLessThanOrEqual(20)
  expect(MUTANTS.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys({ ...TARGETED_SCENARIOS, ...SEED_HINTS })))
  for (const [, ...features] of Object.values(SEED_HINTS))
    expect(scenarioWithFeatures(1, ...features).features).toEqual(expect.arrayContaining(features))
})

test.each(OBVIOUS)(
  'the planted bug %s is found, and the same seed passes without it',
  async (name) => {
    const mutant = MUTANTS.find((one) => one.name === name)
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`)
    const remove = mutant.plant()
    let found = 0
    try {
      for (let seed = 1; seed <= SEEDS_MAX && found === 0; seed++) {
        if ((await simulate(scenarioOf(seed))).failure instanceof Violation) found = seed
      }
    } finally {
      remove()
    }
    expect(found).toBeGreaterThan(0)
    expect((await simulate(scenarioOf(found))).failure).toBeNull()
  },
  60_000,
)

test('a bug that is planted before the first run can be removed without affecting later runs', () => {
  // In a process of its own, because this one may have had runs before.
  const words = ['--only', 'no-current-epoch,epoch-before-history', '--quick']
  const { status, stdout } = spawnSync(process.execPath, [COMMAND, ...words], { encoding: 'utf8' })
  expect(stdout).toMatch(/\nall 2 were found\n$/)
  expect(status).toBe(0)
})

test('every bug can be planted and removed, so the methods that it replaces exist', () => {
  for (const mutant of MUTANTS) mutant.plant()()
})
