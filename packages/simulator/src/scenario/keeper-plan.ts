// Scenarios with `keeper.extensions`, in which some clients use the extensions on the same nodes at the same moments.

import { SeededRandom } from '@tskeeper/core'
import type { Operation, Scenario } from './scenario.ts'

/** The random stream for the plans, separate from that of the scenario. */
const PLAN_STREAM = 0x6ee9e701
const CLIENT_COUNT = 3
const MOMENT_COUNT = 25
/** The clients act within this time before a moment, so that their writes are pending together. */
const SPREAD_MS = 12

/** Whether the ordinary run with this seed uses `withKeeper`. */
export function hasKeeper(seed: number): boolean {
  return seed % 7 === 5
}

export function usesKeeper({ clients }: Scenario): boolean {
  return clients.some((plan) => plan.some(({ kind }) => kind === 'keeper-burst'))
}

/** Adds the clients. They also act at the start of each fault, so that it meets requests in flight. */
export function withKeeper(scenario: Scenario): Scenario {
  const random = new SeededRandom(scenario.seed * 4 + PLAN_STREAM)
  const moments = [
    ...scenario.faults.slice(0, MOMENT_COUNT).map(({ atMs }) => atMs),
    ...Array.from({ length: MOMENT_COUNT }, () => random.below(scenario.calmMs + 1000)),
  ]
  const plan = (): Operation[] => {
    const steps = moments
      .flatMap((atMs) => (['keeper-burst', 'keeper-plain'] as const).map((kind) => ({ kind, atMs })))
      .filter(() => random.next() < 0.7)
      .map(({ kind, atMs }) => ({ kind, atMs: Math.max(0, atMs - random.below(SPREAD_MS)) }))
      .sort((a, b) => a.atMs - b.atMs)
    return steps.map(({ kind, atMs }, index) => ({
      kind,
      waitMs: atMs - (steps[index - 1]?.atMs ?? 0),
      choice: random.below(2 ** 30),
    }))
  }
  return { ...scenario, clients: [...scenario.clients, ...Array.from({ length: CLIENT_COUNT }, plan)] }
}
