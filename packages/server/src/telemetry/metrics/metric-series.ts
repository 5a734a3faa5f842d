// A time series of the main metrics over the last ten minutes, for the console's charts. A point is recorded every two seconds
// even if no page is open, so it is cheap: a dozen fields, and the histograms only if they changed. All points share one array of
// 26 KiB.

import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'
import { HistogramCheckpoint } from './log-histogram.ts'
import type { MetricReadings } from './metric-readings.ts'
import { HistoryField, METRIC_SERIES_FIELD_COUNT } from './series-fields.ts'
import type { ServerMetrics } from './server-metrics.ts'
import type { Summary } from './summary.ts'

export const METRIC_SAMPLE_INTERVAL_MS = 2000
const POINTS_MAX = 300

export class MetricSeries {
  /** Called after each new point. */
  onPoint: ((point: Float64Array) => void) | null = null
  private readonly readings: MetricReadings
  private readonly clock: Runtime['clock']
  private readonly timers: Runtime['timers']
  private readonly reads: Stream
  private readonly writes: Stream
  private readonly syncs: Stream
  /** A ring buffer, allocated for the first point. */
  private points: Float64Array | null = null
  private count = 0
  private lastMs = 0
  private timer: TimerHandle | null = null

  constructor(metrics: ServerMetrics, readings: MetricReadings, { clock, timers }: Pick<Runtime, 'clock' | 'timers'>) {
    this.readings = readings
    this.clock = clock
    this.timers = timers
    this.reads = new Stream(metrics.requests.readLatencyMs)
    this.writes = new Stream(metrics.requests.updateLatencyMs)
    this.syncs = new Stream(metrics.log.syncTimeMs)
  }

  start(): void {
    this.lastMs = this.clock.monotonicMs()
    this.schedule()
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }

  private schedule(): void {
    this.timer = this.timers.after(METRIC_SAMPLE_INTERVAL_MS, () => {
      this.take()
      this.schedule()
    })
  }

  /** All kept points, oldest first. */
  *all(): Generator<Float64Array> {
    for (let index = Math.max(this.count - POINTS_MAX, 0); index < this.count; index++) yield this.point(index)
  }

  private point(index: number): Float64Array {
    this.points ??= new Float64Array(POINTS_MAX * METRIC_SERIES_FIELD_COUNT)
    const start = (index % POINTS_MAX) * METRIC_SERIES_FIELD_COUNT
    return this.points.subarray(start, start + METRIC_SERIES_FIELD_COUNT)
  }

  private take(): void {
    const nowMs = this.clock.monotonicMs()
    const seconds = Math.max(nowMs - this.lastMs, 1) / 1000
    this.lastMs = nowMs
    const point = this.point(this.count++)
    point[HistoryField.TIME_MS] = this.clock.nowMs()
    point[HistoryField.READS] = this.reads.measure(point, HistoryField.READ_P50_MS) / seconds
    point[HistoryField.WRITES] = this.writes.measure(point, HistoryField.WRITE_P50_MS) / seconds
    point[HistoryField.OUTSTANDING] = this.readings.outstandingRequestCount
    point[HistoryField.CONNECTIONS] = this.readings.sessionConnectionCount
    this.syncs.measure(point, HistoryField.SYNC_P50_MS)
    this.onPoint?.(point)
  }
}

/** Reads the values that were added to a summary since the last reading. */
class Stream {
  private readonly summary: Summary
  private readonly mark = new HistogramCheckpoint()
  private count = 0

  constructor(summary: Summary) {
    this.summary = summary
  }

  /**
   * Writes the median and the 99th percentile of the new values to `point[at]` and `point[at + 1]`. Returns the number of new
   * values.
   */
  measure(point: Float64Array, at: number): number {
    const count = this.summary.count - this.count
    this.count = this.summary.count
    point[at] = Number.NaN
    point[at + 1] = Number.NaN
    if (count > 0) this.summary.percentilesSince(this.mark, SHARES, point, at)
    return count
  }
}

const SHARES = [0.5, 0.99]
