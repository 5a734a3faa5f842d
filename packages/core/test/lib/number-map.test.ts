import { expect, test } from 'vitest'
import { NumberMap } from '../../src/lib/number-map.ts'

test('a large map finds its entries, and not those that have gone', () => {
  const map = new NumberMap<number>()
  const keys = Array.from({ length: 30_000 }, (_, index) => index)
  for (const key of keys) map.add(key, key)
  for (const key of [...keys, 1]) if (key % 2 === 1) map.delete(key)
  expect(keys.filter((key) => map.get(key) === key)).toEqual(keys.filter((key) => key % 2 === 0))
  expect(map.size).toBe(15_000)
})
