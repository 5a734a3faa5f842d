// The liveness check: a quorum of running, connected voters must serve within five seconds, whatever is wrong with the others.

import type { Fault, Scenario } from '../scenario/scenario.ts'
import type { ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import { isQuorum } from './quorum.ts'
import { Violation } from './violation.ts'

const SERVICE_LIMIT_MS = 5000
const LOOK_INTERVAL_MS = 100

/**
 * The faults for which the state of the machines and the network shows which servers are affected. Any other fault suspends the
 * check.
 */
const VISIBLE_FAULTS: ReadonlySet<Fault['kind']> = new Set([
  'crash',
  'kill',
  'depose',
  'move-leader',
  'pause',
  'partition',
  'isolate',
  'cut',
  'blocked-port',
  'forgotten-links',
  'no-name-server',
] as const)

/** After these faults, servers may rightly wait for an operator or for other members. */
const DISK_CHANGES = /^(empty|older|foreign|strayed|copied)-disk$|-logs$|^restore$/

export class ServiceWatch {
  private readonly network: VirtualNetwork
  private readonly scenario: Scenario
  private readonly voters: readonly ServerNode[]
  private readonly hidden = new Set<Fault>()
  /** The last time at which a quorum served, or a fault began or ended. */
  private sinceMs = 0

  constructor(network: VirtualNetwork, nodes: readonly ServerNode[], scenario: Scenario) {
    this.network = network
    this.scenario = scenario
    this.voters = nodes.slice(0, scenario.voterCount)
  }

  start(): void {
    const { voterCount, isReconfigEnabled, traits, faults } = this.scenario
    if (voterCount === 1 || isReconfigEnabled || traits.growsAtMs !== null) return
    if (!faults.some(({ kind }) => DISK_CHANGES.test(kind))) this.look()
  }

  faultBegun(fault: Fault): void {
    if (!VISIBLE_FAULTS.has(fault.kind)) this.hidden.add(fault)
    this.sinceMs = this.network.world.nowMs
  }

  faultEnded(fault: Fault): void {
    this.hidden.delete(fault)
    this.sinceMs = this.network.world.nowMs
  }

  private look(): void {
    const { world } = this.network
    if (this.hidden.size > 0 || this.voters.some((node) => this.leadsQuorum(node))) this.sinceMs = world.nowMs
    const healthy = world.nowMs - this.sinceMs > SERVICE_LIMIT_MS ? this.healthyQuorum([], this.voters) : null
    if (healthy === null) {
      world.after(LOOK_INTERVAL_MS, () => this.look())
      return
    }
    const names = healthy.map(({ machine }) => machine.name).join(', ')
    world.fail(new Violation('a healthy quorum serves', `${names} have had no leader for ${SERVICE_LIMIT_MS} ms`))
  }

  private leadsQuorum(leader: ServerNode): boolean {
    if (leader.server?.mode !== 'leader' || !this.isHealthy(leader)) return false
    const followers = this.voters.filter((node) => node.server?.mode === 'follower' && !node.machine.isHeldUp)
    return this.isQuorum([leader, ...followers.filter((node) => this.areLinked(node, leader))])
  }

  /** Extends `chosen` with some of `others` to a healthy, fully connected quorum; null if there is none. */
  private healthyQuorum(chosen: readonly ServerNode[], [next, ...others]: readonly ServerNode[]): readonly ServerNode[] | null {
    if (this.isQuorum(chosen)) return chosen
    if (next === undefined) return null
    const fits = this.isHealthy(next) && chosen.every((node) => this.areLinked(node, next))
    return (fits ? this.healthyQuorum([...chosen, next], others) : null) ?? this.healthyQuorum(chosen, others)
  }

  /** A server that exited by itself counts as healthy, because the fault that caused the exit is over. */
  private isHealthy({ machine, ending }: ServerNode): boolean {
    return (machine.isUp || ending !== null) && !machine.isHeldUp && !this.network.hasBlockedPort(machine.address)
  }

  private areLinked({ machine: one }: ServerNode, { machine: other }: ServerNode): boolean {
    return !this.network.isCut(one.address, other.address) && !this.network.isCut(other.address, one.address)
  }

  private isQuorum(nodes: readonly ServerNode[]): boolean {
    return isQuorum(new Set(nodes.map(({ id }) => id)), this.scenario.voterCount, this.scenario.traits.hierarchy)
  }
}
