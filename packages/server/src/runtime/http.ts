// The server's interface to HTTP: a listener, and a handler that turns a request into a response.

import type { RequestMemory } from './process-memory.ts'
import type { HandshakeGate, TlsOptions } from './tls.ts'

/** Opens ports for HTTP. */
export interface HttpNetwork {
  /** Resolves when the port is bound, and rejects if binding fails. */
  listen(options: HttpListenOptions, handle: HttpHandler): Promise<HttpListener>
}

export interface HttpListenOptions {
  /** The address to bind. An empty string means all IPv4 and IPv6 addresses. */
  readonly host: string
  /** See `ListenOptions`. */
  readonly isIpv4Only?: boolean
  /** 0 selects any free port. */
  readonly port: number
  /** A connection is closed if the server has waited this long for the client to send or to read. */
  readonly idleTimeoutMs: number
  /** Null for plain HTTP. */
  readonly tls: HttpTls | null
  /** Lowers the connection limit, for a process with few file descriptors. */
  readonly connectionsMax?: number
  /** Tracks the memory of long request bodies and unread responses. */
  readonly memory?: RequestMemory
  /** Requests for these paths are cheap, and have a queue of their own. */
  readonly probePaths?: readonly string[]
  /** Called when a handler throws. The client gets no details of the error. */
  readonly onError: (request: HttpRequest, error: unknown) => void
}

/** The HTTPS settings of a port. */
export interface HttpTls {
  readonly options: TlsOptions
  readonly gate: HandshakeGate
  /** The port also accepts plain HTTP. */
  readonly isPlainAccepted: boolean
}

export interface HttpListener {
  readonly port: number
  /** Replaces the keys and certificates for new handshakes. Only for ports with HTTPS. */
  renew(options: TlsOptions): void
  /** Releases the port and closes all connections immediately. */
  close(): void
}

/** A thrown `HttpError` is answered with its status, any other exception with 500. */
export type HttpHandler = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>

export interface HttpRequest {
  /** A `HEAD` request appears as `GET`. The listener omits the response body. */
  readonly method: string
  /** The percent-decoded path without the query. It begins with a slash, and contains neither a `..` segment nor a NUL. */
  readonly path: string
  readonly query: URLSearchParams
  /** The peer's address. An IPv4-mapped IPv6 address is given as IPv4. */
  readonly remoteAddress: string
  /**
   * Aborts when the client has disconnected or the response has been sent. Until the server writes, a disconnect looks like the
   * half-close of a client that still reads, such as `nc`. Handlers that take long need `endAtHalfClose` or a `filler`.
   */
  readonly ended: AbortSignal
  /** Makes a half-close count as a disconnect. For clients that never half-close, such as browsers. */
  endAtHalfClose?(): void
  /** The value of a header. The name is case-insensitive. */
  header(name: string): string | null
  /**
   * Streams the request body, which can be read only once. Throws an `HttpError` 413 as soon as it exceeds `lengthMax`. With a finite
   * `lengthMax`, the caller is assumed to buffer the body, which then counts as request memory.
   */
  body(lengthMax: number): AsyncIterable<Uint8Array>
}

export interface HttpResponse {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  /**
   * A string or byte array is sent with a Content-Length. An iterable is streamed with backpressure, and may be endless, as for
   * server-sent events. When the client disconnects, the iterator's `return` is called. An iterator that may wait indefinitely
   * must therefore also listen to the request's `ended` signal.
   */
  readonly body?: string | Uint8Array | AsyncIterable<string | Uint8Array>
  /** The body ends only when the client disconnects or half-closes. */
  readonly isEndless?: boolean
  /** Padding that the client ignores between the chunks of a streamed body. It is sent after a half-close, to detect a disconnect. */
  readonly filler?: string
}

/** Fails a request with an HTTP status. */
export class HttpError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.name = 'HttpError'
    this.status = status
  }
}
