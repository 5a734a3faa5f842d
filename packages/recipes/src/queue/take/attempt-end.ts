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
