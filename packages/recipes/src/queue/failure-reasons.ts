// Stores why queue jobs failed, in nodes `<queue>/failed/reasons/<name before the failure>`. The job cannot hold the reason: its data
// belongs to the application, and a child node would keep kazoo from deleting it. A job that waits for a retry has its last error in the
// same node, so that its final failure only replaces it.

import { decodeText, isZooKeeperError, retries, type Stat, type ZooKeeper } from '@tskeeper/client'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import { childPath, listDirectory, parentPathOf, readNode } from '../nodes/directory.ts'
import { QueuePaths } from './queue-paths.ts'

/** The last failure of a job. */
export interface Failure {
  /** The error as text, cut to 1,000 characters. Null if the worker gave no reason, or the servers refused to store it. */
  readonly reason: string | null
  /** When the job moved to `failed`, in milliseconds since 1970 by the servers' clock. */
  readonly failedAtMs: number
}

/** On average, orphaned reasons are swept at most once per this many failures, because a sweep lists all failed jobs. */
const FAILURES_PER_SWEEP = 16
/** With more failed jobs, the listing is worth its cost only if the orphans outnumber them. */
const SWEPT_JOBS_MAX = 1000

/** The path of the node that stores a job's failure reason. Null unless the job has failed and `queuePath` is a dead-letter queue. */
export function failureReasonPath(queuePath: string, job: layouts.JobName): string | null {
  const name = queuePath.endsWith('/failed') ? layouts.nameBeforeFailure(job) : null
  return name === null ? null : `${queuePath}/reasons/${name}`
}

/** The path of the node for the error of a job's last attempt, which becomes its reason when it finally fails. */
export function lastErrorPath(paths: QueuePaths, job: layouts.JobName): string {
  return `${paths.failed.reasons}/${job.firstName}`
}

/** The nodes with errors that the job may have. They end when it leaves this queue. */
export function errorPathsOf(paths: QueuePaths, job: layouts.JobName): string[] {
  const reason = failureReasonPath(paths.queue, job)
  return [...(reason === null ? [] : [reason]), ...(job.attempts > 0 ? [lastErrorPath(paths, job)] : [])]
}

/** Null if the job has not been retried, or its error was not stored or may not be read. */
export async function readLastError(
  zk: ZooKeeper,
  paths: QueuePaths,
  job: layouts.JobName,
  signal: AbortSignal,
): Promise<string | null> {
  const node = job.attempts === 0 ? null : await readNode(zk, lastErrorPath(paths, job), signal).catch(unlessForbidden)
  return node && decodeText(node.data)
}

/** Reads the reason and time of a job's failure. `stat` is the Stat of the failed job. */
export async function readFailure(zk: ZooKeeper, reasonPath: string | null, stat: Stat): Promise<Failure> {
  const node = reasonPath === null ? null : await readNode(zk, reasonPath, null).catch(unlessForbidden)
  return { reason: node === null ? null : decodeText(node.data), failedAtMs: (node?.stat ?? stat).ctime }
}

function unlessForbidden(error: unknown): null {
  if (isZooKeeperError(error, 'NO_AUTH')) return null
  throw error
}

/** Sweeps occasionally. Only failed attempts add reasons, so a call after each one bounds the number of orphans. */
export async function maybeSweepFailureReasons(zk: ZooKeeper, failedPath: string): Promise<void> {
  if (zk.runtime.random.next() * FAILURES_PER_SWEEP < 1) await sweepFailureReasons(zk, failedPath)
}

/** Deletes the reasons whose jobs are gone, which kazoo leaves behind, if the reasons outnumber the jobs. Never rejects. */
export async function sweepFailureReasons(zk: ZooKeeper, failedPath: string): Promise<void> {
  try {
    const paths = new QueuePaths(failedPath)
    const count = async (path: string): Promise<number> => (await zk.exists(path))?.numChildren ?? 0
    const { entries } = new QueuePaths(parentPathOf(failedPath))
    const [reasonCount, failedCount, liveCount] = await Promise.all([count(paths.reasons), count(paths.entries), count(entries)])
    const jobCount = failedCount + liveCount
    const toleratedCount = jobCount > SWEPT_JOBS_MAX ? 2 * jobCount : jobCount
    if (reasonCount <= toleratedCount) return
    // A reason is created together with its job, and a job moves from its queue to `failed`. So they must be listed in this order.
    const list = async (path: string): Promise<layouts.JobName[]> =>
      (await listDirectory(zk, path, null)).flatMap((name) => layouts.parseJobName(name) ?? [])
    const reasons = await listDirectory(zk, paths.reasons, null)
    const live = await list(entries)
    const failed = await list(paths.entries)
    const needed = new Set([...live.map(({ firstName }) => firstName), ...failed.map(layouts.nameBeforeFailure)])
    const orphans = reasons.filter((name) => !needed.has(name))
    await Promise.all(orphans.map((name) => zk.delete(childPath(paths.reasons, name), { retry: retries.none })))
  } catch (error) {
    loggerOf(zk).debug('could not delete the reasons of finished jobs', { path: failedPath, error })
  }
}
