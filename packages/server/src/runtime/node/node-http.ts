// Implements HTTP with `node:http`.

import type { Server as HttpServer, IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Socket } from 'node:net'
import {
  HttpError,
  type HttpHandler,
  type HttpListener,
  type HttpListenOptions,
  type HttpNetwork,
  type HttpRequest,
  type HttpResponse,
  type HttpTls,
} from '../http.ts'
import { peerAddress } from '../network.ts'
import { type MemoryHolder, type RequestMemory, TRACKED_BUFFER_BYTES_MIN } from '../process-memory.ts'
import { type Task, TaskPriority, type TaskSteps } from '../scheduler.ts'
import type { TlsOptions } from '../tls.ts'
import { type ActiveHttpRequest, HttpConnectionLimiter } from './http-connection-limiter.ts'
import { MultiAddressServer } from './multi-address-server.ts'
import { nodeScheduler, nodeTimers } from './node-timers.ts'
import type { TlsAcceptor } from './tls-acceptor.ts'

/** Tells browsers that connected over TLS to keep using it for a day, as Apache's server does. */
const STRICT_TRANSPORT = 'max-age=86400; includeSubDomains'
/** Health probes are cheap, so this many start per event loop turn. Other requests may take milliseconds, and start one at a time. */
const PROBES_PER_TURN = 8
const FILLER_PAUSE_MS_MAX = 500

export const nodeHttp: HttpNetwork = {
  async listen(options, handle) {
    const listener = new NodeHttpListener(options, handle)
    if (options.tls !== null) await listener.encrypt(options.tls)
    return new Promise((resolve, reject) => listener.start(() => resolve(listener), reject))
  },
}

class NodeHttpListener implements HttpListener {
  private readonly options: HttpListenOptions
  private readonly handle: HttpHandler
  private readonly acceptors: MultiAddressServer
  private readonly connections: HttpConnectionLimiter
  private readonly queue = new HttpRequestQueue(1)
  private readonly probeQueue = new HttpRequestQueue(PROBES_PER_TURN)
  private readonly http: HttpServer
  /** Performs the TLS handshakes; null on a plain port. */
  private acceptor: TlsAcceptor | null = null
  renew: (options: TlsOptions) => void = () => {}

  constructor(options: HttpListenOptions, handle: HttpHandler) {
    this.options = options
    this.handle = handle
    this.http = this.makeHttp()
    this.connections = new HttpConnectionLimiter(options.connectionsMax)
    // The options that `node:http` uses for its own sockets.
    const socketOptions = { allowHalfOpen: true, noDelay: true, pauseOnConnect: true }
    this.acceptors = new MultiAddressServer(() => createServer(socketOptions, (socket) => this.accept(socket)))
  }

  /** Rejects if the TLS options are invalid. */
  async encrypt({ options, gate, isPlainAccepted }: HttpTls): Promise<void> {
    const { TlsAcceptor } = await import('./tls-acceptor.ts')
    const accept = (socket: Socket): void => this.hand(socket)
    const acceptor = new TlsAcceptor({ options, gate, acceptSecure: accept, acceptPlain: isPlainAccepted ? accept : null })
    this.acceptor = acceptor
    this.renew = (newOptions) => acceptor.renew(newOptions)
  }

  start(ready: () => void, failed: (error: Error) => void): void {
    const { host, port, isIpv4Only } = this.options
    this.acceptors.listen({ host, port, isIpv4Only, backlog: 0 }, (error) => (error === null ? ready() : failed(error)))
  }

  get port(): number {
    return this.acceptors.port
  }

  close(): void {
    this.acceptors.close(() => {})
    this.connections.closeAll()
  }

  private accept(socket: Socket): void {
    this.connections.add(socket)
    // Until the HTTP server takes over the socket, an error without a listener would end the process.
    socket.on('error', () => {})
    if (this.acceptor === null) this.hand(socket)
    else this.acceptor.take(socket)
  }

  private hand(socket: Socket): void {
    if (socket.destroyed) return
    this.http.emit('connection', socket)
    socket.resume()
  }

  private makeHttp(): HttpServer {
    // An `import` would evaluate all exports, and so load Node's whole WebSocket client.
    const { createServer: createHttpServer } = process.getBuiltinModule('node:http')
    const { idleTimeoutMs } = this.options
    const server = createHttpServer({ keepAliveTimeout: idleTimeoutMs }, (message, reply) => this.serve(message, reply, false))
    // With this listener, Node leaves `100 Continue` to us. It is sent only when a handler reads the body.
    server.on('checkContinue', (message, reply) => this.serve(message, reply, true))
    server.setTimeout(idleTimeoutMs)
    // Lets a client half-close after its request, as `nc` does, and still read the response. The property is missing from Node's
    // types.
    return Object.assign(server, { httpAllowHalfOpen: true })
  }

  private serve(message: IncomingMessage, reply: ServerResponse, expectsContinue: boolean): void {
    const { connections, options } = this
    const { socket } = message
    connections.enqueue(socket, () => {
      const exchange = new Exchange(message, reply, options, expectsContinue, () => connections.progressed(socket))
      reply.once('close', () => connections.ended(socket))
      this.answer(exchange).catch((error: unknown) => {
        if (!exchange.ended.aborted) options.onError(exchange, error)
        reply.destroy()
      })
      return exchange
    })
  }

  private async answer(exchange: Exchange): Promise<void> {
    const queue = this.options.probePaths?.includes(exchange.path) ? this.probeQueue : this.queue
    await queue.wait(exchange.ended)
    if (exchange.ended.aborted) return
    if (!exchange.isAddressGood) return exchange.send(refusal(400, 'Bad Request'))
    try {
      await exchange.send(await this.handle(exchange))
    } catch (error) {
      // The status cannot be changed once the headers have been sent.
      if (exchange.hasBegun) throw error
      if (error instanceof HttpError) return exchange.send(refusal(error.status, error.message))
      if (!exchange.ended.aborted) this.options.onError(exchange, error)
      await exchange.send(refusal(500, 'Internal Server Error'))
    }
  }
}

function refusal(status: number, message: string): HttpResponse {
  return { status, headers: { 'Content-Type': 'text/plain; charset=utf-8' }, body: `${message}\n` }
}

/** One request and its response. The idle timeout runs only while the server waits for the client. */
class Exchange implements HttpRequest, ActiveHttpRequest, MemoryHolder {
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  readonly remoteAddress: string
  readonly ended: AbortSignal
  readonly isAddressGood: boolean
  isClientsTurn = false
  readonly watchBytes = 0
  private readonly message: IncomingMessage
  private readonly reply: ServerResponse
  private readonly idleTimeoutMs: number
  private readonly memory: RequestMemory | undefined
  private readonly onProgress: () => void
  private readonly abortController = new AbortController()
  /** The size of the request body that the handler keeps, or of the response that the client has not read. */
  private heldBytes = 0
  /** The client waits for `100 Continue` before it sends the body. */
  private expectsContinue: boolean

  constructor(
    message: IncomingMessage,
    reply: ServerResponse,
    { idleTimeoutMs, memory }: HttpListenOptions,
    expectsContinue: boolean,
    onProgress: () => void,
  ) {
    this.message = message
    this.reply = reply
    this.idleTimeoutMs = idleTimeoutMs
    this.memory = memory
    this.expectsContinue = expectsContinue
    this.onProgress = onProgress
    const [encodedPath = '', ...queries] = (message.url ?? '').replace(ORIGIN, '').split('?')
    const path = decodePath(encodedPath === '*' && message.method === 'OPTIONS' ? '/*' : encodedPath)
    this.isAddressGood = path !== null
    this.path = path ?? '/'
    this.query = new URLSearchParams(queries.join('?'))
    this.method = message.method === 'HEAD' ? 'GET' : (message.method ?? '')
    this.remoteAddress = peerAddress(message.socket.remoteAddress)
    this.ended = this.abortController.signal
    reply.once('close', () => {
      memory?.release(this)
      this.abortController.abort()
    })
    reply.setTimeout(0)
  }

  private setTurn(isClientsTurn: boolean): void {
    this.isClientsTurn = isClientsTurn
    this.reply.setTimeout(isClientsTurn ? this.idleTimeoutMs : 0)
    this.onProgress()
  }

  bufferBytes(): number {
    return this.heldBytes
  }

  /** Reserves `bytes` of buffer memory for this request. Throws an `HttpError` 503 if the server is short of memory. */
  private hold(bytes: number): void {
    const { memory } = this
    const addedBytes = bytes - this.heldBytes
    this.heldBytes = bytes
    if (memory === undefined || bytes < TRACKED_BUFFER_BYTES_MIN || addedBytes <= 0 || this.ended.aborted) return
    if (!memory.holdBuffers(this, addedBytes)) throw new HttpError(503, `The server is short of memory: ${memory.shortage}`)
  }

  refuse(reason: string): void {
    const { socket } = this.message
    // Write to the socket directly and destroy it. If `reply` finished the response, Node would not abort a handler that is
    // reading the body.
    const head = `HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\n`
    if (!this.hasBegun) socket.write(`${head}Content-Length: ${Buffer.byteLength(reason) + 1}\r\n\r\n${reason}\n`)
    socket.destroy()
    this.abortController.abort()
  }

  get hasBegun(): boolean {
    return this.reply.headersSent
  }

  header(name: string): string | null {
    const value = this.message.headers[name.toLowerCase()]
    return Array.isArray(value) ? value.join(', ') : (value ?? null)
  }

  async *body(lengthMax: number): AsyncGenerator<Uint8Array> {
    if (this.expectsContinue) this.reply.writeContinue()
    this.expectsContinue = false
    let length = 0
    this.setTurn(true)
    // Keeps the socket open if the handler stops reading early, so that it can still respond.
    for await (const chunk of this.message.iterator({ destroyOnReturn: false })) {
      this.setTurn(false)
      const bytes = chunk as Uint8Array
      length += bytes.length
      if (length > lengthMax) throw new HttpError(413, `The body is longer than ${lengthMax} bytes`)
      if (Number.isFinite(lengthMax)) this.hold(length)
      yield bytes
      this.setTurn(true)
    }
    this.setTurn(false)
  }

  async send(response: HttpResponse): Promise<void> {
    const { reply, message } = this
    const { status, headers, body = '', isEndless = false, filler } = response
    const bodyBytes = typeof body === 'string' ? Buffer.from(body) : body
    if (bodyBytes instanceof Uint8Array) this.hold(bodyBytes.length)
    reply.statusCode = status
    for (const [name, value] of Object.entries(headers ?? {})) reply.setHeader(name, value)
    if ('encrypted' in message.socket) reply.setHeader('Strict-Transport-Security', STRICT_TRANSPORT)
    // The client never got `100 Continue`, so its next bytes could be the body or a new request. Close the connection to avoid
    // guessing.
    if (this.expectsContinue) reply.setHeader('Connection', 'close')
    if (bodyBytes instanceof Uint8Array) {
      this.setTurn(true)
      reply.setHeader('Content-Length', bodyBytes.length)
      reply.end(bodyBytes)
    } else {
      if (isEndless) this.endAtHalfClose()
      else if (filler !== undefined) this.atHalfClose(() => this.sendFiller(filler, 1))
      await this.stream(bodyBytes)
    }
    // Drains the rest of the body: a client may read the response only after it has sent its whole request.
    if (!message.complete) message.resume()
  }

  endAtHalfClose(): void {
    this.atHalfClose(() => this.reply.destroy())
  }

  private atHalfClose(act: () => void): void {
    const { socket } = this.message
    if (socket.readableEnded) act()
    else socket.once('end', act)
    // The connection may carry further requests.
    this.reply.once('close', () => socket.off('end', act))
  }

  /** Writes padding repeatedly to detect a disconnect: the first write causes a TCP reset, and the next one fails. */
  private sendFiller(filler: string, pauseMs: number): void {
    const { reply } = this
    if (this.ended.aborted || reply.writableEnded) return
    if (!reply.writableNeedDrain) reply.write(filler)
    nodeTimers.after(pauseMs, () => this.sendFiller(filler, Math.min(2 * pauseMs, FILLER_PAUSE_MS_MAX)))
  }

  private async stream(body: AsyncIterable<string | Uint8Array>): Promise<void> {
    const { reply } = this
    // A client that waits for events should learn at once that it is connected.
    reply.flushHeaders()
    for await (const piece of body) {
      if (reply.destroyed) return
      this.hold(piece.length)
      if (reply.write(piece)) continue
      this.setTurn(true)
      await drained(reply)
      this.setTurn(false)
    }
    this.setTurn(true)
    reply.end()
  }
}

/** The scheme and host of a request target in absolute form, which some clients send. */
const ORIGIN = /^https?:\/\/[^/?]*/i

/** Null if the path is malformed, or contains a NUL or a `..` segment. */
function decodePath(encoded: string): string | null {
  try {
    const path = decodeURIComponent(encoded === '' ? '/' : encoded)
    return path.startsWith('/') && !path.includes('\0') && !path.split(/[/\\]/).includes('..') ? path : null
  } catch {
    return null
  }
}

function drained(reply: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      reply.off('drain', done)
      reply.off('close', done)
      resolve()
    }
    reply.on('drain', done)
    reply.on('close', done)
  })
}

// Node accepts one connection per turn of the event loop, and an HTTP request can take milliseconds. If a flood of requests ran back to
// back, new connections would wait for seconds.

/** The pause between two groups of requests, in which the event loop accepts connections. */
const REST_MS = 2

/** Admits HTTP requests in small groups, in the order of their arrival. */
export class HttpRequestQueue {
  private readonly groupSize: number
  private readonly waiting = new Set<() => void>()
  private task: Task | null = null

  constructor(groupSize: number) {
    this.groupSize = groupSize
  }

  /** Resolves when the request may begin. A request that has `ended` leaves the queue at once. */
  wait(ended: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const leave = (): void => {
        this.waiting.delete(leave)
        resolve()
      }
      ended.addEventListener('abort', leave)
      this.waiting.add(leave)
      if (!this.task?.isActive) this.task = nodeScheduler.run(this.admitAll(), TaskPriority.LOW)
    })
  }

  private *admitAll(): TaskSteps {
    let count = 0
    for (const leave of this.waiting) {
      leave()
      if (++count % this.groupSize === 0 && this.waiting.size > 0) yield REST_MS
    }
  }
}
