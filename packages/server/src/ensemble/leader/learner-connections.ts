// The connections to a leader's quorum port. Their packets go to the state machine, to the write pipeline or to a restore.

import type { FastHeartbeats, Leader } from '@tskeeper/core'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { type QuorumPacketSpan, QuorumPacketType } from '@tskeeper/protocol/server'
import type { Listener, NetworkConnection } from '../../runtime/network.ts'
import type { WriteBatch } from '../../writes/write-batch.ts'
import { ARCHIVE_REPORT_PACKET_TYPE } from '../link/archive-packets.ts'
import { BackupPacketType } from '../link/backup-packets.ts'
import { LeaderTransferPacketType, packetDataReader, sendTransferRefusal } from '../link/leader-transfer-packets.ts'
import { AckLatencySampler, LinkPacketCounters } from '../link/link-metrics.ts'
import { QuorumLink, type QuorumLinkHandler } from '../link/quorum-link.ts'
import { learnerQueueMetricsOf, type Role, type RoleDeps } from '../role.ts'
import { isLearnerInfoPacket } from '../sync/member-packet-limits.ts'
import type { ObserverLink } from '../sync/observer-link.ts'
import type { ActiveLeader } from './active-leader.ts'
import { BackupReceiver, leadershipLostError } from './backup-receiver.ts'

/** The state that a leader keeps for each link. */
interface LinkState {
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
  probe: AckLatencySampler | null
}

interface OwningRole extends Pick<Role, 'moveLeader' | 'end'> {
  readonly serving: ActiveLeader | null
  listening(): void
}

export class LearnerConnections implements QuorumLinkHandler {
  private readonly deps: RoleDeps
  private readonly leader: Leader<QuorumLink>
  private readonly fastHeartbeats: FastHeartbeats<QuorumLink>
  private readonly role: OwningRole
  private readonly links = new Map<QuorumLink, LinkState>()
  /** Connections over which other members send a backup for the ensemble. They may last longer than the role. */
  private readonly backups = new Map<QuorumLink, BackupReceiver>()
  private readonly listeners: Listener[] = []
  private isAccepting = true

  constructor(deps: RoleDeps, leader: Leader<QuorumLink>, fastHeartbeats: FastHeartbeats<QuorumLink>, role: OwningRole) {
    this.deps = deps
    this.leader = leader
    this.fastHeartbeats = fastHeartbeats
    this.role = role
  }

  get all(): QuorumLink[] {
    return [...this.links.keys()]
  }

  get observerLinks(): readonly ObserverLink[] {
    const { leader, links } = this
    const observers = [...links].filter(([, { isObserver }]) => isObserver)
    return observers.map(([link]) => ({ link, serverId: leader.sidOf(link), isSynced: leader.observing.includes(link) }))
  }

  isObserver(link: QuorumLink): boolean {
    return this.links.get(link)?.isObserver === true
  }

  lastAckMs(link: QuorumLink): number {
    return this.links.get(link)?.probe?.lastMs ?? 0
  }

  listen(): void {
    const { config, membership, serverId, logger } = this.deps
    const addresses = membership.committed.member(serverId)?.addresses ?? []
    if (addresses.length === 0) {
      this.role.end('the configuration does not name this server')
      return
    }
    logger.info(`LEADING: waiting for learners on ${addresses.map((a) => `${a.host}:${a.quorumPort}`).join(', ')}`)
    let waiting = addresses.length
    let boundCount = 0
    let problem = ''
    for (const { host, quorumPort } of addresses) {
      const listener = this.deps.runtime.network.listen(
        { host: config.quorum.listensOnAllAddresses ? '' : host, port: quorumPort, backlog: -1, keepAlive: false },
        (connection) => this.accept(connection),
        (error) => {
          waiting--
          if (error === null) boundCount++
          else problem = `Cannot listen for learners on ${host}:${quorumPort} (${error.message})`
          if (error !== null && boundCount > 0) logger.error(problem, { error })
          if (waiting > 0 || !this.isAccepting) return
          if (boundCount > 0) {
            this.role.listening()
            return
          }
          this.deps.onPortProblem(problem)
          this.role.end('this server cannot listen for learners on any of its addresses')
        },
      )
      this.listeners.push(listener)
    }
  }

  private accept(connection: NetworkConnection): void {
    if (!this.isAccepting) {
      connection.destroy()
      return
    }
    const { config, runtime } = this.deps
    const link = new QuorumLink(connection, this, runtime.timers, config.juteMaxBuffer + config.juteMaxBufferExtraSize)
    this.links.set(link, { isObserver: false, ackedZxid: -1, hasAsked: false, hasAnswered: false, probe: null })
    this.leader.linkOpened(link)
  }

  /** Starts the metrics for a learner that receives live packets from now on. */
  measure(link: QuorumLink): void {
    const { metrics, runtime } = this.deps
    const linkState = this.links.get(link)
    const sid = this.leader.sidOf(link)
    link.queue = learnerQueueMetricsOf(this.deps, sid)
    if (linkState?.isObserver === false)
      linkState.probe = new AckLatencySampler(runtime.clock, metrics.quorum.ackLatencyMs.get(String(sid)))
  }

  proposed(batch: WriteBatch): void {
    for (const { probe } of this.links.values()) probe?.proposed(batch.lastZxid, batch.startedMs)
  }

  stopListening(): void {
    this.isAccepting = false
    for (const listener of this.listeners) listener.close(() => {})
  }

  close(link: QuorumLink): void {
    this.links.delete(link)
    link.close()
  }

  closeAll(): void {
    for (const backup of this.backups.values()) backup.fail(leadershipLostError())
    for (const link of this.links.keys()) link.close()
    this.links.clear()
  }

  // --- QuorumLinkHandler --------------------------------------------------------------------------------

  linkPacket(link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void {
    const linkState = this.links.get(link)
    if (linkState === undefined) {
      this.backups.get(link)?.packet(packet, bytes)
      return
    }
    const { type, zxid, dataStart, dataLength } = packet
    // A PING's zxid field holds the round that it answers. Round 0 marks an unsolicited session report.
    if (type === QuorumPacketType.revalidate || (type === QuorumPacketType.ping && zxid === 0 && this.leader.round !== 0))
      linkState.hasAsked = true
    else linkState.hasAnswered = true
    if (type === QuorumPacketType.ack && this.leader.isInBroadcast(link)) {
      // Of consecutive ACKs, keep only the highest zxid. The last ACK is not always the highest, because Apache's followers mix
      // in late ACKs from their synchronisation.
      linkState.ackedZxid = Math.max(linkState.ackedZxid, zxid)
      return
    }
    if (type === QuorumPacketType.observerInfo) {
      linkState.isObserver = true
      link.traffic = new LinkPacketCounters(this.deps.runtime.clock.nowMs())
    }
    if (type === LeaderTransferPacketType.move && this.leader.isInBroadcast(link)) {
      const data = packetDataReader(packet, bytes)
      this.role.moveLeader(data.remaining() === 0 ? null : data.readNumber(), (reason) => sendTransferRefusal(link, reason))
      return
    }
    if (type === ARCHIVE_REPORT_PACKET_TYPE && link.learnerId !== null && this.leader.isInBroadcast(link)) {
      this.role.serving?.archives.reported(link.learnerId, zxid, packetDataReader(packet, bytes))
      return
    }
    if (type === BackupPacketType.begin) {
      this.links.delete(link)
      this.leader.linkClosed(link)
      this.backups.set(link, new BackupReceiver(link, this.deps.endpoints.data, packet, bytes))
      return
    }
    this.deliverAck(link, linkState)
    const dataEnd = dataStart + Math.max(dataLength, 0)
    if (type === QuorumPacketType.ackEpoch) {
      const deliver = (data: Uint8Array): unknown => this.leader.packet(link, type, zxid, data, 0, data.length)
      return this.deps.localHistory.lookUpMarks(link, bytes.subarray(dataStart, dataEnd), deliver)
    }
    const isForShell = this.leader.packet(link, type, zxid, bytes, dataStart, dataEnd)
    if (isLearnerInfoPacket(type) && link.isOpen) {
      link.learnerId = this.leader.sidOf(link)
      this.deps.limits.greeted(link, bytes.subarray(dataStart, dataEnd), linkState.isObserver)
      this.role.serving?.checkMembers()
    }
    if (isForShell && link.isOpen) this.role.serving?.requests.serve(link, packet, bytes, view)
  }

  linkChunkDone(link: QuorumLink): void {
    const linkState = this.links.get(link)
    if (linkState === undefined) return
    // A chunk without a complete packet also counts as contact, because it is part of a long request.
    if (linkState.hasAnswered || !linkState.hasAsked) this.fastHeartbeats.heard(link)
    linkState.hasAsked = false
    linkState.hasAnswered = false
    this.deliverAck(link, linkState)
    this.role.serving?.leaderTransfer.progressed()
  }

  private deliverAck(link: QuorumLink, linkState: LinkState): void {
    const zxid = linkState.ackedZxid
    if (zxid < 0) return
    linkState.ackedZxid = -1
    linkState.probe?.acknowledged(zxid)
    this.fastHeartbeats.acknowledged(link, zxid)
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
    this.deps.logger.warn(`The link to server ${this.leader.sidOf(link) ?? link.name} is gone: ${reason}`)
    if (this.leader.isInBroadcast(link)) this.deps.replica.extendWindow()
    this.links.delete(link)
    this.leader.linkClosed(link)
    this.role.serving?.leaderTransfer.progressed()
  }
}
