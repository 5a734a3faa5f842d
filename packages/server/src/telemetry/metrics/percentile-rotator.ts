import type { TimerHandle, Timers } from '../../runtime/runtime.ts'
import { METRICS } from './metric-table.ts'
import type { ServerMetrics } from './server-metrics.ts'

/** The rotation interval. Percentiles cover the current and the previous interval: five to ten minutes. */
export const PERCENTILE_ROTATION_MS: number = 5 * 60 * 1000

/** Rotates all summaries, which drops the values recorded before the previous call. */
export function rotatePercentiles(metrics: ServerMetrics): void {
  metrics.log.lastSyncsMs.rotate()
  for (const metric of METRICS) {
    if (metric.kind === 'summary') metric.read(metrics).rotate()
    if (metric.kind !== 'summary set') continue
    for (const [, summary] of metric.read(metrics)) summary.rotate()
  }
}

/** Rotates the percentiles periodically. */
export class PercentileRotator {
  private readonly metrics: ServerMetrics
  private readonly timers: Timers
  private timer: TimerHandle | null = null

  constructor(metrics: ServerMetrics, timers: Timers) {
    this.metrics = metrics
    this.timers = timers
  }

  start(): void {
    this.timer = this.timers.after(PERCENTILE_ROTATION_MS, () => {
      rotatePercentiles(this.metrics)
      this.start()
    })
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }
}
