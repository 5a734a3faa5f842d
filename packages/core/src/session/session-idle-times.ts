// Tracks how long sessions have provably been idle. A new leader restarts all timeouts, so frequent elections would keep the session of a
// dead client alive for ever. Each member therefore reports its idle times to each new leader (the rule `carry-silence`).
//
// Only the member with a session's last connection can prove it idle, because a quorum may exclude the member that the client talks to. It
// measures in "served time", a clock that runs only between two confirmations of one leader (the rule `only-served-time`):
//
//     real time     |-- leader 1 ----------|-- election --|-- leader 2 -----
//     confirmed     x    x    x    x    x                 x    x    x    x
//     served time   0    1    2    3    4                 4    5    6    7
//
// The caller passes in all real times, in monotonic milliseconds.

import type { Session } from './session.ts'

/** A longer gap between leader confirmations means that the member or the leader stalled. Members request one at least once a second. */
const STEP_MS_MAX = 1500

/** A session's id, and the milliseconds for which it was silent while the ensemble served. */
export type SessionIdleTime = readonly [sessionId: bigint, silentMs: number]

export class SessionIdleTimes {
  /** For each session last connected here, when its idle time starts, on the `servedMs` clock. The start may be in the future. */
  private readonly silentFrom = new Map<bigint, number>()
  private servedMs = 0
  /** The monotonic time at which the served-time clock read `servedMs`. Null while the member has no leader. */
  private stepMs: number | null = null
  /** The value of `servedMs` since which every leader confirmation has had `isVouchedFor` set. Infinity if the latest did not. */
  private vouchedFromMs = Number.POSITIVE_INFINITY
  private isCarried = false

  get size(): number {
    return this.silentFrom.size
  }

  /** Whether the leader's last confirmation said that all members follow the rules that make idle times reliable. */
  get isVouchedFor(): boolean {
    return this.vouchedFromMs <= this.servedMs
  }

  created(sessionId: bigint, nowMs: number): void {
    this.silentFrom.set(sessionId, this.servedAt(nowMs))
  }

  /**
   * Starts the idle time a third of the timeout from now, because a partitioned member may answer the older connection until its lease ends
   * (the rule `third-after-resumption`).
   */
  resumed(sessionId: bigint, longestTimeoutMs: number, nowMs: number): void {
    this.silentFrom.set(sessionId, this.servedAt(nowMs) + longestTimeoutMs / 3)
  }

  /** Resets the idle time (the rule `activity-ends-silence`). Call it for each activity report, because each may start a lease. */
  heard(sessionId: bigint, nowMs: number, agoMs = 0): void {
    const fromMs = this.silentFrom.get(sessionId)
    if (fromMs !== undefined) this.silentFrom.set(sessionId, Math.max(fromMs, this.servedAt(nowMs) - agoMs))
  }

  /** Counts the client as active until its lease ended: an I/O thread may have answered it, and that report is lost on disconnect. */
  disconnected({ id, leaseEndMs }: Pick<Session, 'id' | 'leaseEndMs'>, nowMs: number): void {
    this.heard(id, nowMs, Math.max(nowMs - leaseEndMs, 0))
  }

  /** Stops tracking a session that the log shows as ended or reconnected (the rule `only-last-member`). */
  forget(sessionId: bigint): void {
    this.silentFrom.delete(sessionId)
  }

  /** Forgets all idle times, because any session may have moved without a log record (the rule `forget-when-unlogged`). */
  forgetAll(): void {
    this.silentFrom.clear()
  }

  /** Starts measuring under a new leader. Drops sessions unknown to that leader, since their creation may have been lost. */
  attach(sessions: ReadonlyMap<bigint, unknown>, nowMs: number): void {
    for (const id of this.silentFrom.keys()) if (!sessions.has(id)) this.silentFrom.delete(id)
    this.stepMs = nowMs
    this.isCarried = false
  }

  detach(): void {
    this.stepMs = null
  }

  /** Records that the leader still led at `askedMs`. Returns true, once per leader, when the caller should send it the idle times. */
  confirmed(askedMs: number, nowMs: number, isVouchedFor: boolean): boolean {
    const { stepMs } = this
    if (stepMs === null || askedMs < stepMs) return false
    if (nowMs - stepMs <= STEP_MS_MAX) this.servedMs += askedMs - stepMs
    this.stepMs = askedMs
    this.vouchedFromMs = isVouchedFor ? Math.min(this.vouchedFromMs, this.servedMs) : Number.POSITIVE_INFINITY
    if (!isVouchedFor || this.isCarried) return false
    this.isCarried = true
    return true
  }

  silences(): SessionIdleTime[] {
    const silences: SessionIdleTime[] = []
    for (const [id, fromMs] of this.silentFrom) {
      const silentMs = Math.floor(this.servedMs - Math.max(fromMs, this.vouchedFromMs))
      if (silentMs > 0) silences.push([id, silentMs])
    }
    return silences
  }

  /** An upper bound for the `servedMs` clock at `nowMs`, whichever leader confirmations arrive later. */
  private servedAt(nowMs: number): number {
    return this.servedMs + Math.min(nowMs - (this.stepMs ?? nowMs), STEP_MS_MAX)
  }
}
