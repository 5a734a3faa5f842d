// What a producer knows about the transaction of a batch:
//
//   set receipt | with keys: set the receipts' directory | create each job | create each reply | if the leader looks the keys up: marker
//
//   state      what holds                                    the next try
//   unsent     no transaction of the batch was applied       makes a new plan, with the client's present receipt
//   in doubt   a reply was lost, so one may have been        repeats that transaction, because only its receipt can tell

import { isZooKeeperError, TransactionError } from '@tskeeper/client'
import { assert } from '@tskeeper/protocol/basics'
import type { Batch } from './batches.ts'
import { BY_LEADER, type KeyLookup } from './job-keys.ts'
import type { Receipt } from './receipt.ts'

/** The jobs that a transaction adds. */
export interface Plan {
  readonly added: Batch
  /** Null for a batch without keys. */
  readonly lookup: KeyLookup | null
}

/** One transaction. */
export interface Attempt {
  readonly plan: Plan
  readonly receipt: Receipt
}

export type Delivery = { readonly kind: 'unsent' } | { readonly kind: 'in doubt'; readonly attempt: Attempt }

export const UNSENT: Delivery = { kind: 'unsent' }

/** The state after `attempt` has failed with `error`. */
export function deliveryAfter(delivery: Delivery, attempt: Attempt, error: unknown): Delivery {
  assert(delivery.kind === 'unsent' || delivery.attempt === attempt, 'a transaction in doubt must be repeated as it was')
  // These fail only after the receipt's version check has passed, so no earlier try was applied.
  if (isOvertaken(error) || isUnrewritten(error, attempt.plan)) return UNSENT
  if (isZooKeeperError(error) && error.mayHaveBeenApplied) return { kind: 'in doubt', attempt }
  return delivery
}

/** Whether a transaction failed because another client has added a key meanwhile. */
export function isOvertaken(error: unknown): boolean {
  return error instanceof TransactionError && error.failedIndex === 1 && error.code === 'BAD_VERSION'
}

/** Whether the leader has not looked the keys up: it lacks the extension (`BAD_VERSION`), or its index is not ready. */
export function isUnrewritten(error: unknown, { lookup }: Plan): error is TransactionError {
  if (lookup?.keysVersion !== BY_LEADER || !(error instanceof TransactionError)) return false
  const isAtMarker = error.failedIndex === error.partCodes.length - 1
  return isAtMarker && (error.code === 'BAD_VERSION' || error.code === 'BAD_ARGUMENTS')
}
