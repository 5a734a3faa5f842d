import { expect, test } from 'vitest'
import { hoursOf } from '../../src/config/parse-hours.ts'

test.each([
  ['36', 36],
  ['-1', -1],
  ['+2D', 48],
  ['-30m', -0.5],
  ['1800000MS', 0.5],
  ['1d12h', 36],
  ['2w', 336],
  ['1.5h', 1.5],
  ['2147483647d', 24 * 2147483647],
])('%s means %d hours, without a warning', (text, hours) => {
  expect(hoursOf(text, 'it', expect.unreachable)).toBe(hours)
})

test('a capital M keeps meaning minutes, with a warning', () => {
  const warnings: string[] = []
  expect(hoursOf('6M', 'history.retain=6M', (warning) => warnings.push(warning))).toBe(0.1)
  expect(warnings).toEqual(['history.retain=6M counts as minutes, not months: write 6m for minutes, or days, as in 30d'])
})

test.each(['', '1.5', '1y', '1 month', '1M2d', '1h30', '99999999999d'])('"%s" is refused', (text) => {
  expect(() => hoursOf(text, 'it')).toThrow('it must be a number of hours, or one with a unit (ms, s, m, h, d, w)')
})
