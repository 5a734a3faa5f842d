// A scenario while the generator's features add to it, and the random helpers that they share.

import { LEADERLESS_TIMEOUT_MS, SeededRandom } from '@tskeeper/core'
import { type BaseSettings, DEFAULT_BASE_SETTINGS, INIT_LIMIT, SYNC_LIMIT } from './base-settings.ts'
import {
  FAULT_TRIGGER_EVENTS,
  type Fault,
  type FaultTrigger,
  faultEndMs,
  type Operation,
  type OptionalScenarioSettings,
  type Scenario,
} from './scenario.ts'

/** An optional setting, fault or workload. `rate` is its probability in a scenario with an average number of features. */
export type ScenarioFeature = readonly [rate: number, add: (draft: ScenarioDraft) => void]
export type ScenarioFeatures = Readonly<Record<string, ScenarioFeature>>

export type FaultTiming = Pick<Fault, 'atMs' | 'durationMs' | 'aim' | 'target'>
type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/** The default of `leader.silenceLimitMs`. */
const SILENCE_LIMIT_MS = 900
/** The longest server timeout that a fault's duration may aim at, because simulating more time costs CPU. */
const DEADLINE_MS_MAX = 10_000
/** An election and a synchronisation usually follow a fault within this time. */
const AFTERMATH_MS = 500

export class ScenarioDraft {
  readonly scenario: Mutable<Scenario>
  readonly traits: Mutable<BaseSettings> = { ...DEFAULT_BASE_SETTINGS }
  readonly settings: Mutable<OptionalScenarioSettings> = { hasSmallLimits: false, isTreeWatched: false }
  readonly faults: Fault[] = []
  /** Faults that only set the scene. No other fault or operation is timed near them. */
  readonly preparations: Fault[] = []
  /** Until `finish`, the `waitMs` of each operation counts from the start of the run. */
  readonly clients: Operation[][] = []
  /** The random stream of the feature that is being added. */
  random: SeededRandom
  /** Faults begin in the `spanMs` after this time, or near an earlier fault. By then most ensembles have a leader. */
  firstMs = 500
  readonly spanMs: number
  /** The fraction of faults that wait for a trigger event, and the fraction that last about as long as a server timeout. */
  aimedShare = 0
  deadlineShare = 0
  /** The fraction of the fault period during which clients send requests. */
  busyShare = 1
  /** Whether a session may ask for a longer timeout when it resumes. */
  mayTimeoutsGrow = false
  /** The number of reconfigurations; null to choose the number at random. */
  changeCount: number | null = null

  constructor(seed: number) {
    this.random = new SeededRandom(seed).fork('draft')
    this.spanMs = this.pick([600, 1500, 3000])
    this.scenario = {
      ...{ seed, voterCount: 3, observerCount: 0, snapCount: 100_000, isSnapshotForced: false, isReconfigEnabled: false },
      ...{ traits: this.traits, settings: this.settings, faults: [], clients: [], idleMs: 0, calmMs: 0 },
      clockRates: [],
    }
  }

  chance(share: number): boolean {
    return this.random.next() < share
  }

  below(limit: number): number {
    return this.random.below(Math.max(1, Math.floor(limit)))
  }

  pick<const T>(choices: readonly T[]): T {
    return this.random.pick(choices)
  }

  /** Between `least` and `most` results of `make`. */
  some<T>(least: number, most: number, make: (index: number) => T): T[] {
    return Array.from({ length: least + this.below(most - least + 1) }, (_, index) => make(index))
  }

  get servers(): number[] {
    return Array.from({ length: this.scenario.voterCount + this.scenario.observerCount }, (_, index) => index + 1)
  }

  get voters(): number[] {
    return this.servers.slice(0, this.scenario.voterCount)
  }

  /** A server other than `excepted`, if there is one. */
  server(...excepted: number[]): number {
    const others = this.servers.filter((id) => !excepted.includes(id))
    return others.length === 0 ? 1 : this.pick(others)
  }

  /** The time at which the faults so far are over. */
  get endMs(): number {
    return Math.max(this.firstMs + this.spanMs, this.scenario.calmMs, ...this.faults.map(faultEndMs))
  }

  /** A time for a fault. Half of them are close to the start or the end of an earlier one. */
  moment(): number {
    if (this.faults.length === 0 || this.chance(0.5)) return this.firstMs + this.below(this.spanMs)
    const { atMs, durationMs } = this.pick(this.faults)
    return Math.max(this.firstMs, atMs + this.pick([0, durationMs]) - 10 + this.below(this.pick([20, 100, 1000])))
  }

  /** A random fault duration: just under or over a server timeout, or else spread exponentially from 20 ms to 1.5 s. */
  duration(): number {
    if (!this.chance(this.deadlineShare)) return Math.floor(20 * 1.06 ** this.below(75))
    const { tickMs, sessionTimeoutMs } = this.traits
    // Aim at multiples of a third of the session timeout: a lease expires after 1/3, a connection after 2/3, and a session after 3/3 or
    // 4/3, counted from the election if there is one.
    const thirds = [1, 2, 3, 4, 5, 6].map((count) => (count * sessionTimeoutMs) / 3)
    const limits = [
      (this.settings.syncLimit ?? SYNC_LIMIT) * tickMs,
      INIT_LIMIT * tickMs,
      SILENCE_LIMIT_MS,
      LEADERLESS_TIMEOUT_MS,
    ]
    return this.around(this.pick([...thirds, ...limits].filter((ms) => ms <= DEADLINE_MS_MAX)))
  }

  /** A random time near the deadline. The spread allows for servers noticing most deadlines only at their next tick. */
  around(deadlineMs: number): number {
    const spreadMs = this.pick([20, Math.min(this.traits.tickMs, deadlineMs), deadlineMs / 3])
    return Math.floor(deadlineMs - spreadMs / 2) + this.below(2 * spreadMs)
  }

  /** Picks a fault's time, duration and target. Some faults wait for a trigger event that an earlier fault may cause. */
  when(): FaultTiming {
    const durationMs = this.duration()
    if (this.faults.length === 0 || !this.chance(this.aimedShare))
      return { atMs: this.moment(), durationMs, ...(this.chance(0.3) && { target: 'leader' }) }
    const cause = this.pick(this.faults)
    const atMs = Math.max(this.firstMs, cause.atMs + this.pick([0, cause.durationMs]))
    return { atMs, durationMs, aim: this.aim(), target: this.pick(['subject', 'subject', 'leader']) }
  }

  aim(events: readonly FaultTrigger['event'][] = FAULT_TRIGGER_EVENTS): FaultTrigger {
    return { event: this.pick(events), withinMs: AFTERMATH_MS, delayMs: this.pick([0, 0, 0, 1, 3]) }
  }

  add(...faults: Fault[]): void {
    this.faults.push(...faults)
  }

  /** Sorted times for operations. They come in pipelined groups, many of them just before, during or just after a fault. */
  workTimes(count: number): number[] {
    const untilMs = this.firstMs + (this.endMs - this.firstMs) * this.busyShare
    const faults = this.faults.filter(({ atMs }) => atMs < untilMs)
    let atMs = 0
    return Array.from({ length: count }, () => {
      if (this.chance(0.3)) return atMs
      const fault = faults.length > 0 && this.chance(0.5) ? this.pick(faults) : null
      if (fault === null) atMs = this.below(untilMs)
      else if (this.chance(0.2)) atMs = fault.atMs + fault.durationMs + this.below(50)
      else atMs = Math.max(0, fault.atMs - 8 + this.below(this.pick([10, 100, fault.durationMs])))
      return atMs
    }).sort((a, b) => a - b)
  }

  finish(): Scenario {
    const faults = [...this.preparations, ...this.faults].sort((a, b) => a.atMs - b.atMs)
    const clockRates = this.servers.map((id) => this.scenario.clockRates[id - 1] ?? 0.995 - 0.002 * id)
    return { ...this.scenario, clockRates, faults, clients: this.clients.map(planOf), calmMs: this.endMs }
  }
}

/** Sorts the operations by time, and makes each `waitMs` relative to the preceding operation. */
function planOf(steps: readonly Operation[]): Operation[] {
  const sorted = steps.toSorted((a, b) => a.waitMs - b.waitMs)
  return sorted.map((step, index) => ({ ...step, waitMs: step.waitMs - (sorted[index - 1]?.waitMs ?? 0) }))
}
