// Checks the alerts and the dashboard's queries with Prometheus.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { stringify } from 'yaml'
import { MONITORING_FOLDER, readPanels } from '../../support/monitoring-files.ts'

function promtool(...args: string[]): string {
  return execFileSync('promtool', args, { encoding: 'utf8' })
}

test('Prometheus loads the alerts, and they fire when they should', () => {
  expect(promtool('check', 'rules', `${MONITORING_FOLDER}alerts.yaml`)).toContain('SUCCESS')
  expect(promtool('test', 'rules', join(import.meta.dirname, 'alerts.yaml'))).toContain('SUCCESS')
})

test('Prometheus understands every expression of the dashboard', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-dashboard-'))
  try {
    const expressions = readPanels().flatMap(({ targets }) => targets.map(({ expr }) => expr))
    const rules = expressions.map((expr, index) => ({ record: `panel:${index}`, expr }))
    const path = join(folder, 'rules.yaml')
    writeFileSync(path, stringify({ groups: [{ name: 'dashboard', rules }] }))
    expect(promtool('check', 'rules', path)).toContain(`SUCCESS: ${expressions.length} rules found`)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test("the dashboard's tiles show the current state of the whole ensemble, whichever servers are selected", () => {
  const targets = readPanels().flatMap((panel) => (panel.type === 'stat' ? panel.targets : []))
  expect(targets.length).toBeGreaterThan(0)
  // A range query would keep showing the last value of a former leader.
  expect(targets.filter(({ expr, instant }) => instant !== true || expr.includes('$instance'))).toEqual([])
})

test('each dashboard query filters by job, because other programs have metrics with the same names', () => {
  for (const { title, targets } of readPanels()) for (const { expr } of targets) expect(expr, title).toContain('job="$job"')
})
