// Scenarios in which a session leaves a member that has lost touch with its leader. Its client numbers its requests from 1 on each
// connection, and late writes of the abandoned connection reach that member while other clients sync and read there.

import { SeededRandom } from '@tskeeper/core'
import { type Fault, type Operation, type Scenario, SHARED_KEYS } from './scenario.ts'

/** The random stream for the plans, separate from that of the scenario. */
const PLAN_STREAM = 0x70a41e01
const FIRST_MOVE_MS = 800
const MOVE_INTERVAL_MS = 1100
const MOVE_COUNT = 4
/** The time for which the clients are at the member before it is cut off. */
const ARRIVAL_MS = 80

/** One move of the session, from the member that is cut off at `atMs`. */
interface Move {
  readonly atMs: number
  readonly from: number
  readonly to: number
  readonly key: number
}

/** Whether the ordinary run with this seed uses `withRoaming`. */
export function hasRoaming(seed: number): boolean {
  return seed % 11 === 4
}

/** Adds a client that moves, one that reads, and the faults around each move. The scenario keeps its own faults and clients. */
export function withRoaming(scenario: Scenario): Scenario {
  // The check that every proposal is answered identifies requests by session and xid.
  if (scenario.traits.counterMax !== null && scenario.faults.length === 0) return scenario
  const random = new SeededRandom(scenario.seed * 4 + PLAN_STREAM)
  const serverCount = scenario.voterCount + scenario.observerCount
  const moves = Array.from({ length: MOVE_COUNT }, (_, index): Move => {
    const atMs = FIRST_MOVE_MS + index * MOVE_INTERVAL_MS + random.below(300)
    const from = 1 + random.below(serverCount)
    // Sometimes the session comes back to the same member.
    const distance = random.next() < 0.15 ? 0 : 1 + random.below(Math.max(1, serverCount - 1))
    return { atMs, from, to: 1 + ((from - 1 + distance) % serverCount), key: random.below(SHARED_KEYS) }
  })
  const plans = [moverSteps, readerSteps].map((stepsOf) => planOf(moves.flatMap((move) => stepsOf(random, move))))
  // A standalone server that grows into an ensemble has the only copy of the data, so the others must reach it.
  const mayCut = serverCount > 1 && scenario.traits.growsAtMs === null && scenario.mustKeepConnections !== true
  const added = mayCut ? moves.flatMap((move) => lossOfLeader(random, move, serverCount)) : []
  return {
    ...scenario,
    clients: [...scenario.clients, ...plans],
    faults: [...scenario.faults, ...added].sort((a, b) => a.atMs - b.atMs),
    calmMs: Math.max(scenario.calmMs, ...added.map(({ atMs, durationMs }) => atMs + durationMs)),
  }
}

/** In these steps, `waitMs` counts from the start of the run. */
function moverSteps(random: SeededRandom, { atMs, from, to, key }: Move): Operation[] {
  const writes = (kind: 'roam-set' | 'roam-late-set', count: number, fromMs: number, spreadMs: number): Operation[] =>
    Array.from({ length: count }, () => ({ kind, key, waitMs: fromMs + random.below(spreadMs) }))
  return [
    { kind: 'roam-connect', server: from, waitMs: atMs - ARRIVAL_MS },
    // Some of these writes are in flight when the member is cut off.
    ...writes('roam-set', random.below(3), atMs - 30, 32),
    { kind: 'roam-connect', server: to, waitMs: atMs + 5 },
    ...writes('roam-set', 1 + random.below(4), atMs + 30, 30),
    ...writes('roam-late-set', 1 + random.below(2), atMs + 10, 240),
  ]
}

function readerSteps(random: SeededRandom, { atMs, from, key }: Move): Operation[] {
  const read = (): Operation => ({ kind: 'roam-sync-get', key, waitMs: atMs + 40 + random.below(120) })
  return [{ kind: 'roam-connect', server: from, waitMs: atMs - ARRIVAL_MS }, read(), read()]
}

/** Sorts the steps, and makes each one wait for the preceding one. */
export function planOf(steps: readonly Operation[]): Operation[] {
  const sorted = steps.toSorted((a, b) => a.waitMs - b.waitMs)
  return sorted.map((step, index) => ({ ...step, waitMs: step.waitMs - (sorted[index - 1]?.waitMs ?? 0) }))
}

/** Cuts the member off. Mostly its links break as the cut ends; otherwise they time out, or deliver what the cut has held back. */
function lossOfLeader(random: SeededRandom, { atMs, from }: Move, serverCount: number): Fault[] {
  const isReset = random.next() < 0.7
  const durationMs = 150 + random.below(isReset ? 200 : 600)
  const cut: Fault = { kind: 'partition', atMs, durationMs, servers: [from], isOneWay: false }
  if (!isReset) return [cut]
  const others = Array.from({ length: serverCount }, (_, index) => index + 1).filter((id) => id !== from)
  return [cut, ...others.map((to): Fault => ({ kind: 'reset', atMs: atMs + durationMs, durationMs: 0, from, to }))]
}
