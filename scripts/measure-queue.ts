// Measures the figures of the queue and the lock in docs/using/recipes.md. Each worker is a process that runs this file.

import { type ChildProcess, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { loadavg } from 'node:os'
import { join, resolve } from 'node:path'
import { connect } from '@tskeeper/client'
import { FifoQueue } from '@tskeeper/recipes'
import { integerAtLeast, numberOption, readCommandLine, UsageError } from '../packages/bench/src/command-line.ts'
import { medianAndRangeOf } from '../packages/bench/src/compare/statistics.ts'
import { createServerDirectory, freePort, removeServerDirectory, startServer } from '../tests/support/server-process.ts'
import { printLockRates } from './measure-locks.ts'

const USAGE = `usage: bench:queue [options]

Starts one server that syncs its log, and measures a queue with jobs of 100 bytes, an empty handler and a concurrency of 32.
Then it measures locks, on a new server.

  --only PART        queue or locks
  --backlogs N,...   the numbers of waiting jobs (2000,100000)
  --repeat N         runs for each figure, of which the median counts (5)
  --bullmq FOLDER    also measures BullMQ, from a folder with the packages bullmq and ioredis; needs redis-server
  --redis FOLDER     also measures Redis's lock, from a folder with redis-semaphore and ioredis; needs redis-server`

const JOB = 'x'.repeat(100)
const CONCURRENCY = 32
/** The jobs of one run. The backlog is filled up before each run, so it falls by at most this many. */
const RUN_JOBS = 2_000
const WARM_UP_RUNS = 5
const WORKERS = 10

interface Place {
  readonly port: number
  readonly name: string
  /** The folder of BullMQ, or null for tskeeper. */
  readonly bullmq: string | null
}

interface Running extends AsyncDisposable {
  readonly port: number
}

interface Bullmq {
  Queue: new (name: string, options: object) => { addBulk(jobs: object[]): Promise<unknown>; close(): Promise<void> }
  Worker: new (name: string, handler: () => Promise<void>, options: object) => { close(): Promise<void> }
}

const loadBullmq = (folder: string): Bullmq => createRequire(join(resolve(folder), 'index.js'))('bullmq')
const redisOf = ({ port }: Place): object => ({ connection: { host: '127.0.0.1', port } })

/** Works between the messages `start` and `stop`. Reports every 20th job, and answers `stop` with the number of jobs. */
async function work(place: Place): Promise<void> {
  const zk = place.bullmq === null ? await connect(`127.0.0.1:${place.port}`) : null
  process.send?.(0)
  for (;;) {
    await once(process, 'message')
    let count = 0
    const handler = async (): Promise<void> => void (++count % 20 === 0 && process.send?.('progress'))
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

/** The median of each measurement, after some runs in which V8 compiles the code. They alternate, because a host's speed drifts. */
async function medians(repeats: number, ...runs: (() => Promise<number>)[]): Promise<number[]> {
  const rates = runs.map((): number[] => [])
  for (let count = 0; count < WARM_UP_RUNS + repeats; count++)
    for (const [index, run] of runs.entries()) rates[index]?.push(await run())
  return rates.map((all) => medianAndRangeOf(all.slice(WARM_UP_RUNS))?.median ?? 0)
}

interface Workers extends AsyncDisposable {
  /** Jobs per second. The clock starts at the 200th job, which leaves out the start of the workers. */
  readonly run: () => Promise<number>
}

async function startWorkers(place: Place, count: number, fill: (count: number) => Promise<unknown>): Promise<Workers> {
  const workers = Array.from({ length: count }, () => fork(process.argv[1] ?? '', [JSON.stringify(place)]))
  await Promise.all(workers.map(answerOf))
  return {
    async run() {
      await fill(RUN_JOBS)
      const times: number[] = []
      let finish = (): void => {}
      const promise = new Promise<void>((settle) => (finish = settle))
      const onProgress = (): void => void (times.push(performance.now()) === 10 + RUN_JOBS / 20 && finish())
      for (const worker of workers) worker.on('message', onProgress).send('start')
      await promise
      for (const worker of workers) worker.off('message', onProgress).send('stop')
      const done = (await Promise.all(workers.map(answerOf))).reduce((sum, each) => sum + each)
      await fill(done - RUN_JOBS)
      return (RUN_JOBS * 1_000) / ((times[9 + RUN_JOBS / 20] ?? 0) - (times[9] ?? 0))
    },
    async [Symbol.asyncDispose]() {
      for (const worker of workers) worker.kill()
    },
  }
}

async function ourRates(port: number, backlog: number, repeats: number, bullmq: string | undefined): Promise<number[]> {
  await using zk = await connect(`127.0.0.1:${port}`)
  const place = { port, name: `queue-${backlog}`, bullmq: null }
  const queue = new FifoQueue(zk, `/${place.name}`)
  const fill = (length: number) => Promise.all(Array.from({ length }, () => queue.put(JOB)))
  await fill(backlog)
  let key = 0
  const putRate = (hasKeys: boolean) =>
    medians(repeats, async () => {
      const [beganMs, paths] = [performance.now(), [] as (string | null)[]]
      const produce = async (): Promise<void> => {
        while (paths.length < RUN_JOBS) paths.push(await queue.put(JOB, hasKeys ? { deduplicationKey: String(key++) } : {}))
      }
      await Promise.all(Array.from({ length: CONCURRENCY }, produce))
      const rate = (paths.length * 1_000) / (performance.now() - beganMs)
      await Promise.all(paths.map((path) => zk.delete(path ?? '')))
      return rate
    })
  const rates = [await putRate(false), await putRate(true)].flat()
  // This client would otherwise follow the workers.
  await zk.removeWatches(`${queue.path}/entries`).catch(() => undefined)
  const rateOf = async (count: number, folder?: string): Promise<number[]> => {
    await using ours = await startWorkers(place, count, fill)
    return await (folder === undefined ? medians(repeats, ours.run) : bullmqRate(folder, backlog, repeats, ours))
  }
  const [single = 0, ...theirs] = await rateOf(1, bullmq)
  rates.push(single, ...(await rateOf(WORKERS)), ...theirs)
  if ((await queue.size()) !== backlog) throw new Error(`${await queue.size()} jobs are left instead of ${backlog}`)
  return rates
}

async function startOurs(): Promise<Running> {
  const server = await startServer({ target: 'ours' })
  const stop = async (): Promise<void> => {
    await server.stop()
    removeServerDirectory(server.directory)
  }
  return { port: server.port, [Symbol.asyncDispose]: stop }
}

async function startRedis(): Promise<Running> {
  const [port, directory] = [await freePort(), createServerDirectory('redis')]
  const settings = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always`.split(' ')
  const redis = spawn('redis-server', [...settings, '--save', '', '--dir', directory], { stdio: ['ignore', 'pipe', 'inherit'] })
  await new Promise((ready) => redis.stdout.on('data', (text) => String(text).includes('Ready to accept') && ready(null)))
  const stop = async (): Promise<void> => {
    redis.kill()
    await once(redis, 'exit')
    removeServerDirectory(directory)
  }
  return { port, [Symbol.asyncDispose]: stop }
}

/** The rates of our worker and of BullMQ's, in alternating runs. */
async function bullmqRate(bullmq: string, backlog: number, repeats: number, ours: Workers): Promise<number[]> {
  await using redis = await startRedis()
  const place = { port: redis.port, name: 'queue', bullmq }
  const queue = new (loadBullmq(bullmq).Queue)(place.name, redisOf(place))
  const fill = (length: number) => queue.addBulk(Array.from({ length }, () => ({ name: 'job', data: JOB })))
  try {
    await fill(backlog)
    await using theirs = await startWorkers(place, 1, fill)
    return await medians(repeats, ours.run, theirs.run)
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
const options = { backlogs: text, repeat: text, bullmq: text, redis: text, only: text }
const { backlogs, repeats, bullmq, folder, only } = readCommandLine(USAGE, { options }, ({ values }) => ({
  backlogs: (values.backlogs ?? '2000,100000')
    .split(',')
    .map((backlogs) => numberOption({ backlogs }, 'backlogs', 0, integerAtLeast(1_000))),
  repeats: numberOption(values, 'repeat', 5, integerAtLeast(1)),
  bullmq: values.bullmq,
  folder: values.redis,
  only: partOf(values.only),
}))
if (only !== 'locks') {
  await using server = await startOurs()
  const heads = ['waiting jobs', '`put`', '`put` with a key', '`process`', `${WORKERS} workers`, ...(bullmq ? ['BullMQ'] : [])]
  console.log(`| ${heads.join(' | ')} |\n${'|---'.repeat(heads.length)}|`)
  for (const backlog of backlogs) {
    const figures = [backlog, ...(await ourRates(server.port, backlog, repeats, bullmq))]
    console.log(`| ${figures.map((figure) => Math.round(figure).toLocaleString('en')).join(' | ')} |`)
  }
  console.log()
}
if (only !== 'queue') {
  await using server = await startOurs()
  await using peer = folder === undefined ? null : { ...(await startRedis()), folder }
  await printLockRates(server.port, repeats, peer)
}
console.log(`load average: ${loadavg()[0]}`)
