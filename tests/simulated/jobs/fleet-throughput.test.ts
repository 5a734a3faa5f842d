// How fast and in which order workers at a distance start jobs, also beside frozen ones. All times are virtual.

import { Lock, type QueueLimits } from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { WorkerWaitQueue } from '../../../packages/server/src/queues/worker-wait-queue.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { ROUTES, type Route } from './job-cluster.ts'
import { type FleetOptions, sleep, WorkerFleet } from './worker-fleet.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const ROUND_TRIP_MS = 20

/** Workers at a distance from the servers, and the jobs that they have started. A job is its number. */
class Trial {
  readonly fleet: WorkerFleet
  readonly starts: { readonly job: number; readonly atMs: number; readonly token: bigint }[] = []
  private jobCount = 0

  private constructor(fleet: WorkerFleet) {
    this.fleet = fleet
  }

  static async start(options: FleetOptions = {}): Promise<Trial> {
    return new Trial(await WorkerFleet.start(SEED, options))
  }

  put(count: number, priority = 5): void {
    for (let index = 0; index < count; index++) this.fleet.put(String(this.jobCount++), { priority })
  }

  addWorkers(count: number, jobMs: number, options: { concurrency?: number; attemptsMax?: number } = {}): void {
    const { fleet } = this
    for (let index = 0; index < count; index++) {
      const { machine } = fleet.addWorker((job, { fencingToken }) => {
        this.starts.push({ job: Number(job), atMs: fleet.nowMs, token: fencingToken })
        return sleep(machine, jobMs)
      }, options)
      fleet.site.distance(machine, ROUND_TRIP_MS)
    }
  }

  /** The jobs that start in each of the next seconds, on average. */
  async startsInASecond(seconds = 1): Promise<number> {
    const before = this.starts.length
    await this.fleet.site.pass(1_000 * seconds)
    return (this.starts.length - before) / seconds
  }

  /** The most later jobs that have started before any job, including one that still waits. */
  get overtakingsMax(): number {
    const started = new Set<number>()
    let first = 0
    let max = 0
    for (const { job } of this.starts) {
      for (started.add(job); started.has(first);) first += 1
      max = Math.max(max, started.size - first)
    }
    return max
  }

  /** How long a job takes to start from now on. */
  async untilStarted(job: number): Promise<number> {
    const beganMs = this.fleet.nowMs
    const start = () => this.starts.find((each) => each.job === job)
    await this.fleet.until(() => start() !== undefined, 20_000, `job ${job} does not start`)
    return (start()?.atMs ?? 0) - beganMs
  }
}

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
    // The fallback starts one job in three round trips.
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

/** The jobs that workers with one slot each start in a second. */
async function rateOf(route: Route, workerCount: number, jobMs: number, limits: Partial<QueueLimits> = {}): Promise<number> {
  const trial = await Trial.start({ route })
  trial.fleet.setLimits(limits)
  // The fallback is slow, so it needs longer for an even rate.
  const seconds = route === 'leader' ? 0.5 : 10
  trial.put(route === 'leader' ? 30 * workerCount : 500)
  await trial.fleet.site.pass(1_000)
  trial.addWorkers(workerCount, jobMs)
  await trial.fleet.site.pass(1_000 * seconds)
  return await trial.startsInASecond(seconds)
}

// On the fallback, a limit adds round trips to each turn.
test.each([
  { route: 'leader', one: 20, thirty: 600, share: 0.8 },
  { route: 'fallback', one: 15, thirty: 16, share: 0.6 },
] as const)('a limit that 30 workers never reach leaves them most of their rate: %o', async ({ route, one, thirty, share }) => {
  expect.soft(await rateOf(route, 1, 20)).toBeGreaterThanOrEqual(one)
  const free = await rateOf(route, 30, 20)
  expect.soft(free).toBeGreaterThanOrEqual(thirty)
  for (const limits of [{ runningMax: 1_000 }, { rate: { count: 100_000, windowMs: 1_000 } }])
    expect.soft((await rateOf(route, 30, 20, limits)) / free, JSON.stringify(limits)).toBeGreaterThanOrEqual(share)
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
