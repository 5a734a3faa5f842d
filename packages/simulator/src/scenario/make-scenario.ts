import { SeededRandom } from '@tskeeper/core'
import { OBSTACLES, type Obstacle, withObstacle } from './election-plan.ts'
import { guestPlans } from './guest-plan.ts'
import { withIsolation } from './isolation-plan.ts'
import { withAbandonedConnections, withMoves, withSmoothChanges } from './leader-change-plan.ts'
import { withOperators } from './operator-plan.ts'
import { withBrokenRenewals } from './renewal-plan.ts'
import { withRetries } from './retry-plan.ts'
import { withRoaming } from './roaming-plan.ts'
import { type Fault, type Operation, type Scenario, SHARED_KEYS } from './scenario.ts'
import { steadyPlans, TRUST_EARNED_MS } from './steady-plan.ts'
import { makeTraits, PLAIN_TRAITS, SESSION_TIMEOUT_MS } from './traits.ts'

/** The maximum numbers of clients, operations and faults. */
export interface Intensity {
  readonly faultsMax: number
  readonly clientsMax: number
  readonly operationsMax: number
  readonly durationMs: number
}

export const DEFAULT_INTENSITY: Intensity = { faultsMax: 14, clientsMax: 4, operationsMax: 50, durationMs: 5000 }

/** The earliest time of a fault. By then most ensembles have a leader. */
const FIRST_FAULT_MS = 400
/** The share of ensembles that change their members. */
const RECONFIG_RATE = 0.2
/** The random stream for the scenario, separate from that of the run. */
const SCENARIO_STREAM = 0x5ce4a210
/** The random stream for the run's traits. */
const TRAITS_STREAM = 0x7a175000
/** The share of standalone servers. */
const ALONE_RATE = 0.06
/** The random stream that decides which runs have operators. */
const OPERATORS_STREAM = 0x09e7a700
const OPERATORS_RATE = 0.25
/** The random stream for the steady writers of standalone servers. */
const STEADY_STREAM = 0x57ead000
/** The random stream for choosing a special scenario. */
const SPECIAL_STREAM = 0x150a7e00
/** The random stream for the plan of such a run. */
const PLAN_STREAM = 0x150a7e01
/** The special scenarios, with their shares of the ensembles without operators. */
const SPECIALS: readonly (readonly [number, (seed: number) => Scenario])[] = [
  [0.15, isolationScenario],
  [0.06, shortEpochsScenario],
  [0.03, renewalScenario],
  [0.08, obstacleScenario],
  [0.08, smoothScenario],
  [0.04, abandoningScenario],
  [0.15, movingScenario],
]
const SHORT_EPOCH_LENGTH = 30

/** `operatorsRate` is the share of ensembles whose disks operators change. */
export function makeScenario(
  seed: number,
  intensity: Intensity = DEFAULT_INTENSITY,
  operatorsRate: number = OPERATORS_RATE,
): Scenario {
  const scenario = makeWithoutOperators(seed, intensity)
  const dice = new SeededRandom(seed * 4 + OPERATORS_STREAM).next()
  if (dice < operatorsRate) return withOperators(scenario)
  if (scenario.voterCount === 1) return scenario
  let choice = new SeededRandom(seed * 4 + SPECIAL_STREAM).next()
  for (const [share, special] of SPECIALS) {
    choice -= share
    if (choice < 0) return special(seed)
  }
  return scenario
}

/** An ensemble whose servers are cut off for longer than a session. */
export function isolationScenario(seed: number): Scenario {
  const random = new SeededRandom(seed * 4 + PLAN_STREAM)
  const scenario = makeUsualScenario(seed, DEFAULT_INTENSITY)
  return withIsolation(random, { ...scenario, traits: makeTraits(random, scenario) })
}

/** An ensemble whose healthy quorum must elect a leader in spite of an obstacle. */
export function obstacleScenario(seed: number, obstacle?: Obstacle): Scenario {
  const random = new SeededRandom(seed * 4 + PLAN_STREAM)
  const drawn = random.pick(OBSTACLES)
  return withObstacle(random, makeUsualScenario(seed, DEFAULT_INTENSITY), obstacle ?? drawn)
}

export function smoothScenario(seed: number): Scenario {
  return withSmoothChanges(new SeededRandom(seed * 4 + PLAN_STREAM), makeUsualScenario(seed, DEFAULT_INTENSITY))
}

export function abandoningScenario(seed: number): Scenario {
  return withAbandonedConnections(new SeededRandom(seed * 4 + PLAN_STREAM), makeUsualScenario(seed, DEFAULT_INTENSITY))
}

function movingScenario(seed: number): Scenario {
  return withMoves(new SeededRandom(seed * 4 + PLAN_STREAM), makeWithoutOperators(seed, DEFAULT_INTENSITY))
}

/** Three servers without faults of their own, and only the counting clients. */
export function countingScenario(seed: number, recentPageCount: number | null = null): Scenario {
  const plain = { voterCount: 3, observerCount: 0, isReconfigEnabled: false, traits: PLAIN_TRAITS, idleMs: 0, calmMs: 0 }
  const scenario = withRetries({ ...makeScenario(seed), ...plain, mustKeepConnections: false, faults: [], clients: [] })
  return { ...scenario, traits: { ...scenario.traits, recentPageCount } }
}

/** Three servers with only the clients and faults of `withRoaming`. */
export function roamingScenario(seed: number): Scenario {
  return withRoaming({ ...countingScenario(seed), faults: [], clients: [] })
}

export function renewalScenario(seed: number): Scenario {
  return withBrokenRenewals(new SeededRandom(seed * 4 + PLAN_STREAM), makeWithoutOperators(seed, DEFAULT_INTENSITY))
}

/** A scenario with short epochs. Even seeds have no faults, because only then must every proposed write get a reply. */
export function shortEpochsScenario(seed: number): Scenario {
  const scenario = makeWithoutOperators(seed, DEFAULT_INTENSITY)
  return withShortEpochs(seed % 2 === 0 ? withoutFaults(scenario) : scenario, SHORT_EPOCH_LENGTH)
}

export function withShortEpochs(scenario: Scenario, counterMax: number): Scenario {
  return { ...scenario, traits: { ...scenario.traits, counterMax } }
}

export function withoutFaults(scenario: Scenario): Scenario {
  return { ...scenario, faults: [], isReconfigEnabled: false }
}

/** A scenario without operators, and without the stricter expectations of the special scenarios. */
export function makeWithoutOperators(seed: number, intensity: Intensity): Scenario {
  const random = new SeededRandom(seed * 4 + TRAITS_STREAM)
  const drawn = makeUsualScenario(seed, intensity)
  const scenario = random.next() < ALONE_RATE ? withSteadyWriters(standingAlone(drawn)) : drawn
  const traits = makeTraits(random, scenario)
  const clients = [...scenario.clients, ...guestPlans(random, traits, intensity.durationMs)]
  const faults = [...scenario.faults, ...(traits.isReadOnlyServed ? longLoss(random, scenario) : [])]
  faults.sort((a, b) => a.atMs - b.atMs)
  const calmMs = Math.max(scenario.calmMs, ...faults.map((fault) => fault.atMs + fault.durationMs))
  return { ...scenario, traits, faults, clients, calmMs }
}

/** Cuts all servers off from each other for some seconds, so that they become read-only. */
function longLoss(random: SeededRandom, { voterCount, observerCount }: Scenario): Fault[] {
  const atMs = FIRST_FAULT_MS + random.below(1500)
  const durationMs = 3500 + random.below(2000)
  return Array.from({ length: voterCount + observerCount }, (_, index): Fault => {
    return { kind: 'partition', atMs, durationMs, servers: [index + 1], isOneWay: false }
  })
}

/**
 * Adds steady writers to half of the standalone scenarios. Faults are delayed until the server has measured enough fast syncs to
 * use blocking syncs, because a restart resets that measurement.
 */
function withSteadyWriters(scenario: Scenario): Scenario {
  const random = new SeededRandom(scenario.seed * 4 + STEADY_STREAM)
  if (random.next() < 0.5) return scenario
  const faults = scenario.faults.filter(({ atMs }) => atMs > TRUST_EARNED_MS)
  return { ...scenario, snapCount: 100_000, faults, clients: [...scenario.clients, ...steadyPlans(random)] }
}

/** Converts a scenario to a single server, and directs all server faults at that server. */
function standingAlone(scenario: Scenario): Scenario {
  const faults = scenario.faults.filter(({ kind }) => kind !== 'reconfigure')
  return {
    ...scenario,
    voterCount: 1,
    observerCount: 0,
    isReconfigEnabled: false,
    faults: faults.map((fault): Fault => {
      if ('from' in fault) return { ...fault, from: 1, to: 1 }
      if ('servers' in fault) return { ...fault, servers: [1] }
      return 'server' in fault ? { ...fault, server: 1 } : fault
    }),
  }
}

function makeUsualScenario(seed: number, intensity: Intensity): Scenario {
  const random = new SeededRandom(seed * 4 + SCENARIO_STREAM)
  const chance = random.next()
  const voterCount = chance < 0.85 ? 3 : 5
  const observerCount = voterCount > 1 && random.next() < 0.2 ? 1 : 0
  const serverCount = voterCount + observerCount
  const clientCount = 1 + random.below(intensity.clientsMax)
  const faultCount = random.next() < 0.1 ? 0 : 1 + random.below(intensity.faultsMax)
  const maker = new FaultMaker(random, serverCount, clientCount, intensity.durationMs)
  const isReconfigEnabled = voterCount > 1 && random.next() < RECONFIG_RATE
  const faults = Array.from({ length: faultCount }, () => maker.fault())
  if (isReconfigEnabled) faults.push(maker.reconfiguration(voterCount))
  faults.sort((a, b) => a.atMs - b.atMs)
  return {
    seed,
    voterCount,
    observerCount,
    clockRates: Array.from({ length: serverCount }, () => 0.98 + random.next() * 0.04),
    snapCount: random.pick([6, 20, 60, 100_000]),
    isReconfigEnabled,
    isSnapshotForced: random.next() < 0.05,
    traits: PLAIN_TRAITS,
    faults,
    idleMs: random.next() < 0.3 ? 3 * SESSION_TIMEOUT_MS : 0,
    clients: Array.from({ length: clientCount }, () => operations(random, intensity)),
    calmMs: Math.max(intensity.durationMs / 2, ...faults.map((fault) => fault.atMs + fault.durationMs)),
  }
}

class FaultMaker {
  private readonly random: SeededRandom
  private readonly serverCount: number
  private readonly clientCount: number
  private readonly durationMs: number

  constructor(random: SeededRandom, serverCount: number, clientCount: number, durationMs: number) {
    this.random = random
    this.serverCount = serverCount
    this.clientCount = clientCount
    this.durationMs = durationMs
  }

  fault(): Fault {
    const { random } = this
    const atMs = FIRST_FAULT_MS + random.below(this.durationMs - FIRST_FAULT_MS)
    // Durations are spread exponentially, so that short faults are as common as long ones.
    const when = { atMs, durationMs: Math.floor(20 * 1.06 ** random.below(75)) }
    const dice = random.below(100)
    if (dice < 40) return this.processFault(dice, when)
    if (dice < 75) return this.networkFault(dice, when)
    return this.machineFault(dice, when)
  }

  /**
   * Plans a reconfiguration. Only one member is away at a time, so a majority of all voters is also a majority in each
   * intermediate configuration.
   */
  reconfiguration(voterCount: number): Fault {
    const { random, durationMs } = this
    const atMs = FIRST_FAULT_MS + random.below(durationMs / 2)
    const server = 1 + random.below(voterCount)
    return { kind: 'reconfigure', atMs, durationMs: random.below(durationMs / 2), server, becomesObserver: random.next() < 0.5 }
  }

  private processFault(dice: number, when: { atMs: number; durationMs: number }): Fault {
    const server = this.server()
    if (dice < 10) return { ...when, kind: 'crash', server }
    if (dice < 14) return { ...when, kind: 'kill', server }
    if (dice < 24) return { ...when, kind: 'pause', server }
    if (dice < 27) return { ...when, kind: 'stop', server }
    if (dice < 29) return { ...when, kind: 'blackout' }
    if (dice < 31) return { ...when, kind: 'rolling-restart' }
    return { ...when, kind: 'crash-in-write', server, change: this.random.below(30) }
  }

  private networkFault(dice: number, when: { atMs: number; durationMs: number }): Fault {
    const [from, to] = [this.server(), this.server()]
    const client = this.random.below(this.clientCount)
    const isOneWay = this.random.next() < 0.3
    if (dice < 50) return { ...when, kind: 'partition', servers: this.someServers(), isOneWay }
    if (dice < 56) return { ...when, kind: 'cut', from, to, isOneWay }
    if (dice < 58) return { ...when, kind: 'reset', from, to }
    if (dice < 60) return { ...when, kind: 'slow-link', from, to, extraMs: 1 + this.random.below(300) }
    // Long enough for clients to notice that the server is behind, but not so long that it loses its leader.
    if (dice < 67)
      return { ...when, durationMs: 500 + when.durationMs, kind: 'lag', server: to, extraMs: 30 + this.random.below(220) }
    if (dice < 69) return { ...when, kind: 'cut-client', client, server: from }
    return { ...when, kind: 'reset-client', client }
  }

  private machineFault(dice: number, when: { atMs: number; durationMs: number }): Fault {
    const { random } = this
    const server = this.server()
    if (dice < 80) return { ...when, kind: 'clock-jump', server, jumpMs: random.below(20_000_000) - 10_000_000 }
    if (dice < 90) return { ...when, kind: 'slow-disk', server, syncMs: 10 + random.below(700) }
    if (dice < 96) return { ...when, kind: 'failing-disk', server, operation: random.pick(['write', 'sync', 'rename']) }
    return { ...when, kind: 'full-disk', server, spareBytes: random.below(8000) }
  }

  private server(): number {
    return 1 + this.random.below(this.serverCount)
  }

  private someServers(): number[] {
    const servers: number[] = []
    for (let server = 1; server <= this.serverCount; server++) if (this.random.next() < 0.4) servers.push(server)
    return servers.length === 0 ? [this.server()] : servers
  }
}

function operations(random: SeededRandom, { operationsMax, durationMs }: Intensity): Operation[] {
  const count = 1 + random.below(operationsMax)
  const meanWaitMs = durationMs / count
  return Array.from({ length: count }, () => {
    // Some operations follow at once, others after a pause.
    const waitMs = random.next() < 0.5 ? 0 : Math.floor(random.next() * 4 * meanWaitMs)
    return operation(random, waitMs)
  })
}

function operation(random: SeededRandom, waitMs: number): Operation {
  const key = random.below(SHARED_KEYS)
  const dice = random.below(100)
  if (dice < 14) return { waitMs, kind: 'create' }
  if (dice < 19) return { waitMs, kind: 'create-ephemeral' }
  if (dice < 25) return { waitMs, kind: 'delete' }
  if (dice < 42) return { waitMs, kind: 'set', key }
  if (dice < 49) return { waitMs, kind: 'set-version', key }
  if (dice < 56) return { waitMs, kind: 'get', key }
  if (dice < 62) return { waitMs, kind: 'get-watched', key }
  if (dice < 76) return { waitMs, kind: dice < 70 ? 'sync-get' : 'linearizable-get', key }
  if (dice < 82) return { waitMs, kind: 'get-created' }
  if (dice < 93) return { waitMs, kind: 'multi', keys: [key, (key + 1) % SHARED_KEYS], fails: random.next() < 0.25 }
  if (dice < 98) return { waitMs, kind: 'lock', holdMs: random.below(200) }
  return { waitMs, kind: 'close' }
}
