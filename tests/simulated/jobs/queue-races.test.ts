// Requests that meet while the leader has prepared a change and not yet applied it, or while it builds its index. Slow disks and clients
// at different distances make that common. TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.

import { ZooKeeper } from '@tskeeper/client'
import { parentPath } from '@tskeeper/protocol'
import { keyPrefixOf } from '@tskeeper/protocol/layouts'
import { FifoQueue, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { PendingTreeView } from '../../../packages/core/src/txn/pending-view.ts'
import { QueueIndexes } from '../../../packages/server/src/queues/queue-indexes.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { CommittedLog } from './committed-log.ts'
import { ALL_ROUTES, JobCluster, type Route } from './job-cluster.ts'
import { sleep } from './worker-fleet.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const RUNS = ALL_ROUTES.flatMap((route) => SEEDS.map((seed) => [route, seed] as const))
const QUEUE = '/jobs'
/** No session expires, so a claim that its worker does not know of stays. */
const SESSION_MS = 30_000

class Trial {
  readonly site: JobCluster
  private readonly log: CommittedLog
  private readonly random

  constructor(route: Route, seed: number) {
    this.site = new JobCluster(seed, { route, sessionMs: SESSION_MS })
    this.log = new CommittedLog(this.site)
    this.random = this.site.world.forkRandom()
  }

  upTo(limit: number): number {
    return this.random.next() * limit
  }

  /** Lets one client prepare the queue, and then slows the disks down. */
  async prepare(program: (queue: FifoQueue<string>) => Promise<unknown>): Promise<void> {
    let isPrepared = false
    this.site.boot(this.site.addMachine(), (zk) => program(queueOf(zk)).then(() => (isPrepared = true)))
    await this.until(() => isPrepared, 'the queue is not prepared')
    this.site.slowDisks(8)
  }

  addMachines(count: number): Machine[] {
    const machines = Array.from({ length: count }, () => this.site.addMachine())
    for (const [index, machine] of machines.entries()) this.site.distance(machine, 6 * index)
    return machines
  }

  /** Kills the leader, and starts it again. */
  async failOver(): Promise<void> {
    const { leaders } = this.site
    const leader = leaders.at(-1)
    const count = leaders.length
    leader?.killProcess()
    await this.until(() => leaders.length > count, 'no leader follows')
    leader?.start()
  }

  async until(isReached: () => boolean, violation: string): Promise<void> {
    await this.site.world.runUntil(this.site.world.nowMs + 60_000, isReached)
    if (!isReached()) throw new Error(violation)
  }

  /** The committed creates and deletes in a directory of the queue. */
  changesIn(directory: string) {
    return this.log
      .transactions()
      .flatMap(({ changes }) => changes)
      .filter(({ kind, path }) => (kind === 'create' || kind === 'delete') && parentPath(path) === `${QUEUE}/${directory}`)
  }
}

function queueOf(zk: ZooKeeper): FifoQueue<string> {
  return new FifoQueue(zk, QUEUE, { codec: textCodec })
}

function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index))
}

/** Under `runningMax: 1`, workers return half of their jobs: by `release`, or by closing their session. */
async function runInOrder(route: Route, seed: number, ending: 'release' | 'close'): Promise<void> {
  const trial = new Trial(route, seed)
  const jobs = numbers(40)
  const finished = new Set<string>()
  await trial.prepare((queue) => Promise.all([queue.setLimits({ runningMax: 1 }), ...jobs.map((job) => queue.put(job))]))
  const work = async (zk: ZooKeeper, machine: Machine): Promise<void> => {
    for (const queue = queueOf(zk); ;) {
      // Each call of `poll` looks for itself, so more claims are on their way than a member would wake workers for.
      const entry = trial.upTo(1) < 0.9 ? await queue.poll() : await queue.take()
      if (entry === null) await sleep(machine, trial.upTo(10))
      else if (trial.upTo(1) < 0.5) await entry.acknowledge().then(() => finished.add(entry.path))
      else if (ending === 'release') await entry.release()
      else return await zk.close().then(() => void trial.site.world.after(0, () => boot(machine)))
    }
  }
  const boot = (machine: Machine): void => {
    if (machine.isUp) trial.site.kill(machine)
    trial.site.boot(machine, (zk) => work(zk, machine))
  }
  for (const machine of trial.addMachines(8)) boot(machine)
  for (const count of [20, 30, 40]) {
    await trial.until(() => finished.size >= count, 'the jobs are not done')
    if (count < jobs.length) await trial.failOver()
  }
  const claimed = trial.changesIn('taken').flatMap(({ kind, path }) => (kind === 'create' ? Number(path.slice(-10)) : []))
  const overtaken = claimed.find((number, at) => number < (claimed[at - 1] ?? 0))
  if (overtaken !== undefined) throw new Error(`job ${overtaken} was overtaken`)
  expect(claimed.length).toBeGreaterThan(1.3 * jobs.length)
}

/** Producers race for new keys. After each failover they first repeat the keys at the end of a backlog, which is indexed in slices. */
async function putKeys(route: Route, seed: number): Promise<void> {
  const trial = new Trial(route, seed)
  const backlog = numbers(600)
  const put = (queue: FifoQueue<string>, key: string) => queue.put(key, { deduplicationKey: key })
  await trial.prepare(async (queue) => {
    await Promise.all(backlog.map((job) => queue.put(job)))
    await Promise.all(numbers(8).map((key) => put(queue, `old ${key}`)))
    await Promise.all(backlog.map((job) => queue.put(job)))
  })
  const queues: FifoQueue<string>[] = []
  for (const machine of trial.addMachines(4)) trial.site.boot(machine, async (zk) => queues.push(queueOf(zk)))
  const pathsOfKey = new Map<string, Set<string | null>>()
  for (let round = 0; round < 3; round++) {
    await trial.failOver()
    const keys = [...numbers(8).map((key) => `old ${key}`), ...numbers(8).map((key) => `new ${round} ${key}`)]
    for (const key of keys) {
      const paths: (string | null)[] = []
      for (const queue of queues)
        put(queue, key).then(
          (path) => paths.push(path),
          (error) => trial.site.world.fail(error),
        )
      await trial.until(() => paths.length === queues.length, 'a put hangs')
      pathsOfKey.set(key, new Set([...(pathsOfKey.get(key) ?? []), ...paths]))
    }
  }
  for (const [key, paths] of pathsOfKey) if (paths.size > 1) throw new Error(`the key "${key}" has ${paths.size} entries`)
  expect(trial.changesIn('entries').filter(({ path }) => keyPrefixOf(path) !== null).length).toBe(pathsOfKey.size)
}

/** The workers' connections break again and again while their sessions last. */
async function loseReplies(route: Route, seed: number): Promise<void> {
  const trial = new Trial(route, seed)
  const jobs = numbers(200)
  const started = [] as string[]
  const { site } = trial
  await trial.prepare((queue) => Promise.all(jobs.map((job) => queue.put(job))))
  const machines = trial.addMachines(4)
  for (const [index, machine] of machines.entries()) {
    const handler = (job: string) => started.push(job) && sleep(machine, trial.upTo(60))
    site.boot(machine, (zk) => queueOf(zk).process(handler, { concurrency: 1 + index }), index < 2)
  }
  for (let count = 1; count <= 45; count++) {
    await site.pass(trial.upTo(100))
    const { address } = machines.at(trial.upTo(machines.length)) as Machine
    for (const { id } of site.nodes) site.network.reset(serverAddress(id), address)
    if (count % 20 === 0) await trial.failOver()
  }
  await trial.until(() => new Set(started).size === jobs.length, 'a job is claimed, but never starts')
  expect(started.toSorted()).toEqual(jobs.toSorted())
}

test.each(RUNS)('with one running job, a released job is not overtaken: %s, seed %i', (...run) => runInOrder(...run, 'release'))

test.each(RUNS)("with one running job, a closed session's job is not overtaken: %s, seed %i", (...run) =>
  runInOrder(...run, 'close'),
)

test.each(RUNS)('a key has one entry, and all producers get its path: %s, seed %i', (...run) => putKeys(...run))

test.each(RUNS)('lost replies neither strand a job nor start one twice: %s, seed %i', (...run) => loseReplies(...run))

test('a worker leaves the fallback again when a later leader has the extension', async () => {
  const trial = new Trial('changing leaders', FIRST_SEED)
  const { site } = trial
  let producer = null as FifoQueue<string> | null
  let startedCount = 0
  await trial.prepare(async (queue) => (producer = queue).put('job'))
  let observer!: ZooKeeper
  site.boot(site.addMachine(), (zk) => queueOf((observer = zk)).process(() => void startedCount++))
  /** Only the fallback has a wait queue. */
  const waiterCounts: number[] = []
  const runJob = async (): Promise<void> => {
    const total = startedCount + 1
    void producer?.put('job')
    await trial.until(() => startedCount === total, 'a job does not start')
    await site.pass(1_000)
    void observer.exists(`${QUEUE}/waiting`).then((stat) => waiterCounts.push(stat?.numChildren ?? 0))
    await site.pass(100)
  }
  await site.pass(1_000)
  await runJob()
  for (const _ of ['plain', 'with the extension']) {
    await trial.failOver()
    await runJob()
  }
  await site.pass(60_000)
  await runJob()
  expect(waiterCounts).toEqual([0, 1, 1, 0])
})

/** Hides from the rewrite the prepared changes of the nodes whose paths contain `part`, or else the prepared ends of sessions. */
function withoutPrepared(part: string | null): () => void {
  return patchMethod(PendingTreeView, 'visitChanges', (original) => {
    return function (this: PendingTreeView, zxid: number, visit: (node: number, zxid: number) => void): void {
      const { tree, ends } = Object(this)
      original.call(this, zxid, (node: number, changeZxid: number) => {
        const isSessionEnd = [...ends.values()].includes(changeZxid)
        if (part === null ? !isSessionEnd : isSessionEnd || !tree.path(node).includes(part)) visit(node, changeZxid)
      })
    }
  })
}

type Bug = readonly [bug: string, violation: RegExp, run: (seed: number) => Promise<void>, plant: () => () => void]

const BUGS: readonly Bug[] = [
  [
    'the leader ignores prepared releases',
    /was overtaken/,
    (seed) => runInOrder('leader', seed, 'release'),
    () => withoutPrepared('/taken/'),
  ],
  [
    'the leader ignores prepared session ends',
    /was overtaken/,
    (seed) => runInOrder('leader', seed, 'close'),
    () => withoutPrepared(null),
  ],
  ['the leader ignores prepared keys', /"new .* entries/, (seed) => putKeys('leader', seed), () => withoutPrepared('key=')],
  [
    'an index answers before it is whole',
    /"old .* entries/,
    (seed) => putKeys('leader', seed),
    () =>
      patchMethod(QueueIndexes, 'open', (original) => {
        return function (this: QueueIndexes, entries: string): unknown {
          const queue = original.call(this, entries)
          return queue === 'building' ? this['byPath'].get(entries)?.queue : queue
        }
      }),
  ],
  [
    'a worker claims again blindly after a lost reply',
    /never starts/,
    (seed) => loseReplies('leader', seed),
    () => patchMethod(ZooKeeper, 'getEphemerals', () => async () => []),
  ],
]

test.each(BUGS)('a trial finds a planted bug: %s', { timeout: 120_000 }, async (_, violation, run, plant) => {
  const restore = plant()
  const runAll = async (): Promise<void> => {
    for (let seed = 1; seed < 10; seed++) await run(seed)
  }
  await expect(runAll().finally(restore)).rejects.toThrow(violation)
})
