// The liveness check: a quorum of running, connected voters must serve within five seconds, whatever is wrong with the others.

import { Op } from '@tskeeper/protocol/server'
import { INIT_LIMIT, SYNC_LIMIT } from '../scenario/base-settings.ts'
import type { Fault, Scenario } from '../scenario/scenario.ts'
import type { ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { Invariants } from './invariants.ts'
import { isQuorum, subsetsOf } from './quorum.ts'
import { voterIdsInReconfig } from './transaction.ts'
import { Violation } from './violation.ts'

const SERVICE_LIMIT_MS = 5000
const RESOLVED_MS = 300
const CHECK_INTERVAL_MS = 100

/** The fault kinds whose affected servers can be identified from machine and network state. Any other fault suspends the liveness check. */
const VISIBLE_FAULTS: ReadonlySet<Fault['kind']> = new Set([
  'crash',
  'kill',
  'depose',
  'move-leader',
  'pause',
  'hang',
  'stop',
  'relocate',
  'reconfigure',
  'empty-disk',
  'copied-disk',
  'damage',
  'lost-logs',
  'deleted-files',
  'partition',
  'isolate',
  'cut',
  'blocked-port',
  'forgotten-links',
  'no-name-server',
  'failing-config',
] as const)

export class LivenessMonitor {
  /** The longest time for which a healthy quorum has had no leader. */
  longestOutageMs = 0
  private readonly network: VirtualNetwork
  private readonly scenario: Scenario
  private readonly invariants: Invariants
  private readonly voters: readonly ServerNode[]
  private readonly hidden = new Set<Fault>()
  /** The start of the current outage: the last time that a quorum served, no quorum was required to serve, or a fault began or ended. */
  private sinceMs = 0
  /** Since when each leader has been unable to hear a quorum. */
  private readonly aloneSinceMs = new Map<ServerNode, number>()

  constructor(network: VirtualNetwork, nodes: readonly ServerNode[], scenario: Scenario, invariants: Invariants) {
    this.network = network
    this.scenario = scenario
    this.invariants = invariants
    this.voters = nodes.slice(0, scenario.voterCount)
  }

  start(): void {
    const { voterCount, traits, settings } = this.scenario
    this.sinceMs = traits.growsAtMs ?? settings?.initializesAtMs ?? 0
    if (voterCount > 1) this.network.world.after(this.sinceMs, () => this.look())
  }

  /** The sets of voters that must serve if they are healthy, the smallest first. */
  quorums(): ServerNode[][] {
    return this.subsets().filter((nodes) => this.mustServe(nodes))
  }

  /** Whether these voters must serve: they form a quorum, and no documented rule makes them wait for other members or an operator. */
  mustServe(nodes: readonly ServerNode[]): boolean {
    const { disks } = this.invariants
    if (nodes.some(({ machine }) => disks.isForeign(machine.name))) return false
    const old = nodes.filter(({ machine }) => !disks.isNew(machine.name) && !disks.unproven.has(machine.name))
    if (old.some(({ id }) => id === this.scenario.settings?.favouredServer)) return true
    // Count servers with new disks only if all voters are present (rules `new-disk-waits` and `new-disk-supports-best`).
    const counted = nodes.length === this.voters.length ? nodes : old
    return this.configurations(nodes).every((voterIds) => this.isQuorum(counted, voterIds))
  }

  /** Whether these servers run and reach each other. */
  areHealthy(nodes: readonly ServerNode[]): boolean {
    return nodes.every((node) => this.isHealthy(node) && nodes.every((other) => node === other || this.areLinked(node, other)))
  }

  faultBegun(fault: Fault): void {
    if ('client' in fault || 'holder' in fault || 'neighbour' in fault) return
    if (!VISIBLE_FAULTS.has(fault.kind)) this.hidden.add(fault)
    this.sinceMs = this.network.world.nowMs
  }

  faultEnded(fault: Fault): void {
    if ('client' in fault || 'holder' in fault || 'neighbour' in fault) return
    this.hidden.delete(fault)
    this.aloneSinceMs.clear()
    this.sinceMs = this.network.world.nowMs
  }

  private look(): void {
    const { world } = this.network
    const isSlow = this.scenario.settings?.isFailoverSlow === true
    const isExcused = isSlow || this.hidden.size > 0 || this.voters.some((node) => this.leadsQuorum(node))
    // Require a real quorum, because a server that depends on its quorum oracle may wait for `initLimit`.
    const isDue = (nodes: ServerNode[]): boolean => this.isQuorum(nodes) && this.areHealthy(nodes) && this.mustServe(nodes)
    const healthy = isExcused ? undefined : this.subsets().find(isDue)
    if (healthy === undefined) this.sinceMs = world.nowMs
    else if (world.nowMs - this.sinceMs > SERVICE_LIMIT_MS) {
      const names = healthy.map(({ machine }) => machine.name).join(', ')
      world.fail(new Violation('a healthy quorum serves', `${names} have had no leader for ${SERVICE_LIMIT_MS} ms`))
    }
    this.longestOutageMs = Math.max(this.longestOutageMs, world.nowMs - this.sinceMs)
    for (const node of this.voters) this.checkResignation(node)
    world.after(CHECK_INTERVAL_MS, () => this.look())
  }

  private checkResignation(leader: ServerNode): void {
    const { network, aloneSinceMs } = this
    const { nowMs } = network.world
    const { traits, settings = {} } = this.scenario
    const isHeard = ({ machine }: ServerNode): boolean => machine.isUp && !network.isCut(machine.address, leader.machine.address)
    const isLeading = leader.server?.mode === 'leader' && !leader.machine.isHeldUp && !this.isQuorumAlone(leader)
    if (!isLeading || this.hidden.size > 0 || this.isQuorum(this.voters.filter(isHeard))) aloneSinceMs.delete(leader)
    else if (!aloneSinceMs.has(leader)) aloneSinceMs.set(leader, nowMs)
    // The limit includes `initLimit`, because a leader counts a joining follower for that long.
    const limitMs = (INIT_LIMIT + (settings.syncLimit ?? SYNC_LIMIT) + 2) * traits.tickMs
    if (nowMs - (aloneSinceMs.get(leader) ?? nowMs) > limitMs)
      network.world.fail(
        new Violation('a lone leader resigns', `${leader.machine.name} has led without a quorum for ${limitMs} ms`),
      )
  }

  private leadsQuorum(leader: ServerNode): boolean {
    if (leader.server?.mode !== 'leader' || leader.machine.isHeldUp) return false
    if (this.isQuorumAlone(leader)) return true
    if (this.network.hasBlockedPort(leader.machine.address)) return this.isQuorum([leader])
    const followers = this.voters.filter((node) => node.server?.mode === 'follower' && !node.machine.isHeldUp)
    return this.isQuorum([leader, ...followers.filter((node) => this.areLinked(node, leader))])
  }

  /** Whether the server is a quorum by itself: the quorum oracle favours it, or it is the only voter left. */
  private isQuorumAlone(node: ServerNode): boolean {
    if (node.id === this.scenario.settings?.favouredServer) return true
    return node.view?.ensemble?.membership.members.size === 1 && this.mustServe([node])
  }

  private subsets(): ServerNode[][] {
    const subsets = subsetsOf(this.voters.map(({ id }) => id)).sort((a, b) => a.size - b.size)
    return subsets.map((ids) => this.voters.filter(({ id }) => ids.has(id)))
  }

  /**
   * The voters of each configuration in which these servers may need a quorum: from the oldest that one of them still uses, to the
   * last one proposed.
   */
  private configurations(nodes: readonly ServerNode[]): number[][] {
    const initial = { zxid: 0, voterIds: this.voters.map(({ id }) => id) }
    if (!this.scenario.isReconfigEnabled) return [initial.voterIds]
    const changes = [...this.invariants.history.transactions.values()].filter(({ type }) => type === Op.reconfig)
    const versions = nodes.map(({ view }) => view?.ensemble?.membership.version ?? 0)
    const oldest = changes.findLast(({ zxid, isCommitted }) => isCommitted && zxid <= Math.min(...versions))?.zxid ?? 0
    const proposed = changes.map((change) => ({ zxid: change.zxid, voterIds: voterIdsInReconfig(change) }))
    return [initial, ...proposed].filter(({ zxid }) => zxid >= oldest).map(({ voterIds }) => voterIds)
  }

  /** A server that exited by itself counts as healthy, because it should still be running, unless its disk failed or it was removed. */
  private isHealthy({ machine, exitError, isOutsider, startedMs }: ServerNode): boolean {
    if (
      !machine.isUp &&
      (exitError === null || isOutsider || /EIO|ENOSPC|full|EADDRINUSE/.test(`${exitError.message} ${String(exitError.cause)}`))
    )
      return false
    // A server remembers only the addresses that it has resolved since its start.
    if (startedMs + RESOLVED_MS > this.network.namelessSinceMs || this.network.isNameStale(machine.address)) return false
    return !machine.isHeldUp && !this.network.hasBlockedPort(machine.address)
  }

  private areLinked({ machine: one }: ServerNode, { machine: other }: ServerNode): boolean {
    return !this.network.isCut(one.address, other.address) && !this.network.isCut(other.address, one.address)
  }

  private isQuorum(nodes: readonly ServerNode[], voterIds = this.voters.map(({ id }) => id)): boolean {
    const ids = nodes.map(({ id }) => id).filter((id) => voterIds.includes(id))
    return isQuorum(new Set(ids), voterIds.length, this.scenario.traits.hierarchy)
  }
}
