// The schedule's arithmetic, in virtual time. A jump of the wall clock stands for a long outage.

import { TransactionBuilder, type ZooKeeper } from '@tskeeper/client'
import { type Period, ScheduledJob, type ScheduledJobOptions } from '@tskeeper/recipes'
import { expect, test, vi } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { WORLD_START_MS } from '../../../packages/simulator/src/world/world.ts'
import { JobCluster } from './job-cluster.ts'

vi.setConfig({ testTimeout: 60_000 })

const HOUR_MS = 3_600_000
/** A midnight, from which these tests count their hours. */
const MIDNIGHT_MS = Math.ceil(WORLD_START_MS / (24 * HOUR_MS)) * 24 * HOUR_MS
const SHORTLY = 2_000 / HOUR_MS

interface Visit extends ScheduledJobOptions {
  readonly handler?: (period: Period, zk: ZooKeeper) => unknown
  readonly forMs?: number
}

/** Runs an instance for some seconds from this hour on. Returns the hours of its periods, and how `run` ended before the shutdown. */
async function visit(
  site: JobCluster,
  hour: number,
  { handler, forMs = 4_000, ...options }: Visit,
): Promise<(number | string)[]> {
  const machine = site.addMachine(Math.round(MIDNIGHT_MS + hour * HOUR_MS - WORLD_START_MS - site.world.nowMs))
  const seen = [] as (number | string)[]
  const stop = new AbortController()
  let isOver = false
  site.boot(machine, async (zk) => {
    const recordEvent = (period: Period) => seen.push((period.time.getTime() - MIDNIGHT_MS) / HOUR_MS) && handler?.(period, zk)
    const ending = await new ScheduledJob(zk, '/job', options)
      .run(recordEvent, { signal: stop.signal })
      .then(() => 'ended', String)
    if (!stop.signal.aborted) seen.push(ending)
    await zk.close()
    isOver = true
  })
  await site.pass(forMs)
  stop.abort()
  expect(await site.world.runUntil(site.world.nowMs + 5_000, () => isOver)).toBe(true)
  return seen
}

test('after an outage, make-up runs every period in order', async () => {
  const site = new JobCluster(1)
  const hourly = { schedule: HOUR_MS, missed: 'make-up' } as const
  expect(await visit(site, 0.5, hourly)).toEqual([])
  expect(await visit(site, 100.5, { ...hourly, forMs: 8_000 })).toEqual(Array.from({ length: 100 }, (_, index) => index + 1))
})

test.each([HOUR_MS, (after: Date) => (Math.floor(after.getTime() / HOUR_MS) + 1) * HOUR_MS])(
  'skip runs a period that is a little late, but no older one: %s',
  async (schedule) => {
    const site = new JobCluster(1)
    expect(await visit(site, 1 - SHORTLY, { schedule })).toEqual([1])
    expect(await visit(site, 5.5, { schedule })).toEqual([])
    expect(await visit(site, 9.01, { schedule })).toEqual([9])
  },
)

test('skip runs only the latest of several periods that are due', async () => {
  const site = new JobCluster(1)
  const schedule = HOUR_MS / 200
  await visit(site, 0.001, { schedule })
  expect(await visit(site, 0.016, { schedule })).toEqual([0.015])
})

test('a clock that is behind repeats no period, and the instance says why it waits', async () => {
  const site = new JobCluster(1)
  expect(await visit(site, 3 - SHORTLY, { schedule: HOUR_MS })).toEqual([3])
  expect(await visit(site, 3 - SHORTLY, { schedule: HOUR_MS })).toEqual([])
  expect(await visit(site, 2 - SHORTLY, { schedule: HOUR_MS })).toEqual([])
  expect(site.errors).toEqual([expect.stringContaining('is ahead of this clock')])
})

test('a changed schedule makes up nothing from before the next period of the old one', async () => {
  const site = new JobCluster(1)
  const missed = 'make-up' as const
  expect(await visit(site, -SHORTLY, { schedule: 24 * HOUR_MS, missed })).toEqual([0])
  expect(await visit(site, 20 - SHORTLY, { schedule: HOUR_MS, missed })).toEqual([20])
  expect(await visit(site, 49, { schedule: 24 * HOUR_MS, missed })).toEqual([24, 48])
})

test('a period beyond the limit of timers runs at its time, also if the clock is set forward meanwhile', async () => {
  const site = new JobCluster(1)
  const machine = site.addMachine()
  const times = [] as Date[]
  const date = new Date(WORLD_START_MS + 2 ** 33)
  site.boot(machine, (zk) => {
    const after = vi.spyOn(zk.runtime.timers, 'after')
    const job = new ScheduledJob(zk, '/job', { schedule: (last) => (last < date ? date : null) })
    return job.run(({ time }) => times.push(time)).then(() => expect(after.mock.calls.filter(([ms]) => ms > 60_000)).toEqual([]))
  })
  await site.pass(3_000)
  expect(times).toEqual([])
  machine.wallOffsetMs = 2 ** 33 - 30_000
  await site.pass(61_000)
  expect(times).toEqual([date])
})

test.each(['skip', 'make-up'] as const)(
  'null ends a schedule, and an invalid time rejects after the last run: %s',
  async (missed) => {
    const once = (then: unknown) => (after: Date) => (after.getTime() < MIDNIGHT_MS ? MIDNIGHT_MS : (then as number))
    expect(await visit(new JobCluster(1), -SHORTLY, { schedule: once(null), missed })).toEqual([0, 'ended'])
    for (const then of [MIDNIGHT_MS, undefined, new Date(Number.NaN)]) {
      const seen = await visit(new JobCluster(1), -SHORTLY, { schedule: once(then), missed })
      expect(seen).toEqual([0, expect.stringContaining('must return a later time')])
    }
  },
)

test('a period that throws is logged, and only make-up repeats it, after growing delays', async () => {
  const failing = { schedule: HOUR_MS, handler: () => Promise.reject(null), forMs: 8_000 }
  const site = new JobCluster(1)
  expect([await visit(site, -SHORTLY, failing), site.errors.length]).toEqual([[0], 1])
  expect((await visit(site, 1, { ...failing, missed: 'make-up' })).join()).toMatch(/^1,1,1,1(,1)?$/)
})

test('an instance that has lost the lock records nothing, even before it notices', async () => {
  const site = new JobCluster(1)
  const hourly = { schedule: HOUR_MS, missed: 'make-up' } as const
  let runs = 0
  const handler = async (_: Period, zk: ZooKeeper): Promise<void> => {
    const [holder] = await zk.children('/job/lock')
    // Without await: the deletion reaches the servers just before the record.
    if (runs++ === 0) void zk.delete(`/job/lock/${holder}`)
  }
  expect(await visit(site, -SHORTLY, { ...hourly, handler })).toEqual([0, 0])

  // Without the check of the lock, the same steps record the period.
  runs = 0
  const restore = patchMethod(
    TransactionBuilder,
    'check',
    (original) =>
      function (this: TransactionBuilder) {
        return original.call(this, '/', -1)
      },
  )
  expect(await visit(new JobCluster(1), -SHORTLY, { ...hourly, handler }).finally(restore)).toEqual([0])
})

test('make-up runs each period of a schedule with jitter once, also after an outage', async () => {
  const site = new JobCluster(1)
  const random = site.world.forkRandom()
  const schedule = (after: Date) => (Math.floor(after.getTime() / HOUR_MS) + 1) * HOUR_MS + random.next() * 60_000
  await visit(site, 0.5, { schedule, missed: 'make-up' })
  const hours = await visit(site, 50.5, { schedule, missed: 'make-up', forMs: 8_000 })
  expect([hours.map((hour) => Math.floor(Number(hour))), site.errors]).toEqual([
    Array.from({ length: 50 }, (_, index) => index + 1),
    [],
  ])
})

test('each skipped period is logged, and one line stands for those beyond a hundred', async () => {
  const site = new JobCluster(1)
  const logged = () => site.errors.splice(0).map((line) => (Date.parse(line.split(' ')[2] ?? '') - MIDNIGHT_MS) / HOUR_MS)
  await visit(site, 0.5, { schedule: HOUR_MS })
  expect([await visit(site, 2.5, { schedule: HOUR_MS }), logged()]).toEqual([[], [1, 2]])
  expect([await visit(site, 5.01, { schedule: HOUR_MS }), logged()]).toEqual([[5], [3, 4]])
  await visit(site, 1_000.5, { schedule: HOUR_MS })
  expect([site.errors.length, site.errors.at(-1)]).toEqual([101, expect.stringContaining('all periods until')])
})

test('a period that exceeds timeoutMs has failed, and a handler that hangs does not stop the schedule', async () => {
  const site = new JobCluster(1)
  const reasons: unknown[] = []
  const handler = ({ signal }: Period) =>
    new Promise(() => signal.addEventListener('abort', () => reasons.push(signal.reason.code)))
  const hours = await visit(site, -SHORTLY, { schedule: HOUR_MS, missed: 'make-up', timeoutMs: 100, handler, forMs: 6_500 })
  expect([hours, reasons]).toEqual([
    [0, 0],
    ['TIMEOUT', 'TIMEOUT'],
  ])
  expect(site.errors).toEqual([expect.stringContaining('failed'), expect.stringContaining('failed')])
})

test('a schedule with jitter that moves to an earlier hour of today first runs tomorrow', async () => {
  const site = new JobCluster(1)
  const random = site.world.forkRandom()
  const daily = (hour: number) => (after: Date) =>
    (Math.floor((after.getTime() / HOUR_MS - hour) / 24) * 24 + 24 + hour) * HOUR_MS + random.next() * 60_000
  await visit(site, 4, { schedule: daily(3), missed: 'make-up' })
  expect(await visit(site, 12, { schedule: daily(10), missed: 'make-up' })).toEqual([])
  expect(await visit(site, 35, { schedule: daily(10), missed: 'make-up' })).toEqual([expect.closeTo(34, 1)])
})

test('make-up repeats the first period of a changed schedule if it fails', async () => {
  const site = new JobCluster(1)
  const missed = 'make-up' as const
  await visit(site, 0.5, { schedule: 24 * HOUR_MS, missed })
  const handler = vi.fn().mockRejectedValueOnce(new Error('bad luck'))
  expect(await visit(site, 1 - SHORTLY, { schedule: HOUR_MS, missed, handler })).toEqual([1, 1])
})

test.each([
  { from: 0.25, to: 0, hour: 2.5, periods: [1.25, 2] },
  { from: 0.25, to: 0, hour: 1.25 - SHORTLY, periods: [1.25] },
  { from: 0, to: 0.25, hour: 1.5, periods: [1.25] },
])('make-up runs a period once if a deploy shifts it: %o', async ({ from, to, hour, periods }) => {
  const site = new JobCluster(1)
  const missed = 'make-up' as const
  const shifted = (hours: number) => (after: Date) => (Math.floor(after.getTime() / HOUR_MS - hours) + 1 + hours) * HOUR_MS
  await visit(site, from + 0.01, { schedule: shifted(from), missed })
  expect(await visit(site, hour, { schedule: shifted(to), missed })).toEqual(periods)
})
