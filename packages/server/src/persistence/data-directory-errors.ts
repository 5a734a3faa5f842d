// The startup errors for unusable data directories. Each names the cause and then the remedies, the safest first.

import type { Database, DiskDataLoss } from '@tskeeper/core'
import { DATA_DIRECTORY_EXIT_CODE } from '@tskeeper/storage/directory/data-directories'
import { formatAcceptLossInstruction, formatDataLoss } from '@tskeeper/storage/directory/disk-inspection'
import type { HistoryStore } from '@tskeeper/storage/directory/quarantine/history-switch'
import type { RecoveryResult } from '@tskeeper/storage/directory/recovery'
import { findMemorySnapshotAt } from '@tskeeper/storage/directory/swapped-directory'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { missingFirstSnapshotWarning } from './database-loading.ts'

/** `isMisplaced` is true if the logs seem to be in another directory. */
export function incompleteDataError(
  store: HistoryStore,
  loss: DiskDataLoss,
  recovery: RecoveryResult<Database>,
  isMisplaced: boolean,
): StartupError {
  const { snapshotDirectory } = store.directories
  const saved = findMemorySnapshotAt(store, loss.missingZxid)
  const isReplayable = loss.lacksFirstSnapshot === true && loss.missingZxid <= loss.lastZxid
  const sentences = [
    `the data in ${snapshotDirectory} are incomplete: ${formatDataLoss(loss)}`,
    `Cause: ${loss.cause}`,
    'Nothing was changed',
    'First check that all disks are mounted, and put back any files that were moved',
    saved && `The server has saved these transactions. To keep them, run "cp -p ${saved} ${snapshotDirectory}/"`,
    isReplayable
      ? `If no snapshot is left, keep all these transactions: start with ${formatAcceptLossInstruction(loss)}`
      : `If you have restored a copy or a backup on purpose, or the files are gone, give up these transactions: start with ${formatAcceptLossInstruction(loss)}`,
    recovery.lacksFirstSnapshot && missingFirstSnapshotWarning(recovery.database),
  ]
  return new StartupError(sentences.filter(Boolean).join('. '), isMisplaced ? DATA_DIRECTORY_EXIT_CODE : 1, {
    cause: recovery.corruption ?? undefined,
  })
}

/** `swap` says which directory was replaced with a foreign one. */
export function replacedDirectoryError(swap: string): StartupError {
  return new StartupError(`${swap}. The server has changed no file there, and the next start uses them`, DATA_DIRECTORY_EXIT_CODE)
}
