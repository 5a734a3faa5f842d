import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { renderMonitoringPage } from '../../../../../scripts/generate-monitoring-docs.ts'
import { METRICS } from '../../../src/telemetry/metrics/metric-table.ts'

const page = new URL('../../../../../docs/operating/monitoring.md', import.meta.url)

test('the monitoring page matches the tables of words and metrics', () => {
  expect(readFileSync(page, 'utf8'), 'npm run generate').toBe(renderMonitoringPage())
})

test('the monitoring page lists every metric once', () => {
  const rendered = renderMonitoringPage()
  for (const { name } of METRICS) expect(rendered.split(`\n| \`${name}\` |`), name).toHaveLength(2)
})
