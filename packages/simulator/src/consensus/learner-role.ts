// Carries out the effects of `Learner`, as the server's `LearnerRole` does.

import {
  ackEpochFieldsOf,
  type ElectionDiskFindings,
  hasRefusedTruncation,
  type LeaderJoinAttempt,
  Learner,
  type LearnerEffects,
} from '@tskeeper/core'
import { epochOf, isEpochStart } from '@tskeeper/protocol/basics'
import {
  EPOCH_ALREADY_ACKED,
  QuorumPacketType,
  writeExtension,
  writeHistoryFacts,
  writeLearnerInfo,
} from '@tskeeper/protocol/server'
import type { NetworkConnection } from '@tskeeper/server'
import { HeartbeatTimer, LeaderLivenessCheck, LearnerMasterConnector, ProposedConfigs } from '@tskeeper/server/internals'
import { check } from './safety-checker.ts'
import type { RoleHost } from './schedule-context.ts'
import { type Packet, SimulatedLink, type SimulatedLinkHost } from './simulated-link.ts'
import { EMPTY_HISTORY, encodeToBytes, historyContains, type Transaction } from './storage-model.ts'

export class SimulatedLearnerRole implements LearnerEffects, SimulatedLinkHost {
  readonly configs: ProposedConfigs
  readonly heartbeats: HeartbeatTimer
  /** The tree is a snapshot that is not on disk yet. */
  isUnstored = false
  private readonly host: RoleHost
  private readonly learner: Learner
  private readonly masterConnector: LearnerMasterConnector
  private readonly liveness: LeaderLivenessCheck
  private readonly joining: LeaderJoinAttempt
  private readonly isObserver: boolean
  private readonly admission: ElectionDiskFindings
  private readonly received = new Map<number, Transaction>()
  wire: SimulatedLink | null = null
  private hasClients: boolean
  private hasJoined = false
  /** The history that was attached to the last SNAP or NEWLEADER packet. */
  private leadersHistory: Transaction = EMPTY_HISTORY

  constructor(host: RoleHost, leaderId: number, isObserver: boolean) {
    const { disk, config, runtime, logger, membership, shared } = host
    this.host = host
    this.isObserver = isObserver
    this.joining = { leaderId, currentEpoch: disk.currentEpoch }
    this.admission = host.election.machine.admission
    this.hasClients = host.replica.tree === host.visibleTree && shared.random.isLikely(shared.settings.clientShare)
    this.configs = new ProposedConfigs({
      config,
      membership,
      onFailure: (error) => {
        throw error
      },
    })
    this.masterConnector = new LearnerMasterConnector({ config, runtime, logger, membership, leaderId, isObserver }, 'LEARNING', {
      found: (connection) => this.connected(connection),
      failed: (reason) => {
        host.lifecycle.joinFailed()
        host.end(reason)
      },
    })
    this.liveness = new LeaderLivenessCheck({
      timers: runtime.timers,
      serverId: host.id,
      limitMs: isObserver ? 0 : config.quorum.leaderSilenceLimitMs,
      verifier: () => membership.committed,
      isListening: () => !this.isWaiting,
      report: () => host.election.reportLeaderMissed(),
      onGivenUp: () => this.giveLeaderUp(),
    })
    this.learner = new Learner(
      {
        isObserver,
        acceptedEpoch: disk.acceptedEpoch,
        currentEpoch: disk.currentEpoch,
        lastZxid: disk.last.zxid,
        isFirstSnapshotNeeded: host.lifecycle.needsSnapshot,
        tickTimeMs: config.tickTimeMs,
        initLimitTicks: config.initLimit,
        syncLimitTicks: config.syncLimit,
      },
      this,
    )
    this.heartbeats = new HeartbeatTimer({ runtime, journal: null }, this.learner.heartbeatMs, () => this.learner.heartbeat())
  }

  get isWaiting(): boolean {
    return this.learner.isWaiting
  }

  start(): void {
    this.liveness.awaitLeader(this.host.lifecycle.backoff.joinLimitMs(this.joining.leaderId))
    this.masterConnector.start()
  }

  private connected(connection: NetworkConnection): void {
    this.wire = new SimulatedLink(connection, this.host.shared.batches, this.host.runtime.timers, this)
    this.heartbeats.start()
    this.learner.start()
  }

  stop(): void {
    for (const part of [this.learner, this.heartbeats, this.liveness]) part.stop()
    this.masterConnector.cancel()
    this.wire?.close(this.host.shared.random.isLikely(0.5))
  }

  leaderMissed(id: number, epoch: number | null): void {
    if (!this.hasJoined || epoch === null || epoch === this.learner.leaderEpoch) this.liveness.reported(id)
  }

  private giveLeaderUp(): void {
    this.liveness.stop()
    this.host.lifecycle.leaderAbandoned()
    this.host.end('a quorum misses the leader')
  }

  logged(zxid: number): void {
    this.learner.logged(zxid)
  }

  packet(_wire: SimulatedLink, { type, zxid, bytes, enclosure }: Packet): void {
    const { fastHeartbeat, successorId, history } = enclosure
    const { screening, machine } = this.host.election
    const refusal =
      type === QuorumPacketType.leaderInfo ? screening.guard.whyLeaderRefused(enclosure, epochOf(zxid), machine.elected) : null
    if (refusal !== null) {
      this.host.lifecycle.joinFailed()
      this.host.end(refusal)
    } else if (fastHeartbeat !== undefined) {
      this.learner.progressed()
      this.liveness.signed(fastHeartbeat.isFailoverAllowed, fastHeartbeat.isUnheard)
      if (fastHeartbeat.isUnheard) this.sendPingReply(zxid)
    } else if (successorId !== undefined) {
      this.host.lifecycle.successorNamed(successorId)
      this.host.end('the leader hands over')
    } else {
      this.leadersHistory = history ?? this.leadersHistory
      this.learner.packet(type, zxid, bytes, 0, bytes.length)
    }
    this.liveness.heard()
  }

  closed(wire: SimulatedLink): void {
    if (wire.greeting === null && this.masterConnector.retry()) return this.heartbeats.stop()
    if (!this.hasJoined) this.host.lifecycle.joinFailed()
    this.learner.linkClosed()
  }

  private take(zxid: number): Transaction {
    const transaction = this.received.get(zxid)
    check(transaction !== undefined, 'I3', 'a transaction must be received before it is logged or applied')
    return transaction
  }

  // --- LearnerEffects --------------------------------------------------------------------------

  sendLearnerInfo(zxid: number, hasAdoptedEpoch: boolean): void {
    const { id, membership } = this.host
    const { identity } = this.host.election.screening.guard
    const bytes = encodeToBytes((out) => {
      writeLearnerInfo(out, { serverId: id, protocolVersion: 0x10000, configVersion: membership.committed.version })
      writeExtension(out, { readableBytes: 1 << 20, lastTransaction: null, hasLeases: true, hasAdoptedEpoch, identity })
    })
    const type = this.isObserver ? QuorumPacketType.observerInfo : QuorumPacketType.followerInfo
    this.wire?.send(type, zxid, bytes, { hasClients: this.hasClients })
  }

  persistAcceptedEpoch(epoch: number): void {
    this.host.afterEpoch(() => {
      this.host.shared.ledger.accept(this.host.disk, epoch)
      this.host.recordEvent('promises')
      this.learner.epochStored()
    })
  }

  persistCurrentEpoch(epoch: number): void {
    const { disk, shared } = this.host
    check(disk.durable === this.leadersHistory, 'I9', "a learner must adopt an epoch with exactly its leader's history on disk")
    this.host.afterEpoch(() => {
      shared.ledger.adopt(disk, epoch)
      this.host.recordEvent('adopts')
      this.learner.epochStored()
    })
  }

  sendAckEpoch(lastZxid: number, epoch: number): void {
    const { disk, replica, lifecycle, refusedTruncation } = this.host
    const mark = this.wire?.greeting?.enclosure.lastMark
    const local = mark === undefined ? 'unknown' : replica.transactionAt(mark.zxid)
    const agreement = typeof local !== 'number' ? 'unknown' : local === mark?.fingerprint ? 'same' : 'other'
    if (agreement === 'other') lifecycle.dataConflictFound({ kind: 'contradicted' })
    const promise = ackEpochFieldsOf(lifecycle.disk, {
      ...this.admission,
      lastZxid,
      currentEpoch: this.joining.currentEpoch,
      isRepeated: epoch === EPOCH_ALREADY_ACKED,
      comparesHistories: true,
      mayKeepOtherRoot: false,
      wantsReplacement: hasRefusedTruncation(this.joining, refusedTruncation),
    })
    const info = { historyId: disk.clusterId, isNewDiskApproved: disk.isApproved, marks: replica.latestMarks() }
    const bytes = encodeToBytes((out) => {
      out.writeInt(promise.currentEpoch)
      writeHistoryFacts(out, { ...promise, ...info, agreement })
    })
    this.wire?.send(QuorumPacketType.ackEpoch, promise.lastZxid, bytes)
  }

  sendAck(zxid: number): void {
    check(this.host.disk.currentEpoch === epochOf(zxid), 'I9', 'the epoch must be durable before NEWLEADER is acknowledged')
    this.wire?.send(QuorumPacketType.ack, zxid)
  }

  acknowledge(_afterZxid: number, lastZxid: number): void {
    check(historyContains(this.host.disk.durable, this.take(lastZxid)), 'I9', 'an acknowledged transaction must survive a crash')
    this.wire?.send(QuorumPacketType.ack, lastZxid)
  }

  loadSnapshot(): void {
    this.host.refusedTruncation = null
    this.dropClients()
    this.host.afterDisk(() => {
      this.host.replica.install(this.leadersHistory)
      this.isUnstored = true
      this.learner.snapshotLoaded()
    })
  }

  truncateLog(zxid: number, fingerprint: number | null): void {
    const { host } = this
    const local = fingerprint === null ? 'unknown' : host.replica.transactionAt(zxid)
    if (local !== 'unknown' && local !== fingerprint) {
      const reason = 'the leader has another transaction'
      host.lifecycle.dataConflictFound({ kind: 'replaced', reason })
      return host.end(reason)
    }
    this.host.afterDisk(() => {
      // Also refuse at random, as a real server refuses to truncate if it cannot tell where a snapshot ends, such as a compressed one.
      if (host.shared.random.isLikely(host.shared.settings.snapshotShare) || !host.replica.truncate(zxid)) {
        host.refusedTruncation = this.joining
        return host.end('the snapshot may have later transactions')
      }
      host.recordEvent('stores a history')
      if (host.disk.last.zxid < zxid && !isEpochStart(zxid)) host.end('this server never had that transaction')
      else this.learner.truncated()
    })
  }

  writeSnapshot(): void {
    this.host.afterHistory(() => {
      this.host.disk.replace(this.host.replica.tree)
      this.host.disk.isEmptied = false
      this.isUnstored = false
      this.host.recordEvent('stores a history')
      this.learner.snapshotWritten()
    })
  }

  flushLog(): void {
    this.host.afterHistory(() => {
      this.host.disk.unsyncedCount = 0
      this.learner.logged(this.host.disk.last.zxid)
      this.learner.logFlushed()
    })
  }

  reportForeignDisk(leaderEpoch: number): void {
    this.host.lifecycle.dataConflictFound({ kind: 'outside', leaderEpoch })
  }

  beginSync(): readonly number[] {
    if (!this.isUnstored) for (const transaction of this.host.replica.unapplied) this.received.set(transaction.zxid, transaction)
    return [...this.received.keys()]
  }

  receive(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    const transaction = this.host.shared.transactions.find(bytes, start, end)
    check(transaction?.zxid === zxid, 'I3', 'a received transaction must equal its proposal')
    this.received.set(zxid, transaction)
    this.host.replica.remember(transaction)
  }

  log(zxid: number): void {
    this.host.replica.log(this.take(zxid))
    this.host.syncLog()
  }

  apply(zxid: number): void {
    this.host.replica.apply(this.take(zxid))
    if (this.hasJoined || this.hasClients) this.host.shared.ledger.shown(this.host.replica.tree)
  }

  applyUnobserved(zxid: number): void {
    this.apply(zxid)
  }

  skip(zxid: number): void {
    check(historyContains(this.host.replica.tree, this.take(zxid)), 'I4', 'a skipped transaction must be in the snapshot')
  }

  isTreeObserved(): boolean {
    return this.hasClients
  }

  backlogBytesMax(): number {
    return this.host.replica.window.limitBytes
  }

  dropClients(): void {
    this.hasClients = false
  }

  adoptClusterId(historyId: number): void {
    this.host.disk.clusterId = historyId
  }

  serve(): void {
    this.hasJoined = true
    this.liveness.stop()
    this.host.lifecycle.synchronised(this.learner.leaderEpoch, false)
    this.host.recordEvent('serves')
  }

  sendPingReply(zxid: number): void {
    this.wire?.send(QuorumPacketType.ping, zxid)
  }

  report(text: string): void {
    check(false, 'protocol', text)
  }

  leave(reason: string, isDatabaseBroken: boolean, exitStatus: number | null): void {
    check(exitStatus === null, 'protocol', reason)
    check(isDatabaseBroken || !this.isUnstored, 'I10', 'a tree that is not on disk must be reloaded')
    this.host.end(reason)
  }

  joinTimedOut(): void {
    this.host.lifecycle.joinFailed()
  }

  releaseSync(): void {}

  revalidated(): void {}
}
