import { ConfigError } from '@tskeeper/core'
import type { ClientCertificate, TlsVersion } from '../runtime/tls.ts'
import type { Settings } from './settings.ts'

/** The TLS settings of one listener: `ssl.*` for clients, `ssl.quorum.*` for peers. The files are not read until TLS is used. */
export interface TlsSettings {
  readonly keyStore: StoreSettings
  readonly trustStore: StoreSettings
  /** The stores for outgoing connections; null if they are the listener's. See `outgoingTls`. */
  readonly outgoing: Stores | null
  readonly versionMin: TlsVersion
  readonly versionMax: TlsVersion
  /** The configured cipher suites; empty for the runtime's defaults. */
  readonly cipherSuites: readonly string[]
  readonly clientCertificate: ClientCertificate
  readonly isServerNameChecked: boolean
  readonly isClientNameChecked: boolean
  readonly areNamesLookedUp: boolean
  readonly isRevocationChecked: boolean
  readonly detectionTimeoutMs: number
  /** The files are read again when they change. */
  readonly isReloaded: boolean
}

type Stores = Pick<TlsSettings, 'keyStore' | 'trustStore'>

export interface ClientTlsSettings extends TlsSettings {
  /** The plain listener accepts TLS, too. */
  readonly isPortUnified: boolean
  /** The maximum number of concurrent handshakes; 0 or less means no limit. */
  readonly handshakesMax: number
  /** The certificate subject of the superuser. */
  readonly superUser: string | null
}

/** TLS between the members of an ensemble. */
export interface PeerTlsSettings extends TlsSettings {
  /** This server uses TLS when it connects to another one. */
  readonly isSpoken: boolean
  /** This server accepts both TLS and plain connections from peers. */
  readonly isPortUnified: boolean
}

/** TLS for an HTTP port. The admin server uses the peers' keys, as in Apache's server. The metrics endpoint has its own. */
export interface HttpTlsSettings extends TlsSettings {
  /** The same port also accepts plain HTTP. */
  readonly isPlainAccepted: boolean
}

/** A file with keys or certificates. */
export interface StoreSettings {
  /** The prefix of its settings, such as `ssl.keyStore`. */
  readonly key: string
  /** Null if no file is configured. */
  readonly path: string | null
  readonly password: string | null
  /** A file that contains the password. It overrides `password`. */
  readonly passwordPath: string | null
  /** If null, the type is detected from the contents. */
  readonly type: string | null
}

/** On a port for both TLS and plain connections, the default timeout for a connection's first bytes. */
const DETECTION_TIMEOUT_MS = 5000
/** Oldest first. */
const VERSIONS: readonly TlsVersion[] = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3']
const USUAL_VERSIONS: readonly TlsVersion[] = ['TLSv1.2', 'TLSv1.3']

/** The settings with which this server connects to a listener that is configured like its own. */
export function outgoingTls<Tls extends TlsSettings>(settings: Tls): Tls {
  return { ...settings, ...settings.outgoing, outgoing: null }
}

/** Reads the TLS settings for clients. Throws `ConfigError`. */
export function readClientTls(settings: Settings, hasSecurePort: boolean): ClientTlsSettings {
  const isPortUnified = settings.boolean('client.portUnification')
  if (hasSecurePort || isPortUnified) {
    refuseOcsp(settings, 'ssl.')
    refuseOtherScheme(settings)
  }
  return {
    ...readTlsSettings(settings, 'ssl.'),
    isPortUnified,
    handshakesMax: settings.integer('netty.server.outstandingHandshake.limit'),
    superUser: settings.text('X509AuthenticationProvider.superUser') || null,
  }
}

/** Reads the TLS settings for peers; null if TLS between servers is off. Throws `ConfigError`. */
export function readPeerTls(settings: Settings): PeerTlsSettings | null {
  const isSpoken = settings.boolean('sslQuorum')
  const isPortUnified = settings.boolean('portUnification')
  if (!isSpoken && !isPortUnified) return null
  refuseOcsp(settings, 'ssl.quorum.')
  return { ...readTlsSettings(settings, 'ssl.quorum.'), isSpoken, isPortUnified }
}

/** Reads the TLS settings of the admin server; null without HTTPS. Throws `ConfigError`. */
export function readAdminTls(settings: Settings): HttpTlsSettings | null {
  const isForced = settings.boolean('admin.forceHttps')
  if (!settings.boolean('admin.portUnification') && !isForced) return null
  refuseOcsp(settings, 'ssl.quorum.')
  const ofPeers = readTlsSettings(settings, 'ssl.quorum.')
  const { trustStore } = outgoingTls(ofPeers)
  // Apache's admin server verifies its clients with `trustStore`, even if `server.trustStore` is set. So members connect to an admin port
  // with the certificate from `keyStore`, which `trustStore` accepts.
  const hasTwoTrustStores = trustStore.path !== null && trustStore.key !== ofPeers.trustStore.key
  return {
    ...ofPeers,
    ...(hasTwoTrustStores ? { trustStore, outgoing: null } : {}),
    clientCertificate: settings.boolean('admin.needClientAuth') ? 'need' : 'none',
    // Do not match the certificate against the client's host, because operators connect from arbitrary hosts.
    isClientNameChecked: false,
    isPlainAccepted: !isForced,
  }
}

/** Reads the TLS settings of the metrics endpoint. Throws `ConfigError`. */
export function readMetricsTls(settings: Settings, isPlainAccepted: boolean): HttpTlsSettings {
  const prefix = 'metricsProvider.ssl.'
  const trustStore = readStore(settings, `${prefix}trustStore`)
  const isNeeded = settings.boolean(`${prefix}need.client.auth`)
  if (isNeeded && trustStore.path === null) {
    throw new ConfigError(
      `${prefix}need.client.auth is true, but ${prefix}trustStore.location is not set`,
      `set it to a file with the certificate authorities of the metrics clients. Only if everybody may read the metrics, set ${prefix}need.client.auth=false`,
    )
  }
  return {
    keyStore: readStore(settings, `${prefix}keyStore`),
    trustStore,
    outgoing: null,
    ...readVersions(settings, `${prefix}enabledProtocols`),
    cipherSuites: settings.list(`${prefix}ciphersuites`),
    clientCertificate: isNeeded ? 'need' : settings.boolean(`${prefix}want.client.auth`) ? 'want' : 'none',
    isServerNameChecked: true,
    // Do not match the certificate against the client's host, because scrapers connect from arbitrary hosts.
    isClientNameChecked: false,
    areNamesLookedUp: false,
    isRevocationChecked: false,
    detectionTimeoutMs: DETECTION_TIMEOUT_MS,
    isReloaded: true,
    isPlainAccepted,
  }
}

/** Rejects a custom `ssl.authProvider`. Falling back to x509 could accept certificates that the custom provider would reject. */
function refuseOtherScheme(settings: Settings): void {
  const scheme = settings.given('ssl.authProvider') ?? 'x509'
  if (scheme.toLowerCase() === 'x509') return
  throw new ConfigError(
    `No auth provider configured for the SSL authentication scheme '${scheme}'.`,
    'ssl.authProvider must be x509',
  )
}

/** Rejects `ocsp=true`. Ignoring it would accept revoked certificates. */
function refuseOcsp(settings: Settings, prefix: 'ssl.' | 'ssl.quorum.'): void {
  if (!settings.boolean(`${prefix}ocsp`)) return
  throw new ConfigError(
    `${prefix}ocsp is not supported yet`,
    `remove the line, and set ${prefix}crl=true with lists of revoked certificates in the trust store`,
  )
}

/** Throws `ConfigError` for invalid settings. */
function readTlsSettings(settings: Settings, prefix: 'ssl.' | 'ssl.quorum.'): TlsSettings {
  const isServerNameChecked = settings.boolean(`${prefix}hostnameVerification`)
  const detectionTimeoutMs = settings.integer(`${prefix}handshakeDetectionTimeoutMillis`)
  return {
    ...readStores(settings, prefix),
    ...readVersions(settings, settings.text(`${prefix}enabledProtocols`) ? `${prefix}enabledProtocols` : `${prefix}protocol`),
    cipherSuites: settings.list(`${prefix}ciphersuites`),
    clientCertificate: settings.textOrDefault(`${prefix}clientAuth`).toLowerCase() as ClientCertificate,
    isServerNameChecked,
    isClientNameChecked: settings.boolean(`${prefix}clientHostnameVerification`) && isServerNameChecked,
    areNamesLookedUp: settings.boolean(`${prefix}allowReverseDnsLookup`),
    isRevocationChecked: settings.boolean(`${prefix}crl`),
    detectionTimeoutMs: detectionTimeoutMs > 0 ? detectionTimeoutMs : DETECTION_TIMEOUT_MS,
    isReloaded: settings.boolean(prefix === 'ssl.' ? 'client.certReload' : 'sslQuorumReloadCertFiles'),
  }
}

/** `server.trustStore` replaces `trustStore` for incoming connections, and `client.keyStore` replaces `keyStore` for outgoing ones. */
function readStores(settings: Settings, prefix: string): Stores & Pick<TlsSettings, 'outgoing'> {
  const keyStore = readStore(settings, `${prefix}keyStore`)
  const trustStore = readStore(settings, `${prefix}trustStore`)
  const clientKeyStore = readStore(settings, `${prefix}client.keyStore`)
  const serverTrustStore = readStore(settings, `${prefix}server.trustStore`)
  if (clientKeyStore.path === null && serverTrustStore.path === null) return { keyStore, trustStore, outgoing: null }
  return {
    keyStore,
    trustStore: serverTrustStore.path === null ? trustStore : serverTrustStore,
    outgoing: { keyStore: clientKeyStore.path === null ? keyStore : clientKeyStore, trustStore },
  }
}

function readStore(settings: Settings, key: string): StoreSettings {
  return {
    key,
    path: settings.text(`${key}.location`) || null,
    password: settings.text(`${key}.password`) || null,
    passwordPath: settings.text(`${key}.passwordPath`) || null,
    type: settings.text(`${key}.type`)?.toUpperCase() || null,
  }
}

function readVersions(settings: Settings, key: string): Pick<TlsSettings, 'versionMin' | 'versionMax'> {
  const words = settings.list(key)
  // The runtime accepts only a version range. Extend it down from the newest listed version, and stop at the first unlisted one.
  const newest = VERSIONS.findLastIndex((version) => words.includes(version))
  const wanted = VERSIONS.slice(
    VERSIONS.findLastIndex((version, index) => index < newest && !words.includes(version)) + 1,
    newest + 1,
  )
  // In Java, the protocol name "TLS" selects the default versions.
  const versions = words.length === 0 || words.join() === 'TLS' ? USUAL_VERSIONS : wanted
  const [versionMin] = versions
  const versionMax = versions.at(-1)
  if (versionMin !== undefined && versionMax !== undefined) return { versionMin, versionMax }
  throw new ConfigError(`${key} contains no TLS version`, `${key}=${words.join()} must hold one of: ${VERSIONS.join(', ')}`)
}
