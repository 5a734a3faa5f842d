// Scenarios that move megabytes, for the tests and planted bugs of budgets and buffers.

import { SeededRandom } from '@tskeeper/core'
import { DEFAULT_BASE_SETTINGS } from './base-settings.ts'
import type { Fault, Operation, Scenario } from './scenario.ts'

const BURST_STREAM = 0x0b0a5700
/** 8 Mbit/s. */
const LINK_BYTES_PER_MS = 1000
const BURST_BYTES = 8_000_000
/** The limit from docs/operating/limits.md for the total size of writes that exceed the write budget. Each writer may send one. */
const FORCED_BYTES_MAX = 1_000_000
const CONNECT_MS = 2000

/** Clients write more at once than the links between members carry in a session timeout. */
export function burstScenario(seed: number): Scenario {
  const random = new SeededRandom(seed * 4 + BURST_STREAM)
  const voterCount = random.pick([3, 3, 5])
  const observerCount = random.pick([0, 0, 1])
  const memberCount = voterCount + observerCount
  const servers = Array.from({ length: random.pick([1, 1, 2, 5, 8]) }, () => 1 + random.below(memberCount))
  const writeBytes = Math.min(random.pick([50_000, 200_000]), FORCED_BYTES_MAX / servers.length)
  const writeCount = BURST_BYTES / writeBytes / servers.length
  const waitMs = 100 + random.below(1000)
  return {
    seed,
    voterCount,
    observerCount,
    clockRates: Array.from({ length: memberCount }, () => 0.98 + random.next() * 0.04),
    snapCount: 100_000,
    isSnapshotForced: false,
    isReconfigEnabled: false,
    traits: { ...DEFAULT_BASE_SETTINGS, tickMs: 2000, sessionTimeoutMs: 6000, threadCount: random.pick([0, 2]) },
    settings: { linkBytesPerMs: LINK_BYTES_PER_MS },
    burst: { connectMs: CONNECT_MS, waitMs, servers, writeCount, writeBytes },
    faults: [],
    clients: [],
    mustKeepConnections: true,
    idleMs: 0,
    // An observer's write crosses three links in turn: to the leader, to the followers, and back to the observer.
    calmMs: CONNECT_MS + waitMs + (4 * BURST_BYTES) / LINK_BYTES_PER_MS,
  }
}

const JOINING_STREAM = 0x701e1000
const SERVERS = [1, 2, 3, 4]
const WRITE_BYTES = 20_000
const WRITE_COUNT = 40
/** Memory limits. The large writes fit into the window of committed transactions only with `LARGE_LIMIT_BYTES`. */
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
    traits: { ...DEFAULT_BASE_SETTINGS, tickMs: 500, sessionTimeoutMs: 10_000, hasObserverMasters: random.next() < 0.5 },
    faults: [],
    clients: [Array.from({ length: 30 }, (_, index) => ({ kind: index % 2 === 0 ? 'set' : 'sync-get', key: 0, waitMs: 150 }))],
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

/** Enough for the logs, but not for a snapshot of the large writes. */
const SPARE_BYTES = 15_000
const FULL_MS = 1200

/** A member returns and needs a snapshot just when all disks are nearly full. */
export function fullDiskScenario(seed: number): Scenario {
  const scenario = catchUpScenario(seed)
  const full = scenario.faults.flatMap((fault): Fault[] =>
    fault.kind === 'reset'
      ? [{ kind: 'full-disk', server: fault.to, atMs: fault.atMs, durationMs: FULL_MS, spareBytes: SPARE_BYTES }]
      : [],
  )
  const faults = [...scenario.faults, ...full].sort((left, right) => left.atMs - right.atMs)
  return { ...scenario, snapCount: 6, isSnapshotForced: true, faults }
}
