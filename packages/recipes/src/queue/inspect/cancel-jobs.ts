// Deletes jobs that no worker has claimed, or ends their delay. The transaction that deletes a job also creates and deletes its claim,
// so it fails if a worker has the job, and no worker can get it afterwards.

import {
  type Acl,
  isZooKeeperError,
  OPEN_ACL,
  retries,
  TransactionError,
  type TransactionOperation,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import * as layouts from '@tskeeper/protocol/layouts'
import { ensureDirectory, readNode } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl } from '../../nodes/existing-acl.ts'
import { type WaitOptions } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import { CANCELLED, replyWriteOf } from '../calls/reply.ts'
import { errorPathsOf, readLastError } from '../failure-reasons.ts'
import { withFreedQuota } from '../quota-reserve.ts'
import { findJobs, followJob, handleOf, type JobSelector, type QueueLocation } from './find-jobs.ts'

/** Options of `cancel`. */
export interface CancelOptions extends WaitOptions {
  /** Also ends a running job: its `signal` aborts, it never starts again, and it no longer counts toward `runningMax`. */
  readonly running?: boolean
}

export interface JobLocation extends QueueLocation {
  readonly acl: readonly Acl[]
  /** What the last transaction found. A wrong guess costs a round trip. */
  hasClaimsDirectory: boolean
}

/** A job to delete, and the operations that go with that, such as the create of its successor. */
export interface Removal {
  readonly name: string
  readonly version?: number
  readonly more: readonly TransactionOperation[]
  /** The size of the data and the ACLs in `more`. */
  readonly byteCount?: number
}

type Outcome = 'deleted' | 'claimed' | 'missing'

export async function cancelJobs(
  queue: JobLocation,
  selector: JobSelector,
  endsRunning: boolean,
  signal: AbortSignal,
): Promise<boolean> {
  if (selector === null) return false
  const handle = handleOf(queue, selector, 'cancel')
  // Try a path without reading the queue, because most jobs have not been renamed.
  const isOwnPath = handle.by === 'path' && handle.queue === queue.path
  const wanted = isOwnPath ? [handle.job] : await findJobs(queue, handle, signal)
  // Track the jobs by their names, so that a later job with the same key is not cancelled.
  const findAgain = async (): Promise<layouts.JobName[]> => {
    const found = await Promise.all(wanted.map((job) => followJob(queue, job, signal)))
    return found.filter((job) => job !== null)
  }
  return await WriteOutcomeTracker.reported(queue.paths.entries, async (changes) => {
    let jobs = wanted
    for (;;) {
      const outcomes: Outcome[] = []
      for (const job of jobs) outcomes.push(await cancelOne(queue, job, endsRunning, changes, signal))
      // If the delete's reply was lost, the job counts as cancelled.
      if (!outcomes.includes('missing')) return changes.count > 0 && !outcomes.includes('claimed')
      // A missing job may have been renamed.
      jobs = await findAgain()
    }
  })
}

/** The same transaction deletes the job's reason or last error, and answers its caller, as far as the servers allow that. */
async function cancelOne(
  queue: JobLocation,
  job: layouts.JobName,
  endsRunning: boolean,
  changes: WriteOutcomeTracker,
  signal: AbortSignal,
): Promise<Outcome> {
  const remove = async (more: readonly TransactionOperation[]): Promise<Outcome> => {
    const removal = { name: job.name, more }
    // The claim's delete comes first, because it needs no quota.
    if (endsRunning && (await deleteWithClaim(queue, removal, changes, signal))) return 'deleted'
    const outcome = await removeUnclaimed(queue, [removal], changes, signal)
    return endsRunning && outcome === 'claimed' ? 'missing' : outcome
  }
  // A retry need not have stored an error, and a read costs the servers less than a transaction that fails.
  const lacksLastError = job.attempts > 0 && (await readLastError(queue.zk, queue.paths, job, signal)) === null
  const errorPaths = errorPathsOf(queue.paths, lacksLastError ? { ...job, attempts: 0 } : job)
  let more: TransactionOperation[] = errorPaths.map((path) => ({ type: 'delete', path }))
  const reply = replyWriteOf(queue.paths, job, CANCELLED)
  if (reply !== null) more.push(reply)
  for (;;) {
    try {
      return await remove(more)
    } catch (error) {
      const rest = more.filter(({ path }) => !(error instanceof TransactionError) || path !== error.path)
      if (rest.length === more.length) throw error
      more = rest
    }
  }
}

/** Makes a delayed job due. `dueMsOf` tells when a job is due in this kind of queue. */
export async function endDelay(
  queue: JobLocation,
  selector: JobSelector,
  dueMsOf: (job: layouts.JobName) => number,
  signal: AbortSignal,
): Promise<boolean> {
  if (selector === null) return false
  const handle = handleOf(queue, selector, 'runNow')
  return await WriteOutcomeTracker.reported(queue.paths.entries, async (changes) => {
    for (;;) {
      const jobs = await findJobs(queue, handle, signal)
      const nowMs = Math.floor(queue.zk.runtime.clock.nowMs())
      const job = jobs.find((each) => dueMsOf(each) > nowMs)
      if (job === undefined) return false
      // In a delay queue, the rank is a due time, too.
      const hasFutureRank = dueMsOf({ ...job, retryAtMs: 0 }) > nowMs
      const firstName = hasFutureRank ? layouts.withRank(job.firstName, nowMs) : job.firstName
      const successor = await copyOf(queue, job, firstName, signal)
      const outcome =
        successor === null ? 'missing' : await removeUnclaimed(queue, [{ name: job.name, more: [successor] }], changes, signal)
      // Do not search again after a lost reply: the job may have had its attempt since, and must keep its new delay.
      if (outcome !== 'missing' || changes.count > 0) return changes.count > 0
    }
  })
}

/**
 * The operation that creates a job again, with its data, ACL and attempts. Null if the job is gone. The new name has no due time, with
 * which a retry would wait behind the backlog.
 */
async function copyOf(
  queue: JobLocation,
  job: layouts.JobName,
  firstName: string,
  signal: AbortSignal,
): Promise<TransactionOperation | null> {
  const zk = queue.zk
  const path = queue.paths.job(job.name)
  const [node, own] = await Promise.all([
    readNode(zk, path, signal),
    retryAcrossSessions(zk, signal, () => lastingAcl(zk, path)).catch((error: unknown) =>
      isZooKeeperError(error, 'NO_NODE') ? null : Promise.reject(error),
    ),
  ])
  if (node === null || own === null) return null
  if (hasHiddenPasswords(own) && queue.acl === OPEN_ACL) {
    const message = `the ACL of ${path} cannot be copied without the permission admin: give the queue the option acl`
    throw new ZooKeeperError('NO_AUTH', message, { path })
  }
  const attempts = job.attempts + Math.max(0, layouts.claimCountOf(node.stat))
  const name = layouts.retryName({ firstName, attempts: 0, retryAtMs: 0 }, attempts, 0)
  return {
    type: 'create',
    path: queue.paths.job(name),
    data: node.isNull ? null : node.data,
    acl: hasHiddenPasswords(own) ? queue.acl : own,
  }
}

/** Deletes a job and its claim together, so that no worker can take it in between. Returns false if either is missing. */
async function deleteWithClaim(
  { zk, paths }: JobLocation,
  { name, more }: Removal,
  changes: WriteOutcomeTracker,
  signal: AbortSignal,
): Promise<boolean> {
  const deletions = [paths.claim(name), paths.job(name)].map((path) => ({ type: 'delete', path }) as const)
  try {
    await retryAcrossSessions(zk, signal, () => changes.track(zk.multi([...deletions, ...more], { retry: retries.none, signal })))
    return true
  } catch (error) {
    const isMissing = error instanceof TransactionError && error.code === 'NO_NODE' && error.failedIndex < deletions.length
    if (!isMissing) throw error
    return false
  }
}

/** Deletes jobs in one transaction, unless one of them is claimed or missing. */
export async function removeUnclaimed(
  queue: JobLocation,
  removals: readonly Removal[],
  changes: WriteOutcomeTracker,
  signal: AbortSignal,
): Promise<Outcome> {
  const { zk, path, acl } = queue
  const { claims } = queue.paths
  const within = (node: string, inner: readonly TransactionOperation[] = []): TransactionOperation[] => [
    { type: 'create', path: node, acl },
    ...inner,
    { type: 'delete', path: node },
  ]
  // Create and delete one claim node twice. Otherwise idle workers would mistake a cancel plus a put for a finished job: see
  // `JobProbe`.
  const claiming = [...removals, ...removals.slice(0, 1)].flatMap(({ name }) => within(`${claims}/${name}`))
  const rest = removals.flatMap(({ more }) => more)
  for (;;) {
    const operations: TransactionOperation[] = [
      ...removals.map(({ name, version = -1 }) => ({ type: 'delete', path: queue.paths.job(name), version }) as const),
      // A missing directory exists only during the transaction, so it needs no quota of its own, and its ACL does not matter.
      ...(queue.hasClaimsDirectory ? claiming : within(claims)),
      ...rest,
    ]
    const commit = (): Promise<unknown> =>
      changes.track(expectingErrors(() => zk.multi(operations, { retry: retries.none, signal })))
    try {
      const action = rest.some(({ type }) => type === 'create') ? 'move a job' : 'cancel a job'
      await withFreedQuota(zk, path, action, { signal }, () => retryAcrossSessions(zk, signal, commit))
      return 'deleted'
    } catch (error) {
      if (!(error instanceof TransactionError)) throw error
      const isAtDirectory: boolean = operations[error.failedIndex]?.path === claims
      if (error.code === 'NO_NODE' && error.failedIndex < removals.length) return 'missing'
      if (error.code === 'NODE_EXISTS' && !isAtDirectory) return 'claimed'
      if (error.failedIndex >= operations.length - rest.length) throw error
      // A client that may not delete the directory leaves it behind.
      if (error.code === 'NO_AUTH' && isAtDirectory) await ensureDirectory(zk, claims, acl, signal)
      else if (error.code !== 'NO_NODE' && error.code !== 'NODE_EXISTS') throw error
      queue.hasClaimsDirectory = isAtDirectory
    }
  }
}
