// Sets up HTTPS for the admin and metrics ports. This module is loaded only if HTTPS is configured.

import type { Disk } from '@tskeeper/storage/disk/disk'
import type { HttpTlsSettings } from '../../config/tls-settings.ts'
import type { HttpTls } from '../../runtime/http.ts'
import type { RateLimitedWarnings } from '../../runtime/rate-limited-warnings.ts'
import { loadListenerTlsOptions, type TlsPurpose } from './tls-network-setup.ts'

/** The kind of port, which determines the settings that supply its keys. */
export type HttpPortKind = 'admin' | 'metrics'

const PURPOSES: Readonly<Record<HttpPortKind, TlsPurpose>> = {
  admin: { name: 'HTTPS', need: 'the admin server uses HTTPS', settings: 'ssl.quorum.*' },
  metrics: { name: 'HTTPS for metrics', need: 'the metrics endpoint uses HTTPS', settings: 'metricsProvider.ssl.*' },
}

/** Throws a `StartupError` for unusable keys or certificates. */
export function createHttpTls(use: HttpPortKind, settings: HttpTlsSettings, disk: Disk, warnings: RateLimitedWarnings): HttpTls {
  return {
    options: loadListenerTlsOptions(settings, PURPOSES[use], disk),
    isPlainAccepted: settings.isPlainAccepted,
    gate: {
      // The HTTP listener limits its connections itself.
      begin: () => true,
      end: (address, error) => {
        if (error !== null) warnings.warn(error.message, address, `No HTTPS with ${address}: ${error.message}`)
      },
    },
  }
}
