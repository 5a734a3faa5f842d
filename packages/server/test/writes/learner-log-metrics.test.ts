import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { LogMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { LearnerLogMetrics } from '../../src/writes/learner-log-metrics.ts'

/** Sets up a sync of two transactions that has been running for a millisecond. */
function twoInSync(): { readonly clock: ManualClock; readonly log: LogMetrics; readonly times: LearnerLogMetrics } {
  const clock = new ManualClock()
  const log = new LogMetrics()
  const times = new LearnerLogMetrics(log, clock)
  times.writing(2)
  times.syncing()
  clock.advance(1)
  return { clock, log, times }
}

test('transactions written during a sync wait for it to end, and share the next sync', () => {
  const { clock, log, times } = twoInSync()
  times.written()
  for (const count of [1, 3]) {
    times.writing(count)
    times.written()
    clock.advance(2)
  }
  times.synced()
  expect([log.flushTimeMs.count, log.flushTimeMs.max, log.queueTimeMs.max, log.batchSize.max]).toEqual([2, 5, 0, 2])
  times.syncing()
  clock.advance(10)
  times.synced()
  expect([log.flushTimeMs.count, log.flushTimeMs.max, log.batchSize.max]).toEqual([6, 10, 4])
  // One transaction has waited for 4 ms, and three for 2 ms.
  expect([log.queueTimeMs.count, log.queueTimeMs.sum, log.queueAndFlushTimeMs.sum]).toEqual([6, 10, 2 * 5 + 14 + 3 * 12])
  expect([log.requestsQueued, log.queueSize.count, log.processTimeMs.count, log.processTimeMs.sum]).toEqual([6, 3, 3, 1])
  // A sync without new transactions records nothing.
  times.syncing()
  times.synced()
  expect(log.batchSize.count).toBe(2)
})

test('two overlapping syncs each record their own writes', () => {
  const { clock, log, times } = twoInSync()
  times.writing(3)
  times.syncing()
  clock.advance(1)
  times.synced()
  clock.advance(3)
  times.synced()
  expect([log.flushTimeMs.count, log.flushTimeMs.sum, log.queueTimeMs.max]).toEqual([5, 2 * 2 + 3 * 4, 0])
})
