/** Opens listening sockets and outgoing connections. */
export interface Network {
  /** If this is missing, host names are passed on unresolved, and members do not cache each other's addresses. */
  readonly lookUp?: LookUp

  /** Starts listening. `ready` receives the bound port, or the error. */
  listen(
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener

  /**
   * Opens a connection, and passes all its data to `handler`. `ready` is called once, asynchronously, with the connection or the
   * error. It is not called after `cancel`.
   */
  connect(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt
}

/** Resolves a host name. `done` may be called synchronously on success, but never with an error. */
export type LookUp = (name: string, done: (error: Error | null, addresses: readonly string[]) => void) => void

/** The hosts of the ensemble's configured members. TLS verifies their certificates without a reverse lookup. */
export interface MemberHosts {
  /** Looks up the hosts that `isWanted` selects. Does not wait for a slow name server, and never rejects. */
  lookUp(isWanted: (name: string) => boolean): Promise<readonly MemberHost[]>
}

export interface MemberHost {
  readonly name: string
  /** The last good answer; empty if there was none. */
  readonly addresses: readonly string[]
  /** Why there is no newer answer; null if `addresses` is current. */
  readonly error: Error | null
}

export interface ConnectOptions {
  /** An address or a host name. A name is resolved again for each call. */
  readonly host: string
  /** The addresses of `host`, if the caller already knows them. They replace the lookup. */
  readonly addresses?: readonly string[]
  /** Set for connections between ensemble members. */
  readonly members?: MemberHosts
  readonly port: number
  /** The timeout of the attempt, including the name lookup. */
  readonly timeoutMs: number
  /** Disables Nagle's algorithm. */
  readonly noDelay: boolean
  readonly keepAlive: boolean
}

/** A connection that is being opened. */
export interface ConnectionAttempt {
  /** Cancels the attempt. Does nothing once `ready` has been called. */
  cancel(): void
}

export interface ListenOptions {
  /** The address to bind. A host name means all of its addresses, and an empty string all IPv4 and IPv6 addresses. */
  readonly host: string
  /** See `ConnectOptions`. */
  readonly addresses?: readonly string[]
  /** See `ConnectOptions`. */
  readonly members?: MemberHosts
  readonly port: number
  /** The length of the accept queue; -1 selects the default. */
  readonly backlog: number
  readonly keepAlive: boolean
  /** Leave out the IPv6 addresses of a wildcard, and those of a host name that has an IPv4 address. */
  readonly isIpv4Only?: boolean | undefined
  /** Other threads of this process may listen on the same port. */
  readonly isShared?: boolean
  readonly ceiling?: DescriptorCeiling | undefined
}

/**
 * Reserves file descriptors. The kernel gives a new socket the lowest free descriptor, so a listener keeps the high ones free by
 * closing any socket that gets one. This works without coordination between the threads that accept connections.
 */
export interface DescriptorCeiling {
  /** The lowest descriptor that is refused. */
  readonly descriptor: number
  /** Counts the refused connections. A single element in shared memory. */
  readonly refused: Int32Array
}

/**
 * Clients probe a silent server with connections that close without a byte. So a new connection counts against the limits only from its
 * first byte, or after this time.
 */
export const PROBE_GRACE_MS = 1000
/** No limit per address applies meanwhile, so the grace ends when this share of the clients' descriptors is in use. */
export const PROBE_DESCRIPTOR_SHARE = 0.75

export interface Listener {
  readonly port: number
  /** Stops accepting. Existing connections stay open. */
  close(done: () => void): void
}

/** The reads of one connection that its I/O thread has answered since its previous report. */
export interface ServedReads {
  /** 0 if the thread has only buffered input, which shows that the client is alive. */
  readonly count: number
  readonly receivedBytes: number
  readonly sentBytes?: number
  /** `op`, `xid` and `zxid` describe the last of these reads. */
  readonly op: number
  readonly xid: number
  readonly zxid: number
}

/** The events of a connection. An `accept` callback must set the connection's handler before it returns. */
export interface ConnectionHandler {
  /** `bytes[0, length)` has arrived, and `view` covers `bytes`. Both are valid only during the call. */
  onData(bytes: Uint8Array, view: DataView, length: number): void
  /** All written data has been sent. Called only after a `write` that returned false. */
  onDrain(): void
  /** The peer will send no more (half-close); replies can still be written. */
  onEnd(): void
  /** The connection's `heldBytes` has changed. */
  onHeld?(): void
  /** The connection's I/O thread has answered reads: see `serveReads`. */
  onReads?(reads: ServedReads): void
  /** Whether the I/O thread may show this client nodes with this ACL. Once true, the answer holds until the connection closes. */
  mayRead?(aclId: number): boolean
  /** The connection has closed. Called exactly once, as the last event. */
  onClose(error: Error | null): void
}

/** Ignores all events. A connection has this handler until its owner sets one, and again after it has closed. */
export const noopConnectionHandler: ConnectionHandler = {
  onData(): void {},
  onDrain(): void {},
  onEnd(): void {},
  onClose(): void {},
}

export interface NetworkConnection {
  /** The peer's address. An IPv4-mapped IPv6 address is given as IPv4. */
  readonly remoteAddress: string
  readonly remotePort: number
  /** Absent for a connection that is not encrypted. */
  readonly encryption?: ConnectionEncryption
  /** True if the connection uses Node's undocumented native handles instead of a `net.Socket`. */
  readonly isNative?: boolean
  handler: ConnectionHandler
  /**
   * Writes `bytes[0, length)`. If it returns true, the caller may reuse the array. If it returns false, the connection owns the
   * array until `onDrain`.
   */
  write(bytes: Uint8Array, length: number): boolean
  /** Stops the delivery of data until `resume`. Incoming data waits in the kernel's buffer. */
  pause(): void
  resume(): void
  /** Allows the connection's I/O thread to answer reads. Called once the client has a session. */
  serveReads?(): void
  /** Stops or restarts reads in the I/O thread. They must stop while the main thread holds output back. */
  holdReads?(areHeld: boolean): void
  /** The I/O thread may answer reads until `endMs` on the main thread's monotonic clock, when the session's lease ends. */
  leaseReads?(endMs: number): void
  /** The memory that the I/O thread holds for this connection. */
  readonly heldBytes?: number
  /** Closes after all written data has been sent. */
  end(): void
  /** Closes immediately, and discards unsent data. */
  destroy(): void
}

/** The result of the TLS handshake. */
export interface ConnectionEncryption {
  /** The peer's verified certificate in DER; null if it presented none. */
  readonly peerCertificate: Uint8Array | null
}

/**
 * Writes the same short message to many connections, faster than separate `write` calls. Used for events with thousands of
 * watchers.
 */
export interface FanOut {
  /** The fewest recipients for which the fan-out is used. */
  readonly audienceMin: number
  /** The most connections per turn of the event loop. */
  readonly countMax: number
  /** The longest message, in bytes. */
  readonly lengthMax: number
  /**
   * Writes `bytes[0, length)` to connections that have no pending output. Returns the number of bytes that each connection
   * accepted; the caller must write the rest. The returned array is valid until the next call.
   */
  offer(connections: readonly NetworkConnection[], bytes: Uint8Array, length: number): Int32Array
}

const IPV4_MAPPED = '::ffff:'

/** Normalizes a socket's remote address: an IPv4-mapped IPv6 address becomes IPv4, and a missing one an empty string. */
export function peerAddress(address: string | undefined): string {
  if (address === undefined) return ''
  return address.startsWith(IPV4_MAPPED) ? address.slice(IPV4_MAPPED.length) : address
}
