// A second ensemble, with the same ids and ports, which gets its addresses from the same pool. It has its own faults and oracles.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import type { Logger } from '@tskeeper/server'
import { checkEnsembleSeparation } from '../invariants/ensemble-separation.ts'
import { Violation } from '../invariants/violation.ts'
import { DEFAULT_BASE_SETTINGS } from '../scenario/base-settings.ts'
import type { NeighbourFault, NeighbourPlan, RelocationFault, Scenario } from '../scenario/scenario.ts'
import { NamedClients } from '../workload/named-clients.ts'
import { memberLine } from '../workload/reconfig-client.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import type { ServerNode } from '../world/server-node.ts'
import { VirtualNetwork } from '../world/virtual-network.ts'
import { AvailabilityOracles } from './availability-oracles.ts'
import { Ensemble } from './ensemble.ts'

/** Session ids derive from the clock. Real ensembles do not start in the same millisecond, as simulated ones do. */
const CLOCK_OFFSET_MS = -86_400_000
const RETRY_MS = 100

export interface NeighbourDeps {
  /** The network and the servers of the scenario's main ensemble. */
  readonly network: VirtualNetwork
  readonly ensemble: Ensemble
  readonly scenario: Scenario
  readonly loggerOf: (server: string) => Logger
  readonly recordEvent: (who: string, what: string) => void
}

export class Neighbour {
  readonly availability: AvailabilityOracles
  private readonly network: VirtualNetwork
  private readonly ensemble: Ensemble
  private readonly operator: Machine
  private readonly zk: ZooKeeper
  private readonly recordEvent: NeighbourDeps['recordEvent']

  constructor(deps: NeighbourDeps, plan: NeighbourPlan) {
    const { world, pool } = deps.network
    const { recordEvent } = deps
    const scenario = scenarioOf(deps.scenario, plan)
    const network = new VirtualNetwork(world, pool)
    const ensemble = new Ensemble(world, network, scenario, deps.loggerOf, 'neighbour')
    this.network = network
    this.ensemble = ensemble
    this.recordEvent = recordEvent
    this.availability = new AvailabilityOracles({ network, ensemble, scenario, promises: null, recordEvent })
    for (const node of ensemble.nodes) {
      node.machine.wallOffsetMs = CLOCK_OFFSET_MS
      node.onFailure = () => world.fail(new Violation('recovery', `${node.machine.name} exits: ${node.exitError?.message}`))
    }
    pool.areFreeAddressesSilent = plan.areFreeAddressesSilent
    pool.onLease = ({ machine, lease }, previous) =>
      recordEvent(machine.name, `gets the address ${lease}${previous === null ? '' : ` of ${previous.machine.name}`}`)
    checkEnsembleSeparation(network, deps.ensemble, ensemble)
    this.operator = new Machine(world, "neighbour's admin", '10.0.2.1')
    network.addMachine(this.operator)
    this.operator.boot()
    this.zk = new ZooKeeper(ensemble.connectString, {
      runtime: machineClientRuntime(this.operator, network),
      retryWrites: false,
      renewSession: true,
    })
  }

  start(): void {
    for (const node of this.ensemble.nodes) this.network.world.after(0, () => node.start())
    this.operator.after(0, () => void this.zk.connect().catch(() => {}))
    this.availability.start()
    if (this.ensemble.authName !== null) new NamedClients(this.network, this.ensemble).start(this.availability.untilMs)
  }

  /** Returns a function that ends the fault. */
  begin(fault: NeighbourFault): () => void {
    const end = this.apply(fault, this.ensemble.node(fault.neighbour))
    this.availability.service.check()
    return () => {
      end?.()
      this.availability.service.check()
    }
  }

  /** Waits until all members serve again. */
  async recover(untilMs: number): Promise<void> {
    const absent = (): ServerNode | undefined => this.ensemble.nodes.find(({ view }) => view?.ensemble?.phase !== 'broadcast')
    if (!(await this.network.world.runUntil(untilMs, () => absent() === undefined)))
      throw new Violation('recovery', `${absent()?.machine.name} does not serve after the last fault`)
  }

  private apply(fault: NeighbourFault, node: ServerNode): (() => void) | null {
    const { zk } = this
    switch (fault.kind) {
      case 'relocate-neighbour':
        return relocate(this.network, node, fault, () => this.restart(node))
      case 'kill-neighbour':
        node.killProcess()
        return () => this.restart(node)
      case 'elect-neighbour':
        return this.elect(node)
      case 'load-neighbour':
        for (let count = 0; count < fault.writeCount; count++) this.request(() => zk.set('/', ''))
        return null
      case 'reconfigure-neighbour': {
        const line = memberLine(node.id, 'participant', this.ensemble.hostOf(node.id))
        this.request(() => zk.reconfig({ joining: [line] }))
        return null
      }
    }
  }

  private restart(node: ServerNode): void {
    if (node.machine.isUp) return
    this.recordEvent(node.machine.name, 'starts')
    node.start()
  }

  /** Asks for leader transfers until the member leads. Returns a function that gives up. */
  private elect(node: ServerNode): () => void {
    let isOver = false
    const attempt = (): void => {
      if (node.server?.mode === 'leader') this.recordEvent(node.machine.name, 'leads')
      else if (!isOver) {
        if (node.server?.mode === 'follower') node.moveLeader(node.id, () => {})
        this.network.world.after(RETRY_MS, attempt)
      }
    }
    attempt()
    return () => (isOver = true)
  }

  private request(send: () => Promise<unknown>): void {
    this.operator.after(0, () => void send().catch((error: unknown) => isZooKeeperError(error) || this.network.world.fail(error)))
  }
}

/** Begins a `RelocationFault` in either ensemble. Returns a function that ends it. */
export function relocate(network: VirtualNetwork, node: ServerNode, fault: RelocationFault, restart: () => void): () => void {
  node.killProcess()
  const publish = network.pool.release(node.machine, fault)
  if (fault.downMs !== undefined) network.world.after(fault.downMs, restart)
  return () => {
    publish()
    restart()
  }
}

/** The neighbour has the main ensemble's shape, timeouts and oracles, and none of its unusual settings. */
function scenarioOf(main: Scenario, { isReconfigEnabled }: NeighbourPlan): Scenario {
  const { tickMs, sessionTimeoutMs, hasObserverMasters } = main.traits
  const traits = { ...DEFAULT_BASE_SETTINGS, tickMs, sessionTimeoutMs, hasObserverMasters }
  return { ...main, isReconfigEnabled, traits, settings: {}, snapCount: 100_000, isSnapshotForced: false, clients: [] }
}
