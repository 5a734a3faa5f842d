// What a failed acknowledgement with attached writes means for its job.

import { isZooKeeperError } from '@tskeeper/client'
import { isQuotaOrMemoryError, isSessionExpiredError, isTransientError } from '../../session/retry.ts'

/** `full`: a write found no room, so the job is postponed and keeps its attempt. `other`: the attempt has failed. */
export type Refusal = 'full' | 'other'

export interface Failure {
  readonly error: unknown
  /** `job` stands for the deletes of the job and its claim. */
  readonly part: 'job' | 'attached'
}

/** Null if the attached writes are not the cause. `isTooLarge` says whether their size explains a lost connection. */
export function refusalOf({ error, part }: Failure, isTooLarge: () => boolean): Refusal | null {
  if (part === 'job' || isSessionExpiredError(error) || isZooKeeperError(error, 'CLOSED')) return null
  if (isTransientError(error)) return isTooLarge() ? 'other' : null
  return isQuotaOrMemoryError(error) ? 'full' : 'other'
}
