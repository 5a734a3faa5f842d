// Keeps a server from answering for a session that another server may have expired.
//
// The leader expires a session one timeout after it last heard of it, and no later leader expires it earlier. So a server reports
// its active sessions, and asks for a confirmation that the leader has read the report and still leads. A confirmed report that left at
// time t proves that the session lives until t + timeout:
//
//     t                 t + timeout / 3         t + 2 * timeout / 3         t + timeout
//     |--- lease: ------|--- reads and pings ---|--- the connection is -----|--- the session
//          answers           wait                    closed                      may expire
//
// The lease is a third of the timeout because a client trusts an answer for two thirds. So the client knows that it is disconnected before
// its session can expire, even if it does not see the connection close. Closing it earlier gives the client time to move.
//
// A member without a leader has a grantor that confirms nothing, so its leases run out as on a follower that is partitioned.
//
// All times are monotonic milliseconds of this server: a pause of the process uses the lease up.

import type { Session, SessionIdleTime, SessionIdleTimes, SessionTracker } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { HEARTBEAT_INTERVAL_MS } from '@tskeeper/storage/directory/heartbeat-file'
import type { ServerConfig } from '../config/server-config.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { OutputSlot } from '../connections/listener/client-output.ts'
import type { Clock, TimerHandle, Timers } from '../runtime/runtime.ts'

type ClientSession = Session<ClientConnection>

/** The fraction by which this server's clock may run slower than the leader's. */
const CLOCK_DRIFT_MAX = 1 / 16

/** The delay of the first `onCurrent` call. The journal opens just after the server has begun to serve. */
const FIRST_HEARTBEAT_MS = 20

/** The leader's interface for confirming leases. */
export interface LeaseGrantor {
  /** True if session expiry is decided on another server, which may receive an activity report after it has expired the session. */
  readonly isRemote: boolean
  /** Reports the sessions as active. The `confirmed` callbacks run asynchronously and in call order, or never if the role ends. */
  confirm(sessions: readonly ClientSession[], confirmed: (isVouchedFor: boolean) => void): void
  /** Reports how long these sessions have been idle. Call only if `SessionIdleTimes.isVouchedFor` is true. */
  carry(silences: readonly SessionIdleTime[]): void
}

/** Used while the member has no leader. It confirms nothing, so leases expire. */
export const LEADERLESS_LEASE_GRANTOR: LeaseGrantor = { isRemote: true, confirm: () => {}, carry: () => {} }

/** A request for a confirmation. */
interface Renewal {
  /** The value of `SessionLeases.interval` when this renewal was sent. */
  readonly interval: number
  readonly sessions: readonly ClientSession[]
  readonly waiting: readonly OutputSlot[]
}

export interface SessionLeasesDeps {
  readonly config: Pick<ServerConfig, 'tickTimeMs' | 'minSessionTimeoutMs'>
  readonly tracker: SessionTracker<ClientConnection>
  readonly idleTimes: SessionIdleTimes
  /** Null if no other server can expire a session. Leases then only limit how long I/O threads answer on their own. */
  readonly grantor: LeaseGrantor | null
  /**
   * The timeout of each session in the transaction log, which a new leader would use. If a client resumes its session with
   * another timeout, only a leader that supports leases logs the change.
   */
  readonly loggedTimeouts: ReadonlyMap<bigint, number>
  /** Called every second with a wall-clock time up to which this server has received all commits. */
  readonly onCurrent?: ((timeMs: number) => void) | undefined
  /** Called whenever the leader is asked for a confirmation. Returns a callback to run when that confirmation arrives. */
  readonly onRequest: () => () => void
  readonly clock: Clock
  readonly timers: Timers
}

export class SessionLeases {
  private readonly deps: SessionLeasesDeps
  /** The time between two regular renewals. */
  private readonly intervalMs: number
  private grantor: LeaseGrantor | null
  /** The sessions to report in the next lease renewal, and the output slots that block connections until it is confirmed. */
  private active: ClientSession[] = []
  private waiting: OutputSlot[] = []
  /** Whether a lease renewal for blocked connections is scheduled or in flight. Connections blocked meanwhile share the next renewal. */
  private isUrgent = false
  /**
   * The number of renewal intervals so far. A pause of this process counts as a single interval, so it is not mistaken for a
   * silent leader.
   */
  private interval = 0
  /** The lease renewals that the leader has not confirmed yet, oldest first. */
  private unconfirmed: Renewal[] = []
  private timer: TimerHandle | null = null
  private heartbeatTimer: TimerHandle | null = null
  private isStopped = false

  constructor(deps: SessionLeasesDeps) {
    this.deps = deps
    this.intervalMs = Math.min(deps.config.tickTimeMs / 2, deps.config.minSessionTimeoutMs / 8)
    this.grantor = deps.grantor
    if (deps.grantor !== null) this.scheduleInterval()
    else this.scheduleHeartbeat(FIRST_HEARTBEAT_MS)
  }

  get hasGrantor(): boolean {
    return this.grantor !== null
  }

  /** Asks the leader to confirm that it still leads, without renewing any lease. */
  requestConfirmation(): void {
    this.confirm([], () => {})
  }

  /** Call when the member has lost its leader. The renewals in flight stay unconfirmed. */
  detach(): void {
    this.grantor = LEADERLESS_LEASE_GRANTOR
    this.deps.idleTimes.detach()
    this.heartbeatTimer?.cancel()
  }

  /** Call when the member has a leader again. Merges the unconfirmed renewals, which that leader has not seen, into one new renewal. */
  attach(grantor: LeaseGrantor): void {
    this.grantor = grantor
    this.deps.idleTimes.attach(this.deps.loggedTimeouts, this.deps.clock.monotonicMs())
    this.scheduleHeartbeat(FIRST_HEARTBEAT_MS)
    const { unconfirmed } = this
    this.unconfirmed = []
    this.active = [...new Set([...unconfirmed.flatMap(({ sessions }) => sessions), ...this.active])]
    this.waiting = [...unconfirmed.flatMap(({ waiting }) => waiting), ...this.waiting]
    this.isUrgent = false
    if (this.active.length + this.waiting.length > 0) this.renewSoon()
  }

  stop(): void {
    this.heartbeatTimer?.cancel()
    this.isStopped = true
    this.timer?.cancel()
  }

  /**
   * Starts or extends a lease. The leader must have confirmed, at `sinceMs` or later, that it still leads and that the session is
   * active.
   */
  begin(session: ClientSession, sinceMs: number): void {
    session.confirmedMs = sinceMs
    session.leaseEndMs = sinceMs + this.timeoutOf(session) / 3
    session.attachment?.socket.leaseReads?.(session.leaseEndMs)
  }

  /** Call when the session's client has sent something. */
  heard(session: ClientSession, nowMs: number): void {
    if (session.isRenewalDue) return
    if (this.grantor !== null && !session.isLocal) {
      session.isRenewalDue = true
      this.active.push(session)
    } else if (nowMs >= session.confirmedMs + session.timeoutMs / 6) this.begin(session, nowMs)
  }

  /**
   * The rule `answer-within-lease`. Returns true if the session's lease has ended. The connection is then blocked until a renewal is
   * confirmed.
   */
  blockIfExpired(connection: ClientConnection, nowMs: number): boolean {
    const { session } = connection
    if (session === null || nowMs < session.leaseEndMs) return false
    this.heard(session, nowMs)
    if (!session.isRenewalDue) return false
    this.waiting.push(connection.reserveSlot())
    this.renewSoon()
    return true
  }

  private timeoutOf({ id, timeoutMs }: ClientSession): number {
    return Math.min(timeoutMs, this.deps.loggedTimeouts.get(id) ?? timeoutMs)
  }

  private scheduleInterval(): void {
    this.timer = this.deps.timers.after(this.intervalMs, () => {
      this.scheduleInterval()
      this.interval++
      this.closeUnconfirmed()
      const { tracker, idleTimes } = this.deps
      // Skip if there is neither a leader nor a client. Idle sessions stay tracked after a disconnect, so renewals would pile up.
      if (this.grantor === LEADERLESS_LEASE_GRANTOR && tracker.size + this.active.length === 0) return
      // Renews even without active sessions, so that idle clients are disconnected in time if this server is partitioned.
      if (tracker.size + idleTimes.size > 0) this.renew([], false)
    })
  }

  /**
   * Periodically calls `onCurrent` with a time up to which this server has all commits. The time of a confirmation request qualifies: the
   * confirmation proves that the leader still led then, and it arrives after all earlier commits. These confirmations also tell a member
   * without sessions whether idle times are reliable (`SessionIdleTimes.isVouchedFor`).
   */
  private scheduleHeartbeat(delayMs: number): void {
    const { clock, timers, onCurrent } = this.deps
    if (onCurrent === undefined && this.grantor === null) return
    this.heartbeatTimer = timers.after(delayMs, () => {
      this.scheduleHeartbeat(HEARTBEAT_INTERVAL_MS)
      const requestedMs = clock.nowMs()
      if (this.grantor === null) onCurrent?.(requestedMs)
      else this.confirm([], () => onCurrent?.(requestedMs))
    })
  }

  private confirm(sessions: readonly ClientSession[], confirmed: () => void): void {
    const { grantor } = this
    const { clock, idleTimes } = this.deps
    const requestedMs = clock.monotonicMs()
    const echoed = this.deps.onRequest()
    grantor?.confirm(sessions, (isVouchedFor) => {
      if (idleTimes.confirmed(requestedMs, clock.monotonicMs(), isVouchedFor)) {
        this.endSilences()
        grantor.carry(idleTimes.silences())
      }
      confirmed()
      echoed()
    })
  }

  private endSilences(): void {
    const nowMs = this.deps.clock.monotonicMs()
    for (const { id } of this.active) this.deps.idleTimes.heard(id, nowMs)
  }

  private renewSoon(): void {
    if (this.isUrgent) return
    this.isUrgent = true
    this.deps.timers.soon(() => {
      const { waiting } = this
      this.waiting = []
      // A regular renewal may have reported these sessions meanwhile. That is harmless, because it is confirmed before this
      // renewal.
      if (!this.isStopped) this.renew(waiting, true)
    })
  }

  private renew(waiting: readonly OutputSlot[], isUrgent: boolean): void {
    const { clock } = this.deps
    for (const session of this.active) session.isRenewalDue = false
    const sessions = this.active.filter(({ attachment }) => attachment !== null)
    const sentMs = clock.monotonicMs()
    this.endSilences()
    this.active = []
    const renewal = { interval: this.interval, sessions, waiting }
    this.unconfirmed.push(renewal)
    this.confirm(sessions, () => {
      if (this.isStopped || this.unconfirmed[0] !== renewal) return
      this.unconfirmed.shift()
      const nowMs = clock.monotonicMs()
      for (const session of sessions) this.extend(session, sentMs, nowMs)
      for (const slot of waiting) slot.close()
      if (!isUrgent) return
      this.isUrgent = false
      if (this.waiting.length > 0) this.renewSoon()
    })
  }

  private extend(session: ClientSession, sentMs: number, nowMs: number): void {
    if (sentMs <= session.confirmedMs) return
    // If the activity report arrived too late, the leader has expired the session and ignored the report. So close the connection: the
    // client learns the state of its session when it reconnects.
    const mayBeExpired = nowMs >= session.confirmedMs + session.timeoutMs * (1 - CLOCK_DRIFT_MAX)
    if (mayBeExpired && this.grantor?.isRemote === true) close(session)
    else this.begin(session, sentMs)
  }

  /**
   * Closes connections whose sessions the leader has failed to confirm in time. An ended lease alone is not enough, because the
   * client may just have been idle.
   */
  private closeUnconfirmed(): void {
    const { intervalMs } = this
    const { clock, tracker } = this.deps
    const silentMs = (this.interval - (this.unconfirmed[0]?.interval ?? this.interval)) * intervalMs
    if (silentMs <= intervalMs) return
    const nowMs = clock.monotonicMs()
    for (const session of tracker.sessions()) {
      const thirdMs = session.timeoutMs / 3
      if (silentMs >= thirdMs && nowMs >= session.confirmedMs + 2 * thirdMs) close(session)
    }
  }
}

function close({ id, attachment, timeoutMs }: ClientSession): void {
  if (attachment?.isOpen !== true) return
  attachment.refuse(`the ensemble has not confirmed its session ${hexText(id)} in time (timeout ${timeoutMs} ms)`)
}
