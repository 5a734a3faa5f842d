// Checks the alerts and the dashboard in conf/monitoring against a real ensemble's metrics and against the runbook.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { readAlerts, readPanels } from '../../support/monitoring-files.ts'
import { parsePrometheus } from '../../support/prometheus-parser.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

/** Metrics that Prometheus generates itself. */
const OF_PROMETHEUS = ['up']
/** PromQL keywords that could be mistaken for metric names. */
const WORDS = new Set(['and', 'or', 'unless', 'on', 'by', 'group', 'count', 'min', 'max', 'sum', 'vector'])

/** Returns the metric names in an expression. */
function metricsIn(expression: string): readonly string[] {
  const bare = expression
    .replaceAll(/\{[^}]*\}|\[[^\]]*\]/g, ' ')
    .replaceAll(/\b(by|on)\s*\([^)]*\)/g, ' ')
    .replaceAll(/\b\w+\s*\(/g, '(')
  return [...bare.matchAll(/\b[a-z_]\w*\b/g)].map(([name]) => name).filter((name) => !WORDS.has(name))
}

test('names of metrics are found in an expression', () => {
  expect(metricsIn('group by (job) (max_over_time(quorum_size[1d])) unless on (job) up{a="b c"} > 5')).toEqual([
    'quorum_size',
    'up',
  ])
})

// Other systems do not report descriptors.
test.runIf(process.platform === 'linux')(
  'every metric of the alerts and the dashboard exists in a running ensemble',
  async () => {
    await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN })
    const leader = await ensemble.whenServing()
    const client = await ensemble.connect(leader)
    await client.create('/a')
    const text = await (await fetch(`${ensemble.adminUrl(leader)}/metrics`)).text()
    const known = new Set([
      ...parsePrometheus(text).flatMap(({ name, samples }) => [name, ...samples.map((sample) => sample.name)]),
    ])
    // These exist only with archives, TLS and quotas.
    const page = readFileSync(new URL('../../../docs/operating/monitoring.md', import.meta.url), 'utf8')
    const documented = (name: string): boolean => page.includes(`| \`${name}\` |`)
    // A program exports those of queues, with the manual's code.
    const guide = readFileSync(new URL('../../../docs/using/queues.md', import.meta.url), 'utf8')
    for (const [, name = ''] of guide.matchAll(/name: '(queue_\w+)'/g)) known.add(name)
    const expressions = [
      ...readAlerts().map(({ expr }) => expr),
      ...readPanels().flatMap(({ targets }) => targets.map(({ expr }) => expr)),
    ]
    const missing = new Set(expressions.flatMap(metricsIn).filter((name) => !known.has(name) && !OF_PROMETHEUS.includes(name)))
    expect([...missing].toSorted()).toEqual([
      'archive',
      'archive_gaps',
      'archive_lag_time',
      'certificate_expires_in_days',
      'quota_bytes_limit_per_namespace',
      'quota_bytes_usage_per_namespace',
      'quota_count_limit_per_namespace',
      'quota_count_usage_per_namespace',
    ])
    for (const name of missing) expect(documented(name), name).toBe(true)
  },
)

test('the runbook has a section for each alert, in the same order, and each alert links to its section', () => {
  const runbook = readFileSync(new URL('../../../docs/operating/runbook.md', import.meta.url), 'utf8')
  const alerts = readAlerts()
  expect([...runbook.matchAll(/^### (Tskeeper.*)$/gm)].map(([, heading]) => heading)).toEqual(alerts.map(({ alert }) => alert))
  for (const { alert, annotations } of alerts)
    expect(annotations.runbook_url).toBe(`docs/operating/runbook.md#${alert.toLowerCase()}`)
})
