// The state of a recipe: a lock, an election, a semaphore, a partitioner, a queue or a service.

import type { JobFailure, JobPage, LineState, PagedJob, QueueState, RecipeState } from '@tskeeper/protocol/recipe-state'

export type { Contender, LineState, PartitionerState, QueueState } from '@tskeeper/protocol/recipe-state'

/** Accompanies every reply from which the page builds commands. */
export interface CommandTarget {
  /** The options with which a `tskeeper` command reaches this server, quoted for a shell. */
  readonly connectOptions: string
}

export interface RecipeReply {
  /** Null if the node is not a recipe, or if no client holds it or waits. */
  readonly recipe: RecipeState | null
  /** Only for a queue, if the request named a state in `jobs`. `page` is null if the jobs are too many, or may not be listed. */
  readonly jobs?: {
    readonly state: JobState
    readonly after: string
    readonly group?: string | undefined
    readonly page: JobPageView | null
  }
  /** Only if the node is no other recipe, and has instances of a service as children. */
  readonly service?: ServiceView
  /** Only if the node holds the failed jobs of a queue: the path of that queue. */
  readonly failedJobsOf?: string
  /** Only if the node is a failed job. */
  readonly failure?: JobFailure & { readonly queue: string }
  /** The server's time, because the browser's clock may differ. */
  readonly nowMs: number
  /** Whether a directory was left out because of its ACL. */
  readonly isPartlyHidden: boolean
  /** The maximum number of children, if a directory was omitted for exceeding it; otherwise null. */
  readonly exceededChildren: number | null
}

export type JobState = JobPage['state']

export interface JobPageView extends JobPage {
  readonly jobs: readonly JobView[]
}

export interface JobView extends PagedJob {
  /** The first bytes in base64, and the number of all bytes. Null if the job may not be read. */
  readonly payload: { readonly start: string; readonly length: number } | null
}

export interface ServiceView {
  readonly instances: readonly {
    readonly path: string
    readonly address: string
    readonly isEnabled: boolean
    readonly session: string | null
    readonly registeredAtMs: number
  }[]
  /** The number of the other children. */
  readonly unlistedCount: number
}

export interface RecipeSearchReply {
  /** The queues at or below the path, sorted by path, without their lists of jobs. */
  readonly queues: readonly QueueState[]
  /** The locks, elections, semaphores and shards that are held, sorted by path, each with its first holder. */
  readonly locks: readonly LineState[]
  /** Whether the search left out nodes that are protected or too many. */
  readonly isIncomplete: boolean
}
