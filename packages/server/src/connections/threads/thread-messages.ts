// The messages between the main thread and an I/O thread.

import type { MemoryLayoutChange } from '@tskeeper/core'
import { ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import type { ConnectionEncryption, ListenOptions, NetworkConnection } from '../../runtime/network.ts'
import type { TlsOptions } from '../../runtime/tls.ts'

/** The kinds of record that the main thread sends about a connection. */
export const ToThreadRecordKind = {
  /** Bytes for the client. Events are complete, but a reply may be split anywhere after its header. */
  OUTPUT: 1,
  /** Asks the I/O thread to reply `TAKEN` once the socket has accepted all output. */
  CONFIRM: 2,
  /** The thread may answer reads of this connection. */
  SERVE_READS: 3,
  PAUSE: 4,
  RESUME: 5,
  /** Close the connection after sending all output. */
  END: 6,
  DESTROY: 7,
  /** The client may read nodes with this ACL. Payload: int id. */
  GRANT: 8,
  /** The answers to `REQUEST_HANDSHAKE`, with the same request number. */
  ALLOW_HANDSHAKE: 9,
  REFUSE_HANDSHAKE: 10,
  /** The main thread holds output back, perhaps events. The thread answers no reads until the next `SERVE_READS`. */
  HOLD_READS: 11,
  /** The end of the session's lease on the threads' clock. Payload: double. */
  LEASE: 12,
  /** Acknowledges a `HOLDS` record that reported increased memory use, after the memory guard has checked the increase. */
  ACCOUNTED: 13,
  /** The main thread has read another `INPUT_ACK_INTERVAL_BYTES` of the connection's input. */
  INPUT_READ: 14,
} as const

export const INPUT_ACK_INTERVAL_BYTES: number = 512 * 1024

/** The kinds of record that an I/O thread sends about a connection. */
export const ToMainRecordKind = {
  /** A client has connected. Payload: see `ConnectionOpenedPayload`. */
  OPENED: 1,
  INPUT: 2,
  /** The client has half-closed the connection. */
  ENDED: 3,
  CLOSED: 4,
  TAKEN: 5,
  /** The thread has answered reads, or has buffered input: see `ConnectionReadStats`. */
  READS: 6,
  /** A TLS handshake has ended. Payload: the client's address, and the error message or null. */
  HANDSHAKE: 7,
  /** The thread's metrics for all its clients: see `ThreadReadMetrics`. */
  TOTALS: 8,
  /** Asks whether the client may read the node at this path. The answer is `GRANT`; a refusal is not sent. */
  REQUEST_GRANT: 9,
  /**
   * Asks whether a TLS handshake may begin. The payload is as for `HANDSHAKE`, and a request number replaces the connection id.
   */
  REQUEST_HANDSHAKE: 10,
  /** The memory that the thread holds for the connection has changed. Payload: bytes, as a double. */
  HOLDS: 11,
  /** A sampled read for `top`. The connection id field holds the number of reads that the sample represents. Payload: the path. */
  SAMPLE: 12,
  /** Acknowledges a `report` or `sampling` message. All earlier reads and samples have been reported. */
  REPORTED: 13,
} as const

export interface ListenCommand extends ListenOptions {
  readonly listener: number
  /** Whether TLS is required, optional or unavailable. */
  readonly encryption: 'always' | 'unified' | 'never'
}

/** Returns the buffer of a large batch to its sender for reuse. */
export interface BufferReturnMessage {
  readonly kind: 'spare'
  readonly buffer: ArrayBuffer
}

export type ToIoThreadMessage =
  | BufferReturnMessage
  | { readonly kind: 'listen'; readonly order: ListenCommand }
  | { readonly kind: 'close'; readonly listener: number }
  /** The TLS options for new connections. */
  | { readonly kind: 'tls'; readonly options: TlsOptions }
  /** Starts or ends the sampling of paths for `top`. */
  | { readonly kind: 'sampling'; readonly isOn: boolean }
  /** The thread reports its reads, and answers `REPORTED`. */
  | { readonly kind: 'report' }
  /** The tree is not served any more. */
  | { readonly kind: 'no-tree' }
  /** A new tree is served. Its memory layout follows in a batch. */
  | { readonly kind: 'tree'; readonly seed: number }
  | { readonly kind: 'batch'; readonly structure: readonly MemoryLayoutChange[]; readonly records: Uint8Array }

export type FromIoThreadMessage =
  | BufferReturnMessage
  | { readonly kind: 'closed' }
  | { readonly kind: 'listening'; readonly listener: number; readonly port: number; readonly error: Error | null }
  | { readonly kind: 'batch'; readonly records: Uint8Array }

/** The sending end of a channel between threads. */
export interface MessageSender<Message> {
  post(message: Message, moved: readonly ArrayBuffer[]): void
}

export function encodeHandshakeResult(address: string, error: Error | null): Uint8Array {
  const out = new ByteWriter(64)
  out.writeString(address)
  out.writeString(error?.message ?? null)
  return out.toBytes()
}

export function decodeHandshakeResult(
  records: Uint8Array,
  start: number,
): { readonly address: string; readonly error: Error | null } {
  const input = new ByteReader(records)
  input.position = start
  const address = input.readString() ?? ''
  const message = input.readString()
  return { address, error: message === null ? null : new Error(message) }
}

/** The payload of `OPENED`. */
export interface ConnectionOpenedPayload {
  readonly listener: number
  readonly remoteAddress: string
  readonly remotePort: number
  readonly encryption: ConnectionEncryption | null
}

export function encodeConnectionOpened(
  listener: number,
  { remoteAddress, remotePort, encryption }: NetworkConnection,
): Uint8Array {
  const out = new ByteWriter(64)
  out.writeInt(listener)
  out.writeString(remoteAddress)
  out.writeInt(remotePort)
  out.writeBoolean(encryption !== undefined)
  out.writeBuffer(encryption?.peerCertificate ?? null)
  return out.toBytes()
}

export function decodeConnectionOpened(records: Uint8Array, start: number): ConnectionOpenedPayload {
  const input = new ByteReader(records)
  input.position = start
  const listener = input.readInt()
  const remoteAddress = input.readString() ?? ''
  const remotePort = input.readInt()
  const isEncrypted = input.readBoolean()
  const peerCertificate = input.readBuffer()?.slice() ?? null
  return { listener, remoteAddress, remotePort, encryption: isEncrypted ? { peerCertificate } : null }
}
