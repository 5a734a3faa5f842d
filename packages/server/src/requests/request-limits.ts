// Enforces the limits on requests in progress, and queues the connections that wait because of them:
//
// - The `WriteBudget` holds writes back, also in the middle of a chunk. The held connections then take turns.
// - `globalOutstandingLimit` stops the reading of each connection that has writes in progress.
// - `requestThrottleLimit` stops the handling of all requests.

import { Ring } from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { PauseReason } from '../connections/listener/socket-pause-state.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { ServingContext } from '../sessions/serving-context.ts'
import { WriteBudget } from './write-budget.ts'

/** A connection may have writes of this total cost in flight even if the budget is exhausted, so light clients are never throttled. */
const QUIET_COST_MAX = 2048
/** The minimum write budget that a resumed connection gets. With less, every few replies would need their own socket write. */
const TURN_COST_MIN = 16 * 1024
/**
 * A throttled write skips the wait queue after this fraction of the session timeout, because it also blocks the client's pings. The reply
 * then has another sixth, so that it arrives within a third of the timeout.
 */
const HELD_TIMEOUT_SHARE = 1 / 6
const OVERDUE_CHECK_MS = 50
/** Delays an echo (the latency probe of `WriteBudget`), so that it cannot overtake the proposals of earlier writes. */
const ECHO_DELAY_MS = 5

/** Removes the pause reason from a connection, and handles its buffered requests. */
type Resume = (connection: ClientConnection, ended: PauseReason) => void

export class RequestLimits {
  /** True while `requestThrottleLimit` is reached. */
  isThrottled = false
  /** The number of reads that wait behind writes. Reads that wait only for a blocked client are excluded. */
  deferredReads = 0
  private readonly context: ServingContext
  private readonly globalOutstandingLimit: number
  private readonly requestThrottleLimit: number
  private readonly largeRequestThreshold: number
  private readonly resume: Resume
  private readonly budget: WriteBudget
  /** The connections whose next write waits for the budget, in the order of their turns. */
  private readonly held = new Set<ClientConnection>()
  /** The held connection that is being resumed. `turnCapacity` is the write cost that it may still submit. */
  private turnHolder: ClientConnection | null = null
  private turnCapacity = 0
  /** Connections that could not write when resumed, for example because of blocked output. They may exceed the budget by one write. */
  private readonly missedTurn = new Set<ClientConnection>()
  /** The held connections that have waited for too long. */
  private readonly overdue = new Set<ClientConnection>()
  private overdueTimer: TimerHandle | null = null
  private echoTimer: TimerHandle | null = null
  /** The connections that `globalOutstandingLimit` has paused, in the order in which they resume. */
  private readonly unread = new Set<ClientConnection>()
  /** Connections whose requests wait because of `requestThrottleLimit`, in the order in which they are handled. */
  private readonly throttled = new Ring<ClientConnection>()

  constructor(context: ServingContext, resume: Resume) {
    this.context = context
    const { config, metrics, leases, memory } = context
    this.globalOutstandingLimit = config.globalOutstandingLimit
    this.requestThrottleLimit = config.requestThrottleLimit
    this.largeRequestThreshold = config.largeRequestThreshold
    this.resume = resume
    this.budget = new WriteBudget(metrics.flow, leases.hasGrantor, () => memory.writeCapacity())
  }

  stop(): void {
    this.overdueTimer?.cancel()
    this.echoTimer?.cancel()
  }

  /** The number of requests that have been accepted but not answered. */
  get outstanding(): number {
    return this.context.writes.inProcess + this.deferredReads
  }

  /** This server's share of `globalOutstandingLimit`, so that the followers together cannot overload the leader. */
  private get outstandingLimit(): number {
    const voterCount = this.context.member?.voterCount ?? 1
    return voterCount > 2 ? Math.max(1, Math.floor(this.globalOutstandingLimit / (voterCount - 1))) : this.globalOutstandingLimit
  }

  /** Call after accepting a request that is not answered at once. Updates `isThrottled`. */
  check(): void {
    const { requestThrottleLimit } = this
    if (requestThrottleLimit > 0 && this.outstanding >= requestThrottleLimit) this.isThrottled = true
  }

  /** Makes the connection wait until the server is below `requestThrottleLimit`. */
  throttle(connection: ClientConnection): void {
    if (this.pause(connection, PauseReason.REQUEST_LIMIT)) this.throttled.push(connection)
  }

  /** Call after handling input. Above `globalOutstandingLimit`, pauses the connection until its writes are answered. */
  inputHandled(connection: ClientConnection): void {
    if (connection.queue.writeCount === 0 || this.outstanding <= this.outstandingLimit) return
    if (this.pause(connection, PauseReason.OUTSTANDING_LIMIT)) this.unread.add(connection)
  }

  /** Returns false if the connection is already paused for this reason. */
  private pause(connection: ClientConnection, reason: PauseReason): boolean {
    if (connection.pause.has(reason)) return false
    connection.pause.add(reason)
    this.context.metrics.throttle.waits++
    return true
  }

  /** The connection that has waited longest for `requestThrottleLimit`, if there is capacity for its requests now; else null. */
  nextThrottled(): ClientConnection | null {
    if (this.outstanding >= this.requestThrottleLimit) return null
    this.isThrottled = false
    return this.throttled.shift()
  }

  /** Call after a batch of writes. Resumes connections as far as the budget and `globalOutstandingLimit` allow. */
  batchAnswered(nowMs: number): void {
    const isNewRound = this.budget.update(nowMs)
    if (this.unread.size > 0 && this.outstanding <= this.outstandingLimit / 2)
      for (const connection of [...this.unread]) this.readAgain(connection)
    if (this.held.size > 0) this.giveTurns(nowMs, isNewRound)
  }

  /** Call after answering a write and the reads behind it. */
  writeAnswered(connection: ClientConnection, cost: number): void {
    this.budget.answered(cost)
    // Resume a connection once its own writes are answered, because other connections may keep the load high indefinitely.
    if (connection.queue.writeCount === 0 && connection.pause.has(PauseReason.OUTSTANDING_LIMIT)) this.readAgain(connection)
  }

  private readAgain(connection: ClientConnection): void {
    this.unread.delete(connection)
    this.resume(connection, PauseReason.OUTSTANDING_LIMIT)
  }

  // --- the budget for writes -------------------------------------------------------------------

  get largestWriteCost(): number {
    return this.budget.unanswered.bytes
  }

  /** Whether the connection's next write must wait. If so, the connection is paused until its turn. */
  holdsWrite(connection: ClientConnection, frameLength: number, nowMs: number): boolean {
    const hasCapacity = connection === this.turnHolder ? this.turnCapacity > 0 : this.held.size === 0 && this.budget.available > 0
    return !hasCapacity && this.hold(connection, frameLength, nowMs)
  }

  /** Pauses the connection until write budget is available. Returns false instead if this write may exceed the budget. */
  private hold(connection: ClientConnection, frameLength: number, nowMs: number): boolean {
    if (this.held.has(connection)) return true
    if (this.missedTurn.delete(connection)) return false
    if (connection.session === null || connection.queue.writeCost + this.budget.costOf(frameLength) <= QUIET_COST_MAX)
      return false
    connection.pause.add(PauseReason.WRITE_BUDGET)
    connection.statistics.heldSinceMs = nowMs
    this.held.add(connection)
    this.context.metrics.throttle.writesHeld++
    this.watchOverdue()
    return true
  }

  /** Charges a write to the budget, and returns its cost. */
  admitWrite(frameLength: number, nowMs: number): number {
    const cost = this.budget.costOf(frameLength)
    this.budget.admitted(cost, nowMs)
    if (this.turnHolder !== null) this.turnCapacity -= cost
    return cost
  }

  /** `preparedBytes` is the length of the write's transaction, or 0 if this server has not prepared it. */
  writeSubmitted(cost: number, preparedBytes: number, nowMs: number): void {
    // If the leader refuses a write, its data is not sent to the learners.
    const linkCost = preparedBytes > 0 ? Math.min(cost, this.budget.costOf(preparedBytes)) : cost
    if (this.budget.sent(linkCost, nowMs)) this.scheduleEcho()
  }

  private scheduleEcho(): void {
    this.echoTimer ??= this.context.runtime.timers.after(ECHO_DELAY_MS, () => {
      this.echoTimer = null
      this.context.leases.requestConfirmation()
    })
  }

  /** Uses a request for the leader's confirmation as an echo. Returns the callback for its reply. */
  echoSent(): () => void {
    const { clock } = this.context.runtime
    const returned = this.budget.echoSent(clock.monotonicMs())
    return () => {
      const nowMs = clock.monotonicMs()
      returned(nowMs)
      // Release the budget of abandoned writes here, because a failover drops them without a commit that would release it.
      this.budget.settle(this.context.writes)
      this.giveTurns(nowMs, this.budget.update(nowMs))
    }
  }

  /** Resumes held connections while the write budget lasts. Resumes at least one per round, or many light clients could starve them. */
  private giveTurns(nowMs: number, isNewRound: boolean): void {
    const { budget, held } = this
    let isOwed = isNewRound
    let promised = 0
    // Overdue writes go first, unless the links are saturated: they would then arrive no sooner, and delay all lease renewals.
    for (const connection of this.overdue) {
      if (budget.areLinksFull && !isOwed) return
      isOwed = false
      this.giveTurn(connection, 1, nowMs)
    }
    // A connection with more to write joins the end of the wait queue, where this loop meets it again.
    for (const connection of held) {
      if (budget.available <= promised && !isOwed) return
      isOwed = false
      this.giveTurn(connection, Math.max(TURN_COST_MIN, Math.floor(budget.available / held.size)), nowMs)
      if (this.missedTurn.has(connection)) promised += connection.input.size
    }
  }

  /** Lets a held connection submit writes that cost up to `available`. Its last write may exceed that. */
  private giveTurn(connection: ClientConnection, available: number, nowMs: number): void {
    this.held.delete(connection)
    this.overdue.delete(connection)
    connection.statistics.released(nowMs)
    this.turnHolder = connection
    this.turnCapacity = available
    this.resume(connection, PauseReason.WRITE_BUDGET)
    this.turnHolder = null
    if (this.turnCapacity === available && connection.isOpen && connection.input.size > 0) this.missedTurn.add(connection)
  }

  private watchOverdue(): void {
    this.overdueTimer ??= this.context.runtime.timers.after(OVERDUE_CHECK_MS, () => {
      this.overdueTimer = null
      const nowMs = this.context.runtime.clock.monotonicMs()
      this.budget.settle(this.context.writes)
      for (const connection of this.held) if (isOverdue(connection, nowMs)) this.overdue.add(connection)
      this.giveTurns(nowMs, this.budget.update(nowMs))
      if (this.held.size > 0) this.watchOverdue()
    })
  }

  // --- queues and large requests ---------------------------------------------------------------

  /**
   * The client has stopped reading. The reads after its last write no longer count as in progress, so that they do not throttle
   * other clients.
   */
  blocked({ queue }: ClientConnection): void {
    this.deferredReads -= queue.readsAtEnd
  }

  /** Call when a blocked client resumes reading replies. Its queued reads count as in progress again. */
  drained({ queue }: ClientConnection): void {
    this.deferredReads += queue.readsAtEnd
  }

  /** Discards the connection's queued requests. */
  dropQueue(connection: ClientConnection): void {
    const { queue, isBlocked } = connection
    this.held.delete(connection)
    this.overdue.delete(connection)
    this.unread.delete(connection)
    this.missedTurn.delete(connection)
    if (queue.writeCost > 0) {
      this.budget.abandoned(queue.writeCost)
      this.budget.settle(this.context.writes)
    }
    this.deferredReads -= isBlocked ? queue.readsBeforeWrite : queue.frameCount
    queue.clear()
  }

  /** Reserves capacity for a write of this length. Returns the reason if there is none, and null otherwise. */
  refusalOfLength(length: number): string | null {
    const { largeRequestThreshold } = this
    return length <= largeRequestThreshold || largeRequestThreshold < 0 ? null : this.refusalOfLarge(length)
  }

  private refusalOfLarge(length: number): string | null {
    const { writes, metrics } = this.context
    const { largeRequestMaxBytes } = this.context.config
    const heldBytes = writes.largeRequestBytes
    if (heldBytes + length <= largeRequestMaxBytes) {
      writes.addLargeRequest(length)
      return null
    }
    metrics.throttle.largeRequestsRejected++
    return `no capacity for a large request of ${length} bytes, because other large requests hold ${heldBytes} bytes; the limit (largeRequestMaxBytes) is ${largeRequestMaxBytes}`
  }
}

/** A connection with a write in flight is never overdue: a further write would not be answered any sooner. */
function isOverdue({ queue, session, statistics }: ClientConnection, nowMs: number): boolean {
  const silentMs = nowMs - Math.max(statistics.heldSinceMs, statistics.lastResponseMs)
  return queue.writeCount === 0 && silentMs >= (session?.timeoutMs ?? 0) * HELD_TIMEOUT_SHARE
}
