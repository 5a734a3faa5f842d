// One end of the connection between a learner and its leader. It splits the incoming bytes into packets, and sends packets in as
// few writes as possible.
//
// The link's owner, its `QuorumLinkHandler`, reads packets in place in the socket's chunk. Only an incomplete packet is copied. Outgoing
// packets are sent at the end of the turn, or of the incoming chunk that caused them. While a snapshot is being streamed, later
// packets wait.
//
// The output buffer is limited. If the remote side reads too slowly, the link closes. That server then reconnects and gets the
// missing transactions from the log.

import type { CommittedWindow } from '@tskeeper/core'
import { addressText, NO_BYTES, NO_VIEW } from '@tskeeper/protocol/basics'
import { ByteWriter, DecodeError, QuorumPacketSpan } from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection } from '../../runtime/network.ts'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'
import type { LinkPacketCounters, LinkQueueMetrics } from './link-metrics.ts'

/** The owner of a link, which receives its events. */
export interface QuorumLinkHandler {
  /**
   * Delivers a complete packet, described by `packet`; its bytes are valid only during the call. The handler may call `hold`, `readRaw` or
   * `close` on the link.
   */
  linkPacket(link: QuorumLink, packet: QuorumPacketSpan, bytes: Uint8Array, view: DataView): void
  /** Called after all complete packets of a chunk have been delivered. */
  linkChunkDone(link: QuorumLink): void
  /**
   * Delivers raw bytes after `readRaw`. Returns the number of bytes up to the end of the raw data, or -1 if the raw data
   * continues in a later chunk.
   */
  linkRaw(link: QuorumLink, bytes: Uint8Array, start: number, end: number): number
  /** The connection has ended. Not called if this side closed it. */
  linkClosed(link: QuorumLink, reason: string): void
}

export type PacketFilter = (packet: QuorumPacketSpan, view: DataView) => boolean

/** Writes the next chunk of a stream, which may be empty. Returns true for the last chunk. */
export type ChunkProducer = (out: ByteWriter) => boolean

/** The size of the largest buffer that is kept for reuse. */
const RETAINED_BYTES_MAX = 4 * 1024 * 1024
const OUTPUT_BYTES_MIN = 16 * 1024
/**
 * The most bytes that may wait to be sent. This holds several seconds of writes at full speed, and several packets of the largest
 * size unless jute.maxbuffer is very high.
 */
const WAITING_BYTES_MAX = 128 * 1024 * 1024
/** The limit on committed transactions buffered for a learner, as a multiple of `CommittedWindow.limitBytes`. */
const WAITING_WINDOWS_MAX = 2
const INPUT_BYTES_MIN = 4096
/** The delay before a stream that returned no data is polled again. */
const EMPTY_CHUNK_MS = 1
/**
 * The largest packet data that is accepted after a link's first packet. Members may have different limits, so a leader may have
 * logged transactions above this server's own limit, and a learner that refused them could never follow. The leader answers
 * oversized requests with an error.
 */
export const MEMBER_PACKET_LENGTH_MAX: number = 1024 * 1024 * 1024

export class QuorumLink implements ConnectionHandler {
  readonly connection: NetworkConnection
  /** The link's owner writes packets here. The next `flush` sends them. */
  out: ByteWriter = new ByteWriter(OUTPUT_BYTES_MIN)
  isOpen = true
  isThrottled = false
  /** The id of the learner at the other end, once it has introduced itself to a leader. */
  learnerId: number | null = null
  /** Counts the packets of an observer; null for all other links. */
  traffic: LinkPacketCounters | null = null
  /** Null unless the waiting time of outgoing packets is measured. */
  queue: LinkQueueMetrics | null = null
  /** Set on a link to a learner. The window's size limit bounds the output backlog, so that the backlog fits into memory. */
  window: CommittedWindow | null = null
  private readonly host: QuorumLinkHandler
  private readonly timers: Timers
  private lengthMax: number
  /** The output backlog, in bytes, that is allowed however small the committed window is. */
  private readonly waitingBytesMin: number
  /** The peak size of the uncommitted proposals while this link had a backlog. */
  private burstBytes = 0
  private readonly span = new QuorumPacketSpan()
  /** The buffer of the last write, which the connection uses until it has drained. */
  private sent: ByteWriter | null = null
  private spare: ByteWriter | null = new ByteWriter(OUTPUT_BYTES_MIN)
  /** The stream that must be sent before `out`. `streamed` buffers its current chunk. */
  private pump: ChunkProducer | null = null
  private onStreamAbort: (() => void) | null = null
  private streamed: ByteWriter | null = null
  private chunksPerTurn = 1
  private chunkTimer: TimerHandle | null = null
  private readonly waitingBytesMax: number
  /** True once the link's owner has closed it or has been told that it is closed. */
  private isOver = false
  private isFlushScheduled = false
  private isRaw = false
  private isHeld = false
  /** See `holdAtFirstExcept`. */
  private mayPass: PacketFilter | null = null
  private isPaused = false
  /** The beginning of an incomplete packet, or the bytes that arrived while the link is held: `input[inputStart, inputEnd)`. */
  private input: Uint8Array = NO_BYTES
  private inputView: DataView = NO_VIEW
  private inputStart = 0
  private inputEnd = 0
  /** The minimum length of the incomplete packet, as far as it is known. */
  private wanted = 0
  private isInDelivery = false
  private readonly flushSoon = (): void => {
    this.isFlushScheduled = false
    this.flush()
  }

  /** `lengthMax` limits the data of the first incoming packet, and `waitingBytesMax` limits the output buffer. */
  constructor(
    connection: NetworkConnection,
    host: QuorumLinkHandler,
    timers: Timers,
    lengthMax: number,
    waitingBytesMax: number = Math.max(WAITING_BYTES_MAX, 2 * lengthMax),
  ) {
    this.connection = connection
    this.host = host
    this.timers = timers
    this.lengthMax = lengthMax
    this.waitingBytesMin = 2 * lengthMax
    this.waitingBytesMax = waitingBytesMax
    connection.handler = this
  }

  /** "/127.0.0.1:41680", for logs. */
  get name(): string {
    const { remoteAddress, remotePort } = this.connection
    return `/${addressText({ host: remoteAddress, port: remotePort })}`
  }

  // --- input -----------------------------------------------------------------------------------

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    if (!this.isOpen) return
    if (this.isHeld) {
      this.keep(bytes, 0, length)
      return
    }
    const start = this.completeBuffered(bytes, length)
    const end = this.deliver(bytes, view, start, length)
    if (end < length && this.isOpen) this.keep(bytes, end, length)
    this.chunkDone()
  }

  /**
   * Completes a packet that began in an earlier chunk. Only its bytes are copied; the handler reads the following packets directly in the
   * chunk. Returns how many bytes of the chunk it has used.
   */
  private completeBuffered(bytes: Uint8Array, length: number): number {
    let at = 0
    while (this.inputEnd > this.inputStart && at < length && this.isOpen && !this.isHeld) {
      const taken = Math.min(this.wanted - (this.inputEnd - this.inputStart), length - at)
      this.keep(bytes, at, at + taken)
      at += taken
      this.inputStart = this.deliver(this.input, this.inputView, this.inputStart, this.inputEnd)
      if (this.inputStart >= this.inputEnd) this.dropInput()
    }
    return at
  }

  /** Stops delivering packets until `release`. */
  hold(): void {
    this.isHeld = true
    this.updatePause()
  }

  /** Stops or resumes reading from the socket. Packets that have arrived are still delivered. */
  throttle(isThrottled: boolean): void {
    this.isThrottled = isThrottled
    this.updatePause()
  }

  private updatePause(): void {
    if (!this.isOpen || this.isPaused === (this.isHeld || this.isThrottled)) return
    this.isPaused = !this.isPaused
    if (this.isPaused) this.connection.pause()
    else this.connection.resume()
  }

  /** Delivers packets until one fails `mayPass`, and pauses before that packet. `release` resumes delivery and removes the filter. */
  holdAtFirstExcept(mayPass: PacketFilter): void {
    this.mayPass = mayPass
  }

  release(): void {
    if (!this.isHeld && this.mayPass === null) return
    this.isHeld = false
    this.mayPass = null
    // If called from within `deliver`, that loop continues by itself.
    if (!this.isInDelivery) this.deliverBuffered()
    this.updatePause()
  }

  /** Delivers the following bytes to `linkRaw` instead of parsing them as packets, until `linkRaw` reports their end. */
  readRaw(): void {
    this.isRaw = true
  }

  private deliverBuffered(): void {
    const end = this.deliver(this.input, this.inputView, this.inputStart, this.inputEnd)
    this.inputStart = end
    if (this.inputStart >= this.inputEnd) this.dropInput()
    this.chunkDone()
  }

  private chunkDone(): void {
    if (this.isOpen) this.host.linkChunkDone(this)
    if (this.isOpen) this.flush()
  }

  /** Passes complete packets to the handler, and returns the offset of the first unconsumed byte. */
  private deliver(bytes: Uint8Array, view: DataView, start: number, end: number): number {
    let at = start
    this.isInDelivery = true
    try {
      while (at < end && this.isOpen && !this.isHeld) {
        const next = this.isRaw ? this.deliverRaw(bytes, at, end) : this.deliverPacket(bytes, view, at, end)
        if (next < 0) break
        at = next
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.fail(`it sent malformed data: ${error.message}`)
      at = end
    }
    this.isInDelivery = false
    return this.isOpen ? at : end
  }

  private deliverRaw(bytes: Uint8Array, start: number, end: number): number {
    const used = this.host.linkRaw(this, bytes, start, end)
    if (used < 0) return end
    this.isRaw = false
    return start + used
  }

  private deliverPacket(bytes: Uint8Array, view: DataView, start: number, end: number): number {
    const { span } = this
    this.wanted = span.scan(view, start, end, this.lengthMax)
    if (this.wanted > 0) return -1
    if (this.mayPass?.(span, view) === false) {
      this.hold()
      return -1
    }
    const next = span.end
    this.traffic?.received(span.type)
    this.host.linkPacket(this, span, bytes, view)
    this.lengthMax = MEMBER_PACKET_LENGTH_MAX
    return next
  }

  private keep(bytes: Uint8Array, start: number, end: number): void {
    const length = end - start
    if (this.inputEnd + length > this.input.length) this.growInput(length)
    this.input.set(bytes.subarray(start, end), this.inputEnd)
    this.inputEnd += length
  }

  private growInput(length: number): void {
    const used = this.inputEnd - this.inputStart
    if (used + length <= this.input.length) {
      this.input.copyWithin(0, this.inputStart, this.inputEnd)
      this.inputStart = 0
      this.inputEnd = used
      return
    }
    let capacity = Math.max(this.input.length, INPUT_BYTES_MIN)
    while (capacity < used + length) capacity *= 2
    const input = new Uint8Array(capacity)
    input.set(this.input.subarray(this.inputStart, this.inputEnd))
    this.input = input
    this.inputView = new DataView(input.buffer)
    this.inputStart = 0
    this.inputEnd = used
  }

  private dropInput(): void {
    this.inputStart = 0
    this.inputEnd = 0
    if (this.input.length <= RETAINED_BYTES_MAX) return
    this.input = NO_BYTES
    this.inputView = NO_VIEW
  }

  // --- output ----------------------------------------------------------------------------------

  /** Sends the written packets at the end of the turn. */
  flushLater(): void {
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    this.timers.soon(this.flushSoon)
  }

  /**
   * Streams the chunks from `pump` after the packets written so far, and before all later ones. Calls `onAbort` if the link closes
   * before the end.
   */
  stream(pump: ChunkProducer, onAbort: () => void, chunksPerTurn = 1): void {
    if (!this.isOpen) {
      onAbort()
      return
    }
    this.traffic?.sent(this.out)
    this.pump = pump
    this.chunksPerTurn = chunksPerTurn
    this.onStreamAbort = onAbort
    this.streamed = this.out
    this.out = this.spare ?? new ByteWriter(OUTPUT_BYTES_MIN)
    this.spare = null
    this.flushLater()
  }

  /** Writes the packets to the socket now, unless it still buffers an earlier write. */
  flush(): void {
    if (!this.isOpen) return
    if (this.sent !== null || this.streamed !== null) {
      this.queue?.held()
      if (this.isOverfull()) this.overflow()
      else if (this.streamed !== null && this.sent === null) this.flushStream(this.streamed)
      return
    }
    const { out } = this
    if (out.position === 0) return
    this.out = this.spare ?? new ByteWriter(OUTPUT_BYTES_MIN)
    this.spare = null
    this.traffic?.sent(out)
    this.queue?.left()
    this.give(out)
  }

  private isOverfull(): boolean {
    const { out, window } = this
    if (out.position > this.waitingBytesMax) return true
    if (window === null) return false
    const excessBytes = out.position - Math.max(this.waitingBytesMin, WAITING_WINDOWS_MAX * window.limitBytes)
    if (excessBytes <= this.burstBytes) return false
    // Allow extra backlog for uncommitted proposals: the quorum may need this learner, and even a healthy one can lag by a whole burst.
    this.burstBytes = Math.max(this.burstBytes, window.countProposedBytes())
    return excessBytes > 2 * this.burstBytes
  }

  /** Sends only `chunksPerTurn`, so that other links and clients are served in between. */
  private flushStream(streamed: ByteWriter, chunksLeft: number = this.chunksPerTurn): void {
    const isLast = this.pump === null || this.pump(streamed)
    if (isLast) {
      this.pump = null
      this.onStreamAbort = null
      this.streamed = null
    }
    const isEmpty = streamed.position === 0
    if (!isEmpty) this.give(streamed)
    if (isEmpty && !isLast) this.awaitChunk()
    else if (this.sent === null && this.pump !== null && chunksLeft > 1) this.flushStream(streamed, chunksLeft - 1)
    else if (this.sent === null) this.flushLater()
  }

  private awaitChunk(): void {
    this.chunkTimer?.cancel()
    this.chunkTimer = this.timers.after(EMPTY_CHUNK_MS, () => this.flush())
  }

  private give(out: ByteWriter): void {
    if (this.connection.write(out.bytes, out.position)) this.recycle(out)
    else this.sent = out
  }

  private recycle(out: ByteWriter): void {
    out.reset()
    // A stream keeps its buffer. A new one for each chunk would cause a full garbage collection every few hundred chunks.
    if (out !== this.streamed && out.bytes.length <= RETAINED_BYTES_MAX) this.spare = out
  }

  onDrain(): void {
    if (this.sent !== null) this.recycle(this.sent)
    this.sent = null
    this.flush()
  }

  /** Closes the link now, but notifies the handler in a later event loop turn, because the handler is still writing packets. */
  private overflow(): void {
    const reason = `it reads too slowly: more than ${this.out.position} bytes are waiting to be sent to it`
    this.shut()
    this.timers.soon(() => this.notifyClosed(reason))
  }

  // --- closing ---------------------------------------------------------------------------------

  onEnd(): void {
    this.fail('the other side closed the connection')
  }

  onClose(error: Error | null): void {
    this.fail(error === null ? 'the connection is gone' : `the connection broke: ${error.message}`)
  }

  private fail(reason: string): void {
    if (!this.isOpen) return
    this.shut()
    this.notifyClosed(reason)
  }

  private notifyClosed(reason: string): void {
    if (this.isOver) return
    this.isOver = true
    this.host.linkClosed(this, reason)
  }

  /** Closes at once, without notifying the handler. */
  close(): void {
    this.isOver = true
    this.shut()
  }

  private shut(): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.out = new ByteWriter(OUTPUT_BYTES_MIN)
    this.pump = null
    this.chunkTimer?.cancel()
    this.onStreamAbort?.()
    this.onStreamAbort = null
    this.connection.destroy()
  }
}
