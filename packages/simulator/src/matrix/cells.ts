// The cells of the matrix, and the scenario that a seed gives each of them.

import { SeededRandom } from '@tskeeper/core'
import { Draft } from '../scenario/draft.ts'
import { FIRST_MS, judge, LASTING } from '../scenario/outage-features.ts'
import { endOf, type Fault, type Scenario } from '../scenario/scenario.ts'
import { AT_REPLY, EVENTS, type MatrixEvent, type Occurrence, type Role } from './catalogue.ts'

export interface Step {
  readonly name: string
  readonly event: MatrixEvent
  readonly role: Role | null
}

export interface Cell {
  /** As in `kill@leader+hung-disk@follower` or `standalone:restart`. */
  readonly name: string
  readonly isStandalone: boolean
  readonly steps: readonly Step[]
}

export interface CellPlan {
  readonly scenario: Scenario
  readonly steps: readonly (Step & Occurrence & { readonly faults: readonly Fault[] })[]
  /** What the seed has drawn, in words. */
  readonly variant: string
}

const LEADER_CHOSEN_MS = 1200
const BEYOND_INIT_LIMIT_MS = 23_000
/** If the first event causes an election or a synchronisation, that begins within this time. */
const RECOVERY_MS = 5000

export const CELLS: ReadonlyMap<string, Cell> = new Map([...table(false), ...table(true)].map((cell) => [cell.name, cell]))

export function cellNamed(name: string): Cell {
  const cell = CELLS.get(name)
  if (cell === undefined) throw new RangeError(`there is no cell "${name}"`)
  return cell
}

function table(isStandalone: boolean): Cell[] {
  const all = Object.entries(EVENTS).flatMap(([name, event]): Step[] => {
    if (isStandalone) return event.fitsStandalone ? [{ name, event, role: null }] : []
    return event.roles?.map((role) => ({ name: `${name}@${role}`, event, role })) ?? [{ name, event, role: null }]
  })
  // The followers are alike until an event has struck one of them.
  const firsts = all.filter(({ role }) => role !== 'other')
  const pairs = firsts.flatMap((first) => (first.role === 'follower' ? all : firsts).map((second) => [first, second]))
  return [...firsts.map((first) => [first]), ...pairs].map((steps) => ({
    name: (isStandalone ? 'standalone:' : '') + steps.map(({ name }) => name).join('+'),
    isStandalone,
    steps,
  }))
}

/** The singles, and then the pairs in the order of the seed, so that the first ones are a fair sample. */
export function cellsOfPass(seed: number, pairCount: number = CELLS.size): Cell[] {
  const cells = [...CELLS.values()]
  const pairs = cells
    .filter(({ steps }) => steps.length > 1)
    .map((cell) => ({ cell, rank: seedOf(cell, seed) }))
    .sort((a, b) => a.rank - b.rank)
  return [...cells.filter(({ steps }) => steps.length === 1), ...pairs.slice(0, pairCount).map(({ cell }) => cell)]
}

/** It depends on no other cell, so a new event leaves the recorded failures as they are. */
function seedOf({ name }: Cell, seed: number): number {
  return new SeededRandom(seed).fork(name).below(2 ** 30)
}

export function planCell(cell: Cell, seed: number): CellPlan {
  const d = new Draft(seedOf(cell, seed))
  judge(d)
  if (cell.isStandalone) d.scenario.voterCount = 1
  // Ids break ties in elections and decide who dials whom, so each server must get each role.
  const leader = d.server()
  const follower = d.server(leader)
  const ids = { follower, other: d.server(leader, follower), leader }
  if (!cell.isStandalone) d.add({ kind: 'move-leader', atMs: LEADER_CHOSEN_MS, durationMs: 0, server: leader, to: leader })
  const isSlow = d.chance(0.5)
  for (const server of isSlow ? d.servers : [])
    d.add({ ...LASTING, kind: 'slow-disk', atMs: FIRST_MS - 500, server, syncMs: 100, isSteady: true })
  const firstMs = FIRST_MS + d.below(d.traits.tickMs)
  const offset = d.pick([0, 0, d.below(1200), 1500, 'recovery', BEYOND_INIT_LIMIT_MS])
  const offsetMs = offset === 'recovery' ? 0 : offset
  const isAtReply = offset === 0 && cell.steps[0]?.event.isCommand === true
  const aim = isAtReply
    ? AT_REPLY
    : offset === 'recovery'
      ? { ...d.aim(['vote', 'promise', 'promise', 'newleader']), withinMs: RECOVERY_MS }
      : null
  const steps = cell.steps.map((step, index) => {
    const server = ids[step.role ?? 'leader']
    const at = { atMs: firstMs + index * offsetMs, server, peers: Object.values(ids).filter((id) => id !== server) }
    const clientCount = d.clients.length
    const planned = [step.event.plan(at, d)].flat()
    // Clients' operations cannot wait for an event, and faults must stay with theirs.
    const isAimed = index > 0 && aim !== null && d.clients.length === clientCount
    const faults = planned.map((fault) => (isAimed && fault.atMs === at.atMs ? { aim, ...fault } : fault))
    d.add(...faults)
    return { ...step, ...at, faults }
  })
  d.scenario.isReconfigEnabled = d.faults.some(({ kind }) => kind === 'shrink')
  // This client proves the service after the repair.
  if (d.clients.length === 0) d.clients.push([])
  const calmMs = Math.max(...steps.map(({ atMs }) => atMs), ...d.faults.map(endOf))
  const variant = [
    ...(cell.isStandalone ? [] : [`leader ${leader}, follower ${follower}`]),
    isSlow ? 'syncs of 100 ms' : 'fast disks',
    ...(steps.length > 1 ? [d.faults.some((fault) => fault.aim === aim) ? `at the ${aim?.event}` : `${offsetMs} ms apart`] : []),
  ].join(', ')
  return { scenario: { ...d.finish(), calmMs }, steps, variant }
}
