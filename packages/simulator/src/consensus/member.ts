// One process of a server. It connects the server's own parts as `QuorumPeer` and `PeerParts` do, but without clients, trees or files.

import {
  type CurrentVote,
  type DiskLoss,
  type DiskVerdict,
  type ElectionConfiguration,
  type Joining,
  type Membership,
  makeQuorumVerifier,
  mayVote,
  type QuorumVerifier,
  type ReconfigOutcome,
  Replacements,
  standingOf,
  voteOf,
} from '@tskeeper/core'
import type { Logger, TimerHandle } from '@tskeeper/protocol/basics'
import { PeerState } from '@tskeeper/protocol/server'
import type { Runtime, ServerConfig } from '@tskeeper/server'
import { ElectionService, EnsembleMembership, JoinState, LeadingPort, SearchPause } from '@tskeeper/server/internals'
import { Following } from './following.ts'
import { contains, type Disk, type Transaction } from './history.ts'
import { Leading } from './leading.ts'
import { check } from './ledger.ts'
import type { EventName, RoleHost, Shared } from './parts.ts'
import { Replica } from './replica.ts'
import { addressOf, ELECTION_PORT } from './settings.ts'

/** What outlives the process. */
export interface Home {
  readonly id: number
  readonly disk: Disk
  readonly logger: Logger
  /** The configuration files are not on the disk of the data. */
  committed: QuorumVerifier
  lastSeen: QuorumVerifier
  /** The disk answers nothing until this time. */
  readonly diskBusyUntilMs: number
  note(event: EventName): void
}

export class Member implements RoleHost {
  readonly id: number
  readonly shared: Shared
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly disk: Disk
  readonly replica: Replica
  readonly membership: EnsembleMembership
  readonly election: ElectionService
  readonly replacements: Replacements = new Replacements((id) => this.shared.replacementIn(this.replica.tree, id))
  readonly joinState: JoinState
  readonly searchPause: SearchPause
  readonly port: LeadingPort
  refusedTruncation: Joining | null = null
  givenUpLeaderId: number | null = null
  shownTree: Transaction | null = null
  role: Leading | Following | null = null
  isServing = false
  isLooking = false
  private readonly home: Home
  private readonly formerLeaderIds = new Set<number>()
  private leaderId: number | null = null
  private isObserving = false
  private skipsElection = false
  private isElectionRestartDue = false
  private isSyncing = false
  private pause: TimerHandle | null = null

  constructor(home: Home, shared: Shared, runtime: Runtime) {
    const { id, disk, logger } = home
    this.home = home
    this.id = id
    this.shared = shared
    this.config = shared.settings.config
    this.runtime = runtime
    this.logger = logger
    this.disk = disk
    if (disk.loss !== null && disk.isApproved) disk.acceptLoss()
    this.replica = new Replica(disk, shared.settings.windowEntries, shared.ledger)
    this.searchPause = new SearchPause(this.config, runtime.random)
    this.membership = this.makeMembership()
    const standAgain = (): void => this.election.standForElection(this.votedZxid, this.votedEpoch)
    this.port = new LeadingPort({
      runtime,
      logger,
      serverId: id,
      listensOnAllAddresses: false,
      configuration: () => this.membership.committed,
      onFree: standAgain,
    })
    const joinParts = {
      timers: runtime.timers,
      logger,
      dataDir: this.config.dataDir,
      permission: { path: 'initialize', isGranted: () => disk.isApproved },
      port: this.port,
      election: () => this.election,
      disk: this,
      onLossAccepted: () => this.acceptLoss(),
      onTrusted: standAgain,
    }
    this.joinState = new JoinState(joinParts, standingOf(true, disk.isEmptied))
    this.election = this.makeElection()
    this.lookAfter(0)
  }

  /** A disk from elsewhere cannot tell what this server has acknowledged. */
  get verdict(): DiskVerdict {
    const { loss, ownerId } = this.disk
    const isOwn = (ownerId ?? this.id) === this.id
    if (loss === null) return { kind: isOwn ? 'whole' : 'foreign' }
    return { kind: 'incomplete', ...loss, claim: isOwn ? loss.claim : null }
  }

  get loss(): DiskLoss | null {
    return this.disk.loss
  }

  get isOutvoted(): boolean {
    return !mayVote(this.joinState.disk)
  }

  get isFavouredByOracle(): boolean {
    return this.id === this.shared.settings.favouredId
  }

  get leading(): Leading | null {
    return this.role instanceof Leading ? this.role : null
  }

  private get votedZxid(): number {
    return voteOf(this.joinState.disk, { lastZxid: this.replica.lastZxid, currentEpoch: this.disk.currentEpoch }).lastZxid
  }

  private get votedEpoch(): number {
    return voteOf(this.joinState.disk, { lastZxid: this.replica.lastZxid, currentEpoch: this.disk.currentEpoch }).currentEpoch
  }

  private get configuration(): ElectionConfiguration {
    const { role, committed, lastSeen } = this.membership
    return { role, committed, lastSeen }
  }

  private makeMembership(): EnsembleMembership {
    const { home, id } = this
    return new EnsembleMembership(home.committed, home.lastSeen, home.committed.observers.has(id) ? 'observer' : 'participant', {
      serverId: id,
      isReconfigEnabled: this.config.reconfigEnabled,
      replica: { database: { setConfig: () => {} } },
      changeTree: () => {},
      clock: this.runtime.clock,
      currentLeader: () => this.leaderId,
      onChanged: (outcome) => this.configurationChanged(outcome),
      onProposed: () => this.election.configure(this.configuration),
      files: {
        proposed: (config) => {
          home.lastSeen = config
          this.note('learns of a change')
        },
        activated: (config) => {
          check(config.version > home.committed.version, 'I14', 'the version of the committed configuration must increase')
          home.committed = config
          if (home.lastSeen.version < config.version) home.lastSeen = config
          this.note('activates a change')
        },
        nextDone: () => {
          home.lastSeen = home.committed
        },
      },
    })
  }

  private makeElection(): ElectionService {
    const { quorum, tickTimeMs, syncLimit } = this.config
    const { timers } = this.runtime
    const oracle = { isAllowed: () => this.isFavouredByOracle, intervalMs: tickTimeMs / 2, patienceMs: () => 2 * tickTimeMs }
    const settings = {
      connectTimeoutMs: quorum.electionConnectTimeoutMs,
      handshakeTimeoutMs: tickTimeMs * syncLimit,
      minIntervalMs: quorum.notificationIntervalMinMs,
      maxIntervalMs: quorum.notificationIntervalMaxMs,
      bindAttemptsMax: 0,
      keepAlive: false,
      listensOnAllAddresses: false,
      isMultiAddressEnabled: false,
      reachabilityTimeoutMs: quorum.reachabilityCheckTimeoutMs,
      authentication: null,
      oracle: this.shared.settings.features.has('oracle') ? oracle : null,
      formerAddresses: [{ host: addressOf(this.id), port: ELECTION_PORT }],
      replacements: this.replacements,
      quorumProofMs: 2 * tickTimeMs * (syncLimit + 1),
    }
    const recovered = { lastZxid: this.votedZxid, currentEpoch: this.votedEpoch }
    return new ElectionService(this.id, this.configuration, recovered, settings, this.runtime, this.logger, {
      decided: (state, vote, supporters) => {
        const isQuorum = this.shared.ledger.isQuorum(this.membership.committed, supporters)
        check(settings.oracle !== null || isQuorum, 'election', 'the supporters must be a quorum')
        timers.soon(() => this.begin(state, vote))
        this.note(state === PeerState.leading ? 'wins' : 'follows')
      },
      voterLooking: (id) => this.leading?.voterLooks(id),
      leaderReplaced: (id) => this.end(`server ${id} leads in a later epoch`),
      adoptConfiguration: (membership) => this.adoptConfiguration(membership),
      leaderMissed: (id, epoch) => this.role?.leaderMissed(id, epoch),
      failed: (error) => {
        throw error
      },
    })
  }

  note(event: EventName): void {
    this.home.note(event)
  }

  afterDisk(action: () => void): void {
    const { role, runtime, shared } = this
    const busyMs = Math.max(this.home.diskBusyUntilMs - runtime.clock.monotonicMs(), 0)
    runtime.timers.after(busyMs + shared.random.next() * shared.settings.syncMs, () => {
      if (this.role === role) action()
    })
  }

  /** A sync may cover only a part of the log. */
  syncLog(): void {
    const { disk } = this
    if (this.isSyncing || disk.unsyncedCount === 0) return
    this.isSyncing = true
    this.afterDisk(() => {
      this.isSyncing = false
      disk.unsyncedCount = this.shared.random.below(Math.min(disk.unsyncedCount, 3))
      this.role?.logged(disk.durable.zxid)
      this.syncLog()
    })
  }

  private lookAfter(delayMs: number): void {
    this.pause?.cancel()
    this.pause = this.runtime.timers.after(delayMs, () => this.look())
  }

  private look(): void {
    this.isLooking = true
    this.election.lookForLeader(this.votedZxid, this.votedEpoch, this.joinState.electionPart)
    if (this.givenUpLeaderId !== null) this.election.machine.unreachable(this.givenUpLeaderId)
    this.givenUpLeaderId = null
    this.joinState.watch()
    this.note('looks')
  }

  private acceptLoss(): void {
    if (!this.isLooking || this.election.machine.state !== PeerState.looking) return
    this.disk.acceptLoss()
    this.election.restart(this.configuration)
    this.lookAfter(0)
  }

  private begin(state: PeerState, { leader }: CurrentVote): void {
    check(this.role === null, 'roles', 'a server must have only one role at a time')
    check(state !== PeerState.leading || this.loss === null, 'roles', 'an incomplete disk must not lead')
    this.isLooking = false
    this.pause?.cancel()
    this.joinState.unwatch()
    this.leaderId = leader
    this.formerLeaderIds.add(leader)
    this.skipsElection = false
    this.isObserving = state === PeerState.observing
    this.role = state === PeerState.leading ? new Leading(this) : new Following(this, leader, this.isObserving)
    this.searchPause.roleBegun()
    this.role.start()
  }

  synchronised(epoch: number): void {
    const { disk, election, formerLeaderIds } = this
    this.shared.ledger.shown(this.replica.tree)
    this.shared.ledger.doubtful.delete(this.id)
    this.isServing = true
    disk.isApproved = false
    disk.isEmptied = false
    disk.ownerId = this.id
    if (this.shared.settings.features.has('purge')) this.replica.purge(this.shared.random.pick([0, 1, 5]))
    this.joinState.synchronised()
    this.searchPause.served()
    election.synchronised(epoch)
    if (this.leading !== null) election.announceLeadership(formerLeaderIds)
    for (const id of formerLeaderIds) if (id !== this.leaderId) formerLeaderIds.delete(id)
  }

  successorNamed(leader: number): void {
    const { machine } = this.election
    this.leaderId = leader
    this.skipsElection = true
    machine.designate({ leader, zxid: this.votedZxid, round: machine.currentVote.round, peerEpoch: this.disk.currentEpoch })
  }

  end(reason: string, repair?: 'set aside'): void {
    const { role, disk, replica } = this
    this.runtime.timers.soon(() => {
      if (role === null || this.role !== role) return
      this.logger.warn(`The role is over: ${reason}`)
      if (this.isServing) this.shownTree = replica.tree
      this.role = null
      this.isServing = false
      this.isSyncing = false
      role.stop()
      this.election.beginLooking(role.heartbeats.lastDelayMs())
      if (repair === 'set aside') {
        disk.setAside()
        this.joinState.standing = 'emptied'
      }
      if (repair === 'set aside' || (role instanceof Following && role.isUnstored)) replica.reload()
      if (disk.unsyncedCount > 0) this.afterDisk(() => this.goOn())
      else this.goOn()
    })
  }

  private goOn(): void {
    const { disk, replica, leaderId, joinState, searchPause } = this
    disk.unsyncedCount = 0
    check(contains(disk.last, replica.tree), 'I10', 'the tree must be a prefix of the history on disk')
    replica.window.truncate(disk.last.zxid)
    replica.window.commit(Number.POSITIVE_INFINITY, replica.tree.zxid)
    this.restartElection()
    const { machine } = this.election
    if (this.skipsElection && !machine.isOutcomeOvertaken && disk.loss === null) {
      const vote = machine.currentVote
      const learning = this.membership.role === 'observer' ? PeerState.observing : PeerState.following
      const state = vote.leader === this.id ? PeerState.leading : learning
      machine.assume(state)
      return this.runtime.timers.soon(() => this.begin(state, vote))
    }
    const wasFollowing = leaderId !== null && leaderId !== this.id && !this.isObserving
    if (wasFollowing && joinState.pauseMs === 0 && searchPause.hasFailed(leaderId)) machine.passOver(leaderId)
    this.lookAfter(Math.max(searchPause.after(this.isObserving), joinState.pauseMs))
  }

  private adoptConfiguration(membership: Membership): boolean {
    if (!this.config.reconfigEnabled || !this.membership.adopt(makeQuorumVerifier(membership))) return false
    this.election.restart(this.configuration)
    if (this.isLooking) this.lookAfter(0)
    return true
  }

  private configurationChanged({ vote, skipsElection, restartsElection }: ReconfigOutcome): void {
    this.election.configure(this.configuration)
    if (vote !== null) {
      this.leaderId = vote.leader
      this.election.machine.designate({
        leader: vote.leader,
        zxid: vote.zxid,
        round: vote.electionEpoch,
        peerEpoch: vote.peerEpoch,
      })
    }
    this.skipsElection = skipsElection ?? this.skipsElection
    if (!restartsElection) return
    this.isElectionRestartDue = true
    this.runtime.timers.soon(() => this.restartElection())
  }

  private restartElection(): void {
    if (this.isElectionRestartDue) this.election.restart(this.configuration)
    this.isElectionRestartDue = false
  }
}
