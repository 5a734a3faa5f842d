// The observer master: a follower that serves observers on the leader's behalf. It synchronises them from its own data, passes on the
// leader's commits, and forwards their requests and revalidations to the leader.

import {
  type LearnerHistory,
  type LearnerSyncKind,
  type LocalHistoryView,
  ObserverMaster,
  type ObserverMasterEffects,
  type QuorumVerifier,
  type SessionRevalidation,
} from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import {
  ByteReader,
  ByteWriter,
  Op,
  type QuorumPacketSpan,
  QuorumPacketType,
  TXN_HEADER_SIZE,
  txnSessionId,
  txnType,
} from '@tskeeper/protocol/server'
import type { Listener, NetworkConnection } from '../../runtime/network.ts'
import {
  FAILED_REVALIDATION,
  sendRevalidationReply,
  writeInform,
  writeLeaderInfo,
  writeNewLeader,
  writePing,
  writeSyncReply,
  writeUpToDate,
} from '../link/learner-master-packets.ts'
import { isWaitingSessionsReport, LEASE_PROBE_SESSION_ID } from '../link/learner-packets.ts'
import { LinkPacketCounters } from '../link/link-metrics.ts'
import { QuorumLink, type QuorumLinkHandler } from '../link/quorum-link.ts'
import { learnerQueueMetricsOf, type RoleDeps } from '../role.ts'
import { beginLearnerSync, recordLearnerSyncsInFlight } from './learner-sync-sender.ts'
import { isLearnerInfoPacket } from './member-packet-limits.ts'
import type { ObserverLink } from './observer-link.ts'

/** Size of an entry for an active session: long id, int timeout. */
const TOUCH_SIZE = 12
const BACKLOG = 10

/** The methods of the follower that its observers need. */
export interface ObserverUpstream {
  /** The longest request that the leader accepts, in bytes of a packet's data. */
  readonly requestBytesMax: number
  readonly areSyncsConfirmed: boolean
  /** See `Extension`. */
  readonly hasKeeper: boolean
  readonly aclInherit: string
  readonly unloggedEpoch: number | undefined
  /** Reports all active sessions to the leader, and calls `confirmed` when the leader has confirmed their leases. */
  requestLeases(confirmed: () => void): void
  /** Sends an observer's packet to the leader without changes. */
  forward(packet: Uint8Array): void
  /** Calls `released` when the leader answers the sync that is being forwarded. */
  awaitSync(released: () => void): void
  /** Calls `answered` when the leader answers the revalidation that is being forwarded. */
  awaitRevalidation(sessionId: bigint, answered: (answer: SessionRevalidation) => void): void
  /** Records that a session was active on an observer. */
  touched(sessionId: bigint, timeoutMs: number): void
  /** Closes the follower's own connection for a session that has moved to an observer. */
  movedAway(sessionId: bigint): void
}

export class ObserverMasterService implements QuorumLinkHandler, ObserverMasterEffects<QuorumLink> {
  readonly localHistory: LocalHistoryView
  private readonly deps: RoleDeps
  private readonly upstream: ObserverUpstream
  private readonly master: ObserverMaster<QuorumLink>
  private readonly links = new Set<QuorumLink>()
  private readonly sessions = new SessionHolders()
  private readonly shared = new ByteWriter(4096)
  private readonly port: number
  private listeners: readonly Listener[] = []

  constructor(deps: RoleDeps, upstream: ObserverUpstream, epoch: number, port: number) {
    this.deps = deps
    this.localHistory = deps.localHistory
    this.upstream = upstream
    this.port = port
    const { config, membership } = deps
    this.master = new ObserverMaster<QuorumLink>(
      {
        epoch,
        configs: membership,
        neighbours: deps.neighbours,
        tickTimeMs: config.tickTimeMs,
        initLimitTicks: config.initLimit,
        syncLimitTicks: config.syncLimit,
        snapshotSyncsMax: config.quorum.snapshotSyncsMax,
        diffSyncsMax: config.quorum.diffSyncsMax,
      },
      this,
    )
    this.listen()
  }

  private listen(): void {
    const { port } = this
    const { config, membership, runtime, logger, serverId } = this.deps
    const hosts = membership.committed.member(serverId)?.addresses.map(({ host }) => host) ?? []
    this.listeners = hosts.map((host) =>
      runtime.network.listen(
        { host: config.quorum.listensOnAllAddresses ? '' : host, port, backlog: BACKLOG, keepAlive: false },
        (connection) => this.accept(connection),
        (error) => {
          if (error === null) logger.info(`Observers are served on ${host}:${port}`)
          else logger.error(`Cannot listen for observers on ${host}:${port}`, { error })
        },
      ),
    )
  }

  private accept(connection: NetworkConnection): void {
    const { config, runtime } = this.deps
    const link = new QuorumLink(connection, this, runtime.timers, config.juteMaxBuffer + config.juteMaxBufferExtraSize)
    link.traffic = new LinkPacketCounters(runtime.clock.nowMs())
    this.links.add(link)
    this.master.linkOpened(link)
  }

  get observerLinks(): readonly ObserverLink[] {
    const { master } = this
    return [...this.links].map((link) => ({ link, serverId: master.sidOf(link), isSynced: master.observing.includes(link) }))
  }

  heardIds(): number[] {
    return this.master.heardSids()
  }

  heartbeat(): void {
    // A server that joins by `reconfig` follows before it is a member, and has no address until then.
    if (this.listeners.length === 0) this.listen()
    this.master.heartbeat()
  }

  /** Sends a committed transaction to the observers. `designatedLeader` is null unless it is a reconfiguration. */
  inform(zxid: number, designatedLeader: number | null, bytes: Uint8Array, start: number, end: number): void {
    const { observing } = this.master
    this.master.forwarded(zxid)
    this.forgetEnded(bytes, start)
    if (observing.length === 0) return
    const { shared } = this
    shared.reset()
    writeInform(shared, zxid, designatedLeader, bytes, start, end)
    const packet = shared.written()
    for (const link of observing) {
      link.queue?.add(1)
      link.out.writeBytes(packet)
      link.flushLater()
    }
  }

  private forgetEnded(bytes: Uint8Array, start: number): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset + start, TXN_HEADER_SIZE)
    if (txnType(view, 0) === Op.closeSession) this.sessions.ended(txnSessionId(view, 0))
  }

  /** Records that the session has moved to the follower itself. */
  takenUpHere(sessionId: bigint, timeoutMs: number): void {
    // Track the move for any existing session, because an observer may still have a connection for it from an earlier epoch.
    this.sessions.takenUpHere(sessionId, timeoutMs, this.deps.replica.database.sessions.has(sessionId))
  }

  /** True if one of the observers serves this session. */
  holds(sessionId: bigint): boolean {
    return this.sessions.isElsewhere(sessionId)
  }

  stop(): void {
    for (const listener of this.listeners) listener.close(() => {})
    for (const link of this.links) link.close()
    this.links.clear()
  }

  // --- QuorumLinkHandler --------------------------------------------------------------------------------

  linkPacket(link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void {
    const { type, zxid, dataStart, dataLength, end } = packet
    const dataEnd = dataStart + Math.max(dataLength, 0)
    if (type === QuorumPacketType.ackEpoch) {
      const deliver = (data: Uint8Array): unknown => this.master.packet(link, type, zxid, data, 0, data.length)
      return this.deps.localHistory.lookUpMarks(link, bytes.subarray(dataStart, dataEnd), deliver)
    }
    const isForShell = this.master.packet(link, type, zxid, bytes, dataStart, dataEnd)
    if (isLearnerInfoPacket(type) && link.isOpen) this.deps.limits.greeted(link, bytes.subarray(dataStart, dataEnd), true)
    if (!isForShell) return
    const reader = new ByteReader(bytes)
    reader.reset(bytes, view, dataStart, dataEnd)
    if (type === QuorumPacketType.ping) {
      if (isWaitingSessionsReport(reader)) this.upstream.forward(bytes.subarray(packet.start, end))
      else this.touched(link, reader)
      return
    }
    const isForwarded = type === QuorumPacketType.revalidate ? this.awaitReply(link, reader, zxid) : this.admits(link, reader)
    if (isForwarded) this.upstream.forward(bytes.subarray(packet.start, end))
  }

  private touched(link: QuorumLink, reader: ByteReader): void {
    while (reader.remaining() >= TOUCH_SIZE) {
      const sessionId = reader.readLong()
      const timeoutMs = reader.readInt()
      // Report the activity even if the session has moved: the observer may still answer its client, and gets a lease for this report. But
      // the leader takes a timeout from this follower, so it must be the holder's.
      const holderMs = this.sessions.hasMoved(sessionId, link) ? this.sessions.timeoutOf(sessionId) : null
      this.upstream.touched(sessionId, holderMs ?? timeoutMs)
    }
  }

  /**
   * Returns true if the follower may forward the request, whose data is: long session id, int cxid, int opcode, record.
   *
   * If the session has moved away from this observer, the leader could execute the old request after newer ones. So the
   * observer's link is closed, which disconnects all its clients. There is no way to reject only this request:
   *
   * - An unanswered request would block all later ones on the observer, and no packet can cancel it.
   * - Only the leader creates transactions. It sees a single learner here, so it would execute the request.
   * - The follower could forward a request that is sure to fail instead. But the session's new server could mistake that failure
   * for the answer to its own request with the same xid.
   */
  private admits(link: QuorumLink, reader: ByteReader): boolean {
    const sessionId = reader.readLong()
    reader.readInt()
    const op = reader.readInt()
    // Rule `holder-only`: the leader treats this follower and its observers as one session owner, so it would execute the stale request.
    if (this.sessions.hasMoved(sessionId, link)) {
      this.master.linkClosed(link)
      this.closeLink(link, `it sent a request for the session ${hexText(sessionId)}, which has moved to another server`)
      return false
    }
    if (op === Op.createSession) this.sessions.takenUp(sessionId, link, null)
    else if (op === Op.sync) this.upstream.awaitSync(() => this.releaseSync(link))
    return true
  }

  /** Handles an observer's revalidation of a session. Returns true if the follower must forward it. */
  private awaitReply(link: QuorumLink, reader: ByteReader, zxid: number): boolean {
    const sessionId = reader.readLong()
    if (sessionId === LEASE_PROBE_SESSION_ID) {
      this.upstream.requestLeases(() => sendRevalidationReply(link, zxid, sessionId, FAILED_REVALIDATION))
      return false
    }
    this.deps.metrics.quorum.revalidationsForLearners++
    this.sessions.takenUp(sessionId, link, reader.readInt())
    this.upstream.movedAway(sessionId)
    this.upstream.awaitRevalidation(sessionId, (revalidation) => sendRevalidationReply(link, zxid, sessionId, revalidation))
    return true
  }

  private releaseSync(link: QuorumLink): void {
    if (!link.isOpen) return
    writeSyncReply(link.out)
    link.flushLater()
  }

  linkChunkDone(): void {}

  linkRaw(): number {
    return 0
  }

  linkClosed(link: QuorumLink, reason: string): void {
    this.deps.logger.warn(`The link to the observer ${this.master.sidOf(link) ?? link.name} is gone: ${reason}`)
    this.links.delete(link)
    this.sessions.linkClosed(link, this.deps.replica.database.sessions)
    this.master.linkClosed(link)
  }

  // --- ObserverMasterEffects -------------------------------------------------------------------

  sendLeaderInfo(link: QuorumLink, zxid: number): void {
    const { upstream, deps } = this
    deps.localHistory.runFor(link, deps.localHistory.lastMark(), (lastTransaction) => {
      writeLeaderInfo(link.out, zxid, {
        readableBytes: upstream.requestBytesMax,
        lastTransaction,
        hasLeases: upstream.areSyncsConfirmed,
        hasKeeper: upstream.hasKeeper,
        aclInherit: upstream.aclInherit,
        unloggedEpoch: upstream.unloggedEpoch,
        identity: deps.neighbours.identity,
      })
      link.flushLater()
    })
  }

  synchronise(link: QuorumLink, learner: LearnerHistory): void {
    beginLearnerSync(this.deps, this.master, link, learner, false)
  }

  synchronising(kind: LearnerSyncKind, count: number): void {
    recordLearnerSyncsInFlight(this.deps.metrics.quorum, kind, count)
  }

  sendNewLeader(link: QuorumLink, zxid: number, config: QuorumVerifier): void {
    link.queue = learnerQueueMetricsOf(this.deps, this.master.sidOf(link))
    writeNewLeader(link.out, zxid, config)
    link.flushLater()
  }

  sendUpToDate(link: QuorumLink, { knowsFingerprints }: LearnerHistory): void {
    writeUpToDate(link.out, knowsFingerprints ? this.deps.localHistory.id : null)
    link.flushLater()
  }

  sendPing(link: QuorumLink, zxid: number): void {
    writePing(link.out, zxid)
    link.flushLater()
  }

  closeLink(link: QuorumLink, reason: string): void {
    this.deps.logger.warn(`Closing the link to the observer ${link.name}: ${reason}`)
    this.links.delete(link)
    this.sessions.linkClosed(link, this.deps.replica.database.sessions)
    link.close()
  }
}

/**
 * Tracks which server holds a session: one of the observers, identified by its link, or the follower itself (null). The leader
 * sees them all as one learner, so only the follower can notice a move between them. A session has no entry until it is created on an
 * observer or resumed.
 */
class SessionHolders {
  /** `timeoutMs` is that of the last resumption; null for a session that has had none. */
  private readonly holders = new Map<bigint, { link: QuorumLink | null; readonly timeoutMs: number | null }>()

  /** Records that the session was created or resumed on this observer. */
  takenUp(sessionId: bigint, link: QuorumLink, timeoutMs: number | null): void {
    this.holders.set(sessionId, { link, timeoutMs })
  }

  /** Records that the session was resumed on the follower itself. */
  takenUpHere(sessionId: bigint, timeoutMs: number, isKnown: boolean): void {
    if (isKnown || this.holders.has(sessionId)) this.holders.set(sessionId, { link: null, timeoutMs })
  }

  /** True if the session has moved from this observer to another server. */
  hasMoved(sessionId: bigint, link: QuorumLink): boolean {
    const holder = this.holders.get(sessionId)
    return holder !== undefined && holder.link !== link
  }

  timeoutOf(sessionId: bigint): number | null {
    return this.holders.get(sessionId)?.timeoutMs ?? null
  }

  /** True if an observer holds the session. */
  isElsewhere(sessionId: bigint): boolean {
    return (this.holders.get(sessionId)?.link ?? null) !== null
  }

  ended(sessionId: bigint): void {
    this.holders.delete(sessionId)
  }

  /** Releases the sessions of a disconnected observer. Open ones pass to the follower, so that other observers cannot write for them. */
  linkClosed(link: QuorumLink, existing: ReadonlyMap<bigint, number>): void {
    for (const [sessionId, holder] of this.holders) {
      if (holder.link !== link) continue
      if (existing.has(sessionId)) holder.link = null
      else this.holders.delete(sessionId)
    }
  }
}
