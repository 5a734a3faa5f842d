// Scenarios in which a quorum stays healthy while a fault obstructs its election. The timeouts are those of zoo_sample.cfg or
// longer, and the faults outlast the five seconds in which the quorum must serve. The server with the highest id usually leads
// and wins again.

import type { SeededRandom } from '@tskeeper/core'
import type { Fault, Scenario } from './scenario.ts'
import { PLAIN_TRAITS } from './traits.ts'

export const OBSTACLES = [
  'blocked-port',
  'deaf',
  'broken-links',
  'forgotten-links',
  'no-name-server',
  'late-names',
  'lost-supporter',
  'blocked-successor',
] as const
export type Obstacle = (typeof OBSTACLES)[number]

const FIRST_FAULT_MS = 1500
const FAULT_MS = 6500

/** Replaces the times and faults of an ensemble's scenario. */
export function withObstacle(random: SeededRandom, scenario: Scenario, obstacle: Obstacle): Scenario {
  const faults = faultsOf(random, obstacle, scenario.voterCount, FIRST_FAULT_MS + random.below(1500))
  return {
    ...scenario,
    isReconfigEnabled: false,
    traits: { ...PLAIN_TRAITS, tickMs: random.pick([2000, 5000]), sessionTimeoutMs: 15_000 },
    faults: faults.toSorted((a, b) => a.atMs - b.atMs),
    idleMs: 0,
    // A second failed attempt would outlast the time for which members keep their connections.
    ...(obstacle === 'blocked-successor' && { mustKeepConnections: true, isSnapshotForced: false }),
    calmMs: Math.max(...faults.map((fault) => fault.atMs + fault.durationMs)),
  }
}

function faultsOf(random: SeededRandom, obstacle: Obstacle, last: number, atMs: number): Fault[] {
  const when = { atMs, durationMs: FAULT_MS }
  const ids = Array.from({ length: last }, (_, index) => index + 1)
  const blackout: Fault = { kind: 'blackout', atMs: atMs + 10, durationMs: 100 }
  const leaderFails: Fault = { ...when, atMs: atMs + 10, kind: random.pick(['kill', 'pause'] as const), server: last }
  const blocked = (server: number): Fault => {
    return { ...when, kind: 'blocked-port', server, way: random.pick(['refused', 'dropped', 'mute'] as const) }
  }
  const maybe = (fault: Fault): Fault[] => (random.next() < 0.5 ? [fault] : [])
  switch (obstacle) {
    case 'blocked-port':
      return [blocked(last), ...(last > 3 ? [blocked(last - 1)] : []), ...maybe(blackout)]
    case 'blocked-successor':
      // Server 1 takes over and then stops, so it names the server with the highest id.
      return [
        { atMs: atMs - 700, durationMs: 100, kind: 'move-leader', server: 1, to: 1 },
        blocked(last),
        { ...when, atMs: atMs + 10, kind: 'depose', way: 'stop' },
      ]
    case 'deaf':
      return [{ ...when, kind: 'partition', servers: ids.slice(0, -1), isOneWay: true }, ...maybe(blackout)]
    case 'broken-links': {
      // Randomly cut each direction between a server of the minority and any other server.
      const pairs = ids.flatMap((from) => ids.map((to) => [from, to] as const))
      const exposed = pairs.filter(([from, to]) => from !== to && Math.max(from, to) > (last + 1) / 2)
      const cuts = exposed.flatMap(([from, to]) => maybe({ ...when, kind: 'cut', from, to, isOneWay: true }))
      return [{ ...when, kind: 'forgotten-links' }, ...cuts, ...maybe(blackout)]
    }
    case 'forgotten-links':
      return [{ ...when, kind: 'forgotten-links' }, leaderFails, ...(last > 3 ? maybe(blocked(last - 1)) : [])]
    case 'no-name-server':
      return [
        { ...when, kind: 'no-name-server', isHanging: random.next() < 0.5 },
        leaderFails,
        ...maybe({ ...when, kind: 'forgotten-links' }),
      ]
    case 'late-names':
      return [
        ...ids.map((server): Fault => ({ atMs, durationMs: 4000, kind: 'unknown-name', server, isLasting: false })),
        blackout,
        // A harmless fault that prolongs the run, so that the operator does not restart servers yet.
        { atMs: atMs + 4000, durationMs: FAULT_MS, kind: 'forgotten-links' },
      ]
    case 'lost-supporter': {
      // The majority restarts and elects a leader, whose supporters die before they can connect. Then the minority returns.
      const half = (last - 1) / 2
      return [
        { atMs, durationMs: 1000, kind: 'partition', servers: ids.slice(0, half), isOneWay: false },
        ...ids.slice(half).map((server): Fault => ({ atMs, durationMs: 100, kind: 'kill', server })),
        { atMs, durationMs: 1000, kind: 'blocked-port', server: last, way: 'dropped' },
        ...ids.slice(half, -1).map((server): Fault => ({ ...when, atMs: atMs + 900, kind: 'kill', server })),
      ]
    }
  }
}
