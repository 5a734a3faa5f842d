import { expect, test } from 'vitest'
import { GAUGE_SETS } from '../../../src/telemetry/metrics/gauge-table.ts'

test('the gauges of quotas count too long and too many namespaces as other', () => {
  const namespaces = ['x'.repeat(60_000), ...Array.from({ length: 300 }, (_, index) => `n${index}`)]
  const quotas = namespaces.map((namespace) => ({ namespace, countLimit: 5, bytesLimit: -1, countUsage: 1, bytesUsage: 0 }))
  const gauge = GAUGE_SETS.find(({ name }) => name === 'quota_count_usage_per_namespace')
  const values = new Map(gauge?.read(null as never, { quotas: () => quotas } as never))
  expect([values.size, values.get('n0'), values.get('other')]).toEqual([256, 1, 46])
})
