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

  /** In a dead-letter queue, the directory of the reasons why its jobs failed. */
  get reasons(): string {
    return `${this.queue}/reasons`
  }
}
