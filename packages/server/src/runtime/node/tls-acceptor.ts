// Performs the TLS handshake on accepted sockets. They are handed to a `tls.Server` that does not listen itself, so that the
// first byte can be inspected beforehand and plain connections can share the port.

import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { clearTimeout, setTimeout } from 'node:timers'
import type { SecureContextOptions, TLSSocket, Server as TlsServer } from 'node:tls'
import { type CertificateRole, CertificateTrust } from '../certificates/certificate-trust.ts'
import { type MemberHosts, PROBE_DESCRIPTOR_SHARE, PROBE_GRACE_MS, peerAddress } from '../network.ts'
import { describeNonTlsInput } from '../protocol-detection.ts'
import type { HandshakeGate, TlsOptions } from '../tls.ts'
import { defaultCaCertificates } from './default-ca-certificates.ts'
import { verifyPeerHostname } from './peer-hostname.ts'
import { TlsHandshakeQueue } from './tls-handshake-queue.ts'

// Load `node:tls` here, because in a single-file bundle a static import would load it at every start.
const { createServer: createTlsServer, getCiphers } = process.getBuiltinModule('node:tls')

/** The first byte of every TLS connection. No plain connection of a client or an ensemble member begins with it. */
const HANDSHAKE_RECORD = 0x16

/** The most sockets that get `PROBE_GRACE_MS` at a time: a full accept queue on Linux. */
const SILENT_MAX = 4096

/** The most intermediate CAs that are cached. Real deployments have fewer. */
const REMEMBERED_MAX = 8

export interface TlsAcceptorDeps {
  readonly options: TlsOptions
  readonly gate: HandshakeGate
  /** Absent unless the port is for ensemble members. */
  readonly members?: MemberHosts | undefined
  /** Called after a successful handshake. The client's certificate, if any, has been verified. */
  readonly acceptSecure: (socket: TLSSocket, certificate: X509Certificate | undefined) => void
  /** Receives the paused sockets of clients that do not use TLS; null if the port accepts only TLS. */
  readonly acceptPlain: ((socket: Socket) => void) | null
}

export class TlsAcceptor {
  private readonly deps: TlsAcceptorDeps
  private readonly server: TlsServer
  private trust: PeerCertificateVerifier
  /** The handshakes in progress, by address and port. */
  private readonly handshakes: Map<string, { readonly address: string; readonly socket: Socket }> = new Map()
  /** Each port has its own queue, so that ensemble members do not wait behind clients. */
  private readonly queue = new TlsHandshakeQueue()
  private isClosed = false
  /** The number of sockets that have yet to send a byte or to close. */
  private silentCount = 0

  /** Throws if the options are invalid. */
  constructor(deps: TlsAcceptorDeps) {
    this.deps = deps
    const { options } = deps
    this.trust = new PeerCertificateVerifier(options, 'client')
    this.server = createTlsServer({
      ...secureContextOptions(options),
      handshakeTimeout: options.handshakeTimeoutMs,
      requestCert: options.clientCertificate !== 'none',
      // Turn off Node's rejection. `admit` verifies the certificate instead, and can report the reason for a rejection.
      rejectUnauthorized: false,
    })
    this.server.on('tlsClientError', (error, socket) => {
      this.conclude(endpointOf(socket), error)
      // Destroy the socket, because Node leaves it open after a handshake timeout.
      socket.destroy()
    })
    this.server.on('secureConnection', (socket) => {
      this.admit(socket).catch((error: Error) => {
        this.conclude(endpointOf(socket), error)
        socket.destroy()
      })
    })
  }

  /** Replaces the keys and certificates for new handshakes. */
  renew(options: TlsOptions): void {
    this.server.setSecureContext(secureContextOptions(options))
    this.trust = new PeerCertificateVerifier(options, 'client')
  }

  /** From now on, sockets are closed instead of being passed on. */
  close(): void {
    this.isClosed = true
  }

  /** Takes an accepted socket, which must be paused. At least `usedShare` of the descriptors for clients are in use. */
  take(socket: Socket, usedShare = 0): void {
    this.queue.accepted()
    // A half-close during the handshake counts as a disconnect. Half-open connections are allowed again after the handshake.
    socket.allowHalfOpen = false
    const { acceptPlain, options } = this.deps
    if (acceptPlain !== null) this.detect(socket, options.detectionTimeoutMs)
    else if (this.silentCount < SILENT_MAX && usedShare < PROBE_DESCRIPTOR_SHARE)
      this.detect(socket, Math.min(PROBE_GRACE_MS, options.handshakeTimeoutMs))
    else void this.encrypt(socket)
  }

  /**
   * Waits for the first byte, which shows TLS. A client that closes without one is a probe, and no failed handshake. A client that sends
   * nothing in time is treated as unencrypted, if the port allows that.
   */
  private detect(socket: Socket, timeoutMs: number): void {
    const { acceptPlain } = this.deps
    this.silentCount++
    const ignore = (): void => {}
    const decide = (isTimedOut = false): void => {
      forget()
      if (socket.destroyed) return
      const first = socket.read() as Buffer | null
      if (first !== null) socket.unshift(first)
      if (this.isClosed || (first === null && !isTimedOut)) socket.destroy()
      else if (acceptPlain === null || first?.[0] === HANDSHAKE_RECORD) void this.encrypt(socket)
      else {
        socket.allowHalfOpen = true
        acceptPlain(socket)
      }
      socket.off('error', ignore)
    }
    const forget = (): void => {
      this.silentCount--
      clearTimeout(timer)
      socket.off('readable', decide).off('close', forget)
    }
    const timer = setTimeout(() => decide(true), timeoutMs)
    socket.on('error', ignore)
    socket.on('close', forget)
    socket.on('readable', decide)
  }

  private async encrypt(socket: Socket): Promise<void> {
    const address = peerAddress(socket.remoteAddress)
    const endpoint = endpointOf(socket)
    socket.on('error', () => {})
    if (!(await this.deps.gate.begin(address))) {
      socket.destroy()
      return
    }
    // End any earlier handshake with this key. Sockets that were reset before they were accepted have no address, so they share a key.
    this.conclude(endpoint, new Error('the client has disconnected'))
    this.handshakes.set(endpoint, { address, socket })
    const gone = (): void =>
      this.conclude(endpoint, socket.errored ?? (socket.bytesRead === 0 ? null : new Error('the client has disconnected')))
    socket.once('close', gone)
    if (socket.destroyed) gone()
    else this.queue.add(socket, this.deps.options.handshakeTimeoutMs, (input) => this.begin(socket, input))
  }

  private begin(socket: Socket, input: Buffer): void {
    // Detect other protocols first, because OpenSSL would report them all as a wrong version number.
    const sent = describeNonTlsInput(input)
    if (sent === null) this.server.emit('connection', socket)
    else socket.destroy(new Error(`the client sent ${sent}, but this port expects TLS`))
  }

  /** Reports the end of a handshake. One failure can cause several calls, and only the first one counts. */
  private conclude(endpoint: string, error: Error | null): void {
    const handshake = this.handshakes.get(endpoint)
    if (handshake === undefined) return
    this.handshakes.delete(endpoint)
    this.queue.ended(handshake.socket)
    this.deps.gate.end(handshake.address, error)
  }

  private async admit(socket: TLSSocket): Promise<void> {
    const { options, members, acceptSecure } = this.deps
    socket.allowHalfOpen = true
    // Until a connection takes over the socket, an error without a listener would end the process.
    socket.on('error', () => {})
    const certificate = options.clientCertificate === 'none' ? undefined : socket.getPeerX509Certificate()
    if (certificate === undefined) {
      if (options.clientCertificate === 'need') throw new Error('the client shows no certificate')
    } else {
      this.trust.check(socket, certificate)
      const address = peerAddress(socket.remoteAddress)
      if (options.isClientNameChecked) await verifyPeerHostname(certificate, { host: null, address, members }, options)
    }
    this.conclude(endpointOf(socket), null)
    if (this.isClosed) socket.destroy()
    else if (!socket.destroyed) acceptSecure(socket, certificate)
  }
}

/** Verifies the certificates of peers. */
export class PeerCertificateVerifier {
  private readonly role: CertificateRole
  private readonly options: TlsOptions
  /** Created when OpenSSL first rejects a certificate. */
  private trust: CertificateTrust | null = null
  /** Intermediate CAs from earlier accepted chains. A resumed TLS session provides only the peer's own certificate. */
  private readonly intermediates: Map<string, X509Certificate> = new Map()

  constructor(options: TlsOptions, role: CertificateRole) {
    this.options = options
    this.role = role
  }

  /** Throws unless the peer's certificate is trusted. */
  check(socket: TLSSocket, certificate: X509Certificate): void {
    if (socket.authorized) return
    const { authorities, revocationLists } = this.options
    if (authorities !== null) {
      this.trust ??= new CertificateTrust(authorities, revocationLists)
      const issuers = issuersOf(certificate)
      const presented = socket.isSessionReused() ? [...issuers, ...this.intermediates.values()] : issuers
      if (this.trust.accepts([certificate, ...presented], this.role, Date.now())) {
        this.remember(issuers)
        return
      }
    }
    throw new Error(`the certificate of the ${this.role} is refused: ${String(socket.authorizationError)}`)
  }

  private remember(issuers: readonly X509Certificate[]): void {
    for (const issuer of issuers) {
      this.intermediates.delete(issuer.fingerprint256)
      this.intermediates.set(issuer.fingerprint256, issuer)
    }
    for (const oldest of this.intermediates.keys()) {
      if (this.intermediates.size <= REMEMBERED_MAX) break
      this.intermediates.delete(oldest)
    }
  }
}

/** The chain that the peer sent after its own certificate. */
function issuersOf(certificate: X509Certificate): X509Certificate[] {
  const issuers: X509Certificate[] = []
  for (let issuer = certificate.issuerCertificate; issuer !== undefined; issuer = issuer.issuerCertificate) issuers.push(issuer)
  return issuers
}

/** The default suites, best first: those of TLS 1.3, and ECDHE. The CBC suites are for old clients, and for versions before TLS 1.2. */
const FORWARD_SECRET_SUITES = [
  ...['TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256', 'TLS_AES_128_GCM_SHA256'],
  ...[
    'AES128-GCM-SHA256',
    'AES256-GCM-SHA384',
    'CHACHA20-POLY1305',
    'AES128-SHA256',
    'AES256-SHA384',
    'AES128-SHA',
    'AES256-SHA',
  ].flatMap((cipher) => [`ECDHE-RSA-${cipher}`, `ECDHE-ECDSA-${cipher}`]),
].join(':')

function endpointOf(socket: Socket): string {
  return `${socket.remoteAddress}:${socket.remotePort}`
}

/** Throws if a cipher suite is unknown. */
export function secureContextOptions(options: TlsOptions): SecureContextOptions {
  const { identity, revocationLists, ciphers, versionMin, versionMax } = options
  const authorities = options.authorities ?? defaultCaCertificates()
  const known = ciphers.length === 0 ? [] : getCiphers()
  for (const cipher of ciphers) {
    // Node supports the DHE suites, but does not list them.
    if (!known.includes(cipher.toLowerCase()) && !cipher.startsWith('DHE-RSA-'))
      throw new Error(`there is no cipher suite ${cipher}`)
  }
  return {
    minVersion: versionMin,
    maxVersion: versionMax,
    // As in Java, any certificate in the trust store can end a chain, not only a root CA.
    allowPartialTrustChain: true,
    ...(identity === null ? {} : { key: identity.privateKey, cert: identity.certificates }),
    ...(authorities === null ? {} : { ca: [...authorities] }),
    ...(revocationLists.length === 0 ? {} : { crl: [...revocationLists] }),
    // Without parameters, OpenSSL would skip the listed DHE suites.
    ...(ciphers.length === 0 ? { ciphers: FORWARD_SECRET_SUITES } : { ciphers: ciphers.join(':'), dhparam: 'auto' }),
  }
}
