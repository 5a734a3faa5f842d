import { type ErrorCode, ZooKeeperError } from '@tskeeper/client'

/**
 * A `call` has no result, although its job was put, or may have been. The `code` says why:
 *
 * | code | the job |
 * |---|---|
 * | `JOB_FAILED` | has finally failed, and is in the queue `failed`. `reason` has its last error |
 * | `JOB_CANCELLED` | was cancelled |
 * | `NO_RESULT` | has left the queue, but its result could not be encoded, stored or decoded. The message names the cause |
 * | `TIMEOUT`, `ABORTED`, `SESSION_EXPIRED`, `CLOSED` | goes on without its caller. `cancel(error.jobId)` ends it |
 */
export class CallError extends ZooKeeperError {
  override readonly name: string = 'CallError'
  /** The job's id, which `job` and `cancel` take. */
  readonly jobId: string
  /** With `JOB_FAILED`, the job's last error as text. Otherwise null. */
  readonly reason: string | null

  /** @internal */
  constructor(code: ErrorCode, message: string, details: { queue: string; jobId: string; reason?: string; cause?: unknown }) {
    super(code, message, { path: details.queue, mayHaveBeenApplied: true, cause: details.cause })
    this.jobId = details.jobId
    this.reason = details.reason ?? null
  }
}
