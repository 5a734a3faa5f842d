// Runs the table of recipes through all troubles. docs/internals/simulator.md has the rules.

import assert from 'node:assert/strict'
import { asError } from '@tskeeper/protocol/basics'
import { beforeAll, describe, expect, test } from 'vitest'
import { withApacheQuotas } from '../../../packages/recipes/test/support/apache-quotas.ts'
import { describeRejected, hunt } from '../../../packages/simulator/src/mutants/hunt.ts'
import { RECIPE_GUARANTEE_MUTANTS } from '../../../packages/simulator/src/mutants/recipe-guarantees.ts'
import { RECIPE_TABLE } from '../../support/recipe-table/recipe-table.ts'
import { injectAtEachRequest, injectAtOneRequest } from './fault-injection.ts'
import { RECIPE_FAULTS, type RecipeFault } from './faults.ts'
import { findLeaks } from './leak-check.ts'
import { acceptedValues, fillAndDrain, LIMITS } from './limits.ts'
import { QUEUE_ROUTES, RecipeFixture } from './recipe-fixture.ts'

/** With this variable, every trouble strikes at every request, with so many seeds. */
const SEEDS = process.env['TSKEEPER_RECIPE_SEEDS']
const CYCLES = Number(process.env['TSKEEPER_RECIPE_CYCLES'] ?? 2)

beforeAll(() => {
  // The trials cause many errors, and Vitest's long stack traces are slow.
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 2
  return () => void (Error.stackTraceLimit = stackTraceLimit)
})

const ROWS = Object.entries(RECIPE_TABLE).flatMap(([name, row]) =>
  (row.queue === undefined ? [undefined] : QUEUE_ROUTES).map(
    (route) => [route ? `${name}, ${route}` : name, name, row, route] as const,
  ),
)

describe.each(ROWS)('%s', (_, name, { roles, queue, store }, route) => {
  test('has a role', () => expect(roles).not.toEqual({}))

  describe.each(Object.entries(roles))('as %s', (_, role) => {
    test.each(Object.entries<RecipeFault>(RECIPE_FAULTS))('keeps its promises after %s', async (title, fault) => {
      // The other two queues differ from `FifoQueue` only in the order of their entries.
      const isThorough = SEEDS !== undefined || (title === 'a lost reply' && (queue === undefined || name === 'FifoQueue'))
      // Recipes that share code are struck at different requests.
      const request = 1 + ((5 * name.length + title.length) % 16)
      for (let seed = 1; seed <= Number(SEEDS ?? 1); seed++) {
        expect(
          await (isThorough
            ? injectAtEachRequest(role, fault, seed, route)
            : injectAtOneRequest(role, fault, request, new RecipeFixture(1, route))),
        ).toBeGreaterThan(0)
      }
    })

    test('piles nothing up', { timeout: 60_000 + 500 * CYCLES }, async () => {
      const growth = await findLeaks(role, CYCLES, route)
      expect(growth, growth.join('; ')).toEqual([])
    })
  })

  if (queue !== undefined) {
    test.each(Object.entries(LIMITS))('can be drained at %s', async (_, limit) => {
      expect(await fillAndDrain(queue, limit, route)).toBeGreaterThanOrEqual(5)
    })
  }

  if (store !== undefined) {
    test('refuses values that would change on their way', async () => expect(await acceptedValues(store)).toEqual([7]))
  }
})

describe('planted bugs', () => {
  const roleOf = (recipe: string, role: string) => RECIPE_TABLE[recipe]?.roles[role] ?? assert.fail('no such role')
  const strike = (recipe: string, role: string, fault: keyof typeof RECIPE_FAULTS) => () =>
    injectAtEachRequest(roleOf(recipe, role), RECIPE_FAULTS[fault])
  const repeat = (recipe: string, role: string) => async () => {
    const growth = await findLeaks(roleOf(recipe, role), 2)
    assert(growth.length === 0, growth.join('; '))
  }
  const finders: readonly (readonly [bug: string, check: () => Promise<unknown>])[] = [
    ['release-hits-successor', strike('FifoQueue', 'taker', 'a lost reply')],
    ['delete-hits-successor', strike('Barrier', 'gatekeeper', 'a lost reply')],
    ['set-hits-successor', strike('NameRegistry', 'owner', 'a lost reply and a takeover')],
    ['refusal-disables-close', strike('ServiceRegistry', 'owner', 'a hard quota')],
    ['partitioner-ends-silently', strike('Partitioner', 'member', 'an expiry')],
    ['provider-hides-failure', strike('ServiceProvider', 'reader', 'an expiry')],
    ['observer-writes', strike('LeaderObserver', 'reader', 'read-only rights')],
    ['job-leaks', repeat('FifoQueue', 'worker')],
    ['timeout-leaks', repeat('Lock', 'holder')],
    [
      'no-spare-room',
      () => {
        // Our leader lets a full queue drain even without the producers' reserve.
        withApacheQuotas()
        return fillAndDrain(RECIPE_TABLE['FifoQueue']?.queue ?? assert.fail(), LIMITS['a hard quota of nodes'])
      },
    ],
    ['logging-ends-worker', strike('FifoQueue', 'worker', 'an expiry with callbacks that throw')],
    [
      'invalid-becomes-null',
      async () => assert.deepEqual(await acceptedValues(RECIPE_TABLE['Configuration']?.store ?? assert.fail()), [7]),
    ],
  ]

  test('each one has a check that finds it', () => {
    expect(new Set(finders.map(([bug]) => bug))).toEqual(new Set(RECIPE_GUARANTEE_MUTANTS.map(({ name }) => name)))
  })

  test.each(finders)('%s is found, and its check passes without it', async (name, check) => {
    const bug = RECIPE_GUARANTEE_MUTANTS.find((one) => one.name === name) ?? assert.fail()
    const result = await hunt(bug, [1], () => check().then(() => null, asError))
    expect(result.found, describeRejected(result).join('\n')).not.toBeNull()
  })
})
