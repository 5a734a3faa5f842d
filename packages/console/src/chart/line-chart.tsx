import { HistoryField, type Sample } from '@tskeeper/server/internal/admin/console/api'
import type { JSX, TargetedPointerEvent } from 'preact'
import { durationText, timeOfDayText } from '../text/quantities.ts'
import {
  areaPath,
  axesForCounts,
  axesForLatencies,
  CHART_SIZE,
  gridLineValues,
  linePath,
  sampleAt,
  sampleFieldValues,
  scaleY,
} from './chart-geometry.ts'

export interface ChartLine {
  readonly name: string
  readonly samples: readonly Sample[]
  readonly field: number
  /** The index of the line's colour, starting at 0. */
  readonly styleIndex: number
}

/** The number of line colours in the style sheet. */
const LINE_STYLE_COUNT = 7
/** No value is shown if the nearest sample is further than this from the pointer. */
const NEAR_MS = 5000

export interface ChartMetric {
  readonly title: string
  /** Explains the metric, in the tooltip of the title. */
  readonly meaning: string
  /** Charts of counts start at 0, have no gaps, and fill the area below their first line. */
  readonly kind: 'count' | 'latency'
  readonly format: (value: number) => string
}

interface LineChartProps {
  readonly subject: ChartMetric
  readonly lines: readonly ChartLine[]
  readonly fromMs: number
  readonly toMs: number
  /** The pointer's position on the time axis, from 0 to 1, shared by all charts. Null selects the newest sample. */
  readonly pointed: number | null
  readonly onPoint: (place: number | null) => void
}

export function LineChart({ subject, lines, fromMs, toMs, pointed, onPoint }: LineChartProps): JSX.Element {
  const { title, meaning, kind, format } = subject
  const fields = [...new Set(lines.map(({ field }) => field))]
  const samples = lines.flatMap((line) => line.samples)
  const frame = (kind === 'count' ? axesForCounts : axesForLatencies)(samples, fields, fromMs, toMs)
  const pointedMs = fromMs + (pointed ?? 1) * (toMs - fromMs)
  const valueText = (line: ChartLine): string => {
    const sample = sampleAt(line.samples, pointed ?? 1, frame)
    const value = sample?.[line.field] ?? null
    const isNear = pointed === null || Math.abs((sample?.[HistoryField.TIME_MS] ?? 0) - pointedMs) < NEAR_MS
    return value === null || !isNear ? '–' : format(value)
  }
  const point = (event: TargetedPointerEvent<SVGSVGElement>): void => {
    const { left, width } = event.currentTarget.getBoundingClientRect()
    onPoint((event.clientX - left) / width)
  }
  const seriesOf = ({ styleIndex }: ChartLine): string => `series-${(styleIndex % LINE_STYLE_COUNT) + 1}`
  const [first] = lines
  const hasArea = kind === 'count' && first?.styleIndex === 0 && lines.every((line) => line.samples === first.samples)
  const summary = lines.map((line) => `${line.name} ${valueText(line)}`).join(', ')
  const peak = Math.max(...sampleFieldValues(samples, fields), 0)
  const grid = gridLineValues(frame)
  return (
    <figure class="chart">
      <figcaption>
        <h3 title={meaning}>{title}</h3>
        <dl class="chart-values">
          {lines.map((line) => (
            <div key={line.name} class={seriesOf(line)}>
              <dt>{line.name}</dt>
              <dd>{valueText(line)}</dd>
            </div>
          ))}
        </dl>
      </figcaption>
      <div class="chart-plot">
        <svg
          viewBox={`0 0 ${CHART_SIZE} ${CHART_SIZE}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}: ${summary}; recent peak ${format(peak)}`}
          onPointerMove={point}
          onPointerLeave={() => onPoint(null)}
        >
          <path class="chart-grid" d={grid.map((value) => `M0 ${scaleY(value, frame)}H${CHART_SIZE}`).join('')} />
          {hasArea && <path class="chart-area" d={areaPath(first.samples, first.field, frame)} />}
          {lines.map((line) => (
            <path key={line.name} class={`chart-line ${seriesOf(line)}`} d={linePath(line.samples, line.field, frame)} />
          ))}
          {pointed !== null && <path class="chart-pointer" d={`M${pointed * CHART_SIZE} 0V${CHART_SIZE}`} />}
        </svg>
        {grid.map((value) => (
          <span
            key={value}
            class="chart-scale"
            style={{ top: `${scaleY(value, frame) / (CHART_SIZE / 100)}%` }}
            aria-hidden="true"
          >
            {format(value)}
          </span>
        ))}
      </div>
      <div class="chart-time" aria-hidden="true">
        <span>{pointed === null ? `${durationText(toMs - fromMs)} ago` : timeOfDayText(pointedMs)}</span>
        <span>now</span>
      </div>
    </figure>
  )
}
