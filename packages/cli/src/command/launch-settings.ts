// Locates the configuration and log files with the same environment variables, defaults and names as Apache's scripts, so that
// existing unit files and images work unchanged.

import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { join, sep } from 'node:path'
import type { Environment } from './environment.ts'
import { programDirectory, relaunchArguments } from './program-paths.ts'

/** The files that a launcher command uses. */
export interface LaunchSettings {
  /** The path of the configuration file. It is not normalized, because messages show it as the user gave it. */
  readonly configPath: string
  readonly logDirectory: string
}

/** The paths given on the command line. */
export interface LaunchOptions {
  /** `--config`: directory of the configuration files. */
  readonly configDirectory: string | null
  /** Configuration file as given. */
  readonly configFile: string | null
}

/** A configuration file name without a slash is resolved in the configuration directory. */
export function readLaunchSettings(options: LaunchOptions, environment: Environment): LaunchSettings {
  const { variables } = environment
  const prefix = installationPrefix(variables)
  const configDirectory =
    nonEmptyOrNull(options.configDirectory) ?? nonEmptyOrNull(variables['ZOOCFGDIR']) ?? defaultConfigDirectory(prefix)
  const file = nonEmptyOrNull(options.configFile) ?? nonEmptyOrNull(variables['ZOOCFG']) ?? 'zoo.cfg'
  return {
    configPath: file.includes('/') || file.includes(sep) ? file : `${configDirectory}/${file}`,
    logDirectory: nonEmptyOrNull(variables['ZOO_LOG_DIR']) ?? `${prefix}/logs`,
  }
}

/**
 * Prints the launcher's opening lines. This server has no JMX, but scripts look for the JMX line on stderr. That line would
 * mislead a human reader, so it is omitted when stdout and stderr go to the same terminal or log.
 */
export function printLauncherBanner(settings: LaunchSettings, environment: Environment): void {
  const { variables } = environment
  const isAskedFor = nonEmptyOrNull(variables['JMXDISABLE']) !== null || nonEmptyOrNull(variables['JMXPORT']) !== null
  if (isAskedFor || !environment.hasOneOutput) announceJmx(environment)
  environment.error(`Using config: ${settings.configPath}\n`)
}

function announceJmx(environment: Environment): void {
  const { variables } = environment
  const error = (text: string): void => environment.error(text)
  const disabled = nonEmptyOrNull(variables['JMXDISABLE'])
  if (disabled !== null && disabled !== 'false') {
    error('JMX disabled by user request\n')
    return
  }
  error('ZooKeeper JMX enabled by default\n')
  const port = nonEmptyOrNull(variables['JMXPORT'])
  if (port === null) return
  error(`ZooKeeper remote JMX Port set to ${port}\n`)
  error(`ZooKeeper remote JMX authenticate set to ${nonEmptyOrNull(variables['JMXAUTH']) ?? 'false'}\n`)
  error(`ZooKeeper remote JMX ssl set to ${nonEmptyOrNull(variables['JMXSSL']) ?? 'false'}\n`)
  error(`ZooKeeper remote JMX log4j set to ${nonEmptyOrNull(variables['JMXLOG4J']) ?? 'true'}\n`)
}

/** The output file of a background server. */
export function serverOutputPath(settings: LaunchSettings, environment: Environment): string {
  const { variables } = environment
  return `${settings.logDirectory}/zookeeper-${variables['USER'] ?? ''}-server-${variables['HOSTNAME'] ?? hostname()}.out`
}

/** The command line of a server: the program, Node's options, and the arguments. */
export function serverCommandLine(settings: LaunchSettings, environment: Environment): [program: string, ...args: string[]] {
  const properties = isAutocreateDisabled(environment) ? ['-Dzookeeper.datadir.autocreate=false'] : []
  return [process.execPath, ...relaunchArguments(nodeFlags(environment.variables)), 'serve', ...properties, settings.configPath]
}

/** Node's options: NODE_FLAGS, and the heap size in MB from ZK_SERVER_HEAP. */
export function nodeFlags(variables: Environment['variables']): string[] {
  const flags = (variables['NODE_FLAGS'] ?? '').split(/\s+/).filter((flag) => flag !== '')
  const heap = nonEmptyOrNull(variables['ZK_SERVER_HEAP'])
  return heap === null ? flags : [...flags, `--max-old-space-size=${heap}`]
}

/** Whether the environment forbids creating data directories. */
export function isAutocreateDisabled(environment: Pick<Environment, 'variables'>): boolean {
  return nonEmptyOrNull(environment.variables['ZOO_DATADIR_AUTOCREATE_DISABLE']) !== null
}

/**
 * The installation directory. The launcher scripts pass ZOOBINDIR; otherwise it is the checkout's root, or the working directory.
 */
function installationPrefix(variables: Environment['variables']): string {
  const binDirectory = nonEmptyOrNull(variables['ZOOBINDIR'])
  if (binDirectory !== null) return `${binDirectory}/..`
  const root = join(programDirectory(), '..', '..')
  return existsSync(join(root, 'bin', 'zkServer.sh')) ? root : '.'
}

function defaultConfigDirectory(prefix: string): string {
  const usual = `${prefix}/conf`
  return existsSync(usual) ? usual : `${prefix}/etc/zookeeper`
}

/** Returns null for an empty or unset value. */
export function nonEmptyOrNull(text: string | null | undefined): string | null {
  return text === undefined || text === null || text === '' ? null : text
}
