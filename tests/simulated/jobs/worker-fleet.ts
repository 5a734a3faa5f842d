// The workers of one queue in virtual time, and a check that they keep working.

import type { ZooKeeper } from '@tskeeper/client'
import {
  DelayQueue,
  FifoQueue,
  type JobContext,
  PriorityQueue,
  type ProcessOptions,
  type QueueLimits,
  textCodec,
} from '@tskeeper/recipes'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { type ClusterOptions, JobCluster } from './job-cluster.ts'

export const KINDS = { FifoQueue, PriorityQueue, DelayQueue }
export type Kind = keyof typeof KINDS

export const LONG_SESSION_MS = 8_000
const WAIT_MS_MAX = 2_000
const PATH = '/jobs'

export interface Worker {
  readonly machine: Machine
  readonly stop: AbortController
  /** Since when a slot has been free without interruption. Infinity while all are busy. */
  freeSinceMs: number
}

export type FleetOptions = ClusterOptions & { readonly kind?: Kind }

type Handler = (job: string, context: JobContext, machine: Machine) => unknown
type Options = ProcessOptions & { readonly attemptsMax?: number; readonly paths?: readonly string[] }

export function sleep(machine: Machine, delayMs: number): Promise<void> {
  return new Promise((resolve) => machine.after(delayMs, resolve))
}

export class WorkerFleet {
  readonly site: JobCluster
  readonly workers: Worker[] = []
  readonly done = new Set<string>()
  readonly cancelled = new Set<string>()
  private readonly paths = new Map<string, string | null>()
  private readonly kind: Kind
  private readonly office: Machine
  private readonly random
  private zk!: ZooKeeper

  private constructor(seed: number, { kind = 'FifoQueue', ...options }: FleetOptions) {
    this.site = new JobCluster(seed, { sessionMs: LONG_SESSION_MS, ...options })
    this.kind = kind
    this.random = this.site.world.forkRandom()
    this.office = this.site.addMachine()
    this.site.boot(this.office, (zk) => (this.zk = zk).connect())
  }

  static async start(seed: number, options: FleetOptions = {}): Promise<WorkerFleet> {
    const fleet = new WorkerFleet(seed, options)
    await fleet.until(() => fleet.zk.state === 'connected', 10_000, 'the servers have not started')
    return fleet
  }

  get nowMs(): number {
    return this.site.world.nowMs
  }

  upTo(limit: number): number {
    return this.random.next() * limit
  }

  oneOf<T>(...values: T[]): T {
    return values.at(this.upTo(values.length)) as T
  }

  put(job: string, { path = PATH, priority = 5, delayMs = 0, kind = this.kind } = {}): void {
    const options = { delayMs, ...(kind === 'PriorityQueue' && { priority }) }
    new KINDS[kind](this.zk, path, { codec: textCodec }).put(job, options as never).then(
      (entry) => this.paths.set(job, entry),
      (error) => this.site.world.fail(error),
    )
  }

  /** Keeps the queue's directory, as an operator may. Without it, idle workers only wait for its creation. */
  keepQueue(): void {
    this.zk.create(`${PATH}/entries`, '', { withParents: true }).catch((error) => this.site.world.fail(error))
  }

  setLimits(limits: Partial<QueueLimits>): void {
    new FifoQueue(this.zk, PATH).setLimits(limits).catch((error) => this.site.world.fail(error))
  }

  cancel(job: string): void {
    new FifoQueue(this.zk, PATH).cancel(this.paths.get(job) ?? null).then(
      (isCancelled) => isCancelled && this.cancelled.add(job),
      (error) => this.site.world.fail(error),
    )
  }

  addWorker(handler: Handler, { attemptsMax = Number.POSITIVE_INFINITY, paths = [PATH], ...options }: Options = {}): Worker {
    const worker = { machine: this.site.addMachine(), stop: new AbortController(), freeSinceMs: this.nowMs }
    let runningCount = 0
    const work = async (job: string, context: JobContext): Promise<void> => {
      if (this.cancelled.has(job)) this.site.world.fail(new Error(`${job} starts after its cancel`))
      if (++runningCount === (options.concurrency ?? 1)) worker.freeSinceMs = Number.POSITIVE_INFINITY
      try {
        await handler(job, context, worker.machine)
        if (!context.signal.aborted) this.done.add(job)
      } finally {
        runningCount -= 1
        worker.freeSinceMs = Math.min(worker.freeSinceMs, this.nowMs)
      }
    }
    this.site.boot(worker.machine, async (zk) => {
      const queues = paths.map((path) => new KINDS[this.kind](zk, path, { codec: textCodec, attemptsMax }))
      await Promise.all(queues.map((queue) => queue.process(work, { ...options, signal: worker.stop.signal })))
      await zk.close()
    })
    this.workers.push(worker)
    return worker
  }

  /** From now on, fails the run if a due and unclaimed job waits too long while a healthy worker has a free slot. */
  checkWaits(excusedJobs: readonly string[] = []): void {
    const list = (name: string) => this.zk.children(`${PATH}/${name}`).catch((): string[] => [])
    const check = async (): Promise<void> => {
      for (let since = new Map<string, number>(); ; await sleep(this.office, 100)) {
        const [entries, claims] = await Promise.all([list('entries'), list('taken')])
        const isDue = (name: string) => (name.match(/\d{13,}/g) ?? []).every((time) => Number(time) <= this.office.wallMs())
        const waiting = entries.filter(
          (name) => isDue(name) && !claims.includes(name) && !excusedJobs.some((job) => this.paths.get(job)?.endsWith(name)),
        )
        since = new Map(waiting.map((name) => [name, since.get(name) ?? this.nowMs]))
        const healthy = this.workers.filter(({ machine, stop }) => machine.isUp && !machine.isHeldUp && !stop.signal.aborted)
        const sinceMs = Math.max(Math.min(...since.values()), Math.min(...healthy.map(({ freeSinceMs }) => freeSinceMs)))
        if (this.nowMs - sinceMs > WAIT_MS_MAX) throw new Error(`a job has waited beside a free slot since ${sinceMs} ms`)
      }
    }
    check().catch((error) => this.site.world.fail(error))
  }

  async until(isReached: () => boolean, limitMs: number, violation: string): Promise<void> {
    for (const endMs = this.nowMs + limitMs; !isReached(); await this.site.pass(20)) {
      if (this.nowMs > endMs) throw new Error(violation)
    }
  }
}
