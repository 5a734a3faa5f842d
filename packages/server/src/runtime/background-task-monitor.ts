// A background task is work that Zab does not need, so its failure must not stop the server. It is reported here instead, and shows in the
// log, in the metric `failed_side_jobs` and in `tskeeper doctor` until the task succeeds again.

import type { Logger } from '@tskeeper/protocol/basics'

export type BackgroundTaskName =
  | 'snapshot'
  | 'backup'
  | "leader's snapshot"
  | 'purge'
  | 'history check'
  | 'disk record'
  | 'repair'
  | 'configuration files'
  | 'audit log'
  | 'session journal'
  | 'tracing'
  | 'client port'
  | 'TLS client port'
  | `keys for ${string}`

/** A task that logs its own failures. `problem` is null while it works. */
interface MonitoredTask {
  readonly problem: string | null
}

export class BackgroundTaskMonitor {
  private readonly problems = new Map<BackgroundTaskName, string>()
  private readonly watched = new Map<BackgroundTaskName, MonitoredTask>()

  /** The problem of each task whose last run has failed. */
  get failures(): ReadonlyMap<BackgroundTaskName, string> {
    const failures = new Map(this.problems)
    for (const [job, { problem }] of this.watched) if (problem !== null) failures.set(job, problem)
    return failures
  }

  /** `source` is null for a task that is turned off. */
  monitor(job: BackgroundTaskName, source: MonitoredTask | null): void {
    if (source !== null) this.watched.set(job, source)
  }

  /** `problem` says what failed and why. The admin port shows it without a login, so it must hold no secret. */
  failed(job: BackgroundTaskName, logger: Logger, problem: string): void {
    if (this.problems.get(job) !== problem) logger.error(problem)
    this.problems.set(job, problem)
  }

  succeeded(job: BackgroundTaskName, logger: Logger): void {
    if (this.problems.delete(job)) logger.info(`The background task "${job}" works again`)
  }
}
