// The client side of an ensemble member: its connections with their sessions, watches and unanswered requests. It outlives the member's
// roles, which supply only a `LeaderRoute`. Without one, writes and syncs wait, and reads go on while their session's lease lasts.
// `RetainedConnections` decides which connections stay, and `PartitionDetector` which clients leave early.

import {
  FAILOVER_CLOSE_REASONS,
  type FailoverCloseReason,
  type LeaderTerm,
  PartitionDetector,
  type RetainedConnectionEffects,
  RetainedConnections,
} from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import type { OutputSlot } from '../connections/listener/client-output.ts'
import { answerPingsEarly } from '../requests/out-of-order-pings.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import { ServingStack } from '../serving/serving-stack.ts'
import type { MemberApi } from '../sessions/serving-context.ts'
import type { LeaseGrantor } from '../sessions/session-leases.ts'
import type { LeaderSessionApi } from '../sessions/session-service.ts'
import { ForwardedRequests, type RequestSender } from '../writes/forwarded-requests.ts'
import { applyLogTail } from '../writes/learner-pipeline.ts'
import { type MemberDeps, sessionIdPrefixOf } from './member-deps.ts'

/** The longest time for which a stopping member waits for its clients to close their side. */
const CLOSE_WAIT_MS = 100
const CLOSE_CHECK_MS = 5
/** If a disk operation takes longer, a member without a leader disconnects the client that waits for its reconfig reply. */
const HUNG_CALL_MS = 2500
/** Every reconfig reply waits up to this long for the stored list, because a script may read the configuration files next. */
const STORE_WAIT_MS = 500

/** The route to the leader, which a role supplies while it serves. */
export interface LeaderRoute {
  readonly term: LeaderTerm
  readonly sender: RequestSender
  readonly grantor: LeaseGrantor
  /** Null if this server leads. */
  readonly leaderSessions: LeaderSessionApi | null
  /** See `MemberApi`. */
  readonly receivedZxid?: () => number
  /** Absent if this server leads. See `PartitionEffects`. */
  readonly link?: { isListening(): boolean; leave(reason: string): void }
}

export class ClientFrontend implements MemberApi {
  readonly retained: RetainedConnections
  readonly partition: PartitionDetector
  private readonly deps: MemberDeps
  /** Null until a role needs it, and after the database was replaced. */
  private current: ServingStack<ForwardedRequests> | null = null
  private leader: LeaderRoute | null = null
  private postponedChange: (() => void) | null = null
  private isStopping = false
  private leaderlessTimer: TimerHandle | null = null
  /** The connections that were closed since the last line in the log. */
  private readonly closedCounts = new Map<FailoverCloseReason, number>()
  /** Each slot holds back the reply to a committed reconfig. */
  private readonly reconfigs = new Map<OutputSlot, ClientConnection>()
  /** The connections whose reply waits only for this server's disk, each with the reason to close it afterwards. */
  private readonly awaitingDisk = new Map<ClientConnection, FailoverCloseReason | null>()

  constructor(deps: MemberDeps) {
    this.deps = deps
    const effects: RetainedConnectionEffects = {
      hasClients: () => this.hasClients,
      isLogSyncing: () => this.deps.replica.log.isSyncing,
      hasSession: (sessionId) => deps.replica.database.sessions.has(sessionId),
      closeAll: (reason) => this.closeAll(reason),
      closeEach: (reasonOf) => this.closeEach(reasonOf),
      startTimer: (delayMs) => {
        this.leaderlessTimer = deps.runtime.timers.after(delayMs, () => this.retained.timerFired())
      },
    }
    this.retained = new RetainedConnections(effects, deps.config.quorum.keepsConnections)
    this.partition = this.makePartitionDetector()
    deps.replica.onReplacing = () => this.discard()
  }

  get stack(): ServingStack<ForwardedRequests> {
    this.current ??= this.makeStack()
    return this.current
  }

  /**
   * Whether a leaderless member may still have client connections or session idle times. Installing a snapshot would discard both. Once
   * false, it stays false until `attach`.
   */
  get hasClients(): boolean {
    return this.current !== null && this.current.tracker.size + this.current.idleTimes.size > 0
  }

  private makeStack(): ServingStack<ForwardedRequests> {
    const { deps } = this
    return new ServingStack(deps, {
      sessionIdPrefix: sessionIdPrefixOf(deps.serverId),
      member: this,
      isReadOnly: false,
      makeWritePath: (commits) => new ForwardedRequests(commits, deps.runtime.clock, deps.metrics.slowRequests),
    })
  }

  // --- the member's state ----------------------------------------------------------------------

  get memberCount(): number {
    return this.deps.membership.committed.membership.members.size
  }

  get voterCount(): number {
    return this.deps.membership.committed.voters.size
  }

  get isPartitioned(): boolean {
    return this.partition.isPartitioned
  }

  get isBehindObserverMaster(): boolean {
    return this.retained.servedTerm?.isBehindObserverMaster === true
  }

  get hasKeeperLeader(): boolean {
    return this.retained.servedTerm?.hasKeeper === true
  }

  get receivedZxid(): number {
    return this.leader?.receivedZxid?.() ?? 0
  }

  get heartbeatZxidMax(): number {
    return this.deps.config.forceSync ? Number.POSITIVE_INFINITY : this.deps.replica.log.readableZxid
  }

  // --- the reply to a reconfig -----------------------------------------------------------------

  /** Holds a reconfig's reply until the new config is stored. Until then a restart may need the removed voters. */
  holdReply(connection: ClientConnection): void {
    const slot = connection.reserveSlot()
    this.reconfigs.set(slot, connection)
    // A member may keep its role while its configuration directory hangs. So stop answering pings after `initLimit`, which makes the
    // client move to another server.
    const { initLimit, tickTimeMs } = this.deps.config
    answerPingsEarly(this.deps, connection, slot, initLimit * tickTimeMs)
    // While synchronising with a leader, the configuration is activated only after its transaction, so `attach` starts the wait instead.
    if (this.leader !== null) this.awaitActivation(slot, connection, this.leader)
  }

  /**
   * Releases a reconfig reply once the new configuration is stored. A removed member asks its leader, which confirms only after storing it.
   * Other members wait for their own disk, as does a removed member whose role ends, because it may never have a leader again.
   */
  private awaitActivation(slot: OutputSlot, connection: ClientConnection, { grantor }: LeaderRoute): void {
    const { membership, serverId, runtime } = this.deps
    const release = (): void => {
      if (!this.reconfigs.delete(slot)) return
      const reason = this.awaitingDisk.get(connection)
      this.awaitingDisk.delete(connection)
      slot.close()
      // Close gracefully, because a TCP reset could discard the reply.
      if (reason != null) this.close(connection, reason, 'end')
    }
    if (!membership.mayNeedRemovedVoter) runtime.timers.after(STORE_WAIT_MS, release)
    if (membership.committed.member(serverId) === null && !membership.endsRole) return grantor.confirm([], release)
    this.awaitingDisk.set(connection, null)
    // Deferred, because the connection may handle its next requests, and the caller is in the middle of a commit.
    runtime.timers.soon(() => membership.whenStored(release))
  }

  // --- partitions ------------------------------------------------------------------------------

  private makePartitionDetector(): PartitionDetector {
    const { config, runtime } = this.deps
    const settings = {
      leaderSilenceLimitMs: config.quorum.leaderSilenceLimitMs,
      syncLimitMs: config.syncLimit * config.tickTimeMs,
    }
    let timer: TimerHandle | null = null
    return new PartitionDetector(settings, {
      startTimer: (delayMs) => {
        const startMs = runtime.clock.monotonicMs()
        timer = runtime.timers.after(delayMs, () => this.partition.intervalPassed(runtime.clock.monotonicMs() - startMs))
      },
      cancelTimer: () => timer?.cancel(),
      isListening: () => this.leader?.link?.isListening() ?? true,
      releaseClients: () => this.releaseClients(),
      leaveLeader: (reason) => this.leader?.link?.leave(reason),
      closeAll: () => this.closeAll('leaderless'),
    })
  }

  fastHeartbeat(isFailoverAllowed: boolean, isLeaderPartitioned: boolean): void {
    if (this.leader !== null) this.partition.heartbeat(isFailoverAllowed, isLeaderPartitioned)
  }

  private releaseClients(): void {
    const { endpoints, metrics } = this.deps
    const { writes } = this.stack.writes.unanswered
    const reconfiguring = new Set(this.reconfigs.values())
    for (let i = 0; i < writes.size; i++) if (writes.at(i).op === Op.reconfig) reconfiguring.add(writes.at(i).connection)
    for (const connection of endpoints.listener.connections) {
      const isReconfiguring = (): boolean => reconfiguring.has(connection) || connection.input.countFrames(Op.reconfig) > 0
      if (!this.partition.shouldRelease(connection, isReconfiguring)) continue
      const message = `Closing ${connection.name}: this server is partitioned from the quorum, and the client can continue elsewhere`
      endpoints.warnings.closed('info', connection, message)
      metrics.stateObserver?.closing(connection.socket.remotePort, 'partitioned')
      connection.destroy()
    }
  }

  // --- losing a leader -------------------------------------------------------------------------

  /** Call at the end of each role, after its last transaction is applied. */
  detach(): void {
    const { current, leader } = this
    this.leader = null
    if (current !== null && leader !== null && !this.isStopping) {
      this.deps.endpoints.refuseNewClients()
      current.writes.detach()
      current.leases.detach()
    }
    this.partition.roleEnded()
    this.retained.detach(this.isStopping)
    // Flush the pending replies, because the role may have ended in the middle of a batch of commits.
    current?.commits.sendReplies()
  }

  sessionMoved(connection: ClientConnection): void {
    if (this.leader === null) this.close(connection, 'moved')
    else {
      this.deps.endpoints.warnings.closed('info', connection, `Closing ${connection.name}: ${FAILOVER_CLOSE_REASONS.moved}`)
      connection.destroy()
    }
  }

  /** Closes all connections of a member without a leader. */
  closeAll(reason: FailoverCloseReason): void {
    this.partition.stop()
    if (reason === 'unlogged' || reason === 'off') this.current?.idleTimes.forgetAll()
    this.closeEach(() => reason)
    this.report(0)
  }

  private closeEach(reasonOf: (connection: ClientConnection, isConnecting: boolean) => FailoverCloseReason | null): void {
    for (const connection of this.deps.endpoints.listener.connections) {
      const isConnecting = connection.state === ConnectionState.CONNECTING
      const reason =
        connection.isOpen && (isConnecting || connection.session !== null) ? reasonOf(connection, isConnecting) : null
      if (reason !== null) this.close(connection, reason)
    }
    this.current?.handshake.dropRevalidations()
    this.current?.sessions.detach()
  }

  private close(connection: ClientConnection, reason: FailoverCloseReason, how?: 'end'): void {
    const { metrics } = this.deps
    if (this.awaitingDisk.has(connection) && this.postponeClose(connection, reason)) return
    if (connection.isOpen) {
      metrics.connections.notKept++
      metrics.stateObserver?.closing(connection.socket.remotePort, reason)
      this.closedCounts.set(reason, (this.closedCounts.get(reason) ?? 0) + 1)
    }
    this.current?.sessions.disconnect(connection, how)
  }

  /**
   * Delays the close, so that a reconfig that changes the leader still gets its reply unless the disk hangs. The next role waits for the
   * same disk writes, so it never sees this connection. Returns false if the connection must close now.
   */
  private postponeClose(connection: ClientConnection, reason: FailoverCloseReason): boolean {
    const { membership, runtime } = this.deps
    const leftMs = membership.progressMs + HUNG_CALL_MS - runtime.clock.monotonicMs()
    if (reason === 'moved' || reason === 'disk' || (reason === 'leaderless' && leftMs <= 0)) return false
    this.awaitingDisk.set(connection, reason)
    if (reason === 'leaderless')
      runtime.timers.after(Math.ceil(leftMs), () => this.awaitingDisk.has(connection) && this.close(connection, reason))
    return true
  }

  private discard(): void {
    if (this.current === null) return
    this.closeAll('replaced')
    this.drop()
  }

  /** Closes all connections, and releases the database. */
  drop(): void {
    const { current } = this
    const { endpoints } = this.deps
    this.current = null
    this.leader = null
    this.retained.detach(true)
    this.partition.stop()
    this.leaderlessTimer?.cancel()
    current?.service.stop()
    current?.sessions.stop()
    endpoints.stopServing()
    endpoints.closeConnections()
  }

  // --- finding a leader ------------------------------------------------------------------------

  /**
   * Changes the tree outside a transaction. Retained clients must not see the change before the transactions that caused it. If
   * several changes wait, only the last one runs.
   */
  changeTree(change: () => void): void {
    if (this.leader === null && this.hasClients) this.postponedChange = change
    else change()
  }

  /** Applies the unapplied log tail and replies to its writes. The tail must be committed, unless no client is connected. */
  applyUnapplied(): void {
    const { replica, runtime, onFailure } = this.deps
    const { commits, writes } = this.stack
    applyLogTail(replica.takeUnapplied(), commits, writes, runtime.clock.monotonicMs(), onFailure)
  }

  /** Serves the clients under this leader, whose history the member has applied. */
  attach(leader: LeaderRoute): void {
    const { config, endpoints, metrics, replica, runtime } = this.deps
    const { stack } = this
    const { leaderSessions, grantor, sender, term } = leader
    const isServing = leaderSessions === null ? config.quorum.leaderServes : !config.quorum.isArchive
    this.retained.attach(term, { isServing, hasKeeper: config.hasKeeperExtensions })
    if (config.hasKeeperExtensions && !term.hasKeeper)
      this.deps.logger.warn(
        "Not announcing Keeper's extensions to ClickHouse, because the leader or observer master lacks them. Run tskeeper with keeper.extensions=true on all members",
      )
    this.leaderlessTimer?.cancel()
    this.partition.stop()
    this.leader = leader
    stack.commits.changing(() => {
      this.postponedChange?.()
      this.postponedChange = null
      stack.sessions.attach(leaderSessions)
      metrics.connections.kept += stack.tracker.size
      this.report(stack.tracker.size)
      if (leaderSessions === null) stack.adoptSessions(replica.database, runtime.clock.monotonicMs())
      stack.writes.attach(sender, term.epoch)
      if (!config.quorum.isArchive) stack.leases.attach(grantor)
      if (isServing) endpoints.serve(stack, 'serving')
      for (const [slot, connection] of this.reconfigs) this.awaitActivation(slot, connection, leader)
    })
  }

  private report(keptCount: number): void {
    if (keptCount === 0 && this.closedCounts.size === 0) return
    const closedCount = [...this.closedCounts.values()].reduce((sum, count) => sum + count, 0)
    const reasons = [...this.closedCounts]
      .map(([reason, count]) => `; ${count} because ${FAILOVER_CLOSE_REASONS[reason]}`)
      .join('')
    this.deps.logger.info(`Client connections at the leader change: ${keptCount} kept, ${closedCount} closed${reasons}`)
    this.closedCounts.clear()
  }

  // --- stopping --------------------------------------------------------------------------------

  /** Accepts no more requests. Calls `done` when the accepted ones are answered, and never if the leader is lost first. */
  finishRequests(done: () => void): void {
    const { current } = this
    this.isStopping = true
    current?.service.stop()
    if (current === null || this.leader === null) done()
    else current.writes.whenAnswered(done)
  }

  /** Closes the connections after their last replies. A reset could make a client discard replies that it has not read yet. */
  endConnections(done: () => void): void {
    const { endpoints, runtime } = this.deps
    const connections = [...endpoints.listener.connections].filter(({ session }) => session !== null)
    endpoints.stopServing()
    for (const connection of connections) connection.end()
    const check = (leftMs: number): void => {
      if (leftMs <= 0 || connections.every(({ state }) => state === ConnectionState.CLOSED)) done()
      else runtime.timers.after(CLOSE_CHECK_MS, () => check(leftMs - CLOSE_CHECK_MS))
    }
    check(CLOSE_WAIT_MS)
  }
}
