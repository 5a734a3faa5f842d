// Carries out the effects of `LeaderController` and `LeaderTransfer`, as the server's `LeaderRole` does.

import {
  type FastHeartbeats,
  formatMembership,
  type Leader,
  LeaderController,
  type LeaderShell,
  LeaderTransfer,
  type LearnerHistory,
  type LocalHistoryView,
  type QuorumVerifier,
} from '@tskeeper/core'
import type { TimerHandle } from '@tskeeper/protocol/basics'
import { QuorumPacketType, utf8Bytes } from '@tskeeper/protocol/server'
import type { Listener, NetworkConnection } from '@tskeeper/server'
import { HeartbeatTimer } from '@tskeeper/server/internals'
import { SimulatedLearnerSync } from './learner-sync.ts'
import { check } from './safety-checker.ts'
import type { RoleHost } from './schedule-context.ts'
import { hostNameOfServer, QUORUM_PORT } from './settings.ts'
import { type Packet, SimulatedLink, type SimulatedLinkHost } from './simulated-link.ts'
import { EMPTY_HISTORY, encodeToBytes, historyContains, type Transaction } from './storage-model.ts'

export class SimulatedLeaderRole implements LeaderShell<SimulatedLink>, SimulatedLinkHost {
  readonly isWaiting = false
  readonly localHistory: LocalHistoryView
  readonly runtime: RoleHost['runtime']
  readonly controller: LeaderController<SimulatedLink>
  readonly leader: Leader<SimulatedLink>
  readonly leaderTransfer: LeaderTransfer<SimulatedLink, null>
  readonly heartbeats: HeartbeatTimer
  private areWritesOpen = false
  private readonly host: RoleHost
  private readonly fastHeartbeats: FastHeartbeats<SimulatedLink>
  private readonly wires = new Set<SimulatedLink>()
  private readonly proposals: { readonly transaction: Transaction; readonly quorums: readonly QuorumVerifier[] }[] = []
  /** For each pending sync request, the last transaction that any server had committed when the sync began. */
  private readonly syncs: Transaction[] = []
  private listener: Listener | null = null

  constructor(host: RoleHost) {
    const { runtime } = host
    this.host = host
    this.localHistory = host.replica
    this.runtime = runtime
    this.controller = new LeaderController(host.roleContext, host.replacements, this)
    this.leader = this.controller.leader
    this.fastHeartbeats = this.controller.fastHeartbeats
    this.heartbeats = new HeartbeatTimer({ runtime, journal: null }, this.leader.heartbeatMs, () => this.controller.heartbeat())
    this.leaderTransfer = this.makeLeaderTransfer()
  }

  get acceptsWrites(): boolean {
    return this.areWritesOpen && this.leader.phase === 'leading'
  }

  private makeLeaderTransfer(): LeaderTransfer<SimulatedLink, null> {
    let timer: TimerHandle | null = null
    return new LeaderTransfer(this.host.id, this.leader, {
      knowsLeaderTransfer: () => true,
      lastAckMs: () => 0,
      closesConnections: (wire) => wire?.greeting?.enclosure.hasClients === false,
      isOpen: (wire) => wire.isOpen,
      isDrained: () => this.proposals.length === 0,
      refuse: (_requester, reason) => this.report(reason),
      closeWrites: () => {
        this.areWritesOpen = false
      },
      // No callback is needed, because `progressed` is called after every input.
      awaitDrain: () => {},
      nameSuccessor: (successorId, wires) => {
        for (const wire of wires) wire.send(QuorumPacketType.ping, 0, EMPTY_HISTORY.bytes, { successorId })
        this.host.lifecycle.successorNamed(successorId)
      },
      resign: (reason) => this.runtime.timers.soon(() => this.end(reason)),
      startTimer: (delayMs) => {
        timer = this.runtime.timers.after(delayMs, () => this.leaderTransfer.timedOut())
      },
      cancelTimer: () => timer?.cancel(),
    })
  }

  start(): void {
    const { host } = this
    const options = { host: hostNameOfServer(host.id), port: QUORUM_PORT, backlog: -1, keepAlive: false }
    this.listener = host.runtime.network.listen(
      options,
      (connection) => this.accept(connection),
      (error) => {
        if (this.listener === null) return
        if (error === null) {
          this.heartbeats.start()
          this.controller.start()
        } else {
          host.port.failed(error.message)
          this.end(error.message)
        }
      },
    )
  }

  private accept(connection: NetworkConnection): void {
    if (this.listener === null) return connection.destroy()
    const wire = new SimulatedLink(connection, this.host.shared.batches, this.host.runtime.timers, this)
    this.wires.add(wire)
    this.leader.linkOpened(wire)
  }

  stop(): void {
    this.areWritesOpen = false
    for (const part of [this.controller, this.heartbeats, this.leaderTransfer]) part.stop()
    this.listener?.close(() => {})
    this.listener = null
    for (const wire of this.wires) wire.close(this.host.shared.random.isLikely(0.5))
  }

  logged(zxid: number): void {
    this.leader.selfSynced(zxid)
    this.leaderTransfer.progressed()
  }

  packet(wire: SimulatedLink, { type, zxid, bytes }: Packet): void {
    if (type === QuorumPacketType.ack && this.leader.isInBroadcast(wire)) this.fastHeartbeats.acknowledged(wire, zxid)
    this.leader.packet(wire, type, zxid, bytes, 0, bytes.length)
    this.fastHeartbeats.heard(wire)
    this.leaderTransfer.progressed()
  }

  closed(wire: SimulatedLink): void {
    this.wires.delete(wire)
    this.leader.linkClosed(wire)
    this.leaderTransfer.progressed()
  }

  /** Proposes a write, or a reconfiguration to `next` if that is given. */
  propose(next: QuorumVerifier | null = null): Transaction {
    const { leader, host } = this
    const zxid = leader.lastProposed + 1
    const transaction = host.shared.transactions.make(host.disk.last, zxid, next && formatMembership(next.membership))
    this.proposals.push({ transaction, quorums: host.isFavouredByOracle ? [] : [leader.committed, next ?? leader.lastSeen] })
    host.replica.remember(transaction)
    host.replica.log(transaction)
    host.syncLog()
    if (next === null) leader.proposed(zxid)
    else leader.reconfigProposed(zxid, next)
    for (const wire of leader.forwarding) wire.send(QuorumPacketType.proposal, zxid, transaction.bytes)
    return transaction
  }

  sync(): void {
    this.syncs.push(this.host.shared.ledger.committed)
    this.leader.syncRequested(null, this.leader.lastProposed)
  }

  // --- LeaderShell -----------------------------------------------------------------------------

  end(reason: string): void {
    this.host.endRole(this, reason)
  }

  reportViolation(invariant: string): void {
    this.host.reportViolation(invariant)
  }

  hasLeases(): boolean {
    return true
  }

  sendFastHeartbeat(wire: SimulatedLink, isFailoverAllowed: boolean, isUnheard: boolean): void {
    const fastHeartbeat = { isFailoverAllowed, isUnheard, isPartitioned: this.fastHeartbeats.isPartitioned }
    wire.send(QuorumPacketType.ping, this.leader.round, EMPTY_HISTORY.bytes, { fastHeartbeat })
  }

  persistAcceptedEpoch(epoch: number): void {
    this.fastHeartbeats.diskWorkStarted()
    this.host.afterEpoch(() => {
      this.host.shared.ledger.accept(this.host.disk, epoch)
      this.host.recordEvent('decides an epoch')
      this.leader.epochStored()
    })
  }

  persistCurrentEpoch(epoch: number): void {
    this.host.shared.ledger.promised(epoch)
    this.fastHeartbeats.diskWorkStarted()
    this.host.afterEpoch(() => {
      this.host.shared.ledger.adopt(this.host.disk, epoch)
      this.host.recordEvent('has promises')
      this.leader.epochStored()
    })
  }

  adoptLastSeen(config: QuorumVerifier): void {
    this.host.membership.keepProposed(config)
  }

  sendLeaderInfo(wire: SimulatedLink, zxid: number): void {
    wire.send(QuorumPacketType.leaderInfo, zxid, EMPTY_HISTORY.bytes, {
      lastMark: this.host.replica.latestMarks()[0],
      historyId: this.controller.announcedClusterId(),
      hasRunStandalone: this.controller.hasRunStandalone,
      identity: this.host.election.screening.guard.identity,
    })
  }

  synchronise(wire: SimulatedLink, learner: LearnerHistory): void {
    new SimulatedLearnerSync(this.host, this.leader, wire, learner).start()
  }

  /** Unique without a random number, because a draw at this point would change the course of every stored schedule. */
  newClusterId(): number {
    return 1 + this.host.shared.batches.length * 100 + this.host.id
  }

  proposeNoOp(): void {
    this.host.runtime.timers.soon(() => {
      if (this.acceptsWrites && this.listener !== null) this.propose()
    })
  }

  reportForeignDisk(id: number): void {
    this.report(`server ${id} has the disk of another history`)
  }

  sendNewLeader(wire: SimulatedLink, zxid: number, config: QuorumVerifier): void {
    const history = this.leader.phase === 'leading' ? this.host.replica.tree : this.host.disk.last
    const text = this.host.config.reconfigEnabled ? utf8Bytes(formatMembership(config.membership)) : EMPTY_HISTORY.bytes
    wire.send(QuorumPacketType.newLeader, zxid, text, { history })
  }

  sendUpToDate(wire: SimulatedLink): void {
    wire.send(
      QuorumPacketType.upToDate,
      -1,
      encodeToBytes((out) => out.writeNumber(this.localHistory.id)),
    )
  }

  sendPing(wire: SimulatedLink, round: number): void {
    wire.send(QuorumPacketType.ping, round)
  }

  roundDue(): void {
    this.host.runtime.timers.soon(() => this.leader.beginRound())
  }

  activate(config: QuorumVerifier, designatedLeader: number): void {
    this.host.membership.activate(config, designatedLeader, config.version)
  }

  established(): void {
    this.host.shared.ledger.established(this.leader.epoch, this.host.disk.last)
  }

  serve(zxid: number): void {
    const { disk, replica, shared } = this.host
    for (const transaction of replica.unapplied) replica.apply(transaction)
    replica.epochZxid = zxid
    // The stored schedules were found with one draw for each new ensemble.
    if (disk.clusterId === 0 && this.leader.learnersClusterId === 0) shared.random.next32()
    disk.clusterId = this.controller.servingClusterId()
    this.areWritesOpen = true
    this.host.lifecycle.synchronised(this.leader.epoch, false)
    this.host.recordEvent('establishes')
  }

  commit(zxid: number): void {
    while (this.host.replica.tree.zxid < zxid) {
      const next = this.commitNext()
      for (const wire of this.leader.forwarding) wire.send(QuorumPacketType.commit, next.zxid)
      for (const wire of this.leader.observing) wire.send(QuorumPacketType.inform, next.zxid, next.bytes)
    }
    this.host.recordEvent('commits')
  }

  commitReconfig(zxid: number, config: QuorumVerifier, designatedLeader: number): void {
    const { bytes } = this.commitNext()
    this.host.membership.activate(config, designatedLeader, zxid)
    const named = encodeToBytes((out) => out.writeNumber(designatedLeader))
    for (const wire of this.leader.forwarding) wire.send(QuorumPacketType.commitAndActivate, zxid, named)
    for (const wire of this.leader.observing)
      wire.send(QuorumPacketType.informAndActivate, zxid, Uint8Array.of(...named, ...bytes))
    if (designatedLeader !== this.host.id) this.leaderTransfer.retire('the new configuration has another leader', [...this.wires])
  }

  private commitNext(): Transaction {
    const proposal = this.proposals.shift()
    check(proposal !== undefined, 'I3', 'a committed transaction must have been proposed')
    this.host.shared.ledger.commit(proposal.transaction, proposal.quorums)
    this.host.replica.apply(proposal.transaction)
    return proposal.transaction
  }

  replyToSync(): void {
    const { shared, replica } = this.host
    const due = this.syncs.shift()
    shared.ledger.guarantee(
      due !== undefined && historyContains(replica.tree, due),
      'sync',
      'a sync must show all earlier commits',
    )
  }

  queryOracle(): boolean {
    return this.host.isFavouredByOracle
  }

  report(text: string): void {
    this.host.logger.warn(text)
  }

  closeLink(wire: SimulatedLink, reason: string): void {
    this.report(`closes a link: ${reason}`)
    this.wires.delete(wire)
    wire.close(false)
  }

  abandonedByVoters(): void {}

  synchronising(): void {}

  roundConfirmed(): void {}

  restrictRootAcl(): void {}
}
