// The data directories: `<dataDir>/version-2` for snapshots and epoch files, `<dataLogDir>/version-2` for transaction logs.

import type { Logger } from '@tskeeper/protocol/basics'
import { type Disk, DiskError } from '../disk/disk.ts'
import { directoryOf, LOG_PREFIX, listRegularFiles, removeUnfinishedFiles, SNAPSHOT_PREFIX } from '../disk/file-names.ts'
import { StartupError } from '../disk/startup-error.ts'
import { LATER_LINES, readText } from '../disk/text-file.ts'

export const VERSION_DIRECTORY = 'version-2'

/** Exit code when the server cannot start because of its directories. */
export const DATA_DIRECTORY_EXIT_CODE = 3

export interface DataDirectories {
  /** The two paths from the configuration, without a trailing slash. */
  readonly dataDir: string
  readonly dataLogDir: string
  /** Contains the snapshots and epoch files. */
  readonly snapshotDirectory: string
  /** Transaction logs; the same as `snapshotDirectory` unless `dataLogDir` is set. */
  readonly logDirectory: string
  /**
   * The possible paths of the `initialize` marker, which allows a start without data even if the configuration forbids it.
   * Apache's server looks for it in `dataLogDir`, and Apache's script creates it in `dataDir`.
   */
  readonly initializeFiles: readonly string[]
}

export interface OpenDirectoriesOptions {
  readonly disk: Disk
  readonly dataDir: string
  readonly dataLogDir: string
  /** `zookeeper.datadir.autocreate`: create missing directories. */
  readonly isAutocreateAllowed: boolean
  readonly logger: Logger
}

/** Computes the paths without accessing the disk. */
export function locateDirectories(dataDir: string, dataLogDir: string): DataDirectories {
  const data = withoutTrailingSlash(dataDir)
  const log = withoutTrailingSlash(dataLogDir)
  return {
    dataDir: data,
    dataLogDir: log,
    snapshotDirectory: `${data}/${VERSION_DIRECTORY}`,
    logDirectory: `${log}/${VERSION_DIRECTORY}`,
    initializeFiles: log === data ? [`${log}/initialize`] : [`${log}/initialize`, `${data}/initialize`],
  }
}

/** Creates missing directories and checks that all are usable. Throws a `StartupError` with exit code 3 otherwise. */
export function prepareDirectories(options: OpenDirectoriesOptions): DataDirectories {
  const directories = locateDirectories(options.dataDir, options.dataLogDir)
  const { snapshotDirectory, logDirectory } = directories
  prepare(options, snapshotDirectory, 'data directory')
  if (logDirectory !== snapshotDirectory) prepare(options, logDirectory, 'log directory')
  return directories
}

/**
 * Like `prepareDirectories`, but also rejects files in the wrong directory and removes the unfinished files of an earlier run.
 * The caller must hold the directory lock.
 */
export function openDirectories(options: OpenDirectoriesOptions): DataDirectories {
  const { disk, logger } = options
  const directories = prepareDirectories(options)
  const { snapshotDirectory, logDirectory } = directories
  if (logDirectory !== snapshotDirectory) {
    refuseMisplaced(disk, logDirectory, 'log directory', SNAPSHOT_PREFIX, 'snapshot', options.dataDir)
    refuseMisplaced(disk, snapshotDirectory, 'data directory', LOG_PREFIX, 'transaction log', options.dataLogDir)
  }
  for (const directory of new Set([snapshotDirectory, logDirectory])) {
    for (const path of removeUnfinishedFiles(disk, directory))
      logger.info(`Removed ${path}, which an earlier run left unfinished`)
  }
  return directories
}

/**
 * Reads the server id from the first line of `<dataDir>/myid`; null if the file is missing. Throws `StartupError` or `TextError`.
 */
export function readMyId(disk: Disk, dataDir: string): number | null {
  const path = `${withoutTrailingSlash(dataDir)}/myid`
  if (!disk.exists(path)) return null
  const text = (readText(disk.readFile(path), path, LATER_LINES).split('\n', 1)[0] ?? '').trim()
  if (!/^[+-]?[0-9]{1,15}$/.test(text)) throw new StartupError(`serverid ${text} is not a number (in ${path})`, 2)
  return Number(text)
}

function prepare(options: OpenDirectoriesOptions, directory: string, purpose: string): void {
  const { disk } = options
  if (!disk.exists(directory)) {
    if (!options.isAutocreateAllowed) {
      throw new StartupError(
        `the ${purpose} ${directory} does not exist, and zookeeper.datadir.autocreate=false prevents its creation: create it, or set that property to true`,
        DATA_DIRECTORY_EXIT_CODE,
      )
    }
    create(disk, directory, purpose)
  } else if (isWithoutData(disk, directory)) syncParents(disk, directory)
  if (!disk.isWritable(directory)) {
    throw new StartupError(
      `the ${purpose} ${directory} is not writable: check its owner and permissions`,
      DATA_DIRECTORY_EXIT_CODE,
    )
  }
  translate(`the ${purpose} ${directory} cannot be read: it must be a directory`, () => disk.list(directory))
}

function create(disk: Disk, directory: string, purpose: string): void {
  const missing: string[] = []
  for (let path = directory; !disk.exists(path); path = directoryOf(path)) missing.push(path)
  translate(`the ${purpose} ${directory} cannot be created: check the permissions of the directory above it`, () => {
    // Create the data directory in a call of its own, so that it is as private as the `version-2` in it.
    for (const path of missing.slice(0, 2).reverse()) disk.makeDirectory(path)
    // A synced file is durable only if the entries of its parent directories are durable, too.
    for (const path of missing) disk.syncDirectory(directoryOf(path))
  })
}

function isWithoutData(disk: Disk, directory: string): boolean {
  const prefixes = [LOG_PREFIX, SNAPSHOT_PREFIX]
  return translate(`${directory} cannot be read: it must be a directory`, () => disk.list(directory)).every(
    (name) => !prefixes.some((prefix) => name.startsWith(`${prefix}.`)),
  )
}

/** Makes the directory itself durable. An earlier start may have created it and crashed before the sync. */
function syncParents(disk: Disk, directory: string): void {
  for (const path of [directory, directoryOf(directory)]) {
    try {
      disk.syncDirectory(directoryOf(path))
    } catch (error) {
      // A parent directory that we may not read needs no sync, because we cannot have created a directory in it.
      if (!(error instanceof DiskError) || !['EACCES', 'EPERM'].includes(error.code)) throw error
    }
  }
}

/** Runs the operation and turns a `DiskError` into a `StartupError` with this message and the error code. */
function translate<T>(message: string, operation: () => T): T {
  try {
    return operation()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new StartupError(`${message} (${error.code})`, DATA_DIRECTORY_EXIT_CODE, { cause: error })
  }
}

function refuseMisplaced(
  disk: Disk,
  directory: string,
  purpose: string,
  prefix: string,
  kind: string,
  rightLocation: string,
): void {
  const name = listRegularFiles(disk, directory).find((candidate) => candidate.startsWith(`${prefix}.`))
  if (name === undefined) return
  throw new StartupError(
    `the ${purpose} ${directory} holds the ${kind} ${name}, which belongs below ${rightLocation}: ` +
      'move the file, or check that dataDir and dataLogDir are not swapped',
    DATA_DIRECTORY_EXIT_CODE,
  )
}

function withoutTrailingSlash(path: string): string {
  return path.length > 1 && path.endsWith('/') ? path.slice(0, -1) : path
}
