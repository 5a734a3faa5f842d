// Scenarios that have failed in long series of seeds. They are stored in `golden/`, because the scenario of a seed changes with the
// generator. To add one, run this before the fix: npm run sim -- --seed N --shrink --output FILE

import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'
import { PLAIN_TRAITS } from '../../src/scenario/traits.ts'

const SCENARIOS = new URL('golden/', import.meta.url)
/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test.each(readdirSync(SCENARIOS))(
  'all invariants hold in the scenario %s',
  async (name) => {
    const scenario = JSON.parse(readFileSync(new URL(name, SCENARIOS), 'utf8')) as Scenario
    // A file lacks the traits that are newer than it.
    expect((await simulate({ ...scenario, traits: { ...PLAIN_TRAITS, ...scenario.traits } })).failure).toBeNull()
  },
  RUN_LIMIT_MS,
)
