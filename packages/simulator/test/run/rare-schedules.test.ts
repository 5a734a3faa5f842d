// Scenarios that have failed in long series of seeds. They are stored in `golden/`, because the scenario of a seed changes with the
// generator. To add one, run this before the fix: npm run sim -- --seed N --shrink --output FILE

import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { RUN_LIMIT_MS, SCENARIOS, stored } from './stored-scenarios.ts'

test.each(readdirSync(SCENARIOS).filter((name) => name.endsWith('.json')))(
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
