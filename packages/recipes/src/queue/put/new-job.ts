import { type Acl, type DataInput, type TransactionOperation } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'
import { GROUPS_MARKER, QUEUE_MARKER } from '@tskeeper/protocol/queues'
import { childPath } from '../../nodes/directory.ts'

/** A job's checked and encoded contents. */
interface JobContents {
  /** The `keyPrefix` of its deduplication key, or null. */
  readonly key: string | null
  /** Its `groupPrefix`, or null. */
  readonly group: string | null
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
  /** For a call, the path of its reply's node. Otherwise null. */
  readonly reply: string | null
}

/** See the protocol's `isPlainJob`. */
export function isPlain({ group, reply }: NewJob): boolean {
  return group === null && reply === null
}

/** How many more nodes than a plain job it needs at worst: a group's node or a reply, each with its directory. */
export function extraNodesOf({ group, reply }: NewJob): number {
  return (group === null ? 0 : 2) + (reply === null ? 0 : 2)
}

/** The version of the check that has the leader look up the keys of these jobs. */
export function markerFor(jobs: readonly JobContents[]): number {
  return jobs.some(({ key, group }) => key !== null && group !== null) ? GROUPS_MARKER : QUEUE_MARKER
}

/** The operation that adds the job to a queue's directory of jobs. */
export function creationOf(directory: string, { prefix, dueMs, data, acl }: NewJob): TransactionOperation {
  const name = dueMs > 0 ? layouts.retryName({ firstName: prefix, attempts: 0, retryAtMs: 0 }, 0, dueMs) : prefix
  return { type: 'create', path: childPath(directory, name), data, mode: 'persistent-sequential', acl }
}

/** The operations that create the nodes for the replies of those jobs that are calls. */
export function replyCreationsOf(jobs: readonly NewJob[]): TransactionOperation[] {
  return jobs.flatMap(({ reply, acl }) =>
    reply === null ? [] : { type: 'create', path: reply, data: '', mode: 'ephemeral', acl },
  )
}

/** The deduplication keys of those jobs that have one. */
export function keysOf(jobs: readonly Pick<NewJob, 'key'>[]): string[] {
  return jobs.flatMap(({ key }) => key ?? [])
}
