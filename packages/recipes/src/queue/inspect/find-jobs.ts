// Finds the present names of a job, given its id, its key, or a path that it has had.

import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { unlessAborted } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { JobWriter } from '../put/job-writer.ts'
import type { QueueExtension } from '../queue-extension.ts'
import type { QueuePaths } from '../queue-paths.ts'

/** Selects a job by its id, in either case, by a path that it has had, or by its deduplication key. Null selects none. */
export type JobSelector = string | null | { readonly deduplicationKey: string }

export interface QueueLocation {
  readonly zk: ZooKeeper
  readonly path: string
  readonly paths: QueuePaths
  readonly extension: QueueExtension
}

/** Throws if the selector can name no job of the queue. `call` names the method in that error. */
export function handleOf(queue: QueueLocation, selector: NonNullable<JobSelector>, call: string): queues.JobHandle {
  const handle = queues.parseJobHandle(queue.path, selector)
  if (handle !== null) return handle
  const forms = `a job's id, or the path that put has returned, below ${queue.paths.entries}, or { deduplicationKey }`
  throw new ZooKeeperError('BAD_ARGUMENTS', `${call} needs ${forms}, and got ${JSON.stringify(selector)}`)
}

/** A requeued job can share its key with a newer one, so a key may give several jobs. Throws if several copies have an id. */
export async function findJobs(queue: QueueLocation, handle: queues.JobHandle, signal: AbortSignal): Promise<layouts.JobName[]> {
  const jobs = await findCopies(queue, handle, 'key', signal)
  if (handle.by !== 'key') refuseCopies(queue, jobs)
  return jobs
}

/** Searches a queue of failed jobs, where a key names the job that failed last. Gives all copies with an id, in the queue's order. */
export function findFailedJobs(failed: QueueLocation, handle: queues.JobHandle, signal: AbortSignal): Promise<layouts.JobName[]> {
  return findCopies(failed, handle, 'last key', signal)
}

/** Throws if `jobs`, which have the same id, are more than one. */
export function refuseCopies(queue: QueueLocation, jobs: readonly layouts.JobName[]): void {
  const [first, second] = jobs
  if (first === undefined || second === undefined) return
  const problem = `several copies of a job have the id ${layouts.jobIdOf(first.name)}, so name one by its path:`
  const paths = jobs.map(({ name }) => queue.paths.job(name))
  throw new ZooKeeperError('BAD_ARGUMENTS', `${problem} ${paths.join(', ')}`)
}

/** Follows a job through its retries, and through `endDelay`, which can change its rank. */
export async function followJob(
  queue: QueueLocation,
  { name, firstName }: layouts.JobName,
  signal: AbortSignal | null,
): Promise<layouts.JobName | null> {
  const jobs = await lookUp(queue, 'id', layouts.jobIdOf(name), signal)
  const isSame = (other: layouts.JobName): boolean => layouts.withRank(other.firstName, 0) === layouts.withRank(firstName, 0)
  return jobs.find((other) => other.name === name) ?? jobs.find(isSame) ?? null
}

async function findCopies(
  queue: QueueLocation,
  handle: queues.JobHandle,
  byKey: 'key' | 'last key',
  signal: AbortSignal,
): Promise<layouts.JobName[]> {
  if (handle.by === 'key') {
    const key = layouts.keyPrefix(handle.key)
    await unlessAborted(signal, JobWriter.of(queue.zk, queue.path).settled(key))
    return await lookUp(queue, byKey, key, signal)
  }
  if (handle.by === 'path' && handle.queue === queue.path) {
    const job = await followJob(queue, handle.job, signal)
    return job === null ? [] : [job]
  }
  // A path from before a failure or a requeue stands for its id.
  const id = handle.by === 'id' ? handle.id : layouts.jobIdOf(handle.job.name)
  const jobs = await lookUp(queue, 'id', id, signal)
  // The id of one of kazoo's jobs is its whole name.
  return jobs.filter(({ name }) => layouts.jobIdOf(name) === id).sort(layouts.compareJobs)
}

/** The jobs with an id or a key, as new as the call. */
async function lookUp(
  queue: QueueLocation,
  by: queues.JobQuery<'find'>['by'],
  text: string,
  signal: AbortSignal | null,
): Promise<layouts.JobName[]> {
  await retryAcrossSessions(queue.zk, signal, () => queue.zk.sync(queue.paths.entries))
  const [names = []] = await queue.extension.ask({ kind: 'find', by, texts: [text] }, signal)
  return names.flatMap((name) => layouts.parseJobName(name) ?? [])
}
