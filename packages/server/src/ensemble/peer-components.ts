// Creates and wires the components of an ensemble member. `MemberLifecycle` decides when each of them acts.

import {
  type Database,
  type DiskVerdict,
  type ElectionConfiguration,
  type Member,
  type MemberEffects,
  MemberLifecycle,
  MemberReplacements,
  type MemberRuntimeState,
  type Membership,
  makeQuorumVerifier,
  type ReconfigOutcome,
  restoreMarkOf,
} from '@tskeeper/core'
import { isAwaitingLeader } from '@tskeeper/storage/directory/quarantine/history-switch'
import type { RecoveryResult } from '@tskeeper/storage/directory/recovery'
import { directoryOf } from '@tskeeper/storage/disk/file-names'
import { localMember } from '../config/local-member.ts'
import { isDataLossAccepted } from '../persistence/load-replica.ts'
import type { Replica } from '../persistence/replica.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { ServerEndpoints } from '../serving/endpoints.ts'
import type { ServerDeps } from '../serving/running-server.ts'
import { logEntryReadLimitBytes } from '../writes/transaction-limits.ts'
import { ArchiveMemberPolicy, DEFAULT_MEMBER_POLICY, type MemberPolicy } from './archive-member-policy.ts'
import { ClientFrontend } from './client-frontend.ts'
import { diskChoicesText } from './disk-choices.ts'
import { DiskProbe } from './disk-probe.ts'
import { type ElectionOracle, ElectionService, electionAddressesOf, electionSettingsOf } from './election/election-service.ts'
import { QuorumOracleFile } from './election/oracle.ts'
import { EnsembleMembership } from './ensemble-membership.ts'
import { EpochStore } from './epoch-store.ts'
import { JoinStatusReporter } from './join-status-reporter.ts'
import { QuorumPortBindMonitor } from './leader/quorum-port-bind-monitor.ts'
import { type LeaderTransferHost, LeaderTransferTracker } from './leader-transfer-tracker.ts'
import { AuthenticatedNetwork } from './link/authenticated-network.ts'
import { DnsCachingNetwork } from './link/dns-caching-network.ts'
import { LocalHistory } from './local-history.ts'
import type { MemberDeps } from './member-deps.ts'
import { MembershipStore } from './membership-store.ts'
import { NewDiskPermission } from './new-disk-permission.ts'
import { EnsembleRestore } from './restore/ensemble-restore.ts'
import type { Role, RoleDeps } from './role.ts'
import { MemberPacketLimits } from './sync/member-packet-limits.ts'

/**
 * The quorum oracle (`oraclePath`) must grant permission for this many ticks before a server leads alone. Right after startup the wait is
 * `initLimit` ticks instead, because the other server may be starting too.
 */
const LONE_TIMEOUT_TICKS = 2

/** The state of a member when its process starts. */
export interface PeerInitialState {
  readonly deps: ServerDeps
  readonly replica: Replica
  readonly recovery: RecoveryResult<Database>
  /** True if an operator has allowed this server's new disk to count towards a quorum. */
  readonly isNewDiskApproved: boolean
}

/** The interface through which the components call the member. */
export interface QuorumPeerCallbacks extends MemberEffects, LeaderTransferHost {
  readonly role: Role | null
  /** Called when another member has sent a newer configuration. Returns true if this server adopts it. */
  adoptConfiguration(membership: Membership): boolean
  configurationChanged(outcome: ReconfigOutcome): void
  ended(): void
  fail(error: Error): void
}

export class QuorumPeerComponents implements MemberRuntimeState {
  readonly member: MemberLifecycle
  readonly replica: Replica
  readonly serverId: number
  readonly endpoints: ServerEndpoints
  readonly clients: ClientFrontend
  readonly moves: LeaderTransferTracker
  readonly membership: EnsembleMembership
  readonly membershipStore: MembershipStore | null
  readonly epochs: EpochStore
  readonly localHistory: LocalHistory
  readonly policy: MemberPolicy
  readonly joinState: JoinStatusReporter
  readonly leadingPort: QuorumPortBindMonitor
  readonly newDiskPermission: NewDiskPermission
  readonly election: ElectionService
  /** Replaces the data of the ensemble with a backup. */
  readonly ensembleRestore: EnsembleRestore
  private readonly start: PeerInitialState
  private readonly host: QuorumPeerCallbacks
  private readonly diskProbe: DiskProbe
  private readonly limits: MemberPacketLimits
  private readonly oracle: QuorumOracleFile | null
  private readonly addresses: DnsCachingNetwork
  /** For elections: connections to other servers are encrypted, if the configuration says so. */
  private readonly peerRuntime: Runtime
  /** The runtime for leader-learner connections: like `peerRuntime`, plus authentication if that is configured. */
  private readonly linkRuntime: Runtime

  constructor(start: PeerInitialState, host: QuorumPeerCallbacks) {
    this.start = start
    this.host = host
    const { deps, replica, recovery } = start
    this.replica = replica
    const { config, runtime, logger, peerTls } = deps
    const { directories } = replica
    const member = localMember(config)
    this.serverId = member.id
    const { lookUp } = runtime.network
    const network = peerTls?.network ?? runtime.network
    const isForeign = (address: string): boolean =>
      this.election.screening.foreignServers.some((server) => server.isDialled && server.address === address)
    const families = { isIpv4Only: config.isIpv4Only, keepsIpv6ForMembers: config.ipv4Exemptions.includes('peers') }
    this.addresses = new DnsCachingNetwork({ ...runtime, network, lookUp, ...families }, logger, isForeign)
    this.peerRuntime = { ...runtime, network: this.addresses }
    this.linkRuntime = this.makeLinkRuntime()
    this.limits = new MemberPacketLimits(config)
    this.epochs = new EpochStore(
      runtime.disk,
      directories.snapshotDirectory,
      replica.database.lastZxid,
      replica.integrityMonitor.record,
    )
    this.membershipStore = membershipStoreOf(start, member.id, host)
    const configDirectory = config.reconfigEnabled && config.configPath !== null ? directoryOf(config.configPath) : null
    this.diskProbe = new DiskProbe(runtime, directories.snapshotDirectory, configDirectory)
    this.membership = this.makeMembership(member.role)
    this.followMembers()
    this.localHistory = new LocalHistory({
      window: replica.window,
      record: replica.integrityMonitor.record,
      heldZxids: () => replica.heldZxids,
      queue: replica.learnerReads,
      disk: runtime.disk,
      logDirectory: directories.logDirectory,
      snapshotDirectory: directories.snapshotDirectory,
      entryLengthMax: logEntryReadLimitBytes(config),
      logger,
    })
    this.policy = config.quorum.isArchive
      ? new ArchiveMemberPolicy(this.makeMemberDeps(), this.localHistory)
      : DEFAULT_MEMBER_POLICY
    const isApproved = start.isNewDiskApproved || isDataLossAccepted(replica, config)
    this.newDiskPermission = new NewDiskPermission(runtime.disk, directories, logger, isApproved)
    this.leadingPort = new QuorumPortBindMonitor({
      runtime: this.linkRuntime,
      logger,
      serverId: this.serverId,
      listensOnAllAddresses: config.quorum.listensOnAllAddresses,
      configuration: () => this.membership.committed,
      onFree: () => this.member.standForElection(),
    })
    const awaitsLeader = isAwaitingLeader(runtime.disk, directories)
    const found = { hasDatabase: recovery.lastZxid >= 0, awaitsLeader, hasReplayed: recovery.replayedCount > 0 }
    this.member = new MemberLifecycle({ serverId: member.id, config, random: runtime.random, found }, this, host)
    this.joinState = new JoinStatusReporter({
      timers: runtime.timers,
      logger,
      diskChoices: () =>
        diskChoicesText(
          {
            config,
            directories,
            supervisor: runtime.supervisor,
            permissionPath: this.newDiskPermission.path,
            exists: (path) => runtime.disk.exists(path),
          },
          this.localHistory.id,
        ),
      permission: this.newDiskPermission,
      port: this.leadingPort,
      election: () => this.election,
      member: this.member,
    })
    this.ensembleRestore = this.makeEnsembleRestore()
    this.moves = new LeaderTransferTracker(host, runtime.timers)
    this.endpoints = new ServerEndpoints({
      ...deps,
      replica,
      restoreTarget: this.ensembleRestore,
      moveLeader: (targetId) => this.moves.move(targetId),
    })
    this.clients = new ClientFrontend({ ...this.makeMemberDeps(), endpoints: this.endpoints })
    const { oraclePath } = config.quorum
    this.oracle = oraclePath === null ? null : new QuorumOracleFile(oraclePath, runtime.disk, logger)
    this.election = this.makeElection()
  }

  get verdict(): DiskVerdict {
    return this.replica.integrityMonitor.verdict
  }

  get restore(): MemberRuntimeState['restore'] {
    return restoreMarkOf(this.replica.database)
  }

  get isApproved(): boolean {
    return this.newDiskPermission.isGranted()
  }

  get isElectorOnly(): boolean {
    return this.leadingPort.problem !== null
  }

  get pauseMs(): number {
    const isDiskFull = this.start.deps.metrics.backgroundTasks.failures.has("leader's snapshot")
    return Math.max(isDiskFull ? this.member.backoff.snapshotPauseMs : 0, this.policy.pauseMs)
  }

  get lastSyncMs(): number {
    return this.replica.log.lastSyncMs
  }

  get configuration(): ElectionConfiguration {
    const { role, committed, lastSeen } = this.membership
    return { role, committed, lastSeen, isArchive: this.start.deps.config.quorum.isArchive }
  }

  /**
   * If a client port is to be bound to the server's own host name, waits until that name resolves. The election listener logs
   * failed lookups.
   */
  async awaitClientAddress(): Promise<void> {
    const { config } = this.start.deps
    const hosts = [config.clientPortAddress, config.secureClientPortAddress]
    for (const { host } of localMember(config).addresses) if (hosts.includes(host)) await this.addresses.known(host)
  }

  private makeMemberDeps(): Omit<MemberDeps, 'endpoints'> {
    const { replica, serverId, membership, linkRuntime: runtime } = this
    return { ...this.start.deps, runtime, replica, serverId, membership, onFailure: (error) => this.host.fail(error) }
  }

  /** Returns the dependencies of a new role. */
  makeRoleDeps(): RoleDeps {
    const { host, election, member } = this
    return {
      ...this.makeMemberDeps(),
      endpoints: this.endpoints,
      member,
      clients: this.clients,
      policy: this.policy,
      oracle: this.oracle,
      limits: this.limits,
      epochs: this.epochs,
      diskProbe: this.diskProbe,
      localHistory: this.localHistory,
      neighbours: election.screening.guard,
      newDiskPermission: this.newDiskPermission,
      heardIds: election.heardIds,
      onPortProblem: (problem) => this.leadingPort.failed(problem),
      onEnding: (stalledUntilMs) => election.beginLooking(stalledUntilMs),
      onEnded: () => this.epochs.whenIdle(() => this.membership.whenStored(() => host.ended())),
    }
  }

  private makeLinkRuntime(): Runtime {
    const { config, runtime, logger, sasl } = this.start.deps
    const peers = sasl?.peers ?? null
    if (peers === null) return this.peerRuntime
    const timeoutMs = config.tickTimeMs * config.initLimit
    return { ...runtime, network: new AuthenticatedNetwork(this.peerRuntime.network, peers, timeoutMs, logger) }
  }

  private makeMembership(role: EnsembleMembership['role']): EnsembleMembership {
    const { serverId, host, replica } = this
    const { config, runtime } = this.start.deps
    const committed = makeQuorumVerifier(config.membership ?? { members: new Map(), hierarchy: null, version: 0 })
    const lastSeen = config.lastSeenMembership === null ? committed : makeQuorumVerifier(config.lastSeenMembership)
    return new EnsembleMembership(committed, lastSeen, role, {
      serverId,
      reconfigEnabled: config.reconfigEnabled,
      isArchive: config.quorum.isArchive,
      replica,
      clock: runtime.clock,
      currentLeader: () => this.member.leaderId,
      changeTree: (change) => this.clients.changeTree(change),
      onChanged: (outcome) => {
        this.followMembers()
        host.configurationChanged(outcome)
      },
      onProposed: () => {
        this.followMembers()
        this.election.configure(this.configuration)
      },
      files: this.membershipStore,
    })
  }

  /** The members of a proposed configuration may authenticate too, because its commit may need their acknowledgements. */
  private followMembers(): void {
    const { sasl, peerTls } = this.start.deps
    const hostsOf = (): string[] => {
      const { committed, lastSeen } = this.membership
      const members = [...committed.membership.members.values(), ...lastSeen.membership.members.values()]
      // Few lookups run at a time. This server's ports wait for its own name, and elections for those of the voters.
      const rankOf = ({ id, role }: Member): number => (id === this.serverId ? 0 : role === 'participant' ? 1 : 2)
      members.sort((one, other) => rankOf(one) - rankOf(other))
      return members.flatMap(({ addresses }) => addresses.map(({ host }) => host))
    }
    sasl?.peers?.followMembers(hostsOf)
    if (peerTls !== null || this.start.deps.config.ipv4Exemptions.includes('peers')) this.addresses.followMembers(hostsOf)
  }

  private makeEnsembleRestore(): EnsembleRestore {
    const { host } = this
    return new EnsembleRestore({
      ...this.makeMemberDeps(),
      epochs: this.epochs,
      servingRole: () => host.servingRole,
      isSynchronising: () => host.role?.progress === 'synchronization',
      leaderId: () => this.member.leaderId,
    })
  }

  private makeElection(): ElectionService {
    const { host } = this
    const { config, runtime, logger, sasl } = this.start.deps
    return new ElectionService(
      this.serverId,
      this.configuration,
      this.member.vote,
      {
        ...electionSettingsOf(config),
        authentication: sasl?.peers ?? null,
        oracle: this.makeElectionOracle(),
        learnAddress: (name) => this.addresses.learn(name),
        history: {
          clusterId: () => this.localHistory.id,
          hasTransactions: () => this.replica.lastTransactionZxid > 0,
          compare: (marks, done) => this.localHistory.compare(marks, done),
        },
        formerAddresses: electionAddressesOf(config.formerMember),
        replacements: MemberReplacements.inTree(() => this.replica.database),
      },
      this.peerRuntime,
      logger,
      {
        // The next three callbacks are deferred, because a role may end at once and re-enter the election.
        decided: (state, vote) => runtime.timers.soon(() => this.member.beginRole(state, vote.leader)),
        voterLooking: (serverId) => runtime.timers.soon(() => (host.role?.leadership ?? this.member).voterIsLooking(serverId)),
        leaderReplaced: (serverId) => {
          runtime.timers.soon(() => host.role?.end(`server ${serverId} leads in a later epoch`))
        },
        adoptConfiguration: (membership) => host.adoptConfiguration(membership),
        leaderMissed: (serverId, epoch) => host.role?.leaderMissed(serverId, epoch),
        failed: (error) => host.fail(error),
      },
    )
  }

  private makeElectionOracle(): ElectionOracle | null {
    const { oracle, member } = this
    const { tickTimeMs, initLimit } = this.start.deps.config
    if (oracle === null) return null
    return {
      isAllowed: () => oracle.isAllowed(),
      intervalMs: tickTimeMs / 2,
      timeoutMs: () => tickTimeMs * (member.servedEpoch > 0 ? LONE_TIMEOUT_TICKS : Math.max(initLimit, LONE_TIMEOUT_TICKS)),
    }
  }
}

/** Returns null, so that no files are written, if reconfiguration is disabled or the configuration did not come from a file. */
function membershipStoreOf(
  { deps: { config, runtime, logger, metrics }, replica }: PeerInitialState,
  serverId: number,
  host: QuorumPeerCallbacks,
): MembershipStore | null {
  const { configPath, dataDir, membership } = config
  if (!config.reconfigEnabled || configPath === null || membership === null) return null
  const deps = {
    ...runtime,
    logger,
    backgroundTasks: metrics.backgroundTasks,
    configPath,
    dataDir,
    serverId,
    servingLog: () => (host.role?.hasAdoptedEpoch ? replica.log : null),
    onFailure: (error: Error) => host.fail(error),
  }
  const store = new MembershipStore(deps, membership, config.lastSeenMembership)
  store.start(config.dynamicConfigFile === null)
  return store
}
