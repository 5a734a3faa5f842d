// Inspects and repairs a queue without taking its jobs: the counts, single jobs, and the jobs in `failed`.

import { isZooKeeperError } from '@tskeeper/client'
import { layouts } from '../client-internals.ts'
import { releaseLeaseOnDispose } from '../lock/lease.ts'
import { childPath, readNode } from '../nodes/directory.ts'
import { unlessAborted, type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import { readBacklog } from './backlog-cache.ts'
import { findEntry } from './cancel-jobs.ts'
import { compareEntries, type EntryName, isDelayed, jobIdOf } from './entry-name.ts'
import { EntryQueue, type Job } from './entry-queue.ts'
import { type Failure, failureReasonPath, readFailure, sweepFailureReasons } from './failure-reasons.ts'
import { type JobState, jobStateOf, type ListedJob, PAGE, readListedJob } from './job-listing.ts'
import type { TakenEntry } from './taken-entry.ts'

/** The jobs of a queue, by state. */
export interface JobCounts {
  /** Jobs that a consumer can take now. */
  readonly waiting: number
  /** Jobs that a consumer has claimed. */
  readonly running: number
  /** Jobs that are not due yet, including retries. */
  readonly delayed: number
  /** Jobs in the queue `failed`. */
  readonly failed: number
  /** How long the oldest waiting job has been due. Null if no job waits, or this client may not read it. */
  readonly oldestWaitingMs: number | null
}

/** A job in the queue `failed`. */
export interface FailedJob extends Failure {
  /** The id that the job has had since `put`. See `jobIdOf`. */
  readonly id: string
  readonly path: string
  readonly data: Uint8Array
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

export async function countJobs<T>(queue: EntryQueue<T>, signal: AbortSignal): Promise<JobCounts> {
  const { zk, path } = queue
  const [[backlog, claims], failed] = await Promise.all([
    queue.readListing(signal),
    readBacklog(zk, `${path}/${layouts.DEAD_LETTER_DIRECTORY}/${layouts.ENTRIES_DIRECTORY}`, signal),
  ])
  const [claimed, nowMs] = [new Set(claims), zk.runtime.clock.nowMs()]
  const open = [...backlog.all()].filter(({ name }) => !claimed.has(name))
  const waiting = open.filter((entry) => queue.dueMs(entry) <= nowMs)
  const counts = { waiting: waiting.length, running: backlog.size - open.length, delayed: open.length - waiting.length }
  const ageOf = async (entry: EntryName | undefined): Promise<number[]> => {
    if (entry === undefined) return []
    const stat = await retryAcrossSessions(zk, signal, () =>
      zk.exists(childPath(`${path}/${layouts.ENTRIES_DIRECTORY}`, entry.name)),
    ).catch((error: unknown) => (isZooKeeperError(error, 'NO_AUTH') ? null : Promise.reject(error)))
    // A consumer may have finished the job meanwhile.
    return stat === null ? [] : [Math.max(0, nowMs - Math.max(stat.ctime, queue.dueMs(entry)))]
  }
  // A job's name has either a sequence number or a due time, and the two cannot be compared. So stat the oldest job of each kind.
  const ages = await Promise.all([
    ageOf(least(waiting, (entry) => (entry.retryAtMs === 0 ? entry.sequence : Number.POSITIVE_INFINITY))),
    ageOf(least(waiting, (entry) => queue.dueMs(entry) || Number.POSITIVE_INFINITY)),
    ageOf(least(waiting.filter(isDelayed), (entry) => entry.retryAtMs)),
  ])
  return { ...counts, failed: failed.size, oldestWaitingMs: ages.flat().length === 0 ? null : Math.max(...ages.flat()) }
}

function least(entries: readonly EntryName[], valueOf: (entry: EntryName) => number): EntryName | undefined {
  return entries.reduce((best, entry) => (best === undefined || valueOf(entry) < valueOf(best) ? entry : best), entries[0])
}

/** Finds a job by its id, or by a path that it has had. */
export async function findJob<T>(
  queue: EntryQueue<T>,
  job: string,
  signal: AbortSignal,
): Promise<FoundJob<Job<T, Uint8Array>> | null> {
  const [{ zk, path }, failed] = [queue, new EntryQueue(...queue.failed)]
  const isFailedPath = job.startsWith(`${failed.path}/${layouts.ENTRIES_DIRECTORY}/`)
  const [own, dead] = isFailedPath ? [jobIdOf(job), job] : [job, job.startsWith('/') ? jobIdOf(job) : job]
  // A job that is requeued between the first two searches is in neither result, so both run twice.
  for (let misses = 0; misses < 2;) {
    const entry = await findEntry(queue, own, 'job', signal)
    if (entry !== null) {
      const claim = await retryAcrossSessions(zk, signal, () =>
        zk.exists(`${path}/${layouts.CLAIMS_DIRECTORY}/${entry.name}`),
      ).catch((error: unknown) => isZooKeeperError(error, 'NO_AUTH') || Promise.reject(error))
      const state = jobStateOf(claim !== null, queue.dueMs(entry), zk.runtime.clock.nowMs())
      const listed = await readListedJob(queue, state, entry, signal)
      if (listed !== null) return Object.assign(listed, { state })
      continue
    }
    const letter = await findEntry(failed, dead, 'job', signal)
    const [failure] = letter === null ? [] : await readJobs(queue, failed, [letter], signal)
    if (failure !== undefined) return { ...failure, state: 'failed' }
    misses += 1
  }
  return null
}

/** The oldest jobs of the queue `failed`. */
export function readOldestFailedJobs<T>(queue: EntryQueue<T>, options: WaitOptions | undefined): Promise<FailedJobOf<T>[]> {
  const failed = new EntryQueue(...queue.failed)
  return withRecipeTimeout(failed.zk, `reading ${failed.path}`, options, async (signal) =>
    readJobs(queue, failed, (await failedNames(failed, signal)).slice(0, FAILURES_MAX), signal),
  )
}

/** Yields only the jobs that are in `failed` at the start, so a loop that requeues them ends even if they fail again. */
export async function* allFailures<T>(queue: EntryQueue<T>, signal: AbortSignal | undefined): AsyncGenerator<FailedJobOf<T>> {
  const failed = new EntryQueue(...queue.failed)
  const step = <R>(task: (signal: AbortSignal) => Promise<R>): Promise<R> =>
    withRecipeTimeout(failed.zk, `reading ${failed.path}`, signal === undefined ? {} : { signal }, task)
  const names = await step((signal) => failedNames(failed, signal))
  for (let start = 0; start < names.length; start += PAGE) {
    yield* await step((signal) => readJobs(queue, failed, names.slice(start, start + PAGE), signal))
  }
}

async function failedNames({ zk, path }: EntryQueue, signal: AbortSignal): Promise<EntryName[]> {
  await unlessAborted(signal, sweepFailureReasons(zk, path))
  return [...(await readBacklog(zk, `${path}/${layouts.ENTRIES_DIRECTORY}`, signal)).all()].sort(compareEntries)
}

async function readJobs<T>(
  queue: EntryQueue<T>,
  failed: EntryQueue,
  names: readonly EntryName[],
  signal: AbortSignal,
): Promise<FailedJobOf<T>[]> {
  const jobs = await unlessAborted(signal, Promise.all(names.map((name) => readJob(failed, name))))
  return jobs.filter((job) => job !== null).map((job) => ({ ...job, decode: () => queue.decode(job.data) }))
}

async function readJob(failed: EntryQueue, name: EntryName): Promise<FailedJob | null> {
  const { zk } = failed
  const path = childPath(`${failed.path}/${layouts.ENTRIES_DIRECTORY}`, name.name)
  const node = await readNode(zk, path, null)
  if (node === null) return null
  const ending =
    (what: string, end: (entry: TakenEntry, signal: AbortSignal) => Promise<void>) =>
    (options?: WaitOptions): Promise<boolean> =>
      withRecipeTimeout(zk, `${what} ${path}`, options, async (signal) => {
        const entry = await failed.takeNamed(name, signal)
        if (entry === null) return false
        await using _ = releaseLeaseOnDispose(entry, signal)
        await end(entry, signal)
        return true
      })
  const failure = await readFailure(zk, failureReasonPath(failed.path, name), node.stat)
  return {
    id: jobIdOf(path),
    path,
    data: node.data,
    ...failure,
    requeue: ending('requeuing', (entry, signal) => entry.requeue({ signal })),
    discard: ending('discarding', (entry, signal) => entry.acknowledge({ signal })),
  }
}
