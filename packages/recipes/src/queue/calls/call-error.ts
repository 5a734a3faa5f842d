import { type ErrorCode, ZooKeeperError } from '@tskeeper/client'

interface Details {
  readonly queue: string
  readonly jobId: string
  readonly isStored?: boolean
  readonly reason?: string
  readonly cause?: unknown
}

/**
 * A `call` has no result, although its job was put, or may have been. The `code` says why:
 *
 * | code | the job |
 * |---|---|
 * | `JOB_FAILED` | has finally failed, and is in the queue `failed`. `reason` has its last error |
 * | `JOB_CANCELLED` | was cancelled |
 * | `NO_RESULT` | has left the queue, but its result could not be encoded, stored or decoded. The message names the cause |
 * | `TIMEOUT`, `ABORTED`, `SESSION_EXPIRED`, `CLOSED` | goes on without its caller, if it was stored: see `isStored` |
 */
export class CallError extends ZooKeeperError {
  override readonly name: string = 'CallError'
  /** The job's id, which `job` and `cancel` take. */
  readonly jobId: string
  /** Whether the servers have confirmed the job's put. If not, as during an outage, the job may or may not exist. */
  readonly isStored: boolean
  /** With `JOB_FAILED`, the job's last error as text. Otherwise null. */
  readonly reason: string | null

  /** @internal */
  constructor(code: ErrorCode, message: string, { queue, jobId, isStored = true, reason, cause }: Details) {
    super(code, message, { path: queue, mayHaveBeenApplied: true, cause })
    this.jobId = jobId
    this.isStored = isStored
    this.reason = reason ?? null
  }
}
