import { expect, test } from 'vitest'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'
import { shrinkScenario } from '../../src/scenario/shrink.ts'

/** A scenario with many faults, clients and operations. */
function busy(): Scenario {
  for (let seed = 1; ; seed++) {
    const scenario = scenarioWithFeatures(seed, 'mixed', 'locks', 'crash', 'pause', 'cut', 'lag')
    const hasLock = scenario.clients.some((plan, index) => index > 0 && plan.some((operation) => operation.kind === 'lock'))
    if (scenario.faults.length > 8 && scenario.clients.length > 2 && hasLock) return scenario
  }
}

test('shrinking keeps only the faults and operations that the failure needs', async () => {
  const scenario = busy()
  const needed = scenario.faults[5]
  const needsBoth = (candidate: Scenario): Promise<boolean> =>
    Promise.resolve(
      needed !== undefined &&
        candidate.faults.includes(needed) &&
        candidate.clients.some((plan) => plan.some((operation) => operation.kind === 'lock')),
    )
  const short = await shrinkScenario(scenario, needsBoth, 1000)
  expect(short.faults).toEqual([needed])
  expect(short.clients.flat().map((operation) => operation.kind)).toEqual(['lock'])
})

test('removing a client removes its faults, and the other faults still refer to the same clients', async () => {
  const scenario: Scenario = {
    ...scenarioWithFeatures(1),
    faults: [
      { kind: 'reset-client', atMs: 1, durationMs: 1, client: 0 },
      { kind: 'reset-client', atMs: 2, durationMs: 1, client: 1 },
    ],
    clients: [[{ kind: 'create', waitMs: 0 }], [{ kind: 'close', waitMs: 0 }]],
  }
  const needsClose = (candidate: Scenario): Promise<boolean> =>
    Promise.resolve(
      candidate.clients.flat().some(({ kind }) => kind === 'close') && candidate.faults.some(({ atMs }) => atMs === 2),
    )
  const short = await shrinkScenario(scenario, needsClose, 100)
  expect(short.clients).toEqual([[{ kind: 'close', waitMs: 0 }]])
  expect(short.faults).toEqual([{ kind: 'reset-client', atMs: 2, durationMs: 1, client: 0 }])
})

test('shrinking respects the limit on runs', async () => {
  let runs = 0
  await shrinkScenario(busy(), () => Promise.resolve(++runs < 0), 17)
  expect(runs).toBe(17)
})
