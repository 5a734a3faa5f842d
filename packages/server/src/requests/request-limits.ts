// Enforces the two limits on requests in progress, and queues the connections that wait because of them:
//
// - `globalOutstandingLimit` pauses each connection that has requests in progress. So does a full write path.
// - `requestThrottleLimit` stops the handling of all requests.

import { Ring } from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { PauseReason } from '../connections/listener/read-pause.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { WritePath } from '../writes/write-path.ts'

export interface RequestLimitsParts {
  readonly metrics: ServerMetrics
  readonly writes: WritePath
  /** When more requests than this are in progress, the server pauses every connection that has a request in progress. */
  readonly outstandingLimit: () => number
  /** With this many requests in progress, no further ones are handled. 0 or less means no limit. */
  readonly requestThrottleLimit: number
  /** Frames longer than this count as large. -1 disables the check. */
  readonly largeFrameThreshold: number
  /** The most bytes of large requests that may be in progress at once. */
  readonly largeFrameBytesMax: number
}

export class RequestLimits {
  /** True while `requestThrottleLimit` is reached. */
  isThrottled = false
  /** The number of reads that wait behind writes. Reads that wait only for a blocked client are excluded. */
  deferredReads = 0
  private readonly parts: RequestLimitsParts
  /** The connections that `globalOutstandingLimit` has paused, in the order in which they resume. */
  private readonly unread = new Ring<ClientConnection>()
  /** Connections whose requests wait because of `requestThrottleLimit`, in the order in which they are handled. */
  private readonly throttled = new Ring<ClientConnection>()

  constructor(parts: RequestLimitsParts) {
    this.parts = parts
  }

  /** The number of requests that have been accepted but not answered. */
  get outstanding(): number {
    return this.parts.writes.inProcess + this.deferredReads
  }

  /** Call after accepting a request that is not answered at once. Updates `isThrottled`. */
  check(): void {
    const { requestThrottleLimit } = this.parts
    if (requestThrottleLimit > 0 && this.outstanding >= requestThrottleLimit) this.isThrottled = true
  }

  /** Makes the connection wait until the server is below `requestThrottleLimit`. */
  throttle(connection: ClientConnection): void {
    this.addTo(this.throttled, connection, PauseReason.REQUEST_LIMIT)
  }

  /** Call after handling a connection's input. Pauses the connection if `globalOutstandingLimit` is exceeded. */
  inputHandled(connection: ClientConnection): void {
    if (connection.queue.size > 0 && (this.outstanding > this.parts.outstandingLimit() || this.parts.writes.isFull))
      this.addTo(this.unread, connection, PauseReason.OUTSTANDING_LIMIT)
  }

  private addTo(line: Ring<ClientConnection>, connection: ClientConnection, reason: PauseReason): void {
    if (connection.pause.has(reason)) return
    connection.pause.add(reason)
    line.push(connection)
    this.parts.metrics.throttle.waits++
  }

  /** The connection that has waited longest for `requestThrottleLimit`, if there is room for its requests now; else null. */
  nextThrottled(): ClientConnection | null {
    if (this.outstanding >= this.parts.requestThrottleLimit) return null
    this.isThrottled = false
    return this.throttled.shift()
  }

  /** The connection that has waited longest for `globalOutstandingLimit`, once the load has fallen to half of it; else null. */
  nextUnread(): ClientConnection | null {
    const { outstandingLimit, writes } = this.parts
    return this.unread.size === 0 || writes.isFull || this.outstanding > outstandingLimit() / 2 ? null : this.unread.shift()
  }

  /**
   * The client has stopped reading. The reads after its last write no longer count as in progress, so that they do not throttle
   * other clients.
   */
  blocked({ queue }: ClientConnection): void {
    this.deferredReads -= queue.readsAtEnd
  }

  /** The client reads again. */
  drained({ queue }: ClientConnection): void {
    this.deferredReads += queue.readsAtEnd
  }

  /** Discards the connection's queued requests. */
  dropQueue({ queue, isBlocked }: ClientConnection): void {
    this.deferredReads -= isBlocked ? queue.readsBeforeWrite : queue.frameCount
    queue.clear()
  }

  /** Reserves room for a write of this length. Returns the reason if there is none, and null otherwise. */
  refusalOfLength(length: number): string | null {
    const { largeFrameThreshold } = this.parts
    return length <= largeFrameThreshold || largeFrameThreshold < 0 ? null : this.refusalOfLarge(length)
  }

  private refusalOfLarge(length: number): string | null {
    const { writes, metrics, largeFrameBytesMax } = this.parts
    const heldBytes = writes.largeRequestBytes
    if (heldBytes + length <= largeFrameBytesMax) {
      writes.addLargeRequest(length)
      return null
    }
    metrics.throttle.largeRequestsRejected++
    return `no room for a large request of ${length} bytes, because other large requests hold ${heldBytes} bytes; the limit (largeRequestMaxBytes) is ${largeFrameBytesMax}`
  }
}
