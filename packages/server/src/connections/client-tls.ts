// Sets up TLS for client connections. Only servers that use it load this file.

import type { Logger } from '@tskeeper/protocol/basics'
import type { Disk } from '@tskeeper/storage/disk/disk'
import type { ClientTlsSettings } from '../config/tls-settings.ts'
import type { RateLimitedWarnings } from '../runtime/rate-limited-warnings.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { HandshakeGate, SecureNetwork } from '../runtime/tls.ts'
import { CertificateExpiryMonitor } from '../security/tls/certificate-expiry-monitor.ts'
import { CertificateReloader } from '../security/tls/certificate-reloader.ts'
import { loadListenerTlsOptions, openSecureNetwork, type TlsPurpose } from '../security/tls/tls-network-setup.ts'
import { withoutPublicAuthorities } from '../security/tls/trust-store-check.ts'
import type { SecurityMetrics, ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { ClientListener } from './listener/client-listener.ts'

const FOR_CLIENTS: TlsPurpose = { name: 'TLS for clients', need: 'clients are to be served over TLS', settings: 'ssl.*' }

export interface ClientTlsDeps {
  readonly settings: ClientTlsSettings
  readonly runtime: Runtime
  readonly logger: Logger
  readonly warnings: RateLimitedWarnings
  readonly metrics: ServerMetrics
  readonly listener: ClientListener
}

export class ClientTls {
  readonly network: SecureNetwork
  private readonly renewal: CertificateReloader
  private readonly watch: CertificateExpiryMonitor

  private constructor(network: SecureNetwork, renewal: CertificateReloader, watch: CertificateExpiryMonitor) {
    this.network = network
    this.renewal = renewal
    this.watch = watch
  }

  /** Rejects with a `StartupError` if the settings, keys or certificates are invalid. */
  static async open({ settings: configured, runtime, logger, warnings, metrics, listener }: ClientTlsDeps): Promise<ClientTls> {
    const settings = withoutPublicAuthorities(configured, logger)
    const handshakes = new TlsHandshakeLimiter({
      listener,
      warnings,
      metrics: metrics.security,
      countMax: settings.handshakesMax,
    })
    const { network, options } = await openSecureNetwork(settings, FOR_CLIENTS, runtime, handshakes)
    const watch = new CertificateExpiryMonitor({ use: 'clients', settings, ...runtime, logger, metrics: metrics.security })
    watch.watch(options)
    const renewal = new CertificateReloader({ settings, ...runtime, logger, network, watch })
    renewal.start()
    metrics.backgroundTasks.monitor('keys for clients', renewal)
    return new ClientTls(network, renewal, watch)
  }

  /** Stops reloading and monitoring the certificates. The listeners stay open, because they belong to the caller. */
  stop(): void {
    this.renewal.stop()
    this.watch.stop()
  }
}

/** Throws a `StartupError` if the keys or certificates are invalid. */
export function checkClientTlsKeys(settings: ClientTlsSettings, disk: Disk): void {
  loadListenerTlsOptions(settings, FOR_CLIENTS, disk)
}

interface TlsHandshakeLimiterDeps {
  readonly listener: Pick<ClientListener, 'admits'>
  readonly metrics: SecurityMetrics
  readonly warnings: RateLimitedWarnings
  /** The most concurrent handshakes. 0 or less means no limit. */
  readonly countMax: number
}

/** Limits TLS handshakes. A handshake is expensive, so a client that would be refused afterwards is refused before it. */
class TlsHandshakeLimiter implements HandshakeGate {
  private readonly deps: TlsHandshakeLimiterDeps
  private readonly countByAddress: Map<string, number> = new Map()

  constructor(deps: TlsHandshakeLimiterDeps) {
    this.deps = deps
  }

  begin(address: string): boolean {
    const { listener, metrics, warnings, countMax } = this.deps
    if (countMax > 0 && metrics.tlsHandshakesOutstanding >= countMax) {
      metrics.tlsHandshakesExceeded++
      const message = `Too many TLS handshakes - max is ${countMax} (netty.server.outstandingHandshake.limit): refused /${address}`
      warnings.warn('handshakes', address, message)
      return false
    }
    const count = this.countByAddress.get(address) ?? 0
    if (!listener.admits(address, count)) return false
    this.countByAddress.set(address, count + 1)
    metrics.tlsHandshakesOutstanding++
    return true
  }

  end(address: string, error: Error | null): void {
    const { metrics, warnings } = this.deps
    const count = (this.countByAddress.get(address) ?? 1) - 1
    if (count > 0) this.countByAddress.set(address, count)
    else this.countByAddress.delete(address)
    metrics.tlsHandshakesOutstanding--
    if (error === null) return
    metrics.tlsHandshakesFailed++
    warnings.warn(error.message, address, `No TLS with /${address}: ${error.message}`)
  }
}
