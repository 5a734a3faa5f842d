import { expect, test } from 'vitest'
import { agoText, bytesText, compactNumberText, latencyText, pluralize } from '../../src/text/quantities.ts'

test('numbers are shortened to at most three significant digits', () => {
  expect([0, 0.25, 1.234, 12.34, 340.4, 999.4, 999.6, 4321, 9_995, 12_345, 999_400, 999_600].map(compactNumberText)).toEqual([
    '0',
    '0.25',
    '1.2',
    '12',
    '340',
    '999',
    '1,000',
    '4,321',
    '10k',
    '12k',
    '999k',
    '1M',
  ])
})

test('latencies use the unit that gives the shortest text', () => {
  expect([0, 0.0071, 0.04, 0.0996, 0.16, 4.56, 122.4, 999.6, 1500].map(latencyText)).toEqual([
    '0 ms',
    '7.1 µs',
    '40 µs',
    '0.1 ms',
    '0.16 ms',
    '4.6 ms',
    '122 ms',
    '1 s',
    '1.5 s',
  ])
})

test('an age has one unit, and no fraction', () => {
  const ages = [-5000, 1500, 12_340, 59_990, 200_000, 187_200_000].map((ageMs) => agoText(0, ageMs))
  expect(ages).toEqual(['now', 'now', '12 s ago', '59 s ago', '3 min ago', '2 d ago'])
})

test('sizes get binary units, and counts get singular or plural nouns', () => {
  expect([0, 1023, 1536, 5 * 1024 ** 2, 3 * 1024 ** 4].map(bytesText)).toEqual(['0 B', '1023 B', '1.5 KiB', '5 MiB', '3 TiB'])
  expect([pluralize(1, 'watch', 'watches'), pluralize(2000, 'watch', 'watches')]).toEqual(['1 watch', '2,000 watches'])
})
