import { Violation } from '../invariants/violation.ts'
import type { Outcome } from '../run/simulation.ts'

/** Summarises a run in a few lines. */
export function summaryOf(outcome: Outcome): string {
  const { scenario, failure, hash, virtualMs, eventCount, committedCount, acknowledgedCount, epochCount } = outcome
  const verdict =
    failure === null ? 'passed' : failure instanceof Violation ? `VIOLATION: ${failure.message}` : `FAILS: ${failure.stack}`
  return (
    `seed ${scenario.seed} ${verdict}\n` +
    outcome.knownLimits.map((limit) => `  known limit: ${limit}\n`).join('') +
    (scenario.features === undefined ? '' : `  features: ${scenario.features.join(',')}\n`) +
    `  ${scenario.voterCount} voters, ${scenario.observerCount} observers, ${scenario.clients.length} clients, ${scenario.faults.length} faults; ` +
    `${virtualMs.toFixed(0)} virtual ms, ${eventCount} events, ${epochCount} epochs, ${committedCount} transactions, ` +
    `${acknowledgedCount} writes acknowledged, hash ${hash}`
  )
}
