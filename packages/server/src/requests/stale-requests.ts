import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

export interface StaleRequestDetectorDeps {
  readonly metrics: ServerMetrics
  /** A request that waited for longer than its session's timeout is stale. */
  readonly isLatencyStale: boolean
  /** Stale requests are dropped, and their connections closed. */
  readonly isStaleDropped: boolean
}

/** Detects requests that have waited longer than their session's timeout, and counts dropped requests. */
export class StaleRequestDetector {
  private readonly deps: StaleRequestDetectorDeps

  constructor(deps: StaleRequestDetectorDeps) {
    this.deps = deps
  }

  /** Whether the connection's requests have waited longer than its session's timeout. */
  isStale({ session }: ClientConnection, waitedMs: number): boolean {
    return this.deps.isLatencyStale && session !== null && waitedMs > session.timeoutMs
  }

  /** Drops stale requests and closes their connection, if configured to. Returns whether it did. */
  dropStale(connection: ClientConnection, waitedMs: number): boolean {
    if (!this.deps.isStaleDropped || !this.isStale(connection, waitedMs)) return false
    const count = this.countDropped(connection)
    connection.dropInput()
    connection.refuse(`${count} requests waited for longer than the session's timeout`)
    return true
  }

  /** Counts the buffered requests of a closing connection as dropped, and returns their number. */
  countDropped({ input }: ClientConnection): number {
    const { throttle } = this.deps.metrics
    const count = input.countFrames()
    throttle.staleRequests += count
    throttle.staleRequestsDropped += count
    return count
  }
}
