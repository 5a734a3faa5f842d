// Keeps a server from starting with a password that anybody could guess.

import type { Logger } from '@tskeeper/protocol/basics'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { ServerConfig } from './server-config.ts'

const EXIT_BAD_CONFIG = 2
const MEMBER_PASSWORD_LENGTH_MIN = 16

/** A variable that a template has not expanded, anywhere in the value. */
const VARIABLE = /\$\{.*\}|\{\{.*\}\}/
/** What a script or a copied example leaves in place of the whole value. */
const STAND_IN = /^(\s*|#\s.*|\$\w+|\$\(.*\)|%\w+%|<.*>|PASSWORD|\(hidden\))$/
/** What jq, Jinja and JavaScript print for a secret that is missing. */
const MISSING_VALUE = /^(null|none|undefined)$/i

/** Whether the text stands in place of a password. Quotes and a comment around it make it no harder to guess. */
export function isPlaceholder(text: string): boolean {
  const withoutComment = text.replace(/\s+#.*/, '')
  const forms = [text, withoutComment].map((form) => form.replace(/^["']|["']$/g, ''))
  return forms.some((form) => VARIABLE.test(form) || STAND_IN.test(form) || MISSING_VALUE.test(form))
}

/** The two parts of the `ConfigError` for a placeholder. They do not quote the value, which may be a real password after all. */
export function placeholderProblem(key: string): [problem: string, remedy: string] {
  return [
    `${key} is a placeholder, which anybody could guess`,
    'variables, templates and quotes are not expanded, and a missing secret leaves a word such as null. Write the password itself, such as the output of openssl rand -hex 20',
  ]
}

/** Whether a member without data may start with this `quorum.auth.password`. */
export function isFitForNewMember(password: string): boolean {
  return [...password].length >= MEMBER_PASSWORD_LENGTH_MIN && !isPlaceholder(password)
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
