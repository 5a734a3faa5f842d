import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import { OUTAGE_FEATURES } from '../../src/scenario/outage-features.ts'
import type { Fault } from '../../src/scenario/scenario.ts'

const LASTING = { atMs: 3000, durationMs: 0, isLasting: true, server: 1 }

async function run(...faults: Fault[]) {
  const scenario = { ...scenarioWithFeatures(1, 'default-ticks', 'sessions'), faults, calmMs: 3000 }
  const { failure, availability } = await simulate(scenario)
  expect(failure).toBeNull()
  return availability ?? expect.unreachable()
}

test.each(Object.keys(OUTAGE_FEATURES))('runs with %s pass, and some must serve to their end and keep sessions', async (name) => {
  const reports = []
  for (const seed of [1, 2, 3, 4]) {
    const { failure, availability } = await simulate(scenarioWithFeatures(seed, name))
    expect(failure).toBeNull()
    reports.push(availability)
  }
  expect(reports.some((report) => report?.lastVerdict === 'serve' && report.hadToSurvive > 0)).toBe(true)
})

test('two hung disks stop all writes', async () => {
  const hung = { ...LASTING, kind: 'hung-disk', calls: 'syncs' } as const
  const { lastVerdict, longestGapMs } = await run({ ...hung, target: 'follower' }, { ...hung, target: 'other-follower' })
  expect(lastVerdict).toBe('refuse')
  expect(longestGapMs).toBeGreaterThan(19_000)
})

test('followers notice a silent power failure later than a crash', async () => {
  const silent = await run({ ...LASTING, kind: 'power-off', target: 'leader' })
  const loud = await run({ ...LASTING, kind: 'crash', target: 'leader' })
  expect(silent.longestGapMs).toBeGreaterThan(loud.longestGapMs + 300)
})

test('a client that pauses for longer than its timeout loses its session, which is no failure', async () => {
  expect(await run({ kind: 'pause-holder', holder: 0, atMs: 3000, durationMs: 12_000 })).toMatchObject({
    lost: 1,
    hadToSurvive: 5,
  })
})
