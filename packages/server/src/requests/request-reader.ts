// Finds the requests in the input of the connections, and passes them to the router one by one. The reader also applies back-pressure.
// While a connection has a `PauseReason`, its requests wait in its input or in the socket. A request that waits for the server,
// for example for a lease or for the end of a long transaction, blocks its connection by reserving an output slot.

import { assert, type Session, type SessionTracker } from '@tskeeper/core'
import { isWriteOp, mayBeKeeperMultiRead, standsFor } from '@tskeeper/protocol/server'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import { handleFourLetterWord } from '../connections/listener/four-letter-word-service.ts'
import type { ReplyFlusher } from '../connections/listener/reply-flusher.ts'
import { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { RequestQueue } from '../connections/listener/request-queue.ts'
import { PauseReason, READ_AHEAD_BYTES } from '../connections/listener/socket-pause-state.ts'
import { RequestTimeBudget } from '../connections/request-time-budget.ts'
import type { ServedReads } from '../runtime/network.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import type { ServingContext } from '../sessions/serving-context.ts'
import type { LongTransactionGate } from './long-transaction-gate.ts'
import { areReadsTooCostly, LARGE_READS_BEFORE_WRITE_MAX } from './read-costs.ts'
import type { RequestLimits } from './request-limits.ts'
import type { RequestRouter } from './request-router.ts'
import type { RequestTimestamps } from './request-timestamps.ts'
import type { StaleRequestDetector } from './stale-requests.ts'

/** Once the buffered replies exceed this size, they are written to the socket before more requests are handled. */
const OUTPUT_FLUSH_BYTES = 256 * 1024
/**
 * The limit on a connection's unsent reply bytes, on top of `LARGE_READS_BEFORE_WRITE_MAX` maximum-size frames. It allows for nodes that
 * grow after `estimateReadCost` has estimated their replies.
 */
const FORCED_REPLY_BYTES_MAX = 48 * 1024 * 1024
/** A write waits while this many multi ops precede it, so that one client cannot fill the shared write queue. */
const OPS_BEFORE_WRITE_MAX = 2048
/** With this many requests in progress, the server counts as busy. */
const BUSY_REQUESTS_MIN = 64

export class RequestReader {
  private readonly context: ServingContext
  private readonly juteMaxBuffer: number
  private readonly timeBudget: RequestTimeBudget
  private readonly gate: LongTransactionGate
  private readonly router: RequestRouter
  private readonly limits: RequestLimits
  private readonly stale: StaleRequestDetector
  private readonly times: RequestTimestamps
  private readonly flusher: ReplyFlusher
  /** Reused cursors: one for the current request, and one for a read that has waited behind a write. */
  private readonly request = new RequestCursor()
  private readonly deferredRead = new RequestCursor()

  constructor(
    context: ServingContext,
    router: RequestRouter,
    limits: RequestLimits,
    stale: StaleRequestDetector,
    times: RequestTimestamps,
    flusher: ReplyFlusher,
    gate: LongTransactionGate,
  ) {
    this.context = context
    this.juteMaxBuffer = context.config.juteMaxBuffer
    this.timeBudget = new RequestTimeBudget(Scheduler.of(context.runtime))
    this.gate = gate
    this.router = router
    this.limits = limits
    this.stale = stale
    this.times = times
    this.flusher = flusher
  }

  /** Handles the requests that `bytes[0, length)` completes, and buffers the remaining bytes. */
  read(connection: ClientConnection, bytes: Uint8Array, view: DataView, length: number): void {
    if (!connection.isOpen) return
    this.begin(connection)
    this.timeBudget.begin(connection, this.times.nowMs, length)
    const { input } = connection
    let start = 0
    if (input.size > 0) start = this.completeFrame(connection, bytes, length)
    if (start < length) {
      const end = input.size > 0 ? start : this.handleFrames(connection, bytes, view, start, length)
      if (end < length && connection.isOpen) input.append(bytes, end, length)
    }
    this.finish(connection)
  }

  /**
   * Records reads that an I/O thread has answered. They keep the session alive even if the server has closed the connection since,
   * because the client counts its timeout from them.
   */
  recordThreadReads(connection: ClientConnection, { count, receivedBytes, sentBytes = 0, op, xid, zxid }: ServedReads): void {
    this.begin(connection)
    if (count === 0) return
    const { statistics } = connection
    const { connections } = this.context.metrics
    statistics.received += count
    statistics.measuredRequests += count
    statistics.measuredBytesIn += receivedBytes
    statistics.measuredBytesOut += sentBytes
    statistics.sent += count - 1
    statistics.replied(op, xid, zxid, 0, this.times.nowMs)
    connections.packetsReceived += count
    connections.bytesReceived += receivedBytes
  }

  /** Handles buffered requests if the connection may proceed. `ended` is a pause reason that no longer applies. */
  continue(connection: ClientConnection, ended: PauseReason | 0 = 0): void {
    if (connection.isHandlingInput) {
      // The running `handleFrames` loop continues by itself. Re-entering it would handle the same requests twice.
      connection.pause.remove(ended)
      return
    }
    // Skip the input while a write waits for the write budget. Handling input counts as client activity, and would keep a frozen client's
    // session alive for the whole wait.
    const isHeld = ended !== PauseReason.WRITE_BUDGET && connection.pause.has(PauseReason.WRITE_BUDGET)
    const mayHandle = this.missingBytes(connection) <= 0 && !isHeld && this.mayHandle(connection)
    // `begin` must run before the pause reason is removed, because the requests' arrival time depends on it.
    if (mayHandle) this.begin(connection)
    connection.pause.remove(ended)
    if (mayHandle) {
      this.timeBudget.begin(connection, this.times.nowMs, 0)
      this.handleInput(connection)
      this.finish(connection)
    } else this.updatePause(connection)
  }

  private begin(connection: ClientConnection): void {
    const { times } = this
    times.begin(connection.waitingSinceMs)
    // Latency includes the time that a request waited for a busy server, but not the time that it waited for the client.
    const isThrottled = connection.pause.has(PauseReason.REQUEST_LIMIT)
    this.request.arrivedMs = isThrottled ? times.nowMs - times.waitedMs : times.nowMs
    this.touch(connection)
  }

  private touch(connection: ClientConnection): void {
    const { times } = this
    const { session } = connection
    connection.lastHeardMs = times.nowMs
    if (session === null) return
    this.trackerOf(session).touch(session, times.nowMs)
    this.context.leases.heard(session, times.nowMs)
  }

  private trackerOf(session: Session<ClientConnection>): SessionTracker<ClientConnection> {
    const { local, tracker } = this.context
    return session.isLocal && local !== null ? local.tracker : tracker
  }

  /** Records metrics, flushes replies and updates the pause state after a run of requests. */
  private finish(connection: ClientConnection): void {
    const { times, limits, flusher } = this
    if (times.handledCount > 0)
      times.record(this.request.arrivedMs, times.waitedMs > 0 && this.stale.isStale(connection, times.waitedMs))
    limits.inputHandled(connection)
    // On a busy server, socket writes are the main cost. So replies to a client with a pending write are held briefly, to be sent
    // together with the reply to that write. This lowers the latency for all clients.
    if (connection.queue.size > 0 && limits.outstanding >= BUSY_REQUESTS_MIN) flusher.flushSoon()
    else flusher.flushAll()
    this.updatePause(connection)
  }

  /** Pauses or resumes the socket, and records when its requests began to wait. */
  private updatePause(connection: ClientConnection): void {
    if (!connection.isOpen) return
    const { pause, input, state } = connection
    // Keep reading during the handshake, up to a limit: a paused socket would hide that the client has disconnected.
    pause.set(PauseReason.CONNECTING, state === ConnectionState.CONNECTING && input.size >= READ_AHEAD_BYTES)
    // Waiting for the next event loop turn keeps `waitingSinceMs` if it is set, but does not set it.
    if (!(pause.holdsRequests || pause.isQueued) || input.size === 0) connection.waitingSinceMs = -1
    else if (pause.holdsRequests && connection.waitingSinceMs < 0) connection.waitingSinceMs = this.times.nowMs
    pause.apply(connection.socket, input, this.juteMaxBuffer)
  }

  // --- frames ----------------------------------------------------------------------------------

  /** Completes the buffered frame with the first of these bytes, and handles it. Returns the number of bytes consumed. */
  private completeFrame(connection: ClientConnection, bytes: Uint8Array, length: number): number {
    const { input } = connection
    let moved = 0
    while (moved < length && connection.isOpen) {
      const missing = this.missingBytes(connection)
      if (missing <= 0) break
      const count = Math.min(missing, length - moved)
      input.append(bytes, moved, moved + count)
      moved += count
    }
    this.handleInput(connection)
    return connection.isOpen ? moved : length
  }

  /** The number of bytes that the first buffered frame, or its length field, still lacks; 0 or less if it is complete. */
  private missingBytes(connection: ClientConnection): number {
    const { size, start, view } = connection.input
    if (size < 4) return 4 - size
    const length = view.getInt32(start)
    const wordBytes = this.bytesOfWord(connection, length)
    if (wordBytes >= 0) return 4 + wordBytes - size
    if (length < 0 || (length > this.juteMaxBuffer && !mayBeLong(connection, view, start, start + size))) return 0
    return 4 + length - size
  }

  private handleInput(connection: ClientConnection): void {
    const { input } = connection
    connection.isHandlingInput = true
    // Nothing appends to the input during the call, since only the socket does so.
    input.start = this.handleFrames(connection, input.bytes, input.view, input.start, input.limit)
    connection.isHandlingInput = false
    if (input.size === 0) input.release()
    if (input.size === 0 || !connection.isOpen) connection.dropInput()
    // Check again now: `endIfDone` does nothing during `handleFrames`, because every frame still in the input counts as unanswered.
    if (connection.endsWhenDone) this.endIfDone(connection)
  }

  /** Handles the frames in `bytes[start, end)`. Returns the start of the first frame that was not handled. */
  private handleFrames(connection: ClientConnection, bytes: Uint8Array, view: DataView, start: number, end: number): number {
    const { request, limits, router, times, juteMaxBuffer, gate, timeBudget } = this
    const { leases } = this.context
    const { pause, queue } = connection
    pause.remove(PauseReason.WRITE_WAITS)
    let at = start
    let count = 0
    while (end - at >= 4 && this.mayHandle(connection)) {
      const length = view.getInt32(at)
      const frameStart = at + 4
      const wordBytes = this.bytesOfWord(connection, length)
      if (wordBytes >= 0) {
        if (end - frameStart < wordBytes) break
        handleFourLetterWord(this.context.endpoints, this.context.metrics, connection, length, bytes.slice(frameStart, end))
        return end
      }
      if (length < 0 || (length > juteMaxBuffer && !mayBeLong(connection, view, at, end))) {
        connection.refuse(`a frame of ${length} bytes is not allowed; the limit (jute.maxbuffer) is ${juteMaxBuffer}`)
        break
      }
      if (end - frameStart < length) break
      if (limits.isThrottled && !isResumption(connection, view, frameStart, length)) {
        limits.throttle(connection)
        break
      }
      const isWrite = isWriteFrame(view, frameStart, length)
      if (isWrite && holdsWrites(queue, limits)) {
        pause.add(PauseReason.WRITE_WAITS)
        break
      }
      // Defer the request to the next turn, unless it is a connect request, which has already waited in the accept queue.
      if (timeBudget.isTurnFull && connection.state !== ConnectionState.FRESH) {
        timeBudget.enqueue(connection, pause)
        break
      }
      if (timeBudget.isUsedUp()) {
        this.yieldThread(connection)
        break
      }
      if (isWrite ? limits.holdsWrite(connection, length, times.nowMs) : leases.blockIfExpired(connection, times.nowMs)) break
      if (gate.isClosed && gate.blockIfConflicting(connection, { bytes, view }, frameStart, length)) break
      at = frameStart + length
      count++
      request.moveTo(bytes, view, frameStart, at)
      router.handle(connection, request)
      timeBudget.handled(request)
    }
    this.countHandled(connection, count, at - start)
    return at
  }

  /** Lets other connections run: reserves an output slot, which blocks this connection until the scheduler closes the slot. */
  private yieldThread(connection: ClientConnection): void {
    const slot = connection.reserveSlot()
    this.timeBudget.resumeLater(() => slot.close())
  }

  /** Updates the counters once per run of requests. */
  private countHandled({ statistics }: ClientConnection, count: number, bytes: number): void {
    const { connections } = this.context.metrics
    this.times.handledCount += count
    connections.packetsReceived += count
    connections.bytesReceived += bytes
    statistics.received += count
    statistics.measuredRequests += count
    statistics.measuredBytesIn += bytes
  }

  private bytesOfWord(connection: ClientConnection, word: number): number {
    return connection.state === ConnectionState.FRESH ? this.context.endpoints.bytesOf(word) : -1
  }

  private mayHandle(connection: ClientConnection): boolean {
    if (connection.state === ConnectionState.CONNECTING || !connection.isOpen) return false
    if (connection.hasGathered(OUTPUT_FLUSH_BYTES)) {
      connection.flush()
      this.timeBudget.flushed()
    }
    // No more replies are made while they cannot be sent.
    return !connection.isBlocked
  }

  // --- the end of the input --------------------------------------------------------------------

  /** The client has half-closed the connection. An incomplete four-letter word is answered now. */
  endInput(connection: ClientConnection): void {
    const { bytes, view, start, size, limit } = connection.input
    if (size >= 4) {
      const word = view.getInt32(start)
      if (this.bytesOfWord(connection, word) >= 0) {
        handleFourLetterWord(this.context.endpoints, this.context.metrics, connection, word, bytes.slice(start + 4, limit))
        return
      }
    }
    this.endIfDone(connection)
  }

  /** Closes a connection that expects no more requests, unless replies are still due. */
  endIfDone(connection: ClientConnection): void {
    // An incomplete frame can never be handled now, but a complete one still needs its reply.
    const hasFrame = connection.input.size > 0 && this.missingBytes(connection) <= 0
    const isConnecting = connection.state === ConnectionState.CONNECTING
    const isOwed = isConnecting || connection.queue.size > 0 || !connection.isAllSent || hasFrame
    if (connection.isOpen && !isOwed) connection.end()
  }

  // --- reads behind writes ---------------------------------------------------------------------

  /** Call after answering a write. Answers the reads that waited behind it. */
  writeAnswered(connection: ClientConnection): void {
    const { queue, pause } = connection
    assert(!queue.isFrameNext(), 'reads that precede a write must be answered before that write')
    const cost = queue.popMark()
    if (queue.isFrameNext()) this.answerDeferred(connection)
    this.limits.writeAnswered(connection, cost)
    // Also lift the pause if output is blocked: that still delays the next write, but lets pings be read. `drained` rechecks the write.
    if (pause.has(PauseReason.WRITE_WAITS) && (connection.isBlocked || !holdsWrites(queue, this.limits)))
      this.continue(connection, PauseReason.WRITE_WAITS)
  }

  /**
   * Answers the reads at the head of the queue. Reads in front of an unfinished write must not see its effect, so they are answered even
   * if the client does not read.
   */
  private answerDeferred(connection: ClientConnection): void {
    const { queue } = connection
    const { deferredRead, gate, timeBudget } = this
    const { runtime, leases } = this.context
    const nowMs = runtime.clock.monotonicMs()
    // If the lease has ended, the replies to these reads are held in the output until it is renewed.
    if (!connection.isBlocked || queue.readsBeforeWrite > 0) leases.blockIfExpired(connection, nowMs)
    timeBudget.begin(connection, nowMs, 0)
    while (connection.isOpen && queue.isFrameNext()) {
      const mayHandle = this.mayHandle(connection)
      if (queue.readsBeforeWrite === 0) {
        if (!mayHandle || gate.holdsAll(connection)) return
        if (timeBudget.isTurnFull || timeBudget.isUsedUp()) {
          this.yieldThread(connection)
          return
        }
      } else if (connection.unsentBytes > FORCED_REPLY_BYTES_MAX + LARGE_READS_BEFORE_WRITE_MAX * this.juteMaxBuffer) {
        connection.refuse('the replies to the reads between its writes have become too large. Send fewer reads at once')
        return
      }
      queue.takeFrame(deferredRead)
      this.router.answerDeferred(connection, deferredRead)
      timeBudget.handled(deferredRead)
      queue.dropFrame()
      // Check again now: a local session's closeSession could not close the connection while its own frame was still queued.
      if (connection.isClosedByClient) this.endIfDone(connection)
    }
  }

  /** The output is no longer blocked, so the waiting requests can continue. */
  drained(connection: ClientConnection): void {
    this.limits.drained(connection)
    connection.flush()
    if (connection.queue.size > 0) {
      const { frameCount } = connection.queue
      this.times.begin(-1)
      this.answerDeferred(connection)
      // Keep the session alive while the client consumes replies, because its pings may be stuck behind a large request. A commit does not
      // count as client activity.
      if (connection.isOpen && connection.queue.frameCount < frameCount) this.touch(connection)
      connection.flush()
    }
    this.continue(connection)
    connection.flush()
  }

  // --- limits ----------------------------------------------------------------------------------

  /** Call after a batch of writes. Resumes waiting connections as far as the limits allow. */
  continueAll(): void {
    const { limits } = this
    if (limits.isThrottled)
      for (let next = limits.nextThrottled(); next !== null; next = limits.nextThrottled()) this.continueThrottled(next)
    limits.batchAnswered(this.times.nowMs)
  }

  private continueThrottled(connection: ClientConnection): void {
    const { stale, times } = this
    if (!connection.isOpen) return
    times.begin(connection.waitingSinceMs)
    if (!stale.dropStale(connection, times.waitedMs)) this.continue(connection, PauseReason.REQUEST_LIMIT)
  }
}

/** Whether the frame is a connect request that resumes a session. While such a request is unread, its session looks idle. */
function isResumption({ state }: ClientConnection, view: DataView, start: number, length: number): boolean {
  return state === ConnectionState.FRESH && length >= 24 && view.getBigInt64(start + 16) !== 0n
}

function mayBeLong(connection: ClientConnection, view: DataView, at: number, end: number): boolean {
  return connection.hasKeeperFlags === true && mayBeKeeperMultiRead(view, at, end)
}

function holdsWrites(queue: RequestQueue, { deferredReads }: RequestLimits): boolean {
  return areReadsTooCostly(queue, deferredReads) || queue.opCount >= OPS_BEFORE_WRITE_MAX
}

/** Whether the request at `start` is a write. */
function isWriteFrame(view: DataView, start: number, length: number): boolean {
  return length >= 8 && isWriteOp(standsFor(view.getInt32(start + 4)))
}
