// The benchmark's rows for locks. All libraries run in this process and take turns, so that they meet the same load.

import { createRequire } from 'node:module'
import { basename, join, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as client from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { processorSecondsOf } from '../compare/process-sampler.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'

const RUN_MS = 500
const WARM_UP_RUNS = 4
const DEADLINE_MS = 10_000
const VALUE = 'x'.repeat(100)

interface Library {
  readonly label: string
  /** Redis's lock has no line: its waiters poll. */
  readonly hasLine: boolean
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

/** Another built checkout, and its running server. */
interface OtherBuild {
  readonly checkout: string
  readonly server: Server
}

type Modules = Pick<typeof client, 'connect'> & Pick<typeof recipes, 'Lock'>

export async function printLockRates(
  server: Server,
  repeats: number,
  peer: Peer | null,
  other: OtherBuild | null,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const library = await ourLibrary(stack, 'tskeeper', { ...client, ...recipes }, server)
  const peers: Library[] = []
  if (other !== null) peers.push(await ourLibrary(stack, basename(other.checkout), modulesOf(other.checkout), other.server))
  if (peer !== null) peers.push(stack.use(redisLibrary(peer)))
  const peerHeads = peers.flatMap(({ label }) => [label, 'µs each', 'speed ratio', 'by processor time'])
  const heads = ['a second', library.label, 'µs each', ...peerHeads]
  console.log(`| ${heads.join(' | ')} |\n${'|---'.repeat(heads.length)}|`)
  for (const row of ROWS) {
    const ours: Run[] = []
    const others = peers.filter(({ hasLine }) => hasLine || row.isLine !== true).map((each) => ({ each, runs: [] as Run[] }))
    for (let count = 0; count < WARM_UP_RUNS + repeats; count++) {
      ours.push(await run(row, library))
      for (const { each, runs } of others) runs.push(await run(row, each))
    }
    const cells = [row.title, ...cellsOf(ours)]
    for (const { runs } of others) cells.push(...cellsOf(runs), ratio(ours, runs, 'rate'), ratio(runs, ours, 'cpuUs'))
    console.log(`| ${heads.map((_, index) => cells[index] ?? '').join(' | ')} |`)
  }
}

/** The libraries that a built checkout ships. */
function modulesOf(checkout: string): Modules {
  const load = createRequire(join(checkout, 'package.json'))
  return { ...load('tskeeper'), ...load('tskeeper/recipes') }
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

async function ourLibrary(
  stack: AsyncDisposableStack,
  label: string,
  { connect, Lock }: Modules,
  { port, groupIds }: Server,
): Promise<Library> {
  const zk = stack.use(await connect(`127.0.0.1:${port}`))
  await zk.put('/value', VALUE)
  return {
    label,
    hasLine: true,
    serverIds: groupIds,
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
    label: 'Redis',
    hasLine: false,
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
