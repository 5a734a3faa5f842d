// Scenarios in which the leader changes while clients write and watch.

import type { SeededRandom } from '@tskeeper/core'
import { countingPlan } from './retry-plan.ts'
import type { Fault, Operation, Scenario } from './scenario.ts'
import { PLAIN_TRAITS } from './traits.ts'

const FIRST_CHANGE_MS = 1000
/** Enough time for a member to come back, so that each change begins with a healthy ensemble. */
const CHANGE_INTERVAL_MS = 2500
const CHANGE_COUNT = 3
const DURATION_MS = FIRST_CHANGE_MS + CHANGE_COUNT * CHANGE_INTERVAL_MS
/** The longest session timeout is 20 ticks. */
const TICK_MS = 500
/** The calls that each counting client pipelines just before a change. */
const BURST_CALLS = 12

/** Changes of leader that no client of a running member may notice. */
export function withSmoothChanges(random: SeededRandom, scenario: Scenario): Scenario {
  const base = withCounters(random, scenario)
  const faults = changeTimes().flatMap((atMs) => [...slowDisks(random, base, atMs), smoothChange(random, base, atMs)])
  return { ...base, faults, mustKeepConnections: true }
}

/** Clients abandon their connections just before each change, and the old connection's requests arrive after it. */
export function withAbandonedConnections(random: SeededRandom, scenario: Scenario): Scenario {
  const base = withCounters(random, scenario)
  const faults = changeTimes().flatMap((atMs): Fault[] => {
    const late = [1, 2].map((fromEnd): Fault => {
      const when = { atMs: atMs - random.below(20), durationMs: 700 + random.below(600) }
      return { ...when, kind: 'late-bytes', client: base.clients.length - fromEnd, silentMs: 40, handshakeCount: 0 }
    })
    return [...late, smoothChange(random, base, atMs + 30 + random.below(600))]
  })
  const traits = { ...base.traits, hasObserverMasters: base.observerCount > 0 && random.next() < 0.5 }
  return { ...base, traits, faults }
}

/** Adds an operator's requests for another leader to the faults of any ensemble. */
export function withMoves(random: SeededRandom, scenario: Scenario): Scenario {
  const near = Array.from({ length: 2 }, () =>
    scenario.faults.length === 0 ? FIRST_CHANGE_MS : random.pick(scenario.faults).atMs,
  )
  const moves = near.map((atMs) => move(random, scenario, atMs - 30 + random.below(60)))
  const calmMs = Math.max(scenario.calmMs, ...moves.map(({ atMs }) => atMs))
  return { ...scenario, calmMs, faults: [...scenario.faults, ...moves].sort((a, b) => a.atMs - b.atMs) }
}

function changeTimes(): number[] {
  return Array.from({ length: CHANGE_COUNT }, (_, index) => FIRST_CHANGE_MS + index * CHANGE_INTERVAL_MS)
}

function withCounters(random: SeededRandom, scenario: Scenario): Scenario {
  const traits = {
    ...PLAIN_TRAITS,
    tickMs: TICK_MS,
    sessionTimeoutMs: 20 * TICK_MS,
    areWritesRetried: true,
    threadCount: random.pick([0, 0, 2]),
  }
  const clients = [...scenario.clients, burstingPlan(random), burstingPlan(random)]
  return { ...scenario, traits, clients, isReconfigEnabled: false, isSnapshotForced: false, idleMs: 0, calmMs: DURATION_MS }
}

/** A counting client that has many calls in flight at each change. */
function burstingPlan(random: SeededRandom): Operation[] {
  let nowMs = 0
  return changeTimes().flatMap((atMs) => {
    let dueMs = atMs - 30
    return countingPlan(random, 0, 3 * BURST_CALLS).map((call, index) => {
      dueMs += random.below(index < BURST_CALLS ? 6 : 60)
      const waitMs = dueMs - nowMs
      nowMs = dueMs
      return { ...call, waitMs }
    })
  })
}

/** Slow disks keep proposals uncommitted when the leader changes. */
function slowDisks(random: SeededRandom, { voterCount }: Scenario, atMs: number): Fault[] {
  return Array.from({ length: random.pick([0, voterCount]) }, (_, index) => ({
    kind: 'slow-disk',
    atMs: atMs - 100,
    durationMs: 200,
    server: index + 1,
    syncMs: 60,
  }))
}

function smoothChange(random: SeededRandom, scenario: Scenario, atMs: number): Fault {
  const dice = random.below(100)
  const from = 1 + random.below(scenario.voterCount + scenario.observerCount)
  if (dice < 40) return { kind: 'depose', atMs, durationMs: 600, way: dice < 20 ? 'kill' : 'stop' }
  if (dice < 60) return move(random, scenario, atMs)
  if (dice < 80)
    return { kind: 'isolate', atMs, durationMs: 800 + random.below(900), roles: ['leader'], way: dice < 72 ? 'pause' : 'both' }
  // The highest voter usually leads.
  return { kind: 'reset', atMs, durationMs: 0, from, to: scenario.voterCount }
}

function move(random: SeededRandom, { voterCount, observerCount }: Scenario, atMs: number): Fault {
  return {
    kind: 'move-leader',
    atMs,
    durationMs: 0,
    server: 1 + random.below(voterCount + observerCount),
    to: random.below(voterCount + 1),
  }
}
