import { type ByteArea, byteAreaOf } from '@tskeeper/core'
import { ByteWriter } from '@tskeeper/protocol/server'
import {
  type ConnectionEncryption,
  type ConnectionHandler,
  type NetworkConnection,
  noopConnectionHandler,
} from '../../runtime/network.ts'
import type { Timers } from '../../runtime/runtime.ts'
import { ConnectionReadStats } from './connection-read-stats.ts'
import type { RecordBatchWriter } from './record-batches.ts'
import {
  type ConnectionOpenedPayload,
  INPUT_ACK_INTERVAL_BYTES,
  ToMainRecordKind,
  ToThreadRecordKind,
} from './thread-messages.ts'

/** After this much output, the main thread waits until the I/O thread confirms that the socket has accepted it. */
const UNCONFIRMED_BYTES_MAX = 128 * 1024
/** Handlers expect input at the start of an array. Copying a short request here is cheaper than creating two views of it. */
const SHORT_INPUT = byteAreaOf(new Uint8Array(256))
const LEASE_END = byteAreaOf(new Uint8Array(8))
const REPORTED = new ConnectionReadStats()

/** The main thread's proxy for a client connection whose socket is in an I/O thread. */
export class IoConnectionProxy implements NetworkConnection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly encryption?: ConnectionEncryption
  handler: ConnectionHandler = noopConnectionHandler
  /** The memory that the I/O thread last reported with `HOLDS`. */
  private threadBytes = 0
  private readonly id: number
  private readonly toThread: RecordBatchWriter
  private readonly timers: Timers
  private readonly changed: () => void
  private readonly toThreadTime: (mainMs: number) => number
  private unconfirmedBytes = 0
  /** The input that has been delivered, and not yet reported with `INPUT_READ`. */
  private readBytes = 0
  /** Whether the I/O thread may answer this connection's reads itself. `areReadsHeld` suspends that. */
  private isReadable = false
  private areReadsHeld = false
  private isPaused = false
  /** Input that the I/O thread sent before it learned that the connection is paused. */
  private readonly held: Uint8Array[] = []
  private hasEnded = false
  private isOver = false

  constructor(
    id: number,
    { remoteAddress, remotePort, encryption }: ConnectionOpenedPayload,
    toThread: RecordBatchWriter,
    timers: Timers,
    changed: () => void,
    toThreadTime: (mainMs: number) => number,
  ) {
    this.id = id
    this.remoteAddress = remoteAddress
    this.remotePort = remotePort
    if (encryption !== null) this.encryption = encryption
    this.toThread = toThread
    this.timers = timers
    this.changed = changed
    this.toThreadTime = toThreadTime
  }

  // --- from the thread -------------------------------------------------------------------------

  take(kind: number, batch: ByteArea, start: number, end: number): void {
    if (this.isOver) return
    if (kind === ToMainRecordKind.INPUT) this.received(batch.bytes, start, end)
    else if (kind === ToMainRecordKind.READS) this.handler.onReads?.(REPORTED.read(batch.view, start))
    else if (kind === ToMainRecordKind.HOLDS) this.holds(batch.view.getFloat64(start))
    else if (kind === ToMainRecordKind.TAKEN) this.confirmed()
    else if (kind === ToMainRecordKind.ENDED) this.inputEnded()
    else if (kind === ToMainRecordKind.CLOSED) this.closed()
  }

  private received(bytes: Uint8Array, start: number, end: number): void {
    const short = SHORT_INPUT.bytes
    if (this.isPaused || this.held.length > 0) this.keep(bytes.slice(start, end))
    else if (end - start > short.length) this.deliver(bytes.subarray(start, end))
    else {
      for (let at = start; at < end; at++) short[at - start] = bytes[at] as number
      this.handler.onData(short, SHORT_INPUT.view, end - start)
      this.countRead(end - start)
    }
  }

  private keep(bytes: Uint8Array): void {
    this.held.push(bytes)
    this.handler.onHeld?.()
  }

  private deliver(bytes: Uint8Array): void {
    this.handler.onData(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), bytes.length)
    this.countRead(bytes.length)
  }

  private countRead(length: number): void {
    for (this.readBytes += length; this.readBytes >= INPUT_ACK_INTERVAL_BYTES; this.readBytes -= INPUT_ACK_INTERVAL_BYTES)
      this.order(ToThreadRecordKind.INPUT_READ)
  }

  private holds(bytes: number): void {
    const hasGrown = bytes > this.threadBytes
    this.threadBytes = bytes
    this.handler.onHeld?.()
    if (hasGrown) this.order(ToThreadRecordKind.ACCOUNTED)
  }

  private confirmed(): void {
    const wasFull = this.unconfirmedBytes > UNCONFIRMED_BYTES_MAX
    this.unconfirmedBytes = 0
    if (wasFull) this.handler.onDrain()
  }

  /** Lets the I/O thread answer reads of nodes with this ACL, if the client may read them. */
  grant(aclId: number): void {
    if (!this.isReadable || this.handler.mayRead?.(aclId) !== true) return
    const out = new ByteWriter(4)
    out.writeInt(aclId)
    this.toThread.add(this.id, ToThreadRecordKind.GRANT, out.bytes)
    this.changed()
  }

  /** Stops sending `GRANT` and `SERVE_READS` to the I/O thread. That thread revokes its existing read permission by itself. */
  stopReads(): void {
    this.isReadable = false
  }

  private inputEnded(): void {
    if (this.held.length > 0) this.hasEnded = true
    else this.handler.onEnd()
  }

  private closed(): void {
    const { handler } = this
    this.isOver = true
    this.handler = noopConnectionHandler
    this.held.length = 0
    handler.onClose(null)
  }

  // --- NetworkConnection -----------------------------------------------------------------------

  get heldBytes(): number {
    // Unconfirmed output above the limit counts twice. One copy is in the batch, and the other is in the I/O thread, which may
    // not have reported it yet.
    const sentBytes = this.unconfirmedBytes > UNCONFIRMED_BYTES_MAX ? this.unconfirmedBytes : 0
    let bytes = sentBytes + Math.max(sentBytes, this.threadBytes)
    for (const { length } of this.held) bytes += length
    return bytes
  }

  write(bytes: Uint8Array, length: number): boolean {
    if (this.isOver) return true
    this.unconfirmedBytes += length
    const isFull = this.unconfirmedBytes > UNCONFIRMED_BYTES_MAX
    this.toThread.add(this.id, ToThreadRecordKind.OUTPUT, bytes, 0, length)
    if (isFull) this.toThread.add(this.id, ToThreadRecordKind.CONFIRM)
    this.changed()
    return !isFull
  }

  serveReads(): void {
    this.isReadable = true
    if (!this.areReadsHeld) this.order(ToThreadRecordKind.SERVE_READS)
  }

  leaseReads(endMs: number): void {
    if (this.isOver) return
    LEASE_END.view.setFloat64(0, this.toThreadTime(endMs))
    this.toThread.add(this.id, ToThreadRecordKind.LEASE, LEASE_END.bytes)
    this.changed()
  }

  holdReads(areHeld: boolean): void {
    this.areReadsHeld = areHeld
    if (this.isReadable) this.order(areHeld ? ToThreadRecordKind.HOLD_READS : ToThreadRecordKind.SERVE_READS)
  }

  pause(): void {
    this.isPaused = true
    this.order(ToThreadRecordKind.PAUSE)
  }

  resume(): void {
    this.isPaused = false
    this.order(ToThreadRecordKind.RESUME)
    // Deferred, so that the handler is not re-entered from its own call of `resume`.
    if (this.held.length > 0) this.timers.soon(() => this.releaseHeld())
  }

  private releaseHeld(): void {
    while (!this.isPaused && this.held.length > 0) this.deliver(this.held.shift() as Uint8Array)
    if (!this.hasEnded || this.held.length > 0) return
    this.hasEnded = false
    this.handler.onEnd()
  }

  end(): void {
    this.stopReads()
    this.order(ToThreadRecordKind.END)
  }

  destroy(): void {
    this.stopReads()
    this.order(ToThreadRecordKind.DESTROY)
  }

  private order(kind: number): void {
    if (this.isOver) return
    this.toThread.add(this.id, kind)
    this.changed()
  }
}
