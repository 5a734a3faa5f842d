// Converts samples to SVG paths in a square of 1,000 by 1,000, which the page stretches to the size of the chart.

import { HistoryField, type Sample } from '@tskeeper/server/internal/admin/console/api'

export const CHART_SIZE = 1000

/** The ranges of a chart's axes. */
export interface ChartAxes {
  readonly fromMs: number
  readonly toMs: number
  readonly minimum: number
  readonly maximum: number
  readonly isLogarithmic: boolean
}

/** A linear axis reaches at least this value. The headroom keeps the highest point away from the frame. */
const COUNT_MAXIMUM_MIN = 4
const HEADROOM = 1.05
/** A latency axis covers at least this range, in milliseconds. */
const LATENCY_MS_LOW = 0.1
const LATENCY_MS_HIGH = 10

/** A linear axis from 0 to a round number, for counts and rates. */
export function axesForCounts(samples: readonly Sample[], fields: readonly number[], fromMs: number, toMs: number): ChartAxes {
  const maximum = roundMaximum(Math.max(...sampleFieldValues(samples, fields), 0) * HEADROOM)
  return { fromMs, toMs, minimum: 0, maximum, isLogarithmic: false }
}

/** A logarithmic axis for latencies, because the slowest requests can take a thousand times as long as the median. */
export function axesForLatencies(samples: readonly Sample[], fields: readonly number[], fromMs: number, toMs: number): ChartAxes {
  const values = sampleFieldValues(samples, fields).filter((value) => value > 0)
  const lowest = 10 ** Math.floor(Math.log10(Math.min(...values, LATENCY_MS_LOW)))
  const highest = 10 ** Math.ceil(Math.log10(Math.max(...values, LATENCY_MS_HIGH)))
  return { fromMs, toMs, minimum: lowest, maximum: highest, isLogarithmic: true }
}

/** Rounds up to 1, 2 or 4 times a power of ten, so that half of the result is a round number, too. */
function roundMaximum(value: number): number {
  if (value <= COUNT_MAXIMUM_MIN) return COUNT_MAXIMUM_MIN
  const power = 10 ** Math.floor(Math.log10(value))
  const factor = [1, 2, 4, 10].find((candidate) => candidate * power >= value) ?? 10
  return factor * power
}

/** The values of the horizontal grid lines, in ascending order. */
export function gridLineValues({ minimum, maximum, isLogarithmic }: ChartAxes): number[] {
  if (!isLogarithmic) return [minimum, maximum / 2, maximum]
  const decadeCount = Math.round(Math.log10(maximum / minimum))
  return Array.from({ length: decadeCount + 1 }, (_, index) => minimum * 10 ** index)
}

export function sampleFieldValues(samples: readonly Sample[], fields: readonly number[]): number[] {
  return samples.flatMap((sample) => fields.flatMap((field) => sample[field] ?? []))
}

/** The SVG path of a line, with gaps for missing values. A value between two gaps is drawn as a dot. */
export function linePath(samples: readonly Sample[], field: number, frame: ChartAxes): string {
  let path = ''
  let isDrawing = false
  for (const sample of samples) {
    const value = sample[field] ?? null
    if (value === null) {
      isDrawing = false
      continue
    }
    const point = `${round(scaleX(sample, frame))} ${round(scaleY(value, frame))}`
    path += isDrawing ? `L${point}` : `M${point}h0`
    isDrawing = true
  }
  return path
}

/** The SVG path of the area between a line and the time axis. */
export function areaPath(samples: readonly Sample[], field: number, frame: ChartAxes): string {
  const [first] = samples
  const last = samples.at(-1)
  if (first === undefined || last === undefined) return ''
  const line = samples.map((sample) => `L${round(scaleX(sample, frame))} ${round(scaleY(sample[field] ?? 0, frame))}`).join('')
  return `M${round(scaleX(first, frame))} ${CHART_SIZE}${line}L${round(scaleX(last, frame))} ${CHART_SIZE}Z`
}

/** The sample nearest to `position`, a position from 0 to 1 on the time axis. Null if there are no samples. */
export function sampleAt(samples: readonly Sample[], position: number, { fromMs, toMs }: ChartAxes): Sample | null {
  const timeMs = fromMs + position * (toMs - fromMs)
  let nearest: Sample | null = null
  let distance = Number.POSITIVE_INFINITY
  for (const sample of samples) {
    const away = Math.abs((sample[HistoryField.TIME_MS] ?? 0) - timeMs)
    if (away >= distance) continue
    nearest = sample
    distance = away
  }
  return nearest
}

export function scaleX(sample: Sample, { fromMs, toMs }: ChartAxes): number {
  return (((sample[HistoryField.TIME_MS] ?? 0) - fromMs) / (toMs - fromMs)) * CHART_SIZE
}

export function scaleY(value: number, { minimum, maximum, isLogarithmic }: ChartAxes): number {
  const share = isLogarithmic
    ? Math.log(Math.max(value, minimum) / minimum) / Math.log(maximum / minimum)
    : (value - minimum) / (maximum - minimum)
  return CHART_SIZE - share * CHART_SIZE
}

function round(value: number): number {
  return Math.round(value * 10) / 10
}
