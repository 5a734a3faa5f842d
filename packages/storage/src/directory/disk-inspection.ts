// Collects the facts from which `checkDiskForDataLoss` decides whether a data directory is intact, and formats the verdict for operators.

import {
  type DiskDataLoss,
  type DiskIntegrityRecord,
  type DiskLoadFindings,
  type ForeignDiskUseEvidence,
  mergeDiskRecordCopies,
} from '@tskeeper/core'
import { hexText, isEpochStart } from '@tskeeper/protocol/basics'
import type { Disk } from '../disk/disk.ts'
import { runBlocking } from '../disk/disk-job.ts'
import { LOG_PREFIX, listStoredFiles } from '../disk/file-names.ts'
import { CorruptLogError } from '../log/corrupt-log-error.ts'
import { readFirstLogEntry, throwIfCorruptLog } from '../log/read-log.ts'
import type { DataDirectories } from './data-directories.ts'
import { lastDiskUserOf } from './disk-owner.ts'
import { diskRecordPaths, readDiskRecord } from './disk-record.ts'
import { ACCEPTED_EPOCH_FILE, CURRENT_EPOCH_FILE, readEpochFileIfIntact } from './epoch-files.ts'
import { readHeartbeat } from './heartbeat-file.ts'
import { isAwaitingLeader, listHistoryFiles } from './quarantine/history-switch.ts'
import { isFileCorruptionError, type RecoveryResult } from './recovery.ts'

export interface InspectedDisk {
  readonly disk: Disk
  readonly directories: DataDirectories
  /** Null for a standalone server. */
  readonly member: { readonly id: number; readonly isWithoutLog: boolean } | null
}

/** Returns the record, or null if the directory has none that still applies. */
export function loadDiskRecord(inspected: InspectedDisk): DiskIntegrityRecord | null {
  const { disk, directories, member } = inspected
  const isInitialized = member === null && directories.initializeFiles.some((path) => disk.exists(path))
  if (isInitialized && Object.values(listHistoryFiles(inspected)).every((files) => files.length === 0)) return null
  const copies = diskRecordPaths(directories).flatMap((path) => readDiskRecord(disk, path) ?? [])
  const acceptedEpoch = readEpochFileIfIntact(disk, directories.snapshotDirectory, ACCEPTED_EPOCH_FILE)
  const record = mergeDiskRecordCopies(copies, {
    isMember: member !== null,
    acceptedEpoch,
    newestLog: firstEntryOfNewestLog(inspected),
  })
  // Ignore a stale record while awaiting a leader: earlier releases quarantine the data without resetting the record.
  return isAwaitingLeader(disk, directories) && (record?.floor !== 0 || record.currentEpoch !== 0) ? null : record
}

export function firstEntryOfNewestLog({ disk, directories }: InspectedDisk): ForeignDiskUseEvidence['newestLog'] {
  for (const { path } of listStoredFiles(disk, directories.logDirectory, LOG_PREFIX).reverse()) {
    try {
      const first = throwIfCorruptLog(runBlocking(readFirstLogEntry({ disk, path })))
      if (first !== null) return first
    } catch (error) {
      if (!isFileCorruptionError(error)) throw error
    }
  }
  return null
}

/** Collects the input of `checkDiskForDataLoss`. `doubt` comes from `checkLogLocation`. */
export function diskFindingsOf(
  inspected: InspectedDisk,
  recovery: RecoveryResult<unknown>,
  doubt: string | null,
): DiskLoadFindings {
  const { disk, directories, member } = inspected
  const { snapshotDirectory, logDirectory } = directories
  const { snapshots, logs } = listHistoryFiles(inspected)
  const isCommitExpected = firstEntryOfNewestLog(inspected) === null && snapshots.length > 0 && member?.isWithoutLog !== true
  const commit = isCommitExpected ? (readHeartbeat({ disk, logDirectory })?.committedZxid ?? 0) : 0
  const epochIn = (name: string): number => (member === null ? 0 : (readEpochFileIfIntact(disk, snapshotDirectory, name) ?? 0))
  return {
    lastZxid: recovery.snapshotZxid >= 0 || recovery.replayedCount > 0 ? recovery.lastZxid : null,
    namedZxid: Math.max(logs.at(-1)?.zxid ?? 0, snapshots.findLast(({ zxid }) => !isEpochStart(zxid))?.zxid ?? 0),
    corruption:
      recovery.corruption instanceof CorruptLogError ? recovery.corruption.problem : (recovery.corruption?.message ?? null),
    lacksFirstSnapshot: recovery.lacksFirstSnapshot && !recovery.isSnapshotNeeded,
    doubt,
    unloggedCommit: isEpochStart(commit) ? 0 : commit,
    acceptedEpoch: epochIn(ACCEPTED_EPOCH_FILE),
    currentEpoch: epochIn(CURRENT_EPOCH_FILE),
    use: member === null ? 'whole' : lastDiskUserOf(disk, snapshotDirectory, member.id),
  }
}

/** The `acceptLoss` value that accepts this data loss. The server then continues in a later epoch, so the value never matches again. */
export function formatAcceptLossValue({ lastZxid, missingZxid }: DiskDataLoss): string {
  return `${hexText(lastZxid)}-${hexText(missingZxid)}`
}

/**
 * Tells an operator how to accept the data loss, as a noun phrase. It suggests JVMFLAGS, which works in every container, even with a
 * mounted zoo.cfg. The current value of JVMFLAGS is not printed, because it may hold passwords.
 */
export function formatAcceptLossInstruction(loss: DiskDataLoss): string {
  const line = `acceptLoss=${formatAcceptLossValue(loss)}`
  return `the line ${line} in zoo.cfg (in a container, add a flag to those that it has: JVMFLAGS="-Dzookeeper.${line} $JVMFLAGS")`
}

/** Names the missing transactions. The admin port shows this text without authentication. */
export function formatDataLoss(loss: DiskDataLoss): string {
  const { lastTimeMs = 0 } = loss
  return lastTimeMs > 0
    ? `${missingText(loss)}, and the data reach up to ${new Date(lastTimeMs).toISOString()}`
    : missingText(loss)
}

function missingText({ lastZxid, missingZxid, isExact, lacksFirstSnapshot }: DiskDataLoss): string {
  const last = hexText(lastZxid)
  if (missingZxid > lastZxid)
    return `${isExact ? '' : 'at least '}the transactions after ${last} up to ${hexText(missingZxid)} are missing`
  if (lacksFirstSnapshot !== true) return `the transactions after ${last} may be missing`
  return `the first snapshot is missing, but the logs have all transactions up to ${last}`
}
