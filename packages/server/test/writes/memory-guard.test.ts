import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import type { MemoryReading } from '../../src/runtime/process-memory.ts'
import { PrepMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { MemoryGuard, memoryReserveOf } from '../../src/writes/memory-guard.ts'
import { fakeMemoryMeter, MIB, memoryGuardOf } from '../fake-memory.ts'

/** A fake process whose memory use is slightly more than it has allocated. */
class Process {
  usedBytes = 100 * MIB
  looks = 0
  readonly clock = new ManualClock()
  readonly logger = new RecordingLogger()
  readonly metrics = new PrepMetrics()
  readonly guard: MemoryGuard

  constructor(memoryLimitBytes = 0) {
    const read = (configuredBytes: number | null): MemoryReading => {
      this.looks++
      return { usedBytes: this.usedBytes, limitBytes: configuredBytes ?? 1000 * MIB, limitedBy: 'a test' }
    }
    this.guard = new MemoryGuard({
      meter: { read },
      memoryLimitBytes,
      clock: this.clock,
      logger: this.logger,
      metrics: this.metrics,
    })
  }

  take(bytes: number): boolean {
    const isTaken = this.guard.take(bytes)
    if (isTaken) this.usedBytes += bytes
    return isTaken
  }
}

test('new data is refused before the memory runs out, and accepted again when memory is free', () => {
  const server = new Process()
  while (server.take(10_000));
  const freeBytes = 1000 * MIB - server.usedBytes
  expect(freeBytes / memoryReserveOf(1000 * MIB)).toBeCloseTo(1, 1)
  expect(server.metrics.outOfMemory).toBe(1)
  server.usedBytes -= 200 * MIB
  expect(server.take(10_000)).toBe(false)
  server.clock.advance(100)
  expect(server.take(10_000)).toBe(true)
  expect(server.logger.lines.map((line) => line.split(':')[0])).toEqual([
    'error The server refuses new data, since its memory is nearly used up',
    'info The server takes new data again',
  ])
})

test('a full server has an allowance of 256 KiB', () => {
  const server = new Process()
  while (server.take(10_000));
  expect(Array.from({ length: 300 }, () => server.guard.takeAllowance(1024)).filter(Boolean)).toHaveLength(256)
})

test('a full server admits the ends of jobs while half of its reserve is free', () => {
  const server = new Process()
  while (server.take(10_000));
  while (server.guard.takeForJobEnd(10_000)) server.usedBytes += 10_000
  expect((1000 * MIB - server.usedBytes) / memoryReserveOf(1000 * MIB)).toBeCloseTo(0.5, 2)
  server.usedBytes -= MIB
  expect(server.guard.takeForJobEnd(10_000)).toBe(true)
})

test('memory is measured once for many writes, and not for each refused write', () => {
  const server = new Process()
  for (let i = 0; i < 10_000; i++) server.take(1000)
  expect(server.looks).toBeLessThan(10)
  server.usedBytes = 1000 * MIB
  for (let i = 0; i < 10_000; i++) server.take(1000)
  expect(server.looks).toBeLessThan(10)
  expect(server.metrics.outOfMemory).toBeGreaterThan(5000)
})

test('a configured limit replaces the limit of the system, and a negative one disables the guard', () => {
  const small = new Process(200 * MIB)
  while (small.take(MIB));
  expect(small.usedBytes).toBeLessThan(200 * MIB - memoryReserveOf(200 * MIB) + 5 * MIB)
  const free = new Process(-1)
  expect([free.take(10_000 * MIB), free.take(10_000 * MIB), free.looks]).toEqual([true, true, 0])
})

test('the reserve is a fraction of the limit, with a lower and an upper bound', () => {
  expect([64, 200, 1000, 100_000].map((mib) => memoryReserveOf(mib * MIB) / MIB)).toEqual([16, 48, 150, 1024])
})

test('garbage is collected before a request is refused, but not for every refusal', () => {
  let usedBytes = 399 * MIB
  const collect = vi.fn(() => {
    usedBytes = 100 * MIB
  })
  const guard = memoryGuardOf({ ...fakeMemoryMeter(() => usedBytes), collect })
  expect([guard.takeSpare(MIB), collect.mock.calls.length]).toEqual([false, 0])
  guard.dropped(20 * MIB)
  expect([guard.takeSpare(MIB), collect.mock.calls.length]).toEqual([true, 1])
})

test('with a full heap, large requests are refused and small ones are still served', () => {
  const guard = memoryGuardOf({ ...fakeMemoryMeter(() => 0), heapRoomBytes: () => 0 })
  expect([guard.takeSpare(MIB, MIB), guard.takeSpare(MIB, 20 * MIB)]).toEqual([true, false])
  expect(guard.shortage).toContain('ZK_SERVER_HEAP')
})

test('watches that hold half of the data budget must leave a quarter of that budget free', () => {
  const refusals = [250, 260].map((usedMib) => {
    const holder = { watchBytes: 171 * MIB, bufferBytes: () => 0, refuse: vi.fn() }
    memoryGuardOf(fakeMemoryMeter(() => usedMib * MIB)).holdWatches(holder, MIB)
    return holder.refuse.mock.calls.length
  })
  expect(refusals).toEqual([0, 1])
})

test.each([
  ['a tenth of the limit', 100, 100],
  ['a third of the memory that is free without it', 820, 20],
  ['a hundredth of the limit on a full server', 900, 10],
])('the window of transactions gets %s', (_, usedMib, roomMib) => {
  const server = new Process()
  server.usedBytes = usedMib * MIB
  expect(server.guard.windowCapacity(30 * MIB) / MIB).toBeCloseTo(roomMib)
})
