// Keeps two servers from using one directory. They would write logs with the same zxids, and the next start would lose the
// acknowledged writes of one of them. The lock files are in the `version-2` directories, so every path, link or mount that leads
// to the data also leads to the lock.

import { type Clock, type Logger } from '@tskeeper/protocol/basics'
import { type Disk, DiskError, type FileLock, type LockAttempt } from '../disk/disk.ts'
import { directoryOf } from '../disk/file-names.ts'
import { StartupError } from '../disk/startup-error.ts'
import { DATA_DIRECTORY_EXIT_CODE, prepareDirectories } from './data-directories.ts'

/** The lock file in `version-2`. No server or tool, including Apache's, mistakes this name for a log or a snapshot. */
export const LOCK_NAME = 'tskeeper.lock'

/** The settings that locking needs: the directories, and the values that identify this server in an error message. */
interface DirectoryUse {
  readonly dataDir: string
  readonly dataLogDir: string
  readonly dataDirAutocreate: boolean
  readonly clientPort: number | null
  readonly secureClientPort: number | null
  readonly configPath: string | null
}

export interface LockDirectoriesOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly config: DirectoryUse
  readonly logger: Logger
}

/**
 * Creates missing directories and locks them. Throws a `StartupError` that names the holder if one is already locked. Returns
 * null if the disk does not support locks.
 */
export function lockDirectories(options: LockDirectoriesOptions): FileLock | null {
  const { disk, config, logger } = options
  const { snapshotDirectory, logDirectory } = prepareDirectories({
    disk,
    dataDir: config.dataDir,
    dataLogDir: config.dataLogDir,
    isAutocreateAllowed: config.dataDirAutocreate,
    logger,
  })
  const paths = [...new Set([snapshotDirectory, logDirectory])].map((directory) => `${directory}/${LOCK_NAME}`)
  const attempt = tryLock(disk, paths, describeServer(options))
  if (attempt === null) return null
  if (!attempt.isHeld) {
    const directory = directoryOf(attempt.path)
    throw new StartupError(
      `another server uses the directory ${directory}: ${attempt.holder}. Two servers on one directory would lose data. ` +
        'Stop that one first, or give this one a dataDir (and dataLogDir) of its own',
      DATA_DIRECTORY_EXIT_CODE,
    )
  }
  if (attempt.doubt !== null) {
    logger.warn(
      `${snapshotDirectory} was last used by ${attempt.doubt}, and this system cannot tell whether that server still runs: make sure that it does not. ` +
        'Install the program flock (util-linux, busybox) to let servers check this automatically',
    )
  }
  return attempt
}

function tryLock(disk: Disk, paths: readonly string[], about: string): LockAttempt | null {
  try {
    return disk.lock?.(paths, about) ?? null
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new StartupError(
      `the lock ${error.path}, which keeps other servers out of the directory, cannot be written: check its owner and permissions (${error.code})`,
      DATA_DIRECTORY_EXIT_CODE,
      { cause: error },
    )
  }
}

/** Describes this server for the lock file, so that an operator can identify it. */
function describeServer({ clock, config }: LockDirectoriesOptions): string {
  const { clientPort, secureClientPort, configPath } = config
  return [
    `running since ${new Date(clock.nowMs()).toISOString()}`,
    ...(clientPort === null ? [] : [`clients on port ${clientPort}`]),
    ...(secureClientPort === null ? [] : [`clients with TLS on port ${secureClientPort}`]),
    ...(configPath === null ? [] : [`configured by ${configPath}`]),
  ].join(', ')
}
