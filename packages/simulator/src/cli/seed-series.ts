// Runs many seeds, and goes on after failures. The seeds always run in worker processes, so that one that crashes ends only its worker.

import { setImmediate } from 'node:timers/promises'
import { asError } from '@tskeeper/protocol/basics'
import { describeKnownCause, FailureGroups, failureKindOf, type SeedFailure } from './failure-groups.ts'
import { serveWorkerTasks, WorkerProcess, type WorkerProgram } from './workers.ts'

/** Time between two progress lines, in milliseconds. */
const PROGRESS_INTERVAL_MS = 10_000

/** Figures of a run, such as its commits, which a series sums up by name. */
export type SeedCounts = Readonly<Record<string, number>>

export interface SeedOutcome {
  readonly failure: SeedFailure | null
  readonly counts: SeedCounts
}

interface SeedTask {
  readonly seed: number
}

interface SeedReply extends SeedOutcome {
  /** The run did not end normally. It may have left patched methods behind, so its process must not run another seed. */
  readonly hasCrashed?: true
}

export interface SeedSeriesOptions {
  readonly from: number
  readonly count: number
  /** No seed starts after this time. */
  readonly limitMs: number
  /** The number of worker processes. */
  readonly jobs: number
  /** A program that calls `serveSeeds`. */
  readonly program: WorkerProgram
  /** What a seed stands for, in the plural. */
  readonly noun: string
  /** The command that repeats a seed. */
  readonly commandOf: (seed: number) => string
  /** More figures for the last line. */
  readonly describe?: (sums: SeedCounts) => string
  /** Whether a failure ends the series. By default none does. */
  readonly endsAt?: (failure: SeedFailure, seed: number) => boolean
  readonly print?: (text: string) => void
}

/** Prints each failure, and then a summary. Returns whether all seeds passed, except for excused failures. */
export async function runSeedSeries(options: SeedSeriesOptions): Promise<boolean> {
  const { from, count, limitMs, noun, print = console.log } = options
  const failures = new FailureGroups(options.commandOf, print)
  const excused = new FailureGroups(options.commandOf, print)
  const sums: Record<string, number> = {}
  const beganMs = performance.now()
  let next = from
  let end = from + count
  let done = 0
  let reportedMs = beganMs
  const rate = (): string => `${((done / (performance.now() - beganMs)) * 1000).toFixed(1)} runs/s`

  const work = async (worker: WorkerProcess<SeedTask, SeedReply>): Promise<void> => {
    while (next < end && performance.now() - beganMs < limitMs) {
      const seed = next++
      const { failure, counts, hasCrashed } = await worker.run({ seed }).catch((error: unknown) => exitReply(seed, error))
      if (hasCrashed) worker.stop()
      done++
      for (const [name, value] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + value
      if (failure !== null) {
        const groups = failure.known ? excused : failures
        groups.add(seed, withKnownCause(failure))
        if (options.endsAt?.(failure, seed) === true) end = next
      }
      if (performance.now() - reportedMs < PROGRESS_INTERVAL_MS) continue
      reportedMs = performance.now()
      print(`${done} ${noun}, up to ${next - 1}, ${failures.count} failed, ${rate()}`)
    }
    worker.stop()
  }
  await Promise.all(Array.from({ length: options.jobs }, () => work(new WorkerProcess(options.program))))

  const series = `${done} ${noun} from seed ${from} on`
  const figures = options.describe === undefined ? '' : `; ${options.describe(sums)}`
  const verdict = failures.count === 0 ? `${series} passed` : `${failures.count} of ${series} FAILED`
  print(`${verdict}${excused.count === 0 ? '' : `, apart from ${excused.count} with known causes`} (${rate()})${figures}`)
  excused.printSummary()
  failures.printSummary()
  return failures.count === 0
}

/** Groups a known failure by its cause. */
function withKnownCause(failure: SeedFailure): SeedFailure {
  if (!failure.known) return failure
  const kind = describeKnownCause(failure.known)
  return { kind, report: `${kind}\n  ${failure.report}` }
}

/** Runs seeds for the series of the parent process. */
export function serveSeeds(run: (seed: number) => SeedOutcome | Promise<SeedOutcome>): void {
  let onUncaught: (error: unknown) => void
  // Node raises an unhandled rejection as an uncaught exception, too.
  process.on('uncaughtException', (error) => onUncaught(error))
  const runToEnd = async (seed: number): Promise<SeedOutcome> => {
    const outcome = await run(seed)
    // Node reports unhandled rejections after the pending microtasks. They must count for this seed, and not for the next.
    await setImmediate()
    return outcome
  }
  serveWorkerTasks(({ seed }: SeedTask) =>
    new Promise<SeedReply>((resolve, reject) => {
      onUncaught = reject
      runToEnd(seed).then(resolve, reject)
    }).catch((error: unknown) => ({ failure: seedFailureOf(seed, asError(error)), counts: {}, hasCrashed: true })),
  )
}

export function seedFailureOf(seed: number, error: Error | null): SeedFailure | null {
  return error && { kind: failureKindOf(error), report: `seed ${seed} FAILS: ${error.stack ?? error.message}` }
}

function exitReply(seed: number, error: unknown): SeedReply {
  return { failure: { kind: 'the worker process exited', report: `seed ${seed} FAILS: ${asError(error).message}` }, counts: {} }
}
