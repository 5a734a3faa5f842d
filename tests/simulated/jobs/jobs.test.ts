// Three instances produce and process jobs and run two schedules, with skewed clocks. Meanwhile instances are killed, paused and
// disconnected until their sessions expire, and the servers lose their leader. TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.
// With an odd seed the queue is long, so instances on the fallback follow it instead of listing it.

import { type TransactionOperation, ZooKeeper } from '@tskeeper/client'
import { FifoQueue, type Period, ScheduledJob, TakenEntry, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { ALL_ROUTES, JobCluster, type Route, SESSION_MS } from './job-cluster.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const FAULT_COUNT = 12
const PERIOD_MS = 300
const MODES = ['skip', 'make-up'] as const
type Mode = (typeof MODES)[number]

class Trial {
  readonly site: JobCluster
  /** The jobs whose `put` has succeeded, and those that a handler has completed. */
  private readonly accepted = new Set<string>()
  private readonly done = new Set<string>()
  private readonly started = { skip: new Set<number>(), 'make-up': new Set<number>() }
  private readonly completed = new Set<number>()
  /** The latest record of the schedule with make-up that a reader has seen. */
  private recordedMs = 0
  private readonly running = new Map<string, { readonly signal: AbortSignal; readonly life: Machine['incarnation'] }>()
  private isProducing = true
  private jobCount = 0
  private readonly random

  constructor(seed: number, route: Route) {
    this.site = new JobCluster(seed, { route })
    this.random = this.site.world.forkRandom()
  }

  async run(): Promise<void> {
    const { site } = this
    const machines = [-700, 0, 900].map((offsetMs) => site.addMachine(offsetMs))
    for (const machine of machines) this.boot(machine)
    const observer = site.addMachine()
    site.boot(observer, (zk) => this.observe(zk, observer))
    for (let count = 0; count < FAULT_COUNT; count++) {
      await site.pass(this.upTo(1_500))
      await this.disturb(machines.at(this.upTo(3)) as Machine, count % 6)
    }
    this.isProducing = false
    const endMs = observer.wallMs()
    const lost = (): string[] => [...this.accepted].filter((job) => !this.done.has(job))
    const isOver = (): boolean => this.recordedMs > endMs && Math.max(...this.started.skip) > endMs && lost().length === 0
    for (let count = 0; count < 120 && !isOver(); count++) await site.pass(500)
    this.check(lost().length === 0, `the jobs ${lost().join(', ')} were lost`)
    this.check(isOver(), 'a schedule has stopped')
    for (let timeMs = Math.min(...this.started['make-up']); timeMs <= this.recordedMs; timeMs += PERIOD_MS) {
      this.check(this.completed.has(timeMs), `the period ${timeMs} was not made up`)
    }
    expect(this.accepted.size).toBeGreaterThan(20)
    expect(site.leaders.length).toBeGreaterThan(1)
  }

  private async disturb(machine: Machine, kind: number): Promise<void> {
    await this.site.disturb(machine, kind, this.upTo(2.5 * SESSION_MS), () => this.boot(machine))
  }

  private boot(machine: Machine): void {
    const program = (zk: ZooKeeper): Promise<unknown> => {
      const queue = new FifoQueue(zk, '/jobs', { codec: textCodec, attemptsMax: 3 })
      return Promise.all([
        this.produce(queue, machine),
        queue.process((job, { signal }) => this.work(job, machine, signal), { concurrency: 2, backoff: 50, timeoutMs: 180 }),
        ...MODES.map((missed) =>
          new ScheduledJob(zk, `/${missed}`, { schedule: PERIOD_MS, missed }).run((period) =>
            this.serve(missed, period, machine),
          ),
        ),
      ])
    }
    this.site.boot(machine, program, this.upTo(2) < 1)
  }

  /** The instances often put the same key at about the same time. */
  private async produce(queue: FifoQueue<string>, machine: Machine): Promise<void> {
    while (this.isProducing) {
      await sleep(machine, this.upTo(700))
      const isKeyed = this.upTo(2) < 1
      // Puts race only within a round trip. So with an odd seed they wait for the moment at which the key changes.
      if (isKeyed && this.site.world.seed % 2 === 1) await sleep(machine, 1_001 - (this.site.world.nowMs % 1_000))
      const deduplicationKey = `key ${Math.floor(this.site.world.nowMs / 1_000)}`
      const job = isKeyed ? deduplicationKey : `job ${this.jobCount++}`
      await queue.put(job, isKeyed ? { deduplicationKey } : {}).then(
        () => this.accepted.add(job),
        (error) => this.check(error.mayHaveBeenApplied, String(error)),
      )
    }
  }

  private async work(job: string, machine: Machine, signal: AbortSignal): Promise<void> {
    await sleep(machine, this.upTo(200))
    if (this.upTo(5) < 1) throw new Error('bad luck')
    if (!signal.aborted) this.done.add(job)
  }

  private async serve(mode: Mode, { time, signal }: Period, machine: Machine): Promise<void> {
    const timeMs = time.getTime()
    const isOver = mode === 'skip' ? this.started.skip.has(timeMs) : timeMs <= this.recordedMs
    this.check(!isOver, `the period ${timeMs} ran again (${mode})`)
    const other = this.running.get(mode)
    this.check(other === undefined || !other.life.isAlive || other.signal.aborted, `two runs overlap (${mode})`)
    this.started[mode].add(timeMs)
    const run = { signal, life: machine.incarnation }
    this.running.set(mode, run)
    await sleep(machine, this.upTo(PERIOD_MS / 2))
    if (this.running.get(mode) === run) this.running.delete(mode)
    if (this.upTo(40) < 1) throw new Error('bad luck')
    if (mode === 'make-up' && !signal.aborted) this.completed.add(timeMs)
  }

  /** Follows the record, checks the keys, and puts failed jobs back. */
  private async observe(zk: ZooKeeper, machine: Machine): Promise<void> {
    const ballast = `/jobs/entries/retry-1-${2 * machine.wallMs()}-entry-000-`
    const options = { mode: 'persistent-sequential', withParents: true } as const
    if (this.site.world.seed % 2 === 1)
      await Promise.allSettled(Array.from({ length: 110 }, () => zk.create(ballast, '', options)))
    for (const queue = new FifoQueue(zk, '/jobs'); ; await sleep(machine, 100)) {
      const record = await zk.get('/make-up/record').catch(() => null)
      const timeMs: number = Object(record?.json()).timeMs ?? this.recordedMs
      this.check(timeMs >= this.recordedMs, 'the record went back')
      this.recordedMs = timeMs
      // `requeue` ignores keys, so it waits until the end.
      if (!this.isProducing) for (const job of await queue.failures()) await job.requeue().catch(() => false)
      else {
        const keys = (await zk.children('/jobs/entries').catch(() => [])).flatMap((name) => /key=.*=/.exec(name) ?? [])
        this.check(new Set(keys).size === keys.length, 'two entries have the same key')
      }
    }
  }

  private upTo(limit: number): number {
    return this.random.next() * limit
  }

  /** Ends the run directly, because the recipes catch the errors of handlers. */
  private check(isTrue: boolean, violation: string): void {
    if (isTrue) return
    const error = new Error(`seed ${this.site.world.seed}: ${violation}`)
    this.site.world.fail(error)
    throw error
  }
}

function sleep(machine: Machine, delayMs: number): Promise<void> {
  return new Promise((resolve) => machine.after(delayMs, resolve))
}

/** The fallback treats short and long queues differently, so it always gets an even and an odd seed. */
const RUNS = ALL_ROUTES.flatMap((route) =>
  (route === 'fallback' ? [...SEEDS, FIRST_SEED + SEEDS.length] : SEEDS).map((seed) => [route, seed] as const),
)

test.each(RUNS)(
  'through all faults no job is lost, and no finished period runs again: %s, seed %i',
  { timeout: 120_000 },
  (route, seed) => new Trial(seed, route).run(),
)

/** Changes the `set` operations of transactions whose path has this ending. */
function withSet(ending: string, change: (data: unknown) => object): () => void {
  return patchMethod(ZooKeeper, 'multi', (original) => {
    return function (this: ZooKeeper, operations: readonly TransactionOperation[], options: unknown): unknown {
      const changed = operations.map((each) =>
        each.type === 'set' && each.path.endsWith(ending) ? { ...each, ...change(each.data) } : each,
      )
      return original.call(this, changed, options)
    }
  })
}

function earlier(record: unknown): string {
  return JSON.stringify({ timeMs: JSON.parse(record as string).timeMs - PERIOD_MS, nextMs: 0 })
}

const BUGS: readonly (readonly [bug: string, route: Route, violation: RegExp, plant: () => () => void])[] = [
  [
    'a retry acknowledges the job',
    'leader',
    /were lost/,
    () =>
      patchMethod(TakenEntry, 'retry', () => {
        return function (this: TakenEntry): unknown {
          return this.acknowledge()
        }
      }),
  ],
  ['producers do not notice each other', 'fallback', /same key/, () => withSet('/receipts', () => ({ version: -1 }))],
  ['the record lags by a period', 'leader', /ran again/, () => withSet('/record', (data) => ({ data: earlier(data) }))],
]

test.each(BUGS)('the trial finds a planted bug: %s', { timeout: 120_000 }, async (_, route, violation, plant) => {
  const restore = plant()
  const runAll = async (): Promise<void> => {
    // Only with an odd seed do producers race for a key.
    for (let seed = 1; seed < 24; seed += 2) await new Trial(seed, route).run()
  }
  await expect(runAll().finally(restore)).rejects.toThrow(violation)
})
