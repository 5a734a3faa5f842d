// Turns a seed into a scenario by swarm testing: each feature is on or off independently, and often few are on. A run with all
// features would rarely reach a deep state, because one fault undoes what another has prepared.

import { SeededRandom } from '@tskeeper/core'
import { CLIENT_FAULTS, DISK_TAMPERING_FAULTS, LASTING_FAULT_FEATURES, MILD_FAULTS, SERVER_FAULTS } from './fault-features.ts'
import { FEATURE_EXCLUSIONS } from './feature-exclusions.ts'
import { NEIGHBOUR_FEATURES } from './neighbour-features.ts'
import { ORACLE_FEATURES, OUTAGE_FEATURES } from './outage-features.ts'
import type { Scenario } from './scenario.ts'
import { ScenarioDraft, type ScenarioFeatures } from './scenario-draft.ts'
import { SETTING_FEATURES } from './setting-features.ts'
import { WORKLOAD_FEATURES } from './workload-features.ts'

/**
 * The feature groups, in the order in which they are applied: client operations cluster around server faults, and client faults around
 * operations.
 */
const GROUPS: readonly ScenarioFeatures[] = [
  SETTING_FEATURES,
  { ...MILD_FAULTS, ...OUTAGE_FEATURES, ...NEIGHBOUR_FEATURES, ...SERVER_FAULTS, ...DISK_TAMPERING_FAULTS },
  { ...LASTING_FAULT_FEATURES, ...ORACLE_FEATURES },
  WORKLOAD_FEATURES,
  CLIENT_FAULTS,
]
/** Each seed scales the probabilities of each feature group by one of these factors. */
const DENSITIES = [0.4, 0.8, 1, 1.6]

export const SCENARIO_FEATURE_NAMES: readonly string[] = GROUPS.flatMap((group) => Object.keys(group))

/** Overrides the features that a seed would choose. */
export interface FeatureOverrides {
  /** These features are on, unless they exclude each other. */
  readonly with?: readonly string[]
  /** These features are off, unless `with` names them. */
  readonly without?: readonly string[]
  /** The number of reconfigurations, each with failures near its steps. */
  readonly changeCount?: number
}

export function featuresOfSeed(seed: number, { with: forced = [], without = [] }: FeatureOverrides = {}): ReadonlySet<string> {
  const unknown = [...forced, ...without].find((name) => !SCENARIO_FEATURE_NAMES.includes(name))
  if (unknown !== undefined)
    throw new RangeError(`there is no feature "${unknown}": one of ${SCENARIO_FEATURE_NAMES.join(', ')} is expected`)
  const random = new SeededRandom(seed).fork('features')
  const drawn = GROUPS.flatMap((group) => {
    const density = random.pick(DENSITIES)
    // Each feature has its own random stream, so that adding a feature leaves most seeds' scenarios unchanged.
    return Object.entries(group).flatMap(([name, [rate]]) => (random.fork(name).next() < rate * density ? [name] : []))
  })
  const on = new Set([...forced, ...drawn.filter((name) => !without.includes(name) && !excludesAny(name, forced))])
  for (const [kept, dropped] of FEATURE_EXCLUSIONS) {
    if (kept.some((name) => on.has(name))) for (const name of dropped) on.delete(name)
  }
  // Add a workload if there is none, because every run needs clients. `steady` does not count: it adds no clients to an ensemble.
  if (!Object.keys(WORKLOAD_FEATURES).some((name) => on.has(name) && name !== 'steady'))
    on.add(on.has('split-watches') ? 'watches' : 'mixed')
  return on
}

function excludesAny(name: string, others: readonly string[]): boolean {
  return others.some((other) => FEATURE_EXCLUSIONS.some(([kept, dropped]) => kept.includes(name) && dropped.includes(other)))
}

export function scenarioOfSeed(seed: number, variation: FeatureOverrides = {}): Scenario {
  const on = featuresOfSeed(seed, variation)
  const draft = new ScenarioDraft(seed)
  draft.changeCount = variation.changeCount ?? null
  for (const [name, [, add]] of GROUPS.flatMap((group) => Object.entries(group))) {
    if (!on.has(name)) continue
    draft.random = new SeededRandom(seed).fork(name)
    add(draft)
  }
  return { ...draft.finish(), features: SCENARIO_FEATURE_NAMES.filter((name) => on.has(name)) }
}

/** The scenario of a seed with only these features. */
export function scenarioWithFeatures(seed: number, ...features: string[]): Scenario {
  return scenarioOfSeed(seed, { with: features, without: SCENARIO_FEATURE_NAMES })
}
