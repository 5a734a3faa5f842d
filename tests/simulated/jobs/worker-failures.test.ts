// A worker that dies or freezes delays only the jobs that it holds, and failing jobs starve no others.
// TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.

import { once } from 'node:events'
import { AtomicCounter, FifoQueue, GiveBackError, type JobContext, Lock, Semaphore } from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { ROUTES } from './job-cluster.ts'
import { KINDS, type Kind, LONG_SESSION_MS, sleep, type Worker, WorkerFleet } from './worker-fleet.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 2) }, (_, index) => FIRST_SEED + index)
const KIND_NAMES = Object.keys(KINDS) as Kind[]

const FAILURES: Readonly<Record<string, (fleet: WorkerFleet, victim: Worker, replace: () => void) => void>> = {
  'a power failure': (_, { machine }) => machine.kill(),
  'an exit without close': ({ site }, { machine }) => site.kill(machine),
  'a blocked event loop': (fleet, victim) => {
    victim.machine.pause()
    fleet.site.world.after(fleet.upTo(1.5 * LONG_SESSION_MS), () => {
      victim.freeSinceMs = Math.max(victim.freeSinceMs, fleet.nowMs)
      victim.machine.resume()
    })
  },
  'a rolling deploy with other options': (fleet, { machine, stop }, replace) => {
    if (fleet.oneOf(true, false)) stop.abort()
    else fleet.site.kill(machine)
    replace()
  },
}

/** Does what the job's text says. */
async function work(job: string, { signal, attempt }: JobContext, machine: Machine): Promise<void> {
  const [kind, durationMs] = job.split(' ')
  await (kind === 'hangs' ? once(signal, 'abort') : sleep(machine, Number(durationMs)))
  if (kind === 'fails' || (kind === 'stumbles' && attempt <= 2)) throw new Error(job)
}

describe.each(ROUTES)('%s', (route) => {
  test.each(SEEDS.flatMap((seed) => Object.keys(FAILURES).map((failure, index) => [failure, 4 * seed + index] as const)))(
    'after %s, no job waits beside a free slot, and none starves: seed %i',
    async (failure, seed) => {
      const fleet = await WorkerFleet.start(seed, { route, kind: KIND_NAMES[seed % 3] as Kind })
      // Only the workers' clocks decide what is due.
      for (const { machine } of fleet.site.nodes) machine.wallOffsetMs += fleet.oneOf(0, 3_600_000, -3_600_000)
      const attemptsMax = fleet.oneOf(5, 1_000, Number.POSITIVE_INFINITY)
      const add = () => fleet.addWorker(work, { attemptsMax, concurrency: fleet.oneOf(1, 4, 8), timeoutMs: 3_000, backoff: 300 })
      const victims = Array.from({ length: fleet.oneOf(3, 6, 16) }, add)
      for (let count = fleet.oneOf(1, 2); count > 0; count--) victims.splice(fleet.upTo(victims.length), 1)
      await fleet.site.pass(500)
      fleet.checkWaits()
      // No job reaches its last attempt or a second interruption here, so none needs an excuse.
      for (let count = attemptsMax > 5 ? fleet.oneOf(0, 3) : 0; count > 0; count--) fleet.put(fleet.oneOf('hangs', 'fails 400'))
      const spreadMs = fleet.oneOf(0, 4_000)
      for (const victim of victims)
        fleet.site.world.after(1_000 + fleet.upTo(spreadMs), () => FAILURES[failure]?.(fleet, victim, add))
      let jobCount = 0
      for (let round = 0; round < 6; round++) {
        for (let count = fleet.oneOf(0, 1, 1, 12); count > 0; count--) {
          const job = `${fleet.oneOf('works', 'works', 'works', 'stumbles')} ${fleet.oneOf(0, 20, 20, 2_500)} ${jobCount++}`
          fleet.put(job, { delayMs: fleet.oneOf(0, 1_500) })
          if (fleet.upTo(4) < 1) fleet.site.world.after(fleet.upTo(2_500), () => fleet.cancel(job))
        }
        await fleet.site.pass(fleet.upTo(4_000))
      }
      const endedCount = () => new Set([...fleet.done, ...fleet.cancelled]).size
      await fleet.until(() => endedCount() === jobCount, 400_000, 'a job starves')
      expect(endedCount()).toBe(jobCount)
    },
  )

  test.each(KIND_NAMES)('in a %s, jobs that keep failing starve neither a backlog nor later retries', async (kind) => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, kind })
    for (let count = 0; count < 4; count++) fleet.put('hangs')
    fleet.put('stumbles 0')
    for (let count = 0; count < 200; count++) fleet.put(`works 20 ${count}`)
    fleet.addWorker(work, { timeoutMs: 300, backoff: 600 })
    await fleet.until(() => fleet.done.size >= 200, 7_000, 'first attempts starve')
    expect(fleet.done.has('stumbles 0')).toBe(false)
    await fleet.until(() => fleet.done.has('stumbles 0'), 3_000, 'a retry starves')
  })

  test('a handler gets its signal and the time to clean up, however long the event loop was blocked', async () => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route })
    const events: string[] = []
    const handler = async (_: string, { signal, attempt }: JobContext, machine: Machine): Promise<void> => {
      if (attempt > 1) return void events.push('second attempt')
      await once(signal, 'abort')
      await sleep(machine, 1_900)
      events.push('cleaned up')
    }
    const { machine } = fleet.addWorker(handler, { timeoutMs: 500, backoff: 0 })
    for (let pauseMs = 0; pauseMs < 4_500; pauseMs += 100 + fleet.upTo(300)) {
      fleet.put('job')
      await fleet.site.pass(200)
      machine.pause()
      await fleet.site.pass(pauseMs)
      machine.resume()
      await fleet.site.pass(5_000)
      expect(events.splice(0), `a pause of ${pauseMs} ms`).toEqual(['cleaned up', 'second attempt'])
    }
  })

  test('workers that exit after each job do not starve first attempts either', async () => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route })
    for (const job of ['fails 50', 'fails 50', 'works 0']) fleet.put(job)
    for (let count = 0; count < 40 && fleet.done.size === 0; count++) {
      const { stop } = fleet.addWorker((...given) => work(...given).finally(() => stop.abort()), { backoff: 1 })
      await fleet.site.pass(200)
    }
    expect([...fleet.done]).toEqual(['works 0'])
  })

  test('urgent jobs that keep failing still precede less urgent ones', async () => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, kind: 'PriorityQueue' })
    for (const job of ['fails 100', 'fails 100']) fleet.put(job, { priority: 1 })
    fleet.put('works 0', { priority: 2 })
    await fleet.site.pass(200)
    fleet.addWorker(work, { backoff: 10 })
    await fleet.site.pass(2_000)
    expect([fleet.done.size, fleet.site.errors.length > 10]).toEqual([0, true])
  })

  test("a killed worker's jobs run side by side, also if they wait for jobs of this and another queue", async () => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, sessionMs: 1_000 })
    const options = { attemptsMax: 5, concurrency: 4, paths: ['/a', '/b'] }
    for (const path of options.paths) for (const number of [1, 2, 3]) fleet.put(`${path} ${number}`, { path })
    const victim = fleet.addWorker(() => new Promise(() => {}), options)
    await fleet.site.pass(1_000)
    fleet.site.kill(victim.machine)
    const attempts: number[] = []
    fleet.addWorker(async (_, { attempt }, machine) => {
      for (attempts.push(attempt); attempts.length < 6;) await sleep(machine, 50)
    }, options)
    await fleet.until(() => fleet.done.size === 6, 4_000, 'the jobs wait for each other')
    expect(attempts).toEqual([2, 2, 2, 2, 2, 2])
  })

  test.each(SEEDS.flatMap((seed) => [2, 3, 5].map((attemptsMax) => [attemptsMax, seed] as const)))(
    'with %i attempts, a job that has crashed a worker costs no neighbour its last one: seed %i',
    async (attemptsMax, seed) => {
      const fleet = await WorkerFleet.start(seed, { route, sessionMs: 1_000 })
      const options = { attemptsMax, concurrency: fleet.oneOf(2, 6), paths: ['/a', '/b'], backoff: () => fleet.upTo(600) }
      let crashCount = 0
      const handler = async (job: string, { attempt }: JobContext, machine: Machine): Promise<void> => {
        // Nothing predicts the first crash, so it precedes all last attempts.
        await sleep(machine, job === 'crashes' && attempt === 1 ? 100 : 200 + fleet.upTo(300))
        if (job.startsWith('needs all') && attempt < attemptsMax) throw new Error(job)
        if (job !== 'crashes') return
        crashCount += 1
        fleet.site.kill(machine)
        fleet.site.world.after(100, () => fleet.addWorker(handler, options))
        await new Promise(() => {})
      }
      fleet.put('crashes', { path: '/a' })
      for (let count = 0; count < 16; count++)
        if (fleet.oneOf(true, false)) fleet.put(`needs all ${count}`, { path: '/a' })
        else fleet.put(`works ${count}`, { path: fleet.oneOf(...options.paths) })
      await fleet.site.pass(200)
      for (let count = fleet.oneOf(1, 2); count > 0; count--) fleet.addWorker(handler, options)
      const moved = () => fleet.site.errors.filter((message) => message.includes('has moved'))
      await fleet.until(() => fleet.done.size + moved().length === 17, 90_000, 'a job starves')
      expect([fleet.done.size, crashCount]).toEqual([16, attemptsMax])
    },
  )

  /** A fleet whose only job, in the queue `/a`, was interrupted once. */
  async function withOrphan(): Promise<WorkerFleet> {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, sessionMs: 2_000 })
    fleet.put('orphan 0', { path: '/a' })
    const victim = fleet.addWorker(() => new Promise(() => {}), { paths: ['/a'] })
    await fleet.site.pass(500)
    fleet.site.kill(victim.machine)
    return fleet
  }

  test.each([2, 3])('with %i attempts, an interrupted job can wait for a last attempt in another queue', async (attemptsMax) => {
    const fleet = await withOrphan()
    const handler = async (job: string, { attempt }: JobContext, machine: Machine): Promise<void> => {
      if (job === 'child') return expect(attempt).toBe(attemptsMax)
      for (fleet.put('child', { path: '/b' }); !fleet.done.has('child');) await sleep(machine, 50)
    }
    fleet.addWorker(handler, { attemptsMax, backoff: 10, paths: ['/a', '/b'] })
    await fleet.site.pass(4_000)
    expect([...fleet.done]).toEqual(['child', 'orphan 0'])
  })

  test.each(['/a', '/b'])('overlapping last attempts in %s do not starve an interrupted job', async (path) => {
    const fleet = await withOrphan()
    for (let count = 0; count < 100; count++) fleet.put(String(count), { path })
    const handler = (job: string, { attempt }: JobContext, machine: Machine) =>
      job === 'orphan 0' || (attempt < 3 ? Promise.reject(new Error(job)) : sleep(machine, 1_500 + fleet.upTo(1_500)))
    fleet.addWorker(handler, { attemptsMax: 3, concurrency: 3, backoff: 0, paths: ['/a', '/b'] })
    await fleet.site.pass(8_000)
    expect(fleet.done).toContain('orphan 0')
  })

  test('a worker that must defer a job leaves the wait queue, because workers of earlier releases would wait behind it', async () => {
    const fleet = await withOrphan()
    fleet.put('last', { path: '/a' })
    const handler = (job: string, { attempt }: JobContext) =>
      attempt < 3 ? Promise.reject(new Error(job)) : new Promise(() => {})
    fleet.addWorker(handler, { attemptsMax: 3, concurrency: 2, backoff: 0, paths: ['/a'] })
    await fleet.site.pass(3_000)
    let isFirst = false
    fleet.site.boot(fleet.site.addMachine(), (zk) => new Lock(zk, '/a/waiting').withLock(() => (isFirst = true)))
    await fleet.site.pass(500)
    expect(isFirst).toBe(true)
  })

  test('urgent jobs do not use up the turn that failing jobs leave to their equals', async () => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, kind: 'PriorityQueue' })
    for (const job of ['fails 100', 'fails 100', 'works 0']) fleet.put(job)
    const handler: typeof work = (job, ...rest) => {
      if (job === 'fails 100') for (const urgent of ['urgent 150', 'urgent 0']) fleet.put(urgent, { priority: 1 })
      return work(job, ...rest)
    }
    fleet.addWorker(handler, { backoff: 10 })
    await fleet.site.pass(3_000)
    expect(fleet.done).toContain('works 0')
  })

  test.each(SEEDS)('after a rolling deploy, only the long jobs that it has interrupted twice wait: seed %i', async (seed) => {
    const fleet = await WorkerFleet.start(seed, { route, kind: KIND_NAMES[seed % 3] as Kind, sessionMs: 1_000 })
    const options = { attemptsMax: fleet.oneOf(3, 5), concurrency: 8, timeoutMs: 60_000 }
    const longJobs = Array.from({ length: fleet.oneOf(3, 5) }, (_, index) => `works 8000 ${index}`)
    for (const job of longJobs) fleet.put(job)
    fleet.checkWaits(longJobs)
    for (let count = 0; count < 2; count++) {
      const { machine } = fleet.addWorker(work, options)
      await fleet.site.pass(3_500)
      fleet.site.kill(machine)
    }
    for (let count = 0; count < 2; count++) fleet.addWorker(work, options)
    for (let count = 0; count < 10; count++, await fleet.site.pass(fleet.upTo(1_500))) fleet.put(`works 20 ${count}`)
    await fleet.until(() => fleet.done.size === 10 + longJobs.length, 30_000, 'a job starves')
    expect(fleet.site.errors).toEqual([])
  })

  test.each([
    { attemptsMax: 5, queueCount: 30, peakMin: 8, peakMax: 16 },
    { attemptsMax: 5, queueCount: 1, peakMin: 8, peakMax: 16 },
    { attemptsMax: 3, queueCount: 30, peakMin: 1, peakMax: 1 },
  ])(
    'each suspect that succeeds admits one more, except on last attempts: %o',
    async ({ attemptsMax, queueCount, ...expected }) => {
      const fleet = await WorkerFleet.start(FIRST_SEED, { route, sessionMs: 1_000 })
      const paths = Array.from({ length: queueCount }, (_, index) => `/tenant-${index}`)
      const options = { attemptsMax, paths, concurrency: 30 }
      for (let job = 0; job < 30; job++) fleet.put(String(job), { path: paths[job % queueCount] ?? '' })
      for (let count = 0; count < 2; count++) {
        const { machine } = fleet.addWorker(() => new Promise(() => {}), options)
        await fleet.site.pass(3_500)
        fleet.site.kill(machine)
      }
      await fleet.site.pass(3_000)
      let runningCount = 0
      let peak = 0
      fleet.addWorker(async (_, __, machine) => {
        peak = Math.max(peak, ++runningCount)
        if (runningCount > fleet.done.size + 1) fleet.site.world.fail(new Error('more suspects run than have succeeded'))
        await sleep(machine, 200)
        runningCount -= 1
      }, options)
      await fleet.until(() => fleet.done.size === 30, 1.5 * 200 * (expected.peakMax === 1 ? 30 : 5), 'the suspects wait too long')
      expect(peak).toBeGreaterThanOrEqual(expected.peakMin)
      expect(peak).toBeLessThanOrEqual(expected.peakMax)
    },
  )

  test.each(KIND_NAMES)('in a %s, jobs that are always given back share the time with a backlog', async (kind) => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, kind })
    for (let count = 0; count < 8; count++) fleet.put('later')
    for (let count = 0; count < 50; count++) fleet.put(String(count))
    const handler = async (job: string, _: JobContext, machine: Machine): Promise<void> => {
      await sleep(machine, job === 'later' ? 300 : 20)
      if (job === 'later') throw new GiveBackError({ delayMs: 1_000 })
    }
    fleet.addWorker(handler, { attemptsMax: 1 })
    await fleet.until(() => fleet.done.size === 50, 10_000, 'the backlog starves')
    expect(fleet.site.errors).toEqual([])
  })

  test('a frozen waiter is passed although a cancel and a put leave the number of jobs unchanged', async () => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route })
    fleet.put('tomorrow', { delayMs: 86_400_000 })
    for (let count = 0; count < 2; count++, await fleet.site.pass(1_500)) fleet.addWorker(work)
    fleet.workers[0]?.machine.pause()
    fleet.cancel('tomorrow')
    fleet.put('works 0')
    await fleet.site.pass(1_500)
    expect([...fleet.cancelled, ...fleet.done]).toEqual(['tomorrow', 'works 0'])
  })

  test.each(KIND_NAMES)("a %s's worker honours the delay of every kind of producer", async (workerKind) => {
    const fleet = await WorkerFleet.start(FIRST_SEED, { route, kind: workerKind })
    for (const kind of KIND_NAMES) fleet.put(`works 0 ${kind}`, { kind, delayMs: 2_000 })
    fleet.addWorker(work)
    await fleet.site.pass(1_900)
    expect(fleet.done.size).toBe(0)
    await fleet.until(() => fleet.done.size === 3, 500, 'a delayed job is late')
  })

  test("recipeTimeoutMs ends a program's calls in an outage, but a job that finishes meanwhile is acknowledged", async () => {
    const { site } = await WorkerFleet.start(FIRST_SEED, { route })
    const machine = site.addMachine()
    const events = [] as string[]
    const program: Parameters<typeof site.boot>[1] = async (zk) => {
      const queue = new FifoQueue(zk, '/jobs')
      for (const path of ['/jobs', '/other']) await new FifoQueue(zk, path).put('job')
      const stop = new AbortController()
      const handler = async (_: unknown, { signal }: JobContext): Promise<void> => {
        for (const node of site.nodes) node.machine.pause()
        for (const node of site.nodes) site.world.after(2_500, () => node.machine.resume())
        const calls = [
          new FifoQueue(zk, '/other').put('job'),
          queue.jobCounts(),
          new Lock(zk, '/lock').tryAcquire(),
          new Semaphore(zk, '/permits', { permitsMax: 2 }).tryAcquire(),
          new AtomicCounter(zk, '/counter').get(),
          new FifoQueue(zk, '/empty').size({ deadlineMs: Number.POSITIVE_INFINITY }),
        ]
        for (const [index, call] of calls.entries())
          void call.then(String, (error) => `${error.code} ${error.mayHaveBeenApplied}`).then((text) => (events[index] = text))
        // Without the exemption, this would reject before the claim ends.
        void new FifoQueue(zk, '/empty').size({ signal }).catch((error) => error.code === 'TIMEOUT' && site.world.fail(error))
        stop.abort()
      }
      await queue.process(handler, { signal: stop.signal })
      events[6] = `${await queue.size()} left`
    }
    site.boot(machine, program, true, { recipeTimeoutMs: 500 })
    await site.pass(7_000)
    expect(events).toEqual(['TIMEOUT true', ...Array(4).fill('TIMEOUT false'), '0', '0 left'])
  })
})
