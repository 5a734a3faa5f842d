import { expect, test } from 'vitest'
import { claimsInWindow, encodeRateLog } from '../../src/queues/rate-log.ts'

const WINDOW_MS = 60_000

/** Claims as much as the log allows, up to `batchMax` every `stepMs`, for twenty windows. Returns the time of each claim. */
function saturate(rate: number, batchMax: number, stepMs: number): number[] {
  const times: number[] = []
  let data = encodeRateLog([], 0)
  let mtimeMs = 0
  const write = (nowMs: number, countMax: number): void => {
    const recent = claimsInWindow(data, mtimeMs, WINDOW_MS, mtimeMs)
    const count = Math.min(countMax, rate - recent.reduce((sum, record) => sum + record.count, 0))
    ;[data, mtimeMs] = [encodeRateLog(recent, count), nowMs]
    times.push(...Array.from({ length: count }, () => nowMs))
  }
  for (let nowMs = 0; nowMs < 20 * WINDOW_MS; nowMs += stepMs) for (const countMax of [0, batchMax]) write(nowMs, countMax)
  expect(data.length).toBe(encodeRateLog([], 0).length)
  return times
}

test.each([
  [1, 1, 100],
  [100, 64, 100],
  [100, 1, 500],
  [1_000, 3, 150],
])('a rate of %i is never exceeded and nearly reached, in batches of %i every %i ms', (rate, batchMax, stepMs) => {
  const times = saturate(rate, batchMax, stepMs)
  expect(times.filter((timeMs, index) => timeMs - (times[index - rate] ?? -WINDOW_MS) < WINDOW_MS)).toEqual([])
  expect(times.length).toBeGreaterThanOrEqual(0.95 * 20 * rate)
})

test('after the clock is set back, earlier claims count for one more window', () => {
  const recent = claimsInWindow(encodeRateLog([{ count: 5, timeMs: 86_400_000 }], 0), 1_000, WINDOW_MS, 1_000)
  const countAt = (mtimeMs: number): number => claimsInWindow(encodeRateLog(recent, 0), mtimeMs, WINDOW_MS, mtimeMs).length
  expect([countAt(WINDOW_MS + 999), countAt(WINDOW_MS + 1_000)]).toEqual([1, 0])
})
