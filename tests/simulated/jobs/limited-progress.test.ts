// Limits must neither change the order of a queue nor hold its jobs back for longer than they ask.

import { FifoQueue, type QueueLimits, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { JobCluster, ROUTES } from './job-cluster.ts'

const HOUR_MS = 3_600_000

async function limitedQueue(site: JobCluster, limits: Partial<QueueLimits>): Promise<FifoQueue<string>> {
  const prepared: FifoQueue<string>[] = []
  site.boot(site.addMachine(), async (zk) => {
    const queue = new FifoQueue(zk, '/jobs', { codec: textCodec })
    await queue.setLimits(limits)
    prepared.push(queue)
  })
  await site.world.runUntil(60_000, () => prepared.length > 0)
  return prepared.at(0) as FifoQueue<string>
}

const ORDER_CASES = ROUTES.flatMap((route) =>
  [1, 3].flatMap((workers) =>
    [1, 4].flatMap((concurrency) =>
      [Number.POSITIVE_INFINITY, 5].map((attemptsMax) => ({ route, workers, concurrency, attemptsMax })),
    ),
  ),
)

test.each(ORDER_CASES)('with one running job, a job that returns at once is not overtaken: %o', async (each) => {
  const site = new JobCluster(each.workers + each.concurrency, { route: each.route })
  const random = site.world.forkRandom()
  const queue = await limitedQueue(site, { runningMax: 1 })
  const jobs = Array.from({ length: 60 }, (_, index) => String(index))
  for (const job of jobs) void queue.put(job)
  const finished: string[] = []
  for (let count = 0; count < each.workers; count++) {
    const machine = site.addMachine()
    site.boot(machine, (zk) =>
      new FifoQueue(zk, '/jobs', { codec: textCodec, attemptsMax: each.attemptsMax }).process(
        async (job, { attempt }) => {
          if (random.next() < 0.5) await new Promise<void>((resolve) => machine.after(random.next() * 5, resolve))
          if (attempt === 1 && Number(job) % 2 === 0) throw new Error('try again')
          finished.push(job)
        },
        { concurrency: each.concurrency, backoff: 0 },
      ),
    )
  }
  await site.world.runUntil(site.world.nowMs + 120_000, () => finished.length === jobs.length)
  expect(finished).toEqual(jobs)
})

test.each(ROUTES.flatMap((route) => [HOUR_MS, -HOUR_MS].map((stepMs) => [stepMs, route] as const)))(
  "a step of the servers' clock by %i ms costs a rate at most one window: %s",
  async (stepMs, route) => {
    const site = new JobCluster(1, { route })
    const queue = await limitedQueue(site, { rate: { count: 2, windowMs: 1_000 } })
    let startedCount = 0
    site.boot(site.addMachine(), (zk) => new FifoQueue(zk, '/jobs').process(() => void startedCount++))
    // The last job leaves room in the window, so that the next claim needs no look at the servers' clock.
    for (const total of [7, 14]) {
      for (let count = 0; count < 7; count++) void queue.put('job')
      // Three full windows, the one that the step may cost, and time for the requests.
      await site.pass(4_500)
      expect(startedCount).toBe(total)
      for (const { machine } of site.nodes) machine.wallOffsetMs += stepMs
    }
  },
)
