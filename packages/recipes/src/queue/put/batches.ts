// Which of a client's waiting puts share a transaction.

import { type DataInput, encodeText } from '@tskeeper/client'
import type { NewJob } from './new-job.ts'

/** A job whose `put` has not settled yet. */
export interface PendingJob extends NewJob {
  /** Aborted when the caller cancels. Null if it cannot. */
  readonly signal: AbortSignal | null
  /** Gets the job's path, or null if the reply was lost and the job was already consumed. */
  readonly resolve: (path: string | null) => void
  readonly reject: (error: unknown) => void
}

export type Batch = readonly PendingJob[]

/** The limits of one transaction, far below the servers' request size limit. */
export const BATCH_JOBS_MAX = 64
const BATCH_BYTES_MAX = 16 * 1024

/** Removes the next batch from `pending`. */
export function takeBatch(pending: Set<PendingJob>, countMax: number): Batch {
  const batch: PendingJob[] = []
  let byteCount = 0
  for (const job of pending) {
    byteCount += byteCountMax(job.data) + (job.group?.length ?? 0)
    if (batch.length === countMax) break
    if (batch.length > 0 && byteCount > BATCH_BYTES_MAX) break
    // Jobs without a key must not wait for the reads and the turn that a later job's key needs.
    if (job.key !== null && batch[0]?.key === null) break
    batch.push(job)
    pending.delete(job)
  }
  return batch
}

/** Splits a batch wherever the ACL changes, and between jobs that differ in having a key, a reply, or a group. */
export function uniformRuns(batch: Batch): Batch[] {
  const runs: PendingJob[][] = []
  for (const [index, job] of batch.entries()) {
    const previous = batch[index - 1]
    const isAlike = job.acl === previous?.acl && kindOf(job) === kindOf(previous)
    if (isAlike) runs.at(-1)?.push(job)
    else runs.push([job])
  }
  return runs
}

function kindOf({ key, reply, group }: NewJob): string {
  return [key, reply, group].map((part) => part === null).join()
}

/** The size of the jobs' data in bytes. */
export function dataSize(batch: Batch): number {
  let size = 0
  for (const { data } of batch) size += typeof data === 'string' ? encodeText(data).length : (data?.length ?? 0)
  return size
}

/** An upper bound of the data's size in bytes. */
function byteCountMax(data: DataInput): number {
  if (data === null) return 0
  return typeof data === 'string' ? data.length * 3 : data.length
}
