// The decisions of a follower or observer, from the election until its role ends. The controller owns the role's state machines (`Learner`
// and `LeaderLiveness`), and connects them with the election and the member's lifecycle. Its shell only moves bytes and stores files.
//
// `LeaderLiveness` runs until this server has joined, and afterwards while the leader's fast heartbeats allow early failover. Apache's
// leaders send no fast heartbeats.

import { epochOf, hexText, isEpochStart, type TimerHandle } from '@tskeeper/protocol/basics'
import { EPOCH_ALREADY_ACKED, type Extension, QuorumPacketType } from '@tskeeper/protocol/server'
import { type AckEpochFields, ackEpochFieldsOf, type ElectionDiskFindings } from '../election/disk-status.ts'
import type { DecidedVote } from '../election/vote.ts'
import {
  type HistoryRelation,
  hasRefusedTruncation,
  type LeaderJoinAttempt,
  type LocalHistoryView,
} from '../zab/history-comparison.ts'
import { FAST_HEARTBEAT_INTERVAL_MS, LeaderLiveness } from '../zab/leader-liveness.ts'
import { Learner } from '../zab/learner.ts'
import type { LearnerEffects } from '../zab/learner-effects.ts'
import type { RoleContext, RoleShell } from './role-context.ts'

export interface LearnerContext extends RoleContext {
  readonly leaderId: number
  readonly isObserver: boolean
}

/** The effects of `Learner` that the controller decides about. */
type Decisions = 'reportForeignDisk' | 'joinTimedOut' | 'leave' | 'truncateLog'

export interface LearnerShell extends RoleShell, Omit<LearnerEffects, Decisions> {
  readonly localHistory: LocalHistoryView
  /** False while this server has paused the link. Silence during such a pause does not mean that the leader has failed. */
  readonly isListening: boolean
  /** False until transactions can be logged, and while the tree is a snapshot that is not stored yet. */
  readonly isTreeOnDisk: boolean
  hasSnapshot(): boolean
  /** Reads no further packet from the leader. */
  holdLink(): void
  /** Why this server must keep the transactions after `zxid`, or null. */
  whyTruncationRefused(zxid: number): string | null
  /** Durably truncates the log after `zxid`, and reloads the tree if it has later transactions. WAITS for `logTruncated`. */
  truncateLog(zxid: number): void
  /** The role ends next. If `isDatabaseBroken`, the tree must then be reloaded. */
  leaving(isDatabaseBroken: boolean): void
  exit(reason: string, status: number): void
}

/** What the shell has found out about this server's data and the leader, for ACKEPOCH. */
export interface HistoryFindings {
  /** Whether this server's log agrees with the leader's last transaction. */
  readonly agreement: HistoryRelation
  /** See `LeaderInfoContext`. */
  readonly comparesHistories: boolean
  readonly mayKeepOtherRoot: boolean
  readonly needsSnapshot: boolean
}

export class LearnerController {
  readonly learner: Learner
  /** True once UPTODATE has arrived. */
  hasJoined = false
  private readonly context: LearnerContext
  private readonly shell: LearnerShell
  private readonly joining: LeaderJoinAttempt
  /** The results of the election that has begun this role. A reconfiguration replaces the election's object. */
  private readonly elected: DecidedVote | null
  private readonly admission: ElectionDiskFindings
  private readonly liveness: LeaderLiveness
  /** The silence after which this server reports a serving leader as lost. With 0, it never reports. */
  private readonly silenceLimitMs: number
  /** Like `silenceLimitMs`, until this server has joined. */
  private readonly joinLimitMs: number
  /** Null while `liveness` does not run. */
  private livenessTimer: TimerHandle | null = null
  /** Whether ACKEPOCH has told the leader of an operator's approval. Null until it is sent. */
  private wasApproved: boolean | null = null
  /** See `keepLeader`. */
  private keepsLeader = false
  private isOver = false

  constructor(context: LearnerContext, shell: LearnerShell) {
    const { serverId, config, member, leaderId, isObserver } = context
    const { epochs, replica, election } = member.info
    this.context = context
    this.shell = shell
    this.joining = { leaderId, currentEpoch: epochs.current }
    this.elected = election.machine.elected
    this.admission = election.machine.admission
    this.silenceLimitMs = isObserver ? 0 : config.quorum.leaderSilenceLimitMs
    this.joinLimitMs = member.backoff.joinLimitMs(leaderId)
    this.liveness = new LeaderLiveness(serverId, this.silenceLimitMs)
    this.learner = new Learner(
      {
        isObserver,
        acceptedEpoch: epochs.accepted,
        currentEpoch: epochs.current,
        lastZxid: replica.lastTransactionZxid,
        isFirstSnapshotNeeded: !shell.hasSnapshot() || member.needsSnapshot,
        tickTimeMs: config.tickTimeMs,
        initLimitTicks: config.initLimit,
        syncLimitTicks: config.syncLimit,
      },
      this.makeEffects(),
    )
  }

  // --- inputs ----------------------------------------------------------------------------------

  /** The shell begins to connect. */
  start(): void {
    this.awaitLeader()
    // An observer has just heard from the leader in the election, but may wait `observer.reconnectDelayMs` before it connects.
    if (this.context.isObserver) this.context.clients.partition.heard()
  }

  /** The role has ended. */
  stop(): void {
    this.isOver = true
    this.learner.stop()
    this.stopWatching()
  }

  connectFailed(reason: string): void {
    this.joinFailed()
    this.shell.end(reason)
  }

  /** The link has closed, and the shell does not connect again. */
  linkClosed(): void {
    if (!this.hasJoined) this.joinFailed()
    this.learner.linkClosed()
  }

  /** Call after each `learner.heartbeat`. */
  checkApproval(): void {
    const awaitsData = this.learner.stage === 'operation' && !this.learner.isWaiting
    if (awaitsData && this.wasApproved === false && this.context.member.info.isApproved)
      this.shell.end('this server connects again, to tell its leader of the approval')
  }

  /** Whether this server is joining a winner that has run standalone. */
  get hasStandaloneLeader(): boolean {
    return this.keepsLeader
  }

  /** Call with LEADERINFO before `packet`. `extension` is null for an Apache leader. Returns false if this server refuses the leader. */
  leaderGreeted(zxid: number, extension: Pick<Extension, 'identity' | 'historyId' | 'hasRunStandalone'> | null): boolean {
    if (this.refuses(this.context.neighbours.whyLeaderRefused(extension, epochOf(zxid), this.elected))) {
      this.joinFailed()
      return false
    }
    if (extension?.hasRunStandalone === true) this.keepLeader()
    return true
  }

  /** Returns the fields of ACKEPOCH. `lastZxid` and `epoch` are those of the effect `sendAckEpoch`. */
  ackEpochFields(lastZxid: number, epoch: number, findings: HistoryFindings): AckEpochFields & { isNewDiskApproved: boolean } {
    const { member } = this.context
    if (findings.agreement === 'other') member.dataConflictFound({ kind: 'contradicted' })
    this.wasApproved = member.info.isApproved
    const fields = ackEpochFieldsOf(member.disk, {
      ...this.admission,
      ...findings,
      lastZxid,
      currentEpoch: this.joining.currentEpoch,
      isRepeated: epoch === EPOCH_ALREADY_ACKED,
      wantsReplacement: findings.needsSnapshot || hasRefusedTruncation(this.joining, member.refusedTruncation),
    })
    return { ...fields, isNewDiskApproved: this.wasApproved }
  }

  /** See `Learner.packet`. */
  packet(type: number, zxid: number, bytes: Uint8Array, start: number, end: number): void {
    if (type === QuorumPacketType.commit && !this.hasJoined) this.liveness.heard()
    this.learner.packet(type, zxid, bytes, start, end)
  }

  /** `isUnheard` is true if the leader says that it does not hear this server. */
  fastHeartbeat(round: number, isFailoverAllowed: boolean, isUnheard: boolean, isLeaderPartitioned: boolean): void {
    this.learner.progressed()
    this.liveness.fastHeartbeatReceived(isUnheard)
    if (!isFailoverAllowed) this.stopWatching()
    else if (this.livenessTimer === null) this.watch(this.silenceLimitMs)
    this.context.clients.fastHeartbeat(isFailoverAllowed, isLeaderPartitioned)
    if (!this.hasJoined) this.liveness.heard()
    if (isUnheard) this.shell.sendPingReply(round)
  }

  /** Call after each chunk of bytes from the leader, even if it completes no packet. */
  chunkReceived(): void {
    this.context.clients.partition.heard()
    // While awaiting UPTODATE, only fast heartbeats and commits show that the leader is working, because a leader that receives nothing
    // from this server still sends pings and proposals.
    if (this.learner.stage !== 'adopted') this.liveness.heard()
  }

  successorNamed(successorId: number): void {
    this.context.member.successorNamed(successorId)
    this.leave(`the leader hands over to server ${successorId}`, false)
  }

  /** Answers `truncateLog`, even after the role has ended. Returns true if the synchronisation continues. */
  logTruncated(zxid: number, isTruncated: boolean): boolean {
    const { member } = this.context
    const { lastTransactionZxid } = member.info.replica
    if (!isTruncated) member.refusedTruncation = this.joining
    if (this.isOver) return false
    if (!isTruncated) {
      this.leaveForSnapshot(
        `the leader requested a truncation after ${hexText(zxid)}, but the remaining files cannot reproduce that state`,
      )
      return false
    }
    if (lastTransactionZxid < zxid && !isEpochStart(zxid)) {
      this.shell.end(
        `the leader requested a truncation to ${hexText(zxid)}, which this server never had. Its log now ends at ${hexText(lastTransactionZxid)}, and it reconnects to get the rest`,
      )
      return false
    }
    this.learner.truncated()
    return true
  }

  /** Leaves the leader and discards its snapshot, which could not be stored. If a majority fails this way, it elects its own leader. */
  snapshotFailed(): void {
    if (this.isOver) return
    this.joinFailed()
    this.leave("this server cannot store its leader's snapshot", true)
  }

  /** If `reason` is set, leaves the leader before the next packet and returns true. */
  refuses(reason: string | null): boolean {
    if (reason === null) return false
    this.shell.holdLink()
    this.endSoon(reason)
    return true
  }

  // --- a silent leader -------------------------------------------------------------------------

  /** Another voter has lost the leader of `epoch`. `epoch` is null if that voter has no leader at all. */
  leaderMissed(voterId: number, epoch: number | null): void {
    if (this.livenessTimer === null || (this.hasJoined && epoch !== null && epoch !== this.learner.leaderEpoch)) return
    this.liveness.reported(voterId)
    this.judgeLeader()
  }

  /**
   * Passing over a winner is safe because every quorum has each acknowledged write. That is false for the writes of a standalone server.
   * Such a winner is also silent for long, because it waits for more voters than a quorum. So once it has answered, this server holds
   * neither silence nor a closed link against it. If it hangs meanwhile, `initLimit` ends the wait.
   */
  private keepLeader(): void {
    this.keepsLeader = true
    this.stopWatching()
  }

  private joinFailed(): void {
    if (!this.keepsLeader) this.context.member.joinFailed()
  }

  private awaitLeader(): void {
    this.watch(this.joinLimitMs)
  }

  private watch(limitMs: number): void {
    if (this.silenceLimitMs === 0 || this.keepsLeader) return
    this.liveness.restart(limitMs)
    this.scheduleInterval()
  }

  private stopWatching(): void {
    this.livenessTimer?.cancel()
    this.livenessTimer = null
  }

  private scheduleInterval(): void {
    this.livenessTimer = this.shell.runtime.timers.after(FAST_HEARTBEAT_INTERVAL_MS, () => {
      this.scheduleInterval()
      if (!this.shell.isListening) return
      this.liveness.intervalPassed()
      if (!this.liveness.isMissed) return
      this.context.member.info.election.reportLeaderMissed()
      this.judgeLeader()
    })
  }

  private judgeLeader(): void {
    // Deferred, because the election may be the caller, and ending the role would re-enter it.
    if (this.liveness.isAbandoned(this.context.member.info.configuration.committed))
      this.shell.runtime.timers.soon(() => this.abandonLeader())
  }

  private abandonLeader(): void {
    if (this.isOver) return
    const { member, leaderId } = this.context
    member.leaderAbandoned()
    if (this.hasJoined) this.shell.end(`a quorum has had no two-way contact with the leader for ${this.silenceLimitMs} ms`)
    else this.shell.end(`server ${leaderId} was elected, but a quorum has not heard from it for ${this.joinLimitMs} ms`)
  }

  // --- the effects of the state machine --------------------------------------------------------

  private makeEffects(): LearnerEffects {
    const { shell } = this
    const { member } = this.context
    return {
      persistAcceptedEpoch: (epoch) => this.persistAcceptedEpoch(epoch),
      persistCurrentEpoch: (epoch) => this.persistCurrentEpoch(epoch),
      truncateLog: (zxid, fingerprint) => this.truncateLog(zxid, fingerprint),
      leave: (reason, isDatabaseBroken, exitStatus) => this.leave(reason, isDatabaseBroken, exitStatus),
      reportForeignDisk: (leaderEpoch) => member.dataConflictFound({ kind: 'outside', leaderEpoch }),
      joinTimedOut: () => this.joinFailed(),
      sendAckEpoch: (lastZxid, epoch) => {
        if (this.checkInvariant(lastZxid === member.info.replica.lastTransactionZxid, 'a learner reports the end of its log'))
          shell.sendAckEpoch(lastZxid, epoch)
      },
      loadSnapshot: (zxid) => {
        member.refusedTruncation = null
        shell.loadSnapshot(zxid)
      },
      serve: () => {
        this.hasJoined = true
        this.keepsLeader = false
        this.stopWatching()
        shell.serve()
      },
      // The rest is plain I/O.
      configs: shell.configs,
      sendLearnerInfo: shell.sendLearnerInfo.bind(shell),
      sendAck: shell.sendAck.bind(shell),
      acknowledge: shell.acknowledge.bind(shell),
      writeSnapshot: shell.writeSnapshot.bind(shell),
      flushLog: shell.flushLog.bind(shell),
      beginSync: shell.beginSync.bind(shell),
      receive: shell.receive.bind(shell),
      log: shell.log.bind(shell),
      apply: shell.apply.bind(shell),
      skip: shell.skip.bind(shell),
      isTreeObserved: shell.isTreeObserved.bind(shell),
      isPromotedWithoutLog: () => shell.isPromotedWithoutLog?.() ?? false,
      backlogBytesMax: shell.backlogBytesMax.bind(shell),
      dropClients: shell.dropClients.bind(shell),
      applyUnobserved: shell.applyUnobserved.bind(shell),
      adoptClusterId: shell.adoptClusterId.bind(shell),
      sendPingReply: shell.sendPingReply.bind(shell),
      releaseSync: shell.releaseSync.bind(shell),
      revalidated: shell.revalidated.bind(shell),
      report: shell.report.bind(shell),
    }
  }

  /** Checks an invariant that protects stored data. On a violation, stops the state machine, leaves the leader and returns false. */
  private checkInvariant(isTrue: boolean, invariant: string): boolean {
    if (isTrue) return true
    this.shell.reportViolation(invariant)
    this.learner.stop()
    return !this.refuses('an invariant does not hold')
  }

  persistAcceptedEpoch(epoch: number): void {
    if (this.checkInvariant(epoch > this.context.member.info.epochs.accepted, 'the accepted epoch only rises'))
      this.shell.persistAcceptedEpoch(epoch)
  }

  persistCurrentEpoch(epoch: number): void {
    if (this.checkInvariant(this.shell.isTreeOnDisk, 'a learner adopts an epoch only with its tree on disk'))
      this.shell.persistCurrentEpoch(epoch)
  }

  private truncateLog(zxid: number, fingerprint: number | null): void {
    const { shell } = this
    if (this.refuses(shell.whyTruncationRefused(zxid))) return
    shell.holdLink()
    const local = fingerprint === null ? 'unknown' : shell.localHistory.transactionAt(zxid)
    if (local === 'unknown' || local === fingerprint) return shell.truncateLog(zxid)
    const reason = `the leader has a different transaction with the zxid ${hexText(zxid)}`
    this.context.member.dataConflictFound({ kind: 'replaced', reason })
    this.leaveForSnapshot(reason)
  }

  private leaveForSnapshot(reason: string): void {
    this.leave(`the data of this server must be replaced: ${reason}`, false)
  }

  private leave(reason: string, isDatabaseBroken: boolean, exitStatus: number | null = null): void {
    this.shell.leaving(isDatabaseBroken)
    if (exitStatus === null) this.endSoon(reason)
    else this.shell.exit(reason, exitStatus)
  }

  /** Deferred, because ending the role may call back into the state machine or the link. */
  private endSoon(reason: string): void {
    this.shell.runtime.timers.soon(() => this.shell.end(reason))
  }
}
