// A member's proof of how long sessions have been silent. A new leader restarts all timeouts, so frequent elections would keep the
// session of a dead client alive for ever. Each member therefore carries its proof to each leader (the rule `carry-silence`).
//
// Only the member with a session's last connection can prove anything, because a quorum may lack the member that hears the client. It
// measures on a clock that runs only between two confirmations of one leader (the rule `only-served-time`):
//
//     real time     |-- leader 1 ----------|-- election --|-- leader 2 -----
//     confirmed     x    x    x    x    x                 x    x    x    x
//     served time   0    1    2    3    4                 4    5    6    7
//
// The caller passes in all real times, in monotonic milliseconds.

import type { Session } from './session.ts'

/** A member asks for a confirmation at least once a second. If a step takes longer than this, the member or its leader has stalled. */
const STEP_MS_MAX = 1500

/** A session's id, and the milliseconds for which it was silent while the ensemble served. */
export type SessionIdleTime = readonly [sessionId: bigint, silentMs: number]

export class SessionIdleTimes {
  /** The sessions whose last connection was here, each with the served time from which it is silent. That time may lie ahead. */
  private readonly silentFrom = new Map<bigint, number>()
  private servedMs = 0
  /** The real time at which the served time was `servedMs`. Null while the member has no leader. */
  private stepMs: number | null = null
  /** The served time since which every confirmation had `isVouchedFor` set. Infinity if the last one did not. */
  private vouchedFromMs = Number.POSITIVE_INFINITY
  private isCarried = false

  get size(): number {
    return this.silentFrom.size
  }

  /** Whether the last confirmation said that all members obey the rules on which the proof depends. */
  get isVouchedFor(): boolean {
    return this.vouchedFromMs <= this.servedMs
  }

  created(sessionId: bigint, nowMs: number): void {
    this.silentFrom.set(sessionId, this.servedAt(nowMs))
  }

  /** The rule `third-after-resumption`: a member that is partitioned may answer the older connection until its lease ends. */
  resumed(sessionId: bigint, longestTimeoutMs: number, nowMs: number): void {
    this.silentFrom.set(sessionId, this.servedAt(nowMs) + longestTimeoutMs / 3)
  }

  /** The rule `activity-ends-silence`. Call with each report of activity, because a lease may begin with it. */
  heard(sessionId: bigint, nowMs: number, agoMs = 0): void {
    const fromMs = this.silentFrom.get(sessionId)
    if (fromMs !== undefined) this.silentFrom.set(sessionId, Math.max(fromMs, this.servedAt(nowMs) - agoMs))
  }

  /** An I/O thread may have answered the client until the end of the lease, and its report of that is lost with the connection. */
  disconnected({ id, leaseEndMs }: Pick<Session, 'id' | 'leaseEndMs'>, nowMs: number): void {
    this.heard(id, nowMs, Math.max(nowMs - leaseEndMs, 0))
  }

  /** The log shows that the session has ended, or has another connection (the rule `only-last-member`). */
  forget(sessionId: bigint): void {
    this.silentFrom.delete(sessionId)
  }

  /** The rule `forget-when-unlogged`: any session may have moved without a record. */
  forgetAll(): void {
    this.silentFrom.clear()
  }

  /** The member has applied a leader's history, which has these sessions. A session's creation may have been lost. */
  attach(sessions: ReadonlyMap<bigint, unknown>, nowMs: number): void {
    for (const id of this.silentFrom.keys()) if (!sessions.has(id)) this.silentFrom.delete(id)
    this.stepMs = nowMs
    this.isCarried = false
  }

  detach(): void {
    this.stepMs = null
  }

  /** The leader has confirmed that it still led at `askedMs`. Returns true once for each leader, when it should get the idle times. */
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

  /** An upper bound for the served time at `nowMs`, whatever confirmations arrive later. */
  private servedAt(nowMs: number): number {
    return this.servedMs + Math.min(nowMs - (this.stepMs ?? nowMs), STEP_MS_MAX)
  }
}
