// The nodes of a queue. docs/internals/formats.md says what they hold.

import * as layouts from '@tskeeper/protocol/layouts'

export class QueuePaths {
  readonly queue: string
  /** The directory of the jobs, and that of their claims. */
  readonly entries: string
  readonly claims: string

  constructor(queue: string) {
    this.queue = queue
    this.entries = `${queue}/${layouts.ENTRIES_DIRECTORY}`
    this.claims = `${queue}/${layouts.CLAIMS_DIRECTORY}`
  }

  job(name: string): string {
    return `${this.entries}/${name}`
  }

  claim(name: string): string {
    return `${this.claims}/${name}`
  }

  /** The directory in which the fallback's workers take turns. */
  get waiting(): string {
    return `${this.queue}/${layouts.WAITING_DIRECTORY}`
  }

  get receipts(): string {
    return `${this.queue}/${layouts.RECEIPTS_DIRECTORY}`
  }

  get groups(): string {
    return `${this.queue}/${layouts.GROUPS_DIRECTORY}`
  }

  /** The node that the job's claim creates for its group. Null if it has no group. */
  groupOf({ group }: Pick<layouts.JobName, 'group'>): string | null {
    return group && `${this.groups}/${group}`
  }

  get replies(): string {
    return `${this.queue}/${layouts.REPLIES_DIRECTORY}`
  }

  reply(jobId: string): string {
    return `${this.replies}/${jobId}`
  }

  get pause(): string {
    return `${this.queue}/${layouts.PAUSE_NODE}`
  }

  get timedPause(): string {
    return `${this.queue}/${layouts.TIMED_PAUSE_NODE}`
  }

  get limits(): string {
    return `${this.queue}/${layouts.LIMITS_NODE}`
  }

  get admissions(): string {
    return `${this.queue}/${layouts.ADMISSIONS_NODE}`
  }

  /** The nodes of the dead-letter queue. */
  get failed(): QueuePaths {
    return new QueuePaths(`${this.queue}/${layouts.DEAD_LETTER_DIRECTORY}`)
  }

  /** In a dead-letter queue, the directory of the reasons why jobs have failed, finally or in their last attempt. */
  get reasons(): string {
    return `${this.queue}/reasons`
  }
}
