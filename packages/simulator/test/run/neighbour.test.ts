import { describe, expect, test } from 'vitest'
import { isAnyOf } from '../../src/mutants/hunt.ts'
import { NEIGHBOUR_MUTANTS } from '../../src/mutants/neighbours.ts'
import { simulate } from '../../src/run/simulation.ts'
import { type ReusedAddressCase, reusedAddressScenario } from './reused-address-scenario.ts'

const CASES: readonly [behaviour: string, bug: string, plan: ReusedAddressCase][] = [
  ["members do not follow a neighbour's leader", 'follows-a-stranger', { role: 'leader', ahead: 'neighbour' }],
  [
    "members do not take a neighbour's newer list",
    'takes-a-strangers-list',
    { role: 'follower', ahead: 'neighbour', isReconfigEnabled: true },
  ],
  [
    'clients do not take a neighbour that is behind for a restore',
    'one-server-shows-restore',
    { role: 'follower', ahead: 'main', hasHolders: true },
  ],
  [
    'a neighbour that is ahead ends no session',
    'one-server-ends-session',
    { role: 'follower', ahead: 'neighbour', hasHolders: true },
  ],
]

describe.each(['different', 'the same'])('with %s host names', (names) => {
  test.each(CASES)('%s, except with the bug %s', async (_, name, plan) => {
    const scenario = reusedAddressScenario(1, { ...plan, hasSameNames: names === 'the same' })
    const { failure, availability } = await simulate(scenario)
    expect(failure).toBeNull()
    expect(availability?.lastVerdict).toBe('serve')

    const bug = NEIGHBOUR_MUTANTS.find((mutant) => mutant.name === name) ?? expect.unreachable()
    const remove = bug.plant()
    const withBug = await simulate(scenario).finally(remove)
    expect(isAnyOf(bug.breaks, withBug.failure), withBug.failure?.message).toBe(true)
  })
})
