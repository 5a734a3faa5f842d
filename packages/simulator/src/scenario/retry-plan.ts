// Scenarios in which all clients use `retryWrites`, and some of them count while their connections break.

import { SeededRandom } from '@tskeeper/core'
import { COUNTING_WRITES, type Fault, type Operation, type Scenario } from './scenario.ts'

/** The random stream for choosing the runs. */
const CHOICE_STREAM = 0x7e7a1e00
/** The random stream for the plan of such a run. */
const PLAN_STREAM = 0x7e7a1e01
const RETRIES_RATE = 0.2
const COUNTER_COUNT = 2
const CALL_COUNT = 100
const FIRST_FAULT_MS = 500
const DURATION_MS = 4000

/** Whether the ordinary run with this seed uses `withRetries`. */
export function hasRetries(seed: number): boolean {
  return new SeededRandom(seed * 4 + CHOICE_STREAM).next() < RETRIES_RATE
}

/** Turns the option on, and adds counting clients and faults of connections. */
export function withRetries(scenario: Scenario): Scenario {
  const random = new SeededRandom(scenario.seed * 4 + PLAN_STREAM)
  const traits = { ...scenario.traits, areWritesRetried: true, recentPageCount: random.pick([null, null, 2, 40]) }
  // Runs with short epochs check that every proposal is answered, but only if they have no faults.
  if (traits.counterMax !== null && scenario.faults.length === 0) return { ...scenario, traits }
  // A restore would undo calls, and change the error codes of later ones.
  const counterCount = scenario.faults.some(({ kind }) => kind === 'restore') ? 0 : COUNTER_COUNT
  const clients = [...scenario.clients, ...Array.from({ length: counterCount }, () => countingPlan(random))]
  const serverCount = scenario.voterCount + scenario.observerCount
  const added = clients.flatMap((_, client) => {
    const length = client < scenario.clients.length ? 2 : 8
    return Array.from({ length }, () => connectionFault(random, client, serverCount))
  })
  const faults = [...scenario.faults, ...added].sort((a, b) => a.atMs - b.atMs)
  const calmMs = Math.max(scenario.calmMs, ...added.map(({ atMs, durationMs }) => atMs + durationMs))
  return { ...scenario, traits, clients, faults, calmMs }
}

/** The calls of a counting client, spread over `durationMs`. */
export function countingPlan(
  random: SeededRandom,
  durationMs: number = DURATION_MS,
  callCount: number = CALL_COUNT,
): Operation[] {
  return Array.from({ length: callCount }, () => ({
    kind: 'count',
    // Two of three calls are pipelined behind the preceding one.
    waitMs: random.below(3) > 0 ? 0 : random.below((6 * durationMs) / callCount),
    write: random.pick(random.next() < 0.5 ? (['set', 'create'] as const) : COUNTING_WRITES),
    deadlineMs: random.next() < 0.03 ? 1 + random.below(100) : null,
  }))
}

function connectionFault(random: SeededRandom, client: number, serverCount: number): Fault {
  const atMs = FIRST_FAULT_MS + random.below(DURATION_MS - FIRST_FAULT_MS)
  // The next connection breaks in its handshake, its fence, the outcomes, or the replies to repeated writes.
  if (random.next() < 0.25)
    return { kind: 'flaky-client', atMs, durationMs: 100, client, extraMs: random.below(10), bytes: 1 + random.below(400) }
  const silentMs = 20 + random.below(200)
  const handshakeCount = random.pick([0, 0, 1, serverCount])
  return { kind: 'late-bytes', atMs, durationMs: silentMs + 1 + random.below(600), client, silentMs, handshakeCount }
}
