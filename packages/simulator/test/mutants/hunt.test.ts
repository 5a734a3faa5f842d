import { expect, test } from 'vitest'
import { Violation } from '../../src/invariants/violation.ts'
import { describeRejected, hunt, isAnyOf, type PlantedBug } from '../../src/mutants/hunt.ts'

const HARM = new Violation('agreement', 'a commit is lost')
const OTHER = new Violation('recovery', 'a server exited')

/** Each row has the failures of one seed, with and without the bug. */
async function huntIn(...runs: (readonly [planted: Error | null, control: Error | null])[]) {
  let isPlanted = false
  const plant = () => {
    isPlanted = true
    return () => void (isPlanted = false)
  }
  const bug: PlantedBug = { breaks: ['agreement'], plant }
  const result = await hunt(bug, runs.keys(), (seed) => runs[seed]?.[isPlanted ? 0 : 1] ?? null)
  expect(isPlanted).toBe(false)
  return result
}

test('the search continues after other failures, and reports them by invariant', async () => {
  const result = await huntIn([null, null], [OTHER, null], [new TypeError('x is null'), null], [OTHER, null], [HARM, null])
  expect(result.found).toEqual({ seed: 4, failure: HARM })
  expect(describeRejected(result)).toEqual([
    'not counted (2, first at seed 1): recovery: a server exited',
    'not counted (1, first at seed 2): x is null',
  ])
})

test('a seed that fails without the bug does not count, whatever its failure', async () => {
  const result = await huntIn([HARM, HARM], [HARM, OTHER], [HARM, null])
  expect(result.found?.seed).toBe(2)
  expect(describeRejected(result)).toEqual([
    'seed 0 fails without the bug, too: agreement: a commit is lost',
    'seed 1 fails without the bug, too: recovery: a server exited',
  ])
})

test('a seed does not count if it fails because of a protection that the bug only needs out of its way', async () => {
  const planted = new Set<string>()
  const planting =
    (...parts: string[]) =>
    () => {
      for (const part of parts) planted.add(part)
      return () => planted.clear()
    }
  const bug: PlantedBug = { breaks: ['agreement'], plant: planting('bug', 'unprotected'), plantControl: planting('unprotected') }
  const result = await hunt(bug, [1, 2], (seed) => (planted.has(seed === 1 ? 'unprotected' : 'bug') ? HARM : null))
  expect([result.found?.seed, result.failedControls.map(({ seed }) => seed), planted.size]).toEqual([2, [1], 0])
})

test('a bug that causes only other failures is not found', async () => {
  expect((await huntIn([OTHER, null], [null, null])).found).toBeNull()
})

test('a name matches only violations of that invariant, and a pattern matches any message', () => {
  expect(isAnyOf(['agreement'], HARM)).toBe(true)
  expect(isAnyOf(['agreement'], new Error(HARM.message))).toBe(false)
  expect(isAnyOf(['agree'], HARM)).toBe(false)
  expect(isAnyOf([/^recovery: a server/], OTHER)).toBe(true)
  expect(isAnyOf([/^an epoch must grow/], new Error('an epoch must grow'))).toBe(true)
  expect(isAnyOf([/.*/], null)).toBe(false)
})
