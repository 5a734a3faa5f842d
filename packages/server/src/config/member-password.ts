// Keeps a new member from starting with a `quorum.auth.password` that is short enough to guess.

import type { Logger } from '@tskeeper/protocol/basics'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { isPlaceholder } from './password-placeholders.ts'
import type { ServerConfig } from './server-config.ts'

const EXIT_BAD_CONFIG = 2
const MEMBER_PASSWORD_LENGTH_MIN = 16

/** Whether a member without data may start with this `quorum.auth.password`. */
export function isFitForNewMember(password: string): boolean {
  return password.length >= MEMBER_PASSWORD_LENGTH_MIN && !isPlaceholder(password)
}

/**
 * Throws a `StartupError` if a member without data has a short password. A member with data only warns, because its ensemble must run to
 * change the password without an outage. Call it before the start writes any data. Commands that read the configuration do not call it.
 */
export function checkMemberPassword(config: ServerConfig, disk: Disk, logger: Logger): void {
  const password = config.sasl.quorum?.password ?? null
  if (!config.isDistributed || password === null || isFitForNewMember(password)) return
  const problem = `quorum.auth.password has fewer than ${MEMBER_PASSWORD_LENGTH_MIN} characters, so another server could guess it and join`
  const remedy =
    'Give all members a longer one, such as the output of openssl rand -hex 20. For a running ensemble, follow docs/operating/sasl.md'
  if (!hasData(config, disk))
    throw new StartupError(`${problem}. A member without data does not start with it. ${remedy}`, EXIT_BAD_CONFIG)
  logger.warn(`${problem}. A new or emptied member will not start with it. ${remedy}`)
}

/** Unlike `holdsData`, this needs no write permission, which `doctor` may lack. */
function hasData({ dataDir, dataLogDir }: ServerConfig, disk: Disk): boolean {
  const { snapshotDirectory, logDirectory } = locateDirectories(dataDir, dataLogDir)
  const hasFiles = (directory: string, prefix: string): boolean =>
    disk.exists(directory) && listStoredFiles(disk, directory, prefix).length > 0
  return hasFiles(snapshotDirectory, SNAPSHOT_PREFIX) || hasFiles(logDirectory, LOG_PREFIX)
}
