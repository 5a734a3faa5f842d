// The names of queue entries. They are described in `layouts`, which the console shares.

import { type checks, layouts } from '../client-internals.ts'

export type EntryName = checks.layouts.EntryName
export const RANK_MAX: number = layouts.RANK_MAX
export const compareEntries: typeof layouts.compareEntries = layouts.compareEntries
export const entryNamePrefix: typeof layouts.entryPrefix = layouts.entryPrefix
export const isDelayed: typeof layouts.isDelayed = layouts.isDelayed
export const isRepeatedRetry: typeof layouts.isRepeatedRetry = layouts.isRepeatedRetry
export const jobIdOf: typeof layouts.jobIdOf = layouts.jobIdOf
export const deduplicationKeyPrefix: typeof layouts.keyPrefix = layouts.keyPrefix
export const entryNameBeforeFailure: typeof layouts.nameBeforeFailure = layouts.nameBeforeFailure
export const parseEntryName: typeof layouts.parseEntryName = layouts.parseEntryName
export const postponedEntryName: typeof layouts.postponedName = layouts.postponedName
export const retryEntryName: typeof layouts.retryName = layouts.retryName

/** The name that a failed job gets back in its own queue. Null if it has not failed. */
export function requeuedEntryName(failed: EntryName): string | null {
  const firstName = entryNameBeforeFailure(failed)
  return firstName === null ? null : retryEntryName({ firstName, attempts: 0, retryAtMs: 0 }, 0, 0)
}
