// A client connection in its I/O thread. Requests that the thread cannot answer go to the main thread, and so do all later ones
// until those have been answered. So a client gets its replies in order, and sees its own writes.

import type { ByteArea } from '@tskeeper/core'
import { mayBeKeeperMultiRead } from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection } from '../../runtime/network.ts'
import { TRACKED_BUFFER_BYTES_MIN } from '../../runtime/process-memory.ts'
import { detectForeignProtocol } from '../../runtime/protocol-detection.ts'
import type { Clock } from '../../runtime/runtime.ts'
import { InputBuffer, NOT_SERVING_FRAME_LENGTH_MAX } from '../listener/input-buffer.ts'
import type { OutputBufferPool } from '../listener/output-buffer-pool.ts'
import { RequestCursor } from '../listener/request-cursor.ts'
import { PauseReason, READ_AHEAD_BYTES, SocketPauseState } from '../listener/socket-pause-state.ts'
import type { RequestTimeBudget } from '../request-time-budget.ts'
import { ConnectionReadStats } from './connection-read-stats.ts'
import { IoThreadOutputBuffer } from './io-output.ts'
import { IoThreadReadPermit } from './read-permit.ts'
import type { RecordBatchWriter } from './record-batches.ts'
import type { SharedMemoryGcTrigger } from './shared-memory-gc.ts'
import { isIoThreadReadOp, type SharedTreeReader } from './shared-tree-reader.ts'
import { INPUT_ACK_INTERVAL_BYTES, ToMainRecordKind } from './thread-messages.ts'

/** The xid of watch events. */
const EVENT_XID = -1
/** The socket is paused while more input than this waits for the main thread. */
const UNREAD_BYTES_MAX = 2 * INPUT_ACK_INTERVAL_BYTES
/** Buffered replies are written to the socket once they exceed this size. */
const GATHERED_BYTES_MAX = 256 * 1024
/**
 * When the thread's connections together hold more bytes than this, the thread allocates only with the memory guard's approval.
 * It then forwards all reads, and pauses connections whose buffers have grown.
 */
const HELD_BYTES_MAX = 16 * 1024 * 1024

/** The length, xid and opcode of a request, which decide whether it is too long. */
const HEADER_BYTES = 12

/** The states of a connection in an I/O thread, in lifecycle order. */
const State = {
  OPEN: 0,
  /** The main thread has closed the connection. The remaining output is still sent, and input is discarded. */
  ENDING: 1,
  /** The socket is destroyed or closed. */
  CLOSED: 2,
} as const
type State = (typeof State)[keyof typeof State]

/** The state that all connections of a thread share. */
export interface IoConnectionDeps {
  readonly reads: SharedTreeReader
  /** The clock that all threads share, for leases. */
  readonly nowMs: () => number
  /** The clock of the request time budget. */
  readonly clock: Clock
  readonly timeBudget: RequestTimeBudget
  readonly buffers: OutputBufferPool
  /** The total bytes that this thread's connections hold, as reported to the main thread in `HOLDS` records. */
  readonly held: { bytes: number }
  readonly garbage: SharedMemoryGcTrigger
  readonly toMain: RecordBatchWriter
  /** Longest frame that the server accepts. */
  readonly frameLengthMax: number
  /** With `keeper.extensions`, the main thread decides whether a longer multiRead is allowed. */
  readonly hasKeeperExtensions?: boolean
  /** Called after records for the main thread have been added. */
  readonly changed: () => void
  /** Called when the connection has activity to report. */
  readonly active: (connection: IoConnection) => void
  readonly closed: (connection: IoConnection) => void
}

/** All connections share this cursor, because the thread handles one request at a time. */
const request = new RequestCursor()

export class IoConnection implements ConnectionHandler {
  readonly id: number
  private readonly socket: NetworkConnection
  private readonly deps: IoConnectionDeps
  private readonly input = new InputBuffer()
  private readonly output: IoThreadOutputBuffer
  readonly permit: IoThreadReadPermit = new IoThreadReadPermit()
  private state: State = State.OPEN
  private readonly readPause = new SocketPauseState()
  /** True while input is being handled. The output is flushed afterwards. */
  private isHandling = false
  /** A request used `EVENT_XID`. Its reply looks like a watch event, so the thread can no longer count the unanswered requests. */
  private hasLostCount = false
  /** The client has half-closed the connection. The main thread is told after the last request. */
  private isEndDue = false
  /** The input is not a valid frame, for example a four-letter word. From then on, all of it goes to the main thread. */
  private isRaw = false
  /** The main thread already has this many bytes of the first buffered frame. */
  private announcedBytes = 0
  private unansweredCount = 0
  private unreadBytes = 0
  /** The remaining length of a reply that the main thread has sent only in part. */
  private frameRest = 0
  private isConfirmationDue = false
  private reportedBytes = 0
  /** The number of growth reports (`HOLDS`) that the main thread has not acknowledged. */
  private unaccountedCount = 0
  /** The reads that this thread has answered but not yet reported. */
  private readonly reads = new ConnectionReadStats()
  /** The client has been active, and the main thread does not know it yet. */
  private isReportDue = false

  constructor(id: number, socket: NetworkConnection, deps: IoConnectionDeps) {
    this.id = id
    this.socket = socket
    this.deps = deps
    this.output = new IoThreadOutputBuffer(socket, deps.buffers)
    socket.handler = this
  }

  // --- from the client -------------------------------------------------------------------------

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    if (this.state !== State.OPEN) return
    const { input } = this
    if (input.size > 0) {
      input.append(bytes, 0, length)
      this.handleInput(length)
    } else {
      this.begin(length)
      const end = this.handleFrames(bytes, view, 0, length)
      if (end < length) input.append(bytes, end, length)
      this.finish()
    }
    // Buffered bytes keep the session alive too: pings behind unread replies, or a long request on a slow link.
    if (input.size > 0) this.recordActivity()
  }

  private recordActivity(): void {
    if (!this.isReportDue) this.deps.active(this)
    this.isReportDue = true
  }

  private handleInput(chunkBytes: number): void {
    const { input } = this
    this.begin(chunkBytes)
    input.start = this.handleFrames(input.bytes, input.view, input.start, input.limit)
    if (input.size === 0) input.release()
    this.finish()
  }

  private begin(chunkBytes: number): void {
    this.isHandling = true
    this.deps.timeBudget.begin(this, this.deps.clock.monotonicMs(), chunkBytes)
  }

  private get hasYielded(): boolean {
    return this.readPause.has(PauseReason.SHARE_USED)
  }

  private yieldThread(): void {
    this.readPause.add(PauseReason.SHARE_USED)
    this.deps.timeBudget.resumeLater(() => this.onTurn())
  }

  private onTurn(): void {
    this.readPause.remove(PauseReason.SHARE_USED)
    this.continueInput()
  }

  continueInput(): void {
    if (this.input.size > 0 && this.state !== State.CLOSED) this.handleInput(0)
    else this.settle()
  }

  private finish(): void {
    this.isHandling = false
    this.settle()
  }

  /** Returns the start of the first frame that was not handled, because it is incomplete or the connection must wait. */
  private handleFrames(bytes: Uint8Array, view: DataView, start: number, end: number): number {
    const isLeased = this.deps.nowMs() < this.permit.leaseEndMs
    let at = start
    // The frames from `forwardFrom` to `at` go to the main thread. They fit into one record, because all frames after a forwarded
    // frame are forwarded too.
    let forwardFrom = start + this.announcedBytes
    while (!this.isRaw && !this.output.isBlocked && !this.hasYielded && end - at >= 4) {
      const length = view.getInt32(at)
      const next = at + 4 + length
      const isTooLong =
        length > this.deps.frameLengthMax && !(this.deps.hasKeeperExtensions && mayBeKeeperMultiRead(view, at, end))
      // Check for other protocols too: with a very high `jute.maxbuffer`, their first bytes would pass as a frame length.
      this.isRaw = length < 0 || isTooLong || (!this.permit.isGiven && detectForeignProtocol(length) !== null)
      if (this.isRaw || next > end) break
      // Only connections with a read permit wait for the time budget. Others just forward frames, so a connect request never waits.
      if (this.deps.timeBudget.isTurnFull && this.permit.isGiven) {
        this.deps.timeBudget.enqueue(this, this.readPause)
        break
      }
      if (this.deps.timeBudget.isUsedUp()) {
        this.yieldThread()
        break
      }
      request.moveTo(bytes, view, at + 4, next)
      if (!request.readHeader()) this.unansweredCount++
      else if (isLeased && at === forwardFrom && this.isInTurn() && this.answer()) forwardFrom = next
      else this.expectReply()
      at = next
    }
    if (this.isRaw) at = end
    const forwardTo = Math.max(forwardFrom, at + this.bytesToAnnounce(view, at, end))
    this.announcedBytes = forwardTo - at
    if (forwardTo > forwardFrom) {
      this.unreadBytes += forwardTo - forwardFrom
      // Forwarded input already tells the main thread that the client is alive. A later report would only delay a dead client's expiry.
      this.isReportDue = this.reads.count > 0
      this.reportReads()
      this.send(ToMainRecordKind.INPUT, bytes, forwardFrom, forwardTo)
    }
    return at
  }

  /**
   * Returns how many header bytes of an incomplete frame to forward at once, so that the main thread can refuse an oversized frame early.
   * The limit depends on state that only the main thread knows: whether the server is serving, and whether the client has read the
   * ClickHouse Keeper feature flags.
   */
  private bytesToAnnounce(view: DataView, at: number, end: number): number {
    if (end - at < 4) return 0
    const length = view.getInt32(at)
    const mayBeRefused = length > this.deps.frameLengthMax || (length > NOT_SERVING_FRAME_LENGTH_MAX && !this.permit.isGiven)
    return mayBeRefused ? Math.min(end - at, HEADER_BYTES) : 0
  }

  private isInTurn(): boolean {
    return this.unansweredCount === 0 && this.frameRest === 0 && !this.hasLostCount
  }

  /** Answers the current request from the shared tree. Returns false if the main thread must answer it. */
  private answer(): boolean {
    if (!this.permit.isGiven || !isIoThreadReadOp(request.op)) return false
    const { reads, held, timeBudget } = this.deps
    if (held.bytes > HELD_BYTES_MAX) return false
    const out = this.output.buffer()
    if (!reads.answer(request, out, this.permit)) {
      if (reads.lacksGrant)
        this.send(ToMainRecordKind.REQUEST_GRANT, request.record.bytes, reads.pathStart, reads.pathStart + reads.pathLength)
      return false
    }
    this.recordActivity()
    this.reads.add(request, 4 + request.frameLength, reads.lastReplyBytes, reads.lastZxid)
    timeBudget.handled(request)
    if (out.position > GATHERED_BYTES_MAX) {
      this.output.flush()
      timeBudget.flushed()
    }
    return true
  }

  private expectReply(): void {
    if (request.xid === EVENT_XID) this.hasLostCount = true
    else this.unansweredCount++
  }

  /**
   * Reports the reads that this thread has answered. It is called before a request is forwarded, so that the statistics show the
   * right last operation. It is also called before closing, because the main thread ignores later reports.
   */
  reportReads(): void {
    if (this.isReportDue) this.send(ToMainRecordKind.READS, this.reads.take())
    this.isReportDue = false
  }

  private send(kind: number, bytes?: Uint8Array, start?: number, end?: number): void {
    this.deps.toMain.add(this.id, kind, bytes, start, end)
    this.deps.changed()
  }

  onEnd(): void {
    this.isEndDue = true
    this.settle()
  }

  onDrain(): void {
    this.output.drained()
    this.continueInput()
  }

  onClose(): void {
    this.state = State.CLOSED
    this.reportReads()
    this.deps.held.bytes -= this.reportedBytes
    this.input.drop()
    this.output.drop()
    this.deps.garbage.add(this.reportedBytes)
    this.send(ToMainRecordKind.CLOSED)
    this.deps.closed(this)
  }

  // --- from the main thread --------------------------------------------------------------------

  /** Sends the main thread's replies and events to the client. */
  deliver({ bytes, view }: ByteArea, start: number, end: number): void {
    if (this.state === State.CLOSED) return
    if (!this.isRaw) this.countReplies(view, start, end)
    this.output.buffer(end - start).writeBytes(bytes.subarray(start, end))
    this.settle()
  }

  private countReplies(view: DataView, start: number, end: number): void {
    let at = start + this.frameRest
    for (; at + 8 <= end; at += 4 + view.getInt32(at)) if (view.getInt32(at + 4) !== EVENT_XID) this.unansweredCount--
    this.frameRest = Math.max(at - end, 0)
  }

  /**
   * Handles a `CONFIRM`. The main thread sends no more output until this thread confirms that the socket has accepted all earlier
   * output.
   */
  confirmOutput(): void {
    this.isConfirmationDue = true
    this.settle()
  }

  accounted(): void {
    this.unaccountedCount--
    this.updatePause()
  }

  inputRead(): void {
    this.unreadBytes -= INPUT_ACK_INTERVAL_BYTES
    this.updatePause()
  }

  pause(isPaused: boolean): void {
    this.readPause.set(PauseReason.PAUSED_BY_MAIN, isPaused)
    this.updatePause()
  }

  end(): void {
    this.permit.revoke()
    if (this.state === State.OPEN) this.state = State.ENDING
    this.settle()
  }

  destroy(): void {
    this.state = State.CLOSED
    this.permit.revoke()
    this.socket.destroy()
  }

  // --- both ways -------------------------------------------------------------------------------

  /** Flushes the output, and performs the actions that waited for the socket to accept all of it. */
  private settle(): void {
    if (this.state === State.CLOSED || this.isHandling) return
    this.output.flush()
    if (!this.output.isBlocked) {
      if (this.isConfirmationDue) this.send(ToMainRecordKind.TAKEN)
      this.isConfirmationDue = false
      if (this.isEndDue && !this.hasYielded && !this.readPause.isQueued) this.reportEnd()
      if (this.state === State.ENDING) this.socket.end()
    }
    this.reportHeld()
    this.updatePause()
  }

  private reportHeld(): void {
    const heldBytes = this.input.bytes.length + this.output.heldBytes
    const bytes = heldBytes < TRACKED_BUFFER_BYTES_MIN ? 0 : heldBytes
    if (bytes === this.reportedBytes || this.state === State.CLOSED) return
    this.deps.held.bytes += bytes - this.reportedBytes
    if (bytes > this.reportedBytes) this.unaccountedCount++
    this.reportedBytes = bytes
    const record = new DataView(new ArrayBuffer(8))
    record.setFloat64(0, bytes)
    this.send(ToMainRecordKind.HOLDS, new Uint8Array(record.buffer))
  }

  private reportEnd(): void {
    this.isEndDue = false
    this.reportReads()
    this.send(ToMainRecordKind.ENDED)
  }

  private updatePause(): void {
    const { readPause, socket, state } = this
    readPause.set(PauseReason.REPLIES_UNREAD, this.output.isBlocked)
    readPause.set(PauseReason.INPUT_UNREAD, this.unreadBytes > UNREAD_BYTES_MAX)
    const isUnapproved = this.unaccountedCount > 0 && this.deps.held.bytes > HELD_BYTES_MAX
    // A stalled main thread must not delay a slow reader's pings, so a little input needs no approval.
    const isExempt = this.output.isBlocked && this.input.size < READ_AHEAD_BYTES
    readPause.set(PauseReason.MEMORY_UNAPPROVED, isUnapproved && !isExempt)
    if (state === State.OPEN) readPause.apply(socket, this.input, this.deps.frameLengthMax)
    else if (state === State.ENDING) readPause.release(socket)
  }
}
