// Deletes jobs that no worker has claimed, or ends their delay. The transaction that deletes a job also creates and deletes its claim,
// so it fails if a worker has the job, and no worker can get it afterwards.

import {
  type Acl,
  isZooKeeperError,
  OPEN_ACL,
  retries,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { ensureDirectory, nodeNameOf, parentPathOf, readNode } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl } from '../../nodes/existing-acl.ts'
import { unlessAborted, type WaitOptions } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import { JobWriter } from '../put/job-writer.ts'
import type { QueueExtension } from '../queue-extension.ts'
import type { QueuePaths } from '../queue-paths.ts'
import { withFreedQuota } from '../quota-reserve.ts'

/** Selects jobs to cancel: one by its id or by the path that `put` returned, or all with a deduplication key. */
export type JobSelector = string | null | { readonly deduplicationKey: string }

/** Options of `cancel`. */
export interface CancelOptions extends WaitOptions {
  /** Also ends a running job: its `signal` aborts, it never starts again, and it no longer counts toward `runningMax`. */
  readonly running?: boolean
}

interface QueueLocation {
  readonly zk: ZooKeeper
  readonly path: string
  readonly paths: QueuePaths
  readonly extension: QueueExtension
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

export async function cancelJobs(
  queue: JobLocation,
  jobs: JobSelector,
  endsRunning: boolean,
  signal: AbortSignal,
): Promise<boolean> {
  if (jobs === null) return false
  const wanted = await selectEntries(queue, jobs, signal)
  // Track the jobs by their names, so that a later job with the same key is not cancelled.
  const findAgain = async (): Promise<layouts.JobName[]> =>
    (await Promise.all(wanted.map((entry) => presentEntry(queue, entry, signal)))).filter((entry) => entry !== null)
  return await WriteOutcomeTracker.reported(queue.paths.entries, async (changes) => {
    for (let entries = wanted; ; entries = await findAgain()) {
      const outcomes = []
      for (const { name } of entries) {
        // The claim's delete comes first, because it needs no quota.
        const isEnded = endsRunning && (await deleteWithClaim(queue, name, changes, signal))
        const outcome = isEnded ? 'deleted' : await removeUnclaimed(queue, [{ name, more: [] }], changes, signal)
        outcomes.push(endsRunning && outcome === 'claimed' ? 'missing' : outcome)
      }
      // Search again for a missing job, which may have been renamed. If the delete's reply was lost, count it as cancelled.
      if (!outcomes.includes('missing')) return changes.count > 0 && !outcomes.includes('claimed')
    }
  })
}

/** Makes a delayed job due. `dueMsOf` tells when a job is due in this kind of queue. */
export async function endDelay(
  queue: JobLocation,
  job: string | null,
  dueMsOf: (entry: layouts.JobName) => number,
  signal: AbortSignal,
): Promise<boolean> {
  if (job === null) return false
  return await WriteOutcomeTracker.reported(queue.paths.entries, async (changes) => {
    for (;;) {
      const entry = await findEntry(queue, job, 'runNow', signal)
      const nowMs = Math.floor(queue.zk.runtime.clock.nowMs())
      if (entry === null || dueMsOf(entry) <= nowMs) return false
      // In a delay queue, the rank is a due time, too.
      const firstName = dueMsOf({ ...entry, retryAtMs: 0 }) > nowMs ? layouts.withRank(entry.firstName, nowMs) : entry.firstName
      const successor = await copyOf(queue, entry, firstName, nowMs, signal)
      const outcome =
        successor === null ? 'missing' : await removeUnclaimed(queue, [{ name: entry.name, more: [successor] }], changes, signal)
      // Do not search again after a lost reply: the job may have had its attempt since, and must keep its new delay.
      if (outcome !== 'missing' || changes.count > 0) return changes.count > 0
    }
  })
}

/** The job that a job has now, given its id or any path that it has had in this queue. `call` names the method in errors. */
export async function findEntry(
  queue: QueueLocation,
  job: string,
  call: string,
  signal: AbortSignal,
): Promise<layouts.JobName | null> {
  const named = entryAt(queue, job, call)
  if (named !== null) return await presentEntry(queue, named, signal)
  // The id of one of kazoo's jobs is its whole name.
  const entries = (await lookUp(queue, 'id', job, signal)).filter(({ name }) => layouts.jobIdOf(name) === job)
  if (entries.length <= 1) return entries[0] ?? null
  const paths = entries.map(({ name }) => queue.paths.job(name)).sort()
  throw new ZooKeeperError(
    'BAD_ARGUMENTS',
    `several copies of a job have the id ${job}, so name one by its path: ${paths.join(', ')}`,
  )
}

/** The first job with a key, or with `last key` the last. */
export async function findByKey(
  queue: QueueLocation,
  by: 'key' | 'last key',
  key: string,
  signal: AbortSignal,
): Promise<layouts.JobName | null> {
  await unlessAborted(signal, JobWriter.of(queue.zk, queue.path).settled(layouts.keyPrefix(key)))
  return (await lookUp(queue, by, layouts.keyPrefix(key), signal))[0] ?? null
}

/** The job that a path names, or null for an id. Throws for any other text. */
function entryAt(queue: QueueLocation, job: string, call: string): layouts.JobName | null {
  const named = job.startsWith('/') && parentPathOf(job) === queue.paths.entries ? layouts.parseJobName(nodeNameOf(job)) : null
  if (named !== null || layouts.isJobId(job)) return named
  const forms = `a job's id, or the path that put has returned, below ${queue.paths.entries}${call === 'runNow' ? '' : ', or { deduplicationKey }'}`
  throw new ZooKeeperError('BAD_ARGUMENTS', `${call} needs ${forms}, and got ${JSON.stringify(job)}`)
}

async function selectEntries(
  queue: JobLocation,
  jobs: NonNullable<JobSelector>,
  signal: AbortSignal,
): Promise<layouts.JobName[]> {
  if (typeof jobs === 'string') {
    // Try a path without reading the queue, because most jobs have not been renamed.
    const entry = entryAt(queue, jobs, 'cancel') ?? (await findEntry(queue, jobs, 'cancel', signal))
    return entry === null ? [] : [entry]
  }
  const key = layouts.keyPrefix(jobs.deduplicationKey)
  await unlessAborted(signal, JobWriter.of(queue.zk, queue.path).settled(key))
  return await lookUp(queue, 'key', key, signal)
}

/** Follows a job through its retries, and through `endDelay`, which can change its rank. */
async function presentEntry(
  queue: QueueLocation,
  { name, firstName }: layouts.JobName,
  signal: AbortSignal,
): Promise<layouts.JobName | null> {
  const entries = await lookUp(queue, 'id', layouts.jobIdOf(name), signal)
  const isSame = (other: layouts.JobName): boolean => layouts.withRank(other.firstName, 0) === layouts.withRank(firstName, 0)
  return entries.find((other) => other.name === name) ?? entries.find(isSame) ?? null
}

/** The jobs with an id or a key, as new as the call. */
async function lookUp(
  queue: QueueLocation,
  by: queues.JobQuery<'find'>['by'],
  text: string,
  signal: AbortSignal,
): Promise<layouts.JobName[]> {
  await retryAcrossSessions(queue.zk, signal, () => queue.zk.sync(queue.paths.entries))
  const [names = []] = await queue.extension.ask({ kind: 'find', by, texts: [text] }, signal)
  return names.flatMap((name) => layouts.parseJobName(name) ?? [])
}

/** The operation that creates a job again, due at `dueMs`, with its data, ACL and attempts. Null if the job is gone. */
async function copyOf(
  queue: JobLocation,
  entry: layouts.JobName,
  firstName: string,
  dueMs: number,
  signal: AbortSignal,
): Promise<TransactionOperation | null> {
  const zk = queue.zk
  const path = queue.paths.job(entry.name)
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
  const attempts = entry.attempts + Math.max(0, layouts.claimCountOf(node.stat))
  return {
    type: 'create',
    path: `${queue.paths.entries}/${layouts.retryName({ firstName, attempts: 0, retryAtMs: 0 }, attempts, dueMs)}`,
    data: node.isNull ? null : node.data,
    acl: hasHiddenPasswords(own) ? queue.acl : own,
  }
}

/** Deletes a job and its claim together, so that no worker can take it in between. Returns false if either is missing. */
async function deleteWithClaim(
  { zk, paths }: JobLocation,
  name: string,
  changes: WriteOutcomeTracker,
  signal: AbortSignal,
): Promise<boolean> {
  const operations = [paths.claim(name), paths.job(name)].map((path) => ({ type: 'delete', path }) as const)
  try {
    await retryAcrossSessions(zk, signal, () => changes.track(zk.multi(operations, { retry: retries.none, signal })))
    return true
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_NODE')) throw error
    return false
  }
}

/** Deletes jobs in one transaction, unless one of them is claimed or missing. */
export async function removeUnclaimed(
  queue: JobLocation,
  removals: readonly Removal[],
  changes: WriteOutcomeTracker,
  signal: AbortSignal,
): Promise<'deleted' | 'claimed' | 'missing'> {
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
      const action = rest.length === 0 ? 'cancel a job' : 'move an entry'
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
