import {
  ByteReader,
  ByteWriter,
  QUORUM_AUTH_MAGIC,
  type QuorumAuthPacket,
  readQuorumAuthPacket,
  writeQuorumAuthPacket,
} from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection } from '../../runtime/network.ts'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'

const MAGIC_SIZE = 8
/** Magic, status, and the length of the token. */
const HEADER_SIZE = 16
const TOKEN_BYTES_MAX = 64 * 1024

/** The callbacks of `PeerAuthChannel`. None is called after `stop`. */
export interface PeerAuthChannelEvents {
  received(packet: QuorumAuthPacket): void
  /** No packet will arrive: the peer sent something else, closed the connection (`isEnded`), or timed out. */
  missing(reason: string, isEnded: boolean): void
}

/** Reads and writes the authentication packets at the start of a connection between two servers. */
export class PeerAuthChannel implements ConnectionHandler {
  private readonly connection: NetworkConnection
  private readonly events: PeerAuthChannelEvents
  private readonly timer: TimerHandle
  private bytes = new Uint8Array(0)
  /** True while incoming packets wait for this server's asynchronous SASL step. */
  private isHeld = false
  /** True after `stop`. */
  isOver = false

  constructor(connection: NetworkConnection, timers: Timers, timeoutMs: number, events: PeerAuthChannelEvents) {
    this.connection = connection
    this.events = events
    this.timer = timers.after(timeoutMs, () => this.miss(`no data for ${timeoutMs} ms`, false))
    connection.handler = this
  }

  send(status: number, token: Uint8Array | null): void {
    const out = new ByteWriter(256)
    writeQuorumAuthPacket(out, { magic: QUORUM_AUTH_MAGIC, status, token })
    const bytes = out.toBytes()
    this.connection.write(bytes, bytes.length)
  }

  /** Processes no packet until `step` has settled. Then it calls `conclude`, unless `stop` was called meanwhile. */
  holdUntil<Result>(step: Promise<Result>, conclude: (result: Result) => void): void {
    this.isHeld = true
    void step.then((result) => {
      this.isHeld = false
      if (!this.isOver) conclude(result)
      this.takePackets()
    })
  }

  /** Stops reading and returns the bytes that were received but not consumed. */
  stop(): Uint8Array {
    this.isOver = true
    this.timer.cancel()
    return this.bytes
  }

  /** Appends received bytes and processes all complete packets. */
  take(bytes: Uint8Array): void {
    const joined = new Uint8Array(this.bytes.length + bytes.length)
    joined.set(this.bytes)
    joined.set(bytes, this.bytes.length)
    this.bytes = joined
    if (this.isHeld && joined.length > HEADER_SIZE + TOKEN_BYTES_MAX)
      this.miss('it sent data before its login was complete', false)
    this.takePackets()
  }

  onData(bytes: Uint8Array, _view: DataView, length: number): void {
    if (!this.isOver) this.take(bytes.subarray(0, length))
  }

  onDrain(): void {}

  onEnd(): void {
    this.miss('the connection was closed', true)
  }

  onClose(error: Error | null): void {
    this.miss(error === null ? 'the connection was closed' : error.message, true)
  }

  private takePackets(): void {
    while (!this.isOver && !this.isHeld && this.takePacket());
  }

  /** Processes one packet. Returns false if no complete packet is buffered. */
  private takePacket(): boolean {
    const bytes = this.bytes
    if (bytes.length < MAGIC_SIZE) return false
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    if (view.getBigInt64(0) !== QUORUM_AUTH_MAGIC) {
      this.miss('it does not authenticate', false)
      return false
    }
    if (bytes.length < HEADER_SIZE) return false
    const tokenSize = Math.max(view.getInt32(HEADER_SIZE - 4), 0)
    if (tokenSize > TOKEN_BYTES_MAX) {
      this.miss(`it announced a token with an invalid length of ${tokenSize} bytes`, false)
      return false
    }
    const size = HEADER_SIZE + tokenSize
    if (bytes.length < size) return false
    this.bytes = bytes.slice(size)
    this.events.received(readQuorumAuthPacket(new ByteReader(bytes.subarray(0, size))))
    return true
  }

  private miss(reason: string, isEnded: boolean): void {
    if (!this.isOver) this.events.missing(reason, isEnded)
  }
}
