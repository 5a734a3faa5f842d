// What `tskeeper queue` needs of a queue beyond its API. The recipes' declarations leave out internal members, so their type stands here.

import type { JobHandle } from './job-handle.ts'
import type { JobQueries, JobQuery } from './job-queries.ts'

export interface QueueMaintenance {
  /** Answers from the member's index, or else from a listing. */
  ask<Kind extends keyof JobQueries>(query: JobQuery<Kind> & { readonly kind: Kind }): Promise<JobQueries[Kind]['answer']>
  /** Deletes the jobs that are waiting or delayed at the start. */
  readonly cancelAll: (progress: JobProgress) => Promise<void>
  /**
   * Requeues or discards failed jobs. A key names the last one that failed with it, and `all` those that have failed by the start.
   * Returns the handles that name no failed job. Rejects with `BAD_ARGUMENTS`, before any change, if an id to discard has several jobs.
   */
  changeFailed(action: 'requeue' | 'discard', jobs: readonly (JobHandle | 'all')[], progress: JobProgress): Promise<JobHandle[]>
}

export interface JobProgress {
  /** Called before all jobs are changed, with their number. Jobs that come later stay. A rejection cancels the change. */
  confirm(count: number): Promise<void>
  /** Gets the id of each changed job, also if the call rejects later. */
  onChanged(id: string): void
  /** Gets the id of each failed job that another client has taken. */
  onTaken?(id: string): void
}
