// Scenarios that have failed in long series of seeds. They are stored in `golden/`, because the scenario of a seed changes with the
// generator. To add one, run this before the fix: npm run sim -- --seed N --shrink --output FILE

import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { WINNER_WAITS } from '../../src/invariants/service-watch.ts'
import { simulate } from '../../src/run/simulation.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'
import { PLAIN_TRAITS } from '../../src/scenario/traits.ts'

const SCENARIOS = new URL('golden/', import.meta.url)
/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

/** The scenario that breaks "a healthy quorum serves" in a way that the manual states. */
const LIMITED = '8615383-winner-waits-although-the-leader-is-back.json'
/**
 * An open fault of elections. The leader's quorum port goes mute, and a follower restarts. That follower gives way to the mute server,
 * which is ahead of it, so the two healthy members need more than 5 s to serve.
 */
const OPEN_FAULT = '242217686-mute-leader-is-ahead-of-a-restarted-follower.json'

function stored(name: string): Scenario {
  const scenario = JSON.parse(readFileSync(new URL(name, SCENARIOS), 'utf8')) as Scenario
  // A file lacks the traits that are newer than it.
  return { ...scenario, traits: { ...PLAIN_TRAITS, ...scenario.traits } }
}

test.each(readdirSync(SCENARIOS).filter((name) => name !== LIMITED && name !== OPEN_FAULT))(
  'all invariants hold in the scenario %s',
  async (name) => {
    const { failure, knownLimits } = await simulate(stored(name))
    expect(failure).toBeNull()
    expect(knownLimits).toEqual([])
  },
  RUN_LIMIT_MS,
)

test(
  'a winner with a new disk among its voters still waits for over 5 s, and one with an ordinary disk does not',
  async () => {
    const scenario = stored(LIMITED)
    expect(await simulate(scenario)).toMatchObject({ failure: null, knownLimits: [WINNER_WAITS] })
    const faults = scenario.faults.map((fault) => (fault.kind === 'copied-disk' ? { ...fault, kind: 'kill' as const } : fault))
    expect(await simulate({ ...scenario, faults })).toMatchObject({ failure: null, knownLimits: [] })
  },
  RUN_LIMIT_MS,
)

test('a mute leader that is ahead of a restarted follower still delays the healthy quorum', async () => {
  // It depends on a race, which about a third of all seeds lose.
  let failure: Error | null = null
  for (let seed = 1; seed <= 25 && failure === null; seed++) ({ failure } = await simulate({ ...stored(OPEN_FAULT), seed }))
  expect(JSON.stringify(failure)).toContain('a healthy quorum serves')
})
