import { expect, test } from 'vitest'
import { Violation } from '../../src/invariants/violation.ts'
import { ROAMING_CLIENT_MUTANTS } from '../../src/mutants/roaming-clients.ts'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000
/** About every second seed shows the bug. */
const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]

async function failures(): Promise<Error[]> {
  const found: Error[] = []
  for (const seed of SEEDS) {
    const { failure } = await simulate(scenarioWithFeatures(seed, 'roaming'))
    if (failure !== null) found.push(failure)
  }
  return found
}

test(
  'a read after a sync is fresh beside clients that restart their xids, unless members remember abandoned writes',
  async () => {
    expect(await failures()).toEqual([])
    const removals = ROAMING_CLIENT_MUTANTS.map((bug) => bug.plant())
    try {
      const invariants = (await failures()).map((failure) => (failure instanceof Violation ? failure.invariant : failure.message))
      expect(invariants).toContain('linearizable sync')
    } finally {
      for (const remove of removals) remove()
    }
  },
  RUN_LIMIT_MS,
)
