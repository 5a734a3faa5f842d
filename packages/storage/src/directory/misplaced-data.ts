// Detects a wrong `dataDir`. A server that finds no data would otherwise silently start with an empty tree.

import type { Logger } from '@tskeeper/protocol/basics'
import type { Disk } from '../disk/disk.ts'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '../disk/file-names.ts'
import { StartupError } from '../disk/startup-error.ts'
import { DATA_DIRECTORY_EXIT_CODE, type DataDirectories, locateDirectories } from './data-directories.ts'

/** The values of `dataDir` in sample configurations and distribution packages. */
const DEFAULT_LOCATIONS = ['/var/lib/zookeeper', '/tmp/zookeeper']

export interface MisplacedDataOptions {
  readonly disk: Disk
  readonly directories: DataDirectories
  readonly logger: Logger
}

/** Throws a `StartupError` if `dataDir` is itself a `version-2` directory with data. Warns about data in a default location. */
export function checkForMisplacedData({ disk, directories, logger }: MisplacedDataOptions): void {
  const { dataDir, snapshotDirectory, logDirectory } = directories
  if (holdsData(disk, snapshotDirectory) || holdsData(disk, logDirectory)) return
  if (/[\\/]version-2$/.test(dataDir) && holdsData(disk, dataDir)) {
    const right = dataDir.slice(0, -'/version-2'.length)
    throw new StartupError(
      `dataDir=${dataDir} holds the data itself, but the server looks in ${snapshotDirectory}: set dataDir=${right}`,
      DATA_DIRECTORY_EXIT_CODE,
    )
  }
  for (const location of DEFAULT_LOCATIONS) {
    const usual = locateDirectories(location, location).snapshotDirectory
    if (usual !== snapshotDirectory && holdsData(disk, usual))
      logger.warn(
        `${snapshotDirectory} is empty, and ${usual} has the data of a server. To use that data, set dataDir=${location}`,
      )
  }
}

/** Whether this `version-2` directory has a snapshot or a log that this user could serve. */
export function holdsData(disk: Disk, directory: string): boolean {
  if (!disk.exists(directory) || !disk.isWritable(directory)) return false
  return [SNAPSHOT_PREFIX, LOG_PREFIX].some((prefix) => listStoredFiles(disk, directory, prefix).length > 0)
}
