// Limits how long the requests of clients keep a thread from its timers, its tasks and the other members.
//
// One chunk of input can hold thousands of requests, and the event loop reads up to 32 chunks from a socket before it reads the next
// socket. So a connection may use the thread only for the time budget of one turn. It then yields to the other clients, and continues as a
// task.
//
// All connections together have a budget too, because libuv polls up to 48 times in a turn while 1,024 sockets are ready. Once the turn
// is full, input is only buffered, and the connections are served in the order of their arrival. Their clients get no replies
// meanwhile, so they stop sending and the poll ends. The budget also covers connections that continue after a wait, because one event can
// release thousands of them.

import { Op } from '@tskeeper/protocol/server'
import { ActionQueue, REQUEST_BUDGET_FACTOR, type Scheduler, TaskPriority } from '../runtime/scheduler.ts'
import { HEADER_BYTES, type RequestCursor } from './listener/request-cursor.ts'
import { PauseReason, type SocketPauseState } from './listener/socket-pause-state.ts'

/** For the time budget, every 2^8 bytes of a request count as one additional quick request. */
const BYTES_SHIFT = 8
/** A shorter chunk means that the socket is empty, so the event loop moves on to other sockets. TLS delivers at most 16 KiB at a time. */
const FULL_CHUNK_BYTES = 16_000
/** Reading a chunk of input costs as much as this many quick requests (see `isQuick`), because of its system calls. */
const CHUNK_WORK = 4
/** The header, the path's length and the watch flag. */
const EXISTS_BYTES_WITHOUT_PATH = HEADER_BYTES + 4 + 1

export class RequestTimeBudget {
  private readonly scheduler: Scheduler
  private readonly requestsPerClockRead: number
  /** The connection whose last read had at least `FULL_CHUNK_BYTES`, so that more input may follow in the same event loop turn. */
  private streaming: object | null = null
  /** The monotonic time at which the current connection began to use the thread. */
  private sinceMs = 0
  /** The work since the clock was last read, counted in quick requests. */
  private work = 0
  /** If true, this turn admits no more requests: the current connection must call `enqueue` or `resumeLater` instead. */
  isTurnFull = false
  private readonly queue: ActionQueue
  private queuedCount = 0
  /** True while the scheduler resumes a connection. The scheduler's time budget then applies instead of the turn's. */
  private isScheduled = false
  /** The monotonic time at which timing of the current event loop turn began; -1 if this turn is not timed. */
  private turnSinceMs = -1
  /** The work since the last measured turn, counted in quick requests. */
  private unmeasuredWork = 0
  private readonly turnEnded = (): void => {
    this.turnSinceMs = -1
    this.unmeasuredWork = 0
  }

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler
    this.queue = new ActionQueue(scheduler, TaskPriority.REQUESTS)
    this.requestsPerClockRead = scheduler.limits.requestsPerClockRead
  }

  /** Call before handling the requests of a connection. `chunkBytes` is the length of the new input, or 0 for requests that have waited. */
  begin(connection: object, nowMs: number, chunkBytes: number): void {
    if (connection !== this.streaming || chunkBytes === 0) {
      this.sinceMs = nowMs
      this.work = 0
    }
    this.streaming = chunkBytes >= FULL_CHUNK_BYTES ? connection : null
    // Queue only new input. Requeuing requests that have already waited would cost them their place in the wait for the write budget.
    const mustQueue = chunkBytes > 0 && (this.queuedCount > 0 || this.scheduler.admissionTurns > 0)
    this.isTurnFull = !this.isScheduled && (mustQueue || !this.hasTime(nowMs))
  }

  private hasTime(nowMs: number): boolean {
    const { limits, timers } = this.scheduler
    if (this.turnSinceMs >= 0) return nowMs - this.turnSinceMs < limits.turnMs * REQUEST_BUDGET_FACTOR
    // Time a turn only after enough work: detecting its end costs a callback, which a lone client would pay with each request.
    this.unmeasuredWork += CHUNK_WORK
    if (this.unmeasuredWork < this.requestsPerClockRead) return true
    this.turnSinceMs = nowMs
    timers.soon(this.turnEnded)
    return true
  }

  /** Continues the connection after those that already wait. */
  enqueue(connection: { continueInput(): void }, pause: SocketPauseState): void {
    // Pause the socket only if the client sends more while it is already queued, because pausing takes two system calls.
    if (pause.isQueued) {
      pause.add(PauseReason.TURN_FULL)
      return
    }
    pause.isQueued = true
    this.queuedCount++
    this.queue.add(() => {
      this.queuedCount--
      pause.isQueued = false
      pause.remove(PauseReason.TURN_FULL)
      this.runScheduled(connection)
    })
  }

  /** Calls `done` when the connections that are queued now have been served. */
  afterQueued(done: () => void): void {
    if (this.queuedCount === 0) done()
    else this.queue.add(done)
  }

  private runScheduled(connection: { continueInput(): void }): void {
    this.isScheduled = true
    try {
      connection.continueInput()
    } finally {
      this.isScheduled = false
    }
  }

  handled(request: RequestCursor): void {
    this.work += isQuick(request) ? 1 + (request.frameLength >>> BYTES_SHIFT) : this.requestsPerClockRead
  }

  /** Call after a write to the socket, which counts as a slow request. */
  flushed(): void {
    this.work += this.requestsPerClockRead
  }

  /** If true, the current connection must stop handling requests and call `resumeLater`. */
  isUsedUp(): boolean {
    if (this.work < this.requestsPerClockRead) return false
    this.work = 0
    return this.hasUsedShare()
  }

  private hasUsedShare(): boolean {
    const { clock, limits } = this.scheduler
    return clock.monotonicMs() - this.sinceMs >= limits.turnMs
  }

  resumeLater(resume: () => void): void {
    this.streaming = null
    const action = (): void => this.runScheduled({ continueInput: resume })
    // A connection with time left goes to the queue instead of becoming a scheduler task. Thousands of connections can stop when the turn's
    // budget runs out, and under load the scheduler might resume only one task per turn.
    if (this.hasUsedShare()) this.scheduler.defer(action, TaskPriority.NORMAL)
    else this.queue.add(action)
  }
}

/** Whether the request is quick: its cost depends on the length of request and reply, not on the size of the tree. */
function isQuick(request: RequestCursor): boolean {
  const { op } = request
  if (op === Op.exists) return isPlainExists(request)
  return op === Op.getData || op === Op.setData || op === Op.create || op === Op.create2 || op === Op.delete
}

/** A plain `exists` ends with its path and its watch flag. A longer one may carry the read of a queue. */
function isPlainExists({ frameLength, frameStart, record }: RequestCursor): boolean {
  const pathLength = frameLength - EXISTS_BYTES_WITHOUT_PATH
  return pathLength >= 0 && record.view.getInt32(frameStart + HEADER_BYTES) === pathLength
}
