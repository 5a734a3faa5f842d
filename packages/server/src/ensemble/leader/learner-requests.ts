// Handles the packets that learners send to the leader for their clients: writes, syncs, session revalidations, and reports of
// active sessions.

import {
  type Identity,
  type Session,
  SessionCheckResult,
  type SessionOwner,
  type SessionRevalidation,
  type SessionTracker,
} from '@tskeeper/core'
import { ByteReader, DecodeError, ErrorCode, Op, type QuorumPacketSpan, QuorumPacketType } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../../connections/listener/client-connection.ts'
import { RequestCursor } from '../../connections/listener/request-cursor.ts'
import { createsEphemeral } from '../../requests/ephemeral-requests.ts'
import type { Clock } from '../../runtime/runtime.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { ProposingPipeline } from '../../writes/proposing-pipeline.ts'
import { FAILED_REVALIDATION, sendRevalidationReply } from '../link/learner-master-packets.ts'
import { isWaitingSessionsReport, LEASE_PROBE_SESSION_ID } from '../link/learner-packets.ts'
import { QuorumLink } from '../link/quorum-link.ts'

/** Size of an entry for an active session: long id, int timeout. */
const TOUCH_SIZE = 12
/** Size of an entry for a silent session: long id, long milliseconds. */
const SILENCE_SIZE = 16
/** The fixed size of a lease confirmation, and the size of each waiting session's id in it (see `announceWait`), in bytes. */
const CONFIRMATION_SIZE = 17
const WAIT_SIZE = 8
const NO_IDENTITIES: readonly Identity[] = []

export interface LearnerRequestHandlerDeps {
  readonly pipeline: ProposingPipeline
  readonly tracker: SessionTracker<ClientConnection>
  readonly clock: Clock
  readonly metrics: ServerMetrics
  /** The most bytes of data that the learner reads in one packet. */
  readonly readableBytesOf: (link: QuorumLink) => number
  readonly onSync: (link: QuorumLink) => void
  /** Called for each report of active sessions, also for an empty one. */
  readonly onReport?: (link: QuorumLink) => void
  /** Calls `confirmed` when a quorum has confirmed that this server still leads. */
  readonly confirm: (link: QuorumLink, confirmed: (isVouchedFor: boolean) => void) => void
  /** Called when a client has resumed its session on a learner. */
  readonly onResumed: (session: Session<ClientConnection>) => void
  /** True if the session may be local to another server, in which case the leader cannot know it. */
  readonly mayBeLocalElsewhere: (sessionId: bigint) => boolean
  /** Called when a session is added or has moved, because the time of the next expiry may have changed. */
  readonly onTouched: () => void
}

export class LearnerRequestHandler {
  private readonly deps: LearnerRequestHandlerDeps
  /** Reused for each forwarded write. */
  private readonly forwarded = new RequestCursor()
  /** Reads the data of the current packet. In a REQUEST, the data ends with the request's record. */
  private readonly reader = this.forwarded.record
  /** Caches the last decoded identities, because consecutive requests often have the same ones. */
  private lastIdentityBytes: Uint8Array = new Uint8Array(0)
  private lastIdentities: readonly Identity[] = NO_IDENTITIES
  /** For each learner that requests leases, the session ids from `announceWait` that have not been sent to it yet. */
  private readonly untoldWaits = new Map<QuorumLink, Set<bigint>>()

  constructor(deps: LearnerRequestHandlerDeps) {
    this.deps = deps
  }

  /** Serves a REQUEST, REVALIDATE or PING. Throws `DecodeError` for invalid data. */
  serve(link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void {
    const { reader } = this
    reader.reset(bytes, view, packet.dataStart, packet.dataStart + Math.max(packet.dataLength, 0))
    if (packet.type === QuorumPacketType.request) this.request(link, packet, bytes, view)
    else if (packet.type === QuorumPacketType.revalidate) this.revalidate(link, packet.zxid)
    else this.touched(link)
  }

  private request(link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void {
    const { reader, forwarded, deps } = this
    forwarded.sessionId = reader.readLong()
    forwarded.xid = reader.readInt()
    forwarded.op = reader.readInt()
    if (forwarded.op === Op.sync) {
      deps.onSync(link)
      return
    }
    forwarded.identities = this.identitiesOf(packet, bytes, view)
    forwarded.timeMs = deps.clock.nowMs()
    forwarded.arrivedMs = deps.clock.monotonicMs()
    this.submit(link, forwarded)
  }

  /** Submits the write of another server's client. `owner` is the link over which it came. */
  submit(owner: SessionOwner, request: RequestCursor): void {
    const { pipeline, tracker } = this.deps
    if (!pipeline.mayPrepare()) return
    const { sessionId, op, xid, timeMs, arrivedMs } = request
    if (op === Op.createSession) {
      const createdTimeoutMs = request.record.readInt()
      tracker.add(sessionId, createdTimeoutMs, arrivedMs).owner = owner
      this.deps.onTouched()
      pipeline.submitCreateSession(null, { id: sessionId, createdTimeoutMs }, timeMs, arrivedMs)
    } else if (op === Op.closeSession) {
      const session = tracker.get(sessionId)
      if (session !== null) tracker.markClosing(session)
      pipeline.submitCloseSession(null, sessionId, xid, timeMs, arrivedMs)
    } else {
      const session = tracker.get(sessionId)
      if (session !== null) claim(session, owner)
      const check = session === null ? SessionCheckResult.UNKNOWN : tracker.check(session, owner)
      // Touch the session now, because the learner's next session report may come too late. The write's reply is sent even without a lease,
      // and restarts the timeout on the client.
      if (session !== null && check === SessionCheckResult.OK) tracker.touch(session, arrivedMs)
      const isLocalElsewhere = check === SessionCheckResult.UNKNOWN && this.mayBeFromLocalSession(request)
      pipeline.submitChecked(null, request, isLocalElsewhere ? ErrorCode.OK : codeOfCheck(check))
    }
  }

  /** Whether to accept an unknown session's write as local. It may have expired, so refuse ephemerals, which nothing would delete. */
  private mayBeFromLocalSession({ sessionId, op, record }: RequestCursor): boolean {
    if (!this.deps.mayBeLocalElsewhere(sessionId)) return false
    const { position } = record
    const isEphemeral = createsEphemeral(op, record)
    record.position = position
    return !isEphemeral
  }

  private identitiesOf(packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): readonly Identity[] {
    const { authStart, end } = packet
    if (end - authStart <= 4) return NO_IDENTITIES
    if (this.isLastIdentities(bytes, authStart, end)) return this.lastIdentities
    const reader = new ByteReader(bytes)
    reader.reset(bytes, view, authStart, end)
    const count = reader.readInt()
    const identities: Identity[] = []
    for (let i = 0; i < count; i++) identities.push({ scheme: reader.readString() ?? '', id: reader.readString() ?? '' })
    this.lastIdentityBytes = bytes.slice(authStart, end)
    this.lastIdentities = identities
    return identities
  }

  private isLastIdentities(bytes: Uint8Array, start: number, end: number): boolean {
    const last = this.lastIdentityBytes
    if (end - start !== last.length) return false
    for (let i = 0; i < last.length; i++) if (bytes[start + i] !== last[i]) return false
    return true
  }

  /**
   * Handles a client's attempt to resume its session on a learner. The answer waits until all earlier requests are committed,
   * because they may include writes from the client's old connection. The learner identifies writes only by session and xid, so
   * it could otherwise mistake an old write for one from the new connection, whose xids may start again.
   */
  private revalidate(link: QuorumLink, zxid: number): void {
    const { pipeline, tracker, clock, metrics } = this.deps
    const sessionId = this.reader.readLong()
    const timeoutMs = this.reader.readInt()
    const reply = (revalidation: SessionRevalidation): void => sendRevalidationReply(link, zxid, sessionId, revalidation)
    if (sessionId === LEASE_PROBE_SESSION_ID) {
      if (this.reader.remaining() > 0) this.carried(link)
      this.deps.confirm(link, (isValid) => reply({ isValid, resumptionZxid: 0, waitingIds: this.takeWaits(link) }))
      return
    }
    metrics.quorum.revalidationsForLearners++
    const session = tracker.get(sessionId)
    // From now on the leader accepts requests of the session only over this link.
    if (session !== null && tracker.resume(session, timeoutMs, link, clock.monotonicMs())) this.deps.onResumed(session)
    const resumptionZxid = pipeline.lastZxid
    this.deps.onTouched()
    pipeline.whenApplied(() => {
      if (session === null) reply(FAILED_REVALIDATION)
      else if (!session.isClosing) reply({ isValid: true, resumptionZxid })
      // The session's end may be proposed but not committed. The learner must not learn of it before the commit, because another
      // leader could still discard it.
      else pipeline.whenApplied(() => reply(FAILED_REVALIDATION))
    })
  }

  /**
   * Tells the learners that a session's client is waiting to reconnect. No transaction records the wait, so the client's previous server
   * would otherwise count it as idle time.
   */
  announceWait(sessionId: bigint): void {
    for (const [link, ids] of this.untoldWaits) if (link.isOpen) ids.add(sessionId)
  }

  private takeWaits(link: QuorumLink): bigint[] {
    const { untoldWaits } = this
    const ids = [...(untoldWaits.get(link) ?? [])]
    const countMax = Math.floor((this.deps.readableBytesOf(link) - CONFIRMATION_SIZE) / WAIT_SIZE)
    untoldWaits.set(link, new Set(ids.splice(countMax)))
    for (const other of untoldWaits.keys()) if (!other.isOpen) untoldWaits.delete(other)
    return ids
  }

  private carried(link: QuorumLink): void {
    const { reader, deps } = this
    const nowMs = deps.clock.monotonicMs()
    while (reader.remaining() >= SILENCE_SIZE) deps.tracker.carry([reader.readLong(), reader.readNumber()], link, nowMs)
    deps.onTouched()
  }

  /** Refreshes the sessions that were active on the learner since its last report. */
  private touched(link: QuorumLink): void {
    const { tracker, clock } = this.deps
    const nowMs = clock.monotonicMs()
    this.deps.onReport?.(link)
    const isWaiting = isWaitingSessionsReport(this.reader)
    while (this.reader.remaining() >= TOUCH_SIZE) {
      const session = tracker.get(this.reader.readLong())
      const timeoutMs = this.reader.readInt()
      if (session === null) continue
      if (isWaiting) {
        tracker.touchWaiting(session.id, nowMs)
        continue
      }
      // The server that a session has left may still report it as active. Such a report must not change the session's timeout.
      claim(session, link)
      if (session.owner === link) session.timeoutMs = timeoutMs
      tracker.touch(session, nowMs)
    }
    if (this.reader.remaining() > 0) throw new DecodeError('a truncated list of sessions', this.reader.position)
  }
}

/**
 * Makes a learner the session's owner, if it may have kept the client's connection from an earlier leader or link. No other member can
 * still have one, because each member closes the connections of moved sessions before it sends anything.
 */
function claim(session: Session<ClientConnection>, link: SessionOwner): void {
  const { owner } = session
  if (owner === link) return
  if (owner === null || (owner instanceof QuorumLink && link instanceof QuorumLink && owner.learnerId === link.learnerId))
    session.owner = link
}

/** Converts a `SessionCheckResult` to an error code. A leader knows all global sessions, so an unknown session has expired. */
function codeOfCheck(check: number): number {
  if (check === SessionCheckResult.OK) return ErrorCode.OK
  return check === SessionCheckResult.MOVED ? ErrorCode.SESSION_MOVED : ErrorCode.SESSION_EXPIRED
}
