// The options of `npm run sim` that switch features of the generator on or off.

import { SeededRandom } from '@tskeeper/core'
import { DISK_TAMPERING_FAULTS } from '../scenario/fault-features.ts'
import { FEATURE_EXCLUSIONS } from '../scenario/feature-exclusions.ts'
import { type FeatureOverrides, SCENARIO_FEATURE_NAMES } from '../scenario/generator.ts'

/** The scenario features that `--extras` switches on or off. */
export const EXTRA_FEATURES: readonly string[] =
  'masters window limits logins audit closing idle-leader snapshots stranded handovers memory abandoned budget narrow'.split(' ')
const EXTRA_RATE = 0.25
const OPERATOR_STEPS = [
  ...Object.keys(DISK_TAMPERING_FAULTS),
  'restore',
  'forgotten-logs',
  'outdated-logs',
  'taken-port',
  'growth',
]

const VALUES = ['with', 'without', 'changes', 'extras'] as const
const FLAGS = ['operators', 'retries', 'keeper', 'roaming', 'leases'] as const

export type FeatureFlags = { readonly [K in (typeof VALUES)[number]]?: string | undefined } & {
  readonly [K in (typeof FLAGS)[number]]?: boolean
}

export function featureOverridesOf(seed: number, options: FeatureFlags): FeatureOverrides {
  const random = new SeededRandom(seed).fork('options')
  const changeCount = Number(options.changes ?? 0)
  const ofFlag = {
    operators: [random.pick(OPERATOR_STEPS)],
    retries: ['retries', 'counting', 'abandoned', 'flaky-client'],
    keeper: ['keeper'],
    roaming: ['roaming'],
    leases: ['leases', 'late-replies', 'failing-link'],
  }
  const extras = EXTRA_FEATURES.filter((name) =>
    options.extras === 'any' ? random.next() < EXTRA_RATE : listOf(options.extras).includes(name),
  )
  return {
    with: [
      ...listOf(options.with),
      ...extras,
      ...FLAGS.flatMap((flag) => (options[flag] ? ofFlag[flag] : [])),
      ...(changeCount > 0 ? ['reconfigure'] : []),
    ],
    without:
      options.without === 'all'
        ? SCENARIO_FEATURE_NAMES
        : [...listOf(options.without), ...(options.extras === undefined ? [] : EXTRA_FEATURES)],
    ...(options.changes !== undefined && { changeCount }),
  }
}

/** What is wrong with the names in the options; null if nothing is. */
export function validateFeatureNames(options: FeatureFlags): string | null {
  if (options.extras !== 'any' && listOf(options.extras).some((name) => name !== 'none' && !EXTRA_FEATURES.includes(name)))
    return `--extras ${options.extras}: any, none or some of ${EXTRA_FEATURES.join(', ')} are expected`
  for (const option of options.without === 'all' ? (['with'] as const) : (['with', 'without'] as const)) {
    const unknown = listOf(options[option]).find((name) => !SCENARIO_FEATURE_NAMES.includes(name))
    if (unknown !== undefined) return `--${option} ${unknown}: some of ${SCENARIO_FEATURE_NAMES.join(', ')} are expected`
  }
  return null
}

/** One line for each requested feature that another one excludes. */
export function featureConflictsIn(options: FeatureFlags): string[] {
  // Ignore `--operators` and `--extras any`, because they choose different features for each seed.
  const fixed = { ...options, operators: false, extras: options.extras === 'any' ? undefined : options.extras }
  const on = new Set(featureOverridesOf(0, fixed).with)
  return FEATURE_EXCLUSIONS.flatMap(([kept, dropped, reason]) => {
    const cause = kept.find((name) => on.has(name))
    return cause === undefined
      ? []
      : dropped.filter((name) => on.delete(name)).map((name) => `${name} stays off with ${cause}: ${reason}`)
  })
}

/** The options as arguments, for the command that repeats a run. */
export function toCommandArguments(options: FeatureFlags): string[] {
  const values = VALUES.flatMap((name) => (options[name] === undefined ? [] : [`--${name}`, options[name]]))
  return [...values, ...FLAGS.filter((name) => options[name]).map((name) => `--${name}`)]
}

function listOf(names: string | undefined): string[] {
  return names?.split(',') ?? []
}
