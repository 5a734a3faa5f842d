// The cells of the matrix, and the scenario that a seed gives each of them.

import { SeededRandom } from '@tskeeper/core'
import { CLIENT_WARM_UP_MS, enableOutageOracles, LASTING_FAULT_TIMING } from '../scenario/outage-features.ts'
import { type Fault, faultEndMs, type Scenario } from '../scenario/scenario.ts'
import { ScenarioDraft } from '../scenario/scenario-draft.ts'
import {
  COMMAND_REPLY_FAULT_TRIGGER,
  type FaultTargetRole,
  MATRIX_EVENTS,
  type MatrixEvent,
  type MatrixEventContext,
} from './event-catalogue.ts'

export interface MatrixCellStep {
  readonly name: string
  readonly event: MatrixEvent
  readonly role: FaultTargetRole | null
}

export interface MatrixCell {
  /** As in `kill@leader+hung-disk@follower` or `standalone:restart`. */
  readonly name: string
  readonly isStandalone: boolean
  readonly steps: readonly MatrixCellStep[]
}

export interface MatrixCellPlan {
  readonly scenario: Scenario
  readonly steps: readonly (MatrixCellStep & MatrixEventContext & { readonly faults: readonly Fault[] })[]
  /** A description of the seed's random choices. */
  readonly variant: string
}

const LEADER_CHOSEN_MS = 1200
const BEYOND_INIT_LIMIT_MS = 23_000
/** If the first event causes an election or a synchronisation, that begins within this time. */
const RECOVERY_MS = 5000

export const MATRIX_CELLS: ReadonlyMap<string, MatrixCell> = new Map(
  [...table(false), ...table(true)].map((cell) => [cell.name, cell]),
)

export function matrixCellByName(name: string): MatrixCell {
  const cell = MATRIX_CELLS.get(name)
  if (cell === undefined) throw new RangeError(`there is no cell "${name}"`)
  return cell
}

function table(isStandalone: boolean): MatrixCell[] {
  const all = Object.entries(MATRIX_EVENTS).flatMap(([name, event]): MatrixCellStep[] => {
    if (isStandalone) return event.fitsStandalone ? [{ name, event, role: null }] : []
    return event.roles?.map((role) => ({ name: `${name}@${role}`, event, role })) ?? [{ name, event, role: null }]
  })
  // The first event never targets the second follower, because both followers are equivalent until then.
  const firsts = all.filter(({ role }) => role !== 'other')
  const pairs = firsts.flatMap((first) => (first.role === 'follower' ? all : firsts).map((second) => [first, second]))
  return [...firsts.map((first) => [first]), ...pairs.filter((pair) => !givesStrangerQuorum(pair))].map((steps) => ({
    name: (isStandalone ? 'standalone:' : '') + steps.map(({ name }) => name).join('+'),
    isStandalone,
    steps,
  }))
}

/** A stranger at the address of the only voter has a quorum of the addresses, so no member can tell it from a restored ensemble. */
function givesStrangerQuorum([first, second]: readonly MatrixCellStep[]): boolean {
  return first?.name === `shrink-to@${first?.role}` && second?.name === `reused-address@${first.role}`
}

/** The cells with one event, followed by the pairs shuffled by the seed, so that the first pairs are a fair sample. */
export function sampleMatrixCells(seed: number, pairCount: number = MATRIX_CELLS.size): MatrixCell[] {
  const cells = [...MATRIX_CELLS.values()]
  const pairs = cells
    .filter(({ steps }) => steps.length > 1)
    .map((cell) => ({ cell, rank: seedOf(cell, seed) }))
    .sort((a, b) => a.rank - b.rank)
  return [...cells.filter(({ steps }) => steps.length === 1), ...pairs.slice(0, pairCount).map(({ cell }) => cell)]
}

/** A cell's seed depends on no other cell, so adding an event does not change the recorded failures. */
function seedOf({ name }: MatrixCell, seed: number): number {
  return new SeededRandom(seed).fork(name).below(2 ** 30)
}

export function planMatrixCell(cell: MatrixCell, seed: number): MatrixCellPlan {
  const d = new ScenarioDraft(seedOf(cell, seed))
  enableOutageOracles(d)
  if (cell.isStandalone) d.scenario.voterCount = 1
  // Assign the roles at random, because server ids break ties in elections and decide which side connects.
  const leader = d.server()
  const follower = d.server(leader)
  const ids = { follower, other: d.server(leader, follower), leader }
  if (!cell.isStandalone) d.add({ kind: 'move-leader', atMs: LEADER_CHOSEN_MS, durationMs: 0, server: leader, to: leader })
  const isSlow = d.chance(0.5)
  for (const server of isSlow ? d.servers : [])
    d.add({ ...LASTING_FAULT_TIMING, kind: 'slow-disk', atMs: CLIENT_WARM_UP_MS - 500, server, syncMs: 100, isSteady: true })
  const firstMs = CLIENT_WARM_UP_MS + d.below(d.traits.tickMs)
  const offset = d.pick([0, 0, d.below(1200), 1500, 'recovery', BEYOND_INIT_LIMIT_MS])
  const offsetMs = offset === 'recovery' ? 0 : offset
  const isAtReply = offset === 0 && cell.steps[0]?.event.isCommand === true
  const aim = isAtReply
    ? COMMAND_REPLY_FAULT_TRIGGER
    : offset === 'recovery'
      ? { ...d.aim(['vote', 'promise', 'promise', 'newleader']), withinMs: RECOVERY_MS }
      : null
  const steps = cell.steps.map((step, index) => {
    const server = ids[step.role ?? 'leader']
    const at = { atMs: firstMs + index * offsetMs, server, peers: Object.values(ids).filter((id) => id !== server) }
    const clientCount = d.clients.length
    const planned = [step.event.plan(at, d)].flat()
    // Client operations cannot be triggered by a server event, and faults must keep their timing relative to those operations.
    // The steps in which an address changes hands must keep their timing, too.
    const isAimed =
      index > 0 && aim !== null && d.clients.length === clientCount && !planned.some((fault) => 'neighbour' in fault)
    const faults = planned.map((fault) => (isAimed && fault.atMs === at.atMs ? { aim, ...fault } : fault))
    d.add(...faults)
    return { ...step, ...at, faults }
  })
  d.scenario.isReconfigEnabled ||= d.faults.some(({ kind }) => kind === 'shrink')
  // This client checks that the ensemble serves after the faults end.
  if (d.clients.length === 0) d.clients.push([])
  const calmMs = Math.max(...steps.map(({ atMs }) => atMs), ...d.faults.map(faultEndMs))
  const variant = [
    ...(cell.isStandalone ? [] : [`leader ${leader}, follower ${follower}`]),
    isSlow ? 'syncs of 100 ms' : 'fast disks',
    ...(steps.length > 1 ? [d.faults.some((fault) => fault.aim === aim) ? `at the ${aim?.event}` : `${offsetMs} ms apart`] : []),
  ].join(', ')
  return { scenario: { ...d.finish(), calmMs }, steps, variant }
}
