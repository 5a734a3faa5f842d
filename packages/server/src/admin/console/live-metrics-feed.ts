// Pushes server-sent events to open pages: a metric sample every two seconds, and the status of the ensemble. All pages share one
// survey of the members, which runs only while a page is open.

import type { TimerHandle, Timers } from '../../runtime/runtime.ts'
import { METRIC_SAMPLE_INTERVAL_MS, type MetricSeries } from '../../telemetry/metrics/metric-series.ts'
import type { LiveEvents, Overview, Sample } from './api.ts'

/** The most browser tabs that may subscribe at once: enough for several operators with several tabs each. */
const READERS_MAX = 32
/** The pause between two polls of the members' status. */
const SURVEY_PAUSE_MS = 2500
/** The most events queued for a slow browser tab. Further events are dropped, since later ones supersede them. */
const WAITING_EVENTS_MAX = 8

/** A console browser tab that subscribes to the feed. */
interface Reader {
  readonly events: string[]
  /** Wakes the reader when it is waiting for an event. */
  wake: () => void
}

export class LiveMetricsFeed {
  private readonly series: MetricSeries
  private readonly survey: () => Promise<Overview>
  private readonly timers: Timers
  private readonly readers = new Set<Reader>()
  private overview: Overview | null = null
  private isSurveying = false
  private pause: TimerHandle | null = null

  constructor(series: MetricSeries, survey: () => Promise<Overview>, timers: Timers) {
    this.series = series
    this.survey = survey
    this.timers = timers
  }

  get isFull(): boolean {
    return this.readers.size >= READERS_MAX
  }

  /** Yields the events for one page until `ended` aborts, starting with the samples of the last ten minutes. */
  async *follow(ended: AbortSignal): AsyncGenerator<string> {
    const reader: Reader = { events: [], wake: () => {} }
    const wake = (): void => reader.wake()
    ended.addEventListener('abort', wake)
    this.add(reader)
    try {
      while (!ended.aborted) {
        const event = reader.events.shift()
        if (event !== undefined) yield event
        else {
          await new Promise<void>((resolve) => {
            reader.wake = resolve
          })
        }
      }
    } finally {
      ended.removeEventListener('abort', wake)
      this.remove(reader)
    }
  }

  private add(reader: Reader): void {
    // The members are not polled while there are no subscribers, so the last overview is stale.
    if (this.readers.size === 0) this.overview = null
    this.readers.add(reader)
    this.series.onPoint = (point) => this.publish('sample', toMetricSample(point))
    const samples = Array.from(this.series.all(), toMetricSample)
    reader.events.push(eventText('history', { samples, intervalMs: METRIC_SAMPLE_INTERVAL_MS }))
    if (this.overview !== null) reader.events.push(eventText('overview', this.overview))
    this.surveyAfter(0)
  }

  private remove(reader: Reader): void {
    this.readers.delete(reader)
    if (this.readers.size > 0) return
    this.series.onPoint = null
    this.pause?.cancel()
    this.pause = null
  }

  private surveyAfter(delayMs: number): void {
    if (this.isSurveying || this.pause !== null) return
    this.pause = this.timers.after(delayMs, () => {
      this.pause = null
      this.isSurveying = true
      // A survey never rejects: it reports unreachable members in its result.
      void this.survey().then((overview) => {
        this.isSurveying = false
        this.overview = overview
        this.publish('overview', overview)
        if (this.readers.size > 0) this.surveyAfter(SURVEY_PAUSE_MS)
      })
    })
  }

  private publish<Name extends keyof LiveEvents>(name: Name, value: LiveEvents[Name]): void {
    const text = eventText(name, value)
    for (const reader of this.readers) {
      if (reader.events.length < WAITING_EVENTS_MAX) reader.events.push(text)
      reader.wake()
    }
  }
}

function eventText<Name extends keyof LiveEvents>(name: Name, value: LiveEvents[Name]): string {
  return `event: ${name}\ndata: ${JSON.stringify(value)}\n\n`
}

/** Rounds to three significant digits, which is enough for charts and keeps events short. */
export function toMetricSample(point: Float64Array): Sample {
  return Array.from(point, (value, field) => (Number.isNaN(value) ? null : field === 0 ? value : Number(value.toPrecision(3))))
}
