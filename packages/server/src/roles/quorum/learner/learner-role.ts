// The role of a follower or observer. It owns the link to the leader, and the objects that apply the leader's transactions
// (learner-serving.ts).
//
// The state machine in the core makes the decisions. This class reports events to it and carries out its effects. While the state
// machine waits for a slow effect, the link is paused.

import {
  firstRootOf,
  type LeaderTerm,
  Learner,
  type LearnerEffects,
  type QuorumVerifier,
  type Revalidation,
  type SyncKind,
} from '@tskeeper/core'
import { asError, hexText, isEpochStart } from '@tskeeper/protocol/basics'
import {
  ByteReader,
  type ByteWriter,
  type QuorumPacketSpan,
  QuorumPacketType,
  readExtension,
  writeBarePacket,
} from '@tskeeper/protocol/server'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { NetworkConnection } from '../../../runtime/network.ts'
import type { TimerHandle } from '../../../runtime/runtime.ts'
import { OPEN_ROOT_ADVICE } from '../../../serving/replica.ts'
import type { Contact } from '../../../telemetry/server-view.ts'
import type { StateObserver } from '../../../telemetry/state-observer.ts'
import { readableBytesMax } from '../../../writes/transaction-limits.ts'
import type { LimitProbe } from '../feeding/limit-probe.ts'
import type { ObserverLink } from '../feeding/observer-link.ts'
import { ObserverService } from '../feeding/observer-service.ts'
import { dataOf, HandoverPacketType } from '../link/handover-packets.ts'
import { writeLearnerInfo, writeSessionReport } from '../link/learner-packets.ts'
import { LinkQueue } from '../link/link-metrics.ts'
import { isLifeSign, isUnheard } from '../link/master-packets.ts'
import { type LinkHost, QuorumLink } from '../link/quorum-link.ts'
import { SnapshotReceiver } from '../link/snapshot-stream.ts'
import { orFail, type Role, SERVER_STOPS } from '../role-parts.ts'
import { LeaderLivenessCheck } from './leader-liveness-check.ts'
import { LeaderUpstream, type UpstreamLearner } from './leader-upstream.ts'
import { LearnerIntroduction } from './learner-introduction.ts'
import { LearnerServing } from './learner-serving.ts'
import { MasterSearch, type MasterSearchParts } from './master-search.ts'
import { ProposedConfigs } from './proposed-configs.ts'
import { unknownTypeOf } from './transaction-types.ts'

/** The exit code if this server cannot apply a transaction that the leader proposes. */
const EXIT_UNKNOWN_TRANSACTION = 1

export class LearnerRole implements Role, LinkHost, LearnerEffects, UpstreamLearner {
  private readonly parts: MasterSearchParts
  private readonly learner: Learner
  private readonly search: MasterSearch
  /** The link to the leader or observer master; null until it is connected. */
  link: QuorumLink | null = null
  private heartbeatTimer: TimerHandle | null = null
  private receiver: SnapshotReceiver | null = null
  /** The kind of the current synchronisation. */
  private syncKind: SyncKind = 'diff'
  /** True while the log is being truncated. */
  private isCutting = false
  /** Null until the synchronisation begins. */
  serving: LearnerServing | null = null
  /** True once UPTODATE has arrived. */
  private isServing = false
  /** The clients wait for the answer to a sync: see `UnansweredRequests.hasWritesAt`. */
  private isAwaitingWrites = false
  /** When the connection was established, in monotonic milliseconds. */
  private connectedMs = 0
  /** The configuration that came with NEWLEADER. */
  private newLeaderConfig: QuorumVerifier | null = null
  private readonly proposedConfigs: ProposedConfigs
  /** Set if this follower is an observer master, which feeds observers in the leader's place. */
  observers: ObserverService | null = null
  /** The leader that the next transaction designates, if that is a reconfiguration; otherwise null. */
  private designatedLeader: number | null = null
  private readonly upstream: LeaderUpstream
  /** This server has written a snapshot during its synchronisation. */
  private hasSnapshot = false
  private isGreeted = false
  private isLimitTold = false
  private limitProbe: LimitProbe | null = null
  private readonly introduction: LearnerIntroduction
  private isOver = false
  private isDatabaseBroken = false
  private readonly name: string
  private readonly liveness: LeaderLivenessCheck

  constructor(parts: MasterSearchParts) {
    this.parts = parts
    this.name = parts.isObserver ? 'OBSERVING' : 'FOLLOWING'
    const { config, epochs, replica } = parts
    this.upstream = new LeaderUpstream(this, config.silentReadableBytes, replica.tooLongReports)
    this.introduction = new LearnerIntroduction(parts, parts.leaderId)
    this.search = new MasterSearch(parts, this.name, {
      found: (connection) => this.connected(connection),
      failed: (reason) => {
        parts.onJoinFailed()
        this.end(reason)
      },
    })
    this.proposedConfigs = new ProposedConfigs(parts.membership, config.quorum.isMultiAddressEnabled)
    this.liveness = new LeaderLivenessCheck({
      timers: parts.runtime.timers,
      serverId: parts.serverId,
      limitMs: parts.isObserver ? 0 : config.quorum.leaderSilenceLimitMs,
      verifier: () => parts.membership.committed,
      isListening: () => this.serving?.flow.isPaused !== true && (this.receiver !== null || !this.learner.isWaiting),
      report: () => parts.reportLeaderMissed(),
      // Deferred, because the election is the caller, and ending the role would re-enter it.
      onGivenUp: () => parts.runtime.timers.soon(() => this.giveLeaderUp()),
    })
    this.learner = new Learner(
      {
        isObserver: parts.isObserver,
        acceptedEpoch: epochs.accepted,
        currentEpoch: epochs.current,
        lastZxid: replica.lastTransactionZxid,
        isFirstSnapshotNeeded: !replica.hasSnapshot(),
        tickTimeMs: config.tickTimeMs,
        initLimitTicks: config.initLimit,
        syncLimitTicks: config.syncLimit,
      },
      this,
    )
  }

  // --- Role ------------------------------------------------------------------------------------

  readonly leaderReadings = null
  readonly leadership = null
  readonly obstacle = null

  get observerMasterId(): string | null {
    const { masterId } = this.search
    return this.parts.isObserver && masterId >= 0 ? String(masterId) : null
  }

  get contact(): Contact | null {
    if (!this.isServing) return null
    return { epoch: this.learner.leaderEpoch, masterId: this.search.masterId, learnerIds: this.observers?.heardIds() ?? [] }
  }

  get observerLinks(): readonly ObserverLink[] {
    return this.observers?.observerLinks ?? []
  }

  get progress(): string {
    const { stage } = this.learner
    if (stage === 'broadcast') return 'broadcast'
    return stage === 'discovery' || stage === 'operation' ? 'discovery' : `synchronization - ${this.syncKind}`
  }

  voterLooks(): void {}

  leaderMissed(serverId: number, epoch: number | null): void {
    if (!this.isServing || epoch === null || epoch === this.learner.leaderEpoch) this.liveness.reported(serverId)
  }

  private giveLeaderUp(): void {
    if (this.isOver) return
    this.parts.onLeaderGivenUp()
    const { config, leaderId, joinLimitMs } = this.parts
    if (this.isServing)
      this.end(`a quorum has had no two-way contact with the leader for ${config.quorum.leaderSilenceLimitMs} ms`)
    else this.end(`server ${leaderId} was elected, but a quorum has not heard from it for ${joinLimitMs} ms`)
  }

  expireSession(): boolean {
    return false
  }

  moveLeader(targetId: number | null, refuse: (reason: string) => void): void {
    this.upstream.moveLeader(targetId, refuse)
  }

  finish(): void {
    this.parts.clients.finishRequests(() => this.parts.runtime.timers.soon(() => this.end(SERVER_STOPS)))
  }

  start(): void {
    this.liveness.awaitLeader(this.parts.joinLimitMs)
    this.search.start()
  }

  private connected(connection: NetworkConnection): void {
    const { config, runtime, metrics } = this.parts
    this.link = new QuorumLink(connection, this, runtime.timers, config.juteMaxBuffer + config.juteMaxBufferExtraSize)
    this.link.queue = new LinkQueue(runtime.clock, metrics.quorum.learnerRequestQueueSize, null)
    this.scheduleHeartbeat()
    this.connectedMs = runtime.clock.monotonicMs()
    this.learner.start()
    this.link.flush()
  }

  private scheduleHeartbeat(): void {
    const { clock, timers } = this.parts.runtime
    const dueMs = clock.monotonicMs() + this.learner.heartbeatMs
    this.heartbeatTimer = timers.after(this.learner.heartbeatMs, () => {
      this.parts.journal?.noteDelay(clock.monotonicMs() - dueMs)
      this.scheduleHeartbeat()
      if (this.serving?.flow.isPaused !== true) this.learner.heartbeat()
      this.observers?.heartbeat()
    })
  }

  end(reason: string): void {
    this.parts.metrics.stateObserver?.roleEnded(reason)
    if (this.isOver) return
    this.parts.logger.warn(`${this.name} is over: ${reason}`)
    this.parts.journal?.note({ event: 'looking', why: reason })
    this.closeAll()
    // During a truncation, `cut` finishes the role later.
    if (!this.isCutting) this.settle()
  }

  /** Syncs the log, reloads a database that does not match it, and reports the end of the role. */
  private settle(): void {
    // While a snapshot is still arriving, the old tree is intact, unless it was unloaded to free memory.
    const isBroken =
      (this.isDatabaseBroken && this.receiver === null) || this.parts.replica.isUnloaded || this.isToVoteFromMemory()
    this.receiver = null
    const { serving } = this
    if (serving === null) this.reloadIf(isBroken)
    else
      serving.pipeline.stop((unapplied) => {
        this.parts.replica.keepUnapplied(unapplied)
        this.reloadIf(isBroken)
      })
  }

  /**
   * True if an observer that keeps no log has become a voter. It must reload its database from disk first, because its vote must
   * not claim transactions that exist only in memory.
   */
  private isToVoteFromMemory(): boolean {
    const { config, isObserver, membership, serverId } = this.parts
    return isObserver && !config.quorum.isObserverLogging && !membership.committed.observers.has(serverId)
  }

  private reloadIf(isBroken: boolean): void {
    const { replica, onEnded, onFailure } = this.parts
    if (!isBroken) {
      onEnded()
      return
    }
    replica.reload().then(
      () => {
        replica.dropOrphanedEphemerals()
        onEnded()
      },
      (error: unknown) => onFailure(asError(error)),
    )
  }

  abandon(): void {
    if (this.isOver) return
    this.serving?.pipeline.abandon()
    this.closeAll()
  }

  private closeAll(): void {
    this.isOver = true
    this.serving?.stack.commits.finishSteps()
    this.parts.onEnding()
    this.search.cancel()
    this.heartbeatTimer?.cancel()
    this.liveness.stop()
    this.parts.clients.detach()
    this.observers?.stop()
    this.link?.close()
  }

  // --- LinkHost --------------------------------------------------------------------------------

  linkPacket(_link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void {
    if (this.limitProbe?.take(packet, view) === true) return
    const { type, zxid, dataStart, dataLength } = packet
    if (isLifeSign(packet)) {
      this.learner.progressed()
      this.liveness.signed(bytes[dataStart] !== 0, isUnheard(packet, bytes))
      if (isUnheard(packet, bytes)) this.sendPingReply(zxid)
      return
    }
    if (type > QuorumPacketType.informAndActivate && this.isServing && this.handoverPacket(type, dataOf(packet, bytes))) return
    if (type === QuorumPacketType.leaderInfo) this.leaderGreeted(bytes.subarray(dataStart, dataStart + Math.max(dataLength, 0)))
    this.learner.packet(type, zxid, bytes, dataStart, dataStart + Math.max(dataLength, 0))
  }

  /** Returns false if the packet is of another kind. */
  private handoverPacket(type: number, data: ByteReader): boolean {
    if (type === HandoverPacketType.refused) this.upstream.moveRefused(data.readString() ?? '')
    else if (type === HandoverPacketType.successor) {
      const successor = data.readNumber()
      this.parts.onSuccessor(successor)
      this.leave(`the leader hands over to server ${successor}`, false, null)
    } else return false
    return true
  }

  /** `data` is the protocol version. A tskeeper leader appends its extension. */
  private leaderGreeted(data: Uint8Array): void {
    this.isGreeted = true
    const input = new ByteReader(data)
    if (input.remaining() >= 4) input.readInt()
    const extension = readExtension(input)
    this.isLimitTold = extension !== null
    this.introduction.leaderGreeted(extension)
    this.upstream.leaderGreeted(extension)
  }

  linkChunkDone(): void {
    this.liveness.heard()
    if (this.isOver || this.serving === null) return
    this.serving.pipeline.chunkDone()
  }

  linkRaw(link: QuorumLink, bytes: Uint8Array, start: number, end: number): number {
    const { receiver } = this
    if (receiver === null) return 0
    this.learner.progressed()
    const used = receiver.receive(bytes, start, end)
    if (used < 0) return used
    // The snapshot is fuzzy: it contains parts of transactions that this server has yet to receive. Digests cannot match before
    // those are applied.
    receiver.database.compareDigestsFrom(Number.POSITIVE_INFINITY)
    orFail(this.parts, () => this.parts.replica.replaceDatabase(receiver.database), undefined)
    this.receiver = null
    // So far the snapshot is only in memory.
    this.isDatabaseBroken = true
    this.parts.logger.info(`Took the leader's snapshot of 0x${receiver.database.lastZxid.toString(16)}`)
    if (this.introduction.firstRoot === 'closed' && firstRootOf(receiver.database) === 'open')
      this.report(`The leader's tree replaces the closed root of "tskeeper init". ${OPEN_ROOT_ADVICE}`)
    this.learner.snapshotLoaded()
    link.flush()
    return used
  }

  linkClosed(_link: QuorumLink, reason: string): void {
    if (!this.isGreeted && !this.isOver && this.search.retry()) {
      this.heartbeatTimer?.cancel()
      return
    }
    this.parts.logger.warn(`The link to the leader is gone: ${reason}`)
    if (!this.isServing) this.parts.onJoinFailed()
    this.learner.linkClosed()
  }

  // --- LearnerEffects: the beginning -----------------------------------------------------------

  sendLearnerInfo(zxid: number, hasAdoptedEpoch: boolean): void {
    const { isObserver, serverId, membership, config, clients } = this.parts
    const { version } = membership.committed
    const flags = { hasClients: clients.hasClients, hasAdoptedEpoch, closesConnections: !config.quorum.keepsConnections }
    writeLearnerInfo(this.out(), isObserver, zxid, serverId, version, readableBytesMax(config), flags)
    this.link?.flushLater()
  }

  private out(): ByteWriter {
    return this.openedLink().out
  }

  private openedLink(): QuorumLink {
    if (this.link === null) throw new Error('the learner is not connected yet')
    return this.link
  }

  /** Null once the role has ended: the state machine still finishes its input, but its effects reach neither the disk nor the leader. */
  private get stateObserver(): StateObserver | null {
    return this.isOver ? null : this.parts.metrics.stateObserver
  }

  persistAcceptedEpoch(epoch: number): void {
    this.keep(() => this.parts.epochs.accept(epoch), undefined)
  }

  persistCurrentEpoch(epoch: number): void {
    this.stateObserver?.adopted(epoch, this.historyEnd)
    this.keep(() => this.parts.epochs.adopt(epoch), undefined)
    if (!this.isOver) this.parts.clients.kept.adopt(this.term)
  }

  private get historyEnd(): number {
    return this.learner.lastUnapplied ?? this.parts.replica.database.lastZxid
  }

  private get term(): LeaderTerm {
    const { config, isObserver } = this.parts
    const epoch = this.learner.leaderEpoch
    const isBehindObserverMaster = isObserver && config.quorum.observerMasterPort !== null
    return {
      epoch,
      unloggedEpoch: this.upstream.unloggedEpoch ?? epoch,
      isBehindObserverMaster,
      hasKeeper: this.upstream.hasKeeper,
    }
  }

  /**
   * Performs a disk write for the state machine. Does nothing once the role has ended: the state machine still finishes its
   * current input, but an earlier write that this one depends on may have failed.
   */
  private keep<T>(action: () => T, otherwise: T): T {
    return this.isOver ? otherwise : orFail(this.parts, action, otherwise)
  }

  sendAckEpoch(lastZxid: number, epoch: number): void {
    if (!this.isOver) this.parts.clients.kept.catchUp()
    this.stateObserver?.promised(this.learner.leaderEpoch)
    this.introduction.writeAckEpoch(this.out(), lastZxid, epoch)
    this.link?.flushLater()
  }

  sendAck(zxid: number): void {
    // The ACK of UPTODATE promises nothing. The tree may by then have later commits that are not synced here.
    if (this.learner.stage !== 'broadcast') this.stateObserver?.historyAcknowledged(this.learner.leaderEpoch, this.historyEnd)
    writeBarePacket(this.out(), QuorumPacketType.ack, zxid)
    this.link?.flushLater()
  }

  acknowledge(afterZxid: number, lastZxid: number): void {
    this.parts.metrics.stateObserver?.acknowledged(lastZxid)
    const out = this.out()
    this.serving?.pipeline.takeLogged(afterZxid, lastZxid, (zxid) => writeBarePacket(out, QuorumPacketType.ack, zxid))
    this.link?.flush()
  }

  // --- LearnerEffects: what takes time ---------------------------------------------------------

  loadSnapshot(zxid: number): void {
    this.parts.lineage.refusedTruncation = null
    if (!this.isOver) this.parts.replica.makeRoomForTree()
    const { database, target } = this.parts.replica.newDatabaseToRestore()
    this.receiver = new SnapshotReceiver(database, target, zxid)
    this.syncKind = 'snap'
    this.link?.readRaw()
  }

  truncateLog(zxid: number, fingerprint: number | null): void {
    const own = fingerprint === null ? 'unknown' : this.parts.lineage.transactionAt(zxid)
    if (own !== 'unknown' && own !== fingerprint) {
      this.replaceHistory(`the leader has a different transaction with the zxid 0x${zxid.toString(16)}`)
      return
    }
    this.link?.hold()
    this.isCutting = true
    this.syncKind = 'trunc'
    this.parts.replica.truncate(zxid).then(
      (isCut) => this.cut(zxid, isCut),
      (error: unknown) => this.parts.onFailure(asError(error)),
    )
  }

  private cut(zxid: number, isCut: boolean): void {
    this.isCutting = false
    if (!isCut) {
      this.parts.lineage.refusedTruncation = this.introduction.joining
      this.leaveForSnapshot(
        `the leader requested a truncation after 0x${zxid.toString(16)}, but the remaining files cannot reproduce that state`,
      )
      return
    }
    const { lastTransactionZxid } = this.parts.replica
    this.isDatabaseBroken = false
    if (this.isOver) this.settle()
    else if (lastTransactionZxid < zxid && !isEpochStart(zxid)) {
      this.end(
        `the leader requested a truncation to ${hexText(zxid)}, which this server never had. Its log now ends at ${hexText(lastTransactionZxid)}, and it reconnects to get the rest`,
      )
    } else {
      this.learner.truncated()
      this.link?.release()
    }
  }

  /**
   * Leaves the role because none of this server's data can be kept. The data is then set aside, and the leader sends a snapshot.
   */
  private replaceHistory(reason: string): void {
    this.parts.onForeignData({ kind: 'replaced', reason })
    this.leaveForSnapshot(reason)
  }

  private leaveForSnapshot(reason: string): void {
    if (this.isOver) {
      this.isDatabaseBroken = false
      this.settle()
      return
    }
    this.link?.hold()
    this.leave(`the data of this server must be replaced: ${reason}`, false, null)
  }

  adoptHistoryId(historyId: number): void {
    this.keep(() => this.parts.lineage.adoptId(historyId), undefined)
  }

  reportOutsider(leaderEpoch: number): void {
    this.parts.onForeignData({ kind: 'outside', leaderEpoch })
  }

  writeSnapshot(): void {
    const { replica } = this.parts
    this.link?.hold()
    const stored = (): void => {
      if (this.isOver) return
      this.hasSnapshot = true
      this.isDatabaseBroken = false
      this.learner.snapshotWritten()
      this.releaseUnlessWaiting()
    }
    replica.storeLeaderSnapshot(stored, () => this.snapshotFailed())
  }

  /** The tree is only in memory, so the member drops it. If most members fail like this, they elect one of their own. */
  private snapshotFailed(): void {
    if (this.isOver) return
    this.parts.onJoinFailed()
    this.leave("this server cannot store its leader's snapshot", true, null)
  }

  flushLog(): void {
    this.link?.hold()
    this.serving?.pipeline.flushLog(() => {
      if (this.isOver) return
      this.learner.logFlushed()
      this.releaseUnlessWaiting()
    })
  }

  private releaseUnlessWaiting(): void {
    if (this.isOver || this.learner.isWaiting) return
    this.link?.flush()
    this.link?.release()
  }

  // --- LearnerEffects: synchronisation and broadcast -------------------------------------------

  beginSync(): readonly number[] {
    if (this.isOver) return []
    const { zxids } = this.parts.replica.unapplied
    this.parts.membership.writeConfigNode()
    this.serving = new LearnerServing(this.parts, this.learner, this.openedLink())
    return zxids
  }

  adoptLastSeen(bytes: Uint8Array, start: number, end: number): void {
    this.newLeaderConfig = this.keep(() => this.proposedConfigs.keepText(bytes, start, end), null)
  }

  adoptProposed(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    this.keep(() => this.proposedConfigs.keepTransaction(zxid, bytes, start, end), undefined)
  }

  activateProposed(zxid: number, designatedLeader: number): boolean {
    const config = this.proposedConfigs.take(zxid)
    this.designatedLeader = designatedLeader
    if (config === null) return false
    return this.keep(() => this.parts.membership.activate(config, designatedLeader, zxid), true)
  }

  activateLastSeen(): boolean {
    // Use the configuration from NEWLEADER. The last seen configuration may be newer, if the leader has since proposed a
    // reconfiguration.
    const config = this.newLeaderConfig
    if (config === null) return false
    return this.keep(() => this.parts.membership.activate(config, null, config.version), true)
  }

  receive(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    if (!this.parts.isObserver) this.parts.metrics.quorum.learnerProposalsReceived++
    // The buffers of a long difference are too many to be reused.
    if (!this.isServing) this.parts.replica.memory.dropped(end - start)
    const unknownType = unknownTypeOf(bytes, start, end)
    if (unknownType === null) this.serving?.pipeline.receive(zxid, bytes, start, end)
    else this.refuse(zxid, unknownType)
  }

  /**
   * Stops the server before it logs a transaction that it cannot apply. A restart could not replay that transaction, and the
   * leader would rely on its acknowledgement.
   */
  private refuse(zxid: number, unknownType: number): void {
    const message = `the leader proposes a transaction, 0x${zxid.toString(16)}, of the type ${unknownType}, which this release does not know. It was not logged. If the leader runs a newer release, upgrade this server, or let a server of this release lead`
    this.parts.onFailure(new StartupError(message, EXIT_UNKNOWN_TRANSACTION))
  }

  log(): void {
    this.serving?.pipeline.logNext()
  }

  apply(zxid: number): void {
    // The role may have ended within this chunk, because a transaction was refused.
    if (this.isOver) return
    const { observers, designatedLeader } = this
    this.designatedLeader = null
    this.serving?.apply(zxid, observers, designatedLeader)
  }

  skip(zxid: number): void {
    this.serving?.pipeline.skip(zxid)
  }

  isTreeObserved(): boolean {
    const { clients, replica, auditLog } = this.parts
    return clients.hasClients || replica.snapshots.isWriting || auditLog !== null
  }

  backlogBytesMax(): number {
    return this.parts.replica.window.limitBytes
  }

  dropClients(): void {
    this.parts.clients.closeAll('backlog')
  }

  applyUnobserved(zxid: number): void {
    const { clients, replica } = this.parts
    const { commits } = clients.stack
    replica.snapshots.abandon()
    commits.isAuditing = false
    this.apply(zxid)
    commits.isAuditing = true
  }

  serve(): void {
    const { clients, replica, runtime, metrics, isObserver } = this.parts
    if (this.serving === null || this.isOver) return
    metrics.stateObserver?.serving(replica, this.learner.leaderEpoch)
    this.isServing = true
    this.liveness.stop()
    this.serving.goLive()
    const syncTimeMs = isObserver ? metrics.quorum.observerSyncTimeMs : metrics.quorum.followerSyncTimeMs
    syncTimeMs.record(runtime.clock.monotonicMs() - this.connectedMs)
    // All transactions that overlap the snapshot were sent before UPTODATE, so digests are valid from the next one on.
    if (this.syncKind === 'snap') replica.database.compareDigestsFrom(this.learner.lastReceivedZxid + 1)
    this.parts.onSynchronised(this.learner.leaderEpoch, this.hasSnapshot)
    if (this.isOver) return
    if (!this.isLimitTold) this.probeLimit()
    this.isAwaitingWrites = clients.stack.writes.unanswered.hasWritesAt(this.term.epoch)
    if (this.isAwaitingWrites) this.upstream.sendSync(0n)
    else this.serveClients()
  }

  private serveClients(): void {
    const { clients, logger, replica } = this.parts
    const { upstream, learner, term } = this
    this.isAwaitingWrites = false
    clients.attach({
      term,
      sender: upstream,
      grantor: upstream,
      authority: upstream,
      receivedZxid: () => learner.lastReceivedZxid,
    })
    const port = this.parts.config.quorum.observerMasterPort
    if (port !== null && !this.parts.isObserver) {
      this.observers = new ObserverService(this.parts, this.upstream, this.learner.leaderEpoch, port)
    }
    logger.info(`${this.name} in epoch ${this.learner.leaderEpoch}, last zxid 0x${replica.database.lastZxid.toString(16)}`)
  }

  private probeLimit(): void {
    const { limits, leaderId } = this.parts
    // Large requests need not wait for the probe's answer. If the leader cannot read the probe, it closes the link and never sees
    // those requests.
    const onSent = (): void => {
      this.upstream.requestBytesMax = limits.probeBytes
    }
    const probe = { link: this.openedLink(), type: QuorumPacketType.revalidate, onSent }
    this.limitProbe = limits.probe(this.observerMasterId ?? String(leaderId), probe)
  }

  sendPingReply(zxid: number): void {
    if (this.serving !== null) writeSessionReport(this.out(), zxid, this.serving.touched)
  }

  releaseSync(): void {
    if (this.isAwaitingWrites) this.serveClients()
    else if (this.serving?.stack.writes.unanswered.releaseSync() === false)
      this.report('the leader answered a sync that nobody waits for')
  }

  revalidated(sessionId: bigint, answer: Revalidation): void {
    this.upstream.revalidated(sessionId, answer)
  }

  report(text: string): void {
    this.parts.logger.warn(text)
  }

  leave(reason: string, isDatabaseBroken: boolean, exitStatus: number | null): void {
    this.isDatabaseBroken = isDatabaseBroken
    if (exitStatus !== null) {
      this.parts.onFailure(new StartupError(reason, exitStatus))
      return
    }
    // Deferred, because ending the role may call back into the state machine or the link.
    this.parts.runtime.timers.soon(() => this.end(reason))
  }
}
