// The input of the oracle for service: what the plan has done to machines, disks and links, and what clients have been told.

import type { DiskOrigin } from '../invariants/disk-replacement-tracker.ts'
import type { EnsembleConditions, MemberConditions, VoterList } from '../oracles/service-expectation.ts'
import type { AcknowledgedWrite } from '../oracles/write-availability.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { type ServerNode, serverAddress } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'

/**
 * The number of disk syncs per operation, from "Slow disks" in data.md. `failover` adds up two pending syncs, the failover itself, and
 * a client's session resumption and write.
 */
const SYNCS = { failover: 2 + 4 + 2, clusterId: 4, reconfiguration: 7 + 5, truncation: 24 }
/** The number of file system calls per disk sync when a server stores an epoch. */
const CALLS_PER_SYNC = 8
/** A server has resolved its peers' names this long after its start. */
const RESOLVED_MS = 300
/** The longest pause of a member that cannot store its leader's snapshot, from "Elections" in guarantee-limits.md. */
const FULL_DISK_PAUSE_TICKS = 5

export class FaultConditionTracker {
  private readonly network: VirtualNetwork
  private readonly nodes: readonly ServerNode[]
  private readonly scenario: Scenario
  private readonly storageLimits = new Set<{ readonly server: number; readonly stores: 'epoch' | 'nothing' }>()
  /** Maps each member that may have exited for a storage failure to the start time of the affected process. */
  private readonly mayExit = new Map<number, number>()
  private readonly diskChanges = new Map<number, { readonly origin: DiskOrigin; readonly atMs: number }>()
  /** For each member, the send time of the last client write that it acknowledged. */
  private readonly writtenMs = new Map<number, number>()
  private lists: VoterList[]
  private reconfiguredMs = 0
  /** When the last acknowledged write was sent. */
  private servedMs = -1

  constructor(network: VirtualNetwork, nodes: readonly ServerNode[], scenario: Scenario) {
    this.network = network
    this.nodes = nodes
    this.scenario = scenario
    this.lists = [{ voters: nodes.slice(0, scenario.voterCount).map(({ id }) => id) }]
  }

  /** Records that the server is only guaranteed to store its epoch, or nothing at all. Returns a function that lifts the limit. */
  limitStorage({ id: server }: ServerNode, stores: 'epoch' | 'nothing'): () => void {
    const limit = { server, stores }
    this.storageLimits.add(limit)
    return () => this.storageLimits.delete(limit)
  }

  diskChanged({ id }: ServerNode, origin: DiskOrigin): void {
    this.diskChanges.set(id, { origin, atMs: this.network.world.nowMs })
  }

  /** Records a reconfiguration request. Returns a callback that takes the acknowledging member's id, or null if the request is refused. */
  reconfiguring(voters: readonly number[]): (server: number | null) => void {
    const list = { voters }
    this.lists.push(list)
    return (server) => {
      const index = this.lists.indexOf(list)
      if (server === null) {
        this.lists = this.lists.filter((each) => each !== list)
        return
      }
      // Use 0 (no server) if the acknowledging member is leaving, because it does not store the new member list.
      const supersededAt = voters.includes(server) ? server : 0
      this.lists = this.lists.map((each, at) => (at < index ? { ...each, supersededAt } : each))
      this.reconfiguredMs = this.network.world.nowMs
    }
  }

  written({ server, sentMs }: AcknowledgedWrite): void {
    this.writtenMs.set(server, sentMs)
    this.servedMs = Math.max(this.servedMs, sentMs)
    // Drop superseded voter lists: a later write proves that a quorum of the new list has stored that list.
    if (sentMs > this.reconfiguredMs) this.lists = this.lists.filter(({ supersededAt }) => supersededAt === undefined)
  }

  read(): EnsembleConditions {
    const { traits, settings = {} } = this.scenario
    const { linkBytesPerMs } = settings
    return {
      members: this.nodes.map((node) => this.conditionsOf(node)),
      roundTripMs: (one, other) => (one === other ? 0 : this.delayMs(one, other) + this.delayMs(other, one)),
      lists: this.lists,
      hierarchy: traits.hierarchy,
      tickMs: traits.tickMs,
      syncCount: this.syncCount(),
      transferMs: linkBytesPerMs === undefined ? 0 : this.largeBytes() / linkBytesPerMs,
    }
  }

  private largeBytes(): number {
    return this.scenario.clients.flat().reduce((sum, operation) => sum + ('bytes' in operation ? operation.bytes : 0), 0)
  }

  private syncCount(): number {
    // Allow for a log truncation if a running member has stopped serving, because it may have proposals that the others lack.
    const isOut = ({ id, machine }: ServerNode): boolean =>
      machine.isUp && (this.writtenMs.get(id) ?? 0) < this.servedMs - this.scenario.traits.tickMs
    return (
      SYNCS.failover +
      (this.servedMs < 0 ? SYNCS.clusterId : 0) +
      (this.lists.length > 1 ? SYNCS.reconfiguration : 0) +
      (this.nodes.some(isOut) ? SYNCS.truncation : 0)
    )
  }

  private delayMs(from: number, to: number): number {
    const link = [serverAddress(from), serverAddress(to)] as const
    return this.network.isCut(...link)
      ? Number.POSITIVE_INFINITY
      : this.network.extraMs(...link) + (this.nodes[to - 1]?.machine.stallMs ?? 0)
  }

  private conditionsOf(node: ServerNode): MemberConditions {
    const { id, machine, disk, startedMs } = node
    const { network } = this
    const limits = [...this.storageLimits].filter(({ server }) => server === id).map(({ stores }) => stores)
    if (limits.length > 0) this.mayExit.set(id, startedMs)
    const stores = limits.includes('nothing') || (machine.isUp && node.isStopping) ? 'nothing' : (limits[0] ?? 'data')
    return {
      id,
      isRunning: machine.isUp ? !machine.isFrozen : this.shouldRun(node, stores),
      absenceMs: stores === 'epoch' ? this.absenceMsOf(node) : 0,
      isAddressable: network.isAddressable(machine.address) && startedMs + RESOLVED_MS <= network.namelessSinceMs,
      stores,
      syncMs: disk.isHung
        ? Number.POSITIVE_INFINITY
        : disk.pace.syncMaxMs + CALLS_PER_SYNC * disk.pace.callMaxMs + machine.stallMs,
      disk: this.diskOf(node),
    }
  }

  private absenceMsOf({ machine }: ServerNode): number {
    const { traits, settings } = this.scenario
    return machine.isUp ? FULL_DISK_PAUSE_TICKS * traits.tickMs : (settings?.restartMs ?? 0)
  }

  /** Whether the process has exited although no injected fault explains it. Such a server is still expected to serve. */
  private shouldRun({ id, exitError, isOutsider, startedMs }: ServerNode, stores: MemberConditions['stores']): boolean {
    if (exitError === null || isOutsider) return false
    return this.mayExit.get(id) !== startedMs || (stores === 'epoch' && this.scenario.settings?.restartMs !== undefined)
  }

  private diskOf({ id, startedMs }: ServerNode): MemberConditions['disk'] {
    const { origin, atMs } = this.diskChanges.get(id) ?? { origin: 'empty', atMs: 0 }
    // A corrupted disk needs an acknowledged write since the latest restart, because corruption can go unnoticed until startup.
    if ((this.writtenMs.get(id) ?? -1) >= Math.max(atMs, origin === 'damaged' ? startedMs : 0)) return 'own'
    return origin === 'foreign' ? 'foreign' : 'new'
  }
}
