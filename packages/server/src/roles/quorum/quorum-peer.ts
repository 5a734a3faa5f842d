// The life of a member of an ensemble: it looks for a leader, takes the role that the election gives it, and looks again when that role
// ends. `peer-parts.ts` contains the parts of the member.
//
//     start -> looking -> leading | following | observing -> looking -> ...
//
// The data and the clients stay when a role ends. Before the next election the log is synced, so the server's vote names the last zxid
// that a restart would find.

import { assert, type CurrentVote, type Membership, makeQuorumVerifier, type ReconfigOutcome, standingOf } from '@tskeeper/core'
import { asError } from '@tskeeper/protocol/basics'
import { PeerState } from '@tskeeper/protocol/server'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import type { MoveLeader } from '../../admin/leader-control.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { TimerHandle } from '../../runtime/runtime.ts'
import type { Endpoints } from '../../serving/endpoints.ts'
import type { RoleView } from '../../serving/live-view.ts'
import { Replica } from '../../serving/replica.ts'
import type { RunningServer, ServerParts } from '../../serving/running-server.ts'
import { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { ServerMode } from '../../telemetry/server-view.ts'
import { SearchPause } from './election/search-pause.ts'
import { LeaderRole } from './leader/leader-role.ts'
import { LearnerRole } from './learner/learner-role.ts'
import { type PeerHost, PeerParts, type PeerStart } from './peer-parts.ts'
import { peerViewOf } from './peer-view.ts'
import { ReadOnlyService } from './read-only-service.ts'
import { type ForeignData, orFail, type Role, SERVER_STOPS, store } from './role-parts.ts'

/** The delay before a server without a leader enters read-only mode, if that is enabled. It is at least one tick. */
const READ_ONLY_DELAY_MS = 2000
/** The longest time for which a stopping server waits for other members, to answer its clients and to hand over. */
const STOP_PATIENCE_MS = 2000

export async function startQuorumPeer(config: ServerConfig, options: ServerParts): Promise<RunningServer> {
  const metrics = new ServerMetrics(options.slowRequests, options.runtime)
  metrics.sideJobs.watch('audit log', options.auditLog)
  metrics.sideJobs.watch('session journal', options.journal)
  const onFailure = (error: Error): void => peer?.fail(error)
  // Check for the file `initialize` now, because writing the first snapshot deletes it. The permission that it grants must last
  // until this server serves clients.
  const { initializeFiles } = locateDirectories(config.dataDir, config.dataLogDir)
  const isNewDiskApproved = initializeFiles.some((path) => options.runtime.disk.exists(path))
  const { replica, recovery } = await Replica.open({ config, ...options, metrics, onFailure })
  if (recovery.isSnapshotNeeded) replica.snapshots.writeFirst()
  replica.dropOrphanedEphemerals()
  const peer: QuorumPeer = new QuorumPeer({ config, options, metrics, replica, recovery, isNewDiskApproved })
  try {
    await peer.start()
  } catch (error) {
    await peer.stop()
    throw error
  }
  return peer
}

class QuorumPeer implements RunningServer, PeerHost {
  readonly closed: Promise<Error | null>
  private readonly config: ServerConfig
  private readonly options: ServerParts
  private readonly metrics: ServerMetrics
  private readonly replica: Replica
  private readonly parts: PeerParts
  private readonly endpoints: Endpoints
  /** If set, the reason for setting all data aside when the current role ends. */
  private foreignHistory: string | null = null
  /** True if a log was replayed at startup. A new snapshot spares the next startup that replay. */
  private isSnapshotDue: boolean
  /** True if this server has observed without a log, so that its tree may have transactions that its disk lacks. */
  private isAheadOfDisk = false
  /** True from an accepted loss until this server serves. */
  private hasGivenUpData = false
  hasServed = false
  role: Role | null = null
  private roleState: PeerState = PeerState.looking
  /** True during an election. False during startup, in a role, and between a role and the next election. */
  private isLooking = false
  leaderId: number | null = null
  /** The leader under which this server has last served, and those that it has tried to follow since. */
  private readonly formerLeaderIds = new Set<number>()
  /** The leader that a quorum has just abandoned because it was silent. */
  private givenUpLeaderId: number | null = null
  private readonly searchPause: SearchPause
  /** True if a reconfiguration or a handover has decided the next role, so that no election is needed. */
  private skipsElection = false
  /** The monotonic time at which this server began to look for a leader. */
  private lookingSinceMs = 0
  /** True if the membership has changed and the election has yet to be restarted. */
  private isElectionRestartDue = false
  /** The timer for the next election, or for entering read-only mode. */
  private pause: TimerHandle | null = null
  private readOnly: ReadOnlyService | null = null
  private stopping: Promise<void> | null = null
  private isListening = false
  /** Once true, no more roles or elections begin. */
  private isStopping = false
  private settleStopped: () => void = () => {}
  private settleClosed: (error: Error | null) => void = () => {}

  constructor(start: PeerStart) {
    const { config, options, metrics, replica, recovery } = start
    this.config = config
    this.options = options
    this.metrics = metrics
    this.replica = replica
    this.isSnapshotDue = recovery.replayedCount > 0
    this.closed = new Promise((resolve) => {
      this.settleClosed = resolve
    })
    this.searchPause = new SearchPause(config, options.runtime.random)
    this.parts = new PeerParts(start, this)
    this.endpoints = this.parts.endpoints
    this.endpoints.view.role = this.roleView()
  }

  get clientPort(): number {
    return this.endpoints.clientPort
  }

  get secureClientPort(): number {
    return this.endpoints.secureClientPort
  }

  get consoleUrl(): string | null {
    return this.endpoints.consoleUrl
  }

  get adminPort(): number | null {
    return this.endpoints.ports.adminPort
  }

  get mode(): ServerMode | null {
    const { view } = this.endpoints
    // With leaderServes=no, a leader serves no clients but still has a mode.
    const isLeadingOnly = !this.config.quorum.leaderServes && view.leader !== null
    const isArchiving = this.parts.archive !== null && this.role?.contact != null
    return view.servingState === 'not serving' && !isLeadingOnly && !isArchiving ? null : view.mode
  }

  get servingRole(): Role | null {
    return this.isStopping || this.mode === null || this.parts.archive !== null ? null : this.role
  }

  expireSession(sessionId: bigint, done: () => void): boolean {
    return this.role?.leadership?.expireSession(sessionId, done) ?? false
  }

  readonly moveLeader: MoveLeader = (targetId) => this.parts.moves.move(targetId)

  async start(): Promise<void> {
    const { membership, serverId, newDiskPermission } = this.parts
    membership.writeConfigNode()
    if (this.replica.disk.loss !== null && newDiskPermission.isGranted()) this.giveUpLost()
    await this.parts.awaitClientAddress()
    await this.endpoints.listen()
    this.isListening = true
    this.endpoints.startMeasuring()
    this.replica.startUpkeep(() => {
      if (this.role?.contact != null) newDiskPermission.dropUnused()
    })
    this.parts.membershipStore?.retry()
    this.options.peerTls?.start(this.metrics)
    this.options.logger.info(
      `Server ${serverId} of ${membership.committed.membership.members.size}, clients on port ${this.clientPort}, last zxid 0x${this.replica.database.lastZxid.toString(16)}`,
    )
    this.look()
  }

  // --- looking ---------------------------------------------------------------------------------

  private look(): void {
    if (this.isStopping || this.reloadsToVote(() => this.look())) return
    const { election, joinState, votedZxid } = this.parts
    if (!this.forgetObservedEpoch()) return
    this.assumeAtRest()
    this.options.logger.info('LOOKING')
    this.isLooking = true
    this.roleState = PeerState.looking
    this.metrics.quorum.lookings++
    this.lookingSinceMs = this.options.runtime.clock.monotonicMs()
    this.endpoints.view.role = this.roleView()
    election.lookForLeader(votedZxid, this.parts.votedEpoch, joinState.electionPart)
    // The election must not wait for the vote of a leader that has been silent for so long.
    if (this.givenUpLeaderId !== null) election.machine.unreachable(this.givenUpLeaderId)
    this.givenUpLeaderId = null
    joinState.watch()
    if (this.config.isReadOnlyModeEnabled && joinState.hasData) this.awaitReadOnly()
  }

  acceptLoss(): void {
    const { election, configuration } = this.parts
    if (!this.isLooking || election.machine.state !== PeerState.looking) return
    if (!store({ onFailure: (error) => this.fail(error) }, () => this.giveUpLost())) return
    election.restart(configuration)
    this.lookAfter(0)
  }

  /** Continues with the data that could be loaded. */
  private giveUpLost(): void {
    this.parts.epochs.fallBackTo(this.replica.lastZxid)
    this.replica.acceptLoss()
    this.hasGivenUpData = true
    this.isSnapshotDue = false
  }

  /**
   * An observer without a log may have become a voter, in its role or in an election. It must continue from its disk, or its vote
   * would claim transactions that exist only in memory, and its log would have a gap. Returns true if `goOn` follows a reload.
   */
  private reloadsToVote(goOn: () => void): boolean {
    const { membership, serverId, epochs } = this.parts
    if (!this.isAheadOfDisk || membership.committed.observers.has(serverId)) return false
    this.isAheadOfDisk = false
    this.isLooking = false
    this.endReadOnly()
    const observedZxid = this.replica.lastTransactionZxid
    this.replica.reload().then(
      () => {
        const { lastZxid } = this.replica
        if (lastZxid < observedZxid) store({ onFailure: (error) => this.fail(error) }, () => epochs.forgetObserved(lastZxid))
        else this.replica.disk.record.setUnlogged(false)
        this.replica.dropOrphanedEphemerals()
        if (!this.isStopping) goOn()
      },
      (error: unknown) => this.fail(asError(error)),
    )
    return true
  }

  /** Votes and new roles describe the data by their last zxid and epochs alone. */
  private assumeAtRest(): void {
    const observer = this.metrics.stateObserver
    if (observer === null) return
    const { window, log, lastZxid, isUnloaded } = this.replica
    const { epochs, membership } = this.parts
    observer.assume(this.role === null, 'the last role has ended')
    observer.assume(!log.isSyncing, 'the log is synced between roles')
    observer.assume(!isUnloaded, 'the tree is loaded between roles')
    observer.assume(this.foreignHistory === null, 'a history that a leader has refused is set aside first')
    observer.assume((window.lastZxid ?? lastZxid) <= lastZxid, 'the window has no transaction that the log lacks')
    observer.assume(window.committedCount === window.size, 'no proposal outlives its role')
    observer.assume(epochs.current <= epochs.accepted, 'an adopted epoch was promised')
    observer.assume(
      membership.lastSeen.version >= membership.committed.version,
      'no proposed configuration is older than the one in force',
    )
  }

  /** Enters read-only mode if the election takes long. */
  private awaitReadOnly(): void {
    if (this.readOnly !== null || this.parts.archive !== null) return
    this.pause?.cancel()
    const delayMs = Math.max(READ_ONLY_DELAY_MS, this.config.tickTimeMs)
    this.pause = this.options.runtime.timers.after(delayMs, () => {
      this.readOnly = new ReadOnlyService(this.parts.makeRoleParts())
      this.endpoints.view.role = { ...this.roleView(), mode: 'read-only', isLearner: false }
    })
  }

  private endReadOnly(): void {
    this.pause?.cancel()
    this.readOnly?.stop()
    this.readOnly = null
  }

  /** Adopts a newer configuration that another member has sent during an election. */
  adoptConfiguration(membership: Membership): boolean {
    // It may move the client port, which must be open by then. The first election brings the configuration again.
    if (!this.config.reconfigEnabled || !this.isListening) return false
    const config = makeQuorumVerifier(membership)
    if (!orFail({ onFailure: (error) => this.fail(error) }, () => this.parts.membership.adopt(config), false)) return false
    this.parts.election.restart(this.parts.configuration)
    // Restart only a running election. The end of a role starts one itself, and two elections would start two
    // roles on the same data.
    if (this.isLooking) this.lookAfter(0)
    return true
  }

  // --- roles -----------------------------------------------------------------------------------

  begin(state: PeerState, vote: CurrentVote): void {
    if (this.isStopping) return
    assert(this.role === null, 'a server must have only one role at a time')
    this.isLooking = false
    this.endReadOnly()
    this.parts.joinState.unwatch()
    this.metrics.quorum.electionTimeMs.record(this.sinceLookingMs())
    this.leaderId = vote.leader
    this.formerLeaderIds.add(vote.leader)
    this.roleState = state
    this.skipsElection = false
    this.assumeAtRest()
    this.metrics.stateObserver?.assume(
      state !== PeerState.leading || this.parts.membership.committed.voters.has(this.parts.serverId),
      'only a voter leads',
    )
    this.metrics.stateObserver?.assume(state !== PeerState.leading || this.replica.disk.loss === null, 'no incomplete disk leads')
    this.metrics.stateObserver?.assume(
      (state === PeerState.leading) === (vote.leader === this.parts.serverId),
      'exactly the elected server leads',
    )
    this.metrics.stateObserver?.assume(
      state === PeerState.observing || !this.isAheadOfDisk,
      'a voter has logged all that its tree has',
    )
    const parts = this.parts.makeRoleParts()
    const isObserver = state === PeerState.observing
    if (isObserver && !this.config.quorum.isObserverLogging) {
      this.isAheadOfDisk = true
      this.replica.disk.record.setUnlogged(true)
    }
    const role = orFail(
      parts,
      () =>
        state === PeerState.leading ? new LeaderRole(parts) : new LearnerRole({ ...parts, leaderId: vote.leader, isObserver }),
      null,
    )
    if (role === null) return
    this.searchPause.roleBegun()
    this.role = role
    this.endpoints.view.role = this.roleView()
    role.start()
  }

  /** Creates the admin view of the current role. */
  private roleView(): RoleView {
    const { roleState, role, leaderId } = this
    const { serverId, membership, joinState, archive } = this.parts
    const waitingFor = (): string | null => archive?.waitingFor ?? joinState.waitingFor(role)
    return peerViewOf({ serverId, isArchive: archive !== null, membership, state: roleState, role, leaderId, waitingFor })
  }

  foreignData(data: ForeignData): void {
    this.parts.joinState.foreignData(data)
    if (data.kind === 'replaced') this.foreignHistory = data.reason
  }

  /** Sets this server's data aside, because the leader cannot synchronise from it. Calls `goOn` afterwards. */
  private replaceHistory(reason: string, goOn: () => void): void {
    const { joinState, epochs, lineage } = this.parts
    this.foreignHistory = null
    this.replica.setHistoryAside(reason).then(
      () => {
        joinState.standing = standingOf(this.config.dbAutocreate, true)
        epochs.forgetHistory()
        lineage.adoptId(0)
        if (this.isStopping) this.settleStopped()
        else goOn()
      },
      (error: unknown) => this.fail(asError(error)),
    )
  }

  private sinceLookingMs(): number {
    return this.options.runtime.clock.monotonicMs() - this.lookingSinceMs
  }

  leaderGivenUp(): void {
    this.givenUpLeaderId = this.leaderId
    if (this.leaderId !== null) this.searchPause.leaderGivenUp(this.leaderId)
  }

  joinFailed(): void {
    if (this.leaderId !== null) this.searchPause.joinFailed(this.leaderId)
  }

  successorNamed(serverId: number): void {
    const { election, epochs, votedZxid } = this.parts
    this.leaderId = serverId
    this.skipsElection = true
    election.machine.designate({
      leader: serverId,
      zxid: votedZxid,
      round: election.machine.currentVote.round,
      peerEpoch: epochs.current,
    })
  }

  get joinLimitMs(): number {
    return this.searchPause.joinLimitMs(this.leaderId ?? this.parts.serverId)
  }

  synchronised(epoch: number, hasSnapshot: boolean): void {
    const { unavailableTimeMs, leaderUnavailableTimeMs } = this.metrics.quorum
    const { joinState, election, replacement } = this.parts
    unavailableTimeMs.record(this.sinceLookingMs())
    if (this.roleState === PeerState.leading) leaderUnavailableTimeMs.record(this.sinceLookingMs())
    joinState.synchronised()
    this.parts.archive?.synchronised()
    if (!store({ onFailure: (error) => this.fail(error) }, () => this.forgetBeginning())) return
    this.metrics.stateObserver?.assume(
      epoch === this.parts.epochs.current && epoch === this.parts.epochs.accepted,
      'a server serves in the epoch that it has last promised and adopted',
    )
    this.metrics.stateObserver?.assume(this.readOnly === null, 'read-only mode ends before a server serves in a quorum')
    this.hasServed = true
    if (this.hasGivenUpData && this.roleState === PeerState.leading) this.endInheritedSessions()
    this.hasGivenUpData = false
    this.options.journal?.note({ event: 'joined', leader: this.leaderId ?? this.parts.serverId, epoch })
    this.searchPause.served()
    this.metrics.sideJobs.succeeded("leader's snapshot", this.options.logger)
    if ((this.isSnapshotDue && !hasSnapshot) || this.replica.snapshots.isOverdue) this.replica.snapshots.begin()
    this.isSnapshotDue = false
    election.synchronised(epoch)
    if (this.roleState === PeerState.leading) election.announceLeadership(this.formerLeaderIds)
    for (const id of this.formerLeaderIds) if (id !== this.leaderId) this.formerLeaderIds.delete(id)
    replacement.synchronised(epoch)
    this.parts.moves.synchronised(this.leaderId ?? this.parts.serverId)
  }

  /** Their clients may rely on ephemeral nodes that were lost. The leader accepts writes from the next turn on. */
  private endInheritedSessions(): void {
    const ids = [...this.replica.database.sessions.keys()]
    this.options.runtime.timers.soon(() => {
      for (const id of ids) this.expireSession(id, () => {})
    })
  }

  /**
   * Call when the server begins to serve. Consumes the operator's permission for a new disk, and records on the disk that it
   * belongs to this server.
   */
  private forgetBeginning(): void {
    this.parts.newDiskPermission.use()
    this.replica.disk.claim(this.parts.serverId)
  }

  /** Called when the role has ended. */
  ended(): void {
    this.metrics.stateObserver?.assume(this.role !== null, 'a role ends once')
    const wasObserving = this.roleState === PeerState.observing
    this.role = null
    if (this.isStopping) {
      this.settleStopped()
      return
    }
    this.parts.replacement.roleEnded()
    if (this.isStopping) return
    const goOn = (): void => this.goOn(wasObserving)
    if (this.foreignHistory === null) goOn()
    else this.replaceHistory(this.foreignHistory, goOn)
  }

  /**
   * An observer without a log loses what it has observed when it restarts or reloads. It may become a voter in this election, and
   * must not outvote a complete disk with the epoch of the lost data. Returns false if the disk has failed.
   */
  private forgetObservedEpoch(): boolean {
    const { membership, serverId, epochs } = this.parts
    if (this.config.quorum.isObserverLogging || !membership.committed.observers.has(serverId)) return true
    store({ onFailure: (error) => this.fail(error) }, () => epochs.fallBackTo(this.replica.lastZxid))
    return !this.isStopping
  }

  /** Starts the next election, or the role that is already assigned. */
  private goOn(wasObserving: boolean): void {
    if (this.reloadsToVote(() => this.goOn(wasObserving))) return
    this.restartElection()
    if (this.skipsElection && !this.parts.election.machine.isOutcomeOvertaken && this.replica.disk.loss === null) {
      this.assume()
      return
    }
    const { leaderId } = this
    const { election, joinState, serverId } = this.parts
    // Do not skip the leader during a lineage conflict (join-state.ts). The members resolve such a conflict by majority, and must
    // connect to the leader to do so.
    if (
      leaderId !== null &&
      leaderId !== serverId &&
      !wasObserving &&
      joinState.pauseMs === 0 &&
      this.searchPause.hasFailed(leaderId)
    ) {
      this.options.logger.warn(`This server could not follow server ${leaderId}, and now prefers any other leader`)
      election.machine.passOver(leaderId)
    }
    const diskPauseMs = this.metrics.sideJobs.failures.has("leader's snapshot") ? this.searchPause.snapshotPauseMs : 0
    const delayMs = Math.max(
      this.searchPause.after(wasObserving),
      joinState.pauseMs,
      diskPauseMs,
      this.parts.archive?.pauseMs ?? 0,
    )
    if (delayMs <= 0) this.look()
    else this.lookAfter(delayMs)
  }

  /** Schedules the next election, replacing one that was already scheduled. */
  private lookAfter(delayMs: number): void {
    this.pause?.cancel()
    this.pause = this.options.runtime.timers.after(delayMs, () => this.look())
  }

  /** Takes the role that a reconfiguration or a handover has assigned, without an election. */
  private assume(): void {
    const { election } = this.parts
    const { currentVote } = election.machine
    const state = this.assumedState(currentVote.leader)
    election.machine.assume(state)
    this.lookingSinceMs = this.options.runtime.clock.monotonicMs()
    this.options.runtime.timers.soon(() => this.begin(state, currentVote))
  }

  private assumedState(leader: number): PeerState {
    if (leader === this.parts.serverId) return PeerState.leading
    return this.parts.membership.role === 'observer' ? PeerState.observing : PeerState.following
  }

  // --- configurations --------------------------------------------------------------------------

  configurationChanged(outcome: ReconfigOutcome): void {
    const { election, configuration, serverId } = this.parts
    election.configure(configuration)
    if (outcome.vote !== null) {
      const { leader, zxid, electionEpoch, peerEpoch } = outcome.vote
      this.leaderId = leader
      election.machine.designate({ leader, zxid, round: electionEpoch, peerEpoch })
    }
    if (outcome.skipsElection !== null) this.skipsElection = outcome.skipsElection
    const { client = null, secureClient = null } = outcome.committed.member(serverId) ?? {}
    if (outcome.rebindsClientPort && client !== null) this.endpoints.moveListener(client.host, client.port)
    if (secureClient !== null) this.endpoints.moveSecureListener(secureClient)
    if (!outcome.restartsElection) return
    this.isElectionRestartDue = true
    // Deferred, because the current role is the caller.
    this.options.runtime.timers.soon(() => this.restartElection())
  }

  private restartElection(): void {
    if (!this.isElectionRestartDue || this.isStopping) return
    this.isElectionRestartDue = false
    this.parts.election.restart(this.parts.configuration)
  }

  // --- the end ---------------------------------------------------------------------------------

  stop(): Promise<void> {
    this.stopping ??= this.shutDown()
    return this.stopping
  }

  private async shutDown(): Promise<void> {
    this.isStopping = true
    this.options.logger.info('Shutting down')
    this.endReadOnly()
    this.endpoints.stop()
    const { role } = this
    const { clients, election } = this.parts
    if (role !== null) {
      const patience = this.options.runtime.timers.after(STOP_PATIENCE_MS, () => role.end(SERVER_STOPS))
      await new Promise<void>((resolve) => {
        this.settleStopped = resolve
        role.finish()
      })
      patience.cancel()
    }
    // The other members do not wait for the vote of a server whose port is closed.
    election.stop()
    await new Promise<void>((resolve) => clients.endConnections(resolve))
    this.close()
    this.settleClosed(this.replica.close())
  }

  private close(): void {
    const { joinState, leadingPort, election, replacement, clients, moves } = this.parts
    joinState.unwatch()
    leadingPort.stop()
    election.stop()
    this.parts.membershipStore?.stop()
    this.options.peerTls?.stop()
    clients.drop()
    moves.stop()
    replacement.stop()
    this.replica.stop()
  }

  /** Stops the server after a fatal error, because its data may now differ from what it has acknowledged. */
  fail(error: Error): void {
    if (this.isStopping) {
      // The role can no longer end cleanly, so the shutdown must not wait for it.
      this.options.logger.error('An error occurred during shutdown', { error })
      this.role?.abandon()
      this.settleStopped()
      return
    }
    this.metrics.failures.unrecoverable++
    this.options.logger.error('Severe unrecoverable error, exiting', { error })
    this.isStopping = true
    this.stopping = Promise.resolve()
    this.role?.abandon()
    this.endReadOnly()
    this.endpoints.stop()
    this.close()
    this.settleClosed(error)
  }
}
