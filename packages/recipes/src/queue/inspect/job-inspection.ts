// Inspects and repairs a queue without taking its jobs: the counts, single jobs, and the jobs in `failed`.

import * as layouts from '@tskeeper/protocol/layouts'
import { releaseLeaseOnDispose } from '../../lock/lease.ts'
import { readNode } from '../../nodes/directory.ts'
import { unlessAborted, type WaitOptions, withRecipeTimeout } from '../../session/cancellation.ts'
import { type Failure, failureReasonPath, readFailure, sweepFailureReasons } from '../failure-reasons.ts'
import { type Job, JobQueue } from '../job-queue.ts'
import { QueueExtension } from '../queue-extension.ts'
import type { TakenEntry } from '../take/taken-entry.ts'
import { findFailedJobs, findJobs, handleOf, type JobSelector, refuseCopies } from './find-jobs.ts'
import { type JobState, jobStateOf, type ListedJob, pagesOf, readListedJobs, type Steps, statOf, stepsOf } from './job-listing.ts'

/** The jobs of a queue, by state. */
export interface JobCounts {
  /** Jobs that are due and have no claim, including those that wait for their group. */
  readonly waiting: number
  /** Jobs that a worker has claimed. */
  readonly running: number
  /** Jobs that are not due yet, including retries. */
  readonly delayed: number
  /** Jobs in the queue `failed`. */
  readonly failed: number
  /** How long the oldest waiting job has been due. Null if no job waits, or this client may not read it. */
  readonly oldestWaitingMs: number | null
  /**
   * The age of the oldest unfinished job, from its `firstDueMs`. It also grows for a job that hangs, or is always retried or given back, so
   * it reveals a stuck queue. 0 if no job has been due, or this client may not read it.
   */
  readonly oldestAgeMs: number
}

/** A job in the queue `failed`. */
export interface FailedJob extends Failure {
  /** The id that the job has had since `put`. See `jobIdOf`. */
  readonly id: string
  readonly path: string
  readonly data: Uint8Array
  /** The option `group` of its put, or null. A failed job no longer holds that group back. */
  readonly group: string | null
  /** Puts the job back, as `TakenEntry.requeue` does. Returns false if another client has taken it meanwhile. */
  requeue(options?: WaitOptions): Promise<boolean>
  /** Deletes the job and its reason. Returns false if another client has taken it meanwhile. */
  discard(options?: WaitOptions): Promise<boolean>
}

/** A failed job of a queue whose jobs have the type `T`. */
export interface TypedFailedJob<T> extends FailedJob {
  /** Decodes `data` with the queue's codec, or returns it without one. Throws the codec's error, which may be why the job failed. */
  decode(): T
}

/** A job that `job` has found. `state` tells the two forms apart. */
export type FoundJob<T = Uint8Array> =
  (ListedJob<T> & { readonly state: JobState }) | (TypedFailedJob<T> & { readonly state: 'failed' })

type FailedJobOf<T> = TypedFailedJob<Job<T, Uint8Array>>

/** The most jobs that `failures` returns, because it reads their data. */
const FAILURES_MAX = 1_000

export async function countJobs<T>(queue: JobQueue<T>, signal: AbortSignal): Promise<JobCounts> {
  const { zk, paths } = queue
  const nowMs = zk.runtime.clock.nowMs()
  const [{ oldest, eldest, waiting, running, delayed }, failed] = await Promise.all([
    queue.extension.ask({ kind: 'count', nowMs, isRankTime: queue.isRankTime }, signal),
    new QueueExtension(queue.home.failed).ask({ kind: 'size' }, signal),
  ])
  const read = async (name: string): Promise<{ readonly job: layouts.JobName; readonly ctimeMs: number } | null> => {
    const job = layouts.parseJobName(name)
    const stat = await statOf(zk, paths.job(name), signal)
    // A worker may have finished the job meanwhile.
    return job === null || stat === null || stat === 'hidden' ? null : { job, ctimeMs: stat.ctime }
  }
  const candidates = (await Promise.all([...oldest, ...eldest].map(read))).filter((each) => each !== null)
  const ageOf = (times: number[]): number | null => (times.length === 0 ? null : Math.max(0, nowMs - Math.min(...times)))
  const waitingSince = candidates
    .filter(({ job }) => oldest.includes(job.name))
    .map(({ job, ctimeMs }) => Math.max(ctimeMs, queue.dueMs(job)))
  const dueSince = candidates.map(({ job, ctimeMs }) => layouts.firstDueMs(job, ctimeMs, queue.isRankTime))
  const oldestAgeMs = ageOf(dueSince.filter((timeMs) => timeMs <= nowMs || waiting + running > 0)) ?? 0
  return { waiting, running, delayed, failed, oldestWaitingMs: ageOf(waitingSince), oldestAgeMs }
}

/** Finds a job by its id, its key, or a path that it has had. */
export async function findJob<T>(
  queue: JobQueue<T>,
  selector: NonNullable<JobSelector>,
  signal: AbortSignal,
): Promise<FoundJob<Job<T, Uint8Array>> | null> {
  const { zk, paths } = queue
  const failed = new JobQueue(...queue.failed)
  const handle = handleOf(queue, selector, 'job')
  // A job that is requeued between the first two searches is in neither result, so both run twice.
  let misses = 0
  while (misses < 2) {
    const [job] = await findJobs(queue, handle, signal)
    if (job !== undefined) {
      const isClaimed = (await statOf(zk, paths.claim(job.name), signal)) !== null
      const state = jobStateOf(isClaimed, queue.dueMs(job), zk.runtime.clock.nowMs())
      const [listed] = await readListedJobs(queue, state, [job], signal)
      if (listed !== undefined) return Object.assign(listed, { state })
      continue
    }
    const names = await findFailedJobs(failed, handle, signal)
    refuseCopies(failed, names)
    const [failure] = await readJobs(queue, failed, names, signal)
    if (failure !== undefined) return { ...failure, state: 'failed' }
    misses += 1
  }
  return null
}

/** The oldest jobs of the queue `failed`. */
export function readOldestFailedJobs<T>(queue: JobQueue<T>, options: WaitOptions | undefined): Promise<FailedJobOf<T>[]> {
  const failed = new JobQueue(...queue.failed)
  return withRecipeTimeout(failed.zk, `reading ${failed.path}`, options, async (signal) => {
    const names = await Array.fromAsync(failedNames(failed, (task) => task(signal), FAILURES_MAX))
    return await readJobs(queue, failed, names.flat(), signal)
  })
}

/** Yields only the jobs that are in `failed` at the start, so a loop that requeues them ends even if they fail again. */
export async function* allFailures<T>(queue: JobQueue<T>, signal: AbortSignal | undefined): AsyncGenerator<FailedJobOf<T>> {
  const failed = new JobQueue(...queue.failed)
  const step = stepsOf(failed.zk, `reading ${failed.path}`, signal)
  for await (const names of failedNames(failed, step, Number.POSITIVE_INFINITY))
    yield* await step((signal) => readJobs(queue, failed, names, signal))
}

async function* failedNames(failed: JobQueue, step: Steps, countMax: number): AsyncGenerator<layouts.JobName[]> {
  await step((signal) => unlessAborted(signal, sweepFailureReasons(failed.zk, failed.path)))
  let left = countMax
  for await (const names of pagesOf(failed, 'all', null, step)) {
    yield names.slice(0, left)
    left -= names.length
    if (left <= 0) return
  }
}

async function readJobs<T>(
  queue: JobQueue<T>,
  failed: JobQueue,
  names: readonly layouts.JobName[],
  signal: AbortSignal,
): Promise<FailedJobOf<T>[]> {
  const jobs = await unlessAborted(signal, Promise.all(names.map((name) => readFailedJob(failed, name))))
  return jobs.filter((job) => job !== null).map((job) => ({ ...job, decode: () => queue.decode(job.data) }))
}

export async function readFailedJob(failed: JobQueue, name: layouts.JobName): Promise<FailedJob | null> {
  const { zk } = failed
  const path = failed.paths.job(name.name)
  const node = await readNode(zk, path, null)
  if (node === null) return null
  const ending =
    (what: string, end: (taken: TakenEntry, signal: AbortSignal) => Promise<void>) =>
    (options?: WaitOptions): Promise<boolean> =>
      withRecipeTimeout(zk, `${what} ${path}`, options, async (signal) => {
        const taken = await failed.takeNamed(name, signal)
        if (taken === null) return false
        await using _ = releaseLeaseOnDispose(taken, signal)
        await end(taken, signal)
        return true
      })
  const failure = await readFailure(zk, failureReasonPath(failed.path, name), node.stat)
  return {
    id: layouts.jobIdOf(path),
    path,
    data: node.data,
    group: layouts.groupOf(name),
    ...failure,
    requeue: ending('requeuing', (taken, signal) => taken.requeue({ signal })),
    discard: ending('discarding', (taken, signal) => taken.acknowledge({ signal })),
  }
}
