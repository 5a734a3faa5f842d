// Decides whether the reason that a server gives for closing a connection is true, from what the simulator has seen of the members
// and of the connection.

import type { Database } from '@tskeeper/core'
import { LEADERLESS_TIMEOUT_MS } from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { databaseOf } from '../probe/state-observer.ts'
import { SYNC_LIMIT } from '../scenario/base-settings.ts'
import { faultEndMs, type Scenario } from '../scenario/scenario.ts'
import type { ServerNode } from '../world/server-node.ts'
import type { World } from '../world/world.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'

/** The fastest clock of a server, compared with virtual time. */
const CLOCK_RATE_MAX = 1.02
/** The default of `jute.maxbuffer`. */
const REQUEST_BYTES_MAX = 0xfffff
/** The minimum time that a server looks for a leader before it enters read-only mode. */
const READ_ONLY_AFTER_MS = 2000
const UNSYNCED_MS = 1000
/** The silence after which a member counts as partitioned, less the heartbeat intervals that may precede the fault. */
const PARTITION_MS = 1700
/** The least time for which a partitioned member looks for a leader. */
const SEARCH_MS = 800
/** The close reasons that a member's settings cause. They are allowed even in a scenario that must keep connections open. */
const CONFIGURED: readonly string[] = ['off', 'unlogged', 'notServing']

/** What the checks know about one client connection. */
export class ObservedConnection {
  readonly node: ServerNode
  readonly openedMs: number
  /** The session of a connection that the server has accepted. Null before that, and in read-only mode. */
  sessionId: bigint | null = null
  timeoutMs = 0
  longestRequestBytes = 0
  /** When the client sent its latest successful request. `leasedMs` is the same for reads and pings only. */
  heardMs: number
  leasedMs: number
  /** When the client last sent anything. */
  sentMs = 0
  closedMs: number = Number.POSITIVE_INFINITY
  hasReason = false
  /** Whether the server has answered a query for write outcomes. */
  hasOutcomes = false

  constructor(node: ServerNode, openedMs: number) {
    this.node = node
    this.openedMs = openedMs
    this.heardMs = openedMs
    this.leasedMs = openedMs
  }
}

class ObservedMemberState {
  isServing = false
  adoptedEpoch = 0
  servedEpoch = 0
  /** The times at which the member lost a leader under which it served. */
  readonly losses: { readonly epoch: number; readonly atMs: number }[] = []
  /** The database with which the member last served. Its memory may lack the transactions up to `loadedZxid`. */
  database: Database | null = null
  loadedZxid = 0
  /** The lowest zxid of any serving member when this one's role last ended. */
  laggingZxid = Number.POSITIVE_INFINITY
}

export class CloseReasonChecker {
  /** Whether the server's files were corrupted. It then cannot truncate them, and gets a snapshot instead. */
  wasCorrupted: (server: string) => boolean = () => false
  private readonly world: World
  private readonly scenario: Scenario
  private readonly history: ZabHistoryMonitor
  private readonly members = new Map<string, ObservedMemberState>()
  /** The last time at which any role ended. */
  private roleEndedMs = Number.NEGATIVE_INFINITY

  constructor(world: World, scenario: Scenario, history: ZabHistoryMonitor) {
    this.world = world
    this.scenario = scenario
    this.history = history
  }

  private member(server: string): ObservedMemberState {
    const member = this.members.get(server) ?? new ObservedMemberState()
    this.members.set(server, member)
    return member
  }

  adopted(server: string, epoch: number): void {
    this.member(server).adoptedEpoch = epoch
  }

  serving(server: string, epoch: number): void {
    const member = this.member(server)
    const database = databaseOf(server)
    if (database !== member.database) member.loadedZxid = this.history.lastCommitted
    member.database = database
    member.isServing = true
    member.servedEpoch = epoch
    member.adoptedEpoch = epoch
  }

  started(server: string): void {
    const member = this.member(server)
    member.isServing = false
    member.database = null
  }

  roleEnded(server: string): void {
    const member = this.member(server)
    this.roleEndedMs = this.world.nowMs
    const serving = [...this.members.values()].filter(({ isServing }) => isServing)
    member.laggingZxid = Math.min(...serving.map(({ database }) => database?.lastTransactionZxid ?? 0))
    if (member.isServing) member.losses.push({ epoch: member.servedEpoch, atMs: this.world.nowMs })
    member.isServing = false
  }

  /** Whether the `reason` that a server gave to `StateObserver.closing` is true, for a connection that it has accepted. */
  isTrue(connection: ObservedConnection, reason: string): boolean {
    const { mustKeepConnections, settings = {} } = this.scenario
    const member = this.member(connection.node.machine.name)
    const hasLostLeader = member.losses.some(({ atMs }) => atMs >= connection.openedMs)
    if (reason === 'replaced' && hasLostLeader && (settings.windowLength ?? settings.freeMemoryBytes) !== undefined) return true
    if (reason === 'backlog') return hasLostLeader && settings.freeMemoryBytes !== undefined && this.isBehind(member)
    if (this.scenario.memoryLimits !== undefined && ['backlog', 'replaced'].includes(reason))
      return hasLostLeader && !member.isServing
    if (mustKeepConnections === true && (!CONFIGURED.includes(reason) || this.scenario.settings === undefined)) return false
    if (reason === 'partitioned') return connection.hasOutcomes && this.mayBePartitioned(member)
    if (reason === 'silent') return this.isSilent(connection)
    if (reason === 'refused') return this.isTooLong(connection) || this.hasLostLease(connection)
    return hasLostLeader && this.isTrueAfterLoss(connection, member, reason)
  }

  private isTrueAfterLoss(connection: ObservedConnection, member: ObservedMemberState, reason: string): boolean {
    const { traits, voterCount, isReconfigEnabled, settings = {} } = this.scenario
    const { id, machine } = connection.node
    const hasLed = this.history.leaderOf(member.servedEpoch) === machine.name
    const mayHaveMaster = traits.hasObserverMasters && (id > voterCount || isReconfigEnabled)
    switch (reason) {
      case 'opening':
      case 'local':
        return traits.areSessionsLocal && member.database?.sessions.has(connection.sessionId ?? 0n) === false
      case 'expiring':
        return this.isEndProposed(connection) || (hasLed && this.isSilent(connection))
      case 'leaderless':
        return this.isLeaderless(connection, member)
      case 'disk':
        return !member.isServing && this.hasPassed(UNSYNCED_MS, member.losses.at(-1)?.atMs ?? 0)
      case 'readOnly':
        return traits.isReadOnlyServed && !member.isServing && this.hasPassed(READ_ONLY_AFTER_MS, member.losses.at(-1)?.atMs ?? 0)
      case 'master':
        return mayHaveMaster && member.adoptedEpoch === member.servedEpoch
      case 'off':
        return id === settings.closingServer
      case 'notServing':
        return settings.isLeaderIdle === true && member.isServing && hasLed
      case 'unlogged':
        return this.mayLackResumptions(member)
      case 'replaced':
        // An observer without a log loads its disk again when it becomes a voter.
        if (isReconfigEnabled && settings.areObserversUnlogged === true) return !member.isServing
        return !member.isServing && (this.mayNeedSnapshot(machine.name) || (mayHaveMaster && this.isAhead(member)))
      default:
        return false
    }
  }

  private hasPassed(durationMs: number, sinceMs: number): boolean {
    return (this.world.nowMs - sinceMs) * CLOCK_RATE_MAX >= durationMs
  }

  private mayBePartitioned({ isServing, losses }: ObservedMemberState): boolean {
    const isLeaderless = !isServing && this.hasPassed(PARTITION_MS, losses.at(-1)?.atMs ?? this.world.nowMs)
    return this.scenario.settings?.isFailoverSlow !== true && (isLeaderless || this.mayHaveSilentLeader(PARTITION_MS))
  }

  /** Whether a role can outlast the limit for silence, and a fault began at least `durationMs` ago. `ClientMoveOracle` is more exact. */
  private mayHaveSilentLeader(durationMs: number): boolean {
    const { faults, traits, settings = {} } = this.scenario
    if (settings.isFailoverSlow === true || ((settings.syncLimit ?? SYNC_LIMIT) + 1) * traits.tickMs < PARTITION_MS) return false
    return faults.some(({ atMs }) => this.hasPassed(durationMs, atMs))
  }

  private isSilent({ timeoutMs, heardMs }: ObservedConnection): boolean {
    return this.hasPassed(timeoutMs, heardMs)
  }

  private isTooLong({ node, longestRequestBytes }: ObservedConnection): boolean {
    return longestRequestBytes > (this.scenario.traits.requestBytesMax?.[node.id - 1] ?? REQUEST_BYTES_MAX)
  }

  /** Whether the session's lease may have been expired for a third of the session timeout. That requires a recent fault or failover. */
  private hasLostLease({ timeoutMs, leasedMs, sentMs }: ObservedConnection): boolean {
    const { nowMs } = this.world
    // If the client was idle for almost the whole timeout, the leader may expire the session before it learns of the new request.
    if (sentMs > leasedMs && this.hasPassed((timeoutMs * 15) / 16, leasedMs)) return true
    // A bandwidth limit is a fault that lasts for the whole run.
    if (this.scenario.settings?.linkBytesPerMs !== undefined) return this.hasPassed(timeoutMs / 3, leasedMs)
    const ends = this.scenario.faults
      .filter(({ atMs }) => atMs <= nowMs)
      .map((fault) => (fault.isLasting === true ? nowMs : faultEndMs(fault)))
    return this.hasPassed(timeoutMs / 3, leasedMs) && !this.hasPassed(3 * timeoutMs, Math.max(this.roleEndedMs, ...ends))
  }

  private isBehind({ isServing, database }: ObservedMemberState): boolean {
    return !isServing && [...this.history.transactions.keys()].some((zxid) => zxid > (database?.lastTransactionZxid ?? 0))
  }

  /** Whether an observer may be ahead of its new master, and so must truncate its log. */
  private isAhead({ database, laggingZxid }: ObservedMemberState): boolean {
    return (database?.lastTransactionZxid ?? 0) > laggingZxid
  }

  private isEndProposed({ sessionId }: ObservedConnection): boolean {
    return [...this.history.transactions.values()].some((one) => one.type === Op.closeSession && one.sessionId === sessionId)
  }

  /** Whether the leaderless timeout has passed since any leader loss in this epoch. A rejoining member serves only after a sync. */
  private isLeaderless({ openedMs }: ObservedConnection, { losses, servedEpoch }: ObservedMemberState): boolean {
    // After a partition, the timeout counts from the leader's last byte.
    const limitMs = this.mayHaveSilentLeader(LEADERLESS_TIMEOUT_MS - 300) ? SEARCH_MS : LEADERLESS_TIMEOUT_MS
    return losses.some(({ epoch, atMs }) => epoch === servedEpoch && atMs >= openedMs && this.hasPassed(limitMs, atMs))
  }

  private mayLackResumptions({ servedEpoch, adoptedEpoch }: ObservedMemberState): boolean {
    // A newly started leader does not know whether the leaders of the epochs that this member missed logged session resumptions.
    if (adoptedEpoch > servedEpoch + 1) return true
    const closing = this.scenario.settings?.closingServer
    // A learner may adopt an epoch before its leader has a quorum.
    const leaders = [servedEpoch, adoptedEpoch].map((epoch) => this.history.leaderOf(epoch))
    return closing !== undefined && leaders.some((leader) => leader === null || leader === `server ${closing}`)
  }

  /** Whether a snapshot sync is justified: it is forced, files are corrupt, or some member has loaded a tree at least as new. */
  private mayNeedSnapshot(name: string): boolean {
    const zxid = this.member(name).database?.lastTransactionZxid ?? 0
    if (this.scenario.isSnapshotForced || this.wasCorrupted(name)) return true
    if ([...this.history.transactions.values()].some((one) => one.restored !== null && one.zxid > zxid)) return true
    return [...this.members].some(
      ([server, other]) => other.database === null || other.database !== databaseOf(server) || other.loadedZxid >= zxid,
    )
  }
}
