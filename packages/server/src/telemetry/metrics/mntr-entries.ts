// The flat list of names and values that `mntr` and the admin command `monitor` print.

import type { MetricDefinition, SummaryLevel } from './metric-definition.ts'
import type { MetricReadings } from './metric-readings.ts'
import { METRICS } from './metric-table.ts'
import { formatMetricDouble, formatMetricInteger } from './number-format.ts'
import type { ServerMetrics } from './server-metrics.ts'
import type { Summary } from './summary.ts'

export interface MntrSource {
  readonly version: string
  /** The mode of the server as in `srvr`. */
  readonly mode: string
  /** For example `leading - broadcast`; null for a standalone server. */
  readonly peerState: string | null
  /** The id of this observer's observer master; null if there is none. */
  readonly observerMasterId: string | null
  readonly metrics: ServerMetrics
  readonly readings: MetricReadings
}

/** One line of `mntr`, without its prefix. */
export interface MntrEntry {
  readonly name: string
  readonly value: number | string
  /** True for numbers that are shown with a decimal point even when they are whole. */
  readonly isDouble: boolean
}

/** The percentiles of an advanced summary, each with the prefix of its name. */
export const MNTR_PERCENTILES: readonly (readonly [string, number])[] = [
  ['p50', 0.5],
  ['p95', 0.95],
  ['p99', 0.99],
  ['p999', 0.999],
]

/** All entries: version and states first, then the metrics in the order of the table. */
export function mntrEntries(source: MntrSource): MntrEntry[] {
  const entries: MntrEntry[] = [text('version', source.version), text('server_state', source.mode)]
  if (source.peerState !== null) entries.push(text('peer_state', source.peerState))
  if (source.observerMasterId !== null) entries.push(text('observer_master_id', source.observerMasterId))
  for (const metric of METRICS) addMetric(entries, metric, source)
  return entries
}

/** The value of an entry as text: numbers in plain decimal, doubles with a point. */
export function formatMntrValue(entry: MntrEntry): string {
  if (typeof entry.value === 'string') return entry.value
  return entry.isDouble ? formatMetricDouble(entry.value) : formatMetricInteger(entry.value)
}

function addMetric(entries: MntrEntry[], metric: MetricDefinition, source: MntrSource): void {
  switch (metric.kind) {
    case 'gauge': {
      const value = metric.read(source.metrics, source.readings)
      if (value !== null) entries.push({ name: metric.name, value, isDouble: metric.isDouble })
      return
    }
    case 'gauge set':
      for (const [key, value] of metric.read(source.metrics, source.readings))
        entries.push(integer(`${key}_${metric.name}`, value))
      return
    case 'counter':
      entries.push(integer(metric.name, metric.read(source.metrics)))
      return
    case 'counter set':
      for (const [key, value] of metric.read(source.metrics)) entries.push(integer(`${key}_${metric.name}`, value))
      return
    case 'summary':
      addSummary(entries, metric.name, metric.level, metric.read(source.metrics))
      return
    case 'summary set':
      for (const [key, summary] of metric.read(source.metrics))
        addSummary(entries, `${key}_${metric.name}`, metric.level, summary)
      return
  }
}

/**
 * Minimum, maximum, sum and percentiles are printed as integers. The minimum is rounded down and the maximum up, so that the
 * average stays between them.
 */
function addSummary(entries: MntrEntry[], name: string, level: SummaryLevel, summary: Summary): void {
  entries.push({ name: `avg_${name}`, value: summary.average, isDouble: true })
  entries.push(integer(`min_${name}`, Math.floor(summary.minimum)))
  entries.push(integer(`max_${name}`, Math.ceil(summary.max)))
  entries.push(integer(`cnt_${name}`, summary.count))
  entries.push(integer(`sum_${name}`, summary.sum))
  if (level === 'basic') return
  for (const [prefix, share] of MNTR_PERCENTILES) {
    const value = summary.percentile(share)
    entries.push(integer(`${prefix}_${name}`, Number.isNaN(value) ? 0 : value))
  }
}

function text(name: string, value: string): MntrEntry {
  return { name, value, isDouble: false }
}

function integer(name: string, value: number): MntrEntry {
  return { name, value: Math.round(value), isDouble: false }
}
