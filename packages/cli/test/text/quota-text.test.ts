import { expect, test } from 'vitest'
import { formatQuotaLimits, formatQuotaUsage, parseQuotaLimits, parseQuotaUsage } from '../../src/text/quota-text.ts'

test("limits are parsed and formatted as in Apache's releases", () => {
  const text = 'count=1,bytes=10=;byteHardLimit=20;countHardLimit=3'
  expect(parseQuotaLimits(text)).toEqual({ count: 1, bytes: 10, countHardLimit: 3, byteHardLimit: 20 })
  expect(formatQuotaLimits(parseQuotaLimits(text))).toBe(text)
})

test('the format of older releases has no hard limits', () => {
  expect(parseQuotaLimits('count=5,bytes=-1')).toEqual({ count: 5, bytes: -1, countHardLimit: -1, byteHardLimit: -1 })
})

test('usage is parsed and formatted', () => {
  expect(formatQuotaUsage(parseQuotaUsage('count=2,bytes=0'))).toBe('count=2,bytes=0')
  expect(parseQuotaUsage('')).toEqual({ count: 0, bytes: 0 })
})
