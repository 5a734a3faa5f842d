// Measures the figures of the queue and the lock in docs/using/recipes.md. Each worker is a process that runs this file.

import { type ChildProcess, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { createRequire } from 'node:module'
import { loadavg } from 'node:os'
import { join, resolve } from 'node:path'
import { connect } from '@tskeeper/client'
import { FifoQueue } from '@tskeeper/recipes'
import { integerAtLeast, numberOption, readCommandLine, UsageError } from '../command-line.ts'
import { parseBenchmarkTarget } from '../compare/benchmark-target.ts'
import { MeasuredServer, stopAndDeleteData } from '../compare/measured-server.ts'
import { processorSecondsOf } from '../compare/process-sampler.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'
import { freePort } from '../harness/ports.ts'
import { printLockRates } from './measure-locks.ts'

const USAGE = `usage: npm run bench -- queue [options]

Starts one server that syncs its log, and measures a queue with jobs of 100 bytes, an empty handler and a concurrency of 32.
A job's processor time is that of the workers and the server together. Then it measures locks, on a new server.
Each run is also reported on the standard error.

  --only PART        queue or locks
  --backlogs N,...   the numbers of waiting jobs (2000,100000)
  --workers N,...    the numbers of worker processes (1,10)
  --repeat N         runs for each figure, of which the median counts (7)
  --warm-up N        earlier runs, which do not count (3); V8 needs about 10 to optimize the code of one worker
  --bullmq FOLDER    alternates with BullMQ, from a folder with the packages bullmq and ioredis; needs redis-server
  --redis FOLDER     also measures Redis's lock, from a folder with redis-semaphore and ioredis; needs redis-server`

const JOB = 'x'.repeat(100)
const CONCURRENCY = 32
/** The measured jobs of one run. Each run first adds its jobs to the backlog. */
const RUN_JOBS = 10_000
/** The jobs for each worker that precede the measured ones, and leave out its start. */
const LEAD_JOBS = 400
const REPORTED_JOBS = 20

interface Place {
  readonly port: number
  readonly name: string
  /** The folder of BullMQ, or null for tskeeper. */
  readonly bullmq: string | null
}

interface Running extends AsyncDisposable {
  readonly port: number
  readonly pid: number
}

interface Bullmq {
  Queue: new (name: string, options: object) => { addBulk(jobs: object[]): Promise<unknown>; close(): Promise<void> }
  Worker: new (name: string, handler: () => Promise<void>, options: object) => { close(): Promise<void> }
}

const loadBullmq = (folder: string): Bullmq => createRequire(join(resolve(folder), 'index.js'))('bullmq')
const redisOf = ({ port }: Place): object => ({ connection: { host: '127.0.0.1', port } })

/** Works between the messages `start` and `stop`. Reports its progress, and answers `stop` with the number of jobs. */
async function work(place: Place): Promise<void> {
  const zk = place.bullmq === null ? await connect(`127.0.0.1:${place.port}`) : null
  process.send?.(0)
  for (;;) {
    await once(process, 'message')
    let count = 0
    const handler = async (): Promise<void> => void (++count % REPORTED_JOBS === 0 && process.send?.('progress'))
    if (zk === null) {
      const options = { ...redisOf(place), concurrency: CONCURRENCY, removeOnComplete: { count: 0 } }
      const worker = new (loadBullmq(place.bullmq ?? '').Worker)(place.name, handler, options)
      await once(process, 'message')
      await worker.close()
    } else {
      const stop = new AbortController()
      process.once('message', () => stop.abort())
      await new FifoQueue(zk, `/${place.name}`).process(handler, { concurrency: CONCURRENCY, signal: stop.signal })
    }
    process.send?.(count)
  }
}

function answerOf(worker: ChildProcess): Promise<number> {
  return new Promise((settle) => {
    const listener = (message: unknown): void => {
      if (typeof message !== 'number') return
      worker.off('message', listener)
      settle(message)
    }
    worker.on('message', listener)
  })
}

/** The results of each measurement, after some runs in which V8 compiles the code. They alternate, because a host's speed drifts. */
async function alternate<T>(repeats: number, ...runs: (() => Promise<T>)[]): Promise<T[][]> {
  const results = runs.map((): T[] => [])
  for (let count = 0; count < warmUps + repeats; count++)
    for (const [index, run] of runs.entries()) results[index]?.push(await run())
  return results.map((all) => all.slice(warmUps))
}

interface Run {
  /** Jobs per second. */
  readonly rate: number
  /** The processor time for a job. */
  readonly costUs: number
}

interface Workers extends AsyncDisposable {
  readonly run: () => Promise<Run>
}

type Fill = (count: number) => Promise<unknown>

async function startWorkers(place: Place, server: Running, count: number, fill: Fill): Promise<Workers> {
  const workers = Array.from({ length: count }, () => fork(process.argv[1] ?? '', [JSON.stringify(place)]))
  await Promise.all(workers.map(answerOf))
  const ids = [server.pid, ...workers.map(({ pid = 0 }) => pid)]
  const sample = () => ({ atMs: performance.now(), processorS: processorSecondsOf(ids) })
  const leadJobs = count * LEAD_JOBS
  return {
    async run() {
      await fill(leadJobs + RUN_JOBS)
      let [reported, begin, end, finish] = [0, sample(), sample(), (): void => {}]
      const finished = new Promise<void>((settle) => (finish = settle))
      const onProgress = (): void => {
        reported += REPORTED_JOBS
        if (reported === leadJobs) begin = sample()
        if (reported !== leadJobs + RUN_JOBS) return
        end = sample()
        finish()
      }
      for (const worker of workers) worker.on('message', onProgress).send('start')
      await finished
      for (const worker of workers) worker.off('message', onProgress).send('stop')
      const done = (await Promise.all(workers.map(answerOf))).reduce((sum, each) => sum + each)
      await fill(done - leadJobs - RUN_JOBS)
      const rate = (RUN_JOBS * 1_000) / (end.atMs - begin.atMs)
      const costUs = ((end.processorS - begin.processorS) * 1e6) / RUN_JOBS
      const library = place.bullmq === null ? 'tskeeper' : 'BullMQ'
      console.error(`${count} × ${library}: ${Math.round(rate)} jobs a second, ${Math.round(costUs)} µs a job`)
      return { rate, costUs }
    },
    async [Symbol.asyncDispose]() {
      for (const worker of workers) worker.kill()
    },
  }
}

function medianText(values: readonly number[]): string {
  return Math.round(medianAndRangeOf(values)?.median ?? 0).toLocaleString('en')
}

/** The table rows of one backlog: one for puts, and one for each number of workers. */
async function rowsOf(server: Running, backlog: number): Promise<{ puts: string[]; jobs: string[][] }> {
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const place = { port: server.port, name: `queue-${backlog}`, bullmq: null }
  const queue = new FifoQueue(zk, `/${place.name}`)
  const fill = (length: number) => Promise.all(Array.from({ length }, () => queue.put(JOB)))
  await fill(backlog)
  const size = backlog.toLocaleString('en')
  const jobs: string[][] = []
  for (const count of workerCounts) {
    await using ours = await startWorkers(place, server, count, fill)
    const runs = await (bullmq === undefined ? alternate(repeats, ours.run) : besideBullmq(bullmq, backlog, count, ours))
    const figures = runs.flatMap((all) => [medianText(all.map(({ rate }) => rate)), medianText(all.map(({ costUs }) => costUs))])
    const [mine = [], theirs] = runs
    const ratio = (of: (run: Run) => number): string =>
      formatMedianAndRange(summarizeRatios(mine.map((run, index) => [of(run), of(theirs?.[index] ?? run)])))
    jobs.push([
      size,
      String(count),
      ...figures,
      ...(theirs ? [ratio(({ rate }) => rate), ratio(({ costUs }) => 1 / costUs)] : []),
    ])
  }
  let key = 0
  const putRun = (hasKeys: boolean) => async (): Promise<number> => {
    const [beganMs, paths] = [performance.now(), [] as (string | null)[]]
    const produce = async (): Promise<void> => {
      while (paths.length < RUN_JOBS / 5) paths.push(await queue.put(JOB, hasKeys ? { deduplicationKey: String(key++) } : {}))
    }
    await Promise.all(Array.from({ length: CONCURRENCY }, produce))
    const rate = (paths.length * 1_000) / (performance.now() - beganMs)
    await Promise.all(paths.map((path) => zk.delete(path ?? '')))
    return rate
  }
  // Puts with keys come last, because they make this client follow the queue.
  const puts = [...(await alternate(repeats, putRun(false))), ...(await alternate(repeats, putRun(true)))].map(medianText)
  if ((await queue.size()) !== backlog) throw new Error(`${await queue.size()} jobs are left instead of ${backlog}`)
  return { puts: [size, ...puts], jobs }
}

function printTable(heads: readonly string[], rows: readonly (readonly string[])[]): void {
  const [head, ...lines] = [heads, ...rows].map((cells) => `| ${cells.join(' | ')} |`)
  console.log([head, `${'|---'.repeat(heads.length)}|`, ...lines, ''].join('\n'))
}

async function startOurs(): Promise<Running> {
  const server = await MeasuredServer.create(parseBenchmarkTarget('ours'), join(scratch, 'tskeeper'))
  // Allow the clients' default timeout, because dozens of workers that start together can each wait long for a processor.
  await server.start({ tickTime: 500, maxSessionTimeout: 60_000 })
  return { port: server.port, pid: server.groupIds[0] ?? 0, [Symbol.asyncDispose]: () => stopAndDeleteData([server]) }
}

async function startRedis(): Promise<Running> {
  const [port, directory] = [await freePort(), mkdtempSync(join(scratch, 'redis-'))]
  const settings = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always`.split(' ')
  const redis = spawn('redis-server', [...settings, '--save', '', '--dir', directory], { stdio: ['ignore', 'pipe', 'inherit'] })
  await new Promise((ready) => redis.stdout.on('data', (text) => String(text).includes('Ready to accept') && ready(null)))
  const stop = async (): Promise<void> => {
    redis.kill()
    await once(redis, 'exit')
  }
  return { port, pid: redis.pid ?? 0, [Symbol.asyncDispose]: stop }
}

/** The runs of our workers and of as many of BullMQ's, in alternation. */
async function besideBullmq(bullmq: string, backlog: number, count: number, ours: Workers): Promise<Run[][]> {
  await using redis = await startRedis()
  const place = { port: redis.port, name: 'queue', bullmq }
  const queue = new (loadBullmq(bullmq).Queue)(place.name, redisOf(place))
  const fill = (length: number) => queue.addBulk(Array.from({ length }, () => ({ name: 'job', data: JOB })))
  try {
    await fill(backlog)
    await using theirs = await startWorkers(place, redis, count, fill)
    return await alternate(repeats, ours.run, theirs.run)
  } finally {
    await queue.close()
  }
}

function partOf(only: string | undefined): string | undefined {
  if (only === undefined || only === 'queue' || only === 'locks') return only
  throw new UsageError(`--only is "${only}"; it must be queue or locks`)
}

if (process.send !== undefined) await work(JSON.parse(process.argv[2] ?? ''))
const text = { type: 'string' } as const
const options = { backlogs: text, workers: text, repeat: text, 'warm-up': text, bullmq: text, redis: text, only: text }
const { backlogs, workerCounts, repeats, warmUps, bullmq, folder, only } = readCommandLine(USAGE, { options }, ({ values }) => ({
  backlogs: (values.backlogs ?? '2000,100000')
    .split(',')
    .map((backlogs) => numberOption({ backlogs }, 'backlogs', 0, integerAtLeast(1_000))),
  workerCounts: (values.workers ?? '1,10')
    .split(',')
    .map((workers) => numberOption({ workers }, 'workers', 0, integerAtLeast(1))),
  repeats: numberOption(values, 'repeat', 7, integerAtLeast(1)),
  warmUps: numberOption(values, 'warm-up', 3, integerAtLeast(0)),
  bullmq: values.bullmq,
  folder: values.redis,
  only: partOf(values.only),
}))
const scratch = createScratchDirectory('bench-queue')
if (only !== 'locks') {
  await using server = await startOurs()
  const tables = []
  for (const backlog of backlogs) tables.push(await rowsOf(server, backlog))
  const theirs = ["BullMQ's jobs a second", "BullMQ's µs a job", 'speed ratio', 'by processor time']
  printTable(
    ['waiting jobs', 'workers', 'jobs a second', 'µs a job', ...(bullmq ? theirs : [])],
    tables.flatMap(({ jobs }) => jobs),
  )
  printTable(
    ['waiting jobs', '`put`s a second', 'with a key'],
    tables.map(({ puts }) => puts),
  )
}
if (only !== 'queue') {
  await using server = await startOurs()
  await using peer = folder === undefined ? null : { ...(await startRedis()), folder }
  await printLockRates(server, repeats, peer)
}
console.log(`load average: ${loadavg()[0]}`)
