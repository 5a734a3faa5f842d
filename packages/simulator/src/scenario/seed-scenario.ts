// Chooses and combines the plans for a seed.

import { burstScenario, hasBurst } from './burst-plan.ts'
import { extrasOf, withExtras } from './extras-plan.ts'
import { hasKeeper, withKeeper } from './keeper-plan.ts'
import { hasLeases, leaseScenario } from './lease-plan.ts'
import { DEFAULT_INTENSITY, makeScenario } from './make-scenario.ts'
import { withOperators } from './operator-plan.ts'
import { hasRetries, withRetries } from './retry-plan.ts'
import { hasRoaming, withRoaming } from './roaming-plan.ts'
import type { Scenario } from './scenario.ts'
import { hasStalls, stallingScenario } from './stall-plan.ts'
import { unsettled } from './unsettled.ts'

/** The options of `npm run sim` that change a seed's scenario. */
export interface Variation {
  readonly changes?: string | undefined
  readonly extras?: string | undefined
  readonly operators?: boolean
  readonly retries?: boolean
  readonly keeper?: boolean
  readonly roaming?: boolean
  readonly leases?: boolean
}

export function scenarioOfSeed(seed: number, variation: Variation | null = null): Scenario {
  if (variation === null && hasBurst(seed)) return burstScenario(seed)
  if (variation === null && hasStalls(seed)) return stallingScenario(seed)
  if (variation === null ? hasLeases(seed) : variation.leases) return leaseScenario(seed)
  const options = variation ?? {}
  const plain = plainScenario(seed, options)
  const roaming = options.roaming || hasRoaming(seed) ? withRoaming(plain) : plain
  const scenario = options.keeper || hasKeeper(seed) ? withKeeper(roaming) : roaming
  const retrying = options.retries || hasRetries(seed) ? withRetries(scenario) : scenario
  const named = options.extras === 'any' ? undefined : options.extras?.split(',')
  return withExtras(retrying, named ?? extrasOf(seed, options.extras === 'any'))
}

function plainScenario(seed: number, { changes, operators }: Variation): Scenario {
  if (changes === undefined) return makeScenario(seed, DEFAULT_INTENSITY, operators ? 1 : undefined)
  const scenario = unsettled(makeScenario(seed, DEFAULT_INTENSITY, 0), Number(changes))
  return operators ? withOperators(scenario) : scenario
}
