// Checks that `dataDir` and `dataLogDir` belong together.
//
// If `dataLogDir` is removed or changed by mistake, the server finds snapshots without the later transactions and serves stale
// data. To detect this, each directory has a note with the path of the other and a shared id. There are no notes without
// `dataLogDir`.

import { hexText, isEpochStart, type Random } from '@tskeeper/protocol/basics'
import { writeFileAtomically } from '../disk/atomic-file.ts'
import { type Disk, DiskError } from '../disk/disk.ts'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '../disk/file-names.ts'
import { StartupError } from '../disk/startup-error.ts'
import { CorruptLogError } from '../log/corrupt-log-error.ts'
import { ANY_ENTRY_LENGTH } from '../log/log-cursor.ts'
import { EXIT_DATA_DIRECTORY } from './data-directories.ts'
import { disownDisk, hasAdoptedEpoch } from './disk-owner.ts'
import { readHeartbeat } from './heartbeat.ts'
import { finishLineageChange, type HistoryStore, nameOfOpenFolder, setHistoryAside } from './lineage-change.ts'
import { lastLoggedZxid } from './txn-log-truncate.ts'

/** The note in the snapshot directory that points to the logs. */
export const LOGS_NOTE = 'tskeeper.logs'
/** The note in the log directory that points to the snapshots. */
export const DATA_NOTE = 'tskeeper.data'

interface Note {
  readonly directory: string
  readonly id: string
}

/** The options of `checkLogPlace`. Both directories must already exist. */
export interface LogPlaceOptions extends HistoryStore {
  readonly random: Random
  /** True for an ensemble member, which can get lost data from its leader. */
  readonly isDistributed: boolean
  /** True for an observer that writes no log. */
  readonly isWithoutLog?: boolean
}

/** Throws a `StartupError` if the logs of these snapshots are elsewhere or lost. Otherwise updates the notes. */
export function checkLogPlace(options: LogPlaceOptions): void {
  const { disk, directories } = options
  const { snapshotDirectory, logDirectory } = directories
  const isApart = logDirectory !== snapshotDirectory
  const logs = readNote(disk, `${snapshotDirectory}/${LOGS_NOTE}`)
  const data = isApart ? readNote(disk, `${logDirectory}/${DATA_NOTE}`) : null
  if (logs === null) {
    refuseForeignLogs(options, data)
    if (data === null) warnOfMissingLogs(options)
  }
  const isOtherPlace = logs !== null && data?.id !== logs.id
  if (isOtherPlace) {
    checkMove(options, logs)
    if (data !== null && logs.directory === logDirectory) distrustLogs(options)
  } else if (logs !== null && data?.directory === snapshotDirectory && isLogDirectoryOf(disk, logs)) {
    // A copy of the whole log directory has the same id. If `dataDir` was copied too, it need not follow the original.
    refuseOlderLogs(options, logs)
  }
  if (options.isWithoutLog !== true) checkDeletedLogs(options)
  if (options.isDistributed) checkDeletedData(options)
  // Each log directory gets its own id, so that a former one is recognised if it is mounted again.
  const keptId = isOtherPlace ? undefined : data?.id
  if (isApart) writeNotes(options, keptId ?? newId(options.random), { logs, data })
  else if (logs !== null) disk.remove(`${snapshotDirectory}/${LOGS_NOTE}`)
}

/**
 * Warns about snapshots without logs. This is not an error if there is no note, because Apache's servers and our first release
 * write no notes.
 */
function warnOfMissingLogs({ disk, directories, logger }: LogPlaceOptions): void {
  const { snapshotDirectory, logDirectory } = directories
  if (newestSnapshot(disk, snapshotDirectory) === null || newestLog(disk, logDirectory) !== null) return
  logger.warn(
    `${snapshotDirectory} has a snapshot, and ${logDirectory} no transaction log. This is normal if nothing was written since the snapshot. ` +
      'If this server had another dataLogDir before, stop it and set that again',
  )
}

/** Whether the directory in the note still exists, and belongs to the same snapshots. */
function isLogDirectoryOf(disk: Disk, { directory, id }: Note): boolean {
  return readNote(disk, `${directory}/${DATA_NOTE}`)?.id === id
}

/** Throws if the log directory of the last start has transactions that the configured one lacks. */
function refuseOlderLogs({ disk, directories }: LogPlaceOptions, former: Note): void {
  const { snapshotDirectory, logDirectory, dataLogDir } = directories
  if (former.directory === logDirectory || isAsNew(disk, logDirectory, former.directory)) return
  const formerDataLogDir = former.directory.replace(/\/version-2$/, '')
  throw new StartupError(
    `the transaction logs of ${snapshotDirectory} are in ${former.directory}, and this configuration looks for them in ${logDirectory}: ` +
      `clients would find old data. Set dataLogDir=${formerDataLogDir}. Or, to have them in ${dataLogDir} from now on, move all files log.* from ${former.directory} to ${logDirectory}`,
    EXIT_DATA_DIRECTORY,
  )
}

/** The note points to another log directory: checks that the logs were moved along. */
function checkMove(options: LogPlaceOptions, former: Note): void {
  const { disk, directories, isDistributed } = options
  const { snapshotDirectory, logDirectory } = directories
  const note = `${snapshotDirectory}/${LOGS_NOTE}`
  refuseOlderLogs(options, former)
  if (newestLog(disk, logDirectory) !== null || newestSnapshot(disk, snapshotDirectory) === null) return
  // The former log directory still has its note, so it was not lost. It just never contained a log.
  if (isLogDirectoryOf(disk, former)) return
  const loss = `the transaction logs of ${snapshotDirectory} were in ${former.directory}, where there are none now`
  if (isDistributed) {
    // The lost transactions may have counted towards a quorum, so the member must not vote with its older snapshot.
    finishLineageChange(options)
    setHistoryAside(options, `${loss}, so that it lacks what was written after the snapshot. Is a disk missing?`)
    return
  }
  throw new StartupError(
    `${loss}: clients would find the data of the last snapshot. If a disk is not mounted, mount it. If the logs are lost for good, ` +
      `remove the file ${note}, and the server starts with that snapshot`,
    EXIT_DATA_DIRECTORY,
  )
}

/** Another volume is mounted at the same path. Its logs may end before the last transactions that this server acknowledged. */
function distrustLogs({ disk, directories, isDistributed, logger }: LogPlaceOptions): void {
  const { snapshotDirectory, logDirectory } = directories
  if (newestLog(disk, logDirectory) === null) return
  if (isDistributed) disownDisk(disk, snapshotDirectory)
  logger.warn(
    `${logDirectory} is not the log directory that ${snapshotDirectory} was last used with, so it may lack the latest writes. ` +
      (isDistributed ? 'This disk counts as new until a leader has synchronised it' : 'Check that the right disk is mounted'),
  )
}

/** An operator may mistake the files `log.*` for text logs. The heartbeat file then shows that the snapshot lacks transactions. */
function checkDeletedLogs({ disk, directories, isDistributed, logger }: LogPlaceOptions): void {
  const { snapshotDirectory, logDirectory } = directories
  const snapshot = newestSnapshot(disk, snapshotDirectory)
  if (snapshot === null || newestLog(disk, logDirectory) !== null) return
  const committedZxid = readHeartbeat({ disk, logDirectory })?.committedZxid ?? 0
  if (committedZxid <= snapshot.zxid || isEpochStart(committedZxid)) return
  if (isDistributed) disownDisk(disk, snapshotDirectory)
  logger.warn(
    `This server had committed ${hexText(committedZxid)}, but has only ${snapshot.path}: the logs were deleted from ${logDirectory}. ` +
      (isDistributed ? 'This disk counts as new until a leader has synchronised it' : 'Clients will find old data'),
  )
}

/** A member has a snapshot before it adopts an epoch. If only the epoch files are left, the disk would not look new. */
function checkDeletedData({ disk, directories, logger }: LogPlaceOptions): void {
  const { snapshotDirectory, logDirectory } = directories
  if (newestSnapshot(disk, snapshotDirectory) !== null || newestLog(disk, logDirectory) !== null) return
  if (!hasAdoptedEpoch(disk, snapshotDirectory) || nameOfOpenFolder(disk, directories) !== null) return
  disownDisk(disk, snapshotDirectory)
  logger.warn(
    `${snapshotDirectory} has an epoch, but no snapshot and no log. This disk counts as new until a leader has synchronised it`,
  )
}

/** Throws if `dataDir` has no snapshots and the logs belong to the snapshots in another directory. */
function refuseForeignLogs({ disk, directories }: LogPlaceOptions, data: Note | null): void {
  const { snapshotDirectory, logDirectory } = directories
  if (data === null || data.directory === snapshotDirectory) return
  if (newestSnapshot(disk, snapshotDirectory) !== null || newestSnapshot(disk, data.directory) === null) return
  throw new StartupError(
    `the transaction logs in ${logDirectory} belong to the snapshots in ${data.directory}, and this configuration looks for those in ${snapshotDirectory}, where there are none: ` +
      `set dataDir=${data.directory.replace(/\/version-2$/, '')}, or move the files of that directory, or give this server a dataLogDir of its own`,
    EXIT_DATA_DIRECTORY,
  )
}

function writeNotes(
  options: LogPlaceOptions,
  id: string,
  known: { readonly logs: Note | null; readonly data: Note | null },
): void {
  const { disk, directories, logger } = options
  const { snapshotDirectory, logDirectory } = directories
  const write = (path: string, directory: string, before: Note | null): void => {
    if (before?.id === id && before.directory === directory) return
    writeFileAtomically(disk, path, Buffer.from(`${JSON.stringify({ directory, id })}\n`))
  }
  try {
    // Write the log directory's note first. After a crash, a note in the snapshot directory alone would suggest that the logs
    // were lost.
    write(`${logDirectory}/${DATA_NOTE}`, snapshotDirectory, known.data)
    write(`${snapshotDirectory}/${LOGS_NOTE}`, logDirectory, known.logs)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn(`Could not note in ${snapshotDirectory} that its logs are in ${logDirectory}: ${error.message}`)
  }
}

/** Returns null if the file is missing or invalid. */
function readNote(disk: Disk, path: string): Note | null {
  if (!disk.exists(path)) return null
  try {
    const note = JSON.parse(Buffer.from(disk.readFile(path)).toString()) as Partial<Record<keyof Note, unknown>> | null
    const { directory, id } = note ?? {}
    return typeof directory === 'string' && typeof id === 'string' ? { directory, id } : null
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DiskError) return null
    throw error
  }
}

/** Whether the logs in `directory` reach at least as far as those in `former`. */
function isAsNew(disk: Disk, directory: string, former: string): boolean {
  const here = newestLog(disk, directory)
  const there = newestLog(disk, former)
  if (here === null || there === null) return there === null
  if (here.zxid !== there.zxid) return here.zxid > there.zxid
  if (disk.size(here.path) < disk.size(there.path)) return false
  try {
    // Logs are preallocated, so their sizes do not show where they end.
    return lastLoggedZxid(disk, directory, ANY_ENTRY_LENGTH) >= lastLoggedZxid(disk, former, ANY_ENTRY_LENGTH)
  } catch (error) {
    // Recovery reports damage in `directory`, and does not need the other file.
    if (error instanceof CorruptLogError || error instanceof DiskError) return true
    throw error
  }
}

function newestLog(disk: Disk, directory: string): StoredFile | null {
  return newest(disk, directory, LOG_PREFIX)
}

function newestSnapshot(disk: Disk, directory: string): StoredFile | null {
  return newest(disk, directory, SNAPSHOT_PREFIX)
}

function newest(disk: Disk, directory: string, prefix: string): StoredFile | null {
  if (!disk.exists(directory)) return null
  try {
    return listStoredFiles(disk, directory, prefix).at(-1) ?? null
  } catch (error) {
    // We may no longer have access to a former directory.
    if (error instanceof DiskError) return null
    throw error
  }
}

function newId(random: Random): string {
  const part = (): string => random.below(0x100000000).toString(16).padStart(8, '0')
  return part() + part()
}
