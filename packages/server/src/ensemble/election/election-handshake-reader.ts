import { ByteReader, DecodeError, type ElectionHandshake, readElectionHandshake } from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection } from '../../runtime/network.ts'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'

/** The two possible results of a handshake. */
export interface ElectionHandshakeCallbacks {
  /** `rest` holds the bytes that followed the handshake. The callee must give the connection a new handler. */
  done(reader: ElectionHandshakeReader, handshake: ElectionHandshake, rest: Uint8Array): void
  /** The handshake failed; the connection is closed. */
  failed(reader: ElectionHandshakeReader, reason: string): void
}

/** Reads the handshake of an accepted connection, which identifies the remote server. Fails after `timeoutMs`. */
export class ElectionHandshakeReader implements ConnectionHandler {
  readonly connection: NetworkConnection
  private readonly outcome: ElectionHandshakeCallbacks
  private readonly timer: TimerHandle
  private bytes = new Uint8Array(0)
  private isOver = false

  constructor(connection: NetworkConnection, timers: Timers, timeoutMs: number, outcome: ElectionHandshakeCallbacks) {
    this.connection = connection
    this.outcome = outcome
    this.timer = timers.after(timeoutMs, () => this.fail(`it did not send a handshake within ${timeoutMs} ms`))
    connection.handler = this
  }

  /** Stops reading without calling `done` or `failed`. */
  close(): void {
    this.conclude()
    this.connection.destroy()
  }

  onData(bytes: Uint8Array, _view: DataView, length: number): void {
    if (this.isOver) return
    const joined = new Uint8Array(this.bytes.length + length)
    joined.set(this.bytes)
    joined.set(bytes.subarray(0, length), this.bytes.length)
    this.bytes = joined
    const handshake = this.read()
    if (handshake === null) return
    this.conclude()
    this.outcome.done(this, handshake, joined.subarray(handshake.size))
  }

  /**
   * Returns null if the handshake is incomplete or invalid. A handshake has a maximum length, so the buffer cannot grow without
   * limit.
   */
  private read(): ElectionHandshake | null {
    try {
      return readElectionHandshake(new ByteReader(this.bytes))
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.fail(`it sent ${error.message}`)
      return null
    }
  }

  onDrain(): void {}

  onEnd(): void {
    this.fail('it closed the connection before the handshake')
  }

  onClose(error: Error | null): void {
    this.fail(error === null ? 'the connection closed before the handshake' : error.message)
  }

  private fail(reason: string): void {
    if (this.isOver) return
    this.close()
    this.outcome.failed(this, reason)
  }

  private conclude(): void {
    this.isOver = true
    this.timer.cancel()
  }
}
