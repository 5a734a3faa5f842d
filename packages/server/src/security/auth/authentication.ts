import { AclSchemes, hasScheme, type Identity, x509Scheme } from '@tskeeper/core'
import { type Logger } from '@tskeeper/protocol/basics'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { type SecurityMetrics } from '../../telemetry/metrics/server-metrics.ts'
import { type AuthOptions } from './auth-options.ts'
import { type AuthConnection, type AuthProvider } from './auth-provider.ts'
import { DigestProvider } from './digest-provider.ts'
import { EnsembleAuthProvider } from './ensemble-provider.ts'
import { ipIdentity, ipProvider } from './ip-provider.ts'
import { type SaslAuthenticator } from './sasl-authenticator.ts'
import { saslProvider } from './sasl-provider.ts'
import { X509Provider } from './x509-provider.ts'

const EXIT_INVALID_CONFIGURATION = 2
const PACKAGE = 'org.apache.zookeeper.server.auth.'

/**
 * A server's client authentication: the providers, their ACL schemes, and the mandatory schemes. Built once from the
 * configuration.
 */
export class Authentication {
  /** For ACL checks, for setting ACLs and for `whoAmI`. */
  readonly schemes: AclSchemes
  readonly mandatory: MandatoryAuth
  readonly skipAcl: boolean
  /** Null if SASL is not configured. SASL requests then get an empty reply, as from Apache's server. */
  readonly sasl: SaslAuthenticator | null
  /** Whether a client stays connected after its SASL login fails. */
  readonly keepsSaslFailedClients: boolean
  private readonly providers: ReadonlyMap<string, AuthProvider>

  /** Throws a `StartupError` if a mandatory scheme has no provider. */
  constructor(options: AuthOptions, logger: Logger, metrics: SecurityMetrics, sasl: SaslAuthenticator | null) {
    this.providers = chooseProviders(options, logger, metrics)
    this.schemes = new AclSchemes([...this.providers.values()].map((provider) => provider.aclScheme))
    for (const scheme of options.mandatorySchemes) this.requireProvider(scheme)
    this.mandatory = new MandatoryAuth(options.mandatorySchemes)
    this.skipAcl = options.skipAcl
    this.sasl = sasl
    this.keepsSaslFailedClients = options.keepsSaslFailedClients && !options.mandatorySchemes.includes('sasl')
    if (sasl !== null && !this.providers.has('sasl'))
      logger.info(`For ACLs with the scheme sasl the configuration needs authProvider.1=${PACKAGE}SASLAuthenticationProvider`)
    if (options.skipAcl) logger.warn('skipACL=yes: no ACL is checked, every client may do everything')
  }

  /** The identities of a new connection: its IP address, and the subject of its certificate if it has one. */
  identitiesAtStart(connection: AuthConnection): Identity[] {
    const ofCertificate = connection.encryption === undefined ? null : this.authenticate(x509Scheme.name, null, connection)
    return [ipIdentity(connection), ...(ofCertificate ?? [])]
  }

  /**
   * Handles an auth packet. Returns the identities to add, or null for AUTHFAILED, which also closes the connection. The scheme
   * `sasl` always fails here, because SASL uses its own operation.
   */
  authenticate(scheme: string | null, data: Uint8Array | null, connection: AuthConnection): readonly Identity[] | null {
    const provider = scheme === null ? undefined : this.providers.get(scheme)
    return provider === undefined ? null : provider.authenticate(data, connection)
  }

  /** Whether a client that fails with this scheme is disconnected without an answer. */
  refusesSilently(scheme: string | null): boolean {
    return scheme !== null && this.providers.get(scheme)?.refusesSilently === true
  }

  private requireProvider(scheme: string): void {
    if (this.providers.has(scheme)) return
    const present = [...this.providers.keys()].join(', ')
    throw new StartupError(
      `clients must authenticate with ${scheme} (enforce.auth.schemes or sessionRequireClientSASLAuth), but there is no provider for it: ` +
        `the available schemes are ${present}`,
      EXIT_INVALID_CONFIGURATION,
    )
  }
}

function chooseProviders(options: AuthOptions, logger: Logger, metrics: SecurityMetrics): ReadonlyMap<string, AuthProvider> {
  const digestProvider = new DigestProvider({ algorithm: options.digestAlgorithm, superDigest: options.superDigest })
  const x509Provider = new X509Provider(options.x509SuperUser)
  const providers = new Map<string, AuthProvider>()
  providers.set(ipProvider.scheme, ipProvider)
  if (options.isDigestAuthEnabled) providers.set(digestProvider.scheme, digestProvider)
  if (options.isX509Enabled) providers.set(x509Provider.scheme, x509Provider)
  for (const [property, className] of options.authProviders) {
    if (className === `${PACKAGE}DigestAuthenticationProvider`) providers.set(digestProvider.scheme, digestProvider)
    else if (className === `${PACKAGE}X509AuthenticationProvider`) providers.set(x509Provider.scheme, x509Provider)
    else if (className === `${PACKAGE}EnsembleAuthenticationProvider`)
      providers.set('ensemble', new EnsembleAuthProvider(options.ensembleNames, metrics))
    else if (className === `${PACKAGE}SASLAuthenticationProvider`) providers.set('sasl', saslProvider(options.anySaslUserId))
    else if (className !== `${PACKAGE}IPAuthenticationProvider`) warnOfMissingProvider(property, className, logger)
  }
  if (options.superDigest !== null && !providers.has(digestProvider.scheme)) {
    logger.warn('superDigest is set but the digest scheme is off: nobody can become the super user')
  }
  return providers
}

/** Apache's providers that we do not implement, with their schemes. */
const missingProviders: ReadonlyMap<string, string> = new Map([
  [`${PACKAGE}znode.groupacl.X509ZNodeGroupAclProvider`, 'x509'],
  [`${PACKAGE}KeyAuthenticationProvider`, 'key'],
])

function warnOfMissingProvider(property: string, className: string, logger: Logger): void {
  const scheme = missingProviders.get(className)
  const consequence = 'clients that use it get AuthFailed, and ACLs with its scheme cannot be set'
  if (scheme !== undefined)
    logger.warn(`${property}=${className}: the scheme ${scheme} is not available in this version; ${consequence}`)
  else logger.warn(`${property}=${className}: unknown provider; ${consequence}`)
}

/**
 * The schemes of which a client must satisfy at least one. Until it does, only the connect handshake, `auth` and `sasl` are
 * served. Any other request, even a ping or closeSession, gets SESSIONCLOSEDREQUIRESASLAUTH with zxid 0 and no body, and the
 * connection is closed.
 */
export class MandatoryAuth {
  readonly schemes: readonly string[]
  /** False if authentication is optional, which is the default. */
  readonly isEnforced: boolean

  constructor(schemes: readonly string[]) {
    this.schemes = schemes
    this.isEnforced = schemes.length > 0
  }

  isSatisfied(identities: readonly Identity[]): boolean {
    return !this.isEnforced || this.schemes.some((scheme) => hasScheme(identities, scheme))
  }
}
