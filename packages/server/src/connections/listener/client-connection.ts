// The state of one client's connection: its session and identities, the requests that wait, and the unsent replies. The
// connection passes the events of its socket to a `ConnectionService`, which handles the requests.
//
// The service handles requests in place, in the chunk from the socket. A request that has to wait is copied: `input` keeps bytes that the
// service has not handled, `queue` keeps reads behind an unfinished write. `SocketPauseState` bounds `input`, so a slow client costs
// `READ_AHEAD_BYTES`, one chunk, one frame and one buffer of replies.

import type { Identity, Session, Watcher } from '@tskeeper/core'
import { addressText } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection, ServedReads } from '../../runtime/network.ts'
import { type MemoryHolder, type RequestMemory, TRACKED_BUFFER_BYTES_MIN } from '../../runtime/process-memory.ts'
import type { Clock } from '../../runtime/runtime.ts'
import { ClientOutput, OutputSlot } from './client-output.ts'
import type { ConnectionList } from './connection-list.ts'
import { ConnectionStatistics } from './connection-statistics.ts'
import { InputBuffer } from './input-buffer.ts'
import type { ReplyFlusher } from './reply-flusher.ts'
import { RequestQueue } from './request-queue.ts'
import { type OutputPauseReason, PauseReason, SocketPauseState } from './socket-pause-state.ts'

/** The states of a client connection, in lifecycle order. */
export const ConnectionState = {
  /** No request has arrived yet. */
  FRESH: 0,
  /** The connect request is being served. */
  CONNECTING: 1,
  /** Requests are served. */
  OPEN: 2,
  /** The server accepts no more requests, and still sends the replies that it has written. */
  CLOSING: 3,
  CLOSED: 4,
} as const
export type ConnectionState = (typeof ConnectionState)[keyof typeof ConnectionState]

/** Handles the requests of connections. A connection reports its socket's events and its completed writes to it. */
export interface ConnectionService {
  /** Shared by all connections of the service. */
  readonly flusher: ReplyFlusher
  /** A transaction is being applied in steps. */
  readonly isInLongTransaction: boolean
  /** The socket has delivered `bytes[0, length)`, which are valid during the call only. */
  received(connection: ClientConnection, bytes: Uint8Array, view: DataView, length: number): void
  /** An I/O thread has answered reads of the connection. */
  recordThreadReads(connection: ClientConnection, reads: ServedReads): void
  /** The client has closed its sending side, and may still wait for replies. */
  inputEnded(connection: ClientConnection): void
  /** Resumes handling the connection's buffered requests if they no longer have to wait. */
  continueInput(connection: ClientConnection): void
  /** A write of this connection has been applied, and its reply is in `replies()`. */
  writeAnswered(connection: ClientConnection): void
  /** The connection's output is blocked, for example because the client is not reading. */
  blocked(connection: ClientConnection): void
  /** The connection's output is no longer blocked. */
  drained(connection: ClientConnection): void
  /** Ends the connection if its client has received all replies. */
  endIfDone(connection: ClientConnection): void
  /** Closes the connection of a client that has violated the protocol or a limit. */
  refuse(connection: ClientConnection, reason: string): void
  /**
   * The server has begun to close the connection. `closed` follows when the replies are sent and the client has closed its side.
   */
  ending(connection: ClientConnection): void
  closed(connection: ClientConnection): void
  /** Whether the client may read nodes with this ACL. */
  mayRead(connection: ClientConnection, aclId: number): boolean
}

export class ClientConnection implements ConnectionHandler, Watcher, MemoryHolder {
  readonly socket: NetworkConnection
  readonly statistics: ConnectionStatistics
  readonly memory: RequestMemory
  private readonly service: ConnectionService
  private readonly clock: Clock
  /** Called if the client closes its side while the server owes it a response. */
  private readonly onLeft: ((connection: ClientConnection) => void) | undefined
  state: ConnectionState = ConnectionState.FRESH
  session: Session<ClientConnection> | null = null
  /** The zxid at which the leader logged that this connection has resumed its session; 0 if there is no such record. */
  localResumptionZxid = 0
  /** The zxid of the session's latest resumption since the connect request. If above `localResumptionZxid`, the session has moved. */
  lastResumptionZxid = 0
  /** The client has sent closeSession. */
  isCloseRequested = false
  /** See `WaitingConnection`. */
  canRecoverWrites = false
  /** Set until the connection counts against the limits. Returns false if it exceeds them, and is closed. */
  admit: ((connection: ClientConnection) => boolean) | null = null
  /** Whether the connect request had the optional read-only byte. The response must then have it too. */
  hasReadOnlyByte = false
  /** Whether the server has announced Keeper's extensions to this client; null unless the client has asked for them. */
  hasKeeperFlags: boolean | null = null
  /** The monotonic time of the client's latest activity. */
  lastHeardMs: number
  /** The monotonic time at which `WaitingSessionKeepalive` last found the client waiting. */
  lastWaitMs: number = Number.NEGATIVE_INFINITY
  /** The client's identities. The array is replaced but never modified, because pending requests may refer to it. */
  identities: readonly Identity[]
  lastEventSerial = 0
  watchBytes = 0
  /** The sizes last reported to the memory guard; 0 while they are small. */
  private reportedBufferBytes = 0
  private reportedWatchBytes = 0
  /** Events that wait in the queue of `WatchEventFanOut`. They precede all other output. */
  sharedEvents: Uint8Array | null = null

  /** Unhandled input: an incomplete frame, or complete frames that must wait. */
  readonly input: InputBuffer = new InputBuffer()
  /** The service is handling the frames in `input`, and removes them only afterwards. */
  isHandlingInput = false
  /** The reasons for which the socket is paused. */
  readonly pause: SocketPauseState = new SocketPauseState()
  /** Writes that wait for the disk and reads that wait for them. */
  readonly queue: RequestQueue = new RequestQueue()
  /** The number of pings in `queue` and `input` that `answerPingsEarly` has answered. */
  earlyPingCount = 0
  private readonly output: ClientOutput
  /** The I/O thread must answer no reads. True from `block` until all output has been passed to the socket. */
  private areReadsHeld = false

  /** The monotonic time since which requests have been waiting in `input`; -1 if none are. */
  waitingSinceMs = -1
  /** The monotonic time at which the server decided to close the connection; -1 before that. */
  closingSinceMs = -1
  /** The connection closes at the client's request, so it does not count as dropped. */
  isClosedByClient = false
  /** The client has half-closed the connection. */
  hasClientLeft = false
  /** The connection closes once all pending replies have been sent. */
  endsWhenDone = false
  /** The links of `ConnectionList`. Only that class changes them. */
  list: ConnectionList<ClientConnection> | null = null
  previousInList: ClientConnection | null = null
  nextInList: ClientConnection | null = null

  constructor(
    service: ConnectionService,
    socket: NetworkConnection,
    identities: readonly Identity[],
    clock: Clock,
    memory: RequestMemory,
    onLeft?: (connection: ClientConnection) => void,
  ) {
    this.onLeft = onLeft
    this.service = service
    this.memory = memory
    this.socket = socket
    this.identities = identities
    this.clock = clock
    this.statistics = new ConnectionStatistics(clock.nowMs())
    this.output = new ClientOutput(service.flusher, socket, this.statistics)
    this.lastHeardMs = clock.monotonicMs()
    socket.handler = this
  }

  get isOpen(): boolean {
    return this.state < ConnectionState.CLOSING
  }

  /** The client is waiting for a response, or for its requests to be read, and the delay is the server's fault. */
  get isWaitingForServer(): boolean {
    const { pause } = this
    if (!this.isOpen || this.hasClientLeft) return false
    // A client with unread replies must keep pinging, so it counts as waiting only if the server has stopped reading its input.
    if (pause.has(PauseReason.REPLIES_UNREAD)) return pause.blocksInput
    return this.state === ConnectionState.CONNECTING || this.queue.size > 0 || pause.isPaused || pause.isQueued || this.isBlocked
  }

  /** The monotonic time from which the client counts as silent. */
  get silentFromMs(): number {
    return Math.max(this.lastHeardMs, this.lastWaitMs)
  }

  /**
   * The number that `cons` shows in brackets, as on Apache's server: 1 if the socket is being read, plus 4 if output is blocked.
   */
  get interestOps(): number {
    return (this.pause.isPaused ? 0 : 1) + (this.isBlocked ? 4 : 0)
  }

  /** The client's name in logs and four-letter words, such as "/127.0.0.1:41680". */
  get name(): string {
    const { remoteAddress, remotePort } = this.socket
    return `/${addressText({ host: remoteAddress, port: remotePort })}`
  }

  // --- input -----------------------------------------------------------------------------------

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    if (this.admit !== null && !this.admit(this)) return
    this.service.received(this, bytes, view, length)
    this.checkMemory()
  }

  onHeld(): void {
    this.checkMemory()
  }

  onReads(reads: ServedReads): void {
    this.service.recordThreadReads(this, reads)
  }

  onEnd(): void {
    this.hasClientLeft = true
    this.endsWhenDone = true
    this.service.inputEnded(this)
    if (this.isOpen && this.state !== ConnectionState.FRESH) this.onLeft?.(this)
  }

  /** Handles the requests in `input` if they no longer have to wait. */
  continueInput(): void {
    this.service.continueInput(this)
    this.checkMemory()
  }

  /** Discards the unhandled input. */
  dropInput(): void {
    this.pause.remove(PauseReason.WRITE_WAITS)
    this.input.drop()
  }

  /**
   * Changes the client's identities. Queued reads keep the ones they arrived with. The new list must include all old identities,
   * because the I/O thread caches the read permissions that it was granted.
   */
  replaceIdentities(identities: readonly Identity[]): void {
    this.queue.keepIdentities(this.identities)
    this.identities = identities
  }

  /** A write of this connection is applied, and its reply has been written to `replies()`. */
  writeAnswered(): void {
    this.service.writeAnswered(this)
    this.checkMemory()
  }

  // --- output ----------------------------------------------------------------------------------

  /** Replies cannot be sent, because of the client (`REPLIES_UNREAD`) or because of the server (`SLOT_OPEN`). */
  get isBlocked(): boolean {
    return this.pause.blocksOutput
  }

  /** More than `bytes` bytes of replies wait for the next flush. */
  hasGathered(bytes: number): boolean {
    const { gathered } = this.output
    return gathered !== null && gathered.position > bytes
  }

  /** The length of the output that has not been passed to the socket, without the contents of slots. */
  get unsentBytes(): number {
    return this.output.unsentBytes
  }

  /** All output has been sent. */
  get isAllSent(): boolean {
    return this.output.isEmpty && this.sharedEvents === null
  }

  /** The buffer to which replies are appended. `ReplyFlusher` sends it. */
  replies(): ByteWriter {
    const { gathered } = this.output
    if (gathered !== null) return gathered
    const { sharedEvents } = this
    this.sharedEvents = null
    // Register with the flusher before taking a buffer, because `add` may flush earlier registrations, including this connection's.
    this.service.flusher.add(this)
    const out = this.output.begin()
    if (sharedEvents !== null) out.writeBytes(sharedEvents)
    return out
  }

  /** Writes the buffered replies to the socket, unless the connection is blocked. */
  flush(): void {
    const { output } = this
    // Check the memory before sending too, because sending to an I/O thread makes a copy of the output.
    this.checkMemory()
    if (output.gathered === null || this.isBlocked) return
    if (this.state === ConnectionState.CLOSED) {
      output.drop()
      return
    }
    if (output.send(output.gathered)) this.releaseReads()
    else this.block(PauseReason.REPLIES_UNREAD)
    this.checkMemory()
    if (this.endsWhenDone) this.service.endIfDone(this)
  }

  /**
   * Holds back all further output, including events. The I/O thread must not answer reads or pings meanwhile: its reply could
   * reveal a change, or the change's zxid, before the client has received the event.
   */
  private block(reason: OutputPauseReason): void {
    if (!this.areReadsHeld) this.socket.holdReads?.(true)
    this.areReadsHeld = true
    this.pause.setOutputReason(reason)
    this.service.blocked(this)
  }

  private releaseReads(): void {
    if (!this.areReadsHeld || !this.output.isEmpty) return
    this.areReadsHeld = false
    this.socket.holdReads?.(false)
  }

  onDrain(): void {
    if (!this.isBlocked) return
    this.output.taken()
    this.continueOutput()
  }

  /** Reserves a slot at the end of the output. The connection is blocked until the slot has been closed and sent. */
  reserveSlot(): OutputSlot {
    const slot = new OutputSlot(this)
    if (!this.isOpen) return slot
    if (this.sharedEvents !== null) this.replies()
    this.output.keep(slot)
    if (!this.isBlocked) this.block(PauseReason.SLOT_OPEN)
    this.sendAhead()
    return slot
  }

  /** Whether a chunk that is added to this slot could be sent at once. */
  waitsOnlyFor(slot: OutputSlot): boolean {
    return this.output.waitsOnlyFor(slot)
  }

  /** For a blocked connection: sends the queued output. Returns true if all has been sent, and else records what it waits for. */
  private sendAhead(): boolean {
    const { output, pause } = this
    if (output.sendAhead()) return true
    pause.setOutputReason(output.isHeldBySocket ? PauseReason.REPLIES_UNREAD : PauseReason.SLOT_OPEN)
    return false
  }

  continueOutput(): void {
    if (!this.isBlocked) return
    if (!this.sendAhead()) {
      // The output may now wait for the client instead of the server, which allows more input.
      if (this.pause.isPaused) this.service.continueInput(this)
      return
    }
    this.pause.setOutputReason(0)
    // Reports the freed memory first, so that the next replies count as new growth.
    this.checkMemory()
    this.service.drained(this)
    this.checkMemory()
    this.releaseReads()
    if (this.endsWhenDone) this.service.endIfDone(this)
  }

  notify(frame: Uint8Array, length: number, audience: number): void {
    if (!this.isOpen) return
    const { flusher } = this.service
    const isShared = this.output.isEmpty && flusher.sharedEvent?.add(this, frame, length, audience) === true
    if (!isShared && !this.writeEvent(frame, length)) return
    this.statistics.sent++
    flusher.countEvent(length)
  }

  /** Returns false, and closes the connection, if too many events wait for the client. */
  private writeEvent(frame: Uint8Array, length: number): boolean {
    const { output } = this
    if (this.isBlocked) output.extendBacklog(length)
    if (this.service.isInLongTransaction) output.allowBurst(length)
    if (!output.addEvent(this.replies(), frame, length)) {
      this.service.refuse(this, EVENTS_UNREAD)
      return false
    }
    if (this.isBlocked && !output.oweEvent(length)) this.service.refuse(this, EVENTS_UNREAD)
    return true
  }

  /**
   * Called after the fan-out has written the shared events. Bytes that the socket did not accept move to the connection's own
   * buffer.
   */
  sharedEventsOffered(): void {
    if (this.sharedEvents !== null) {
      this.replies()
      this.flush()
    } else if (this.endsWhenDone) this.service.endIfDone(this)
  }

  mayRead(aclId: number): boolean {
    return this.service.mayRead(this, aclId)
  }

  // --- memory ----------------------------------------------------------------------------------

  bufferBytes(counted: Set<object> | null): number {
    return this.input.bytes.length + this.queue.capacity + this.output.bufferBytes(counted) + (this.socket.heldBytes ?? 0)
  }

  /** Reports changed buffer and watch sizes to the memory guard, which may close connections. False if the buffers do not fit. */
  account(): boolean {
    if (!this.isOpen) return true
    const bufferBytes = significant(this.bufferBytes(null))
    const watchBytes = significant(this.watchBytes)
    const addedBufferBytes = bufferBytes - this.reportedBufferBytes
    const addedWatchBytes = watchBytes - this.reportedWatchBytes
    if (addedBufferBytes === 0 && addedWatchBytes === 0) return true
    this.reportedBufferBytes = bufferBytes
    this.reportedWatchBytes = watchBytes
    if (bufferBytes + watchBytes === 0) this.memory.release(this)
    if (addedWatchBytes > 0) this.memory.holdWatches(this, addedWatchBytes)
    return addedBufferBytes <= 0 || !this.isOpen || this.memory.holdBuffers(this, addedBufferBytes)
  }

  private checkMemory(): void {
    if (!this.account()) this.refuse(`the server has no memory for its replies and requests: ${this.memory.shortage}`)
  }

  // --- closing ---------------------------------------------------------------------------------

  /** Stops accepting requests, and closes the connection after the output that the socket already has. */
  end(): void {
    if (!this.isOpen) return
    if (this.sharedEvents !== null) this.replies()
    this.flush()
    this.state = ConnectionState.CLOSING
    this.closingSinceMs = this.clock.monotonicMs()
    this.service.ending(this)
    // The socket still sends the buffer that it already has. Any later output consists of events, which a closing connection does
    // not need.
    this.output.drop()
    this.socket.end()
    this.dropInput()
    this.pause.release(this.socket)
  }

  /** Like `end`, but waits until the client has received all replies. */
  endAfterQueue(): void {
    this.endsWhenDone = true
    this.flush()
  }

  /** Closes the connection because the client has violated the protocol or a limit. */
  refuse(reason: string): void {
    this.service.refuse(this, reason)
  }

  /** Closes at once. */
  destroy(): void {
    if (this.state === ConnectionState.CLOSED) return
    this.state = ConnectionState.CLOSING
    this.sharedEvents = null
    this.output.close()
    this.dropInput()
    this.memory.release(this)
    if (this.closingSinceMs < 0) this.closingSinceMs = this.clock.monotonicMs()
    this.socket.destroy()
  }

  onClose(): void {
    if (this.state === ConnectionState.CLOSED) return
    this.state = ConnectionState.CLOSED
    this.sharedEvents = null
    this.service.closed(this)
    this.dropInput()
    this.output.close()
    this.memory.release(this)
    this.pause.setOutputReason(0)
  }
}

function significant(bytes: number): number {
  return bytes < TRACKED_BUFFER_BYTES_MIN ? 0 : bytes
}

const EVENTS_UNREAD = 'it does not read the events that it asked for'
