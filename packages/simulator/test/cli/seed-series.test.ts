import { expect, test } from 'vitest'
import { runSeedSeries } from '../../src/cli/seed-series.ts'
import { MUTANTS } from '../../src/mutants/mutants.ts'
import { scenarioOfSeed, scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

const HERE = { jobs: 1, program: { path: '', arguments: [] }, scenarioOf: scenarioOfSeed, onProgress: () => {} }

test(
  'a series runs each seed once, and sums up the results',
  async () => {
    const asked: number[] = []
    const scenarioOf = (seed: number) => {
      asked.push(seed)
      return scenarioWithFeatures(seed, 'standalone')
    }
    const sum = await runSeedSeries({ ...HERE, scenarioOf, from: 5, count: 12, mayGoOn: () => true })
    expect(asked).toEqual(Array.from({ length: 12 }, (_, index) => 5 + index))
    expect(sum).toMatchObject({ from: 5, done: 12, failed: null })
    expect(sum.commits).toBeGreaterThan(50)
  },
  RUN_LIMIT_MS,
)

test(
  'a series ends with the first seed that fails, or when its time is over',
  async () => {
    const remove = MUTANTS.find(({ name }) => name === 'no-accepted-epoch')?.plant()
    try {
      const sum = await runSeedSeries({ ...HERE, from: 1, count: 1000, mayGoOn: () => true })
      expect(sum.failed?.seed).toBe(sum.done)
      expect(sum.failed?.summary).toContain('epoch promises')
    } finally {
      remove?.()
    }
    expect(await runSeedSeries({ ...HERE, from: 1, count: 1000, mayGoOn: () => false })).toMatchObject({ done: 0, failed: null })
  },
  RUN_LIMIT_MS,
)
