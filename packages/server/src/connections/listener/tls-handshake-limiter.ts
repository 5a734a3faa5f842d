import type { RateLimitedWarnings } from '../../runtime/rate-limited-warnings.ts'
import type { HandshakeGate } from '../../runtime/tls.ts'
import type { SecurityMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { ClientListener } from './client-listener.ts'

export interface TlsHandshakeLimiterDeps {
  readonly listener: Pick<ClientListener, 'admits'>
  readonly metrics: SecurityMetrics
  readonly warnings: RateLimitedWarnings
  /** The most concurrent handshakes. 0 or less means no limit. */
  readonly countMax: number
}

/** Limits TLS handshakes. A handshake is expensive, so a client that would be refused afterwards is refused before it. */
export class TlsHandshakeLimiter implements HandshakeGate {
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
