// Finds the entry of `known-failures.ts` that explains a failed schedule or scenario. For cells, see `matrix/report.ts`.

import type { ConsensusEnsemble } from '../consensus/ensemble.ts'
import { allServeWithin, commitsWithin, LIVENESS_TIMEOUT_MS, QUICK_MS } from '../consensus/healing-phase.ts'
import type { ScheduleOutcome } from '../consensus/schedule.ts'
import { isAnyOf } from '../mutants/hunt.ts'
import { type RunContext, type SimulationOptions, type SimulationOutcome, simulate } from '../run/simulation.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { KNOWN_FAILURES, type ScheduleFailure, STAYS_OUT } from './known-failures.ts'

/** Returns the cause, or null. It may run the ensemble further, to see that the outage ends as the entry says. */
export function knownCauseOfSchedule({ ensemble, failure }: ScheduleOutcome): string | null {
  const entry = KNOWN_FAILURES.filter((each) => each.kind === 'schedule').find(
    ({ invariants, sign }) => isAnyOf(invariants, failure) && sign(ensemble),
  )
  return entry !== undefined && endsAsListed(entry, ensemble) ? entry.cause : null
}

function endsAsListed({ ends, invariants }: ScheduleFailure, ensemble: ConsensusEnsemble): boolean {
  if (ends === undefined) return true
  const { initLimit, tickTimeMs } = ensemble.settings.config
  const limitsMs = { 'within 5 s': QUICK_MS, 'within initLimit': initLimit * tickTimeMs }
  if (typeof ends === 'function') ends(ensemble)
  const recoversWithin = invariants.includes(STAYS_OUT) ? allServeWithin : commitsWithin
  try {
    return recoversWithin(ensemble, typeof ends === 'function' ? LIVENESS_TIMEOUT_MS : limitsMs[ends])
  } catch {
    // Another check has failed meanwhile, which the entry does not explain.
    return false
  }
}

export async function simulateAndRecognise(
  scenario: Scenario,
  options: Omit<SimulationOptions, 'onStart'> = {},
): Promise<SimulationOutcome & { readonly known: string | null }> {
  let context: RunContext | undefined
  const outcome = await simulate(scenario, { ...options, onStart: (started) => (context = started) })
  const end = context && { ...context, scenario }
  const entry = KNOWN_FAILURES.find(
    (each) => each.kind === 'scenario' && isAnyOf(each.invariants, outcome.failure) && end !== undefined && each.sign(end),
  )
  return { ...outcome, known: entry?.cause ?? null }
}
