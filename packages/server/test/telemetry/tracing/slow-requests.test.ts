import { Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { SlowRequestCollector } from '../../../src/telemetry/tracing/slow-requests.ts'

function slowRequests(pathDepth = 1): SlowRequestCollector {
  return new SlowRequestCollector({ endpoint: '', thresholdMs: 100, maxPerSecond: 3, pathDepth }, new ManualClock())
}

/** Returns whether a trace was built for the request. */
function offer(slow: SlowRequestCollector, durationMs: number, path = '/'): boolean {
  if (!slow.wants(durationMs)) return false
  slow.add({ op: Op.getData, xid: 1, arrivedMs: 0, stages: [['read', durationMs]], client: null, path, transaction: null })
  return true
}

test('a much slower request replaces the fastest one, and the next batch starts again at the threshold', () => {
  const slow = slowRequests()
  for (const ms of [100, 120, 110, 130, 140, 900]) offer(slow, ms)
  expect(slow.take().map(({ durationMs }) => durationMs)).toEqual([900, 130, 120])
  expect([offer(slow, 100), offer(slow, 101)]).toEqual([false, true])
})

test('a million increasingly slow requests cause only a few traces to be built', () => {
  const slow = slowRequests()
  let describedCount = 0
  for (let i = 0; i < 1_000_000; i++) if (offer(slow, 101 + i / 100)) describedCount++
  expect(describedCount).toBeLessThan(30)
  expect(slow.take()[0]?.durationMs).toBeGreaterThan(5000)
})

test.each([
  [0, '/a/b/c', undefined],
  [1, '/', '/'],
  [2, '/a/b/c', '/a/b'],
  [9, '/a/b/c', '/a/b/c'],
  [1, `/${'😀'.repeat(200)}`, `/${'😀'.repeat(127)}\ufffd`],
])('a path is truncated to depth %i and to the maximum length', (depth, path, shown) => {
  const slow = slowRequests(depth)
  offer(slow, 200, path)
  expect(slow.take()[0]?.attributes['tskeeper.path']).toBe(shown)
})
