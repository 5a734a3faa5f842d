import { connect, type Socket } from 'node:net'
import type { ConnectionOptions, checkServerIdentity, TLSSocket } from 'node:tls'
import { isCertificateFor, isIpAddress, serverNameOption } from '@tskeeper/protocol/basics'
import { asError, inspected, messageOf } from '../callback-errors.ts'
import { DIRECT_CONNECT } from './direct-connect.ts'
import type { TlsOptions } from './tls-options.ts'
import type { Transport, TransportConnection, TransportHandler, TransportTarget } from './transport.ts'

const INPUT_BYTES = 64 * 1024

/**
 * One input buffer for all plain sockets. Sharing is safe because handlers use it only until they return. A buffer per socket
 * would be most of an idle client's memory.
 */
const sharedInput = new Uint8Array(INPUT_BYTES)
const sharedView = new DataView(sharedInput.buffer)

/** Connections over the sockets of `node:net`, encrypted by `node:tls` if the client uses TLS. */
export const nodeTransport: Transport = {
  connect(target: TransportTarget, handler: TransportHandler): TransportConnection {
    const connection = new NodeConnection(handler)
    if (target.tls === null) connection.openPlain(target)
    else connection.openEncrypted(target, target.tls)
    return connection
  },
}

Object.defineProperty(nodeTransport, DIRECT_CONNECT, { value: Reflect.get(nodeTransport, 'connect') })

class NodeConnection implements TransportConnection {
  readonly #handler: TransportHandler
  #socket: Socket | null = null
  #isDestroyed = false
  #isWaitingForDrain = false
  #error: Error | null = null
  readonly #written = (): void => this.#writeFinished()

  constructor(handler: TransportHandler) {
    this.#handler = handler
  }

  openPlain(target: TransportTarget): void {
    const socket = connect({
      host: target.address,
      port: target.port,
      noDelay: true,
      onread: {
        buffer: sharedInput,
        callback: (length) => {
          this.#handler.onData(sharedInput, sharedView, length)
          return true
        },
      },
    })
    this.#attachListeners(socket, 'connect')
  }

  /** `node:tls` is loaded on demand, because it takes longer to load than the rest of the client. */
  openEncrypted(target: TransportTarget, tls: TlsOptions): void {
    import('node:tls').then(
      ({ connect: connectTls, checkServerIdentity }) => {
        if (this.#isDestroyed) return this.#handler.onClose(null)
        let socket: TLSSocket
        try {
          socket = connectTls(tlsConnectionOptions(target, tls, checkServerIdentity))
        } catch (error) {
          // The key or certificate is invalid, or they do not match.
          return this.#handler.onClose(asError(error))
        }
        socket.on('data', (chunk: Buffer) => {
          this.#handler.onData(chunk, new DataView(chunk.buffer, chunk.byteOffset, chunk.length), chunk.length)
        })
        this.#attachListeners(socket, 'secureConnect', () => certificateError(socket, target, tls))
      },
      (error: unknown) => this.#handler.onClose(asError(error)),
    )
  }

  /** Calls `verify` when the connection is open, and closes the connection with the error that it returns. */
  #attachListeners(socket: Socket, opened: 'connect' | 'secureConnect', verify = acceptAny): void {
    this.#socket = socket
    socket.setNoDelay(true)
    socket.once(opened, () => {
      const refusal = verify()
      if (refusal === null) this.#handler.onOpen()
      else socket.destroy(refusal)
    })
    socket.on('error', (error) => {
      this.#error = error
    })
    // Not `once`, which would allocate four more objects per client. A socket closes only once anyway.
    socket.on('close', () => this.#handler.onClose(this.#error))
  }

  write(bytes: Uint8Array, length: number): boolean {
    const socket = this.#socket
    if (socket === null || socket.destroyed) return true
    socket.write(bytes.subarray(0, length), this.#written)
    // If the kernel accepted all bytes at once, nothing is queued and the array can be reused.
    if (socket.writableLength === 0) return true
    this.#isWaitingForDrain = true
    return false
  }

  #writeFinished(): void {
    if (!this.#isWaitingForDrain || this.#socket === null || this.#socket.writableLength > 0) return
    this.#isWaitingForDrain = false
    if (!this.#socket.destroyed) this.#handler.onDrain()
  }

  destroy(): void {
    this.#isDestroyed = true
    this.#socket?.destroy()
  }
}

function tlsConnectionOptions(
  target: TransportTarget,
  tls: TlsOptions,
  checkName: typeof checkServerIdentity,
): ConnectionOptions {
  const name = tls.serverName ?? target.host
  return {
    host: target.address,
    port: target.port,
    ...serverNameOption(name),
    ...(tls.ca === undefined ? {} : { ca: Array.isArray(tls.ca) ? tls.ca.map(pemText) : pemText(tls.ca as string | Uint8Array) }),
    ...(tls.certificate === undefined ? {} : { cert: pemText(tls.certificate) }),
    ...(tls.key === undefined ? {} : { key: pemText(tls.key) }),
    ...(tls.passphrase === undefined ? {} : { passphrase: tls.passphrase }),
    ...(tls.versionMin === undefined ? {} : { minVersion: tls.versionMin }),
    ...(tls.ciphers === undefined ? {} : { ciphers: tls.ciphers }),
    // A custom `verifyCertificate` function is called after the handshake, so Node must not reject the certificate first.
    rejectUnauthorized: typeof tls.verifyCertificate === 'function' ? false : (tls.verifyCertificate ?? true),
    // Without a server name, Node would check the certificate against the address, even if that stands for a host name.
    checkServerIdentity: (dialled, certificate) =>
      tls.verifyHostName === false ? undefined : checkName(isIpAddress(name) ? dialled : name, certificate),
  }
}

function acceptAny(): Error | null {
  return null
}

/** Runs a custom `verifyCertificate` function on a certificate that Node did not accept. Returns an error if it is refused. */
function certificateError(socket: TLSSocket, target: TransportTarget, tls: TlsOptions): Error | null {
  const { verifyCertificate, verifyHostName = true, serverName: name = target.host } = tls
  if (typeof verifyCertificate !== 'function' || socket.authorized) return null
  const certificate = socket.getPeerX509Certificate()
  const peerChain: Uint8Array[] = []
  for (let one = certificate; one !== undefined; one = one.issuerCertificate) peerChain.push(one.raw)
  const reason = String(socket.authorizationError)
  // WRONG_NAME means a valid chain for another host name, which `verifyCertificate` cannot override.
  const refusal = `the certificate of the server is refused: ${reason}`
  try {
    const verdict: unknown = reason !== WRONG_NAME && verifyCertificate(peerChain)
    if (!verdict) return new Error(refusal)
    if (typeof Reflect.get(Object(verdict), 'then') === 'function') {
      Promise.resolve(verdict).catch(() => {})
      return new Error(`${refusal}; verifyCertificate returned a promise, and must return true or false`)
    }
  } catch (error) {
    return new Error(`${refusal}; verifyCertificate threw ${inspected(() => String(error), messageOf(error))}`, { cause: error })
  }
  // Node checks the host name only if it accepts the chain, so check it here.
  return !verifyHostName || isCertificateFor(certificate, name)
    ? null
    : new Error(`the certificate of the server is not for ${name}`)
}

const WRONG_NAME = 'ERR_TLS_CERT_ALTNAME_INVALID'

function pemText(pem: string | Uint8Array): string {
  return typeof pem === 'string' ? pem : new TextDecoder().decode(pem)
}
