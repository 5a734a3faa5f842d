import { expect, test } from 'vitest'
import {
  CounterSet,
  METRIC_SET_KEYS_MAX,
  OVERFLOW_METRIC_KEY,
  SummarySet,
  sanitiseMetricKey,
} from '../../../src/telemetry/metrics/keyed-metrics.ts'

test('characters that would break a line of metrics become underscores', () => {
  expect(sanitiseMetricKey('my test')).toBe('my_test')
  expect(sanitiseMetricKey('a:b/c"d\te')).toBe('a_b_c_d_e')
  expect(sanitiseMetricKey('Plain_1.2-3')).toBe('Plain_1.2-3')
})

test('keys that are equal after sanitising share a summary', () => {
  const set = new SummarySet()
  set.get('my test').record(1)
  set.get('my_test').record(2)
  expect(Array.from(set.entries(), ([key, { count, sum }]) => [key, count, sum])).toEqual([['my_test', 2, 3]])
})

test('a full set of summaries records new keys under one overflow key', () => {
  const set = new SummarySet()
  for (let i = 0; i < METRIC_SET_KEYS_MAX * 3; i++) set.get(`namespace ${i}`).record(1)
  const entries = [...set.entries()]
  expect(entries).toHaveLength(METRIC_SET_KEYS_MAX + 1)
  expect(entries.at(-1)?.[0]).toBe(OVERFLOW_METRIC_KEY)
  expect(entries.at(-1)?.[1].count).toBe(METRIC_SET_KEYS_MAX * 2)
  expect(set.get('namespace 7')).toBe(entries[7]?.[1])
})

test('a full set of counters counts new keys under one overflow key', () => {
  const set = new CounterSet()
  for (let i = 0; i < METRIC_SET_KEYS_MAX + 5; i++) set.add(`n${i}`, 2)
  set.add('n0', 1)
  expect([...set.entries()]).toHaveLength(METRIC_SET_KEYS_MAX + 1)
  expect(new Map(set.entries()).get('n0')).toBe(3)
  expect(new Map(set.entries()).get(OVERFLOW_METRIC_KEY)).toBe(10)
})
