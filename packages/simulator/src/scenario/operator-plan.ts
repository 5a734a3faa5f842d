// Plans operator actions on an ensemble's disks while clients work and servers fail. Replacing a disk is most dangerous while the
// member with the latest writes is down, so the plans often arrange that.

import { SeededRandom } from '@tskeeper/core'
import { isQuorum } from '../invariants/quorum.ts'
import type { Fault, Operation, Scenario } from './scenario.ts'

/** The random stream for operator actions, separate from that of the scenario. */
const OPERATOR_STREAM = 0x0be7a700
/** By this time the ensemble has a leader and some data. */
const FIRST_STEP_MS = 700
const STEPS_MAX = 3
/** The themes of runs with operators, and their shares. */
const THEMES = { disks: 0.5, backups: 0.15, logs: 0.1, limits: 0.08, reach: 0.12, growth: 0.05 } as const
type Theme = keyof typeof THEMES
/** For the theme `limits`: the smallest request limit. */
const REQUEST_BYTES_MIN = 2000
/** The share of large requests. */
const LARGE_RATE = 0.25
/** An ensemble that grows from one server has no faults before this time. */
const GROWTH_MS = 1500
/** Operations that assume exclusive ownership of a node. */
const CLAIMS: ReadonlySet<string> = new Set<Operation['kind']>([
  'lock',
  'lead',
  'select',
  'publish',
  'lock-below',
  'put',
  'take',
  'post',
  'clear-board',
  'make-reaped',
  'fill-reaped',
  'empty-reaped',
  'touch-reaped',
  'replace-reaped',
  'get-reaped',
])
/** The share of disk replacements that happen while a second member is down and a third one lacks the last writes. */
const RELAY_RATE = 0.6

/** Adds operator actions to a scenario. Standalone scenarios stay unchanged, because their only disk cannot be replaced. */
export function withOperators(scenario: Scenario): Scenario {
  const { seed, voterCount, isReconfigEnabled } = scenario
  if (voterCount === 1) return scenario
  const random = new SeededRandom(seed * 4 + OPERATOR_STREAM)
  const theme = themeOf(random)
  switch (theme) {
    case 'disks': {
      const step = (): Fault[] => stepWithLosses(random, scenario, (where) => diskStep(random, scenario, where))
      return withFaults(scenario, Array.from({ length: 1 + random.below(STEPS_MAX) }, step).flat())
    }
    case 'backups':
      return withFaults(withoutClaims(scenario), restores(random, scenario))
    case 'logs': {
      // Skip runs with reconfiguration: their servers rewrite their configuration files, and these steps cannot edit such files.
      if (isReconfigEnabled) return scenario
      const kind = random.next() < 0.5 ? 'lost-logs' : 'forgotten-logs'
      const steps = stepWithLosses(random, scenario, ({ atMs, durationMs, server }) => ({ kind, atMs, durationMs, server }))
      return withFaults({ ...scenario, traits: { ...scenario.traits, areLogsApart: true } }, steps)
    }
    case 'limits':
      return withLimits(random, scenario)
    case 'growth': {
      if (isReconfigEnabled) return scenario
      const growsAtMs = FIRST_STEP_MS + random.below(1000)
      // No faults until the new members have the data, because until then there is only one copy.
      const faults = scenario.faults.filter(({ atMs }) => atMs > growsAtMs + GROWTH_MS)
      return { ...scenario, faults, traits: { ...scenario.traits, growsAtMs } }
    }
    case 'reach':
      return withFaults(scenario, unreachableServer(random, scenario))
  }
}

function themeOf(random: SeededRandom): Theme {
  let dice = random.next()
  for (const [theme, rate] of Object.entries(THEMES) as [Theme, number][]) {
    dice -= rate
    if (dice < 0) return theme
  }
  return 'disks'
}

function withFaults(scenario: Scenario, added: readonly Fault[]): Scenario {
  const faults = [...scenario.faults, ...added]
  faults.sort((a, b) => a.atMs - b.atMs)
  return { ...scenario, faults, calmMs: Math.max(scenario.calmMs, ...faults.map((fault) => fault.atMs + fault.durationMs)) }
}

/** Each server has a different limit for requests. Clients send some that are too long for one or for all servers. */
function withLimits(random: SeededRandom, scenario: Scenario): Scenario {
  const { voterCount, observerCount, traits, clients } = scenario
  const requestBytesMax = Array.from(
    { length: voterCount + observerCount },
    () => REQUEST_BYTES_MIN * (random.next() < 0.5 ? 1 : 6),
  )
  const large = (operation: Operation): Operation =>
    random.next() < LARGE_RATE
      ? { kind: 'create-large', waitMs: operation.waitMs, bytes: random.below(10 * REQUEST_BYTES_MIN) }
      : operation
  return { ...scenario, traits: { ...traits, requestBytesMax }, clients: clients.map((plan) => plan.map(large)) }
}

/**
 * Removes the operations in `CLAIMS`. A restore brings back old locks, queue entries and containers, which would confuse their
 * clients.
 */
function withoutClaims(scenario: Scenario): Scenario {
  const clients = scenario.clients.map((plan) => plan.filter(({ kind }) => !CLAIMS.has(kind)))
  return { ...scenario, clients, traits: { ...scenario.traits, isReaperQuick: false } }
}

function restores(random: SeededRandom, { voterCount, observerCount, calmMs }: Scenario): Fault[] {
  const server = (): number => 1 + random.below(voterCount + observerCount)
  return Array.from({ length: 1 + random.below(2) }, () => {
    const atMs = FIRST_STEP_MS + random.below(Math.max(1, calmMs - FIRST_STEP_MS))
    return { kind: 'restore', atMs, durationMs: 100 + random.below(2000), server: server(), to: server() }
  })
}

interface Where {
  readonly atMs: number
  readonly durationMs: number
  readonly server: number
  readonly source: number
}

function stepWithLosses(random: SeededRandom, scenario: Scenario, makeStep: (where: Where) => Fault): Fault[] {
  const atMs = FIRST_STEP_MS + random.below(Math.max(1, scenario.calmMs - FIRST_STEP_MS))
  const durationMs = Math.floor(20 * 1.06 ** random.below(70))
  const [server, other, third] = shuffled(random, scenario.voterCount)
  const step = makeStep({ atMs, durationMs, server, source: other })
  if (random.next() >= RELAY_RATE) return [step]
  // The third member returns as the second one fails. The two remaining members, one with the new disk, must then continue.
  const awayMs = random.below(600)
  const replacedMs = step.kind === 'older-disk' || step.kind === 'strayed-disk' ? atMs + durationMs : atMs
  return [
    { kind: 'crash', atMs: Math.max(0, replacedMs - awayMs), durationMs: awayMs + random.below(100), server: third },
    step,
    { kind: 'kill', atMs: replacedMs + random.below(50), durationMs: durationMs + 500 + random.below(3000), server: other },
  ]
}

/** Makes one server unreachable as a leader. The others form a quorum without it, and soon need a new leader. */
function unreachableServer(random: SeededRandom, { voterCount, traits, calmMs, isReconfigEnabled }: Scenario): Fault[] {
  const atMs = FIRST_STEP_MS + random.below(Math.max(1, calmMs - FIRST_STEP_MS))
  // Prefer the server with the highest id, because it wins the election when all histories are equal.
  const server = random.next() < 0.6 ? voterCount : 1 + random.below(voterCount)
  const others = new Set(Array.from({ length: voterCount }, (_, index) => index + 1).filter((id) => id !== server))
  const isLasting = random.next() < 0.7 && !isReconfigEnabled && isQuorum(others, voterCount, traits.hierarchy)
  const kind = random.next() < 0.6 ? 'taken-port' : 'unknown-name'
  const durationMs = isLasting ? 0 : 200 + random.below(3000)
  return [
    { kind, atMs, durationMs, server, isLasting },
    { kind: 'blackout', atMs: atMs + random.below(100), durationMs: 20 + random.below(200) },
  ]
}

function diskStep(random: SeededRandom, { traits }: Scenario, where: Where): Fault {
  const { atMs, durationMs, server, source } = where
  const when = { atMs, durationMs, server }
  const dice = random.next()
  if (dice < 0.4) return { ...when, kind: 'empty-disk' }
  if (dice < 0.55) return { ...when, kind: 'older-disk' }
  if (dice < 0.7) return { ...when, kind: 'copied-disk', source, isSwapped: random.next() < 0.4 }
  const epochsAhead = random.below(8) - 3
  // A read-only server would serve the foreign data, because it cannot know that they are foreign. Use an empty disk instead.
  if (traits.isReadOnlyServed) return { ...when, kind: 'empty-disk' }
  return dice < 0.85 ? { ...when, kind: 'foreign-disk', epochsAhead } : { ...when, kind: 'strayed-disk' }
}

function shuffled(random: SeededRandom, count: number): [number, number, number] {
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  const take = (): number => ids.splice(random.below(ids.length), 1)[0] as number
  return [take(), take(), take()]
}
