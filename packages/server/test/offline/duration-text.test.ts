import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { exactDurationText, readDuration } from '../../src/offline/time-format.ts'

test('a setting has the largest unit that divides it', () => {
  const settingsMs = [0, 1500, 90_000, 120_000, 3_600_001, 90_000_000, 172_800_000]
  expect(settingsMs.map(exactDurationText)).toEqual(['0 ms', '1500 ms', '90 s', '2 min', '3600001 ms', '25 h', '2 d'])
})

test('the text of every setting parses back to its value', async () => {
  const unitMs = fc.constantFrom(1, 100, 1000, 60_000, 3_600_000, 86_400_000)
  await fc.assert(fc.property(fc.nat(100_000), unitMs, (count, ms) => readDuration(exactDurationText(count * ms)) === count * ms))
})
