import { expect, test } from 'vitest'
import { featureConflictsIn, featureOverridesOf, validateFeatureNames } from '../../src/cli/feature-flags.ts'
import { FEATURE_EXCLUSIONS } from '../../src/scenario/feature-exclusions.ts'
import { featuresOfSeed, SCENARIO_FEATURE_NAMES, scenarioOfSeed, scenarioWithFeatures } from '../../src/scenario/generator.ts'
import { faultEndMs } from '../../src/scenario/scenario.ts'

const seeds = (length: number): number[] => Array.from({ length }, (_, index) => index + 1)

test('a seed makes the same scenario each time, which survives being saved', () => {
  for (const seed of seeds(50)) expect(JSON.parse(JSON.stringify(scenarioOfSeed(seed)))).toEqual(scenarioOfSeed(seed))
  expect(scenarioOfSeed(17)).not.toEqual({ ...scenarioOfSeed(18), seed: 17 })
})

test('seeds reach every feature, and none has a pair from the table of exclusions', () => {
  const drawn = seeds(4000).map((seed) => featuresOfSeed(seed))
  expect(SCENARIO_FEATURE_NAMES.filter((name) => !drawn.some((on) => on.has(name)))).toEqual([])
  expect(new Set(SCENARIO_FEATURE_NAMES).size).toBe(SCENARIO_FEATURE_NAMES.length)
  for (const [kept, dropped, reason] of FEATURE_EXCLUSIONS) {
    expect([...kept, ...dropped].filter((name) => !SCENARIO_FEATURE_NAMES.includes(name))).toEqual([])
    expect(
      drawn.find((on) => [kept, dropped].every((names) => names.some((name) => on.has(name)))),
      reason,
    ).toBeUndefined()
  }
})

test('every scenario has clients, and its faults are over in time', () => {
  for (const seed of seeds(500)) {
    const { clients, burst, faults, calmMs } = scenarioOfSeed(seed)
    expect(clients.length > 0 || burst !== undefined, `seed ${seed}`).toBe(true)
    expect(faults.filter((fault) => !(fault.atMs >= 0 && faultEndMs(fault) <= calmMs))).toEqual([])
  }
})

test('a feature that is asked for is on, whatever the dice say', () => {
  for (const name of SCENARIO_FEATURE_NAMES)
    expect(
      seeds(10).filter((seed) => !featuresOfSeed(seed, { with: [name] }).has(name)),
      name,
    ).toEqual([])
})

test('the options of the command switch features, and unknown names are refused', () => {
  const options = { without: 'all', with: 'crash', keeper: true, extras: 'audit', changes: '2' }
  expect(validateFeatureNames(options)).toBeNull()
  expect(scenarioOfSeed(1, featureOverridesOf(1, options)).features).toEqual(['audit', 'reconfigure', 'crash', 'keeper'])
  expect(validateFeatureNames({ with: 'crash,carsh' })).toMatch(/^--with carsh: some of standalone, /)
  expect(() => scenarioWithFeatures(1, 'carsh')).toThrow('there is no feature "carsh"')
})

test('options that exclude each other are reported with the reason', () => {
  expect(featureConflictsIn({ with: 'standalone,crash', changes: '2' })).toEqual([
    'reconfigure stays off with standalone: these need an ensemble',
  ])
  expect(featureConflictsIn({ with: 'crash', changes: '2' })).toEqual([])
})
