// Without a trust store a listener trusts the runtime's list of public authorities, from which anybody can get a certificate.

import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { hasClientTls, type ServerConfig } from '../../config/server-config.ts'
import type { TlsSettings } from '../../config/tls-settings.ts'

const EXIT_BAD_CONFIG = 2

/** Throws a `StartupError` if certificates decide who enters, or who is the superuser, and no trust store is set. */
export function checkTrustStores(config: ServerConfig): void {
  const { clientTls, peerTls, admin } = config
  const isIdentityUsed =
    clientTls.superUser !== null || (config.isEnforceAuthEnabled && config.enforceAuthSchemes.includes('x509'))
  const isNeeded = (tls: TlsSettings | null): boolean => tls?.clientCertificate === 'need'
  const listeners: [tls: TlsSettings | null, isDeciding: boolean, alternative: string][] = [
    [
      hasClientTls(config) ? clientTls : null,
      isNeeded(clientTls) || (clientTls.clientCertificate === 'want' && isIdentityUsed),
      'ssl.clientAuth=none',
    ],
    [peerTls, isNeeded(peerTls), 'ssl.quorum.clientAuth=none'],
    [admin.isEnabled ? admin.tls : null, isNeeded(admin.tls), 'admin.needClientAuth=false'],
  ]
  for (const [tls, isDeciding, alternative] of listeners) {
    // A missing key store has an error of its own.
    if (tls === null || !isDeciding || tls.keyStore.path === null || tls.trustStore.path !== null) continue
    throw new StartupError(
      `${tls.trustStore.key}.location is not set, so a certificate of any public authority would be admitted: set it to a file with the authorities that you trust. To ask for no certificate, set ${alternative}`,
      EXIT_BAD_CONFIG,
    )
  }
}
