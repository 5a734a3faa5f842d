// Tracks the live sessions and expires them.
//
// Time is divided into ticks. A session that is active at `now` expires at the end of the tick that contains `now + timeout`. Sessions that
// expire at the same tick share a bucket:
//
//   buckets   12 -> a, d     15 -> b     16 -> c, e, f
//
// A touch only stores the new expiry tick in the session. When a bucket comes due, its touched sessions move to later buckets and the rest
// expire. So a touch is cheap, and a session moves at most once per timeout, however many requests its client sends.
//
// The caller passes in all times, in monotonic milliseconds.

import { assert } from '@tskeeper/protocol/basics'
import { ExpiryBucket, Session, type SessionOwner } from './session.ts'
import type { SessionIdleTime } from './session-idle-times.ts'
import { SessionMap } from './session-map.ts'

/** The result of checking a request's session. Values other than OK are the protocol's error codes. */
export const SessionCheckResult = {
  OK: 0,
  /** The session is not tracked here. The leader of an ensemble answers EXPIRED instead. */
  UNKNOWN: -12,
  EXPIRED: -112,
  MOVED: -118,
} as const
export type SessionCheckResult = (typeof SessionCheckResult)[keyof typeof SessionCheckResult]

/** The sessions that expire at the same time, for display. */
export interface ExpiringSessions<Attachment extends object = object> {
  /** Monotonic milliseconds, the end of a tick. */
  readonly expiryMs: number
  readonly sessions: readonly Session<Attachment>[]
}

const NONE: readonly never[] = []

export class SessionTracker<Attachment extends object = object> {
  readonly tickMs: number
  /**
   * The time until which this owner may have replied to clients without reporting their activity; a null owner is unknown. Infinity while
   * the owner's reports fail to arrive. Each reply restarts the client's own timeout, so the owner's sessions last for one timeout from
   * that time (the rule `timeout-after-join`). The extension is at most a third of the session timeout, because a server replies only for
   * that long after its last report (the rule `extra-third`).
   */
  unheardUntilMs: (owner: SessionOwner | null) => number = () => Number.NEGATIVE_INFINITY
  /** Called for each `touchWaiting` of a live session. */
  onWaiting: (id: bigint) => void = () => {}
  private readonly byId = new SessionMap<Attachment>()
  private readonly buckets = new Map<number, ExpiryBucket<Attachment>>()
  /** The buckets up to this tick have come due. No new bucket is created at or before it. */
  private doneTick = 0

  constructor(tickMs: number) {
    assert(tickMs > 0, 'the tick time must be positive')
    this.tickMs = tickMs
  }

  /** Number of sessions, closing ones included. */
  get size(): number {
    return this.byId.size
  }

  has(id: bigint): boolean {
    return this.byId.has(id)
  }

  get(id: bigint): Session<Attachment> | null {
    return this.byId.get(id)
  }

  /** All sessions, oldest first, closing ones included. */
  sessions(): IterableIterator<Session<Attachment>> {
    return this.byId.values()
  }

  /**
   * Tracks a new or restored session, starting its full timeout now. If the id is already tracked, as can happen during log
   * replay, the existing session is reused.
   */
  add(id: bigint, timeoutMs: number, nowMs: number): Session<Attachment> {
    let session = this.byId.get(id)
    if (session === null) {
      session = new Session<Attachment>(id, timeoutMs)
      this.byId.add(session)
    }
    session.createdTimeoutMs = timeoutMs
    session.timeoutMs = timeoutMs
    if (!session.isClosing) this.touch(session, nowMs)
    return session
  }

  /** Records activity of the session's client. Returns false, and changes nothing, if the session is closing. */
  touch(session: Session<Attachment>, nowMs: number): boolean {
    if (session.isClosing) return false
    session.isExpiryExtended = false
    const tick = Math.floor((nowMs + session.timeoutMs) / this.tickMs) + 1
    if (tick === session.expiryTick) return true
    this.reschedule(session, tick)
    return true
  }

  /**
   * Keeps a session alive while its connect request is queued on some server. Owner and timeout do not change, because the request may be
   * dropped, and the client may still be connected to the owner.
   */
  touchWaiting(id: bigint, nowMs: number): void {
    const session = this.byId.get(id)
    if (session === null || !this.touch(session, nowMs)) return
    session.waitedMs = nowMs
    this.onWaiting(id)
  }

  /** Resumes a session on a new connection, with that connection's timeout. Returns false if the session is closing. */
  resume(session: Session<Attachment>, timeoutMs: number, owner: SessionOwner, nowMs: number): boolean {
    if (session.isClosing) return false
    if (session.owner !== owner) {
      if (session.left === null || session.left.untilMs <= nowMs) session.left = { owners: new Set(), untilMs: nowMs }
      session.left.owners.add(session.owner)
      session.left.untilMs = Math.max(session.left.untilMs, nowMs + session.timeoutMs / 3)
    }
    session.timeoutMs = timeoutMs
    session.owner = owner
    return this.touch(session, nowMs)
  }

  /**
   * Makes a session expire earlier by the idle time that the client's last server has reported to this leader. The report is ignored if
   * another link owns the session (the rule `only-unowned`), because it may be stale. A report never postpones the expiry, or a member that
   * keeps rejoining could keep the session alive.
   */
  carry([id, silentMs]: SessionIdleTime, member: SessionOwner, nowMs: number): void {
    const session = this.byId.get(id)
    if (session === null || (session.owner !== null && session.owner !== member)) return
    const fromMs = Math.max(nowMs - silentMs, session.waitedMs ?? Number.NEGATIVE_INFINITY)
    const extraMs = session.isExpiryExtended ? 0 : session.timeoutMs / 3
    if (fromMs + session.timeoutMs >= this.expiryMs(session) + extraMs) return
    session.owner = member
    this.touch(session, fromMs)
  }

  /** Checks whether `owner` may send requests for the session (the rule `owner-only`). A session without an owner gets this one. */
  check(session: Session<Attachment>, owner: SessionOwner): SessionCheckResult {
    if (!session.isTracked) return SessionCheckResult.UNKNOWN
    if (session.isClosing) return SessionCheckResult.EXPIRED
    if (session.owner === owner) return SessionCheckResult.OK
    if (session.owner !== null) return SessionCheckResult.MOVED
    session.owner = owner
    return SessionCheckResult.OK
  }

  /** A closing session cannot be touched, resumed or expired. It stays tracked until `remove`. */
  markClosing(session: Session<Attachment>): void {
    if (session.isClosing) return
    session.isClosing = true
    this.leaveBucket(session)
  }

  /**
   * Marks the expired sessions as closing and returns them, earliest first. Call it at `nextExpiryMs()`, after reading all input
   * that clients have sent so far. Sessions beyond `countMax` stay alive and due.
   */
  expired(nowMs: number, countMax: number = Number.POSITIVE_INFINITY): readonly Session<Attachment>[] {
    const nowTick = Math.floor(nowMs / this.tickMs)
    this.doneTick = Math.max(this.doneTick, nowTick)
    const due = [...this.buckets.values()]
      .filter((bucket) => bucket.tick <= nowTick)
      .sort((left, right) => left.tick - right.tick)
    if (due.length === 0) return NONE
    const expired: Session<Attachment>[] = []
    for (const bucket of due) this.emptyBucket(bucket, nowTick, expired, countMax)
    return expired.sort((left, right) => left.expiryTick - right.expiryTick)
  }

  /** When `expired` should be called next, in monotonic milliseconds; Infinity if no session can expire. */
  nextExpiryMs(): number {
    let tick = Number.POSITIVE_INFINITY
    for (const bucketTick of this.buckets.keys()) {
      if (bucketTick < tick) tick = bucketTick
    }
    return tick * this.tickMs
  }

  /** When the session expires, in monotonic milliseconds. */
  expiryMs(session: Session<Attachment>): number {
    return session.expiryTick * this.tickMs
  }

  /** Forgets a session once its closeSession transaction is applied. Returns the session, or null if it was not tracked. */
  remove(id: bigint): Session<Attachment> | null {
    const session = this.byId.get(id)
    if (session === null) return null
    this.markClosing(session)
    session.isTracked = false
    this.byId.delete(id)
    return session
  }

  /** The sessions that are not closing, grouped by expiry time, earliest first. */
  dueTimes(): ExpiringSessions<Attachment>[] {
    const byTick = new Map<number, Session<Attachment>[]>()
    for (const session of this.byId.values()) {
      if (session.isClosing) continue
      const sessions = byTick.get(session.expiryTick)
      if (sessions === undefined) byTick.set(session.expiryTick, [session])
      else sessions.push(session)
    }
    return [...byTick.entries()]
      .sort(([left], [right]) => left - right)
      .map(([tick, sessions]) => ({ expiryMs: tick * this.tickMs, sessions }))
  }

  /** Sets a new expiry tick. The session changes buckets only if the new tick is earlier than its bucket's. */
  private reschedule(session: Session<Attachment>, tick: number): void {
    // A session must not be placed in a tick that has come due, even if the clock is stuck.
    session.expiryTick = tick > this.doneTick ? tick : this.doneTick + 1
    if (session.bucket !== null && session.bucket.tick <= session.expiryTick) return
    this.leaveBucket(session)
    this.enterBucket(session)
  }

  private enterBucket(session: Session<Attachment>): void {
    let bucket = this.buckets.get(session.expiryTick)
    if (bucket === undefined) {
      bucket = new ExpiryBucket<Attachment>(session.expiryTick)
      this.buckets.set(session.expiryTick, bucket)
    }
    bucket.append(session)
  }

  private leaveBucket(session: Session<Attachment>): void {
    const bucket = session.bucket
    if (bucket === null) return
    bucket.unlink(session)
    if (bucket.first === null) this.buckets.delete(bucket.tick)
  }

  /** Postpones a due session's expiry while a server may have answered its client without reporting it: see `unheardUntilMs`. */
  private extend(session: Session<Attachment>): void {
    const { owner, left, timeoutMs, expiryTick } = session
    let untilMs = this.unheardUntilMs(owner)
    // Check earlier owners too: the client may have abandoned its reconnect attempt, and still be connected through an earlier owner.
    for (const earlier of left?.owners ?? NONE) untilMs = Math.max(untilMs, this.unheardUntilMs(earlier))
    const neededTick = Math.floor((untilMs + timeoutMs) / this.tickMs) + 1
    if (neededTick <= expiryTick) return
    session.isExpiryExtended = true
    session.expiryTick = Math.min(neededTick, expiryTick + Math.ceil(timeoutMs / 3 / this.tickMs))
  }

  private emptyBucket(bucket: ExpiryBucket<Attachment>, nowTick: number, expired: Session<Attachment>[], countMax: number): void {
    for (let session = bucket.first; session !== null && expired.length < countMax; session = bucket.first) {
      this.leaveBucket(session)
      if (session.left !== null && this.expiryMs(session) >= session.left.untilMs + session.timeoutMs) session.left = null
      if (session.expiryTick <= nowTick && !session.isExpiryExtended) this.extend(session)
      if (session.expiryTick > nowTick) {
        this.enterBucket(session)
        continue
      }
      session.isClosing = true
      expired.push(session)
    }
  }
}
