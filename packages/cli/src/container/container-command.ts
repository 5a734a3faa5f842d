// `tskeeper container [--leave-root | --no-server]`: writes zoo.cfg and myid from the environment, for docker/entrypoint.sh.
// The output is shell code, which the script evaluates:
//
//   data_dir=... log_dir=...   the directories of the data
//   next_user=...              nothing was written: the script starts again as this user
//   export NAME=...            variables for the command

import { accessSync, chmodSync, constants, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { messageOf, silentLogger } from '@tskeeper/protocol/basics'
import {
  type LauncherLog,
  loadConfig,
  parseLaunchArguments,
  parseProperties,
  type ServerConfig,
  shownLine,
  strayDirectoryProblem,
} from '@tskeeper/server/internal/config/index'
import { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
import { errorCodeOf } from '@tskeeper/storage/disk/disk'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { NON_ASCII, readText } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import { readPropertiesFile } from '../command/config-values.ts'
import type { Environment } from '../command/environment.ts'
import { nonEmptyOrNull } from '../command/launch-settings.ts'
import { launcherLog, reportLauncherFailure } from '../server/launcher-log.ts'
import { type ContainerLayout, chooseContainerLayout, planContainerSetup, resolveFileEnvVariables } from './container-plan.ts'
import { ContainerEnvVariables } from './env-variables.ts'
import type { ContainerSetup } from './image-style.ts'
import {
  countServerLines,
  dropsEnsemble,
  ignoredSecurityVariables,
  ineffectiveGrants,
  ineffectiveSettings,
  propertiesIn,
} from './ineffective-settings.ts'

const IMAGE_USER_ID = 1000
const BITNAMI_USER = 1001
const LOGIN_KEY = 'java.security.auth.login.config'
const MARK = "Written from the container's variables at each start. Remove this line to keep your changes."

export async function runContainer([mode]: readonly string[], environment: Environment): Promise<number> {
  const directory = nonEmptyOrNull(environment.variables['ZOO_CONF_DIR']) ?? '/conf'
  const log = (): LauncherLog => containerLog(directory, environment)
  try {
    return setUp(mode, directory, { ...environment, error: (text) => environment.error(log().wrap('INFO', text)) })
  } catch (error) {
    return reportLauncherFailure(error, log(), environment)
  }
}

/** Creates the launcher's log. The variables of any image style can select JSON, because zoo.cfg may not be written yet. */
function containerLog(directory: string, { variables }: Environment): LauncherLog {
  const isAskedFor = Object.entries(variables).some(
    ([name, value]) =>
      /log[._]format\s*=\s*json\b/i.test(`${name}=${value}`) && /^(ZOO|ADDITIONAL_ZOO|KAFKA_OPTS|EXTRA_ARGS)/.test(name),
  )
  return launcherLog(isAskedFor ? { JVMFLAGS: '-Dzookeeper.log.format=json' } : variables, [`${directory}/zoo.cfg`])
}

function setUp(mode: string | undefined, directory: string, environment: Environment): number {
  const variables = new ContainerEnvVariables(environment.variables, readTextFile)
  const placement = chooseContainerLayout(variables, { mountPoints: mountPoints(), hasData, wasUsed })
  // The entry point creates the directories. Docker's `--env-file` keeps quotes, which would put the data outside its volume.
  for (const key of ['dataDir', 'dataLogDir'] as const) {
    const problem = strayDirectoryProblem(key, placement[key], existsSync)
    if (problem !== null) throw new CommandError(problem)
  }
  const assign = (name: string, value: string): void => environment.out(`${name}='${value.replaceAll("'", "'\\''")}'\n`)
  if (mode === '--leave-root') {
    // Remove the generated files, which an earlier command may have written as root.
    for (const name of ['zoo.cfg', 'zoo_jaas.conf', 'java.env']) writeMarked(`${directory}/${name}`, '', null)
    assign('data_dir', placement.dataDir)
    assign('log_dir', placement.dataLogDir)
    assign('next_user', String(IMAGE_USER_ID))
    // Read the secret files now, because they may be readable only by root.
    for (const [name, value] of resolveFileEnvVariables(placement, variables)) {
      environment.out(`unset ${name}_FILE\n`)
      assign(`export ${name}`, value)
    }
    return 0
  }
  if (needsOtherUser(placement)) {
    assign('data_dir', placement.dataDir)
    assign('next_user', String(BITNAMI_USER))
    return 0
  }
  let setup: ContainerSetup
  try {
    const lacksLogs = placement.lacksLogs && !namesUsedLogs(`${directory}/zoo.cfg`)
    setup = planContainerSetup({ ...placement, lacksLogs }, variables)
  } catch (error) {
    // With `--no-server`, a wrapper script may still add the missing variables, so the error is not fatal. Remove the generated
    // zoo.cfg, so that the script cannot start a server without running the entry point again.
    if (mode !== '--no-server' || !(error instanceof CommandError) || !writeMarked(`${directory}/zoo.cfg`, '', null)) throw error
    environment.error(`No zoo.cfg is written yet: ${error.message}\n`)
    return 0
  }
  const dataDir = writeConfiguration(directory, placement, setup, environment)
  // An earlier run of the entry point may have written the default id before a wrapper script computed the real one. So replace
  // `myid` as long as there is no data.
  if (placement.style.name !== 'official' && setup.id !== null && !hasData(dataDir)) setup.isIdReplaced = true
  writeId(dataDir, setup)
  for (const note of setup.notes) environment.error(`${note}\n`)
  for (const [name, value] of setup.exported) assign(`export ${name}`, value)
  return 0
}

/** Writes zoo.cfg and its companion files. Returns the directory for `myid`. */
function writeConfiguration(
  directory: string,
  placement: ContainerLayout,
  setup: ContainerSetup,
  environment: Environment,
): string {
  const { style, dataDir } = placement
  const path = `${directory}/zoo.cfg`
  const loginPath = `${directory}/zoo_jaas.conf`
  if (setup.logins.length > 0) setup.settings.set(LOGIN_KEY, loginPath)
  const text = [...[...setup.settings].map(([key, value]) => `${key}=${value}`), ...setup.lines, ...setup.addedLines, ''].join(
    '\n',
  )
  const flags = serverFlags(directory, setup, environment)
  checkIgnoredVariables(path, text, setup, flags)
  if (style.name === 'official') {
    // Use mode 0600 if the user added lines to zoo.cfg, because they may hold passwords.
    if (isOurs(path)) write(path, text, setup.addedLines.length > 0 ? 0o600 : null)
    else checkSettings(path, readPropertiesFile(path) ?? new Map(), setup, flags)
    return dataDir
  }
  setup.notes.unshift(`The container is set up in the style ${style.name}.`)
  const hasLogins = setup.logins.length > 0
  writeMarked(loginPath, '//', hasLogins ? `${setup.logins.join('\n')}\n` : null)
  if (!writeMarked(path, '#', text))
    setup.notes.push(`${path} already exists, so its settings are used instead of the variables.`)
  const keys = readPropertiesFile(path)
  if (keys === null) throw new CommandError(`${path} cannot be read by user ${process.getuid?.()}.`)
  checkSettings(path, keys, setup, flags)
  checkDirectories(path, keys, placement)
  // Put the JAAS flag into java.env, because zkCli.sh under `docker exec` bypasses the entry point.
  const clientFlags = `CLIENT_JVMFLAGS="-D${LOGIN_KEY}=$ZOOCFGDIR/zoo_jaas.conf \${CLIENT_JVMFLAGS:-}"\n`
  writeMarked(`${directory}/java.env`, '#', hasLogins ? clientFlags : null)
  return nonEmptyOrNull(keys.get('dataDir')) ?? dataDir
}

/** The `-D` flags that the server will get, from variables and from the user's scripts. */
function serverFlags(directory: string, setup: ContainerSetup, { variables }: Environment): string {
  const scripts = ['zookeeper-env.sh', 'java.env'].map((name) => `${directory}/${name}`).filter((file) => !isOurs(file))
  const { properties } = parseLaunchArguments([], { ...variables, ...Object.fromEntries(setup.exported) })
  return [
    ...[...properties].map(([name, value]) => `-D${name}=${value}`),
    ...scripts.map((file) => (isAllowed(file, constants.R_OK) ? readTextFile(file, NON_ASCII).replace(/^[ \t]*#.*/gm, '') : '')),
  ].join(' ')
}

/** Throws if security variables would be ignored. `text` is the generated zoo.cfg, used unless the user has a file at `path`. */
function checkIgnoredVariables(path: string, text: string, setup: ContainerSetup, flags: string): void {
  if (setup.ignored.size === 0) return
  const keys = isOurs(path) ? parseProperties(Buffer.from(text), path) : readPropertiesFile(path)
  const names = ignoredSecurityVariables(setup.ignored, keys ?? new Map(), flags).join(', ')
  if (names === '') return
  throw new CommandError(
    `These variables for TLS or logins would have no effect, and the server could admit more clients than you intend: ${names}. Correct or remove them. ADDITIONAL_ZOOKEEPER_1=key=value adds any line to zoo.cfg.`,
  )
}

/** What the entry point says about the settings of variables that a zoo.cfg overrides. */
export interface DroppedSettings {
  /** Stops the start. */
  readonly error: string | null
  readonly warning: string | null
}

/** For `doctor`: the verdict on a mounted file. Null if the variables are not a container's, or the file is generated. Writes nothing. */
export function checkMountedConfig(path: string, environment: Environment): DroppedSettings | null {
  const variables = new ContainerEnvVariables(environment.variables, readTextFile)
  const signs = variables.names(/^(ZOO_CONF_DIR|ZOO_SERVERS|ZOO_CFG_\w+|ADDITIONAL_ZOOKEEPER_\d+|TSKEEPER_IMAGE_STYLE)$/)
  const keys = signs.length === 0 || isOurs(path) ? null : readPropertiesFile(path)
  if (keys === null) return null
  try {
    const placement = chooseContainerLayout(variables, { mountPoints: mountPoints(), hasData, wasUsed })
    const setup = planContainerSetup({ ...placement, lacksLogs: false }, variables)
    if (setup.logins.length > 0) setup.settings.set(LOGIN_KEY, `${dirname(path)}/zoo_jaas.conf`)
    return findDroppedSettings(path, keys, setup, serverFlags(dirname(path), setup, environment))
  } catch (error) {
    // `docker exec` may lack what the entry point had, such as access to secret files.
    if (!(error instanceof CommandError)) throw error
    return null
  }
}

function checkSettings(path: string, keys: ReadonlyMap<string, string>, setup: ContainerSetup, flags: string): void {
  const { error, warning } = findDroppedSettings(path, keys, setup, flags)
  if (warning !== null) setup.notes.push(`Warning: ${warning}`)
  if (error === null) return
  if (isOurs(path)) rmSync(path)
  throw new CommandError(error)
}

function findDroppedSettings(
  path: string,
  keys: ReadonlyMap<string, string>,
  setup: ContainerSetup,
  flags: string,
): DroppedSettings {
  // A file of the user replaces the members of ZOO_SERVERS and the added lines, too.
  const lines = isOurs(path) ? [] : [...setup.lines.filter((line) => line.startsWith('server.')), ...setup.addedLines]
  const requested = new Map([...setup.settings, ...parseProperties(Buffer.from(lines.join('\n')), 'ZOO_CFG_EXTRA')])
  const lost = ineffectiveSettings(requested, keys, flags, previewConfig(path, setup.id ?? '1', flags)).join(' ')
  const error = isOurs(path)
    ? `ZOO_CFG_EXTRA or ADDITIONAL_ZOOKEEPER_n overrides what other variables ask for: ${lost}. Remove one of the two.`
    : `${path} exists and lacks settings that the variables ask for. Remove the file or the variables, or set: ${lost}`
  const grants = isOurs(path) ? '' : ineffectiveGrants(requested, keys, flags).join(', ')
  return {
    error: lost === '' ? hiddenMembersError(path, keys, requested) : error,
    warning: grants === '' ? null : `${path} exists, so these settings of the variables have no effect: ${grants}`,
  }
}

/** The error if zoo.cfg names a dynamic file that has a single server in place of the requested ensemble; otherwise null. */
function hiddenMembersError(
  path: string,
  keys: ReadonlyMap<string, string>,
  requested: ReadonlyMap<string, string>,
): string | null {
  const dynamicPath = nonEmptyOrNull(keys.get('dynamicConfigFile'))
  const listed = dynamicPath === null ? null : readPropertiesFile(dynamicPath)
  // The server itself refuses a dynamic file that it cannot read.
  if (listed === null || !dropsEnsemble(requested, listed)) return null
  const lines = [...requested].filter(([key]) => key.startsWith('server.')).map(([key, value]) => shownLine({ key, value }))
  return (
    `${path} takes its members from ${dynamicPath}, which lists at most one voter, but the variables ask for an ensemble: ${lines.join(' ')}. ` +
    'To run alone, name only this server in the variables. To grow, start it like that, and add the others with tskeeper member add.'
  )
}

/**
 * The configuration that the server will load; null if it is invalid. `id` stands in for `myid`, which is written only after the checks.
 */
function previewConfig(path: string, id: string, flags: string): ServerConfig | null {
  const isFutureId = (file: string): boolean => file.endsWith('/myid') && !existsSync(file)
  const disk = new (class extends NodeDisk {
    override exists(file: string): boolean {
      return isFutureId(file) || super.exists(file)
    }
    override readFile(file: string): Uint8Array {
      return isFutureId(file) ? Buffer.from(id) : super.readFile(file)
    }
  })()
  try {
    return loadConfig(path, { disk, logger: silentLogger, workingDirectory: process.cwd(), properties: propertiesIn(flags) })
  } catch (error) {
    if (!(error instanceof StartupError)) throw error
    return null
  }
}

/** Whether a user-supplied zoo.cfg points to a transaction log directory that has been used. It need not be the image's default. */
function namesUsedLogs(path: string): boolean {
  const keys = isOurs(path) ? null : readPropertiesFile(path)
  const logs = nonEmptyOrNull(keys?.get('dataLogDir')) ?? nonEmptyOrNull(keys?.get('dataDir'))
  return logs !== null && wasUsed(logs)
}

/** Throws if the user's own zoo.cfg points to an empty directory while the data is elsewhere. */
function checkDirectories(path: string, keys: ReadonlyMap<string, string>, placement: ContainerLayout): void {
  const dataDir = nonEmptyOrNull(keys.get('dataDir')) ?? placement.dataDir
  const named = { dataDir, dataLogDir: nonEmptyOrNull(keys.get('dataLogDir')) ?? dataDir }
  for (const key of ['dataDir', 'dataLogDir'] as const)
    if (hasData(placement[key]) && !wasUsed(named[key]))
      throw new CommandError(
        `${path} points to the empty directory ${named[key]}, but there is data in ${placement[key]}. Set ${key}=${placement[key]}, or move that data away.`,
      )
}

function writeId(dataDir: string, { id, isIdReplaced, settings, notes }: ContainerSetup): void {
  const path = `${dataDir}/myid`
  const old = existsSync(path) ? readTextFile(path).trim() : null
  // In release 0.2.0 and earlier, our image ignored the ensemble variables of other images, so every member ran standalone as
  // server 1. Such members have separate trees that cannot be merged, so they must not form an ensemble.
  const ranAlone = hasData(dataDir) && !existsSync(`${dataDir}/version-2/currentEpoch`)
  if (ranAlone && countServerLines(settings) > 1 && old !== null && id !== null && old !== id)
    throw new CommandError(
      `${dataDir} has the tree of server ${old}, which ran alone, but the variables ask for member ${id} of an ensemble. Choose the data directory to keep, and copy it to all members without the file myid. To run alone as before, set TSKEEPER_IMAGE_STYLE=official.`,
    )
  if (old === null || (isIdReplaced && old !== id)) write(path, `${id ?? '1'}\n`, null)
  else if (id !== null && old !== id.trim())
    notes.push(`The server keeps the id ${old} of ${path}, although the variables say ${id}.`)
}

/**
 * Whether the file is missing or was generated by this command. A reconfiguration rewrites zoo.cfg without the `MARK` line, so
 * later starts keep that file and its new membership.
 */
function isOurs(path: string): boolean {
  if (!existsSync(path)) return true
  try {
    return readFileSync(path, 'latin1').split('\n', 1)[0]?.endsWith(MARK) ?? false
  } catch {
    return false
  }
}

/** Writes a generated file, or removes it if `text` is null. Returns false, and does nothing, if the user supplied the file. */
function writeMarked(path: string, comment: string, text: string | null): boolean {
  if (!isOurs(path)) return false
  if (text === null && existsSync(path)) rmSync(path)
  // Make the file group-readable: health checks run as the image's user, even if the server runs as Bitnami's user.
  if (text !== null) write(path, `${comment} ${MARK}\n${text}`, 0o640)
  return true
}

/** Writes atomically, so that an interrupted start leaves no partial file. */
function write(path: string, text: string, mode: number | null): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    writeFileAtomically(new NodeDisk(), path, Buffer.from(text), mode === null ? { like: path } : { isSecret: true })
    if (mode !== null) chmodSync(path, mode)
  } catch (error) {
    if (errorCodeOf(error) === 'EROFS')
      throw new CommandError(`${path} is on a read-only file system. Mount a volume or a tmpfs at ${dirname(path)}.`)
    throw new CommandError(`${cannotWrite(path)} (${messageOf(error)})`)
  }
}

function cannotWrite(path: string): string {
  return `${path} cannot be written by user ${process.getuid?.()}. Make that user the owner of the directory, or start the container with --user root to have that done for you.`
}

/** Whether the volume requires switching to Bitnami's user. Throws if it is not writable for another reason. */
function needsOtherUser({ style, dataDir, dataLogDir }: ContainerLayout): boolean {
  if (style.name === 'official') return false
  const paths = [dataDir, dataLogDir].flatMap((path) => [nearestExisting(path), `${path}/version-2`, ...dataFiles(path)])
  const closed = paths.find((path) => existsSync(path) && !isAllowed(path, constants.W_OK))
  if (closed === undefined) return false
  if (process.getuid?.() === IMAGE_USER_ID && statSync(closed).uid === BITNAMI_USER) return true
  throw new CommandError(cannotWrite(closed))
}

function nearestExisting(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path))
}

function isAllowed(path: string, access: number): boolean {
  try {
    accessSync(path, access)
    return true
  } catch {
    return false
  }
}

/** Lists the snapshots and logs. A directory that this user cannot list is assumed to have data. */
function dataFiles(directory: string): string[] {
  const path = `${directory}/version-2`
  try {
    return readdirSync(path).flatMap((name) => (/^(snapshot|log)\./.test(name) ? `${path}/${name}` : []))
  } catch (error) {
    return errorCodeOf(error) === 'EACCES' ? [path] : []
  }
}

function hasData(directory: string): boolean {
  return dataFiles(directory).length > 0
}

function wasUsed(directory: string): boolean {
  return existsSync(`${directory}/version-2`) || hasData(directory)
}

function mountPoints(): string[] {
  const path = '/proc/self/mounts'
  return existsSync(path)
    ? readFileSync(path, 'utf8')
        .split('\n')
        .flatMap((line) => line.split(' ')[1] ?? [])
    : []
}

function readTextFile(path: string, ignored?: RegExp): string {
  return readText(readFileSync(path), path, ignored)
}
