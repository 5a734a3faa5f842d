import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { PLANTED_BUGS } from '../../src/consensus/planted-bugs.ts'
import { describeRejected, hunt } from '../../src/mutants/hunt.ts'
import { MUTANTS } from '../../src/mutants/mutants.ts'
import { SEED_HINTS } from '../../src/mutants/seed-search.ts'
import { TARGETED_SCENARIOS } from '../../src/mutants/targeted-scenarios.ts'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** Bugs that nearly every run reveals. `npm run sim -- mutants` tests the others. */
const OBVIOUS = [
  'no-accepted-epoch',
  'history-not-synced',
  'commit-without-quorum',
  'follower-acks-unsynced',
  'durable-write-not-synced',
]

const scenarioOf = (seed: number) => scenarioWithFeatures(seed, 'ephemerals', 'crash')
const SEEDS_MAX = 40
const SOURCES = fileURLToPath(new URL('../../src', import.meta.url))
const COMMAND = fileURLToPath(new URL('../../src/cli/run-mutants.ts', import.meta.url))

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

test('the invariants that bugs name exist', () => {
  const checks = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !/^mutants|planted-bugs/.test(file))
    .map((file) => readFileSync(join(SOURCES, file), 'utf8'))
    .join()
  const kinds = [...MUTANTS, ...Object.values(PLANTED_BUGS)].flatMap(({ breaks }) => breaks)
  const names = [...kinds, ...MUTANTS.flatMap(({ maskedBy = [] }) => maskedBy)].flatMap((kind) =>
    // A pattern for one check of an invariant begins with the invariant's name.
    typeof kind === 'string' ? kind : (/^\^([\w ]+):/.exec(kind.source)?.[1] ?? []),
  )
  expect(names.filter((name) => !checks.includes(`'${name}'`) && !checks.includes(`"${name}"`))).toEqual([])
})

test.each(OBVIOUS)(
  'the planted bug %s is found, and the same seed passes without it',
  async (name) => {
    const mutant = MUTANTS.find((one) => one.name === name) ?? expect.unreachable()
    const seeds = Array.from({ length: SEEDS_MAX }, (_, index) => index + 1)
    const run = async (seed: number) => (await simulate(scenarioOf(seed))).failure
    const result = await hunt(mutant, seeds, run)
    expect(result.found, describeRejected(result).join('\n')).not.toBeNull()
    expect(result.failedControls).toEqual([])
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

test('a shard has its part of the bugs', () => {
  const words = ['--only', 'no-accepted-epoch,commit-without-quorum', '--quick', '--shard', '2/2']
  const { stdout } = spawnSync(process.execPath, [COMMAND, ...words], { encoding: 'utf8' })
  expect(stdout).toMatch(/\ncommit-without-quorum .*\nall 1 were found\n$/)
})

test('every bug can be planted and removed, so the methods that it replaces exist', () => {
  for (const bug of [...MUTANTS, ...Object.values(PLANTED_BUGS)]) bug.plant()()
})
