// Queues drain below a hard quota that another program keeps full: it takes each node and each byte that becomes free.
// TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { FifoQueue, type JobContext, textCodec } from '@tskeeper/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { QuotaTable } from '../../../packages/core/src/tree/quota-table.ts'
import { JobRoom } from '../../../packages/core/src/txn/job-room.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { JobCluster, type Route } from './job-cluster.ts'
import { sleep } from './worker-fleet.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const ROOT = '/shop'
const QUOTA = `/zookeeper/quota${ROOT}`
const EXEMPT_NODES_MAX = 64
const JOB_BYTES = 20
/** A worker that finds no room backs off for up to a second. */
const IDLE_MS_MAX = 3_000
const TICK_MS = 100

interface Shape {
  readonly pipelineCount: number
  readonly stageCount: number
  /** The jobs in the first stage of each pipeline. */
  readonly jobCount: number
}

const LONG: Shape = { pipelineCount: 1, stageCount: 3, jobCount: 12 }
/** More queues than the exempt nodes can serve at once. */
const WIDE: Shape = { pipelineCount: 80, stageCount: 1, jobCount: 2 }

/** What the workers have seen of one queue. */
class Stage {
  readonly path: string
  readonly next: Stage | null
  /** The jobs that the earlier stage has handled, and this one has not begun. */
  readonly due = new Set<string>()
  runningCount = 0
  runCount = 0
  idleMs = 0

  constructor(path: string, next: Stage | null) {
    this.path = path
    this.next = next
  }

  queue(zk: ZooKeeper): FifoQueue<string> {
    return new FifoQueue(zk, this.path, { codec: textCodec, attemptsMax: 1 })
  }
}

class Trial {
  private readonly site: JobCluster
  private readonly shape: Shape
  private readonly hasKeys: boolean
  private readonly random
  private readonly stages: Stage[] = []
  private readonly firstStages: Stage[] = []
  private limits = { count: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY }
  /** The highest usage that any server has had, in nodes above the limit. */
  private excessMax = 0

  constructor(seed: number, route: Route, shape: Shape) {
    this.site = new JobCluster(seed, { route, sessionMs: 4_000, properties: { enforceQuota: 'true' } })
    this.shape = shape
    // A client that looks keys up itself needs a receipt, for which a full quota has no node.
    this.hasKeys = route === 'leader'
    this.random = this.site.world.forkRandom()
    for (let pipeline = 0; pipeline < shape.pipelineCount; pipeline++) {
      let stage: Stage | null = null
      for (let number = shape.stageCount; number > 0; number--) {
        stage = new Stage(`${ROOT}/${pipeline}-${number}`, stage)
        this.stages.push(stage)
      }
      this.firstStages.push(stage as Stage)
    }
  }

  async run(): Promise<void> {
    const { site, shape, stages } = this
    await this.prepare()
    onTestFinished(this.observeUsage())
    site.slowDisks(10)
    for (const offsetMs of [-700, 0, 900]) {
      const machine = site.addMachine(offsetMs)
      site.boot(machine, (zk) => Promise.all(stages.map((stage) => this.serve(zk, machine, stage))))
    }
    const isDrained = (): boolean =>
      stages.every(({ runCount, runningCount }) => runCount >= shape.jobCount && runningCount === 0)
    for (let passedMs = 0; passedMs < 60_000 && !isDrained(); passedMs += TICK_MS) {
      await site.pass(TICK_MS)
      if (this.excessMax > EXEMPT_NODES_MAX) this.fail(`the usage is ${this.excessMax} nodes above the limit`)
      if (shape === LONG) for (const stage of stages) this.checkIdleness(stage)
    }
    for (const { path, runCount } of stages) if (runCount !== shape.jobCount) this.fail(`${path} has run ${runCount} jobs`)
    expect(this.excessMax).toBeGreaterThan(0)
    expect(site.errors).toEqual([])
  }

  private checkIdleness(stage: Stage): void {
    stage.idleMs = stage.due.size > 0 && stage.runningCount === 0 ? stage.idleMs + TICK_MS : 0
    if (stage.idleMs > IDLE_MS_MAX) this.fail(`a job of ${stage.path} waits beside idle workers`)
  }

  private fail(violation: string): never {
    return expect.fail(`seed ${this.site.world.seed}: ${violation}`)
  }

  private observeUsage(): () => void {
    const note = (count = 0): void => void (this.excessMax = Math.max(this.excessMax, count - this.limits.count))
    return patchMethod(QuotaTable, 'changed', (original) => {
      return function (this: QuotaTable, ...args: unknown[]): void {
        original.apply(this, args)
        note(this.nearest(ROOT)?.usage.count)
      }
    })
  }

  /** Fills the first stages, and then sets the limits to the usage. */
  private async prepare(): Promise<void> {
    let isPrepared = false
    const machine = this.site.addMachine()
    this.site.boot(machine, async (zk) => {
      await zk.create(ROOT)
      for (const stage of this.firstStages) {
        for (let number = 0; number < this.shape.jobCount; number++) stage.due.add(String(number).padEnd(JOB_BYTES))
        await Promise.all(stage.due.values().map((job) => stage.queue(zk).put(job)))
      }
      const jobCount = this.shape.pipelineCount * this.shape.jobCount
      this.limits = { count: 1 + (await zk.getAllChildrenNumber(ROOT)), bytes: jobCount * JOB_BYTES }
      const text = `countHardLimit=${this.limits.count};byteHardLimit=${this.limits.bytes}`
      await zk.create(`${QUOTA}/zookeeper_limits`, text, { withParents: true })
      await zk.create(`${QUOTA}/zookeeper_stats`, 'count=0,bytes=0')
      isPrepared = true
      await this.keepFull(zk, machine)
    })
    await this.site.world.runUntil(60_000, () => isPrepared)
  }

  private async keepFull(zk: ZooKeeper, machine: Machine): Promise<never> {
    const pause = (error: unknown) => (isZooKeeperError(error, 'QUOTA_EXCEEDED') ? sleep(machine, 50) : Promise.reject(error))
    for (let number = 0; ; number++)
      await zk.create(`${ROOT}/filler-${number}`, 'x'.repeat((number % 2) * JOB_BYTES)).catch(pause)
  }

  private serve(zk: ZooKeeper, machine: Machine, stage: Stage): Promise<void> {
    const work = async (job: string, { attach, attachPut }: JobContext): Promise<void> => {
      stage.due.delete(job)
      stage.runCount++
      stage.runningCount++
      await sleep(machine, 200 * this.random.next())
      if (stage.next !== null) attachPut(stage.next.queue(zk), job, this.hasKeys ? { deduplicationKey: job } : {})
      else if (this.shape === LONG) attach({ type: 'create', path: `${ROOT}/result-${job}`, data: job })
      stage.next?.due.add(job)
      stage.runningCount--
    }
    return stage.queue(zk).process(work, { concurrency: 2 })
  }
}

const TRIALS = [
  ['a long pipeline', 'leader', LONG],
  ['a long pipeline', 'mixed', LONG],
  ['many queues', 'leader', WIDE],
] as const

test.each(TRIALS.flatMap(([name, route, shape]) => SEEDS.map((seed) => [name, route, seed, shape] as const)))(
  'at a full quota each job runs once, and the usage stays bounded: %s, %s, seed %i',
  { timeout: 120_000 },
  (_, route, seed, shape) => new Trial(seed, route, shape).run(),
)

test.each([
  ['pending creates do not count', WIDE, /nodes above the limit/, 'noteCreate', undefined],
  ['no claim is exempt', LONG, /waits beside idle workers|no space left/, 'jobOfFirstClaim', null],
  ["a job's end cannot reuse its node", LONG, /waits beside idle workers/, 'takeQuotaCredit', false],
])('the trial finds a planted bug: %s', { timeout: 120_000 }, async (_, shape, violation, method, result) => {
  onTestFinished(patchMethod(JobRoom, method, () => () => result))
  await expect(new Trial(1, 'leader', shape).run()).rejects.toThrow(violation)
})
