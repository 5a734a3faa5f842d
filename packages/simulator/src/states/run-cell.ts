// Runs one cell of the table of lasting states, and measures its longest pause between two commits.
//
// All durations are drawn before the run, from the cell's name. So a change that only sends one more message does not shift the timing of
// later ones, and a cell's pause changes only for a reason.

import { epochStart, SeededRandom } from '@tskeeper/protocol/basics'
import { ConsensusEnsemble } from '../consensus/ensemble.ts'
import { check } from '../consensus/safety-checker.ts'
import { hostNameOfServer, QUORUM_PORT, type ScheduleSettings, steadySettings } from '../consensus/settings.ts'
import { EMPTY_HISTORY } from '../consensus/storage-model.ts'
import { hashOf, isCut, type LastingState, linksOf, nameOfCell, type StateCell, stateOf } from './cells.ts'

const WRITE_INTERVAL_MS = 200
const WRITES_IN_FLIGHT_MAX = 12
/** In an idle cell, the first leader gets no write for this long. A successor gets them at once, to show when it serves. */
const IDLE_MS = 5000
/** A run ends when one leader has committed for longer than `initLimit`, after which the last timer of the election has fired. */
const STABLE_MS = 25_000
/** A pause of this length, plus 30 syncs and round trips, counts as endless. */
const ENDLESS_MS = 60_000
/** Links slow down in steps of this size, because a sudden delay looks like a failed leader. */
const ROUND_TRIP_STEP_MS = 100

export interface StateCellOptions {
  /** By default a plain majority with default timeouts. */
  readonly settings?: ScheduleSettings
  /** Receives the lines of a transcript. */
  readonly print?: (line: string) => void
}

/** Returns the longest pause in milliseconds, or Infinity if the ensemble does not serve in the end. Throws if an invariant breaks. */
export function runStateCell(cell: StateCell, options: StateCellOptions = {}): number {
  return Math.max(...(cell.earlier?.durationsMs ?? [0]).map((earlierMs) => new StateCellRun(cell, options).run(earlierMs)))
}

class StateCellRun {
  private readonly cell: StateCell
  private readonly ensemble: ConsensusEnsemble
  private readonly random: SeededRandom
  private readonly portOpeners = new Map<number, () => void>()
  private state: LastingState
  private idleUntilMs = Number.POSITIVE_INFINITY
  private firstEpoch = Number.POSITIVE_INFINITY

  constructor(cell: StateCell, { settings, print }: StateCellOptions) {
    const count = cell.state.defects.length
    this.cell = cell
    this.random = new SeededRandom(hashOf(nameOfCell(cell)))
    this.ensemble = new ConsensusEnsemble(settings ?? steadySettings(count), new SeededRandom(this.random.next32()), print)
    this.state = stateOf(count, {})
  }

  run(earlierMs: number): number {
    const { cell, ensemble, random } = this
    const { earlier, state } = cell
    this.boot()
    this.slowDownLinks()
    // Even an idle ensemble has written once. Otherwise its leader's vote, which names the start of the epoch, would beat all others.
    if (cell.isIdle) ensemble.leader?.act(({ leading }) => leading?.propose())
    else this.idleUntilMs = 0
    this.keepWriting()
    ensemble.run(1000 + cell.roundTripMs + random.below(1000))
    check(ensemble.leader?.id === cell.leaderId, 'lasting states', 'the planned leader must serve before the faults')
    this.firstEpoch = ensemble.leader.disk.currentEpoch
    for (const server of ensemble.servers) server.diskDelayMs = this.shareOf(cell.syncMs)
    if (earlier !== undefined) {
      this.enter(earlier, earlierMs)
      ensemble.run(earlierMs)
    }
    this.idleUntilMs = Math.min(this.idleUntilMs, ensemble.world.nowMs + IDLE_MS)
    this.enter(state, Number.POSITIVE_INFINITY)
    return this.longestPauseMs()
  }

  /** Starts all servers with data. The planned leader has the longest log. */
  private boot(): void {
    const { ensemble, random } = this
    const first = ensemble.transactions.make(EMPTY_HISTORY, epochStart(1) + 1)
    const second = ensemble.transactions.make(first, first.zxid + 1)
    for (const server of ensemble.servers) {
      const log = server.id === this.cell.leaderId ? [first, second] : [first]
      Object.assign(server.disk, { acceptedEpoch: 1, currentEpoch: 1, log })
      server.diskDelayMs = 1
      ensemble.world.after(random.next() * 50, () => server.start())
    }
    ensemble.run(1000)
  }

  private slowDownLinks(): void {
    const { cell, ensemble } = this
    const delays = linksOf(ensemble.servers.length).map((link) => ({ link, delayMs: this.shareOf(cell.roundTripMs / 2) }))
    const stepCount = Math.ceil(cell.roundTripMs / ROUND_TRIP_STEP_MS)
    for (let step = 1; step <= stepCount; step++) {
      for (const { link, delayMs } of delays)
        ensemble.network.delay(hostNameOfServer(link[0]), hostNameOfServer(link[1]), (delayMs * step) / stepCount)
      ensemble.run(ROUND_TRIP_STEP_MS * 2)
    }
  }

  private shareOf(durationMs: number): number {
    return durationMs * (0.9 + 0.1 * this.random.next())
  }

  private keepWriting(): void {
    const { world, servers } = this.ensemble
    world.after(WRITE_INTERVAL_MS, () => this.keepWriting())
    for (const server of servers) {
      if (!server.acceptsWrites || (world.nowMs < this.idleUntilMs && server.disk.currentEpoch <= this.firstEpoch)) continue
      server.act(({ leading }) => {
        if (leading?.acceptsWrites && leading.leader.lastProposed - leading.leader.lastCommitted < WRITES_IN_FLIGHT_MAX)
          leading.propose()
      })
    }
  }

  /** Changes only what differs from the present state. */
  private enter(next: LastingState, durationMs: number): void {
    const { network, servers, world, trace } = this.ensemble
    trace?.(`STATE ${next === this.cell.state ? 'is final' : 'begins'}`)
    for (const [from, to] of linksOf(servers.length))
      network[isCut(next, from, to) ? 'cut' : 'mend'](hostNameOfServer(from), hostNameOfServer(to))
    for (const server of servers) {
      const was = this.state.defects[server.id - 1]
      const defect = next.defects[server.id - 1]
      if (defect === was) continue
      this.portOpeners.get(server.id)?.()
      if (was === 'dead') server.start()
      if (defect === 'dead') server.crash()
      // A disk call fixes its end when it begins, so a disk that hangs in both states must hang for good from the first one.
      else if (defect === 'hung')
        server.diskBusyUntilMs = this.cell.state.defects[server.id - 1] === 'hung' ? Number.MAX_VALUE : world.nowMs + durationMs
      else if (defect !== 'none' && defect !== undefined)
        this.portOpeners.set(server.id, network.block(server.machine.address, QUORUM_PORT, defect))
    }
    this.state = next
  }

  private longestPauseMs(): number {
    const { cell, ensemble } = this
    const { world } = ensemble
    const endlessMs = ENDLESS_MS + 30 * (cell.roundTripMs + cell.syncMs)
    const endMs = world.nowMs + 3 * endlessMs
    let longestMs = 0
    let committedAtMs = world.nowMs
    let epoch = { number: 0, sinceMs: 0 }
    // If the first leader outlasts the idle time, nobody has waited so far. A hung disk, for example, shows only with the first write.
    if (cell.isIdle)
      world.after(IDLE_MS, () => {
        if (ensemble.leader?.disk.currentEpoch === this.firstEpoch) committedAtMs = world.nowMs
      })
    ensemble.onEvent = (event, { disk }) => {
      if (event !== 'commits') return
      longestMs = Math.max(longestMs, world.nowMs - committedAtMs)
      committedAtMs = world.nowMs
      if (disk.currentEpoch !== epoch.number) epoch = { number: disk.currentEpoch, sinceMs: world.nowMs }
    }
    while (epoch.number === 0 || committedAtMs - epoch.sinceMs < STABLE_MS) {
      if (world.nowMs - committedAtMs > endlessMs) return Number.POSITIVE_INFINITY
      // Leaders keep changing, but each commits.
      if (world.nowMs > endMs) return Math.max(longestMs, world.nowMs - committedAtMs)
      ensemble.run(1000)
    }
    return longestMs
  }
}
