// The names of queue entries. They are described in `layouts`, which the console shares.

import { type EntryName, nameBeforeFailure, retryName } from '@tskeeper/protocol/layouts'

export {
  compareEntries,
  type EntryName,
  entryPrefix as entryNamePrefix,
  isDelayed,
  isRepeatedRetry,
  jobIdOf,
  keyPrefix as deduplicationKeyPrefix,
  nameBeforeFailure as entryNameBeforeFailure,
  parseEntryName,
  postponedName as postponedEntryName,
  RANK_MAX,
  retryName as retryEntryName,
} from '@tskeeper/protocol/layouts'

/** The name that a failed job gets back in its own queue. Null if it has not failed. */
export function requeuedEntryName(failed: EntryName): string | null {
  const firstName = nameBeforeFailure(failed)
  return firstName === null ? null : retryName({ firstName, attempts: 0, retryAtMs: 0 }, 0, 0)
}
