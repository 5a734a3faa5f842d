// Implements TLS with `node:tls`. Only servers that use TLS load this file.
//
// These sockets never use the native handles of `accepted-connection.ts` and `native-socket-write.ts`, because bypassing the stream
// would bypass the encryption.

import type { X509Certificate } from 'node:crypto'
import { createServer, type Socket } from 'node:net'
import { clearTimeout, setTimeout } from 'node:timers'
import type { SecureContext, TLSSocket } from 'node:tls'
import { serverNameOption } from '@tskeeper/protocol/basics'
import {
  type ConnectionAttempt,
  type ConnectionEncryption,
  type ConnectionHandler,
  type ConnectOptions,
  type Listener,
  type ListenOptions,
  type Network,
  type NetworkConnection,
  noopConnectionHandler,
  peerAddress,
} from '../network.ts'
import { ActionQueue, TaskPriority } from '../scheduler.ts'
import type { HandshakeGate, SecureNetwork, TlsOptions } from '../tls.ts'
import { AddressRace } from './address-race.ts'
import { MultiAddressServer } from './multi-address-server.ts'
import { preresolvedLookup } from './node-dns.ts'
import { closeIfDescriptorReserved, descriptorOf, wrapAcceptedSocket } from './node-network.ts'
import { nodeScheduler } from './node-timers.ts'
import { verifyPeerHostname } from './peer-hostname.ts'
import { PeerCertificateVerifier, secureContextOptions, TlsAcceptor } from './tls-acceptor.ts'

// In a single-file bundle, a static import would load `node:tls` at every start.
const { connect: connectTls, createSecureContext } = process.getBuiltinModule('node:tls')

/** A connection copies and buffers writes up to this total. Beyond it, the writer must wait for `onDrain`. */
const BUFFERED_BYTES_MAX = 64 * 1024

type Accept = (connection: NetworkConnection) => void
type ListenReady = (error: Error | null, port: number) => void
type ConnectReady = (error: Error | null, connection: NetworkConnection | null) => void

export class NodeSecureNetwork implements SecureNetwork {
  readonly unified: Network = {
    listen: (options, accept, ready) => this.open(options, accept, ready, true),
    connect: (options, handler, ready) => this.connect(options, handler, ready),
  }
  private options: TlsOptions
  private context: SecureContext
  private trust: PeerCertificateVerifier
  private readonly gate: HandshakeGate
  private readonly acceptors: Set<TlsAcceptor> = new Set()

  constructor(options: TlsOptions, gate: HandshakeGate) {
    this.options = options
    this.gate = gate
    this.context = createSecureContext(secureContextOptions(options))
    this.trust = new PeerCertificateVerifier(options, 'server')
  }

  renew(options: TlsOptions): void {
    this.context = createSecureContext(secureContextOptions(options))
    this.trust = new PeerCertificateVerifier(options, 'server')
    this.options = options
    for (const acceptor of this.acceptors) acceptor.renew(options)
  }

  listen(options: ListenOptions, accept: Accept, ready: ListenReady): Listener {
    return this.open(options, accept, ready, false)
  }

  private open(options: ListenOptions, accept: Accept, ready: ListenReady, isPlainAccepted: boolean): Listener {
    const endings = new ActionQueue(nodeScheduler, TaskPriority.HIGH)
    const acceptor: TlsAcceptor = new TlsAcceptor({
      options: this.options,
      gate: this.gate,
      members: options.members,
      acceptSecure: (socket, certificate) => accept(new SecureConnection(socket, certificate, endings)),
      acceptPlain: isPlainAccepted ? (socket) => accept(wrapAcceptedSocket(socket)) : null,
    })
    this.acceptors.add(acceptor)
    return new SecureListener(options, acceptor, ready, () => this.acceptors.delete(acceptor))
  }

  connect(options: ConnectOptions, handler: ConnectionHandler, ready: ConnectReady): ConnectionAttempt {
    return new SecureAttempt(options, this.options, this.context, this.trust, handler, ready)
  }
}

class SecureListener implements Listener {
  private readonly acceptor: TlsAcceptor
  private readonly acceptors: MultiAddressServer
  private readonly closed: () => void

  /** `closed` is called when the listener stops accepting. */
  constructor(options: ListenOptions, acceptor: TlsAcceptor, ready: ListenReady, closed: () => void) {
    this.acceptor = acceptor
    this.closed = closed
    const { keepAlive, ceiling } = options
    this.acceptors = new MultiAddressServer(() =>
      createServer({ noDelay: true, keepAlive, pauseOnConnect: true }, (socket) => {
        if (!closeIfDescriptorReserved(ceiling, socket))
          acceptor.take(socket, descriptorOf(socket) / (ceiling?.descriptor ?? Number.POSITIVE_INFINITY))
      }),
    )
    this.acceptors.listen(options, (error) => ready(error, this.port))
  }

  get port(): number {
    return this.acceptors.port
  }

  /** Connections whose handshake is still in progress are closed when it ends. */
  close(done: () => void): void {
    this.closed()
    this.acceptor.close()
    this.acceptors.close(done)
  }
}

/** An outgoing connection attempt: it connects, performs the handshake, and then verifies the server's certificate. */
class SecureAttempt implements ConnectionAttempt {
  private readonly race: AddressRace
  /** Null until the race has a winner. Closing this socket closes the winner too. */
  private socket: TLSSocket | null = null
  private readonly timer: NodeJS.Timeout
  private readonly ready: ConnectReady
  private isOver = false

  constructor(
    options: ConnectOptions,
    tls: TlsOptions,
    context: SecureContext,
    trust: PeerCertificateVerifier,
    handler: ConnectionHandler,
    ready: ConnectReady,
  ) {
    const { host, port, timeoutMs, noDelay, keepAlive } = options
    this.ready = ready
    let problem = `no connection to ${host}:${port}`
    const connected = (socket: Socket): void => {
      const secure = connectTls({
        socket,
        secureContext: context,
        ...serverNameOption(host),
        // `check` verifies the certificate instead: it accepts some chains that OpenSSL rejects, and may need a reverse DNS lookup.
        rejectUnauthorized: false,
        checkServerIdentity: () => undefined,
      })
      this.socket = secure
      // This listener is never removed: an error after the attempt was abandoned would otherwise end the process.
      secure.on('error', (error) => this.fail(error))
      secure.once('secureConnect', () => {
        // Only lookups can delay the check.
        problem = `cannot check the certificate of ${host}:${port}: DNS gave no answer`
        this.check(secure, tls, trust, options).then(
          (certificate) => this.succeed(secure, handler, certificate),
          (error: Error) => this.fail(error),
        )
      })
    }
    this.race = new AddressRace(
      { host, port, noDelay, keepAlive, allowHalfOpen: true, lookUp: preresolvedLookup(options) },
      { connected, failed: (error) => this.fail(error) },
    )
    this.timer = setTimeout(() => this.fail(new Error(`${problem} within ${timeoutMs} ms`)), timeoutMs)
  }

  cancel(): void {
    if (this.isOver) return
    this.conclude()
    this.race.cancel()
    this.socket?.destroy()
  }

  private async check(
    socket: TLSSocket,
    tls: TlsOptions,
    trust: PeerCertificateVerifier,
    { host, members }: ConnectOptions,
  ): Promise<X509Certificate> {
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined) throw new Error('the server shows no certificate')
    trust.check(socket, certificate)
    const address = peerAddress(socket.remoteAddress)
    if (tls.isServerNameChecked) await verifyPeerHostname(certificate, { host, address, members }, tls)
    return certificate
  }

  private fail(error: Error): void {
    if (this.isOver) return
    this.cancel()
    this.ready(error, null)
  }

  private succeed(socket: TLSSocket, handler: ConnectionHandler, certificate: X509Certificate): void {
    if (this.isOver) return
    this.conclude()
    const connection = new SecureConnection(socket, certificate, new ActionQueue(nodeScheduler, TaskPriority.HIGH))
    connection.handler = handler
    this.ready(null, connection)
  }

  private conclude(): void {
    this.isOver = true
    clearTimeout(this.timer)
  }
}

/**
 * Copies small writes and reports them as complete. A TLS write never completes synchronously, and waiting for each one would
 * pause the client's input every time. `BUFFERED_BYTES_MAX` still bounds the memory for a client that does not read.
 */
class SecureConnection implements NetworkConnection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly encryption: ConnectionEncryption
  handler: ConnectionHandler = noopConnectionHandler
  private socket: TLSSocket | null
  private readonly endings: ActionQueue
  /** Set by `destroy`. The socket itself is destroyed later, from the `endings` queue. */
  private isOver = false
  private error: Error | null = null
  private readonly written = (error?: Error | null): void => {
    if (!error && !this.isOver && this.socket?.destroyed === false) this.handler.onDrain()
  }

  constructor(socket: TLSSocket, certificate: X509Certificate | undefined, endings: ActionQueue) {
    this.socket = socket
    this.endings = endings
    this.remoteAddress = peerAddress(socket.remoteAddress)
    this.remotePort = socket.remotePort ?? 0
    this.encryption = { peerCertificate: certificate?.raw ?? null }
    socket.on('data', (chunk: Buffer) =>
      this.handler.onData(chunk, new DataView(chunk.buffer, chunk.byteOffset, chunk.length), chunk.length),
    )
    socket.on('end', () => endings.add(() => this.inputEnded()))
    socket.on('error', (error) => {
      this.error = error
    })
    socket.on('close', () => this.closed())
  }

  private inputEnded(): void {
    if (!this.isOver) this.handler.onEnd()
  }

  write(bytes: Uint8Array, length: number): boolean {
    const { socket } = this
    if (socket === null || socket.destroyed || this.isOver) return true
    const isTaken = socket.writableLength + length <= BUFFERED_BYTES_MAX
    if (isTaken) socket.write(bytes.slice(0, length))
    else socket.write(bytes.subarray(0, length), this.written)
    return isTaken
  }

  pause(): void {
    this.socket?.pause()
  }

  resume(): void {
    if (!this.isOver) this.socket?.resume()
  }

  end(): void {
    this.endings.add(() => this.socket?.end())
  }

  destroy(): void {
    this.isOver = true
    this.socket?.pause()
    this.endings.add(() => this.socket?.destroy())
  }

  private closed(): void {
    const { handler, error } = this
    this.socket = null
    this.handler = noopConnectionHandler
    handler.onClose(error)
  }
}
