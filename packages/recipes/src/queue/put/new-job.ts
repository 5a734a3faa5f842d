import { type Acl, type DataInput, type TransactionOperation } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'
import { childPath } from '../../nodes/directory.ts'

/** A job's checked and encoded contents. */
interface JobContents {
  /** The `keyPrefix` of its deduplication key, or null. */
  readonly key: string | null
  readonly data: DataInput
  readonly acl: readonly Acl[]
}

/** A job whose time has not begun. */
export interface JobDraft extends JobContents {
  /** Gives the job an id. Its delay and its age count from this call. */
  readonly stamp: () => NewJob
}

/** A job that is about to be added. */
export interface NewJob extends JobContents {
  /** The job's name without its delay prefix and sequence number. Retries never change this part. */
  readonly prefix: string
  /** When a delayed job is due; otherwise 0. */
  readonly dueMs: number
}

/** The operation that adds the job to a queue's directory of jobs. */
export function creationOf(directory: string, { prefix, dueMs, data, acl }: NewJob): TransactionOperation {
  const name = dueMs > 0 ? layouts.retryName({ firstName: prefix, attempts: 0, retryAtMs: 0 }, 0, dueMs) : prefix
  return { type: 'create', path: childPath(directory, name), data, mode: 'persistent-sequential', acl }
}

/** The deduplication keys of those jobs that have one. */
export function keysOf(jobs: readonly Pick<NewJob, 'key'>[]): string[] {
  return jobs.flatMap(({ key }) => key ?? [])
}
