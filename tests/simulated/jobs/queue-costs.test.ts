// What a job costs the servers as the fleet grows, counted on the wire in virtual time.

import type { ZooKeeper } from '@tskeeper/client'
import { FifoQueue, type QueueLimits } from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { frameSplitter } from '../../support/raw-connection.ts'
import { ROUTES, type Route } from './job-cluster.ts'
import { type FleetOptions, LONG_SESSION_MS, sleep, WorkerFleet } from './worker-fleet.ts'

const LIST = 8
const PING = 11
const MULTI = 14
const EVENT = -1
const DEFAULT_SESSION_MS = 30_000

/** Splits a stream into the frames that follow the handshake. */
function framesOf(onFrame: (frame: Buffer) => void): (bytes: Uint8Array) => void {
  let count = 0
  return frameSplitter((frame) => count++ > 0 && onFrame(frame.subarray(4)))
}

/** Counts the traffic of the clients that connect from now on. */
function countTraffic({ site }: WorkerFleet) {
  const counts = { requests: 0, lists: 0, transactions: 0, events: 0, bytes: 0 }
  const ignore = () => {}
  site.network.tap = () => ({
    clientSent: framesOf((frame) => {
      if (frame.readInt32BE(4) !== PING) counts.requests += 1
      if (frame.readInt32BE(4) === LIST) counts.lists += 1
      if (frame.readInt32BE(4) === MULTI) counts.transactions += 1
    }),
    serverSent: framesOf((frame) => {
      counts.bytes += frame.length
      if (frame.readInt32BE() === EVENT) counts.events += 1
    }),
    ...{ clientReceived: ignore, clientClosed: ignore, serverCloses: ignore, serverClosed: ignore },
  })
  return counts
}

type Costs = ReturnType<typeof countTraffic>

function perJob(counts: Costs, jobCount: number): Costs {
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, count / jobCount])) as Costs
}

/** The workers start on a backlog of jobs of 20 ms. Their start counts, too. */
async function fromBacklog(options: FleetOptions, workerCount: number, limits: Partial<QueueLimits> = {}): Promise<Costs> {
  const fleet = await WorkerFleet.start(1, { sessionMs: DEFAULT_SESSION_MS, ...options })
  const jobCount = Math.max(100, 2 * workerCount)
  fleet.setLimits(limits)
  for (let count = 0; count < 2 * jobCount; count++) fleet.put(String(count))
  await fleet.site.pass(1_000)
  const counts = countTraffic(fleet)
  for (let count = 0; count < workerCount; count++) fleet.addWorker((_job, _context, machine) => sleep(machine, 20))
  await fleet.site.world.runUntil(fleet.nowMs + 120_000, () => fleet.done.size >= jobCount)
  expect(fleet.done.size).toBeGreaterThanOrEqual(jobCount)
  return perJob(counts, jobCount)
}

/** Jobs come one at a time to idle workers. The puts count, too, but not the first ones, which create the queue. */
async function alone(options: FleetOptions, workerCount: number): Promise<Costs> {
  const fleet = await WorkerFleet.start(1, { sessionMs: DEFAULT_SESSION_MS, ...options })
  const counts = countTraffic(fleet)
  let queue!: FifoQueue
  fleet.site.boot(fleet.site.addMachine(), async (zk) => (queue = new FifoQueue(zk, '/jobs')))
  for (let count = 0; count < workerCount; count++) fleet.addWorker(() => {})
  await fleet.site.pass(2_000)
  // This ends before the idle workers' periodic check, which has its own test.
  for (let count = 0; count < 22; count++, await fleet.site.pass(130)) {
    if (count === 2) Object.assign(counts, perJob(counts, Number.POSITIVE_INFINITY))
    void queue.put(String(count))
  }
  expect(fleet.done.size).toBe(22)
  return perJob(counts, 20)
}

/** Workers with 32 slots drain a backlog. Their start counts, too, in which their batches are still small. */
async function emptyJobs(options: FleetOptions, workerCount: number): Promise<Costs> {
  const fleet = await WorkerFleet.start(1, { sessionMs: DEFAULT_SESSION_MS, ...options })
  const jobCount = Math.max(1_600, 8 * workerCount)
  for (let count = 0; count < jobCount; count++) fleet.put(String(count))
  await fleet.site.pass(2_000)
  const counts = countTraffic(fleet)
  for (let count = 0; count < workerCount; count++) fleet.addWorker(() => {}, { concurrency: 32 })
  await fleet.until(() => fleet.done.size === jobCount, 60_000, 'the jobs are not done')
  return perJob(counts, jobCount)
}

/** Workers with 32 slots drain a backlog of jobs that take 5 ms and read their signals. */
async function shortJobs(options: FleetOptions, workerCount: number): Promise<Costs> {
  const fleet = await WorkerFleet.start(1, { sessionMs: DEFAULT_SESSION_MS, ...options })
  const jobCount = 2_000
  for (let count = 0; count < jobCount; count++) fleet.put(String(count))
  await fleet.site.pass(2_000)
  const counts = countTraffic(fleet)
  for (let count = 0; count < workerCount; count++)
    fleet.addWorker((_job, { signal }, machine) => signal.aborted || sleep(machine, 5), { concurrency: 32 })
  await fleet.until(() => fleet.done.size === jobCount, 60_000, 'the jobs are not done')
  return perJob(counts, jobCount)
}

const LOADS = {
  'a job of 5 ms that reads its signal': shortJobs,
  'an empty job from a backlog': emptyJobs,
  'a job of 20 ms from a backlog': fromBacklog,
  'a lone job': alone,
  'a job under runningMax: 2': (options: FleetOptions, workers: number) => fromBacklog(options, workers, { runningMax: 2 }),
  'a job under a rate of 50 a second': (options: FleetOptions, workers: number) =>
    fromBacklog(options, workers, { rate: { count: 5, windowMs: 100 } }),
}

type Row = readonly [
  load: keyof typeof LOADS,
  route: Route,
  servers: number,
  workers: number,
  requests: number,
  transactions: number,
  events: number,
]

/** The last three columns are the most for each job. Transactions are the requests that are multis, whether they succeed or not. */
const COSTS: readonly Row[] = [
  ['an empty job from a backlog', 'leader', 1, 1, 0.13, 0.09, 0.2],
  ['an empty job from a backlog', 'leader', 1, 50, 1.1, 0.6, 0.2],
  ['an empty job from a backlog', 'leader', 1, 500, 2.5, 1.4, 0.2],
  ['an empty job from a backlog', 'fallback', 1, 1, 1.4, 0.09, 3.4],
  // If one worker never loses a race, it drains the queue in large batches, at less than half of this cost. That depends on the seed.
  ['an empty job from a backlog', 'fallback', 1, 50, 3.1, 0.37, 155],
  ['a job of 5 ms that reads its signal', 'leader', 1, 1, 0.3, 0.2, 0.01],
  ['a job of 5 ms that reads its signal', 'leader', 3, 10, 0.3, 0.2, 0.01],
  ['a job of 20 ms from a backlog', 'leader', 1, 1, 4.5, 2.2, 1.1],
  ['a job of 20 ms from a backlog', 'leader', 1, 50, 7.2, 2.8, 0.7],
  ['a lone job', 'leader', 1, 1, 8, 3.3, 1.1],
  ['a lone job', 'leader', 1, 50, 8, 3.3, 1.1],
  ['a lone job', 'leader', 1, 500, 8, 3.3, 1.1],
  ['a lone job', 'leader', 3, 50, 14, 5.5, 3.3],
  ['a lone job', 'leader', 3, 500, 15, 5.5, 3.3],
  ['a job under runningMax: 2', 'leader', 1, 4, 7.8, 3.3, 2.2],
  ['a job under runningMax: 2', 'leader', 1, 100, 9.9, 3.9, 2.2],
  ['a job under runningMax: 2', 'leader', 3, 100, 15, 5.9, 4.2],
  ['a job under a rate of 50 a second', 'leader', 1, 4, 6, 2.6, 2.1],
  ['a job under a rate of 50 a second', 'leader', 1, 100, 8.2, 3.1, 2.2],
  ['a job under a rate of 50 a second', 'leader', 3, 100, 14, 5.8, 3.8],
  ['a job of 20 ms from a backlog', 'fallback', 1, 1, 6.7, 2.2, 4.4],
  ['a job of 20 ms from a backlog', 'fallback', 1, 50, 20, 2.9, 134],
  ['a lone job', 'fallback', 1, 1, 16, 3.3, 4.4],
  ['a lone job', 'fallback', 1, 50, 31, 3.3, 7.8],
  ['a job under runningMax: 2', 'fallback', 1, 4, 29, 2.8, 18],
  ['a job under runningMax: 2', 'fallback', 1, 100, 50, 2.9, 335],
  ['a job under a rate of 50 a second', 'fallback', 1, 4, 22, 2.3, 17],
]

test.each(COSTS)(
  '%s, route %s, %i servers, %i workers: at most %d requests, %d transactions and %d events',
  async (load, route, serverCount, workers, ...most) => {
    const { requests, transactions, events } = await LOADS[load]({ route, serverCount }, workers)
    expect.soft(requests, 'requests').toBeLessThanOrEqual(most[0])
    expect.soft(transactions, 'transactions').toBeLessThanOrEqual(most[1])
    expect.soft(events, 'events').toBeLessThanOrEqual(most[2])
  },
)

/** The time in which the workers finish 200 jobs. Each has its own distance from the servers. */
async function drainMs(route: Route, distancesMs: readonly number[]): Promise<number> {
  const fleet = await WorkerFleet.start(1, { route })
  for (let count = 0; count < 300; count++) fleet.put(String(count))
  await fleet.site.pass(1_000)
  const beganMs = fleet.nowMs
  for (const distanceMs of distancesMs)
    fleet.site.distance(fleet.addWorker((_job, _context, machine) => sleep(machine, 20)).machine, distanceMs)
  await fleet.until(() => fleet.done.size >= 200, 60_000, 'the jobs are not done')
  return fleet.nowMs - beganMs
}

describe.each(ROUTES)('%s', (route) => {
  test('a distant worker does not set the pace of the others', async () => {
    const near = Array(8).fill(0)
    expect((await drainMs(route, [150, ...near])) / (await drainMs(route, near))).toBeLessThan(1.3)
  })

  test('idle workers only check their permissions, and neither they nor an empty poll write anything', async () => {
    const fleet = await WorkerFleet.start(1, { route })
    const counts = countTraffic(fleet)
    let poller!: ZooKeeper
    fleet.site.boot(fleet.site.addMachine(), (zk) => (poller = zk).connect())
    for (let count = 1; count < 30; count++) fleet.addWorker(() => {})
    await fleet.site.pass(1_500)
    const lastZxid = (): number => Math.max(...fleet.site.nodes.map(({ view }) => view?.lastZxid ?? 0))
    // The first workers have created the queue's directory. On the fallback, each also writes once, to join the wait queue.
    const settled = lastZxid()
    fleet.addWorker(() => {})
    await fleet.site.pass(1_500)
    const before = lastZxid()
    if (route === 'leader') expect(before - settled, 'the transaction that opens its session').toBe(1)
    counts.requests = 0
    await fleet.site.pass(LONG_SESSION_MS)
    expect(counts.requests).toBeLessThanOrEqual(30 * 3)
    const polled: unknown[] = []
    for (const path of ['/jobs', '/unknown']) void new FifoQueue(poller, path).poll().then((entry) => polled.push(entry))
    await fleet.site.pass(LONG_SESSION_MS)
    expect([polled, lastZxid()]).toEqual([[null, null], before])
  })

  test('with delayed jobs, idle workers do not list the queue for each new job', async () => {
    const fleet = await WorkerFleet.start(1, { route, kind: 'DelayQueue' })
    fleet.put('later', { delayMs: 3_600_000 })
    await fleet.site.pass(1_000)
    const counts = countTraffic(fleet)
    for (let count = 0; count < 30; count++) fleet.addWorker(() => {})
    await fleet.site.pass(1_500)
    counts.lists = 0
    for (let count = 0; count < 5; count++, await fleet.site.pass(1_010)) fleet.put(String(count))
    expect(fleet.done.size).toBe(5)
    // Advancing the wait queue takes about a dozen listings. A poll by each worker would add 60.
    expect(counts.lists / 5).toBeLessThan(20)
  })

  test('workers that wait at a limit send no more requests than those that wait for delayed jobs', async () => {
    const countRequests = async (limits: Partial<QueueLimits> | null): Promise<number> => {
      const fleet = await WorkerFleet.start(1, { route, sessionMs: DEFAULT_SESSION_MS })
      for (const job of 'abc') fleet.put(job, { delayMs: limits === null ? 3_600_000 : 0 })
      fleet.setLimits(limits ?? {})
      await fleet.site.pass(1_000)
      const counts = countTraffic(fleet)
      for (let count = 0; count < 3; count++)
        fleet.addWorker((_job, _context, machine) => sleep(machine, limits?.rate ? 0 : 3_600_000), { concurrency: 2 })
      await fleet.site.pass(3_000)
      counts.requests = 0
      await fleet.site.pass(30_000)
      return counts.requests
    }
    const delayed = await countRequests(null)
    for (const limits of [{ runningMax: 1 }, { rate: { count: 1, windowMs: 3_600_000 } }])
      expect(await countRequests(limits)).toBeLessThanOrEqual(delayed)
  })

  test.each([{ runningMax: 1 }, { rate: { count: 1, windowMs: 5_000 } }])(
    'a worker that rests at the limit %j still passes a frozen one within 1.2 s',
    async (limits) => {
      const fleet = await WorkerFleet.start(1, { route, sessionMs: DEFAULT_SESSION_MS })
      for (const job of 'ab') fleet.put(job)
      fleet.setLimits(limits)
      await fleet.site.pass(1_000)
      const startsMs: number[] = []
      const addWorker = () => fleet.addWorker((_job, _context, machine) => startsMs.push(fleet.nowMs) && sleep(machine, 5_000))
      const first = addWorker()
      await fleet.site.pass(500)
      first.stop.abort()
      const frozen = addWorker()
      await fleet.site.pass(500)
      addWorker()
      frozen.machine.pause()
      await fleet.until(() => startsMs.length === 2, 10_000, 'the frozen worker is not passed')
      // The rest is for the round trips of the claim.
      expect((startsMs[1] ?? 0) - (startsMs[0] ?? 0) - 5_000).toBeLessThan(1_300)
    },
  )

  test('after five quiet minutes, one more delayed job makes no idle worker download the others', async () => {
    const fleet = await WorkerFleet.start(1, { route })
    for (let count = 0; count < 200; count++) fleet.put('later', { delayMs: 3_600_000 })
    await fleet.site.pass(1_000)
    const counts = countTraffic(fleet)
    for (let count = 0; count < 3; count++) fleet.addWorker(() => {})
    await fleet.site.pass(300_000)
    counts.bytes = 0
    fleet.put('later', { delayMs: 3_600_000 })
    await fleet.site.pass(3_000)
    // A list has about 100 bytes for each job.
    expect(counts.bytes).toBeLessThan(200 * 50)
  })

  test('a put with a key costs few requests and failed transactions among 50 producers', async () => {
    const fleet = await WorkerFleet.start(1, { route })
    await fleet.site.pass(1_000)
    const counts = countTraffic(fleet)
    const paths = new Set<unknown>()
    for (let producer = 0; producer < 50; producer++) {
      fleet.site.boot(fleet.site.addMachine(), async (zk) => {
        for (const job of 'abcd') paths.add(await new FifoQueue(zk, '/jobs').put(job, { deduplicationKey: job + producer }))
      })
    }
    await fleet.until(() => paths.size === 200, 60_000, 'the jobs are not put')
    expect(counts.requests / 200).toBeLessThan(route === 'leader' ? 5 : 25)
    expect(counts.transactions / 200 - 1).toBeLessThan(route === 'leader' ? 0.5 : 4)
  })

  test.each([1, 10, 40])(
    'a put with a key gets its turn beside one producer that never rests, %i ms from the servers',
    async (delayMs) => {
      const fleet = await WorkerFleet.start(1, { route })
      const counts = { busy: 0, occasional: 0 }
      let overtakingsMax = 0
      for (const name of ['busy', 'occasional'] as const) {
        const machine = fleet.site.addMachine()
        fleet.site.distance(machine, delayMs)
        fleet.site.boot(machine, async (zk) => {
          for (const queue = new FifoQueue(zk, '/jobs'); ; counts[name] += 1) {
            if (name === 'occasional') await sleep(machine, fleet.upTo(20 * delayMs))
            const before = counts.busy
            await queue.put('job', { deduplicationKey: name + counts[name] })
            overtakingsMax = Math.max(overtakingsMax, counts.busy - before)
          }
        })
      }
      await fleet.until(() => counts.occasional > 40, 600_000, 'the jobs are not put')
      // The occasional producer rests for ten round trips on average, in which the other can make as many puts.
      expect(counts.busy).toBeLessThan(route === 'leader' ? 600 : 300)
      expect(overtakingsMax).toBeLessThan(20)
    },
  )
})

test('producers in the wait queue leave gaps for one that only races, as those of earlier releases do', async () => {
  const fleet = await WorkerFleet.start(1, { route: 'fallback' })
  const boot = (step: (zk: ZooKeeper, count: number) => Promise<unknown>): void => {
    const machine = fleet.site.addMachine()
    fleet.site.distance(machine, 20)
    fleet.site.boot(machine, async (zk) => {
      for (let count = 0; ; count++) await step(zk, count)
    })
  }
  for (const name of 'abcd') boot((zk, count) => new FifoQueue(zk, '/jobs').put('job', { deduplicationKey: name + count }))
  await fleet.site.pass(1_000)
  let wins = 0
  boot(async (zk) => {
    const [, { stat }] = await Promise.all([zk.sync(), zk.get('/jobs/receipts')])
    await zk.children('/jobs/entries')
    await zk.set('/jobs/receipts', '', { version: stat.version }).then(
      () => wins++,
      () => new Promise<void>((resolve) => zk.runtime.timers.after(fleet.upTo(20), resolve)),
    )
  })
  await fleet.site.pass(5_000)
  expect(wins).toBeGreaterThan(5)
})
