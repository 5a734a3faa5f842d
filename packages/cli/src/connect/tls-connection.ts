// Opens a TLS connection to a member, and returns it only after the certificate was accepted, so nothing is sent before that.

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import type { TlsOptions } from '@tskeeper/client'
import { isCertificateFor, messageOf, serverNameOption } from '@tskeeper/protocol/basics'
import { awaitLookup, connectForCommand } from '@tskeeper/server/internal/runtime/node/command-dns'
import type { HostPort } from './member-endpoints.ts'

const TIMEOUT_MS = 5000
const TRUST_ADVICE = 'Name its authority with --ca FILE'
const KEY_ADVICE =
  'It may need a client certificate: name one with --cert FILE --key FILE, or zookeeper.ssl.keyStore.location in --client-configuration FILE'
/** The error codes of a TLS handshake with a plain-text port, which closes the connection or replies in its own protocol. */
const NO_TLS = /^(ECONNRESET|EPIPE|ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG))$/

export class TlsError extends Error {
  /** `refused`: the port has TLS, but one side rejects the other. */
  readonly kind: 'unreachable' | 'no TLS' | 'refused'

  constructor(kind: TlsError['kind'], message: string) {
    super(message)
    this.kind = kind
  }
}

/** Rejects with a `TlsError`. The settings are those of `ConnectSettings.tls`. */
export async function connectTls(
  { host, port }: HostPort,
  tls: TlsOptions & Pick<ConnectionOptions, 'maxVersion'>,
  signal: AbortSignal = AbortSignal.timeout(TIMEOUT_MS),
): Promise<TLSSocket> {
  const { ca, certificate: cert, key, passphrase, ciphers, versionMin: minVersion, maxVersion } = tls
  const given = Object.entries({ ca, cert, key, passphrase, ciphers, minVersion, maxVersion })
  let plain: Socket | undefined
  let socket: TLSSocket | undefined
  try {
    plain = await connectForCommand({ host, port }, signal)
    // `whyRefused` verifies the certificate instead of `rejectUnauthorized`, which knows only OpenSSL's rules and not Java's.
    socket = connect({
      ...Object.fromEntries(given.filter(([, value]) => value != null)),
      socket: plain,
      host,
      ...serverNameOption(host),
      rejectUnauthorized: false,
    })
    await once(
      socket.on('error', () => undefined),
      'secureConnect',
      { signal },
    )
    const reason = whyRefused(socket, host, tls)
    if (reason === null) return socket
    throw new TlsError('refused', reason)
  } catch (error) {
    socket?.destroy()
    plain?.destroy()
    throw error instanceof TlsError ? error : tlsErrorOf(error as Error, tls)
  }
}

function whyRefused(socket: TLSSocket, host: string, { verifyCertificate, verifyHostName }: TlsOptions): string | null {
  if (socket.authorized) return null
  const peerCertificate = socket.getPeerX509Certificate()
  const peerChain: Uint8Array[] = []
  for (let one = peerCertificate; one !== undefined; one = one.issuerCertificate) peerChain.push(one.raw)
  const code = String(socket.authorizationError)
  const wrongName = `its certificate is not for ${host}. Use a name that the certificate lists`
  if (typeof verifyCertificate === 'function' && verifyCertificate(peerChain))
    return verifyHostName === false || isCertificateFor(peerCertificate, host) ? null : wrongName
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return wrongName
  const outdated = /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/.test(code) ? whyOutdated(peerChain) : null
  if (outdated !== null) return `its certificate is refused (${code}): ${outdated}`
  return `its certificate is refused (${code}). ${code === 'CERT_HAS_EXPIRED' ? 'Renew it' : TRUST_ADVICE}`
}

/** The likely cause if a server ends a connection during the handshake or just after it. Servers do not tell the client. */
export function tlsRefusalAdvice({ certificate }: TlsOptions): string {
  const text = [certificate ?? []].flat().map((pem) => Buffer.from(pem).toString())
  const chain = text.join('').match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
  if (chain === null) return KEY_ADVICE
  try {
    const outdated = whyOutdated(chain)
    if (outdated !== null) return `Your certificate is not valid: ${outdated}`
    const { subject, issuer } = new X509Certificate(chain[0])
    return `It may not trust your certificate ${nameText(subject)}. Check that the server's trust store has the issuer ${nameText(issuer)}, and that the certificate is for clients and is not revoked`
  } catch (error) {
    return `Your certificate cannot be read: ${messageOf(error)}`
  }
}

function whyOutdated(chain: readonly (string | Uint8Array)[]): string | null {
  for (const { subject, validFrom, validTo } of chain.map((each) => new X509Certificate(each))) {
    const from = new Date(validFrom)
    const to = new Date(validTo)
    if (to.getTime() < Date.now()) return `${nameText(subject)} expired at ${to.toISOString()}. Renew it`
    if (from.getTime() > Date.now()) return `${nameText(subject)} is not valid before ${from.toISOString()}. Check the clocks`
  }
  return null
}

/** Formats a certificate's subject or issuer on one line. Node gives one attribute per line, or `undefined` for an empty name. */
function nameText(name = ''): string {
  return `"${name.replaceAll('\n', ', ')}"`
}

function tlsErrorOf(error: Error & { readonly code?: unknown; readonly reason?: string }, tls: TlsOptions): TlsError {
  const code = String(error.code)
  if (error.name === 'AbortError') return new TlsError('unreachable', 'it did not answer in time')
  if (NO_TLS.test(code)) return new TlsError('no TLS', 'it does not answer with TLS')
  if (!/^ERR_O?SSL_/.test(code)) return new TlsError('unreachable', error.message || code)
  const advice = code.startsWith('ERR_OSSL_') ? 'Check that your key store has a key and its certificate' : tlsRefusalAdvice(tls)
  return new TlsError('refused', `TLS fails (${error.reason ?? code}). ${advice}`)
}

/** Sends a four-letter word. The answer is never empty. */
export async function sendFourLetterWordOverTls(
  address: HostPort,
  word: string,
  tls: TlsOptions,
  timeoutMs: number = TIMEOUT_MS,
): Promise<string | TlsError> {
  let text = ''
  await awaitLookup(address.host)
  try {
    const socket = await connectTls(address, tls, AbortSignal.timeout(timeoutMs))
    socket.setTimeout(timeoutMs, () => socket.destroy(new TlsError('unreachable', 'it did not answer in time')))
    socket.setEncoding('utf8').write(word)
    for await (const chunk of socket) text += chunk
  } catch (error) {
    if (error instanceof TlsError) return error
  }
  // An empty reply suggests a rejected client certificate, which a TLS 1.3 server checks after the client's handshake is done.
  return text || new TlsError('refused', `it closes the connection after the TLS handshake. ${tlsRefusalAdvice(tls)}`)
}
