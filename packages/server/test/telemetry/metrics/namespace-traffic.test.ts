import { byteAreaOf } from '@tskeeper/core'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { METRIC_SET_KEYS_MAX, OVERFLOW_METRIC_KEY } from '../../../src/telemetry/metrics/keyed-metrics.ts'
import { NamespaceTraffic } from '../../../src/telemetry/metrics/namespace-traffic.ts'
import { recordTraffic } from './record-traffic.ts'

type Row = readonly [key: string, count: number, sum: number]

function rows(traffic: NamespaceTraffic): Row[] {
  return Array.from(traffic.summaries.entries(), ([key, { count, sum }]) => [key, count, sum] as const)
}

test('traffic is counted under the first component of the path, and not at all for the root', () => {
  const traffic = new NamespaceTraffic()
  recordTraffic(traffic, '/', 1000)
  recordTraffic(traffic, '/ab', 1)
  recordTraffic(traffic, '/ab/c', 2)
  recordTraffic(traffic, '/ab', 3)
  recordTraffic(traffic, '/abc', 10)
  recordTraffic(traffic, '/a', 20)
  recordTraffic(traffic, '/abc/d/e', 30)
  expect(rows(traffic)).toEqual([
    ['ab', 3, 6],
    ['abc', 2, 40],
    ['a', 1, 20],
  ])
})

test('the path is read at its offset in the buffer', () => {
  const traffic = new NamespaceTraffic()
  const { view } = byteAreaOf(utf8Bytes('xxx/ab/cyyy'))
  traffic.record(view, 3, 5, 7)
  traffic.record(view, 3, 3, 7)
  // Bytes after the end of the path are not part of the name.
  traffic.record(view, 3, 2, 7)
  expect(rows(traffic)).toEqual([
    ['ab', 2, 14],
    ['a', 1, 7],
  ])
})

test('alternating namespaces are counted separately', () => {
  const traffic = new NamespaceTraffic()
  for (let round = 0; round < 10; round++) for (const name of ['/one', '/two/x', '/three']) recordTraffic(traffic, name, 1)
  expect(rows(traffic)).toEqual([
    ['one', 10, 10],
    ['two', 10, 10],
    ['three', 10, 10],
  ])
})

test('namespaces with the same hash are counted separately', () => {
  const traffic = new NamespaceTraffic()
  // 31 * 'A' + 'a' and 31 * 'B' + 'B' are the same number.
  for (let round = 0; round < 3; round++)
    for (const name of ['/Aa', '/BB/x', '/AaAa', '/BBBB', '/AaBB']) recordTraffic(traffic, name, 1)
  expect(rows(traffic)).toEqual(['Aa', 'BB', 'AaAa', 'BBBB', 'AaBB'].map((name) => [name, 3, 3]))
})

test('a name may have any characters', () => {
  const traffic = new NamespaceTraffic()
  recordTraffic(traffic, '/grüße/x', 1)
  recordTraffic(traffic, '/my test', 2)
  expect(rows(traffic)).toEqual([
    ['gr__e', 1, 1],
    ['my_test', 1, 2],
  ])
})

test('beyond the limit, new namespaces are counted together and known ones stay separate', () => {
  const traffic = new NamespaceTraffic()
  for (let i = 0; i < METRIC_SET_KEYS_MAX + 10; i++) recordTraffic(traffic, `/n${i}/x`, 1)
  recordTraffic(traffic, '/n3', 1)
  const shown = new Map(rows(traffic).map(([key, count]) => [key, count]))
  expect(shown.size).toBe(METRIC_SET_KEYS_MAX + 1)
  expect(shown.get(OVERFLOW_METRIC_KEY)).toBe(10)
  expect(shown.get('n3')).toBe(2)
})

test('a name of more than 256 bytes counts as other', () => {
  const traffic = new NamespaceTraffic()
  recordTraffic(traffic, `/${'a'.repeat(256)}/b`, 1)
  recordTraffic(traffic, `/${'a'.repeat(257)}/b`, 2)
  traffic.summaries.get('b'.repeat(257)).record(3)
  expect(rows(traffic)).toEqual([
    ['a'.repeat(256), 1, 1],
    [OVERFLOW_METRIC_KEY, 2, 5],
  ])
})
