// Rare settings and faults that can be added to any scenario. Each extra has its own random stream.

import { SeededRandom } from '@tskeeper/core'
import { usesKeeper } from './keeper-plan.ts'
import { type Fault, type Operation, type Scenario, type Settings, SHARED_KEYS } from './scenario.ts'

/** The random stream for choosing extras. The streams of their plans follow it. */
const CHOICE_STREAM = 0x3e87a500
const STREAM_DISTANCE = 0x1000000
/** The share of ordinary runs with extras. */
const RUN_RATE = 0.3
/** The chance of each extra in such a run. */
const EXTRA_RATE = 0.25
const FIRST_FAULT_MS = 500
/** Long enough for a leader to resign, enter read-only mode, and finish a slow snapshot. */
const STRANDED_MS = 6000

type Plan = (random: SeededRandom, scenario: Scenario) => Scenario

/** The order matters: later extras place their faults near those of earlier ones. */
const PLANS: Readonly<Record<string, Plan>> = {
  masters: withTwoObservers,
  window: (random, scenario) => withSettings(scenario, { windowLength: random.pick([1, 3, 10]) }),
  limits: (random, scenario) =>
    withSettings(scenario, {
      outstandingLimit: random.pick([1, 4]),
      throttleLimit: random.pick([0, 1, 3]),
      sendBufferBytes: random.pick([40, 400]),
    }),
  logins: (_, scenario) => withSettings(scenario, { hasLogins: true }),
  audit: (_, scenario) => withSettings(scenario, { isAudited: true }),
  closing: withClosingServer,
  'idle-leader': withIdleLeader,
  snapshots: withSlowSnapshots,
  stranded: withStrandedLeader,
  handovers: withHandovers,
  memory: withMemoryLimit,
  abandoned: withAbandonment,
  budget: (random, scenario) => withSettings(scenario, { writeCost: random.pick([50_000, 1_000_000, 40_000_000]) }),
  narrow: withNarrowLinks,
}

export const EXTRAS: readonly string[] = Object.keys(PLANS)

/** The extras of the ordinary run with this seed. With `isForced`, the run counts as one of those with extras. */
export function extrasOf(seed: number, isForced = false): string[] {
  const random = new SeededRandom(seed * 4 + CHOICE_STREAM)
  return random.next() < RUN_RATE || isForced ? EXTRAS.filter(() => random.next() < EXTRA_RATE) : []
}

/** Adds those of the named extras that fit the scenario. */
export function withExtras(scenario: Scenario, names: readonly string[]): Scenario {
  // These runs check that every proposal is answered, which needs connections that stay open.
  if (scenario.traits.counterMax !== null && scenario.faults.length === 0) return scenario
  return Object.entries(PLANS).reduce((result, [name, plan], index) => {
    const stream = CHOICE_STREAM + (index + 1) * STREAM_DISTANCE
    return names.includes(name) ? plan(new SeededRandom(scenario.seed * 4 + stream), result) : result
  }, scenario)
}

function withTwoObservers(random: SeededRandom, scenario: Scenario): Scenario {
  const { voterCount, isReconfigEnabled, traits } = scenario
  if (!mayBeDisturbed(scenario) || isReconfigEnabled || traits.requestBytesMax !== null) return scenario
  const resets = moments(random, scenario, 4).map((atMs, index): Fault => {
    return { kind: 'reset', atMs, durationMs: 0, from: voterCount + 1 + (index % 2), to: 1 + random.below(voterCount) }
  })
  return withFaults({ ...scenario, observerCount: 2, traits: { ...traits, hasObserverMasters: true } }, resets)
}

function withClosingServer(random: SeededRandom, scenario: Scenario): Scenario {
  // Such a leader logs no resumptions. As under Apache's, an abandoned connection can then get the reply to another write with its xid.
  const areXidsReused = scenario.clients.some((plan) => plan.some(({ kind }) => kind === 'roam-late-set'))
  return areXidsReused ? scenario : withSettings(scenario, { closingServer: anyServer(random, scenario) })
}

function withIdleLeader(_: SeededRandom, scenario: Scenario): Scenario {
  // As with Apache's, a restarted member that reaches only the leader does not join. Clients then depend on the leader.
  const staysUnreachable = scenario.faults.some((fault) => fault.kind === 'unknown-name' && fault.isLasting)
  return staysUnreachable ? scenario : withSettings(scenario, { isLeaderIdle: true })
}

function withNarrowLinks(random: SeededRandom, scenario: Scenario): Scenario {
  return mayBeDisturbed(scenario) ? withSettings(scenario, { linkBytesPerMs: random.pick([100, 300, 1000]) }) : scenario
}

function withSlowSnapshots(random: SeededRandom, scenario: Scenario): Scenario {
  const snapCount = random.pick([6, 20])
  // A learner must store its leader's snapshot within `initLimit`, which one node in each delayed slice would exceed.
  return withSettings({ ...scenario, snapCount }, { snapshotPauseMs: random.pick([100, 300, 900]), keepsSlowSlices: true })
}

/** A leader is cut off, logs writes that never commit, and applies them in read-only mode while it writes a snapshot. */
function withStrandedLeader(random: SeededRandom, scenario: Scenario): Scenario {
  if (!mayBeDisturbed(scenario)) return scenario
  const atMs = 2 * FIRST_FAULT_MS + random.below(300)
  // The highest voter usually leads.
  const writer: Operation[] = [
    { kind: 'roam-connect', server: scenario.voterCount, waitMs: atMs - 100 },
    ...Array.from({ length: 9 }, (_, index): Operation => {
      return { kind: 'roam-set', key: index % SHARED_KEYS, waitMs: index === 0 ? 100 : 2 }
    }),
  ]
  // The member gets TRUNC instead of a snapshot only if the next leader has logged nothing, not even an expiry.
  const sessionTimeoutMs = Math.max(scenario.traits.sessionTimeoutMs, random.pick([0, STRANDED_MS + 1000]))
  const traits = { ...scenario.traits, isReadOnlyServed: true, sessionTimeoutMs }
  // It must also have time to rejoin before the writes of the recovery phase.
  const calmMs = Math.max(scenario.calmMs, atMs + STRANDED_MS + 300)
  return withFaults(withSlowSnapshots(random, { ...scenario, traits, calmMs, clients: [...scenario.clients, writer] }), [
    { kind: 'isolate', atMs, durationMs: STRANDED_MS, roles: ['leader'], way: 'both' },
  ])
}

/** Requests in quick succession, also at both steps of a reconfiguration. Some name an observer or a server that does not exist. */
function withHandovers(random: SeededRandom, scenario: Scenario): Scenario {
  if (!mayBeDisturbed(scenario)) return scenario
  const steps = scenario.faults.flatMap(({ kind, atMs, durationMs }) => (kind === 'reconfigure' ? [atMs, atMs + durationMs] : []))
  const moves = [...steps, ...moments(random, scenario, 2)].flatMap((nearMs) =>
    [8, 16, 200].map((spreadMs): Fault => {
      const target = { server: anyServer(random, scenario), to: random.below(scenario.voterCount + 2) }
      return { kind: 'move-leader', atMs: nearMs - 4 + random.below(spreadMs), durationMs: 0, ...target }
    }),
  )
  return withFaults(scenario, moves)
}

function withMemoryLimit(random: SeededRandom, scenario: Scenario): Scenario {
  // The model of Keeper's writes cannot predict a refusal for lack of memory.
  const shortages = moments(random, scenario, usesKeeper(scenario) ? 0 : 3).map((atMs): Fault => {
    return { kind: 'full-memory', atMs, durationMs: 100 + random.below(800), server: anyServer(random, scenario) }
  })
  return withFaults(withSettings(scenario, { freeMemoryBytes: random.pick([300, 3000]) }), shortages)
}

/** Each client abandons two connections just before other faults. Their requests arrive during these faults or after them. */
function withAbandonment(random: SeededRandom, scenario: Scenario): Scenario {
  const faults = scenario.clients.flatMap((_, client) =>
    moments(random, scenario, 2).map((nearMs): Fault => {
      const silentMs = 20 + random.below(200)
      const when = { atMs: nearMs - random.below(2 * silentMs), durationMs: silentMs + 1 + random.below(1000) }
      return { ...when, kind: 'late-bytes', client, silentMs, handshakeCount: random.pick([0, 0, 1]) }
    }),
  )
  return withFaults(scenario, faults)
}

function mayBeDisturbed({ voterCount, mustKeepConnections, traits }: Scenario): boolean {
  return voterCount > 1 && mustKeepConnections !== true && traits.growsAtMs === null
}

function anyServer(random: SeededRandom, { voterCount, observerCount }: Scenario): number {
  return 1 + random.below(voterCount + observerCount)
}

/** The starts of random faults, or random times in a scenario without faults. */
function moments(random: SeededRandom, { faults, calmMs }: Scenario, count: number): number[] {
  const draw = (): number => (faults.length === 0 ? random.below(calmMs + 1) : random.pick(faults).atMs)
  return Array.from({ length: count }, () => Math.max(FIRST_FAULT_MS, draw()))
}

function withSettings(scenario: Scenario, settings: Settings): Scenario {
  return { ...scenario, settings: { ...scenario.settings, ...settings } }
}

function withFaults(scenario: Scenario, added: readonly Fault[]): Scenario {
  return {
    ...scenario,
    faults: [...scenario.faults, ...added].sort((a, b) => a.atMs - b.atMs),
    calmMs: Math.max(scenario.calmMs, ...added.map(({ atMs, durationMs }) => atMs + durationMs)),
  }
}
