// Producers put jobs and calls into a few groups, while workers fail, give back and crash, the servers lose their leader, and an operator
// cancels and requeues jobs. In the committed transactions, a group never has two claims, and each claim is that of the group's first job.
// TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { baseName, parentPath } from '@tskeeper/protocol'
import { type JobName, parseJobName } from '@tskeeper/protocol/layouts'
import { JobIndex } from '@tskeeper/protocol/queues'
import { Op } from '@tskeeper/protocol/server'
import { CallError, FifoQueue, GiveBackError, type JobContext, type TakenEntry, textCodec } from '@tskeeper/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { GroupNode } from '../../../packages/recipes/src/queue/take/group-node.ts'
import { QueueRewriter } from '../../../packages/server/src/queues/queue-rewriter.ts'
import type { Transaction } from '../../../packages/simulator/src/invariants/transaction.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { CommittedLog } from './committed-log.ts'
import { ALL_ROUTES, JobCluster, ROUTES, type Route, SESSION_MS } from './job-cluster.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const QUEUE = '/jobs'
const GROUP_COUNT = 5
const JOBS_PER_FAULT = 10

/** Throws if a group has had two claims at any time, or else if a job has overtaken another. */
function checkGroups(transactions: readonly Transaction[]): { claimCount: number; leftNodes: string[] } {
  /** The ids of each group's jobs, in the order of their commits. It does not read their numbers. */
  const groups = new Map<string | null, string[]>()
  const owners = new Map<string, bigint>()
  const overtakers: string[] = []
  let claimCount = 0
  for (const { type, sessionId, changes } of transactions) {
    if (type === Op.closeSession) for (const [path, owner] of owners) if (owner === sessionId) owners.delete(path)
    const jobsIn = (directory: string, kind: string): JobName[] =>
      changes.flatMap((change) =>
        change.kind === kind && parentPath(change.path) === `${QUEUE}/${directory}`
          ? (parseJobName(baseName(change.path)) ?? [])
          : [],
      )
    const created = jobsIn('entries', 'create')
    for (const { group, lastingId } of jobsIn('entries', 'delete')) {
      const ids = groups.get(group) ?? []
      if (!created.some((job) => job.lastingId === lastingId)) ids.splice(ids.indexOf(lastingId), 1)
    }
    for (const { group, lastingId } of created) {
      const ids = groups.getOrInsert(group, [])
      if (!ids.includes(lastingId)) ids.push(lastingId)
    }
    for (const { kind, path, isEphemeral } of changes) {
      if (kind === 'delete') owners.delete(path)
      if (kind === 'create' && isEphemeral) owners.set(path, sessionId)
    }
    const claims = [...owners.keys()].filter((path) => parentPath(path) === `${QUEUE}/taken`)
    for (const { name, group, lastingId } of jobsIn('taken', 'create')) {
      if (!claims.includes(`${QUEUE}/taken/${name}`)) continue
      claimCount += 1
      const ofGroup = claims.filter((path) => parseJobName(baseName(path))?.group === group)
      if (ofGroup.length > 1) throw new Error(`${group} has two claims at once`)
      if (groups.get(group)?.[0] !== lastingId) overtakers.push(name)
    }
  }
  if (overtakers.length > 0) throw new Error(`${overtakers[0]} overtakes a job of its group`)
  return { claimCount, leftNodes: [...owners.keys()].filter((path) => /\/(groups|replies)\//.test(path)) }
}

class Trial {
  private readonly site: JobCluster
  private readonly log: CommittedLog
  private readonly random
  private readonly faultCount: number
  private readonly wrongResults: string[] = []
  private resultCount = 0
  /** The producers that still put, and the calls that still wait. */
  private busyCount = 0
  private isOperating = true

  constructor(seed: number, route: Route, faultCount = 12) {
    this.faultCount = faultCount
    this.site = new JobCluster(seed, { route })
    this.log = new CommittedLog(this.site)
    this.random = this.site.world.forkRandom()
  }

  async run(): Promise<void> {
    const { site } = this
    for (const name of ['p', 'q']) this.produce(site.addMachine(), name)
    let size = Number.NaN
    this.operate(site.addMachine(), (count) => (size = count))
    const machines = [-300, 0, 0, 400].map((offsetMs) => site.addMachine(offsetMs))
    for (const machine of machines) this.work(machine)
    for (let count = 0; count < this.faultCount; count++) {
      await site.pass(this.upTo(1_200))
      const victim = machines.at(this.upTo(machines.length)) as Machine
      await site.disturb(victim, count % 6, this.upTo(2.5 * SESSION_MS), () => this.work(victim))
    }
    this.isOperating = false
    await site.pass(SESSION_MS)
    for (let count = 0; count < 120 && size + this.busyCount !== 0; count++) await site.pass(500)
    await site.pass(3 * SESSION_MS)
    const { claimCount, leftNodes } = checkGroups(this.log.transactions())
    if (size + this.busyCount !== 0) throw new Error(`the queue is stuck with ${size} jobs and ${this.busyCount} callers`)
    expect([this.wrongResults, leftNodes]).toEqual([[], []])
    expect(claimCount).toBeGreaterThan(JOBS_PER_FAULT * this.faultCount)
    expect(this.resultCount).toBeGreaterThan(3)
    expect(site.leaders.length).toBeGreaterThan(1)
  }

  private produce(machine: Machine, name: string): void {
    this.busyCount += 1
    this.site.boot(machine, async (zk) => {
      const queue = queueOf(zk)
      for (let number = 0; number < JOBS_PER_FAULT * this.faultCount; number++) {
        const job = `${name}${number}`
        const options = { group: `${Math.floor(this.upTo(GROUP_COUNT))}`, delayMs: this.upTo(1) < 0.05 ? 300 : 0 }
        const key = number % 5 === 0 ? { deduplicationKey: `${number}` } : {}
        if (number % 3 === 0) void this.call(queue, job, options)
        else await queue.put(job, { ...options, ...key }).catch(unlessSessionError)
        await this.sleep(machine, this.upTo(1) < 0.5 ? 0 : 400)
      }
      this.busyCount -= 1
    })
  }

  private async call(queue: FifoQueue<string, string>, job: string, options: object): Promise<void> {
    this.busyCount += 1
    try {
      const result = await queue.call(job, options)
      this.resultCount += 1
      if (result !== job.toUpperCase()) this.wrongResults.push(result)
    } catch (error) {
      const isExpected = error instanceof CallError && error.code !== 'NO_RESULT'
      if (!isExpected && !isZooKeeperError(error, 'SESSION_EXPIRED')) this.wrongResults.push(String(error))
    }
    this.busyCount -= 1
  }

  private work(machine: Machine): void {
    const handle = async (job: string): Promise<string> => {
      await this.sleep(machine, this.upTo(1) < 0.3 ? 0 : 250)
      const luck = this.upTo(1)
      if (luck < 0.05) throw new GiveBackError({ delayMs: 100 })
      if (luck < 0.3) throw new Error('no luck')
      return job.toUpperCase()
    }
    const options = { concurrency: 1 + Math.floor(this.upTo(4)), backoff: () => (this.upTo(1) < 0.5 ? 0 : 80) }
    this.site.boot(machine, (zk) => queueOf(zk).process(handle, options), this.upTo(2) < 1)
  }

  /** Cancels running jobs, deletes claims, and requeues failed jobs. It reports the queue's size. */
  private operate(machine: Machine, onSize: (size: number) => void): void {
    const act = async (zk: ZooKeeper, queue: FifoQueue<string, string>): Promise<void> => {
      onSize(await queue.size())
      if (!this.isOperating) return
      const [running] = await Array.fromAsync(queue.jobs('running', { limit: 1 }))
      const luck = this.upTo(1)
      if (running && luck < 0.2) await queue.cancel(running.id, { running: true })
      else if (running && luck < 0.4) await zk.delete(`${QUEUE}/taken/${baseName(running.path)}`, { missingOk: true })
      else for (const job of await queue.failures()) await job.requeue()
    }
    this.site.boot(machine, async (zk) => {
      for (;;) {
        await act(zk, queueOf(zk)).catch(unlessSessionError)
        await this.sleep(machine, 600)
      }
    })
  }

  private sleep(machine: Machine, msMax: number): Promise<void> {
    return new Promise((resolve) => machine.after(this.upTo(msMax), resolve))
  }

  private upTo(limit: number): number {
    return this.random.next() * limit
  }
}

function queueOf(zk: ZooKeeper): FifoQueue<string, string> {
  return new FifoQueue(zk, QUEUE, { codec: textCodec, resultCodec: textCodec, attemptsMax: 2 })
}

function unlessSessionError(error: unknown): void {
  if (!isZooKeeperError(error) || !['session', 'connection'].includes(error.category)) throw error
}

test.each(ALL_ROUTES.flatMap((route) => SEEDS.map((seed) => [route, seed] as const)))(
  'groups keep their order, and calls get their results, through crashes and failovers: %s, seed %i',
  { timeout: 120_000 },
  (route, seed) => new Trial(seed, route).run(),
)

/** A cluster with the jobs `a1` and `a2` of one group, whose producer then runs `program`. */
async function withGroup(
  route: Route,
  sessionMs: number,
  program: (queue: FifoQueue<string, string>) => Promise<unknown>,
): Promise<JobCluster> {
  const site = new JobCluster(1, { route, sessionMs })
  site.boot(site.addMachine(), async (zk) => {
    const queue = queueOf(zk)
    for (const job of ['a1', 'a2']) await queue.put(job, { group: 'a' })
    await program(queue)
  })
  await site.pass(4_000)
  return site
}

test.each(ROUTES)(
  'cancel frees the group of a hung handler, also after an outage that its session has survived: %s',
  async (route) => {
    const started: JobContext[] = []
    const hang = (_: string, context: JobContext): Promise<string> => new Promise(() => started.push(context))
    const site = await withGroup(route, 4_000, (queue) => queue.process(hang, { concurrency: 2 }))
    for (const node of site.nodes) node.killProcess()
    await site.pass(4_200)
    for (const node of site.nodes) node.start()
    await site.pass(5_000)
    expect(started.map(({ signal }) => signal.aborted)).toEqual([true])
    site.boot(site.addMachine(), (zk) => queueOf(zk).cancel(started[0]?.id ?? null, { running: true }))
    await site.pass(3_000)
    expect(started.map(({ attempt }) => attempt)).toEqual([1, 1])
  },
)

test("a waiter of the fallback passes a frozen one when a group's next job becomes free", async () => {
  const taken: TakenEntry[] = []
  const site = await withGroup('fallback', 30_000, async (queue) => taken.push(await queue.take()))
  const frozen = site.addMachine()
  for (const machine of [frozen, site.addMachine()]) {
    site.boot(machine, async (zk) => taken.push(await queueOf(zk).take()))
    await site.pass(2_000)
  }
  frozen.pause()
  void taken[0]?.acknowledge()
  await site.pass(1_500)
  expect(taken.map(({ data }) => textCodec.decode(data))).toEqual(['a1', 'a2'])
})

/** Every index offers each job as if it were the first of its group. */
function plantWrongIndex(): void {
  onTestFinished(patchMethod(JobIndex, 'headOf', () => () => undefined))
}

test.each(['leader', 'fallback'] as const)(
  'a wrong index breaks the order, but gives no group two claims: %s',
  { timeout: 120_000 },
  async (route) => {
    plantWrongIndex()
    await expect(new Trial(1, route, 2).run()).rejects.toThrow(/overtakes/)
  },
)

test("the trial finds a planted bug: a wrong index, and claims without the group's node", { timeout: 120_000 }, async () => {
  plantWrongIndex()
  const isKept = ({ request }: { request: { path: string } }): boolean => !request.path.startsWith(`${QUEUE}/groups/`)
  const restore = patchMethod(QueueRewriter, 'claims', (original) => {
    return function (this: QueueRewriter, ...args: unknown[]): unknown {
      return Object(original.apply(this, args)).filter(isKept)
    }
  })
  onTestFinished(restore)
  await expect(new Trial(1, 'leader', 2).run()).rejects.toThrow(/two claims/)
})

test('the trial finds a planted bug: a worker that has lost its claim keeps its group', { timeout: 120_000 }, async () => {
  onTestFinished(patchMethod(GroupNode, 'leave', () => async () => undefined))
  await expect(new Trial(1, 'leader', 3).run()).rejects.toThrow(/stuck/)
})
