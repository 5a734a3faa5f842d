import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { DEFAULT_BASE_SETTINGS } from '../../src/scenario/base-settings.ts'
import { SCENARIO_FEATURE_NAMES, scenarioOfSeed, scenarioWithFeatures } from '../../src/scenario/generator.ts'

function withChanges(seed: number, changeCount: number) {
  return scenarioOfSeed(seed, { with: ['reconfigure'], without: SCENARIO_FEATURE_NAMES, changeCount })
}

test('reconfigurations are sequential, and a server fails near each of their steps', () => {
  for (let seed = 1; seed <= 50; seed++) {
    const scenario = withChanges(seed, 4)
    const changes = scenario.faults.filter(({ kind }) => kind === 'reconfigure')
    expect(changes.length).toBe(4)
    for (const [index, change] of changes.entries()) {
      const endMs = change.atMs + change.durationMs
      expect(changes[index + 1]?.atMs ?? Number.POSITIVE_INFINITY).toBeGreaterThanOrEqual(endMs)
      expect(scenario.calmMs).toBeGreaterThanOrEqual(endMs)
      for (const stepMs of [change.atMs, endMs]) {
        const losses = scenario.faults.filter((fault) => fault.kind !== 'reconfigure' && Math.abs(fault.atMs - stepMs) <= 60)
        expect(losses.length).toBeGreaterThan(0)
      }
    }
  }
})

test('runs with reconfigurations and server failures pass', async () => {
  for (let seed = 1; seed <= 3; seed++) {
    expect((await simulate(withChanges(seed, 6))).failure, `seed ${seed}`).toBeNull()
  }
}, 60_000)

test('a reconfiguration that lasts until all faults end may end local sessions, but not during the idle phase', async () => {
  const calmMs = 1500
  const change = { kind: 'reconfigure', atMs: 700, durationMs: 1800, server: 3, becomesObserver: true } as const
  for (const seed of [11, 73]) {
    const scenario = scenarioWithFeatures(seed)
    const traits = { ...DEFAULT_BASE_SETTINGS, areSessionsLocal: true }
    const clients = Array.from({ length: 8 }, () => [])
    const silent = {
      voterCount: 3,
      observerCount: 0,
      isReconfigEnabled: true,
      traits,
      calmMs,
      idleMs: 4500,
      faults: [change],
      clients,
    }
    expect((await simulate({ ...scenario, ...silent })).failure, `seed ${seed}`).toBeNull()
  }
})

test('a member that hears of a newer configuration while it opens its client port finishes its start', async () => {
  const faults = [
    { kind: 'kill', atMs: 1000, durationMs: 1000, server: 2 },
    { kind: 'reconfigure', atMs: 500, durationMs: 700, server: 2, becomesObserver: false },
    { kind: 'depose', atMs: 2001, durationMs: 500, way: 'kill' },
  ] as const
  const scenario = { ...scenarioWithFeatures(1, 'reconfigure', 'threads'), clients: [[]], faults, calmMs: 2600 }
  expect((await simulate(scenario)).failure).toBeNull()
})
