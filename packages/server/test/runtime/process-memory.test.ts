import { expect, test } from 'vitest'
import { oldGenerationLimitBytes, processMemoryMeter } from '../../src/runtime/process-memory.ts'

test('the meter reports the memory use and the limit of the process', () => {
  const { usedBytes, limitBytes, limitedBy } = processMemoryMeter.read(null)
  expect(usedBytes).toBeGreaterThan(1e6)
  expect(limitBytes).toBeGreaterThan(usedBytes)
  expect(limitedBy).toMatch(/^(the (limit of the container|memory of the machine)|ulimit -[dv])$/)
})

test('a configured limit replaces the limit of the machine', () => {
  expect(processMemoryMeter.read(1000)).toMatchObject({ limitBytes: 1000, limitedBy: 'memoryLimit' })
})

test.each([
  ['', 4288, 4288],
  ['--max-old-space-size=64', 112, 64],
  ['--max-old-space-size=64', 256, 64],
  ['--max-old-space-size=4096 --max_old_space_size=64', 256, 64],
  ['--max-old-space-size=64 --max-old-space-size-percentage=25', 448, 256],
  ['--max-semi-space-size=128', 896, 512],
  ['--max-old-space-size=64 --max-semi-space-size=4', 76, 64],
])('with the flags %j and a heap limit of %d MiB, the old generation has %d MiB', (flags, limit, old) => {
  const mib = 1 << 20
  expect(oldGenerationLimitBytes(limit * mib, flags, 1024 * mib)).toBe(old * mib)
})
