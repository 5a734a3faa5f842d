// Connects the oracles for service and for sessions to a run.

import type { ClientGuarantees } from '../invariants/client-guarantees.ts'
import type { EnsembleConditions } from '../oracles/service-expectation.ts'
import { SessionOracle, type SessionSurvivalReport } from '../oracles/sessions.ts'
import { type AcknowledgedWrite, WriteAvailabilityOracle, type WriteAvailabilityReport } from '../oracles/write-availability.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { SessionHolder } from '../workload/session-holder.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { Ensemble } from './ensemble.ts'
import { FaultConditionTracker } from './fault-conditions.ts'

export type AvailabilityReport = WriteAvailabilityReport & SessionSurvivalReport

export interface AvailabilityDeps {
  readonly network: VirtualNetwork
  readonly ensemble: Ensemble
  readonly scenario: Scenario
  /** Null for the neighbour, whose history no invariant follows. */
  readonly promises: ClientGuarantees | null
  readonly recordEvent: (who: string, what: string) => void
}

export class AvailabilityOracles {
  readonly conditions: FaultConditionTracker
  readonly service: WriteAvailabilityOracle
  readonly holders: readonly SessionHolder[]
  /** The end of the period that the oracles check. Lasting faults stay at least until then. */
  readonly untilMs: number
  /** Null unless the oracles have checked the run up to `untilMs`. */
  report: AvailabilityReport | null = null
  private readonly deps: AvailabilityDeps
  private sessions: SessionOracle | null = null

  constructor(deps: AvailabilityDeps) {
    const { network, ensemble, scenario, recordEvent } = deps
    this.deps = deps
    this.untilMs = scenario.calmMs + (scenario.judgedMs ?? 0)
    this.conditions = new FaultConditionTracker(network, ensemble.nodes, scenario)
    const onWritten = (write: AcknowledgedWrite): void => {
      this.conditions.written(write)
      deps.promises?.acknowledged.set(write.data, write.zxid)
      deps.promises?.mustLast(write)
    }
    this.service = new WriteAvailabilityOracle({
      network,
      conditions: () => this.conditions.read(),
      onWritten,
      recordEvent,
      ...(ensemble.name !== 'main' && { subject: ensemble.name }),
    })
    this.holders = (scenario.holders ?? []).map((plan, index) => new SessionHolder(network, ensemble, index, plan))
  }

  /** Starts the oracles, if the scenario has them. */
  start(): void {
    const { network, ensemble, scenario } = this.deps
    const { world } = network
    if (scenario.judgedMs === undefined) return
    const { service, holders } = this
    const conditions = (): EnsembleConditions => this.conditions.read()
    const sessions = new SessionOracle({ network, connectString: ensemble.connectString, holders, service, conditions })
    const fromMs = scenario.traits.growsAtMs ?? scenario.settings?.initializesAtMs ?? 0
    world.after(fromMs, () => service.start())
    if (holders.length > 0) world.after(fromMs, () => sessions.start())
    this.sessions = sessions
  }

  /** Call it at `untilMs`. */
  stop(): void {
    const { service, sessions } = this
    if (sessions === null) return
    service.stop()
    this.report = { ...service.report, ...sessions.stop() }
  }
}
