import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../../tests/support/manual-runtime.ts'
import type { Overview } from '../../../src/admin/console/api.ts'
import { LiveMetricsFeed } from '../../../src/admin/console/live-metrics-feed.ts'
import { MetricSeries } from '../../../src/telemetry/metrics/metric-series.ts'
import { FakeServerView } from '../fake-server-view.ts'

class Stage {
  readonly timers: ManualTimers = new ManualTimers()
  readonly view: FakeServerView = new FakeServerView()
  readonly series: MetricSeries = new MetricSeries(this.view.metrics, this.view.readings, {
    clock: new ManualClock(),
    timers: new ManualTimers(),
  })
  surveys = 0
  readonly feed: LiveMetricsFeed = new LiveMetricsFeed(
    this.series,
    async () => {
      this.surveys++
      return { members: [], quorum: null, server: { id: this.surveys } } as unknown as Overview
    },
    this.timers,
  )
}

/** The names of the events up to the first one with this name. */
async function namesUntil(events: AsyncGenerator<string>, last: string): Promise<string[]> {
  const names: string[] = []
  while (names.at(-1) !== last) {
    const { value } = await events.next()
    names.push(/^event: (\w+)\ndata: .*\n\n$/.exec(value ?? '')?.[1] ?? `no event: ${value}`)
  }
  return names
}

test('a page receives the past samples, then the overview, then each new sample', async () => {
  const { feed, timers, series } = new Stage()
  const page = feed.follow(new AbortController().signal)
  expect(await namesUntil(page, 'history')).toEqual(['history'])
  timers.run()
  expect(await namesUntil(page, 'overview')).toEqual(['overview'])
  series.onPoint?.(new Float64Array([1, 2.34567, Number.NaN]))
  expect((await page.next()).value).toBe('event: sample\ndata: [1,2.35,null]\n\n')
  await page.return(undefined)
})

test('all pages share one survey, and surveys stop when the last page closes', async () => {
  const stage = new Stage()
  const first = new AbortController()
  const second = new AbortController()
  const pages = [stage.feed.follow(first.signal), stage.feed.follow(second.signal)]
  for (const page of pages) await namesUntil(page, 'history')
  stage.timers.run()
  for (const page of pages) await namesUntil(page, 'overview')
  expect(stage.surveys).toBe(1)

  const waiting = pages.map((page) => page.next())
  first.abort()
  expect(await waiting[0]).toEqual({ done: true, value: undefined })
  expect(stage.series.onPoint).not.toBeNull()
  second.abort()
  expect(await waiting[1]).toEqual({ done: true, value: undefined })
  expect(stage.series.onPoint).toBeNull()
  stage.timers.run()
  expect(stage.surveys).toBe(1)
})

test('a stalled page queues at most eight events, and then continues with new ones', async () => {
  const { feed, series } = new Stage()
  const page = feed.follow(new AbortController().signal)
  await namesUntil(page, 'history')
  for (let i = 0; i < 100; i++) series.onPoint?.(new Float64Array([i]))
  const times: unknown[] = []
  for (let i = 0; i < 8; i++) times.push((await page.next()).value)
  expect(times.map((text) => /\[(\d+)\]/.exec(String(text))?.[1])).toEqual(['0', '1', '2', '3', '4', '5', '6', '7'])
  const next = page.next()
  series.onPoint?.(new Float64Array([100]))
  expect((await next).value).toContain('[100]')
  await page.return(undefined)
})
