// Scenarios for leases. First clients compete for a few locks as readers, writers that may downgrade, and multi-locks. Then each
// holds a lock in turn, while its replies come later and later and its link finally fails.

import { SeededRandom } from '@tskeeper/core'
import { planOf } from './roaming-plan.ts'
import { type Fault, LEASE_WAYS, type Operation, type Scenario } from './scenario.ts'
import { PLAIN_TRAITS, SESSION_TIMEOUT_MS } from './traits.ts'

/** The random stream for the plans, separate from that of the run. */
const PLAN_STREAM = 0x1ea5e001
/** Lower seeds keep their ordinary runs, because tests and documents name them. */
const FIRST_SEED = 100_000
const CLIENTS = [0, 1, 2]
const KEYS = [0, 1, 2]
const CONTEST_MS = 2000
const FIRST_TURN_MS = 5000
const TURN_MS = 5 * SESSION_TIMEOUT_MS

/** Whether this seed of a series runs `leaseScenario`. */
export function hasLeases(seed: number): boolean {
  return seed >= FIRST_SEED && seed % 17 === 8
}

export function leaseScenario(seed: number): Scenario {
  const random = new SeededRandom(seed * 4 + PLAN_STREAM)
  const voterCount = random.pick([1, 3, 3])
  const turnMs = (client: number): number => FIRST_TURN_MS + (client % CLIENTS.length) * TURN_MS
  const faults = CLIENTS.flatMap((client): Fault[] => [
    { kind: 'late-replies', client, atMs: 500, durationMs: FIRST_TURN_MS - 1000, extraMs: random.below(40) },
    { kind: 'reset-client', client, atMs: 500 + random.below(CONTEST_MS), durationMs: 0 },
    ...failingLink(random, client, turnMs(client) + 200),
  ])
  const clients = CLIENTS.map((client) =>
    planOf([
      ...Array.from({ length: 8 }, () => contender(random)),
      ...holder(random, turnMs(client)),
      { kind: 'lease', way: 'write', keys: [0], holdMs: 10, waitMs: turnMs(client + 1) + 150 },
    ]),
  )
  return {
    seed,
    voterCount,
    observerCount: 0,
    // A server whose clock is faster than the holder's may expire the session before the signal fires.
    clockRates: Array.from({ length: voterCount }, () => 0.98 + random.next() * 0.015),
    snapCount: 100_000,
    isSnapshotForced: false,
    isReconfigEnabled: false,
    traits: { ...PLAIN_TRAITS, areWritesRetried: random.next() < 0.3 },
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    clients,
    idleMs: 0,
    calmMs: FIRST_TURN_MS + CLIENTS.length * TURN_MS,
  }
}

function contender(random: SeededRandom): Operation {
  const way = random.pick(LEASE_WAYS)
  const omitted = random.below(KEYS.length + 1)
  const keys = way === 'multi' ? KEYS.filter((key) => key !== omitted) : [random.below(2)]
  return { kind: 'lease', way, keys, holdMs: random.below(100), waitMs: random.below(CONTEST_MS) }
}

/** Some holders only ping. Others also read, so that pings and requests are unanswered together. */
function holder(random: SeededRandom, atMs: number): Operation[] {
  const way = random.pick(['read', 'write', 'multi'] as const)
  const read = (): Operation => ({ kind: 'get', key: 0, waitMs: atMs + random.below(TURN_MS / 2) })
  return [
    { kind: 'lease', way, keys: way === 'multi' ? KEYS : [0], holdMs: TURN_MS - 500, waitMs: atMs },
    ...Array.from({ length: random.pick([0, 5]) }, read),
  ]
}

/** The delay grows in two steps, because a client leaves a server that falls silent for long. */
function failingLink(random: SeededRandom, client: number, atMs: number): Fault[] {
  const extraMs = Math.floor((0.2 + 0.55 * random.next()) * SESSION_TIMEOUT_MS)
  const stepMs = SESSION_TIMEOUT_MS / 2
  const lateMs = SESSION_TIMEOUT_MS / 2 + random.below(SESSION_TIMEOUT_MS)
  return [
    { kind: 'late-replies', client, atMs, durationMs: stepMs - 1, extraMs: extraMs / 2 },
    { kind: 'late-replies', client, atMs: atMs + stepMs, durationMs: lateMs, extraMs },
    { kind: 'mute-client', client, atMs: atMs + stepMs + lateMs, durationMs: 1.5 * SESSION_TIMEOUT_MS },
  ]
}
