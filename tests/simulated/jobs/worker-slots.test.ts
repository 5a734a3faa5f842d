// How workers fill and free their slots: in a burst, after a cancel, and at a shutdown.

import { FifoQueue } from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { ROUTES } from './job-cluster.ts'
import { sleep, WorkerFleet } from './worker-fleet.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const forever = (): Promise<never> => new Promise(() => {})

/** Runs a call on a new client with the given servers, and returns its result. */
async function ask<T>(fleet: WorkerFleet, call: (queue: FifoQueue) => Promise<T>): Promise<T> {
  const results: T[] = []
  fleet.site.boot(fleet.site.addMachine(), async (zk) => results.push(await call(new FifoQueue(zk, '/jobs'))))
  await fleet.until(() => results.length > 0, 5_000, 'the call has not returned')
  return results[0] as T
}

describe.each(ROUTES)('%s route', (route) => {
  test.each([
    { workerCount: 4, concurrency: 8, jobCount: 8 },
    { workerCount: 10, concurrency: 50, jobCount: 40 },
  ])('idle workers that have worked off a backlog share a burst: %o', async ({ workerCount, concurrency, jobCount }) => {
    const fleet = await WorkerFleet.start(SEED, { route })
    const counts = Array.from({ length: workerCount }, () => 0)
    for (const at of counts.keys()) {
      const handler = (job: string, _: unknown, machine: Parameters<typeof sleep>[0]) => {
        if (job !== 'long') return sleep(machine, 20)
        counts[at] = (counts[at] ?? 0) + 1
        return forever()
      }
      fleet.addWorker(handler, { concurrency })
    }
    for (let job = 0; job < 400; job++) fleet.put(String(job))
    await fleet.until(() => fleet.done.size === 400, 20_000, 'the backlog stays')
    await fleet.site.pass(1_000)
    for (let job = 0; job < jobCount; job++) fleet.put('long')
    await fleet.until(() => counts.reduce((sum, count) => sum + count) === jobCount, 3_000, 'the burst waits')
    expect(Math.max(...counts)).toBeLessThanOrEqual(jobCount / 2)
  })

  test('the handler of a cancelled job gets two seconds, and then keeps neither its slot nor the shutdown waiting', async () => {
    const fleet = await WorkerFleet.start(SEED, { route })
    const started: string[] = []
    const stop = new AbortController()
    let hasStopped = false
    fleet.put('hangs')
    fleet.put('healthy')
    fleet.site.boot(fleet.site.addMachine(), async (zk) => {
      const handler = (_: unknown, { id }: { id: string }) => (started.push(id) === 1 ? forever() : undefined)
      await new FifoQueue(zk, '/jobs').process(handler, { signal: stop.signal })
      hasStopped = true
    })
    await fleet.until(() => started.length === 1, 3_000, 'no job starts')
    expect(await ask(fleet, (queue) => queue.cancel(started[0] ?? null, { running: true }))).toBe(true)
    await fleet.site.pass(1_500)
    expect(started).toHaveLength(1)
    await fleet.until(() => started.length === 2, 1_000, 'the hung handler keeps its slot')
    stop.abort()
    await fleet.until(() => hasStopped, 1_000, 'the hung handler blocks the shutdown')
    expect(fleet.site.errors).toEqual([expect.stringContaining('has ignored its signal, and is abandoned')])
  })

  test('after a lost session, a hung handler keeps its slot, because its job runs again', async () => {
    const fleet = await WorkerFleet.start(SEED, { route, sessionMs: 1_000 })
    let startCount = 0
    fleet.put('hangs')
    const { machine } = fleet.addWorker(() => {
      startCount += 1
      return forever()
    })
    await fleet.until(() => startCount === 1, 3_000, 'no job starts')
    await fleet.site.disturb(machine, 2, 4_000, () => {})
    await fleet.site.pass(10_000)
    expect([startCount, await ask(fleet, (queue) => queue.jobCounts())]).toMatchObject([1, { waiting: 1, running: 0 }])
  })

  test.each([
    { afterMs: 0, expected: { waiting: 1, failed: 0 } },
    { afterMs: 1_900, expected: { waiting: 1, failed: 0 } },
    { afterMs: 2_100, expected: { waiting: 0, failed: 1 } },
  ])('any error is logged, and keeps the attempt only just after the start of a shutdown: %o', async ({ afterMs, expected }) => {
    const fleet = await WorkerFleet.start(SEED, { route })
    let hasStarted = false
    fleet.put('call')
    const worker = fleet.addWorker(
      async (_, __, machine) => {
        hasStarted = true
        await new Promise((resolve) => worker.stop.signal.addEventListener('abort', resolve))
        if (afterMs > 0) await sleep(machine, afterMs)
        throw Object.assign(new Error('canceled'), { name: 'CanceledError' })
      },
      { attemptsMax: 1 },
    )
    await fleet.until(() => hasStarted, 3_000, 'no job starts')
    worker.stop.abort()
    await fleet.site.pass(3_000)
    expect(await ask(fleet, (queue) => queue.jobCounts())).toMatchObject(expected)
    expect(fleet.site.errors).toEqual([expect.stringContaining(expected.failed === 0 ? 'keeps its attempt' : '/jobs/failed')])
  })

  test('a failing job uses up its attempts although each of its workers shuts down after one job', async () => {
    const fleet = await WorkerFleet.start(SEED, { route })
    const attempts: number[] = []
    fleet.put('fails')
    for (let count = 0; count < 14; count++) {
      const worker = fleet.addWorker(
        (_, { attempt }) => {
          attempts.push(attempt)
          worker.stop.abort()
          throw new Error('no such user')
        },
        { attemptsMax: 2, backoff: 1 },
      )
      await fleet.site.pass(300)
    }
    expect(attempts).toEqual([...Array(6).fill(1), ...Array(6).fill(2)])
    expect(await ask(fleet, (queue) => queue.jobCounts())).toMatchObject({ waiting: 0, failed: 1 })
  })

  test.each([false, true])(
    'poll sees a put that has resolved, however far its member lags (queue exists: %s)',
    async (exists) => {
      const fleet = await WorkerFleet.start(SEED, { route })
      const { site } = fleet
      if (exists) fleet.put('tomorrow', { delayMs: 86_400_000 })
      const queues: FifoQueue[] = []
      for (let count = 0; count < 8; count++) {
        site.boot(site.addMachine(), async (zk) => {
          await zk.connect()
          queues.push(new FifoQueue(zk, '/jobs'))
        })
      }
      await fleet.until(() => queues.length === 8, 3_000, 'the clients have not connected')
      const leader = site.leaders.at(-1)
      const lagging = site.nodes.find((node) => node !== leader)
      site.network.delay(leader?.machine.address ?? '', lagging?.machine.address ?? '', 200)
      const polled: boolean[] = []
      const putAndPoll = async (): Promise<void> => {
        for (const producer of queues.slice(0, 3)) {
          for (const worker of queues) {
            await producer.put('now')
            const job = await worker.poll()
            polled.push(job !== null)
            await job?.acknowledge()
          }
        }
      }
      putAndPoll().catch((error) => site.world.fail(error))
      await fleet.until(() => polled.length === 24, 60_000, 'the polls have not returned')
      expect(polled).not.toContain(false)
    },
  )
})
