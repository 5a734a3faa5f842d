import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'

const COUNTER_MAX = 12

/**
 * Runs a scenario with epochs of a few transactions. Returns the largest committed counter, and the numbers of epochs and
 * transactions.
 */
async function roll(scenarios: readonly Scenario[]): Promise<{ counter: number; epochs: number; commits: number }> {
  const total = { counter: 0, epochs: 0, commits: 0 }
  for (const scenario of scenarios) {
    const outcome = await simulate(
      { ...scenario, traits: { ...scenario.traits, counterMax: COUNTER_MAX } },
      { isTranscriptKept: true },
    )
    expect(outcome.failure, `seed ${scenario.seed}`).toBeNull()
    for (const line of outcome.transcript) {
      const counter = / commits 0x[0-9a-f]+([0-9a-f]{8})$/.exec(line)?.[1] ?? '0'
      total.counter = Math.max(total.counter, Number.parseInt(counter, 16))
    }
    total.epochs += outcome.epochCount
    total.commits += outcome.committedCount
  }
  return total
}

function ensembles(...faults: string[]): Scenario[] {
  return [1, 2, 3].map((seed) => scenarioWithFeatures(seed, 'mixed', 'ephemerals', ...faults))
}

test('I20: when the counter of an epoch is used up a new one begins, and every proposed write is answered', async () => {
  const { counter, epochs, commits } = await roll(ensembles())
  expect(counter).toBe(COUNTER_MAX - 1)
  expect(commits).toBeGreaterThan(100)
  expect(epochs).toBeGreaterThanOrEqual(commits / COUNTER_MAX)
}, 120_000)

test('I20: running out of zxids during faults and reconfigurations breaks no invariant', async () => {
  const { counter, epochs } = await roll(ensembles('crash', 'partition', 'reconfigure'))
  expect(counter).toBe(COUNTER_MAX - 1)
  expect(epochs).toBeGreaterThan(12)
}, 120_000)
