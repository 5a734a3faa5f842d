// The cells of the table of lasting states. A cell fixes which links are cut and what is wrong with each member, and leaves it so.
// Random schedules repair their faults too soon to show that an election has become slower in one such state.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { idsUpTo } from '../consensus/settings.ts'

/** `hung` is the disk. `dropped`, `refused` and `mute` say how the quorum port treats connections. */
const DEFECTS = ['none', 'dead', 'hung', 'dropped', 'refused', 'mute'] as const
const PORT_DEFECTS = ['dropped', 'refused', 'mute'] as const

export type Defect = (typeof DEFECTS)[number]
export type Link = readonly [from: number, to: number]

export interface LastingState {
  readonly cuts: readonly Link[]
  /** By server id, minus one. */
  readonly defects: readonly Defect[]
}

export interface StateCell {
  readonly leaderId: number
  /** Without writes, no log is ahead of another when the election begins. */
  readonly isIdle: boolean
  /** The longest round trip, and the longest sync. Each link and disk takes a fixed 90 to 100 % of it. */
  readonly roundTripMs: number
  readonly syncMs: number
  /** A state that comes first, and whose failures the members may remember. The cell runs once for each duration. */
  readonly earlier?: LastingState & { readonly durationsMs: readonly number[] }
  readonly state: LastingState
}

export interface StateCellGroup {
  readonly title: string
  readonly cells: readonly StateCell[]
}

const FAST = { roundTripMs: 1, syncMs: 1 }
/** One cell in this many runs with each change. */
const QUICK_DIVISOR = 7

/** All cells. A state in which no member can reach a quorum occurs only as an earlier one, because its pause is known. */
export function stateCellGroups(): StateCellGroup[] {
  const threes = allStatesOfThree()
  const healthy = threes.filter(hasHealthyQuorum)
  const graphs = subsetsOf(linksOf(5).filter(([from, to]) => from < to)).map((pairs) => stateOf(5, {}, pairs.flatMap(bothWays)))
  const names = new Set<string>()
  const isNew = (cell: StateCell): boolean => names.size < names.add(nameOfCell(cell)).size
  // Each group has its own generator, so that a new group changes no other's cells.
  const group = (title: string, make: (random: SeededRandom) => StateCell[]): StateCellGroup => ({
    title,
    cells: make(new SeededRandom(hashOf(title))).filter(isNew),
  })
  return [
    group('three voters, a healthy quorum', () => healthy.flatMap(withEachRole)),
    group('three voters, the quorum needs a blocked member', (random) =>
      threes.filter((state) => mayServe(state) && !hasHealthyQuorum(state)).map((state) => withAnyRole(state, random)),
    ),
    group('five voters, a healthy quorum', (random) =>
      [...graphs, ...times(600, () => randomStateOfFive(random))]
        .filter(hasHealthyQuorum)
        .map((state) => withAnyRole(state, random)),
    ),
    group('five voters, no three fully linked', (random) =>
      graphs.filter((state) => mayServe(state) && !hasHealthyQuorum(state)).map((state) => withAnyRole(state, random)),
    ),
    group('two states, each with a healthy quorum', (random) =>
      times(450, () => ({
        ...withAnyRole(random.pick(healthy), random),
        earlier: { ...random.pick(healthy), durationsMs: [random.pick([300, 1200, 2500, 6000, 25_000])] },
      })),
    ),
    group('after a blocked port has stopped the service', afterBlockedPort),
    group('three voters, round trips up to 500 ms and syncs up to 1 s', () => slowCells(3, true)),
    group('five voters, round trips up to 500 ms and syncs up to 1 s', () => slowCells(5, true)),
    group('three voters, round trips up to 2 s and syncs up to 6 s', () => slowCells(3, false)),
    group('five voters, round trips up to 2 s and syncs up to 6 s', () => slowCells(5, false)),
  ]
}

/** The part of a group that runs with each change. It is chosen by name, so it stays when other cells are added. */
export function quickCellsOf(cells: readonly StateCell[]): StateCell[] {
  return cells.filter((cell) => hashOf(nameOfCell(cell)) % QUICK_DIVISOR === 0)
}

/** For example `3 voters, leader 2, idle, rtt 500, sync 1000: 1:dead 2>3 for 20000, then 2-3`. `2>3` is cut one way, and `2-3` both. */
export function nameOfCell({ leaderId, isIdle, roundTripMs, syncMs, earlier, state }: StateCell): string {
  const traits = [`${state.defects.length} voters`, `leader ${leaderId}`]
  if (isIdle) traits.push('idle')
  if (roundTripMs !== FAST.roundTripMs) traits.push(`rtt ${roundTripMs}`)
  if (syncMs !== FAST.syncMs) traits.push(`sync ${syncMs}`)
  const durations = new Set([earlier?.durationsMs[0], earlier?.durationsMs.at(-1)])
  const before = earlier === undefined ? '' : `${nameOfState(earlier)} for ${[...durations].join(' to ')}, then `
  return `${traits.join(', ')}: ${before}${nameOfState(state)}`
}

function nameOfState(state: LastingState): string {
  const defects = state.defects.flatMap((defect, index) => (defect === 'none' ? [] : `${index + 1}:${defect}`))
  const cuts = linksOf(state.defects.length).flatMap(([from, to]) => {
    if (!isCut(state, from, to)) return []
    if (!isCut(state, to, from)) return `${from}>${to}`
    return from < to ? `${from}-${to}` : []
  })
  return [...defects, ...cuts].join(' ') || 'healthy'
}

/** FNV-1a. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash >>> 0
}

function allStatesOfThree(): LastingState[] {
  const defectLists = DEFECTS.flatMap((one) => DEFECTS.flatMap((two) => DEFECTS.map((three) => [one, two, three])))
  return subsetsOf(linksOf(3)).flatMap((cuts) => defectLists.map((defects) => ({ cuts, defects })))
}

function randomStateOfFive(random: SeededRandom): LastingState {
  const cutShare = random.pick([0, 0.1, 0.25])
  return {
    cuts: linksOf(5).filter(() => random.isLikely(cutShare)),
    defects: times(5, () => (random.isLikely(0.35) ? random.pick(DEFECTS) : 'none')),
  }
}

/** The leader's port is blocked while a follower is down. Then the port opens, the follower returns, or both. */
function afterBlockedPort(): StateCell[] {
  // Elections repeat during the outage, and the pause depends on when in their cycle it ends. So the worst of many durations counts.
  const durationsMs = Array.from({ length: 12 }, (_, index) => 20_000 + index * 3190)
  return PORT_DEFECTS.flatMap((block) =>
    [1, 3].flatMap((leaderId) => {
      const earlier = { ...stateOf(3, { [leaderId]: block, 2: 'dead' }), durationsMs }
      const states = [stateOf(3, { 2: 'dead' }), stateOf(3, { [leaderId]: block }), stateOf(3, {})]
      return states.flatMap((state) => [true, false].map((isIdle) => ({ ...FAST, leaderId, isIdle, earlier, state })))
    }),
  )
}

/** The leader fails in each way. Of five voters, a follower may be down too. Three hide regressions: a lone follower is no quorum. */
function slowCells(count: number, isModerate: boolean): StateCell[] {
  const speeds = [1, 100, 500, 1000, 1500, 2000]
    .flatMap((roundTripMs) => [1, 300, 1000, 2000, 6000].map((syncMs) => ({ roundTripMs, syncMs })))
    .filter(({ roundTripMs, syncMs }) => (roundTripMs <= 500 && syncMs <= 1000) === isModerate)
  const statesUnder = (leaderId: number): LastingState[] =>
    (count === 3 ? [{}] : [{}, { 2: 'dead' } as const]).flatMap((others) => [
      ...(['dead', ...PORT_DEFECTS] as const).map((defect) => stateOf(count, { ...others, [leaderId]: defect })),
      stateOf(count, { ...others, [leaderId]: 'hung', 2: count === 3 ? 'none' : 'dead' }),
      stateOf(
        count,
        others,
        linksOf(count).filter((link) => link.includes(leaderId)),
      ),
    ])
  return speeds.flatMap((speed) =>
    [1, count].flatMap((leaderId) =>
      statesUnder(leaderId).flatMap((state) => [true, false].map((isIdle) => ({ ...speed, leaderId, isIdle, state }))),
    ),
  )
}

function withEachRole(state: LastingState): StateCell[] {
  return idsUpTo(state.defects.length).flatMap((leaderId) =>
    [true, false].map((isIdle) => ({ ...FAST, leaderId, isIdle, state })),
  )
}

function withAnyRole(state: LastingState, random: SeededRandom): StateCell {
  return random.pick(withEachRole(state))
}

/** Whether a quorum has no defect, and all links between its members work. The guarantee "fast failover" then applies. */
export function hasHealthyQuorum(state: LastingState): boolean {
  const intact = idsUpTo(state.defects.length).filter((id) => state.defects[id - 1] === 'none')
  return subsetsOf(intact).some(
    (ids) => isQuorum(state, ids) && ids.every((one) => ids.every((other) => isLinked(state, one, other))),
  )
}

/** Whether some member without a defect is linked to a quorum that runs and can sync. */
function mayServe(state: LastingState): boolean {
  const { defects } = state
  const able = idsUpTo(defects.length).filter((id) => defects[id - 1] !== 'dead' && defects[id - 1] !== 'hung')
  const followersOf = (leaderId: number): number[] => able.filter((id) => isLinked(state, leaderId, id))
  return able.some((id) => defects[id - 1] === 'none' && isQuorum(state, followersOf(id)))
}

function isQuorum({ defects }: LastingState, ids: readonly number[]): boolean {
  return 2 * ids.length > defects.length
}

function isLinked(state: LastingState, one: number, other: number): boolean {
  return !isCut(state, one, other) && !isCut(state, other, one)
}

export function isCut({ cuts }: LastingState, from: number, to: number): boolean {
  return cuts.some((link) => link[0] === from && link[1] === to)
}

export function stateOf(count: number, defects: Readonly<Record<number, Defect>>, cuts: readonly Link[] = []): LastingState {
  return { cuts, defects: idsUpTo(count).map((id) => defects[id] ?? 'none') }
}

export function linksOf(count: number): Link[] {
  const ids = idsUpTo(count)
  return ids.flatMap((from) => ids.filter((to) => to !== from).map((to): Link => [from, to]))
}

function bothWays([from, to]: Link): Link[] {
  return [
    [from, to],
    [to, from],
  ]
}

function subsetsOf<T>(items: readonly T[]): T[][] {
  return Array.from({ length: 2 ** items.length }, (_, bits) => items.filter((_item, index) => (bits >> index) & 1))
}

function times<T>(count: number, make: () => T): T[] {
  return Array.from({ length: count }, make)
}
