import { type Logger, silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import type { Clock, TimerHandle, Timers } from '../../../src/runtime/runtime.ts'
import { PauseDetector } from '../../../src/telemetry/metrics/pause-detector.ts'
import { PERCENTILE_ROTATION_MS, PercentileRotator } from '../../../src/telemetry/metrics/percentile-rotator.ts'
import { ServerMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { Summary } from '../../../src/telemetry/metrics/summary.ts'
import { recordTraffic } from './record-traffic.ts'

/** Holds one timer at a time, which the test fires with any delay. */
class LateTimers implements Clock, Timers {
  timeMs = 0
  waiting: { dueMs: number; callback: () => void } | null = null

  nowMs(): number {
    return this.timeMs
  }

  monotonicMs(): number {
    return this.timeMs
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    this.waiting = { dueMs: this.timeMs + delayMs, callback }
    return { cancel: () => (this.waiting = null) }
  }

  soon(): void {
    throw new Error('not used here')
  }

  /** Fires the pending timer this many milliseconds late. */
  come(lateMs: number): void {
    const timer = this.waiting
    if (timer === null) throw new Error('no timer is waiting')
    this.waiting = null
    this.timeMs = timer.dueMs + lateMs
    timer.callback()
  }
}

const options = { pauseMonitorSleepTimeMs: 500, pauseInfoThresholdMs: 1000, pauseWarnThresholdMs: 10_000 }

test('a pause above the threshold is recorded, and its length decides the log level', () => {
  const timers = new LateTimers()
  const pauses = new Summary()
  const logged: string[] = []
  const logger: Logger = {
    ...silentLogger,
    info: (message) => logged.push(`info ${message}`),
    warn: (message) => logged.push(`warn ${message}`),
  }
  new PauseDetector(options, timers, timers, logger, pauses).start()
  for (const lateMs of [0, 999, 1500, 20_000, 3]) timers.come(lateMs)
  expect(pauses).toMatchObject({ count: 2, sum: 21_500, minimum: 1500, max: 20_000 })
  expect(logged).toEqual([
    'info The server was held up for about 1500 ms and served nobody in that time',
    'warn The server was held up for about 20000 ms and served nobody in that time',
  ])
})

test('a stopped detector leaves no timer', () => {
  const timers = new LateTimers()
  const detector = new PauseDetector(options, timers, timers, silentLogger, new Summary())
  detector.start()
  timers.come(0)
  detector.stop()
  expect(timers.waiting).toBeNull()
})

test('percentiles drop values after two rotations, in single summaries and in sets', () => {
  const timers = new LateTimers()
  const metrics = new ServerMetrics()
  const window = new PercentileRotator(metrics, timers)
  window.start()
  metrics.requests.readLatencyMs.record(5)
  recordTraffic(metrics.requests.readTraffic, '/a/b', 7)
  const [traffic] = Array.from(metrics.requests.readTraffic.summaries.entries(), ([, summary]) => summary)
  timers.come(0)
  expect(timers.timeMs).toBe(PERCENTILE_ROTATION_MS)
  expect(metrics.requests.readLatencyMs.percentile(0.5)).toBe(5)
  expect(traffic?.percentile(0.5)).toBe(7)
  timers.come(0)
  expect(metrics.requests.readLatencyMs.percentile(0.5)).toBeNaN()
  expect(traffic?.percentile(0.5)).toBeNaN()
  expect(metrics.requests.readLatencyMs.count).toBe(1)
  window.stop()
  expect(timers.waiting).toBeNull()
})
