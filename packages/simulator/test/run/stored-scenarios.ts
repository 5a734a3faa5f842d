import { readFileSync } from 'node:fs'
import { DEFAULT_BASE_SETTINGS } from '../../src/scenario/base-settings.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'

export const SCENARIOS = new URL('golden/', import.meta.url)
/** This limit only ends tests that hang. */
export const RUN_LIMIT_MS = 300_000

export function stored(name: string): Scenario {
  const scenario = JSON.parse(readFileSync(new URL(name, SCENARIOS), 'utf8')) as Scenario
  // A file lacks the traits that are newer than it.
  return { ...scenario, traits: { ...DEFAULT_BASE_SETTINGS, ...scenario.traits } }
}
