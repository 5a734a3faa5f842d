// The interface to a byte stream such as TCP, TLS or a simulated network. Implementations know nothing of the protocol.

import type { TlsOptions } from './tls-options.ts'

/** Opens connections. */
export interface Transport {
  /**
   * Starts to connect and reports the result to the handler. Never throws: it reports an immediate failure to `onClose` later.
   */
  connect(target: TransportTarget, handler: TransportHandler): TransportConnection
}

/** Where to connect to. */
export interface TransportTarget {
  /** An address, or a name that the transport resolves by itself. */
  readonly address: string
  readonly port: number
  /** The host as written in the connect string, for certificate verification and messages. */
  readonly host: string
  /** Null for plain TCP. */
  readonly tls: TlsOptions | null
}

/** The events of a connection. */
export interface TransportHandler {
  /** The connection is open and writable. */
  onOpen(): void
  /** `bytes[0, length)` has arrived, and `view` covers `bytes`. Both are valid only during the call. */
  onData(bytes: Uint8Array, view: DataView, length: number): void
  /** All written bytes have been flushed. Called only after a `write` that returned false. */
  onDrain(): void
  /** The connection has closed or could not be opened. Called exactly once, as the last event. */
  onClose(error: Error | null): void
}

/** A connection or connection attempt. */
export interface TransportConnection {
  /**
   * Writes `bytes[0, length)`. Returns true if the array can be reused at once. After false, the caller must neither touch the
   * array nor write again until `onDrain`.
   */
  write(bytes: Uint8Array, length: number): boolean
  /** Closes at once and drops unsent bytes. `onClose` follows. */
  destroy(): void
}
