// A scenario of the simulator, with all its invariants. The run suspends itself whenever it reaches the time that the page allows.

import { type Machine, type RunContext, type Scenario, type SimulationOutcome, simulate } from '@tskeeper/simulator'
import { PlaygroundRun } from './playground-run.ts'

export class SimulatorRun extends PlaygroundRun {
  readonly clientMachines: readonly Machine[]
  /** Null until the run has passed or failed. */
  outcome: SimulationOutcome | null = null
  private mayRun: (nextMs: number) => boolean = () => false
  private resume: () => void = () => {}
  private onSuspended: () => void = () => {}
  /** The simulator's clock stays at its last event while it is suspended. This is the time that the page has asked for. */
  private limitMs = 0

  private constructor({ network, nodes, clients, transcript }: RunContext) {
    super(network, nodes, transcript)
    this.clientMachines = clients
    this.world.hold = (nextMs) => {
      for (const member of this.members) member.update()
      if (this.mayRun(nextMs)) return null
      this.onSuspended()
      return new Promise((resolve) => (this.resume = resolve))
    }
  }

  /** Rejects if the simulator cannot set up the scenario. Only one such run may be open at a time. */
  static open(scenario: Scenario): Promise<SimulatorRun> {
    return new Promise((resolve, reject) => {
      let run: SimulatorRun
      const onStart = (deps: RunContext): void => {
        run = new SimulatorRun(deps)
        run.onSuspended = () => resolve(run)
      }
      simulate(scenario, { isTranscriptKept: true, onStart }).then((outcome) => {
        run.outcome = outcome
        run.onSuspended()
      }, reject)
    })
  }

  override get nowMs(): number {
    return this.isOver ? this.world.nowMs : Math.max(this.limitMs, this.world.nowMs)
  }

  get isOver(): boolean {
    return this.outcome !== null
  }

  async advance(untilMs: number, isDone: () => boolean = () => false): Promise<void> {
    if (this.isOver) return
    this.mayRun = (nextMs) => {
      if (isDone()) return false
      if (nextMs > untilMs) this.limitMs = untilMs
      return nextMs <= untilMs
    }
    await new Promise<void>((resolve) => {
      this.onSuspended = resolve
      this.resume()
    })
  }

  /** Aborts the run and waits for its end, because only then does the simulator restore the server limits that it changed. */
  async close(): Promise<void> {
    this.world.fail(new Error('the run was abandoned'))
    await this.advance(Number.POSITIVE_INFINITY)
  }
}
