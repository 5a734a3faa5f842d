// The directories that history is read from: those of a server, which may be running, or a copy of them.

import { VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { OverlayDisk } from '@tskeeper/storage/disk/overlay-disk'

export interface HistorySource {
  readonly disk: Disk
  readonly snapshotDirectory: string
  readonly logDirectory: string
  /** The directories with journals: this server's log directory, and optionally those of other members. */
  readonly journalDirectories: readonly string[]
  /** The current time. Without it, timestamps in the future and outdated directories are not detected. */
  readonly clock?: { nowMs(): number; sleep(timeMs: number): Promise<void> }
}

/** The history is unreadable or does not cover the requested moment. The message is written for users. */
export class HistoryError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'HistoryError'
  }
}

/**
 * Opens the snapshots and logs in `dataDir` and `dataLogDir`, or in their `version-2` subdirectories. `otherLogDirs` are the log
 * directories of other members; only their journals are read. Throws `HistoryError`.
 */
export function openHistory(
  disk: Disk,
  dataDir: string,
  dataLogDir: string | null,
  otherLogDirs: readonly string[] = [],
): HistorySource {
  for (const path of [dataDir, dataLogDir, ...otherLogDirs]) {
    if (path !== null && !disk.exists(path)) throw new HistoryError(`There is nothing at ${path}`)
  }
  const snapshotDirectory = resolveVersion2Directory(disk, dataDir)
  const logDirectory = dataLogDir === null ? snapshotDirectory : resolveVersion2Directory(disk, dataLogDir)
  const journalDirectories = [logDirectory, ...otherLogDirs.map((path) => resolveVersion2Directory(disk, path))]
  const readOnly = Object.assign(new OverlayDisk(disk), { isWritable: () => false, freeBytes: disk.freeBytes.bind(disk) })
  const source = { disk: readOnly, snapshotDirectory, logDirectory, journalDirectories }
  const count = (directory: string, prefix: string): number => listStoredFiles(disk, directory, prefix).length
  if (count(logDirectory, LOG_PREFIX) > 0 || count(snapshotDirectory, SNAPSHOT_PREFIX) > 0) return source
  throw new HistoryError(
    `${dataDir} has neither snapshots nor transaction logs, nor a directory ${VERSION_DIRECTORY} with some: give the dataDir of a server`,
  )
}

/** Returns the `version-2` subdirectory if there is one, and otherwise the path itself. */
export function resolveVersion2Directory(disk: Disk, path: string): string {
  const below = `${path}/${VERSION_DIRECTORY}`
  return disk.exists(below) ? below : path
}
