// How fast and in which order workers at a distance start jobs, also beside frozen ones. All times are virtual.

import { Lock } from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { JobShares } from '../../../packages/recipes/src/queue/fallback/job-shares.ts'
import { WorkerWaitQueue } from '../../../packages/server/src/queues/worker-wait-queue.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { fallbackFleetRate, ROUND_TRIP_MS, rateOf, Trial } from './fleet-trial.ts'
import { ROUTES, type Route } from './job-cluster.ts'
import { sleep } from './worker-fleet.ts'

test.each([
  { workers: 40, concurrency: 1, attemptsMax: Number.POSITIVE_INFINITY, rateMin: 140 },
  { workers: 40, concurrency: 1, attemptsMax: 5, rateMin: 120 },
  { workers: 10, concurrency: 10, attemptsMax: Number.POSITIVE_INFINITY, rateMin: 340 },
])('workers start jobs of 200 ms side by side, and nearly in order: %o', async ({ workers, rateMin, ...options }) => {
  const trial = await Trial.start()
  trial.put(5 * rateMin)
  await trial.fleet.site.pass(1_000)
  trial.addWorkers(workers, 200, options)
  await trial.fleet.site.pass(1_500)
  const rate = await trial.startsInASecond()
  expect(rate).toBeGreaterThan(rateMin)
  expect(trial.overtakingsMax).toBeLessThan(2 * workers * options.concurrency)
  expect(new Set(trial.starts.map(({ job }) => job)).size).toBe(trial.starts.length)
})

test('a burst of jobs wakes the idle workers together, and a steady stream waits for none of them', async () => {
  const trial = await Trial.start()
  trial.addWorkers(40, 200)
  await trial.fleet.site.pass(3_000)
  trial.put(40)
  await trial.fleet.site.pass(15 * ROUND_TRIP_MS)
  expect(trial.starts.length).toBe(40)
  for (let count = 0; count < 300; count++, await trial.fleet.site.pass(10)) trial.put(1)
  expect(trial.starts.length).toBeGreaterThan(320)
})

describe.each(ROUTES)('%s', (route) => {
  test.each([1, 8])('one worker with a concurrency of %i keeps the order', async (concurrency) => {
    const trial = await Trial.start({ route })
    trial.addWorkers(1, 5, { concurrency })
    for (let count = 0; count < 10; count++, await trial.fleet.site.pass(300)) trial.put(5)
    await trial.untilStarted(49)
    expect(trial.overtakingsMax).toBe(0)
  })

  test('workers of a queue with a limit keep the order', async () => {
    const trial = await Trial.start({ route })
    trial.fleet.setLimits({ runningMax: 6 })
    trial.put(100)
    await trial.fleet.site.pass(1_000)
    trial.addWorkers(12, 100)
    await trial.untilStarted(99)
    await trial.fleet.site.pass(100)
    // The replies to simultaneous claims can pass each other on their way to different workers.
    const claimed = trial.starts.toSorted((left, right) => Number(left.token - right.token)).map(({ job }) => job)
    expect(claimed).toEqual([...Array(100).keys()])
    if (route === 'fallback') expect(trial.overtakingsMax).toBe(0)
  })

  test('an urgent job overtakes a backlog that many workers share', async () => {
    const trial = await Trial.start({ route, kind: 'PriorityQueue' })
    trial.put(900)
    await trial.fleet.site.pass(1_000)
    trial.addWorkers(20, 20)
    await trial.fleet.site.pass(1_000)
    for (let job = 900; job < 905; job++) {
      trial.put(1, 1)
      expect(await trial.untilStarted(job)).toBeLessThan(10 * ROUND_TRIP_MS)
    }
  })

  test.each([
    { failure: 'kill', jobMs: 20 },
    { failure: 'pause', jobMs: 20 },
    { failure: 'pause', jobMs: 3_000 },
  ] as const)('a waiter that fails does not keep the head of a backlog from busy workers: %o', async ({ failure, jobMs }) => {
    const trial = await Trial.start({ route })
    trial.addWorkers(1, jobMs)
    await trial.fleet.site.pass(1_000)
    trial.fleet.workers[0]?.machine[failure]()
    await trial.fleet.site.pass(1_000)
    trial.put(600)
    await trial.fleet.site.pass(200)
    trial.addWorkers(10, jobMs)
    await trial.fleet.site.pass(1_200)
    const jobs = trial.starts.map(({ job }) => job)
    // On the fallback, the workers first wait for the failed waiter, because it has no share.
    const headCount = route === 'fallback' ? 5 : jobMs > 1_000 ? 10 : 100
    expect(jobs).toEqual(expect.arrayContaining([...Array(headCount).keys()]))
  })

  test.each([1, 8, 120])('%i frozen idle workers delay a job by less than 1.2 s', async (frozenCount) => {
    expect(await delayBehindFrozen(route, frozenCount)).toBeLessThan(1_200)
  })
})

/** The frozen workers have waited longest, on a queue that has long been empty. */
async function delayBehindFrozen(route: Route, frozenCount: number, serverCount = 1): Promise<number> {
  const trial = await Trial.start({ route, serverCount, sessionMs: 30_000 })
  trial.fleet.keepQueue()
  trial.addWorkers(frozenCount, 0)
  for (let count = 0; count < 2; count++) {
    await trial.fleet.site.pass(1_000)
    trial.addWorkers(1, 0)
  }
  await trial.fleet.site.pass(12_000)
  for (const { machine } of trial.fleet.workers.slice(0, frozenCount)) machine.pause()
  trial.put(1)
  return await trial.untilStarted(0)
}

test('500 frozen idle workers of three members delay a job by less than 1.2 s', async () => {
  expect(await delayBehindFrozen('leader', 500, 3)).toBeLessThan(1_200)
})

test('the frozen workers reveal a planted bug: the line never widens its waves', async () => {
  const restore = patchMethod(WorkerWaitQueue, 'check', (original) => {
    return function (this: WorkerWaitQueue, leastCount: number): unknown {
      return original.call(this, Math.min(leastCount, 1))
    }
  })
  expect(await delayBehindFrozen('leader', 30).finally(restore)).toBeGreaterThan(1_200)
})

const UNREACHED_LIMITS = [{ runningMax: 1_000 }, { rate: { count: 100_000, windowMs: 1_000 } }]

test('a limit that 30 workers never reach leaves them most of their rate', async () => {
  expect.soft(await rateOf('leader', 1, 20)).toBeGreaterThanOrEqual(20)
  const free = await rateOf('leader', 30, 20)
  expect.soft(free).toBeGreaterThanOrEqual(600)
  for (const limits of UNREACHED_LIMITS)
    expect.soft((await rateOf('leader', 30, 20, limits)) / free, JSON.stringify(limits)).toBeGreaterThanOrEqual(0.8)
})

test('on the fallback, 30 workers under a limit take turns, and keep most of the rate of one worker', async () => {
  expect.soft(await rateOf('fallback', 1, 20)).toBeGreaterThanOrEqual(15)
  // A limit adds round trips to each turn.
  for (const limits of UNREACHED_LIMITS)
    expect.soft(await rateOf('fallback', 30, 20, limits), JSON.stringify(limits)).toBeGreaterThanOrEqual(11)
})

describe('shares on the fallback', () => {
  const UNUSED_SHARE = '/jobs/waiting/other-wants-10-lock-'
  const WAITER_OPTIONS = { mode: 'ephemeral-sequential', withParents: true } as const

  test('30 workers with one slot each start 380 jobs a second', async () => {
    expect(await fallbackFleetRate()).toBeGreaterThanOrEqual(380)
  })

  /** Workers that have shared a backlog for half a second. */
  async function busyTrial(jobCount: number, workerCount: number, concurrency = 1): Promise<Trial> {
    const trial = await Trial.start({ route: 'fallback', kind: 'PriorityQueue', serverCount: 1 })
    trial.put(jobCount)
    await trial.fleet.site.pass(1_000)
    trial.addWorkers(workerCount, 20, { concurrency })
    await trial.fleet.site.pass(500)
    return trial
  }

  test('workers with several slots claim side by side, and nearly in order', async () => {
    const trial = await busyTrial(500, 6, 4)
    // In turns, they would start about 67.
    expect(await trial.startsInASecond()).toBeGreaterThan(150)
    expect(trial.overtakingsMax).toBeLessThan(2 * 6 * 4)
    expect(new Set(trial.starts.map(({ job }) => job)).size).toBe(trial.starts.length)
  })

  /** Whether an urgent job starts within 20 round trips, while waiters come and go that never claim their shares. */
  async function startsUrgentJob(): Promise<boolean> {
    const trial = await busyTrial(300, 4)
    const { site } = trial.fleet
    const machine = site.addMachine()
    site.boot(machine, async (zk) => {
      for (;;) {
        const path = await zk.create(UNUSED_SHARE, '', WAITER_OPTIONS)
        machine.after(100, () => void zk.delete(path))
        await sleep(machine, 50)
      }
    })
    await site.pass(300)
    // A worker that loses a race moves up in the wait queue, and would reach the job that way. So only one worker stays.
    for (const { stop } of trial.fleet.workers.slice(1)) stop.abort()
    await site.pass(300)
    trial.put(1, 1)
    await site.pass(20 * ROUND_TRIP_MS)
    return trial.starts.some(({ job }) => job === 300)
  }

  test('an urgent job starts although it is always in the share of another waiter', async () => {
    expect(await startsUrgentJob()).toBe(true)
  })

  test('the urgent job reveals a planted bug: workers never take a first job that is left out', async () => {
    const restore = patchMethod(JobShares, 'isLeftOut', () => () => false)
    expect(await startsUrgentJob().finally(restore)).toBe(false)
  })

  /** The jobs that still wait although a later one has started, a second after a waiter with a share of 10 has stalled. */
  async function skippedBehindStalled(): Promise<number> {
    const trial = await busyTrial(300, 4)
    const { site } = trial.fleet
    site.boot(site.addMachine(), (zk) => zk.create(UNUSED_SHARE, '', WAITER_OPTIONS))
    await site.pass(1_000)
    const started = new Set(trial.starts.map(({ job }) => job))
    return Math.max(...started) + 1 - started.size
  }

  test('the share of a stalled waiter goes to the others', async () => {
    expect(await skippedBehindStalled()).toBeLessThan(4)
  })

  test('the stalled waiter reveals a planted bug: its share counts for ever', async () => {
    const restore = patchMethod(JobShares, 'positionBehind', (original) => {
      return function (this: JobShares, ahead: unknown): unknown {
        return original.call(this, ahead, Number.POSITIVE_INFINITY)
      }
    })
    expect(await skippedBehindStalled().finally(restore)).toBeGreaterThanOrEqual(4)
  })

  test('workers with a share do not take the jobs of workers that take turns', async () => {
    const trial = await Trial.start({ route: 'fallback', serverCount: 1 })
    trial.put(700)
    await trial.fleet.site.pass(1_000)
    trial.addWorkers(3, 20, { concurrency: 16 })
    trial.addWorkers(1, 20)
    await trial.fleet.site.pass(1_500)
    // Their batches would shrink to one job if they lost races.
    expect(await trial.startsInASecond()).toBeGreaterThan(150)
  })
})

test('a client that takes turns as in a lock gets them beside workers on the fallback', async () => {
  const trial = await Trial.start({ route: 'fallback' })
  const { site } = trial.fleet
  trial.put(600)
  await site.pass(1_000)
  trial.addWorkers(10, 20)
  let turns = 0
  site.boot(site.addMachine(), async (zk) => {
    for (;;) await new Lock(zk, '/jobs/waiting').withLock(() => turns++)
  })
  await site.pass(1_000)
  turns = 0
  expect(await trial.startsInASecond(5)).toBeGreaterThan(10)
  expect(turns).toBeGreaterThan(5)
})
