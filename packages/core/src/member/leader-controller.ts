// The decisions of an elected leader, from the election until its role ends. The controller owns the role's state machines (`Leader`
// and `FastHeartbeats`), and connects them with the election and the member's lifecycle. Its shell only moves bytes and stores files.
//
//     shell --packets, completed disk writes--> leader, fastHeartbeats --effects--> controller --I/O--> shell
//     election --looking voters, reports of silence-------------------------------> controller

import type { TimerHandle } from '@tskeeper/protocol/basics'
import type { MemberReplacements } from '../membership/member-replacements.ts'
import { type FastHeartbeatEffects, FastHeartbeats } from '../zab/fast-heartbeats.ts'
import type { LearnerHistory } from '../zab/history-comparison.ts'
import { Leader } from '../zab/leader.ts'
import type { LeaderEffects } from '../zab/leader-effects.ts'
import { EMPTY_DISK_WAIT_MS } from '../zab/replaced-disk-fence.ts'
import { LookingVoterTracker } from './looking-voter-tracker.ts'
import type { RoleContext, RoleShell } from './role-context.ts'

/** The effects of `Leader` that need no I/O. */
type Decisions = 'adoptedEpochOf' | 'outvoted' | 'yieldedLeadership' | 'awaitsQuorum' | 'resign' | 'established'

export interface LeaderShell<Link extends object>
  extends RoleShell,
    Omit<LeaderEffects<Link>, Decisions>,
    Pick<FastHeartbeatEffects<Link>, 'hasLeases' | 'sendFastHeartbeat'> {
  /** For checks: a quorum has this server's history. Either `serve` or `end` follows. */
  established(): void
  /** See `LeaderEffects.established`. */
  serve(zxid: number): void
  /** For metrics: the role ends next, because voters look for another leader. */
  abandonedByVoters(): void
  newClusterId(): number
}

export class LeaderController<Link extends object> {
  readonly leader: Leader<Link>
  readonly fastHeartbeats: FastHeartbeats<Link>
  private readonly context: RoleContext
  private readonly shell: LeaderShell<Link>
  /** Set from the binding of the quorum port until a quorum has this server's history, or the role ends. */
  private lookingVoters: LookingVoterTracker | null = null
  /** The cluster ID that this leader has chosen for a new ensemble, or 0. */
  private foundingId = 0

  constructor(context: RoleContext, replacements: MemberReplacements, shell: LeaderShell<Link>) {
    const { serverId, config, member, neighbours } = context
    const { epochs, replica, restore, configuration } = member.info
    this.context = context
    this.shell = shell
    this.leader = new Leader<Link>(
      {
        sid: serverId,
        acceptedEpoch: member.skip.epochToExceed,
        currentEpoch: epochs.current,
        lastZxid: replica.lastZxid,
        hasTransactions: replica.lastTransactionZxid > 0,
        disk: member.disk,
        restore,
        committed: configuration.committed,
        lastSeen: configuration.lastSeen ?? configuration.committed,
        isReconfigEnabled: config.reconfigEnabled,
        replacements,
        neighbours,
        tickTimeMs: config.tickTimeMs,
        aheadBackoff: member.backoff.aheadBackoff,
        initLimitTicks: config.initLimit,
        syncLimitTicks: config.syncLimit,
        snapshotSyncsMax: config.quorum.snapshotSyncsMax,
        diffSyncsMax: config.quorum.diffSyncsMax,
      },
      this.makeEffects(),
    )
    this.fastHeartbeats = this.makeFastHeartbeats()
  }

  /** For LEADERINFO: see `LearnerController.keepLeader`. */
  get hasRunStandalone(): boolean {
    return this.context.member.disk.kind === 'standalone'
  }

  private get nowMs(): number {
    return this.shell.runtime.clock.monotonicMs()
  }

  /**
   * The cluster ID for LEADERINFO, or 0. The leader of a new ensemble chooses it now, so that a quorum stores it before the first
   * transaction. Otherwise a successor could choose another, and this server would stay out with transactions that only it has logged.
   */
  announcedClusterId(): number {
    const { id } = this.shell.localHistory
    if (id !== 0 || this.context.member.info.replica.lastTransactionZxid > 0) return id
    this.foundingId ||= this.shell.newClusterId()
    return this.foundingId
  }

  /** The cluster ID under which this leader serves. With data from Apache's server, a learner may have one already. */
  servingClusterId(): number {
    return this.announcedClusterId() || this.leader.learnersClusterId || this.shell.newClusterId()
  }

  // --- inputs ----------------------------------------------------------------------------------

  /** The quorum port is bound. */
  start(): void {
    const { config, member, serverId } = this.context
    const { backoff } = member
    const { epochWaitMs } = config.quorum
    this.lookingVoters = new LookingVoterTracker(
      this.nowMs,
      epochWaitMs,
      backoff.joinLimitMs(serverId),
      backoff.backoffOf(serverId),
    )
    if (this.leader.expectEmptyDisks(member.info.election.machine.likelyNewDiskIds))
      this.shell.runtime.timers.after(EMPTY_DISK_WAIT_MS, () => this.leader.stopExpectingEmptyDisks())
    this.leader.start()
  }

  /** The role has ended. */
  stop(): void {
    this.lookingVoters = null
    this.leader.stop()
    this.fastHeartbeats.stop()
  }

  /** Call every `leader.heartbeatMs`. */
  heartbeat(): void {
    if (this.leader.awaitsApproval && this.context.member.info.isApproved) this.leader.approveNewDisks()
    this.leader.heartbeat()
  }

  /** Another voter is looking for a leader. The role may end at once, so the election must not be on the call stack. */
  voterIsLooking(voterId: number): void {
    // Do not give up while a quorum is being synchronised, which can take long.
    if (this.lookingVoters === null || this.leader.isQuorumJoining) return
    const { member, serverId } = this.context
    const reason = this.lookingVoters.reasonToEnd(voterId, member.info.configuration.committed, this.nowMs)
    if (reason === null) return
    this.shell.abandonedByVoters()
    member.backoff.leaderAbandoned(serverId)
    this.shell.end(reason)
  }

  /** Another voter reports that it has lost its leader. */
  leaderMissed(voterId: number): void {
    // Deferred, because the election is the caller, and ending the role would re-enter it.
    if (this.leader.awaitsVoter(voterId)) this.shell.runtime.timers.soon(() => this.voterIsLooking(voterId))
    else if (this.leader.needsAbsentVoter) this.context.member.announceWin()
  }

  // --- the effects of the state machines -------------------------------------------------------

  private makeEffects(): LeaderEffects<Link> {
    const { shell } = this
    const { member } = this.context
    return {
      persistAcceptedEpoch: (epoch) => this.persistAcceptedEpoch(epoch),
      persistCurrentEpoch: (epoch) => this.persistCurrentEpoch(epoch),
      synchronise: (link, learner) => this.synchronise(link, learner),
      awaitsQuorum: () => this.awaitsQuorum(),
      established: (zxid) => this.established(zxid),
      resign: (reason, promisedEpoch) => this.resign(reason, promisedEpoch),
      adoptedEpochOf: (sid) => member.info.election.machine.adoptedEpochOf(sid),
      outvoted: (sids) => member.dataConflictFound({ kind: 'outvoted', sids }),
      yieldedLeadership: () => member.backoff.yieldedLeadership(),
      sendNewLeader: (link, zxid, config) => {
        this.fastHeartbeats.learnerJoins()
        shell.sendNewLeader(link, zxid, config)
      },
      sendUpToDate: (link, learner) => {
        shell.sendUpToDate(link, learner)
        this.fastHeartbeats.learnerJoins()
      },
      // The rest is plain I/O.
      localHistory: shell.localHistory,
      adoptLastSeen: shell.adoptLastSeen.bind(shell),
      sendLeaderInfo: shell.sendLeaderInfo.bind(shell),
      proposeNoOp: shell.proposeNoOp.bind(shell),
      reportForeignDisk: shell.reportForeignDisk.bind(shell),
      synchronising: shell.synchronising.bind(shell),
      sendPing: shell.sendPing.bind(shell),
      roundDue: shell.roundDue.bind(shell),
      roundConfirmed: shell.roundConfirmed.bind(shell),
      activate: shell.activate.bind(shell),
      commit: shell.commit.bind(shell),
      commitReconfig: shell.commitReconfig.bind(shell),
      replyToSync: shell.replyToSync.bind(shell),
      queryOracle: shell.queryOracle.bind(shell),
      restrictRootAcl: shell.restrictRootAcl.bind(shell),
      report: shell.report.bind(shell),
      closeLink: shell.closeLink.bind(shell),
    }
  }

  private makeFastHeartbeats(): FastHeartbeats<Link> {
    const { shell } = this
    const { serverId, config, clients } = this.context
    const { minSessionTimeoutMs, tickTimeMs, quorum } = config
    const settings = { serverId, leaderSilenceLimitMs: quorum.leaderSilenceLimitMs, minSessionTimeoutMs, tickTimeMs }
    let timer: TimerHandle | null = null
    return new FastHeartbeats(settings, this.leader, {
      hasLeases: shell.hasLeases.bind(shell),
      sendFastHeartbeat: shell.sendFastHeartbeat.bind(shell),
      startTimer: (delayMs) => {
        timer = shell.runtime.timers.after(delayMs, () => this.fastHeartbeats.intervalPassed())
      },
      cancelTimer: () => timer?.cancel(),
      resign: (reason) => shell.end(reason),
      signed: (isFailoverAllowed) => clients.fastHeartbeat(isFailoverAllowed, this.fastHeartbeats.isPartitioned),
      contacted: () => clients.partition.heard(),
    })
  }

  /** Checks an invariant that guards stored data. If it is violated, no further effect follows. */
  private checkInvariant(isTrue: boolean, invariant: string): boolean {
    if (isTrue) return true
    this.shell.reportViolation(invariant)
    this.leader.stop()
    this.resign('an invariant does not hold', 0)
    return false
  }

  persistAcceptedEpoch(epoch: number): void {
    if (this.checkInvariant(epoch > this.context.member.info.epochs.accepted, 'a new epoch is later than the accepted one'))
      this.shell.persistAcceptedEpoch(epoch)
  }

  persistCurrentEpoch(epoch: number): void {
    const isDue = this.lookingVoters !== null && epoch === this.context.member.info.epochs.accepted
    if (this.checkInvariant(isDue, 'a leader adopts the epoch that it has accepted, before it serves'))
      this.shell.persistCurrentEpoch(epoch)
  }

  private synchronise(link: Link, learner: LearnerHistory): void {
    const hasQuorum = this.context.member.info.epochs.current === this.leader.epoch
    const mayReplace = learner.relation !== 'other' || this.leader.phase === 'leading'
    if (
      this.checkInvariant(hasQuorum, 'only a leader with a quorum changes the data of others') &&
      this.checkInvariant(mayReplace, 'only a serving leader replaces a diverged log')
    )
      this.shell.synchronise(link, learner)
  }

  private awaitsQuorum(): void {
    if (this.lookingVoters?.isOverdue(this.nowMs) !== true) return
    // A second winner has stopped voting, and would wait for this one until `initLimit`.
    const rival = this.context.member.info.election.machine.rivals.find((id) => this.leader.awaitsVoter(id))
    if (rival !== undefined) this.voterIsLooking(rival)
  }

  private established(zxid: number): void {
    this.lookingVoters = null
    this.shell.established()
    if (this.context.member.skip.begins(this.leader.epoch))
      return this.shell.end(
        'a quorum has the restored data, and the ensemble now skips the epochs that their clients may have seen',
      )
    this.shell.serve(zxid)
    this.fastHeartbeats.start()
  }

  private resign(reason: string, promisedEpoch: number): void {
    this.context.member.skip.acceptedEpochReported(promisedEpoch)
    // Deferred, because ending the role may call back into the state machine.
    this.shell.runtime.timers.soon(() => this.shell.end(reason))
  }
}
