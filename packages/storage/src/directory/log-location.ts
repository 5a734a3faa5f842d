// Checks that `dataDir` and `dataLogDir` belong together.
//
// If `dataLogDir` is removed or changed by mistake, the server finds snapshots without the later transactions and serves stale
// data. To detect this, each directory has a pointer file with the path of the other and a shared id. There are no pointer files without
// `dataLogDir`.

import type { Random } from '@tskeeper/protocol/basics'
import { writeFileAtomically } from '../disk/atomic-file.ts'
import { type Disk, DiskError } from '../disk/disk.ts'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '../disk/file-names.ts'
import { StartupError } from '../disk/startup-error.ts'
import { CorruptLogError } from '../log/corrupt-log-error.ts'
import { ANY_ENTRY_LENGTH } from '../log/log-cursor.ts'
import { DATA_DIRECTORY_EXIT_CODE } from './data-directories.ts'
import { diskRecordPaths } from './disk-record.ts'
import type { HistoryStore } from './quarantine/history-switch.ts'
import { lastLoggedZxid } from './txn-log-truncate.ts'

/** The pointer file in the snapshot directory that points to the logs. */
export const LOGS_POINTER_FILE = 'tskeeper.logs'
/** The pointer file in the log directory that points to the snapshots. */
export const DATA_POINTER_FILE = 'tskeeper.data'

interface PointerFile {
  readonly directory: string
  readonly id: string
}

export interface LogLocationOptions extends Pick<HistoryStore, 'disk' | 'directories' | 'logger'> {
  readonly random: Random
  readonly isDistributed: boolean
}

export interface LogLocationCheck {
  /** Why the log directory may lack the logs of the last run, or null. */
  readonly doubt: string | null
  /** Records that the two directories belong together, which resolves `doubt`. */
  confirm(): void
}

/** Throws a `StartupError` if data is in a directory that the configuration no longer points to. Modifies no files. */
export function checkLogLocation(options: LogLocationOptions): LogLocationCheck {
  const { disk, directories } = options
  const { snapshotDirectory, logDirectory } = directories
  const isApart = logDirectory !== snapshotDirectory
  const logs = readPointerFile(disk, `${snapshotDirectory}/${LOGS_POINTER_FILE}`)
  const data = isApart ? readPointerFile(disk, `${logDirectory}/${DATA_POINTER_FILE}`) : null
  const isOtherLocation = logs !== null && data?.id !== logs.id
  if (logs === null) {
    refuseForeignLogs(options, data)
    if (data === null) warnOfMissingLogs(options)
  } else if (isOtherLocation || (data?.directory === snapshotDirectory && isLogDirectoryOf(disk, logs))) {
    // Also check a copied log directory, which has the same id. If `dataDir` was copied too, the copy may lag behind the original.
    refuseOlderLogs(options, logs)
  }
  return {
    doubt: isOtherLocation ? doubtAfterMove(options, logs, data) : null,
    confirm() {
      // Each log directory gets its own id, so that a former one is recognised if it is mounted again.
      const keptId = isOtherLocation ? undefined : data?.id
      if (isApart) writePointerFiles(options, keptId ?? newId(options.random), { logs, data })
      else if (logs !== null) disk.remove(`${snapshotDirectory}/${LOGS_POINTER_FILE}`)
    },
  }
}

/**
 * Warns about snapshots without logs. This is not an error if there is no pointer file, because Apache's servers and our first release
 * write no pointer files.
 */
function warnOfMissingLogs({ disk, directories, logger }: LogLocationOptions): void {
  const { snapshotDirectory, logDirectory } = directories
  if (newestSnapshot(disk, snapshotDirectory) === null || newestLog(disk, logDirectory) !== null) return
  // No warning is needed if `diskRecord` exists, because it shows whether there were logs.
  if (diskRecordPaths(directories).some((path) => disk.exists(path))) return
  logger.warn(
    `${snapshotDirectory} has a snapshot, and ${logDirectory} no transaction log. This is normal if nothing was written since the snapshot. ` +
      'If this server had another dataLogDir before, stop it and set that again',
  )
}

/** The directories named by the two pointer files; null unless both exist and agree. For a copied directory, returns the original paths. */
export function readDirectoryPointers(disk: Disk, snapshotDirectory: string): { snapshots: string; logs: string } | null {
  const logs = readPointerFile(disk, `${snapshotDirectory}/${LOGS_POINTER_FILE}`)
  const data = logs && readPointerFile(disk, `${logs.directory}/${DATA_POINTER_FILE}`)
  return logs !== null && data?.id === logs.id ? { snapshots: data.directory, logs: logs.directory } : null
}

/** Whether the log directory named in a pointer file still exists, and has a pointer file with the same id. */
function isLogDirectoryOf(disk: Disk, { directory, id }: PointerFile): boolean {
  return readPointerFile(disk, `${directory}/${DATA_POINTER_FILE}`)?.id === id
}

/** Throws if the log directory of the last start has transactions that the configured one lacks. */
function refuseOlderLogs({ disk, directories }: LogLocationOptions, former: PointerFile): void {
  const { snapshotDirectory, logDirectory, dataLogDir } = directories
  if (former.directory === logDirectory || isAsNew(disk, logDirectory, former.directory)) return
  const formerDataLogDir = former.directory.replace(/\/version-2$/, '')
  throw new StartupError(
    `the transaction logs of ${snapshotDirectory} are in ${former.directory}, and this configuration looks for them in ${logDirectory}: ` +
      `clients would find old data. Set dataLogDir=${formerDataLogDir}. Or, to have them in ${dataLogDir} from now on, move all files log.* from ${former.directory} to ${logDirectory}`,
    DATA_DIRECTORY_EXIT_CODE,
  )
}

/** Explains why logs may be missing when the pointer file refers to a different log directory. Null if there is no reason to object. */
function doubtAfterMove(
  { disk, directories, isDistributed, logger }: LogLocationOptions,
  former: PointerFile,
  data: PointerFile | null,
): string | null {
  const { snapshotDirectory, logDirectory } = directories
  if (newestLog(disk, logDirectory) === null) {
    // If the former log directory still has its pointer file, it was not lost. It just never contained a log.
    if (newestSnapshot(disk, snapshotDirectory) === null || isLogDirectoryOf(disk, former)) return null
    return `the transaction logs were in ${former.directory}, where there are none now. If a disk is not mounted, mount it`
  }
  if (data === null || former.directory !== logDirectory) return null
  const doubt = `${logDirectory} is not the log directory that ${snapshotDirectory} was last used with. Check that the right disk is mounted`
  if (isDistributed) return doubt
  logger.warn(doubt)
  return null
}

/** Throws if `dataDir` has no snapshots and the logs belong to the snapshots in another directory. */
function refuseForeignLogs({ disk, directories }: LogLocationOptions, data: PointerFile | null): void {
  const { snapshotDirectory, logDirectory } = directories
  if (data === null || data.directory === snapshotDirectory) return
  if (newestSnapshot(disk, snapshotDirectory) !== null || newestSnapshot(disk, data.directory) === null) return
  throw new StartupError(
    `the transaction logs in ${logDirectory} belong to the snapshots in ${data.directory}, and this configuration looks for those in ${snapshotDirectory}, where there are none: ` +
      `set dataDir=${data.directory.replace(/\/version-2$/, '')}, or move the files of that directory, or give this server a dataLogDir of its own`,
    DATA_DIRECTORY_EXIT_CODE,
  )
}

function writePointerFiles(
  options: LogLocationOptions,
  id: string,
  known: { readonly logs: PointerFile | null; readonly data: PointerFile | null },
): void {
  const { disk, directories, logger } = options
  const { snapshotDirectory, logDirectory } = directories
  const write = (path: string, directory: string, before: PointerFile | null): void => {
    if (before?.id === id && before.directory === directory) return
    writeFileAtomically(disk, path, Buffer.from(`${JSON.stringify({ directory, id })}\n`))
  }
  try {
    // Write the log directory's pointer file first. After a crash, a pointer file in the snapshot directory alone would suggest that
    // the logs were lost.
    write(`${logDirectory}/${DATA_POINTER_FILE}`, snapshotDirectory, known.data)
    write(`${snapshotDirectory}/${LOGS_POINTER_FILE}`, logDirectory, known.logs)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn(`Could not note in ${snapshotDirectory} that its logs are in ${logDirectory}: ${error.message}`)
  }
}

/** Returns null if the file is missing or invalid. */
function readPointerFile(disk: Disk, path: string): PointerFile | null {
  if (!disk.exists(path)) return null
  try {
    const pointer = JSON.parse(Buffer.from(disk.readFile(path)).toString()) as Partial<Record<keyof PointerFile, unknown>> | null
    const { directory, id } = pointer ?? {}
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
    // Ignore unreadable logs: recovery reports corruption in `directory`, and does not need the logs in `former`.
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
