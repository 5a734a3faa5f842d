// The rates of workers and of producers, in runs that alternate between tskeeper, another checkout and BullMQ.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ServerUnderLoad } from '../compare/measured-server.ts'
import { processorSecondsOf } from '../compare/process-sampler.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'
import { CheckedQueue } from './checked-queue.ts'
import { startClients } from './client-process.ts'
import { REPORTED_JOBS } from './client-roles.ts'
import { mixedPayloadOf } from './job-ledger.ts'
import type { QueueAddress } from './queue-client.ts'
import { requestCountOf } from './servers.ts'

/** The jobs for each worker that precede the measured ones, and leave out its start. */
const LEAD_JOBS = 400

/** Empty jobs are too short to overlap, so a last run of groups has slower ones. It is not measured. */
const OVERLAP_CHECK = { jobs: 1_000, handlerMs: 5 }

const COLD_CONCURRENCY = 16
/** The backlog for each second of new workers, which is more than they can run. */
const COLD_JOBS_PER_SECOND = 25_000

/** A queue and its servers. */
export interface Side extends QueueAddress, Pick<ServerUnderLoad, 'groupIds'> {
  /** The name of its library in the tables. */
  readonly label: string
}

interface Sizes {
  /** The jobs that wait below the measured ones. */
  readonly backlog: number
  /** The measured jobs of one run: a multiple of `REPORTED_JOBS`. */
  readonly runJobs: number
}

interface Sample {
  readonly atMs: number
  readonly processorS: number
}

interface Run {
  /** Jobs per second. */
  readonly rate: number
  /** The processor time of the measured clients and the servers for a job. */
  readonly costUs: number
  /** The requests for a job, from the start of the clients' work to its end. 0 for BullMQ. */
  readonly requests: number
}

interface Measurement {
  readonly queue: CheckedQueue
  readonly run: () => Promise<Run>
  /** The check after the last run. By default, the queue is drained. */
  readonly finish?: () => Promise<void>
}

/** Starts the client processes of one side. They end with `stack`. */
export type Load = (stack: AsyncDisposableStack, side: Side) => Promise<Measurement>

export function workerLoad(count: number, { backlog, runJobs, handlerMs }: Sizes & { handlerMs: number }): Load {
  return async (stack, side) => {
    const queue = await CheckedQueue.open(stack, side, count)
    const ids = [...side.groupIds, ...queue.workers.map(({ pid }) => pid)]
    // The limit keeps a measurement with dozens of workers near a minute.
    const leadJobs = Math.min(count * LEAD_JOBS, runJobs)
    const run = async (): Promise<Run> => {
      // The backlog must cover the jobs that the workers have run but not reported yet.
      await queue.fillTo(Math.max(backlog, count * REPORTED_JOBS) + leadJobs + runJobs)
      let begin = sample(ids)
      let end = sample(ids)
      const finished = queue.untilProgress((jobCounts) => {
        const total = sum(jobCounts)
        if (total === leadJobs) begin = sample(ids)
        if (total === leadJobs + runJobs) end = sample(ids)
        return total === leadJobs + runJobs
      })
      const waitingBefore = queue.ledger.waitingCount
      const requestsBefore = await requestsOf(side)
      await Promise.all([finished, queue.startWorkers(handlerMs)])
      await queue.stopWorkers()
      const requests = ((await requestsOf(side)) - requestsBefore) / (waitingBefore - queue.ledger.waitingCount)
      return runBetween(begin, end, runJobs, requests)
    }
    return { queue, run }
  }
}

/** Like `workerLoad`, for sides whose jobs may have groups. */
export function groupLoad(count: number, options: Sizes & { handlerMs: number }): Load {
  return async (stack, side) => {
    const { queue, run } = await workerLoad(count, options)(stack, { ...side, notesTimes: true })
    const finish = async (): Promise<void> => {
      await queue.fillTo(options.backlog + OVERLAP_CHECK.jobs)
      const finished = queue.untilProgress((jobCounts) => sum(jobCounts) >= OVERLAP_CHECK.jobs)
      await Promise.all([finished, queue.startWorkers(OVERLAP_CHECK.handlerMs)])
      await queue.stopWorkers()
      await queue.countRest()
    }
    return { queue, run, finish }
  }
}

/** Each run measures the first `seconds` of new worker processes, which have connected but have not compiled their code yet. */
export function coldWorkerLoad(count: number, { backlog, runJobs, seconds }: Sizes & { seconds: number }): Load {
  return async (stack, side) => {
    const queue = await CheckedQueue.open(stack, side, 1)
    // Only the workers are to be new. So another worker first makes the servers index the queue and compile their code.
    await queue.fillTo(backlog + 2 * runJobs, mixedPayloadOf)
    await Promise.all([queue.untilProgress((jobCounts) => sum(jobCounts) >= 2 * runJobs), queue.startWorkers(0)])
    await queue.stopWorkers()
    const run = async (): Promise<Run> => {
      await queue.fillTo(backlog + Math.ceil(seconds * COLD_JOBS_PER_SECOND), mixedPayloadOf)
      await using runStack = new AsyncDisposableStack()
      const workers = await startClients(runStack, count, 'worker', { ...side, concurrency: COLD_CONCURRENCY })
      const ids = [...side.groupIds, ...workers.map(({ pid }) => pid)]
      const waitingBefore = queue.ledger.waitingCount
      const requestsBefore = await requestsOf(side)
      const begin = sample(ids)
      await Promise.all([sleep(seconds * 1_000), ...workers.map((worker) => worker.call('start', 0))])
      const jobCount = sum(await Promise.all(workers.map((worker) => worker.call('jobCount'))))
      const end = sample(ids)
      for (const jobs of await Promise.all(workers.map((worker) => worker.call('stop')))) queue.ledger.recordRuns(jobs)
      if (jobCount === 0) throw new Error('the workers have begun no job: raise --seconds')
      if (jobCount === waitingBefore) throw new Error('the workers have run out of jobs: raise --backlogs')
      const requests = ((await requestsOf(side)) - requestsBefore) / (waitingBefore - queue.ledger.waitingCount)
      return runBetween(begin, end, jobCount, requests)
    }
    return { queue, run, finish: () => queue.countRest() }
  }
}

/** Between the runs, one worker shortens the queue to its backlog, and thereby checks the jobs. */
export function producerLoad(count: number, { backlog, runJobs, hasKeys }: Sizes & { hasKeys: boolean }): Load {
  return async (stack, side) => {
    const queue = await CheckedQueue.open(stack, side, 1)
    const producers = await startClients(stack, count, 'producer', side)
    const ids = [...side.groupIds, ...producers.map(({ pid }) => pid)]
    const share = Math.ceil(runJobs / count)
    const run = async (): Promise<Run> => {
      await queue.fillTo(backlog)
      const first = queue.takeNumbers(count * share)
      const requestsBefore = await requestsOf(side)
      const begin = sample(ids)
      await Promise.all(producers.map((producer, index) => producer.call('put', first + index * share, share, hasKeys)))
      const end = sample(ids)
      const requests = ((await requestsOf(side)) - requestsBefore) / (count * share)
      for (const producer of producers) queue.ledger.recordPuts(await producer.call('jobs'))
      // Repeat a key. If that adds a job, the ledger does not know it, and rejects its run.
      if (hasKeys) await producers.at(-1)?.call('put', first, 1, true)
      await Promise.all([queue.untilProgress((jobCounts) => sum(jobCounts) >= runJobs), queue.startWorkers(0)])
      await queue.stopWorkers()
      return runBetween(begin, end, count * share, requests)
    }
    return { queue, run }
  }
}

/**
 * Returns a table row for each side, with the cells of `rateHeadsOf`. The runs alternate, because a host's speed drifts. V8 compiles
 * the code during the warm-up.
 */
export async function measureRates(
  title: string,
  load: Load,
  sides: readonly Side[],
  { repeats, warmUps }: { repeats: number; warmUps: number },
): Promise<string[][]> {
  await using stack = new AsyncDisposableStack()
  const measurements = []
  for (const side of sides) measurements.push({ ...(await load(stack, side)), side, runs: [] as Run[] })
  for (let round = 0; round < warmUps + repeats; round++) {
    for (const { side, run, runs } of measurements) {
      const result = await run()
      if (round >= warmUps) runs.push(result)
      console.error(`${title}, ${side.label}: ${Math.round(result.rate)} jobs a second, ${Math.round(result.costUs)} µs a job`)
    }
  }
  for (const { queue, finish } of measurements) await (finish === undefined ? queue.drain() : finish())
  const peers = measurements.slice(1)
  return measurements.map(({ side, runs }, index) => {
    const requests = side.bullmq === null ? formatMedianAndRange(medianAndRangeOf(runs.map((run) => run.requests))) : ''
    // Compare each side with those after it.
    const ratios = peers.flatMap((peer, peerIndex) =>
      peerIndex < index ? ['', ''] : [ratioCell(runs, peer.runs, 'rate'), ratioCell(peer.runs, runs, 'costUs')],
    )
    return [side.label, ...medianCells(runs), requests, ...ratios]
  })
}

/** The heads of the cells of `measureRates`, for sides with these labels after the first. */
export function rateHeadsOf(peers: readonly string[]): string[] {
  const ratios = peers.flatMap((peer) => [`speed over ${peer}`, 'by processor time'])
  return ['library', 'jobs a second', 'µs a job', 'requests a job', ...ratios]
}

async function requestsOf({ address, bullmq }: Side): Promise<number> {
  return bullmq === null ? await requestCountOf(address) : 0
}

function sample(ids: readonly number[]): Sample {
  return { atMs: performance.now(), processorS: processorSecondsOf(ids) }
}

function runBetween(begin: Sample, end: Sample, jobs: number, requests: number): Run {
  return { rate: (jobs * 1_000) / (end.atMs - begin.atMs), costUs: ((end.processorS - begin.processorS) * 1e6) / jobs, requests }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function medianCells(runs: readonly Run[]): string[] {
  return (['rate', 'costUs'] as const).map((figure) =>
    Math.round(medianAndRangeOf(runs.map((run) => run[figure]))?.median ?? 0).toLocaleString('en'),
  )
}

function ratioCell(dividends: readonly Run[], divisors: readonly Run[], figure: keyof Run): string {
  return formatMedianAndRange(summarizeRatios(dividends.map((run, index) => [run[figure], divisors[index]?.[figure] ?? null])))
}
