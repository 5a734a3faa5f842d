// Without a trust store a listener trusts the runtime's list of public authorities, from which anybody can get a certificate.

import type { Logger } from '@tskeeper/protocol/basics'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { hasClientTls, type ServerConfig } from '../../config/server-config.ts'
import type { ClientTlsSettings, TlsSettings } from '../../config/tls-settings.ts'

const EXIT_BAD_CONFIG = 2

/** Throws a `StartupError` if certificates decide who enters, or who is the superuser, and no trust store is set. */
export function checkTrustStores(config: ServerConfig): void {
  const { clientTls, peerTls, admin } = config
  const isIdentityUsed =
    clientTls.superUser !== null || (config.isEnforceAuthEnabled && config.enforceAuthSchemes.includes('x509'))
  const isNeeded = (tls: TlsSettings | null): boolean => tls?.clientCertificate === 'need'
  // A unified port admits clients without TLS, so a certificate is as optional there as with `want`.
  const isRequired = isNeeded(clientTls) && config.secureClientPort !== null
  const listeners: [tls: TlsSettings | null, isDeciding: boolean, alternative: string | null][] = [
    [
      hasClientTls(config) ? clientTls : null,
      isRequired || (clientTls.clientCertificate !== 'none' && isIdentityUsed),
      // Without certificates, their identities would be lost too.
      isIdentityUsed ? null : 'ssl.clientAuth=none',
    ],
    // Without certificates, anybody could join the ensemble and read all data.
    [peerTls, isNeeded(peerTls), null],
    [admin.isEnabled ? admin.tls : null, isNeeded(admin.tls), 'admin.needClientAuth=false'],
  ]
  for (const [tls, isDeciding, alternative] of listeners) {
    // A missing key store has an error of its own.
    if (tls === null || !isDeciding || tls.keyStore.path === null || tls.trustStore.path !== null) continue
    const opening = alternative === null ? '' : `. Only if everybody may connect without a certificate, set ${alternative}`
    throw new StartupError(
      `${tls.trustStore.key}.location is not set, so a certificate of any public authority would be admitted: set it to a file with the authorities that you trust${opening}`,
      EXIT_BAD_CONFIG,
    )
  }
}

/**
 * Asks for no certificate without a trust store, because one from any public authority would give its holder an identity. Where
 * certificates are required, `checkTrustStores` has refused the start instead.
 */
export function withoutPublicAuthorities(settings: ClientTlsSettings, logger: Logger): ClientTlsSettings {
  const { trustStore, clientCertificate } = settings
  if (trustStore.path !== null || clientCertificate === 'none') return settings
  logger.warn(
    `${trustStore.key}.location is not set, so no client gets an x509 identity: set it to a file with the authorities that you trust, or set ssl.clientAuth=none`,
  )
  return { ...settings, clientCertificate: 'none' }
}
