import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { ServerContext } from '../context/server-context.ts'

/** Detects requests that have waited longer than their session's timeout, and counts dropped requests. */
export class StaleRequestDetector {
  private readonly context: ServerContext

  constructor(context: ServerContext) {
    this.context = context
  }

  /** Whether the connection's requests have waited longer than its session's timeout. */
  isStale({ session }: ClientConnection, waitedMs: number): boolean {
    return this.context.config.requestStaleLatencyCheck && session !== null && waitedMs > session.timeoutMs
  }

  /** Drops stale requests and closes their connection, if configured to. Returns whether it did. */
  dropStale(connection: ClientConnection, waitedMs: number): boolean {
    if (!this.context.config.requestThrottleDropStale || !this.isStale(connection, waitedMs)) return false
    const count = this.countDropped(connection)
    connection.dropInput()
    connection.refuse(`${count} requests waited for longer than the session's timeout`)
    return true
  }

  /** Counts the buffered requests of a closing connection as dropped, and returns their number. */
  countDropped({ input }: ClientConnection): number {
    const { throttle } = this.context.metrics
    const count = input.countFrames()
    throttle.staleRequests += count
    throttle.staleRequestsDropped += count
    return count
  }
}
