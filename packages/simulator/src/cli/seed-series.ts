// Runs many seeds, in one process or in several. Each process gets a small batch of seeds at a time, so that no processor is
// idle.

import { type ChildProcess, fork } from 'node:child_process'
import { simulate } from '../run/simulation.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { summaryOf } from './summary.ts'

/** The number of seeds in a batch: about a second of work. */
const ROW_LENGTH = 20

/** The results of some seeds, as one process sends them to another. */
export interface RowOutcome {
  readonly from: number
  /** The number of seeds that were run: all of them, or those up to the first failure. */
  readonly done: number
  readonly commits: number
  readonly epochs: number
  readonly virtualMs: number
  /** See `CallCounts`. */
  readonly interrupted: number
  readonly unknown: number
  /** The first run that failed; null for none. */
  readonly failed: { readonly seed: number; readonly summary: string } | null
}

/** Runs some seeds in this process. */
export async function runRow(from: number, count: number, scenarioOf: (seed: number) => Scenario): Promise<RowOutcome> {
  const sum = emptyRow(from)
  for (let seed = from; seed < from + count && sum.failed === null; seed++) {
    const outcome = await simulate(scenarioOf(seed))
    const { committedCount: commits, epochCount: epochs, virtualMs, calls } = outcome
    const failed = outcome.failure === null ? null : { seed, summary: summaryOf(outcome) }
    add(sum, { from: seed, done: 1, commits, epochs, virtualMs, ...calls, failed })
  }
  return sum
}

function emptyRow(from: number): RowOutcome {
  return { from, done: 0, commits: 0, epochs: 0, virtualMs: 0, interrupted: 0, unknown: 0, failed: null }
}

/** Runs seeds in this process or in another one. */
type Runner = (from: number, count: number) => Promise<RowOutcome>

export interface SeriesOptions {
  readonly from: number
  readonly count: number
  /** Called before each group of seeds; false ends the series. */
  readonly mayGoOn: () => boolean
  readonly onProgress: (done: number, upTo: number) => void
  readonly scenarioOf: (seed: number) => Scenario
  /** The number of parallel processes; 1 uses this process. */
  readonly jobs: number
  /** The arguments for starting another process. */
  readonly program: { readonly path: string; readonly arguments: readonly string[] }
}

/** Runs all seeds, or up to a failure. If several fail at the same time, it reports the first one. */
export async function runSeries(options: SeriesOptions): Promise<RowOutcome> {
  const { from, scenarioOf, jobs } = options
  const children: ChildProcess[] = []
  const runners: Runner[] = []
  if (jobs <= 1) runners.push((first, length) => runRow(first, length, scenarioOf))
  else for (let i = 0; i < jobs; i++) runners.push(runnerOf(startChild(options, children)))
  const sum = emptyRow(from)
  let next = from
  const work = async (run: Runner): Promise<void> => {
    while (next < from + options.count && sum.failed === null && options.mayGoOn()) {
      const first = next
      next = Math.min(first + ROW_LENGTH, from + options.count)
      add(sum, await run(first, next - first))
      options.onProgress(sum.done, next - 1)
    }
  }
  try {
    await Promise.all(runners.map(work))
  } finally {
    for (const child of children) child.disconnect()
  }
  return sum
}

function add(sum: { -readonly [K in keyof RowOutcome]: RowOutcome[K] }, row: RowOutcome): void {
  sum.done += row.done
  sum.commits += row.commits
  sum.epochs += row.epochs
  sum.virtualMs += row.virtualMs
  sum.interrupted += row.interrupted
  sum.unknown += row.unknown
  if (row.failed !== null && (sum.failed === null || row.failed.seed < sum.failed.seed)) sum.failed = row.failed
}

function startChild({ program }: SeriesOptions, children: ChildProcess[]): ChildProcess {
  const child = fork(program.path, [...program.arguments])
  children.push(child)
  return child
}

function runnerOf(child: ChildProcess): Runner {
  return (from, count) =>
    new Promise((resolve, reject) => {
      const ended = (code: number | null): void =>
        reject(new Error(`the worker process for the seeds starting at ${from} exited with code ${code}`))
      child.once('exit', ended)
      child.once('message', (message) => {
        child.off('exit', ended)
        resolve(message as RowOutcome)
      })
      child.send({ from, count })
    })
}

/** Runs seeds for the parent process until the parent exits. */
export function serveSeries(scenarioOf: (seed: number) => Scenario): void {
  process.on('message', (message) => {
    const { from, count } = message as { readonly from: number; readonly count: number }
    void runRow(from, count, scenarioOf).then((row) => process.send?.(row))
  })
}
