// Runs many seeds, in small batches.

import { simulate } from '../run/simulation.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { formatRunSummary } from './run-summary.ts'
import { serveWorkerTasks, type WorkerOptions, type WorkerTaskRunner, withWorkers } from './workers.ts'

/** The number of seeds in a batch: about a second of work. */
const SEEDS_PER_BATCH = 20

/** The results of a batch of seeds, which a worker process sends to its parent. */
export interface SeedBatchOutcome {
  readonly from: number
  /** The number of seeds that were run: all of them, or those up to the first failure. */
  readonly done: number
  readonly commits: number
  readonly epochs: number
  readonly virtualMs: number
  /** The number of calls that were pending when a connection was lost. See `InterruptedCallCounts`. */
  readonly interrupted: number
  readonly unknown: number
  /** The first run that failed; null for none. */
  readonly failed: { readonly seed: number; readonly summary: string } | null
}

/** Runs some seeds in this process. */
export async function runSeedBatch(
  from: number,
  count: number,
  scenarioOf: (seed: number) => Scenario,
): Promise<SeedBatchOutcome> {
  const sum = emptyRow(from)
  for (let seed = from; seed < from + count && sum.failed === null; seed++) {
    const outcome = await simulate(scenarioOf(seed))
    const { committedCount: commits, epochCount: epochs, virtualMs, calls } = outcome
    const failed = outcome.failure === null ? null : { seed, summary: formatRunSummary(outcome) }
    add(sum, { from: seed, done: 1, commits, epochs, virtualMs, ...calls, failed })
  }
  return sum
}

function emptyRow(from: number): SeedBatchOutcome {
  return { from, done: 0, commits: 0, epochs: 0, virtualMs: 0, interrupted: 0, unknown: 0, failed: null }
}

interface Batch {
  readonly from: number
  readonly count: number
}

export interface SeedSeriesOptions extends WorkerOptions {
  readonly from: number
  readonly count: number
  /** Called before each group of seeds; false ends the series. */
  readonly mayGoOn: () => boolean
  readonly onProgress: (done: number, upTo: number) => void
  readonly scenarioOf: (seed: number) => Scenario
}

/** Runs all seeds, or up to a failure. If several fail at the same time, it reports the first one. */
export async function runSeedSeries(options: SeedSeriesOptions): Promise<SeedBatchOutcome> {
  const { from, scenarioOf } = options
  const sum = emptyRow(from)
  let next = from
  const work = async (run: WorkerTaskRunner<Batch, SeedBatchOutcome>): Promise<void> => {
    while (next < from + options.count && sum.failed === null && options.mayGoOn()) {
      const first = next
      next = Math.min(first + SEEDS_PER_BATCH, from + options.count)
      add(sum, await run({ from: first, count: next - first }))
      options.onProgress(sum.done, next - 1)
    }
  }
  await withWorkers(options, (batch) => runSeedBatch(batch.from, batch.count, scenarioOf), work)
  return sum
}

function add(sum: { -readonly [K in keyof SeedBatchOutcome]: SeedBatchOutcome[K] }, row: SeedBatchOutcome): void {
  sum.done += row.done
  sum.commits += row.commits
  sum.epochs += row.epochs
  sum.virtualMs += row.virtualMs
  sum.interrupted += row.interrupted
  sum.unknown += row.unknown
  if (row.failed !== null && (sum.failed === null || row.failed.seed < sum.failed.seed)) sum.failed = row.failed
}

/** Runs seeds for the parent process until the parent exits. */
export function runSeedWorker(scenarioOf: (seed: number) => Scenario): void {
  serveWorkerTasks(({ from, count }: Batch) => runSeedBatch(from, count, scenarioOf))
}
