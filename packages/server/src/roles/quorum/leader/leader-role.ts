// The leader's role. It owns the links to the learners and, once a quorum follows, the write pipeline (leader-serving.ts).
//
// The state machine in the core makes the decisions. This class reports events to it and carries out its effects. An effect must
// not call back into the state machine, so such calls are deferred to the end of the turn.

import {
  closeFirstRoot,
  firstRootOf,
  Leader,
  type LeaderEffects,
  type LeaderTerm,
  type LearnerLineage,
  type LifeSigns,
  type OwnTransaction,
  type QuorumVerifier,
  type SyncKind,
} from '@tskeeper/core'
import { counterOf, NO_BYTES } from '@tskeeper/protocol/basics'
import { type QuorumPacketSpan, QuorumPacketType } from '@tskeeper/protocol/server'
import { newLineageId } from '@tskeeper/storage/directory/lineage-id'
import type { Listener, NetworkConnection } from '../../../runtime/network.ts'
import type { TimerHandle } from '../../../runtime/runtime.ts'
import { OPEN_ROOT_ADVICE } from '../../../serving/replica.ts'
import type { LeaderReadings } from '../../../telemetry/metrics/metric-readings.ts'
import type { Contact } from '../../../telemetry/server-view.ts'
import type { WriteBatch } from '../../../writes/write-batch.ts'
import type { LimitProbe } from '../feeding/limit-probe.ts'
import { isIntroduction } from '../feeding/member-limits.ts'
import type { ObserverLink } from '../feeding/observer-link.ts'
import { beginSynchronisation, recordSyncs } from '../feeding/sync-sender.ts'
import { makeLifeSigns } from '../life-signs.ts'
import { BackupPacketType } from '../link/backup-packets.ts'
import { dataOf, HandoverPacketType, sendRefusal } from '../link/handover-packets.ts'
import { AcknowledgementProbe, LinkTraffic } from '../link/link-metrics.ts'
import { writeLeaderInfo, writeNewLeader, writePing, writeSyncAnswer, writeUpToDate } from '../link/master-packets.ts'
import { type LinkHost, QuorumLink, TRUSTED_LENGTH_MAX } from '../link/quorum-link.ts'
import { type Leadership, learnerQueueOf, orFail, type Role, type RoleParts, SERVER_STOPS } from '../role-parts.ts'
import { BackupReceiver, leaderGone } from './backup-receiver.ts'
import { LeaderServing } from './leader-serving.ts'
import { DisloyalVoters, HeartbeatDelays } from './leader-timeouts.ts'

/** The state that the role keeps for each link. */
interface LinkFacts {
  isObserver: boolean
  /** The highest ACK that is not yet passed to the state machine, or -1. */
  ackedZxid: number
  /**
   * The current chunk contains revalidations or unsolicited session reports. A learner sends these even if it cannot hear the
   * leader, so they do not prove that the link works.
   */
  hasAsked: boolean
  /**
   * The current chunk contains an answer or a request. A request counts as proof of contact, because on a slow link the learner's
   * answers are queued behind its requests. If the learner cannot hear the leader, its missing ACKs still reveal that.
   */
  hasAnswered: boolean
  /** Null until the learner is synchronised. */
  probe: AcknowledgementProbe | null
  limitProbe: LimitProbe | null
}

export class LeaderRole implements Role, LinkHost, LeaderEffects<QuorumLink> {
  private readonly parts: RoleParts
  private readonly leader: Leader<QuorumLink>
  private readonly links = new Map<QuorumLink, LinkFacts>()
  /** Connections over which other members send a backup for the ensemble. They may last longer than the role. */
  private readonly backups = new Map<QuorumLink, BackupReceiver>()
  private readonly listeners: Listener[] = []
  /** Null before this server listens for learners. */
  private disloyalVoters: DisloyalVoters | null = null
  /** The voters that were refused because of their data, each with the epoch on its disk. */
  private readonly outsiders = new Map<number, number>()
  private heartbeatTimer: TimerHandle | null = null
  private readonly lifeSigns: LifeSigns<QuorumLink>
  private serving: LeaderServing | null = null
  private isOver = false
  /**
   * The history id of a learner with the same history, or 0. A leader has no id yet if its own leader failed just before UPTODATE.
   * With a new id, it would take the absent members for those of another installation.
   */
  private learnersHistoryId = 0
  /** The monotonic time at which this server began to lead. */
  private leadingSinceMs = 0
  private readonly heartbeats: HeartbeatDelays
  /** See `Extension`. */
  private readonly unloggedEpoch: number | undefined

  constructor(parts: RoleParts) {
    this.parts = parts
    const { config, membership, epochs, replica } = parts
    this.unloggedEpoch = parts.clients.kept.unloggedEpochAfter(epochs.current)
    this.leader = new Leader<QuorumLink>(
      {
        sid: parts.serverId,
        acceptedEpoch: epochs.accepted,
        currentEpoch: epochs.current,
        lastZxid: replica.lastZxid,
        hasTransactions: replica.lastTransactionZxid > 0,
        hasServedAlone: parts.hasServedAlone,
        isDiskFromElsewhere: parts.isDiskFromElsewhere,
        committed: membership.committed,
        lastSeen: membership.lastSeen,
        isReconfigEnabled: config.reconfigEnabled,
        tickTimeMs: config.tickTimeMs,
        initLimitTicks: config.initLimit,
        syncLimitTicks: config.syncLimit,
        snapshotSyncsMax: config.quorum.snapshotSyncsMax,
        diffSyncsMax: config.quorum.diffSyncsMax,
      },
      this,
    )
    this.heartbeats = new HeartbeatDelays(parts.runtime.clock, this.leader.heartbeatMs)
    this.lifeSigns = makeLifeSigns(parts, this.leader, (reason) => this.end(reason))
  }

  // --- Role ------------------------------------------------------------------------------------

  readonly observerMasterId = null
  readonly leadership: Leadership = this

  get progress(): string {
    const { phase } = this.leader
    if (phase === 'leading') return 'broadcast'
    return phase === 'newLeader' ? 'synchronization' : 'discovery'
  }

  get isAnswered(): boolean {
    return !this.isOver && this.leader.isAnswered
  }

  get contact(): Contact | null {
    if (this.serving === null || this.isOver) return null
    const { leader } = this
    const joining = leader.synchronisingSids()
    const heard = [...this.links.keys()].flatMap((link) => (leader.isHeard(link) ? (leader.sidOf(link) ?? []) : []))
    return { epoch: this.parts.epochs.current, masterId: null, learnerIds: heard.filter((id) => !joining.includes(id)) }
  }

  get leaderReadings(): LeaderReadings | null {
    if (this.serving === null || this.isOver) return null
    const { committed, forwarding, observing } = this.leader
    let syncedFollowerCount = 0
    for (const link of forwarding) {
      const sid = this.leader.sidOf(link)
      if (sid !== null && committed.voters.has(sid)) syncedFollowerCount++
    }
    let observerCount = 0
    for (const facts of this.links.values()) if (facts.isObserver) observerCount++
    return {
      uptimeMs: this.parts.runtime.clock.monotonicMs() - this.leadingSinceMs,
      learnerCount: this.links.size,
      observerCount,
      syncedFollowerCount,
      syncedNonVotingFollowerCount: forwarding.length - syncedFollowerCount,
      syncedObserverCount: observing.length,
      pendingSyncCount: this.leader.pendingSyncCount,
      zxidCounter: counterOf(this.leader.lastProposed),
    }
  }

  get observerLinks(): readonly ObserverLink[] {
    const { leader, links } = this
    const observers = [...links].filter(([, { isObserver }]) => isObserver)
    return observers.map(([link]) => ({ link, serverId: leader.sidOf(link), isSynced: leader.observing.includes(link) }))
  }

  get obstacle(): string | null {
    return this.isOver && this.parts.replica.log.isSyncing
      ? 'its disk, which has not finished a sync of the log'
      : this.leader.obstacle
  }

  expireSession(sessionId: bigint, done: () => void): boolean {
    return this.serving?.stack.sessions.expireEarly(sessionId, done) ?? false
  }

  moveLeader(targetId: number | null, refuse: (reason: string) => void): void {
    if (this.serving === null || this.isOver) refuse('the leader is not serving')
    else this.serving.handover.move(targetId, refuse)
  }

  finish(): void {
    // The handover commits and answers the accepted writes of all members.
    this.parts.clients.finishRequests(() => {})
    if (this.serving === null || this.isOver) this.end(SERVER_STOPS)
    else this.serving.handover.begin(SERVER_STOPS, true)
  }

  start(): void {
    const { config, membership, serverId, logger } = this.parts
    const addresses = membership.committed.member(serverId)?.addresses ?? []
    if (addresses.length === 0) {
      this.end('the configuration does not name this server')
      return
    }
    logger.info(`LEADING: waiting for learners on ${addresses.map((a) => `${a.host}:${a.quorumPort}`).join(', ')}`)
    let waiting = addresses.length
    let boundCount = 0
    let problem = ''
    for (const { host, quorumPort } of addresses) {
      const listener = this.parts.runtime.network.listen(
        { host: config.quorum.listensOnAllAddresses ? '' : host, port: quorumPort, backlog: -1, keepAlive: false },
        (connection) => this.accept(connection),
        (error) => {
          waiting--
          if (error === null) boundCount++
          else problem = `Cannot listen for learners on ${host}:${quorumPort} (${error.message})`
          if (error !== null && boundCount > 0) logger.error(problem, { error })
          if (waiting > 0 || this.isOver) return
          if (boundCount > 0) {
            this.begin()
            return
          }
          this.parts.onPortProblem(problem)
          this.end('this server cannot listen for learners on any of its addresses')
        },
      )
      this.listeners.push(listener)
    }
  }

  private begin(): void {
    this.heartbeats.begin()
    const { runtime, config, joinLimitMs } = this.parts
    const { epochWaitMs } = config.quorum
    this.disloyalVoters = new DisloyalVoters(runtime.clock, epochWaitMs < 0 && joinLimitMs > 0 ? joinLimitMs : epochWaitMs)
    this.scheduleHeartbeat()
    this.leader.start()
  }

  voterLooks(serverId: number): void {
    if (this.serving !== null || this.disloyalVoters === null) return
    const { committed } = this.parts.membership
    const connected = new Set([this.parts.serverId, ...this.leader.synchronisingSids()])
    // Do not give up while a quorum is being synchronised, which can take long.
    if (this.leader.phase !== 'epoch' && committed.containsQuorum(connected)) return
    const reason = this.disloyalVoters.reasonToEnd(serverId, committed)
    if (reason === null) return
    this.parts.metrics.quorum.leadingQuitForDisloyalVoter++
    this.end(reason)
  }

  leaderMissed(serverId: number): void {
    if (this.serving !== null || this.leader.synchronisingSids().includes(serverId)) return
    // Deferred, because the election is the caller, and ending the role would re-enter it.
    if (this.parts.membership.committed.voters.has(serverId)) this.parts.runtime.timers.soon(() => this.voterLooks(serverId))
  }

  private scheduleHeartbeat(): void {
    this.heartbeatTimer = this.parts.runtime.timers.after(this.leader.heartbeatMs, () => {
      this.scheduleHeartbeat()
      const delayMs = this.heartbeats.beat()
      this.parts.journal?.noteDelay(delayMs)
      this.serving?.checkMembers()
      if (this.leader.phase === 'promises' && this.parts.newDiskPermission.isGranted()) this.leader.approveNewDisks()
      this.leader.heartbeat()
    })
  }

  private accept(connection: NetworkConnection): void {
    if (this.isOver) {
      connection.destroy()
      return
    }
    const { config, runtime } = this.parts
    const link = new QuorumLink(connection, this, runtime.timers, config.juteMaxBuffer + config.juteMaxBufferExtraSize)
    this.links.set(link, { isObserver: false, ackedZxid: -1, hasAsked: false, hasAnswered: false, probe: null, limitProbe: null })
    this.leader.linkOpened(link)
  }

  end(reason: string): void {
    this.parts.metrics.stateObserver?.roleEnded(reason)
    if (this.isOver) return
    this.parts.logger.warn(`LEADING is over: ${reason}`)
    this.parts.journal?.note({ event: 'looking', why: reason })
    this.closeAll()
    const { serving } = this
    if (serving === null) this.parts.onEnded()
    else this.stopPipeline(serving, () => this.parts.onEnded())
  }

  private stopPipeline({ pipeline }: LeaderServing, done: () => void): void {
    pipeline.stop((unapplied) => {
      this.parts.replica.keepUnapplied(unapplied)
      done()
    })
  }

  endAfter(reason: string, act: () => void): void {
    const { serving } = this
    if (this.isOver || serving === null) return
    this.parts.metrics.stateObserver?.roleEnded(reason)
    this.parts.logger.warn(`LEADING is over: ${reason}`)
    this.stopServing()
    for (const link of this.links.keys()) link.hold()
    this.stopPipeline(serving, () => {
      act()
      this.parts.onEnding()
      this.closeLinks()
      this.parts.onEnded()
    })
  }

  abandon(): void {
    if (this.isOver) return
    this.serving?.pipeline.abandon()
    this.closeAll()
  }

  private closeAll(): void {
    this.stopServing()
    this.parts.onEnding()
    this.closeLinks()
  }

  private stopServing(): void {
    this.isOver = true
    this.heartbeatTimer?.cancel()
    this.lifeSigns.stop()
    for (const listener of this.listeners) listener.close(() => {})
    this.serving?.stop()
    this.parts.clients.detach()
  }

  private closeLinks(): void {
    for (const backup of this.backups.values()) backup.fail(leaderGone())
    for (const link of this.links.keys()) link.close()
    this.links.clear()
  }

  // --- LinkHost --------------------------------------------------------------------------------

  linkPacket(link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void {
    const facts = this.links.get(link)
    if (facts === undefined) {
      this.backups.get(link)?.packet(packet, bytes)
      return
    }
    const { type, zxid, dataStart, dataLength } = packet
    // An unsolicited session report is a PING with round 0.
    if (type === QuorumPacketType.revalidate || (type === QuorumPacketType.ping && zxid === 0 && this.leader.round !== 0))
      facts.hasAsked = true
    else facts.hasAnswered = true
    if (type === QuorumPacketType.ack && this.leader.isInBroadcast(link)) {
      // Of consecutive ACKs, keep only the highest zxid. The last ACK is not always the highest, because Apache's followers mix
      // in late ACKs from their synchronisation.
      facts.ackedZxid = Math.max(facts.ackedZxid, zxid)
      return
    }
    if (type === QuorumPacketType.observerInfo) {
      facts.isObserver = true
      link.traffic = new LinkTraffic(this.parts.runtime.clock.nowMs())
    }
    if (type === HandoverPacketType.move && this.leader.isInBroadcast(link)) {
      const data = dataOf(packet, bytes)
      this.moveLeader(data.remaining() === 0 ? null : data.readNumber(), (reason) => sendRefusal(link, reason))
      return
    }
    if (type === BackupPacketType.begin) {
      this.links.delete(link)
      this.leader.linkClosed(link)
      this.backups.set(link, new BackupReceiver(link, this.parts.endpoints.data, packet, bytes, view))
      return
    }
    this.deliverAck(link, facts)
    // The answer to a probe is also a session report, so processing continues after this call.
    facts.limitProbe?.take(packet, view)
    const dataEnd = dataStart + Math.max(dataLength, 0)
    const isForShell = this.leader.packet(link, type, zxid, bytes, dataStart, dataEnd)
    if (isIntroduction(type) && link.isOpen) {
      link.learnerId = this.leader.sidOf(link)
      this.parts.limits.greeted(link, bytes.subarray(dataStart, dataEnd), facts.isObserver)
      this.serving?.checkMembers()
    }
    if (isForShell && link.isOpen) this.serving?.requests.serve(link, packet, bytes, view)
  }

  linkChunkDone(link: QuorumLink): void {
    const facts = this.links.get(link)
    if (facts === undefined) return
    // A chunk without a complete packet also counts as contact, because it is part of a long request.
    if (facts.hasAnswered || !facts.hasAsked) this.lifeSigns.heard(link)
    facts.hasAsked = false
    facts.hasAnswered = false
    this.deliverAck(link, facts)
    this.serving?.handover.progressed()
  }

  private deliverAck(link: QuorumLink, facts: LinkFacts): void {
    const zxid = facts.ackedZxid
    if (zxid < 0) return
    facts.ackedZxid = -1
    facts.probe?.acknowledged(zxid)
    this.lifeSigns.acknowledged(link, zxid)
    this.leader.packet(link, QuorumPacketType.ack, zxid, NO_BYTES, 0, 0)
  }

  linkRaw(): number {
    return 0
  }

  linkClosed(link: QuorumLink, reason: string): void {
    const backup = this.backups.get(link)
    if (backup !== undefined) {
      this.backups.delete(link)
      backup.fail(new Error(`the backup is incomplete: ${reason}`))
      return
    }
    this.parts.logger.warn(`The link to server ${this.leader.sidOf(link) ?? link.name} is gone: ${reason}`)
    if (this.leader.isInBroadcast(link)) this.parts.replica.extendWindow()
    this.links.delete(link)
    this.leader.linkClosed(link)
    this.serving?.handover.progressed()
  }

  // --- LeaderEffects ---------------------------------------------------------------------------

  persistAcceptedEpoch(epoch: number): void {
    this.keep(() => this.parts.epochs.accept(epoch), undefined)
  }

  persistCurrentEpoch(epoch: number): void {
    this.keep(() => this.parts.epochs.adopt(epoch), undefined)
    if (!this.isOver) this.parts.clients.kept.adopt(this.termOf(epoch))
  }

  closeRoot(): void {
    const { database, snapshots } = this.parts.replica
    if (this.isOver || firstRootOf(database) !== 'open') return
    this.report(
      'This server lacks the data folder of "tskeeper init", which another member has. The root is closed on all members',
    )
    closeFirstRoot(database)
    this.keep(() => snapshots.writeFirst(), undefined)
  }

  private termOf(epoch: number): LeaderTerm {
    return {
      epoch,
      unloggedEpoch: this.unloggedEpoch ?? epoch,
      isBehindObserverMaster: false,
      hasKeeper: this.parts.config.hasKeeperExtensions,
    }
  }

  /**
   * Performs a disk write for the state machine. Does nothing once the role has ended: the state machine still finishes its
   * current input, but an earlier write that this one depends on may have failed.
   */
  private keep<T>(action: () => T, otherwise: T): T {
    return this.isOver ? otherwise : orFail(this.parts, action, otherwise)
  }

  adoptLastSeen(config: QuorumVerifier): void {
    this.keep(() => this.parts.membership.keepProposed(config), undefined)
  }

  sendLeaderInfo(link: QuorumLink, zxid: number): void {
    const lastTransaction = this.parts.lineage.lastMark()
    const { unloggedEpoch } = this
    const features = { hasLeases: true, knowsHandover: true, hasKeeper: this.parts.config.hasKeeperExtensions, unloggedEpoch }
    writeLeaderInfo(link.out, zxid, { readableBytes: TRUSTED_LENGTH_MAX, lastTransaction, ...features })
    link.flushLater()
  }

  synchronise(link: QuorumLink, learner: LearnerLineage): void {
    if (this.isOver) return
    if (learner.relation === 'other') {
      this.report(
        `Server ${this.leader.sidOf(link)} came with another history, up to 0x${learner.zxid.toString(16)}: it gets a copy of the leader's data, and sets its own aside in its data directory`,
      )
    }
    const isPeer = learner.relation === 'same' || (learner.relation === 'unknown' && learner.zxid === this.parts.replica.lastZxid)
    if (isPeer) this.learnersHistoryId ||= learner.historyId ?? 0
    beginSynchronisation(this.parts, this.leader, link, learner, this.links.get(link)?.isObserver !== true)
  }

  historyId(): number {
    return this.parts.lineage.id
  }

  transactionAt(zxid: number): OwnTransaction {
    return this.parts.lineage.transactionAt(zxid)
  }

  adoptedEpochOf(sid: number): number {
    return this.parts.adoptedEpochOf(sid)
  }

  reportOutsider(sid: number, adoptedEpoch: number, epoch: number): void {
    // Warn only once, because that server keeps trying to join.
    if (this.outsiders.get(sid) === adoptedEpoch) return
    this.outsiders.set(sid, adoptedEpoch)
    this.report(
      `Server ${sid} has the disk of another history: it has been in epoch ${adoptedEpoch}, and a quorum serves in epoch ${epoch}. The ensemble continues without that server. ` +
        'If the ensemble has the correct data, stop that server, move its version-2 directory away, and start it: it gets a copy. If that server has the correct data, restore the ensemble from it',
    )
  }

  outvoted(sids: readonly number[]): void {
    this.parts.onForeignData({ kind: 'outvoted', sids })
  }

  synchronising(kind: SyncKind, count: number): void {
    recordSyncs(this.parts.metrics.quorum, kind, count)
  }

  sendNewLeader(link: QuorumLink, zxid: number, config: QuorumVerifier): void {
    this.lifeSigns.learnerJoins()
    this.measure(link)
    writeNewLeader(link.out, zxid, config)
    link.flushLater()
  }

  /** Starts the metrics for a learner that receives live packets from now on. */
  private measure(link: QuorumLink): void {
    const { metrics, runtime } = this.parts
    const facts = this.links.get(link)
    const sid = this.leader.sidOf(link)
    link.queue = learnerQueueOf(this.parts, sid)
    if (facts?.isObserver === false)
      facts.probe = new AcknowledgementProbe(runtime.clock, metrics.quorum.ackLatencyMs.get(String(sid)))
  }

  sendUpToDate(link: QuorumLink, { knowsFingerprints }: LearnerLineage): void {
    writeUpToDate(link.out, knowsFingerprints ? this.parts.lineage.id : null)
    this.lifeSigns.learnerJoins()
    this.probeLimit(link)
    link.flushLater()
  }

  private probeLimit(link: QuorumLink): void {
    const { limits } = this.parts
    const facts = this.links.get(link)
    if (facts === undefined || limits.of(link).isTold) return
    const onRead = (): void => {
      limits.proved(link)
      this.serving?.checkMembers()
    }
    facts.limitProbe = limits.probe(String(this.leader.sidOf(link)), { link, type: QuorumPacketType.ping, onRead })
  }

  sendPing(link: QuorumLink, round: number): void {
    writePing(link.out, round)
    link.flush()
  }

  roundDue(): void {
    this.serving?.beginRoundSoon()
  }

  roundConfirmed(round: number): void {
    this.serving?.roundConfirmed(round)
  }

  activate(config: QuorumVerifier, designatedLeader: number): void {
    this.keep(() => this.parts.membership.activate(config, designatedLeader, config.version), false)
  }

  established(zxid: number): void {
    if (this.isOver) return
    const { config, replica, clients, runtime, logger, lineage } = this.parts
    this.parts.metrics.stateObserver?.established(replica, this.leader.epoch)
    clients.applyUnapplied()
    if (this.isOver) return
    if (replica.lastTransactionZxid === 0 && firstRootOf(replica.database) === 'open') logger.info(OPEN_ROOT_ADVICE)
    replica.database.lastZxid = zxid
    this.leadingSinceMs = runtime.clock.monotonicMs()
    if (lineage.id === 0) this.keep(() => lineage.adoptId(this.learnersHistoryId || newLineageId(runtime.random)), undefined)
    const serving = new LeaderServing(
      this.parts,
      this.leader,
      zxid,
      (batch) => this.propose(batch),
      (reason) => this.end(reason),
    )
    this.serving = serving
    this.parts.onSynchronised(this.leader.epoch, false)
    if (this.isOver) return
    // After a process pause the leader sends a PING at once. Session expiry is delayed by one tick, so that the learners' answers
    // can report the sessions that were active during the pause.
    serving.start(this.termOf(this.leader.epoch), () => this.heartbeats.lastDelayMs() + config.tickTimeMs)
    this.lifeSigns.start()
    logger.info(`LEADING in epoch ${this.leader.epoch}, last zxid 0x${zxid.toString(16)}`)
  }

  /** Reports the batch to the state machine and sends it to the learners. The pipeline calls this at the end of the turn. */
  private propose(batch: WriteBatch): void {
    const { leader } = this
    this.parts.metrics.stateObserver?.proposed(leader.epoch, batch)
    if (batch.config === null) leader.proposed(batch.lastZxid)
    else leader.reconfigProposed(batch.lastZxid, batch.config)
    for (const { probe } of this.links.values()) probe?.proposed(batch.lastZxid, batch.startedMs)
    this.serving?.broadcast.propose(batch)
  }

  commit(zxid: number): void {
    this.parts.metrics.stateObserver?.committed(zxid)
    this.serving?.broadcast.commit(zxid)
    this.serving?.commit(zxid)
  }

  commitReconfig(zxid: number, config: QuorumVerifier, designatedLeader: number): void {
    this.parts.metrics.stateObserver?.committed(zxid)
    this.keep(() => this.parts.membership.activate(config, designatedLeader, zxid), false)
    this.serving?.broadcast.commitReconfig(zxid, designatedLeader)
    this.serving?.commit(zxid)
    if (designatedLeader !== this.parts.serverId && !this.isOver)
      this.serving?.handover.retire(`the new configuration makes server ${designatedLeader} the leader`, [...this.links.keys()])
  }

  askOracle(): boolean {
    return this.parts.oracle?.isAllowed() ?? false
  }

  answerSync(link: QuorumLink | null): void {
    if (link === null) {
      this.serving?.releaseSync()
      return
    }
    writeSyncAnswer(link.out)
    link.flushLater()
  }

  report(text: string): void {
    this.parts.logger.warn(text)
  }

  closeLink(link: QuorumLink, reason: string): void {
    this.parts.logger.warn(`Closing the link to ${link.name}: ${reason}`)
    this.links.delete(link)
    link.close()
  }

  resign(reason: string): void {
    // Deferred, because ending the role may call back into the state machine.
    this.parts.runtime.timers.soon(() => this.end(reason))
  }
}
