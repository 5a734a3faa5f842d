// What a failed acknowledgement with attached writes means for its job.

import { isZooKeeperError } from '@tskeeper/client'
import { isQuotaOrMemoryError, isSessionExpiredError, isTransientError } from '../../session/retry.ts'

/** `full`: a write found no room, so the job is postponed and keeps its attempt. `other`: the attempt has failed. */
export type Refusal = 'full' | 'other'

export interface Failure {
  readonly error: unknown
  /** What has failed: the job's own deletes, a put or its preparation, or anything else. */
  readonly part: 'job' | 'put' | 'operation'
}

/** Null if the attached writes are not the cause. `isTooLarge` says whether their size explains a lost connection. */
export function refusalOf({ error, part }: Failure, isTooLarge: () => boolean): Refusal | null {
  if (part === 'job' || isSessionExpiredError(error) || isZooKeeperError(error, 'CLOSED')) return null
  if (isTransientError(error)) return isTooLarge() ? 'other' : null
  return part === 'put' && isQuotaOrMemoryError(error) ? 'full' : 'other'
}
