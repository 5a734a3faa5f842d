import { Violation } from '../invariants/violation.ts'
import type { AvailabilityReport } from '../run/availability-oracles.ts'
import type { SimulationOutcome } from '../run/simulation.ts'

/** Summarises a run in a few lines. */
export function formatRunSummary(outcome: SimulationOutcome): string {
  const { scenario, failure, hash, virtualMs, eventCount, committedCount, acknowledgedCount, epochCount } = outcome
  const verdict =
    failure === null ? 'passed' : failure instanceof Violation ? `VIOLATION: ${failure.message}` : `FAILS: ${failure.stack}`
  return (
    `seed ${scenario.seed} ${verdict}\n` +
    (outcome.availability === null ? '' : availabilityLines(outcome.availability)) +
    (scenario.features === undefined ? '' : `  features: ${scenario.features.join(',')}\n`) +
    `  ${scenario.voterCount} voters, ${scenario.observerCount} observers, ${scenario.clients.length} clients, ${scenario.faults.length} faults; ` +
    `${virtualMs.toFixed(0)} virtual ms, ${eventCount} events, ${epochCount} epochs, ${committedCount} transactions, ` +
    `${acknowledgedCount} writes acknowledged, hash ${hash}`
  )
}

function availabilityLines({ verdictMs, longestGapMs, hadToSurvive, lost }: AvailabilityReport): string {
  const [serve, refuse, wait, gap] = [verdictMs.serve, verdictMs.refuse, verdictMs.wait, longestGapMs].map(Math.round)
  return (
    `  had to serve for ${serve} ms, had to refuse for ${refuse} ms, could wait for ${wait} ms; longest gap ${gap} ms\n` +
    `  ${hadToSurvive} sessions had to survive; ${lost} others were lost\n`
  )
}
