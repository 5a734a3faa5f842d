// Reports the end of each attempt on a diagnostics channel.

import { isZooKeeperError } from '@tskeeper/client'
import { type JobName, jobIdOf } from '@tskeeper/protocol/layouts'
import { isSessionExpiredError } from '../../session/retry.ts'
import type { QueueHome } from '../queue-home.ts'

/**
 * What the diagnostics channel `tskeeper:queue:job:end` gets, once for each attempt of this process, when its outcome is known. A worker
 * that crashes reports nothing.
 */
export interface AttemptEnd {
  /** The queue's path. */
  readonly queue: string
  readonly id: string
  readonly attempt: number
  /**
   * - `done`, `retried`, `failed`: the job has committed its acknowledgement, its retry, or its move to the queue `failed`.
   * - `given back`: it has returned to the queue in another way, as after a `GiveBackError`, a shutdown or `release`.
   * - `lost`: the claim ended first, as with an expired session or after `cancel`.
   * - `unknown`: the claim ended after a lost reply, so the job may or may not have ended.
   */
  readonly outcome: 'done' | 'retried' | 'failed' | 'given back' | 'lost' | 'unknown'
  /** From the claim until the outcome was known. */
  readonly durationMs: number
  /** What the handler has thrown, or the `reason` of `retry` or `fail`. Otherwise undefined. */
  readonly error: unknown
}

export type Outcome = AttemptEnd['outcome']

export class AttemptReport {
  readonly #home: QueueHome
  readonly #job: JobName
  readonly #attempt: number
  /** When the attempt began, on the monotonic clock. Null once it is reported, and if the channel had no subscriber then. */
  #beganMs: number | null
  #error: unknown

  constructor(home: QueueHome, job: JobName, attempt: number) {
    const { jobEnds, clock } = home.zk.runtime
    this.#home = home
    this.#job = job
    this.#attempt = attempt
    this.#beganMs = jobEnds?.hasSubscribers ? clock.monotonicMs() : null
  }

  /** The first error counts. */
  noteError(error: unknown): void {
    this.#error ??= error
  }

  /** Reports `outcome` once the transaction has committed, or else the claim's loss. After any other refusal, the attempt goes on. */
  after(ending: Promise<void>, outcome: Outcome): Promise<void> {
    if (this.#beganMs === null) return ending
    const onError = (error: unknown): void => {
      if (isSessionExpiredError(error)) this.publish(isZooKeeperError(error) && error.mayHaveBeenApplied ? 'unknown' : 'lost')
    }
    ending.then(() => this.publish(outcome), onError)
    return ending
  }

  /** Only the first call has an effect. */
  publish(outcome: Outcome): void {
    if (this.#beganMs === null) return
    const { zk, paths } = this.#home
    const durationMs = zk.runtime.clock.monotonicMs() - this.#beganMs
    this.#beganMs = null
    const end: AttemptEnd = {
      queue: paths.queue,
      id: jobIdOf(this.#job.name),
      attempt: this.#attempt,
      outcome,
      durationMs,
      error: this.#error,
    }
    zk.runtime.jobEnds?.publish(end)
  }
}
