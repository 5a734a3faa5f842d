import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { METRIC_SAMPLE_INTERVAL_MS, MetricSeries } from '../../../src/telemetry/metrics/metric-series.ts'
import { HistoryField } from '../../../src/telemetry/metrics/series-fields.ts'
import { ServerMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { FakeReadings } from './fake-readings.ts'

class Stage {
  readonly metrics: ServerMetrics = new ServerMetrics()
  readonly readings: FakeReadings = new FakeReadings()
  readonly clock: ManualClock = new ManualClock()
  readonly series: MetricSeries
  private due: () => void = () => {}

  constructor() {
    const timers = {
      after: (_delayMs: number, callback: () => void) => {
        this.due = callback
        return { cancel: () => (this.due = () => {}) }
      },
      soon: () => {},
    }
    this.series = new MetricSeries(this.metrics, this.readings, { clock: this.clock, timers })
    this.series.start()
  }

  /** Advances to the next point. */
  tick(afterMs = METRIC_SAMPLE_INTERVAL_MS): void {
    this.clock.advance(afterMs)
    this.due()
  }

  last(field: number): number | undefined {
    return [...this.series.all()].at(-1)?.[field]
  }
}

test('a point covers the time since the previous point', () => {
  const stage = new Stage()
  const { requests, log } = stage.metrics
  requests.readLatencyMs.recordMany(1, 400)
  requests.updateLatencyMs.recordMany(8, 99)
  requests.updateLatencyMs.recordMany(64, 1)
  log.syncTimeMs.record(2)
  stage.readings.outstandingRequestCount = 3
  stage.readings.sessionConnectionCount = 12
  stage.tick()
  const nowMs = stage.clock.nowMs()
  expect([...stage.series.all()].map((point) => [...point])).toEqual([[nowMs, 200, 50, 1, 1, 8, 8, 3, 12, 2, 2]])

  requests.updateLatencyMs.record(64)
  stage.tick(4000)
  expect(stage.last(HistoryField.WRITES)).toBe(0.25)
  expect(stage.last(HistoryField.WRITE_P50_MS)).toBe(64)
  expect(stage.last(HistoryField.READS)).toBe(0)
  expect(stage.last(HistoryField.READ_P99_MS)).toBeNaN()
})

test('a point is correct if the percentiles rotated since the previous point', () => {
  const stage = new Stage()
  const { updateLatencyMs } = stage.metrics.requests
  for (let turn = 0; turn < 4; turn++) {
    updateLatencyMs.recordMany(1024, 10)
    stage.tick()
    updateLatencyMs.record(2)
    updateLatencyMs.rotate()
    updateLatencyMs.recordMany(4, 2)
    stage.tick()
    expect(stage.last(HistoryField.WRITE_P50_MS)).toBe(4)
    expect(stage.last(HistoryField.WRITE_P99_MS)).toBe(4)
  }
  updateLatencyMs.record(1024)
  updateLatencyMs.rotate()
  updateLatencyMs.rotate()
  updateLatencyMs.record(8)
  stage.tick()
  expect(stage.last(HistoryField.WRITE_P50_MS)).toBe(8)
})

test('ten minutes of points are kept, oldest first, and the listener gets each new one', () => {
  const stage = new Stage()
  for (let i = 0; i < 310; i++) {
    stage.readings.sessionConnectionCount = i
    stage.tick()
  }
  const told: number[] = []
  stage.series.onPoint = (point) => told.push(point[HistoryField.CONNECTIONS] ?? -1)
  stage.tick()
  expect(told).toEqual([309])
  const connections = Array.from(stage.series.all(), (point) => point[HistoryField.CONNECTIONS])
  expect(connections).toEqual([...Array.from({ length: 299 }, (_, index) => index + 11), 309])
  stage.series.stop()
  stage.tick()
  expect(told).toEqual([309])
})
