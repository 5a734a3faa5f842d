// The benchmark's rows for locks. Both libraries run in this process and take turns, so that they meet the same load.

import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { Lock } from '@tskeeper/recipes'
import { processorSecondsOf } from '../compare/process-sampler.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'

const RUN_MS = 500
const WARM_UP_RUNS = 4
const DEADLINE_MS = 10_000
const VALUE = 'x'.repeat(100)

interface Library {
  readonly serverIds: readonly number[]
  set(name: string): Promise<unknown>
  /**
   * Holds a lock during `work`, by default for one turn of the event loop, as any real program does. With `isGuarded`, the call has a
   * deadline, and the holder reads its signal. Redis's lock always has a deadline, and has no signal.
   */
  lock(name: string, work?: () => Promise<unknown>, isGuarded?: boolean): Promise<unknown>
}

interface Row {
  readonly title: string
  readonly loops: number
  readonly step: (library: Library, loop: number) => Promise<unknown>
  /** Redis's lock has no line: its waiters poll. */
  readonly isLine?: boolean
}

interface Run {
  readonly rate: number
  /** The processor time of this process and the server for one step. */
  readonly cpuUs: number
}

let orders = 0

const ROWS: readonly Row[] = [
  { title: 'plain `set`, 64 at once', loops: 64, step: (library) => library.set('/value') },
  { title: 'one free lock, held for one turn', loops: 1, step: (library) => library.lock('/locks/one') },
  { title: '64 free locks, each held for one turn', loops: 64, step: (library, loop) => library.lock(`/locks/${loop}`) },
  {
    title: 'the same, with a deadline and with `signal` read',
    loops: 64,
    step: (library, loop) => library.lock(`/locks/${loop}`, nextTurn, true),
  },
  { title: 'the same, with a new name each time', loops: 64, step: (library) => library.lock(`/orders/${orders++}`) },
  {
    title: '64 free locks, each held for one `set`',
    loops: 64,
    step: (library, loop) => library.lock(`/locks/${loop}`, () => library.set('/value')),
  },
  // Each holder lines up again, so the line keeps its length.
  { title: 'handovers in a line of 10', loops: 10, step: (library) => library.lock('/lines/short'), isLine: true },
  { title: 'handovers in a line of 1,000', loops: 1_000, step: (library) => library.lock('/lines/long'), isLine: true },
]

interface Server {
  readonly port: number
  readonly groupIds: readonly number[]
}

/** A running Redis, and the folder with the packages redis-semaphore and ioredis. */
interface Peer extends Server {
  readonly folder: string
}

export async function printLockRates({ port, groupIds }: Server, repeats: number, peer: Peer | null): Promise<void> {
  await using zk = await connect(`127.0.0.1:${port}`)
  await zk.put('/value', VALUE)
  using redis = peer === null ? null : redisLibrary(peer)
  const library = ourLibrary(zk, groupIds)
  const heads = [
    'a second',
    'tskeeper',
    'µs each',
    ...(redis === null ? [] : ['Redis', 'µs each', 'speed ratio', 'by processor time']),
  ]
  console.log(`| ${heads.join(' | ')} |\n${'|---'.repeat(heads.length)}|`)
  for (const row of ROWS) {
    const ours: Run[] = []
    const theirs: Run[] = []
    for (let count = 0; count < WARM_UP_RUNS + repeats; count++) {
      ours.push(await run(row, library))
      if (redis !== null && row.isLine !== true) theirs.push(await run(row, redis))
    }
    const cells = [row.title, ...cellsOf(ours)]
    if (theirs.length > 0) cells.push(...cellsOf(theirs), ratio(ours, theirs, 'rate'), ratio(theirs, ours, 'cpuUs'))
    console.log(`| ${heads.map((_, index) => cells[index] ?? '').join(' | ')} |`)
  }
}

/** The clock starts after as many steps as there are loops, and stops before the first loop ends. */
async function run({ loops, step }: Row, library: Library): Promise<Run> {
  let steps = -loops
  let beganMs = Number.POSITIVE_INFINITY
  let beganCpuUs = 0
  let result: Run | undefined
  const repeat = async (loop: number): Promise<Run> => {
    while (result === undefined) {
      await step(library, loop)
      if (++steps === 0) [beganMs, beganCpuUs] = [performance.now(), processorUs(library)]
      const elapsedMs = performance.now() - beganMs
      if (elapsedMs < RUN_MS) continue
      result ??= { rate: (steps * 1_000) / elapsedMs, cpuUs: (processorUs(library) - beganCpuUs) / steps }
    }
    return result
  }
  const running = Array.from({ length: loops }, (_, loop) => repeat(loop))
  await Promise.all(running)
  return Promise.race(running)
}

function processorUs({ serverIds }: Library): number {
  const { user, system } = process.cpuUsage()
  return user + system + processorSecondsOf(serverIds) * 1e6
}

/** The median and the range of the ratios within pairs of consecutive runs. */
function ratio(dividends: readonly Run[], divisors: readonly Run[], figure: keyof Run): string {
  const pairs = dividends.map((run, index) => [run[figure], divisors[index]?.[figure] ?? null] as const)
  return formatMedianAndRange(summarizeRatios(pairs.slice(WARM_UP_RUNS)))
}

function median(runs: readonly Run[], figure: keyof Run): number {
  return medianAndRangeOf(runs.slice(WARM_UP_RUNS).map((each) => each[figure]))?.median ?? 0
}

function cellsOf(runs: readonly Run[]): string[] {
  return [median(runs, 'rate'), median(runs, 'cpuUs')].map((figure) => Math.round(figure).toLocaleString('en'))
}

function ourLibrary(zk: ZooKeeper, serverIds: readonly number[]): Library {
  return {
    serverIds,
    set: (name) => zk.set(name, VALUE),
    async lock(name, work = nextTurn, isGuarded = false) {
      const lease = await new Lock(zk, name).acquire(isGuarded ? { deadlineMs: DEADLINE_MS } : undefined)
      if (isGuarded) lease.signal.throwIfAborted()
      await work()
      await lease.release()
    },
  }
}

function redisLibrary({ port, groupIds, folder }: Peer): Library & Disposable {
  const load = createRequire(join(resolve(folder), 'index.js'))
  const { Redis } = load('ioredis')
  const { Mutex } = load('redis-semaphore')
  const redis = new Redis(port, '127.0.0.1')
  return {
    serverIds: groupIds,
    set: (name) => redis.set(name, VALUE),
    async lock(name, work = nextTurn) {
      const mutex = new Mutex(redis, name)
      await mutex.acquire()
      await work()
      await mutex.release()
    },
    [Symbol.dispose]: () => redis.disconnect(),
  }
}
