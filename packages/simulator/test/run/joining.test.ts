import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { catchUpScenario, firstRootScenario } from '../../src/scenario/joining-plan.ts'

test.each([1, 2, 3, 4])('a member with little memory catches up (seed %i)', { timeout: 60_000 }, async (seed) => {
  expect((await simulate(catchUpScenario(seed))).failure).toBeNull()
})

test.each([1, 2, 3, 4])('members with different first roots end with equal trees (seed %i)', async (seed) => {
  expect((await simulate(firstRootScenario(seed))).failure).toBeNull()
})
