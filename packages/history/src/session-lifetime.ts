// Tracks the start and end of sessions from their transactions.

import type { LoggedSessionEvent } from './log-file-search.ts'

/** `closed`: the client requested the end. `expired`: the servers ended the session, which shows as cxid 0 in the log. */
export type SessionEndReason = 'closed' | 'expired'

export interface SessionLife {
  readonly id: bigint
  /** Null if the session began before the oldest log. */
  beganMs: number | null
  timeoutMs: number | null
  /** Null while the session is open. */
  endedMs: number | null
  endedZxid: number | null
  ending: SessionEndReason | null
}

/** Collects session lifetimes while the logs are read from newest to oldest. */
export class SessionLifetimeCollector {
  /** The sessions passed to `want`. */
  readonly wanted: Map<bigint, SessionLife> = new Map()
  /** The end events of sessions whose start has not been read yet. */
  private readonly ends = new Map<bigint, LoggedSessionEvent>()
  private openCount = 0

  /** Whether the start of a wanted session has not been found yet. */
  get isIncomplete(): boolean {
    return this.openCount > 0
  }

  /** Records the session ends of a log. Call it before `want` for that log. */
  addEnds(events: readonly LoggedSessionEvent[]): void {
    for (const event of events) if (event.isEnd) this.ends.set(event.sessionId, event)
  }

  /** The session's end event in the logs read so far, or null. */
  endOf(sessionId: bigint): LoggedSessionEvent | null {
    return this.ends.get(sessionId) ?? null
  }

  want(id: bigint): void {
    // Id 0 marks changes by the servers, which have no session.
    if (id === 0n || this.wanted.has(id)) return
    const end = this.endOf(id)
    this.wanted.set(id, {
      id,
      beganMs: null,
      timeoutMs: null,
      endedMs: end?.timeMs ?? null,
      endedZxid: end?.zxid ?? null,
      ending: end === null ? null : end.cxid === 0 ? 'expired' : 'closed',
    })
    this.openCount++
  }

  /** Records the session starts of a log. Call it after all `want` calls for that log. */
  addBeginnings(events: readonly LoggedSessionEvent[]): void {
    for (const { isEnd, sessionId, timeMs, timeoutMs } of events) {
      if (isEnd) continue
      this.ends.delete(sessionId)
      const life = this.wanted.get(sessionId)
      if (life === undefined || life.beganMs !== null) continue
      life.beganMs = timeMs
      life.timeoutMs = timeoutMs
      this.openCount--
    }
  }
}
