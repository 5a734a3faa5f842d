// What a job costs the servers as the fleet grows, counted on the wire in virtual time.

import type { ZooKeeper } from '@tskeeper/client'
import { FifoQueue, type QueueLimits } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { frameSplitter } from '../../support/raw-connection.ts'
import { LONG_SESSION_MS, sleep, WorkerFleet } from './worker-fleet.ts'

const [LIST, PING, MULTI, EVENT] = [8, 11, 14, -1]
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

/** Returns the traffic, and the time in which the workers finish the jobs. `delaysMs` has each worker's distance from the servers. */
async function drain(jobCount: number, delaysMs: readonly number[]) {
  const fleet = await WorkerFleet.start(1)
  for (let count = 0; count < jobCount + 100; count++) fleet.put(String(count))
  await fleet.site.pass(1_000)
  const [counts, beganMs] = [countTraffic(fleet), fleet.nowMs]
  for (const delayMs of delaysMs) {
    const { machine } = fleet.addWorker(() => sleep(machine, 20))
    for (const { id } of fleet.site.nodes) fleet.site.network.delay(machine.address, serverAddress(id), delayMs)
  }
  await fleet.until(() => fleet.done.size >= jobCount, 60_000, 'the jobs are not done')
  return { ...counts, durationMs: fleet.nowMs - beganMs }
}

test.each([
  { workers: 1, requestsMax: 6.1, failuresMax: 0.05 },
  { workers: 50, requestsMax: 20, failuresMax: 1 },
])('a job from a backlog costs few requests and failed transactions: %o', async ({ workers, requestsMax, failuresMax }) => {
  const { requests, transactions } = await drain(200, Array(workers).fill(0))
  expect(requests / 200).toBeLessThan(requestsMax)
  // The claim and the acknowledgement succeed.
  expect(transactions / 200 - 2).toBeLessThan(failuresMax)
})

test('the jobs of a batch share their transactions, and short ones need no watch', async () => {
  const fleet = await WorkerFleet.start(1)
  for (let count = 0; count < 2_000; count++) fleet.put(String(count))
  await fleet.site.pass(1_000)
  const counts = countTraffic(fleet)
  fleet.addWorker(() => {}, { concurrency: 32 })
  await fleet.until(() => fleet.done.size === 2_000, 60_000, 'the jobs are not done')
  expect(counts.transactions / 2_000).toBeLessThan(0.1)
  expect(counts.requests / 2_000).toBeLessThan(1.3)
})

test('a distant worker does not set the pace of the wait queue', async () => {
  const near = Array(8).fill(0)
  const [without, beside] = [await drain(200, near), await drain(200, [150, ...near])]
  expect(beside.durationMs / without.durationMs).toBeLessThan(1.3)
})

test('an idle worker only checks its permissions, and a job wakes few of them', async () => {
  const fleet = await WorkerFleet.start(1)
  await fleet.site.pass(1_000)
  const counts = countTraffic(fleet)
  for (let count = 0; count < 30; count++) fleet.addWorker(() => {})
  await fleet.site.pass(1_500)
  Object.assign(counts, { requests: 0, events: 0 })
  await fleet.site.pass(LONG_SESSION_MS)
  expect(counts.requests).toBeLessThanOrEqual(30 * 3)
  for (let count = 0; count < 20; count++, await fleet.site.pass(130)) fleet.put(String(count))
  expect([fleet.done.size, counts.transactions]).toEqual([20, 40])
  // Only the first job fires every worker's watch.
  expect((counts.events - 30) / 20).toBeLessThan(8)
})

test('with delayed jobs, idle workers do not list the queue for each new job', async () => {
  const fleet = await WorkerFleet.start(1, 'DelayQueue')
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
    const fleet = await WorkerFleet.start(1, 'FifoQueue', DEFAULT_SESSION_MS)
    for (const job of 'abc') fleet.put(job, { delayMs: limits === null ? 3_600_000 : 0 })
    fleet.site.boot(fleet.site.addMachine(), (zk) => new FifoQueue(zk, '/jobs').setLimits(limits ?? {}))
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
    expect(await countRequests(limits)).toBeLessThan(delayed)
})

test.each([{ runningMax: 1 }, { rate: { count: 1, windowMs: 5_000 } }])(
  'a worker that rests at the limit %j still passes a frozen one within 1.2 s',
  async (limits) => {
    const fleet = await WorkerFleet.start(1, 'FifoQueue', DEFAULT_SESSION_MS)
    for (const job of 'ab') fleet.put(job)
    fleet.site.boot(fleet.site.addMachine(), (zk) => new FifoQueue(zk, '/jobs').setLimits(limits))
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
  const fleet = await WorkerFleet.start(1)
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
  const fleet = await WorkerFleet.start(1)
  await fleet.site.pass(1_000)
  const [counts, paths] = [countTraffic(fleet), new Set<unknown>()]
  for (let producer = 0; producer < 50; producer++) {
    fleet.site.boot(fleet.site.addMachine(), async (zk) => {
      for (const job of 'abcd') paths.add(await new FifoQueue(zk, '/jobs').put(job, { deduplicationKey: job + producer }))
    })
  }
  await fleet.until(() => paths.size === 200, 60_000, 'the jobs are not put')
  expect(counts.requests / 200).toBeLessThan(25)
  expect(counts.transactions / 200 - 1).toBeLessThan(4)
})

test.each([1, 10, 40])(
  'a put with a key gets its turn beside one producer that never rests, %i ms from the servers',
  async (delayMs) => {
    const fleet = await WorkerFleet.start(1)
    const counts = { busy: 0, occasional: 0 }
    let overtakingsMax = 0
    for (const name of ['busy', 'occasional'] as const) {
      const machine = fleet.site.addMachine()
      for (const { id } of fleet.site.nodes) fleet.site.network.delay(machine.address, serverAddress(id), delayMs)
      fleet.site.boot(machine, async (zk) => {
        for (const queue = new FifoQueue(zk, '/jobs'); ; counts[name] += 1) {
          if (name === 'occasional') await sleep(machine, fleet.upTo(20 * delayMs))
          const before = counts.busy
          await queue.put('job', { deduplicationKey: name + counts[name] })
          overtakingsMax = Math.max(overtakingsMax, counts.busy - before)
        }
      })
    }
    await fleet.until(() => counts.busy >= 300, 600_000, 'the jobs are not put')
    expect(counts.occasional).toBeGreaterThan(40)
    expect(overtakingsMax).toBeLessThan(20)
  },
)

test('producers in the wait queue leave gaps for one that only races, as those of earlier releases do', async () => {
  const fleet = await WorkerFleet.start(1)
  const boot = (step: (zk: ZooKeeper, count: number) => Promise<unknown>): void => {
    const machine = fleet.site.addMachine()
    for (const { id } of fleet.site.nodes) fleet.site.network.delay(machine.address, serverAddress(id), 20)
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
