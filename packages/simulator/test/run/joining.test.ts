import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import { catchUpScenario } from '../../src/scenario/large-data-scenarios.ts'

test.each([1, 2, 3, 4])('a member with little memory catches up (seed %i)', { timeout: 60_000 }, async (seed) => {
  expect((await simulate(catchUpScenario(seed))).failure).toBeNull()
})

test.each([1, 2, 3, 4])('members with different first roots end with equal trees (seed %i)', async (seed) => {
  expect((await simulate(scenarioWithFeatures(seed, 'closed-roots', 'observer', 'early-faults', 'kill'))).failure).toBeNull()
})
