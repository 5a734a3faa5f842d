// Schedules that only long series of seeds reach.

import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { makeScenario } from '../../src/scenario/make-scenario.ts'
import { hasRetries, withRetries } from '../../src/scenario/retry-plan.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test.each([
  ['every quorum needs a voter that supports a passed-over candidate', 12222],
  ['a server with a new disk has heard a vote that its candidate no longer casts after a restart', 5463],
  ['a leader has received its data but not the history id', 13841],
  ['a restore ends after the last fault', 6153],
  ['a disk of another installation reaches the leader before its vote does', 13230],
  ['it commits only a proposal that a member has taken into a standalone server', 17049],
])(
  'the ensemble recovers if %s',
  async (_name, seed) => {
    const scenario = makeScenario(seed)
    expect((await simulate(hasRetries(seed) ? withRetries(scenario) : scenario)).failure).toBeNull()
  },
  RUN_LIMIT_MS,
)
