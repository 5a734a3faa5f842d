// Scenarios in which no leader lasts for a session timeout, while clients die. No member restarts, so each dead session must end.

import { SeededRandom } from '@tskeeper/core'
import type { Fault, Operation, Scenario } from './scenario.ts'
import { PLAIN_TRAITS } from './traits.ts'

const STALL_STREAM = 0x57a11000
/** One run in this many is such a scenario. */
const SEEDS_PER_RUN = 47
const TICK_MS = 250
const TIMEOUT_MS = 2400
const CHANGE_INTERVAL_MS = 2200
const CHANGE_COUNT = 7
/** An ensemble that stalls serves for about a third of the time, and a resumed session may last a third longer than its timeout. */
const SILENCE_MS_MAX = 4.5 * TIMEOUT_MS

export function hasStalls(seed: number): boolean {
  return seed % SEEDS_PER_RUN === 0
}

export function stallingScenario(seed: number): Scenario {
  const random = new SeededRandom(seed * 4 + STALL_STREAM)
  const voterCount = random.pick([3, 3, 5])
  const observerCount = random.below(2)
  const memberCount = voterCount + observerCount
  const faults = Array.from({ length: CHANGE_COUNT }, (_, index) => change(random, (index + 1) * CHANGE_INTERVAL_MS))
  return {
    seed,
    voterCount,
    observerCount,
    clockRates: Array.from({ length: memberCount }, () => 0.98 + random.next() * 0.04),
    snapCount: 1000,
    isSnapshotForced: false,
    isReconfigEnabled: false,
    traits: { ...PLAIN_TRAITS, tickMs: TICK_MS, sessionTimeoutMs: TIMEOUT_MS, threadCount: random.pick([0, 2]) },
    faults,
    clients: [1000, 3000, 10_000].map((lifeMs) => mortalPlan(random, memberCount, lifeMs)),
    silenceMsMax: SILENCE_MS_MAX,
    idleMs: 0,
    calmMs: (CHANGE_COUNT + 1) * CHANGE_INTERVAL_MS,
  }
}

function change(random: SeededRandom, atMs: number): Fault {
  if (random.next() < 0.3) return { kind: 'move-leader', atMs, durationMs: 0, server: 1, to: 0 }
  return { kind: 'isolate', atMs, durationMs: 1100, roles: ['leader'], way: random.pick(['pause', 'pause', 'hang'] as const) }
}

/** A client that connects, perhaps moves before the first change of leader, and dies within `lifeMs`. */
function mortalPlan(random: SeededRandom, memberCount: number, lifeMs: number): Operation[] {
  const visit = (waitMs: number): Operation => ({ kind: 'roam-connect', waitMs, server: 1 + random.below(memberCount) })
  return [
    visit(700),
    ...(random.next() < 0.5 ? [visit(200)] : []),
    { kind: 'roam-set', waitMs: 200 + random.below(lifeMs), key: 0 },
    { kind: 'roam-die', waitMs: random.below(100) },
  ]
}
