// Sends a learner's writes, syncs and session revalidations to its leader, on behalf of its own clients and of its observers.

import type { LeaderTerm, Session, SessionIdleTime, SessionRevalidation } from '@tskeeper/core'
import { type ByteWriter, type Extension, Op } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../../connections/listener/client-connection.ts'
import type { RequestCursor } from '../../connections/listener/request-cursor.ts'
import type { PendingConnectRequest } from '../../sessions/connect-queue.ts'
import type { LeaseGrantor } from '../../sessions/session-leases.ts'
import type { LeaderSessionApi } from '../../sessions/session-service.ts'
import type { RequestSender } from '../../writes/forwarded-requests.ts'
import type { NewSessionInfo } from '../../writes/write-path.ts'
import { sendTransferRequest } from '../link/leader-transfer-packets.ts'
import {
  LEASE_PROBE_SESSION_ID,
  TouchedSessions,
  WAITING_SESSIONS_MARKER,
  writeForwardedRequest,
  writeRequestWithIntBody,
  writeRevalidation,
  writeSessionReport,
  writeSyncRequest,
} from '../link/learner-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'
import type { ObserverMasterService, ObserverUpstream } from '../sync/observer-master-service.ts'
import type { ActiveLearner } from './active-learner.ts'
import type { LearnerRoleDeps } from './learner-master-connector.ts'

/**
 * The delay for batching reports of sessions that wait to reconnect. Connect requests arrive one per event loop turn, and a socket write
 * for each would slow down accepting them.
 */
const WAITING_REPORT_DELAY_MS = 20

/** A live view of the learner's state. */
export interface LearnerRoleState {
  readonly link: QuorumLink | null
  readonly serving: ActiveLearner | null
  /** Null unless this server is an observer master. */
  readonly observers: ObserverMasterService | null
}

export class LeaderUpstream implements RequestSender, LeaderSessionApi, LeaseGrantor, ObserverUpstream {
  /** The longest request that the leader accepts, in bytes of a packet's data. */
  requestBytesMax: number
  areSyncsConfirmed = false
  /** See `Extension`. */
  unloggedEpoch: number | undefined
  hasKeeper = false
  aclInherit = ''
  readonly isRemote = true
  readonly pipeline = null
  private knowsHandover = false
  private isReportDelayed = false
  /** The callback for the leader's refusal of the last `moveLeader`. */
  private refuseMove: ((reason: string) => void) | null = null
  private readonly learner: LearnerRoleState
  private readonly deps: LearnerRoleDeps
  /**
   * For each session, the callbacks of its unanswered revalidations, oldest first. An entry is null if the client is connected to
   * this server rather than to an observer.
   */
  private readonly pendingRevalidations = new Map<bigint, (((revalidation: SessionRevalidation) => void) | null)[]>()

  constructor(deps: LearnerRoleDeps, learner: LearnerRoleState) {
    this.deps = deps
    this.learner = learner
    this.requestBytesMax = deps.config.silentReadableBytes
  }

  /** Takes the limits from the leader's LEADERINFO. `extension` is null if it contained only the epoch. */
  leaderGreeted(extension: Extension | null): void {
    this.requestBytesMax = extension?.readableBytes ?? this.deps.config.silentReadableBytes
    this.areSyncsConfirmed = extension?.hasLeases === true
    this.knowsHandover = extension?.knowsHandover === true
    this.hasKeeper = extension?.hasKeeper === true
    this.unloggedEpoch = extension?.unloggedEpoch
    this.aclInherit = extension?.aclInherit ?? ''
    const localPaths = this.deps.config.inheritingPaths.join()
    if (localPaths === this.aclInherit) return
    this.deps.logger.error(
      `acl.inherit is ${localPaths || 'not set'} on this server, but ${this.aclInherit || 'not set or not supported'} on its leader. ` +
        "The leader's setting decides which new nodes stay open. Run tskeeper with the same acl.inherit on all members",
    )
  }

  termOf(epoch: number): LeaderTerm {
    const isBehindObserverMaster = this.deps.isObserver && this.deps.config.quorum.observerMasterPort !== null
    return { epoch, unloggedEpoch: this.unloggedEpoch ?? epoch, isBehindObserverMaster, hasKeeper: this.hasKeeper }
  }

  /** See `Role`. */
  moveLeader(targetId: number | null, refuse: (reason: string) => void): void {
    const link = this.openLink()
    this.refuseMove = refuse
    if (!this.knowsHandover) refuse('the leader does not support a leader transfer, or this server has an observer master')
    else if (link !== null) sendTransferRequest(link, targetId)
  }

  moveRefused(reason: string): void {
    this.refuseMove?.(reason)
  }

  private openLink(): QuorumLink | null {
    const { link } = this.learner
    return link?.isOpen === true ? link : null
  }

  // --- RequestSender ---------------------------------------------------------------------------

  submit({ session }: ClientConnection, { sessionId, xid, op, record, identities, arrivedMs }: RequestCursor): void {
    // Report the session as active now. The reply restarts the client's own timeout, but an Apache leader
    // does not renew a session for a forwarded write, only for a session report.
    if (session !== null && !session.isLocal && arrivedMs >= session.leaseEndMs) {
      this.touched(sessionId, session.timeoutMs)
      this.reportSessions()
    }
    const out = this.beginRequest()
    if (out !== null) writeForwardedRequest(out, sessionId, xid, op, record, identities)
  }

  submitCloseSession(connection: ClientConnection | null, sessionId: bigint, xid: number): void {
    const out = this.beginRequest()
    if (out !== null) writeForwardedRequest(out, sessionId, xid, Op.closeSession, null, connection?.identities ?? null)
  }

  /** Returns the buffer for one request, which is sent at the end of the turn. Returns null if the link is closed. */
  private beginRequest(): ByteWriter | null {
    const link = this.openLink()
    link?.queue?.add(1)
    link?.flushLater()
    return link?.out ?? null
  }

  tooLong(sessionId: bigint, op: number, bytes: number): void {
    this.deps.replica.oversizedTxnWarnings.notForwarded(sessionId, op, bytes, this.requestBytesMax)
  }

  submitCreateSession(_connection: ClientConnection | null, { id, createdTimeoutMs }: NewSessionInfo): void {
    const out = this.beginRequest()
    if (out !== null) writeRequestWithIntBody(out, id, Op.createSession, createdTimeoutMs)
  }

  sendSync(sessionId: bigint): void {
    const out = this.beginRequest()
    if (out !== null) writeSyncRequest(out, sessionId)
  }

  // --- LeaderSessionApi ------------------------------------------------------------------------

  revalidate(sessionId: bigint, timeoutMs: number): void {
    const link = this.openLink()
    if (link === null) return
    this.learner.observers?.takenUpHere(sessionId, timeoutMs)
    // Drop the old connection's unreported activity: reporting it later would restore the session's old timeout.
    this.learner.serving?.touched.movedAway(sessionId)
    this.expectReply(sessionId, null)
    writeRevalidation(link.out, sessionId, timeoutMs)
    // Wait for the requests that the session sent through its old server: an Apache leader revalidates it before committing them all.
    this.learner.serving?.stack.writes.unanswered.awaitOlderRequests(sessionId)
    link.flushLater()
  }

  /** Handles the leader's answer to the oldest revalidation of this session. */
  revalidated(sessionId: bigint, revalidation: SessionRevalidation): void {
    const pendingForSession = this.pendingRevalidations.get(sessionId)
    const answered = pendingForSession?.shift() ?? null
    if (pendingForSession?.length === 0) this.pendingRevalidations.delete(sessionId)
    if (answered !== null) {
      answered(revalidation)
      return
    }
    const { serving, observers } = this.learner
    serving?.stack.handshake.revalidated(sessionId, revalidation)
    // The session may have moved to an observer in the meantime.
    if (observers?.holds(sessionId) === true) this.movedAway(sessionId)
  }

  private expectReply(sessionId: bigint, answered: ((revalidation: SessionRevalidation) => void) | null): void {
    const pendingForSession = this.pendingRevalidations.get(sessionId)
    if (pendingForSession === undefined) this.pendingRevalidations.set(sessionId, [answered])
    else pendingForSession.push(answered)
  }

  leftBehind(sessionId: bigint, timeoutMs: number): void {
    this.learner.serving?.touched.add(sessionId, timeoutMs)
  }

  reportWaiting(attempts: readonly PendingConnectRequest[]): void {
    const link = this.openLink()
    if (link === null) return
    const { sessions } = this.deps.replica.database
    const report = new TouchedSessions()
    report.add(WAITING_SESSIONS_MARKER, 0)
    // Leaders that ignore the marker adopt the reported timeout, so it must not be shorter than the lease of an older connection.
    for (const { sessionId, timeoutMs } of attempts) report.add(sessionId, Math.max(timeoutMs, sessions.get(sessionId) ?? 0))
    writeSessionReport(link.out, 0, report)
    if (this.isReportDelayed) return
    this.isReportDelayed = true
    this.deps.runtime.timers.after(WAITING_REPORT_DELAY_MS, () => {
      this.isReportDelayed = false
      this.openLink()?.flushLater()
    })
  }

  // --- LeaseGrantor ----------------------------------------------------------------------------

  confirm(sessions: readonly Session[], confirmed: (isVouchedFor: boolean) => void): void {
    for (const { id, timeoutMs } of sessions) this.touched(id, timeoutMs)
    this.requestLeases(confirmed)
  }

  carry(silences: readonly SessionIdleTime[]): void {
    if (silences.length > 0) this.requestLeases(() => {}, silences)
  }

  requestLeases(confirmed: (isVouchedFor: boolean) => void, silences?: readonly SessionIdleTime[]): void {
    const link = this.openLink()
    if (link === null || this.learner.serving === null) return
    this.reportSessions()
    this.expectReply(LEASE_PROBE_SESSION_ID, ({ isValid, waitingIds = [] }) => {
      const nowMs = this.deps.runtime.clock.monotonicMs()
      for (const id of waitingIds) this.learner.serving?.stack.idleTimes.heard(id, nowMs)
      confirmed(isValid)
    })
    writeRevalidation(link.out, LEASE_PROBE_SESSION_ID, 0, silences)
    link.flushLater()
  }

  /** The caller must flush the link. */
  private reportSessions(): void {
    const link = this.openLink()
    const touched = this.learner.serving?.touched
    // Round number 0 means that this report does not answer a ping from the leader.
    if (link !== null && touched?.isEmpty === false) writeSessionReport(link.out, 0, touched)
  }

  // --- ObserverUpstream ------------------------------------------------------------------------

  forward(packet: Uint8Array): void {
    // Report sessions first, so that an observer's session report reaches the leader before its write.
    this.reportSessions()
    this.beginRequest()?.writeBytes(packet)
  }

  awaitSync(released: () => void): void {
    this.learner.serving?.stack.writes.unanswered.awaitSync(released)
  }

  awaitRevalidation(sessionId: bigint, answered: (revalidation: SessionRevalidation) => void): void {
    this.expectReply(sessionId, answered)
  }

  touched(sessionId: bigint, timeoutMs: number): void {
    this.leftBehind(sessionId, timeoutMs)
  }

  movedAway(sessionId: bigint): void {
    const { serving } = this.learner
    if (serving === null) return
    const { stack, touched } = serving
    touched.movedAway(sessionId)
    stack.idleTimes.forget(sessionId)
    stack.sessions.waits.dropPlaceholder(sessionId)
    const session = stack.tracker.get(sessionId)
    const connection = session?.attachment ?? null
    if (session === null || connection === null) return
    session.attachment = null
    // Detach the session first, so that closing the connection does not report the session's old timeout to the leader.
    connection.session = null
    connection.destroy()
    if (!session.isClosing) stack.tracker.remove(sessionId)
  }
}
