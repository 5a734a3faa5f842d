import {
  assert,
  epochToExceedForReconfig,
  isArchive,
  type Leader,
  LeaderReconfigValidator,
  type LeaderTerm,
  LOCAL_SESSION_OWNER,
  type QuorumVerifier,
  ServerJoinTimes,
  type Session,
  type SessionOwner,
  type TransactionPreparer,
} from '@tskeeper/core'
import { DecodeError, ErrorCode, ReservedPath, readReconfigRequest, utf8Bytes } from '@tskeeper/protocol/server'
import { DISK_HANG_THRESHOLD_MS, DiskError } from '@tskeeper/storage/disk/disk'
import type { ClientConnection } from '../../connections/listener/client-connection.ts'
import type { RequestCursor } from '../../connections/listener/request-cursor.ts'
import { Scheduler } from '../../runtime/scheduler.ts'
import type { ServingStack } from '../../serving/serving-stack.ts'
import type { LeaseGrantor } from '../../sessions/session-leases.ts'
import { AppliedWriteWaiters } from '../../writes/applied-waiters.ts'
import { ContainerReaper } from '../../writes/container-reaper.ts'
import type { ForwardedRequests, RequestSender } from '../../writes/forwarded-requests.ts'
import { ProposingPipeline } from '../../writes/proposing-pipeline.ts'
import type { Replication } from '../../writes/replication.ts'
import { logEntryReadLimitBytes, transactionBytesMaxOf } from '../../writes/transaction-limits.ts'
import type { WriteBatch } from '../../writes/write-batch.ts'
import { DISK_PROBE_TIMEOUT_MS } from '../disk-probe.ts'
import { QuorumLink } from '../link/quorum-link.ts'
import { sessionIdPrefixOf } from '../member-deps.ts'
import type { RoleDeps } from '../role.ts'
import { type MemberPacketLimit, packetLimitAdvice } from '../sync/member-packet-limits.ts'
import { ArchiveMonitor } from './archive-monitor.ts'
import { LeaderDiskCheck } from './leader-disk-check.ts'
import { makeLeaderTransfer, type OperatorLeaderTransfer } from './leader-transfer.ts'
import { LearnerBroadcast } from './learner-broadcast.ts'
import { LearnerRequestHandler } from './learner-requests.ts'

/** The disk probe's timeout, on top of the last sync's duration, if the new quorum needs this disk. It allows for syncs of 2 s. */
const NEEDED_DISK_MS = 3000

/**
 * The parts of a leader that exist only while a quorum follows it: the write pipeline, its entry points for learners and for the
 * leader's own clients, and the reaper of containers and TTL nodes.
 */
export class ActiveLeader {
  readonly stack: ServingStack<ForwardedRequests>
  readonly pipeline: ProposingPipeline
  readonly broadcast: LearnerBroadcast
  readonly requests: LearnerRequestHandler
  readonly leaderTransfer: OperatorLeaderTransfer
  readonly archives: ArchiveMonitor
  private readonly deps: RoleDeps
  private readonly reconfigValidator: LeaderReconfigValidator
  private readonly leader: Leader<QuorumLink>
  private readonly reaper: ContainerReaper
  private readonly diskCheck: LeaderDiskCheck
  private readonly preparer: TransactionPreparer
  private readonly joins: ServerJoinTimes<QuorumLink>
  private limit: MemberPacketLimit | null = null
  /** Pending lease renewals, ordered by the confirmation round that they wait for. */
  private readonly renewals = new AppliedWriteWaiters()
  /** Whether all members seen by this leader and the previous one preserve session idle times across a failover: see `SessionIdleTimes`. */
  private isVouching: boolean
  private isSendScheduled = false
  private isRoundScheduled = false
  private isStopped = false

  /**
   * The first transaction follows `zxid`. `propose` sends a batch to the learners, at the end of the turn in which the leader prepared it.
   */
  constructor(
    deps: RoleDeps,
    leader: Leader<QuorumLink>,
    zxid: number,
    propose: (batch: WriteBatch) => void,
    resign: (reason: string) => void,
    lastAckMs: (link: QuorumLink) => number,
  ) {
    this.deps = deps
    this.leader = leader
    this.archives = new ArchiveMonitor(deps)
    const { config, replica, endpoints, runtime, metrics } = deps
    this.reconfigValidator = this.makeReconfigValidator()
    const preparer = replica.newPreparer(endpoints.authentication, config.reconfigEnabled ? this.reconfigValidator : undefined)
    this.preparer = preparer
    this.diskCheck = new LeaderDiskCheck(leader, replica.log, runtime.timers, resign, (reason) =>
      this.leaderTransfer.begin(reason, true),
    )
    this.diskCheck.synced(zxid)
    const { stack } = deps.clients
    this.stack = stack
    this.isVouching = stack.idleTimes.isVouchedFor
    this.checkMembers()
    const pipeline = new ProposingPipeline(deps, {
      database: replica.database,
      preparer,
      commits: stack.commits,
      log: replica.log,
      replication: this.makeReplication(zxid, propose),
      onAppended: () => replica.snapshots.appended(),
      onCommitted: () => {
        stack.writes.unanswered.replyToReleased()
        this.sendReplies()
      },
      onFailure: deps.onFailure,
    })
    this.pipeline = pipeline
    this.leaderTransfer = makeLeaderTransfer(deps, leader, pipeline, resign, lastAckMs)
    this.broadcast = new LearnerBroadcast(
      { audience: leader, window: replica.window, metrics, isProposalDue: () => pipeline.isFlushDue },
      zxid,
    )
    const creatorIds = this.unlistedCreatorIds()
    this.joins = new ServerJoinTimes(deps.serverId, leader, function* () {
      for (const id of deps.heardIds) if (!isArchive(leader.lastSeen.member(id))) yield id
      yield* creatorIds
    })
    this.requests = new LearnerRequestHandler({
      pipeline,
      tracker: stack.tracker,
      clock: runtime.clock,
      metrics,
      readableBytesOf: (link) => deps.limits.of(link).bytes,
      onSync: (link) => this.requestSync(link),
      // A learner with leases may answer a PING before its clients are attached to this leader, but asks for leases only afterwards.
      confirm: (link, confirmed) => {
        this.joined(link)
        if (leader.committed.member(link.learnerId ?? -1) !== null) this.confirm(link, confirmed)
        // Store the membership first: once confirmed, a removed member replies to the reconfig. See `ClientFrontend.awaitActivation`.
        else deps.membership.whenStored(() => this.isStopped || this.confirm(link, confirmed))
      },
      // A learner without leases counts as joined at its first session report, because it closed all client connections beforehand.
      onReport: (link) => {
        if (!deps.limits.of(link).hasLeases) this.joined(link)
      },
      onResumed: (session) => void this.logResumption(session),
      mayBeLocalElsewhere: (sessionId) =>
        config.quorum.areLocalSessionsEnabled && creatorOf(sessionId) !== sessionIdPrefixOf(deps.serverId),
      onTouched: () => stack.sessions.reschedule(),
    })
    this.reaper = new ContainerReaper({ ...deps, database: replica.database, writes: pipeline })
  }

  /** Applies and answers all transactions up to `zxid`. */
  commit(zxid: number): void {
    this.deps.replica.window.commit(zxid)
    this.pipeline.commit(zxid)
  }

  private sendReplies(): void {
    this.stack.commits.sendReplies()
    this.stack.writes.notifyWaiters()
  }

  /**
   * Logs a session's resumption, which tells every member that the session has left its previous connection. The entry also stores the
   * longest timeout granted so far. The client relies on that timeout, and the next leader would otherwise know only the original one.
   */
  private logResumption(session: Session<ClientConnection>): boolean {
    if (!this.pipeline.mayPrepare()) return false
    const learnerId = session.owner instanceof QuorumLink ? session.owner.learnerId : null
    const timeoutMs = this.joins.timeoutToLog(learnerId ?? this.deps.serverId, session.timeoutMs)
    if (!this.deps.config.quorum.keepsConnections && timeoutMs <= session.createdTimeoutMs) return true
    session.createdTimeoutMs = Math.max(session.createdTimeoutMs, timeoutMs)
    this.pipeline.submitResumption(session)
    return true
  }

  private requestSync(link: QuorumLink | null): void {
    // A closed pipeline drops writes, so the sync is dropped too. Otherwise a client could get the reply to its sync but none to its
    // earlier write.
    if (this.pipeline.isOpen) this.leader.syncRequested(link, this.pipeline.lastZxid)
  }

  /** Allows the reply to the oldest pending sync request of this server's own clients. */
  releaseSync(): void {
    this.stack.writes.unanswered.releaseSync()
    if (this.isSendScheduled) return
    this.isSendScheduled = true
    this.deps.runtime.timers.soon(() => {
      this.isSendScheduled = false
      this.sendReplies()
    })
  }

  /** Calls `confirmed` when a quorum has confirmed that this server still leads. `link` is the learner that asks, null for this server. */
  private confirm(link: QuorumLink | null, confirmed: (isVouchedFor: boolean) => void): void {
    const round = this.leader.requestRound(link)
    if (round === 0) confirmed(this.isVouching)
    else this.renewals.add(round, () => confirmed(this.isVouching))
  }

  beginRoundSoon(): void {
    if (this.isRoundScheduled) return
    this.isRoundScheduled = true
    this.deps.runtime.timers.soon(() => {
      this.isRoundScheduled = false
      if (!this.isStopped) this.leader.beginRound()
    })
  }

  roundConfirmed(round: number): void {
    this.renewals.reached(round)
  }

  private joined(link: QuorumLink): void {
    if (link.learnerId !== null) this.joins.joined(link.learnerId, link, this.deps.runtime.clock.monotonicMs())
  }

  /** The ids of servers that created an existing session, but are now archives or missing from the membership. */
  private unlistedCreatorIds(): Set<number> {
    const ids = new Set<number>()
    for (const sessionId of this.deps.replica.database.sessions.keys()) ids.add(creatorOf(sessionId))
    for (const member of this.leader.lastSeen.membership.members.values())
      if (!isArchive(member)) ids.delete(sessionIdPrefixOf(member.id))
    return ids
  }

  /**
   * Until when a session may have been active without this leader hearing of it: see `SessionTracker`. `owner` is null until a member
   * reports the session in this epoch. Until then, any server from the previous epoch may still be serving it.
   */
  private unheardUntilMs(owner: SessionOwner | null): number {
    if (owner === null) return this.joins.lastJoinMs(null)
    const reportsLearnerSilent = owner instanceof QuorumLink && !this.leader.isReporting(owner)
    return reportsLearnerSilent ? this.joins.lastJoinMs(owner.learnerId) : Number.NEGATIVE_INFINITY
  }

  /** Call when a member has connected or left. */
  checkMembers(): void {
    const { config, limits, serverId } = this.deps
    const { lastSeen } = this.leader
    const { voters } = lastSeen
    const observers = [...lastSeen.observers].filter((id) => !isArchive(lastSeen.member(id)))
    // A leader never learns the version of an observer behind an observer master.
    const hasHiddenMembers = observers.length > 0 && config.quorum.observerMasterPort !== null
    const unproven = this.isVouching && !hasHiddenMembers ? [] : [...voters, ...observers].filter((id) => id !== serverId)
    this.isVouching = config.quorum.keepsConnections && limits.allCarrySilence(unproven)
    this.limitTransactions()
  }

  /** Limits transactions to a size that every member can read. */
  private limitTransactions(): void {
    const { limits, replica, logger } = this.deps
    const limit = limits.smallest(this.leader)
    if (limit.bytes === this.limit?.bytes && limit.owner === this.limit.owner) return
    const localBytes = logEntryReadLimitBytes(this.deps.config)
    if (limit.bytes < localBytes)
      logger.warn(
        `Transactions larger than ${transactionBytesMaxOf(limit.bytes)} bytes are refused, because of ${limit.owner}. This server's own limit is ${transactionBytesMaxOf(localBytes)}. ${packetLimitAdvice(limit)}`,
      )
    else if (this.limit !== null && this.limit.bytes < localBytes)
      logger.info(`Transactions of up to ${transactionBytesMaxOf(localBytes)} bytes are accepted again`)
    this.limit = limit
    this.preparer.transactionBytesMax = transactionBytesMaxOf(limit.bytes)
    replica.oversizedTxnWarnings.limitedBy = limit.owner
    replica.oversizedTxnWarnings.advice = limit.isAnnounced ? null : packetLimitAdvice(limit)
  }

  /** Takes over the existing sessions; none expires before `expiresFromMs`, in monotonic milliseconds. */
  start(term: LeaderTerm, expiresFromMs: () => number): void {
    const { stack } = this
    const grantor: LeaseGrantor = {
      isRemote: false,
      confirm: (_sessions, confirmed) => this.confirm(null, confirmed),
      carry: (silences) => {
        const nowMs = this.deps.runtime.clock.monotonicMs()
        for (const silence of silences) stack.tracker.carry(silence, LOCAL_SESSION_OWNER, nowMs)
        stack.sessions.reschedule()
      },
    }
    this.deps.clients.attach({ term, sender: this.makeSender(), grantor, leaderSessions: null })
    stack.sessions.start({
      expiresFromMs,
      unheardUntilMs: (owner) => this.unheardUntilMs(owner),
      onWaiting: (id) => {
        stack.idleTimes.heard(id, this.deps.runtime.clock.monotonicMs())
        this.requests.announceWait(id)
      },
    })
    this.reaper.start()
    this.diskCheck.start()
    const { replica } = this.deps
    // After a restore, propose a no-op. Learners reach the new epoch's zxid only by a transaction, and until then refuse returning clients.
    if (replica.lastTransactionZxid < replica.database.restoredAt) this.proposeNoOp()
  }

  /** Proposes a failing delete as a no-op, because Apache's servers can also log that transaction. */
  proposeNoOp(): void {
    const { runtime } = this.deps
    this.pipeline.submitDeleteContainer(utf8Bytes(ReservedPath.config), 0, runtime.clock.nowMs(), runtime.clock.monotonicMs())
  }

  /** Accepts no more requests. The caller must stop the pipeline. */
  stop(): void {
    this.isStopped = true
    this.pipeline.close()
    this.leaderTransfer.stop()
    this.reaper.stop()
    this.diskCheck.stop()
    this.stack.commits.finishSteps()
  }

  private makeSender(): RequestSender {
    const { pipeline } = this
    return {
      requestBytesMax: Number.POSITIVE_INFINITY,
      areSyncsConfirmed: true,
      pipeline,
      submit: (connection, request) => pipeline.submit(connection, request),
      submitCreateSession: (...call) => pipeline.submitCreateSession(...call),
      submitCloseSession: (...call) => pipeline.submitCloseSession(...call),
      sessionResumed: (session) => {
        const isLogged = this.logResumption(session)
        if (session.attachment !== null) session.attachment.localResumptionZxid = pipeline.lastZxid
        return isLogged
      },
      sendSync: () => this.requestSync(null),
      tooLong: () => {},
    }
  }

  private makeReplication(startZxid: number, propose: (batch: WriteBatch) => void): Replication {
    const { leader, deps, stack } = this
    const { window } = deps.replica
    return {
      isAlone: false,
      zxidMax: startZxid + Scheduler.of(deps.runtime).limits.epochLength,
      // A closing session accepts no more writes, but those from before its closeSession may be submitted again.
      checkSession: (session) => {
        if (session === null) return ErrorCode.SESSION_EXPIRED
        return session.owner === LOCAL_SESSION_OWNER ? ErrorCode.OK : ErrorCode.SESSION_MOVED
      },
      propose: (batch) => {
        // `window.append` copies each transaction, because the batch's buffer is reused after the commit.
        const { firstZxid, count, entries, starts, ends } = batch
        for (let i = 0; i < count; i++) window.append(firstZxid + i, entries.bytes, starts[i] as number, ends[i] as number)
        propose(batch)
      },
      synced: (zxid) => {
        this.diskCheck.synced(zxid)
        leader.selfSynced(zxid)
      },
      answering: ({ connection, xid }) => {
        const write = stack.writes.unanswered.takeOldest()
        assert(write.connection === connection && write.xid === xid, 'the pipeline must answer the oldest unanswered write')
      },
      exhausted: () => this.leaderTransfer.begin('the counter of this epoch is used up'),
      postponesReconfig: (request) => this.postponesReconfig(request),
    }
  }

  private postponesReconfig(request: RequestCursor): boolean {
    const { diskProbe, replica } = this.deps
    if (!this.preparer.mayReconfigure(request)) return false
    if (this.skipsEpochs()) return true
    const limitMs = this.needsLocalDisk(request)
      ? Math.min(NEEDED_DISK_MS + replica.log.lastSyncMs, DISK_HANG_THRESHOLD_MS)
      : DISK_PROBE_TIMEOUT_MS
    // Later writes wait too, because each member expects its writes in order.
    diskProbe.run(limitMs, this.pipeline.pause())
    return false
  }

  /** Whether a reconfig's new membership needs this server for a quorum. If so, proposing it with a hung local disk blocks all writes. */
  private needsLocalDisk({ record }: RequestCursor): boolean {
    const { position } = record
    try {
      const { next } = this.reconfigValidator.plan(readReconfigRequest(record), this.pipeline.lastZxid + 1)
      return next !== null && !this.leader.isQuorumSynced(next, false)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      return false
    } finally {
      record.position = position
    }
  }

  /** If a reconfig needs a later epoch, transfers leadership and returns true. The sender retries the reconfig with the next leader. */
  private skipsEpochs(): boolean {
    const { epochs, logger } = this.deps
    const epoch = epochToExceedForReconfig(this.leader.lastSeen, this.pipeline.lastZxid + 1)
    if (epoch === null) return false
    try {
      // A blocking write is acceptable: if it takes too long, the followers elect the next leader themselves.
      epochs.storeNow('acceptedEpoch', Math.max(epoch, epochs.accepted))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      logger.warn(`A reconfig is refused: ${error.message}`)
      return false
    }
    this.leaderTransfer.begin('a reconfig needs an epoch after that of the list of members')
    return true
  }

  private makeReconfigValidator(): LeaderReconfigValidator {
    const { leader } = this
    const { config, diskProbe } = this.deps
    return new LeaderReconfigValidator(
      {
        get committed(): QuorumVerifier {
          return leader.committed
        },
        get lastSeen(): QuorumVerifier {
          return leader.lastSeen
        },
        isQuorumSynced: (next) => leader.isQuorumSynced(next, !diskProbe.isOverdue),
        isDiskUnwritable: () => {
          const { problem } = diskProbe
          if (problem !== null) this.deps.logger.warn(`A reconfig is refused: ${problem}`)
          return problem !== null
        },
      },
      { isStandaloneEnabled: config.standaloneEnabled, isMultiAddressEnabled: config.quorum.isMultiAddressEnabled },
    )
  }
}

/** The id byte of the server that has created the session. */
function creatorOf(sessionId: bigint): number {
  return Number(BigInt.asUintN(64, sessionId) >> 56n)
}
