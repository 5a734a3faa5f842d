// The client side of an ensemble member: its connections with their sessions, watches and unanswered requests. It outlives the member's
// roles, which supply only a `ClientLeader`. Without one, writes and syncs wait, and reads go on while their session's lease lasts.
//
// Keeping a connection is safe for these reasons:
//
// - While clients are connected, the tree gets only committed transactions. The rest of the log waits in `Replica.unapplied`.
// - A leader logs each resumption of a session before the client gets its response (the rule `log-resumptions`). A member closes the
//   abandoned connection at that record, so after the next leader's history it sends only the writes of current connections again.
// - Only a leader with a quorum renews leases.
//
// `NOT_KEPT` lists the cases in which that is not enough.

import type { Logger } from '@tskeeper/protocol/basics'
import { type ClientConnection, ConnectionState } from '../../connections/listener/client-connection.ts'
import type { LeaseGrantor } from '../../requests/session-leases.ts'
import type { SessionAuthority } from '../../requests/session-service.ts'
import type { TimerHandle } from '../../runtime/runtime.ts'
import { ServingStack } from '../../serving/serving-stack.ts'
import { ForwardedRequests, type RequestSender } from '../../writes/forwarded-requests.ts'
import { applyEndOfLog } from '../../writes/learner-pipeline.ts'
import { localSessionsOf, type MemberParts, outstandingLimitOf, stackPartsOf } from './member-parts.ts'

/** A member without a leader closes its connections after this time, so that their clients can move to a member that serves. */
export const LEADERLESS_MS = 5000
/** A member that is receiving its leader's history waits up to this many times as long. */
const CATCHING_UP_FACTOR = 3
/** The longest time for which a stopping member waits for its clients to close their side. */
const CLOSE_WAIT_MS = 100
const CLOSE_CHECK_MS = 5

/** The reasons for which a connection does not outlive a change of leader, with their texts for the log. */
const NOT_KEPT = {
  opening: 'the session was being created or resumed',
  expiring: 'the session was expiring',
  local: 'the session is local',
  moved: 'the session was resumed on another connection',
  replaced: 'the data of this server are replaced or loaded again',
  backlog: 'the transactions that this server has missed do not fit into its memory',
  unlogged: 'a leader runs another release, or has keepConnections=false',
  master: 'the observer master has changed',
  leaderless: 'this server has had no leader for 5 s',
  readOnly: 'this server enters read-only mode',
  notServing: 'this server leads and has leaderServes=no',
  keeper: 'the new leader differs in keeper.extensions, so ClickHouse must ask for the features again',
  off: 'this server has keepConnections=false',
} as const
type NotKept = keyof typeof NOT_KEPT

/** The facts about a leader that decide whether connections may stay. */
export interface LeaderTerm {
  readonly epoch: number
  /** The latest epoch whose leader may not have logged resumptions. This is `epoch` itself if this leader does not. */
  readonly unloggedEpoch: number
  readonly isBehindObserverMaster: boolean
  /** See `Extension`. */
  readonly hasKeeper: boolean
}

/** What a role supplies while it serves. */
export interface ClientLeader {
  readonly term: LeaderTerm
  readonly sender: RequestSender
  readonly grantor: LeaseGrantor
  /** Null if this server leads. */
  readonly authority: SessionAuthority | null
  /** See `ServingStackParts`. */
  readonly receivedZxid?: () => number
}

export class ClientSide {
  private readonly parts: MemberParts
  /** Null until a role needs it, and after the database was replaced. */
  private current: ServingStack<ForwardedRequests> | null = null
  private leader: ClientLeader | null = null
  /** The leader under which the connections were last served. */
  private servedTerm: LeaderTerm | null = null
  /** The last leader whose history this process has adopted. */
  private adoptedTerm: LeaderTerm | null = null
  private postponedChange: (() => void) | null = null
  private isStopping = false
  /** A leader is sending this member its history. */
  private isCatchingUp = false
  private leaderlessTimer: TimerHandle | null = null
  /** The connections that were closed since the last line in the log. */
  private readonly closedCounts = new Map<NotKept, number>()

  constructor(parts: MemberParts) {
    this.parts = parts
    parts.replica.onReplacing = () => this.discard()
  }

  get stack(): ServingStack<ForwardedRequests> {
    this.current ??= this.makeStack()
    return this.current
  }

  /**
   * Whether a member without a leader may still have clients, or a proof of their silence, which a snapshot would destroy, too. Once
   * false, it stays so until `attach`.
   */
  get hasClients(): boolean {
    return this.current !== null && this.current.tracker.size + this.current.silent.size > 0
  }

  private makeStack(): ServingStack<ForwardedRequests> {
    const { parts } = this
    return new ServingStack({
      ...stackPartsOf(parts),
      onMoved: (connection) => this.moved(connection),
      receivedZxid: () => this.leader?.receivedZxid?.() ?? 0,
      isBehindObserverMaster: () => this.servedTerm?.isBehindObserverMaster === true,
      hasKeeperLeader: () => this.servedTerm?.hasKeeper === true,
      local: localSessionsOf(parts),
      isReadOnly: false,
      outstandingLimit: () => outstandingLimitOf(parts),
      syncsOf: (writes) => writes,
      makeWrites: (commits) => new ForwardedRequests(commits, parts.runtime.clock, parts.metrics.slowRequests),
    })
  }

  // --- losing a leader -------------------------------------------------------------------------

  /** Call at the end of each role, after its last transaction is applied. */
  detach(): void {
    const { config, endpoints } = this.parts
    const { current, leader } = this
    this.isCatchingUp = false
    if (current === null) return
    this.leader = null
    if (leader !== null && !this.isStopping) {
      endpoints.refuseNewClients()
      current.writes.detach()
      current.leases.detach()
      const { epoch, unloggedEpoch } = leader.term
      if (!config.quorum.keepsConnections) this.closeAll('off')
      else if (unloggedEpoch === epoch) this.closeAll('unlogged')
      else this.closeEach((connection) => this.reasonToClose(connection))
      this.awaitLeader(1)
    }
    // The role may have ended in the middle of a batch of commits.
    current.commits.sendReplies()
  }

  private awaitLeader(round: number): void {
    this.leaderlessTimer = this.parts.runtime.timers.after(LEADERLESS_MS, () => {
      if (this.isCatchingUp && round < CATCHING_UP_FACTOR) this.awaitLeader(round + 1)
      else this.closeAll('leaderless')
    })
  }

  private reasonToClose(connection: ClientConnection): NotKept | null {
    const { session, state, hasAskedToClose } = connection
    if (session === null || state === ConnectionState.CONNECTING) return 'opening'
    if (session.isLocal) return 'local'
    // A local session's upgrade may be lost. Its writes would then create ephemeral nodes without a session.
    if (!this.parts.replica.database.sessions.has(session.id)) return 'opening'
    if (session.isClosing && !hasAskedToClose) return 'expiring'
    return connection.lastResumptionZxid > connection.ownResumptionZxid ? 'moved' : null
  }

  private moved(connection: ClientConnection): void {
    if (this.leader === null) this.close(connection, 'moved')
    else {
      this.parts.logger.info(`Closing ${connection.name}: ${NOT_KEPT.moved}`)
      connection.destroy()
    }
  }

  /** Closes all connections of a member without a leader. */
  closeAll(reason: NotKept): void {
    if (reason === 'unlogged' || reason === 'off') this.current?.silent.forgetAll()
    this.closeEach(() => reason)
    this.report(0)
  }

  private closeEach(reasonOf: (connection: ClientConnection) => NotKept | null): void {
    for (const connection of this.parts.endpoints.listener.connections) {
      const hasSession = connection.state === ConnectionState.CONNECTING || connection.session !== null
      const reason = connection.isOpen && hasSession ? reasonOf(connection) : null
      if (reason !== null) this.close(connection, reason)
    }
    this.current?.sessions.detach()
  }

  private close(connection: ClientConnection, reason: NotKept): void {
    const { metrics } = this.parts
    if (connection.isOpen) {
      metrics.connections.notKept++
      metrics.stateObserver?.closing(connection.socket.remotePort, reason)
      this.closedCounts.set(reason, (this.closedCounts.get(reason) ?? 0) + 1)
    }
    this.current?.sessions.disconnect(connection)
  }

  private discard(): void {
    if (this.current === null) return
    this.closeAll('replaced')
    this.drop()
  }

  /** Closes all connections, and releases the database. */
  drop(): void {
    const { current } = this
    const { endpoints } = this.parts
    this.current = null
    this.leader = null
    this.leaderlessTimer?.cancel()
    current?.service.stop()
    current?.sessions.stop()
    endpoints.stopServing()
    endpoints.closeConnections()
  }

  // --- finding a leader ------------------------------------------------------------------------

  /** Call when a leader begins to send its history. */
  catchUp(): void {
    this.isCatchingUp = true
  }

  /** The `unloggedEpoch` that this server announces if it leads with the history of `currentEpoch`; undefined if it logs no resumptions. */
  unloggedEpochAfter(currentEpoch: number): number | undefined {
    if (!this.parts.config.quorum.keepsConnections) return undefined
    // No leader between that epoch and the new one has had a quorum, or this server could not lead.
    return this.adoptedTerm?.epoch === currentEpoch ? this.adoptedTerm.unloggedEpoch : currentEpoch
  }

  /** Call when this server adopts a leader's history, before any of it is applied. */
  adopt(term: LeaderTerm): void {
    const { servedTerm } = this
    this.adoptedTerm = term
    if (servedTerm === null || !this.hasClients) return
    // The previous master may still forward requests, and the leader takes it for the owner of the sessions.
    const isMasterInvolved = term.isBehindObserverMaster || servedTerm.isBehindObserverMaster
    if (term.unloggedEpoch > servedTerm.epoch || term.unloggedEpoch === term.epoch) this.closeAll('unlogged')
    else if (term.epoch === servedTerm.epoch && isMasterInvolved) this.closeAll('master')
  }

  /** Runs a change that is no transaction. Kept clients must not see it before the history that has caused it. The last change counts. */
  changeTree(change: () => void): void {
    if (this.leader === null && this.hasClients) this.postponedChange = change
    else change()
  }

  /** Applies the end of the log, and answers the writes in it. It must be committed, unless no client is connected. */
  applyUnapplied(): void {
    const { replica, runtime, onFailure } = this.parts
    const { commits, writes } = this.stack
    applyEndOfLog(replica.takeUnapplied(), commits, writes, runtime.clock.monotonicMs(), onFailure)
  }

  /**
   * Whether a leader may yet commit writes that this member sent before it lost the link. That is possible only in the same epoch. The
   * member must then wait for the answer to a sync before `attach` (the rule `sync-before-resend`).
   */
  hasWritesAt({ epoch }: LeaderTerm): boolean {
    return epoch === this.servedTerm?.epoch && this.stack.writes.hasSentWrites
  }

  /** Serves the clients under this leader, whose history the member has applied. */
  attach(leader: ClientLeader): void {
    const { config, endpoints, metrics, replica, runtime } = this.parts
    const { stack } = this
    const { authority, grantor, sender, term } = leader
    const isServing = authority !== null || config.quorum.leaderServes
    if (!isServing) this.closeAll('notServing')
    if (config.hasKeeperExtensions) this.adoptKeeperFlags(term)
    this.leaderlessTimer?.cancel()
    this.leader = leader
    this.servedTerm = term
    stack.commits.changing(() => {
      this.postponedChange?.()
      this.postponedChange = null
      stack.sessions.attach(authority)
      metrics.connections.kept += stack.tracker.size
      this.report(stack.tracker.size)
      if (authority === null) stack.adoptSessions(replica.database, runtime.clock.monotonicMs())
      stack.writes.attach(sender)
      stack.leases.attach(grantor)
      if (isServing) endpoints.serve(stack, 'serving')
    })
  }

  /** A client that has read other flags could send requests that this leader cannot read, or would never use the extensions. */
  private adoptKeeperFlags({ hasKeeper }: LeaderTerm): void {
    this.closeEach(({ hasKeeperFlags }) => (hasKeeperFlags === !hasKeeper ? 'keeper' : null))
    if (!hasKeeper)
      this.parts.logger.warn(
        "Not announcing Keeper's extensions to ClickHouse, because the leader or observer master lacks them. Run tskeeper 0.4.0 or later with keeper.extensions=true on all members",
      )
  }

  private report(keptCount: number): void {
    if (keptCount > 0 || this.closedCounts.size > 0) logCounts(this.parts.logger, keptCount, this.closedCounts)
    this.closedCounts.clear()
  }

  // --- the end ---------------------------------------------------------------------------------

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
    const { endpoints, runtime } = this.parts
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

function logCounts(logger: Logger, keptCount: number, closedCounts: ReadonlyMap<NotKept, number>): void {
  const closedCount = [...closedCounts.values()].reduce((sum, count) => sum + count, 0)
  const reasons = [...closedCounts].map(([reason, count]) => `; ${count} because ${NOT_KEPT[reason]}`).join('')
  logger.info(`Client connections at the change of leader: ${keptCount} kept, ${closedCount} closed${reasons}`)
}
