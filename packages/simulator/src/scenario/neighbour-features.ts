// Plans a second ensemble, and the faults in which the two get each other's addresses.
//
// Only a minority of the neighbour's members ever move. So strangers have fewer than a quorum of either ensemble's addresses, however
// many members of the main ensemble move.

import { CLIENT_WARM_UP_MS, enableOutageOracles } from './outage-features.ts'
import type { Fault, NeighbourPlan } from './scenario.ts'
import type { ScenarioDraft, ScenarioFeatures } from './scenario-draft.ts'

/** Both ensembles have their first leader by this time. */
const HISTORY_FROM_MS = 500
/** The time for one leader transfer or reconfiguration. */
const HISTORY_STEP_MS = 150

export const NEIGHBOUR_FEATURES: ScenarioFeatures = {
  neighbour: [0.03, neighbour],
  'reused-address': [0.01, reusedAddress],
}

/** A member of the main ensemble, a member of the neighbour, and the time for which a name is wrong. */
type Encounter = Pick<Fault, 'atMs' | 'durationMs' | 'isLasting'> & { readonly server: number; readonly neighbour: number }

/** Adds the neighbour. Leader transfers, writes and a reconfiguration put either ensemble ahead in epoch, zxid and list version. */
export function addNeighbour(d: ScenarioDraft): void {
  const plan: NeighbourPlan = {
    hasSameNames: d.chance(0.5),
    isReconfigEnabled: d.chance(0.6),
    areFreeAddressesSilent: d.chance(0.5),
    areEnsemblesNamed: d.chance(0.25),
  }
  d.scenario.neighbour = plan
  d.scenario.isReconfigEnabled ||= d.settings.favouredServer === undefined && d.chance(plan.isReconfigEnabled ? 0.8 : 0.2)
  const step = (index: number) => ({ atMs: HISTORY_FROM_MS + index * HISTORY_STEP_MS, durationMs: 0 })
  const voter = (index: number): number => 1 + (index % d.scenario.voterCount)
  d.preparations.push(
    ...d.some(0, 4, (index): Fault => ({ ...step(index), kind: 'move-leader', server: 1, to: voter(index) })),
    ...d.some(0, d.pick([0, 3, 9]), (index): Fault => ({ ...step(index), kind: 'elect-neighbour', neighbour: voter(index) })),
    { ...step(10), kind: 'load-neighbour', neighbour: 1, writeCount: d.pick([1, 200]) },
  )
  if (plan.isReconfigEnabled && d.chance(0.8))
    d.preparations.push({ ...step(d.below(12) + 0.5), kind: 'reconfigure-neighbour', neighbour: 1 })
}

/** The server goes down, and the neighbour's member restarts at its address. So our members and clients dial the neighbour. */
export function loseAddress(d: ScenarioDraft, { server, neighbour, ...when }: Encounter): Fault[] {
  const { atMs } = when
  const leader = d.pick([neighbour, d.pick(d.voters)])
  return [
    { ...when, kind: 'relocate', server, address: 'any', isNameGone: d.chance(0.3), staysDown: true },
    { atMs, durationMs: 20, kind: 'relocate-neighbour', neighbour, address: 'foreign', isNameGone: false },
    { atMs: atMs + 20, durationMs: 1500, kind: 'elect-neighbour', neighbour: leader },
  ]
}

/** The neighbour's member goes down, and the server restarts at its address. Another restart there makes the neighbour dial it. */
export function inheritAddress(d: ScenarioDraft, { server, neighbour, ...when }: Encounter): Fault[] {
  const { atMs } = when
  return [
    { ...when, kind: 'relocate-neighbour', neighbour, address: 'any', isNameGone: d.chance(0.3) },
    { atMs, durationMs: 20, kind: 'relocate', server, address: 'foreign', isNameGone: false },
    { atMs: atMs + d.below(2500), durationMs: d.pick([20, 3000]), kind: 'kill-neighbour', neighbour: d.server(neighbour) },
  ]
}

/** Both members restart at once, usually each at the other's address, and both names stay wrong. */
function swapAddresses(d: ScenarioDraft, { server, neighbour, ...when }: Encounter): Fault[] {
  const move = () => ({
    ...when,
    address: d.pick(['foreign', 'foreign', 'any']),
    isNameGone: d.chance(0.2),
    downMs: 1 + d.below(500),
  })
  return [
    { ...move(), kind: 'relocate', server },
    { ...move(), kind: 'relocate-neighbour', neighbour },
  ]
}

/** Two members of the main ensemble restart at once, perhaps each at the other's address. */
function shuffleAddresses(d: ScenarioDraft, { server, neighbour: _, ...when }: Encounter): Fault[] {
  const move = { ...when, kind: 'relocate', address: 'any', isNameGone: false } as const
  return [server, d.server(server)].map((id) => ({ ...move, server: id, downMs: 1 + d.below(500) }))
}

/** An address changes hands, and then another member of the main one fails, perhaps while DNS is down. */
function addEncounter(d: ScenarioDraft, encounter: Encounter): void {
  const { atMs, server } = encounter
  const plan = d.pick([loseAddress, loseAddress, loseAddress, inheritAddress, swapAddresses, shuffleAddresses])
  d.add(...plan(d, encounter))
  if (plan !== loseAddress && d.chance(0.5)) d.add({ kind: 'move-leader', atMs: atMs + 700, durationMs: 0, server, to: server })
  const failure = { atMs: atMs + d.below(2500), durationMs: d.pick([d.duration(), 3000]), server: d.server(server) }
  if (d.chance(0.2)) d.add({ ...failure, kind: 'relocate', address: 'any', isNameGone: d.chance(0.5) })
  else d.add({ ...failure, kind: d.pick(['stop', 'kill', 'crash', 'pause']) })
  if (d.chance(0.2)) d.add({ kind: 'no-name-server', atMs: atMs + d.below(2500), durationMs: 4000, isHanging: d.chance(0.5) })
}

/** Addresses change among the faults of other features. */
function neighbour(d: ScenarioDraft): void {
  addNeighbour(d)
  // Until then, a member may have no data and a client no session, and so neither can know its ensemble.
  d.firstMs = CLIENT_WARM_UP_MS
  // Two strangers can end the session of a client that does not name its ensemble.
  const mayTwoMove = d.scenario.voterCount === 5 && d.scenario.neighbour?.areEnsemblesNamed === true
  const movers = d.some(1, mayTwoMove ? 2 : 1, () => d.server())
  d.some(1, 3, () => {
    const mover = d.pick(movers)
    const when = { atMs: d.moment(), durationMs: d.pick([1000, 4000, 9000]) }
    addEncounter(d, { ...when, server: d.pick([mover, d.server()]), neighbour: mover })
  })
}

/** One name stays wrong, with default timeouts and the oracles. */
function reusedAddress(d: ScenarioDraft): void {
  enableOutageOracles(d)
  d.scenario.judgedMs = 30_000
  addNeighbour(d)
  const server = d.server()
  const when = { atMs: CLIENT_WARM_UP_MS + d.below(2000), durationMs: 1000, isLasting: true }
  addEncounter(d, { ...when, server, neighbour: d.pick([server, d.server()]) })
}
