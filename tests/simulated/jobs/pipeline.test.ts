// Documents pass three stages, whose jobs attach puts and a counter to their acknowledgements. Faults strike at random, and also just
// as an acknowledgement leaves. An operator cancels running jobs, and the last stage is full for a while.
// TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { jobIdOf } from '@tskeeper/protocol/layouts'
import { Op } from '@tskeeper/protocol/server'
import { FifoQueue, type JobContext, TakenEntry, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import type { Transaction } from '../../../packages/simulator/src/invariants/transaction.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { FaultyLink } from '../recipes/faulty-link.ts'
import { CommittedLog } from './committed-log.ts'
import { ALL_ROUTES, JobCluster, type Route, SESSION_MS } from './job-cluster.ts'
import { sleep } from './worker-fleet.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const STAGES = ['one', 'two', 'three'] as const
const DOCUMENT_COUNT = 60
const FAULT_COUNT = 12
const COUNTER = '/counter'
const QUOTA = '/zookeeper/quota/three'

/** A job is the name of its queue, and a number. One that ends in `again` has put its own key. */
function successorsOf(job: string): { readonly job: string; readonly key?: string }[] {
  const [stage, number, again] = job.split(' ')
  const key = `document ${number}`
  if (stage === 'one')
    return Number(number) % 3 === 0 && again === undefined ? [{ job: `${job} again`, key }] : [{ job: `two ${number}` }]
  // Nobody takes digests, so each key stays taken.
  const digest = `digest ${Number(number) % 8}`
  if (stage === 'three') return []
  return [
    { job: `three ${number}`, key },
    { job: digest, key: digest },
  ]
}

function queueOf(zk: ZooKeeper, job: string): FifoQueue<string> {
  return new FifoQueue(zk, `/${job.split(' ')[0]}`, { codec: textCodec })
}

/** What the committed transactions have done. */
class Outcome {
  /** The zxids at which each job was put, and at which its counter was written. */
  readonly puts = new Map<string, number[]>()
  readonly commits = new Map<string, number[]>()
  /** The transaction that has deleted each job for good. */
  readonly ends = new Map<string, Transaction>()
  readonly committedTokens = new Set<bigint>()
  private readonly jobOfId = new Map<string, string>()

  constructor(transactions: readonly Transaction[]) {
    for (const transaction of transactions) {
      const { zxid, changes } = transaction
      for (const { kind, path, data } of changes) {
        if (kind === 'set' && path.startsWith(COUNTER)) {
          const [job = '', token = ''] = data.split(':')
          this.commits.getOrInsert(job, []).push(zxid)
          this.committedTokens.add(BigInt(token))
        }
        if (!/^\/\w+\/entries\/[^/]+$/.test(path)) continue
        const known = this.jobOfId.get(jobIdOf(path))
        if (kind === 'delete') this.ends.set(known ?? '', transaction)
        if (kind !== 'create') continue
        // A retry deletes an entry, and creates it again with the same id.
        if (this.ends.get(known ?? '') === transaction) this.ends.delete(data)
        else this.puts.getOrInsert(data, []).push(zxid)
        this.jobOfId.set(jobIdOf(path), data)
      }
    }
  }

  get unfinished(): string[] {
    return [...this.puts.keys()].filter((job) => !this.ends.has(job) && !job.startsWith('digest'))
  }
}

class Trial {
  private readonly site: JobCluster
  private readonly log: CommittedLog
  private readonly random
  private operator!: ZooKeeper
  private readonly operatorSessions = new Set<bigint>()
  /** For each job whose `cancel` has resolved, the last zxid that the operator had seen by then. */
  private readonly cancels = new Map<string, bigint>()
  /** By fencing token, what `acknowledge` has told its caller. An unknown outcome is left out. */
  private readonly verdicts = new Map<bigint, { readonly job: string; readonly isCommitted: boolean }>()
  /** How often the run has met the rare cases. */
  readonly counts = { full: 0, unknown: 0, cancelled: 0 }
  private readonly lastStage = Promise.withResolvers<void>()
  private hasFaults = true

  constructor(seed: number, route: Route) {
    this.site = new JobCluster(seed, { route, properties: { enforceQuota: 'true' } })
    this.log = new CommittedLog(this.site)
    this.random = this.site.world.forkRandom()
  }

  async run(): Promise<void> {
    const { site } = this
    await this.prepare()
    const machines = [-700, 0, 300, 900].map((offsetMs) => site.addMachine(offsetMs))
    for (const [index, machine] of machines.entries()) this.boot(machine, index < 2)
    for (let count = 0; count < FAULT_COUNT; count++) {
      await site.pass(this.upTo(1_000))
      if (count === FAULT_COUNT / 2) this.lastStage.resolve()
      const index = Math.floor(this.upTo(machines.length))
      const victim = machines[index] as Machine
      await site.disturb(victim, count % 6, this.upTo(2.5 * SESSION_MS), () => this.boot(victim, index < 2))
    }
    this.hasFaults = false
    const outcome = (): Outcome => new Outcome(this.log.transactions())
    for (let count = 0; count < 60 && outcome().unfinished.length > 0; count++) await site.pass(2_000)
    await site.pass(500)
    this.check(outcome())
  }

  private check({ puts, commits, ends, committedTokens, unfinished }: Outcome): void {
    const fail = (violation: string): never => expect.fail(`seed ${this.site.world.seed}: ${violation}`)
    for (const [job, zxids] of puts) if (zxids.length > 1) fail(`${job} was put ${zxids.length} times`)
    for (const [token, { job, isCommitted }] of this.verdicts)
      if (isCommitted !== committedTokens.has(token))
        fail(`the acknowledgement of ${job} has ${isCommitted ? 'resolved without a commit' : 'rejected after its commit'}`)
    if (unfinished.length > 0) fail(`${unfinished.join(', ')} did not finish`)
    for (const [job, { zxid, sessionId }] of ends) {
      const isCancelled = this.operatorSessions.has(sessionId)
      this.counts.cancelled += Number(isCancelled)
      expect(commits.get(job) ?? [], `the counter of ${job}`).toEqual(isCancelled ? [] : [zxid])
      for (const next of successorsOf(job)) {
        if (!next.job.startsWith('digest'))
          expect(puts.get(next.job) ?? [], `the put by ${job}`).toEqual(isCancelled ? [] : [zxid])
        else if (!isCancelled) expect(puts.get(next.job)?.[0], `the digest of ${job}`).toBeLessThanOrEqual(zxid)
      }
    }
    for (const [job, zxid] of this.cancels) if ((ends.get(job)?.zxid ?? 0) > zxid) fail(`${job} has outlived its cancel`)
    expect(commits.size).toBeGreaterThan(2 * DOCUMENT_COUNT)
    expect(this.site.leaders.length).toBeGreaterThan(1)
  }

  private async prepare(): Promise<void> {
    let isPrepared = false
    this.site.boot(this.site.addMachine(), async (zk) => {
      this.operator = zk
      zk.on('state', () => this.operatorSessions.add(zk.sessionId))
      for (const path of ['/three', `${QUOTA}/zookeeper_limits`, `${QUOTA}/zookeeper_stats`, ...STAGES.map(counterOf)]) {
        const limits = 'count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=30'
        await zk.create(path, path.endsWith('limits') ? limits : 'count=0,bytes=0', { withParents: true })
      }
      const put = (number: number) => queueOf(zk, 'one').put(`one ${number}`, { deduplicationKey: `document ${number}` })
      await Promise.all(Array.from({ length: DOCUMENT_COUNT }, (_, number) => put(number)))
      isPrepared = true
    })
    await this.site.world.runUntil(60_000, () => isPrepared)
  }

  /** Each instance serves all stages, with `process` and with `take`. */
  private boot(machine: Machine, retryWrites: boolean): void {
    const runtime = machineClientRuntime(machine, this.site.network)
    const link = new FaultyLink(this.site.world, runtime.transport)
    const serve = async (zk: ZooKeeper, stage: string): Promise<unknown> => {
      if (stage === 'three') await this.lastStage.promise.then(() => sleep(machine, 0))
      const work = (job: string, context: JobContext) => this.work(zk, machine, link, job, context)
      const queue = queueOf(zk, stage)
      return Promise.all([queue.process(work, { concurrency: 2, backoff: 50 }), this.takeAll(queue, work)])
    }
    const program = (zk: ZooKeeper) => Promise.all(STAGES.map((stage) => serve(zk, stage)))
    this.site.boot(machine, program, retryWrites, { runtime: { ...runtime, transport: link } })
  }

  private async takeAll(queue: FifoQueue<string>, work: (job: string, entry: TakenEntry) => Promise<void>): Promise<never> {
    for (;;) {
      await using entry = await queue.take()
      const job = textCodec.decode(entry.data)
      try {
        await work(job, entry)
        await entry.acknowledge()
        this.verdicts.set(entry.fencingToken, { job, isCommitted: true })
      } catch (error) {
        if (isZooKeeperError(error, 'QUOTA_EXCEEDED')) this.counts.full += 1
        if (isZooKeeperError(error) && error.mayHaveBeenApplied) this.counts.unknown += 1
        else this.verdicts.set(entry.fencingToken, { job, isCommitted: false })
      }
    }
  }

  private async work(zk: ZooKeeper, machine: Machine, link: FaultyLink, job: string, context: JobContext): Promise<void> {
    const { fencingToken, id } = context
    if (fencingToken > (this.cancels.get(job) ?? fencingToken)) this.site.world.fail(new Error(`${job} starts after its cancel`))
    for (const next of successorsOf(job))
      context.attachPut(queueOf(zk, next.job), next.job, next.key === undefined ? {} : { deduplicationKey: next.key })
    if (this.hasFaults && this.upTo(1) < 0.02) machine.after(this.upTo(400), () => this.cancel(job, id))
    await sleep(machine, this.upTo(400))
    if (this.upTo(1) < 0.05) throw new Error('bad luck')
    // In the last stage, rivals also refuse each other's writes.
    const path = counterOf(job)
    const version = job.startsWith('three') ? (await zk.get(path)).stat.version : -1
    context.attach({ type: 'set', path, data: `${job}:${fencingToken}`, version })
    if (this.hasFaults && this.upTo(1) < 0.15) this.strike(machine, link, () => this.cancel(job, id))
  }

  /** Loses the next transaction or its reply. Meanwhile the job may be cancelled, or the session expire. */
  private strike(machine: Machine, link: FaultyLink, cancel: () => void): void {
    link.onRequest = (opcode) => {
      if (opcode !== Op.multi) return
      link.onRequest = () => {}
      link[this.upTo(2) < 1 ? 'dropsReplies' : 'dropsRequests'] = true
      const luck = this.upTo(1)
      if (luck < 0.3) cancel()
      const mend = (): void => void (luck > 0.85 ? machine.after(1.5 * SESSION_MS, () => link.mend()) : link.mend())
      machine.after(50, mend)
    }
  }

  private cancel(job: string, id: string): void {
    const { operator } = this
    const selector = job.startsWith('three') ? { deduplicationKey: `document ${job.split(' ')[1]}` } : id
    queueOf(operator, job)
      .cancel(selector, { running: true })
      .then(
        () => this.cancels.getOrInsert(job, operator.lastZxid),
        (error) => this.site.world.fail(error),
      )
  }

  private upTo(limit: number): number {
    return this.random.next() * limit
  }
}

function counterOf(job: string): string {
  return `${COUNTER}-${job.split(' ')[0]}`
}

test.each(ALL_ROUTES.flatMap((route) => SEEDS.map((seed) => [route, seed] as const)))(
  "through all faults a job's writes commit once, or not at all if it is cancelled: %s, seed %i",
  { timeout: 120_000 },
  async (route, seed) => {
    const trial = new Trial(seed, route)
    await trial.run()
    expect(Math.min(...Object.values(trial.counts))).toBeGreaterThan(0)
  },
)

/** Makes the attached puts before the acknowledgement, as a handler would. */
function withSeparatePuts(): () => void {
  const putsOfEntry = new WeakMap<TakenEntry, (() => Promise<unknown>)[]>()
  const restores = [
    patchMethod(TakenEntry, 'attachPut', () => {
      return function (this: TakenEntry, queue: FifoQueue<string>, job: string, options: object): void {
        putsOfEntry.getOrInsert(this, []).push(() => queue.put(job, options))
      }
    }),
    ...['acknowledge', 'finish'].map((name) =>
      patchMethod(TakenEntry, name, (original) => {
        return async function (this: TakenEntry): Promise<unknown> {
          await Promise.allSettled((putsOfEntry.get(this) ?? []).map((put) => put()))
          return original.call(this)
        }
      }),
    ),
  ]
  return () => restores.forEach((restore) => restore())
}

/** Lets `acknowledge` report something else than its error. */
function withError(change: (error: { mayHaveBeenApplied?: boolean; cause?: unknown }) => unknown): () => void {
  return patchMethod(TakenEntry, 'acknowledge', (original) => {
    return function (this: TakenEntry): unknown {
      return Promise.resolve(original.call(this)).catch(change)
    }
  })
}

const BUGS: readonly (readonly [bug: string, route: Route, violation: RegExp, plant: () => () => void])[] = [
  ['a put has a transaction of its own', 'leader', /was put \d+ times|the put by/, withSeparatePuts],
  [
    'a missing entry counts as the own commit after a lost reply',
    'leader',
    /resolved without a commit/,
    () => withError((error) => (error.mayHaveBeenApplied && isZooKeeperError(error.cause, 'NO_NODE')) || Promise.reject(error)),
  ],
]

test.each(BUGS)('the trial finds a planted bug: %s', { timeout: 120_000 }, async (_, route, violation, plant) => {
  const restore = plant()
  const runAll = async (): Promise<void> => {
    for (let seed = 1; seed < 20; seed++) await new Trial(seed, route).run()
  }
  await expect(runAll().finally(restore)).rejects.toThrow(violation)
})
