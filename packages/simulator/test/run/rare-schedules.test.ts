// Scenarios that have failed in long series of seeds. They are stored in `golden/`, because the scenario of a seed changes with the
// generator. To add one, run this before the fix: npm run sim -- --seed N --shrink --output FILE
//
// A failure that the manual allows is stored in `golden/accepted/`. The oracles make no exception for it, so it must keep failing.

import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { DEFAULT_BASE_SETTINGS } from '../../src/scenario/base-settings.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'

const SCENARIOS = new URL('golden/', import.meta.url)
/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

/** For each file of `golden/accepted/`: why it fails, the invariant that it breaks, and the words of guarantee-limits.md that allow it. */
const ACCEPTED: Record<string, { cause: string; invariant: string; manual: string }> = {
  '113002766-congested-leader-stays.json': {
    cause: 'followers judge a leader by the bytes that arrive, because judging by their delay would depose leaders on slow links',
    invariant: 'clients are served',
    manual: 'A leader whose links slow down gradually stays while heartbeats keep arriving in both directions',
  },
}

function stored(name: string): Scenario {
  const scenario = JSON.parse(readFileSync(new URL(name, SCENARIOS), 'utf8')) as Scenario
  // A file lacks the traits that are newer than it.
  return { ...scenario, traits: { ...DEFAULT_BASE_SETTINGS, ...scenario.traits } }
}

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

test('each accepted scenario has its cause', () => {
  expect(readdirSync(new URL('accepted/', SCENARIOS)).sort()).toEqual(Object.keys(ACCEPTED).sort())
})

test.each(Object.entries(ACCEPTED))(
  'the scenario %s still fails as the manual says',
  async (name, { cause, invariant, manual }) => {
    expect(readFileSync(new URL('../../../../docs/internals/guarantee-limits.md', import.meta.url), 'utf8')).toContain(manual)
    const { failure } = await simulate(stored(`accepted/${name}`))
    expect(failure, cause).toMatchObject({ invariant })
  },
  RUN_LIMIT_MS,
)
