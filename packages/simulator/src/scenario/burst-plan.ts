// Scenarios without faults, in which clients write more at once than the links between members carry in a session timeout.

import { SeededRandom } from '@tskeeper/core'
import type { Scenario } from './scenario.ts'
import { PLAIN_TRAITS } from './traits.ts'

const BURST_STREAM = 0x0b0a5700
/** One run in this many is such a scenario. Each moves megabytes, so they are rare. */
const SEEDS_PER_RUN = 997
/** 8 Mbit/s. */
const LINK_BYTES_PER_MS = 1000
const BURST_BYTES = 8_000_000
/** Each writer may send one write above the budget. This is the limit in docs/operating/limits.md for these writes together. */
const FORCED_BYTES_MAX = 1_000_000
const CONNECT_MS = 2000

export function hasBurst(seed: number): boolean {
  return seed % SEEDS_PER_RUN === 0
}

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
    traits: { ...PLAIN_TRAITS, tickMs: 2000, sessionTimeoutMs: 6000, threadCount: random.pick([0, 2]) },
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
