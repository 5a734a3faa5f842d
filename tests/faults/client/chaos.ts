// Clients on connections that break at random moments, for a given number of operations. At the end every promise has settled. No
// acknowledged write is missing, and no write exists whose client got "not carried out". Observers have reported all gaps and the
// last state, and each watch has fired once. Neither this process nor the server has leftover resources.

import { connect, type ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import {
  fourLetterWord,
  removeServerDirectory,
  type ServerProcess,
  type ServerTarget,
  startServer,
} from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ChaosObservers } from './chaos-observers.ts'
import { ChaosProxy } from './chaos-proxy.ts'
import { ChaosWorker } from './chaos-worker.ts'
import { check, progressing } from './findings.ts'

const WORKERS = 6
const OBSERVERS = 2
/** The number of simultaneous operations of each worker. */
const LANES = 32
/** The number of operations for each fault. */
const OPERATIONS_PER_FAULT = 250
/** The number of operations for each change that the observers watch. */
const OPERATIONS_PER_CHANGE = 100
/** The number of operations between pauses of the server or of this process, and the maximum length of a pause. */
const OPERATIONS_PER_PAUSE = 10_000
const PAUSE_MS_MAX = 3_000
const SESSION_TIMEOUT_MS = 4_000
/** The longest time for the last operations. A client notices a stalled connection after two thirds of the session time-out. */
const SETTLE_MS = 60_000

export interface ChaosOptions {
  readonly target: ServerTarget
  readonly operations: number
  readonly random: SeededRandom
}

export async function runChaos({ target, operations, random }: ChaosOptions): Promise<string> {
  const server = await startServer({ target, config: { tickTime: 500, forceSync: 'no', maxSessionTimeout: 60_000 } })
  try {
    const before = resources()
    const proxy = await new ChaosProxy(server.port, random.fork('proxy')).listen()
    const figures = await runThrough(proxy, server, operations, random)
    await proxy[Symbol.asyncDispose]()
    await until(
      () => leftOver(before).length === 0,
      () => `left over in this process: ${leftOver(before).join(', ')}`,
      SETTLE_MS,
    )
    return `${figures}; ${proxy.count} connections, broken by ${proxy.story}`
  } finally {
    await server.stop()
    removeServerDirectory(server.directory)
  }
}

async function runThrough(proxy: ChaosProxy, server: ServerProcess, operations: number, random: SeededRandom): Promise<string> {
  const { port } = server
  const options = { sessionTimeoutMs: SESSION_TIMEOUT_MS, renewSession: true, deadlineMs: SETTLE_MS }
  const sure = await connect(`127.0.0.1:${port}`, { sessionTimeoutMs: 30_000 })
  const clients = await Promise.all(
    Array.from({ length: WORKERS + OBSERVERS }, (_, index) =>
      connect(proxy.address, { ...options, retryWrites: index % 2 === 0 }),
    ),
  )
  const workers = clients.slice(0, WORKERS).map((zk, index) => new ChaosWorker(zk, `worker-${index}`, random.fork(index)))
  for (const worker of workers) await worker.prepare(sure)
  const observers = new ChaosObservers(sure, random.fork('changes'))
  await observers.prepare()
  for (const zk of clients.slice(WORKERS)) await observers.join(zk)

  const budget = new Budget(operations, proxy, observers, new Pauses(server, random.fork('pauses')))
  const settledCount = (): number => workers.reduce((sum, worker) => sum + worker.settled, 0)
  const working = workers.flatMap((worker) => Array.from({ length: LANES }, () => work(worker, budget)))
  await progressing(Promise.all(working), settledCount, SETTLE_MS, 'settled operations')
  await budget.changes
  await budget.pauses.settled
  check(settledCount() === operations, `${settledCount()} of ${operations} operations have settled`)

  for (const worker of workers) await worker.checkNodes(sure)
  await until(
    () => observers.areUpToDate(),
    () => `not up to date: ${observers.laggards}`,
    SETTLE_MS,
  )
  const looked = await observers.end()
  await checkWatches(workers, clients, sure, port)
  await Promise.all(clients.map((zk) => zk.close()))
  await sure.close()
  await checkServer(port)
  return `${operations} operations: ${endings(workers)}; ${looked}`
}

/** Briefly pauses a process, alternating between the server and this one. */
class Pauses {
  readonly #server: ServerProcess
  readonly #random: SeededRandom
  /** The server runs again when this resolves. */
  settled: Promise<void> = Promise.resolve()
  #count = 0

  constructor(server: ServerProcess, random: SeededRandom) {
    this.#server = server
    this.#random = random
  }

  next(): void {
    const durationMs = this.#random.below(PAUSE_MS_MAX)
    this.#count += 1
    if (this.#count % 2 === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs)
    else this.settled = this.settled.then(() => this.#hang(durationMs))
  }

  async #hang(durationMs: number): Promise<void> {
    await this.#server.freeze()
    await new Promise((resolve) => setTimeout(resolve, durationMs))
    this.#server.thaw()
  }
}

/** Hands out the operations, and starts the faults and changes that are due. */
class Budget {
  readonly #proxy: ChaosProxy
  readonly #observers: ChaosObservers
  readonly pauses: Pauses
  #left: number
  /** The changes for the observers, one after the other. */
  changes: Promise<void> = Promise.resolve()

  constructor(operations: number, proxy: ChaosProxy, observers: ChaosObservers, pauses: Pauses) {
    this.pauses = pauses
    this.#left = operations
    this.#proxy = proxy
    this.#observers = observers
  }

  take(): boolean {
    if (this.#left === 0) return false
    this.#left -= 1
    if (this.#left % OPERATIONS_PER_FAULT === 0) this.#proxy.breakSomething()
    if (this.#left % OPERATIONS_PER_PAUSE === 0) this.pauses.next()
    if (this.#left % OPERATIONS_PER_CHANGE === 0) this.changes = this.changes.then(() => this.#observers.change())
    return true
  }
}

async function work(worker: ChaosWorker, budget: Budget): Promise<void> {
  while (budget.take()) await worker.operate()
}

function endings(workers: readonly ChaosWorker[]): string {
  const sum = (ending: 'applied' | 'unknown' | 'not-applied'): number =>
    workers.reduce((total, worker) => total + worker.endings[ending], 0)
  return `${sum('applied')} answered, ${sum('unknown')} with unknown outcome, ${sum('not-applied')} not carried out`
}

/** Deletes all watched nodes. Each watch fires, and the server has none left although the clients are still connected. */
async function checkWatches(
  workers: readonly ChaosWorker[],
  clients: readonly ZooKeeper[],
  sure: ZooKeeper,
  port: number,
): Promise<void> {
  await sure.delete('/chaos', { recursive: true })
  await Promise.all(clients.map((zk) => zk.connect({ deadlineMs: SETTLE_MS })))
  await until(
    () => workers.every((worker) => worker.areWatchesDone),
    () => 'watches that were set have not fired',
    SETTLE_MS,
  )
  let watches = ''
  await until(
    async () => {
      watches = await fourLetterWord(port, 'wchs')
      return watches.includes('Total watches:0')
    },
    () => `the server still has watches: ${watches}`,
    SETTLE_MS,
  )
  for (const worker of workers) worker.checkWatches()
}

async function checkServer(port: number): Promise<void> {
  let connections = ''
  await until(
    async () => {
      // The connection of this request counts, too.
      connections = /^Connections: (\d+)$/m.exec(await fourLetterWord(port, 'srvr'))?.[1] ?? ''
      return Number(connections) <= 1
    },
    () => `the server still has ${connections} connections`,
    SETTLE_MS,
  )
}

/** The resources that keep this process running, by kind. */
function resources(): Map<string, number> {
  const counts = new Map<string, number>()
  for (const name of process.getActiveResourcesInfo()) counts.set(name, (counts.get(name) ?? 0) + 1)
  return counts
}

function leftOver(before: ReadonlyMap<string, number>): string[] {
  const found: string[] = []
  // This check waits with a timer of its own.
  for (const [name, count] of resources()) {
    const allowed = (before.get(name) ?? 0) + (name === 'Timeout' ? 1 : 0)
    if (count > allowed) found.push(`${count - allowed} ${name}`)
  }
  return found
}
