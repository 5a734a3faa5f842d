// Keeps a session alive while its client waits for the server: a client sends nothing until its handshake is answered, and its pings stay
// unread in a paused socket. A timer counts every such wait as activity, which adds no cost to request processing.
//
// Only a connection that created the session or presented its password is attached to it, so no other client can keep it alive.

import type { Session } from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { ConnectQueue, PendingConnectRequest } from './connect-queue.ts'
import type { ServingContext } from './serving-context.ts'

/** Waiting keeps a session alive for at most this many session timeouts of silence, because a frozen client looks like a waiting one. */
const WAIT_TIMEOUTS_MAX = 8
const CHECKS_PER_TIMEOUT_MIN = 4

type ClientSession = Session<ClientConnection>

export class WaitingSessionKeepalive {
  private readonly context: ServingContext
  private readonly connects: ConnectQueue
  private readonly onQueued: (attempts: readonly PendingConnectRequest[]) => void
  /** By session id: the placeholder session of the newest connection that waits for revalidation by the leader. */
  private readonly placeholders = new Map<bigint, ClientSession>()
  private timer: TimerHandle | null = null

  /** `onQueued` is called with the queued connect requests whose wait counts as session activity. */
  constructor(context: ServingContext, connects: ConnectQueue, onQueued: (attempts: readonly PendingConnectRequest[]) => void) {
    this.connects = connects
    this.onQueued = onQueued
    this.context = context
  }

  /** Starts the periodic check, which runs until no session is left. Call when a client connects. */
  watch(): void {
    const { config, runtime } = this.context
    const intervalMs = Math.max(config.minSessionTimeoutMs, config.tickTimeMs) / CHECKS_PER_TIMEOUT_MIN
    this.timer ??= runtime.timers.after(intervalMs, () => this.check())
  }

  stop(): void {
    this.timer?.cancel()
  }

  /** Adds a stand-in for a session that the leader has not revalidated, so that the learner reports its activity and renews its lease. */
  addPlaceholder(session: ClientSession): void {
    this.dropPlaceholder(session.id)
    this.placeholders.set(session.id, session)
  }

  /** Removes a session's placeholder. Also call it when the session moves, or the next activity report would restore the old timeout. */
  dropPlaceholder(sessionId: bigint): void {
    const session = this.placeholders.get(sessionId)
    if (session !== undefined) session.attachment = null
    this.placeholders.delete(sessionId)
  }

  private check(): void {
    const { runtime, tracker, local } = this.context
    const nowMs = runtime.clock.monotonicMs()
    const trackers = local === null ? [tracker] : [tracker, local.tracker]
    for (const sessionTracker of trackers)
      for (const session of sessionTracker.sessions())
        if (this.countWaitAsActivity(session, nowMs)) sessionTracker.touch(session, nowMs)
    for (const session of this.placeholders.values()) this.countWaitAsActivity(session, nowMs)
    this.onQueued([...this.connects.waiting()].filter(({ connection, timeoutMs }) => recordWait(connection, timeoutMs, nowMs)))
    this.timer = null
    if (this.placeholders.size + this.connects.size > 0 || trackers.some(({ size }) => size > 0)) this.watch()
  }

  /** Returns true if the session counts as active now. */
  private countWaitAsActivity(session: ClientSession, nowMs: number): boolean {
    const connection = session.attachment
    if (connection === null || session.isClosing || !recordWait(connection, session.timeoutMs, nowMs)) return false
    this.context.leases.heard(session, nowMs)
    return true
  }
}

/** Records that the client is waiting for the server. Returns false if it is not, or has been silent beyond `WAIT_TIMEOUTS_MAX`. */
function recordWait(connection: ClientConnection, timeoutMs: number, nowMs: number): boolean {
  if (!connection.isWaitingForServer || nowMs - connection.lastHeardMs > WAIT_TIMEOUTS_MAX * timeoutMs) return false
  connection.lastWaitMs = nowMs
  return true
}
