// Scenarios whose members change again and again while servers fail. In normal scenarios few failures interrupt such a change.

import { SeededRandom } from '@tskeeper/core'
import type { Fault, Scenario } from './scenario.ts'

/** The random stream for these faults, separate from that of the scenario. */
const UNSETTLED_STREAM = 0x9e0c0f16
/** The earliest time of a change. By then the ensemble has a leader. */
const FIRST_CHANGE_MS = 400
/** The largest time between a step of a change and the failure of a server. */
const LOSS_WINDOW_MS = 60

/**
 * Adds `changeCount` consecutive reconfigurations to a scenario. A server fails at about the time when a member leaves, and again
 * when it returns.
 */
export function unsettled(scenario: Scenario, changeCount: number): Scenario {
  if (scenario.voterCount === 1) return scenario
  const random = new SeededRandom(scenario.seed * 4 + UNSETTLED_STREAM)
  const slotMs = Math.floor((scenario.calmMs - FIRST_CHANGE_MS) / Math.max(changeCount, 1))
  const changes = Array.from({ length: changeCount }, (_, index) => {
    return changeInSlot(random, scenario, FIRST_CHANGE_MS + index * slotMs, slotMs)
  })
  const faults = [...scenario.faults.filter(({ kind }) => kind !== 'reconfigure'), ...changes.flat()]
  faults.sort((a, b) => a.atMs - b.atMs)
  const calmMs = Math.max(scenario.calmMs, ...faults.map((fault) => fault.atMs + fault.durationMs))
  // Drop the hierarchy, because members that leave and return would belong to no group.
  const traits = { ...scenario.traits, hierarchy: null }
  return { ...scenario, isReconfigEnabled: true, mustKeepConnections: false, traits, faults, calmMs }
}

function changeInSlot(random: SeededRandom, { voterCount }: Scenario, fromMs: number, slotMs: number): Fault[] {
  const atMs = fromMs + random.below(Math.max(1, Math.floor(slotMs / 2)))
  const durationMs = random.below(Math.max(1, Math.floor(slotMs / 2)))
  const server = 1 + random.below(voterCount)
  const change: Fault = { kind: 'reconfigure', atMs, durationMs, server, becomesObserver: random.next() < 0.5 }
  return [change, loss(random, voterCount, atMs), loss(random, voterCount, atMs + durationMs)]
}

/** Plans a temporary failure of a server, often the leader, at about `nearMs`. */
function loss(random: SeededRandom, voterCount: number, nearMs: number): Fault {
  const atMs = Math.max(0, nearMs + random.below(2 * LOSS_WINDOW_MS) - LOSS_WINDOW_MS)
  const durationMs = Math.floor(20 * 1.06 ** random.below(75))
  const server = 1 + random.below(voterCount)
  const dice = random.below(10)
  if (dice < 3) return { kind: 'crash', atMs, durationMs, server }
  if (dice < 4) return { kind: 'kill', atMs, durationMs, server }
  if (dice < 5) return { kind: 'pause', atMs, durationMs, server }
  if (dice < 8) return { kind: 'partition', atMs, durationMs, servers: [server], isOneWay: random.next() < 0.3 }
  return { kind: 'crash-in-write', atMs, durationMs, server, change: random.below(30) }
}
