// Scenarios that have failed in long series of seeds. They are stored in `golden/`, because the scenario of a seed changes with the
// generator. To add one, run this before the fix: npm run sim -- --seed N --shrink --output FILE

import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { DEFAULT_BASE_SETTINGS } from '../../src/scenario/base-settings.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'

const SCENARIOS = new URL('golden/', import.meta.url)
/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

function stored(name: string): Scenario {
  const scenario = JSON.parse(readFileSync(new URL(name, SCENARIOS), 'utf8')) as Scenario
  // A file lacks the traits that are newer than it.
  return { ...scenario, traits: { ...DEFAULT_BASE_SETTINGS, ...scenario.traits } }
}

test.each(readdirSync(SCENARIOS))(
  'all invariants hold in the scenario %s',
  async (name) => {
    const { failure } = await simulate(stored(name))
    expect(failure).toBeNull()
  },
  RUN_LIMIT_MS,
)

// It depends on a race, which these seeds have lost.
test.each([6, 10, 11, 13, 14, 17])(
  'a mute leader that is ahead of a restarted follower is replaced in time (seed %i)',
  async (seed) => {
    const { failure } = await simulate({ ...stored('242217686-mute-leader-is-ahead-of-a-restarted-follower.json'), seed })
    expect(failure).toBeNull()
  },
)
