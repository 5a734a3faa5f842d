// Preserves both versions of the data when a running server's data directory is replaced (see pinned-files.ts). A standalone server saves
// its in-memory tree to quarantine. An ensemble member quarantines the files that the operator put in place.

import { hexText } from '@tskeeper/protocol/basics'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { writeFileAtomically } from '../disk/atomic-file.ts'
import { DiskError } from '../disk/disk.ts'
import {
  directoryOf,
  LOG_PREFIX,
  listRegularFiles,
  listStoredFiles,
  SNAPSHOT_PREFIX,
  type StoredFile,
} from '../disk/file-names.ts'
import { ANY_ENTRY_LENGTH } from '../log/log-cursor.ts'
import { formatSpaceShortage, noSpaceError } from '../snapshot/snapshot-space.ts'
import { VERSION_DIRECTORY } from './data-directories.ts'
import { type HistoryStore, quarantineFiles, removeEmptyQuarantineFolders } from './quarantine/history-switch.ts'
import {
  listQuarantineFolders,
  newQuarantineFolderName,
  quarantinedLogsPath,
  quarantinedSnapshotsPath,
  README_FILE,
  SET_ASIDE,
} from './quarantine/quarantine-folder.ts'
import {
  formatQuarantineReadme,
  MEMORY_SNAPSHOT_FOLDER_SUFFIX,
  SWAPPED_DIRECTORY_FOLDER_SUFFIX,
} from './quarantine/quarantine-messages.ts'
import { isFileCorruptionError } from './recovery.ts'
import { lastLoggedZxid } from './txn-log-truncate.ts'

export function formatSwappedDirectoryWarning(foreign: readonly string[]): string {
  return `another directory with data has taken the place of ${foreign.join(' and ')} while the server was running`
}

/** Quarantines all files of the swapped-in directories, including the epoch files and disk record, which are as stale as the data. */
export function quarantineForeignFiles(store: HistoryStore, all: readonly string[]): void {
  const { disk, directories, clock, logger } = store
  const foreign = all.filter((directory) => disk.isWritable(directory))
  // Rename unwritable directories as a whole, which works even for a copy that root has made.
  for (const directory of all.filter((each) => !foreign.includes(each))) {
    const path = `${directory}.${SWAPPED_DIRECTORY_FOLDER_SUFFIX}`
    const free = disk.exists(path) ? `${path}-${clock.nowMs()}` : path
    disk.rename(directory, free)
    logger.warn(`Renamed ${directory} to ${free}, because it is not writable. To restore it, run "bin/tskeeper restore ${free}"`)
  }
  if (foreign.length === 0) return
  // Remove the empty folders left by an earlier attempt that ran out of space.
  removeEmptyQuarantineFolders(store)
  const filesOf = (directory: string, prefix: string): StoredFile[] =>
    foreign.includes(directory) ? listStoredFiles(disk, directory, prefix) : []
  const snapshots = filesOf(directories.snapshotDirectory, SNAPSHOT_PREFIX)
  const logs = filesOf(directories.logDirectory, LOG_PREFIX)
  const lastZxid = Math.max(snapshots.at(-1)?.zxid ?? 0, logs.length === 0 ? 0 : endOfLogs(store))
  const text = `${formatSwappedDirectoryWarning(foreign)}, and a member must not vote with an operator's copy. The files are unchanged`
  const folder = quarantineFiles(store, { reason: { word: SWAPPED_DIRECTORY_FOLDER_SUFFIX, text }, lastZxid, snapshots, logs })
  for (const directory of foreign) {
    const target = (directory === directories.snapshotDirectory ? quarantinedSnapshotsPath : quarantinedLogsPath)(
      directories,
      folder,
    )
    for (const name of listRegularFiles(disk, directory))
      if (name !== SET_ASIDE) disk.rename(`${directory}/${name}`, `${target}/${name}`)
    for (const path of [target, directory]) disk.syncDirectory(path)
  }
}

/** The last zxid in the logs; 0 if the newest log is corrupt. */
function endOfLogs({ disk, directories }: HistoryStore): number {
  try {
    return lastLoggedZxid(disk, directories.logDirectory, ANY_ENTRY_LENGTH)
  } catch (error) {
    if (isFileCorruptionError(error)) return 0
    throw error
  }
}

export interface MemorySnapshotSource {
  /** The reason for operators, as a clause that follows "because". */
  readonly reason: string
  readonly zxid: number
  /** A lower bound for the size of the snapshot. */
  readonly bytesMin: number
  /** Writes the snapshot durably. */
  readonly write: (directory: string) => void
}

/**
 * Saves a tree in a new quarantine folder, and returns the folder's path. Tries `dataDir` and then `dataLogDir`, and changes nothing in
 * their `version-2`. Throws a `DiskError` if neither works.
 */
export function saveMemorySnapshot(store: HistoryStore, tree: MemorySnapshotSource): string {
  const { dataDir, dataLogDir } = store.directories
  try {
    return saveTreeIn(store, dataDir, tree)
  } catch (error) {
    if (!(error instanceof DiskError) || dataLogDir === dataDir) throw error
    return saveTreeIn(store, dataLogDir, tree)
  }
}

function saveTreeIn({ disk, directories, clock }: HistoryStore, base: string, tree: MemorySnapshotSource): string {
  const freeBytes = disk.freeBytes(base)
  // Some network file systems report no size at all.
  if (freeBytes < tree.bytesMin && disk.totalBytes?.(base) !== 0)
    throw noSpaceError(base, formatSpaceShortage(tree.bytesMin, freeBytes))
  const atMs = clock.nowMs()
  const folder = `${base}/${SET_ASIDE}/${newQuarantineFolderName(disk, directories, atMs, MEMORY_SNAPSHOT_FOLDER_SUFFIX)}`
  const version = `${folder}/${VERSION_DIRECTORY}`
  const like = `${base}/${VERSION_DIRECTORY}`
  try {
    // The permissions of `version-2` may be all that protects the data.
    disk.makeDirectory(version, disk.exists(like) ? like : base)
    for (const path of [base, directoryOf(folder), folder]) disk.syncDirectory(path)
    tree.write(version)
  } catch (error) {
    // Clean up, because the caller retries repeatedly.
    for (const path of [version, folder]) if (disk.exists(path)) disk.remove(path)
    throw error
  }
  const snapshots = listStoredFiles(disk, version, SNAPSHOT_PREFIX)
  const change = { reason: { word: MEMORY_SNAPSHOT_FOLDER_SUFFIX, text: tree.reason }, lastZxid: tree.zxid, snapshots, logs: [] }
  try {
    writeFileAtomically(
      disk,
      `${folder}/${README_FILE}`,
      utf8Bytes(formatQuarantineReadme({ change, atMs, snapshots: folder, logs: folder })),
    )
  } catch (error) {
    // Ignore a failure to write the README: the tree is saved, and the server's log names the folder.
    if (!(error instanceof DiskError)) throw error
  }
  return folder
}

/** The path of a snapshot that `saveMemorySnapshot` has written at this zxid, or null. */
export function findMemorySnapshotAt({ disk, directories }: HistoryStore, zxid: number): string | null {
  const snapshots = listQuarantineFolders(disk, directories)
    .filter(({ name }) => name.includes(`-${MEMORY_SNAPSHOT_FOLDER_SUFFIX}`))
    .flatMap(({ paths }) => paths.map((path) => `${path}/${VERSION_DIRECTORY}`))
    .flatMap((version) => (disk.exists(version) ? listStoredFiles(disk, version, SNAPSHOT_PREFIX) : []))
  return snapshots.findLast((file) => file.zxid === zxid)?.path ?? null
}

export function formatMemorySnapshotMessage(folder: string, zxid: number): string {
  return (
    `It has saved its tree, up to zxid ${hexText(zxid)}, in ${folder}, where no start loads it. The next start uses the files that are in version-2 now. ` +
    `To go back to the saved tree, start the server and run "bin/tskeeper restore ${folder}"`
  )
}
