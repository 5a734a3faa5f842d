// Scenarios in which members join with little memory, or with different first trees.

import { SeededRandom } from '@tskeeper/core'
import { smoothScenario } from './make-scenario.ts'
import type { Fault, Operation, Scenario } from './scenario.ts'
import { PLAIN_TRAITS } from './traits.ts'

const JOINING_STREAM = 0x701e1000
const SERVERS = [1, 2, 3, 4]
const WRITE_BYTES = 20_000
const WRITE_COUNT = 40
/** The writes fit into the window of the large limit only. */
const SMALL_LIMIT_BYTES = 2_000_000
const LARGE_LIMIT_BYTES = 20_000_000
const CUT_MS = 1200
const HEALED_MS = 3000

function plainScenario(seed: number, random: SeededRandom): Scenario {
  return {
    seed,
    voterCount: 3,
    observerCount: 1,
    clockRates: SERVERS.map(() => 1),
    snapCount: random.pick([20, 1000]),
    isSnapshotForced: false,
    isReconfigEnabled: false,
    traits: { ...PLAIN_TRAITS, tickMs: 500, sessionTimeoutMs: 10_000, hasObserverMasters: random.next() < 0.5 },
    faults: [],
    clients: smoothScenario(seed).clients.slice(0, 1),
    idleMs: 0,
    calmMs: HEALED_MS + 1500,
  }
}

/** A member misses many large writes. In half of the runs, it or the leader fails at about the time of its return. */
export function catchUpScenario(seed: number): Scenario {
  const random = new SeededRandom(seed * 4 + JOINING_STREAM)
  const plain = plainScenario(seed, random)
  // Server 3 usually leads.
  const server = random.pick([1, 2, 4])
  const failures: Fault[] = [
    { kind: 'crash-in-write', atMs: HEALED_MS, durationMs: 1000, server, change: random.below(30) },
    { kind: 'depose', atMs: HEALED_MS + random.below(300), durationMs: 1000, way: 'kill' },
  ]
  const faults: Fault[] = [
    { kind: 'partition', atMs: CUT_MS, durationMs: HEALED_MS - CUT_MS, servers: [server], isOneWay: false },
    ...SERVERS.map((to): Fault => ({ kind: 'reset', atMs: HEALED_MS - 1, durationMs: 0, from: server, to })),
    ...(random.next() < 0.5 ? [random.pick(failures)] : []),
  ]
  const writes = Array.from({ length: WRITE_COUNT / 2 }, (_, index): Operation => {
    return { kind: 'create-large', waitMs: index === 0 ? CUT_MS : 70, bytes: WRITE_BYTES }
  })
  const memoryLimits = SERVERS.map((id) => (id === server || random.next() < 0.25 ? SMALL_LIMIT_BYTES : LARGE_LIMIT_BYTES))
  return { ...plain, faults, clients: [...plain.clients, writes, writes], memoryLimits }
}

/** Some members have the closed root of `tskeeper init`. One starts late, before or after the first transaction. */
export function firstRootScenario(seed: number): Scenario {
  const random = new SeededRandom(seed * 4 + JOINING_STREAM)
  const plain = plainScenario(seed, random)
  return {
    ...plain,
    clients: random.next() < 0.5 ? [] : plain.clients,
    faults: [{ kind: 'kill', atMs: 1, durationMs: random.below(HEALED_MS), server: random.pick(SERVERS) }],
    closedRoots: SERVERS.filter(() => random.next() < 0.4),
  }
}
