// The Prometheus text format, version 0.0.4, in the style of Apache's server, so that dashboards and
// alert rules made for it work: names without a prefix and without `_total`, a comma at the end of a list of labels.
//
//     # HELP updatelatency updatelatency
//     # TYPE updatelatency summary
//     updatelatency{quantile="0.5",} 3.0
//     updatelatency_count 12.0
//     updatelatency_sum 113.0

import { shownText } from '@tskeeper/protocol/basics'
import type { ProcessReadings } from '../../runtime/node/process-readings.ts'
import type { MetricDefinition, MetricFamily, MetricSample, SummaryLevel } from './metric-definition.ts'
import type { MetricReadings } from './metric-readings.ts'
import { METRICS } from './metric-table.ts'
import { processMetricFamilies } from './process-metrics.ts'
import type { ServerMetrics } from './server-metrics.ts'
import type { Summary } from './summary.ts'

export const PROMETHEUS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

const BASIC_QUANTILES = [0.5]
const ADVANCED_QUANTILES = [0.5, 0.9, 0.99]

/**
 * Formats all metrics, or only those in `names`. A name selects a family, or a single sample such as `readlatency_count`. Process
 * metrics are omitted if `process` is null.
 */
export function prometheusText(
  metrics: ServerMetrics,
  readings: MetricReadings,
  names: ReadonlySet<string> | null,
  process: ProcessReadings | null = null,
): string {
  const lines: string[] = []
  for (const family of families(metrics, readings, process)) {
    const samples =
      names === null || names.has(family.name)
        ? family.samples
        : family.samples.filter(({ suffix }) => names.has(family.name + suffix))
    if (samples.length === 0) continue
    lines.push(`# HELP ${family.name} ${family.name}`, `# TYPE ${family.name} ${family.type}`)
    for (const sample of samples) lines.push(`${family.name}${sample.suffix}${labelsText(sample)} ${valueText(sample.value)}`)
  }
  return lines.length === 0 ? '' : `${lines.join('\n')}\n`
}

function* families(metrics: ServerMetrics, readings: MetricReadings, process: ProcessReadings | null): Generator<MetricFamily> {
  for (const metric of METRICS) {
    if (!readings.isServing && isStateOfServer(metric)) continue
    const family = familyOf(metric, metrics, readings)
    if (family.samples.length > 0) yield family
  }
  if (process !== null) yield* processMetricFamilies(process, readings)
}

/**
 * These gauges are omitted while the server is not serving, as in Apache's server, so that graphs show a gap and alerts can fire.
 */
function isStateOfServer({ kind, scope }: MetricDefinition): boolean {
  return (kind === 'gauge' || kind === 'gauge set') && scope === 'every server'
}

function familyOf(metric: MetricDefinition, metrics: ServerMetrics, readings: MetricReadings): MetricFamily {
  switch (metric.kind) {
    case 'gauge': {
      const value = metric.read(metrics, readings)
      return { name: metric.name, type: 'gauge', samples: value === null ? [] : [{ suffix: '', labels: [], value }] }
    }
    case 'gauge set':
      return { name: metric.name, type: 'gauge', samples: keyedSamples(metric.read(metrics, readings)) }
    case 'counter':
      return { name: metric.name, type: 'counter', samples: [{ suffix: '', labels: [], value: metric.read(metrics) }] }
    case 'counter set':
      return { name: metric.name, type: 'counter', samples: keyedSamples(metric.read(metrics)) }
    case 'summary':
      return { name: metric.name, type: 'summary', samples: summarySamples(metric.read(metrics), metric.level, []) }
    case 'summary set': {
      const samples = [...metric.read(metrics)].flatMap(([key, summary]) => summarySamples(summary, metric.level, [['key', key]]))
      return { name: metric.name, type: 'summary', samples }
    }
  }
}

function keyedSamples(values: Iterable<readonly [string, number]>): MetricSample[] {
  return Array.from(values, ([key, value]) => ({ suffix: '', labels: [['key', key]], value }))
}

function summarySamples(summary: Summary, level: SummaryLevel, labels: MetricSample['labels']): MetricSample[] {
  const quantiles = level === 'basic' ? BASIC_QUANTILES : ADVANCED_QUANTILES
  const samples: MetricSample[] = quantiles.map((share) => ({
    suffix: '',
    labels: [...labels, ['quantile', String(share)]],
    value: summary.percentile(share),
  }))
  samples.push({ suffix: '_count', labels, value: summary.count }, { suffix: '_sum', labels, value: summary.sum })
  return samples
}

function labelsText(sample: MetricSample): string {
  if (sample.labels.length === 0) return ''
  return `{${sample.labels.map(([name, value]) => `${name}="${escapeLabel(value)}",`).join('')}}`
}

function escapeLabel(value: string): string {
  return value
    .split('\n')
    .map((line) => shownText(line).replaceAll('\\', '\\\\').replaceAll('"', '\\"'))
    .join('\\n')
}

/** Formats a double. Integers get `.0`. */
function valueText(value: number): string {
  if (Number.isNaN(value)) return 'NaN'
  if (!Number.isFinite(value)) return value > 0 ? '+Inf' : '-Inf'
  if (!Number.isInteger(value)) return String(value)
  return `${BigInt(value)}.0`
}
