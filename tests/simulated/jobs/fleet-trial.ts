// Workers at a distance from simulated servers, and the rate at which they start jobs. It also runs outside the test runner.

import type { QueueLimits } from '@tskeeper/recipes'
import type { Route } from './job-cluster.ts'
import { type FleetOptions, sleep, WorkerFleet } from './worker-fleet.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
export const ROUND_TRIP_MS = 20

/** Workers at a distance from the servers, and the jobs that they have started. A job is its number. */
export class Trial {
  readonly fleet: WorkerFleet
  readonly starts: { readonly job: number; readonly atMs: number; readonly token: bigint }[] = []
  private jobCount = 0

  private constructor(fleet: WorkerFleet) {
    this.fleet = fleet
  }

  static async start(options: FleetOptions = {}): Promise<Trial> {
    return new Trial(await WorkerFleet.start(SEED, options))
  }

  put(count: number, priority = 5): void {
    for (let index = 0; index < count; index++) this.fleet.put(String(this.jobCount++), { priority })
  }

  addWorkers(count: number, jobMs: number, options: { concurrency?: number; attemptsMax?: number } = {}): void {
    const { fleet } = this
    for (let index = 0; index < count; index++) {
      const { machine } = fleet.addWorker((job, { fencingToken }) => {
        this.starts.push({ job: Number(job), atMs: fleet.nowMs, token: fencingToken })
        return sleep(machine, jobMs)
      }, options)
      fleet.site.distance(machine, ROUND_TRIP_MS)
    }
  }

  /** The jobs that start in each of the next seconds, on average. */
  async startsInASecond(seconds = 1): Promise<number> {
    const before = this.starts.length
    await this.fleet.site.pass(1_000 * seconds)
    return (this.starts.length - before) / seconds
  }

  /** The most later jobs that have started before any job, including one that still waits. */
  get overtakingsMax(): number {
    const started = new Set<number>()
    let first = 0
    let max = 0
    for (const { job } of this.starts) {
      for (started.add(job); started.has(first);) first += 1
      max = Math.max(max, started.size - first)
    }
    return max
  }

  /** How long a job takes to start from now on. */
  async untilStarted(job: number): Promise<number> {
    const beganMs = this.fleet.nowMs
    const start = () => this.starts.find((each) => each.job === job)
    await this.fleet.until(() => start() !== undefined, 20_000, `job ${job} does not start`)
    return (start()?.atMs ?? 0) - beganMs
  }
}

/** The jobs that workers with one slot each start in a second of virtual time. */
export async function rateOf(
  route: Route,
  workerCount: number,
  jobMs: number,
  limits: Partial<QueueLimits> = {},
): Promise<number> {
  const trial = await Trial.start({ route })
  trial.fleet.setLimits(limits)
  const takesTurns = route === 'fallback' && (workerCount === 1 || Object.keys(limits).length > 0)
  // Turns are slow, so they need longer for an even rate.
  const seconds = takesTurns ? 10 : 0.5
  trial.put(takesTurns ? 500 : 30 * workerCount)
  await trial.fleet.site.pass(1_000)
  trial.addWorkers(workerCount, jobMs)
  await trial.fleet.site.pass(1_000 * seconds)
  return await trial.startsInASecond(seconds)
}

/** The jobs of 20 ms that 30 workers with one slot each start in a second on the fallback, 20 ms away from the servers. */
export function fallbackFleetRate(): Promise<number> {
  return rateOf('fallback', 30, 20)
}
