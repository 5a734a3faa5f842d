import type { Clock } from '../runtime/runtime.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

/** The timestamps of the requests being handled. All requests of a chunk share one clock reading. */
export class RequestTimestamps {
  /** The monotonic time of the current chunk or batch. */
  nowMs = 0
  /** How long the requests waited before they were handled; usually 0. */
  waitedMs = 0
  /** For the metrics: the requests of the current chunk that were handled, and the reads that were answered at once. */
  handledCount = 0
  answeredCount = 0
  /** The wall-clock time, or -1 until a request needs it. */
  private wallMs = -1
  private readonly clock: Clock
  private readonly metrics: ServerMetrics

  constructor(clock: Clock, metrics: ServerMetrics) {
    this.clock = clock
    this.metrics = metrics
  }

  /** Call before handling requests. `waitingSinceMs` is -1 if they have just arrived. */
  begin(waitingSinceMs: number): void {
    this.nowMs = this.clock.monotonicMs()
    this.wallMs = -1
    this.waitedMs = waitingSinceMs < 0 ? 0 : this.nowMs - waitingSinceMs
  }

  /** The wall-clock time of the current requests. */
  wallClockMs(): number {
    if (this.wallMs < 0) this.wallMs = this.clock.nowMs()
    return this.wallMs
  }

  /** Records the latency of the reads. Each read is charged the time of its whole chunk. */
  record(arrivedMs: number, isStale: boolean): void {
    const { requests, throttle } = this.metrics
    const { handledCount, answeredCount } = this
    if (isStale) throttle.staleRequests += handledCount
    throttle.queueTimeMs.recordMany(this.waitedMs, handledCount)
    this.handledCount = 0
    if (answeredCount === 0) return
    const elapsedMs = this.clock.monotonicMs() - arrivedMs
    requests.latency.recordMany(elapsedMs, answeredCount)
    requests.readLatencyMs.recordMany(elapsedMs, answeredCount)
    this.answeredCount = 0
  }
}
