// Sets up TLS between ensemble members. This module is loaded only if that is configured.
//
//   sslQuorum  portUnification   connects with   accepts
//   true       false             TLS             TLS
//   true       true              TLS             both
//   false      true              plain           both
//
// Rolling restarts through these rows, from bottom to top, turn TLS on without downtime, as with Apache's servers.

import type { Logger } from '@tskeeper/protocol/basics'
import { outgoingTls, type PeerTlsSettings } from '../../config/tls-settings.ts'
import type { Network } from '../../runtime/network.ts'
import { RateLimitedWarnings } from '../../runtime/rate-limited-warnings.ts'
import type { Runtime } from '../../runtime/runtime.ts'
import type { HandshakeGate, SecureNetwork, TlsOptions } from '../../runtime/tls.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import { CertificateExpiryMonitor, type CertificateUse } from './certificate-expiry-monitor.ts'
import { CertificateReloader } from './certificate-reloader.ts'
import { openSecureNetwork, type TlsPurpose } from './tls-network-setup.ts'

const BETWEEN_SERVERS: TlsPurpose = {
  name: 'TLS between servers',
  need: 'TLS between servers is on',
  settings: 'ssl.quorum.*',
}

/** The limit for concurrent incoming handshakes. An ensemble has few members, but anyone can start a handshake. */
const HANDSHAKES_MAX = 256

/** A TLS network with one key store and one trust store. */
interface Side {
  readonly use: CertificateUse
  readonly settings: PeerTlsSettings
  readonly network: SecureNetwork
  readonly options: TlsOptions
}

interface PeerTlsDeps {
  readonly runtime: Runtime
  readonly logger: Logger
  readonly warnings: RateLimitedWarnings
  /** Two if outgoing connections have their own stores, otherwise one. */
  readonly sides: readonly Side[]
}

export class PeerTls {
  /** The network for all connections between servers. */
  readonly network: Network
  private readonly deps: PeerTlsDeps
  private readonly running: (CertificateReloader | CertificateExpiryMonitor)[] = []

  private constructor(network: Network, deps: PeerTlsDeps) {
    this.network = network
    this.deps = deps
  }

  /** Rejects with a `StartupError` if the settings or files are unusable. */
  static async open(settings: PeerTlsSettings, runtime: Runtime, logger: Logger): Promise<PeerTls> {
    const warnings = new RateLimitedWarnings(logger, runtime.timers)
    const gate = new PeerHandshakes(warnings)
    const openSide = async (use: CertificateUse, settings: PeerTlsSettings): Promise<Side> => ({
      use,
      settings,
      ...(await openSecureNetwork(settings, BETWEEN_SERVERS, runtime, gate)),
    })
    const incoming = await openSide('servers', settings)
    const outgoing = settings.outgoing === null ? incoming : await openSide('servers_outgoing', outgoingTls(settings))
    const accepting = settings.isPortUnified ? incoming.network.unified : incoming.network
    const connecting = settings.isSpoken ? outgoing.network : runtime.network
    const network: Network = {
      listen: (options, accept, ready) => accepting.listen(options, accept, ready),
      connect: (options, handler, ready) => connecting.connect(options, handler, ready),
    }
    return new PeerTls(network, { runtime, logger, warnings, sides: [...new Set([incoming, outgoing])] })
  }

  /** Starts watching for certificate expiry and, if reloading is enabled, for changed files. */
  start({ security: metrics, backgroundTasks }: ServerMetrics): void {
    const { runtime, logger, sides } = this.deps
    for (const { use, settings, network, options } of sides) {
      const watch = new CertificateExpiryMonitor({ use, settings, ...runtime, logger, metrics })
      watch.watch(options)
      const renewal = new CertificateReloader({ settings, ...runtime, logger, network, watch })
      renewal.start()
      backgroundTasks.monitor(`keys for ${use}`, renewal)
      this.running.push(watch, renewal)
    }
  }

  stop(): void {
    for (const task of this.running.splice(0)) task.stop()
    this.deps.warnings.stop()
  }
}

class PeerHandshakes implements HandshakeGate {
  private readonly warnings: RateLimitedWarnings
  private count = 0

  constructor(warnings: RateLimitedWarnings) {
    this.warnings = warnings
  }

  begin(address: string): boolean {
    if (this.count >= HANDSHAKES_MAX) {
      this.warnings.warn(
        'handshakes',
        address,
        `A connection from ${address} to the ports for servers was closed: too many TLS handshakes are in progress`,
      )
      return false
    }
    this.count++
    return true
  }

  end(address: string, error: Error | null): void {
    this.count--
    if (error !== null)
      this.warnings.warn(
        error.message,
        address,
        `No TLS with ${address}, which connected to a port for servers: ${error.message}`,
      )
  }
}
