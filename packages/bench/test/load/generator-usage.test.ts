import { expect, test } from 'vitest'
import { LoadGeneratorMeter, monotonicMs } from '../../src/load/generator-usage.ts'

/** Blocks the thread, as if another process had the CPU. */
function block(ms: number): void {
  const endMs = performance.now() + ms
  while (performance.now() < endMs);
}

function turns(): Promise<void> {
  return new Promise((resolve) => setTimeout(() => setImmediate(resolve), 10))
}

test('a gap in which the generator polled and found nothing is attributed to the server', async () => {
  const meter = new LoadGeneratorMeter()
  const lastReplyMs = performance.now()
  block(60)
  await turns()
  meter.endGap(lastReplyMs)
  expect(meter.end().longestGapMs).toBeGreaterThan(59)
})

test('a gap in which the generator did not poll is attributed to the generator', () => {
  const meter = new LoadGeneratorMeter()
  const lastReplyMs = performance.now()
  block(60)
  meter.endGap(lastReplyMs)
  expect(meter.end().longestGapMs).toBe(0)
})

test('the generator’s own stalls and its processor time are reported', async () => {
  const beginMs = monotonicMs()
  const meter = new LoadGeneratorMeter()
  await turns()
  block(60)
  await turns()
  const { usage, interval } = meter.end()
  expect(usage.longestStallMs).toBeGreaterThan(50)
  expect(usage.cpuS).toBeGreaterThan(0)
  expect(interval.beginMs).toBeGreaterThanOrEqual(beginMs)
  expect(interval.endMs).toBeGreaterThan(interval.beginMs)
})
